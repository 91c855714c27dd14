//! Actions on nodes: starting, stopping, settings, metadata, clocks and slowdowns.

use wavetank_applications::Config;
use wavetank_protocol::rng::Probability;
use wavetank_sim_core::{
    Slot,
    plan::{
        Action, CPU_TIME_PER_MESSAGE, Candidates, Cluster, CrashKind, ProgramFault, RestartOptions,
        Role, Selector, SerfAction, SlotSet, Wait,
    },
};

use super::{ActionReader, ActionSpec, CHANGE, CONDITION, VIA, WHO};
use crate::{
    config_keys::Layer,
    keys::{COUNT, DURATION, FIXED_SELECTOR, Key, SHARE, ValueType, keys},
    lower::{
        cluster::{MAX_META, MAX_NODES},
        config,
        selector::{PickRules, fixed_slots},
        tags::check_min_meta,
    },
    read::{Drift, Duration, Offset, Scalar, Share},
    resolved::ResolvedValue,
    units::write_duration,
};

const RESTART: &[Key] = keys! {
    "name": ValueType::Word(&["same", "new"]), "Whether the node keeps its name.";
    "address": ValueType::Word(&["same", "new"]), "Whether the node keeps its address.";
    "incarnation": ValueType::Word(&["lost", "kept"]), "Whether the node keeps its incarnation number.";
    "state": ValueType::Word(&["lost", "snapshot"]), "Serf: `snapshot` restores the Lamport clocks and rejoins previously known members. Requires `snapshot: true`, set initially or by an earlier `set-config`. In a cluster with servers, the default is `snapshot` unless `data` is `wiped`.";
    "data": ValueType::Word(&["kept", "wiped", "recovered"]), "Servers: what happens to the Raft state. `recovered` keeps it and adds a `peers.json` that lists the servers of this event.";
    "node_id" otherwise "`new` if `data` is `wiped`": ValueType::Word(&["same", "new"]), "With servers: whether the node keeps its ID. Consul agents refuse a known ID under a new name.";
    "instance_id": ValueType::Word(&["same", "new"]), "dskit: whether the node keeps its ring instance. `new` requires `name: new`, and leaves the old instance in the ring unless it unregisters.";
};

pub(super) static ACTIONS: &[ActionSpec] = &[
    ActionSpec {
        name: "crash",
        help: "Kills nodes without a graceful leave.",
        duration_error_help: "add a `restart` event to bring the nodes back",
        parameters: &[
            WHO,
            keys! { "kind": ValueType::Word(&["process", "host"]), "After a `process` crash, the host refuses TCP connections. After a `host` crash, nothing responds."; },
        ],
        read: |v| {
            let (who, kind) = (v.who(), v.word("kind", [CrashKind::Process, CrashKind::Host]));
            Some(Action::Crash { who: who?, kind })
        },
        ..CHANGE
    },
    ActionSpec {
        name: "restart",
        help: "Kills nodes and starts them again.",
        duration_error_help: "use `delay` to set the downtime",
        parameters: &[
            WHO,
            keys! { "delay" default "0s": DURATION, "Downtime before the process starts again."; },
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
    ActionSpec {
        name: "rolling-restart",
        help: "Restarts nodes in batches.",
        duration_error_help: "use `down` to set the downtime",
        parameters: &[
            WHO,
            keys! {
                "parallel" default "1": COUNT, "Nodes per batch.";
                "every" required "30s": DURATION, "Time between batches. With `wait`, it is optional and a minimum.";
                "wait" otherwise "no condition": ValueType::Word(&["leader", "write", "voter", "healthy"]), "Servers: the next batch waits until each restarted server knows a leader, a write succeeds, the server is a voter, or autopilot finds all servers healthy.";
                "order": ValueType::Word(&["index", "leader-last", "leader-first"]), "Servers: the order of the restarts.";
                "down" default "0s": DURATION, "Downtime per node.";
                "leave" default "false": ValueType::Flag, "Leaves gracefully before stopping.";
            },
            RESTART,
            VIA,
        ],
        read: |v| v.rolling_restart(),
        ..CHANGE
    },
    ActionSpec {
        name: "rolling-replace",
        help: "Replaces nodes with stopped ones in batches, as an autoscaling group does.",
        parameters: &[
            WHO,
            keys! {
                "with" required "{group: new}": FIXED_SELECTOR, "Stopped nodes that replace them, in order.";
                "strategy": ValueType::Word(&["add-first", "stop-first"]), "Whether a batch starts before or after the nodes that it replaces stop.";
                "parallel" default "1": COUNT, "Nodes per batch.";
                "every" required "30s": DURATION, "Pause after a batch has started. With `wait`, it is optional and follows the wait.";
                "wait" otherwise "no condition": ValueType::Word(&["leader", "write", "voter", "healthy"]), "Servers: the condition that each new server must reach, as in `rolling-restart`.";
                "order": ValueType::Word(&["index", "leader-last", "leader-first"]), "Servers: the order in which nodes stop.";
                "leave" default "false": ValueType::Flag, "Leaves gracefully. Otherwise, the host shuts down.";
            },
        ],
        read: |v| v.rolling_replace(),
        ..CHANGE
    },
    ActionSpec {
        name: "discovery-outage",
        help: "Makes the DNS lookups fail by which nodes find their peers, in `retry_join`, dskit and Alertmanager.",
        parameters: &[WHO],
        read: |v| Some(Action::DiscoveryOutage { who: v.who()? }),
        ..CONDITION
    },
    ActionSpec {
        name: "join",
        help: "Starts stopped nodes and joins them to the cluster. Running nodes join again.",
        parameters: &[
            WHO,
            VIA,
            keys! {
                "name_of" otherwise "unchanged": ValueType::Text(""), "Starts with this node's name, which causes a name conflict if that node is running.";
                "address_of" otherwise "unchanged": ValueType::Text(""), "Starts at the address that this node had when it last stopped, as a new pod might, and receives traffic meant for it. The join is refused if a running node has that address.";
                "node_id_of" otherwise "unchanged": ValueType::Text(""), "Servers: starts with this node's ID, as a cloned disk would. Consul agents refuse to merge with a duplicate ID.";
            },
        ],
        read: |v| {
            let (who, via) = (v.who(), v.via());
            let [name_of, address_of, node_id_of] =
                ["name_of", "address_of", "node_id_of"].map(|key| v.other_node(key, who.as_ref()));
            if node_id_of.is_some() {
                v.require_servers(&v.fields.at_key("node_id_of"), "node_id_of");
            }
            Some(Action::Join { who: who?, via: via?, name_of, address_of, node_id_of })
        },
        ..CHANGE
    },
    ActionSpec {
        name: "await-join",
        help: "Waits until the real agents in `nodes`, or all of them, have joined. Other events can follow it with `after`.",
        duration_error_help: "use `after` with a `delay` on the next event",
        selects_real_agents: true,
        parameters: &[keys! {
            "nodes" otherwise "all real agents": FIXED_SELECTOR, "Real agents to wait for.";
        }],
        read: |v| v.await_join(),
        ..CHANGE
    },
    ActionSpec {
        name: "leave",
        help: "Makes nodes leave gracefully and stop.",
        duration_error_help: "add a `join` event to bring the nodes back",
        parameters: &[
            WHO,
            keys! {
                "timeout" otherwise "`5s` (Serf: `0s`, dskit: `20s`)": DURATION, "How long to wait for the leave broadcast. With Serf, limits the whole leave (the agent allows 3s after Ctrl-C). 0 means no limit.";
                "stop_after" default "0s": DURATION, "How long the process keeps running after the leave returns.";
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
    ActionSpec {
        name: "force-leave",
        help: "Serf: forces a failed member into the left state.",
        duration_error_help: "add a `join` event to bring the nodes back",
        layer: Layer::Serf,
        is_gossiped: false,
        parameters: &[
            WHO,
            keys! {
                "by" otherwise "another running node": ValueType::Definition("selector"), "Node on which the operator runs the command. `nodes` selects the members to remove.";
                "prune" default "false": ValueType::Flag, "Removes the member from member lists entirely.";
            },
        ],
        read: |v| {
            let who = v.who();
            let (by, prune) = (v.select("by", PickRules::Unnamed), v.or_default("prune"));
            Some(Action::Serf { who: who?, what: SerfAction::ForceLeave { by, prune } })
        },
        ..CONDITION
    },
    ActionSpec {
        name: "scale",
        help: "Resizes a group: its first `to` nodes run, joining if needed, and the others leave.",
        parameters: &[keys! {
            "group" required "a": ValueType::Definition("scalar"), "Group name.";
            "to" required "10": ValueType::Number(0, MAX_NODES), "Number of nodes that should be running.";
        }],
        read: |v| v.scale(),
        ..CHANGE
    },
    ActionSpec {
        name: "update",
        help: "Updates node metadata.",
        parameters: &[
            WHO,
            keys! { "meta_bytes" otherwise "the current size, or 64 without metadata": ValueType::Number(0, MAX_META), "New metadata size in bytes, at least 8 with Serf. The content changes every time."; },
        ],
        read: |v| {
            let who = v.who();
            let meta_bytes = v.fields.optional::<u64>("meta_bytes");
            check_min_meta(&v.fields.at("meta_bytes"), meta_bytes.unwrap_or(0));
            Some(Action::Update { who: who?, meta_bytes: meta_bytes.map(|bytes| bytes as u16) })
        },
        ..CHANGE
    },
    ActionSpec {
        name: "set-config",
        help: "Changes node settings.",
        is_gossiped: false,
        parameters: &[
            WHO,
            keys! {
                "config" required "{gossip_nodes: 4}": ValueType::Definition("config"), "Settings to change.";
                "by": ValueType::Word(&["restart", "live"]), "`restart` restarts the nodes, because memberlist reads settings only at startup. `live` changes them in place.";
            },
        ],
        read: |v| v.set_config(),
        ..CHANGE
    },
    ActionSpec {
        name: "pause",
        help: "Freezes nodes. Sends block and incoming messages wait, but timers keep running.",
        parameters: &[WHO],
        read: |v| Some(Action::Pause { who: v.who()? }),
        ..CONDITION
    },
    ActionSpec {
        name: "starve",
        help: "Starves nodes of CPU, which freezes them for irregular periods.",
        parameters: &[
            WHO,
            keys! {
                "severity" required "60%": SHARE, "Fraction of the time that a node is stalled. Stalls last 1s on average at 50%, and 9s at 90%.";
            },
        ],
        read: |v| v.starve(),
        ..CONDITION
    },
    ActionSpec {
        name: "disk",
        help: "Slows down or freezes the disks of servers. Raft's heartbeats do not use the disk.",
        parameters: &[
            WHO,
            keys! {
                "latency" otherwise "frozen": DURATION, "Time per write.";
            },
        ],
        read: |v| {
            v.require_servers(&v.fields.whole, "disk");
            let who = v.who();
            let latency = v.fields.optional::<Duration>("latency").map(|Duration(time)| time);
            Some(Action::Program { who: who?, fault: ProgramFault::Disk(latency) })
        },
        ..CONDITION
    },
    ActionSpec {
        name: "slow",
        help: "Slows down message processing.",
        parameters: &[
            WHO,
            keys! {
                "service" required "5ms": DURATION, "Processing time per message. Set `service` or `cpu`.";
                "cpu": SHARE, "CPU available to the process. Scales the 1us that each message takes, so 0.1% means 1ms. For a starved process, use `starve`.";
            },
        ],
        read: |v| v.slow(),
        ..CONDITION
    },
    ActionSpec {
        name: "clock",
        help: "Makes node clocks jump or drift.",
        parameters: &[
            WHO,
            keys! {
                "offset" default "0s": ValueType::Definition("offset"), "Clock jump, positive or negative.";
                "drift" otherwise "unchanged": ValueType::Definition("drift"), "Clock drift, positive or negative.";
            },
        ],
        read: |v| v.clock(),
        ..CONDITION
    },
];

impl ActionReader<'_> {
    /// Reads the node whose name or address a joining process reuses.
    fn other_node(&mut self, key: &'static str, who: Option<&Selector>) -> Option<Slot> {
        self.fields.read(key, |value| {
            let name = String::read(value)?;
            let slot = self.scope.slot_named(value)?;
            let own = Candidates::Set(SlotSet::from_slots([slot]));
            if self.scope.cluster.is_some() && who.is_some_and(|who| who.candidates == own) {
                let what = key.trim_end_matches("_of");
                value.error(format!("node already has this {what}"), "use a different node");
            }
            Some((slot, ResolvedValue::Text(self.scope.name(slot, &name))))
        })
    }

    /// Reads the restart options. `leaves` is whether nodes leave first, which frees their names.
    fn restart_options(&mut self, leaves: bool) -> RestartOptions {
        let [new_name, new_address, keep_incarnation] =
            ["name", "address", "incarnation"].map(|key| self.word(key, [false, true]));
        let data = self.server_word("data", [(false, false), (true, false), (false, true)]);
        let (wipe_data, recover) = data.unwrap_or_default();
        let new_id = self.server_word("node_id", [false, true]).unwrap_or(wipe_data);
        // The data directory of a Consul or Nomad agent includes its Serf snapshot.
        let from_snapshot = if self.has_servers() && !self.fields.has("state") {
            let snapshots = |config: &Config| config.serf.is_some_and(|serf| serf.snapshot);
            !wipe_data && self.scope.cluster.is_some_and(|c| c.configs.iter().all(snapshots))
        } else {
            self.word("state", [false, true])
        };
        // `snapshots::check` verifies that snapshots are enabled, after all events are read.
        if from_snapshot && self.fields.whole.cx.has_serf() == Some(false) {
            let help = "use a preset such as `serf-lan`, or `state: lost`";
            self.fields.at("state").error("`state: snapshot` requires Serf", help);
        }
        let renamed = [
            (
                Layer::Alertmanager,
                "Alertmanager",
                "--cluster.peer-name` (as the Prometheus Operator does since Alertmanager 0.30)",
            ),
            (Layer::Ring, "Mimir, Loki or Tempo", "randomize_node_name: false`"),
        ];
        let cx = self.fields.whole.cx;
        let renamed = renamed.into_iter().find(|(layer, ..)| cx.missing_layer(*layer).is_none());
        if let Some((_, who, unless)) = renamed.filter(|_| !self.fields.has("name")) {
            let message = format!(
                "{who} normally restarts under a new name, but this restart keeps the old one"
            );
            let help = format!("add `name: new`, or `name: same` if you set `{unless}");
            self.fields.whole.warn(message, help);
        }
        let new_instance = self.new_instance(new_name);
        if new_address && !new_name && !leaves {
            self.warn_of_voting_servers();
        }
        RestartOptions {
            new_name,
            new_instance,
            new_address,
            keep_incarnation,
            from_snapshot,
            new_id,
            wipe_data,
            recover,
        }
    }

    /// Reads whether a restarted process registers a new instance in the dskit ring.
    fn new_instance(&mut self, new_name: bool) -> bool {
        if !self.fields.has("instance_id") {
            return false;
        }
        let is_new = self.word("instance_id", [false, true]);
        let at = self.fields.at("instance_id");
        if self.fields.whole.cx.missing_layer(Layer::Ring).is_some() {
            at.error("this key requires dskit", "use `preset: dskit`");
        } else if is_new && !new_name {
            at.error("a new instance ID requires a new node name", "add `name: new`");
        }
        is_new
    }

    /// Warns if every node in a Consul LAN pool resolves name conflicts by vote, which shuts down
    /// the loser. Real Consul servers have this disabled.
    fn warn_of_voting_servers(&self) {
        let votes =
            |config: &Config| config.serf.is_some_and(|s| s.enable_name_conflict_resolution);
        let preset = self.fields.whole.cx.preset.get();
        let is_consul = preset.is_some_and(|preset| preset.name == "consul-lan");
        if is_consul && self.scope.cluster.is_some_and(|c| c.configs.iter().all(votes)) {
            let message = "a node that restarts too quickly can lose the name conflict vote and \
                shut down; Consul clients do this, but servers do not";
            let help = "add `config: {enable_name_conflict_resolution: false}` to the server group";
            self.fields.at("address").warn(message, help);
        }
    }

    /// Warns if all Alertmanagers restart simultaneously, because their on-disk state is not
    /// simulated.
    fn warn_of_lost_silences(&self, who: Option<&Selector>) {
        let is_all = who.is_some_and(|who| *who == Selector::all(self.scope.all_slots()));
        if is_all && self.fields.whole.cx.missing_layer(Layer::Alertmanager).is_none() {
            let help = "Alertmanager normally restores both from disk, which is not simulated; \
                use `rolling-restart` to keep them";
            self.fields
                .whole
                .warn("restarting all nodes loses all silences and the notification log", help);
        }
    }

    /// Reads a rollout's `parallel`, `wait`, `order` and `every`.
    fn pace(&mut self) -> (u32, Option<Wait>, Option<Role>, Option<Duration>) {
        let parallel = self.or_default::<u64>("parallel") as u32;
        let wait =
            self.server_word("wait", [Wait::Leader, Wait::Write, Wait::Voter, Wait::Healthy]);
        let servers = self.scope.cluster.and_then(|cluster| cluster.servers.as_ref());
        if wait == Some(Wait::Write) && servers.is_some_and(|servers| servers.writers == 0) {
            self.fields.at("wait").error("no client writes", "set `writers` to 1 or more");
        }
        let last =
            self.server_word("order", [None, Some(Role::Leader), Some(Role::Followers)]).flatten();
        let every = match wait {
            Some(_) => Some(self.fields.or_value("every", Duration(0))),
            None => self.fields.required::<Duration>("every"),
        };
        (parallel, wait, last, every)
    }

    fn rolling_replace(&mut self) -> Option<Action> {
        let who = self.who();
        let with = self.fields.required_value("with");
        let with = with.and_then(|_| self.fields.read("with", |with| self.scope.read_fixed(with)));
        let adds_first = self.word("strategy", [true, false]);
        let ((parallel, wait, last, every), leave) = (self.pace(), self.or_default("leave"));
        let (who, with, every) = (who?, with?, every?.0);
        if fixed_slots(&who).is_some_and(|old| old.iter().all(|slot| with.contains(slot))) {
            let help = "use a group with `start: stopped`, or use `rolling-restart`";
            self.fields.at("with").error("nodes cannot replace themselves", help);
        }
        let servers = self.scope.cluster.and_then(|cluster| cluster.servers.as_ref());
        if let (Some(servers), Some(old)) = (servers, fixed_slots(&who))
            && !old.intersection(&servers.slots).is_empty()
            && with.intersection(&servers.slots).is_empty()
        {
            let help = "add their group to `servers`, as in `servers: [old, new]`";
            self.fields.at("with").error("clients cannot replace servers", help);
        }
        Some(Action::RollingReplace { who, with, adds_first, parallel, every, leave, wait, last })
    }

    fn rolling_restart(&mut self) -> Option<Action> {
        let who = self.who();
        let (parallel, wait, last, every) = self.pace();
        let (down, leave) = (self.time("down"), self.or_default("leave"));
        let options = self.restart_options(leave);
        let via = self.via()?;
        if leave && options.from_snapshot && via.is_empty() && !self.has_servers() {
            self.warn_empty_snapshot();
        }
        Some(Action::RollingRestart {
            who: who?,
            parallel,
            every: every?.0,
            down,
            leave,
            wait,
            last,
            options,
            via,
        })
    }

    /// Warns about restarts from a snapshot after a leave, which clears the snapshot unless
    /// `rejoin_after_leave` is set.
    fn warn_empty_snapshot(&mut self) {
        let rejoins = |config: &Config| config.serf.is_some_and(|s| s.rejoin_after_leave);
        if self.scope.cluster.is_none_or(|cluster| cluster.configs.iter().any(rejoins)) {
            return;
        }
        let message = "leaving clears the snapshot, so restarted nodes never rejoin the cluster";
        let help = "add nodes to join through, such as `via: node-0` (like `retry_join`), or set \
            `rejoin_after_leave: true`";
        self.fields.at("state").warn(message, help);
    }

    fn await_join(&mut self) -> Option<Action> {
        let real = self.scope.cluster.map_or_else(|| self.scope.all_slots(), Cluster::real_slots);
        if real.is_empty() {
            let help = "add `real_agents: [NAME]` to `cluster`";
            self.fields.allow(["nodes"]);
            return self.fields.whole.reject("`await-join` requires real agents", help);
        }
        if !self.fields.has("nodes") {
            return Some(Action::AwaitJoin { who: real });
        }
        let who =
            self.fields.read("nodes", |nodes| self.scope.read_fixed(nodes))?.intersection(&real);
        if who.is_empty() {
            let help = "select agents from `cluster.real_agents`";
            return self.fields.at("nodes").reject("selector matches no real agents", help);
        }
        Some(Action::AwaitJoin { who })
    }

    fn scale(&mut self) -> Option<Action> {
        let (group, to) =
            (self.fields.required::<String>("group"), self.fields.required::<u64>("to"));
        let (group, to) = (group?, to? as u32);
        let Some(cluster) = self.scope.cluster else {
            return Some(Action::Scale { group: 0, to: 0 });
        };
        let Some(index) = self.scope.groups.iter().position(|g| g.name == group) else {
            let names = self.scope.groups.iter().map(|g| g.name.as_str());
            self.fields.at("group").unknown_word_error("unknown group", &group, names);
            return None;
        };
        let size = cluster.groups[index].nodes;
        if to > size {
            let help = "set the group's `nodes` to its maximum size; to add nodes later, use a \
                group with `start: stopped`";
            let message = format!("cannot scale beyond the group's size of {size}");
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
            value.error("`config` is empty", "add at least one setting");
        }
        self.fields.put("config", ResolvedValue::Map(patch.resolved.clone()));
        self.deferred.settings = Some(patch);
        Some(Action::SetConfig { who: who?, new_configs: Vec::new(), live })
    }

    fn starve(&mut self) -> Option<Action> {
        let who = self.who();
        let Share(severity) = self.fields.required("severity")?;
        if severity <= 0.0 || severity >= 1.0 {
            let help = "use a value such as `60%`, or `pause` to freeze a node completely";
            self.fields.at("severity").error("`severity` must be above 0% and below 100%", help);
        }
        Some(Action::Starve { who: who?, severity: Probability::from_share(severity) })
    }

    fn slow(&mut self) -> Option<Action> {
        let who = self.who();
        let service = self.fields.optional::<Duration>("service");
        let cpu = self.fields.optional::<Share>("cpu");
        if !self.fields.has("service") && !self.fields.has("cpu") {
            self.fields.missing("service");
        }
        // Use at least 1 ppm, so that a tiny percentage does not round to 0.
        let cpu_ppm = cpu.map_or(0, |Share(s)| ((s * 1e6).round() as u32).max(u32::from(s > 0.0)));
        if cpu.is_some() && cpu_ppm == 0 {
            self.fields
                .at("cpu")
                .error("`cpu` must be greater than 0%", "use `pause` to freeze a node");
        }
        let service = service.map_or(0, |Duration(t)| t);
        let handling_time = CPU_TIME_PER_MESSAGE * 1_000_000 / u64::from(cpu_ppm.max(1));
        if cpu_ppm > 0 && handling_time.max(service) <= self.max_harmless_delay() {
            let message = format!(
                "handling a message takes {} instead of {}, which has no noticeable effect",
                write_duration(handling_time),
                write_duration(CPU_TIME_PER_MESSAGE)
            );
            let help = "`cpu` only scales message handling time; use `starve` for a CPU-starved \
                process, or `service: 1s` for slow handling";
            self.fields.at("cpu").warn(message, help);
        }
        Some(Action::Slow { who: who?, service, cpu: cpu_ppm })
    }

    /// Returns the longest message handling time that cannot fail a probe. A slow node falls behind
    /// once handling takes a significant part of the probe or gossip interval.
    fn max_harmless_delay(&self) -> u64 {
        let configs = self.scope.cluster.into_iter().flat_map(|cluster| &cluster.configs);
        let delays = configs.flat_map(|c| [c.probe_interval / 20, c.gossip_interval / 4]);
        // An interval of 0 disables the timer.
        delays.filter(|&delay| delay > 0).min().unwrap_or(u64::MAX)
    }

    fn clock(&mut self) -> Option<Action> {
        let who = self.who();
        let Offset(offset) = self.or_default("offset");
        let drift = self.fields.optional("drift").map(|Drift(drift)| drift);
        if !self.fields.has("offset") && !self.fields.has("drift") {
            let help = "add `offset: 5s` or `drift: 100ppm`";
            self.fields.whole.error_with_help("`clock` requires `offset` or `drift`", "", help);
        }
        if offset != 0 && self.fields.whole.cx.missing_layer(Layer::Alertmanager).is_none() {
            let help = "the real Alertmanager uses the wall clock to resolve alerts and to order \
                notification log entries";
            self.fields
                .at("offset")
                .warn("the effect of a clock jump on Alertmanager is not simulated", help);
        }
        Some(Action::Clock { who: who?, offset, drift })
    }
}
