//! Renders a sweep as JSON, with the settings, metrics and threshold results of every point.

use serde::Serialize;

use super::{
    SCHEMA,
    summary::{PointStatistic, StudySummary},
};
use crate::{
    report::{self, Number, OrderedMap, Statistic},
    stats::Interval,
    units,
};

#[derive(Serialize)]
pub(super) struct Root<'a> {
    schema: &'static str,
    version: &'a str,
    title: &'a str,
    /// The result in a sentence.
    summary: String,
    keys: &'a [String],
    statistics: OrderedMap<StatisticInfo<'a>>,
    points: Vec<Point<'a>>,
}

#[derive(Serialize)]
struct StatisticInfo<'a> {
    unit: &'static str,
    better: &'static str,
    help: &'a str,
    /// Indices of the best points.
    best: &'a [usize],
}

#[derive(Serialize)]
struct Point<'a> {
    #[serde(rename = "point")]
    index: usize,
    settings: OrderedMap<&'a str>,
    hash: &'a str,
    digest: &'a str,
    seeds: Vec<u64>,
    passed: Option<bool>,
    statistics: OrderedMap<StatisticValue>,
    thresholds: Vec<Threshold<'a>>,
    metrics: &'a OrderedMap<report::Summary>,
}

#[derive(Serialize)]
struct StatisticValue {
    /// `None` if it is infinite or there are no samples.
    value: Option<Number>,
    never: bool,
    ci95: Interval<Number>,
    passed: Option<bool>,
}

#[derive(Serialize)]
struct Threshold<'a> {
    metric: &'a str,
    expression: &'a str,
    passed: bool,
    actual: Option<Number>,
    note: &'a str,
}

pub(super) fn root<'a>(summary: &'a StudySummary<'a>) -> Root<'a> {
    let study = summary.study;
    let info = |(i, statistic): (usize, &'a Statistic)| {
        let info = StatisticInfo {
            unit: units::name(statistic.unit()),
            better: if statistic.more_is_better() { "higher" } else { "lower" },
            help: statistic.metric.help,
            best: &summary.best[i],
        };
        (statistic.to_string(), info)
    };
    Root {
        schema: SCHEMA,
        version: study.points.first().map_or("", |p| p.report.version.as_str()),
        title: &study.title,
        summary: summary.conclusion().1,
        keys: &study.keys,
        statistics: study.statistics.iter().enumerate().map(info).collect(),
        points: (0..study.points.len()).map(|i| point(summary, i)).collect(),
    }
}

fn point<'a>(summary: &'a StudySummary<'a>, i: usize) -> Point<'a> {
    let study = summary.study;
    let point = &study.points[i];
    let statistics = study.statistics.iter().zip(&summary.results[i]);
    let thresholds = point.report.thresholds.iter().map(|v| Threshold {
        metric: &v.metric,
        expression: &v.expression,
        passed: v.passed,
        actual: v.actual,
        note: &v.note,
    });
    Point {
        index: i,
        settings: study.settings(i),
        hash: &point.report.scenario.hash,
        digest: &point.report.digest,
        seeds: point.report.runs.iter().map(|r| r.seed).collect(),
        passed: point.passed,
        statistics: statistics.map(|(f, v)| (f.to_string(), statistic_value(v))).collect(),
        thresholds: thresholds.collect(),
        metrics: &point.report.metrics,
    }
}

fn statistic_value(found: &PointStatistic) -> StatisticValue {
    let number = |value: Option<f64>| value.filter(|v| v.is_finite()).map(Number::from);
    StatisticValue {
        value: number(found.value),
        never: found.value.is_some_and(f64::is_infinite),
        ci95: found.interval.map(number),
        passed: found.passed,
    }
}
