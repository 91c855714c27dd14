//! False-positive metrics: which nodes declared a running member dead, and whether a partition
//! explains it.

use std::collections::BTreeMap;

use super::{Line, MetricFamily, Recount, World};

/// The scenario names of two nodes.
type Pair = (String, String);

/// Metrics with incidents.
const FALSE: &str = "false_positives.episodes";
const POST_PARTITION: &str = "post_partition.records";
const PARTITION: &str = "partition_deaths";

/// The state needed to classify false positives.
#[derive(Debug, Default)]
pub struct FalsePositives {
    /// The start and optional end of each partition between two nodes.
    partitions: BTreeMap<Pair, Vec<(u64, Option<u64>)>>,
    /// The last time that each member and incarnation was suspected by a node that could reach it.
    accused: BTreeMap<(String, u64), u64>,
    /// When each node last began to suspect each member.
    suspected: BTreeMap<(String, String), u64>,
    /// The start of the suspicion that led each node to last declare each member dead.
    declared: BTreeMap<(String, String), u64>,
    /// When the last fault of a node ended.
    impaired: BTreeMap<String, u64>,
}

impl FalsePositives {
    /// Returns whether a partition between two nodes after `since` could have failed a probe. A
    /// partition shorter than the probe timeout cannot.
    fn explains_failed_probe(
        &self,
        world: &World,
        observer: &str,
        subject: &str,
        since: u64,
    ) -> bool {
        let least = world.node(observer).probe_timeout;
        let partitions = self.partitions.get(&(observer.to_owned(), subject.to_owned()));
        partitions.into_iter().flatten().any(|(from, until)| {
            let end = until.unwrap_or(world.now);
            end - from >= least && until.is_none_or(|until| until > since)
        })
    }

    /// Returns whether a partition explains a death: it is still active, or it covered half the
    /// time since the suspicion began.
    fn explains_death(&self, world: &World, observer: &str, subject: &str, since: u64) -> bool {
        let partitions = self.partitions.get(&(observer.to_owned(), subject.to_owned()));
        let within = |(from, until): &(u64, Option<u64>)| {
            until.unwrap_or(world.now).saturating_sub(*from.max(&since))
        };
        let lasted: u64 = partitions.into_iter().flatten().map(within).sum();
        world.is_partitioned(observer, subject)
            || lasted > 0 && lasted >= (world.now - since).div_ceil(2)
    }

    /// Records which nodes are currently partitioned from each other.
    fn update_partitions(&mut self, world: &World) {
        let all: Vec<&String> = world.nodes.keys().collect();
        for a in &all {
            for b in all.iter().filter(|b| *b != a) {
                let partitions = self.partitions.entry(((*a).clone(), (*b).clone())).or_default();
                let open = partitions.last_mut().filter(|partition| partition.1.is_none());
                match (open, world.is_partitioned(a, b)) {
                    (None, true) => partitions.push((world.now, None)),
                    (Some(partition), false) => partition.1 = Some(world.now),
                    _ => {}
                }
            }
        }
    }

    fn died(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let (observer, member) = (line.slot().to_owned(), line.text("about").to_owned());
        let Some(subject) = world.subject(&observer, &member) else { return };
        let node = world.node(subject);
        if !node.runs || node.called_leave || node.name != member || subject == observer {
            return;
        }
        if world.node(&observer).called_leave {
            return;
        }
        let key = (observer.clone(), member.clone());
        let was_suspect = line.text("old") == "suspect";
        let since = if was_suspect { self.suspected[&key] } else { line.time };
        let declarer = (line.text("by").to_owned(), member.clone());
        let declared_since = self.declared.get(&declarer).copied().unwrap_or(line.time);
        // A suspicion of the previous process applies to suspicions from that period.
        let accused = self.accused.get(&(member.clone(), line.number("incarnation")));
        let accused =
            accused.is_some_and(|at| *at >= node.started || declared_since <= node.started);
        if self.explains_death(world, &observer, subject, since) || !accused {
            if world.is_partitioned(&observer, subject) {
                let begins =
                    recount.incidents.add_observer(PARTITION, &member, &observer, line.time);
                recount.count(PARTITION, u64::from(begins));
            } else {
                recount.count(POST_PARTITION, 1);
                recount.incidents.add_observer(POST_PARTITION, &member, &observer, line.time);
            }
            return;
        }
        recount.count("false_positives.records", 1);
        let impaired = |slot: &str| {
            !world.node(slot).faults.is_empty()
                || self.impaired.get(slot).is_some_and(|last| *last >= declared_since)
        };
        let healthy = !impaired(subject) && node.started < declared_since;
        recount.count("false_positives.records.healthy_member", u64::from(healthy));
        let unimpaired = healthy && !impaired(&observer);
        recount.count("false_positives.records.unimpaired", u64::from(unimpaired));
        let begins = recount.incidents.add_observer(FALSE, &member, &observer, line.time);
        recount.count(FALSE, u64::from(begins));
    }
}

impl MetricFamily for FalsePositives {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        match (line.kind(), line.what()) {
            ("run", _) => {
                for metric in [
                    FALSE,
                    "false_positives.records",
                    "false_positives.records.healthy_member",
                    "false_positives.records.unimpaired",
                    POST_PARTITION,
                    PARTITION,
                ] {
                    recount.count(metric, 0);
                }
            }
            ("reach", _) => self.update_partitions(world),
            ("process", what) => {
                self.update_partitions(world);
                if what == "fault ended" {
                    self.impaired.insert(slot.to_owned(), line.time);
                }
                if what == "stopped" || what == "leaves" {
                    for metric in [FALSE, POST_PARTITION, PARTITION] {
                        recount.incidents.close(metric, line.text("node"), line.time);
                        recount.incidents.remove_observer(slot, line.time, |of, _| of == metric);
                    }
                }
            }
            ("suspicion", "expired") => {
                let member = line.text("about").to_owned();
                if let Some(since) = self.suspected.get(&(slot.to_owned(), member.clone())) {
                    self.declared.insert((line.text("node").to_owned(), member), *since);
                }
            }
            ("suspicion", "suspected") => {
                let member = line.text("about").to_owned();
                let Some(subject) = world.owner(&member) else { return };
                let since = line.time.saturating_sub(line.number("after_ns"));
                if !self.explains_failed_probe(world, slot, subject, since) {
                    self.accused.insert((member, line.number("incarnation")), line.time);
                }
            }
            ("state", "") => {
                let key = (slot.to_owned(), line.text("about").to_owned());
                match (line.text("old"), line.text("new")) {
                    (_, "suspect") => drop(self.suspected.insert(key, line.time)),
                    ("alive" | "suspect", "dead" | "left") => self.died(world, line, recount),
                    (_, "alive") => {
                        recount.incidents.remove_observer(slot, line.time, |metric, member| {
                            member == line.text("about")
                                && [FALSE, POST_PARTITION, PARTITION].contains(&metric)
                        });
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }
}
