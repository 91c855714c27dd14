//! Recovery metrics: partition healing and member rejoins.

use std::collections::{BTreeMap, BTreeSet};

use super::{Line, MetricFamily, Node, Record, Recount, Sample, World};

type Pair = (String, String);

/// A partition that has ended.
#[derive(Debug, Default)]
struct Heal {
    event: String,
    began: u64,
    /// Previously partitioned pairs in which the first node does not yet see the second as alive.
    pairs: BTreeSet<Pair>,
    value: Option<u64>,
}

/// A member that is reachable again from nodes that list it as failed.
#[derive(Debug)]
struct Reappearance {
    event: String,
    began: u64,
    subject: String,
}

impl Reappearance {
    /// Returns the sample for a member that no node marked alive again.
    fn missing(&self) -> Sample {
        Sample {
            metric: "reconnect.time",
            time: self.began,
            subject: self.subject.clone(),
            observer: String::new(),
            event: self.event.clone(),
            value: None,
        }
    }
}

/// The recovery measurements in progress.
#[derive(Debug, Default)]
pub struct Recovery {
    /// The pairs of nodes that are partitioned from each other.
    partitioned_pairs: BTreeSet<Pair>,
    /// The fault that just ended or the settings change that just applied, with the pairs that were
    /// partitioned before it.
    ended: Option<(u64, String, BTreeSet<Pair>)>,
    heals: Vec<Heal>,
    reachable: BTreeMap<String, Reappearance>,
}

/// Returns the partitioned pairs of nodes in the same cluster, in both orders.
fn partitioned_pairs(world: &World) -> BTreeSet<Pair> {
    let all = || world.nodes.keys();
    let pairs = all().flat_map(|a| all().map(move |b| (a, b)));
    let partitioned =
        pairs.filter(|(a, b)| world.is_same_cluster(a, b) && world.is_partitioned(a, b));
    partitioned.map(|(a, b)| (a.clone(), b.clone())).collect()
}

impl Recovery {
    fn heal(&mut self, world: &World) {
        let there =
            |slot: &String| world.nodes.get(slot).is_some_and(|n| n.runs && !n.called_leave);
        for heal in self.heals.iter_mut().filter(|h| h.value.is_none()) {
            heal.pairs.retain(|(a, b)| there(a) && there(b) && !world.is_partitioned(a, b));
            let holds =
                |(a, b): &Pair| world.record(a, &world.node(b).name).is_some_and(Record::is_alive);
            if !heal.pairs.is_empty() && heal.pairs.iter().all(holds) {
                heal.value = Some(world.now - heal.began);
            }
        }
    }

    /// Starts measuring a member that is reachable again from nodes that list it as failed.
    fn reached_again(&mut self, world: &World, event: &str, slot: &str, before: &BTreeSet<Pair>) {
        let subject = world.node(slot).name.clone();
        let failed = |node: &Node| node.statuses.get(&subject).is_some_and(|s| s == "failed");
        let again = |(other, node): (&String, &Node)| {
            let pair = (slot.to_owned(), other.clone());
            failed(node) && !world.is_partitioned(slot, other) && before.contains(&pair)
        };
        // A node that has borrowed the name does not count.
        let own = world.owner(&subject) == Some(slot);
        if own && world.running().any(again) && !self.reachable.contains_key(slot) {
            let event = event.to_owned();
            let back = Reappearance { event, began: world.now, subject };
            self.reachable.insert(slot.to_owned(), back);
        }
    }

    /// Records that a node sees a previously failed member as alive again.
    fn taken_back(&mut self, line: &Line, recount: &mut Recount) {
        self.reachable.retain(|_, back| {
            if back.subject == line.text("about") {
                recount.samples.push(Sample {
                    metric: "reconnect.time",
                    time: back.began,
                    subject: back.subject.clone(),
                    observer: line.text("node").to_owned(),
                    event: back.event.clone(),
                    value: Some(line.time - back.began),
                });
            }
            back.subject != line.text("about")
        });
    }

    /// Adds a missing sample for members that have stopped, are partitioned again or were removed
    /// from all views.
    fn given_up(&mut self, world: &World, partitions_changed: bool, recount: &mut Recount) {
        self.reachable.retain(|slot, back| {
            let runs = world.node(slot).runs;
            let fails =
                |node: &Node| node.statuses.get(&back.subject).is_some_and(|s| s == "failed");
            let failed = world.running().filter(|(_, node)| fails(node));
            let failed: Vec<&String> = failed.map(|(other, _)| other).collect();
            let is_waiting = runs
                && !failed.is_empty()
                && !(partitions_changed
                    && failed.iter().all(|other| world.is_partitioned(slot, other)));
            if !is_waiting && back.began < world.now {
                recount.samples.push(back.missing());
            }
            is_waiting
        });
    }
}

impl MetricFamily for Recovery {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        if !matches!(line.kind(), "script" | "process" | "state" | "reach" | "serf") {
            return;
        }
        let partitions_changed = line.has("apart");
        let before = self.partitioned_pairs.clone();
        match line.kind() {
            "script" if matches!(line.what(), "end" | "set-config") => {
                self.ended = Some((line.time, line.text("event").to_owned(), before.clone()));
            }
            "process" | "state" => {}
            "reach" if partitions_changed => {}
            "serf" if line.what() == "status" => {
                if line.text("old") == "failed" && line.text("new") == "alive" {
                    self.taken_back(line, recount);
                }
                return self.given_up(world, partitions_changed, recount);
            }
            _ => return,
        }
        if line.kind() != "state" {
            self.partitioned_pairs = partitioned_pairs(world);
        }
        // The cause of the connectivity change, if it was the end of a fault or a settings change.
        let ended = self.ended.take_if(|ended| partitions_changed && ended.0 == line.time);
        let event = ended.as_ref().map(|ended| ended.1.clone()).unwrap_or_default();
        if let Some((began, event, old)) = ended {
            let runs = |slot: &String| world.node(slot).runs && !world.node(slot).called_leave;
            let healed = old.difference(&self.partitioned_pairs);
            let pairs: BTreeSet<Pair> =
                healed.filter(|(a, b)| runs(a) && runs(b)).cloned().collect();
            if !pairs.is_empty() {
                self.heals.push(Heal { event, began, pairs, ..Heal::default() });
            }
        }
        if line.is("process", "started") || partitions_changed {
            let starts = line.kind() == "process";
            let slots: Vec<String> = if starts {
                vec![line.slot().to_owned()]
            } else {
                world.running().map(|(slot, _)| slot.clone()).collect()
            };
            for slot in slots {
                // For nodes that list it as failed, a stopped process is equivalent to a
                // partitioned one.
                let away = world.nodes.keys().map(|other| (slot.clone(), other.clone())).collect();
                let before = if starts { &away } else { &before };
                self.reached_again(world, &event, &slot, before);
            }
        }
        self.heal(world);
        self.given_up(world, partitions_changed, recount);
    }

    fn end(&mut self, _world: &World, recount: &mut Recount) {
        recount.samples.extend(self.heals.iter().map(|heal| Sample {
            metric: "heal",
            time: heal.began,
            subject: String::new(),
            observer: String::new(),
            event: heal.event.clone(),
            value: heal.value,
        }));
        recount.samples.extend(self.reachable.values().map(Reappearance::missing));
    }
}
