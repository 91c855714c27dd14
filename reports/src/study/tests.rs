use expect_test::expect;
use wavetank_sim_core::threshold::Threshold;

use super::{Study, summary::StudySummary};
use crate::{
    format::RenderOptions,
    plots::{self, Plot, tests::assert_legible},
    report::{Report, ScenarioInfo},
};
use synthetic::{studies, study};

mod synthetic;

fn named(name: &str) -> Study {
    studies().into_iter().find(|s| s.0 == name).expect("the study exists").1
}

fn short(study: &Study, width: usize) -> String {
    study.text(&RenderOptions { width, ..RenderOptions::default() })
}

fn full(study: &Study) -> String {
    study.text(&RenderOptions { full: true, ..RenderOptions::default() })
}

fn all_plots() -> Vec<Plot> {
    studies().iter().flat_map(|s| s.1.plots()).collect()
}

#[test]
fn plots_are_legible_and_deterministic() {
    let all = all_plots();
    for plot in &all {
        assert_legible(plot);
        for word in ["NaN", "inf"] {
            assert!(!plot.svg.contains(&format!("=\"{word}")), "{}", plot.name);
        }
    }
    let again = all_plots();
    assert_eq!(all, again);
    assert_eq!(plots::png(&all[0], 1), plots::png(&again[0], 1));
}

#[test]
fn every_sweep_shape_has_the_expected_plots() {
    for (name, study) in studies() {
        let names: Vec<String> = study.plots().into_iter().map(|p| p.name).collect();
        let fields = names.iter().filter(|n| n.ends_with("-field")).count();
        let wanted = match name {
            // Two keys with at least three values each produce a heat map for each of the four
            // metrics.
            "two" | "two-bare" | "names-numbers" | "wide" => 4,
            _ => 0,
        };
        assert_eq!((names.len() - fields, fields), (4, wanted), "{name}: {names:?}");
    }
}

#[test]
fn a_study_without_keys_or_points_still_renders() {
    let mut one = study("alone", &[], 2, &[]);
    assert_eq!(one.points.len(), 1);
    assert!(one.plots().is_empty());
    let text = full(&one);
    assert!(text.contains(" 7.22s ") && !text.contains('*'), "{text}");
    one.points.clear();
    for text in [short(&one, 80), full(&one), one.markdown(), one.json(), one.html(&[])] {
        assert!(text.contains("alone"));
    }
    assert_eq!(one.results_jsonl(), "");
}

#[test]
fn text_fits_the_requested_width_and_notes_omitted_rows() {
    for (name, study) in studies() {
        for width in [80, 132] {
            let text = short(&study, width);
            for line in text.lines() {
                assert!(line.chars().count() <= width, "{name}: {line}");
            }
        }
    }
    let value = "{distribution: uniform, min: 1ms, max: 5ms}";
    let text = short(&study("long", &[("network.latency", &[value, "2ms"])], 1, &[]), 80);
    assert!(text.contains(" [1] ") && text.contains(&format!("\n[1] {value}\n")), "{text}");
    let long = full(&named("four"));
    assert!(long.contains("and 180 more in summary.csv"));
    let keys: Vec<String> =
        (0..4).map(|i| format!("cluster.config.long_name_of_a_setting_{i}")).collect();
    let values = ["1", "2"];
    let keys: Vec<(&str, &[&str])> = keys.iter().map(|k| (k.as_str(), &values[..])).collect();
    let wordy = full(&study("wordy", &keys, 1, &[]));
    assert!(
        wordy.contains("  #15: long_name_of_a_setting_0 2, long_name_of_a_setting_1 2,"),
        "{wordy}"
    );
    assert!(wordy.contains("\n  #15  "));
}

#[test]
fn a_small_sweep_renders_the_expected_text() {
    let keys: &[(&str, &[&str])] = &[("cluster.config.gossip_interval", &["200ms", "1s", "5s"])];
    let limits = [("detection.all", "p(99) < 12s"), ("false_positives.episodes", "count < 4")];
    expect![[r#"
        zone-partition: 5 runs each

        Settings
          gossip_interval                          200ms       1s       5s

        Problems
          False-positive rate                      1.9/h  0.625/h  0.375/h

        Results
          Dissemination to 99.9%, median           157ms    3.08s    13.3s
          Bandwidth per node                   1.69 kB/s  627 B/s  385 B/s

        Thresholds
          detection.all: p(99) < 12s             ✓ 2.68s  ✓ 7.24s  ✓ 11.8s
          false_positives.episodes: count < 4       ✗ 15      ✗ 5      ✓ 3

        Times are medians unless noted. Fractions cover all runs. /h is per node-hour.
        Passed with low confidence. Use --seeds 368 to confirm.

        1 of 3 combinations passes (1 with problems): gossip_interval=5s
    "#]]
    .assert_eq(&short(&study("zone-partition", keys, 5, &limits), 80));
}

#[test]
fn requested_metrics_replace_the_other_results() {
    let limits = [("dissemination.t999", "med < 1ms")];
    let mut study = study("requested", &[("nodes", &["8", "16"])], 2, &limits);
    study.requested = vec![study.statistics[1]];
    let text = short(&study, 80);
    assert!(text.contains("Dissemination to 99.9%") && !text.contains("Bandwidth"), "{text}");
    assert!(text.contains("more metrics: --full") && full(&study).contains("Bandwidth"), "{text}");
    assert!(text.ends_with("pass: all fail dissemination.t999: med < 1ms\n"), "{text}");
}

#[test]
fn the_conclusion_names_exactly_the_combinations_that_pass() {
    let keys: &[(&str, &[&str])] = &[("leave", &["true", "false"]), ("down", &["5s", "15s", "1m"])];
    let mut study = study("restart", keys, 1, &[]);
    for point in &mut study.points {
        point.report = Report::from_runs(ScenarioInfo::default(), Vec::new(), &[]);
    }
    for (passing, wanted) in [
        (&[3, 4][..], "2 of 6 combinations pass: leave=false with down=5s or 15s"),
        (&[0, 3], "2 of 6 combinations pass: down=5s"),
        (&[0, 4], "2 of 6 combinations pass"),
        (&[], "0 of 6 combinations pass"),
        (&[0, 1, 2, 3, 4, 5], "PASS: 6 of 6 combinations pass"),
    ] {
        for (i, point) in study.points.iter_mut().enumerate() {
            point.passed = Some(passing.contains(&i));
        }
        assert_eq!(short(&study, 80).lines().last(), Some(wanted));
    }
}

#[test]
fn a_point_that_fails_a_threshold_is_not_best_if_another_passes() {
    for (name, study) in studies() {
        let summary = StudySummary::new(&study);
        let passes = study.points.iter().any(|p| p.passed == Some(true));
        for (best, statistic) in summary.best.iter().zip(&study.statistics) {
            for &i in best {
                assert!(!passes || study.points[i].passed == Some(true), "{name}: {statistic}");
                assert!(statistic.value(&study.points[i].report).is_some_and(f64::is_finite));
            }
        }
    }
}

#[test]
fn equal_points_have_no_best() {
    let mut study = named("names");
    let report = study.points[0].report.clone();
    for point in &mut study.points {
        point.report = report.clone();
        point.passed = Some(true);
    }
    let summary = StudySummary::new(&study);
    assert!(summary.best.iter().all(Vec::is_empty));
}

/// Counts the fields in a CSV line that has no quotes.
fn fields(line: &str) -> usize {
    line.split(',').count()
}

#[test]
fn output_files_contain_every_result_once() {
    let study = named("two");
    let csv = study.results_csv();
    let jsonl = study.results_jsonl();
    let head = csv.lines().next().expect("the output has a header");
    assert_eq!(
        head,
        "point,cluster.config.gossip_interval,cluster.config.probe_interval,seed,metric,event,subject,\
         observer,time_ns,value,unit"
    );
    assert!(csv.lines().all(|l| fields(l) == fields(head)));
    // Each of the 20 seeds has three samples, one counter and one gauge.
    assert_eq!(csv.lines().count(), 1 + 30 * 20 * 5);
    assert_eq!(jsonl.lines().count(), 30 * 20 * 5);
    let missing =
        csv.lines().filter(|l| l.contains("detection.all") && l.ends_with(",,ns")).count();
    let mut nulls = 0;
    for line in jsonl.lines() {
        let row: serde_json::Value =
            serde_json::from_str(line).expect("each line is a JSON object");
        nulls += usize::from(row["value"].is_null());
    }
    assert!(missing > 0);
    assert_eq!(missing, nulls);
    let summary = study.summary_csv();
    let head = summary.lines().next().expect("the output has a header");
    assert!(summary.lines().all(|l| fields(l) == fields(head)));
    // Each of the two trends has ten statistics. The counter and the gauge have three each.
    assert_eq!(summary.lines().count(), 1 + 30 * (2 * 10 + 3 + 3));
    assert!(
        summary.contains("\n29,2s,10s,20,detection.all,trend,max,,,,ns\n"),
        "an infinite value must be an empty field"
    );
}

#[test]
fn values_with_commas_are_quoted() {
    let mut study = named("one");
    study.points[0].values[0] = "{normal, \"x\"}".into();
    let wanted = "\n0,\"{normal, \"\"x\"\"}\",";
    assert!(study.results_csv().contains(wanted) && study.summary_csv().contains(wanted));
}

#[test]
fn json_has_a_schema_and_distinguishes_never_from_no_data() {
    let study = named("names");
    let json: serde_json::Value =
        serde_json::from_str(&study.json()).expect("the output is valid JSON");
    assert_eq!(json["schema"], super::SCHEMA);
    let last = &json["points"][6];
    assert_eq!(last["settings"]["preset"], "consul-wan");
    let statistic = &last["statistics"]["detection.all:p(99)"];
    assert!(
        statistic["value"].is_null() && statistic["never"] == true && statistic["passed"] == false
    );
    assert_eq!(json["statistics"]["bandwidth.node:avg"]["best"], serde_json::json!([3]));
    assert_eq!(json["points"].as_array().map(Vec::len), Some(7));
}

#[test]
fn markdown_fits_in_a_github_comment() {
    for (name, study) in studies() {
        let text = study.markdown();
        assert!(text.chars().count() <= 65_535, "{name}");
        let bars = |l: &str| l.replace("\\|", "").matches('|').count();
        let rows: Vec<usize> = text
            .lines()
            .skip_while(|l| *l != "### Points")
            .take_while(|l| *l != "### Effect of each setting")
            .filter(|l| l.starts_with('|'))
            .map(bars)
            .collect();
        assert!(rows.len() > 2 && rows.iter().all(|n| *n == rows[0]), "{name}: {rows:?}");
    }
}

#[test]
fn the_html_report_is_self_contained_and_escapes_names() {
    let mut study = named("two");
    study.title = "</script><script>alert(1)</script>".into();
    study.points[0].values[0] = "<b title=\"".into();
    let plots = study.plots();
    let page = study.html(&plots);
    for reference in
        ["src=", "href=\"http", "url(", "@import", "fetch(", "<script>alert", "<b title"]
    {
        assert!(!page.contains(reference), "{reference}");
    }
    assert_eq!(page.matches("<figure").count(), plots.len());
    assert!(page.matches("<tr>").count() > 31);
    assert_eq!(page, study.html(&plots));
}

#[test]
fn a_statistic_shows_only_the_limits_with_the_same_aggregation() {
    let mut study = named("one");
    let thresholds = [("detection.all", "max < 20s"), ("detection.all", "p(99) < 15s")];
    let thresholds: Vec<Threshold> = thresholds
        .iter()
        .map(|(m, e)| Threshold::parse(m, e).expect("the threshold is valid"))
        .collect();
    for point in &mut study.points {
        let runs = std::mem::take(&mut point.report.runs);
        point.report = Report::from_runs(ScenarioInfo::default(), runs, &thresholds);
    }
    let limits = StudySummary::new(&study).limits(&study.statistics[0]);
    assert_eq!(limits, [(15e9, "p(99) < 15s".to_owned())]);
}
