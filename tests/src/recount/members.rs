//! Metrics for Serf member status and key operations.

use std::collections::BTreeMap;

use super::{Line, MetricFamily, Recount, World};

/// Ongoing member failures and key operations.
#[derive(Debug, Default)]
pub struct Members {
    /// Members that any node lists as failed, and whether each has flapped.
    failures: BTreeMap<String, bool>,
    /// Number of key operations that have not succeeded everywhere.
    keys: u64,
}

const ALL: [&str; 14] = [
    "member.flap",
    "stuck_leaving",
    "keys.failed",
    "serf.member.join",
    "serf.member.left",
    "serf.member.failed",
    "serf.member.update",
    "serf.member.reap",
    "serf.member.flap",
    "serf.handler.member",
    "serf.query_acks",
    "serf.query_responses",
    "serf.query_duplicate_acks",
    "serf.query_duplicate_responses",
];

impl Members {
    /// Ends the failures of members that no node lists as failed anymore.
    fn end_failures(&mut self, world: &World) {
        let held = |member: &str| {
            world
                .running()
                .any(|(_, node)| node.statuses.get(member).is_some_and(|s| s == "failed"))
        };
        self.failures.retain(|member, _| held(member));
    }
}

impl MetricFamily for Members {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        match (line.kind(), line.what()) {
            ("run", _) if line.flag("serf") => {
                for metric in ALL {
                    recount.count(metric, 0);
                }
            }
            ("serf", "status") => {
                let (about, slot) = (line.text("about"), line.slot());
                if line.text("new") == "leaving" {
                    recount.incidents.add_observer("stuck_leaving", about, slot, line.time);
                } else if line.text("old") == "leaving" {
                    recount.incidents.remove_observer(slot, line.time, |metric, member| {
                        (metric, member) == ("stuck_leaving", about)
                    });
                }
                if line.text("new") == "failed" {
                    self.failures.entry(line.text("about").to_owned()).or_default();
                }
                self.end_failures(world);
            }
            ("process", "stopped") => self.end_failures(world),
            ("serf", "flap") => {
                recount.count("serf.member.flap", 1);
                let before = self.failures.insert(line.text("about").to_owned(), true);
                recount.count("member.flap", u64::from(before != Some(true)));
            }
            ("serf", "member-join") => recount.count("serf.member.join", 1),
            ("serf", "member-leave") if !line.flag("forced") => {
                recount.count("serf.member.left", 1);
            }
            ("serf", "member-failed") => recount.count("serf.member.failed", 1),
            ("serf", "member-update") => recount.count("serf.member.update", 1),
            ("serf", "member-reap") => recount.count("serf.member.reap", 1),
            ("serf", "taken") if line.text("event").starts_with("member-") => {
                recount.count("serf.handler.member", 1);
            }
            ("serf", "ack") => match line.text("receipt") {
                "in time" => recount.count("serf.query_acks", 1),
                "duplicate" => recount.count("serf.query_duplicate_acks", 1),
                _ => {}
            },
            ("serf", "response") => match line.text("receipt") {
                "in time" => recount.count("serf.query_responses", 1),
                "duplicate" => recount.count("serf.query_duplicate_responses", 1),
                _ => {}
            },
            ("script", "rotate-key") => self.keys += line.list("nodes").len() as u64,
            ("serf", "keys done") => {
                // The operation's last step succeeded on every member.
                let all = line.number("responses") >= line.number("members");
                if line.number("left") == 0 && line.number("errors") == 0 && all {
                    self.keys -= 1;
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        if !world.has_serf {
            return;
        }
        recount.count("keys.failed", self.keys);
        let held = |name: &str| {
            let leaving = |status: &String| status == "leaving";
            world.running().any(|(_, node)| node.statuses.get(name).is_some_and(leaving))
        };
        let stuck = world.running().filter(|(_, node)| !node.called_leave && held(&node.name));
        recount.count("stuck_leaving", stuck.count() as u64);
    }
}
