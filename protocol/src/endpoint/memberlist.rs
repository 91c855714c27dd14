//! A memberlist node for a real network.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use super::{
    Config, ConfigError, ConnectionId, Error, Key, MemberStatus, Transmit,
    node::{CallEnv, Endpoint, Layer, START, packet_limit, timeout_nanos},
    store::Effect,
};
use crate::{
    intern::LiveIds,
    member::{MemberState, MemberStateId},
    message::Message,
    queue::{BroadcastName, Notify},
    swim::{Event, Input, JoinInitiator, Node},
    wire::stream::MAX_BYTES,
};

/// A member of a memberlist cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Member {
    /// The member's name.
    pub name: String,
    /// The member's address.
    pub address: SocketAddr,
    /// The member's status in this node's view.
    pub status: MemberStatus,
    /// The member's metadata.
    pub meta: Vec<u8>,
}

/// An event from a [`Memberlist`] node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MemberlistEvent {
    /// A member joined or came back (`NotifyJoin`). The first event is about the node itself.
    Joined(Member),
    /// A member left or was declared dead, as its state tells (`NotifyLeave`).
    Left(Member),
    /// A member's metadata changed (`NotifyUpdate`).
    Updated(Member),
    /// A second node claims a known member's name, and is ignored (`NotifyConflict`).
    Conflict {
        /// The known member.
        member: Member,
        /// The address of the second node.
        other: SocketAddr,
    },
    /// A user message arrived (`NotifyMsg`). It can arrive many times, and is not passed on.
    Message(Vec<u8>),
    /// A peer's application state arrived in a push/pull sync (`MergeRemoteState`).
    RemoteState {
        /// The state, which is never empty.
        state: Vec<u8>,
        /// Whether the sync is part of a join.
        join: bool,
    },
    /// [`Memberlist::join`] has tried all addresses.
    JoinFinished {
        /// The number of addresses that answered.
        contacted: u32,
    },
    /// [`Memberlist::leave`] has finished, and the node can be dropped.
    LeaveFinished {
        /// Whether the message was gossiped before the timeout.
        in_time: bool,
    },
}

/// A node in a cluster of HashiCorp's [memberlist](https://github.com/hashicorp/memberlist).
///
/// The [crate documentation](crate) has an example, and describes how to drive a node. Names in
/// parentheses are those of the Go API.
#[derive(Debug)]
pub struct Memberlist(Box<Endpoint<Plain>>);

/// The layer of a node without Serf.
#[derive(Default)]
struct Plain {
    local_state: Vec<u8>,
}

impl Memberlist {
    /// Creates a node that knows only itself (`Create`).
    ///
    /// # Errors
    ///
    /// Fails if a setting is invalid.
    pub fn new(mut config: Config, now: Instant) -> Result<Self, ConfigError> {
        if !config.tags.is_empty() {
            return Err(ConfigError::new("tags", "only Serf nodes have tags; use `meta` instead"));
        }
        let meta = std::mem::take(&mut config.meta);
        let (memberlist, _) = config.validate()?;
        let (mut endpoint, identity) =
            Endpoint::new(&config, (memberlist, None), Plain::default(), meta, now)?;
        endpoint.call(|node, _, mut env| *node = Node::create(&mut env, identity, START));
        endpoint.finish();
        Ok(Self(Box::new(endpoint)))
    }

    common_methods!(MemberlistEvent);

    /// Returns the alive and suspect members, including this node, in arbitrary order (`Members`).
    pub fn members(&self) -> impl Iterator<Item = Member> {
        let all = self.0.store.view.iter().map(|(_, state)| member(&self.0, state));
        all.filter(|member| !member.status.is_dead_or_left())
    }

    /// Returns the alive or suspect member with this name.
    pub fn member(&self, name: &str) -> Option<Member> {
        let store = &self.0.store;
        let found = member(&self.0, store.view.get(*store.names.get(name)?)?);
        (!found.status.is_dead_or_left()).then_some(found)
    }

    /// Joins a cluster by syncing with each address in turn (`Join`). Replaces an unfinished join.
    /// Ends with [`MemberlistEvent::JoinFinished`].
    pub fn join(&mut self, now: Instant, addresses: &[SocketAddr]) {
        let ids: Vec<_> = addresses.iter().map(|&to| self.0.store.intern_address(to)).collect();
        self.call(now, |node, env| node.join(env, &ids, JoinInitiator::Application));
    }

    /// Announces that this node is leaving (`Leave`). Keep driving the node until
    /// [`MemberlistEvent::LeaveFinished`], which takes at most `timeout`.
    pub fn leave(&mut self, now: Instant, timeout: Duration) {
        self.call(now, |node, env| node.leave(env, timeout_nanos(timeout)));
    }

    /// Announces new metadata (`UpdateNode`).
    ///
    /// # Errors
    ///
    /// Fails if `meta` is longer than 512 bytes or does not fit in a packet.
    pub fn set_meta(&mut self, now: Instant, meta: &[u8]) -> Result<(), Error> {
        let attributes = self.0.own_attributes(meta.to_vec())?;
        self.call(now, |node, env| node.update(env, attributes, 0));
        Ok(())
    }

    /// Sets the application state that the node sends in push/pull syncs (`LocalState`).
    ///
    /// # Errors
    ///
    /// Fails if `state` is longer than 10 MiB.
    pub fn set_local_state(&mut self, state: Vec<u8>) -> Result<(), Error> {
        Error::check_len(state.len(), MAX_BYTES as usize / 2)?;
        self.0.layer.local_state = state;
        Ok(())
    }

    /// Gossips a user message until it reaches the retransmit limit (`QueueBroadcast`). To reach
    /// all members of a large cluster, receivers must broadcast it again the first time they see it.
    ///
    /// # Errors
    ///
    /// Fails if the message does not fit in a packet of [`Config::udp_buffer_size`] bytes.
    pub fn broadcast(&mut self, now: Instant, message: &[u8]) -> Result<(), Error> {
        let id = self.intern_message(message, packet_limit(&self.0.config))?;
        let (message, len) = (Message::user(id), message.len() as u32);
        self.0.store.out.broadcasts.push(BroadcastName::Unique, message, len, Notify::None, false);
        self.call(now, |node, env| node.rearm_gossip(env, false));
        Ok(())
    }

    /// Sends a user message in a UDP packet (`SendBestEffort`).
    ///
    /// # Errors
    ///
    /// Fails if the message does not fit in a packet of [`Config::udp_buffer_size`] bytes.
    pub fn send_best_effort(
        &mut self,
        now: Instant,
        to: SocketAddr,
        message: &[u8],
    ) -> Result<(), Error> {
        let id = self.intern_message(message, packet_limit(&self.0.config))?;
        let to = self.0.store.intern_address(to);
        self.call(now, |node, env| node.send_best_effort(env, to, id));
        Ok(())
    }

    /// Sends a user message over TCP (`SendReliable`). The peer does not confirm it.
    ///
    /// # Errors
    ///
    /// Fails if the message is longer than 10 MiB.
    pub fn send_reliable(
        &mut self,
        now: Instant,
        to: SocketAddr,
        message: &[u8],
    ) -> Result<(), Error> {
        let id = self.intern_message(message, MAX_BYTES / 2)?;
        let to = self.0.store.intern_address(to);
        self.call(now, |node, env| node.send_reliable(env, to, id));
        Ok(())
    }

    fn intern_message(&mut self, message: &[u8], limit: u32) -> Result<u32, Error> {
        Error::check_len(message.len(), limit as usize)?;
        self.0.codec.decoded_bytes += message.len();
        Ok(self.0.codec.intern_message(&mut self.0.store.world.interner, message))
    }

    fn call(&mut self, now: Instant, call: impl FnOnce(&mut Node, &mut CallEnv<'_, '_>)) {
        self.0.set_time(now);
        self.0.call(|node, _, mut env| call(node, &mut env));
        self.0.finish();
    }
}

fn member(endpoint: &Endpoint<Plain>, state: MemberStateId) -> Member {
    let MemberState { member, status, attributes, .. } = endpoint.store.world.interner.state(state);
    Member {
        name: endpoint.store.name(member),
        address: endpoint.address_in(attributes),
        status,
        meta: endpoint.codec.meta(member, attributes).to_vec(),
    }
}

impl Layer for Plain {
    type Event = MemberlistEvent;

    fn handle(&mut self, node: &mut Node, mut env: CallEnv<'_, '_>, input: Input<'_>) {
        node.handle(&mut env, input);
    }

    fn local_state(&self) -> &[u8] {
        &self.local_state
    }

    fn translate(endpoint: &mut Endpoint<Self>, effect: &Effect) -> Option<MemberlistEvent> {
        let Effect::Swim(event) = *effect else { return None };
        Some(match event {
            Event::StateChanged { old, new, .. } => {
                let old = old.map(|old| member(endpoint, old));
                let new = member(endpoint, new);
                match (
                    old.filter(|old| !old.status.is_dead_or_left()),
                    new.status.is_dead_or_left(),
                ) {
                    (None, false) => MemberlistEvent::Joined(new),
                    (Some(_), true) => MemberlistEvent::Left(new),
                    (Some(old), false) if old.meta != new.meta => MemberlistEvent::Updated(new),
                    _ => return None,
                }
            }
            Event::Conflict { claimed, held, .. } => MemberlistEvent::Conflict {
                member: member(endpoint, held),
                other: endpoint.store.addresses[claimed.0],
            },
            Event::UserMessage { message_id } => {
                MemberlistEvent::Message(endpoint.codec.message(message_id).to_vec())
            }
            Event::Merged { join, .. } if !endpoint.remote_state.is_empty() => {
                MemberlistEvent::RemoteState {
                    state: std::mem::take(&mut endpoint.remote_state),
                    join,
                }
            }
            Event::Joined { successes, .. } => {
                MemberlistEvent::JoinFinished { contacted: successes }
            }
            Event::LeaveReturned { in_time } => MemberlistEvent::LeaveFinished { in_time },
            _ => return None,
        })
    }

    fn collect(endpoint: &mut Endpoint<Self>, limit: u32, _: &mut LiveIds) {
        endpoint.store.out.broadcasts.prune(limit, false);
    }
}
