//! Measures stale and lost container DNS records in a Docker swarm (`endpoints.stale` and
//! `endpoints.lost` in `docs/metrics.md`).
//!
//! An *endpoint* is Docker's record of a container in a network. Each node answers DNS queries from
//! its own copy of these records, so it may still list a stopped or unreachable container, or omit
//! a running one.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::app::Event;
use wavetank_protocol::{Nanos, Time};

use super::measures::{EntryKey, EntryKind};
use crate::{
    Slot,
    metrics::{self, Precondition},
    observe::{
        ClusterRef, MAX_LISTED_NAMES, Occurrence, measures::RunEnd, reachability::Reachability,
        slot_bits::SlotBits, spread::Spread,
    },
    outcome::{Incident, Outcome, Sample},
    pool::delegate::MetricsCollector,
};

/// The kind of error in a node's DNS record for an endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum DnsError {
    /// The endpoint is listed, but its container is stopped or unreachable.
    Stale,
    /// The endpoint is no longer listed, but its container is running and reachable.
    Lost,
}

/// A container's endpoint: its true state and the nodes that list it in DNS.
#[derive(Debug)]
pub struct ContainerEndpoint {
    /// The name of the occurrence that started the container.
    occurrence: String,
    /// The name and slot of the node that runs the container.
    pub node: String,
    pub slot: Slot,
    pub network: u16,
    /// Whether the container is running.
    pub is_running: bool,
    /// The slots that list the endpoint in DNS. The container's own node removes it shortly before
    /// a planned stop.
    pub listed_by: SlotBits,
    /// The slots in the endpoint's network that have ever listed it in DNS.
    known_by: SlotBits,
}

/// A period during which at least one node had the same DNS error for an endpoint.
#[derive(Debug)]
struct DnsIncident {
    error: DnsError,
    endpoint: u32,
    /// When the error first appeared on any node.
    from: Time,
    /// When the error cleared on the last node, or `None` if it lasted until the end of the run.
    until: Option<Time>,
    /// Number of nodes that currently have the error.
    wrong_now: u32,
    /// Duration of the error, summed over all nodes.
    held: Nanos,
    /// All slots that had the error at some point.
    slots: BTreeSet<Slot>,
}

/// All endpoints in a run.
#[derive(Debug, Default)]
pub struct Endpoints {
    /// Network membership, as (network, slot) pairs.
    attached: BTreeSet<(u16, Slot)>,
    /// All endpoints, by key.
    pub all: BTreeMap<u32, ContainerEndpoint>,
    /// Current DNS errors and their start times, by endpoint and slot.
    errors: BTreeMap<(u32, Slot), (DnsError, Time)>,
    /// The lost endpoints of nodes that then stopped or left the network, by slot.
    interrupted: BTreeMap<Slot, Vec<u32>>,
    /// Open incidents, by error and endpoint.
    open: BTreeMap<(DnsError, u32), DnsIncident>,
    /// Closed incidents.
    closed: Vec<DnsIncident>,
}

impl Endpoints {
    /// Returns whether an endpoint belongs to a network.
    pub fn is_in(&self, endpoint: u32, network: u16) -> bool {
        self.all.get(&endpoint).is_some_and(|endpoint| endpoint.network == network)
    }

    /// Returns whether the node on a slot is in a network.
    pub fn is_member(&self, slot: Slot, network: u16) -> bool {
        self.attached.contains(&(network, slot))
    }

    /// Iterates over the slots in a network.
    pub fn members(&self, network: u16) -> impl Iterator<Item = Slot> {
        self.attached.range((network, Slot(0))..=(network, Slot(u32::MAX))).map(|&(_, slot)| slot)
    }

    /// Handles an event from the application on a slot.
    pub fn on_event(&mut self, slot: Slot, event: &Event, now: Time, reach: &Reachability) {
        match *event {
            Event::NetworkMembership { network, left: false } => {
                self.attached.insert((network, slot));
                self.resume_losses(slot, network, now, reach);
            }
            Event::NetworkMembership { network, .. } => {
                self.attached.remove(&(network, slot));
                let of_network = self.all.values_mut().filter(|e| e.network == network);
                of_network.for_each(|endpoint| _ = endpoint.known_by.remove(slot));
                self.end_all(slot, now, |endpoint| endpoint.network == network);
            }
            Event::DnsChanged { endpoint: key, in_dns } => {
                let Some(endpoint) = self.all.get_mut(&key) else { return };
                let own = endpoint.slot;
                if in_dns {
                    endpoint.listed_by.insert(slot);
                    endpoint.known_by.insert(slot);
                } else {
                    endpoint.listed_by.remove(slot);
                }
                if slot == own {
                    self.check_all(key, now, reach);
                } else {
                    self.check(key, slot, now, reach.is_partitioned(slot, own));
                }
            }
            Event::ContainerGone { endpoint } => {
                if let Some(endpoint) = self.all.get_mut(&endpoint) {
                    endpoint.is_running = false;
                }
                self.check_all(endpoint, now, reach);
            }
            _ => {}
        }
    }

    /// Records that the process on a slot has stopped, along with its containers. Returns the keys
    /// of their endpoints.
    pub fn stopped(&mut self, slot: Slot, now: Time) -> Vec<u32> {
        self.attached.retain(|(_, other)| *other != slot);
        let mut gone = Vec::new();
        for (&key, endpoint) in &mut self.all {
            endpoint.listed_by.remove(slot);
            endpoint.known_by.remove(slot);
            if endpoint.slot == slot && std::mem::take(&mut endpoint.is_running) {
                gone.push(key);
            }
        }
        self.end_all(slot, now, |_| true);
        for &endpoint in &gone {
            let slots: Vec<Slot> = self.all[&endpoint].known_by.iter().collect();
            for slot in slots {
                self.check(endpoint, slot, now, true);
            }
        }
        gone
    }

    /// Rechecks the DNS records of all running containers after reachability changes.
    pub fn partitions_changed(&mut self, now: Time, reach: &Reachability) {
        let running: Vec<u32> =
            self.all.iter().filter(|(_, e)| e.is_running).map(|(endpoint, _)| *endpoint).collect();
        for endpoint in running {
            self.check_all(endpoint, now, reach);
        }
    }

    /// Checks the DNS of all slots that have ever listed an endpoint.
    fn check_all(&mut self, key: u32, now: Time, reach: &Reachability) {
        let Some(endpoint) = self.all.get(&key) else { return };
        let (own, slots) = (endpoint.slot, endpoint.known_by.iter().collect::<Vec<_>>());
        for slot in slots {
            self.check(key, slot, now, reach.is_partitioned(slot, own));
        }
    }

    /// Checks a slot's DNS record for an endpoint, and records the start or end of an error.
    fn check(&mut self, key: u32, slot: Slot, now: Time, is_partitioned: bool) {
        let Some(endpoint) = self.all.get(&key).filter(|e| e.slot != slot) else { return };
        // This slot has listed the endpoint before, and the endpoint's own node still lists it.
        let should_list =
            endpoint.listed_by.contains(endpoint.slot) && endpoint.known_by.contains(slot);
        let error =
            match (endpoint.listed_by.contains(slot), endpoint.is_running && !is_partitioned) {
                (true, false) => Some(DnsError::Stale),
                (false, true) if should_list => Some(DnsError::Lost),
                _ => None,
            };
        if self.errors.get(&(key, slot)).map(|&(error, _)| error) == error {
            return;
        }
        self.end(key, slot, now);
        if let Some(error) = error {
            self.errors.insert((key, slot), (error, now));
            let new = DnsIncident {
                error,
                endpoint: key,
                from: now,
                until: None,
                wrong_now: 0,
                held: 0,
                slots: BTreeSet::new(),
            };
            let incident = self.open.entry((error, key)).or_insert(new);
            incident.wrong_now += 1;
            incident.slots.insert(slot);
        }
    }

    /// Ends a slot's DNS errors for all endpoints that match `applies`.
    fn end_all(&mut self, slot: Slot, now: Time, applies: impl Fn(&ContainerEndpoint) -> bool) {
        let own =
            self.errors.keys().filter(|(key, other)| *other == slot && applies(&self.all[key]));
        let own: Vec<u32> = own.map(|&(endpoint, _)| endpoint).collect();
        for endpoint in own {
            if self.errors[&(endpoint, slot)].0 == DnsError::Lost {
                self.interrupted.entry(slot).or_default().push(endpoint);
            }
            self.end(endpoint, slot, now);
        }
    }

    /// Expects a slot that rejoins a network to resolve the endpoints that it had lost there.
    fn resume_losses(&mut self, slot: Slot, network: u16, now: Time, reach: &Reachability) {
        let Some(keys) = self.interrupted.get_mut(&slot) else { return };
        let keys: Vec<u32> = keys.extract_if(.., |key| self.all[key].network == network).collect();
        for key in keys {
            let Some(endpoint) = self.all.get_mut(&key) else { continue };
            endpoint.known_by.insert(slot);
            let is_partitioned = reach.is_partitioned(slot, endpoint.slot);
            self.check(key, slot, now, is_partitioned);
        }
    }

    /// Ends a slot's DNS error for an endpoint, if any.
    fn end(&mut self, endpoint: u32, slot: Slot, now: Time) {
        let Some((error, since)) = self.errors.remove(&(endpoint, slot)) else { return };
        let Some(incident) = self.open.get_mut(&(error, endpoint)) else { return };
        incident.wrong_now -= 1;
        incident.held += now - since;
        if incident.wrong_now == 0 {
            incident.until = Some(now);
            self.closed.extend(self.open.remove(&(error, endpoint)));
        }
    }

    /// Ends all measurements and adds their results to the outcome. Returns the counters
    /// `endpoints.stale` and `endpoints.lost`.
    pub fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome) -> [u64; 2] {
        for ((endpoint, _), (error, since)) in &self.errors {
            if let Some(incident) = self.open.get_mut(&(*error, *endpoint)) {
                incident.held += end.cluster.now - *since;
            }
        }
        self.closed.extend(std::mem::take(&mut self.open).into_values());
        self.closed.sort_by_key(|incident| (incident.from, incident.endpoint, incident.error));
        outcome.add_precondition(Precondition::Container, !self.all.is_empty());
        let mut counts = [0; 2];
        for incident in &self.closed {
            let [counter, trend] = metrics::ENDPOINT_ERRORS[incident.error as usize];
            let ContainerEndpoint { occurrence, node, .. } = &self.all[&incident.endpoint];
            let count = incident.slots.len() as u64;
            counts[incident.error as usize] += count;
            let time = incident.until.map(|until| until - incident.from);
            let sample = Sample::new(trend, incident.from, time);
            outcome.samples.push(Sample {
                occurrence: occurrence.clone(),
                subject: node.clone(),
                ..sample
            });
            let name =
                |&slot: &Slot| end.levels.processes.name_at(slot, incident.from, end.cluster);
            outcome.troubles.push(Incident {
                metric: counter.name.to_owned(),
                occurrence: occurrence.clone(),
                subject: node.clone(),
                from: incident.from.since_start(),
                until: incident.until.map(Time::since_start),
                held: incident.held,
                count,
                observers: incident.slots.iter().take(MAX_LISTED_NAMES).map(name).collect(),
            });
        }
        counts
    }
}

impl MetricsCollector {
    /// Starts measuring the endpoint of a new container on a slot: its dissemination to the other
    /// nodes in its network, and the accuracy of their DNS records.
    pub fn begin_endpoint(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        endpoint: u32,
        network: u16,
        cluster: &ClusterRef<'_>,
    ) {
        let Some(app) = &self.delegates.app else { return };
        let key = EntryKey(EntryKind::Endpoint, endpoint);
        let mut recipients = self.levels.processes.active().clone();
        let cluster_of = |slot| self.reachability.cluster_of(slot);
        recipients.retain(|other| {
            let is_attached = app.endpoints.is_member(other, network);
            other != slot && is_attached && cluster_of(other) == cluster_of(slot)
        });
        let spread = self.new_spread(occurrence, slot, key, recipients, cluster);
        let nobody = SlotBits::new(cluster.hosts.len());
        let new = ContainerEndpoint {
            occurrence: spread.occurrence_name.clone(),
            node: spread.subject.clone(),
            slot,
            network,
            is_running: true,
            listed_by: nobody.empty_like(),
            known_by: nobody,
        };
        if let Some(app) = &mut self.delegates.app {
            app.endpoints.all.insert(endpoint, new);
            app.spreads.begin(spread);
        }
    }

    /// Expects a slot that has just joined a network to learn of the containers that are already
    /// running there, unless it is leaving.
    pub(super) fn expect_existing_endpoints(
        &mut self,
        slot: Slot,
        network: u16,
        cluster: &ClusterRef<'_>,
    ) {
        let is_active = self.levels.processes.is_active(slot);
        let Some(app) = self.delegates.app.as_ref().filter(|_| is_active) else { return };
        let existing = app.endpoints.all.iter().filter(|(_, e)| {
            let is_advertised = e.is_running && e.listed_by.contains(e.slot);
            let is_own = self.reachability.cluster_of(e.slot) == self.reachability.cluster_of(slot);
            e.network == network && is_own && is_advertised && !e.listed_by.contains(slot)
        });
        let mut newcomer = SlotBits::new(cluster.hosts.len());
        newcomer.insert(slot);
        let spread = |(&key, endpoint): (&u32, &ContainerEndpoint)| {
            let key = EntryKey(EntryKind::ExistingEndpoint, key);
            // No timeline event waits for this delivery.
            let occurrence = Occurrence { entry: 0, nth: 0 };
            let spread = self.new_spread(occurrence, endpoint.slot, key, newcomer.clone(), cluster);
            Spread { occurrence_name: endpoint.occurrence.clone(), is_awaited: false, ..spread }
        };
        let spreads: Vec<_> = existing.map(spread).collect();
        if let Some(app) = &mut self.delegates.app {
            for spread in spreads {
                app.spreads.begin(spread);
            }
        }
    }
}
