//! OpenMetrics text: pooled metrics, timestamped with the end of the run, and curves.
//!
//! Every sample has a timestamp in seconds of simulated time, so the output can be backfilled
//! unchanged. Dots in metric names become underscores.

use std::{collections::BTreeMap, fmt::Write};

use wavetank_sim_core::metrics::METRICS;

use crate::report::{Report, RunCurve, Summary, TrendSummary};

pub(super) fn render(report: &Report) -> String {
    let end = seconds(report.runs.iter().map(|r| r.simulated_ns).max().unwrap_or(0));
    let scenario = label("scenario", &report.scenario.name);
    let mut out = String::new();
    for metric in METRICS.iter() {
        let Some(summary) = report.metrics.get(metric.name) else { continue };
        // Each sample is a name suffix, extra labels and a value.
        let (kind, unit, samples) = match summary {
            Summary::Trend(t) => ("summary", "seconds", trend(report, metric.name, t)),
            Summary::Counter(c) => {
                ("counter", "", vec![("_total", String::new(), c.count.to_string())])
            }
            Summary::Gauge(g) => {
                let unit = match g.unit.as_str() {
                    "B/s" => "bytes_per_second",
                    "packets/s" => "per_second",
                    _ => "",
                };
                let levels = [("mean", g.mean), ("min", g.min), ("max", g.max)];
                let levels =
                    levels.map(|(stat, value)| ("", label(",stat", stat), value.to_string()));
                ("gauge", unit, levels.to_vec())
            }
        };
        let family = head(&mut out, &metric.name.replace('.', "_"), kind, unit, metric.help);
        for (ending, labels, value) in samples {
            let _ = writeln!(out, "{family}{ending}{{{scenario}{labels}}} {value} {end}");
        }
    }
    if !report.thresholds.is_empty() {
        let mut flag = |name, help, is_set: fn(&crate::report::ThresholdVerdict) -> bool| {
            let family = head(&mut out, name, "gauge", "", help);
            for t in &report.thresholds {
                let labels = label(",metric", &t.metric) + &label(",expression", &t.expression);
                let _ =
                    writeln!(out, "{family}{{{scenario}{labels}}} {} {end}", u8::from(is_set(t)));
            }
        };
        flag("threshold_passed", "whether the threshold passes over all runs", |t| t.passed);
        let help = "whether more data could change the verdict";
        flag("threshold_low_confidence", help, |t| t.low_confidence.is_some());
    }
    for (name, curves) in &report.curves {
        let family = format!("{}_over_time", name.replace('.', "_"));
        let family = head(&mut out, &family, "gauge", "", "curve over simulated time");
        let mut series = BTreeMap::new();
        for curve in curves {
            let mut labels = label(",event", &curve.occurrence)
                + &label(",subject", &curve.subject)
                + &label(",seed", &curve.seed.to_string());
            // One event can produce several curves for the same node, as when it starts containers.
            let same: &mut u32 = series.entry(labels.clone()).or_default();
            *same += 1;
            if *same > 1 {
                labels += &label(",nth", &same.to_string());
            }
            points(&mut out, &format!("{family}{{{scenario}{labels}}}"), curve);
        }
    }
    out.push_str("# EOF\n");
    out
}

/// Writes the metadata of a metric family and returns its name, including any unit suffix.
fn head(out: &mut String, name: &str, kind: &str, unit: &str, help: &str) -> String {
    let family = if unit.is_empty() { name.to_owned() } else { format!("{name}_{unit}") };
    let _ = writeln!(out, "# TYPE {family} {kind}");
    if !unit.is_empty() {
        let _ = writeln!(out, "# UNIT {family} {unit}");
    }
    let _ = writeln!(out, "# HELP {family} {}", escape(help));
    family
}

/// Returns the samples of a summary: quantiles (if there is data), sum and count.
fn trend(report: &Report, name: &str, t: &TrendSummary) -> Vec<(&'static str, String, String)> {
    let infinite = || "+Inf".to_owned();
    let quantiles = [
        ("0", t.min),
        ("0.5", t.med),
        ("0.9", t.p90),
        ("0.95", t.p95),
        ("0.99", t.p99),
        ("0.999", t.p999),
        ("1", t.max),
    ];
    let quantiles = quantiles.into_iter().filter(|_| t.count > 0).map(|(quantile, value)| {
        ("", label(",quantile", quantile), value.map_or_else(infinite, seconds))
    });
    let sum: u128 = report.metric(name).sorted().finite().iter().map(|&v| u128::from(v)).sum();
    let sum = if t.missing > 0 { infinite() } else { seconds(sum) };
    let ends = [("_sum", sum), ("_count", t.count.to_string())];
    quantiles.chain(ends.map(|(ending, value)| (ending, String::new(), value))).collect()
}

/// Writes the points of a curve.
fn points(out: &mut String, series: &str, curve: &RunCurve) {
    for (i, (time, value)) in curve.points.iter().enumerate() {
        // A series allows only one value per timestamp, so keep the last.
        if curve.points.get(i + 1).is_some_and(|next| next.0 == *time) {
            continue;
        }
        let _ = writeln!(out, "{series} {value} {}", seconds(curve.at_ns + time));
    }
}

fn label(name: &str, value: &str) -> String {
    format!("{name}=\"{}\"", escape(value))
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

/// Formats nanoseconds as exact decimal seconds.
fn seconds(ns: impl Into<u128>) -> String {
    let ns: u128 = ns.into();
    let text = format!("{}.{:09}", ns / 1_000_000_000, ns % 1_000_000_000);
    let text = text.trim_end_matches('0');
    if text.ends_with('.') { format!("{text}0") } else { text.to_owned() }
}
