//! Compares two sets of runs: the difference of each figure, its uncertainty, and a verdict.
//!
//! [`Comparison::new`] takes two reports, pairs their runs by seed and tests every figure (`test`);
//! the probability that any `better` or `worse` is false is at most 5 % (Holm). The other files
//! write a comparison as text, Markdown, JSON (schema `wavetank.compare/1`), CSV, GitHub annotations
//! and a plot. `docs/compare.md` explains each number.

mod document;
mod figures;
mod forest;
mod phrases;
mod power;
mod screen;
mod sentence;
mod table;
mod test;
mod words;

use serde::Serialize;
use wavetank_sim_core::{
    outcome::{MetricKind, Unit},
    sanitize::sanitize_json,
};

use crate::{
    plots::Plot,
    report::{self, Figure, MetricView, Report, Run},
    stats::{Interval, holm, permutations::Permutations},
    units::{self, plural},
    vocabulary::{noun, with_spaces},
};

pub use figures::{Condition, default_figures, margin};
pub use phrases::rate_in_words;
pub use sentence::changes;
pub(crate) use sentence::{claimed_figures, claims, too_few_seeds};

/// The schema of the JSON form.
pub const SCHEMA: &str = "wavetank.compare/1";
/// The greatest probability that any `better` or `worse` of a comparison is false.
const SIGNIFICANCE: f64 = 0.05;

/// What is compared, and how.
#[derive(Clone, Debug, Default)]
pub struct CompareOptions {
    /// The figures; empty: [`default_figures`].
    pub figures: Vec<Figure>,
    /// Whether the sentence mentions only one figure of each topic, even if [`Self::figures`] names
    /// several.
    pub by_topic: bool,
    /// The share of A's value below which a difference counts as none.
    pub margin: f64,
    /// Figures that must not be worse.
    pub conditions: Vec<Condition>,
    /// The names of A and B, as on the command line.
    pub labels: [String; 2],
    /// The settings in which they differ.
    pub settings: Vec<SettingDifference>,
    /// The command that repeats this comparison, word by word; may be empty.
    pub command: Vec<String>,
    /// The same command without `--seeds`, to suggest it with more of them; empty if a side is a
    /// report, whose runs cannot be continued.
    pub more_seeds_command: Vec<String>,
    /// Number of comparisons that are shown beside this one. The 5 % hold for the verdicts of all
    /// of them together.
    pub other_comparisons: usize,
}

/// A setting in which the sides differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SettingDifference {
    /// Path in the scenario file.
    pub key: String,
    /// A's value, if A has the setting.
    pub a: Option<String>,
    /// B's value, if B has the setting.
    pub b: Option<String>,
    /// Whether it differs only because the presets do.
    #[serde(rename = "follows")]
    pub from_preset: bool,
}

/// A and B, compared.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    /// Always [`SCHEMA`].
    pub schema: &'static str,
    /// Version of the program that compares.
    pub version: String,
    /// The reference.
    pub a: SideInfo,
    /// What is compared with the reference.
    pub b: SideInfo,
    /// How runs of A and B were paired.
    pub seeds: Pairing,
    /// Whether every pair of runs has the same history.
    pub identical: bool,
    /// Whether all conditions hold.
    pub passed: bool,
    /// The share of A's value below which a difference counts as none.
    pub margin: f64,
    /// The effect of the difference, in a sentence that can be quoted; without a full stop.
    pub summary: String,
    /// What makes the sides hard to compare.
    pub warnings: Vec<String>,
    /// Settings in which they differ.
    pub settings: Vec<SettingDifference>,
    /// The figures, in the order of the catalogue or as asked for.
    pub figures: Vec<FigureComparison>,
    /// Figures that could not be compared, each with the reason.
    pub left_out: Vec<String>,
    /// Thresholds that both sides have.
    pub thresholds: Vec<SharedThreshold>,
    /// Results of the conditions.
    pub conditions: Vec<ConditionResult>,
    #[serde(skip)]
    command: Vec<String>,
    #[serde(skip)]
    more_seeds_command: Vec<String>,
    /// Whether the user named the figures.
    #[serde(skip)]
    figures_named: bool,
}

/// A threshold that both sides have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SharedThreshold {
    /// Metric.
    pub metric: String,
    /// Condition as written.
    pub expression: String,
    /// Whether it holds with A.
    pub a: bool,
    /// Whether it holds with B.
    pub b: bool,
}

/// One side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SideInfo {
    /// Its name on the command line.
    pub label: String,
    /// Name of the scenario.
    pub name: String,
    /// Hash of the scenario.
    pub hash: String,
    /// Digest of all its runs.
    pub digest: String,
}

/// How runs of A and B were paired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Pairing {
    /// Whether runs of equal seeds are compared with each other.
    pub paired: bool,
    /// How many runs of A are compared.
    pub a: usize,
    /// How many runs of B are compared.
    pub b: usize,
    /// The least seed.
    pub first: Option<u64>,
    /// The greatest seed.
    pub last: Option<u64>,
    /// Runs of A whose seed B does not have.
    pub left_out_a: usize,
    /// Runs of B whose seed A does not have.
    pub left_out_b: usize,
}

/// A figure of both sides. Values are in the figure's unit. If the value of a side is `None`, it is
/// infinite: what is measured never happened.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FigureComparison {
    /// `METRIC:AGG`.
    pub figure: String,
    /// Unit of the values; of a rate it is per node-hour.
    pub unit: &'static str,
    /// `higher` or `lower`.
    pub better: &'static str,
    /// A's value.
    pub a: Option<f64>,
    /// B's value.
    pub b: Option<f64>,
    /// For A and B: the number of samples that never happened, and of all samples. `None` for
    /// counters and gauges.
    pub missing: Option<[[u64; 2]; 2]>,
    /// B - A.
    pub difference: Option<f64>,
    /// Its 95 % interval.
    pub interval: Interval<f64>,
    /// The difference as a share of A.
    pub relative: Option<f64>,
    /// Its 95 % interval.
    pub relative_interval: Interval<f64>,
    /// How it was tested.
    pub test: &'static str,
    /// The p-value of the test.
    #[serde(rename = "chance")]
    pub p_value: f64,
    /// The p-value, adjusted for testing all figures together (Holm).
    #[serde(rename = "adjusted")]
    pub adjusted_p_value: f64,
    /// Which side is better.
    pub verdict: Verdict,
    /// The smallest difference, as a share of A, that this number of seeds would detect with a
    /// probability of 80 %.
    #[serde(rename = "smallest")]
    pub smallest_detectable: Option<f64>,
    /// About how many more seeds it takes to detect the observed difference.
    pub more_seeds: Option<u64>,
    /// What to keep in mind; may be empty.
    pub note: String,
    /// Events and node-hours of A and B; `None` if the figure does not count events.
    pub events: Option<[(u64, f64); 2]>,
    /// Whether there are enough runs for any difference at all to be detected.
    #[serde(skip)]
    enough_runs: bool,
    /// Positive if B is greater, negative if A is, also where one never happened.
    #[serde(skip)]
    direction: f64,
    /// The figure, parsed.
    #[serde(skip)]
    spec: Figure,
    /// The figure of each run of A and B, in the order of seeds.
    #[serde(skip)]
    runs: [Vec<(u64, Option<f64>)>; 2],
}

/// Which side is better in a figure.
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

/// A condition and whether it holds.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ConditionResult {
    /// As it was written.
    pub condition: String,
    /// Whether it holds.
    pub passed: bool,
    /// Which figures are worse, or why it cannot be judged.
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
        let permutations = if seeds.paired {
            Permutations::paired(runs_a.len())
        } else {
            Permutations::unpaired(runs_a.len(), runs_b.len())
        };
        let sides = test::Sides {
            runs: [runs_a, runs_b],
            paired: seeds.paired,
            permutations: &permutations,
        };
        let mut left_out = Vec::new();
        let mut tested = Vec::new();
        for figure in figures::requested_figures(&options, a, b) {
            match test::test(&sides, &figure) {
                Some(found) => tested.push((figure, found)),
                None => left_out.push(figures::why_left_out(&figure, &sides)),
            }
        }
        let comparisons = (1 + options.other_comparisons) as f64;
        let adjusted = holm::adjust(&tested.iter().map(|(_, t)| t.p_value).collect::<Vec<_>>());
        let adjusted = adjusted.into_iter().map(|p_value| (p_value * comparisons).min(1.0));
        let level = SIGNIFICANCE / tested.len().max(1) as f64 / comparisons;
        let rows = tested.iter().zip(adjusted);
        let rows = rows.map(|((figure, found), p)| {
            compare_figure(&sides, figure, found, p, level, options.margin)
        });
        let rows: Vec<FigureComparison> = rows.collect();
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
            summary: String::new(),
            settings: options.settings,
            figures: rows,
            left_out,
            thresholds: shared_thresholds([a, b], &runs),
            conditions,
            command: options.command,
            more_seeds_command: options.more_seeds_command,
            figures_named: !options.figures.is_empty() && !options.by_topic,
        };
        comparison.summary = sentence::summary(&comparison);
        comparison
    }

    /// How many figures have this verdict.
    pub fn count(&self, verdict: Verdict) -> usize {
        self.figures.iter().filter(|r| r.verdict == verdict).count()
    }

    /// Everything, schema [`SCHEMA`].
    pub fn json(&self) -> String {
        // Strings, numbers, arrays and objects with string keys: nothing that could fail.
        sanitize_json(&serde_json::to_string_pretty(self).unwrap_or_default()).into_owned() + "\n"
    }

    /// A plot of the relative differences with their intervals; `None` if there is none to draw.
    pub fn plot(&self) -> Option<Plot> {
        forest::plot(self)
    }
}

impl FigureComparison {
    /// The name of the figure in words, for a picture.
    pub(crate) fn noun(&self) -> String {
        with_spaces(&noun(&self.spec), &self.spec)
    }
}

/// The runs that are compared: those with common seeds, or all if there are none.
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

/// Thresholds that both reports have, and whether they hold over the runs that are compared.
fn shared_thresholds([a, b]: [&Report; 2], runs: &[Vec<&Run>; 2]) -> Vec<SharedThreshold> {
    let holds = |side: usize, of: &Report, verdict: &report::ThresholdVerdict| {
        // The report's own verdict rests on all its runs.
        let left_out = runs[side].len() < of.runs.len();
        let Some(threshold) = verdict.threshold().filter(|_| left_out) else {
            return verdict.passed;
        };
        let value = Figure::from(&threshold).value_over(runs[side].iter().copied());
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

/// What makes the sides hard to compare; with `facts` also facts that differ, for sides whose
/// settings are not known.
fn warnings(a: &Report, b: &Report, seeds: &Pairing, facts: bool) -> Vec<String> {
    let mut warnings = Vec::new();
    for (side, report) in [("A", a), ("B", b)] {
        warnings.extend(report.unfinished.iter().map(|why| format!("{side}: {why}")));
    }
    if !seeds.paired && seeds.a + seeds.b > 0 {
        warnings.push(
            "no seed is common to both: compared without pairing, which needs more runs".to_owned(),
        );
    }
    for (count, has, lacks) in [(seeds.left_out_a, 'A', 'B'), (seeds.left_out_b, 'B', 'A')] {
        if count > 0 {
            let runs = plural(count, "run");
            warnings.push(format!("{runs} of {has} left out: {lacks} has no such seed"));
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
        warnings.push(format!(
            "made by different versions of the program: {} and {}",
            a.version, b.version
        ));
    }
    warnings
}

/// A figure of both sides with its verdict. `adjusted` is its p-value after Holm, `level` the
/// significance level of a single figure when all are tested together.
fn compare_figure(
    sides: &test::Sides<'_>,
    figure: &Figure,
    found: &test::TestResult,
    adjusted: f64,
    level: f64,
    margin: f64,
) -> FigureComparison {
    let runs = sides.runs.map(|runs| -> Vec<(u64, Option<f64>)> {
        runs.iter().map(|r| (r.seed, figure.value_in_run(r))).collect()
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
    } else if (found.direction > 0.0) == figure.more_is_better() {
        Verdict::Better
    } else {
        Verdict::Worse
    };
    let power = power::analyse(sides, found, level);
    let mut note = found.notes.clone();
    if verdict == Verdict::None && adjusted <= SIGNIFICANCE && small {
        note.push("there is a difference, below the margin".to_owned());
    } else if verdict == Verdict::None && found.p_value <= SIGNIFICANCE && adjusted > SIGNIFICANCE {
        note.push("alone it would count; among all these figures it may be chance".to_owned());
    }
    if margin > 0.0
        && matches!(relative_interval, [Some(low), Some(high)] if low > -margin && high < margin)
    {
        note.push("whatever difference there is, it is below the margin".to_owned());
    }
    let undecided = verdict == Verdict::None && !small;
    FigureComparison {
        figure: figure.to_string(),
        unit: units::name(figure.unit()),
        better: if figure.more_is_better() { "higher" } else { "lower" },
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
        events: events(sides, figure),
        enough_runs: power.enough_runs,
        direction: found.direction,
        spec: *figure,
        runs,
    }
}

/// Events and node-hours of both sides, if the figure counts events.
fn events(sides: &test::Sides<'_>, figure: &Figure) -> Option<[(u64, f64); 2]> {
    let countable = figure.metric.kind == MetricKind::Counter && figure.metric.unit == Unit::Count;
    let events_and_hours = |runs: &[&Run]| {
        let view = MetricView::new(runs.iter().copied(), figure.metric);
        (view.count(), view.exposure_node_hours())
    };
    countable.then(|| sides.runs.map(events_and_hours))
}

#[cfg(test)]
mod tests;
