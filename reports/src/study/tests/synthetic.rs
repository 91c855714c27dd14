//! Synthetic sweeps for tests.

use wavetank_sim_core::{
    metrics,
    outcome::{Counter, Gauge, Outcome, Sample},
    threshold::Threshold,
};

use crate::{
    Report, ScenarioInfo, Statistic,
    study::{Study, StudyPoint},
};

/// Parses a metric.
fn statistic(text: &str) -> Statistic {
    Statistic::parse(text).expect("the metric is valid")
}

/// Returns a pseudorandom number from 0 to 1 that depends only on `a` and `b`.
fn random(a: u64, b: u64) -> f64 {
    let mut x = a.wrapping_mul(0x9E37_79B9_7F4A_7C15) ^ b.wrapping_mul(0xD1B5_4A32_D192_ED03) | 1;
    for _ in 0..3 {
        x ^= x >> 12;
        x ^= x << 25;
        x ^= x >> 27;
        x = x.wrapping_mul(0x2545_F491_4F6C_DD1D);
    }
    (x >> 11) as f64 / (1u64 << 53) as f64
}

/// Keys with their values.
pub type Keys<'a> = &'a [(&'a str, &'a [&'a str])];

/// Thresholds: metrics with their conditions.
pub type Limits<'a> = &'a [(&'a str, &'a str)];

/// Builds a sweep over all combinations of the keys' values. Detection time, dissemination time,
/// false positives and bandwidth vary smoothly with the indices of the values.
pub fn study(title: &str, keys: Keys<'_>, seeds: u64, limits: Limits<'_>) -> Study {
    sweep(title, keys, seeds, limits, false)
}

/// Like `study`, but at the points with the last values, each run has one crash that some nodes
/// never detect.
fn study_with_misses(title: &str, keys: Keys<'_>, seeds: u64, limits: Limits<'_>) -> Study {
    sweep(title, keys, seeds, limits, true)
}

fn sweep(title: &str, keys: Keys<'_>, seeds: u64, limits: Limits<'_>, misses: bool) -> Study {
    let thresholds: Vec<Threshold> = limits
        .iter()
        .map(|(m, e)| Threshold::parse(m, e).expect("the threshold is valid"))
        .collect();
    let count: usize = keys.iter().map(|k| k.1.len()).product();
    let points = (0..count).map(|point| {
        let mut value_indices = Vec::new();
        let mut rest = point;
        for (_, values) in keys.iter().rev() {
            value_indices.insert(0, rest % values.len());
            rest /= values.len();
        }
        let outcomes = (1..=seeds).map(|seed| outcome(&value_indices, seed, misses)).collect();
        let info = ScenarioInfo {
            name: title.into(),
            hash: format!("blake3:{point:064x}"),
            ..ScenarioInfo::default()
        };
        let report = Report::new(info, outcomes, &thresholds);
        StudyPoint {
            values: value_indices.iter().zip(keys).map(|(p, k)| k.1[*p].to_owned()).collect(),
            passed: (!thresholds.is_empty()).then(|| report.passed()),
            report,
        }
    });
    Study {
        title: title.into(),
        requested: Vec::new(),
        points: points.collect(),
        keys: keys.iter().map(|k| k.0.to_owned()).collect(),
        statistics: [
            "detection.all:p(99)",
            "dissemination.t999:med",
            "false_positives.episodes:rate",
            "bandwidth.node:mean",
        ]
        .map(statistic)
        .to_vec(),
    }
}

fn outcome(value_indices: &[usize], seed: u64, misses: bool) -> Outcome {
    let index = |i: usize| value_indices.get(i).copied().unwrap_or(1) as f64;
    let slow = 1.0 + index(0) * 1.7;
    let spread = 1.0 + index(1) * 0.6 + index(2) * 0.25;
    let noise = |salt: u64| 0.85 + 0.3 * random(seed, salt);
    let sample = |metric, seconds: f64, lost: bool| Sample {
        metric,
        occurrence: "crash-1".into(),
        subject: format!("node-{seed}"),
        observer: String::new(),
        time: 10_000_000_000,
        value: (!lost).then_some((seconds * 1e9) as u64),
    };
    let lost = misses && value_indices.iter().sum::<usize>() >= value_indices.len() + 4;
    let false_positives = (12.0 * random(seed, 5) / slow / spread) as u64;
    let bytes = 900.0 / slow * spread * noise(9);
    Outcome {
        seed,
        digest: format!("{value_indices:?}{seed:032x}"),
        effects: 1000,
        simulated: 90_000_000_000,
        exposure: 64 * 90_000_000_000,
        happened: vec![],
        samples: vec![
            sample(&metrics::DETECTION_ALL, 4.0 * slow / spread * noise(1), lost),
            sample(&metrics::DETECTION_ALL, 4.4 * slow / spread * noise(2), false),
            sample(
                &metrics::DISSEMINATION_T999,
                0.08 * slow * slow * slow * spread * noise(3),
                false,
            ),
        ],
        counters: vec![Counter { metric: &metrics::FALSE_POSITIVES, count: false_positives }],
        gauges: vec![Gauge {
            metric: &metrics::BANDWIDTH_NODE,
            count: 64,
            sum: 64.0 * bytes,
            min: bytes * 0.8,
            max: bytes * 1.3,
        }],
        curves: vec![],
        status_timelines: vec![],
        troubles: vec![],
        ..Outcome::default()
    }
}

/// Returns sweeps of every shape. Each is named after its number of keys, or `names` if a key has
/// non-numeric values. `two-bare` has no thresholds, `one-never` has crashes that some nodes never
/// detect, and `wide` has a key with 20 values.
pub fn studies() -> Vec<(&'static str, Study)> {
    let gossip: (&str, &[&str]) =
        ("cluster.config.gossip_interval", &["50ms", "100ms", "200ms", "500ms", "1s", "2s"]);
    let probe: (&str, &[&str]) =
        ("cluster.config.probe_interval", &["500ms", "1s", "2s", "5s", "10s"]);
    let nodes: (&str, &[&str]) =
        ("nodes", &["32", "64", "128", "256", "512", "1024", "2048", "4096"]);
    let preset: (&str, &[&str]) = (
        "preset",
        &[
            "memberlist-lan",
            "memberlist-wan",
            "memberlist-local",
            "serf-lan",
            "serf-wan",
            "consul-lan",
            "consul-wan",
        ],
    );
    let loss: (&str, &[&str]) = ("network.loss", &["0%", "1%", "2%", "5%", "10%"]);
    let mult: (&str, &[&str]) = ("cluster.config.suspicion_mult", &["2", "3", "4", "6"]);
    let pause: (&str, &[&str]) = ("timeline.pause-1.for", &["5s", "30s"]);
    let limits: Limits<'_> =
        &[("detection.all", "p(99) < 20s"), ("false_positives.episodes", "count < 90")];
    let percents: Vec<String> = (0..20).map(|i| format!("{i}%")).collect();
    let percents: Vec<&str> = percents.iter().map(String::as_str).collect();
    let wide: (&str, &[&str]) = ("network.loss", &percents);
    vec![
        ("one", study("zone-partition", &[gossip], 20, limits)),
        ("one-never", study_with_misses("zone-partition", &[nodes], 3, &[])),
        ("two", study_with_misses("zone-partition", &[gossip, probe], 20, limits)),
        ("two-bare", study("zone-partition", &[loss, mult], 5, &[])),
        ("names", study_with_misses("zone-partition", &[preset], 20, limits)),
        ("names-numbers", study("zone-partition", &[preset, gossip], 5, limits)),
        ("three", study_with_misses("zone-partition", &[gossip, probe, mult], 3, limits)),
        ("four", study("zone-partition", &[gossip, mult, pause, loss], 2, limits)),
        ("wide", study_with_misses("zone-partition", &[wide, nodes], 2, &[])),
    ]
}
