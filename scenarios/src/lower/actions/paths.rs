//! Actions on the network: path faults, partitions and blocked protocols.

use wavetank_sim_core::plan::{
    Action, Candidates, Cluster, Direction, PathFault, PathSelector, ProgramFault, Selector,
    SlotSet, Transport,
};

use super::{ActionReader, ActionSpec, CONDITION, WHO};
use crate::{
    config_keys::Layer,
    keys::{Key, ValueType, keys},
    lower::{
        faults::{self, BANDWIDTH, DELAY, LOSS, PROBABILITY, REORDER},
        network::endpoint_pair,
        selector::{PickRules, fixed_slots},
    },
    read::{Fields, Value},
    resolved::ResolvedValue,
};

/// Maximum number of groups in a partition.
const MAX_PARTITION_GROUPS: usize = 256;

/// Keys that select the paths a fault applies to. The default is all paths.
pub(crate) const PATH: &[Key] = keys! {
    "nodes": ValueType::Definition("selector"), "All traffic to and from these nodes.";
    "between": ValueType::Definition("pair"), "Traffic between two sets of nodes, in both directions.";
    "from" otherwise "all": ValueType::Definition("selector"), "Traffic from these nodes.";
    "to" otherwise "all": ValueType::Definition("selector"), "Traffic to these nodes.";
};

/// Template for a fault in the network, which real agents also experience.
const NETWORK_FAULT: ActionSpec = ActionSpec { selects_real_agents: true, ..CONDITION };

pub(super) static ACTIONS: &[ActionSpec] = &[
    ActionSpec {
        name: "delay",
        help: "Delays packets.",
        parameters: &[DELAY, PATH],
        read: |v| v.fault(|fields| Some(PathFault::Delay(faults::delay(fields)))),
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "loss",
        help: "Drops packets.",
        parameters: &[PROBABILITY, LOSS, PATH],
        read: |v| v.fault(|fields| Some(PathFault::Loss(faults::loss(fields)))),
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "duplicate",
        help: "Duplicates packets.",
        parameters: &[PROBABILITY, PATH],
        read: |v| {
            v.fault(|fields| Some(PathFault::Duplicate(faults::correlated_probability(fields))))
        },
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "reorder",
        help: "Reorders packets.",
        parameters: &[PROBABILITY, REORDER, PATH],
        read: |v| v.fault(|fields| Some(PathFault::Reorder(faults::reorder(fields)))),
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "corrupt",
        help: "Corrupts packets, which the receiver then drops.",
        parameters: &[PROBABILITY, PATH],
        read: |v| {
            v.fault(|fields| Some(PathFault::Corrupt(faults::correlated_probability(fields))))
        },
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "bandwidth",
        help: "Limits bandwidth, with a bounded queue.",
        parameters: &[BANDWIDTH, PATH],
        read: |v| v.fault(|fields| faults::bandwidth(fields).map(PathFault::Bandwidth)),
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "partition",
        help: "Partitions the network.",
        parameters: &[keys! {
            "nodes": ValueType::Definition("selector"), "Nodes to isolate from the rest. Set either `nodes` or `groups`.";
            "groups" required "[{zone: west}, rest]": ValueType::Definition("sides"), "Two or more selectors, one per side. The last can be `rest`.";
            "direction": ValueType::Word(&["both", "to", "from"]), "`to` blocks only traffic to the first group. `from` blocks only traffic from it.";
            "streams": ValueType::Word(&["blocked", "open"]), "`open` blocks only UDP and lets TCP through.";
        }],
        read: |v| v.partition(),
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "block",
        help: "Blocks UDP or TCP traffic on nodes.",
        parameters: &[
            WHO,
            keys! {
                "protocol": ValueType::Word(&["udp", "tcp", "both"]), "Protocol to block.";
                "direction": ValueType::Word(&["both", "in", "out"]), "Direction, relative to the nodes. For TCP, this is the direction in which the connection is opened, as with a firewall.";
                "port" otherwise "all ports": ValueType::Word(&["gossip", "rpc"]), "Servers: blocks only the gossip port, over both protocols unless `protocol` is set, or only the port of Raft and RPCs.";
                "refused" default "false": ValueType::Flag, "Outgoing UDP sends fail with an error, as when the local network is down.";
            },
        ],
        read: |v| {
            let (who, is_rpc) = (v.who(), v.server_word("port", [false, true]));
            let ways = [Direction::Both, Direction::To, Direction::From];
            if is_rpc == Some(true) {
                let fault = ProgramFault::Port(v.word("direction", ways));
                return Some(Action::Program { who: who?, fault });
            }
            let gossip_only = is_rpc.is_some();
            let mut transport = if gossip_only && !v.fields.has("protocol") {
                None
            } else {
                v.word("protocol", [Some(Transport::Udp), Some(Transport::Tcp), None])
            };
            let (direction, refused) = (v.word("direction", ways), v.or_default("refused"));
            if refused && (transport == Some(Transport::Tcp) || direction == Direction::To) {
                let help = "set `protocol` to `udp` or `both`, and `direction` to `out` or `both`";
                v.fields
                    .at("refused")
                    .error("`refused` applies only to outgoing UDP packets", help);
            }
            if v.has_ring() {
                if transport == Some(Transport::Udp) {
                    v.warn_ring_uses_tcp("protocol", "use `protocol: tcp`");
                } else {
                    // dskit also sends probes over TCP, although they are simulated as UDP.
                    transport = None;
                }
            }
            Some(Action::Block { who: who?, transport, direction, refused, gossip_only })
        },
        ..NETWORK_FAULT
    },
    ActionSpec {
        name: "bad-address",
        help: "Makes nodes advertise an unreachable address. They can send packets and open TCP connections, but receive nothing else.",
        parameters: &[WHO],
        read: |v| Some(Action::BadAddress { who: v.who()? }),
        ..NETWORK_FAULT
    },
];

/// Returns whether every node that `one` can match is also matched by `other`.
fn is_subset(one: &Selector, other: &Selector) -> bool {
    let Candidates::Set(candidates) = &one.candidates else { return false };
    fixed_slots(other).is_some_and(|all| candidates.is_within(all))
}

impl<'t> ActionReader<'t> {
    /// Reads a fault and the paths that it applies to.
    fn fault(&mut self, read: fn(&mut Fields<'_>) -> Option<PathFault>) -> Option<Action> {
        let fault = read(&mut self.fields);
        let [nodes, between, from, to] =
            ["nodes", "between", "from", "to"].map(|key| self.fields.has(key));
        if [nodes, between, from || to].iter().filter(|given| **given).count() > 1 {
            let message = "`nodes`, `between` and `from`/`to` are mutually exclusive";
            return self.fields.whole.reject(message, "keep only one of them");
        }
        let path = if nodes {
            let from = self.select("nodes", PickRules::Named)?;
            PathSelector { from, to: Selector::all(self.scope.all_slots()), both: true }
        } else if between {
            let (scope, deferred) = (self.scope, &mut self.deferred);
            let mut end = |end: &Value<'_>| deferred.select(scope, end, PickRules::Unnamed);
            let [from, to] = self.fields.read("between", |ends| endpoint_pair(ends, &mut end))?;
            PathSelector { from, to, both: true }
        } else {
            let [from, to] = ["from", "to"].map(|key| self.endpoint(key));
            PathSelector { from: from?, to: to?, both: false }
        };
        Some(Action::Fault { path, fault: fault? })
    }

    /// Reads one end of a one-way path. The default is all nodes.
    fn endpoint(&mut self, key: &'static str) -> Option<Selector> {
        if self.fields.has(key) {
            return self.select(key, PickRules::Unnamed);
        }
        self.fields.put(key, ResolvedValue::Plain("all".to_owned()));
        Some(Selector::all(self.scope.all_slots()))
    }

    /// Returns whether the nodes run dskit's ring, which does not use UDP.
    fn has_ring(&self) -> bool {
        self.fields.whole.cx.missing_layer(Layer::Ring).is_none()
    }

    /// Warns at `key` that a UDP-only fault would not affect a real dskit cluster.
    fn warn_ring_uses_tcp(&self, key: &str, help: &str) {
        let message = "Mimir, Loki and Tempo use only TCP and would be unaffected, but simulated \
            probes use UDP and will fail";
        self.fields.at(key).warn(message, help);
    }

    fn partition(&mut self) -> Option<Action> {
        let errors_before = self.fields.whole.cx.error_count();
        let (groups, rest) = match (self.fields.value("nodes"), self.fields.value("groups")) {
            (Some(nodes), None) => {
                let who = self.who();
                let all = self.scope.cluster.map(Cluster::slots);
                if who.as_ref().and_then(fixed_slots).is_some_and(|set| Some(set.len()) == all) {
                    nodes.error(
                        "cannot partition all nodes from the rest",
                        "select a subset of the nodes",
                    );
                }
                (who.into_iter().collect(), true)
            }
            (None, Some(groups)) => self.partition_groups(&groups),
            (Some(_), Some(groups)) => {
                let message = "`nodes` and `groups` are mutually exclusive";
                self.fields.conflict(groups.span, message).unwrap_or_default()
            }
            (None, None) => {
                self.missing("groups");
                (Vec::new(), false)
            }
        };
        let direction = self.word("direction", [Direction::Both, Direction::To, Direction::From]);
        let streams_open = self.word("streams", [false, true]);
        if streams_open && self.has_ring() {
            self.warn_ring_uses_tcp("streams", "use `streams: blocked`");
        }
        let partition = Action::Partition { groups, rest, direction, streams_open };
        (self.fields.whole.cx.error_count() == errors_before).then_some(partition)
    }

    /// Reads a partition's groups and whether they include `rest`.
    fn partition_groups(&mut self, list: &Value<'t>) -> (Vec<Selector>, bool) {
        let errors_before = list.cx.error_count();
        let items = list.items("a list such as `[{zone: west}, rest]`");
        if items.len() > MAX_PARTITION_GROUPS {
            let label = format!("the limit is {MAX_PARTITION_GROUPS}");
            return list.reject("too many groups", label).unwrap_or_default();
        }
        let (mut groups, mut rest, mut resolved_items) = (Vec::new(), false, Vec::new());
        for (i, item) in items.iter().enumerate() {
            let item = list.item(i, item);
            if item.node.text() == Some("rest") {
                if rest {
                    item.error("duplicate `rest`", "remove one of them");
                }
                rest = true;
                resolved_items.push(ResolvedValue::Plain("rest".to_owned()));
            } else if let Some((group, resolved)) =
                self.deferred.select(self.scope, &item, PickRules::Unnamed)
            {
                groups.push(group);
                resolved_items.push(resolved);
            }
        }
        self.fields.put("groups", ResolvedValue::List(resolved_items));
        if items.len() > 1 && items[0].text() == Some("rest") {
            let message = "`rest` cannot be the first group";
            list.with(&items[0]).error(message, "move it to the end of the list");
        }
        if list.cx.error_count() == errors_before && groups.len() + usize::from(rest) < 2 {
            list.error("a partition requires at least two groups", "add `rest`");
        }
        let named: Option<Vec<&SlotSet>> = groups.iter().map(fixed_slots).collect();
        if let (Some(named), true, Some(cluster)) = (named, rest, self.scope.cluster) {
            let named = SlotSet::from_ranges(named.iter().flat_map(|s| s.ranges().iter().copied()));
            if named.len() == cluster.slots() {
                list.error(
                    "`rest` matches no nodes because the other groups cover the whole cluster",
                    "",
                );
            }
        }
        if let ([one, other], false, Some(_)) = (groups.as_slice(), rest, self.scope.cluster)
            && (is_subset(one, other) || is_subset(other, one))
        {
            let message = "partition has no effect because one group contains the other, and \
                nodes in both groups can reach every node";
            list.warn(message, "use `rest` to select all other nodes");
        }
        (groups, rest)
    }
}
