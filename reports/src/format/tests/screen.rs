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
    answers::{self, blame, cases, headline::choose},
    document::Headline,
    plots::PlanFacts,
    report::{ProblemKind, Report, ScenarioInfo},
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

/// Returns the text on one line, with single spaces.
fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn check(report: &Report, options: &RenderOptions, wanted: &Expect) {
    wanted.assert_eq(&render(report, Format::Text, options));
}

#[test]
fn the_worst_cases_are_listed_and_the_rest_are_summarized() {
    let scenario = ["first-crash", "--set", "loss=20%"].map(str::to_owned).to_vec();
    let options = RenderOptions { scenario: Some(scenario), ..RenderOptions::default() };
    check(
        &troubled(),
        &options,
        &expect![[r#"
            two <zones>: 64 nodes, 90s simulated, 3 seeds

            Problems           count  runs  worst
              False positives      9   2/3  over 40s (run ended)  false_positives.episodes
                a-18  by a-01 and a-02  at 50s, unresolved            seed 3
                a-17  by all 63 nodes   at 22s for 84s                seed 2
                a-20  by all 63 nodes   at 22s for 84s (3s per node)  seed 2
                6 more, each on a single node

                                   median     p99     max
              First detection        6.5s    6.7s    6.8s  until one node detects a crash
              Failure detection        9s      9s      9s  until all nodes detect a crash
              False-positive rate  1.5 per node-hour
              Bandwidth            1 kB/s per node

              ✗ false_positives.episodes  count == 0  9  a-18 in seed 3 (+8 more)

            Explain seed 3: wavetank explain first-crash --set loss=20% --seed 3
            Report: add --out DIR for an HTML report, or --full for all metrics
            FAIL: 1 of 1 threshold failed; problem: false positives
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
            two <zones>: 64 nodes, 90s simulated, 3 seeds

            Problems               count  runs  worst
              Leader outage            2   2/3  over 45s (run ended)  problems.leader
                dc1: no quorum (a-01, a-02) at 45s, seed 2
              WAN false positives      4   1/3                        wan.false_positives
                a running server was declared dead, seed 3
              Voter outage             1   1/3  30s                   problems.voters
                dc1: no quorum (a-01, a-02) at 10s, seed 1

                                   median     p99     max
              First detection        6.5s    6.7s    6.8s  until one node detects a crash
              Failure detection        9s      9s      9s  until all nodes detect a crash
              False-positive rate  0 per node-hour (95% CI: at most 71% of runs have any)
              Hidden (use --full): false positives, bandwidth

              ✗ problems         count == 0  7  leader outage in seed 2
              ✗ problems.voters  count == 0  1  no quorum in seed 1

            Explain seed 2: wavetank explain scenario.yaml --seed 2
            Report: add --out DIR for an HTML report, or --full for all metrics
            FAIL: 2 of 2 thresholds failed: problems.voters; worst problem: leader outage
        "#]],
    );
}

#[test]
fn detailed_formats_show_every_period_with_its_deadline() {
    let (report, options) =
        (with_problems(&[]), RenderOptions { full: true, ..RenderOptions::default() });
    let text = unwrapped(&render(&report, Format::Text, &options));
    let second = "dc1: no quorum (a-01, a-02) at 10s for 70s, deadline 20s, seed 1";
    assert!(text.contains(second), "{text}");
    let text = render(&report, Format::Markdown, &options);
    assert!(text.contains("| dc1 | no quorum | a-01, a-02 | 10s | 70s | 20s | 1 |"), "{text}");
}

#[test]
fn the_headline_is_the_worst_problem() {
    let Headline { finding, after, basis, tone, .. } =
        choose(&with_problems(&[]), &PlanFacts::default());
    let wanted = "Leader outage in 2 of 3 runs. Worst case: no quorum, over 45s (run ended).";
    assert_eq!(((finding + &after).as_str(), basis.worst, tone), (wanted, Some(2), Tone::Bad));
}

#[test]
fn the_last_line_names_problems_and_warnings_but_not_symptoms() {
    let symptom = run_with(&[(&metrics::MISSED, 3)], &metrics::DISSEMINATION_T100, None);
    let mut skipped = symptom.clone();
    skipped.unlisted.absent.push("failover".into());
    let problem = unhealthy(1, &[(&metrics::UDP_CHECK, 0, None)]);
    let passing = &[("false_positives.episodes", "count == 0")][..];
    for (run, wanted, last) in [
        (&symptom, &[][..], "DONE: no thresholds set; no problems found"),
        (&symptom, passing, "PASS: 1 of 1 threshold met; no problems found"),
        (&problem, passing, "PASS: 1 of 1 threshold met; problem: UDP outage"),
        (
            &skipped,
            &[],
            "DONE: no thresholds set; no problems found; warning: 1 skipped timeline event",
        ),
    ] {
        let report = Report::new(scenario_info(), vec![run.clone()], &thresholds(wanted));
        let text = render(&report, Format::Text, &RenderOptions::default());
        assert_eq!(text.lines().last(), Some(last), "{text}");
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
    let run = run_with(&counts, &metrics::NOTIFICATIONS_TIME, Some(SECOND));
    let report = Report::new(scenario_info(), vec![run], &[]);
    let text = render(&report, Format::Text, &RenderOptions::default());
    let row = "Lost alerts 40 1/1 notifications.missed an alert group triggered no notification";
    assert!(unwrapped(&text).contains(row), "{text}");
    assert!(text.ends_with("set; problem: lost alerts\n"), "{text}");
}

#[test]
fn lost_direct_messages_have_a_row() {
    let run = run_with(&[(&metrics::DIRECT_MISSED, 1)], &metrics::DIRECT_T100, None);
    let text = render(
        &Report::new(scenario_info(), vec![run], &[]),
        Format::Text,
        &RenderOptions::default(),
    );
    assert!(
        text.contains("Direct message        never   never   never  never arrived\n"),
        "{text}"
    );
    assert!(text.contains("Lost messages        1 ("), "{text}");
}

#[test]
fn an_incomplete_broadcast_is_described_as_not_reaching_all_nodes() {
    let run = run_with(&[], &metrics::BROADCAST_T100, None);
    let text = render(
        &Report::new(scenario_info(), vec![run], &[]),
        Format::Text,
        &RenderOptions::default(),
    );
    assert!(text.contains("  never reached all nodes\n"), "{text}");
}

#[test]
fn a_fraction_threshold_shows_its_value_as_a_percentage() {
    let counts = [(&metrics::NOTIFICATIONS, 400), (&metrics::NOTIFICATIONS_DUPLICATES, 10)];
    let run = run_with(&counts, &metrics::NOTIFICATIONS_TIME, Some(SECOND));
    let wanted = thresholds(&[("notifications.duplicates", "share < 1%")]);
    let report = Report::new(scenario_info(), vec![run], &wanted);
    assert_eq!(report.thresholds[0].found(), "2.50%");
}

#[test]
fn partition_deaths_are_shown_next_to_false_positives() {
    let report = Report::new(
        scenario_info(),
        vec![run_with(&[(&metrics::PARTITION_DEATHS, 3)], &metrics::HEAL, None)],
        &[],
    );
    let text = render(&report, Format::Text, &RenderOptions::default());
    assert!(text.contains("  0 in 2 node-hours (excludes partitioned nodes)\n"), "{text}");
    assert!(text.contains("  Partition deaths     3 ("), "{text}");
}

#[test]
fn a_partition_caused_by_a_config_change_is_pointed_out() {
    let mut run = run_with(&[], &metrics::HEAL, Some(SECOND));
    for (action, is_named) in [("partition", false), ("set-config", true)] {
        run.happened[0].action = action.into();
        let report = Report::new(scenario_info(), vec![run.clone()], &[]);
        let text = render(&report, Format::Text, &RenderOptions::default());
        assert_eq!(
            unwrapped(&text).contains("1 partition caused by a config change"),
            is_named,
            "{text}"
        );
    }
}

#[test]
fn post_partition_false_positives_are_shown_separately() {
    let said = |run: Outcome| {
        let report = Report::new(scenario_info(), vec![run], &[]);
        render(&report, Format::Text, &RenderOptions::default())
    };
    // The suspicion came from a member that was itself partitioned.
    let text = said(run_with(
        &[(&metrics::POST_PARTITION_FALSE_POSITIVES, 2)],
        &metrics::CONVERGENCE,
        Some(SECOND),
    ));
    assert!(text.contains("2 (false positives after a partition or restart)"), "{text}");
    assert!(text.contains("(excludes post-partition cases)"), "{text}");
}

/// Behind a firewall that blocks all inbound traffic, each push/pull sync revives the member.
#[test]
fn flapping_during_a_permanent_partition_is_reported() {
    let mut run = run_with(&[(&metrics::PACKETS_BLOCKED, 9)], &metrics::CONVERGENCE, None);
    run.counters[2] = Counter { metric: &metrics::RESURRECTIONS, count: 8 };
    let report = Report::new(scenario_info(), vec![run], &[]);
    let text = render(&report, Format::Text, &RenderOptions::default());
    let said = "Flapping             8 (a node was marked dead, then alive again)\n";
    assert!(text.contains(said), "{text}");
}

#[test]
fn a_rolling_restart_counts_leaves_and_restarts_separately() {
    let mut run = outcome(1, Some(9 * SECOND), 0);
    run.happened[0].action = "rolling-restart".into();
    let sample = |metric, subject: &str, time, value| Sample {
        metric,
        subject: subject.into(),
        time: time * SECOND,
        value: Some(value * SECOND),
        ..run.samples[0].clone()
    };
    run.samples = vec![
        sample(&metrics::DISSEMINATION_T100, "a-1", 10, 1),
        sample(&metrics::DISSEMINATION_T100, "a-1", 14, 3),
        sample(&metrics::DISSEMINATION_T100, "a-2", 20, 1),
        sample(&metrics::DISSEMINATION_T100, "a-2", 24, 3),
        sample(&metrics::LEAVE_TIME, "a-1", 10, 2),
        sample(&metrics::LEAVE_TIME, "a-2", 20, 2),
    ];
    let report = Report::new(scenario_info(), vec![run], &[]);
    let text = render(&report, Format::Text, &RenderOptions::default());
    assert!(
        text.contains("Restart                  3s      3s      3s  to reach all nodes\n"),
        "{text}"
    );
    assert!(
        text.contains("Leave                    1s      1s      1s  to reach all nodes\n"),
        "{text}"
    );
    assert_eq!(
        render(&report, Format::Markdown, &RenderOptions::default())
            .matches("Based on 2 samples.")
            .count(),
        2
    );
}

/// Three servers learn of each new node immediately, but the new nodes take longer to learn of each
/// other.
#[test]
fn fast_joins_do_not_hide_slow_convergence() {
    let mut run = run_with(&[], &metrics::DISSEMINATION_T100, Some(SECOND / 4));
    run.happened[0].action = "join".into();
    for (after, told) in [(SECOND, false), (16 * SECOND, true)] {
        run.samples.truncate(1);
        let sample =
            Sample { metric: &metrics::CONVERGENCE, value: Some(after), ..run.samples[0].clone() };
        run.samples.push(sample);
        let report = Report::new(scenario_info(), vec![run.clone()], &[]);
        let text = render(&report, Format::Text, &RenderOptions::default());
        let row = format!("Convergence time     {:>5}s", after / SECOND);
        assert!(text.contains(&row), "{text}");
        let headline = choose(&report, &PlanFacts::default());
        assert_eq!(
            headline.before,
            if told { "The cluster converges " } else { "A join reaches all nodes " }
        );
    }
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
fn false_positives_report_how_many_involved_an_impaired_node() {
    let counts =
        [(&metrics::FALSE_POSITIVES_RECORDS, 3), (&metrics::FALSE_POSITIVES_UNIMPAIRED, 1)];
    let run = run_with(&counts, &metrics::DETECTION_ALL, Some(SECOND));
    let text = render(
        &Report::new(scenario_info(), vec![run], &[]),
        Format::Markdown,
        &RenderOptions::default(),
    );
    let said = "2 of 3 records involved a node that was paused, slow, down or had clock skew";
    assert!(text.contains(said), "{text}");
}

#[test]
fn the_headline_uses_only_the_samples_of_its_own_metric() {
    let mut run = outcome(1, Some(9 * SECOND), 0);
    let sample = |metric, occurrence: &str, value| Sample {
        metric,
        occurrence: occurrence.into(),
        value: Some(value),
        ..run.samples[0].clone()
    };
    let crash = vec![sample(&metrics::DETECTION_FIRST, "crash-1", 6 * SECOND)];
    let restarts = [0; 3].map(|value| sample(&metrics::DISSEMINATION_T100, "restart-1", value));
    let update = sample(&metrics::DISSEMINATION_T100, "update-1", 2 * SECOND);
    let changes = restarts.into_iter().chain([update]).collect();
    for action in ["update", "restart"] {
        let (occurrence, action) = (format!("{action}-1"), action.to_owned());
        run.happened.push(PerformedEntry { occurrence, action, ..run.happened[0].clone() });
    }
    for (samples, wanted) in
        [(changes, "An update reaches all nodes in 2s."), (crash, "A crash is detected in 6s.")]
    {
        let report = Report::new(scenario_info(), vec![Outcome { samples, ..run.clone() }], &[]);
        let Headline { before, finding, after, .. } = choose(&report, &PlanFacts::default());
        assert_eq!(before + &finding + &after, wanted);
    }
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
    let said = "1 of 2 runs ended early (seed 1 at 62s): more than 2 messages queued at a node\n  on average\nFAIL: incomplete results\n";
    assert!(text(Format::Text).ends_with(said), "{}", text(Format::Text));
}

#[test]
fn the_verdict_names_each_metric_once_and_counts_the_others() {
    let wanted = [
        ("detection.first", "med < 1s"),
        ("detection.first", "max < 1s"),
        ("detection.all", "max < 1s"),
        ("suspicions", "count == 0"),
        ("bandwidth.node", "avg < 1"),
        ("bytes.sent", "count == 0"),
    ];
    let report =
        Report::new(scenario_info(), vec![outcome(1, Some(9 * SECOND), 0)], &thresholds(&wanted));
    let text = render(&report, Format::Text, &RenderOptions::default());
    assert!(text.ends_with("\nFAIL: 6 of 6 thresholds failed\n"), "{text}");
    let text = render(&report, Format::Markdown, &RenderOptions::default());
    let said = "failed: detection.first, detection.all, suspicions and 2 more metrics";
    assert!(text.contains(said), "{text}");
}

#[test]
fn a_wide_terminal_wraps_less_and_shows_histograms() {
    let runs = (1..=9).map(|seed| outcome(seed, Some((8 + seed * seed / 9) * SECOND), 0)).collect();
    let report = Report::new(scenario_info(), runs, &[]);
    let options = RenderOptions { width: 140, ..RenderOptions::default() };
    check(
        &report,
        &options,
        &expect![[r#"
            two <zones>: 64 nodes, 90s simulated, 9 seeds

                                   median     p99     max
              First detection        7.2s    8.2s    8.2s  until one node detects a crash     6.2s █▄▄▄▄▄▄▄ 8.2s
              Failure detection       10s   16.8s     17s  until all nodes detect a crash     8s █▂ ▂▂ ▂▂ 17s
              False positives      0 in 18 node-hours
              False-positive rate  0 per node-hour (95% CI: at most 34% of runs have any)
              Bandwidth            1 kB/s per node

            Add a threshold: wavetank run scenario.yaml --require 'problems: count == 0' --seeds 9
            Report: add --out DIR for an HTML report, or --full for all metrics
            DONE: no thresholds set; no problems found
        "#]],
    );
}

#[test]
fn the_suggested_threshold_command_uses_the_same_seeds() {
    for (seeds, wanted) in [(1..=1, ""), (1..=9, " --seeds 9"), (7..=9, " --seeds 7..9")] {
        let runs = seeds.map(|seed| outcome(seed, Some(9 * SECOND), 0)).collect();
        let options = RenderOptions { width: 140, ..RenderOptions::default() };
        let text = render(&Report::new(scenario_info(), runs, &[]), Format::Text, &options);
        assert!(text.contains(&format!(": count == 0'{wanted}\n")), "{text}");
    }
}

#[test]
fn a_crash_near_the_end_reports_that_the_run_ended_too_soon() {
    let none = Tally { expected: 9, ..Tally::default() };
    for (tally, too_late) in [
        (Tally { pending: 9, ..none }, true),
        (Tally { pending: 8, missed: 1, ..none }, false),
        (Tally { superseded: 9, ..none }, false),
    ] {
        let mut run = run_with(&[], &metrics::DETECTION_ALL, None);
        run.add_expectations(&metrics::family::DETECTIONS, tally);
        let report = Report::new(scenario_info(), vec![run], &[]);
        let text = render(&report, Format::Text, &RenderOptions::default());
        let said = "n/a n/a n/a unfinished when the run ended";
        assert_eq!(unwrapped(&text).contains(said), too_late, "{text}");
        let Headline { finding, .. } = choose(&report, &PlanFacts::default());
        assert_eq!(finding.starts_with("unfinished"), too_late, "{finding}");
    }
}

#[test]
fn a_state_is_stuck_only_if_its_run_ends_with_a_problem() {
    for (until, wanted) in
        [(None, "never never never never healed"), (Some(50), "n/a n/a n/a unfinished")]
    {
        let mut run = unhealthy(1, &[(&metrics::SPLIT_CHECK, 10, until)]);
        run.samples = run_with(&[], &metrics::HEAL, None).samples;
        let report = Report::new(scenario_info(), vec![run], &[]);
        let text = render(&report, Format::Text, &RenderOptions::default());
        assert!(unwrapped(&text).contains(&format!("Partition recovery {wanted}")), "{text}");
    }
}

#[test]
fn excused_and_pending_counts_appear_in_every_summary() {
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
    let html = report.html(&[], &PlanFacts::default(), None);
    let rendered = [Format::Text, Format::Markdown].map(|format| render(&report, format, &options));
    for text in rendered.iter().chain([&html]).map(|text| unwrapped(text)) {
        assert!(text.contains("deliveries: 6 stopped, 8 partitioned, 10 superseded"), "{text}");
        assert!(text.contains("deliveries: 4 (not yet due at the end)"), "{text}");
    }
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
fn every_problem_and_symptom_is_shown_and_the_worst_problem_is_in_the_verdict() {
    for seed in 1..=50 {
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
        for width in [80, 100, 150, 220] {
            let options = RenderOptions {
                width,
                scenario: Some((0..random.below(9)).map(|_| random.name()).collect()),
                folder: (random.below(2) == 0).then(|| random.name()),
                ..RenderOptions::default()
            };
            let text = render(&report, Format::Text, &options);
            let lines: Vec<&str> = text.lines().collect();
            for answer in answers::all(&report).iter().filter(|answer| answer.concern.is_some()) {
                assert!(
                    text.contains(&format!("\n  {}  ", answer.subject)),
                    "seed {seed}:\n{text}"
                );
            }
            let failed = report.thresholds.iter().filter(|t| !t.passed).count();
            assert_eq!(text.matches("\n  ✗ ").count(), failed, "seed {seed}:\n{text}");
            for line in &lines {
                assert!(line.width() <= width, "seed {seed}, {} columns: {line}", line.width());
                assert!(!line.contains(char::is_control), "seed {seed}: {line:?}");
            }
            assert!(text.contains("\n  False-positive rate  "), "seed {seed}:\n{text}");
            let last = lines.last().expect("the output has a verdict");
            assert!(
                ["PASS: ", "FAIL: ", "DONE: "].iter().any(|s| last.starts_with(s)),
                "seed {seed}: {last}"
            );
            let worst = report.problems().first().map(ProblemKind::name);
            let worst = worst.as_deref().unwrap_or("no problems found");
            assert!(last.contains(worst), "seed {seed}: {last}");
        }
    }
}
