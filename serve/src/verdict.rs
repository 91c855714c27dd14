//! The reasons why a run fails regardless of its thresholds: an awaited agent was missing, or the
//! simulation fell too far behind the clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use wavetank_protocol::Nanos;
use wavetank_sim_core::{
    Slot,
    metrics::HARMLESS_LAG,
    plan::{Action, Plan, RealNames},
};

use crate::observer::Observer;

/// The maximum number of agents that a reason names.
const MAX_NAMED: usize = 8;

/// The real agents at the end of a run.
#[derive(Debug)]
pub(crate) struct Agents<'a> {
    pub plan: &'a Plan,
    /// The name on each slot for a real agent.
    pub names: BTreeMap<Slot, String>,
    pub observer: &'a Observer,
}

impl Agents<'_> {
    /// Describes a wait for the first agent in which none joined. `timeout` is set if it expired.
    pub fn missing_first(&self, timeout: Option<Duration>) -> Option<String> {
        if self.names.keys().any(|&slot| self.observer.newest(slot).is_some()) {
            return None;
        }
        let is_named = |&slot: &Slot| self.plan.cluster.locate(slot).0.real != Some(RealNames::Any);
        let named = self.list(self.names.keys().copied().filter(is_named));
        Some(match (named, timeout) {
            (Some(names), Some(timeout)) => format!("{names} did not join within {timeout:?}"),
            (Some(names), None) => format!("{names} never joined"),
            (None, Some(timeout)) => format!("no agent joined within {timeout:?}"),
            (None, None) => "no agent joined".to_owned(),
        })
    }

    /// Describes the agents that an `await-join` selects and that never joined, or that were gone
    /// again before it could end. `skipped` has the IDs of the timeline events that never ran.
    pub fn missing_awaited(&self, skipped: &[String]) -> Option<String> {
        let (mut never, mut gone) = (BTreeSet::new(), BTreeSet::new());
        for entry in &self.plan.timeline {
            let Action::AwaitJoin { who } = &entry.action else { continue };
            for slot in who.iter() {
                match self.observer.newest(slot) {
                    None => _ = never.insert(slot),
                    Some(state) if state.status.is_dead_or_left() => {
                        gone.extend(skipped.contains(&entry.id).then_some(slot));
                    }
                    Some(_) => {}
                }
            }
        }
        let never = self.list(never).map(|names| format!("{names} never joined"));
        never.or_else(|| Some(format!("{} left or died before `await-join`", self.list(gone)?)))
    }

    /// Lists the agents' names, or returns `None` if there are none.
    fn list(&self, slots: impl IntoIterator<Item = Slot>) -> Option<String> {
        let name = |slot| self.names[&slot].escape_debug().to_string();
        let names: Vec<String> = slots.into_iter().map(name).collect();
        match names.len() {
            0 => None,
            1..=MAX_NAMED => Some(names.join(", ")),
            all => Some(format!("{} and {} more", names[..MAX_NAMED].join(", "), all - MAX_NAMED)),
        }
    }
}

/// Describes a lag above the shortest probe interval. An agent's probe fails after that time, so
/// the agent may have suspected healthy nodes.
pub(crate) fn excessive_lag(plan: &Plan, lag: Nanos) -> Option<String> {
    let intervals = plan.cluster.configs.iter().map(|config| config.probe_interval);
    let limit = intervals.min()?.max(HARMLESS_LAG);
    let (seconds, limit_shown) = (lag as f64 / 1e9, Duration::from_nanos(limit));
    (lag > limit).then(|| format!("fell {seconds:.2}s behind real time (limit: {limit_shown:?})"))
}
