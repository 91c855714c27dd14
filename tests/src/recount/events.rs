//! Delivery metrics for user events in the timeline.

use std::collections::BTreeSet;

use super::{
    Line, MetricFamily, Recount, World,
    spread::{Kind, OpenSpreads, eligible, kind},
};

/// A user event: Lamport time, and the number of its name and payload.
type Event = (u64, u64);

/// User events that are being measured.
#[derive(Debug, Default)]
pub struct Events {
    open: OpenSpreads<Event>,
    /// The events that the process on each node has received.
    heard: BTreeSet<(String, Event)>,
}

const EVENT: Kind = kind!("events", "event", "event");

impl MetricFamily for Events {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot();
        match (line.kind(), line.what()) {
            ("run", _) if line.flag("serf") => {
                recount.count("event.missed", 0);
                recount.count("event.pushpull", 0);
            }
            ("serf", "user event") => {
                let event = (line.number("ltime"), line.number("text"));
                self.heard.insert((slot.to_owned(), event));
                if line.text("via") == "own"
                    && let Some(entry) = world.entry(slot, &["user-event"])
                {
                    let recipients = eligible(world, slot, |_, node| node.has_serf);
                    self.open.begin(
                        world,
                        (event, &EVENT),
                        (entry.text("event"), slot),
                        recipients,
                    );
                }
                let has = |event: &Event, at: &str| self.heard.contains(&(at.to_owned(), *event));
                let arrivals = self.open.update(world.now, has);
                if line.text("via") == "push/pull" {
                    recount.count("event.pushpull", arrivals);
                }
            }
            ("process", "leaves") => self.open.stop(slot, world.now, |_| true),
            ("process", "stopped") => {
                self.open.stop(slot, world.now, |_| true);
                self.heard.retain(|(at, _)| at != slot);
            }
            _ => return,
        }
        self.open.close_complete(world, recount);
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.open.close_complete(world, recount);
    }
}
