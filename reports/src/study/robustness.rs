//! Shows how a metric changes with more or less packet loss and latency.

use super::words;
use crate::{
    answers::capitalized,
    document::{Cell, Table},
    plots::{
        Plot,
        dots::{self, Dots},
        scale::Estimate,
    },
    report::Figure,
    units, vocabulary,
};

/// A metric measured under several network conditions.
#[derive(Clone, Debug, PartialEq)]
pub struct RobustnessTable {
    /// The metric and aggregation.
    pub figure: Figure,
    /// The result under the scenario's own conditions.
    pub base: EnvironmentResult,
    /// The value and the expression of the threshold on the metric, if there is one.
    pub limit: Option<(f64, String)>,
    /// The results under modified conditions.
    pub rows: Vec<EnvironmentResult>,
}

/// A metric's value under one set of network conditions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EnvironmentResult {
    /// A description of the change, such as `loss doubled`.
    pub label: String,
    /// Infinite if the measured event never happened, and `None` if there are no samples.
    pub value: Option<f64>,
    /// The 95% CI of the value.
    pub interval: [Option<f64>; 2],
    /// Whether the thresholds pass, or `None` if there are no thresholds.
    pub passed: Option<bool>,
}

impl EnvironmentResult {
    fn estimate(&self) -> Option<Estimate> {
        self.value.map(|value| Estimate { value, interval: self.interval })
    }
}

impl RobustnessTable {
    fn all(&self) -> impl Iterator<Item = &EnvironmentResult> {
        std::iter::once(&self.base).chain(&self.rows)
    }

    /// Plots one dot per environment, with a line at the baseline. Returns `None` if there are no
    /// values.
    pub fn plot(&self) -> Option<Plot> {
        let mut values: Vec<f64> = self.all().filter_map(|row| row.value).collect();
        values.sort_by(f64::total_cmp);
        let ends = [values.first(), values.last()];
        let ends = ends.map(|v| words::value(v.copied(), self.figure.unit()));
        let noun = capitalized(&words::noun(&self.figure));
        let title = match ends {
            [least, most] if least == most => format!("{noun}: {least} in all environments"),
            [least, most] => format!("{noun}: {least} to {most} across environments"),
        };
        let row = |(i, row): (usize, &EnvironmentResult)| dots::Row {
            label: row.label.clone(),
            estimate: row.estimate(),
            passed: row.passed,
            is_highlighted: i == 0,
        };
        let base = self.base.value.filter(|v| v.is_finite());
        let dots = Dots {
            title,
            subtitle: words::meaning(&self.figure),
            unit: self.figure.unit(),
            x: vocabulary::full_name(&self.figure),
            limits: self.limit.iter().cloned().collect(),
            base: base.map(|v| (v, self.base.label.clone())),
            rows: self.all().enumerate().map(row).collect(),
        };
        let caption = "Each row uses the same settings and seeds under different network conditions. Lines show the 95% CI.";
        dots::plot(format!("robust-{}", words::file_name(&self.figure)), caption, &dots)
    }

    /// Returns a table with one row per environment.
    pub fn table(&self) -> Table {
        let rows = self.all().enumerate().map(|(i, row)| {
            let change = match (row.value, self.base.value) {
                (Some(v), Some(base))
                    if i > 0 && v.is_finite() && base.is_finite() && base > 0.0 =>
                {
                    let percent = (v / base - 1.0) * 100.0;
                    match percent.abs() {
                        small if small < 0.05 => "none".to_owned(),
                        size if percent < 0.0 => format!("−{}%", units::digits(size)),
                        size => format!("+{}%", units::digits(size)),
                    }
                }
                _ => String::new(),
            };
            let value = row.estimate().map_or_else(
                || "no data".into(),
                |e| Cell::estimate(e.value, e.interval, self.figure.unit()),
            );
            vec![row.label.as_str().into(), value, change.into(), Cell::passed(row.passed)]
        });
        Table::new(&["environment", ">value (95% CI)", ">change", ">thresholds"], rows)
    }
}
