//! Tests of the commands check, scenarios, schema, formulas, completions, man and help.

use std::iter;

use serde_json::Value;

use crate::{SMALL, Shell, assert_fits};

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|e| panic!("{e}: {text}"))
}

#[test]
fn check_describes_scenarios_without_running_them() {
    let shell = Shell::new();
    let done = shell.run("check small.yaml zone-partition");
    assert_eq!((done.code, done.err.as_str()), (0, ""));
    assert_fits(&done.out);
    for part in [
        "✓ small (small.yaml)",
        "crash 1 node [crash-1]",
        "3 seeds (1 to 3)",
        "time        about",
        "memory      about",
        "a: 40 (zone east), b: 24 (zone west)",
        "40s, for 4s: partition zone west (24 nodes) from the rest",
    ] {
        assert!(done.out.contains(part), "{part}: {}", done.out);
    }
    // Checking does not simulate: a year with ten thousand nodes takes no time.
    let done = shell.run("check small.yaml --nodes 10000 --set duration=8760h --format json");
    let all = json(&done.out);
    assert_eq!(all[0]["nodes"], 10_000);
    assert!(all[0]["memory_bytes"].as_u64() > Some(10_000_000), "{all}");
}

#[test]
fn check_reports_that_push_pull_is_disabled() {
    let done = Shell::new().run("check small.yaml --set push_pull_interval=0s");
    assert!(done.out.contains("; no push/pull\n"), "{}", done.out);
}

#[test]
fn check_derives_values_for_the_initial_and_full_cluster_size() {
    let shell = Shell::new();
    let groups = "{groups: [{name: a, nodes: 3}, {name: b, nodes: 97, start: stopped}]}";
    let text = format!("version: 1\nname: grows\nduration: 9s\ncluster: {groups}\n");
    shell.write("grows.yaml", &text);
    let done = shell.run("check grows.yaml");
    for part in [
        "3 running: retransmit limit 4; suspicion timeout 4s to 4s",
        "100 running: retransmit limit 12; suspicion timeout 8s to 48s",
    ] {
        assert!(done.out.contains(part), "{part}: {}", done.out);
    }
}

#[test]
fn check_fails_if_a_run_would_exceed_the_memory_limit() {
    let shell = Shell::new();
    for format in ["text", "json"] {
        let check =
            format!("check small.yaml zone-partition --nodes 100000 --format {format} --memory");
        assert_eq!(shell.run(&format!("{check} 1TB")).code, 0);
        let done = shell.run(&format!("{check} 12MB"));
        assert_eq!(
            (done.code, done.err.as_str()),
            (1, "error: 2 of 2 scenarios would exceed the `--memory` limit\n")
        );
    }
}

#[test]
fn check_wraps_long_timeline_events() {
    let shell = Shell::new();
    // IDs of different lengths, so that some continuation lines just fit and others do not.
    let ids: Vec<String> = (34..46).map(|len| "r".repeat(len)).collect();
    let entry = |id: &String| {
        format!(
            "  - {{at: 5s, id: {id}, rolling-restart: {{nodes: all, parallel: 2, every: 1500ms, down: 250ms, \
             leave: true}}}}\n"
        )
    };
    let entries: String = ids.iter().map(entry).collect();
    shell.write("long.yaml", &SMALL.replace("thresholds:", &format!("{entries}thresholds:")));
    let done = shell.run("check long.yaml");
    assert!(ids.iter().all(|id| done.out.contains(&format!("[{id}]\n"))), "{}", done.err);
    assert_fits(&done.out);
}

#[test]
fn check_continues_after_an_invalid_scenario() {
    let shell = Shell::new();
    shell.write("bad.yaml", "version: 1\nname: x\nduration: 10\ncluster: {nodes: 0}\n");
    let done = shell.run("check bad.yaml small.yaml nowhere");
    assert_eq!(done.code, 2);
    assert!(done.out.contains("✓ small"), "{}", done.out);
    for part in ["bad.yaml:3:11", "bad.yaml:4:", "`nowhere`", "invalid scenarios: 2 of 3"] {
        assert!(done.err.contains(part), "{part}: {}", done.err);
    }
    let done = shell.run("check bad.yaml small.yaml --format json");
    let all = json(&done.out);
    assert_eq!((done.code, &all[0]["valid"], &all[1]["valid"]), (2, &false.into(), &true.into()));
    assert_eq!(all[0]["errors"][0]["line"], 3);
}

#[test]
fn the_library_is_listed_shown_and_copied() {
    let shell = Shell::new();
    let list = shell.run("scenarios").out;
    assert_fits(&list);
    assert_eq!(list, shell.run("scenarios list").out);
    let lines = list.lines().take_while(|line| !line.is_empty()).count();
    assert_eq!(lines, wavetank::scenarios::library::list().len(), "one line per scenario");
    let all = json(&shell.run("scenarios list --format json").out);
    for entry in all.as_array().expect("a list") {
        let name = entry["name"].as_str().expect("a name");
        assert!(list.contains(name), "{name}");
        let shown = shell.run(&format!("scenarios show {name}")).out;
        assert!(shown.contains(&format!("name: {name}")), "{name}");
        assert_eq!(shell.run(&format!("scenarios copy {name}")).code, 0);
        assert_eq!(shell.read(&format!("{name}.yaml")), shown);
        assert_eq!(shell.run(&format!("check {name}.yaml")).code, 0);
    }
    let again = shell.run("scenarios copy quiet");
    assert_eq!(again.code, 2);
    assert!(again.err.contains("already exists"), "{}", again.err);
    assert_eq!(shell.run("scenarios copy quiet other.yaml").code, 0);
    assert!(shell.run("scenarios show quite").err.contains("did you mean `quiet`?"));
}

#[test]
fn init_writes_a_scenario_that_passes_with_every_preset() {
    let shell = Shell::new();
    for preset in wavetank::scenarios::presets::PRESETS {
        // A ring of two has no write quorum after a crash.
        for nodes in [if preset.family() == "dskit" { 3 } else { 2 }, 12] {
            let file = format!("{}-{nodes}.yaml", preset.name);
            let done = shell.run(&format!("init {file} --preset {} --nodes {nodes}", preset.name));
            assert_eq!(done.code, 0, "{file}: {}", done.err);
            let text = shell.read(&file);
            assert!(
                text.contains(&format!("preset: {}\n  nodes: {nodes}\n", preset.name)),
                "{text}"
            );
            assert_fits(&text);
            let done = shell.run(&format!("run {file}"));
            assert_eq!(done.code, 0, "{file}: {}", done.out);
            assert_eq!(done.err, "", "{file}");
        }
    }
}

#[test]
fn init_prints_the_next_command_and_never_overwrites() {
    let shell = Shell::new();
    let done = shell.run("init");
    assert_eq!((done.code, done.err.as_str()), (0, ""));
    assert!(done.out.ends_with("  wavetank run scenario.yaml\n"), "{}", done.out);
    assert_eq!(shell.run("run scenario.yaml").code, 0);
    assert_eq!(shell.run("init small.yaml").code, 2);
    assert_eq!(shell.read("small.yaml"), SMALL);
    assert!(shell.run("init quiet").out.ends_with("run ./quiet\n"));
    let spaced = shell.run_words(&["init".to_owned(), "my: test.yaml".to_owned()]);
    assert!(spaced.out.ends_with("run 'my: test.yaml'\n"), "{}", spaced.err);
    shell.run("init servers.yaml --preset nomad");
    assert!(shell.read("servers.yaml").contains("\n  nodes: 3\n"));
    for invalid in ["init x.yaml --nodes 1", "init x.yaml --preset consol", "scenarios new"] {
        assert_eq!(shell.run(invalid).code, 2, "{invalid}");
    }
}

#[test]
fn metrics_lists_every_metric_with_its_unit_and_aggregations() {
    let shell = Shell::new();
    let main = shell.run("metrics").out;
    assert_fits(&main);
    assert!(main.contains(" writes.outage ") && !main.contains("probes.sent"), "{main}");
    let all = shell.run("metrics --all").out;
    assert_fits(&all);
    for metric in wavetank::sim_core::metrics::METRICS.iter() {
        assert!(
            all.lines().any(|l| l.starts_with(&format!("{} (", metric.name))),
            "{}",
            metric.name
        );
    }
    let one = shell.run("metrics Detection.ALL").out;
    assert!(one.starts_with("detection.all (duration)\n"), "{one}");
    assert!(one.contains("Aggregations: min, max") && !one.contains("bandwidth"), "{one}");
    assert!(
        shell.run("metrics false_positives.episodes").out.contains("Aggregations: count, rate")
    );
    let none = shell.run("metrics detecton.all");
    assert_eq!(none.code, 2);
    assert!(none.err.contains("did you mean `detection.all`?"), "{}", none.err);
}

#[test]
fn every_out_option_has_a_short_form() {
    let shell = Shell::new();
    for command in "run play import export report sweep merge compare tune".split(' ') {
        assert!(shell.run(&format!("{command} -h")).out.contains("-o, --out <"), "{command}");
    }
    assert_eq!(shell.run("run small.yaml -o out").code, 0);
    assert!(shell.folder.join("out/report.html").is_file());
    let job = shell.run("sweep small.yaml --vary nodes=4,8 --emit slurm -o shards").out;
    assert!(job.contains("--out shards/shard-") && !job.contains(" -o "), "{job}");
}

#[test]
fn go_field_names_and_p99_work_in_every_command() {
    let shell = Shell::new();
    for command in [
        "run small.yaml --format csv --set GossipInterval=50ms --require detection.all:p99<25s",
        "sweep small.yaml --format csv --vary RetransmitMult=2,4 --metric detection.all:p99",
        "compare small.yaml --format csv --with GossipInterval=50ms --metric detection.all:p99",
        "formulas --set GossipInterval=50ms --set RetransmitMult=2",
        "export --preset consul-lan --set GossipInterval=50ms --form json",
    ] {
        let canonical = command
            .replace("GossipInterval", "gossip_interval")
            .replace("RetransmitMult", "retransmit_mult")
            .replace("p99", "p(99)");
        let (done, expected) = (shell.run(command), shell.run(&canonical));
        assert_eq!((done.code, expected.code), (0, 0), "{command}: {}", done.err);
        assert_eq!(done.out, expected.out, "{command}");
    }
}

#[test]
fn a_preset_means_the_same_in_a_file_and_on_the_command_line() {
    let shell = Shell::new();
    shell.write("consul.yaml", &SMALL.replace("memberlist-local", "consul-lan"));
    let samples = |arguments: &str| shell.run(&format!("run {arguments} --format csv")).out;
    assert_eq!(samples("consul.yaml"), samples("small.yaml --preset consul-lan"));
    assert_ne!(samples("consul.yaml"), samples("small.yaml"));
}

/// The values follow from memberlist 3.4 (push/pull), 5.1 (suspicion) and 8.2 (copies).
#[test]
fn formulas_match_go_memberlist() {
    let shell = Shell::new();
    let done = shell.run("formulas --nodes 200");
    assert_eq!((done.code, done.err.as_str()), (0, ""));
    assert_fits(&done.out);
    // Nodes, copies, suspicion in milliseconds, confirmations, push/pull in seconds, ticks.
    for (nodes, copies, min, max, confirmations, period, ticks) in [
        // With three nodes, a suspicion cannot be confirmed, so it uses the minimum timeout.
        (3, 4, 4_000, 4_000, 0, 30, 2),
        (4, 4, 4_000, 24_000, 2, 30, 2),
        (99, 8, 7_980, 47_880, 2, 90, 3),
        (100, 12, 8_000, 48_000, 2, 90, 4),
        (1_000, 16, 12_000, 72_000, 2, 180, 6),
        (100_000, 24, 20_000, 120_000, 2, 390, 8),
    ] {
        let all = json(&shell.run(&format!("formulas --nodes {nodes} --format json")).out);
        let of = |key: &str| all[key].as_u64();
        assert_eq!(of("retransmit_limit"), Some(copies), "{nodes}");
        assert_eq!(of("suspicion_min_ns"), Some(min * 1_000_000), "{nodes}");
        assert_eq!(of("suspicion_max_ns"), Some(max * 1_000_000), "{nodes}");
        assert_eq!(of("confirmations"), Some(confirmations), "{nodes}");
        assert_eq!(of("push_pull_period_ns"), Some(period * 1_000_000_000), "{nodes}");
        assert_eq!(of("ticks"), Some(ticks), "{nodes}");
    }
    let changed =
        json(&shell.run("formulas --set cluster.config.suspicion_mult=6 --format json").out);
    assert_eq!(changed["suspicion_timeouts_ns"].as_array().map(Vec::len), Some(5));
    for preset in wavetank::scenarios::presets::PRESETS {
        assert_fits(&shell.run(&format!("formulas --nodes 100000 --preset {}", preset.name)).out);
    }
    assert!(shell.run("formulas --format markdown").out.contains("| nodes | retransmits |"));
    assert_eq!(shell.run("formulas --preset nobody").code, 2);
    assert_eq!(shell.run("formulas --set cluster.config.suspicion_mul=6").code, 2);
    // A setting without a path, even a misspelled one, is treated as a cluster setting.
    let long = shell.run("formulas --set cluster.config.suspicion_mult=6").out;
    assert_eq!(shell.run("formulas --set suspicion_mult=6").out, long);
    let near = shell.run("run small.yaml --set gosip_nodes=3").err;
    assert!(near.contains("did you mean `gossip_nodes`"), "{near}");
}

/// An alive message is 66 bytes and a suspect message is 47 (memberlist 14).
#[test]
fn four_byte_addresses_give_the_message_sizes_in_the_specification() {
    let shell = Shell::new();
    let all =
        json(&shell.run("formulas --nodes 100 --set cluster.address_bytes=4 --format json").out);
    assert_eq!(all["alives_per_packet"], 20);
    assert_eq!(all["suspects_per_packet"], 28);
    assert_eq!(all["packets_per_second"], 2.0);
}

#[test]
fn gossip_time_is_null_when_gossip_is_disabled() {
    let shell = Shell::new();
    for off in ["gossip_interval=0s", "gossip_nodes=0"] {
        let all = json(&shell.run(&format!("formulas --set {off} --format json")).out);
        assert!(all["sizes"][0]["ticks_ns"].is_null(), "{off}");
    }
}

/// In simulated runs, the median leave takes 2.9s for `serf-lan` with 1,000 nodes, and 3.7s for
/// `serf-wan` with 100.
#[test]
fn formulas_and_runs_agree_on_how_long_a_leave_takes() {
    let shell = Shell::new();
    for (arguments, ms) in [
        ("--preset serf-lan --nodes 1000", 2900),
        ("--preset serf-wan --nodes 100", 3750),
        ("--preset serf-lan --nodes 100 --set gossip_interval=0s", 11_000),
        ("--preset serf-lan --nodes 1", 1000),
    ] {
        let all = json(&shell.run(&format!("formulas {arguments} --format json")).out);
        assert_eq!(all["leave_ns"], ms * 1_000_000u64, "{arguments}");
    }
}

#[test]
fn encryption_adds_probe_bytes_only_if_outgoing_traffic_is_encrypted() {
    let shell = Shell::new();
    let probe_bytes = |settings: &str| {
        let all = json(&shell.run(&format!("formulas --nodes 100 {settings} --format json")).out);
        all["probe_bytes_per_second"].as_f64().expect("a number")
    };
    let keys = "--set cluster.encryption=v1";
    let unused = format!("{keys} --set cluster.config.gossip_verify_outgoing=false");
    assert_eq!(probe_bytes(&unused), probe_bytes(""));
    assert_eq!(probe_bytes(keys), probe_bytes("") + 2.0 * 29.0);
}

#[test]
fn the_idle_load_counts_what_the_application_sends() {
    let shell = Shell::new();
    let load = |arguments: &str| {
        let all = json(&shell.run(&format!("formulas {arguments} --format json")).out);
        ["push_pull", "heartbeat", "join"]
            .map(|what| all[format!("{what}_bytes_per_second")].as_f64())
    };
    // In a run of 40 idle nodes, each node sends 56.0 kB/s of gossip and 4.8 kB/s of push/pull.
    let [Some(push_pull), Some(heartbeats), None] = load("--preset dskit --nodes 40") else {
        panic!("a ring has heartbeats and no joins")
    };
    assert!((4_600.0..4_950.0).contains(&push_pull), "{push_pull}");
    assert!((54_000.0..58_000.0).contains(&heartbeats), "{heartbeats}");
    // With Docker, each node sends 364 B/s of push/pull, including joins.
    let [Some(push_pull), None, Some(joins)] = load("--preset docker-networkdb --nodes 40") else {
        panic!("NetworkDB has joins and no heartbeats")
    };
    assert!((340.0..380.0).contains(&(push_pull + joins)), "{push_pull} + {joins}");
    assert_eq!(load("--nodes 1"), [Some(0.0), None, None]);
}

#[test]
fn the_size_table_derives_settings_for_each_size() {
    let shell = Shell::new();
    let small = json(&shell.run("formulas --preset alertmanager --nodes 3 --format json").out);
    let large = json(&shell.run("formulas --preset alertmanager --nodes 40 --format json").out);
    assert_eq!(small["sizes"], large["sizes"]);
}

#[test]
fn schema_completions_and_man_page_are_complete() {
    let shell = Shell::new();
    let schema = json(&shell.run("schema").out);
    assert!(schema["properties"]["cluster"].is_object());
    for shell_name in ["bash", "zsh", "fish", "powershell", "elvish"] {
        let done = shell.run(&format!("completions {shell_name}"));
        assert!(done.code == 0 && done.out.contains("scenarios"), "{shell_name}");
    }
    assert_eq!(shell.run("completions tcsh").code, 2);
    let man = shell.run("man").out;
    for part in
        [".TH wavetank 1", ".SH WAVETANK RUN", ".SH WAVETANK SCENARIOS COPY", "first\\-crash"]
    {
        assert!(man.contains(part), "{part}");
    }
}

#[test]
fn short_help_fits_one_screen() {
    let shell = Shell::new();
    let full = shell.run("--help").out;
    let listed = full.lines().skip_while(|line| *line != "Simulate:");
    let listed = listed.take_while(|line| *line != "Options:");
    let commands: Vec<&str> =
        listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    assert!(commands.contains(&"run") && commands.contains(&"man"), "{full}");
    for command in iter::once("").chain(commands) {
        let done = shell.run(&format!("{command} -h"));
        assert_eq!(done.code, 0, "{command}: {}", done.err);
        assert!(done.out.lines().count() <= 30, "{}", done.out);
        assert_fits(&done.out);
    }
}

#[test]
fn duration_shortens_the_default_scenario() {
    let shell = Shell::new();
    for preset in ["consul", "tempo", "alertmanager", "docker"] {
        let done = shell.run(&format!("check --preset {preset} --duration 90s --format json"));
        assert_eq!(json(&done.out)[0]["duration_ns"], 90_000_000_000_u64, "{}", done.err);
    }
}

#[test]
fn help_has_examples() {
    let shell = Shell::new();
    let commands = "run check scenarios formulas report trace completions play import export sweep \
                    compare tune init metrics merge";
    for command in iter::once("").chain(commands.split(' ')) {
        let done = shell.run(&format!("{command} --help"));
        assert_eq!(done.code, 0, "{command}");
        assert!(done.out.contains("Examples:"), "{command}");
        assert_fits(&done.out);
    }
    let done = shell.run("");
    assert_eq!(done.code, 2, "no command is a usage error");
    let version = shell.run("--version").out;
    assert!(version.starts_with("wavetank 0."));
    assert_eq!(version.contains("slower"), cfg!(debug_assertions), "{version}");
}

#[test]
fn an_event_after_the_end_is_an_error() {
    let shell = Shell::new();
    shell.write("late.yaml", &SMALL.replace("at: 2s", "at: 31s"));
    let done = shell.run("check late.yaml");
    assert_eq!(done.code, 2, "an event after the end is an error: {}", done.err);
    assert!(done.err.contains("late.yaml:7"), "{}", done.err);
}

#[test]
fn init_in_a_missing_directory_suggests_creating_it() {
    let done = Shell::new().run("init missing/my.yaml");
    assert_eq!(done.code, 1);
    assert!(done.err.contains("create the parent directory"), "{}", done.err);
}
