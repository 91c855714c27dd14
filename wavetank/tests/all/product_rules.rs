//! Product behavior that depends on clocks, tickers, releases and addresses.

use wavetank::{
    Scenario,
    operator::{Level, OperatorView},
    trace,
};
use wavetank_protocol::{Compat, time::SECOND};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{Slot, cluster::Simulation, outcome::Outcome};

pub fn scenario(
    cluster: &str,
    duration: &str,
    timeline: &[&str],
) -> Result<CheckedScenario, String> {
    let timeline = timeline.join(", ");
    let text = format!(
        "version: 1\nname: t\nduration: {duration}\ncluster: {cluster}\ntimeline: [{timeline}]\n"
    );
    Scenario::raw("t", &text).check().map_err(|problems| problems.to_string())
}

pub fn run(cluster: &str, duration: &str, timeline: &[&str]) -> Outcome {
    let checked = scenario(cluster, duration, timeline).expect("a valid scenario");
    Simulation::run(&checked.plan, 1)
}

pub fn count(outcome: &Outcome, metric: &str) -> u64 {
    outcome.counters.iter().find(|counter| counter.metric.name == metric).expect("a counter").count
}

#[test]
fn equal_wall_clock_offsets_change_nothing() {
    for start in ["converged", "joining"] {
        let cluster =
            format!("{{preset: dskit, nodes: 4, start: {start}, config: {{auto_forget: 2m}}}}");
        let with = |offset: &str| {
            let clock = format!("{{at: 0s, clock: {{nodes: all, offset: {offset}}}}}");
            run(&cluster, "4m", &[&clock, "{at: 10s, for: 3m, partition: node-3}"])
        };
        let correct = with("0s");
        assert_eq!(count(&correct, "ring.unhealthy"), 6);
        for offset in ["-1h", "1h", "-1500ms", "700ms"] {
            assert!(with(offset) == correct, "{start}, {offset}");
        }
    }
}

#[test]
fn the_queue_check_runs_when_a_silence_is_created_at_the_same_instant() {
    // The check runs at 15m and keeps 4,096 messages. The 4,097th arrives at exactly that time.
    for (first, pruned) in [("80800ms", 1), ("60s", 105), ("60100ms", 104)] {
        let silences = format!("{{at: {first}, every: 200ms, silence: {{nodes: node-0}}}}");
        let cluster = "{preset: alertmanager, nodes: 1}";
        let outcome = run(cluster, "901s", &[&silences]);
        assert_eq!(count(&outcome, "messages.pruned"), pruned, "{first}");
    }
}

#[test]
fn a_release_provides_defaults_for_the_settings_that_changed() {
    let config = |keys: &str| {
        let checked = scenario(&format!("{{nodes: 3, preset: {keys}}}"), "1s", &[])?;
        Ok::<_, String>(checked.plan.cluster.configs[0].clone())
    };
    for (keys, compat, is_old) in [
        ("release: v0.25.0", Compat::V0_2, true),
        ("release: 0.30", Compat::V0_2, true),
        ("release: 0.32.0-rc.0, compat: 0.2", Compat::V0_2, false),
        ("release: 0.34.0", Compat::Head, false),
        ("release: 0.25.0, config: {compat: head, before_0_32: false}", Compat::Head, false),
        ("compat: 0.2", Compat::V0_2, true),
    ] {
        let config = config(&format!("alertmanager, {keys}")).expect("valid");
        assert_eq!((config.compat, config.app.map(|app| app.before_0_32)), (compat, Some(is_old)));
    }
    assert_eq!(config("docker-networkdb, release: 29.7.1"), config("docker-networkdb"));
    assert_eq!(config("docker-networkdb, release: 25.0.13"), config("docker-networkdb"));
    assert_eq!(config("memberlist-lan, release: 0.2.2"), config("memberlist-lan, compat: 0.2"));
    let serf = "serf-lan, compat: 0.2, quirks: {prune_freeze: true}";
    assert_eq!(config("serf-lan, release: 0.9.4"), config(serf));
    let old = config("docker-networkdb, release: 28").expect("valid");
    assert!(old.app.is_some_and(|app| app.before_29));
    for (keys, message) in [
        ("alertmanager, release: latest", "unknown Alertmanager release"),
        ("alertmanager, release: 25.0", "unknown Alertmanager release"),
        ("docker-networkdb, release: 0.25.0", "unknown Docker release"),
        ("dskit, release: cortex 1.9.0", "unknown Mimir release"),
        ("consul-lan, release: 1.9.0", "does not apply to Consul"),
    ] {
        assert!(config(keys).is_err_and(|error| error.contains(message)), "{keys}");
    }
}

/// Alertmanager 0.25.0 sent 21 notifications with three peers, and 13 with two. The count depends
/// on the receiver's latency, which shifts the peers' timers against each other.
#[test]
fn later_peers_repeat_notifications_before_alertmanager_0_32() {
    for (release, nodes, timeout, expected) in
        [("0.25.0", 3, 12, 18..=24), ("0.25.0", 2, 5, 12..=14), ("0.32.0", 3, 12, 9..=9)]
    {
        let cluster = format!(
            "{{preset: alertmanager, nodes: {nodes}, release: {release}, config: {{group_wait: 2s, \
            group_interval: 10s, repeat_interval: 10s, peer_timeout: {timeout}s}}}}"
        );
        let timeline = ["{at: 0s, receiver: {takes: 2ms}}", "{at: 1m, alert: {}}"];
        let checked = scenario(&cluster, "4m", &timeline).expect("valid");
        let (_, lines) = trace::run(&checked.plan, 1, trace::Filter::default());
        let sent = lines.matches("\"notified\"").count();
        assert!(expected.contains(&sent), "{release}, {nodes} peers: {sent}");
    }
}

#[test]
fn loki_never_forgets_all_other_instances() {
    for (nodes, cautious, gone) in [(2, true, 1), (3, true, 0), (2, false, 0)] {
        let cluster = format!(
            "{{preset: dskit, nodes: {nodes}, config: {{auto_forget: 1m, cautious_forget: {cautious}}}}}"
        );
        let outcome = run(&cluster, "3m", &["{at: 20s, crash: node-1}"]);
        assert_eq!(count(&outcome, "ring.gone"), gone, "{nodes}, {cautious}");
    }
}

#[test]
fn address_of_takes_a_free_address_and_refuses_one_in_use() {
    for (address, is_refused) in [("new", false), ("same", true)] {
        let restart = format!("{{at: 5s, restart: {{nodes: node-1, address: {address}}}}}");
        let join = "{at: 9s, join: {nodes: node-2, address_of: node-1}}";
        let timeline = [restart.as_str(), "{at: 6s, crash: node-2}", join];
        let checked = scenario("{nodes: 3}", "10s", &timeline).expect("valid");
        let outcome = Simulation::run(&checked.plan, 1);
        assert_eq!(outcome.happened.iter().any(|entry| entry.action == "refused"), is_refused);
        let view = OperatorView::new(&checked, 1, Slot(2), 10 * SECOND, Level::Info);
        let has_address = view.members.iter().any(|line| line.starts_with("node-2  10.0.0.2:"));
        assert_eq!((view.is_running, has_address), (!is_refused, !is_refused), "{view}");
    }
}

#[test]
fn a_future_heartbeat_is_reported_with_its_timestamp() {
    let timeline = [
        "{at: 10s, clock: {nodes: node-3, offset: 24h}}",
        "{at: 40s, crash: node-3}",
        "{at: 1m, forget: node-3}",
    ];
    let checked = scenario("{preset: dskit, nodes: 4}", "3m", &timeline).expect("valid");
    let filter = trace::Filter { about: Some("node-3".into()), ..trace::Filter::default() };
    let (outcome, lines) = trace::run(&checked.plan, 1, filter);
    let ring = outcome.troubles.iter().filter(|incident| incident.metric.starts_with("ring."));
    let ring: Vec<_> = ring.map(|i| (&*i.metric, &*i.subject, i.from / SECOND, i.count)).collect();
    // By the clock of node-3, all other instances are unhealthy.
    let quorum = ("ring.quorum_lost", "node-2", 10, 1);
    assert_eq!(ring, [("ring.missed", "node-3", 60, 2), ("ring.gone", "node-3", 40, 3), quorum]);
    assert_eq!(lines.matches("\"heartbeat\":\"2000/01/02 00:00:").count(), 4, "{lines}");
    let view = OperatorView::new(&checked, 1, Slot(0), 180 * SECOND, Level::Info);
    let ghost = view.ring.last().expect("a ring");
    assert!(
        ghost.starts_with("node-3       -     ACTIVE  10.0.0.4:9095  2000/01/02 00:00:"),
        "{view}"
    );
}
