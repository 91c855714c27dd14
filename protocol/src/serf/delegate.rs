//! Serf as its memberlist node's outbox. This combines Serf's `Delegate`, `EventDelegate`,
//! `PingDelegate` and `ConflictDelegate` (`serf/delegate.go`, `serf/event_delegate.go`,
//! `serf/ping_delegate.go`; serf 1.2).

use super::{RngPurpose, Serf, SerfOutbox};
use crate::{
    config::Config,
    formulas,
    member::{AddressId, MemberId},
    message::{AckPayload, Message, Packet, Primary},
    order::MemberOrder,
    rng::{Rng, RngKeys},
    swim::{
        DelegateBudget, Event, Includes, Outbox, ProbeEnd, Refusal, StreamAction, UserState, World,
    },
    time::Nanos,
    view::View,
};

/// Serf acting as its memberlist node's delegate.
#[derive(Debug)]
pub struct SerfDelegate<'a, O> {
    /// The simulation's outbox, which carries out the node's actions.
    pub(super) inner: &'a mut O,
    pub(super) serf: &'a mut Serf,
    /// The events that Serf handles when the memberlist call returns.
    pub(super) swim_events: Vec<Event>,
    /// The payload of the ack being handled, if any.
    pub(super) ack_payload: Option<AckPayload>,
    /// The memberlist settings.
    pub(super) config: &'a Config,
    /// Number of slots in the event buffer (Serf's `event_buffer` setting).
    pub(super) event_buffer: u32,
    pub(super) rng_keys: RngKeys,
}

impl<O: SerfOutbox> SerfDelegate<'_, O> {
    /// Updates the node's coordinate after `member` acked a ping in time and included its own
    /// coordinate (`serf/ping_delegate.go: NotifyPingComplete`; serf 10.4).
    #[inline]
    fn notify_ping_complete(&mut self, member: MemberId, rtt: Nanos, payload: AckPayload) {
        let own = self.inner.coordinate();
        match own.store.update(own.now, own.slot, payload, member, rtt) {
            Ok(None) => {}
            Ok(Some(estimate)) => {
                self.inner.emit_serf(super::Event::Coordinate { member, rtt, estimate });
            }
            Err(_) => self.inner.emit_serf(super::Event::CoordinateRejected),
        }
    }
}

impl<O: SerfOutbox> Outbox for SerfDelegate<'_, O> {
    type SharedData = O::SharedData;

    #[inline]
    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        let payload = match packet.primary {
            Primary::Ack { payload: true, .. } => {
                let own = self.inner.coordinate();
                own.store.ack_payload(own.slot)
            }
            _ => None,
        };
        self.inner.send(to, Packet { payload, ..packet });
    }

    #[inline]
    fn stream_action(&mut self, action: StreamAction) {
        self.inner.stream_action(action);
    }

    #[inline]
    fn emit(&mut self, event: Event) {
        match event {
            Event::Probed { target, end: ProbeEnd::Direct, after } => {
                if let Some(payload) = self.ack_payload {
                    self.notify_ping_complete(target, after, payload);
                }
            }
            Event::StateChanged { .. }
            | Event::UserMessage { .. }
            | Event::Merged { .. }
            | Event::Conflict { .. } => self.swim_events.push(event),
            Event::Joined { .. } | Event::LeaveReturned { .. } | Event::UpdateReturned { .. } => {
                // Serf emits events of its own when its part of the join, leave or update is done.
                self.swim_events.push(event);
                return;
            }
            _ => {}
        }
        self.inner.emit(event);
    }

    #[inline]
    fn prefetch_member(&mut self, member: MemberId) {
        self.serf.members.failed.prefetch_position(member);
        self.inner.members().prefetch(member);
    }

    /// Returns whether a leave whose intent went out in this packet resumes before the gossip loop
    /// fills the next packet. In Serf, both goroutines become runnable at the same time, so the
    /// model flips a coin.
    fn interrupts_gossip(&mut self) -> bool {
        if !self.serf.queues.has_finished_call() {
            return false;
        }
        let mut rng = self.serf.rng(self.rng_keys, RngPurpose::GoroutineOrder);
        let continues_first = rng.word() >> 63 == 0;
        self.serf.store_rng(RngPurpose::GoroutineOrder, &rng);
        continues_first
    }

    #[inline]
    fn can_send(&self) -> bool {
        self.inner.can_send()
    }

    #[inline]
    fn checks_members(&self) -> bool {
        self.inner.checks_members()
    }

    fn refusal(&self, members: &[MemberId]) -> Option<(MemberId, Refusal)> {
        self.inner.refusal(members)
    }

    #[inline]
    fn has_broadcasts(&self) -> bool {
        !self.serf.queues.is_empty() && !self.serf.is_blocked_by_prune()
    }

    fn get_broadcasts(&mut self, room: DelegateBudget, out: &mut Vec<Message>) {
        let limit =
            formulas::retransmit_limit(self.config.retransmit_mult, self.serf.members.len());
        let id_reset = self.config.quirks.queue_id_reset;
        self.serf.queues.fill(&room, limit, id_reset, out);
        self.serf.timers_dirty = true;
    }

    fn local_state(
        &mut self,
        world: &mut World<O::SharedData>,
    ) -> Option<UserState<O::SharedData>> {
        // An empty order sends members by ascending ID. Serf's table is an unordered map.
        let members = self.inner.members().copy_for_push_pull(&MemberOrder::default());
        let shared = world.delegates.part_mut();
        let state = self.serf.local_state(self.event_buffer, members, &world.interner, shared);
        Some(O::SharedData::wrap_state(state))
    }

    #[inline]
    fn has_ack_payload(&self) -> bool {
        self.serf.has_coordinate
    }
}
