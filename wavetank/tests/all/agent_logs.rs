//! Tests that incidents leave the evidence in simulated logs that they leave in real ones.

use wavetank::{
    Scenario,
    operator::{Level, logs},
};

const CONSUL: &str = "preset: consul-lan, nodes: 5, consul: {version: \"1.7.3\", servers: 3}";

/// Returns the logs of all nodes. Each line starts with its node's name.
fn run(cluster: &str, timeline: &str) -> Vec<String> {
    let text = format!(
        "version: 1\nname: t\nduration: 4m\ncluster: {{{cluster}}}\ntimeline: [{timeline}]\n"
    );
    let checked = Scenario::parse(&text).and_then(|scenario| Ok(scenario.check()?));
    let all = logs(&checked.unwrap_or_else(|error| panic!("{error}")), 1, Level::Debug);
    assert!(all.iter().all(|(_, lines)| lines.is_sorted_by_key(|line| line.time)));
    let named =
        all.iter().flat_map(|(node, lines)| lines.iter().map(move |l| format!("{node} {l}")));
    named.collect()
}

/// Returns the number of lines that match a pattern, in which `*` stands for any text.
fn count(lines: &[String], pattern: &str) -> usize {
    let matches = |line: &&String| {
        let after = |rest: &str, part: &str| rest.find(part).map(|at| at + part.len());
        pattern.split('*').try_fold(0, |at, part| Some(at + after(&line[at..], part)?)).is_some()
    };
    lines.iter().filter(matches).count()
}

#[track_caller]
fn assert_logs(cluster: &str, timeline: &str, patterns: &[&str]) -> Vec<String> {
    let lines = run(cluster, timeline);
    let others = || lines.iter().filter(|line| !line.contains("DEBUG")).take(150).cloned();
    for pattern in patterns {
        assert!(
            count(&lines, pattern) > 0,
            "{pattern}\n{}",
            others().collect::<Vec<_>>().join("\n")
        );
    }
    lines
}

#[test]
fn a_healthy_cluster_logs_its_start_and_no_warnings() {
    let lines = assert_logs(
        CONSUL,
        "",
        &[
            "node-4 *agent: Version: 1.7.3",
            "node-4 *client: adding server: server=\"node-2 (Addr: tcp/10.0.0.3:8300) (DC: dc1)\"",
            "node-1 *initial configuration: index=1 servers=\"[{Suffrage:Voter ID:*Address:10.0.0.3:8300}]\"",
        ],
    );
    let counts = ["EventMemberJoin", "Adding LAN server", "entering leader", "[WARN]", "[ERR]"];
    assert_eq!(counts.map(|pattern| count(&lines, pattern)), [25, 9, 1, 0, 0]);
}

#[test]
fn raft_errors_tell_how_a_server_failed() {
    let errors = ["dial tcp *connection refused", "dial tcp *i/o timeout", "read tcp *i/o timeout"];
    for (fault, expected) in [
        ("crash: {nodes: WHO}", 0),
        ("crash: {nodes: WHO, kind: host}", 1),
        ("pause: {nodes: WHO}", 2),
    ] {
        let timeline = format!("{{at: 10s, {}}}", fault.replace("WHO", "[node-0, node-1]"));
        let lines = assert_logs(
            CONSUL,
            &timeline,
            &[
                "node-2 *heartbeat timeout reached, starting election: last-leader=",
                "node-2 *entering candidate state: node=\"Node at 10.0.0.3:8300 [Candidate]\"",
                "node-2 *Election timeout reached",
                "No cluster leader",
            ],
        );
        for (i, error) in errors.iter().enumerate() {
            let pattern =
                format!("requestVote RPC: target=\"{{Voter *10.0.0.1:8300}}\" error=\"{error}");
            assert_eq!(count(&lines, &pattern) > 0, i == expected, "{fault}: {error}");
        }
    }
}

#[test]
fn a_leader_logs_failed_heartbeats_and_the_new_configuration() {
    assert_logs(
        CONSUL,
        "{at: 10s, crash: leader}, {at: 3m, crash: leader}",
        &[
            "heartbeat timeout reached, starting election: last-leader=10.0.0.",
            "failed to heartbeat to: peer=10.0.0.*connection refused",
            "failed to appendEntries to: peer=\"{Voter ",
            "updating configuration: command=RemoveServer server-id=* server-addr= servers=\"[{Suffrage:Voter",
            "RPC failed to server*failed to get conn: dial tcp*connection refused",
        ],
    );
}

#[test]
fn a_server_without_a_vote_says_so_once() {
    let cluster = "preset: consul-lan, groups: [{name: a, nodes: 3}, {name: b, nodes: 1, start: stopped}], \
                   consul: {version: \"1.7.3\", servers: [a, b]}";
    let lines = assert_logs(
        cluster,
        "{at: 10s, join: b-0}, {at: 15s, crash: {nodes: {group: a}}}",
        &[
            "b-0 *initial configuration: index=0 servers=\"[]\"",
            "command=AddNonvoter*{Suffrage:Nonvoter ID:*Address:10.0.0.4:8300}",
        ],
    );
    assert_eq!(count(&lines, "b-0 *not part of stable configuration"), 1);
}

#[test]
fn a_joining_consul_agent_logs_a_wrong_key() {
    let cluster = "preset: consul-lan, encryption: v1, groups: [{name: a, nodes: 3}, \
                   {name: b, nodes: 1, start: stopped, config: {encryption: {keys: [1], primary: 1}}}]";
    let pattern = "b-0 *[WARN] agent: (LAN) couldn't join*installed keys could decrypt the message";
    assert_logs(cluster, "{at: 10s, join: b-0}", &[pattern]);
}

#[test]
fn failed_lookups_are_logged_only_during_the_outage() {
    for (preset, pattern) in [
        ("consul-lan", "[WARN] memberlist: Failed to resolve peers.example: "),
        ("dskit", "[WARN] memberlist: Failed to resolve peers.example: "),
        ("alertmanager", "IP Addr lookup for peer peers.example: "),
    ] {
        let cluster =
            format!("preset: {preset}, nodes: 3, retry_join: {{nodes: all, discovery: dns}}");
        let restart = "{at: 20s, restart: node-1}";
        assert_eq!(count(&run(&cluster, restart), pattern), 0, "{preset}");
        assert_logs(
            &cluster,
            &format!("{{at: 10s, discovery-outage: all}}, {restart}"),
            &[pattern],
        );
    }
}

#[test]
fn a_ring_without_a_quorum_logs_its_unhealthy_instances() {
    let timeline = "{at: 10s, crash: [node-1, node-2]}, {at: 3m, restart: [node-1, node-2]}";
    let error = "node-0 *at least 2 live replicas required, could only find 1 - unhealthy instances: 10.0.0.";
    let lines = assert_logs("preset: dskit, nodes: 3", timeline, &[error]);
    // The heartbeats expire a minute after the crash at the latest.
    assert!((11..=13).contains(&count(&lines, error)), "{}", count(&lines, error));
}

#[test]
fn products_without_serf_log_their_members() {
    let crash = "{at: 10s, crash: node-1}";
    assert_logs(
        "preset: alertmanager, nodes: 3",
        crash,
        &["node-0 *NotifyLeave node=node-1 addr=10.0.0.2:9094"],
    );
    assert_logs(
        "preset: docker-networkdb, nodes: 3",
        crash,
        &["node-0 *Node node-1/10.0.0.2, left gossip cluster"],
    );
}
