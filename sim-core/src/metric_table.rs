//! How a layer describes its metrics. [`crate::metrics`] collects those of all layers.

use crate::outcome::{Metric, MetricKind, Unit};

/// A metric of samples, such as times.
pub const fn trend(name: &'static str, unit: Unit, help: &'static str) -> Metric {
    Metric { name, kind: MetricKind::Trend, unit, help }
}

/// Makes a list of metrics from a table: kind, name, unit, meaning.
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

/// Makes a struct of counters from a table: a field and a metric for each.
macro_rules! counters {
    ($(#[$doc:meta])* $counts:ident; $($field:ident: $name:literal $unit:ident $help:literal)*) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default)]
        pub struct $counts {
            $(#[doc = $help] pub $field: u64,)*
        }

        impl $counts {
            /// The metrics, in the order of reports.
            pub const METRICS: &'static [$crate::outcome::Metric] =
                $crate::metric_table::metrics! { $(Counter $name $unit $help)* };

            /// Names and counts, in the same order.
            pub fn list(&self) -> [(&'static str, u64); Self::METRICS.len()] {
                [$(($name, self.$field),)*]
            }
        }
    };
}

/// The metrics `$name.t50` to `$name.t100`: the time from an event until half to all of the members
/// know of it. `$since` and `$have` are phrases of the help text, such as "query sent" and "have
/// heard it".
macro_rules! spread_times {
    ($name:literal, $since:literal, $have:literal) => {
        [
            spread_times!($name ".t50" $since "half of the" $have),
            spread_times!($name ".t90" $since "90 % of the" $have),
            spread_times!($name ".t99" $since "99 % of the" $have),
            spread_times!($name ".t999" $since "99.9 % of the" $have),
            spread_times!($name ".t100" $since "all" $have),
        ]
    };
    ($name:literal $end:literal $since:literal $who:literal $have:literal) => {
        $crate::metric_table::trend(
            concat!($name, $end),
            $crate::outcome::Unit::Nanoseconds,
            concat!($since, " until ", $who, " other live, reachable members ", $have),
        )
    };
}

pub(crate) use {counters, metrics, spread_times};
