//! Compares two sets of runs and reports each metric's difference, uncertainty and verdict.
//!
//! [`Comparison::new`] pairs the runs of two reports by seed and tests every metric. The Holm
//! correction keeps the probability of any false `better` or `worse` verdict at or below 5%. A
//! comparison can be rendered as text, Markdown, JSON (schema `wavetank.compare/1`), CSV, GitHub
//! annotations or a plot.

mod document;
mod forest;
mod power;
mod screen;
mod statistics;
mod table;
mod test;
mod words;

use serde::Serialize;
use wavetank_sim_core::{metrics::PROBLEMS, sanitize::sanitize_json};

use crate::{
    plots::Plot,
    report::{self, MetricView, Report, Run, Statistic},
    scorecard::{self, Change},
    stats::{Interval, holm, permutations::Permutations},
    terminal::Tone,
    units::{self, plural},
};

pub use screen::changed_settings;
pub use statistics::{Condition, default_statistics, margin};

/// The schema identifier of the JSON output.
pub const SCHEMA: &str = "wavetank.compare/1";
/// The maximum probability that a comparison contains a false `better` or `worse` verdict.
const SIGNIFICANCE: f64 = 0.05;

/// Options for a comparison.
#[derive(Clone, Debug, Default)]
pub struct CompareOptions {
    /// The metrics to compare, which are all shown. If empty, [`default_statistics`] selects them.
    pub statistics: Vec<Statistic>,
    /// Differences below this fraction of A's value are ignored.
    pub margin: f64,
    /// The metrics that must not regress.
    pub conditions: Vec<Condition>,
    /// The names of A and B as given on the command line.
    pub labels: [String; 2],
    /// The settings that differ between A and B.
    pub settings: Vec<SettingDifference>,
    /// The arguments of the command that reproduces this comparison. May be empty.
    pub command: Vec<String>,
    /// The command without `--seeds`, used to suggest a run with more seeds. Empty if either side
    /// is a saved report, which cannot be extended.
    pub more_seeds_command: Vec<String>,
}

/// A setting that differs between A and B.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SettingDifference {
    /// The setting's path in the scenario file.
    pub key: String,
    /// A's value, if A has the setting.
    pub a: Option<String>,
    /// B's value, if B has the setting.
    pub b: Option<String>,
    /// Whether the setting differs only because the presets differ.
    #[serde(rename = "follows")]
    pub from_preset: bool,
}

/// The result of comparing A and B.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    /// Always [`SCHEMA`].
    pub schema: &'static str,
    /// The Wavetank version that made the comparison.
    pub version: String,
    /// The baseline.
    pub a: SideInfo,
    /// The side that is compared against the baseline.
    pub b: SideInfo,
    /// How runs of A and B were paired.
    pub seeds: Pairing,
    /// Whether every pair of runs has the same digest.
    pub identical: bool,
    /// Whether all conditions pass.
    pub passed: bool,
    /// Differences below this fraction of A's value are ignored.
    pub margin: f64,
    /// Whether B is better, worse or neither.
    pub tone: Tone,
    /// A one-sentence summary, without a final period.
    pub summary: String,
    /// Warnings that the two sides may not be comparable.
    pub warnings: Vec<String>,
    /// The settings that differ between A and B.
    pub settings: Vec<SettingDifference>,
    /// The compared metrics, in catalog order or in the order requested.
    pub statistics: Vec<StatisticComparison>,
    /// Metrics that could not be compared, each with the reason.
    pub left_out: Vec<String>,
    /// The thresholds that both sides define.
    pub thresholds: Vec<SharedThreshold>,
    /// Results of the conditions.
    pub conditions: Vec<ConditionResult>,
    /// The facts that both sides share, such as `64 nodes`.
    #[serde(skip)]
    facts: Vec<String>,
    /// The first timeline events, if both sides share them.
    #[serde(skip)]
    events: String,
    #[serde(skip)]
    command: Vec<String>,
    #[serde(skip)]
    more_seeds_command: Vec<String>,
    /// The metrics that were requested by name.
    #[serde(skip)]
    requested: Vec<Statistic>,
    /// The scorecard metrics that A measured and B did not.
    #[serde(skip)]
    lost: Vec<Statistic>,
    /// The problems that cannot be tested, because only one side has data.
    #[serde(skip)]
    one_sided: Vec<Change>,
    /// The problems, symptoms and warnings of B that have no counterpart in A, such as `3 WAN false
    /// positives`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub new_problems: Vec<String>,
    /// Whether runs of either side are missing or ended early.
    #[serde(skip)]
    is_unfinished: bool,
}

/// A threshold that both sides define.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SharedThreshold {
    /// The metric name.
    pub metric: String,
    /// The threshold expression as written.
    pub expression: String,
    /// Whether the threshold passes for A.
    pub a: bool,
    /// Whether the threshold passes for B.
    pub b: bool,
}

/// One side of a comparison.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SideInfo {
    /// The name given on the command line.
    pub label: String,
    /// The scenario name.
    pub name: String,
    /// The scenario hash.
    pub hash: String,
    /// The combined digest of all runs.
    pub digest: String,
}

/// How runs of A and B were paired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Pairing {
    /// Whether runs are paired by seed.
    pub paired: bool,
    /// The number of compared runs of A.
    pub a: usize,
    /// The number of compared runs of B.
    pub b: usize,
    /// The lowest seed.
    pub first: Option<u64>,
    /// The highest seed.
    pub last: Option<u64>,
    /// The number of A's runs skipped because B lacks their seed.
    pub left_out_a: usize,
    /// The number of B's runs skipped because A lacks their seed.
    pub left_out_b: usize,
}

/// The comparison of one metric. Values are in the metric's unit. A value of `None` is infinite:
/// the measured event never happened.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StatisticComparison {
    /// The metric and aggregation, as `METRIC:AGG`.
    pub statistic: String,
    /// The unit of the values. Rates are per node-hour.
    pub unit: &'static str,
    /// The direction that is better: `higher` or `lower`.
    pub better: &'static str,
    /// A's value.
    pub a: Option<f64>,
    /// B's value.
    pub b: Option<f64>,
    /// The number of missing samples and the total number of samples, for A and for B. `None` for
    /// counters and gauges.
    pub missing: Option<[[u64; 2]; 2]>,
    /// B - A.
    pub difference: Option<f64>,
    /// The 95% CI of the difference.
    pub interval: Interval<f64>,
    /// The difference as a fraction of A's value.
    pub relative: Option<f64>,
    /// The 95% CI of the relative difference.
    pub relative_interval: Interval<f64>,
    /// The name of the statistical test.
    pub test: &'static str,
    /// The p-value of the test.
    #[serde(rename = "chance")]
    pub p_value: f64,
    /// The p-value, adjusted for testing all metrics together (Holm).
    #[serde(rename = "adjusted")]
    pub adjusted_p_value: f64,
    /// Which side is better.
    pub verdict: Verdict,
    /// The smallest difference, as a fraction of A's value, that this number of seeds detects with
    /// 80% power.
    #[serde(rename = "smallest")]
    pub smallest_detectable: Option<f64>,
    /// The estimated number of additional seeds needed to detect the observed difference.
    pub more_seeds: Option<u64>,
    /// Caveats about the result. May be empty.
    pub note: String,
    /// Events and node-hours of A and B; `None` if the metric does not count events.
    pub events: Option<[(u64, f64); 2]>,
    /// Whether the summary table has this row. The conclusion is based on these rows only.
    pub shown: bool,
    /// Whether the difference is neither significant nor below the margin.
    #[serde(skip)]
    is_undecided: bool,
    /// Whether there are enough runs to detect any difference.
    #[serde(skip)]
    enough_runs: bool,
    /// Positive if B is greater and negative if A is greater, even if one value is infinite.
    #[serde(skip)]
    direction: f64,
    /// The parsed metric and aggregation.
    #[serde(skip)]
    spec: Statistic,
    /// The value in each run of A and B, ordered by seed.
    #[serde(skip)]
    runs: [Vec<(u64, Option<f64>)>; 2],
}

/// The outcome of comparing one metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// B is better.
    Better,
    /// B is worse.
    Worse,
    /// The difference is not significant at this sample size, or it is below the margin.
    None,
    /// Every run has the same value on both sides.
    Equal,
}

/// The result of checking a condition.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ConditionResult {
    /// The condition as written.
    pub condition: String,
    /// Whether the condition passes.
    pub passed: bool,
    /// The reason for a failure. Empty if the condition passes.
    pub why: String,
}

impl Comparison {
    /// Compares two reports.
    pub fn new(a: &Report, b: &Report, options: CompareOptions) -> Self {
        let (runs, seeds) = pair(a, b);
        let [runs_a, runs_b] = &runs;
        let identical = seeds.paired
            && !runs_a.is_empty()
            && runs_a.iter().zip(runs_b).all(|(a, b)| a.digest == b.digest);
        let permutations = seeds.permutations();
        let sides = test::Sides {
            runs: [runs_a, runs_b],
            paired: seeds.paired,
            permutations: &permutations,
        };
        let mut left_out = Vec::new();
        let mut tested = Vec::new();
        for statistic in statistics::requested_statistics(&options, a, b) {
            match test::test(&sides, &statistic) {
                Some(found) => tested.push((statistic, found)),
                None => left_out.push(statistics::why_left_out(&statistic, &sides)),
            }
        }
        let adjusted = holm::adjust(&tested.iter().map(|(_, t)| t.p_value).collect::<Vec<_>>());
        let level = SIGNIFICANCE / tested.len().max(1) as f64;
        let rows = tested.iter().zip(adjusted);
        let rows = rows.map(|((statistic, found), p)| {
            compare_statistic(&sides, statistic, found, p, level, options.margin)
        });
        let mut rows: Vec<StatisticComparison> = rows.collect();
        let named = [scorecard::statistics(&[a, b]), options.statistics.clone()].concat();
        screen::select_rows(&mut rows, &named, &a.thresholds);
        let mut lost = scorecard::statistics(&[a]);
        lost.retain(|statistic| {
            let matters =
                scorecard::position(statistic).is_some() || a.occurrences(statistic.metric) > 0;
            matters && statistic.value(b).is_none()
        });
        let ended_early = runs_b.iter().any(|run| run.ended_early());
        let judge = |condition: &Condition| condition.judge(&rows, options.margin, ended_early);
        let conditions: Vec<ConditionResult> = options.conditions.iter().map(judge).collect();
        let side = |report: &Report, label: &str| SideInfo {
            label: label.to_owned(),
            name: report.scenario.name.clone(),
            hash: report.scenario.hash.clone(),
            digest: report.digest.clone(),
        };
        let [label_a, label_b] = &options.labels;
        let (facts, events) = scorecard::common_facts(&[a, b]);
        let mut comparison = Self {
            schema: SCHEMA,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            a: side(a, label_a),
            b: side(b, label_b),
            warnings: warnings(a, b, &seeds, options.settings.is_empty()),
            seeds,
            identical,
            passed: conditions.iter().all(|c| c.passed),
            margin: options.margin,
            tone: Tone::Plain,
            summary: String::new(),
            settings: options.settings,
            statistics: rows,
            left_out,
            thresholds: shared_thresholds([a, b], &runs),
            conditions,
            facts,
            events,
            command: options.command,
            more_seeds_command: options.more_seeds_command,
            requested: options.statistics,
            lost,
            one_sided: statistics::one_sided_problems(a, b),
            new_problems: statistics::new_problems(a, b),
            is_unfinished: !(a.unfinished.is_empty() && b.unfinished.is_empty()),
        };
        (comparison.tone, comparison.summary) = comparison.conclusion();
        comparison
    }

    /// Returns the rows of the summary table: the problems that occurred, the scorecard, and other
    /// notable metrics.
    pub fn rows(&self) -> Vec<&StatisticComparison> {
        let mut rows: Vec<_> = self.statistics.iter().filter(|row| row.shown).collect();
        rows.sort_by_key(|row| {
            [row.problem_rank(), scorecard::position(&row.spec)].map(|i| i.unwrap_or(usize::MAX))
        });
        rows
    }

    /// Returns the legend labels of A and B: the setting that differs, or else their names.
    pub fn curve_labels(&self) -> [String; 2] {
        let names = match &self.settings[..] {
            [SettingDifference { key, a: Some(a), b: Some(b), .. }] => {
                let key = crate::keys::short_names(std::slice::from_ref(key)).remove(0);
                [a, b].map(|value| format!("{key} {value}"))
            }
            _ => [&self.a, &self.b].map(words::side),
        };
        [format!("A: {}", names[0]), format!("B: {}", names[1])]
    }

    /// Returns the number of metrics with this verdict.
    pub fn count(&self, verdict: Verdict) -> usize {
        self.statistics.iter().filter(|r| r.verdict == verdict).count()
    }

    /// Renders the full comparison as JSON with the schema [`SCHEMA`].
    pub fn json(&self) -> String {
        // Serializing strings, numbers, arrays and string-keyed objects cannot fail.
        sanitize_json(&serde_json::to_string_pretty(self).unwrap_or_default()).into_owned() + "\n"
    }

    /// Plots the relative differences with their confidence intervals. Returns `None` if no metric
    /// has a relative difference.
    pub fn plot(&self) -> Option<Plot> {
        forest::plot(self)
    }
}

impl StatisticComparison {
    /// Returns the position in the list of problems, if the metric is a problem that occurred.
    fn problem_rank(&self) -> Option<usize> {
        let occurred = [self.a, self.b].iter().any(|value| *value != Some(0.0));
        PROBLEMS.iter().position(|metric| *metric == self.spec.metric).filter(|_| occurred)
    }

    /// Returns whether B has a problem that A does not have. That is a regression, however rare.
    fn is_new_problem(&self) -> bool {
        self.spec.metric.is_problem() && self.events.is_some_and(|[a, b]| a.0 == 0 && b.0 > 0)
    }

    /// Returns whether a problem is new in B, or significantly more frequent or longer.
    fn is_worse_problem(&self) -> bool {
        self.is_new_problem() || self.spec.metric.is_problem() && self.verdict == Verdict::Worse
    }

    /// Returns the metric's values on both sides.
    pub fn change(&self) -> Change {
        let values = [self.a, self.b].map(|value| Some(value.unwrap_or(f64::INFINITY)));
        let events = self.events.map(|sides| sides.map(|s| s.0));
        Change {
            statistic: self.spec,
            values,
            events,
            missing: self.missing,
            is_new_problem: false,
        }
    }
}

/// Returns a function that tests one metric of two reports, without a correction for multiple
/// comparisons. Its result is the p-value, which is 1 if either side lacks the metric.
pub(crate) fn p_values([a, b]: [&Report; 2]) -> impl Fn(&Statistic) -> f64 {
    let (runs, seeds) = pair(a, b);
    let permutations = seeds.permutations();
    move |statistic| {
        let runs = runs.each_ref().map(Vec::as_slice);
        let sides = test::Sides { runs, paired: seeds.paired, permutations: &permutations };
        let Some(found) = test::test(&sides, statistic) else { return 1.0 };
        found.p_value.min(test::by_ratios(&sides, statistic, &found).unwrap_or(1.0))
    }
}

impl Pairing {
    fn permutations(&self) -> Permutations {
        if self.paired {
            Permutations::paired(self.a)
        } else {
            Permutations::unpaired(self.a, self.b)
        }
    }
}

/// Selects the runs to compare: the runs with common seeds, or all runs if no seed is common.
fn pair<'a>(a: &'a Report, b: &'a Report) -> ([Vec<&'a Run>; 2], Pairing) {
    let has = |report: &Report, seed: u64| report.runs.iter().any(|r| r.seed == seed);
    let common_runs = |report: &'a Report, other: &Report| -> Vec<&'a Run> {
        let mut runs: Vec<&Run> = report.runs.iter().filter(|r| has(other, r.seed)).collect();
        runs.sort_by_key(|r| r.seed);
        runs
    };
    let mut runs = [common_runs(a, b), common_runs(b, a)];
    let paired = !runs[0].is_empty();
    if !paired {
        runs = [a, b].map(|report| report.runs.iter().collect());
    }
    let all = || runs.iter().flatten().map(|r| r.seed);
    let seeds = Pairing {
        paired,
        a: runs[0].len(),
        b: runs[1].len(),
        first: all().min(),
        last: all().max(),
        left_out_a: a.runs.len() - runs[0].len(),
        left_out_b: b.runs.len() - runs[1].len(),
    };
    (runs, seeds)
}

/// Evaluates the thresholds that both reports define over the compared runs.
fn shared_thresholds([a, b]: [&Report; 2], runs: &[Vec<&Run>; 2]) -> Vec<SharedThreshold> {
    let holds = |side: usize, of: &Report, verdict: &report::ThresholdVerdict| {
        // The report's own verdict is based on all of its runs.
        let left_out = runs[side].len() < of.runs.len();
        let Some(threshold) = verdict.threshold().filter(|_| left_out) else {
            return verdict.passed;
        };
        let value = Statistic::from(&threshold).value_over(runs[side].iter().copied());
        value.is_some_and(|value| threshold.op.holds(value, threshold.value))
    };
    let kept = a.thresholds.iter().filter_map(|of_a| {
        let same = |v: &&report::ThresholdVerdict| {
            v.metric == of_a.metric && v.expression == of_a.expression
        };
        let of_b = b.thresholds.iter().find(same)?;
        Some(SharedThreshold {
            metric: of_a.metric.clone(),
            expression: of_a.expression.clone(),
            a: holds(0, a, of_a),
            b: holds(1, b, of_b),
        })
    });
    kept.collect()
}

/// Lists reasons why the sides may not be comparable. With `facts`, also lists differing scenario
/// facts, which is useful when the settings are unknown.
fn warnings(a: &Report, b: &Report, seeds: &Pairing, facts: bool) -> Vec<String> {
    let mut warnings = Vec::new();
    for (side, report) in [("A", a), ("B", b)] {
        warnings.extend(report.unfinished.iter().map(|why| format!("{side}: {why}")));
    }
    if !seeds.paired && seeds.a + seeds.b > 0 {
        warnings.push(
            "A and B have no seeds in common; an unpaired comparison needs more runs".to_owned(),
        );
    }
    for (count, has, lacks) in [(seeds.left_out_a, 'A', 'B'), (seeds.left_out_b, 'B', 'A')] {
        if count > 0 {
            let runs = plural(count, "run");
            warnings.push(format!("skipped {runs} of {has} with no matching seed in {lacks}"));
        }
    }
    if a.scenario.name != b.scenario.name {
        warnings.push(format!("different scenarios: {} and {}", a.scenario.name, b.scenario.name));
    }
    for (name, value) in a.scenario.facts.iter().filter(|_| facts) {
        if let Some(other) = b.scenario.facts.get(name).filter(|other| *other != value) {
            warnings.push(format!("different {name}: {value} and {other}"));
        }
    }
    if a.version != b.version {
        warnings.push(format!("different Wavetank versions: {} and {}", a.version, b.version));
    }
    warnings
}

/// Builds the comparison and verdict for one metric. `adjusted` is the Holm-adjusted p-value, and
/// `level` is the per-metric significance level.
fn compare_statistic(
    sides: &test::Sides<'_>,
    statistic: &Statistic,
    found: &test::TestResult,
    adjusted: f64,
    level: f64,
    margin: f64,
) -> StatisticComparison {
    let runs = sides.runs.map(|runs| -> Vec<(u64, Option<f64>)> {
        runs.iter().map(|r| (r.seed, statistic.value_in_run(r))).collect()
    });
    let equal = sides.paired
        && found.p_value >= 1.0
        && runs[0].iter().zip(&runs[1]).all(|(a, b)| a.1 == b.1)
        && found.a == found.b;
    let relative = |d: f64| (found.a.is_finite() && found.a > 0.0).then(|| d / found.a);
    let difference = Some(found.difference).filter(|d| d.is_finite());
    let share = difference.and_then(relative);
    let relative_interval = match found.ratio {
        Some(bounds) => bounds.map(|b| b.map(|b| b - 1.0)),
        None => found.interval.map(|b| b.and_then(relative)),
    };
    let small = share.is_some_and(|share| libm::fabs(share) < margin);
    let verdict = if equal {
        Verdict::Equal
    } else if adjusted > SIGNIFICANCE || small || found.direction == 0.0 {
        Verdict::None
    } else if (found.direction > 0.0) == statistic.more_is_better() {
        Verdict::Better
    } else {
        Verdict::Worse
    };
    let power = power::analyse(sides, found, level);
    let mut note = found.notes.clone();
    if verdict == Verdict::None && adjusted <= SIGNIFICANCE && small {
        note.push("the difference is significant but below the margin".to_owned());
    } else if verdict == Verdict::None && found.p_value <= SIGNIFICANCE && adjusted > SIGNIFICANCE {
        note.push("not significant after correcting for multiple comparisons".to_owned());
    }
    if margin > 0.0
        && matches!(relative_interval, [Some(low), Some(high)] if low > -margin && high < margin)
    {
        note.push("the entire 95% CI is below the margin".to_owned());
    }
    let undecided = verdict == Verdict::None && !small;
    StatisticComparison {
        statistic: statistic.to_string(),
        unit: units::name(statistic.unit()),
        better: if statistic.more_is_better() { "higher" } else { "lower" },
        a: Some(found.a).filter(|v| v.is_finite()),
        b: Some(found.b).filter(|v| v.is_finite()),
        missing: found.missing,
        difference,
        interval: found.interval,
        relative: share,
        relative_interval,
        test: found.test,
        p_value: found.p_value,
        adjusted_p_value: adjusted,
        verdict,
        smallest_detectable: power.smallest.and_then(relative).filter(|_| undecided),
        more_seeds: power.more_seeds.filter(|_| undecided),
        note: note.join("; "),
        events: events(sides, statistic),
        shown: false,
        is_undecided: undecided,
        enough_runs: power.enough_runs,
        direction: found.direction,
        spec: *statistic,
        runs,
    }
}

/// Returns the event count and node-hours of each side, if the metric counts events.
fn events(sides: &test::Sides<'_>, statistic: &Statistic) -> Option<[(u64, f64); 2]> {
    let events_and_hours = |runs: &[&Run]| {
        let view = MetricView::new(runs.iter().copied(), statistic.metric);
        (view.count(), view.exposure_node_hours())
    };
    statistic.counts_events().then(|| sides.runs.map(events_and_hours))
}

#[cfg(test)]
mod tests;
