//! What happens between nodes: faults of paths, partitions, blocked transports.

use wavetank_sim_core::plan::{
    Action, Candidates, Cluster, Direction, PathFault, PathSelector, Selector, SlotSet, Transport,
};

use super::{CONDITION, Verb, VerbReader, WHO};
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

/// Most groups of a partition.
const MAX_PARTITION_GROUPS: usize = 256;

/// The paths that a fault is on; without any of these keys, all paths.
pub(crate) const PATH: &[Key] = keys! {
    "nodes": ValueType::Definition("selector"), "between these and everybody";
    "between": ValueType::Definition("pair"), "two sets, both ways";
    "from" otherwise "all": ValueType::Definition("selector"), "one way, from these";
    "to" otherwise "all": ValueType::Definition("selector"), "one way, to these";
};

pub(super) static VERBS: &[Verb] = &[
    Verb {
        name: "delay",
        help: "datagrams take longer",
        parameters: &[DELAY, PATH],
        read: |v| v.fault(|fields| Some(PathFault::Delay(faults::delay(fields)))),
        ..CONDITION
    },
    Verb {
        name: "loss",
        help: "datagrams are lost",
        parameters: &[PROBABILITY, LOSS, PATH],
        read: |v| v.fault(|fields| Some(PathFault::Loss(faults::loss(fields)))),
        ..CONDITION
    },
    Verb {
        name: "duplicate",
        help: "datagrams arrive twice",
        parameters: &[PROBABILITY, PATH],
        read: |v| {
            v.fault(|fields| Some(PathFault::Duplicate(faults::correlated_probability(fields))))
        },
        ..CONDITION
    },
    Verb {
        name: "reorder",
        help: "datagrams overtake each other",
        parameters: &[PROBABILITY, REORDER, PATH],
        read: |v| v.fault(|fields| Some(PathFault::Reorder(faults::reorder(fields)))),
        ..CONDITION
    },
    Verb {
        name: "corrupt",
        help: "datagrams are corrupted, which the receiver drops",
        parameters: &[PROBABILITY, PATH],
        read: |v| {
            v.fault(|fields| Some(PathFault::Corrupt(faults::correlated_probability(fields))))
        },
        ..CONDITION
    },
    Verb {
        name: "bandwidth",
        help: "a rate limit with a bounded queue",
        parameters: &[BANDWIDTH, PATH],
        read: |v| v.fault(|fields| faults::bandwidth(fields).map(PathFault::Bandwidth)),
        ..CONDITION
    },
    Verb {
        name: "partition",
        help: "groups cannot reach each other",
        parameters: &[keys! {
            "nodes": ValueType::Definition("selector"), "who is cut from the rest; or else `groups`";
            "groups" required "[{zone: west}, rest]": ValueType::Definition("sides"), "two or more selectors; `rest` may be the last";
            "direction": ValueType::Word(&["both", "to", "from"]), "seen from the first group: `to` cuts what goes to it, `from` what comes from it";
            "streams": ValueType::Word(&["cut", "open"]), "`open` cuts datagrams only";
        }],
        read: |v| v.partition(),
        ..CONDITION
    },
    Verb {
        name: "block",
        help: "a transport is blocked at nodes",
        parameters: &[
            WHO,
            keys! {
                "protocol": ValueType::Word(&["udp", "tcp", "both"]), "what is blocked";
                "direction": ValueType::Word(&["both", "in", "out"]), "seen from the nodes; of streams it is the dial that counts, as at a firewall";
                "refused" default "false": ValueType::Flag, "datagrams that the nodes send are refused by their own hosts: the processes get an error, as when the local network is down";
            },
        ],
        read: |v| {
            let who = v.who();
            let mut transport =
                v.word("protocol", [Some(Transport::Udp), Some(Transport::Tcp), None]);
            let ways = [Direction::Both, Direction::To, Direction::From];
            let (direction, refused) = (v.word("direction", ways), v.or_default("refused"));
            if refused && (transport == Some(Transport::Tcp) || direction == Direction::To) {
                let help = "write `protocol: udp` or `both`, and `direction: out` or `both`";
                v.fields.at("refused").error("only datagrams that nodes send are refused", help);
            }
            if v.has_ring() {
                if transport == Some(Transport::Udp) {
                    v.warn_ring_uses_tcp("protocol", "write `protocol: tcp`");
                } else {
                    // Their probes, which are datagrams here, are streams too.
                    transport = None;
                }
            }
            Some(Action::Block { who: who?, transport, direction, refused })
        },
        ..CONDITION
    },
];

/// Whether all nodes that a selector may match are among those of another.
fn is_subset(one: &Selector, other: &Selector) -> bool {
    let Candidates::Set(candidates) = &one.candidates else { return false };
    fixed_slots(other).is_some_and(|all| candidates.is_within(all))
}

impl<'t> VerbReader<'t> {
    /// A fault, and its path: `between`, `from` and `to`, `nodes` (to and from anybody), or
    /// everywhere.
    fn fault(&mut self, read: fn(&mut Fields<'_>) -> Option<PathFault>) -> Option<Action> {
        let fault = read(&mut self.fields);
        let [nodes, between, from, to] =
            ["nodes", "between", "from", "to"].map(|key| self.fields.has(key));
        if [nodes, between, from || to].iter().filter(|given| **given).count() > 1 {
            let message = "one of `nodes`, `between`, or `from` and `to`";
            return self.fields.whole.reject(message, "remove the others");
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

    /// One end of a one-way path; all nodes by default.
    fn endpoint(&mut self, key: &'static str) -> Option<Selector> {
        if self.fields.has(key) {
            return self.select(key, PickRules::Unnamed);
        }
        self.fields.put(key, ResolvedValue::Plain("all".to_owned()));
        Some(Selector::all(self.scope.all_slots()))
    }

    /// Whether the nodes are members of dskit's ring, which send no datagrams.
    fn has_ring(&self) -> bool {
        self.fields.whole.cx.missing_layer(Layer::Ring).is_none()
    }

    /// Warns that members of a ring do not notice what stops datagrams alone, as this key says.
    fn warn_ring_uses_tcp(&self, key: &str, help: &str) {
        let message = "Mimir, Loki and Tempo send all by TCP and would not notice; here their \
                       probes are datagrams and fail";
        self.fields.at(key).warn(message, help);
    }

    fn partition(&mut self) -> Option<Action> {
        let errors_before = self.fields.whole.cx.error_count();
        let (groups, rest) = match (self.fields.value("nodes"), self.fields.value("groups")) {
            (Some(nodes), None) => {
                let who = self.who();
                let all = self.scope.cluster.map(Cluster::slots);
                if who.as_ref().and_then(fixed_slots).is_some_and(|set| Some(set.len()) == all) {
                    nodes.error("these are all: nobody is cut off", "some of the nodes");
                }
                (who.into_iter().collect(), true)
            }
            (None, Some(groups)) => self.partition_groups(&groups),
            (Some(_), Some(groups)) => {
                let message = "either `nodes` or `groups`, not both";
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
            self.warn_ring_uses_tcp("streams", "write `streams: cut`");
        }
        let partition = Action::Partition { groups, rest, direction, streams_open };
        (self.fields.whole.cx.error_count() == errors_before).then_some(partition)
    }

    /// The groups of a partition, and whether `rest` is one of them.
    fn partition_groups(&mut self, list: &Value<'t>) -> (Vec<Selector>, bool) {
        let errors_before = list.cx.error_count();
        let items = list.items("a list such as `[{zone: west}, rest]`");
        if items.len() > MAX_PARTITION_GROUPS {
            let label = format!("at most {MAX_PARTITION_GROUPS}");
            return list.reject("too many groups", label).unwrap_or_default();
        }
        let (mut groups, mut rest, mut resolved_items) = (Vec::new(), false, Vec::new());
        for (i, item) in items.iter().enumerate() {
            let item = list.item(i, item);
            if item.node.text() == Some("rest") {
                if rest {
                    item.error("`rest` is given twice", "remove one");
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
            let message = "`rest` comes last: directions are seen from the first group";
            list.with(&items[0]).error(message, "put it behind the others");
        }
        if list.cx.error_count() == errors_before && groups.len() + usize::from(rest) < 2 {
            list.error("a partition needs two groups", "add `rest`");
        }
        let named: Option<Vec<&SlotSet>> = groups.iter().map(fixed_slots).collect();
        if let (Some(named), true, Some(cluster)) = (named, rest, self.scope.cluster) {
            let named = SlotSet::from_ranges(named.iter().flat_map(|s| s.ranges().iter().copied()));
            if named.len() == cluster.slots() {
                list.error("the selector matches nobody: the groups leave no `rest`", "");
            }
        }
        if let ([one, other], false, Some(_)) = (groups.as_slice(), rest, self.scope.cluster)
            && (is_subset(one, other) || is_subset(other, one))
        {
            let message = "nobody is cut off: one group is a part of the other, and who is in both \
                           reaches all";
            list.warn(message, "write `rest` for all others");
        }
        (groups, rest)
    }
}
