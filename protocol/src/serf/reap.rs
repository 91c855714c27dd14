//! The reaper, which erases expired failed members, left members and buffered intents
//! (`serf/serf.go: handleReap, reap, reapIntents`; serf 3.8).
//!
//! Serf runs the reaper every `reap_interval`. The model skips most runs that would erase nothing.
//! It schedules the next run for the first tick after the earliest expiry, and keeps that run even
//! if the member comes back.

use super::{Agent, Config, Serf, SerfOutbox, intents::Forced, members::FailedOrLeft};
use crate::{
    time::{NEVER, Time, next_tick},
    view::View,
};

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Reschedules the next run if a newly added entry expires before it. Ticks up to `after` have
    /// passed.
    pub(super) fn arm_reap(&mut self, after: Time) {
        let serf = &mut *self.serf;
        let expiry = std::mem::replace(&mut serf.earliest_expiry, NEVER);
        let interval = self.config.reap_interval;
        if expiry != NEVER && interval > 0 {
            // The reaper erases only entries that are strictly older than their timeout, so a tick
            // at the exact expiry time is too early.
            serf.reap_at =
                serf.reap_at.min(next_tick(serf.first_reap_tick, interval, expiry.max(after)));
        }
    }

    /// Erases expired failed members, left members and intents, in that order (serf 3.8).
    pub(super) fn reap(&mut self) {
        let config = self.config;
        let now = self.env.now;
        for (left, timeout) in [(false, config.reconnect_timeout), (true, config.tombstone_timeout)]
        {
            let mut i = 0;
            loop {
                let members = &mut self.serf.members;
                let list = if left { &mut members.left } else { &mut members.failed };
                let Some(&FailedOrLeft { member, since }) = list.all().get(i) else { break };
                if now - since <= timeout {
                    i += 1;
                    continue;
                }
                // As in Serf, the last entry moves to this index and is examined next. This
                // preserves the order of member-reap events.
                list.take(member);
                self.erase_node(member, Forced::No);
            }
        }
        let timeout = config.recent_intent_timeout;
        self.serf.intents.retain(|_, intent| now - intent.since <= timeout);
        self.serf.reap_at = NEVER;
        self.serf.earliest_expiry = self.serf.find_earliest_expiry(config);
    }
}

impl Serf {
    /// Returns when the first failed member, left member or intent expires.
    pub(super) fn find_earliest_expiry(&self, config: &Config) -> Time {
        let lists = [
            (self.members.failed(), config.reconnect_timeout),
            (self.members.left(), config.tombstone_timeout),
        ];
        let members = lists
            .into_iter()
            .flat_map(|(list, timeout)| list.iter().map(move |entry| (entry.since, timeout)));
        let intents = self.intents.values().map(|i| (i.since, config.recent_intent_timeout));
        let expiries = members.chain(intents).map(|(since, timeout)| since.saturating_add(timeout));
        expiries.min().unwrap_or(NEVER)
    }
}
