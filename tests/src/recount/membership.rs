//! Metrics for resurrected and foreign members, refutations and leaves.

use std::collections::BTreeSet;

use super::{
    Line, MetricFamily, Recount, Sample, World,
    deadlines::Deadline,
    spread::{Source, Spread, State, eligible},
};

const FOREIGN: &str = "foreign_members";

/// A refutation that is still spreading.
#[derive(Debug)]
struct Refutation {
    spread: Spread,
    incarnation: u64,
}

/// A leave of a process.
#[derive(Debug)]
struct Leave {
    slot: String,
    subject: String,
    began: u64,
    returned: Option<u64>,
    /// Whether some node recorded it as a failure.
    failed: bool,
    /// Whether another process has replaced this one.
    is_over: bool,
}

/// The refutations and leaves being measured.
#[derive(Debug, Default)]
pub struct Membership {
    refutations: Vec<Refutation>,
    leaves: Vec<Leave>,
    /// Pairs of a node and a member that it has marked dead since the member last started.
    died: BTreeSet<(String, String)>,
}

impl Membership {
    fn changed(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let (slot, about) = (line.slot(), line.text("about"));
        let dead_or_left = |status: &str| status == "dead" || status == "left";
        let (old, new) = (line.text("old"), line.text("new"));
        if dead_or_left(new) && !dead_or_left(old) && line.text("node") != about {
            self.died.insert((slot.to_owned(), about.to_owned()));
        } else if dead_or_left(old) && new == "alive" {
            let died = self.died.contains(&(slot.to_owned(), about.to_owned()));
            recount.count("resurrections", u64::from(died));
        }
        if new == "alive" && old != "suspect" {
            if old != "alive" {
                end_clash(slot, about, recount, line.time);
            }
            sees_alive_again(slot, about, recount, line.time);
        }
        let is_foreign =
            world.owner(about).is_some_and(|owner| !world.is_same_cluster(slot, owner));
        if matches!(new, "alive" | "suspect") && is_foreign && line.text("node") != about {
            let begins = recount.incidents.add_observer(FOREIGN, about, slot, line.time);
            recount.count(FOREIGN, u64::from(begins));
        } else {
            recount
                .incidents
                .remove_observer(slot, line.time, |of, member| (of, member) == (FOREIGN, about));
        }
        // A Serf node uses its own member table instead.
        if new == "dead" && !world.node(slot).has_serf {
            self.left_as_failed(world, slot, about, recount);
        }
    }

    fn left_as_failed(&mut self, world: &World, at: &str, member: &str, recount: &mut Recount) {
        let subject = world.subject(at, member);
        let about = |leave: &&mut Leave| {
            !leave.is_over && leave.subject == member && subject == Some(&leave.slot)
        };
        for leave in self.leaves.iter_mut().filter(about) {
            recount.count("left_as_failed", u64::from(!leave.failed));
            recount.incidents.add_observer("left_as_failed", member, at, world.now);
            leave.failed = true;
        }
    }

    /// Ends the refutations that no node is waiting for or whose origin has stopped. A node has a
    /// refutation if it has the new incarnation or no entry for the member.
    fn refuted(&mut self, world: &World, recount: &mut Recount) {
        self.refutations.retain_mut(|refutation| {
            let Refutation { spread, incarnation } = refutation;
            let subject = spread.subject.clone();
            spread.update(world.now, |slot| {
                world.record(slot, &subject).is_none_or(|r| r.incarnation >= *incarnation)
            });
            let is_over =
                spread.is_complete() || world.has_ended || !world.node(&spread.origin).runs;
            if is_over {
                let states = spread.states(world, world.now, State::Pending);
                let is_missed = states.iter().any(|(_, state, _)| *state == State::Missed);
                let time = spread.time_to(&states, 1000).filter(|time| time.is_some() || is_missed);
                recount.samples.extend(time.map(|time| spread.sample("refutation.time", time)));
            }
            !is_over
        });
    }
}

impl MetricFamily for Membership {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        match (line.kind(), line.what()) {
            ("run", _) => {
                recount.count("resurrections", 0);
                recount.count("left_as_failed", 0);
                recount.count(FOREIGN, 0);
            }
            ("state", "") => {
                self.changed(world, line, recount);
                self.refuted(world, recount);
            }
            ("serf", "status") if line.text("old") == "failed" => {
                sees_alive_again(line.slot(), line.text("about"), recount, line.time);
            }
            ("serf", "status") if line.text("new") == "failed" => {
                self.left_as_failed(world, line.slot(), line.text("about"), recount);
            }
            ("suspicion", "refuted") => {
                let slot = line.slot();
                let side = eligible(world, slot, |other, _| !world.is_partitioned(slot, other));
                let rules = (Deadline::of_update(world, slot), Source::Holders);
                let spread = Spread::begin(world, "", slot, rules, side);
                let incarnation = line.number("incarnation");
                self.refutations.push(Refutation { spread, incarnation });
                self.refuted(world, recount);
            }
            ("process", "leaves") => {
                self.leaves.push(Leave {
                    slot: line.slot().to_owned(),
                    subject: line.text("node").to_owned(),
                    began: line.time,
                    returned: None,
                    failed: false,
                    is_over: false,
                });
                self.refutations.iter_mut().for_each(|r| r.spread.stop(line.slot(), line.time));
                self.refuted(world, recount);
            }
            (_, "leave returned") => {
                let open = |leave: &&mut Leave| {
                    let same = leave.slot == line.slot() && leave.subject == line.text("node");
                    leave.returned.is_none() && !leave.is_over && same
                };
                if let Some(leave) = self.leaves.iter_mut().find(open) {
                    leave.returned = Some(line.time - leave.began);
                }
            }
            ("process", "stopped") => {
                let name = line.text("node");
                for slot in world.nodes.keys().filter(|slot| !world.has_rival(slot, name)) {
                    end_clash(slot, name, recount, line.time);
                }
                for refutation in &mut self.refutations {
                    refutation.spread.stop(line.slot(), line.time);
                }
                self.refuted(world, recount);
            }
            ("process", "started") => {
                self.died.retain(|(_, member)| member != line.text("node"));
                for leave in &mut self.leaves {
                    leave.is_over |=
                        leave.subject == line.text("node") && leave.slot == line.slot();
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.refuted(world, recount);
        for leave in &self.leaves {
            recount.samples.push(Sample {
                metric: "leave.time",
                time: leave.began,
                subject: leave.subject.clone(),
                observer: String::new(),
                event: String::new(),
                value: leave.returned,
            });
        }
    }
}

/// Ends a name conflict: the observer no longer rejects the member's new address.
fn end_clash(at: &str, about: &str, recount: &mut Recount, now: u64) {
    recount
        .incidents
        .remove_observer(at, now, |of, member| (of, member) == ("name_conflicts", about));
}

/// Records that an observer no longer lists a departed member as failed.
fn sees_alive_again(at: &str, about: &str, recount: &mut Recount, now: u64) {
    recount
        .incidents
        .remove_observer(at, now, |of, member| (of, member) == ("left_as_failed", about));
}
