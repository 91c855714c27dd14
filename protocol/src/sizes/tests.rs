//! Compares estimated lengths with encoded lengths and with measurements of a real cluster.

use super::*;
use crate::{
    config::{Compat, Encryption, Label},
    member::{AddressId, Attributes, MemberStateId, Status},
    rng::{CounterRng, Rng, RngKeys},
    wire::{
        MessageType, Nack, compound, compress::compressed_packet_len, lzw::Encoder,
        message::PushPullHeader,
    },
};

/// How members are named.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Names {
    /// `node-000`.
    Regular,
    /// `node-00000`.
    Long,
    /// `web-3.eu-west-1.example.com`, with various roles and regions.
    Hosts,
    /// 3 to 40 random letters and digits.
    Random,
}

fn name(names: Names, i: u32, rng: &mut CounterRng) -> String {
    let pick = |rng: &mut CounterRng, from: &[&str]| {
        from[rng.below(from.len() as u32) as usize].to_owned()
    };
    match names {
        Names::Regular => format!("node-{i:03}"),
        Names::Long => format!("node-{i:05}"),
        Names::Hosts => {
            let role = pick(rng, &["web", "db", "cache", "worker", "ingress", "kafka-broker"]);
            let zone = pick(rng, &["eu-west-1", "us-east-1", "ap-southeast-2"]);
            format!("{role}-{i}.{zone}.example.com")
        }
        Names::Random => {
            let letters = b"abcdefghijklmnopqrstuvwxyz0123456789-";
            let len = 3 + rng.below(38);
            let name = (0..len).map(|_| letters[rng.below(37) as usize] as char);
            format!("{}{i}", name.collect::<String>())
        }
    }
}

pub(crate) fn cluster(
    names: Names,
    n: u32,
    metas: &[u16],
    address_bytes: u8,
) -> (Interner, Vec<MemberStateId>) {
    let mut interner = Interner::new(address_bytes);
    let mut rng = RngKeys::new(1).stream(0);
    let states = (0..n)
        .map(|i| {
            let member = interner.add_member(&name(names, i, &mut rng));
            let meta_len = metas[i as usize % metas.len()];
            let meta = interner.new_meta(meta_len);
            let address = AddressId(i);
            let attributes = Attributes { address, meta, meta_len, protocol: 2 };
            let attributes = interner.intern_attributes(attributes);
            interner.intern_state(MemberState {
                member,
                status: Status::Alive,
                incarnation: 1,
                attributes,
            })
        })
        .collect();
    (interner, states)
}

pub(crate) fn node_info(interner: &Interner, member: MemberId) -> NodeInfo<'_> {
    let address_bytes = interner.address_bytes();
    NodeInfo { name: interner.name(member), address: member.0, address_bytes }
}

/// Contents for nodes without a delegate.
fn plain(interner: &Interner) -> Contents<'_, ()> {
    Contents { interner, delegates: &() }
}

/// Encodes a packet. `user` appends a user message, or returns false if it is random bytes.
pub(crate) fn encoded<D: MessageData>(
    interner: &Interner,
    user: impl Fn(u32, &mut Vec<u8>) -> bool,
    me: MemberId,
    primary: Primary,
    messages: &[Message],
) -> Vec<u8> {
    let mut parts = Vec::new();
    let mut part = Vec::new();
    match primary {
        Primary::None => {}
        Primary::Ping { seq, target, .. } => {
            content::ping(seq, interner.name(target), node_info(interner, me), &mut part);
        }
        Primary::IndirectPing { seq, target, .. } => {
            content::indirect_ping(
                seq,
                node_info(interner, target),
                node_info(interner, me),
                &mut part,
            );
        }
        Primary::Ack { seq, payload: false } => Ack { seq, payload: None }.encode(&mut part),
        Primary::Ack { seq, payload: true } => {
            let mut payload = Vec::new();
            D::ack_payload(seq, &mut payload);
            Ack { seq, payload: Some(payload.into()) }.encode(&mut part);
        }
        Primary::Nack { seq } => Nack { seq }.encode(&mut part),
    }
    if primary != Primary::None {
        parts.push(part);
    }
    for message in messages {
        let mut part = Vec::new();
        if message.kind() == MessageKind::User {
            part.push(MessageType::User as u8);
            let id = message.state_id().0;
            if !user(id, &mut part) {
                content::payload(id, interner.user_message_len(id), &mut part);
            }
        } else {
            let MemberState { member, incarnation, attributes, .. } =
                interner.state(message.state_id());
            if message.kind() == MessageKind::Alive {
                let mut meta = Vec::new();
                let attributes = interner.attributes(attributes);
                content::meta(attributes.meta, attributes.meta_len, &mut meta);
                content::alive(node_info(interner, member), incarnation, &meta, &mut part);
            } else {
                let kind = if message.kind() == MessageKind::Dead {
                    MessageType::Dead
                } else {
                    MessageType::Suspect
                };
                let (node, from) = (interner.name(member), interner.name(message.from()));
                content::accusation(kind, node, from, incarnation, &mut part);
            }
        }
        parts.push(part);
    }
    if let [part] = &mut parts[..] {
        return std::mem::take(part);
    }
    let mut packet = Vec::new();
    compound::write(&parts, &mut packet);
    packet
}

/// Returns a random packet that is typical of crashes, joins and pauses.
fn random_packet(
    interner: &mut Interner,
    states: &[MemberStateId],
    rng: &mut CounterRng,
) -> (MemberId, Primary, Vec<Message>) {
    let n = states.len() as u32;
    let me = MemberId(rng.below(n));
    let mut member = |not: MemberId| MemberId((not.0 + 1 + rng.below(n - 1)) % n);
    let target = member(me);
    let mut subjects = vec![target];
    let mut others = vec![me];
    for _ in 0..30 {
        subjects.push(member(me));
        others.push(member(me));
    }
    let reply_to = AddressId(me.0);
    let seq = 1 + rng.below(600);
    let primary = match rng.below(8) {
        0..3 => Primary::None,
        3..5 => Primary::Ping { seq, target, reply_to },
        5 => Primary::IndirectPing {
            seq,
            target,
            address: AddressId(target.0),
            nack: true,
            reply_to,
        },
        6 => Primary::Ack { seq, payload: false },
        _ => Primary::Nack { seq },
    };
    let few = rng.below(4) > 0;
    let count =
        usize::from(primary == Primary::None) + rng.below(if few { 4 } else { 25 }) as usize;
    let skip = usize::from(rng.below(2) == 0);
    subjects[skip..].sort_unstable();
    subjects.dedup();
    let kind_choice = rng.below(4);
    let accusers = 1 + rng.below(6);
    let incarnation = if rng.below(3) == 0 { 4 } else { 1 };
    let mut messages = Vec::new();
    for &subject in subjects.iter().skip(skip).take(count) {
        let incarnation = 1 + rng.below(incarnation);
        let from = others[rng.below(accusers) as usize];
        let kind = if kind_choice == 3 { rng.below(3) } else { kind_choice };
        messages.push(match kind {
            0 => {
                let state = interner.state(states[subject.index()]);
                Message::alive(interner.intern_state(MemberState { incarnation, ..state }))
            }
            1 => Message::suspect(
                interner.intern_accusation(subject, Status::Suspect, incarnation),
                from,
            ),
            _ => {
                Message::dead(interner.intern_accusation(subject, Status::Dead, incarnation), from)
            }
        });
    }
    if rng.below(20) == 0 {
        messages.push(Message::user(interner.add_user_message(rng.below(200))));
    }
    (me, primary, messages)
}

#[test]
fn packet_estimates_are_close_to_the_real_lengths() {
    let config = Config::lan();
    for (names, metas, bytes) in [
        (Names::Regular, &[0][..], 4),
        (Names::Regular, &[8], 16),
        (Names::Hosts, &[0], 4),
        (Names::Hosts, &[0, 40, 200], 16),
        (Names::Random, &[0], 4),
        (Names::Random, &[100], 16),
    ] {
        let (mut interner, states) = cluster(names, 200, metas, bytes);
        let (mut sizes, mut encoder) = (Sizes::<()>::default(), Encoder::default());
        let mut rng = RngKeys::new(2).stream(1);
        let (mut errors, mut estimated, mut real) = (Vec::new(), 0, 0);
        while errors.len() < 2000 {
            let (me, primary, messages) = random_packet(&mut interner, &states, &mut rng);
            let packet = encoded::<()>(&interner, |_, _| false, me, primary, &messages);
            if packet.len() > 1400 {
                continue;
            }
            let outgoing = OutgoingPacket::new(primary, &messages);
            let len = sizes.packet(plain(&interner), &config, me, outgoing);
            let exact = compressed_packet_len(&packet, &mut encoder);
            estimated += len;
            real += exact;
            errors.push(f64::from(len.abs_diff(exact)) / f64::from(exact));
        }
        errors.sort_by(f64::total_cmp);
        let mean = errors.iter().sum::<f64>() / 2000.0;
        let whole = f64::from(estimated) / f64::from(real) - 1.0;
        let report = format!(
            "{names:?} {metas:?} {bytes}: mean {mean:.4}, p95 {:.4}, max {:.4}, all {whole:+.4}, shapes {}",
            errors[1900],
            errors[1999],
            sizes.shapes()
        );
        println!("{report}");
        assert!(mean <= 0.015 && errors[1900] <= 0.05 && whole.abs() <= 0.01, "{report}");
    }
}

/// Returns the uncompressed and compressed lengths of a shuffled state list.
fn real_state(
    interner: &Interner,
    states: &[MemberStateId],
    n: u32,
    rng: &mut CounterRng,
) -> (u64, u64) {
    let mut order = states.to_vec();
    rng.shuffle(&mut order);
    let (mut bytes, mut meta, mut meter) = (Vec::new(), Vec::new(), Meter::default());
    PushPullHeader { nodes: n.into(), user_state_len: 0, join: false }
        .encode(Compat::Head, &mut bytes);
    meter.feed(&bytes);
    let mut records_len = 0;
    for &id in &order[..n as usize] {
        let state = interner.state(id);
        let attributes = interner.attributes(state.attributes);
        content::meta(attributes.meta, attributes.meta_len, &mut meta);
        bytes.clear();
        content::node_state(
            node_info(interner, state.member),
            state.incarnation,
            &meta,
            &mut bytes,
        );
        meter.feed(&bytes);
        records_len += bytes.len() as u64;
    }
    (records_len, u64::from(wire::compress_len(meter.len_if_finished())))
}

#[test]
fn state_list_estimates_are_close_to_the_real_lengths() {
    let config = Config::lan();
    for names in [Names::Regular, Names::Hosts, Names::Random] {
        for metas in [&[0][..], &[8], &[32], &[256], &[0, 256], &[8, 8, 8, 300]] {
            for n in [3, 10, 32, 100, 1000, 10_000] {
                let (interner, states) = cluster(names, n, metas, 16);
                let mut sizes = Sizes::<()>::default();
                let mut rng = RngKeys::new(3).stream(n.into());
                let (mut estimated, mut real) = (0, 0);
                for _ in 0..(1000 / n).clamp(1, 20) {
                    let (records_len, exact) = real_state(&interner, &states, n, &mut rng);
                    estimated += sizes.state(plain(&interner), &config, n, records_len, None);
                    real += exact;
                }
                let error = estimated as f64 / real as f64 - 1.0;
                println!("{names:?} {metas:?} {n}: {error:+.4}");
                let most = if metas.len() == 1 || n >= 32 { 0.011 } else { 0.03 };
                assert!(error.abs() <= most, "{names:?} {metas:?} {n}: {error:+.4}");
            }
        }
    }
}

/// Covers lists with only some of the members, as sent while nodes are joining.
#[test]
fn partial_list_estimates_are_close_to_the_real_lengths() {
    let config = Config::lan();
    for (names, metas) in
        [(Names::Long, &[0][..]), (Names::Hosts, &[0, 100]), (Names::Random, &[32])]
    {
        let (interner, states) = cluster(names, 300, metas, 4);
        let mut sizes = Sizes::<()>::default();
        let mut rng = RngKeys::new(4).stream(0);
        for n in [1, 3, 10, 50, 200] {
            let (mut estimated, mut real) = (0, 0);
            for _ in 0..100 {
                let (records_len, exact) = real_state(&interner, &states, n, &mut rng);
                estimated += sizes.state(plain(&interner), &config, n, records_len, None);
                real += exact;
            }
            let error = estimated as f64 / real as f64 - 1.0;
            println!("{names:?} {n}: {error:+.4}");
            assert!(error.abs() <= 0.02, "{names:?} {n}: {error:+.4}");
        }
    }
}

/// Measured in a real cluster with names like `node-000`, 8-byte metadata and 16-byte addresses.
/// The two messages of a join into 32 to 35 members totaled 3,028 to 3,298 bytes, or 951 to 990
/// bytes compressed.
#[test]
fn join_sizes_match_a_measured_cluster() {
    let mut config = Config::lan();
    for (compression, least, most) in [(false, 3028, 3298), (true, 951, 990)] {
        config.enable_compression = compression;
        let (interner, states) = cluster(Names::Regular, 36, &[8], 16);
        let mut sizes = Sizes::<()>::default();
        let entry = u64::from(sizes.state_entry(&interner, interner.state(states[0])));
        let mut both = |n: u32| {
            sizes.state(plain(&interner), &config, 1, entry, None)
                + sizes.state(plain(&interner), &config, n, u64::from(n) * entry, None)
        };
        let (first, last) = (both(32), both(35));
        println!("{first} to {last}, measured {least} to {most}");
        assert!(first.abs_diff(least) * 50 <= least, "{first}, measured {least}");
        assert!(last.abs_diff(most) * 50 <= most, "{last}, measured {most}");
    }
}

#[test]
fn short_stream_lengths_are_exact() {
    let mut config = Config::lan();
    let (interner, _) = cluster(Names::Long, 10, &[0], 4);
    let mut sizes = Sizes::<()>::default();
    let (one, two) = (MemberId(1), MemberId(2));
    assert_eq!(sizes.stream_ping(&interner, &config, 300, one, two), 86);
    assert_eq!(sizes.stream_ack(&config, 300), 38);
    config.label = Label { id: 1, len: 3 };
    config.encryption = Some(Encryption { version: 1, primary: 0, keys: 1 });
    assert_eq!(sizes.stream_ping(&interner, &config, 300, one, two), 5 + 5 + 29 + 86);
    assert_eq!(sizes.stream_ack(&config, 300), 5 + 29 + 38);
    config.enable_compression = false;
    assert_eq!(sizes.stream_ping(&interner, &config, 300, one, two), 5 + 5 + 29 + 79);
    assert_eq!(sizes.stream_user(&config, 100), 5 + 5 + 29 + 114);
}

#[test]
fn compression_enlarges_random_payloads() {
    let config = Config::lan();
    let mut sizes = Sizes::<()>::default();
    for (len, least, most) in [(100, 1.1, 1.5), (10_000, 1.3, 1.45), (1_000_000, 1.35, 1.42)] {
        let share = sizes.stream_user(&config, len) as f64 / f64::from(len);
        assert!(least < share && share < most, "{len}: {share}");
    }
}

/// The specification gives the lengths of a ping, a ping with a suspect message, and gossip packets
/// (memberlist 14).
#[test]
fn packet_lengths_match_the_specification() {
    let config = Config::lan();
    let (mut interner, _) = cluster(Names::Long, 200, &[0], 4);
    let mut sizes = Sizes::<()>::default();
    let (me, target) = (MemberId(2), MemberId(1));
    let primary = Primary::Ping { seq: 300, target, reply_to: AddressId(2) };
    let suspect = Message::suspect(interner.intern_accusation(target, Status::Suspect, 1), me);
    assert_eq!(sizes.packet(plain(&interner), &config, me, OutgoingPacket::new(primary, &[])), 79);
    let ack = OutgoingPacket::new(Primary::Ack { seq: 300, payload: false }, &[]);
    let ack = OutgoingPacket { crc: true, ..ack };
    assert_eq!(sizes.packet(plain(&interner), &config, me, ack), 25);
    let messages = [suspect];
    let outgoing = OutgoingPacket::new(primary, &messages);
    let buddy = sizes.packet(plain(&interner), &config, me, outgoing);
    assert!(buddy.abs_diff(128) <= 2, "{buddy}");
    for (count, len) in [(10, 234), (20, 363)] {
        let messages: Vec<Message> = (10..10 + count)
            .map(|i| {
                Message::suspect(
                    interner.intern_accusation(MemberId(i), Status::Suspect, 1),
                    MemberId(100 + i),
                )
            })
            .collect();
        let outgoing = OutgoingPacket::new(Primary::None, &messages);
        let gossip = sizes.packet(plain(&interner), &config, me, outgoing);
        println!("{count}: {gossip}");
        assert!(gossip.abs_diff(len) * 25 <= len, "{count}: {gossip}");
    }
}

/// Covers the maximum number of messages in a compound, names of any length, and packets with only
/// user messages.
#[test]
fn extreme_packets_have_a_valid_length() {
    let config = Config::lan();
    let mut interner = Interner::new(16);
    for name in ["", "a", &"b".repeat(40), &"c".repeat(300)] {
        interner.add_member(name);
    }
    let user = [0, 1, 30, 70_000].map(|len| Message::user(interner.add_user_message(len)));
    let dead = interner.intern_accusation(MemberId(0), Status::Dead, 1);
    let suspects: Vec<Message> =
        (0..255).map(|i| Message::suspect(dead, MemberId(i % 4))).collect();
    let mut sizes = Sizes::<()>::default();
    let reply_to = AddressId(0);
    for me in (0..4).map(MemberId) {
        for target in (0..4).map(MemberId) {
            let ping = Primary::Ping { seq: 1, target, reply_to };
            for messages in [&[][..], &user[..1], &user[..], &suspects[..1], &suspects[..]] {
                for primary in [ping, Primary::Nack { seq: 70_000 }] {
                    let outgoing = OutgoingPacket::new(primary, messages);
                    let len = sizes.packet(plain(&interner), &config, me, outgoing);
                    let sum: u32 = messages.iter().map(|m| sizes.message(&interner, *m)).sum();
                    let raw = sizes.primary_len(&interner, me, primary)
                        + if messages.is_empty() { 0 } else { sum + 4 + 2 * messages.len() as u32 };
                    assert!(
                        len > 0 && len <= raw,
                        "{primary:?} {}: {len} of {raw}",
                        messages.len()
                    );
                }
            }
        }
    }
}

/// A length depends neither on earlier calls nor on members added since the first call.
#[test]
fn estimates_do_not_depend_on_earlier_calls() {
    let config = Config::lan();
    let (mut interner, states) = cluster(Names::Hosts, 50, &[8], 16);
    let mut rng = RngKeys::new(5).stream(0);
    let packets: Vec<_> =
        (0..300).map(|_| random_packet(&mut interner, &states, &mut rng)).collect();
    let (mut forward, mut backward) = (Sizes::<()>::default(), Sizes::<()>::default());
    forward.state(plain(&interner), &config, 50, 5000, None);
    let lens: Vec<u32> = packets
        .iter()
        .map(|&(me, primary, ref messages)| {
            let outgoing = OutgoingPacket { primary, messages, messages_len: None, crc: true };
            forward.packet(plain(&interner), &config, me, outgoing)
        })
        .collect();
    for (&(me, primary, ref messages), len) in packets.iter().zip(lens).rev() {
        let outgoing = OutgoingPacket { primary, messages, messages_len: None, crc: true };
        assert_eq!(backward.packet(plain(&interner), &config, me, outgoing), len);
    }
    for n in (1..=50).rev() {
        let records_len = u64::from(n) * 100;
        let len = backward.state(plain(&interner), &config, n, records_len, None);
        interner.add_member("new");
        interner.add_user_message(n);
        assert_eq!(forward.state(plain(&interner), &config, n, records_len, None), len, "{n}");
        if n == 10 {
            break;
        }
    }
}
