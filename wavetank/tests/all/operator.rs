//! Tests the operator view of one agent: its log, member list and info output.

use wavetank::{
    Scenario, Slot,
    operator::{Level, OperatorView, logs, slot_of},
    protocol::time::SECOND,
};

const THREE: &str = "version: 1
name: three
duration: 60s
cluster:
  preset: serf-lan
  start: empty
  groups:
    - {name: a, nodes: 1, names: n1, tags: {role: web}}
    - {name: b, nodes: 1, names: n2, tags: {role: ui, dc: east}}
    - {name: c, nodes: 1, names: n3}
timeline:
  - {at: 1s, join: {nodes: n2, via: n1}}
  - {at: 5s, join: {nodes: n3, via: n1}}
  - {at: 10s, user-event: {nodes: n2, name: log, payload: hi}}
  - {at: 20s, leave: {nodes: n3}}
  - {at: 30s, crash: {nodes: n2}}
";

fn view(text: &str, node: &str, at: u64, level: Level) -> OperatorView {
    let checked = Scenario::parse(text).and_then(|s| Ok(s.check()?));
    let checked = checked.unwrap_or_else(|error| panic!("{error}\n{text}"));
    OperatorView::new(&checked, 1, slot_of(&checked.plan, node).expect("a node"), at, level)
}

#[test]
fn the_member_list_distinguishes_left_from_failed() {
    let view = view(THREE, "n1", 60 * SECOND, Level::Info);
    assert_eq!(
        view.members,
        [
            "n1  10.0.0.1:7946  alive   role=web",
            "n2  10.0.0.2:7946  failed  dc=east,role=ui",
            "n3  10.0.0.3:7946  left",
        ]
    );
    let said = |text: &str| view.log.iter().filter(|l| l.text == text).count();
    for line in [
        "serf: EventMemberJoin: n3 10.0.0.3",
        "serf: EventMemberLeave: n3 10.0.0.3",
        "serf: EventMemberFailed: n2 10.0.0.2",
        "agent: Received event: user-event: log",
        "agent: Received event: member-failed",
    ] {
        assert_eq!(said(line), 1, "{line}\n{view}");
    }
    let info = |line: &str| view.info.iter().any(|l| l == line);
    assert!(info("\tmembers = 3") && info("\tfailed = 1") && info("\tleft = 1"), "{view}");
}

#[test]
fn the_logs_of_all_nodes_equal_their_views_after_a_converged_start() {
    for (text, startups) in [(THREE, &[0; 3][..]), (CONFLICT, &[5, 5, 5, 0])] {
        let checked = Scenario::parse(text).expect("valid YAML").check().expect("a scenario");
        let all = logs(&checked, 1, Level::Debug);
        assert_eq!(all.len(), startups.len());
        for ((node, lines), &startup) in all.into_iter().zip(startups) {
            assert_eq!(lines[0].text, "agent: Serf agent starting");
            assert!(lines[2].text.starts_with("serf: EventMemberJoin: n"), "{node}");
            assert_eq!(
                lines[startup..],
                view(text, &node, 60 * SECOND, Level::Debug).log,
                "{node}"
            );
        }
    }
}

/// Four nodes. The last one starts late, with the name of the second.
const CONFLICT: &str = "version: 1
name: conflict
duration: 60s
cluster:
  preset: serf-lan
  groups:
    - {name: a, nodes: 3, names: \"n{index}\"}
    - {name: b, nodes: 1, names: late, start: stopped}
timeline:
  - {at: 1s, join: {nodes: late, name_of: n1}}
  - {at: 40s, crash: {nodes: n2}}
  - {at: 50s, force-leave: {nodes: n2}}
";

#[test]
fn a_name_conflict_logs_the_other_nodes_address() {
    let error = |address: &str| {
        format!(
            "[ERR] serf: Node name conflicts with another node at {address}. Names must be unique! \
             (Resolution enabled: true)"
        )
    };
    let both =
        "[WARN] serf: Name conflict for 'n1' both 10.0.0.2:7946 and 10.0.0.4:7946 are claiming";
    for (node, line) in
        [("n1", error("10.0.0.4:7946")), ("late", error("10.0.0.2:7946")), ("n0", both.to_owned())]
    {
        let view = view(CONFLICT, node, 60 * SECOND, Level::Info);
        let about = |l: &&wavetank::operator::Line| {
            l.text.contains("conflicts with") || l.text.contains("claiming")
        };
        let lines: Vec<String> = view.log.iter().filter(about).map(ToString::to_string).collect();
        assert!(!lines.is_empty() && lines.iter().all(|l| l.ends_with(&line)), "{node}: {view}");
    }
}

#[test]
fn a_restart_at_a_new_address_logs_a_name_conflict() {
    let text =
        CONFLICT.replace("join: {nodes: late, name_of: n1}", "restart: {nodes: n1, address: new}");
    let view = view(&text, "n0", 60 * SECOND, Level::Warn);
    let line = "serf: Name conflict for 'n1' both 10.0.0.2:7946 and 10.0.0.5:7946 are claiming";
    assert!(view.log.iter().any(|l| l.text == line), "{view}");
}

const KEYS: &str = "version: 1
name: keys
duration: 20s
cluster: {preset: serf-lan, nodes: 7, encryption: v1}
timeline:
  - {at: 1s, rotate-key: {nodes: node-0, key: 5, operation: use}}
  - {at: 5900ms, for: 6s, block: node-6}
  - {at: 6s, rotate-key: {nodes: node-0, key: 1}}
";

#[test]
fn a_key_operation_logs_how_many_nodes_failed_or_did_not_respond() {
    let view = view(KEYS, "node-0", 20 * SECOND, Level::Info);
    let about = |l: &&wavetank::operator::Line| l.text.contains("key");
    let lines: Vec<&str> = view.log.iter().filter(about).map(|l| l.text.as_str()).collect();
    assert_eq!(
        lines,
        [
            "agent: Initiating primary key change",
            "serf: Received use-key query",
            "serf: Failed to change primary key: requested key is not in the keyring",
            "agent: Error changing primary key: 7/7 nodes reported failure",
            "agent: Initiating key installation",
            "serf: Received install-key query",
            "agent: Error installing key: 6/7 nodes reported success",
        ],
        "{view}"
    );
}

/// Two events. The handler takes three seconds for each.
const BUSY: &str = "version: 1
name: busy
duration: 20s
cluster: {preset: serf-lan, nodes: 5, config: {handler_time: 3s}}
timeline:
  - {at: 5s, user-event: {nodes: node-0, name: first, coalesce: false}}
  - {at: 6s, user-event: {nodes: node-0, name: second, coalesce: false}}
";

#[test]
fn events_are_logged_when_handled_and_copies_when_received() {
    let view = view(BUSY, "node-0", 20 * SECOND, Level::Debug);
    let at = |text: &str| -> Vec<u64> {
        view.log.iter().filter(|l| l.text == text).map(|l| l.time.since_start() / SECOND).collect()
    };
    assert_eq!(at("agent: Received event: user-event: first"), [5], "{view}");
    assert_eq!(at("agent: Received event: user-event: second"), [8], "{view}");
    // The sender handles its own event directly, and receives only copies from the other nodes.
    let copies = at("serf: messageUserEventType: first");
    assert!(copies.len() > 1 && copies.iter().all(|&at| at == 5 || at == 6), "{view}");
}

#[test]
fn operator_commands_are_logged_by_the_agent_that_runs_them() {
    let said = |node: &str, text: &str| {
        let view = view(CONFLICT, node, 60 * SECOND, Level::Info);
        view.log.iter().filter(|l| l.text == text).count()
    };
    let forced = "agent: Force leaving node: n2";
    assert_eq!((said("n0", forced), said("n1", forced)), (1, 0));
    let joining = "agent: joining: [10.0.0.1:7946 10.0.0.2:7946 10.0.0.3:7946] replay: false";
    assert_eq!(said("late", joining), 1);
}

#[test]
fn a_view_respects_its_end_time_and_log_level() {
    let early = view(THREE, "n3", 20 * SECOND, Level::Debug);
    assert!(early.log.iter().all(|l| l.time.since_start() <= 20 * SECOND));
    assert!(early.members[2].contains("leaving"), "{early}");
    let first = early.log.first().expect("a line").to_string();
    assert_eq!(first, "2000/01/01 00:00:00 [INFO] agent: Serf agent starting");
    let joining = "2000/01/01 00:00:05 [INFO] agent: joining: [10.0.0.1:7946] replay: false";
    assert!(early.log.iter().any(|l| l.to_string() == joining), "{early}");
    assert!(early.log.iter().any(|l| l.level == Level::Debug));
    let loud = view(THREE, "n3", 20 * SECOND, Level::Info);
    assert!(loud.log.iter().all(|l| l.level == Level::Info));
}

#[test]
fn a_stopped_agent_has_no_members_or_info() {
    let gone = view(THREE, "n2", 40 * SECOND, Level::Info);
    assert!(!gone.is_running && gone.members.is_empty() && gone.info.is_empty());
    assert!(gone.to_string().ends_with("the agent is not running at this time\n"));
}

#[test]
fn without_serf_the_member_list_comes_from_memberlist() {
    let text = "version: 1
name: plain
duration: 10s
cluster: {preset: memberlist-lan, nodes: 3}
timeline: [{at: 1s, crash: {nodes: node-2}}]
";
    let view = view(text, "node-0", 3 * SECOND, Level::Info);
    assert_eq!(view.members.len(), 3);
    assert!(view.members[2].starts_with("node-2  10.0.0.3:7946  "), "{view}");
    assert!(view.info.is_empty());
}

#[test]
fn an_unknown_node_name_suggests_the_closest_match() {
    let plan = Scenario::parse(THREE).and_then(|s| Ok(s.check()?)).expect("a scenario").plan;
    assert_eq!(slot_of(&plan, "n3"), Ok(Slot(2)));
    assert_eq!(slot_of(&plan, "m3"), Err("unknown node `m3`; did you mean `n3`?".into()));
    let far = "unknown node `elsewhere`; node names range from n1 to n3";
    assert_eq!(slot_of(&plan, "elsewhere"), Err(far.into()));
}

/// Returns a scenario with nodes `n0` to `n3`. `n3` starts stopped and has the settings in `last`.
fn four(cluster: &str, last: &str, timeline: &[&str]) -> String {
    let entries: Vec<String> = timeline.iter().map(|entry| format!("  - {{{entry}}}\n")).collect();
    format!(
        "version: 1\nname: four\nduration: 60s\ncluster:\n  {cluster}\n  groups:\n    \
         - {{name: a, nodes: 3, names: \"n{{index}}\"}}\n    \
         - {{name: b, nodes: 1, names: n3, start: stopped, config: {{{last}}}}}\ntimeline:\n{}",
        entries.concat()
    )
}

/// Covers the log lines that operators search for, on both sides of each problem.
#[test]
fn faults_produce_the_log_lines_of_go_memberlist() {
    let serf = "preset: serf-lan";
    let keys = "preset: serf-lan\n  encryption: v1";
    let join = "at: 5s, join: {nodes: n3, via: n0}";
    let pause = "at: 5s, for: 4s, pause: {nodes: n1}";
    let other = "encryption: {keys: [1], primary: 1}";
    let live =
        |config: &str| format!("at: 5s, set-config: {{nodes: n1, by: live, config: {{{config}}}}}");
    let (rekeyed, unlocked, labelled) =
        (live(other), live("encryption: none"), live("label: blue"));
    let moved = "at: 5s, restart: {nodes: all, address: new, state: snapshot, delay: 1s}";
    let snapshot = "preset: serf-lan\n  config: {snapshot: true}";
    for (cluster, last, timeline, node, line) in [
        // A node is slow or down.
        (serf, "", vec![pause], "n1", "[WARN] memberlist: Refuting a suspect message (from: n"),
        (serf, "", vec![pause], "n0", "[DEBUG] memberlist: Failed UDP ping: n1 (timeout reached)"),
        (serf, "", vec![pause], "n0", "->10.0.0.2:7946: i/o timeout"),
        (serf, "", vec![pause], "n0", "[ERR] memberlist: Failed fallback TCP ping: timeout "),
        (
            "preset: serf-lan\n  compat: \"0.2\"",
            "",
            vec![pause],
            "n0",
            "[ERR] memberlist: Failed fallback ping: read tcp 10.0.0.1:",
        ),
        // A wrong, missing or unexpected key.
        (
            keys,
            other,
            vec![join],
            "n3",
            "[WARN] agent: error joining: 1 error occurred:\n\t* failed to join 10.0.0.1:7946: no installed \
             keys could decrypt the message",
        ),
        (
            keys,
            other,
            vec![join],
            "n0",
            "[ERR] memberlist: failed to receive: no installed keys could decrypt the message from=10.0.0.4:",
        ),
        (
            keys,
            "encryption: none",
            vec![join],
            "n0",
            "failed to receive: encryption is configured but remote state is not encrypted from=10.0.0.4:",
        ),
        (
            serf,
            "encryption: v1",
            vec![join],
            "n0",
            "failed to receive: remote state is encrypted and encryption is not configured from=10.0.0.4:",
        ),
        (
            serf,
            "encryption: v1",
            vec![join],
            "n3",
            "failed to join 10.0.0.1:7946: encryption is configured but remote state is not encrypted",
        ),
        (
            keys,
            "",
            vec![&rekeyed],
            "n0",
            "[ERR] memberlist: Decrypt packet failed: no installed keys could decrypt the message \
             from=10.0.0.2:7946",
        ),
        (
            keys,
            "",
            vec![&rekeyed],
            "n1",
            "[ERR] memberlist: Decrypt packet failed: no installed keys",
        ),
        (keys, "", vec![&unlocked], "n0", "Decrypt packet failed: unsupported encryption version"),
        (
            keys,
            "",
            vec![&unlocked],
            "n1",
            "[ERR] memberlist: Failed to decode indirect ping request: ",
        ),
        // With verification off, a packet that cannot be decrypted is parsed as plaintext.
        (
            "preset: serf-lan\n  encryption: v1\n  config: {gossip_verify_incoming: false}",
            "",
            vec![&rekeyed],
            "n0",
            "[ERR] memberlist: Failed to decode indirect ping request: ",
        ),
        // A different label.
        (
            serf,
            "",
            vec![&labelled],
            "n0",
            "[ERR] memberlist: discarding packet with unacceptable label \"blue\": from=10.0.0.2:7946",
        ),
        (
            serf,
            "label: blue",
            vec![join],
            "n0",
            "discarding stream with unacceptable label \"blue\": from=",
        ),
        (serf, "label: blue", vec![join], "n3", "* failed to join 10.0.0.1:7946: EOF"),
        // The process or its host has crashed.
        (
            serf,
            "",
            vec!["at: 1s, crash: {nodes: [n0, n1]}", "at: 2s, join: {nodes: n3, via: [n0, n1]}"],
            "n3",
            "error joining: 2 errors occurred:\n\t* failed to join 10.0.0.1:7946: dial tcp 10.0.0.1:7946: \
             connect: connection refused\n\t* failed to join 10.0.0.2:7946: ",
        ),
        (
            serf,
            "",
            vec!["at: 1s, crash: {nodes: n0, kind: host}", "at: 2s, join: {nodes: n3, via: n0}"],
            "n3",
            "* failed to join 10.0.0.1:7946: dial tcp 10.0.0.1:7946: i/o timeout",
        ),
        (snapshot, "", vec![moved], "n0", "dial tcp 10.0.0.2:7946: connect: connection refused"),
        (
            snapshot,
            "",
            vec![moved],
            "n0",
            "[WARN] serf: Failed to re-join any previously known node",
        ),
        (
            snapshot,
            "",
            vec!["at: 1s, crash: {nodes: all, kind: host}", moved],
            "n0",
            "dial tcp 10.0.0.2:7946: i/o timeout",
        ),
        // The host's own network is down.
        (
            serf,
            "",
            vec!["at: 5s, for: 5s, block: {nodes: n1, refused: true}"],
            "n1",
            "[ERR] memberlist: Failed to send UDP ping: write udp 10.0.0.2:7946->10.0.0.",
        ),
        (
            serf,
            "",
            vec!["at: 5s, for: 5s, block: {nodes: n1, refused: true, direction: out}"],
            "n1",
            "[ERR] memberlist: Failed to send ack: write udp 10.0.0.2:7946->10.0.0.",
        ),
        // Names and addresses.
        (
            "preset: memberlist-lan",
            "",
            vec!["at: 5s, restart: {nodes: n1, address: new}"],
            "n0",
            "[ERR] memberlist: Conflicting address for n1. Mine: 10.0.0.2:7946 Theirs: 10.0.0.5:7946 Old \
             state: 0",
        ),
        (
            "preset: memberlist-lan",
            "",
            vec![
                "at: 5s, leave: {nodes: n1, stop_after: 2s}",
                "at: 9s, restart: {nodes: n1, address: new}",
            ],
            "n0",
            "[INFO] memberlist: Updating address for left or failed node n1 from 10.0.0.2:7946 to \
             10.0.0.5:7946",
        ),
        (
            serf,
            "",
            vec!["at: 5s, restart: {nodes: n1, name: new}"],
            "n1",
            "[WARN] memberlist: Got ping for unexpected node 'n1' from=10.0.0.",
        ),
        (
            "preset: memberlist-lan",
            "",
            vec![
                "at: 5s, update: {nodes: n1, meta_bytes: 40}",
                "at: 9s, restart: {nodes: n1, incarnation: lost}",
            ],
            "n1",
            "[WARN] memberlist: Refuting an alive message for 'n1' (10.0.0.2:7946) meta:([40 bytes] VS ",
        ),
        // Overload.
        (
            "preset: memberlist-lan\n  config: {handoff_queue_depth: 1}",
            "",
            vec!["at: 5s, slow: {nodes: n0, service: 400ms}", "at: 6s, crash: {nodes: n1}", join],
            "n0",
            "[WARN] memberlist: handler queue full, dropping message (",
        ),
    ] {
        let view = view(&four(cluster, last, &timeline), node, 60 * SECOND, Level::Debug);
        let found = view.log.iter().any(|l| l.to_string().contains(line));
        assert!(found, "{node} never logs {line}\n{timeline:?}\n{view}");
    }
}

#[test]
fn a_healthy_cluster_logs_no_warnings() {
    for node in ["n0", "n3"] {
        let text =
            four("preset: serf-lan\n  encryption: v1", "", &["at: 5s, join: {nodes: n3, via: n0}"]);
        let view = view(&text, node, 60 * SECOND, Level::Warn);
        assert!(view.log.is_empty(), "{view}");
    }
}

#[test]
fn members_listen_on_the_port_of_their_product() {
    for (preset, port) in [
        ("memberlist-lan", 7946),
        ("serf-wan", 7946),
        ("consul-lan", 8301),
        ("consul-wan", 8302),
        ("nomad", 4648),
        ("dskit", 7946),
        ("alertmanager", 9094),
        ("docker-networkdb", 7946),
    ] {
        let join = "at: 5s, join: {nodes: n3, via: n0}";
        let view =
            view(&four(&format!("preset: {preset}"), "", &[join]), "n3", 9 * SECOND, Level::Debug);
        let sync = format!("memberlist: Initiating push/pull sync with:  10.0.0.1:{port}");
        assert!(view.log.iter().any(|l| l.text == sync), "{view}");
        assert!(view.members[0].contains(&format!("10.0.0.1:{port}  alive")), "{view}");
    }
}

#[test]
fn earlier_stopped_nodes_do_not_change_an_agents_address() {
    let text = "version: 1
name: behind
duration: 9s
cluster:
  preset: serf-lan
  groups: [{name: a, nodes: 3, start: stopped}, {name: b, nodes: 4}]
timeline: [{at: 5s, block: {nodes: b-0, refused: true}}]
";
    let view = view(text, "b-0", 9 * SECOND, Level::Err);
    let own = |l: &wavetank::operator::Line| l.text.contains("write udp 10.0.0.4:7946->10.0.0.");
    assert!(!view.log.is_empty() && view.log.iter().all(own), "{view}");
}

const LEAVING: &str = "agent: requesting graceful leave from Serf";
const STOPPING: &str = "agent: requesting serf shutdown";
const UNLEFT: &str = "serf: Shutdown without a Leave";
const STOPPED: &str = "agent: shutdown complete";

/// Each case lists the expected lines with times in milliseconds. An abandoned wait is not logged.
#[test]
fn a_leave_logs_each_timeout_when_it_expires() {
    let intent = "serf: timeout while waiting for graceful leave";
    let memberlist =
        "serf: timeout waiting for leave broadcast: timeout waiting for leave broadcast";
    let hasty = "config: {broadcast_timeout: 50ms, leave_propagate_delay: 3s}";
    for (cluster, timeout, expected) in [
        (
            hasty,
            "0s",
            vec![
                (20_000, LEAVING),
                (20_050, intent),
                (20_100, memberlist),
                (23_100, STOPPING),
                (23_100, STOPPED),
            ],
        ),
        (
            "config: {leave_propagate_delay: 5s}",
            "3s",
            vec![(20_000, LEAVING), (23_000, STOPPING), (23_000, UNLEFT), (23_000, STOPPED)],
        ),
        // Serf v0.9.4 gives up at the first timeout and returns an error without logging it.
        (
            &format!("{hasty}, compat: \"0.2\""),
            "0s",
            vec![(20_000, LEAVING), (20_050, STOPPING), (20_050, UNLEFT), (20_050, STOPPED)],
        ),
    ] {
        let text = format!(
            "version: 1\nname: leave\nduration: 30s\ncluster: {{preset: serf-lan, nodes: 6, {cluster}}}\n\
             timeline: [{{at: 20s, leave: {{nodes: node-0, timeout: {timeout}}}}}]\n"
        );
        let view = view(&text, "node-0", 30 * SECOND, Level::Info);
        let told = |l: &&wavetank::operator::Line| {
            l.time.since_start() >= 20 * SECOND
                && !l.text.contains("Event")
                && !l.text.contains("event")
        };
        let lines: Vec<(u64, &str)> = view
            .log
            .iter()
            .filter(told)
            .map(|l| (l.time.since_start() / (SECOND / 1000), l.text.as_str()))
            .collect();
        assert_eq!(lines, expected, "{view}");
    }
}

#[test]
fn every_graceful_leave_is_logged_and_a_kill_is_not() {
    let entry = |action: &str| {
        format!(
            "version: 1\nname: actions\nduration: 30s\ncluster:\n  preset: serf-lan\n  groups: [{{name: a, nodes: \
             5}}]\ntimeline: [{{at: 5s, {action}}}]\n"
        )
    };
    for (action, leaves) in [
        ("leave: a-4", true),
        ("rolling-restart: {nodes: a-4, every: 5s, leave: true}", true),
        ("scale: {group: a, to: 3}", true),
        ("crash: a-4", false),
        ("restart: a-4", false),
        ("rolling-restart: {nodes: a-4, every: 5s}", false),
    ] {
        let view = view(&entry(action), "a-4", 30 * SECOND, Level::Info);
        for line in [LEAVING, STOPPING, STOPPED] {
            let said = view.log.iter().filter(|l| l.text == line).count();
            assert_eq!(said, usize::from(leaves), "{action}: {line}\n{view}");
        }
    }
}

#[test]
fn the_loser_of_a_name_conflict_vote_shuts_down() {
    let view = view(CONFLICT, "late", 60 * SECOND, Level::Info);
    let at = view.log.iter().position(|l| l.text.contains("minority in name conflict resolution"));
    let after: Vec<&str> =
        view.log[at.expect("a lost vote") + 1..].iter().map(|l| l.text.as_str()).collect();
    let detected = "agent: Serf shutdown detected, quitting";
    assert_eq!(after, [UNLEFT, detected, STOPPING, STOPPED], "{view}");
}

/// Consul and Nomad embed the Serf library, not the Serf agent.
#[test]
fn only_serf_presets_log_agent_lines() {
    for (preset, agent) in
        [("serf-lan", true), ("serf-wan", true), ("consul-lan", false), ("nomad", false)]
    {
        let timeline = [
            "at: 5s, join: {nodes: n3, via: n0}",
            "at: 9s, crash: n2",
            "at: 30s, force-leave: {nodes: n2, by: n0}",
            "at: 35s, rotate-key: {nodes: n0, key: 1}",
            "at: 40s, leave: n0",
        ];
        let text = four(&format!("preset: {preset}\n  encryption: v1"), "", &timeline);
        for (node, at) in [("n0", 39), ("n0", 60), ("n3", 60)] {
            let view = view(&text, node, at * SECOND, Level::Debug);
            let of = |who: &str| view.log.iter().any(|l| l.text.starts_with(who));
            assert!(of("serf: ") && of("memberlist: "), "{view}");
            assert_eq!(of("agent: Received event"), agent, "{preset}: {view}");
            assert_eq!(view.to_string().contains("$ serf "), agent && view.is_running, "{view}");
            assert!(!view.is_running || view.info.iter().any(|l| l == "\tfailed = 0"), "{view}");
        }
    }
}

/// Covers every kind of UDP packet that Serf sends directly rather than through gossip.
#[test]
fn a_refused_send_is_logged_by_the_component_that_sent_it() {
    let why = "write udp 10.0.0.2:7946->10.0.0.";
    let ask = "at: 9990ms, query: {nodes: n0, name: load, relay_factor: 2";
    let respond = "failed to respond to key query: ";
    for (entry, line) in [
        (format!("{ask}}}"), format!("[ERR] serf: failed to send ack: {why}")),
        (
            format!("{ask}}}"),
            format!("[ERR] serf: failed to relay ack: failed to send relay response: {why}"),
        ),
        (
            format!("{ask}, ack: false}}"),
            format!("[WARN] agent: Failed to respond to query 'query: load': {respond}{why}"),
        ),
        (
            format!("{ask}}}"),
            format!("[ERR] serf: Error forwarding message to 10.0.0.1:7946: {why}"),
        ),
        (
            "at: 9990ms, rotate-key: {nodes: n0, operation: list}".to_owned(),
            format!("[ERR] serf: Failed to respond to key query: {why}"),
        ),
        (
            "at: 9990ms, rotate-key: {nodes: n0, key: 1}".to_owned(),
            format!("[ERR] serf: Failed to respond to key query: {respond}{why}"),
        ),
    ] {
        let text = format!(
            "version: 1\nname: refused\nduration: 20s\ncluster:\n  preset: serf-lan\n  encryption: v1\n  \
             groups: [{{name: a, nodes: 4, names: \"n{{index}}\"}}]\ntimeline:\n  - {{{entry}}}\n  \
             - {{at: 9991ms, for: 5s, block: {{nodes: n1, refused: true, direction: out}}}}\n"
        );
        let view = view(&text, "n1", 20 * SECOND, Level::Info);
        let said = view.log.iter().filter(|l| l.to_string().contains(&line)).count();
        assert!(said > 0, "n1 never logs {line}\n{view}");
    }
}

/// The join's push/pull reply adds several members at once.
#[test]
fn a_handler_gets_one_event_for_several_members_only_with_coalescing() {
    for (config, one) in [("{}", true), ("{coalesce_period: 0s}", false)] {
        let text = four(
            &format!("preset: serf-lan\n  config: {config}"),
            "",
            &["at: 5s, join: {nodes: n3, via: n0}"],
        );
        let view = view(&text, "n3", 60 * SECOND, Level::Info);
        let said = |text: &str| view.log.iter().filter(|l| l.text.starts_with(text)).count();
        assert_eq!(said("serf: EventMemberJoin"), 4, "{view}");
        assert_eq!(said("agent: Received event: member-join"), if one { 1 } else { 4 }, "{view}");
    }
}

#[test]
fn an_agent_uses_the_settings_and_name_of_its_last_start() {
    let text = four(
        "preset: serf-lan",
        "",
        &[
            "at: 5s, set-config: {nodes: n0, config: {replay_on_join: true, encryption: v1}}",
            "at: 9s, restart: {nodes: n2, name: new}",
            "at: 20s, force-leave: {nodes: n2, by: n0}",
        ],
    );
    let view = view(&text, "n0", 60 * SECOND, Level::Info);
    let said = |text: &str| view.log.iter().any(|l| l.text.ends_with(text));
    assert!(said("replay: true") && said("agent: Force leaving node: n2-life1"), "{view}");
    assert!(view.info.iter().any(|l| l == "\tencrypted = true"), "{view}");
}
