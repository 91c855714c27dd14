//! Runs are deterministic, and a failure prints the command that reproduces it.

use std::{
    fs,
    panic::catch_unwind,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

use wavetank::{
    Format, Options, Progress, RenderOptions, Scenario, reports::plots::PlanFacts,
    sim_core::cluster::Simulation,
};

const SMALL: &str = "version: 1
name: small
seeds: 5
duration: 30s
cluster: {preset: memberlist-local, nodes: 8}
timeline:
  - {at: 2s, crash: {nodes: {pick: 1}}}
thresholds:
  detection.all:
    - \"max < 25s\"
    - \"min > 1s\"
  false_positives.episodes: [\"count == 0\"]
";

fn small() -> Scenario {
    Scenario::parse(SMALL).expect("a scenario")
}

#[test]
fn the_number_of_threads_changes_nothing() {
    let json = |threads| {
        let report = small().run_with(Options { threads, ..Options::default() }).expect("a report");
        report.render(Format::Json, &RenderOptions::default())
    };
    let one = json(1);
    assert_eq!(one, json(2));
    assert_eq!(one, json(7));
}

/// The timeout is 4s for the three initial nodes, and 16s to 96s for 100 nodes with the new
/// settings.
#[test]
fn the_plotted_suspicion_range_covers_growth_and_config_changes() {
    let text = "version: 1
name: grows
duration: 60s
cluster: {groups: [{name: a, nodes: 3}, {name: b, nodes: 97, start: stopped}]}
timeline:
  - {at: 10s, scale: {group: b, to: 97}}
  - {at: 30s, set-config: {nodes: all, config: {suspicion_mult: 8}, by: live}}
";
    let plan = Scenario::parse(text).expect("a scenario").check().expect("a plan").plan;
    let seconds = |ns: u64| ns / 1_000_000_000;
    let range =
        PlanFacts::from_plan(&plan).suspicion.map(|(min, max)| (seconds(min), seconds(max)));
    assert_eq!(range, Some((4, 96)));
}

#[test]
fn watching_a_run_does_not_change_it() {
    let report = small().run().expect("a report");
    for run in &report.runs {
        let outcome =
            Simulation::run(&small().seed(run.seed).check().expect("valid").plan, run.seed);
        assert_eq!(outcome.digest, run.digest, "seed {}", run.seed);
    }
}

#[test]
fn progress_is_reported_and_stopping_keeps_finished_runs() {
    let stop = AtomicBool::new(false);
    let show = |p: Progress| {
        assert!(p.simulated <= p.total && p.finished <= p.runs);
        if p.finished == 3 {
            stop.store(true, Ordering::Relaxed);
        }
    };
    let options =
        Options { threads: 1, progress: Some(&show), stop: Some(&stop), ..Options::default() };
    let report = small().run_with(options).expect("a report");
    let seeds: Vec<u64> = report.runs.iter().map(|r| r.seed).collect();
    assert_eq!(seeds, [1, 2, 3]);
    let text = report.render(Format::Text, &RenderOptions::default());
    assert!(text.contains("incomplete results: 2 of 5 runs did not finish"), "{text}");
}

/// The loss model ends up in a permanent burst: of delivered packets in the first case, and of lost
/// packets in the second.
#[test]
fn the_reported_loss_is_the_steady_state_loss() {
    for (keys, said) in [("p31: 25%, p32: 25%, p23: 0%", None), ("p31: 0%", Some("100%"))] {
        let loss = format!("{{model: four-state, p13: 50%, {keys}}}");
        let report = small().set("network.loss", loss).seed(1).run().expect("a report");
        assert_eq!(report.scenario.facts.get("loss").map(String::as_str), said, "{keys}");
    }
}

#[test]
fn means_weight_each_member_by_its_uptime() {
    let text = "{version: 1, name: few, duration: 30s, cluster: {nodes: 9}, timeline: [\
                {at: 1s, crash: {nodes: {pick: 6}}}]}";
    let report = Scenario::parse(text).expect("a scenario").run().expect("a report");
    let sent = ["bytes.sent", "stream.bytes.sent"].map(|name| report.metric(name).rate());
    let mean = report.metric("bandwidth.node").mean().expect("a mean");
    assert!((mean * 3600.0 / (sent[0] + sent[1]) - 1.0).abs() < 1e-9, "{mean} {sent:?}");
}

/// TCP still works, so the node stays a member and gets the update late, by push/pull sync.
#[test]
fn dissemination_includes_a_node_whose_udp_is_blocked() {
    let text = "{version: 1, name: deaf, duration: 40s, cluster: {nodes: 9}, timeline: [\
                {at: 5s, for: 20s, block: {nodes: node-1}}, \
                {at: 10s, update: {nodes: node-2, meta_bytes: 9}}]}";
    let report = Scenario::parse(text).expect("a scenario").run().expect("a report");
    report.assert("dissemination.t50", "max < 1s");
    report.assert("dissemination.t100", "min > 5s");
    assert_eq!(report.metric("heal").count(), 0);
}

#[test]
fn a_failed_assertion_prints_scenario_and_command() {
    let report =
        small().set("thresholds.detection.all", "[\"max < 1ms\"]").run().expect("a report");
    let panic = catch_unwind(|| report.assert_passed()).expect_err("a failed threshold");
    let text = panic.downcast_ref::<String>().expect("a message");
    for part in
        ["`small`: 1 of 2", "max < 1ms", "wavetank run small.yaml --seed 1", "gossip_interval:"]
    {
        assert!(text.contains(part), "{part} in {text}");
    }
    let file = text.split_once("\n\n").expect("the file").1;
    let again = Scenario::parse(file).expect("what was printed").seed(1).run().expect("a report");
    assert!(!again.passed());
    assert_eq!(again.runs[0].digest, report.runs[0].digest);
}

#[test]
fn runs_that_ended_early_do_not_pass() {
    let text = "{version: 1, name: queues, duration: 9s, most_queued: 1, cluster: {nodes: 20}, \
                timeline: [{at: 1s, update: {nodes: all, meta_bytes: 9}}]}";
    let report = Scenario::parse(text).expect("a scenario").run().expect("a report");
    let panic = catch_unwind(|| report.assert_passed()).expect_err("an unfinished run");
    let text = panic.downcast_ref::<String>().expect("a message");
    assert!(text.contains(&format!("incomplete: {}", report.unfinished[0])), "{text}");
}

#[test]
fn a_written_scenario_includes_its_tables() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let text = format!("{SMALL}network: {{latency: {{file: rtt.txt}}}}\n");
    fs::write(folder.join("rtt.txt"), "50% 1ms\n100% 2ms\n").expect("a table");
    fs::write(folder.join("with-table.yaml"), text).expect("a scenario");
    let named = Scenario::load(folder.join("with-table.yaml")).expect("a scenario");
    let alone = Scenario::parse(&named.file()).expect("a scenario without files");
    assert_eq!(alone.check().expect("a plan").hash, named.check().expect("a plan").hash);
}

#[test]
fn invalid_overrides_report_an_error_with_a_suggestion() {
    let error = |s: Scenario| s.run().expect_err("an error").to_string();
    assert!(
        error(small().set("cluster.config.gosip_nodes", 2)).contains("did you mean `gossip_nodes`")
    );
    assert!(error(small().set("duration", "soon")).contains("--set"));
    let unknown = Scenario::builtin("zone-partitionn").expect_err("an error").to_string();
    assert!(unknown.contains("did you mean `zone-partition`"), "{unknown}");
    let report = small().nodes(4).seeds(7..9).run().expect("a report");
    assert_eq!(report.runs.iter().map(|r| r.seed).collect::<Vec<_>>(), [7, 8]);
}

#[test]
fn thresholds_map_to_their_source_lines() {
    let checked = small().check().expect("a plan");
    assert_eq!(small().threshold_lines(&checked.thresholds), [10, 11, 12]);
    let builtin = Scenario::builtin("zone-partition").expect("a scenario");
    let lines = builtin.threshold_lines(&builtin.check().expect("a plan").thresholds);
    let text: Vec<&str> = builtin.text().lines().collect();
    assert!(lines.iter().all(|&l| l > 0 && text[l as usize - 1].contains('"')), "{lines:?}");
}

#[test]
fn a_threshold_line_does_not_match_a_longer_metric_name() {
    let (head, _) = SMALL.split_once("thresholds:").expect("its thresholds");
    let text = format!(
        "{head}thresholds:\n  false_positives.records.unimpaired: [\"count == 0\"]\n  \
         false_positives.records: [\"count == 0\"]\n"
    );
    let scenario = Scenario::parse(&text).expect("a scenario");
    let thresholds = scenario.check().expect("a plan").thresholds;
    assert_eq!(scenario.threshold_lines(&thresholds), [9, 10]);
}
