//! Alertmanager: silences and the notification log, spread to all peers, and who notifies when.
//!
//! Both are stores of entries with time stamps. A peer waits for those before it and looks into its
//! log before it notifies (`notify`); failed peers are joined again and again (`peers`).

mod notify;
mod peers;

use std::collections::{BTreeMap, BTreeSet};

use super::{AppNode, AppOutbox, Config, Entry, ReceivedVia, shared};
use crate::{
    rng::{CounterRng, Rng},
    time::{HOUR, MILLISECOND, MINUTE, NEVER, Nanos, Time},
    view::View,
};
use notify::Group;
pub use notify::{GroupSize, Receiver};
use peers::{Peers, Settling};

/// Channel of the silences.
pub const SILENCES: u8 = 0;
/// Channel of the notification log.
pub const NOTIFICATIONS: u8 = 1;

/// Time between two looks for entries of the notification log that have expired
/// (`--data.maintenance-interval`).
const MAINTENANCE_INTERVAL: Nanos = 15 * MINUTE;
/// How long an entry stays in the log at most (`--data.retention`).
const RETENTION: Nanos = 120 * HOUR;

/// The newest time of entries that a peer has dropped from its notification log: they expire after
/// twice the `repeat_interval` (`notify/set_notifies_stage.go`, `nflog/nflog.go: GC`).
pub(super) fn log_gc_cutoff(config: &Config, started: Time, now: Time) -> Time {
    let last_maintenance = now - (now - started) % MAINTENANCE_INTERVAL;
    last_maintenance.saturating_sub((2 * config.repeat_interval).min(RETENTION))
}

/// Key and lengths around the data of a message (`clusterpb.Part`), as long as these are short.
const PART_FRAMING: u32 = 7;
/// The same around the two parts of a whole state, whose lengths have two digits each as a rule.
pub(super) const STATE_FRAMING: u32 = 22;

/// Bytes of an alert in the notification log, a random 64-bit number: 9 or 10.
const ALERT_LEN: u32 = 9;

/// Length of a message with `data` bytes of data.
pub(super) const fn wrapped_len(data: u32) -> u32 {
    data + PART_FRAMING + (data >= 1 << 7) as u32 + (data >= 1 << 14) as u32
}

/// Number of bytes of data in a message of `message` bytes.
pub const fn data_len(message: u32) -> u32 {
    let data = message.saturating_sub(PART_FRAMING);
    data.saturating_sub((message > PART_FRAMING + (1 << 7)) as u32)
}

/// By how many bytes the two time stamps of an entry are shorter than the longest. Both are of one
/// instant, and its nanoseconds take a byte less in 27 % of all cases. That matters in a storm: of
/// messages that were sent equally often the longest go first.
fn timestamp_bytes_saved(rng: &mut impl Rng) -> u32 {
    if rng.below(1_000_000_000) < 1 << 28 { 2 } else { 0 }
}

/// Random length of an entry in the notification log for a group of `alerts` alerts, where the
/// message with an entry for one alert has `one_alert_len` bytes on average. When the entry grows
/// to 128 bytes or more, three length fields take a byte more each.
fn notification_len(alerts: u32, one_alert_len: u32, rng: &mut impl Rng) -> u32 {
    let (first, more) = (data_len(one_alert_len), alerts.saturating_sub(1));
    let numbers = more * ALERT_LEN + (0..alerts).map(|_| rng.below(2)).sum::<u32>();
    let len = (first + numbers).saturating_sub(timestamp_bytes_saved(rng)).max(1);
    len + if first < 1 << 7 && len >= 1 << 7 { 3 } else { 0 }
}

/// The state of a peer, beside its store.
#[derive(Debug, Default)]
pub struct Alertmanager {
    /// The wait of a new peer until it may notify; none if it is over.
    settling: Option<Settling>,
    /// Failed peers, and when they and those that DNS gives are joined again.
    peers: Peers,
    /// Groups of alerts that fire or whose end was not notified yet, by key.
    groups: BTreeMap<u32, Group>,
    /// When the next step of each group is due.
    due: BTreeSet<(Time, u32)>,
}

impl Alertmanager {
    /// That of a peer that has long been ready.
    pub(super) fn converged(config: &Config, now: Time, rng: &mut CounterRng) -> Self {
        let peers = Peers::new(config, |period| now + 1 + rng.below_u64(period));
        Self { peers, ..Self::default() }
    }

    /// That of a peer that starts now.
    pub(super) fn started(config: &Config, now: Time, gossip_interval: Nanos) -> Self {
        let settling = Some(Settling::new(now, gossip_interval, config.settle_timeout));
        Self { settling, peers: Peers::new(config, |period| now + period), ..Self::default() }
    }

    /// The earliest deadline.
    pub(super) fn deadline(&self) -> Time {
        let due = self.due.first().map_or(NEVER, |due| due.0);
        let settling = self.settling.as_ref().map_or(NEVER, |settling| settling.poll_at);
        due.min(settling).min(self.peers.deadline())
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Sets a silence at this peer. Its message has at most `bytes` bytes.
    pub fn silence(&mut self, key: u32, bytes: u32) {
        let mut rng = self.app.rng(self.env.world.rng_keys);
        let len = data_len(bytes).saturating_sub(timestamp_bytes_saved(&mut rng)).max(1);
        self.app.store_rng(&rng);
        let version = self.env.now.since_start().max(1);
        self.publish(Entry { key, version, value: 0, len });
    }

    /// Merges the silences and the notification log of another peer. Each of the two is passed on
    /// as a whole if it is no longer than `stream_above`, once for each of its new entries.
    pub(super) fn merge_parts(&mut self, entries: &[Entry]) {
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

    /// The number of members before this peer in the order of names. A name is drawn at each start
    /// and begins with its time, so the order is that of member ids.
    fn position(&self) -> u32 {
        let mut members = Vec::new();
        self.env.view.members(&mut members);
        let is_before = |&&member: &&_| member < self.app.me && self.is_member(member);
        members.iter().filter(is_before).count() as u32
    }

    /// How long the peer waits for those before it, before it notifies (`clusterWait`).
    fn cluster_wait(&self) -> Nanos {
        u64::from(self.position()) * self.config.peer_timeout
    }

    /// Does what is due for Alertmanager.
    pub(super) fn handle_alertmanager_deadlines(&mut self) {
        self.settle();
        self.rejoin_peers();
        self.notify_due();
    }
}

/// The shortest time that a notification has (`notify.MinTimeout`).
const MIN_TIMEOUT: Nanos = 10_000 * MILLISECOND;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::chacha;

    #[test]
    fn lengths_are_those_of_real_messages() {
        let mut rng = chacha(1, 0);
        let mut len = |alerts| wrapped_len(notification_len(alerts, 86, &mut rng));
        let lens: Vec<u32> = (0..1000).map(|_| len(1)).collect();
        assert_eq!((lens.iter().sum::<u32>() + 500) / 1000, 86);
        assert_eq!((lens.iter().min(), lens.iter().max()), (Some(&84), Some(&87)));
        // From some 60 alerts on a group is too large for gossip.
        let largest = (1..100).rfind(|&alerts| len(alerts) <= 700);
        assert!((60..70).contains(&largest.unwrap_or(0)), "{largest:?}");
        for bytes in [86, 134, 136, 141, 3000] {
            assert_eq!(wrapped_len(data_len(bytes)), bytes);
        }
    }
}
