//! Tests the plans that valid scenarios produce, and that their resolved forms produce the same
//! plans.

use proptest::prelude::*;
use wavetank_scenarios::{
    CheckedScenario, Overrides, Source, default_text, full_path, library, load, presets,
};
use wavetank_sim_core::{
    Slot,
    plan::{
        Action, Answer, Candidates, KeyOperation, Pick, Plan, Query, Selector, SerfAction, SlotSet,
        When,
    },
};

/// Loads a scenario, which must be valid.
fn good(text: &str) -> CheckedScenario {
    load(Source::new("test.yaml", text), &Overrides::default())
        .unwrap_or_else(|problems| panic!("{problems}"))
}

/// Returns the plan without line numbers, which depend on the layout.
fn without_lines(scenario: &CheckedScenario) -> Plan {
    let mut plan = scenario.plan.clone();
    plan.timeline.iter_mut().for_each(|e| e.line = 0);
    plan
}

fn check_round_trip(scenario: &CheckedScenario) {
    let text = scenario.resolved();
    let again = load(Source::new("resolved.yaml", &text), &Overrides::default())
        .unwrap_or_else(|problems| panic!("{text}\n{problems}"));
    assert_eq!(without_lines(&again), without_lines(scenario), "{text}");
    assert_eq!(again.thresholds, scenario.thresholds);
    assert_eq!(again.description, scenario.description);
    assert_eq!(again.hash, scenario.hash, "{text}\n{}", again.resolved());
    assert_eq!(again.resolved(), text);
}

#[test]
fn the_zone_partition_example_produces_the_expected_plan() {
    let text = library::get("zone-partition").unwrap().text;
    let scenario = good(text);
    let Plan { timeline, cluster, network, .. } = &scenario.plan;
    assert_eq!(scenario.warnings.to_string(), "");
    assert_eq!(cluster.slots(), 64);
    assert_eq!(cluster.configs.len(), 2);
    assert_eq!(network.links.len(), 1);
    let ids: Vec<&str> = timeline.iter().map(|e| e.id.as_str()).collect();
    assert_eq!(ids, ["crash-1", "partition-1", "change"]);
    let Action::Crash { who, .. } = &timeline[0].action else { panic!("{timeline:?}") };
    assert_eq!(who.candidates, Candidates::Set(SlotSet::range(0, 40)));
    assert_eq!(who.pick, Some(Pick::Count(1)));
    assert_eq!(timeline[2].when, When::At(60_000_000_000));
    assert_eq!(scenario.thresholds.len(), 3);
    check_round_trip(&scenario);
}

#[test]
fn the_library_loads_without_warnings() {
    for builtin in library::list() {
        let scenario = good(builtin.text);
        assert_eq!(scenario.plan.name, builtin.name);
        assert_eq!(scenario.warnings.to_string(), "", "{}", builtin.name);
        // `wavetank scenarios` prints each summary on one line of 80 columns.
        let summary = builtin.summary();
        assert!((1..=56).contains(&summary.len()) && !summary.contains('\n'), "{summary}");
        check_round_trip(&scenario);
    }
}

#[test]
fn the_default_scenario_loads_with_every_preset() {
    for preset in presets::PRESETS {
        let scenario = good(&default_text(preset.name, 6, Some("1%"), Some("5ms")));
        assert_eq!(scenario.plan.cluster.configs[0], preset.config);
        check_round_trip(&scenario);
    }
    let text = default_text("member", 5, Some("5"), Some("0"));
    let problems = load(Source::new("default", &text), &Overrides::default()).unwrap_err();
    assert_eq!(problems.0.len(), 3, "{problems}");
}

#[test]
fn tags_and_meta_bytes_override_each_other() {
    let text = "version: 1\nname: t\nduration: 1m\ncluster: {preset: serf-lan, nodes: 3, meta_bytes: 40}\n";
    let meta = |set: &[(&str, &str)]| {
        let set = set.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let overrides = Overrides { set, ..Overrides::default() };
        load(Source::new("t.yaml", text), &overrides).unwrap().plan.cluster.groups[0].meta_bytes
    };
    let (tags, role) = (("cluster.tags", "{role: web}"), ("cluster.tags.role", "web"));
    assert_eq!([meta(&[]), meta(&[tags]), meta(&[role])], [40, 11, 11]);
    assert_eq!(meta(&[tags, ("cluster.meta_bytes", "50")]), 50);
}

/// Returns the warnings for a scenario with this cluster and one timeline event.
fn warnings(cluster: &str, entry: &str) -> String {
    let text =
        format!("version: 1\nname: t\nduration: 1m\ncluster: {{{cluster}}}\ntimeline: [{entry}]\n");
    load(Source::new("t.yaml", &text), &Overrides::default()).unwrap().warnings.to_string()
}

#[test]
fn a_leave_without_members_to_rejoin_through_gets_a_warning() {
    let roll = |more: &str| {
        format!("{{at: 1s, rolling-restart: {{nodes: node-0, every: 5s, state: snapshot{more}}}}}")
    };
    let cluster = "preset: nomad, nodes: 3, meta_bytes: 0";
    let doubted = warnings(cluster, &roll(", leave: true"));
    assert!(doubted.contains("leaving clears the snapshot"), "{doubted}");
    assert_eq!(warnings(cluster, &roll("")), "");
    assert_eq!(warnings(cluster, &roll(", leave: true, via: node-1")), "");
    let rejoins = format!("{cluster}, config: {{rejoin_after_leave: true}}");
    assert_eq!(warnings(&rejoins, &roll(", leave: true")), "");
}

#[test]
fn a_restart_without_name_gets_a_warning_if_the_product_renames_nodes() {
    for (preset, warns) in [("alertmanager", true), ("dskit", true), ("serf-lan", false)] {
        let restart = |name: &str| {
            let entry = format!("{{at: 1s, restart: {{nodes: node-0{name}}}}}");
            warnings(&format!("preset: {preset}, nodes: 3"), &entry)
        };
        assert_eq!(restart("").contains("add `name: new`"), warns, "{}", restart(""));
        assert_eq!([", name: new", ", name: same"].map(restart), ["", ""]);
    }
}

#[test]
fn a_consul_server_that_can_lose_a_name_conflict_gets_a_warning() {
    let warns = |server: &str, entry: &str| {
        let groups = format!("[{{name: server, nodes: 3{server}}}, {{name: client, nodes: 3}}]");
        let cluster = format!("preset: consul-lan, meta_bytes: 118, groups: {groups}");
        warnings(&cluster, entry).contains("can lose the name conflict vote")
    };
    let moves = "{at: 1s, restart: {nodes: server-0, address: new}}";
    assert!(warns("", moves));
    assert!(!warns(", config: {enable_name_conflict_resolution: false}", moves));
    let leaves = "{at: 1s, rolling-restart: {nodes: all, every: 9s, leave: true, address: new}}";
    assert!(!warns("", leaves), "a node that left must release its name");
}

#[test]
fn a_restart_of_all_alertmanagers_gets_a_warning_that_files_are_not_simulated() {
    for (preset, who, warns) in
        [("alertmanager", "all", true), ("alertmanager", "node-0", false), ("dskit", "all", false)]
    {
        let restart = format!("{{at: 1s, restart: {{nodes: {who}, name: new}}}}");
        let doubted = warnings(&format!("preset: {preset}, nodes: 3"), &restart);
        assert_eq!(doubted.contains("loses all silences and the notification log"), warns);
    }
}

#[test]
fn a_clock_jump_on_alertmanager_gets_a_warning_that_it_is_not_simulated() {
    for (preset, warns) in [("alertmanager", true), ("dskit", false), ("memberlist-lan", false)] {
        let jump = "{at: 1s, clock: {nodes: node-0, offset: -5s}}";
        let doubted = warnings(&format!("preset: {preset}, nodes: 3"), jump);
        assert_eq!(doubted.contains("clock jump on Alertmanager is not simulated"), warns);
    }
}

#[test]
fn dskit_probes_use_tcp_so_a_udp_only_fault_gets_a_warning() {
    for (preset, ring) in [("dskit", true), ("memberlist-lan", false)] {
        let cluster = format!("preset: {preset}, nodes: 3");
        let block = |protocol: &str| {
            let entry = format!("{{at: 1s, block: {{nodes: node-0, protocol: {protocol}}}}}");
            let text = format!(
                "version: 1\nname: t\nduration: 1m\ncluster: {{{cluster}}}\ntimeline: [{entry}]\n"
            );
            good(&text).plan.timeline.remove(0).action
        };
        assert_eq!(block("tcp") == block("both"), ring, "{preset}");
        let datagrams = [
            "{at: 1s, block: node-0}",
            "{at: 1s, partition: {groups: [node-0, rest], streams: open}}",
        ];
        for entry in datagrams {
            assert_eq!(warnings(&cluster, entry).contains("would be unaffected"), ring, "{entry}");
        }
    }
}

#[test]
fn a_partition_between_a_group_and_its_subset_gets_a_warning() {
    let partition = |groups: &str| {
        warnings("nodes: 5", &format!("{{at: 1s, partition: {{groups: {groups}}}}}"))
    };
    for groups in ["[node-1, all]", "[{pick: 2}, all]", "[all, {pick: 2}]"] {
        assert!(partition(groups).contains("partition has no effect"), "{groups}");
    }
    for groups in ["[node-1, rest]", "[[node-1, node-2], [node-2, node-3]]"] {
        assert_eq!(partition(groups), "");
    }
}

#[test]
fn a_repeated_crash_of_the_same_nodes_gets_a_warning() {
    let crash = |pick: &str, more: &str| {
        let entry = format!("{{at: 1s, every: 9s, crash: {{nodes: {{{pick}}}}}}}{more}");
        warnings("nodes: 5", &entry)
    };
    assert!(crash("pick: 1", "").contains("only the first has an effect"));
    assert_eq!(crash("pick: 1, repick: true", ""), "");
    assert_eq!(crash("pick: 1", ", {at: 5s, every: 9s, restart: all}"), "");
}

#[test]
fn a_preset_is_equivalent_in_a_file_and_as_an_option() {
    for preset in presets::PRESETS {
        let default = good(&default_text(preset.name, 9, None, None)).plan.cluster;
        let written = with_cluster(&format!("nodes: 9, preset: {}", preset.name), &[]);
        let overridden = with_cluster("nodes: 9", &[("cluster.preset", preset.name)]);
        assert_eq!(written.plan.cluster, default, "{}", preset.name);
        assert_eq!(overridden.plan, written.plan, "{}", preset.name);
        check_round_trip(&written);
    }
}

#[test]
fn a_product_name_stands_for_its_first_preset() {
    let hash = |preset: &str| with_cluster(&format!("nodes: 9, preset: {preset}"), &[]).hash;
    assert_eq!(hash("consul"), hash("consul-lan"));
    assert_eq!(hash("docker"), hash("docker-networkdb"));
}

#[test]
fn a_release_belongs_to_the_product_of_the_preset() {
    let warning = |preset| warnings(&format!("nodes: 3, preset: {preset}, release: '2.9.0'"), "");
    assert!(warning("mimir").contains("Mimir 2.9.0 sends"));
    assert!(warning("loki").contains("Loki 2.9.0 sends"));
    assert_eq!(warning("tempo"), "");
}

#[test]
fn explicit_keys_replace_the_sizes_of_a_preset() {
    let groups = "groups: [{name: a, nodes: 3, meta_bytes: 40}, {name: b, nodes: 3}]";
    for (keys, address_bytes, meta_bytes) in [
        ("nodes: 3", 4, &[118][..]),
        ("nodes: 3, address_bytes: 16", 16, &[118]),
        // An empty tag map encodes to two bytes.
        ("nodes: 3, meta_bytes: 0", 4, &[2]),
        ("nodes: 3, tags: {role: web}", 4, &[11]),
        (groups, 4, &[40, 118]),
    ] {
        let scenario = with_cluster(&format!("preset: consul-lan, {keys}"), &[]);
        let cluster = &scenario.plan.cluster;
        let found: Vec<u16> = cluster.groups.iter().map(|group| group.meta_bytes).collect();
        assert_eq!((cluster.address_bytes, &found[..]), (address_bytes, meta_bytes), "{keys}");
        assert_eq!(scenario.warnings.to_string(), "", "{keys}");
        check_round_trip(&scenario);
    }
}

/// Loads a scenario with these `cluster` keys and `--set` overrides.
fn with_cluster(cluster: &str, set: &[(&str, &str)]) -> CheckedScenario {
    let text = format!("version: 1\nname: t\nduration: 1m\ncluster: {{{cluster}}}\n");
    let set = set.iter().map(|(path, value)| ((*path).to_owned(), (*value).to_owned())).collect();
    load(Source::new("t.yaml", &text), &Overrides { set, ..Overrides::default() })
        .unwrap_or_else(|problems| panic!("{problems}"))
}

#[test]
fn go_field_names_resolve_to_canonical_keys() {
    for (go, key, value) in [
        ("GossipInterval", "gossip_interval", "100ms"),
        ("RetransmitMult", "retransmit_mult", "7"),
        ("SuspicionMaxTimeoutMult", "suspicion_max_timeout_mult", "7"),
        ("TCPTimeout", "tcp_timeout", "7s"),
        ("UDPBufferSize", "udp_buffer_size", "777"),
        ("DisableTcpPings", "disable_tcp_pings", "true"),
        ("ReconnectTimeout", "reconnect_timeout", "7h"),
        ("Label", "label", "blue"),
    ] {
        let resolved = |key: &str| {
            let config = format!("config: {{{key}: {value}}}");
            let text = format!(
                "version: 1\nname: t\nduration: 1m\n\
                 cluster: {{preset: serf-lan, {config}, groups: [{{name: a, nodes: 3, {config}}}]}}\n\
                 timeline: [{{at: 1s, set-config: {{nodes: all, {config}}}}}]\n"
            );
            good(&text).resolved()
        };
        assert_eq!(resolved(go), resolved(key));
        assert_eq!(full_path(go), format!("cluster.config.{key}"));
        for map in ["cluster.config", "cluster.groups[0].config", "timeline.x.set-config.config"] {
            assert_eq!(full_path(&format!("{map}.{go}")), format!("{map}.{key}"));
        }
    }
    assert_eq!(full_path("cluster.tags.GossipNodes"), "cluster.tags.GossipNodes");
}

#[test]
fn an_override_replaces_a_setting_in_either_spelling() {
    let spellings = ["GossipNodes", "gossip_nodes"];
    for (first, second) in spellings.iter().flat_map(|a| spellings.map(|b| (a, b))) {
        let (map, path) = (format!("{{{first}: 4}}"), format!("cluster.config.{second}"));
        for scenario in [
            with_cluster(&format!("nodes: 3, config: {map}"), &[(&path, "5")]),
            with_cluster("nodes: 3", &[("cluster.config", &map), (&path, "5")]),
        ] {
            assert_eq!(scenario.plan.cluster.configs[0].gossip_nodes, 5, "{first}, {second}");
        }
    }
}

#[test]
fn a_group_of_alertmanagers_keeps_its_own_gossip_nodes() {
    let groups = "[{name: a, nodes: 10, config: {gossip_nodes: 3}}, {name: b, nodes: 10}]";
    let cluster = format!("cluster: {{preset: alertmanager, groups: {groups}}}");
    let scenario = good(&format!("version: 1\nname: t\nduration: 1m\n{cluster}\n"));
    let Plan { cluster, .. } = &scenario.plan;
    let configs = cluster.groups.iter().map(|group| &cluster.configs[usize::from(group.config)]);
    assert_eq!(configs.map(|config| config.gossip_nodes).collect::<Vec<_>>(), [3, 10]);
    check_round_trip(&scenario);
}

/// This matches the flags, which list only the peers of one cluster.
#[test]
fn alertmanagers_gossip_to_half_of_their_own_service() {
    let group = |name: &str, nodes: u32, more: &str| {
        format!("{{name: {name}, nodes: {nodes}, labels: {{service: {name}}}{more}}}")
    };
    let own = ", config: {push_pull_interval: 30s, probe_interval: 2s, label: b}";
    let groups = [group("a", 6, ""), group("b", 10, own), group("c", 16, "")].join(", ");
    let cluster = format!("cluster: {{preset: alertmanager, groups: [{groups}]}}");
    let scenario = good(&format!("version: 1\nname: t\nduration: 1m\n{cluster}\n"));
    let Plan { cluster, .. } = &scenario.plan;
    let configs = cluster.groups.iter().map(|group| &cluster.configs[usize::from(group.config)]);
    assert_eq!(configs.map(|config| config.gossip_nodes).collect::<Vec<_>>(), [3, 5, 8]);
    check_round_trip(&scenario);
}

#[test]
fn a_cpu_limit_without_effect_gets_a_warning() {
    let slow =
        |how: &str| warnings("nodes: 3", &format!("{{at: 1s, slow: {{nodes: all, {how}}}}}"));
    for how in ["cpu: 0.1%", "cpu: 20%, service: 5ms"] {
        let told = slow(how);
        assert!(told.contains("no noticeable effect") && told.contains("use `starve`"), "{told}");
    }
    for how in ["cpu: 0.0001%", "service: 5ms", "cpu: 1%, service: 1s"] {
        assert_eq!(slow(how), "", "{how}");
    }
    // 50ms per message is too slow when the probe interval is below one second.
    let fast =
        "nodes: 3, config: {probe_interval: 100ms, probe_timeout: 50ms, gossip_interval: 100ms}";
    for (cpu, is_unnoticed) in [("0.1%", true), ("0.002%", false)] {
        let told = warnings(fast, &format!("{{at: 1s, slow: {{nodes: all, cpu: {cpu}}}}}"));
        assert_eq!(told.contains("no noticeable effect"), is_unnoticed, "{cpu}: {told}");
    }
}

#[test]
fn a_small_suspicion_mult_gets_a_warning_unless_confirmations_are_set() {
    for (given, is_doubted) in [("", true), (", lifeguard: {confirmations: 3}", false)] {
        let cluster = format!("nodes: 64, config: {{suspicion_mult: 2{given}}}");
        let told = warnings(&cluster, "{at: 1s, crash: node-00}");
        assert_eq!(told.contains("never wait for confirmations"), is_doubted, "{told}");
    }
}

/// All keys of the same type accept the same short forms.
#[test]
fn short_forms_are_equivalent_for_all_keys_of_a_type() {
    let plan = |sections: &str| {
        let scenario = with(sections);
        without_lines(&scenario)
    };
    for (short, long) in [
        (
            "network: {loss: {gilbert-elliott, p: 1%, r: 20%}}",
            "network: {loss: {model: gilbert-elliott, p: 1%, r: 20%}}",
        ),
        ("network: {loss: {four-state, p13: 1%}}", "network: {loss: {model: four-state, p13: 1%}}"),
        ("network: {loss: {random, probability: 1%}}", "network: {loss: {probability: 1%}}"),
        (
            "network: {delay: {normal, latency: 5ms, jitter: 1ms}}",
            "network: {delay: {distribution: normal, latency: 5ms, jitter: 1ms}}",
        ),
        (
            "timeline: [{at: 1s, loss: {gilbert-elliott, p: 1%, nodes: a-03}}]",
            "timeline: [{at: 1s, loss: {model: gilbert-elliott, p: 1%, nodes: [a-03]}}]",
        ),
        (
            "timeline: [{at: 1s, partition: [{zone: west}, rest]}]",
            "timeline: [{at: 1s, partition: {groups: [{zone: west}, rest]}}]",
        ),
        (
            "timeline: [{at: 1s, crash: [{zone: west}, a-03]}]",
            "timeline: [{at: 1s, crash: [b-0, b-1, b-2, b-3, a-03]}]",
        ),
        (
            "timeline: [{at: 1s, pause: {nodes: {zone: [east, west]}}}]",
            "timeline: [{at: 1s, pause: {nodes: {group: [a, b]}}}]",
        ),
    ] {
        assert_eq!(plan(short), plan(long), "{short}");
    }
}

const HEAD: &str = "version: 1\nname: t\nduration: 10m\ncluster:\n  groups:\n    \
    - {name: a, nodes: 12, labels: {zone: east, rack: r1}}\n    \
    - {name: b, nodes: 4, labels: {zone: west}, config: {gossip_nodes: 4}}\n    \
    - {name: c, nodes: 3, start: stopped, meta_bytes: 40, names: \"{group}.{index}\"}\n";

/// Loads [`HEAD`] with additional sections.
fn with(sections: &str) -> CheckedScenario {
    good(&format!("{HEAD}{sections}"))
}

/// Returns the action that a timeline event produces.
fn action(entry: &str) -> Action {
    let scenario = with(&format!("timeline:\n  - {entry}\n"));
    scenario.plan.timeline[0].action.clone()
}

/// One timeline event for each form of each action, time and selector.
const ENTRIES: &[&str] = &[
    "{at: 1s, crash: a-03}",
    "{at: 1s, crash: [a-03, b-0, c.1]}",
    "{at: 1s, crash: {nodes: all, kind: host}}",
    "{at: {from: 1s, to: 5s}, id: gone, crash: {nodes: {group: a, pick: 5%}}}",
    "{at: 1s, every: 10s, times: 3, crash: {nodes: {zone: east, pick: 2, repick: true}}}",
    "{at: 1s, every: {mean: 1m}, until: 5m, update: {nodes: {pick: 1}, meta_bytes: 512}}",
    "{at: 2s, every: 500ms, update: {nodes: b-0, meta_bytes: 0}}",
    "{at: 9s, restart: {nodes: a-03, delay: 5s, name: new, address: new, incarnation: kept, via: b-0}}",
    "{at: 9s, rolling-restart: {nodes: {group: a}, parallel: 2, every: 5s, down: 1s, leave: true}}",
    "{at: 9s, join: {nodes: {group: c}, via: [a-00, a-01]}}",
    "{at: 9s, leave: {nodes: a-03, timeout: 0, stop_after: 3s}}",
    "{at: 9s, leave: a-04}",
    "{at: 9s, scale: {group: a, to: 0}}",
    "{at: 9s, set-config: {nodes: all, config: {gossip_nodes: 5, label: blue}, by: live}}",
    "{at: 9s, set-config: {nodes: {group: a}, config: {encryption: {keys: [1, 2], primary: 2}}}}",
    "{at: 9s, set-config: {nodes: b-1, config: {quirks: {queue_id_reset: false}, compat: \"0.2\"}}}",
    "{at: 9s, for: 3s, pause: a-03}",
    "{at: 9s, for: 3s, slow: {nodes: a-03, service: 5ms, cpu: 12.5%}}",
    "{at: 9s, clock: {nodes: a-03, offset: -1.5s, drift: 100ppm}}",
    "{at: 9s, delay: 50ms}",
    "{at: 9s, delay: {latency: 50ms, jitter: 5ms, correlation: 25%, distribution: paretonormal}}",
    "{at: 9s, for: 3s, loss: 5%}",
    "{at: 9s, loss: {probability: 5%, correlation: 25%, nodes: a-03}}",
    "{at: 9s, loss: {model: gilbert-elliott, p: 1%, r: 10%, from: {zone: east, pick: 1}}}",
    "{at: 9s, loss: {model: four-state, p13: 1%, p14: 0.1%, to: b-1}}",
    "{at: 9s, duplicate: {probability: 1%, between: [{zone: east}, {zone: west}]}}",
    "{at: 9s, reorder: {probability: 0.25, correlation: 50%, gap: 5}}",
    "{at: 9s, corrupt: 0.1%}",
    "{at: 9s, bandwidth: {rate: 1mbit, limit: 32KiB, from: a-03, to: all}}",
    "{at: 9s, for: 4s, partition: {groups: [{zone: west}, rest]}}",
    "{at: 9s, partition: {groups: [[a-00, a-01], {pick: 50%}, rest], direction: to, streams: open}}",
    "{at: 9s, partition: a-03}",
    "{at: 9s, block: a-03}",
    "{at: 9s, block: {nodes: {group: b}, protocol: both, direction: in}}",
    "{at: 9s, block: {nodes: a-03, refused: true}}",
];

/// One timeline event for each form of each Serf action, for use with [`SERF_HEAD`].
const SERF_ENTRIES: &[&str] = &[
    "{at: 1s, user-event: {nodes: a-03, name: log}}",
    "{at: 1s, every: 5s, times: 2, user-event: {nodes: {pick: 2, repick: true}, name: log, payload: \"\", coalesce: false}}",
    "{at: 1s, user-event: {nodes: all, name: deploy v1, payload: '1', coalesce: true}}",
    "{at: 1s, user-event: {nodes: a-03, name: log, payload_bytes: 300}}",
    "{at: 1s, query: {nodes: a-03, name: load}}",
    "{at: 1s, query: {nodes: a-03, name: _serf_ping, timeout: 10s, ack: true}}",
    "{at: 1s, query: {nodes: {zone: east, pick: 1}, name: load, payload: x, ack: false, relay_factor: 3, \
      filters: {nodes: [a-03, b-1], tags: {role: ^web$, dc: 'ea*'}}, answer: false}}",
    "{at: 1s, query: {nodes: a-03, name: load, payload_bytes: 20, timeout: 3.2s, filters: {nodes: {group: b}}, \
      answer: {payload_bytes: 90, after: {from: 1ms, to: 2s}}}}",
    "{at: 1s, query: {nodes: a-03, name: load, answer: {payload: 'yes', after: 20ms}}}",
    "{at: 1s, set-tags: {nodes: a-03, tags: {version: 2, role: db}}}",
    "{at: 1s, set-tags: {nodes: {group: b}, delete: [role, dc]}}",
    "{at: 1s, set-tags: {nodes: {group: b}, tags: {role: ''}, delete: dc}}",
    "{at: 1s, force-leave: a-03}",
    "{at: 1s, force-leave: {nodes: {zone: west, pick: 1, as: gone}, by: {zone: east, pick: 1}, prune: true}}",
    "{at: 1s, rotate-key: {key: 1}}",
    "{at: 1s, rotate-key: {nodes: a-03, key: 63, operation: install, relay_factor: 2}}",
    "{at: 1s, rotate-key: {nodes: a-03, operation: list}}",
    "{at: 1s, restart: {nodes: {group: b}, delay: 1s, state: snapshot}}",
    "{at: 1s, rolling-restart: {nodes: b-0, every: 5s, state: snapshot}}",
    "{at: 1s, rolling-restart: {nodes: b-0, every: 5s, leave: true, state: snapshot, via: [a-00]}}",
    "{at: 1s, join: {nodes: c.1, via: a-00, name_of: a-03, address_of: a-04}}",
    "{at: 1s, set-config: {nodes: all, config: {reap_interval: 5s, quirks: {prune_freeze: true}}, by: live}}",
];

const SERF_HEAD: &str = "version: 1\nname: t\nduration: 10m\ncluster:\n  preset: serf-lan\n  encryption: v1\n  \
    tags: {role: web}\n  config: {reconnect_interval: 10s}\n  groups:\n    \
    - {name: a, nodes: 12, labels: {zone: east}, meta_bytes: 40}\n    \
    - {name: b, nodes: 4, labels: {zone: west}, config: {snapshot: true, rejoin_after_leave: true}}\n    \
    - {name: c, nodes: 3, start: stopped, tags: {role: db, dc: \"no\"}, names: \"{group}.{index}\"}\n";

/// Loads [`SERF_HEAD`] with additional sections.
fn with_serf(sections: &str) -> CheckedScenario {
    good(&format!("{SERF_HEAD}{sections}"))
}

fn serf_action(entry: &str) -> Action {
    let scenario = with_serf(&format!("timeline:\n  - {entry}\n"));
    assert_eq!(scenario.warnings.to_string(), "", "{entry}");
    scenario.plan.timeline[0].action.clone()
}

const NETWORKS: &[&str] = &[
    "{}",
    "{latency: 50us, loss: 0.1%, mtu: 1500, bandwidth: 1gbit, corrupt: 0.01%}",
    "{latency: {distribution: uniform, max: 2ms}}",
    "{latency: {normal, mean: 1ms, sd: 200us}, loss: {probability: 1%, correlation: 25%}}",
    "{latency: {pareto, min: 1ms, shape: 2.5}, reorder: 5%, duplicate: {probability: 1%}}",
    "{latency: {exponential, mean: 1.5ms, min: 1ns}, delay: {latency: 1ms, jitter: 500us}}",
    "{latency: {table, points: [[50%, 1ms], [99.9%, 2ms], [100%, 1s]]}, streams: {loss: 0%}}",
    "{streams: {loss: same, syn_rto: 3s, rto_min: 100ms}, links: [{from: a-03, to: {zone: west}, \
      loss: {model: gilbert-elliott, p: 1%, r: 20%, h: 10%, k: 99%}}]}",
    "{links: [{between: [{group: a}, [b-0, b-1]], latency: 5ms}, {between: [all, c.1], mtu: 576}]}",
];

#[test]
fn every_form_of_every_action_round_trips() {
    for entry in ENTRIES {
        check_round_trip(&with(&format!("timeline:\n  - {entry}\n")));
    }
    for network in NETWORKS {
        check_round_trip(&with(&format!("network: {network}\n")));
    }
    for entry in SERF_ENTRIES {
        let scenario = with_serf(&format!("timeline:\n  - {entry}\n"));
        assert_eq!(scenario.warnings.to_string(), "", "{entry}");
        check_round_trip(&scenario);
    }
    check_round_trip(&with_serf(&format!("timeline: [{}]\n", SERF_ENTRIES.join(", "))));
}

#[test]
fn serf_timeline_events_produce_the_expected_actions() {
    let one = |slot| Selector::all(SlotSet::range(slot, slot + 1));
    let serf = |who, what| Action::Serf { who, what };
    let text = |text: &str| Some(text.as_bytes().to_vec());
    for (entry, wanted) in [
        (
            "{at: 1s, user-event: {nodes: a-03, name: log, payload: p}}",
            serf(
                one(3),
                SerfAction::UserEvent {
                    unique_payload: false,
                    name: "log".into(),
                    payload: text("p"),
                    coalesce: true,
                },
            ),
        ),
        (
            "{at: 1s, user-event: {nodes: a-03, name: log, payload_bytes: 3, coalesce: false}}",
            serf(
                one(3),
                SerfAction::UserEvent {
                    unique_payload: true,
                    name: "log".into(),
                    payload: text("xxx"),
                    coalesce: false,
                },
            ),
        ),
        (
            "{at: 1s, query: {nodes: a-03, name: load, filters: {nodes: [b-1, a-03], tags: {role: ui, dc: e}}}}",
            serf(
                one(3),
                SerfAction::Query(Query {
                    name: "load".into(),
                    payload: None,
                    nodes: Some(vec!["a-03".into(), "b-1".into()]),
                    tags: vec![("dc".into(), "e".into()), ("role".into(), "ui".into())],
                    ack: true,
                    relay_factor: 0,
                    timeout: 0,
                    answer: Some(Answer { payload: b"ok".to_vec(), after: (0, 0) }),
                }),
            ),
        ),
        (
            "{at: 1s, query: {nodes: a-03, name: _serf_ping, timeout: 1s, relay_factor: 2}}",
            serf(
                one(3),
                SerfAction::Query(Query {
                    name: "_serf_ping".into(),
                    payload: None,
                    nodes: None,
                    tags: Vec::new(),
                    ack: true,
                    relay_factor: 2,
                    timeout: 1_000_000_000,
                    answer: None,
                }),
            ),
        ),
        (
            "{at: 1s, set-tags: {nodes: a-03, tags: {z: 1, b: x}, delete: role}}",
            serf(
                one(3),
                SerfAction::SetTags {
                    set: vec![("b".into(), "x".into()), ("z".into(), "1".into())],
                    delete: vec!["role".into()],
                },
            ),
        ),
        (
            "{at: 1s, force-leave: {nodes: b-0, by: a-03, prune: true}}",
            serf(one(12), SerfAction::ForceLeave { by: Some(one(3)), prune: true }),
        ),
        (
            "{at: 1s, rotate-key: {key: 7, operation: use}}",
            serf(
                Selector { pick: Some(Pick::Count(1)), ..Selector::all(SlotSet::range(0, 19)) },
                SerfAction::RotateKey { key: 7, operation: KeyOperation::Use, relay_factor: 0 },
            ),
        ),
        (
            "{at: 1s, join: {nodes: c.1, via: a-00, name_of: a-03, address_of: a-04}}",
            Action::Join {
                who: one(17),
                via: SlotSet::range(0, 1),
                name_of: Some(Slot(3)),
                address_of: Some(Slot(4)),
                node_id_of: None,
            },
        ),
    ] {
        assert_eq!(serf_action(entry), wanted, "{entry}");
    }
    let Action::Restart { options, .. } =
        serf_action("{at: 1s, restart: {nodes: b-0, state: snapshot}}")
    else {
        panic!()
    };
    assert!(options.from_snapshot);
}

#[test]
fn serf_metadata_is_encoded_as_tags() {
    let groups = with_serf("").plan.cluster.groups;
    let found: Vec<(u16, String)> =
        groups.iter().map(|g| (g.meta_bytes, format!("{:?}", g.tags))).collect();
    let padding = "x".repeat(31);
    assert_eq!(
        found,
        [
            (40, format!("[(\"meta_\", {padding:?})]")),
            (11, "[(\"role\", \"web\")]".to_owned()),
            (16, "[(\"dc\", \"no\"), (\"role\", \"db\")]".to_owned()),
        ]
    );
    let one = |cluster: &str| {
        let text = format!("version: 1\nname: t\nduration: 9s\ncluster: {{nodes: 3, {cluster}}}\n");
        let scenario = good(&text);
        check_round_trip(&scenario);
        let group = &scenario.plan.cluster.groups[0];
        (group.meta_bytes, group.tags.len())
    };
    assert_eq!(one("preset: memberlist-lan, meta_bytes: 3"), (3, 0));
    assert_eq!(one("preset: serf-lan"), (2, 0), "an empty tag map must encode to two bytes");
    assert_eq!(one("preset: serf-lan, meta_bytes: 8"), (8, 1));
    assert_eq!(one("preset: consul-lan, meta_bytes: 0, tags: {role: web}"), (11, 1));
}

#[test]
fn a_group_without_metadata_does_not_inherit_the_clusters_tags() {
    let scenario = good(
        "version: 1\nname: t\nduration: 9s\ncluster:\n  preset: serf-lan\n  tags: {role: web}\n  \
         groups: [{name: a, nodes: 2}, {name: b, nodes: 2, meta_bytes: 0}]\n",
    );
    check_round_trip(&scenario);
    let tags = scenario.plan.cluster.groups.iter().map(|group| group.tags.len());
    assert_eq!(tags.collect::<Vec<_>>(), [1, 0]);
}

#[test]
fn serf_settings_override_the_preset() {
    let configs = with_serf("").plan.cluster.configs;
    let serf: Vec<_> = configs.iter().filter_map(|c| c.serf).collect();
    assert_eq!(serf.len(), 2);
    assert_eq!(serf[0].reconnect_interval, 10_000_000_000);
    assert_eq!((serf[0].snapshot, serf[1].snapshot), (false, true));
    assert_eq!(serf[1].coalesce_period, 3_000_000_000);
    let scenario = good(
        "version: 1\nname: t\nduration: 9s\ncluster: {nodes: 3, preset: serf-wan, compat: \"0.2\", \
         quirks: {prune_freeze: true, dead_config: false}, config: {disable_coordinates: true, \
         user_event_size_limit: 9216, serf_protocol_version: 4, handler_time: 5ms}}\n",
    );
    assert_eq!(scenario.warnings.to_string(), "");
    let config = &scenario.plan.cluster.configs[0];
    assert!(config.quirks.prune_freeze && config.quirks.tag_order && !config.quirks.dead_config);
    assert!(config.serf.is_some_and(|s| !s.has_coordinates(config.quirks.dead_config)));
    check_round_trip(&scenario);
}

#[test]
fn timeline_events_can_refer_to_each_other() {
    let scenario = with(
        "timeline:\n  \
         - {at: 1s, id: first, crash: {nodes: {pick: 1, as: victim}}}\n  \
         - {after: {event: first, delay: {from: 1s, to: 2s}}, restart: {nodes: {picked: victim}}}\n  \
         - {after: {event: restart-1, known: none}, leave: {nodes: {picked: victim, pick: 1}}}\n",
    );
    let entries = &scenario.plan.timeline;
    assert_eq!(
        entries[1].when,
        When::After { entry: 0, known: true, delay: (1_000_000_000, 2_000_000_000) }
    );
    assert_eq!(entries[2].when, When::After { entry: 1, known: false, delay: (0, 0) });
    let Action::Restart { who, .. } = &entries[1].action else { panic!("{entries:?}") };
    assert_eq!(who.candidates, Candidates::Picked(0));
    assert_eq!(entries.iter().map(|e| e.line).collect::<Vec<_>>(), [10, 11, 12]);
    check_round_trip(&scenario);
}

#[test]
fn shorthands_are_equivalent_to_their_long_forms() {
    for (short, long) in [
        ("{at: 1s, crash: a-03}", "{at: 1s, crash: {nodes: [a-03], kind: process}}"),
        ("{at: 1s, loss: 5%}", "{at: 1s, loss: {probability: 0.05, from: all, to: all}}"),
        ("{at: 1s, delay: 50ms}", "{at: 1s, delay: {latency: 50ms, jitter: 0}}"),
        ("{at: 1s, partition: a-03}", "{at: 1s, partition: {groups: [a-03, rest]}}"),
        ("{at: 1s, block: a-03}", "{at: 1s, block: {nodes: a-03, protocol: udp, direction: both}}"),
    ] {
        assert_eq!(action(short), action(long), "{short}");
    }
    let latency = |text: &str| with(&format!("network: {{latency: {text}}}\n")).plan.network;
    assert_eq!(
        latency("{lognormal, median: 1ms, p99: 5ms}"),
        latency("{distribution: lognormal, median: 1ms, p99: 5ms, min: 100us}")
    );
}

#[test]
fn configurations_after_each_change_are_precomputed() {
    let scenario = with(
        "timeline:\n  \
         - {at: 1s, set-config: {nodes: all, config: {gossip_nodes: 5}}}\n  \
         - {at: 2s, set-config: {nodes: all, config: {probe_interval: 2s}}}\n",
    );
    let configs = &scenario.plan.cluster.configs;
    // Each group has settings with no change, either change, or both. The first change makes the
    // two groups equal.
    assert_eq!(configs.len(), 6);
    for (entry, (nodes, interval)) in
        scenario.plan.timeline.iter().zip([(Some(5), None), (None, Some(2_000_000_000))])
    {
        let Action::SetConfig { new_configs, .. } = &entry.action else { panic!("{entry:?}") };
        assert_eq!(new_configs.len(), configs.len());
        for (old, &new) in configs.iter().zip(new_configs) {
            let mut wanted = old.clone();
            wanted.gossip_nodes = nodes.unwrap_or(wanted.gossip_nodes);
            wanted.probe_interval = interval.unwrap_or(wanted.probe_interval);
            assert_eq!(configs[new as usize], wanted);
        }
    }
}

#[test]
fn overrides_change_the_scenario() {
    let text = library::get("zone-partition").unwrap().text;
    let load = |overrides: &Overrides| {
        load(Source::new("zone-partition", text), overrides).unwrap_or_else(|p| panic!("{p}"))
    };
    let set = |pairs: &[(&str, &str)]| Overrides {
        set: pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
        ..Overrides::default()
    };
    let scenario = load(&set(&[
        ("cluster.config.gossip_interval", "500ms"),
        ("cluster.groups.b.config.gossip_nodes", "7"),
        ("timeline[0].at", "5s"),
        ("timeline.change.at", "70s"),
        ("timeline.partition-1.for", "9s"),
        ("thresholds.dissemination.t99", "max < 4s"),
        ("network.streams.loss", "1%"),
        ("timeline[0].crash.nodes.pick", "2"),
        ("timeline.partition-1.partition", "{groups: [{zone: west}, rest], streams: open}"),
    ]));
    let Plan { cluster, timeline, network, .. } = &scenario.plan;
    assert_eq!(cluster.configs[0].gossip_interval, 500_000_000);
    assert_eq!(cluster.configs[1].gossip_nodes, 7);
    assert_eq!(timeline[0].when, When::At(5_000_000_000));
    assert_eq!(timeline[1].duration, Some(9_000_000_000));
    assert_eq!(timeline[2].when, When::At(70_000_000_000));
    assert_eq!(scenario.thresholds.len(), 4);
    assert!(network.streams.loss.is_some());

    let scaled = load(&Overrides { nodes: Some(640), ..Overrides::default() });
    let nodes: Vec<u32> = scaled.plan.cluster.groups.iter().map(|g| g.nodes).collect();
    assert_eq!(nodes, [400, 240]);
    let Action::Update { who, .. } = &scaled.plan.timeline[2].action else { panic!() };
    assert_eq!(
        who.candidates,
        Candidates::Set(SlotSet::range(3, 4)),
        "with 400 nodes in the group, a-03 is called a-003"
    );
    check_round_trip(&scaled);

    let text = format!("{HEAD}timeline:\n  - {{at: 1s, crash: a-03}}\n");
    let host = set(&[("timeline.crash-1.crash.kind", "host")]);
    let scenario = wavetank_scenarios::load(Source::new("t.yaml", &text), &host).unwrap();
    assert_eq!(
        scenario.plan.timeline[0].action,
        action("{at: 1s, crash: {nodes: a-03, kind: host}}")
    );

    let one = load(&Overrides { seed: Some(7), ..Overrides::default() });
    assert_eq!((one.plan.seed, one.plan.seeds), (7, 1));
    let some = load(&Overrides { seeds: Some((7, 3)), ..Overrides::default() });
    assert_eq!((some.plan.seed, some.plan.seeds), (7, 3));
    assert_eq!(one.hash, load(&Overrides::default()).hash, "seeds must not affect the hash");
    assert_ne!(one.hash, scaled.hash);
}

#[test]
fn the_cluster_label_and_encryption_apply_to_the_settings() {
    let scenario = good(
        "version: 1\nname: t\nduration: 10s\n\
         cluster: {nodes: 3, start: joining, join: {every: 1s}, label: blue, encryption: v0}\n",
    );
    assert_eq!(scenario.labels, ["", "blue"]);
    let config = &scenario.plan.cluster.configs[0];
    assert_eq!((config.label.id, config.label.len), (1, 4));
    assert_eq!(config.encryption.map(|e| (e.version, e.keys, e.primary)), Some((0, 1, 0)));
    check_round_trip(&scenario);
}

#[test]
fn a_group_whose_label_is_none_has_no_label() {
    let scenario = good(
        "version: 1\nname: t\nduration: 10s\n\
         cluster:\n  label: blue\n  groups:\n    - {name: a, nodes: 3}\n    \
         - {name: b, nodes: 3, config: {label: none}}\n",
    );
    let labels: Vec<u8> =
        Slot::all(6).map(|slot| scenario.plan.cluster.config(slot).label.len).collect();
    assert_eq!(labels, [4, 4, 4, 0, 0, 0]);
    check_round_trip(&scenario);
}

#[test]
fn protocol_version_1_selects_the_padded_encryption() {
    let scenario = good(
        "version: 1\nname: t\nduration: 10s\n\
         cluster: {nodes: 3, encryption: v1, config: {protocol_version: 1}}\n",
    );
    let config = &scenario.plan.cluster.configs[0];
    assert_eq!(config.encryption.map(|encryption| encryption.version), Some(0));
    check_round_trip(&scenario);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn resolved_scenarios_load_to_equal_plans(
        entries in prop::sample::subsequence(ENTRIES, 0..ENTRIES.len()),
        network in prop::sample::select(NETWORKS),
        nodes in 3u32..5_000,
        seeds in (any::<u32>(), 1u32..1_000),
        description in ".{0,60}",
    ) {
        let quoted: String = description.chars().filter(|c| !c.is_control()).collect();
        let quoted = quoted.replace('\'', "''");
        let text = format!(
            "{HEAD}description: '{quoted}'\nnetwork: {network}\ntimeline: [{}]\n",
            entries.join(", ")
        );
        let overrides = Overrides {
            nodes: Some(nodes),
            seeds: Some((u64::from(seeds.0), seeds.1)),
            ..Overrides::default()
        };
        // In a small cluster, some selectors name nodes that do not exist.
        if let Ok(scenario) = load(Source::new("t.yaml", &text), &overrides) {
            check_round_trip(&scenario);
        } else {
            prop_assert!(nodes < 100, "{}", load(Source::new("t.yaml", &text), &overrides).unwrap_err());
        }
    }
}
