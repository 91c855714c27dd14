//! Inverse CDF tables for sampling latency and jitter.
//!
//! A uniform 64-bit word is looked up on a grid that is logarithmic toward both tails. Moving
//! outward from the median, each halving of the remaining probability (an *octave*) has 64 linearly
//! interpolated cells. This keeps the resolution high in the tails, which a uniform grid would
//! truncate, while almost all draws read the same few kilobytes. Beyond a tail probability of 2^-19
//! on either side, quantiles are computed directly, so the tails are unbounded.
//!
//! Quantiles between 0.01% and 99.99% are within 0.1% of the true values (for Pareto exponents of
//! 0.4 and up). Further out, they are as accurate as the formulas. All floating-point operations
//! either come from `libm` or are exactly specified by IEEE 754, so every platform draws the same
//! latencies.

use std::sync::{Arc, LazyLock};

use wavetank_protocol::Nanos;

use crate::plan::{JitterShape, Latency, LatencyShape};

/// Number of bits in a cell's index within its octave.
const CELL_BITS: u32 = 6;
/// Number of tabulated octaves on each side.
const OCTAVES: u32 = 18;
/// The base-2 logarithm of the first tabulated octave. A *tail word* is a random word measured from
/// the nearer end of the distribution, so it is below the midpoint, 2^63. Quantiles for tail words
/// below 2^`MIN_OCTAVE` are computed directly.
const MIN_OCTAVE: u32 = 63 - OCTAVES;
/// Number of grid points per side, including both ends.
const SIDE_POINTS: usize = ((OCTAVES << CELL_BITS) + 1) as usize;
/// Upper bound on latency (36 years), which keeps sums from overflowing.
const MAX_LATENCY: f64 = (1u64 << 60) as f64;
/// The 99th percentile of the standard normal distribution.
const Z99: f64 = 2.326_347_874_040_841;

/// A distribution defined by its quantiles, in nanoseconds. `Jitter` matches netem's tables: `size`
/// times the weighted sum of a normal and a Pareto quantile.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Distribution {
    Uniform { low: f64, width: f64 },
    Normal { mean: f64, sd: f64 },
    LogNormal { median: f64, sigma: f64 },
    Pareto { scale: f64, exponent: f64 },
    Exponential { from: f64, scale: f64 },
    Jitter { size: f64, normal: f64, pareto: f64 },
}

impl Distribution {
    /// Returns the quantile with tail probability `tail` in the lower or upper tail. `tail` must be
    /// in (0, 1/2].
    fn quantile(self, upper: bool, tail: f64) -> f64 {
        self.quantile_at(upper, tail, normal_tail(tail))
    }

    /// Like [`Self::quantile`], given `z`, the [`normal_tail`] of `tail`.
    fn quantile_at(self, upper: bool, tail: f64, z: f64) -> f64 {
        let side = if upper { 1.0 } else { -1.0 };
        match self {
            Self::Uniform { low, width } => low + width * if upper { 1.0 - tail } else { tail },
            Self::Normal { mean, sd } => mean + side * sd * z,
            Self::LogNormal { median, sigma } => median * libm::exp(side * sigma * z),
            Self::Pareto { scale, exponent } => {
                scale * libm::pow(if upper { tail } else { 1.0 - tail }, -1.0 / exponent)
            }
            Self::Exponential { from, scale } => {
                from - scale * if upper { libm::log(tail) } else { libm::log1p(-tail) }
            }
            Self::Jitter { size, normal, pareto } => {
                let above = if upper { tail } else { 1.0 - tail };
                // netem's tables use a Pareto distribution with exponent 3, minus its mean, times
                // 4/3.
                let heavy = (1.0 / libm::cbrt(above) - 1.5) * (4.0 / 3.0);
                let sum = normal * side * z + pareto * heavy;
                // The tables hold 16-bit values scaled by 8192, which clamps them to ±4.
                size * sum.clamp(-4.0, 4.0)
            }
        }
    }
}

/// Returns the z-score above which a normal distribution has probability `tail`.
fn normal_tail(tail: f64) -> f64 {
    // Abramowitz and Stegun 26.2.23, accurate to 4.5e-4. Each Halley iteration triples the number
    // of correct digits.
    let r = libm::sqrt(-2.0 * libm::log(tail));
    let numerator = 2.515_517 + r * (0.802_853 + r * 0.010_328);
    let denominator = 1.0 + r * (1.432_788 + r * (0.189_269 + r * 0.001_308));
    let mut x = numerator / denominator - r;
    for _ in 0..2 {
        let error = 0.5 * libm::erfc(-x * std::f64::consts::FRAC_1_SQRT_2) - tail;
        let step = error * libm::sqrt(std::f64::consts::TAU) * libm::exp(0.5 * x * x);
        x -= step / (1.0 + 0.5 * x * step);
    }
    -x
}

/// The tail probability and z-score of each grid point of one side. Point i is the start of cell
/// i % 64 of octave i / 64, counted from the lowest octave in the table.
static GRID: LazyLock<Vec<(f64, f64)>> = LazyLock::new(|| {
    let point = |i: usize| {
        let octave = (i >> CELL_BITS) as u32 + MIN_OCTAVE;
        let cell = (i & ((1 << CELL_BITS) - 1)) as u64;
        let tail = share((1u64 << octave) + (cell << (octave - CELL_BITS)));
        (tail, normal_tail(tail))
    };
    (0..SIDE_POINTS).map(point).collect()
});

/// A tabulated inverse CDF.
#[derive(Clone, Debug)]
pub(super) struct InverseCdf {
    distribution: Distribution,
    /// The lower half followed by the upper half, each ordered from the tail to the median.
    grid: Arc<[i64]>,
}

impl InverseCdf {
    fn new(distribution: Distribution) -> Self {
        let side = |upper| {
            GRID.iter().map(move |&(tail, z)| clip(distribution.quantile_at(upper, tail, z)))
        };
        Self { distribution, grid: side(false).chain(side(true)).collect() }
    }

    /// Creates a jitter distribution. `size` is the half-width for uniform jitter, and
    /// approximately the standard deviation for other shapes.
    pub(super) fn jitter(shape: JitterShape, size: Nanos) -> Self {
        let size = size as f64;
        Self::new(match shape {
            JitterShape::Uniform => Distribution::Uniform { low: -size, width: 2.0 * size },
            JitterShape::Normal => Distribution::Jitter { size, normal: 1.0, pareto: 0.0 },
            JitterShape::Pareto => Distribution::Jitter { size, normal: 0.0, pareto: 1.0 },
            JitterShape::ParetoNormal => Distribution::Jitter { size, normal: 0.25, pareto: 0.75 },
        })
    }

    /// Returns the quantile at probability `word / 2^64`.
    #[inline]
    pub(super) fn quantile(&self, word: u64) -> i64 {
        let upper = word >> 63;
        let tail = word ^ 0u64.wrapping_sub(upper);
        if tail >> MIN_OCTAVE == 0 {
            return self.computed_quantile(upper == 1, tail);
        }
        let octave = tail.ilog2();
        let mantissa = tail << (64 - octave);
        let cell =
            ((octave - MIN_OCTAVE) << CELL_BITS) as usize + (mantissa >> (64 - CELL_BITS)) as usize;
        let within = mantissa << CELL_BITS;
        let i = upper as usize * SIDE_POINTS + cell;
        let (a, b) = (self.grid[i], self.grid[i + 1]);
        a + ((i128::from(b - a) * i128::from(within)) >> 64) as i64
    }

    #[cold]
    fn computed_quantile(&self, upper: bool, tail: u64) -> i64 {
        clip(self.distribution.quantile(upper, share(tail)))
    }
}

/// Converts a tail word to a probability, which is never 0.
fn share(tail: u64) -> f64 {
    (tail as f64 + 0.5) / 18_446_744_073_709_551_616.0
}

fn clip(value: f64) -> i64 {
    value.round().clamp(-MAX_LATENCY, MAX_LATENCY) as i64
}

/// Samples a link's latency.
#[derive(Clone, Debug)]
pub(super) struct LatencySampler {
    /// Lower bound for every draw. At least 1.
    pub(super) min: Nanos,
    kind: SamplerKind,
}

/// The sampling method. `Uniform` picks one of `values` whole nanoseconds starting at `min`.
/// `Table` holds an empirical CDF as ascending pairs of cumulative probability (scaled by 2^64) and
/// latency.
#[derive(Clone, Debug)]
enum SamplerKind {
    Fixed(Nanos),
    Uniform { min: Nanos, values: u64 },
    InverseCdf(InverseCdf),
    Table(Arc<[(u64, Nanos)]>),
}

impl LatencySampler {
    /// Compiles a latency distribution into a sampler.
    pub(super) fn new(latency: &Latency) -> Self {
        let capped = |span: Nanos| span.min(MAX_LATENCY as Nanos);
        let min = capped(latency.min).max(1);
        let curve = |distribution| SamplerKind::InverseCdf(InverseCdf::new(distribution));
        let kind = match &latency.shape {
            LatencyShape::Fixed(span) => SamplerKind::Fixed(capped(*span).max(min)),
            LatencyShape::Uniform { min: least, max } => {
                let (least, max) = (capped(*least), capped(*max));
                SamplerKind::Uniform { min: least, values: max.saturating_sub(least) + 1 }
            }
            LatencyShape::Normal { mean, sd } => {
                curve(Distribution::Normal { mean: *mean as f64, sd: *sd as f64 })
            }
            LatencyShape::LogNormal { median, p99 } => {
                let median = (*median).max(1) as f64;
                let sigma = libm::log((*p99 as f64 / median).max(1.0)) / Z99;
                curve(Distribution::LogNormal { median, sigma })
            }
            LatencyShape::Pareto { scale, shape } => {
                curve(Distribution::Pareto { scale: *scale as f64, exponent: shape.max(1e-3) })
            }
            LatencyShape::Exponential { mean } => {
                let scale = mean.saturating_sub(min) as f64;
                curve(Distribution::Exponential { from: min as f64, scale })
            }
            LatencyShape::Table(points) => SamplerKind::Table(
                points.iter().map(|&(share, value)| (share.bits(), capped(value))).collect(),
            ),
        };
        Self { min, kind }
    }

    /// Samples a latency. `draw` supplies a random word and is called only when needed.
    #[inline]
    pub(super) fn sample(&self, draw: impl FnOnce() -> u64) -> Nanos {
        match &self.kind {
            SamplerKind::Fixed(span) => *span,
            SamplerKind::InverseCdf(curve) => curve.quantile(draw()).max(self.min as i64) as Nanos,
            SamplerKind::Uniform { min, values } => {
                (min + ((u128::from(draw()) * u128::from(*values)) >> 64) as u64).max(self.min)
            }
            SamplerKind::Table(points) => interpolate(points, draw()).max(self.min),
        }
    }

    /// Returns the median latency.
    pub(super) fn median(&self) -> Nanos {
        self.sample(|| 1 << 63)
    }

    /// Returns the minimum latency that can be drawn.
    pub(super) fn least(&self) -> Nanos {
        self.sample(|| 0)
    }
}

/// Returns the quantile of an empirical CDF at probability `word / 2^64`. The result is constant up
/// to the first point and linearly interpolated between points.
fn interpolate(points: &[(u64, Nanos)], word: u64) -> Nanos {
    let i = points.partition_point(|&(share, _)| share < word);
    match (points.get(i.wrapping_sub(1)), points.get(i)) {
        (Some(&(s0, v0)), Some(&(s1, v1))) => {
            let rise = u128::from(v1.saturating_sub(v0)) * u128::from(word - s0);
            v0 + (rise / u128::from(s1 - s0)) as u64
        }
        (None, Some(&(_, v))) | (Some(&(_, v)), None) => v,
        (None, None) => 1,
    }
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::rng::{Probability, RngKeys};

    use super::*;

    const MS: Nanos = 1_000_000;
    /// Pairs of a probability and its standard normal quantile.
    const NORMAL: [(f64, f64); 7] = [
        (0.0001, -3.719_016_485_455_709),
        (0.01, -2.326_347_874_040_841),
        (0.25, -0.674_489_750_196_082),
        (0.5, 0.0),
        (0.9, 1.281_551_565_544_6),
        (0.99, 2.326_347_874_040_841),
        (0.9999, 3.719_016_485_455_681),
    ];

    fn word(share: f64) -> u64 {
        Probability::from_share(share).bits()
    }

    fn sampler(min: Nanos, shape: LatencyShape) -> LatencySampler {
        LatencySampler::new(&Latency { min, shape })
    }

    fn check(shape: &LatencyShape, share: f64, expected: f64) {
        let got = sampler(1, shape.clone()).sample(|| word(share)) as f64;
        assert!(
            (got / expected - 1.0).abs() < 1e-3,
            "{shape:?} at {share}: expected {expected}, got {got}"
        );
    }

    #[test]
    fn quantiles_are_accurate_to_one_part_in_a_thousand() {
        for (share, z) in NORMAL {
            let normal = LatencyShape::Normal { mean: 10 * MS, sd: 2 * MS };
            check(&normal, share, 1e7 + 2e6 * z);
            for ratio in [1, 3, 30, 300] {
                let shape = LatencyShape::LogNormal { median: 5 * MS, p99: 5 * ratio * MS };
                check(&shape, share, 5e6 * libm::pow(ratio as f64, z / Z99));
            }
        }
        for share in [0.0001, 0.01, 0.3, 0.5, 0.7, 0.77, 0.9, 0.99, 0.999, 0.9999, 0.999_999] {
            for exponent in [0.4, 1.16, 3.0] {
                let shape = LatencyShape::Pareto { scale: MS, shape: exponent };
                let expected = 1e6 * libm::pow(1.0 - share, -1.0 / exponent);
                if expected < MAX_LATENCY / 4.0 {
                    check(&shape, share, expected);
                }
            }
            let scale = 1e8;
            let expected = 1.0 - scale * libm::log1p(-share);
            check(&LatencyShape::Exponential { mean: 100 * MS + 1 }, share, expected);
        }
    }

    #[test]
    fn quantiles_between_grid_points_are_accurate_and_ascending() {
        let distributions = [
            Distribution::LogNormal { median: 1e9, sigma: 2.0 },
            Distribution::Pareto { scale: 1e8, exponent: 0.5 },
            Distribution::Exponential { from: 0.0, scale: 1e9 },
        ];
        for distribution in distributions {
            let curve = InverseCdf::new(distribution);
            let mut last = i64::MIN;
            for i in 1..20_000u64 {
                // Probabilities from 0.005% to 99.995%.
                let word = i * (u64::MAX / 20_000);
                let got = curve.quantile(word);
                let upper = word >> 63 == 1;
                let truth = distribution.quantile(upper, share(if upper { !word } else { word }));
                assert!(
                    (got as f64 / truth - 1.0).abs() < 1e-3,
                    "{distribution:?} {i}: expected {truth}, got {got}"
                );
                assert!(got >= last);
                last = got;
            }
        }
    }

    #[test]
    fn the_tail_continues_beyond_the_table() {
        let curve = InverseCdf::new(Distribution::Pareto { scale: 1000.0, exponent: 2.0 });
        for bits in [44, 30, 10] {
            let share = share(1 << bits);
            let expected = 1000.0 / libm::sqrt(share);
            let got = curve.quantile(!(1u64 << bits)) as f64;
            assert!((got / expected - 1.0).abs() < 1e-9, "{got} {expected}");
        }
        assert_eq!(
            InverseCdf::new(Distribution::Pareto { scale: 1e9, exponent: 0.1 }).quantile(u64::MAX),
            1 << 60
        );
    }

    #[test]
    fn every_latency_distribution_respects_its_minimum() {
        let shapes = [
            (LatencyShape::Fixed(3), 100),
            (LatencyShape::Fixed(300), 300),
            (LatencyShape::Uniform { min: 10, max: 5000 }, 100),
            (LatencyShape::Normal { mean: 1000, sd: 5000 }, 100),
            (LatencyShape::LogNormal { median: 1000, p99: 90_000 }, 100),
            (LatencyShape::Pareto { scale: 400, shape: 1.0 }, 400),
            (LatencyShape::Exponential { mean: 1000 }, 100),
            (LatencyShape::Table(vec![(Probability::ONE, 7)]), 100),
        ];
        let keys = RngKeys::new(1);
        for (shape, least) in shapes {
            let sampler = sampler(100, shape);
            assert_eq!(sampler.least(), least, "{sampler:?}");
            assert!((0..1000).all(|i| sampler.sample(|| keys.draw(0, i)) >= least));
        }
        assert_eq!(sampler(0, LatencyShape::Fixed(0)).least(), 1);
    }

    #[test]
    fn uniform_latencies_include_both_endpoints() {
        let sampler = sampler(1, LatencyShape::Uniform { min: 10, max: 12 });
        assert_eq!([0, u64::MAX / 2, u64::MAX].map(|w| sampler.sample(|| w)), [10, 11, 12]);
    }

    #[test]
    fn a_latency_table_interpolates_linearly() {
        let points = [(0.5, 100), (0.75, 200), (1.0, 1000)];
        let points = points.map(|(share, at)| (Probability::from_share(share), at)).to_vec();
        let sampler = sampler(1, LatencyShape::Table(points));
        for (share, expected) in [(0.0, 100), (0.5, 100), (0.625, 150), (0.75, 200), (0.875, 600)] {
            assert_eq!(sampler.sample(|| word(share)), expected);
        }
    }

    #[test]
    fn jitter_distributions_match_netem() {
        let cases = [
            (JitterShape::Uniform, 0.5, 0.0),
            (JitterShape::Uniform, 0.75, 0.5),
            (JitterShape::Normal, 0.9, 1.281_551_565_5),
            (JitterShape::Normal, 0.999_999, 4.0),
            (JitterShape::Pareto, 0.875, (2.0 - 1.5) * 4.0 / 3.0),
            (JitterShape::Pareto, 0.9999, 4.0),
            (JitterShape::ParetoNormal, 0.5, 0.75 * (1.259_921_05 - 1.5) * 4.0 / 3.0),
        ];
        for (shape, share, expected) in cases {
            let got = InverseCdf::jitter(shape, 1_000_000).quantile(word(share)) as f64 / 1e6;
            assert!(
                (got - expected).abs() < 1e-3,
                "{shape:?} at {share}: expected {expected}, got {got}"
            );
        }
    }
}
