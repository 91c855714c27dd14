//! The contents of Serf's messages. All simulated nodes share one table of them, and packets carry
//! their numbers.
//!
//! A message has the same number here as memberlist's user message around it
//! ([`Interner::add_user_message`]). A node that rebroadcasts exactly the bytes that it received
//! sends the same number again.

use rustc_hash::FxHashMap;

use super::{filter::Filter, lamport::LTime};
use crate::{
    belief::{AddressId, AttributesId, Interner, MemberId},
    time::Nanos,
};

/// Id of a [`MessageBody`]. It and a Lamport time identify a user event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MessageBodyId(pub u32);

/// Id of a [`QueryParam`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct QueryParamId(pub u32);

/// The name and payload of a user event or query.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MessageBody {
    /// Its name.
    pub name: String,
    /// Its payload; absent: nil on the wire.
    pub payload: Option<Vec<u8>>,
}

/// The parameters of a query (`serf/query.go: QueryParam`), and how the members answer it.
#[derive(Clone, Debug)]
pub struct QueryParam {
    /// Name and payload.
    pub body: MessageBodyId,
    /// The filters, all of which must accept a member; that of names is the first.
    pub filters: Vec<Filter>,
    /// `RequestAck`.
    pub ack: bool,
    /// `RelayFactor`.
    pub relay_factor: u8,
    /// `Timeout`; 0: the default (serf 5.3).
    pub timeout: Nanos,
    /// How the application of each member answers; absent: it does not.
    pub answer: Option<Answer>,
    /// Which internal query it is, if it is one.
    pub internal: Option<InternalQuery>,
}

/// How an application answers a query.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// Payload of the response.
    pub payload: Vec<u8>,
    /// Least and greatest time until the answer; it is drawn uniformly between them.
    pub after: (Nanos, Nanos),
}

/// A query that Serf itself answers; its name begins with `_serf_` (`serf/internal_query.go`;
/// serf 5.8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InternalQuery {
    /// `_serf_ping`.
    Ping,
    /// `_serf_conflict`: asks for the address of this name.
    Conflict(MemberId),
    /// `_serf_install-key`, by the key's index among the scenario's keys (0 to 63).
    InstallKey(u8),
    /// `_serf_use-key`.
    UseKey(u8),
    /// `_serf_remove-key`.
    RemoveKey(u8),
    /// `_serf_list-keys`.
    ListKeys,
}

/// What a response says, as far as the asker evaluates it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    /// Only that the member has received the query.
    Ack,
    /// An application's answer.
    Answer {
        /// Length of its payload.
        len: u32,
    },
    /// The result of a key operation.
    Key {
        /// Whether it succeeded (`Result`).
        success: bool,
        /// Whether the response lists keys.
        lists_keys: bool,
    },
    /// A vote about a name: the voter's record of it, if it has one.
    Conflict(Option<KnownMember>),
}

/// A voter's record of a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownMember {
    /// The name.
    pub member: MemberId,
    /// Its address, metadata and protocol version.
    pub attributes: AttributesId,
}

/// A message of Serf's, which memberlist carries as a user message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SerfMessage {
    /// Not one of Serf's.
    Foreign,
    /// `messageLeaveType`.
    Leave {
        /// Lamport time.
        ltime: LTime,
        /// Who leaves.
        member: MemberId,
        /// Whether the receivers erase the member.
        prune: bool,
    },
    /// `messageJoinType`.
    Join {
        /// Lamport time.
        ltime: LTime,
        /// Who has joined.
        member: MemberId,
    },
    /// `messageUserEventType`.
    Event {
        /// Lamport time.
        ltime: LTime,
        /// Name and payload.
        body: MessageBodyId,
        /// Whether receivers may coalesce it (`CC`).
        coalesce: bool,
    },
    /// `messageQueryType`.
    Query {
        /// Lamport time.
        ltime: LTime,
        /// Random number of the query.
        id: u32,
        /// Its parameters.
        params: QueryParamId,
        /// The asker's address.
        address: AddressId,
        /// The asker.
        source: MemberId,
        /// How long the asker collects responses.
        timeout: Nanos,
    },
    /// `messageQueryResponseType`: an ack or a response.
    Response {
        /// Lamport time of the query.
        ltime: LTime,
        /// Random number of the query.
        id: u32,
        /// Who responds.
        from: MemberId,
        /// The response.
        response: Response,
    },
    /// `messageRelayType`: a message to be forwarded.
    Relay {
        /// The address of the asker, to which it is forwarded.
        to: AddressId,
        /// The asker.
        member: MemberId,
        /// The number of the message inside.
        inner: u32,
    },
}

/// The contents of all messages, with names, payloads, parameters of queries, and tags.
#[derive(Debug, Default)]
pub struct PayloadTable {
    contents: Vec<SerfMessage>,
    bodies: Vec<MessageBody>,
    body_index: FxHashMap<MessageBody, MessageBodyId>,
    query_params: Vec<QueryParam>,
    /// Tags by the id of their encoded form, which is metadata.
    tags: FxHashMap<u32, Tags>,
    /// The id and length of the encoded form of tags in a `map_order` (see [`Self::intern_tags`]).
    metas: FxHashMap<(Tags, u8), (u32, u16)>,
}

/// Tags of a member, ascending by key.
pub type Tags = Vec<(String, String)>;

impl PayloadTable {
    /// The content of a message.
    #[inline]
    pub fn message(&self, message_id: u32) -> SerfMessage {
        self.contents.get(message_id as usize).copied().unwrap_or(SerfMessage::Foreign)
    }

    /// Adds a message, whose encoded form has `len` bytes, and returns its number.
    pub fn add(&mut self, interner: &mut Interner, content: SerfMessage, len: u32) -> u32 {
        let message_id = interner.add_user_message(len);
        if self.contents.len() <= message_id as usize {
            self.contents.resize(message_id as usize + 1, SerfMessage::Foreign);
        }
        self.contents[message_id as usize] = content;
        message_id
    }

    /// The id of a name with its payload.
    pub fn intern_body(&mut self, body: MessageBody) -> MessageBodyId {
        let next = MessageBodyId(self.bodies.len() as u32);
        let id = *self.body_index.entry(body.clone()).or_insert(next);
        if id == next {
            self.bodies.push(body);
        }
        id
    }

    /// Number of different names with payloads.
    pub fn body_count(&self) -> u32 {
        self.bodies.len() as u32
    }

    /// The name and payload of an id.
    pub fn body(&self, id: MessageBodyId) -> &MessageBody {
        &self.bodies[id.0 as usize]
    }

    /// Adds the parameters of a query and returns their id.
    pub fn add_query_param(&mut self, params: QueryParam) -> QueryParamId {
        self.query_params.push(params);
        QueryParamId(self.query_params.len() as u32 - 1)
    }

    /// The parameters of an id.
    pub fn query_param(&self, id: QueryParamId) -> &QueryParam {
        &self.query_params[id.0 as usize]
    }

    /// The parameters of the query with this Lamport time and random number, if it was sent.
    pub fn find_query(&self, ltime: LTime, id: u32) -> Option<QueryParamId> {
        self.contents.iter().rev().find_map(|content| match *content {
            SerfMessage::Query { ltime: query_ltime, id: query_id, params, .. }
                if (query_ltime, query_id) == (ltime, id) =>
            {
                Some(params)
            }
            _ => None,
        })
    }

    /// Encodes tags as metadata and returns the id and length of that. Different values of
    /// `map_order` stand for encodings of the same tags in different orders (serf 8).
    pub fn intern_tags(
        &mut self,
        interner: &mut Interner,
        tags: Tags,
        map_order: u8,
    ) -> (u32, u16) {
        if let Some(&known) = self.metas.get(&(tags.clone(), map_order)) {
            return known;
        }
        let len = super::tags::encoded_len(&tags) as u16;
        let meta = interner.new_meta(len);
        self.tags.insert(meta, tags.clone());
        self.metas.insert((tags, map_order), (meta, len));
        (meta, len)
    }

    /// Makes metadata of a length, with one tag whose value is new, and returns their id.
    pub fn new_filler_meta(&mut self, interner: &mut Interner, len: u16) -> u32 {
        let meta = interner.new_meta(len);
        if len > 0 {
            let tags = super::tags::filler(len.into(), &meta.to_string());
            self.tags.insert(meta, tags.clone());
            self.metas.insert((tags, 0), (meta, len));
        }
        meta
    }

    /// The tags in metadata of this id; none if it is not Serf's.
    pub fn tags(&self, meta: u32) -> &[(String, String)] {
        self.tags.get(&meta).map_or(&[], Vec::as_slice)
    }
}
