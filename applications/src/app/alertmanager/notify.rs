//! The notification pipeline (`dispatch/dispatch.go`, `notify/`).
//!
//! Every peer receives every alert. One peer sends the notification, and the others skip it because
//! they find it in the notification log.
//!
//! ```text
//! group_wait ─► flush ─► settled? ─► muted? ─► position x peer-timeout ─► in log? ─► send ─► log
//!                 ▲──────────────────────── group_interval ────────────────────────┘
//! ```
//!
//! All alerts in a group fire and resolve together. A silence mutes them only if the peer has it at
//! the `muted?` step; one that arrives while the peer waits for its turn has no effect. Failed
//! notifications are retried, and new log entries are gossiped.

use wavetank_protocol::{
    rng::{Probability, Rng},
    time::{MILLISECOND, NEVER, Nanos, SECOND, Time},
    view::View,
};

use super::{Alertmanager, AppNode, AppOutbox, Entry, MIN_TIMEOUT, notification_len};
use crate::app::{Event, ReceivedVia, shared};

/// The notification receiver, shared by all peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Receiver {
    /// How long the receiver takes to accept a notification.
    pub latency: Nanos,
    /// Probability that a delivery attempt fails.
    pub failure_probability: Probability,
}

impl Default for Receiver {
    fn default() -> Self {
        Self { latency: 100 * MILLISECOND, failure_probability: Probability::ZERO }
    }
}

/// Backoff after the first failed attempt to send a notification (`backoff.NewExponentialBackOff`).
const INITIAL_BACKOFF: Nanos = 500 * MILLISECOND;
/// Maximum backoff between attempts.
const MAX_BACKOFF: Nanos = 60 * SECOND;

/// The size of a group of alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupSize {
    /// Number of alerts.
    pub alerts: u32,
    /// Size in bytes that the group's log message would have with a single alert.
    pub one_alert_len: u32,
}

/// An alert group on one peer.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    size: GroupSize,
    firing: bool,
    next_flush: Time,
    flush: Option<Flush>,
}

/// A flush in progress.
#[derive(Clone, Copy, Debug)]
struct Flush {
    began: Time,
    /// When the flush times out.
    deadline: Time,
    /// Whether the alerts were firing when the flush began.
    firing: bool,
    step: Step,
    /// When the current step ends.
    until: Time,
}

/// The current step of a flush.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// The peer is waiting to settle.
    Settle,
    /// The peer is waiting for the `position` peers ahead of it, for a total of `wait`.
    Wait { position: u32, wait: Nanos },
    /// The peer sent the notification at `sent` and is waiting for the response. If the receiver
    /// fails, the peer retries after about `backoff`.
    Send { sent: Time, fails: bool, backoff: Nanos },
    /// The receiver failed, and the peer is waiting to retry. If the retry also fails, the next
    /// backoff is `backoff`.
    Backoff { backoff: Nanos },
}

/// A peer's decision to notify, which identifies other peers' log entries for the same notification.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    firing: bool,
    /// The version of the group's entry that the peer had, or 0.
    logged: u64,
    /// The version of the entry that the peer wrote afterward, or 0.
    own: u64,
    /// The time from which an entry belongs to a repeat.
    repeat_at: Time,
}

impl Alertmanager {
    /// Reports the received entries that would have prevented a notification by arriving earlier.
    /// The peer may already have a newer entry of its own.
    pub(in crate::app) fn report_late_entries(
        &mut self,
        entries: &[Entry],
        via: ReceivedVia,
        out: &mut impl AppOutbox,
    ) {
        for &entry in entries {
            let is_same_notification = |decision: &Decision| {
                entry.value == u32::from(decision.firing)
                    && entry.version != decision.own
                    && (decision.logged + 1..decision.repeat_at.0).contains(&entry.version)
            };
            if self.decisions.get(&entry.key).is_some_and(is_same_notification) {
                self.decisions.remove(&entry.key);
                out.emit_app(Event::LateLogEntry { entry, via });
            }
        }
    }
}

impl Group {
    /// Returns when the group's next step is due.
    fn due(&self) -> Time {
        self.flush.map_or(self.next_flush, |flush| flush.until.min(flush.deadline))
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Handles an update from Prometheus that a group's alerts are firing or resolved.
    pub fn alert(&mut self, key: u32, size: GroupSize, firing: bool) {
        self.update_group(key, size, firing, self.config.group_wait);
    }

    /// Schedules Prometheus to resend a firing group to this newly started peer after
    /// `resend_delay`.
    ///
    /// `age` is how long the alerts have been firing. By the time they arrive, most groups are
    /// older than `group_wait` and are flushed immediately (`dispatch/dispatch.go: groupAlert`).
    pub fn alert_again(&mut self, key: u32, size: GroupSize, age: Nanos, resend_delay: Nanos) {
        let is_old = age + resend_delay > self.config.group_wait;
        let wait = if is_old { 0 } else { self.config.group_wait };
        self.update_group(key, size, true, resend_delay + wait);
    }

    /// Sets whether a group's alerts are firing. If the group is new to this peer, schedules its
    /// first flush after `first_flush`.
    fn update_group(&mut self, key: u32, size: GroupSize, firing: bool, first_flush: Nanos) {
        let next_flush = self.env.now + first_flush;
        let alertmanager = &mut self.app.alertmanager;
        let group = alertmanager.groups.entry(key).or_insert_with(|| {
            alertmanager.due.insert((next_flush, key));
            Group { size, firing, next_flush, flush: None }
        });
        group.firing = firing;
        self.app.timers_dirty = true;
        self.end_application_call();
    }

    /// Advances every group that is due. A peer that has left sends no more notifications.
    pub(super) fn notify_due(&mut self) {
        if self.swim.has_left() {
            self.app.alertmanager.due.clear();
        }
        while let Some(&(at, key)) = self.app.alertmanager.due.first()
            && at <= self.env.now
        {
            self.app.alertmanager.due.pop_first();
            let Some(mut group) = self.app.alertmanager.groups.remove(&key) else { continue };
            if self.advance(key, &mut group) {
                self.app.alertmanager.due.insert((group.due(), key));
                self.app.alertmanager.groups.insert(key, group);
            }
        }
    }

    /// Resumes the flushes that were waiting for the peer to settle.
    pub(super) fn notify_when_ready(&mut self) {
        let alertmanager = &mut self.app.alertmanager;
        for (&key, group) in &mut alertmanager.groups {
            let due = group.due();
            if let Some(Flush { step: Step::Settle, until, .. }) = &mut group.flush {
                *until = self.env.now;
                alertmanager.due.remove(&(due, key));
                alertmanager.due.insert((self.env.now, key));
            }
        }
    }

    /// Advances a group by one step. Returns `false` if the group is finished: its alerts are
    /// resolved and need no further notification.
    fn advance(&mut self, key: u32, group: &mut Group) -> bool {
        let now = self.env.now;
        let Some(mut flush) = group.flush.take() else {
            group.next_flush = now + self.config.group_interval;
            let deadline = now + self.config.group_interval.max(MIN_TIMEOUT) + self.cluster_wait();
            let step = Step::Settle;
            let until = if self.is_ready() { now } else { NEVER };
            let flush = Flush { began: now, deadline, firing: group.firing, step, until };
            group.flush = Some(flush);
            return true;
        };
        if flush.deadline <= now {
            self.env.out.emit_app(Event::NotificationTimedOut { group: key });
            return true;
        }
        match flush.step {
            Step::Settle if self.is_muted(key) => return !Self::is_resolved(group, flush),
            Step::Settle => {
                let (position, wait) = (self.position(), self.cluster_wait());
                (flush.step, flush.until) = (Step::Wait { position, wait }, now + wait);
            }
            Step::Wait { .. } if !self.needs_notification(key, flush) => {
                return !Self::is_resolved(group, flush);
            }
            Step::Wait { position, wait } => {
                self.report_decision(key, flush.firing, position, wait);
                self.send_notification(&mut flush, INITIAL_BACKOFF);
            }
            Step::Backoff { backoff } => self.send_notification(&mut flush, backoff),
            Step::Send { sent, fails: true, backoff } => {
                flush.until = now.max(sent + backoff / 2 + self.app.rng.below_u64(backoff));
                flush.step = Step::Backoff { backoff: (backoff * 3 / 2).min(MAX_BACKOFF) };
            }
            Step::Send { sent, fails: false, .. } => {
                let (firing, repeat_interval) = (flush.firing, self.config.repeat_interval);
                let event = Event::Notified { group: key, firing, sent, repeat_interval };
                self.env.out.emit_app(event);
                let held = self.app.entry(key).map_or(0, |entry| entry.version);
                if held <= now.since_start() {
                    let GroupSize { alerts, one_alert_len } = group.size;
                    let len = notification_len(alerts, one_alert_len, &mut self.app.rng);
                    if let Some(decision) = self.app.alertmanager.decisions.get_mut(&key) {
                        decision.own = now.since_start();
                    }
                    let (version, value) = (now.since_start(), u32::from(flush.firing));
                    self.store_and_broadcast(Entry { key, version, value, len });
                }
                return !Self::is_resolved(group, flush);
            }
        }
        group.flush = Some(flush);
        true
    }

    /// Tells observers that the peer is about to notify, and what it knows.
    fn report_decision(&mut self, group: u32, firing: bool, position: u32, wait: Nanos) {
        let logged = self.app.entry(group);
        self.env.out.emit_app(Event::Notifying { group, firing, position, wait, logged });
        let logged = logged.map_or(0, |entry| entry.version);
        let repeat_at = self.env.now + self.config.repeat_interval;
        let decision = Decision { firing, logged, own: 0, repeat_at };
        self.app.alertmanager.decisions.insert(group, decision);
    }

    /// Returns whether a group's alerts were resolved when the flush began and still are.
    fn is_resolved(group: &Group, flush: Flush) -> bool {
        !flush.firing && !group.firing
    }

    /// Returns whether the peer has a silence that mutes the group (`notify/mute.go`).
    fn is_muted(&mut self, key: u32) -> bool {
        let silence = shared(&mut self.env.world.delegates).silence_of_group.get(&key).copied();
        silence.is_some_and(|silence| self.app.entry(silence).is_some())
    }

    /// Returns whether the log entry for the alerts' current state is missing or older than
    /// `repeat_interval` (`notify/dedup_stage.go`). An entry's value is 1 for firing alerts and 0
    /// for resolved alerts.
    fn needs_notification(&self, key: u32, flush: Flush) -> bool {
        let checked_at = if self.config.before_0_32 { self.env.now } else { flush.began };
        match self.app.entry(key) {
            None | Some(Entry { value: 0, .. }) => flush.firing,
            Some(_) if !flush.firing => true,
            Some(entry) => Time(entry.version) + self.config.repeat_interval < checked_at,
        }
    }

    /// Sends the notification. `backoff` is the retry delay if the receiver fails.
    fn send_notification(&mut self, flush: &mut Flush, backoff: Nanos) {
        let Receiver { latency, failure_probability } =
            shared(&mut self.env.world.delegates).receiver;
        let fails = failure_probability.hit(self.app.rng.word());
        flush.step = Step::Send { sent: self.env.now, fails, backoff };
        flush.until = self.env.now + latency;
    }
}
