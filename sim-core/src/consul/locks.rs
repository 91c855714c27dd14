//! The check `problems.locks`, whose periods are the failovers, and the measurements of locks as
//! their contenders see them: losses by healthy holders, and the time with two holders.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::consul::{Effect, Event, Health, Lock, LockId, LockState, Session};
use wavetank_protocol::{Nanos, Time};

use super::{
    apps::{SLACK, Scene, Truth, fail, incident},
    measures::{curve, step},
};
use crate::{
    Slot,
    expectation::{Excuse, State, Tally},
    health::{Check, Failure, Periods},
    metrics::{self, LockCounts, Precondition, family},
    outcome::{Curve, Incident, Outcome, Reason, Sample},
    watch::AgentState,
};

/// One acquisition of a lock. It is over once both Consul and the holder have ended it.
#[derive(Debug)]
struct Tenure {
    slot: Slot,
    session: Session,
    /// Whether Consul has freed the lock.
    is_freed: bool,
    /// Whether the holder has stopped acting as one.
    has_stopped: bool,
    /// Since when the holder has been unable to work, if it is.
    failed_at: Option<Time>,
}

/// A lock in a datacenter.
type Key = (LockId, u16);

/// Returns the time within which Consul should free a failed holder's lock.
fn release_time(truth: &Truth, lock: &Lock) -> Nanos {
    if lock.ttl == 0 { truth.detection } else { 2 * lock.ttl }
}

/// Returns the time within which another contender should have a failed holder's lock.
fn deadline(truth: &Truth, lock: &Lock) -> Nanos {
    let services = lock.checks.iter().map(|id| &truth.definitions.services[usize::from(*id)]);
    let check = services.map(|service| service.check.longest_delay()).max().unwrap_or(0);
    let pauses = lock.lock_delay + lock.retry_interval + lock.restart_delay;
    check + release_time(truth, lock) + pauses + SLACK
}

/// One contender's state.
#[derive(Debug, Default)]
struct Contender {
    is_contending: bool,
    /// Its index into [`super::LOCK_STATES`] over time.
    history: Vec<(Nanos, f64)>,
}

/// One lock in one datacenter.
#[derive(Debug, Default)]
struct LockHistory {
    contenders: BTreeMap<Slot, Contender>,
    tenures: Vec<Tenure>,
    /// The holder that is doing the lock's work.
    worker: Option<Slot>,
    /// The start of the check's period, until the lock has a working holder again.
    vacant_since: Option<Time>,
    /// The holder whose failure began each period. The wait for the first holder has none.
    failed_holders: BTreeMap<Time, Slot>,
    /// The sessions that lost the lock before their contenders learned that they had it.
    freed_early: BTreeSet<Session>,
    /// Since when there have been two holders, if there are.
    overlap_since: Option<Time>,
}

/// The state of the lock metrics.
#[derive(Debug, Default)]
pub(super) struct LockMeasures {
    locks: BTreeMap<Key, LockHistory>,
    /// The periods without a working holder.
    vacancies: Periods<Key>,
    /// The same periods, added up if only brief tenures separate them.
    check: Check<Key>,
    counts: LockCounts,
    overlap: Nanos,
    /// The number of locks with two holders over time.
    overlapping: Vec<(Nanos, f64)>,
    samples: Vec<Sample>,
    /// The losses by healthy holders, and the overlaps that have ended.
    incidents: Vec<Incident>,
}

/// Returns whether a contender's node is fit to hold a lock: its agent runs, and the services that its
/// session checks are up. A paused agent does not harm the contender itself.
fn is_running(truth: &Truth, lock: &Lock, slot: Slot) -> bool {
    let node = truth.node(slot);
    let is_up = |id| node.services.get(id).is_some_and(|state| state.health() != Health::Critical);
    node.agent != AgentState::Down && lock.checks.iter().all(is_up)
}

/// Returns whether a contender could work as the holder.
fn can_work(truth: &Truth, lock: &Lock, slot: Slot) -> bool {
    let node = truth.node(slot);
    node.agent == AgentState::Up
        && node.reaches_leader == Some(true)
        && is_running(truth, lock, slot)
}

/// Returns whether neither a contender's node nor its network explains the loss of a lock.
fn is_healthy(Scene { truth, runtime, .. }: Scene<'_>, lock: &Lock, slot: Slot) -> bool {
    let (reached, servers) = truth.servers_in_reach(runtime, slot);
    is_running(truth, lock, slot)
        && (2 * reached > servers || truth.node(slot).reaches_leader == Some(true))
}

/// Returns the incident of a holder that loses its lock now, if the holder is healthy.
fn loss(scene: Scene<'_>, lock: &Lock, slot: Slot) -> Option<Incident> {
    let subject = scene.truth.subject(&lock.name, slot);
    is_healthy(scene, lock, slot).then(|| incident(&metrics::LOCKS_LOST, subject, scene.now))
}

/// Returns the incident of a period with two holders.
fn overlap(lock: &Lock, since: Time, until: Option<Time>, now: Time) -> Incident {
    let (until, held) = (until.map(|until| until.0), now - since);
    Incident { until, held, ..incident(&metrics::LOCKS_OVERLAPS, lock.name.clone(), since) }
}

impl LockHistory {
    /// Updates the check: a lock with running contenders has a working holder.
    fn check(&mut self, scene: Scene<'_>, key: Key, all: &mut Periods<Key>, sum: &mut Check<Key>) {
        let Scene { truth, now, .. } = scene;
        let lock = &truth.definitions.locks[usize::from(key.0)];
        let datacenter = &truth.datacenters[usize::from(key.1)];
        let worker = self.tenures.iter().find(|tenure| tenure.failed_at.is_none());
        let previous = std::mem::replace(&mut self.worker, worker.map(|tenure| tenure.slot));
        if self.worker.is_some() && self.vacant_since.is_none() {
            return;
        }
        let reaches_leader = |slot: &Slot| truth.node(*slot).reaches_leader;
        let contending = self.contenders.iter().filter(|(_, own)| own.is_contending);
        let running = contending.map(|(slot, _)| *slot).filter(|s| is_running(truth, lock, *s));
        let running: Vec<Slot> = running.filter(|slot| reaches_leader(slot).is_some()).collect();
        if previous.or(self.worker).is_some() || !running.is_empty() {
            let reason = if running.iter().any(|slot| reaches_leader(slot) == Some(true)) {
                Reason::NoHolder
            } else {
                datacenter.outage.unwrap_or(Reason::NoServer)
            };
            // A new leader starts the timers of all sessions again.
            let repair = datacenter.failover + release_time(truth, lock);
            let deadlines = |from| {
                let is_recent = datacenter.changed_at.is_some_and(|at| at + repair >= from);
                [0, if is_recent { repair } else { 0 }].map(|extra| deadline(truth, lock) + extra)
            };
            fail(all, key, (reason, &running), deadlines, now);
            self.vacant_since = all.open(key).map(|period| period.from);
            let deadline = all.open(key).map(|period| period.deadline);
            sum.set(
                key,
                deadline.map(|deadline| Failure { reason, deadline, nodes: &running }),
                now,
            );
        }
        if let (Some(since), Some(holder)) = (self.vacant_since, previous) {
            self.failed_holders.entry(since).or_insert(holder);
        }
        if self.worker.is_some() {
            self.vacant_since = None;
            all.set(key, None, now);
            sum.set(key, None, now);
        } else if running.is_empty() {
            all.suspend(key, now);
            sum.suspend(key, now);
        }
    }
}

impl LockMeasures {
    /// Creates the metrics. A rolling restart may cause up to `handovers` failovers in a row.
    pub fn new(handovers: usize) -> Self {
        Self { check: Check::new(handovers), ..Self::default() }
    }

    /// Returns the nodes that act as the holder of one lock, or of any.
    pub fn holders(&self, only: Option<LockId>) -> Vec<Slot> {
        let locks = self.locks.iter().filter(|((id, _), _)| only.is_none_or(|only| only == *id));
        let tenures = locks.flat_map(|(_, lock)| &lock.tenures).filter(|t| !t.has_stopped);
        let mut slots: Vec<Slot> = tenures.map(|tenure| tenure.slot).collect();
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    pub fn event(&mut self, scene: Scene<'_>, slot: Slot, event: &Event) {
        let home = scene.truth.node(slot).home;
        match *event {
            Event::Lock(id, state) => {
                let lock = self.locks.entry((id, home)).or_default();
                lock.contenders.entry(slot).or_default().is_contending = state != LockState::Idle;
                if let LockState::Holding(session) = state {
                    self.counts.acquired += 1;
                    let is_freed = lock.freed_early.remove(&session);
                    let tenure =
                        Tenure { slot, session, is_freed, has_stopped: false, failed_at: None };
                    lock.tenures.push(tenure);
                } else {
                    self.stop(scene, (id, home), slot, state == LockState::Waiting);
                }
            }
            Event::Applied(Effect::Freed(session, _), _) => {
                let own = self.locks.entry((session.lock, home)).or_default();
                let Some(tenure) = own.tenures.iter_mut().find(|t| t.session == session) else {
                    own.freed_early.insert(session);
                    return;
                };
                let lock = &scene.truth.definitions.locks[usize::from(session.lock)];
                let is_first =
                    !std::mem::replace(&mut tenure.is_freed, true) && !tenure.has_stopped;
                self.incidents.extend(loss(scene, lock, tenure.slot).filter(|_| is_first));
                if let Some(since) = tenure.failed_at {
                    let (of, time) = ((lock.name.as_str(), tenure.slot), Some(scene.now - since));
                    let sample = scene.truth.sample(&metrics::LOCKS_RELEASE_TIME, of, since, time);
                    self.samples.push(sample);
                }
            }
            _ => return,
        }
        self.changed(scene);
    }

    pub fn host_stopped(&mut self, scene: Scene<'_>, slot: Slot) {
        for id in 0..scene.truth.definitions.locks.len() as LockId {
            let key = (id, scene.truth.node(slot).home);
            if self.locks.get(&key).is_some_and(|lock| lock.contenders.contains_key(&slot)) {
                self.event(scene, slot, &Event::Lock(id, LockState::Idle));
            }
        }
    }

    /// Records that a contender no longer acts as the holder, if it did. It `gives_up` if its own loop
    /// has concluded that the lock is lost, rather than the timeline stopping it.
    fn stop(&mut self, scene: Scene<'_>, key: Key, slot: Slot, gives_up: bool) {
        let lock = &scene.truth.definitions.locks[usize::from(key.0)];
        let Some(own) = self.locks.get_mut(&key) else { return };
        for tenure in own.tenures.iter_mut().filter(|t| t.slot == slot && !t.has_stopped) {
            tenure.has_stopped = true;
            self.incidents.extend(loss(scene, lock, slot).filter(|_| gives_up && !tenure.is_freed));
            let since = *tenure.failed_at.get_or_insert(scene.now);
            let is_overdue =
                own.overlap_since.is_some() || scene.now - since > deadline(scene.truth, lock);
            if since < scene.now && (gives_up || is_overdue) {
                let (of, time) = ((lock.name.as_str(), slot), gives_up.then(|| scene.now - since));
                self.samples.push(scene.truth.sample(&metrics::LOCKS_STOP_TIME, of, since, time));
            }
        }
    }

    /// Starts and ends failovers and overlaps after any change.
    pub fn changed(&mut self, scene: Scene<'_>) {
        let Scene { truth, now, .. } = scene;
        for (&key @ (id, _), own) in &mut self.locks {
            let lock = &truth.definitions.locks[usize::from(id)];
            for (&slot, contender) in &mut own.contenders {
                let tenure = own.tenures.iter().find(|t| t.slot == slot && !t.has_stopped);
                let state =
                    tenure.map_or(u8::from(contender.is_contending), |t| 2 + u8::from(t.is_freed));
                step(&mut contender.history, now, state.into());
            }
            own.tenures.retain(|tenure| !(tenure.is_freed && tenure.has_stopped));
            for tenure in own.tenures.iter_mut().filter(|tenure| !tenure.has_stopped) {
                let works = !tenure.is_freed && can_work(truth, lock, tenure.slot);
                tenure.failed_at = (!works).then(|| tenure.failed_at.unwrap_or(now));
            }
            own.check(scene, key, &mut self.vacancies, &mut self.check);
            if own.tenures.iter().filter(|tenure| !tenure.has_stopped).count() < 2 {
                if let Some(since) = own.overlap_since.take() {
                    self.overlap += now - since;
                    self.incidents.push(overlap(lock, since, Some(now), now));
                }
            } else if own.overlap_since.is_none() {
                own.overlap_since = Some(now);
                self.counts.overlaps += 1;
            }
        }
        let overlapping = self.locks.values().filter(|own| own.overlap_since.is_some());
        step(&mut self.overlapping, now, overlapping.count() as f64);
    }

    /// Ends the check, and returns the states of the failovers that its periods stand for.
    fn finish_check(&mut self, truth: &Truth, outcome: &mut Outcome) -> Tally {
        let name = |id: LockId| truth.definitions.locks[usize::from(id)].name.as_str();
        let subject = |(id, home): Key| match &truth.datacenters[..] {
            [_] => name(id).to_owned(),
            all => format!("{} in {}", name(id), all[usize::from(home)].name),
        };
        let node = |slot| truth.node(slot).label.clone();
        self.check.periods.finish(&metrics::LOCKS_CHECK, subject, node, outcome);
        self.vacancies.count_until(Time(outcome.simulated));

        let mut failovers = Tally::default();
        for (key, period) in self.vacancies.iter() {
            let own = &self.locks[&key];
            let has_ended = own.vacant_since != Some(period.from);
            // The wait for the first holder is a failover only if it is a problem.
            let first = own.contenders.keys().next().filter(|_| period.is_problem());
            let Some(&slot) = own.failed_holders.get(&period.from).or(first) else { continue };
            let state = match (period.is_problem(), period.is_open()) {
                (true, _) => State::Missed,
                (false, true) => State::Pending,
                _ if !has_ended => State::Excused(Excuse::Stopped),
                _ if period.from < period.until => State::Met,
                _ => continue,
            };
            failovers.expected += 1;
            failovers.record(state);
            if state != State::Excused(Excuse::Stopped) {
                let (of, time) = ((name(key.0), slot), period.until - period.from);
                let metric = &metrics::LOCKS_FAILOVER_TIME;
                self.samples.push(truth.sample(metric, of, period.from, has_ended.then_some(time)));
            }
        }
        failovers
    }

    pub fn finish(&mut self, truth: &Truth, now: Time, outcome: &mut Outcome) {
        let failovers = self.finish_check(truth, outcome);
        for (&(id, _), own) in &self.locks {
            let lock = &truth.definitions.locks[usize::from(id)];
            self.incidents.extend(own.overlap_since.map(|since| overlap(lock, since, None, now)));
            let mut never = |metric, slot, since| {
                self.samples.push(truth.sample(metric, (&lock.name, slot), since, None));
            };
            for &Tenure { slot, is_freed, has_stopped, failed_at, .. } in &own.tenures {
                let Some(since) = failed_at else { continue };
                if !is_freed {
                    never(&metrics::LOCKS_RELEASE_TIME, slot, since);
                }
                if !has_stopped {
                    never(&metrics::LOCKS_STOP_TIME, slot, since);
                }
            }
            for (slot, Contender { history, .. }) in &own.contenders {
                let subject = truth.subject(&lock.name, *slot);
                outcome.curves.push(curve("locks.state", &subject, history));
            }
        }
        if self.counts.acquired > 0 {
            let points = std::mem::take(&mut self.overlapping);
            outcome.curves.push(Curve { curve: "locks.overlap", points, ..Curve::default() });
            let has_ended = self.locks.values().all(|lock| lock.overlap_since.is_none());
            let time = has_ended.then_some(self.overlap);
            self.samples.push(Sample::new(&metrics::LOCKS_OVERLAP_TIME, Time::ZERO, time));
        }
        outcome.add_precondition(Precondition::Lock, self.counts.acquired + failovers.missed > 0);
        self.counts.missed = failovers.missed;
        self.counts.lost =
            self.incidents.iter().filter(|i| i.metric == metrics::LOCKS_LOST.name).count() as u64;
        outcome.troubles.append(&mut self.incidents);
        outcome.samples.append(&mut self.samples);
        outcome.counters.extend(self.counts.list());
        outcome.add_expectations(&family::FAILOVERS, failovers);
    }
}
