//! Tests Docker, whose only key is the control plane MTU. A packet holds 100 bytes less than the
//! MTU.

use crate::kit;

use kit::{notes, problems, read, read_all, refusals, setting, write};
use proptest::prelude::*;
use wavetank_config_files::{Form, NoteKind, Origin, Product};

const DOCKER: Product = Product::Docker;

#[test]
fn example_files_set_the_expected_settings() {
    kit::assert_files_set(
        DOCKER,
        &[
            ("default.json", "docker-networkdb", &[]),
            ("docker.service", "docker-networkdb", &[("udp_buffer_size", "1300")]),
            ("jumbo.json", "docker-networkdb", &[("udp_buffer_size", "8900")]),
            ("mirrors.json", "docker-networkdb", &[]),
            ("remote.json", "docker-networkdb", &[("udp_buffer_size", "1350")]),
            ("tunnel.json", "docker-networkdb", &[("udp_buffer_size", "1320")]),
        ],
    );
}

#[test]
fn example_files_round_trip() {
    kit::assert_files_round_trip(DOCKER, &[Form::ProductDefault, Form::Flags]);
}

#[test]
fn the_packet_size_is_the_mtu_minus_100() {
    for (text, budget) in [
        ("{}", 1400),
        ("{\"network-control-plane-mtu\": 1500}", 1400),
        ("{\"network-control-plane-mtu\": 9000}", 8900),
        ("dockerd --network-control-plane-mtu=1420 -D", 1320),
        ("dockerd --network-control-plane-mtu 612", 512),
    ] {
        assert_eq!(read(DOCKER, text).config.udp_buffer_size, budget, "{text}");
    }
    let (_, origin) = setting(&read(DOCKER, "{}"), "udp_buffer_size");
    assert_eq!(origin, Origin::Derived { rule: "network-control-plane-mtu 1500 - 100".to_owned() });
    let text = "{\n  \"network-control-plane-mtu\": 9000\n}\n";
    let rule = "network-control-plane-mtu 9000 - 100, file:2".to_owned();
    let found = setting(&read(DOCKER, text), "udp_buffer_size");
    assert_eq!(found, ("8900".to_owned(), Origin::Derived { rule }));
    assert_eq!(write(DOCKER, &read(DOCKER, text).config, Form::ProductDefault).text, text);
}

#[test]
fn other_settings_cannot_be_exported() {
    let config = (read(DOCKER, "{}").config).with(|c| c.gossip_nodes = 5);
    let refused = refusals(DOCKER, &config, Form::ProductDefault);
    assert_eq!(refused.len(), 1);
    assert_eq!(refused[0].name, "gossip_nodes");
    let wide = config.with(|c| {
        c.udp_buffer_size = 1 << 20;
        c.gossip_nodes = 3;
    });
    assert!(refusals(DOCKER, &wide, Form::ProductDefault)[0].why.contains("cannot exceed 65535"));
}

#[test]
fn other_keys_are_reported_without_leaking_secrets() {
    let text = "{\n\"debug\": true, \"tlskey\": \"CANARY\",\n\"network-control-plane-mtuu\": 9000, \"mtu\": 1500}";
    let imported = read(DOCKER, text);
    assert_eq!(imported.config.udp_buffer_size, 1400);
    let rest = notes(&imported, NoteKind::Irrelevant);
    assert!(rest.starts_with("2: debug: ") && rest.contains("\n3: mtu: "), "{rest}");
    assert_eq!(rest.lines().count(), 2);
    let unknown = notes(&imported, NoteKind::Unknown);
    assert!(
        unknown.lines().count() == 1
            && unknown.contains("did you mean `network-control-plane-mtu`?")
    );
    assert_eq!(notes(&imported, NoteKind::Secret).lines().count(), 1);
    assert!(!format!("{imported:?}").contains("CANARY"));
}

#[test]
fn later_files_override_earlier_ones() {
    let both = |a, b| read_all(DOCKER, &[("a", a), ("b", b)]).config.udp_buffer_size;
    assert_eq!(
        both("{\"network-control-plane-mtu\": 1500}", "{\"network-control-plane-mtu\": 9000}"),
        8900
    );
}

#[test]
fn invalid_input_reports_the_position_and_a_fix() {
    let in_file = "{\"network-control-plane-mtu\": 1500}";
    for (texts, wanted) in [
        (
            vec![("f", "{\n  \"network-control-plane-mtu\": \"1500\"\n}")],
            "f:2:32: network-control-plane-mtu: expected a byte count such as 1500, found a \
             string | use a byte count such as 1500",
        ),
        (
            vec![("f", "debug: true\n")],
            "f:1:1: no Docker JSON config or flags found | here | pass `daemon.json` or the \
             `dockerd` command line",
        ),
        (
            vec![("f", "{\"network-control-plane-mtu\": 500}")],
            "f:1:31: network-control-plane-mtu: expected 612 to 65535 bytes, found 500 | out of \
             range | the control plane uses UDP; typical values are 1500 (Ethernet) and 9000 \
             (jumbo frames)",
        ),
        (
            vec![("daemon.json", in_file), ("flags", "--network-control-plane-mtu=9000")],
            "flags:1:1: --network-control-plane-mtu: Docker does not start if this is set both \
             as a flag and in the config file | also set in daemon.json",
        ),
        (
            vec![("f", "dockerd --network-control-plane-mtu")],
            "f:1:9: flag `--network-control-plane-mtu` requires a value | use \
             `--network-control-plane-mtu=VALUE`",
        ),
    ] {
        assert_eq!(problems(DOCKER, &texts), wanted, "{texts:?}");
    }
    assert!(problems(DOCKER, &[("f", "{\"mtu\": 1,}")]).starts_with("f:1:11: invalid JSON"));
}

proptest! {
    #[test]
    fn settings_round_trip(bytes in 512..=65_435u32, flags: bool) {
        let config = (read(DOCKER, "{}").config).with(|c| c.udp_buffer_size = bytes);
        let form = if flags { Form::Flags } else { Form::ProductDefault };
        let written = write(DOCKER, &config, form).text;
        prop_assert_eq!(read(DOCKER, &written).config, config, "{}", written);
    }
}
