//! How a figure depends on its environment: it is measured again with more or less loss and
//! latency.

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

/// A figure under changes of the environment.
#[derive(Clone, Debug, PartialEq)]
pub struct RobustnessTable {
    /// What is measured.
    pub figure: Figure,
    /// In the given environment.
    pub base: EnvironmentResult,
    /// The value and the expression of the threshold on the figure, if there is one.
    pub limit: Option<(f64, String)>,
    /// In changed environments.
    pub rows: Vec<EnvironmentResult>,
}

/// The figure in one environment.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EnvironmentResult {
    /// What was changed: `loss doubled`.
    pub label: String,
    /// Infinite if what is measured never happened; `None` without samples.
    pub value: Option<f64>,
    /// Its 95 % interval.
    pub interval: [Option<f64>; 2],
    /// Whether all thresholds hold there; `None` without thresholds.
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

    /// A plot with a dot for each environment, and a line for the given one; `None` without values.
    pub fn plot(&self) -> Option<Plot> {
        let mut values: Vec<f64> = self.all().filter_map(|row| row.value).collect();
        values.sort_by(f64::total_cmp);
        let ends = [values.first(), values.last()];
        let ends = ends.map(|v| words::value(v.copied(), self.figure.unit()));
        let noun = capitalized(&words::noun(&self.figure));
        let title = match ends {
            [least, most] if least == most => format!("{noun} stays {least} in other environments"),
            [least, most] => format!("{noun} is {least} to {most} in other environments"),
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
        let caption =
            "The same settings and seeds in changed environments; lines are 95 % intervals.";
        dots::plot(format!("robust-{}", words::file_name(&self.figure)), caption, &dots)
    }

    /// A row for each environment.
    pub fn table(&self) -> Table {
        let rows = self.all().enumerate().map(|(i, row)| {
            let change = match (row.value, self.base.value) {
                (Some(v), Some(base))
                    if i > 0 && v.is_finite() && base.is_finite() && base > 0.0 =>
                {
                    let percent = (v / base - 1.0) * 100.0;
                    match percent.abs() {
                        small if small < 0.05 => "none".to_owned(),
                        size if percent < 0.0 => format!("−{} %", units::digits(size)),
                        size => format!("+{} %", units::digits(size)),
                    }
                }
                _ => String::new(),
            };
            let value = row.estimate().map_or_else(
                || "no samples".into(),
                |e| Cell::estimate(e.value, e.interval, self.figure.unit()),
            );
            vec![row.label.as_str().into(), value, change.into(), Cell::passed(row.passed)]
        });
        Table::new(&["environment", ">value (95 %)", ">change", ">thresholds"], rows)
    }
}
