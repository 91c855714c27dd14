//! Starts, stops and harms a process: its members in all pools, and its program.

use wavetank_applications::program::PoolKind;
use wavetank_protocol::{
    Nanos, Time,
    rng::{Rng, chacha},
    swim::ProcessStart,
};

use super::{Simulation, script::Task};
use crate::{
    Slot,
    health::Failure,
    observe::{ChangeKind, Occurrence},
    outcome::Reason,
    plan::{CrashKind, EntryIndex, RestartOptions, Start},
    pool::start::purpose,
    watch::NodeFault,
};

/// Returns a synthetic occurrence for changes that no timeline event makes. It is unique per slot.
pub(super) const fn unplanned_occurrence(slot: Slot) -> Occurrence {
    Occurrence { entry: EntryIndex::MAX, nth: slot.0 }
}

impl Simulation<'_> {
    /// Starts the plan's initial processes or schedules their starts.
    pub(super) fn populate(&mut self) {
        let slots = self.lan.initially_running();
        match &self.plan.cluster.start {
            Start::Converged { together } => {
                self.lan.converge(*together);
                if let Some(wan) = &mut self.wan {
                    wan.converge(*together);
                }
                self.with_programs(|programs, hosts| programs.converge(hosts, &slots));
            }
            Start::Empty => slots.into_iter().for_each(|slot| self.start_process(slot, 1)),
            Start::Joining { via, every } => {
                // Each node starts at a random time within its turn, so that tickers are not
                // synchronized.
                let mut rng = chacha(self.seed, purpose::JOINS);
                for (turn, slot) in slots.into_iter().enumerate() {
                    let first = via.contains(slot);
                    let within = rng.below_u64((*every).max(1));
                    let at = if first { 0 } else { turn as u64 * every + within };
                    // The node's tickers start at that random time. Nodes that start at time 0
                    // would be synchronized, so their tickers are backdated.
                    let ticker_age =
                        if first || *every == 0 { self.lan.random_ticker_age(slot) } else { 0 };
                    self.schedule(Time(at), Task::Join { slot, ticker_age });
                }
            }
        }
    }

    /// Returns whether a slot has a running process that has not begun to leave.
    pub(super) fn is_active(&self, slot: Slot) -> bool {
        self.lan.is_active(slot) && !self.script.departures.contains_key(&slot)
    }

    /// Returns whether the process of this generation is still running on a slot.
    pub(super) fn is_same_process(&self, slot: Slot, generation: u32) -> bool {
        self.lan.is_running(slot) && self.lan.host(slot).generation == generation
    }

    /// Immediately kills the process on a slot, as a timeline event would. For tests and
    /// benchmarks.
    pub fn crash(&mut self, slot: Slot) {
        self.kill(unplanned_occurrence(slot), slot, CrashKind::Process);
    }

    /// Immediately changes the metadata of the node on a slot, as a timeline event would. For tests
    /// and benchmarks.
    pub fn update_metadata(&mut self, slot: Slot, meta_bytes: u16) {
        self.lan.measure_update(unplanned_occurrence(slot), slot);
        self.lan.update(slot, Some(meta_bytes));
    }

    /// Starts a new process that knows only itself, at a time set by the scenario. Its tickers get
    /// a random phase.
    pub(super) fn start_process(&mut self, slot: Slot, incarnation: u32) {
        let ticker_age = self.lan.random_ticker_age(slot);
        self.start_process_as(slot, ProcessStart { incarnation, ticker_age });
    }

    /// Starts a new process that knows only itself, with the given start parameters.
    pub(super) fn start_process_as(&mut self, slot: Slot, start: ProcessStart) {
        self.take_pending_starts(slot);
        self.exits.set(slot, None, self.now());
        self.update_identity(slot);
        self.lan.start(slot, start);
        if let Some(wan) = self.wan.as_deref_mut().filter(|wan| wan.is_member(slot)) {
            wan.start(slot, ProcessStart { ticker_age: wan.random_ticker_age(slot), ..start });
        }
        self.with_programs(|programs, hosts| programs.start(hosts, slot));
        self.send_alerts_again(slot);
        self.begin_retry_join(slot);
    }

    /// Stops the running process on a slot, and measures how long the pools take to notice.
    pub(super) fn kill(&mut self, occurrence: Occurrence, slot: Slot, kind: CrashKind) {
        self.stop(slot, kind);
        each_pool!(self, slot, |pool| pool.begin_change(occurrence, slot, ChangeKind::Crashed));
    }

    /// Stops the process on a slot without a graceful leave.
    pub(super) fn stop(&mut self, slot: Slot, kind: CrashKind) {
        self.take_pending_starts(slot);
        if self.lan.is_running(slot) {
            self.script.last_addresses.insert(slot, self.lan.host(slot).address);
            self.script.node_faults.remove(&(slot, NodeFault::Pause));
            self.script.departures.remove(&slot);
            self.end_retry_join(slot);
        }
        each_pool!(self, slot, |pool| pool.stop(slot, kind));
        self.with_programs(|programs, hosts| programs.stop(hosts, slot, kind));
    }

    /// Records that the process on a slot exits although no timeline event asked for it.
    pub(super) fn record_exit(&mut self, slot: Slot, reason: Reason) {
        self.exits.set(slot, Some(Failure { reason, deadline: 0, nodes: &[slot] }), self.now());
    }

    /// Stops the current process on a slot after a delay.
    pub(super) fn stop_later(&mut self, slot: Slot, after: Nanos) {
        let generation = self.lan.host(slot).generation;
        self.schedule(self.now() + after, Task::Stop { slot, generation });
    }

    /// Restarts the process on a slot and joins it through the slots in `via`, or through other
    /// running nodes if `via` is empty. `together` are all slots that the same event restarts.
    pub(super) fn restart_process(
        &mut self,
        slot: Slot,
        options: RestartOptions,
        via: &[Slot],
        together: &[Slot],
    ) {
        if self.lan.is_running(slot) {
            self.stop(slot, CrashKind::Process);
        }
        if options.new_address {
            self.lan.change_address(slot);
            self.wan.iter_mut().for_each(|wan| wan.change_address(slot));
        }
        let incarnation = self.lan.prepare_restart(slot, options);
        self.wan.iter_mut().for_each(|wan| _ = wan.prepare_restart(slot, options));
        self.with_programs(|programs, _| programs.prepare(slot, options, together));
        self.start_process(slot, incarnation);
        // A process with a snapshot rejoins the members listed in it. Agents with servers also join
        // those, as `retry_join` would.
        let rejoins = options.from_snapshot && self.lan.delegate_rejoins(slot);
        if via.is_empty() && (self.has_retry_join(slot) || rejoins && self.programs.is_none()) {
            return;
        }
        if options.new_address {
            // Join after all other tasks at this instant, because the seed nodes may also be
            // getting new addresses.
            let (generation, via) = (self.lan.host(slot).generation, via.to_vec());
            self.schedule(self.now(), Task::JoinAtNewAddress { slot, generation, via });
        } else {
            self.join_through(slot, via);
        }
    }

    /// Gives a slot the address at which a process on `from` last stopped, or the initial address
    /// of `from` if none has. Returns `false` if that would change the address of a running process.
    pub(super) fn take_address_of(&mut self, slot: Slot, from: Slot) -> bool {
        let taken = *self.script.last_addresses.entry(from).or_insert(self.lan.host(from).address);
        self.lan.take_address(slot, taken)
            && self.wan.as_mut().is_none_or(|wan| wan.take_address(slot, taken))
    }

    /// Starts measuring how long the pools take to see a process that has just started.
    pub(super) fn measure_start(&mut self, occurrence: Occurrence, slot: Slot) {
        each_pool!(self, slot, |pool| pool.measure_start(occurrence, slot));
    }

    /// Makes a running node leave. Its process stops `stop_after` after the leave call returns.
    pub(super) fn leave(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        timeout: Nanos,
        stop_after: Nanos,
    ) {
        if !self.lan.is_member(slot) {
            return self.stop_later(slot, stop_after);
        }
        // A second leave call is rejected, and the first one continues.
        if !self.is_active(slot) {
            return;
        }
        self.script.departures.insert(slot, (occurrence, stop_after));
        if !self.programs().is_some_and(|programs| programs.controls_leave(slot)) {
            self.lan.leave(occurrence, slot, timeout);
        } else if timeout > 0 {
            self.stop_later(slot, timeout);
        }
        self.with_programs(|programs, hosts| programs.leave(hosts, slot));
    }

    /// Continues a process's leave after its member has left a pool.
    pub(super) fn leave_returned(&mut self, pool: PoolKind, slot: Slot) {
        let Some(&(_, stop_after)) = self.script.departures.get(&slot) else { return };
        if self.programs().is_some_and(|programs| programs.controls_leave(slot)) {
            self.with_programs(|programs, hosts| programs.left(hosts, slot, pool));
        } else {
            self.stop_later(slot, stop_after);
        }
    }

    /// Sets a node fault. `value` is a service time, a drift or 1. A value of 0 ends the fault.
    pub(super) fn set_fault(&mut self, slot: Slot, fault: NodeFault, value: i64) {
        let was_frozen = self.lan.host(slot).is_frozen();
        each_pool!(self, slot, |pool| pool.set_fault(slot, fault, value));
        if self.lan.host(slot).is_frozen() != was_frozen {
            self.with_programs(|programs, hosts| programs.set_paused(hosts, slot, !was_frozen));
        }
    }

    /// Recomputes reachability in all pools. `ended` is the occurrence whose condition just ended,
    /// or that changed settings.
    pub(super) fn update_reachability(&mut self, ended: Option<Occurrence>) {
        self.lan.update_reachability(ended);
        self.wan.iter_mut().for_each(|wan| wan.update_reachability(ended));
        self.with_programs(|programs, hosts| programs.network_changed(hosts.now()));
    }
}
