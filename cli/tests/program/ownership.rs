//! Tests of output directories. Unrelated files are preserved, and only one process writes at a
//! time. A killed process leaves either the old results or none, plus stored runs from which the
//! next process resumes.

use std::{
    fs,
    process::Child,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{Shell, sweep::kept};

/// A command that takes a second or two.
const LONG_RUN: &str = "run small.yaml --seeds 100 --jobs 1 --out out";

/// Waits until a condition holds or the process exits.
pub(crate) fn wait(child: &mut Child, until: impl Fn() -> bool) {
    let began = Instant::now();
    while !until() && child.try_wait().expect("the exit status").is_none() {
        assert!(began.elapsed() < Duration::from_secs(60), "timed out");
        std::thread::sleep(Duration::from_micros(200));
    }
}

fn kill(mut child: Child) {
    let _ = child.kill();
    child.wait().expect("the exit status");
}

#[test]
fn unrelated_images_are_preserved_and_symlinks_are_not_followed() {
    let shell = Shell::new();
    assert_eq!(shell.run("run small.yaml --out out").code, 0);
    let old = shell.read("out/plots/detection.svg");
    shell.write("out/plots/wedding.png", "mine");
    shell.write("out/plots/detection.svg", "mine");
    fs::write(shell.folder.join("out/plots/older.svg"), old.replace("detection", "older"))
        .expect("a file");
    let done = shell.run("run small.yaml --out out");
    assert!(done.err.contains("detection.svg: it was not created by Wavetank"), "{}", done.err);
    assert_eq!(shell.read("out/plots/wedding.png"), "mine");
    assert_eq!(shell.read("out/plots/detection.svg"), "mine");
    assert!(!shell.folder.join("out/plots/older.svg").exists(), "a stale plot was not removed");

    #[cfg(unix)]
    {
        shell.write("pictures/detection.svg", &old);
        fs::remove_dir_all(shell.folder.join("out/plots")).expect("removed");
        std::os::unix::fs::symlink("../pictures", shell.folder.join("out/plots")).expect("a link");
        let done = shell.run("run small.yaml --out out");
        assert_eq!(done.code, 2, "{}", done.err);
        assert!(done.err.contains("`plots` entry is a file or symlink"), "{}", done.err);
        assert_eq!(shell.read("pictures/detection.svg"), old);
        assert_eq!(fs::read_dir(shell.folder.join("pictures")).expect("a folder").count(), 1);
    }
}

#[test]
fn a_second_process_refuses_a_directory_in_use() {
    let shell = Shell::new();
    let out = shell.folder.join("out");
    let mut first = shell.command(LONG_RUN).spawn().expect("the binary");
    wait(&mut first, || kept(&out) > 0);
    for command in [
        "run small.yaml",
        "sweep small.yaml --vary suspicion_mult=3,4",
        "compare small.yaml small.yaml",
    ] {
        let done = shell.run(&format!("{command} --out out"));
        assert_eq!(done.code, 1, "{command}: {}", done.err);
        let busy = done.err.contains("another process is writing to out");
        assert!(busy, "{command}: {}", done.err);
    }
    kill(first);
}

#[test]
fn a_killed_run_resumes_with_the_same_result() {
    let shell = Shell::new();
    let out = shell.folder.join("out");
    let mut child = shell.command(LONG_RUN).spawn().expect("the binary");
    wait(&mut child, || kept(&out) > 3);
    kill(child);
    assert!(kept(&out) > 3 && !out.join("report.json").exists());
    let done = shell.run("report out");
    assert_eq!(done.code, 2);
    assert!(done.err.contains("rerun it to resume"), "{}", done.err);

    let done = shell.run(LONG_RUN);
    assert!(done.err.contains("resuming: "), "{}", done.err);
    assert!(!out.join("runs").exists(), "stored runs were not removed");
    assert_eq!(shell.run(&LONG_RUN.replace(" --out out", " --out new")).code, done.code);
    for file in ["report.json", "report.html", "samples.csv"] {
        assert!(shell.read(&format!("out/{file}")) == shell.read(&format!("new/{file}")), "{file}");
    }
}

#[test]
fn a_killed_rewrite_leaves_the_old_result_or_an_error() {
    let shell = Shell::new();
    let out = shell.folder.join("out");
    assert_eq!(shell.run("run small.yaml --out out").code, 0);
    let old = shell.read("out/report.json");
    let mut child = shell.command(LONG_RUN).spawn().expect("the binary");
    wait(&mut child, || kept(&out) > 0);
    kill(child);
    let done = shell.run("report out --format json");
    assert!(done.err.contains("this report is out of date"), "{}", done.err);
    assert_eq!(done.out, old);

    // Killing the process while it replaces the files never leaves a mix of old and new files.
    for nth in 0..8_u64 {
        let seeds = 4 + nth;
        let command = format!("run small.yaml --seeds {seeds} --out out");
        let before = fs::metadata(out.join("report.html")).and_then(|file| file.modified()).ok();
        let mut child = shell.command(&command).spawn().expect("the binary");
        wait(&mut child, || {
            fs::metadata(out.join("report.html")).and_then(|file| file.modified()).ok() != before
        });
        std::thread::sleep(Duration::from_micros(40 * nth));
        kill(child);
        let Ok(report) = fs::read_to_string(out.join("report.json")) else {
            assert_eq!(shell.run("report out").code, 2);
            continue;
        };
        let report: Value = serde_json::from_str(&report).expect("JSON");
        let runs = report["runs"].as_array().expect("runs").len();
        assert!(shell.read("out/scenario.yaml").contains(&format!("seeds: {runs}\n")));
        assert!(shell.read("out/report.html").contains(&format!("{runs} runs")));
    }
}

#[test]
fn a_run_with_too_many_queued_messages_ends_as_a_failure() {
    let shell = Shell::new();
    shell.write(
        "queues.yaml",
        "version: 1\nname: queues\nduration: 60s\nmost_queued: 1\ncluster: {nodes: 20}\ntimeline:\n  \
         - {at: 5s, every: 50ms, update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}\n\
         thresholds:\n  false_positives.episodes: [\"count == 0\"]\n",
    );
    let done = shell.run("run queues.yaml --seeds 2 --format github");
    assert_eq!(done.code, 1, "{}", done.err);
    assert!(
        done.out.starts_with("::error title=queues%3A incomplete::2 of 2 runs"),
        "{}",
        done.out
    );
    assert!(done.err.contains("raise `most_queued`"), "{}", done.err);
}

#[test]
fn a_run_without_enough_memory_ends_as_a_failure() {
    let shell = Shell::new();
    // The estimate does not cover the packets that wait at slow nodes.
    shell.write(
        "flood.yaml",
        "version: 1\nname: flood\nduration: 1h\n\
         cluster: {nodes: 300, config: {probe_interval: 10ms, probe_timeout: 5ms}}\n\
         timeline: [{at: 1s, slow: {nodes: {pick: 100}, service: 1h}}]\n",
    );
    let done = shell.run("run flood.yaml --memory 20MB --format junit --out out");
    assert_eq!(done.code, 1, "{}", done.err);
    assert!(done.err.contains("memory limit of 20.0 MB exceeded"), "{}", done.err);
    assert!(
        done.out.contains("errors=\"1\"") && done.out.contains("<error type=\"unfinished\""),
        "{}",
        done.out
    );
    let done = shell.run("report out --format github");
    assert!(done.out.starts_with("::error title=flood%3A incomplete::"), "{}", done.out);
    let report: Value = serde_json::from_str(&shell.read("out/report.json")).expect("JSON");
    assert_eq!(report["passed"], false);
}
