//! Explains the problems of Consul and Nomad: elections, writes, DNS answers, locks and heartbeats.
//!
//! A delay is split into stages, and the longest one counts. Within a stage, the cause is what stood
//! in the way for most of the time.

mod dns;
mod locks;
mod requests;
mod servers;

use wavetank_applications::consul::WRITE_INTERVAL;
use wavetank_protocol::{Nanos, time::SECOND};
use wavetank_sim_core::{
    Slot,
    metrics::{self, Topic},
};

use super::{
    Kind, Problem, Step, causes,
    evidence::Blame,
    gossip,
    recording::{Recording, node_of},
};
use crate::trace::{LeaderStatus, MemberStatus, RaftView, State};
use servers::Servers;

causes! {
    CRASHED_LEADER "stopped leader" "The leader stopped, and the followers waited for their election timeouts." ["raft_multiplier/5"]
    FROZEN_LEADER "frozen leader" "The leader froze, and the followers waited for their election timeouts." ["raft_multiplier/5"]
    ISOLATED_LEADER "isolated leader" "The leader could not reach a quorum in time, and stepped down." ["raft_multiplier/5", "raft_multiplier*2"]
    NO_TRANSFER "leave without transfer" "The leader left without handing over to another server." ["{upgrade}", "raft_multiplier/5"]
    HIGHER_TERM "higher term" "A server raised its term while it was isolated or leaving, and deposed the leader." ["leave_drain_time=0s", "pre_vote=true", "{upgrade}"]
    LOST_QUORUM "lost quorum" "No server could reach a majority of the voters." ["servers+2 cluster.nodes+2", "cluster.groups.{server_group}.nodes+2", "timeline.{event}={one_by_one}", "timeline.{event}.rolling-restart.wait=healthy"]
    NON_VOTER "server without a vote" "The quorum was lost while a running server was a non-voter or had been removed." ["min_quorum={min_quorum}", "cleanup_dead_servers=false", "server_stabilization_time/5", "timeline.{event}.rolling-restart.wait=healthy"]
    NO_PEERS "no Raft peers" "Before Consul 0.7, a server never campaigns if it is left alone or has cleared its peer list by leaving." ["{upgrade}"]
    NEW_ADDRESSES "new server addresses" "Raft dialed the addresses that the servers had before a restart." ["timeline.{event}.restart.address=same", "timeline.{event}.rolling-restart.address=same"]
    WIPED "wiped data" "Servers restarted without their Raft state." ["timeline.{event}={one_by_one}", "timeline.{event}.rolling-restart.wait=healthy"]
    BOOTSTRAP "bootstrap" "A new cluster waited for `bootstrap_expect` servers and its first election." ["bootstrap_expect={servers}", "raft_multiplier/5"]
    SELF_ELECTED "several bootstrap servers" "With `bootstrap_expect: 1`, each server formed its own cluster." ["bootstrap_expect={servers}"]
    DISK "stuck disk" "A frozen or slow disk held up Raft's writes." []
    GOSSIP_FAILED_LEADER "leader failed in gossip" "Followers do not forward requests to a leader that gossip has marked as failed." []
    BLOCKED_RPC "blocked RPC port" "A firewall blocked the servers' RPC port while gossip worked." []
    HANGING_RPC "hanging RPC" "A call to a silent server hung until the server returned or a keep-alive failed." ["{upgrade}"]
    ISOLATED_CLIENT "isolated client" "A client could not reach any server." []
    NO_SERVERS "no known servers" "A client's gossip pool had no live server." ["timeline.{event}.restart.address=same", "dead_node_reclaim_time=1s"]
    CHECK_INTERVAL "check interval" "A change of a service waited for its next check." ["services.{name}.check.interval/5", "services.{name}.check.ttl/2", "services.{name}.check.failures_before_critical/4"]
    CHECK_TIMEOUT "check timeout" "A check waited for a hung service." ["services.{name}.check.timeout/5", "services.{name}.check.interval/5"]
    NO_CHECK "no health check" "A service without a check stays in DNS while its agent runs." ["services.{name}.check.interval=10s"]
    GOSSIP_DETECTION "gossip detection" "The catalog waited for gossip to notice that a node had failed or returned." ["probe_interval/2 probe_timeout/2", "suspicion_mult/2"]
    FAILED_PUSH "failed push" "An agent does not retry a failed catalog update until its next full sync." []
    STALE_SERVER "stale server" "The server that answered queries no longer received the leader's log." ["dns.allow_stale=false"]
    DNS_TTL "DNS TTL" "A resolver cached the old answer." ["services.{name}.dns_ttl/5", "dns.ttl/5", "dns.interval/5"]
    UNAWARE_HOLDER "unaware holder" "Consul freed a lock, and its holder did not find out before a rival acquired it." ["locks.{name}.renew_timeout=15s", "locks.{name}.lock_delay=1m"]
    SESSION_TTL "session TTL" "A lock stayed with a failed holder until twice its session's TTL had passed." ["locks.{name}.ttl=10s", "locks.{name}.serf_health=true"]
    LOCK_DELAY "lock-delay" "A freed lock could not be acquired during its `lock_delay`." ["locks.{name}.lock_delay/5"]
    LOCK_RETRY "lock retry" "A free lock waited for a contender's next attempt." ["locks.{name}.retry_interval/5", "locks.{name}.restart_delay/5"]
}

/// The number of evenly spaced moments at which a period is examined.
const MOMENTS: u64 = 25;

/// Adapts a function that needs the servers and may find no evidence to [`Kind::explain`].
macro_rules! with_servers {
    ($explain:path) => {
        |run, problem, steps| $explain(&Servers::new(run)?, problem, steps)
    };
}

const OVERLAP: Kind = Kind {
    metric: &metrics::LOCKS_OVERLAPS,
    name: "doubly held lock",
    thresholds: &[Topic::TwoHolders],
    remedies: &[],
    find: Kind::incidents,
    routine: |_| None,
    explain: with_servers!(locks::overlap),
};

const STALE: Kind = Kind {
    metric: &metrics::DNS_STALE_TIME,
    name: "stale DNS answer",
    thresholds: &[Topic::DnsStaleness, Topic::MissedDnsChanges],
    remedies: &[],
    find: Kind::periods,
    routine: |plan| {
        let all = &plan.cluster.servers.as_ref()?.applications.definitions;
        let delays = all.services.iter().map(|service| {
            let noticed = service.check.longest_delay().max(gossip::due(plan));
            noticed + service.dns_ttl.max(all.query_interval) + SECOND
        });
        delays.max()
    },
    explain: with_servers!(dns::stale),
};

pub(super) const KINDS: &[Kind] = &[
    OVERLAP,
    Kind {
        metric: &metrics::LOCKS_LOST,
        name: "lost lock",
        thresholds: &[Topic::LostLocks],
        remedies: &[
            "locks.{name}.monitor_retries*4",
            "locks.{name}.serf_health=false",
            "locks.{name}.ttl*2",
        ],
        explain: with_servers!(locks::lost),
        ..OVERLAP
    },
    Kind {
        metric: &metrics::CLIENTS_DOWN,
        name: "false node failure",
        thresholds: &[Topic::DownClients],
        remedies: &["heartbeat_grace*6"],
        explain: with_servers!(requests::client_down),
        ..OVERLAP
    },
    Kind {
        metric: &metrics::LEADERS_CHECK,
        name: "split brain",
        thresholds: &[Topic::RaftSafety],
        explain: with_servers!(servers::split_brain),
        ..OVERLAP
    },
    Kind {
        metric: &metrics::VOTERS_CHECK,
        name: "voter outage",
        thresholds: &[Topic::FailureTolerance],
        explain: with_servers!(servers::voter_outage),
        ..OVERLAP
    },
    STALE,
    Kind {
        metric: &metrics::DNS_MISSING_TIME,
        name: "missing DNS instance",
        thresholds: &[Topic::MissingInstances, Topic::MissedDnsChanges],
        explain: with_servers!(dns::missing),
        ..STALE
    },
    Kind {
        metric: &metrics::LOCKS_FAILOVER_TIME,
        name: "slow lock failover",
        thresholds: &[Topic::LockFailover],
        routine: |plan| {
            let locks = plan.cluster.servers.as_ref()?.applications.definitions.locks.iter();
            let delays = locks.map(|lock| {
                let release = (2 * lock.ttl).max(gossip::due(plan));
                release + lock.lock_delay + lock.retry_interval + lock.restart_delay
            });
            delays.max()
        },
        explain: with_servers!(locks::failover),
        ..STALE
    },
    Kind {
        metric: &metrics::WRITES_OUTAGE,
        name: "write outage",
        thresholds: &[Topic::Writes],
        routine: |_| Some(WRITE_INTERVAL),
        explain: with_servers!(requests::write_outage),
        ..STALE
    },
    Kind {
        metric: &metrics::LEADER_ELECTION_TIME,
        name: "leaderless period",
        thresholds: &[Topic::Leadership],
        // The followers' timers, and then one more term.
        routine: |plan| {
            let raft = plan.cluster.servers.as_ref()?.config.raft;
            Some(3 * raft.heartbeat_timeout + 2 * raft.election_timeout)
        },
        explain: with_servers!(servers::election),
        ..STALE
    },
    Kind {
        metric: &metrics::DNS_QUERY_TIME,
        name: "hanging DNS query",
        thresholds: &[Topic::SlowDnsQueries],
        find: |kind, run| {
            kind.periods(run).into_iter().filter(|query| super::length(query) > SECOND).collect()
        },
        routine: |_| None,
        explain: with_servers!(dns::query),
        ..STALE
    },
    Kind {
        metric: &metrics::DNS_FAILED,
        name: "failed DNS query",
        thresholds: &[Topic::FailedDnsQueries],
        remedies: &["dns.allow_stale=true"],
        explain: with_servers!(dns::query),
        ..OVERLAP
    },
];

/// Returns evenly spaced moments in a period.
fn moments(from: Nanos, until: Nanos) -> impl Iterator<Item = Nanos> {
    (0..MOMENTS).map(move |i| from + until.saturating_sub(from) / (2 * MOMENTS) * (2 * i + 1))
}

/// Returns the obstacle in the middle of the moments that had any. Obstacles that were present for
/// less than a third of the period do not explain it.
fn prevailing(from: Nanos, until: Nanos, at: impl Fn(Nanos) -> Option<Blame>) -> Option<Blame> {
    let mut found: Vec<Blame> = moments(from, until).filter_map(at).collect();
    (3 * found.len() as u64 >= MOMENTS).then(|| found.swap_remove(found.len() / 2))
}

/// Returns the index of the longest stage.
fn longest<const N: usize>(stages: [Nanos; N]) -> usize {
    (0..N).rev().max_by_key(|stage| stages[*stage]).unwrap_or(0)
}

/// Splits a subject such as `web on node-3` into its name and its node.
fn split<'a>(run: &Recording<'_>, subject: &'a str) -> Option<(&'a str, Slot)> {
    Some((subject.split(" on ").next()?, run.slot(node_of(subject))?))
}

/// Returns whether a name belongs to a process on a slot.
fn is_about(run: &Recording<'_>, name: &str, slot: Slot) -> bool {
    run.slot(name) == Some(slot)
}

/// Returns why gossip had declared a running member dead by some time.
fn declared_dead(run: &Recording<'_>, name: &str, observer: Slot, at: Nanos) -> Option<Blame> {
    let explain = |run: &Recording<'_>| {
        let mut states = run.about::<State>(name, 0..=at).filter(|line| line.slot == observer);
        let dead = states.rfind(gossip::is_dead)?;
        let mut blame = gossip::false_positive(run, dead, &mut Vec::new())?;
        blame.steps.truncate(2);
        // Of the rest of the chain, only the expired suspicion is shown.
        let mut steps = Vec::new();
        if dead.new == MemberStatus::Dead {
            gossip::expiry(run, dead, &mut steps);
        }
        Some(blame.and(steps.into_iter().take(1)))
    };
    if run.subject(name).is_some() {
        return explain(run);
    }
    // The recording has the gossip about the problem's own node only.
    let view = super::view(run.seed, &run.name(observer, at), name, at);
    let seen = run.at::<RaftView>(observer, 0..=at).next_back();
    let from_ns =
        seen.filter(|line| line.status == LeaderStatus::Failed).map_or(at, |line| line.time);
    explain(&Recording::new(run.plan, &[&Problem { from_ns, ..view }]))
}

impl Blame {
    /// Blames `cause`, as the consequence of `fault` if there is one.
    pub(super) fn after(
        fault: Option<Self>,
        cause: &'static super::Cause,
        sentence: String,
    ) -> Self {
        match fault {
            Some(fault) => fault.leads_to(cause, sentence),
            None => Self::new(cause, sentence),
        }
    }

    /// Keeps the responsible event and the chain, but names a cause that follows from this one.
    pub(super) fn leads_to(
        self,
        cause: &'static super::Cause,
        consequence: impl AsRef<str>,
    ) -> Self {
        Self { cause, ..self.so(consequence) }
    }

    /// Adds a sentence.
    fn so(self, consequence: impl AsRef<str>) -> Self {
        Self { sentence: format!("{}. {}", self.sentence, consequence.as_ref()), ..self }
    }

    /// Adds events to the chain.
    fn and(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        self.steps.extend(steps);
        self
    }
}
