//! Follows each lock's contenders and their sessions.

use std::collections::{BTreeMap, BTreeSet};

use super::{SLACK, Truth, list, run_sample, sample, time};
use crate::recount::{Line, Recount, State};

/// A session, by process name and number.
type Session = (String, u64);

/// A session that has acquired the lock.
#[derive(Debug)]
struct Holding {
    slot: String,
    session: Session,
    /// Whether its process still acts as the holder.
    acts: bool,
    failed_at: Option<u64>,
}

/// A period without a working holder.
#[derive(Debug)]
struct Gap {
    since: u64,
    /// The index of the holding that failed.
    failed: usize,
    /// Whether some contender could take over, as pairs of a time and the new value.
    successors: Vec<(u64, bool)>,
}

/// One lock in one datacenter.
#[derive(Debug, Default)]
struct Lock {
    contenders: BTreeSet<String>,
    holdings: Vec<Holding>,
    freed: BTreeSet<Session>,
    /// The index of the holding that works.
    worker: Option<usize>,
    gap: Option<Gap>,
    /// The start and end of each period with two holders.
    overlaps: Vec<(u64, Option<u64>)>,
}

/// The state of the lock metrics, by lock and datacenter.
#[derive(Debug, Default)]
pub struct Locks(BTreeMap<(String, String), Lock>);

/// Returns whether a contender has no reason to lose a lock.
fn is_healthy(truth: &Truth, lock: &str, slot: &str) -> bool {
    let agent = &truth.agents[slot];
    let passes =
        |name: &String| agent.services.get(name).is_some_and(|s| s == "up" || s == "warning");
    agent.status != "down"
        && !agent.lacks_majority
        && list(&truth.locks[lock], "checks").iter().all(passes)
}

/// Returns the time within which Consul should free a failed holder's lock.
fn release_due(truth: &Truth, lock: &str) -> u64 {
    let ttl = time(&truth.locks[lock], "ttl_ns");
    SLACK + if ttl > 0 { 2 * ttl } else { truth.detection }
}

/// Returns the time within which another contender should have the lock.
fn failover_due(truth: &Truth, lock: &str) -> u64 {
    let pauses = ["lock_delay_ns", "retry_interval_ns", "restart_delay_ns"];
    release_due(truth, lock) + pauses.map(|key| time(&truth.locks[lock], key)).iter().sum::<u64>()
}

impl Gap {
    /// Records the state of the failover, which is missed if a successor has waited too long.
    fn end(&self, truth: &Truth, lock: &str, state: State, recount: &mut Recount) -> State {
        let ends = self.successors.iter().skip(1).map(|step| step.0).chain([truth.now]);
        let steps = self.successors.iter().zip(ends).filter(|(step, _)| step.1);
        let waited: u64 = steps.map(|(step, end)| end - step.0).sum();
        let is_missed = state != State::Met && waited > failover_due(truth, lock);
        let state = if is_missed { State::Missed } else { state };
        recount.count("locks.missed", is_missed.into());
        recount.expectation("failovers", state);
        state
    }
}

impl Lock {
    fn overlaps_now(&self) -> bool {
        self.overlaps.last().is_some_and(|overlap| overlap.1.is_none())
    }

    /// Records that a node stops acting as the holder, because it `noticed` a loss or was stopped.
    fn stop(
        &mut self,
        truth: &Truth,
        name: &str,
        slot: &str,
        noticed: bool,
        recount: &mut Recount,
    ) {
        let (now, overlaps) = (truth.now, self.overlaps_now());
        for holding in self.holdings.iter_mut().filter(|h| h.acts && h.slot == slot) {
            let is_lost = noticed && !self.freed.contains(&holding.session);
            if is_lost {
                count_loss(truth, name, slot, recount);
            }
            let since = holding.failed_at.unwrap_or(now);
            (holding.acts, holding.failed_at) = (false, Some(since));
            if now > since && (noticed || overlaps || now - since > failover_due(truth, name)) {
                let value = noticed.then_some(now - since);
                recount.samples.push(sample("locks.stop_time", name, slot, since, value));
            }
        }
    }

    fn update(&mut self, truth: &Truth, name: &str, recount: &mut Recount) {
        let now = truth.now;
        let can_work =
            |slot: &str| truth.agents[slot].status == "up" && is_healthy(truth, name, slot);
        for holding in self.holdings.iter_mut().filter(|holding| holding.acts) {
            let has_failed = self.freed.contains(&holding.session) || !can_work(&holding.slot);
            holding.failed_at = holding.failed_at.or(Some(now)).filter(|_| has_failed);
        }
        let worker = self.holdings.iter().position(|holding| holding.failed_at.is_none());
        if let (Some(failed), None) = (self.worker, worker) {
            self.gap = Some(Gap { since: now, failed, successors: Vec::new() });
        }
        self.worker = worker;
        if let Some(gap) = self.gap.take_if(|_| worker.is_some()) {
            let state = if worker == Some(gap.failed) { State::Superseded } else { State::Met };
            gap.end(truth, name, state, recount);
            let (slot, value) = (&self.holdings[gap.failed].slot, Some(now - gap.since));
            let time = sample("locks.failover_time", name, slot, gap.since, value);
            recount.samples.extend((now > gap.since).then_some(time));
        }
        if let Some(gap) = &mut self.gap {
            gap.successors.push((now, self.contenders.iter().any(|slot| can_work(slot))));
        }
        match (self.holdings.iter().filter(|h| h.acts).count() > 1, self.overlaps.last_mut()) {
            (true, None | Some((_, Some(_)))) => self.overlaps.push((now, None)),
            (false, Some((_, end @ None))) => *end = Some(now),
            _ => {}
        }
    }

    fn end(&self, truth: &Truth, name: &str, recount: &mut Recount) {
        for Holding { slot, session, acts, failed_at } in &self.holdings {
            let Some(since) = *failed_at else { continue };
            if !self.freed.contains(session) {
                recount.samples.push(sample("locks.release_time", name, slot, since, None));
            }
            if *acts {
                recount.samples.push(sample("locks.stop_time", name, slot, since, None));
            }
        }
        let Some(gap) = &self.gap else { return };
        let has_successor = gap.successors.last().is_some_and(|step| step.1);
        let state = if has_successor { State::Pending } else { State::Stopped };
        if gap.end(truth, name, state, recount) != State::Stopped {
            let slot = &self.holdings[gap.failed].slot;
            recount.samples.push(sample("locks.failover_time", name, slot, gap.since, None));
        }
    }
}

impl Locks {
    /// Starts and ends failovers and overlaps after any change.
    pub fn update(&mut self, truth: &Truth, recount: &mut Recount) {
        for ((name, _), lock) in &mut self.0 {
            lock.update(truth, name, recount);
        }
    }

    /// Handles an event of a contender or of the leader.
    pub fn line(&mut self, truth: &Truth, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        let is_meant =
            |name: &&String| *name == line.text("lock") || line.what() == "applications stopped";
        for name in truth.locks.keys().filter(is_meant) {
            let datacenter = truth.agents[slot].datacenter.clone();
            let lock = self.0.entry((name.clone(), datacenter)).or_default();
            match line.what() {
                "lock wanted" => {
                    lock.contenders.insert(slot.to_owned());
                    lock.stop(truth, name, slot, true, recount);
                }
                "lock abandoned" | "applications stopped" => {
                    lock.contenders.remove(slot);
                    lock.stop(truth, name, slot, false, recount);
                }
                "lock acquired" => {
                    let session = (line.text("node").to_owned(), line.number("session"));
                    let slot = slot.to_owned();
                    lock.holdings.push(Holding { slot, session, acts: true, failed_at: None });
                }
                "lock freed" => {
                    let session = (line.text("about").to_owned(), line.number("session"));
                    for holding in lock.holdings.iter().filter(|h| h.session == session) {
                        let Holding { slot, acts, failed_at, .. } = holding;
                        if *acts {
                            count_loss(truth, name, slot, recount);
                        }
                        recount.samples.extend(failed_at.map(|since| {
                            sample("locks.release_time", name, slot, since, Some(line.time - since))
                        }));
                    }
                    lock.freed.insert(session);
                }
                _ => {}
            }
            lock.update(truth, name, recount);
        }
    }

    /// Handles the end of the run.
    pub fn end(&self, truth: &Truth, recount: &mut Recount) {
        for ((name, _), lock) in &self.0 {
            lock.end(truth, name, recount);
            for &(from, until) in &lock.overlaps {
                let held = until.unwrap_or(truth.now) - from;
                recount.incidents.add("locks.overlaps", name.clone(), (from, until), held);
            }
        }
        let overlaps = || self.0.values().flat_map(|lock| &lock.overlaps);
        let acquired = self.0.values().map(|lock| lock.holdings.len() as u64).sum();
        if acquired > 0 {
            let total = overlaps().map(|(start, end)| end.map(|end| end - start)).sum();
            recount.samples.push(run_sample("locks.overlap_time", 0, total));
        }
        recount.count("locks.acquired", acquired);
        recount.count("locks.overlaps", overlaps().count() as u64);
        recount.count("locks.lost", 0);
        recount.count("locks.missed", 0);
    }
}

/// Counts the loss of a lock if its holder is healthy.
fn count_loss(truth: &Truth, name: &str, slot: &str, recount: &mut Recount) {
    if is_healthy(truth, name, slot) {
        recount.count("locks.lost", 1);
        let period = (truth.now, Some(truth.now));
        recount.incidents.add("locks.lost", format!("{name} on {slot}"), period, 0);
    }
}
