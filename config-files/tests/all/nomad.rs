//! Tests Nomad, which has no keys for gossip settings.

use crate::kit;

use kit::{notes, problems, read, refusals, setting, write};
use wavetank_applications::Config;
use wavetank_config_files::{Form, NoteKind, Origin, Product};
use wavetank_scenarios::presets;

const NOMAD: Product = Product::Nomad;

fn default() -> Config {
    presets::get("nomad").map(|p| p.config.clone()).unwrap_or_default()
}

#[test]
fn example_files_round_trip() {
    kit::assert_files_round_trip(NOMAD, &[Form::ProductDefault, Form::Json]);
}

#[test]
fn the_published_defaults_change_nothing() {
    let (_, text) =
        kit::files(NOMAD).into_iter().find(|(name, _)| name == "default.hcl").unwrap_or_default();
    assert_eq!(read(NOMAD, &text).config, default());
    assert_eq!(write(NOMAD, &default(), Form::ProductDefault).text, "");
}

#[test]
fn servers_use_the_wan_profile_and_cannot_be_tuned() {
    let imported = read(NOMAD, "server { enabled = true, gossip_interval = \"1s\" }");
    assert_eq!(setting(&imported, "gossip_nodes"), ("4".to_owned(), Origin::Profile));
    assert_eq!(setting(&imported, "reconnect_timeout"), ("72h0m0s".to_owned(), Origin::Fixed));
    assert!(notes(&imported, NoteKind::Unknown).contains("server.gossip_interval"));
    assert!(notes(&imported, NoteKind::Quirk).contains("Nomad does not expose gossip tuning"));
    let wanted = default().with(|c| {
        c.suspicion_mult = 8;
        c.gossip_nodes = 2;
    });
    let names: Vec<String> =
        refusals(NOMAD, &wanted, Form::ProductDefault).into_iter().map(|one| one.name).collect();
    assert_eq!(names, ["suspicion_mult", "gossip_nodes"]);
}

#[test]
fn bootstrap_expect_sets_the_number_of_servers() {
    assert_eq!(read(NOMAD, "server { bootstrap_expect = 5 }").nodes, 5);
    assert_eq!(read(NOMAD, "server { bootstrap_expect = 1 }").nodes, 3);
}

#[test]
fn join_encryption_and_heartbeat_settings_are_imported() {
    let imported = read(
        NOMAD,
        "server {\n encrypt = \"CANARY\"\n rejoin_after_leave = true\n\
         server_join { retry_join = [\"secret_access_key=CANARY\"] }\n retry_max = 3\n heartbeat_grace = \"1m\"\n}",
    );
    assert!(imported.config.encryption.is_some());
    assert_eq!(imported.config.serf.map(|s| s.rejoin_after_leave), Some(true));
    let values: Vec<&str> = imported.servers.iter().map(|setting| setting.value.as_str()).collect();
    assert_eq!(values, ["3", "1m0s", "{nodes: servers, interval: 30s, max: 3}"]);
    assert_eq!(notes(&imported, NoteKind::NotModelled), "");
    let written = write(NOMAD, &imported.config, Form::ProductDefault);
    assert!(written.text.contains("# gossip is encrypted"), "{}", written.text);
    assert!(written.text.contains("rejoin_after_leave = true"), "{}", written.text);
    let broken = problems(NOMAD, &[("file", "server { encrypt = \"CANARY\" oops }")]);
    let all = format!("{imported:?}{written:?}{}{broken}", imported.scenario(3, None, None));
    assert!(!all.contains("CANARY"), "{all}");
}
