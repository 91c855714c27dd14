//! Unconstrained random scenarios with Consul servers, services and locks.

use proptest::{collection::vec, prelude::*, sample::select};
use wavetank::Scenario;

use super::random_scenarios::{ACTIONS, ANY_NODES, DURATION, FAILURES, LATEST, entry, network};

/// Alternative checks of the service `web`.
const CHECKS: [&str; 4] = [
    "{interval: 2s, timeout: 3s}",
    "{interval: 1s, timeout: 1s, failures_before_critical: 3, success_before_passing: 2}",
    "{ttl: 4s}",
    "{interval: 1s, timeout: 1s, deregister_critical_service_after: 1m}",
];

const DNS: [&str; 4] = [
    "interval: 400ms",
    "interval: 400ms, allow_stale: false",
    "interval: 300ms, ttl: 3s, only_passing: true",
    "interval: 700ms, allow_stale: false, nodes: [a-0, b-1, c-0]",
];

const LOCKS: [&str; 4] = [
    "ttl: 10s, lock_delay: 1s, retry_interval: 1s, restart_delay: 1s",
    "ttl: 0s, lock_delay: 0s, retry_interval: 1s, restart_delay: 1s, monitor_retries: 0",
    "ttl: 0s, lock_delay: 2s, retry_interval: 1s, restart_delay: 2s, checks: web",
    "preset: patroni, ttl: 10s, renew_interval: 2s, renew_timeout: 5s, serf_health: false",
];

/// Actions on services and locks. `WHO` is a placeholder for a selector of `web` instances.
const CONSUL_ACTIONS: [&str; 14] = [
    "fail-service: {service: web, nodes: WHO}",
    "fail-service: {service: web, nodes: WHO, mode: hang}",
    "fail-service: {service: web, nodes: WHO, mode: warn}",
    "fail-service: {service: web, nodes: WHO, mode: maintenance}",
    "fail-service: {service: db, nodes: b-0}",
    "flap-service: {service: web, nodes: WHO, down: 4s, up: 1500ms}",
    "deregister-service: {service: web, nodes: WHO}",
    "deregister-service: {service: db, nodes: [a-1, b-0]}",
    "release-lock: {lock: job}",
    "release-lock: {lock: job, mode: kill}",
    "contend: {lock: job, nodes: WHO}",
    "partition: {nodes: holder}",
    "pause: holder",
    "partition: {nodes: leader}",
];

/// Faults that make the rare outcomes likely. Each scenario has one.
const OUTAGES: [&str; 4] = [
    "for: 25s, partition: {nodes: holder}",
    "for: 15s, pause: [a-0, a-1]",
    "crash: {nodes: [a-1, a-2, b-0], kind: host}",
    "for: 40s, block: {nodes: holder, protocol: udp}",
];

/// Returns a strategy for scenarios in which group `a` runs the servers.
pub fn consul() -> impl Strategy<Value = Scenario> {
    let who = select(&["b-0", "b-2", "{group: b, pick: 2}", "{group: b}"][..]);
    // Rounded times make simultaneous events likely.
    let own = (select(&CONSUL_ACTIONS[..]), who, 0..LATEST / 2500, 0..=12_u32).prop_map(
        |(what, who, at, n)| {
            let lasts = if n == 0 { String::new() } else { format!("for: {}ms, ", 2500 * n) };
            format!("{{at: {}ms, {lasts}{}}}", 2500 * at, what.replace("WHO", who))
        },
    );
    let others = vec(entry([&FAILURES[..], &ACTIONS].concat(), &ANY_NODES, LATEST), 0..=3);
    let timeline = (vec(own, 2..=5), others, select(&OUTAGES[..]), 3..30_u32);
    let start =
        select(&["converged", "converged", "joining, join: {via: [a-0], every: 300ms}"][..]);
    let settings = (start, select(&CHECKS[..]), select(&DNS[..]), select(&LOCKS[..]));
    (settings, network(), timeline, any::<u32>()).prop_map(|(settings, network, timeline, seed)| {
        let ((start, check, dns, lock), (mut events, others, outage, at)) = (settings, timeline);
        events.extend(others.into_iter().map(|(_, entry)| entry));
        events.push(format!("{{at: {at}s, {outage}}}"));
        let timeline = events.join("\n  - ");
        let text = format!(
            "version: 1\nname: consul\nseed: {seed}\nduration: {DURATION}ms\n\
             cluster: {{preset: consul-lan, consul: {{servers: a, writers: 0, raft_multiplier: 1}}, \
             start: {start}, groups: [{{name: a, nodes: 3}}, {{name: b, nodes: 3}}, \
             {{name: c, nodes: 2, start: stopped}}], config: {{suspicion_mult: 2}}}}\n\
             services: {{web: {{nodes: {{group: [b, c]}}, check: {check}}}, db: {{nodes: [a-1, b-0]}}}}\n\
             dns: {{{dns}}}\nlocks: {{job: {{nodes: [b-0, b-1], {lock}}}}}\n\
             network: {network}\ntimeline:\n  - {timeline}\n"
        );
        Scenario::raw("consul", &text)
    })
}
