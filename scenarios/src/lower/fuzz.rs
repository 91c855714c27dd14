//! Reads the `fuzz` section: the bounds of random fault schedules, and the properties to check.

use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::{
    Nanos,
    formulas::push_pull_scale,
    time::{MILLISECOND, MINUTE, SECOND},
};
use wavetank_sim_core::{
    Slot,
    expectation::Deadline,
    metrics::{self, Metric},
    plan::{Cluster, Group, Servers},
    threshold::Threshold,
};

use super::thresholds;
use crate::{
    keys::{DURATION, Key, SHARE, ValueType, keys},
    read::{Duration, Fields, Share},
    resolved::ResolvedValue,
    write_duration,
};

pub(crate) const FUZZ: &[Key] = keys! {
    "faults" otherwise "all that apply and are not opt-in": ValueType::Definition("fault-kinds"), "Kinds of fault to generate: `crash`, `leave`, `restart`, `update`, `pause`, `slow`, `loss`, `delay`, `duplicate`, `block` and `partition`. With servers, also `disk`. With services, `fail-service`, `flap-service` and `deregister-service`. With locks, `release-lock`. The opt-in kinds are `readdress`, `reuse-address`, `wipe` and `permanent-loss`.";
    "extra_faults" otherwise "none": ValueType::Definition("fault-kinds"), "Kinds of fault to generate in addition to `faults`. Use it to add opt-in kinds to the defaults.";
    "max_faults" default "3": ValueType::Number(1, 100), "Maximum number of faults per case.";
    "max_duration" otherwise "`2m`, or more for partitions": DURATION, "Maximum length of a fault, or downtime of a restart. By default, a partition can last at least twice the preset's deadline for detecting a crash, so that both sides can mark each other dead.";
    "max_nodes" default "30%": SHARE, "Maximum fraction of the nodes that one fault affects. A fault affects at least one node.";
    "max_loss" default "40%": SHARE, "Maximum probability of `loss` and `duplicate`.";
    "max_delay" default "200ms": DURATION, "Maximum added latency of `delay`, time per message of `slow`, and time per write of `disk`.";
    "settle" otherwise "from the settings, at least `5m`": DURATION, "Time without faults at the end of each case. The default covers the deadlines of all health checks.";
    "properties" otherwise "`recovers`, `no-extra-push-pull` and, with servers, `raft-is-safe`": ValueType::Definition("properties"), "Built-in properties to check: `recovers`, `no-extra-push-pull`, `converges`, `no-false-positives` and `no-missed-updates`. With servers, also `raft-is-safe` and `has-leader`.";
    "thresholds" otherwise "none": ValueType::Definition("thresholds"), "Thresholds that each case must meet. `wavetank fuzz` ignores the top-level `thresholds`.";
};

/// A kind of fault, which affects some nodes or the whole network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Some [expendable](FuzzBounds::expendable) nodes crash for good.
    Crash,
    /// Some [expendable](FuzzBounds::expendable) nodes leave gracefully.
    Leave,
    /// Some nodes stop and come back at the same address.
    Restart,
    /// Some nodes stop and come back at a new address, which can cause name conflicts.
    Readdress,
    /// Some nodes stop, and new nodes with other names start at their addresses.
    ReuseAddress,
    /// Some nodes stop and come back without their data, such as a server's Raft state.
    Wipe,
    /// Some servers, ring instances or Docker managers crash or leave for good.
    PermanentLoss,
    /// Some nodes change their metadata.
    Update,
    /// Some nodes freeze.
    Pause,
    /// Some nodes are slow to process each message.
    Slow,
    /// UDP packets are lost.
    Loss,
    /// UDP packets and TCP messages are delayed.
    Delay,
    /// UDP packets are duplicated.
    Duplicate,
    /// Either UDP or TCP is blocked on some nodes.
    Block,
    /// Some nodes are partitioned from the rest, in one or both directions. memberlist alone may
    /// not recover: once the sides declare each other dead, they stop contacting each other.
    Partition,
    /// The disks of some Consul or Nomad servers are slow or frozen.
    Disk,
    /// Some instances of a service exit or hang.
    FailService,
    /// Some instances of a service fail and recover repeatedly.
    FlapService,
    /// Some instances of a service are deregistered.
    DeregisterService,
    /// The holder of a lock releases it or is killed.
    ReleaseLock,
}

/// A part of a scenario that a fault or a property requires.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Requirement {
    Servers,
    Services,
    Locks,
}

impl Fault {
    /// All kinds with their names.
    pub const NAMED: [(&'static str, Self); 20] = [
        ("crash", Self::Crash),
        ("leave", Self::Leave),
        ("restart", Self::Restart),
        ("readdress", Self::Readdress),
        ("reuse-address", Self::ReuseAddress),
        ("wipe", Self::Wipe),
        ("permanent-loss", Self::PermanentLoss),
        ("update", Self::Update),
        ("pause", Self::Pause),
        ("slow", Self::Slow),
        ("loss", Self::Loss),
        ("delay", Self::Delay),
        ("duplicate", Self::Duplicate),
        ("block", Self::Block),
        ("partition", Self::Partition),
        ("disk", Self::Disk),
        ("fail-service", Self::FailService),
        ("flap-service", Self::FlapService),
        ("deregister-service", Self::DeregisterService),
        ("release-lock", Self::ReleaseLock),
    ];

    /// Returns all kinds that apply to every cluster, with or without servers.
    pub fn all() -> Vec<Self> {
        Self::NAMED.iter().map(|(_, kind)| *kind).filter(|kind| kind.requires().is_none()).collect()
    }

    /// Returns whether the kind is generated only on request, because the products need an operator
    /// to recover from it.
    const fn is_opt_in(self) -> bool {
        matches!(self, Self::Readdress | Self::ReuseAddress | Self::Wipe | Self::PermanentLoss)
    }

    const fn requires(self) -> Option<Requirement> {
        match self {
            Self::Disk => Some(Requirement::Servers),
            Self::FailService | Self::FlapService | Self::DeregisterService => {
                Some(Requirement::Services)
            }
            Self::ReleaseLock => Some(Requirement::Locks),
            _ => None,
        }
    }
}

/// A property that a cluster should have under any fault schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Property {
    /// After the faults stop, every health check passes again within its deadline.
    Recovers,
    /// Without faults, updates do not need push/pull sync significantly more often than with the
    /// preset's settings.
    NoExtraPushPull,
    /// All member lists are correct at the end of the run, after the faults have stopped.
    Converges,
    /// No healthy node declares another healthy, reachable node dead.
    NoFalsePositives,
    /// Every update and crash reaches every running node before push/pull sync should have repaired
    /// it, and [`Self::NoExtraPushPull`] holds.
    NoMissedUpdates,
    /// No term has two leaders, and no committed write is lost. Requires servers.
    RaftIsSafe,
    /// The servers have a leader at the end of the run. Requires servers.
    HasLeader,
}

impl Property {
    /// All properties with their names.
    pub const NAMED: [(&'static str, Self); 7] = [
        ("recovers", Self::Recovers),
        ("no-extra-push-pull", Self::NoExtraPushPull),
        ("converges", Self::Converges),
        ("no-false-positives", Self::NoFalsePositives),
        ("no-missed-updates", Self::NoMissedUpdates),
        ("raft-is-safe", Self::RaftIsSafe),
        ("has-leader", Self::HasLeader),
    ];

    fn requires(self) -> Option<Requirement> {
        matches!(self, Self::RaftIsSafe | Self::HasLeader).then_some(Requirement::Servers)
    }

    /// Returns the property's description in reports.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Recovers => "recovers after the faults stop",
            Self::NoExtraPushPull => "needs push/pull no more often than the defaults",
            Self::Converges => "converges after the faults stop",
            Self::NoFalsePositives => "no false positives between healthy nodes",
            Self::NoMissedUpdates => "no missed updates",
            Self::RaftIsSafe => "no Raft safety violations",
            Self::HasLeader => "has a leader after the faults stop",
        }
    }

    /// Returns the metric and expression of the threshold that each case must meet, if a threshold
    /// can express the property.
    pub const fn threshold(self) -> Option<(&'static Metric, &'static str)> {
        Some(match self {
            Self::Recovers | Self::NoExtraPushPull => return None,
            // Any finite time passes.
            Self::Converges => (&metrics::CONVERGENCE, "max < 1000h"),
            Self::NoFalsePositives => (&metrics::FALSE_POSITIVES_UNIMPAIRED, "count == 0"),
            // `missed` also counts a straggler that stops while it waits for push/pull sync.
            Self::NoMissedUpdates => (&metrics::MEMBERS_CHECK, "count == 0"),
            Self::RaftIsSafe => (&metrics::RAFT_VIOLATIONS, "count == 0"),
            Self::HasLeader => (&metrics::LEADER_DOWNTIME, "max < 1000h"),
        })
    }
}

/// Some nodes that a fault can target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Targets {
    /// A random part of all nodes.
    Any,
    /// A random part of the nodes that match a selector's key, such as `nodes: clients`.
    Among(String),
    /// All nodes of a selector, such as `leader` or a node's name.
    Exactly(String),
}

/// The bounds of random fault schedules. See the `fuzz` section of the scenario reference.
#[derive(Clone, Debug, PartialEq)]
pub struct FuzzBounds {
    /// The kinds of fault. There is at least one.
    pub faults: Vec<Fault>,
    /// Whether faults can target the leader, the followers or the servers. The cluster must have
    /// servers.
    pub targets_servers: bool,
    /// Whether the cluster has a dskit ring, in which a new node registers a new instance.
    pub has_ring: bool,
    /// The nodes that the cluster can lose for good. Without any, `crash` and `leave` target the
    /// essential nodes.
    pub expendable: Vec<Targets>,
    /// The servers, ring instances or Docker managers. Without any, `permanent-loss` targets the
    /// expendable nodes.
    pub essential: Vec<Targets>,
    /// The names of the services that faults can target.
    pub services: Vec<String>,
    /// The names of the locks that faults can target. With any, faults also target their holders.
    pub locks: Vec<String>,
    /// Maximum number of faults per case.
    pub max_faults: usize,
    /// Maximum length of a fault, in nanoseconds.
    pub max_duration: Nanos,
    /// The factor by which partitions last longer than other faults.
    pub partition_scale: u64,
    /// Maximum fraction of the nodes that one fault affects.
    pub max_nodes: f64,
    /// Maximum probability of loss and duplication.
    pub max_loss: f64,
    /// Maximum added latency or processing time, in nanoseconds.
    pub max_delay: Nanos,
    /// Time without faults at the end of each case, in nanoseconds.
    pub settle: Nanos,
    /// The built-in properties to check.
    pub properties: Vec<Property>,
    /// The thresholds that each case must meet.
    pub thresholds: Vec<Threshold>,
}

pub(super) fn read(fields: &mut Fields<'_>, cluster: Option<&Cluster>) -> FuzzBounds {
    // An invalid `cluster` section has its own errors.
    let has_servers = cluster.is_none_or(|cluster| cluster.servers.is_some());
    let servers = cluster.and_then(|cluster| cluster.servers.as_ref());
    let all = || servers.iter().map(|servers| &servers.applications.definitions);
    let services: Vec<_> = all().flat_map(|all| &all.services).map(|s| s.name.clone()).collect();
    let locks: Vec<_> = all().flat_map(|all| &all.locks).map(|lock| lock.name.clone()).collect();
    let is_unmet = |requirement: &Requirement| match requirement {
        Requirement::Servers => !has_servers,
        Requirement::Services => cluster.is_some() && services.is_empty(),
        Requirement::Locks => cluster.is_some() && locks.is_empty(),
    };
    let lacks = |kind: Fault| kind.requires().filter(is_unmet);
    let (expendable, essential) = cluster.map(targets).unwrap_or_default();
    let mut faults = words(fields, "faults", &Fault::NAMED, lacks).unwrap_or_else(|| {
        let is_loss = |kind| matches!(kind, Fault::Crash | Fault::Leave) && expendable.is_empty();
        let kinds = Fault::NAMED.into_iter().map(|(_, kind)| kind);
        kinds.filter(|&kind| lacks(kind).is_none() && !kind.is_opt_in() && !is_loss(kind)).collect()
    });
    faults.extend(words(fields, "extra_faults", &Fault::NAMED, lacks).unwrap_or_default());
    if faults.is_empty() && fields.at("faults").node.children().next().is_none() {
        fields.at("faults").error("expected at least one kind of fault", "such as `[crash, loss]`");
    }
    let max_faults = fields.or_default::<u64>("max_faults") as usize;
    let preset = fields.whole.cx.preset.get();
    let detection = preset.zip(cluster).map(|(p, c)| Deadline::detection(&p.config, c.slots()).due);
    let (max_duration, partition_scale) = match fields.optional("max_duration") {
        Some(Duration(time)) => (time, 1),
        None => (2 * MINUTE, detection.map_or(1, |due| due.div_ceil(MINUTE))),
    };
    let Duration(max_delay) = fields.or_default("max_delay");
    for (key, time) in [("max_duration", max_duration), ("max_delay", max_delay)] {
        if time < MILLISECOND {
            fields.at(key).error("duration must be at least 1ms", "");
        }
    }
    let [max_nodes, max_loss] =
        ["max_nodes", "max_loss"].map(|key| fields.or_default::<Share>(key).0);
    let needed = cluster.map_or(0, settling_time);
    let settle = fields.optional::<Duration>("settle").map_or(needed, |Duration(time)| time);
    let lacks = |property: Property| property.requires().filter(is_unmet);
    let properties = words(fields, "properties", &Property::NAMED, lacks).unwrap_or_else(|| {
        [Property::Recovers, Property::NoExtraPushPull, Property::RaftIsSafe]
            .into_iter()
            .filter(|p| lacks(*p).is_none())
            .collect()
    });
    if settle < needed && properties.contains(&Property::Recovers) {
        let help = format!("use at least `{}`, or remove `settle`", write_duration(needed));
        fields.at("settle").warn("cases may end before a health check is overdue", help);
    }
    let thresholds = fields.read("thresholds", |value| {
        // Random faults can produce the samples that the timeline lacks.
        let (thresholds, resolved) = thresholds::read(value, cluster, None);
        Some((thresholds, ResolvedValue::Map(resolved)))
    });
    FuzzBounds {
        faults,
        targets_servers: has_servers,
        has_ring: preset.and_then(|p| p.config.app).is_some_and(|app| app.kind == Kind::Ring),
        expendable,
        essential,
        services,
        locks,
        max_faults,
        max_duration,
        partition_scale,
        max_nodes,
        max_loss,
        max_delay,
        settle,
        properties,
        thresholds: thresholds.unwrap_or_default(),
    }
}

/// Returns the expendable nodes and the essential ones.
fn targets(cluster: &Cluster) -> (Vec<Targets>, Vec<Targets>) {
    /// The most Docker workers that faults can remove. No selector describes all of them.
    const WORKERS: usize = 16;
    let among = |key: &str| Targets::Among(key.to_owned());
    let exactly = |selector: &str| Targets::Exactly(selector.to_owned());
    if let Some(servers) = &cluster.servers {
        let has_clients = servers.slots.len() < cluster.simulated_slots();
        let mut expendable = Vec::from_iter(has_clients.then(|| among("nodes: clients")));
        let contenders = &servers.applications.contenders;
        let are_clients = contenders.iter().all(|all| all.intersection(&servers.slots).is_empty());
        expendable.extend((are_clients && !contenders.is_empty()).then(|| exactly("holder")));
        return (expendable, vec![among("nodes: servers"), exactly("leader")]);
    }
    let app = |group: &Group| cluster.configs[usize::from(group.config)].app;
    match cluster.groups.first().and_then(app) {
        Some(ring) if ring.kind == Kind::Ring => {
            let of = |in_ring: bool| {
                let groups = cluster.groups.iter().filter(|group| group.real.is_none());
                let groups = groups.filter(|g| app(g).is_some_and(|app| app.in_ring == in_ring));
                groups.map(|group| among(&format!("group: \"{}\"", group.name))).collect()
            };
            (of(false), of(true))
        }
        Some(docker) if docker.kind == Kind::NetworkDb && docker.managers > 0 => {
            let nodes = cluster.simulated_slots();
            let managers = docker.managers.min(nodes);
            let named = |slot| exactly(&format!("\"{}\"", cluster.name(Slot(slot))));
            (
                (managers..nodes).take(WORKERS).map(named).collect(),
                (0..managers).map(named).collect(),
            )
        }
        _ => (vec![Targets::Any], Vec::new()),
    }
}

/// Reads one word or a list of them, or returns `None` if the key is missing. `lacks` returns
/// what a word requires and the scenario does not have.
fn words<T: Copy>(
    fields: &mut Fields<'_>,
    key: &'static str,
    named: &[(&str, T)],
    lacks: impl Fn(T) -> Option<Requirement>,
) -> Option<Vec<T>> {
    fields.read(key, |value| {
        let found = value.one_or_more().filter_map(|item| {
            let (name, word) = item.word(named.iter().copied())?;
            if let Some(requirement) = lacks(word) {
                let (what, help) = match requirement {
                    Requirement::Servers => (
                        "servers",
                        "add `consul: {servers: 3}` or `nomad: {servers: 3}` to `cluster`",
                    ),
                    Requirement::Services => {
                        ("a service", "define one under the top-level key `services`")
                    }
                    Requirement::Locks => ("a lock", "define one under the top-level key `locks`"),
                };
                item.error(format!("`{name}` requires {what}"), help);
            }
            Some((name, word))
        });
        let (names, values) =
            found.map(|(name, v)| (ResolvedValue::Plain(name.to_owned()), v)).unzip();
        Some((values, ResolvedValue::List(names)))
    })
}

/// Returns an upper bound on the time from the last fault until every health check that still fails
/// is overdue. `docs/metrics.md` defines the deadlines.
fn settling_time(cluster: &Cluster) -> Nanos {
    let nodes = cluster.slots();
    let wan = cluster.servers.as_ref().filter(|_| cluster.datacenters.len() > 1);
    let wan = wan.and_then(|servers| Some((servers.wan.as_ref()?, servers.slots.len())));
    let of_pool = |(config, nodes): (&Config, u32)| {
        let detection = Deadline::detection(config, nodes);
        let app = config.app.map_or(0, |app| match app.kind {
            Kind::Ring => app.auto_forget.max(app.heartbeat_timeout) + app.heartbeat_period,
            Kind::NetworkDb => 2 * app.bulk_sync_interval,
            Kind::UserProgram | Kind::Alertmanager => 0,
        });
        let split = Deadline::split(std::slice::from_ref(config), nodes);
        let deadline = detection.expires.saturating_add(app).max(split);
        // A check may start to fail only when the nodes detect the last fault.
        deadline.max(30 * config.probe_interval).saturating_add(detection.due)
    };
    let pools = cluster.configs.iter().map(|config| (config, nodes)).chain(wan);
    let gossip = pools.map(of_pool).max().unwrap_or(0);
    let servers = cluster.servers.as_ref().map_or(0, |servers| server_repair_time(servers, nodes));
    let time = gossip.saturating_add(servers).clamp(5 * MINUTE, 24 * 60 * MINUTE);
    time.next_multiple_of(SECOND)
}

/// Returns the time that servers, services and locks may need after gossip has recovered.
fn server_repair_time(servers: &Servers, nodes: u32) -> Nanos {
    let (config, all) = (&servers.config, &servers.applications.definitions);
    let failover = (10 * config.raft.election_timeout).max(MINUTE) + config.rpc_hold_timeout;
    let check = all.services.iter().map(|service| service.check.longest_delay()).max();
    // An anti-entropy retry takes up to 2.5 intervals of 1m, which grow no faster with the cluster
    // than those of push/pull sync. A reconcile takes 1m.
    let sync = 150 * SECOND * push_pull_scale(nodes.div_ceil(4)) + MINUTE;
    // A new leader restarts the session timers, so a session can take twice as long to expire.
    let locks = all.locks.iter();
    let lock = locks.map(|l| 4 * l.ttl + l.lock_delay + l.retry_interval + l.restart_delay).max();
    let applications = check.unwrap_or(0) + check.map(|_| sync).max(lock).unwrap_or(0);
    failover + applications.max(config.server_stabilization_time)
}
