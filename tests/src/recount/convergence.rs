//! The time that the cluster takes after a change to converge and stay converged.

use std::collections::BTreeSet;

use super::{Line, MetricFamily, Node, Record, Recount, Sample, World};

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

/// Actions that start a fault.
const FAULTS: &str =
    "pause slow clock delay loss duplicate reorder corrupt bandwidth partition block";

/// The history of the cluster's changes and of its member lists.
#[derive(Debug, Default)]
pub struct Convergence {
    /// The time of the last change.
    changed: Option<u64>,
    /// The time of the last change that was not the start of a fault.
    not_a_fault: Option<u64>,
    /// When the member lists last became correct, or `None` if they are incorrect.
    correct_since: Option<u64>,
    /// Whether a partition separates active nodes of the same cluster.
    is_partitioned: bool,
    /// The nodes that have exited on their own and have not been restarted.
    exited: BTreeSet<String>,
    /// The changes that were followed by another while the lists were incorrect, and still are.
    unsettled: Vec<u64>,
    /// The convergence time and start time of each earlier change that was not skipped.
    times: Vec<(u64, u64)>,
}

/// Returns whether a line reports a change.
fn is_change(world: &World, line: &Line) -> bool {
    if line.is("process", "started") {
        // The nodes of a joining cluster start without a timeline event.
        let actions = ["join", "scale", "goes on", "set-config"];
        return world.start == "joining" && world.entry(line.slot(), &actions).is_none();
    }
    let receiver_ends = line.what() == "end" && line.text("event").starts_with("receiver");
    let has_gaps = !line.has("every_ns") || line.number("for_ns") < line.number("every_ns");
    let is_brief = line.has("for_ns") && line.number("for_ns") < world.probe_timeout && has_gaps;
    line.kind() == "script" && !MESSAGES.contains(&line.what()) && !receiver_ends && !is_brief
}

/// Returns the running nodes that are not leaving.
fn active(world: &World) -> impl Iterator<Item = (&String, &Node)> {
    world.running().filter(|(_, node)| !node.called_leave)
}

/// Returns whether every active node lists exactly the active nodes of its cluster.
fn are_lists_correct(world: &World) -> bool {
    active(world).all(|(slot, observer)| {
        let peers = || active(world).filter(|(other, _)| world.is_same_cluster(slot, other));
        let is_listed = |(_, peer): (_, &Node)| {
            let is_current = |r: &Record| {
                !r.is_dead_or_left() && r.address == peer.address && r.metadata == peer.metadata
            };
            observer.records.get(&peer.name).is_some_and(is_current)
        };
        let listed = observer.records.values().filter(|record| !record.is_dead_or_left());
        listed.count() == peers().count() && peers().all(is_listed)
    })
}

impl Convergence {
    /// Records that the unsettled changes took at least until `until`.
    fn measure(&mut self, until: u64) {
        let time = |&began: &u64| (until.saturating_sub(began), began);
        self.times.extend(self.unsettled.iter().map(time));
    }

    /// Ends the measurement of the unsettled changes if the lists were correct before `now`.
    fn settle(&mut self, now: u64) {
        if let Some(since) = self.correct_since.filter(|&since| since < now) {
            self.measure(since);
            self.unsettled.clear();
        }
    }
}

impl MetricFamily for Convergence {
    fn line(&mut self, world: &World, line: &Line, _recount: &mut Recount) {
        if line.is("serf", "shutdown") {
            self.exited.insert(line.slot().to_owned());
        } else if line.is("process", "started") {
            self.exited.remove(line.slot());
        }
        if !matches!(line.kind(), "run" | "script" | "process" | "state" | "reach") {
            return;
        }
        self.settle(line.time);
        if is_change(world, line) {
            let is_fault_length = line.what() == "end" && self.not_a_fault != self.changed;
            let previous = self.changed.replace(line.time);
            let previous = previous.filter(|&at| at < line.time && !is_fault_length);
            if !FAULTS.split(' ').any(|fault| fault == line.what()) {
                self.not_a_fault = Some(line.time);
            }
            self.unsettled.extend(previous);
            if self.is_partitioned {
                self.unsettled.clear();
            }
            self.measure(self.correct_since.unwrap_or(line.time));
            self.settle(line.time);
        }
        self.correct_since =
            are_lists_correct(world).then(|| self.correct_since.unwrap_or(line.time));
        if line.kind() != "state" {
            self.is_partitioned = active(world).any(|(a, _)| {
                active(world)
                    .any(|(b, _)| world.is_same_cluster(a, b) && world.is_partitioned(a, b))
            });
        }
    }

    fn end(&mut self, _world: &World, recount: &mut Recount) {
        self.settle(u64::MAX);
        let changed = self.changed.unwrap_or(0);
        let is_whole = !self.is_partitioned && self.exited.is_empty();
        let slowest = self.correct_since.filter(|_| is_whole).and_then(|since| {
            self.times.iter().copied().chain([(since.saturating_sub(changed), changed)]).max()
        });
        recount.samples.push(Sample {
            metric: "convergence",
            time: slowest.map_or(changed, |(_, began)| began),
            subject: String::new(),
            observer: String::new(),
            event: String::new(),
            value: slowest.map(|(time, _)| time),
        });
    }
}
