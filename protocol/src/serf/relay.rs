//! Response relaying, in which other members forward copies of acks and responses to the querying
//! node (`serf/query.go: relayResponse`; serf 5.6).

use super::{
    Agent, Event, RngPurpose, SerfOutbox, Status, members::member_record, payloads::SerfMessage,
};
use crate::{
    member::{AddressId, MemberId},
    view::View,
};

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Asks `factor` random members to forward message `inner` to `member` at address `to`. Does
    /// nothing in a cluster with fewer than `factor + 1` members.
    pub(super) fn relay_response(
        &mut self,
        factor: u8,
        to: AddressId,
        member: MemberId,
        inner: u32,
    ) {
        let members = self.serf.members.len();
        if factor == 0 || members < u32::from(factor) + 1 {
            return;
        }
        let message = SerfMessage::Relay { to, member, inner };
        let len = self.message_len(message);
        let limit = self.config.query_response_size_limit;
        if len > limit {
            // The direct copy has already been sent.
            self.env.out.emit_serf(Event::TooLarge { len, limit });
            return;
        }
        let message_id = self.add_message(message);
        let mut relays: Vec<MemberId> = Vec::with_capacity(usize::from(factor));
        let mut rng = self.serf.rng(self.env.world.rng_keys, RngPurpose::Relay);
        for _ in 0..3 * members {
            if relays.len() >= usize::from(factor) {
                break;
            }
            let (relay, record) = self.serf.members.random_member(&mut self.env, &mut rng);
            let eligible =
                record.status == Status::Alive && relay != self.serf.me && !relays.contains(&relay);
            if eligible {
                relays.push(relay);
            }
        }
        self.serf.store_rng(RngPurpose::Relay, &rng);
        for relay in relays {
            let attributes = member_record(&mut self.env, relay).attributes;
            let address = self.env.world.interner.attributes(attributes).address;
            self.with_swim(None, |node, env| node.send_to(env, address, message_id));
        }
    }

    /// Forwards the message inside a relay message, without reading it.
    pub(super) fn forward_relayed(&mut self, to: AddressId, member: MemberId, inner: u32) {
        self.env.out.emit_serf(Event::Relayed { to: member });
        self.with_swim(None, |node, env| node.send_to(env, to, inner));
    }
}
