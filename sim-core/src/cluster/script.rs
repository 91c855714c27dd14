//! Runs the timeline. Each timeline event has one or more occurrences, which schedule tasks.
//!
//! Each event draws its random times and node selections from its own ChaCha stream, so adding an
//! event does not affect the draws of any other.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};
use wavetank_applications::app::alertmanager::Receiver;
use wavetank_protocol::{
    Nanos, Time,
    member::{AddressId, MemberId},
    rng::{Rng, chacha},
    serf::payloads::MessageBodyId,
    swim::ProcessStart,
};

use super::{
    POLL_INTERVAL, Simulation,
    app::{AlertGroup, AlertTask},
    in_force::InForce,
    rollouts::Step,
    stalls::Stalls,
};
use crate::{
    Slot,
    net::{Condition, ConditionId},
    observe::{ClusterChange, Occurrence, reachability::accept_each_other},
    plan::{
        Action, Alerts, CPU_TIME_PER_MESSAGE, CrashKind, Direction, EntryIndex, Picks,
        ProgramFault, RepeatInterval, RepeatLimit, RestartOptions, Selector, SlotSet, Wait, When,
    },
    pool::{cluster_ref, start::purpose},
    watch::{self, NodeFault, emit},
};

/// A unique task number.
type TaskId = u32;

/// A unit of timeline work scheduled for one instant.
#[derive(Clone, Debug)]
pub enum Task {
    /// An occurrence of a timeline event.
    Occur {
        /// The timeline event.
        entry: EntryIndex,
        /// Number of earlier occurrences.
        nth: u32,
    },
    /// The end of a fault or condition. It runs after everything that starts at the same instant,
    /// so back-to-back faults have no gap.
    EndFault {
        /// The occurrence that imposed it.
        occurrence: Occurrence,
        /// The fault.
        what: TemporaryFault,
    },
    /// Recomputes reachability after network conditions have ended.
    UpdateReachability(Occurrence),
    /// Starts a process in a joining cluster and joins it.
    Join {
        /// The slot.
        slot: Slot,
        /// How long ago the process's tickers are assumed to have started. See [`ProcessStart`].
        ticker_age: Nanos,
    },
    /// Restarts the process on a slot.
    Restart {
        /// The slot.
        slot: Slot,
        /// The occurrence that scheduled this task.
        occurrence: Occurrence,
    },
    /// Joins a process that started at a new address, after all other tasks at that instant.
    JoinAtNewAddress {
        /// The slot.
        slot: Slot,
        /// The process generation. The task does not affect later generations.
        generation: u32,
        /// The slots to join through.
        via: Vec<Slot>,
    },
    /// Makes an attempt of a process's `retry_join`, after all other tasks at that instant.
    RetryJoin {
        /// The slot.
        slot: Slot,
        /// The process generation. The task does not affect later generations.
        generation: u32,
    },
    /// Continues a rolling replacement with these steps, which are in reverse order.
    Replace(Occurrence, Vec<Step>),
    /// Runs the next batch of a rolling restart.
    RestartBatch {
        /// The occurrence that scheduled this task.
        occurrence: Occurrence,
        /// The slots that have yet to restart.
        rest: Vec<Slot>,
    },
    /// Checks whether a rolling restart may continue.
    AwaitBatch {
        /// The occurrence that scheduled this task.
        occurrence: Occurrence,
        /// The condition that the batch must reach.
        wait: Wait,
        /// The slots that restarted last.
        batch: Vec<Slot>,
        /// The slots that have yet to restart.
        rest: Vec<Slot>,
        /// The earliest time for the next batch.
        earliest: Time,
    },
    /// Begins or undoes the change of an [`Action::Control`].
    Control {
        /// The occurrence that scheduled this task.
        occurrence: Occurrence,
        /// The affected slots.
        slots: Vec<Slot>,
        /// Whether the change begins.
        begins: bool,
        /// The time at which it is undone for good.
        until: Time,
    },
    /// Begins or ends a stall of a starved process.
    Stall(Stalls),
    /// Sends a timeline event's alerts to the Alertmanagers.
    Alert(EntryIndex, AlertTask),
    /// Starts waiting for the notification of an alert group that fires now.
    ExpectNotification(Occurrence, AlertGroup),
    /// Stops a process that has left or whose node has decided to shut down.
    Stop {
        /// The slot.
        slot: Slot,
        /// The process generation. The task does not affect later generations.
        generation: u32,
    },
}

impl Task {
    /// Returns the timeline event that the task belongs to, if any.
    const fn entry(&self) -> Option<EntryIndex> {
        match self {
            Self::Occur { entry, .. } | Self::Alert(entry, _) => Some(*entry),
            Self::EndFault { occurrence, .. }
            | Self::UpdateReachability(occurrence)
            | Self::ExpectNotification(occurrence, _)
            | Self::Replace(occurrence, _)
            | Self::Restart { occurrence, .. }
            | Self::Control { occurrence, .. }
            | Self::Stall(Stalls { occurrence, .. })
            | Self::AwaitBatch { occurrence, .. }
            | Self::RestartBatch { occurrence, .. } => Some(occurrence.entry),
            Self::Join { .. }
            | Self::JoinAtNewAddress { .. }
            | Self::RetryJoin { .. }
            | Self::Stop { .. } => None,
        }
    }
}

/// A fault or condition that ends automatically.
#[derive(Clone, Debug)]
pub enum TemporaryFault {
    /// A network condition, and the slots whose hosts refuse to send UDP packets while it is
    /// active.
    Condition(ConditionId, Vec<Slot>),
    /// A node fault on these slots.
    Nodes(NodeFault, Vec<Slot>),
    /// A fault in the notification receiver.
    Receiver,
    /// Failing DNS lookups on these slots.
    Lookups(Vec<Slot>),
    /// A fault in programs.
    Program,
}

/// The timeline's runtime state: scheduled tasks, and the state that earlier tasks leave for later
/// ones.
#[derive(Debug, Default)]
pub struct Script {
    tasks: FxHashMap<TaskId, Task>,
    next_task: TaskId,
    /// The selected slots, by timeline event and selector number.
    pub(super) picks: Picks,
    /// Timeline events with `after` whose first occurrence has been scheduled.
    scheduled_dependents: FxHashSet<EntryIndex>,
    /// Active node faults, by slot and kind. Each value is a service time, a clock drift or 1
    /// (`Simulation::set_fault`).
    pub(super) node_faults: FxHashMap<(Slot, NodeFault), InForce<i64>>,
    /// Active faults in the notification receiver.
    pub(super) receivers: InForce<Receiver>,
    /// Each slot's latest broadcast of the kind that replaces earlier ones.
    pub(super) last_states: FxHashMap<Slot, wavetank_applications::app::Entry>,
    /// The key of the latest silence.
    pub(super) last_silence: Option<u32>,
    /// The firing alert groups by key, each with the time it was first sent to the Alertmanagers.
    pub(super) firing: BTreeMap<u32, (Alerts, Time)>,
    /// The address at which each slot's process last stopped.
    pub(super) last_addresses: FxHashMap<Slot, AddressId>,
    /// The name and sender of each user event that a program has sent.
    pub(super) announcements: FxHashMap<MessageBodyId, (&'static str, MemberId)>,
    /// For each slot whose process is leaving: the occurrence that asked for it, and how long the
    /// process stays up afterward.
    pub(super) departures: FxHashMap<Slot, (Occurrence, Nanos)>,
    /// The active changes of each slot's service or lock contender. The last one applies.
    pub(super) controllers: FxHashMap<(Slot, (bool, u16)), super::controls::Active>,
    /// The timeline events that found too few nodes to act on.
    pub(super) unfinished: BTreeSet<EntryIndex>,
    /// The timeline events that are waiting for a rollout or for real agents.
    pub(super) stalled: BTreeSet<EntryIndex>,
    /// For each slot: the occurrences waiting to start a process there, either after a delay or
    /// once the current process has left and stopped. They are canceled when a process starts or
    /// crashes on the slot.
    pub(super) pending_starts: FxHashMap<Slot, Vec<Occurrence>>,
    /// For each slot: when a timeline event last asked its node to start or join. The node may do
    /// so later, after a delay or a leave.
    pub(super) start_requested_at: FxHashMap<Slot, Time>,
    /// A start request time, and the first slot with no request at that time. Cached so that a mass
    /// restart does not repeat the search for every node.
    first_not_starting: (Option<Time>, u32),
}

impl Script {
    /// Returns the first of `slots` slots whose node is not starting or joining together with the
    /// node on `slot`.
    pub(super) fn first_not_starting_with(&mut self, slot: Slot, slots: u32) -> u32 {
        let call = self.start_requested_at.get(&slot);
        let (known, first) = self.first_not_starting;
        let first = if known.as_ref() == call { first } else { 0 };
        let is_apart = |&number: &u32| self.start_requested_at.get(&Slot(number)) != call;
        let first = (first..slots).find(is_apart).unwrap_or(slots);
        self.first_not_starting = (call.copied(), first);
        first
    }

    /// Returns whether an occurrence is still waiting to start a process on a slot.
    fn is_start_due(&self, slot: Slot, occurrence: Occurrence) -> bool {
        self.pending_starts.get(&slot).is_some_and(|starts| starts.contains(&occurrence))
    }
}

impl Simulation<'_> {
    /// Schedules a task.
    pub(super) fn schedule(&mut self, at: Time, task: Task) {
        let rank = match task {
            Task::EndFault { .. } => 1,
            Task::UpdateReachability(_) => 2,
            Task::JoinAtNewAddress { .. } | Task::RetryJoin { .. } => 3,
            _ => 0,
        };
        let place = task.entry().map_or(0, |entry| u32::from(entry) + 1);
        let id = self.script.next_task;
        self.script.next_task += 1;
        self.script.tasks.insert(id, task);
        self.lan.kernel.push_task(at, id, (rank, place));
    }

    /// Schedules the first occurrence of each timeline event that does not depend on another event.
    pub(super) fn schedule_timeline(&mut self) {
        for entry in 0..self.plan.timeline.len() as EntryIndex {
            let at = match self.plan.timeline[entry as usize].when {
                When::At(at) => at,
                When::Between(from, to) => from + self.entry_rng(entry, 0).below_u64(to - from + 1),
                When::After { .. } => continue,
            };
            self.schedule_occurrence(Time(at), Occurrence { entry, nth: 0 });
        }
    }

    /// Schedules an occurrence, unless its timeline event stops repeating before then.
    fn schedule_occurrence(&mut self, at: Time, Occurrence { entry, nth }: Occurrence) {
        let limit = self.plan.timeline[entry as usize].repeat.map(|repeat| repeat.limit);
        if !matches!(limit, Some(RepeatLimit::Until(until)) if Time(until) < at) {
            self.schedule(at, Task::Occur { entry, nth });
        }
    }

    /// Returns the RNG for a timeline event. `part` separates draws for different purposes and may
    /// use bits 0 to 24 and bits 40 and up. The event index uses the bits in between, which allows
    /// 32,768 events; a scenario has at most 10,000.
    pub(super) fn entry_rng(&self, entry: EntryIndex, part: u64) -> impl Rng + use<> {
        let entry = u64::from(entry);
        let entry = (entry & 0xff) << 32 | entry >> 8 << 25;
        chacha(self.seed, purpose::ENTRIES + entry + part)
    }

    /// Runs a task that is due.
    pub(super) fn run_task(&mut self, id: TaskId) {
        let Some(task) = self.script.tasks.remove(&id) else { return };
        // Convergence time is measured from each cluster change. `Task::Stop` is not one: it
        // follows either a leave, which was the change, or the node's own decision to shut down.
        let changes_cluster = match task {
            Task::Occur { entry, .. }
            | Task::EndFault { occurrence: Occurrence { entry, .. }, .. } => {
                self.changes_cluster(entry)
            }
            // A reachability update follows the end of a fault or new settings, which were the change.
            Task::UpdateReachability(_)
            | Task::Stop { .. }
            | Task::AwaitBatch { .. }
            | Task::RetryJoin { .. }
            | Task::Replace(..)
            | Task::Control { .. }
            | Task::Stall(_)
            | Task::Alert(..)
            | Task::ExpectNotification(..) => false,
            Task::Join { slot, .. } => !self.lan.is_running(slot),
            Task::Restart { slot, occurrence } => self.script.is_start_due(slot, occurrence),
            Task::RestartBatch { ref rest, .. } => rest.iter().any(|&slot| self.is_active(slot)),
            Task::JoinAtNewAddress { .. } => true,
        };
        if changes_cluster {
            let starts_fault = |entry| self.plan.timeline[usize::from(entry)].action.is_condition();
            let change = match task {
                Task::EndFault { .. } => ClusterChange::FaultEnd,
                Task::Occur { entry, .. } if starts_fault(entry) => ClusterChange::FaultStart,
                _ => ClusterChange::Other,
            };
            self.lan.kernel.metrics.cluster_changing(change, self.lan.kernel.now);
        }
        self.lan.kernel.metrics.set_running_task(true);
        match task {
            Task::Occur { entry, nth } => self.run_occurrence(entry, nth),
            Task::EndFault { occurrence, what } => self.end_fault(occurrence, what),
            Task::UpdateReachability(occurrence) => {
                self.lan.ended_condition = None;
                self.update_reachability(Some(occurrence));
            }
            Task::Join { slot, ticker_age } => {
                if !self.lan.is_running(slot) {
                    self.start_process_as(slot, ProcessStart { incarnation: 1, ticker_age });
                }
                self.join_cluster(slot);
            }
            Task::Restart { slot, occurrence } => self.restart(slot, occurrence),
            Task::JoinAtNewAddress { slot, generation, .. }
            | Task::RetryJoin { slot, generation }
            | Task::Stop { slot, generation }
                if !self.is_same_process(slot, generation) => {}
            Task::JoinAtNewAddress { slot, via, .. } => self.join_through(slot, &via),
            Task::RetryJoin { slot, .. } => self.attempt_join(slot),
            Task::Stop { slot, .. } => self.stop_after_leave(slot),
            Task::Replace(occurrence, steps) => self.continue_replacing(occurrence, steps),
            Task::RestartBatch { occurrence, rest } => self.restart_batch(occurrence, rest),
            Task::AwaitBatch { occurrence, wait, batch, rest, earliest } => {
                self.await_batch(occurrence, wait, batch, rest, earliest);
            }
            Task::Control { occurrence, slots, begins, until } => {
                self.switch_control(occurrence, slots, begins, until);
            }
            Task::Stall(stalls) => self.switch_stall(stalls),
            Task::Alert(_, task) => self.send_alerts(task),
            Task::ExpectNotification(occurrence, group) => {
                self.expect_notifications(occurrence, group);
            }
        }
        self.lan.kernel.metrics.set_running_task(false);
        self.lan.release_waiting_entries();
    }

    /// Returns whether convergence time is measured from a timeline event.
    fn changes_cluster(&self, entry: EntryIndex) -> bool {
        self.plan.timeline[entry as usize].action.changes_cluster() && !self.is_brief_fault(entry)
    }

    /// Returns whether a timeline event is a fault that cannot fail a probe, because it is shorter
    /// than the probe timeout and does not repeat back to back. Metrics treat it as packet loss.
    fn is_brief_fault(&self, entry: EntryIndex) -> bool {
        let entry = &self.plan.timeline[entry as usize];
        let interval = entry.repeat.map_or(Nanos::MAX, |repeat| match repeat.every {
            RepeatInterval::Fixed(interval) | RepeatInterval::Poisson(interval) => interval,
        });
        let limit = interval.min(self.lan.configs[0].probe_timeout);
        entry.action.is_condition() && entry.duration.is_some_and(|time| time < limit)
    }

    /// Starts a process on a slot as its timeline event specifies, unless the start was canceled.
    fn restart(&mut self, slot: Slot, occurrence: Occurrence) {
        if !self.script.is_start_due(slot, occurrence) {
            return;
        }
        let action = self.action(occurrence);
        self.report_continuation(occurrence, &[slot]);
        let Some((_, options, via)) = action.restart() else {
            return self.start_and_join(occurrence, slot);
        };
        let via: Vec<Slot> = via.iter().collect();
        let together = self.script.picks.get(&(occurrence.entry, 0)).filter(|_| options.recover);
        self.restart_process(slot, *options, &via, &together.cloned().unwrap_or_default());
        self.measure_start(occurrence, slot);
    }

    /// Joins the node on a slot as its timeline event specifies, starting it first if necessary. If
    /// the node is leaving, this is deferred until its process has stopped.
    pub(super) fn start_and_join(&mut self, occurrence: Occurrence, slot: Slot) {
        if self.lan.is_real(slot) {
            return;
        }
        if self.lan.is_running(slot) && !self.is_active(slot) {
            return self.await_start(occurrence, slot);
        }
        let action = self.action(occurrence);
        let (via, [name_of, address_of, node_id_of]) = match action {
            Action::Join { via, name_of, address_of, node_id_of, .. } => {
                (via.iter().collect(), [*name_of, *address_of, *node_id_of])
            }
            _ => (Vec::new(), [None; 3]),
        };
        let keeps_name = self.lan.is_running(slot)
            && name_of.is_some_and(|other| self.lan.member(other) != self.lan.member(slot));
        if keeps_name || address_of.is_some_and(|other| !self.take_address_of(slot, other)) {
            let cluster = cluster_ref!(self.lan);
            return self.lan.kernel.metrics.record_refused_join(slot, &cluster);
        }
        let starts = !self.lan.is_running(slot);
        if starts {
            if let Some(other) = node_id_of {
                self.with_programs(|programs, _| programs.copy_id(slot, other));
            }
            if let Some(other) = name_of {
                // Both nodes now share this name, so other nodes' records for it refer to both.
                self.lan.set_member(slot, self.lan.member(other));
                self.lan.views.set_addresses_match_members(false);
            } else {
                self.lan.return_borrowed_name(slot);
            }
            // A process starts from its predecessor's snapshot only if the timeline event asks for
            // it.
            each_pool!(self, slot, |pool| pool.forget_snapshot(slot));
            self.start_process(slot, 1);
        }
        self.measure_start(occurrence, slot);
        if !(starts && via.is_empty() && self.has_retry_join(slot)) {
            self.join_through(slot, &via);
        }
    }

    /// Records that the nodes on these slots start or join together.
    pub(super) fn record_start_request(&mut self, slots: &[Slot]) {
        let now = self.lan.kernel.now;
        self.script.start_requested_at.extend(slots.iter().map(|&slot| (slot, now)));
        self.script.first_not_starting = (None, 0);
    }

    /// Schedules an occurrence to start a process on a slot after a delay.
    pub(super) fn start_later(&mut self, occurrence: Occurrence, slot: Slot, after: Nanos) {
        self.await_start(occurrence, slot);
        self.schedule(self.lan.kernel.now + after, Task::Restart { slot, occurrence });
    }

    /// Records that an occurrence is waiting to start a process on a slot.
    pub(super) fn await_start(&mut self, occurrence: Occurrence, slot: Slot) {
        self.script.pending_starts.entry(slot).or_default().push(occurrence);
        self.lan.kernel.metrics.open_changes.expect(occurrence.entry);
    }

    /// Cancels a slot's pending starts and returns their occurrences.
    pub(super) fn take_pending_starts(&mut self, slot: Slot) -> Vec<Occurrence> {
        let starts = self.script.pending_starts.remove(&slot).unwrap_or_default();
        for start in &starts {
            self.lan.kernel.metrics.open_changes.stop_expecting(start.entry);
        }
        starts
    }

    /// Stops a process that has left, and schedules the next process if an occurrence is waiting to
    /// start one.
    fn stop_after_leave(&mut self, slot: Slot) {
        let starts = self.take_pending_starts(slot);
        self.stop(slot, CrashKind::Process);
        for occurrence in starts {
            let down = match self.plan.timeline[occurrence.entry as usize].action {
                Action::RollingRestart { down, .. } => down,
                _ => 0,
            };
            self.start_later(occurrence, slot, down);
        }
    }

    /// Runs an occurrence of a timeline event and schedules the next one.
    fn run_occurrence(&mut self, index: EntryIndex, nth: u32) {
        let plan = self.plan;
        let entry = &plan.timeline[index as usize];
        let now = self.lan.kernel.now;
        let occurrence = Occurrence { entry: index, nth };
        if let Action::AwaitJoin { who } = &entry.action
            && !who.iter().all(|slot| self.lan.kernel.metrics.real.members.contains_key(&slot))
        {
            self.script.stalled.insert(index);
            return self.schedule(now + POLL_INTERVAL, Task::Occur { entry: index, nth });
        }
        self.perform_action(occurrence);
        let known_to_all = false;
        self.schedule_dependents(index, known_to_all);
        if let Some(repeat) = entry.repeat {
            let wait = match repeat.every {
                RepeatInterval::Fixed(every) => every,
                RepeatInterval::Poisson(mean) => {
                    let word = self.entry_rng(index, 1 + u64::from(nth)).word();
                    exponential(mean, word)
                }
            };
            let next = now + wait.max(1);
            let more = match repeat.limit {
                RepeatLimit::Times(times) => nth + 1 < times,
                RepeatLimit::Until(_) | RepeatLimit::End => true,
            };
            if more && next < Time(plan.duration) {
                self.schedule_occurrence(next, Occurrence { entry: index, nth: nth + 1 });
            }
        }
    }

    /// Schedules the timeline events that depend on `awaited`. If `known_to_all` is set, these are
    /// the events that wait for its change to reach all nodes. Otherwise, they are the events that
    /// wait for it to occur.
    pub(super) fn schedule_dependents(&mut self, awaited: EntryIndex, known_to_all: bool) {
        for dependent in 0..self.plan.timeline.len() as EntryIndex {
            let When::After { entry: other, known: waits_until_known, delay: (least, most) } =
                self.plan.timeline[dependent as usize].when
            else {
                continue;
            };
            let is_due = other == awaited && waits_until_known == known_to_all;
            if !is_due || !self.script.scheduled_dependents.insert(dependent) {
                continue;
            }
            let delay = least + self.entry_rng(dependent, 0).below_u64(most - least + 1);
            let first = Occurrence { entry: dependent, nth: 0 };
            self.schedule_occurrence(self.lan.kernel.now + delay, first);
        }
    }

    /// Notifies the watcher and the metrics that a timeline event acts on these slots.
    pub(super) fn record_action(
        &mut self,
        occurrence: Occurrence,
        action: &'static str,
        slots: &[Slot],
    ) {
        let entry = &self.plan.timeline[occurrence.entry as usize];
        emit!(self.lan, watch::Event::Script { entry: &entry.id, action, slots });
        let cluster = cluster_ref!(self.lan);
        self.lan.kernel.metrics.record_action(occurrence, action, slots, &cluster);
    }

    /// Notifies the watcher that an occurrence is continuing.
    pub(super) fn report_continuation(
        &mut self,
        Occurrence { entry, nth }: Occurrence,
        slots: &[Slot],
    ) {
        let occurrence = (self.plan.timeline[entry as usize].id.as_str(), nth);
        emit!(self.lan, watch::Event::ScriptContinued { occurrence, slots });
    }

    /// Schedules the end of a fault, if its timeline event has a duration.
    pub(super) fn schedule_end(&mut self, occurrence: Occurrence, what: TemporaryFault) {
        if let Some(duration) = self.plan.timeline[occurrence.entry as usize].duration {
            self.schedule(self.lan.kernel.now + duration, Task::EndFault { occurrence, what });
        }
    }

    /// Selects the slots that an occurrence acts on, and records the action.
    pub(super) fn record_targets(
        &mut self,
        occurrence: Occurrence,
        who: &Selector,
        action: &'static str,
    ) -> Vec<Slot> {
        let slots = self.select(occurrence, 0, who);
        self.record_action(occurrence, action, &slots);
        slots
    }

    /// Selects the running slots that an occurrence acts on, and records the action.
    pub(super) fn record_running_targets(
        &mut self,
        occurrence: Occurrence,
        who: &Selector,
        action: &'static str,
    ) -> Vec<Slot> {
        let slots = self.select_running(occurrence, who);
        self.record_action(occurrence, action, &slots);
        slots
    }

    /// Performs an occurrence's action.
    fn perform_action(&mut self, occurrence: Occurrence) {
        match self.action(occurrence) {
            Action::Crash { who, kind } => {
                let slots = self.select(occurrence, 0, who).into_iter();
                let (running, others): (Vec<Slot>, Vec<Slot>) =
                    slots.partition(|&slot| self.lan.is_running(slot));
                self.record_action(occurrence, "crash", &running);
                for slot in running {
                    self.kill(occurrence, slot, *kind);
                }
                // A host can go down after its process has already stopped.
                for slot in others {
                    self.stop(slot, *kind);
                }
            }
            Action::Restart { who, delay, .. } => {
                let slots = self.record_targets(occurrence, who, "restart");
                self.record_start_request(&slots);
                for slot in slots {
                    if *delay > 0 && self.lan.is_running(slot) {
                        self.stop(slot, CrashKind::Process);
                    }
                    self.start_later(occurrence, slot, *delay);
                }
            }
            Action::RollingRestart { .. } | Action::RollingReplace { .. } => {
                self.begin_rollout(occurrence);
            }
            Action::DiscoveryOutage { who } => {
                let slots = self.record_targets(occurrence, who, "discovery-outage");
                self.lan.kernel.failing_lookups.extend(&slots);
                self.schedule_end(occurrence, TemporaryFault::Lookups(slots));
            }
            Action::Join { who, .. } => {
                let slots = self.record_targets(occurrence, who, "join");
                self.record_start_request(&slots);
                for slot in slots {
                    self.start_and_join(occurrence, slot);
                }
            }
            Action::Leave { who, timeout, stop_after } => {
                for slot in self.record_running_targets(occurrence, who, "leave") {
                    self.leave(occurrence, slot, *timeout, *stop_after);
                }
            }
            Action::Scale { group, to } => self.scale(occurrence, *group, *to),
            Action::Update { who, meta_bytes } => {
                for slot in self.record_running_targets(occurrence, who, "update") {
                    self.lan.measure_update(occurrence, slot);
                    self.lan.update(slot, *meta_bytes);
                }
            }
            Action::SetConfig { who, new_configs, live } => {
                self.set_config(occurrence, who, new_configs, *live);
            }
            Action::Pause { who } => {
                let slots = self.record_running_targets(occurrence, who, "pause");
                self.impose_node_fault(occurrence, slots, NodeFault::Pause, 1);
            }
            Action::Starve { who, severity } => self.starve(occurrence, who, *severity),
            Action::Slow { who, service, cpu } => {
                let slots = self.record_targets(occurrence, who, "slow");
                let service = service_time(*service, *cpu) as i64;
                self.impose_node_fault(occurrence, slots, NodeFault::Slow, service);
            }
            Action::Clock { who, offset, drift } => {
                let slots = self.record_targets(occurrence, who, "clock");
                for &slot in &slots {
                    self.lan.jump_wall_clock(slot, *offset);
                }
                if self.lan.kernel.now == Time::ZERO {
                    self.lan.backdate_wall_clocks();
                }
                if let Some(drift) = *drift {
                    self.begin_node_fault(occurrence, &slots, NodeFault::Clock, drift);
                }
                self.schedule_end(occurrence, TemporaryFault::Nodes(NodeFault::Clock, slots));
            }
            Action::Fault { path, fault } => {
                let from = self.select(occurrence, 0, &path.from);
                let to = self.select(occurrence, 1, &path.to);
                self.record_action(occurrence, fault_action_name(fault), &from);
                let condition = Condition::Fault {
                    from: SlotSet::from_slots(from),
                    to: SlotSet::from_slots(to),
                    both: path.both,
                    fault: fault.clone(),
                };
                self.impose_condition(occurrence, &condition, Vec::new());
            }
            Action::Partition { groups, rest, direction, streams_open } => {
                let mut sets: Vec<SlotSet> = Vec::new();
                for (part, group) in groups.iter().enumerate() {
                    sets.push(SlotSet::from_slots(self.select(occurrence, part as u8, group)));
                }
                if *rest {
                    let named = |slot: &Slot| sets.iter().any(|set| set.contains(*slot));
                    let all = Slot::all(self.lan.kernel.hosts.len());
                    let others = SlotSet::from_slots(all.filter(|slot| !named(slot)));
                    sets.push(others);
                }
                let first: Vec<Slot> = sets.first().map(|s| s.iter().collect()).unwrap_or_default();
                self.record_action(occurrence, "partition", &first);
                let condition = Condition::Partition {
                    groups: sets,
                    direction: *direction,
                    streams_open: *streams_open,
                };
                self.impose_condition(occurrence, &condition, Vec::new());
            }
            Action::Serf { who, what } => self.act_serf(occurrence, who, what),
            Action::App { .. } => self.act_app(occurrence),
            Action::Control { .. } => self.begin_control(occurrence),
            Action::AwaitJoin { who } => {
                self.script.stalled.remove(&occurrence.entry);
                self.record_action(occurrence, "await-join", &who.iter().collect::<Vec<_>>());
                self.lan.kernel.metrics.record_known(occurrence.entry);
            }
            Action::Program { who, fault } => {
                let action = if matches!(fault, ProgramFault::Disk(_)) { "disk" } else { "block" };
                let slots = SlotSet::from_slots(self.record_targets(occurrence, who, action));
                self.with_programs(|programs, hosts| {
                    programs.runtime.begin_fault(occurrence, slots, *fault);
                    programs.network_changed(hosts.now());
                });
                self.schedule_end(occurrence, TemporaryFault::Program);
            }
            Action::Block { who, transport, direction, refused, .. } => {
                let slots = self.record_targets(occurrence, who, "block");
                let refusing = if *refused { slots.clone() } else { Vec::new() };
                let condition = Condition::Block {
                    who: SlotSet::from_slots(slots),
                    transport: *transport,
                    direction: *direction,
                };
                self.impose_condition(occurrence, &condition, refusing);
            }
            // Even acks go to the advertised address, which the ping contains (memberlist 4.8).
            Action::BadAddress { who } => {
                let who = SlotSet::from_slots(self.record_targets(occurrence, who, "bad-address"));
                let condition = Condition::Block { who, transport: None, direction: Direction::To };
                self.impose_condition(occurrence, &condition, Vec::new());
            }
        }
    }

    /// Changes the selected nodes' settings. Unless `live` is set, their processes restart to apply
    /// them.
    fn set_config(
        &mut self,
        occurrence: Occurrence,
        who: &Selector,
        new_configs: &[u16],
        live: bool,
    ) {
        let slots = self.record_targets(occurrence, who, "set-config");
        if !live {
            self.record_start_request(&slots);
        }
        // Nodes that restart with a label or key that is incompatible with their previous one.
        let mut moved = Vec::new();
        for slot in slots {
            let old = self.lan.kernel.hosts[slot.index()].hot.config;
            let config = self.lan.changed_config(old, new_configs);
            // A leaving process is not restarted.
            let live = live || !self.is_active(slot);
            self.lan.configure(slot, config, live);
            if live && let Some(node) = self.lan.node(slot) {
                self.lan.report_attributes(slot, node.identity().attributes);
            }
            if !live {
                self.restart_process(slot, RestartOptions::default(), &[], &[]);
                let [before, now] = [old, config].map(|index| &self.lan.configs[index as usize]);
                if accept_each_other(before, now) {
                    self.measure_start(occurrence, slot);
                } else {
                    moved.push(slot);
                }
            }
        }
        // Nodes whose labels and keys now match again were effectively partitioned until now.
        self.update_reachability(Some(occurrence));
        // Nodes that can no longer communicate with these nodes are not expected to see them start.
        for slot in moved {
            self.measure_start(occurrence, slot);
        }
    }

    /// Applies a network condition for the duration of its timeline event. While it is active, the
    /// hosts in `refusing` refuse to send UDP packets.
    fn impose_condition(
        &mut self,
        occurrence: Occurrence,
        condition: &Condition,
        refusing: Vec<Slot>,
    ) {
        // All pools see the same conditions, so they assign the same IDs.
        let id = self.lan.kernel.net.apply(occurrence.entry, condition);
        self.wan.iter_mut().for_each(|wan| _ = wan.kernel.net.apply(occurrence.entry, condition));
        let action = self.action(occurrence);
        let is_brief = self.is_brief_fault(occurrence.entry);
        if !matches!(action, Action::Block { gossip_only: true, .. }) {
            self.with_programs(|programs, _| {
                programs.runtime.apply_condition(id, occurrence.entry, condition, is_brief);
            });
        }
        if is_brief {
            self.lan.kernel.net.mark_brief(id);
        }
        self.begin_node_fault(occurrence, &refusing, NodeFault::Block, 1);
        self.update_reachability(None);
        self.schedule_end(occurrence, TemporaryFault::Condition(id, refusing));
    }

    /// Applies a node fault for the duration of its timeline event.
    fn impose_node_fault(
        &mut self,
        occurrence: Occurrence,
        slots: Vec<Slot>,
        fault: NodeFault,
        value: i64,
    ) {
        self.begin_node_fault(occurrence, &slots, fault, value);
        self.schedule_end(occurrence, TemporaryFault::Nodes(fault, slots));
    }

    pub(super) fn begin_node_fault(
        &mut self,
        occurrence: Occurrence,
        slots: &[Slot],
        fault: NodeFault,
        value: i64,
    ) {
        for &slot in slots {
            let in_force = self.script.node_faults.entry((slot, fault)).or_default();
            in_force.begin(occurrence, value);
            self.set_fault(slot, fault, value);
        }
    }

    pub(super) fn end_node_fault(
        &mut self,
        occurrence: Occurrence,
        slots: &[Slot],
        fault: NodeFault,
    ) {
        for &slot in slots {
            let in_force = self.script.node_faults.entry((slot, fault)).or_default();
            let value = in_force.end(occurrence);
            self.set_fault(slot, fault, value);
        }
    }

    /// Ends a fault or condition that an occurrence imposed.
    fn end_fault(&mut self, occurrence: Occurrence, what: TemporaryFault) {
        let entry = &self.plan.timeline[occurrence.entry as usize];
        emit!(self.lan, watch::Event::ScriptEnded { entry: &entry.id });
        match what {
            TemporaryFault::Condition(id, refusing) => {
                self.lan.kernel.net.remove(id);
                self.wan.iter_mut().for_each(|wan| wan.kernel.net.remove(id));
                self.with_programs(|programs, hosts| {
                    programs.runtime.remove_condition(id);
                    programs.network_changed(hosts.now());
                });
                self.end_node_fault(occurrence, &refusing, NodeFault::Block);
                self.update_reachability_later(occurrence);
            }
            TemporaryFault::Nodes(fault, slots) => {
                self.end_node_fault(occurrence, &slots, fault);
                if let Action::Clock { offset, .. } = entry.action {
                    for slot in slots {
                        self.lan.jump_wall_clock(slot, -offset);
                    }
                }
            }
            TemporaryFault::Lookups(slots) => {
                let failing = &mut self.lan.kernel.failing_lookups;
                for slot in slots {
                    failing.iter().position(|other| *other == slot).map(|i| failing.swap_remove(i));
                }
            }
            TemporaryFault::Program => {
                self.with_programs(|programs, hosts| {
                    programs.runtime.end_fault(hosts.now(), occurrence);
                    programs.network_changed(hosts.now());
                });
            }
            TemporaryFault::Receiver => {
                self.lan.world.delegates.app.receiver = self.script.receivers.end(occurrence);
            }
        }
    }

    /// Recomputes reachability after all conditions that end at this instant have ended, so that
    /// partitions that end together heal together.
    fn update_reachability_later(&mut self, occurrence: Occurrence) {
        if self.lan.ended_condition.is_none() {
            self.lan.ended_condition = Some(occurrence);
            self.schedule(self.lan.kernel.now, Task::UpdateReachability(occurrence));
        }
    }

    /// Starts or stops nodes in a group so that exactly its first `to` nodes are running.
    fn scale(&mut self, occurrence: Occurrence, group: u16, to: u32) {
        let groups = &self.plan.cluster.groups;
        let first: u32 = groups[..group as usize].iter().map(|g| g.nodes).sum();
        let slots = (first..first + groups[group as usize].nodes).map(Slot);
        let keep = Slot(first + to.min(groups[group as usize].nodes));
        let (join, leave): (Vec<Slot>, Vec<Slot>) =
            slots.clone().filter(|&s| (s < keep) != self.is_active(s)).partition(|&s| s < keep);
        let all: Vec<Slot> = join.iter().chain(&leave).copied().collect();
        self.record_action(occurrence, "scale", &all);
        for slot in slots.filter(|&s| s >= keep) {
            self.take_pending_starts(slot);
        }
        self.record_start_request(&join);
        for slot in join {
            self.start_and_join(occurrence, slot);
        }
        for slot in leave {
            let timeout = self.lan.default_leave_timeout(slot);
            self.leave(occurrence, slot, timeout, 0);
        }
    }
}

/// Converts a uniform random word to an exponentially distributed duration.
pub(super) fn exponential(mean: Nanos, word: u64) -> Nanos {
    let share = ((word >> 11) + 1) as f64 / (1u64 << 53) as f64;
    (-libm::log(share) * mean as f64) as Nanos
}

/// Returns a slow process's time per message: the greater of `service` and the time the message
/// takes with a CPU quota of `cpu` parts per million.
fn service_time(service: Nanos, cpu: u32) -> Nanos {
    let stretched = if cpu == 0 { 0 } else { CPU_TIME_PER_MESSAGE * 1_000_000 / u64::from(cpu) };
    service.max(stretched)
}

/// Returns the action name for a path fault.
const fn fault_action_name(fault: &crate::plan::PathFault) -> &'static str {
    use crate::plan::PathFault::{Bandwidth, Corrupt, Delay, Duplicate, Loss, Reorder};
    match fault {
        Delay(_) => "delay",
        Loss(_) => "loss",
        Duplicate(_) => "duplicate",
        Reorder(_) => "reorder",
        Corrupt(_) => "corrupt",
        Bandwidth(_) => "bandwidth",
    }
}
