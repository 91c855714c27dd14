//! Compares the estimated lengths of Serf packets and states with their real compressed lengths.

use super::*;
use crate::{
    member::{AddressId, Interner, MemberId, MemberStateId, Status},
    message::{Message, OutgoingPacket, Primary},
    rng::{CounterRng, Rng, RngKeys},
    serf::{
        filter::Filter,
        payloads::{Answer, MessageBody, QueryParam},
        wire::{BufferedEvent, EventsAtTime, Join, Leave, QueryResponse, State},
    },
    sizes::{
        Sizes, content,
        tests::{Names, cluster, encoded, node_info},
    },
    wire::{
        compress::{compressed_packet_len, compressed_stream_len},
        len::raw_len,
        lzw::Encoder,
        message::PushPullHeader,
    },
};

/// Appends the encoded form of a user message. Returns false for non-Serf messages and for relay
/// messages, which these tests do not encode.
fn encode_content(contents: Contents<'_, Shared>, message_id: u32, out: &mut Vec<u8>) -> bool {
    let payloads = &contents.delegates.payloads;
    let name = |member| contents.interner.name(member).as_bytes().into();
    match payloads.message(message_id) {
        SerfMessage::Foreign | SerfMessage::Relay { .. } => return false,
        SerfMessage::Join { ltime, member } => Join { ltime, node: name(member) }.encode(out),
        SerfMessage::Leave { ltime, member, prune } => {
            Leave { ltime, node: name(member), prune }.encode(out);
        }
        SerfMessage::Event { ltime, body, coalesce } => {
            packets::event(payloads.body(body), ltime, coalesce, out);
        }
        SerfMessage::Query { ltime, id, params, source, timeout, .. } => {
            let params = payloads.query_param(params);
            let payload = payloads.body(params.body).payload.as_deref();
            let header = (ltime, id, timeout as i64);
            packets::query(contents, params, payload, header, source, Compat::Head, out);
        }
        SerfMessage::Response { ltime, id, from, response } => {
            let mut payload = Vec::new();
            content::text_payload(message_id, message_id % 80, &mut payload);
            let payload = (response != Response::Ack).then(|| payload.into());
            QueryResponse { ltime, id, from: name(from), flags: 1, payload }.encode(out);
        }
    }
    true
}

/// A cluster whose packets and states are compressed.
struct SerfCluster {
    interner: Interner,
    states: Vec<MemberStateId>,
    serf: Shared,
    rng: CounterRng,
}

impl SerfCluster {
    fn new(names: Names, metas: &[u16], address_bytes: u8) -> Self {
        Self::sized(200, names, metas, address_bytes)
    }

    fn sized(members: u32, names: Names, metas: &[u16], address_bytes: u8) -> Self {
        let (interner, states) = cluster(names, members, metas, address_bytes);
        Self { interner, states, serf: Shared::default(), rng: RngKeys::new(6).stream(0) }
    }

    fn contents(&self) -> Contents<'_, Shared> {
        Contents { interner: &self.interner, delegates: &self.serf }
    }

    fn encoded(&self, me: MemberId, primary: Primary, messages: &[Message]) -> Vec<u8> {
        let user = |id, out: &mut Vec<u8>| encode_content(self.contents(), id, out);
        encoded::<Shared>(&self.interner, user, me, primary, messages)
    }

    /// Returns a random member.
    fn member(&mut self) -> MemberId {
        MemberId(self.rng.below(200))
    }

    /// Adds a message with its real length.
    fn user(&mut self, content: SerfMessage) -> Message {
        let message_id = self.serf.payloads.add(&mut self.interner.clone(), content, 0);
        let mut bytes = Vec::new();
        encode_content(self.contents(), message_id, &mut bytes);
        assert_eq!(self.interner.add_user_message(bytes.len() as u32), message_id);
        Message::user(message_id)
    }

    /// Returns the name and payload of a user event. `text_kind` selects the payload: 0 for a
    /// version string, 1 for longer text, and 2 for random bytes.
    fn body(&mut self, i: u32, text_kind: u32) -> MessageBodyId {
        let mut payload = Vec::new();
        match text_kind {
            0 => payload = format!("v1.{i}").into_bytes(),
            1 => content::text_payload(i, 40 + i * 37 % 300, &mut payload),
            _ => content::payload(i, 20 + i * 17 % 60, &mut payload),
        }
        let name = ["deploy", "service-restart", "cache-flush"][(text_kind * i % 3) as usize];
        self.serf
            .payloads
            .intern_body(MessageBody { name: name.to_owned(), payload: Some(payload) })
    }

    fn event(&mut self, text_kind: u32, clock: u64) -> Message {
        let (i, late) = (self.rng.below(40), self.rng.below(5));
        let body = self.body(i, text_kind);
        self.user(SerfMessage::Event { ltime: clock + u64::from(late), body, coalesce: true })
    }

    fn query(&mut self, clock: u64) -> Message {
        let (i, source) = (self.rng.below(6), self.member());
        let body = MessageBody {
            name: ["load", "uptime"][i as usize % 2].to_owned(),
            payload: (i > 3).then(|| b"now".to_vec()),
        };
        let params = QueryParam {
            body: self.serf.payloads.intern_body(body),
            filters: if i % 3 == 0 { vec![Filter::tag("role", "^web")] } else { vec![] },
            ack: i % 2 == 0,
            relay_factor: 0,
            timeout: 0,
            answer: Some(Answer { payload: b"0.42".to_vec(), after: (0, 0) }),
            internal: None,
        };
        let params = self.serf.payloads.add_query_param(params);
        self.user(SerfMessage::Query {
            ltime: clock,
            id: self.rng.clone().word() as u32,
            params,
            address: AddressId(source.0),
            source,
            timeout: 9_600_000_000,
        })
    }

    /// Returns a packet that is typical of joins, leaves, user events or queries.
    fn packet(&mut self, text_kind: u32) -> (MemberId, Primary, Vec<Message>) {
        let (me, target) = (MemberId(199), MemberId(198));
        let seq = 1 + self.rng.below(600);
        let primary = match self.rng.below(6) {
            0..4 => Primary::None,
            4 => Primary::Ping { seq, target, reply_to: AddressId(me.0) },
            _ => Primary::Ack { seq, payload: true },
        };
        let clock = [3, 60, 300, 70_000][self.rng.below(4) as usize];
        let mut messages = Vec::new();
        let count = 1 + if self.rng.below(3) > 0 { self.rng.below(5) } else { self.rng.below(20) };
        let first = self.rng.below(170);
        match self.rng.below(6) {
            kind @ 0..3 => {
                // Whether memberlist's own messages about the same members are in the packet.
                let with_claims = self.rng.below(2) == 0;
                let late = 1 + self.rng.below(60);
                let members: Vec<_> = (0..count).map(|i| MemberId(first + i)).collect();
                if with_claims {
                    messages.extend(members.iter().map(|m| {
                        if kind < 2 {
                            Message::alive(self.states[m.index()])
                        } else {
                            Message::dead(self.interner.intern_accusation(*m, Status::Dead, 1), *m)
                        }
                    }));
                }
                for member in members {
                    let ltime = clock + u64::from(self.rng.below(late));
                    messages.push(if kind < 2 {
                        self.user(SerfMessage::Join { ltime, member })
                    } else {
                        self.user(SerfMessage::Leave { ltime, member, prune: false })
                    });
                }
            }
            3..5 => {
                for _ in 0..=count % 8 {
                    let event = self.event(text_kind, clock);
                    messages.push(event);
                }
            }
            _ => messages.push(self.query(clock)),
        }
        (me, primary, messages)
    }
}

#[test]
fn serf_packet_estimates_are_close_to_the_real_lengths() {
    let config = Config::lan();
    for (names, metas, bytes) in [
        (Names::Regular, &[11][..], 4),
        (Names::Hosts, &[11, 40, 200], 16),
        (Names::Random, &[30], 16),
    ] {
        for text_kind in 0..3 {
            let mut cluster = SerfCluster::new(names, metas, bytes);
            let (mut sizes, mut encoder) = (Sizes::<Shared>::default(), Encoder::default());
            let (mut errors, mut estimated, mut real) = (Vec::new(), 0, 0);
            for _ in 0..2000 {
                let (me, primary, messages) = cluster.packet(text_kind);
                let packet = cluster.encoded(me, primary, &messages);
                if packet.len() > 1400 {
                    continue;
                }
                let outgoing = OutgoingPacket::new(primary, &messages);
                let len = sizes.packet(cluster.contents(), &config, me, outgoing);
                let exact = compressed_packet_len(&packet, &mut encoder);
                estimated += len;
                real += exact;
                errors.push(f64::from(len.abs_diff(exact)) / f64::from(exact));
            }
            errors.sort_by(f64::total_cmp);
            let mean = errors.iter().sum::<f64>() / errors.len() as f64;
            let whole = f64::from(estimated) / f64::from(real) - 1.0;
            let p95 = errors[errors.len() * 95 / 100];
            let report = format!(
                "{names:?} {metas:?} {text_kind}: mean {mean:.4}, p95 {p95:.4}, all {whole:+.4}, {} packets, shapes {}",
                errors.len(),
                sizes.shapes()
            );
            println!("{report}");
            assert!(mean <= 0.02 && whole.abs() <= 0.02, "{report}");
        }
    }
}

/// A state's member count, left member count, user event count and clock.
struct StateShape {
    members: u32,
    left: u32,
    events: u32,
    clock: u32,
}

impl SerfCluster {
    /// Returns the exact compressed length of a state with its member list, and the inputs of the
    /// estimate: the [`StateLen`] and the length of the list.
    fn state(&mut self, text_kind: u32, of: &StateShape) -> (u64, StateLen, u64) {
        let mut order = self.states[..of.members as usize].to_vec();
        self.rng.shuffle(&mut order);
        let mut list = Vec::new();
        let mut meta = Vec::new();
        for &id in &order {
            let member_state = self.interner.state(id);
            let attributes = self.interner.attributes(member_state.attributes);
            content::meta(attributes.meta, attributes.meta_len, &mut meta);
            content::node_state(
                node_info(&self.interner, member_state.member),
                1,
                &meta,
                &mut list,
            );
        }
        let clock = u64::from(of.clock);
        let event_clock = 1 + u64::from(of.events);
        let mut len = StateLen {
            event_buffer: 512,
            clock,
            event_clock,
            query_clock: 1,
            ..StateLen::default()
        };
        let bodies: Vec<MessageBodyId> = (0..of.events).map(|i| self.body(i, text_kind)).collect();
        self.rng.shuffle(&mut order);
        let mut state = State {
            ltime: clock,
            event_ltime: len.event_clock,
            events: vec![None; 512],
            query_ltime: 1,
            ..State::default()
        };
        for (ltime, body) in (1..).zip(bodies) {
            let body = self.serf.payloads.body(body);
            let payload = body.payload.as_deref();
            let name_len = body.name.len() as u32;
            let event = len::slot_event(name_len, payload.map(|p| p.len() as u32));
            len.slots += 1;
            len.slot_bytes += u64::from(len::slot(ltime, 1, event));
            let event = BufferedEvent {
                name: body.name.as_bytes().into(),
                payload: payload.map(Into::into),
            };
            state.events[ltime as usize] = Some(EventsAtTime { ltime, events: vec![event] });
        }
        for (i, id) in order.into_iter().enumerate() {
            let member = self.interner.state(id).member;
            let name = self.interner.name(member).as_bytes();
            let ltime = self.rng.below(of.clock).into();
            len.members += 1;
            len.member_bytes += u64::from(len::status_entry(name.len() as u32, ltime));
            state.status_ltimes.push((name.into(), ltime));
            if (i as u32) < of.left {
                len.left += 1;
                len.left_bytes += u64::from(raw_len(name.len() as u32));
                state.left_members.push(name.into());
            }
        }
        let mut user = Vec::new();
        state.encode(&mut user);
        assert_eq!(user.len(), len.bytes() as usize);
        let (mut bytes, list_len) = (Vec::new(), list.len() as u64);
        PushPullHeader { nodes: of.members.into(), user_state_len: user.len() as i64, join: false }
            .encode(Compat::Head, &mut bytes);
        bytes.extend(list);
        bytes.extend(user);
        (u64::from(compressed_stream_len(&bytes, &mut Encoder::default())), len, list_len)
    }
}

#[test]
fn serf_state_estimates_are_close_to_the_real_lengths() {
    let config = Config::lan();
    let mut worst = 0.0f64;
    for (names, metas, bytes) in
        [(Names::Regular, &[11][..], 4), (Names::Hosts, &[40, 200], 16), (Names::Random, &[30], 16)]
    {
        for members in [8, 32, 200, 1000] {
            for (events, text_kind) in [(0, 0), (5, 0), (100, 0), (100, 1), (100, 2)] {
                for (left, clock) in [(0, 3), (members / 8, 50), (0, members), (members / 2, 2000)]
                {
                    let mut cluster = SerfCluster::sized(members, names, metas, bytes);
                    let mut sizes = Sizes::default();
                    let (mut estimated, mut real) = (0, 0);
                    for _ in 0..(400 / members).clamp(1, 8) {
                        let shape = StateShape { members, left, events, clock };
                        let (exact, len, list_len) = cluster.state(text_kind, &shape);
                        real += exact;
                        estimated +=
                            sizes.state(cluster.contents(), &config, members, list_len, Some(&len));
                    }
                    let error = estimated as f64 / real as f64 - 1.0;
                    worst = worst.max(error.abs());
                    println!(
                        "{names:?} {members}: {events} events {text_kind}, {left} left, clock {clock}: \
                         {error:+.4} of {real}"
                    );
                }
            }
        }
    }
    assert!(worst <= 0.03, "{worst}");
}

/// Compression does not shrink short acks, short responses or coordinates.
#[test]
fn only_long_responses_shrink_under_compression() {
    let config = Config::lan();
    let mut cluster = SerfCluster::new(Names::Hosts, &[11], 4);
    let (mut sizes, mut encoder) = (Sizes::<Shared>::default(), Encoder::default());
    let me = MemberId(0);
    let plain = [Primary::Ack { seq: 5, payload: true }, Primary::Ack { seq: 300, payload: true }];
    let lens = plain.map(|primary| {
        sizes.packet(cluster.contents(), &config, me, OutgoingPacket::new(primary, &[]))
    });
    assert_eq!(lens, [150, 152], "random mantissas do not compress");
    let (mut estimated, mut real) = (0, 0);
    for i in 0..300 {
        let answer = cluster.serf.payloads.intern_answer(vec![0; i as usize % 80]);
        let response = if i % 2 == 0 { Response::Ack } else { answer };
        let from = cluster.member();
        let message =
            cluster.user(SerfMessage::Response { ltime: 7, id: 1 << 30 | i, from, response });
        let messages = [message];
        let packet = cluster.encoded(me, Primary::None, &messages);
        let exact = compressed_packet_len(&packet, &mut encoder);
        let outgoing = OutgoingPacket::new(Primary::None, &messages);
        let len = sizes.packet(cluster.contents(), &config, me, outgoing);
        assert!(
            len <= packet.len() as u32 && (response != Response::Ack || len == exact),
            "{i}: {len}"
        );
        estimated += len;
        real += exact;
    }
    assert!(estimated.abs_diff(real) * 100 <= real, "{estimated} of {real}");
    // A long response shrinks, whether or not it is relayed.
    let (to, member) = (AddressId(3), MemberId(3));
    let response = cluster.serf.payloads.intern_answer(vec![0; 860]);
    let inner = cluster.serf.payloads.add(
        &mut cluster.interner,
        SerfMessage::Response { ltime: 7, id: 9, from: me, response },
        900,
    );
    let relay = cluster.serf.payloads.add(
        &mut cluster.interner,
        SerfMessage::Relay { to, member, inner },
        960,
    );
    for (message_id, raw) in [(inner, 901), (relay, 961)] {
        let messages = [Message::user(message_id)];
        let outgoing = OutgoingPacket::new(Primary::None, &messages);
        let len = sizes.packet(cluster.contents(), &config, me, outgoing);
        assert!((raw / 2..raw).contains(&len), "{len} of {raw}");
    }
}

/// The estimate for a packet or state does not depend on earlier estimates.
#[test]
fn estimates_do_not_depend_on_their_order() {
    let config = Config::lan();
    let mut cluster = SerfCluster::new(Names::Hosts, &[11], 4);
    let packets: Vec<_> = (0..300).map(|i| cluster.packet(i % 3)).collect();
    let states: Vec<_> = [(8, 0, 0, 3), (100, 20, 30, 50), (200, 3, 100, 300)]
        .map(|(members, left, events, clock)| {
            let (_, len, list_len) = cluster.state(1, &StateShape { members, left, events, clock });
            (members, list_len, len)
        })
        .into();
    let (mut forward, mut backward) = (Sizes::default(), Sizes::default());
    let ask = |sizes: &mut Sizes<Shared>,
               &(me, primary, ref messages): &(MemberId, Primary, Vec<Message>)| {
        let outgoing = OutgoingPacket { primary, messages, messages_len: None, crc: true };
        sizes.packet(cluster.contents(), &config, me, outgoing)
    };
    let lens: Vec<u32> = packets.iter().map(|packet| ask(&mut forward, packet)).collect();
    for (packet, len) in packets.iter().zip(lens).rev() {
        assert_eq!(ask(&mut backward, packet), len);
    }
    let ask = |sizes: &mut Sizes<Shared>, (n, list_len, len): &(u32, u64, StateLen)| {
        sizes.state(cluster.contents(), &config, *n, *list_len, Some(len))
    };
    let lens: Vec<u64> = states.iter().map(|state| ask(&mut forward, state)).collect();
    for (state, len) in states.iter().zip(lens).rev() {
        assert_eq!(ask(&mut backward, state), len);
    }
}

#[test]
fn state_lengths_are_exact_without_compression() {
    let mut config = Config::lan();
    config.enable_compression = false;
    let mut cluster = SerfCluster::new(Names::Random, &[11], 4);
    let shape = StateShape { members: 100, left: 10, events: 20, clock: 300 };
    let (_, len, list_len) = cluster.state(1, &shape);
    let mut sizes = Sizes::default();
    let bare = sizes.state(cluster.contents(), &config, 100, list_len, None);
    let whole = sizes.state(cluster.contents(), &config, 100, list_len, Some(&len));
    // The header encodes the state's length in three bytes instead of one.
    assert_eq!(whole, bare + 2 + u64::from(len.bytes()));
}
