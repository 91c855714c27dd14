//! memberlist's log lines (memberlist 15), worded as in the simulated release.
//!
//! Some details are synthesized: TCP connections get ports from Linux's ephemeral range, a rejected
//! UDP send usually fails with "network is unreachable", and metadata is shown by length.

use std::{collections::BTreeMap, fmt};

use wavetank_applications::Config;
use wavetank_protocol::{
    Compat, Nanos,
    config::RejectReason,
    member::{AddressId, AttributesId, Interner, MemberId, MemberState, MemberStateId},
    message::{MessageKind, Packet, Primary, Purpose},
    swim::{DialPurpose, Event, JoinInitiator, ProbeEnd, Refusal, Source, StreamError},
    wire::MessageType,
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{Slot, cluster::LONGEST_DATAGRAM, units::write_duration};

use super::{Level, Message};

/// An outbound TCP connection.
#[derive(Debug)]
struct Dial {
    /// The node's identifier for the connection.
    token: u32,
    to: AddressId,
    purpose: DialPurpose,
    is_connected: bool,
}

/// Formats a node's memberlist log lines and tracks the state that they need.
#[derive(Debug)]
pub(super) struct MemberlistLog<'p> {
    scenario: &'p CheckedScenario,
    /// The settings of the process.
    pub(super) config: Config,
    /// Each member's latest known address, initially the address of its slot.
    addresses: BTreeMap<MemberId, AddressId>,
    /// Outbound connections, at most one per purpose.
    dials: Vec<Dial>,
    /// The remote address and token of each accepted connection, by ID.
    accepted: BTreeMap<u32, (AddressId, u32)>,
    /// Errors so far in the application's current join.
    join_errors: Vec<String>,
    /// Total time allowed for the latest probe, including indirect probes.
    scaled_probe_interval: Nanos,
    /// The sequence number of the latest probe.
    probe_seq: u32,
    /// The primary message of the last packet received.
    last_primary: Primary,
    /// The message type (first byte) of the last packet received.
    last_type: u8,
}

impl<'p> MemberlistLog<'p> {
    pub(super) fn new(scenario: &'p CheckedScenario, config: Config) -> Self {
        Self {
            scenario,
            config,
            addresses: BTreeMap::new(),
            dials: Vec::new(),
            accepted: BTreeMap::new(),
            join_errors: Vec::new(),
            scaled_probe_interval: 0,
            probe_seq: 0,
            last_primary: Primary::None,
            last_type: 0,
        }
    }

    /// Resets per-process state when the node restarts.
    pub(super) fn restart(&mut self) {
        *self = Self {
            addresses: std::mem::take(&mut self.addresses),
            ..Self::new(self.scenario, self.config.clone())
        };
    }

    /// Registers a process that has started or stopped. A slot's initial address ID equals its
    /// index.
    pub(super) fn process(&mut self, member: MemberId, slot: Slot) {
        self.addresses.entry(member).or_insert(AddressId(slot.0));
    }

    /// Returns the latest address of a member whose process has started.
    pub(super) fn address(&self, member: MemberId) -> AddressId {
        self.addresses.get(&member).copied().unwrap_or_default()
    }

    /// Formats an address as `IP:PORT`.
    pub(super) fn address_text(&self, address: AddressId) -> String {
        address.text(self.scenario.preset.port)
    }

    /// Clears the collected errors of a join, and returns their combined text if there are any.
    pub(super) fn take_join_error(&mut self) -> Option<String> {
        let errors = std::mem::take(&mut self.join_errors);
        let count = match errors.len() {
            0 => return None,
            1 => "1 error".to_owned(),
            n => format!("{n} errors"),
        };
        Some(format!("{count} occurred:\n\t* {}", errors.join("\n\t* ")))
    }

    /// Formats an error message, which only v0.2.2 capitalizes.
    pub(super) fn error_text(&self, text: impl fmt::Display) -> String {
        let text = text.to_string();
        let (first, rest) = text.split_at(1);
        let is_head = self.config.compat == Compat::Head;
        (if is_head { first.to_lowercase() } else { first.to_uppercase() }) + rest
    }

    fn reject_error(&self, reason: RejectReason) -> String {
        let part = match reason {
            RejectReason::Key | RejectReason::Label(_) => "installed keys",
            RejectReason::Encrypted => "is not configured",
            RejectReason::Plaintext => "is not encrypted",
        };
        // The dialer gets the same error without a source.
        self.error_text(Message::Undecryptable.worded(part, &[&""]).trim_end_matches(" from="))
    }

    /// Formats the address from which a message came.
    fn source_text(&self, source: Source) -> String {
        match source {
            Source::Packet(address) => self.address_text(address),
            Source::Stream(stream) => match self.accepted.get(&stream) {
                Some(&(address, token)) => ephemeral_address(address, token),
                None => "<unknown address>".to_owned(),
            },
        }
    }

    fn stream_error(&self, dial: &Dial, error: StreamError, me: MemberId) -> String {
        let to = self.address_text(dial.to);
        let read = || format!("read tcp {}->{to}", ephemeral_address(self.address(me), dial.token));
        match error {
            StreamError::Refused => format!("dial tcp {to}: connect: connection refused"),
            StreamError::TimedOut if !dial.is_connected => format!("dial tcp {to}: i/o timeout"),
            StreamError::TimedOut => format!("{}: i/o timeout", read()),
            StreamError::Reset => format!("{}: read: connection reset by peer", read()),
            StreamError::Closed => "EOF".to_owned(),
            StreamError::Remote(reason) => format!("remote error: {}", self.reject_error(reason)),
            StreamError::Unreadable(reason) => self.reject_error(reason),
        }
    }

    /// Remembers the packet that the process has received, readable or not.
    pub(super) fn delivered(&mut self, packet: &Packet<'_>) {
        let kind = match packet.primary {
            _ if packet.purpose == Purpose::Gossip => MessageType::Crc,
            _ if !packet.messages.is_empty() => MessageType::Compound,
            Primary::None | Primary::Ping { .. } => MessageType::Ping,
            Primary::IndirectPing { .. } => MessageType::IndirectPing,
            Primary::Ack { .. } => MessageType::Ack,
            Primary::Nack { .. } => MessageType::Nack,
        };
        (self.last_primary, self.last_type) = (packet.primary, kind as u8);
    }

    /// Returns the line for an accepted TCP connection, or `None` if it was already logged.
    pub(super) fn accepted(&mut self, stream: u32, from: AddressId, token: u32) -> Option<String> {
        // A paused process reports the connection again when it resumes.
        let known = self.accepted.insert(stream, (from, token)) == Some((from, token));
        (!known)
            .then(|| format!("Stream connection from={}", self.source_text(Source::Stream(stream))))
    }

    /// Returns the line for a packet or connection that the node cannot decode.
    pub(super) fn unreadable(&self, source: Source, why: RejectReason) -> String {
        let from = self.source_text(source);
        let what = if matches!(source, Source::Packet(_)) { "packet" } else { "stream" };
        match (why, source) {
            (RejectReason::Label(_), _) if self.config.skip_inbound_label_check => {
                format!("unexpected double {what} label header: from={from}")
            }
            (RejectReason::Label(id), _) => {
                let label = self.scenario.labels.get(usize::from(id)).map_or("", String::as_str);
                let text = Message::WrongLabel.text(&[&format_args!("{label:?}"), &from]);
                format!("discarding {what} {text}")
            }
            (_, Source::Stream(_)) => {
                format!("failed to receive: {} from={from}", self.reject_error(why))
            }
            // The node has no keys, or accepts packets that it cannot decrypt. It misreads the
            // first byte, the encryption version, as the message type.
            (RejectReason::Encrypted | RejectReason::Key, _)
                if why == RejectReason::Encrypted || !self.config.gossip_verify_incoming =>
            {
                let mut configs = self.scenario.plan.cluster.configs.iter();
                let version = configs.find_map(|c| c.encryption).map_or(1, |e| e.version);
                let kind = if version == 0 { "ping" } else { "indirect ping" };
                format!(
                    "Failed to decode {kind} request: msgpack decode error [pos 1]: only encoded map or array \
                     can be decoded into a struct from={from}"
                )
            }
            // The node misreads the first byte, the message type, as the encryption version.
            (RejectReason::Plaintext, _) if self.last_type > 1 => {
                let why = self
                    .error_text(format_args!("unsupported encryption version {}", self.last_type));
                format!("Decrypt packet failed: {why} from={from}")
            }
            _ => format!(
                "Decrypt packet failed: {} from={from}",
                self.reject_error(RejectReason::Key)
            ),
        }
    }

    /// Returns the error for a failed UDP send of `len` bytes.
    pub(super) fn send_error(&self, me: MemberId, to: AddressId, len: u32) -> String {
        let (own, to) = (self.address_text(self.address(me)), self.address_text(to));
        let why =
            if len > LONGEST_DATAGRAM { "message too long" } else { "network is unreachable" };
        format!("write udp {own}->{to}: {}", Message::SendFailed.text(&[&why]))
    }

    /// Returns the line for a packet that the host refused to send.
    pub(super) fn send_failed(
        &self,
        interner: &Interner,
        me: MemberId,
        to: AddressId,
        packet: &Packet<'_>,
    ) -> String {
        let (why, to) = (self.send_error(me, to, packet.len), self.address_text(to));
        let udp = if self.config.compat == Compat::Head { "UDP " } else { "" };
        let suspects = |target| match packet.messages {
            [one] => {
                one.kind() == MessageKind::Suspect
                    && one.from() == me
                    && interner.state(one.state_id()).member == target
            }
            _ => false,
        };
        match (packet.primary, self.last_primary) {
            (Primary::None, _) => format!("Failed to send gossip to {to}: {why}"),
            (Primary::Ping { seq, .. }, Primary::IndirectPing { reply_to, .. })
                if seq != self.probe_seq =>
            {
                format!("Failed to send indirect ping: {why} from={}", self.address_text(reply_to))
            }
            (Primary::Ping { target, .. }, _) if suspects(target) => {
                format!("Failed to send {udp}compound ping and suspect message to {to}: {why}")
            }
            (Primary::Ping { .. }, _) => format!("Failed to send {udp}ping: {why}"),
            (Primary::IndirectPing { .. }, _) => {
                format!("Failed to send indirect {udp}ping: {why}")
            }
            (Primary::Ack { .. }, Primary::Ack { .. }) => {
                format!("Failed to forward ack: {why} from={to}")
            }
            (Primary::Ack { .. }, _) => format!("Failed to send ack: {why} from={to}"),
            (Primary::Nack { .. }, _) => format!("Failed to send nack: {why} from={to}"),
        }
    }

    /// Returns the line that memberlist logs for an event, if any.
    pub(super) fn event_line(
        &mut self,
        interner: &Interner,
        me: MemberId,
        event: &Event,
    ) -> Option<(Level, String)> {
        let name = |member| interner.name(member);
        let is_head = self.config.compat == Compat::Head;
        Some(match *event {
            Event::StateChanged { member, new, .. } => {
                self.addresses
                    .insert(member, address_in(interner, interner.state(new).attributes)?);
                return None;
            }
            Event::Probing { seq, score, .. } => {
                (self.scaled_probe_interval, self.probe_seq) =
                    (self.config.probe_interval * u64::from(score + 1), seq);
                return None;
            }
            Event::IndirectProbe { target, timed_out: true } => {
                let udp = if is_head { "UDP " } else { "" };
                (Level::Debug, format!("Failed {udp}ping: {} (timeout reached)", name(target)))
            }
            Event::Probed { target, end: ProbeEnd::Failed, .. } => {
                Message::Suspect.line(&[&name(target)])
            }
            Event::Probed { target, end: ProbeEnd::Stream, .. } => {
                let part = if is_head { "over TCP" } else { "other probes" };
                (Level::Warn, Message::UdpFailed.worded(part, &[&name(target)]))
            }
            Event::SuspicionExpired { member, confirmations, .. } => {
                Message::Marked.line(&[&name(member), &confirmations])
            }
            Event::Refuted { message, held, .. } => match message.kind() {
                MessageKind::Suspect => Message::Refuted.line(&[&"suspect", &name(message.from())]),
                MessageKind::Dead => Message::Refuted.line(&[&"dead", &name(message.from())]),
                MessageKind::Alive | MessageKind::User => {
                    let claim = interner.state(message.state_id());
                    (Level::Warn, self.refuted_alive(interner, claim, held))
                }
            },
            Event::MergeRefused { member, why } => {
                let why = match why {
                    Refusal::Datacenter => {
                        format!("Member '{}' part of wrong datacenter", name(member))
                    }
                    Refusal::NodeId => Message::DuplicateId.text(&[&name(member)]),
                };
                let text = format!("Merge canceled: {why}");
                self.join_errors.push(text.clone());
                (Level::Err, format!("Failed push/pull merge: {text}"))
            }
            Event::Misaddressed { target, from } => {
                let quote = if matches!(from, Source::Packet(_)) { "'" } else { "" };
                let (target, from) = (name(target), self.source_text(from));
                Message::Misaddressed.line(&[&format_args!("{quote}{target}{quote}"), &from])
            }
            Event::Conflict { member, claimed, held } => {
                let held = interner.state(held);
                let mine = self.address_text(address_in(interner, held.attributes)?);
                let text =
                    Message::Conflict.text(&[&name(member), &mine, &self.address_text(claimed)]);
                (Level::Err, format!("{text} Old state: {}", held.status as u8))
            }
            Event::Reclaimed { held, to } => {
                let held = interner.state(held);
                let from = self.address_text(address_in(interner, held.attributes)?);
                Message::Moved.line(&[&name(held.member), &from, &self.address_text(to)])
            }
            Event::HandoffDropped { message, from } => {
                let kind = match message.kind() {
                    MessageKind::Alive => MessageType::Alive,
                    MessageKind::Suspect => MessageType::Suspect,
                    MessageKind::Dead => MessageType::Dead,
                    MessageKind::User => MessageType::User,
                };
                let (kind, from) = (kind as u8, self.source_text(Source::Packet(from)));
                (
                    Level::Warn,
                    format!("{} ({kind}) from={from}", Message::HandlerQueueFull.text(&[])),
                )
            }
            Event::Dialled { token, to, purpose } => {
                let kind = std::mem::discriminant(&purpose);
                self.dials.retain(|d| match (d.purpose, purpose) {
                    (DialPurpose::Join(one), DialPurpose::Join(other)) => one != other,
                    _ => std::mem::discriminant(&d.purpose) != kind,
                });
                self.dials.push(Dial { token, to, purpose, is_connected: false });
                return None;
            }
            Event::Connected { token } => {
                let dial = self.dials.iter_mut().find(|d| d.token == token)?;
                dial.is_connected = true;
                let (to, purpose) = (dial.to, dial.purpose);
                let with = match purpose {
                    DialPurpose::Ping(_) => return None,
                    DialPurpose::PushPull(member) => name(member),
                    // An operator joins addresses; Serf's own joins have the members' names too.
                    DialPurpose::Join(JoinInitiator::Application) => "",
                    DialPurpose::Join(JoinInitiator::Reconnect | JoinInitiator::Rejoin) => {
                        let mut members = self.addresses.iter();
                        members.find(|(_, at)| **at == to).map_or("", |(member, _)| name(*member))
                    }
                };
                let to = self.address_text(to);
                (Level::Debug, format!("Initiating push/pull sync with: {with} {to}"))
            }
            Event::StreamPingFailed { token, why } | Event::PushPullFailed { token, why } => {
                let i = self.dials.iter().position(|d| d.token == token)?;
                let dial = self.dials.remove(i);
                let error = self.stream_error(&dial, why, me);
                match dial.purpose {
                    // memberlist does not log dial failures for fallback pings.
                    DialPurpose::Ping(_) if !dial.is_connected => return None,
                    DialPurpose::Ping(_) if !is_head => Message::FallbackFailed.line(&[&error]),
                    DialPurpose::Ping(_) => {
                        let timeout = match why {
                            StreamError::TimedOut => {
                                format!("timeout {}: ", write_duration(self.scaled_probe_interval))
                            }
                            _ => String::new(),
                        };
                        (
                            Level::Err,
                            Message::FallbackFailed.worded("fallback TCP", &[&(timeout + &error)]),
                        )
                    }
                    DialPurpose::PushPull(member) => {
                        Message::SyncFailed.line(&[&name(member), &error])
                    }
                    DialPurpose::Join(by) => {
                        let to = if is_head { self.address_text(dial.to) } else { dial.to.ip() };
                        let text = self.error_text(Message::JoinFailed.text(&[&to, &error]));
                        if by == JoinInitiator::Application {
                            self.join_errors.push(text.clone());
                        }
                        (Level::Debug, text)
                    }
                }
            }
            _ => return None,
        })
    }

    /// Returns the line for refuting the alive message `claim`. `held` is the node's current state.
    fn refuted_alive(
        &self,
        interner: &Interner,
        claim: MemberState,
        held: MemberStateId,
    ) -> String {
        let held = interner.state(held);
        let theirs = interner.attributes(claim.attributes);
        let own = interner.attributes(held.attributes);
        // The delegate's minimum, maximum and current protocol versions.
        let [least, most, current] = match self.config.serf {
            Some(serf) => [2, 5, serf.serf_protocol_version],
            None => [0; 3],
        };
        let versions = |protocol: u8| format!("[1 5 {protocol} {least} {most} {current}]");
        format!(
            "Refuting an alive message for '{}' ({}) meta:([{} bytes] VS [{} bytes]), vsn:({} VS {})",
            interner.name(claim.member),
            self.address_text(theirs.address),
            theirs.meta_len,
            own.meta_len,
            versions(theirs.protocol),
            versions(own.protocol),
        )
    }
}

/// Returns the address in a member's attributes, if it has any.
pub(super) fn address_in(interner: &Interner, attributes: AttributesId) -> Option<AddressId> {
    (attributes != Interner::NO_ATTRIBUTES).then(|| interner.attributes(attributes).address)
}

/// Formats a connection's source address, with an ephemeral port.
pub(super) fn ephemeral_address(address: AddressId, token: u32) -> String {
    format!("{}:{}", address.ip(), 32_768 + token % 28_232)
}
