//! Tests of `compare`: its sides, exit codes and files.

use crate::{SMALL, Shell, assert_fits};

/// A crash and an update among 32 nodes. Both spread more slowly with a lower `gossip_nodes`.
const CRASH: &str = "version: 1
name: crash
duration: 30s
cluster: {preset: memberlist-local, nodes: 32}
timeline:
  - {at: 2s, crash: {nodes: {pick: 1}}}
  - {at: 12s, update: {nodes: node-05, meta_bytes: 64}}
";

const SAME: &str = "No change: all runs are identical";

#[test]
fn a_known_effect_is_found_and_can_fail_the_command() {
    let shell = Shell::new();
    shell.write("crash.yaml", CRASH);
    let base = "compare crash.yaml --with cluster.config.gossip_nodes=1 --seeds 12";
    let done = shell.run(&format!("{base} --out out --png"));
    assert_eq!(done.code, 0, "{}", done.err);
    assert_fits(&done.out);
    assert!(done.out.lines().count() <= 30, "{}", done.out);
    assert!(done.out.contains("12 runs each"), "{}", done.out);
    let worse = done.out.split("\n\n").find(|section| section.starts_with("Worse"));
    assert!(worse.is_some_and(|rows| rows.contains("Dissemination to 50%")), "{}", done.out);
    assert!(done.out.contains("A: gossip_nodes=3\nB: gossip_nodes=1\n"), "{}", done.out);
    assert!(done.out.ends_with("\nReport: out/compare.html\n"), "{}", done.out);
    let full = shell.run(&format!("{base} --full"));
    assert_fits(&full.out);
    let mut worse = full.out.lines().skip_while(|line| !line.starts_with("  Worse")).take(2);
    let has_interval = |line: &str| line.contains("dissemination.t50:med") && line.contains("..");
    assert!(worse.any(has_interval), "{}", full.out);
    assert!(full.out.contains("cluster.config.gossip_nodes  3  1"), "{}", full.out);
    for (option, code) in [
        ("dissemination.t50", 99),
        ("dissemination.t50:med>5%", 99),
        ("dissemination.t50:med>9999%", 0),
        ("bandwidth.node", 0),
        ("heal", 99),
    ] {
        let done = shell.run(&format!("{base} --fail-if-worse {option}"));
        assert_eq!(done.code, code, "{option}: {}", done.out);
    }
    // The directory contains the comparison in several formats, and each side's report, which can
    // be compared again.
    for name in [
        "compare.json",
        "compare.html",
        "compare.csv",
        "runs.csv",
        "compare.svg",
        "a/scenario.yaml",
    ] {
        assert!(!shell.read(&format!("out/{name}")).is_empty(), "{name}");
    }
    assert!(shell.folder.join("out/compare.png").is_file());
    let markdown = shell.read("out/compare.md");
    assert!(markdown.contains("\nwavetank compare crash.yaml --with"), "{markdown}");
    let again = shell.run("compare out/a out/b --format csv");
    assert_eq!((again.code, again.out), (0, shell.read("out/compare.csv")), "{}", again.err);
    let reports = shell.run("compare out/a/report.json out/b");
    assert!(reports.out.contains("B: out/b (gossip_nodes=1)"), "{}", reports.out);
    let half = shell.run("compare out/a crash.yaml --seeds 5..20");
    assert_eq!(half.code, 0, "{}", half.err);
    assert!(half.out.contains("8 runs each (seeds 5 to 12)"), "{}", half.out);
    assert!(half.out.contains(SAME), "{}", half.out);
    let foreign = shell.run(&format!("{base} --out ."));
    assert!(
        foreign.code == 2 && foreign.err.contains("not a comparison directory"),
        "{}",
        foreign.err
    );
}

#[test]
fn a_scenario_compared_with_itself_has_no_difference() {
    let shell = Shell::new();
    let done = shell.run("compare small.yaml small.yaml --seeds 3");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.out.contains(SAME), "{}", done.out);
    let done = shell.run("compare small.yaml small.yaml --seeds 2 --fail-if-worse detection.all");
    assert_eq!(done.code, 0, "{}", done.err);
}

#[test]
fn output_does_not_depend_on_the_job_count() {
    let shell = Shell::new();
    for (format, start) in [
        ("text", ""),
        ("markdown", "## "),
        ("json", "{\n  \"schema\": \"wavetank.compare/1\""),
        ("csv", "statistic,unit,"),
        ("github", ""),
    ] {
        let run = |jobs: u32| {
            let done = shell.run(&format!(
                "compare small.yaml --with cluster.config.gossip_interval=250ms --seeds 4 --format {format} \
                 --jobs {jobs}"
            ));
            assert_eq!((done.code, done.err.as_str()), (0, ""), "{format}");
            done.out
        };
        let first = run(1);
        assert!(first.starts_with(start), "{format}: {first}");
        assert_eq!(first, run(2), "{format}");
    }
}

#[test]
fn product_config_files_are_compared_in_a_scenario() {
    let shell = Shell::new();
    shell.write("old.hcl", "gossip_lan { gossip_nodes = 3 }\n");
    shell.write("new.hcl", "gossip_lan { gossip_nodes = 5 }\n");
    let done =
        shell.run("compare old.hcl new.hcl --product consul --scenario small.yaml --seeds 2");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.out.contains("(gossip_nodes=5)"), "{}", done.out);
    let done = shell.run("compare small.yaml new.hcl --seeds 2");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.out.contains("preset=consul-lan"), "{}", done.out);
    let done = shell.run("compare small.yaml small.yaml --scenario small.yaml --seeds 2");
    assert_eq!(done.code, 2, "{}", done.out);
}

#[test]
fn two_configurations_are_compared_under_the_standard_conditions() {
    let shell = Shell::new();
    shell.write("old.hcl", "gossip_lan { gossip_nodes = 3 }\n");
    shell.write("new.hcl", "gossip_lan { gossip_interval = \"50ms\" }\n");
    let compare = "compare old.hcl new.hcl --nodes 16 --seeds 8 --conditions normal,burst";
    let done = shell.run(&format!("{compare} --out two"));
    assert_eq!(done.code, 0, "{}", done.err);
    crate::assert_fits(&done.out);
    for text in
        ["Burst of updates (8 runs)", "Peak packet rate", "B is much worse", "normal, burst"]
    {
        assert!(done.out.contains(text), "{text}: {}", done.out);
    }
    assert!(shell.read("two/compare.md").contains("| Peak packet rate |"));
    for (check, code) in [
        ("--max-regression 2 --out two", 99),
        ("--max-regression 100", 0),
        ("--fail-if-worse packets.peak", 99),
        ("--fail-if-worse heal", 99),
    ] {
        assert_eq!(shell.run(&format!("{compare} {check}")).code, code, "{check}");
    }
}

#[test]
fn the_servers_of_a_configuration_are_simulated_on_both_sides() {
    let shell = Shell::new();
    shell.write("old.hcl", "server = true\nperformance { raft_multiplier = 1 }\n");
    shell.write("new.hcl", "gossip_lan { gossip_nodes = 3 }\n");
    let done = shell.run(
        "compare old.hcl new.hcl --product consul --nodes 4 --seeds 8 \
                          --conditions leader --max-regression 2",
    );
    assert!(
        done.code == 99 && done.out.contains("3 servers and 1 client"),
        "{}{}",
        done.out,
        done.err
    );
}

#[test]
fn replacing_poor_settings_may_cost_what_the_defaults_cost() {
    let shell = Shell::new();
    let compare = "compare memberlist-lan --nodes 12 --set gossip_interval=2s --seeds 8 \
                   --conditions normal,burst --max-regression 2";
    for (interval, code) in [("200ms", 0), ("20ms", 99)] {
        let done = shell.run(&format!("{compare} --with gossip_interval={interval}"));
        assert_eq!(done.code, code, "{}{}", done.out, done.err);
    }
}

#[test]
fn an_ambiguous_file_uses_the_product_of_the_other_side() {
    let shell = Shell::new();
    shell.write("plain.hcl", "datacenter = \"a\"\n");
    shell.write("new.hcl", "gossip_lan { gossip_nodes = 5 }\n");
    for sides in ["plain.hcl new.hcl", "new.hcl plain.hcl"] {
        let done = shell.run(&format!("compare {sides} --scenario small.yaml --seeds 1"));
        assert_eq!(done.code, 0, "{}", done.err);
        assert!(done.err.contains("plain.hcl: assuming consul, to match new.hcl"), "{}", done.err);
    }
    let done = shell.run("compare plain.hcl plain.hcl --scenario small.yaml --seeds 1");
    assert_eq!(done.code, 2, "{}", done.out);
    let says = |text: &str| assert!(done.err.contains(text), "{text}: {}", done.err);
    says("could be consul");
    says("plain.hcl:1:1");
    says("datacenter = \"a\"");
}

#[test]
fn invalid_comparisons_report_an_error() {
    let shell = Shell::new();
    shell.write("other.json", "{\"schema\": \"wavetank.report/9\"}");
    shell.write("broken.json", "{\"schema\": ");
    shell.write("empty.json", "");
    shell.write("bad.yaml", &SMALL.replace("duration: 30s", "duration: 30"));
    for (arguments, says) in [
        ("compare small.yaml", "<B>"),
        ("compare small.yaml missing.yaml", "file `missing.yaml` not found"),
        ("compare small.yaml zone-partiton", "did you mean `zone-partition`?"),
        ("compare small.yaml other.json", "schema `wavetank.report/9`"),
        ("compare small.yaml broken.json", "invalid report"),
        ("compare small.yaml .", "create a report with `wavetank run"),
        ("compare small.yaml bad.yaml", "write `30s`"),
        ("compare small.yaml small.yaml --with seed=2", "cannot be used with"),
        ("compare small.yaml --with gossip", "PATH=VALUE"),
        ("compare small.yaml --with cluster.config.gosip_nodes=1", "did you mean `gossip_nodes`?"),
        (
            "compare small.yaml small.yaml --metric detection.al:max",
            "did you mean `detection.all`?",
        ),
        (
            "compare small.yaml small.yaml --metric detection.all",
            "did you mean `detection.all:med`",
        ),
        (
            "compare small.yaml small.yaml --fail-if-worse bandwith.node",
            "did you mean `bandwidth.node`?",
        ),
        ("compare small.yaml small.yaml --fail-if-worse bandwidth.node>x", "such as `2%`"),
        ("compare small.yaml small.yaml --margin two", "such as `2%`"),
        ("compare small.yaml small.yaml --metric heal:med --seeds 1", "no data in A or B"),
        ("compare - -", "only one of A and B"),
        ("compare small.yaml small.yaml --png", "--out"),
    ] {
        let done = shell.run(arguments);
        assert_eq!(done.code, 2, "{arguments}: {}{}", done.out, done.err);
        assert!(done.err.contains(says), "{arguments}: {}", done.err);
        assert!(done.out.is_empty(), "{arguments}: {}", done.out);
    }
}

#[test]
fn a_directory_whose_last_run_was_killed_causes_a_warning() {
    let shell = Shell::new();
    assert_eq!(shell.run("run small.yaml --out out").code, 0);
    shell.write("out/runs/0123456789abcdef/1.json", "");
    let done = shell.run("compare out small.yaml --metric bandwidth.node:avg");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.err.contains("this report is out of date"), "{}", done.err);
}

#[test]
fn a_side_may_come_from_standard_input() {
    let shell = Shell::new();
    let done = shell.run_with("compare - small.yaml --seeds 2 --metric bandwidth.node:avg", SMALL);
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.out.contains(SAME), "{}", done.out);
}
