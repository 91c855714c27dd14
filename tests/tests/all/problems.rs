//! Every problem and symptom is listed by a run, and a regression in it is reported by a comparison
//! and a sweep.

use wavetank::{
    Scenario,
    compare::{CompareOptions, Comparison},
    reports::{
        Report, ScenarioInfo, answers,
        compare::Condition,
        conditions::{self, Effect, Grade, Guard, Status},
        report::RunWithCurves,
        scorecard,
        study::{Study, StudyPoint},
        terminal::Tone,
    },
};
use wavetank_sim_core::{
    expectation::Tally,
    metrics::{self, METRICS, Metric, Precondition},
    outcome::{
        Counter, Gauge, MetricKind, Outcome, Problem, RealAgent, RealSuspicion, Reason, Sample,
    },
};

const SECOND: u64 = 1_000_000_000;

fn problems() -> impl Iterator<Item = &'static Metric> {
    METRICS.iter().copied().filter(|metric| metric.is_guarded())
}

/// The state of the metric that a test is about.
#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    Absent,
    Good,
    /// A few events, a single missing sample per run, or a high level.
    Bad,
}

/// Returns a report with all counters and gauges, and with the trends of the topic of `subject`.
/// No other metric has a problem.
fn report(subject: &Metric, state: State) -> Report {
    let is_present = |metric: &&&Metric| {
        (**metric != subject || state != State::Absent)
            && (metric.kind != MetricKind::Trend || metric.topic == subject.topic)
    };
    let run = |seed: u64| {
        let suspicion = RealSuspicion { suspected_ns: 0, dead_ns: None, refuted_ns: Some(1) };
        let agent = RealAgent { suspicions: vec![suspicion], ..RealAgent::default() };
        let mut run = Outcome {
            seed,
            digest: format!("{seed} {state:?}"),
            exposure: u128::from(3600 * SECOND),
            real_agents: Some(vec![agent]),
            ..Outcome::default()
        };
        run.add_precondition(Precondition::SeparateClusters, true);
        for &metric in METRICS.iter().filter(is_present) {
            let is_bad = metric == subject && state == State::Bad;
            metric.precondition.inspect(|&needed| run.add_precondition(needed, true));
            for family in metric.families {
                run.add_expectations(family, Tally { expected: 1, met: 1, ..Tally::default() });
            }
            match metric.kind {
                MetricKind::Counter => {
                    let count = match metric {
                        _ if is_bad => 5 + seed % 2,
                        _ if metric.is_guarded() || metric == &metrics::FALSE_POSITIVES_RECORDS => {
                            0
                        }
                        _ => 100,
                    };
                    run.counters.push(Counter { metric, count });
                }
                MetricKind::Gauge => {
                    let mut gauge = Gauge::new(metric);
                    gauge.add(if is_bad { (SECOND + seed) as f64 } else { 0.5 });
                    run.gauges.push(gauge);
                }
                MetricKind::Trend => {
                    let values = [Some(SECOND), Some(SECOND), (!is_bad).then_some(SECOND)];
                    run.samples.extend(values.map(|value| {
                        let (occurrence, subject, observer) = Default::default();
                        Sample { metric, occurrence, subject, observer, time: 0, value }
                    }));
                }
            }
        }
        run
    };
    Report::new(ScenarioInfo::default(), (1..=12).map(run).collect(), &[])
}

fn compare(a: &Report, b: &Report) -> Comparison {
    Comparison::new(a, b, CompareOptions::default())
}

/// Returns the summary of a sweep over two reports.
fn sweep(reports: [&Report; 2]) -> String {
    let point = |(report, value): (&Report, &str)| StudyPoint {
        values: vec![value.to_owned()],
        report: report.clone(),
        passed: None,
    };
    let points = reports.into_iter().zip(["a", "b"]).map(point).collect();
    let statistics = scorecard::statistics(&reports);
    let study = Study {
        title: String::new(),
        keys: vec!["k".to_owned()],
        statistics,
        requested: Vec::new(),
        points,
    };
    study.text(&wavetank::RenderOptions { width: 400, ..Default::default() })
}

/// Asserts that a sweep has a row for a metric that goes wrong in the second report only.
fn assert_sweep_shows(metric: &Metric, reports: [&Report; 2]) {
    let text = sweep(reports);
    let mut rows = text.lines().filter(|line| line.ends_with(&format!(" {}", metric.name)));
    assert!(rows.next().is_some(), "{metric:?}: {text}");
    assert_eq!(text.contains("\nProblems\n"), metric.is_problem(), "{metric:?}: {text}");
    assert_eq!(text.ends_with("has problems: k=b\n"), metric.is_problem(), "{text}");
}

#[test]
fn a_regression_in_any_problem_metric_is_reported() {
    for metric in problems() {
        let (good, bad) = (report(metric, State::Good), report(metric, State::Bad));
        assert!(good.problems().is_empty());
        let problems: Vec<_> = bad.problems().iter().map(|kind| kind.metric).collect();
        assert_eq!(problems, Vec::from_iter(metric.is_problem().then_some(metric)));
        let answers::Overview { problems, results, .. } = answers::Overview::of(&bad);
        let mut rows = problems.iter().chain(&results);
        // The lag of a run in real time is a warning.
        let listed = rows.any(|row| row.metric == metric) || metric == &metrics::REAL_LAG;
        assert!(listed, "{metric:?} is not in the summary");

        let comparison = compare(&good, &bad);
        let mut rows = comparison.rows().into_iter();
        assert!(
            rows.any(|row| row.change().statistic.metric == metric && row.is_regression()),
            "{metric:?}"
        );
        assert!(comparison.summary.contains(metric.noun), "{metric:?}: {}", comparison.summary);
        assert_eq!(comparison.tone, Tone::Bad, "{metric:?}: {}", comparison.summary);

        assert_sweep_shows(metric, [&good, &bad]);
    }
}

#[test]
fn a_problem_is_reported_if_only_one_side_has_its_metric() {
    for metric in [&metrics::WAN_FALSE_POSITIVES, &metrics::KEYS_FAILED, &metrics::WAN_DETECTION] {
        let (without, bad) = (report(metric, State::Absent), report(metric, State::Bad));
        let appeared = compare(&without, &bad);
        assert_eq!(appeared.tone, Tone::Bad, "{}", appeared.summary);
        assert!(appeared.summary.contains("only in B: "), "{}", appeared.summary);
        assert!(appeared.summary.contains(metric.wording().noun), "{}", appeared.summary);

        let text = appeared.text(&wavetank::RenderOptions::default());
        assert_eq!(text.contains("✗ new"), metric.is_problem(), "{text}");

        let vanished = compare(&bad, &without);
        assert_eq!(vanished.tone, Tone::Plain, "{}", vanished.summary);
        assert!(vanished.summary.contains("no data for "), "{}", vanished.summary);

        assert_sweep_shows(metric, [&without, &bad]);
    }
}

/// Returns 12 runs. `periods` gives the length in seconds of each leader outage in a run.
fn outages(periods: impl Fn(u64) -> Vec<u64>) -> Report {
    let metric = &metrics::LEADER_CHECK;
    let period = |seconds: u64| Problem {
        metric: metric.name.to_owned(),
        subject: "dc1".to_owned(),
        reason: Reason::NoQuorum,
        from: 0,
        until: Some(seconds * SECOND),
        duration: seconds * SECOND,
        deadline: SECOND,
        count: 0,
        nodes: Vec::new(),
    };
    let run = |seed| {
        let problems: Vec<Problem> = periods(seed).into_iter().map(period).collect();
        let counters = vec![Counter { metric, count: problems.len() as u64 }];
        let digest = format!("{problems:?}");
        let mut run =
            Outcome { seed, digest, exposure: 1, problems, counters, ..Outcome::default() };
        run.rank_problems();
        run
    };
    Report::new(ScenarioInfo::default(), (1..=12).map(run).collect(), &[])
}

#[test]
fn the_guard_grades_a_problem_by_its_size_and_its_certainty() {
    let usual = outages(|seed| vec![100 + seed; 10]);
    let none = outages(|_| Vec::new());
    for (a, b, wanted, tone) in [
        (&usual, outages(|seed| vec![100 + seed; 3]), Grade::Better, Tone::Good),
        (&usual, outages(|seed| vec![100 + seed; 10]), Grade::Same, Tone::Good),
        (&usual, outages(|seed| vec![100 + seed; 15]), Grade::Worse, Tone::Plain),
        (&usual, outages(|seed| vec![100 + seed; 25]), Grade::Excessive, Tone::Bad),
        (&none, outages(|seed| vec![100; usize::from(seed == 1)]), Grade::Unclear, Tone::Plain),
        (&none, outages(|seed| vec![100; usize::from(seed < 3)]), Grade::Excessive, Tone::Bad),
    ] {
        let guard = Guard { limit: 2.0, exempt: &[] };
        let effects = Effect::all(&conditions::statistics(&[a, &b], &[]), [a, &b], guard);
        assert_eq!((effects[0].grade, Status::of(effects).tone()), (wanted, tone));
    }
}

#[test]
fn a_problem_that_is_new_or_more_frequent_or_longer_is_a_regression() {
    let (none, usual) = (outages(|_| vec![]), outages(|seed| vec![100 + seed; 10]));
    for (a, b, wanted) in [
        (
            &none,
            outages(|seed| vec![30; usize::from(seed == 5)]),
            Some("more leader outages (0 → 1)"),
        ),
        (&usual, outages(|seed| vec![100 + seed; 11]), Some("more leader outages (120 → 132)")),
        (&usual, outages(|seed| vec![104 + seed + seed % 2; 10]), Some("longer leader outages (")),
        (&usual, outages(|seed| vec![113 - seed; 10 + usize::from(seed == 5)]), None),
    ] {
        let conditions = vec![Condition::parse("problems").unwrap()];
        let found = Comparison::new(a, &b, CompareOptions { conditions, ..Default::default() });
        assert_eq!(found.rows()[0].statistic, "problems.leader:count");
        assert_eq!(found.passed, wanted.is_none(), "{}", found.summary);
        let found = compare(a, &b);
        assert_eq!(found.tone == Tone::Bad, wanted.is_some(), "{}", found.summary);
        assert!(
            wanted.is_none_or(|text| found.summary.contains(&format!("B has {text}"))),
            "{}",
            found.summary
        );
        assert!(sweep([a, &b]).contains("\nProblems\n  Leader outage "));
    }
}

#[test]
fn problems_that_never_occurred_get_no_rows_of_their_own() {
    let good = report(&metrics::WAN_FALSE_POSITIVES, State::Good);
    for row in compare(&good, &good).rows() {
        let statistic = row.change().statistic;
        assert!(row.a != Some(0.0) || scorecard::position(&statistic).is_some(), "{statistic}");
    }
}

/// Compares two variants of a scenario as `wavetank compare` does, from runs without details.
fn compare_variants(text: &str, path: &str, values: [&str; 2]) -> Comparison {
    let [a, b] = values.map(|value| {
        let scenario = Scenario::parse(&format!("version: 1\nname: a\nseeds: 8\n{text}")).unwrap();
        let mut report = Report::clone(&scenario.set(path, value).run().unwrap());
        let slim = |run| RunWithCurves { run, curves: Vec::new() }.without_details();
        report.runs = report.runs.into_iter().map(slim).collect();
        report
    });
    compare(&a, &b)
}

const SERVERS: &str = "cluster: {preset: consul-lan, nodes: 3, consul: {servers: 3, writers: 0}}";

#[test]
fn a_skipped_event_is_a_new_problem() {
    let timeline = "[{at: 2s, crash: leader}, {at: 9s, id: b, for: 1s, pause: leader}]";
    let text = format!("duration: 30s\n{SERVERS}\ntimeline: {timeline}");
    let comparison = compare_variants(&text, "timeline.b.at", ["25s", "4s"]);
    assert_eq!(comparison.new_problems, ["1 skipped timeline event"]);
    assert!(comparison.github().contains("compare::only in B: 1 skipped"));
}

#[test]
fn a_single_datacenter_has_no_wan_problem() {
    let text = format!("duration: 1m\n{SERVERS}\ntimeline: [{{at: 2s, crash: node-2}}]");
    let summary = compare_variants(&text, "duration", ["55s", "30s"]).summary;
    assert!(!summary.contains("WAN"), "{summary}");
}

#[test]
fn an_agent_shutdown_is_a_regression() {
    let text = "duration: 1m
cluster: {preset: serf-lan, groups: [{name: a, nodes: 5}, {name: b, nodes: 1, start: stopped}]}
timeline: [{at: 5s, join: {nodes: b-0, name_of: a-3}}]";
    let path = "cluster.config.enable_name_conflict_resolution";
    let summary = compare_variants(text, path, ["false", "true"]).summary;
    assert!(summary.starts_with("B has more agent exits"), "{summary}");
}
