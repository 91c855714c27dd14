//! Tests for the legs of a stream: dial, answer and data.

use super::*;
use crate::plan::{Bandwidth, Delay, JitterShape};

/// Returns the number of timeouts that add up to `waited`. The first is `rto`, and each later one
/// doubles.
fn resent(waited: Nanos, rto: Nanos) -> u32 {
    (waited / rto + 1).ilog2()
}

#[test]
fn without_loss_a_leg_takes_the_latency() {
    let mut net = net(spec());
    for leg in [Leg::Dial, Leg::Answer, Leg::Data(900)] {
        assert_eq!(net.send_leg(Time(5), Slot(0), Slot(1), 0, leg), Some(Time(5 + MS)));
    }
}

#[test]
fn long_transfers_take_the_round_trips_of_slow_start() {
    let mut net = net(spec());
    for (bytes, ms) in [(0, 1), (14_600, 1), (14_601, 3), (43_800, 3), (43_801, 5), (1 << 20, 13)] {
        assert_eq!(
            net.send_leg(Time::ZERO, Slot(0), Slot(1), 0, Leg::Data(bytes)),
            Some(Time(ms * MS)),
            "{bytes}"
        );
    }
}

#[test]
fn lost_segments_back_off_exponentially() {
    let mut lossy = net(LinkSpec { loss: Loss::Independent(p(0.3)), ..spec() });
    let n = 20_000u32;
    for (leg, rto) in [(Leg::Dial, SECOND), (Leg::Data(10), SECOND / 5)] {
        let mut counts = [0u32; 8];
        for seq in 0..u64::from(n) {
            let Some(at) = lossy.send_leg(Time::ZERO, Slot(4), Slot(5), seq, leg) else { continue };
            let resent = resent(at - Time(MS), rto);
            // As in Linux, later timeouts are capped at two minutes.
            assert!(resent > 6 || at == Time(MS) + ((1 << resent) - 1) * rto, "{leg:?}: {at}");
            counts[resent.min(7) as usize] += 1;
        }
        let mut expected = 0.7;
        for count in &counts[..4] {
            assert_close(f64::from(*count) / f64::from(n), expected, 0.01);
            expected *= 0.3;
        }
    }
}

#[test]
fn streams_use_the_long_run_loss_unless_stream_loss_is_set() {
    let markov = Loss::GilbertElliott { p: p(0.1), r: p(0.4), h: p(0.0), k: p(1.0) };
    let share_resent = |own: Option<f64>| {
        let mut network = network(LinkSpec { loss: markov, ..spec() }, Vec::new());
        network.streams.loss = own.map(p);
        let mut net = Net::new(&network, 10, RngKeys::new(1));
        net.apply(0, &fault(PathFault::Loss(Loss::Independent(p(0.5)))));
        let again = (0..20_000).filter(|&seq| {
            net.send_leg(Time::ZERO, Slot(0), Slot(1), seq, Leg::Data(1)) != Some(Time(MS))
        });
        again.count() as f64 / 2e4
    };
    assert_close(share_resent(None), 1.0 - 0.8 * 0.5, 0.01);
    assert_close(share_resent(Some(0.05)), 0.05, 0.01);
    assert_close(share_resent(Some(0.0)), 0.0, 0.0);
}

#[test]
fn a_path_with_total_loss_blocks_streams() {
    let mut net = net(LinkSpec { loss: Loss::Independent(p(1.0)), ..spec() });
    assert_eq!(net.send_leg(Time::ZERO, Slot(0), Slot(1), 0, Leg::Dial), None);
    assert_eq!(net.send_leg(Time::ZERO, Slot(0), Slot(1), 0, Leg::Data(1)), None);
}

#[test]
fn loss_does_not_change_the_base_latency_of_a_stream() {
    let run = |loss| {
        let mut net = net(LinkSpec { latency: lognormal(), loss, ..spec() });
        (0..500)
            .map(|seq| {
                net.send_leg(Time::ZERO, Slot(0), Slot(1), seq, Leg::Data(1))
                    .expect("the leg arrives")
            })
            .collect::<Vec<_>>()
    };
    for (plain, lossy) in run(Loss::None).into_iter().zip(run(Loss::Independent(p(0.2)))) {
        let resent = resent(lossy - plain, 200 * MS);
        assert_eq!(plain + ((1 << resent) - 1) * 200 * MS, lossy);
    }
}

#[test]
fn streams_and_datagrams_have_separate_queues_at_a_rate_limit() {
    let mut net = net(spec());
    let delay = Delay {
        latency: 4 * MS,
        jitter: 0,
        correlation: p(0.0),
        distribution: JitterShape::Normal,
    };
    net.apply(0, &fault(PathFault::Delay(delay)));
    assert_eq!(net.send_leg(Time::ZERO, Slot(0), Slot(1), 0, Leg::Data(1)), Some(Time(5 * MS)));
    assert_eq!(
        net.send_leg(Time::ZERO, Slot(0), Slot(1), 0, Leg::Data(20_000)),
        Some(Time(15 * MS))
    );
    net.apply(1, &fault(PathFault::Bandwidth(Bandwidth { rate: 1_000_000, limit: 0 })));
    // 1,000 bytes plus 40 bytes of segment headers, at one byte per microsecond.
    assert_eq!(
        net.send_leg(Time::ZERO, Slot(0), Slot(1), 0, Leg::Data(1000)),
        Some(Time(5 * MS + 1040 * US))
    );
    assert_eq!(
        net.send_leg(Time::ZERO, Slot(0), Slot(1), 0, Leg::Data(1000)),
        Some(Time(5 * MS + 2080 * US))
    );
    assert_eq!(
        net.send_datagram(Time::ZERO, Slot(0), Slot(1), 0, 72),
        Delivery::Arrives { at: Time(5 * MS + 100 * US), duplicate: None }
    );
}
