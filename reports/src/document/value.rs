//! The values in the summary of a run.

use wavetank_sim_core::outcome::Unit;

use crate::units::human;

/// A value in a summary.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value {
    /// A measurement.
    Exact(f64, Unit),
    /// The median of a counter.
    PerRun(f64),
    /// A mean, in a column of medians.
    Mean(f64, Unit),
    /// A time in nanoseconds that was still running when the run ended.
    Over(u64),
    /// The same, but its start is unknown.
    Unfinished,
    /// A time that does not end, because the cluster is stuck.
    Never,
    /// A count of zero.
    None,
    /// Nothing was measured.
    NoData,
}

impl Value {
    /// Formats the value. `run_ended` spells out why it is only a lower bound.
    pub fn text(self, run_ended: bool) -> String {
        let why = if run_ended { " (run ended)" } else { "" };
        match self {
            Self::Exact(value, unit) => human(value, unit),
            Self::PerRun(count) => format!("{} per run", human(count, Unit::Count)),
            Self::Mean(value, unit) => format!("avg {}", human(value, unit)),
            Self::Over(ns) => format!("over {}{why}", human(ns as f64, Unit::Nanoseconds)),
            Self::Unfinished => "unfinished".to_owned(),
            Self::Never => "never".to_owned(),
            Self::None => "none".to_owned(),
            Self::NoData => crate::report::NO_DATA.to_owned(),
        }
    }

    pub(crate) fn time(ns: u64) -> Self {
        Self::Exact(ns as f64, Unit::Nanoseconds)
    }
}
