//! Tests the Serf agent, which has a profile, a few Serf keys, and a decoder that rejects unknown
//! keys.

use crate::kit;

use kit::{notes, problems, read, read_all, refusals, setting, write};
use proptest::prelude::*;
use wavetank_applications::Config;
use wavetank_config_files::{ExportOptions, Form, NoteKind, Origin, Pool, Product, export};
use wavetank_protocol::{
    serf::Config as Serf,
    time::{HOUR, SECOND},
};
use wavetank_scenarios::presets;

const SERF: Product = Product::Serf;

fn preset(name: &str) -> Config {
    presets::get(name).map(|p| p.config.clone()).unwrap_or_default()
}

/// Returns the Serf settings that a file produces.
fn serf(text: &str) -> Serf {
    read(SERF, text).config.serf.unwrap_or(Serf::library())
}

#[test]
fn example_files_round_trip() {
    kit::assert_files_round_trip(SERF, &[Form::ProductDefault]);
}

#[test]
fn the_published_defaults_change_nothing() {
    let (_, text) =
        kit::files(SERF).into_iter().find(|(name, _)| name == "default.json").unwrap_or_default();
    assert_eq!(read(SERF, &text).config, preset("serf-lan"));
    assert_eq!(read(SERF, "{}").config, preset("serf-lan"));
    assert_eq!(write(SERF, &preset("serf-lan"), Form::ProductDefault).text, "{}\n");
}

#[test]
fn memberlist_settings_follow_from_the_profile() {
    for profile in ["lan", "wan", "local"] {
        let imported = read(SERF, &format!("{{\"profile\": \"{profile}\"}}"));
        assert_eq!(imported.config, preset(&format!("serf-{profile}")));
        let Origin::Derived { rule } = setting(&imported, "gossip_interval").1 else {
            panic!("expected a setting derived from the profile")
        };
        assert_eq!(rule, format!("profile {profile}, file:1"));
        let back = write(SERF, &imported.config, Form::ProductDefault).text;
        assert_eq!(back.contains("profile"), profile != "lan", "{back}");
    }
    let over = read_all(SERF, &[("a", "{\"profile\": \"wan\"}"), ("b", "{\"profile\": \"\"}")]);
    assert_eq!(over.preset, "serf-wan", "an empty string must count as unset");
    // Individual memberlist settings cannot be exported, so the nearest profile's value is used.
    let wanted = preset("serf-wan").with(|c| c.gossip_nodes = 9);
    let refused = refusals(SERF, &wanted, Form::ProductDefault);
    assert_eq!(refused.len(), 1, "{refused:?}");
    assert_eq!([&refused[0].name, &refused[0].instead], ["gossip_nodes", "4"]);
}

#[test]
fn a_file_that_the_agent_rejects_is_rejected() {
    for (text, says) in [
        ("{\"reconect_timeout\": \"1h\"}", "did you mean `reconnect_timeout`?"),
        (
            "{\n \"gossip_interval\": \"1s\"}",
            "file:2:2: gossip_interval: unknown key; the product would fail to start",
        ),
        (
            "{\"mdns\": {\"iface\": \"eth0\"}}",
            "mdns.iface: unknown key; the product would fail to start",
        ),
        ("{\"profile\": \"metro\"}", "unknown profile `***` | expected lan, wan or local"),
        ("{\"profile\": 3}", "profile: expected a string, found a number"),
        ("{\"reconnect_timeout\": 3600}", "expected a quoted duration"),
        ("{\"protocol\": 7}", "expected a number from 2 to 5"),
        ("{\"user_event_size_limit\": 10000}", "expected a number from 0 to 9216"),
        ("{\"tags\": {\"a\": 1}}", "tags.a: expected a string"),
        ("[]", "expected a JSON object"),
        ("", "invalid JSON: expected a value"),
    ] {
        let found = problems(SERF, &[("file", text)]);
        assert!(found.contains(says), "{text}: {found}");
    }
}

#[test]
fn compression_stays_enabled_regardless_of_the_file() {
    for says in ["true", "false"] {
        let imported = read(SERF, &format!("{{\"enable_compression\": {says}}}"));
        assert!(imported.config.enable_compression);
        assert!(notes(&imported, NoteKind::Quirk).contains("-disable-compression"));
    }
    let wanted = preset("serf-lan").with(|c| c.enable_compression = false);
    let refused = refusals(SERF, &wanted, Form::ProductDefault);
    assert!(refused[0].why.contains("-disable-compression"), "{refused:?}");
}

#[test]
fn broadcast_timeout_is_at_least_a_second() {
    let imported = read(SERF, "{\"broadcast_timeout\": \"200ms\"}");
    assert_eq!(setting(&imported, "broadcast_timeout").0, "1s");
    assert!(notes(&imported, NoteKind::Quirk).contains("raised to the agent's minimum of 1s"));
    let mut wanted = preset("serf-lan");
    wanted.serf = wanted.serf.map(|s| Serf { broadcast_timeout: SECOND / 2, ..s });
    assert_eq!(refusals(SERF, &wanted, Form::ProductDefault)[0].instead, "1s");
}

#[test]
fn coalesce_and_quiescent_periods_are_hardcoded() {
    let imported = read(SERF, "{}");
    for (name, value) in [
        ("coalesce_period", "3s"),
        ("quiescent_period", "1s"),
        ("user_coalesce_period", "3s"),
        ("user_quiescent_period", "1s"),
    ] {
        assert_eq!(setting(&imported, name), (value.to_owned(), Origin::Fixed), "{name}");
    }
}

#[test]
fn keys_that_the_agent_ignores_are_noted() {
    let imported = read(SERF, "{\"disable_coordinates\": true, \"validate_node_names\": true}");
    let config = &imported.config;
    assert!(
        config.serf.is_some_and(|s| s.has_coordinates(config.quirks.dead_config)),
        "coordinates must stay enabled"
    );
    let quirks = notes(&imported, NoteKind::Quirk);
    assert_eq!(quirks.lines().count(), 2, "{quirks}");
    assert!(quirks.lines().all(|note| note.contains("never uses it")), "{quirks}");
}

#[test]
fn files_are_merged_in_the_same_way_as_by_the_agent() {
    let imported = read_all(
        SERF,
        &[
            (
                "a",
                "{\"rejoin_after_leave\": true, \"snapshot_path\": \"/s\", \"reconnect_timeout\": \"2h\", \"tags\": {\"role\": \"a\", \"x\": \"1\"}}",
            ),
            (
                "b",
                "{\"rejoin_after_leave\": false, \"snapshot_path\": \"\", \"reconnect_timeout\": \"0s\", \"tags\": {\"role\": \"b\", \"apiToken\": \"abc\"}, \"query_size_limit\": 0}",
            ),
        ],
    );
    let found = imported.config.serf.unwrap_or(Serf::library());
    assert!(found.rejoin_after_leave, "a later file must not disable a boolean");
    assert!(found.snapshot, "an empty path must count as unset");
    assert_eq!(
        (found.reconnect_timeout, found.query_size_limit),
        (2 * HOUR, 1024),
        "zero must count as unset"
    );
    assert!(notes(&imported, NoteKind::Quirk).contains("treats zero and false as unset"));
    let tags = imported.cluster.iter().find(|(key, _)| key == "tags").map(|(_, v)| v.as_str());
    assert_eq!(tags, Some("{\"x\": \"1\", \"role\": \"b\", \"apiToken\": \"***\"}"));
    let scenario = imported.scenario(4, None, None);
    let overrides = wavetank_scenarios::Overrides::default();
    let loaded = wavetank_scenarios::load(
        wavetank_scenarios::Source::new("imported", &scenario),
        &overrides,
    );
    assert!(loaded.is_ok(), "{scenario}");
}

#[test]
fn role_overrides_the_role_tag() {
    let files =
        [("a", "{\"role\": \"db\", \"tags\": {\"role\": \"web\"}}"), ("b", "{\"role\": \"\"}")];
    let wanted = [("tags".to_owned(), "{\"role\": \"db\"}".to_owned())];
    assert_eq!(read_all(SERF, &files).cluster, wanted);
}

#[test]
fn agent_keys_map_to_serf_settings() {
    let found = serf(
        "{\"disable_name_resolution\": true, \"protocol\": 4, \"replay_on_join\": true, \
          \"tombstone_timeout\": \"90m\", \"query_response_size_limit\": 2000}",
    );
    assert!(!found.enable_name_conflict_resolution && found.replay_on_join);
    assert_eq!((found.serf_protocol_version, found.query_response_size_limit), (4, 2000));
    assert_eq!(found.tombstone_timeout, 90 * 60 * SECOND);
}

#[test]
fn a_key_or_keyring_enables_encryption_but_is_not_stored() {
    for text in ["{\"encrypt_key\": \"CANARY\"}", "{\"keyring_file\": \"CANARY\"}"] {
        let imported = read(SERF, text);
        assert!(imported.config.encryption.is_some(), "{text}");
        let written = write(SERF, &imported.config, Form::ProductDefault);
        assert!(
            written.notes.iter().any(|n| n.contains("the key is not exported; set `encrypt_key`"))
        );
        let all = format!("{imported:?}{written:?}{}", imported.scenario(3, None, None));
        assert!(!all.contains("CANARY"), "{all}");
    }
    let text = "{\"encrypt_key\": \"CANARY\", \"rpc_auth\": \"CANARY\", \"bogus\": 1}";
    assert!(!problems(SERF, &[("file", text)]).contains("CANARY"));
}

proptest! {
    /// Exported settings round-trip, and the agent accepts every exported key.
    #[test]
    fn export_then_import_is_identity(
        profile in 0usize..3,
        times in prop::array::uniform4(1_000_000_000u64..9_000_000_000_000),
        sizes in prop::array::uniform3(1u32..9000),
        protocol in 2u8..=5,
        flags in prop::array::uniform5(any::<bool>()),
    ) {
        let mut config = preset(["serf-lan", "serf-wan", "serf-local"][profile]);
        config.serf = config.serf.map(|serf| Serf {
            broadcast_timeout: times[0],
            reconnect_interval: times[1],
            reconnect_timeout: times[2],
            tombstone_timeout: times[3],
            user_event_size_limit: sizes[0],
            query_size_limit: sizes[1],
            query_response_size_limit: sizes[2],
            serf_protocol_version: protocol,
            snapshot: flags[0],
            rejoin_after_leave: flags[1],
            replay_on_join: flags[2],
            enable_name_conflict_resolution: flags[3],
            disable_coordinates: flags[4],
            ..serf
        });
        let written = write(SERF, &config, Form::ProductDefault).text;
        prop_assert_eq!(&read(SERF, &written).config, &config, "{}", written);
    }
}

#[test]
fn a_setting_reset_to_its_default_is_written_to_override_an_older_file() {
    let options = ExportOptions {
        always_written: &["reconnect_timeout", "snapshot"],
        ..ExportOptions::default()
    };
    let exported =
        export(SERF, Pool::Lan, &preset("serf-lan"), options).expect("the defaults export");
    for line in ["\"reconnect_timeout\": \"24h0m0s\"", "\"snapshot_path\": \"\""] {
        assert!(exported.text.contains(line), "{}", exported.text);
    }
}
