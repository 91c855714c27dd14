//! Serf's lifecycle API: create, join, leave, force-leave, set tags and shut down (`serf/serf.go:
//! Create, Join, Leave, forceLeave, SetTags, Shutdown`; serf 3.6, 3.7, 8).

use std::fmt::Write as _;

use super::{
    Agent, BroadcastWaiter, Clocks, Config, Event, Serf, SerfOutbox, Status, WaitingCall,
    event::{LeaveWait, QueueName},
    intents::{LeaveIntent, LeaveIntentOutcome},
    lamport::Clock,
    members::{MemberSummary, member_record},
    payloads::SerfMessage,
    pipeline::Pipeline,
    prune::BlockedWork,
    queues::Queues,
    snapshot::{SnapshotFile, Snapshotter},
};
use crate::{
    config::Compat,
    member::{AddressId, AttributesId, MemberId, PORT},
    queue::Notify,
    swim::{ConvergedStart, Env, Identity, Includes, JoinInitiator, Node, ProcessStart, Via},
    time::{NEVER, Nanos, Time},
    view::View,
};

/// The state of a Serf node (`serf/serf.go: SerfState`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SerfState {
    /// The node is running and has not left.
    #[default]
    Alive,
    /// The node is leaving.
    Leaving(LeaveCall),
    /// The node has left.
    Left,
    /// The node has shut down.
    Shutdown,
}

/// A leave in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaveCall {
    phase: LeavePhase,
    /// When [`LeavePhase::Propagate`] ends, or `NEVER` in other phases.
    deadline: Time,
    /// When the caller gives up.
    caller_deadline: Time,
    /// Whether every stage so far has finished in time.
    in_time: bool,
}

/// The current phase of a leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeavePhase {
    /// Waiting for the leave intent to be broadcast.
    Intent,
    /// Waiting for memberlist's leave to return.
    Memberlist,
    /// Waiting `leave_propagate_delay` for the leave to reach other nodes.
    Propagate,
    /// The call has returned.
    Returned,
}

impl SerfState {
    pub(super) fn deadline(self) -> Time {
        match self {
            Self::Leaving(leave) => leave.deadline.min(leave.caller_deadline),
            Self::Alive | Self::Left | Self::Shutdown => NEVER,
        }
    }
}

/// The snapshot left by a node's previous process, which a new process starts from.
#[derive(Debug, Default)]
pub struct SavedSnapshot {
    /// The snapshot file, or an empty file if there is none.
    pub file: SnapshotFile,
    /// The members that the file lists as alive and their addresses, in file order. The node
    /// rejoins through one of them.
    pub members: Vec<(MemberId, AddressId)>,
}

impl Serf {
    /// Returns the state before `Create`, with no members. The tickers are assumed to have started
    /// `ticker_age` ago.
    fn blank<V, O: SerfOutbox>(
        env: &mut Env<'_, V, O>,
        config: &Config,
        identity: Identity,
        ticker_age: Nanos,
    ) -> Self {
        let has_coordinate = config.has_coordinates(env.config.quirks.dead_config);
        if has_coordinate {
            let own = env.out.coordinate();
            own.store.open(own.now, own.slot, identity.rng_stream);
        }
        let now = env.now;
        let next_tick = |interval: Nanos| now + interval - ticker_age % interval.max(1);
        let one = Clock::at(1);
        Self {
            wake: NEVER,
            blocked_until: NEVER,
            reap_at: NEVER,
            earliest_expiry: NEVER,
            reconnect_at: NEVER,
            timers_dirty: true,
            metrics_dirty: true,
            has_coordinate,
            me: identity.me,
            rng_stream: identity.rng_stream,
            clocks: Clocks { member: one, event: one, query: one },
            queues: Queues::new(next_tick(config.queue_check_interval)),
            first_reap_tick: next_tick(config.reap_interval),
            first_reconnect_tick: next_tick(config.reconnect_interval),
            ..Self::default()
        }
    }

    /// Creates a Serf node and its memberlist node (`Create`). The node initially knows only itself
    /// and the contents of its snapshot. Serf's tickers start together with memberlist's, as
    /// specified by `process_start`.
    pub fn create<V: View, O: SerfOutbox>(
        mut env: Env<'_, V, O>,
        config: &Config,
        identity: Identity,
        process_start: ProcessStart,
        snapshot: SavedSnapshot,
    ) -> (Node, Self) {
        let mut serf = Self::blank(&mut env, config, identity, process_start.ticker_age);
        let has_snapshot = config.snapshot && !env.world.delegates.part().no_snapshots;
        if has_snapshot {
            let rejoin = config.rejoin_after_leave;
            let started = env.now.saturating_sub(process_start.ticker_age);
            let snapshotter = Snapshotter::open(started, snapshot.file, rejoin);
            let written = snapshotter.written_clocks();
            serf.snapshotter = Some(Box::new(snapshotter));
            // The clocks already start at 1, so witnessing the zeros from an empty file has no
            // effect.
            serf.clocks.member.witness(written.member);
            serf.clocks.event.witness(written.event);
            serf.clocks.query.witness(written.query);
            serf.event_min_time = written.event.wrapping_add(1);
            serf.query_min_time = written.query.wrapping_add(1);
        }
        // memberlist reports the node's own join to Serf during creation.
        let mut node = Node::blank(identity);
        let mut agent = Agent { swim: &mut node, serf: &mut serf, config, env };
        agent.with_swim(None, |node, env| *node = Node::create(env, identity, process_start));
        if has_snapshot {
            agent.rejoin(snapshot.members);
        }
        agent.end_application_call();
        (node, serf)
    }

    /// Creates a Serf node and its memberlist node in a converged cluster, as if all members had
    /// joined one by one long ago. `members` summarizes the member table, which is the same on all
    /// nodes. Serf's tickers started `ticker_age` ago.
    pub fn converged<V: View, O: SerfOutbox>(
        mut env: Env<'_, V, O>,
        config: &Config,
        identity: Identity,
        start: ConvergedStart,
        members: &MemberSummary,
        ticker_age: Nanos,
    ) -> (Node, Self) {
        let mut serf = Self::blank(&mut env, config, identity, ticker_age);
        let count = members.len();
        serf.clocks.member = Clock::at(u64::from(count.max(1)));
        serf.members = members.clone();
        serf.pipeline = Pipeline::converged(count);
        if config.snapshot && !env.world.delegates.part().no_snapshots {
            let mut text = String::new();
            let mut known = Vec::new();
            env.view.members(&mut known);
            for member in known {
                let record = member_record(&mut env, member);
                let address = env.world.interner.attributes(record.attributes).address;
                let name = env.world.interner.name(member);
                let _ = writeln!(text, "alive: {name} {}", address.text(PORT));
            }
            let _ = writeln!(text, "clock: {}", serf.clocks.member.time() - 1);
            let rejoin = config.rejoin_after_leave;
            let snapshotter = Snapshotter::open(env.now, SnapshotFile::new(text), rejoin);
            serf.snapshotter = Some(Box::new(snapshotter));
        }
        let mut node = Node::blank(identity);
        let mut agent = Agent { swim: &mut node, serf: &mut serf, config, env };
        agent.with_swim(None, |node, env| *node = Node::converged(env, identity, start));
        agent.update_timers();
        (node, serf)
    }

    /// Shuts down Serf (`Shutdown`) and returns the snapshot file, if any. The caller then stops
    /// the process.
    pub fn shutdown(&mut self, now: Time) -> Option<SnapshotFile> {
        self.state = SerfState::Shutdown;
        self.snapshotter.take().map(|snapshotter| snapshotter.shutdown(now))
    }

    /// Simulates a crash and returns the snapshot file as it exists on disk, if any.
    pub fn crash(&mut self, now: Time) -> Option<SnapshotFile> {
        self.snapshotter.take().map(|snapshotter| snapshotter.crash(now))
    }
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Joins the nodes at these addresses (`Join`; serf 3.6). User events from before the join are
    /// ignored unless `replay_on_join` is set (serf 7.3).
    pub fn join(&mut self, addresses: &[AddressId]) {
        if self.serf.state != SerfState::Alive {
            return;
        }
        self.serf.timers_dirty = true;
        self.serf.event_join_ignore = !self.config.replay_on_join;
        self.with_swim(None, |node, env| node.join(env, addresses, JoinInitiator::Application));
        self.end_application_call();
    }

    /// Applies changed settings to the running agent, like [`Node::reconfigured`]. The reaper runs
    /// on its next tick, because members may now expire earlier.
    pub fn reconfigured(&mut self, old_memberlist: &crate::config::Config, old: Option<&Config>) {
        self.with_swim(None, |node, env| node.reconfigured(env, old_memberlist));
        let [_, event_clock, query_clock] = self.serf.clocks();
        let new = self.config;
        if old.is_some_and(|old| old.event_buffer != new.event_buffer) {
            self.serf.events.resize(new.event_buffer, event_clock);
        }
        if old.is_some_and(|old| old.query_buffer != new.query_buffer) {
            self.serf.queries.resize(new.query_buffer, query_clock);
        }
        self.serf.earliest_expiry = self.serf.earliest_expiry.min(self.env.now);
        self.serf.timers_dirty = true;
        self.update_timers();
    }

    /// Leaves the cluster (`Leave`; serf 3.6): broadcasts a leave intent, calls memberlist's leave,
    /// and waits for `leave_propagate_delay`.
    ///
    /// The caller gives up after `caller_timeout`, as the Serf agent does 3s after an interrupt. A
    /// timeout of 0 waits indefinitely.
    pub fn leave(&mut self, caller_timeout: Nanos) {
        match self.serf.state {
            SerfState::Alive => {}
            SerfState::Left => {
                return self.env.out.emit_serf(Event::LeaveReturned { in_time: true });
            }
            SerfState::Leaving(_) | SerfState::Shutdown => {
                return self.env.out.emit_serf(Event::LeaveReturned { in_time: false });
            }
        }
        let (now, me) = (self.env.now, self.serf.me);
        if let Some(snapshotter) = &mut self.serf.snapshotter {
            snapshotter.leave(now);
        }
        let caller_deadline = if caller_timeout == 0 { NEVER } else { now + caller_timeout };
        let leave = LeaveCall {
            phase: LeavePhase::Intent,
            deadline: NEVER,
            caller_deadline,
            in_time: true,
        };
        self.serf.state = SerfState::Leaving(leave);
        let ltime = self.serf.clocks.member.time();
        self.serf.clocks.member.increment();
        self.handle_leave_intent(LeaveIntent { ltime, member: me, prune: false }, Via::Own);
        if self.has_alive_members() {
            let message_id =
                self.add_message(SerfMessage::Leave { ltime, member: me, prune: false });
            let notify = self.add_waiter(WaitingCall::Leave);
            self.queue_broadcast(QueueName::Intent, message_id, notify);
        } else {
            self.leave_memberlist();
        }
        self.serf.timers_dirty = true;
        self.end_application_call();
    }

    /// Registers a call that waits up to `broadcast_timeout` for a broadcast. Returns the
    /// notification to queue the message with.
    fn add_waiter(&mut self, call: WaitingCall) -> Notify {
        let id = self.serf.next_waiter_id();
        let timeout = self.config.broadcast_timeout;
        self.serf.waiters.push(BroadcastWaiter { id, deadline: self.env.now + timeout, call });
        Notify::Call(id)
    }

    /// Resumes the calls whose messages have reached the retransmit limit.
    pub(super) fn release_waiters(&mut self) {
        while let Some(id) = self.serf.queues.take_finished_call() {
            if let Some(i) = self.serf.waiters.iter().position(|w| w.id == id) {
                let waiter = self.serf.waiters.remove(i);
                self.continue_call(waiter.call, true);
            }
        }
    }

    /// Resumes the calls whose messages were not broadcast in time.
    pub(super) fn expire_waiters(&mut self) {
        while let Some(i) = self.serf.waiters.iter().position(|w| w.deadline <= self.env.now) {
            let waiter = self.serf.waiters.remove(i);
            self.continue_call(waiter.call, false);
        }
    }

    fn continue_call(&mut self, call: WaitingCall, in_time: bool) {
        match call {
            WaitingCall::ForceLeave(member) => {
                self.env.out.emit_serf(Event::ForceLeaveReturned { member, in_time });
            }
            WaitingCall::Leave => {
                let SerfState::Leaving(leave) = &mut self.serf.state else { return };
                leave.in_time &= in_time;
                if !in_time {
                    self.env.out.emit_serf(Event::LeaveTimedOut { wait: LeaveWait::Intent });
                }
                if in_time || self.env.config.compat == Compat::Head {
                    self.leave_memberlist();
                } else {
                    // Serf v0.9.4 returns here, without calling memberlist's own leave.
                    self.return_from_leave();
                }
            }
        }
    }

    /// Calls memberlist's own leave.
    fn leave_memberlist(&mut self) {
        if let SerfState::Leaving(leave) = &mut self.serf.state
            && leave.phase != LeavePhase::Returned
        {
            leave.phase = LeavePhase::Memberlist;
        }
        let (timeout, before_tick) = (self.config.broadcast_timeout, false);
        self.with_swim(None, |node, env| node.start_leave(env, timeout, before_tick));
    }

    /// Continues a leave after memberlist's leave has returned.
    pub(super) fn memberlist_leave_returned(&mut self, in_time: bool) {
        let delay = self.config.leave_propagate_delay;
        let SerfState::Leaving(leave) = &mut self.serf.state else { return };
        leave.in_time &= in_time;
        if !in_time {
            self.env.out.emit_serf(Event::LeaveTimedOut { wait: LeaveWait::Memberlist });
        }
        if !in_time && self.env.config.compat != Compat::Head {
            self.return_from_leave();
        } else if leave.phase == LeavePhase::Memberlist {
            leave.phase = LeavePhase::Propagate;
            leave.deadline = self.env.now + delay;
        }
    }

    /// Ends a leave whose last phase is over or whose caller gives up.
    pub(super) fn expire_leave(&mut self) {
        let SerfState::Leaving(leave) = self.serf.state else { return };
        if leave.deadline <= self.env.now {
            self.serf.state = SerfState::Left;
            self.env.out.emit_serf(Event::LeaveReturned { in_time: leave.in_time });
        } else if leave.caller_deadline <= self.env.now {
            self.env.out.emit_serf(Event::LeaveTimedOut { wait: LeaveWait::Caller });
            self.return_from_leave();
        }
    }

    /// Returns an error to the caller of an unfinished leave.
    fn return_from_leave(&mut self) {
        let SerfState::Leaving(leave) = &mut self.serf.state else { return };
        if leave.phase != LeavePhase::Returned {
            *leave = LeaveCall {
                phase: LeavePhase::Returned,
                deadline: NEVER,
                caller_deadline: NEVER,
                in_time: false,
            };
            self.env.out.emit_serf(Event::LeaveReturned { in_time: false });
        }
    }

    /// Forces a member to leave (`RemoveFailedNode`, `RemoveFailedNodePrune`; serf 3.7). With
    /// `prune`, all nodes also erase it from their member tables. The intent is gossiped even if
    /// the member is unknown.
    pub fn force_leave(&mut self, member: MemberId, prune: bool) {
        let ltime = self.serf.clocks.member.time();
        self.serf.clocks.member.increment();
        let intent = LeaveIntent { ltime, member, prune };
        let outcome = self.handle_leave_intent(intent, Via::Own);
        if outcome == LeaveIntentOutcome::Blocked {
            self.defer_until_unblocked(BlockedWork::ForceLeave(intent));
        } else {
            self.broadcast_force_leave(intent);
        }
        self.serf.timers_dirty = true;
        self.end_application_call();
    }

    /// Queues a force-leave's intent if another member is alive, and makes the call wait until the
    /// intent has been broadcast.
    pub(super) fn broadcast_force_leave(&mut self, intent: LeaveIntent) {
        let LeaveIntent { ltime, member, prune } = intent;
        if self.has_alive_members() {
            let message_id = self.add_message(SerfMessage::Leave { ltime, member, prune });
            let notify = self.add_waiter(WaitingCall::ForceLeave(member));
            self.queue_broadcast(QueueName::Intent, message_id, notify);
        } else {
            self.env.out.emit_serf(Event::ForceLeaveReturned { member, in_time: true });
        }
    }

    /// Replaces the node's tags with those in the metadata of `attributes` (`SetTags`). This sends
    /// no intent; memberlist announces the new metadata with a higher incarnation number.
    pub fn set_tags(&mut self, attributes: AttributesId) {
        let timeout = self.config.broadcast_timeout;
        self.with_swim(None, |node, env| node.update(env, attributes, timeout));
        self.end_application_call();
    }

    /// Returns whether any other member is alive in the member table (`hasAliveMembers`).
    pub(super) fn has_alive_members(&mut self) -> bool {
        let own = u32::from(member_record(&mut self.env, self.serf.me).status == Status::Alive);
        self.serf.members.count(Status::Alive) > own
    }
}
