//! Encodes Serf events for the run's digest.

use wavetank_protocol::serf::{Event, event::HandlerEvent};

/// Encodes an event for the digest as a kind number and two words. Returns `None` if other events
/// imply it.
pub fn words(event: &Event) -> Option<(u64, u64, u64)> {
    let query = |kind, ltime: u64, id: u32| (kind, ltime, u64::from(id));
    Some(match *event {
        Event::Status { member, old, new } => {
            (1, u64::from(member.0), (old as u64) << 8 | new as u64)
        }
        Event::Member { kind, member, forced, .. } => {
            (2, u64::from(member.0), (kind as u64) << 8 | u64::from(forced))
        }
        Event::User { ltime, body, via } => (3, ltime, u64::from(body.0) << 8 | via as u64),
        Event::Query { ltime, id, accepted, .. } => {
            (4, ltime, u64::from(id) << 1 | u64::from(accepted))
        }
        Event::QuerySent { ltime, id, .. } => query(5, ltime, id),
        Event::Responded { ltime, id, .. } => query(6, ltime, id),
        Event::AckReceived { ltime, from, receipt, .. } => {
            (7, ltime, u64::from(from.0) << 8 | receipt as u64)
        }
        Event::ResponseReceived { ltime, from, receipt, .. } => {
            (8, ltime, u64::from(from.0) << 8 | receipt as u64)
        }
        Event::QueryClosed { ltime, acks, responses, .. } => {
            (9, ltime, u64::from(acks) << 32 | u64::from(responses))
        }
        Event::HandlerFinished(HandlerEvent::Member(kind, member)) => {
            (10, u64::from(member.0), kind as u64)
        }
        Event::HandlerFinished(HandlerEvent::User(ltime, body)) => (11, ltime, u64::from(body.0)),
        Event::HandlerFinished(HandlerEvent::Query(ltime, params)) => {
            (12, ltime, u64::from(params.0))
        }
        Event::Pruned { queue, depth, dropped, .. } => {
            (13, queue as u64, u64::from(depth) << 32 | u64::from(dropped))
        }
        Event::Reconnecting { member } => (14, u64::from(member.0), 0),
        Event::ForgoingReconnect => (15, 0, 0),
        Event::LeaveReturned { in_time } => (16, u64::from(in_time), 0),
        Event::ForceLeaveReturned { member, in_time } => {
            (17, u64::from(member.0), u64::from(in_time))
        }
        Event::ConflictVote { responses, matching } => {
            (18, u64::from(responses), u64::from(matching))
        }
        Event::Shutdown => (19, 0, 0),
        Event::Keyring { new } => (20, new.keys, u64::from(new.primary)),
        Event::RefutingLeave { ltime } => (21, ltime, 0),
        Event::PipelineDropped => (22, 0, 0),
        Event::CoordinateRejected => (23, 0, 0),
        Event::Rejoined { with } => (24, with.map_or(u64::MAX, |m| u64::from(m.0)), 0),
        _ => return None,
    })
}
