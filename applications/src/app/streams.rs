//! Messages sent over TCP: direct messages to one member, and broadcasts that are too large to
//! gossip.
//!
//! Each channel sends its large broadcasts one at a time. The next one starts when the slowest
//! connection of the previous one has finished (Alertmanager's `cluster/channel.go`).

use std::collections::VecDeque;

use wavetank_protocol::{
    member::AddressId,
    swim::{StreamAction, StreamEvent, StreamKind, StreamMessage},
    time::{NEVER, Time},
    view::View,
};

use super::{AppNode, AppOutbox, Kind, event::Event};

/// Token bit that distinguishes the application's connections from memberlist's.
const APP_TOKEN_BIT: u32 = 1 << 31;

/// Number of channels. Each has its own queue and worker.
pub const CHANNELS: usize = 2;

/// A TCP connection that is still being dialed.
#[derive(Clone, Copy, Debug)]
struct PendingDial {
    token: u32,
    message_id: u32,
    deadline: Time,
    /// The channel of a large broadcast, or `None` for a direct message.
    channel: Option<u8>,
}

/// The large broadcasts on one channel.
#[derive(Clone, Debug, Default)]
struct Channel {
    /// IDs of the messages waiting behind the current one.
    waiting: VecDeque<u32>,
    /// Number of open connections for the current broadcast.
    open: u32,
}

/// The TCP connections of one node's application.
#[derive(Clone, Debug, Default)]
pub struct Streams {
    last_token: u32,
    pending_dials: Vec<PendingDial>,
    channels: [Channel; CHANNELS],
}

impl Streams {
    /// Returns the earliest dial timeout.
    pub fn deadline(&self) -> Time {
        self.pending_dials.iter().map(|d| d.deadline).min().unwrap_or(NEVER)
    }

    /// Returns the IDs of the messages that have not been sent yet.
    pub fn messages(&self) -> impl Iterator<Item = u32> + '_ {
        let pending_dials = self.pending_dials.iter().map(|d| d.message_id);
        pending_dials.chain(self.channels.iter().flat_map(|c| c.waiting.iter().copied()))
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Sends a message to one address over TCP.
    pub(super) fn send_by_stream(&mut self, to: AddressId, message_id: u32, channel: Option<u8>) {
        let streams = &mut self.app.streams;
        streams.last_token = streams.last_token.wrapping_add(1) & !APP_TOKEN_BIT;
        let token = streams.last_token | APP_TOKEN_BIT;
        let deadline = self.env.now + self.env.config.tcp_timeout;
        streams.pending_dials.push(PendingDial { token, message_id, deadline, channel });
        self.env.out.stream_action(StreamAction::Dial { token, to, kind: StreamKind::Message });
        self.app.timers_dirty = true;
    }

    /// Sends a broadcast to each member over TCP, after the earlier broadcasts on its channel.
    /// Drops it if the channel's queue is full.
    pub(super) fn broadcast_by_stream(&mut self, message_id: u32, channel: u8) {
        let Channel { waiting, open } = &mut self.app.streams.channels[usize::from(channel)];
        if *open > 0 && waiting.len() >= self.config.stream_queue as usize {
            self.env.out.emit_app(Event::MessageDropped);
            return;
        }
        waiting.push_back(message_id);
        self.next_in_channel(channel);
    }

    /// Begins the next large broadcast of a channel, if none is being sent.
    fn next_in_channel(&mut self, channel: u8) {
        let i = usize::from(channel);
        while self.app.streams.channels[i].open == 0
            && let Some(message_id) = self.app.streams.channels[i].waiting.pop_front()
        {
            for to in self.peers() {
                self.app.streams.channels[i].open += 1;
                self.send_by_stream(to, message_id, Some(channel));
            }
        }
    }

    /// Handles a connection event. Returns `false` if the connection is not the application's.
    pub(super) fn handle_stream_event(&mut self, event: StreamEvent) -> bool {
        let (token, connected) = match event {
            StreamEvent::Connected { token } => (token, true),
            StreamEvent::Failed { token, .. } | StreamEvent::Reply { token, .. } => (token, false),
            StreamEvent::Request { .. } => return false,
        };
        if token & APP_TOKEN_BIT == 0 {
            return false;
        }
        let pending_dials = &mut self.app.streams.pending_dials;
        if let Some(i) = pending_dials.iter().position(|d| d.token == token) {
            let stream = pending_dials.remove(i);
            if connected {
                let message_id = stream.message_id;
                let len = self.env.world.interner.user_message_len(message_id);
                let (sizes, config) = (&mut self.env.world.sizes, self.env.config);
                let len = match self.config.kind {
                    Kind::UserProgram | Kind::Ring => sizes.stream_user(config, len),
                    Kind::Alertmanager | Kind::NetworkDb => sizes.stream_text(config, len),
                };
                let message = StreamMessage::User { message_id };
                self.env.out.stream_action(StreamAction::Send { token, message, len });
            }
            self.stream_ended(stream, connected);
        }
        true
    }

    /// Closes the connections whose dials have timed out.
    pub(super) fn expire_dials(&mut self) {
        let now = self.env.now;
        while let Some(i) = self.app.streams.pending_dials.iter().position(|d| d.deadline <= now) {
            let stream = self.app.streams.pending_dials.remove(i);
            self.env.out.stream_action(StreamAction::Close { token: stream.token });
            self.stream_ended(stream, false);
        }
    }

    /// Finishes a message's connection and continues with the next broadcast on its channel. `sent`
    /// is whether the message was sent.
    fn stream_ended(&mut self, stream: PendingDial, sent: bool) {
        self.app.timers_dirty = true;
        if !sent {
            self.env.out.emit_app(Event::SendFailed);
            self.sync_failed(stream.message_id);
        }
        if let Some(channel) = stream.channel {
            self.app.streams.channels[usize::from(channel)].open -= 1;
            self.next_in_channel(channel);
        }
    }
}
