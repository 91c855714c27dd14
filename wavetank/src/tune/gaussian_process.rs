//! Gaussian process regression.
//!
//! The kernel is the sum of three parts: a linear kernel, because log metrics are nearly linear in
//! the positions of intervals and multipliers; a rational quadratic kernel per knob; and a joint
//! kernel over all knobs. The joint kernel's variance and length scales are chosen by maximum
//! likelihood. A rational quadratic kernel, 1 / (1 + d^2), needs only division, so every machine
//! computes the same surface.

/// Variance of the linear kernel, in units of the variance of the values.
const LINEAR_VARIANCE: f64 = 4.0;
/// Variance of the kernel of one knob.
const ADDITIVE_VARIANCE: f64 = 0.5;
/// 1 / `length_scale`^2 of the kernel of one knob.
const ADDITIVE_INVERSE_SQUARE_SCALE: f64 = 4.0;
/// Variances that are tried for the kernel over all knobs.
const JOINT_VARIANCES: [f64; 3] = [0.003, 0.05, 0.5];
/// Length scales to try for the joint kernel, as fractions of a knob's range.
const LENGTH_SCALES: [f64; 3] = [0.35, 0.8, 1.8];
/// Variances that are tried for noise that is the same in all runs of a trial.
const NUGGETS: [f64; 2] = [1e-4, 2e-2];
/// Kernels are fitted to at most about this many of the measurements.
const MAX_FIT_POINTS: usize = 120;

/// A measurement at one point of the search space.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Measurement {
    /// Knob positions, as fractions of their ranges.
    pub point: Vec<f64>,
    /// The mean of the measurements.
    pub value: f64,
    /// The variance of that mean.
    pub variance: f64,
}

/// The covariance function and its parameters.
#[derive(Clone, Debug, PartialEq)]
struct Kernel {
    joint_variance: f64,
    /// By knob, 1 / `length_scale`^2.
    inverse_square_scales: Vec<f64>,
    nugget: f64,
}

impl Kernel {
    fn covariance(&self, a: &[f64], b: &[f64]) -> f64 {
        let (mut linear, mut additive, mut distance) = (0.0, 0.0, 0.0);
        for ((a, b), inverse_square) in a.iter().zip(b).zip(&self.inverse_square_scales) {
            let square = (a - b) * (a - b);
            linear += (a - 0.5) * (b - 0.5);
            additive += 1.0 / (1.0 + ADDITIVE_INVERSE_SQUARE_SCALE * square);
            distance += inverse_square * square;
        }
        LINEAR_VARIANCE * linear
            + ADDITIVE_VARIANCE * additive
            + self.joint_variance / (1.0 + distance)
    }
}

/// A fitted Gaussian process.
#[derive(Clone, Debug)]
pub(super) struct GaussianProcess {
    points: Vec<Vec<f64>>,
    kernel: Kernel,
    /// The factor of the covariance matrix.
    lower: Cholesky,
    /// Each point's weight in a predicted mean.
    weights: Vec<f64>,
    /// Mean and standard deviation of the measured values, used to standardize them.
    mean: f64,
    scale: f64,
}

impl GaussianProcess {
    /// Fits measurements over this number of knobs. Without any, it predicts a mean of 0 and a
    /// deviation near the prior's.
    pub(super) fn fit(measurements: &[Measurement], knobs: usize) -> Self {
        let n = measurements.len().max(1) as f64;
        let mean = measurements.iter().map(|p| p.value).sum::<f64>() / n;
        let square =
            measurements.iter().map(|p| (p.value - mean) * (p.value - mean)).sum::<f64>() / n;
        // Not less than 0.001, so that values that hardly differ do not magnify noise.
        let scale = if measurements.is_empty() { 1.0 } else { square.sqrt().max(1e-3) };
        let scaled: Vec<Measurement> = measurements
            .iter()
            .map(|p| Measurement {
                point: p.point.clone(),
                value: (p.value - mean) / scale,
                variance: p.variance / (scale * scale),
            })
            .collect();
        let kernel = fit_kernel(&scaled, knobs);
        let (lower, weights, _) = solve_system(&scaled, &kernel);
        Self {
            points: scaled.into_iter().map(|p| p.point).collect(),
            kernel,
            lower,
            weights,
            mean,
            scale,
        }
    }

    /// The predicted mean at a point.
    pub(super) fn mean(&self, point: &[f64]) -> f64 {
        let weighted = self.points.iter().zip(&self.weights);
        let sum: f64 = weighted.map(|(p, weight)| weight * self.kernel.covariance(p, point)).sum();
        self.mean + self.scale * sum
    }

    /// The predicted mean at a point, and its standard deviation.
    pub(super) fn predict(&self, point: &[f64]) -> (f64, f64) {
        let mut covariances: Vec<f64> =
            self.points.iter().map(|p| self.kernel.covariance(p, point)).collect();
        let sum: f64 = covariances.iter().zip(&self.weights).map(|(c, weight)| c * weight).sum();
        self.lower.forward_substitute(&mut covariances);
        let explained: f64 = covariances.iter().map(|x| x * x).sum();
        let variance = (self.kernel.covariance(point, point) - explained).max(1e-9);
        (self.mean + self.scale * sum, self.scale * variance.sqrt())
    }
}

/// The kernel that makes the measurements most likely, by a coarse grid and then knob by knob.
fn fit_kernel(measurements: &[Measurement], knobs: usize) -> Kernel {
    let stride = measurements.len().div_ceil(MAX_FIT_POINTS).max(1);
    let part: Vec<Measurement> = measurements.iter().step_by(stride).cloned().collect();
    let mut best: Option<(f64, Kernel)> = None;
    let mut consider = |kernel: Kernel| {
        let (.., likelihood) = solve_system(&part, &kernel);
        if best.as_ref().is_none_or(|(most, _)| likelihood > *most) {
            best = Some((likelihood, kernel));
        }
        best.as_ref().map(|(_, kernel)| kernel.clone()).expect("there is one now")
    };
    let mut kernel = None;
    for joint_variance in JOINT_VARIANCES {
        for length_scale in LENGTH_SCALES {
            for nugget in NUGGETS {
                let inverse_square_scales = vec![1.0 / (length_scale * length_scale); knobs];
                kernel = Some(consider(Kernel { joint_variance, inverse_square_scales, nugget }));
            }
        }
    }
    let mut kernel = kernel.expect("kernels were tried");
    for knob in 0..knobs {
        for factor in [0.1, 4.0] {
            let mut other = kernel.clone();
            other.inverse_square_scales[knob] *= factor;
            kernel = consider(other);
        }
    }
    kernel
}

/// The Cholesky factor of the measurements' covariance matrix, their weights, and the logarithm of
/// their likelihood.
fn solve_system(measurements: &[Measurement], kernel: &Kernel) -> (Cholesky, Vec<f64>, f64) {
    let lower = Cholesky::factor(measurements.len(), |i, j| {
        let noise = if i == j { measurements[i].variance + kernel.nugget } else { 0.0 };
        kernel.covariance(&measurements[i].point, &measurements[j].point) + noise
    });
    let mut weights: Vec<f64> = measurements.iter().map(|p| p.value).collect();
    lower.forward_substitute(&mut weights);
    let misfit: f64 = weights.iter().map(|w| w * w).sum();
    let half_log_determinant: f64 =
        (0..measurements.len()).map(|i| libm::log(lower.row(i)[i])).sum();
    lower.back_substitute(&mut weights);
    (lower, weights, -0.5 * misfit - half_log_determinant)
}

/// The lower Cholesky factor of a symmetric positive definite matrix, stored row by row.
#[derive(Clone, Debug)]
pub(super) struct Cholesky {
    entries: Vec<f64>,
}

impl Cholesky {
    /// Factors an n by n matrix; `entry` is called for the entries on and below the diagonal.
    pub(super) fn factor(n: usize, entry: impl Fn(usize, usize) -> f64) -> Self {
        let mut lower = Self { entries: Vec::with_capacity(n * (n + 1) / 2) };
        for i in 0..n {
            let begin = lower.entries.len();
            for j in 0..=i {
                let above = lower.row(j);
                let known = lower.entries[begin..].iter().zip(above).map(|(a, b)| a * b);
                let rest = entry(i, j) - known.sum::<f64>();
                let next = if i == j { rest.max(1e-10).sqrt() } else { rest / above[j] };
                lower.entries.push(next);
            }
        }
        lower
    }

    /// Returns a row up to the diagonal, which may be incomplete during factorization.
    fn row(&self, i: usize) -> &[f64] {
        let begin = i * (i + 1) / 2;
        &self.entries[begin..(begin + i + 1).min(self.entries.len())]
    }

    /// Solves `L y = x` in place.
    pub(super) fn forward_substitute(&self, x: &mut [f64]) {
        for i in 0..x.len() {
            let row = self.row(i);
            let known: f64 = row.iter().zip(&x[..i]).map(|(a, b)| a * b).sum();
            x[i] = (x[i] - known) / row[i];
        }
    }

    /// Solves `L^T y = x` in place.
    pub(super) fn back_substitute(&self, x: &mut [f64]) {
        for i in (0..x.len()).rev() {
            let row = self.row(i);
            x[i] /= row[i];
            let found = x[i];
            for (x, a) in x[..i].iter_mut().zip(row) {
                *x -= a * found;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grid(side: usize, surface: impl Fn(&[f64]) -> f64) -> Vec<Measurement> {
        let point =
            |i: usize| [(i % side) as f64, (i / side) as f64].map(|x| x / (side - 1) as f64);
        let measurement = |point: [f64; 2]| Measurement {
            point: point.to_vec(),
            value: surface(&point),
            variance: 1e-6,
        };
        (0..side * side).map(point).map(measurement).collect()
    }

    #[test]
    fn a_curved_surface_is_fitted_and_uncertain_only_far_from_its_points() {
        let surface = |p: &[f64]| 1.0 + 2.0 * p[0] - p[1] + 3.0 * p[0] * p[1] + p[1] * p[1];
        let found = GaussianProcess::fit(&grid(5, surface), 2);
        for point in [[0.1, 0.9], [0.6, 0.3], [0.5, 0.5]] {
            let (mean, deviation) = found.predict(&point);
            assert!((mean - surface(&point)).abs() < 0.05, "{point:?}: {mean}");
            assert!((mean - found.mean(&point)).abs() < 1e-9);
            assert!(deviation < 0.2);
        }
        let half: Vec<Measurement> =
            grid(5, surface).into_iter().filter(|p| p.point[0] < 0.6).collect();
        let found = GaussianProcess::fit(&half, 2);
        assert!(found.predict(&[1.0, 0.5]).1 > 2.0 * found.predict(&[0.3, 0.5]).1);
    }

    #[test]
    fn a_knob_without_effect_is_predicted_to_have_none() {
        let found = GaussianProcess::fit(&grid(4, |p| 3.0 * p[0]), 2);
        assert!((found.mean(&[0.5, 0.0]) - found.mean(&[0.5, 1.0])).abs() < 0.02);
    }

    #[test]
    fn without_measurements_the_prior_is_predicted() {
        let (mean, deviation) = GaussianProcess::fit(&[], 3).predict(&[0.5; 3]);
        assert!(mean.abs() < 1e-9 && deviation > 0.1);
    }
}
