//! Linear and logarithmic axes for values of any unit.
//!
//! An axis is logarithmic if the maximum is more than [`LOG_RATIO`] times the minimum. Infinite
//! values are drawn past the end of the axis, at a tick labeled `never`.

use wavetank_sim_core::outcome::Unit;

use super::ticks::{Axis, tick_label};
use crate::units;

/// Above this ratio of the largest to the smallest value, an axis is logarithmic.
pub(super) const LOG_RATIO: f64 = 20.0;

/// The fraction of the axis reserved for `never`.
const NEVER_SHARE: f64 = 0.13;

/// An axis, and the coordinates of values on it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Scale {
    /// In its own coordinates: values, or their logarithms.
    pub axis: Axis,
    /// The unit that the labels leave out; may be empty.
    pub unit: String,
    /// The coordinate of infinite values, if there are any.
    never: Option<f64>,
}

/// A value and its 95% CI, for a plot.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Estimate {
    /// Infinite if the measured event never happened.
    pub value: f64,
    /// Lower and upper bound; `None` if it is unbounded on that side.
    pub interval: [Option<f64>; 2],
}

impl Estimate {
    /// The value with its interval.
    pub fn words(&self, unit: Unit) -> String {
        let value = self.value.is_finite().then_some(self.value);
        units::human_with_interval(value, self.interval, unit).replace("..", " to ")
    }

    /// The bounds of all intervals.
    fn bounds(estimates: &[Self]) -> Vec<f64> {
        estimates.iter().flat_map(|e| e.interval).flatten().collect()
    }

    /// Returns the values that the axis must cover. If all estimates are zero, their bounds are
    /// included.
    fn values(estimates: &[Self]) -> Vec<f64> {
        let mut values: Vec<f64> = estimates.iter().map(|e| e.value).collect();
        if values.iter().all(|v| *v == 0.0) {
            values.extend(Self::bounds(estimates));
        }
        values
    }
}

/// The range that an axis must cover.
#[derive(Clone, Debug)]
pub(super) struct Extent<'a> {
    /// Values that must be on it; infinite ones add the tick `never`.
    pub values: &'a [f64],
    /// Values to cover if they are nearby, such as interval bounds and threshold limits.
    pub soft_bounds: &'a [f64],
    /// Whether it begins at zero if it is linear.
    pub from_zero: bool,
    /// About how many ticks it has.
    pub ticks: u32,
}

impl Scale {
    /// Creates an axis that covers the extent.
    pub fn new(extent: &Extent<'_>, unit: Unit) -> Self {
        let finite: Vec<f64> = extent.values.iter().copied().filter(|v| v.is_finite()).collect();
        let never = extent.values.iter().any(|v| v.is_infinite());
        let low = finite.iter().copied().fold(f64::INFINITY, f64::min);
        let high = finite.iter().copied().fold(f64::NEG_INFINITY, f64::max);
        let (low, high) =
            if finite.is_empty() { (0.0, default_axis_length(unit)) } else { (low, high) };
        let log = low > 0.0 && high / low > LOG_RATIO;
        let max_factor = if log { 4.0 } else { 1.5 };
        let near = |v: &&f64| {
            v.is_finite() && **v <= high * max_factor && (!log || **v >= low / max_factor)
        };
        let near = || extent.soft_bounds.iter().filter(near).copied();
        let (low, high) = (near().fold(low, f64::min), near().fold(high, f64::max));
        let mut scale = if log {
            Self::logarithmic(low / 1.2, high * 1.2, extent.ticks, unit)
        } else if extent.from_zero || low <= 0.0 {
            Self::linear(
                0.0,
                if high > 0.0 { high * 1.05 } else { default_axis_length(unit) },
                extent.ticks,
                unit,
            )
        } else {
            let room = (0.08 * (high - low)).max(0.02 * high);
            Self::linear((low - room).max(0.0), high + room, extent.ticks, unit)
        };
        if never {
            let beyond = scale.axis.high
                + NEVER_SHARE / (1.0 - NEVER_SHARE) * (scale.axis.high - scale.axis.low);
            scale.axis.high = beyond;
            scale.axis.ticks.push((beyond, "never".into()));
            scale.never = Some(beyond);
        }
        scale
    }

    /// Returns a scale from zero for `estimates`, which also covers nearby bounds and `limits`.
    pub fn for_estimates(
        all: &[Estimate],
        limits: &[(f64, String)],
        ticks: u32,
        unit: Unit,
    ) -> Self {
        let (values, mut soft_bounds) = (&Estimate::values(all), Estimate::bounds(all));
        soft_bounds.extend(limits.iter().map(|limit| limit.0));
        Self::new(&Extent { values, soft_bounds: &soft_bounds, from_zero: true, ticks }, unit)
    }

    /// The coordinate of a value on the axis.
    pub fn coordinate(&self, value: f64) -> f64 {
        if value.is_infinite() && value > 0.0 {
            return self.never.unwrap_or(self.axis.high);
        }
        if !self.axis.log {
            return value;
        }
        if value > 0.0 { libm::log(value) } else { self.axis.low }
    }

    /// Returns whether a value is within the finite part of the axis.
    pub fn contains(&self, value: f64) -> bool {
        let end = if self.never.is_some() {
            self.axis.low + (1.0 - NEVER_SHARE * 0.8) * (self.axis.high - self.axis.low)
        } else {
            self.axis.high
        };
        value.is_finite()
            && (value > 0.0 || !self.axis.log)
            && (self.axis.low..=end).contains(&self.coordinate(value))
    }

    /// Returns the axis title, with the unit that the tick labels omit.
    pub fn title(&self, words: &str) -> String {
        let log = if self.axis.log { ", log scale" } else { "" };
        match (self.unit.as_str(), log) {
            ("", "") => words.to_owned(),
            ("", _) => format!("{words} (log scale)"),
            (unit, log) => format!("{words} ({unit}{log})"),
        }
    }

    fn linear(low: f64, high: f64, ticks: u32, unit: Unit) -> Self {
        let (axis, unit) = match unit {
            Unit::Nanoseconds => {
                let (axis, unit) = Axis::time(low, high, ticks);
                (axis, unit.to_owned())
            }
            Unit::Share => {
                let mut axis = Axis::between(low * 100.0, high * 100.0, ticks);
                axis.low /= 100.0;
                axis.high /= 100.0;
                for (value, label) in &mut axis.ticks {
                    *value /= 100.0;
                    label.push('%');
                }
                (axis, String::new())
            }
            unit => (Axis::between(low, high, ticks), unit_in_title(unit)),
        };
        Self { axis, unit, never: None }
    }

    fn logarithmic(low: f64, high: f64, ticks: u32, unit: Unit) -> Self {
        let all = round_values(low, high, unit);
        let main = || all.iter().filter(|t| t.1).map(|t| t.0).collect::<Vec<_>>();
        let every = |n: usize| all.iter().step_by(n).map(|t| t.0).collect::<Vec<_>>();
        let chosen =
            [every(1), main(), every(2), every(3), main().into_iter().step_by(2).collect()]
                .into_iter()
                .enumerate()
                .find(|(i, t)| {
                    t.len() <= ticks as usize + 2 && t.len() >= if *i == 1 { 3 } else { 2 }
                })
                .map_or_else(|| every(6), |(_, t)| t);
        let ticks = chosen.into_iter().map(|v| (libm::log(v), tick_label(v, unit))).collect();
        let axis = Axis { low: libm::log(low), high: libm::log(high), ticks, log: true };
        let unit = if matches!(unit, Unit::Nanoseconds | Unit::Share) {
            String::new()
        } else {
            unit_in_title(unit)
        };
        Self { axis, unit, never: None }
    }
}

/// A length for axes on which everything is zero or nothing is finite.
fn default_axis_length(unit: Unit) -> f64 {
    match unit {
        Unit::Nanoseconds => 1e9,
        Unit::Share => 0.01,
        _ => 1.0,
    }
}

/// Returns the unit name for an axis title. Counts have none.
fn unit_in_title(unit: Unit) -> String {
    if unit == Unit::Count { String::new() } else { crate::units::name(unit).to_owned() }
}

/// Returns the round values in a positive range: 1, 2 or 5 times a power of ten, or clock units.
/// The `bool` is true for the main ones, which keep their label when there is no room for all.
fn round_values(low: f64, high: f64, unit: Unit) -> Vec<(f64, bool)> {
    // Seconds of minutes, hours and days.
    const CLOCK: [(f64, bool); 12] = [
        (60.0, true),
        (120.0, false),
        (300.0, false),
        (600.0, true),
        (1200.0, false),
        (3600.0, true),
        (7200.0, false),
        (18000.0, false),
        (36000.0, true),
        (86400.0, true),
        (172_800.0, false),
        (432_000.0, false),
    ];
    let mut base = 1.0;
    while base > low {
        base /= 10.0;
    }
    while base * 10.0 <= low {
        base *= 10.0;
    }
    let mut values = Vec::new();
    while base <= high {
        values.extend([(base, true), (2.0 * base, false), (5.0 * base, false)]);
        base *= 10.0;
    }
    if unit == Unit::Nanoseconds {
        values.retain(|v| v.0 < 60e9);
        values.extend(CLOCK.map(|(s, main)| (s * 1e9, main)));
    }
    values.retain(|v| (low..=high).contains(&v.0));
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(values: &[f64], unit: Unit) -> String {
        let extent = Extent { values, soft_bounds: &[], from_zero: true, ticks: 5 };
        let scale = Scale::new(&extent, unit);
        let words: Vec<_> = scale.axis.ticks.iter().map(|t| t.1.as_str()).collect();
        format!("{} [{}]", words.join(" | "), scale.title("x"))
    }

    #[test]
    fn an_axis_for_zero_values_includes_their_upper_bounds() {
        let never = Estimate { value: 0.0, interval: [Some(0.0), Some(3.7)] };
        let values = Estimate::values(&[never]);
        let extent = Extent { values: &values, soft_bounds: &[], from_zero: true, ticks: 4 };
        assert!(Scale::new(&extent, Unit::Count).contains(3.7));
    }

    #[test]
    fn axes_are_logarithmic_from_a_20x_range_and_have_a_tick_for_never() {
        let ns = Unit::Nanoseconds;
        for (values, unit, wanted) in [
            (&[2e9, 9e9][..], ns, "0 | 2 | 4 | 6 | 8 [x (s)]"),
            (&[2e9, 9e9, f64::INFINITY], ns, "0 | 2 | 4 | 6 | 8 | never [x (s)]"),
            (&[0.1e9, 90e9], ns, "100ms | 1s | 10s | 1m [x (log scale)]"),
            (&[f64::INFINITY], ns, "0 | 500 | 1000 | never [x (ms)]"),
            (&[0.0, 0.0], Unit::Count, "0 | 0.2 | 0.4 | 0.6 | 0.8 | 1.0 [x]"),
            (&[0.01, 0.05], Unit::Share, "0% | 2% | 4% [x]"),
            (
                &[100.0, 4000.0],
                Unit::BytesPerSecond,
                "100 | 200 | 500 | 1k | 2k [x (B/s, log scale)]",
            ),
        ] {
            assert_eq!(labels(values, unit), wanted);
        }
    }
}
