//! Tests of `wavetank tune`: its answer, including after an interrupt.

use std::process::Command;

use serde_json::Value;

use crate::{Shell, assert_fits, ownership::wait, sweep::kept};

/// A search whose best value lies beyond its range.
const SEARCH: &str = "tune --preset memberlist-lan --nodes 8 --vary probe_interval=900ms,1s,1250ms \
                      --require detection.all:max<60s --runs 40 --conditions normal --quiet";

/// Collapses all whitespace into single spaces.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_answer_is_the_same_in_every_format() {
    let shell = Shell::new();
    let done = shell.run(&format!("{SEARCH} --goal bandwidth.node:avg --out t"));
    assert_eq!(done.code, 0, "{}", done.err);
    assert_fits(&done.out);
    let said = one_line(&done.out);
    let json: Value = serde_json::from_str(&shell.read("t/answer.json")).expect("JSON");
    let summary = json["summary"].as_str().expect("a sentence");
    assert!(summary.starts_with("use probe_interval 1250ms"), "{summary}");
    assert!(said.ends_with(&format!("{} Report: t/answer.html", &summary[1..])), "{said}");
    assert!(said.contains("Skipped probe_interval 900ms: "), "{said}");
    assert!(said.contains("Conditions: normal"), "{said}");
    assert!(said.contains("Bandwidth") && said.contains("Failure detection"), "{said}");
    let html = summary[1..].replace('<', "&lt;");
    assert!(shell.read("t/answer.md").contains(&html.replace('_', "\\_")));
    assert!(shell.read("t/answer.html").contains(&html));
    // The configuration has the command and the old value as comments.
    let file = shell.read("t/configuration.go");
    assert!(file.contains("\n// wavetank tune --preset ") && !file.contains("--out"), "{file}");
    assert!(file.contains("conf.ProbeInterval = 1250 * time.Millisecond // was 1s"), "{file}");
}

#[test]
fn settings_with_a_new_problem_never_get_a_check_mark() {
    let shell = Shell::new();
    let scenario = "version: 1\nname: gc\nduration: 60s\n\
                    cluster: {nodes: 6, config: {suspicion_mult: 16, retransmit_mult: 9}}\n\
                    timeline: [{at: 1s, for: 8s, pause: node-2}, {at: 20s, crash: node-1}]\n";
    shell.write("gc.yaml", scenario);
    let search = "tune gc.yaml --conditions none --vary suspicion_mult=4,16 \
                  --goal detection.all:med --seeds 4 --quiet";
    for (options, wanted) in [
        ("", "PASS: keep the current settings"),
        ("--max-regression off", "Use suspicion_mult 4; remaining problem: false positives"),
    ] {
        let done = shell.run(&format!("{search} {options}"));
        assert!(one_line(&done.out).contains(wanted), "{}{}", done.out, done.err);
    }
}

#[test]
fn widen_replaces_the_range_of_a_searched_setting_only() {
    let shell = Shell::new();
    let wider = "--goal bandwidth.node:avg --widen probe_interval=1s,1500ms --format json";
    let json: Value =
        serde_json::from_str(&shell.run(&format!("{SEARCH} {wider}")).out).expect("JSON");
    assert_eq!(json["settings"]["cluster.config.probe_interval"], "1500ms", "{json}");
    let other = shell.run(&format!("{SEARCH} --widen gossip_nodes=1..9"));
    assert!(other.code == 2 && other.err.contains("add it with --vary"), "{}", other.err);
}

#[test]
fn a_preset_needs_no_other_options_and_a_setting_needs_no_range() {
    let shell = Shell::new();
    let done = shell.run(
        "tune --preset consul-lan --nodes 12 --vary gossip_interval --conditions normal --out t",
    );
    assert_eq!(done.code, 0, "{}", done.err);
    for text in ["current", "Configuration: faster", "gossip_lan {", "Dissemination", "Bandwidth"] {
        assert!(done.out.contains(text), "{text}: {}", done.out);
    }
    assert!(shell.read("t/plots/dissemination.svg").contains("faster"));
}

#[test]
fn an_interrupted_search_prints_the_best_settings_so_far() {
    let shell = Shell::new();
    // Proving that events are so rare takes too many fresh runs to finish.
    let search = "tune small.yaml --conditions none --vary suspicion_mult=3..6 \
                  --vary probe_interval=1s..2s --seeds 8 \
                  --fp-rate 0.0005 --jobs 1 --out t";
    for signal in ["-INT", "-TERM"] {
        let mut child = shell.command(search).spawn().expect("the binary");
        let before = kept(&shell.folder.join("t"));
        wait(&mut child, || kept(&shell.folder.join("t")) > before + 100);
        let pid = child.id().to_string();
        assert!(Command::new("kill").args([signal, &pid]).status().expect("kill").success());
        let done = child.wait_with_output().expect("its output");
        let [out, err] =
            [done.stdout, done.stderr].map(|text| String::from_utf8(text).expect("UTF-8"));
        assert_eq!(done.status.code(), Some(130), "{err}");
        assert!(
            one_line(&err).contains("finished runs are saved in t; rerun the command to resume"),
            "{err}"
        );
        assert_fits(&out);
        let said = one_line(&out);
        assert!(said.contains("Interrupted; the table shows the best settings so far"), "{said}");
    }
}

/// A cluster in which broadcasts queue up whenever members crash.
const QUEUES: &str = "version: 1
name: queues
duration: 60s
most_queued: 3
seeds: 4
cluster: {nodes: 20}
timeline: [{at: 10s, crash: {nodes: {pick: 4}}}]
thresholds: {false_positives.episodes: \"count < 100\"}
";

#[test]
fn one_seed_is_too_few_for_a_search() {
    let shell = Shell::new();
    let done = shell.run("tune first-crash --seed 3 --quiet");
    assert_eq!(done.code, 2, "{}", done.err);
    let said = one_line(&done.err);
    assert!(
        said.contains("tuning requires at least 4 seeds to compare candidates, found 1"),
        "{said}"
    );
}

#[test]
fn runs_that_end_early_fail_tune_and_are_reported_by_sweep_and_compare() {
    let shell = Shell::new();
    shell.write("queues.yaml", QUEUES);
    let tuned = shell.run("tune queues.yaml --conditions none --vary gossip_nodes=1..4 --quiet");
    assert_eq!(tuned.code, 99, "{}", tuned.out);
    for command in
        ["sweep queues.yaml --vary gossip_nodes=1,4", "compare queues.yaml --with gossip_nodes=1"]
    {
        let done = shell.run(command);
        assert!(one_line(&done.out).contains("runs ended early (first at"), "{}", done.out);
    }
}

#[test]
fn a_limit_of_zero_events_is_reported_as_a_rate() {
    let shell = Shell::new();
    let scenario = "version: 1\nname: rare\nduration: 40s\ncluster: {nodes: 20}\n\
                    network: {loss: 12%}\ntimeline: [{at: 5s, crash: {nodes: {pick: 1}}}]\n\
                    thresholds: {false_positives.episodes: \"count == 0\"}\n";
    shell.write("rare.yaml", scenario);
    let done = shell.run(
        "tune rare.yaml --conditions none --vary suspicion_mult=2,4 --goal detection.all:med \
         --fp-rate 2 --quiet",
    );
    let said = one_line(&done.out);
    assert!(done.code == 0 && said.contains(" per node-hour (95% CI)."), "{said}");
}

#[test]
fn a_large_regression_is_rejected_unless_the_guard_is_off() {
    let shell = Shell::new();
    // With four transmissions instead of eight, gossip misses some nodes.
    let scenario = "version: 1\nname: news\nduration: 40s\ncluster: {nodes: 24}\n\
                    timeline: [{at: 3s, every: 2s, times: 5, \
                    update: {nodes: {pick: 1, repick: true}, meta_bytes: 200}}]\n";
    shell.write("news.yaml", scenario);
    let search = "tune news.yaml --conditions none --vary retransmit_mult=2,4 \
                  --goal bandwidth.node:avg --quiet";
    let guarded = one_line(&shell.run(search).out);
    assert!(guarded.contains("Skipped retransmit_mult 2: "), "{guarded}");
    assert!(guarded.contains("keep the current settings"), "{guarded}");
    let free = one_line(&shell.run(&format!("{search} --max-regression off")).out);
    assert!(free.contains("se retransmit_mult 2") && !free.contains("Skipped"), "{free}");
}

#[test]
fn a_search_that_runs_out_of_budget_gets_no_check_mark() {
    let done = Shell::new()
        .run("tune --preset consul-lan --nodes 10 --runs 1 --conditions normal --quiet");
    assert!(done.out.contains("\nThe search ran out of budget"), "{}", done.out);
}

#[test]
fn a_printed_condition_reproduces_the_numbers_of_the_search() {
    let shell = Shell::new();
    let search = "tune --preset consul-lan --nodes 6 --vary gossip_interval=200ms --quiet";
    let tuned = shell.run(&format!("{search} --conditions outages --format json"));
    let tuned: Value = serde_json::from_str(&tuned.out).expect("JSON");
    let condition = &tuned["conditions"][0];
    assert_eq!(condition["metrics"][0]["statistic"], "dissemination.t100:med");
    shell.write("outages.yaml", &shell.run(&format!("{search} --print-condition outages")).out);
    let (runs, median) = (&condition["runs"], &condition["metrics"][0]["values"]["current"]);
    let median = median.as_f64().expect("a time").round();
    let limit = format!("dissemination.t100:med=={median}ns");
    let again = shell.run(&format!("run outages.yaml --seeds {runs} --require {limit}"));
    assert_eq!(again.code, 0, "{}{}", again.out, again.err);
}

#[test]
fn a_write_outage_is_tuned_with_the_settings_of_raft() {
    let search = "tune --preset consul-lan --nodes 4 --set cluster.consul.servers=3 \
                  --goal writes.outage --widen raft_multiplier=1,5 --conditions leader --seeds 4";
    let done = Shell::new().run(search);
    assert!(done.out.contains("raft_multiplier = 1"), "{}{}", done.out, done.err);
}
