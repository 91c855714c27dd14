//! Collects a run's metrics, as defined in `docs/metrics.md`.
//!
//! The collector is notified of every member state change and every timeline action. It keeps the
//! data that the metrics need and builds the [`crate::outcome::Outcome`] at the end. It only
//! observes the simulation.

pub(crate) mod by_member;
mod changes;
mod convergence;
pub(crate) mod coverage;
pub(crate) mod deferred;
mod events;
mod false_positives;
mod finish;
mod heal;
pub(crate) mod incidents;
pub(crate) mod levels;
mod list_checks;
pub mod measures;
mod open_changes;
mod peaks;
mod process_table;
pub(crate) mod reachability;
pub(crate) mod real;
pub(crate) mod recipients;
pub(crate) mod results;
pub mod samples;
pub(crate) mod slot_bits;
pub(crate) mod spread;
mod udp_check;

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};
use wavetank_applications::Config;
use wavetank_protocol::{
    Nanos, Time,
    member::{AttributesId, Interner, MemberId, MemberState, Status},
    swim::Node,
};

pub(crate) use crate::outcome::MAX_LISTED_NAMES;
pub use convergence::ClusterChange;

use crate::{
    Slot,
    expectation::Deadline,
    host::Host,
    metrics::{self, Counts},
    net::Net,
    outcome::{self, PerformedEntry},
    plan::{Action, EntryIndex, Plan},
    views::Views,
};

use changes::Change;
pub use changes::{ChangeKind, Occurrence};
use convergence::{Convergence, ConvergenceTime};
use coverage::{Coverage, MAX_EXACT_NODES};
use deferred::Deferred;
use false_positives::{Accusations, Declarations, FaultTimes};
use heal::Heal;
use incidents::Incidents;
use levels::Levels;
use list_checks::{ListChecks, Truth};
use measures::{MeasureSet, Measures};
use open_changes::OpenChanges;
use reachability::{Reachability, SideMap};
use real::RealMembers;
use recipients::Ending;
use results::Results;
use samples::{RawSample, Samples};
use slot_bits::SlotBits;
use spread::Spread;
use udp_check::UdpCheck;

/// Maximum number of observers in a status timeline.
const SAMPLED_OBSERVERS: u32 = 64;
/// Maximum number of refutations measured concurrently. Any others are skipped.
const MAX_OPEN_REFUTATIONS: u32 = 256;

/// A read-only view of the cluster for the collector.
#[derive(Clone, Copy, Debug)]
pub struct ClusterRef<'a> {
    /// Current time.
    pub now: Time,
    /// Interned member states and names.
    pub interner: &'a Interner,
    /// Hosts, by slot.
    pub hosts: &'a [Host],
    /// Nodes, by slot.
    pub nodes: &'a [Option<Node>],
    /// The network.
    pub net: &'a Net,
    /// The slot of each member.
    pub slot_of: &'a [Slot],
    /// All distinct settings. Each host has an index into this list.
    pub configs: &'a [Config],
    /// All nodes' views.
    pub views: &'a Views,
}

impl ClusterRef<'_> {
    /// Returns a member's state in a slot's view.
    pub(crate) fn member_state(&self, slot: Slot, member: MemberId) -> Option<MemberState> {
        self.views.get(slot, member).map(|b| self.interner.state(b))
    }

    /// Returns the member on a slot.
    pub(crate) fn member(&self, slot: Slot) -> MemberId {
        self.hosts[slot.index()].member()
    }

    /// Returns the name of the member on a slot.
    pub(crate) fn slot_name(&self, slot: Slot) -> String {
        self.member_name(self.member(slot))
    }

    /// Returns a member's name.
    pub(crate) fn member_name(&self, member: MemberId) -> String {
        self.interner.name(member).to_owned()
    }

    /// Returns the state of the node on `subject` in the view of the node on `observer`.
    fn member_state_of(&self, observer: Slot, subject: Slot) -> Option<MemberState> {
        self.member_state(observer, self.member(subject))
    }

    /// Returns whether a process is running under the record's member name but at a different
    /// address. If the plan has no duplicate names, only the member's own slot is checked.
    fn has_name_conflict(&self, held: MemberState, has_duplicate_names: bool) -> bool {
        let address = self.interner.attributes(held.attributes).address;
        let is_conflicting = |host: &Host| {
            host.is_running() && host.member() == held.member && host.address != address
        };
        is_conflicting(&self.hosts[self.slot_of[held.member.index()].index()])
            || has_duplicate_names && self.hosts.iter().any(is_conflicting)
    }

    /// Returns all member states in a slot's view.
    fn view(&self, slot: Slot) -> impl Iterator<Item = MemberState> {
        let all = (0..self.interner.member_count()).map(MemberId);
        all.filter_map(move |member| self.member_state(slot, member))
    }

    /// Returns the settings in force on a slot.
    pub(crate) fn config(&self, slot: Slot) -> &Config {
        &self.configs[self.hosts[slot.index()].config() as usize]
    }

    /// Returns a slot's probe timeout. A shorter partition cannot make its probes fail, because the
    /// node falls back to an indirect probe after this time.
    fn probe_timeout(&self, slot: Slot) -> Nanos {
        self.config(slot).probe_timeout.max(1)
    }
}

/// Collects the metrics of one run.
#[derive(Debug, Default)]
pub struct MetricsCollector<M> {
    /// Counters that are incremented where the event happens.
    pub counts: Counts,
    /// Delegate-specific metrics.
    pub delegates: M,
    pub(crate) levels: Levels,
    /// The ID of each timeline event.
    entry_ids: Vec<String>,
    convergence: Convergence,
    convergence_time: ConvergenceTime,
    /// Whether the run ends with an agent that exited on its own, or with a split in another pool.
    /// Correct lists do not make such a cluster converged.
    pub(crate) is_incomplete: bool,
    pub(crate) lists: ListChecks,
    udp: UdpCheck,
    /// The first slot of the real agents, if the plan has any. Records about them are not measured.
    first_real: Option<Slot>,
    pub(crate) real: RealMembers,
    /// Whether the plan has nodes that join under another node's name.
    has_duplicate_names: bool,
    pub(crate) open_changes: OpenChanges,
    /// Number of open changes that are refutations.
    open_refutations: u32,
    pub(crate) reachability: Reachability,
    pub(crate) faults: FaultTimes,
    /// Running, reachable members that are marked dead.
    false_positives: Incidents,
    /// Reachable members that are marked dead as a delayed effect of a partition or a stop.
    post_partition: Deferred<Incidents>,
    /// Running members that are marked dead across a partition.
    partition_deaths: Deferred<Incidents>,
    /// Members that are listed by nodes of another cluster.
    foreign_members: Incidents,
    /// Members that called leave but are marked failed.
    pub(crate) left_as_failed: Incidents,
    /// Members whose alive messages are rejected by nodes that have the same name at a different
    /// address.
    conflicts: Incidents,
    /// When each node that declared a member dead started to suspect it.
    declarations: Deferred<Declarations>,
    /// The member incarnations that were suspected by a node that could reach them.
    accusations: Accusations,
    /// True suspicion start times for slots whose clocks may drift. Events from other slots already
    /// carry the true time.
    suspected_since: FxHashMap<(Slot, MemberId), Time>,
    /// The observer, member and start time of the suspicion that just ended in a dead declaration.
    ended_suspicion: Option<(Slot, MemberId, Time)>,
    /// Partitions that have ended but not yet healed.
    heals: Vec<Heal>,
    /// The timeline occurrences to list in the outcome.
    happened: Vec<PerformedEntry>,
    samples: Samples,
    results: Results,
    /// The most recent occurrence that restarted nodes, with its time and slots. These nodes are
    /// not observers of each other's starts, because only a process that stops at the same instant
    /// could know about them immediately.
    restarted: Option<(Occurrence, Time, Vec<Slot>)>,
    /// Whether a timeline task is running and may still make more changes.
    is_running_task: bool,
    /// Timeline events with at least one change that has reached all nodes. An event stays here
    /// until all of its changes have.
    newly_known: Vec<EntryIndex>,
    /// Whether each timeline event has been added to `newly_known`.
    reported_known: Vec<bool>,
    /// Members that have stopped, or that any node has marked dead or left, since a process last
    /// started under their name.
    dead_or_left: FxHashSet<MemberId>,
    /// For each member that was in `dead_or_left` when its current process started, the observers
    /// that have marked it dead or left since.
    died_since_restart: FxHashMap<MemberId, SlotBits>,
    /// The slot and member of each process that has called leave. Cleared when a new process starts
    /// on that slot under the same name.
    pub(crate) called_leave: FxHashSet<(Slot, MemberId)>,
    /// The members in `called_leave` that some observer has recorded as failed.
    failed_leaves: FxHashSet<MemberId>,
    /// The start time of each leave call that has not returned, by member and slot.
    pending_leaves: BTreeMap<(MemberId, Slot), Time>,
}

impl<M: MeasureSet> MetricsCollector<M> {
    /// Creates a collector for a run of a plan.
    pub fn new(plan: &Plan, slots: u32, delegates: M) -> Self {
        let large = slots > MAX_EXACT_NODES;
        let max_incidents = results::max_incidents(large);
        Self {
            delegates,
            levels: Levels::new(plan, slots),
            entry_ids: plan.timeline.iter().map(|e| e.id.clone()).collect(),
            lists: ListChecks::new(&plan.cluster),
            first_real: plan.cluster.real_slots().iter().next(),
            reachability: Reachability::new(plan),
            has_duplicate_names: plan
                .timeline
                .iter()
                .any(|entry| matches!(entry.action, Action::Join { name_of: Some(_), .. })),
            false_positives: Incidents::new(max_incidents),
            post_partition: Deferred::new(Incidents::new(max_incidents)),
            partition_deaths: Deferred::new(Incidents::new(max_incidents)),
            foreign_members: Incidents::new(max_incidents),
            left_as_failed: Incidents::new(max_incidents),
            conflicts: Incidents::new(max_incidents),
            declarations: Deferred::new(Declarations::new(plan)),
            samples: Samples::new(large),
            results: Results::new(large),
            reported_known: vec![false; plan.timeline.len()],
            ..Self::default()
        }
    }

    /// Returns an occurrence's name as it appears in reports.
    pub(crate) fn occurrence_name(&self, occurrence: Occurrence) -> String {
        occurrence_name(&self.entry_ids, occurrence)
    }

    /// Returns whether a slot is reserved for a real agent.
    #[inline]
    pub fn is_real(&self, slot: Slot) -> bool {
        self.first_real.is_some_and(|first| slot >= first)
    }

    /// Returns whether a name belongs to a real agent.
    #[inline]
    fn is_real_member(&self, member: MemberId, cluster: &ClusterRef<'_>) -> bool {
        self.first_real.is_some() && self.is_real(cluster.slot_of[member.index()])
    }

    /// Returns the list checks and the state that they read.
    fn list_checks<'a>(
        &'a mut self,
        cluster: &'a ClusterRef<'a>,
    ) -> (&'a mut ListChecks, Truth<'a>) {
        let Self { lists, convergence, levels, reachability: reach, conflicts, .. } = self;
        let (processes, false_positives) = (&levels.processes, &self.false_positives);
        (lists, Truth { cluster, convergence, processes, reach, conflicts, false_positives })
    }

    /// Brings the list checks up to the current time. Call it before any change that they read.
    #[inline]
    pub(crate) fn advance(&mut self, cluster: &ClusterRef<'_>) {
        if self.lists.is_due(cluster.now) {
            let (lists, truth) = self.list_checks(cluster);
            lists.advance(truth);
        }
    }

    /// Records that a process started on a slot.
    pub fn started(&mut self, slot: Slot, member: MemberId, now: Time) {
        if self.dead_or_left.remove(&member) || self.died_since_restart.contains_key(&member) {
            let nobody = self.levels.processes.running().empty_like();
            self.died_since_restart.insert(member, nobody);
        }
        self.levels.started(slot, now);
        self.convergence.assign(member, self.reachability.cluster_of(slot));
        if self.reachability.add_processes(slot, 1, now) {
            self.relays_changed(now);
        }
    }

    /// Handles a change in reachability after a node started or stopped that connected other nodes.
    fn relays_changed(&mut self, now: Time) {
        self.delegates.each_mut().for_each(|m| m.relays_changed(&self.reachability, now));
        self.update_partitions(now);
    }

    /// Updates which nodes a partition separates from the open changes.
    fn update_partitions(&mut self, now: Time) {
        self.open_changes.select(|change| {
            change.coverage.update_partitions(&self.reachability, now);
            false
        });
    }

    /// Records that the run starts with a converged cluster of these members.
    pub fn start_converged(&mut self, members: &[(MemberId, AttributesId)], now: Time) {
        if members.is_empty() {
            return;
        }
        self.convergence.start_converged(members);
        self.levels.start_converged(members.len());
        self.check_convergence(now);
    }

    /// Records that a process stopped. Must be called before its view is removed.
    pub fn stopped(&mut self, slot: Slot, cluster: &ClusterRef<'_>) {
        let (now, member) = (cluster.now, cluster.member(slot));
        self.advance(cluster);
        let was_active = self.levels.stopped(slot, now);
        if was_active {
            self.lists.deactivated(slot, member, &self.convergence, now);
        }
        self.lists.request_audit(now);
        let own_cluster = self.reachability.cluster_of(slot);
        let relays_changed = self.reachability.add_processes(slot, -1, now);
        for state in cluster.view(slot) {
            if self.is_real_member(state.member, cluster) {
                continue;
            }
            self.levels.status_changed(now, Some(state.status), None);
            if was_active && state.member != member {
                self.convergence.record(own_cluster, state.member, Some(state), None);
            }
        }
        if was_active {
            self.convergence.set_active(member, false);
        }
        self.dead_or_left.insert(member);
        self.leave_ended(slot, member, None);
        for incidents in [&mut self.foreign_members, &mut self.left_as_failed, &mut self.conflicts]
        {
            incidents.stopped(slot, now);
        }
        let has_duplicate_names = self.has_duplicate_names;
        self.conflicts.retain_observers(member, now, |observer| {
            let held = cluster.member_state(observer, member);
            held.is_some_and(|held| cluster.has_name_conflict(held, has_duplicate_names))
        });
        self.stop_observing(slot, member, now);
        // A process's own announcements are measured until it stops, except for its leave. A crash
        // measurement starts after this call.
        let own =
            self.open_changes.of_slot(slot, |c| c.member == member && c.kind != ChangeKind::Left);
        self.end_changes(own, Ending::Superseded, now);
        self.delegates.each_mut().for_each(|m| m.stopped(slot, member, now));
        if relays_changed {
            self.relays_changed(now);
            self.interrupt_heals(cluster);
        }
        self.record_known_spreads();
        self.check_convergence(now);
    }

    /// Records that a node called leave. It counts as left from now on, even though its process is
    /// still running.
    pub fn left(&mut self, slot: Slot, cluster: &ClusterRef<'_>) {
        self.advance(cluster);
        if !self.levels.processes.left(slot) {
            return;
        }
        let (now, member) = (cluster.now, cluster.member(slot));
        self.lists.deactivated(slot, member, &self.convergence, now);
        let own_cluster = self.reachability.cluster_of(slot);
        for state in cluster.view(slot).filter(|state| state.member != member) {
            if !self.is_real_member(state.member, cluster) {
                self.convergence.record(own_cluster, state.member, Some(state), None);
            }
        }
        self.convergence.set_active(member, false);
        self.called_leave.insert((slot, member));
        self.pending_leaves.insert((member, slot), now);
        self.stop_observing(slot, member, now);
        self.record_known_spreads();
        self.check_convergence(now);
    }

    /// Ends the false positives by and about a process that has stopped or called leave, and
    /// excuses it from the messages that it has yet to receive.
    fn stop_observing(&mut self, slot: Slot, member: MemberId, now: Time) {
        for incidents in [
            &mut self.false_positives,
            self.post_partition.current(),
            self.partition_deaths.current(),
        ] {
            incidents.close(member, now);
            incidents.stopped(slot, now);
        }
        let nobody_runs = self.levels.processes.running().len() == 0;
        let known = self.open_changes.select(|change| {
            // The last node that could have detected the crash crashed at the same instant.
            change.unknown_to_all |= nobody_runs && change.began == now;
            change.coverage.stopped(slot, now);
            change.statuses.retain(|(observer, _)| *observer != slot);
            change.is_known()
        });
        self.changes_known(known, now);
        self.delegates.each_mut().for_each(|m| m.excuse(slot, now));
    }

    /// Called after the node on a slot stops or leaves. Keeps the member active if another active
    /// node shares its name.
    pub fn keep_active_if_name_shared(&mut self, slot: Slot, cluster: &ClusterRef<'_>) {
        if !self.has_duplicate_names {
            return;
        }
        let member = cluster.member(slot);
        let stays = |&other: &Slot| other != slot && self.levels.processes.is_active(other);
        let (same, others): (Vec<Slot>, Vec<Slot>) = Slot::all(cluster.hosts.len())
            .filter(stays)
            .partition(|&other| cluster.member(other) == member);
        let namesake = same.first().and_then(|&other| cluster.nodes[other.index()].as_ref());
        if let Some(node) = namesake {
            let held = others.iter().filter_map(|&other| cluster.member_state(other, member));
            self.convergence.keep_active_if_name_shared(member, node.identity().attributes, held);
            self.check_convergence(cluster.now);
        }
    }

    /// Returns the slot that a member record refers to. If several nodes share the name, the
    /// record's address identifies the slot.
    pub(crate) fn subject_slot(
        &self,
        member: MemberId,
        state: Option<MemberState>,
        cluster: &ClusterRef<'_>,
    ) -> Slot {
        let owner = cluster.slot_of[member.index()];
        let Some(state) = state.filter(|_| self.has_duplicate_names) else { return owner };
        let address = cluster.interner.attributes(state.attributes).address;
        let found = cluster.hosts.iter().position(|h| h.member() == member && h.address == address);
        found.map_or(owner, Slot::at)
    }

    /// Excludes all pairs with this slot from the partition heal measurements.
    pub fn exclude_from_heals(&mut self, slot: Slot, cluster: &ClusterRef<'_>) {
        let state = |observer, subject| cluster.member_state_of(observer, subject);
        for heal in &mut self.heals {
            heal.exclude(slot, &self.reachability, state, cluster.now);
        }
        self.sample_heals();
    }

    /// Updates the pending heals after a reachability change. Newly partitioned pairs are excluded.
    fn interrupt_heals(&mut self, cluster: &ClusterRef<'_>) {
        let state = |observer, subject| cluster.member_state_of(observer, subject);
        for heal in &mut self.heals {
            heal.count_pairs(&self.reachability, state, cluster.now);
        }
        self.sample_heals();
    }

    /// Adds a sample for each partition that has healed, and an infinite one for each that has no
    /// pairs left to heal.
    fn sample_heals(&mut self) {
        let is_over = |heal: &mut Heal| heal.healed_at.is_some() || !heal.has_pairs();
        for Heal { occurrence, began, healed_at, .. } in self.heals.extract_if(.., is_over) {
            let (occurrence, value) = (Some(occurrence), healed_at.map(|healed| healed - began));
            self.samples.push(&metrics::HEAL, RawSample { began, member: None, occurrence, value });
        }
    }

    /// Records the end of a leave. `value` is the duration of the call, or `None` if the process
    /// stopped before it returned.
    pub fn leave_ended(&mut self, slot: Slot, member: MemberId, value: Option<Nanos>) {
        if let Some(began) = self.pending_leaves.remove(&(member, slot)) {
            let sample = RawSample { began, member: Some(member), occurrence: None, value };
            self.samples.push(&metrics::LEAVE_TIME, sample);
        }
    }

    /// Recomputes reachability between slots after a network, host or settings change. `ended` is
    /// the occurrence whose condition just ended, or that changed settings. Returns the new sides
    /// if they changed.
    pub fn update_reachability(
        &mut self,
        ended: Option<Occurrence>,
        cluster: &ClusterRef<'_>,
    ) -> Option<&SideMap> {
        self.advance(cluster);
        self.reachability.update(cluster, &self.levels.processes)?;
        self.lists.request_audit(cluster.now);
        let name = ended.map_or_else(String::new, |occurrence| self.occurrence_name(occurrence));
        self.delegates
            .each_mut()
            .for_each(|m| m.partitions_changed(&name, &self.reachability, cluster));
        self.update_partitions(cluster.now);
        self.interrupt_heals(cluster);
        if let Some(occurrence) = ended {
            self.begin_heal(occurrence, cluster);
        }
        Some(self.reachability.sides())
    }

    /// Starts measuring the heal time of a partition that just ended.
    fn begin_heal(&mut self, occurrence: Occurrence, cluster: &ClusterRef<'_>) {
        let members = self.levels.processes.active().clone();
        let state = |observer, subject| cluster.member_state_of(observer, subject);
        let heal = Heal::new(occurrence, cluster.now, members, &self.reachability, state);
        self.heals.extend(heal);
        self.sample_heals();
    }

    /// Returns the total number of queued messages, including delegate queues, and the number of
    /// active nodes.
    pub fn queued(&self) -> (u64, u64) {
        let of_delegates: u64 = self.delegates.each().map(Measures::queued).sum();
        (self.levels.queued() + of_delegates, self.convergence.active_nodes)
    }

    /// Records that the run is ending early.
    pub fn record_early_end(&mut self, why: String, now: Time) {
        self.happened.push(PerformedEntry::new(why, "end", now));
    }

    /// Records that the process on a slot quit after losing a name conflict vote. All such
    /// processes share one entry, which has the time of the first.
    pub fn record_quit(&mut self, slot: Slot, cluster: &ClusterRef<'_>) {
        self.counts.agent_shutdowns += 1;
        self.add_to_shared_entry("lost votes", "quit", slot, cluster);
    }

    /// Records that a node did not join because it could not get the requested name or address. All
    /// such nodes share one entry, which has the time of the first.
    pub fn record_refused_join(&mut self, slot: Slot, cluster: &ClusterRef<'_>) {
        self.add_to_shared_entry("refused joins", "refused", slot, cluster);
    }

    fn add_to_shared_entry(
        &mut self,
        title: &str,
        action: &str,
        slot: Slot,
        cluster: &ClusterRef<'_>,
    ) {
        let known = self.happened.iter().position(|entry| entry.action == action);
        let index = known.unwrap_or_else(|| {
            self.happened.push(PerformedEntry::new(title.to_owned(), action, cluster.now));
            self.happened.len() - 1
        });
        let entry = &mut self.happened[index];
        entry.count += 1;
        if entry.nodes.len() < MAX_LISTED_NAMES {
            entry.nodes.push(cluster.slot_name(slot));
        }
    }

    /// Records that a timeline event acts on these slots.
    pub fn record_action(
        &mut self,
        occurrence: Occurrence,
        action: &'static str,
        slots: &[Slot],
        cluster: &ClusterRef<'_>,
    ) {
        if slots.is_empty() {
            // With no targets, there is no update to wait for.
            self.record_known(occurrence.entry);
        }
        if ["restart", "set-config"].contains(&action) {
            self.restarted = Some((occurrence, cluster.now, slots.to_vec()));
        }
        if !self.results.count_occurrence(occurrence.entry) {
            return;
        }
        let entry = PerformedEntry::new(self.occurrence_name(occurrence), action, cluster.now);
        let names = slots.iter().map(|&slot| cluster.slot_name(slot));
        let nodes = names.take(MAX_LISTED_NAMES).collect();
        self.happened.push(PerformedEntry { count: slots.len() as u64, nodes, ..entry });
    }

    /// Records that the timeline is about to change the cluster.
    pub fn cluster_changing(&mut self, change: ClusterChange, now: Time) {
        self.check_convergence(now);
        self.convergence_time.changing(change, self.is_partitioned(), now);
    }

    /// Returns whether a partition separates two active nodes of the same cluster.
    fn is_partitioned(&self) -> bool {
        self.reachability.separates(self.levels.processes.active().iter())
    }

    fn check_convergence(&mut self, now: Time) {
        self.convergence_time.update(self.are_lists_true(), now);
    }

    /// Returns whether all active nodes' member lists are correct.
    fn are_lists_true(&self) -> bool {
        self.convergence.is_converged()
            && (!self.has_duplicate_names
                || self.convergence.active_nodes == u64::from(self.levels.processes.active().len()))
    }

    /// Starts measuring the dissemination of a member change.
    pub fn begin_change(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        kind: ChangeKind,
        cluster: &ClusterRef<'_>,
    ) {
        let member = cluster.member(slot);
        // An action that undoes an earlier change to the same node ends that change's measurement.
        let scripted = !matches!(kind, ChangeKind::Refuted { .. });
        if scripted {
            // A process with a new name undoes nothing, because the old member is still gone.
            let is_undone =
                |c: &Change| c.member == member && c.is_scripted() && undoes(c.kind, kind);
            let undone = self.open_changes.of_slot(slot, is_undone);
            self.end_changes(undone, Ending::Superseded, cluster.now);
        }
        let starts = matches!(kind, ChangeKind::Alive { address: Some(_), .. });
        if starts && cluster.slot_of[member.index()] != slot {
            // Records with this name also refer to the node that owns it.
            return;
        }
        let mut waiting = self.receivers(slot, cluster);
        if let Some((together, at, slots)) = &self.restarted
            && starts
            && (*together, *at) == (occurrence, cluster.now)
        {
            for &other in slots {
                waiting.remove(other);
            }
        }
        let (now, reach) = (cluster.now, &self.reachability);
        if !scripted && reach.has_partitions() {
            // Refutations create no expectations and are timed only on their side of a partition.
            waiting.retain(|other| !reach.is_partitioned(other, slot));
        }
        if starts && reach.has_partitions() {
            // Across a partition, a record of the previous process is not a delivery.
            let has_record =
                |other| kind.is_known_by(cluster.member_state(other, member), cluster.interner);
            waiting.retain(|other| !(reach.is_partitioned(other, slot) && has_record(other)));
        }
        let is_down = matches!(kind, ChangeKind::Crashed | ChangeKind::Left);
        let is_news_to_all = self.levels.processes.all_active()
            && !self.has_duplicate_names
            && self.convergence.is_news_to_all(member, kind);
        if is_down && !is_news_to_all {
            // An observer that never knew the member has nothing to learn.
            waiting.retain(|other| cluster.member_state(other, member).is_some());
        }
        let coverage = match kind {
            ChangeKind::Crashed => {
                let deadline = self.detection_deadline(&waiting, cluster);
                let mut coverage = Coverage::new(now, deadline, None, waiting, reach);
                coverage.do_not_await(slot, reach);
                coverage
            }
            ChangeKind::Left | ChangeKind::Alive { .. } | ChangeKind::Refuted { .. } => {
                let deadline =
                    self.gossip_deadline(slot, cluster.config(slot).retransmit_mult, cluster);
                Coverage::new(now, deadline, Some(slot), waiting, reach)
            }
        };
        let (index_in_entry, wants_curve) =
            if scripted { self.results.begin(occurrence.entry) } else { (0, false) };
        let mut change = Change {
            occurrence,
            member,
            slot,
            kind,
            began: cluster.now,
            index_in_entry,
            wants_curve,
            is_awaited: true,
            coverage,
            first_suspected: None,
            first_dead: None,
            unknown_to_all: false,
            statuses: Vec::new(),
        };
        self.begin_status_timeline(&mut change, cluster);
        change.unknown_to_all = self.levels.processes.running().len() == 0;
        if !is_news_to_all {
            self.mark_already_known(&mut change, cluster);
        }
        self.open_refutations += u32::from(!scripted);
        let is_known = change.is_known();
        let id = self.open_changes.begin(change);
        if is_known {
            self.changes_known(vec![id], now);
        }
    }

    /// Returns the deadline of a message that a slot starts to gossip now. `mult` is the retransmit
    /// multiplier of the message's queue.
    pub(crate) fn gossip_deadline(
        &self,
        slot: Slot,
        mult: u32,
        cluster: &ClusterRef<'_>,
    ) -> Deadline {
        Deadline::gossip(cluster.config(slot), mult, self.levels.processes.running().len())
    }

    /// Returns the deadline for detecting a crash that happens now. The observer with the fastest
    /// settings determines it, because that observer tells the others.
    fn detection_deadline(&self, observers: &SlotBits, cluster: &ClusterRef<'_>) -> Deadline {
        let observers =
            observers.iter().take(if cluster.configs.len() == 1 { 1 } else { usize::MAX });
        let configs: BTreeSet<u16> = observers.map(|o| cluster.hosts[o.index()].config()).collect();
        let nodes = self.levels.processes.running().len() + 1;
        let deadline = |config: u16| Deadline::detection(&cluster.configs[config as usize], nodes);
        configs.into_iter().map(deadline).min().unwrap_or_default()
    }

    /// Starts the status timeline of a member that crashed or left, if there is room for one.
    fn begin_status_timeline(&mut self, change: &mut Change, cluster: &ClusterRef<'_>) {
        let is_down = matches!(change.kind, ChangeKind::Crashed | ChangeKind::Left);
        let waiting = change.coverage.waiting();
        if is_down && waiting.len() > 0 && self.results.begin_status_timeline() {
            let first = |o| {
                (cluster.now.since_start(), observed_status(cluster.member_state(o, change.member)))
            };
            let sample = waiting.iter().step_by(waiting.len().div_ceil(SAMPLED_OBSERVERS) as usize);
            change.statuses = sample.map(|observer| (observer, vec![first(observer)])).collect();
        }
    }

    /// Marks the observers that already know about a new change.
    fn mark_already_known(&self, change: &mut Change, cluster: &ClusterRef<'_>) {
        let is_down = matches!(change.kind, ChangeKind::Crashed | ChangeKind::Left);
        let own = change.slot;
        change.unknown_to_all = true;
        for observer in self.levels.processes.running().iter().filter(|&other| other != own) {
            let state = cluster.member_state(observer, change.member);
            change.unknown_to_all &= state.is_none();
            if is_down {
                change.record_detection(state, cluster.now);
            }
            if change.kind.is_known_by(state, cluster.interner) {
                change.coverage.mark_reached(observer, cluster.now);
            }
        }
    }

    /// Starts measuring the dissemination of a message from a slot to `recipients`.
    pub(crate) fn new_spread<K>(
        &self,
        occurrence: Occurrence,
        slot: Slot,
        key: K,
        recipients: SlotBits,
        cluster: &ClusterRef<'_>,
    ) -> Spread<K> {
        let deadline = self.message_deadline(slot, cluster);
        let reach = &self.reachability;
        Spread {
            occurrence,
            occurrence_name: self.occurrence_name(occurrence),
            subject: cluster.slot_name(slot),
            slot,
            began: cluster.now,
            key,
            coverage: Coverage::new(cluster.now, deadline, Some(slot), recipients, reach),
            is_awaited: true,
        }
    }

    /// Returns the deadline of a message that a slot's delegate sends now.
    pub(crate) fn message_deadline(&self, slot: Slot, cluster: &ClusterRef<'_>) -> Deadline {
        let config = cluster.config(slot);
        let mult = config.app.map_or(config.retransmit_mult, |app| app.retransmit_mult(config));
        self.gossip_deadline(slot, mult, cluster)
    }

    /// Returns the nodes that should receive what a slot sends now: the other members of its
    /// cluster that are running and not leaving.
    pub(crate) fn receivers(&self, slot: Slot, cluster: &ClusterRef<'_>) -> SlotBits {
        let reach = &self.reachability;
        let mut receivers = self.levels.processes.active_before(cluster.now);
        receivers.remove(slot);
        if self.has_duplicate_names || reach.has_separate_clusters() {
            receivers.retain(|other| {
                cluster.member(other) != cluster.member(slot)
                    && reach.cluster_of(other) == reach.cluster_of(slot)
            });
        }
        receivers
    }

    /// Marks the start or end of a timeline task.
    pub fn set_running_task(&mut self, is_running_task: bool) {
        self.is_running_task = is_running_task;
        self.record_known_spreads();
    }

    /// Records the timeline events whose messages have reached all nodes.
    pub(crate) fn record_known_spreads(&mut self) {
        if self.is_running_task {
            return;
        }
        let known: Vec<_> =
            self.delegates.each_mut().flat_map(Measures::take_known_entries).collect();
        for entry in known {
            self.record_known(entry);
        }
    }

    /// Pops a timeline event whose changes have all reached every live, reachable node.
    #[inline]
    pub fn pop_known_entry(&mut self) -> Option<EntryIndex> {
        self.newly_known.last()?;
        let is_done = |&entry: &EntryIndex| self.open_changes.count_of_entry(entry) == 0;
        let index = self.newly_known.iter().rposition(is_done).filter(|_| !self.is_running_task)?;
        Some(self.newly_known.remove(index))
    }
}

/// Returns an occurrence's name.
fn occurrence_name(entries: &[String], occurrence: Occurrence) -> String {
    let id = entries.get(occurrence.entry as usize).map_or("", String::as_str);
    if occurrence.nth == 0 { id.to_owned() } else { format!("{id}#{}", occurrence.nth) }
}

/// Returns whether a later change to a member undoes an earlier one, ending its measurement.
fn undoes(earlier: ChangeKind, later: ChangeKind) -> bool {
    let down = |kind| matches!(kind, ChangeKind::Crashed | ChangeKind::Left);
    down(earlier) != down(later)
}

/// Converts a member state to the status shown in outcomes.
fn observed_status(state: Option<MemberState>) -> outcome::ObservedStatus {
    match state.map(|b| b.status) {
        None => outcome::ObservedStatus::Unknown,
        Some(Status::Alive) => outcome::ObservedStatus::Alive,
        Some(Status::Suspect) => outcome::ObservedStatus::Suspect,
        Some(Status::Dead) => outcome::ObservedStatus::Dead,
        Some(Status::Left) => outcome::ObservedStatus::Left,
    }
}
