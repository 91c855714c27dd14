//! The contents of Serf's messages. All simulated nodes share one table, and packets carry only
//! message IDs.
//!
//! A Serf message has the same ID as the memberlist user message that wraps it
//! ([`Interner::add_user_message`]). A rebroadcast contains exactly the received bytes, so it
//! reuses the ID.

use rustc_hash::FxHashMap;

use super::{
    filter::{Filter, retain_accepted},
    lamport::LTime,
};
use crate::{
    intern::{IdSet, InternTable, LiveIds, Slab},
    member::{AddressId, AttributesId, Interner, MemberId},
    time::Nanos,
};

/// The number of filter results above which they are all discarded.
const MAX_FILTER_RESULTS: usize = 1 << 18;

/// The ID of a [`MessageBody`]. Together with a Lamport time, it identifies a user event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MessageBodyId(pub u32);

/// The ID of a [`QueryParam`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct QueryParamId(pub u32);

/// The ID of the payload of an application's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnswerId(u32);

/// The name and payload of a user event or query.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MessageBody {
    /// The event or query name.
    pub name: String,
    /// The payload. `None` is nil on the wire.
    pub payload: Option<Vec<u8>>,
}

/// The parameters of a query (`serf/query.go: QueryParam`), and how the members answer it.
#[derive(Clone, Debug)]
pub struct QueryParam {
    /// Name and payload.
    pub body: MessageBodyId,
    /// The filters, all of which must accept a member. The node name filter comes first.
    pub filters: Vec<Filter>,
    /// `RequestAck`: whether members acknowledge the query.
    pub ack: bool,
    /// `RelayFactor`: how many members relay each ack and response.
    pub relay_factor: u8,
    /// `Timeout`: how long to collect responses. 0 uses the default (serf 5.3).
    pub timeout: Nanos,
    /// How each member's application answers, or `None` if it does not.
    pub answer: Option<Answer>,
    /// The type of internal query, or `None` for an application query.
    pub internal: Option<InternalQuery>,
}

impl QueryParam {
    /// Returns the longest time that an application takes to answer, or `None` if none does.
    pub fn answers_within(&self) -> Option<Nanos> {
        self.answer.as_ref().filter(|_| self.internal.is_none()).map(|answer| answer.after.1)
    }
}

/// How an application answers a query.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// Payload of the response.
    pub payload: Vec<u8>,
    /// Minimum and maximum response delay. The delay is drawn uniformly from this range.
    pub after: (Nanos, Nanos),
}

/// A query that Serf itself answers; its name begins with `_serf_` (`serf/internal_query.go`;
/// serf 5.8).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InternalQuery {
    /// `_serf_ping`.
    Ping,
    /// `_serf_conflict`: requests the address of the named member.
    Conflict(MemberId),
    /// `_serf_install-key`, with the key's index in the scenario (0 to 63).
    InstallKey(u8),
    /// `_serf_use-key`.
    UseKey(u8),
    /// `_serf_remove-key`.
    RemoveKey(u8),
    /// `_serf_list-keys`.
    ListKeys,
}

/// The parts of a response that the querying node uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    /// An acknowledgment that the member received the query.
    Ack,
    /// An application's answer.
    Answer(AnswerId),
    /// The result of a key operation.
    Key {
        /// Whether it succeeded (`Result`).
        success: bool,
        /// Whether the response lists keys.
        lists_keys: bool,
    },
    /// A vote in a name conflict: the voter's record for the name, if any.
    Conflict(Option<KnownMember>),
}

/// A voter's record for a contested name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownMember {
    /// The member with that name.
    pub member: MemberId,
    /// The member's address, metadata and protocol version.
    pub attributes: AttributesId,
}

/// A Serf message, which memberlist carries as a user message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SerfMessage {
    /// A user message that does not belong to Serf.
    Foreign,
    /// `messageLeaveType`.
    Leave {
        /// Lamport time.
        ltime: LTime,
        /// The leaving member.
        member: MemberId,
        /// Whether the receivers erase the member.
        prune: bool,
    },
    /// `messageJoinType`.
    Join {
        /// Lamport time.
        ltime: LTime,
        /// The member that joined.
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
        /// The query's random ID.
        id: u32,
        /// The query's parameters.
        params: QueryParamId,
        /// The querying node's address.
        address: AddressId,
        /// The querying node.
        source: MemberId,
        /// How long the querying node collects responses.
        timeout: Nanos,
    },
    /// `messageQueryResponseType`: an ack or a response.
    Response {
        /// Lamport time of the query.
        ltime: LTime,
        /// The query's random ID.
        id: u32,
        /// The responding member.
        from: MemberId,
        /// The response.
        response: Response,
    },
    /// `messageRelayType`: a message to be forwarded.
    Relay {
        /// The address to forward the message to.
        to: AddressId,
        /// The querying node, which is the final recipient.
        member: MemberId,
        /// The ID of the wrapped message.
        inner: u32,
    },
}

/// The contents of all messages, including names, payloads, query parameters and tags.
#[derive(Debug, Default)]
pub struct PayloadTable {
    contents: Vec<SerfMessage>,
    bodies: InternTable<MessageBody>,
    query_params: Slab<QueryParam>,
    answers: InternTable<Vec<u8>>,
    /// Tags and their `map_order`, by the ID of the metadata that encodes them.
    tags: FxHashMap<u32, (Tags, u8)>,
    /// The metadata ID and length for each set of tags and `map_order` (see [`Self::intern_tags`]).
    metas: FxHashMap<(Tags, u8), (u32, u16)>,
    /// Whether the tag filters of a received query accept the metadata with an ID.
    filter_results: FxHashMap<(QueryParamId, u32), bool>,
}

/// A member's tags, sorted by key.
pub type Tags = Vec<(String, String)>;

impl PayloadTable {
    /// Returns the content of a message.
    #[inline]
    pub fn message(&self, message_id: u32) -> SerfMessage {
        self.contents.get(message_id as usize).copied().unwrap_or(SerfMessage::Foreign)
    }

    /// Adds a message that is `len` bytes long when encoded, and returns its ID.
    pub fn add(&mut self, interner: &mut Interner, content: SerfMessage, len: u32) -> u32 {
        let message_id = interner.add_user_message(len);
        if self.contents.len() <= message_id as usize {
            self.contents.resize(message_id as usize + 1, SerfMessage::Foreign);
        }
        self.contents[message_id as usize] = content;
        message_id
    }

    /// Interns a name and payload, and returns their ID.
    pub fn intern_body(&mut self, body: MessageBody) -> MessageBodyId {
        MessageBodyId(self.bodies.intern(body))
    }

    /// Returns the number of distinct message bodies.
    pub fn body_count(&self) -> u32 {
        self.bodies.id_bound()
    }

    /// Returns the name and payload with the given ID.
    pub fn body(&self, id: MessageBodyId) -> &MessageBody {
        &self.bodies[id.0]
    }

    /// Adds query parameters and returns their ID.
    pub fn add_query_param(&mut self, params: QueryParam) -> QueryParamId {
        QueryParamId(self.query_params.add(params))
    }

    /// Returns the query parameters with the given ID.
    pub fn query_param(&self, id: QueryParamId) -> &QueryParam {
        &self.query_params[id.0]
    }

    /// Returns whether a query's filters accept the member with this name and metadata.
    ///
    /// The first call for a received query evaluates its tag filters for all known tags, so that
    /// the other nodes do not compile them again.
    pub fn accepts(&mut self, id: QueryParamId, name: &str, meta: u32) -> bool {
        let (tags, mut has_received_tags) = (self.tags(meta), false);
        for filter in &self.query_params[id.0].filters {
            if filter.received_tag().is_some() {
                has_received_tags = true;
            } else if !filter.accepts(name, tags) {
                return false;
            }
        }
        if has_received_tags && !self.filter_results.contains_key(&(id, meta)) {
            self.evaluate_received_tags(id, meta);
        }
        !has_received_tags || self.filter_results[&(id, meta)]
    }

    /// Stores the results of a query's received tag filters for `meta` and for all known tags.
    fn evaluate_received_tags(&mut self, id: QueryParamId, meta: u32) {
        let mut results = std::mem::take(&mut self.filter_results);
        if results.len() > MAX_FILTER_RESULTS {
            results.clear();
        }
        // The results do not depend on the order of the keys.
        let all = self.tags.keys().copied().chain([meta]);
        let new = all.filter(|&meta| !results.contains_key(&(id, meta)));
        let mut candidates: Vec<_> = new.map(|meta| ((id, meta), self.tags(meta))).collect();
        results.extend(candidates.iter().map(|&(key, _)| (key, false)));
        for filter in self.query_params[id.0].filters.iter().filter_map(Filter::received_tag) {
            retain_accepted(&filter, &mut candidates);
        }
        results.extend(candidates.iter().map(|&(key, _)| (key, true)));
        self.filter_results = results;
    }

    /// Interns the payload of an answer, and returns the response that carries it.
    pub fn intern_answer(&mut self, payload: Vec<u8>) -> Response {
        Response::Answer(AnswerId(self.answers.intern(payload)))
    }

    /// Returns the payload of an answer.
    pub fn answer(&self, id: AnswerId) -> &[u8] {
        &self.answers[id.0]
    }

    /// Returns the parameters of the query with the given Lamport time and ID, if it was sent.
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

    /// Encodes tags as metadata and returns the metadata's ID and length. Each `map_order` value
    /// represents a different encoding order of the same tags (serf 8).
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
        self.tags.insert(meta, (tags.clone(), map_order));
        self.metas.insert((tags, map_order), (meta, len));
        (meta, len)
    }

    /// Creates metadata of `len` bytes that contains one tag with a new value, and returns its ID.
    pub fn new_filler_meta(&mut self, interner: &mut Interner, len: u16) -> u32 {
        let meta = interner.new_meta(len);
        if len > 0 {
            let tags = super::tags::filler(len.into(), &meta.to_string());
            self.tags.insert(meta, (tags.clone(), 0));
            self.metas.insert((tags, 0), (meta, len));
        }
        meta
    }

    /// Returns the tags in the given metadata, or an empty slice if it is not Serf metadata.
    pub fn tags(&self, meta: u32) -> &[(String, String)] {
        self.tags.get(&meta).map_or(&[], |(tags, _)| tags)
    }

    /// Returns the encoded form of the given metadata, with the tags in its own order.
    pub fn encode_tags(&self, meta: u32) -> Vec<u8> {
        let (mut tags, map_order) = self.tags.get(&meta).cloned().unwrap_or_default();
        tags.rotate_left(map_order.into());
        super::tags::encode(&tags)
    }

    /// Forgets all tags except those of one metadata ID, which are set to `tags`.
    pub fn replace_tags(&mut self, meta: u32, tags: Tags) {
        self.tags = FxHashMap::from_iter([(meta, (tags, 0))]);
        self.filter_results.clear();
    }

    /// Frees the contents that no live message refers to, and marks the IDs in the live messages.
    /// Responses and relay messages are never queued, so they are never live.
    pub(super) fn retain(&mut self, live: &mut LiveIds) {
        for (id, message) in (0..).zip(&mut self.contents) {
            if !live.messages.contains(id) {
                *message = SerfMessage::Foreign;
            }
            match *message {
                SerfMessage::Leave { member, .. } | SerfMessage::Join { member, .. } => {
                    live.members.insert(member.0);
                }
                SerfMessage::Event { body, .. } => live.bodies.insert(body.0),
                SerfMessage::Query { params, address, source, .. } => {
                    live.query_params.insert(params.0);
                    live.addresses.insert(address.0);
                    live.members.insert(source.0);
                    let params = &self.query_params[params.0];
                    live.bodies.insert(params.body.0);
                    if let Some(InternalQuery::Conflict(member)) = params.internal {
                        live.members.insert(member.0);
                    }
                }
                SerfMessage::Foreign | SerfMessage::Response { .. } | SerfMessage::Relay { .. } => {
                }
            }
        }
        self.bodies.retain(&live.bodies);
        self.query_params.retain(&live.query_params);
        self.filter_results.clear();
        self.answers.retain(&IdSet::default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a table in which each metadata ID below `count` has itself as its `id` tag.
    fn table(count: u32) -> PayloadTable {
        let tags = |meta: u32| (meta, (vec![("id".to_owned(), meta.to_string())], 0));
        PayloadTable { tags: (0..count).map(tags).collect(), ..PayloadTable::default() }
    }

    fn receive(table: &mut PayloadTable, filters: &[Filter]) -> QueryParamId {
        table.add_query_param(QueryParam {
            body: MessageBodyId(0),
            filters: filters.iter().map(|filter| Filter::Encoded(filter.encode())).collect(),
            ack: false,
            relay_factor: 0,
            timeout: 0,
            answer: None,
            internal: None,
        })
    }

    #[test]
    fn received_filters_are_evaluated_once_for_all_nodes() {
        let mut table = table(30);
        let names = Filter::Nodes(vec!["a".into()]);
        let id = receive(&mut table, &[names, Filter::tag("id", "^1"), Filter::tag("id", "2$")]);
        assert!(!table.accepts(id, "a", 0));
        // Another evaluation would find no tags, and reject every node.
        table.tags.clear();
        assert_eq!((0..40).filter(|&meta| table.accepts(id, "a", meta)).collect::<Vec<_>>(), [12]);
        assert!(!table.accepts(id, "b", 12));
        table.replace_tags(12, Vec::new());
        assert!(!table.accepts(id, "a", 12));
    }

    #[test]
    fn filter_results_are_bounded() {
        let mut table = table(1000);
        for _ in 0..MAX_FILTER_RESULTS / 1000 + 5 {
            let id = receive(&mut table, &[Filter::tag("role", "^$")]);
            assert!(table.accepts(id, "a", 7));
            assert!(table.filter_results.len() <= MAX_FILTER_RESULTS + 1000);
        }
    }
}
