//! The faults that must be problems, and those that must not.
//!
//! In an event, `VICTIMS` stands for some of the clients or peers, `VICTIM` for one of them, and
//! `MAJORITY` for a majority of the first datacenter's servers. Times are milliseconds.

use super::cluster::Product::{
    self, Alertmanager, Consul, ConsulWan, Docker, Dskit, Memberlist, Nomad, Serf,
};

/// A time that exceeds the deadlines of all generated settings.
pub const LONG_OUTAGE: u32 = 600_000;
/// A time that exceeds the deadlines of the generated services and locks.
const SERVICE_DEADLINE: u32 = 240_000;
/// A time after which a ring considers an instance without heartbeats unhealthy.
const HEARTBEAT_TIMEOUT: u32 = 65_000;

/// A threshold that a fault must fail.
#[derive(Clone, Copy, Debug)]
pub struct Threshold {
    /// The metric's name.
    pub metric: &'static str,
    /// The condition. `SPARE` stands for the number of servers beyond the quorum.
    pub condition: &'static str,
    /// The time for which the fault must last before it violates the condition, by
    /// the metric's definition.
    pub after: u32,
}

/// Returns the threshold that a counter is zero.
pub const fn zero(metric: &'static str, after: u32) -> Threshold {
    Threshold { metric, condition: "count == 0", after }
}

/// Returns the threshold that a time is short. A time that the run cuts off counts as infinite.
const fn short(metric: &'static str) -> Threshold {
    Threshold { metric, condition: "max < 45s", after: 0 }
}

/// Fails only if the fault is permanent, because it excludes the time from a fault's start to its
/// end.
pub const CONVERGENCE: Threshold = short("convergence");
const OUTAGE: Threshold = short("writes.outage");
const STALE_DNS: Threshold = short("dns.stale_time");
const NO_HOLDER: Threshold = short("locks.failover_time");
const AVAILABILITY: Threshold =
    Threshold { metric: "writes.availability", condition: "min > 99.9%", after: 3_000 };
const TOLERANCE: Threshold =
    Threshold { metric: "raft.failure_tolerance", condition: "min >= SPARE", after: 0 };

const SPLIT: &[Threshold] = &[zero("problems.split", 0), CONVERGENCE];
const NO_LEADER: &[Threshold] = &[zero("problems.leader", 0), OUTAGE, AVAILABILITY, TOLERANCE];

/// The products in which the group `node` gossips.
const GOSSIP: &[Product] = &[Memberlist, Serf, Consul, ConsulWan, Alertmanager, Dskit, Docker];
const SERVERS: &[Product] = &[Consul, ConsulWan, Nomad];
const CONSUL: &[Product] = &[Consul, ConsulWan];

/// What a fault is attached to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A condition of hosts or the network. It can end, and it survives a restart of its victims.
    Host,
    /// A condition that can end, and whose effect a restart of its victims may change.
    Process,
    /// An action that cannot be undone.
    Action,
}

/// A fault that no product repairs.
#[derive(Debug)]
pub struct Fatal {
    /// The name in the campaign's output.
    pub name: &'static str,
    /// The products that it applies to.
    pub products: &'static [Product],
    /// What it is attached to.
    pub kind: Kind,
    /// The events. Those that do not start with `after` are simultaneous.
    pub events: &'static [&'static str],
    /// The matching thresholds. The first is on a problem's counter.
    pub thresholds: &'static [Threshold],
}

/// All fatal faults.
pub const FATAL: &[Fatal] = &[
    Fatal {
        name: "partition",
        products: GOSSIP,
        kind: Kind::Host,
        events: &["partition: {nodes: VICTIMS}"],
        thresholds: SPLIT,
    },
    Fatal {
        name: "total packet loss",
        products: GOSSIP,
        kind: Kind::Host,
        events: &["loss: {probability: 100%, nodes: VICTIMS}"],
        thresholds: SPLIT,
    },
    Fatal {
        name: "different label",
        products: &[Memberlist, Serf, Alertmanager, Dskit],
        kind: Kind::Action,
        events: &["set-config: {nodes: VICTIMS, config: {label: other}}"],
        thresholds: SPLIT,
    },
    Fatal {
        name: "blocked UDP",
        products: &[Memberlist, Serf, Consul, ConsulWan, Nomad, Alertmanager, Docker],
        kind: Kind::Host,
        events: &["block: {nodes: all, protocol: udp}"],
        // TCP fallback pings keep the cluster working, so only a series of probes shows the fault.
        thresholds: &[zero("problems.udp", 150_000)],
    },
    Fatal {
        name: "name conflict",
        products: &[Serf, Consul],
        kind: Kind::Action,
        events: &["restart: {nodes: VICTIM, address: new}"],
        // The agent exits when its query for the name's owner times out.
        thresholds: &[zero("problems.exits", 30_000), CONVERGENCE],
    },
    Fatal {
        name: "crash without probes",
        products: &[Memberlist, Serf],
        kind: Kind::Action,
        events: &[
            "id: stop, set-config: {nodes: all, config: {probe_interval: 0s}, by: live}",
            // A probe that is already scheduled could still detect the crash.
            "after: {event: stop, known: none, delay: 20s}, crash: {nodes: VICTIM}",
        ],
        thresholds: &[zero("problems.members", LONG_OUTAGE), CONVERGENCE],
    },
    Fatal {
        name: "WAN partition",
        products: &[ConsulWan],
        kind: Kind::Host,
        events: &["partition: [{datacenter: dc1}, {datacenter: dc2}]"],
        thresholds: SPLIT,
    },
    Fatal {
        name: "isolated server",
        products: SERVERS,
        kind: Kind::Host,
        events: &["partition: {nodes: server-1}"],
        thresholds: &[zero("problems.split", 0), CONVERGENCE, TOLERANCE],
    },
    Fatal {
        name: "frozen disks",
        products: SERVERS,
        kind: Kind::Host,
        events: &["disk: {nodes: servers}"],
        thresholds: NO_LEADER,
    },
    Fatal {
        name: "frozen disks of a majority",
        products: SERVERS,
        kind: Kind::Host,
        events: &["disk: {nodes: MAJORITY}"],
        thresholds: NO_LEADER,
    },
    Fatal {
        name: "frozen disk of the leader",
        products: SERVERS,
        kind: Kind::Host,
        events: &["disk: {nodes: leader}"],
        thresholds: NO_LEADER,
    },
    Fatal {
        name: "frozen disk of a follower",
        products: SERVERS,
        kind: Kind::Host,
        events: &["disk: {nodes: {nodes: followers, pick: 1}}"],
        thresholds: &[zero("problems.voters", 0), TOLERANCE],
    },
    Fatal {
        name: "blocked RPC on servers",
        products: SERVERS,
        kind: Kind::Host,
        events: &["block: {nodes: MAJORITY, port: rpc}"],
        thresholds: NO_LEADER,
    },
    Fatal {
        name: "blocked RPC on clients",
        products: SERVERS,
        kind: Kind::Host,
        events: &["block: {nodes: VICTIMS, port: rpc}"],
        thresholds: &[zero("problems.clients", 0), OUTAGE, AVAILABILITY],
    },
    Fatal {
        name: "paused majority",
        products: SERVERS,
        kind: Kind::Process,
        events: &["pause: {nodes: MAJORITY}"],
        thresholds: NO_LEADER,
    },
    Fatal {
        name: "crash of a majority",
        products: SERVERS,
        kind: Kind::Action,
        events: &["crash: {nodes: MAJORITY}"],
        thresholds: NO_LEADER,
    },
    Fatal {
        name: "new server addresses",
        products: &[Nomad],
        kind: Kind::Action,
        events: &["restart: {nodes: servers, address: new}"],
        thresholds: NO_LEADER,
    },
    Fatal {
        name: "dead instance with frozen disks",
        products: CONSUL,
        kind: Kind::Process,
        events: &["disk: {nodes: servers}", "fail-service: {service: web, nodes: VICTIM}"],
        thresholds: &[
            zero("problems.leader", 0),
            zero("problems.dns", SERVICE_DEADLINE),
            STALE_DNS,
        ],
    },
    Fatal {
        name: "dead instance with blocked RPC",
        products: CONSUL,
        kind: Kind::Process,
        events: &[
            "block: {nodes: VICTIM, port: rpc}",
            "fail-service: {service: web, nodes: VICTIM}",
        ],
        thresholds: &[zero("problems.dns", 0), STALE_DNS],
    },
    Fatal {
        name: "blocked RPC on contenders",
        products: CONSUL,
        kind: Kind::Host,
        events: &["block: {nodes: clients, port: rpc}"],
        thresholds: &[zero("problems.locks", 0), NO_HOLDER],
    },
    Fatal {
        name: "killed holder with frozen disks",
        products: CONSUL,
        kind: Kind::Process,
        events: &["disk: {nodes: servers}", "release-lock: {lock: job, mode: kill}"],
        thresholds: &[
            zero("problems.leader", 0),
            zero("problems.locks", SERVICE_DEADLINE),
            NO_HOLDER,
        ],
    },
    Fatal {
        name: "blocked heartbeats",
        products: &[Dskit],
        kind: Kind::Host,
        events: &["block: {nodes: VICTIM, protocol: tcp}"],
        thresholds: &[zero("problems.split", 0), zero("ring.unhealthy", HEARTBEAT_TIMEOUT)],
    },
    Fatal {
        name: "partitioned ring",
        products: &[Dskit],
        kind: Kind::Host,
        events: &["partition: {nodes: VICTIMS}"],
        thresholds: &[
            zero("problems.quorum", HEARTBEAT_TIMEOUT),
            zero("ring.quorum_lost", HEARTBEAT_TIMEOUT),
        ],
    },
    Fatal {
        name: "dead instance in the ring",
        products: &[Dskit],
        kind: Kind::Action,
        events: &["crash: {nodes: VICTIM}"],
        thresholds: &[zero("problems.ring", HEARTBEAT_TIMEOUT), zero("ring.gone", 0)],
    },
    Fatal {
        name: "container on an isolated node",
        products: &[Docker],
        kind: Kind::Action,
        events: &["partition: {nodes: VICTIM}", "start-container: {nodes: VICTIM}"],
        thresholds: &[zero("problems.endpoints", 0), CONVERGENCE],
    },
    Fatal {
        name: "silence on an isolated peer",
        products: &[Alertmanager],
        kind: Kind::Action,
        events: &["partition: {nodes: VICTIM}", "silence: {nodes: VICTIM}"],
        thresholds: &[zero("problems.silences", 0), CONVERGENCE],
    },
];

/// A fault that the product repairs within its timers.
#[derive(Debug)]
pub struct Repaired {
    /// The name in the campaign's output.
    pub name: &'static str,
    /// The products that it applies to.
    pub products: &'static [Product],
    /// The event.
    pub event: &'static str,
}

/// All faults that are repaired.
pub const REPAIRED: &[Repaired] = &[
    Repaired {
        name: "crash",
        // A ring keeps a crashed instance until an operator forgets it.
        products: &[Memberlist, Serf, Consul, ConsulWan, Nomad, Alertmanager, Docker],
        event: "crash: {nodes: VICTIM, kind: host}",
    },
    Repaired { name: "restart", products: &Product::ALL, event: "restart: {nodes: VICTIM}" },
    Repaired {
        name: "short partition",
        products: &Product::ALL,
        event: "for: 300ms, partition: {nodes: VICTIMS}",
    },
    Repaired { name: "leader failover", products: SERVERS, event: "restart: {nodes: leader}" },
    Repaired {
        name: "rolling restart of servers",
        products: SERVERS,
        event: "rolling-restart: {nodes: {group: server}, every: 20s, wait: healthy}",
    },
    Repaired {
        name: "slow disk",
        products: SERVERS,
        event: "disk: {nodes: leader, latency: 110ms}",
    },
];
