//! The families of [expectations](crate::expectation).

use super::Metric;

/// A kind of message whose expectations are tallied together.
#[derive(Debug, PartialEq, Eq)]
pub struct Family {
    /// The key in [`crate::outcome::Outcome::expectations`].
    pub name: &'static str,
    /// The counter that includes its missed expectations.
    pub missed: &'static Metric,
    /// The plural noun for its expectations, such as `update deliveries`.
    pub noun: &'static str,
    /// The timeline actions that create its expectations, for "no data" messages.
    pub source: &'static str,
}

/// Declares each family from a row with the fields of [`Family`].
macro_rules! families {
    ($($family:ident $name:literal $missed:ident $noun:literal $source:literal)*) => {
        $(
            #[doc = concat!("The expected ", $noun, ".")]
            pub static $family: Family =
                Family { name: $name, missed: &super::$missed, noun: $noun, source: $source };
        )*

        /// All families, in report order.
        pub static FAMILIES: &[&Family] = &[$(&$family),*];
    };
}

families! {
    DETECTIONS "detections" MISSED "crash detections" "`crash`"
    UPDATES "updates" MISSED "update deliveries" "`update`, `join`, `restart` or `leave`"
    EVENTS "events" EVENT_MISSED "user event deliveries" "`user-event`"
    QUERIES "queries" QUERY_MISSED "query deliveries" "`query`"
    ACKS "acks" QUERY_ACKS_MISSING "query acks" "`query` with `ack: true`"
    RESPONSES "responses" QUERY_RESPONSES_MISSING "query responses" "`query` that nodes respond to"
    BROADCASTS "broadcasts" BROADCAST_MISSED "broadcast deliveries" "`broadcast`"
    DIRECT "direct" DIRECT_MISSED "direct messages" "`send`"
    SILENCES "silences" SILENCES_MISSED "silence deliveries" "`silence`"
    NOTIFICATIONS "notifications" NOTIFICATIONS_MISSED "notifications" "`alert`"
    RING "ring" RING_MISSED "ring change deliveries" "`ring-change` or `forget`"
    ENDPOINTS "endpoints" ENDPOINTS_MISSED "container deliveries" "`start-container`"
    WRITES "writes" WRITES_FAILED "writes" "servers"
    DNS "dns" DNS_MISSED "DNS changes" "`fail-service`, `crash` or `partition`"
    DNS_QUERIES "dns queries" DNS_FAILED "DNS queries" "`services`"
    FAILOVERS "failovers" LOCKS_MISSED "lock failovers" "`crash`, `partition` or `release-lock`"
}
