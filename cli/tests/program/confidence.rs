//! Low-confidence verdicts and `--strict`.

use crate::Shell;

/// In a third of the runs, the first peer crashes and all notifications are 15s later.
const LATE_PEER: &str = "version: 1
name: late-peer
duration: 2m
cluster: {preset: alertmanager, nodes: 3}
timeline:
  - {at: 30s, crash: {nodes: {pick: 1}}}
  - {at: 2s, alert: {groups: 50}}
thresholds:
  notifications.time: p(90) < 40s
";

#[test]
fn many_samples_from_few_runs_give_a_low_confidence_percentile() {
    let shell = Shell::new();
    shell.write("late.yaml", LATE_PEER);
    for format in ["text", "json", "markdown", "junit", "github"] {
        let run = shell.run(&format!("run late.yaml --seeds 3 --format {format}"));
        let is_summary = ["text", "markdown"].contains(&format);
        let note = if is_summary { "--seeds 36 to confirm" } else { "needs 36 seeds" };
        assert!(run.code == 0 && run.out.contains(note), "{}", run.out);
    }
    assert_eq!(shell.run("run late.yaml --seeds 3 --strict").code, 99);
}

#[test]
fn a_scenario_without_seeds_gets_enough_to_confirm_its_thresholds_if_that_is_cheap() {
    let shell = Shell::new();
    shell.write("late.yaml", LATE_PEER);
    shell.write("auto.yaml", &crate::SMALL.replace("seeds: 3\n", ""));
    for (arguments, wanted) in [
        ("run late.yaml", " 36 runs."),
        ("run auto.yaml --strict", " 72 runs."),
        ("run auto.yaml --seeds 2", " 2 runs."),
        ("run auto.yaml --set thresholds={}", " 1 run."),
        ("check auto.yaml", " 72 seeds"),
        ("check auto.yaml --nodes 1000000", ", seed 1\n"),
    ] {
        let text = shell.run(arguments).out;
        assert!(text.contains(wanted), "{arguments}: {text}");
    }
}

#[test]
fn strict_accepts_a_maximum_from_72_seeds() {
    let shell = Shell::new();
    assert_eq!(shell.run("run small.yaml small.yaml --seeds 71 --strict").code, 99);
    assert_eq!(shell.run("run small.yaml --seeds 72 --strict").code, 0);
    assert_eq!(shell.run("sweep small.yaml --vary nodes=6,8 --strict").code, 99);
}

#[test]
fn tune_reports_when_the_budget_cannot_confirm_a_percentile() {
    let shell = Shell::new();
    let scenario = crate::SMALL.split("thresholds:").next().expect("a scenario");
    shell.write("tail.yaml", &format!("{scenario}thresholds:\n  detection.all: p(99) < 25s\n"));
    let tune = shell.run("tune tail.yaml --conditions none --runs 30 --vary suspicion_mult=2..4");
    assert!(tune.out.contains("unconfirmed"), "{}", tune.out);
}
