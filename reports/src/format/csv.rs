//! Long-form CSV with RFC 4180 quoting and LF line endings.

use std::{
    borrow::Cow,
    fmt::{self, Write},
    iter::repeat,
};

use serde::Serialize;
use wavetank_sim_core::{metrics::METRICS, sanitize::sanitize_line};

use crate::report::dissemination::{CSV_HEADER, Curves, Point};
use crate::{
    report::{Number, Origin, Report, RunMetric},
    units,
};

/// One result of one run: a sample, a count, or the mean of a gauge.
#[derive(Serialize)]
pub(crate) struct ResultRow<'a> {
    pub seed: u64,
    pub metric: &'a str,
    #[serde(rename = "event")]
    occurrence: &'a str,
    subject: &'a str,
    observer: &'a str,
    time_ns: u64,
    /// The value, or `None` for a missing sample.
    value: Option<Number>,
    unit: &'a str,
    /// The number of samples with this value. Always 1 unless the samples are grouped.
    #[serde(skip)]
    pub count: u64,
}

/// Writes the columns that follow the seed and metric.
impl fmt::Display for ResultRow<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [event, subject, observer] = [self.occurrence, self.subject, self.observer].map(quote);
        let value = self.value.map(|value| value.to_string()).unwrap_or_default();
        write!(f, "{event},{subject},{observer},{},{value},{}", self.time_ns, self.unit)
    }
}

/// Calls `each` for every result, ordered by metric and seed. Results without an origin use the end
/// time of the run.
pub(crate) fn results(report: &Report, mut each: impl FnMut(&ResultRow<'_>)) {
    for metric in METRICS.iter() {
        for run in &report.runs {
            let end = Origin { time_ns: run.simulated_ns, ..Origin::default() };
            let mut row = |origin: &Origin, value, count| {
                each(&ResultRow {
                    seed: run.seed,
                    metric: metric.name,
                    occurrence: &origin.occurrence,
                    subject: &origin.subject,
                    observer: &origin.observer,
                    time_ns: origin.time_ns,
                    value,
                    unit: units::name(metric.unit),
                    count,
                });
            };
            match run.metrics.get(metric.name) {
                None => {}
                Some(RunMetric::Count(count)) => row(&end, Some(Number::Whole(*count)), 1),
                Some(RunMetric::Level(level)) => row(&end, Some(Number::Fractional(*level)), 1),
                Some(RunMetric::Grouped(grouped)) => {
                    for (value, count) in &grouped.values {
                        row(&end, Some(Number::Whole(*value)), *count);
                    }
                    if grouped.missing > 0 {
                        row(&end, None, grouped.missing);
                    }
                }
                Some(RunMetric::Samples(values)) => {
                    let origins = run.origins.get(metric.name).into_iter().flatten();
                    for (value, origin) in values.iter().zip(origins.chain(repeat(&end))) {
                        row(origin, value.map(Number::Whole), 1);
                    }
                }
            }
        }
    }
}

/// Returns `samples.csv`, which lists every result of every run. If any run has grouped samples, an
/// extra `count` column gives the number of samples in each row.
pub fn samples(report: &Report) -> String {
    let mut metrics = report.runs.iter().flat_map(|run| run.metrics.values());
    let grouped = metrics.any(|metric| matches!(metric, RunMetric::Grouped(_)));
    let head = if grouped { ",count" } else { "" };
    let mut out = format!("metric,seed,event,subject,observer,time_ns,value,unit{head}\n");
    results(report, |row| {
        let count = if grouped { format!(",{}", row.count) } else { String::new() };
        let _ = writeln!(out, "{},{},{row}{count}", row.metric, row.seed);
    });
    out
}

/// Returns `curves.csv`, which lists every point of every curve. Times are relative to `at_ns`.
pub fn curves(report: &Report) -> String {
    let mut out = String::from("curve,seed,event,subject,at_ns,time_ns,value\n");
    for (name, curves) in &report.curves {
        for curve in curves {
            let [event, subject] = [&curve.occurrence, &curve.subject].map(|text| quote(text));
            let about = format!("{},{},{event},{subject},{}", quote(name), curve.seed, curve.at_ns);
            for (time, value) in &curve.points {
                let _ = writeln!(out, "{about},{time},{value}");
            }
        }
    }
    out
}

/// Formats a field on one line, quoted if RFC 4180 requires it. Text that a spreadsheet would treat
/// as a formula is prefixed with an apostrophe.
pub(crate) fn quote(field: &str) -> Cow<'_, str> {
    let field = sanitize_line(field);
    let number = || field[1..].chars().all(|c| c.is_ascii_alphanumeric() || ".%".contains(c));
    let formula =
        field.starts_with(['=', '@', '+', '-']) && !(field.starts_with(['+', '-']) && number());
    if !formula && !field.contains(['"', ',']) {
        return field;
    }
    let sign = if formula { "'" } else { "" };
    Cow::Owned(format!("\"{sign}{}\"", field.replace('"', "\"\"")))
}

impl Curves {
    /// Renders the curves as CSV, with one row per step.
    pub fn csv(&self) -> String {
        let mut out = format!("{CSV_HEADER}\n");
        for curve in &self.curves {
            let (label, message) = (quote(&curve.label), &self.message);
            for Point { time_ns, reached, band: [low, high] } in &curve.points {
                let _ = writeln!(out, "{label},{message},{time_ns},{reached},{low},{high}");
            }
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::quote;

    #[test]
    fn quoting_neutralizes_newlines_formulas_and_ci_commands() {
        for (field, wanted) in [
            ("node-1", "node-1"),
            ("-1.5s", "-1.5s"),
            ("a,\"b\"", "\"a,\"\"b\"\"\""),
            ("a\n::error::b", "a ::error::b"),
            ("::error::b", ": :error::b"),
            ("=1+1", "\"'=1+1\""),
            ("-2+cmd|' /C calc'!A0", "\"'-2+cmd|' /C calc'!A0\""),
        ] {
            assert_eq!(quote(field), wanted);
        }
    }
}
