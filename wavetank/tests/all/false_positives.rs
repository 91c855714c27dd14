//! Whether a death is a false positive depends on what happened to the node, not on which scenario
//! action caused it.

use wavetank::{Format, RenderOptions, Scenario, ScenarioReport};

/// Runs a scenario with these groups, network and timeline.
fn run(groups: &str, network: &str, timeline: &str) -> ScenarioReport {
    let text = format!(
        "version: 1\nname: t\nduration: 3m\nseeds: 4\ncluster:\n  groups: {groups}\nnetwork: {network}\n\
         timeline:\n{timeline}"
    );
    Scenario::parse(&text).unwrap_or_else(|e| panic!("{e}\n{text}")).run().expect("a run")
}

const GROUPS: &str = "[{name: a, nodes: 5}, {name: odd, nodes: 1}]";

/// Returns false positive episodes, records and records at unimpaired observers, then
/// post-partition false positives and healed partitions.
fn counts(report: &ScenarioReport) -> [u64; 5] {
    [
        report.metric("false_positives.episodes").count(),
        report.metric("false_positives.records").count(),
        report.metric("false_positives.records.unimpaired").count(),
        report.metric("post_partition.records").count(),
        report.metric("heal").samples().iter().filter(|s| s.value.is_some()).count() as u64,
    ]
}

#[track_caller]
fn assert_equal_counts(ways: &[(&str, &str, &str)]) -> [u64; 5] {
    let all: Vec<_> = ways.iter().map(|(g, n, t)| counts(&run(g, n, t))).collect();
    for (way, counts) in ways.iter().zip(&all) {
        assert_eq!(*counts, all[0], "{way:?}");
    }
    all[0]
}

#[test]
fn a_member_that_reaches_one_peer_is_not_isolated_by_any_action() {
    let found @ [episodes, records, _, stale, _] = assert_equal_counts(&[
        (GROUPS, "{}", "  - {at: 10s, partition: {groups: [[odd-0, a-0], {group: a}]}}"),
        (
            GROUPS,
            "{}",
            "  - {at: 10s, loss: {probability: 100%, between: [odd-0, [a-1, a-2, a-3, a-4]]}}",
        ),
        (
            GROUPS,
            "{}",
            "  - {at: 10s, corrupt: {probability: 100%, between: [odd-0, [a-1, a-2, a-3, a-4]]}}",
        ),
    ]);
    assert!(episodes > 0 && records > episodes && stale == 0, "{found:?}");
}

#[test]
fn deaths_of_an_isolated_member_are_never_false_positives() {
    let found = assert_equal_counts(&[
        (GROUPS, "{}", "  - {at: 10s, for: 25s, partition: {groups: [odd-0, rest]}}"),
        (GROUPS, "{}", "  - {at: 10s, for: 25s, block: {nodes: odd-0, protocol: both}}"),
        (
            GROUPS,
            "{}",
            "  - {at: 10s, for: 25s, loss: {probability: 100%, between: [odd-0, {group: a}]}}",
        ),
        (
            GROUPS,
            "{}",
            "  - {at: 10s, for: 25s, loss: {model: gilbert-elliott, p: 100%, r: 0%, h: 0%, k: 0%, between: [odd-0, {group: a}]}}",
        ),
    ]);
    assert_eq!(found[..3], [0; 3], "{found:?}");
}

#[test]
fn lossy_links_and_labels_count_as_a_permanent_partition() {
    let found @ [episodes, _, unimpaired, ..] = assert_equal_counts(&[
        (
            GROUPS,
            "{}",
            "  - {at: 0s, partition: {groups: [odd-0, rest]}}\n  - {at: 90s, for: 20s, pause: a-3}",
        ),
        (
            GROUPS,
            "{links: [{between: [{group: odd}, {group: a}], loss: 100%}]}",
            "  - {at: 90s, for: 20s, pause: a-3}",
        ),
    ]);
    assert_eq!(
        (episodes, unimpaired),
        (4, 0),
        "one per run: the paused node, on its own side of the partition"
    );
    let label = "[{name: a, nodes: 5}, {name: odd, nodes: 1, config: {label: other}}]";
    let labelled = counts(&run(label, "{}", "  - {at: 90s, for: 20s, pause: a-3}"));
    assert_eq!(labelled[..4], found[..4]);
}

#[test]
fn deaths_after_a_partition_has_healed_are_false_positives() {
    for length in ["1ms", "60s"] {
        let timeline = format!(
            "  - {{at: 10s, for: {length}, partition: {{groups: [[a-0, a-1, odd-0], rest]}}}}
  - {{at: 100s, for: 30s, pause: a-4}}"
        );
        let found @ [episodes, ..] = counts(&run(GROUPS, "{}", &timeline));
        assert_eq!(episodes, 4, "partition of {length}: {found:?}");
    }
    // Brief partitions during the suspicion fail no probe, so they do not excuse the death.
    let blink = "  - {at: 100s, for: 30s, pause: a-4}
  - {at: 102s, for: 50ms, every: 500ms, until: 130s, partition: {groups: [a-4, rest]}}";
    let [episodes, ..] = counts(&run(GROUPS, "{}", blink));
    assert!(episodes >= 4);
}

/// Each process is down long enough to be marked dead. A death before the restart is correct, so it
/// must not lead to a resurrection.
#[test]
fn a_restart_counts_as_a_resurrection_only_after_a_false_positive() {
    let restarts = "  - {at: 1s, rolling-restart: {nodes: all, every: 7s, down: 7s}}";
    let report = run("[{name: a, nodes: 24}]", "{}", restarts);
    let [_, false_positives, _, stale, _] = counts(&report);
    let back = report.metric("resurrections").count();
    assert!(
        (1..=false_positives + stale).contains(&back),
        "{back} of {false_positives} and {stale}"
    );
}

/// The nodes crashed much earlier and rejoined with the incarnation that was suspected then.
#[test]
fn a_partition_excuses_deaths_of_nodes_that_crashed_earlier() {
    let groups = "[{name: a, nodes: 12, config: {push_pull_interval: 10s}}]";
    let timeline = "  - {at: 1s, crash: [a-00, a-01, a-02, a-04]}
  - {at: 100s, join: [a-00, a-01, a-02, a-04]}
  - {at: 150s, for: 12s, partition: {nodes: [a-03, a-05]}}";
    let found @ [episodes, .., stale, _] = counts(&run(groups, "{}", timeline));
    assert!(episodes == 0 && stale > 0, "{found:?}");
}

#[test]
fn a_lasting_partition_prevents_convergence() {
    for partition in ["partition: {groups: [odd-0, rest]}", "block: {nodes: odd-0, protocol: both}"]
    {
        let report = run(GROUPS, "{}", &format!("  - {{at: 10s, {partition}}}"));
        assert_eq!(report.metric("convergence").median(), None, "{partition}");
        let report = run(GROUPS, "{}", &format!("  - {{at: 10s, for: 100ms, {partition}}}"));
        assert_eq!(report.metric("convergence").median(), Some(0), "{partition}");
    }
}

/// TCP fallback pings keep all nodes alive.
#[test]
fn blocked_udp_does_not_prevent_convergence() {
    let report = run(GROUPS, "{}", "  - {at: 10s, block: {nodes: odd-0, protocol: udp}}");
    report.assert("convergence", "max <= 0s");
    report.assert("partition_deaths", "count == 0");
}

#[test]
fn broadcasts_do_not_reset_convergence() {
    let timeline = "  - {at: 10s, crash: a-3}\n  - {at: 11s, every: 1s, broadcast: {nodes: a-1}}";
    let report = run(GROUPS, "{}", timeline);
    let [lists, crash] = ["convergence", "detection.all"].map(|name| report.metric(name));
    assert!(lists.min() > Some(1e9) && lists.sorted() == crash.sorted(), "{:?}", lists.sorted());
}

/// The nodes join the members that they lost, not the first members in the scenario, which are on
/// their own side.
#[test]
fn a_join_after_a_partition_contacts_the_other_side() {
    let groups = "[{name: a, nodes: 5}, {name: b, nodes: 5}]";
    let timeline = "  - {at: 10s, for: 60s, partition: {nodes: {group: a}}}
  - {at: 2m, join: {nodes: {group: a}}}
";
    run(groups, "{}", timeline).assert("heal", "max < 2m");
}

/// The second batch, one minute after the first, contains only the stopped spare.
#[test]
fn an_empty_rolling_restart_batch_does_not_reset_convergence() {
    let groups = "[{name: a, nodes: 5}, {name: spare, nodes: 1, start: stopped}]";
    let roll = "  - {at: 10s, rolling-restart: {nodes: all, parallel: 5, every: 1m, down: 2s}}";
    run(groups, "{}", roll).assert("convergence", "min > 0s");
}

/// The other nodes suspect the previous process. The new process learns this when it joins, after
/// 2ms.
#[test]
fn a_restart_has_not_reached_nodes_that_still_suspect_the_member() {
    let report = run(GROUPS, "{}", "  - {at: 10s, restart: {nodes: a-3, delay: 4s}}");
    report.assert("dissemination.t100", "min > 2ms");
    report.assert("dissemination.t100", "max < 2s");
}

/// The only processes that already know the restarted nodes stop at the same instant.
#[test]
fn restarting_all_nodes_records_no_dissemination_time() {
    for what in ["restart: all", "set-config: {nodes: all, config: {gossip_nodes: 2}}"] {
        let report = run(GROUPS, "{}", &format!("  - {{at: 10s, {what}}}"));
        assert_eq!(report.metric("dissemination.t100").count(), 0, "{what}");
    }
}

#[test]
fn a_crash_is_still_detected_when_the_process_is_back_under_a_new_name() {
    let timeline = "  - {at: 10s, crash: a-3}\n  - {at: 12s, restart: {nodes: a-3, name: new}}";
    let report = run(GROUPS, "{}", timeline);
    report.assert("missed", "count == 0");
    report.assert("detection.all", "max < 10s");
}

/// The other nodes detect the failure and mark the member dead a few seconds later.
#[test]
fn a_leave_interrupted_by_a_crash_eventually_reaches_all_nodes() {
    let timeline = "  - {at: 10s, leave: a-3}\n  - {at: 10.001s, crash: a-3}";
    let report = run(GROUPS, "{}", timeline);
    report.assert("dissemination.t100", "max < 1m");
    report.assert("missed", "count == 0");
}

#[test]
fn crashing_all_nodes_records_no_detection_time() {
    let report = run(GROUPS, "{}", "  - {at: 10s, crash: all}\n  - {at: 20s, restart: all}");
    assert_eq!(report.metric("detection.first").count(), 0);
}

/// No other member can read the node's packets. Regression test: the restart was once reported as
/// reaching all nodes instantly.
#[test]
fn a_restart_with_a_unique_label_records_no_dissemination_time() {
    let timeline = "  - {at: 10s, set-config: {nodes: a-3, config: {label: blue}}}";
    let report = run(GROUPS, "{}", timeline);
    assert_eq!(report.metric("dissemination.t100").count(), 0);
}

/// The partitions are one second apart, and no node reconnects in that second.
#[test]
fn a_heal_is_not_measured_across_the_next_partition() {
    let timeline = "  - {at: 10s, every: 26s, times: 2, for: 25s, partition: {nodes: node-1}}\n";
    let report = crate::serf_metrics::run("{preset: serf-lan, nodes: 6}", "2m", timeline);
    let heals: Vec<_> = report.metric("heal").samples().iter().map(|heal| heal.value).collect();
    assert!(heals.len() == 2 && heals[0].is_none() && heals[1].is_some(), "{heals:?}");
}

#[test]
fn a_crash_of_a_member_already_marked_dead_is_detected_instantly() {
    let frozen = "  - {at: 1s, for: 179s, pause: a-3}\n  - {at: 25s, crash: a-3}";
    let partition = "  - {at: 1s, partition: {groups: [a-3, rest]}}\n  - {at: 25s, crash: a-3}";
    for timeline in [frozen, partition] {
        let report = run(GROUPS, "{}", timeline);
        for metric in ["detection.suspect", "detection.first"] {
            report.assert(metric, "max == 0s");
        }
    }
}

#[test]
fn an_incident_records_its_subject_observers_and_duration() {
    let report = run(GROUPS, "{}", "  - {at: 20s, for: 30s, pause: a-3}");
    for run in &report.runs {
        let case = run.troubles.iter().find(|t| t.metric == "false_positives.episodes");
        let case = case.expect("an incident");
        assert_eq!((case.subject.as_str(), case.count), ("a-3", 5));
        assert!(!case.observers.contains(&case.subject) && case.observers.len() == 5);
        let (from, until) = (case.from / 1_000_000_000, case.until.expect("an end time"));
        assert!((22..50).contains(&from) && until > 50_000_000_000, "{case:?}");
        assert!(case.held <= 5 * (until - case.from) && case.held > until - case.from);
    }
}

#[test]
fn a_report_lists_events_that_never_occurred() {
    let timeline = "  - {at: 5s, pause: a-1}
  - {at: 10s, id: news, update: {nodes: a-0, meta_bytes: 9}}
  - {after: {event: news, known: all}, id: reboot, restart: {nodes: a-2}}
  - {after: {event: news, known: none}, crash: {nodes: a-3}}";
    let report = run(GROUPS, "{}", timeline);
    assert_eq!(report.runs[0].unlisted.absent, ["reboot"]);
    let text = report.render(Format::Text, &RenderOptions::default());
    assert!(text.contains("Did not complete reboot: the run ended first, or"), "{text}");
}

#[test]
fn an_incident_uses_the_observer_names_of_its_time() {
    let timeline = "  - {at: 5s, pause: a-1}\n  - {at: 10s, update: {nodes: a-0, meta_bytes: 9}}
  - {at: 20s, crash: a-0}\n  - {at: 30s, restart: {nodes: a-1, name: new}}";
    for run in &run(GROUPS, "{}", timeline).runs {
        let case = run.troubles.iter().find(|t| t.metric == "missed");
        assert_eq!(case.expect("an incident").observers, ["a-1"]);
    }
}

#[test]
fn a_node_that_stops_before_an_update_is_not_an_observer() {
    let report = run(GROUPS, "{}", "  - {at: 10s, crash: a-3}\n  - {at: 11s, crash: a-1}");
    for run in &report.runs {
        let observers = run.status_timelines[0].observers.iter().map(|(name, _)| name.as_str());
        let observers: Vec<&str> = observers.collect();
        assert!(observers.len() == 4 && !observers.contains(&"a-1"), "{observers:?}");
    }
}

#[test]
fn a_member_is_not_an_observer_of_its_own_name_conflict() {
    let report = run(GROUPS, "{}", "  - {at: 20s, restart: {nodes: a-3, address: new}}");
    for run in &report.runs {
        let case = run.troubles.iter().find(|t| t.metric == "name_conflicts");
        let case = case.expect("a name conflict");
        assert!(!case.observers.contains(&case.subject) && case.until.is_some(), "{case:?}");
    }
}

#[test]
fn a_name_conflict_ends_when_the_refused_process_stops() {
    let timeline = "  - {at: 20s, restart: {nodes: a-3, address: new}}\n  - {at: 21s, crash: a-3}";
    for run in &run(GROUPS, "{}", timeline).runs {
        let case = run.troubles.iter().find(|t| t.metric == "name_conflicts");
        assert_eq!(case.expect("a name conflict").until, Some(21_000_000_000));
    }
}

#[test]
fn a_partition_heals_even_if_another_starts_at_that_moment() {
    // The resumed member is the last to receive the update.
    let timeline = "  - {at: 10s, for: 10s, partition: odd-0}
  - {at: 10s, for: 10s, pause: a-2}
  - {at: 12s, id: change, update: {nodes: a-0, meta_bytes: 64}}
  - {after: {event: change, known: all}, for: 1s, partition: a-1}
";
    let report = run(GROUPS, "{}", timeline);
    assert_eq!(report.metric("heal").count(), 8, "two in each of four runs");
}
