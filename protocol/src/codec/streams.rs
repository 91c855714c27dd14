//! Translates the messages on TCP connections.

use super::{
    Codec, Directory, LocalNode, Tables, decode_member, encode_member,
    packets::{ping, ping_target},
};
use crate::{
    member::{MemberId, MemberState, MemberStateId, Status},
    order::MemberOrder,
    swim::StreamMessage,
    view::PlainTable,
    wire::{
        self, Malformed, MessageType, PushNodeState, PushPullHeader, label,
        msgpack::Reader,
        stream::{self, PushPull},
    },
};

/// The maximum length of a peer's error message that is kept, in characters.
const MAX_ERROR_CHARS: usize = 200;

/// The direction of a message on a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the node that opened the connection. Only a request starts with a label.
    Request,
    /// To the node that opened the connection.
    Reply,
}

/// A received TCP message. Pass `message` to [`release`] once it has been handled.
#[derive(Clone, Debug)]
pub struct DecodedStream {
    /// The message.
    pub message: StreamMessage,
    /// The members that may have sent it: the source of a ping, or the alive members in a list.
    pub senders: Vec<MemberId>,
    /// The delegate's state in a push/pull sync, unless the delegate is Serf.
    pub user_state: Vec<u8>,
}

/// The reason why a TCP message was not decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamFailure {
    /// The message is malformed, or its label or encryption is wrong.
    Malformed(Malformed),
    /// The message is the peer's error reply, with this text.
    Remote(String),
    /// The message refers to something that the directory does not accept.
    Ignored,
}

impl From<Malformed> for StreamFailure {
    fn from(malformed: Malformed) -> Self {
        Self::Malformed(malformed)
    }
}

/// Frees the member lists that a message holds.
pub fn release(tables: &mut Tables<'_>, message: StreamMessage) {
    if let StreamMessage::State { members, user_state, .. } = message {
        tables.lists.release(members);
        tables.serf.release(user_state).into_iter().for_each(|id| tables.serf_lists.release(id));
    }
}

impl Codec {
    /// Decodes a complete message, as collected by a [`stream::Receiver`].
    pub fn decode_stream(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        direction: Direction,
        bytes: &[u8],
    ) -> Result<DecodedStream, StreamFailure> {
        let opened = self.with_receive_options(local.config, |options| match direction {
            Direction::Reply => stream::read(bytes, options),
            Direction::Request => {
                stream::read(label::check(bytes, options.label, options.skip_label_check)?, options)
            }
        })?;
        self.decoded_bytes += opened.len();
        if let Some((&first, body)) = opened.split_first()
            && first == MessageType::PushPull as u8
            && Reader::new(body).record::<PushPullHeader>()?.nodes > self.max_members.into()
        {
            return Err(Malformed::TooLarge { limit: self.max_members }.into());
        }
        let (message, sender) = match stream::StreamMessage::decode(&opened)? {
            stream::StreamMessage::PushPull(state) => {
                return Ok(self.decode_state(directory, local, state));
            }
            stream::StreamMessage::User(bytes) => {
                let message_id = self.decode_user(directory, local, &bytes);
                (message_id.map(|message_id| StreamMessage::User { message_id }), None)
            }
            stream::StreamMessage::Plain(wire::Message::Ping(ping)) => {
                let target = ping_target(directory, local, &ping.node);
                let message = target.map(|target| StreamMessage::Ping { seq: ping.seq, target });
                (message, decode_member(directory, &ping.source_node))
            }
            stream::StreamMessage::Plain(wire::Message::Ack(ack)) => {
                (Some(StreamMessage::Ack { seq: ack.seq }), None)
            }
            stream::StreamMessage::Plain(wire::Message::Err(error)) => {
                let text = String::from_utf8_lossy(&error.text);
                return Err(StreamFailure::Remote(text.chars().take(MAX_ERROR_CHARS).collect()));
            }
            stream::StreamMessage::Plain(_) => (None, None),
        };
        let message = message.ok_or(StreamFailure::Ignored)?;
        Ok(DecodedStream { message, senders: Vec::from_iter(sender), user_state: Vec::new() })
    }

    fn decode_state(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        state: PushPull<'_>,
    ) -> DecodedStream {
        let (mut table, mut order, mut senders) = (PlainTable::default(), Vec::new(), Vec::new());
        for node in &state.nodes {
            let Some((member, member_state)) = self.decode_entry(directory, node) else { continue };
            if table.get(member).is_none() {
                table.set(member, member_state);
                order.push(member);
                senders.extend((node.state == Status::Alive as i64).then_some(member));
            }
        }
        let members = directory.tables().lists.import(table, MemberOrder::listed(order));
        let (id, user_state) = if local.serf.is_some() {
            (super::serf::decode_state(directory, &state.user_state).unwrap_or(0), Vec::new())
        } else {
            (0, state.user_state.into_owned())
        };
        let message = StreamMessage::State { members, join: state.join, user_state: id };
        DecodedStream { message, senders, user_state }
    }

    /// Interns an entry of a member list. A merge reads the attributes of alive members only.
    fn decode_entry(
        &mut self,
        directory: &mut dyn Directory,
        node: &PushNodeState<'_>,
    ) -> Option<(MemberId, MemberStateId)> {
        let PushNodeState { name, address, port, meta, incarnation, state, versions } = node;
        let statuses = [Status::Alive, Status::Suspect, Status::Dead, Status::Left];
        let status = statuses.into_iter().find(|status| *status as i64 == *state)?;
        let (member, attributes) = if status == Status::Alive {
            self.decode_alive(directory, name, (address, *port), meta, versions)?
        } else {
            (decode_member(directory, name)?, crate::member::Interner::NO_ATTRIBUTES)
        };
        let member_state = MemberState { member, status, incarnation: *incarnation, attributes };
        Some((member, directory.tables().interner.intern_state(member_state)))
    }

    /// Encodes a message and frees its member lists. `user_state` is the delegate's state for a
    /// push/pull sync, unless the delegate is Serf.
    pub fn encode_stream(
        &mut self,
        directory: &mut dyn Directory,
        local: LocalNode<'_>,
        direction: Direction,
        message: StreamMessage,
        user_state: &[u8],
    ) -> Option<Vec<u8>> {
        let (mut bytes, compat) = (Vec::new(), local.config.compat);
        match message {
            StreamMessage::Ping { seq, target } => {
                ping(directory, local, seq, target)?.encode(&mut bytes);
            }
            StreamMessage::Ack { seq } => wire::Ack { seq, payload: None }.encode(&mut bytes),
            StreamMessage::User { message_id } => {
                let payload = self.encode_user(directory, local, message_id)?;
                stream::StreamMessage::User(payload.into()).encode(compat, &mut bytes);
            }
            StreamMessage::State { members, join, user_state: id } => {
                let (mut nodes, mut records) = (0, Vec::new());
                for (member, id) in directory.tables().lists.export(members) {
                    let MemberState { status, incarnation, attributes, .. } =
                        directory.tables().interner.state(id);
                    let name = encode_member(directory, member);
                    let alive = self.encode_alive(directory, local, (member, attributes));
                    let Some((address, port, meta, versions)) = alive else { continue };
                    let state = status as i64;
                    PushNodeState { name, address, port, meta, incarnation, state, versions }
                        .encode(compat, &mut records);
                    nodes += 1;
                }
                let serf = local.serf.filter(|_| id > 0);
                let serf =
                    serf.map(|serf| super::serf::encode_state(&directory.tables(), serf, id));
                let user_state = serf.as_deref().unwrap_or(user_state);
                PushPullHeader { nodes, user_state_len: user_state.len() as i64, join }
                    .encode(compat, &mut bytes);
                bytes.extend([&records, user_state].concat());
                release(&mut directory.tables(), message);
            }
        }
        Some(self.wrap_stream(local, direction, &bytes))
    }

    /// Returns the reply to a request that could not be read, or `None` if memberlist closes the
    /// connection without one (memberlist 11.3).
    pub fn error_reply(
        &mut self,
        local: LocalNode<'_>,
        failure: &StreamFailure,
    ) -> Option<Vec<u8>> {
        let StreamFailure::Malformed(error @ (Malformed::Key | Malformed::Encryption)) = failure
        else {
            return None;
        };
        let mut bytes = Vec::new();
        wire::ErrResponse { text: error.to_string().into_bytes().into() }.encode(&mut bytes);
        Some(self.wrap_stream(local, Direction::Reply, &bytes))
    }

    fn wrap_stream(&mut self, local: LocalNode<'_>, direction: Direction, bytes: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        self.with_send_options(local, |options| {
            if direction == Direction::Request {
                label::write(options.label, &mut out);
            }
            stream::write(bytes, options, &mut out);
        });
        out
    }
}
