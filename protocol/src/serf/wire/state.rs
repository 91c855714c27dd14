//! Serf's push/pull state (serf 7.1).

use super::{EventsAtTime, MessageType, Text};
use crate::wire::message::record;

/// The state of a node (`messagePushPull`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State<'a> {
    /// The member clock.
    pub ltime: u64,
    /// The status time of each member, in any order. If a name appears twice, the last entry wins.
    pub status_ltimes: Vec<(Text<'a>, u64)>,
    /// The members that left.
    pub left_members: Vec<Text<'a>>,
    /// The event clock.
    pub event_ltime: u64,
    /// The event buffer, including empty slots.
    pub events: Vec<Option<EventsAtTime<'a>>>,
    /// The query clock.
    pub query_ltime: u64,
}

record!(State<'a> as MessageType::PushPull {
    b"LTime" => ltime,
    b"StatusLTimes" => status_ltimes,
    b"LeftMembers" => left_members,
    b"EventLTime" => event_ltime,
    b"Events" => events,
    b"QueryLTime" => query_ltime,
});
