//! Sending, receiving and answering queries, and collecting their responses (`serf/query.go`,
//! `serf/serf.go: Query, handleQuery, handleQueryResponse`, `serf/event.go: Query.Respond`; serf
//! 5).

use rustc_hash::FxHashSet;

use super::{
    Agent, Event, RngPurpose, SerfOutbox,
    event::{HandlerEvent, QueueName, Receipt},
    lamport::LTime,
    payloads::{InternalQuery, QueryParamId, Response, SerfMessage},
    ring::RingInsertion,
};
use crate::{
    formulas,
    member::{AddressId, MemberId},
    queue::Notify,
    rng::Rng,
    swim::{Includes, Via},
    time::{Nanos, Time},
    view::View,
};

/// The first protocol version that supports queries.
const MIN_QUERY_VERSION: u8 = 4;

/// How a node uses the responses to its query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum QueryPurpose {
    /// Pass the responses to the application.
    Application,
    /// Count the members that completed this key operation.
    Keys(InternalQuery),
    /// Count the votes in a conflict over the node's own name.
    Vote,
}

/// A node's own query, for which it collects acks and responses (`QueryResponse`).
#[derive(Clone, Debug)]
pub(super) struct OpenQuery {
    pub(super) ltime: LTime,
    pub(super) id: u32,
    /// When the query closes.
    pub(super) deadline: Time,
    /// Number of alive or suspect members in memberlist's view when the query was sent.
    pub(super) members: u32,
    pub(super) purpose: QueryPurpose,
    /// The members whose acks arrived in time.
    acks: FxHashSet<MemberId>,
    /// The members whose responses arrived in time.
    responses: FxHashSet<MemberId>,
    /// Number of responses that report an error or, in a vote, confirm this node's address.
    pub(super) errors_or_votes: u32,
}

impl OpenQuery {
    pub(super) fn response_count(&self) -> u32 {
        self.responses.len() as u32
    }

    /// Returns the members that have sent an ack or a response, in arbitrary order.
    pub(super) fn senders(&self) -> impl Iterator<Item = MemberId> {
        self.acks.iter().chain(&self.responses).copied()
    }
}

/// A query that a node has received and may respond to.
#[derive(Clone, Copy, Debug)]
pub struct ReceivedQuery {
    /// The query's Lamport time.
    pub ltime: LTime,
    /// The query's random ID.
    pub id: u32,
    /// The query's parameters, which include the application's answer.
    pub params: QueryParamId,
    /// The querying node's address.
    pub address: AddressId,
    /// The querying node.
    pub source: MemberId,
    /// The deadline for sending the application's response.
    pub deadline: Time,
}

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Sends a query (`Query`) and returns its Lamport time and random ID. Returns `None` if the
    /// query is too large or the protocol version does not support queries.
    pub fn query(&mut self, params: QueryParamId) -> Option<(LTime, u32)> {
        let sent = self.send_query(params, QueryPurpose::Application);
        self.end_application_call();
        sent
    }

    /// Sends a query whose responses are used for `purpose`.
    pub(super) fn send_query(
        &mut self,
        params: QueryParamId,
        purpose: QueryPurpose,
    ) -> Option<(LTime, u32)> {
        let config = self.config;
        if config.serf_protocol_version < MIN_QUERY_VERSION {
            return None;
        }
        let members = self.swim.alive_or_suspect();
        let timeout = match self.env.world.delegates.part().payloads.query_param(params).timeout {
            0 => self.default_timeout(members),
            timeout => timeout,
        };
        let mut rng = self.serf.rng(self.env.world.rng_keys, RngPurpose::QueryId);
        let id = (rng.word() >> 33) as u32;
        self.serf.store_rng(RngPurpose::QueryId, &rng);
        let ltime = self.serf.clocks.query.time();
        let source = self.serf.me;
        let address = self.own_address();
        let message = SerfMessage::Query { ltime, id, params, address, source, timeout };
        let len = self.message_len(message);
        let limit = config.query_size_limit;
        if len > limit {
            self.env.out.emit_serf(Event::TooLarge { len, limit });
            return None;
        }
        let query = OpenQuery {
            ltime,
            id,
            deadline: self.env.now + timeout,
            members,
            purpose,
            acks: FxHashSet::default(),
            responses: FxHashSet::default(),
            errors_or_votes: 0,
        };
        self.serf.open_queries.push(query);
        self.env.out.emit_serf(Event::QuerySent { ltime, id, params, timeout, members });
        self.handle_query(message, Via::Own);

        let message_id = self.add_message(message);
        self.queue_broadcast(QueueName::Query, message_id, Notify::None);
        Some((ltime, id))
    }

    pub(super) fn own_address(&self) -> AddressId {
        self.env.world.interner.attributes(self.swim.identity().attributes).address
    }

    /// Handles a query. Returns whether it is new and must be rebroadcast, regardless of its
    /// filters (`handleQuery`; serf 5.2).
    pub(super) fn handle_query(&mut self, message: SerfMessage, via: Via) -> bool {
        let SerfMessage::Query { ltime, id, params, address, source, timeout } = message else {
            return false;
        };
        let size = self.config.query_buffer;
        self.serf.clocks.query.witness(ltime);
        if ltime < self.serf.query_min_time {
            return false;
        }
        let current = self.serf.clocks.query.time();
        match self.serf.queries.insert(size, current, ltime, id) {
            RingInsertion::Duplicate => return false,
            RingInsertion::TooOld => {
                self.env.out.emit_serf(Event::OldQuery { ltime, current, params });
                return false;
            }
            RingInsertion::New => {}
        }
        let world = &mut *self.env.world;
        let param = world.delegates.part().payloads.query_param(params);
        let (ack, internal, has_answer) = (param.ack, param.internal, param.answer.is_some());
        let name = world.interner.name(self.serf.me);
        let meta = world.interner.attributes(self.swim.identity().attributes).meta;
        let accepted = world.delegates.part_mut().payloads.accepts(params, name, meta);
        let event = Event::Query { ltime, id, params, source, address, timeout, accepted, via };
        self.env.out.emit_serf(event);
        if !accepted {
            return true;
        }
        let deadline = self.env.now + timeout;
        let query = ReceivedQuery { ltime, id, params, address, source, deadline };
        if ack {
            self.send_response(&query, Response::Ack);
        }
        if let Some(snapshotter) = &mut self.serf.snapshotter {
            snapshotter.process_query(self.env.now, ltime);
        }
        if let Some(internal) = internal {
            self.answer_internal_query(&query, internal);
        } else {
            self.submit_to_handlers(
                &[HandlerEvent::Query(ltime, params)],
                has_answer.then_some(query),
            );
        }
        true
    }

    /// Returns how long the application takes to answer a query, in addition to `handler_time`.
    pub(super) fn answer_time(&mut self, params: QueryParamId) -> Nanos {
        let param = self.env.world.delegates.part().payloads.query_param(params);
        let Some(answer) = &param.answer else { return 0 };
        let (least, most) = answer.after;
        if least == most {
            return least;
        }
        let mut rng = self.serf.rng(self.env.world.rng_keys, RngPurpose::AnswerTime);
        let time = least + rng.below_u64(most - least + 1);
        self.serf.store_rng(RngPurpose::AnswerTime, &rng);
        time
    }

    /// Sends the application's response, unless it is too large or too late (`Query.Respond`; serf
    /// 5.5). Returns whether it was sent.
    pub fn respond(&mut self, to: &ReceivedQuery) -> bool {
        let payloads = &mut self.env.world.delegates.part_mut().payloads;
        let answer = payloads.query_param(to.params).answer.as_ref();
        let response = payloads.intern_answer(answer.map_or(Vec::new(), |a| a.payload.clone()));
        let sent = self.env.now <= to.deadline && self.send_response(to, response);
        self.env.out.emit_serf(Event::Responded { ltime: to.ltime, id: to.id, sent });
        sent
    }

    /// Sends an ack or a response directly to the querying node, and copies through relays. Returns
    /// `false` if it is too large.
    pub(super) fn send_response(&mut self, to: &ReceivedQuery, response: Response) -> bool {
        let from = self.serf.me;
        let message = SerfMessage::Response { ltime: to.ltime, id: to.id, from, response };
        let len = self.message_len(message);
        let limit = self.config.query_response_size_limit;
        if response != Response::Ack && len > limit {
            self.env.out.emit_serf(Event::TooLarge { len, limit });
            return false;
        }
        let message_id = self.add_message(message);
        self.with_swim(None, |node, env| node.send_to(env, to.address, message_id));
        let factor = self.env.world.delegates.part().payloads.query_param(to.params).relay_factor;
        self.relay_response(factor, to.address, to.source, message_id);
        true
    }

    /// Handles an ack or a response on the querying node, which accepts one of each per member
    /// (`handleQueryResponse`; serf 5.7).
    pub(super) fn handle_query_response(&mut self, message: SerfMessage) {
        let SerfMessage::Response { ltime, id, from, response } = message else { return };
        let now = self.env.now;
        // Serf keeps only the latest query for each Lamport time.
        let found = self.serf.open_queries.iter().rposition(|query| query.ltime == ltime);
        let query = found.map(|i| &mut self.serf.open_queries[i]);
        let ack = response == Response::Ack;
        let receipt = match query {
            Some(query) if query.id == id && now <= query.deadline => {
                let received = if ack { &mut query.acks } else { &mut query.responses };
                if received.insert(from) { Receipt::InTime } else { Receipt::Duplicate }
            }
            _ => Receipt::Late,
        };
        self.env.out.emit_serf(if ack {
            Event::AckReceived { ltime, id, from, receipt }
        } else {
            Event::ResponseReceived { ltime, id, from, response, receipt }
        });
        if let (Receipt::InTime, false, Some(i)) = (receipt, ack, found) {
            self.count_response(i, response);
        }
    }

    /// Closes the node's own queries that have reached their deadline.
    pub(super) fn expire_queries(&mut self) {
        while let Some(i) = self.serf.open_queries.iter().position(|q| q.deadline <= self.env.now) {
            self.close_query(i);
        }
    }

    /// Closes one of the node's own queries.
    fn close_query(&mut self, i: usize) {
        let query = self.serf.open_queries.remove(i);
        let (ltime, id) = (query.ltime, query.id);
        let (acks, responses) = (query.acks.len() as u32, query.response_count());
        self.env.out.emit_serf(Event::QueryClosed { ltime, id, acks, responses });
        self.finish_query(&query);
    }

    /// Returns the default query timeout (`DefaultQueryTimeout`). It increases by one step each
    /// time the member count reaches a power of ten (serf 5.3).
    fn default_timeout(&self, members: u32) -> Nanos {
        let limit = formulas::retransmit_limit(self.config.query_timeout_mult, members);
        self.env.config.gossip_interval * u64::from(limit)
    }
}
