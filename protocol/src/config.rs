//! memberlist's `Config` and its LAN, WAN and local presets.
//!
//! Field names are the Go names in snake_case. Values and semantics follow `config.go:
//! DefaultLANConfig, DefaultWANConfig, DefaultLocalConfig`. Settings that cannot affect a run
//! (loggers, metric labels, DNS) are omitted.

use crate::{
    message::Envelope,
    time::{MILLISECOND, Nanos, SECOND},
};

/// The upstream release to emulate where releases differ (memberlist 16, serf 16).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Compat {
    /// The latest upstream source, as described in `docs/spec`.
    Head,
    /// Release v0.2.2, used by Debian's Serf package. Among other differences, it never reaps
    /// members that left, and it ends a probe without a result if sending the ping fails.
    V0_2,
}

/// Known upstream bugs. Disable one to measure its impact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Quirks {
    /// The broadcast queue resets its ID counter whenever it becomes empty, so one broadcast can
    /// silently replace another (memberlist B1).
    pub queue_id_reset: bool,
    /// In Serf, pruning a member that has not left blocks the whole node for 6s (serf 3.9). If
    /// disabled, the node keeps running, as it does in later upstream commits.
    pub prune_freeze: bool,
    /// Serf encodes tags in Go's random map order, so a restart can change the metadata (serf 8).
    pub tag_order: bool,
    /// The Serf agent parses `disable_coordinates` and `validate_node_names` but ignores them (serf
    /// S28).
    pub dead_config: bool,
}

impl Quirks {
    /// The bugs present in the latest upstream source.
    pub const HEAD: Self =
        Self { queue_id_reset: true, prune_freeze: false, tag_order: true, dead_config: true };
}

/// Encryption settings for UDP packets and TCP connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Encryption {
    /// The encryption version: 0 (padded, for protocol version 1) or 1.
    pub version: u8,
    /// The key used for encryption, as an index into the scenario's keys (0 to 63).
    pub primary: u8,
    /// The keys used for decryption, as a bitmask over the scenario's keys.
    pub keys: u64,
}

/// A cluster label.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Label {
    /// The label's index among the scenario's labels. 0 is the empty label.
    pub id: u16,
    /// The label's length in bytes, at most 255. If it is 0, no label header is sent.
    pub len: u8,
}

/// The enabled Lifeguard components (Dadgar et al. 2018, section IV). memberlist uses all of them.
/// Disable one to measure its benefit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Lifeguard {
    /// LHA-Probe: the probe timeouts that scale with the node's health score.
    pub probe: ProbeScaling,
    /// LHA-Suspicion: a suspicion starts with the maximum timeout, and each confirmation shortens
    /// it. If disabled, every suspicion uses the minimum timeout.
    pub suspicion: bool,
    /// Buddy System: the ping to a suspected member carries the suspect message.
    pub buddy_system: bool,
    /// `K`, the number of confirmations that reduce a suspicion timeout to its minimum. Defaults to
    /// `SuspicionMult - 2`, as in memberlist.
    pub confirmations: Option<u32>,
}

impl Lifeguard {
    /// The Lifeguard configuration that memberlist uses.
    pub const MEMBERLIST: Self = Self {
        probe: ProbeScaling::Interval,
        suspicion: true,
        buddy_system: true,
        confirmations: None,
    };
    /// SWIM without Lifeguard.
    pub const NONE: Self = Self {
        probe: ProbeScaling::Off,
        suspicion: false,
        buddy_system: false,
        confirmations: None,
    };
}

/// The probe timeouts that scale with the health score.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ProbeScaling {
    /// No scaling. The health score stays at 0.
    Off,
    /// Scale the overall probe deadline, as memberlist does (`state.go: probeNode`).
    Interval,
    /// Scale both the overall probe deadline and the direct ack timeout, as the paper does.
    IntervalAndTimeout,
}

/// A node's memberlist settings (`config.go: Config`).
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Config {
    /// `TCPTimeout`: the timeout for establishing a TCP connection and for each later step on it.
    pub tcp_timeout: Nanos,
    /// `IndirectChecks`: the number of members asked to probe a target indirectly.
    pub indirect_checks: u32,
    /// `RetransmitMult`: the multiplier for the retransmit limit.
    pub retransmit_mult: u32,
    /// `SuspicionMult`: the multiplier for the minimum suspicion timeout. A suspicion expects
    /// `SuspicionMult - 2` confirmations.
    pub suspicion_mult: u32,
    /// `SuspicionMaxTimeoutMult`: the maximum suspicion timeout, as a multiple of the minimum.
    pub suspicion_max_timeout_mult: u32,
    /// `PushPullInterval`: the time between push/pull syncs in clusters of up to 32 members. 0
    /// disables periodic syncs.
    pub push_pull_interval: Nanos,
    /// `ProbeInterval`: the time between probes, and the probe deadline at health score 0. An
    /// interval of 0 disables probing.
    pub probe_interval: Nanos,
    /// `ProbeTimeout`: how long a node waits for a direct ack, and how long the intermediary in an
    /// indirect probe waits before it sends a nack.
    pub probe_timeout: Nanos,
    /// `DisableTcpPings`: disables the TCP fallback ping that accompanies an indirect probe.
    pub disable_tcp_pings: bool,
    /// `AwarenessMaxMultiplier`: the exclusive upper bound of the health score.
    pub awareness_max_multiplier: u32,
    /// `GossipInterval`: the time between gossip ticks. 0 disables gossip.
    pub gossip_interval: Nanos,
    /// `GossipNodes`: the number of members to gossip to per tick. 0 disables gossip.
    pub gossip_nodes: u32,
    /// `GossipToTheDeadTime`: how long a node keeps a dead member's record and gossips to it.
    pub gossip_to_the_dead_time: Nanos,
    /// `DeadNodeReclaimTime`: how long a member must be dead before its name can be reused at a new
    /// address. 0 means never.
    pub dead_node_reclaim_time: Nanos,
    /// `EnableCompression`: enables LZW for all TCP messages, and for UDP packets if it makes them
    /// smaller.
    pub enable_compression: bool,
    /// `GossipVerifyIncoming`: rejects plaintext if keys are configured.
    pub gossip_verify_incoming: bool,
    /// `GossipVerifyOutgoing`: encrypts outgoing messages if keys are configured.
    pub gossip_verify_outgoing: bool,
    /// The encryption settings, or `None` if no keys are configured.
    pub encryption: Option<Encryption>,
    /// `Label`: the cluster label.
    pub label: Label,
    /// `SkipInboundLabelCheck`: expects incoming traffic to have its label already removed.
    pub skip_inbound_label_check: bool,
    /// `HandoffQueueDepth`: the capacity of each of the two handoff queues, in messages.
    pub handoff_queue_depth: u32,
    /// `UDPBufferSize`: the size in bytes up to which a packet is filled with broadcasts.
    pub udp_buffer_size: u32,
    /// `ProtocolVersion`, 1 to 5.
    pub protocol_version: u8,
    /// The upstream release to emulate.
    pub compat: Compat,
    /// The upstream bugs to reproduce.
    pub quirks: Quirks,
    /// The enabled Lifeguard components.
    pub lifeguard: Lifeguard,
    /// The number of CPUs available to the process (`GOMAXPROCS`). With one CPU, a process that
    /// resumes after a pause answers all pending pings before it handles pending gossip.
    pub processors: u32,
}

impl Config {
    /// Returns memberlist's `DefaultLANConfig`.
    pub const fn lan() -> Self {
        Self {
            tcp_timeout: 10 * SECOND,
            indirect_checks: 3,
            retransmit_mult: 4,
            suspicion_mult: 4,
            suspicion_max_timeout_mult: 6,
            push_pull_interval: 30 * SECOND,
            probe_interval: SECOND,
            probe_timeout: 500 * MILLISECOND,
            disable_tcp_pings: false,
            awareness_max_multiplier: 8,
            gossip_interval: 200 * MILLISECOND,
            gossip_nodes: 3,
            gossip_to_the_dead_time: 30 * SECOND,
            dead_node_reclaim_time: 0,
            enable_compression: true,
            gossip_verify_incoming: true,
            gossip_verify_outgoing: true,
            encryption: None,
            label: Label { id: 0, len: 0 },
            skip_inbound_label_check: false,
            handoff_queue_depth: 1024,
            udp_buffer_size: 1400,
            protocol_version: 2,
            compat: Compat::Head,
            quirks: Quirks::HEAD,
            lifeguard: Lifeguard::MEMBERLIST,
            processors: 2,
        }
    }

    /// Returns memberlist's `DefaultWANConfig`.
    pub const fn wan() -> Self {
        Self {
            tcp_timeout: 30 * SECOND,
            suspicion_mult: 6,
            push_pull_interval: 60 * SECOND,
            probe_interval: 5 * SECOND,
            probe_timeout: 3 * SECOND,
            gossip_nodes: 4,
            gossip_interval: 500 * MILLISECOND,
            gossip_to_the_dead_time: 60 * SECOND,
            ..Self::lan()
        }
    }

    /// Returns memberlist's `DefaultLocalConfig`.
    pub const fn local() -> Self {
        Self {
            tcp_timeout: SECOND,
            indirect_checks: 1,
            retransmit_mult: 2,
            suspicion_mult: 3,
            push_pull_interval: 15 * SECOND,
            probe_timeout: 200 * MILLISECOND,
            gossip_interval: 100 * MILLISECOND,
            gossip_to_the_dead_time: 15 * SECOND,
            ..Self::lan()
        }
    }

    /// Returns the label and encryption key for this node's outgoing packets.
    pub const fn envelope(&self) -> Envelope {
        let key = match self.encryption {
            Some(encryption) if self.gossip_verify_outgoing => encryption.primary + 1,
            _ => 0,
        };
        Envelope { label: self.label.id, key }
    }

    /// Returns whether this node can read a packet with the given label and encryption key
    /// (`net.go: ingestPacket`; memberlist 11.1).
    #[inline]
    pub fn accepts(&self, envelope: Envelope) -> bool {
        self.reject_reason(envelope).is_none()
    }

    /// Returns the reason this node rejects a packet or an incoming TCP connection with the given
    /// label and encryption key, or `None` if it accepts it.
    #[inline]
    pub fn reject_reason(&self, envelope: Envelope) -> Option<RejectReason> {
        let wanted = if self.skip_inbound_label_check { 0 } else { self.label.id };
        if envelope.label != wanted {
            return Some(RejectReason::Label(envelope.label));
        }
        // A node that skips the check authenticates ciphertext with its own label, but the sender
        // of a packet without a label used none.
        let is_label_wrong = envelope.label != self.label.id && envelope.key != 0;
        self.stream_reject_reason(envelope).or(is_label_wrong.then_some(RejectReason::Key))
    }

    /// Returns the reason this node rejects a TCP reply, or `None` if it accepts it. Replies carry
    /// no label (`net.go: readStream`; memberlist 11.3).
    ///
    /// A node that accepts plaintext treats a message encrypted with an unknown key as plaintext,
    /// and then fails to decode it.
    #[inline]
    pub fn stream_reject_reason(&self, envelope: Envelope) -> Option<RejectReason> {
        match self.encryption {
            None => (envelope.key != 0).then_some(RejectReason::Encrypted),
            Some(_) if envelope.key == 0 => {
                self.gossip_verify_incoming.then_some(RejectReason::Plaintext)
            }
            Some(encryption) => {
                let has_key = encryption.keys >> (envelope.key - 1) & 1 == 1;
                (!has_key).then_some(RejectReason::Key)
            }
        }
    }

    /// Returns the direct ack timeout at the given health score.
    #[inline]
    pub const fn probe_timeout_at(&self, score: u32) -> Nanos {
        match self.lifeguard.probe {
            ProbeScaling::IntervalAndTimeout => self.probe_timeout * (score as u64 + 1),
            ProbeScaling::Off | ProbeScaling::Interval => self.probe_timeout,
        }
    }

    /// Returns the maximum (worst) health score.
    pub const fn worst_health(&self) -> u32 {
        match self.lifeguard.probe {
            ProbeScaling::Off => 0,
            _ if self.awareness_max_multiplier == 0 => 0,
            _ => self.awareness_max_multiplier - 1,
        }
    }

    /// Returns the length in bytes of the label header on every packet and outgoing TCP connection
    /// (`label.go: labelOverhead`).
    pub const fn label_overhead(&self) -> u32 {
        if self.label.len == 0 { 0 } else { 2 + self.label.len as u32 }
    }

    /// Returns the maximum encryption overhead in bytes, or 0 if no keys are configured
    /// (`security.go: encryptOverhead`).
    pub const fn encrypt_overhead(&self) -> u32 {
        match self.encryption {
            None => 0,
            Some(Encryption { version: 0, .. }) => 45,
            Some(_) => 29,
        }
    }
}

/// The reason a node rejects a UDP packet or TCP message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectReason {
    /// The message has an unexpected cluster label. Contains that label's ID.
    Label(u16),
    /// Decryption failed because the node lacks the key or authenticates a different label than the
    /// sender.
    Key,
    /// The message is encrypted, but the node has no keys.
    Encrypted,
    /// The message is plaintext, but the node requires encryption.
    Plaintext,
}

impl Default for Config {
    fn default() -> Self {
        Self::lan()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a packet's label and key against the receiver's (memberlist 11.1, 12.8).
    #[test]
    fn packets_are_accepted_by_label_and_key() {
        let keys = Some(Encryption { version: 1, primary: 0, keys: 0b101 });
        let node = |label, skip, encryption, verify| Config {
            label: Label { id: label, len: label as u8 },
            skip_inbound_label_check: skip,
            encryption,
            gossip_verify_incoming: verify,
            ..Config::lan()
        };
        for (config, label, key, expected) in [
            (node(3, false, None, true), 3, 0, true),
            (node(3, false, None, true), 0, 0, false),
            (node(0, false, None, true), 3, 0, false),
            (node(3, true, None, true), 0, 0, true),
            (node(3, true, None, true), 3, 0, false),
            (node(0, false, keys, true), 0, 0, false),
            (node(0, false, keys, false), 0, 0, true),
            (node(0, false, keys, true), 0, 3, true),
            (node(0, false, keys, false), 0, 2, false),
            // The node substitutes its own label for the missing one, so decryption fails.
            (node(3, true, keys, true), 0, 1, false),
            (node(0, true, keys, true), 0, 1, true),
            (node(3, true, keys, false), 0, 0, true),
        ] {
            let found = config.accepts(Envelope { label, key });
            assert_eq!(found, expected, "label {label}, key {key}: {config:?}");
            let reason = config.reject_reason(Envelope { label, key });
            assert_eq!(reason.is_none(), expected, "{reason:?}");
        }
    }
}
