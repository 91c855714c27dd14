//! Tracks which Serf nodes consider each member failed or leaving.
//!
//! Each failed or leaving member uses one bit per slot.

use wavetank_protocol::{Time, member::MemberId, serf::Status};

use crate::{
    Slot, metrics,
    observe::{
        by_member::ByMember, deferred::Deferrable, incidents::Incidents, slot_bits::SlotBits,
    },
    outcome::Sample,
};

/// A member that at least one node considers failed.
#[derive(Debug)]
struct Failed {
    /// The nodes that consider the member failed.
    observers: SlotBits,
    /// Whether a flap has been counted since the first node marked the member failed.
    has_flapped: bool,
    /// Set once the member is reachable again: since when, its slot, and the name of the occurrence
    /// that had isolated it.
    reachable: Option<(Time, Slot, String)>,
}

/// All members that some node considers failed or leaving.
#[derive(Debug)]
pub struct Members {
    failed: ByMember<Failed>,
    /// The most recent member to recover on all nodes, whether a flap was counted for it, and when
    /// the last node changed its status.
    last_recovered: Option<(MemberId, bool, Time)>,
    /// The members that some node considers leaving.
    pub leaving: Incidents,
    samples: Vec<Reconnection>,
    /// Number of times that a failed member flapped on any node.
    pub flaps: u64,
}

/// A call of [`Members::change_status`] or [`Members::flap`].
#[derive(Clone, Copy, Debug)]
pub enum Update {
    Status(Slot, MemberId, MemberId, (Status, Status), Time, u32),
    Flap(MemberId, Time),
}

impl Deferrable for Members {
    type Update = Update;

    #[inline]
    fn prefetch(&self, update: Update, is_second: bool) {
        let Update::Status(slot, _, member, ..) = update else { return };
        if !is_second {
            self.failed.prefetch(member);
        } else if let Some(failed) = self.failed.get(member) {
            failed.observers.prefetch(slot);
        }
    }

    #[inline]
    fn apply(&mut self, update: Update) {
        match update {
            Update::Status(slot, observer, member, change, now, slots) => {
                self.change_status(slot, observer, member, change, now, slots as usize);
            }
            Update::Flap(member, now) => self.flaps += u64::from(self.flap(member, now)),
        }
    }
}

/// A member, the first node to mark it alive again if any did, and the sample.
type Reconnection = (MemberId, Option<MemberId>, Sample);

impl Failed {
    /// Ends the wait for a reconnection that has not happened. Returns an infinite sample if the
    /// member was reachable before `now`.
    fn give_up(&mut self, member: MemberId, now: Time) -> Option<Reconnection> {
        let (since, _, occurrence) = self.reachable.take()?;
        (since < now).then(|| (member, None, sample(occurrence, since, None)))
    }
}

fn sample(occurrence: String, time: Time, value: Option<u64>) -> Sample {
    Sample { occurrence, ..Sample::new(&metrics::RECONNECT_TIME, time, value) }
}

impl Members {
    /// Creates an empty tracker that lists at most `max_listed` incidents of members stuck in the
    /// leaving state.
    pub const fn new(max_listed: usize) -> Self {
        let leaving = Incidents::new(max_listed);
        Self {
            failed: ByMember::new(),
            last_recovered: None,
            leaving,
            samples: Vec::new(),
            flaps: 0,
        }
    }

    /// Records that a member's status changed from `old` to `new` on the node `observer` at `slot`.
    pub fn change_status(
        &mut self,
        slot: Slot,
        observer: MemberId,
        member: MemberId,
        (old, new): (Status, Status),
        now: Time,
        slot_count: usize,
    ) {
        match old {
            Status::Failed => {
                if let Some(failed) = self.failed.get_mut(member) {
                    if new == Status::Alive
                        && let Some((since, _, occurrence)) = failed.reachable.take()
                    {
                        let sample = sample(occurrence, since, Some(now - since));
                        self.samples.push((member, Some(observer), sample));
                    }
                    failed.observers.remove(slot);
                    if failed.observers.len() == 0 {
                        self.samples.extend(failed.give_up(member, now));
                        self.last_recovered = Some((member, failed.has_flapped, now));
                        self.failed.remove(member);
                    }
                }
            }
            Status::Leaving => self.leaving.remove_observer(member, slot, now),
            Status::None | Status::Alive | Status::Left => {}
        }
        match new {
            Status::Failed => {
                let newly_failed = || Failed {
                    observers: SlotBits::new(slot_count),
                    has_flapped: false,
                    reachable: None,
                };
                self.failed.get_or_insert_with(member, newly_failed).observers.insert(slot);
            }
            Status::Leaving => _ = self.leaving.add_observer(member, slot, now, slot_count),
            Status::None | Status::Alive | Status::Left => {}
        }
    }

    /// Records that a node marked a failed member alive again within `flap_timeout`. Returns
    /// whether this is the first flap since the member was first marked failed. May be called
    /// before or after [`Self::change_status`].
    pub fn flap(&mut self, member: MemberId, now: Time) -> bool {
        match self.failed.get_mut(member) {
            Some(failed) => !std::mem::replace(&mut failed.has_flapped, true),
            None => self.last_recovered.take() != Some((member, true, now)),
        }
    }

    /// Records that a process started under a member's name. The member is reachable again unless
    /// it is partitioned from every node that considers it failed.
    pub fn restarted(
        &mut self,
        member: MemberId,
        slot: Slot,
        now: Time,
        is_partitioned: impl Fn(Slot, Slot) -> bool,
    ) {
        if let Some(failed) = self.failed.get_mut(member) {
            let is_reachable =
                failed.observers.iter().any(|observer| !is_partitioned(observer, slot));
            failed.reachable = is_reachable.then(|| (now, slot, String::new()));
        }
    }

    /// Records that a partition created by `occurrence` has healed. `reach(observer, member)`
    /// returns the member's slot if the member is running and the heal made it reachable from the
    /// observer.
    pub fn partition_ended(
        &mut self,
        occurrence: &str,
        now: Time,
        reach: impl Fn(Slot, MemberId) -> Option<Slot>,
    ) {
        self.failed.for_each(|member, failed| {
            if let Some(slot) = failed.observers.iter().find_map(|observer| reach(observer, member))
            {
                failed.reachable.get_or_insert_with(|| (now, slot, occurrence.to_owned()));
            }
        });
    }

    /// Handles a reachability change. A member becomes unreachable if it is partitioned from every
    /// node that considers it failed.
    pub fn partitions_changed(&mut self, now: Time, is_partitioned: impl Fn(Slot, Slot) -> bool) {
        self.failed.for_each(|member, failed| {
            if let Some((_, slot, _)) = failed.reachable
                && failed.observers.iter().all(|observer| is_partitioned(observer, slot))
            {
                self.samples.extend(failed.give_up(member, now));
            }
        });
    }

    /// Records that a process stopped. Its view no longer counts, and it is no longer reachable.
    pub fn stopped(&mut self, slot: Slot, member: MemberId, now: Time) {
        self.failed.retain(|other, failed| {
            failed.observers.remove(slot);
            if other == member || failed.observers.len() == 0 {
                self.samples.extend(failed.give_up(other, now));
            }
            failed.observers.len() > 0
        });
        self.leaving.stopped(slot, now);
    }

    /// Returns the reconnection samples, each with the member and the first node to mark it alive
    /// again. A sample has no value if the member was reachable but no node marked it alive.
    pub fn finish(&mut self) -> Vec<Reconnection> {
        let mut all = std::mem::take(&mut self.samples);
        self.failed.for_each(|member, failed| {
            if let Some((since, _, occurrence)) = failed.reachable.take() {
                all.push((member, None, sample(occurrence, since, None)));
            }
        });
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const M: MemberId = MemberId(3);

    fn failed_at(members: &mut Members, slots: &[Slot]) {
        for &slot in slots {
            members.change_status(
                slot,
                MemberId(slot.0),
                M,
                (Status::Alive, Status::Failed),
                Time(10),
                64,
            );
        }
    }

    #[test]
    fn a_reconnection_ends_when_the_first_node_marks_the_member_alive() {
        let mut members = Members::new(8);
        failed_at(&mut members, &[Slot(0), Slot(1)]);
        members.partition_ended("split", Time(100), |_, _| Some(Slot(3)));
        members.partition_ended("other", Time(150), |_, _| Some(Slot(3)));
        members.change_status(
            Slot(1),
            MemberId(1),
            M,
            (Status::Failed, Status::Alive),
            Time(130),
            64,
        );
        members.change_status(
            Slot(0),
            MemberId(0),
            M,
            (Status::Failed, Status::Alive),
            Time(170),
            64,
        );
        let all = members.finish();
        assert_eq!(all.len(), 1);
        assert_eq!((all[0].0, all[0].1, all[0].2.value), (M, Some(MemberId(1)), Some(30)));
        assert_eq!(all[0].2.occurrence, "split");
        assert!(members.failed.get(M).is_none());
    }

    #[test]
    fn later_events_do_not_erase_a_missed_reconnection() {
        for (what, missing) in [(0, 1), (1, 1), (2, 1), (3, 1), (4, 1), (5, 0)] {
            let mut members = Members::new(8);
            failed_at(&mut members, &[Slot(0)]);
            members.restarted(M, Slot(3), Time(100), |_, _| false);
            match what {
                1 => members.partitions_changed(Time(110), |_, _| true),
                4 => members.stopped(Slot(0), MemberId(0), Time(110)),
                5 => members.stopped(Slot(3), M, Time(100)),
                2 => members.stopped(Slot(3), M, Time(110)),
                3 => members.change_status(
                    Slot(0),
                    MemberId(0),
                    M,
                    (Status::Failed, Status::Left),
                    Time(120),
                    64,
                ),
                _ => {}
            }
            let all = members.finish();
            assert_eq!(all.iter().filter(|s| s.2.value.is_none()).count(), missing, "case {what}");
        }
    }

    #[test]
    fn a_flap_counts_once_while_any_node_sees_the_member_as_failed() {
        let mut members = Members::new(8);
        failed_at(&mut members, &[Slot(0), Slot(1)]);
        assert!(members.flap(M, Time(20)));
        members.change_status(
            Slot(0),
            MemberId(0),
            M,
            (Status::Failed, Status::Alive),
            Time(20),
            64,
        );
        members.change_status(
            Slot(1),
            MemberId(1),
            M,
            (Status::Failed, Status::Alive),
            Time(30),
            64,
        );
        assert!(!members.flap(M, Time(30)));
        failed_at(&mut members, &[Slot(0)]);
        assert!(members.flap(M, Time(40)));
    }

    #[test]
    fn a_member_counts_as_leaving_until_its_last_observer_updates_or_stops() {
        let mut members = Members::new(8);
        for slot in [Slot(0), Slot(1)] {
            members.change_status(
                slot,
                MemberId(slot.0),
                M,
                (Status::Alive, Status::Leaving),
                Time(10),
                64,
            );
        }
        members.change_status(
            Slot(0),
            MemberId(0),
            M,
            (Status::Leaving, Status::Alive),
            Time(20),
            64,
        );
        assert!(
            members.leaving.has_observer(M, Slot(1)) && !members.leaving.has_observer(M, Slot(0))
        );
        members.stopped(Slot(1), MemberId(1), Time(30));
        assert!(members.leaving.finish_open(Time(40), |_| true).0.is_empty());
    }
}
