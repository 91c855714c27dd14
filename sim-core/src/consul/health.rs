//! Keeps the checks of servers and clients up to date.
//!
//! Changes only mark the checks as stale. [`Health::refresh`] evaluates them once the agents have
//! reacted, so routine events such as commits cost nothing.

use std::{collections::BTreeSet, sync::Arc};

use wavetank_applications::{
    consul::{self, Event, Peer},
    raft,
};
use wavetank_protocol::Time;

use super::{
    Datacenter,
    check::Deadlines,
    clients::{Clients, Route},
    quorum::State,
    servers::Servers,
};
use crate::{
    Slot,
    observe::ClusterRef,
    outcome::{Outcome, Reason},
    plan::{self, Plan},
    watch::AgentState,
};

/// What must be evaluated again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stale {
    Nothing,
    /// The servers, and the clients whose gateways turn out to have changed.
    Servers,
    /// The servers and all clients, because the network has changed.
    Everything,
}

/// The checks of a run's servers and clients.
#[derive(Debug)]
pub(super) struct Health {
    datacenters: Arc<[Datacenter]>,
    pub servers: Servers,
    pub clients: Clients,
    /// The nodes of each datacenter that have started and have not left. They may have crashed.
    present: Vec<BTreeSet<Slot>>,
    leaving: BTreeSet<Slot>,
    stale: Stale,
}

impl Health {
    /// Creates the checks. `writers` are the first writers, in slot order.
    pub fn new(
        plan: &Plan,
        settings: &plan::Servers,
        datacenters: &Arc<[Datacenter]>,
        writers: &[Slot],
    ) -> Self {
        let (deadlines, slots) = (Deadlines::new(plan, settings), plan.cluster.slots() as usize);
        let patience = settings.config.rpc_hold_timeout;
        Self {
            servers: Servers::new(datacenters, &settings.config, deadlines),
            clients: Clients::new(datacenters, slots, writers, patience, deadlines),
            datacenters: Arc::clone(datacenters),
            present: vec![BTreeSet::new(); datacenters.len()],
            leaving: BTreeSet::new(),
            stale: Stale::Nothing,
        }
    }

    pub fn invalidate(&mut self, stale: Stale) {
        self.stale = self.stale.max(stale);
    }

    /// Records a new process and the servers that it knows.
    pub fn started(&mut self, home: usize, slot: Slot, known: &Arc<Vec<Peer>>, now: Time) {
        for needed in [home, self.datacenters[home].target] {
            if self.servers.started(needed) {
                self.invalidate(Stale::Servers);
            }
        }
        self.present[home].insert(slot);
        self.clients.started(home, slot, known, now);
    }

    /// Records that a node has begun to leave gracefully.
    pub fn leave(&mut self, home: usize, slot: Slot, now: Time) {
        self.leaving.insert(slot);
        self.clients.set_state(home, slot, AgentState::Down, now);
    }

    /// Records that a process has stopped. A datacenter is retired once all of its nodes have left,
    /// if others remain and none of them writes to it.
    pub fn stopped(&mut self, home: usize, slot: Slot, now: Time) {
        self.clients.stopped(home, slot, now);
        if !(self.leaving.remove(&slot) && self.present[home].remove(&slot)) {
            return;
        }
        let all = self.datacenters.iter().zip(&self.present);
        let mut remaining = all.filter(|(_, nodes)| !nodes.is_empty()).peekable();
        if self.present[home].is_empty()
            && remaining.peek().is_some()
            && remaining.all(|(other, _)| other.target != home)
        {
            self.servers.retire(home, now);
            self.clients.retire(home, now);
            self.invalidate(Stale::Servers);
        }
    }

    /// Notes an agent's event if it can change the state of the servers.
    pub fn event(&mut self, home: usize, slot: Slot, event: &Event) {
        match *event {
            Event::Raft(raft::Event::Committed(_) | raft::Event::RefusedVote(_)) => {}
            Event::Raft(raft::Event::LeaseExpired(since)) => {
                self.servers.lease_expired(home, slot, since);
            }
            Event::Raft(_) | Event::Bootstrapped => self.invalidate(Stale::Servers),
            _ => {}
        }
    }

    /// Evaluates the stale checks, and returns whether there were any.
    #[inline]
    pub fn refresh(&mut self, state: State<'_>) -> bool {
        let is_stale = self.stale != Stale::Nothing;
        if is_stale {
            self.evaluate(state);
        }
        is_stale
    }

    fn evaluate(&mut self, state: State<'_>) {
        let stale = std::mem::replace(&mut self.stale, Stale::Nothing);
        let gateways = self.servers.update(state, &self.datacenters);
        for (home, datacenter) in self.datacenters.iter().enumerate() {
            let (target, running) = (datacenter.target, datacenter.running(state));
            let is_lost = |home| self.servers.failure(home).is_some_and(Reason::is_lasting);
            let route = match &gateways[target] {
                Some(own) if target == home => Route::Open(own.clone()),
                // Forwarding needs no local leader, but it does need a local server.
                Some(remote) if running.iter().any(|s| state.runtime.active(s.slot).is_some()) => {
                    let name = consul::Datacenter::named(&self.datacenters[target].name);
                    Route::Open(state.relays(&running, name, remote))
                }
                _ if is_lost(home) || is_lost(target) => Route::Lost,
                _ => Route::Electing(state.candidates(&running)),
            };
            if self.clients.set_route(home, route) || stale == Stale::Everything {
                datacenter.clients.iter().for_each(|slot| self.clients.update(state, home, slot));
            }
        }
    }

    /// Ends the run, and adds the problems and metrics to its outcome.
    pub fn finish(&mut self, cluster: &ClusterRef<'_>, outcome: &mut Outcome) {
        self.clients.finish(&self.datacenters, &self.servers, cluster, outcome);
        self.servers.finish(&self.datacenters, cluster, outcome);
    }
}
