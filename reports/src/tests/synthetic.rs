//! Synthetic outcomes for plot and HTML tests: a crash, a partition and a metadata change. The
//! numbers are arbitrary.

use wavetank_protocol::time::{MILLISECOND, SECOND};
use wavetank_sim_core::{
    metrics,
    outcome::{
        Counter, Curve, Gauge, Incident, ObservedStatus, Outcome, PerformedEntry, Sample,
        StatusTimeline,
    },
};

/// A 64-bit xorshift* random number generator.
struct Random(u64);

impl Random {
    fn next(&mut self) -> f64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        (self.0.wrapping_mul(0x2545_F491_4F6C_DD1D) >> 11) as f64 / (1u64 << 53) as f64
    }

    fn between(&mut self, low: f64, high: f64) -> f64 {
        low + (high - low) * self.next()
    }
}

/// Parameters for the synthetic outcomes.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// Number of nodes.
    pub nodes: u64,
    /// Number of runs.
    pub runs: u64,
    /// Whether every third run has a missed update and an undetected crash.
    pub misses: bool,
}

/// Returns deterministic outcomes with the given shape.
pub fn outcomes(shape: Shape) -> Vec<Outcome> {
    (1..=shape.runs).map(|seed| outcome(shape, seed)).collect()
}

/// Returns the curves of a Serf user event and a query.
fn serf(heard: &[(u64, f64)], acked: Vec<(u64, f64)>, others: u64) -> [Curve; 3] {
    let curve_of = |curve, occurrence: &str, members, points| Curve {
        curve,
        occurrence: occurrence.into(),
        members,
        points,
        ..Curve::default()
    };
    [
        curve_of("event", "deploy", others + 1, heard.to_vec()),
        curve_of("query", "load", others + 1, heard.to_vec()),
        curve_of("query.acks", "load", others, acked),
    ]
}

fn outcome(shape: Shape, seed: u64) -> Outcome {
    let mut random = Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1);
    let others = shape.nodes - 1;
    let missing = shape.misses && seed.is_multiple_of(3);
    let crash = 10 * SECOND;
    let name = |i: u64| if i < 40 { format!("a-{i:02}") } else { format!("b-{:02}", i - 40) };

    let first = (random.between(5.0, 9.0) * SECOND as f64) as u64;
    let suspect = first - (random.between(4.0, 4.6) * SECOND as f64) as u64;
    // Returns the sorted times at which the other nodes receive an update sent at `start`. `missed`
    // nodes never receive it.
    let times_of_learning = |random: &mut Random, start: u64, missed: u64| {
        let mut times: Vec<u64> = (0..others - missed)
            .map(|i| {
                let share = (i as f64 + 1.0) / (others as f64 + 1.0);
                let jitter = random.between(0.85, 1.15);
                let rounds =
                    libm::log(share / (1.0 - share)) / 1.1 + libm::log(others as f64) / 1.1;
                start + ((rounds.max(0.1) * jitter) * 200.0 * MILLISECOND as f64) as u64
            })
            .collect();
        times.sort_unstable();
        times
    };
    let missed = u64::from(missing) * 2;
    let learned = times_of_learning(&mut random, first, 0);
    let changed = times_of_learning(&mut random, 0, missed);
    let all = if missing && seed.is_multiple_of(2) { None } else { learned.last().copied() };

    let steps = |times: &[u64], from: f64| -> Vec<(u64, f64)> {
        let mut points = vec![(0, from)];
        points.extend(times.iter().enumerate().map(|(i, t)| (*t, from + i as f64 + 1.0)));
        points
    };
    // A curve over the whole run.
    let whole = |curve, points| Curve { curve, points, ..Curve::default() };
    // Returns one curve point per `step`. `value` takes the time in seconds.
    let every = |step: u64, mut value: Box<dyn FnMut(f64) -> f64>| -> Vec<(u64, f64)> {
        (0..90 * SECOND / step)
            .map(|i| (i * step, value((i * step) as f64 / SECOND as f64)))
            .collect()
    };
    let noise = Random(seed + 77);
    // The contribution at second `t` of a burst at second `at`: initially `height`, decaying to 37%
    // after `fade` seconds.
    let burst = |t: f64, at: f64, height: f64, fade: f64| {
        if t < at { 0.0 } else { height * libm::exp((at - t) / fade) }
    };
    // A level around `base` with three bursts.
    let rate = |base: f64, height: f64, variation: f64| {
        let mut random = Random(noise.0 ^ (base as u64 + 1));
        every(
            500 * MILLISECOND,
            Box::new(move |t| {
                let extra = burst(t, 16.0, height, 1.5)
                    + burst(t, 42.0, 2.0 * height, 3.0)
                    + burst(t, 60.0, height, 1.0);
                (base + extra) * random.between(1.0 - variation, 1.0 + variation)
            }),
        )
    };
    let n = shape.nodes as f64;
    let mut curves = vec![
        Curve {
            curve: "dissemination",
            occurrence: "change".into(),
            members: others,
            points: steps(&changed, 0.0),
            ..Curve::default()
        },
        Curve {
            curve: "detection",
            occurrence: "crash-1".into(),
            members: others,
            points: steps(&learned, 0.0),
            ..Curve::default()
        },
    ];
    let mut dead: Vec<(u64, f64)> =
        steps(&learned, 0.0).into_iter().map(|(t, v)| (t + crash, v)).collect();
    dead.insert(0, (0, 0.0));
    let alive = dead.iter().map(|(t, v)| (*t, n * n - v)).collect();
    let suspects = vec![
        (0, 0.0),
        (crash + suspect, n * 0.4),
        (crash + suspect + 300 * MILLISECOND, n),
        (crash + first, n * 0.5),
        (crash + first + SECOND, 0.0),
        (42 * SECOND, n * random.between(2.0, 5.0)),
        (46 * SECOND, n * 0.2),
        (47 * SECOND, 0.0),
    ];
    curves.push(whole("alive", alive));
    curves.push(whole("suspect", suspects));
    curves.push(whole("dead", dead));
    curves.push(whole("bandwidth.probe", rate(130.0 * n, 20.0 * n, 0.03)));
    curves.push(whole("bandwidth.gossip", rate(3.0 * n, 900.0 * n, 0.2)));
    curves.push(whole("bandwidth.pushpull", rate(45.0 * n, 0.0, 0.6)));
    curves.push(whole("bandwidth.stream_ping", rate(0.5 * n, 30.0 * n, 0.5)));
    curves.push(whole("queue.depth", rate(0.02, 3.0, 0.3)));
    let deepest = rate(0.4, 9.0, 0.3).into_iter().map(|(t, v)| (t, v.floor())).collect();
    curves.push(whole("queue.depth.max", deepest));
    curves.push(whole("health.score", rate(0.03, 0.4, 0.3)));
    let worst = rate(0.6, 3.0, 0.4).into_iter().map(|(t, v)| (t, v.floor().min(7.0))).collect();
    curves.push(whole("health.score.max", worst));
    let heard = times_of_learning(&mut random, 0, 0);
    let acked: Vec<u64> = heard.iter().map(|t| t + 2 * MILLISECOND).collect();
    curves.extend(serf(&steps(&heard, 1.0), steps(&acked[missed as usize..], 0.0), others));
    for (curve, base, height) in [
        ("queue.intent", 0.3, 9.0),
        ("queue.query", 0.2, 2.0),
        ("queue.event", 0.4, 5.0),
        ("clock.member.skew", 0.4, 6.0),
        ("clock.event.skew", 0.2, 3.0),
    ] {
        let points = rate(base, height, 0.3).into_iter().map(|(t, v)| (t, v.floor())).collect();
        curves.push(whole(curve, points));
    }
    // A cumulative count that rises to `more` at the first time and triples at the second. The
    // times are in seconds.
    let two_steps = |times: [u64; 2], more: f64| {
        vec![(0, 0.0), (times[0] * SECOND, more), (times[1] * SECOND, 3.0 * more)]
    };
    curves.push(whole("member.flap", two_steps([43, 46 + seed % 5], 4.0)));
    curves.push(whole("queue.pruned", two_steps([30, 60], 120.0)));
    curves.push(whole("left_as_failed", vec![(0, 0.0)]));
    for (curve, base) in [("coordinate.error", 0.1), ("coordinate.error.p90", 0.4)] {
        let error = move |t: f64| base + 0.6 * libm::exp(-t / 20.0);
        curves.push(whole(curve, every(SECOND, Box::new(error))));
    }

    let sample = |metric, occurrence: &str, value| Sample {
        metric,
        occurrence: occurrence.into(),
        subject: "a-17".into(),
        observer: String::new(),
        time: crash,
        value,
    };
    let reached = |share: f64| changed.get((share * others as f64).ceil() as usize - 1).copied();
    let back = |after: f64| Some((after * SECOND as f64) as u64);
    let samples = vec![
        sample(&metrics::RECONNECT_TIME, "partition-1", back(random.between(1.0, 30.0))),
        sample(
            &metrics::RECONNECT_TIME,
            "partition-1",
            back(random.between(1.0, 30.0)).filter(|_| !missing),
        ),
        sample(&metrics::DETECTION_SUSPECT, "crash-1", Some(suspect)),
        sample(&metrics::DETECTION_FIRST, "crash-1", Some(first)),
        sample(&metrics::DETECTION_ALL, "crash-1", all),
        sample(&metrics::DISSEMINATION_T50, "change", reached(0.5)),
        sample(&metrics::DISSEMINATION_T99, "change", reached(0.99)),
        sample(&metrics::DISSEMINATION_T100, "change", reached(1.0)),
    ];
    let observers = (0..shape.nodes.min(64))
        .filter(|i| *i != 17)
        .enumerate()
        .map(|(k, i)| {
            let dead = crash + learned[(k * 29) % learned.len()];
            let suspected = crash + suspect + (random.next() * 0.9 * SECOND as f64) as u64;
            let mut changes = vec![
                (crash, ObservedStatus::Alive),
                (suspected, ObservedStatus::Suspect),
                (dead, ObservedStatus::Dead),
            ];
            if k == 9 {
                changes[0].1 = ObservedStatus::Unknown;
            }
            (name(i), changes)
        })
        .collect();
    let happened = |occurrence: &str, action: &str, at, node: &str, count| PerformedEntry {
        occurrence: occurrence.into(),
        action: action.into(),
        at,
        nodes: vec![node.into()],
        count,
    };
    let gauge = |metric, mean: f64, variation: f64| Gauge {
        metric,
        count: shape.nodes,
        sum: mean * n,
        min: mean * (1.0 - variation),
        max: mean * (1.0 + variation),
    };
    let troubles = troubles(shape, seed, missing, &name);
    let count = |metric: &metrics::Metric| {
        troubles.iter().filter(|t| t.metric == metric.name).count() as u64
    };
    let counts = [
        (&metrics::FALSE_POSITIVES, count(&metrics::FALSE_POSITIVES)),
        (&metrics::LEFT_AS_FAILED, count(&metrics::LEFT_AS_FAILED)),
        (&metrics::MISSED, 2 * count(&metrics::MISSED)),
        (&metrics::SUSPICIONS, 60 + seed),
    ];
    Outcome {
        seed,
        digest: format!(
            "{:032x}",
            u128::from(seed).wrapping_mul(0x1234_5678_9ABC_DEF0_1357_9BDF_0246_8ACE)
        ),
        effects: 1_234_000 + seed,
        simulated: 90 * SECOND,
        exposure: u128::from(shape.nodes) * u128::from(90 * SECOND),
        happened: vec![
            happened("crash-1", "crash", crash, "a-17", 1),
            happened("partition-1", "partition", 40 * SECOND, "b-00", 24),
            happened("change", "update", 60 * SECOND, "a-03", 1),
        ],
        samples,
        counters: counts.into_iter().map(|(metric, count)| Counter { metric, count }).collect(),
        gauges: vec![
            gauge(&metrics::BANDWIDTH_NODE, 182.0, 0.2),
            gauge(&metrics::BANDWIDTH_NODE_GOSSIP, 9.0, 0.5),
        ],
        curves,
        status_timelines: vec![StatusTimeline {
            occurrence: "crash-1".into(),
            subject: "a-17".into(),
            at: crash,
            observers,
        }],
        troubles,
        ..Outcome::default()
    }
}

/// Returns the incidents of a run. Every fourth run has a long false positive on all nodes, and
/// every second run has a brief one on a single node. With `missing`, two nodes also miss an
/// update, and a leave is recorded as a failure.
fn troubles(shape: Shape, seed: u64, missing: bool, name: &dyn Fn(u64) -> String) -> Vec<Incident> {
    let case = |metric: &str, subject, from: u64, lasts: Option<u64>, observers: &[u64]| Incident {
        metric: metric.into(),
        subject: name(subject),
        from: from * SECOND,
        until: lasts.map(|lasts| from * SECOND + lasts * MILLISECOND),
        held: lasts.unwrap_or(30_000) * MILLISECOND * observers.len() as u64,
        count: observers.len() as u64,
        observers: observers.iter().take(32).map(|&i| name(i)).collect(),
        ..Incident::default()
    };
    let others: Vec<u64> = (0..shape.nodes).filter(|&i| i != 5).collect();
    let mut troubles = Vec::new();
    if seed.is_multiple_of(4) {
        troubles.push(case("false_positives.episodes", 5, 45, Some(12_000 + seed * 700), &others));
    }
    if seed.is_multiple_of(2) {
        troubles.push(case("false_positives.episodes", seed % 8, 50 + seed % 9, Some(200), &[7]));
    }
    if missing {
        let occurrence = "change".into();
        troubles.push(Incident { occurrence, ..case("missed", 3, 60, None, &[5, 44]) });
        troubles.push(case("left_as_failed", 6, 55, Some(2_000), &others[..7]));
    }
    troubles
}
