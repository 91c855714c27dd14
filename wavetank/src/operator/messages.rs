//! The log messages that show the state of a cluster. The simulated agents write them, and
//! `wavetank explain` reads them in real logs.
//!
//! A template is the text after the component's name, with fields in braces:
//!
//! | Field | Value |
//! |---|---|
//! | `node` | The name of the node that the message is about |
//! | `address` | That node's address, with or without a port |
//! | `other` | A second address, such as the new one in a conflict |
//! | `error` | The text of an error |
//! | `value` | A number, a release or a list |
//! | `_` | Text that a reader ignores |
//!
//! A reader ignores case, and looks up each `key={field}` on its own, because the order of the keys
//! depends on the log format.

use super::Level;

/// The level, component and wordings of a [`Message`].
#[derive(Clone, Copy, Debug)]
pub struct Wording {
    /// The level at which the product logs it.
    pub level: Level,
    /// The component that logs it, such as `memberlist`.
    pub component: &'static str,
    /// The wordings of different products and releases. The simulator writes the first.
    pub templates: &'static [&'static str],
}

macro_rules! messages {
    ($($(#[$doc:meta])* $name:ident $level:ident $component:literal $templates:tt)*) => {
        /// A kind of log message.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Message {
            $($(#[$doc])* $name,)*
        }

        impl Message {
            /// All messages.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// Returns how the products word the message.
            pub const fn wording(self) -> Wording {
                match self {
                    $(Self::$name => {
                        Wording { level: Level::$level, component: $component, templates: &$templates }
                    })*
                }
            }
        }
    };
}

messages! {
    /// The writer's own probe of a node failed.
    Suspect Info "memberlist" ["Suspect {node} has failed, no acks received"]
    /// A suspicion of a node expired at the writer, or the leader recorded its failure.
    Marked Info "memberlist" [
        "Marking {node} as failed, suspect timeout reached ({value} peer confirmations)",
        "Marking {node} as failed, suspect timeout reached",
        "member failed, marking health critical: member={node}",
        "member '{node}' failed, marking health critical",
    ]
    /// The writer was suspected or marked dead. After a push/pull sync, `node` is the writer.
    Refuted Warn "memberlist" ["Refuting a {value} message (from: {node})"]
    /// A direct ping got no answer. The indirect ones may still succeed.
    PingFailed Debug "memberlist" ["Failed ping: {node} (timeout reached)", "Failed UDP ping: {node} (timeout reached)"]
    /// A probe succeeded only over TCP.
    UdpFailed Warn "memberlist" [
        "Was able to connect to {node} but other probes failed, network may be misconfigured",
        "Was able to connect to {node} over TCP but UDP probes failed, network may be misconfigured",
        "Was able to reach {node} via TCP but not UDP",
    ]
    /// A TCP fallback ping connected and then failed. A failure to connect is not logged.
    FallbackFailed Err "memberlist" [
        "Failed fallback ping: {error}",
        "Failed fallback TCP ping: {error}",
        "Failed TCP fallback ping: {error}",
    ]
    /// The writer's own host refused to send a UDP packet.
    SendFailed Err "memberlist" ["sendto: {error}", "write udp: {error}"]
    /// dskit, which sends each packet over TCP, could not send one.
    WriteFailed Warn "memberlist" ["WriteTo failed addr={address} err=\"{error}\""]
    /// A push/pull sync starts, which shows that gossip is logged.
    Syncing Debug "memberlist" ["Initiating push/pull sync with"]
    /// A periodic push/pull sync failed.
    SyncFailed Err "memberlist" [
        "Push/Pull with {node} failed: {error}",
        "Bulk sync to node {node} {error}",
    ]
    /// A join through one address failed.
    JoinFailed Debug "memberlist" [
        "Failed to join {address}: {error}",
        "received invalid msgType ({_}), expected pushPullMsg (6) from={address}",
    ]
    /// A join reached another node, in a product that does not log the members.
    JoinSucceeded Info "memberlist" ["joining memberlist cluster succeeded", "joined memberlist cluster"]
    /// The name of a seed did not resolve.
    ResolveFailed Warn "memberlist" ["Failed to resolve {value}: {error}", "IP Addr lookup for peer {value}: {error}"]
    /// A packet or connection has another key, or none.
    Undecryptable Err "memberlist" [
        "No installed keys could decrypt the message from={address}",
        "Encryption is configured but remote state is not encrypted from={address}",
        "Remote state is encrypted and encryption is not configured from={address}",
    ]
    /// A packet or connection has another cluster label.
    WrongLabel Err "memberlist" ["with unacceptable label {value}: from={address}"]
    /// A node's name is claimed at a second address.
    Conflict Err "memberlist" [
        "Conflicting address for {node}. Mine: {address} Theirs: {other}",
        "Name conflict for '{node}' both {address} and {other} are claiming",
        "Node name conflicts with another node at {other}. Names",
    ]
    /// A node that had failed or left is back at another address.
    Moved Info "memberlist" ["Updating address for left or failed node {node} from {address} to {other}"]
    /// The writer has the address of another node.
    Misaddressed Warn "memberlist" ["Got ping for unexpected node {node} from={other}"]
    /// Messages arrive faster than the application handles them.
    HandlerQueueFull Warn "memberlist" ["handler queue full, dropping message"]
    /// A push/pull sync exceeds its size limit.
    StateTooLarge Err "memberlist" ["state is larger than limit"]
    /// The process could not open its gossip port, or has no address to advertise.
    StartFailed Err "memberlist" ["failed to create memberlist: {error}"]

    /// A node joined or returned. A process logs itself first.
    Joined Info "serf" [
        "EventMemberJoin: {node} {address}",
        "NotifyJoin node={node} addr={address}",
        "Node {node}/{address}, joined gossip cluster",
        "Node join event for {node}/{address}",
    ]
    /// The writer considers a node dead.
    Failed Info "serf" ["EventMemberFailed: {node} {address}", "Node {node} change state NodeActive --> NodeFailed"]
    /// A node left or failed, in a product that does not tell which.
    Gone Debug "cluster" [
        "NotifyLeave node={node} addr={address}",
        "Node {node}/{address}, left gossip cluster",
    ]
    /// A node left gracefully.
    Left Info "serf" ["EventMemberLeave: {node} {address}", "Node {node} change state NodeActive --> NodeLeft"]
    /// The snapshot of the writer's last process has a node at an address.
    Rejoining Info "serf" ["Attempting re-join to previously known node: {node}: {address}"]
    /// The writer still lists a node as failed.
    Reconnecting Info "serf" ["attempting reconnect to {node} {address}"]
    /// Too many broadcasts are queued.
    QueueOverflow Warn "serf" [
        "queue depth ({value}) exceeds limit",
        "Event queue depth: {value}",
        "Intent queue depth: {value}",
        "dropping messages because too many are queued",
    ]

    /// The writer's process started.
    Started Info "agent" [
        "Serf agent starting",
        "started state syncer",
        "Starting Consul agent",
        "Starting Nomad agent",
        "Starting Alertmanager",
        "Starting Loki",
        "Starting Tempo",
        "Starting application",
        "New memberlist node - Node:",
    ]
    /// The writer's process is stopping on purpose.
    Stopping Info "agent" [
        "requesting graceful leave from Serf",
        "server starting leave",
        "client starting leave",
        "Gracefully shutting down",
        "Caught signal: interrupt",
        "Caught signal: terminated",
        "Graceful shutdown disabled",
        "Received SIGTERM",
        "received SIGINT/SIGTERM",
    ]
    /// The writer's release.
    Release Info "agent" ["Version: {value}", "version=\"(version={value},"]
    /// The writer's name.
    OwnName Info "agent" [
        "Node name: '{node}'",
        "Using memberlist cluster node name name={node}",
        "Using memberlist cluster label and node name node={node}",
        "NetworkDB stats {_}({node}) - ",
    ]
    /// The writer's address.
    OwnAddress Info "agent" ["Cluster Addr: {address} (LAN"]
    /// An agent has no server that leads.
    NoLeader Err "agent" ["No cluster leader"]
    /// A client knows no server.
    NoServers Err "agent" [
        "No known Consul servers",
        "manager: no servers available",
        "server_mgr: no servers available",
        "error discovering nomad servers",
    ]
    /// An agent could not connect to a server's RPC port.
    RpcFailed Err "agent" ["failed to get conn: {error}"]
    /// A server refused the certificate of an RPC connection.
    CertificateRefused Err "server" [
        "failed certificate validation",
        "tls: failed to verify client",
    ]
    /// A server's RPC connection was silent.
    KeepaliveFailed Err "yamux" ["yamux: keepalive failed"]
    /// The WAN pool has no live server of a datacenter.
    NoPath Warn "server" [
        "RPC request for DC is currently failing as no path was found",
        "RPC request for DC {_}, no path found",
        "RPC request for unknown DC",
        "RPC request to DC is currently failing",
        "Remote DC has no server currently reachable",
        "No path to datacenter",
    ]
    /// A member is a server.
    Server Info "server" [
        "Adding LAN server: server=\"{node} (Addr",
        "adding server: server=\"{node} (Addr",
        "adding server: name={node} addr={address}",
        "Adding LAN server {node} (Addr",
        "adding server {node} (Addr",
    ]
    /// An agent learned of a new leader.
    NewLeader Info "agent" ["New leader elected: payload={node}", "New leader elected: {node}"]
    /// Two agents have the same node ID.
    DuplicateId Err "agent" [
        "Member '{node}' has conflicting node ID",
        "for node \"{node}\" aliases existing node",
    ]
    /// A node of another datacenter tried to join the LAN pool.
    WrongDatacenter Err "agent" ["Member '{node}' part of wrong datacenter"]
    /// A node has a new ID under a name that the catalog knows.
    NewId Warn "server" ["Node name {node} is reserved by node"]
    /// More than one server bootstraps its own cluster.
    SeveralBootstrap Err "server" [
        "are both in bootstrap mode",
        "Two nodes are in bootstrap mode. Only one node should be in bootstrap mode",
    ]
    /// The writer runs in bootstrap mode.
    BootstrapMode Info "agent" ["Server: true (Bootstrap: true)"]
    /// Enough servers have joined to bootstrap.
    Bootstrapped Info "server" ["Found expected number of peers, attempting bootstrap", "attempting to bootstrap cluster"]
    /// A server without data found an existing cluster.
    BootstrapDisabled Info "server" ["Existing Raft peers reported", "existing Raft peers being reported"]
    /// A Nomad client's heartbeat was late.
    HeartbeatMissed Warn "heartbeat" [
        "node TTL expired: node_id={node}",
        "node '{node}' TTL expired",
        "heartbeat missed",
        "missed heartbeat",
    ]
    /// An application that depends on Consul lost its lock.
    LockLost Err "lock" [
        "Lock lost, killing child",
        "leadership lost, stopping active operation",
        "demoted self because DCS is not accessible",
        "Error communicating with DCS",
        "500 invalid session",
        "InvalidSession: ",
        "rpc error making call: invalid session",
        "ERROR: get_cluster",
    ]

    /// The Raft configuration with which a server starts. It is empty without data.
    InitialConfiguration Info "raft" [
        "initial configuration: index={_} servers=\"{value}\"",
        "Initial configuration (index={_}): {value}",
    ]
    /// The leader changes the Raft configuration.
    NewConfiguration Info "raft" [
        "updating configuration: command={_} server-id={_} server-addr={_} servers=\"{value}\"",
        "Updating configuration with {_} to {value}",
    ]
    /// The writer is a follower, as it is when it starts.
    Follower Info "raft" [
        "entering follower state: follower=\"Node at {address} [Follower]\"",
        "Node at {address} [Follower] entering",
    ]
    /// The writer won an election.
    Elected Info "raft" [
        "entering leader state: leader=\"Node at {address} [Leader]\"",
        "Node at {address} [Leader] entering",
    ]
    /// A follower stopped hearing from the leader at `address`, or never had one.
    LeaderTimeout Warn "raft" [
        "heartbeat timeout reached, starting election: last-leader={address}",
        "heartbeat timeout reached, starting election: last-leader-addr={address}",
        "Heartbeat timeout from \"{address}\" reached",
    ]
    /// An election ended without a winner.
    ElectionTimeout Warn "raft" ["Election timeout reached, restarting election"]
    /// A candidate could not reach a voter.
    VoteFailed Err "raft" [
        "failed to make requestVote RPC: target=\"{address}\" error=\"{error}\"",
        "Failed to make RequestVote RPC to {address}: {error}",
    ]
    /// The leader could not reach a follower.
    ReplicationFailed Err "raft" [
        "failed to heartbeat to: peer={address} error=\"{error}\"",
        "failed to appendEntries to: peer=\"{address}\" error=\"{error}\"",
        "Failed to heartbeat to {address}: {error}",
        "Failed to AppendEntries to {address}: {error}",
    ]
    /// A follower has not answered the leader for some time.
    ContactFailed Warn "raft" ["failed to contact: server-id={_}", "Failed to contact {address} in "]
    /// The leader lost its lease.
    SteppedDown Warn "raft" ["failed to contact quorum of nodes, stepping down"]
    /// A server campaigns while the writer has a leader.
    VoteRefused Warn "raft" [
        "rejecting vote request since we have a leader: from={address}",
        "rejecting pre-vote request since we have a leader: from={address}",
        "Rejecting vote request from {address} since we have a leader",
    ]
    /// A server that was removed still campaigns.
    CandidateRemoved Warn "raft" [
        "rejecting vote request since node is not in configuration: from={address}",
        "rejecting pre-vote request since node is not in configuration: from={address}",
    ]
    /// A follower's higher term deposes the writer.
    NewerTerm Err "raft" [
        "peer has newer term, stopping replication: peer=\"{address}\"",
        "peer {address} has newer term",
    ]
    /// The writer could not write its Raft log.
    DiskFailed Err "raft" ["failed to append to logs", "failed to commit logs"]
    /// The writer has an empty Raft configuration.
    NoPeers Warn "raft" ["no known peers, aborting election", "EnableSingleNode disabled, and no known peers"]
    /// The writer has no vote.
    NotVoter Warn "raft" [
        "not part of stable configuration, aborting election",
        "not part of a stable configuration or a non-voter",
    ]

    /// Too few ring instances are healthy. `value` lists the others, if the ring has any.
    RingQuorumLost Warn "ring" [
        "live replicas required, could only find {_} - unhealthy instances: {value}",
        "live replicas required across different availability zones, could only find {_} - unhealthy instances: {value}",
        "live replicas required",
        "healthy replica required",
        "too many unhealthy instances in the ring",
    ]
    /// An instance in the ring has stopped sending heartbeats.
    RingLeftover Warn "ring" ["found an existing instance(s) with a problem in the ring"]
    /// A gRPC connection to an instance failed.
    CallFailed Warn "ring" ["transport: Error while dialing{error}"]
    /// The ring has no instance.
    RingEmpty Warn "ring" ["empty ring"]
    /// The ring has an instance of another product.
    RingForeign Warn "ring" [
        "unknown service cortex.Ingester",
        "unknown service logproto.",
        "unknown service tempopb.",
        // Only Loki logs this.
        "autoforget removed ingester tempo-",
        "autoforget removed ingester mimir-",
        "autoforget removed ingester cortex-",
    ]
    /// An Alertmanager's notification failed and will be retried.
    NotifyFailed Warn "dispatcher" ["Notify attempt failed, will retry later"]

    /// An error of gossip, Raft or the ring that has none of the other wordings.
    OtherError Err "agent" ["[ERR", "level=error", "level\":\"error"]
}

impl Message {
    /// Returns the message in its first wording, without the component. `fields` replace the fields
    /// in order.
    ///
    /// ```
    /// use wavetank::operator::Message;
    /// assert_eq!(Message::Left.text(&[&"a", &"10.0.0.1"]), "EventMemberLeave: a 10.0.0.1");
    /// ```
    pub fn text(self, fields: &[&dyn std::fmt::Display]) -> String {
        self.worded("", fields)
    }

    /// Returns the message in its first wording that contains `part`.
    pub(super) fn worded(self, part: &str, fields: &[&dyn std::fmt::Display]) -> String {
        let template = self.wording().templates.iter().find(|template| template.contains(part));
        debug_assert_eq!(template.map(|t| t.matches('{').count()), Some(fields.len()), "{self:?}");
        let mut parts = template.unwrap_or(&"").split(['{', '}']).step_by(2);
        let mut text = parts.next().unwrap_or_default().to_owned();
        for (field, literal) in fields.iter().zip(parts) {
            text.extend([field.to_string().as_str(), literal]);
        }
        text
    }

    /// Returns the message's level and its [text](Self::text).
    pub(super) fn line(self, fields: &[&dyn std::fmt::Display]) -> (Level, String) {
        (self.wording().level, self.text(fields))
    }
}
