//! Tests the `starve` and `bad-address` faults.

use wavetank::{
    Scenario, explain,
    operator::{Level, logs},
};
use wavetank_protocol::{Nanos, time::SECOND};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    watch::{Event, EventContext, NodeFault, Watch},
};

use crate::common::{plan_of, text};

/// The start and end of each pause of `node-1`.
#[derive(Debug, Default)]
struct Pauses(Vec<(Nanos, Nanos)>);

impl Watch for Pauses {
    fn event(&mut self, context: EventContext<'_>, event: Event<'_>) {
        let Event::NodeFault { fault: NodeFault::Pause, begins } = event else { return };
        assert_eq!(context.slot, Slot(1));
        match self.0.last_mut() {
            Some(last) if !begins => last.1 = context.now.0,
            _ => self.0.push((context.now.0, Nanos::MAX)),
        }
    }
}

fn pauses(duration: &str, timeline: &[&str]) -> Vec<(Nanos, Nanos)> {
    let plan = plan_of("preset: memberlist-lan, nodes: 2", "", duration, timeline);
    Simulation::run_watched(&plan, 1, Pauses::default()).1.0
}

#[test]
fn stalls_have_the_documented_distribution() {
    for (severity, median, p99) in [(30, 0.26, 2.7), (60, 0.91, 9.3)] {
        let event = format!("at: 10s, for: 4h, starve: {{nodes: node-1, severity: {severity}%}}");
        let all = pauses("5h", &[&event]);
        assert!(all.iter().all(|&(from, to)| from >= 10 * SECOND && to <= 14_410 * SECOND));
        let mut lengths: Vec<f64> = all.iter().map(|(from, to)| (to - from) as f64 / 1e9).collect();
        lengths.sort_by(f64::total_cmp);
        let stalled = lengths.iter().sum::<f64>() / 144.0;
        assert!((stalled - f64::from(severity)).abs() < 1.5, "{stalled}%");
        for (percentile, expected) in [(50, median), (99, p99)] {
            let found = lengths[lengths.len() * percentile / 100];
            assert!((found / expected - 1.0).abs() < 0.15, "p{percentile}: {found}");
        }
    }
}

#[test]
fn starvation_outlasts_a_restart_and_does_not_end_a_pause() {
    let all = pauses(
        "3m",
        &[
            "at: 1s, starve: {nodes: node-1, severity: 50%}",
            "at: 20s, for: 30s, pause: node-1",
            "at: 60s, crash: node-1",
            "at: 90s, restart: node-1",
        ],
    );
    let count = |from, to| all.iter().filter(|p| p.0 < to * SECOND && p.1 > from * SECOND).count();
    assert_eq!((count(20, 50), count(60, 90)), (1, 0));
    assert!(count(90, 180) > 20);
}

#[test]
fn a_node_with_a_bad_address_joins_and_probes_over_tcp_only() {
    let cluster =
        "preset: serf-lan, groups: [{name: a, nodes: 5}, {name: b, nodes: 1, start: stopped}]";
    let timeline = ["at: 0s, for: 2m, bad-address: b-0", "at: 1s, join: b-0"];
    let scenario = Scenario::parse(&text(cluster, "", "4m", &timeline)).unwrap().check().unwrap();
    let all = logs(&scenario, 1, Level::Info);
    let count = |node: usize, part: &str, is_during: bool| {
        let lines = all[node].1.iter().filter(|line| line.text.contains(part));
        lines.filter(|line| (line.time.0 < 130 * SECOND) == is_during).count()
    };
    assert!(count(0, "EventMemberJoin: b-0", true) > 0);
    assert!(count(0, "Suspect b-0 has failed", true) > 0);
    assert!(count(5, "network may be misconfigured", true) > 20);
    assert_eq!(count(5, "Suspect a-", true), 0);
    assert_eq!(count(5, "network may be misconfigured", false) + count(0, "Suspect", false), 0);
}

#[test]
fn explain_names_both_faults() {
    for (fault, cause) in [
        ("starve: {nodes: node-1, severity: 95%}", "CPU starvation"),
        ("bad-address: node-1", "unreachable address"),
    ] {
        let event = format!("at: 5s, {fault}");
        let text = text("preset: memberlist-lan, nodes: 8", "", "3m", &[event]);
        let scenario = Scenario::parse(&text).unwrap().check().unwrap();
        let view = |at| explain::view(1, "node-0", "node-1", at * SECOND);
        let mut found = (1..9).map(|i| explain::explain(&scenario, &view(20 * i)).cause.name);
        assert!(found.any(|name| name == cause), "{fault}");
    }
}
