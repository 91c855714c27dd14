//! Application metrics: dissemination of entries, notifications and ring state.

use std::collections::{BTreeMap, BTreeSet};

use super::{Curve, Line, MetricFamily, Recount, Sample, World, spread::Spread};

/// Kinds of entries: curve, times, and counter of the nodes that never got one.
const KINDS: [(&str, [&str; 5], &str); 5] = [
    (
        "broadcast",
        ["broadcast.t50", "broadcast.t90", "broadcast.t99", "broadcast.t999", "broadcast.t100"],
        "broadcast.missed",
    ),
    (
        "silence",
        ["silences.t50", "silences.t90", "silences.t99", "silences.t999", "silences.t100"],
        "silences.missed",
    ),
    ("direct", ["", "", "", "", "direct.t100"], "direct.missed"),
    ("ring", ["ring.t50", "ring.t90", "ring.t99", "ring.t999", "ring.t100"], "ring.missed"),
    (
        "endpoint",
        ["endpoints.t50", "endpoints.t90", "endpoints.t99", "endpoints.t999", "endpoints.t100"],
        "endpoints.missed",
    ),
];

/// Maximum number of curves kept per kind, and the minimum kept per timeline event.
const CURVES: usize = 256;
const CURVES_OF_ENTRY: usize = 16;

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

/// An entry whose spread is being measured.
#[derive(Debug)]
struct Message {
    /// The index of its kind in [`KINDS`].
    kind: usize,
    number: u64,
    version: u64,
    /// The Docker network of a container; only its nodes are expected to learn of it.
    network: Option<u64>,
    /// End of the gossip phase. A node that receives the entry afterward by push/pull sync is late.
    gossiped_until: u64,
    spread: Spread,
    heard: BTreeSet<String>,
    heard_late: BTreeSet<String>,
}

/// An alert group that requires a notification.
#[derive(Debug)]
struct Alerts {
    event: String,
    silenced: bool,
    /// When the alerts began to fire, or were resolved.
    since: u64,
    /// Deadline after which the notification counts as missed, or `None` if none is required.
    due: Option<u64>,
    /// Time of the last notification that was not a duplicate.
    notified: Option<u64>,
    /// Whether that notification was duplicated.
    twice: bool,
}

/// A notification that a receiver accepted.
#[derive(Debug)]
struct Taken {
    sent: u64,
    /// The group of alerts, and whether it fires.
    of: (u64, bool),
    node: String,
    /// Window after a notification in which another one counts as a duplicate.
    repeat: u64,
}

/// The state of all applications.
#[derive(Debug, Default)]
pub struct Apps {
    messages: Vec<Message>,
    /// By group, and whether it fires.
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
    fn update_spreads(&mut self, world: &World, recount: &mut Recount) {
        let mut messages = std::mem::take(&mut self.messages);
        messages.retain_mut(|message| {
            message.spread.update(world.now, |slot| message.heard.contains(slot));
            let is_complete = message.spread.is_complete();
            if is_complete {
                Self::close(world, message, recount);
            }
            !is_complete
        });
        self.messages = messages;
    }

    fn close(world: &World, message: &Message, recount: &mut Recount) {
        let (curve, times, missed) = KINDS[message.kind];
        let spread = &message.spread;
        spread.add_share_samples(times, recount);
        let new = spread.curve(curve, 1);
        let entry = |curve: &Curve| curve.event.split('#').next().map(str::to_owned);
        let of_kind: Vec<_> = recount.curves.iter().filter(|c| c.name == curve).collect();
        let of_entry = of_kind.iter().filter(|c| entry(c) == entry(&new)).count();
        if spread.expected() > 0 && (of_kind.len() < CURVES || of_entry < CURVES_OF_ENTRY) {
            recount.curves.push(new);
        }
        recount.count(missed, spread.missed());
        recount.incidents.missed(missed, spread, world);
        let reached = spread.reached().iter().filter(|(_, reached)| reached.is_some());
        let late = reached.filter(|(slot, _)| message.heard_late.contains(*slot)).count() as u64;
        match curve {
            "broadcast" => recount.count("broadcast.pushpull", late),
            "silence" => {
                recount.count("silences", 1);
                recount.count("silences.late", u64::from(late + spread.missed() > 0));
            }
            _ => {}
        }
    }

    fn begin(&mut self, world: &World, line: &Line) {
        let to = line.has("to").then(|| line.to_slot());
        let network = line.has("network").then(|| line.number("network"));
        let fits = |slot: &str, node: &super::Node| {
            to.is_none_or(|to| to == slot) && network.is_none_or(|n| node.networks.contains(&n))
        };
        let mut spread = Spread::begin(world, line.text("event"), line.slot(), fits);
        spread.subject = self.forgotten.take().unwrap_or(spread.subject);
        self.messages.push(Message {
            kind: KINDS.iter().position(|kind| kind.0 == line.text("message")).expect("a kind"),
            number: line.number("number"),
            version: line.number("version"),
            network,
            gossiped_until: line.time + line.number("gossiped_ns"),
            spread,
            heard: BTreeSet::new(),
            heard_late: BTreeSet::new(),
        });
    }

    fn learned(&mut self, line: &Line) {
        for message in &mut self.messages {
            let says = message.number == line.number("number")
                && line.number("version") >= message.version;
            if says && message.heard.insert(line.slot().to_owned()) {
                let late = line.text("via") == "push/pull" && line.time >= message.gossiped_until;
                message.heard_late.extend(late.then(|| line.slot().to_owned()));
            }
        }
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
            ("process", "stopped") => {
                self.stopped.insert(line.text("node").to_owned(), line.time);
                let slot = line.slot();
                self.messages.retain(|m| m.network.is_none() || m.spread.origin != slot);
                self.messages.iter_mut().for_each(|message| message.spread.exclude(slot));
                self.update_spreads(world, recount);
            }
            ("other", "forgets") => self.forgotten = Some(line.text("about").to_owned()),
            ("other", "spreads") => {
                self.begin(world, line);
                self.update_spreads(world, recount);
            }
            ("other", "learned") => {
                self.learned(line);
                self.update_spreads(world, recount);
            }
            ("other", "endpoint") if line.flag("given") => {
                self.learned(line);
                self.update_spreads(world, recount);
            }
            ("other", "container gone") => {
                self.messages.retain(|m| m.network.is_none() || m.number != line.number("number"));
            }
            ("other", "network left") => {
                let network = Some(line.number("number"));
                let of_network = self.messages.iter_mut().filter(|m| m.network == network);
                of_network.for_each(|message| message.spread.exclude(line.slot()));
                self.update_spreads(world, recount);
            }
            ("other", "endpoints synced") => recount.count("bulk_sync.bytes", line.number("bytes")),
            ("other", "alerts fire" | "alerts resolved") => {
                let since = line.number("since_ns");
                let alerts = Alerts {
                    event: line.text("event").to_owned(),
                    silenced: line.flag("silenced"),
                    since,
                    due: line.has("patience_ns").then(|| since + line.number("patience_ns")),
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
        self.messages.iter().for_each(|message| Self::close(world, message, recount));
        let mut taken = std::mem::take(&mut self.taken);
        taken.sort_by_key(|one| one.sent);
        for one in &taken {
            self.judge(one, recount);
        }
        let missed = self.alerts.values().filter(|alerts| {
            alerts.notified.is_none() && alerts.due.is_some_and(|due| world.now > due)
        });
        let missed = missed.count() as u64;
        if missed > 0 {
            recount.count("notifications.missed", missed);
        }
    }
}
