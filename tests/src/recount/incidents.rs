//! Incidents: periods in which observers have incorrect information about a member.

use std::collections::{BTreeMap, BTreeSet};

use super::{World, spread::Spread};

/// An incident that ended or lasted until the end of the run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Incident {
    /// The counter that includes this incident.
    pub metric: &'static str,
    /// The related timeline event occurrence, if any.
    pub event: String,
    /// The affected member.
    pub subject: String,
    /// The start time, in nanoseconds.
    pub from: u64,
    /// Time at which the last observer corrected its view.
    pub until: Option<u64>,
    /// Total duration across all observers, in nanoseconds.
    pub held: u64,
    /// The observers' names at the start of the incident.
    pub observers: BTreeSet<String>,
}

/// A metric and a member.
type Key = (&'static str, String);

/// The currently affected observers and their start times.
type Holding = BTreeMap<String, u64>;

/// All incidents of a run.
#[derive(Clone, Debug, Default)]
pub struct Incidents {
    /// Incidents that have not ended.
    open: BTreeMap<Key, (Incident, Holding)>,
    /// Incidents that have ended.
    pub ended: Vec<Incident>,
}

impl Incidents {
    /// Adds an incident that has no observers.
    pub fn add(
        &mut self,
        metric: &'static str,
        subject: String,
        (from, until): (u64, Option<u64>),
        held: u64,
    ) {
        let (event, observers) = Default::default();
        self.ended.push(Incident { metric, event, subject, from, until, held, observers });
    }

    /// Adds an affected observer. Returns whether this starts a new incident.
    pub fn add_observer(
        &mut self,
        metric: &'static str,
        member: &str,
        observer: &str,
        now: u64,
    ) -> bool {
        let key = (metric, member.to_owned());
        let begins = !self.open.contains_key(&key);
        let (incident, holding) = self.open.entry(key).or_insert_with(|| {
            let (event, subject, observers) = (String::new(), member.to_owned(), BTreeSet::new());
            let incident =
                Incident { metric, event, subject, from: now, until: None, held: 0, observers };
            (incident, BTreeMap::new())
        });
        incident.observers.insert(observer.to_owned());
        holding.entry(observer.to_owned()).or_insert(now);
        begins
    }

    /// Removes an observer from the incidents for which `fits` returns true.
    pub fn remove_observer(
        &mut self,
        observer: &str,
        now: u64,
        fits: impl Fn(&'static str, &str) -> bool,
    ) {
        for ((metric, member), (incident, holding)) in &mut self.open {
            if fits(metric, member)
                && let Some(since) = holding.remove(observer)
            {
                incident.held += now - since;
                if holding.is_empty() {
                    incident.until = Some(now);
                    self.ended.push(incident.clone());
                }
            }
        }
        self.open.retain(|_, (_, holding)| !holding.is_empty());
    }

    /// Replaces the set of affected observers.
    pub fn hold(
        &mut self,
        metric: &'static str,
        member: &str,
        observers: &BTreeSet<&String>,
        now: u64,
    ) {
        for observer in observers {
            self.add_observer(metric, member, observer, now);
        }
        let holding = self.open.get(&(metric, member.to_owned())).map(|(_, holding)| holding);
        let all: Vec<String> = holding.into_iter().flat_map(BTreeMap::keys).cloned().collect();
        for observer in all.iter().filter(|observer| !observers.contains(observer)) {
            self.remove_observer(observer, now, |of, about| (of, about) == (metric, member));
        }
    }

    /// Iterates mutably over all incidents.
    pub fn all_mut(&mut self) -> impl Iterator<Item = &mut Incident> {
        self.ended.iter_mut().chain(self.open.values_mut().map(|(incident, _)| incident))
    }

    /// Ends a member's incident for all observers.
    pub fn close(&mut self, metric: &'static str, member: &str, now: u64) {
        if let Some((_, holding)) = self.open.get(&(metric, member.to_owned())) {
            for observer in holding.keys().cloned().collect::<Vec<_>>() {
                self.remove_observer(&observer, now, |of, about| (of, about) == (metric, member));
            }
        }
    }

    /// Adds an incident for the nodes that missed a message whose measurement ends now.
    pub fn missed(
        &mut self,
        metric: &'static str,
        spread: &Spread,
        observers: BTreeSet<String>,
        world: &World,
    ) {
        if !observers.is_empty() {
            self.ended.push(Incident {
                metric,
                event: spread.event.clone(),
                subject: spread.subject.clone(),
                from: spread.began,
                until: (!world.has_ended).then_some(world.now),
                held: (world.now - spread.began) * observers.len() as u64,
                observers,
            });
        }
    }

    /// Closes all incidents at the end of the run.
    pub fn end(&mut self, world: &World) {
        for ((metric, member), (mut incident, holding)) in std::mem::take(&mut self.open) {
            // Only a running member that is not leaving can be stuck.
            let there = world.running().any(|(_, node)| node.name == member && !node.called_leave);
            if metric != "stuck_leaving" || there {
                incident.held += holding.values().map(|since| world.now - since).sum::<u64>();
                self.ended.push(incident);
            }
        }
        // Count only observers that are still affected at the end.
        self.ended
            .retain(|incident| incident.metric != "stuck_leaving" || incident.until.is_none());
        for incident in &mut self.ended {
            let name = |slot: &String| world.name_at(slot, incident.from);
            incident.observers = incident.observers.iter().map(name).collect();
        }
    }
}
