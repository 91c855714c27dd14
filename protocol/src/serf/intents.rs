//! Member status transitions, driven by memberlist notifications and by join and leave intents
//! (`serf/serf.go: handleNodeJoin, handleNodeLeave, handleNodeUpdate, handleNodeJoinIntent,
//! handleNodeLeaveIntent, upsertIntent`; serf 3).

use super::{
    Agent, Config, Event, SerfOutbox, SerfState, Status,
    event::{MemberEvent, QueueName},
    lamport::LTime,
    members::{FailedOrLeft, NO_RECORD, Record, member_record},
    payloads::SerfMessage,
};
use crate::{
    member::{AttributesId, MemberId, MemberStateId, PORT},
    queue::Notify,
    swim::{self, Includes, Via},
    time::{Nanos, Time},
    view::View,
};

/// A buffered intent for a member that was not in the member table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Intent {
    /// `true` for a leave intent, `false` for a join intent.
    pub(super) leave: bool,
    pub(super) ltime: LTime,
    /// When the intent was buffered (`WallTime`).
    pub(super) since: Time,
}

/// A leave intent. If `prune` is set, receivers erase the member.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeaveIntent {
    pub(super) ltime: LTime,
    pub(super) member: MemberId,
    pub(super) prune: bool,
}

/// The result of handling a leave intent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeaveIntentOutcome {
    /// The intent is new and is rebroadcast.
    Rebroadcast,
    /// The intent is stale or is being refuted, and is not rebroadcast.
    Ignored,
    /// The intent is new, but a prune blocks the handler before the rebroadcast (quirk
    /// `prune_freeze`).
    Blocked,
}

/// Whether a member event is logged as `(forced)`: it was caused by a force-leave, or by a leave
/// intent that arrived after the member had failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Forced {
    No,
    Yes,
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Prefetches the memory that [`Self::handle_state_change`] needs for these events.
    pub(super) fn prefetch_state_changes(&mut self, events: &[swim::Event]) {
        let (failed, mut returned) = (&self.serf.members.failed, 0);
        for event in events {
            let swim::Event::StateChanged { member, old: Some(old), new, .. } = *event else {
                continue;
            };
            match (old.status().is_dead_or_left(), new.status().is_dead_or_left()) {
                (false, true) => failed.prefetch_position(member),
                (true, false) => {
                    failed.prefetch_for_take(member, returned);
                    returned += 1;
                }
                _ => continue,
            }
            if let Some(id) = self.env.out.members().get(member) {
                self.env.world.delegates.part().records.prefetch(id);
            }
        }
    }

    /// Handles a change in memberlist's member list, like Serf's `NotifyJoin`, `NotifyLeave` and
    /// `NotifyUpdate`.
    pub(super) fn handle_state_change(
        &mut self,
        member: MemberId,
        old: Option<MemberStateId>,
        new: MemberStateId,
    ) {
        let interner = &self.env.world.interner;
        let old = old.map(|o| interner.state(o));
        let new = interner.state(new);
        let was_alive = old.is_some_and(|o| !o.status.is_dead_or_left());
        match (was_alive, !new.status.is_dead_or_left()) {
            (false, true) => self.handle_node_join(member, new.attributes),
            (true, false) => self.handle_node_leave(member),
            (true, true) => {
                let meta = |a| interner.attributes(a).meta;
                let is_updated = |old| old != new.attributes && meta(old) != meta(new.attributes);
                if old.is_some_and(|o| is_updated(o.attributes)) {
                    self.handle_node_update(member, new.attributes);
                }
            }
            (false, false) => {}
        }
    }

    /// Sets a member's record and reports any status change.
    pub(super) fn set_record(&mut self, member: MemberId, record: Record) {
        let old = self.serf.members.set(&mut self.env, member, record).status;
        if old != record.status {
            self.env.out.emit_serf(Event::Status { member, old, new: record.status });
        }
    }

    /// Handles memberlist reporting an unknown, dead or left member as alive. The status becomes
    /// alive, or leaving if a leave intent was buffered for the member (`handleNodeJoin`; serf
    /// 3.2).
    fn handle_node_join(&mut self, member: MemberId, attributes: AttributesId) {
        let old = member_record(&mut self.env, member);
        let mut record = Record { attributes, status: Status::Alive, ..old };
        if old.status == Status::None {
            // The intent stays in the buffer, so it applies again if the member is erased and
            // returns (serf S4).
            let buffered = self.serf.intents.get(&member);
            record.ltime = buffered.map_or(0, |i| i.ltime);
            if buffered.is_some_and(|i| i.leave) {
                record.status = Status::Leaving;
            }
        }
        if matches!(old.status, Status::Failed | Status::Left) {
            let failed = self.serf.members.failed.take(member);
            self.serf.members.left.take(member);
            let is_recent =
                |entry: FailedOrLeft| self.env.now - entry.since < self.config.flap_timeout;
            if old.status == Status::Failed && failed.is_some_and(is_recent) {
                self.env.out.emit_serf(Event::Flap { member });
            }
        }
        self.set_record(member, record);
        self.emit_member_event(MemberEvent::Join, member, attributes, Forced::No);
    }

    /// Handles memberlist reporting a member as dead or left. The status becomes left if it was
    /// leaving, or failed if it was alive (`handleNodeLeave`; serf 3.2).
    fn handle_node_leave(&mut self, member: MemberId) {
        let old = member_record(&mut self.env, member);
        let entry = FailedOrLeft { member, since: self.env.now };
        match old.status {
            // Serf uses only its own status and ignores whether memberlist reported dead or left.
            Status::Alive => {
                self.set_record(member, Record { status: Status::Failed, ..old });
                self.serf.members.failed.push(entry);
                self.schedule_reap(|c| c.reconnect_timeout, self.env.now);
                self.emit_member_event(MemberEvent::Failed, member, old.attributes, Forced::No);
            }
            Status::Leaving => {
                self.set_record(member, Record { status: Status::Left, ..old });
                self.serf.members.left.push(entry);
                self.schedule_reap(|c| c.tombstone_timeout, self.env.now);
                self.emit_member_event(MemberEvent::Leave, member, old.attributes, Forced::No);
            }
            Status::None => {}
            status @ (Status::Left | Status::Failed) => {
                self.env.out.emit_serf(Event::BadStateWhenLeave { member, status });
            }
        }
    }

    /// Handles memberlist reporting new metadata for a member (`handleNodeUpdate`; serf 3.3).
    fn handle_node_update(&mut self, member: MemberId, attributes: AttributesId) {
        let old = member_record(&mut self.env, member);
        if old.status != Status::None {
            self.set_record(member, Record { attributes, ..old });
            self.emit_member_event(MemberEvent::Update, member, attributes, Forced::No);
        }
    }

    /// Sends a member event to the observers, the snapshot and the application.
    fn emit_member_event(
        &mut self,
        kind: MemberEvent,
        member: MemberId,
        attributes: AttributesId,
        forced: Forced,
    ) {
        let forced = forced == Forced::Yes;
        self.env.out.emit_serf(Event::Member { kind, member, attributes, forced });
        self.snapshot_member_event(kind, member, attributes);
        self.dispatch_member_event(kind, member);
    }

    /// Records a member event in the snapshot.
    fn snapshot_member_event(
        &mut self,
        kind: MemberEvent,
        member: MemberId,
        attributes: AttributesId,
    ) {
        let clock = self.serf.clocks.member.time();
        if let Some(snapshotter) = &mut self.serf.snapshotter {
            let address = match kind {
                MemberEvent::Join => {
                    self.env.world.interner.attributes(attributes).address.text(PORT)
                }
                _ => String::new(),
            };
            snapshotter.clock_changed(self.env.now, clock);
            let name = self.env.world.interner.name(member);
            snapshotter.process_member_event(self.env.now, kind, name, &address);
        }
    }

    /// Handles a join intent. Returns whether it is new, that is, its Lamport time is above the
    /// member's status time (`handleNodeJoinIntent`; serf 3.2).
    pub(super) fn handle_join_intent(&mut self, ltime: LTime, member: MemberId, via: Via) -> bool {
        self.serf.clocks.member.witness(ltime);
        let old = member_record(&mut self.env, member);
        let is_new = if old.status == Status::None {
            self.upsert_intent(member, Intent { leave: false, ltime, since: self.env.now })
        } else if ltime <= old.ltime {
            false
        } else {
            // The transition from leaving back to alive emits no member event.
            let status = if old.status == Status::Leaving { Status::Alive } else { old.status };
            self.set_record(member, Record { ltime, status, ..old });
            true
        };
        if via != Via::PushPull || is_new {
            self.env.out.emit_serf(Event::Intent { member, leave: false, ltime, via, is_new });
        }
        is_new
    }

    /// Handles a leave intent, from the member itself or from a force-leave
    /// (`handleNodeLeaveIntent`; serf 3.2).
    pub(super) fn handle_leave_intent(
        &mut self,
        intent: LeaveIntent,
        via: Via,
    ) -> LeaveIntentOutcome {
        let LeaveIntent { ltime, member, .. } = intent;
        self.serf.clocks.member.witness(ltime);
        let outcome = self.apply_leave_intent(intent);
        let is_new = outcome != LeaveIntentOutcome::Ignored;
        if via != Via::PushPull || is_new {
            self.env.out.emit_serf(Event::Intent { member, leave: true, ltime, via, is_new });
        }
        outcome
    }

    fn apply_leave_intent(&mut self, intent: LeaveIntent) -> LeaveIntentOutcome {
        let LeaveIntent { ltime, member, prune } = intent;
        let old = member_record(&mut self.env, member);
        if old.status == Status::None {
            // The buffer does not keep `prune`.
            let buffered = Intent { leave: true, ltime, since: self.env.now };
            return if self.upsert_intent(member, buffered) {
                LeaveIntentOutcome::Rebroadcast
            } else {
                LeaveIntentOutcome::Ignored
            };
        }
        if ltime <= old.ltime {
            return LeaveIntentOutcome::Ignored;
        }
        // The intent wrongly claims that this node is leaving. Refute it with a join intent that
        // has a later Lamport time (serf 3.5).
        if member == self.serf.me && self.serf.state == SerfState::Alive {
            self.env.out.emit_serf(Event::RefutingLeave { ltime });
            self.serf.refutations.push(self.serf.clocks.member.time());
            return LeaveIntentOutcome::Ignored;
        }
        match old.status {
            Status::Alive => {
                self.set_record(member, Record { ltime, status: Status::Leaving, ..old });
            }
            Status::Failed => {
                self.set_record(member, Record { ltime, status: Status::Left, ..old });
                // The entry in the left list keeps the member's failure time.
                if let Some(entry) = self.serf.members.failed.take(member) {
                    self.serf.members.left.push(entry);
                    self.schedule_reap(|c| c.tombstone_timeout, entry.since);
                }
                self.emit_member_event(MemberEvent::Leave, member, old.attributes, Forced::Yes);
            }
            Status::Leaving | Status::Left | Status::None => {
                self.set_record(member, Record { ltime, ..old });
            }
        }
        if prune { self.handle_prune(member) } else { LeaveIntentOutcome::Rebroadcast }
    }

    /// Buffers an intent for an unknown member if it is newer than the buffered one. Returns
    /// whether it was buffered (`upsertIntent`; serf 3.4).
    fn upsert_intent(&mut self, member: MemberId, intent: Intent) -> bool {
        if self.serf.intents.get(&member).is_some_and(|i| intent.ltime <= i.ltime) {
            return false;
        }
        self.serf.intents.insert(member, intent);
        self.schedule_reap(|c| c.recent_intent_timeout, self.env.now);
        true
    }

    /// Schedules the reaper for when an entry created at `since` expires.
    fn schedule_reap(&mut self, timeout: impl Fn(&Config) -> Nanos, since: Time) {
        let expiry = since.saturating_add(timeout(self.config));
        self.serf.earliest_expiry = self.serf.earliest_expiry.min(expiry);
    }

    /// Applies and broadcasts a join intent about the node itself (`broadcastJoin`; serf 3.6).
    pub(super) fn broadcast_join(&mut self, ltime: LTime) {
        let me = self.serf.me;
        self.handle_join_intent(ltime, me, Via::Own);
        let message_id = self.add_message(SerfMessage::Join { ltime, member: me });
        self.queue_broadcast(QueueName::Intent, message_id, Notify::None);
    }

    /// Erases a member's record and latencies (`eraseNode`). The caller removes it from the lists
    /// of failed and left members.
    pub(super) fn erase_node(&mut self, member: MemberId, forced: Forced) {
        let attributes = member_record(&mut self.env, member).attributes;
        self.set_record(member, NO_RECORD);
        if self.serf.has_coordinate {
            let own = self.env.out.coordinate();
            own.store.forget(own.slot, member);
        }
        self.emit_member_event(MemberEvent::Reap, member, attributes, forced);
    }
}
