//! End-to-end tests of the Serf metrics.

use wavetank::{Scenario, ScenarioReport};

/// Builds a scenario from these parts and runs it.
pub fn run(cluster: &str, duration: &str, timeline: &str) -> ScenarioReport {
    let text = format!(
        "version: 1\nname: t\nduration: {duration}\ncluster: {cluster}\ntimeline:\n{timeline}"
    );
    Scenario::parse(&text).expect("a valid scenario").run().expect("a run")
}

const LAN: &str = "{preset: serf-lan, nodes: 16}";

#[test]
fn events_and_answers_are_counted_once_per_member() {
    let report = run(
        LAN,
        "40s",
        "  - {at: 2s, user-event: {nodes: {pick: 1}, name: deploy}, every: 3s, times: 2}
  - {at: 10s, query: {nodes: {pick: 1}, name: load, answer: {payload: ok}}}
  - {at: 12s, query: {nodes: {pick: 1}, name: load, ack: false, relay_factor: 2, answer: {payload: ok}}}
",
    );
    report.assert("event.t100", "count == 2");
    report.assert("event.t100", "max < 3s");
    report.assert("event.missed", "count == 0");
    report.assert("serf.events", "count == 32");
    report.assert("query.t100", "count == 2");
    // The querying member acks its own query. The second query does not request acks.
    report.assert("query.acks", "count == 16");
    report.assert("query.ack.time", "count == 16");
    report.assert("query.responses", "count == 32");
    report.assert("query.response.time", "max < 5s");
    assert!(report.metric("query.duplicates").count() > 0, "relaying causes duplicates");
    report.assert("serf.handler.query", "count == 32");
}

#[test]
fn a_report_lists_agents_that_quit_after_a_name_conflict() {
    let quits = |agents: u32| {
        let cluster = format!(
            "{{preset: serf-lan, groups: [{{name: a, nodes: {agents}}}, \
             {{name: late, nodes: 1, start: stopped}}]}}"
        );
        let join = "  - {at: 5s, join: {nodes: late-0, name_of: a-0}}\n";
        let report = run(&cluster, "30s", join);
        let exits = &report.problems()[0];
        format!("{}: {}", exits.count, exits.worst())
    };
    // Without a third node, both agents quit.
    let (both, newcomer) = (quits(1), quits(5));
    assert!(both.starts_with("2: a-0: name conflict"), "{both}");
    assert!(newcomer.starts_with("1: late-0: name conflict"), "{newcomer}");
}

#[test]
fn oversized_answers_count_as_missing_even_at_the_querying_member() {
    let report = run(
        "{preset: serf-lan, nodes: 16, config: {query_response_size_limit: 20}}",
        "20s",
        "  - {at: 5s, user-event: {nodes: node-00, name: deploy}}
  - {at: 5s, query: {nodes: node-00, name: load, answer: {payload: much too long}}}
",
    );
    report.assert("query.responses", "count == 0");
    report.assert("query.responses.missing", "count == 16");
    report.assert("query.acks", "count == 16");
    // Only the answers are refused, not the event that the same member sent at the same time.
    report.assert("event.t100", "count == 1");
}

#[test]
fn leaves_and_crashes_during_a_leave_leave_no_pending_state() {
    let report = run(
        LAN,
        "60s",
        "  - {at: 5s, leave: {nodes: node-01}}
  - {at: 5s, set-tags: {nodes: node-01, tags: {a: b}}}
  - {at: 5100ms, set-tags: {nodes: node-02, tags: {a: b}}}
  - {at: 10s, leave: {nodes: node-03}}
  - {at: 10100ms, crash: {nodes: node-03}}
  - {at: 20s, leave: {nodes: node-04}}
  - {at: 20100ms, leave: {nodes: node-04}}
  - {at: 40s, restart: {nodes: node-03}}
",
    );
    report.assert("convergence", "max < 10s");
    report.assert("stuck_leaving", "count == 0");
}

#[test]
fn a_leave_counts_as_failed_once_when_its_intent_came_too_late() {
    let crashed = "  - {at: 5s, leave: {nodes: node-01}}
  - {at: 5001ms, crash: {nodes: node-01}}
  - {at: 10s, leave: {nodes: node-02}}
";
    let report = run(LAN, "60s", crashed);
    report.assert("left_as_failed", "count == 1");
    report.assert("serf.member.failed", "count >= 14");
}

#[test]
fn the_reconnect_loop_recovers_failed_members() {
    let report = run(
        LAN,
        "400s",
        "  - {at: 10s, for: 120s, id: split, partition: {groups: [{pick: 4}, rest]}}
  - {at: 300s, crash: {nodes: node-05}}
  - {at: 330s, restart: {nodes: node-05}}
",
    );
    report.assert("heal", "max < 60s");
    assert_eq!(report.metric("reconnect.time").count(), 17, "16 after the partition, 1 restart");
    report.assert("reconnect.time", "max < 60s");
    report.assert("clock.member.skew", "max < 20");
}

#[test]
fn a_key_operation_fails_unless_all_members_complete_every_step() {
    let cluster = "{preset: serf-lan, nodes: 7, encryption: v1}";
    for (timeline, failed) in [
        ("  - {at: 2s, rotate-key: {nodes: node-0, key: 1}}\n", 0),
        // No member has the key.
        ("  - {at: 2s, rotate-key: {nodes: node-0, key: 5, operation: use}}\n", 1),
        // One member misses the query, so the remaining steps are skipped.
        (
            "  - {at: 1900ms, for: 6s, block: node-6}
  - {at: 2s, rotate-key: {nodes: node-0, key: 1}}\n",
            1,
        ),
        // The agent that started the operation crashes.
        (
            "  - {at: 2s, rotate-key: {nodes: node-0, key: 1}}
  - {at: 2010ms, crash: node-0}\n",
            1,
        ),
    ] {
        let report = run(cluster, "30s", timeline);
        report.assert("keys.failed", &format!("count == {failed}"));
    }
}

/// A reply to the node itself goes over loopback, not the network.
#[test]
fn a_query_to_self_is_answered_despite_network_faults() {
    let ask = "query: {nodes: node-0, name: load, filters: {nodes: [node-0]}}";
    let timeline = format!(
        "  - {{at: 1s, for: 9s, loss: 50%}}
  - {{at: 2s, every: 100ms, times: 20, {ask}}}
  - {{at: 20s, for: 9s, block: node-0}}
  - {{at: 21s, {ask}}}
"
    );
    let report = run("{preset: serf-lan, nodes: 4}", "40s", &timeline);
    report.assert("query.acks", "count == 21");
    report.assert("query.responses", "count == 21");
    report.assert("query.ack.time", "max < 1ms");
}

/// Two members relay each of the eight responses, and the copies arrive after the originals.
#[test]
fn relayed_key_responses_count_as_duplicates() {
    let cluster = "{preset: serf-lan, nodes: 8, encryption: v1}";
    let list = "  - {at: 2s, rotate-key: {nodes: node-0, operation: list, relay_factor: 2}}\n";
    let report = run(cluster, "20s", list);
    report.assert("serf.query_responses", "count == 8");
    report.assert("serf.query_duplicate_responses", "count == 16");
}

#[test]
fn serf_metrics_are_absent_without_serf() {
    let report = run("{preset: memberlist-lan, nodes: 4}", "10s", "  - {at: 1s, crash: node-1}\n");
    let of_serf =
        |name: &&String| ["serf.", "event.", "clock."].iter().any(|start| name.starts_with(start));
    assert_eq!(report.metrics.keys().find(of_serf), None);
    assert!(report.curves.keys().all(|name| !name.starts_with("queue.intent")));
}
