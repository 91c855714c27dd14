//! Checks that nodes restarted from a snapshot have snapshots enabled, either initially or by an
//! earlier `set-config`.

use wavetank_applications::Config;
use wavetank_protocol::Nanos;
use wavetank_sim_core::plan::{Action, Candidates, Entry, SlotSet, When};

use super::{actions::Deferred, selector::SelectorScope, timeline::action_of};
use crate::{read::Value, yaml::Node};

/// Whether a `set-config` has enabled snapshots by the time of a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum KeepsSnapshot {
    No,
    /// It depends on the run, or applies to only some of the nodes.
    Maybe,
    Yes,
}

/// Reports an error if restarted nodes have no snapshot, and a warning if they might not.
pub(super) fn check(
    timeline: &Value<'_>,
    list: &[Node],
    entries: &[(Entry, Deferred)],
    scope: &SelectorScope<'_>,
) {
    for (i, (entry, _)) in entries.iter().enumerate() {
        let Some((who, ..)) =
            entry.action.restart().filter(|(_, options, _)| options.from_snapshot)
        else {
            continue;
        };
        let groups = scope.groups_of(who).into_iter();
        let kept = groups.filter(|(_, config, _)| !keeps_snapshot(config)).map(
            |(group, config, nodes)| {
                let because_of = |(change, deferred): &(Entry, Deferred)| {
                    let settings = deferred.settings.as_ref()?.apply_to(config);
                    keeps_snapshot(&settings).then(|| keeps_after_change(change, entry, &nodes))
                };
                (
                    entries.iter().filter_map(because_of).max().unwrap_or(KeepsSnapshot::No),
                    &group.name,
                )
            },
        );
        let Some((kept, name)) = kept.min_by_key(|(kept, _)| *kept) else { continue };
        let state = action_of(list[i].pairs()).and_then(|(action, _)| {
            Some(timeline.item(i, &list[i]).value_of(action).value_of(action.value.pair("state")?))
        });
        let Some(state) = state else { continue };
        match kept {
            KeepsSnapshot::No => {
                let message = format!("group `{name}` does not have snapshots enabled");
                let help = "add `snapshot: true` to the group's or the cluster's `config`";
                state.error_with_help(message, "", help);
            }
            KeepsSnapshot::Maybe => {
                let message = format!("nodes in group `{name}` might not have a snapshot yet");
                state.warn(message, "a node starts keeping a snapshot the first time it starts after the `set-config`");
            }
            KeepsSnapshot::Yes => {}
        }
    }
}

fn keeps_snapshot(config: &Config) -> bool {
    config.serf.is_none_or(|s| s.snapshot)
}

/// Whether `nodes` keep a snapshot at `restart` because of `change`, which turns snapshots on.
fn keeps_after_change(change: &Entry, restart: &Entry, nodes: &SlotSet) -> KeepsSnapshot {
    let Action::SetConfig { who, live, .. } = &change.action else { return KeepsSnapshot::No };
    let ((change_from, change_to), (restart_from, restart_to)) =
        (first_occurrence_range(change), first_occurrence_range(restart));
    // A repeated restart has later occurrences.
    let restart_to = if restart.repeat.is_some() { Nanos::MAX } else { restart_to };
    let (others, fixed) = match &who.candidates {
        Candidates::Set(set) => (nodes.minus(set), who.pick.is_none()),
        Candidates::Picked(_) | Candidates::Role(..) => (SlotSet::default(), false),
    };
    if change_from > restart_to || others == *nodes {
        KeepsSnapshot::No
    } else if fixed && others.is_empty() && change_to < restart_from && !live {
        KeepsSnapshot::Yes
    } else {
        KeepsSnapshot::Maybe
    }
}

/// Returns the earliest and latest time of an event's first occurrence.
fn first_occurrence_range(entry: &Entry) -> (Nanos, Nanos) {
    match entry.when {
        When::At(at) => (at, at),
        When::Between(from, to) => (from, to),
        When::After { .. } => (0, Nanos::MAX),
    }
}
