//! Compares settings with a baseline under several conditions, and guards against regressions.
//!
//! [`Effect::all`] grades each metric of one condition. [`Results`] holds the rows of all
//! conditions, and renders those that change as a table. `tune` and `compare` share both.

use std::cmp::Reverse;

use serde_json::{Value, json};
use wavetank_sim_core::{
    metrics::{self, PROBLEMS},
    outcome::MetricKind,
    threshold::{Aggregate, Percent},
};

use crate::{
    Report, Statistic, compare,
    document::{Cell, Table},
    scorecard::{self, Change, LARGE},
    terminal::Tone,
    units::plural,
};

/// The p-value up to which a change is real. It is strict, because there are many rows.
const SIGNIFICANCE: f64 = 0.01;
/// The p-value up to which an excessive regression needs no confirmation on more runs.
const DECISIVE: f64 = 0.001;
/// The significance for a problem beyond the limit, which is more costly to miss.
const PROBLEM_SIGNIFICANCE: f64 = 0.05;
/// The p-value up to which a regression beyond the limit, or a worse problem, is worth more runs.
const UNCLEAR: f64 = 0.1;
/// The same for a time. A percentile jumps when a few samples change, so its test has little power.
const UNCLEAR_TIME: f64 = 0.3;
/// The tails that are compared, each with the number of samples that it needs.
const TAILS: [(Percent, u64); 2] =
    [(Percent::thousandths(90_000), 50), (Percent::thousandths(99_000), 300)];
/// Shorter Raft timers cause more elections. That is a cost to list, but the guard limits the
/// outages that they cause instead.
pub const ELECTIONS: Statistic = Statistic::new(&metrics::LEADER_ELECTIONS, Aggregate::Count);
/// Two changes of a metric that differ by less than this factor are shown as one row.
const SIMILAR: f64 = 1.5;
/// Two gains of a topic that differ by more than this factor are both shown.
const MUCH_LARGER: f64 = 4.0;

/// What the runs show about a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// The metric improves.
    Better,
    /// There is no clear change.
    Same,
    /// The metric gets worse, within the limit of the guard.
    Worse,
    /// The metric gets much worse, but no worse than with the product's defaults.
    Excused,
    /// The same may be true, but the runs are too few to tell.
    PossiblyExcused,
    /// There may be a regression beyond the limit or a worse problem, but the runs are too few to
    /// tell.
    Unclear,
    /// The metric gets worse than the guard allows.
    Excessive,
}

/// What the runs show about settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// They pass, and more runs are unlikely to change that.
    Confirmed,
    /// They pass, but more runs could change that, or a problem gets worse.
    Unconfirmed,
    /// They fail the guard or a threshold.
    Failed,
}

impl Status {
    /// Returns whether effects pass the guard.
    pub fn of(effects: impl IntoIterator<Item = Effect>) -> Self {
        let status = |effect: Effect| match effect.grade {
            Grade::Excessive => Self::Failed,
            Grade::Unclear => Self::Unconfirmed,
            Grade::PossiblyExcused => Self::Confirmed,
            _ if effect.is_cost() && effect.change.statistic.metric.is_problem() => {
                Self::Unconfirmed
            }
            _ => Self::Confirmed,
        };
        effects.into_iter().map(status).max().unwrap_or(Self::Confirmed)
    }

    /// Returns the tone of its mark.
    pub fn tone(self) -> Tone {
        match self {
            Self::Confirmed => Tone::Good,
            Self::Unconfirmed => Tone::Plain,
            Self::Failed => Tone::Bad,
        }
    }
}

/// The rule against regressions.
#[derive(Clone, Copy, Debug)]
pub struct Guard<'a> {
    /// The largest factor by which a metric may get worse.
    pub limit: f64,
    /// The metrics to which the limit does not apply.
    pub exempt: &'a [Statistic],
}

/// The change of one metric from the baseline to other settings.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Effect {
    /// The values.
    pub change: Change,
    /// What the runs show.
    pub grade: Grade,
    /// Whether the regression is excessive with so much evidence that more runs would be wasted.
    pub is_decisive: bool,
}

impl Effect {
    /// Grades the change of each metric between two reports with the same seeds.
    pub fn all(statistics: &[Statistic], reports: [&Report; 2], guard: Guard<'_>) -> Vec<Self> {
        let p_value = compare::p_values(reports);
        let effect = |&statistic: &Statistic| {
            let change = Change::new(statistic, reports);
            let factor = change.factor();
            let is_problem = statistic.metric.is_problem();
            let is_new = is_problem && change.events.is_some_and(|[a, b]| a == 0 && b > 0);
            let is_beyond = (factor > guard.limit || is_new && guard.limit.is_finite())
                && !guard.exempt.contains(&statistic)
                && statistic != ELECTIONS;
            let is_small = !change.is_trade_off() && factor > 1.0 / scorecard::TRADE_OFF;
            let mut is_weak = false;
            let grade = match change.values {
                _ if is_small => Grade::Same,
                // Other metrics, such as the election time, vanish along with their problem.
                [_, None] if !scorecard::lists_zero(statistic.metric) => Grade::Same,
                [None, _] | [_, None] if is_beyond => Grade::Excessive,
                [None, _] | [_, None] => Grade::Worse,
                _ if is_new && is_beyond && is_common(statistic, reports[1]) => Grade::Excessive,
                _ => match p_value(&statistic) {
                    ..=SIGNIFICANCE if factor < 1.0 => Grade::Better,
                    ..=SIGNIFICANCE if is_beyond && is_on_edge(statistic, reports, guard.limit) => {
                        Grade::Unclear
                    }
                    p @ ..=SIGNIFICANCE if is_beyond => {
                        is_weak = p > DECISIVE && !is_problem;
                        Grade::Excessive
                    }
                    ..=SIGNIFICANCE => Grade::Worse,
                    ..=PROBLEM_SIGNIFICANCE if is_beyond && is_problem => Grade::Excessive,
                    _ if is_new => Grade::Unclear,
                    ..=UNCLEAR_TIME if is_beyond && change.events.is_none() => Grade::Unclear,
                    ..=UNCLEAR if is_beyond || is_problem && factor >= LARGE => Grade::Unclear,
                    _ => Grade::Same,
                },
            };
            Self { change, grade, is_decisive: grade == Grade::Excessive && !is_weak }
        };
        statistics.iter().map(effect).collect()
    }

    /// Returns whether the metric gets worse, or may get much worse.
    pub fn is_cost(&self) -> bool {
        self.grade >= Grade::Worse
    }

    /// Returns a key that is highest for the cost that matters most.
    fn severity(&self) -> impl Ord + use<> {
        let Self { grade, change, .. } = *self;
        let harm = PROBLEMS.iter().rev().position(|metric| *metric == change.statistic.metric);
        // The bits of positive numbers have the same order as the numbers.
        let factor = change.factor().to_bits();
        (self.is_cost(), grade == Grade::Excessive, harm, !grade.is_unclear(), factor)
    }

    fn cell(&self) -> Cell {
        let Change { statistic, values: [_, value], .. } = self.change;
        let factor = self.change.factor();
        let relative = Some(self.change.relative()).filter(|text| !text.is_empty());
        let relative = relative.filter(|_| self.grade != Grade::Same && !self.grade.is_unclear());
        let is_few = self.change.events.is_some_and(|[a, b]| a.abs_diff(b) < 3);
        let looks_different =
            value.is_some() && !is_few && !(1.0 / SIMILAR..=SIMILAR).contains(&factor);
        let (mark, tone) = match self.grade {
            Grade::Excessive => (" ✗", Tone::Bad),
            Grade::Unclear | Grade::PossiblyExcused => (" ?", Tone::Plain),
            Grade::Excused => (" *", Tone::Bad),
            Grade::Same if looks_different => (" ?", Tone::Plain),
            Grade::Worse if factor >= LARGE => ("", Tone::Bad),
            Grade::Better if factor <= 1.0 / LARGE => ("", Tone::Good),
            _ => ("", Tone::Plain),
        };
        let relative = relative.map(|text| format!(" ({text})")).unwrap_or_default();
        let text = format!("{}{relative}{mark}", scorecard::format(&statistic, value));
        Cell { tone, ..Cell::number(text, value.unwrap_or(f64::INFINITY)) }
    }
}

/// Returns whether a percentile exceeds the limit only because it lies at the edge between two
/// modes, such as gossip and push/pull. Otherwise, the excess remains if the second report's tail
/// is half again as large, or if the first report's is a quarter as large.
fn is_on_edge(statistic: Statistic, [a, b]: [&Report; 2], limit: f64) -> bool {
    let Aggregate::Percentile(percentile) = statistic.aggregate else { return false };
    let tail = 100_000 - 100_000 * percentile.numerator() / Percent::WHOLE;
    let at = |report, tail: u64| {
        let aggregate = Aggregate::Percentile(Percent::thousandths(100_000 - tail.min(50_000)));
        Statistic { aggregate, ..statistic }.value(report).unwrap_or(0.0)
    };
    at(b, tail * 3 / 2) <= limit * at(a, tail) && at(b, tail) <= limit * at(a, tail / 4)
}

/// Returns whether a problem occurs in several runs, and in at least a tenth of them. A test of its
/// count would miss that, because the events come in bursts.
fn is_common(problem: Statistic, report: &Report) -> bool {
    let affected = report.view(problem.metric).runs_with_events();
    affected >= 2 && 10 * affected >= report.runs.len() as u64
}

/// Returns the metrics by which the runs of a condition are compared: `wanted`, the scorecard, and
/// each tail that the first report has enough samples for.
pub fn statistics(reports: &[&Report], wanted: &[Statistic]) -> Vec<Statistic> {
    let mut all = Vec::new();
    for statistic in scorecard::statistics(reports) {
        let Statistic { metric, aggregate } = statistic;
        match aggregate {
            _ if metric == &metrics::DISSEMINATION_T99 => {}
            Aggregate::Percentile(_) => {}
            Aggregate::Median => {
                let samples = reports[0].view(metric).count();
                // If most samples are zero, their tail is a matter of chance.
                let has_tail = statistic.value(reports[0]) > Some(0.0);
                let tails = TAILS.iter().filter(|(_, needed)| has_tail && samples >= *needed);
                all.push(statistic);
                all.extend(tails.map(|tail| Statistic::new(metric, Aggregate::Percentile(tail.0))));
            }
            // The faults are artificial, so a rate per node-hour would predict nothing.
            Aggregate::Rate => all.push(Statistic::new(metric, Aggregate::Count)),
            _ => all.push(statistic),
        }
    }
    all.extend(reports.iter().any(|r| ELECTIONS.value(r) > Some(0.0)).then_some(ELECTIONS));
    let is_replaced = |s: &Statistic, w: &Statistic| s.counts_events() && s.metric == w.metric;
    all.retain(|s| wanted.iter().all(|w| w != s && !is_replaced(s, w)));
    let measured = wanted.iter().filter(|w| reports.iter().any(|r| w.value(r).is_some()));
    measured.copied().chain(all).collect()
}

/// One metric in one condition.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The metric.
    pub statistic: Statistic,
    /// The value with the baseline settings.
    pub baseline: Option<f64>,
    /// The effect of each alternative.
    pub effects: Vec<Effect>,
    /// Whether the table has this row even if nothing changes.
    pub is_pinned: bool,
}

/// The results of one condition.
#[derive(Clone, Debug, PartialEq)]
pub struct ConditionResults {
    /// The name on the command line, such as `outages`.
    pub name: &'static str,
    /// The heading, such as `Brief outages`.
    pub label: &'static str,
    /// The words that end a sentence about the condition, such as `during brief outages`.
    pub phrase: &'static str,
    /// The number of runs of each column.
    pub runs: usize,
    /// All metrics, whether they change or not.
    pub rows: Vec<Row>,
}

/// An effect, with the condition in which it occurs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Finding<'a> {
    /// The condition.
    pub condition: &'a ConditionResults,
    /// The effect.
    pub effect: Effect,
}

impl Finding<'_> {
    /// Describes the finding, as in `more false positives (0 → 22) with overloaded nodes`.
    pub fn describe(&self) -> String {
        let doubt = if self.effect.grade.is_unclear() { "possibly " } else { "" };
        format!("{doubt}{} {}", self.effect.change.describe(), self.condition.phrase)
    }

    /// Describes the finding for a verdict, without the phrase for normal operation.
    pub fn brief(&self) -> String {
        let (change, phrase) = (self.effect.change, self.condition.phrase);
        let doubt = if self.effect.grade.is_unclear() { "possibly " } else { "" };
        let phrase = if self.condition.name == "normal" { "" } else { phrase };
        format!("{doubt}{} {phrase}", change.brief()).trim_end().to_owned()
    }
}

/// The indices of a condition and of one of its rows.
type Place = (usize, usize);

/// The results of a baseline and its alternatives under several conditions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Results {
    /// The conditions.
    pub conditions: Vec<ConditionResults>,
}

impl Results {
    /// Returns all effects of an alternative, given its index.
    pub fn findings(&self, alternative: usize) -> impl Iterator<Item = Finding<'_>> {
        self.conditions.iter().flat_map(move |condition| {
            condition
                .rows
                .iter()
                .map(move |row| Finding { condition, effect: row.effects[alternative] })
        })
    }

    /// Returns the worst cost of an alternative for each topic, worst first. All are in the table.
    pub fn costs(&self, alternative: usize) -> Vec<Finding<'_>> {
        self.by_topic(alternative, Effect::is_cost, |found| Reverse(found.effect.severity()))
    }

    /// Returns the largest benefit of an alternative for each topic. Times and problems come first,
    /// starting with the first condition. All are in the table.
    pub fn benefits(&self, alternative: usize) -> Vec<Finding<'_>> {
        let rank = |Finding { condition, effect }: &Finding<'_>| {
            let metric = effect.change.statistic.metric;
            let is_time = metric.kind == MetricKind::Trend && metric != &metrics::CONVERGENCE;
            let is_later = condition.name != self.conditions[0].name;
            (!(is_time || metric.is_problem()), is_later, effect.change.factor().to_bits())
        };
        // Slower settings have longer deadlines, so they can pass a health check without being
        // better.
        let test = |e: &Effect| e.grade == Grade::Better && !e.change.statistic.metric.is_check();
        self.by_topic(alternative, test, rank)
    }

    /// Returns the first of each topic among the sorted findings in the table that meet a test.
    fn by_topic<K: Ord>(
        &self,
        alternative: usize,
        test: fn(&Effect) -> bool,
        rank: impl Fn(&Finding<'_>) -> K,
    ) -> Vec<Finding<'_>> {
        let finding = |(c, r): Place| Finding {
            condition: &self.conditions[c],
            effect: self.row((c, r)).effects[alternative],
        };
        let mut all: Vec<Finding<'_>> = self.selected().into_iter().map(finding).collect();
        all.retain(|finding| test(&finding.effect));
        all.sort_by_key(rank);
        let mut topics = Vec::new();
        all.retain(|finding| {
            let topic = finding.effect.change.statistic.metric.topic;
            let is_new = !topics.contains(&topic);
            topics.push(topic);
            is_new
        });
        all
    }

    /// Returns whether an alternative passes the guard.
    pub fn status(&self, alternative: usize) -> Status {
        Status::of(self.findings(alternative).map(|finding| finding.effect))
    }

    /// Returns the line that names what was tested, without a final period.
    pub fn tested(&self) -> String {
        let names: Vec<&str> = self.conditions.iter().map(|condition| condition.name).collect();
        format!("Conditions: {}", names.join(", "))
    }

    fn row(&self, (condition, row): Place) -> &Row {
        &self.conditions[condition].rows[row]
    }

    /// Returns the rows of the summary table.
    ///
    /// A setting has much the same effect in most conditions. So each alternative gets one row for
    /// the worst case of each metric that gets worse, and one for each topic that improves.
    fn selected(&self) -> Vec<Place> {
        let places = self.conditions.iter().enumerate();
        let places = places.flat_map(|(c, all)| (0..all.rows.len()).map(move |r| (c, r)));
        let places: Vec<Place> = places.filter(|&place| !self.repeats_detection(place)).collect();
        let mut shown: Vec<Place> =
            places.iter().copied().filter(|&p| self.row(p).is_pinned).collect();
        let mut show = |fits: &dyn Fn(Place) -> bool, is_covered: &dyn Fn(Place) -> bool| {
            if !shown.iter().any(|&place| is_covered(place)) {
                shown.extend(places.iter().find(|&&place| fits(place)));
            }
        };
        let metric = |place: Place| self.row(place).statistic.metric;
        let alternatives = places.first().map_or(0, |&place| self.row(place).effects.len());
        let all = || (0..alternatives).flat_map(|i| places.iter().map(move |&place| (i, place)));
        for (i, place) in all().filter(|&(i, place)| self.row(place).effects[i].is_cost()) {
            let own =
                |other: Place| (metric(other) == metric(place)).then(|| self.row(other).effects[i]);
            let worst = places.iter().filter_map(|&other| own(other)).max_by_key(Effect::severity);
            let Some(Effect { grade, change, .. }) = worst else { continue };
            let least = 1.0 + (change.factor() - 1.0) / SIMILAR;
            let fits = |p| own(p).is_some_and(|e| e.grade == grade && e.change.factor() >= least);
            let is_small = |p| {
                grade == Grade::Worse
                    && change.factor() < LARGE
                    && own(p).is_some_and(|e| e.is_cost())
            };
            show(&fits, &|place| fits(place) || is_small(place));
        }
        for (i, place) in all() {
            let factor = |place: Place| self.row(place).effects[i].change.factor();
            let is_better = |other: Place| {
                // A much larger gain in a time, such as in its tail, gets another row.
                let is_time = metric(place).kind == MetricKind::Trend && factor(place) > 0.0;
                metric(other).topic == metric(place).topic
                    && self.row(other).effects[i].grade == Grade::Better
                    && !(is_time
                        && other.0 == place.0
                        && factor(other) > MUCH_LARGER * factor(place))
            };
            let is_main = scorecard::all().any(|main| main.metric == metric(place));
            let is_large = factor(place) <= 1.0 / LARGE;
            if is_better(place) && is_large && (is_main || metric(place).is_problem()) {
                show(&|other| other == place, &is_better);
            }
        }
        shown.sort_unstable();
        shown
    }

    /// Returns whether a row is a convergence time that says the same as the failure detection
    /// time.
    fn repeats_detection(&self, place: Place) -> bool {
        let row = self.row(place);
        let is_same = |other: &Row| {
            let agree = |(a, b): (&Effect, &Effect)| {
                a.grade <= b.grade.max(Grade::Worse)
                    && a.change.factor() <= LARGE * b.change.factor().max(1.0)
            };
            other.statistic == Statistic::new(&metrics::DETECTION_ALL, row.statistic.aggregate)
                && row.effects.iter().zip(&other.effects).all(agree)
        };
        row.statistic.metric == &metrics::CONVERGENCE
            && !row.is_pinned
            && self.conditions[place.0].rows.iter().any(is_same)
    }

    /// Returns a table with a row for each metric that changes, or with `all`, for each metric. Its
    /// columns are the section, the metric, the `names` of the baseline and the alternatives, and
    /// the metric's key. The sections are the settings, the problems that get worse, and then the
    /// conditions.
    pub fn table(&self, names: &[&str], settings: Vec<Vec<String>>, all: bool) -> Table {
        let line = |place: Place, suffix: String| {
            let row = self.row(place);
            let baseline = scorecard::format(&row.statistic, row.baseline);
            let baseline = Cell::number(baseline, row.baseline.unwrap_or(f64::INFINITY));
            let start = [(label(&row.statistic) + &suffix).into(), baseline].into_iter();
            let key = row.statistic.metric.name.into();
            start.chain(row.effects.iter().map(Effect::cell)).chain([key]).collect()
        };
        let head = names.iter().map(|name| format!(">{name}"));
        let head = [String::new(), "metric".to_owned()].into_iter().chain(head);
        let mut table =
            Table { head: head.chain(["key".to_owned()]).collect(), ..Table::default() };
        let setting =
            |row: Vec<String>| row.into_iter().chain([String::new()]).map(Cell::from).collect();
        table.add_section("Settings", settings.into_iter().map(setting));
        let (mut problems, others): (Vec<Place>, Vec<Place>) =
            self.selected().into_iter().partition(|&place| {
                let row = self.row(place);
                !all && row.statistic.metric.is_problem() && row.effects.iter().any(Effect::is_cost)
            });
        problems.sort_by_key(|&p| Reverse(self.row(p).effects.iter().map(Effect::severity).max()));
        let place = |(c, _): Place| match self.conditions.len() {
            1 => String::new(),
            _ => format!(" ({})", self.conditions[c].name),
        };
        table.add_section("Problems", problems.into_iter().map(|p| line(p, place(p))));
        for (c, condition) in self.conditions.iter().enumerate() {
            let places = (0..condition.rows.len()).map(|r| (c, r));
            let rows = places.filter(|p| all || others.contains(p)).map(|p| line(p, String::new()));
            let title = format!("{} ({})", condition.label, plural(condition.runs, "run"));
            table.add_section(&title, rows);
        }
        table
    }

    /// Explains the marks that a table uses, given the limit of the guard. May be empty.
    pub fn legend(table: &Table, limit: f64) -> String {
        let has = |mark| table.rows.iter().flatten().any(|cell| cell.text.ends_with(mark));
        let marks = [
            (" ✗", format!("over {limit}x worse, or a new problem")),
            (" *", "as with the defaults".to_owned()),
            (" ?", "may be chance".to_owned()),
        ];
        let used = marks.iter().filter(|(mark, _)| has(*mark));
        let used = used.map(|(mark, text)| format!("{}: {text}.", mark.trim()));
        used.collect::<Vec<_>>().join(" ")
    }

    /// Renders the first alternative as CSV, with one row per condition and metric.
    pub fn csv(&self) -> String {
        let row = |Finding { condition, effect }| {
            let [a, b] =
                effect.change.values.map(|v| v.map_or_else(String::new, |v| v.to_string()));
            let ConditionResults { name, runs, .. } = condition;
            let (statistic, grade) = (effect.change.statistic, effect.grade.name());
            format!(
                "{name},{runs},{statistic},{},{a},{b},{grade}\n",
                crate::units::name(statistic.unit())
            )
        };
        let head = "condition,runs,statistic,unit,a,b,grade\n".to_owned();
        head + &self.findings(0).map(row).collect::<String>()
    }

    /// Returns the results as JSON. `names` are those of the baseline and the alternatives.
    pub fn json(&self, names: &[&str]) -> Value {
        let row = |row: &Row| {
            let value = |value: Option<f64>| match value {
                Some(f64::INFINITY) => json!("never"),
                value => json!(value),
            };
            let values = row.effects.iter().map(|effect| effect.change.values[1]);
            let values = names.iter().zip([row.baseline].into_iter().chain(values));
            let grades = names[1..].iter().zip(&row.effects);
            json!({
                "statistic": row.statistic.to_string(),
                "values": values.map(|(name, v)| (*name, value(v))).collect::<Value>(),
                "grades": grades.map(|(name, e)| (*name, e.grade.name())).collect::<Value>(),
            })
        };
        let condition = |c: &ConditionResults| {
            let rows: Value = c.rows.iter().map(row).collect();
            json!({"name": c.name, "runs": c.runs, "metrics": rows})
        };
        self.conditions.iter().map(condition).collect()
    }
}

impl Grade {
    fn is_unclear(self) -> bool {
        matches!(self, Self::Unclear | Self::PossiblyExcused)
    }

    /// Returns the name in JSON and CSV.
    pub fn name(self) -> &'static str {
        match self {
            Self::Better => "better",
            Self::Same => "same",
            Self::Worse => "worse",
            Self::Excused => "excused",
            Self::PossiblyExcused => "possibly-excused",
            Self::Unclear => "unclear",
            Self::Excessive => "excessive",
        }
    }
}

/// Returns the label of a row, in which a time without a percentile is a median.
fn label(statistic: &Statistic) -> String {
    let usual = Statistic::default_for(statistic.metric);
    let name = scorecard::metric_label(statistic.metric);
    match (statistic.metric.kind, statistic.aggregate) {
        (MetricKind::Trend, Aggregate::Percentile(p)) => format!("{name}, p{p}"),
        (MetricKind::Trend, Aggregate::Max) => format!("{name}, max"),
        _ if *statistic == usual || statistic.counts_events() => name,
        _ => scorecard::label(statistic),
    }
}
