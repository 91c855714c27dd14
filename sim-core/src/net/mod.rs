//! The network: whether and when a datagram or a leg of a stream arrives. A leg is one transfer in
//! one direction: a connection attempt, the answer to it, or the bytes of one write ([`Leg`]).
//!
//! It knows slots, lengths and times, but no messages. A datagram passes
//!
//! ```text
//! cut? -> lost? -> corrupted? -> rate limits in series -> latency + extra delay (-> duplicate)
//! ```
//!
//! through its link and every fault in force on its path. Losses are independent, delays add up.
//! The random draws for a datagram are functions of its source and its sequence number there
//! (`packet_rng`), so no feature, fault or other node changes another's draws. Only correlated
//! draws and Markov losses (`chain`), which advance with every datagram, lost or not, and rate
//! limits (`rate_limit`) keep state. Each source has its own chains; all who send over a rate limit
//! share its queue.
//!
//! In the common case, latency and independent loss with no fault in force, a datagram costs a few
//! branches, one or two draws and a look-up in a table, and allocates nothing.
//! `docs/network-model.md` says what is modelled and what is not.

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

use condition::{ActiveCondition, CUT_DIALS, CUT_TCP, CUT_UDP, FAULTY};
use impairment::DatagramFate;
use packet_rng::{PacketRng, RngPurpose};
use topology::{Link, Route, Topology};

/// Bytes of IP and UDP headers that a datagram adds on a rate-limited line.
const HEADERS: u64 = 28;
/// Bytes of the IP header that each further fragment adds.
const FRAGMENT_HEADER: u64 = 20;
/// How long it takes what a slot sends to itself: its host hands that over, and no link carries it.
const LOOPBACK: Nanos = 20_000;

/// Why a datagram did not arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum DropReason {
    /// Lost on a link or by a fault.
    Loss,
    /// Corrupted, and dropped because of its checksum.
    Corrupt,
    /// Dropped by the full queue of a rate limit, or by the full socket buffer of a slow process.
    QueueFull,
    /// Stopped by a partition or a block.
    Cut,
}

/// What becomes of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// It arrives.
    Arrives {
        /// When; always later than it was sent.
        at: Time,
        /// When its duplicate arrives, which may be earlier.
        duplicate: Option<Time>,
    },
    /// It does not.
    Lost(DropReason),
}

/// The mean latency, where each draw counts as at most `max`.
pub fn mean_latency(latency: &Latency, max: Nanos) -> Nanos {
    const DRAWS: u64 = 64;
    let sampler = inverse_cdf::LatencySampler::new(latency);
    // The middles of 64 equal shares of all random words, so this is the mean of 64 quantiles.
    let each = |i: u64| sampler.sample(|| (2 * i + 1) << 57).min(max) / DRAWS;
    (0..DRAWS).map(each).sum()
}

/// The network between all slots.
#[derive(Clone, Debug)]
pub struct Net {
    keys: RngKeys,
    topology: Topology,
    streams: StreamSettings,
    /// In the order in which they came into force.
    conditions: Vec<ActiveCondition>,
    slots: u32,
    /// The number of the next condition.
    next_id: u32,
}

impl Net {
    /// The network of a plan between `slots` slots, with no condition in force.
    pub fn new(network: &Network, slots: u32, keys: RngKeys) -> Self {
        Self {
            keys,
            topology: Topology::new(network, slots, keys),
            streams: network.streams,
            conditions: Vec::new(),
            slots,
            next_id: 0,
        }
    }

    /// Puts a condition into force. Its random draws belong to the entry of the timeline; up to 16
    /// occurrences of an entry that are in force at once have draws of their own.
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

    /// Ends a condition; does nothing if it has ended already.
    pub fn remove(&mut self, id: ConditionId) {
        self.conditions.retain(|condition| condition.id != id);
    }

    /// Sends datagram number `seq` of a source, with `bytes` bytes of payload.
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

    /// The same for links that do more than delay and lose datagrams, and while conditions are in
    /// force.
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
        let mut cut = false;
        for condition in &mut self.conditions {
            let rules = condition.rules(from, to);
            cut |= rules & CUT_UDP != 0;
            if let Some(fault) = condition.fault.as_mut().filter(|_| rules & FAULTY != 0) {
                fault.impairment.apply(from, seq, fragments, &mut fate);
            }
        }
        if cut {
            return Delivery::Lost(DropReason::Cut);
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
        // A reordered datagram overtakes others: it skips the extra delays, as in netem, or takes
        // the `min` of the link's latency if there are none.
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

    /// When a datagram has left the last rate limit on its path; none: one of their queues is full.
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
                sent = limiter.send_datagram(sent, wire_bytes)?;
            }
        }
        Some(sent)
    }

    /// Whether datagrams from one slot can reach another: no partition or block stops them, and
    /// neither loss nor corruption is certain.
    pub fn can_send(&self, from: Slot, to: Slot) -> bool {
        let link = &self.topology.links[self.topology.route(from, to).link()];
        link.impairment.segment_loss != Probability::ONE
            && !self.conditions.iter().any(|condition| condition.stops(from, to))
    }

    /// The same both ways.
    pub fn can_exchange(&self, a: Slot, b: Slot) -> bool {
        self.can_send(a, b) && self.can_send(b, a)
    }

    /// Whether datagrams cannot pass between some slots.
    pub fn has_cuts(&self) -> bool {
        let loses_all = |link: &Link| link.used && link.impairment.segment_loss == Probability::ONE;
        self.topology.links.iter().any(loses_all)
            || self.conditions.iter().any(ActiveCondition::can_stop)
    }

    /// Appends numbers to `key`. Slots with equal keys can send datagrams to the same slots, and
    /// get them from the same ones ([`Self::can_send`]).
    pub fn reachability_key(&self, slot: Slot, key: &mut Vec<u16>) {
        key.push(self.topology.zones.class_of(slot));
        let stopping = self.conditions.iter().filter(|condition| condition.can_stop());
        key.extend(stopping.map(|condition| condition.class_of(slot)));
    }

    /// Whether partitions and blocks let a slot open streams to another one, which need both
    /// directions.
    pub fn can_stream(&self, dialler: Slot, to: Slot) -> bool {
        let open = |c: &ActiveCondition| {
            let (there, back) = (c.rules(dialler, to), c.rules(to, dialler));
            (there | back) & CUT_TCP == 0 && there & CUT_DIALS == 0
        };
        self.conditions.iter().all(open)
    }

    /// The expected round trip between two slots: the median latency and the delays of links and
    /// faults without jitter, both ways; at least 1. It is for metrics and has no effect on the
    /// run.
    pub fn round_trip(&self, a: Slot, b: Slot) -> Nanos {
        self.median_latency(a, b).saturating_add(self.median_latency(b, a)).max(1)
    }

    /// The same one way. It has an effect on the run too: long legs of streams wait for it.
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

    /// The least latency that any datagram or leg of a stream can have, whichever conditions of
    /// this timeline are in force.
    ///
    /// A reordered datagram takes the `min` of its link's latency or, where the link has an extra
    /// delay, only skips that. All others take no less than the least value of the distribution,
    /// which may be more than `min`.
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

    /// How many slots there are.
    pub fn slots(&self) -> u32 {
        self.slots
    }

    /// The zones and the links of the scenario between them; pairs without an edge have the default
    /// link. A zone is a set of slots that have the same links.
    pub fn topology(&self) -> &DiGraph<Zone, Edge> {
        &self.topology.graph
    }
}
