//! Tests of `run` with several scenarios, and of `--require`.

use serde_json::Value;

use crate::{Output, SMALL, Shell, assert_fits};

/// A shell with a passing and a failing scenario in `dir/`. Both are named `small`.
fn with_directory() -> Shell {
    let shell = Shell::new();
    shell.write("dir/b.yaml", &SMALL.replace("max < 25s", "max < 1ms"));
    shell.write("dir/a.yml", SMALL);
    for ignored in ["dir/notes.txt", "dir/.hidden.yaml", "dir/nested/c.yaml"] {
        shell.write(ignored, "not a scenario");
    }
    shell
}

fn verdicts(done: &Output) -> Vec<&str> {
    done.out.lines().filter(|l| l.starts_with("PASS:") || l.starts_with("FAIL:")).collect()
}

#[test]
fn several_scenarios_have_one_summary_and_one_exit_code() {
    let shell = with_directory();
    let done = shell.run("run small.yaml dir/ first-crash --seeds 2");
    assert_eq!((done.code, done.err.as_str()), (99, ""));
    assert_fits(&done.out);
    let marked = done.out.lines().filter(|line| line.trim().starts_with(['✓', '✗']));
    let order: Vec<&str> = marked.filter_map(|line| line.trim().split("  ").next()).collect();
    assert_eq!(order, ["✗ dir/b.yaml", "✓ small.yaml", "✓ dir/a.yml", "✓ first-crash"]);
    assert!(done.out.contains("detection.all: expected max < 1ms, got "), "{}", done.out);
    let end = "\nFAIL: 1 of 4 scenarios failed\nNext: wavetank run dir/b.yaml --seeds 1..2\n";
    assert!(done.out.ends_with(end), "{}", done.out);
    assert_eq!(verdicts(&done).len(), 1);

    for option in ["", "--full"] {
        let done = shell.run(&format!("run small.yaml dir/a.yml {option}"));
        assert_eq!((done.code, verdicts(&done)), (0, vec!["PASS: 2 of 2 scenarios passed"]));
        assert_eq!(done.out.contains("detection.first"), option == "--full", "{}", done.out);
    }
}

#[test]
fn a_scenario_without_thresholds_passes() {
    let shell = Shell::new();
    let done = shell.run("run small.yaml small.yaml --set thresholds={} --full");
    assert_eq!((done.code, verdicts(&done)), (0, vec!["PASS: 2 of 2 scenarios passed"]));
    assert!(done.out.contains("small.yaml  none\n"), "{}", done.out);
}

#[test]
fn every_invalid_scenario_is_reported_before_anything_runs() {
    let shell = Shell::new();
    shell.write("bad.yaml", "version: 1\nname: x\nduration: 10\ncluster: {nodes: 2}\n");
    shell.write("empty/notes.txt", "");
    let done = shell.run("run small.yaml bad.yaml missing.yaml empty -o out");
    assert_eq!((done.code, done.out.as_str()), (2, ""));
    for part in ["bad.yaml:3:", "`missing.yaml` not found", "found in `empty`", "3 of 4 scenarios"]
    {
        assert!(done.err.contains(part), "{part}: {}", done.err);
    }
    assert!(!shell.folder.join("out").exists());
    assert_eq!(shell.run("run empty").code, 2);
}

#[test]
fn each_scenario_gets_its_own_subdirectory_next_to_one_junit_file() {
    let shell = with_directory();
    shell.write("up.yaml", &SMALL.replace("name: small", "name: Small"));
    // The second run replaces the results of the first.
    for _ in 0..2 {
        let done = shell.run("run dir up.yaml -o out --format junit");
        assert_eq!((done.code, done.err.as_str()), (99, ""));
        assert_eq!(done.out, shell.read("out/junit.xml"));
    }
    let junit = shell.read("out/junit.xml");
    let count = |part: &str| junit.matches(part).count();
    assert_eq!([count("<?xml"), count("<testsuites "), count("<testsuite ")], [1, 1, 3]);
    let totals = format!("tests=\"{}\" failures=\"{}\"", count("<testcase "), count("<failure "));
    assert!(junit.contains(&format!("<testsuites name=\"wavetank\" {totals}")), "{junit}");

    let index: Value = serde_json::from_str(&shell.read("out/suite.json")).expect("JSON");
    for (i, (id, passed)) in
        [("small", true), ("small-2", false), ("Small-3", true)].iter().enumerate()
    {
        assert_eq!(index["scenarios"][i]["directory"], *id);
        assert_eq!(index["scenarios"][i]["passed"], *passed);
        assert!(junit.contains(&format!("<testsuite name=\"{id}\"")), "{id}");
        let report = shell.run(&format!("report out/{id} --format json")).out;
        assert_eq!(serde_json::from_str::<Value>(&report).expect("JSON")["passed"], *passed);
    }
}

#[test]
fn every_format_is_one_document_or_an_error() {
    let shell = with_directory();
    let run = |format: &str| shell.run(&format!("run dir --format {format}"));
    let reports: Value = serde_json::from_str(&run("json").out).expect("JSON");
    assert_eq!((&reports[0]["passed"], &reports[1]["passed"]), (&true.into(), &false.into()));
    let markdown = run("markdown").out;
    assert!(markdown.ends_with("\n**FAIL: 1 of 2 scenarios failed**\n"), "{markdown}");
    let github = run("github").out;
    assert!(github.contains("::error file=dir/b.yaml,line=9,"), "{github}");
    assert!(github.ends_with("\nFAIL: 1 of 2 scenarios failed\n"), "{github}");
    for done in [run("csv"), run("openmetrics"), shell.run("run dir --view node-1")] {
        assert_eq!((done.code, done.out.as_str()), (2, ""));
        assert!(done.err.contains("requires a single scenario"), "{}", done.err);
    }
}

#[test]
fn results_directories_are_not_mistaken_for_scenarios() {
    let shell = with_directory();
    shell.run("run small.yaml -o one");
    shell.run("run dir -o many");
    for (arguments, hint) in [
        ("run one", "`wavetank report one`"),
        ("run small.yaml one", "`wavetank report one`"),
        ("run many", "`wavetank report many/NAME`"),
        ("report many", "`wavetank report many/NAME`"),
        ("run dir -o one", "suite.json"),
        ("trace dir", "`dir` is a directory"),
    ] {
        let done = shell.run(arguments);
        assert_eq!(done.code, 2, "{arguments}");
        assert!(done.err.contains(hint), "{arguments}: {}", done.err);
    }
    assert_eq!(shell.run("check dir").out.matches('✓').count(), 2);
}

#[cfg(unix)]
#[test]
fn a_symlinked_subdirectory_is_not_followed() {
    let shell = with_directory();
    shell.run("run dir -o out");
    let (link, target) = (shell.folder.join("out/small"), shell.folder.join("elsewhere"));
    std::fs::remove_dir_all(&link).expect("a directory");
    std::fs::create_dir(&target).expect("a directory");
    std::os::unix::fs::symlink(&target, &link).expect("a link");
    assert_eq!(shell.run("run dir -o out").code, 2);
    assert!(!target.join("report.json").exists());
}

#[test]
fn require_adds_to_the_thresholds_of_the_file() {
    let shell = Shell::new();
    let require = "--require detection.all:max<1ms --require detection.first:med<20s";
    let done = shell.run(&format!("run small.yaml {require} --format json"));
    assert_eq!(done.code, 99, "{}", done.err);
    let report: Value = serde_json::from_str(&done.out).expect("JSON");
    let thresholds = report["thresholds"].as_array().expect("a list");
    let mut expressions: Vec<_> =
        thresholds.iter().filter_map(|t| t["expression"].as_str()).collect();
    expressions.sort_unstable();
    assert_eq!(expressions, ["count == 0", "max < 25s", "max<1ms", "med<20s"]);
    let next = report["in_short"]["next"][0]["command"].as_str().expect("a command");
    assert!(next.contains("--require 'detection.all: max<1ms'"), "{next}");

    shell.run(&format!("run small.yaml {require} -o out"));
    assert_eq!(shell.run("run out/scenario.yaml").code, 99);
    for invalid in ["detection.all", "detection.al:max<1s", "detection.all:rate<1"] {
        assert_eq!(shell.run(&format!("run small.yaml --require {invalid}")).code, 2, "{invalid}");
    }
}

#[test]
fn require_works_without_a_file_and_with_several() {
    let shell = with_directory();
    for (limit, code) in [("2m", 0), ("1ms", 99)] {
        let require = format!("--require detection.all:p99<{limit}");
        let done = shell.run(&format!("run --preset consul-lan --nodes 8 --seeds 2 {require}"));
        assert_eq!(done.code, code, "{}", done.err);
        assert_eq!(shell.run(&format!("run small.yaml dir/a.yml {require}")).code, code);
    }
    let done = shell.run("run small.yaml dir/a.yml --require detection.all:p99<1ms");
    assert_eq!(verdicts(&done), ["FAIL: 2 of 2 scenarios failed"]);
    let command = "wavetank run small.yaml --require 'detection.all: p99<1ms'\n";
    assert!(done.out.contains(command), "{}", done.out);
}
