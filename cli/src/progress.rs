//! Progress bars, shown on stderr when it is a terminal.

use std::{fmt::Write, time::Duration};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};
use wavetank::{Options, Progress};

use crate::{interrupt, screen::Screen};

/// Nanoseconds per millisecond. Bars count simulated milliseconds.
const MILLISECOND: u128 = 1_000_000;

/// Returns a progress bar with the given template, or a hidden bar if progress is disabled.
pub fn bar(screen: &Screen, template: &str) -> ProgressBar {
    if !screen.shows_progress() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::with_draw_target(Some(1), ProgressDrawTarget::stderr_with_hz(8));
    let rate = |state: &ProgressState, out: &mut dyn Write| {
        let _ = write!(out, "{:.0}x real time", state.per_sec() / 1000.0);
    };
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.with_key("rate", rate).progress_chars("━━╌"));
    }
    bar.set_message("starting");
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

/// Returns a function that shows a message and the fraction of the work that is done. The bar never
/// moves backward, and it is cleared when the function is dropped.
pub fn fraction_bar(screen: &Screen) -> impl Fn(&str, f64) + use<> {
    let bar = bar(screen, "{bar:20}  {elapsed:>3}  {wide_msg}");
    bar.set_length(1000);
    move |message, done| {
        bar.set_message(message.to_owned());
        bar.set_position(bar.position().max((1000.0 * done) as u64));
    }
}

/// Calls `run` and shows its progress. `run` may execute up to `jobs` runs in parallel, each
/// limited to `memory` bytes. An interrupt stops the runs early.
pub fn with_bar<T>(
    screen: &Screen,
    jobs: usize,
    memory: u64,
    run: impl FnOnce(Options<'_>) -> T,
) -> T {
    let bar = bar(screen, "{msg:>12}  {bar:28}  {percent:>3}%  {rate}  {eta} left");
    let show = |progress: Progress| {
        if !bar.is_hidden() {
            bar.set_length((progress.total / MILLISECOND) as u64);
            bar.set_position((progress.simulated / MILLISECOND) as u64);
            bar.set_message(format!("{}/{} runs", progress.finished, progress.runs));
        }
    };
    let stop = Some(interrupt::listen());
    let result = run(Options { threads: jobs, progress: Some(&show), stop, memory });
    bar.finish_and_clear();
    result
}
