//! Reports search progress on stderr: a progress bar on a terminal, and one line per validation
//! otherwise.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use indicatif::ProgressBar;
use wavetank::{
    reports::{compare::rate_in_words, units},
    tune::{TuneProgress, TuneRequest},
};

use crate::{progress, screen::Screen};

/// How long validation runs before its total time is estimated.
const ESTIMATE_AFTER: Duration = Duration::from_secs(4);
/// The shortest estimate that is reported.
const MIN_ESTIMATE: Duration = Duration::from_secs(45);

/// The progress bar of a search.
pub struct Bar<'a> {
    progress: ProgressBar,
    screen: &'a Screen,
    request: &'a TuneRequest,
    /// The start time of validation, the expected number of runs and the event rate that they can
    /// bound. `None` after the total time has been estimated.
    confirmation_start: Cell<Option<(Instant, usize, f64)>>,
}

impl<'a> Bar<'a> {
    pub fn new(screen: &'a Screen, request: &'a TuneRequest) -> Self {
        Self {
            progress: progress::bar(screen, "{msg}  {bar:18}  {pos}/{len} runs  {elapsed}"),
            screen,
            request,
            confirmation_start: Cell::new(None),
        }
    }

    /// Returns a handle for the worker threads.
    pub fn handle(&self) -> ProgressBar {
        self.progress.clone()
    }

    pub fn update(&self, event: &TuneProgress) {
        match event {
            TuneProgress::Round { tried, runs, best, seeds } => {
                let best = match (best, self.request.goals.first()) {
                    (Some(best), Some(goal)) => {
                        format!("best {}", units::human(*best, goal.unit()))
                    }
                    _ => "none passes yet".to_owned(),
                };
                self.progress.set_length(self.request.budget as u64);
                self.progress.set_position(*runs as u64);
                self.progress
                    .set_message(format!("{tried} candidates, up to {seeds} seeds, {best}"));
            }
            TuneProgress::Confirming { attempt, expected_runs, max_event_rate } => {
                if self.progress.is_hidden() {
                    self.screen.note(&format!(
                        "validating finalist {attempt} on about {expected_runs} fresh seeds"
                    ));
                }
                self.confirmation_start.set(Some((
                    Instant::now(),
                    *expected_runs,
                    *max_event_rate,
                )));
                self.progress.set_length(*expected_runs as u64);
                self.progress.set_position(0);
                self.progress.set_message(format!("validating finalist {attempt}"));
            }
            TuneProgress::Fresh { runs_done } => {
                self.progress.set_position(*runs_done as u64);
                self.note_if_long(*runs_done);
            }
            TuneProgress::Environments => {
                self.progress.set_message("checking other network conditions");
            }
            TuneProgress::MeasuringChanges => {
                self.progress.set_message("measuring each change in isolation");
            }
        }
    }

    /// Estimates the validation time once, and prints a note if it is long.
    fn note_if_long(&self, runs_done: usize) {
        let Some((begun, expected_runs, max_event_rate)) =
            self.confirmation_start.get().filter(|(begun, ..)| begun.elapsed() >= ESTIMATE_AFTER)
        else {
            return;
        };
        self.confirmation_start.set(None);
        let total = begun.elapsed().mul_f64(expected_runs as f64 / runs_done as f64);
        if total >= MIN_ESTIMATE {
            self.note(&format!(
                "validation will take about {} min to show that events such as false positives are rarer \
                 than {}; to speed it up, raise --fp-rate or add nodes",
                total.as_secs().div_ceil(60),
                rate_in_words(max_event_rate)
            ));
        }
    }

    fn note(&self, text: &str) {
        self.progress.suspend(|| self.screen.note(text));
    }

    pub fn finish(&self) {
        self.progress.finish_and_clear();
    }
}
