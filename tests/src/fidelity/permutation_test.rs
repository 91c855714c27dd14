//! One statistical test for many rows at once: a permutation test of the greatest difference.
//!
//! If the simulator is right, measured and simulated clusters of a cell are draws from the same
//! distribution, and the label "measured" could as well be on others. So the labels are shuffled
//! many times within each cell, and each time the greatest of all standardised differences is
//! recorded. The table fails if its own greatest difference is beyond that of 99 of 100 shuffles.
//! So one right table in a hundred fails by chance, however many rows it has and however these are
//! correlated (Westfall and Young 1993, max T).

use std::collections::BTreeMap;

use wavetank_protocol::rng::{Rng, RngKeys};

/// The results of one cluster, by name of the measure. A measure that was never reached is missing.
pub type Measurements = BTreeMap<String, f64>;

/// Probability that a right simulator fails.
const SIGNIFICANCE_LEVEL: f64 = 0.01;
/// Number of shuffles.
const SHUFFLES: u64 = 2000;

/// Clusters of one cell: the measured ones first.
#[derive(Clone, Debug)]
pub struct Clusters {
    /// The results of each cluster.
    pub found: Vec<Measurements>,
    /// Number of measured ones.
    pub measured: usize,
}

/// The result of the test for a table.
#[derive(Clone, Debug)]
pub struct Judgement {
    /// For each cell, by measure: measured less simulated, in standard errors.
    pub differences: Vec<Measurements>,
    /// If the simulator is right, the greatest difference exceeds this in one table of a hundred.
    pub critical_value: f64,
    /// Share of shuffles with a difference as great as the table's greatest.
    pub p_value: f64,
}

impl Judgement {
    /// Whether the differences of the whole table can be due to chance.
    pub fn holds(&self) -> bool {
        self.p_value >= SIGNIFICANCE_LEVEL
    }
}

impl std::fmt::Display for Judgement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(
            f,
            "Of tables like this one, {:.0} of 100 have a greatest difference as great as this one's if the \
             simulator is right; under 1 it fails (|z| beyond {:.1}).",
            self.p_value * 100.0,
            self.critical_value
        )
    }
}

/// One measure of a cell: values, with the index of their cluster.
struct Column {
    values: Vec<(usize, f64)>,
    mean: f64,
    deviation: f64,
}

impl Column {
    fn new(clusters: &Clusters, measure: &str) -> Self {
        let found = clusters.found.iter().enumerate();
        let values: Vec<(usize, f64)> =
            found.filter_map(|(i, f)| Some((i, *f.get(measure)?))).collect();
        let (mean, deviation) = moments(values.iter().map(|v| v.1));
        Self { values, mean, deviation }
    }

    /// The difference of the means for these labels, in standard errors from all values together.
    fn difference(&self, is_measured: &[bool]) -> f64 {
        let n = self.values.len() as f64;
        let measured = self.values.iter().filter(|v| is_measured[v.0]);
        let (count, sum) = measured.fold((0.0, 0.0), |(n, sum), v| (n + 1.0, sum + v.1));
        if count == 0.0 || count == n || self.deviation.is_nan() || self.deviation == 0.0 {
            return 0.0;
        }
        let simulated = (self.mean * n - sum) / (n - count);
        (sum / count - simulated) / (self.deviation * (1.0 / count + 1.0 / (n - count)).sqrt())
    }
}

/// Mean and standard deviation.
pub fn moments(values: impl Iterator<Item = f64> + Clone) -> (f64, f64) {
    let n = values.clone().count() as f64;
    let mean = values.clone().sum::<f64>() / n;
    let squares: f64 = values.map(|v| (v - mean) * (v - mean)).sum();
    (mean, (squares / (n - 1.0)).sqrt())
}

/// Tests all cells together.
pub fn judge(cells: &[Clusters]) -> Judgement {
    let mut rng = RngKeys::new(1).stream(0);
    let mut greatest = vec![0.0f64; SHUFFLES as usize];
    let mut differences = Vec::new();
    let mut max_difference = 0.0f64;
    for clusters in cells {
        let measures: Vec<&String> =
            clusters.found.first().map_or(Vec::new(), |f| f.keys().collect());
        let columns: Vec<Column> = measures.iter().map(|m| Column::new(clusters, m)).collect();
        let mut labels: Vec<bool> =
            (0..clusters.found.len()).map(|i| i < clusters.measured).collect();
        let here: Measurements = measures
            .iter()
            .zip(&columns)
            .map(|(m, column)| ((*m).clone(), column.difference(&labels)))
            .collect();
        max_difference = here.values().fold(max_difference, |max, d| max.max(d.abs()));
        differences.push(here);
        for greatest in &mut greatest {
            for i in (1..labels.len()).rev() {
                labels.swap(i, rng.below(i as u32 + 1) as usize);
            }
            *greatest = columns.iter().fold(*greatest, |g, c| g.max(c.difference(&labels).abs()));
        }
    }
    let beyond = greatest.iter().filter(|g| **g >= max_difference).count();
    greatest.sort_by(f64::total_cmp);
    let bound = greatest[((1.0 - SIGNIFICANCE_LEVEL) * SHUFFLES as f64) as usize];
    Judgement { differences, critical_value: bound, p_value: beyond as f64 / SHUFFLES as f64 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clusters(rng: &mut impl Rng, measured: usize, simulated: usize, shift: f64) -> Clusters {
        let mut found = Vec::new();
        for i in 0..measured + simulated {
            let shift = if i < measured { shift } else { 0.0 };
            // The second measure follows the first; the third is rare and great.
            let value = f64::from(rng.below(1000)) + shift;
            let rare = if rng.below(50) == 0 { 500.0 } else { 0.0 };
            found.push(
                [("a", value), ("b", 3.0 * value), ("c", rare)]
                    .map(|(k, v)| (k.to_owned(), v))
                    .into(),
            );
        }
        Clusters { found, measured }
    }

    /// Tables from one distribution fail rarely enough, and one wrong cell is found among many.
    #[test]
    fn chance_passes_and_a_shift_does_not() {
        let mut rng = RngKeys::new(7).stream(0);
        let mut failed = 0;
        for _ in 0..40 {
            let cells: Vec<Clusters> = (0..6).map(|_| clusters(&mut rng, 8, 30, 0.0)).collect();
            failed += usize::from(!judge(&cells).holds());
        }
        assert!(failed <= 3, "{failed} of 40 right tables failed");
        let mut cells: Vec<Clusters> = (0..6).map(|_| clusters(&mut rng, 8, 30, 0.0)).collect();
        cells.push(clusters(&mut rng, 8, 30, 700.0));
        let judgement = judge(&cells);
        assert!(!judgement.holds());
        assert!(judgement.differences[6]["a"] > judgement.critical_value);
    }
}
