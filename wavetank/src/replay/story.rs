//! Tells what happens to Consul's services and locks, one line per event.

use wavetank_protocol::{Nanos, Time};
use wavetank_reports::replay::{LockHistory, ReplayedEntry};
use wavetank_sim_core::{
    Slot,
    plan::{Action, Plan},
    watch::Record,
};

/// The maximum number of lines from the agents, and the maximum number in total.
const MAX_LINES: usize = 500;

/// The agents' events that become lines.
#[derive(Debug, Default)]
pub(super) struct Story(Vec<(Nanos, Slot, Record)>);

/// Returns the line for an event on `node`, or `None` if the event is not part of the story.
fn line(record: &Record, node: &str) -> Option<String> {
    let [service, lock, about, reason] =
        ["service", "lock", "about", "reason"].map(|key| record.get(key));
    Some(match record.what {
        "check changed" => format!("The check of {service} on {node} is {}", record.get("status")),
        "instance unlisted" => format!("{service} on {about} is dropped from DNS"),
        "instance listed" => format!("{service} on {about} is added to DNS"),
        "instance deregistered" => format!("{service} on {about} is removed from the catalog"),
        "lock acquired" => format!("{node} acquires lock {lock}"),
        "lock freed" => format!("Consul frees lock {lock}, which {about} held ({reason})"),
        "lock lost" => format!("{node} notices that it has lost lock {lock}"),
        _ => return None,
    })
}

impl Story {
    pub fn record(&mut self, now: Time, slot: Slot, record: &Record) {
        if self.0.len() <= MAX_LINES && line(record, "").is_some() {
            self.0.push((now.since_start(), slot, record.clone()));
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
        lines.extend(self.0.iter().filter_map(|(time, slot, record)| {
            Some((*time, line(record, &plan.cluster.name(*slot))?))
        }));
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
    let what = match replayed.verb {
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
