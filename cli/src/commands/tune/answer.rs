//! The result of a search, prepared for display: settings, goals and thresholds before and after,
//! the Pareto front, robustness checks and the configuration.

use wavetank::{
    products::{Exported, Form, Product},
    reports::{
        Figure, Report, ScenarioInfo,
        compare::{CompareOptions, Comparison},
        report::{NO_DATA, Run},
        study::{
            front::{Candidate, ParetoFront, Role},
            robustness::{EnvironmentResult, RobustnessTable},
        },
        units,
    },
    sim_core::{outcome::Unit, plan::Plan, threshold::Op},
    tune::{Evaluation, EventRate, ThresholdResult, TrialResult, TuneRequest, TuneResult},
};

use super::{
    Target,
    effect::{self, Effect},
    show,
};
use crate::commands::export;

/// A setting before and after.
#[derive(Clone, Debug)]
pub struct SettingChange {
    pub key: String,
    pub before: String,
    pub after: String,
}

/// A goal before and after.
#[derive(Clone, Debug)]
pub struct GoalChange {
    pub figure: Figure,
    pub before: f64,
    pub after: f64,
    /// The relative change and its 95% CI over the common seeds. `None` if a value is infinite or
    /// `before` is 0.
    pub change: Option<(f64, [Option<f64>; 2])>,
}

/// A threshold before and after.
#[derive(Clone, Debug)]
pub struct ThresholdChange {
    pub before: ThresholdResult,
    pub after: ThresholdResult,
    /// The `after` result on fresh seeds, if available.
    pub fresh: Option<ThresholdResult>,
    /// `before` on the same fresh seeds.
    pub fresh_before: Option<ThresholdResult>,
    /// Whether this threshold has the smallest margin.
    pub is_binding: bool,
}

impl ThresholdChange {
    /// Returns the values before and after, and their unit if the values do not include it.
    /// Zero-event thresholds are shown as rates, because the two sides may have different numbers
    /// of runs.
    pub fn values(&self) -> ([String; 2], &'static str) {
        let before_and_after = self.before_and_after();
        match before_and_after.map(|result| result.event_rate) {
            [Some(before), Some(after)] if before.count + after.count > 0 => {
                let rate = |r: EventRate| units::human(r.count as f64 / r.exposure, Unit::Count);
                ([before, after].map(rate), "per node-hour")
            }
            _ => (before_and_after.map(judged_value), ""),
        }
    }

    /// Returns the results before and after, preferring fresh seeds. The `before` result uses fresh
    /// seeds only if both sides ran with them.
    pub fn before_and_after(&self) -> [&ThresholdResult; 2] {
        match (&self.fresh_before, &self.fresh) {
            (Some(before), Some(after)) => [before, after],
            _ => [&self.before, self.fresh.as_ref().unwrap_or(&self.after)],
        }
    }
}

/// The answer of a search, ready to be shown.
pub struct Answer<'a> {
    pub tuned: &'a TuneResult,
    pub request: &'a TuneRequest,
    /// The plan with the scenario's current settings.
    pub plan: &'a Plan,
    /// The arguments of the command that reproduces the search.
    pub command: Vec<String>,
    /// The arguments of the command that exports the current configuration. Empty if there is no
    /// such command.
    pub export_command: Vec<String>,
    pub target: Target<'a>,
    /// The recommended settings, or the settings closest to passing.
    pub best: Option<&'a TrialResult>,
    /// All varied settings, changed or not.
    pub settings: Vec<SettingChange>,
    /// The effect of the changed settings, or `None` if no setting changes.
    pub effect: Option<Effect>,
    pub goals: Vec<GoalChange>,
    pub thresholds: Vec<ThresholdChange>,
    pub front: ParetoFront,
    pub robustness: Vec<RobustnessTable>,
    pub configuration: Option<Exported>,
    /// The configuration with explanatory comments, if its syntax supports comments.
    pub commented_configuration: Option<String>,
}

impl<'a> Answer<'a> {
    pub fn new(
        tuned: &'a TuneResult,
        request: &'a TuneRequest,
        plan: &'a Plan,
        command: Vec<String>,
        export_command: Vec<String>,
        target: Target<'a>,
        configuration: Option<Exported>,
    ) -> Self {
        let best = tuned.winner.or(tuned.nearest).and_then(|i| tuned.tried.get(i));
        let today = tuned.tried.first();
        let changes = best.map(|best| setting_changes(request, best)).unwrap_or_default();
        let mut answer = Self {
            tuned,
            request,
            plan,
            command,
            export_command,
            target,
            best,
            effect: Effect::of(tuned, &changes),
            settings: changes,
            goals: Vec::new(),
            thresholds: Vec::new(),
            front: ParetoFront::default(),
            robustness: Vec::new(),
            configuration,
            commented_configuration: None,
        };
        if let (Some(best), Some(today)) = (best, today) {
            answer.goals = tuned
                .goals
                .iter()
                .map(|goal| goal_change(*goal, &today.runs, &best.runs))
                .collect();
            answer.thresholds = threshold_changes(tuned, today, best);
            answer.front = front(tuned, answer.binding_threshold());
            answer.robustness = robustness(tuned, best, answer.binding_threshold());
        }
        answer
    }

    /// Returns the comments for the configuration: the header lines, and one comment per setting.
    pub fn reasons(&self) -> (Vec<String>, Vec<(String, String)>) {
        let (_, summary) = effect::sentence(self);
        let alone = |key: &str| self.effect.as_ref().and_then(|effect| effect.single_change(key));
        let reason = |t: &SettingChange| match alone(&t.key) {
            _ if t.before == t.after => "unchanged".to_owned(),
            Some(alone) => format!("was {}; effect in isolation: {alone}", t.before),
            None => format!("was {}", t.before),
        };
        let each = self.settings.iter().map(|t| (show::short_key(&t.key), reason(t)));
        (export::header_lines(Some(&summary), &self.command), each.collect())
    }

    /// The extension of a file in the product's syntax.
    pub fn file_extension(&self) -> &'static str {
        match (self.target.product, self.target.form) {
            (Product::Consul | Product::Memberlist | Product::Nomad, Form::Json) => "json",
            (Product::Dskit | Product::Docker, Form::Flags) | (Product::Alertmanager, _) => "flags",
            (Product::Consul | Product::Nomad, _) => "hcl",
            (Product::Serf | Product::Docker, _) => "json",
            (Product::Dskit, _) => "yaml",
            (Product::Memberlist, _) => "go",
        }
    }

    /// Returns the name of the configuration file in the results directory.
    pub fn file_name(&self) -> String {
        format!("configuration.{}", self.file_extension())
    }

    /// Describes any runs of the best settings that ended early.
    pub fn ended_early(&self) -> Option<&str> {
        let best = self.best?;
        let evaluations = best.fresh_evaluation.iter().chain([&best.evaluation]);
        evaluations.into_iter().find_map(|evaluation| evaluation.ended_early.as_deref())
    }

    /// Returns the threshold with the smallest margin.
    pub fn binding_threshold(&self) -> Option<&ThresholdResult> {
        self.thresholds.iter().find(|t| t.is_binding).map(|t| &t.after)
    }
}

fn setting_changes(request: &TuneRequest, best: &TrialResult) -> Vec<SettingChange> {
    let keys = request.knobs.iter().map(|k| &k.path).zip(request.today());
    keys.map(|(key, before)| {
        let before = before.unwrap_or_else(|| "-".to_owned());
        let after = best.settings.iter().find(|(k, _)| k == key);
        let after = after.map_or_else(|| before.clone(), |(_, v)| v.clone());
        SettingChange { key: key.clone(), before, after }
    })
    .collect()
}

/// A goal before and after, over the seeds that both ran with.
fn goal_change(figure: Figure, today: &[Run], best: &[Run]) -> GoalChange {
    // An interrupted search has not run all settings with the same seeds.
    let shared = |runs: &[Run], others: &[Run]| -> Vec<Run> {
        let is_shared = |run: &&Run| others.iter().any(|other| other.seed == run.seed);
        runs.iter().filter(is_shared).cloned().collect()
    };
    let [before, after] = [shared(today, best), shared(best, today)]
        .map(|runs| Report::from_runs(ScenarioInfo::default(), runs, &[]));
    let options = CompareOptions { figures: vec![figure], ..CompareOptions::default() };
    let compared = Comparison::new(&before, &after, options);
    let change = compared.figures.first().and_then(|c| Some((c.relative?, c.relative_interval)));
    let [before, after] =
        [before, after].map(|report| figure.value(&report).unwrap_or(f64::INFINITY));
    GoalChange { figure, before, after, change }
}

fn threshold_changes(
    tuned: &TuneResult,
    today: &TrialResult,
    best: &TrialResult,
) -> Vec<ThresholdChange> {
    let confirmed = tuned.confirmation.as_ref().filter(|c| tuned.winner.is_some() && c.passed);
    let fresh = confirmed.map(|c| &c.evaluation).or(best.fresh_evaluation.as_ref());
    // If the current settings won, the fresh runs belong to them.
    let fresh_before = tuned.today_on_fresh_seeds.as_ref();
    let fresh_before = fresh_before.or(fresh.filter(|_| tuned.winner == Some(0)));
    let result = |evaluation: Option<&Evaluation>, i: usize| {
        evaluation.and_then(|evaluation| evaluation.threshold_results.get(i)).cloned()
    };
    let all = today
        .evaluation
        .threshold_results
        .iter()
        .zip(&best.evaluation.threshold_results)
        .enumerate();
    let mut changes: Vec<ThresholdChange> = all
        .map(|(i, (before, after))| ThresholdChange {
            before: before.clone(),
            after: after.clone(),
            fresh: result(fresh, i),
            fresh_before: result(fresh_before, i),
            is_binding: false,
        })
        .collect();
    let margin = |t: &ThresholdChange| t.fresh.as_ref().unwrap_or(&t.after).margin();
    let least = changes.iter().enumerate().filter_map(|(i, t)| Some((margin(t)?, i)));
    let least = least.min_by(|a, b| a.0.total_cmp(&b.0));
    if let Some((_, i)) = least {
        changes[i].is_binding = true;
    }
    changes
}

/// Builds the Pareto front of the goals. With a single goal, the tightest threshold's metric is the
/// second axis.
fn front(tuned: &TuneResult, binding: Option<&ThresholdResult>) -> ParetoFront {
    let mut goals = tuned.goals.clone();
    let mut limits: Vec<Option<f64>> = goals
        .iter()
        .map(|goal| {
            let threshold = tuned.thresholds.iter().find(|t| Figure::from(*t) == *goal);
            threshold.map(|t| t.value)
        })
        .collect();
    if let (1, Some(binding)) = (goals.len(), binding)
        && binding.figure() != goals[0]
    {
        goals.push(binding.figure());
        limits.push(Some(binding.threshold.value));
    }
    let adds_threshold = tuned.goals.len() == 1 && goals.len() == 2;
    let has_all_seeds = |tried: &TrialResult| tried.evaluation.seeds >= tuned.seeds;
    let mut candidates: Vec<Candidate> = Vec::new();
    for (i, tried) in tuned.tried.iter().enumerate() {
        let values: Vec<f64> =
            goals.iter().map(|g| g.value_over(&tried.runs).unwrap_or(f64::INFINITY)).collect();
        let role = match i {
            _ if Some(i) == tuned.winner => Role::Winner,
            0 => Role::Today,
            _ if Some(i) == tuned.defaults => Role::Default,
            _ => Role::Other,
        };
        candidates.push(Candidate {
            settings: tried.settings.clone(),
            intervals: if adds_threshold { Vec::new() } else { tried.intervals.clone() },
            // Settings with few seeds may look better than they are.
            holds_on_search_seeds: tried.evaluation.holds() && has_all_seeds(tried),
            on_front: tuned.front.contains(&i) && has_all_seeds(tried),
            role,
            values,
            holds_on_fresh_seeds: (tried.confirmed || tried.rejected).then_some(tried.confirmed),
        });
    }
    if adds_threshold {
        // With a single goal, the search returns one best trial. Compute the Pareto front here to
        // show the trade-off between the goal and the threshold's metric.
        let no_worse = |b: &Candidate, a: &Candidate| {
            let mut pairs = goals.iter().zip(b.values.iter().zip(&a.values));
            pairs.all(|(goal, (b, a))| goal.objective(*b) <= goal.objective(*a))
        };
        let is_dominated = |a: &Candidate, b: &Candidate| {
            b.is_feasible() && no_worse(b, a) && b.values != a.values
        };
        let on_front: Vec<bool> = candidates
            .iter()
            .map(|a| a.is_feasible() && !candidates.iter().any(|b| is_dominated(a, b)))
            .collect();
        for (candidate, on) in candidates.iter_mut().zip(on_front) {
            candidate.on_front = on;
        }
    }
    ParetoFront { goals, limits, candidates }
}

/// An environment, the evaluation there, and the intervals of the goals.
type EnvironmentRow<'a> = (String, &'a Evaluation, &'a [[Option<f64>; 2]]);

/// Builds a robustness table for each goal, the tightest threshold, and each threshold that fails
/// in some environment.
fn robustness(
    tuned: &TuneResult,
    best: &TrialResult,
    binding: Option<&ThresholdResult>,
) -> Vec<RobustnessTable> {
    if tuned.robustness.is_empty() {
        return Vec::new();
    }
    let given = || ("baseline".to_owned(), &best.evaluation, &best.intervals[..]);
    let others =
        || tuned.robustness.iter().map(|e| (e.change.name(), &e.evaluation, &e.intervals[..]));
    let mut all = Vec::new();
    for (g, goal) in tuned.goals.iter().enumerate() {
        let row = |(label, evaluation, intervals): EnvironmentRow<'_>| EnvironmentResult {
            label,
            value: Some(evaluation.goals[g]),
            interval: intervals[g],
            passed: (!tuned.thresholds.is_empty()).then(|| evaluation.holds()),
        };
        let (base, rows) = (row(given()), others().map(row).collect());
        all.push(RobustnessTable { figure: *goal, base, limit: None, rows });
    }
    for (j, threshold) in tuned.thresholds.iter().enumerate() {
        let figure = best.evaluation.threshold_results[j].figure();
        let matters = binding.is_some_and(|b| b.threshold == *threshold)
            || tuned.robustness.iter().any(|e| !e.evaluation.threshold_results[j].passed);
        if !matters || tuned.goals.contains(&figure) {
            continue;
        }
        let row = |(label, evaluation, _): EnvironmentRow<'_>| {
            let result = &evaluation.threshold_results[j];
            let (value, passed) = (result.actual, Some(result.passed));
            EnvironmentResult { label, value, interval: [None, None], passed }
        };
        let limit = Some((threshold.value, threshold.expression.clone()));
        let (base, rows) = (row(given()), others().map(row).collect());
        all.push(RobustnessTable { figure, base, limit, rows });
    }
    all
}

/// Formats a threshold as it appears in a scenario.
pub fn threshold_text(result: &ThresholdResult) -> String {
    format!("{}: {}", result.threshold.metric.name, result.threshold.expression)
}

/// Formats the value that a threshold was checked against.
pub fn judged_value(result: &ThresholdResult) -> String {
    if let Some(rate) = result.event_rate {
        return rate.count.to_string();
    }
    match result.actual {
        None => NO_DATA.to_owned(),
        actual => units::human_or_never(actual, result.figure().unit()),
    }
}

/// Describes how far a failing threshold is from its limit.
pub fn missed_by(result: &ThresholdResult) -> String {
    if let Some(why) = &result.no_data {
        return why.clone();
    }
    let Some(actual) = result.actual.filter(|a| a.is_finite()) else {
        return "some samples never completed".to_owned();
    };
    if let Some(rate) = result.event_rate {
        return format!("{} in {:.0} node-hours", rate.count, rate.exposure);
    }
    let by = (actual - result.threshold.value).abs();
    let share = if result.threshold.value == 0.0 {
        String::new()
    } else {
        format!(" ({:.0}%)", 100.0 * by / result.threshold.value.abs())
    };
    let much = match result.threshold.op {
        Op::Greater | Op::GreaterOrEqual => "below the limit",
        _ => "over the limit",
    };
    format!("{}{share} {much}", units::human(by, result.figure().unit()))
}

#[cfg(test)]
mod tests {
    use wavetank::reports::report::RunMetric;

    use super::*;

    #[test]
    fn goals_are_compared_over_the_seeds_that_both_ran_with() {
        let run = |seed| {
            let metrics = [("probes.sent".to_owned(), RunMetric::Count(100 * seed))];
            Run { seed, metrics: metrics.into_iter().collect(), ..Run::default() }
        };
        let figure = Figure::parse("probes.sent:count").expect("a figure");
        let change = goal_change(figure, &[1, 2, 3].map(run), &[run(3)]);
        assert_eq!((change.before, change.after), (300.0, 300.0));
    }

    #[test]
    fn the_interval_of_a_sum_is_that_of_the_sum() {
        let runs = |each: u64| -> Vec<Run> {
            let run = |seed| {
                let metrics = [("probes.sent".to_owned(), RunMetric::Count(each + seed))];
                Run { seed, metrics: metrics.into_iter().collect(), ..Run::default() }
            };
            (1..=10).map(run).collect()
        };
        let figure = Figure::parse("probes.sent:count").expect("a figure");
        // Each run has 500 fewer: 5000 of the 10,055 that they have together.
        let (share, [low, high]) =
            goal_change(figure, &runs(1000), &runs(500)).change.expect("a change");
        assert_eq!(share, -5000.0 / 10_055.0);
        assert!([low, high].iter().all(|b| b.is_some_and(|b| (b - share).abs() < 0.01)));
    }
}
