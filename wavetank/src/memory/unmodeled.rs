//! Finds the parts of a plan that the time and memory estimates do not cover.
//!
//! The matches in this module are exhaustive, so a new action or application does not compile until
//! it is classified.

use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::formulas::suspicion_limits;
use wavetank_sim_core::plan::{
    Action, AppAction, Entry, NetworkChange, PathFault, Plan, SerfAction, Start,
};

use super::{is_unnoticed, occurrences};

/// The first part of a plan that each estimate does not cover, such as ``event `send-1` ``. An
/// estimate can be far off unless its field is `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unmodeled {
    /// The part that [`estimate_time`](super::estimate_time) does not cover.
    pub time: Option<String>,
    /// The part that [`estimate_memory`](super::estimate_memory) does not cover.
    pub memory: Option<String>,
}

/// The estimates that cover a workload.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Modeled {
    Neither,
    Memory,
    TimeAndMemory,
}

/// Returns the parts of a plan for which there is no cost model.
pub fn unmodeled(plan: &Plan) -> Unmodeled {
    let events = plan.timeline.iter().map(|e| (of_event(plan, e), format!("event `{}`", e.id)));
    let applications = plan.cluster.configs.iter().filter_map(of_application);
    // Only the timeline determines which nodes learn about each other.
    let start =
        (plan.cluster.start == Start::Empty).then_some((Modeled::Neither, "`start: empty`"));
    let cluster = applications.chain(start).map(|(modeled, name)| (modeled, name.to_owned()));
    let mut found = Unmodeled::default();
    for (modeled, name) in events.chain(cluster) {
        if modeled == Modeled::Neither {
            found.memory.get_or_insert_with(|| name.clone());
        }
        if modeled != Modeled::TimeAndMemory {
            found.time.get_or_insert(name);
        }
    }
    found
}

/// Classifies the background work of a node's application, and returns the application's name.
fn of_application(config: &Config) -> Option<(Modeled, &'static str)> {
    let app = config.app?;
    Some(match app.kind {
        Kind::Ring if app.ha_pairs > 0 => (Modeled::Neither, "the HA tracker"),
        Kind::Ring if app.heartbeat_period > 0 => (Modeled::TimeAndMemory, "the dskit ring"),
        Kind::Ring => (Modeled::Memory, "a ring without heartbeats"),
        Kind::UserProgram => (Modeled::Memory, "a custom application"),
        Kind::Alertmanager => (Modeled::Memory, "Alertmanager"),
        Kind::NetworkDb => (Modeled::Memory, "NetworkDB"),
    })
}

/// Returns whether a fault lasts long enough to be noticed but ends before the first suspicion can
/// time out. The number of suspects then depends on the order of probes.
fn ends_in_suspicion(plan: &Plan, entry: &Entry) -> bool {
    let timeout = |config| suspicion_limits(config, plan.cluster.slots()).min;
    let is_short = |duration| plan.cluster.configs.iter().any(|config| duration < timeout(config));
    entry.duration.is_some_and(is_short) && !is_unnoticed(plan, entry)
}

fn of_event(plan: &Plan, entry: &Entry) -> Modeled {
    let if_once = |modeled| if occurrences(plan, entry) > 1 { Modeled::Neither } else { modeled };
    match &entry.action {
        Action::Pause { .. } | Action::Partition { .. } if ends_in_suspicion(plan, entry) => {
            Modeled::Neither
        }
        // The effect of a repetition depends on whether the cluster has recovered by then.
        Action::Crash { .. }
        | Action::Restart { .. }
        | Action::RollingRestart { .. }
        | Action::Join { .. }
        | Action::Leave { .. }
        | Action::Update { .. }
        | Action::Pause { .. }
        | Action::Partition { .. }
        | Action::Fault {
            fault: PathFault::Loss(_) | PathFault::Corrupt(_) | PathFault::Delay(_),
            ..
        } => if_once(Modeled::TimeAndMemory),
        // The number of suspicions that the following actions cause is unknown before the run.
        Action::Fault { .. }
        | Action::Block { .. }
        | Action::Program { .. }
        | Action::Control { .. }
        | Action::RollingReplace { .. }
        | Action::DiscoveryOutage { .. }
        | Action::AwaitJoin { .. }
        | Action::Starve { .. }
        | Action::BadAddress { .. }
        | Action::Slow { .. }
        | Action::Clock { .. }
        | Action::Scale { .. }
        | Action::SetConfig { .. } => Modeled::Neither,
        Action::Serf { what, .. } => match what {
            SerfAction::SetTags { .. } => if_once(Modeled::Memory),
            SerfAction::UserEvent { .. }
            | SerfAction::Query(_)
            | SerfAction::ForceLeave { .. }
            | SerfAction::RotateKey { .. } => Modeled::Neither,
        },
        Action::App { what, .. } => match what {
            AppAction::Send { .. } | AppAction::Network { change: NetworkChange::Start, .. } => {
                Modeled::Memory
            }
            AppAction::Broadcast { .. }
            | AppAction::Silence { .. }
            | AppAction::Alert(_)
            | AppAction::RingChange
            | AppAction::Forget
            | AppAction::Receiver(_)
            | AppAction::Network { .. } => Modeled::Neither,
        },
    }
}
