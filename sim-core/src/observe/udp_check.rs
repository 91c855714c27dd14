//! The health check of UDP: `problems.udp`.
//!
//! A *streak* lasts while at least a third of a node's probes succeed only through the TCP fallback
//! ping. A healthy network causes no work, and a lost packet causes one short streak.

use std::collections::BTreeMap;

use wavetank_protocol::{Nanos, Time};

use super::{ClusterRef, process_table::ProcessTable, reachability::Reachability};
use crate::{
    Slot,
    health::{Failure, Periods},
    metrics,
    outcome::{Outcome, Reason},
};

/// The probe intervals by which each fallback extends a streak.
const CREDIT: u64 = 3;
/// The probe intervals without a fallback after which any streak ends.
const MAX_GAP: u64 = 10;
/// The probe intervals after which a streak is overdue. That takes at least ten fallbacks.
const DEADLINE: u64 = 30;

#[derive(Clone, Copy, Debug)]
struct Streak {
    prober: Slot,
    /// The target of the latest fallback.
    target: Slot,
    /// The first and the latest fallback.
    from: Time,
    latest: Time,
    /// When the streak ends without another fallback.
    expires: Time,
    deadline: Nanos,
    /// Whether the network dropped all UDP between the two nodes at the latest fallback.
    is_blocked: bool,
}

/// The state of the check in one pool.
#[derive(Debug, Default)]
pub struct UdpCheck {
    /// Each slot's latest streak, which continues across a restart.
    streaks: BTreeMap<Slot, Streak>,
    /// The earlier streaks that were overdue.
    overdue: Vec<Streak>,
}

impl UdpCheck {
    /// Records a probe that succeeded only through the TCP fallback ping.
    pub fn fell_back(&mut self, prober: Slot, target: Slot, cluster: &ClusterRef<'_>) {
        let (now, interval) = (cluster.now, cluster.config(prober).probe_interval);
        let previous = self.streaks.get(&prober);
        let (from, credit) = match previous {
            Some(streak) if now <= streak.expires => (streak.from, streak.expires),
            _ => {
                self.overdue.extend(previous.filter(|s| s.latest - s.from > s.deadline));
                (now, now)
            }
        };
        let expires = (credit + CREDIT * interval).min(now + MAX_GAP * interval);
        let (deadline, is_blocked) =
            (DEADLINE * interval, !cluster.net.can_exchange(prober, target));
        let streak = Streak { prober, target, from, latest: now, expires, deadline, is_blocked };
        self.streaks.insert(prober, streak);
    }

    /// Ends the run and adds the problems to its outcome. Overlapping streaks are one period.
    pub fn finish(
        &mut self,
        cluster: &ClusterRef<'_>,
        (processes, reach): (&ProcessTable, &Reachability),
        pool_name: impl Fn(u16) -> String,
        outcome: &mut Outcome,
    ) {
        let mut streaks = std::mem::take(&mut self.overdue);
        for &streak in self.streaks.values() {
            let Streak { prober, target, from, latest, deadline, is_blocked, .. } = streak;
            let is_open = streak.expires >= cluster.now
                && processes.is_active(prober)
                && is_blocked != cluster.net.can_exchange(prober, target);
            if latest - from > deadline || is_open && is_blocked {
                streaks
                    .push(Streak { latest: if is_open { cluster.now } else { latest }, ..streak });
            }
        }
        streaks.sort_by_key(|streak| (reach.cluster_of(streak.prober), streak.from));
        let (mut periods, mut rest) = (Periods::default(), &streaks[..]);
        while let Some(&Streak { prober, from, mut latest, deadline, .. }) = rest.first() {
            let home = reach.cluster_of(prober);
            let overlapping = rest.iter().take_while(|streak| {
                let overlaps = reach.cluster_of(streak.prober) == home && streak.from <= latest;
                latest = if overlaps { latest.max(streak.latest) } else { latest };
                overlaps
            });
            let (group, later) = rest.split_at(overlapping.count());
            let nodes: Vec<Slot> = group.iter().map(|streak| streak.prober).collect();
            let is_blocked = group.iter().any(|streak| streak.is_blocked);
            let reason = if is_blocked { Reason::UdpBlocked } else { Reason::UdpLate };
            periods.set(home, Some(Failure { reason, deadline, nodes: &nodes }), from);
            if latest < cluster.now {
                periods.set(home, None, latest);
            }
            rest = later;
        }
        periods.finish(&metrics::UDP_CHECK, pool_name, |slot| cluster.slot_name(slot), outcome);
    }
}
