//! Selects the rows of a comparison's table and derives the conclusion from those rows.

use wavetank_sim_core::metrics::MetricRole;

use super::{Comparison, SettingDifference, StatisticComparison, Verdict, words};
use crate::{
    keys,
    report::{Statistic, ThresholdVerdict},
    scorecard::{self, LARGE},
    terminal::Tone,
};

/// The maximum number of changed settings named in a sentence.
const MAX_SETTINGS: usize = 3;
const MAX_VALUE_CHARS: usize = 24;
/// The maximum length of a side's label.
const MAX_LABEL_CHARS: usize = 40;
/// Maximum number of thresholds that a sentence names.
const MAX_THRESHOLDS: usize = 2;

/// Marks the rows of the table: the `named` metrics, the metrics of thresholds, and any other
/// result that tells something new about its topic.
pub(super) fn select_rows(
    rows: &mut [StatisticComparison],
    named: &[Statistic],
    thresholds: &[ThresholdVerdict],
) {
    for row in rows.iter_mut() {
        row.shown = named.contains(&row.spec)
            || thresholds.iter().any(|t| t.threshold().is_some_and(|t| row.spec == (&t).into()));
    }
    let mut others: Vec<usize> = (0..rows.len()).filter(|&i| !rows[i].shown).collect();
    // The largest change of each topic comes first.
    let size = |i: usize| libm::fabs(libm::log(rows[i].change().factor()));
    others.sort_by(|&i, &j| size(j).total_cmp(&size(i)));
    for i in others {
        let row = &rows[i];
        let is_notable = row.verdict == Verdict::Better || row.is_regression();
        let says_the_same = |other: &StatisticComparison| {
            other.shown
                && other.spec.metric.topic == row.spec.metric.topic
                && if row.is_regression() {
                    // A metric that goes to "never" is worse than one that only gets slower.
                    other.is_regression()
                        && (row.b.is_some() || other.b.is_none())
                        && (row.is_undecided || !other.is_undecided)
                } else {
                    other.verdict == row.verdict
                }
        };
        rows[i].shown = is_notable
            && row.spec.metric.role != MetricRole::Diagnostic
            && !rows.iter().any(says_the_same);
    }
}

impl StatisticComparison {
    /// Returns whether B is worse: significantly, or by a large factor that is still undecided.
    pub fn is_regression(&self) -> bool {
        self.verdict == Verdict::Worse || self.is_undecided && self.change().factor() >= LARGE
    }

    /// Returns whether B is better: significantly, or by a large factor that is still undecided.
    pub(super) fn is_improvement(&self) -> bool {
        self.verdict == Verdict::Better
            || self.is_undecided && self.change().factor() <= 1.0 / LARGE
    }

    /// Describes the difference, as in `possibly slower failure detection (9.4s → 14.1s)`.
    fn clause(&self) -> String {
        let doubt = if self.is_undecided && !self.is_new_problem() { "possibly " } else { "" };
        format!("{doubt}{}", self.change().describe())
    }
}

/// Returns the tone and the conclusion, without a final period. It names the worst problem that
/// regressed or else the largest regression, and then the largest improvement, preferring a
/// confirmed one.
pub(super) fn conclusion(c: &Comparison) -> (Tone, String) {
    let mut rows = c.rows();
    rows.sort_by(|a, b| b.change().factor().total_cmp(&a.change().factor()));
    let mut worse: Vec<_> = rows.iter().copied().filter(|row| row.is_regression()).collect();
    worse.sort_by_key(|row| {
        row.problem_rank().filter(|_| row.is_worse_problem()).unwrap_or(usize::MAX)
    });
    let mut better: Vec<_> =
        rows.iter().copied().rev().filter(|row| row.is_improvement()).collect();
    better.sort_by_key(|row| (row.is_undecided, row.problem_rank().unwrap_or(usize::MAX)));
    let list = |rows: &[&StatisticComparison], noun: &str| {
        let first = rows.first()?.clause();
        Some(match rows.len() - 1 {
            0 => first,
            more => format!("{first} and {}", crate::units::plural(more, noun)),
        })
    };
    let mut parts = Vec::new();
    parts.extend(c.lost.first().map(|lost| format!("no data for {}", scorecard::label(lost))));
    parts.extend(list(&worse, "more regression"));
    if !c.new_problems.is_empty() {
        parts.push(format!("only in B: {}", c.new_problems.join(", ")));
    }
    parts.extend(list(&better, "more improvement"));
    if parts.is_empty() {
        parts.push(without_difference(c));
    }
    let (broken, mended) = (thresholds(c, false), thresholds(c, true));
    parts.extend(broken.iter().map(|list| format!("now fails {list}")));
    parts.extend(mended.iter().map(|list| format!("now passes {list}")));

    let confirmed = |rows: &[&StatisticComparison]| rows.iter().any(|row| !row.is_undecided);
    let is_large = |row: &&StatisticComparison| !row.is_undecided && row.change().factor() >= LARGE;
    let only_worse = confirmed(&worse) && !confirmed(&better);
    let has_failure = !c.passed
        || broken.is_some()
        || !c.new_problems.is_empty()
        || worse.iter().any(|row| row.is_worse_problem());
    let tone = if has_failure || only_worse || worse.iter().any(is_large) {
        Tone::Bad
    } else if confirmed(&better) && worse.is_empty() && c.lost.is_empty() && !c.is_unfinished {
        Tone::Good
    } else {
        Tone::Plain
    };
    (tone, format!("{}: {}", subject(c), parts.join("; ")))
}

/// Explains why no difference is named.
fn without_difference(c: &Comparison) -> String {
    let lacks_seeds = |row: &&StatisticComparison| row.direction != 0.0 && !row.enough_runs;
    if c.statistics.is_empty() {
        "A and B have no metrics in common".to_owned()
    } else if c.identical && c.count(Verdict::Equal) == c.statistics.len() {
        // Metrics that depend on labels can differ even if the digests match.
        "no difference, all runs are identical".to_owned()
    } else if c.rows().iter().any(lacks_seeds) {
        format!("no large difference, and {} cannot show a small one", words::runs(&c.seeds))
    } else {
        format!("no significant difference in {}", words::runs(&c.seeds))
    }
}

/// Lists the thresholds whose result changes to `passes` in B, or returns `None` without any.
fn thresholds(c: &Comparison, passes: bool) -> Option<String> {
    let changed = c.thresholds.iter().filter(|t| t.a != t.b && t.b == passes);
    let names: Vec<String> = changed.map(|t| format!("{}: {}", t.metric, t.expression)).collect();
    match names.len() {
        0 => None,
        1..=MAX_THRESHOLDS => Some(names.join(" and ")),
        count => Some(format!("{count} thresholds")),
    }
}

/// Describes the change from A to B.
fn subject(c: &Comparison) -> String {
    let long = |s: &&SettingDifference| {
        [&s.a, &s.b].into_iter().flatten().any(|v| v.chars().count() > MAX_VALUE_CHARS)
    };
    let own: Vec<&SettingDifference> = c.settings.iter().filter(|s| !s.from_preset).collect();
    if (1..=MAX_SETTINGS).contains(&own.len()) && !own.iter().any(long) {
        return changes(&c.settings);
    }
    let [a, b] =
        [&c.a, &c.b].map(|side| if side.label.is_empty() { &side.name } else { &side.label });
    let short = |label: &String| !label.is_empty() && label.chars().count() <= MAX_LABEL_CHARS;
    match own.len() {
        0 if a == b && short(a) => format!("{a} vs. itself"),
        n if n > 0 && b.starts_with(&format!("{a} with ")) => format!("{n} settings changed"),
        _ if a != b && short(a) && short(b) => format!("{b} instead of {a}"),
        _ => "B instead of A".to_owned(),
    }
}

/// Returns the name and both values of each setting that differs for another reason than the
/// presets.
pub fn changed_settings(settings: &[SettingDifference]) -> Vec<Vec<String>> {
    let settings: Vec<&SettingDifference> = settings.iter().filter(|s| !s.from_preset).collect();
    let paths: Vec<String> = settings.iter().map(|s| s.key.clone()).collect();
    let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "unset".to_owned());
    let row = |(s, name): (&&SettingDifference, String)| vec![name, value(&s.a), value(&s.b)];
    settings.iter().zip(keys::short_names(&paths)).map(row).collect()
}

/// Changed settings in words: `loss 5% instead of 0%, nodes 128 instead of 64`. Settings that
/// differ only because the presets do are left out.
pub fn changes(settings: &[SettingDifference]) -> String {
    let settings: Vec<&SettingDifference> = settings.iter().filter(|s| !s.from_preset).collect();
    let paths: Vec<String> = settings.iter().map(|s| s.key.clone()).collect();
    let change = |(setting, name): (&&SettingDifference, String)| {
        let name = match setting.key.as_str() {
            // A preset name needs no label.
            "cluster.preset" | "preset" => String::new(),
            key if key.starts_with("timeline.") => name.replace('.', " ") + " ",
            _ => name + " ",
        };
        match (&setting.a, &setting.b) {
            (Some(a), Some(b)) => format!("{name}{b} instead of {a}"),
            (None, Some(b)) => format!("with {name}{b}"),
            (Some(a), None) => format!("without {name}{a}"),
            (None, None) => name,
        }
    };
    settings.iter().zip(keys::short_names(&paths)).map(change).collect::<Vec<_>>().join(", ")
}
