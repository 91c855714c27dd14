//! Runs Wavetank on hostile files: valid files with random corruption, a password, CI runner
//! commands and control sequences. Wavetank must terminate, print no control sequences or secrets,
//! and change no file outside its output directory.
//!
//! Each input is derived from its number. `make fuzz` runs 10,000 of each kind (`FUZZ_INPUTS`),
//! starting at `FUZZ_FIRST`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use wavetank::protocol::rng::{CounterRng, Rng, RngKeys};
use wavetank_tests::{
    fuzz,
    planted::{COMMANDS, PASSWORD, active_line, plant},
};

use crate::{Output, SMALL, Shell};

/// An input that takes longer than this is a failure.
const TIMEOUT: Duration = Duration::from_secs(60);
const FORMATS: [&str; 7] = ["text", "json", "markdown", "csv", "junit", "github", "openmetrics"];
/// Files that Wavetank must not change, both next to its output directory and inside it.
const FOREIGN_FILES: [&str; 4] =
    ["pictures/wedding.png", "notes.md", "out/thesis.tex", "out/plots/mine.svg"];
/// A scenario whose report has tags, incidents, views and curves. Its strings are quoted so that
/// they can be replaced.
const RICH: &str = "version: 1
name: \"rich\"
description: \"what goes wrong\"
seeds: 2
duration: 20s
cluster: {preset: serf-local, nodes: 6, tags: {\"role\": \"web\"}}
timeline:
  - {at: 2s, for: 9s, partition: {groups: [{pick: 2}, rest]}}
  - {at: 3s, user-event: {nodes: {pick: 1}, name: \"deploy\"}}
thresholds:
  false_positives.episodes: [\"count == 0\"]
";

fn number(variable: &str, usual: u64) -> u64 {
    std::env::var(variable).map_or(usual, |n| n.parse().expect("a number"))
}

fn pick<T: Copy>(all: &[T], rng: &mut CounterRng) -> T {
    all[rng.below(all.len() as u32) as usize]
}

/// Runs `FUZZ_INPUTS` inputs (default: `usual`) on all CPUs, with one [`Shell`] per thread.
/// `try_input` returns the exit code or a description of the failure.
fn for_all_inputs(
    usual: u64,
    try_input: impl Fn(&Shell, &mut CounterRng) -> Result<i32, String> + Sync,
) {
    let (first, inputs) = (number("FUZZ_FIRST", 0), number("FUZZ_INPUTS", usual));
    let (next, refused) = (AtomicU64::new(first), AtomicU64::new(0));
    let work = || {
        let shell = Shell::new();
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= first + inputs {
                return;
            }
            match try_input(&shell, &mut RngKeys::new(1).stream(number)) {
                Ok(code) => drop(refused.fetch_add(u64::from(code == 2), Ordering::Relaxed)),
                Err(finding) => panic!("input {number}: {finding}"),
            }
        }
    };
    std::thread::scope(|scope| {
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        (0..threads).for_each(|_| drop(scope.spawn(work)));
    });
    // Some inputs must be accepted, or only the parsers would be tested.
    let refused = refused.into_inner();
    assert!(
        inputs < 20 || (inputs / 20..inputs * 19 / 20).contains(&refused),
        "{refused} of {inputs} were refused"
    );
}

/// Runs Wavetank to completion. Returns an error if it hangs, crashes or prints forbidden output.
fn run_checked(shell: &Shell, arguments: &str) -> Result<Output, String> {
    let file = |name: &str| fs::File::create(shell.folder.join(name)).expect("a file");
    let mut command = shell.command(arguments);
    command.stdin(Stdio::null()).stdout(file("said.out")).stderr(file("said.err"));
    let mut child = command.spawn().expect("the binary");
    let began = Instant::now();
    let code = loop {
        if let Some(status) = child.try_wait().expect("the exit status") {
            break status.code().unwrap_or(-1);
        }
        if began.elapsed() > TIMEOUT {
            let _ = child.kill();
            return Err(format!("`{arguments}` timed out"));
        }
        std::thread::sleep(Duration::from_micros(500));
    };
    let said = |name| String::from_utf8(fs::read(shell.folder.join(name)).expect("the output"));
    let (Ok(out), Ok(err)) = (said("said.out"), said("said.err")) else {
        return Err(format!("`{arguments}` printed invalid UTF-8"));
    };
    if ![0, 1, 2, 99].contains(&code) {
        return Err(format!("`{arguments}` exited with {code}: {err}"));
    }
    // Wavetank's own annotations are allowed, but the planted one (`::error file=x::planted`) is
    // not.
    let is_checked = |line: &&str| {
        !(arguments.contains("github") && line.starts_with("::error ") && !line.contains("=x::"))
    };
    let lines: Vec<&str> = out.split('\n').filter(is_checked).collect();
    if let Some(line) = active_line(&lines.join("\n")).or(active_line(&err)) {
        return Err(format!("`{arguments}` prints {line:?}"));
    }
    if code == 2
        && let Some(line) = (out + &err).lines().find(|line| line.contains(PASSWORD))
    {
        return Err(format!("`{arguments}` shows the password: {line}"));
    }
    Ok(Output { code, out: String::new(), err })
}

#[test]
fn hostile_scenarios_produce_safe_output() {
    for_all_inputs(60, |shell, rng| {
        let text = match rng.below(4) {
            0 => plant(&fuzz::input(2, u64::from(rng.below(u32::MAX))), rng),
            1 => plant(pick(&[SMALL, RICH], rng), rng),
            _ => hostile_scenario(rng),
        };
        shell.write("hostile.yaml", &text);
        let format = pick(&FORMATS, rng);
        let short = "--quiet --seeds 1 --set duration=3s --memory 200MB";
        let done = run_checked(
            shell,
            &match rng.below(5) {
                0 => "check hostile.yaml".to_owned(),
                1 => "check hostile.yaml --format json".to_owned(),
                2 => format!("run hostile.yaml {short} --view node-0"),
                _ => format!("run hostile.yaml {short} --nodes 5 --format {format}"),
            },
        )?;
        Ok(done.code)
    });
}

/// Returns a valid scenario with hostile strings.
fn hostile_scenario(rng: &mut CounterRng) -> String {
    let mut text = RICH.to_owned();
    for word in ["rich", "what goes wrong", "role", "web", "deploy"] {
        if rng.below(4) == 0 {
            let hostile = json!(format!("{word}{}", pick(&COMMANDS, rng))).to_string();
            text = text.replace(&format!("\"{word}\""), &hostile);
        }
    }
    text
}

#[test]
fn hostile_reports_produce_safe_output() {
    let reports = reports();
    for_all_inputs(60, |shell, rng| {
        let report = &reports[rng.below(reports.len() as u32) as usize];
        let text = match rng.below(3) {
            0 => plant(report, rng),
            _ => replanted(report, rng),
        };
        shell.write("hostile.json", &text);
        let format = pick(&FORMATS, rng);
        let done = run_checked(
            shell,
            &match rng.below(4) {
                0 => format!(
                    "compare hostile.json small.yaml --quiet --format {}",
                    pick(&FORMATS[..4], rng)
                ),
                1 => "report hostile.json --out rendered --quiet".to_owned(),
                _ => format!("report hostile.json --format {format}"),
            },
        )?;
        check_harmless(&shell.folder.join("rendered"))?;
        let _ = fs::remove_dir_all(shell.folder.join("rendered"));
        Ok(done.code)
    });
}

/// Returns genuine JSON reports to mutate.
fn reports() -> Vec<String> {
    let shell = Shell::new();
    shell.write("rich.yaml", RICH);
    ["small", "rich"].map(|name| shell.run(&format!("run {name}.yaml --format json")).out).to_vec()
}

/// Replaces some values of a report with hostile ones. The result is still valid JSON.
fn replanted(report: &str, rng: &mut CounterRng) -> String {
    let mut report: Value = serde_json::from_str(report).expect("JSON");
    for _ in 0..=rng.below(3) {
        let mut at = &mut report;
        // Descends to a random value.
        for _ in 0..rng.below(9) {
            let len = match at {
                Value::Array(items) => items.len(),
                Value::Object(fields) => fields.len(),
                _ => 0,
            };
            if len == 0 {
                break;
            }
            let nth = rng.below(len as u32) as usize;
            at = match at {
                Value::Array(items) => &mut items[nth],
                Value::Object(fields) => fields.values_mut().nth(nth).expect("a field"),
                leaf => leaf,
            };
        }
        // Wavetank may print any string in a report, so plant passwords only in other values.
        *at = match at {
            Value::String(text) => json!(format!("{text}{}", pick(&COMMANDS, rng))),
            Value::Object(fields) => {
                let mut fields = fields.clone();
                fields.insert(pick(&COMMANDS, rng).to_owned(), json!({"password": PASSWORD}));
                Value::Object(fields)
            }
            Value::Number(_) => {
                pick(&[json!(0), json!(-1), json!(u64::MAX), json!(1e308)].each_ref(), rng).clone()
            }
            _ => json!(PASSWORD),
        };
    }
    report.to_string()
}

#[test]
fn hostile_directories_do_not_cause_changes_to_other_files() {
    let whole = Shell::new();
    assert_eq!(whole.run("run small.yaml --out out --quiet").code, 0);
    for_all_inputs(40, |shell, rng| {
        for name in ["out", "pictures", "new"] {
            let _ = fs::remove_dir_all(shell.folder.join(name));
        }
        copy(&whole.folder.join("out"), &shell.folder.join("out"), rng);
        for name in FOREIGN_FILES {
            shell.write(name, "mine");
        }
        for _ in 0..rng.below(3) {
            mutate_folder(shell, rng);
        }
        let before = foreign(shell);
        let done = run_checked(
            shell,
            match rng.below(7) {
                0 => "report out",
                1 => "report out --out out",
                2 => "report out --out new",
                3 => "run small.yaml --out out --quiet",
                4 => "run small.yaml --out out --seeds 2",
                5 => "sweep small.yaml --vary suspicion_mult=3,4 --out out --quiet",
                _ => "compare out small.yaml --out new",
            },
        )?;
        if foreign(shell) != before {
            return Err(format!("an unrelated file changed: {before:?}, now {:?}", foreign(shell)));
        }
        check_harmless(&shell.folder.join("new"))?;
        Ok(done.code)
    });
}

/// Copies a folder, sometimes without one of its files.
fn copy(from: &Path, to: &Path, rng: &mut CounterRng) {
    fs::create_dir_all(to).expect("a folder");
    for path in entries(from) {
        let there = to.join(path.file_name().expect("a name"));
        if path.is_dir() {
            copy(&path, &there, rng);
        } else if rng.below(12) > 0 {
            fs::copy(&path, there).expect("a copy");
        }
    }
}

/// Applies random damage to a results directory.
fn mutate_folder(shell: &Shell, rng: &mut CounterRng) {
    let out = shell.folder.join("out");
    let names = [
        "report.json",
        "report.html",
        "scenario.yaml",
        "junit.xml",
        "plots/detection.svg",
        "plots",
        "runs",
    ];
    let victim = out.join(pick(&names, rng));
    let remove = || drop(fs::remove_file(&victim).or_else(|_| fs::remove_dir_all(&victim)));
    match rng.below(4) {
        0 if victim.is_file() => {
            let text = plant(&String::from_utf8_lossy(&fs::read(&victim).expect("a file")), rng);
            fs::write(&victim, text).expect("a file");
        }
        #[cfg(unix)]
        1 | 2 => {
            remove();
            let to = if victim.extension().is_some() { "notes.md" } else { "pictures" };
            let _ = std::os::unix::fs::symlink(shell.folder.join(to), &victim);
        }
        _ => {
            remove();
            let _ = fs::create_dir_all(victim.join("0"));
        }
    }
}

/// Returns the files that must not change, with their contents.
fn foreign(shell: &Shell) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = entries(&shell.folder.join("pictures"));
    files.extend(FOREIGN_FILES.map(|name| shell.folder.join(name)));
    files.into_iter().map(|file| (file.clone(), fs::read(&file).unwrap_or_default())).collect()
}

/// Returns an error if a written file contains sequences that act on a terminal or a CI runner.
fn check_harmless(folder: &Path) -> Result<(), String> {
    for file in entries(folder) {
        if file.is_dir() {
            check_harmless(&file)?;
        } else if let Ok(text) = String::from_utf8(fs::read(&file).expect("a file"))
            && let Some(line) = active_line(&text)
        {
            let line: String = line.chars().take(300).collect();
            return Err(format!("{} has {line:?}", file.display()));
        }
    }
    Ok(())
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut all: Vec<PathBuf> = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .map(|entry| entry.expect("an entry").path())
        .collect();
    all.sort();
    all
}
