//! Tests of `run`: exit codes, streams, formats, options.

use std::io::Read;

use crate::{SMALL, Shell, assert_fits};

#[test]
fn exit_codes_match_the_outcome() {
    let shell = Shell::new();
    shell.write("bad.yaml", "version: 1\nname: x\nduration: 10\ncluster: {nodes: 2}\n");
    shell.write("empty/notes.txt", "");
    for (arguments, code, says) in [
        ("run small.yaml", 0, ""),
        ("run small.yaml --set thresholds.detection.first=[\"max<1ns\"]", 99, ""),
        (
            "run small.yaml --nodes 1000000 --set timeline[0].crash.nodes.pick=500000",
            1,
            "use fewer nodes",
        ),
        ("run bad.yaml", 2, "write `10s`"),
        ("run missing.yaml", 2, "wavetank init"),
        ("run zone-partition.yaml", 2, "the built-in scenario `zone-partition`?"),
        ("run zone-partiton", 2, "did you mean `zone-partition`?"),
        ("run empty", 2, "no scenario files"),
        ("run small.yaml --seed 1 --seeds 2", 2, "cannot be used with"),
        ("run small.yaml --seeds 3..1", 2, "did you mean 1..3?"),
        ("run small.yaml --set gossip", 2, "PATH=VALUE"),
        ("run small.yaml --set cluster.config.gosip_nodes=1", 2, "did you mean `gossip_nodes`?"),
        ("run small.yaml --format tex", 2, "did you mean `text`?"),
        ("run small.yaml --preset consul-lam", 2, "consul-lan"),
        ("run small.yaml --jobs 0", 2, "--jobs"),
        ("run small.yaml --png", 2, "--out"),
        ("run small.yaml --view nod-3", 2, "did you mean `node-3`?"),
        ("run small.yaml --view node-3 --at 10", 2, "such as"),
        ("run small.yaml --at 10s", 2, "--view"),
        ("run small.yaml --view node-3 --log-level loud", 2, "debug, info, warn or err"),
        ("runn", 2, "run"),
    ] {
        let done = shell.run(arguments);
        assert_eq!(done.code, code, "{arguments}: {}", done.err);
        assert!(done.err.contains(says), "{arguments}: {}", done.err);
        assert_eq!(done.out.is_empty(), code == 1 || code == 2, "{arguments}: {}", done.out);
    }
}

#[test]
fn json_output_does_not_depend_on_the_job_count() {
    let shell = Shell::new();
    let json = |arguments: &str| {
        let done = shell.run(&format!("run small.yaml --format json {arguments}"));
        assert_eq!((done.code, done.err.as_str()), (0, ""));
        done.out
    };
    let first = json("--jobs 1");
    assert_eq!(first, json("--jobs 1"));
    assert_eq!(first, json("--jobs 2"));
    assert_ne!(first, json("--seeds 4..6"));
    let value: serde_json::Value = serde_json::from_str(&first).expect("JSON");
    assert_eq!(value["schema"], "wavetank.report/1");
    assert_eq!(value["runs"].as_array().map(Vec::len), Some(3));
}

#[test]
fn every_format_writes_only_to_stdout() {
    let shell = Shell::new();
    for (format, start) in [
        ("text", "small"),
        ("json", "{"),
        ("markdown", "#"),
        ("csv", "metric,seed"),
        ("junit", "<?xml"),
        ("github", "passed: detection.all max < 25s: low confidence"),
        ("openmetrics", "#"),
    ] {
        let done = shell.run(&format!("run small.yaml --format {format}"));
        assert_eq!((done.code, done.err.as_str()), (0, ""), "{format}");
        assert!(done.out.starts_with(start), "{format}: {}", done.out);
    }
}

#[test]
fn annotations_name_the_file_and_the_line() {
    let shell = Shell::new();
    shell.write("bad.yaml", &SMALL.replace("max < 25s", "max < 1ms"));
    let done = shell.run("run bad.yaml --format github");
    assert_eq!(done.code, 99);
    assert!(done.out.starts_with("::error file=bad.yaml,line=9,"), "{}", done.out);
    let builtin = shell.run(
        "run first-crash --seeds 1 --format github --set thresholds.detection.first=[\"max<1ns\"]",
    );
    assert!(!builtin.out.contains("file="), "{}", builtin.out);
}

/// Runs the script of `action.yml` as GitHub does.
#[cfg(target_os = "linux")]
#[test]
fn the_action_runs_scenarios_of_all_subfolders() {
    let shell = Shell::new();
    let action = include_str!("../../../action.yml");
    let (_, script) = action.rsplit_once("run: |\n").expect("a script");
    shell.write("clusters/bad.yaml", &SMALL.replace("max < 25s", "max < 1ms"));
    shell.write("clusters/deep/er/small.yaml", SMALL);
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_wavetank")).parent().expect("a folder");
    let path = format!("{}:{}", program.display(), std::env::var("PATH").unwrap_or_default());
    let mut bash = std::process::Command::new("bash");
    bash.args(["--noprofile", "--norc", "-eo", "pipefail", "-c", script])
        .current_dir(&shell.folder)
        .envs([("PATH", path.as_str()), ("GITHUB_STEP_SUMMARY", "summary.md")])
        .envs([("SCENARIOS", "clusters/**/*.yaml"), ("ARGUMENTS", "--seeds 2")])
        .env("OUT", "wavetank-runs");
    let output = bash.output().expect("bash");
    let out = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(99), "{out}");
    assert!(out.contains("::error file=clusters/bad.yaml,line=9,"), "{out}");
    let summary = shell.read("summary.md");
    assert!(summary.contains("## ❌ small") && summary.contains("## ✅ small"), "{summary}");
}

#[test]
fn color_is_used_only_when_requested() {
    let shell = Shell::new();
    let colored = |arguments: &str, no_color: bool| {
        let mut command = shell.command(&format!("run small.yaml {arguments}"));
        if no_color {
            command.env("NO_COLOR", "1");
        }
        let output = command.output().expect("the binary");
        output.stdout.contains(&0x1b)
    };
    assert!(!colored("", false), "not a terminal");
    assert!(colored("--color always", false));
    assert!(colored("--color always", true), "the option overrides NO_COLOR");
    assert!(!colored("--color never", false));
    assert!(!colored("--color auto", true));
    assert!(!colored("--color always --format json", false));
}

/// For any source of the scenario, the suggested commands work as printed, or none is suggested.
#[test]
fn every_command_that_a_report_suggests_works() {
    let shell = Shell::new();
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_wavetank"));
    let folder = program.parent().expect("its folder").display();
    let path = format!("{folder}:{}", std::env::var("PATH").unwrap_or_default());
    for (arguments, some) in [
        ("run small.yaml --set loss=30%", true),
        ("run first-crash --nodes 8 --seeds 2", true),
        ("run --nodes 8 --seeds 2", true),
        ("run small.yaml --require detection.all:max<1ms", true),
        ("run - --seeds 2", false),
    ] {
        let json = shell.run_with(&format!("{arguments} --format json"), SMALL).out;
        let report: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        let next = report["in_short"]["next"].as_array().expect("a list");
        assert_eq!(!next.is_empty(), some, "{arguments}: {next:?}");
        let text = shell.run_with(&format!("{arguments} --full"), SMALL).out;
        let suggests = ["wavetank explain ", "wavetank run "]
            .iter()
            .any(|subcommand| text.contains(subcommand));
        assert!(if some { suggests || text.contains("Use --seeds ") } else { !suggests }, "{text}");
        for step in next {
            let command = step["command"].as_str().expect("a command");
            let mut shell_command = std::process::Command::new("sh");
            shell_command.args(["-c", command]).current_dir(&shell.folder).env("PATH", &path);
            let done = shell_command.output().expect("a shell");
            let code = done.status.code();
            let err = String::from_utf8_lossy(&done.stderr);
            assert!(code == Some(0) || code == Some(99), "{command}: {err}");
        }
    }
}

#[test]
fn run_accepts_stdin_a_file_or_only_flags() {
    let shell = Shell::new();
    let done = shell.run_with("run - --seed 2", SMALL);
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.out.contains("seed 2"), "{}", done.out);
    let done = shell.run_with("run -", "version: 2\nduration: 1m\n");
    assert_eq!(done.code, 2);
    assert!(done.err.contains("<stdin>:1:10"), "{}", done.err);
    shell.write("quiet", SMALL);
    let done = shell.run("run quiet");
    assert!(done.out.starts_with("small"), "a local file takes precedence");
    assert!(done.err.contains("instead of the built-in scenario"), "{}", done.err);
    let done = shell.run("run --nodes 5 --preset memberlist-local --loss 1% --latency 1ms --seeds 1 --set duration=14m30s");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.err.contains("(memberlist-local, 5 nodes)"), "{}", done.err);
    let quiet = shell.run("run --nodes 5 --seeds 1 --quiet --loss 1");
    assert!(quiet.err.contains("`1%`") && !quiet.err.contains("note"), "{}", quiet.err);
}

#[test]
fn a_closed_pipe_is_not_an_error() {
    let shell = Shell::new();
    let mut child = shell.command("trace first-crash --seed 1").spawn().expect("the binary");
    let mut out = child.stdout.take().expect("its output");
    let mut some = [0; 16];
    out.read_exact(&mut some).expect("a start");
    drop(out);
    let output = child.wait_with_output().expect("the exit status");
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
fn the_summary_fits_a_small_terminal_and_has_the_verdict() {
    let shell = Shell::new();
    for (arguments, last) in [
        ("run small.yaml", "PASS: 2 of 2 thresholds met; no problems found"),
        ("run first-crash --seeds 9 --out out", "PASS: 4 of 4 thresholds met; no problems found"),
        ("run small.yaml --set thresholds={}", "No problems found"),
        (
            "run small.yaml --set thresholds.detection.first=[\"max<1ns\"]",
            "FAIL: 1 of 3 thresholds failed",
        ),
    ] {
        let text = shell.run(arguments).out;
        assert_fits(&text);
        assert!(text.lines().count() <= 24, "{text}");
        assert!(text.contains(&format!("\n\n{last}\n")), "{text}");
        let full = shell.run(&format!("{arguments} --full")).out;
        assert_fits(&full);
        assert!(full.contains(" digest ") && full.contains(last), "{full}");
    }
}

/// Returns the arguments of a suggested command, after joining its continuation lines.
fn suggested(text: &str, subcommand: &str) -> Vec<String> {
    let joined = text.replace(" \\\n ", "");
    let start = joined.find(&format!("wavetank {subcommand} ")).unwrap_or_else(|| panic!("{text}"));
    let line = joined[start..].lines().next().expect("a line");
    line.split_whitespace().skip(1).map(|word| word.trim_matches('\'').to_owned()).collect()
}

#[test]
fn the_suggested_explanation_is_about_the_worst_problem() {
    let shell = Shell::new();
    // A cluster with false positives, configured from each kind of source.
    shell.write("serf.json", "{\"profile\": \"local\"}");
    for source in ["small.yaml", "--preset memberlist-local", "--config serf.json --product serf"] {
        let arguments = "--nodes 9 --loss 60% --set suspicion_mult=1";
        let done = shell.run(&format!("run {source} {arguments} --seeds 4 --out out"));
        let report: serde_json::Value =
            serde_json::from_str(&shell.read("out/report.json")).expect("JSON");
        let mut words = suggested(&done.out, "explain");
        words.extend(["--format=json", "--budget=0s"].map(str::to_owned));
        let explained = shell.run_words(&words);
        assert_eq!(explained.code, 0, "{words:?}: {}", explained.err);
        let found: serde_json::Value = serde_json::from_str(&explained.out).expect("JSON");
        let (found, worst) = (&found["explanation"]["problem"], &report["in_short"]["problems"][0]);
        assert!(worst["metric"].is_string(), "{}", done.out);
        assert_eq!(
            [&found["metric"], &found["seed"]],
            [&worst["metric"], &worst["seed"]],
            "{words:?}"
        );
    }
}

#[test]
fn view_prints_serf_members_and_serf_info() {
    let shell = Shell::new();
    let serf = SMALL.replace("memberlist-local", "serf-local");
    shell.write("serf.yaml", &serf);
    let done = shell.run("run serf.yaml --view node-3 --at 1s");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.out.contains("$ serf members\nnode-0  10.0.0.1:7946  alive\n"), "{}", done.out);
    assert!(done.out.contains("\n$ serf info\n"), "{}", done.out);
    assert!(done.err.contains("--seed"), "{}", done.err);
}
