//! Formatting shared by the text and Markdown output.

use std::fmt::Write;

use super::{Comparison, Pairing, SideInfo, StatisticComparison, Verdict, screen::Finding};
use crate::{
    scorecard,
    stats::Interval,
    terminal::Tone,
    units::{digits, plural},
};

impl Comparison {
    /// Summarizes the verdicts: `B is worse in 1 of 9 metrics and better in 2.`
    pub(crate) fn verdict_counts(&self) -> String {
        let all = plural(self.statistics.len(), "metric");
        let count = |finding| self.with_finding(finding).len();
        match (count(Finding::Worse), count(Finding::Better)) {
            (0, 0) => format!("No significant difference in {all}."),
            (0, better) => format!("B is better in {better} of {all} and worse in none."),
            (worse, 0) => format!("B is worse in {worse} of {all}."),
            (worse, better) => format!("B is worse in {worse} of {all} and better in {better}."),
        }
    }
}

/// Returns a side's display name: its scenario name and its command-line label.
pub(super) fn side(side: &SideInfo) -> String {
    if side.label.is_empty() || side.label.starts_with(&side.name) {
        [&side.label, &side.name][usize::from(side.label.is_empty())].clone()
    } else {
        format!("{} · {}", side.name, side.label)
    }
}

/// Describes the sample: `20 runs each`, or `20 runs each (seeds 5 to 24)`.
pub(super) fn runs(seeds: &Pairing) -> String {
    let runs = plural(seeds.a, "run");
    match (seeds.first, seeds.last) {
        _ if !seeds.paired => format!("{runs} of A and {} of B", seeds.b),
        (Some(first @ (0 | 2..)), Some(last)) => format!("{runs} each (seeds {first} to {last})"),
        _ => format!("{runs} each"),
    }
}

/// A side's value. `None` means "never".
pub(super) fn value(row: &StatisticComparison, value: Option<f64>) -> String {
    scorecard::format(&row.spec, Some(value.unwrap_or(f64::INFINITY)))
}

/// The difference with its interval: relative if that is defined, else in the metric's unit.
pub(super) fn difference(row: &StatisticComparison) -> String {
    if row.verdict == Verdict::Equal {
        return "0".to_owned();
    }
    let bounds = |interval: Interval<f64>, show: &dyn Fn(f64) -> String| match interval {
        [None, None] => String::new(),
        [low, high] => {
            let [low, high] = [low, high].map(|b| b.map_or_else(|| "…".to_owned(), show));
            format!(" ({low}..{high})")
        }
    };
    if let Some(share) = row.relative {
        let percent = |share: f64| signed(share * 100.0, &|v| percentage(v));
        return format!("{}%{}", percent(share), bounds(row.relative_interval, &percent));
    }
    let Some(difference) = row.difference else {
        return match (row.a, row.b) {
            (None, Some(_)) => "never → finite".to_owned(),
            (Some(_), None) => "finite → never".to_owned(),
            _ => "–".to_owned(),
        };
    };
    let show = |v: f64| signed(v, &|size| value(row, Some(size)));
    format!("{}{}", show(difference), bounds(row.interval, &show))
}

/// A percentage: one decimal below ten.
fn percentage(v: f64) -> String {
    if v < 9.95 {
        format!("{v:.1}")
    } else if v < 99_999.5 {
        format!("{v:.0}")
    } else {
        digits(v)
    }
}

fn signed(v: f64, show: &dyn Fn(f64) -> String) -> String {
    let text = show(libm::fabs(v));
    let zero = text.chars().all(|c| !c.is_ascii_digit() || c == '0');
    let sign = match v {
        _ if zero => "",
        v if v < 0.0 => "−",
        _ => "+",
    };
    format!("{sign}{text}")
}

/// Returns the symbol, label and tone of a verdict.
pub(super) fn verdict(verdict: Verdict) -> (&'static str, &'static str, Tone) {
    match verdict {
        Verdict::Better => ("✓", "better", Tone::Good),
        Verdict::Worse => ("✗", "worse", Tone::Bad),
        Verdict::None => ("·", "no clear change", Tone::Plain),
        Verdict::Equal => ("=", "equal", Tone::Plain),
    }
}

/// Returns the caveats for a metric. May be empty.
pub(super) fn notes(row: &StatisticComparison) -> String {
    let mut parts = Vec::new();
    match (row.smallest_detectable, row.more_seeds) {
        (Some(smallest), more) => {
            let shows =
                format!("smallest detectable difference is {}%", percentage(smallest * 100.0));
            parts.push(
                shows + &more.map(|n| format!("; {}", more_seeds_phrase(n))).unwrap_or_default(),
            );
        }
        // A's value is zero, so there is no relative difference.
        (None, Some(more)) if row.enough_runs => parts.push(more_seeds_phrase(more)),
        // With so few seeds no difference could be significant.
        (None, Some(more)) => {
            let more = plural(more, "more seed");
            parts.push(format!("too few seeds: needs at least {more}"));
        }
        (None, None) => {}
    }
    if !row.note.is_empty() {
        parts.push(row.note.clone());
    }
    parts.join("; ")
}

/// Formats an estimated number of seeds, rounded up to two significant digits.
pub(super) fn more_seeds_phrase(n: u64) -> String {
    let mut step = 1;
    while n / step >= 100 {
        step *= 10;
    }
    format!("needs about {}", plural(n.div_ceil(step) * step, "more seed"))
}

/// Explains how to read the verdicts.
pub(super) fn reading_guide(c: &Comparison) -> String {
    let mut out = format!(
        "Differences are B − A, relative to A unless A is zero, with 95% confidence intervals. \
         Across all {} verdicts, the probability of any false \"better\" or \"worse\" is at most 5% (Holm correction).",
        c.statistics.len()
    );
    if c.margin > 0.0 {
        let _ = write!(out, " Differences below {}% are ignored.", percentage(c.margin * 100.0));
    }
    out
}
