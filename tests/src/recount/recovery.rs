//! Recovery metrics: convergence time, partition healing and member rejoins.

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
    /// Whether any pair is left to be measured.
    has_pairs: bool,
    /// Whether the remaining pairs were partitioned again before they healed.
    is_cut_again: bool,
    value: Option<u64>,
}

/// A member that is reachable again from nodes that list it as failed.
#[derive(Debug)]
struct Reappearance {
    event: String,
    began: u64,
    subject: String,
}

/// The recovery measurements in progress.
#[derive(Debug, Default)]
pub struct Recovery {
    /// Time of the last timeline change, and the time to converge after it.
    changed: u64,
    converged: Option<u64>,
    /// Whether something has changed at the present time.
    moved: bool,
    /// The pairs of nodes that are partitioned from each other.
    cuts: BTreeSet<Pair>,
    /// The fault that just ended or the settings change that just applied, with the pairs that were
    /// partitioned before it.
    ended: Option<(u64, String, BTreeSet<Pair>)>,
    heals: Vec<Heal>,
    reachable: BTreeMap<String, Reappearance>,
}

/// Actions that send Serf or application messages without changing any member list.
const MESSAGES: [&str; 13] = [
    "user-event",
    "query",
    "broadcast",
    "send",
    "silence",
    "alert",
    "receiver",
    "ring-change",
    "forget",
    "start-container",
    "stop-container",
    "join-network",
    "leave-network",
];

/// Whether the timeline changes the cluster, or a condition of it ends.
fn changes_cluster(line: &Line) -> bool {
    let receiver_ends = line.what() == "end" && line.text("event").starts_with("receiver");
    !MESSAGES.contains(&line.what()) && !receiver_ends
}

/// Returns the partitioned pairs of nodes, in both orders.
fn cuts(world: &World) -> BTreeSet<Pair> {
    let all = || world.nodes.keys();
    let pairs = all().flat_map(|a| all().map(move |b| (a, b)));
    let cut = pairs.filter(|(a, b)| a != b && world.is_cut(a, b));
    cut.map(|(a, b)| (a.clone(), b.clone())).collect()
}

/// Returns whether all member lists are correct. With `behind_cuts`, this can be true during a
/// partition.
fn all_true(world: &World, behind_cuts: bool) -> bool {
    let there: Vec<(&String, &Node)> =
        world.running().filter(|(_, node)| !node.called_leave).collect();
    let holds = |observer: &Node, subject: &Node| {
        let fits = |r: &Record| {
            !r.is_dead_or_left() && r.address == subject.address && r.metadata == subject.metadata
        };
        observer.records.get(&subject.name).is_some_and(fits)
    };
    let is_reached = |a: &String, b: &String| behind_cuts || a == b || !world.is_cut(a, b);
    there.iter().all(|(a, observer)| {
        let listed = observer.records.values().filter(|record| !record.is_dead_or_left()).count();
        listed == there.len()
            && there.iter().all(|(b, subject)| holds(observer, subject) && is_reached(a, b))
    })
}

impl Recovery {
    fn heal(&mut self, world: &World) {
        let there =
            |slot: &String| world.nodes.get(slot).is_some_and(|n| n.runs && !n.called_leave);
        for heal in self.heals.iter_mut().filter(|h| h.value.is_none() && !h.is_cut_again) {
            heal.pairs.retain(|(a, b)| there(a) && there(b));
            heal.has_pairs = !heal.pairs.is_empty();
            heal.pairs.retain(|(a, b)| !world.is_cut(a, b));
            heal.is_cut_again = heal.has_pairs && heal.pairs.is_empty();
            let holds =
                |(a, b): &Pair| world.record(a, &world.node(b).name).is_some_and(Record::is_alive);
            if heal.has_pairs && !heal.is_cut_again && heal.pairs.iter().all(holds) {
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
            failed(node) && !world.is_cut(slot, other) && before.contains(&pair)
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

    /// Stops measuring members that have stopped, are partitioned again or were removed from all
    /// views.
    fn given_up(&mut self, world: &World, cuts_changed: bool) {
        self.reachable.retain(|slot, back| {
            let runs = world.node(slot).runs;
            let fails =
                |node: &Node| node.statuses.get(&back.subject).is_some_and(|s| s == "failed");
            let failed = world.running().filter(|(_, node)| fails(node));
            let failed: Vec<&String> = failed.map(|(other, _)| other).collect();
            runs && !failed.is_empty()
                && !(cuts_changed && failed.iter().all(|other| world.is_cut(slot, other)))
        });
    }
}

impl MetricFamily for Recovery {
    fn advance_to(&mut self, world: &World, _time: u64, _recount: &mut Recount) {
        // All changes at one time count as one.
        let moved = std::mem::take(&mut self.moved);
        if moved && self.converged.is_none() && all_true(world, false) {
            self.converged = Some(world.now - self.changed);
        }
    }

    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        if !matches!(line.kind(), "script" | "process" | "state" | "reach" | "serf") {
            return;
        }
        let cuts_changed = line.has("apart");
        let before = self.cuts.clone();
        match line.kind() {
            "script" => {
                if changes_cluster(line) {
                    (self.changed, self.converged) = (line.time, None);
                }
                if matches!(line.what(), "end" | "set-config") {
                    self.ended = Some((line.time, line.text("event").to_owned(), before.clone()));
                }
            }
            // A node of a joining cluster that starts by itself changes the cluster too.
            "process" if line.what() == "started" && world.start == "joining" => {
                if world.entry(line.slot(), &["join", "scale", "goes on", "set-config"]).is_none() {
                    (self.changed, self.converged) = (line.time, None);
                }
            }
            "process" | "state" => {}
            "reach" if cuts_changed => {}
            "serf" if line.what() == "status" => {
                if line.text("old") == "failed" && line.text("new") == "alive" {
                    self.taken_back(line, recount);
                }
                return self.given_up(world, cuts_changed);
            }
            _ => return,
        }
        if line.kind() != "state" {
            self.cuts = cuts(world);
        }
        // The cause of the connectivity change, if it was the end of a fault or a settings change.
        let ended = self.ended.take_if(|ended| cuts_changed && ended.0 == line.time);
        let event = ended.as_ref().map(|ended| ended.1.clone()).unwrap_or_default();
        if let Some((began, event, old)) = ended {
            let runs = |slot: &String| world.node(slot).runs;
            let healed = old.difference(&self.cuts);
            let pairs: BTreeSet<Pair> =
                healed.filter(|(a, b)| runs(a) && runs(b)).cloned().collect();
            if !pairs.is_empty() {
                self.heals.push(Heal { event, began, pairs, ..Heal::default() });
            }
        }
        if line.is("process", "started") || cuts_changed {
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
        self.given_up(world, cuts_changed);
        self.moved = true;
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        let sample = |metric, time, event: &str, value| Sample {
            metric,
            time,
            subject: String::new(),
            observer: String::new(),
            event: event.to_owned(),
            value,
        };
        if self.converged.is_some() || !all_true(world, true) {
            recount.samples.push(sample("convergence", self.changed, "", self.converged));
        }
        for heal in self.heals.iter().filter(|heal| heal.has_pairs) {
            recount.samples.push(sample("heal", heal.began, &heal.event, heal.value));
        }
        for back in self.reachable.values() {
            let subject = back.subject.clone();
            let sample = sample("reconnect.time", back.began, &back.event, None);
            recount.samples.push(Sample { subject, ..sample });
        }
    }
}
