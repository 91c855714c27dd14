//! Application metrics: dissemination of entries, notifications and ring state.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Line, MetricFamily, Recount, Sample, World,
    deadlines::Deadline,
    spread::{Kind, OpenSpreads, State, eligible, kind},
};

/// The kinds of messages, except for containers.
static KINDS: [Kind; 4] = [
    kind!("broadcasts", "broadcast", "broadcast"),
    kind!("silences", "silence", "silences"),
    kind!("ring", "ring", "ring"),
    Kind { times: ["", "", "", "", "direct.t100"], ..kind!("direct", "direct", "direct") },
];

/// The counters for each application. `own` is a custom application whose broadcasts and messages
/// are defined in the scenario.
const COUNTERS: [(&str, &[&str]); 4] = [
    ("own", &["broadcast.missed", "broadcast.pushpull", "direct.missed"]),
    (
        "alertmanager",
        &[
            "silences",
            "silences.late",
            "silences.missed",
            "notifications",
            "notifications.duplicates",
            "notifications.missed",
            "notifications.silenced",
        ],
    ),
    ("ring", &["ring.missed", "ring.unhealthy", "ring.gone", "ring.dropped"]),
    ("networkdb", &["endpoints.missed", "endpoints.stale", "endpoints.lost", "bulk_sync.bytes"]),
];
/// Counters that all applications have.
const MESSAGES: [&str; 3] = ["messages.dropped", "messages.pruned", "messages.unsent"];

/// Identifies a message.
#[derive(Debug)]
struct Message {
    is_broadcast: bool,
    number: u64,
    version: u64,
}

/// An alert group that requires a notification.
#[derive(Debug)]
struct Alerts {
    event: String,
    silenced: bool,
    /// When the alerts began to fire, or were resolved.
    since: u64,
    /// The time limits, counted from `since`, or `None` if no notification is required.
    deadline: Option<Deadline>,
    /// Time of the first notification.
    first: Option<u64>,
    /// Time of the last notification that was not a duplicate.
    notified: Option<u64>,
    /// Whether that notification was duplicated.
    twice: bool,
}

/// A notification that a receiver accepted.
#[derive(Debug)]
struct Taken {
    sent: u64,
    /// The alert group, and whether it is firing.
    of: (u64, bool),
    node: String,
    /// Window after a notification in which another one counts as a duplicate.
    repeat: u64,
}

/// The state of all applications.
#[derive(Debug, Default)]
pub struct Apps {
    messages: OpenSpreads<Message>,
    /// Alerts by group and firing state.
    alerts: BTreeMap<(u64, bool), Alerts>,
    /// Accepted notifications, in response order.
    taken: Vec<Taken>,
    /// Instances in the ring whose process is gone.
    gone: BTreeSet<u64>,
    /// When the process with each name last stopped.
    stopped: BTreeMap<String, u64>,
    /// The instance that the next message removes from the ring.
    forgotten: Option<String>,
}

impl Apps {
    fn begin(&mut self, world: &World, line: &Line) {
        let kind = KINDS.iter().find(|kind| kind.curve == line.text("message")).expect("a kind");
        let message = Message {
            is_broadcast: kind.curve == "broadcast",
            number: line.number("number"),
            version: line.number("version"),
        };
        let recipients =
            eligible(world, line.slot(), |slot, _| !line.has("to") || line.to_slot() == slot);
        let spread = self.messages.begin(
            world,
            (message, kind),
            (line.text("event"), line.slot()),
            recipients,
        );
        if line.has("to") {
            spread.deadline.due = world.settings(line.slot()).number("probe_timeout_ns");
        }
        if let Some(forgotten) = self.forgotten.take() {
            spread.subject = forgotten;
        }
    }

    fn learned(&mut self, line: &Line, recount: &mut Recount) {
        let has = |message: &Message, slot: &str| {
            slot == line.slot()
                && message.number == line.number("number")
                && message.version <= line.number("version")
        };
        let broadcasts = self.messages.update(line.time, |m, slot| m.is_broadcast && has(m, slot));
        if broadcasts > 0 && line.text("via") == "push/pull" {
            recount.count("broadcast.pushpull", broadcasts);
        }
        self.messages.update(line.time, has);
    }

    fn judge(&mut self, taken: &Taken, recount: &mut Recount) {
        let sent = taken.sent;
        let Some(alerts) = self.alerts.get_mut(&taken.of) else { return };
        if alerts.silenced {
            return recount.count("notifications.silenced", 1);
        }
        let mut sample = |metric, time| {
            recount.samples.push(Sample {
                metric,
                time,
                subject: taken.node.clone(),
                observer: String::new(),
                event: alerts.event.clone(),
                value: Some(sent.abs_diff(time)),
            });
        };
        match alerts.notified {
            Some(notified) if sent < notified + taken.repeat => {
                if !std::mem::replace(&mut alerts.twice, true) {
                    sample("notifications.duplicates.after", notified);
                    recount.count("notifications.duplicates", 1);
                }
                return;
            }
            None if taken.of.1 => sample("notifications.time", alerts.since),
            _ => {}
        }
        recount.count("notifications", 1);
        alerts.first.get_or_insert(sent);
        (alerts.notified, alerts.twice) = (Some(sent), false);
    }
}

impl MetricFamily for Apps {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        match (line.kind(), line.what()) {
            ("run", _) if line.has("application") => {
                let counters = COUNTERS.iter().filter(|(app, _)| *app == line.text("application"));
                let counters = counters.flat_map(|(_, metrics)| *metrics);
                counters.chain(&MESSAGES).for_each(|metric| recount.count(metric, 0));
            }
            ("process", what @ ("stopped" | "leaves")) => {
                if what == "stopped" {
                    self.stopped.insert(line.text("node").to_owned(), line.time);
                }
                self.messages.stop(line.slot(), line.time, |_| true);
                self.messages.close_complete(world, recount);
            }
            ("other", "forgets") => self.forgotten = Some(line.text("about").to_owned()),
            ("other", "spreads") if !line.has("network") => {
                self.begin(world, line);
                self.messages.close_complete(world, recount);
            }
            ("other", "learned") => {
                self.learned(line, recount);
                self.messages.close_complete(world, recount);
            }
            ("other", "endpoints synced") => recount.count("bulk_sync.bytes", line.number("bytes")),
            ("other", "alerts fire" | "alerts resolved") => {
                let since = line.number("since_ns");
                let alerts = Alerts {
                    event: line.text("event").to_owned(),
                    silenced: line.flag("silenced"),
                    since,
                    deadline: line.has("patience_ns").then(|| Deadline {
                        due: line.number("patience_ns"),
                        expires: line.number("expiry_ns"),
                    }),
                    first: None,
                    notified: None,
                    twice: false,
                };
                let fires = line.what() == "alerts fire";
                self.alerts.insert((line.number("number"), fires), alerts);
            }
            ("other", "notified") => self.taken.push(Taken {
                sent: line.number("sent_ns"),
                of: (line.number("number"), line.flag("firing")),
                node: line.text("node").to_owned(),
                repeat: line.number("repeat_ns"),
            }),
            ("other", "message dropped") => recount.count("messages.dropped", 1),
            ("other", "message unsent") => recount.count("messages.unsent", 1),
            ("other", "broadcasts pruned") => {
                recount.count("messages.pruned", line.number("dropped"));
            }
            ("other", "instance held unhealthy") => recount.count("ring.unhealthy", 1),
            ("other", "packet dropped") => recount.count("ring.dropped", 1),
            ("other", "instance of a gone process") => {
                let is_new = self.gone.insert(line.number("number"));
                recount.count("ring.gone", u64::from(is_new));
                let about = line.text("about");
                let since = self.stopped.get(about).copied().unwrap_or(0);
                recount.incidents.add_observer("ring.gone", about, line.slot(), since);
            }
            _ => {}
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.messages.close_complete(world, recount);
        let mut taken = std::mem::take(&mut self.taken);
        taken.sort_by_key(|one| one.sent);
        for one in &taken {
            self.judge(one, recount);
        }
        for (&(group, fires), alerts) in self.alerts.iter().filter(|(_, alerts)| !alerts.silenced) {
            if !fires && (alerts.since > world.now || self.alerts[&(group, true)].first.is_none()) {
                continue;
            }
            let state = match (alerts.first, alerts.deadline) {
                (Some(at), Some(limit)) if at > alerts.since + limit.expires => State::Missed,
                (Some(_), _) => State::Met,
                (None, None) => State::Superseded,
                (None, Some(limit)) if world.now > alerts.since + limit.due => State::Missed,
                (None, Some(_)) => State::Pending,
            };
            recount.expectation("notifications", state);
            recount.count("notifications.missed", u64::from(state == State::Missed));
            if fires && alerts.first.is_none() && state != State::Superseded {
                recount.samples.push(Sample {
                    metric: "notifications.time",
                    time: alerts.since,
                    subject: String::new(),
                    observer: String::new(),
                    event: alerts.event.clone(),
                    value: None,
                });
            }
        }
    }
}
