//! Actions for applications that run on memberlist.

use wavetank_applications::app::alertmanager::Receiver;
use wavetank_protocol::rng::Probability;
use wavetank_sim_core::plan::{Action, Alerts, AppAction, NetworkChange, Selector};

use super::{ActionReader, ActionSpec, CHANGE, CONDITION, WHO};
use crate::{
    config_keys::Layer,
    keys::{DURATION, Key, SHARE, ValueType, keys},
    lower::selector::PickRules,
    read::{Duration, Share},
};

/// A message size, up to 8 MiB.
const BYTES: ValueType = ValueType::Number(1, 8 << 20);

/// Size of a group's notification log entry with one alert and one label, in bytes.
const LOG_ENTRY_BYTES: u32 = 86;
/// Bytes that a second label (`, group="..."`) adds to the group key, excluding its value.
const SECOND_LABEL_BYTES: u32 = 10;

const NETWORK: &[Key] = keys! {
    "network" default "ingress": ValueType::Text(""), "Network name. All nodes are in `ingress`.";
};

pub(super) static ACTIONS: &[ActionSpec] = &[
    ActionSpec {
        name: "broadcast",
        help: "Custom application: broadcasts a message to all nodes.",
        duration_error_help: "use `every` to repeat it",
        layer: Layer::UserProgram,
        parameters: &[
            WHO,
            keys! {
                "bytes" default "100": BYTES, "Message size in bytes.";
                "replaces" default "false": ValueType::Flag, "Invalidates the node's previous broadcast in all queues (`NamedBroadcast`).";
            },
        ],
        read: |v| {
            let replaces = v.or_default("replaces");
            v.app_message(|bytes| AppAction::Broadcast { bytes, replaces })
        },
        ..CHANGE
    },
    ActionSpec {
        name: "send",
        help: "Custom application: sends a message directly to other nodes.",
        duration_error_help: "use `every` to repeat it",
        layer: Layer::UserProgram,
        parameters: &[
            WHO,
            keys! {
                "to" required "all": ValueType::Definition("selector"), "Recipients. Each gets its own copy.";
                "bytes" default "100": BYTES, "Message size in bytes.";
                "by": ValueType::Word(&["datagram", "stream"]), "`datagram` uses `SendBestEffort` (UDP). `stream` uses `SendReliable` (TCP).";
            },
        ],
        read: |v| v.send(),
        ..CHANGE
    },
    ActionSpec {
        name: "silence",
        help: "Alertmanager: creates a silence.",
        duration_error_help: "use `every` to create more silences",
        layer: Layer::Alertmanager,
        parameters: &[
            WHO,
            keys! { "bytes" default "141": BYTES, "Message size in bytes. The default fits one matcher and a short comment. Messages over 700 bytes are sent over TCP."; },
        ],
        read: |v| v.app_message(|bytes| AppAction::Silence { bytes }),
        ..CHANGE
    },
    ActionSpec {
        name: "alert",
        help: "Alertmanager: fires groups of alerts.",
        layer: Layer::Alertmanager,
        parameters: &[keys! {
            "groups" default "1": ValueType::Number(1, 1_000_000), "Number of alert groups that fire.";
            "alerts" default "1": ValueType::Number(1, 100_000), "Alerts per group. At about 60 or more, the notification log entry is sent over TCP.";
            "entry_bytes" otherwise "86; with multiple groups, 96 plus the number of digits in `groups`": BYTES, "Size of a group's notification log entry with one alert. Long labels and routes increase it.";
            "over" default "0s": DURATION, "Period over which the groups fire, one after another.";
            "servers" default "1": ValueType::Number(1, 1000), "Number of Prometheus servers. Each sends alerts to all Alertmanagers.";
            "paired" default "false": ValueType::Flag, "Each Alertmanager receives alerts from only one server, assigned round-robin, as with a load balancer or per-zone servers.";
            "evaluation_interval" default "0s": DURATION, "Rule evaluation interval. Each server has its own phase. With 0, all Alertmanagers receive an alert simultaneously.";
            "silenced" default "false": ValueType::Flag, "The most recent silence mutes these alerts on the peers that have received it.";
        }],
        read: |v| Some(v.alert()),
        ..CONDITION
    },
    ActionSpec {
        name: "receiver",
        help: "Alertmanager: makes the notification receiver slow or unreliable.",
        layer: Layer::Alertmanager,
        parameters: &[keys! {
            "takes" default "100ms": DURATION, "Time per notification.";
            "fails" default "0%": SHARE, "Percentage of notifications that fail and are retried.";
        }],
        read: |v| Some(v.receiver()),
        ..CONDITION
    },
    ActionSpec {
        name: "ring-change",
        help: "dskit: updates the instances' own ring entries.",
        duration_error_help: "use `every` to repeat it",
        layer: Layer::Ring,
        parameters: &[WHO],
        read: |v| Some(Action::App { who: v.who()?, what: AppAction::RingChange }),
        ..CHANGE
    },
    ActionSpec {
        name: "forget",
        help: "dskit: removes instances from the ring, like the Forget button on the ring page. If a running node has leftover instances, removes only those.",
        duration_error_help: "a running instance returns to the ring with its next heartbeat",
        layer: Layer::Ring,
        parameters: &[WHO],
        read: |v| Some(Action::App { who: v.who()?, what: AppAction::Forget }),
        ..CHANGE
    },
    ActionSpec {
        name: "start-container",
        help: "Docker: starts a container on each node, joining the network first if needed.",
        layer: Layer::NetworkDb,
        parameters: &[WHO, NETWORK],
        read: |v| v.network(NetworkChange::Start),
        duration_error_help: "",
        ..CHANGE
    },
    ActionSpec {
        name: "stop-container",
        help: "Docker: stops each node's oldest container in a network.",
        layer: Layer::NetworkDb,
        is_gossiped: false,
        parameters: &[
            WHO,
            NETWORK,
            keys! { "how": ValueType::Word(&["planned", "killed"]), "`planned` removes the container from DNS and stops it 2s later. `killed` does both immediately."; },
        ],
        read: |v| {
            let change = v.word("how", [NetworkChange::Stop, NetworkChange::Kill]);
            v.network(change)
        },
        ..CHANGE
    },
    ActionSpec {
        name: "join-network",
        help: "Docker: joins nodes to a network.",
        duration_error_help: "use `leave-network`",
        layer: Layer::NetworkDb,
        is_gossiped: false,
        parameters: &[WHO, NETWORK],
        read: |v| v.network(NetworkChange::Join),
        ..CONDITION
    },
    ActionSpec {
        name: "leave-network",
        help: "Docker: removes nodes from a network and stops their containers in it.",
        duration_error_help: "use `join-network`",
        layer: Layer::NetworkDb,
        is_gossiped: false,
        parameters: &[WHO, NETWORK],
        read: |v| v.network(NetworkChange::Leave),
        ..CONDITION
    },
];

impl ActionReader<'_> {
    /// Reads an action that sends a message of size `bytes`.
    fn app_message(&mut self, what: impl Fn(u32) -> AppAction) -> Option<Action> {
        let (who, bytes) = (self.who(), self.or_default::<u64>("bytes") as u32);
        Some(Action::App { who: who?, what: what(bytes) })
    }

    fn send(&mut self) -> Option<Action> {
        let (who, bytes) = (self.who(), self.or_default::<u64>("bytes") as u32);
        let by_stream = self.word("by", [false, true]);
        self.fields.required_value("to")?;
        let to = self.select("to", PickRules::Unnamed)?;
        Some(Action::App { who: who?, what: AppAction::Send { to, bytes, by_stream } })
    }

    fn alert(&mut self) -> Action {
        let [groups, size, servers] =
            ["groups", "alerts", "servers"].map(|key| self.or_default::<u64>(key) as u32);
        let second_label = if groups > 1 { SECOND_LABEL_BYTES + groups.ilog10() + 1 } else { 0 };
        let default = u64::from(LOG_ENTRY_BYTES + second_label);
        let entry_bytes = self.fields.or_value("entry_bytes", default) as u32;
        let (over, evaluation_interval) = (self.time("over"), self.time("evaluation_interval"));
        let [paired, silenced] = ["paired", "silenced"].map(|key| self.or_default(key));
        let alerts = Alerts {
            groups,
            size,
            entry_bytes,
            over,
            servers,
            paired,
            evaluation_interval,
            silenced,
        };
        self.on_all_nodes(AppAction::Alert(alerts))
    }

    fn receiver(&mut self) -> Action {
        let (Duration(takes), Share(fails)) = (self.or_default("takes"), self.or_default("fails"));
        let receiver =
            Receiver { latency: takes, failure_probability: Probability::from_share(fails) };
        self.on_all_nodes(AppAction::Receiver(receiver))
    }

    fn network(&mut self, change: NetworkChange) -> Option<Action> {
        let (who, name) = (self.who(), self.or_default("network"));
        Some(Action::App { who: who?, what: AppAction::Network { name, change } })
    }

    fn on_all_nodes(&self, what: AppAction) -> Action {
        Action::App { who: Selector::all(self.scope.all_slots()), what }
    }
}
