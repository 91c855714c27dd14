//! An agent's own services: their checks, and the anti-entropy that reports them to the catalog
//! (`agent/checks/check.go`, `agent/ae/ae.go`, `agent/local/state.go`).

use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::MemberId,
    time::{MINUTE, SECOND, next_tick},
};

use super::{
    Agent, Check, Command, Definitions, Done, Error, Event, Health, Operation, ServiceId,
    ServiceState, Start,
};
use crate::program::Context;

/// `ae_interval`: the shortest time between two periodic full syncs.
const SYNC_INTERVAL: Nanos = MINUTE;
/// `retryFailIntv`: the shortest wait after a failed full sync.
const RETRY_INTERVAL: Nanos = 15 * SECOND;
/// `serverUpIntv`: the longest wait before the full sync that a new server or leader triggers.
const SERVER_UP_STAGGER: Nanos = 3 * SECOND;
/// `check_reap_interval`.
pub const REAP_INTERVAL: Nanos = 30 * SECOND;

/// A service's instance on this agent.
#[derive(Debug)]
struct Instance {
    id: ServiceId,
    state: ServiceState,
    is_registered: bool,
    /// The status of the check.
    health: Health,
    /// Whether the catalog has the latest change, as far as the agent knows.
    is_in_sync: bool,
    /// The number of consecutive successes and failures.
    streaks: [u32; 2],
    /// The time of a probe or heartbeat, from which the later ones follow.
    phase: Time,
    /// When the check can next change. Results that would change nothing are skipped.
    due: Time,
    /// Whether a probe is waiting for a hung process.
    is_waiting: bool,
    critical_since: Time,
}

impl Instance {
    /// Returns what the catalog should have for this instance.
    fn wanted(&self) -> Option<Health> {
        let in_maintenance = self.state == ServiceState::Maintenance;
        self.is_registered.then_some(if in_maintenance { Health::Critical } else { self.health })
    }

    /// Registers the instance. A new check is critical until its first result, which always counts.
    fn register(&mut self, cx: &mut impl Context<Agent>, check: Check) {
        (self.is_registered, self.is_waiting, self.streaks) = (true, false, [u32::MAX; 2]);
        (self.health, self.critical_since) = (Health::Critical, cx.now());
        match check {
            Check::None => self.health = Health::Passing,
            Check::Interval { interval, .. } | Check::Ttl { heartbeat: interval, .. } => {
                self.phase = cx.now() + cx.random(interval);
                self.due = self.phase;
            }
        }
    }

    /// Changes the state of the process, and schedules the check that will notice.
    fn set_state(&mut self, cx: &mut impl Context<Agent>, check: Check, state: ServiceState) {
        let is_silent = |state| matches!(state, ServiceState::Exited | ServiceState::Hung);
        let (now, was_silent) = (cx.now(), is_silent(std::mem::replace(&mut self.state, state)));
        if state == ServiceState::Deregistered {
            (self.is_registered, self.due) = (false, NEVER);
        } else if !self.is_registered {
            if !is_silent(state) {
                self.register(cx, check);
            }
        } else {
            self.due = match check {
                Check::None => NEVER,
                Check::Interval { .. } if self.is_waiting && state != ServiceState::Hung => now,
                Check::Interval { .. } if self.is_waiting => self.due,
                Check::Interval { interval, .. } => next_tick(self.phase, interval, now),
                Check::Ttl { .. } if !is_silent(state) => now,
                Check::Ttl { .. } if was_silent => self.due,
                Check::Ttl { ttl, heartbeat } => {
                    next_tick(self.phase, heartbeat, now) + ttl.saturating_sub(heartbeat)
                }
            };
        }
    }

    /// Runs the check when it is due.
    fn run(&mut self, now: Time, check: Check) {
        let result = match self.state {
            ServiceState::Maintenance => Health::Passing,
            state => state.health(),
        };
        let was_critical = self.health == Health::Critical;
        (self.phase, self.due) = (now, NEVER);
        if let Check::Interval { interval, timeout, successes, failures } = check {
            self.is_waiting = self.state == ServiceState::Hung && !self.is_waiting;
            if self.is_waiting {
                self.due = now + timeout;
                return;
            }
            let failed = usize::from(result == Health::Critical);
            (self.streaks[failed], self.streaks[1 - failed]) =
                (self.streaks[failed].saturating_add(1), 0);
            let counts = self.streaks[failed] >= [successes, failures][failed];
            self.health = if counts { result } else { self.health };
            self.phase = now + interval;
            if !counts || self.state == ServiceState::Hung {
                self.due = self.phase;
            }
        } else {
            self.health = result;
        }
        if !was_critical {
            self.critical_since = now;
        }
    }
}

/// The step of anti-entropy that is in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Syncing {
    No,
    /// A partial sync pushes the changes.
    Changes,
    /// A full sync reads the catalog and pushes the differences.
    Full,
}

/// An agent's services and the state of its anti-entropy.
#[derive(Debug)]
pub(super) struct Local {
    instances: Vec<Instance>,
    /// The factor by which the random waits grow with the cluster (`scaleFactor`).
    scale: u64,
    reap_phase: Time,
    syncing: Syncing,
    /// Whether the last full sync failed. No changes are pushed until one succeeds.
    has_failed: bool,
    /// Whether a change has happened since the last sync began. A failed push does not set this.
    has_changes: bool,
    /// The time of the periodic full sync or of its retry.
    timer: Time,
    /// The time of the full sync that a new server or leader has triggered.
    trigger: Time,
}

impl Local {
    pub fn new(cx: &mut impl Context<Agent>, start: &Start) -> Self {
        let now = cx.now();
        let mut local = Self {
            instances: Vec::new(),
            scale: u64::from(
                start.members.max(1).next_power_of_two().ilog2().saturating_sub(7) + 1,
            ),
            reap_phase: now,
            syncing: Syncing::No,
            has_failed: false,
            has_changes: false,
            timer: if start.services.is_empty() { NEVER } else { now },
            trigger: NEVER,
        };
        for &(id, state) in &start.services {
            let check = start.definitions.services[usize::from(id)].check;
            let mut instance = Instance {
                id,
                state,
                is_registered: false,
                health: Health::Critical,
                is_in_sync: false,
                streaks: [0; 2],
                phase: now,
                due: NEVER,
                is_waiting: false,
                critical_since: now,
            };
            if state != ServiceState::Deregistered {
                instance.register(cx, check);
            }
            if start.converged.is_some() {
                (instance.health, instance.is_in_sync) = (Health::Passing, true);
                (instance.due, instance.streaks) = (NEVER, [u32::MAX, 0]);
            } else {
                cx.emit(Event::CheckChanged(id, instance.wanted()));
            }
            local.instances.push(instance);
        }
        if start.converged.is_some() && local.timer != NEVER {
            // Let the timer run for a while, so that its phase has the stationary distribution.
            let period = SYNC_INTERVAL * (1 + local.scale);
            let (age, mut fires) = (10 * period + cx.random(period), 0);
            while fires <= age {
                fires += SYNC_INTERVAL + cx.random(SYNC_INTERVAL * local.scale);
            }
            (local.timer, local.reap_phase) = (now + (fires - age), now + cx.random(REAP_INTERVAL));
        }
        local
    }

    /// Returns when an instance is deregistered for being critical too long (`reapServices`).
    fn reap_at(&self, instance: &Instance, all: &Definitions) -> Time {
        let is_critical = instance.is_registered && instance.health == Health::Critical;
        let after = all.services[usize::from(instance.id)].deregister_after.filter(|_| is_critical);
        after.map_or(NEVER, |after| {
            next_tick(self.reap_phase, REAP_INTERVAL, instance.critical_since + after)
        })
    }

    /// Returns the longest wait for a periodic full sync and then for its retry.
    pub const fn longest_wait(&self) -> Nanos {
        (SYNC_INTERVAL + RETRY_INTERVAL) * (1 + self.scale)
    }

    /// While it waits for a triggered sync, the real loop handles nothing else.
    fn full_sync_at(&self) -> Time {
        if self.trigger == NEVER { self.timer } else { self.trigger }
    }

    pub fn next_wake(&self, all: &Definitions) -> Time {
        let sync = if self.syncing == Syncing::No { self.full_sync_at() } else { NEVER };
        self.instances.iter().map(|i| i.due.min(self.reap_at(i, all))).fold(sync, Time::min)
    }

    /// Triggers a full sync, because a server has joined or a leader was elected.
    pub fn server_up(&mut self, cx: &mut impl Context<Agent>) {
        if self.trigger == NEVER && !self.instances.is_empty() {
            self.trigger = cx.now() + cx.random(SERVER_UP_STAGGER * self.scale);
        }
    }

    /// Changes an instance, and reports the change if the catalog should have it.
    fn change<C: Context<Agent>>(
        &mut self,
        cx: &mut C,
        index: usize,
        change: impl FnOnce(&mut Instance, &mut C),
    ) {
        let instance = &mut self.instances[index];
        let before = instance.wanted();
        change(instance, cx);
        if instance.wanted() != before {
            cx.emit(Event::CheckChanged(instance.id, instance.wanted()));
            (instance.is_in_sync, self.has_changes) = (false, true);
        }
    }

    /// Sets the true state of a service's process.
    pub fn set_state(
        &mut self,
        cx: &mut impl Context<Agent>,
        all: &Definitions,
        id: ServiceId,
        state: ServiceState,
    ) {
        if let Some(index) = self.instances.iter().position(|instance| instance.id == id) {
            let check = all.services[usize::from(id)].check;
            self.change(cx, index, |instance, cx| instance.set_state(cx, check, state));
        }
    }

    /// Runs the checks and deregistrations that are due.
    pub fn wake(&mut self, cx: &mut impl Context<Agent>, all: &Definitions) {
        let now = cx.now();
        for index in 0..self.instances.len() {
            let instance = &self.instances[index];
            let check = all.services[usize::from(instance.id)].check;
            if self.reap_at(instance, all) <= now {
                self.change(cx, index, |i, _| (i.is_registered, i.due) = (false, NEVER));
            } else if instance.due <= now {
                self.change(cx, index, |instance, _| instance.run(now, check));
            }
        }
    }

    /// Starts a sync if one is due, and returns its first operation.
    pub fn start_sync(&mut self, cx: &mut impl Context<Agent>, me: MemberId) -> Option<Operation> {
        let now = cx.now();
        if self.syncing != Syncing::No {
            return None;
        }
        if self.full_sync_at() <= now {
            self.timer = now + SYNC_INTERVAL + cx.random(SYNC_INTERVAL * self.scale);
            (self.syncing, self.trigger, self.has_changes) = (Syncing::Full, NEVER, false);
            cx.emit(Event::FullSync);
            return Some(Operation::ReadNode(me));
        }
        if self.trigger == NEVER && !self.has_failed && std::mem::take(&mut self.has_changes) {
            self.syncing = Syncing::Changes;
            return self.next_push(cx, me);
        }
        None
    }

    /// Returns the push of the first instance that is out of sync, or ends the sync.
    fn next_push(&mut self, cx: &mut impl Context<Agent>, me: MemberId) -> Option<Operation> {
        let Some(instance) = self.instances.iter().find(|i| !i.is_in_sync) else {
            (self.syncing, self.has_failed) = (Syncing::No, false);
            return None;
        };
        cx.emit(Event::Pushing(instance.id));
        Some(Operation::Apply(Command::Instance(me, instance.id, instance.wanted())))
    }

    /// Handles the result of a sync's operation, and returns the next one.
    pub fn answered(
        &mut self,
        cx: &mut impl Context<Agent>,
        me: MemberId,
        operation: Operation,
        result: Result<Done, Error>,
    ) -> Option<Operation> {
        match (operation, result) {
            (_, Ok(Done::Node(services))) => {
                for instance in &mut self.instances {
                    instance.is_in_sync = services.get(&instance.id).copied() == instance.wanted();
                }
            }
            (Operation::Apply(Command::Instance(_, id, health)), Ok(_)) => {
                for instance in self.instances.iter_mut().filter(|instance| instance.id == id) {
                    instance.is_in_sync = health == instance.wanted();
                }
                cx.emit(Event::Synced(id));
            }
            (_, result) => {
                let is_full = std::mem::replace(&mut self.syncing, Syncing::No) == Syncing::Full;
                cx.emit(Event::SyncFailed(is_full, result.err().unwrap_or(Error::Connection)));
                if is_full {
                    self.has_failed = true;
                    self.timer = cx.now() + RETRY_INTERVAL + cx.random(RETRY_INTERVAL * self.scale);
                }
                return None;
            }
        }
        self.next_push(cx, me)
    }
}
