//! The true state of a datacenter, as far as its services and locks depend on it: which agents run,
//! which servers answer, and when that last changed.

use std::collections::BTreeSet;

use wavetank_applications::{
    consul::Agent,
    raft::{Raft, Role},
};
use wavetank_protocol::{Nanos, Time};

use super::{check::Deadlines, servers::Servers};
use crate::{Slot, outcome::Reason, runtime::Runtime};

/// The servers of a datacenter, by what they can do now.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Serving {
    /// The servers that are neither stopped, paused nor leaving.
    pub running: Vec<Slot>,
    /// The leader that serves reads and renews sessions. It may be waiting for a disk.
    pub leader: Option<Slot>,
    /// The servers that can reach the leader or, during an election, most of the others.
    pub linked: Vec<Slot>,
    /// The servers that answer DNS queries.
    pub answering: Vec<Slot>,
}

/// A datacenter's agents.
#[derive(Debug, Default)]
pub(super) struct Datacenter {
    pub index: usize,
    pub name: String,
    pub servers: Vec<Slot>,
    /// The servers that the run starts with, but that have yet to start.
    pub starting: BTreeSet<Slot>,
    /// The agents that are neither stopped, paused nor leaving.
    pub up: BTreeSet<Slot>,
    pub serving: Serving,
    /// When [`Self::serving`] last changed.
    pub changed_at: Option<Time>,
    /// The time within which agents should recover from that change.
    pub failover: Nanos,
    /// Whether it has ever had a leader.
    pub has_led: bool,
    /// Why no leader can commit, if no timer repairs that.
    pub outage: Option<Reason>,
}

impl Datacenter {
    /// Updates [`Self::serving`], and returns whether it has changed.
    pub fn update(
        &mut self,
        runtime: &Runtime<Agent>,
        servers: &Servers,
        allow_stale: bool,
        deadlines: &Deadlines,
    ) -> bool {
        self.outage = servers.failure(self.index).filter(|reason| reason.is_lasting());
        let serving = self.survey(runtime, servers, allow_stale);
        if serving == self.serving {
            return false;
        }
        self.has_led |= serving.leader.is_some();
        let discovery = if self.has_led { 0 } else { deadlines.discovery };
        self.failover = deadlines.failover.max(deadlines.reroute) + discovery;
        self.serving = serving;
        true
    }

    fn survey(&self, runtime: &Runtime<Agent>, servers: &Servers, allow_stale: bool) -> Serving {
        let with_raft = |slot| Some((slot, runtime.program(slot)?.raft()?));
        let up = self.servers.iter().copied().filter(|slot| self.up.contains(slot));
        let rafts: Vec<(Slot, &Raft)> = up.filter_map(with_raft).collect();
        let leader = match servers.failure(self.index) {
            Some(Reason::FrozenDisk | Reason::SlowDisk | Reason::Restoring) => {
                let leaders = rafts.iter().copied().filter(|(_, raft)| raft.role() == Role::Leader);
                leaders.max_by_key(|(_, raft)| raft.storage().term)
            }
            _ => servers.leader(self.index).and_then(with_raft),
        };

        let mut serving = Serving { leader: leader.map(|(slot, _)| slot), ..Serving::default() };
        for &(slot, raft) in &rafts {
            let reached = rafts.iter().filter(|(other, _)| runtime.can_call(slot, *other));
            let is_linked = match leader {
                Some((leader, _)) => runtime.can_call(slot, leader),
                None => self.outage.is_none() && 2 * reached.count() > rafts.len(),
            };
            let follows = is_linked
                && leader.is_some_and(|(_, own)| own.configuration().get(raft.id()).is_some());
            let has_catalog = raft.role() == Role::Leader || raft.last_contact().is_some();
            serving.running.push(slot);
            serving.linked.extend(is_linked.then_some(slot));
            serving.answering.extend((follows || allow_stale && has_catalog).then_some(slot));
        }
        serving
    }
}
