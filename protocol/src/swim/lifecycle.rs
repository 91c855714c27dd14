//! The application's calls: create, leave, update (`memberlist.go: Create, Leave, UpdateNode`;
//! memberlist 10), and the state of a converged cluster.

use super::{Env, Event, Identity, Node, Outbox, RngPurpose, Via, handlers::Origin};
use crate::{
    belief::{AttributesId, Belief, Status},
    config::Config,
    order::MemberOrder,
    queue::Notify,
    rng::Rng,
    time::{NEVER, Nanos, Time},
    view::View,
};

/// The calls that wait for their broadcast, by their numbers in the broadcast queue.
pub(super) const LEAVE: u32 = 0;
const UPDATE: u32 = 1;

/// When the waiting calls of the application time out, by their numbers; none for a call that does
/// not wait.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PendingCalls([Option<Time>; 2]);

impl PendingCalls {
    #[inline]
    pub(super) fn any(&self) -> bool {
        self.0 != [None; 2]
    }

    #[inline]
    pub(super) fn deadline(&self) -> Time {
        self.0.into_iter().flatten().fold(NEVER, Time::min)
    }
}

/// How a node of a converged cluster starts.
#[derive(Clone, Copy, Debug)]
pub struct ConvergedStart {
    /// How long ago its probe and gossip tickers started, less whole cycles of both: only the phase
    /// counts.
    pub ticker_age: Nanos,
    /// Number of members, which all know each other at incarnation 1. Their ids are `0 .. members`.
    pub members: u32,
    /// Length of all records as a push/pull encodes them, in bytes.
    pub state_bytes: u64,
    /// How long ago all members started, if they started together: see `resume_push_pull`.
    pub cluster_age: Option<Nanos>,
}

/// How a new node starts.
#[derive(Clone, Copy, Debug)]
pub struct ProcessStart {
    /// The incarnation of its first alive message; the original's is 1.
    pub incarnation: u32,
    /// How long ago its tickers are taken to have started: 0, or a random time, so that nodes
    /// created at one instant do not tick in step.
    pub ticker_age: Nanos,
}

impl Node {
    /// A new node (`memberlist.go: Create`): it knows itself, its alive message is queued, and its
    /// tickers have started.
    pub fn create<V: View, O: Outbox>(
        env: &mut Env<'_, V, O>,
        identity: Identity,
        start: ProcessStart,
    ) -> Self {
        let incarnation = start.incarnation;
        let mut node = Self::blank(identity);
        node.incarnation = incarnation;
        node.address = env.world.interner.attributes(identity.attributes).address;
        let belief = Belief {
            member: identity.me,
            status: Status::Alive,
            incarnation,
            attributes: identity.attributes,
        };
        let claim = env.world.interner.intern_belief(belief);
        node.alive_node(env, claim, Origin::Own(Notify::None));
        node.start_tickers(env.config, env.now, start.ticker_age);
        node.start_push_pull(env);
        node.update_timers(env);
        node
    }

    /// A node of a converged cluster: it knows all members at incarnation 1 and has nothing queued.
    /// Its member list is shuffled, and its probe cursor at a random position, or at that of the
    /// others if all started together. `env.view` has to hold the same beliefs.
    pub fn converged<V: View, O: Outbox>(
        env: &mut Env<'_, V, O>,
        identity: Identity,
        start: ConvergedStart,
    ) -> Self {
        let mut node = Self::blank(identity);
        node.incarnation = 1;
        node.address = env.world.interner.attributes(identity.attributes).address;
        node.state_bytes = start.state_bytes;
        let mut rng = node.rng(env, RngPurpose::Order);
        let view = &*env.view;
        let members = |out: &mut Vec<_>| view.members(out);
        let is_dense = true; // Their ids are `0 .. members`.
        node.order = MemberOrder::shuffled(start.members, is_dense, members, &mut rng);
        node.cursor = rng.below(start.members.max(1));
        let ticks = start.cluster_age.and_then(|age| age.checked_div(env.config.probe_interval));
        if let Some(ticks) = ticks.filter(|_| start.members > 3) {
            // Each round of probes takes a tick for each other member, so all nodes begin it
            // together.
            node.cursor = (ticks % u64::from(start.members - 1)) as u32;
        }
        node.order_draws = rng.drawn() as u32;
        node.start_tickers(env.config, env.now, start.ticker_age);
        node.resume_push_pull(env, start.cluster_age);
        node.update_timers(env);
        node
    }

    /// Sets the next ticks of probe and gossip for tickers that started together, `ticker_age` ago
    /// (memberlist 3.2).
    fn start_tickers(&mut self, config: &Config, now: Time, ticker_age: Nanos) {
        let next = |period: Nanos| now + period - ticker_age % period;
        if config.probe_interval > 0 {
            self.next_probe_tick = next(config.probe_interval);
        }
        if config.gossip_interval > 0 {
            self.first_gossip_tick = next(config.gossip_interval);
        }
    }

    /// Adapts to settings that changed while the node runs. Deadlines stay. A loop that was off and
    /// now has an interval starts at a random time within it.
    pub fn reconfigured<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, old: &Config) {
        let (config, now) = (env.config, env.now);
        let mut phase = self.rng(env, RngPurpose::Phase);
        // The first number is that of `start_push_pull`.
        phase.word();
        let mut first_tick = |period: Nanos| now + 1 + phase.below_u64(period);
        if config.probe_interval == 0 {
            self.next_probe_tick = NEVER;
        } else if self.next_probe_tick == NEVER {
            self.next_probe_tick = first_tick(config.probe_interval);
        }
        if old.gossip_interval == 0 && config.gossip_interval > 0 {
            self.first_gossip_tick = first_tick(config.gossip_interval);
        }
        if self.push_pull.is_off() {
            self.start_push_pull(env);
        }
        self.update_timers(env);
    }

    /// Leaves: broadcasts the node's own dead message, and waits until that was sent as often as
    /// the retransmit limit says, or until `timeout` has passed (0 is no time-out). A second call
    /// returns at once (`memberlist.go: Leave`; memberlist 10.2).
    pub fn leave<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, timeout: Nanos) {
        self.start_leave(env, timeout, true);
    }

    /// The same. With `before_tick`, a gossip tick at this very time is still to come, as for calls
    /// of the application; without it, that tick is over, and a delegate reacts to it.
    pub(crate) fn start_leave<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        timeout: Nanos,
        before_tick: bool,
    ) {
        if self.has_left {
            env.out.emit(Event::LeaveReturned { in_time: true });
            return;
        }
        self.has_left = true;
        let me = self.me();
        if let Some(own) = env.view.get(me) {
            let incarnation = env.world.interner.belief(own).incarnation;
            let claim = env.world.interner.intern_accusation(me, Status::Dead, incarnation);
            self.dead_node(env, claim, me, Via::Own);
        }
        self.wait_for_broadcast(env, LEAVE, timeout);
        if before_tick {
            self.arm_gossip_before_tick(env);
        }
        self.update_timers(env);
    }

    /// Changes the node's metadata and broadcasts them (`memberlist.go: UpdateNode`;
    /// memberlist 10.4).
    pub fn update<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        attributes: AttributesId,
        timeout: Nanos,
    ) {
        self.incarnation = self.incarnation.wrapping_add(1);
        let belief = Belief {
            member: self.me(),
            status: Status::Alive,
            incarnation: self.incarnation,
            attributes,
        };
        let claim = env.world.interner.intern_belief(belief);
        self.alive_node(env, claim, Origin::Own(Notify::Call(UPDATE)));
        // This broadcast has replaced that of an earlier call, which returns now.
        let [_, is_finished] = self.take_finished();
        if is_finished && self.pending_calls.0[UPDATE as usize].take().is_some() {
            env.out.emit(Event::UpdateReturned { in_time: true });
        }
        self.wait_for_broadcast(env, UPDATE, timeout);
        // A gossip tick at this very instant is still to come.
        self.schedule_gossip_tick(env, env.now.saturating_sub(1));
        self.update_timers(env);
    }

    /// Whether any other member is alive or suspect (`memberlist.go: anyAlive`).
    fn any_alive(&self) -> bool {
        // The node counts itself until it leaves.
        self.alive_or_suspect() > u32::from(!self.has_left)
    }

    /// Whether the broadcast of a leave, and that of an update, was finished since the last call.
    fn take_finished(&mut self) -> [bool; 2] {
        let mut finished = [false; 2];
        while let Some(call) = self.queue.take_finished_call() {
            finished[call as usize] = true;
        }
        finished
    }

    /// Lets a call wait until its broadcast is finished, or until `timeout` has passed (0 is no
    /// time-out). If no other member is alive, the call returns at once.
    fn wait_for_broadcast<V, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        call: u32,
        timeout: Nanos,
    ) {
        if self.any_alive() {
            let until = if timeout == 0 { NEVER } else { env.now + timeout };
            self.pending_calls.0[call as usize] = Some(until);
        } else {
            env.out.emit(return_event(call, true));
        }
    }

    /// Lets those of the application's calls return whose broadcast is finished or whose time-out
    /// has passed.
    pub(super) fn finish_pending_calls<V, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        for (call, finished) in (0..).zip(self.take_finished()) {
            let pending = &mut self.pending_calls.0[call as usize];
            if pending.take_if(|until| finished || *until <= env.now).is_some() {
                env.out.emit(return_event(call, finished));
            }
        }
    }
}

/// The event of a call that returns.
fn return_event(call: u32, in_time: bool) -> Event {
    if call == LEAVE { Event::LeaveReturned { in_time } } else { Event::UpdateReturned { in_time } }
}
