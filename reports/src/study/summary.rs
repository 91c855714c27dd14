//! The values shared by all sweep outputs: each point's metrics, the best points and the threshold
//! results.

use std::fmt::Write;

use wavetank_sim_core::threshold::Threshold;

use super::{Study, words};
use crate::{
    keys,
    report::{Statistic, ThresholdVerdict},
    stats::Interval,
    units::plural,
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
    /// The best points for each metric.
    pub best: Vec<Best>,
}

/// The best points for a metric.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Best {
    /// Indices of the best points: several if equal, none if no value is finite or all eligible
    /// points are equal.
    pub points: Vec<usize>,
    /// Whether there are several eligible points and all are equal.
    pub all_equal: bool,
    /// The number of other eligible points within the best point's confidence interval, or `None`
    /// if the interval is unbounded on that side.
    pub within_interval: Option<usize>,
}

/// The number of points at which a threshold passes.
pub(super) struct ThresholdTally<'a> {
    pub metric: &'a str,
    pub expression: &'a str,
    pub holds: usize,
    pub points: usize,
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
    pub fn eligible(&self) -> Vec<usize> {
        let passed = |i: &usize| self.study.points[*i].passed == Some(true);
        let all = 0..self.study.points.len();
        let some: Vec<usize> = all.clone().filter(passed).collect();
        if some.is_empty() { all.collect() } else { some }
    }

    fn find_best(&self, statistic: usize) -> Best {
        let higher = self.study.statistics[statistic].more_is_better();
        let eligible = self.eligible();
        let all: Vec<(usize, f64)> = eligible
            .iter()
            .filter_map(|&i| Some((i, self.results[i][statistic].value.filter(|v| v.is_finite())?)))
            .collect();
        let pick = |a: f64, b: f64| if higher { a.max(b) } else { a.min(b) };
        let Some(best) = all.iter().map(|p| p.1).reduce(pick) else { return Best::default() };
        let points: Vec<usize> = all.iter().filter(|p| p.1 == best).map(|p| p.0).collect();
        if points.len() == eligible.len() && points.len() > 1 {
            return Best { points: Vec::new(), all_equal: true, ..Best::default() };
        }
        let [low, high] = self.results[points[0]][statistic].interval;
        let within = |v: f64, bound: f64| if higher { v >= bound } else { v <= bound };
        let bound = if higher { low } else { high };
        let within_interval =
            bound.map(|bound| all.iter().filter(|p| p.1 != best && within(p.1, bound)).count());
        Best { points, all_equal: false, within_interval }
    }

    /// The points that are marked as the best for a metric; none if there is only one point, or if
    /// too many are equally good.
    pub fn marked_as_best(&self, statistic: usize) -> &[usize] {
        const MAX: usize = 6;
        let best = &self.best[statistic].points;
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

    /// Describes the best point for a metric: `4.2s at nodes 64; 2 other points are within its 95%
    /// CI`.
    pub fn best_words(&self, statistic: usize) -> String {
        let best = &self.best[statistic];
        let unit = self.study.statistics[statistic].unit();
        let eligible = self.eligible();
        let everywhere = if eligible.len() == self.study.points.len() {
            "at every point"
        } else {
            "at every passing point"
        };
        let values: Vec<f64> =
            eligible.iter().filter_map(|&i| self.results[i][statistic].value).collect();
        if best.all_equal {
            return format!("{} {everywhere}", words::value(values.first().copied(), unit));
        }
        let Some(&first) = best.points.first() else {
            return match values.len() {
                0 => "no data".to_owned(),
                n if n == eligible.len() => format!("never, {everywhere}"),
                _ => "never".to_owned(),
            };
        };
        let found = &self.results[first][statistic];
        let mut text = words::value(found.value, unit);
        if !self.keys.is_empty() {
            text += &format!(" at {}", self.settings(first));
        }
        if best.points.len() > 1 {
            let _ = write!(text, " (tied with {} more)", best.points.len() - 1);
        }
        match best.within_interval {
            None | Some(0) => {}
            Some(1) => text.push_str("; 1 other point is within its 95% CI"),
            Some(n) => {
                let _ = write!(text, "; {n} other points are within its 95% CI");
            }
        }
        text
    }

    /// Describes the set of points that the best values were chosen from.
    pub fn basis(&self) -> String {
        let points = &self.study.points;
        let holds = points.iter().filter(|p| p.passed == Some(true)).count();
        let judged = points.iter().filter(|p| p.passed.is_some()).count();
        match (judged, holds) {
            (0, _) => format!("among {}", plural(points.len(), "point")),
            (_, 0) => "among all points (none passes the thresholds)".into(),
            (_, n) if n == points.len() => {
                format!("among {} (all pass the thresholds)", plural(n, "point"))
            }
            (_, 1) => "at the only point that passes the thresholds".into(),
            (_, n) => format!("among the {} that pass the thresholds", plural(n, "point")),
        }
    }

    /// Returns each threshold with the number of points at which it passes.
    pub fn threshold_tallies(&self) -> Vec<ThresholdTally<'_>> {
        let mut all: Vec<ThresholdTally<'_>> = Vec::new();
        for ThresholdVerdict { metric, expression, passed, .. } in
            self.study.points.iter().flat_map(|p| &p.report.thresholds)
        {
            let known = all.iter().position(|t| t.metric == metric && t.expression == expression);
            let place = known.unwrap_or(all.len());
            if known.is_none() {
                all.push(ThresholdTally { metric, expression, holds: 0, points: 0 });
            }
            all[place].points += 1;
            all[place].holds += usize::from(*passed);
        }
        all
    }

    /// Describes the seed count: `20 seeds per point`.
    pub fn seeds(&self) -> String {
        let counts = || self.study.points.iter().map(|p| p.report.runs.len());
        let (least, most) = (counts().min().unwrap_or(0), counts().max().unwrap_or(0));
        if least == most {
            format!("{} per point", plural(most, "seed"))
        } else {
            format!("{least} to {most} seeds per point")
        }
    }

    /// The mark of a point: `✓`, or how many thresholds fail.
    pub fn verdict(&self, point: usize) -> String {
        let point = &self.study.points[point];
        let all = point.report.thresholds.len();
        let failed = point.report.thresholds.iter().filter(|t| !t.passed).count();
        match point.passed {
            None => String::new(),
            Some(true) => "✓".into(),
            Some(false) if failed > 0 && all > 1 => format!("✗ {failed} of {all}"),
            Some(false) => "✗".into(),
        }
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
