//! Tests that messages round-trip and that states have the computed length.

use proptest::prelude::*;

use crate::{
    config::Compat,
    serf::wire::{
        BufferedEvent, Coordinate, EventsAtTime, Filter, Join, KeyRequest, KeyResponse, Leave,
        Member, Message, Query, QueryResponse, Relay, RelayHeader, State, StateLen, TagFilter,
        UdpAddress, UserEvent, len, tags,
    },
    wire::{Text, len::raw_len},
};

/// Generates Lamport times, including those at which the encoded length changes.
fn ltime() -> impl Strategy<Value = u64> {
    let edges = [0, 1, 127, 128, 255, 256, 65535, 65536, u32::MAX as u64, 1 << 32, u64::MAX];
    prop_oneof![0..1000u64, proptest::sample::select(edges.to_vec()), any::<u64>()]
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    let len =
        prop_oneof![0..40usize, proptest::sample::select(vec![31, 32, 255, 256, 65535, 65536])];
    (len, any::<u8>()).prop_map(|(len, byte)| vec![byte; len])
}

fn short() -> impl Strategy<Value = Vec<u8>> {
    proptest::collection::vec(any::<u8>(), 0..40)
}

fn compat() -> impl Strategy<Value = Compat> {
    prop_oneof![Just(Compat::Head), Just(Compat::V0_2)]
}

fn text(bytes: &[u8]) -> Text<'_> {
    bytes.into()
}

fn len_of(bytes: &[u8]) -> u32 {
    bytes.len() as u32
}

/// Checks that a message round-trips, and returns its encoded length.
#[track_caller]
fn round_trip(message: &Message<'_>, compat: Compat) -> Result<u32, TestCaseError> {
    let mut out = Vec::new();
    message.encode(compat, &mut out);
    let read = Message::decode(&out);
    prop_assert_eq!(read.as_ref(), Ok(message));
    Ok(len_of(&out))
}

proptest! {
    #[test]
    fn intents_and_events_round_trip(
        at in ltime(),
        name in bytes(),
        payload in proptest::option::of(bytes()),
        flag: bool,
        compat in compat(),
    ) {
        let node = text(&name);
        round_trip(&Message::Join(Join { ltime: at, node: node.clone() }), compat)?;
        round_trip(&Message::Leave(Leave { ltime: at, node: node.clone(), prune: flag }), compat)?;
        let event = UserEvent {
            ltime: at,
            name: node,
            payload: payload.as_deref().map(Into::into),
            coalesce: flag,
        };
        round_trip(&Message::UserEvent(event), compat)?;
    }

    #[test]
    fn queries_and_responses_round_trip(
        (at, id, flags) in (ltime(), any::<u32>(), any::<u32>()),
        (address, port, relay_factor) in (0..17usize, any::<u16>(), any::<u8>()),
        (source, name) in (short(), bytes()),
        payload in proptest::option::of(bytes()),
        filters in proptest::collection::vec(short(), 0..20),
        timeout in prop_oneof![any::<i64>(), 0..4_000_000_000i64, -200..200i64],
        compat in compat(),
    ) {
        let address = vec![7; address];
        let query = Query {
            ltime: at,
            id,
            address: Some(text(&address)),
            port,
            source_node: text(&source),
            filters: (!filters.is_empty()).then(|| filters.iter().map(|f| text(f)).collect()),
            flags,
            relay_factor,
            timeout,
            name: text(&name),
            payload: payload.as_deref().map(Into::into),
        };
        round_trip(&Message::Query(query), compat)?;
        let response = QueryResponse {
            ltime: at,
            id,
            from: text(&source),
            flags,
            payload: payload.as_deref().map(Into::into),
        };
        let mut inner = Vec::new();
        response.encode(&mut inner);
        round_trip(&Message::QueryResponse(response), compat)?;
        let to = UdpAddress { ip: Some(text(&address)), port: port.into(), zone: text(b"") };
        let header = RelayHeader { address: to, name: text(&source) };
        round_trip(&Message::Relay(Relay { header, inner: inner.into() }), compat)?;
    }

    #[test]
    fn filters_round_trip(
        names in proptest::collection::vec(short(), 0..40),
        tag in short(),
        expr in bytes(),
    ) {
        for filter in [
            Filter::Nodes(names.iter().map(|n| text(n)).collect()),
            Filter::Tag(TagFilter { tag: text(&tag), expr: text(&expr) }),
        ] {
            let mut out = Vec::new();
            filter.encode(&mut out);
            prop_assert_eq!(Filter::decode(&out), Ok(filter));
        }
    }

    #[test]
    fn key_messages_conflict_responses_and_tags_round_trip(
        key in bytes(),
        (keys, key_len) in (0..40u32, 0..50usize),
        (message, name) in (bytes(), short()),
        pairs in proptest::collection::vec((short(), short()), 0..40),
        port: u16,
        compat in compat(),
    ) {
        round_trip(&Message::KeyRequest(KeyRequest { key: Some(text(&key)) }), compat)?;
        let listed = vec![b'k'; key_len];
        let response = KeyResponse {
            result: true,
            message: text(&message),
            keys: (keys > 0).then(|| vec![text(&listed); keys as usize]),
            primary_key: text(&listed),
        };
        round_trip(&Message::KeyResponse(response), compat)?;

        let mut out = Vec::new();
        let pairs: Vec<_> = pairs.iter().map(|(k, v)| (text(k), text(v))).collect();
        tags::encode(&pairs, &mut out);
        let read = tags::decode(&out);
        prop_assert_eq!(read.as_ref(), Ok(&pairs));
        let member = Member {
            name: text(&name),
            address: Some(text(&[10, 0, 0, 1])),
            port,
            tags: Some(pairs),
            status: 4,
            protocol_max: 5,
            ..Member::default()
        };
        round_trip(&Message::ConflictResponse(Some(member)), compat)?;
    }

    #[test]
    fn coordinates_round_trip(vec in proptest::collection::vec(any::<f64>(), 0..10), error: f64) {
        let coordinate = Coordinate { vec, error, adjustment: -error, height: 0.5 };
        let mut out = Vec::new();
        coordinate.encode(&mut out);
        let mut again = Vec::new();
        Coordinate::decode(&out).expect("an encoded coordinate decodes").encode(&mut again);
        prop_assert_eq!(&out, &again);
        if coordinate.vec.len() == 8 {
            prop_assert_eq!(len_of(&out), len::COORDINATE);
        }
    }

    #[test]
    fn states_round_trip_and_have_the_computed_length(
        ring in proptest::sample::select(vec![0usize, 1, 15, 16, 512]),
        members in proptest::collection::vec((short(), ltime(), any::<bool>()), 0..40),
        slots in proptest::collection::vec(
            (ltime(), proptest::collection::vec((short(), proptest::option::of(bytes())), 0..20)),
            0..20,
        ),
        (clock, event_clock, query_clock) in (ltime(), ltime(), ltime()),
    ) {
        let event_buffer = ring as u32;
        let mut len =
            StateLen { event_buffer, clock, event_clock, query_clock, ..StateLen::default() };
        let mut state = State {
            ltime: clock,
            event_ltime: event_clock,
            query_ltime: query_clock,
            events: vec![None; ring],
            ..State::default()
        };
        for (name, ltime, has_left) in &members {
            len.members += 1;
            len.member_bytes += u64::from(len::status_entry(len_of(name), *ltime));
            state.status_ltimes.push((text(name), *ltime));
            if *has_left {
                len.left += 1;
                len.left_bytes += u64::from(raw_len(len_of(name)));
                state.left_members.push(text(name));
            }
        }
        for (i, (at, events)) in slots.iter().enumerate().take(ring) {
            let slot = EventsAtTime {
                ltime: *at,
                events: events
                    .iter()
                    .map(|(name, payload)| BufferedEvent {
                        name: text(name),
                        payload: payload.as_deref().map(Into::into),
                    })
                    .collect(),
            };
            let events_len = events
                .iter()
                .map(|(name, payload)| len::slot_event(len_of(name), payload.as_deref().map(len_of)));
            len.slots += 1;
            len.slot_bytes += u64::from(len::slot(*at, events.len() as u32, events_len.sum()));
            state.events[i] = Some(slot);
        }
        prop_assert_eq!(round_trip(&Message::PushPull(state), Compat::Head)?, len.bytes());
    }
}
