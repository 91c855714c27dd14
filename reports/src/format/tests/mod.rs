//! Tests every format on one small, hand-built report. `UPDATE_EXPECT=1` rewrites the inline
//! expected output.

#![expect(clippy::needless_raw_string_hashes, reason = "expect-test generates the hashes")]

use expect_test::expect;
use wavetank_sim_core::{
    metrics,
    outcome::{self, Counter, Curve, Gauge, ObservedStatus, Outcome, Sample, StatusTimeline},
    threshold::Threshold,
};

use super::{Format, RenderOptions, render};
use crate::{
    document::Block,
    report::{Report, ScenarioInfo},
};

mod golden;
mod screen;

const HOUR: u128 = 3_600_000_000_000;

fn sample(metric: &'static metrics::Metric, subject: &str, value: Option<u64>) -> Sample {
    Sample {
        metric,
        occurrence: "crash-1".into(),
        subject: subject.into(),
        observer: String::new(),
        time: 10_000_000_000,
        value,
    }
}

fn outcome(seed: u64, detected: Option<u64>, false_positives: u64) -> Outcome {
    Outcome {
        seed,
        digest: format!("{seed:032x}"),
        effects: 1000 + seed,
        simulated: 90_000_000_000,
        exposure: HOUR * 2,
        happened: vec![outcome::PerformedEntry {
            occurrence: "crash-1".into(),
            action: "crash".into(),
            at: 10_000_000_000,
            nodes: vec![format!("a-{seed:02}")],
            count: 1,
        }],
        samples: vec![
            sample(&metrics::DETECTION_FIRST, "a-0", Some(6_000_000_000 + seed * 250_000_000)),
            sample(&metrics::DETECTION_ALL, "a, \"b\"", detected),
        ],
        counters: vec![
            Counter { metric: &metrics::FALSE_POSITIVES, count: false_positives },
            Counter { metric: &metrics::SUSPICIONS, count: 3 * seed },
            Counter { metric: &metrics::RESURRECTIONS, count: 0 },
            Counter { metric: &metrics::BYTES_SENT, count: 1_000_000 + seed },
        ],
        gauges: vec![Gauge {
            metric: &metrics::BANDWIDTH_NODE,
            count: 4,
            sum: 4000.0 + seed as f64,
            min: 900.5,
            max: 1100.0,
        }],
        curves: vec![Curve {
            curve: "detection",
            occurrence: "crash-1".into(),
            subject: "a-0".into(),
            at: 10_000_000_000,
            members: 63,
            points: vec![
                (0, 0.0),
                (6_200_000_000, 1.0),
                (6_200_000_000, 2.0),
                (6_400_000_000, 63.0),
            ],
        }],
        status_timelines: vec![StatusTimeline {
            occurrence: "crash-1".into(),
            subject: "a-0".into(),
            at: 10_000_000_000,
            observers: vec![(
                "b-1".into(),
                vec![
                    (10_000_000_000, ObservedStatus::Alive),
                    (16_000_000_000, ObservedStatus::Dead),
                ],
            )],
        }],
        troubles: if detected.is_some() {
            vec![]
        } else {
            vec![outcome::Incident {
                metric: "missed".into(),
                occurrence: "crash-1".into(),
                subject: "a-0".into(),
                count: 2,
                observers: vec!["b-1".into(), "b-2".into()],
                ..outcome::Incident::default()
            }]
        },
        ..Outcome::default()
    }
}

fn thresholds(of: &[(&str, &str)]) -> Vec<Threshold> {
    of.iter()
        .map(|(metric, expression)| {
            Threshold::parse(metric, expression).expect("the threshold is valid")
        })
        .collect()
}

fn scenario_info() -> ScenarioInfo {
    ScenarioInfo {
        name: "two <zones>".into(),
        hash: "blake3:ab12".into(),
        description: "One node crashes.".into(),
        facts: [("nodes".into(), "64".into())].into(),
        cluster: "memberlist-lan, 64 nodes".into(),
        events: "At 5s, crash 1 node.".into(),
    }
}

fn report() -> Report {
    let wanted = [
        ("detection.first", "p(99) < 20s"),
        ("detection.all", "max < 30s"),
        ("false_positives.episodes", "count == 0"),
        ("heal", "max < 1m"),
    ];
    let outcomes = vec![
        outcome(2, None, 0),
        outcome(1, Some(9_000_000_000), 0),
        outcome(3, Some(12_000_000_000), 0),
    ];
    // Pin the version so that a release does not change the expected output.
    let version = "0.1.0".into();
    Report { version, ..Report::new(scenario_info(), outcomes, &thresholds(&wanted)) }
}

/// Returns the notes below the Times table.
fn notes(report: &Report) -> Vec<String> {
    let sections = report.document(None).sections;
    let times = sections
        .into_iter()
        .find(|section| section.title == "Times")
        .expect("the report has a Times section");
    let notes = times.blocks.into_iter().find_map(|block| match block {
        Block::Notes(notes) => Some(notes),
        _ => None,
    });
    notes.unwrap_or_default()
}

#[test]
fn github_shows_ten_annotations_and_lists_the_rest() {
    let wanted: Vec<(&str, &str)> = (0..13).map(|_| ("detection.first", "max < 1s")).collect();
    let report = Report::new(scenario_info(), vec![outcome(1, None, 0)], &thresholds(&wanted));
    let text = render(&report, Format::Github, &RenderOptions::default());
    assert_eq!(text.lines().filter(|l| l.starts_with("::error ")).count(), 10);
    assert_eq!(text.lines().filter(|l| l.starts_with("failed: detection.first")).count(), 3);
}

#[test]
fn text_fits_80_columns_and_color_adds_only_escape_codes() {
    let plain = render(&report(), Format::Text, &RenderOptions::default());
    for line in plain.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
    let color =
        render(&report(), Format::Text, &RenderOptions { color: true, ..RenderOptions::default() });
    let mut stripped = String::new();
    for (i, part) in color.split('\u{1b}').enumerate() {
        stripped.push_str(if i == 0 {
            part
        } else {
            part.split_once('m').map_or("", |(_, rest)| rest)
        });
    }
    let trimmed = |s: &str| s.lines().map(str::trim_end).collect::<Vec<_>>().join("\n");
    assert_eq!(trimmed(&stripped), trimmed(&plain));
}

#[test]
fn long_node_lists_are_truncated_and_wrapped() {
    let mut first = outcome(1, None, 0);
    let name = |i: u64| format!("node-with-a-long-name-{i}");
    first.happened[0].nodes = (0..4).map(name).collect();
    first.happened[0].count = 6;
    let mut long = first.happened[0].clone();
    long.occurrence = "rolling-restart-of-the-whole-cluster-from-snapshots".into();
    let text = |of: &[outcome::PerformedEntry]| {
        let outcome = Outcome { happened: of.to_vec(), ..first.clone() };
        let report = Report::new(scenario_info(), vec![outcome], &[]);
        let options = RenderOptions { full: true, ..RenderOptions::default() };
        let text = render(&report, Format::Text, &options);
        let wide = text.lines().filter(|l| l.chars().count() > 80).collect::<Vec<_>>();
        assert!(wide.is_empty(), "{wide:?}");
        let (_, rest) = text.split_once("TIMELINE\n").expect("the report has a timeline");
        rest.split_once("wavetank").expect("the report has a footer").0.to_owned()
    };
    expect![[r#"
        TIMELINE
           time  event    action  nodes
          10.0s  crash-1  crash   node-with-a-long-name-0, node-with-a-long-name-1,
                                  node-with-a-long-name-2, node-with-a-long-name-3 and 2
                                  more

    "#]]
    .assert_eq(&format!("TIMELINE\n{}", text(&first.happened)));
    assert!(text(&[long]).contains("crash\n      node-with-a-long-name-0, "));
}

#[test]
fn missing_query_replies_are_described_as_late_or_missing() {
    let never = |metric| {
        let samples = vec![sample(metric, "a-0", None), sample(metric, "a-0", Some(1))];
        let outcome = Outcome { samples, ..outcome(1, None, 0) };
        let report = Report::new(scenario_info(), vec![outcome], &[]);
        notes(&report)
            .into_iter()
            .find(|n| n.contains("infinite"))
            .expect("a note mentions infinite samples")
    };
    for (metric, why) in [
        (&metrics::QUERY_ACK_TIME, "late or missing"),
        (&metrics::QUERY_RESPONSE_TIME, "late or missing"),
        (&metrics::QUERY_T100, "never completed"),
    ] {
        assert_eq!(never(metric), format!("{}: 1 of 2 {why} (counted as infinite)", metric.name));
    }
}

#[test]
fn a_report_round_trips_through_json() {
    let report = report();
    let text = render(&report, Format::Json, &RenderOptions::default());
    let again = Report::from_json(&text).expect("the report parses");
    assert_eq!(again, report);
    assert_eq!(render(&again, Format::Json, &RenderOptions::default()), text);
    assert_eq!(
        serde_json::to_string(&again).expect("the report serializes"),
        serde_json::to_string(&report).expect("the report serializes")
    );
    let other = text.replacen("wavetank.report/1", "wavetank.report/2", 1);
    let error = Report::from_json(&other).expect_err("the schema is unsupported");
    assert_eq!(
        error,
        "unsupported report schema `wavetank.report/2`; expected `wavetank.report/1`"
    );
}

#[test]
fn each_curve_is_a_separate_openmetrics_series() {
    let mut run = outcome(1, None, 0);
    let first = run.curves[0].clone();
    let other = Curve { subject: "a-1".into(), at: 30_000_000_000, ..first.clone() };
    run.curves = vec![first.clone(), other, first];
    let report = Report::new(scenario_info(), vec![run], &[]);
    let text = render(&report, Format::Openmetrics, &RenderOptions::default());
    let begins = text.lines().filter(|line| line.contains("_over_time{") && line.contains("} 0 "));
    let begins: Vec<&str> = begins
        .map(|line| line.split_once("event=").expect("the series has an event label").1)
        .collect();
    expect![[r#"
        "crash-1",subject="a-0",seed="1"} 0 10.0
        "crash-1",subject="a-1",seed="1"} 0 30.0
        "crash-1",subject="a-0",seed="1",nth="2"} 0 10.0"#]]
    .assert_eq(&begins.join("\n"));
}

/// Combines a run that has enough crashes for its samples to be bucketed with a run that has few.
#[test]
fn bucketed_samples_are_reported_like_individual_samples() {
    let few = outcome(1, Some(9_000_000_000), 0);
    let samples =
        few.samples.iter().filter(|s| s.metric != &metrics::DETECTION_ALL).cloned().collect();
    let values = vec![(8_000_000_000, 1), (9_000_000_000, 9_000), (12_000_000_000, 1)];
    let many = Outcome {
        seed: 2,
        samples,
        histograms: vec![outcome::Histogram {
            metric: &metrics::DETECTION_ALL,
            missing: 2,
            values,
        }],
        unlisted: outcome::Unlisted {
            happened: 8_999,
            troubles: 1,
            curves: vec![("crash-1".into(), 8_988)],
            ..outcome::Unlisted::default()
        },
        ..few.clone()
    };
    let wanted = thresholds(&[("detection.all", "p(99) < 10s"), ("detection.all", "max < 30s")]);
    let report = Report::new(scenario_info(), vec![few, many], &wanted);
    let passed: Vec<bool> = report.thresholds.iter().map(|t| t.passed).collect();
    assert_eq!(passed, [true, false], "two missing samples must fail the maximum");
    let all = report.metric("detection.all");
    assert_eq!((all.count(), all.missing(), all.samples().len()), (9_005, 2, 9_005));
    let csv = render(&report, Format::Csv, &RenderOptions::default());
    let rows: Vec<&str> = csv.lines().filter(|l| l.starts_with("detection.all,2")).collect();
    expect![[r#"
        detection.all,2,,,,90000000000,8000000000,ns,1
        detection.all,2,,,,90000000000,9000000000,ns,9000
        detection.all,2,,,,90000000000,12000000000,ns,1
        detection.all,2,,,,90000000000,,ns,2"#]]
    .assert_eq(&rows.join("\n"));
    let head = csv.lines().next().expect("the CSV has a header").split(',').count();
    assert!(csv.lines().all(|l| l.contains('"') || l.split(',').count() == head), "{csv}");
    let text = render(&report, Format::Json, &RenderOptions::default());
    assert_eq!(Report::from_json(&text).expect("the report parses"), report);
    let notes = notes(&report);
    assert!(
        notes.iter().any(|n| n.starts_with("detection.all: samples are bucketed")),
        "{notes:?}"
    );
}

#[test]
fn format_names_round_trip_and_unknown_names_are_rejected() {
    for (name, format) in Format::ALL {
        assert_eq!(name.parse(), Ok(format));
        assert_eq!(format.to_string(), name);
    }
    let error = "yaml".parse::<Format>().expect_err("the format is unknown");
    let formats = "text, json, markdown, csv, junit, github, openmetrics";
    assert_eq!(error, format!("unknown format `yaml`; expected one of: {formats}"));
}
