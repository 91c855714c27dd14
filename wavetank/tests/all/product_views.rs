//! The dskit ring's write quorum and status page, and Alertmanager's list of notifications.

use wavetank::{
    operator::{Level, OperatorView},
    trace,
};
use wavetank_protocol::{
    Time,
    time::{MILLISECOND, SECOND},
};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    outcome::{Incident, Outcome},
};

use crate::product_rules::{count, run, scenario};

const QUORUM: &str = "ring.quorum_lost";

fn losses(outcome: &Outcome) -> Vec<&Incident> {
    outcome.troubles.iter().filter(|incident| incident.metric == QUORUM).collect()
}

fn view(cluster: &str, timeline: &[&str], seconds: u64) -> OperatorView {
    let checked = scenario(cluster, "10m", timeline).expect("a valid scenario");
    OperatorView::new(&checked, 1, Slot(0), seconds * SECOND, Level::Info)
}

/// Returns a cluster with two instances in each of three zones.
fn zones(config: &str) -> String {
    let group = |name| format!("{{name: {name}, nodes: 2, labels: {{zone: {name}}}}}");
    let groups = ["a", "b", "c"].map(group).join(", ");
    format!("{{preset: dskit, config: {{{config}}}, groups: [{groups}]}}")
}

#[test]
fn writes_need_a_majority_of_their_replicas() {
    let aware = "zone_awareness_enabled: true";
    for (config, event, expected) in [
        ("", "crash: a-1", 0),
        ("", "crash: [a-0, a-1]", 1),
        ("", "ring-change: all", 0),
        ("", "leave: [a-0, a-1, b-0, b-1]", 0),
        ("", "leave: [a-0, a-1, b-0, b-1, c-0]", 1),
        ("unregister: false", "leave: [a-0, b-0]", 1),
        ("replication_factor: 1", "crash: a-1", 1),
        ("replication_factor: 2", "crash: a-1", 1),
        ("replication_factor: 5", "crash: [a-0, a-1]", 0),
        ("replication_factor: 5", "crash: [a-0, a-1, b-0]", 1),
        (aware, "crash: [a-0, a-1]", 0),
        (aware, "crash: [a-0, b-0]", 1),
        (aware, "leave: [a-0, a-1, b-0, b-1]", 1),
        ("", "pause: a-0", 0),
        ("", "restart: {nodes: [a-0, b-0], name: new}", 0),
        ("", "restart: {nodes: [a-0, b-0], name: new, instance_id: new}", 1),
    ] {
        let outcome = run(&zones(config), "90s", &[&format!("{{at: 10s, {event}}}")]);
        assert_eq!(count(&outcome, QUORUM), expected, "{config}: {event}");
    }
}

#[test]
fn a_new_process_has_one_heartbeat_timeout_to_find_the_ring() {
    let cluster = "{preset: dskit, nodes: 3, start: empty}";
    let joined = run(cluster, "90s", &["{at: 5s, join: {nodes: all, via: node-0}}"]);
    assert_eq!(count(&joined, QUORUM), 0);
    let alone = run(cluster, "90s", &[]);
    let periods: Vec<_> = losses(&alone).iter().map(|i| (i.from, i.until, i.count)).collect();
    assert_eq!(periods, [(60 * SECOND, None, 3)]);
}

/// Compares the reported periods with the rings of all nodes, sampled twice a second.
#[test]
fn quorum_losses_match_the_rings_at_all_times() {
    let cluster =
        "{preset: dskit, nodes: 5, config: {heartbeat_period: 4s, heartbeat_timeout: 9s}}";
    let timeline = [
        "{at: 10s, for: 20s, pause: [node-3, node-4]}",
        "{at: 50s, for: 5s, clock: {nodes: node-1, offset: 1m}}",
        "{at: 120s, for: 15s, partition: {nodes: node-2}}",
        "{at: 170s, crash: [node-3, node-4]}",
        "{at: 190s, forget: node-3}",
        "{at: 200s, set-config: {nodes: node-0, by: live, config: {replication_factor: 2}}}",
    ];
    let plan = scenario(cluster, "210s", &timeline).expect("a valid scenario").plan;
    let mut sim = Simulation::new(&plan, 1);
    let mut samples = Vec::new();
    for time in (0..420).map(|step| (250 + step * 500) * MILLISECOND) {
        sim.advance(Time(time));
        let fails = |slot: &Slot| {
            let ring = sim.lan().ring(*slot);
            let timeout = sim.lan().config(*slot).app.expect("a ring").heartbeat_timeout;
            let expiry = |version| wavetank_applications::app::ring::write_time(version) + timeout;
            let old = ring.iter().filter(|(_, e)| expiry(e.version) < sim.lan().wall_clock(*slot));
            let factor = sim.lan().config(*slot).app.expect("a ring").replication_factor as usize;
            old.count() + factor / 2 + 1 > factor
        };
        let serves =
            |slot: &Slot| sim.lan().host(*slot).is_running() && !sim.lan().host(*slot).is_frozen();
        samples.push((time, Slot::all(5).filter(serves).any(|slot| fails(&slot))));
    }
    sim.advance(Time(plan.duration));
    let outcome = sim.finish();
    let losses = losses(&outcome);
    assert!(losses.len() >= 5, "{losses:?}");
    for (time, fails) in samples {
        let covers = |loss: &&Incident| (loss.from..loss.until.unwrap_or(u64::MAX)).contains(&time);
        assert_eq!(losses.iter().any(covers), fails, "at {time}: {losses:?}");
    }
}

#[test]
fn nodes_outside_the_ring_read_it_and_decide_the_quorum() {
    let cluster = "{preset: dskit, groups: [{name: d, nodes: 2, config: {in_ring: false}}, \
        {name: i, nodes: 3}]}";
    let harmless = [
        "{at: 5s, ring-change: all}",
        "{at: 10s, crash: d-1}",
        "{at: 10s, partition: {nodes: i-0}}",
    ];
    let outcome = run(cluster, "90s", &harmless);
    assert_eq!([QUORUM, "ring.gone"].map(|metric| count(&outcome, metric)), [0, 0]);
    let ring = view(cluster, &harmless, 90).ring;
    let ids: Vec<_> = ring[1..].iter().map(|row| &row[..3]).collect();
    assert_eq!(ids, ["i-0", "i-1", "i-2"]);
    let outcome = run(cluster, "90s", &["{at: 10s, crash: [i-0, i-1]}"]);
    assert_eq!(losses(&outcome)[0].observers, ["d-0", "d-1"]);
}

#[test]
fn the_ring_page_lists_leftover_instances_until_they_are_forgotten() {
    let timeline = [
        "{at: 20s, restart: {nodes: [b-0, c-0], name: new, address: new, instance_id: new}}",
        "{at: 20s, restart: {nodes: a-1, name: new, address: new}}",
        "{at: 100s, forget: [b-0, c-0]}",
    ];
    let rows = |seconds| -> Vec<String> {
        let ring = view(&zones(""), &timeline, seconds).ring;
        ring[2..]
            .iter()
            .map(|row| row.split_whitespace().take(4).collect::<Vec<_>>().join(" "))
            .collect()
    };
    let (start, stale, end) = (rows(10), rows(90), rows(110));
    assert_eq!(start[0], "a-1 a ACTIVE 10.0.0.2:9095");
    assert!(stale[0].starts_with("a-1 a ACTIVE") && stale[0] != start[0], "{stale:?}");
    assert_eq!(stale[1], "b-0 b UNHEALTHY 10.0.0.3:9095");
    assert!(stale[2].starts_with("b-0-life1 b ACTIVE"), "{stale:?}");
    assert_eq!(stale[7], "# Writes fail: at");
    let active: Vec<_> = stale.into_iter().filter(|row| row.contains("ACTIVE")).collect();
    assert_eq!(end, active);
}

#[test]
fn a_duplicate_notification_is_listed_with_its_cause() {
    let cluster = "{preset: alertmanager, nodes: 2}";
    let alert = "{at: 10s, alert: {groups: 1}}";
    let once = view(cluster, &[alert], 100).notifications;
    assert_eq!(once[1..], ["40s   0      firing  node-0  0         0s      no entry"]);

    let slow = ["{at: 1s, receiver: {takes: 20s}}", alert];
    let lines = view(cluster, &slow, 100).notifications;
    assert_eq!(
        lines[2..5],
        [
            "55s   0      firing  node-1  1         15s     no entry",
            "  Duplicate: node-0 sent it at 40s and logged it at 60s.",
            "  node-1 checked its log at 55s, before the receiver had responded.",
        ]
    );
    assert!(lines[5].starts_with("  Another peer's entry arrived at 60."), "{lines:?}");
    let plan = scenario(cluster, "100s", &slow).expect("a valid scenario").plan;
    let (_, trace) = trace::run(&plan, 1, trace::Filter::default());
    assert!(trace.contains(r#""position":1,"wait_ns":15000000000"#));
    assert!(trace.contains(r#""what":"late log entry","number":0,"logged_ns":60000000000"#));

    let lines = view(cluster, &[alert, "{at: 39s, partition: {nodes: node-1}}"], 100).notifications;
    assert!(lines[4].ends_with("and did not have that entry."), "{lines:?}");
    assert_eq!(lines[5], "  No other peer's entry arrived afterward.");
}
