//! Failure detection and dissemination metrics.

use super::{
    Line, MetricFamily, Node, Recount, World,
    deadlines::Deadline,
    spread::{Kind, Source, Spread, State, eligible, kind},
};

/// A change to a node that other nodes are expected to learn about.
#[derive(Clone, Debug)]
enum NodeChange {
    /// The node crashed.
    Crash,
    /// The node announced new metadata at this incarnation.
    Update(u64),
    /// The node started at this address.
    Start(String),
    /// The node is leaving.
    Leave,
}

/// A change whose spread is being measured.
#[derive(Debug)]
struct Change {
    kind: NodeChange,
    spread: Spread,
    /// Time from a crash until the node was first suspected, and first marked dead.
    suspected: Option<u64>,
    died: Option<u64>,
    /// Whether no node had a record of the victim.
    unknown: bool,
    is_over: bool,
}

const UPDATE: Kind =
    Kind { missed: "missed", ..kind!("updates", "dissemination", "dissemination") };
const CRASH: Kind = Kind {
    family: "detections",
    curve: "detection",
    times: ["", "", "", "", "detection.all"],
    missed: "missed",
};

impl NodeChange {
    /// Returns whether a node with this record of the member knows the change.
    fn is_known(&self, record: Option<&super::Record>) -> bool {
        match self {
            Self::Crash | Self::Leave => record.is_none_or(super::Record::is_dead_or_left),
            Self::Update(incarnation) => {
                record.is_some_and(|r| !r.is_dead_or_left() && r.incarnation >= *incarnation)
            }
            Self::Start(address) => record.is_some_and(|r| r.is_alive() && r.address == *address),
        }
    }
}

impl Change {
    /// Records which nodes now know about the change.
    fn update(&mut self, world: &World) {
        let now = world.now;
        // Nodes that crash simultaneously cannot detect each other.
        self.unknown |= now == self.spread.began && world.running().count() == 0;
        let subject = self.spread.subject.clone();
        self.spread.update(now, |slot| self.kind.is_known(world.record(slot, &subject)));
        let holds = |fits: fn(&super::Record) -> bool| {
            let mut all = world.running();
            all.any(|(_, node)| node.records.get(&self.spread.subject).is_some_and(fits))
        };
        let after = now - self.spread.began;
        if matches!(self.kind, NodeChange::Crash) {
            if self.suspected.is_none() && holds(|r| !r.is_alive()) {
                self.suspected = Some(after);
            }
            if self.died.is_none() && holds(super::Record::is_dead_or_left) {
                self.died = Some(after);
            }
        }
    }

    /// Ends the measurement and adds its metrics.
    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.is_over = true;
        let spread = &self.spread;
        let is_crash = matches!(self.kind, NodeChange::Crash);
        if is_crash && !self.unknown {
            recount.samples.push(spread.sample("detection.suspect", self.suspected));
            recount.samples.push(spread.sample("detection.first", self.died));
        }
        let otherwise = if world.has_ended { State::Pending } else { State::Superseded };
        spread.finish(if is_crash { &CRASH } else { &UPDATE }, otherwise, world, recount);
    }

    /// Whether the measurement has ended.
    fn is_settled(&self) -> bool {
        let is_detected =
            !matches!(self.kind, NodeChange::Crash) || self.unknown || self.died.is_some();
        self.spread.is_complete() && is_detected
    }
}

/// All changes that are being measured.
#[derive(Debug, Default)]
pub struct Changes {
    open: Vec<Change>,
    /// The node that has just started, and the occurrence that started it.
    started: Option<(String, Line)>,
    /// Started nodes whose reachability under their new settings is not yet in the trace.
    moved: Vec<(String, Line)>,
}

impl Changes {
    fn begin(&mut self, world: &World, slot: &str, event: &Line, kind: NodeChange) {
        let member = &world.node(slot).name;
        // Nodes that never knew the member have nothing to learn.
        let goes = matches!(kind, NodeChange::Crash | NodeChange::Leave);
        let starts = matches!(kind, NodeChange::Start(_));
        // Nodes that the same occurrence restarts now do not count for each other.
        let restarts_too = |other: &str| {
            let entry = world.entry(other, &["restart", "set-config"]);
            entry.is_some_and(|entry| entry.text("event") == event.text("event"))
        };
        // Across a partition, a matching record of the previous process is not a delivery.
        let only_seems_to_know = |other: &str| {
            world.is_partitioned(slot, other) && kind.is_known(world.record(other, member))
        };
        let recipients = eligible(world, slot, |other, node| {
            (!goes || node.records.contains_key(member))
                && !(starts && (restarts_too(other) || only_seems_to_know(other)))
        });
        let rules = if matches!(kind, NodeChange::Crash) {
            (Deadline::of_crash(world, &recipients), Source::Itself)
        } else {
            (Deadline::of_update(world, slot), Source::Holders)
        };
        let spread = Spread::begin(world, event.text("event"), slot, rules, recipients);
        let unknown = !world.running().any(|(_, node)| node.records.contains_key(member));
        let change = Change { kind, spread, suspected: None, died: None, unknown, is_over: false };
        self.open.push(change);
    }

    /// Ends the measurement of a node's superseded changes, except those of a process with another
    /// name.
    fn end_undone(
        &mut self,
        world: &World,
        slot: &str,
        recount: &mut Recount,
        undone: fn(&NodeChange) -> bool,
    ) {
        let is_own = |of: &Spread| of.origin == slot && of.subject == world.node(slot).name;
        for change in &mut self.open {
            if !change.is_over && is_own(&change.spread) && undone(&change.kind) {
                change.end(world, recount);
            }
        }
    }

    fn process(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        match line.what() {
            "stopped" => {
                self.end_undone(world, slot, recount, |kind| {
                    !matches!(kind, NodeChange::Leave | NodeChange::Crash)
                });
                self.open.iter_mut().for_each(|change| change.spread.stop(slot, world.now));
                if let Some(event) = world.entry(slot, &["crash"]) {
                    self.begin(world, slot, event, NodeChange::Crash);
                }
            }
            "leaves" => {
                self.end_undone(world, slot, recount, |kind| {
                    !matches!(kind, NodeChange::Leave | NodeChange::Crash)
                });
                if let Some(event) = world.entry(slot, &["leave", "scale", "goes on"]) {
                    self.begin(world, slot, event, NodeChange::Leave);
                }
                self.open.iter_mut().for_each(|change| change.spread.stop(slot, world.now));
            }
            "started" => {
                self.end_undone(world, slot, recount, |kind| {
                    matches!(kind, NodeChange::Leave | NodeChange::Crash)
                });
                let actions = ["join", "scale", "goes on", "set-config"];
                self.started =
                    world.entry(slot, &actions).map(|event| (slot.to_owned(), event.clone()));
            }
            // A process announces its address after its start.
            "says" => {
                let node = world.node(slot);
                // A node that joins under the name of another is not measured.
                let borrowed = world.owner(&node.name) != Some(slot);
                let started = self.started.take_if(|(started, _)| started == slot);
                if let Some((_, event)) = started.filter(|_| !borrowed) {
                    if event.what() == "set-config" && world.changes_partitions {
                        self.moved.push((slot.to_owned(), event));
                        return;
                    }
                    let address = world.node(slot).address.clone();
                    self.begin(world, slot, &event, NodeChange::Start(address));
                }
            }
            _ => {}
        }
    }

    /// Handles a change that a node makes to its own record.
    fn announced(&mut self, world: &World, line: &Line) {
        let slot = line.slot();
        if line.text("about") != world.node(slot).name || line.text("new") != "alive" {
            return;
        }
        let incarnation = line.number("incarnation");
        let told_before = line.text("old") == "alive" && line.text("via") == "own";
        if let Some(event) = world.entry(slot, &["update", "set-tags"]).filter(|_| told_before) {
            self.begin(world, slot, event, NodeChange::Update(incarnation));
        }
    }
}

impl MetricFamily for Changes {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        match line.kind() {
            "run" => recount.count("missed", 0),
            "process" => self.process(world, line, recount),
            "state" if line.what().is_empty() => self.announced(world, line),
            "reach" if line.has("apart") => {
                for (slot, event) in std::mem::take(&mut self.moved) {
                    let address = world.node(&slot).address.clone();
                    self.begin(world, &slot, &event, NodeChange::Start(address));
                }
            }
            // Nodes that are already running rejoin, unless they are leaving.
            "script" if line.what() == "join" => {
                for slot in line.names("nodes") {
                    let own = |node: &Node| world.owner(&node.name) == Some(&slot);
                    // A running node cannot take another name, so that join is refused.
                    let lender = world.nodes.get(line.text("name_of")).map(|node| &node.name);
                    let is_refused =
                        |node: &Node| line.has("name_of") && lender != Some(&node.name);
                    let stays = |node: &Node| node.runs && !node.called_leave && !is_refused(node);
                    if world.nodes.get(&slot).is_some_and(|node| stays(node) && own(node)) {
                        self.end_undone(world, &slot, recount, |kind| {
                            matches!(kind, NodeChange::Leave)
                        });
                        let address = world.node(&slot).address.clone();
                        self.begin(world, &slot, line, NodeChange::Start(address));
                    }
                }
            }
            _ => return,
        }
        for change in self.open.iter_mut().filter(|change| !change.is_over) {
            change.update(world);
            if change.is_settled() {
                change.end(world, recount);
            }
        }
        self.open.retain(|change| !change.is_over);
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.open.iter_mut().for_each(|change| change.end(world, recount));
    }
}
