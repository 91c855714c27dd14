//! The floor: a discrete-event loop with no protocol, used as a lower bound on simulation cost.
//!
//! Once per second, each node pings a random peer and sets a 500ms timeout, and the peer replies.
//! That is four events per node per second. Each event passes through the event queue, draws one
//! number from the counter-based generator, and reads and writes its node's 64-byte record. No
//! events are skipped, no packets are lost, hashed or encoded, and no metrics are collected.
//!
//! An update adds minimal gossip: after a node first receives it, the node sends it to three random
//! peers every 200ms until it reaches memberlist's retransmit limit.

mod windows;

use wavetank_protocol::{
    formulas::retransmit_limit,
    prefetch::prefetch,
    rng::{Rng as _, RngKeys},
    time::{MILLISECOND, Nanos, SECOND},
};

use self::windows::{Event, WINDOW, Windows};
use crate::measure::Subject;

/// Events per node per simulated second.
pub const EVENTS_PER_SECOND: u64 = 4;

const LATENCY: Nanos = WINDOW;
const PROBE_INTERVAL: Nanos = SECOND;
const PROBE_TIMEOUT: Nanos = 500 * MILLISECOND;

/// Number of events to look ahead when prefetching node records.
const PREFETCH_AHEAD: usize = 12;

/// Width of a node index, in bits.
const NODE_BITS: u32 = 30;

/// Event kinds. Simultaneous events are handled in this order.
const PROBE_TICK: u64 = 0;
const TIMEOUT: u64 = 1;
const GOSSIP_TICK: u64 = 2;
const PING: u64 = 3;
const ACK: u64 = 4;
const RUMOUR: u64 = 5;

const GOSSIP_INTERVAL: Nanos = 200 * MILLISECOND;
/// Number of peers per gossip tick.
const FANOUT: u32 = 3;

/// A node's state, sized to one cache line.
#[derive(Clone, Copy, Default)]
#[repr(align(64))]
struct Record {
    /// Number of random draws.
    draws: u64,
    /// XOR of all draws, which depends on every event at this node.
    checksum: u64,
    /// Number of pings sent.
    pings: u32,
    /// The value of `pings` at the last ack.
    acked: u32,
    /// Number of pings without an ack in time.
    timeouts: u32,
    /// Number of pings received.
    pings_received: u32,
    /// ID of the latest update received.
    rumour: u32,
    /// Number of times that update was sent.
    transmits: u32,
}

/// The event loop.
pub struct Floor {
    keys: RngKeys,
    nodes: Vec<Record>,
    queue: Windows,
    batch: Vec<Event>,
    now: u64,
    events: u64,
    /// Number of updates so far.
    rumours: u32,
    transmit_limit: u32,
}

impl Floor {
    /// Creates a cluster of `nodes` nodes whose timers start at random times.
    ///
    /// # Panics
    /// Panics if there are fewer than 2 or more than 2^30 - 1 nodes.
    pub fn new(nodes: u32, seed: u64) -> Self {
        assert!((2..1 << NODE_BITS).contains(&nodes), "the floor needs 2 to 2^30 - 1 nodes");
        let keys = RngKeys::new(seed);
        let mut start_times = keys.stream(u64::MAX);
        let mut queue = Windows::new();
        for node in 0..nodes {
            queue.push(event(start_times.below_u64(PROBE_INTERVAL), PROBE_TICK, node, node));
        }
        Self {
            keys,
            nodes: vec![Record::default(); nodes as usize],
            queue,
            batch: Vec::new(),
            now: 0,
            events: 0,
            rumours: 0,
            transmit_limit: retransmit_limit(4, nodes),
        }
    }

    /// Number of events handled so far.
    pub fn events(&self) -> u64 {
        self.events
    }

    #[inline]
    fn handle(&mut self, event: Event) {
        let (node, source) =
            (node_of(event), (event.what >> NODE_BITS) as u32 & ((1 << NODE_BITS) - 1));
        let others = self.nodes.len() as u64 - 1;
        let random_other = |word: u64| {
            let drawn = ((u128::from(word) * u128::from(others)) >> 64) as u32;
            drawn + u32::from(drawn >= node)
        };
        let record = &mut self.nodes[node as usize];
        let word = self.keys.draw(u64::from(node), record.draws);
        record.draws += 1;
        record.checksum ^= word;
        match event.what >> (2 * NODE_BITS) {
            PROBE_TICK => {
                record.pings += 1;
                self.push(event.time + LATENCY, PING, node, random_other(word));
                self.push(event.time + PROBE_TIMEOUT, TIMEOUT, node, node);
                self.push(event.time + PROBE_INTERVAL, PROBE_TICK, node, node);
            }
            TIMEOUT => record.timeouts += u32::from(record.acked != record.pings),
            GOSSIP_TICK => {
                let left = self.transmit_limit - record.transmits;
                record.transmits += FANOUT.min(left);
                if left > FANOUT {
                    self.push(event.time + GOSSIP_INTERVAL, GOSSIP_TICK, node, node);
                }
                for i in 0..FANOUT.min(left) {
                    let target = random_other(word.rotate_left(21 * i));
                    self.push(event.time + LATENCY, RUMOUR, node, target);
                }
            }
            RUMOUR => {
                if record.rumour != self.rumours {
                    (record.rumour, record.transmits) = (self.rumours, 0);
                    let wait = ((u128::from(word) * u128::from(GOSSIP_INTERVAL)) >> 64) as u64;
                    self.push(event.time + LATENCY + wait, GOSSIP_TICK, node, node);
                }
            }
            PING => {
                record.pings_received += 1;
                self.push(event.time + LATENCY, ACK, node, source);
            }
            _ => record.acked = record.pings,
        }
    }

    #[inline]
    fn push(&mut self, time: u64, kind: u64, source: u32, node: u32) {
        self.queue.push(event(time, kind, source, node));
    }
}

impl Subject for Floor {
    fn advance(&mut self, seconds: u64) {
        self.now += seconds * SECOND;
        let mut batch = std::mem::take(&mut self.batch);
        while self.queue.take(self.now, &mut batch) {
            for event in batch.iter().take(PREFETCH_AHEAD) {
                prefetch(&self.nodes, node_of(*event) as usize, 1);
            }
            for (i, event) in batch.iter().enumerate() {
                if let Some(later) = batch.get(i + PREFETCH_AHEAD) {
                    prefetch(&self.nodes, node_of(*later) as usize, 1);
                }
                self.handle(*event);
            }
            self.events += batch.len() as u64;
        }
        self.batch = batch;
    }

    fn spread(&mut self) {
        self.rumours += 1;
        self.queue.push(event(self.now + LATENCY, RUMOUR, 0, self.rumours));
    }
}

/// Creates an event, packing its kind, source node and target node into `what`.
#[inline]
fn event(time: u64, kind: u64, source: u32, node: u32) -> Event {
    Event { time, what: kind << (2 * NODE_BITS) | u64::from(source) << NODE_BITS | u64::from(node) }
}

#[inline]
fn node_of(event: Event) -> u32 {
    event.what as u32 & ((1 << NODE_BITS) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_and_records_have_the_documented_sizes() {
        assert_eq!((size_of::<Event>(), size_of::<Record>()), (16, 64));
    }

    /// Each node pings once a second and gets each ack in time, and each event draws one number.
    #[test]
    fn each_node_handles_four_events_per_second() {
        let (nodes, seconds) = (50, 20);
        let mut floor = Floor::new(nodes, 7);
        floor.advance(seconds);
        let sum = |field: fn(&Record) -> u32| floor.nodes.iter().map(field).sum::<u32>();
        assert_eq!(sum(|node| node.pings), nodes * seconds as u32);
        assert_eq!(sum(|node| node.timeouts), 0);
        assert!(floor.nodes.iter().all(|node| node.pings_received > 0));
        let pending = u64::from(nodes) * EVENTS_PER_SECOND * seconds - floor.events();
        assert!(pending < u64::from(nodes), "{pending} events are still pending");
        assert_eq!(floor.nodes.iter().map(|node| node.draws).sum::<u64>(), floor.events());
    }

    /// Each node that receives the rumor retransmits it up to the retransmit limit.
    #[test]
    fn a_rumor_reaches_nearly_all_nodes() {
        let mut floor = Floor::new(2000, 3);
        for rumour in 1..=3 {
            floor.spread();
            floor.advance(6);
            let reached = floor.nodes.iter().filter(|node| node.rumour == rumour);
            assert!(reached.clone().count() >= 1999);
            assert!(reached.clone().all(|node| node.transmits == retransmit_limit(4, 2000)));
        }
    }

    #[test]
    fn advancing_in_steps_equals_advancing_at_once() {
        let (mut steps, mut once) = (Floor::new(9, 1), Floor::new(9, 1));
        (0..6).for_each(|_| steps.advance(1));
        once.advance(6);
        let state =
            |floor: &Floor| -> Vec<u64> { floor.nodes.iter().map(|n| n.checksum).collect() };
        assert_eq!(state(&steps), state(&once));
    }
}
