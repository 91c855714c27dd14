//! The network model, which decides whether and when a datagram (UDP) or a stream leg (TCP)
//! arrives. A leg is a single one-way transfer: a connection attempt, its answer or the bytes of
//! one write ([`Leg`]).
//!
//! The model deals only in slots, lengths and times, not message contents. A datagram goes through
//! these stages on its link and on every active fault along its path:
//!
//! ```text
//! blocked? -> lost? -> corrupted? -> rate limits in series -> latency + extra delay (-> duplicate)
//! ```
//!
//! Losses are independent and delays add up. A datagram's random draws depend only on its source
//! and sequence number (`packet_rng`), so features, faults and nodes do not affect each other's
//! draws. The only stateful parts are rate limits (`rate_limit`) and the correlated draws and
//! Markov loss models (`chain`), which advance on every datagram, lost or not. Each source has its
//! own chains, but all senders on a rate-limited path share its queue.
//!
//! In the common case (latency and independent loss, with no active faults), a datagram costs a few
//! branches, one or two draws and a table lookup, with no allocation. See `docs/network-model.md`
//! for what is and is not modeled.

mod chain;
mod classes;
mod condition;
mod impairment;
mod inverse_cdf;
mod packet_rng;
mod rate_limit;
mod stream;
#[cfg(test)]
mod tests;
mod topology;

use petgraph::graph::DiGraph;
use wavetank_protocol::{
    Nanos, Time,
    rng::{Probability, RngKeys},
};

use crate::{
    Slot,
    plan::{Action, Entry, EntryIndex, Latency, Network, PathFault, StreamSettings},
};

pub use chain::{mean_loss, mean_share};
pub use condition::{Condition, ConditionId};
pub use stream::Leg;
pub use topology::{Edge, Zone};

use condition::{ActiveCondition, BLOCK_UDP, FAULTY};
use impairment::DatagramFate;
use packet_rng::{PacketRng, RngPurpose};
use topology::{Link, Route, Topology};

/// IP and UDP header bytes that each datagram adds on a rate-limited link.
const HEADERS: u64 = 28;
/// IP header bytes for each additional fragment.
const FRAGMENT_HEADER: u64 = 20;
/// Latency of traffic that a slot sends to itself, which uses no link.
const LOOPBACK: Nanos = 20_000;

/// Why a datagram did not arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum DropReason {
    /// Lost on a link or to a fault.
    Loss,
    /// Corrupted, then dropped by the checksum check.
    Corrupt,
    /// Dropped because a rate limiter's queue or a slow process's socket buffer was full.
    QueueFull,
    /// Dropped by a partition or a block.
    Blocked,
}

/// The result of sending a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The datagram arrives.
    Arrives {
        /// The arrival time, which is always later than the send time.
        at: Time,
        /// The arrival time of the duplicate, if any. It may be earlier than `at`.
        duplicate: Option<Time>,
    },
    /// The datagram is lost.
    Lost(DropReason),
}

/// Returns the mean latency, with each draw capped at `max`.
pub fn mean_latency(latency: &Latency, max: Nanos) -> Nanos {
    const DRAWS: u64 = 64;
    let sampler = inverse_cdf::LatencySampler::new(latency);
    // Sample the midpoints of 64 equal probability ranges, giving the mean of 64 quantiles.
    let each = |i: u64| sampler.sample(|| (2 * i + 1) << 57).min(max) / DRAWS;
    (0..DRAWS).map(each).sum()
}

/// The network between all slots.
#[derive(Clone, Debug)]
pub struct Net {
    keys: RngKeys,
    topology: Topology,
    streams: StreamSettings,
    /// Active conditions, in activation order.
    conditions: Vec<ActiveCondition>,
    slots: u32,
    /// The ID of the next condition.
    next_id: u32,
    /// The timeline event that dropped or delayed the latest datagram on the slow path.
    culprit: Option<EntryIndex>,
}

impl Net {
    /// Creates a plan's network for `slots` slots, with no active conditions.
    pub fn new(network: &Network, slots: u32, keys: RngKeys) -> Self {
        Self {
            keys,
            topology: Topology::new(network, slots, keys),
            streams: network.streams,
            conditions: Vec::new(),
            slots,
            next_id: 0,
            culprit: None,
        }
    }

    /// Activates a condition. Its random draws are keyed by the timeline event, and up to 16
    /// simultaneously active occurrences of an event get independent draws.
    pub fn apply(&mut self, entry: EntryIndex, condition: &Condition) -> ConditionId {
        let id = ConditionId(self.next_id);
        self.next_id += 1;
        let taken =
            |index| self.conditions.iter().any(|c| c.overlap_index_of(entry) == Some(index));
        let overlap_index = (0..16).find(|&index| !taken(index)).unwrap_or(0);
        self.conditions.push(ActiveCondition::new(
            condition,
            self.slots,
            self.keys,
            id,
            entry,
            overlap_index,
        ));
        id
    }

    /// Ends a condition. Does nothing if it has already ended.
    pub fn remove(&mut self, id: ConditionId) {
        self.conditions.retain(|condition| condition.id != id);
    }

    /// Sends a source's datagram number `seq`, with `bytes` bytes of payload.
    #[inline]
    pub fn send_datagram(
        &mut self,
        now: Time,
        from: Slot,
        to: Slot,
        seq: u64,
        bytes: u32,
    ) -> Delivery {
        if from == to {
            return Delivery::Arrives { at: now + LOOPBACK, duplicate: None };
        }
        let route = self.topology.route(from, to);
        let link = &self.topology.links[route.link()];
        if !link.plain || !self.conditions.is_empty() || bytes > link.mtu {
            return self.send_impaired_datagram(now, from, to, seq, bytes, route);
        }
        let rng = PacketRng::of_links(self.keys);
        if !link.loss.is_zero() && link.loss.hit(rng.draw(from, RngPurpose::Loss, seq)) {
            return Delivery::Lost(DropReason::Loss);
        }
        let latency = link.latency.sample(|| rng.draw(from, RngPurpose::Latency, seq));
        Delivery::Arrives { at: now + latency, duplicate: None }
    }

    /// Sends a datagram on the slow path, which handles active conditions and links with
    /// impairments beyond latency and loss.
    #[inline(never)]
    fn send_impaired_datagram(
        &mut self,
        now: Time,
        from: Slot,
        to: Slot,
        seq: u64,
        bytes: u32,
        route: Route,
    ) -> Delivery {
        let link = &mut self.topology.links[route.link()];
        let fragments = bytes.div_ceil(link.mtu).max(1);
        let mut fate = DatagramFate::default();
        link.impairment.apply(from, seq, fragments, &mut fate);
        let (mut blocked_by, mut longest_delay) = (None, fate.extra_delay);
        self.culprit = None;
        for condition in &mut self.conditions {
            let rules = condition.rules(from, to);
            blocked_by = blocked_by.or((rules & BLOCK_UDP != 0).then_some(condition.entry));
            if let Some(fault) = condition.fault.as_mut().filter(|_| rules & FAULTY != 0) {
                let before = fate;
                fault.impairment.apply(from, seq, fragments, &mut fate);
                let delay = fate.extra_delay - before.extra_delay;
                if !(before.lost || before.corrupt)
                    && (fate.lost || fate.corrupt || delay > longest_delay)
                {
                    (self.culprit, longest_delay) = (Some(condition.entry), delay);
                }
            }
        }
        if blocked_by.is_some() {
            self.culprit = blocked_by;
            return Delivery::Lost(DropReason::Blocked);
        }
        if fate.lost {
            return Delivery::Lost(DropReason::Loss);
        }
        if fate.corrupt {
            return Delivery::Lost(DropReason::Corrupt);
        }
        let wire_bytes = u64::from(bytes) + HEADERS + u64::from(fragments - 1) * FRAGMENT_HEADER;
        let Some(sent) = self.pass_rate_limits(now, from, to, wire_bytes, route) else {
            return Delivery::Lost(DropReason::QueueFull);
        };
        let link = &self.topology.links[route.link()];
        let rng = PacketRng::of_links(self.keys);
        let drawn = |purpose| link.latency.sample(|| rng.draw(from, purpose, seq));
        // A reordered datagram overtakes others by skipping the extra delays, as in netem. If there
        // are none, it uses the link's `min` latency.
        let latency = match fate {
            DatagramFate { reordered: true, has_extra_delay: true, .. } => {
                drawn(RngPurpose::Latency)
            }
            DatagramFate { reordered: true, .. } => link.latency.min,
            DatagramFate { extra_delay, .. } => {
                drawn(RngPurpose::Latency).saturating_add(extra_delay)
            }
        };
        let duplicate = fate.duplicated.then(|| {
            sent.saturating_add(drawn(RngPurpose::DuplicateLatency))
                .saturating_add(fate.duplicate_extra_delay)
        });
        Delivery::Arrives { at: sent.saturating_add(latency), duplicate }
    }

    /// Returns when a datagram leaves the last rate limiter on its path, or `None` if one of the
    /// queues is full.
    fn pass_rate_limits(
        &mut self,
        now: Time,
        from: Slot,
        to: Slot,
        wire_bytes: u64,
        route: Route,
    ) -> Option<Time> {
        let mut sent = now;
        if let Some(limiter) = self.topology.rate_limiter(route, from, to) {
            sent = limiter.send_datagram(sent, wire_bytes)?;
        }
        for condition in &mut self.conditions {
            let rules = condition.rules(from, to);
            let fault = condition.fault.as_mut().filter(|_| rules & FAULTY != 0);
            if let Some(limiter) = fault.and_then(|fault| fault.rate_limiter(rules)) {
                self.culprit = Some(condition.entry);
                sent = limiter.send_datagram(sent, wire_bytes)?;
            }
        }
        Some(sent)
    }

    /// Returns the timeline event that dropped or delayed the datagram that was just sent, or `None`
    /// if only its link affected it. Call this after every datagram or after none.
    pub(crate) const fn take_culprit(&mut self) -> Option<EntryIndex> {
        self.culprit.take()
    }

    /// Returns the timeline event that harms a TCP connection between two slots most: one that blocks
    /// it, or else the path fault with the highest loss and then the longest delay.
    pub fn stream_fault(&self, dialler: Slot, to: Slot) -> Option<EntryIndex> {
        let harms = self.conditions.iter().filter_map(|condition| {
            let rules = condition.rules(dialler, to) | condition.rules(to, dialler);
            let fault = condition.fault.as_ref().filter(|_| rules & FAULTY != 0);
            let harm = fault.map(|f| (f.impairment.segment_loss, f.impairment.mean_delay()));
            let is_blocked = !condition.allows_stream(dialler, to);
            (is_blocked || harm.is_some()).then_some(((is_blocked, harm), condition.entry))
        });
        harms.max().map(|(_, entry)| entry)
    }

    /// Returns whether datagrams can get from one slot to another: no partition or block applies,
    /// and loss and corruption are below 100%.
    pub fn can_send(&self, from: Slot, to: Slot) -> bool {
        let link = &self.topology.links[self.topology.route(from, to).link()];
        link.impairment.segment_loss != Probability::ONE
            && !self.conditions.iter().any(|condition| condition.stops(from, to))
    }

    /// Returns whether datagrams can get between two slots in both directions.
    pub fn can_exchange(&self, a: Slot, b: Slot) -> bool {
        self.can_send(a, b) && self.can_send(b, a)
    }

    /// Marks a condition as too short to count as a partition. It still drops packets.
    pub fn mark_brief(&mut self, id: ConditionId) {
        self.conditions.iter_mut().filter(|c| c.id == id).for_each(|c| c.is_brief = true);
    }

    /// Returns the conditions that can partition slots.
    fn partitioning(&self) -> impl Iterator<Item = &ActiveCondition> {
        self.conditions.iter().filter(|c| !c.is_brief && (c.can_stop() || c.can_stop_streams()))
    }

    /// Returns whether two slots can exchange data, ignoring brief conditions. They need a TCP
    /// connection, which either of them can open, or UDP in both directions if they `use_udp`.
    pub fn can_communicate(&self, a: Slot, b: Slot, use_udp: bool) -> bool {
        let lasting = || self.conditions.iter().filter(|c| !c.is_brief);
        let loses_all = |from, to| {
            let link = &self.topology.links[self.topology.route(from, to).link()];
            link.impairment.segment_loss == Probability::ONE
                || lasting().any(|c| c.loses_all(c.rules(from, to)))
        };
        let by_udp = use_udp && !lasting().any(|c| c.stops(a, b) || c.stops(b, a));
        let can_dial = |from, to| lasting().all(|c| c.allows_stream(from, to));
        !loses_all(a, b) && !loses_all(b, a) && (by_udp || can_dial(a, b) || can_dial(b, a))
    }

    /// Returns whether a slot can open a TCP connection to another and use it, ignoring brief
    /// conditions.
    pub fn can_dial(&self, from: Slot, to: Slot) -> bool {
        self.conditions.iter().all(|c| c.is_brief || c.allows_stream(from, to))
            && self.can_communicate(from, to, false)
    }

    /// Returns `false` if [`Self::can_communicate`] is true for all pairs of slots.
    pub fn may_partition(&self) -> bool {
        self.has_dead_link() || self.partitioning().next().is_some()
    }

    fn has_dead_link(&self) -> bool {
        let loses_all = |link: &Link| link.used && link.impairment.segment_loss == Probability::ONE;
        self.topology.links.iter().any(loses_all)
    }

    /// Returns whether any pair of slots is unable to exchange datagrams.
    pub fn has_partitions(&self) -> bool {
        self.has_dead_link() || self.conditions.iter().any(ActiveCondition::can_stop)
    }

    /// Appends a slot's reachability key to `key`. Slots with equal keys can communicate with the
    /// same slots ([`Self::can_communicate`]).
    pub fn reachability_key(&self, slot: Slot, key: &mut Vec<u16>) {
        key.push(self.topology.zones.class_of(slot));
        key.extend(self.partitioning().map(|condition| condition.class_of(slot)));
    }

    /// Returns whether partitions and blocks allow a slot to open a TCP connection to another slot.
    /// Both directions must be open.
    pub fn can_stream(&self, dialler: Slot, to: Slot) -> bool {
        self.conditions.iter().all(|c| c.allows_stream(dialler, to))
    }

    /// Returns the expected round-trip time between two slots, at least 1ns. It sums the median
    /// latency and the jitter-free link and fault delays in both directions. Used only for metrics.
    pub fn round_trip(&self, a: Slot, b: Slot) -> Nanos {
        self.median_latency(a, b).saturating_add(self.median_latency(b, a)).max(1)
    }

    /// Returns the expected one-way latency: the median latency plus the jitter-free link and fault
    /// delays. This affects the run, because long stream legs wait for extra round trips.
    fn median_latency(&self, from: Slot, to: Slot) -> Nanos {
        let link = &self.topology.links[self.topology.route(from, to).link()];
        let on_path = self.conditions.iter().filter(|c| c.rules(from, to) & FAULTY != 0);
        let faults = on_path.filter_map(|condition| condition.fault.as_ref());
        std::iter::once(&link.impairment)
            .chain(faults.map(|fault| &fault.impairment))
            .fold(link.latency.median(), |sum, impairment| {
                sum.saturating_add(impairment.mean_delay())
            })
    }

    /// Returns the minimum latency of any datagram or stream leg under any conditions in this
    /// timeline.
    ///
    /// A reordered datagram uses its link's `min` latency, unless the link has an extra delay, in
    /// which case it only skips that delay. All other traffic takes at least the distribution's
    /// minimum value, which may exceed `min`.
    pub fn least_latency(&self, timeline: &[Entry]) -> Nanos {
        let reorders = |entry: &Entry| {
            matches!(entry.action, Action::Fault { fault: PathFault::Reorder(_), .. })
        };
        let has_reordering = timeline.iter().any(reorders);
        let least = |link: &Link| {
            if (link.impairment.reorder.is_some() || has_reordering)
                && link.impairment.delay.is_none()
            {
                link.latency.min
            } else {
                link.latency.least()
            }
        };
        self.topology.links.iter().filter(|link| link.used).map(least).min().unwrap_or(1)
    }

    /// Returns the number of slots.
    pub fn slots(&self) -> u32 {
        self.slots
    }

    /// Returns the graph of zones and the scenario's links between them. Pairs without an edge use
    /// the default link. A zone is a set of slots that have the same links.
    pub fn topology(&self) -> &DiGraph<Zone, Edge> {
        &self.topology.graph
    }
}
