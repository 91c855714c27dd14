use expect_test::expect;
use wavetank_protocol::rng::{Rng, chacha};
use wavetank_sim_core::{
    metrics,
    outcome::{Counter, Gauge, Outcome, PerformedEntry, Sample},
    threshold::Threshold,
};

use super::*;
use crate::{format::RenderOptions, report::ScenarioInfo};

const SECOND: f64 = 1e9;

/// A synthetic run: detection times in seconds (0 means never), the number of false positives, and
/// bandwidth in bytes per second.
#[derive(Clone)]
struct Made {
    detection: Vec<f64>,
    false_positives: u64,
    bandwidth: f64,
}

fn outcome(seed: u64, made: &Made, digest: &str) -> Outcome {
    let sample = |&seconds: &f64| Sample {
        metric: &metrics::DETECTION_ALL,
        occurrence: "crash".into(),
        subject: "a".into(),
        observer: String::new(),
        time: 0,
        value: (seconds > 0.0).then_some((seconds * SECOND) as u64),
    };
    let level = made.bandwidth;
    Outcome {
        seed,
        digest: format!("{digest}{seed}"),
        effects: 0,
        simulated: 60_000_000_000,
        exposure: 3_600_000_000_000,
        happened: vec![],
        samples: made.detection.iter().map(sample).collect(),
        counters: vec![Counter { metric: &metrics::FALSE_POSITIVES, count: made.false_positives }],
        gauges: vec![Gauge {
            metric: &metrics::BANDWIDTH_NODE,
            count: 1,
            sum: level,
            min: level,
            max: level,
        }],
        curves: vec![],
        status_timelines: vec![],
        troubles: vec![],
        ..Outcome::default()
    }
}

/// Builds a report from synthetic runs, with seeds starting at `first`. Runs with the same seed and
/// `digest` have the same history.
fn report(name: &str, first: u64, runs: &[Made], digest: &str) -> Report {
    let outcomes =
        runs.iter().enumerate().map(|(i, m)| outcome(first + i as u64, m, digest)).collect();
    let info =
        ScenarioInfo { name: name.into(), hash: "blake3:0".into(), ..ScenarioInfo::default() };
    let threshold = Threshold::parse("detection.all", "max < 20s").expect("the threshold is valid");
    Report::new(info, outcomes, &[threshold])
}

/// Returns a uniform random number in (0, 1).
fn uniform(rng: &mut impl Rng) -> f64 {
    ((rng.word() >> 11) as f64 + 0.5) / (1_u64 << 53) as f64
}

fn poisson(rng: &mut impl Rng, mean: f64) -> u64 {
    let (mut product, mut count) = (uniform(rng), 0);
    while product > libm::exp(-mean) {
        product *= uniform(rng);
        count += 1;
    }
    count
}

/// Generates runs with correlated, long-tailed samples. `scale` models the effect of the settings.
fn runs(rng: &mut impl Rng, k: usize, scale: f64, mean_events: f64) -> Vec<Made> {
    let one = |_| {
        let of_run = 0.5 + uniform(rng);
        let tail = |rng: &mut _| -libm::log(uniform(rng)) * of_run;
        Made {
            detection: (0..3).map(|_| scale * (5.0 + tail(rng))).collect(),
            false_positives: poisson(rng, mean_events),
            bandwidth: scale * (1000.0 + 100.0 * uniform(rng)),
        }
    };
    (0..k).map(one).collect()
}

fn options(statistics: &[&str]) -> CompareOptions {
    let statistics = statistics.iter().map(|f| Statistic::parse(f).expect(f)).collect();
    CompareOptions { statistics, ..CompareOptions::default() }
}

const STATISTICS: [&str; 6] = [
    "detection.all:med",
    "detection.all:p(99)",
    "detection.all:avg",
    "detection.all:max",
    "false_positives.episodes:rate",
    "bandwidth.node:avg",
];

#[test]
fn the_type_i_error_rate_matches_the_significance_level() {
    const ROUNDS: usize = 400;
    for (k, events) in [(6, 0.3), (9, 2.0)] {
        let mut rng = chacha(7, k as u64);
        let (mut rejected, mut any) = ([0; STATISTICS.len()], 0);
        for _ in 0..ROUNDS {
            let [a, b] = [(); 2].map(|()| report("x", 1, &runs(&mut rng, k, 1.0, events), ""));
            let c = Comparison::new(&a, &b, options(&STATISTICS));
            for (row, count) in c.statistics.iter().zip(&mut rejected) {
                *count += usize::from(row.p_value <= SIGNIFICANCE);
            }
            any += usize::from(c.count(Verdict::Better) + c.count(Verdict::Worse) > 0);
        }
        for (statistic, count) in STATISTICS.iter().zip(rejected) {
            // The expected count is 20, and three standard deviations are 13. Counts and maxima
            // often tie, so their tests reject less often than the significance level allows.
            let tied = statistic.starts_with("false") || statistic.ends_with(":max");
            let least = if tied { 0 } else { 4 };
            assert!((least..=33).contains(&count), "{statistic}, {k} seeds: {count} of {ROUNDS}");
        }
        assert!(any <= 33, "{k} seeds: {any} of {ROUNDS}");
    }
}

#[test]
fn clustered_events_are_not_treated_as_independent() {
    // One run in four has ten events, and the others have none.
    let mut rng = chacha(3, 1);
    let mut rejected = 0;
    for _ in 0..200 {
        let [a, b] = [(); 2].map(|()| {
            let mut runs = runs(&mut rng, 12, 1.0, 0.0);
            for run in &mut runs {
                run.false_positives = if uniform(&mut rng) < 0.25 { 10 } else { 0 };
            }
            report("x", 1, &runs, "")
        });
        let c = Comparison::new(&a, &b, options(&["false_positives.episodes:rate"]));
        rejected += u32::from(c.statistics[0].p_value <= SIGNIFICANCE);
    }
    assert!(rejected <= 20, "{rejected} of 200");
}

#[test]
fn the_summary_claims_no_reduction_factor_for_clustered_events() {
    // Eight of 20 runs have ten events each. B could have rarer but larger bursts.
    let side = |each: u64, digest| {
        let made = |i| Made {
            detection: vec![],
            false_positives: if i < 8 { each } else { 0 },
            bandwidth: 1.0,
        };
        report("x", 1, &(0..20).map(made).collect::<Vec<_>>(), digest)
    };
    let statistics = options(&["false_positives.episodes:rate"]);
    let said = Comparison::new(&side(10, ""), &side(0, "b"), statistics).summary;
    assert!(said == "B has fewer false positives (4/h → 0/h)", "{said}");
}

#[test]
fn the_number_of_additional_seeds_is_shown_as_an_estimate() {
    // The mean is 0.15 with a standard error of 0.082, so (2.8 * 0.082 / 0.15)^2 * 20 = 47 seeds
    // are needed.
    let side = |events: u64, digest| {
        let made =
            |i| Made { detection: vec![], false_positives: u64::from(i < events), bandwidth: 1.0 };
        report("x", 1, &(0..20).map(made).collect::<Vec<_>>(), digest)
    };
    let statistics = options(&["false_positives.episodes:rate"]);
    let c = Comparison::new(&side(0, ""), &side(3, "b"), statistics);
    assert_eq!(words::notes(&c.statistics[0]), "needs about 27 more seeds");
}

#[test]
fn the_summary_claims_only_what_the_data_supports() {
    let side = |deaths: u64, seconds: f64| -> Vec<Made> {
        let one = |i: u64| Made {
            detection: vec![seconds + (i % 3) as f64],
            false_positives: deaths / 10 + u64::from(i < deaths % 10),
            bandwidth: 100.0,
        };
        (0..10).map(one).collect()
    };
    let setting = SettingDifference {
        key: "cluster.config.suspicion_mult".into(),
        a: Some("4".into()),
        b: Some("6".into()),
        from_preset: false,
    };
    let said: Vec<String> = [(70, 10), (12, 2), (6, 5), (0, 0), (8, 0)]
        .into_iter()
        .map(|(a, b)| {
            let options =
                CompareOptions { settings: vec![setting.clone()], ..CompareOptions::default() };
            let (a, b) = (report("x", 1, &side(a, 9.0), ""), report("x", 1, &side(b, 11.0), "b"));
            Comparison::new(&a, &b, options).summary
        })
        .collect();
    expect![[r#"
        B has slower failure detection but fewer false positives
        B has slower failure detection but fewer false positives
        B has slower failure detection but possibly fewer false positives
        B has slower failure detection (10.0s → 12.0s)
        B has slower failure detection but fewer false positives
    "#]]
    .assert_eq(&(said.join("\n") + "\n"));
}

fn verdicts(c: &Comparison) -> Vec<(&str, Verdict)> {
    c.statistics.iter().map(|r| (r.statistic.as_str(), r.verdict)).collect()
}

#[test]
fn a_real_effect_is_detected_with_the_correct_direction() {
    let mut rng = chacha(1, 1);
    let a = report("x", 1, &runs(&mut rng, 20, 1.0, 0.2), "");
    let b = report("x", 1, &runs(&mut rng, 20, 1.3, 3.0), "b");
    let c = Comparison::new(&a, &b, CompareOptions::default());
    let names: Vec<&str> = c.statistics.iter().map(|r| r.statistic.as_str()).collect();
    let usual = [
        "detection.all:med",
        "detection.all:p(99)",
        "detection.all:max",
        "false_positives.episodes:rate",
        "bandwidth.node:avg",
    ];
    assert_eq!(names, usual, "expected the default metrics and the threshold's metric");
    assert_eq!(
        (c.statistics[0].verdict, c.statistics[3].verdict),
        (Verdict::Worse, Verdict::Worse)
    );
    let bandwidth = c.statistics.last().expect("the comparison has a row");
    assert_eq!(
        (bandwidth.statistic.as_str(), bandwidth.verdict),
        ("bandwidth.node:avg", Verdict::Worse)
    );
    let relative = bandwidth.relative.expect("the row has a relative difference");
    assert!((relative - 0.3).abs() < 0.03, "{relative}");
    let turned = Comparison::new(&b, &a, CompareOptions::default());
    assert_eq!(turned.statistics.last().map(|r| r.verdict), Some(Verdict::Better));
    expect![[r#"
        B has more false positives and higher bandwidth
        B has fewer false positives (3.1/h → 0.4/h)
    "#]]
    .assert_eq(&format!("{}\n{}\n", c.summary, turned.summary));
    // Differences below the margin get no verdict.
    let wide =
        CompareOptions { margin: 5.0, ..options(&["detection.all:med", "bandwidth.node:avg"]) };
    let c = Comparison::new(&a, &b, wide);
    assert_eq!(
        verdicts(&c),
        [("detection.all:med", Verdict::None), ("bandwidth.node:avg", Verdict::None)]
    );
    assert!(c.statistics[1].note.contains("below the margin"));
}

#[test]
fn runs_with_equal_digests_are_reported_as_identical() {
    let mut rng = chacha(1, 2);
    let made = runs(&mut rng, 5, 1.0, 0.2);
    let (a, b) = (report("x", 1, &made, "h"), report("x", 1, &made, "h"));
    let c = Comparison::new(&a, &b, options(&STATISTICS));
    assert!(c.identical);
    assert_eq!(c.summary, "no change: all runs are identical");
    assert_eq!(c.count(Verdict::Equal), c.statistics.len());
    // Zone labels change the cross-zone traffic, but not the history.
    let labelled: Vec<Made> =
        made.iter().map(|m| Made { bandwidth: 4.0 * m.bandwidth, ..m.clone() }).collect();
    let c = Comparison::new(&a, &report("x", 1, &labelled, "h"), options(&STATISTICS));
    assert!(c.identical && c.summary.contains("higher bandwidth"), "{}", c.summary);
    // Runs with the same metrics but different histories are equal, not identical.
    let c = Comparison::new(&a, &report("x", 1, &made, "other"), options(&STATISTICS));
    assert!(!c.identical);
    assert_eq!(c.count(Verdict::Equal), c.statistics.len());
}

#[test]
fn common_seeds_are_paired_and_unmatched_seeds_are_skipped() {
    let mut rng = chacha(1, 3);
    let made = runs(&mut rng, 9, 1.0, 0.2);
    let shifted: Vec<Made> =
        made.iter().map(|m| Made { bandwidth: m.bandwidth + 1.0, ..m.clone() }).collect();
    let a = report("x", 1, &made, "");
    let b = report("y", 4, &shifted[3..], "");
    let c = Comparison::new(&a, &b, options(&["bandwidth.node:avg"]));
    assert_eq!(
        (c.seeds.paired, c.seeds.a, c.seeds.left_out_a, c.seeds.left_out_b),
        (true, 6, 3, 0)
    );
    // Each pair differs by 1, while the runs vary by up to 100.
    assert_eq!(c.statistics[0].verdict, Verdict::Worse);
    assert!(c.warnings.iter().any(|w| w == "skipped 3 runs of A with no matching seed in B"));
    assert!(c.warnings.iter().any(|w| w == "different scenarios: x and y"));
    let far = report("x", 100, &shifted, "");
    let c = Comparison::new(&a, &far, options(&["bandwidth.node:avg"]));
    assert!(!c.seeds.paired && c.warnings[0].contains("no seeds in common"));
    assert_eq!(c.statistics[0].verdict, Verdict::None);
    assert_eq!(c.statistics[0].test, "Welch's t");
}

#[test]
fn thresholds_are_evaluated_on_the_compared_runs_only() {
    let made = |seconds: f64| Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 };
    // Only the first run violates `max < 20s`, and B does not have that seed.
    let runs = [made(30.0), made(5.0), made(6.0), made(7.0)];
    let c = Comparison::new(
        &report("x", 1, &runs, ""),
        &report("x", 2, &runs[1..], ""),
        CompareOptions::default(),
    );
    assert_eq!((c.seeds.left_out_a, c.thresholds[0].a, c.thresholds[0].b), (1, true, true));
}

#[test]
fn a_zero_duration_counts_as_faster_rather_than_missing() {
    let made = |seconds: f64| Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 };
    // A tenth of a nanosecond rounds to zero.
    let [a, b] = [10.0, 1e-10].map(|seconds| report("x", 1, &vec![made(seconds); 10], ""));
    for (a, b, said) in [(&a, &b, "faster failure detection"), (&b, &a, "slower failure detection")]
    {
        let c = Comparison::new(a, b, options(&["detection.all:avg"]));
        assert!(c.summary.contains(said), "{}", c.summary);
    }
}

#[test]
fn missing_samples_are_compared_by_rank_and_fraction() {
    let made = |seconds: f64| Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 };
    let a: Vec<Made> = (0..12).map(|i| made(5.0 + f64::from(i))).collect();
    let never: Vec<Made> = (0..12).map(|_| made(0.0)).collect();
    let one: Vec<Made> =
        (0..12).map(|i| made(if i == 3 { 0.0 } else { 4.0 + f64::from(i) })).collect();
    let statistics = ["detection.all:med", "detection.all:avg", "detection.all:max"];
    let c =
        Comparison::new(&report("x", 1, &a, ""), &report("x", 1, &never, ""), options(&statistics));
    for row in &c.statistics {
        assert_eq!((row.verdict, row.b, row.difference), (Verdict::Worse, None, None), "{row:?}");
        assert!(row.note.contains("0 of 12 in A, 12 of 12 in B"), "{}", row.note);
    }
    let back =
        Comparison::new(&report("x", 1, &never, ""), &report("x", 1, &a, ""), options(&statistics));
    assert_eq!(back.count(Verdict::Better), 3);
    // One missing sample in 12 is too few for a verdict on the maximum. All other samples are one
    // second earlier.
    let c =
        Comparison::new(&report("x", 1, &a, ""), &report("x", 1, &one, ""), options(&statistics));
    assert_eq!(c.statistics[2].verdict, Verdict::None);
    assert!(c.statistics.iter().all(|r| r.difference.is_none() == r.b.is_none()));
    let both = Comparison::new(
        &report("x", 1, &never, ""),
        &report("x", 1, &never, "z"),
        options(&statistics),
    );
    assert_eq!(both.count(Verdict::Equal), 3);
}

#[test]
fn zero_counts_bound_the_fraction_of_runs_but_not_the_rate() {
    let made = |n: u64| Made { detection: vec![1.0], false_positives: n, bandwidth: 1.0 };
    let side =
        |counts: &[u64]| report("x", 1, &counts.iter().map(|&n| made(n)).collect::<Vec<_>>(), "");
    let compare = |a: &[u64], b: &[u64]| {
        Comparison::new(&side(a), &side(b), options(&["false_positives.episodes:rate"]))
            .statistics
            .remove(0)
    };
    let zero = compare(&[0; 4], &[0; 4]);
    assert!(zero.note.contains("each in at most 61% of runs"), "{}", zero.note);
    assert_eq!(zero.verdict, Verdict::Equal);
    let few = compare(&[0, 0, 0, 0], &[1, 0, 1, 1]);
    assert_eq!((few.verdict, few.relative), (Verdict::None, None));
    let many = compare(&[0, 1, 1, 1].repeat(5), &[4, 3, 5, 4].repeat(5));
    assert_eq!(many.verdict, Verdict::Worse);
    assert!(many.relative_interval[0].is_some_and(|low| low > 0.0), "{many:?}");
    let none = compare(&[700, 800, 900, 600].repeat(5), &[0; 20]);
    assert_eq!((none.verdict, none.relative_interval), (Verdict::Better, [None, None]));
}

#[test]
fn counts_are_compared_per_run_when_the_run_counts_differ() {
    let side = |first, runs: u64, deaths: u64| {
        let made =
            |i| Made { detection: vec![1.0], false_positives: deaths + i % 3, bandwidth: 1.0 };
        report("x", first, &(0..runs).map(made).collect::<Vec<_>>(), "")
    };
    for (few, many) in [(3, 8), (30, 80)] {
        let (a, b) = (side(1, 60, few), side(100, 12, many));
        let c = Comparison::new(&a, &b, options(&["false_positives.episodes:count"]));
        let row = &c.statistics[0];
        let per_run = [few, many].map(|deaths| Some(deaths as f64 + 1.0));
        assert_eq!((row.verdict, [row.a, row.b]), (Verdict::Worse, per_run), "{row:?}");
    }
}

#[test]
fn fractions_are_compared_as_fractions_rather_than_counts() {
    let side = |late: u64, all: u64| {
        let one = |seed| {
            let made = Made { detection: vec![], false_positives: 0, bandwidth: 1.0 };
            let counters = [(&metrics::SILENCES_LATE, late + seed % 2), (&metrics::SILENCES, all)];
            let counters = counters.map(|(metric, count)| Counter { metric, count }).to_vec();
            Outcome { counters, ..outcome(seed, &made, "") }
        };
        Report::new(ScenarioInfo::default(), (1..=20).map(one).collect(), &[])
    };
    let compare = |a: (u64, u64), b: (u64, u64)| {
        let (a, b) = (side(a.0, a.1), side(b.0, b.1));
        Comparison::new(&a, &b, options(&["silences.late:share"])).statistics.remove(0)
    };
    // B has twice as many late silences out of four times the total.
    for (late, all) in [(2, 100), (50, 100)] {
        let row = compare((late, all), (2 * late, 4 * all));
        assert_eq!((row.verdict, row.unit), (Verdict::Better, "share"), "{row:?}");
        assert!(row.relative.is_some_and(|share| share < -0.4 && share > -0.6), "{row:?}");
    }
}

#[test]
fn more_members_do_not_make_late_silences_look_fewer() {
    // On both sides, 20 or 21 of 100 silences are late, but B has twice as many members.
    let side = |exposure| {
        let one = |seed| {
            let made = Made { detection: vec![], false_positives: 0, bandwidth: 1.0 };
            let counters = [(&metrics::SILENCES_LATE, 20 + seed % 2), (&metrics::SILENCES, 100)];
            let counters = counters.map(|(metric, count)| Counter { metric, count }).to_vec();
            Outcome { counters, exposure, ..outcome(seed, &made, "") }
        };
        let wanted =
            Threshold::parse("silences.late", "share < 10%").expect("the threshold is valid");
        Report::new(ScenarioInfo::default(), (1..=20).map(one).collect(), &[wanted])
    };
    let c = Comparison::new(&side(3_600_000), &side(7_200_000), CompareOptions::default());
    let late = c.statistics.iter().filter(|row| row.statistic.starts_with("silences.late"));
    let late: Vec<_> = late.map(|row| (row.statistic.as_str(), row.difference)).collect();
    assert_eq!(late, [("silences.late:share", Some(0.0))]);
}

#[test]
fn failed_leaves_are_not_normalized_by_cluster_size() {
    // Five leaves fail in each run, but B has twice as many members.
    let side = |exposure| {
        let one = |seed| {
            let made = Made { detection: vec![], false_positives: 0, bandwidth: 1.0 };
            let counters = vec![Counter { metric: &metrics::LEFT_AS_FAILED, count: 5 }];
            Outcome { counters, exposure, ..outcome(seed, &made, "") }
        };
        Report::new(ScenarioInfo::default(), (1..=20).map(one).collect(), &[])
    };
    let c = Comparison::new(&side(3_600_000), &side(7_200_000), CompareOptions::default());
    let leaves = c.statistics.iter().find(|row| row.statistic.starts_with("left_as_failed"));
    assert_eq!(leaves.map(|row| row.difference), Some(Some(0.0)));
}

#[test]
fn a_mean_has_no_verdict_for_one_missing_sample() {
    let side = |seconds: &[f64]| {
        let made = |&d: &f64| Made { detection: vec![d], false_positives: 0, bandwidth: 1.0 };
        report("x", 1, &seconds.iter().map(made).collect::<Vec<_>>(), "")
    };
    let compare = |a: &Report, b: &Report| {
        let row = Comparison::new(a, b, options(&["detection.all:avg"])).statistics.remove(0);
        (row.verdict, row.p_value < SIGNIFICANCE)
    };
    let (slow, fast) = ([9.0; 12], [[5.0; 11].as_slice(), &[0.0]].concat());
    assert_eq!(compare(&side(&slow), &side(&fast)), (Verdict::None, true));
    assert_eq!(compare(&side(&slow), &side(&[0.0; 12])), (Verdict::Worse, true));
}

#[test]
fn inconclusive_metrics_report_the_detectable_effect_and_seeds_needed() {
    let made = |d: f64| Made { detection: vec![d], false_positives: 0, bandwidth: 100.0 + d };
    let a: Vec<Made> = [1.0, 2.0, 3.0, 4.0, 5.0].map(made).to_vec();
    let b: Vec<Made> = [2.0, 2.0, 4.0, 3.0, 6.0].map(made).to_vec();
    let c = Comparison::new(
        &report("x", 1, &a, ""),
        &report("x", 1, &b, ""),
        options(&["bandwidth.node:avg", "detection.all:med"]),
    );
    let row = &c.statistics[0];
    // The differences 1, 0, 1, -1, 1 have a mean of 0.4 and a standard error of 0.4. At level 0.025
    // with 4 degrees of freedom, the t quantiles are 3.495 and 0.941.
    assert!(
        (row.smallest_detectable.expect("the row has a smallest detectable effect")
            - 0.4 * (3.495 + 0.941) / 103.0)
            .abs()
            < 1e-4,
        "{row:?}"
    );
    // Normal approximation: (2.2414 + 0.8416)^2 = 9.505, and 9.505 * 5 seeds rounds up to 48.
    assert_eq!((row.verdict, row.more_seeds), (Verdict::None, Some(43)));
    // A permutation test on five pairs cannot reject, because its minimum p-value is 1/16. A
    // p-value below 0.025 needs seven pairs.
    let row = &c.statistics[1];
    assert_eq!(
        (row.p_value >= 1.0 / 16.0, row.smallest_detectable, row.more_seeds),
        (true, None, Some(2))
    );
}

#[test]
fn a_large_regression_is_named_even_with_too_few_seeds() {
    let side = |seconds: f64| {
        let made = Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 };
        report("x", 1, &vec![made; 5], "")
    };
    let c = Comparison::new(&side(5.0), &side(9.0), options(&["detection.all:med"]));
    assert_eq!(c.summary, "B has possibly slower failure detection (5.00s → 9.00s)");
}

#[test]
fn a_condition_fails_when_the_regression_exceeds_its_margin() {
    let mut rng = chacha(1, 4);
    let a = report("x", 1, &runs(&mut rng, 20, 1.0, 0.2), "");
    let b = report("x", 1, &runs(&mut rng, 20, 1.3, 0.2), "");
    for (text, passed) in [
        ("bandwidth.node", false),
        ("bandwidth.node:avg>10%", false),
        ("bandwidth.node>50%", true),
        ("false_positives.episodes", true),
        ("heal", false),
    ] {
        let condition = Condition::parse(text).expect(text);
        let options = CompareOptions { conditions: vec![condition], ..CompareOptions::default() };
        let c = Comparison::new(&a, &b, options);
        assert_eq!(
            (c.passed, c.conditions[0].passed),
            (passed, passed),
            "{text}: {:?}",
            c.conditions
        );
    }
    let better = CompareOptions {
        conditions: vec![Condition::parse("bandwidth.node").expect("the condition is valid")],
        ..CompareOptions::default()
    };
    assert!(Comparison::new(&b, &a, better).passed);
    for (text, wanted) in [
        ("bandwith.node", "did you mean `bandwidth.node`?"),
        ("bandwidth.node:p99", "bandwidth.node:p99"),
        ("bandwidth.node>2", "such as `2%`"),
        ("bandwidth.node>x%", "such as `2%`"),
    ] {
        let error = Condition::parse(text).expect_err(text);
        assert!(error.contains(wanted), "{error}");
    }
}

#[test]
fn unhealed_partitions_are_a_regression_even_if_the_median_is_finite() {
    let heals = |never: u64, others: f64| {
        let run = |seed: u64| {
            let seconds = if seed <= never { 0.0 } else { others };
            let made = Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 };
            let mut run = outcome(seed, &made, "");
            run.samples[0].metric = &metrics::HEAL;
            run
        };
        Report::new(ScenarioInfo::default(), (1..=40).map(run).collect(), &[])
    };
    let conditions = vec![Condition::parse("heal").expect("the condition is valid")];
    let options = CompareOptions { conditions, ..CompareOptions::default() };
    // In B, the remaining partitions heal as fast as in A, or more slowly.
    for (others, worse) in
        [(10.0, "heal:p(99) regressed"), (30.0, "heal:med, heal:p(99) regressed")]
    {
        let c = Comparison::new(&heals(0, 10.0), &heals(12, others), options.clone());
        assert_eq!(c.conditions[0].why, worse);
        let told = "longer p99 heal time (10.0s → never)";
        assert!(c.summary.contains(told), "{}", c.summary);
    }
}

#[test]
fn a_condition_fails_if_there_are_too_few_seeds_to_test_it() {
    let made = |seconds: f64| Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 };
    let judged = |a: f64, b: f64, seeds: u32| {
        let runs = |first: f64| -> Vec<Made> {
            (0..seeds).map(|seed| made(first + f64::from(seed))).collect()
        };
        let [a, b] = [a, b].map(|first| report("x", 1, &runs(first), ""));
        let conditions =
            vec![Condition::parse("detection.all:med").expect("the condition is valid")];
        let options = CompareOptions { conditions, ..options(&["detection.all:med"]) };
        Comparison::new(&a, &b, options).conditions.remove(0)
    };
    // The minimum p-value is 1/16 for five pairs and 1/32 for six.
    let few = judged(5.0, 50.0, 5);
    assert_eq!(few.why, "too few seeds to compare detection.all:med");
    assert_eq!(judged(5.0, 50.0, 6).why, "detection.all:med regressed");
    assert!(judged(50.0, 5.0, 5).passed && judged(5.0, 5.0, 5).passed);
}

/// Evaluates a condition on the given metric, comparing B with A.
fn judged(statistic: &str, a: &Report, b: &Report) -> ConditionResult {
    let conditions = vec![Condition::parse(statistic).expect("the condition is valid")];
    let options = CompareOptions { conditions, ..options(&[statistic]) };
    Comparison::new(a, b, options).conditions.remove(0)
}

#[test]
fn detection_regressions_need_enough_paired_or_unpaired_seeds() {
    let runs = |seconds: f64, seeds: usize| {
        vec![Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 }; seeds]
    };
    let judged = |a: f64, b: f64, first: u64, seeds: usize| {
        let [a, b] = [report("x", 1, &runs(a, seeds), ""), report("x", first, &runs(b, seeds), "")];
        judged("detection.all:max", &a, &b).why
    };
    let few = "too few seeds to compare detection.all:max";
    // 0 means never. The minimum p-value is 1/16 for five pairs and 1/32 for six.
    assert_eq!(judged(5.0, 0.0, 1, 5), few);
    assert_eq!(judged(5.0, 0.0, 1, 6), "detection.all:max regressed");
    assert_eq!(judged(0.0, 5.0, 1, 5), "");
    // Without common seeds, the minimum p-value is 2/20 for three runs per side and 2/70 for four.
    assert_eq!(judged(5.0, 50.0, 101, 3), few);
    assert_eq!(judged(5.0, 50.0, 101, 4), "detection.all:max regressed");
}

#[test]
fn a_bandwidth_condition_fails_if_runs_ended_early() {
    let runs = |bandwidth: f64| vec![Made { detection: vec![], false_positives: 0, bandwidth }; 8];
    let [a, mut b] = [report("x", 1, &runs(9.0), ""), report("x", 1, &runs(1.0), "b")];
    assert_eq!(judged("bandwidth.node:avg", &a, &b).why, "");
    b.runs[7].happened.push(PerformedEntry {
        occurrence: "more than 5 messages queued".into(),
        action: "end".into(),
        at: 9,
        count: 0,
        nodes: vec![],
    });
    let why = "some runs of B ended early";
    assert_eq!(judged("bandwidth.node:avg", &a, &b).why, why);
}

#[test]
fn every_output_format_is_well_formed() {
    let mut rng = chacha(1, 5);
    let a = report("x", 1, &runs(&mut rng, 12, 1.0, 0.2), "");
    let b = report("x|y", 1, &runs(&mut rng, 12, 1.3, 0.9), "b");
    let command = ["wavetank", "compare", "a.yaml", "b.yaml"].map(str::to_owned).to_vec();
    let c = Comparison::new(
        &a,
        &b,
        CompareOptions {
            labels: ["a.yaml".into(), "b.yaml".into()],
            settings: vec![SettingDifference {
                key: "cluster.config.gossip_nodes".into(),
                a: Some("3".into()),
                b: None,
                from_preset: false,
            }],
            command: command.clone(),
            more_seeds_command: command.clone(),
            conditions: vec![Condition::parse("bandwidth.node").expect("the condition is valid")],
            ..CompareOptions::default()
        },
    );
    let full = RenderOptions { full: true, ..RenderOptions::default() };
    let [short, text] = [&RenderOptions::default(), &full].map(|options| c.text(options));
    for line in short.lines().chain(text.lines()) {
        assert!(line.chars().count() <= 80, "{line}");
    }
    assert!(short.lines().count() <= 25, "{short}");
    assert_eq!(short.lines().last(), text.lines().last());
    assert!(text.contains("cluster.config.gossip_nodes  3  (none)"), "{text}");
    assert!(text.contains("95% CI\n") && !text.contains('\u{1b}'), "{text}");
    let color = RenderOptions { color: true, ..full };
    let colored = c.text(&color);
    assert!(colored.contains("\u{1b}[31m+29%"), "{colored}");
    let json: serde_json::Value =
        serde_json::from_str(&c.json()).expect("the output is valid JSON");
    assert_eq!(json["schema"], SCHEMA);
    assert_eq!(json["statistics"][0]["verdict"], "worse");
    let markdown = c.markdown();
    assert!(markdown.contains("**B has slower failure detection"), "{markdown}");
    assert_eq!(json["summary"], c.summary);
    assert!(
        markdown.contains("x\\|y") && markdown.contains("```sh\nwavetank compare"),
        "{markdown}"
    );
    for table in [c.csv(), c.runs_csv()] {
        let columns = |line: &str| line.split(',').count();
        assert!(table.lines().all(|l| columns(l) == columns(table.lines().next().unwrap_or(""))));
    }
    assert_eq!(c.runs_csv().lines().count(), 1 + c.statistics.len() * 24);
    assert!(c.github().starts_with("::error title=wavetank compare::"));
    let plot = c.plot().expect("the plot exists");
    assert_eq!((plot.name.as_str(), plot.svg.contains("<svg")), ("compare", true));
    assert_eq!(
        c,
        Comparison::new(
            &a,
            &b,
            CompareOptions {
                labels: ["a.yaml".into(), "b.yaml".into()],
                settings: c.settings.clone(),
                more_seeds_command: command.clone(),
                command,
                conditions: vec![
                    Condition::parse("bandwidth.node").expect("the condition is valid")
                ],
                ..CompareOptions::default()
            }
        )
    );
}

#[test]
fn a_convergence_time_that_equals_the_detection_time_has_no_row() {
    let side = |seconds: f64, delay: u64| {
        let run = |seed| {
            let made = Made { detection: vec![seconds], false_positives: 0, bandwidth: 1.0 };
            let mut run = outcome(seed, &made, "");
            let value = run.samples[0].value.map(|ns| ns + delay);
            run.samples.push(Sample {
                metric: &metrics::CONVERGENCE,
                value,
                ..run.samples[0].clone()
            });
            run
        };
        Report::new(ScenarioInfo::default(), (1..=12).map(run).collect(), &[])
    };
    for delay in [0, 3_000_000_000] {
        let c = Comparison::new(&side(5.0, 0), &side(9.0, delay), CompareOptions::default());
        let text = c.text(&RenderOptions::default());
        assert_eq!(text.contains("\n  Convergence time"), delay > 0, "{text}");
    }
}

#[test]
fn one_more_seed_is_singular() {
    assert_eq!(words::more_seeds_phrase(1), "needs about 1 more seed");
}
