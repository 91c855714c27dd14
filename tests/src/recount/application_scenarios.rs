//! Unconstrained random scenarios with an application on top of memberlist.

use proptest::{collection::vec, prelude::*, sample::select};
use wavetank::Scenario;

use super::random_scenarios::{
    ACTIONS, ANY_NODES, DURATION, FAILURES, LATEST, LATEST_FAILURE, RUNNING_NODES, entry, network,
};

/// An application in a scenario.
struct Application {
    preset: &'static str,
    /// Alternative settings. One is chosen at random.
    settings: &'static [&'static str],
    /// Events in every scenario. Together they exercise each metric.
    always: &'static [&'static str],
    /// Optional events that can occur at any time. `WHO` is a placeholder for a selector.
    sometimes: &'static [&'static str],
}

const APPLICATIONS: [Application; 4] = [
    Application {
        preset: "memberlist-lan",
        settings: &[
            "handling_time: 1s, handling_queue: 1, exchange_all: true, max_broadcasts: 3, broadcast_check_interval: 1s",
            "broadcast_mult: 1, pass_on: true, exchange_all: true, push_pull_interval: 10s, max_broadcasts: 2, broadcast_check_interval: 500ms, stream_above: 600, stream_queue: 1",
            "handling_time: 500ms, handling_queue: 2, broadcast_mult: 1, exchange_all: true, push_pull_interval: 10s, max_broadcasts: 1, broadcast_check_interval: 200ms",
        ],
        always: &[
            "{at: 2s, every: 5s, until: 70s, broadcast: {nodes: {pick: 1, repick: true}}}",
            "{at: 30s, every: 50ms, times: 40, broadcast: {nodes: {group: a}}}",
            "{at: 10s, every: 7s, until: 70s, send: {nodes: a-0, to: all, by: stream}}",
            "{at: 12s, every: 7s, until: 70s, send: {nodes: a-1, to: all}}",
            "{at: 45s, crash: {nodes: b-0, kind: host}}",
            "{at: 46s, send: {nodes: a-0, to: b-0, by: stream}}",
            "{at: 74990ms, broadcast: all}",
            "{at: 74990ms, send: {nodes: {group: a}, to: a-0}}",
        ],
        sometimes: &[
            "broadcast: {nodes: WHO}",
            "broadcast: {nodes: WHO, bytes: 900}",
            "send: {nodes: WHO, to: {group: a}}",
            "send: {nodes: WHO, to: a-0, by: stream, bytes: 5000}",
        ],
    },
    Application {
        preset: "alertmanager",
        settings: &[
            "group_wait: 3s, group_interval: 10s, peer_timeout: 500ms, settle_timeout: 5s",
            "group_wait: 5s, group_interval: 5s, peer_timeout: 2s, repeat_interval: 20s",
            "group_wait: 1s, group_interval: 20s, peer_timeout: 100ms, rejoin_interval: 2s",
        ],
        always: &[
            "{at: 2s, every: 3s, until: 70s, silence: {nodes: {pick: 1, repick: true}}}",
            "{at: 2010ms, every: 6s, until: 60s, alert: {groups: 3, silenced: true}}",
            "{at: 10s, for: 20s, alert: {groups: 20, over: 10s}}",
            "{at: 50s, receiver: {fails: 100%}}",
            "{at: 51s, alert: {groups: 3}}",
            "{at: 74990ms, silence: a-0}",
        ],
        sometimes: &[
            "silence: {nodes: WHO}",
            "silence: {nodes: WHO, bytes: 3000}",
            "alert: {groups: 5, alerts: 80}",
            "alert: {groups: 5, servers: 2, evaluation_interval: 10s}",
            "receiver: {takes: 3s, fails: 30%}",
        ],
    },
    Application {
        preset: "dskit",
        settings: &[
            "heartbeat_period: 5s, heartbeat_timeout: 6s, ha_pairs: 5, tokens: 64, max_concurrent_writes: 1",
            "heartbeat_period: 2s, heartbeat_timeout: 3s, left_ingesters_timeout: 20s, packet_dial_timeout: 500ms",
            "heartbeat_period: 5s, heartbeat_timeout: 8s, unregister: false, auto_forget: 20s, rejoin_all_interval: 10s",
        ],
        always: &[
            "{at: 2s, every: 3s, until: 70s, ring-change: {nodes: {pick: 1, repick: true}}}",
            "{at: 40s, crash: {nodes: b-0, kind: host}}",
            "{at: 50s, restart: {nodes: a-1, name: new}}",
            "{at: 74990ms, ring-change: all}",
        ],
        sometimes: &["ring-change: {nodes: WHO}", "forget: {nodes: WHO}"],
    },
    Application {
        preset: "docker-networkdb",
        settings: &[
            "bulk_sync_interval: 5s",
            "bulk_sync_interval: 20s, keep_failed: true",
            "stop_delay: 5s, managers: 1",
        ],
        always: &[
            "{at: 2s, every: 5s, until: 70s, start-container: {nodes: {pick: 1, repick: true}}}",
            "{at: 3s, every: 7s, times: 9, for: 6s, start-container: {nodes: {pick: 2, repick: true}, network: web}}",
            "{at: 10s, every: 9s, until: 70s, leave-network: {nodes: {pick: 1, repick: true}, network: web}}",
            "{at: 15s, every: 15s, times: 3, stop-container: {nodes: {pick: 1, repick: true}, how: killed}}",
            "{at: 20s, for: 20s, partition: {nodes: a-0}}",
            "{at: 74950ms, start-container: all}",
        ],
        sometimes: &[
            "start-container: {nodes: WHO}",
            "stop-container: {nodes: WHO}",
            "stop-container: {nodes: WHO, network: web, how: killed}",
            "join-network: {nodes: WHO, network: web}",
            "leave-network: {nodes: WHO, network: web}",
        ],
    },
];

/// Events that start group `c` as a separate cluster and later merge it with the first by mistake.
const SECOND_CLUSTER: [&str; 2] = [
    "{at: 4s, join: {nodes: {group: c}, via: [c-0]}}",
    "{at: 35s, join: {nodes: c-1, via: [a-0]}}",
];

/// Returns a strategy for scenarios with at least one fault. `number` cycles through the
/// applications, and every third scenario has two separate clusters.
pub fn application(number: usize) -> impl Strategy<Value = Scenario> {
    let Application { preset, settings, always, sometimes } =
        &APPLICATIONS[number % APPLICATIONS.len()];
    let (second_cluster, [first, second]) = if number.is_multiple_of(3) {
        (&SECOND_CLUSTER[..], [", labels: {service: first}", ", labels: {service: second}"])
    } else {
        (&[][..], ["", ""])
    };
    let cluster = (3_u32..=5, 1_u32..=3, select(vec!["converged", "converged", "joining"]));
    let own = (select(sometimes.to_vec()), 0..LATEST, select(&ANY_NODES[..]));
    let own =
        own.prop_map(|(what, at, who)| format!("{{at: {at}ms, {}}}", what.replace("WHO", who)));
    let failure = entry(FAILURES.to_vec(), &RUNNING_NODES, LATEST_FAILURE);
    let others = vec(entry(ACTIONS.to_vec(), &ANY_NODES, LATEST), 0..=3);
    let parts = (cluster, select(settings.to_vec()), network(), vec(own, 0..=5), failure, others);
    (parts, any::<u32>()).prop_map(move |((cluster, settings, network, own, failure, others), seed)| {
        let (a, b, start) = cluster;
        let join = if start == "joining" { "join: {via: [a-0], every: 300ms}, " } else { "" };
        let faults = others.into_iter().chain([failure]).map(|(_, entry)| entry);
        let always = always.iter().chain(second_cluster).map(|&entry| entry.to_owned());
        let timeline: Vec<_> = always.chain(own).chain(faults).collect();
        let timeline = timeline.join("\n  - ");
        let text = format!(
            "version: 1\nname: application\nseed: {seed}\nduration: {DURATION}ms\n\
             cluster: {{preset: {preset}, start: {start}, {join}groups: [{{name: a, nodes: {a}{first}}}, \
             {{name: b, nodes: {b}{first}}}, {{name: c, nodes: 2, start: stopped{second}}}], config: {{{settings}}}}}\n\
             network: {network}\ntimeline:\n  - {timeline}\n"
        );
        Scenario::raw("application", &text)
    })
}
