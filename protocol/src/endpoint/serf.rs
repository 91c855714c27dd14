//! A Serf node for a real network.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::{Duration, Instant},
};

use super::{
    Config, ConfigError, ConnectionId, Error, Key, MemberEvent, SerfStatus, Transmit,
    node::{CallEnv, Endpoint, Layer, START, timeout_nanos},
    store::{Effect, Effects},
};
use crate::{
    codec::Directory as _,
    intern::LiveIds,
    member::{AttributesId, MemberId},
    serf::{
        self, Agent, Event, ReceivedQuery, SavedSnapshot, SerfOutbox as _,
        event::Receipt,
        filter::Filter,
        members::Record,
        payloads::{Answer, MessageBody, MessageBodyId, QueryParam, Response},
    },
    swim::{Input, Node},
    time::Time,
    view::PlainView,
};

/// A member's tags.
pub type Tags = BTreeMap<String, String>;

/// A member of a Serf cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SerfMember {
    /// The member's name.
    pub name: String,
    /// The member's address.
    pub address: SocketAddr,
    /// The member's status in this node's view.
    pub status: SerfStatus,
    /// The member's tags.
    pub tags: Tags,
}

/// Identifies a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct QueryId(u64, u32);

/// The options of [`Serf::query`] (`QueryParam`). By default, all members receive the query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueryOptions {
    /// If not empty, only members with these names receive the query.
    pub nodes: Vec<String>,
    /// Only members whose tags match all of these regular expressions receive the query. An invalid
    /// expression matches no member.
    pub tags: Tags,
    /// Whether members acknowledge the query.
    pub request_ack: bool,
    /// How many other members relay each ack and response.
    pub relay_factor: u8,
    /// How long to collect responses. The default grows with the logarithm of the cluster size.
    pub timeout: Option<Duration>,
}

/// A received query, which [`Serf::respond`] answers.
#[derive(Debug, PartialEq, Eq)]
pub struct Query {
    /// The query's name.
    pub name: String,
    /// The query's payload.
    pub payload: Vec<u8>,
    /// The name of the querying member.
    pub source: String,
    /// The time by which to respond.
    pub deadline: Instant,
    id: QueryId,
    address: SocketAddr,
    relay_factor: u8,
}

/// An event from a [`Serf`] node.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SerfEvent {
    /// A member joined, left, failed, changed its tags or was reaped. The first event is the node's
    /// own join.
    Member(MemberEvent, SerfMember),
    /// A user event arrived. Each arrives once, including this node's own.
    User {
        /// The event's Lamport time.
        ltime: u64,
        /// The event's name.
        name: String,
        /// The event's payload.
        payload: Vec<u8>,
    },
    /// A query arrived whose filters match this node.
    Query(Query),
    /// A member acknowledged one of this node's queries.
    Ack {
        /// The query.
        query: QueryId,
        /// The member's name.
        from: String,
    },
    /// A member responded to one of this node's queries.
    Response {
        /// The query.
        query: QueryId,
        /// The member's name.
        from: String,
        /// The response.
        payload: Vec<u8>,
    },
    /// One of this node's queries reached its timeout.
    QueryFinished(QueryId),
    /// [`Serf::join`] has tried all addresses.
    JoinFinished {
        /// The number of addresses that answered.
        contacted: u32,
    },
    /// [`Serf::leave`] has finished, and the node can be dropped.
    LeaveFinished {
        /// Whether the leave was gossiped before [`Config::broadcast_timeout`].
        in_time: bool,
    },
    /// A cluster-wide key operation, such as `serf keys -install`, changed [`Serf::keys`].
    KeysChanged,
    /// Another node has this node's name and won the cluster's vote. Drop this node.
    Shutdown,
}

/// A node in a cluster of HashiCorp's [Serf](https://github.com/hashicorp/serf).
///
/// The [crate documentation](crate) describes how to drive a node, and `examples/agent.rs` is a
/// complete agent. Names in parentheses are those of the Go API.
///
/// ```
/// use std::time::Instant;
/// use wavetank_protocol::{Config, Serf, SerfEvent};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let now = Instant::now();
/// let mut config = Config::lan("web-1", "127.0.0.1:7946".parse()?);
/// config.tags.insert("role".into(), "web".into());
/// let mut serf = Serf::new(config, now)?;
///
/// serf.user_event(now, "deploy", b"v2")?;
/// let events: Vec<SerfEvent> = std::iter::from_fn(|| serf.poll_event()).collect();
/// assert!(matches!(&events[..], [SerfEvent::Member(..), SerfEvent::User { .. }]));
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Serf(Box<Endpoint<SerfLayer>>);

struct SerfLayer {
    serf: serf::Serf,
    config: serf::Config,
    max_departed: u32,
    /// The application's queries that have not finished.
    queries: BTreeSet<QueryId>,
}

type SerfAgent<'a, 'v> = Agent<'a, PlainView<'v>, Effects>;

impl Serf {
    /// Creates a node that knows only itself (`Create`).
    ///
    /// # Errors
    ///
    /// Fails if a setting is invalid.
    pub fn new(mut config: Config, now: Instant) -> Result<Self, ConfigError> {
        if !config.meta.is_empty() {
            let problem = "Serf stores its tags in the metadata; use `tags` instead";
            return Err(ConfigError::new("meta", problem));
        }
        let (memberlist, serf) = config.validate()?;
        let layer = SerfLayer {
            serf: serf::Serf::default(),
            config: serf,
            max_departed: config.max_departed,
            queries: BTreeSet::new(),
        };
        let tags = Vec::from_iter(std::mem::take(&mut config.tags));
        let meta = serf::tags::encode(&tags);
        let (mut endpoint, identity) =
            Endpoint::new(&config, (memberlist, Some(serf)), layer, meta, now)?;
        endpoint.register_tags(identity.attributes, tags);
        endpoint.call(|node, layer, env| {
            (*node, layer.serf) =
                serf::Serf::create(env, &serf, identity, START, SavedSnapshot::default());
        });
        endpoint.finish();
        Ok(Self(Box::new(endpoint)))
    }

    common_methods!(SerfEvent);

    /// Returns all members that have not been reaped, including this node, in arbitrary order
    /// (`Members`).
    pub fn members(&self) -> impl Iterator<Item = SerfMember> {
        self.0.store.out.serf_members.iter().map(|(member, id)| {
            let record = self.0.store.world.delegates.records.get(id);
            self.0.member(member, record.attributes, record.status)
        })
    }

    /// Returns the member with this name, unless it has been reaped.
    pub fn member(&self, name: &str) -> Option<SerfMember> {
        let (member, record) = self.record(name)?;
        Some(self.0.member(member, record.attributes, record.status))
    }

    /// Joins a cluster by syncing with each address in turn (`Join`). Replaces an unfinished join.
    /// Ends with [`SerfEvent::JoinFinished`].
    ///
    /// # Errors
    ///
    /// Fails if the node has begun to leave.
    pub fn join(&mut self, now: Instant, addresses: &[SocketAddr]) -> Result<(), Error> {
        if self.0.layer.serf.state() != serf::SerfState::Alive {
            return Err(Error::Leaving);
        }
        let ids: Vec<_> = addresses.iter().map(|&to| self.0.store.intern_address(to)).collect();
        self.call(now, |agent| agent.join(&ids))
    }

    /// Announces that this node is leaving (`Leave`). Keep driving the node until
    /// [`SerfEvent::LeaveFinished`].
    pub fn leave(&mut self, now: Instant) {
        let _ = self.call(now, |agent| agent.leave(0));
    }

    /// Marks a failed member as left on all nodes (`RemoveFailedNode`).
    ///
    /// # Errors
    ///
    /// Fails if the node does not know the name.
    pub fn force_leave(&mut self, now: Instant, name: &str) -> Result<(), Error> {
        let (member, _) = self.record(name).ok_or(Error::UnknownMember)?;
        self.call(now, |agent| agent.force_leave(member, false))
    }

    /// Like [`Self::force_leave`], but all nodes also reap the member (`RemoveFailedNodePrune`).
    ///
    /// # Errors
    ///
    /// Fails if the node does not know the name.
    pub fn force_leave_and_prune(&mut self, now: Instant, name: &str) -> Result<(), Error> {
        let (member, _) = self.record(name).ok_or(Error::UnknownMember)?;
        self.call(now, |agent| agent.force_leave(member, true))
    }

    /// Replaces this node's tags (`SetTags`).
    ///
    /// # Errors
    ///
    /// Fails if the encoded tags are longer than 512 bytes or do not fit in a packet.
    pub fn set_tags(&mut self, now: Instant, tags: &Tags) -> Result<(), Error> {
        let tags = Vec::from_iter(tags.clone());
        let attributes = self.0.own_attributes(serf::tags::encode(&tags))?;
        self.0.register_tags(attributes, tags);
        self.call(now, |agent| agent.set_tags(attributes))
    }

    /// Sends a user event to all members (`UserEvent`).
    ///
    /// # Errors
    ///
    /// Fails if the event exceeds [`Config::user_event_size_limit`].
    pub fn user_event(&mut self, now: Instant, name: &str, payload: &[u8]) -> Result<(), Error> {
        let body = self.0.intern_body(name, payload);
        self.call(now, |agent| _ = agent.user_event(body, false))
    }

    /// Like [`Self::user_event`], but Go agents may drop the event in favor of a later one with the
    /// same name.
    ///
    /// # Errors
    ///
    /// Fails if the event exceeds [`Config::user_event_size_limit`].
    pub fn coalescing_user_event(
        &mut self,
        now: Instant,
        name: &str,
        payload: &[u8],
    ) -> Result<(), Error> {
        let body = self.0.intern_body(name, payload);
        self.call(now, |agent| _ = agent.user_event(body, true))
    }

    /// Sends a query (`Query`). Its acks and responses arrive as events, followed by
    /// [`SerfEvent::QueryFinished`].
    ///
    /// # Errors
    ///
    /// Fails if the query exceeds [`Config::query_size_limit`], or if its name starts with
    /// `_serf_`.
    pub fn query(
        &mut self,
        now: Instant,
        name: &str,
        payload: &[u8],
        options: &QueryOptions,
    ) -> Result<QueryId, Error> {
        if name.starts_with("_serf_") {
            return Err(Error::ReservedName);
        }
        let nodes = (!options.nodes.is_empty()).then(|| Filter::Nodes(options.nodes.clone()));
        let tags = options.tags.iter().map(|(tag, expression)| Filter::tag(tag, expression));
        let params = QueryParam {
            body: self.0.intern_body(name, payload),
            filters: nodes.into_iter().chain(tags).collect(),
            ack: options.request_ack,
            relay_factor: options.relay_factor,
            timeout: options.timeout.map_or(0, timeout_nanos),
            answer: None,
            internal: None,
        };
        let params = self.0.store.world.delegates.payloads.add_query_param(params);
        let sent = self.call(now, |agent| agent.query(params))?;
        let (ltime, id) = sent.expect("only its size can stop a query");
        self.0.layer.queries.insert(QueryId(ltime, id));
        Ok(QueryId(ltime, id))
    }

    /// Responds to a query (`Query.Respond`).
    ///
    /// # Errors
    ///
    /// Fails if the response exceeds [`Config::query_response_size_limit`] or the deadline has
    /// passed.
    pub fn respond(&mut self, now: Instant, query: Query, payload: &[u8]) -> Result<(), Error> {
        let Query { name, source, deadline, id: QueryId(ltime, id), address, relay_factor, .. } =
            query;
        if now > deadline {
            return Err(Error::Expired);
        }
        self.0.codec.decoded_bytes += payload.len();
        let params = QueryParam {
            body: self.0.intern_body(&name, &[]),
            filters: Vec::new(),
            ack: false,
            relay_factor,
            timeout: 0,
            answer: Some(Answer { payload: payload.to_vec(), after: (0, 0) }),
            internal: None,
        };
        let store = &mut self.0.store;
        let query = ReceivedQuery {
            ltime,
            id,
            params: store.world.delegates.payloads.add_query_param(params),
            address: store.intern_address(address),
            source: store.member(&source).unwrap_or_default(),
            deadline: crate::NEVER,
        };
        self.call(now, |agent| _ = agent.respond(&query))
    }

    fn record(&self, name: &str) -> Option<(MemberId, Record)> {
        let store = &self.0.store;
        let member = *store.names.get(name)?;
        Some((member, store.world.delegates.records.get(store.out.serf_members.get(member)?)))
    }

    /// Makes an application call. Fails if Serf refuses to send something because of its size.
    fn call<R>(
        &mut self,
        now: Instant,
        call: impl FnOnce(&mut SerfAgent<'_, '_>) -> R,
    ) -> Result<R, Error> {
        self.0.set_time(now);
        let result = self.0.with_agent(call);
        let refusal = self.0.store.out.pending.iter().find_map(|effect| match *effect {
            Effect::Serf(Event::TooLarge { len, limit }) => {
                Some(Error::TooLarge { len: len as usize, limit: limit as usize })
            }
            _ => None,
        });
        self.0.finish();
        refusal.map_or(Ok(result), Err)
    }
}

impl Endpoint<SerfLayer> {
    fn with_agent<R>(&mut self, call: impl FnOnce(&mut SerfAgent<'_, '_>) -> R) -> R {
        self.call(|swim, SerfLayer { serf, config, .. }, env| {
            call(&mut Agent { swim, serf, config, env })
        })
    }

    /// Makes the node's own tags available to query filters.
    fn register_tags(&mut self, attributes: AttributesId, tags: serf::payloads::Tags) {
        let world = &mut self.store.world;
        world.delegates.payloads.replace_tags(world.interner.attributes(attributes).meta, tags);
    }

    fn intern_body(&mut self, name: &str, payload: &[u8]) -> MessageBodyId {
        self.codec.decoded_bytes += name.len() + payload.len();
        let payload = (!payload.is_empty()).then(|| payload.to_vec());
        self.store
            .world
            .delegates
            .payloads
            .intern_body(MessageBody { name: name.to_owned(), payload })
    }

    /// Returns the name and payload of a user event or query.
    fn body(&self, id: MessageBodyId) -> (String, Vec<u8>) {
        let MessageBody { name, payload } = self.store.world.delegates.payloads.body(id).clone();
        (name, payload.unwrap_or_default())
    }

    fn member(&self, member: MemberId, attributes: AttributesId, status: SerfStatus) -> SerfMember {
        let tags =
            serf::wire::tags::decode(self.codec.meta(member, attributes)).unwrap_or_default();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        SerfMember {
            name: self.store.name(member),
            address: self.address_in(attributes),
            status,
            tags: tags.iter().map(|(key, value)| (text(key), text(value))).collect(),
        }
    }
}

impl Layer for SerfLayer {
    type Event = SerfEvent;

    fn handle(&mut self, swim: &mut Node, env: CallEnv<'_, '_>, input: Input<'_>) {
        Agent { swim, serf: &mut self.serf, config: &self.config, env }.handle(input);
    }

    fn next_wake(&self) -> Time {
        self.serf.next_wake()
    }

    fn translate(endpoint: &mut Endpoint<Self>, effect: &Effect) -> Option<SerfEvent> {
        let Effect::Serf(event) = *effect else { return None };
        let payloads = &endpoint.store.world.delegates.payloads;
        Some(match event {
            Event::Member { kind, member, attributes, .. } => {
                let status = match kind {
                    MemberEvent::Join | MemberEvent::Update => SerfStatus::Alive,
                    MemberEvent::Leave => SerfStatus::Left,
                    MemberEvent::Failed => SerfStatus::Failed,
                    MemberEvent::Reap => SerfStatus::None,
                };
                SerfEvent::Member(kind, endpoint.member(member, attributes, status))
            }
            Event::User { ltime, body, .. } => {
                let (name, payload) = endpoint.body(body);
                SerfEvent::User { ltime, name, payload }
            }
            Event::Query {
                ltime, id, params, source, address, timeout, accepted: true, ..
            } => {
                let params = Some(payloads.query_param(params)).filter(|p| p.internal.is_none())?;
                let (name, payload) = endpoint.body(params.body);
                SerfEvent::Query(Query {
                    name,
                    payload,
                    source: endpoint.store.name(source),
                    deadline: endpoint.instant(endpoint.now + timeout),
                    id: QueryId(ltime, id),
                    address: endpoint.store.addresses[address.0],
                    relay_factor: params.relay_factor,
                })
            }
            Event::AckReceived { ltime, id, from, receipt: Receipt::InTime } => {
                let query = *endpoint.layer.queries.get(&QueryId(ltime, id))?;
                SerfEvent::Ack { query, from: endpoint.store.name(from) }
            }
            Event::ResponseReceived {
                ltime,
                id,
                from,
                response: Response::Answer(answer),
                receipt: Receipt::InTime,
            } => SerfEvent::Response {
                query: *endpoint.layer.queries.get(&QueryId(ltime, id))?,
                from: endpoint.store.name(from),
                payload: payloads.answer(answer).to_vec(),
            },
            Event::QueryClosed { ltime, id, .. } => {
                SerfEvent::QueryFinished(endpoint.layer.queries.take(&QueryId(ltime, id))?)
            }
            Event::Joined { successes } => SerfEvent::JoinFinished { contacted: successes },
            Event::LeaveReturned { in_time } => SerfEvent::LeaveFinished { in_time },
            Event::Keyring { new } => {
                endpoint.config.encryption = Some(new);
                SerfEvent::KeysChanged
            }
            Event::Shutdown => SerfEvent::Shutdown,
            _ => return None,
        })
    }

    fn collect(endpoint: &mut Endpoint<Self>, limit: u32, live: &mut LiveIds) {
        let max_departed = endpoint.layer.max_departed;
        endpoint.with_agent(|agent| agent.shed_load(limit, max_departed));
        endpoint.flush();
        endpoint.layer.serf.mark_live(&endpoint.store.out.members(), live);
    }
}
