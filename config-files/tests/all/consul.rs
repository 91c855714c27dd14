//! Tests Consul's LAN and WAN pools, which have six gossip keys each, in HCL 1 and JSON.

use crate::kit;

use kit::{notes, problems, read, read_all, refusals, setting, without_key_and_label};
use proptest::prelude::*;
use wavetank_applications::Config;
use wavetank_config_files::{
    ExportOptions, File, Form, Imported, NoteKind, Origin, Pool, Product, export, import,
};
use wavetank_protocol::time::{HOUR, MILLISECOND, SECOND};
use wavetank_scenarios::presets;

const CONSUL: Product = Product::Consul;

fn preset(name: &str) -> Config {
    presets::get(name).map(|p| p.config.clone()).unwrap_or_default()
}

/// Imports the settings of the WAN pool, which must succeed.
fn read_wan(text: &str) -> Imported {
    let file = File { name: "file", text };
    import(&[file], Some(CONSUL), Pool::Wan).unwrap_or_else(|problems| panic!("{problems}"))
}

#[test]
fn example_files_round_trip() {
    kit::assert_files_round_trip(CONSUL, &[Form::ProductDefault, Form::Json]);
    for (name, text) in kit::files(CONSUL) {
        let first = read_wan(&text);
        let config = without_key_and_label(&first.config);
        let written = export(CONSUL, Pool::Wan, &config, ExportOptions::default());
        let text = written.map(|w| w.text).unwrap_or_default();
        assert_eq!(read_wan(&text).config, config, "{name}:\n{text}");
    }
}

#[test]
fn the_published_defaults_change_nothing() {
    let (_, text) =
        kit::files(CONSUL).into_iter().find(|(name, _)| name == "default.hcl").unwrap_or_default();
    assert_eq!(read(CONSUL, &text).config, preset("consul-lan"));
    assert_eq!(read_wan(&text).config, preset("consul-wan"));
    let written = export(CONSUL, Pool::Lan, &preset("consul-lan"), ExportOptions::default());
    assert_eq!(
        written.map(|w| w.text),
        Ok(String::new()),
        "the defaults must export as an empty file"
    );
}

/// Consul's defaults take `gossip_nodes` of the WAN pool from the LAN profile.
#[test]
fn the_wan_pool_gossips_to_three_nodes_by_default() {
    let default = read_wan("datacenter = \"a\"");
    assert_eq!(default.config.gossip_nodes, 3);
    assert_eq!(setting(&default, "gossip_nodes").1, Origin::Product);
    assert!(notes(&default, NoteKind::Quirk).contains("defaults to 3, not the documented 4"));
    let set = read_wan("gossip_wan { gossip_nodes = 4 }");
    assert_eq!(set.config.gossip_nodes, 4);
    assert!(!notes(&set, NoteKind::Quirk).contains("defaults to 3"), "the file sets it");
}

#[test]
fn each_pool_reads_its_own_block() {
    let text = "gossip_lan { suspicion_mult = 5 }\ngossip_wan { suspicion_mult = 7 }\n\
                reconnect_timeout = \"10h\"\nreconnect_timeout_wan = \"20h\"";
    let (lan, wan) = (read(CONSUL, text), read_wan(text));
    let hours = |i: &Imported| i.config.serf.map(|s| s.reconnect_timeout / HOUR);
    assert_eq!((lan.config.suspicion_mult, hours(&lan)), (5, Some(10)));
    assert_eq!((wan.config.suspicion_mult, hours(&wan)), (7, Some(20)));
    assert!(notes(&lan, NoteKind::NotModelled).contains("applies to the other gossip pool"));
}

#[test]
fn settings_that_consul_hardcodes_cannot_be_exported() {
    let imported = read(CONSUL, "");
    for (name, value) in [
        ("leave_propagate_delay", "3s"),
        ("min_queue_depth", "4096"),
        ("queue_depth_warning", "1000000"),
        ("dead_node_reclaim_time", "30s"),
    ] {
        assert_eq!(setting(&imported, name), (value.to_owned(), Origin::Fixed), "{name}");
    }
    assert_eq!(
        setting(&imported, "reconnect_timeout").1,
        Origin::Product,
        "72h is a configurable default"
    );
    assert_eq!(setting(&imported, "push_pull_interval").1, Origin::Profile);
    let wanted = preset("consul-lan").with(|c| c.push_pull_interval = 60 * SECOND);
    let refused = refusals(CONSUL, &wanted, Form::ProductDefault);
    assert_eq!(refused.len(), 1);
    assert_eq!([&refused[0].name, &refused[0].instead], ["push_pull_interval", "30s"]);
}

#[test]
fn left_members_are_kept_for_a_day_regardless_of_reconnect_timeout() {
    let imported = read(CONSUL, "reconnect_timeout = \"200h\"");
    let serf = imported.config.serf.unwrap_or(wavetank_protocol::serf::Config::library());
    assert_eq!((serf.reconnect_timeout, serf.tombstone_timeout), (200 * HOUR, 24 * HOUR));
    assert!(notes(&imported, NoteKind::Quirk).contains("kept for Serf's default of 24h"));
    let short = read(CONSUL, "reconnect_timeout = \"1h\"");
    assert!(notes(&short, NoteKind::Quirk).contains("minimum is 8h"));
}

#[test]
fn servers_disable_name_conflict_resolution() {
    for (text, votes) in [("server = true", false), ("server = false", true), ("", true)] {
        let config = read(CONSUL, text).config;
        assert_eq!(config.serf.map(|s| s.enable_name_conflict_resolution), Some(votes), "{text}");
        assert!(refusals(CONSUL, &config, Form::ProductDefault).is_empty(), "{text}");
    }
}

/// The setting only stops agents from sending coordinates to the servers.
#[test]
fn disable_coordinates_does_not_affect_gossip() {
    let imported = read(CONSUL, "disable_coordinates = true");
    assert_eq!(imported.config, preset("consul-lan"));
    assert!(notes(&imported, NoteKind::NotModelled).contains("acks still carry them"));
}

#[test]
fn a_reconnect_timeout_of_zero_is_the_default() {
    let files = [("a", "reconnect_timeout = \"9h\""), ("b", "reconnect_timeout = \"0s\"")];
    let imported = read_all(CONSUL, &files);
    assert_eq!(setting(&imported, "reconnect_timeout"), ("72h0m0s".to_owned(), Origin::Product));
    assert!(notes(&imported, NoteKind::Quirk).contains("uses the default: 72h0m0s"));
    let mut wanted = preset("consul-lan");
    wanted.serf =
        wanted.serf.map(|s| wavetank_protocol::serf::Config { reconnect_timeout: 0, ..s });
    assert_eq!(refusals(CONSUL, &wanted, Form::ProductDefault)[0].name, "reconnect_timeout");
}

#[test]
fn later_files_override_earlier_ones() {
    let imported = read_all(
        CONSUL,
        &[
            ("a.hcl", "gossip_lan { gossip_nodes = 5, suspicion_mult = 6 }"),
            ("b.json", "{\"gossip_lan\": [{\"gossip_nodes\": 2}]}"),
        ],
    );
    assert_eq!((imported.config.gossip_nodes, imported.config.suspicion_mult), (2, 6));
    assert_eq!(
        setting(&imported, "gossip_nodes").1,
        Origin::File { file: "b.json".to_owned(), line: 1 }
    );
    // Within one file, the last value wins, and keys are case-insensitive.
    let twice = read(CONSUL, "gossip_lan {\n gossip_nodes = 5\n Gossip_Nodes = 6\n}");
    assert_eq!(twice.config.gossip_nodes, 6);
}

/// The Helm chart embeds the agent configuration as a JSON string.
#[test]
fn helm_extra_config_is_read_with_its_line_numbers() {
    let (_, text) =
        kit::files(CONSUL).into_iter().find(|(name, _)| name == "helm.yaml").unwrap_or_default();
    let lan = read(CONSUL, &text);
    let at = |line| Origin::File { file: "file".to_owned(), line };
    assert_eq!(setting(&lan, "suspicion_mult"), ("6".to_owned(), at(20)));
    assert_eq!(setting(&lan, "reconnect_timeout"), ("48h0m0s".to_owned(), at(14)));
    assert!(
        lan.config.encryption.is_some() && notes(&lan, NoteKind::Quirk).contains("mixed settings")
    );
    let irrelevant = notes(&lan, NoteKind::Irrelevant);
    for section in ["global", "server", "client"] {
        let line = format!(": {section}: ");
        assert!(
            !irrelevant.contains(&line),
            "an imported section must not be reported as irrelevant: {irrelevant}"
        );
    }
    let wan = read_wan(&text);
    assert_eq!(setting(&wan, "probe_timeout"), ("4s".to_owned(), at(13)));
    assert_eq!(wan.config.suspicion_mult, 6, "expected the pool's default");
    for (text, says) in [
        (
            "client:\n  extraConfig: |\n    {\"gossip_lan\": {\"gossip_node\": 1}}",
            "file:3:21: gossip_lan.gossip_node",
        ),
        ("client:\n  extraConfig: \"{\\\"a\\\": 1}\"", "use `extraConfig: |`"),
        ("client:\n  extraConfig: {a: 1}", "expected JSON in a block scalar"),
    ] {
        let found = problems(CONSUL, &[("file", text)]);
        assert!(found.contains(says), "{text}: {found}");
    }
}

#[test]
fn manifests_and_compose_files_are_read() {
    let map = "kind: ConfigMap\ndata:\n  server.json: |\n    {\"gossip_lan\": {\"suspicion_mult\": 8}}\n---\n\
               kind: Service\n";
    let local = "{\"gossip_lan\": {\"suspicion_mult\": 8}}";
    for text in [
        map,
        "spec:\n  containers:\n  - args: [agent, '-hcl=gossip_lan { suspicion_mult = 8 }']\n",
        "services:\n  a:\n    command: \"agent -server -hcl='gossip_lan { suspicion_mult = 8 }'\"\n",
        &format!("environment:\n  CONSUL_LOCAL_CONFIG: '{local}'\n"),
        &format!("environment:\n- 'CONSUL_LOCAL_CONFIG={local}'\n"),
        &format!("env:\n- name: CONSUL_LOCAL_CONFIG\n  value: '{local}'\n"),
    ] {
        let imported = read_all(CONSUL, &[("a.yaml", text)]);
        assert_eq!(imported.config.suspicion_mult, 8, "{text}");
    }
    let origin = Origin::File { file: "server.json".to_owned(), line: 1 };
    assert_eq!(setting(&read_all(CONSUL, &[("a.yaml", map)]), "suspicion_mult").1, origin);
    let nothing = problems(CONSUL, &[("a.yaml", "kind: Service\n")]);
    assert!(nothing.contains("no Consul agent configuration found"), "{nothing}");
}

#[test]
fn dev_mode_uses_short_intervals_in_both_pools() {
    for pool in [Pool::Lan, Pool::Wan] {
        let flags = File { name: "flags", text: "agent -dev" };
        let file = File { name: "a.hcl", text: "gossip_lan { suspicion_mult = 5 }" };
        let imported = import(&[file, flags], Some(CONSUL), pool)
            .unwrap_or_else(|problems| panic!("{problems}"));
        let config = imported.config;
        let times = [config.gossip_interval, config.probe_interval, config.probe_timeout];
        assert_eq!(times, [100 * MILLISECOND; 3]);
        assert_eq!(config.suspicion_mult, if pool == Pool::Lan { 5 } else { 3 });
        assert_eq!(config.serf.map(|s| s.snapshot), Some(false));
    }
}

#[test]
fn agent_flags_that_affect_gossip_are_read() {
    let text = "consul agent -dev=true -rejoin -server -retry-join=a \
                -hcl 'encrypt=\"CANARY\" gossip_lan { suspicion_mult = 7, gossip_nodes = 9 }'";
    let file = ("a.hcl", "gossip_lan { gossip_nodes = 5 }");
    let imported = read_all(CONSUL, &[("flags", text), file]);
    assert_eq!((imported.preset, imported.config.gossip_nodes), ("consul-dev", 9));
    let origin = Origin::File { file: "-hcl".to_owned(), line: 1 };
    assert_eq!(setting(&imported, "suspicion_mult"), ("7".to_owned(), origin));
    assert!(imported.config.serf.is_some_and(|serf| serf.rejoin_after_leave));
    assert!(imported.config.encryption.is_some() && !format!("{imported:?}").contains("CANARY"));
    assert!(notes(&imported, NoteKind::Irrelevant).contains("-server"));
    assert!(notes(&imported, NoteKind::NotModelled).contains("-retry-join"));
    let off = read_all(CONSUL, &[("flags", "agent -dev=false")]);
    assert_eq!(off.preset, "consul-lan");
}

#[test]
fn every_key_is_accounted_for() {
    let text = "datacenter = \"a\"\nencrypt = \"k\"\nretry_join = []\nbogus = 1\n\
                retry_joim = []\nperformance { leave_drain_time = \"5s\", wrap = 9 }";
    let imported = read(CONSUL, text);
    assert!(notes(&imported, NoteKind::Irrelevant).contains("datacenter"));
    assert!(notes(&imported, NoteKind::Secret).contains("encrypt"));
    assert!(imported.config.encryption.is_some());
    assert_eq!(imported.cluster, [("encryption".to_owned(), "v1".to_owned())]);
    let unknown = notes(&imported, NoteKind::Unknown);
    let lines: Vec<&str> = unknown.lines().collect();
    assert!(lines.len() == 3 && lines[0].starts_with("4: "), "{unknown}");
    assert!(lines[1].starts_with("5: ") && lines[1].contains("mean `retry_join`?"), "{unknown}");
    assert!(lines[2].starts_with("6: performance.***"), "{unknown}");
    let ignored = notes(&imported, NoteKind::NotModelled);
    let lines = ignored.lines().map(|note| &note[..2]);
    assert_eq!(lines.collect::<Vec<_>>(), ["3:"], "{ignored}");
    assert!(imported.servers.iter().any(|setting| setting.name == "leave_drain_time"));
}

#[test]
fn an_unknown_key_in_a_gossip_block_is_rejected() {
    for (text, says) in [
        ("gossip_lan { gossip_node = 4 }", "did you mean `gossip_nodes`?"),
        (
            "gossip_lan { suspicion_max_timeout_mult = 4 }",
            "unknown key; the product would fail to start",
        ),
        ("gossip_wan { push_pull_interval = \"1m\" }", "file:1:14: gossip_wan.push_pull_interval"),
        ("gossip_lan { }\ngossip_lan { }", "file:2:1: gossip_lan: duplicate block"),
        ("gossip_lan = 4", "expected a block, found a number"),
    ] {
        let found = problems(CONSUL, &[("file", text)]);
        assert!(found.contains(says), "{text}: {found}");
    }
}

#[test]
fn values_of_the_wrong_type_are_rejected() {
    for (text, says) in [
        (
            "gossip_lan { gossip_interval = 500 }",
            "1:32: gossip_lan.gossip_interval: expected a quoted duration",
        ),
        ("gossip_lan { gossip_interval = \"500\" }", "missing unit"),
        ("gossip_lan { gossip_interval = \"1d\" }", "unknown time unit `d`"),
        ("gossip_lan { gossip_interval = \"1m 30s\" }", "write `1m30s`"),
        ("gossip_lan { gossip_nodes = \"4\" }", "expected an unquoted integer, found a string"),
        ("gossip_lan { gossip_nodes = 4.5 }", "expected an integer"),
        ("gossip_lan { gossip_nodes = -1 }", "expected an integer"),
        ("gossip_lan { gossip_nodes = 100000 }", "expected a number from 0 to 1000"),
        ("rejoin_after_leave = \"yes\"", "expected unquoted true or false"),
        ("reconnect_timeout = 72", "expected a quoted duration"),
    ] {
        let found = problems(CONSUL, &[("file", text)]);
        assert!(found.contains(says), "{text}: {found}");
    }
}

#[test]
fn invalid_hcl_reports_the_position_and_a_fix() {
    for (text, says) in [
        ("a = 1\nb {\n", "file:2:3: invalid HCL: unclosed `{`"),
        ("a = 1\n}", "file:2:1: invalid HCL: unmatched `}`"),
        ("a = [1 2]", "expected `,` between list items | add `,`"),
        ("a = [1, 2", "file:1:5: invalid HCL: unclosed `[`"),
        ("a = \"x\nb = 2", "file:1:5: invalid HCL: unterminated string"),
        ("a = yes", "unquoted string"),
        ("a = 500ms", "invalid number | add quotes"),
        ("a: 1", "use `=`"),
        ("a\n", "missing value"),
        ("a = <<EOF\nx\n", "add `EOF` on its own line"),
        ("a = \"\\q\"", "unknown escape sequence"),
        ("/* x", "unterminated comment"),
        ("= 3", "expected a key"),
        ("{\"a\": 1,}", "invalid JSON: expected a key"),
        ("{\"a\": 1} x", "unexpected trailing characters"),
        ("{\n// why\n}", "file:2:1: invalid JSON: comments are not allowed"),
        ("{\"a\": 01}", "invalid number"),
    ] {
        let found = problems(CONSUL, &[("file", text)]);
        assert!(found.contains(says), "{text}: {found}");
    }
    for deep in [
        "a {".repeat(5000),
        "[".repeat(5000),
        "a = [".to_owned() + &"[".repeat(9999),
        "{\"a\":".repeat(5000),
        "a ".repeat(5000),
    ] {
        assert!(problems(CONSUL, &[("file", &deep)]).contains("invalid "), "{}", &deep[..8]);
    }
}

proptest! {
    /// Exported settings round-trip in both syntaxes and both pools.
    #[test]
    fn export_then_import_is_identity(
        times in prop::array::uniform4(1u64..200_000_000_000),
        numbers in prop::array::uniform3(0u32..1000),
        flags in prop::array::uniform3(any::<bool>()),
        is_wan in any::<bool>(),
    ) {
        let (name, pool) = if is_wan { ("consul-wan", Pool::Wan) } else { ("consul-lan", Pool::Lan) };
        let mut config = preset(name);
        [config.gossip_interval, config.probe_interval, config.probe_timeout] = [times[0], times[1], times[2]];
        [config.gossip_nodes, config.retransmit_mult, config.suspicion_mult] = numbers;
        [config.gossip_verify_incoming, config.gossip_verify_outgoing] = [flags[0], flags[1]];
        if let Some(serf) = &mut config.serf {
            serf.reconnect_timeout = times[3] * 1000;
            serf.rejoin_after_leave = flags[2];
        }
        for form in [Form::ProductDefault, Form::Json] {
            let options = ExportOptions { form, ..ExportOptions::default() };
            let written = export(CONSUL, pool, &config, options).map(|w| w.text).unwrap_or_default();
            let file = File { name: "file", text: &written };
            let read = import(&[file], Some(CONSUL), pool).map(|i| i.config);
            prop_assert_eq!(read.as_ref(), Ok(&config), "{}", written);
        }
    }

    /// The layout of HCL does not change its meaning.
    #[test]
    fn hcl_layout_does_not_affect_the_settings(choices in prop::collection::vec(0usize..4, 12)) {
        let pick = |i: usize, of: [&'static str; 4]| of[choices[i]];
        let text = format!(
            "{}{} {} {{ {} = \"1m30s\"{}{} {}gossip_nodes{} = {} }} {} reconnect_timeout {}= \"90h\"{}",
            pick(0, ["", "# x\n", "/* { */", "// \"\n"]),
            pick(1, ["gossip_lan", "\"gossip_lan\"", "gossip_lan", "GOSSIP_LAN"]),
            pick(2, ["", "=", "= ", "\n"]),
            pick(3, ["gossip_interval", "\"gossip_interval\"", "Gossip_Interval", "gossip_interval"]),
            pick(4, [",", "\n", " ", " # why\n"]),
            pick(5, ["", "\n\n", "\t", "/**/"]),
            pick(6, ["", "\"", "", "\""]),
            pick(6, ["", "\"", "", "\""]),
            pick(7, ["5", "05", "0x5", "+5"]),
            pick(8, ["", ",", "\n", "\r\n"]),
            pick(9, ["", " ", "\t", "/* = */"]),
            pick(10, ["", ",", "\n", " #"]),
        );
        let read = read(CONSUL, &text).config;
        prop_assert_eq!((read.gossip_interval, read.gossip_nodes), (90 * SECOND, 5), "{}", text);
        prop_assert_eq!(read.serf.map(|s| s.reconnect_timeout), Some(90 * HOUR), "{}", text);
    }

    /// No input makes the parser panic, and no error shows a secret.
    #[test]
    fn malformed_input_does_not_leak_secrets(len in 0usize..200, junk in "[ -~\n]{0,12}") {
        let text = "gossip_lan { gossip_nodes = 4 } encrypt = \"CANARY\" # x\nacl { tokens { agent = \"CANARY\" } } server = true";
        let len = len.min(text.len());
        let broken = format!("{junk} {} {junk}", &text[..len]);
        let shown = problems(CONSUL, &[("file", &broken)]);
        prop_assert!(!shown.contains("CANARY"), "{}", shown);
        let file = File { name: "file", text: &broken };
        let all = match import(&[file], None, Pool::Lan) {
            Ok(imported) => format!("{imported:?}{}", imported.scenario(3, None, None)),
            Err(problems) => format!("{problems:?}{problems}"),
        };
        prop_assert!(!all.contains("CANARY"), "{}", all);
    }
}

#[test]
fn the_last_datacenter_applies_and_flags_override_files() {
    let (east, west) =
        (("a.hcl", "datacenter = \"east\""), ("b.json", "{\"datacenter\": \"West\"}"));
    for (files, datacenter) in [
        (&[("a.hcl", "server = true")][..], None),
        (&[east, west], Some("west")),
        (&[("flags", "consul agent -datacenter north"), east], Some("north")),
        (&[("values.yaml", "global:\n  datacenter: south\n")], Some("south")),
    ] {
        assert_eq!(read_all(CONSUL, files).datacenter.as_deref(), datacenter);
    }
}
