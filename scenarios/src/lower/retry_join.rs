//! Reads `cluster.retry_join`: the nodes that a new process joins, and how it finds them.

use std::collections::BTreeMap;

use wavetank_sim_core::plan::{Cluster, RetryJoin, SlotSet};

use super::selector::SelectorScope;
use wavetank_protocol::time::MILLISECOND;

use crate::{
    keys::{DURATION, FIXED_SELECTOR, Key, ValueType, keys},
    read::{Duration, Fields, Value},
    resolved::ResolvedValue,
    yaml::NodeKind,
};

pub(crate) const RETRY_JOIN: &[Key] = keys! {
    "nodes" required "all": FIXED_SELECTOR, "Nodes to join. The first attempt that reaches any of them ends the loop, even if that is the joining node itself.";
    "on" otherwise "all nodes": FIXED_SELECTOR, "Nodes that have this setting. Without it, each node uses only the `nodes` in its own datacenter or service. In a list, later items take precedence.";
    "discovery": ValueType::Word(&["static", "dns"]), "`static` uses the nodes' initial addresses. `dns` looks up the addresses of the running ones before each attempt.";
    "dns_lag" default "0s": DURATION, "Time until DNS reflects that a node has started or stopped.";
    "interval" default "30s": DURATION, "Wait after a failed attempt (`retry_interval`).";
    "max" default "0": ValueType::Number(0, 1_000_000), "Number of retries after which the process exits (`retry_max`). 0 means no limit.";
};

/// Reads the key's value.
pub(super) fn read(
    value: &Value<'_>,
    cluster: &Cluster,
) -> Option<(Vec<RetryJoin>, ResolvedValue)> {
    let scope = SelectorScope::new(Some(cluster), BTreeMap::new());
    if value.node.text() == Some("none") {
        let (on, seeds) = (scope.all_slots(), SlotSet::default());
        let none = RetryJoin { on, seeds, is_local: true, dns_lag: None, interval: 0, max: 0 };
        return Some((vec![none], ResolvedValue::Plain("none".to_owned())));
    }
    match &value.node.kind {
        NodeKind::List(items) if items.iter().any(|item| item.get("nodes").is_some()) => {
            let read = |(index, item)| one(&value.item(index, item), &scope);
            let all: Vec<_> = items.iter().enumerate().map(read).collect();
            let (settings, resolved) =
                all.into_iter().collect::<Option<Vec<_>>>()?.into_iter().unzip();
            Some((settings, ResolvedValue::List(resolved)))
        }
        _ => one(value, &scope).map(|(setting, resolved)| (vec![setting], resolved)),
    }
}

/// Reads one setting, which may be just its selector.
fn one(value: &Value<'_>, scope: &SelectorScope<'_>) -> Option<(RetryJoin, ResolvedValue)> {
    let is_long = RETRY_JOIN.iter().any(|key| value.node.get(key.name).is_some());
    let node = if is_long { value.node } else { &value.node.clone().nested_under("nodes") };
    let mut fields = Fields::new(value.with(node), &[RETRY_JOIN]);
    let seeds =
        fields.required_value("nodes").and_then(|_| fields.read("nodes", |v| scope.read_fixed(v)));
    let on = fields.read("on", |value| scope.read_fixed(value));
    let uses_dns = fields.word("discovery", [false, true]);
    let dns_lag = uses_dns.then(|| fields.or_default::<Duration>("dns_lag").0);
    if !uses_dns && fields.has("dns_lag") {
        fields.at_key("dns_lag").error("`dns_lag` requires DNS", "add `discovery: dns`");
    }
    let Duration(interval) = fields.or_default("interval");
    if interval < 10 * MILLISECOND {
        fields
            .at("interval")
            .error("interval must be at least 10ms", "use a duration such as `30s`");
    }
    let max = fields.or_default::<u64>("max") as u32;
    let (resolved, is_local) = (fields.close(), on.is_none());
    let on = on.unwrap_or_else(|| scope.all_slots());
    Some((RetryJoin { on, seeds: seeds?, is_local, dns_lag, interval, max }, resolved))
}
