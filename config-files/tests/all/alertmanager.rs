//! Tests Alertmanager's peer count rule, defaults, flags and operator fields.

use crate::kit;

use kit::{notes, problems, read, read_all, refusals, setting, write};
use proptest::prelude::*;
use wavetank_config_files::{
    ExportOptions, Form, Inexpressible, NoteKind, Origin, Pool, Product, export,
};
use wavetank_protocol::time::{MILLISECOND, SECOND};

const ALERTMANAGER: Product = Product::Alertmanager;

fn peers(count: usize) -> String {
    let peers: Vec<String> = (0..count).map(|i| format!("--cluster.peer=am-{i}:9094")).collect();
    peers.join("\n")
}

#[test]
fn example_files_set_the_expected_settings() {
    kit::assert_files_set(
        ALERTMANAGER,
        &[
            ("alertmanager.service", "alertmanager", &[("gossip_interval", "500ms")]),
            ("compose.yaml", "alertmanager", &[("push_pull_interval", "20s")]),
            (
                "default.sh",
                "alertmanager",
                &[
                    ("tcp_timeout", "10s"),
                    ("push_pull_interval", "1m0s"),
                    ("probe_interval", "1s"),
                    ("probe_timeout", "500ms"),
                    ("gossip_interval", "200ms"),
                    ("peer_timeout", "15s"),
                    ("settle_timeout", "1m0s"),
                    ("rejoin_interval", "10s"),
                    ("rejoin_timeout", "6h0m0s"),
                ],
            ),
            (
                "operator.yaml",
                "alertmanager",
                &[
                    ("push_pull_interval", "30s"),
                    ("gossip_interval", "100ms"),
                    ("peer_timeout", "30s"),
                ],
            ),
            (
                "statefulset.yaml",
                "alertmanager",
                &[("probe_interval", "2s"), ("probe_timeout", "1s")],
            ),
            (
                "wan.flags",
                "alertmanager",
                &[
                    ("tcp_timeout", "30s"),
                    ("probe_interval", "5s"),
                    ("probe_timeout", "3s"),
                    ("gossip_interval", "500ms"),
                    ("rejoin_timeout", "24h0m0s"),
                ],
            ),
        ],
    );
}

#[test]
fn example_files_round_trip() {
    kit::assert_files_round_trip(ALERTMANAGER, &[Form::ProductDefault]);
}

#[test]
fn gossip_nodes_is_half_the_peer_count_but_at_least_three() {
    for (count, targets) in [(0, 3), (1, 3), (6, 3), (7, 3), (8, 4), (9, 4), (21, 10)] {
        let imported = read(ALERTMANAGER, &peers(count));
        assert_eq!(imported.config.gossip_nodes, targets, "{count} peers");
        assert_eq!(imported.config.retransmit_mult, 4, "{count} peers");
        let nodes = if count > 1 { count } else { 3 };
        assert_eq!(imported.nodes as usize, nodes, "{count} peers");
        let (_, origin) = setting(&imported, "gossip_nodes");
        assert_eq!(origin, Origin::Derived { rule: format!("max({count} peers / 2, 3)") });
    }
    let quirks = notes(&read(ALERTMANAGER, &peers(8)), NoteKind::Quirk);
    assert!(quirks.contains("gossip_nodes is 4, half of the 8 peers"), "{quirks}");
}

#[test]
fn members_are_counted_once() {
    let nodes = |text: &str| read(ALERTMANAGER, text).nodes;
    let twice = read(ALERTMANAGER, &format!("{}\n{}", peers(6), peers(6)));
    assert_eq!((twice.nodes, twice.config.gossip_nodes), (6, 6));
    let others = "--cluster.peer=10.0.0.2:9094 --cluster.peer=10.0.0.3:9094";
    assert_eq!(nodes(&format!("{others} --cluster.listen-address=0.0.0.0:9094")), 2);
    assert_eq!(nodes(&format!("{others} --cluster.listen-address=10.0.0.1:9094")), 3);
    assert_eq!(nodes(&format!("{others} --cluster.advertise-address=10.0.0.3:9094")), 2);
    // In a two-node cluster, each node lists only the other.
    let other = "--cluster.peer=10.0.0.2:9094 --cluster.advertise-address=10.0.0.1:9094";
    assert_eq!(nodes(other), 2);
    let service =
        "kind: StatefulSet\nspec:\n  replicas: 5\n  args:\n    - --cluster.peer=am:9094\n";
    assert_eq!(nodes(service), 5);
}

/// Each service in a Compose file has its own command line, which lists all peers or all other
/// peers.
#[test]
fn peers_are_not_summed_across_services() {
    let service = |i| {
        let flags =
            format!("--cluster.listen-address=:9094\n{}", peers(4)).replace('\n', "\n    - ");
        format!("  am-{i}:\n    command:\n    - {flags}\n")
    };
    let services = format!("services:\n{}{}{}{}", service(0), service(1), service(2), service(3));
    let imported = read(ALERTMANAGER, &services);
    assert_eq!((imported.nodes, imported.config.gossip_nodes), (4, 3));
    assert!(!notes(&imported, NoteKind::Quirk).contains("settings differ"));
    let other = format!("{services}    - --cluster.gossip-interval=1s\n");
    let imported = read(ALERTMANAGER, &other);
    assert_eq!(imported.config.gossip_interval, 200 * MILLISECOND);
    assert!(notes(&imported, NoteKind::Quirk).contains("settings differ from file:4"));
    let others = "services:\n  a: {command: [--cluster.peer=b, --cluster.peer=c]}\n  \
                  b: {command: [--cluster.peer=a, --cluster.peer=c]}\n  c: {command: [--cluster.peer=a]}\n";
    assert_eq!(read(ALERTMANAGER, others).nodes, 3);
}

#[test]
fn a_quoted_command_line_is_split() {
    let text = "services:\n  a:\n    command: \"am --cluster.peer=b:9094 --cluster.gossip-interval=1s\"\n  b:\n    \
                command: '--cluster.peer=a:9094 --cluster.gossip-interval=1s'\n";
    let imported = read(ALERTMANAGER, text);
    let origin = Origin::File { file: "file".to_owned(), line: 3 };
    assert_eq!(setting(&imported, "gossip_interval"), ("1s".to_owned(), origin));
    assert_eq!(imported.nodes, 2);
}

#[test]
fn an_apostrophe_in_a_manifest_does_not_start_a_quoted_string() {
    let text = "metadata: {labels: {why: the team's}}\nspec:\n  containers:\n  - args:\n    - \
                --cluster.gossip-interval=1s\n  - args: [--page=the team's]\n";
    assert_eq!(read(ALERTMANAGER, text).config.gossip_interval, SECOND);
}

#[test]
fn flags_are_read_through_a_wrapper_command() {
    for text in [
        "entrypoint: [/sbin/tini, --, /bin/alertmanager]\ncommand: [--cluster.gossip-interval=1s]\n",
        "set -- alertmanager --cluster.gossip-interval=1s\nexec \"$@\"\n",
        // `kubectl` writes `args` before `command`.
        "args:\n- exec alertmanager --cluster.gossip-interval=1s\ncommand:\n- sh\n- -c\n",
    ] {
        assert_eq!(read(ALERTMANAGER, text).config.gossip_interval, SECOND, "{text}");
    }
    // Memcached accepts a flag and its value as one argument.
    let text = "- args: [--cluster.gossip-interval=1s]\n- args:\n  - -m 5120\n";
    assert_eq!(read(ALERTMANAGER, text).config.gossip_interval, SECOND);
}

#[test]
fn services_can_share_a_command_line_through_an_anchor() {
    let text = "x-am: &am\n  command: [--cluster.peer=a:9094, --cluster.peer=b:9094, \
                --cluster.gossip-interval=1s]\nservices:\n  a:\n    <<: *am\n  b:\n    <<: *am\n";
    let imported = read(ALERTMANAGER, text);
    assert_eq!((imported.nodes, imported.config.gossip_interval), (2, SECOND));
}

#[test]
fn replicas_are_read_from_the_alertmanager_workload() {
    let text = "kind: Deployment\nspec: {replicas: 1}\n---\nkind: StatefulSet\nspec:\n  replicas: 5\n  \
                template: {spec: {containers: [{args: [--cluster.peer=am:9094]}]}}\n";
    assert_eq!(read(ALERTMANAGER, text).nodes, 5);
}

#[test]
fn the_timings_of_the_root_route_are_read() {
    let text = "route:\n  group_wait: 10s\n  repeat_interval: 1d12h\n  routes:\n  - {group_wait: 10s}\n  \
                - {routes: [{group_wait: 1m}]}\nreceivers: []\n";
    let files = [("alertmanager.yml", text), ("flags", "--cluster.gossip-interval=1s")];
    let imported = read_all(ALERTMANAGER, &files);
    let origin = Origin::File { file: "alertmanager.yml".to_owned(), line: 3 };
    assert_eq!(setting(&imported, "repeat_interval"), ("36h0m0s".to_owned(), origin));
    assert_eq!(setting(&imported, "group_wait").0, "10s");
    let children = notes(&imported, NoteKind::NotModelled);
    assert!(children.lines().count() == 1 && children.starts_with("6: "), "{children}");
    // Route settings are not exported as flags.
    let options = ExportOptions { defaults: Some(&imported.defaults), ..ExportOptions::default() };
    let written = export(ALERTMANAGER, Pool::Lan, &imported.config, options).map(|w| w.text);
    assert_eq!(written.as_deref(), Ok("--cluster.gossip-interval=1s\n"));
}

#[test]
fn alertmanager_yml_in_a_manifest_is_read() {
    let text = "kind: ConfigMap\ndata:\n  alertmanager.yml: |\n    route:\n      group_wait: 10s\n---\n\
                kind: StatefulSet\nspec: {containers: [{args: [--cluster.gossip-interval=1s]}]}\n";
    let imported = read(ALERTMANAGER, text);
    let origin = Origin::File { file: "file".to_owned(), line: 5 };
    assert_eq!(setting(&imported, "group_wait"), ("10s".to_owned(), origin));
    assert_eq!(imported.config.gossip_interval, SECOND);
    // kube-prometheus quotes its keys.
    let operator = "kind: Alertmanager\nspec: {replicas: 3}\n";
    let secret = "kind: Secret\nstringData:\n  alertmanager.yaml: |-\n    \"route\":\n      \"repeat_interval\": 12h\n";
    let imported = read_all(ALERTMANAGER, &[("a", operator), ("b", secret)]);
    assert_eq!(setting(&imported, "repeat_interval").0, "12h0m0s");
    let base64 = format!("{operator}---\nkind: Secret\ndata: {{alertmanager.yaml: cm91dGU6}}\n");
    let told = notes(&read(ALERTMANAGER, &base64), NoteKind::UnreadSource);
    assert!(
        told.starts_with("5: alertmanager.yaml: skipped because it is base64-encoded"),
        "{told}"
    );
}

#[test]
fn a_group_interval_of_0_is_rejected() {
    let text = "route:\n  group_wait: 1s\n  group_interval: 0s\n";
    let wanted = "f:3:19: route.group_interval: expected a duration greater than 0 | out of range";
    assert_eq!(problems(ALERTMANAGER, &[("f", text)]), wanted);
}

#[test]
fn gossip_nodes_above_three_needs_more_peers() {
    let config = read(ALERTMANAGER, &peers(10)).config;
    let refused = refusals(ALERTMANAGER, &config, Form::ProductDefault);
    assert_eq!(refused.len(), 1);
    let Inexpressible { name, instead, why, .. } = &refused[0];
    assert_eq!((name.as_str(), instead.as_str()), ("gossip_nodes", "3"));
    assert!(why.contains("list 10 or 11 peers with `--cluster.peer`"), "{why}");
    let fewer = config.with(|c| c.gossip_nodes = 2);
    assert!(
        refusals(ALERTMANAGER, &fewer, Form::ProductDefault)[0].why.contains("with a minimum of 3")
    );
}

#[test]
fn alertmanager_overrides_some_memberlist_defaults() {
    let imported = read(ALERTMANAGER, "alertmanager --config.file=a.yml");
    let wavetank_protocol::config::Config {
        push_pull_interval, tcp_timeout, probe_interval, ..
    } = imported.config.memberlist;
    assert_eq!(
        (push_pull_interval, tcp_timeout, probe_interval),
        (60 * SECOND, 10 * SECOND, SECOND)
    );
    assert_eq!(setting(&imported, "push_pull_interval").1, Origin::Product);
    assert_eq!(setting(&imported, "tcp_timeout").1, Origin::Profile);
}

#[test]
fn an_empty_listen_address_disables_clustering() {
    for text in [
        "--cluster.listen-address=",
        "- --cluster.listen-address=\"\"",
        "- '--cluster.listen-address='",
    ] {
        let said = problems(ALERTMANAGER, &[("f", text)]);
        assert!(
            said.contains("an empty address disables clustering") && said.contains("0.0.0.0:9094"),
            "{text}: {said}"
        );
    }
}

#[test]
fn cluster_flags_outside_memberlist_are_imported() {
    let text = "--cluster.settle-timeout=10s --cluster.peer-timeout=1s --cluster.reconnect-timeout=1h \
                --cluster.tls-config=tls.yml --cluster.peer-name=a";
    let imported = read(ALERTMANAGER, text);
    for (name, value) in
        [("settle_timeout", "10s"), ("peer_timeout", "1s"), ("rejoin_timeout", "1h0m0s")]
    {
        assert_eq!(setting(&imported, name).0, value, "{name}");
    }
    let left = notes(&imported, NoteKind::NotModelled);
    assert!(left.lines().count() == 1 && left.contains("TLS"), "{left}");
    // The peer name does not affect gossip.
    let said = notes(&imported, NoteKind::Irrelevant);
    assert!(said.lines().count() == 1 && said.contains(" --cluster.peer-name: "), "{said}");
}

#[test]
fn operator_fields_become_flags() {
    let text = "kind: Alertmanager\nspec:\n  replicas: 7\n  clusterGossipInterval: 1s\n  clusterPushpullInterval: \
                2m\n  clusterProbeInterval: 3s\n  retention: 1h\n  additionalPeers: [a, b]\n";
    let imported = read(ALERTMANAGER, text);
    let wavetank_protocol::config::Config {
        gossip_interval, push_pull_interval, gossip_nodes, ..
    } = imported.config.memberlist;
    // The operator lists each replica as a peer: seven replicas plus two additional peers.
    assert_eq!((gossip_interval, push_pull_interval, gossip_nodes), (SECOND, 120 * SECOND, 4));
    let unknown = notes(&imported, NoteKind::Unknown);
    assert!(unknown.lines().count() == 1 && unknown.starts_with("6: "), "{unknown}");
    let one = "kind: Alertmanager\nspec: {replicas: 1}\n";
    assert!(problems(ALERTMANAGER, &[("f", one)]).contains("the operator disables clustering"));
    let forced = "kind: Alertmanager\nspec: {replicas: 1, forceEnableClusterMode: true}\n";
    assert_eq!(read(ALERTMANAGER, forced).config.gossip_nodes, 3);
    let usual = "kind: Alertmanager\nspec: {retention: 1h}\n";
    assert!(problems(ALERTMANAGER, &[("f", usual)]).contains("the operator disables clustering"));
}

#[test]
fn the_operator_sets_its_own_flags() {
    let text = "kind: Alertmanager\nmetadata: {name: main}\nspec:\n  replicas: 3\n  additionalArgs:\n    \
                - {name: cluster.settle-timeout, value: 30s}\n";
    let imported = read(ALERTMANAGER, text);
    assert_eq!(setting(&imported, "rejoin_timeout"), ("5m0s".to_owned(), Origin::Product));
    assert_eq!(setting(&imported, "settle_timeout").0, "30s");
    assert_eq!(imported.cluster, [("label".to_owned(), "default/main".to_owned())]);
    let values =
        "alertmanager:\n  alertmanagerSpec:\n    replicas: 4\n    clusterPeerTimeout: 9s\n";
    let imported = read(ALERTMANAGER, values);
    assert_eq!((imported.nodes, setting(&imported, "peer_timeout").0), (4, "9s".to_owned()));
    let manifests = format!("kind: Service\n---\n{text}");
    assert_eq!(setting(&read(ALERTMANAGER, &manifests), "settle_timeout").0, "30s");
    let twice = "  additionalPeers: [alertmanager-main-0.alertmanager-operated:9094, other:9094]\n";
    assert_eq!(read(ALERTMANAGER, &format!("{text}{twice}")).nodes, 4);
}

/// The chart's default values list all fields, and most are empty.
#[test]
fn empty_fields_in_helm_values_are_ignored() {
    let text = "alertmanager:\n  alertmanagerSpec:\n    replicas: 3\n    clusterGossipInterval: \"\"\n    \
                clusterLabel: \"\"\n";
    let imported = read(ALERTMANAGER, text);
    assert_eq!(imported.config.gossip_interval, 200 * MILLISECOND);
    assert_eq!(imported.cluster, []);
    assert!(notes(&imported, NoteKind::Quirk).contains("labels packets with NAMESPACE/NAME"));
}

#[test]
fn replicas_in_later_helm_values_override_earlier_ones() {
    let values = |field: &str| format!("alertmanager:\n  alertmanagerSpec:\n    {field}\n");
    let [usual, own, more] = ["replicas: 1", "replicas: 9", "clusterPeerTimeout: 9s"].map(values);
    let imported = read_all(ALERTMANAGER, &[("a", &usual), ("b", &own), ("c", &more)]);
    assert_eq!((imported.nodes, imported.config.gossip_nodes), (9, 4));
}

#[test]
fn the_route_in_helm_values_is_read() {
    let text = "prometheus:\n  config: {route: {group_wait: 9s}}\nalertmanager:\n  \
                config: {route: {group_interval: 1m, repeat_interval: 1d}}\n  \
                alertmanagerSpec:\n    replicas: 3\n";
    let imported = read(ALERTMANAGER, text);
    for (name, value) in
        [("group_wait", "30s"), ("group_interval", "1m0s"), ("repeat_interval", "24h0m0s")]
    {
        assert_eq!(setting(&imported, name).0, value, "{name}");
    }
}

#[test]
fn an_alertmanager_in_a_list_of_resources_is_read() {
    let text = "kind: List\nitems:\n- kind: Alertmanager\n  spec:\n    replicas: 5\n    \
                clusterPeerTimeout: 9s\n";
    let imported = read(ALERTMANAGER, text);
    assert_eq!((imported.nodes, setting(&imported, "peer_timeout").0), (5, "9s".to_owned()));
}

#[test]
fn the_operator_resource_is_recognized_in_json_and_with_comments() {
    for text in [
        "{\n  \"kind\": \"Alertmanager\",\n  \"spec\": {\"replicas\": 9}\n}\n",
        "kind: 'Alertmanager' # ours\nspec: {replicas: 9}\n",
        "alertmanager:\n  alertmanagerSpec: {replicas: 9}\n",
    ] {
        assert_eq!(read(ALERTMANAGER, text).nodes, 9, "{text}");
    }
}

#[test]
fn unrelated_and_misspelled_flags_are_reported() {
    let imported = read(
        ALERTMANAGER,
        "--config.file=a --web.listen-address=:9093\n--cluster.gosip-interval=1s --data.retention 5d",
    );
    assert_eq!(notes(&imported, NoteKind::Irrelevant).lines().count(), 3);
    let unknown = notes(&imported, NoteKind::Unknown);
    assert!(unknown.starts_with("2: ") && unknown.contains("`gossip-interval`"), "{unknown}");
}

#[test]
fn invalid_input_reports_the_position_and_a_fix() {
    for (text, wanted) in [
        (
            "alertmanager \\\n --cluster.gossip-interval=200",
            "f:2:2: --cluster.gossip-interval: missing unit | write `200s` or \
             `200ms`",
        ),
        (
            "--cluster.probe-interval=1s\n--cluster.probe-interval=2s",
            "f:2:1: --cluster.probe-interval: Alertmanager rejects duplicate flags | already set \
             at line 1",
        ),
        (
            "--cluster.peer",
            "f:1:1: flag `--cluster.peer` requires a value | use `--cluster.peer=VALUE`",
        ),
        (
            "args:\n  - --cluster.peer a:9094",
            "f:2:5: a list item is a single argument, so alertmanager treats the space as part \
             of the flag name | use `--cluster.peer=VALUE`",
        ),
        (
            "--cluster.tcp-timeout=$TIMEOUT",
            "f:1:1: --cluster.tcp-timeout: the value is an unexpanded variable | expected a \
             literal value | run the file through `envsubst`, or replace the variable with its \
             value",
        ),
        (
            "route:\n  receiver: ops\nreceivers:\n  - name: ops\n",
            "f:1:1: no flags found; `alertmanager.yml` does not configure gossip | here | pass a \
             command line, systemd unit or manifest with `--cluster.*` flags, or a `kind: \
             Alertmanager` resource; for a Helm chart, pass the output of `helm template`",
        ),
        (
            "kind: Alertmanager\nspec:\n  replicas: some\n",
            "f:3:13: spec.replicas: expected a number up to 1000, found an unquoted string | use \
             a number up to 1000",
        ),
    ] {
        assert_eq!(problems(ALERTMANAGER, &[("f", text)]), wanted, "{text}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn settings_round_trip(
        times in prop::array::uniform5(0..200_000u64), unit in prop::sample::select(vec![1u64, 1000, MILLISECOND, SECOND]),
    ) {
        let [tcp, push, gossip, probe, timeout] = times.map(|t| t * unit);
        let config = (read(ALERTMANAGER, "").config).with(|c| { c.tcp_timeout = tcp; c.push_pull_interval = push; c.gossip_interval = gossip; c.probe_interval = probe; c.probe_timeout = timeout; });
        let written = write(ALERTMANAGER, &config, Form::ProductDefault).text;
        prop_assert_eq!(read(ALERTMANAGER, &written).config, config, "{}", written);
    }
}
