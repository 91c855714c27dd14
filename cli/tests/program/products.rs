//! Tests of import, export, and the commands that take `--config`.

use serde_json::Value;

use crate::{Shell, assert_fits};

const CONSUL: &str = "datacenter = \"dc1\"
server = true
encrypt = \"CANARY\"
retry_join = [\"provider=aws secret_access_key=CANARY\"]
gossip_lan {
  gossip_interval = \"100ms\"
  suspicion_mult  = 5
}
gossip_wan { suspicion_mult = 7 }
bogus = 1
";

fn shell() -> Shell {
    let shell = Shell::new();
    shell.write("consul.hcl", CONSUL);
    shell
}

#[test]
fn import_shows_every_setting_and_where_it_came_from() {
    let shell = shell();
    let done = shell.run("import consul.hcl");
    assert_eq!((done.code, done.err.as_str()), (0, ""));
    assert_fits(&done.out);
    for part in [
        "Consul's LAN pool (based on preset consul-lan)",
        "gossip_lan.gossip_interval         100ms  consul.hcl:6",
        "HARD-CODED SETTINGS",
        "encryption: v1",
        "consul.hcl:10: unknown key; ignored",
        "datacenter (consul.hcl:1)",
    ] {
        assert!(done.out.contains(part), "{part}: {}", done.out);
    }
    // A config key with the opposite meaning is not shown next to the value.
    shell.write("serf.json", "{\"profile\": \"wan\", \"disable_name_resolution\": true}");
    let serf = shell.run("import serf.json").out;
    assert_fits(&serf);
    for part in [
        "enable_name_conflict_resolution    false  serf.json:1\n",
        "false  (snapshot_path)",
        "profile wan, serf.json:1",
    ] {
        assert!(serf.contains(part), "{part}: {serf}");
    }
    let all: Value =
        serde_json::from_str(&shell.run("import consul.hcl --pool wan --format json").out)
            .expect("JSON");
    assert_eq!((&all["preset"], &all["pool"]), (&"consul-wan".into(), &"wan".into()));
    let of = |name: &str| {
        let settings = all["settings"].as_array().expect("a list");
        settings.iter().find(|s| s["name"] == name).expect("a setting").clone()
    };
    assert_eq!(of("suspicion_mult")["value"], "7");
    assert_eq!(of("suspicion_mult")["origin"]["line"], 9);
    assert_eq!(of("gossip_nodes")["origin"]["from"], "product");
}

#[test]
fn an_imported_scenario_is_valid_and_cites_the_source_of_its_values() {
    let shell = shell();
    let done = shell.run("import consul.hcl --nodes 12 --loss 1% --out mine.yaml");
    assert_eq!(done.code, 0, "{}", done.err);
    let text = shell.read("mine.yaml");
    for part in
        ["preset: consul-lan", "encryption: v1", "# gossip_lan.suspicion_mult, consul.hcl:7"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
    let quiet = shell.run("import consul.hcl --nodes 12 --loss 1% --format yaml --quiet");
    assert_eq!((quiet.out, quiet.err.as_str()), (text, ""));
    assert_eq!(shell.run("check mine.yaml").code, 0);
    let again = shell.run("import consul.hcl --out mine.yaml");
    assert!(again.code == 2 && again.err.contains("already exists"), "{}", again.err);
}

#[test]
fn export_writes_the_imported_settings_with_changes() {
    let shell = shell();
    let done = shell.run("export consul.hcl --set suspicion_mult=6 --set reconnect_timeout=24h");
    assert_eq!(done.code, 0, "{}", done.err);
    assert_eq!(
        done.out,
        "# wavetank export consul.hcl --set suspicion_mult=6 --set reconnect_timeout=24h\n\
         # gossip is encrypted, but the key is not exported; set `encrypt` yourself\n\
         gossip_lan {\n  gossip_interval = \"100ms\" # default: 200ms\n  suspicion_mult  = 6       # default: 4\n}\n\
         reconnect_timeout = \"24h0m0s\" # default: 72h0m0s\n"
    );
    shell.write(
        "mine.yaml",
        "version: 1\nname: x\nduration: 9s\ncluster: {preset: nomad, nodes: 3}\n",
    );
    assert_eq!(shell.run("export mine.yaml").out, "");
    let refused = shell.run("export mine.yaml --set gossip_nodes=2 --out nomad.hcl");
    assert_eq!(refused.code, 2);
    for part in ["gossip_nodes: requested 2, but 4 would apply", "--inexpressible comment"] {
        assert!(refused.err.contains(part), "{part}: {}", refused.err);
    }
    let lenient = "export mine.yaml --set gossip_nodes=2 --inexpressible comment --out nomad.hcl";
    assert_eq!(shell.run(lenient).code, 0);
    assert!(shell.read("nomad.hcl").starts_with("# cannot set gossip_nodes = 2 (remains 4)"));
    // The output has the syntax of the input file.
    shell.write("consul.json", r#"{"gossip_lan": {"gossip_interval": "300ms"}}"#);
    let json = shell.run("export consul.json --set suspicion_mult=5").out;
    let read: serde_json::Value = serde_json::from_str(&json).expect("JSON");
    assert_eq!(read["gossip_lan"]["suspicion_mult"], 5, "{json}");
    assert!(shell.run("export consul.json --form usual").out.contains("\ngossip_lan {"));
    // The cluster label is exported, since a member cannot join without it.
    shell.write("loki.yaml", "memberlist:\n  cluster_label: prod\n  gossip_interval: 1s\n");
    let loki = shell.run("export loki.yaml --set gossip_nodes=4");
    let block = "# wavetank export loki.yaml --set gossip_nodes=4\nmemberlist:\n  cluster_label: \"prod\"\n  \
                 gossip_interval: 1s  # default: 200ms\n  gossip_nodes: 4      # default: 3\n";
    assert_eq!((loki.out.as_str(), loki.err.as_str()), (block, ""));
    // Tempo's defaults differ from Mimir's.
    shell.write("tempo.yaml", "memberlist: {join_members: [a]}\nstorage: {trace: {}}\n");
    let tempo = shell.run("export tempo.yaml --set gossip_nodes=3").out;
    assert!(tempo.ends_with("memberlist:\n  gossip_nodes: 3  # default: 2\n"), "{tempo}");
    // Alertmanager's configuration file is recognized, but it has no gossip settings.
    shell.write("alertmanager.yml", "route: {receiver: x}\nreceivers:\n- name: x\n");
    let routes = shell.run("import alertmanager.yml");
    assert!(routes.code == 2 && routes.err.contains("`--cluster.*` flags"), "{}", routes.err);
    let nobody = shell.run("export small.yaml");
    assert!(
        nobody.code == 2 && nobody.err.contains("cannot infer the target product"),
        "{}",
        nobody.err
    );
    let serf = shell.run("export small.yaml --product serf --inexpressible comment");
    assert!(serf.code == 0 && serf.out.contains("\"profile\": \"local\""), "{}", serf.out);
}

#[test]
fn run_and_formulas_take_a_products_settings() {
    let shell = shell();
    let done = shell.run("run --config consul.hcl --nodes 5 --seeds 1");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.err.contains("(Consul's LAN pool, 5 nodes)"), "{}", done.err);
    let resolved = |more: &str| {
        let out = format!("out{}", more.len());
        let done = shell.run(&format!("run small.yaml --seed 1 --out {out} {more}"));
        assert!(done.code == 0 || done.code == 99, "{}", done.err);
        shell.read(&format!("{out}/scenario.yaml"))
    };
    let over = resolved("--config consul.hcl --set cluster.config.gossip_nodes=2");
    // The metadata of Consul's clients comes with its settings.
    for part in ["preset: consul-lan", "suspicion_mult: 5", "gossip_nodes: 2", "meta_bytes: 118"] {
        assert!(over.contains(part), "{part}: {over}");
    }
    let formulas = shell.run("formulas --config consul.hcl --nodes 3000");
    assert_eq!(formulas.code, 0, "{}", formulas.err);
    assert_fits(&formulas.out);
    for part in ["Consul's LAN pool, 3000 nodes", "suspicion_mult 5", "SERF", "6000"] {
        assert!(formulas.out.contains(part), "{part}: {}", formulas.out);
    }
    // The node count is the number of peers in the flags.
    shell.write("flags", "--cluster.peer=a:9094 --cluster.peer=b:9094 --cluster.peer=c:9094");
    let three = shell.run("formulas --config flags").out;
    assert!(three.starts_with("Alertmanager, 3 nodes\n"), "{three}");
    let both = shell.run("run --config consul.hcl --preset nomad");
    assert!(both.code == 2 && both.err.contains("--config"), "{}", both.err);
    assert!(shell.run("run --product consul").err.contains("--config"));
}

#[test]
fn server_pools_default_to_their_typical_size() {
    let shell = shell();
    for (settings, title) in [
        ("--config consul.hcl --pool wan", "Consul's WAN pool, 6 nodes\n"),
        ("--preset nomad", "nomad, 3 nodes\n"),
    ] {
        let done = shell.run(&format!("formulas {settings}"));
        assert!(done.out.starts_with(title), "{}", done.out);
    }
}

/// Groups with different settings, as during a rollout.
#[test]
fn a_config_file_can_apply_to_one_group() {
    let shell = shell();
    shell.write(
        "rollout.yaml",
        "version: 1\nname: rollout\nduration: 9s\ncluster:\n  preset: consul-lan\n  groups:\n    \
         - {name: old, nodes: 3}\n    - {name: new, nodes: 2}\n",
    );
    let done = shell.run("run rollout.yaml --config new=consul.hcl --out out --seed 1");
    assert_eq!(done.code, 0, "{}", done.err);
    shell.write("mixed.yaml", &shell.read("out/scenario.yaml"));
    for (group, mult) in [("old", ""), ("new", "suspicion_mult  = 5\n")] {
        let written = shell.run(&format!("export mixed.yaml --group {group}"));
        assert_eq!(written.code, 0, "{}", written.err);
        assert_eq!(written.out.contains("suspicion_mult"), !mult.is_empty(), "{}", written.out);
    }
    let wrong = shell.run("export mixed.yaml --group newer");
    assert!(wrong.err.contains("available groups: old, new"), "{}", wrong.err);
}

#[test]
fn a_group_config_for_a_different_preset_is_an_error() {
    let shell = shell();
    let groups = "[{name: old, nodes: 3}, {name: new, nodes: 2}]";
    let text = format!("version: 1\nname: x\nduration: 9s\ncluster: {{groups: {groups}}}\n");
    shell.write("mine.yaml", &text);
    let refused = shell.run("run mine.yaml --config new=consul.hcl");
    let remedy = "add `--set cluster.preset=consul-lan`";
    assert!(refused.code == 2 && refused.err.contains(remedy), "{}", refused.err);
    let done = shell.run("run mine.yaml --config new=consul.hcl --set cluster.preset=consul-lan");
    assert_eq!(done.code, 0, "{}", done.err);
}

#[test]
fn check_applies_a_configuration() {
    let shell = shell();
    let hash = |line| {
        serde_json::from_str::<Value>(&shell.run(line).out).expect("JSON")[0]["hash"].clone()
    };
    let configured = hash("check small.yaml --config consul.hcl --format json");
    assert!(configured.is_string());
    assert_ne!(configured, hash("check small.yaml --format json"));
}

#[test]
fn a_products_own_names_change_the_pool_that_they_name() {
    let shell = shell();
    for (line, code) in [
        ("--preset consul --set gossip_lan.gossip_nodes=7", 0),
        ("--preset consul --set gossip_wan.gossip_nodes=7", 2),
        ("--preset consul-wan --set gossip_lan.gossip_nodes=7", 2),
        ("consul.hcl --pool wan --set gossip_wan.gossip_nodes=7", 0),
    ] {
        let done = shell.run(&format!("export {line}"));
        assert_eq!(done.code, code, "{line}: {}", done.err);
        assert_eq!(done.out.contains("= 7"), code == 0, "{line}: {}", done.out);
    }
    // This value is dskit's default, but not Tempo's.
    let tempo = shell.run("export --preset tempo --set retransmit_factor=4").out;
    assert!(tempo.contains("retransmit_factor: 4") && !tempo.contains("gossip_nodes"), "{tempo}");
}

#[test]
fn config_files_are_distinguished_from_scenarios() {
    let shell = shell();
    let flags = "[--cluster.peer=b:9094, --cluster.gossip-interval=1s]";
    let compose = format!("version: '3.8'\nservices:\n  a:\n    command: {flags}\n");
    shell.write("compose.yml", &compose);
    shell.write("consul.d/a.hcl", CONSUL);
    for (file, product) in
        [("consul.hcl", "consul"), ("consul.d", "consul"), ("compose.yml", "alertmanager")]
    {
        let [alone, option] = ["", "--config"]
            .map(|flag| shell.run(&format!("run {flag} {file} --nodes 3 --seed 1 --duration 1m")));
        assert_eq!((alone.code, &alone.out), (0, &option.out), "{}", alone.err);
        assert_eq!(shell.run(&format!("run {file} --preset consul")).code, 2);
        let refused = shell.run(&format!("run small.yaml {file}"));
        let wanted = format!("`{file}` is a configuration for {product}, not a scenario");
        assert!(refused.code == 2 && refused.err.contains(&wanted), "{}", refused.err);
        let with = "--with probe_interval=2s --nodes 3 --seeds 8 --conditions normal";
        let compared = shell.run(&format!("compare {file} {with}"));
        assert_eq!(compared.code, 0, "{file}: {}", compared.err);
    }
    let exported = shell.run("export compose.yml --set gossip_interval=2s");
    assert!(exported.out.ends_with("\n--cluster.gossip-interval=2s\n"), "{}", exported.err);
    // A flow-style scenario is still a scenario, even if it has keys that products also use.
    shell.write(
        "mine.yaml",
        "{name: x, version: 1, duration: 1s, cluster: {preset: serf-lan, nodes: 2, tags: {}}}",
    );
    assert_eq!(shell.run("run mine.yaml").code, 0);
}

#[test]
fn results_are_rejected_as_a_config_file_or_scenario() {
    let shell = Shell::new();
    assert_eq!(shell.run("run small.yaml --out out").code, 0);
    for (command, wanted) in [
        ("import small.yaml", "`small.yaml` contains a scenario, not a product"),
        ("export out", "`out/scenario.yaml` contains a scenario, not a product"),
        ("run --config out/report.json", "`out/report.json` contains results, not a product"),
        ("import out/report.html", "`out/report.html` contains results, not a product"),
        ("run out/report.json", "`out/report.json` contains results, not a scenario"),
        ("check out/report.html", "`out/report.html` contains results, not a scenario"),
    ] {
        let done = shell.run(command);
        assert!(done.code == 2 && done.err.contains(wanted), "{command}: {}", done.err);
    }
    // `tune` writes its answer next to the configuration that it found.
    shell.write("best/answer.json", "{\"schema\": \"wavetank.tuned/1\"}");
    shell.write("best/configuration.hcl", CONSUL);
    let best = shell.run("import best").out;
    assert!(best.starts_with("Consul's LAN pool") && !best.contains("answer.json"), "{best}");
}

#[test]
fn no_secret_is_ever_shown() {
    let shell = shell();
    shell.write("bad.hcl", "encrypt = \"CANARY\" gossip_lan { gossip_interval = 5 } x = \"");
    shell.write("serf.json", "{\"encrypt_key\": \"CANARY\", \"bogus\": 1}");
    // This looks like a key from `consul keygen`, but contains the canary.
    let key = "q83vCANARYjRWeJAm2V4dJ1aZr0Q5n7xwFhTkLs9Eb0=";
    shell.write("local.keyring", &format!("[\"{key}\"]"));
    shell.write("key", key);
    shell.write(
        "mimir.yaml",
        "memberlist: {}\ns3:\n  secret_access_key: |\n  CANARY\nurl: s3://me:CANARY@host : x\n",
    );
    shell.write("url.yaml", "memberlist: {}\nurl: s3://me:CANARY@host : x\n");
    shell.write("lines.hcl", "gossip_lan {}\nencrypt\n= CANARY\n");
    for command in [
        "import consul.hcl",
        "import consul.hcl --format json",
        "import consul.hcl --format yaml",
        "export consul.hcl",
        "export consul.hcl --product serf --inexpressible comment",
        "formulas --config consul.hcl",
        "import bad.hcl --product consul",
        "import bad.hcl",
        "import serf.json",
        "run --config serf.json",
        "import local.keyring",
        "import local.keyring --product serf",
        "run --config local.keyring",
        "import key",
        "import key --product consul",
        "import mimir.yaml",
        "import url.yaml",
        "import lines.hcl",
    ] {
        let done = shell.run(command);
        let all = done.out + &done.err;
        assert!(!all.is_empty() && !all.contains("CANARY"), "{command}: {all}");
    }
}

#[test]
fn a_flags_file_is_recognized_in_any_directory() {
    let shell = shell();
    shell.write("dev/a.hcl", "gossip_lan { gossip_nodes = 5 }");
    shell.write("dev/flags", "-dev\n");
    for command in ["import dev/a.hcl dev/flags", "import dev"] {
        let done = shell.run(command);
        assert_eq!((done.code, done.err.as_str()), (0, ""), "{command}");
        assert!(done.out.contains("based on preset consul-dev"), "{command}: {}", done.out);
    }
}

/// All commands report the files that a unit refers to, not only `import`.
#[test]
fn files_that_a_unit_refers_to_are_reported() {
    let shell = shell();
    let unit = "[Service]\nEnvironmentFile=/etc/default/mimir\n\
                ExecStart=/bin/mimir -config.file=m.yaml -memberlist.gossip-nodes=4 $OPTS\n";
    shell.write("mimir.service", unit);
    let shown = shell.run("import mimir.service").out;
    assert_fits(&shown);
    let (_, part) = shown.split_once("RELEVANT BUT NOT IMPORTED").expect("the section");
    assert!(part.contains("-config.file: may contain gossip settings"), "{shown}");
    assert!(part.contains("`import mimir.service /etc/default/mimir`"), "{shown}");
    let run = shell.run("formulas --config mimir.service");
    assert!(run.err.contains("also import m.yaml") && run.err.contains("$OPTS"), "{}", run.err);
    shell.write("m.yaml", "memberlist: {gossip_interval: 1s}\n");
    shell.write("mimir", "OPTS=\"-memberlist.retransmit-factor=5\"\n");
    let all = shell.run("import mimir.service mimir m.yaml").out;
    assert!(all.contains("mimir:1") && !all.contains("may contain gossip settings"), "{all}");
}

#[test]
fn unsupported_flags_are_refused_with_an_explanation() {
    let shell = shell();
    for (product, help) in [
        ("serf", "{\"profile\": \"wan\"}"),
        ("nomad", "do not affect gossip"),
        ("memberlist", "a library"),
    ] {
        let done = shell.run(&format!("import --product {product} --flags -profile=wan"));
        assert_eq!(done.code, 2, "{product}");
        for part in ["flags, only config files", "flags:1:1", "-profile=wan", help] {
            assert!(done.err.contains(part), "{part}: {}", done.err);
        }
    }
}

#[test]
fn export_notes_what_its_output_does_not_show() {
    let shell = Shell::new();
    shell.write("same.hcl", "encrypt = \"x\"\ngossip_lan { suspicion_mult = 4 }");
    shell.write("same.json", "{\"gossip_lan\": {\"suspicion_mult\": 4}}");
    for (command, says) in [
        ("same.hcl", true),
        ("same.json", true),
        ("same.hcl --set push_pull_interval=9s --inexpressible comment", false),
        ("same.json --set suspicion_mult=5", false),
    ] {
        let done = shell.run(&format!("export {command}"));
        assert_eq!(done.code, 0, "{command}: {}", done.err);
        let said = done.err.contains("all settings match the consul defaults");
        assert_eq!(said, says, "{command}: {}", done.err);
    }
    for file in ["same.hcl", "same.json"] {
        let soon = shell.run(&format!("export {file} --set reconnect_timeout=1h"));
        assert!(soon.err.contains("the documented minimum is 8h"), "{file}: {}", soon.err);
        let late = shell.run(&format!("export {file} --set reconnect_timeout=8h"));
        assert!(!late.err.contains("documented minimum"), "{file}: {}", late.err);
    }
}

#[test]
fn errors_in_a_file_are_shown_like_those_in_a_scenario() {
    let shell = shell();
    shell.write("bad.hcl", "gossip_lan {\n  gossip_node = 4\n  probe_interval = 5\n}\n");
    let done = shell.run("import bad.hcl --product consul");
    assert_eq!((done.code, done.out.as_str()), (2, ""));
    for part in
        ["bad.hcl:2:3", "did you mean `gossip_nodes`?", "bad.hcl:3:20", "\"30s\"", "2 errors"]
    {
        assert!(done.err.contains(part), "{part}: {}", done.err);
    }
    let missing = shell.run("import nowhere.hcl");
    assert!(missing.code == 2 && missing.err.contains("cannot read"), "{}", missing.err);
}

#[test]
fn export_includes_the_reason_and_the_command() {
    let shell = Shell::new();
    let words = [
        "export",
        "--preset",
        "consul-lan",
        "--set",
        "suspicion_mult=6",
        "--why",
        "fewer false positives",
    ];
    let done = shell.run_words(&words.map(str::to_owned));
    let wanted = "# fewer false positives\n# wavetank export --preset consul-lan --set suspicion_mult=6\n\
                  gossip_lan {\n  suspicion_mult = 6 # default: 4\n}\n";
    assert_eq!(done.out, wanted, "{}", done.err);
    let json = shell.run("export --preset serf-lan --set reconnect_timeout=2h");
    assert_eq!(json.out, "{\n  \"reconnect_timeout\": \"2h0m0s\"\n}\n");
    let told = "note: JSON does not support comments, so they are listed here:\n  wavetank export --preset serf-lan --set reconnect_timeout=2h\n  \
                reconnect_timeout (default: 24h0m0s)\n";
    assert_eq!(json.err, told);
}

#[test]
fn unknown_keys_are_reported_even_with_quiet() {
    let shell = Shell::new();
    shell.write("typo.yaml", "memberlist:\n  gosip_interval: 1s\n  gossip_nodes: 4\n");
    for command in [
        "run --seeds 1 --config typo.yaml --nodes 4",
        "sweep --vary gossip_nodes=1,2 --seeds 1 --config typo.yaml --nodes 4",
        "formulas --config typo.yaml --nodes 4",
        "compare typo.yaml --with gossip_nodes=2 --seeds 8 --conditions normal --nodes 4",
        "export typo.yaml",
    ] {
        let done = shell.run(&format!("{command} --quiet"));
        assert_eq!(done.code, 0, "{command}: {}", done.err);
        assert!(
            done.err.contains("warning: typo.yaml:2: memberlist.gosip_interval: ")
                && !done.err.contains("note:"),
            "{command}: {}",
            done.err
        );
    }
}

#[test]
fn imported_gossip_nodes_with_a_different_cluster_size_cause_a_warning() {
    let shell = Shell::new();
    let once = "--cluster.peer=a:1 --cluster.peer=b:1 --cluster.peer=c:1";
    shell.write("once.sh", once);
    shell.write("twice.sh", &format!("{once} {once}"));
    shell.write("am.yaml", "version: 1\nname: am\nduration: 1s\ncluster: {preset: alertmanager, groups: [{name: a, nodes: 3}]}\n");
    for (command, warnings) in [
        ("run am.yaml --config twice.sh --nodes 4", 1),
        ("run am.yaml --config a=twice.sh --nodes 4", 1),
        ("sweep am.yaml --config twice.sh --vary nodes=3,4,5", 1),
        ("compare twice.sh --scenario am.yaml --with nodes=4 --seeds 1", 1),
        ("formulas --config twice.sh --nodes 4", 1),
        ("import twice.sh --nodes 4", 1),
        ("run am.yaml --config twice.sh", 0),
        ("run am.yaml --config a=twice.sh", 0),
        ("run am.yaml --config twice.sh --nodes 4 --set gossip_nodes=4", 0),
        ("run am.yaml --config once.sh --nodes 4", 0),
    ] {
        let done = shell.run(&format!("{command} --quiet"));
        let found = done.err.matches("warning: gossip_nodes stays at 3").count();
        assert_eq!((done.code, found), (0, warnings), "{command}: {}", done.err);
    }
}

#[cfg(unix)]
#[test]
fn export_reads_a_pipe_once_and_within_the_limit() {
    let shell = Shell::new();
    let scenario = "version: 1\nname: s\nduration: 1s\ncluster: {preset: consul-lan, nodes: 3, config: {suspicion_mult: 5}}\n";
    for text in [CONSUL, scenario] {
        let done = shell.run_with("export /dev/stdin", text);
        assert!(done.out.contains("suspicion_mult") && done.code == 0, "{}", done.err);
    }
    let endless = shell.run("export /dev/zero");
    assert!(endless.code == 2 && endless.err.contains("larger than 16 MiB"), "{}", endless.err);
}

#[test]
fn server_settings_have_short_names() {
    let shell = Shell::new();
    shell.write(
        "s.yaml",
        "version: 1\nname: s\nduration: 25s\n\
         cluster: {preset: nomad, nodes: 3, nomad: {servers: 3, raft_multiplier: 8, writers: 0}}\n\
         timeline: [{at: 1s, crash: leader}]\n",
    );
    for (command, code, part) in [
        ("export s.yaml --set min_quorum=3 --set nomad.version=1.6.3", 0, "min_quorum = 3"),
        ("export --preset consul-lan --set servers=5", 0, "bootstrap_expect = 5"),
        ("sweep s.yaml --vary raft_multiplier=1,2 --seeds 2", 0, "raft_multiplier"),
        ("sweep s.yaml --vary servers=1 --vary nomad.servers=3", 2, "varied twice"),
        ("run s.yaml --set raft_multiplier=11", 2, "cluster.nomad.raft_multiplier"),
        ("run s.yaml --set raft_multipler=1", 2, "did you mean `raft_multiplier`?"),
        ("run --preset nomad --set min_quorum=3", 2, "requires a scenario with Consul or Nomad"),
        (
            "tune s.yaml --conditions none --vary raft_multiplier \
             --goal leader.election_time:med --format config",
            0,
            "raft_multiplier = 1 # was 8",
        ),
    ] {
        let done = shell.run(command);
        let output = done.out + &done.err;
        assert!(done.code == code && output.contains(part), "{command}: {output}");
    }
}
