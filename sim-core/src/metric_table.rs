//! Macros for declaring metrics. [`crate::metrics`] collects the metrics of all layers.

use crate::outcome::{Metric, MetricKind, Unit};

/// Declares a trend: a metric that consists of samples, such as durations.
pub const fn trend(name: &'static str, unit: Unit, help: &'static str) -> Metric {
    Metric { name, kind: MetricKind::Trend, unit, help }
}

/// Declares a list of metrics from rows of kind, name, unit and help text.
macro_rules! metrics {
    ($($kind:ident $name:literal $unit:ident $help:literal)*) => {
        &[$($crate::outcome::Metric {
            name: $name,
            kind: $crate::outcome::MetricKind::$kind,
            unit: $crate::outcome::Unit::$unit,
            help: $help,
        },)*]
    };
}

/// Declares a struct of counters, with one field and one metric per row.
macro_rules! counters {
    ($(#[$doc:meta])* $counts:ident; $($field:ident: $name:literal $unit:ident $help:literal)*) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default)]
        pub struct $counts {
            $(#[doc = $help] pub $field: u64,)*
        }

        impl $counts {
            /// The metrics, in report order.
            pub const METRICS: &'static [$crate::outcome::Metric] =
                $crate::metric_table::metrics! { $(Counter $name $unit $help)* };

            /// Returns the name and value of each counter, in report order.
            pub fn list(&self) -> [(&'static str, u64); Self::METRICS.len()] {
                [$(($name, self.$field),)*]
            }
        }
    };
}

/// Declares the metrics `$name.t50` to `$name.t100`: the time until `$what`, such as "a query",
/// reaches 50% to 100% of the nodes.
macro_rules! spread_times {
    ($name:literal, $what:literal) => {
        [
            spread_times!($name ".t50" $what "50% of"),
            spread_times!($name ".t90" $what "90% of"),
            spread_times!($name ".t99" $what "99% of"),
            spread_times!($name ".t999" $what "99.9% of"),
            spread_times!($name ".t100" $what "all"),
        ]
    };
    ($name:literal $end:literal $what:literal $fraction:literal) => {
        $crate::metric_table::trend(
            concat!($name, $end),
            $crate::outcome::Unit::Nanoseconds,
            concat!("time until ", $what, " reaches ", $fraction, " nodes"),
        )
    };
}

pub(crate) use {counters, metrics, spread_times};
