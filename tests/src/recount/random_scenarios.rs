//! Unconstrained random scenarios with at least one fault.
//!
//! Unlike `wavetank::strategies`, these do not guarantee that faults end in time. Events can repeat
//! and overlap, partitions can last until the end, links can drop everything and clusters can start
//! empty. Use them for properties that must be true of every run.

use proptest::{collection::vec, prelude::*, sample::select};
use wavetank::Scenario;

/// Simulated time, in milliseconds.
pub(super) const DURATION: u32 = 75_000;
/// Latest time of an event, in milliseconds.
pub(super) const LATEST: u32 = 60_000;

/// Latest time of the failure that every scenario has, in milliseconds.
pub(super) const LATEST_FAILURE: u32 = 40_000;

/// Selectors for nodes that are running, unless another event has stopped them.
pub(super) const RUNNING_NODES: [&str; 5] =
    ["{pick: 1}", "{group: b}", "a-0", "[a-1, b-0]", "{group: a, pick: 1}"];

/// Selectors for any nodes, including stopped ones.
pub(super) const ANY_NODES: [&str; 10] = [
    "{pick: 1}",
    "{pick: 1, repick: true}",
    "{pick: 2}",
    "{pick: 30%, repick: true}",
    "{group: a, pick: 1}",
    "{group: b}",
    "{group: c}",
    "a-0",
    "[a-1, b-0]",
    "all",
];

/// Actions that cause a fault in any cluster.
pub(super) const FAILURES: [&str; 5] = ["crash", "host", "restart", "pause", "loss"];

/// Actions that apply to any cluster.
pub(super) const ACTIONS: [&str; 23] = [
    "crash",
    "host",
    "restart",
    "restart",
    "rolling-restart",
    "join",
    "join",
    "leave",
    "scale",
    "update",
    "set-config",
    "pause",
    "slow",
    "clock",
    "delay",
    "loss",
    "duplicate",
    "reorder",
    "corrupt",
    "bandwidth",
    "partition",
    "partition",
    "block",
];

/// Actions that require Serf.
const SERF_ACTIONS: [&str; 12] = [
    "user-event",
    "user-event",
    "query",
    "query",
    "query",
    "query",
    "set-tags",
    "force-leave",
    "force-leave",
    "force-leave",
    "rotate-key",
    "rotate-key",
];

/// Random draws for an event's parameters.
#[derive(Clone, Debug)]
struct Draws {
    at: u32,
    lasts: u32,
    who: String,
    whom: String,
    /// A value from 1 to 40, from which all other numbers are derived.
    n: u32,
    /// For choices between two values.
    flips: [bool; 3],
    /// Selects whether the event ends, which paths it affects, and how it repeats.
    how: (u32, u32),
}

/// Returns a strategy for single-seed scenarios with arbitrary actions and at least one fault.
/// Clusters have 4 to 13 nodes, with or without Serf, on reliable or unreliable links.
pub fn random_scenario() -> impl Strategy<Value = Scenario> {
    prop_oneof![2 => Just(true), 1 => Just(false)].prop_flat_map(|serf| {
        let actions =
            if serf {
[&ACTIONS[..], &SERF_ACTIONS, &SERF_ACTIONS].concat()
} else {
ACTIONS.into()
};
        let failure = entry(FAILURES.to_vec(), &RUNNING_NODES, LATEST_FAILURE);
        let others = vec(entry(actions, &ANY_NODES, LATEST), 1..=7);
        let parts = (cluster(serf), network(), failure, others, any::<u32>());
        parts.prop_map(|(cluster, network, failure, mut entries, seed)| {
            entries.push(failure);
            if cluster.contains("start: empty") {
                entries
                    .push((300, "{at: 300ms, join: {nodes: [{group: a}, {group: b}]}}".to_owned()));
            }
            entries.sort();
            let timeline: Vec<_> = entries.into_iter().map(|(_, entry)| entry).collect();
            let timeline = timeline.join("\n  - ");
            let text = format!(
                "version: 1\nname: anything\nseed: {seed}\nduration: {DURATION}ms\ncluster: {cluster}\n\
                 network: {network}\ntimeline:\n  - {timeline}\n"
            );
            Scenario::raw("anything", &text)
        })
    })
}

/// Generates a cluster with short timers, two running groups and one stopped group.
fn cluster(serf: bool) -> impl Strategy<Value = String> {
    let presets: &[&str] = if serf {
        &["serf-local", "serf-lan", "consul-dev"]
    } else {
        &["memberlist-local", "memberlist-lan"]
    };
    let start = select(vec!["converged", "converged", "converged", "joining", "empty"]);
    let timers = (
        select(vec![100_u32, 200]),
        1_u32..=4,
        2_u32..=4,
        select(vec![500_u32, 1000]),
        0_u32..=3,
        select(vec![1_u32, 3, 1024]),
    );
    let labels = select(vec![
        ["{zone: east}", "{zone: west}", "{zone: east}"],
        ["{zone: east}", "{zone: west}", "{rack: r1}"],
        ["{rack: r1}", "{rack: r2}", "{rack: r1}"],
    ]);
    let parts = (select(presets.to_vec()), (2_u32..=7, 1_u32..=4), start, timers, labels);
    (parts, any::<[bool; 4]>()).prop_map(move |((preset, (a, b), start, timers, labels), flips)| {
        let (gossip, fanout, suspicion, probe, checks, handoff) = timers;
        let pick = |flip: bool, yes: &'static str, no: &'static str| if flip { yes } else { no };
        let join = if start == "joining" { "join: {via: [a-0], every: 300ms}, " } else { "" };
        let of_serf = if serf {
            format!(
                ", snapshot: true, reconnect_interval: 4s, reap_interval: 5s, queue_check_interval: 3s, \
                 reconnect_timeout: {}, tombstone_timeout: {}, max_queue_depth: {}, flap_timeout: {}",
                pick(flips[0], "24h", "15s"),
                pick(flips[0], "24h", "10s"),
                pick(flips[1], "4096", "1"),
                pick(flips[2], "60s", "12s"),
            )
        } else {
            String::new()
        };
        let tags = if serf { ", tags: {role: web}" } else { "" };
        // Occasionally, one group has a different label and drops the other groups' packets.
        let odd = pick(flips == [true; 4], ", config: {label: blue}", "");
        format!(
            "{{preset: {preset}, start: {start}, {join}encryption: v1, groups: [\
             {{name: a, nodes: {a}, labels: {}{tags}}}, {{name: b, nodes: {b}, labels: {}{odd}}}, \
             {{name: c, nodes: 2, labels: {}, start: stopped}}], \
             config: {{gossip_interval: {gossip}ms, gossip_nodes: {fanout}, suspicion_mult: {suspicion}, \
             probe_interval: {probe}ms, probe_timeout: {}ms, indirect_checks: {checks}, \
             push_pull_interval: {}, disable_tcp_pings: {}, handoff_queue_depth: {handoff}{of_serf}}}}}",
            labels[0],
            labels[1],
            labels[2],
            probe / 2,
            pick(flips[3], "5s", "20s"),
            flips[2],
        )
    })
}

/// Generates a network that is reliable, lossy, or drops everything in one direction.
pub(super) fn network() -> impl Strategy<Value = String> {
    let links = select(vec![
        "",
        "",
        "",
        ", links: [{between: [{group: a}, {group: b}], latency: 20ms}]",
        ", links: [{between: [a-0, {group: b}], loss: 100%}]",
        ", links: [{from: a-1, to: all, loss: 100%}]",
        ", links: [{between: [{group: b}, {group: b}], loss: 30%, duplicate: 10%}]",
    ]);
    let loss = prop_oneof![3 => Just(0_u32), 1 => 1_u32..=10, 1 => 20_u32..=40];
    (100_u32..20_000, loss, links).prop_map(|(latency, loss, links)| {
        format!("{{latency: {latency}us, loss: {loss}%{links}}}")
    })
}

/// Generates an event with one of these actions and selectors, before `latest`.
pub(super) fn entry(
    actions: Vec<&'static str>,
    whom: &'static [&'static str],
    latest: u32,
) -> impl Strategy<Value = (u32, String)> {
    let who = move || select(whom);
    // Rounded times make simultaneous events likely.
    let at = prop_oneof![2 => 0..latest, 1 => (0..latest / 5000).prop_map(|n| n * 5000)];
    let lasts = prop_oneof![3 => 1_000_u32..20_000, 1 => 50_u32..1_000];
    let how = (0_u32..=3, 0_u32..=5);
    (select(actions), at, lasts, who(), who(), 1_u32..=40, any::<[bool; 3]>(), how).prop_map(
        |(action, at, lasts, who, whom, n, flips, how)| {
            let (who, whom) = (who.to_owned(), whom.to_owned());
            (at, write(action, &Draws { at, lasts, who, whom, n, flips, how }))
        },
    )
}

/// Formats an event in scenario syntax.
fn write(action: &str, draws: &Draws) -> String {
    let Draws { at, lasts, who, whom, n, flips, how } = draws;
    let (n, lasts) = (*n, *lasts);
    let repeats = match how.1 {
        0 => format!(", every: {}ms, times: 3", 500 + lasts / 2),
        1 => format!(", every: {{mean: {}ms}}, times: 4", 200 + lasts / 2),
        _ => String::new(),
    };
    let during = if how.0 == 0 { String::new() } else { format!(", for: {lasts}ms") };
    let pick = |flip: bool, yes: &'static str, no: &'static str| if flip { yes } else { no };
    let scope = match how.0 {
        0 => String::new(),
        1 => format!(", nodes: {}", fixed_selector(who)),
        2 => format!(", between: [{}, {}]", fixed_selector(who), fixed_selector(whom)),
        _ => format!(", from: {}", fixed_selector(who)),
    };
    let at_once = |what: String| format!("{{at: {at}ms{repeats}, {what}}}");
    let condition = |what: String| format!("{{at: {at}ms{repeats}{during}, {what}}}");
    let restart_options = format!(
        "name: {}, address: {}, incarnation: {}",
        pick(flips[0] && n % 3 == 0, "new", "same"),
        pick(flips[1], "new", "same"),
        pick(flips[2], "kept", "lost"),
    );
    match action {
        "crash" => at_once(format!("crash: {{nodes: {who}}}")),
        "host" => at_once(format!("crash: {{nodes: {who}, kind: host}}")),
        "restart" => at_once(format!(
            "restart: {{nodes: {who}, delay: {}ms, {restart_options}}}",
            lasts * (n % 3)
        )),
        "rolling-restart" => at_once(format!(
            "rolling-restart: {{nodes: {who}, every: {}ms, parallel: {}, down: {}ms, leave: {}, {restart_options}}}",
            lasts / 4 + 1,
            n % 3 + 1,
            lasts / 3,
            flips[0],
        )),
        "join" if n > 36 => {
            at_once(format!("join: {{nodes: c-0, name_of: {}}}", pick(flips[0], "a-0", "b-0")))
        }
        "join" => {
            at_once(format!("join: {{nodes: {}}}", pick(flips[0], "{group: c}", "{pick: 1}")))
        }
        "leave" => at_once(format!(
            "leave: {{nodes: {who}, timeout: {}ms, stop_after: {}ms}}",
            lasts / 2,
            n * 50
        )),
        "scale" => {
            at_once(format!("scale: {{group: {}, to: {}}}", pick(flips[0], "a", "c"), n % 3))
        }
        "update" => at_once(format!("update: {{nodes: {who}, meta_bytes: {}}}", 4 + n * 4)),
        "set-config" => at_once(format!(
            "set-config: {{nodes: {who}, config: {{gossip_nodes: {}, probe_timeout: {}ms}}, by: {}}}",
            n % 4 + 1,
            n * 20,
            pick(flips[0], "live", "restart"),
        )),
        "pause" => condition(format!("pause: {{nodes: {who}}}")),
        "slow" => condition(format!("slow: {{nodes: {who}, service: {n}ms}}")),
        "clock" => condition(format!("clock: {{nodes: {who}, drift: {}%}}", i64::from(n) - 20)),
        "delay" => condition(format!("delay: {{latency: {}ms, jitter: {n}ms{scope}}}", n * 10)),
        "loss" => condition(format!(
            "loss: {{probability: {}%{scope}}}",
            if flips[0] { 100 } else { n * 2 }
        )),
        "duplicate" => condition(format!("duplicate: {{probability: {n}%{scope}}}")),
        "reorder" => condition(format!("reorder: {{probability: {n}%{scope}}}")),
        "corrupt" => condition(format!(
            "corrupt: {{probability: {}%{scope}}}",
            if flips[0] { 100 } else { n }
        )),
        "bandwidth" => {
            condition(format!("bandwidth: {{rate: {}kbit, limit: {}B{scope}}}", n, 500 + n * 50))
        }
        "partition" => {
            let others = if flips[0] { "rest" } else { "{group: b, pick: 1}" };
            condition(format!(
                "partition: {{groups: [{}, {others}], direction: {}, streams: {}}}",
                fixed_selector(who),
                ["both", "both", "to", "from"][n as usize % 4],
                pick(flips[1], "open", "blocked"),
            ))
        }
        "block" => condition(format!(
            "block: {{nodes: {who}, protocol: {}, direction: {}, refused: {}}}",
            ["udp", "udp", "tcp", "both"][n as usize % 4],
            ["both", "in", "out"][n as usize % 3],
            flips[0] && n % 4 < 2 && n % 3 == 0,
        )),
        "user-event" => at_once(format!(
            "user-event: {{nodes: {who}, name: deploy, payload_bytes: {}, coalesce: {}}}",
            n * 10,
            flips[0]
        )),
        "query" => at_once(format!(
            "query: {{nodes: {who}, name: load, ack: {}, relay_factor: {}, timeout: {}, \
             filters: {{tags: {{role: \"{}\"}}}}, answer: {{payload: ok, after: {}ms}}}}",
            !flips[0],
            n % 5,
            ["100ms", "300ms", "5s"][n as usize % 3],
            pick(flips[2], "", "web"),
            n * 5,
        )),
        "set-tags" => at_once(format!(
            "set-tags: {{nodes: {who}, tags: {{role: {}}}}}",
            pick(flips[0], "web", "db")
        )),
        "force-leave" => at_once(format!("force-leave: {{nodes: {who}, prune: {}}}", flips[0])),
        _ => at_once(format!(
            "rotate-key: {{nodes: {{pick: 1}}, key: {}, operation: {}}}",
            n % 3,
            ["rotate", "install", "use", "remove"][n as usize % 4],
        )),
    }
}

/// Returns a selector for one side of a path or partition. It picks only once, and leaves nodes for
/// the other side.
fn fixed_selector(who: &str) -> String {
    who.replace(", repick: true", "").replace("all", "{group: a}")
}
