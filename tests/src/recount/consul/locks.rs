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
#[derive(Debug, Default)]
struct Gap {
    since: u64,
    /// The holder that failed, unless the lock has yet to be acquired.
    failed: Option<String>,
    /// When a holder worked again.
    until: Option<u64>,
    /// The time with running contenders up to `updated`, and whether there were any then.
    waited: u64,
    updated: u64,
    has_contenders: bool,
    /// Whether none of those could reach the leader.
    is_stuck: bool,
    due: u64,
}

/// One lock in one datacenter.
#[derive(Debug, Default)]
struct Lock {
    datacenter: String,
    /// Whether each node that has ever contended still does.
    contenders: BTreeMap<String, bool>,
    holdings: Vec<Holding>,
    freed: BTreeSet<Session>,
    /// The index of the holding that works.
    worker: Option<usize>,
    gaps: Vec<Gap>,
    /// The start and end of each period with two holders.
    overlaps: Vec<(u64, Option<u64>)>,
}

/// The state of the lock metrics, by lock and datacenter.
#[derive(Debug, Default)]
pub struct Locks(BTreeMap<(String, String), Lock>);

/// Returns whether a contender's agent runs and the services that its session checks are up.
fn is_running(truth: &Truth, lock: &str, slot: &str) -> bool {
    let agent = &truth.agents[slot];
    let passes =
        |name: &String| agent.services.get(name).is_some_and(|s| s == "up" || s == "warning");
    agent.status != "down" && list(&truth.locks[lock], "checks").iter().all(passes)
}

/// Returns whether a contender has no reason to lose a lock.
fn is_healthy(truth: &Truth, lock: &str, slot: &str) -> bool {
    let agent = &truth.agents[slot];
    is_running(truth, lock, slot) && (!agent.lacks_majority || agent.reaches_leader == Some(true))
}

/// Returns the time within which Consul should free a failed holder's lock.
fn release_due(truth: &Truth, lock: &str) -> u64 {
    let ttl = time(&truth.locks[lock], "ttl_ns");
    if ttl > 0 { 2 * ttl } else { truth.detection }
}

/// Returns the time within which another contender should have the lock.
fn failover_due(truth: &Truth, lock: &str) -> u64 {
    let pauses = ["lock_delay_ns", "retry_interval_ns", "restart_delay_ns"];
    let pauses: u64 = pauses.map(|key| time(&truth.locks[lock], key)).iter().sum();
    let checks = list(&truth.locks[lock], "checks");
    let check = checks.iter().map(|name| time(&truth.services[name], "check_ns")).max();
    check.unwrap_or(0) + release_due(truth, lock) + pauses + SLACK
}

impl Gap {
    /// Records the state and the length of the failover. `first` is the lock's first contender.
    fn record(&self, now: u64, lock: &str, first: &str, recount: &mut Recount) {
        let is_open = self.until.is_none() && self.has_contenders;
        let waited = self.waited + if is_open { now - self.updated } else { 0 };
        let state = match self.until {
            _ if waited > self.due || is_open && self.is_stuck => State::Missed,
            _ if self.failed.is_none() => return,
            Some(until) if until == self.since => return,
            Some(_) => State::Met,
            None if is_open => State::Pending,
            None => State::Stopped,
        };
        for metric in ["locks.missed", "problems.locks"] {
            recount.count(metric, (state == State::Missed).into());
        }
        recount.expectation("failovers", state);
        if state != State::Stopped {
            let slot = self.failed.as_deref().unwrap_or(first);
            let value = self.until.map(|until| until - self.since);
            recount.samples.push(sample("locks.failover_time", lock, slot, self.since, value));
        }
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

    fn update(&mut self, truth: &Truth, name: &str) {
        let now = truth.now;
        let can_work = |slot: &str| {
            let agent = &truth.agents[slot];
            agent.status == "up"
                && agent.reaches_leader == Some(true)
                && is_running(truth, name, slot)
        };
        for holding in self.holdings.iter_mut().filter(|holding| holding.acts) {
            let has_failed = self.freed.contains(&holding.session) || !can_work(&holding.slot);
            holding.failed_at = holding.failed_at.or(Some(now)).filter(|_| has_failed);
        }
        self.update_gap(truth, name);
        match (self.holdings.iter().filter(|h| h.acts).count() > 1, self.overlaps.last_mut()) {
            (true, None | Some((_, Some(_)))) => self.overlaps.push((now, None)),
            (false, Some((_, end @ None))) => *end = Some(now),
            _ => {}
        }
    }

    /// Starts, continues or ends the period without a working holder.
    fn update_gap(&mut self, truth: &Truth, name: &str) {
        let now = truth.now;
        let worker = self.holdings.iter().position(|holding| holding.failed_at.is_none());
        let previous = std::mem::replace(&mut self.worker, worker);
        let running = self.contenders.iter().filter(|(s, on)| **on && is_running(truth, name, s));
        let reach: Vec<bool> =
            running.filter_map(|(s, _)| truth.agents[s].reaches_leader).collect();
        let is_vacant = self.gaps.last().is_some_and(|gap| gap.until.is_none());
        if !is_vacant && (worker.is_some() || previous.is_none() && reach.is_empty()) {
            return;
        }
        if !is_vacant && self.gaps.last().is_none_or(|gap| gap.until != Some(now)) {
            self.gaps.push(Gap { since: now, updated: now, ..Gap::default() });
        }
        let gap = self.gaps.last_mut().expect("a gap");
        gap.failed = gap.failed.take().or(previous.map(|i| self.holdings[i].slot.clone()));
        gap.waited += if gap.has_contenders { now - gap.updated } else { 0 };
        (gap.updated, gap.until) = (now, worker.map(|_| now));
        (gap.has_contenders, gap.is_stuck) = (!reach.is_empty(), !reach.contains(&true));
        if reach.is_empty() && previous.or(worker).is_none() {
            return;
        }
        let due = failover_due(truth, name);
        gap.due = gap.due.max(due);
        if let Some((at, failover)) = truth.server_changes.get(&self.datacenter) {
            let repair = failover + release_due(truth, name);
            if gap.waited <= gap.due && at + repair >= gap.since {
                gap.due = gap.due.max(due + repair);
            }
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
        for gap in &self.gaps {
            let first = self.contenders.keys().next().expect("a contender");
            gap.record(truth.now, name, first, recount);
        }
    }
}

impl Locks {
    /// Starts and ends failovers and overlaps after any change.
    pub fn update(&mut self, truth: &Truth) {
        for ((name, _), lock) in &mut self.0 {
            lock.update(truth, name);
        }
    }

    /// Handles an event of a contender or of the leader.
    pub fn line(&mut self, truth: &Truth, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        let is_meant =
            |name: &&String| *name == line.text("lock") || line.what() == "applications stopped";
        for name in truth.locks.keys().filter(is_meant) {
            let datacenter = truth.agents[slot].datacenter.clone();
            let new = || Lock { datacenter: datacenter.clone(), ..Lock::default() };
            let lock = self.0.entry((name.clone(), datacenter.clone())).or_insert_with(new);
            match line.what() {
                "lock wanted" => {
                    lock.contenders.insert(slot.to_owned(), true);
                    lock.stop(truth, name, slot, true, recount);
                }
                "lock abandoned" | "applications stopped" => {
                    lock.contenders.entry(slot.to_owned()).and_modify(|contends| *contends = false);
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
            lock.update(truth, name);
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
        for metric in ["locks.lost", "locks.missed", "problems.locks"] {
            recount.count(metric, 0);
        }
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
