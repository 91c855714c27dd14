//! Measures the effect of the recommended changes, together and individually, on fresh seeds.
//!
//! Each individual change is applied to the current settings. If there is no winner or tuning was
//! interrupted, the best settings so far are compared as a whole on the search seeds.

use wavetank_reports::{
    Figure, Report,
    compare::{CompareOptions, Comparison, Verdict},
    report::Run,
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{outcome::Metric, threshold::Threshold};

use super::{
    Knob, TuneRequest,
    confirm::Validation,
    evaluation::{Criteria, judged_report},
    knob::as_number,
    search::GOAL_TOLERANCE,
    trials::Trial,
};
use crate::scenario::Error;

/// Minimum number of seeds for measuring changes. With fewer, an individual effect is rarely
/// significant.
const MIN_EFFECT_SEEDS: usize = 12;

/// Reports for the current and changed settings, on the same seeds.
#[derive(Clone, Debug)]
pub struct ChangeEffects {
    /// The report for the current settings.
    pub today: Report,
    /// The report with all changes applied.
    pub all: Report,
    /// One result per individual change. Empty if there is only one change, there is no winner, or
    /// tuning was interrupted.
    pub single_changes: Vec<SingleChange>,
}

impl ChangeEffects {
    /// Returns the metrics for comparing changes: the goals, plus every other threshold metric that
    /// has samples, with its default aggregation. Thresholds are included because cheaper settings
    /// may be slower.
    pub fn figures(&self, goals: &[Figure], thresholds: &[Threshold]) -> Vec<Figure> {
        let single = self.single_changes.iter().filter_map(|change| change.report.as_ref());
        let reports: Vec<&Report> = [&self.today, &self.all].into_iter().chain(single).collect();
        let has_samples =
            |metric: &&Metric| reports.iter().any(|r| r.metric(metric.name).count() > 0);
        let mut figures = goals.to_vec();
        for metric in thresholds.iter().map(|t| t.metric).filter(has_samples) {
            if figures.iter().all(|f| f.metric != metric) {
                figures.push(Figure::default_for(metric));
            }
        }
        figures
    }

    /// Returns the keys whose individual change does not measurably improve any metric by more than
    /// [`GOAL_TOLERANCE`].
    pub(super) fn ineffective_keys(&self, criteria: &Criteria<'_>) -> Vec<&str> {
        let helps = |report: &Report| {
            let options = CompareOptions {
                figures: self.figures(criteria.goals, criteria.thresholds),
                margin: GOAL_TOLERANCE,
                other_comparisons: self.single_changes.len(),
                ..CompareOptions::default()
            };
            Comparison::new(&self.today, report, options).count(Verdict::Better) > 0
        };
        let ineffective =
            |change: &&SingleChange| change.report.as_ref().is_some_and(|report| !helps(report));
        self.single_changes.iter().filter(ineffective).map(|change| change.key.as_str()).collect()
    }
}

/// The result of applying one change by itself.
#[derive(Clone, Debug)]
pub struct SingleChange {
    /// The key that is changed.
    pub key: String,
    /// The report, or `None` if the scenario is invalid without the other changes.
    pub report: Option<Report>,
}

impl TuneRequest {
    /// Returns each knob's current value, if it has one.
    pub fn today(&self) -> Vec<Option<String>> {
        let settings = self.base.check().map(|checked| checked.settings()).unwrap_or_default();
        self.knobs.iter().map(|knob| current_value(&settings, knob)).collect()
    }
}

/// Returns a knob's value in `settings`, using the spelling from the knob's list if it is there.
pub(super) fn current_value(settings: &[(String, String)], knob: &Knob) -> Option<String> {
    let path = match knob.path.as_str() {
        "preset" => "cluster.preset",
        "nodes" => "cluster.nodes",
        path => path,
    };
    let value_of = |path: &str| settings.iter().find(|(key, _)| key == path).map(|(_, v)| v);
    // A group inherits unset values from the cluster.
    let inherited = || {
        let (group, key) = path.strip_prefix("cluster.groups.")?.split_once('.')?;
        let is_known = |(key, _): &(String, String)| {
            key.strip_prefix("cluster.groups.")
                .is_some_and(|key| key.split('.').next() == Some(group))
        };
        settings.iter().find(|setting| is_known(setting))?;
        value_of(&format!("cluster.{key}"))
    };
    let value = value_of(path).or_else(inherited)?;
    // The same value may be written in several ways, such as `1s` and `1000ms`.
    let is_same =
        |other: &&String| as_number(value).is_some() && as_number(other) == as_number(value);
    Some(knob.values.iter().find(is_same).unwrap_or(value).clone())
}

/// Compares two trials by their runs in the search, on the seeds that both have.
pub(super) fn from_search(
    today: &Trial,
    other: &Trial,
    criteria: &Criteria<'_>,
) -> Option<ChangeEffects> {
    let common = |trial: &Trial, counterpart: &Trial| {
        let in_both = |run: &&Run| counterpart.runs.iter().any(|other| other.seed == run.seed);
        let mut runs: Vec<Run> = trial.runs.iter().filter(in_both).cloned().collect();
        runs.sort_by_key(|run| run.seed);
        Some(judged_report(trial.checked.as_deref()?, &runs, criteria))
    };
    Some(ChangeEffects {
        today: common(today, other)?,
        all: common(other, today)?,
        single_changes: Vec::new(),
    })
}

impl Validation<'_> {
    /// Measures the winner's changes against the current settings. Returns `None` if interrupted.
    pub(super) fn measure_changes(
        &mut self,
        request: &TuneRequest,
        today: &Trial,
        winner: &Trial,
    ) -> Result<Option<ChangeEffects>, Error> {
        let (Some(before), Some(after)) = (&today.checked, &winner.checked) else {
            return Ok(None);
        };
        let changed = request.knobs.iter().zip(request.today()).filter_map(|(knob, now)| {
            let new = winner.settings.iter().find(|(key, _)| *key == knob.path)?;
            (now.as_ref() != Some(&new.1)).then(|| new.clone())
        });
        let mut changed: Vec<(String, String)> = changed.collect();
        if changed.len() == 1 {
            changed.clear();
        }
        let with = |change| request.base.clone().with_settings(std::slice::from_ref(change));
        let single: Vec<Option<CheckedScenario>> =
            changed.iter().map(|change| with(change).check().ok()).collect();
        let scenarios: Vec<&CheckedScenario> =
            [&**before, &**after].into_iter().chain(single.iter().flatten()).collect();
        let seeds = MIN_EFFECT_SEEDS.max(today.runs.len());
        let plans = scenarios.iter().map(|checked| (&checked.plan, &*checked.hash));
        let Some(runs) = self.runner.run_each(plans, self.first_seed, seeds)? else {
            return Ok(None);
        };
        let mut reports = scenarios
            .iter()
            .zip(runs.chunks(seeds))
            .map(|(checked, runs)| judged_report(checked, runs, &self.criteria));
        let (Some(today), Some(mut all)) = (reports.next(), reports.next()) else {
            return Ok(None);
        };
        // A larger set of runs has already confirmed that the winner passes all thresholds.
        all.thresholds.iter_mut().for_each(|verdict| verdict.passed = true);
        let single_changes = changed.into_iter().zip(&single).map(|((key, _), valid)| {
            SingleChange { key, report: valid.as_ref().and_then(|_| reports.next()) }
        });
        Ok(Some(ChangeEffects { today, all, single_changes: single_changes.collect() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn todays_value_is_that_of_the_cluster_and_written_as_in_the_range() {
        let text = "version: 1\nname: two\nduration: 9s\n\
                    cluster: {groups: [{name: a, nodes: 2}, {name: b, nodes: 2}]}\n";
        let scenario = crate::Scenario::parse(text).expect("a scenario");
        let settings = scenario.check().expect("a plan").settings();
        let now = |knob: &str| current_value(&settings, &Knob::parse(knob).expect("a knob"));
        assert_eq!(now("cluster.groups.b.config.gossip_nodes=1,2").as_deref(), Some("3"));
        assert_eq!(now("probe_interval=1000ms,2s").as_deref(), Some("1000ms"));
        assert_eq!(now("cluster.groups.c.config.gossip_nodes=1,2"), None);
    }
}
