//! Tells what happens to Consul's services and locks, one line per event.

use wavetank_protocol::Nanos;
use wavetank_reports::replay::{LockHistory, ReplayedEntry};
use wavetank_sim_core::{
    Slot,
    plan::{Action, Cluster, Plan},
    watch::{EventContext, Record},
};

use crate::trace::{Body, Listing, agent_body};

/// The maximum number of lines from the agents, and the maximum number in total.
const MAX_LINES: usize = 500;

/// The lines about the agents' events.
#[derive(Debug)]
pub(super) struct Story {
    cluster: Cluster,
    lines: Vec<(Nanos, String)>,
}

/// Returns the line for an event on `node`, or `None` if the event is not part of the story.
fn line(body: Body, node: &str) -> Option<String> {
    Some(match body {
        Body::CheckChanged(l) => {
            format!("The check of {} on {node} is {}", l.service, l.status.name())
        }
        Body::Instance(l) => {
            let change = match l.what {
                Listing::Unlisted => "dropped from DNS",
                Listing::Listed => "added to DNS",
                Listing::Deregistered => "removed from the catalog",
            };
            format!("{} on {} is {change}", l.service, l.about)
        }
        Body::LockAcquired(l) => format!("{node} acquires lock {}", l.lock),
        Body::LockFreed(l) => {
            format!("Consul frees lock {}, which {} held ({})", l.lock, l.about, l.reason.name())
        }
        Body::LockLost(l) => format!("{node} notices that it has lost lock {}", l.lock),
        _ => return None,
    })
}

impl Story {
    pub fn new(plan: &Plan) -> Self {
        Self { cluster: plan.cluster.clone(), lines: Vec::new() }
    }

    pub fn record(&mut self, context: EventContext<'_>, record: &Record) {
        if self.lines.len() <= MAX_LINES
            && let Some(body) = agent_body(&self.cluster, context, record)
            && let Some(text) = line(body, &self.cluster.name(context.slot))
        {
            self.lines.push((context.now.since_start(), text));
        }
    }

    /// Returns the lines in time order, with those of the timeline and of two holders.
    pub fn lines(
        &self,
        plan: &Plan,
        entries: &[ReplayedEntry],
        locks: Option<&LockHistory>,
    ) -> Vec<(Nanos, String)> {
        let mut lines: Vec<_> =
            entries.iter().filter_map(|entry| Some((entry.at_ns, action(plan, entry)?))).collect();
        lines.extend_from_slice(&self.lines);
        for pair in locks.iter().flat_map(|locks| locks.overlaps.windows(2)) {
            let text = match pair[1].1 {
                0.0 => "No lock has two holders anymore",
                now if now > pair[0].1 => "A lock has two holders",
                _ => continue,
            };
            lines.push((pair[1].0, text.to_owned()));
        }
        lines.sort_by_key(|(time, _)| *time);
        if let Some(last) = lines.get_mut(MAX_LINES) {
            "Later events are omitted".clone_into(&mut last.1);
        }
        lines.truncate(MAX_LINES + 1);
        lines
    }
}

/// Returns the line for a timeline event that changes a service.
fn action(plan: &Plan, replayed: &ReplayedEntry) -> Option<String> {
    let what = match replayed.action {
        "fail-service" => "fails",
        "recover-service" => "recovers",
        "deregister-service" => "is deregistered",
        "flap-service" => "starts to flap",
        _ => return None,
    };
    let entry = plan.timeline.iter().find(|entry| entry.id == replayed.entry)?;
    let Action::Control { change, .. } = &entry.action else { return None };
    let service = plan.cluster.servers.as_ref()?.applications.definitions.name_of(change.begin);
    let nodes = match replayed.slots[..] {
        [] => return None,
        [only] => plan.cluster.name(Slot(only)),
        ref all => format!("{} nodes", all.len()),
    };
    Some(format!("{service} on {nodes} {what}"))
}
