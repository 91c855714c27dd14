//! The verbs of applications above memberlist.

use wavetank_protocol::{app::alertmanager::Receiver, rng::Probability};
use wavetank_sim_core::plan::{Action, Alerts, AppAction, NetworkChange, Selector};

use super::{CHANGE, CONDITION, Verb, VerbReader, WHO};
use crate::{
    config_keys::Layer,
    keys::{COUNT, DURATION, Key, SHARE, ValueType, keys},
    lower::selector::PickRules,
    read::{Duration, Share},
};

/// Length of a message: none is longer than 8 MiB.
const BYTES: ValueType = ValueType::Number(1, 8 << 20);

/// Length of a group's entry in the notification log, with one alert and one label.
const LOG_ENTRY_BYTES: u32 = 86;
/// Length that a second label adds to the group's key, `, group="..."`, without its value.
const SECOND_LABEL_BYTES: u32 = 10;

const NETWORK: &[Key] = keys! {
    "network" default "ingress": ValueType::Text(""), "its name; all nodes are in `ingress`";
};

pub(super) static VERBS: &[Verb] = &[
    Verb {
        name: "broadcast",
        help: "a program of one's own: nodes broadcast a message to all",
        duration_error_help: "use `every` to send it again",
        layer: Layer::UserProgram,
        parameters: &[
            WHO,
            keys! {
                "bytes" default "100": BYTES, "length of the message";
                "replaces" default "false": ValueType::Flag, "it is the node's newest state, and invalidates the one before in all queues (`NamedBroadcast`)";
            },
        ],
        read: |v| {
            let replaces = v.or_default("replaces");
            v.app_message(|bytes| AppAction::Broadcast { bytes, replaces })
        },
        ..CHANGE
    },
    Verb {
        name: "send",
        help: "a program of one's own: nodes send others a message directly",
        duration_error_help: "use `every` to send it again",
        layer: Layer::UserProgram,
        parameters: &[
            WHO,
            keys! {
                "to" required "all": ValueType::Definition("selector"), "whom, each alone";
                "bytes" default "100": BYTES, "length of the message";
                "by": ValueType::Word(&["datagram", "stream"]), "`SendBestEffort`, or `SendReliable`";
            },
        ],
        read: |v| v.send(),
        ..CHANGE
    },
    Verb {
        name: "silence",
        help: "Alertmanager: a silence is set",
        duration_error_help: "use `every` for more of them",
        layer: Layer::Alertmanager,
        parameters: &[
            WHO,
            keys! { "bytes" default "141": BYTES, "length of its message; with one matcher and a short comment 141, and from 701 on it goes by stream"; },
        ],
        read: |v| v.app_message(|bytes| AppAction::Silence { bytes }),
        ..CHANGE
    },
    Verb {
        name: "alert",
        help: "Alertmanager: groups of alerts fire",
        layer: Layer::Alertmanager,
        parameters: &[keys! {
            "groups" default "1": ValueType::Number(1, 1_000_000), "how many fire";
            "alerts" default "1": ValueType::Number(1, 100_000), "in each of them; from some 60 on the log entry goes by stream";
            "entry_bytes" otherwise "86; of several groups 96 and the digits of their number": BYTES, "length of a group's entry in the notification log with one alert: long labels and routes make it longer, and groups have a label that tells them apart";
            "over" default "0s": DURATION, "they fire one after another within this time";
            "servers" default "1": COUNT, "Prometheus servers, each of which tells all Alertmanagers";
            "paired" default "false": ValueType::Flag, "each Alertmanager hears from one server only, as behind a load balancer or from its own zone: the first from the first, and so on in turn";
            "evaluation_interval" default "0s": DURATION, "of their rules, each server at moments of its own; 0: all hear at once";
            "silenced" default "false": ValueType::Flag, "the silence that was set last mutes them, at peers that have it";
        }],
        read: |v| Some(v.alert()),
        ..CONDITION
    },
    Verb {
        name: "receiver",
        help: "Alertmanager: the receiver of notifications is slow or fails",
        layer: Layer::Alertmanager,
        parameters: &[keys! {
            "takes" default "100ms": DURATION, "time for each notification";
            "fails" default "0%": SHARE, "of notifications, which are sent again";
        }],
        read: |v| Some(v.receiver()),
        ..CONDITION
    },
    Verb {
        name: "ring-change",
        help: "dskit: instances write something else of themselves into the ring",
        duration_error_help: "the next heartbeat says it again",
        layer: Layer::Ring,
        parameters: &[WHO],
        read: |v| Some(Action::App { who: v.who()?, what: AppAction::RingChange }),
        ..CHANGE
    },
    Verb {
        name: "forget",
        help: "dskit: instances are written out of the ring, as with the button on its page",
        duration_error_help: "an instance that runs comes back with its next heartbeat",
        layer: Layer::Ring,
        parameters: &[WHO],
        read: |v| Some(Action::App { who: v.who()?, what: AppAction::Forget }),
        ..CHANGE
    },
    Verb {
        name: "start-container",
        help: "Docker: a container starts on each node, which joins its network first if need be",
        layer: Layer::NetworkDb,
        parameters: &[WHO, NETWORK],
        read: |v| v.network(NetworkChange::Start),
        duration_error_help: "",
        ..CHANGE
    },
    Verb {
        name: "stop-container",
        help: "Docker: the oldest container of each node in a network stops",
        layer: Layer::NetworkDb,
        is_gossiped: false,
        parameters: &[
            WHO,
            NETWORK,
            keys! { "how": ValueType::Word(&["planned", "killed"]), "`planned`: gone from DNS first, and 2 s later stopped; `killed`: both at once"; },
        ],
        read: |v| {
            let change = v.word("how", [NetworkChange::Stop, NetworkChange::Kill]);
            v.network(change)
        },
        ..CHANGE
    },
    Verb {
        name: "join-network",
        help: "Docker: nodes join a network",
        duration_error_help: "use `leave-network`",
        layer: Layer::NetworkDb,
        is_gossiped: false,
        parameters: &[WHO, NETWORK],
        read: |v| v.network(NetworkChange::Join),
    },
    Verb {
        name: "leave-network",
        help: "Docker: nodes leave a network, where their containers stop",
        duration_error_help: "use `join-network`",
        layer: Layer::NetworkDb,
        is_gossiped: false,
        parameters: &[WHO, NETWORK],
        read: |v| v.network(NetworkChange::Leave),
    },
];

impl VerbReader<'_> {
    /// A message whose length is the parameter `bytes`.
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
