//! Suggestions for what to do next: commands to be pasted into a shell, each with its reason.

use wavetank_sim_core::{metrics::metric, outcome::MetricKind};

use super::{Answer, blame, blame::RunLocation};
use crate::{document::Block, report::Report};

/// A command and why one would run it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The reason, to be shown before the command: `Why node-79?`
    pub why: String,
    /// The command, a word each, not yet quoted.
    pub command: Vec<String>,
}

impl Block {
    /// A command and its reason; none if [`shell_words`] refuses the command.
    pub fn step(step: &Step) -> Vec<Self> {
        let words = shell_words(&step.command).filter(|words| !words.is_empty());
        let code = words.map(|words| Self::Code("sh", words.join(" ")));
        code.map_or_else(Vec::new, |code| vec![Self::Text(step.why.clone()), code])
    }
}

/// Larger numbers of runs are not suggested.
const MAX_RUNS: u64 = 10_000;

/// How long before a trouble a trace begins, if the longest suspicion is not known.
const DEFAULT_LEAD_TIME: u64 = 20 * SECOND;

const SECOND: u64 = 1_000_000_000;

/// The beginnings of metrics about what applications spread, of which `other` lines tell.
const APP_METRIC_PREFIXES: [&str; 7] = [
    "broadcast.",
    "direct.",
    "endpoints.missed",
    "endpoints.t",
    "notifications.",
    "ring.",
    "silences.",
];

/// The next steps after these runs. `scenario` names what ran in the words of `wavetank run`: a
/// file or a built-in scenario, with its changes. `None` is the resolved scenario in the run
/// folder. There are no steps if it is empty, as no command could repeat the runs.
pub fn steps(report: &Report, answers: &[Answer<'_>], scenario: Option<&[String]>) -> Vec<Step> {
    let resolved = ["scenario.yaml".to_owned()];
    let scenario = scenario.unwrap_or(&resolved);
    if scenario.is_empty() {
        return Vec::new();
    }
    let step = |why: String, subcommand: &str, options: Vec<String>| {
        let command = ["wavetank".to_owned(), subcommand.to_owned()].into_iter();
        Step { why, command: command.chain(scenario.iter().cloned()).chain(options).collect() }
    };
    let mut steps = Vec::new();
    if let Some(place) = worst_location(report, answers) {
        // It then contains the failed probe and the suspicion that led to it.
        let lead_time = report.scenario.longest_suspicion_ns.unwrap_or(DEFAULT_LEAD_TIME);
        let why = match place.about.as_str() {
            "" => format!("What happened in the run of seed {}?", place.seed),
            about => format!("Why {about}?"),
        };
        steps.push(step(why, "trace", place.options(lead_time)));
    }
    if report.thresholds.is_empty() {
        let mut options = vec!["--set".to_owned(), suggested_threshold(answers)];
        let ran = report.runs.first().map(|first| (first.seed, report.runs.len() as u64));
        let seeds = ran.filter(|ran| *ran != (1, 1)).and_then(|(first, n)| seeds_option(first, n));
        options.extend(seeds.into_iter().flat_map(|seeds| ["--seeds".to_owned(), seeds]));
        steps.push(step("To have it judged:".to_owned(), "run", options));
    } else if let Some(seeds) = seeds_to_decide(report) {
        steps.push(step("To be sure of it:".to_owned(), "run", vec!["--seeds".to_owned(), seeds]));
    }
    steps
}

/// A first threshold to set: on a trouble that was seen, or else on false deaths.
fn suggested_threshold(answers: &[Answer<'_>]) -> String {
    let seen = answers.iter().find(|a| a.problem.is_some() && !a.metric.is_empty());
    let name = seen.map_or("false_positives.episodes", |answer| answer.metric);
    let time = metric(name).is_some_and(|metric| metric.kind == MetricKind::Trend);
    format!("thresholds.{name}={}", if time { "max < 1m" } else { "count == 0" })
}

impl RunLocation {
    /// The kinds of trace lines that show the cause, without thousands of packets.
    fn kinds(&self) -> &'static str {
        match self.metric.as_str() {
            "name_conflicts" => "state,other",
            // The member may have been frozen, slow or down.
            "false_positives.episodes" => "state,suspicion,process",
            "left_as_failed" | "stuck_leaving" => "serf,process",
            metric if metric.starts_with("event.") => "serf,process",
            metric if metric.starts_with("query.") => "serf,process",
            metric if APP_METRIC_PREFIXES.iter().any(|start| metric.starts_with(start)) => {
                "state,other"
            }
            _ => "state,suspicion",
        }
    }

    /// The options of `wavetank trace` that show it and what led to it in the `lead_time` before.
    fn options(&self, lead_time: u64) -> Vec<String> {
        let mut words = vec!["--seed".to_owned(), self.seed.to_string()];
        match self.about.as_str() {
            "" => {}
            // The name would be taken for an option.
            dashed if dashed.starts_with('-') => words.push(format!("--about={dashed}")),
            about => words.extend(["--about".to_owned(), about.to_owned()]),
        }
        let from = self.at_ns.saturating_sub(lead_time) / (10 * SECOND) * 10;
        if from > 0 {
            words.extend(["--from".to_owned(), format!("{from}s")]);
        }
        words.extend(["--kinds".to_owned(), self.kinds().to_owned()]);
        words
    }
}

/// What made a threshold fail; else a trouble of a metric of the same family (a lost query if acks
/// are missing); else the first trouble.
fn worst_location(report: &Report, answers: &[Answer<'_>]) -> Option<RunLocation> {
    let failed = || report.thresholds.iter().filter(|t| !t.passed);
    let family = |metric: &str| metric.split('.').next().map(str::to_owned);
    let is_related = |metric: &str| failed().any(|t| family(&t.metric) == family(metric));
    let place = |answer: &Answer<'_>| Some(answer.trouble.as_ref()?.cases.first()?.location());
    failed()
        .find_map(|verdict| blame::find(report, verdict).location)
        .or_else(|| answers.iter().filter(|answer| is_related(answer.metric)).find_map(place))
        .or_else(|| answers.iter().find_map(place))
}

/// The value of `--seeds` with which the verdict is probably final. If a threshold fails, only
/// those that fail are considered: the others cannot change the verdict.
fn seeds_to_decide(report: &Report) -> Option<String> {
    let deciding = report.thresholds.iter().filter(|t| t.passed == report.passed());
    let more = deciding.filter_map(|t| t.more_seeds).max()?;
    let all = report.runs.len() as u64 + more;
    seeds_option(report.runs.first()?.seed, all).filter(|_| all <= MAX_RUNS)
}

/// The value of `--seeds` for `count` seeds from `first` on; `None` if the last one is too large.
pub(crate) fn seeds_option(first: u64, count: u64) -> Option<String> {
    let last = first.checked_add(count - 1)?;
    Some(if first == 1 { count.to_string() } else { format!("{first}..{last}") })
}

/// A command quoted for a shell; `None` if a name in it has control characters, which could act on
/// a terminal.
pub fn shell_words(command: &[String]) -> Option<Vec<String>> {
    let is_unsafe = command.iter().any(|word| word.chars().any(char::is_control));
    (!is_unsafe).then(|| command.iter().map(|word| quote(word)).collect())
}

/// A word for a POSIX shell, in quotation marks if necessary.
pub fn quote(word: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "-_./=:,+@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
