//! Tests the network through its public interface.

mod conditions;
mod datagrams;
mod streams;

use wavetank_protocol::rng::{Probability, RngKeys};

use super::*;
use crate::plan::{CorrelatedProbability, Latency, LatencyShape, Link, LinkSpec, Loss, SlotSet};

const US: Nanos = 1_000;
const MS: Nanos = 1_000_000;
const SECOND: Nanos = 1_000_000_000;

fn p(share: f64) -> Probability {
    Probability::from_share(share)
}

fn uncorrelated(share: f64) -> CorrelatedProbability {
    CorrelatedProbability { probability: p(share), correlation: Probability::ZERO }
}

/// A fixed latency of 1ms. Only reordered datagrams take the minimum latency of 100us.
fn fixed() -> Latency {
    Latency { min: 100 * US, shape: LatencyShape::Fixed(MS) }
}

fn lognormal() -> Latency {
    Latency { min: 100 * US, shape: LatencyShape::LogNormal { median: MS, p99: 10 * MS } }
}

fn spec() -> LinkSpec {
    LinkSpec {
        latency: fixed(),
        loss: Loss::None,
        duplicate: CorrelatedProbability::default(),
        corrupt: CorrelatedProbability::default(),
        reorder: None,
        delay: None,
        bandwidth: None,
        mtu: None,
    }
}

fn network(default: LinkSpec, links: Vec<Link>) -> Network {
    let streams = StreamSettings { loss: None, syn_rto: SECOND, rto_min: 200 * MS };
    Network { default, links, streams }
}

/// Builds a network of 100 slots that all use `spec`.
fn net(spec: LinkSpec) -> Net {
    Net::new(&network(spec, Vec::new()), 100, RngKeys::new(11))
}

fn slots(range: std::ops::Range<u32>) -> SlotSet {
    SlotSet::range(range.start, range.end)
}

fn fault(fault: PathFault) -> Condition {
    Condition::Fault { from: slots(0..100), to: slots(0..100), both: false, fault }
}

/// Sends `count` 100-byte datagrams to slot 1, one per second, and returns the results.
fn deliveries(net: &mut Net, from: Slot, count: u64) -> Vec<Delivery> {
    (0..count).map(|seq| net.send_datagram(Time(seq * SECOND), from, Slot(1), seq, 100)).collect()
}

/// Like `deliveries`, but returns each datagram's latency, or `None` if it was lost.
fn flights(net: &mut Net, from: Slot, count: u64) -> Vec<Option<Nanos>> {
    let flight = |(seq, fate)| match fate {
        Delivery::Arrives { at, .. } => Some(at - Time(seq as u64 * SECOND)),
        Delivery::Lost(_) => None,
    };
    deliveries(net, from, count).into_iter().enumerate().map(flight).collect()
}

/// Returns the fraction of datagrams from ten sources that are dropped for this reason.
fn share(net: &mut Net, drop: DropReason, count: u64) -> f64 {
    let all: Vec<Delivery> =
        (20..30).flat_map(|from| deliveries(net, Slot(from), count / 10)).collect();
    all.iter().filter(|&&fate| fate == Delivery::Lost(drop)).count() as f64 / all.len() as f64
}

#[track_caller]
fn assert_close(got: f64, expected: f64, tolerance: f64) {
    assert!((got - expected).abs() <= tolerance, "expected {expected}, got {got}");
}
