//! Renders a sweep as CSV and JSON Lines: per-point statistics, and raw results in long format.

use std::fmt::Write;

use serde::Serialize;
use wavetank_sim_core::sanitize::sanitize_json;

use super::Study;
use crate::{
    format::csv::{ResultRow, quote, results},
    report::{OrderedMap, Summary},
    stats::Interval,
};

/// A result row with the settings that produced it.
#[derive(Serialize)]
struct PointRow<'a> {
    point: usize,
    settings: &'a OrderedMap<&'a str>,
    #[serde(flatten)]
    row: &'a ResultRow<'a>,
}

impl Study {
    /// Renders CSV with one row per point, metric and statistic, including the 95% CI. An empty
    /// value is infinite or has no data.
    pub fn summary_csv(&self) -> String {
        let mut out = self.head("seeds,metric,kind,statistic,value,ci95_low,ci95_high,unit");
        for (i, point) in self.points.iter().enumerate() {
            let (settings, seeds) = (self.cells(i), point.report.runs.len());
            for (metric, summary) in &point.report.metrics {
                let (kind, summary_values) = summary_values(summary);
                for SummaryValue { name, value, interval: [low, high], unit } in summary_values {
                    let [value, low, high] =
                        [value, low, high].map(|v| v.map(|v| v.to_string()).unwrap_or_default());
                    let _ = writeln!(
                        out,
                        "{settings},{seeds},{metric},{kind},{name},{value},{low},{high},{unit}"
                    );
                }
            }
        }
        out
    }

    /// Renders every sample, count and gauge value of every run as long-format CSV, with the
    /// point's settings. An empty value means that the event never happened.
    pub fn results_csv(&self) -> String {
        let mut out = self.head("seed,metric,event,subject,observer,time_ns,value,unit");
        for (i, point) in self.points.iter().enumerate() {
            let settings = self.cells(i);
            results(&point.report, |row| {
                for _ in 0..row.count {
                    let _ = writeln!(out, "{settings},{},{},{row}", row.seed, row.metric);
                }
            });
        }
        out
    }

    /// The rows of [`Study::results_csv`] as JSON Lines.
    pub fn results_jsonl(&self) -> String {
        let mut out = String::new();
        for (i, point) in self.points.iter().enumerate() {
            let settings = self.settings(i);
            results(&point.report, |row| {
                // Serializing strings and numbers cannot fail.
                let line = serde_json::to_string(&PointRow { point: i, settings: &settings, row });
                let line = sanitize_json(&line.unwrap_or_default()).into_owned() + "\n";
                out += &line.repeat(row.count as usize);
            });
        }
        out
    }

    /// Returns the header row: the point index, the keys and `columns`.
    fn head(&self, columns: &str) -> String {
        let keys = self.keys.iter().map(|key| quote(key) + ",");
        format!("point,{}{columns}\n", keys.collect::<String>())
    }

    /// The number of a point and the values of its keys.
    fn cells(&self, point: usize) -> String {
        let values = self.points[point].values.iter().map(|value| format!(",{}", quote(value)));
        format!("{point}{}", values.collect::<String>())
    }
}

/// A statistic of a metric. A value of `None` is infinite or has no data.
struct SummaryValue {
    name: &'static str,
    value: Option<f64>,
    interval: Interval<f64>,
    unit: String,
}

/// The kind of a metric, and its statistics.
fn summary_values(summary: &Summary) -> (&'static str, Vec<SummaryValue>) {
    let one = |name, value, interval, unit: &str| SummaryValue {
        name,
        value,
        interval,
        unit: unit.to_owned(),
    };
    let exact = |name, value: f64, unit: &str| one(name, Some(value), [None, None], unit);
    match summary {
        Summary::Trend(t) => {
            let time = |name, value: Option<u64>, interval: Interval<u64>| {
                let float = |v: Option<u64>| v.map(|v| v as f64);
                one(name, float(value), interval.map(float), &t.unit)
            };
            let summary_values = vec![
                exact("count", t.count as f64, "count"),
                exact("missing", t.missing as f64, "count"),
                time("min", t.min, [None, None]),
                time("mean", t.mean, t.ci95.mean),
                time("med", t.med, t.ci95.med),
                time("p90", t.p90, t.ci95.p90),
                time("p95", t.p95, t.ci95.p95),
                time("p99", t.p99, t.ci95.p99),
                time("p999", t.p999, t.ci95.p999),
                time("max", t.max, [None, None]),
            ];
            ("trend", summary_values)
        }
        Summary::Counter(c) => {
            let hours = c.exposure_node_hours;
            let rate = (hours > 0.0).then_some(c.rate_per_node_hour);
            let summary_values = vec![
                exact("count", c.count as f64, &c.unit),
                exact("exposure", hours, "node-hours"),
                one("rate", rate, c.rate_ci95, &format!("{}/node-hour", c.unit)),
            ];
            ("counter", summary_values)
        }
        Summary::Gauge(g) => {
            let summary_values = vec![
                exact("min", g.min, &g.unit),
                one("mean", Some(g.mean), g.mean_ci95, &g.unit),
                exact("max", g.max, &g.unit),
            ];
            ("gauge", summary_values)
        }
    }
}
