//! Tick placement and labels for axes.
//!
//! Steps are 1, 2 or 5 times a power of ten. They are computed with basic arithmetic only, so ticks
//! are identical on every platform.

use wavetank_protocol::{
    Nanos,
    time::{MICROSECOND, MILLISECOND, MINUTE, SECOND},
};
use wavetank_sim_core::outcome::Unit;

use crate::units;

/// An axis with its ticks, in coordinates that are linear.
#[derive(Clone, Debug, PartialEq)]
pub struct Axis {
    /// Value at the start.
    pub low: f64,
    /// Value at the end; above `low`.
    pub high: f64,
    /// Values with a tick and their labels, ascending.
    pub ticks: Vec<(f64, String)>,
    /// Whether the coordinates are natural logarithms of the data values.
    pub log: bool,
}

impl Axis {
    /// Returns a value's position as a fraction of the axis, clamped to its ends.
    pub fn share(&self, value: f64) -> f64 {
        ((value - self.low) / (self.high - self.low)).clamp(0.0, 1.0)
    }

    /// Returns an axis from 0 to 1, labeled in percent.
    pub fn percent() -> Self {
        let ticks = [0, 25, 50, 75, 100].map(|p| (f64::from(p) / 100.0, format!("{p}%")));
        Self { low: 0.0, high: 1.0, ticks: ticks.to_vec(), log: false }
    }

    /// From 0 to a round value at or above `high`, with about `wanted` steps, at least 1 each if
    /// values are `whole`; labels abbreviate thousands.
    pub fn from_zero(high: f64, wanted: u32, whole: bool) -> Self {
        let mut step = round_step(high.max(f64::MIN_POSITIVE) / f64::from(wanted.max(1)));
        // An axis on which all values are 0 ends at 1.
        if whole || high <= 0.0 {
            step = step.max(1.0);
        }
        let count = (high / step).ceil().max(1.0);
        let mut axis = Self { low: 0.0, high: count * step, ticks: Vec::new(), log: false };
        axis.fill(step, with_si_prefix);
        axis
    }

    /// Between two values as they are, with about `wanted` steps; labels abbreviate thousands.
    pub fn between(low: f64, high: f64, wanted: u32) -> Self {
        let step = round_step((high - low).max(f64::MIN_POSITIVE) / f64::from(wanted.max(1)));
        let mut axis = Self { low, high, ticks: Vec::new(), log: false };
        axis.fill(step, with_si_prefix);
        axis
    }

    /// Between two times in nanoseconds, with about `wanted` steps; the second value names the
    /// unit.
    pub fn time(low: f64, high: f64, wanted: u32) -> (Self, &'static str) {
        let (divisor, unit) = time_unit(high.abs().max(low.abs()));
        let step = time_step((high - low) / divisor / f64::from(wanted.max(1)), unit);
        let mut axis =
            Self { low: low / divisor, high: high / divisor, ticks: Vec::new(), log: false };
        axis.fill(step, decimal);
        axis.low = low;
        axis.high = high;
        for tick in &mut axis.ticks {
            tick.0 *= divisor;
        }
        (axis, unit)
    }

    fn fill(&mut self, step: f64, label: impl Fn(f64, f64) -> String) {
        let first = (self.low / step - 1e-9).ceil() as i64;
        let last = (self.high / step + 1e-9).floor() as i64;
        // Only a corrupt report would produce more ticks.
        for i in (first..=last).take(100) {
            let value = i as f64 * step;
            self.ticks.push((value, label(value, step)));
        }
    }
}

/// Rounds `raw` up to 1, 2 or 5 times a power of ten.
fn round_step(raw: f64) -> f64 {
    let raw = raw.min(1e300);
    let mut base = 1.0;
    while base > raw {
        base /= 10.0;
    }
    while base * 10.0 <= raw {
        base *= 10.0;
    }
    [1.0, 2.0, 5.0, 10.0].map(|m| m * base).into_iter().find(|s| *s >= raw).unwrap_or(10.0 * base)
}

/// Like [`round_step`], but minutes and hours divide like a clock's.
fn time_step(raw: f64, unit: &str) -> f64 {
    const CLOCK: [f64; 9] = [0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0, 60.0, 120.0];
    match unit {
        "min" | "h" => CLOCK.into_iter().find(|s| *s >= raw).unwrap_or_else(|| round_step(raw)),
        _ => round_step(raw),
    }
}

/// Nanoseconds per unit, and the unit, in which values up to `most` nanoseconds read best.
fn time_unit(most: f64) -> (f64, &'static str) {
    let table = [
        (2.0 * MICROSECOND as f64, 1.0, "ns"),
        (2.0 * MILLISECOND as f64, MICROSECOND as f64, "µs"),
        (2.0 * SECOND as f64, MILLISECOND as f64, "ms"),
        (4.0 * MINUTE as f64, SECOND as f64, "s"),
        (180.0 * MINUTE as f64, MINUTE as f64, "min"),
    ];
    table
        .into_iter()
        .find(|(below, ..)| most < *below)
        .map_or((60.0 * MINUTE as f64, "h"), |(_, divisor, unit)| (divisor, unit))
}

/// A value with as many decimals as its step needs.
fn decimal(value: f64, step: f64) -> String {
    let mut places = 0;
    let mut scaled = step;
    while places < 6 && (scaled - scaled.round()).abs() > 1e-6 {
        scaled *= 10.0;
        places += 1;
    }
    let text = format!("{value:.places$}");
    if value == 0.0 { "0".into() } else { text.replace('-', "\u{2212}") }
}

/// A value with k, M, G for thousands.
fn with_si_prefix(value: f64, step: f64) -> String {
    for (divisor, suffix) in [(1e9, "G"), (1e6, "M"), (1e3, "k")] {
        if value.abs() >= divisor {
            return decimal(value / divisor, step / divisor) + suffix;
        }
    }
    decimal(value, step)
}

/// Formats a round value compactly with its unit: `50ms`, `2k`, `5%`.
pub(super) fn tick_label(value: f64, unit: Unit) -> String {
    const TIMES: [(f64, &str); 7] = [
        (86400e9, "d"),
        (3600e9, "h"),
        (60e9, "m"),
        (1e9, "s"),
        (1e6, "ms"),
        (1e3, "µs"),
        (1.0, "ns"),
    ];
    match unit {
        Unit::Nanoseconds if value == 0.0 => "0".into(),
        Unit::Nanoseconds => {
            let (divisor, unit) = TIMES
                .into_iter()
                .find(|(divisor, _)| value >= divisor * 0.9999)
                .unwrap_or((1.0, "ns"));
            format!("{}{unit}", short(value / divisor))
        }
        Unit::Share => format!("{}%", short(value * 100.0)),
        _ => with_si_prefix(value, value),
    }
}

/// Formats a number without trailing zeros.
fn short(value: f64) -> String {
    let text = format!("{value:.6}");
    let text = text.trim_end_matches('0').trim_end_matches('.');
    if text.is_empty() { "0".into() } else { text.to_owned() }
}

/// Formats a duration for display.
pub(super) fn duration_text(ns: Nanos) -> String {
    units::human(ns as f64, Unit::Nanoseconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_round_numbers_in_a_single_unit() {
        let labels = |axis: Axis| axis.ticks.into_iter().map(|t| t.1).collect::<Vec<_>>();
        let (axis, unit) = Axis::time(0.0, 1.7e9, 4);
        assert_eq!(
            (labels(axis), unit),
            (vec!["0".into(), "500".into(), "1000".into(), "1500".into()], "ms")
        );
        let (axis, unit) = Axis::time(-5e9, 21e9, 5);
        assert_eq!((labels(axis).join(" "), unit), ("0 10 20".into(), "s"));
        assert_eq!(labels(Axis::from_zero(4100.0, 4, true)).join(" "), "0 2k 4k 6k");
        for whole in [true, false] {
            assert_eq!(labels(Axis::from_zero(0.0, 4, whole)).join(" "), "0 1");
        }
        for beyond in [1e308, f64::MAX, f64::INFINITY] {
            assert!(labels(Axis::from_zero(beyond, 2, true)).len() <= 100);
        }
        assert_eq!(labels(Axis::from_zero(0.7, 4, false)).join(" "), "0 0.2 0.4 0.6 0.8");
    }
}
