//! Building and merging Serf's push/pull state (`serf/delegate.go: LocalState, MergeRemoteState`;
//! serf 7).

use super::{
    Agent, Serf, SerfOutbox, Shared, Status,
    intents::LeaveIntent,
    lamport::LTime,
    members::NO_RECORD,
    payloads::MessageBodyId,
    ring::RingBuffer,
    sizes,
    wire::{StateLen, len},
};
use crate::{
    member::{Interner, MemberId},
    swim::{Includes, UserState, Via},
    view::{PushPullStateId, View},
    wire::len::raw_len,
};

/// The state that a node sends in a push/pull sync.
#[derive(Clone, Debug, Default)]
pub struct LocalState {
    /// The sender's clocks: member, event, query.
    pub clocks: [LTime; 3],
    /// A copy of the sender's member table, until it is released.
    pub members: Option<PushPullStateId>,
    /// The members that left.
    pub left: Vec<MemberId>,
    /// The event buffer.
    pub events: RingBuffer<MessageBodyId>,
}

/// The states in transit. State `i` is stored in entry `i - 1`, and ID 0 means no state.
#[derive(Debug, Default)]
pub(super) struct LocalStates {
    pub(super) entries: Vec<LocalState>,
    free: Vec<u32>,
    /// Placeholder for a state that is temporarily taken out.
    empty: LocalState,
}

impl LocalStates {
    /// Reserves an entry and returns it with its ID.
    pub(super) fn reserve(&mut self) -> (u32, &mut LocalState) {
        let i = self.free.pop().unwrap_or_else(|| {
            self.entries.push(LocalState::default());
            self.entries.len() as u32 - 1
        });
        (i + 1, &mut self.entries[i as usize])
    }

    /// Frees a state's entry and returns its copy of the member table.
    pub(super) fn release(&mut self, id: u32) -> Option<PushPullStateId> {
        if id == 0 {
            return None;
        }
        debug_assert!(!self.free.contains(&(id - 1)), "a state is released once");
        let state = &mut self.entries[id as usize - 1];
        // Stop sharing the sender's event buffer, so that its next write does not need a copy.
        state.events.clone_from(&self.empty.events);
        self.free.push(id - 1);
        state.members.take()
    }
}

impl Shared {
    /// Returns the Lamport time and content of each user event in a push/pull state in transit.
    pub fn state_events(&self, id: u32) -> impl Iterator<Item = (LTime, MessageBodyId)> {
        let state = id.checked_sub(1).and_then(|i| self.states.entries.get(i as usize));
        let entries = state.into_iter().flat_map(|state| state.events.entries());
        entries.map(|entry| (entry.ltime, entry.item))
    }
}

impl Serf {
    /// Copies the state for a push/pull sync (`LocalState`; serf 7.1). `event_buffer` is the
    /// capacity of the event buffer, and `members` is a copy of the member table.
    pub(super) fn local_state(
        &self,
        event_buffer: u32,
        members: PushPullStateId,
        interner: &Interner,
        shared: &mut Shared,
    ) -> UserState<Shared> {
        let (id, state) = shared.states.reserve();
        state.clocks = self.clocks();
        state.members = Some(members);
        state.left.clear();
        state.left.extend(self.members.left().iter().map(|entry| entry.member));
        state.events.clone_from(&self.events);
        let [clock, event_clock, query_clock] = state.clocks;
        let left_bytes = |m: &MemberId| u64::from(raw_len(interner.name_len(*m)));
        let slots = self.events.entries().chunk_by(|a, b| a.slot == b.slot).map(|slot| {
            let events =
                slot.iter().map(|entry| sizes::slot_event_len(&shared.payloads, entry.item));
            u64::from(len::slot(slot[0].ltime, slot.len() as u32, events.sum()))
        });
        let (slots, slot_bytes) = slots.fold((0, 0), |(n, sum), bytes| (n + 1, sum + bytes));
        let len = StateLen {
            members: self.members.len(),
            member_bytes: self.members.encoded_len(),
            left: state.left.len() as u32,
            left_bytes: state.left.iter().map(left_bytes).sum(),
            event_buffer,
            slots,
            slot_bytes,
            clock,
            event_clock,
            query_clock,
        };
        UserState { id, len }
    }
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Merges another node's state after memberlist has merged its member list (`MergeRemoteState`;
    /// serf 7.2). Updates learned this way are not rebroadcast.
    pub(super) fn merge_remote_state(&mut self, id: u32, join: bool) {
        if id == 0 {
            return;
        }
        // Take the state out of the world, because the handlers below borrow the world.
        let states = &mut self.env.world.delegates.part_mut().states;
        let theirs = std::mem::replace(&mut states.entries[id as usize - 1], states.empty.clone());
        let [clock, event_clock, query_clock] = theirs.clocks;
        for (own, remote) in [
            (&mut self.serf.clocks.member, clock),
            (&mut self.serf.clocks.event, event_clock),
            (&mut self.serf.clocks.query, query_clock),
        ] {
            // A clock's value is the next time that its owner will use.
            if remote > 0 {
                own.witness(remote - 1);
            }
        }
        // The sender's records that differ from this node's, and those of all members that left.
        let (mut differing, mut left) = (Vec::new(), theirs.left.clone());
        left.sort_unstable();
        if let Some(members) = theirs.members {
            self.env.out.members().differences(members, &mut left.into_iter(), &mut differing);
        }
        for &member in &theirs.left {
            // The time of the leave is not sent, so use the status time plus one.
            let found = differing.binary_search_by_key(&member, |(member, _)| *member);
            let record = found
                .map_or(NO_RECORD, |i| self.env.world.delegates.part().records.get(differing[i].1));
            let ltime = record.ltime.wrapping_add(1);
            self.handle_leave_intent(LeaveIntent { ltime, member, prune: false }, Via::PushPull);
        }
        for &(member, id) in &differing {
            let record = self.env.world.delegates.part().records.get(id);
            if record.status != Status::Left {
                self.handle_join_intent(record.ltime, member, Via::PushPull);
            }
        }
        if join && self.serf.event_join_ignore {
            self.serf.event_min_time = self.serf.event_min_time.max(event_clock);
        }
        if !theirs.events.shares_entries(&self.serf.events) {
            for entry in theirs.events.entries() {
                // The buffer does not store the coalesce flag, so these events are never coalesced.
                self.handle_user_event(entry.ltime, entry.item, false, Via::PushPull);
            }
        }
        self.env.world.delegates.part_mut().states.entries[id as usize - 1] = theirs;
    }
}
