//! Lists the notifications of all Alertmanager peers, and why each peer did not hold back.

use std::collections::BTreeMap;

use wavetank_applications::app::{Entry, Event, ReceivedVia};
use wavetank_protocol::{
    Nanos, Time,
    time::{MILLISECOND, SECOND},
};
use wavetank_sim_core::{Slot, watch::EventContext};

use super::tables::columns;

/// A peer's decision to notify, and its result.
#[derive(Debug)]
struct Attempt {
    peer: String,
    group: u32,
    firing: bool,
    position: u32,
    wait: Nanos,
    /// When the peer checked its notification log, and the group's entry at that time.
    checked: Time,
    logged: Option<Entry>,
    /// When and how another peer's entry arrived after the check.
    late_entry: Option<(Time, ReceivedVia)>,
    delivery: Option<Delivery>,
}

/// A notification that the receiver accepted.
#[derive(Clone, Copy, Debug)]
struct Delivery {
    sent: Time,
    accepted: Time,
    repeat_interval: Nanos,
}

/// Collects the notifications of a run.
#[derive(Debug, Default)]
pub(super) struct Notifications {
    attempts: Vec<Attempt>,
    /// The index of the latest attempt, by peer and alert group.
    latest: BTreeMap<(Slot, u32), usize>,
}

impl Notifications {
    /// Handles an event of the application on `context.slot`.
    pub(super) fn on_event(&mut self, context: EventContext<'_>, peer: &str, event: &Event) {
        let EventContext { now, slot, .. } = context;
        match *event {
            Event::Notifying { group, firing, position, wait, logged } => {
                self.latest.insert((slot, group), self.attempts.len());
                self.attempts.push(Attempt {
                    peer: peer.to_owned(),
                    group,
                    firing,
                    position,
                    wait,
                    checked: now,
                    logged,
                    late_entry: None,
                    delivery: None,
                });
            }
            Event::Notified { group, sent, repeat_interval, .. } => {
                let delivery = Delivery { sent, accepted: now, repeat_interval };
                self.attempts[self.latest[&(slot, group)]].delivery = Some(delivery);
            }
            Event::LateLogEntry { entry, via } => {
                self.attempts[self.latest[&(slot, entry.key)]].late_entry = Some((now, via));
            }
            _ => {}
        }
    }

    /// Returns a table of the accepted notifications, with an explanation below each duplicate.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut all: Vec<_> = self.attempts.iter().filter_map(|a| Some((a, a.delivery?))).collect();
        if all.is_empty() {
            return Vec::new();
        }
        all.sort_by_key(|(_, delivery)| delivery.sent);
        let head = ["Sent", "Group", "Status", "Peer", "Position", "Waited", "Notification log"];
        let rows = all.iter().map(|(attempt, delivery)| attempt.row(delivery.sent));
        let mut rows = columns([head.map(str::to_owned)].into_iter().chain(rows).collect());
        let mut lines = vec![rows.remove(0)];
        let mut originals: BTreeMap<(u32, bool), (&str, Delivery)> = BTreeMap::new();
        for ((attempt, delivery), row) in all.into_iter().zip(rows) {
            lines.push(row);
            let key = (attempt.group, attempt.firing);
            match originals.get(&key) {
                Some(&(peer, first)) if delivery.sent < first.sent + delivery.repeat_interval => {
                    lines.extend(attempt.explain_duplicate(peer, first));
                }
                _ => _ = originals.insert(key, (&attempt.peer, delivery)),
            }
        }
        lines
    }
}

impl Attempt {
    fn row(&self, sent: Time) -> [String; 7] {
        let status = |firing| if firing { "firing" } else { "resolved" };
        let log = match self.logged.map(|entry| entry.value != 0) {
            None => "no entry".to_owned(),
            Some(firing) if firing == self.firing => "repeat is due".to_owned(),
            Some(firing) => format!("still {}", status(firing)),
        };
        [
            seconds(sent.since_start()),
            self.group.to_string(),
            status(self.firing).to_owned(),
            self.peer.clone(),
            self.position.to_string(),
            seconds(self.wait),
            log,
        ]
    }

    /// Explains why the notification that `peer` sent first did not prevent this one.
    fn explain_duplicate(&self, peer: &str, first: Delivery) -> [String; 3] {
        let [sent, accepted, checked] =
            [first.sent, first.accepted, self.checked].map(|time| seconds(time.since_start()));
        let cause = if first.accepted > self.checked {
            "before the receiver had responded"
        } else {
            "and did not have that entry"
        };
        let arrival = match self.late_entry {
            Some((at, via)) => {
                let how = if via == ReceivedVia::PushPull { " by push/pull sync" } else { "" };
                format!("Another peer's entry arrived at {}{how}.", seconds(at.since_start()))
            }
            None => "No other peer's entry arrived afterward.".to_owned(),
        };
        [
            format!("  Duplicate: {peer} sent it at {sent} and logged it at {accepted}."),
            format!("  {} checked its log at {checked}, {cause}.", self.peer),
            format!("  {arrival}"),
        ]
    }
}

/// Formats a time in seconds, with up to three decimals.
fn seconds(time: Nanos) -> String {
    let text = format!("{}.{:03}", time / SECOND, time % SECOND / MILLISECOND);
    format!("{}s", text.trim_end_matches('0').trim_end_matches('.'))
}
