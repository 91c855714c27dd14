//! The pipeline of events to the application's event handlers (`serf/serf.go: Create`,
//! `cmd/serf/command/agent`; serf 4.6): first the coalescers, then the handlers.
//!
//! The handlers take `handler_time` for each event and handle one after another. Events that wait
//! are in one queue, which has the capacity of all channels of the original. When it is full, a
//! node without a snapshot blocks memberlist's message handler, and a node with a snapshot drops
//! events.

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
    belief::MemberId,
    swim::Includes,
    time::{NEVER, Nanos, Time},
    view::View,
};

/// Capacity of the channel from Serf to the agent, which calls the event handlers
/// (`agent.go: Create`).
const APPLICATION_CHANNEL: usize = 64;
/// Capacity of the channel of the internal-query handler, and of that of each coalescer.
const STAGE_CHANNEL: usize = 1024;

/// An event that is or will be handled.
#[derive(Clone, Debug)]
struct HandlerTask {
    /// One entry; for a member event of the coalescer, one for each of its members.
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
    /// The event that is being handled, then those that wait.
    tasks: VecDeque<HandlerTask>,
    /// When the first task ends; never, if there is none.
    done_at: Time,
}

impl Default for Pipeline {
    fn default() -> Self {
        Self::converged(0)
    }
}

impl Pipeline {
    /// The pipeline of a node of a converged cluster, whose handlers have handled the joins of
    /// `members` members.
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

/// How many events the channels hold in all. The snapshot's own channels do not count: it empties
/// them at once and drops events for which the next channel has no room.
fn channel_capacity(config: &Config) -> usize {
    let stages =
        1 + usize::from(member_periods(config).is_on()) + usize::from(user_periods(config).is_on());
    APPLICATION_CHANNEL + stages * STAGE_CHANNEL
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Passes a member event to its coalescer if that is on, else to the handlers.
    pub(super) fn dispatch_member_event(&mut self, kind: MemberEvent, member: MemberId) {
        let config = self.config;
        let periods = member_periods(config);
        if periods.is_on() {
            self.serf.pipeline.member_coalescer.handle(self.env.now, periods, kind, member);
        } else {
            self.submit_to_handlers(&[HandlerEvent::Member(kind, member)], None);
        }
    }

    /// Passes a user event to its coalescer if that is on and the event may be coalesced, else to
    /// the handlers.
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
            // It overtakes the events that the coalescer holds (serf S10).
            self.submit_to_handlers(&[HandlerEvent::User(ltime, body)], None);
        }
    }

    /// Passes an event to the handlers, which begin at once or after those that wait. `events` has
    /// one entry, or one for each member if it is a member event about several.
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

    /// Ends the handling of an event, and sends the response if it is a query that gets one.
    fn finish_handler(&mut self, events: &[HandlerEvent], respond_to: Option<ReceivedQuery>) {
        for &event in events {
            self.env.out.emit_serf(Event::HandlerFinished(event));
        }
        if let Some(query) = respond_to {
            self.respond(&query);
        }
    }

    /// Flushes the coalescers whose windows have ended, and moves on to the next event if the
    /// handlers are done with the first.
    pub(super) fn run_pipeline(&mut self) {
        let now = self.env.now;
        let mut delivered: SmallVec<[HandlerEvent; 4]> = SmallVec::new();
        if self.serf.pipeline.user_coalescer.deadline() <= now {
            self.serf.pipeline.user_coalescer.flush(|event| delivered.push(event));
        }
        if self.serf.pipeline.member_coalescer.deadline() <= now {
            self.serf.pipeline.member_coalescer.flush(|event| delivered.push(event));
        }
        // Members with the same type of event are in one event, which takes the handlers once.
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
        // Events that take the handlers no time are handled at once.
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

    /// Whether the queue is full and so blocks the message handler; never with a snapshot.
    pub(super) fn is_pipeline_full(&self) -> bool {
        let config = self.config;
        !config.snapshot && self.serf.pipeline.tasks.len() >= channel_capacity(config)
    }
}
