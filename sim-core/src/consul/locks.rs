//! Measures locks as their contenders see them: failovers, losses by healthy holders, and the time
//! with two holders.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::consul::{Effect, Event, Health, Lock, LockId, LockState, Session};
use wavetank_protocol::{Nanos, Time};

use super::{
    apps::{SLACK, Scene, Truth, incident},
    measures::{curve, step},
};
use crate::{
    Slot,
    expectation::{Excuse, State, Tally},
    metrics::{self, LockCounts, Precondition, family},
    outcome::{Curve, Incident, Outcome, Sample},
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

/// A period in which a lock has no working holder.
#[derive(Clone, Copy, Debug)]
struct Failover {
    since: Time,
    /// The holder that it replaces.
    holder: (Slot, Session),
    /// The time for which some contender could have taken over, up to the latest change.
    waited: Nanos,
    /// The time of the latest change, if some contender could take over then.
    waits_since: Option<Time>,
}

impl Failover {
    fn waited(&self, now: Time) -> Nanos {
        self.waited + self.waits_since.map_or(0, |since| now - since)
    }
}

/// Returns the time within which another contender should have a failed holder's lock.
fn deadline(truth: &Truth, lock: &Lock) -> Nanos {
    let release = if lock.ttl == 0 { truth.detection } else { 2 * lock.ttl };
    release + lock.lock_delay + lock.retry_interval + lock.restart_delay + SLACK
}

/// One contender's state.
#[derive(Debug, Default)]
struct Contender {
    is_contending: bool,
    /// Whether it could work as a holder.
    is_available: bool,
    /// Its index into [`super::LOCK_STATES`] over time.
    history: Vec<(Nanos, f64)>,
}

/// One lock in one datacenter.
#[derive(Debug, Default)]
struct LockHistory {
    contenders: BTreeMap<Slot, Contender>,
    tenures: Vec<Tenure>,
    /// The holder that is doing the lock's work, with its session.
    worker: Option<(Slot, Session)>,
    failover: Option<Failover>,
    /// The sessions that lost the lock before their contenders learned that they had it.
    freed_early: BTreeSet<Session>,
    /// Since when there have been two holders, if there are.
    overlap_since: Option<Time>,
}

/// The state of the lock metrics.
#[derive(Debug, Default)]
pub(super) struct LockMeasures {
    locks: BTreeMap<(LockId, u16), LockHistory>,
    counts: LockCounts,
    failovers: Tally,
    overlap: Nanos,
    /// The number of locks with two holders over time.
    overlapping: Vec<(Nanos, f64)>,
    samples: Vec<Sample>,
    /// The losses by healthy holders, and the overlaps that have ended.
    incidents: Vec<Incident>,
}

/// Returns whether a contender is healthy: its agent runs, it can call a majority of the servers, and
/// the services that its session checks are up. A paused agent does not harm the contender itself.
fn is_healthy(Scene { truth, runtime, .. }: Scene<'_>, lock: &Lock, slot: Slot) -> bool {
    let (node, (reached, servers)) = (truth.node(slot), truth.servers_in_reach(runtime, slot));
    let is_up = |id| node.services.get(id).is_some_and(|state| state.health() != Health::Critical);
    node.agent != AgentState::Down && 2 * reached > servers && lock.checks.iter().all(is_up)
}

/// Returns the incident of a holder that loses its lock now, if the holder is healthy.
fn loss(scene: Scene<'_>, lock: &Lock, slot: Slot) -> Option<Incident> {
    let subject = format!("{} on {}", lock.name, scene.truth.node(slot).label);
    is_healthy(scene, lock, slot).then(|| incident(&metrics::LOCKS_LOST, subject, scene.now))
}

/// Returns the incident of a period with two holders.
fn overlap(lock: &Lock, since: Time, until: Option<Time>, now: Time) -> Incident {
    let (until, held) = (until.map(|until| until.0), now - since);
    Incident { until, held, ..incident(&metrics::LOCKS_OVERLAPS, lock.name.clone(), since) }
}

impl LockMeasures {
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
    fn stop(&mut self, scene: Scene<'_>, key: (LockId, u16), slot: Slot, gives_up: bool) {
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
        for (&(id, _), own) in &mut self.locks {
            let lock = &truth.definitions.locks[usize::from(id)];
            for (&slot, contender) in &mut own.contenders {
                contender.is_available =
                    truth.node(slot).agent == AgentState::Up && is_healthy(scene, lock, slot);
                let tenure = own.tenures.iter().find(|t| t.slot == slot && !t.has_stopped);
                let state =
                    tenure.map_or(u8::from(contender.is_contending), |t| 2 + u8::from(t.is_freed));
                step(&mut contender.history, now, state.into());
            }
            own.tenures.retain(|tenure| !(tenure.is_freed && tenure.has_stopped));
            for tenure in own.tenures.iter_mut().filter(|tenure| !tenure.has_stopped) {
                let works = !tenure.is_freed && own.contenders[&tenure.slot].is_available;
                tenure.failed_at = (!works).then(|| tenure.failed_at.unwrap_or(now));
            }
            let worker = own.tenures.iter().find(|tenure| tenure.failed_at.is_none());
            let worker = worker.map(|tenure| (tenure.slot, tenure.session));
            match (std::mem::replace(&mut own.worker, worker), worker, own.failover) {
                (Some(holder), None, _) => {
                    own.failover =
                        Some(Failover { since: now, holder, waited: 0, waits_since: None });
                    self.failovers.expected += 1;
                }
                (None, Some(new), Some(failover @ Failover { since, holder: (slot, _), .. })) => {
                    own.failover = None;
                    self.failovers.record(if new != failover.holder {
                        State::Met
                    } else if failover.waited(now) > deadline(truth, lock) {
                        State::Missed
                    } else {
                        State::Excused(Excuse::Superseded)
                    });
                    if since < now {
                        let (of, time) = ((lock.name.as_str(), slot), Some(now - since));
                        let sample = truth.sample(&metrics::LOCKS_FAILOVER_TIME, of, since, time);
                        self.samples.push(sample);
                    }
                }
                _ => {}
            }
            if let Some(failover) = &mut own.failover {
                let has_successor =
                    own.contenders.values().any(|c| c.is_contending && c.is_available);
                (failover.waited, failover.waits_since) =
                    (failover.waited(now), has_successor.then_some(now));
            }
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

    pub fn finish(&mut self, truth: &Truth, now: Time, outcome: &mut Outcome) {
        for (&(id, _), own) in &self.locks {
            let lock = &truth.definitions.locks[usize::from(id)];
            let due = deadline(truth, lock);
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
            if let Some(failover @ Failover { since, holder: (slot, _), .. }) = own.failover {
                let state = match failover.waits_since {
                    _ if failover.waited(now) > due => State::Missed,
                    Some(_) => State::Pending,
                    None => State::Excused(Excuse::Stopped),
                };
                if matches!(state, State::Missed | State::Pending) {
                    never(&metrics::LOCKS_FAILOVER_TIME, slot, since);
                }
                self.failovers.record(state);
            }
            for (slot, Contender { history, .. }) in &own.contenders {
                let subject = format!("{} on {}", lock.name, truth.node(*slot).label);
                outcome.curves.push(curve("locks.state", &subject, history));
            }
        }
        if self.counts.acquired > 0 {
            let points = std::mem::take(&mut self.overlapping);
            outcome.curves.push(Curve { curve: "locks.overlap", points, ..Curve::default() });
            outcome.add_precondition(Precondition::Lock, true);
            let has_ended = self.locks.values().all(|lock| lock.overlap_since.is_none());
            let time = has_ended.then_some(self.overlap);
            self.samples.push(Sample::new(&metrics::LOCKS_OVERLAP_TIME, Time::ZERO, time));
        }
        self.counts.missed = self.failovers.missed;
        self.counts.lost =
            self.incidents.iter().filter(|i| i.metric == metrics::LOCKS_LOST.name).count() as u64;
        outcome.troubles.append(&mut self.incidents);
        outcome.samples.append(&mut self.samples);
        outcome.counters.extend(self.counts.list());
        outcome.add_expectations(&family::FAILOVERS, self.failovers);
    }
}
