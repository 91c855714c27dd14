//! Reconstructs the Serf agent log lines that the comparisons use.

use wavetank_protocol::{
    Nanos, Time,
    member::{MemberId, Status},
    serf::{
        self,
        event::MemberEvent,
        payloads::{PayloadTable, QueryParamId},
    },
    swim::{self, Via},
};
use wavetank_sim_core::{
    Slot,
    watch::{self, EventContext, SerfStep, Watch},
};

/// A log line used to time a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLine {
    /// `EventMemberJoin`.
    Joined(MemberId),
    /// `EventMemberLeave`.
    Left(MemberId),
    /// `EventMemberFailed`.
    Failed(MemberId),
    /// `messageLeaveType`, in a packet.
    LeaveHeard(MemberId),
    /// `messageUserEventType`, or the sender's own log line. Contains the event number.
    EventHeard(usize),
    /// `messageQueryType`, or the sender's own log line. Contains the query number.
    QueryHeard(usize),
    /// An ack printed by the querying client. Contains the query number.
    Ack(usize),
    /// A response printed by the querying client. Contains the query number.
    Response(usize),
    /// `requesting serf shutdown`: a leave is done.
    LeaveReturned,
    /// `Suspect ... has failed, no acks received`, if the member was not suspect before.
    Suspects(MemberId),
}

/// The log lines from all agents, and the timeline events.
#[derive(Debug, Default)]
pub struct Logs {
    /// The time, ID and slots of each timeline event.
    pub begins: Vec<(Time, String, Vec<Slot>)>,
    /// The time, agent index and content of each log line.
    pub lines: Vec<(Time, usize, LogLine)>,
    /// The random id of each query, with its number in the schedule.
    queries: Vec<(u32, usize)>,
}

/// The number at the end of a name such as `event-3`.
fn number(name: &str) -> usize {
    name.rsplit('-').next().and_then(|n| n.parse().ok()).unwrap_or(usize::MAX)
}

fn query_number(payloads: &PayloadTable, params: QueryParamId) -> usize {
    number(&payloads.body(payloads.query_param(params).body).name)
}

impl Watch for Logs {
    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Swim(event) => {
                let &swim::Event::StateChanged { member, new, via, .. } = event else { return };
                if via == Via::Own && context.interner.state(new).status == Status::Suspect {
                    self.lines.push((context.now, context.slot.index(), LogLine::Suspects(member)));
                }
            }
            watch::Event::Serf(step) => self.on_serf(context, step),
            watch::Event::Script { entry: event, slots, .. } => {
                self.begins.push((context.now, event.to_owned(), slots.to_vec()));
            }
            _ => {}
        }
    }
}

impl Logs {
    fn on_serf(&mut self, context: EventContext<'_>, step: SerfStep<'_>) {
        let (SerfStep::Event(event), payloads) = (step, context.payloads) else { return };
        let asked = |id: u32, queries: &[(u32, usize)]| {
            queries.iter().rfind(|q| q.0 == id).map_or(usize::MAX, |q| q.1)
        };
        let log = match *event {
            serf::Event::Member { kind: MemberEvent::Join, member, .. } => LogLine::Joined(member),
            serf::Event::Member { kind: MemberEvent::Leave, member, .. } => LogLine::Left(member),
            serf::Event::Member { kind: MemberEvent::Failed, member, .. } => {
                LogLine::Failed(member)
            }
            serf::Event::Intent { member, leave: true, via: Via::Packet, .. } => {
                LogLine::LeaveHeard(member)
            }
            serf::Event::User { body, .. } => {
                LogLine::EventHeard(number(&payloads.body(body).name))
            }
            serf::Event::QuerySent { id, params, .. } => {
                self.queries.push((id, query_number(payloads, params)));
                return;
            }
            serf::Event::Query { params, .. } => {
                LogLine::QueryHeard(query_number(payloads, params))
            }
            serf::Event::AckReceived { id, .. } => LogLine::Ack(asked(id, &self.queries)),
            serf::Event::ResponseReceived { id, .. } => LogLine::Response(asked(id, &self.queries)),
            serf::Event::LeaveReturned { .. } => LogLine::LeaveReturned,
            _ => return,
        };
        self.lines.push((context.now, context.slot.index(), log));
    }
}

impl Logs {
    /// Returns the time and slots of a timeline event's first occurrence.
    pub fn begin(&self, id: &str) -> Option<(Time, &[Slot])> {
        self.begins.iter().find(|b| b.1 == id).map(|b| (b.0, b.2.as_slice()))
    }

    /// Returns the time until each agent first logged a line, in milliseconds, up to `patience`.
    pub fn first_times(
        &self,
        who: &[usize],
        since: Time,
        patience: u64,
        log: LogLine,
    ) -> Vec<Option<f64>> {
        let first = |who: &usize| {
            let line = self.lines.iter().find(|l| l.0 >= since && l.1 == *who && l.2 == log)?;
            Some(ms(line.0 - since)).filter(|ms| *ms <= patience as f64)
        };
        who.iter().map(first).collect()
    }

    /// Returns the time until the last of `expected` lines was logged, or `None` if any is missing.
    pub fn last(&self, since: Time, log: LogLine, expected: usize) -> Option<f64> {
        let times: Vec<Time> = self.lines.iter().filter(|l| l.2 == log).map(|l| l.0).collect();
        times.last().filter(|_| times.len() == expected).map(|&t| ms(t - since))
    }
}

fn ms(span: Nanos) -> f64 {
    span as f64 / 1e6
}
