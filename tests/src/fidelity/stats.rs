//! Summary statistics for samples in milliseconds.

/// Returns a linearly interpolated quantile, or NaN if there are no samples.
pub fn quantile(sorted: &[f64], share: f64) -> f64 {
    let Some(last) = sorted.len().checked_sub(1) else { return f64::NAN };
    let position = share * last as f64;
    let below = position as usize;
    let above = (below + 1).min(last);
    sorted[below] + (position - below as f64) * (sorted[above] - sorted[below])
}

/// Returns the `Some` values in ascending order.
pub fn sorted(values: impl IntoIterator<Item = Option<f64>>) -> Vec<f64> {
    let mut values: Vec<f64> = values.into_iter().flatten().collect();
    values.sort_by(f64::total_cmp);
    values
}

/// Returns the Kolmogorov-Smirnov distance between two empirical distributions.
pub fn ks_distance(ours: &[f64], theirs: &[f64]) -> f64 {
    let (mut i, mut j, mut greatest) = (0, 0, 0.0f64);
    while i < ours.len() && j < theirs.len() {
        let value = ours[i].min(theirs[j]);
        while i < ours.len() && ours[i] <= value {
            i += 1;
        }
        while j < theirs.len() && theirs[j] <= value {
            j += 1;
        }
        let gap = i as f64 / ours.len() as f64 - j as f64 / theirs.len() as f64;
        greatest = greatest.max(gap.abs());
    }
    greatest
}

/// Returns the arithmetic mean.
pub fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

/// Returns the sample standard deviation.
pub fn deviation(values: &[f64]) -> f64 {
    let mean = mean(values);
    let squares: f64 = values.iter().map(|v| (v - mean) * (v - mean)).sum();
    (squares / (values.len() as f64 - 1.0)).sqrt()
}

/// Returns the time to reach the fraction `share` of the nodes, or `None` if it was never reached.
pub fn quantile_time(times: &[Option<f64>], share: f64) -> Option<f64> {
    let sorted = sorted(times.iter().copied());
    let wanted = (times.len() as f64 * share).ceil() as usize;
    sorted.get(wanted.max(1) - 1).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_and_ks_distances_are_correct() {
        let a = [1.0, 2.0, 3.0, 4.0];
        assert_eq!((quantile(&a, 0.5), quantile(&a, 0.0), quantile(&a, 1.0)), (2.5, 1.0, 4.0));
        assert_eq!(ks_distance(&a, &a), 0.0);
        assert_eq!(ks_distance(&a, &[5.0]), 1.0);
        assert_eq!(ks_distance(&[1.0, 3.0], &[2.0, 4.0]), 0.5);
    }

    #[test]
    fn quantile_time_is_the_arrival_that_reaches_the_fraction() {
        let times = [Some(4.0), Some(1.0), None, Some(2.0)];
        assert_eq!(quantile_time(&times, 0.5), Some(2.0));
        assert_eq!(quantile_time(&times, 0.6), Some(4.0));
        assert_eq!(quantile_time(&times, 1.0), None);
        assert_eq!(quantile_time(&times, 0.0), Some(1.0));
    }
}
