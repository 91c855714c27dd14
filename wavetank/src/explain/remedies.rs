//! Turns a cause's remedies into overrides, and tests them over many seeds.
//!
//! One rerun proves nothing: any change moves some packet, and with it all later random draws.

use wavetank_reports::{
    Report, Statistic,
    compare::{CompareOptions, Comparison, StatisticComparison, Verdict},
    scorecard,
};
use wavetank_scenarios::{CheckedScenario, full_path, parse_duration, write_duration};
use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::MetricKind,
};

use super::{
    Explanation, Kind, Problem, Remedies, Remedy,
    evidence::{Blame, REUSED_NAME, WRONG_KEY, WRONG_LABEL},
};
use crate::{Error, Options, Scenario, compare};

/// The times for a message to reach all nodes.
const DELIVERY_TIMES: [&Metric; 7] = [
    &metrics::DISSEMINATION_T100,
    &metrics::EVENT_T100,
    &metrics::QUERY_T100,
    &metrics::BROADCAST_T100,
    &metrics::SILENCES_T100,
    &metrics::RING_T100,
    &metrics::ENDPOINTS_T100,
];

/// The maximum number of changes that are tested, and that are shown.
const TESTED: usize = 4;
const SHOWN: usize = 3;
/// The default number of seeds fits into this many effects, which take about 15s on one core.
const EFFECTS: u64 = 60_000_000;
/// The bounds of the default number of seeds. Fewer cannot show a significant difference.
const SEEDS: (u64, u64) = (8, 100);

/// Returns the changes that a cause suggests, each as a list of `PATH=VALUE`.
pub(super) fn candidates(
    scenario: &CheckedScenario,
    kind: &Kind,
    problem: &Problem,
    blame: &Blame,
) -> Vec<Vec<String>> {
    let settings = scenario.settings();
    let name = problem.subject.split(" on ").next().unwrap_or_default();
    let preset = settings.iter().find(|(key, _)| key == "cluster.preset");
    let profile = preset.and_then(|(_, preset)| preset.strip_prefix("memberlist-"));
    let resolve = |template: &str| {
        let event = blame.event.as_deref().or((!template.contains("{event}")).then_some(""))?;
        let profile = profile.or((!template.contains("{profile}")).then_some(""))?;
        let template = template
            .replace("{event}", event)
            .replace("{name}", name)
            .replace("{profile}", profile);
        let (path, value) = template.split_at(template.find(['=', '*', '/'])?);
        let (operator, value) = value.split_at(1);
        let is_meant = |key: &str| {
            let sections = ["", "cluster.config.", "cluster.consul.", "cluster.nomad."];
            sections.iter().any(|section| key.strip_prefix(section) == Some(path))
        };
        let current =
            settings.iter().find(|(key, _)| is_meant(key)).map(|(_, value)| value.as_str());
        let scale = |old: u64| {
            let factor: u64 = value.parse().ok()?;
            let new = if operator == "*" { old.checked_mul(factor)? } else { old.div_ceil(factor) };
            (new != old).then_some(new)
        };
        let new = match (operator, current) {
            ("=", Some(current)) => (current != value).then(|| value.to_owned())?,
            // A setting without a path belongs to another product.
            ("=", None) => path.contains('.').then(|| value.to_owned())?,
            (_, current) => match current?.parse() {
                Ok(number) => scale(number)?.to_string(),
                Err(_) => write_duration(scale(parse_duration(current?).ok()?)?),
            },
        };
        Some(format!("{path}={new}"))
    };
    // Longer timeouts would only postpone the effects of a misconfiguration.
    let is_final =
        [WRONG_KEY, WRONG_LABEL, REUSED_NAME, super::gossip::CORRECT].contains(&blame.cause);
    let general = kind.remedies.iter().filter(|_| !is_final);
    let mut all: Vec<Vec<String>> = Vec::new();
    for remedy in blame.cause.remedies.iter().chain(general) {
        let overrides = remedy.split(' ').map(resolve).collect::<Option<Vec<_>>>();
        all.extend(overrides.filter(|new| !all.contains(new)));
    }
    all
}

/// Returns the number of expectations that were not yet due when their runs ended.
fn pending(report: &Report) -> u64 {
    report.runs.iter().flat_map(|run| run.expectations.values()).map(|tally| tally.pending).sum()
}

/// Compares each change that an explanation suggests with the unchanged scenario, on the seeds that
/// follow the problem's. Changes that are invalid in the scenario are skipped.
///
/// `seeds` is the number of seeds. By default, it depends on `effects`, the size of the problem's run
/// ([`Run::effects`](wavetank_reports::report::Run::effects)). If even the fewest seeds would
/// take too long, some changes stay untested.
///
/// # Errors
///
/// Returns an error if the scenario is invalid, threads cannot be started, or the memory limit is
/// exceeded.
pub fn test_remedies(
    scenario: &Scenario,
    explanation: &Explanation,
    seeds: Option<u32>,
    effects: u64,
    options: Options<'_>,
) -> Result<Remedies, Error> {
    let (problem, mut sides) = (&explanation.problem, vec![scenario.check()?]);
    let mut tested = Vec::new();
    for overrides in &explanation.candidates {
        let pairs = overrides.iter().filter_map(|setting| setting.split_once('='));
        let changed = pairs
            .fold(scenario.clone(), |all, (path, value)| all.set(&full_path(path), value))
            .check();
        let is_new = |new: &CheckedScenario| sides.iter().all(|old| old.hash != new.hash);
        if let Some(changed) = changed.ok().filter(is_new).filter(|_| tested.len() < TESTED) {
            sides.push(changed);
            tested.push(overrides);
        }
    }
    let kind = Kind::of(super::traced(problem).unwrap_or(problem));
    let statistic = Statistic::new(kind.statistic.0.unwrap_or(kind.metric), kind.statistic.1);
    // With the fewest seeds, the tests may use two cores' worth of the budget.
    let most = seeds.map_or(2 * EFFECTS / (effects.max(1) * SEEDS.0), |_| u64::MAX);
    sides.truncate(most.clamp(1, sides.len() as u64) as usize);
    let untested = tested.split_off(sides.len() - 1).into_iter().cloned().collect();
    let affordable = EFFECTS / (effects.max(1) * sides.len() as u64);
    let count = seeds.map_or_else(|| affordable.clamp(SEEDS.0, SEEDS.1), u64::from);
    let seeds: Vec<u64> = (1..=count).map(|nth| problem.seed.wrapping_add(nth)).collect();
    let span = [1, count].map(|nth| problem.seed.wrapping_add(nth));
    let mut remedies = Remedies {
        seeds: span,
        label: scorecard::label(&statistic),
        untested,
        ..Remedies::default()
    };
    if tested.is_empty() {
        return Ok(remedies);
    }
    let sides: Vec<_> = sides.iter().map(|side| (side, seeds.as_slice())).collect();
    let reports = compare::run(&sides, options)?;
    remedies.not_measured = scorecard::not_measured(&scorecard::statistics(&[&reports[0]]));
    let mut ranked = Vec::new();
    for (overrides, report) in tested.into_iter().zip(&reports[1..]) {
        let compare = |statistics| {
            Comparison::new(
                &reports[0],
                report,
                CompareOptions { statistics, ..Default::default() },
            )
            .statistics
        };
        let change = scorecard::Change::new(statistic, [&reports[0], report]);
        // Removing the messages is no remedy for their delay.
        let is_period = statistic.metric.kind == MetricKind::Trend
            && !DELIVERY_TIMES.contains(&statistic.metric);
        let (verdict, missing) = match (compare(vec![statistic]).first(), change.values) {
            (Some(row), _) => (row.verdict, row.missing),
            // Nothing is left to measure, such as a period without a leader.
            (None, [Some(_), None]) if is_period => (Verdict::Better, None),
            (None, _) => (Verdict::None, None),
        };
        // A change that only moves deadlines past the end of the run has not helped.
        let [pending_before, pending_after] = [&reports[0], report].map(pending);
        let postponed = pending_after.saturating_sub(pending_before);
        let is_postponed = statistic.metric.counts_missed_messages()
            && change.events.is_some_and(|[before, after]| after + 2 * postponed >= before);
        let verdict =
            if verdict == Verdict::Better && is_postponed { Verdict::None } else { verdict };
        let [before, after] =
            [0, 1].map(|side| match (missing.map(|all| all[side]), change.values[side]) {
                (Some([never, all]), _) if never > 0 => format!("never in {never} of {all}"),
                (_, None) => "none".to_owned(),
                (_, value) => scorecard::format(&statistic, value),
            });
        let relative = Some(change.relative()).filter(|text| !text.is_empty());
        let relative = relative.map(|text| format!(" ({text})")).unwrap_or_default();
        let mut costs = compare(scorecard::statistics(&[&reports[0], report]));
        costs.retain(|row| row.is_regression() && row.change().is_trade_off());
        let mut costs: Vec<_> = costs.iter().map(StatisticComparison::change).collect();
        costs.sort_by(|a, b| b.factor().total_cmp(&a.factor()));
        let remedy = Remedy {
            settings: overrides.clone(),
            statistic: statistic.to_string(),
            values: change.values.map(|value| value.filter(|value| value.is_finite())),
            effect: format!("{before} → {after}{relative}"),
            verdict,
            costs: costs.iter().map(scorecard::Change::describe).collect(),
        };
        // Operators can change a setting more easily than they can prevent a fault.
        let removes_fault = overrides.iter().any(|setting| setting.ends_with("=null"));
        let rank =
            [Verdict::Better, Verdict::None, Verdict::Equal].iter().position(|v| *v == verdict);
        let is_small = change.factor() > 0.5 && change.values[1].is_some();
        ranked.push(((rank.unwrap_or(3), is_small, removes_fault), change.factor(), remedy));
    }
    ranked.sort_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)));
    let paths = |remedy: &Remedy| -> Vec<String> {
        remedy.settings.iter().filter_map(|s| Some(s.split_once('=')?.0.to_owned())).collect()
    };
    for (.., remedy) in ranked {
        let shown = &mut remedies.changes;
        let is_noise = remedy.verdict == Verdict::Equal && !shown.is_empty();
        if shown.len() < SHOWN && !is_noise && shown.iter().all(|old| paths(old) != paths(&remedy))
        {
            shown.push(remedy);
        }
    }
    Ok(remedies)
}
