//! Updates the metrics from node events: dissemination, false positives, convergence and partition
//! healing.

use wavetank_protocol::{
    Time,
    member::{MemberId, MemberState, Status},
    serf,
    swim::{Event, ProbeEnd, Via},
};

use super::{
    ChangeKind, ClusterRef, EntryIndex, MAX_OPEN_REFUTATIONS, MetricsCollector, Occurrence,
    heal::is_alive, measures::MeasureSet, recipients::Ending,
};
use crate::Slot;

impl<M: MeasureSet> MetricsCollector<M> {
    /// Prefetches the memory needed to handle a change to a record of a member.
    #[inline]
    pub fn prefetch(&self, member: MemberId) {
        self.convergence.prefetch(member);
        self.lists.prefetch(member);
    }

    /// Returns whether a slot has a running process with this member's name.
    #[inline]
    fn runs(&self, slot: Slot, member: MemberId, cluster: &ClusterRef<'_>) -> bool {
        let host = &cluster.hosts[slot.index()];
        let runs = || host.is_running() && host.member() == member;
        // The counts are in the CPU cache, and the host is not.
        let is_active = !self.has_duplicate_names && self.convergence.is_active(member);
        debug_assert!(!is_active || runs(), "an active member runs on its own slot");
        is_active || runs()
    }

    /// Handles an event emitted by a node.
    pub fn on_event(&mut self, slot: Slot, event: Event, cluster: &ClusterRef<'_>) {
        let now = cluster.now;
        self.levels.close_bins_until(now);
        // Other events arrive here only if the run has a watcher, which must not change the result.
        if matches!(
            event,
            Event::StateChanged { .. } | Event::Reaped { .. } | Event::Conflict { .. }
        ) {
            self.advance(cluster);
        }
        match event {
            Event::StateChanged { member, old, new, .. }
                if self.is_real_member(member, cluster) =>
            {
                let old = old.map(|old| cluster.interner.state(old).status);
                self.real_state_changed(slot, old, cluster.interner.state(new), cluster);
            }
            Event::Reaped { member, .. } if self.is_real_member(member, cluster) => {}
            Event::StateChanged { member, old, new, from, via } => {
                let old = old.map(|b| cluster.interner.state(b));
                let new = cluster.interner.state(new);
                self.state_changed(slot, member, old, new, (from, via), cluster);
            }
            Event::Reaped { member, old } => {
                let old = cluster.interner.state(old);
                self.levels.status_changed(now, Some(old.status), None);
                self.record(slot, member, Some(old), None, cluster);
            }
            Event::SuspicionExpired { member, confirmations, expected, since } => {
                self.counts.suspicion_timeouts += 1;
                self.counts.degraded_timeout += u64::from(confirmations < expected);
                let since = self.suspected_since.remove(&(slot, member)).unwrap_or(since);
                let from = cluster.member(slot);
                let runs = self.runs(cluster.slot_of[member.index()], member, cluster);
                self.declarations.push((member, from, since, runs));
                self.ended_suspicion = Some((slot, member, since));
            }
            Event::SuspicionOverruled { member, since } => {
                let since = self.suspected_since.remove(&(slot, member)).unwrap_or(since);
                self.ended_suspicion = Some((slot, member, since));
            }
            Event::Accused { member, incarnation, after } => {
                let (began, least) = (now.saturating_sub(after), cluster.probe_timeout(slot));
                let subject = cluster.slot_of[member.index()];
                if !self.reachability.was_partitioned_since(slot, subject, began, now, least)
                    || self.is_isolated_real(subject)
                {
                    self.accusations.add(member, incarnation, now);
                }
            }
            Event::Refuted { incarnation, .. } => {
                self.counts.refutations += 1;
                if self.open_refutations < MAX_OPEN_REFUTATIONS {
                    // Refutations do not belong to any timeline event.
                    let occurrence = Occurrence { entry: EntryIndex::MAX, nth: 0 };
                    let kind = ChangeKind::Refuted { incarnation };
                    self.begin_change(occurrence, slot, kind, cluster);
                }
            }
            Event::Probed { target, end: ProbeEnd::Stream, .. }
                if self.levels.processes.is_active(slot) =>
            {
                let state = (&self.levels.processes, &self.reachability);
                self.udp.fell_back(slot, cluster.slot_of[target.index()], cluster, state);
            }
            Event::Health { new, .. } => self.levels.health_changed(slot, now, new),
            Event::Conflict { member, held, .. } => {
                self.counts.name_conflicts += 1;
                let held = cluster.interner.state(held);
                // Two cases are not conflicts: a member rejecting messages about its own old
                // address, and late messages about a stopped process.
                if cluster.member(slot) != member
                    && cluster.has_name_conflict(held, self.has_duplicate_names)
                {
                    self.conflicts.add_observer(member, slot, now, cluster.hosts.len());
                }
            }
            _ => {}
        }
    }

    /// Handles a change to a node's record of a member.
    fn state_changed(
        &mut self,
        slot: Slot,
        member: MemberId,
        old: Option<MemberState>,
        new: MemberState,
        (from, via): (MemberId, Via),
        cluster: &ClusterRef<'_>,
    ) {
        let now = cluster.now;
        let before = old.map(|b| b.status);
        self.levels.status_changed(now, before, Some(new.status));
        if cluster.member(slot) == member {
            self.own_record_changed(slot, member, new, cluster);
            // A process announces itself on startup. Its name may belong to another slot.
            if self.levels.processes.since(slot) == now && cluster.slot_of[member.index()] == slot {
                let reach = &self.reachability;
                self.delegates.each_mut().for_each(|m| m.started(slot, member, now, reach));
            }
            self.check_convergence(now);
            return;
        }
        if via == Via::PushPull {
            self.counts.via_pushpull += 1;
            self.lists.joined(slot);
        }
        if new.status == Status::Suspect {
            self.counts.suspicions += 1;
            if cluster.hosts[slot.index()].is_slow_or_drifting() {
                self.suspected_since.insert((slot, member), now);
            } else if !self.suspected_since.is_empty() {
                self.suspected_since.remove(&(slot, member));
            }
        }
        let was_dead_or_left = before.is_some_and(Status::is_dead_or_left);
        if new.status.is_dead_or_left() && !was_dead_or_left {
            self.dead_or_left.insert(member);
            if let Some(observers) = self.died_since_restart.get_mut(&member) {
                observers.insert(slot);
            }
            if before.is_some() {
                self.declared_dead(slot, member, new, from, cluster);
            }
        }
        if was_dead_or_left && !new.status.is_dead_or_left() {
            // If the record was marked dead before the current process started, this is a restart,
            // not a resurrection.
            let died = self.died_since_restart.get(&member);
            self.counts.resurrections += u64::from(died.is_none_or(|died| died.contains(slot)));
        }
        // An observer with no previous record may have reaped a dead one.
        if !new.status.is_dead_or_left() && (was_dead_or_left || before.is_none()) {
            self.false_positives.remove_observer(member, slot, now);
            self.post_partition.push((member, slot, now, None));
            self.partition_deaths.push((member, slot, now, None));
            self.left_as_failed.remove_observer(member, slot, now);
            self.conflicts.remove_observer(member, slot, now);
        }
        if self.reachability.has_separate_clusters() {
            self.check_separation(slot, member, new, cluster);
        }
        self.record(slot, member, old, Some(new), cluster);
    }

    /// Tracks whether an observer lists a member of another cluster.
    fn check_separation(
        &mut self,
        slot: Slot,
        member: MemberId,
        new: MemberState,
        cluster: &ClusterRef<'_>,
    ) {
        let subject = cluster.slot_of[member.index()];
        if new.status.is_dead_or_left() {
            self.foreign_members.remove_observer(member, slot, cluster.now);
        } else if self.reachability.cluster_of(subject) != self.reachability.cluster_of(slot) {
            let slots = cluster.hosts.len();
            let opens = self.foreign_members.add_observer(member, slot, cluster.now, slots);
            self.counts.foreign_members += u64::from(opens);
        }
    }

    /// Handles a change to a node's own record, which all other nodes should converge to.
    fn own_record_changed(
        &mut self,
        slot: Slot,
        member: MemberId,
        new: MemberState,
        cluster: &ClusterRef<'_>,
    ) {
        let (processes, reach) = (&self.levels.processes, &self.reachability);
        let is_update = self.convergence.attributes(member) != Some(new.attributes);
        self.convergence.set_attributes(member, new.attributes, || {
            let others = Slot::all(cluster.hosts.len())
                .filter(|&s| processes.is_active(s) && cluster.member(s) != member)
                .filter(|&s| reach.cluster_of(s) == reach.cluster_of(slot));
            let held = others.filter_map(|other| cluster.member_state(other, member));
            held.filter(|b| !b.status.is_dead_or_left() && b.attributes == new.attributes).count()
                as u32
        });
        if processes.is_active(slot) {
            if self.called_leave.remove(&(slot, member)) {
                self.failed_leaves.remove(&member);
            }
            self.convergence.set_active(member, true);
        }
        if is_update {
            self.lists.updated(member, &self.convergence, cluster.now);
        }
    }

    /// Handles an observer marking a member dead or left.
    fn declared_dead(
        &mut self,
        observer: Slot,
        member: MemberId,
        new: MemberState,
        from: MemberId,
        cluster: &ClusterRef<'_>,
    ) {
        let (now, slots) = (cluster.now, cluster.hosts.len());
        let suspected = self
            .ended_suspicion
            .take()
            .filter(|&(slot, whom, _)| (slot, whom) == (observer, member));
        let subject = self.subject_slot(member, Some(new), cluster);
        let runs = self.runs(subject, member, cluster);
        let called_leave = self.called_leave.contains(&(subject, member));
        if !runs || called_leave {
            let delegate_judges = self.delegates.each().any(|m| m.decides_failures(observer));
            if called_leave && new.status == Status::Dead && !delegate_judges {
                self.leave_failed(member, observer, now, slots);
            }
            return;
        }
        if !self.levels.processes.is_active(observer) {
            return;
        }
        let since = suspected.map_or(now, |(.., since)| since);
        // A past partition explains the death only if it covered at least half of the time since
        // the suspicion started.
        let is_partitioned = self.reachability.is_partitioned(observer, subject);
        let partition_duration =
            self.reachability.partition_duration(observer, subject, since, now);
        let is_excused =
            is_partitioned || partition_duration > 0 && 2 * partition_duration >= now - since;
        // The previous process may have had the same incarnation. Its failed probes count only for
        // suspicions that predate the current process.
        let may_be_false =
            !is_excused && self.accusations.contains(member, new.incarnation, Time::ZERO);
        let began =
            may_be_false.then(|| self.declarations.current().since(member, from).unwrap_or(now));
        let started = || self.levels.processes.since(subject);
        let is_accused = |&began: &Time| {
            let accused_since = if began > started() { started() } else { Time::ZERO };
            self.accusations.contains(member, new.incarnation, accused_since)
        };
        let Some(suspicion_began) = began.filter(is_accused) else {
            if is_partitioned {
                self.partition_deaths.push((member, observer, now, Some(slots)));
            } else {
                self.counts.post_partition += 1;
                self.post_partition.push((member, observer, now, Some(slots)));
            }
            return;
        };
        let opens = self.false_positives.add_observer(member, observer, now, slots);
        self.counts.false_positives += u64::from(opens);
        self.counts.false_positives_records += 1;
        let faulty = |slot| self.faults.had_fault_since(slot, suspicion_began);
        // A member that started after the suspicion began was down at some point, so it was not
        // healthy.
        let healthy = !faulty(subject) && started() < suspicion_began;
        self.counts.false_positives_healthy += u64::from(healthy);
        self.counts.false_positives_unimpaired += u64::from(healthy && !faulty(observer));
    }

    /// Handles a change to the status in which a node's Serf lists a member.
    pub(crate) fn serf_status_changed(
        &mut self,
        observer: Slot,
        member: MemberId,
        status: serf::Status,
        cluster: &ClusterRef<'_>,
    ) {
        // Serf's other statuses follow memberlist.
        let may_hide = matches!(status, serf::Status::Leaving | serf::Status::None);
        if (may_hide || self.lists.has_hidden()) && self.levels.processes.is_active(observer) {
            self.advance(cluster);
            let is_listed = |state: MemberState| !state.status.is_dead_or_left();
            let is_hidden =
                may_hide && cluster.member_state(observer, member).is_some_and(is_listed);
            self.lists.set_hidden(member, observer, is_hidden, cluster.hosts.len());
            self.lists.record_changed(member, &self.convergence, cluster.now);
        }
    }

    /// Records that an observer treated a leave as a failure.
    pub(crate) fn leave_failed(
        &mut self,
        member: MemberId,
        observer: Slot,
        now: Time,
        slots: usize,
    ) {
        self.counts.left_as_failed += u64::from(self.failed_leaves.insert(member));
        self.left_as_failed.add_observer(member, observer, now, slots);
    }

    /// Records the first time that a timeline event's changes so far have reached all live,
    /// reachable nodes.
    pub(crate) fn record_known(&mut self, entry: EntryIndex) {
        let reported = self.reported_known.get_mut(entry as usize);
        if reported.is_some_and(|reported| !std::mem::replace(reported, true)) {
            self.newly_known.push(entry);
        }
    }

    /// Updates convergence, heals and open changes after an observer's record of another member
    /// changes.
    fn record(
        &mut self,
        observer: Slot,
        member: MemberId,
        old: Option<MemberState>,
        new: Option<MemberState>,
        cluster: &ClusterRef<'_>,
    ) {
        let now = cluster.now;
        if self.levels.processes.is_active(observer) {
            self.convergence.record(self.reachability.cluster_of(observer), member, old, new);
            self.lists.record_changed(member, &self.convergence, now);
            self.check_convergence(now);
        }
        if !self.heals.is_empty() && is_alive(old) != is_alive(new) {
            self.record_in_heals(observer, member, (old, new), cluster);
        }
        if self.open_changes.len() == 0 {
            return;
        }
        let mut known = Vec::new();
        self.open_changes.for_each_of_member(member, |id, change| {
            if change.record_changed(observer, new, cluster.interner, now) && change.is_known() {
                known.push(id);
            }
        });
        if !known.is_empty() {
            self.changes_known(known, now);
        }
    }

    /// Updates the partition heal measurements after an observer's record of a member changes.
    #[inline(never)]
    fn record_in_heals(
        &mut self,
        observer: Slot,
        member: MemberId,
        (old, new): (Option<MemberState>, Option<MemberState>),
        cluster: &ClusterRef<'_>,
    ) {
        let Slot(owner) = cluster.slot_of[member.index()];
        let slots =
            if self.has_duplicate_names { 0..cluster.hosts.len() as u32 } else { owner..owner + 1 };
        let mut any_healed = false;
        for subject in slots.map(Slot) {
            if !self.runs(subject, member, cluster) && cluster.member(subject) != member {
                continue;
            }
            for heal in &mut self.heals {
                heal.record(observer, subject, old, new, &self.reachability, cluster.now);
                any_healed |= heal.healed_at.is_some();
            }
        }
        if any_healed {
            self.sample_heals();
        }
    }

    /// Releases the timeline events that wait for these changes, and ends the measurement of those
    /// that have no recipient left to reach.
    pub(super) fn changes_known(&mut self, known: Vec<u32>, now: Time) {
        for id in known {
            if let Some(entry) = self.open_changes.release(id) {
                self.record_known(entry);
            }
            if self.open_changes.get(id).is_some_and(|change| change.coverage.is_complete()) {
                self.end_changes(vec![id], Ending::Superseded, now);
            }
        }
    }

    /// Ends the measurement of changes. `why` applies to the nodes that they have not reached.
    pub(super) fn end_changes(&mut self, ended: Vec<u32>, why: Ending, now: Time) {
        for id in ended {
            let Some((nth, change)) = self.open_changes.end(id) else { continue };
            if !change.is_scripted() {
                self.open_refutations -= 1;
            } else if change.coverage.is_known() {
                self.record_known(change.occurrence.entry);
            }
            self.results.add(nth, change, why, now, &mut self.samples);
        }
    }
}
