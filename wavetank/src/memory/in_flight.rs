//! Estimates the packets in flight on slow or delayed links, and the suspicions caused by late or
//! lost acks.

use wavetank_applications::Config;
use wavetank_protocol::{Nanos, formulas, time::SECOND};
use wavetank_sim_core::{
    net::{mean_latency, mean_loss},
    plan::{Action, Bandwidth, LinkSpec, PathFault, Plan},
};

use super::max_selected;

/// Memory of a packet in flight with its event, in bytes.
const PER_PACKET: f64 = 80.0;
/// Memory of a full gossip packet in flight, in bytes.
const PER_FULL_PACKET: f64 = 200.0;
/// Messages in a packet that is full of gossip: alive messages with some metadata.
const MESSAGES_PER_PACKET: f64 = 12.0;
/// Measured number of suspect messages and refutations per gossip packet above which queues grow.
/// This exceeds a packet's capacity because a refutation replaces a queued suspect message.
const MAX_ACCUSATIONS_PER_PACKET: f64 = 57.0;
/// Length of a ping or an ack on the wire, in bytes.
const PROBE_PACKET_BYTES: f64 = 70.0;

/// Peak in-flight estimates.
#[derive(Debug, Default)]
pub(super) struct InFlight {
    /// Packets in flight.
    pub packets: f64,
    /// Memory of the packets, in bytes.
    pub bytes: f64,
    /// Number of (observer, member) pairs in which the member does not respond in time.
    pub unanswered_pairs: f64,
}

/// Paths with the same properties.
pub(super) struct PathShare {
    /// Fraction of all paths.
    share: f64,
    /// How long the properties apply.
    pub duration: Nanos,
    /// Latency of a packet.
    latency: Nanos,
    /// Fraction of packets lost.
    loss: f64,
    bandwidth: Option<Bandwidth>,
}

impl InFlight {
    /// Sums the estimates over all links and faults in a plan.
    pub fn of(plan: &Plan) -> Self {
        let lan = Config::lan();
        let config = plan.cluster.configs.first().unwrap_or(&lan);
        let mut all = Self::default();
        for path in path_shares(plan) {
            let one = path.in_flight(config, f64::from(plan.cluster.slots()));
            all.packets += one.packets;
            all.bytes += one.bytes;
            all.unanswered_pairs += one.unanswered_pairs;
        }
        all
    }
}

/// Converts an interval to a rate per second. An interval of 0 gives 0.
pub(super) fn per_second(interval: Nanos) -> f64 {
    if interval == 0 { 0.0 } else { SECOND as f64 / interval as f64 }
}

/// Groups a plan's paths by their properties. Faults are counted in addition to links.
pub(super) fn path_shares(plan: &Plan) -> Vec<PathShare> {
    let nodes = plan.cluster.slots();
    let share_of_paths = |from: u32, to: u32, both: bool| {
        let pairs = f64::from(from) * f64::from(to) * if both { 2.0 } else { 1.0 };
        (pairs / f64::from(nodes) / f64::from(nodes)).min(1.0)
    };
    let link = |share: f64, spec: &LinkSpec| {
        let added = spec.delay.as_ref().map_or(0, |delay| delay.latency + delay.jitter / 2);
        PathShare {
            share,
            duration: plan.duration,
            latency: mean_latency(&spec.latency, plan.duration).saturating_add(added),
            loss: 1.0 - (1.0 - mean_loss(&spec.loss)) * (1.0 - spec.corrupt.probability.share()),
            bandwidth: spec.bandwidth,
        }
    };
    let mut paths: Vec<PathShare> = Vec::new();
    for l in &plan.network.links {
        paths.push(link(share_of_paths(l.from.len(), l.to.len(), l.both), &l.spec));
    }
    let rest = 1.0 - paths.iter().map(|path| path.share).sum::<f64>();
    paths.push(link(rest.max(0.0), &plan.network.default));
    for entry in &plan.timeline {
        let Action::Fault { path, fault } = &entry.action else { continue };
        let (latency, loss, bandwidth) = match fault {
            PathFault::Delay(delay) => (delay.latency + delay.jitter / 2, 0.0, None),
            PathFault::Loss(loss) => (0, mean_loss(loss), None),
            PathFault::Corrupt(corrupt) => (0, corrupt.probability.share(), None),
            PathFault::Bandwidth(bandwidth) => (0, 0.0, Some(*bandwidth)),
            _ => continue,
        };
        let share = share_of_paths(
            max_selected(&path.from, nodes),
            max_selected(&path.to, nodes),
            path.both,
        );
        let duration = entry.duration.unwrap_or(plan.duration).min(plan.duration);
        paths.push(PathShare { share, duration, latency, loss, bandwidth });
    }
    paths
}

/// Returns the fraction of probes of healthy nodes that fail because of packet loss.
fn failing_probes(loss: f64) -> f64 {
    let there_and_back = (1.0 - loss) * (1.0 - loss);
    // An indirect probe and a TCP fallback ping each take two round trips.
    let (direct, other) = (1.0 - there_and_back, 1.0 - there_and_back * there_and_back);
    // The direct probe, three indirect probes and the TCP fallback ping must all fail.
    direct * other * other * other * other
}

impl PathShare {
    /// Estimates how many probes become indirect probes because the ping or the ack is lost.
    pub fn indirect_probes(&self, config: &Config, nodes: f64) -> f64 {
        let seconds = self.duration as f64 / SECOND as f64;
        let probes = nodes * self.share * per_second(config.probe_interval) * seconds;
        probes * (1.0 - (1.0 - self.loss) * (1.0 - self.loss))
    }

    /// Estimates how many probes of healthy nodes fail because packets are lost or late.
    pub fn failed_probes(&self, config: &Config, nodes: f64) -> f64 {
        let affected_nodes = nodes * self.share;
        let seconds = self.duration as f64 / SECOND as f64;
        let probes = affected_nodes * per_second(config.probe_interval) * seconds;
        if self.loss >= 1.0 || self.latency >= self.duration {
            // Nodes stop probing members that they have marked dead.
            probes.min(affected_nodes)
        } else if self.latency.saturating_mul(2) >= config.probe_interval {
            probes
        } else {
            probes * failing_probes(self.loss)
        }
    }

    /// Estimates the concurrent (observer, member) pairs with a suspicion or a pending update when
    /// probes fail occasionally.
    fn suspected_pairs(&self, config: &Config, nodes: f64) -> f64 {
        let failed = self.failed_probes(config, nodes);
        let failed_per_second = failed * SECOND as f64 / self.duration.max(1) as f64;
        let copies = formulas::retransmit_limit(config.retransmit_mult, nodes as u32);
        let accusations = 2.0 * failed_per_second * f64::from(copies);
        let packets = f64::from(config.gossip_nodes) * per_second(config.gossip_interval);
        // A queue holds one message about each member at most. As long as gossip keeps up, members
        // refute within a second or so.
        let members = if accusations > packets * MAX_ACCUSATIONS_PER_PACKET {
            failed.min(nodes)
        } else {
            failed_per_second.min(nodes)
        };
        nodes * members
    }

    fn in_flight(&self, config: &Config, nodes: f64) -> InFlight {
        if config.probe_interval == 0 {
            return InFlight::default();
        }
        let lost = self.loss >= 1.0;
        let seconds = |span: Nanos| span as f64 / SECOND as f64;
        let (interval, duration) = (seconds(config.probe_interval), seconds(self.duration));
        let affected_nodes = nodes * self.share;
        // A ping and an ack.
        let rate = affected_nodes * 2.0 / interval;
        let (mut latency, mut capacity) = (seconds(self.latency), f64::INFINITY);
        if let Some(bandwidth) = self.bandwidth
            && rate * PROBE_PACKET_BYTES > bandwidth.rate as f64
        {
            latency += bandwidth.limit as f64 / bandwidth.rate.max(1) as f64;
            capacity = bandwidth.limit as f64 / PROBE_PACKET_BYTES;
        }
        let time_in_flight = if lost { 0.0 } else { latency.min(duration) };
        if !lost && 2.0 * latency < interval {
            let packets = (rate * time_in_flight).min(capacity);
            let unanswered_pairs = self.suspected_pairs(config, nodes);
            return InFlight { packets, bytes: packets * PER_PACKET, unanswered_pairs };
        }
        // A failed probe causes indirect ones, and two broadcasts that are retransmitted. A node
        // that gets no answers at all probes more slowly.
        let copies = f64::from(formulas::retransmit_limit(config.retransmit_mult, nodes as u32));
        let slowdown = if self.share > 0.5 { config.awareness_max_multiplier.max(1) } else { 1 };
        let probes = affected_nodes / interval / f64::from(slowdown);
        let each = 1.0 + f64::from(config.indirect_checks) + 2.0 * copies;
        let probe_packets = (probes * each * time_in_flight).min(capacity);
        // Late acks cause suspicions: all nodes declare each other dead, and each refutes. Every
        // node sends about four messages per member, each up to the retransmit limit.
        let packet_rate = f64::from(config.gossip_nodes) * per_second(config.gossip_interval);
        let gossip_seconds = if lost { 0.0 } else { (duration - latency).max(0.0) };
        let packets_for_all = 4.0 * nodes * copies / MESSAGES_PER_PACKET;
        let gossip_packets = (affected_nodes
            * packets_for_all.min(packet_rate * latency.min(gossip_seconds)))
        .min(capacity);
        let learned_pairs =
            affected_nodes * nodes.min(packet_rate * MESSAGES_PER_PACKET * gossip_seconds);
        InFlight {
            packets: probe_packets + gossip_packets,
            bytes: probe_packets * PER_PACKET + gossip_packets * PER_FULL_PACKET,
            unanswered_pairs: (probes * duration).min(affected_nodes * nodes).max(learned_pairs),
        }
    }
}
