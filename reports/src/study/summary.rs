//! The values shared by all sweep outputs: each point's metrics, the best points and the threshold
//! results.

use wavetank_sim_core::threshold::Threshold;

use super::Study;
use crate::{
    keys,
    report::{Statistic, ThresholdVerdict},
    stats::Interval,
};

/// A metric at a point.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct PointStatistic {
    /// Infinite if the measured event never happened, and `None` if there are no samples.
    pub value: Option<f64>,
    pub interval: Interval<f64>,
    /// Whether the thresholds on this metric pass, or `None` if there are none.
    pub passed: Option<bool>,
}

/// A study with its metrics computed.
pub(super) struct StudySummary<'a> {
    pub study: &'a Study,
    /// Short names of the keys.
    pub keys: Vec<String>,
    /// The study's metrics, by point, then by metric.
    pub results: Vec<Vec<PointStatistic>>,
    /// The best points for each metric: several if they are equal, and none if no value is finite
    /// or all eligible points are equal.
    pub best: Vec<Vec<usize>>,
}

impl<'a> StudySummary<'a> {
    pub fn new(study: &'a Study) -> Self {
        let results: Vec<Vec<PointStatistic>> = study
            .points
            .iter()
            .map(|point| {
                let value = |statistic: &Statistic| {
                    let value = statistic.value(&point.report);
                    PointStatistic {
                        value,
                        interval: value.map_or([None, None], |_| statistic.interval(&point.report)),
                        passed: thresholds_hold(statistic, &point.report.thresholds),
                    }
                };
                study.statistics.iter().map(value).collect()
            })
            .collect();
        let mut summary =
            Self { study, keys: keys::short_names(&study.keys), results, best: Vec::new() };
        summary.best = (0..study.statistics.len()).map(|f| summary.find_best(f)).collect();
        summary
    }

    /// Returns the candidates for the best point: the points that pass all thresholds, or all
    /// points if none does.
    fn eligible(&self) -> Vec<usize> {
        let passed = |i: &usize| self.study.points[*i].passed == Some(true);
        let all = 0..self.study.points.len();
        let some: Vec<usize> = all.clone().filter(passed).collect();
        if some.is_empty() { all.collect() } else { some }
    }

    fn find_best(&self, statistic: usize) -> Vec<usize> {
        let higher = self.study.statistics[statistic].more_is_better();
        let eligible = self.eligible();
        let all: Vec<(usize, f64)> = eligible
            .iter()
            .filter_map(|&i| Some((i, self.results[i][statistic].value.filter(|v| v.is_finite())?)))
            .collect();
        let pick = |a: f64, b: f64| if higher { a.max(b) } else { a.min(b) };
        let Some(best) = all.iter().map(|p| p.1).reduce(pick) else { return Vec::new() };
        let points: Vec<usize> = all.iter().filter(|p| p.1 == best).map(|p| p.0).collect();
        if points.len() == eligible.len() && points.len() > 1 { Vec::new() } else { points }
    }

    /// The points that are marked as the best for a metric; none if there is only one point, or if
    /// too many are equally good.
    pub fn marked_as_best(&self, statistic: usize) -> &[usize] {
        const MAX: usize = 6;
        let best = &self.best[statistic];
        if self.study.points.len() == 1 || best.len() > MAX { &[] } else { best }
    }

    /// Whether any point has a mark.
    pub fn has_marks(&self) -> bool {
        (0..self.best.len()).any(|statistic| !self.marked_as_best(statistic).is_empty())
    }

    /// The settings of a point: `gossip_interval 200ms, nodes 64`.
    pub fn settings(&self, point: usize) -> String {
        let values = &self.study.points[point].values;
        let pairs: Vec<String> =
            self.keys.iter().zip(values).map(|(k, v)| format!("{k} {v}")).collect();
        pairs.join(", ")
    }

    /// Returns the limit and expression of each threshold on a metric.
    pub fn limits(&self, statistic: &Statistic) -> Vec<(f64, String)> {
        let mut limits: Vec<(f64, String)> = Vec::new();
        for v in self.study.points.iter().flat_map(|p| &p.report.thresholds) {
            if limits.iter().any(|l| l.1 == v.expression) {
                continue;
            }
            limits.extend(threshold(statistic, v).map(|t| (t.value, t.expression)));
        }
        limits
    }
}

/// The threshold of a verdict, if it is on this metric.
fn threshold(statistic: &Statistic, verdict: &ThresholdVerdict) -> Option<Threshold> {
    verdict.threshold().filter(|threshold| Statistic::from(threshold) == *statistic)
}

/// Returns whether all thresholds on a metric pass, or `None` if there are none.
fn thresholds_hold(statistic: &Statistic, verdicts: &[ThresholdVerdict]) -> Option<bool> {
    verdicts
        .iter()
        .filter(|v| threshold(statistic, v).is_some())
        .map(|v| v.passed)
        .reduce(|a, b| a && b)
}
