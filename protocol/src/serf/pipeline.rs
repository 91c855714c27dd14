//! The event pipeline, which passes events through the coalescers to the application's event
//! handlers (`serf/serf.go: Create`, `cmd/serf/command/agent`; serf 4.6).
//!
//! The handlers process events one at a time and take `handler_time` for each. Pending events wait
//! in a single queue with the combined capacity of Serf's channels. When the queue is full, a node
//! without a snapshot blocks memberlist's message handler, and a node with a snapshot drops events.

use std::collections::VecDeque;

use smallvec::SmallVec;

use super::{
    Agent, Config, Event, SerfOutbox,
    coalesce::{MemberCoalescer, Periods, UserCoalescer},
    event::{HandlerEvent, MemberEvent},
    lamport::LTime,
    payloads::MessageBodyId,
    queries::ReceivedQuery,
};
use crate::{
    member::MemberId,
    swim::Includes,
    time::{NEVER, Nanos, Time},
    view::View,
};

/// Capacity of the channel from Serf to the agent, which calls the event handlers
/// (`agent.go: Create`).
const APPLICATION_CHANNEL: usize = 64;
/// Capacity of the internal query handler's channel and of each coalescer's channel.
const STAGE_CHANNEL: usize = 1024;

/// An event that is being handled or is waiting for the handlers.
#[derive(Clone, Debug)]
struct HandlerTask {
    /// A single entry, or one per member for a coalesced member event.
    events: SmallVec<[HandlerEvent; 1]>,
    /// For a query that the application answers: where to send the response.
    respond_to: Option<ReceivedQuery>,
    /// How long the handlers take.
    duration: Nanos,
}

/// The pipeline of one node.
#[derive(Clone, Debug)]
pub(super) struct Pipeline {
    member_coalescer: MemberCoalescer,
    user_coalescer: UserCoalescer,
    /// The event being handled, followed by the waiting events.
    tasks: VecDeque<HandlerTask>,
    /// When the first task ends, or `NEVER` if there is none.
    done_at: Time,
}

impl Default for Pipeline {
    fn default() -> Self {
        Self::converged(0)
    }
}

impl Pipeline {
    /// Creates the pipeline for a node in a converged cluster, whose handlers have already seen
    /// `members` members join.
    pub(super) fn converged(members: u32) -> Self {
        Self {
            member_coalescer: MemberCoalescer::converged(members),
            user_coalescer: UserCoalescer::default(),
            tasks: VecDeque::new(),
            done_at: NEVER,
        }
    }

    #[inline]
    pub(super) fn deadline(&self) -> Time {
        self.member_coalescer.deadline().min(self.user_coalescer.deadline()).min(self.done_at)
    }
}

const fn member_periods(config: &Config) -> Periods {
    Periods { coalesce: config.coalesce_period, quiescent: config.quiescent_period }
}

const fn user_periods(config: &Config) -> Periods {
    Periods { coalesce: config.user_coalesce_period, quiescent: config.user_quiescent_period }
}

/// Returns the total capacity of the channels. The snapshotter's channels do not count, because it
/// drains them immediately and drops events that do not fit in the next channel.
fn channel_capacity(config: &Config) -> usize {
    let stages =
        1 + usize::from(member_periods(config).is_on()) + usize::from(user_periods(config).is_on());
    APPLICATION_CHANNEL + stages * STAGE_CHANNEL
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Passes a member event to the coalescer if it is enabled, and otherwise to the handlers.
    pub(super) fn dispatch_member_event(&mut self, kind: MemberEvent, member: MemberId) {
        let config = self.config;
        let periods = member_periods(config);
        if periods.is_on() {
            self.serf.pipeline.member_coalescer.handle(self.env.now, periods, kind, member);
        } else {
            self.submit_to_handlers(&[HandlerEvent::Member(kind, member)], None);
        }
    }

    /// Passes a user event to the coalescer if it is enabled and the event may be coalesced, and
    /// otherwise to the handlers.
    pub(super) fn dispatch_user_event(
        &mut self,
        ltime: LTime,
        body: MessageBodyId,
        coalesce: bool,
    ) {
        let config = self.config;
        let periods = user_periods(config);
        if coalesce && periods.is_on() {
            let payloads = &self.env.world.delegates.part().payloads;
            let name = |body| &payloads.body(body).name;
            let has_same_name = |other| name(other) == name(body);
            let coalescer = &mut self.serf.pipeline.user_coalescer;
            coalescer.handle(self.env.now, periods, ltime, body, has_same_name);
        } else {
            // This event overtakes those waiting in the coalescer (serf S10).
            self.submit_to_handlers(&[HandlerEvent::User(ltime, body)], None);
        }
    }

    /// Passes an event to the handlers, which run immediately or after any waiting events. `events`
    /// has a single entry, or one per member for a coalesced member event.
    pub(super) fn submit_to_handlers(
        &mut self,
        events: &[HandlerEvent],
        respond_to: Option<ReceivedQuery>,
    ) {
        let config = self.config;
        let answer_time = respond_to.map_or(0, |query| self.answer_time(query.params));
        let duration = config.handler_time + answer_time;
        if duration == 0 && self.serf.pipeline.done_at == NEVER {
            for &event in events {
                self.env.out.emit_serf(Event::HandlerStarted(event));
                self.finish_handler(&[event], respond_to);
            }
            return;
        }
        let pipeline = &mut self.serf.pipeline;
        if config.snapshot && pipeline.tasks.len() >= channel_capacity(config) {
            self.env.out.emit_serf(Event::PipelineDropped);
            return;
        }
        pipeline.tasks.push_back(HandlerTask { events: events.into(), respond_to, duration });
        if pipeline.done_at == NEVER {
            pipeline.done_at = self.env.now + duration;
            for &event in events {
                self.env.out.emit_serf(Event::HandlerStarted(event));
            }
        }
        self.serf.timers_dirty = true;
        if self.is_pipeline_full() {
            self.swim.set_delegate_blocked(true);
        }
    }

    /// Finishes handling an event, and sends the response if the event is a query that needs one.
    fn finish_handler(&mut self, events: &[HandlerEvent], respond_to: Option<ReceivedQuery>) {
        for &event in events {
            self.env.out.emit_serf(Event::HandlerFinished(event));
        }
        if let Some(query) = respond_to {
            self.respond(&query);
        }
    }

    /// Flushes the coalescers whose windows have closed, and starts the next event if the handlers
    /// have finished the current one.
    pub(super) fn run_pipeline(&mut self) {
        let now = self.env.now;
        let mut delivered: SmallVec<[HandlerEvent; 4]> = SmallVec::new();
        if self.serf.pipeline.user_coalescer.deadline() <= now {
            self.serf.pipeline.user_coalescer.flush(|event| delivered.push(event));
        }
        if self.serf.pipeline.member_coalescer.deadline() <= now {
            self.serf.pipeline.member_coalescer.flush(|event| delivered.push(event));
        }
        // Member events of the same type are combined and cost a single handler call.
        let kind = |event: &HandlerEvent| match *event {
            HandlerEvent::Member(kind, _) => Some(kind),
            HandlerEvent::User(..) | HandlerEvent::Query(..) => None,
        };
        for events in delivered.chunk_by(|a, b| kind(a).is_some() && kind(a) == kind(b)) {
            self.submit_to_handlers(events, None);
        }
        if self.serf.pipeline.done_at > now {
            return;
        }
        self.serf.pipeline.done_at = NEVER;
        // Events with no handler time complete immediately.
        while let Some(done) = self.serf.pipeline.tasks.pop_front() {
            self.finish_handler(&done.events, done.respond_to);
            let Some(next) = self.serf.pipeline.tasks.front() else { break };
            for &event in &next.events {
                self.env.out.emit_serf(Event::HandlerStarted(event));
            }
            if next.duration > 0 {
                self.serf.pipeline.done_at = now + next.duration;
                break;
            }
        }
        if self.swim.is_delegate_blocked() {
            self.unblock_delegate();
        }
    }

    /// Returns whether a full queue is blocking the message handler. Always `false` with a
    /// snapshot.
    pub(super) fn is_pipeline_full(&self) -> bool {
        let config = self.config;
        !config.snapshot && self.serf.pipeline.tasks.len() >= channel_capacity(config)
    }
}
