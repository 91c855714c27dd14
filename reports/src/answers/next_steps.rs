//! Suggested next steps: labeled commands that can be pasted into a shell.

use wavetank_sim_core::outcome::Unit;

use super::{blame, blame::RunLocation};
pub use crate::terminal::lines::{quote, shell_words};
use crate::{document::Block, report::Report};

/// A suggested command and its purpose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The label shown before the command, such as `Explain node-79:`.
    pub why: String,
    /// The command as unquoted arguments.
    pub command: Vec<String>,
}

impl Block {
    /// Returns the label and command as blocks, or no blocks if [`shell_words`] rejects the
    /// command.
    pub fn step(step: &Step) -> Vec<Self> {
        let words = shell_words(&step.command).filter(|words| !words.is_empty());
        let code = words.map(|words| Self::Code("sh", words.join(" ")));
        code.map_or_else(Vec::new, |code| vec![Self::Text(step.why.clone()), code])
    }
}

/// The maximum number of seeds to suggest.
const MAX_RUNS: u64 = 10_000;

/// Returns the suggested next steps for a report.
///
/// `scenario` holds the `wavetank run` arguments that identify the scenario and its overrides.
/// `None` means the resolved scenario in the results directory. An empty slice means that no
/// command can repeat the runs, so there are no steps.
pub fn steps(report: &Report, scenario: Option<&[String]>) -> Vec<Step> {
    let resolved = ["scenario.yaml".to_owned()];
    let scenario = scenario.unwrap_or(&resolved);
    if scenario.is_empty() || report.is_real_time() {
        return Vec::new();
    }
    let step = |why: String, subcommand: &str, options: Vec<String>| {
        let command = ["wavetank".to_owned(), subcommand.to_owned()].into_iter();
        Step { why, command: command.chain(scenario.iter().cloned()).chain(options).collect() }
    };
    let mut steps = Vec::new();
    if let Some(place) = worst_location(report) {
        let why = match place.about.as_str() {
            "" => format!("Explain seed {}:", place.seed),
            about => format!("Explain {about}:"),
        };
        steps.push(step(why, "explain", place.options()));
    }
    if report.thresholds.is_empty() && report.runs.len() == 1 {
        let options = vec!["--seeds".to_owned(), "20".to_owned()];
        steps.push(step("Run more seeds:".to_owned(), "run", options));
    } else if report.thresholds.is_empty() {
        let mut options = vec!["--require".to_owned(), "problems: count == 0".to_owned()];
        let ran = report.runs.first().map(|first| (first.seed, report.runs.len() as u64));
        let seeds = ran.and_then(|(first, n)| seeds_option(first, n));
        options.extend(seeds.into_iter().flat_map(|seeds| ["--seeds".to_owned(), seeds]));
        steps.push(step("Add a threshold:".to_owned(), "run", options));
    } else if let Some(seeds) = seeds_to_decide(report) {
        steps.push(step(
            "Confirm with more seeds:".to_owned(),
            "run",
            vec!["--seeds".to_owned(), seeds],
        ));
    }
    steps
}

impl RunLocation {
    /// Returns the `wavetank explain` options that select this location.
    fn options(&self) -> Vec<String> {
        let mut words = vec!["--seed".to_owned(), self.seed.to_string()];
        // A subject such as `web on node-3` is selected by its node.
        match self.about.rsplit(" on ").next().unwrap_or_default() {
            "" => {}
            // The name would be parsed as an option.
            dashed if dashed.starts_with('-') => words.push(format!("--about={dashed}")),
            about => words.extend(["--about".to_owned(), about.to_owned()]),
        }
        words
    }
}

/// Returns the location to investigate: the cause of a failed threshold, or else the run with the
/// worst problem.
fn worst_location(report: &Report) -> Option<RunLocation> {
    let in_run = |seed| RunLocation { seed, ..RunLocation::default() };
    let failed = report.thresholds.iter().filter(|t| !t.passed && !t.fails_only_strictly());
    // `explain` has nothing to say about bandwidth.
    let of_threshold = failed.filter(|t| t.unit() != Unit::BytesPerSecond).find_map(|verdict| {
        blame::find(report, verdict).location.or_else(|| blame::seed(report, verdict).map(in_run))
    });
    of_threshold.or_else(|| report.problems().first().map(|worst| in_run(worst.seed)))
}

/// Returns a `--seeds` value that is likely to settle the verdict. If any threshold fails, passing
/// thresholds are ignored because they cannot change the verdict.
pub(crate) fn seeds_to_decide(report: &Report) -> Option<String> {
    let deciding = report.thresholds.iter().filter(|t| t.passed == report.passed());
    let more = deciding.filter_map(|t| t.more_seeds).max()?;
    let all = report.runs.len() as u64 + more;
    seeds_option(report.runs.first()?.seed, all).filter(|_| all <= MAX_RUNS)
}

/// Returns the `--seeds` value for `count` seeds starting at `first`, or `None` on overflow.
pub(crate) fn seeds_option(first: u64, count: u64) -> Option<String> {
    let last = first.checked_add(count - 1)?;
    Some(if first == 1 { count.to_string() } else { format!("{first}..{last}") })
}
