//! A run: the timeline, and the processes that it starts, stops and harms.
//!
//! A *process* runs on a slot. It has a member in the LAN [`Pool`], possibly another in the WAN
//! pool, and possibly a [program](wavetank_applications::program). They start, freeze and stop together.
//! Each pool and the programs have their own event queue, and [`Simulation`] runs them in time
//! order. A slot has the same number and address everywhere.

/// Evaluates an expression for each pool in which a slot's process has a member.
macro_rules! each_pool {
    ($sim:expr, $slot:expr, |$pool:ident| $body:expr) => {{
        let $pool = &mut $sim.lan;
        $body;
        if let Some($pool) = $sim.wan.as_deref_mut().filter(|wan| wan.is_member($slot)) {
            $body;
        }
    }};
}

mod app;
mod controls;
mod in_force;
mod joins;
mod processes;
mod programs;
mod rollouts;
mod script;
mod selection;
mod serf;
mod stalls;

use std::borrow::Cow;

use wavetank_applications::program::PoolKind;
use wavetank_protocol::{NEVER, Nanos, Time, serf::payloads::Tags, time::MILLISECOND};

use crate::{
    Slot,
    health::Periods,
    metrics,
    observe::Occurrence,
    outcome::{Outcome, Reason},
    plan::{Action, Plan},
    pool::{Notice, Pause, Pool, start::empty_pool},
    watch::{Detail, Watch, Watcher},
};
pub use crate::{
    host::{Host, Presence, Traffic},
    pool::{LONGEST_DATAGRAM, MemoryLimit, ReferenceModes, ResourceUse},
};
use joins::Joins;
use programs::Programs;
use script::Script;

/// How often a task checks a condition that it waits for.
const POLL_INTERVAL: Nanos = 250 * MILLISECOND;
/// Makes the WAN pool's random draws independent of the LAN pool's.
const WAN_SEED: u64 = 0x57a4 << 48;

/// A run in progress.
#[derive(Debug)]
pub struct Simulation<'p> {
    plan: &'p Plan,
    seed: u64,
    /// The pool of all gossip members. Each datacenter is a separate cluster in it.
    lan: Pool<'p>,
    /// The pool that joins the servers of all datacenters, if there is one.
    wan: Option<Box<Pool<'p>>>,
    /// The programs that run next to the nodes, if the plan has any.
    programs: Option<Box<Programs>>,
    script: Script,
    joins: Joins,
    /// The periods in which a slot is down because its process exited on its own.
    exits: Periods<Slot>,
}

/// Optional parts of a simulation.
#[derive(Default)]
pub struct Setup<'p> {
    /// The watcher of the LAN pool, the programs and the timeline.
    pub watch: Option<Box<dyn Watch + 'p>>,
    /// The reference implementations to use.
    pub modes: ReferenceModes,
    /// The Serf tags that some slots announce in addition to their group's.
    pub tags: Vec<(Slot, Tags)>,
}

impl<'p> Simulation<'p> {
    /// Runs a plan to completion with the given seed.
    pub fn run(plan: &'p Plan, seed: u64) -> Outcome {
        Self::new(plan, seed).complete()
    }

    /// Runs a plan to completion with a watcher, and returns the watcher too.
    pub fn run_watched<W: Watch>(plan: &Plan, seed: u64, mut watch: W) -> (Outcome, W) {
        let outcome = Simulation::watched(plan, seed, &mut watch).complete();
        (outcome, watch)
    }

    /// Creates a simulation at time 0.
    pub fn new(plan: &'p Plan, seed: u64) -> Self {
        Self::with(plan, seed, Setup::default())
    }

    /// Creates a simulation at time 0 that reports its events to `watch`.
    pub fn watched(plan: &'p Plan, seed: u64, watch: &'p mut dyn Watch) -> Self {
        Self::with(plan, seed, Setup { watch: Some(Box::new(watch)), ..Setup::default() })
    }

    /// Creates a simulation at time 0 with optional parts.
    pub fn with(plan: &'p Plan, seed: u64, Setup { watch, modes, tags }: Setup<'p>) -> Self {
        let wan = |plan| {
            Box::new(empty_pool(Cow::Owned(plan), seed ^ WAN_SEED, Watcher::default(), modes))
        };
        let mut sim = Self {
            plan,
            seed,
            lan: empty_pool(Cow::Borrowed(plan), seed, Watcher::new(watch), modes),
            wan: Programs::wan_plan(plan).map(wan),
            programs: Programs::new(plan, seed).map(Box::new),
            script: Script::default(),
            joins: Joins::default(),
            exits: Periods::default(),
        };
        sim.lan.own_tags.extend(tags);
        sim.connect_programs();
        sim.populate();
        sim.update_reachability(None);
        sim.schedule_timeline();
        sim
    }

    /// Returns the current simulated time.
    pub fn now(&self) -> Time {
        self.lan.now()
    }

    /// Returns the LAN pool.
    pub fn lan(&self) -> &Pool<'p> {
        &self.lan
    }

    /// Returns the LAN pool, for setting limits and exchanging traffic with real agents.
    pub fn lan_mut(&mut self) -> &mut Pool<'p> {
        &mut self.lan
    }

    /// Handles all events before `until`. Stops early if the run exceeds its memory limit.
    pub fn advance(&mut self, until: Time) {
        loop {
            let wan_next = self.wan.as_ref().map_or(NEVER, |wan| wan.next_event_time());
            let programs_next = self.programs.as_mut().map_or(NEVER, |p| p.runtime.next_wake());
            let next = wan_next.min(programs_next).max(self.now());
            let pause = self.lan.run(until.min(next));
            if let Some(wan) = &mut self.wan {
                wan.kernel.now = self.lan.now();
            }
            match pause {
                Pause::OutOfMemory => return,
                Pause::Task(task) => self.run_task(task),
                Pause::Notices => {
                    while let Some(notice) = self.lan.notices.pop_front() {
                        self.handle_notice(PoolKind::Lan, notice);
                    }
                }
                Pause::Reached if next >= until => break,
                Pause::Reached if wan_next <= next => self.run_wan(),
                Pause::Reached => self.run_programs(),
            }
            if self.lan.watcher.wants(Detail::Packets) {
                self.lan.report_log();
            }
            if self.lan.exceeds_memory() {
                return;
            }
        }
        self.lan.kernel.delegates.apply_pending();
    }

    /// Returns the action of a timeline occurrence.
    fn action(&self, occurrence: Occurrence) -> &'p Action {
        &self.plan.timeline[usize::from(occurrence.entry)].action
    }

    /// Handles the WAN pool's events at the current time.
    fn run_wan(&mut self) {
        let now = self.now();
        let Some(wan) = &mut self.wan else { return };
        wan.run(now + 1);
        wan.kernel.now = now;
        while let Some(notice) = self.wan.as_mut().and_then(|wan| wan.notices.pop_front()) {
            self.handle_notice(PoolKind::Wan, notice);
        }
    }

    fn handle_notice(&mut self, pool: PoolKind, notice: Notice) {
        match (notice, pool) {
            (Notice::Member(slot, kind, member, attributes), _) => {
                self.tell_program(pool, slot, kind, member, attributes);
            }
            (Notice::LeaveReturned(slot), _) => self.leave_returned(pool, slot),
            (_, PoolKind::Wan) => {}
            (Notice::UserEvent(slot, body), _) => self.pass_user_event(slot, body),
            (Notice::Intent(slot, member, status), _) => self.pass_intent(slot, member, status),
            (Notice::Known(entry), _) => self.schedule_dependents(entry, true),
            (Notice::Joined(slot, successes), _) => self.join_ended(slot, successes > 0),
            (Notice::MergeRefused, _) => self.joins.counts.refused += 1,
            (Notice::Shutdown(slot), _) => {
                self.record_exit(slot, Reason::NameConflict);
                self.stop_later(slot, 0);
            }
        }
    }

    /// Runs to the end of the plan and returns the outcome.
    pub fn complete(mut self) -> Outcome {
        self.advance(Time(self.plan.duration));
        self.finish()
    }

    /// Ends the run now and returns its outcome.
    pub fn finish(mut self) -> Outcome {
        self.finish_programs();
        self.lan.kernel.metrics.is_incomplete |= self.exits.iter().any(|(_, exit)| exit.is_open());
        let mut outcome = self.lan.into_outcome();
        self.joins.finish(self.plan, &mut outcome);
        let unfinished = self.script.unfinished.union(&self.script.stalled);
        let ids = unfinished.map(|&entry| self.plan.timeline[usize::from(entry)].id.clone());
        outcome.unlisted.absent.extend(ids);
        let name = |slot| self.plan.cluster.name(slot);
        self.exits.finish(&metrics::EXITS_CHECK, name, name, &mut outcome);
        outcome.rank_problems();
        outcome.picks = self.script.picks;
        outcome
    }
}
