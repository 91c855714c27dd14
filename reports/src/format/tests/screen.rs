//! Tests that the terminal summary reports problems and fits a small terminal.

use expect_test::{Expect, expect};
use unicode_width::UnicodeWidthStr;
use wavetank_sim_core::{
    expectation::Tally,
    metrics::{self, METRICS, Metric},
    outcome::{
        Counter, Gauge, Incident, MetricKind, Outcome, PerformedEntry, Problem, Reason, Sample,
    },
    threshold::Threshold,
};

use super::{Format, HOUR, RenderOptions, outcome, render, scenario_info, thresholds};
use crate::{
    answers::{Overview, blame, cases, headline::choose},
    document::Headline,
    report::{Report, ScenarioInfo},
    terminal::Tone,
};

const SECOND: u64 = 1_000_000_000;

/// Builds a false positive that `count` observers hold for `each` seconds each, between `from` and
/// `until`.
fn held(subject: &str, count: u64, from: u64, until: Option<u64>, each: u64) -> Incident {
    Incident {
        metric: "false_positives.episodes".into(),
        subject: subject.into(),
        from: from * SECOND,
        until: until.map(|until| until * SECOND),
        held: each * count * SECOND,
        count,
        observers: (1..=count.min(32)).map(|i| format!("a-{i:02}")).collect(),
        ..Incident::default()
    }
}

fn troubled() -> Report {
    let run = |seed, troubles: Vec<Incident>| Outcome {
        counters: vec![Counter { metric: &metrics::FALSE_POSITIVES, count: troubles.len() as u64 }],
        troubles,
        ..outcome(seed, Some(9 * SECOND), 0)
    };
    let mut many: Vec<Incident> =
        (0..6).map(|i| held("a-09", 1, 30 + i, Some(31 + i), 1)).collect();
    many.push(held("a-17", 63, 22, Some(106), 80));
    many.push(held("a-20", 63, 22, Some(106), 3));
    let runs = vec![run(1, vec![]), run(2, many), run(3, vec![held("a-18", 2, 50, None, 40)])];
    Report::new(scenario_info(), runs, &thresholds(&[("false_positives.episodes", "count == 0")]))
}

/// Returns the summary of one run on one line.
fn summary(run: Outcome, wanted: &[(&str, &str)]) -> String {
    let report = Report::new(scenario_info(), vec![run], &thresholds(wanted));
    unwrapped(&render(&report, Format::Text, &RenderOptions::default()))
}

/// Returns the text on one line, with single spaces.
fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn check(report: &Report, options: &RenderOptions, wanted: &Expect) {
    wanted.assert_eq(&render(report, Format::Text, options));
}

#[test]
fn a_failed_threshold_names_its_worst_seed() {
    let scenario = ["first-crash", "--set", "loss=20%"].map(str::to_owned).to_vec();
    let options = RenderOptions { scenario: Some(scenario), ..RenderOptions::default() };
    check(
        &troubled(),
        &options,
        &expect![[r#"
            two <zones>: memberlist-lan, 64 nodes
            At 5s, crash 1 node. 90s simulated, 3 runs.

            Problems              median  max  runs
              False positives  1 per run    8   2/3  false_positives.episodes
              Worst: a-17: a running node was declared dead at 22s for 84s, seed 2

            Results                      median        max
              Failure detection           9.00s      9.00s  detection.all
              Bandwidth per node  avg 1.00 kB/s  1.10 kB/s  bandwidth.node

            Thresholds
              ✗ false_positives.episodes: count == 0  9 in total (seed 3)

            FAIL: 1 of 1 threshold failed
            Next: wavetank explain first-crash --set loss=20% --seed 3 --about a-18
        "#]],
    );
}

/// Builds a run with these periods. A period without an end lasts until the run ends at 90s.
fn unhealthy(seed: u64, periods: &[(&'static Metric, u64, Option<u64>)]) -> Outcome {
    let mut run = outcome(seed, Some(9 * SECOND), 0);
    for &(metric, from, until) in periods {
        run.add_count(Counter { metric, count: 1 });
        run.problems.push(Problem {
            metric: metric.name.into(),
            subject: "dc1".into(),
            reason: Reason::NoQuorum,
            from: from * SECOND,
            until: until.map(|until| until * SECOND),
            duration: (until.unwrap_or(90) - from) * SECOND,
            deadline: 20 * SECOND,
            count: 2,
            nodes: vec!["a-01".into(), "a-02".into()],
        });
    }
    run.rank_problems();
    run
}

fn with_problems(wanted: &[(&str, &str)]) -> Report {
    let (leader, voters) = (&metrics::LEADER_CHECK, &metrics::VOTERS_CHECK);
    let mut third = unhealthy(3, &[]);
    third.add_count(Counter { metric: &metrics::WAN_FALSE_POSITIVES, count: 4 });
    third.rank_problems();
    let runs = vec![
        unhealthy(1, &[(voters, 10, Some(40)), (leader, 10, Some(80))]),
        unhealthy(2, &[(leader, 45, None)]),
        third,
    ];
    Report::new(scenario_info(), runs, &thresholds(wanted))
}

#[test]
fn problems_come_first_in_order_of_harm() {
    let wanted = [("problems", "count == 0"), ("problems.voters", "count == 0")];
    check(
        &with_problems(&wanted),
        &RenderOptions::default(),
        &expect![[r#"
            two <zones>: memberlist-lan, 64 nodes
            At 5s, crash 1 node. 90s simulated, 3 runs.

            Problems                   median    max  runs
              Leader outage        over 45.0s  70.0s   2/3  problems.leader
              WAN false positives           4          1/3  wan.false_positives
              Voter outage              30.0s          1/3  problems.voters
              Worst: dc1: no quorum (a-01, a-02) at 10s, seed 1

            Results                      median        max
              Failure detection           9.00s      9.00s  detection.all
              False positives              none             false_positives.episodes
              Bandwidth per node  avg 1.00 kB/s  1.10 kB/s  bandwidth.node

            Thresholds
              ✗ problems: count == 0         7 in total (seed 1)
              ✗ problems.voters: count == 0  1 in total (seed 1)

            FAIL: 2 of 2 thresholds failed
            Next: wavetank explain scenario.yaml --seed 1
        "#]],
    );
}

#[test]
fn detailed_formats_show_every_period_with_its_deadline() {
    let (report, options) =
        (with_problems(&[]), RenderOptions { full: true, ..RenderOptions::default() });
    let text = unwrapped(&render(&report, Format::Text, &options));
    let second = "dc1 no quorum a-01, a-02 10s 70s 20s 1";
    assert!(text.contains(second), "{text}");
    let text = render(&report, Format::Markdown, &options);
    assert!(text.contains("| dc1 | no quorum | a-01, a-02 | 10s | 70s | 20s | 1 |"), "{text}");
}

#[test]
fn the_headline_is_the_worst_problem() {
    let Headline { finding, after, basis, tone, .. } = choose(&with_problems(&[]));
    let wanted = "Leader outage in 2 of 3 runs. The worst: 70.0s.";
    assert_eq!(((finding + &after).as_str(), basis.worst, tone), (wanted, Some(1), Tone::Bad));
}

#[test]
fn the_verdict_counts_problems_and_warnings_but_not_symptoms() {
    let symptom = run_with(&[(&metrics::MISSED, 3)], &metrics::DISSEMINATION_T100, Some(SECOND));
    let stuck = run_with(&[], &metrics::DISSEMINATION_T100, None);
    let mut skipped = symptom.clone();
    skipped.unlisted.absent.push("failover".into());
    let problem = unhealthy(1, &[(&metrics::UDP_CHECK, 0, None)]);
    let outage = run_with(&[], &metrics::WRITES_OUTAGE, Some(37 * SECOND));
    let passing = &[("false_positives.episodes", "count == 0")][..];
    for (run, wanted, verdict) in [
        (&symptom, &[][..], "No problems found"),
        (&symptom, passing, "PASS: 1 of 1 threshold met; no problems found"),
        (&problem, passing, "PASS: 1 of 1 threshold met, with 1 problem"),
        (&skipped, &[], "Warning: Did not complete failover: the run ended first"),
        (&skipped, &[], "Finished with 1 warning"),
        (&stuck, &[], "Finished with 1 incomplete update"),
        (&outage, &[], "Finished with a write outage (max 37.0s)"),
    ] {
        let text = summary(run.clone(), wanted);
        assert!(text.contains(verdict), "{text}");
    }
}

/// Builds a run with these counters and a single sample of `metric`.
fn run_with(
    counters: &[(&'static Metric, u64)],
    metric: &'static Metric,
    value: Option<u64>,
) -> Outcome {
    let mut run = outcome(1, Some(9 * SECOND), 0);
    run.counters.extend(counters.iter().map(|&(metric, count)| Counter { metric, count }));
    run.samples = vec![Sample { metric, value, ..run.samples[0].clone() }];
    run
}

#[test]
fn lost_alerts_are_reported_as_a_problem() {
    let counts = [(&metrics::NOTIFICATIONS, 10), (&metrics::NOTIFICATIONS_MISSED, 40)];
    let text = summary(run_with(&counts, &metrics::NOTIFICATIONS_TIME, Some(SECOND)), &[]);
    assert!(text.contains("runs Lost alerts 40 1/1 notifications.missed"), "{text}");
}

#[test]
fn a_fraction_threshold_shows_its_value_as_a_percentage() {
    let counts = [(&metrics::NOTIFICATIONS, 400), (&metrics::NOTIFICATIONS_DUPLICATES, 10)];
    let run = run_with(&counts, &metrics::NOTIFICATIONS_TIME, Some(SECOND));
    let wanted = thresholds(&[("notifications.duplicates", "share < 1%")]);
    let report = Report::new(scenario_info(), vec![run], &wanted);
    assert_eq!(report.thresholds[0].found(), "2.50%");
}

/// Behind a firewall that blocks all inbound traffic, each push/pull sync revives the member.
#[test]
fn flapping_during_a_permanent_partition_is_reported() {
    let mut run = run_with(&[(&metrics::PACKETS_BLOCKED, 9)], &metrics::CONVERGENCE, None);
    run.counters[2] = Counter { metric: &metrics::RESURRECTIONS, count: 8 };
    let text = summary(run, &[]);
    assert!(text.contains(" 8 resurrections"), "{text}");
}

#[test]
fn a_rejoined_member_counts_toward_all_nodes() {
    let mut run = outcome(1, Some(9 * SECOND), 0);
    run.troubles = vec![held("a-02", 62, 40, Some(60), 20)];
    let join = PerformedEntry { action: "join".into(), at: 20 * SECOND, ..run.happened[0].clone() };
    for (back, wanted) in [(None, "by all 62 nodes"), (Some(join), "by 62 nodes")] {
        run.happened.extend(back);
        let report = Report::new(scenario_info(), vec![run.clone()], &[]);
        assert_eq!(cases::find(&report, &metrics::FALSE_POSITIVES)[0].observers(), wanted);
    }
}

#[test]
fn a_failed_count_threshold_blames_no_individual_sample() {
    let wanted = thresholds(&[("detection.all", "count == 2")]);
    let report = Report::new(scenario_info(), vec![outcome(1, Some(9 * SECOND), 0)], &wanted);
    assert_eq!(blame::find(&report, &report.thresholds[0]), blame::Blame::default());
}

#[test]
fn a_run_that_ended_early_fails_in_every_format() {
    let mut run = outcome(1, Some(9 * SECOND), 0);
    let event = "more than 2 messages queued at a node on average".into();
    run.happened.push(PerformedEntry {
        occurrence: event,
        action: "end".into(),
        at: 62 * SECOND,
        nodes: vec![],
        count: 0,
    });
    let wanted = thresholds(&[("false_positives.episodes", "count == 0")]);
    let report = Report::new(scenario_info(), vec![run, outcome(2, None, 0)], &wanted);
    assert!(!report.passed && report.thresholds[0].passed);
    let slim = |run| crate::report::RunWithCurves { run, curves: vec![] }.without_details();
    let slim = report.runs.iter().cloned().map(slim).collect();
    assert_eq!(Report::from_runs(scenario_info(), slim, &wanted).unfinished, report.unfinished);
    let options = RenderOptions::default();
    let text = |format| render(&report, format, &options);
    assert!(text(Format::Junit).contains("errors=\"1\""));
    assert!(
        text(Format::Github).starts_with("::error title=two <zones>%3A incomplete::1 of 2 runs")
    );
    let said = "FAIL: incomplete results: 1 of 2 runs ended early (seed 1 at 62s): more than 2";
    assert!(unwrapped(&text(Format::Text)).contains(said), "{}", text(Format::Text));
}

#[test]
fn the_suggested_threshold_command_uses_the_same_seeds() {
    for (seeds, wanted) in [(1..=9, " --seeds 9"), (7..=9, " --seeds 7..9")] {
        let runs = seeds.map(|seed| outcome(seed, Some(9 * SECOND), 0)).collect();
        let options = RenderOptions { width: 140, ..RenderOptions::default() };
        let text = render(&Report::new(scenario_info(), runs, &[]), Format::Text, &options);
        assert!(text.contains(&format!(": count == 0'{wanted}\n")), "{text}");
    }
}

#[test]
fn a_crash_near_the_end_reports_that_the_run_ended_too_soon() {
    let none = Tally { expected: 9, ..Tally::default() };
    for (tally, wanted) in [
        (Tally { pending: 9, ..none }, "over 2.00s (run ended)"),
        (Tally { pending: 8, missed: 1, ..none }, "never"),
        (Tally { superseded: 9, ..none }, "never"),
    ] {
        let mut run = run_with(&[], &metrics::DETECTION_ALL, None);
        run.samples[0].time = 88 * SECOND;
        run.add_expectations(&metrics::family::DETECTIONS, tally);
        let text = summary(run, &[("detection.all", "max < 1m")]);
        let short = wanted.trim_end_matches(" (run ended)");
        assert!(text.contains(&format!("Failure detection {short} ")), "{text}");
        assert!(text.contains(&format!("max < 1m {wanted} FAIL")), "{text}");
    }
}

#[test]
fn a_state_is_stuck_only_if_its_run_ends_with_an_overdue_problem() {
    let ended = "over 80.0s";
    for (metric, from, until, wanted) in [
        (&metrics::HEAL, 10, None, "never"),
        (&metrics::HEAL, 10, Some(50), ended),
        (&metrics::HEAL, 85, None, ended),
        // "Never" would read as if there had been no outage.
        (&metrics::WRITES_OUTAGE, 10, None, ended),
    ] {
        let mut run = unhealthy(1, &[(&metrics::SPLIT_CHECK, from, until)]);
        run.samples = run_with(&[], metric, None).samples;
        run.samples[0].time = 10 * SECOND;
        let text = summary(run, &[]);
        assert!(text.contains(&format!("{wanted} {}", metric.name)), "{text}");
    }
}

#[test]
fn excused_and_pending_counts_appear_only_in_the_details() {
    let tally = Tally {
        expected: 21,
        met: 6,
        missed: 1,
        pending: 2,
        stopped: 3,
        partitioned: 4,
        superseded: 5,
    };
    let run =
        |seed| Outcome { expectations: [("updates", tally)].into(), ..outcome(seed, None, 0) };
    let report = Report::new(scenario_info(), vec![run(1), run(2)], &[]);
    let options = RenderOptions::default();
    assert!(!render(&report, Format::Text, &options).to_lowercase().contains("excused"));
    let json = render(&report, Format::Json, &options);
    let json: serde_json::Value = serde_json::from_str(&json).expect("the output is valid JSON");
    assert_eq!(json["expectations"]["updates"]["expected"], 42);
    let full = render(&report, Format::Text, &RenderOptions { full: true, ..options });
    assert!(unwrapped(&full).contains("update deliveries 42 12 2 24 4"), "{full}");
}

/// The metrics that list individual incidents.
const TROUBLES: [&str; 7] = [
    "false_positives.episodes",
    "post_partition.records",
    "missed",
    "event.missed",
    "left_as_failed",
    "stuck_leaving",
    "name_conflicts",
];

/// A random number generator for arbitrary reports.
struct Random(u64);

impl Random {
    fn below(&mut self, n: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % n
    }

    fn name(&mut self) -> String {
        const NAMES: [&str; 6] =
            ["a-1", "節点", "with space", "e\u{301}", "\u{1b}[31mred\n", "$(rm)'"];
        let name = NAMES[self.below(6) as usize];
        name.repeat(if self.below(4) == 0 { 40 } else { 1 })
    }

    fn outcome(&mut self, seed: u64) -> Outcome {
        let actions = [
            "crash",
            "update",
            "join",
            "leave",
            "restart",
            "scale",
            "set-tags",
            "end",
            "rotate-key",
        ];
        let mut out =
            Outcome { seed, simulated: 90 * SECOND, exposure: HOUR, ..Outcome::default() };
        for action in actions {
            if self.below(3) > 0 {
                let (event, nodes) = (self.name(), vec![self.name()]);
                out.happened.push(PerformedEntry {
                    occurrence: event,
                    action: action.into(),
                    at: SECOND,
                    nodes,
                    count: 1 + self.below(9),
                });
            }
        }
        for &metric in METRICS.iter() {
            let count = self.below(3) * self.below(1000);
            match metric.kind {
                _ if self.below(4) == 0 => {}
                MetricKind::Counter => out.counters.push(Counter { metric, count }),
                MetricKind::Gauge => out.gauges.push(Gauge {
                    metric,
                    count: 3,
                    sum: count as f64,
                    min: 0.0,
                    max: count as f64,
                }),
                MetricKind::Trend => {
                    for _ in 0..=self.below(12) {
                        let at = self.below(out.happened.len() as u64 + 1) as usize;
                        out.samples.push(Sample {
                            metric,
                            occurrence: out
                                .happened
                                .get(at)
                                .map(|h| h.occurrence.clone())
                                .unwrap_or_default(),
                            subject: self.name(),
                            observer: String::new(),
                            time: SECOND,
                            value: (self.below(9) > 0).then(|| self.below(90 * SECOND)),
                        });
                    }
                }
            }
        }
        for check in METRICS.iter().filter(|metric| metric.is_check()) {
            let period = unhealthy(seed, &[(check, self.below(60), None)]).problems.remove(0);
            let (subject, nodes) = (self.name(), vec![self.name(), self.name()]);
            out.problems.push(Problem { subject, nodes, ..period });
        }
        for _ in 0..self.below(2) * self.below(300) {
            let from = self.below(60) * SECOND;
            out.troubles.push(Incident {
                metric: TROUBLES[self.below(7) as usize].into(),
                subject: self.name(),
                from,
                until: (self.below(3) > 0).then(|| from + self.below(30 * SECOND)),
                held: self.below(900 * SECOND),
                count: 1 + self.below(70),
                observers: vec![self.name(), self.name()],
                ..Incident::default()
            });
        }
        out
    }
}

#[test]
fn hostile_names_hide_no_problem_or_failed_threshold() {
    for seed in 1..=12 {
        let mut random = Random(seed * 0x9E37_79B9);
        let runs = (1..=1 + random.below(12)).map(|seed| random.outcome(seed)).collect();
        let mut wanted = Vec::new();
        for _ in 0..random.below(3) * random.below(21) {
            let metric = &METRICS[random.below(METRICS.len() as u64) as usize];
            let condition = match metric.kind {
                MetricKind::Trend => "p(99.9999999) < 123456789ms",
                MetricKind::Counter => "count == 0",
                MetricKind::Gauge => "avg < 2",
            };
            wanted.extend(Threshold::parse(metric.name, condition));
        }
        let facts = [("nodes", random.below(100).to_string()), ("loss", "20%".into())];
        let facts = facts.map(|(name, value)| (name.to_owned(), value)).into();
        let name = random.name();
        let report = Report::new(ScenarioInfo { name, facts, ..scenario_info() }, runs, &wanted);
        for width in [80, 150] {
            let options = RenderOptions {
                width,
                scenario: Some((0..random.below(9)).map(|_| random.name()).collect()),
                folder: (random.below(2) == 0).then(|| random.name()),
                ..RenderOptions::default()
            };
            let text = render(&report, Format::Text, &options);
            let lines: Vec<&str> = text.lines().collect();
            for row in Overview::of(&report).problems {
                assert!(text.contains(&format!("\n  {}  ", row.label)), "seed {seed}:\n{text}");
            }
            let failed = report.thresholds.iter().filter(|t| !t.passed).count();
            assert_eq!(text.matches("\n  ✗ ").count(), failed, "seed {seed}:\n{text}");
            // A command or a path is useless if it is cut off.
            for line in
                lines.iter().take_while(|l| !l.starts_with("Next:") && !l.starts_with("Report:"))
            {
                assert!(line.width() <= width, "seed {seed}, {} columns: {line}", line.width());
                assert!(!line.contains(char::is_control), "seed {seed}: {line:?}");
            }
        }
    }
}
