//! The application calls that create, leave and update a node
//! (`memberlist.go: Create, Leave, UpdateNode`; memberlist 10), and the initial state of a
//! converged cluster.

use super::{Env, Event, Identity, Node, Outbox, RngPurpose, Via, handlers::Origin};
use crate::{
    config::Config,
    member::{AttributesId, MemberId, MemberState, Status},
    order::MemberOrder,
    queue::Notify,
    rng::Rng,
    time::{NEVER, Nanos, Time},
    view::View,
};

/// The broadcast queue IDs of the calls that wait for a broadcast.
pub(super) const LEAVE: u32 = 0;
const UPDATE: u32 = 1;

/// The deadlines of pending application calls, indexed by call ID. `None` means that the call is
/// not waiting.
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

/// Parameters for starting a node in an already converged cluster.
#[derive(Clone, Copy, Debug)]
pub struct ConvergedStart {
    /// The time since the probe and gossip tickers started, modulo their common cycle. Only the
    /// phase matters.
    pub ticker_age: Nanos,
    /// The number of members. They have consecutive IDs and all know each other at incarnation 1.
    pub members: u32,
    /// The total length in bytes of all records, as encoded in a push/pull sync.
    pub state_bytes: u64,
    /// The time since the members started, if they all started together. See `resume_push_pull`.
    pub cluster_age: Option<Nanos>,
}

/// Parameters for starting a new node.
#[derive(Clone, Copy, Debug)]
pub struct ProcessStart {
    /// The incarnation in the node's first alive message. memberlist uses 1.
    pub incarnation: u32,
    /// The initial age of the node's tickers. Use 0, or a random duration to keep nodes created at
    /// the same time from ticking in lockstep.
    pub ticker_age: Nanos,
}

impl Node {
    /// Creates a node that knows only itself, queues its alive message and starts its tickers
    /// (`memberlist.go: Create`).
    pub fn create<V: View, O: Outbox>(
        env: &mut Env<'_, V, O>,
        identity: Identity,
        start: ProcessStart,
    ) -> Self {
        let incarnation = start.incarnation;
        let mut node = Self::blank(identity);
        node.incarnation = incarnation;
        node.address = env.world.interner.attributes(identity.attributes).address;
        let state = MemberState {
            member: identity.me,
            status: Status::Alive,
            incarnation,
            attributes: identity.attributes,
        };
        let claim = env.world.interner.intern_state(state);
        node.alive_node(env, claim, Origin::Own(Notify::None));
        node.start_tickers(env.config, env.now, start.ticker_age);
        node.start_push_pull(env);
        node.update_timers(env);
        node
    }

    /// Creates a node in a converged cluster. The node knows all members at incarnation 1 and has
    /// no queued broadcasts. `env.view` must already contain those member states.
    ///
    /// The member list is shuffled. The probe cursor starts at a random position, or at the same
    /// position on every node if all nodes started together.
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
        let is_dense = view.get(MemberId(0)).is_some();
        node.order = MemberOrder::shuffled(start.members, is_dense, members, &mut rng);
        node.cursor = rng.below(start.members.max(1));
        let ticks = start.cluster_age.and_then(|age| age.checked_div(env.config.probe_interval));
        if let Some(ticks) = ticks.filter(|_| start.members > 3) {
            // A probe round lasts one tick per other member, so all nodes start each round
            // together.
            node.cursor = (ticks % u64::from(start.members - 1)) as u32;
        }
        node.order_draws = rng.drawn() as u32;
        node.start_tickers(env.config, env.now, start.ticker_age);
        node.resume_push_pull(env, start.cluster_age);
        node.update_timers(env);
        node
    }

    /// Schedules the next probe and gossip ticks for tickers that both started `ticker_age` ago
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

    /// Applies a settings change to a running node. Existing deadlines are kept. A newly enabled
    /// loop starts at a random time within its interval.
    pub fn reconfigured<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, old: &Config) {
        let (config, now) = (env.config, env.now);
        let mut phase = self.rng(env, RngPurpose::Phase);
        // Skip the first draw, which `start_push_pull` uses.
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

    /// Leaves the cluster by broadcasting a dead message about this node (`memberlist.go: Leave`;
    /// memberlist 10.2).
    ///
    /// Emits `Event::LeaveReturned` when the broadcast reaches the retransmit limit or `timeout`
    /// elapses. A timeout of 0 waits indefinitely. A second call emits the event immediately.
    pub fn leave<V: View, O: Outbox>(&mut self, env: &mut Env<'_, V, O>, timeout: Nanos) {
        self.start_leave(env, timeout, true);
    }

    /// Starts leaving the cluster, like `leave`. Set `before_tick` if a gossip tick at the current
    /// time has yet to run, as for application calls. Clear it when a delegate is reacting to that
    /// tick.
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
            self.dead_node(env, own.with_status(Status::Dead), me, Via::Own);
        }
        self.wait_for_broadcast(env, LEAVE, timeout);
        if before_tick {
            self.arm_gossip_before_tick(env);
        }
        self.update_timers(env);
    }

    /// Updates the node's metadata and broadcasts the change (`memberlist.go: UpdateNode`;
    /// memberlist 10.4).
    pub fn update<V: View, O: Outbox>(
        &mut self,
        env: &mut Env<'_, V, O>,
        attributes: AttributesId,
        timeout: Nanos,
    ) {
        self.incarnation = self.incarnation.wrapping_add(1);
        let state = MemberState {
            member: self.me(),
            status: Status::Alive,
            incarnation: self.incarnation,
            attributes,
        };
        let claim = env.world.interner.intern_state(state);
        self.alive_node(env, claim, Origin::Own(Notify::Call(UPDATE)));
        // If this broadcast replaced an earlier call's broadcast, that call returns now.
        let [_, is_finished] = self.take_finished();
        if is_finished && self.pending_calls.0[UPDATE as usize].take().is_some() {
            env.out.emit(Event::UpdateReturned { in_time: true });
        }
        self.wait_for_broadcast(env, UPDATE, timeout);
        // A gossip tick at the current time has yet to run.
        self.schedule_gossip_tick(env, env.now.saturating_sub(1));
        self.update_timers(env);
    }

    /// Whether any other member is alive or suspect (`memberlist.go: anyAlive`).
    fn any_alive(&self) -> bool {
        // The node counts itself until it leaves.
        self.alive_or_suspect() > u32::from(!self.has_left)
    }

    /// Returns whether the leave and update broadcasts, respectively, finished since the last call.
    fn take_finished(&mut self) -> [bool; 2] {
        let mut finished = [false; 2];
        while let Some(call) = self.queue.take_finished_call() {
            finished[call as usize] = true;
        }
        finished
    }

    /// Makes a call wait until its broadcast finishes or `timeout` elapses (0 waits indefinitely).
    /// The call returns immediately if no other member is alive.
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

    /// Completes the application calls whose broadcast has finished or whose timeout has elapsed.
    pub(super) fn finish_pending_calls<V, O: Outbox>(&mut self, env: &mut Env<'_, V, O>) {
        for (call, finished) in (0..).zip(self.take_finished()) {
            let pending = &mut self.pending_calls.0[call as usize];
            if pending.take_if(|until| finished || *until <= env.now).is_some() {
                env.out.emit(return_event(call, finished));
            }
        }
    }
}

/// Returns the event that signals a call's completion.
fn return_event(call: u32, in_time: bool) -> Event {
    if call == LEAVE { Event::LeaveReturned { in_time } } else { Event::UpdateReturned { in_time } }
}
