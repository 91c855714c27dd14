//! A run: the timeline, and the processes that it starts, stops and harms.
//!
//! A *process* runs on a slot. It has a member in the LAN [`Pool`], possibly another in the WAN
//! pool, and possibly a [program](wavetank_protocol::program). They start, freeze and stop together.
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

use std::{
    borrow::Cow,
    ops::{Deref, DerefMut},
};

use wavetank_protocol::{
    NEVER, Nanos, Time, program::PoolKind, serf::payloads::Tags, time::MILLISECOND,
};

use crate::{
    Slot,
    metrics::METRICS,
    outcome::Outcome,
    plan::Plan,
    pool::{Notice, Pause, Pool, start::empty_pool},
    watch::{NoWatch, Watch},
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

/// A run in progress. It dereferences to its LAN pool.
#[derive(Debug)]
pub struct Simulation<'p, W> {
    plan: &'p Plan,
    seed: u64,
    /// The pool of all gossip members. Each datacenter is a separate cluster in it.
    lan: Pool<'p, W>,
    /// The pool that joins the servers of all datacenters, if there is one.
    wan: Option<Box<Pool<'p, NoWatch>>>,
    /// The programs that run next to the nodes, if the plan has any.
    programs: Option<Box<Programs>>,
    script: Script,
    joins: Joins,
}

impl<'p, W> Deref for Simulation<'p, W> {
    type Target = Pool<'p, W>;

    fn deref(&self) -> &Self::Target {
        &self.lan
    }
}

impl<W> DerefMut for Simulation<'_, W> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.lan
    }
}

impl<'p, W: Watch> Simulation<'p, W> {
    /// Runs a plan to completion with the given seed.
    pub fn run(plan: &'p Plan, seed: u64, watch: W) -> (Outcome, W) {
        let mut sim = Self::new(plan, seed, watch);
        sim.advance(Time(plan.duration));
        sim.finish()
    }

    /// Creates a simulation at time 0.
    pub fn new(plan: &'p Plan, seed: u64, watch: W) -> Self {
        Self::with(ReferenceModes::default(), plan, seed, watch)
    }

    /// Creates a simulation at time 0 with the given reference modes.
    pub fn with(modes: ReferenceModes, plan: &'p Plan, seed: u64, watch: W) -> Self {
        Self::create(modes, plan, seed, watch, Vec::new())
    }

    /// Creates a simulation at time 0 in which some slots announce Serf tags in addition to their
    /// group's.
    pub fn with_tags(plan: &'p Plan, seed: u64, watch: W, tags: Vec<(Slot, Tags)>) -> Self {
        Self::create(ReferenceModes::default(), plan, seed, watch, tags)
    }

    fn create(
        modes: ReferenceModes,
        plan: &'p Plan,
        seed: u64,
        watch: W,
        tags: Vec<(Slot, Tags)>,
    ) -> Self {
        let wan = |plan| Box::new(empty_pool(Cow::Owned(plan), seed ^ WAN_SEED, NoWatch, modes));
        let mut sim = Self {
            plan,
            seed,
            lan: empty_pool(Cow::Borrowed(plan), seed, watch, modes),
            wan: Programs::wan_plan(plan).map(wan),
            programs: Programs::new(plan, seed).map(Box::new),
            script: Script::default(),
            joins: Joins::default(),
        };
        sim.lan.own_tags.extend(tags);
        sim.connect_programs();
        sim.populate();
        sim.update_reachability(None);
        sim.schedule_timeline();
        sim
    }

    /// Returns the WAN pool, if the run has one.
    pub fn wan(&self) -> Option<&Pool<'p, NoWatch>> {
        self.wan.as_deref()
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
            if W::DETAILED {
                self.lan.report_log();
            }
            if self.lan.exceeds_memory() {
                return;
            }
        }
        self.lan.kernel.delegates.apply_pending();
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
            (Notice::Known(entry), _) => self.schedule_dependents(entry, true),
            (Notice::Joined(slot, successes), _) => self.join_ended(slot, successes > 0),
            (Notice::MergeRefused, _) => self.joins.counts.refused += 1,
            (Notice::Shutdown(slot), _) => self.stop_later(slot, 0),
        }
    }

    /// Ends the run and returns its outcome.
    pub fn finish(mut self) -> (Outcome, W) {
        self.finish_programs();
        let (mut outcome, watch) = self.lan.into_outcome(&METRICS);
        self.joins.finish(self.plan, &mut outcome);
        let unfinished = self.script.unfinished.union(&self.script.stalled);
        let ids = unfinished.map(|&entry| self.plan.timeline[usize::from(entry)].id.clone());
        outcome.unlisted.absent.extend(ids);
        (outcome, watch)
    }
}
