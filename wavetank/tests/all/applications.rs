//! End-to-end tests of the applications that run on top of memberlist.

use wavetank::ScenarioReport;

use crate::serf_metrics::run;

#[test]
fn a_ring_instance_keeps_its_id_when_its_node_is_renamed() {
    let restart = "  - {at: 20s, restart: {nodes: node-1, name: new}}\n";
    let report = run("{preset: dskit, nodes: 5}", "3m", restart);
    report.assert("ring.gone", "count == 0");
}

#[test]
fn a_running_instance_counts_as_unhealthy_once_per_period() {
    for (event, count) in [
        ("{at: 30s, partition: {nodes: node-3}}", 6),
        ("{at: 30s, for: 3m, pause: {nodes: node-3}}", 6),
        ("{at: 30s, clock: {nodes: node-3, offset: -2m}}", 3),
        ("{at: 30s, for: 2m, clock: {nodes: node-3, offset: 2m}}", 3),
        ("{at: 30s, crash: {nodes: node-3}}\n  - {at: 2m, forget: {nodes: node-3}}", 0),
        ("{at: 30s, clock: {nodes: node-3, offset: -2m}}\n  - {at: 3m, crash: node-0}", 3),
        ("{at: 30s, clock: {nodes: node-3, offset: -2m}}\n  - {at: 3m, restart: node-3}", 6),
        ("{at: 30s, clock: {nodes: node-3, offset: -2m}}\n  - {at: 3m, leave: node-0}", 3),
        ("{at: 30s, clock: {nodes: node-3, offset: -2m}}\n  - {at: 3m, leave: node-3}", 3),
    ] {
        let report = run("{preset: dskit, nodes: 4}", "5m", &format!("  - {event}\n"));
        report.assert("ring.unhealthy", &format!("count == {count}"));
    }
}

/// Each side of the partition sees the other as unhealthy after 1m and forgets it after 2m.
#[test]
fn an_auto_forgotten_instance_counts_as_unhealthy_first() {
    let cluster = "{preset: dskit, nodes: 4, config: {auto_forget: 2m}}";
    let report = run(cluster, "220s", "  - {at: 1m, partition: {nodes: node-3}}\n");
    report.assert("ring.unhealthy", "count == 6");
}

#[test]
fn an_instance_whose_clock_is_behind_is_unhealthy_for_all_others() {
    let clock = "  - {at: 30s, for: 90s, clock: {nodes: node-3, offset: -2m}}\n";
    let report = run("{preset: dskit, nodes: 4}", "3m", clock);
    report.assert("ring.unhealthy", "count == 3");
}

#[test]
fn a_forget_from_a_node_with_a_slow_clock_reaches_all_nodes() {
    let timeline = "  - {at: 10s, clock: {nodes: node-0, drift: -10ppm}}
  - {at: 20s, crash: {nodes: node-3}}
  - {at: 1m, forget: {nodes: node-3}}
";
    let report = run("{preset: dskit, nodes: 4}", "90s", timeline);
    report.assert("ring.missed", "count == 0");
}

#[test]
fn an_instance_is_in_the_ring_as_soon_as_it_has_joined() {
    let cluster =
        "{preset: dskit, groups: [{name: a, nodes: 3}, {name: b, nodes: 8, start: stopped}]}";
    // The heartbeat period is 15s.
    let timeline =
        "  - {at: 10s, join: {nodes: {group: b}}}\n  - {at: 12s, crash: {nodes: {group: b}}}\n";
    run(cluster, "13s", timeline).assert("ring.gone", "count == 8");
}

#[test]
fn forgetting_an_instance_twice_has_no_effect() {
    let timeline = "  - {at: 10s, crash: {nodes: node-3}}
  - {at: 20s, every: 10s, times: 3, forget: {nodes: node-3}}
";
    run("{preset: dskit, nodes: 4}", "1m", timeline).assert("ring.t100", "count == 1");
}

#[test]
fn after_known_does_not_wait_for_a_forget_that_changes_nothing() {
    let timeline = "  - {at: 10s, leave: {nodes: node-3}}
  - {at: 20s, id: none, forget: {nodes: node-3}}
  - {after: {event: none, known: all}, ring-change: {nodes: node-1}}
";
    run("{preset: dskit, nodes: 4}", "40s", timeline).assert("ring.t100", "count == 1");
}

#[test]
fn a_forget_is_issued_by_a_reachable_node_that_has_the_instance() {
    let forget = "  - {at: 50s, crash: {nodes: node-3}}\n  - {at: 1m, forget: {nodes: node-3}}\n";
    for trouble in ["pause", "partition"] {
        let timeline = format!("  - {{at: 40s, for: 40s, {trouble}: {{nodes: node-0}}}}\n{forget}");
        run("{preset: dskit, nodes: 6}", "90s", &timeline).assert("ring.t50", "max < 15s");
    }
    let two_rings = "{preset: dskit, start: empty, groups: [\
                     {name: a, nodes: 3, config: {label: a}}, \
                     {name: b, nodes: 3, config: {label: b}}]}";
    let timeline = "  - {at: 1s, join: {nodes: {group: a}, via: a-0}}
  - {at: 1s, join: {nodes: {group: b}, via: b-0}}
  - {at: 20s, crash: {nodes: b-2}}
  - {at: 40s, forget: {nodes: b-2}}
";
    run(two_rings, "1m", timeline).assert("ring.gone", "count == 0");
}

#[test]
fn zone_aware_routing_is_off_while_a_zone_has_no_bridge() {
    let cluster = "{preset: dskit, config: {zone_aware: true}, groups: [\
                   {name: a, nodes: 5, labels: {zone: a}}, {name: b, nodes: 5, labels: {zone: b}}, \
                   {name: bridge, nodes: 1, labels: {zone: a}, config: {bridge: true}}]}";
    let changes =
        "  - {at: 5s, every: 5s, until: 50s, ring-change: {nodes: {pick: 1, repick: true}}}\n";
    let report = run(cluster, "1m", changes);
    report.assert("ring.t100", "max < 3s");
}

#[test]
fn an_instance_restarted_during_a_partition_joins_afterward() {
    let timeline = "  - {at: 20s, for: 2m, partition: {nodes: node-3}}
  - {at: 1m, restart: {nodes: node-3}}
  - {at: 4m, ring-change: {nodes: node-3}}
";
    // The instance retries within a minute of its last attempt during the partition.
    run("{preset: dskit, nodes: 4}", "5m", timeline).assert("ring.missed", "count == 0");
    let once = "{preset: dskit, nodes: 4, config: {max_join_retries: 1}}";
    run(once, "5m", timeline).assert("ring.missed", "count == 3");
}

#[test]
fn the_last_ring_instance_leaves_without_waiting() {
    let timeline = "  - {at: 10s, leave: {nodes: node-0}}\n  - {at: 20s, leave: {nodes: node-1}}\n";
    let report = run("{preset: dskit, nodes: 2}", "40s", timeline);
    report.assert("leave.time", "count == 2");
    report.assert("leave.time", "max < 5s");
}

#[test]
fn a_ring_change_does_not_bring_back_a_leaving_instance() {
    let timeline =
        "  - {at: 20s, leave: {nodes: node-3}}\n  - {at: 20.3s, ring-change: {nodes: node-3}}\n";
    run("{preset: dskit, nodes: 4}", "40s", timeline).assert("ring.gone", "count == 0");
}

/// The ring update and the memberlist leave each take two gossip rounds.
#[test]
fn an_instance_that_does_not_unregister_still_announces_its_leave() {
    let cluster = "{preset: dskit, nodes: 4, config: {unregister: false}}";
    let report = run(cluster, "40s", "  - {at: 20s, leave: {nodes: node-3}}\n");
    report.assert("leave.time", "min > 500ms");
    report.assert("ring.gone", "count == 1");
}

#[test]
fn an_instance_that_left_is_removed_on_a_node_whose_clock_is_ahead() {
    let timeline = "  - {at: 10s, clock: {nodes: node-1, offset: 6m}}
  - {at: 30s, leave: {nodes: node-2}}
";
    run("{preset: dskit, nodes: 4}", "2m", timeline).assert("ring.gone", "count == 0");
}

#[test]
fn ha_tracker_entries_are_written_at_a_steady_rate_from_the_start() {
    let cluster = "{preset: dskit, nodes: 60, config: \
                   {ha_pairs: 5, heartbeat_period: 1h, tokens: 0, push_pull_interval: 0s}}";
    // Five entries of about 130 bytes per 15s, each sent eight times per node: 350 B/s.
    run(cluster, "15s", "").assert("bandwidth.node.gossip", "avg < 700");
}

/// Each of the three members joins the other two five times in the last 50s.
#[test]
fn live_config_changes_start_and_stop_ring_loops() {
    let cluster = "{preset: dskit, nodes: 3, config: {ha_pairs: 5, push_pull_interval: 0s}}";
    let live = "  - {at: 10s, set-config: {nodes: all, by: live, \
                config: {ha_pairs: 0, rejoin_all_interval: 10s}}}\n";
    run(cluster, "1m", live).assert("memberlist.tcp.connect", "count > 20");
}

#[test]
fn a_lone_bridge_syncs_with_two_members_per_round() {
    let cluster = "{preset: dskit, config: {zone_aware: true}, groups: [\
                   {name: a, nodes: 2, labels: {zone: a}}, \
                   {name: bridge, nodes: 1, labels: {zone: a}, config: {bridge: true}}, \
                   {name: b, nodes: 1, labels: {zone: b}, start: stopped}]}";
    // Ten rounds of 30s. In each, the bridge starts two syncs and each other member starts one.
    run(cluster, "5m", "").assert("memberlist.tcp.connect", "count == 40");
}

#[test]
fn tcp_user_messages_count_as_gossip_not_push_pull() {
    let cluster = "{nodes: 2, config: {push_pull_interval: 0s}}";
    let send = "  - {at: 1s, every: 1s, times: 5, send: {nodes: node-0, to: node-1, by: stream}}\n";
    let report = run(cluster, "10s", send);
    report.assert("memberlist.tcp.connect", "count == 0");
    report.assert("bandwidth.node.pushpull", "max < 1");
    // Five messages of at least 100 bytes in 10s.
    report.assert("bandwidth.node.gossip", "max > 50");
}

/// The process is paused before it has handled any of five messages. It finishes the first when it
/// resumes at 25.5s, and the last at 29.5s.
#[test]
fn a_paused_process_handles_no_messages() {
    let timeline = "  - {at: 10s, every: 1ms, times: 5, send: {nodes: node-0, to: node-1}}
  - {at: 10.5s, for: 15s, pause: {nodes: node-1}}
";
    let report = run("{nodes: 2, config: {handling_time: 1s}}", "40s", timeline);
    report.assert("direct.t100", "count == 5");
    report.assert("direct.t100", "min > 15s");
    report.assert("direct.t100", "max > 19s");
}

#[test]
fn a_large_broadcast_is_sent_even_with_a_zero_length_queue() {
    let cluster =
        "{preset: memberlist-lan, nodes: 3, config: {stream_above: 500, stream_queue: 0}}";
    let broadcasts =
        "  - {at: 10s, every: 100us, times: 2, broadcast: {nodes: node-0, bytes: 900}}\n";
    let report = run(cluster, "20s", broadcasts);
    report.assert("messages.dropped", "count == 1");
    report.assert("broadcast.missed", "count == 2");
}

#[test]
fn stopped_spares_do_not_hide_missed_notifications() {
    let cluster = "{preset: alertmanager, groups: [\
                   {name: a, nodes: 3}, {name: b, nodes: 60, start: stopped}]}";
    let timeline = "  - {at: 1s, receiver: {fails: 100%}}
  - {at: 10s, alert: {groups: 5}}
";
    run(cluster, "15m", timeline).assert("notifications.missed", "count == 5");
}

/// The resolved notification is sent five minutes after the first one.
#[test]
fn notification_time_counts_only_firing_alerts() {
    let alerts = "  - {at: 10s, for: 100s, alert: {groups: 2}}\n";
    let report = run("{preset: alertmanager, nodes: 3}", "10m", alerts);
    report.assert("notifications", "count == 4");
    report.assert("notifications.time", "count == 2");
    report.assert("notifications.time", "max == 30s");
}

/// The last of three peers notifies one minute after the alert: 30s plus two peer timeouts of 15s.
#[test]
fn a_notification_is_missed_once_the_last_peer_could_have_sent_it() {
    let timeline = "  - {at: 1s, crash: all}\n  - {at: 10s, alert: {groups: 2}}\n";
    let report = run("{preset: alertmanager, nodes: 3}", "2m", timeline);
    report.assert("notifications.missed", "count == 2");
}

#[test]
fn a_receiver_recovers_after_overlapping_faults() {
    let timeline = "  - {at: 10s, for: 20s, receiver: {fails: 100%}}
  - {at: 20s, for: 20s, receiver: {fails: 100%}}
  - {at: 32s, alert: {}}
  - {at: 50s, alert: {}}
";
    let report = run("{preset: alertmanager, nodes: 2, config: {group_wait: 1s}}", "70s", timeline);
    report.assert("notifications.time", "count == 2");
    report.assert("notifications.time", "min < 2s");
    report.assert("notifications.time", "max > 8s");
}

#[test]
fn a_notification_with_a_slow_response_still_counts_as_the_first() {
    let timeline = "  - {at: 10s, alert: {}}
  - {at: 35s, for: 10s, receiver: {takes: 20s}}
";
    let report = run("{preset: alertmanager, nodes: 3}", "2m", timeline);
    report.assert("notifications.time", "max < 31s");
    report.assert("notifications.duplicates", "count == 1");
}

#[test]
fn notification_fractions_never_exceed_100_percent() {
    for (fault, metric) in [
        ("takes: 40s", "notifications.duplicates"), // All three peers send it.
        ("fails: 100%", "notifications.missed"),
    ] {
        let timeline =
            format!("  - {{at: 1s, receiver: {{{fault}}}}}\n  - {{at: 10s, alert: {{}}}}\n");
        let report = run("{preset: alertmanager, nodes: 3}", "15m", &timeline);
        report.assert(metric, "share == 100%");
    }
}

#[test]
fn alertmanager_deadlines_use_the_settings_of_their_group() {
    let cluster =
        |config| format!("{{preset: alertmanager, groups: [{{name: a, nodes: 3, {config}}}]}}");
    let config =
        "config: {group_wait: 5s, group_interval: 5s, peer_timeout: 1s, repeat_interval: 10s}";
    let report = run(&cluster(config), "55s", "  - {at: 10s, alert: {}}\n");
    report.assert("notifications", "count == 3");
    report.assert("notifications.duplicates", "count == 0");

    let silences =
        "  - {at: 5s, every: 2s, until: 3m, silence: {nodes: {pick: 1, repick: true}}}\n";
    let report = run(&cluster("config: {gossip_interval: 10s}"), "200s", silences);
    report.assert("silences.late", "count == 0");
}

#[test]
fn alerts_resolved_before_the_first_flush_need_no_notification() {
    let timeline = "  - {at: 5s, receiver: {fails: 100%}}
  - {at: 10s, for: 4s, alert: {}}
  - {at: 20s, for: 6s, alert: {}}
";
    let config = "{group_wait: 5s, group_interval: 5s, peer_timeout: 1s}";
    let cluster = format!("{{preset: alertmanager, nodes: 3, config: {config}}}");
    let report = run(&cluster, "1m", timeline);
    report.assert("notifications.missed", "count == 1");
}

#[test]
fn a_notification_is_pending_until_prometheus_evaluates_its_rules() {
    let config = "{group_wait: 1s, group_interval: 10s, peer_timeout: 1s}";
    let cluster = format!("{{preset: alertmanager, nodes: 3, config: {config}}}");
    let alerts = "  - {at: 10s, alert: {evaluation_interval: 10h}}\n";
    let tally = run(&cluster, "1m", alerts).runs[0].expectations["notifications"];
    assert_eq!((tally.missed, tally.pending), (0, 1));
}

/// Alerts start at every even second of a minute, and the only Alertmanager waits 30s. A single
/// Prometheus server would add 30s on average, for a maximum of 90s.
#[test]
fn every_prometheus_server_sends_to_every_alertmanager() {
    let alerts =
        "  - {at: 1m, alert: {groups: 30, over: 7m, servers: 8, evaluation_interval: 1m}}\n";
    let report = run("{preset: alertmanager, nodes: 1}", "10m", alerts);
    report.assert("notifications.time", "avg < 40s");
    report.assert("notifications.time", "max < 50s");
}

/// Two Prometheus servers evaluate up to 10s apart. If each sends only to its own Alertmanager, the
/// second peer often gets the alert so early that it notifies while the first is still waiting for
/// its receiver.
#[test]
fn one_prometheus_per_alertmanager_causes_duplicate_notifications() {
    let cluster = "{preset: alertmanager, nodes: 2, config: {peer_timeout: 5s}}";
    for (paired, duplicates) in [(false, "count == 0"), (true, "count > 0")] {
        let mut timeline = "  - {at: 0s, receiver: {takes: 4s}}\n".to_owned();
        timeline += &format!(
            "  - {{at: 1m, alert: {{groups: 30, over: 1m, servers: 2, evaluation_interval: 10s, \
             paired: {paired}}}}}\n"
        );
        let text =
            format!("version: 1\nname: x\nduration: 4m\ncluster: {cluster}\ntimeline:\n{timeline}");
        let report = wavetank::Scenario::parse(&text)
            .expect("a scenario")
            .seeds(1..=10)
            .run()
            .expect("runs");
        report.assert("notifications.duplicates", duplicates);
        report.assert("notifications.missed", "count == 0");
    }
}

/// The broadcast rate exceeds packet capacity, so the queue grows without bound unless each
/// broadcast replaces the previous one.
#[test]
fn replacing_broadcasts_keep_one_queue_entry_per_node() {
    let cluster = "{nodes: 4, config: {pass_on: true}}";
    let timeline = |replaces| {
        format!(
            "  - {{at: 1s, every: 50ms, until: 20s, broadcast: {{nodes: all, bytes: 400, \
             replaces: {replaces}}}}}\n"
        )
    };
    run(cluster, "30s", &timeline(false)).assert("queue.broadcast.depth.max", "min > 100");
    let report = run(cluster, "30s", &timeline(true));
    report.assert("queue.broadcast.depth.max", "max <= 4");
    report.assert("broadcast.t50", "med < 1s");
}

#[test]
fn alerts_are_not_lost_when_all_alertmanagers_restart() {
    let timeline = "  - {at: 1m, for: 20m, alert: {}}
  - {at: 61s, rolling-restart: {nodes: all, every: 10s}}
";
    let report = run("{preset: alertmanager, nodes: 3}", "26m", timeline);
    // Prometheus resends the alert after one minute, and the group is flushed at 2m, 7m, ... 22m.
    report.assert("notifications", "count == 2");
    report.assert("notifications.time", "min == 60s");
    report.assert("notifications.time", "max == 60s");
}

#[test]
fn a_leaving_alertmanager_sends_no_notifications() {
    let timeline = "  - {at: 10s, alert: {}}
  - {at: 30s, leave: {nodes: node-0, stop_after: 1m}}
";
    let report = run("{preset: alertmanager, nodes: 3}", "2m", timeline);
    report.assert("notifications", "count == 1");
    report.assert("notifications.duplicates", "count == 0");
}

#[test]
fn an_alertmanager_tries_all_peers_before_it_notifies() {
    // Three peers time out after 10s each. The fourth has the silence.
    let timeline = "  - {at: 1s, silence: {nodes: node-0}}
  - {at: 5s, partition: {groups: [[node-0, node-1, node-2], rest]}}
  - {at: 10s, alert: {silenced: true}}
  - {at: 1m, restart: {nodes: node-5, name: new}}
";
    let report = run("{preset: alertmanager, nodes: 6}", "3m", timeline);
    report.assert("notifications.silenced", "count == 0");
}

#[test]
fn dns_discovery_finds_only_members_of_the_same_service() {
    for (other, meet) in [("", false), (", labels: {service: ring}", true)] {
        let groups = format!(
            "{{name: a, nodes: 1, labels: {{service: ring}}}}, {{name: b, nodes: 1{other}}}"
        );
        let cluster = format!("{{preset: dskit, start: empty, groups: [{groups}]}}");
        let report = run(&cluster, "10s", "  - {at: 1s, join: all}\n");
        assert_eq!(report.metric("packets.sent").count() > 0, meet, "{other}");
    }
}

#[test]
fn starting_a_container_does_not_wait_for_dead_members() {
    let timeline = "  - {at: 5s, join-network: {nodes: [node-5, node-6, node-7], network: web}}
  - {at: 5s, join-network: {nodes: [node-1, node-2, node-3], network: web}}
  - {at: 20s, crash: {nodes: [node-5, node-6, node-7], kind: host}}
  - {at: 21s, start-container: {nodes: node-0, network: web}}
";
    // The first dial times out after 10s. By then, memberlist has marked all three nodes dead.
    let report = run("{preset: docker-networkdb, nodes: 8}", "1m", timeline);
    report.assert("endpoints.t100", "max < 12s");
}

/// Ten nodes sync within five minutes, so about two sync in the first minute. Each sync is a
/// 61-byte message and a reply.
#[test]
fn bulk_syncs_are_spread_over_their_whole_interval() {
    let cluster = "{preset: docker-networkdb, nodes: 10, config: {bulk_sync_interval: 5m}}";
    run(cluster, "1m", "").assert("bulk_sync.bytes", "count < 600");
}

#[test]
fn compression_does_not_inflate_bulk_syncs() {
    let cluster =
        "{preset: docker-networkdb, nodes: 2, config: {push_pull_interval: 0s, managers: 0}}";
    let start = "  - {at: 1s, every: 100ms, times: 20, start-container: {nodes: node-0}}\n";
    let report = run(cluster, "70s", start);
    // Both nodes sync with each other twice: eight messages with 20 containers of 462 bytes.
    report.assert("bulk_sync.bytes", "count > 74000");
    report.assert("stream.bytes.sent", "count < 76000");
}

#[test]
fn each_stop_container_stops_one_container_even_if_it_is_pending() {
    let two_at_once = "  - {at: 20s, start-container: {nodes: node-0}}
  - {at: 20s, start-container: {nodes: node-0}}
  - {at: 30s, stop-container: {nodes: node-0}}
  - {at: 30s, stop-container: {nodes: node-0}}
";
    // The container waits 10s for node-3 before it starts.
    let before_its_start = "  - {at: 5s, join-network: {nodes: [node-1, node-3], network: web}}
  - {at: 20s, crash: {nodes: node-3, kind: host}}
  - {at: 21s, start-container: {nodes: node-0, network: web}}
  - {at: 22s, stop-container: {nodes: node-0, network: web}}
";
    for stops in [two_at_once, before_its_start] {
        let timeline = format!("{stops}  - {{at: 50s, crash: {{nodes: node-0, kind: host}}}}\n");
        let report = run("{preset: docker-networkdb, nodes: 4}", "1m", &timeline);
        report.assert("endpoints.stale", "count == 0");
    }
}

/// Runs a swarm with `keep_failed` in which one node is partitioned for a long time.
fn long_partition(duration: &str, length: &str, meanwhile: &str) -> ScenarioReport {
    let settings = "{keep_failed: true, probe_interval: 5s}";
    let timeline = format!(
        "  - {{at: 5s, start-container: {{nodes: all}}}}\n  \
           - {{at: 1m, partition: {{nodes: node-2}}, for: {length}}}\n  - {meanwhile}\n"
    );
    run(&format!("{{preset: docker-networkdb, nodes: 3, config: {settings}}}"), duration, &timeline)
}

#[test]
fn a_container_stopped_during_a_short_partition_is_removed_on_heal() {
    let timeline = "  - {at: 5s, start-container: {nodes: node-3}}
  - {at: 20s, for: 1m, partition: {nodes: node-3}}
  - {at: 50s, stop-container: {nodes: node-3}}
";
    let config = "{keep_failed: true, bulk_sync_interval: 10m}";
    let cluster = format!("{{preset: docker-networkdb, nodes: 4, config: {config}}}");
    // The endpoint is stale until the node is marked dead, and again briefly when it returns.
    run(&cluster, "4m", timeline).assert("endpoints.stale.time", "max < 40s");
}

/// A node that rejoins a resumed node gets its containers immediately, without a periodic sync. The
/// paused node is marked dead after about 6s.
#[test]
fn containers_return_to_dns_as_soon_as_their_node_resumes() {
    let timeline = "  - {at: 5s, start-container: {nodes: all}}
  - {at: 20s, for: 40s, pause: {nodes: node-2}}
";
    let cluster = "{preset: docker-networkdb, nodes: 3, config: {bulk_sync_interval: 0s}}";
    run(cluster, "2m", timeline).assert("endpoints.lost.time", "max < 36s");
}

#[test]
fn a_node_rejoins_its_networks_after_a_day_long_partition() {
    let report = long_partition("25h6m", "25h", "{at: 25h5m, start-container: {nodes: node-0}}");
    report.assert("endpoints.lost.time", "max < 2m");
    report.assert("endpoints.t100", "max < 2s");
}

#[test]
fn a_container_stopped_during_a_long_partition_does_not_come_back() {
    let report = long_partition("1h", "50m", "{at: 2m, stop-container: {nodes: node-2}}");
    report.assert("endpoints.stale.time", "max < 5m");
}
