//! The macros that declare metrics. [`super::Metric`] describes the columns of a row.

/// Declares a static for each row, and a list of them. `[COMPONENT]` starts a component's rows.
macro_rules! metrics {
    (
        $(#[$doc:meta])* $list:ident;
        $([$component:ident] $($handle:ident $name:literal $row:tt)*)*
    ) => {
        $($(metric!($component $handle $name $row);)*)*

        $(#[$doc])*
        pub(super) static $list: &[&$crate::metrics::Metric] = &[$($(&$handle,)*)*];
    };
}

/// Declares a static for each row, and a struct with a field for each row.
macro_rules! counters {
    (
        $(#[$doc:meta])* $counts:ident;
        $([$component:ident] $($field:ident: $handle:ident $name:literal $row:tt)*)*
    ) => {
        $($(metric!($component $handle $name $row);)*)*

        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default)]
        pub struct $counts {
            $($(#[doc = concat!("The value of `", $name, "`.")] pub $field: u64,)*)*
        }

        impl $counts {
            pub(super) const METRICS: &[&$crate::metrics::Metric] = &[$($(&$handle,)*)*];

            /// Returns the counters in report order.
            pub fn list(&self) -> impl Iterator<Item = $crate::outcome::Counter> + use<> {
                let counts = [$($(self.$field,)*)*];
                Self::METRICS.iter().copied().zip(counts).map($crate::outcome::Counter::from)
            }
        }
    };
}

/// Declares the static of one row.
macro_rules! metric {
    ($component:ident $handle:ident $name:literal {
        $kind:ident $(($scale:ident $(($($whole:ident)*))?))? $unit:ident $topic:ident $better:ident
        [$($aggregate:ident)*] [$($family:ident)*] $option:ident $(($precondition:ident))?
        $role:ident $(($cases:ident $label:literal $singular:literal $meaning:literal))?
        $noun:literal $help:literal
    }) => {
        #[doc = concat!("`", $name, "`: ", $help, ".")]
        pub static $handle: $crate::metrics::Metric = {
            use $crate::{metrics, outcome};
            metrics::Metric {
                name: $name,
                component: metrics::Component::$component,
                kind: outcome::MetricKind::$kind,
                scale: metric!(@scale $kind $($scale $(($($whole)*))?)?),
                unit: outcome::Unit::$unit,
                topic: metrics::Topic::$topic,
                better: metrics::Better::$better,
                aggregates: &[$($crate::threshold::Aggregate::$aggregate),*],
                families: &[$(&metrics::family::$family),*],
                precondition: $option $((metrics::Precondition::$precondition))?,
                role: metrics::MetricRole::$role $((metrics::Wording {
                    cases: metrics::Cases::$cases,
                    label: $label,
                    noun: $singular,
                    meaning: $meaning,
                }))?,
                noun: $noun,
                help: $help,
            }
        };
    };
    (@scale Trend) => { None };
    (@scale Gauge) => { None };
    (@scale Counter $scale:ident $(($($whole:ident)*))?) => {
        Some($crate::metrics::Scale::$scale $((&[$(&$whole),*]))?)
    };
}
