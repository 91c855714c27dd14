//! The table that compares measurements with their simulation.

use std::fmt::Write as _;

use super::{
    permutation_test::{self, Clusters, Judgement},
    stats,
};

/// A measured statistic and its simulated counterpart.
#[derive(Clone, Debug)]
pub struct Row {
    /// The measured case.
    pub case: String,
    /// Name of the statistic.
    pub statistic: String,
    /// The measured value.
    pub measured: f64,
    /// The 95% CI of a measured proportion.
    pub interval: Option<[f64; 2]>,
    /// The mean across simulated replicates.
    pub mean: f64,
    /// The standard deviation across simulated replicates.
    pub deviation: f64,
    /// How the measured and simulated values are compared.
    pub criterion: Criterion,
}

impl Row {
    /// Creates a row that tests `measured` against the distribution of `draws`, which must be in
    /// replicate order.
    pub fn from_draws(case: &str, statistic: String, measured: f64, draws: Vec<f64>) -> Self {
        let present: Vec<f64> = draws.iter().copied().filter(|v| !v.is_nan()).collect();
        let (mean, deviation) = (stats::mean(&present), stats::deviation(&present));
        let (case, criterion) = (case.to_owned(), Criterion::Distribution(draws));
        Self { case, statistic, measured, interval: None, mean, deviation, criterion }
    }
}

/// How a measured value is compared with the simulated ones.
#[derive(Clone, Debug)]
pub enum Criterion {
    /// Compare with this distribution, using a permutation test across all such rows.
    Distribution(Vec<f64>),
    /// Compare by relative difference. Contains the difference and the tolerance.
    Relative(f64, f64),
    /// Require equal values. Contains whether they are equal.
    Exact(bool),
    /// Not compared, because the conditions of the measurement are not known exactly.
    None,
}

impl Criterion {
    /// Returns whether the row passes, ignoring the permutation test.
    fn holds(&self) -> bool {
        match self {
            Self::Relative(difference, most) => difference.abs() <= *most,
            Self::Exact(same) => *same,
            Self::Distribution(_) | Self::None => true,
        }
    }
}

/// Applies the permutation test to all rows with a distribution.
pub fn judge(rows: &[Row]) -> Judgement {
    let cases: Vec<Clusters> = rows
        .chunk_by(|a, b| a.case == b.case)
        .map(|case| {
            let mut found = Vec::new();
            for row in case {
                let Criterion::Distribution(draws) = &row.criterion else { continue };
                found.resize_with(
                    found.len().max(draws.len() + 1),
                    permutation_test::Measurements::new,
                );
                for (found, value) in found.iter_mut().zip([row.measured].iter().chain(draws)) {
                    if !value.is_nan() {
                        found.insert(row.statistic.clone(), *value);
                    }
                }
            }
            Clusters { found, measured: 1 }
        })
        .collect();
    permutation_test::judge(&cases)
}

/// Returns whether all rows pass.
pub fn holds(rows: &[Row], judgement: &Judgement) -> bool {
    judgement.holds() && rows.iter().all(|row| row.criterion.holds())
}

/// Formats the table as Markdown.
pub fn markdown(rows: &[Row], judgement: &Judgement) -> String {
    let mut text = String::from(
        "| case | statistic | measured | simulated | SD | result |\n|---|---|---:|---:|---:|---|\n",
    );
    let cases = rows.chunk_by(|a, b| a.case == b.case).zip(&judgement.differences);
    for (row, differences) in cases.flat_map(|(rows, d)| rows.iter().map(move |row| (row, d))) {
        let z = differences.get(&row.statistic).copied().unwrap_or_default();
        let verdict = match &row.criterion {
            Criterion::Distribution(_) => format!("z {z:+.2}"),
            Criterion::Relative(d, most) => {
                format!("{:+.2}% (limit {:.0}%)", d * 100.0, most * 100.0)
            }
            Criterion::Exact(true) => "same".to_owned(),
            Criterion::Exact(false) => "DIFFERENT".to_owned(),
            Criterion::None => "not compared".to_owned(),
        };
        let flag = if row.criterion.holds() && z.abs() <= judgement.critical_value {
            ""
        } else {
            " **FAIL**"
        };
        let interval = row.interval.map(|ends| ends.map(number));
        let interval =
            interval.map_or_else(String::new, |[low, high]| format!(" ({low} to {high})"));
        let _ = writeln!(
            text,
            "| {} | {} | {}{interval} | {} | {} | {verdict}{flag} |",
            row.case,
            row.statistic,
            number(row.measured),
            number(row.mean),
            number(row.deviation)
        );
    }
    text
}

/// Formats a value with about three significant digits.
pub fn number(value: f64) -> String {
    match value.abs() {
        v if v.is_nan() => "–".to_owned(),
        v if v >= 100.0 => format!("{value:.0}"),
        v if v >= 10.0 => format!("{value:.1}"),
        v if v >= 1.0 => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    }
}
