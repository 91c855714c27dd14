//! Rolling restarts and rolling replacements, which can wait for a condition between batches.

use wavetank_protocol::{Nanos, Time};

use super::{POLL_INTERVAL, Simulation, script::Task};
use crate::{
    Slot,
    observe::{ClusterChange, Occurrence},
    plan::{Action, CrashKind, Role, Wait},
};

/// A step of a rolling replacement.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    Start(Slot),
    /// Makes a node leave, or shuts down its host.
    Stop(Slot, bool),
    AwaitReady(Slot, Wait),
    AwaitStopped(Slot),
    Sleep(Nanos),
}

impl Simulation<'_> {
    /// Starts a rolling restart or replacement. Its event stays pending until the last batch.
    pub(super) fn begin_rollout(&mut self, occurrence: Occurrence) {
        self.lan.kernel.metrics.open_changes.expect(occurrence.entry);
        match self.action(occurrence) {
            Action::RollingRestart { who, last, .. } => {
                let mut slots = self.record_targets(occurrence, who, "rolling-restart");
                self.sort_by_role(&mut slots, *last);
                self.restart_batch(occurrence, slots);
            }
            Action::RollingReplace {
                who,
                with,
                adds_first,
                parallel,
                every,
                leave,
                wait,
                last,
            } => {
                let mut old = self.record_running_targets(occurrence, who, "rolling-replace");
                old.retain(|slot| !with.contains(*slot));
                self.sort_by_role(&mut old, *last);
                let new: Vec<Slot> =
                    with.iter().filter(|&slot| !self.lan.is_running(slot)).collect();
                if new.len() < old.len() {
                    self.script.unfinished.insert(occurrence.entry);
                }
                let (pairs, mut steps) = (old.into_iter().zip(new).collect::<Vec<_>>(), Vec::new());
                for batch in pairs.chunks(*parallel as usize) {
                    let (old, new) = (batch.iter().map(|p| p.0), batch.iter().map(|p| p.1));
                    let ready =
                        new.clone().filter_map(|slot| Some(Step::AwaitReady(slot, (*wait)?)));
                    let add = new.map(Step::Start).chain(ready).chain([Step::Sleep(*every)]);
                    let stop = old.clone().map(|slot| Step::Stop(slot, *leave));
                    let stop = stop.chain(old.map(Step::AwaitStopped));
                    if *adds_first {
                        steps.extend(add.chain(stop));
                    } else {
                        steps.extend(stop.chain(add));
                    }
                }
                steps.pop_if(|step| matches!(step, Step::Sleep(_)));
                steps.reverse();
                self.continue_replacing(occurrence, steps);
            }
            _ => {}
        }
    }

    /// Moves the servers with a role to the end.
    fn sort_by_role(&self, slots: &mut [Slot], last: Option<Role>) {
        if let (Some(last), Some(programs)) = (last, self.programs()) {
            let leaders = programs.select(Role::Leader);
            slots.sort_by_key(|slot| leaders.contains(slot) == (last == Role::Leader));
        }
    }

    /// Returns whether a new process has reached a condition. A node that stopped for another
    /// reason blocks the rollout, as it would a real one.
    fn is_ready(&self, slot: Slot, wait: Wait) -> bool {
        self.is_active(slot)
            && self.programs().is_none_or(|programs| programs.is_ready(self.now(), slot, wait))
    }

    /// Performs the steps of a rolling replacement until one has to wait.
    pub(super) fn continue_replacing(&mut self, occurrence: Occurrence, mut steps: Vec<Step>) {
        let now = self.now();
        while let Some(step) = steps.pop() {
            if let Step::Start(slot) | Step::Stop(slot, _) = step {
                self.lan.kernel.metrics.cluster_changing(ClusterChange::Other, now);
                self.report_continuation(occurrence, &[slot]);
            }
            let is_blocked = match step {
                Step::AwaitReady(slot, wait) => !self.is_ready(slot, wait),
                Step::AwaitStopped(slot) => self.lan.is_running(slot),
                Step::Start(_) | Step::Stop(..) | Step::Sleep(_) => false,
            };
            let delay = match step {
                _ if is_blocked => POLL_INTERVAL,
                Step::Sleep(delay) => delay,
                Step::Start(slot) => {
                    self.record_start_request(&[slot]);
                    self.start_and_join(occurrence, slot);
                    continue;
                }
                Step::Stop(slot, leaves) if self.lan.is_running(slot) => {
                    if leaves {
                        self.leave(occurrence, slot, self.lan.default_leave_timeout(slot), 0);
                    } else {
                        self.kill(occurrence, slot, CrashKind::Host);
                    }
                    continue;
                }
                _ => continue,
            };
            steps.extend(is_blocked.then_some(step));
            self.script.stalled.insert(occurrence.entry);
            return self.schedule(now + delay, Task::Replace(occurrence, steps));
        }
        self.script.stalled.remove(&occurrence.entry);
        self.lan.kernel.metrics.open_changes.stop_expecting(occurrence.entry);
    }

    /// Stops the next batch of a rolling restart, and schedules its restart and the following
    /// batch. Skips nodes that are stopped or leaving.
    pub(super) fn restart_batch(&mut self, occurrence: Occurrence, rest: Vec<Slot>) {
        let Action::RollingRestart { parallel, every, down, leave, wait, .. } =
            self.action(occurrence)
        else {
            return;
        };
        let mut rest = rest.into_iter();
        let active = rest.by_ref().filter(|&slot| self.is_active(slot));
        let batch: Vec<Slot> = active.take(*parallel as usize).collect();
        if !batch.is_empty() {
            self.report_continuation(occurrence, &batch);
        }
        self.record_start_request(&batch);
        for &slot in &batch {
            if *leave {
                self.await_start(occurrence, slot);
                let timeout = self.lan.default_leave_timeout(slot);
                self.leave(occurrence, slot, timeout, 0);
            } else {
                self.stop(slot, CrashKind::Process);
                self.start_later(occurrence, slot, *down);
            }
        }
        let (rest, now) = (rest.collect::<Vec<Slot>>(), self.now());
        if rest.is_empty() {
            self.lan.kernel.metrics.open_changes.stop_expecting(occurrence.entry);
        }
        self.script.stalled.insert(occurrence.entry);
        match *wait {
            Some(wait) => self.await_batch(occurrence, wait, batch, rest, now + *every),
            None => self.schedule_batch(occurrence, rest, now + *every),
        }
    }

    /// Schedules the next batch of a rolling restart, or ends the restart if no node is left.
    fn schedule_batch(&mut self, occurrence: Occurrence, rest: Vec<Slot>, at: Time) {
        if rest.is_empty() {
            self.script.stalled.remove(&occurrence.entry);
        } else {
            self.schedule(at, Task::RestartBatch { occurrence, rest });
        }
    }

    /// Continues a rolling restart once the last batch is ready, but not before `earliest`.
    pub(super) fn await_batch(
        &mut self,
        occurrence: Occurrence,
        wait: Wait,
        batch: Vec<Slot>,
        rest: Vec<Slot>,
        earliest: Time,
    ) {
        let now = self.now();
        if batch.iter().all(|&slot| self.is_ready(slot, wait)) {
            self.schedule_batch(occurrence, rest, now.max(earliest));
        } else {
            let task = Task::AwaitBatch { occurrence, wait, batch, rest, earliest };
            self.schedule(now + POLL_INTERVAL, task);
        }
    }
}
