//! Resolution of name conflicts between two nodes (`serf/serf.go: handleNodeConflict,
//! resolveNodeConflict`; serf 5.9).
//!
//! A node that sees its own name at another address asks all members which address they have for
//! that name. It shuts down unless a majority of the responses match its own address. Zero
//! responses are not a majority, so if the two nodes are the only members, both shut down.

use super::{
    Agent, Event, SerfOutbox, SerfState, Status,
    members::member_record,
    payloads::{InternalQuery, KnownMember},
    queries::QueryPurpose,
};
use crate::{
    member::{AddressId, MemberId},
    swim::Env,
    view::View,
};

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Handles an alive message that memberlist rejected because it places a known name at a
    /// different address, `claimed`.
    pub(super) fn handle_node_conflict(&mut self, member: MemberId, claimed: AddressId) {
        self.env.out.emit_serf(Event::NameConflict { member, claimed });
        let enabled = self.config.enable_name_conflict_resolution;
        if member == self.serf.me && enabled && self.serf.state != SerfState::Shutdown {
            // Each such message starts another vote.
            self.send_internal_query(InternalQuery::Conflict(member), 0, QueryPurpose::Vote);
        }
    }

    /// Returns this node's record of a member, if any.
    pub(super) fn known_member(env: &mut Env<'_, V, O>, member: MemberId) -> Option<KnownMember> {
        let record = member_record(env, member);
        let attributes = record.attributes;
        (record.status != Status::None).then_some(KnownMember { member, attributes })
    }

    /// Ends a vote. The node shuts down unless a majority confirmed its address (serf 5.9).
    pub(super) fn resolve_node_conflict(&mut self, responses: u32, matching: u32) {
        self.env.out.emit_serf(Event::ConflictVote { responses, matching });
        if matching < responses / 2 + 1 && self.serf.state != SerfState::Shutdown {
            self.serf.state = SerfState::Shutdown;
            // Pending application calls end with the process.
            self.serf.waiters.clear();
            self.env.out.emit_serf(Event::Shutdown);
        }
    }
}
