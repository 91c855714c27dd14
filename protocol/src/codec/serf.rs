//! Translates Serf's messages and its push/pull state.

use super::{
    Codec, Directory, LocalNode, Tables, decode_address, decode_member, encode_address,
    encode_member,
};
use crate::{
    config::Config,
    member::{Attributes, Interner, MemberId},
    order::MemberOrder,
    serf::{
        self, LocalState, Status,
        filter::Filter,
        members::Record,
        payloads::{
            InternalQuery, KnownMember, MessageBody, MessageBodyId, QueryParam, Response,
            SerfMessage,
        },
        ring::{RingBuffer, RingEntry},
        wire::{self, FLAG_ACK},
    },
    time::HOUR,
    view::PlainTable,
    wire::{Bytes, seal::aes::Key},
};

/// The maximum length of a Serf message, in bytes. The longest user event has 9 KiB.
const MAX_MESSAGE_BYTES: usize = 16 << 10;
/// The maximum number of filters in a query.
const MAX_FILTERS: usize = 32;
/// The maximum number of user events that are read from a push/pull state.
const MAX_STATE_EVENTS: usize = 4096;
/// The maximum number of keys in the response to `_serf_list-keys`, so that it fits in 1,024 bytes.
const MAX_LISTED_KEYS: usize = 16;
/// The number of internal queries whose responses can be decoded.
const MAX_INTERNAL_QUERIES: usize = 64;

impl Codec {
    /// Returns the ID of a received Serf message, or `None` if Serf ignores it.
    pub(super) fn decode_serf(
        &mut self,
        directory: &mut dyn Directory,
        config: &Config,
        bytes: &[u8],
    ) -> Option<u32> {
        if let Some(&id) = self.message_ids.get(bytes) {
            return Some(id);
        }
        let bytes = Some(bytes).filter(|bytes| bytes.len() <= MAX_MESSAGE_BYTES)?;
        let message = match wire::Message::decode(bytes).ok()? {
            wire::Message::Leave(wire::Leave { ltime, node, prune }) => {
                SerfMessage::Leave { ltime, member: decode_member(directory, &node)?, prune }
            }
            wire::Message::Join(wire::Join { ltime, node }) => {
                SerfMessage::Join { ltime, member: decode_member(directory, &node)? }
            }
            wire::Message::UserEvent(wire::UserEvent { ltime, name, payload, coalesce }) => {
                SerfMessage::Event {
                    ltime,
                    body: decode_body(directory, &name, &payload),
                    coalesce,
                }
            }
            wire::Message::Query(query) => self.decode_query(directory, config, &query)?,
            wire::Message::QueryResponse(response) => self.decode_response(directory, &response)?,
            // Serf relays only responses.
            wire::Message::Relay(wire::Relay { header, inner })
                if inner.first() == Some(&(wire::MessageType::QueryResponse as u8)) =>
            {
                let port = header.address.port.try_into().ok()?;
                let to = directory.address(decode_address(&header.address.ip, port)?)?;
                let member = decode_member(directory, &header.name).unwrap_or_default();
                SerfMessage::Relay {
                    to,
                    member,
                    inner: self.decode_serf(directory, config, &inner)?,
                }
            }
            _ => return None,
        };
        let Tables { interner, serf, .. } = directory.tables();
        let id = serf.payloads.add(interner, message, bytes.len() as u32);
        self.remember_message(id, bytes);
        Some(id)
    }

    fn decode_query(
        &mut self,
        directory: &mut dyn Directory,
        config: &Config,
        query: &wire::Query<'_>,
    ) -> Option<SerfMessage> {
        let filters = Some(query.filters.as_deref().unwrap_or_default());
        let filters = filters.filter(|filters| filters.len() <= MAX_FILTERS)?;
        let address = directory.address(decode_address(&query.address, query.port)?)?;
        // Releases before v0.9.0 do not send the name, which is only used for logging.
        let source = decode_member(directory, &query.source_node).unwrap_or_default();
        // Serf acknowledges an internal query that it cannot answer, as it does a ping.
        let internal = query
            .name
            .starts_with(b"_serf_")
            .then(|| self.decode_internal(directory, config, query).unwrap_or(InternalQuery::Ping));
        let params = QueryParam {
            body: decode_body(directory, &query.name, &query.payload),
            filters: filters.iter().map(|filter| Filter::Encoded(filter.to_vec())).collect(),
            ack: query.flags & FLAG_ACK != 0,
            relay_factor: query.relay_factor,
            timeout: 0,
            answer: self.answer.clone(),
            internal,
        };
        let params = directory.tables().serf.payloads.add_query_param(params);
        let timeout = query.timeout.clamp(0, 24 * HOUR as i64) as u64;
        Some(SerfMessage::Query {
            ltime: query.ltime,
            id: query.id,
            params,
            address,
            source,
            timeout,
        })
    }

    fn decode_internal(
        &mut self,
        directory: &mut dyn Directory,
        config: &Config,
        query: &wire::Query<'_>,
    ) -> Option<InternalQuery> {
        let payload = query.payload.as_deref().unwrap_or_default();
        let is_named = |internal: InternalQuery| *query.name == *internal.name().as_bytes();
        if is_named(InternalQuery::Conflict(MemberId(0))) {
            return decode_member(directory, payload).map(InternalQuery::Conflict);
        }
        if is_named(InternalQuery::ListKeys) {
            return Some(InternalQuery::ListKeys);
        }
        let operations =
            [InternalQuery::InstallKey, InternalQuery::UseKey, InternalQuery::RemoveKey];
        let operation = operations.into_iter().find(|operation| is_named(operation(0)))?;
        let wire::Message::KeyRequest(request) = wire::Message::decode(payload).ok()? else {
            return None;
        };
        self.key_number(Key::new(&request.key?).ok()?, config).map(operation)
    }

    fn decode_response(
        &self,
        directory: &mut dyn Directory,
        response: &wire::QueryResponse<'_>,
    ) -> Option<SerfMessage> {
        let wire::QueryResponse { ltime, id, flags, .. } = *response;
        let payload = response.payload.as_deref().unwrap_or_default();
        let from = decode_member(directory, &response.from)?;
        let is_internal = self.internal_queries.contains(&(ltime, id));
        let response = match is_internal.then(|| wire::Message::decode(payload)) {
            _ if flags & FLAG_ACK != 0 => Response::Ack,
            Some(Ok(wire::Message::KeyResponse(key))) => {
                Response::Key { success: key.result, lists_keys: key.keys.is_some() }
            }
            Some(Ok(wire::Message::ConflictResponse(vote))) => {
                Response::Conflict(vote.and_then(|vote| {
                    let member = decode_member(directory, &vote.name)?;
                    let address = directory.address(decode_address(&vote.address, vote.port)?)?;
                    // A vote is only compared by address.
                    let attributes = Attributes { address, meta: 0, meta_len: 0, protocol: 0 };
                    let attributes = directory.tables().interner.intern_attributes(attributes);
                    Some(KnownMember { member, attributes })
                }))
            }
            _ => directory.tables().serf.payloads.intern_answer(payload.to_vec()),
        };
        Some(SerfMessage::Response { ltime, id, from, response })
    }

    /// Returns the bytes of a user message. A received message is passed on unchanged (serf 12.5).
    pub(super) fn encode_user(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        id: u32,
    ) -> Option<Vec<u8>> {
        if let Some(bytes) = self.messages.get(&id) {
            return Some(bytes.to_vec());
        }
        let (mut out, compat) = (Vec::new(), local.config.compat);
        let message = directory.tables().serf.payloads.message(id);
        match message {
            SerfMessage::Foreign => return None,
            SerfMessage::Leave { ltime, member, prune } => {
                wire::Leave { ltime, node: encode_member(directory, member), prune }
                    .encode(&mut out);
            }
            SerfMessage::Join { ltime, member } => {
                wire::Join { ltime, node: encode_member(directory, member) }.encode(&mut out);
            }
            SerfMessage::Event { ltime, body, coalesce } => {
                let wire::BufferedEvent { name, payload } = encode_body(&directory.tables(), body);
                wire::UserEvent { ltime, name, payload, coalesce }.encode(&mut out);
            }
            SerfMessage::Query { .. } => {
                self.encode_query(directory, message)?.encode(compat, &mut out);
            }
            SerfMessage::Response { ltime, id, from, response } => {
                let flags = if response == Response::Ack { FLAG_ACK } else { 0 };
                let payload = self.encode_response(directory, local, response).map(Into::into);
                let from = encode_member(directory, from);
                wire::QueryResponse { ltime, id, from, flags, payload }.encode(&mut out);
                return Some(out);
            }
            SerfMessage::Relay { to, member, inner } => {
                let (ip, port) = encode_address(directory, to)?;
                let address = wire::UdpAddress { ip, port: port.into(), ..Default::default() };
                let header = wire::RelayHeader { address, name: encode_member(directory, member) };
                let inner = self.encode_user(directory, local, inner)?.into();
                wire::Relay { header, inner }.encode(compat, &mut out);
                return Some(out);
            }
        }
        // A gossiped message comes back, and must then keep its ID.
        self.remember_message(id, &out);
        Some(out)
    }

    fn encode_query(
        &mut self,
        directory: &mut dyn Directory,
        query: SerfMessage,
    ) -> Option<wire::Query<'static>> {
        let SerfMessage::Query { ltime, id, params, address, source, timeout } = query else {
            return None;
        };
        let params = directory.tables().serf.payloads.query_param(params).clone();
        let wire::BufferedEvent { name, payload } = encode_body(&directory.tables(), params.body);
        let key_request = |key: &[u8]| {
            let mut bytes = Vec::new();
            wire::KeyRequest { key: Some(key.into()) }.encode(&mut bytes);
            Some(bytes.into())
        };
        let payload = match params.internal {
            None | Some(InternalQuery::Ping) => payload,
            Some(InternalQuery::Conflict(member)) => Some(encode_member(directory, member)),
            Some(InternalQuery::ListKeys) => key_request(&[]),
            Some(
                InternalQuery::InstallKey(key)
                | InternalQuery::UseKey(key)
                | InternalQuery::RemoveKey(key),
            ) => key_request(self.keys.get(usize::from(key))?.as_bytes()),
        };
        if params.internal.is_some() {
            self.internal_queries.truncate(MAX_INTERNAL_QUERIES - 1);
            self.internal_queries.push_front((ltime, id));
        }
        let (address, port) = encode_address(directory, address)?;
        Some(wire::Query {
            ltime,
            id,
            address,
            port,
            source_node: encode_member(directory, source),
            filters: Some(params.filters.iter().map(|filter| filter.encode().into()).collect()),
            flags: if params.ack { FLAG_ACK } else { 0 },
            relay_factor: params.relay_factor,
            timeout: timeout as i64,
            name,
            payload,
        })
    }

    /// Returns the payload of a response, or `None` for an ack.
    fn encode_response(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        response: Response,
    ) -> Option<Vec<u8>> {
        let (mut out, config) = (Vec::new(), local.config);
        match response {
            Response::Ack => return None,
            Response::Answer(id) => out.extend(directory.tables().serf.payloads.answer(id)),
            Response::Key { success, lists_keys } => {
                let keyring = self.keyring(config).filter(|_| lists_keys);
                let keys =
                    keyring.into_iter().flat_map(|ring| ring.installed().take(MAX_LISTED_KEYS));
                let keys: Vec<crate::wire::Text<'_>> =
                    keys.map(|key| key.to_base64().into_bytes().into()).collect();
                let message = match (success, config.encryption) {
                    (true, _) => "",
                    (false, None) => "encryption is not enabled",
                    (false, Some(_)) => "key is primary, or not installed",
                };
                let primary_key = keys.first().cloned().unwrap_or_default();
                let (message, keys) = (message.as_bytes().into(), lists_keys.then_some(keys));
                wire::KeyResponse { result: success, message, keys, primary_key }.encode(&mut out);
            }
            Response::Conflict(known) => {
                let vote = known.and_then(|KnownMember { member, attributes }| {
                    let name = encode_member(directory, member);
                    let (address, port, ..) =
                        self.encode_alive(directory, local, (member, attributes))?;
                    let status = Status::Alive as i64;
                    Some(wire::Member { name, address, port, status, ..wire::Member::default() })
                });
                wire::Message::ConflictResponse(vote).encode(config.compat, &mut out);
            }
        }
        Some(out)
    }
}

/// Interns the name and payload of a user event or query. An empty payload equals a missing one.
fn decode_body(directory: &mut dyn Directory, name: &[u8], payload: &Bytes<'_>) -> MessageBodyId {
    let payload = payload.as_deref().filter(|payload| !payload.is_empty()).map(<[u8]>::to_vec);
    let body = MessageBody { name: String::from_utf8_lossy(name).into_owned(), payload };
    directory.tables().serf.payloads.intern_body(body)
}

fn encode_body(tables: &Tables<'_>, body: MessageBodyId) -> wire::BufferedEvent<'static> {
    let MessageBody { name, payload } = tables.serf.payloads.body(body).clone();
    wire::BufferedEvent { name: name.into_bytes().into(), payload: payload.map(Into::into) }
}

/// Adds a received push/pull state and returns its ID, or `None` if it is malformed.
pub(super) fn decode_state(directory: &mut dyn Directory, bytes: &[u8]) -> Option<u32> {
    let wire::Message::PushPull(state) = wire::Message::decode(bytes).ok()? else { return None };
    let left = state.left_members.iter().filter_map(|name| decode_member(directory, name));
    let mut left: Vec<MemberId> = left.collect();
    left.sort_unstable();
    left.dedup();
    let mut table = PlainTable::default();
    for (name, ltime) in &state.status_ltimes {
        let Some(member) = decode_member(directory, name) else { continue };
        let status = if left.binary_search(&member).is_ok() { Status::Left } else { Status::Alive };
        let record = Record { ltime: *ltime, attributes: Interner::NO_ATTRIBUTES, status };
        table.set(member, directory.tables().serf.records.intern(record, None));
    }
    let events =
        (0..).zip(&state.events).filter_map(|(slot, events)| Some((slot, events.as_ref()?)));
    let events = events.flat_map(|(slot, at)| at.events.iter().map(move |e| (slot, at.ltime, e)));
    let is_small = |event: &wire::BufferedEvent<'_>| {
        event.name.len() + event.payload.as_ref().map_or(0, |p| p.len()) <= MAX_MESSAGE_BYTES
    };
    let entries = events.filter(|(.., event)| is_small(event)).take(MAX_STATE_EVENTS).map(
        |(slot, ltime, event)| RingEntry {
            slot,
            ltime,
            item: decode_body(directory, &event.name, &event.payload),
        },
    );
    let events = RingBuffer::from_entries(entries.collect());
    let tables = directory.tables();
    let members = Some(tables.serf_lists.import(table, MemberOrder::default()));
    let clocks = [state.ltime, state.event_ltime, state.query_ltime];
    Some(tables.serf.add_state(LocalState { clocks, members, left, events }))
}

/// Encodes the push/pull state with the given ID.
pub(super) fn encode_state(tables: &Tables<'_>, config: &serf::Config, id: u32) -> Vec<u8> {
    let LocalState { clocks: [ltime, event_ltime, query_ltime], members, left, events } =
        tables.serf.state(id);
    let name = |member| tables.interner.name(member).as_bytes().into();
    let records = members.map(|list| tables.serf_lists.export(list)).unwrap_or_default();
    let status_ltime = |(member, record)| (name(member), tables.serf.records.get(record).ltime);
    let mut slots = vec![None; config.event_buffer as usize];
    for entries in events.entries().chunk_by(|a, b| a.slot == b.slot) {
        let events = entries.iter().map(|entry| encode_body(tables, entry.item)).collect();
        if let Some(slot) = slots.get_mut(entries[0].slot as usize) {
            *slot = Some(wire::EventsAtTime { ltime: entries[0].ltime, events });
        }
    }
    let state = wire::State {
        ltime: *ltime,
        status_ltimes: records.into_iter().map(status_ltime).collect(),
        left_members: left.iter().copied().map(name).collect(),
        event_ltime: *event_ltime,
        events: slots,
        query_ltime: *query_ltime,
    };
    let mut out = Vec::new();
    state.encode(&mut out);
    out
}
