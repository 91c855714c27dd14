//! A comparison in one sentence that can be quoted: what was changed, its effect, and on how many
//! seeds that rests.

use super::{Comparison, FigureComparison, SettingDifference, Verdict, phrases, words};
use crate::{keys, report::Figure, vocabulary};

/// Largest number of differences in a sentence; the others are counted.
const MAX_CLAIMS: usize = 3;
/// Largest number of changed settings that a sentence names, and the longest value of one.
const MAX_SETTINGS: usize = 3;
const MAX_VALUE_CHARS: usize = 24;
/// The longest name of a side.
const MAX_LABEL_CHARS: usize = 40;
/// Largest number of thresholds that a sentence names.
const MAX_THRESHOLDS: usize = 2;

/// `suspicion_mult 6 instead of 4: 7 times fewer false deaths (20 seeds, 95 % sure)`, without a
/// full stop.
pub(super) fn summary(c: &Comparison) -> String {
    format!("{}: {}", subject(c), findings(c))
}

/// The subject of the sentence: what was changed from A to B.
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
        0 if a == b && short(a) => format!("{a} against itself"),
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
            // Names of presets speak for themselves.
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

/// What the runs show, and what they leave open.
fn findings(c: &Comparison) -> String {
    if c.figures.is_empty() {
        return "no figure is on both sides".to_owned();
    }
    // What is counted by labels can differ though the histories are the same.
    if c.identical && c.count(Verdict::Equal) == c.figures.len() {
        return "no difference at all, since every run has the same history".to_owned();
    }
    let (runs, rows) = (words::runs(&c.seeds), rows_to_mention(c));
    let claims = claims(c, MAX_CLAIMS);
    if claims.is_none() && c.seeds.a.min(c.seeds.b) < 2 {
        return "no difference shown, since one run says nothing about the next".to_owned();
    }
    let mut parts = undecided(&rows, claims.is_none());
    parts.extend(too_few_seeds([c]));
    match claims {
        Some(claims) => parts.insert(0, format!("{claims} ({runs}, 95 % sure)")),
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
    /// What the runs show, in a few words: at most `max` differences, and thresholds that only one
    /// side breaks.
    pub fn briefly(&self, max: usize) -> String {
        let claims = claims(self, max).unwrap_or_else(|| "no difference shown".to_owned());
        [claims].into_iter().chain(broken_thresholds(self)).collect::<Vec<_>>().join("; ")
    }

    /// What is worse in B, leaving out the topics of these figures: at most `max` differences.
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

/// At most `max` significant differences, and how many more there are; `None` if there are none.
pub(crate) fn claims(c: &Comparison, max: usize) -> Option<String> {
    claims_about(&rows_to_mention(c), max)
}

/// The figures that [`claims`] names, each with a number that is positive if B is greater.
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

/// The figures that the sentence mentions. Causes and symptoms ([`vocabulary::is_primary_outcome`])
/// are left out if a more important figure differs, unless the user named the figures.
fn rows_to_mention(c: &Comparison) -> Vec<&FigureComparison> {
    let mut rows = representative_rows(c);
    let is_primary =
        |row: &&FigureComparison| c.figures_named || vocabulary::is_primary_outcome(&row.spec);
    if rows.iter().any(|row| is_primary(row) && phrases::phrase(row).is_some()) {
        rows.retain(is_primary);
    }
    rows
}

/// Figures without a significant difference: with `all` every one, else only false deaths.
fn undecided(rows: &[&FigureComparison], all: bool) -> Vec<String> {
    const FALSE_POSITIVES: &str = "false deaths";
    let insignificant = rows.iter().filter(|row| phrases::phrase(row).is_none());
    let (none, some): (Vec<&FigureComparison>, Vec<&FigureComparison>) = insignificant
        .filter(|row| !lacks_seeds(row) && (all || vocabulary::topic(&row.spec) == FALSE_POSITIVES))
        .partition(|row| phrases::bound_without_events(row).is_some());
    let names: Vec<&str> = some.iter().map(|row| vocabulary::topic(&row.spec)).collect();
    let mut parts = Vec::new();
    if !names.is_empty() {
        parts.push(format!("no difference shown in {}", topic_list(&names)));
    }
    let of_false_positives =
        none.iter().find(|row| vocabulary::topic(&row.spec) == FALSE_POSITIVES);
    parts.extend(
        of_false_positives.map(|row| format!("no {} with either", vocabulary::noun(&row.spec))),
    );
    parts
}

/// The first of these topics, and whether there are more.
fn topic_list(topics: &[&str]) -> String {
    let more = if topics.len() > MAX_CLAIMS + 1 { ", ..." } else { "" };
    topics[..topics.len().min(MAX_CLAIMS + 1)].join(", ") + more
}

/// Names the topics in which so few seeds could show no difference, however large; `None` if there
/// are none.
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

/// Whether the sides differ in a figure, and no difference could be shown with so few seeds.
fn lacks_seeds(row: &FigureComparison) -> bool {
    row.direction != 0.0 && !row.enough_runs && row.more_seeds.is_some()
}

/// Thresholds that only one side breaks.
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
        parts.push(format!("breaks {}", list(&broken)));
    }
    if !mended.is_empty() {
        parts.push(format!("keeps {}, which the other breaks", list(&mended)));
    }
    parts
}

/// The figures to show: those that the user named, or else one for each topic. That is the most
/// important one with a significant difference, and another one if it differs in the other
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
        // That something never happens matters more than how long it takes otherwise.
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
