//! Parses every job file and checks it against the documentation of its batch system.

use granit_parser::{Event, Parser};
use serde_json::{Map, Value};

use super::*;

const SCENARIO: &str =
    "version: 1\nname: my sweep\n# it's 5% \"quoted\" {{x}} ${y}\n\nduration: 9s\n";

fn job(scenario: Option<&str>, shards: u32) -> Job {
    let words = ["wavetank", "sweep", "my.yaml", "--vary", "network.loss={a: [1, 'x']},5%"];
    Job {
        name: job_name("My  sweep!"),
        command: words.map(str::to_owned).to_vec(),
        scenario_index: Some(2),
        scenario: scenario.map(str::to_owned),
        shards,
        out: "out put".to_owned(),
        mebibytes: 99,
    }
}

/// Parses YAML documents into JSON values; all scalars become strings.
fn read(text: &str) -> Vec<Value> {
    let mut events = Parser::new_from_str(text).map(|e| e.expect("well-formed YAML").0);
    let mut documents = Vec::new();
    while let Some(event) = events.next() {
        if matches!(event, Event::Scalar(..) | Event::SequenceStart(..) | Event::MappingStart(..)) {
            documents.push(value(event, &mut events));
        }
    }
    documents
}

fn value<'a>(event: Event<'a>, events: &mut dyn Iterator<Item = Event<'a>>) -> Value {
    match event {
        Event::Scalar(text, ..) => Value::from(text.into_owned()),
        Event::SequenceStart(..) => {
            let mut list = Vec::new();
            loop {
                match events.next().expect("the end of a list") {
                    Event::SequenceEnd => return Value::from(list),
                    event => list.push(value(event, events)),
                }
            }
        }
        Event::MappingStart(..) => {
            let mut map = Map::new();
            loop {
                match events.next().expect("the end of a map") {
                    Event::MappingEnd => return Value::from(map),
                    key => {
                        let key = value(key, events);
                        let event = events.next().expect("a value");
                        let old = map
                            .insert(key.as_str().expect("a key").to_owned(), value(event, events));
                        assert_eq!(old, None, "duplicate key");
                    }
                }
            }
        }
        other => panic!("unexpected {other:?}"),
    }
}

/// Returns the string at a path such as `/spec/completions`.
#[track_caller]
fn at<'a>(value: &'a Value, path: &str) -> &'a str {
    let found = value.pointer(path).unwrap_or_else(|| panic!("no {path} in {value:#}"));
    found.as_str().unwrap_or_else(|| panic!("{path} is {found}"))
}

/// Splits a command line into words with a POSIX shell, with these variables set.
fn words(line: &str, variables: &[(&str, &str)]) -> Vec<String> {
    let mut command = std::process::Command::new("/bin/sh");
    command.args(["-c", &format!("wavetank() {{ printf '%s\\n' wavetank \"$@\"; }}\n{line}")]);
    command.envs(variables.iter().copied());
    let output = command.output().expect("a shell");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("UTF-8").lines().map(str::to_owned).collect()
}

/// The expected command of shard 3 of 8.
fn third_shard(scenario: &str, out: &str, more: &[&str]) -> Vec<String> {
    let first = ["wavetank", "sweep", scenario, "--vary", "network.loss={a: [1, 'x']},5%"];
    let out = format!("{out}/shard-3");
    let mut all: Vec<&str> = first.to_vec();
    all.extend(more);
    all.extend(["--out", &out]);
    all.into_iter().map(str::to_owned).collect()
}

#[test]
fn slurm_output_is_a_job_array() {
    let text = job(Some(SCENARIO), 8).text(BatchSystem::Slurm);
    // sbatch reads its options only before the first command.
    let (head, body) = text.split_once("\nexec ").expect("a command");
    assert!(head.starts_with("#!/bin/sh\n") && head.lines().all(|l| l.starts_with('#')));
    for wanted in
        ["#SBATCH --array=0-7%8", "#SBATCH --job-name=my-sweep", "#SBATCH --mem-per-cpu=99M"]
    {
        assert!(head.lines().any(|l| l == wanted), "{wanted} in {head}");
    }
    let variables = [("SLURM_ARRAY_TASK_ID", "3"), ("SLURM_CPUS_PER_TASK", "2")];
    let wanted = third_shard("my.yaml", "out put", &["--shard", "3/8", "--jobs", "2"]);
    assert_eq!(words(body, &variables), wanted);
}

#[test]
fn kubernetes_output_is_an_indexed_job_with_the_shard_count() {
    let documents = read(&job(Some(SCENARIO), 8).text(BatchSystem::Kubernetes));
    let [map, job_object] = &documents[..] else { panic!("two documents") };
    assert_eq!((at(map, "/apiVersion"), at(map, "/kind")), ("v1", "ConfigMap"));
    assert_eq!(at(map, "/data/scenario.yaml"), SCENARIO);
    assert_eq!((at(job_object, "/apiVersion"), at(job_object, "/kind")), ("batch/v1", "Job"));
    assert_eq!(at(job_object, "/spec/completionMode"), "Indexed");
    assert_eq!(at(job_object, "/spec/completions"), "8");
    // Kubernetes allows only these two for jobs.
    let policy = at(job_object, "/spec/template/spec/restartPolicy");
    assert!(["Never", "OnFailure"].contains(&policy));
    let container = "/spec/template/spec/containers/0";
    assert_eq!(at(job_object, &format!("{container}/env/0/value")), "8");
    let mounts = job_object.pointer(&format!("{container}/volumeMounts")).expect("mounts");
    let volumes = job_object.pointer("/spec/template/spec/volumes").expect("volumes");
    for mount in mounts.as_array().expect("a list") {
        let name = |v: &&Value| v["name"] == mount["name"];
        assert!(volumes.as_array().expect("a list").iter().any(|v| name(&v)), "{mount}");
    }
    assert_eq!(volumes.pointer("/0/configMap/name"), map.pointer("/metadata/name"));
    let line = at(job_object, &format!("{container}/args/0")).replacen("exec ", "", 1);
    let wanted = third_shard("/scenario/scenario.yaml", "/results", &["--shard", "3/8"]);
    assert_eq!(words(&line, &[("JOB_COMPLETION_INDEX", "3")]), wanted);
}

#[test]
fn a_built_in_scenario_needs_no_file() {
    let documents = read(&job(None, 8).text(BatchSystem::Kubernetes));
    assert_eq!(documents.len(), 1);
    assert!(at(&documents[0], "/spec/template/spec/containers/0/args/0").contains(" my.yaml "));
    let nomad: Value = serde_json::from_str(&job(None, 8).text(BatchSystem::Nomad)).expect("JSON");
    assert_eq!(nomad["Job"]["TaskGroups"][0]["Tasks"][0]["Templates"], serde_json::json!([]));
}

#[test]
fn nomad_output_is_a_batch_job_with_one_allocation_per_shard() {
    let text = job(Some(SCENARIO), 8).text(BatchSystem::Nomad);
    let whole: Value = serde_json::from_str(&text).expect("JSON");
    let job_object = &whole["Job"];
    assert_eq!((at(job_object, "/Type"), at(job_object, "/ID")), ("batch", "my-sweep"));
    let group = &job_object["TaskGroups"][0];
    assert_eq!(group["Count"], 8);
    let task = &group["Tasks"][0];
    assert_eq!(at(task, "/Templates/0/EmbeddedTmpl"), SCENARIO);
    let volume = at(task, "/VolumeMounts/0/Volume");
    assert_eq!(at(group, &format!("/Volumes/{volume}/Type")), "host");
    let line = at(task, "/Config/args/1").replacen("exec ", "", 1);
    // Nomad itself would interpolate `${...}`.
    assert!(!line.contains("${"), "{line}");
    let wanted = third_shard("local/scenario.yaml", "/results", &["--shard", "3/8"]);
    assert_eq!(words(&line, &[("NOMAD_ALLOC_INDEX", "3")]), wanted);
}

#[test]
fn github_output_is_a_matrix_with_a_dependent_merge_job() {
    let documents = read(&job(Some(SCENARIO), 8).text(BatchSystem::Github));
    let [workflow] = &documents[..] else { panic!("one document") };
    assert_eq!(at(workflow, "/on"), "workflow_dispatch");
    let matrix = workflow.pointer("/jobs/shard/strategy/matrix/shard").expect("a matrix");
    assert_eq!(matrix.as_array().expect("a list").len(), 8);
    assert_eq!(at(workflow, "/jobs/merge/needs"), "shard");
    for (_, job) in workflow["jobs"].as_object().expect("jobs") {
        assert!(job["runs-on"].is_string());
        for step in job["steps"].as_array().expect("steps") {
            assert!(step["uses"].is_string() != step["run"].is_string(), "{step}");
        }
    }
    let line = at(workflow, "/jobs/shard/steps/2/run").replace("${{ matrix.shard }}", "3");
    assert_eq!(words(&line, &[]), third_shard("my.yaml", "out put", &["--shard", "3/8"]));
    let upload = at(workflow, "/jobs/shard/steps/3/with/path");
    assert_eq!(upload, "out put/shard-${{ matrix.shard }}");
}

#[test]
fn gitlab_provides_index_and_total() {
    let documents = read(&job(Some(SCENARIO), 8).text(BatchSystem::Gitlab));
    let [jobs] = &documents[..] else { panic!("one document") };
    assert_eq!(at(jobs, "/my-sweep-shard/parallel"), "8");
    assert_eq!(at(jobs, "/my-sweep-merge/needs/0"), "my-sweep-shard");
    let line = at(jobs, "/my-sweep-shard/script/1");
    // The index is in GitLab's variables and counts from 1.
    assert_eq!(words(line, &[("CI_NODE_INDEX", "3")]), third_shard("my.yaml", "out put", &[]));
    // GitLab refuses `parallel: 1`.
    assert!(!job(None, 1).text(BatchSystem::Gitlab).contains("parallel:"));
}

#[test]
fn parallel_output_is_a_resumable_command() {
    let text = job(Some(SCENARIO), 8).text(BatchSystem::Parallel);
    let line = text.lines().find(|l| l.starts_with("seq ")).expect("a line");
    assert!(line.starts_with("seq 0 7 | parallel --joblog 'out put'/joblog --resume "), "{line}");
    // The command that parallel passes to its shell.
    let inner = &words(
        &format!("wavetank{}", &line[line.find(" --resume-failed").expect("the option")..]),
        &[],
    )[2];
    let wanted = third_shard("my.yaml", "out put", &["--shard", "3/8", "--jobs", "1"]);
    assert_eq!(words(&inner.replace("{}", "3"), &[]), wanted);
}

#[test]
fn job_names_are_valid_on_every_system() {
    for (name, wanted) in [
        ("zone-partition", "zone-partition"),
        ("  Über Zone__3 ", "ber-zone-3"),
        ("...", "sweep"),
        (&"x".repeat(99), &"x".repeat(40)),
    ] {
        assert_eq!(job_name(name), wanted);
    }
}

#[test]
fn yaml_blocks_preserve_every_text() {
    for text in [SCENARIO, "a", "\n", "", " a\n", "a\n\n", "a\tb\r\n", "# c\n  d\n"] {
        let document = format!("x:\n  y:{}", yaml_block(text, 2));
        assert_eq!(at(&read(&document)[0], "/x/y"), text, "{document}");
    }
}
