//! Joins: one-time joins through seed nodes, and `retry_join` with its discovery
//! (`agent/retry_join.go`).

use std::collections::BTreeMap;

use wavetank_applications::app::Kind;
use wavetank_protocol::{
    Time,
    member::{AddressId, MemberId},
};

use super::{POLL_INTERVAL, Simulation, processes::unplanned_occurrence, script::Task};
use crate::{
    Slot,
    metrics::JoinCounts,
    observe::{ClusterChange, reachability::accept_each_other},
    outcome::{Outcome, Reason},
    plan::{CrashKind, Plan, RetryJoin, Start},
    pool::{initial_address, outbox::Kernel},
    watch::{self, emit},
};

/// The state of a process's `retry_join` loop.
#[derive(Clone, Copy, Debug, Default)]
struct Attempts {
    failures: u32,
    is_joining: bool,
}

/// The state of all joins.
#[derive(Debug, Default)]
pub struct Joins {
    pub counts: JoinCounts,
    /// The processes whose `retry_join` has yet to succeed.
    retrying: BTreeMap<Slot, Attempts>,
    /// The changes of each slot's DNS record, if any `retry_join` uses DNS.
    records: BTreeMap<Slot, Vec<(Time, Option<AddressId>)>>,
}

impl Joins {
    /// Adds the counters to the outcome of a plan in which joins can fail or be refused.
    pub fn finish(&self, plan: &Plan, outcome: &mut Outcome) {
        if !plan.cluster.retry_joins.is_empty() || !plan.cluster.datacenters.is_empty() {
            outcome.counters.extend(self.counts.list());
        }
    }
}

impl<'p> Simulation<'p> {
    /// Joins the process on a slot through the slots in `via`. If `via` is empty, uses the
    /// delegate's choice or other running nodes.
    pub(super) fn join_through(&mut self, slot: Slot, via: &[Slot]) {
        let own = if via.is_empty() { self.lan.app_join_addresses(slot) } else { None };
        let addresses = own.unwrap_or_else(|| {
            let chosen: Vec<Slot> = if via.is_empty() {
                self.default_peers(slot)
            } else {
                via.iter().copied().filter(|&s| s != slot).collect()
            };
            chosen.iter().map(|&peer| self.lan.host(peer).address).collect()
        });
        // A node has one join at a time, so this one counts as an attempt of `retry_join`.
        if let Some(attempts) = self.joins.retrying.get_mut(&slot) {
            attempts.is_joining |= !addresses.is_empty();
        }
        self.lan.join(slot, &addresses);
    }

    /// Returns the default seed nodes for a join: the first three other running slots, preferring
    /// those that can introduce new members. A slot cannot do that if it starts or joins at the
    /// same time, is paused or unreachable, uses a different label or key, or is already in the
    /// member list.
    ///
    /// In a cluster with servers, the seeds are the other running servers, if there are any. All
    /// seeds are in the node's own datacenter.
    fn default_peers(&mut self, slot: Slot) -> Vec<Slot> {
        let cluster = &self.plan.cluster;
        let (slots, datacenter) = (cluster.slots(), cluster.datacenter(slot));
        let first = self.script.first_not_starting_with(slot, slots);
        let is_peer = |&other: &Slot| {
            other != slot && self.lan.is_running(other) && cluster.datacenter(other) == datacenter
        };
        let servers = cluster.servers.iter().flat_map(|servers| servers.slots.iter());
        let servers: Vec<Slot> = servers.filter(is_peer).collect();
        if !servers.is_empty() {
            return servers;
        }
        let Kernel { net, hosts, .. } = &self.lan.kernel;
        let me = hosts[slot.index()].member();
        let is_member = |member: MemberId| {
            let state = self.lan.member_state(slot, member).filter(|_| member != me);
            state.is_some_and(|state| !state.status.is_dead_or_left())
        };
        let is_useful_seed = |&other: &Slot| {
            let host = &hosts[other.index()];
            self.script.start_requested_at.get(&other) != self.script.start_requested_at.get(&slot)
                && !is_member(host.member())
                && !host.is_frozen()
                && net.can_exchange(slot, other)
                && net.can_stream(slot, other)
                && accept_each_other(self.lan.config(slot), self.lan.config(other))
        };
        let others = |from| (from..slots).map(Slot).filter(is_peer);
        let peers: Vec<Slot> = others(first).filter(is_useful_seed).take(3).collect();
        if peers.is_empty() { others(0).take(3).collect() } else { peers }
    }

    /// Joins a node in a joining cluster through the scenario's seed nodes that are running. The
    /// first node has no running seeds. With several datacenters, a node uses the seeds in its own,
    /// or else its servers.
    pub(super) fn join_cluster(&mut self, slot: Slot) {
        let cluster = &self.plan.cluster;
        let Start::Joining { via, .. } = &cluster.start else { return };
        if self.has_retry_join(slot) {
            return;
        }
        let local = || via.iter().filter(|&s| cluster.datacenter(s) == cluster.datacenter(slot));
        let running: Vec<Slot> = local().filter(|&s| s != slot && self.lan.is_running(s)).collect();
        if !running.is_empty() || local().next().is_none() {
            self.join_through(slot, &running);
        }
    }

    fn retry_join_of(&self, slot: Slot) -> Option<&'p RetryJoin> {
        self.plan.cluster.retry_joins.iter().rfind(|retry| retry.on.contains(slot))
    }

    /// Returns whether `retry_join` decides whom a slot's new processes join.
    pub(super) fn has_retry_join(&self, slot: Slot) -> bool {
        self.retry_join_of(slot).is_some()
    }

    /// Lists a new process in DNS and starts its `retry_join`. The first attempt follows all other
    /// starts at this instant.
    pub(super) fn begin_retry_join(&mut self, slot: Slot) {
        self.set_record(slot, Some(self.lan.host(slot).address));
        if self.lan.is_member(slot) && self.retry_join_of(slot).is_some_and(|r| !r.seeds.is_empty())
        {
            self.joins.retrying.insert(slot, Attempts::default());
            self.schedule_attempt(slot, self.now());
        }
    }

    /// Removes a stopping process from DNS and ends its `retry_join`.
    pub(super) fn end_retry_join(&mut self, slot: Slot) {
        self.set_record(slot, None);
        self.joins.retrying.remove(&slot);
    }

    fn set_record(&mut self, slot: Slot, address: Option<AddressId>) {
        if self.plan.cluster.retry_joins.iter().any(|retry| retry.dns_lag.is_some()) {
            self.joins.records.entry(slot).or_default().push((self.lan.now(), address));
        }
    }

    fn schedule_attempt(&mut self, slot: Slot, at: Time) {
        self.schedule(at, Task::RetryJoin { slot, generation: self.lan.host(slot).generation });
    }

    /// Returns the addresses that a slot finds for its seeds, possibly including its own.
    fn discover(&self, slot: Slot, retry: &RetryJoin) -> Vec<AddressId> {
        let (cluster, reachability) = (&self.plan.cluster, &self.lan.kernel.metrics.reachability);
        let is_local = |seed| reachability.cluster_of(seed) == reachability.cluster_of(slot);
        let seeds = retry.seeds.iter().filter(|&seed| !retry.is_local || is_local(seed));
        let Some(lag) = retry.dns_lag else { return seeds.map(initial_address).collect() };
        if self.lan.kernel.failing_lookups.contains(&slot) {
            return Vec::new();
        }
        let is_converged = matches!(cluster.start, Start::Converged { .. });
        let record = |seed: Slot| {
            let changes = self.joins.records.get(&seed).map_or(&[][..], Vec::as_slice);
            match changes.iter().rfind(|(at, _)| *at + lag <= self.now()) {
                Some(&(_, address)) => address,
                None if is_converged && !cluster.locate(seed).0.stopped => {
                    Some(initial_address(seed))
                }
                None => None,
            }
        };
        seeds.filter_map(record).collect()
    }

    /// Makes the next attempt of a process's `retry_join`.
    pub(super) fn attempt_join(&mut self, slot: Slot) {
        let Some(retry) = self.retry_join_of(slot) else { return };
        let (addresses, is_frozen) = (self.discover(slot, retry), self.lan.host(slot).is_frozen());
        let Some(attempts) = self.joins.retrying.get_mut(&slot).filter(|a| !a.is_joining) else {
            return;
        };
        if is_frozen {
            return self.schedule_attempt(slot, self.now() + POLL_INTERVAL);
        }
        attempts.is_joining = true;
        if addresses.is_empty() && retry.dns_lag.is_some() {
            emit!(self.lan, slot, watch::Event::LookupFailed);
        }
        self.lan.join(slot, &addresses);
        // Once they have addresses, dskit and Alertmanager retry by their own rules.
        let kind = self.lan.config(slot).app.map(|app| app.kind);
        if addresses.is_empty() || matches!(kind, Some(Kind::Ring | Kind::Alertmanager)) {
            self.join_ended(slot, !addresses.is_empty());
        }
    }

    /// Ends `retry_join` after a join that reached any node, even the joining one. Otherwise, waits
    /// for the next attempt, or exits after too many.
    pub(super) fn join_ended(&mut self, slot: Slot, succeeded: bool) {
        let Some(retry) = self.retry_join_of(slot) else { return };
        let Some(attempts) = self.joins.retrying.get_mut(&slot).filter(|a| a.is_joining) else {
            return;
        };
        if succeeded {
            self.joins.retrying.remove(&slot);
            return;
        }
        *attempts = Attempts { failures: attempts.failures + 1, is_joining: false };
        self.joins.counts.failed += 1;
        if retry.max > 0 && attempts.failures > retry.max {
            self.joins.counts.abandoned += 1;
            self.record_exit(slot, Reason::JoinsFailed);
            self.lan.kernel.metrics.cluster_changing(ClusterChange::Other, self.lan.kernel.now);
            self.kill(unplanned_occurrence(slot), slot, CrashKind::Process);
        } else {
            self.schedule_attempt(slot, self.now() + retry.interval);
        }
    }
}
