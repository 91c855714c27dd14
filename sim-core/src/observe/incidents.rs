//! Tracks the incidents behind counters such as false positives: which observers have an incorrect
//! view of which member, since when, and for how long.
//!
//! Each incident concerns one member. It starts when the first observer's view becomes incorrect
//! and ends when the last one is corrected. If there are too many incidents, the worst are kept and
//! the rest are only counted.

use wavetank_protocol::{Nanos, Time, member::MemberId};

use super::{
    ClusterRef, MAX_LISTED_NAMES, by_member::ByMember, changes::Occurrence, deferred::Deferrable,
    process_table::ProcessTable, slot_bits::SlotBits,
};
use crate::{Slot, metrics::Metric, outcome::Incident};

/// The incidents for one metric.
#[derive(Debug, Default)]
pub struct Incidents {
    open: ByMember<OpenIncident>,
    worst: WorstIncidents,
    /// Number of incidents so far.
    pub opened: u64,
}

/// A call of [`Incidents::add_observer`] with this slot count, or of [`Incidents::remove_observer`]
/// if the count is `None`.
pub type ObserverUpdate = (MemberId, Slot, Time, Option<usize>);

impl Deferrable for Incidents {
    type Update = ObserverUpdate;

    #[inline]
    fn prefetch(&self, (member, observer, _, slots): ObserverUpdate, is_second: bool) {
        if !is_second {
            self.open.prefetch(member);
        } else if let Some(incident) = self.open.get(member) {
            incident.observers.prefetch(observer);
            if slots.is_some() {
                incident.all_observers.prefetch(observer);
            }
        }
    }

    #[inline]
    fn apply(&mut self, (member, observer, now, slots): ObserverUpdate) {
        match slots {
            Some(slots) => _ = self.add_observer(member, observer, now, slots),
            None => self.remove_observer(member, observer, now),
        }
    }
}

/// An incident that has not ended.
#[derive(Debug)]
struct OpenIncident {
    from: Time,
    /// All observers that have had the incorrect view.
    all_observers: SlotBits,
    /// The observers that currently have the incorrect view.
    observers: SlotBits,
    /// Duration of the incorrect view, summed over all observers.
    held: Nanos,
    /// The time up to which `held` has been accumulated.
    held_until: Time,
}

/// An incident that ended or lasted until the end of the run.
#[derive(Clone, Debug)]
pub struct RawIncident {
    /// The timeline occurrence that the incident belongs to, if any.
    pub occurrence: Option<Occurrence>,
    /// The affected member.
    pub member: MemberId,
    /// When the incident started.
    pub from: Time,
    /// When the incident ended, or `None` if it lasted until the end of the run.
    pub until: Option<Time>,
    /// Duration summed over all observers.
    pub held: Nanos,
    /// Number of observers.
    pub count: u32,
    /// The first few observers, in slot order.
    pub slots: Vec<Slot>,
}

impl RawIncident {
    /// Returns a sort key that puts the worst incidents first: those that never ended, then those
    /// with the longest total duration.
    fn rank(&self) -> (bool, std::cmp::Reverse<(Nanos, u32)>, Time, MemberId) {
        let held = std::cmp::Reverse((self.held, self.count));
        (self.until.is_some(), held, self.from, self.member)
    }

    /// Resolves the incident's IDs to names. `occurrence` is the name of its occurrence.
    pub fn with_names(
        &self,
        metric: &Metric,
        occurrence: String,
        processes: &ProcessTable,
        cluster: &ClusterRef<'_>,
    ) -> Incident {
        let name = |&slot: &Slot| processes.name_at(slot, self.from, cluster);
        Incident {
            metric: metric.name.to_owned(),
            occurrence,
            subject: cluster.member_name(self.member),
            from: self.from.since_start(),
            until: self.until.map(Time::since_start),
            held: self.held,
            count: self.count.into(),
            observers: self.slots.iter().map(name).collect(),
        }
    }
}

/// A bounded collection that keeps only the worst incidents.
#[derive(Debug, Default)]
pub struct WorstIncidents {
    max: usize,
    incidents: Vec<RawIncident>,
    /// Number of incidents dropped.
    pub dropped: u64,
}

impl WorstIncidents {
    /// Creates a collection that keeps at most `max` incidents.
    pub const fn new(max: usize) -> Self {
        Self { max, incidents: Vec::new(), dropped: 0 }
    }

    /// Adds an incident. It is kept as long as it is among the worst.
    pub fn add(&mut self, incident: RawIncident) {
        self.incidents.push(incident);
        // Trim in batches, so that sorting is cheap on average.
        if self.incidents.len() >= 2 * self.max {
            self.trim();
        }
    }

    fn trim(&mut self) {
        if self.incidents.len() > self.max {
            self.incidents.sort_by_key(RawIncident::rank);
            self.dropped += (self.incidents.len() - self.max) as u64;
            self.incidents.truncate(self.max);
        }
    }

    /// Returns the retained incidents, ordered by start time.
    pub fn finish(&mut self) -> Vec<RawIncident> {
        self.trim();
        self.incidents.sort_by_key(|incident| (incident.from, incident.member));
        std::mem::take(&mut self.incidents)
    }
}

impl OpenIncident {
    /// Accumulates the time since `held_until` for all current observers.
    fn count_held_time(&mut self, now: Time) {
        let passed = (now - self.held_until).saturating_mul(u64::from(self.observers.len()));
        self.held = self.held.saturating_add(passed);
        self.held_until = now;
    }
}

impl Incidents {
    /// Creates a tracker that keeps at most `max` incidents.
    pub const fn new(max: usize) -> Self {
        Self { open: ByMember::new(), worst: WorstIncidents::new(max), opened: 0 }
    }

    /// Records that an observer now has an incorrect view of a member. Returns whether this opens a
    /// new incident.
    pub fn add_observer(
        &mut self,
        member: MemberId,
        observer: Slot,
        now: Time,
        slot_count: usize,
    ) -> bool {
        let begins = !self.is_open(member);
        self.opened += u64::from(begins);
        let incident = self.open.get_or_insert_with(member, || {
            let (all_observers, observers) = (SlotBits::new(slot_count), SlotBits::new(slot_count));
            OpenIncident { from: now, all_observers, observers, held: 0, held_until: now }
        });
        incident.count_held_time(now);
        incident.all_observers.insert(observer);
        incident.observers.insert(observer);
        begins
    }

    /// Records that an observer's view was corrected. Removing the last observer ends the incident.
    #[inline]
    pub fn remove_observer(&mut self, member: MemberId, observer: Slot, now: Time) {
        let Some(incident) = self.open.get_mut(member) else { return };
        incident.count_held_time(now);
        if incident.observers.remove(observer) && incident.observers.len() == 0 {
            self.close(member, now);
        }
    }

    /// Removes the observers for which `holds` returns `false` from a member's incident.
    pub fn retain_observers(&mut self, member: MemberId, now: Time, holds: impl Fn(Slot) -> bool) {
        let Some(incident) = self.open.get(member) else { return };
        let given_up: Vec<Slot> =
            incident.observers.iter().filter(|&observer| !holds(observer)).collect();
        for observer in given_up {
            self.remove_observer(member, observer, now);
        }
    }

    /// Ends a member's open incident.
    pub fn close(&mut self, member: MemberId, now: Time) {
        if let Some(mut incident) = self.open.remove(member) {
            incident.count_held_time(now);
            self.keep(member, &incident, Some(now));
        }
    }

    /// Removes a stopped observer from all open incidents.
    pub fn stopped(&mut self, observer: Slot, now: Time) {
        let mut observed = Vec::new();
        self.open.for_each(|member, open| {
            observed.extend(open.observers.contains(observer).then_some(member));
        });
        for member in observed {
            self.remove_observer(member, observer, now);
        }
    }

    /// Returns whether a member has an open incident.
    pub fn is_open(&self, member: MemberId) -> bool {
        self.open.get(member).is_some()
    }

    /// Returns whether an observer is part of a member's open incident.
    pub fn has_observer(&self, member: MemberId, observer: Slot) -> bool {
        self.open.get(member).is_some_and(|open| open.observers.contains(observer))
    }

    fn keep(&mut self, member: MemberId, incident: &OpenIncident, until: Option<Time>) {
        self.worst.add(RawIncident {
            occurrence: None,
            member,
            from: incident.from,
            until,
            held: incident.held,
            count: incident.all_observers.len(),
            slots: incident.all_observers.iter().take(MAX_LISTED_NAMES).collect(),
        });
    }

    /// Returns the open incidents for members that match `is_wanted`, and the number omitted.
    pub fn finish_open(
        &mut self,
        end: Time,
        is_wanted: impl Fn(MemberId) -> bool,
    ) -> (Vec<RawIncident>, u64) {
        self.worst = WorstIncidents::new(self.worst.max);
        self.open.retain(|member, _| is_wanted(member));
        self.finish(end)
    }

    /// Returns all retained incidents and the number omitted.
    pub fn finish(&mut self, end: Time) -> (Vec<RawIncident>, u64) {
        std::mem::take(&mut self.open).for_each(|member, incident| {
            incident.count_held_time(end);
            self.keep(member, incident, None);
        });
        (self.worst.finish(), self.worst.dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const M: MemberId = MemberId(3);

    #[test]
    fn an_incident_lasts_until_its_last_observer_is_removed() {
        let mut incidents = Incidents::new(8);
        assert!(
            incidents.add_observer(M, Slot(1), Time(100), 9)
                && !incidents.add_observer(M, Slot(2), Time(110), 9)
        );
        incidents.remove_observer(M, Slot(1), Time(130));
        incidents.remove_observer(M, Slot(7), Time(135));
        incidents.stopped(Slot(2), Time(150));
        assert!(incidents.add_observer(M, Slot(1), Time(200), 9), "this must start a new incident");
        incidents.add_observer(MemberId(5), Slot(8), Time(210), 9);
        incidents.close(MemberId(5), Time(215));
        let (all, more) = incidents.finish(Time(300));
        let facts: Vec<_> = all
            .iter()
            .map(|c| (c.member.0, c.from.0, c.until.map(|t| t.0), c.held, c.count))
            .collect();
        assert_eq!(
            facts,
            [(3, 100, Some(150), 70, 2), (3, 200, None, 100, 1), (5, 210, Some(215), 5, 1)]
        );
        assert_eq!((&all[0].slots[..], more), (&[Slot(1), Slot(2)][..], 0));
    }

    #[test]
    fn only_the_worst_incidents_are_listed() {
        let mut incidents = Incidents::new(4);
        for i in 0..100 {
            incidents.add_observer(MemberId(i), Slot(0), Time::ZERO, 1);
            incidents.close(MemberId(i), Time(u64::from(i * 37 % 100)));
        }
        incidents.add_observer(MemberId(200), Slot(0), Time(100), 1);
        let (all, more) = incidents.finish(Time(101));
        let held: Vec<_> = all.iter().map(|c| c.held).collect();
        assert_eq!(
            (held.iter().copied().sum::<u64>(), held.len(), more),
            (99 + 98 + 97 + 1, 4, 97)
        );
    }
}
