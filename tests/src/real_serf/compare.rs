//! Compares the measured steps with the simulated ones.

use std::fmt::Write as _;

use super::{record::Record, schedule::STEPS, simulated};
use crate::fidelity::{permutation_test::Judgement, stats, table};

/// One column of one step.
#[derive(Clone, Debug)]
pub struct Row {
    /// Name of the step.
    pub step: &'static str,
    /// Name of the column.
    pub column: &'static str,
    /// The measured times in trial order, excluding trials with no value.
    pub measured: Vec<f64>,
    /// Number of measured trials with no value.
    pub missing: usize,
    /// The p1, p50 and p99 of the simulated times.
    pub simulated: [f64; 3],
    /// Fraction of simulated trials with no value.
    pub simulated_missing: f64,
    /// Number of measured times between the simulated p1 and p99.
    pub inside: usize,
    /// Median of the measured times.
    pub median: f64,
    /// The median of each simulated run. The measured median should fit this distribution.
    pub medians: Vec<f64>,
}

/// Returns a row for each column of each step.
pub fn rows(measured: &Record, simulated: &[Record]) -> Vec<Row> {
    let mut rows = Vec::new();
    for step in STEPS {
        for (i, column) in step.columns.iter().copied().enumerate() {
            let of = |record: &Record| -> Vec<Option<f64>> {
                let case = record.cases.get(step.name);
                case.map_or_else(Vec::new, |c| c.clusters.iter().flatten().map(|t| t[i]).collect())
            };
            let samples = of(measured);
            let values: Vec<f64> = samples.iter().flatten().copied().collect();
            let pooled: Vec<Option<f64>> = simulated.iter().flat_map(&of).collect();
            let sorted = stats::sorted(pooled.iter().copied());
            let percentiles = [0.01, 0.5, 0.99].map(|p| stats::quantile(&sorted, p));
            let median = |values: Vec<Option<f64>>| stats::quantile(&stats::sorted(values), 0.5);
            let medians = simulated.iter().map(|r| median(of(r))).collect();
            let inside = values.iter().filter(|v| percentiles[0] <= **v && **v <= percentiles[2]);
            rows.push(Row {
                step: step.name,
                column,
                inside: inside.count(),
                missing: samples.len() - values.len(),
                measured: values,
                simulated: percentiles,
                simulated_missing: (pooled.len() - sorted.len()) as f64
                    / pooled.len().max(1) as f64,
                median: median(samples),
                medians,
            });
        }
    }
    rows
}

impl Row {
    fn name(&self) -> String {
        format!("{} {}, p50", self.step, self.column)
    }
}

/// Converts the medians to rows of the fidelity table.
pub fn medians(rows: &[Row]) -> Vec<table::Row> {
    let row = |row: &Row| {
        table::Row::from_draws("serf-steps-n16", row.name(), row.median, row.medians.clone())
    };
    rows.iter().map(row).collect()
}

/// Returns fidelity rows for the recorded 16-agent measurement.
pub fn recorded_medians(replicate_count: u64) -> Vec<table::Row> {
    let text = include_str!("../../data/real-serf-16.json");
    let measured: Record = serde_json::from_str(text).expect("the record is valid JSON");
    let runs = simulated::runs(measured.delay_us, measured.handler_us, replicate_count);
    let runs = runs.unwrap_or_else(|e| panic!("{e}"));
    medians(&rows(&measured, &runs))
}

/// Formats the table as Markdown.
pub fn markdown(rows: &[Row], judgement: &Judgement) -> String {
    let mut text = String::from(
        "| step | time to (ms) | measured | simulated p1 | p50 | p99 | inside | median |\n\
         |---|---|---|---:|---:|---:|---:|---|\n",
    );
    for row in rows {
        let mut measured: Vec<String> = row.measured.iter().map(|v| format!("{v:.0}")).collect();
        if row.missing > 0 {
            measured.push(format!("{} not reached", row.missing));
        }
        let z = judgement.differences[0].get(&row.name()).copied().unwrap_or_default();
        let [low, middle, high] = row.simulated;
        let never = if row.simulated_missing > 0.0 {
            format!(" ({:.1}% not reached)", row.simulated_missing * 100.0)
        } else {
            String::new()
        };
        let flag = if z.abs() <= judgement.critical_value { "" } else { " **FAIL**" };
        let _ = writeln!(
            text,
            "| {} | {} | {} | {low:.0} | {middle:.0} | {high:.0}{never} | {} of {} | z {z:+.2}{flag} |",
            row.step,
            row.column,
            measured.join(" "),
            row.inside,
            row.measured.len() + row.missing,
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The recorded file round-trips, its steps can be simulated, and a wrong simulation is
    /// detected.
    #[test]
    fn the_recorded_measurement_can_be_compared_with_a_simulation() {
        let text = include_str!("../../data/real-serf-16.json");
        let measured: Record = serde_json::from_str(text).expect("the record is valid JSON");
        assert_eq!(measured.json(), text);
        let runs = simulated::runs(measured.delay_us, measured.handler_us, 8).expect("runs");
        let good = rows(&measured, &runs);
        assert_eq!(good.len(), STEPS.iter().map(|s| s.columns.len()).sum::<usize>());
        assert!(good.iter().all(|r| r.simulated[1] > 0.0 && r.simulated_missing < 0.1));
        // Detecting a difference at the 1% significance level takes more than 100 runs.
        let slow = simulated::runs(200_000, measured.handler_us, 120).expect("runs");
        assert!(!table::judge(&medians(&rows(&measured, &slow))).holds());
    }
}
