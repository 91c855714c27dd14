//! Treats curves as step functions, so that several runs can be sampled at the same times.

use wavetank_protocol::Nanos;

/// The value of a curve at a time; 0 before its first point.
pub(super) fn at(points: &[(Nanos, f64)], time: f64) -> f64 {
    let next = points.partition_point(|p| p.0 as f64 <= time);
    if next == 0 { 0.0 } else { points[next - 1].1 }
}

/// Iterates over the steps of a curve that ends at `end`, as start, end and value.
pub(super) fn periods(
    points: &[(Nanos, f64)],
    end: Nanos,
) -> impl Iterator<Item = (Nanos, Nanos, f64)> {
    let ends = points.iter().skip(1).map(|point| point.0).chain([end]);
    points.iter().zip(ends).map(|(&(from, value), to)| (from, to, value))
}

/// Returns the maximal periods in which a curve that ends at `end` is not 0.
pub(super) fn nonzero(points: &[(Nanos, f64)], end: Nanos) -> Vec<(Nanos, Nanos)> {
    let mut found: Vec<(Nanos, Nanos)> = Vec::new();
    for (from, to, _) in periods(points, end).filter(|&(from, to, value)| value != 0.0 && from < to)
    {
        match found.last_mut() {
            Some(last) if last.1 == from => last.1 = to,
            _ => found.push((from, to)),
        }
    }
    found
}

/// The statistics of a curve over one time interval.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Bin {
    /// Mean over time.
    pub mean: f64,
    /// The minimum value.
    pub min: f64,
    /// The maximum value.
    pub max: f64,
}

/// Divides `0 .. end` into `count` equal bins. Before the first point the curve has
/// the value of that point, as a converged cluster does not begin at 0.
pub(super) fn bins(points: &[(Nanos, f64)], end: f64, count: usize) -> Vec<Bin> {
    let width = end / count as f64;
    (0..count)
        .map(|i| {
            let (from, to) = (i as f64 * width, (i + 1) as f64 * width);
            let early = points.first().filter(|p| p.0 as f64 > from);
            let mut value = early.map_or_else(|| at(points, from), |p| p.1);
            let mut bin = Bin { mean: 0.0, min: value, max: value };
            let mut since = from;
            let first = points.partition_point(|p| p.0 as f64 <= from);
            for (time, next) in points[first..].iter().take_while(|p| (p.0 as f64) < to) {
                bin.mean += value * (*time as f64 - since);
                (value, since) = (*next, *time as f64);
                bin.min = bin.min.min(value);
                bin.max = bin.max.max(value);
            }
            bin.mean = (bin.mean + value * (to - since)) / width;
            bin
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stats::quantile;

    #[test]
    fn a_step_keeps_its_value_until_the_next_point() {
        let points = [(10, 2.0), (30, 6.0)];
        assert_eq!(
            [0.0, 10.0, 29.0, 30.0, 99.0].map(|t| at(&points, t)),
            [0.0, 2.0, 2.0, 6.0, 6.0]
        );
        let bins = bins(&points, 40.0, 2);
        assert_eq!(
            bins,
            [Bin { mean: 2.0, min: 2.0, max: 2.0 }, Bin { mean: 4.0, min: 2.0, max: 6.0 }]
        );
    }

    #[test]
    fn quantiles_interpolate_linearly() {
        assert_eq!(quantile(&[1.0, 2.0, 4.0], 0.5), 2.0);
        assert_eq!(quantile(&[1.0, 2.0, 4.0], 0.75), 3.0);
        assert_eq!(quantile(&[], 0.5), 0.0);
    }

    #[test]
    fn a_median_below_infinite_values_is_finite() {
        let never = f64::INFINITY;
        assert_eq!(quantile(&[1.0, 2.0, never], 0.5), 2.0);
        assert_eq!(quantile(&[1.0, never, never], 0.5), never);
        assert_eq!(quantile(&[1.0, never], 0.5), never);
    }
}
