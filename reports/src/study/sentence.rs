//! Summarizes a sweep in one sentence: the effect of each key, and where the thresholds pass.

use super::{effects, summary::StudySummary};
use crate::{
    compare::{Comparison, SettingDifference, changes, claimed_figures, claims, too_few_seeds},
    report::{Figure, NO_DATA, Report},
    stats::ranks::minus,
    terminal::Tone,
    units::plural,
};

/// The maximum number of keys named in the sentence.
const MAX_KEYS: usize = 3;
const MAX_CLAIMS: usize = 2;
/// Maximum number of values of a single key in the sentence.
const MAX_VALUES: usize = 6;

/// Returns the tone and the sentence, without a final period.
pub(super) fn write(summary: &StudySummary<'_>) -> (Tone, String) {
    let study = summary.study;
    let mut parts = match &effects::compare_keys(study)[..] {
        [] => Vec::new(),
        [only] => vec![only.summary.clone()],
        several => {
            let effects = [Some(effects_of_keys(summary, several)), too_few_seeds(several)];
            effects.into_iter().flatten().collect()
        }
    };
    let (mut tone, thresholds) = thresholds(summary);
    parts.extend(thresholds);
    parts.extend(warnings(summary));
    if let Some(unfinished) = unfinished(summary) {
        (tone, parts) = (Tone::Bad, [vec![unfinished], parts].concat());
    }
    if parts.is_empty() {
        parts.push(format!("{} without thresholds", plural(study.points.len(), "point")));
    }
    (tone, parts.join("; "))
}

/// Describes the effect of each key: `loss 5% instead of 0%: 3 times as much bandwidth; ... (20
/// seeds, 95% confidence)`.
fn effects_of_keys(summary: &StudySummary<'_>, effects: &[Comparison]) -> String {
    let effect = |c: &Comparison| {
        let claims =
            claims(c, MAX_CLAIMS).unwrap_or_else(|| "no significant difference".to_owned());
        format!("{}: {claims}", key_change(summary, c))
    };
    let mut parts: Vec<String> = effects.iter().take(MAX_KEYS).map(effect).collect();
    if effects.len() > MAX_KEYS {
        parts.push(format!("{} with --full", plural(effects.len() - MAX_KEYS, "more setting")));
    }
    let seeds = effects.iter().map(|c| c.seeds.a).min().unwrap_or(0);
    format!("{} ({}, 95% confidence)", parts.join("; "), plural(seeds, "seed"))
}

/// Describes a key's change, such as `loss 5% instead of 0%`. Adds a caveat if the pooled effect
/// does not appear for every value of the other keys.
pub(super) fn key_change(summary: &StudySummary<'_>, effect: &Comparison) -> String {
    let (study, change) = (summary.study, changes(&effect.settings));
    let [SettingDifference { key, a: Some(first), b: Some(last), .. }] = &effect.settings[..]
    else {
        return change;
    };
    let Some(key) = study.keys.iter().position(|k| k == key) else { return change };
    // Points that differ only in this key are a constant distance apart in the list.
    let has = |point: usize, value: &String| study.points[point].values[key] == *value;
    let points = 0..study.points.len();
    let distance = points.clone().find(|&point| has(point, last)).unwrap_or(0);
    let holds = |(figure, direction): (Figure, f64)| {
        let column = study.figures.iter().position(|f| *f == figure);
        let value = |point: usize| summary.results[point][column?].value;
        let mut pairs = points.clone().filter(|&point| has(point, first));
        pairs.all(|point| {
            let difference = value(point + distance).zip(value(point)).map(|(b, a)| minus(b, a));
            difference.is_none_or(|difference| difference * direction > 0.0)
        })
    };
    let everywhere = claimed_figures(effect, MAX_CLAIMS).into_iter().all(holds);
    if everywhere { change } else { change + " (effect varies by point)" }
}

/// Describes problems that can make a point look better than it is: a cluster that fell apart sends
/// less traffic and has no false positives.
fn warnings(summary: &StudySummary<'_>) -> Vec<String> {
    let points = &summary.study.points;
    let at = |applies: &dyn Fn(&Report) -> bool| {
        let mut found = (0..points.len()).filter(|&point| applies(&points[point].report));
        // Later points usually have the most extreme values.
        let last = summary.settings(found.next_back()?);
        Some(match found.count() {
            0 => format!("at {last}"),
            n => format!("at {last} and {}", plural(n, "other point")),
        })
    };
    let has = |report: &Report, metric| report.metric(metric).count() > 0;
    let is_unconverged = |report: &Report| report.metric("convergence").missing() > 0;
    let has_deaths = |r: &Report| has(r, "partition_deaths") || has(r, "false_positives.episodes");
    let mut warnings = vec![
        at(&|r| has(r, "foreign_members")).map(|at| format!("separate clusters merged {at}")),
        at(&|r| is_unconverged(r) && has_deaths(r))
            .map(|at| format!("the cluster fell apart {at}")),
        at(&|r| is_unconverged(r) && !has_deaths(r))
            .map(|at| format!("views never converged {at}")),
        at(&|r| has(r, "partition_deaths"))
            .map(|at| format!("partition deaths {at} are not counted as false positives")),
    ];
    let tallies = summary.threshold_tallies();
    let mut metrics: Vec<&str> = tallies.iter().map(|tally| tally.metric).collect();
    metrics.dedup();
    warnings.extend(metrics.into_iter().map(|metric| {
        let why = points.iter().rev().find_map(|p| p.report.metric(metric).why_no_data())?;
        let at = at(&|r| r.metric(metric).why_no_data().is_some())?;
        Some(format!("{NO_DATA} for {metric} {at}: {why}"))
    }));
    warnings.into_iter().flatten().collect()
}

/// Names the first point with an unfinished report and counts the others.
fn unfinished(summary: &StudySummary<'_>) -> Option<String> {
    let mut points = summary.study.points.iter().filter(|p| !p.report.unfinished.is_empty());
    let first = points.next()?;
    let settings =
        summary.keys.iter().zip(&first.values).map(|(key, value)| format!("{key} {value}"));
    let settings: Vec<String> = settings.collect();
    let others = match points.count() {
        0 => String::new(),
        n => format!(" (also at {})", plural(n, "other point")),
    };
    Some(format!("{}: {}{others}", settings.join(", "), first.report.unfinished.join("; ")))
}

/// Describes where the thresholds pass: by value for a single key, otherwise as a count of points.
fn thresholds(summary: &StudySummary<'_>) -> (Tone, Option<String>) {
    let points = &summary.study.points;
    let judged = points.iter().filter(|point| point.passed.is_some()).count();
    let (holds, fails): (Vec<_>, Vec<_>) =
        points.iter().filter(|p| p.passed.is_some()).partition(|p| p.passed == Some(true));
    let text = match (judged, holds.len()) {
        (0, _) => return (Tone::Plain, None),
        (_, 0) => return (Tone::Bad, Some("no point passes the thresholds".to_owned())),
        (all, n) if n == all => {
            return (Tone::Good, Some("all points pass the thresholds".to_owned()));
        }
        (all, _) if summary.keys.len() == 1 && all <= MAX_VALUES => {
            let list = |points: &[&super::StudyPoint]| {
                let values: Vec<&str> = points.iter().map(|p| p.values[0].as_str()).collect();
                values.join(", ")
            };
            format!("thresholds pass with {} and fail with {}", list(&holds), list(&fails))
        }
        (all, n) => format!("thresholds pass at {n} of {}", plural(all, "point")),
    };
    (Tone::Plain, Some(text))
}
