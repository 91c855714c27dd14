//! The deadlines of server failures, which the DNS and lock checks also use.

use wavetank_applications::consul::{
    AUTOPILOT_INTERVAL, FLOOD_INTERVAL, KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT, WRITE_INTERVAL,
};
use wavetank_protocol::Nanos;

use crate::{
    expectation::Deadline,
    plan::{Plan, Servers, Start},
};

/// The rounds that a failover may take. Without pre-vote, the first is usually lost to a follower
/// that still knows the old leader, and a split vote can cost the second.
const ELECTION_ROUNDS: u64 = 3;

/// The times that the protocols' timers need to repair each kind of failure.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deadlines {
    /// Electing a new leader.
    pub failover: Nanos,
    /// Starting the servers of a joining cluster.
    pub startup: Nanos,
    /// Finding the servers, if the first attempt to join fails and gossip misses the node.
    pub discovery: Nanos,
    /// Removing a dead voter.
    pub cleanup: Nanos,
    /// Moving a client's calls from a silent server to a working one.
    pub reroute: Nanos,
}

impl Deadlines {
    pub fn new(plan: &Plan, servers: &Servers) -> Self {
        let (cluster, raft) = (&plan.cluster, servers.config.raft);
        let members = cluster.members.as_ref().map_or(cluster.slots(), crate::plan::SlotSet::len);
        let lan = cluster.configs.iter().map(|config| Deadline::detection(config, members));
        let lan = lan.max().unwrap_or_default();
        let wan = servers.wan.as_ref().filter(|_| servers.write_to.is_some());
        let wan = wan.map(|config| Deadline::detection(config, servers.slots.len()));
        let retry = cluster.retry_joins.iter().map(|r| r.interval + r.dns_lag.unwrap_or(0)).max();
        let rejoin = retry.unwrap_or(0).max(wan.map_or(0, |_| FLOOD_INTERVAL));
        let gossip = lan.max(wan.unwrap_or_default());
        // A follower notices within three heartbeat timeouts, and a round takes up to two election
        // timeouts. An isolated leader first needs up to two leases to step down.
        let failover = 2 * raft.leader_lease_timeout
            + 3 * raft.heartbeat_timeout
            + 2 * ELECTION_ROUNDS * raft.election_timeout;
        let turns = servers.slots.ranges().last().map_or(0, |range| u64::from(range.1));
        let hang = gossip.due.max(KEEP_ALIVE_INTERVAL + KEEP_ALIVE_TIMEOUT);
        Self {
            failover,
            startup: match cluster.start {
                Start::Joining { every, .. } => every.saturating_mul(turns),
                Start::Converged { .. } | Start::Empty => 0,
            },
            discovery: rejoin.saturating_add(gossip.expires - gossip.due),
            cleanup: lan.due.max(failover) + 2 * AUTOPILOT_INTERVAL,
            reroute: hang + KEEP_ALIVE_TIMEOUT + servers.config.rpc_hold_timeout + WRITE_INTERVAL,
        }
    }
}
