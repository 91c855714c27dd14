//! Summarizes a comparison in one sentence: the change, its effect and the number of seeds.

use super::{Comparison, FigureComparison, SettingDifference, Verdict, phrases, words};
use crate::{keys, report::Figure, vocabulary};

/// The maximum number of differences named in a sentence. The rest are only counted.
const MAX_CLAIMS: usize = 3;
/// The maximum number of changed settings named in a sentence.
const MAX_SETTINGS: usize = 3;
const MAX_VALUE_CHARS: usize = 24;
/// The maximum length of a side's label.
const MAX_LABEL_CHARS: usize = 40;
/// Maximum number of thresholds that a sentence names.
const MAX_THRESHOLDS: usize = 2;

/// Returns the summary without a final period: `suspicion_mult 6 instead of 4: 7 times fewer false
/// positives (20 seeds, 95% confidence)`.
pub(super) fn summary(c: &Comparison) -> String {
    format!("{}: {}", subject(c), findings(c))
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

/// Describes the significant and the inconclusive results.
fn findings(c: &Comparison) -> String {
    if c.figures.is_empty() {
        return "A and B have no metrics in common".to_owned();
    }
    // Metrics that depend on labels can differ even if the digests match.
    if c.identical && c.count(Verdict::Equal) == c.figures.len() {
        return "no difference, all runs are identical".to_owned();
    }
    let (runs, rows) = (words::runs(&c.seeds), rows_to_mention(c));
    let claims = claims(c, MAX_CLAIMS);
    if claims.is_none() && c.seeds.a.min(c.seeds.b) < 2 {
        return "a single run is too few to show a difference".to_owned();
    }
    let mut parts = undecided(&rows, claims.is_none());
    parts.extend(too_few_seeds([c]));
    match claims {
        Some(claims) => parts.insert(0, format!("{claims} ({runs}, 95% confidence)")),
        None => {
            if let Some(last) = parts.last_mut() {
                *last = format!("{last} ({runs})");
            }
        }
    }
    parts.extend(broken_thresholds(c));
    parts.join("; ")
}

impl Comparison {
    /// Returns a short summary: up to `max` differences, and the thresholds that fail on only one
    /// side.
    pub fn briefly(&self, max: usize) -> String {
        let claims = claims(self, max).unwrap_or_else(|| "no significant difference".to_owned());
        [claims].into_iter().chain(broken_thresholds(self)).collect::<Vec<_>>().join("; ")
    }

    /// Describes up to `max` regressions in B outside the topics of the given metrics. Returns
    /// `None` if there are none.
    pub fn regressions_besides(&self, figures: &[Figure], max: usize) -> Option<String> {
        let is_loss = |row: &&FigureComparison| {
            let topic = vocabulary::topic(&row.spec);
            row.verdict == Verdict::Worse
                && vocabulary::is_primary_outcome(&row.spec)
                && figures.iter().all(|figure| vocabulary::topic(figure) != topic)
        };
        claims_about(
            &representative_rows(self).into_iter().filter(is_loss).collect::<Vec<_>>(),
            max,
        )
    }
}

/// Describes up to `max` significant differences and counts the rest. Returns `None` if there are
/// none.
pub(crate) fn claims(c: &Comparison, max: usize) -> Option<String> {
    claims_about(&rows_to_mention(c), max)
}

/// The metrics that [`claims`] names, each with a number that is positive if B is greater.
pub(crate) fn claimed_figures(c: &Comparison, max: usize) -> Vec<(Figure, f64)> {
    let rows = rows_to_mention(c).into_iter().filter(|row| phrases::phrase(row).is_some());
    rows.take(max).map(|row| (row.spec, row.direction)).collect()
}

fn claims_about(rows: &[&FigureComparison], max: usize) -> Option<String> {
    let claims = rows.iter().filter_map(|row| Some(phrases::phrase(row)?.clause));
    let claims: Vec<String> = claims.collect();
    let more = match claims.len().saturating_sub(max) {
        0 => String::new(),
        n => format!(" and {n} more"),
    };
    (!claims.is_empty()).then(|| claims[..claims.len().min(max)].join(", ") + &more)
}

/// Selects the metrics to mention. Causes and symptoms (see [`vocabulary::is_primary_outcome`]) are
/// omitted if a more important metric differs, unless the user requested them.
fn rows_to_mention(c: &Comparison) -> Vec<&FigureComparison> {
    let mut rows = representative_rows(c);
    let is_primary =
        |row: &&FigureComparison| c.figures_named || vocabulary::is_primary_outcome(&row.spec);
    if rows.iter().any(|row| is_primary(row) && phrases::phrase(row).is_some()) {
        rows.retain(is_primary);
    }
    rows
}

/// Describes the metrics without a significant difference: all of them if `all` is set, otherwise
/// only false positives.
fn undecided(rows: &[&FigureComparison], all: bool) -> Vec<String> {
    const FALSE_POSITIVES: &str = "false positives";
    let insignificant = rows.iter().filter(|row| phrases::phrase(row).is_none());
    let (none, some): (Vec<&FigureComparison>, Vec<&FigureComparison>) = insignificant
        .filter(|row| !lacks_seeds(row) && (all || vocabulary::topic(&row.spec) == FALSE_POSITIVES))
        .partition(|row| phrases::bound_without_events(row).is_some());
    let names: Vec<&str> = some.iter().map(|row| vocabulary::topic(&row.spec)).collect();
    let mut parts = Vec::new();
    if !names.is_empty() {
        parts.push(format!("no significant difference in {}", topic_list(&names)));
    }
    let of_false_positives =
        none.iter().find(|row| vocabulary::topic(&row.spec) == FALSE_POSITIVES);
    parts.extend(
        of_false_positives.map(|row| format!("no {} on either side", vocabulary::noun(&row.spec))),
    );
    parts
}

/// Lists the first few topics, with an ellipsis if there are more.
fn topic_list(topics: &[&str]) -> String {
    let more = if topics.len() > MAX_CLAIMS + 1 { ", ..." } else { "" };
    topics[..topics.len().min(MAX_CLAIMS + 1)].join(", ") + more
}

/// Names the topics that have too few seeds for any difference to be significant, or returns
/// `None`.
pub(crate) fn too_few_seeds<'a>(
    comparisons: impl IntoIterator<Item = &'a Comparison>,
) -> Option<String> {
    let mut topics: Vec<&str> = Vec::new();
    for row in comparisons.into_iter().flat_map(rows_to_mention).filter(|row| lacks_seeds(row)) {
        let topic = vocabulary::topic(&row.spec);
        if !topics.contains(&topic) {
            topics.push(topic);
        }
    }
    (!topics.is_empty()).then(|| format!("too few seeds to compare {}", topic_list(&topics)))
}

/// Returns whether the values differ but there are too few seeds for significance.
fn lacks_seeds(row: &FigureComparison) -> bool {
    row.direction != 0.0 && !row.enough_runs && row.more_seeds.is_some()
}

/// Describes the thresholds that fail on only one side.
fn broken_thresholds(c: &Comparison) -> Vec<String> {
    let held_by = |a: bool, b: bool| -> Vec<String> {
        let limits = c.thresholds.iter().filter(|t| t.a == a && t.b == b);
        limits.map(|t| format!("{}: {}", t.metric, t.expression)).collect()
    };
    let list = |limits: &[String]| match limits.len() {
        n if n > MAX_THRESHOLDS => format!("{n} thresholds"),
        _ => limits.join(" and "),
    };
    let (broken, mended) = (held_by(true, false), held_by(false, true));
    let mut parts = Vec::new();
    if !broken.is_empty() {
        parts.push(format!("now fails {}", list(&broken)));
    }
    if !mended.is_empty() {
        parts.push(format!("now passes {}", list(&mended)));
    }
    parts
}

/// Selects the metrics to show: the requested ones, or else one per topic. A topic is represented
/// by its most important significant difference, plus a second metric if one moves in the opposite
/// direction.
pub(super) fn representative_rows(c: &Comparison) -> Vec<&FigureComparison> {
    let mut rows: Vec<&FigureComparison> = c.figures.iter().collect();
    if c.figures_named {
        return rows;
    }
    rows.sort_by_key(|row| vocabulary::priority(&row.spec));
    let mut representative_rows: Vec<&FigureComparison> = Vec::new();
    let mut topics: Vec<&str> = Vec::new();
    for row in &rows {
        let topic = vocabulary::topic(&row.spec);
        if topics.contains(&topic) {
            continue;
        }
        topics.push(topic);
        let of_topic = || rows.iter().filter(|r| vocabulary::topic(&r.spec) == topic);
        // An event that never completes matters more than its duration in other cases.
        let shown = |verdict: Verdict| {
            of_topic()
                .filter(|r| r.verdict == verdict && phrases::phrase(r).is_some())
                .min_by_key(|r| r.a.is_some() && r.b.is_some())
        };
        let mut both: Vec<&FigureComparison> =
            [Verdict::Better, Verdict::Worse].into_iter().filter_map(shown).copied().collect();
        both.sort_by_key(|row| vocabulary::priority(&row.spec));
        representative_rows.extend(if both.is_empty() { vec![*row] } else { both });
    }
    representative_rows
}
