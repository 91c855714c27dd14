//! Numbers in report files. Integers are written without a decimal point.

use std::fmt;

use serde::{Deserialize, Serialize};

/// An integer or a floating-point number.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Number {
    /// An integer, such as nanoseconds or a count.
    Whole(u64),
    /// A floating-point number, such as a rate or gauge value.
    Fractional(f64),
}

impl Number {
    /// Infinity, the value of a missing sample.
    pub(crate) const NEVER: Self = Self::Fractional(f64::INFINITY);

    /// Returns the number, or `None` if it is infinite.
    pub(crate) fn finite(self) -> Option<Self> {
        Some(self).filter(|number| number.value().is_finite())
    }

    /// Returns the number as a float.
    pub fn value(self) -> f64 {
        match self {
            Self::Whole(n) => n as f64,
            Self::Fractional(x) => x,
        }
    }
}

impl From<f64> for Number {
    fn from(value: f64) -> Self {
        whole(value).map_or(Self::Fractional(value), Self::Whole)
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(n) => n.fmt(f),
            Self::Fractional(x) => x.fmt(f),
        }
    }
}

/// Converts a float to an integer. Returns `None` if it is negative, fractional or too large to be
/// exact.
pub(crate) fn whole(x: f64) -> Option<u64> {
    const EXACT: f64 = 9_007_199_254_740_992.0;
    ((0.0..=EXACT).contains(&x) && x == (x as u64) as f64).then_some(x as u64)
}

/// Serializes curve points as `[time, value]`, with integer values written without a decimal point.
pub(super) mod points {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::Number;

    #[expect(clippy::ptr_arg, reason = "serde calls it with a reference to the field")]
    pub fn serialize<S: Serializer>(points: &Vec<(u64, f64)>, s: S) -> Result<S::Ok, S::Error> {
        s.collect_seq(points.iter().map(|&(time, value)| (time, Number::from(value))))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<(u64, f64)>, D::Error> {
        let points = Vec::<(u64, Number)>::deserialize(d)?;
        Ok(points.into_iter().map(|(t, v)| (t, v.value())).collect())
    }
}
