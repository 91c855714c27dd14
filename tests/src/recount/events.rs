//! Delivery metrics for user events in the timeline.

use std::collections::BTreeSet;

use super::{Line, MetricFamily, Recount, World, spread::Spread};

/// A user event: Lamport time, and the number of its name and payload.
type Event = (u64, u64);

/// User events that are being measured.
#[derive(Debug, Default)]
pub struct Events {
    open: Vec<(Event, Spread)>,
    /// The events that the process on each node has received.
    heard: BTreeSet<(String, Event)>,
    /// The events that first arrived by push/pull sync.
    by_push_pull: BTreeSet<(String, Event)>,
}

const SHARES: [&str; 5] = ["event.t50", "event.t90", "event.t99", "event.t999", "event.t100"];

impl Events {
    fn close(&self, world: &World, (event, spread): &(Event, Spread), recount: &mut Recount) {
        spread.add_share_samples(SHARES, recount);
        if spread.expected() > 0 {
            recount.curves.push(spread.curve("event", 1));
        }
        recount.count("event.missed", spread.missed());
        recount.incidents.missed("event.missed", spread, world);
        let heard = spread.reached().iter().filter(|(_, reached)| reached.is_some());
        let by_push_pull =
            heard.filter(|(slot, _)| self.by_push_pull.contains(&((*slot).clone(), *event)));
        recount.count("event.pushpull", by_push_pull.count() as u64);
    }

    fn update_spreads(&mut self, world: &World, recount: &mut Recount) {
        let mut open = std::mem::take(&mut self.open);
        open.retain_mut(|one| {
            let (event, spread) = one;
            spread.update(world.now, |slot| self.heard.contains(&(slot.to_owned(), *event)));
            if spread.is_complete() {
                self.close(world, one, recount);
                return false;
            }
            true
        });
        self.open = open;
    }
}

impl MetricFamily for Events {
    fn line(&mut self, world: &World, line: &Line, recount: &mut Recount) {
        let slot = line.slot().to_owned();
        match (line.kind(), line.what()) {
            ("run", _) if line.flag("serf") => {
                recount.count("event.missed", 0);
                recount.count("event.pushpull", 0);
            }
            ("serf", "user event") => {
                let event = (line.number("ltime"), line.number("text"));
                self.heard.insert((slot.clone(), event));
                if line.text("via") == "push/pull" {
                    self.by_push_pull.insert((slot.clone(), event));
                }
                if line.text("via") == "own"
                    && let Some(entry) = world.entry(&slot, &["user-event"])
                {
                    let name = entry.text("event");
                    let spread = Spread::begin(world, name, &slot, |_, node| node.has_serf);
                    self.open.push((event, spread));
                }
                self.update_spreads(world, recount);
            }
            ("process", "stopped") => {
                self.open.iter_mut().for_each(|(_, spread)| spread.exclude(&slot));
                self.update_spreads(world, recount);
            }
            ("process", "started") => {
                self.heard.retain(|(at, _)| *at != slot);
                self.by_push_pull.retain(|(at, _)| *at != slot);
            }
            _ => {}
        }
    }

    fn end(&mut self, world: &World, recount: &mut Recount) {
        self.open.iter().for_each(|one| self.close(world, one, recount));
    }
}
