//! Per-node gauges for bandwidth, health score and queue length, measured over each node's uptime,
//! and the cluster's peak traffic.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::time::SECOND;

use super::{Line, MetricFamily, Recount, World};

/// One node's traffic and gauge values across restarts.
#[derive(Debug, Default)]
struct NodeGauges {
    /// Total uptime.
    ran: u64,
    packets: u64,
    /// Bytes sent, by traffic type.
    bytes: BTreeMap<&'static str, u64>,
    /// Bytes to nodes with another `zone` label.
    other_zone_bytes: u64,
    health: u64,
    /// Integral of the health score over time.
    health_integral: u128,
    /// Each queue's current length, maximum length and length integrated over time.
    queues: BTreeMap<&'static str, (u64, u64, u128)>,
}

/// The gauges for all nodes.
#[derive(Debug, Default)]
pub struct Gauges {
    nodes: BTreeMap<String, NodeGauges>,
    /// The cluster's totals, by second of the run.
    seconds: BTreeMap<u64, Second>,
    now: u64,
}

/// The traffic of one second, and the most nodes that ran at once in it.
#[derive(Debug, Default)]
struct Second {
    bytes: u64,
    packets: u64,
    nodes: usize,
}

impl Gauges {
    /// Records that the nodes that are running now ran in a second.
    fn count_nodes(&mut self, world: &World, index: u64) {
        let second = self.seconds.entry(index).or_default();
        second.nodes = second.nodes.max(world.running().count());
    }
}

const QUEUES: [(&str, &str, &str); 5] = [
    ("memberlist", "queue.depth", "queue.depth.max"),
    ("intent", "queue.intent.depth", "queue.intent.depth.max"),
    ("event", "queue.event.depth", "queue.event.depth.max"),
    ("query", "queue.query.depth", "queue.query.depth.max"),
    ("broadcast", "queue.broadcast.depth", "queue.broadcast.depth.max"),
];

/// Each kind of traffic with its gauge and its curve.
const LOADS: [(&str, &str, &str); 4] = [
    ("probe", "bandwidth.node.probe", "bandwidth.probe"),
    ("gossip", "bandwidth.node.gossip", "bandwidth.gossip"),
    ("push/pull", "bandwidth.node.pushpull", "bandwidth.pushpull"),
    ("ping", "bandwidth.node.stream_ping", "bandwidth.stream_ping"),
];

/// Returns the static name that equals `name`, for use as a key.
fn listed(name: &str) -> &'static str {
    let loads = LOADS.iter().map(|load| load.0);
    let mut all = QUEUES.iter().map(|queue| queue.0).chain(loads);
    all.find(|listed| *listed == name).unwrap_or("unheard of")
}

impl MetricFamily for Gauges {
    fn advance_to(&mut self, world: &World, time: u64, _recount: &mut Recount) {
        let span = time - self.now;
        for index in self.now / SECOND..=time / SECOND {
            self.count_nodes(world, index);
        }
        self.now = time;
        for (slot, _) in world.running() {
            let level = self.nodes.entry(slot.clone()).or_default();
            level.ran += span;
            level.health_integral += u128::from(level.health) * u128::from(span);
            for (depth, _, sum) in level.queues.values_mut() {
                *sum += u128::from(*depth) * u128::from(span);
            }
        }
    }

    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        if !line.has("node") {
            return;
        }
        if line.is("process", "started") {
            self.count_nodes(world, line.time / SECOND);
        } else if matches!(line.kind(), "sent" | "stream") {
            let second = self.seconds.entry(line.time / SECOND).or_default();
            second.bytes += line.number("bytes");
            second.packets += u64::from(line.kind() == "sent");
        }
        let level = self.nodes.entry(line.slot().to_owned()).or_default();
        match line.kind() {
            // A new process starts at 0.
            "process" if line.what() == "started" => {
                level.health = 0;
                level.queues.values_mut().for_each(|queue| queue.0 = 0);
            }
            "health" => level.health = line.number("new"),
            "queue" => {
                let queue = level.queues.entry(listed(line.text("queue"))).or_default();
                queue.0 = line.number("depth");
                queue.1 = queue.1.max(queue.0);
            }
            "sent" | "stream" => {
                level.packets += u64::from(line.kind() == "sent");
                let (load, bytes) = (listed(line.text("load")), line.number("bytes"));
                *level.bytes.entry(load).or_default() += bytes;
                for (_, _, curve) in LOADS.iter().filter(|(name, ..)| *name == load) {
                    recount.loads.entry(curve).or_default().push((line.time, bytes));
                }
                let zone = |slot: &str| world.nodes.get(slot).and_then(|n| n.labels.get("zone"));
                let zones = zone(line.slot()).zip(zone(line.to_slot()));
                if zones.is_some_and(|(here, there)| here != there) {
                    level.other_zone_bytes += line.number("bytes");
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        let zones = world.nodes.values().filter_map(|node| node.labels.get("zone"));
        let zones = zones.collect::<BTreeSet<_>>().len() > 1;
        let peak = |sent: fn(&Second) -> u64| {
            let seconds = self.seconds.values().filter(|second| second.nodes > 0);
            let most = seconds.map(|s| sent(s) as f64 / s.nodes as f64).reduce(f64::max);
            Vec::from_iter(most.map(|value| (value, 1.0)))
        };
        recount.gauges.insert("bandwidth.peak", peak(|second| second.bytes));
        recount.gauges.insert("packets.peak", peak(|second| second.packets));
        for level in self.nodes.values().filter(|level| level.ran > 0) {
            recount.exposure += u128::from(level.ran);
            let ran = level.ran as f64;
            let rate = |many: u64| many as f64 * 1e9 / ran;
            let mut add = |metric: &'static str, value: f64| {
                recount.gauges.entry(metric).or_default().push((value, ran));
            };
            let sent = |load: &str| level.bytes.get(load).copied().unwrap_or_default();
            for (load, metric, _) in LOADS {
                add(metric, rate(sent(load)));
            }
            add("bandwidth.node", rate(level.bytes.values().sum()));
            if zones {
                add("bandwidth.zone", rate(level.other_zone_bytes));
            }
            add("packets.node", rate(level.packets));
            add("health.score", level.health_integral as f64 / ran);
            let queues = if world.has_serf { &QUEUES[..4] } else { &QUEUES[..1] };
            let of_app = if world.application.is_empty() { &[] } else { &QUEUES[4..] };
            for (queue, mean, greatest) in queues.iter().chain(of_app) {
                let (_, most, sum) = level.queues.get(queue).copied().unwrap_or_default();
                add(mean, sum as f64 / ran);
                add(greatest, most as f64);
            }
        }
    }
}
