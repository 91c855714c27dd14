//! Container DNS metrics: the delivery of new records, stale records for stopped or unreachable
//! containers, and missing records for running ones.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Line, MetricFamily, Recount, Sample, World,
    spread::{Kind, OpenSpreads, State, kind},
};

/// A container that starts while the recipients are in its network.
const NEW: Kind = kind!("endpoints", "endpoint", "endpoints");
/// A container that is already there when the recipient joins its network.
const EXISTING: Kind = Kind { curve: "", times: ["", "", "", "", "endpoints.sync.time"], ..NEW };

/// Counters, each with the metric of its durations.
const METRICS: [(&str, &str); 2] =
    [("endpoints.stale", "endpoints.stale.time"), ("endpoints.lost", "endpoints.lost.time")];

/// A container that was started.
#[derive(Debug)]
struct Container {
    event: String,
    /// The scenario name of the container's node.
    slot: String,
    /// The node's member name when the container started.
    subject: String,
    network: u64,
    is_there: bool,
    /// The nodes whose DNS has ever listed the container, and whether each still does.
    dns: BTreeMap<String, bool>,
    /// The nodes that have lost the container, even if they then stopped or left its network.
    lost_by: BTreeSet<String>,
}

/// All containers and their expected deliveries.
#[derive(Debug, Default)]
pub struct Endpoints {
    /// The containers, by number.
    all: BTreeMap<u64, Container>,
    /// The deliveries of [`NEW`] containers, by number.
    new: OpenSpreads<u64>,
    /// The deliveries of [`EXISTING`] containers, by number.
    existing: OpenSpreads<u64>,
}

impl Endpoints {
    /// Tracks the expected deliveries. The line has already been applied to the containers.
    fn deliver(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let (slot, number, all) = (line.slot(), line.number("number"), &self.all);
        match line.what() {
            "spreads" => {
                let members = world.running().filter(|(other, node)| {
                    *other != slot
                        && !node.called_leave
                        && world.is_same_cluster(slot, other)
                        && node.networks.contains(&line.number("network"))
                });
                let members = members.map(|(other, _)| other.clone()).collect();
                self.new.begin(world, (number, &NEW), (line.text("event"), slot), members);
            }
            "network joined" if !world.node(slot).called_leave => {
                for (&key, container) in
                    all.iter().filter(|(_, c)| c.network == number && c.is_there)
                {
                    let Container { event, slot: own, dns, .. } = container;
                    let lists = |slot: &str| dns.get(slot) == Some(&true);
                    if lists(own) && !lists(slot) && world.is_same_cluster(own, slot) {
                        self.existing.begin(
                            world,
                            (key, &EXISTING),
                            (event, own),
                            vec![slot.to_owned()],
                        );
                    }
                }
            }
            _ => {}
        }
        // A container that the timeline stops counts as missed on the nodes that never saw it.
        let stopped =
            if line.what() == "container gone" { State::Missed } else { State::Superseded };
        for (spreads, gone) in [(&mut self.new, stopped), (&mut self.existing, State::Superseded)] {
            match line.what() {
                "endpoint" if line.flag("given") => {
                    spreads.update(line.time, |key, at| (*key, at) == (number, slot));
                }
                "stopped" | "leaves" => spreads.stop(slot, line.time, |_| true),
                "network left" => spreads.stop(slot, line.time, |key| all[key].network == number),
                _ => {}
            }
            spreads.close(world, recount, |key| (!all[key].is_there).then_some(gone));
        }
    }

    fn judge(&mut self, world: &World, recount: &mut Recount) {
        for (number, container) in &mut self.all {
            let Container { slot: own, is_there, dns, lost_by, .. } = container;
            let is_wanted = dns.get(own.as_str()) == Some(&true);
            let (mut stale, mut lost) = (BTreeSet::new(), BTreeSet::new());
            for (slot, given) in dns.iter().filter(|(slot, _)| *slot != own) {
                match (given, *is_there && !world.is_partitioned(slot, own)) {
                    (true, false) => _ = stale.insert(slot),
                    (false, true) if is_wanted => _ = lost.insert(slot),
                    _ => {}
                }
            }
            lost_by.retain(|slot| !dns.contains_key(slot));
            lost_by.extend(lost.iter().map(|&slot| slot.clone()));
            for ((metric, _), observers) in METRICS.iter().zip([stale, lost]) {
                recount.incidents.hold(metric, &number.to_string(), &observers, world.now);
            }
        }
    }
}

impl MetricFamily for Endpoints {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let number = line.number("number");
        match (line.kind(), line.what()) {
            ("reach", _) | ("process", "started") => {}
            ("other", "network joined") => {
                let has_lost =
                    |c: &&mut Container| c.network == number && c.lost_by.contains(line.slot());
                for container in self.all.values_mut().filter(has_lost) {
                    container.dns.entry(line.slot().to_owned()).or_insert(false);
                }
            }
            ("process", "stopped") => {
                for container in self.all.values_mut() {
                    container.dns.remove(line.slot());
                    container.is_there &= container.slot != line.slot();
                }
            }
            ("other", "spreads") if line.has("network") => {
                let container = Container {
                    event: line.text("event").to_owned(),
                    slot: line.slot().to_owned(),
                    subject: world.node(line.slot()).name.clone(),
                    network: line.number("network"),
                    is_there: true,
                    dns: BTreeMap::new(),
                    lost_by: BTreeSet::new(),
                };
                self.all.insert(number, container);
            }
            ("other", "endpoint") => {
                let dns = &mut self.all.get_mut(&number).expect("a container").dns;
                if line.flag("given") {
                    dns.insert(line.slot().to_owned(), true);
                } else if let Some(given) = dns.get_mut(line.slot()) {
                    *given = false;
                }
            }
            ("other", "container gone") => {
                self.all.get_mut(&number).expect("a container").is_there = false;
            }
            ("other", "network left") => {
                let of_network = self.all.values_mut().filter(|c| c.network == number);
                of_network.for_each(|container| _ = container.dns.remove(line.slot()));
            }
            _ => return,
        }
        self.deliver(world, line, recount);
        self.judge(world, recount);
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.new.close_complete(world, recount);
        self.existing.close_complete(world, recount);
        let mut incidents = std::mem::take(&mut recount.incidents);
        for incident in incidents.all_mut() {
            let Some((counter, time)) = METRICS.iter().find(|metric| metric.0 == incident.metric)
            else {
                continue;
            };
            let container = &self.all[&incident.subject.parse().expect("a number")];
            incident.subject.clone_from(&container.subject);
            incident.event.clone_from(&container.event);
            recount.count(counter, incident.observers.len() as u64);
            recount.samples.push(Sample {
                metric: time,
                time: incident.from,
                subject: incident.subject.clone(),
                observer: String::new(),
                event: incident.event.clone(),
                value: incident.until.map(|until| until - incident.from),
            });
        }
        recount.incidents = incidents;
    }
}
