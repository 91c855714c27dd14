//! Trace lines for Serf events.

use std::io::Write;

use wavetank_protocol::{
    belief::{Interner, MemberId},
    serf::{
        Event,
        event::{HandlerEvent, KeyringError, Receipt, ReceivedMessage},
        filter::Filter,
        payloads::{MessageBodyId, PayloadTable, QueryParamId},
    },
    swim::Via,
};

use super::TraceWriter;

impl<O: Write> TraceWriter<'_, O> {
    /// Writes the keys of an event of a Serf node.
    pub(super) fn serf_event(
        &mut self,
        interner: &Interner,
        payloads: &PayloadTable,
        event: &Event,
    ) -> &mut Self {
        match *event {
            Event::Status { member, old, new } => {
                self.about("status", interner, member).put("old", old.name()).put("new", new.name())
            }
            Event::Member { kind, member, forced, .. } => {
                self.about(kind.name(), interner, member).put("forced", forced)
            }
            Event::Flap { member } => self.about("flap", interner, member),
            Event::BadStateWhenLeave { member, status } => {
                self.about("bad state when leave", interner, member).put("old", status.name())
            }
            Event::Intent { member, leave, ltime, via, is_new } => self
                .about(if leave { "leave intent" } else { "join intent" }, interner, member)
                .put("ltime", ltime)
                .put("via", via_name(via))
                .put("news", is_new),
            Event::RefutingLeave { ltime } => self.with_ltime("refuting leave", ltime),
            Event::User { ltime, body, via } => {
                self.with_ltime("user event", ltime).body(payloads, body).put("via", via_name(via))
            }
            Event::OldEvent { ltime, current, body } => {
                self.with_ltime("old event", ltime).put("clock", current).body(payloads, body)
            }
            Event::IgnoredEvent { ltime, body } => {
                self.with_ltime("ignored event", ltime).body(payloads, body)
            }
            Event::Query { ltime, id, params, source, accepted, via, .. } => self
                .query("query", (ltime, id), payloads, params)
                .member("by", interner, source)
                .put("via", via_name(via))
                .put("accepted", accepted),
            Event::OldQuery { ltime, current, params } => self
                .with_ltime("old query", ltime)
                .put("clock", current)
                .body(payloads, payloads.query_param(params).body),
            Event::QuerySent { ltime, id, params, timeout, members } => self
                .query("asked", (ltime, id), payloads, params)
                .put("timeout_ns", timeout)
                .put("members", members)
                .put("ack", payloads.query_param(params).ack)
                .put("answers", payloads.query_param(params).answers_within().is_some())
                .put("answer_ns", payloads.query_param(params).answers_within().unwrap_or(0))
                .filters(&payloads.query_param(params).filters),
            Event::Responded { ltime, id, sent } => {
                self.with_query_id("responded", (ltime, id)).put("sent", sent)
            }
            Event::AckReceived { ltime, id, from, receipt } => {
                self.answer("ack", (ltime, id), interner, from, receipt)
            }
            Event::ResponseReceived { ltime, id, from, receipt, .. } => {
                self.answer("response", (ltime, id), interner, from, receipt)
            }
            Event::QueryClosed { ltime, id, acks, responses } => self
                .with_query_id("query closed", (ltime, id))
                .put("acks", acks)
                .put("responses", responses),
            Event::Relayed { to } => self.about("relayed", interner, to),
            Event::MessageReceived(message) => self.received(interner, payloads, message),
            Event::HandlerStarted(event) => self.handler_event("taken", interner, payloads, event),
            Event::HandlerFinished(event) => {
                self.handler_event("delivered", interner, payloads, event)
            }
            Event::QueueDepth { queue, depth } => self
                .what("queue depth")
                .put("queue", queue.name().to_lowercase())
                .put("depth", depth),
            Event::Pruned { queue, depth, dropped, limit } => self
                .what("queue pruned")
                .put("queue", queue.name().to_lowercase())
                .put("depth", depth)
                .put("dropped", dropped)
                .put("limit", limit),
            Event::Replaced { queue } => {
                self.what("broadcast replaced").put("queue", queue.name().to_lowercase())
            }
            Event::Reconnecting { member } => self.about("reconnecting", interner, member),
            Event::Rejoining { member } => self.about("rejoining", interner, member),
            Event::Rejoined { with: Some(member) } => self.about("rejoined", interner, member),
            Event::NameConflict { member, .. } => self.about("name conflict", interner, member),
            Event::ForceLeaveReturned { member, in_time } => {
                self.about("force-leave returned", interner, member).put("in_time", in_time)
            }
            Event::LeaveTimedOut { wait } => self.what("leave timed out").put("wait", wait.name()),
            Event::LeaveReturned { in_time } => self.what("leave returned").put("in_time", in_time),
            Event::TagsReturned { in_time } => {
                self.what("set-tags returned").put("in_time", in_time)
            }
            Event::Reconnected { success } => self.what("reconnected").put("success", success),
            Event::Joined { successes } => self.what("joined").put("successes", successes),
            Event::ConflictVote { responses, matching } => {
                self.what("vote").put("responses", responses).put("matching", matching)
            }
            Event::KeyQuery { operation, error } => {
                self.what("key query").put("step", operation.name());
                match error {
                    Some(error) => self.put("refused", keyring_error_name(error)),
                    None => self,
                }
            }
            Event::Keyring { new } => {
                self.what("keyring").put("primary", new.primary).keys(new.keys)
            }
            Event::KeyStepDone { step, members, responses, errors, remaining } => self
                .what("keys done")
                .put("step", step.name())
                .put("members", members)
                .put("responses", responses)
                .put("errors", errors)
                .put("left", remaining),
            Event::Coordinate { member, rtt, estimate } => self
                .about("coordinate", interner, member)
                .put("rtt_ns", rtt)
                .put("estimate_ns", estimate.max(0) as u64),
            Event::TooLarge { len, limit } => {
                self.what("too large").put("bytes", len).put("limit", limit)
            }
            Event::Rejoined { with: None } => self.what("rejoined nobody"),
            Event::ForgoingReconnect => self.what("forgoing reconnect"),
            Event::PipelineDropped => self.what("pipeline dropped"),
            Event::CoordinateRejected => self.what("coordinate rejected"),
            Event::Shutdown => self.what("shutdown"),
        }
    }

    fn received(
        &mut self,
        interner: &Interner,
        payloads: &PayloadTable,
        message: ReceivedMessage,
    ) -> &mut Self {
        let (kind, name) = match message {
            ReceivedMessage::Leave(member) => ("leave intent", interner.name(member)),
            ReceivedMessage::Join(member) => ("join intent", interner.name(member)),
            ReceivedMessage::User(body) => ("user event", &*payloads.body(body).name),
            ReceivedMessage::Query(params) => {
                ("query", &*payloads.body(payloads.query_param(params).body).name)
            }
        };
        self.what("heard").put("message", kind).put("name", name)
    }

    fn handler_event(
        &mut self,
        what: &str,
        interner: &Interner,
        payloads: &PayloadTable,
        event: HandlerEvent,
    ) -> &mut Self {
        match event {
            HandlerEvent::Member(kind, member) => {
                self.about(what, interner, member).put("event", kind.name())
            }
            HandlerEvent::User(ltime, body) => {
                self.with_ltime(what, ltime).put("event", "user").body(payloads, body)
            }
            HandlerEvent::Query(ltime, params) => self
                .with_ltime(what, ltime)
                .put("event", "query")
                .body(payloads, payloads.query_param(params).body),
        }
    }

    fn about(&mut self, what: &str, interner: &Interner, member: MemberId) -> &mut Self {
        self.what(what).member("about", interner, member)
    }

    fn with_ltime(&mut self, what: &str, ltime: u64) -> &mut Self {
        self.what(what).put("ltime", ltime)
    }

    fn with_query_id(&mut self, what: &str, (ltime, id): (u64, u32)) -> &mut Self {
        self.with_ltime(what, ltime).put("id", id)
    }

    fn body(&mut self, payloads: &PayloadTable, body: MessageBodyId) -> &mut Self {
        self.put("name", &*payloads.body(body).name).put("text", body.0)
    }

    fn query(
        &mut self,
        what: &str,
        query_id: (u64, u32),
        payloads: &PayloadTable,
        params: QueryParamId,
    ) -> &mut Self {
        self.with_query_id(what, query_id).body(payloads, payloads.query_param(params).body)
    }

    /// Writes the filters of a query.
    fn filters(&mut self, filters: &[Filter]) -> &mut Self {
        self.key("filters");
        self.line.push('[');
        for filter in filters {
            self.comma();
            self.line.push('{');
            match filter {
                Filter::Nodes(names) => self.put("nodes", names),
                // Only real agents send these, and their runs are not traced.
                Filter::Encoded(_) => self,
                Filter::Tag { tag, expression, .. } => {
                    self.put("tag", tag).put("matches", expression)
                }
            };
            self.line.push('}');
        }
        self.line.push(']');
        self
    }

    fn answer(
        &mut self,
        what: &str,
        query_id: (u64, u32),
        interner: &Interner,
        from: MemberId,
        receipt: Receipt,
    ) -> &mut Self {
        self.with_query_id(what, query_id).member("by", interner, from);
        let receipt = match receipt {
            Receipt::InTime => "in time",
            Receipt::Late => "late",
            Receipt::Duplicate => "duplicate",
        };
        self.put("receipt", receipt)
    }

    /// Writes the indices of the keys in a keyring, which is a bit set.
    fn keys(&mut self, keyring: u64) -> &mut Self {
        let keys: Vec<u32> = (0..u64::BITS).filter(|key| keyring >> key & 1 == 1).collect();
        self.put("keys", keys)
    }
}

const fn keyring_error_name(error: KeyringError) -> &'static str {
    match error {
        KeyringError::NoKeyring => "no keyring",
        KeyringError::UnknownKey => "unknown key",
        KeyringError::PrimaryKey => "primary key",
    }
}

fn via_name(via: Via) -> &'static str {
    match via {
        Via::Own => "own",
        Via::Packet => "gossip",
        Via::PushPull => "push/pull",
    }
}
