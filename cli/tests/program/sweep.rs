//! Tests of sweeps: results, resuming, and shards that are killed and merged.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use crate::{Shell, assert_fits};

/// Eighteen short runs.
const SWEEP: &str =
    "sweep small.yaml --vary cluster.config.gossip_nodes=2..4 --vary network.loss=0%,5%";

/// Returns the contents of all files in a directory, keyed by relative path.
fn tree(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut open = vec![folder.to_owned()];
    while let Some(next) = open.pop() {
        for entry in fs::read_dir(&next).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                open.push(path);
            } else {
                let name = path.strip_prefix(folder).expect("below").to_owned();
                files.insert(name, fs::read(&path).expect("a file"));
            }
        }
    }
    files
}

/// Asserts that two folders hold the same bytes, naming the first file that differs.
#[track_caller]
fn assert_same_files(a: &Path, b: &Path) {
    let (left, right) = (tree(a), tree(b));
    let names = |t: &BTreeMap<PathBuf, Vec<u8>>| t.keys().cloned().collect::<Vec<_>>();
    assert_eq!(names(&left), names(&right), "{} and {}", a.display(), b.display());
    for (name, content) in &left {
        assert!(content == &right[name], "{} differs", name.display());
    }
}

/// Returns the number of stored runs in a directory.
pub(crate) fn kept(folder: &Path) -> usize {
    let points = fs::read_dir(folder.join("runs")).into_iter().flatten().flatten();
    let files = points.flat_map(|p| fs::read_dir(p.path()).into_iter().flatten().flatten());
    files.filter(|f| f.path().extension().is_some_and(|e| e == "json")).count()
}

#[test]
fn a_sweep_prints_a_table_and_writes_its_directory() {
    let shell = Shell::new();
    let done = shell.run(&format!("{SWEEP} --out a --metric detection.all:max --seeds 2"));
    assert_eq!(done.code, 0, "{}", done.err);
    assert_fits(&done.out);
    assert!(done.out.contains("gossip_nodes") && done.out.contains("5%"), "{}", done.out);
    let csv = shell.read("a/results.csv");
    assert!(
        csv.starts_with("point,cluster.config.gossip_nodes,network.loss,seed,metric,"),
        "{csv}"
    );
    let jsonl = shell.read("a/results.jsonl");
    assert_eq!(jsonl.lines().count() + 1, csv.lines().count());
    for name in ["sweep.json", "summary.csv", "sweep.md", "sweep.html", "runs/0005/2.json"] {
        assert!(!shell.read(&format!("a/{name}")).is_empty());
    }
    assert_eq!(kept(&shell.folder.join("a")), 12);
    // The output does not depend on the thread count or the directory name.
    let other =
        shell.run(&format!("{SWEEP} --out b --metric detection.all:max --seeds 2 --jobs 1"));
    assert_eq!(other.out.replace("b/sweep.html", "a/sweep.html"), done.out);
    assert_same_files(&shell.folder.join("a"), &shell.folder.join("b"));
    let again = shell.run(&format!("{SWEEP} --out b --metric detection.all:max --seeds 2"));
    assert!(again.err.contains("resuming: found 12 finished runs in b"), "{}", again.err);
    assert_same_files(&shell.folder.join("a"), &shell.folder.join("b"));
    // The scenario beside the stored runs of a point reproduces them.
    let alone = shell.run("run a/runs/0003/scenario.yaml --seed 2 --format json");
    let run: serde_json::Value = serde_json::from_str(&alone.out).expect("JSON");
    let kept: serde_json::Value =
        serde_json::from_str(&shell.read("a/runs/0003/2.json")).expect("JSON");
    assert_eq!(kept["run"]["digest"], run["runs"][0]["digest"]);
    assert_eq!(kept["scenario"], run["scenario"]["hash"]);
}

#[test]
fn a_scenario_that_is_valid_only_with_varied_values_keeps_its_first_seed() {
    let shell = Shell::new();
    let scenario = "version: 1\nname: late\nseed: 100\nduration: 5s\ncluster: {nodes: 3}\n\
                    timeline: [{at: 2s, crash: {nodes: node-5}}]\n";
    shell.write("late.yaml", scenario);
    let done = shell.run("sweep late.yaml --vary nodes=8,9 --seeds 2 --out late");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(shell.folder.join("late/runs/0000/101.json").exists());
}

#[test]
fn thresholds_affect_the_exit_code_only_with_strict() {
    let shell = Shell::new();
    let sweep = "sweep small.yaml --vary thresholds.detection.all=[max<1ms],[max<25s] --seeds 1";
    assert_eq!(shell.run(sweep).code, 0);
    assert_eq!(shell.run(&format!("{sweep} --strict")).code, 99);
}

#[test]
fn thresholds_of_shards_are_checked_by_merge() {
    let shell = Shell::new();
    let sweep = "sweep small.yaml --vary thresholds.detection.all=[max<1ms],[max<25s] --seeds 1";
    let refused = shell.run(&format!("{sweep} --strict --shard 0/2 --out a"));
    assert_eq!(refused.code, 2, "{}", refused.err);
    assert!(refused.err.contains("pass it to `wavetank merge`"), "{}", refused.err);
    for (shard, out) in [("0/2", "a"), ("1/2", "b")] {
        assert_eq!(shell.run(&format!("{sweep} --shard {shard} --out {out}")).code, 0);
    }
    assert_eq!(shell.run("merge a b --out all").code, 0);
    assert_eq!(shell.run("merge a b --out all --strict").code, 99);
}

#[test]
fn invalid_sweeps_are_refused_before_anything_runs() {
    let shell = Shell::new();
    for (arguments, wanted) in [
        ("sweep small.yaml", "--vary"),
        ("sweep --vary nodes=8", "<SCENARIO>"),
        ("sweep small.yaml --vary nodes", "expected KEY=V1,V2"),
        ("sweep small.yaml --vary cluster.config.gossip_nodes=3,x", "--> --vary:1:"),
        ("sweep small.yaml --vary cluster.config.gosip_nodes=3", "gossip_nodes"),
        ("sweep small.yaml --vary preset=memberlist-lan,consul-len", "consul-lan"),
        ("sweep small.yaml --vary nodes=8,many", "nodes: expected a positive integer"),
        (
            "sweep small.yaml --vary nodes=8 --metric detection.al:max",
            "did you mean `detection.all`?",
        ),
        ("sweep small.yaml --vary nodes=1..9000 --seeds 100", "900000 runs (the limit is 100000)"),
        ("sweep small.yaml --vary seed=1,2", "--seeds"),
        ("sweep small.yaml --vary nodes=8 --shard 2/2 --out x", "shard 2/2 is out of range"),
        ("sweep small.yaml --vary nodes=8 --shard 0/2", "--out"),
        ("sweep small.yaml --vary nodes=8 --shards 4 --out x", "--shard i/4"),
        ("sweep - --vary nodes=8 --emit slurm", "from stdin"),
        ("sweep small.yaml --vary nodes=8..1007 --emit github --shards 999", "limit of 256"),
        ("merge nowhere --out x", "nowhere"),
    ] {
        let input = if arguments.contains(" - ") { crate::SMALL } else { "" };
        let done = shell.run_with(arguments, input);
        assert_eq!(done.code, 2, "{arguments}: {}", done.err);
        assert!(done.err.contains(wanted), "{arguments}: {}", done.err);
        assert_eq!(done.out, "");
    }
    assert!(!shell.folder.join("x").exists());
}

#[test]
fn a_warning_names_the_varied_value_and_is_shown_with_quiet() {
    let shell = Shell::new();
    let doubt = "suspicions never wait for confirmations";
    let loss = "--vary network.loss=0%,5% --seeds 1";
    let some = format!("sweep small.yaml --vary cluster.config.suspicion_mult=2,3 {loss} --quiet");
    let done = shell.run(&some);
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.err.contains(doubt), "{}", done.err);
    assert!(done.err.contains("1 | cluster.config.suspicion_mult=2\n"), "{}", done.err);
    assert_eq!(done.err.matches("warning").count(), 1, "{}", done.err);
    let all = shell.run(&format!("sweep small.yaml --set cluster.config.suspicion_mult=2 {loss}"));
    assert!(all.err.contains(doubt) && !all.err.contains("(at"), "{}", all.err);
}

#[test]
fn a_directory_belongs_to_one_sweep() {
    let shell = Shell::new();
    shell.write("notes/readme", "mine");
    let run = |arguments: &str| shell.run(&format!("{SWEEP} --seeds 1 {arguments}"));
    let foreign = run("--out notes");
    assert!(foreign.code == 2 && foreign.err.contains("(no sweep.json)"));
    assert_eq!(run("--out a").code, 0);
    for (change, wanted) in [
        ("--seeds 2", "starting at 1, not 2 seeds starting at 1"),
        ("--vary nodes=8,9 --seeds 1", "(varies "),
        ("--set duration=31s --seeds 1", "different settings"),
    ] {
        let done = shell.run(&format!("{SWEEP} {change} --out a"));
        assert_eq!(done.code, 2, "{}", done.err);
        assert!(done.err.contains(wanted) && done.err.contains("--out"), "{}", done.err);
    }
    // A damaged run file is reported and rerun. A run file from another point is refused.
    let whole = shell.read("a/runs/0001/1.json");
    shell.write("a/runs/0001/1.json", &whole[..whole.len() - 9]);
    let done = run("--out a");
    assert!(done.code == 0 && done.err.contains("1.json is unusable"), "{}", done.err);
    assert_eq!(shell.read("a/runs/0001/1.json"), whole);
    shell.write("a/runs/0001/1.json", &shell.read("a/runs/0002/1.json"));
    let done = run("--out a");
    assert!(
        done.code == 2 && done.err.contains("1.json belongs to a different experiment"),
        "{}",
        done.err
    );
}

/// A simple random number generator, to choose when a process is killed.
fn next(state: &mut u64) -> u64 {
    *state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
    *state >> 33
}

/// Starts a shard and kills it once it has stored about `runs` more runs. Returns whether it was
/// still running.
fn run_and_kill(shell: &Shell, arguments: &str, folder: &Path, runs: usize) -> bool {
    let before = kept(folder);
    let mut child = shell.command(arguments).spawn().expect("the binary");
    while kept(folder) < before + runs && child.try_wait().expect("the exit status").is_none() {
        std::thread::yield_now();
    }
    child.kill().expect("killed");
    !child.wait().expect("the exit status").success()
}

#[test]
fn killed_resumed_and_merged_shards_equal_a_sweep_on_one_machine() {
    let shell = Shell::new();
    let folder = |name: &str| shell.folder.join(name);
    let sweep = format!("{SWEEP} --seeds 6 --metric detection.all:max --quiet");
    assert_eq!(shell.run(&format!("{sweep} --out whole")).code, 0);
    let mut state = 7;
    for count in [1, 2, 3] {
        let mut kills = 0;
        let mut names: Vec<String> = Vec::new();
        for index in 0..count {
            let name = format!("part-{index}-{count}");
            let shard = format!("{sweep} --shard {index}/{count} --out {name}");
            for _ in 0..3 {
                let after = next(&mut state) as usize % 5;
                kills += u32::from(run_and_kill(&shell, &shard, &folder(&name), after));
            }
            let done = shell.run(&shard);
            assert_eq!(done.code, 0, "{}", done.err);
            names.push(name);
        }
        assert!(kills > 0, "nothing was killed");
        let at = next(&mut state) as usize % names.len();
        names.rotate_left(at);
        if count > 1 {
            // The error lists the missing runs and the command that produces them.
            let gap = shell.run(&format!("merge {} --out gap", names[1..].join(" ")));
            assert_eq!(gap.code, 1, "{}", gap.err);
            assert!(gap.err.contains(" runs are missing"), "{}", gap.err);
            let command = gap.err.lines().find_map(|l| l.trim().strip_prefix("wavetank "));
            let command = command.expect("a command").split("   #").next().expect("its arguments");
            let command = command.replace('\'', "");
            let lost = names[0].clone();
            names[0] = command.rsplit_once(' ').expect("a folder").1.to_owned();
            let done = shell.run(&command);
            assert_eq!(done.code, 0, "{command}: {}", done.err);
            // Runs that are in both folders are equal.
            names.push(lost);
        }
        let out = format!("merged-{count}");
        let done = shell.run(&format!("merge {} --out {out} --quiet", names.join(" ")));
        assert_eq!(done.code, 0, "{}", done.err);
        assert_same_files(&folder("whole"), &folder(&out));
        let _ = fs::remove_dir_all(folder(&names[0]));
    }
}

#[test]
fn runs_that_disagree_are_not_merged() {
    let shell = Shell::new();
    let sweep = format!("{SWEEP} --seeds 1 --quiet");
    for name in ["a", "b"] {
        assert_eq!(shell.run(&format!("{sweep} --out {name}")).code, 0);
    }
    // Forge a run with a different digest and a valid checksum, as another build might write it.
    let text = shell.read("b/runs/0004/1.json");
    let mut file: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    let (head, run) = text.split_once("\"run\":").expect("a run");
    let run = run.trim_end().strip_suffix('}').expect("the end");
    let digest = file["run"]["digest"].take();
    let other = run.replace(digest.as_str().expect("a digest"), "0000");
    let checksum = |run: &str| format!("blake3:{}", blake3::hash(run.as_bytes()).to_hex());
    assert!(head.contains(&checksum(run)));
    let head = head.replace(&checksum(run), &checksum(&other));
    shell.write("b/runs/0004/1.json", &format!("{head}\"run\":{other}}}\n"));
    let done = shell.run("merge b a --out c");
    assert_eq!(done.code, 1, "{}", done.err);
    for wanted in ["a/runs/0004/1.json", "b/runs/0004/1.json", "differ"] {
        assert!(done.err.contains(wanted), "{}", done.err);
    }
    assert!(!shell.folder.join("c").exists());
}

#[test]
fn the_shard_is_detected_from_batch_system_variables() {
    let shell = Shell::new();
    let with = |variables: &[(&str, &str)], arguments: &str| {
        let mut command = shell.command(&format!("{SWEEP} --seeds 1 {arguments}"));
        command.envs(variables.iter().copied());
        let output = command.output().expect("the binary");
        (output.status.code(), String::from_utf8(output.stderr).expect("UTF-8"))
    };
    let slurm = [
        ("SLURM_ARRAY_TASK_ID", "2"),
        ("SLURM_ARRAY_TASK_MIN", "1"),
        ("SLURM_ARRAY_TASK_COUNT", "3"),
    ];
    let (code, err) = with(&slurm, "--out s");
    assert!(code == Some(0) && err.contains("shard 1/3 of a Slurm array"), "{err}");
    assert_eq!(kept(&shell.folder.join("s")), 2);
    let (code, err) = with(&slurm, "");
    assert!(code == Some(2) && err.contains("add `--out DIR`"), "{err}");
    let (code, err) = with(&[("JOB_COMPLETION_INDEX", "1")], "--out k");
    assert!(code == Some(2) && err.contains("--shards N"), "{err}");
    let indexed = [("JOB_COMPLETION_INDEX", "1"), ("WAVETANK_SHARDS", "6")];
    let (code, err) = with(&indexed, "--out k");
    assert!(code == Some(0) && err.contains("JOB_COMPLETION_INDEX"), "{err}");
    assert_eq!(kept(&shell.folder.join("k")), 1);
    // `--shard` overrides the variables, and a Slurm job that is not an array is not a shard.
    let (code, _) = with(&slurm, "--out all --shard 0/1");
    assert_eq!((code, kept(&shell.folder.join("all"))), (Some(0), 6));
    let (code, _) = with(&[("SLURM_JOB_ID", "7")], "--out plain");
    assert_eq!((code, kept(&shell.folder.join("plain"))), (Some(0), 6));
}

#[test]
fn tune_locks_its_output_directory() {
    let shell = Shell::new();
    let search = "tune small.yaml --conditions none --vary gossip_nodes=2,3 --seeds 4 \
                  --fp-rate 5 --quiet --out t";
    // Runs of eight nodes have too few node-hours to rule out rarer events.
    let rare = shell.run(
        "tune small.yaml --conditions none --vary gossip_nodes=2,3 --seeds 4 --fp-rate 0.0001",
    );
    assert!(rare.code == 2 && rare.err.contains("use --fp-rate 0.0004"), "{}", rare.err);
    let first = shell.run(search);
    assert_eq!(first.code, 0, "{}", first.err);
    let file = std::fs::File::open(shell.folder.join("t")).expect("the search's folder");
    file.lock().expect("a lock");
    let second = shell.run(search);
    assert!(
        second.code == 1 && second.err.contains("another process is writing to t"),
        "{}",
        second.err
    );
    drop(file);
    assert_eq!(shell.run(search).out, first.out);
}

#[test]
fn tune_uses_the_false_positive_rate_that_3000_runs_can_confirm() {
    let done = Shell::new()
        .run("tune small.yaml --conditions none --nodes 3 --vary gossip_nodes=2,3 --seeds 4");
    assert_eq!(done.code, 0, "{}", done.err);
    let said = done.out.split_whitespace().collect::<Vec<_>>().join(" ");
    // 3,000 runs of 30s that end with two nodes. The upper bound for zero events is 3.69.
    assert!(
        said.contains("0 false positives in 51.7 node-hours: at most 0.0714 per node-hour"),
        "{said}"
    );
}

#[test]
fn two_processes_cannot_write_to_one_directory() {
    let shell = Shell::new();
    let endless = "sweep small.yaml --vary nodes=8,9 --seeds 40000 --jobs 1 --quiet --out a";
    let mut child = shell.command(endless).spawn().expect("the binary");
    while kept(&shell.folder.join("a")) == 0 {
        assert!(child.try_wait().expect("the exit status").is_none(), "the sweep exited early");
        std::thread::yield_now();
    }
    let done = shell.run(endless);
    assert!(done.code == 1 && done.err.contains("another process is writing to a"), "{}", done.err);
    child.kill().expect("killed");
    child.wait().expect("the exit status");
}

#[cfg(unix)]
#[test]
fn an_interrupted_sweep_keeps_finished_runs_and_names_the_command_to_resume() {
    let shell = Shell::new();
    let sweep = "sweep small.yaml --vary nodes=8,9 --seeds 40000 --jobs 1 --out a";
    let child = shell.command(sweep).spawn().expect("the binary");
    while kept(&shell.folder.join("a")) == 0 {
        std::thread::yield_now();
    }
    let pid = child.id().to_string();
    assert!(
        std::process::Command::new("kill").args(["-INT", &pid]).status().expect("kill").success()
    );
    let output = child.wait_with_output().expect("the exit status");
    let err = String::from_utf8(output.stderr).expect("UTF-8");
    assert_eq!(output.status.code(), Some(130), "{err}");
    let runs = kept(&shell.folder.join("a"));
    assert!(err.contains(&format!("interrupted after {runs} of 80000 runs")), "{err}");
    assert!(err.contains(&format!("wavetank {sweep}")), "{err}");
}

#[test]
fn an_emitted_job_runs_the_whole_sweep() {
    let shell = Shell::new();
    let sweep = format!("{SWEEP} --seeds 1 --quiet");
    let done = shell.run(&format!("{sweep} --emit slurm --shards 2 --out all --emit-to job.sh"));
    assert_eq!((done.code, done.out.as_str()), (0, ""), "{}", done.err);
    let program = Path::new(env!("CARGO_BIN_EXE_wavetank")).parent().expect("its folder");
    let path = format!("{}:{}", program.display(), std::env::var("PATH").unwrap_or_default());
    for index in ["0", "1"] {
        let mut command = std::process::Command::new("sh");
        command.arg("job.sh").current_dir(&shell.folder).env("PATH", &path);
        let output = command.env("SLURM_ARRAY_TASK_ID", index).output().expect("a shell");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    assert_eq!(shell.run("merge all/shard-0 all/shard-1 --out merged").code, 0);
    assert_eq!(shell.run(&format!("{sweep} --out whole")).code, 0);
    assert_same_files(&shell.folder.join("whole"), &shell.folder.join("merged"));
}

#[test]
fn a_small_sweep_shows_every_point_and_requested_metric() {
    let metrics = ["detection.all", "detection.first", "bandwidth.node", "bandwidth.node.probe"];
    let options = metrics.map(|metric| format!("--metric {metric}:max")).join(" ");
    let vary = "--vary GossipNodes=1..4 --vary RetransmitMult=1..4";
    let done = Shell::new().run(&format!("sweep small.yaml {vary} --seeds 1 {options}"));
    assert_eq!(done.code, 0, "{}", done.err);
    assert_fits(&done.out);
    assert!(!done.out.contains("more combination"), "{}", done.out);
    for heading in ["detection.all: max", "First detection, max", "Probe bandwidth"] {
        assert!(done.out.contains(heading), "{heading}: {}", done.out);
    }
}
