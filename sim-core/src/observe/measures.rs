//! Delegate-specific metrics, which supplement the metrics common to all nodes.
//!
//! Each kind of delegate has its own [`Measures`]. The collector notifies it of process and
//! reachability changes, and collects its results at the end of the run. The delegate's own code
//! feeds it the delegate's events.

use std::fmt::Debug;

use wavetank_protocol::{Time, member::MemberId};

use super::{ClusterRef, convergence::Convergence, levels::Levels, reachability::Reachability};
use crate::{Slot, outcome::Outcome, plan::EntryIndex};

/// Metric state for one kind of delegate. The default method implementations do nothing.
pub trait Measures: Debug {
    /// Returns the total number of queued messages across all nodes.
    fn queued(&self) -> u64 {
        0
    }

    /// Returns whether the delegate on a slot decides for itself which members have failed.
    fn decides_failures(&self, _slot: Slot) -> bool {
        false
    }

    /// Called when a process starts on a slot, unless it uses the name of another slot's member.
    fn started(&mut self, _slot: Slot, _member: MemberId, _now: Time, _reach: &Reachability) {}

    /// Called when a process stops or calls leave, after which it is not expected to receive anything.
    fn excuse(&mut self, _slot: Slot, _now: Time) {}

    /// Called when the process named `member` stops.
    fn stopped(&mut self, _slot: Slot, _member: MemberId, _now: Time) {}

    /// Called when reachability changes because a partition started or ended.
    /// `Reachability::are_reconnected` reports which slots were reconnected. `ended` is the name of
    /// the occurrence whose condition just ended, or is empty.
    fn partitions_changed(
        &mut self,
        _ended: &str,
        _reach: &Reachability,
        _cluster: &ClusterRef<'_>,
    ) {
    }

    /// Called when reachability changes because a process that relays between other nodes started
    /// or stopped.
    fn relays_changed(&mut self, _reach: &Reachability, _now: Time) {}

    /// Drains the timeline events whose messages have reached all intended recipients.
    fn take_known_entries(&mut self) -> Vec<EntryIndex> {
        Vec::new()
    }

    /// Ends all measurements and adds the results to the outcome.
    fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome);
}

/// The metric state for all kinds of delegates in a plan.
pub trait MeasureSet: Debug + Default {
    /// Iterates over the metric state of each kind.
    fn each(&self) -> impl Iterator<Item = &dyn Measures>;
    /// Iterates mutably over the metric state of each kind.
    fn each_mut(&mut self) -> impl Iterator<Item = &mut dyn Measures>;
}

/// The state available to [`Measures::finish`] at the end of a run.
#[derive(Debug)]
pub struct RunEnd<'a> {
    /// The final cluster state.
    pub cluster: &'a ClusterRef<'a>,
    /// The run's levels, including each slot's uptime.
    pub levels: &'a Levels,
    /// The convergence state, including which members are active.
    pub convergence: &'a Convergence,
}
