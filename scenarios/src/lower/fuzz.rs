//! Reads the `fuzz` section: the bounds of random fault schedules, and the properties to check.

use wavetank_protocol::{
    Nanos,
    formulas::{push_pull_scale, suspicion_limits},
    time::{MILLISECOND, MINUTE, SECOND},
};
use wavetank_sim_core::{
    metrics::{self, Metric},
    plan::Cluster,
};

use crate::{
    keys::{DURATION, Key, SHARE, ValueType, keys},
    read::{Duration, Fields, Share},
    resolved::ResolvedValue,
};

pub(crate) const FUZZ: &[Key] = keys! {
    "faults" otherwise "all that apply, except `readdress`": ValueType::Definition("fault-kinds"), "Kinds of fault to generate: `crash`, `leave`, `restart`, `readdress`, `update`, `pause`, `slow`, `loss`, `delay`, `duplicate`, `block` and `partition`. With servers, also `disk`. With services, `fail-service`, `flap-service` and `deregister-service`. With locks, `release-lock`.";
    "max_faults" default "3": ValueType::Number(1, 100), "Maximum number of faults per case.";
    "max_duration" default "2m": DURATION, "Maximum length of a fault, or downtime of a restart.";
    "max_nodes" default "30%": SHARE, "Maximum fraction of the nodes that one fault affects. A fault affects at least one node.";
    "max_loss" default "40%": SHARE, "Maximum probability of `loss` and `duplicate`.";
    "max_delay" default "200ms": DURATION, "Maximum added latency of `delay`, time per message of `slow`, and time per write of `disk`.";
    "settle" otherwise "from the settings, at least `5m`": DURATION, "Time without faults at the end of each case. The default covers the longest suspicion and four push/pull intervals.";
    "properties" otherwise "`converges` and, with servers, `raft-is-safe`": ValueType::Definition("properties"), "Built-in properties to check: `converges`, `no-false-positives` and `no-missed-updates`. With servers, also `raft-is-safe` and `has-leader`.";
};

/// A kind of fault, which affects some nodes or the whole network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Some nodes crash for good.
    Crash,
    /// Some nodes leave gracefully.
    Leave,
    /// Some nodes stop and come back at the same address.
    Restart,
    /// Some nodes stop and come back at a new address, which can cause name conflicts.
    Readdress,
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
    pub const NAMED: [(&'static str, Self); 17] = [
        ("crash", Self::Crash),
        ("leave", Self::Leave),
        ("restart", Self::Restart),
        ("readdress", Self::Readdress),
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
    /// All member lists are correct at the end of the run, after the faults have stopped.
    Converges,
    /// No healthy node declares another healthy, reachable node dead.
    NoFalsePositives,
    /// Every update and crash reaches every reachable node before it expires.
    NoMissedUpdates,
    /// No term has two leaders, and no committed write is lost. Requires servers.
    RaftIsSafe,
    /// The servers have a leader at the end of the run. Requires servers.
    HasLeader,
}

impl Property {
    /// All properties with their names.
    pub const NAMED: [(&'static str, Self); 5] = [
        ("converges", Self::Converges),
        ("no-false-positives", Self::NoFalsePositives),
        ("no-missed-updates", Self::NoMissedUpdates),
        ("raft-is-safe", Self::RaftIsSafe),
        ("has-leader", Self::HasLeader),
    ];

    fn requires(self) -> Option<Requirement> {
        matches!(self, Self::RaftIsSafe | Self::HasLeader).then_some(Requirement::Servers)
    }

    /// Returns the property's description, and the metric and expression of the equivalent
    /// threshold.
    pub const fn threshold(self) -> (&'static str, &'static Metric, &'static str) {
        match self {
            // Any finite time passes.
            Self::Converges => {
                ("converges after the faults stop", &metrics::CONVERGENCE, "max < 1000h")
            }
            Self::NoFalsePositives => (
                "no false positives between healthy nodes",
                &metrics::FALSE_POSITIVES_UNIMPAIRED,
                "count == 0",
            ),
            Self::NoMissedUpdates => ("no missed updates", &metrics::MISSED, "count == 0"),
            Self::RaftIsSafe => {
                ("no Raft safety violations", &metrics::RAFT_VIOLATIONS, "count == 0")
            }
            Self::HasLeader => {
                ("has a leader after the faults stop", &metrics::LEADER_DOWNTIME, "max < 1000h")
            }
        }
    }
}

/// The bounds of random fault schedules. See the `fuzz` section of the scenario reference.
#[derive(Clone, Debug, PartialEq)]
pub struct FuzzBounds {
    /// The kinds of fault. There is at least one.
    pub faults: Vec<Fault>,
    /// Whether faults can target the leader, the followers or the servers. The cluster must have
    /// servers.
    pub targets_servers: bool,
    /// The names of the services that faults can target.
    pub services: Vec<String>,
    /// The names of the locks that faults can target. With any, faults also target their holders.
    pub locks: Vec<String>,
    /// Maximum number of faults per case.
    pub max_faults: usize,
    /// Maximum length of a fault, in nanoseconds.
    pub max_duration: Nanos,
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
    let faults = words(fields, "faults", &Fault::NAMED, lacks).unwrap_or_else(|| {
        let kinds = Fault::NAMED.into_iter().map(|(_, kind)| kind);
        kinds.filter(|kind| lacks(*kind).is_none() && *kind != Fault::Readdress).collect()
    });
    if faults.is_empty() && fields.at("faults").node.children().next().is_none() {
        fields.at("faults").error("expected at least one kind of fault", "such as `[crash, loss]`");
    }
    let max_faults = fields.or_default::<u64>("max_faults") as usize;
    let mut time = |key| {
        let Duration(time) = fields.or_default(key);
        if time < MILLISECOND {
            fields.at(key).error("duration must be at least 1ms", "");
        }
        time
    };
    let (max_duration, max_delay) = (time("max_duration"), time("max_delay"));
    let [max_nodes, max_loss] =
        ["max_nodes", "max_loss"].map(|key| fields.or_default::<Share>(key).0);
    let settle = fields.optional::<Duration>("settle").map(|Duration(time)| time);
    let settle = settle.unwrap_or_else(|| cluster.map_or(0, settling_time));
    let lacks = |property: Property| property.requires().filter(is_unmet);
    let properties = words(fields, "properties", &Property::NAMED, lacks).unwrap_or_else(|| {
        [Property::Converges, Property::RaftIsSafe]
            .into_iter()
            .filter(|p| lacks(*p).is_none())
            .collect()
    });
    FuzzBounds {
        faults,
        targets_servers: has_servers,
        services,
        locks,
        max_faults,
        max_duration,
        max_nodes,
        max_loss,
        max_delay,
        settle,
        properties,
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

/// Returns the time that a cluster gets to repair its member lists.
fn settling_time(cluster: &Cluster) -> Nanos {
    let times = cluster.configs.iter().map(|config| {
        let syncs = config.push_pull_interval.saturating_mul(4 * push_pull_scale(cluster.slots()));
        suspicion_limits(config, cluster.slots()).longest().saturating_add(syncs)
    });
    times.fold(5 * MINUTE, Nanos::max).min(24 * 60 * MINUTE).next_multiple_of(SECOND)
}
