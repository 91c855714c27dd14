//! Alertmanager clustering: replication of silences and the notification log, and notification
//! deduplication.
//!
//! Silences and the notification log are both stores of timestamped entries. Before a peer sends a
//! notification, it waits for the peers ahead of it and then checks its log (`notify`). Peers
//! periodically try to rejoin failed peers (`peers`).

mod notify;
mod peers;

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::{
    rng::{CounterRng, Rng},
    time::{HOUR, MILLISECOND, MINUTE, NEVER, Nanos, Time},
    view::View,
};

use super::{AppNode, AppOutbox, Config, Entry, ReceivedVia, shared};
use notify::{Decision, Group};
pub use notify::{GroupSize, Receiver};
use peers::{Peers, Settling};

/// The channel that carries silences.
pub const SILENCES: u8 = 0;
/// The channel that carries the notification log.
pub const NOTIFICATIONS: u8 = 1;

/// Interval between garbage collections of the notification log (`--data.maintenance-interval`).
const MAINTENANCE_INTERVAL: Nanos = 15 * MINUTE;
/// Maximum time that an entry stays in the log (`--data.retention`).
const RETENTION: Nanos = 120 * HOUR;

/// Returns the timestamp up to which a peer has garbage-collected its notification log. Entries
/// expire after twice the `repeat_interval` (`notify/set_notifies_stage.go`, `nflog/nflog.go: GC`).
pub(super) fn log_gc_cutoff(config: &Config, started: Time, now: Time) -> Time {
    let last_maintenance = now - (now - started) % MAINTENANCE_INTERVAL;
    last_maintenance.saturating_sub((2 * config.repeat_interval).min(RETENTION))
}

/// Bytes of key and length fields around a short message payload (`clusterpb.Part`).
const PART_FRAMING: u32 = 7;
/// Bytes of key and length fields around the two parts of a full state. Assumes that each length
/// takes two bytes, which is typical.
pub(super) const STATE_FRAMING: u32 = 22;

/// Minimum size of an alert in the notification log. An alert is a random 64-bit number that
/// encodes to 9 or 10 bytes.
const ALERT_LEN: u32 = 9;

/// Returns the length of a message with a payload of `data` bytes.
pub(super) const fn wrapped_len(data: u32) -> u32 {
    data + PART_FRAMING + (data >= 1 << 7) as u32 + (data >= 1 << 14) as u32
}

/// Returns the payload length of a message that is `message` bytes long.
pub const fn data_len(message: u32) -> u32 {
    let data = message.saturating_sub(PART_FRAMING);
    data.saturating_sub((message > PART_FRAMING + (1 << 7)) as u32)
}

/// Returns how many bytes shorter than their maximum an entry's two timestamps are.
///
/// Both timestamps derive from the same instant, whose nanoseconds field is one byte shorter 27% of
/// the time. This matters in an alert storm: among messages with the same transmit count, the
/// longest is sent first.
fn timestamp_bytes_saved(rng: &mut impl Rng) -> u32 {
    if rng.below(1_000_000_000) < 1 << 28 { 2 } else { 0 }
}

/// Returns a random length for the notification log entry of a group of `alerts` alerts.
///
/// `one_alert_len` is the average size in bytes of the message for a single alert. Once the entry
/// reaches 128 bytes, three length fields grow by one byte each.
fn notification_len(alerts: u32, one_alert_len: u32, rng: &mut impl Rng) -> u32 {
    let (first, more) = (data_len(one_alert_len), alerts.saturating_sub(1));
    let numbers = more * ALERT_LEN + (0..alerts).map(|_| rng.below(2)).sum::<u32>();
    let len = (first + numbers).saturating_sub(timestamp_bytes_saved(rng)).max(1);
    len + if first < 1 << 7 && len >= 1 << 7 { 3 } else { 0 }
}

/// A peer's state, excluding its store.
#[derive(Debug, Default)]
pub struct Alertmanager {
    /// The settling period of a new peer, or `None` once the peer may notify.
    settling: Option<Settling>,
    /// Failed peers, and the timers for rejoining them and the peers found in DNS.
    peers: Peers,
    /// Alert groups that are firing or whose resolution has not been notified yet, by key.
    groups: BTreeMap<u32, Group>,
    /// When the next step of each group is due.
    due: BTreeSet<(Time, u32)>,
    /// The peer's latest decision to notify for each group, until another peer's entry shows that
    /// both sent the notification. Only observers need this.
    decisions: BTreeMap<u32, Decision>,
}

impl Alertmanager {
    /// Creates the state of a peer that settled before the run began.
    pub(super) fn converged(config: &Config, now: Time, rng: &mut CounterRng) -> Self {
        let peers = Peers::new(config, |period| now + 1 + rng.below_u64(period));
        Self { peers, ..Self::default() }
    }

    /// Creates the state of a peer that starts now.
    pub(super) fn started(config: &Config, now: Time, gossip_interval: Nanos) -> Self {
        let settling = Some(Settling::new(now, gossip_interval, config.settle_timeout));
        Self { settling, peers: Peers::new(config, |period| now + period), ..Self::default() }
    }

    /// Returns the earliest deadline.
    pub(super) fn deadline(&self) -> Time {
        let due = self.due.first().map_or(NEVER, |due| due.0);
        let settling = self.settling.as_ref().map_or(NEVER, |settling| settling.poll_at);
        due.min(settling).min(self.peers.deadline())
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Creates a silence on this peer. Its message is at most `bytes` bytes long.
    pub fn silence(&mut self, key: u32, bytes: u32) {
        let len = data_len(bytes).saturating_sub(timestamp_bytes_saved(&mut self.app.rng)).max(1);
        let version = self.env.now.since_start().max(1);
        self.publish(Entry { key, version, value: 0, len });
    }

    /// Merges another peer's silences and notification log. A part that is no longer than
    /// `stream_above` is rebroadcast in full, once for each new entry in it.
    pub(super) fn merge_parts(&mut self, entries: &[Entry]) {
        self.app.alertmanager.report_late_entries(entries, ReceivedVia::PushPull, self.env.out);
        for channel in [SILENCES, NOTIFICATIONS] {
            let shared = shared(&mut self.env.world.delegates);
            let is_of = |entry: &&Entry| shared.keys[entry.key as usize].channel == channel;
            let part: super::Entries = entries.iter().filter(is_of).copied().collect();
            let bytes = part.iter().map(|entry| entry.len).sum::<u32>();
            let mut message_id = None;
            for &entry in &part {
                if !self.app.store_if_newer(entry) {
                    continue;
                }
                self.emit_learned(entry, ReceivedVia::PushPull);
                if bytes <= self.config.stream_above {
                    let id = message_id.unwrap_or_else(|| self.add_message(part.clone()));
                    message_id = Some(id);
                    self.broadcast(id);
                }
            }
        }
    }

    /// Returns the number of members that sort before this peer by name. Names are generated at
    /// startup and begin with a timestamp, so they sort like member IDs.
    fn position(&self) -> u32 {
        let mut members = Vec::new();
        self.env.view.members(&mut members);
        let is_before = |&&member: &&_| member < self.app.me && self.is_member(member);
        members.iter().filter(is_before).count() as u32
    }

    /// Returns how long this peer waits for the peers ahead of it before notifying (`clusterWait`).
    fn cluster_wait(&self) -> Nanos {
        u64::from(self.position()) * self.config.peer_timeout
    }

    /// Handles Alertmanager's expired deadlines.
    pub(super) fn handle_alertmanager_deadlines(&mut self) {
        self.settle();
        self.rejoin_peers();
        self.notify_due();
    }
}

/// Minimum timeout for a notification (`notify.MinTimeout`).
const MIN_TIMEOUT: Nanos = 10_000 * MILLISECOND;

#[cfg(test)]
mod tests {
    use wavetank_protocol::rng::chacha;

    use super::*;

    #[test]
    fn lengths_match_real_messages() {
        let mut rng = chacha(1, 0);
        let mut len = |alerts| wrapped_len(notification_len(alerts, 86, &mut rng));
        let lens: Vec<u32> = (0..1000).map(|_| len(1)).collect();
        assert_eq!((lens.iter().sum::<u32>() + 500) / 1000, 86);
        assert_eq!((lens.iter().min(), lens.iter().max()), (Some(&84), Some(&87)));
        // A group of about 60 or more alerts is too large for gossip.
        let largest = (1..100).rfind(|&alerts| len(alerts) <= 700);
        assert!((60..70).contains(&largest.unwrap_or(0)), "{largest:?}");
        for bytes in [86, 134, 136, 141, 3000] {
            assert_eq!(wrapped_len(data_len(bytes)), bytes);
        }
    }
}
