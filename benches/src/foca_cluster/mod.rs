//! The `foca` baseline: another SWIM implementation, driven by a simple event loop.
//!
//! Events are kept in a binary heap, ordered by time and then by insertion. Packet buffers are
//! pooled and foca's effects go directly into the heap, so the loop adds little overhead. Latency
//! is 0.5ms, with no packet loss.

mod codec;

use std::{
    cmp::Ordering,
    collections::BinaryHeap,
    num::{NonZeroU8, NonZeroUsize},
    thread,
    time::Duration,
};

use foca::{Config, Foca, Member, NoCustomBroadcast, Notification, PeriodicParams, Runtime, Timer};
use rand::{SeedableRng as _, rngs::SmallRng};
use wavetank_protocol::{
    rng::{Rng as _, RngKeys},
    time::{MICROSECOND, Nanos, SECOND, Time},
};

use self::codec::{Fixed, Id};
use crate::measure::Subject;

const LATENCY: Nanos = 500 * MICROSECOND;

type Node = Foca<Id, Fixed, SmallRng, NoCustomBroadcast>;

/// A cluster of foca instances.
pub struct FocaCluster {
    nodes: Vec<Node>,
    /// Whether each node was killed.
    down: Vec<bool>,
    /// Number of killed nodes.
    killed: usize,
    queue: Queue,
    /// The simulated time so far.
    now: Time,
}

impl FocaCluster {
    /// Creates a converged cluster with LAN settings whose nodes start at random times.
    ///
    /// This takes cubic time in `nodes`, because foca scans its whole member list on each
    /// insertion.
    pub fn new(nodes: u32, seed: u64) -> Self {
        let mut start_times = RngKeys::new(seed).stream(0);
        let mut cluster = Self {
            nodes: Vec::with_capacity(nodes as usize),
            down: vec![false; nodes as usize],
            killed: 0,
            queue: Queue::default(),
            now: Time::ZERO,
        };
        for (index, (node, timers)) in all_converged(nodes, seed).into_iter().enumerate() {
            let start = start_times.below_u64(SECOND);
            for (timer, after) in timers {
                cluster.queue.push(Time(start) + after, index as u32, EventKind::Timer(timer));
            }
            cluster.nodes.push(node);
        }
        cluster
    }

    fn handle(&mut self, Entry { time, node, what, .. }: Entry) {
        let alive = !self.down[node as usize];
        let foca = &mut self.nodes[node as usize];
        let mut effects = Effects { now: time, node, queue: &mut self.queue };
        let handled = match what {
            EventKind::Timer(timer) if alive => foca.handle_timer(timer, &mut effects),
            EventKind::Timer(_) => Ok(()),
            EventKind::Packet(slot) => {
                let bytes = std::mem::take(&mut effects.queue.packets[slot as usize]);
                let handled = if alive { foca.handle_data(&bytes, &mut effects) } else { Ok(()) };
                self.queue.packets[slot as usize] = bytes;
                self.queue.free.push(slot);
                handled
            }
        };
        handled.expect("an honest cluster makes no protocol errors");
    }
}

impl Subject for FocaCluster {
    fn advance(&mut self, seconds: u64) {
        self.now += seconds * SECOND;
        while let Some(entry) = self.queue.pop_before(self.now) {
            self.handle(entry);
        }
    }

    fn kill(&mut self) {
        self.down[self.killed] = true;
        self.killed += 1;
    }
}

/// Returns the closest foca equivalent of memberlist's LAN profile for `nodes` nodes.
fn lan(nodes: u32) -> Config {
    let n = f64::from(nodes);
    let transmissions = 4 * libm::ceil(libm::log10(n + 1.0)) as u8;
    Config {
        probe_period: Duration::from_secs(1),
        probe_rtt: Duration::from_millis(500),
        num_indirect_probes: const { NonZeroUsize::new(3).unwrap() },
        max_transmissions: NonZeroU8::new(transmissions).unwrap_or(NonZeroU8::MIN),
        suspect_to_down_after: Duration::from_millis(
            (4.0 * libm::log10(n).max(1.0) * 1000.0) as u64,
        ),
        remove_down_after: None,
        max_packet_size: const { NonZeroUsize::new(1400).unwrap() },
        notify_down_members: false,
        periodic_announce: None,
        periodic_announce_to_down_members: None,
        periodic_gossip: Some(PeriodicParams {
            frequency: Duration::from_millis(200),
            num_members: const { NonZeroUsize::new(3).unwrap() },
        }),
    }
}

/// Timers that a node has started, with their delays.
type Timers = Vec<(Timer<Id>, Nanos)>;

/// Creates all nodes of a converged cluster, on all cores. Each node has its own generator, so the
/// result does not depend on the number of cores.
fn all_converged(nodes: u32, seed: u64) -> Vec<(Node, Timers)> {
    let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get) as u32;
    let share = nodes.div_ceil(threads).max(1);
    thread::scope(|scope| {
        let parts: Vec<_> = (0..nodes)
            .step_by(share as usize)
            .map(|first| {
                scope.spawn(move || -> Vec<_> {
                    let last = nodes.min(first + share);
                    (first..last).map(|index| converged(index, nodes, seed)).collect()
                })
            })
            .collect();
        parts.into_iter().flat_map(|part| part.join().expect("foca accepts members")).collect()
    })
}

/// Creates a node that knows all others, with the timers that it started.
fn converged(index: u32, nodes: u32, seed: u64) -> (Node, Timers) {
    let rng = SmallRng::seed_from_u64(RngKeys::new(seed).draw(1, u64::from(index)));
    let mut node = Foca::new(Id(index), lan(nodes), rng, Fixed);
    let mut timers = TimerCollector(Vec::new());
    let others = (0..nodes).filter(|other| *other != index).map(|other| Member::alive(Id(other)));
    let do_broadcast = false;
    node.apply_many(others, do_broadcast, &mut timers).expect("foca accepts members");
    (node, timers.0)
}

/// Collects the timers that a node starts while it is created.
struct TimerCollector(Timers);

impl Runtime<Id> for TimerCollector {
    fn notify(&mut self, _: Notification<'_, Id>) {}

    fn send_to(&mut self, to: Id, _: &[u8]) {
        unreachable!("a node sends to {to:?} before it started");
    }

    fn submit_after(&mut self, event: Timer<Id>, after: Duration) {
        self.0.push((event, after.as_nanos() as Nanos));
    }
}

/// Future events, and the packets in flight.
#[derive(Default)]
struct Queue {
    heap: BinaryHeap<Entry>,
    /// Number of events pushed so far.
    pushed: u64,
    /// The pool of packet buffers.
    packets: Vec<Vec<u8>>,
    /// Indices of unused buffers.
    free: Vec<u32>,
}

impl Queue {
    #[inline]
    fn push(&mut self, time: Time, node: u32, what: EventKind) {
        self.pushed += 1;
        self.heap.push(Entry { time, seq: self.pushed, node, what });
    }

    #[inline]
    fn pop_before(&mut self, end: Time) -> Option<Entry> {
        if self.heap.peek()?.time >= end {
            return None;
        }
        self.heap.pop()
    }

    #[inline]
    fn add_packet(&mut self, data: &[u8]) -> u32 {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.packets.push(Vec::new());
            self.packets.len() as u32 - 1
        });
        let packet = &mut self.packets[slot as usize];
        packet.clear();
        packet.extend_from_slice(data);
        slot
    }
}

enum EventKind {
    Timer(Timer<Id>),
    /// A packet, by its index in the pool.
    Packet(u32),
}

struct Entry {
    time: Time,
    /// Insertion sequence number, starting at 1.
    seq: u64,
    node: u32,
    what: EventKind,
}

impl Ord for Entry {
    /// Reverses the order, because `BinaryHeap` is a max-heap.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        (other.time, other.seq).cmp(&(self.time, self.seq))
    }
}

impl PartialOrd for Entry {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Entry {}

/// Pushes the packets and timers of a node into the queue.
struct Effects<'a> {
    now: Time,
    node: u32,
    queue: &'a mut Queue,
}

impl Runtime<Id> for Effects<'_> {
    #[inline]
    fn notify(&mut self, _: Notification<'_, Id>) {}

    #[inline]
    fn send_to(&mut self, to: Id, data: &[u8]) {
        let slot = self.queue.add_packet(data);
        self.queue.push(self.now + LATENCY, to.0, EventKind::Packet(slot));
    }

    #[inline]
    fn submit_after(&mut self, event: Timer<Id>, after: Duration) {
        self.queue.push(self.now + after.as_nanos() as Nanos, self.node, EventKind::Timer(event));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of members that each running node knows.
    fn member_counts(cluster: &FocaCluster) -> Vec<usize> {
        let alive = cluster.nodes.iter().zip(&cluster.down).filter(|(_, down)| !**down);
        alive.map(|(node, _)| node.num_members()).collect()
    }

    /// No running node is removed, and all nodes detect a killed node within the 40s that the
    /// benchmark measures.
    #[test]
    fn the_cluster_stays_whole_until_a_node_is_killed() {
        let mut cluster = FocaCluster::new(20, 3);
        assert_eq!(member_counts(&cluster), [19; 20]);
        cluster.advance(60);
        assert_eq!(member_counts(&cluster), [19; 20]);
        // Per node per second: a ping, its ack, two probe timers and five gossip ticks.
        let packets_and_timers = cluster.queue.pushed;
        assert!(packets_and_timers >= 20 * 59 * (2 + 2 + 5), "{packets_and_timers}");
        cluster.kill();
        cluster.advance(40);
        assert_eq!(member_counts(&cluster), [18; 19]);
        assert!(cluster.queue.packets.len() < 200, "buffers are reused");
    }

    #[test]
    fn settings_follow_memberlist() {
        let settings = |n| {
            let config = lan(n);
            (config.max_transmissions.get(), config.suspect_to_down_after.as_millis())
        };
        assert_eq!(settings(1000), (16, 12_000));
        assert_eq!(settings(5000), (16, 14_795));
        assert_eq!(settings(5), (4, 4_000));
    }
}
