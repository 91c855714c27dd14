//! Tests of SIGINT and SIGTERM: finished runs are kept.

use std::{
    fs::File,
    io::{BufRead, BufReader, Read},
    process::Command,
};

use serde_json::Value;

use crate::Shell;

/// Starts a long run, waits for its first output and for `work` short runs, then sends `signal`.
/// Returns the output if at least one run had finished.
fn interrupted(shell: &Shell, signal: &str, work: usize) -> Option<(String, String)> {
    // Standard output goes to a file, since the test reads only one pipe at a time.
    let out = File::create(shell.folder.join("out.json")).expect("a file");
    let mut child = shell
        .command("run --nodes 8 --seeds 1000000 --jobs 1 --format json --out out")
        .stdout(out)
        .spawn()
        .expect("the binary");
    let mut err = BufReader::new(child.stderr.take().expect("stderr"));
    let mut first = String::new();
    err.read_line(&mut first).expect("a line");
    assert!(first.contains("using the default scenario"), "{first}");
    for _ in 0..work {
        assert_eq!(shell.run("run small.yaml").code, 0);
    }
    let pid = child.id().to_string();
    assert!(Command::new("kill").args([signal, &pid]).status().expect("kill").success());
    let mut rest = String::new();
    err.read_to_string(&mut rest).expect("stderr");
    assert_eq!(child.wait().expect("the exit status").code(), Some(130), "{rest}");
    assert!(rest.contains("interrupted after "), "{rest}");
    let out = shell.read("out.json");
    (!out.is_empty()).then_some((out, rest))
}

#[test]
fn an_interrupt_keeps_the_finished_runs() {
    for signal in ["-INT", "-TERM"] {
        keeps_the_finished_runs(signal);
    }
}

#[test]
fn an_interrupted_suite_reports_its_remaining_scenarios_as_unfinished() {
    let shell = Shell::new();
    let command = "run first-crash small.yaml --seeds 1000000 --jobs 1 -o out";
    let child = shell.command(command).spawn().expect("the binary");
    // The signal handler is installed before the directory is created.
    for _ in 0..1000 {
        if shell.folder.join("out/suite.json").exists() {
            break;
        }
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    let pid = child.id().to_string();
    assert!(Command::new("kill").args(["-INT", &pid]).status().expect("kill").success());
    let output = child.wait_with_output().expect("its output");
    let out = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(130), "{out}");
    assert!(out.contains("FAIL: 2 of 2 scenarios did not finish\n"), "{out}");
    assert_eq!(shell.read("out/junit.xml").matches("<error ").count(), 2);
}

fn keeps_the_finished_runs(signal: &str) {
    let shell = Shell::new();
    let found = (0..12).find_map(|power| interrupted(&shell, signal, 1 << power));
    let (out, err) = found.expect("a finished run");
    let report: Value = serde_json::from_str(&out).expect("JSON");
    let runs = report["runs"].as_array().expect("runs");
    assert!(err.contains(&format!("interrupted after {} of 1000000 runs", runs.len())), "{err}");
    let seeds: Vec<u64> = runs.iter().filter_map(|r| r["seed"].as_u64()).collect();
    assert_eq!(seeds, (1..=runs.len() as u64).collect::<Vec<_>>(), "the first seeds");
    assert_eq!(shell.read("out/report.json"), out);
}
