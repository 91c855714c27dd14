//! `wavetank explain LOG...`: inputs, errors and output files. The `logs` crate tests the causes.

use std::{fs, path::Path};

use serde_json::Value;

use crate::{Shell, assert_fits};

const NODES: [&str; 3] = ["vm-06", "vm-15", "vm-38"];

/// Returns a real log of a cluster in which vm-38 freezes.
fn log(node: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/how-to/files/logs");
    fs::read_to_string(folder.join(format!("{node}.log"))).expect("a log")
}

/// Returns a shell that has each log as `logs/NODE/agent.log`.
fn with_logs() -> Shell {
    let shell = Shell::new();
    for node in NODES {
        shell.write(&format!("logs/{node}/agent.log"), &log(node));
    }
    shell
}

/// Writes an uncompressed tar archive.
fn write_tar(shell: &Shell, name: &str, files: &[(String, String)]) {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        archive.append_data(&mut header, path, text.as_bytes()).expect("a vector");
    }
    fs::write(shell.folder.join(name), archive.into_inner().expect("a vector")).expect("a file");
}

#[test]
fn each_kind_of_input_gives_the_cause() {
    let shell = with_logs();
    let long = "x".repeat(120);
    write_tar(
        &shell,
        "all.tar",
        &NODES.map(|node| (format!("{long}/{node}/agent.log"), log(node))),
    );
    for (arguments, input) in [("logs", ""), ("all.tar", ""), ("-", &NODES.map(log).concat())] {
        let output = shell.run_with(&format!("explain {arguments}"), input);
        assert_eq!((output.code, &*output.err), (0, ""), "{arguments}");
        assert!(output.out.contains("Cause: frozen node. vm-38 froze"), "{}", output.out);
        assert!(output.out.contains("3 logs"), "{}", output.out);
        assert_fits(&output.out);
    }
    assert!(shell.run("explain logs").out.contains("\n  vm-38/agent.log:38: Refuting"));
}

#[test]
fn a_debug_archive_gives_the_size_and_release_of_the_scenario() {
    let (shell, text) = (Shell::new(), log("vm-15"));
    let agent = r#"{"Config": {"NodeName": "vm-15", "Version": "1.17.0"},
        "Stats": {"serf_lan": {"members": "12"}}}"#;
    let (early, late) = text.split_at(text.rfind("\n    2026-12-25T21:31").expect("a line"));
    let files =
        [("agent.json", agent), ("1798332344/consul.log", early), ("1798332354/consul.log", late)];
    write_tar(
        &shell,
        "debug.tar",
        &files.map(|(path, text)| (format!("debug/{path}"), text.into())),
    );
    let output = shell.run("explain debug.tar -o incident.yaml --budget 0s");
    assert!(output.out.starts_with("Consul 1.17.0: 1 log"), "{}{}", output.out, output.err);
    assert!(shell.read("incident.yaml").contains("{name: node, nodes: 8}"));
}

#[test]
fn a_reproduction_is_written_compared_and_not_overwritten() {
    let (shell, command) = (with_logs(), "explain logs -o incident.yaml --budget 1s --format json");
    let json: Value = serde_json::from_str(&shell.run(command).out).expect("JSON");
    assert_eq!(json["incidents"][0]["nodes"][0], "vm-38");
    assert_eq!(json["reproduction"]["is_similar"], true);
    assert!(json["reproduction"]["remedies"].is_object(), "{json}");
    assert_eq!(shell.run("check incident.yaml").code, 0);
    assert_eq!(shell.run(command).code, 2);
}

#[test]
fn unknown_errors_are_quoted_instead_of_a_clean_result() {
    let line = "2026/01/02 03:04:05 [ERR] raft: Failed to take snapshot: \u{1b}[2Jbroken";
    let output = Shell::new().run_with("explain -", line);
    assert!(
        output.out.contains("<stdin>:1: [ERR] raft: Failed to take snapshot"),
        "{}",
        output.out
    );
    assert!(!output.out.contains("No problem") && !output.out.contains('\u{1b}'), "{}", output.out);
}

#[test]
fn bad_input_is_an_error() {
    let shell = with_logs();
    let mut lines: Vec<String> = NODES.map(log).concat().lines().map(str::to_owned).collect();
    lines.sort();
    shell.write("sorted.log", &lines.join("\n"));
    shell.write("other.log", "2026/01/02 03:04:05 [ERR] login failed: invalid session");
    for (arguments, error) in [
        ("sorted.log", "mixes the lines of several nodes"),
        ("other.log", "no line is a known message"),
        ("missing.log", "cannot read missing.log"),
        ("agent.log.xz", "unpack it first"),
        ("small.yaml small.yaml", "takes one scenario"),
        ("small.yaml -o out.yaml", "the input is not a log"),
        ("logs --nodes 5", "needs a scenario"),
    ] {
        let output = shell.run(&format!("explain {arguments}"));
        assert!(output.code == 2 && output.err.contains(error), "{arguments}: {}", output.err);
    }
}
