//! Reads `services`, `dns` and `locks`: what applications register with Consul and ask of it.

use std::{collections::BTreeMap, sync::Arc};

use wavetank_applications::consul::{Check, Definitions, Lock, Product, Service, ServiceId};
use wavetank_protocol::{
    Nanos,
    time::{HOUR, MILLISECOND, MINUTE, SECOND},
};
use wavetank_sim_core::plan::{Applications, Cluster, SlotSet};

use super::selector::SelectorScope;
use crate::{
    keys::{DURATION, FIXED_SELECTOR, Key, Keys, ValueType, keys},
    read::{Duration, Fields, Value},
    resolved::ResolvedValue,
    units::write_duration,
};

/// The maximum number of services, and of locks.
const MAX_DEFINITIONS: usize = 1000;

pub(crate) const SERVICE: &[Key] = keys! {
    "nodes" required "clients": FIXED_SELECTOR, "Nodes that run an instance.";
    "port" default "80": ValueType::Number(0, 65_535), "Port in SRV records.";
    "check" otherwise "only `serfHealth`": ValueType::Map(&[CHECK]), "Health check, with either `interval` or `ttl`.";
    "dns_ttl" otherwise "`dns.ttl`": DURATION, "Time for which resolvers cache this service's answers.";
};

pub(crate) const CHECK: &[Key] = keys! {
    "interval": DURATION, "Pause between two probes of an HTTP, TCP, gRPC or script check. At least `1s`.";
    "timeout" default "10s": DURATION, "Time for which a probe waits for a hung service.";
    "failures_before_critical" default "0": ValueType::Number(0, 1000), "Consecutive failures that make the check critical. 0 acts as 1.";
    "success_before_passing" default "0": ValueType::Number(0, 1000), "Consecutive successes that make the check pass. 0 acts as 1.";
    "ttl": DURATION, "Time without a report from the service after which the check is critical.";
    "heartbeat" otherwise "half of `ttl`": DURATION, "Time between two reports of the service.";
    "deregister_critical_service_after" otherwise "never": DURATION, "Time after which the agent deregisters a critical instance. At least `1m`.";
};

pub(crate) const DNS: &[Key] = keys! {
    "allow_stale" otherwise "`true` since Consul 0.7": ValueType::Flag, "Whether any server may answer a query, and not only the leader.";
    "only_passing" default "false": ValueType::Flag, "Whether answers omit instances with a warning.";
    "ttl" default "0s": DURATION, "Time for which resolvers cache an answer (`service_ttl`).";
    "nodes" otherwise "3 probes per datacenter": FIXED_SELECTOR, "Nodes whose applications query DNS. Unlike the default probes, their failed queries make the agent switch to another server.";
    "interval" default "100ms": DURATION, "Time between two queries of a node for each service.";
};

pub(crate) const LOCK: &[Key] = keys! {
    "nodes" otherwise "none": FIXED_SELECTOR, "Nodes that contend from the start. The one that comes first in the cluster becomes the first holder.";
    "preset": ValueType::Word(&["consul-lock", "vault", "patroni"]), "Program whose settings are the defaults for the other keys.";
    "ttl" otherwise "`15s`": DURATION, "TTL of the session, which the leader counts twice. `0s` disables it.";
    "lock_delay" otherwise "`15s`; Patroni: `0s`": DURATION, "Time after a session ends in which the lock cannot be acquired. At most `1m`.";
    "serf_health" default "true": ValueType::Flag, "Whether the session ends when the node's `serfHealth` is critical.";
    "checks" otherwise "none": ValueType::Definition("names"), "Services on the same node whose checks end the session when they are critical.";
    "renew_interval" otherwise "half of `ttl`; Patroni: `10s`": DURATION, "Time between two renewals of the session.";
    "renew_timeout" otherwise "`0s`; Patroni: `20s`": DURATION, "Time without a successful renewal after which the holder stops. `0s` disables it.";
    "watch" otherwise "`true`; Patroni: `false`": ValueType::Flag, "Whether the holder watches the key with a blocking query. Otherwise, it learns of a loss when it renews.";
    "monitor_retries" otherwise "3; Vault: 5": ValueType::Number(0, 1000), "Consecutive failed watches that the holder tolerates (`-monitor-retry`).";
    "monitor_retry_time" otherwise "`1s`; Vault: `2s`": DURATION, "Pause after a failed watch.";
    "retry_interval" otherwise "`5s`": DURATION, "Pause after the free lock could not be acquired, as in a lock-delay.";
    "restart_delay" otherwise "`5s`; Vault and Patroni: `10s`": DURATION, "Pause after an error or a loss, before the process contends again.";
};

/// Reads the three sections and adds them to the cluster's servers.
pub(super) fn read(fields: &mut Fields<'_>, cluster: &mut Option<Cluster>) {
    let scope = SelectorScope::new(cluster.as_ref(), BTreeMap::new());
    let servers = scope.cluster.and_then(|cluster| cluster.servers.as_ref());
    let consul = servers.filter(|servers| servers.config.product == Product::Consul);
    for key in ["services", "dns", "locks"] {
        if fields.has(key) && scope.cluster.is_some() && consul.is_none() {
            let help = "use `preset: consul-lan` and add `consul: {servers: 3}` to `cluster`";
            return fields.at_key(key).error(format!("`{key}` requires Consul servers"), help);
        }
    }
    let (mut definitions, mut resolvers, mut dns_ttl) = (Definitions::default(), None, 0);
    if fields.has("services") {
        fields.map("dns", |fields| {
            let is_default = consul.is_none_or(|servers| !servers.config.legacy_peers);
            definitions.allow_stale = fields.or_value("allow_stale", is_default);
            definitions.only_passing = fields.or_default("only_passing");
            dns_ttl = fields.or_default::<Duration>("ttl").0;
            resolvers = fields.read("nodes", |value| scope.read_fixed(value));
            definitions.query_interval = pause(fields, "interval", 100 * MILLISECOND);
        });
    } else if fields.has("dns") {
        let help = "add a service, such as `services: {web: {nodes: clients}}`";
        fields.at_key("dns").error("`dns` requires `services`", help);
    }
    let instances;
    (definitions.services, instances) = named(fields, "services", &[SERVICE], |fields, name| {
        service(fields, name, &scope, dns_ttl)
    });
    let contenders;
    (definitions.locks, contenders) = named(fields, "locks", &[LOCK], |fields, name| {
        lock(fields, name, &scope, (&definitions.services, &instances))
    });
    if let Some(servers) = cluster.as_mut().and_then(|cluster| cluster.servers.as_mut()) {
        let definitions = Arc::new(definitions);
        servers.applications = Applications { definitions, instances, contenders, resolvers };
    }
}

/// Reads a section that maps names to definitions, each with its nodes.
fn named<T>(
    fields: &mut Fields<'_>,
    section: &'static str,
    keys: Keys,
    read: impl Fn(&mut Fields<'_>, String) -> (T, SlotSet),
) -> (Vec<T>, Vec<SlotSet>) {
    let all = fields.read(section, |value| {
        let pairs = value.node.pairs();
        if !(1..=MAX_DEFINITIONS).contains(&pairs.len()) {
            return value.expected("a map of 1 to 1,000 names, such as `{web: {nodes: clients}}`");
        }
        let each = pairs.iter().map(|pair| {
            let (value, name) = (value.value_of(pair), &pair.key);
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
            if !(1..=63).contains(&name.len()) || !name.chars().all(is_allowed) {
                let help = "use up to 63 letters, digits, `-` and `_`";
                value.with_span(pair.key_span).error("invalid name", help);
            }
            let mut fields = value.fields(keys, "a map such as `{nodes: clients}`")?;
            let definition = read(&mut fields, name.clone());
            Some((definition, (name.clone(), fields.close())))
        });
        let (definitions, resolved): (Vec<_>, _) = each.flatten().unzip();
        Some((definitions, ResolvedValue::Map(resolved)))
    });
    all.unwrap_or_default().into_iter().unzip()
}

/// Reads the pause of a loop, which must be long enough for the clock to advance.
pub(super) fn pause(fields: &mut Fields<'_>, key: &'static str, default: Nanos) -> Nanos {
    let Duration(time) = fields.or_value(key, Duration(default));
    if time < 10 * MILLISECOND {
        fields
            .at(key)
            .error(format!("`{key}` must be at least 10ms"), "use a duration such as `1s`");
    }
    time
}

/// Returns a duration within the limits that Consul silently applies, and warns if it changes.
fn limited(at: &Value<'_>, time: Nanos, least: Nanos, most: Nanos) -> Nanos {
    let used = time.clamp(least, most);
    if used != time {
        let limit = if time < least { "minimum" } else { "maximum" };
        at.warn(
            format!("Consul uses {} instead", write_duration(used)),
            format!("use its {limit} of {}", write_duration(used)),
        );
    }
    used
}

fn service(
    fields: &mut Fields<'_>,
    name: String,
    scope: &SelectorScope<'_>,
    dns_ttl: Nanos,
) -> (Service, SlotSet) {
    let nodes =
        fields.required_value("nodes").and_then(|_| fields.read("nodes", |v| scope.read_fixed(v)));
    let port = fields.or_default::<u64>("port") as u16;
    let (check, deregister_after) =
        if fields.has("check") { fields.map("check", check) } else { (Check::None, None) };
    let dns_ttl = fields.optional::<Duration>("dns_ttl").map_or(dns_ttl, |own| own.0);
    (
        Service { name, port, check, deregister_after, dns_ttl },
        nodes.unwrap_or_else(|| scope.all_slots()),
    )
}

fn check(fields: &mut Fields<'_>) -> (Check, Option<Nanos>) {
    let is_ttl = fields.has("ttl");
    let (kind, foreign): (_, &[_]) = if is_ttl {
        (
            "a TTL check",
            &["interval", "timeout", "failures_before_critical", "success_before_passing"],
        )
    } else {
        ("an interval check", &["heartbeat"])
    };
    for &key in foreign {
        if fields.has(key) {
            fields
                .at_key(key)
                .error(format!("`{key}` does not apply to {kind}"), "remove this key");
        }
    }
    let check = if is_ttl {
        let ttl = pause(fields, "ttl", SECOND);
        let heartbeat = pause(fields, "heartbeat", (ttl / 2).max(10 * MILLISECOND));
        if heartbeat >= ttl && fields.has("heartbeat") {
            fields.at("heartbeat").error(
                "`heartbeat` must be shorter than `ttl`",
                "lower `heartbeat`, or raise `ttl`",
            );
        }
        Check::Ttl { ttl, heartbeat }
    } else {
        if !fields.has("interval") && fields.whole.is_map() {
            fields.whole.error("a check needs `interval` or `ttl`", "add `interval: 10s`");
        }
        let interval = pause(fields, "interval", SECOND).max(10 * MILLISECOND);
        Check::Interval {
            interval: limited(&fields.at("interval"), interval, SECOND, Nanos::MAX),
            timeout: pause(fields, "timeout", 10 * SECOND),
            failures: fields.or_default::<u64>("failures_before_critical") as u32,
            successes: fields.or_default::<u64>("success_before_passing") as u32,
        }
    };
    let key = "deregister_critical_service_after";
    let after = fields.optional::<Duration>(key).filter(|after| after.0 > 0);
    (check, after.map(|after| limited(&fields.at(key), after.0, MINUTE, Nanos::MAX)))
}

fn lock(
    fields: &mut Fields<'_>,
    name: String,
    scope: &SelectorScope<'_>,
    (services, instances): (&[Service], &[SlotSet]),
) -> (Lock, SlotSet) {
    let nodes = fields.read("nodes", |value| scope.read_fixed(value)).unwrap_or_default();
    let preset = fields.word("preset", [0, 1, 2]);
    let seconds = |by_preset: [u64; 3]| by_preset[preset] * SECOND;
    let Duration(ttl) = fields.or_value("ttl", Duration(15 * SECOND));
    if ttl > 24 * HOUR || (1..100 * MILLISECOND).contains(&ttl) {
        fields.at("ttl").error("invalid session TTL", "use `0s`, or `10s` to `24h`");
    } else if (1..10 * SECOND).contains(&ttl) {
        fields
            .at("ttl")
            .warn("Consul rejects this TTL by default", "lower `session_ttl_min` on the servers");
    }
    let Duration(lock_delay) = fields.or_value("lock_delay", Duration(seconds([15, 15, 0])));
    let checks_node = fields.or_default("serf_health");
    let checks = fields.read("checks", |value| {
        let each = value.one_or_more().map(|item| {
            let (name, id): (_, ServiceId) =
                item.word(services.iter().map(|s| s.name.as_str()).zip(0..))?;
            if services[usize::from(id)].check == Check::None {
                return item
                    .reject(format!("service `{name}` has no check"), "add a `check` to it");
            }
            if !nodes.minus(&instances[usize::from(id)]).is_empty() {
                return item.reject(
                    format!("not all contenders run `{name}`"),
                    "a session can only use checks on its own node",
                );
            }
            Some((id, ResolvedValue::Text(name.to_owned())))
        });
        let (ids, names) = each.flatten().unzip();
        Some((ids, ResolvedValue::List(names)))
    });
    let usual = if ttl == 0 { SECOND } else { [ttl / 2, ttl / 2, 10 * SECOND][preset] };
    let renew_interval = pause(fields, "renew_interval", usual.max(10 * MILLISECOND));
    let Duration(renew_timeout) = fields.or_value("renew_timeout", Duration(seconds([0, 0, 20])));
    if ttl >= 100 * MILLISECOND && renew_interval > ttl {
        let help = "lower `renew_interval`, or raise `ttl`";
        fields.at("renew_interval").error("`renew_interval` is longer than `ttl`", help);
    }
    let lacks_ttl = ttl == 0 && fields.has("renew_timeout");
    if renew_timeout > 0 && (lacks_ttl || renew_timeout <= renew_interval) {
        let help = "set a `ttl`, and a `renew_timeout` that is longer than `renew_interval`";
        fields.at("renew_timeout").error("no renewal can succeed within `renew_timeout`", help);
    }
    let lock = Lock {
        name,
        ttl,
        lock_delay: limited(&fields.at("lock_delay"), lock_delay, 0, MINUTE),
        checks_node,
        checks: checks.unwrap_or_default(),
        renew_interval,
        renew_timeout: Some(renew_timeout).filter(|timeout| *timeout > 0),
        watches: fields.or_value("watch", [true, true, false][preset]),
        monitor_retries: fields.or_value::<u64>("monitor_retries", [3, 5, 3][preset]) as u32,
        monitor_retry_time: pause(fields, "monitor_retry_time", seconds([1, 2, 1])),
        retry_interval: pause(fields, "retry_interval", 5 * SECOND),
        restart_delay: pause(fields, "restart_delay", seconds([5, 10, 10])),
    };
    (lock, nodes)
}
