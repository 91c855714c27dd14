//! Shapes of packets that contain Serf messages, and sample packets for each shape.
//!
//! A packet's compressed length is estimated from sample packets with the same shape
//! (`crate::sizes::packets`). A shape records the number of intents and the width and range of
//! their Lamport times. It also records the exact contents of up to two user events and two
//! queries, because a burst repeats the same few messages. Beyond two, it records only the count,
//! and samples are drawn from all contents sent so far. Acks and responses are sent in their own
//! packets and use a length instead of a shape.

use crate::{
    config::Compat,
    member::{MemberId, PORT},
    rng::{CounterRng, Rng},
    serf::{
        Shared,
        filter::Filter,
        payloads::{MessageBody, MessageBodyId, QueryParam, QueryParamId, Response, SerfMessage},
        wire as serf,
    },
    sizes::{
        Contents, MessageData, ShapeCounts,
        content::{self, NodeInfo},
    },
    wire::MessageType,
};

/// Maximum number of user events, and of queries, whose exact contents are part of a shape.
const MAX_EXACT_BODIES: usize = 2;

const CLASS_ACK: u8 = 0;
const CLASS_RELAY: u8 = 4;

/// The user events or the queries in a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Bodies {
    /// Number of messages.
    count: u8,
    /// The sorted content IDs, if there are at most [`MAX_EXACT_BODIES`]. Otherwise the first
    /// element is the number of contents sent so far, rounded down to a power of two.
    ids: [u32; MAX_EXACT_BODIES],
    /// The [`ltime_width`] of the highest Lamport time.
    ltime_width: u8,
}

impl Bodies {
    fn add(&mut self, id: u32, ltime: u64) {
        self.ltime_width = self.ltime_width.max(ltime_width(ltime));
        match self.count {
            0 => self.ids[0] = id,
            1 => self.ids = [self.ids[0].min(id), self.ids[0].max(id)],
            _ => self.ids[1] = self.ids[1].max(id),
        }
        self.count = self.count.saturating_add(1);
    }

    /// Must be called after the last [`Self::add`].
    fn finish(&mut self) {
        if usize::from(self.count) > MAX_EXACT_BODIES {
            // IDs are consecutive, so every ID up to the highest one exists.
            let sent = u64::from(self.ids[1]) + 1;
            self.ids = [1 << sent.ilog2(), 0];
        }
    }

    /// Returns the content ID for message `i` of a sample packet.
    fn pick(&self, i: usize, rng: &mut CounterRng) -> u32 {
        if usize::from(self.count) <= MAX_EXACT_BODIES {
            self.ids[i]
        } else {
            rng.below(self.ids[0])
        }
    }
}

/// The part of a packet's shape that depends on Serf's messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct SerfShape {
    joins: u8,
    leaves: u8,
    /// Number of names in intents that no other message of the packet contains.
    new_names: u8,
    /// The [`ltime_width`] of the intents' highest Lamport time.
    ltime_width: u8,
    /// Number of bits in the difference between the intents' highest and lowest Lamport times.
    ltime_range_bits: u8,
    /// The intents' lowest and highest Lamport times. Cleared when the shape is finished.
    times: Option<(u64, u64)>,
    queries: Bodies,
    events: Bodies,
}

impl MessageData for Shared {
    type Shape = SerfShape;

    const ACK_PAYLOAD_LEN: u32 = serf::len::COORDINATE;

    /// Appends a typical coordinate for a node that has measured several round-trip times.
    fn ack_payload(number: u32, out: &mut Vec<u8>) {
        // Like real measurements, the values are in the millisecond range and use all bits of a
        // float.
        let share = |i| (content::word(number, i) >> 12) as f64 / (1u64 << 52) as f64;
        let part = |i| (share(i) - 0.5) * 0.01;
        let coordinate = serf::Coordinate {
            vec: (0..8).map(part).collect(),
            error: 0.05 + share(8) * 0.4,
            adjustment: part(9) * 0.1,
            height: 0.00001 + share(10) * 0.001,
        };
        coordinate.encode(out);
    }

    /// Returns the class of a message that is sent in its own packet: an ack, one of the response
    /// types, or a relay message.
    fn standalone_class(&self, message_id: u32) -> Option<u8> {
        match self.payloads.message(message_id) {
            SerfMessage::Response { response: Response::Ack, .. } => Some(CLASS_ACK),
            SerfMessage::Response { response: Response::Answer(_), .. } => Some(1),
            SerfMessage::Response { response: Response::Key { .. }, .. } => Some(2),
            SerfMessage::Response { response: Response::Conflict(_), .. } => Some(3),
            SerfMessage::Relay { .. } => Some(CLASS_RELAY),
            _ => None,
        }
    }

    /// Appends a typical message of the given class, `len` bytes long. The first pass determines
    /// how many payload bytes are needed, and the second adds them.
    fn make_standalone(
        class: u8,
        len: u32,
        from: NodeInfo<'_>,
        to: NodeInfo<'_>,
        rng: &mut CounterRng,
        out: &mut Vec<u8>,
    ) {
        let mut payload = Vec::new();
        loop {
            let start = out.len();
            let is_ack = class == CLASS_ACK || class == CLASS_RELAY && payload.is_empty();
            let response = serf::QueryResponse {
                ltime: 1 + u64::from(rng.below(100)),
                id: rng.word() as u32 >> 1,
                from: from.name.as_bytes().into(),
                flags: if is_ack { serf::FLAG_ACK } else { 0 },
                payload: (!is_ack).then(|| payload.as_slice().into()),
            };
            if class == CLASS_RELAY {
                let mut inner = Vec::new();
                response.encode(&mut inner);
                relay(to, inner, Compat::Head, out);
            } else {
                response.encode(out);
            }
            let missing = len.saturating_sub((out.len() - start) as u32);
            if class == CLASS_ACK || missing == 0 || !payload.is_empty() {
                return;
            }
            content::text_payload(rng.word() as u32, missing, &mut payload);
            out.truncate(start);
        }
    }

    fn add_to_shape(
        &self,
        shape: &mut SerfShape,
        message_id: u32,
        is_new: impl FnOnce(MemberId) -> bool,
    ) -> bool {
        let message = self.payloads.message(message_id);
        match message {
            SerfMessage::Join { ltime, member } | SerfMessage::Leave { ltime, member, .. } => {
                let is_join = matches!(message, SerfMessage::Join { .. });
                let count = if is_join { &mut shape.joins } else { &mut shape.leaves };
                *count = count.saturating_add(1);
                shape.new_names = shape.new_names.saturating_add(is_new(member).into());
                let (least, greatest) = shape.times.unwrap_or((ltime, ltime));
                shape.times = Some((least.min(ltime), greatest.max(ltime)));
            }
            SerfMessage::Event { ltime, body, .. } => shape.events.add(body.0, ltime),
            SerfMessage::Query { ltime, params, .. } => shape.queries.add(params.0, ltime),
            SerfMessage::Foreign | SerfMessage::Response { .. } | SerfMessage::Relay { .. } => {
                return false;
            }
        }
        true
    }

    fn finish_shape(mut shape: SerfShape, rounded: impl Fn(u32) -> u32) -> Option<SerfShape> {
        if Self::shape_counts(&shape).messages == 0 {
            return None;
        }
        if let Some((least, greatest)) = shape.times.take() {
            shape.ltime_width = ltime_width(greatest);
            shape.ltime_range_bits = (u64::BITS - (greatest - least).leading_zeros()) as u8;
        }
        shape.queries.finish();
        shape.events.finish();
        for count in [
            &mut shape.joins,
            &mut shape.leaves,
            &mut shape.new_names,
            &mut shape.queries.count,
            &mut shape.events.count,
        ] {
            *count = rounded((*count).into()).min(255) as u8;
        }
        Some(shape)
    }

    #[inline]
    fn shape_counts(shape: &SerfShape) -> ShapeCounts {
        let messages = [shape.joins, shape.leaves, shape.queries.count, shape.events.count];
        let new_names = shape.new_names.into();
        ShapeCounts {
            messages: messages.map(u32::from).iter().sum(),
            new_names,
            names: new_names + usize::from(shape.queries.count > 0),
            // The shape does not identify these bodies, so sample packets differ from the real one.
            is_sample: shape.queries.count.max(shape.events.count) as usize > MAX_EXACT_BODIES,
        }
    }

    /// `named` lists the members that the packet's memberlist messages name, and `drawn` lists
    /// additional members.
    fn make_messages(
        contents: Contents<'_, Self>,
        shape: &SerfShape,
        named: &[MemberId],
        drawn: &[MemberId],
        rng: &mut CounterRng,
        parts: &mut Vec<Vec<u8>>,
    ) {
        let new_names = usize::from(shape.new_names);
        let name = |i: usize| {
            let member =
                if i < new_names { drawn[i] } else { named[(i - new_names) % named.len()] };
            contents.interner.name(member).as_bytes().into()
        };
        let base = u64::from(rng.below(20_000));
        let intents = usize::from(shape.joins) + usize::from(shape.leaves);
        for i in 0..intents {
            let ltime = ltime(
                shape.ltime_width,
                base + u64::from(rng.below(1 << shape.ltime_range_bits.min(20))),
            );
            let mut part = vec![MessageType::User as u8];
            if i < shape.joins.into() {
                serf::Join { ltime, node: name(i) }.encode(&mut part);
            } else {
                serf::Leave { ltime, node: name(i), prune: false }.encode(&mut part);
            }
            parts.push(part);
        }
        let payloads = &contents.delegates.payloads;
        for (bodies, is_query) in [(&shape.queries, true), (&shape.events, false)] {
            let base = u64::from(rng.below(20_000));
            for i in 0..usize::from(bodies.count) {
                let ltime = ltime(bodies.ltime_width, base + i as u64);
                let id = bodies.pick(i, rng);
                let mut part = vec![MessageType::User as u8];
                if is_query {
                    let params = payloads.query_param(QueryParamId(id));
                    let payload = payloads.body(params.body).payload.as_deref();
                    let header = (ltime, rng.word() as u32 >> 1, 16_000_000_000);
                    let source = drawn[new_names];
                    query(contents, params, payload, header, source, Compat::Head, &mut part);
                } else {
                    event(payloads.body(MessageBodyId(id)), ltime, true, &mut part);
                }
                parts.push(part);
            }
        }
    }
}

/// Returns the encoded length of a Lamport time, excluding the first byte.
const fn ltime_width(ltime: u64) -> u8 {
    (serf::len::ltime(ltime) - 1) as u8
}

/// Returns a Lamport time with the given [`ltime_width`].
const fn ltime(ltime_width: u8, number: u64) -> u64 {
    match ltime_width {
        0 => 1 + number % 127,
        1 => 128 + number % 128,
        2 => 256 + number % 65_000,
        4 => 65_536 + number,
        _ => (1 << 40) + number,
    }
}

/// Appends a user event.
pub fn event(body: &MessageBody, ltime: u64, coalesce: bool, out: &mut Vec<u8>) {
    let name = body.name.as_bytes().into();
    let payload = body.payload.as_deref().map(Into::into);
    serf::UserEvent { ltime, name, payload, coalesce }.encode(out);
}

/// Appends a query with the given Lamport time, ID and timeout in nanoseconds.
pub fn query(
    contents: Contents<'_, Shared>,
    params: &QueryParam,
    payload: Option<&[u8]>,
    (ltime, id, timeout): (u64, u32, i64),
    source: MemberId,
    compat: Compat,
    out: &mut Vec<u8>,
) {
    let filters: Vec<Vec<u8>> = params.filters.iter().map(Filter::encode).collect();
    let source = contents.node_info(source);
    let address = source.address();
    let query = serf::Query {
        ltime,
        id,
        address: address.bytes(),
        port: PORT,
        source_node: source.name.as_bytes().into(),
        filters: (!filters.is_empty()).then(|| filters.iter().map(Into::into).collect()),
        flags: if params.ack { serf::FLAG_ACK } else { 0 },
        relay_factor: params.relay_factor,
        timeout,
        name: contents.delegates.payloads.body(params.body).name.as_bytes().into(),
        payload: payload.map(Into::into),
    };
    query.encode(compat, out);
}

/// Appends a relay message that asks the receiver to forward `inner` to `to`.
pub fn relay(to: NodeInfo<'_>, inner: Vec<u8>, compat: Compat, out: &mut Vec<u8>) {
    let (ip, zone) = (to.address(), b""[..].into());
    let address = serf::UdpAddress { ip: ip.bytes(), port: PORT.into(), zone };
    let header = serf::RelayHeader { address, name: to.name.as_bytes().into() };
    serf::Relay { header, inner: inner.into() }.encode(compat, out);
}
