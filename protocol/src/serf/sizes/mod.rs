//! Encoded and compressed sizes of Serf's messages.

mod packets;
mod states;
#[cfg(test)]
mod tests;

use super::{
    Agent, SerfOutbox, Shared,
    payloads::{InternalQuery, MessageBodyId, PayloadTable, Response, SerfMessage},
    wire::{self, FLAG_ACK, StateLen, len},
};
use crate::{
    config::{Compat, Config},
    member::PORT,
    sizes::{Contents, SharedDelegateData},
    swim::Includes,
    view::View,
};

use states::SerfStates;

impl SharedDelegateData for Shared {
    type Messages = Self;
    type StateLen = StateLen;
    type MeasuredStates = SerfStates;

    #[inline]
    fn messages(&self) -> &Self {
        self
    }

    #[inline]
    fn state_len(len: &StateLen) -> u32 {
        len.bytes()
    }

    fn state_lzw_len(
        contents: Contents<'_, Self>,
        measured: &mut SerfStates,
        n: u32,
        records_len: u64,
        len: &StateLen,
    ) -> Option<u32> {
        Some(measured.lzw_len(contents, n, records_len, len))
    }
}

/// Length of a key in bytes, as for AES-256.
const KEY_LEN: usize = 32;
/// Placeholder for a Base64-encoded key.
const KEY_BASE64: &[u8] = &[b'='; 44];
/// Placeholder for the error message of a rejected key operation. Serf's messages are 35 to 45
/// bytes long.
const REFUSAL: &[u8] = &[b'?'; 40];

impl<V: View, O: SerfOutbox> Agent<'_, V, O> {
    /// Adds a message to the payload table and returns its ID.
    pub(super) fn add_message(&mut self, message: SerfMessage) -> u32 {
        let len = self.message_len(message);
        let world = &mut *self.env.world;
        world.delegates.part_mut().payloads.add(&mut world.interner, message, len)
    }

    /// Returns the encoded length of a message, in bytes.
    pub(super) fn message_len(&self, message: SerfMessage) -> u32 {
        let (world, mut out) = (&*self.env.world, Vec::new());
        let contents = Contents { interner: &world.interner, delegates: world.delegates.part() };
        let response_limit = self.config.query_response_size_limit;
        encode(contents, self.env.config, response_limit, message, &mut out);
        out.len() as u32
    }
}

/// Appends an encoded message. Fields for which only the length is known are filled with zeros or
/// placeholders.
fn encode(
    contents: Contents<'_, Shared>,
    config: &Config,
    response_limit: u32,
    message: SerfMessage,
    out: &mut Vec<u8>,
) {
    let (interner, payloads) = (contents.interner, &contents.delegates.payloads);
    let name = |member| interner.name(member).as_bytes().into();
    match message {
        SerfMessage::Foreign => {}
        SerfMessage::Leave { ltime, member, prune } => {
            wire::Leave { ltime, node: name(member), prune }.encode(out);
        }
        SerfMessage::Join { ltime, member } => wire::Join { ltime, node: name(member) }.encode(out),
        SerfMessage::Event { ltime, body, coalesce } => {
            packets::event(payloads.body(body), ltime, coalesce, out);
        }
        SerfMessage::Query { ltime, id, params, source, timeout, .. } => {
            let params = payloads.query_param(params);
            let payload = match params.internal {
                None | Some(InternalQuery::Ping) => payloads.body(params.body).payload.clone(),
                Some(InternalQuery::Conflict(member)) => Some(interner.name(member).into()),
                Some(InternalQuery::ListKeys) => Some(key_request(0)),
                Some(
                    InternalQuery::InstallKey(_)
                    | InternalQuery::UseKey(_)
                    | InternalQuery::RemoveKey(_),
                ) => Some(key_request(KEY_LEN)),
            };
            let (payload, header) = (payload.as_deref(), (ltime, id, timeout as i64));
            packets::query(contents, params, payload, header, source, config.compat, out);
        }
        SerfMessage::Response { ltime, id, from, response } => {
            let flags = if response == Response::Ack { FLAG_ACK } else { 0 };
            let payload =
                response_payload(contents, config, response_limit, response).map(Into::into);
            wire::QueryResponse { ltime, id, from: name(from), flags, payload }.encode(out);
        }
        SerfMessage::Relay { member, inner, .. } => {
            let inner = vec![0; interner.user_message_len(inner) as usize];
            packets::relay(contents.node_info(member), inner, config.compat, out);
        }
    }
}

/// Returns the query payload for a key operation with a key of `len` bytes.
fn key_request(len: usize) -> Vec<u8> {
    let mut out = Vec::new();
    wire::KeyRequest { key: Some(vec![0; len].into()) }.encode(&mut out);
    out
}

/// Returns the payload of a response, or `None` for an ack.
fn response_payload(
    contents: Contents<'_, Shared>,
    config: &Config,
    response_limit: u32,
    response: Response,
) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    match response {
        Response::Ack => return None,
        Response::Answer(id) => out.extend(contents.delegates.payloads.answer(id)),
        Response::Conflict(None) => {
            wire::Message::ConflictResponse(None).encode(Compat::Head, &mut out);
        }
        Response::Conflict(Some(known)) => {
            let node = contents.node_info(known.member);
            let address = node.address();
            let member = wire::Member {
                name: node.name.as_bytes().into(),
                address: address.bytes(),
                port: PORT,
                ..wire::Member::default()
            };
            member.encode(Compat::Head, &mut out);
            // The tags replace the trailing nil byte. They are the metadata without its first byte.
            let meta_len = contents.interner.attributes(known.attributes).meta_len;
            out.resize(out.len() - 1 + usize::from(meta_len.max(2) - 1), 0);
        }
        Response::Key { success, lists_keys } => {
            let keyring = config.encryption.filter(|_| lists_keys);
            let installed = keyring.map_or(0, |keyring| keyring.keys.count_ones());
            let message: &[u8] = if success { &[] } else { REFUSAL };
            let primary_key: &[u8] = if lists_keys { KEY_BASE64 } else { &[] };
            let mut encode_with = |keys: u32| {
                out.clear();
                let (message, primary_key) = (message.into(), primary_key.into());
                let keys = Some(vec![KEY_BASE64.into(); keys as usize]);
                wire::KeyResponse { result: success, message, keys, primary_key }.encode(&mut out);
                out.len() as u32
            };
            // Include as many keys as fit in a response. Serf tries at most one key per 25 bytes
            // (`minEncodedKeyLength`). Reserve 60 bytes for the response's other fields.
            let most = installed.min(response_limit / 25);
            let fits = |keys: &u32| encode_with(*keys) + 60 <= response_limit;
            let keys = (1..=most).rev().find(fits).unwrap_or(installed.min(1));
            encode_with(keys);
        }
    }
    Some(out)
}

/// Returns the name and payload lengths of a user event or query.
pub(super) fn body_lens(payloads: &PayloadTable, body: MessageBodyId) -> (u32, Option<u32>) {
    let body = payloads.body(body);
    (body.name.len() as u32, body.payload.as_ref().map(|p| p.len() as u32))
}

/// Returns the encoded length of a user event in a push/pull state.
pub(super) fn slot_event_len(payloads: &PayloadTable, body: MessageBodyId) -> u32 {
    let (name, payload) = body_lens(payloads, body);
    len::slot_event(name, payload)
}
