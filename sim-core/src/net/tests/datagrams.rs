//! Tests for datagram latency, loss, duplication, reordering, rate limits and fragmentation.

use super::*;
use crate::plan::{Bandwidth, Delay, JitterShape, Reorder};

const MANY: u64 = 200_000;

/// Returns the length of each burst of consecutive losses.
fn bursts(flights: &[Option<Nanos>]) -> Vec<usize> {
    flights.split(Option::is_some).map(<[_]>::len).filter(|&length| length > 0).collect()
}

fn mean(values: &[usize]) -> f64 {
    values.iter().sum::<usize>() as f64 / values.len() as f64
}

fn delay(latency: Nanos, jitter: Nanos, correlation: f64) -> Delay {
    let correlation = p(correlation);
    Delay { latency, jitter, correlation, distribution: JitterShape::Uniform }
}

#[test]
fn latencies_have_the_requested_median_and_p99() {
    let mut net = net(LinkSpec { latency: lognormal(), ..spec() });
    let mut all: Vec<Nanos> = flights(&mut net, Slot(0), MANY).into_iter().flatten().collect();
    all.sort_unstable();
    assert_close(all[all.len() / 2] as f64 / 1e6, 1.0, 0.02);
    assert_close(all[all.len() * 99 / 100] as f64 / 1e6, 10.0, 0.4);
    assert!(all[0] >= 100 * US);
}

#[test]
fn draws_are_the_same_on_every_platform() {
    let latency = |shape| LinkSpec { latency: Latency { min: 1, shape }, ..spec() };
    let jitter = |distribution| {
        let delay = Delay { distribution, ..delay(9 * MS, 2 * MS, 0.5) };
        LinkSpec { delay: Some(delay), ..spec() }
    };
    let cases = [
        (latency(LatencyShape::Uniform { min: MS, max: 2 * MS }), 15_016_258_811),
        (latency(LatencyShape::Normal { mean: 10 * MS, sd: MS }), 100_035_521_292),
        (latency(LatencyShape::LogNormal { median: MS, p99: 8 * MS }), 15_004_766_227),
        (latency(LatencyShape::Pareto { scale: MS, shape: 1.16 }), 52_645_182_058),
        (latency(LatencyShape::Exponential { mean: MS }), 10_078_769_304),
        (jitter(JitterShape::Normal), 100_196_623_234),
        (jitter(JitterShape::Pareto), 94_723_478_940),
        (jitter(JitterShape::ParetoNormal), 96_091_765_081),
    ];
    for (spec, expected) in cases {
        let sum: Nanos = flights(&mut net(spec.clone()), Slot(0), 10_000).iter().flatten().sum();
        assert_eq!(sum, expected, "{spec:?}");
    }
}

#[test]
fn loss_models_have_the_expected_rates_and_burst_lengths() {
    // If only the bad state loses datagrams, a burst ends with probability 1 - (1 - h) (1 - r). In
    // the four-state model, the chain leaves state 3 with probability p31 + p32, and each loss in
    // state 4 is a separate burst.
    let cases = [
        (Loss::Independent(p(0.03)), 0.03, 1.0 / 0.97),
        (Loss::GilbertElliott { p: p(0.01), r: p(0.2), h: p(0.0), k: p(1.0) }, 0.01 / 0.21, 5.0),
        (
            Loss::GilbertElliott { p: p(0.05), r: p(0.3), h: p(0.4), k: p(1.0) },
            0.6 / 7.0,
            1.0 / (1.0 - 0.6 * 0.7),
        ),
        (
            Loss::FourState { p13: p(0.02), p31: p(0.1), p32: p(0.15), p23: p(0.5), p14: p(0.0) },
            0.2 / (1.0 + 0.2 + 0.06),
            4.0,
        ),
        (
            Loss::FourState { p13: p(0.0), p31: p(1.0), p32: p(0.0), p23: p(1.0), p14: p(0.1) },
            0.1 / 1.1,
            1.0,
        ),
    ];
    for (loss, rate, burst) in cases {
        let mut net = net(LinkSpec { loss, ..spec() });
        let flights = flights(&mut net, Slot(0), MANY);
        let lost = flights.iter().filter(|f| f.is_none()).count();
        assert_close(lost as f64 / MANY as f64 / rate, 1.0, 0.06);
        assert_close(mean(&bursts(&flights)) / burst, 1.0, 0.04);
    }
}

#[test]
fn correlated_losses_come_in_bursts_and_change_their_rate_as_in_netem() {
    let rate_and_mean_burst = |correlation| {
        let loss = Loss::Correlated { probability: p(0.3), correlation: p(correlation) };
        let flights = flights(&mut net(LinkSpec { loss, ..spec() }), Slot(0), MANY);
        let lost = flights.iter().filter(|f| f.is_none()).count() as f64 / MANY as f64;
        (lost, mean(&bursts(&flights)))
    };
    let (independent_rate, independent_burst) = rate_and_mean_burst(0.0);
    assert_close(independent_rate, 0.3, 0.005);
    assert_close(independent_burst, 1.0 / 0.7, 0.02);
    // Averaging with the previous draw moves values toward 0.5, which lowers the loss rate.
    let (correlated_rate, correlated_burst) = rate_and_mean_burst(0.5);
    assert!(
        correlated_rate < 0.2 && correlated_burst > independent_burst,
        "{correlated_rate} {correlated_burst}"
    );
}

#[test]
fn short_markov_chains_have_the_long_run_loss_rate() {
    let loss = Loss::GilbertElliott { p: p(0.002), r: p(0.02), h: p(0.0), k: p(1.0) };
    let network = network(LinkSpec { loss, ..spec() }, Vec::new());
    let mut net = Net::new(&network, 50_000, RngKeys::new(4));
    let lost = (0..50_000)
        .flat_map(|from| deliveries(&mut net, Slot(from), 3))
        .filter(|&fate| fate == Delivery::Lost(DropReason::Loss))
        .count();
    assert_close(lost as f64 / 150_000.0, 1.0 / 11.0, 0.004);
}

#[test]
fn loss_and_other_impairments_do_not_change_latencies() {
    let plain = flights(&mut net(LinkSpec { latency: lognormal(), ..spec() }), Slot(3), 2000);
    let markov = Loss::GilbertElliott { p: p(0.1), r: p(0.2), h: p(0.1), k: p(0.9) };
    let specs = [
        LinkSpec { loss: Loss::Independent(p(0.3)), ..spec() },
        LinkSpec { loss: markov, ..spec() },
        LinkSpec { corrupt: uncorrelated(0.2), ..spec() },
        LinkSpec { duplicate: uncorrelated(0.2), ..spec() },
        LinkSpec { delay: Some(delay(0, 0, 0.0)), ..spec() },
        LinkSpec { mtu: Some(10), loss: Loss::Independent(p(0.01)), ..spec() },
        LinkSpec { bandwidth: Some(Bandwidth { rate: u64::MAX, limit: 1 }), ..spec() },
    ];
    for spec in specs {
        let spec = LinkSpec { latency: lognormal(), ..spec };
        // Even at a rate of `u64::MAX`, the transmission time rounds up to 1ns.
        let slack = Nanos::from(spec.bandwidth.is_some());
        let other = flights(&mut net(spec.clone()), Slot(3), 2000);
        let arrived =
            plain.iter().zip(&other).filter_map(|(a, b)| Some((a.as_ref()?, b.as_ref()?)));
        assert!(arrived.clone().count() > 500);
        assert!(arrived.clone().all(|(a, b)| a + slack == *b), "{spec:?}");
    }
}

#[test]
fn traffic_from_one_node_does_not_change_the_draws_of_another() {
    let loss = Loss::GilbertElliott { p: p(0.1), r: p(0.2), h: p(0.1), k: p(0.9) };
    let spec = LinkSpec { loss, delay: Some(delay(MS, MS, 0.5)), ..spec() };
    let alone = deliveries(&mut net(spec.clone()), Slot(7), 500);
    let mut net = net(spec);
    deliveries(&mut net, Slot(8), 333);
    assert_eq!(deliveries(&mut net, Slot(7), 500), alone);
}

#[test]
fn duplication_and_corruption_occur_at_the_requested_rates() {
    let spec = LinkSpec {
        latency: lognormal(),
        duplicate: uncorrelated(0.1),
        corrupt: uncorrelated(0.2),
        ..spec()
    };
    let mut net = net(spec);
    assert_close(share(&mut net, DropReason::Corrupt, MANY), 0.2, 0.01);
    let fates = deliveries(&mut net, Slot(0), MANY);
    let copies: Vec<(Time, Time)> = fates
        .iter()
        .filter_map(|fate| match *fate {
            Delivery::Arrives { at, duplicate } => duplicate.map(|copy| (at, copy)),
            Delivery::Lost(_) => None,
        })
        .collect();
    assert_close(copies.len() as f64 / MANY as f64, 0.1 * 0.8, 0.005);
    let first = copies.iter().filter(|(at, copy)| copy < at).count();
    assert_close(first as f64 / copies.len() as f64, 0.5, 0.02);
}

#[test]
fn a_delay_adds_jitter_with_the_requested_correlation() {
    for correlation in [0.0, 0.75] {
        let spec = LinkSpec { delay: Some(delay(10 * MS, 4 * MS, correlation)), ..spec() };
        let extras: Vec<f64> = flights(&mut net(spec), Slot(0), MANY)
            .into_iter()
            .flatten()
            .map(|flight| (flight - MS) as f64 / 1e6)
            .collect();
        assert!(extras.iter().all(|extra| (6.0..=14.0).contains(extra)));
        let mean = extras.iter().sum::<f64>() / extras.len() as f64;
        assert_close(mean, 10.0, 0.1);
        let var: f64 = extras.iter().map(|x| (x - mean) * (x - mean)).sum();
        let covariance: f64 = extras.windows(2).map(|w| (w[0] - mean) * (w[1] - mean)).sum();
        assert_close(covariance / var, correlation, 0.01);
    }
    // If the jitter exceeds the delay, a negative total is clamped to zero.
    let spec = LinkSpec { delay: Some(delay(MS, 4 * MS, 0.0)), ..spec() };
    let none = flights(&mut net(spec), Slot(0), 10_000).iter().filter(|&&f| f == Some(MS)).count();
    assert_close(none as f64 / 1e4, 3.0 / 8.0, 0.02);
}

#[test]
fn a_reordered_datagram_skips_the_extra_delay_or_takes_the_minimum_latency() {
    let reorder = Some(Reorder { probability: uncorrelated(0.25), gap: 0 });
    for (delay, fast, slow) in [(Some(delay(10 * MS, 0, 0.0)), MS, 11 * MS), (None, MS / 10, MS)] {
        let flights = flights(&mut net(LinkSpec { reorder, delay, ..spec() }), Slot(0), 20_000);
        let overtaking = flights.iter().filter(|&&f| f == Some(fast)).count();
        assert_eq!(flights.iter().filter(|&&f| f == Some(slow)).count(), 20_000 - overtaking);
        assert_close(overtaking as f64 / 2e4, 0.25, 0.01);
    }
}

#[test]
fn at_most_one_datagram_per_gap_is_reordered() {
    for (share, gap, period) in [(1.0, 5, 5.0), (1.0, 1, 1.0), (0.25, 5, 4.0 + 4.0)] {
        let reorder = Some(Reorder { probability: uncorrelated(share), gap });
        let flights = flights(&mut net(LinkSpec { reorder, ..spec() }), Slot(0), 50_000);
        let fast: Vec<usize> = flights
            .iter()
            .enumerate()
            .filter(|(_, f)| **f == Some(MS / 10))
            .map(|(i, _)| i)
            .collect();
        assert!(fast.windows(2).all(|w| w[1] - w[0] >= gap as usize));
        assert_close(50_000.0 / fast.len() as f64 / period, 1.0, 0.02);
    }
}

#[test]
fn a_rate_limit_spaces_datagrams_and_drops_the_overflow() {
    // A datagram is 128 bytes with headers and takes 1ms. Two more can wait while one is being
    // sent.
    let bandwidth = Some(Bandwidth { rate: 128_000, limit: 3 * 128 });
    let mut net = net(LinkSpec { bandwidth, ..spec() });
    let mut send = |from| net.send_datagram(Time(SECOND), Slot(from), Slot(1), 0, 100);
    for (from, k) in [(2, 1), (3, 2), (4, 3)] {
        assert_eq!(
            send(from),
            Delivery::Arrives { at: Time(SECOND + (k + 1) * MS), duplicate: None }
        );
    }
    assert_eq!(send(5), Delivery::Lost(DropReason::QueueFull));
    assert_eq!(
        net.send_datagram(Time(SECOND), Slot(2), Slot(1), 1, 100),
        Delivery::Lost(DropReason::QueueFull)
    );
    let later = net.send_datagram(Time(SECOND + 2 * MS), Slot(2), Slot(1), 1, 100);
    assert_eq!(later, Delivery::Arrives { at: Time(SECOND + 5 * MS), duplicate: None });
}

#[test]
fn each_link_and_direction_has_its_own_rate_limit() {
    let bandwidth = Some(Bandwidth { rate: 128_000, limit: 0 });
    let link = Link {
        from: slots(0..50),
        to: slots(50..100),
        both: true,
        spec: LinkSpec { bandwidth, ..spec() },
    };
    // A second link splits the source side into two zones, which still share the first link's rate
    // limit.
    let other = Link { from: slots(0..10), to: slots(10..20), both: true, spec: spec() };
    let mut net = Net::new(&network(spec(), vec![link, other]), 100, RngKeys::new(1));
    let full = Delivery::Lost(DropReason::QueueFull);
    assert_ne!(net.send_datagram(Time::ZERO, Slot(1), Slot(60), 0, 100), full);
    assert_eq!(net.send_datagram(Time::ZERO, Slot(30), Slot(70), 0, 100), full);
    assert_ne!(
        net.send_datagram(Time::ZERO, Slot(60), Slot(1), 0, 100),
        full,
        "the reverse direction must have its own limit"
    );
    assert_ne!(
        net.send_datagram(Time::ZERO, Slot(1), Slot(2), 0, 100),
        full,
        "this path has no rate limit"
    );
}

#[test]
fn the_default_rate_limit_applies_to_each_pair_of_zones() {
    let bandwidth = Some(Bandwidth { rate: 128_000, limit: 0 });
    let link = Link { from: slots(0..50), to: slots(90..91), both: false, spec: spec() };
    let default = LinkSpec { bandwidth, ..spec() };
    let mut net = Net::new(&network(default, vec![link]), 100, RngKeys::new(1));
    let mut full = |from, to| {
        net.send_datagram(Time::ZERO, Slot(from), Slot(to), 0, 100)
            == Delivery::Lost(DropReason::QueueFull)
    };
    let pairs = [(1, 2), (3, 4), (1, 60), (2, 70), (60, 1), (90, 1), (1, 90), (2, 90)];
    let expected = [false, true, false, true, false, false, false, false];
    assert_eq!(pairs.map(|(from, to)| full(from, to)), expected);
}

#[test]
fn thousands_of_links_between_single_nodes_compile() {
    let link =
        |i| Link { from: slots(i..i + 1), to: slots(i + 1..i + 2), both: true, spec: spec() };
    let links = (0..1000).map(|i| link(2 * i)).collect();
    let net = Net::new(&network(spec(), links), 1 << 20, RngKeys::new(1));
    assert_eq!((net.topology().node_count(), net.topology().edge_count()), (2001, 2000));
}

#[test]
fn a_datagram_is_lost_if_any_fragment_is_lost() {
    const ARRIVES: Delivery = Delivery::Arrives { at: Time(MS), duplicate: None };
    let rate = |loss, bytes| {
        let mut net = net(LinkSpec { mtu: Some(1400), loss, ..spec() });
        let lost = (0..MANY)
            .filter(|&seq| net.send_datagram(Time::ZERO, Slot(0), Slot(1), seq, bytes) != ARRIVES)
            .count();
        lost as f64 / MANY as f64
    };
    let independent = Loss::Independent(p(0.1));
    assert_close(rate(independent, 1400), 0.1, 0.004);
    assert_close(rate(independent, 1401), 0.19, 0.004);
    assert_close(rate(independent, 14_000), 1.0 - libm::pow(0.9, 10.0), 0.004);
    // Two fragments take two steps of the chain. Both arrive only if it is in the good state twice.
    let markov = Loss::GilbertElliott { p: p(0.1), r: p(0.3), h: p(0.0), k: p(1.0) };
    assert_close(rate(markov, 2800), 1.0 - 0.75 * 0.9, 0.006);
}

#[test]
fn later_links_take_precedence_and_split_slots_into_zones() {
    let link = |from, to, both, ms| {
        let latency = Latency { min: 1, shape: LatencyShape::Fixed(ms * MS) };
        Link { from, to, both, spec: LinkSpec { latency, ..spec() } }
    };
    let links = vec![
        link(slots(0..40), slots(40..80), true, 10),
        link(slots(0..5), slots(40..80), false, 20),
    ];
    let mut net = Net::new(&network(spec(), links), 100, RngKeys::new(1));
    assert_eq!([0, 5, 40, 80].map(|slot| net.topology.zones.class_of(Slot(slot))), [0, 1, 2, 3]);
    let sizes: Vec<u32> = net.topology().node_weights().map(|zone| zone.slots).collect();
    assert_eq!((sizes, net.topology().edge_count()), (vec![5, 35, 40, 20], 4));
    let mut flight = |from, to| net.send_datagram(Time::ZERO, Slot(from), Slot(to), 0, 1);
    let cases = [(3, 50, 20), (50, 3, 10), (30, 50, 10), (50, 30, 10), (3, 30, 1), (3, 90, 1)];
    for (from, to, ms) in cases {
        assert_eq!(
            flight(from, to),
            Delivery::Arrives { at: Time(ms * MS), duplicate: None },
            "{from} {to}"
        );
    }
}

#[test]
fn a_link_between_all_nodes_applies_to_every_path() {
    let latency = Latency { min: 1, shape: LatencyShape::Fixed(10 * MS) };
    let spec_of_link = LinkSpec { latency, ..spec() };
    let all = Link { from: slots(0..100), to: slots(0..100), both: true, spec: spec_of_link };
    let mut net = Net::new(&network(spec(), vec![all]), 100, RngKeys::new(1));
    let arrives = Delivery::Arrives { at: Time(10 * MS), duplicate: None };
    assert_eq!(net.send_datagram(Time::ZERO, Slot(3), Slot(50), 0, 1), arrives);
}

#[test]
fn the_minimum_latency_accounts_for_reordering() {
    let least = |spec| net(spec).least_latency(&[]);
    let reorder = Some(Reorder { probability: uncorrelated(0.1), gap: 0 });
    assert_eq!(least(spec()), MS);
    assert_eq!(least(LinkSpec { latency: lognormal(), ..spec() }), 100 * US);
    assert_eq!(least(LinkSpec { reorder, ..spec() }), 100 * US);
    assert_eq!(least(LinkSpec { reorder, delay: Some(delay(MS, 0, 0.0)), ..spec() }), MS);
}
