//! A sweep in one sentence that can be quoted: the effect of each key, and where the thresholds
//! hold.

use super::{effects, summary::StudySummary};
use crate::{
    compare::{Comparison, SettingDifference, changes, claimed_figures, claims, too_few_seeds},
    report::Figure,
    stats::ranks::minus,
    terminal::Tone,
    units::plural,
};

/// Largest number of keys in the sentence, and of differences for each if there are several keys.
const MAX_KEYS: usize = 3;
const MAX_CLAIMS: usize = 2;
/// Largest number of values of a single key in the sentence.
const MAX_VALUES: usize = 6;

/// The sentence without a full stop, and its tone.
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
    if let Some(unfinished) = unfinished(summary) {
        (tone, parts) = (Tone::Bad, [vec![unfinished], parts].concat());
    }
    if parts.is_empty() {
        parts.push(format!("{} without thresholds", plural(study.points.len(), "point")));
    }
    (tone, parts.join("; "))
}

/// `loss 5% instead of 0%: 3 times as much traffic; nodes 64 instead of 8: ... (20 seeds, 95 %
/// sure)`.
fn effects_of_keys(summary: &StudySummary<'_>, effects: &[Comparison]) -> String {
    let effect = |c: &Comparison| {
        let claims = claims(c, MAX_CLAIMS).unwrap_or_else(|| "no difference shown".to_owned());
        format!("{}: {claims}", key_change(summary, c))
    };
    let mut parts: Vec<String> = effects.iter().take(MAX_KEYS).map(effect).collect();
    if effects.len() > MAX_KEYS {
        parts.push(format!("{} more with --full", plural(effects.len() - MAX_KEYS, "key")));
    }
    let seeds = effects.iter().map(|c| c.seeds.a).min().unwrap_or(0);
    format!("{} ({}, 95 % sure)", parts.join("; "), plural(seeds, "seed"))
}

/// `loss 5% instead of 0%`, and a warning if what is claimed of it, over all points together, does
/// not hold with some values of the other keys.
pub(super) fn key_change(summary: &StudySummary<'_>, effect: &Comparison) -> String {
    let (study, change) = (summary.study, changes(&effect.settings));
    let [SettingDifference { key, a: Some(first), b: Some(last), .. }] = &effect.settings[..]
    else {
        return change;
    };
    let Some(key) = study.keys.iter().position(|k| k == key) else { return change };
    // By the order of the points, those that differ in this key alone are equally far apart.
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
    if everywhere { change } else { change + ", not at every point" }
}

/// Names the first point with an unfinished report and says how many there are.
fn unfinished(summary: &StudySummary<'_>) -> Option<String> {
    let mut points = summary.study.points.iter().filter(|p| !p.report.unfinished.is_empty());
    let first = points.next()?;
    let settings =
        summary.keys.iter().zip(&first.values).map(|(key, value)| format!("{key} {value}"));
    let settings: Vec<String> = settings.collect();
    let others = match points.count() {
        0 => String::new(),
        n => format!(" (and so at {})", plural(n, "other point")),
    };
    Some(format!("{}: {}{others}", settings.join(", "), first.report.unfinished.join("; ")))
}

/// Where the thresholds hold: the values of a single key, or the number of points.
fn thresholds(summary: &StudySummary<'_>) -> (Tone, Option<String>) {
    let points = &summary.study.points;
    let judged = points.iter().filter(|point| point.passed.is_some()).count();
    let (holds, fails): (Vec<_>, Vec<_>) =
        points.iter().filter(|p| p.passed.is_some()).partition(|p| p.passed == Some(true));
    let text = match (judged, holds.len()) {
        (0, _) => return (Tone::Plain, None),
        (_, 0) => return (Tone::Bad, Some("the thresholds hold at no point".to_owned())),
        (all, n) if n == all => {
            return (Tone::Good, Some("the thresholds hold at every point".to_owned()));
        }
        (all, _) if summary.keys.len() == 1 && all <= MAX_VALUES => {
            let list = |points: &[&super::StudyPoint]| {
                let values: Vec<&str> = points.iter().map(|p| p.values[0].as_str()).collect();
                values.join(", ")
            };
            format!("the thresholds hold with {}, not with {}", list(&holds), list(&fails))
        }
        (all, n) => format!("the thresholds hold at {n} of {}", plural(all, "point")),
    };
    (Tone::Plain, Some(text))
}
