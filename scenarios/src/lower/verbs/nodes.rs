//! What happens to nodes: processes that start and end, settings, metadata, clocks, slowness.

use wavetank_protocol::Config;
use wavetank_sim_core::{
    Slot,
    plan::{
        Action, CPU_TIME_PER_MESSAGE, Candidates, CrashKind, RestartOptions, Selector, SerfAction,
        SlotSet,
    },
};

use super::{CHANGE, CONDITION, VIA, Verb, VerbReader, WHO};
use crate::{
    config_keys::Layer,
    keys::{COUNT, DURATION, Key, SHARE, ValueType, keys},
    lower::{
        cluster::{MAX_META, MAX_NODES},
        config,
        selector::PickRules,
        tags::check_min_meta,
    },
    read::{Drift, Duration, Offset, Scalar, Share},
    resolved::ResolvedValue,
    units::write_duration,
};

const RESTART: &[Key] = keys! {
    "name": ValueType::Word(&["same", "new"]), "under which it comes back";
    "address": ValueType::Word(&["same", "new"]), "at which it comes back";
    "incarnation": ValueType::Word(&["lost", "kept"]), "what becomes of it";
    "state": ValueType::Word(&["lost", "snapshot"]), "Serf: with `snapshot`, where the node's settings have `snapshot: true`, from the start or by an earlier `set-config`, clocks are restored and former members tried";
};

pub(super) static VERBS: &[Verb] = &[
    Verb {
        name: "crash",
        help: "processes die without a word",
        duration_error_help: "bring it back with `restart`",
        parameters: &[
            WHO,
            keys! { "kind": ValueType::Word(&["process", "host"]), "what dies: the host of a `process` refuses streams, a `host` is silent"; },
        ],
        read: |v| {
            let (who, kind) = (v.who(), v.word("kind", [CrashKind::Process, CrashKind::Host]));
            Some(Action::Crash { who: who?, kind })
        },
        ..CHANGE
    },
    Verb {
        name: "restart",
        help: "processes are killed and start again",
        duration_error_help: "use `delay` for the time down",
        parameters: &[
            WHO,
            keys! { "delay" default "0s": DURATION, "time between the kill and the start"; },
            RESTART,
            VIA,
        ],
        read: |v| {
            let (who, delay, options) = (v.who(), v.time("delay"), v.restart_options(false));
            let via = v.via();
            v.warn_of_lost_silences(who.as_ref());
            Some(Action::Restart { who: who?, delay, options, via: via? })
        },
        ..CHANGE
    },
    Verb {
        name: "rolling-restart",
        help: "processes restart one after another",
        duration_error_help: "use `down` for the time down",
        parameters: &[
            WHO,
            keys! {
                "parallel" default "1": COUNT, "nodes of a batch";
                "every" required "30s": DURATION, "between two batches";
                "down" default "0s": DURATION, "time between the kill and the start";
                "leave" default "false": ValueType::Flag, "leave before the kill";
            },
            RESTART,
            VIA,
        ],
        read: |v| v.rolling_restart(),
        ..CHANGE
    },
    Verb {
        name: "join",
        help: "stopped nodes start and join, running ones join again",
        parameters: &[
            WHO,
            VIA,
            keys! {
                "name_of" otherwise "its own": ValueType::Text(""), "the node whose name the process starts under: a conflict of names while that one runs";
                "address_of" otherwise "its own": ValueType::Text(""), "a dead node whose address the process gets, as pods do: who still looks for that one finds this one";
            },
        ],
        read: |v| {
            let (who, via) = (v.who(), v.via());
            let [name_of, address_of] =
                ["name_of", "address_of"].map(|key| v.other_node(key, who.as_ref()));
            Some(Action::Join { who: who?, via: via?, name_of, address_of })
        },
        ..CHANGE
    },
    Verb {
        name: "leave",
        help: "nodes leave and stop",
        duration_error_help: "bring it back with `join`",
        parameters: &[
            WHO,
            keys! {
                "timeout" otherwise "5s; with Serf 0s, in a ring 20s": DURATION, "how long the leaver waits for its broadcast; with Serf the whole leave, as the agent gives Ctrl-C 3s; 0 is without limit";
                "stop_after" default "0s": DURATION, "how long the process stays up after its leave returned";
            },
        ],
        read: |v| {
            let who = v.who();
            let cx = v.fields.whole.cx;
            let default = if cx.has_serf() == Some(true) {
                // Serf has a limit for each of its waits, but none for the whole leave.
                0
            } else if cx.missing_layer(Layer::Ring).is_none() {
                // dskit's `leave_timeout`.
                20_000_000_000
            } else {
                5_000_000_000
            };
            let Duration(timeout) = v.fields.or_value("timeout", Duration(default));
            let stop_after = v.time("stop_after");
            Some(Action::Leave { who: who?, timeout, stop_after })
        },
        ..CHANGE
    },
    Verb {
        name: "force-leave",
        help: "Serf: a failed member is made to leave",
        duration_error_help: "bring it back with `join`",
        layer: Layer::Serf,
        is_gossiped: false,
        parameters: &[
            WHO,
            keys! {
                "by" otherwise "another that runs": ValueType::Definition("selector"), "at whom the operator says so; `nodes` are those made to leave";
                "prune" default "false": ValueType::Flag, "the member is forgotten altogether";
            },
        ],
        read: |v| {
            let who = v.who();
            let (by, prune) = (v.select("by", PickRules::Unnamed), v.or_default("prune"));
            Some(Action::Serf { who: who?, what: SerfAction::ForceLeave { by, prune } })
        },
    },
    Verb {
        name: "scale",
        help: "the first `to` nodes of a group run, the others leave",
        parameters: &[keys! {
            "group" required "a": ValueType::Definition("scalar"), "its name";
            "to" required "10": ValueType::Number(0, MAX_NODES), "how many shall run; missing ones join";
        }],
        read: |v| v.scale(),
        ..CHANGE
    },
    Verb {
        name: "update",
        help: "nodes change their metadata",
        parameters: &[
            WHO,
            keys! { "meta_bytes" required "64": ValueType::Number(0, MAX_META), "its new length, with Serf 8 or more; its content is new each time"; },
        ],
        read: |v| {
            let who = v.who();
            let meta_bytes = v.fields.required::<u64>("meta_bytes");
            check_min_meta(&v.fields.at("meta_bytes"), meta_bytes.unwrap_or(0));
            Some(Action::Update { who: who?, meta_bytes: meta_bytes? as u16 })
        },
        ..CHANGE
    },
    Verb {
        name: "set-config",
        help: "nodes change their settings",
        is_gossiped: false,
        parameters: &[
            WHO,
            keys! {
                "config" required "{gossip_nodes: 4}": ValueType::Definition("config"), "settings laid over those in force";
                "by": ValueType::Word(&["restart", "live"]), "the original reads its settings only at start; `live` changes them in place";
            },
        ],
        read: |v| v.set_config(),
        ..CHANGE
    },
    Verb {
        name: "pause",
        help: "nodes freeze: sends block, receives wait, timers run",
        parameters: &[WHO],
        read: |v| Some(Action::Pause { who: v.who()? }),
        ..CONDITION
    },
    Verb {
        name: "slow",
        help: "nodes take their time over each message",
        parameters: &[
            WHO,
            keys! {
                "service" required "5ms": DURATION, "time for each message; this or `cpu`";
                "cpu": SHARE, "of a processor that is left, which stretches the microsecond that a message takes: 0.1 % is 1ms; for a process that hardly runs write `pause`";
            },
        ],
        read: |v| v.slow(),
        ..CONDITION
    },
    Verb {
        name: "clock",
        help: "clocks jump or drift",
        parameters: &[
            WHO,
            keys! {
                "offset" default "0s": ValueType::Definition("offset"), "a jump, either way";
                "drift" otherwise "as before": ValueType::Definition("drift"), "a rate error, either way";
            },
        ],
        read: |v| v.clock(),
        ..CONDITION
    },
];

impl VerbReader<'_> {
    /// The node whose name or address a joining process takes.
    fn other_node(&mut self, key: &'static str, who: Option<&Selector>) -> Option<Slot> {
        self.fields.read(key, |value| {
            let name = String::read(value)?;
            let slot = self.scope.slot_named(value)?;
            let own = Candidates::Set(SlotSet::from_slots([slot]));
            if self.scope.cluster.is_some() && who.is_some_and(|who| who.candidates == own) {
                let what = key.trim_end_matches("_of");
                value.error(format!("the node has this {what} already"), "name another node");
            }
            Some((slot, ResolvedValue::Text(self.scope.name(slot, &name))))
        })
    }

    /// How processes come back; `leaves`: they leave first, so that their names are free.
    fn restart_options(&mut self, leaves: bool) -> RestartOptions {
        let [new_name, new_address, keep_incarnation, from_snapshot] =
            ["name", "address", "incarnation", "state"].map(|key| self.word(key, [false, true]));
        // `snapshots::check` looks whether the nodes keep one, when all entries are read.
        if from_snapshot && self.fields.whole.cx.has_serf() == Some(false) {
            let help = "use a preset such as `serf-lan`, or write `lost`";
            self.fields.at("state").error("a snapshot needs Serf", help);
        }
        let renamed = [
            (
                Layer::Alertmanager,
                "an Alertmanager",
                "--cluster.peer-name` as the Prometheus operator does since Alertmanager 0.30",
            ),
            (Layer::Ring, "a member of Mimir, Loki or Tempo", "randomize_node_name: false`"),
        ];
        let cx = self.fields.whole.cx;
        let renamed = renamed.into_iter().find(|(layer, ..)| cx.missing_layer(*layer).is_none());
        if let Some((_, who, unless)) = renamed.filter(|_| !self.fields.has("name")) {
            let message = format!("{who} comes back under another name, and here under its own");
            let help = format!("write `name: new`; or `name: same`, if you set `{unless}");
            self.fields.whole.warn(message, help);
        }
        if new_address && !new_name && !leaves {
            self.warn_of_voting_servers();
        }
        RestartOptions { new_name, new_address, keep_incarnation, from_snapshot }
    }

    /// Warns of a LAN pool of Consul in which all members put clashes of names to the vote, after
    /// which the loser quits. Its servers do not.
    fn warn_of_voting_servers(&self) {
        let votes =
            |config: &Config| config.serf.is_some_and(|s| s.enable_name_conflict_resolution);
        let preset = self.fields.whole.cx.preset.get();
        let is_consul = preset.is_some_and(|preset| preset.name == "consul-lan");
        if is_consul && self.scope.cluster.is_some_and(|c| c.configs.iter().all(votes)) {
            let message = "who comes back too soon may lose the vote about its name and quit, as \
                           clients of Consul do; its servers do not vote";
            let help = "give the group of the servers \
                        `config: {enable_name_conflict_resolution: false}`";
            self.fields.at("address").warn(message, help);
        }
    }

    /// Warns if all Alertmanagers restart at once: what they keep in files is not simulated.
    fn warn_of_lost_silences(&self, who: Option<&Selector>) {
        let is_all = who.is_some_and(|who| *who == Selector::all(self.scope.all_slots()));
        if is_all && self.fields.whole.cx.missing_layer(Layer::Alertmanager).is_none() {
            let help = "real ones read both from files, unless these go with the pod; \
                        a `rolling-restart` keeps them";
            self.fields.whole.warn("all silences and the notification log are lost", help);
        }
    }

    fn rolling_restart(&mut self) -> Option<Action> {
        let who = self.who();
        let parallel = self.or_default::<u64>("parallel") as u32;
        let every = self.fields.required::<Duration>("every");
        let (down, leave) = (self.time("down"), self.or_default("leave"));
        let options = self.restart_options(leave);
        let via = self.via()?;
        if leave && options.from_snapshot && via.is_empty() {
            self.warn_empty_snapshot();
        }
        Some(Action::RollingRestart {
            who: who?,
            parallel,
            every: every?.0,
            down,
            leave,
            options,
            via,
        })
    }

    /// Warns of restarts from a snapshot after a leave, which empties the snapshot unless
    /// `rejoin_after_leave` is set.
    fn warn_empty_snapshot(&mut self) {
        let rejoins = |config: &Config| config.serf.is_some_and(|s| s.rejoin_after_leave);
        if self.scope.cluster.is_none_or(|cluster| cluster.configs.iter().any(rejoins)) {
            return;
        }
        let message =
            "who leaves remembers nobody in its snapshot: each comes back alone and stays so";
        let help = "name members to join through, as `retry_join` does: `via: node-0`; \
                    or set `rejoin_after_leave: true`";
        self.fields.at("state").warn(message, help);
    }

    fn scale(&mut self) -> Option<Action> {
        let (group, to) =
            (self.fields.required::<String>("group"), self.fields.required::<u64>("to"));
        let (group, to) = (group?, to? as u32);
        let Some(cluster) = self.scope.cluster else {
            return Some(Action::Scale { group: 0, to: 0 });
        };
        let Some(index) = cluster.groups.iter().position(|g| g.name == group) else {
            let names = cluster.groups.iter().map(|g| g.name.as_str());
            self.fields.at("group").unknown_word_error("there is no such group", &group, names);
            return None;
        };
        let size = cluster.groups[index].nodes;
        if to > size {
            let help = "give the group all nodes that it will ever have; \
                        those that come later may be a group with `start: stopped`";
            let message = format!("the group has {size} nodes in all");
            self.fields.at("to").error_with_help(message, "", help);
            return None;
        }
        Some(Action::Scale { group: index as u16, to })
    }

    fn set_config(&mut self) -> Option<Action> {
        let who = self.who();
        let live = self.word("by", [false, true]);
        let value = self.fields.required_value("config")?;
        let errors_before = value.cx.error_count();
        let patch = config::read(&value);
        if patch.resolved.is_empty() && value.cx.error_count() == errors_before {
            value.error("no setting changes", "name one");
        }
        self.fields.put("config", ResolvedValue::Map(patch.resolved.clone()));
        self.deferred.settings = Some(patch);
        Some(Action::SetConfig { who: who?, new_configs: Vec::new(), live })
    }

    fn slow(&mut self) -> Option<Action> {
        let who = self.who();
        let service = self.fields.optional::<Duration>("service");
        let cpu = self.fields.optional::<Share>("cpu");
        if !self.fields.has("service") && !self.fields.has("cpu") {
            self.fields.missing("service");
        }
        // At least one millionth, so that a small share is not taken for none, which is `pause`.
        let cpu_ppm = cpu.map_or(0, |Share(s)| ((s * 1e6).round() as u32).max(u32::from(s > 0.0)));
        if cpu.is_some() && cpu_ppm == 0 {
            self.fields.at("cpu").error("no processor at all", "use `pause`");
        }
        let service = service.map_or(0, |Duration(t)| t);
        let handling_time = CPU_TIME_PER_MESSAGE * 1_000_000 / u64::from(cpu_ppm.max(1));
        if cpu_ppm > 0 && handling_time.max(service) <= self.max_harmless_delay() {
            let message = format!(
                "a message takes {} instead of {} to handle, which nobody will notice",
                write_duration(handling_time),
                write_duration(CPU_TIME_PER_MESSAGE)
            );
            let help = "`cpu` stretches that work and nothing else; a process that hardly gets a processor is \
                        `pause`, as in the built-in scenario `starved-nodes`, and slow handling is `service: 1s`";
            self.fields.at("cpu").warn(message, help);
        }
        Some(Action::Slow { who: who?, service, cpu: cpu_ppm })
    }

    /// How long handling a message may take without failing a probe. A slow node falls behind when
    /// it needs a good part of the time between probes or between rounds of gossip.
    fn max_harmless_delay(&self) -> u64 {
        let configs = self.scope.cluster.into_iter().flat_map(|cluster| &cluster.configs);
        let delays = configs.flat_map(|c| [c.probe_interval / 20, c.gossip_interval / 4]);
        // An interval of 0 is none.
        delays.filter(|&delay| delay > 0).min().unwrap_or(u64::MAX)
    }

    fn clock(&mut self) -> Option<Action> {
        let who = self.who();
        let Offset(offset) = self.or_default("offset");
        let drift = self.fields.optional("drift").map(|Drift(drift)| drift);
        if !self.fields.has("offset") && !self.fields.has("drift") {
            let help = "add `offset: 5s` or `drift: 100ppm`";
            self.fields.whole.error_with_help("the clock stays right", "", help);
        }
        if offset != 0 && self.fields.whole.cx.missing_layer(Layer::Alertmanager).is_none() {
            let help = "a real one tells by its wall clock which alerts are resolved and which \
                        entry of its log is newer";
            self.fields.at("offset").warn("Alertmanagers do not notice the jump here", help);
        }
        Some(Action::Clock { who: who?, offset, drift })
    }
}
