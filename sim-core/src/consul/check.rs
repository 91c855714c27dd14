//! The deadlines of server failures, which the DNS and lock checks also use, and periods that brief
//! recoveries do not end.

use std::collections::BTreeMap;

use wavetank_applications::consul::{
    AUTOPILOT_INTERVAL, FLOOD_INTERVAL, KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT, WRITE_INTERVAL,
};
use wavetank_protocol::{Nanos, Time};

use crate::{
    expectation::Deadline,
    health::{Failure, Periods},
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

/// A subject's outages that are separated only by brief recoveries.
#[derive(Clone, Copy, Debug, Default)]
struct Series {
    outages: usize,
    downtime: Nanos,
    failing_since: Option<Time>,
    passing_since: Option<Time>,
}

impl Series {
    fn count_downtime(&mut self, now: Time) {
        self.downtime += self.failing_since.take().map_or(0, |since| now.saturating_since(since));
    }
}

/// A check that adds up the outages of a subject that flaps.
///
/// A recovery is *brief* if it is shorter than the deadline, and shorter than twice the downtime of
/// the series so far.
#[derive(Debug, Default)]
pub(super) struct Check<K> {
    pub periods: Periods<K>,
    series: BTreeMap<K, Series>,
    /// The number of outages in a series that still count separately, as in a rolling restart.
    separate: usize,
}

impl<K: Copy + Ord> Check<K> {
    pub fn new(separate: usize) -> Self {
        Self { periods: Periods::default(), series: BTreeMap::new(), separate }
    }

    /// Records whether the check fails for a subject from `now` on.
    pub fn set(&mut self, subject: K, failure: Option<Failure<'_>>, now: Time) {
        let Some(Failure { deadline, .. }) = failure else { return self.pass(subject, now) };
        let first = Series { outages: 1, ..Series::default() };
        let series = self.series.entry(subject).or_insert(first);
        let recovery = series.passing_since.take().map_or(0, |since| now.saturating_since(since));
        if recovery > deadline.min(2 * series.downtime) {
            *series = first;
            self.periods.set(subject, None, now);
        } else if recovery > 0 {
            series.outages += 1;
        }
        series.failing_since.get_or_insert(now);
        self.periods.set(subject, failure, now);
    }

    /// Records that the check does not apply to a subject for now.
    pub fn suspend(&mut self, subject: K, now: Time) {
        if let Some(series) = self.series.get_mut(&subject) {
            series.count_downtime(now);
            self.periods.suspend(subject, now);
        }
    }

    fn pass(&mut self, subject: K, now: Time) {
        let Some(series) = self.series.get_mut(&subject) else { return };
        series.count_downtime(now);
        series.passing_since.get_or_insert(now);
        if series.outages > self.separate {
            self.periods.suspend(subject, now);
        } else {
            self.periods.set(subject, None, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Reason;

    /// Returns whether some outages of 10 are a problem, with a deadline of 30.
    fn is_problem(outages: u64, recovery: Nanos) -> bool {
        let mut check = Check::new(3);
        for from in (0..outages).map(|nth| Time(nth * (10 + recovery))) {
            let failure = Failure { reason: Reason::Election, deadline: 30, nodes: &[] };
            check.set((), Some(failure), from);
            check.set((), None, from + 10);
        }
        check.periods.iter().any(|((), period)| period.is_problem())
    }

    #[test]
    fn only_a_long_series_with_brief_recoveries_is_a_problem() {
        assert!(is_problem(7, 1) && is_problem(7, 20));
        assert!(!is_problem(6, 1) && !is_problem(100, 21));
    }
}
