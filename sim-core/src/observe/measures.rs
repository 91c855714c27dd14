//! The metrics of delegates, beside those of every node.
//!
//! Each kind of delegate has its own [`Measures`]. The collector tells them of processes and cuts,
//! and asks for their results at the end. The code of the delegate passes its events to them.

use std::fmt::Debug;

use wavetank_protocol::{Time, belief::MemberId};

use super::{ClusterRef, convergence::Convergence, levels::Levels, reachability::Reachability};
use crate::{Slot, host::Port, outcome::Outcome, plan::EntryIndex, watch::MachineEvent};

/// What is measured of one kind of delegate. Each method does nothing by default.
pub trait Measures: Debug {
    /// Number of messages queued at all nodes now.
    fn queued(&self) -> u64 {
        0
    }

    /// Whether the delegate on a slot decides which members it holds failed.
    fn decides_failures(&self, _slot: Slot) -> bool {
        false
    }

    /// A process has started on a slot. Not called for one that bears the name of another slot's
    /// member.
    fn started(&mut self, _slot: Slot, _member: MemberId, _now: Time, _cuts: &Reachability) {}

    /// A process stopped, which bore the name of `member`.
    fn stopped(&mut self, _slot: Slot, _member: MemberId, _now: Time) {}

    /// Other slots exchange datagrams than before, because cuts have begun or ended.
    /// `Reachability::are_reconnected` tells which slots are no longer cut from each other. `ended`
    /// is the name of the occurrence whose condition has just ended, or empty.
    fn cuts_changed(&mut self, _ended: &str, _cuts: &Reachability, _cluster: &ClusterRef<'_>) {}

    /// Other slots are cut from each other than before, because a process has started or stopped
    /// through which others reach each other.
    fn relays_changed(&mut self, _cuts: &Reachability, _now: Time) {}

    /// A machine behind a port of the process on a slot has emitted an event.
    fn machine_event(&mut self, _slot: Slot, _port: Port, _event: MachineEvent, _now: Time) {}

    /// Takes the entries whose messages have become known to all who should have them.
    fn take_known_entries(&mut self) -> Vec<EntryIndex> {
        Vec::new()
    }

    /// Ends all measurements and adds the results to the outcome.
    fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome);
}

/// What is measured of all kinds of delegates in a plan.
pub trait MeasureSet: Debug + Default {
    /// The measures of each kind.
    fn each(&self) -> impl Iterator<Item = &dyn Measures>;
    /// The same, mutable.
    fn each_mut(&mut self) -> impl Iterator<Item = &mut dyn Measures>;
}

/// What [`Measures::finish`] may read when a run ends.
#[derive(Debug)]
pub struct RunEnd<'a> {
    /// The cluster at the end.
    pub cluster: &'a ClusterRef<'a>,
    /// How long each slot ran.
    pub levels: &'a Levels,
    /// The active members.
    pub convergence: &'a Convergence,
}
