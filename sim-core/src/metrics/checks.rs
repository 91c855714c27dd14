//! The health checks, and the ranked list of problems. [`Metric`](super::Metric) describes the
//! columns.
//!
//! A check's metric counts its periods that were problems. `crate::health` tracks the periods.

use super::Metric;

metrics! {
    /// The health checks, and the total of all problems.
    CHECKS;

    [Memberlist]
    ALL_PROBLEMS "problems" { Counter(Total) Count Problems Lower [] [] None Diagnostic
        "problems" "problems of any kind" }
    SPLIT_CHECK "problems.split" { Counter(Total) Count Splits Lower [Count] [] None
        Problem(Unlisted "Cluster split" "cluster split" "a gossip pool was in several parts")
        "cluster splits" "periods in which a gossip pool was in several parts" }
    MEMBERS_CHECK "problems.members" { Counter(Total) Count MemberLists Lower [Count] [] None
        Problem(Unlisted "Wrong member list" "wrong member list" "a node listed the wrong members")
        "wrong member lists" "periods in which a running node listed the wrong members" }
    EXITS_CHECK "problems.exits" { Counter(Total) Count Exits Lower [Count] [] None
        Problem(Unlisted "Agent exit" "agent exit" "an agent exited on its own")
        "agent exits" "periods in which a node was down because it exited on its own" }
    UDP_CHECK "problems.udp" { Counter(Total) Count Udp Lower [Count] [] None
        Problem(Unlisted "UDP outage" "UDP outage" "probes succeeded only over TCP")
        "UDP outages" "periods in which a node's probes kept needing the TCP fallback ping" }

    [Servers]
    LEADERS_CHECK "problems.leaders" { Counter(Total) Count RaftSafety Lower [Count] [] None
        Problem(Unlisted "Split brain" "split brain" "a datacenter had several leaders")
        "split brains" "periods in which a datacenter had several leaders that could commit" }
    LEADER_CHECK "problems.leader" { Counter(Total) Count Leadership Lower [Count] [] None
        Problem(Unlisted "Leader outage" "leader outage" "no leader could commit")
        "leader outages" "periods in which a datacenter had no leader that could commit" }
    CLIENTS_CHECK "problems.clients" { Counter(Total) Count Writes Lower [Count] [] None
        Problem(Unlisted "Client outage" "client outage" "clients could not use the servers")
        "client outages" "periods in which a client could not use the servers" }
    VOTERS_CHECK "problems.voters" { Counter(Total) Count FailureTolerance Lower [Count] [] None
        Problem(Unlisted "Voter outage" "voter outage" "a voter could not take part in Raft")
        "voter outages" "periods in which a voter could not take part in Raft" }

    [Dns]
    DNS_CHECK "problems.dns" { Counter(Total) Count DnsStaleness Lower [Count] [] None
        Problem(Unlisted "Wrong DNS answer" "wrong DNS answer" "DNS was wrong about an instance")
        "wrong DNS answers" "periods in which an agent's DNS answer would have been wrong" }

    [Locks]
    LOCKS_CHECK "problems.locks" { Counter(Total) Count LockFailover Lower [Count] [] None
        Problem(Unlisted "Lock outage" "lock outage" "a lock had no working holder")
        "lock outages" "periods in which a lock had contenders but no working holder" }

    [Ring]
    QUORUM_CHECK "problems.quorum" { Counter(Total) Count QuorumLoss Lower [Count] [] None
        Problem(Unlisted "Quorum outage" "quorum outage" "the ring had no write quorum")
        "quorum outages" "periods in which the ring had no write quorum" }
    RING_CHECK "problems.ring" { Counter(Total) Count UnhealthyInstances Lower [Count] [] None
        Problem(Unlisted "Wrong ring record" "wrong ring record"
            "the ring was wrong about an instance")
        "wrong ring records" "periods in which a node's ring was wrong about an instance" }

    [Alertmanager]
    SILENCES_CHECK "problems.silences" { Counter(Total) Count MissedSilences Lower [Count] [] None
        Problem(Unlisted "Unsynced silence" "unsynced silence" "a peer lacked a silence")
        "unsynced silences" "periods in which peers disagreed on a silence" }

    [Docker]
    ENDPOINTS_CHECK "problems.endpoints" {
        Counter(Total) Count StaleContainers Lower [Count] [] None
        Problem(Unlisted "Wrong DNS record" "wrong DNS record" "a node was wrong about a container")
        "wrong DNS records" "periods in which a node's DNS record of a container was wrong" }
}

/// Every kind of problem, most harmful first. Their counters add up to [`ALL_PROBLEMS`].
///
/// The metrics that are not health checks count harm that no later repair can undo, so they have no
/// deadline.
pub static PROBLEMS: &[&Metric] = &[
    &LEADERS_CHECK,
    &super::RAFT_VIOLATIONS,
    &super::LOCKS_OVERLAPS,
    &super::FOREIGN_MEMBERS,
    &LEADER_CHECK,
    &QUORUM_CHECK,
    &EXITS_CHECK,
    &SPLIT_CHECK,
    &CLIENTS_CHECK,
    &super::NOTIFICATIONS_MISSED,
    &LOCKS_CHECK,
    &DNS_CHECK,
    &ENDPOINTS_CHECK,
    &RING_CHECK,
    &super::NOTIFICATIONS_SILENCED,
    &SILENCES_CHECK,
    &super::LOCKS_LOST,
    &super::CLIENTS_DOWN,
    &super::REAL_DEATHS,
    &super::FALSE_POSITIVES,
    &super::WAN_FALSE_POSITIVES,
    &MEMBERS_CHECK,
    &VOTERS_CHECK,
    &super::KEYS_FAILED,
    &UDP_CHECK,
];
