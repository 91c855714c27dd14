//! Container DNS metrics: stale records for stopped or unreachable containers, and missing records
//! for running ones.

use std::collections::{BTreeMap, BTreeSet};

use super::{Line, MetricFamily, Recount, Sample, World};

/// Counters, each with the metric of its durations.
const METRICS: [(&str, &str); 2] =
    [("endpoints.stale", "endpoints.stale.time"), ("endpoints.lost", "endpoints.lost.time")];

/// A container that was started.
#[derive(Debug)]
struct Container {
    event: String,
    /// Its node, by the scenario's name.
    slot: String,
    /// The name that this node had then.
    subject: String,
    network: u64,
    is_there: bool,
    /// The nodes whose DNS has ever had it, and whether it has it now.
    dns: BTreeMap<String, bool>,
}

/// All containers, keyed by number.
#[derive(Debug, Default)]
pub struct Endpoints(BTreeMap<u64, Container>);

impl Endpoints {
    fn judge(&self, world: &World, recount: &mut Recount) {
        for (number, container) in &self.0 {
            let Container { slot: own, is_there, dns, .. } = container;
            let is_wanted = dns.get(own) == Some(&true);
            let (mut stale, mut lost) = (BTreeSet::new(), BTreeSet::new());
            for (slot, given) in dns.iter().filter(|(slot, _)| *slot != own) {
                match (given, *is_there && !world.is_cut(slot, own)) {
                    (true, false) => _ = stale.insert(slot),
                    (false, true) if is_wanted => _ = lost.insert(slot),
                    _ => {}
                }
            }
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
            ("process", "stopped") => {
                for container in self.0.values_mut() {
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
                };
                self.0.insert(number, container);
            }
            ("other", "endpoint") => {
                let dns = &mut self.0.get_mut(&number).expect("a container").dns;
                if line.flag("given") {
                    dns.insert(line.slot().to_owned(), true);
                } else if let Some(given) = dns.get_mut(line.slot()) {
                    *given = false;
                }
            }
            ("other", "container gone") => {
                self.0.get_mut(&number).expect("a container").is_there = false;
            }
            ("other", "network left") => {
                let of_network = self.0.values_mut().filter(|c| c.network == number);
                of_network.for_each(|container| _ = container.dns.remove(line.slot()));
            }
            _ => return,
        }
        self.judge(world, recount);
    }

    fn end(&mut self, _world: &World, recount: &mut Recount) {
        let mut incidents = std::mem::take(&mut recount.incidents);
        for incident in incidents.all_mut() {
            let Some((counter, time)) = METRICS.iter().find(|metric| metric.0 == incident.metric)
            else {
                continue;
            };
            let container = &self.0[&incident.subject.parse().expect("a number")];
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
