//! Tests that coordinates match Go, including rejected round trips and invalid coordinates.

use super::*;
use crate::{
    member::MemberId,
    rng::{CounterRng, RngKeys},
    time::{SECOND, Time},
};

const NODE: MemberId = MemberId(7);

/// A store with one node, which the test updates with given coordinates.
struct Client(CoordinateStore);

impl Client {
    fn new() -> Self {
        Self::of(RngKeys::new(1))
    }

    fn of(keys: RngKeys) -> Self {
        let mut store = CoordinateStore::new(keys, 40, true);
        store.open(Time::ZERO, 0, 2);
        Self(store)
    }

    fn update(&mut self, node: MemberId, other: &Coordinate, rtt: i64) -> Result<i64, Rejected> {
        let payload = self.0.payload_with(other);
        let estimate = self.0.update(Time::ZERO, 0, payload, node, rtt as u64)?;
        Ok(estimate.expect("updates are not deferred"))
    }

    fn own(&self) -> &Coordinate {
        self.0.coordinate(0)
    }

    fn resets(&self) -> u64 {
        self.0.resets(0)
    }

    fn drawn(&self) -> u64 {
        self.0.drawn(0)
    }
}

/// Returns the peer's coordinate in the golden vectors.
fn other() -> Coordinate {
    Coordinate {
        vec: std::array::from_fn(|i| 0.001 * (i + 1) as f64),
        error: 0.7,
        adjustment: 0.0002,
        height: 0.0005,
    }
}

#[test]
fn the_golden_vectors_match_bit_for_bit() {
    // Each step has the RTT in milliseconds, the expected bits, and the distance in nanoseconds.
    // The bits are the first and last position components, the error, the adjustment and the
    // height.
    let steps: [(i64, [u64; 5], i64); 5] = [
        (
            50,
            [
                0xbf3b_6139_48df_bc8d,
                0xbf6b_6139_48df_bc8d,
                0x3ff5_d18d_e6b6_e47c,
                0x3f47_c764_5da7_9c86,
                0x3f2d_3cf3_cb7e_715c,
            ],
            21_898_724,
        ),
        (
            40,
            [
                0xbf48_5721_156c_7a52,
                0xbf78_5721_156c_7a52,
                0x3ff3_b31f_7aee_da36,
                0x3f55_cf3a_b2cd_3a40,
                0x3f39_7b86_0bb9_dc51,
            ],
            27_312_262,
        ),
        (
            45,
            [
                0xbf4e_cedd_32fe_4aa4,
                0xbf7e_cedd_32fe_4aa4,
                0x3ff1_8fef_054d_0f09,
                0x3f5c_7c4f_9de3_1e73,
                0x3f40_0a2f_b8c0_2083,
            ],
            30_639_537,
        ),
        (
            300,
            [
                0xbf51_eb2a_eacf_96e2,
                0xbf81_eb2a_eacf_96e2,
                0x3fef_5252_6e5c_1712,
                0x3f61_1da9_9bcc_23ce,
                0x3f42_9acb_eaff_bf21,
            ],
            33_260_640,
        ),
        (
            42,
            [
                0xbf53_e1a5_fb10_d0d2,
                0xbf83_e1a5_fb10_d0d2,
                0x3feb_f914_734a_0bf0,
                0x3f63_a041_5bc2_f323,
                0x3f44_9b53_a11e_a052,
            ],
            35_339_248,
        ),
    ];
    let mut client = Client::new();
    for (i, (rtt, words, distance)) in steps.into_iter().enumerate() {
        client.update(NODE, &other(), rtt * 1_000_000).expect("the update is accepted");
        let own = client.own().to_words();
        assert_eq!([own[0], own[7], own[8], own[9], own[10]], words, "step {}", i + 1);
        assert_eq!(client.own().distance(&other()), distance, "step {}", i + 1);
    }
    assert_eq!(client.drawn(), 0, "distinct positions must not draw random numbers");
}

/// A literal implementation of the update in serf 10.3, with the same variable names and no shared
/// intermediate results.
struct Plain {
    own: Coordinate,
    /// All round trips to each member.
    latencies: Vec<(MemberId, Vec<i64>)>,
    /// The last 20 adjustment samples. The one at `index` is replaced next.
    adjustments: [f64; 20],
    index: usize,
    resets: u64,
}

impl Plain {
    fn new() -> Self {
        Self {
            own: Coordinate::NEW,
            latencies: Vec::new(),
            adjustments: [0.0; 20],
            index: 0,
            resets: 0,
        }
    }

    fn apart(a: &Coordinate, b: &Coordinate) -> f64 {
        let mut sum = 0.0;
        for i in 0..8 {
            sum += (a.vec[i] - b.vec[i]) * (a.vec[i] - b.vec[i]);
        }
        sum.sqrt()
    }

    fn go_seconds(nanoseconds: i64) -> f64 {
        (nanoseconds / 1_000_000_000) as f64 + (nanoseconds % 1_000_000_000) as f64 / 1e9
    }

    fn force(own: Coordinate, force: f64, other: &Coordinate, rng: &mut CounterRng) -> Coordinate {
        let mut moved = own;
        let apart = Self::apart(&own, other);
        let mut unit = [0.0; 8];
        if apart > 1e-6 {
            for (i, part) in unit.iter_mut().enumerate() {
                *part = (own.vec[i] - other.vec[i]) * (1.0 / apart);
            }
            let height = (own.height + other.height) * force / apart + own.height;
            moved.height = if height < 1e-5 { 1e-5 } else { height };
        } else {
            for part in &mut unit {
                *part = (rng.word() >> 11) as f64 / 9_007_199_254_740_992.0 - 0.5;
            }
            let length = Self::apart(&Coordinate { vec: unit, ..own }, &Coordinate::NEW);
            unit = unit.map(|part| part * (1.0 / length));
        }
        for (part, unit) in moved.vec.iter_mut().zip(unit) {
            *part += unit * force;
        }
        moved
    }

    fn update(&mut self, node: MemberId, other: &Coordinate, rtt: i64, rng: &mut CounterRng) {
        let at = self.latencies.iter().position(|(known, _)| *known == node).unwrap_or_else(|| {
            self.latencies.push((node, Vec::new()));
            self.latencies.len() - 1
        });
        let latencies = &mut self.latencies[at].1;
        latencies.push(rtt);
        let mut newest = latencies[latencies.len().saturating_sub(3)..].to_vec();
        newest.sort_unstable();
        let r = Self::go_seconds(newest[newest.len() / 2]);

        let own = self.own;
        let d = Self::go_seconds(own.distance(other));
        let least = if r < 1e-6 { 1e-6 } else { r };
        let wrong = (d - least).abs() / least;
        let total = own.error + other.error;
        let w = own.error / if total < 1e-6 { 1e-6 } else { total };
        let error = 0.25 * w * wrong + own.error * (1.0 - 0.25 * w);
        self.own.error = if error > 1.5 { 1.5 } else { error };
        self.own = Self::force(self.own, 0.25 * w * (least - d), other, rng);

        self.adjustments[self.index] =
            r - (Self::apart(&self.own, other) + self.own.height + other.height);
        self.index = (self.index + 1) % 20;
        let mut sum = 0.0;
        for sample in self.adjustments {
            sum += sample;
        }
        self.own.adjustment = sum / 40.0;

        let g = Self::go_seconds(Coordinate::NEW.distance(&self.own)) / 150.0;
        self.own = Self::force(self.own, -(g * g), &Coordinate::NEW, rng);
        if !self.own.to_words().iter().all(|&word| f64::from_bits(word).is_finite()) {
            self.own = Coordinate::NEW;
            self.resets += 1;
        }
    }
}

#[test]
fn histories_match_the_reference_algorithm_bit_for_bit() {
    // Each world has a position scale, a height and adjustment scale, and a maximum RTT. The last
    // worlds use extreme values that cause resets.
    let worlds: [(f64, f64, i64); 6] = [
        (0.05, 1e-3, 200_000_000),
        (0.0, 0.0, 3_000),
        (5.0, 0.1, LONGEST_RTT),
        (1e-6, 1e-5, 20_000),
        (1e11, 1e11, LONGEST_RTT),
        (1e160, 1e300, LONGEST_RTT),
    ];
    let (mut resets, mut drawn) = (0, 0);
    for (world, &(scale, height, longest)) in worlds.iter().enumerate() {
        let keys = RngKeys::new(world as u64);
        let (mut rng, mut probe) = (keys.stream(1), keys.stream(3));
        // The random stream of the client: stream 2 (`Client::of`) for the purpose 20
        // (`RngPurpose::Coordinate`).
        let mut theirs = keys.stream(0x2 << 8 | 0x14);
        let (mut client, mut plain) = (Client::of(keys), Plain::new());
        for step in 0..3_000 {
            let mut share = || (rng.word() >> 11) as f64 / (1u64 << 53) as f64;
            // Most coordinates are normal, so that the client recovers between extreme ones.
            let scale = if share() < 0.95 { scale.min(0.1) } else { scale };
            let other = Coordinate {
                vec: std::array::from_fn(|_| (share() - 0.5) * scale),
                error: share() * 1.5,
                adjustment: (share() - 0.5) * height.min(1e-3),
                height: if share() < 0.95 { 1e-5 } else { share() * height },
            };
            let who = MemberId(probe.below(40));
            let rtt = probe.below_u64(longest as u64 + 1) as i64;
            let estimate = client.own().distance(&other);
            assert_eq!(client.update(who, &other, rtt), Ok(estimate));
            plain.update(who, &other, rtt, &mut theirs);
            assert_eq!(client.own().to_words(), plain.own.to_words(), "world {world}, step {step}");
            assert_eq!((client.resets(), client.drawn()), (plain.resets, theirs.drawn()));
        }
        resets += plain.resets;
        drawn += theirs.drawn();
    }
    assert!(resets > 100 && drawn > 1_000, "{resets} resets, {drawn} draws");
}

#[test]
fn a_rejected_round_trip_changes_nothing() {
    let other = other();
    let rtt = LONGEST_RTT + 1;
    let mut client = Client::new();
    assert_eq!(client.update(NODE, &other, rtt), Err(Rejected));
    assert_eq!((client.own(), client.drawn()), (&Coordinate::NEW, 0));

    // Rejected round trips do not enter the latency filter either.
    let mut unchanged = Client::new();
    client.update(NODE, &other, 50_000_000).expect("the update is accepted");
    unchanged.update(NODE, &other, 50_000_000).expect("the update is accepted");
    assert_eq!(client.update(NODE, &other, rtt), Err(Rejected));
    for rtt in [0, LONGEST_RTT] {
        client.update(NODE, &other, rtt).expect("both ends of the range are accepted");
        unchanged.update(NODE, &other, rtt).expect("both ends of the range are accepted");
    }
    assert_eq!(client.own(), unchanged.own());
}

#[test]
fn an_invalid_sample_causes_resets_until_it_leaves_the_window() {
    let mut client = Client::new();
    client.update(NODE, &other(), 40_000_000).expect("the update is accepted");
    // The numbers are finite, but their squares are not.
    let absurd = Coordinate { vec: [1e200; 8], ..other() };
    assert_eq!(client.update(NODE, &absurd, 40_000_000), Ok(i64::MIN));
    for step in 1..=20 {
        assert_eq!((client.own(), client.resets()), (&Coordinate::NEW, step));
        client.update(NODE, &other(), 40_000_000).expect("the update is accepted");
    }
    assert_eq!(client.resets(), 20);
    assert_ne!(client.own(), &Coordinate::NEW);
}

#[test]
fn coincident_positions_separate_in_a_random_direction() {
    let mut client = Client::new();
    // For two new nodes, the direction of the force is random, but the direction of gravity is not.
    client.update(NODE, &Coordinate::NEW, 20_000_000).expect("the update is accepted");
    assert_eq!(client.drawn(), 8);
    let own = *client.own();
    let length = magnitude(&own.vec);
    // 0.25 * 0.5 * (20ms - 20us), minus a tiny amount for gravity.
    assert!((length - 0.0024975).abs() < 1e-9, "{length}");
    assert_eq!(own.height, HEIGHT_MIN, "a random direction does not change the height");
    // After a move below the threshold, the position still coincides with the origin, so the
    // direction of gravity is also random.
    let mut client = Client::new();
    client.update(NODE, &Coordinate::NEW, 20_000).expect("the update is accepted");
    assert_eq!(client.drawn(), 16);
}

#[test]
fn a_zero_random_vector_falls_back_to_the_first_axis() {
    struct Half;
    impl Rng for Half {
        fn word(&mut self) -> u64 {
            1 << 63
        }
    }
    assert_eq!(random_unit(&mut Half), [1.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0]);
}

#[test]
fn distances_are_whole_nanoseconds_and_never_saturate() {
    let at = |x: f64, adjustment: f64, height: f64| Coordinate {
        vec: [x, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0],
        error: 0.0,
        adjustment,
        height,
    };
    let origin = at(0.0, 0.0, 0.0);
    let cases = [
        (at(0.0, 0.0, 0.0), 0),
        (at(1.9e-9, 0.0, 0.0), 1),
        (at(-0.25, 0.0, 0.125), 375_000_000),
        (at(0.25, 0.125, 0.0), 375_000_000),
        (at(0.25, -0.125, 0.0), 125_000_000),
        // An adjustment that would make the distance zero or negative is ignored.
        (at(0.25, -0.25, 0.0), 250_000_000),
        (at(0.25, -9.0, 0.0), 250_000_000),
        (at(9e9, 0.0, 0.0), 9_000_000_000_000_000_000),
        (at(1e10, 0.0, 0.0), i64::MIN),
        (at(1e300, 0.0, 0.0), i64::MIN),
        (at(f64::NAN, 0.0, 0.0), i64::MIN),
        (at(0.0, 0.0, f64::NEG_INFINITY), i64::MIN),
    ];
    for (other, expected) in cases {
        assert_eq!(origin.distance(&other), expected, "{other:?}");
        assert_eq!(other.distance(&origin), expected, "{other:?}");
    }
}

#[test]
fn forgetting_a_member_clears_only_its_latency_filter() {
    let mut client = Client::new();
    client.0.forget(0, NODE);
    for rtt in [50_000_000, 40_000_000, 45_000_000] {
        client.update(NODE, &other(), rtt).expect("the update is accepted");
    }
    let (mut kept, own) = (Client(client.0.clone()), *client.own());
    client.0.forget(0, NODE);
    assert_eq!(client.own(), &own);
    for client in [&mut client, &mut kept] {
        client.update(NODE, &other(), 300_000_000).expect("the update is accepted");
    }
    // With an empty filter, the outlier has its full effect.
    assert!(client.own().distance(&other()) > kept.own().distance(&other()) + 10_000_000);
}

/// Deferred updates must give bit-identical coordinates to immediate updates from acks that carry
/// the coordinate itself. Some acks are late, lost or from an earlier process.
#[test]
fn deferred_updates_match_immediate_updates() {
    for (nodes, world) in [(3, 1), (20, 2), (200, 3), (200, 4)] {
        let keys = RngKeys::new(world);
        let mut rng = keys.stream(77);
        let (mut plain, mut store) =
            (CoordinateStore::new(keys, 0, true), CoordinateStore::new(keys, nodes, false));
        for node in 0..nodes {
            plain.open(Time::ZERO, node, node);
            store.open(Time::ZERO, node, node);
        }
        let mut in_flight = Vec::new();
        let (mut now, mut late, mut compared) = (Time::ZERO, 0, 0);
        for step in 0..60_000u32 {
            now += rng.below_u64(4_000_000);
            let (a, b) = (rng.below(nodes), rng.below(nodes));
            in_flight.push((
                now,
                a,
                b,
                store.ack_payload(b).expect("the node's client is open"),
                *plain.coordinate(b),
                plain.version(b),
            ));
            // Most acks arrive immediately.
            if rng.below(10) < 7 {
                let newest = in_flight.len() - 1;
                let i =
                    if rng.below(50) == 0 { rng.below(newest as u32 + 1) as usize } else { newest };
                let (sent, a, b, payload, coordinate, version) = in_flight.swap_remove(i);
                // A longer round trip is rejected.
                if now - sent <= LONGEST_RTT as u64 {
                    late += u32::from(version != plain.version(b));
                    let longest = if world == 4 { 3_000_000_000 } else { 30_000_000 };
                    let rtt = if step % 101 == 0 { 0 } else { rng.below_u64(longest) };
                    let carried = plain.payload_with(&coordinate);
                    plain
                        .update(now, a, carried, MemberId(b), rtt)
                        .expect("the update is accepted");
                    store
                        .update(now, a, payload, MemberId(b), rtt)
                        .expect("the update is accepted");
                }
            }
            if rng.below(5_000) == 0 {
                plain.open(now, a, nodes + step);
                store.open(now, a, nodes + step);
            }
            if rng.below(1_000) == 0 {
                plain.forget(a, MemberId(b));
                store.forget(a, MemberId(b));
            }
            if rng.below(500) == 0 || step == 59_999 {
                store.apply_pending();
                compared += 1;
                for node in 0..nodes {
                    let (plain, deferred) = (plain.coordinate(node), store.coordinate(node));
                    assert_eq!(plain.to_words(), deferred.to_words(), "{nodes} nodes, step {step}");
                }
            }
        }
        assert!(late > 100 && compared > 50, "{late} late, {compared} comparisons");
        // Old versions, which are kept for late acks, eventually expire.
        assert!(store.old_versions() < 25_000 / 2, "{} kept", store.old_versions());
    }
}

#[test]
fn batched_updates_match_individual_updates() {
    let keys = RngKeys::new(5);
    let mut rng = keys.stream(1);
    let (mut alone, mut together) =
        (CoordinateStore::new(keys, 64, true), CoordinateStore::new(keys, 64, false));
    for node in 0..64 {
        alone.open(Time::ZERO, node, node);
        together.open(Time::ZERO, node, node);
    }
    for round in 0..20_000 {
        let random_coordinate = |mut rng: CounterRng| {
            let mut share = || (rng.word() >> 11) as f64 / (1u64 << 53) as f64;
            let scale = [1e-3, 0.1, 3.0][round % 3];
            Coordinate {
                vec: std::array::from_fn(|_| (share() - 0.5) * scale),
                error: share() * 1.5,
                adjustment: (share() - 0.5) * 1e-3,
                height: 1e-5 + share() * 1e-2,
            }
        };
        for node in 0..16 {
            let other = random_coordinate(rng.with_counter(u64::from(node) << 32 | round as u64));
            let rtt = rng.below_u64(900_000_000);
            for store in [&mut alone, &mut together] {
                let payload = store.payload_with(&other);
                store
                    .update(Time(round as u64 * SECOND), node, payload, NODE, rtt)
                    .expect("the update is accepted");
            }
        }
        together.apply_pending();
        for node in 0..16 {
            let (alone, together) = (alone.coordinate(node), together.coordinate(node));
            assert_eq!(alone.to_words(), together.to_words(), "round {round}");
        }
    }
}
