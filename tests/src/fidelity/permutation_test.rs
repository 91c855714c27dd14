//! A max-T permutation test across all rows of a table (Westfall and Young, 1993).
//!
//! If the simulator is accurate, the measured and simulated clusters in a cell come from the same
//! distribution, so their labels are exchangeable. The test repeatedly shuffles the labels within
//! each cell and records the largest standardized difference. The table fails if its own largest
//! difference exceeds that of 99% of the shuffles. An accurate simulator therefore fails 1% of the
//! time, regardless of the number of rows or their correlation.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::rng::{Rng, RngKeys};

/// One cluster's results, keyed by statistic. Statistics with no value are omitted.
pub type Measurements = BTreeMap<String, f64>;

/// Probability that an accurate simulator fails the test.
const SIGNIFICANCE_LEVEL: f64 = 0.01;
/// Number of shuffles.
const SHUFFLES: u64 = 2000;

/// The clusters in one cell, with the measured clusters first.
#[derive(Clone, Debug)]
pub struct Clusters {
    /// The results of each cluster.
    pub found: Vec<Measurements>,
    /// Number of measured clusters.
    pub measured: usize,
}

/// The result of the test for a table.
#[derive(Clone, Debug)]
pub struct Judgement {
    /// The measured minus the simulated mean for each cell and statistic, in standard errors.
    pub differences: Vec<Measurements>,
    /// The largest difference that passes at the 1% significance level.
    pub critical_value: f64,
    /// Fraction of shuffles whose largest difference is at least the observed one.
    pub p_value: f64,
}

impl Judgement {
    /// Returns whether all differences in the table are consistent with chance.
    pub fn holds(&self) -> bool {
        self.p_value >= SIGNIFICANCE_LEVEL
    }
}

impl std::fmt::Display for Judgement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(
            f,
            "Permutation test across all rows: p = {:.3}. The comparison fails if p < 0.01 (|z| > {:.1}).",
            self.p_value, self.critical_value
        )
    }
}

/// The values of one statistic in a cell, each with its cluster index.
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

    /// Returns the difference in means for these labels, in pooled standard errors.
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

/// Returns the mean and standard deviation.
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
        let measured = clusters.found.iter().take(clusters.measured);
        let measures: BTreeSet<&String> = measured.flat_map(BTreeMap::keys).collect();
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
            // The second statistic is proportional to the first. The third is rare but large.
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

    /// Tables drawn from one distribution rarely fail, and one shifted cell among many is detected.
    #[test]
    fn random_variation_passes_and_a_shift_fails() {
        let mut rng = RngKeys::new(7).stream(0);
        let mut failed = 0;
        for _ in 0..40 {
            let cells: Vec<Clusters> = (0..6).map(|_| clusters(&mut rng, 8, 30, 0.0)).collect();
            failed += usize::from(!judge(&cells).holds());
        }
        assert!(failed <= 3, "{failed} of 40 unshifted tables failed");
        let mut cells: Vec<Clusters> = (0..6).map(|_| clusters(&mut rng, 8, 30, 0.0)).collect();
        cells.push(clusters(&mut rng, 8, 30, 700.0));
        let judgement = judge(&cells);
        assert!(!judgement.holds());
        assert!(judgement.differences[6]["a"] > judgement.critical_value);
    }
}
