//! Thresholds in k6's syntax: `<aggregation> <operator> <value>`, for example `p(99) < 20s`.
//!
//! Parsing checks everything that is known before a run: the metric exists, the aggregation applies
//! to it, and the value has the right unit. An event that never happened has an infinite duration,
//! so it fails any `<` threshold.

use std::fmt;

use strsim::osa_distance;

use crate::{
    metrics::{Metric, metric, suggestion},
    outcome::{MetricKind, Unit},
    units,
};

/// A percentage with up to nine decimal places: the N of `p(N)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Percent(u64);

impl Percent {
    /// One hundred percent, in the numerator's units (billionths of a percent).
    pub const WHOLE: u64 = 100 * Self::ONE_PERCENT;
    /// One percent, in the numerator's units.
    const ONE_PERCENT: u64 = 1_000_000_000;

    /// Creates a percentage from thousandths of a percent: `Percent::thousandths(99_900)` is 99.9%.
    /// Panics above 100%.
    pub const fn thousandths(n: u64) -> Self {
        assert!(n <= 100_000, "more than 100 percent");
        Self(n * (Self::ONE_PERCENT / 1000))
    }

    /// Parses a decimal number such as `99.95`. Fails unless it is between 0 and 100 with at most
    /// nine decimal places.
    pub fn parse(text: &str) -> Result<Self, String> {
        let exact = |(value, scale, rest): (u128, u64, &str)| {
            // More than nine decimal places make the scale too large.
            let n = value * u128::from(Self::ONE_PERCENT.checked_div(scale).filter(|n| *n > 0)?);
            (rest.is_empty() && n <= Self::WHOLE.into()).then_some(Self(n as u64))
        };
        units::decimal(text).and_then(exact).ok_or_else(|| {
            format!("expected a number from 0 to 100 (up to 9 decimals), found `{text}`")
        })
    }

    /// Returns the value as a numerator over [`Percent::WHOLE`].
    pub fn numerator(self) -> u64 {
        self.0
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fraction = format!("{:09}", self.0 % Self::ONE_PERCENT);
        let fraction = fraction.trim_end_matches('0');
        let dot = if fraction.is_empty() { "" } else { "." };
        write!(f, "{}{dot}{fraction}", self.0 / Self::ONE_PERCENT)
    }
}

/// An aggregation, which reduces a metric to one number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Aggregate {
    /// The minimum over samples or nodes.
    Min,
    /// The maximum over samples or nodes.
    Max,
    /// The mean over samples or nodes, written `avg` or `mean`.
    Mean,
    /// Median: `p(50)`.
    Median,
    /// A percentile, interpolated linearly between adjacent samples (Hyndman and Fan's type 7, as
    /// in R and NumPy).
    Percentile(Percent),
    /// The number of samples, including missing ones, or the value of a counter.
    Count,
    /// Events per node-hour.
    Rate,
    /// The mean level of a gauge.
    Value,
    /// A counter as a fraction of its total, such as late silences over all silences.
    Share,
    /// The length of a health check's longest problem in a run, averaged over all runs. A run without
    /// such a problem counts as zero.
    Duration,
}

impl Aggregate {
    /// The 99th percentile.
    pub const P99: Self = Self::Percentile(Percent::thousandths(99_000));

    /// The name of each aggregation except percentiles. The first spelling is the canonical one.
    const WORDS: [(&'static str, Self); 10] = [
        ("min", Self::Min),
        ("max", Self::Max),
        ("avg", Self::Mean),
        ("mean", Self::Mean),
        ("med", Self::Median),
        ("count", Self::Count),
        ("rate", Self::Rate),
        ("value", Self::Value),
        ("share", Self::Share),
        ("duration", Self::Duration),
    ];

    /// Returns the names of the aggregations that apply to a metric.
    pub fn spellings(metric: &Metric) -> &'static [&'static str] {
        match metric.kind {
            MetricKind::Trend => &["min", "max", "avg", "mean", "med", "p(N)", "count"],
            MetricKind::Counter if metric.whole().is_some() => &["count", "rate", "share"],
            MetricKind::Counter if metric.is_check() => &["count", "rate", "duration"],
            MetricKind::Counter => &["count", "rate"],
            MetricKind::Gauge => &["min", "max", "avg", "mean", "value"],
        }
    }

    fn parse(text: &str, metric: &Metric) -> Result<Self, String> {
        let spellings = Self::spellings(metric);
        let word = Self::WORDS.iter().find(|(word, _)| *word == text);
        let percentile = text.strip_prefix('p').and_then(|n| {
            let bare = n.starts_with(|c: char| c.is_ascii_digit()).then_some(n);
            bare.or_else(|| n.strip_prefix('(')?.strip_suffix(')'))
        });
        let aggregate = match (word, percentile) {
            (Some((_, aggregate)), _) => *aggregate,
            (None, Some(n)) => {
                Self::Percentile(Percent::parse(n.trim()).map_err(|e| format!("`{text}`: {e}"))?)
            }
            (None, None) if text.is_empty() => {
                let allowed = list(spellings);
                return Err(format!("missing aggregation before the operator; use {allowed}"));
            }
            (None, None) => {
                let suggestion = suggest_aggregate(text, spellings);
                return Err(format!("unknown aggregation `{text}`; {suggestion}"));
            }
        };
        let name = if matches!(aggregate, Self::Percentile(_)) { "p(N)" } else { text };
        if spellings.contains(&name) {
            return Ok(aggregate);
        }
        let kind = match metric.kind {
            MetricKind::Trend => "a trend",
            MetricKind::Counter => "a counter",
            MetricKind::Gauge => "a gauge",
        };
        Err(format!("`{name}` does not apply to {kind}; use {}", list(spellings)))
    }

    /// Returns the unit of the aggregated value. For [`Aggregate::Rate`], the value is per
    /// node-hour.
    pub fn unit(self, metric: &Metric) -> Unit {
        match (self, metric.kind) {
            (Self::Count, MetricKind::Trend) => Unit::Count,
            (Self::Share, _) => Unit::Share,
            (Self::Duration, _) => Unit::Nanoseconds,
            _ => metric.unit,
        }
    }
}

impl fmt::Display for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Self::Percentile(p) = self {
            return write!(f, "p({p})");
        }
        f.write_str(
            Self::WORDS.iter().find(|(_, other)| other == self).map_or("", |(word, _)| word),
        )
    }
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
}

impl Op {
    const ALL: [(&'static str, Self); 6] = [
        ("<", Self::Less),
        ("<=", Self::LessOrEqual),
        (">", Self::Greater),
        (">=", Self::GreaterOrEqual),
        ("==", Self::Equal),
        ("!=", Self::NotEqual),
    ];

    /// Whether `actual op wanted` holds. Infinity is greater than every number.
    pub fn holds(self, actual: f64, wanted: f64) -> bool {
        match self {
            Self::Less => actual < wanted,
            Self::LessOrEqual => actual <= wanted,
            Self::Greater => actual > wanted,
            Self::GreaterOrEqual => actual >= wanted,
            Self::Equal => actual == wanted,
            Self::NotEqual => actual != wanted,
        }
    }
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let spelling = Self::ALL.iter().find(|(_, op)| op == self).map_or("", |(s, _)| s);
        f.write_str(spelling)
    }
}

/// A pass/fail condition on one metric.
#[derive(Clone, Debug, PartialEq)]
pub struct Threshold {
    /// The metric.
    pub metric: &'static Metric,
    /// The expression as the user wrote it, trimmed.
    pub expression: String,
    /// The aggregation applied to the metric.
    pub aggregate: Aggregate,
    /// The comparison operator.
    pub op: Op,
    /// The limit, in the metric's unit (nanoseconds, bytes, a count, or a fraction from 0 to 1).
    /// For `rate`, the limit is per node-hour.
    pub value: f64,
}

impl Threshold {
    /// Parses a threshold on the metric `name`. The error includes the key and suggests a fix.
    ///
    /// ```
    /// use wavetank_sim_core::threshold::Threshold;
    /// assert_eq!(Threshold::parse("detection.all", "p(99) < 20s").unwrap().value, 20e9);
    /// assert!(Threshold::parse("detection.all", "p(99) < 20").unwrap_err().contains("`20s`"));
    /// ```
    pub fn parse(name: &str, expression: &str) -> Result<Self, String> {
        let Some(metric) = metric(name) else {
            return Err(format!("thresholds.{name}: unknown metric; {}", suggest_metric(name)));
        };
        Self::parse_for(metric, expression.trim())
            .map_err(|e| format!("thresholds.{name}: `{}`: {e}", expression.trim()))
    }

    fn parse_for(metric: &'static Metric, expression: &str) -> Result<Self, String> {
        let is_op = |c: char| matches!(c, '<' | '>' | '=' | '!');
        let Some(start) = expression.find(is_op) else {
            return Err("missing operator; write an expression such as `max < 5s`".into());
        };
        let (left, rest) = expression.split_at(start);
        let (op, right) = rest.split_at(rest.find(|c| !is_op(c)).unwrap_or(rest.len()));
        let Some((_, op)) = Op::ALL.into_iter().find(|(s, _)| *s == op) else {
            let meant = if op.contains('!') { "!=" } else { "==" };
            return Err(format!(
                "unknown operator `{op}`; did you mean `{meant}`? (valid operators: < <= > >= == !=)"
            ));
        };
        let aggregate = Aggregate::parse(left.trim(), metric)?;
        let value = parse_value(right.trim(), aggregate.unit(metric))?;
        let expression = expression.to_owned();
        Ok(Self { metric, expression, aggregate, op, value })
    }
}

/// Parses a limit in the given unit.
fn parse_value(text: &str, unit: Unit) -> Result<f64, String> {
    let example = match unit {
        Unit::Nanoseconds => "a duration such as `20s` or `150ms`",
        Unit::BytesPerSecond => "a rate such as `20kB/s`",
        Unit::PacketsPerSecond => "a number such as `12`, in packets per second",
        Unit::Bytes => "a size such as `20MB`",
        Unit::Count => "a number such as `3`",
        Unit::Share => "a percentage such as `5%`",
    };
    if text.is_empty() {
        return Err(format!("missing value after the operator; expected {example}"));
    }
    let number = parse_number(text);
    // A mean can have fractional bytes, which `units::size` would truncate.
    let size = |text: &str| {
        let text = text.replace(' ', "");
        let (value, scale, unit) = units::decimal(&text)?;
        let unit = units::size(&format!("1.0{unit}")).ok()?;
        Some(value as f64 * unit as f64 / scale as f64)
    };
    let value = match unit {
        Unit::Nanoseconds if number.is_some_and(|n| n != 0.0) => {
            return Err(format!("missing unit; write a duration such as `{text}s`"));
        }
        Unit::Share if !text.contains('.') && number.is_some_and(|n| n != 0.0) => {
            return Err(format!("ambiguous value: write a percentage, such as `{text}%`"));
        }
        Unit::Nanoseconds => number.or_else(|| Some(units::duration(text).ok()? as f64)),
        Unit::BytesPerSecond => number.or_else(|| size(text.strip_suffix("/s")?)),
        Unit::PacketsPerSecond => parse_number(text.strip_suffix("/s").unwrap_or(text)),
        Unit::Bytes => number.or_else(|| size(text)),
        Unit::Count => number,
        // Parse with an exponent, because dividing would round again: 0.7 / 100 is below 0.007.
        Unit::Share => text.strip_suffix('%').map_or(number, |percent| {
            parse_number(percent.trim())?;
            format!("{}e-2", percent.trim()).parse().ok()
        }),
    };
    value.ok_or_else(|| format!("expected {example}, found `{text}`"))
}

/// Parses a number without a sign, exponent or unit.
fn parse_number(text: &str) -> Option<f64> {
    units::decimal(text).filter(|(.., rest)| rest.is_empty())?;
    text.parse().ok()
}

fn suggest_metric(name: &str) -> String {
    if let Some((base, tail @ ("rate" | "count" | "max" | "min" | "mean" | "avg"))) =
        name.rsplit_once('.')
        && metric(base).is_some()
    {
        return format!("use `{base}` with the aggregation `{tail}`");
    }
    suggestion(name).unwrap_or_else(|| "run `wavetank metrics` for a list".to_owned())
}

fn suggest_aggregate(word: &str, spellings: &[&str]) -> String {
    let percentile = word.strip_prefix('p').map(|n| n.trim_matches(['(', ')', ' ']));
    if let Some(n) = percentile.filter(|n| Percent::parse(n).is_ok()) {
        return format!("did you mean `p({n})`?");
    }
    match nearest(word, spellings) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("use {}", list(spellings)),
    }
}

/// Formats words as `a, b or c`, each in backticks.
fn list(words: &[&str]) -> String {
    let words: Vec<String> = words.iter().map(|w| format!("`{w}`")).collect();
    match words.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        _ => words.concat(),
    }
}

/// Returns the candidate with the smallest edit distance to `word`, or `None` if more than a third
/// of the longer word would have to change. Ties go to the first candidate.
pub fn nearest<'a>(word: &str, candidates: &[&'a str]) -> Option<&'a str> {
    let distance = |other: &str| osa_distance(&word.to_lowercase(), &other.to_lowercase());
    let (edits, near) = candidates.iter().map(|c| (distance(c), *c)).min_by_key(|(d, _)| *d)?;
    (edits <= word.len().max(near.len()).div_ceil(3)).then_some(near)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_expressions_parse() {
        for (name, expression, aggregate, op, value) in [
            ("detection.all", "p(99) < 20s", "p(99)", "<", 20e9),
            ("detection.all", " p(99.95)<=1m30.5s ", "p(99.95)", "<=", 90.5e9),
            ("detection.all", "p99 < 20s", "p(99)", "<", 20e9),
            ("detection.all", "p99.9<20s", "p(99.9)", "<", 20e9),
            ("detection.all", "med > 150ms", "med", ">", 150e6),
            ("detection.all", "mean<1.5us", "avg", "<", 1500.0),
            ("detection.all", "avg < .5h", "avg", "<", 1800e9),
            ("detection.all", "min >= 0", "min", ">=", 0.0),
            ("detection.all", "count == 20", "count", "==", 20.0),
            ("false_positives.episodes", "count == 0", "count", "==", 0.0),
            ("false_positives.episodes", "rate < 0.25", "rate", "<", 0.25),
            ("bytes.sent", "count < 2MiB", "count", "<", 2_097_152.0),
            ("bandwidth.node", "max < 20kB/s", "max", "<", 20e3),
            ("bandwidth.node", "value != 7", "value", "!=", 7.0),
            ("bandwidth.node", "avg < 99.5 B/s", "avg", "<", 99.5),
            ("packets.node", "avg < 12/s", "avg", "<", 12.0),
            ("notifications.duplicates", "share < 0.1%", "share", "<", 0.001),
        ] {
            let t = Threshold::parse(name, expression).expect(expression);
            assert_eq!(
                (t.aggregate.to_string().as_str(), t.op.to_string().as_str(), t.value),
                (aggregate, op, value),
                "{expression}"
            );
            assert_eq!(t.expression, expression.trim());
        }
    }

    #[test]
    fn errors_name_the_threshold_and_suggest_a_fix() {
        for (name, expression, wanted) in [
            (
                "detection.al",
                "max < 1s",
                "thresholds.detection.al: unknown metric; did you mean `detection.all`?",
            ),
            ("dissemination.t00", "max < 1s", "did you mean `dissemination.t50`?"),
            (
                "false_positives.episodes.rate",
                "value < 1",
                "use `false_positives.episodes` with the aggregation `rate`",
            ),
            ("zzz", "max < 1s", "run `wavetank metrics`"),
            (
                "heal",
                "p(101) < 1s",
                "thresholds.heal: `p(101) < 1s`: `p(101)`: expected a number from 0 to 100",
            ),
            ("heal", "p(-1) < 1s", "expected a number from 0 to 100"),
            ("heal", "p() < 1s", "expected a number from 0 to 100"),
            ("heal", "maxx < 1s", "unknown aggregation `maxx`; did you mean `max`?"),
            ("heal", "p(99 < 1s", "did you mean `p(99)`?"),
            ("heal", "p999 < 1s", "`p999`: expected a number from 0 to 100"),
            ("heal", "< 1s", "missing aggregation"),
            ("heal", "max 1s", "missing operator"),
            ("heal", "max = 1s", "unknown operator `=`; did you mean `==`?"),
            ("heal", "max <", "missing value"),
            ("heal", "max < 20", "missing unit; write a duration such as `20s`"),
            ("heal", "max < 20 s", "expected a duration"),
            ("heal", "max < -1s", "expected a duration"),
            ("heal", "max < 5%", "expected a duration"),
            ("heal", "rate < 1", "`rate` does not apply to a trend; use `min`, `max`"),
            (
                "suspicions",
                "p(99) < 1",
                "`p(N)` does not apply to a counter; use `count` or `rate`",
            ),
            ("suspicions", "count < 1s", "expected a number such as `3`, found `1s`"),
            ("health.score", "med < 1", "`med` does not apply to a gauge"),
            ("bandwidth.node", "max < 20kB", "expected a rate such as `20kB/s`"),
            ("bandwidth.node", "max < 1.2.3kB/s", "expected a rate such as `20kB/s`"),
            ("silences.late", "share < 5", "write a percentage, such as `5%`"),
        ] {
            let error = Threshold::parse(name, expression).expect_err(expression);
            assert!(error.contains(wanted), "{name}: {expression}: {error}");
        }
    }

    #[test]
    fn a_fraction_at_the_limit_compares_as_equal() {
        for (expression, part, wanted) in [
            ("share <= 0.7%", 7.0, true),
            ("share < 1.1%", 11.0, false),
            ("share == .9 %", 9.0, true),
            ("share <= 3.%", 30.0, true),
        ] {
            let t = Threshold::parse("silences.late", expression).expect(expression);
            assert_eq!(t.op.holds(part / 1000.0, t.value), wanted, "{expression}");
        }
    }

    #[test]
    fn infinity_compares_greater_than_any_limit() {
        let wanted = [false, false, true, true, false, true];
        for ((_, op), wanted) in Op::ALL.into_iter().zip(wanted) {
            assert_eq!(op.holds(f64::INFINITY, 1.0), wanted, "{op}");
        }
    }
}
