//! Tests dskit's memberlist settings: YAML and flag spellings, hardcoded probe settings, and flag
//! precedence.

use crate::kit;

use kit::{notes, problems, read, read_all, refusals, setting, write};
use proptest::prelude::*;
use wavetank_applications::Config;
use wavetank_config_files::{ExportOptions, Form, NoteKind, Origin, Pool, Product, export};
use wavetank_protocol::time::{MILLISECOND, SECOND};

const DSKIT: Product = Product::Dskit;

fn default() -> Config {
    read(DSKIT, "memberlist: {}").config
}

#[test]
fn replication_settings_are_imported() {
    for (text, expected) in [
        ("ingester: {ring: {replication_factor: 5, zone_awareness_enabled: true}}", (5, true)),
        ("common: {replication_factor: 1, ring: {zone_awareness_enabled: true}}", (1, true)),
        (
            "ingester: {lifecycler: {ring: {replication_factor: 2}}}\ncommon: {replication_factor: 1}",
            (2, false),
        ),
    ] {
        let app = read(DSKIT, &format!("memberlist: {{}}\n{text}"))
            .config
            .app
            .expect("the ring settings exist");
        assert_eq!((app.replication_factor, app.zone_awareness_enabled), expected, "{text}");
    }
}

#[test]
fn example_files_set_the_expected_settings() {
    kit::assert_files_set(
        DSKIT,
        &[
            ("chart.yaml", "dskit", &[("gossip_nodes", "5"), ("zone_aware", "true")]),
            (
                "default.yaml",
                "dskit",
                &[
                    ("tcp_timeout", "2s"),
                    ("push_pull_interval", "30s"),
                    ("gossip_interval", "200ms"),
                    ("gossip_to_the_dead_time", "30s"),
                    ("dead_node_reclaim_time", "0s"),
                    ("retransmit_mult", "4"),
                    ("gossip_nodes", "3"),
                    ("handoff_queue_depth", "1024"),
                    ("enable_compression", "true"),
                    ("left_ingesters_timeout", "5m0s"),
                    ("max_concurrent_writes", "3"),
                    ("packet_dial_timeout", "2s"),
                    ("rejoin_all_interval", "0s"),
                    ("min_join_backoff", "1s"),
                    ("max_join_backoff", "1m0s"),
                    ("max_join_retries", "10"),
                    ("zone_aware", "false"),
                    ("bridge", "false"),
                ],
            ),
            (
                "deployment.yaml",
                "dskit",
                &[("push_pull_interval", "15s"), ("retransmit_mult", "6")],
            ),
            (
                "loki.yaml",
                "dskit",
                &[
                    ("gossip_to_the_dead_time", "15s"),
                    ("dead_node_reclaim_time", "30s"),
                    ("left_ingesters_timeout", "30s"),
                    ("replication_factor", "3"),
                    ("min_join_backoff", "1s"),
                    ("max_join_backoff", "1m0s"),
                    ("max_join_retries", "10"),
                ],
            ),
            (
                "mimir.yaml",
                "dskit",
                &[
                    ("push_pull_interval", "1m0s"),
                    ("gossip_interval", "500ms"),
                    ("gossip_nodes", "4"),
                    ("replication_factor", "3"),
                    ("rejoin_all_interval", "1m30s"),
                ],
            ),
            (
                "tempo.yaml",
                "dskit",
                &[
                    ("tcp_timeout", "10s"),
                    ("retransmit_mult", "2"),
                    ("handoff_queue_depth", "4096"),
                    ("enable_compression", "false"),
                ],
            ),
        ],
    );
}

#[test]
fn example_files_round_trip() {
    kit::assert_files_round_trip(DSKIT, &[Form::ProductDefault, Form::Flags]);
}

#[test]
fn the_published_default_changes_nothing() {
    let (_, text) =
        kit::files(DSKIT).into_iter().find(|(name, _)| name == "default.yaml").unwrap_or_default();
    let imported = read(DSKIT, &text);
    assert_eq!(imported.config, default());
    for kind in [NoteKind::Unknown, NoteKind::NotModelled] {
        assert_eq!(notes(&imported, kind), "", "{kind:?}");
    }
}

#[test]
fn yaml_keys_and_flags_have_different_spellings() {
    let file = read(DSKIT, "memberlist:\n  pull_push_interval: 1m\n  join_members: [a]\n");
    let flags = read(DSKIT, "-memberlist.pullpush-interval=1m -memberlist.join=a");
    assert_eq!(file.config, flags.config);
    assert_eq!(file.config.push_pull_interval, 60 * SECOND);
    assert_eq!(
        setting(&file, "push_pull_interval").1,
        Origin::File { file: "file".to_owned(), line: 2 }
    );
    // A spelling used in the wrong place gets the right one as a suggestion.
    let swapped = read(DSKIT, "memberlist:\n  pullpush_interval: 1m\n  nodename: x\n");
    assert_eq!(swapped.config, default());
    let said = notes(&swapped, NoteKind::Unknown);
    assert!(
        said.starts_with("2: ") && said.contains("did you mean `pull_push_interval`?"),
        "{said}"
    );
    assert!(said.contains("\n3: ") && said.contains("did you mean `node_name`?"), "{said}");
    let swapped = read(DSKIT, "-memberlist.pull-push-interval=1m");
    assert!(
        notes(&swapped, NoteKind::Unknown).contains("did you mean `pullpush-interval`?"),
        "{:?}",
        swapped.notes
    );
}

#[test]
fn flags_override_the_file_in_any_order() {
    let file = ("mimir.yaml", "memberlist:\n  gossip_nodes: 4\n  gossip_interval: 1s\n");
    let flags = ("flags", "mimir -memberlist.gossip-nodes=5");
    for texts in [[file, flags], [flags, file]] {
        let imported = read_all(DSKIT, &texts);
        assert_eq!(imported.config.gossip_nodes, 5);
        assert_eq!(imported.config.gossip_interval, SECOND);
        let origin = Origin::File { file: "flags".to_owned(), line: 1 };
        assert_eq!(setting(&imported, "gossip_nodes").1, origin);
    }
}

#[test]
fn probe_settings_are_hardcoded() {
    let imported = read(DSKIT, "memberlist: {gossip_nodes: 3}");
    for (name, value) in [
        ("probe_interval", "5s"),
        ("probe_timeout", "2s"),
        ("suspicion_mult", "4"),
        ("disable_tcp_pings", "true"),
        ("udp_buffer_size", "10485760"),
    ] {
        assert_eq!(setting(&imported, name), (value.to_owned(), Origin::Fixed), "{name}");
    }
    let tuned = default().with(|c| {
        c.probe_interval = SECOND;
        c.suspicion_mult = 6;
    });
    let refused = refusals(DSKIT, &tuned, Form::ProductDefault);
    assert_eq!(refused.len(), 2);
    assert!(refused.iter().all(|one| one.why.contains("grafana/dskit#1034")), "{refused:?}");
    assert_eq!([&refused[0].name, &refused[0].instead], ["probe_interval", "5s"]);
}

#[test]
fn proposed_probe_keys_are_imported_if_present() {
    let imported = read(
        DSKIT,
        "memberlist: {probe_interval: 1s, probe_timeout: 500ms, suspicion_multiplier: 5}",
    );
    let wavetank_protocol::config::Config { probe_interval, probe_timeout, suspicion_mult, .. } =
        imported.config.memberlist;
    assert_eq!((probe_interval, probe_timeout, suspicion_mult), (SECOND, 500 * MILLISECOND, 5));
    let quirks = notes(&imported, NoteKind::Quirk);
    assert_eq!(quirks.lines().filter(|note| note.starts_with("1: ")).count(), 3);
}

#[test]
fn node_names_are_randomized_by_default() {
    let told = |text: &str| notes(&read(DSKIT, text), NoteKind::Quirk).contains("new name");
    assert!(told("memberlist: {}"));
    assert!(!told("memberlist: {randomize_node_name: false}"));
    assert!(!told("-memberlist.randomize-node-name=0"));
}

#[test]
fn zones_and_bridges_are_read() {
    let zones =
        read(DSKIT, "memberlist:\n  zone_aware_routing:\n    enabled: true\n    role: bridge\n");
    let app = zones.config.app.expect("the ring settings exist");
    assert!(app.zone_aware && app.bridge);
    assert!(notes(&zones, NoteKind::Quirk).contains("labels: {zone: a}"), "{:?}", zones.notes);
    let none = read(DSKIT, "-memberlist.zone-aware-routing.enabled=false");
    assert_eq!(none.config, default());
    // In the YAML file, the key is nested in a map.
    let aware = read(DSKIT, "-memberlist.zone-aware-routing.enabled").config;
    let text = write(DSKIT, &aware, Form::ProductDefault).text;
    assert_eq!(text, "memberlist:\n  zone_aware_routing: {enabled: true}\n");
}

#[test]
fn the_ring_is_read_under_all_its_names() {
    let ring = |imported: wavetank_config_files::Imported| {
        let app = imported.config.app.expect("the ring settings exist");
        (app.tokens, app.heartbeat_period / SECOND, app.heartbeat_timeout / SECOND, app.unregister)
    };
    let mimir = "ingester:\n  ring: {num_tokens: 64, heartbeat_timeout: 4m, unregister_on_shutdown: false}\n\
                 memberlist: {}\n";
    assert_eq!(ring(read(DSKIT, mimir)), (64, 15, 240, false));
    let loki = "schema_config: {}\nmemberlist: {}\ningester:\n  autoforget_unhealthy: true\n  lifecycler:\n    \
                ring: {heartbeat_timeout: 2m}\n    unregister_on_shutdown: true\n";
    assert_eq!(ring(read(DSKIT, loki)), (128, 5, 120, true));
    assert_eq!(setting(&read(DSKIT, loki), "auto_forget").0, "2m0s");
    let flags = "-memberlist.join=a -ingester.num-tokens=9 -ring.heartbeat-timeout=3m";
    assert_eq!(ring(read(DSKIT, flags)), (9, 5, 180, true));
    let flags = "-memberlist.join=a -ingester.ring.heartbeat-period=1m -ingester.ring.num-tokens 9";
    assert_eq!(ring(read(DSKIT, flags)), (9, 60, 60, true));
}

#[test]
fn other_rings_and_the_ha_tracker_are_relevant_to_gossip() {
    let text = "memberlist: {}\ndistributor:\n  ha_tracker:\n    enable_ha_tracker: true\n    \
                ha_tracker_update_timeout: 30s\n    kvstore: {store: memberlist}\nstore_gateway:\n  \
                sharding_ring: {heartbeat_period: 9s}\nruler:\n  ring: {kvstore: {store: etcd}}\n";
    let imported = read(DSKIT, text);
    assert_eq!(notes(&imported, NoteKind::Irrelevant), "9: ruler: does not affect gossip");
    let rings = notes(&imported, NoteKind::NotModelled);
    assert!(
        rings.starts_with("8: store_gateway.sharding_ring: this ring adds gossip traffic"),
        "{rings}"
    );
    let quirks = notes(&imported, NoteKind::Quirk);
    assert!(
        quirks.starts_with("3: distributor.ha_tracker: ") && quirks.contains("ha_pairs"),
        "{quirks}"
    );
    for text in [
        text,
        "memberlist: {}\nlimits: {ha_tracker_update_timeout: 30s}\n\
         distributor: {ha_tracker: {ha_tracker_update_timeout: 0s}}\n\
         overrides: {a: {ha_tracker_update_timeout: 9s}}",
        "-memberlist.join=a -distributor.ha-tracker.update-timeout 30s",
    ] {
        let imported = read(DSKIT, text);
        assert_eq!(setting(&imported, "ha_update_timeout").0, "30s", "{text}");
        // The HA tracker setting is not exported.
        let options =
            ExportOptions { defaults: Some(&imported.defaults), ..ExportOptions::default() };
        let written = export(DSKIT, Pool::Lan, &imported.config, options).map(|w| w.text);
        assert_eq!(written.as_deref(), Ok("memberlist: {}\n"), "{text}");
    }
}

#[test]
fn a_ring_in_another_store_gets_a_note() {
    let [consul, gossip] =
        ["consul", "memberlist"].map(|store| format!("{{ring: {{kvstore: {{store: {store}}}}}}}"));
    for (text, flags, is_told) in [
        (format!("ingester: {consul}"), "", true),
        (format!("common: {consul}"), "", true),
        (format!("ingester: {{lifecycler: {gossip}}}\ncommon: {consul}"), "", false),
        (format!("ingester: {consul}"), "-ingester.ring.store=memberlist", false),
        (format!("ingester: {gossip}"), "-ingester.ring.store=etcd", true),
    ] {
        let imported =
            read_all(DSKIT, &[("file", &format!("memberlist: {{}}\n{text}")), ("flags", flags)]);
        let quirks = notes(&imported, NoteKind::Quirk);
        assert_eq!(quirks.contains("does not use gossip"), is_told, "{text} {flags}");
    }
}

#[test]
fn join_retry_settings_are_imported() {
    let file = "memberlist: {min_join_backoff: 2s, max_join_backoff: 5s, max_join_retries: 3}";
    let flags = "-memberlist.min-join-backoff=2s -memberlist.max-join-backoff=5s \
                 -memberlist.max-join-retries=3";
    for text in [file, flags] {
        let app = read(DSKIT, text).config.app.expect("the ring settings exist");
        let waits = (app.min_join_backoff / SECOND, app.max_join_backoff / SECOND);
        assert_eq!((waits, app.max_join_retries), ((2, 5), 3), "{text}");
    }
}

/// Loki's pattern ingesters have a separate ring with a single token.
#[test]
fn the_pattern_ingester_ring_does_not_override_the_ingester_ring() {
    let text = "memberlist: {}\ningester:\n  lifecycler: {num_tokens: 512}\npattern_ingester:\n  lifecycler: \
                {num_tokens: 1, heartbeat_period: 1m}\n";
    let app = read(DSKIT, text).config.app.expect("the ring settings exist");
    assert_eq!((app.tokens, app.heartbeat_period / SECOND), (512, 5));
}

#[test]
fn each_application_has_its_own_defaults() {
    for (text, [tokens, heartbeat, timeout, interval, nodes], compression) in [
        ("memberlist: {}", [128, 15, 60, 200, 3], true),
        (
            "mimir: {structuredConfig: {memberlist: {retransmit_factor: 4}}}",
            [512, 120, 600, 200, 3],
            false,
        ),
        ("schema_config: {}\nmemberlist: {}", [128, 5, 60, 200, 3], true),
        // Loki's `common` block has its own heartbeat defaults.
        (
            "schema_config: {}\nmemberlist: {}\ncommon: {instance_addr: a}",
            [128, 15, 60, 200, 3],
            true,
        ),
        (
            "schema_config: {}\nmemberlist: {}\ncommon: {ring: {heartbeat_timeout: 2m, heartbeat_period: 9s}}\n\
             ingester: {lifecycler: {heartbeat_period: 7s}}",
            [128, 7, 120, 200, 3],
            true,
        ),
        ("pyroscopedb: {}\nmemberlist: {}", [128, 5, 60, 200, 3], true),
        ("pyroscope -self-profiling.disable-push -memberlist.join=a", [128, 5, 60, 200, 3], true),
        ("storage: {trace: {}}\nmemberlist: {}", [128, 5, 300, 1000, 2], false),
        ("tempo -memberlist.host-port=a:7946", [128, 5, 300, 1000, 2], false),
        ("storage: {trace: {}}\nmemberlist: {gossip_nodes: 3}", [128, 5, 300, 1000, 3], false),
    ] {
        let config = read(DSKIT, text).config;
        let app = config.app.expect("the ring settings exist");
        let found = [
            u64::from(app.tokens),
            app.heartbeat_period / SECOND,
            app.heartbeat_timeout / SECOND,
            config.gossip_interval / MILLISECOND,
            u64::from(config.gossip_nodes),
        ];
        assert_eq!(found, [tokens, heartbeat, timeout, interval, nodes], "{text}");
        assert_eq!(config.enable_compression, compression, "{text}");
    }
    let never = "memberlist: {}\ningester: {ring: {heartbeat_period: 0}}";
    assert!(problems(DSKIT, &[("f", never)]).contains("expected a duration greater than 0"));
}

#[test]
fn the_mimir_chart_version_is_noted_if_it_affects_a_default() {
    let told = |ring: &str| {
        let text = format!(
            "mimir:\n  structuredConfig:\n    memberlist: {{gossip_nodes: 4}}\n    ingester: {{ring: {ring}}}"
        );
        notes(&read(DSKIT, &text), NoteKind::Quirk)
    };
    assert!(
        told("{}").contains(
            "5.3.0 or later, which sets heartbeat_period 2m0s and heartbeat_timeout 10m0s;"
        )
    );
    assert!(told("{heartbeat_period: 9s}").contains("which sets heartbeat_timeout 10m0s;"));
    assert!(!told("{heartbeat_period: 9s, heartbeat_timeout: 1m}").contains("5.3.0"));
}

/// Cortex has a copy of dskit's older code.
#[test]
fn cortex_has_longer_timeouts_and_uses_tcp_pings() {
    let text =
        "blocks_storage: {}\ningester: {lifecycler: {}}\nmemberlist: {tombstone_timeout: 5m}\n";
    let cortex = read(DSKIT, text);
    assert_eq!(setting(&cortex, "tcp_timeout"), ("10s".to_owned(), Origin::Product));
    assert_eq!(setting(&cortex, "packet_dial_timeout").0, "5s");
    assert!(!cortex.config.disable_tcp_pings);
    assert_eq!(notes(&cortex, NoteKind::Unknown), "");
    for values in [
        "config: {memberlist: {gossip_nodes: 6}}\nmemberlist: {service: {}}",
        "cortex: {config: {memberlist: {gossip_nodes: 6}}}",
    ] {
        let chart = read(DSKIT, values).config;
        assert_eq!((chart.tcp_timeout, chart.gossip_nodes), (10 * SECOND, 6), "{values}");
    }
    let mimir = read(DSKIT, "blocks_storage: {}\nmemberlist: {}\n").config;
    assert_eq!((mimir.tcp_timeout, mimir.disable_tcp_pings), (2 * SECOND, true));
}

/// Tempo gossips to 2 members by default, Mimir to 3.
#[test]
fn an_export_uses_the_defaults_of_the_imported_application() {
    let tempo = read(DSKIT, "storage: {trace: {}}\nmemberlist: {gossip_interval: 1s}");
    let wanted = tempo.config.clone().with(|c| c.gossip_nodes = 3);
    let options = ExportOptions { defaults: Some(&tempo.defaults), ..ExportOptions::default() };
    let written = export(DSKIT, Pool::Lan, &wanted, options).map(|written| written.text);
    assert_eq!(written.as_deref(), Ok("memberlist:\n  gossip_nodes: 3\n"));
}

#[test]
fn probing_over_tcp_gets_a_note() {
    assert!(notes(&read(DSKIT, "memberlist: {}"), NoteKind::Quirk).contains("probes over TCP"));
}

#[test]
fn unrelated_and_misspelled_keys_are_reported() {
    let text = "server: {}\nlimits:\n  a: 1\nmemberlist:\n  gossip_nodes: 4\n  gosip_interval: 1s\nstorage: {}\n";
    let imported = read(DSKIT, text);
    let said = notes(&imported, NoteKind::Irrelevant);
    let keys = said.lines().filter_map(|note| note.strip_suffix(": does not affect gossip"));
    assert_eq!(keys.collect::<Vec<_>>(), ["1: server", "2: limits", "7: storage"]);
    let unknown = notes(&imported, NoteKind::Unknown);
    assert_eq!(unknown.lines().count(), 1);
    assert!(unknown.starts_with("6: ") && unknown.contains("`gossip_interval`"), "{unknown}");
}

#[test]
fn secrets_do_not_appear_in_errors_or_notes() {
    let text =
        "memberlist:\n  tls_key_path: CANARY\n  tls_password: CANARY\n  gossip_nodes: many\n";
    let said = problems(DSKIT, &[("f", text)]);
    assert!(said.contains("f:4:17") && !said.contains("CANARY"), "{said}");
    let imported = read(DSKIT, &text.replace("many", "4"));
    assert_eq!(notes(&imported, NoteKind::Secret).lines().count(), 1);
    assert!(!format!("{imported:?}").contains("CANARY"));
    let flags =
        read(DSKIT, "-memberlist.tls-key-path=CANARY -memberlist.pasword-secret CANARY -a=CANARY");
    assert!(!format!("{flags:?}").contains("CANARY"));
}

#[test]
fn invalid_input_reports_the_position_and_a_fix() {
    for (text, wanted) in [
        (
            "memberlist:\n  gossip_interval: 200\n",
            "f:2:20: memberlist.gossip_interval: missing unit | write `200s` or \
             `200ms`",
        ),
        (
            "memberlist:\n  gossip_nodes: [1]\n",
            "f:2:17: memberlist.gossip_nodes: expected a single value, found a list | use a \
             single value",
        ),
        (
            "memberlist:\n  gossip_interval: ${EVERY}\n",
            "f:2:20: memberlist.gossip_interval: the value is an unexpanded variable | expected \
             a literal value | run the file through `envsubst`, or replace the variable with its \
             value",
        ),
        (
            "memberlist: 3\n",
            "f:1:13: memberlist: expected a map of settings, found a number | use a map of \
             settings",
        ),
        (
            "config: |\n  memberlist:\n    gossip_nodes: {{ .Values.nodes }}\n",
            "f:3:19: memberlist.gossip_nodes: the value is an unrendered template | expected a \
             literal value | render the template first (`helm template`, consul-template, Ansible, \
             Terraform) and import the output",
        ),
        (
            "memberlist:\n  service:\n    annotations: {}\n",
            "f:1:1: no memberlist settings found: expected a non-empty `memberlist:` block or \
             `-memberlist.*` flags |  | to simulate the defaults, run `wavetank run --preset \
             dskit`; for a Helm chart, import the output of `helm template`",
        ),
        (
            "memberlist:\n  gossip_nodes: 3\n  gossip_nodes: 4\n",
            "f:3:3: duplicate key `gossip_nodes` | first set on line 2 | remove one of them",
        ),
        (
            "-memberlist.gossip-nodes=2000",
            "f:1:1: -memberlist.gossip-nodes: expected a number from 0 to 1000, found 2000 | out \
             of range",
        ),
        (
            "mimir -target=all \\\n  -memberlist.gossip-nodes",
            "f:2:3: flag `-memberlist.gossip-nodes` requires a value | use \
             `-memberlist.gossip-nodes=VALUE`",
        ),
    ] {
        assert_eq!(problems(DSKIT, &[("f", text)]), wanted, "{text}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn settings_round_trip(
        times in prop::array::uniform5(0..200_000u64), unit in prop::sample::select(vec![1u64, 1000, MILLISECOND, SECOND]),
        nodes in 0..=1000u32, mult in 0..=1000u32, depth in 1..100_000u32, compression: bool, flags: bool,
    ) {
        let [tcp, push, gossip, dead, reclaim] = times.map(|t| t * unit);
        let config = default().with(|c| { c.tcp_timeout = tcp; c.push_pull_interval = push; c.gossip_interval = gossip; c.gossip_to_the_dead_time = dead; c.dead_node_reclaim_time = reclaim; c.gossip_nodes = nodes; c.retransmit_mult = mult; c.handoff_queue_depth = depth; c.enable_compression = compression; });
        let form = if flags { Form::Flags } else { Form::ProductDefault };
        let written = write(DSKIT, &config, form).text;
        prop_assert_eq!(read(DSKIT, &written).config, config, "{}", written);
    }
}

#[test]
fn cluster_label_verification_disabled_is_not_treated_as_skip_inbound_label_check() {
    for (text, told) in [
        ("memberlist: {cluster_label_verification_disabled: true}", true),
        ("-memberlist.cluster-label-verification-disabled", true),
        ("memberlist: {cluster_label_verification_disabled: false}", false),
    ] {
        let imported = read(DSKIT, text);
        assert!(!imported.config.skip_inbound_label_check, "{text}");
        let notes = notes(&imported, NoteKind::NotModelled);
        assert_eq!(notes.contains("grafana/dskit#187"), told, "{text}");
    }
    let config = default().with(|c| c.skip_inbound_label_check = true);
    for form in [Form::ProductDefault, Form::Flags] {
        let refused = refusals(DSKIT, &config, form);
        assert_eq!(refused.len(), 1);
        assert!(refused[0].why.contains("grafana/dskit#187"), "{refused:?}");
    }
}

/// Covers the locations that the Loki, Mimir and Tempo charts use for the settings.
#[test]
fn helm_values_are_read_from_each_charts_location() {
    for (text, nodes, line) in [
        ("loki:\n  memberlistConfig:\n    gossip_nodes: 5\n", 5, 3),
        ("loki:\n  extraMemberlistConfig: {gossip_nodes: 5}\n", 5, 2),
        // The chart uses `extraMemberlistConfig` only if `memberlistConfig` is not set.
        (
            "loki:\n  memberlistConfig: {gossip_nodes: 5}\n  extraMemberlistConfig: {gossip_nodes: 6}",
            5,
            2,
        ),
        (
            "loki:\n  structuredConfig: {memberlist: {gossip_nodes: 6}}\n  memberlistConfig: {gossip_nodes: 5}",
            6,
            2,
        ),
        (
            "tempo: {structuredConfig: {memberlist: {gossip_nodes: 6}}}\n\
             memberlist: {gossip_nodes: 5, service: {}}",
            6,
            1,
        ),
        ("mimir:\n  structuredConfig:\n    memberlist: {gossip_nodes: 6}\n", 6, 3),
        // Cortex's chart, with the Kubernetes service below.
        (
            "config:\n  memberlist:\n    gossip_nodes: 6\nmemberlist:\n  service:\n    annotations: {}\n",
            6,
            3,
        ),
        // An empty `memberlistConfig` is the chart's default and is ignored.
        ("loki:\n  memberlistConfig: {}\n  extraMemberlistConfig: {gossip_nodes: 5}\n", 5, 3),
        (
            "loki-distributed:\n  loki:\n    structuredConfig:\n      memberlist:\n        gossip_nodes: 7\n",
            7,
            5,
        ),
        (
            "mimir: {structuredConfig: {memberlist: {gossip_nodes: 6}}}\n\
             ingester:\n  extraArgs:\n    memberlist.gossip-nodes: 7",
            7,
            4,
        ),
        (
            "ingester:\n  extraArgs: [-log.level=debug, -memberlist.gossip-nodes=7]\n\
             loki: {memberlistConfig: {}}",
            7,
            2,
        ),
        (
            "loki:\n  memberlistConfig: {}\ningester:\n  extraArgs:\n  - --memberlist.gossip-nodes\n  - '7'",
            7,
            5,
        ),
    ] {
        let imported = read(DSKIT, text);
        let origin = Origin::File { file: "file".to_owned(), line };
        assert_eq!(setting(&imported, "gossip_nodes"), (nodes.to_string(), origin), "{text}");
        assert_eq!(notes(&imported, NoteKind::Irrelevant), "", "{text}");
        assert_eq!(notes(&imported, NoteKind::Unknown), "", "{text}");
        let file = [wavetank_config_files::File { name: "file", text }];
        assert_eq!(wavetank_config_files::guess(&file).map(|g| g.product), Ok(DSKIT), "{text}");
    }
    let service =
        read(DSKIT, "tempo: {memberlist: {appProtocol: tcp}}\nmemberlist: {gossip_nodes: 2}\n");
    assert_eq!(service.config.gossip_nodes, 2);
    let one = read(DSKIT, "ingester:\n  extraArgs: {memberlist.gossip-nodes: 7}\n");
    assert!(notes(&one, NoteKind::Quirk).contains("for one component (`ingester.extraArgs`)"));
    let text = "loki: {memberlistConfig: {gossip_nodes: 4}}\nconfig: |\n  {{ x }}\n  memberlist:\n    gossip_nodes: [9\n";
    assert!(
        notes(&read(DSKIT, text), NoteKind::UnreadSource)
            .contains("skipped another `memberlist:` block")
    );
}

#[test]
fn helm_values_in_flux_and_argo_cd_resources_use_the_charts_defaults() {
    let memberlist = "structuredConfig: {memberlist: {gossip_nodes: 5}}";
    for text in [
        format!("kind: HelmRelease\nspec:\n  values:\n    tempo:\n      {memberlist}\n"),
        format!(
            "kind: Application\nspec:\n  source:\n    helm:\n      values: |\n        tempo:\n          \
             {memberlist}\n"
        ),
    ] {
        let config = read(DSKIT, &text).config;
        // Tempo gossips every second, and Mimir every 200ms.
        assert_eq!((config.gossip_nodes, config.gossip_interval), (5, SECOND), "{text}");
    }
}

/// `helm template` renders the configuration as a string in one manifest, and the flags in each
/// component's manifest.
#[test]
fn rendered_manifests_are_read() {
    let text = "kind: ConfigMap\ndata:\n  loki.yaml: |\n    server: {}\n    memberlist:\n      gossip_nodes: 4\n      \
                gossip_interval: 1s\n---\nkind: StatefulSet\nspec:\n  template:\n    spec:\n      containers:\n      \
                - name: ingester\n        args:\n        - -target=ingester\n        - -memberlist.gossip-nodes=5\n";
    let imported = read(DSKIT, text);
    let from = |line| Origin::File { file: "file".to_owned(), line };
    assert_eq!(setting(&imported, "gossip_interval"), ("1s".to_owned(), from(7)));
    assert_eq!(setting(&imported, "gossip_nodes"), ("5".to_owned(), from(17)));
    let irrelevant = notes(&imported, NoteKind::Irrelevant);
    assert!(
        !irrelevant.contains(": data: "),
        "the section with the settings must not be reported as irrelevant: {irrelevant}"
    );
}

#[test]
fn component_ring_flags_override_the_file() {
    let text = "kind: ConfigMap\ndata:\n  mimir.yaml: |\n    memberlist: {}\n    ingester: {ring: {heartbeat_timeout: \
                2m}}\n---\nkind: StatefulSet\nspec:\n  containers:\n  - args: [-ingester.ring.heartbeat-timeout=10m]\n";
    let values = "mimir: {structuredConfig: {memberlist: {gossip_nodes: 6}}}\n\
                  ingester:\n  extraArgs: {ingester.ring.heartbeat-timeout: 10m}\n";
    for text in [text, values] {
        assert_eq!(setting(&read(DSKIT, text), "heartbeat_timeout").0, "10m0s", "{text}");
    }
}

#[test]
fn flags_in_helm_values_override_later_files_and_identify_the_application() {
    let first = "pyroscope: {}\ningester: {extraArgs: {memberlist.gossip-nodes: 7}}\n";
    let later = "pyroscope: {structuredConfig: {memberlist: {gossip_nodes: 5}}}\n";
    assert_eq!(read_all(DSKIT, &[("a", first), ("b", later)]).config.gossip_nodes, 7);
    // Mimir's default would be 15s.
    assert_eq!(setting(&read(DSKIT, first), "heartbeat_period").0, "5s");
}

#[test]
fn a_ring_can_use_gossip_without_a_memberlist_block() {
    for (text, heartbeat, nodes) in [
        ("ingester:\n  ring:\n    kvstore: {store: memberlist}\n", "15s", 64),
        ("mimir:\n  structuredConfig: {limits: {}}\ningester:\n  replicas: 30\n", "2m0s", 30),
    ] {
        let file = [wavetank_config_files::File { name: "file", text }];
        assert_eq!(wavetank_config_files::guess(&file).map(|g| g.product), Ok(DSKIT), "{text}");
        let imported = read(DSKIT, text);
        assert_eq!(setting(&imported, "heartbeat_period").0, heartbeat, "{text}");
        assert_eq!(imported.nodes, nodes, "{text}");
        assert_eq!(notes(&imported, NoteKind::Irrelevant), "", "{text}");
    }
    for text in [
        "ingester: {ring: {kvstore: {store: consul}}}",
        "mimir: {config: 'target: all', structuredConfig: {}}",
    ] {
        assert!(problems(DSKIT, &[("f", text)]).contains("no memberlist settings found"), "{text}");
    }
}

#[test]
fn applications_in_one_file_are_not_mixed() {
    let text = "mimir: {structuredConfig: {memberlist: {gossip_nodes: 6}}}\n\
                loki: {structuredConfig: {memberlist: {gossip_interval: 1s}}}\n";
    let imported = read(DSKIT, text);
    let alone = "mimir: {structuredConfig: {memberlist: {gossip_nodes: 6}}}\n";
    assert_eq!(imported.config, read(DSKIT, alone).config);
    let quirks = notes(&imported, NoteKind::Quirk);
    assert!(
        quirks.contains("belongs to another application (`loki.structuredConfig`)"),
        "{quirks}"
    );
    let text = "loki: {memberlistConfig: {gossip_nodes: 6}}\nloki-canary: {memberlistConfig: {gossip_nodes: 9}}\n";
    assert_eq!(read(DSKIT, text).config.gossip_nodes, 6);
}

/// A note must not describe an imported setting as hardcoded.
#[test]
fn notes_agree_with_the_settings() {
    let told = |text: &str| notes(&read(DSKIT, text), NoteKind::Quirk);
    let none = told("memberlist: {}");
    assert!(
        none.contains(
            "hardcodes probe_interval 5s, probe_timeout 2s and suspicion_mult 4, so the suspicion \
        timeout in a 3-node cluster is at least 20s"
        ),
        "{none}"
    );
    let one = told("memberlist: {probe_interval: 1s}");
    assert!(
        !one.contains("5s") && one.contains("hardcodes probe_timeout 2s and suspicion_mult 4"),
        "{one}"
    );
    assert!(
        one.contains("at least 4s")
            && one.contains("released versions fail to start with this key"),
        "{one}"
    );
}

#[test]
fn charts_turn_zone_aware_replication_into_ring_settings() {
    let zones = |keys: &str| format!("ingester: {{zoneAwareReplication: {{{keys}}}}}\n");
    let (on, off) = (zones("enabled: true"), zones("enabled: false"));
    let ring = "{structuredConfig: {ingester: {ring: {zone_awareness_enabled: false}}}}";
    let base = "mimir:\n  config: |\n    memberlist: {}\n    ingester:\n      ring:\n";
    let condition = "        {{- if .Values.ingester.zoneAwareReplication.enabled }}\n        \
        zone_awareness_enabled: true\n        {{- end }}\n";
    for (text, wanted) in [
        ("mimir: {}".to_owned(), true),
        (on.clone(), true),
        (format!("{off}mimir: {{}}"), false),
        (format!("{on}mimir: {ring}"), false),
        (format!("{on}{base}"), false),
        (format!("{on}{base}{condition}"), true),
        (zones("migration: {enabled: true}") + "mimir: {}", false),
        (zones("migration: {enabled: true, writePath: true}") + "mimir: {}", true),
        ("deploymentMode: Distributed".to_owned(), true),
        (format!("{off}deploymentMode: Distributed"), false),
        (format!("{on}deploymentMode: SimpleScalable"), false),
        ("tempo: {}\ningester: {replicas: 3}".to_owned(), false),
    ] {
        let imported = read(Product::Dskit, &text);
        assert_eq!(imported.config.app.unwrap().zone_awareness_enabled, wanted, "{text}");
        assert_eq!(notes(&imported, NoteKind::UnreadSource), "", "{text}");
    }
    let loki = read(Product::Dskit, "deploymentMode: Distributed");
    assert_eq!(setting(&loki, "unregister").0, "false");
}
