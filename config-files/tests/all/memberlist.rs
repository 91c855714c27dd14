//! Tests memberlist as a library: JSON import and export, and Go source export.

use crate::kit;

use kit::{notes, problems, read, refusals, write};
use proptest::prelude::*;
use wavetank_applications::Config;
use wavetank_config_files::{Form, NoteKind, Product};
use wavetank_protocol::{
    serf,
    time::{HOUR, MILLISECOND, SECOND},
};

const MEMBERLIST: Product = Product::Memberlist;

#[test]
fn example_files_set_the_expected_settings() {
    kit::assert_files_set(
        MEMBERLIST,
        &[
            (
                "config.json",
                "memberlist-lan",
                &[
                    ("tcp_timeout", "5s"),
                    ("probe_interval", "2s"),
                    ("probe_timeout", "750ms"),
                    ("gossip_to_the_dead_time", "1m0s"),
                    ("awareness_max_multiplier", "4"),
                ],
            ),
            ("default.json", "memberlist-lan", &[("gossip_nodes", "3")]),
            (
                "edge.json",
                "memberlist-lan",
                &[
                    ("tcp_timeout", "45s"),
                    ("udp_buffer_size", "1200"),
                    ("enable_compression", "false"),
                ],
            ),
            (
                "program.json",
                "memberlist-lan",
                &[
                    ("dead_node_reclaim_time", "30s"),
                    ("indirect_checks", "2"),
                    ("disable_tcp_pings", "true"),
                ],
            ),
            (
                "service.json",
                "memberlist-lan",
                &[
                    ("push_pull_interval", "0s"),
                    ("probe_interval", "2s"),
                    ("probe_timeout", "500ms"),
                    ("gossip_interval", "100ms"),
                    ("suspicion_mult", "6"),
                    ("gossip_nodes", "5"),
                ],
            ),
            (
                "texts.json",
                "memberlist-lan",
                &[
                    ("gossip_interval", "250ms"),
                    ("retransmit_mult", "3"),
                    ("gossip_nodes", "4"),
                    ("handoff_queue_depth", "2048"),
                ],
            ),
        ],
    );
}

#[test]
fn example_files_round_trip() {
    kit::assert_files_round_trip(MEMBERLIST, &[Form::Json]);
}

#[test]
fn go_source_starts_from_the_nearest_profile() {
    for (call, config) in [
        ("DefaultLANConfig", Config::lan()),
        ("DefaultWANConfig", Config::wan()),
        ("DefaultLocalConfig", Config::local()),
    ] {
        let start = format!("conf := memberlist.{call}()\n");
        assert_eq!(write(MEMBERLIST, &config, Form::ProductDefault).text, start);
        let changed = config.clone().with(|c| {
            c.gossip_nodes = 9;
            c.probe_timeout = 2 * SECOND;
        });
        let wanted = "conf.ProbeTimeout = 2 * time.Second\nconf.GossipNodes = 9\n";
        assert_eq!(write(MEMBERLIST, &changed, Form::ProductDefault).text, start + wanted);
        for (nanos, written) in [
            (0, "0"),
            (HOUR, "time.Hour"),
            (90 * SECOND, "90 * time.Second"),
            (1500 * MILLISECOND, "1500 * time.Millisecond"),
            (7, "7 * time.Nanosecond"),
        ] {
            let changed = config.clone().with(|c| c.tcp_timeout = nanos);
            let text = write(MEMBERLIST, &changed, Form::ProductDefault).text;
            assert!(text.ends_with(&format!("conf.TCPTimeout = {written}\n")), "{text}");
        }
    }
}

#[test]
fn json_durations_are_nanoseconds_or_strings() {
    let imported = read(MEMBERLIST, "{\"GossipInterval\": 500000000, \"probeinterval\": \"2s\"}");
    assert_eq!(imported.config.gossip_interval, 500 * MILLISECOND);
    // Go's decoder ignores case.
    assert_eq!(imported.config.probe_interval, 2 * SECOND);
    let written = write(MEMBERLIST, &imported.config, Form::Json).text;
    assert_eq!(
        written,
        "{\n  \"ProbeInterval\": 2000000000,\n  \"GossipInterval\": 500000000\n}\n"
    );
}

#[test]
fn secrets_enable_encryption_but_are_not_stored() {
    for text in ["{\"SecretKey\": \"CANARY\"}", "{\"Keyring\": {\"keys\": [\"CANARY\"]}}"] {
        let imported = read(MEMBERLIST, text);
        assert!(imported.config.encryption.is_some(), "{text}");
        assert_eq!(notes(&imported, NoteKind::Secret).lines().count(), 1, "{text}");
        assert!(!format!("{imported:?}").contains("CANARY"), "{text}");
    }
    assert!(read(MEMBERLIST, "{\"SecretKey\": null}").config.encryption.is_none());
}

#[test]
fn unknown_fields_are_reported_with_line_numbers() {
    let text = "{\"GossipNodes\": 5,\n\"GosipNodes\": 5, \"Name\": \"a\", \"PushPullNodes\": 2}";
    let imported = read(MEMBERLIST, text);
    let unknown = notes(&imported, NoteKind::Unknown);
    assert_eq!(unknown.lines().count(), 1);
    assert!(unknown.starts_with("2: ") && unknown.contains("`GossipNodes`"), "{unknown}");
    assert!(notes(&imported, NoteKind::Irrelevant).contains("Name: "));
    assert!(notes(&imported, NoteKind::NotModelled).contains("Grafana's fork"));
}

#[test]
fn go_source_with_serf_starts_from_serfs_defaults() {
    let serf =
        serf::Config { reconnect_timeout: 72 * HOUR, snapshot: true, ..serf::Config::library() };
    let config = Config::wan().with(|c| {
        c.gossip_nodes = 6;
        c.serf = Some(serf);
    });
    let written = write(MEMBERLIST, &config, Form::ProductDefault).text;
    assert_eq!(
        written,
        "conf := serf.DefaultConfig()\nconf.MemberlistConfig = memberlist.DefaultWANConfig()\n\
         conf.MemberlistConfig.GossipNodes = 6\nconf.ReconnectTimeout = 72 * time.Hour\n\
         conf.SnapshotPath = \"serf.snapshot\"\n"
    );
    // The JSON form supports only memberlist settings.
    let refused = refusals(MEMBERLIST, &config, Form::Json);
    assert!(refused.iter().any(|one| one.name == "serf"), "{refused:?}");
}

#[test]
fn invalid_input_reports_the_position_and_a_fix() {
    for (text, wanted) in [
        (
            "package main\n",
            "f:1:1: expected JSON with `memberlist.Config` fields |  | pass settings on the \
             command line (`--preset memberlist-lan --set gossip_interval=500ms`) or as JSON \
             (`{\"GossipInterval\": \"500ms\"}`)",
        ),
        (
            "{\"ReconnectTimeout\": 1, \"MemberlistConfig\": {}}",
            "f:1:45: cannot import a Serf `Config` | memberlist settings | to simulate \
             memberlist without Serf, import only the value of `MemberlistConfig`; otherwise \
             pass settings on the command line, such as `--preset serf-lan --set \
             reconnect_timeout=48h`",
        ),
        (
            "{\"GossipNodes\": \"many\"}",
            "f:1:17: GossipNodes: expected an unquoted integer, found a string | use an unquoted \
             integer",
        ),
        (
            "{\"GossipInterval\": \"200\"}",
            "f:1:20: GossipInterval: missing unit | write `200s` or `200ms`",
        ),
        (
            "{\"GossipNodes\": 4000}",
            "f:1:17: GossipNodes: expected a number from 0 to 1000, found 4000 | out of range",
        ),
    ] {
        assert_eq!(problems(MEMBERLIST, &[("f", text)]), wanted, "{text}");
    }
}

fn any_config() -> impl Strategy<Value = Config> {
    let units = prop::sample::select(vec![1u64, 1000, MILLISECOND, SECOND]);
    let times = prop::array::uniform7(0..200_000u64);
    let numbers = prop::array::uniform8(1..=1000u32);
    let flags = prop::array::uniform5(any::<bool>());
    let base = prop::sample::select(vec![Config::lan(), Config::wan(), Config::local()]);
    let all = (base, units, times, numbers, flags, any::<[bool; 3]>());
    all.prop_map(|(base, unit, times, n, b, [keep_times, keep_numbers, keep_flags])| {
        let mut c = base;
        if !keep_times {
            let t = times.map(|t| t * unit);
            [c.tcp_timeout, c.push_pull_interval, c.probe_interval] = [t[0], t[1], t[2]];
            [c.probe_timeout, c.gossip_interval] = [t[3], t[4]];
            [c.gossip_to_the_dead_time, c.dead_node_reclaim_time] = [t[5], t[6]];
        }
        if !keep_numbers {
            [c.indirect_checks, c.retransmit_mult, c.suspicion_mult] = [n[0], n[1], n[2]];
            [c.suspicion_max_timeout_mult, c.awareness_max_multiplier] = [n[3], n[4]];
            [c.gossip_nodes, c.handoff_queue_depth] = [n[5], n[6]];
            c.udp_buffer_size = 512 + n[7];
        }
        if !keep_flags {
            [c.disable_tcp_pings, c.enable_compression] = [b[0], b[1]];
            [c.gossip_verify_incoming, c.gossip_verify_outgoing] = [b[2], b[3]];
            c.skip_inbound_label_check = b[4];
        }
        c
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn settings_round_trip(config in any_config()) {
        let written = write(MEMBERLIST, &config, Form::Json).text;
        prop_assert_eq!(read(MEMBERLIST, &written).config, config, "{}", written);
    }

    #[test]
    fn arbitrary_text_does_not_panic(text in "[a-zA-Z0-9 .:={}\\[\\]\"'\\\\/*\n-]{0,80}") {
        for product in [MEMBERLIST, Product::Dskit, Product::Alertmanager, Product::Docker] {
            for text in [text.clone(), format!("{{\"GossipNodes\": {text}}}"),
                format!("memberlist:\n  gossip_nodes: {text}"), format!("--cluster.peer {text}")]
            {
                let _ = problems(product, &[("f", &text)]);
            }
        }
    }
}
