//! Shows the progress of a search on standard error: a bar on a terminal, a line for the fresh runs
//! elsewhere.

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

/// The total time of the fresh runs is estimated after they have run for this long.
const ESTIMATE_AFTER: Duration = Duration::from_secs(4);
/// The least estimate that is reported.
const MIN_ESTIMATE: Duration = Duration::from_secs(45);

/// The progress bar of a search.
pub struct Bar<'a> {
    progress: ProgressBar,
    screen: &'a Screen,
    request: &'a TuneRequest,
    /// When the fresh runs began, how many suffice if no forbidden event happens, and the rate of
    /// such events that they can show. `None` once their time was estimated.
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

    /// A handle for the threads that make the runs.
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
                self.progress.set_message(format!("{tried} settings, up to {seeds} seeds, {best}"));
            }
            TuneProgress::Confirming { attempt, expected_runs, max_event_rate } => {
                if self.progress.is_hidden() {
                    self.screen.note(&format!(
                        "favourite {attempt} runs with about {expected_runs} seeds that the search never saw"
                    ));
                }
                self.confirmation_start.set(Some((
                    Instant::now(),
                    *expected_runs,
                    *max_event_rate,
                )));
                self.progress.set_length(*expected_runs as u64);
                self.progress.set_position(0);
                self.progress.set_message(format!("favourite {attempt} on fresh seeds"));
            }
            TuneProgress::Fresh { runs_done } => {
                self.progress.set_position(*runs_done as u64);
                self.note_if_long(*runs_done);
            }
            TuneProgress::Environments => {
                self.progress.set_message("trying the answer in other environments");
            }
            TuneProgress::MeasuringChanges => {
                self.progress.set_message("measuring each change alone");
            }
        }
    }

    /// Estimates once how long the fresh runs take, and notes it if that is long.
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
                "the fresh runs take about {} min, to show that forbidden events, such as false deaths, are rarer \
                 than {}; a higher --fp-rate takes less, and so do more nodes",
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
