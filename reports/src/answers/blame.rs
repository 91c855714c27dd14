//! Explains why a threshold failed: the worst case, the worst sample, or the failing seeds.

use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::{MetricKind, Unit},
    threshold::{Aggregate, Op, Threshold},
};

use super::cases;
use crate::{
    report::{LocatedSample, Number, Report, SeedVerdict, Statistic, ThresholdVerdict},
    units::{brief, number},
};

/// The cause of a threshold failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blame {
    /// A short explanation to show next to the threshold. May be empty.
    pub words: String,
    /// A longer description of the worst case, if there is one.
    pub detail: Option<String>,
    /// The location of the worst case or sample.
    pub location: Option<RunLocation>,
}

/// A run and a node in it, for use with `wavetank explain`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunLocation {
    /// The seed of the run.
    pub seed: u64,
    /// The affected node. May be empty.
    pub about: String,
}

impl Blame {
    /// Returns the explanation and the threshold's note, for formats that show no other details.
    pub fn in_full(self, verdict: &ThresholdVerdict) -> Vec<String> {
        let mut lines = vec![self.detail.unwrap_or(self.words), verdict.note.clone()];
        lines.retain(|line| !line.is_empty());
        lines.dedup_by(|note, words| note.ends_with(words.as_str()));
        lines
    }
}

/// Returns the cause of a threshold failure.
pub fn find(report: &Report, verdict: &ThresholdVerdict) -> Blame {
    if verdict.by_seed.is_empty() {
        // Nothing was measured, and the note explains why.
        let words = verdict.note.trim_start_matches("no data: ").to_owned();
        return Blame { words, ..Blame::default() };
    }
    if verdict.fails_only_strictly() {
        return Blame { words: "fails with --strict".to_owned(), ..Blame::default() };
    }
    let threshold = verdict.threshold();
    let wants_less = threshold.as_ref().is_none_or(|t| match t.op {
        Op::Greater | Op::GreaterOrEqual => false,
        Op::Equal => verdict.actual.is_none_or(|actual| actual.value() > t.value),
        _ => true,
    });
    let upper_limit = threshold.as_ref().filter(|_| wants_less);
    upper_limit
        .and_then(|threshold| by_problem(report, threshold))
        .or_else(|| by_case(report, verdict, wants_less))
        .or_else(|| by_sample(report, threshold.as_ref()?, wants_less))
        .unwrap_or_else(|| Blame {
            words: by_seed(verdict, threshold.as_ref()),
            ..Blame::default()
        })
}

/// Returns the seed that shows a threshold failure best, unless no run fails by itself.
pub(super) fn seed(report: &Report, verdict: &ThresholdVerdict) -> Option<u64> {
    let failed = verdict.by_seed.iter().filter(|run| !run.passed);
    let size = |run: &SeedVerdict| run.actual.map_or(f64::INFINITY, Number::value);
    let limit = verdict.threshold().map_or(0.0, |threshold| threshold.value);
    let excess = |run: &&SeedVerdict| (size(run) - limit).abs().to_bits();
    let worst = || Some(failed.rev().max_by_key(excess)?.seed);
    find(report, verdict).location.map(|place| place.seed).or_else(worst)
}

/// Returns the metric under which the cases of `metric` are recorded.
fn case_metric(metric: &'static Metric) -> &'static Metric {
    let is_shared =
        metric.topic == metrics::FALSE_POSITIVES.topic || metric == &metrics::RESURRECTIONS;
    if is_shared { &metrics::FALSE_POSITIVES } else { metric }
}

/// Finds the worst problem behind a health check, or behind the total of all problems.
fn by_problem(report: &Report, threshold: &Threshold) -> Option<Blame> {
    let is_total = threshold.metric == &metrics::ALL_PROBLEMS;
    let mut problems = report.problems().into_iter();
    let worst = problems
        .find(|kind| is_total || kind.metric == threshold.metric && kind.metric.is_check())?;
    let reason = worst.cases.first().and_then(|case| case.reason).filter(|_| !is_total);
    let what = reason.map_or_else(|| worst.name(), |reason| reason.text().to_owned());
    Some(Blame {
        words: format!("{what} in seed {}", worst.seed),
        detail: Some(format!("{} ({})", worst.name(), worst.worst())),
        location: Some(RunLocation { seed: worst.seed, ..RunLocation::default() }),
    })
}

/// Finds the worst case behind a counter. Cases can only explain the failure of an upper limit.
fn by_case(report: &Report, verdict: &ThresholdVerdict, wants_less: bool) -> Option<Blame> {
    let cases = cases::find(report, case_metric(verdict.threshold()?.metric));
    let worst = cases.first().filter(|_| wants_less)?;
    let more = match cases.len() as u64 - 1 {
        0 => String::new(),
        n => format!(" (+{} more)", number(n)),
    };
    let (whom, seed) = (worst.subject(), worst.seed);
    Some(Blame {
        words: format!("{whom} in seed {seed}{more}"),
        detail: Some(format!("{whom} {} {}, seed {seed}{more}", worst.observers(), worst.time())),
        location: Some(worst.location()),
    })
}

/// Finds the worst sample of a time metric, if its node or event is known.
fn by_sample(report: &Report, threshold: &Threshold, wants_less: bool) -> Option<Blame> {
    let of_times = Statistic::from(threshold).unit() == Unit::Nanoseconds;
    if threshold.metric.kind != MetricKind::Trend || !of_times {
        return None;
    }
    let samples = report.view(threshold.metric).samples();
    let beyond = |s: &&LocatedSample<'_>| {
        !threshold.op.holds(s.value.map_or(f64::INFINITY, |value| value as f64), threshold.value)
    };
    // Break ties in favor of the lowest seed.
    let worst = if wants_less {
        samples.iter().rev().max_by_key(|s| (beyond(s), s.at_least.unwrap_or(u64::MAX)))?
    } else {
        samples.iter().min_by_key(|s| s.value.unwrap_or(u64::MAX))?
    };
    let origin = worst.origin;
    let what = match (origin.subject.as_str(), origin.occurrence.as_str()) {
        ("", "") => return None,
        ("", occurrence) => occurrence,
        (subject, _) => subject,
    };
    let more = match samples.iter().filter(beyond).count() {
        0 | 1 => String::new(),
        n => format!(" (+{} more)", number(n as u64 - 1)),
    };
    let value = worst.value.map_or("never".to_owned(), |v| brief(v as f64, Unit::Nanoseconds));
    let place = RunLocation { seed: worst.seed, about: origin.subject.clone() };
    let words = format!("{what} in seed {}: {value}{more}", worst.seed);
    Some(Blame { words, detail: None, location: Some(place) })
}

/// Lists the seeds for which a threshold fails.
fn by_seed(verdict: &ThresholdVerdict, threshold: Option<&Threshold>) -> String {
    const SHOWN: usize = 4;
    let is_count = threshold.is_some_and(|t| t.aggregate == Aggregate::Count);
    let failed: Vec<u64> = verdict.by_seed.iter().filter(|s| !s.passed).map(|s| s.seed).collect();
    let list = |seeds: &[u64]| seeds.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
    match failed.len() {
        _ if verdict.by_seed.len() == 1 => String::new(),
        0 if is_count => "each run passes, but the total fails".to_owned(),
        0 => "each run passes individually".to_owned(),
        n if n == verdict.by_seed.len() => "fails in every run".to_owned(),
        1 => format!("seed {}", failed[0]),
        n if n <= SHOWN => format!("seeds {}", list(&failed)),
        n => format!("seeds {} and {} more", list(&failed[..SHOWN - 1]), n - SHOWN + 1),
    }
}
