//! Describes the effect of the recommended changes, both combined and individually.

use wavetank::{
    reports::{
        Report,
        compare::{CompareOptions, Comparison, SettingDifference, rate_in_words},
        report::Expectations,
        terminal::Tone,
        units::plural,
        vocabulary::noun,
    },
    tune::{EndReason, EventRate, ThresholdResult, TuneResult},
};

use super::answer::{Answer, SettingChange, judged_value, threshold_text};

/// The maximum number of differences named for a single change or as side effects.
const MAX_NAMED_DIFFERENCES: usize = 2;

/// The effect of changes, measured on the same seeds with and without them.
#[derive(Clone, Debug)]
pub struct Effect {
    /// All changes together.
    pub combined: Comparison,
    /// Regressions in metrics that no goal or threshold covers.
    pub side_effects: Option<String>,
    /// The effect of each change in isolation, by key. Empty if there is only one change.
    pub single_changes: Vec<(String, String)>,
}

impl Effect {
    /// Describes the measured effects. Returns `None` if no setting changes.
    pub fn of(tuned: &TuneResult, changes: &[SettingChange]) -> Option<Self> {
        let effects = tuned.change_effects.as_ref()?;
        let changed: Vec<&SettingChange> = changes.iter().filter(|t| t.before != t.after).collect();
        let compared = |report: &Report, changes: &[&SettingChange]| {
            let setting = |t: &&SettingChange| SettingDifference {
                key: t.key.clone(),
                a: Some(t.before.clone()),
                b: Some(t.after.clone()),
                from_preset: false,
            };
            let options = CompareOptions {
                figures: effects.figures(&tuned.goals, &tuned.thresholds),
                by_topic: true,
                settings: changes.iter().map(setting).collect(),
                labels: ["current", "current with other settings"].map(str::to_owned),
                other_comparisons: effects.single_changes.len(),
                ..CompareOptions::default()
            };
            Comparison::new(&effects.today, report, options)
        };
        let single_changes = effects.single_changes.iter().map(|change| {
            let text = match &change.report {
                Some(report) => compared(report, &[]).briefly(MAX_NAMED_DIFFERENCES),
                None => "invalid without the other changes".to_owned(),
            };
            (change.key.clone(), text)
        });
        let asked = effects.figures(&tuned.goals, &tuned.thresholds);
        let usual = Comparison::new(&effects.today, &effects.all, CompareOptions::default());
        Some(Self {
            single_changes: single_changes.collect(),
            combined: compared(&effects.all, &changed),
            side_effects: usual.regressions_besides(&asked, MAX_NAMED_DIFFERENCES),
        })
    }

    /// Returns the effect of changing only this key.
    pub fn single_change(&self, key: &str) -> Option<&str> {
        self.single_changes
            .iter()
            .find(|(changed, _)| changed == key)
            .map(|(_, text)| text.as_str())
    }
}

/// Summarizes the result in one sentence, without a final period.
pub fn sentence(answer: &Answer<'_>) -> (Tone, String) {
    let tuned = answer.tuned;
    let tried = tuned.tried.len();
    let summary = answer.effect.as_ref().map_or_else(
        || format!("the current settings are the best of {tried} candidates"),
        |effect| {
            let side_effects = effect.side_effects.as_ref();
            let side_effects = side_effects
                .map_or_else(String::new, |side_effects| format!("; trade-off: {side_effects}"));
            effect.combined.summary.clone() + &side_effects
        },
    );
    match (tuned.winner, tuned.ended) {
        (Some(_), _) => {
            (Tone::Good, summary + &rare_events(answer) + &pending(answer) + &unconfirmed(answer))
        }
        (None, EndReason::Stopped) if answer.effect.is_none() => (
            Tone::Plain,
            format!(
                "interrupted after {tried} candidates; none is known to beat the current settings"
            ),
        ),
        (None, EndReason::Stopped) => (
            Tone::Plain,
            format!("interrupted; best so far (not validated on fresh seeds): {summary}"),
        ),
        (None, _) => (
            Tone::Bad,
            format!("no candidate passes; {}{}", worst_threshold(answer), without_data(answer)),
        ),
    }
}

/// Lists the deliveries that were not yet due when the winner's runs ended.
fn pending(answer: &Answer<'_>) -> String {
    let list = answer.best.and_then(|best| Expectations::of(&best.runs).pending());
    list.map_or_else(String::new, |list| format!("; still pending when the runs ended ({list})"))
}

/// Counts the candidates that fail because a threshold had nothing to measure, and gives the first
/// reason.
fn without_data(answer: &Answer<'_>) -> String {
    let mut reasons = answer.tuned.tried.iter().filter_map(|tried| {
        tried.evaluation.threshold_results.iter().find_map(|result| result.no_data.as_ref())
    });
    reasons.next().map_or_else(String::new, |why| {
        format!("; no data for {}: {why}", plural(1 + reasons.count(), "candidate"))
    })
}

/// Names the thresholds that passed on fresh seeds, but that more runs could still fail.
fn unconfirmed(answer: &Answer<'_>) -> String {
    let fresh = answer.thresholds.iter().filter_map(|threshold| threshold.fresh.as_ref());
    let names: Vec<String> = fresh.filter(|r| r.is_unconfirmed()).map(threshold_text).collect();
    if names.is_empty() {
        return String::new();
    }
    format!("; unconfirmed (low confidence): {}", names.join(", "))
}

/// Describes the rate bound for the first zero-event threshold: `; no false positives in 3000 runs,
/// fewer than one in 57 node-hours`. If any events occurred, reports their rate instead.
fn rare_events(answer: &Answer<'_>) -> String {
    let runs = answer.tuned.confirmation.as_ref().map_or(0, |fresh| fresh.runs);
    let fresh = answer.thresholds.iter().filter_map(|threshold| threshold.fresh.as_ref());
    let mut rates: Vec<(&ThresholdResult, EventRate)> =
        fresh.filter_map(|result| Some((result, result.event_rate?))).collect();
    rates.sort_by_key(|(_, rate)| rate.count == 0);
    let Some((result, rate)) = rates.first() else { return String::new() };
    let what = noun(&result.figure());
    match rate.count {
        0 => format!("; no {what} in {runs} runs, fewer than {}", rate_in_words(rate.interval[1])),
        n => format!("; {what}: {n} in {runs} runs, {}", rate_in_words(n as f64 / rate.exposure)),
    }
}

/// Names the threshold that the closest candidate misses by the most, or reports that its runs
/// ended early.
fn worst_threshold(answer: &Answer<'_>) -> String {
    if let Some(why) = answer.ended_early() {
        return format!("for the closest candidate, {why}");
    }
    let thresholds = answer.thresholds.iter().map(|t| t.fresh.as_ref().unwrap_or(&t.after));
    let worst = thresholds.filter(|t| !t.passed).max_by(|a, b| a.shortfall.total_cmp(&b.shortfall));
    let unconfirmed =
        || format!("the closest was not confirmed on fresh seeds{}", unconfirmed(answer));
    worst.map_or_else(unconfirmed, |worst| {
        format!("the closest has {} for {}", judged_value(worst), threshold_text(worst))
    })
}
