//! The health check of UDP: `problems.udp`.
//!
//! A *streak* lasts while at least a third of a node's probes succeed only through the TCP fallback
//! ping. A healthy network causes no work, and a lost packet causes one short streak.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::app::Kind;
use wavetank_protocol::{Nanos, Time};

use super::{ClusterRef, process_table::ProcessTable, reachability::Reachability};
use crate::{
    Slot,
    health::{Check, Failure},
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
    /// Whether that was also true for at least a third of the prober's peers.
    is_closed: bool,
}

impl Streak {
    /// Returns whether the streak lasts until `now`. While UDP stays closed, a gap only means that
    /// the prober was paused or down.
    fn continues(&self, now: Time, reach: &Reachability) -> bool {
        let stays_closed = self.is_closed && reach.changed_at() <= self.latest;
        now <= self.expires || stays_closed && now - self.latest <= self.deadline
    }

    /// Returns whether the streak is more than bad luck.
    fn counts(&self) -> bool {
        self.is_closed || self.latest - self.from > self.deadline
    }
}

/// The state of the check in one pool.
#[derive(Debug, Default)]
pub struct UdpCheck {
    /// Each slot's latest streak, which continues across a restart.
    streaks: BTreeMap<Slot, Streak>,
    /// The earlier streaks that count.
    earlier: Vec<Streak>,
    /// The clusters and sides of the nodes whose UDP is closed.
    closed: BTreeSet<(u16, usize)>,
    /// The epoch and the number of active nodes for which `closed` was computed.
    closed_as_of: Option<(usize, u32)>,
}

impl UdpCheck {
    /// Records a probe that succeeded only through the TCP fallback ping.
    pub fn fell_back(
        &mut self,
        prober: Slot,
        target: Slot,
        cluster: &ClusterRef<'_>,
        (processes, reach): (&ProcessTable, &Reachability),
    ) {
        let (now, interval) = (cluster.now, cluster.config(prober).probe_interval);
        let is_blocked = !cluster.net.can_exchange(prober, target);
        let is_closed = is_blocked && self.is_closed(prober, cluster, (processes, reach));
        let previous = self.streaks.get(&prober);
        let (from, credit) = match previous {
            // The probe began before the block ended, so it is no evidence of packet loss.
            Some(s)
                if s.is_blocked
                    && !is_blocked
                    && now <= s.expires
                    && s.latest < reach.changed_at() =>
            {
                return;
            }
            Some(streak) if streak.continues(now, reach) => (streak.from, streak.expires.max(now)),
            _ => {
                self.earlier.extend(previous.filter(|streak| streak.counts()));
                (now, now)
            }
        };
        let expires = (credit + CREDIT * interval).min(now + MAX_GAP * interval);
        let (latest, deadline) = (now, DEADLINE * interval);
        let streak =
            Streak { prober, target, from, latest, expires, deadline, is_blocked, is_closed };
        self.streaks.insert(prober, streak);
    }

    /// Returns whether only TCP connects a node to at least a third of its active peers.
    fn is_closed(
        &mut self,
        slot: Slot,
        cluster: &ClusterRef<'_>,
        (processes, reach): (&ProcessTable, &Reachability),
    ) -> bool {
        // dskit sends its packets over TCP.
        let is_ring = cluster.config(slot).app.is_some_and(|app| app.kind == Kind::Ring);
        if is_ring || !reach.has_partitions() {
            return false;
        }
        let group_of = |slot| (reach.cluster_of(slot), reach.sides().side(slot));
        let state = Some((reach.epoch(), processes.active().len()));
        if std::mem::replace(&mut self.closed_as_of, state) != state {
            let mut groups = BTreeMap::new();
            for slot in processes.active().iter() {
                groups.entry(group_of(slot)).or_insert((slot, 0)).1 += 1;
            }
            let net = cluster.net;
            self.closed.clear();
            for (&(home, side), &(a, _)) in &groups {
                let (mut peers, mut blocked) = (0, 0);
                for (_, &(b, count)) in groups.range((home, 0)..=(home, usize::MAX)) {
                    let count = count - u32::from(a == b);
                    peers += count;
                    if !net.can_exchange(a, b) && (net.can_dial(a, b) || net.can_dial(b, a)) {
                        blocked += count;
                    }
                }
                self.closed.extend((blocked > 0 && 3 * blocked >= peers).then_some((home, side)));
            }
        }
        self.closed.contains(&group_of(slot))
    }

    /// Ends the run and adds the problems to its outcome. Overlapping streaks are one period.
    pub fn finish(
        &mut self,
        cluster: &ClusterRef<'_>,
        (processes, reach): (&ProcessTable, &Reachability),
        pool_name: impl Fn(u16) -> String,
        outcome: &mut Outcome,
    ) {
        let (now, mut streaks) = (cluster.now, std::mem::take(&mut self.earlier));
        for &streak in self.streaks.values().filter(|streak| streak.counts()) {
            let Streak { prober, target, latest, is_blocked, .. } = streak;
            let is_open = streak.continues(now, reach)
                && processes.is_active(prober)
                && is_blocked != cluster.net.can_exchange(prober, target);
            streaks.push(Streak { latest: if is_open { now } else { latest }, ..streak });
        }
        // UDP that is closed at the end is a problem even before the next probe.
        self.closed_as_of = None;
        for prober in processes.active().iter().take_while(|_| reach.has_partitions()) {
            if self.is_closed(prober, cluster, (processes, reach)) {
                let current = self.streaks.get(&prober).filter(|s| s.continues(now, reach));
                let began = reach.changed_at().max(processes.since(prober));
                streaks.push(Streak {
                    prober,
                    target: prober,
                    from: current.map_or(began, |streak| streak.from),
                    latest: now,
                    expires: now,
                    deadline: DEADLINE * cluster.config(prober).probe_interval,
                    is_blocked: true,
                    is_closed: true,
                });
            }
        }
        streaks.sort_by_key(|streak| (reach.cluster_of(streak.prober), streak.from));
        let (mut check, mut rest) = (Check::default(), &streaks[..]);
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
            check.set(home, Some(Failure { reason, deadline, nodes: &nodes }), from);
            if latest < cluster.now {
                check.set(home, None, latest);
            }
            rest = later;
        }
        check.periods.finish(
            &metrics::UDP_CHECK,
            pool_name,
            |slot| cluster.slot_name(slot),
            outcome,
        );
    }
}
