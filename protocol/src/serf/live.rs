//! Garbage collection support for a Serf node on a real network. Such a node has no coalescers,
//! snapshot or blocking prunes.

use super::{
    Agent, Serf, SerfOutbox, Shared, WaitingCall, event::QueueName, intents::Forced,
    queries::QueryPurpose,
};
use crate::{intern::LiveIds, view::View};

impl Serf {
    /// Adds the IDs that the node and its member table refer to. Call it only between inputs.
    pub fn mark_live(&self, members: &impl View, live: &mut LiveIds) {
        let mut known = Vec::new();
        members.members(&mut known);
        for &member in &known {
            members.get(member).into_iter().for_each(|record| live.records.insert(record.0));
        }
        known.extend(self.intents.keys());
        known.extend(self.prunes.iter().map(|prune| prune.1));
        known.extend(self.open_queries.iter().flat_map(super::queries::OpenQuery::senders));
        known.extend(self.waiters.iter().filter_map(|waiter| match waiter.call {
            WaitingCall::ForceLeave(member) => Some(member),
            WaitingCall::Leave => None,
        }));
        for member in &known {
            live.members.insert(member.0);
        }
        for name in QueueName::ALL {
            self.queues.queue(name).mark_live(live);
        }
        self.events.entries().iter().for_each(|entry| live.bodies.insert(entry.item.0));
    }
}

impl Shared {
    /// Frees the messages and records that are not live, and marks the IDs that the others refer
    /// to. No push/pull state may be in use.
    pub fn retain(&mut self, live: &mut LiveIds) {
        self.payloads.retain(live);
        self.records.retain(live);
    }
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Limits the state that Serf limits only by time, or not at all. Keeps at most `limit` entries
    /// in each queue and buffer, and `max_departed` each of failed members, left members and
    /// buffered intents. The oldest entries are dropped.
    pub fn shed_load(&mut self, limit: u32, max_departed: u32) {
        let serf = &mut *self.serf;
        serf.queues.prune(limit);
        serf.events.keep_newest(limit as usize);
        serf.queries.keep_newest(limit as usize);
        serf.prunes.truncate(limit as usize);
        // Each conflicting alive message starts a vote, and the first one decides.
        let mut votes = 0;
        serf.open_queries.retain(|query| {
            votes += u32::from(query.purpose == QueryPurpose::Vote);
            query.purpose != QueryPurpose::Vote || votes == 1
        });
        let intents = serf.intents.iter().map(|(&member, intent)| (intent.since, member));
        for member in oldest(intents.collect(), max_departed) {
            serf.intents.remove(&member);
        }
        for list in [self.serf.members.failed(), self.serf.members.left()].map(<[_]>::to_vec) {
            let entries = list.iter().map(|entry| (entry.since, entry.member));
            for member in oldest(entries.collect(), max_departed) {
                self.serf.members.failed.take(member);
                self.serf.members.left.take(member);
                self.erase_node(member, Forced::No);
            }
        }
        self.serf.timers_dirty = true;
        self.update_timers();
    }
}

/// Returns the items of all entries except the `keep` newest.
fn oldest<T: Ord, I: Ord>(mut entries: Vec<(T, I)>, keep: u32) -> impl Iterator<Item = I> {
    let excess = entries.len().saturating_sub(keep as usize);
    if excess > 0 {
        entries.sort_unstable();
    }
    entries.into_iter().take(excess).map(|(_, item)| item)
}
