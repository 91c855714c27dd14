//! Counters derived from single trace lines: probes, messages, UDP packets, TCP connections and
//! Serf events.

use super::{Line, MetricFamily, Recount, World};

/// The family of single-line counters.
#[derive(Debug, Default)]
pub struct Counts;

/// All counters in this family. They start at 0 so that none is missing.
const ALL: [&str; 30] = [
    "suspicions",
    "refutations",
    "via_pushpull",
    "name_conflicts",
    "probes.sent",
    "probes.direct_timeouts",
    "probes.failed",
    "probes.saved_by_tcp",
    "suspicion_timeouts",
    "memberlist.degraded.probe",
    "memberlist.degraded.timeout",
    "memberlist.msg.alive",
    "memberlist.msg.suspect",
    "memberlist.msg.dead",
    "queue.dropped",
    "queue.replaced",
    "packets.sent",
    "bytes.sent",
    "packets.lost",
    "packets.blocked",
    "packets.unheard",
    "stream.bytes.sent",
    "memberlist.tcp.connect",
    "memberlist.tcp.accept",
    "streams.failed",
    // The remaining counters are reported only with Serf.
    "queue.pruned",
    "serf.events",
    "serf.queries",
    "serf.handler.user",
    "serf.handler.query",
];
/// Number of leading counters that also apply without Serf.
const WITHOUT_SERF: usize = 25;

impl MetricFamily for Counts {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        match line.kind() {
            "run" => {
                let many = if line.flag("serf") { ALL.len() } else { WITHOUT_SERF };
                ALL[..many].iter().for_each(|metric| recount.count(metric, 0));
            }
            "state" => {
                recount.count("suspicions", u64::from(line.text("new") == "suspect"));
                recount.count("via_pushpull", u64::from(line.text("via") == "push/pull"));
            }
            "probe" | "suspicion" => probes(line, recount),
            "sent" => {
                recount.count("packets.sent", 1);
                recount.count("bytes.sent", line.number("bytes"));
            }
            "lost" => match line.text("why") {
                "blocked" => recount.count("packets.blocked", 1),
                "no listener" => recount.count("packets.unheard", 1),
                _ => recount.count("packets.lost", 1),
            },
            "stream" => {
                recount.count("stream.bytes.sent", line.number("bytes"));
                match line.what() {
                    "accepted" => recount.count("memberlist.tcp.accept", 1),
                    "connected" if line.text("load") == "push/pull" => {
                        recount.count("memberlist.tcp.connect", 1);
                    }
                    _ => {}
                }
            }
            "other" => others(world, line, recount),
            "serf" => serf(line, recount),
            _ => {}
        }
    }
}

fn probes(line: &Line, recount: &mut Recount) {
    match line.what() {
        "begun" => {
            recount.count("probes.sent", 1);
            recount.count("memberlist.degraded.probe", u64::from(line.number("health") > 0));
        }
        "no direct ack" => recount.count("probes.direct_timeouts", 1),
        "failed" => recount.count("probes.failed", 1),
        "saved by a stream" => recount.count("probes.saved_by_tcp", 1),
        "expired" => {
            recount.count("suspicion_timeouts", 1);
            // If none are expected, there cannot be too few.
            let few = line.number("confirmations") < line.number("expected");
            recount.count("memberlist.degraded.timeout", u64::from(few));
        }
        "refuted" => recount.count("refutations", 1),
        _ => {}
    }
}

fn others(world: &World, line: &Line, recount: &mut Recount) {
    match line.what() {
        "accepted" => recount.count(
            match line.text("message") {
                "alive" => "memberlist.msg.alive",
                "suspect" => "memberlist.msg.suspect",
                _ => "memberlist.msg.dead",
            },
            1,
        ),
        "conflict" => {
            recount.count("name_conflicts", 1);
            let about = line.text("about");
            if line.text("node") != about && world.has_rival(line.slot(), about) {
                recount.incidents.add_observer("name_conflicts", about, line.slot(), line.time);
            }
        }
        "handoff dropped" => recount.count("queue.dropped", 1),
        "broadcast replaced" => recount.count("queue.replaced", 1),
        "exchange failed" => recount.count("streams.failed", 1),
        _ => {}
    }
}

fn serf(line: &Line, recount: &mut Recount) {
    match line.what() {
        "queue pruned" => recount.count("queue.pruned", line.number("dropped")),
        "user event" => recount.count("serf.events", 1),
        "query" => recount.count("serf.queries", 1),
        "taken" if line.text("event") == "user" => recount.count("serf.handler.user", 1),
        "taken" if line.text("event") == "query" => recount.count("serf.handler.query", 1),
        _ => {}
    }
}
