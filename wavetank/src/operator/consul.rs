//! The log lines of Consul and Nomad agents, in the wording of the real agents.

use wavetank_applications::{
    consul::{Error, Event, Health, Peer},
    program::CallError,
    raft::{self, Change, Configuration, Note, Purpose, Role, Server},
};
use wavetank_protocol::{
    Time,
    member::{AddressId, MemberId},
    serf::Status,
};
use wavetank_sim_core::{
    Slot,
    consul::Agents,
    watch::{EventContext, Record},
};

use super::{Level, Message, log::Log, memberlist::ephemeral_address, products::Product};
use crate::trace::{Body, Word, agent_body};

impl Log<'_> {
    /// Returns whether a slot runs a Consul or Nomad server.
    pub(super) fn is_server(&self, slot: Slot) -> bool {
        self.plan.cluster.servers.as_ref().is_some_and(|servers| servers.slots.contains(slot))
    }

    /// Formats the address of a server's Raft and RPCs, which use the port below the gossip port.
    fn rpc_address(&self, address: AddressId) -> String {
        address.text(self.product.scenario.preset.port - 1)
    }

    fn own_address(&self) -> String {
        self.rpc_address(self.memberlist.address(self.me))
    }

    /// Logs a member that has joined, if it is a server.
    pub(super) fn log_server(&mut self, context: EventContext<'_>, member: MemberId) {
        let Some(servers) = &self.plan.cluster.servers else { return };
        let (now, name) = (context.now, context.interner.name(member));
        let has_name = |slot: &Slot| self.names.get(slot).is_some_and(|own| own == name);
        let Some(slot) = servers.slots.iter().find(has_name) else { return };
        let (is_server, is_consul) =
            (self.is_server(self.slot), self.product.kind == Product::Consul);
        let part = if is_server && is_consul { "LAN" } else { "adding" };
        let (text, component) =
            (Message::Server.worded(part, &[&name]), if is_server { "server" } else { "client" });
        let (network, address) = (
            if is_consul { "tcp/" } else { "" },
            self.rpc_address(self.memberlist.address(member)),
        );
        let datacenter = self.plan.cluster.datacenter_name(slot);
        self.write(
            now,
            Level::Info,
            format!("{component}: {text}: {network}{address}) (DC: {datacenter})\""),
        );
        if is_server
            && slot != self.slot
            && servers.bootstrap_expect == Some(1)
            && !self.product.is_converging
        {
            let (me, text) = (context.interner.name(self.me), Message::SeveralBootstrap.text(&[]));
            self.write(now, Level::Err, format!("server: '{name}' and '{me}' {text}"));
        }
    }

    /// Formats a server as Raft does in errors.
    fn server_text(&self, server: Server) -> String {
        let (id, address) = (Peer::id_tag(server.id), self.rpc_address(server.address));
        format!("{{{} {id} {address}}}", suffrage(server))
    }

    fn configuration_text(&self, configuration: &Configuration) -> String {
        let text = |&server: &Server| {
            let (id, address) = (Peer::id_tag(server.id), self.rpc_address(server.address));
            format!("{{Suffrage:{} ID:{id} Address:{address}}}", suffrage(server))
        };
        format!("[{}]", configuration.0.iter().map(text).collect::<Vec<_>>().join(" "))
    }

    /// Returns Go's error for a failed call to a server.
    fn call_error(&self, to: AddressId, error: CallError) -> String {
        let (own, to) = (self.memberlist.address(self.me), self.rpc_address(to));
        // Consul binds the source address of its connections.
        let from = if self.product.kind == Product::Consul {
            format!("{}->", own.text(0))
        } else {
            String::new()
        };
        match error {
            CallError::Refused => format!("dial tcp {from}{to}: connect: connection refused"),
            CallError::Unreachable => format!("dial tcp {from}{to}: i/o timeout"),
            CallError::Timeout => {
                format!("read tcp {}->{to}: i/o timeout", ephemeral_address(own, 0))
            }
            CallError::Reset => "EOF".to_owned(),
        }
    }

    /// Logs an RPC that could not connect to a server.
    fn log_dial(&mut self, now: Time, to: AddressId, error: CallError) {
        let (server, error) =
            (self.rpc_address(to), Message::RpcFailed.text(&[&self.call_error(to, error)]));
        let text = format!("server={server} error=\"rpc error getting client: {error}\"");
        self.write(now, Level::Err, format!("agent: RPC failed to server: {text}"));
    }

    fn log_role(&mut self, now: Time, role: Role, term: u64) {
        let address = self.own_address();
        match role {
            Role::Follower => self.log(now, Message::Follower, "", &[&address]),
            Role::Leader => self.log(now, Message::Elected, "", &[&address]),
            Role::Candidate => {
                let text = format!("node=\"Node at {address} [Candidate]\" term={term}");
                self.write(now, Level::Info, format!("raft: entering candidate state: {text}"));
            }
        }
    }

    /// Logs a note of Raft. `about` is the process of the server that it names, if any.
    fn log_note(&mut self, context: EventContext<'_>, note: &Note, about: Option<MemberId>) {
        let now = context.now;
        match *note {
            _ if self.product.omits_start() => {}
            Note::Started(index, ref servers) => {
                let servers = self.configuration_text(servers);
                self.log(now, Message::InitialConfiguration, "", &[&index, &servers]);
            }
            Note::Converged(_) => {
                self.log_role(now, Role::Follower, 0);
                if about == Some(self.me) {
                    self.log_role(now, Role::Leader, 0);
                }
                if let (Product::Consul, Some(leader)) = (self.product.kind, about) {
                    self.log(now, Message::NewLeader, "", &[&context.interner.name(leader)]);
                }
            }
            Note::Changed(change, ref servers) => {
                let (id, address) = match change {
                    Change::AddVoter(id, at) | Change::AddNonvoter(id, at) => {
                        (id, self.rpc_address(at))
                    }
                    Change::Remove(id) => (id, String::new()),
                };
                let (id, servers) = (Peer::id_tag(id), self.configuration_text(servers));
                self.log(
                    now,
                    Message::NewConfiguration,
                    "",
                    &[&change.word(), &id, &address, &servers],
                );
            }
            Note::LeaderTimeout(leader) => {
                let leader = leader.map(|address| self.rpc_address(address)).unwrap_or_default();
                self.log(now, Message::LeaderTimeout, "", &[&leader]);
            }
            Note::ElectionTimeout => self.log(now, Message::ElectionTimeout, "", &[]),
            Note::NotVoter(true) => self.log(now, Message::NotVoter, "", &[]),
            Note::NotVoter(false) => {
                let why = Message::NotVoter.worded("non-voter", &[]);
                let text = format!(
                    "raft: heartbeat timeout reached, {why}, not triggering a leader election"
                );
                self.write(now, Level::Warn, text);
            }
            Note::HasLeader(candidate, leader) => {
                let text = Message::VoteRefused.text(&[&self.rpc_address(candidate)]);
                self.write(
                    now,
                    Level::Warn,
                    format!("raft: {text} leader={}", self.rpc_address(leader)),
                );
            }
            Note::Stranger(from) => {
                self.log(now, Message::CandidateRemoved, "", &[&self.rpc_address(from)]);
            }
            Note::NewerTerm(peer) => {
                self.log(now, Message::NewerTerm, "", &[&self.server_text(peer)]);
            }
            Note::Failed(purpose, server, dialed, error) => {
                let (message, part, peer) = match purpose {
                    Purpose::Vote => (Message::VoteFailed, "", self.server_text(server)),
                    Purpose::Append(_) => {
                        (Message::ReplicationFailed, "appendEntries", self.server_text(server))
                    }
                    Purpose::Heartbeat => {
                        (Message::ReplicationFailed, "heartbeat", self.rpc_address(server.address))
                    }
                    Purpose::TimeoutNow => return,
                };
                self.log(now, message, part, &[&peer, &self.call_error(dialed, error)]);
            }
        }
    }

    /// Logs the lines for a record of the node's agent.
    pub(super) fn on_record(&mut self, context: EventContext<'_>, record: &Record) {
        let &Record::Event(ref event, server) = record else { return };
        let (now, name) = (context.now, |member| context.interner.name(member));
        match (event, server) {
            (Event::Note(note), _) => self.log_note(context, note, server),
            (&Event::Raft(raft::Event::Entered(role, term)), _) => self.log_role(now, role, term),
            (Event::Raft(raft::Event::LeaseExpired(_)), _) => {
                self.log(now, Message::SteppedDown, "", &[]);
            }
            (Event::Raft(raft::Event::NoPeers), _) => self.log(now, Message::NoPeers, "", &[]),
            (Event::Bootstrapped, _) => self.log(now, Message::Bootstrapped, "", &[]),
            (&Event::NewLeader(leader), _) => {
                self.log(now, Message::NewLeader, "", &[&name(leader)]);
            }
            (&Event::ClientDown(client), _) => {
                self.log(now, Message::HeartbeatMissed, "", &[&name(client)]);
            }
            (&Event::Refused(to), _) => self.log_dial(now, to, CallError::Refused),
            (&Event::KeepAliveFailed(to, false), _) => {
                self.log_dial(now, to, CallError::Unreachable);
            }
            (&Event::WanMember(id, status), Some(member)) => {
                let datacenter = self.plan.cluster.datacenter_name(Agents::slot_of(id));
                let (node, ip) = (
                    format!("{}.{datacenter}", name(member)),
                    self.memberlist.address(member).ip(),
                );
                let text = match status {
                    Status::Alive | Status::Leaving => Message::Joined.text(&[&node, &ip]),
                    Status::Failed => Message::Failed.text(&[&node, &ip]),
                    Status::Left => Message::Left.text(&[&node, &ip]),
                    Status::None => format!("EventMemberReap: {node}"),
                };
                self.write(now, Level::Info, format!("serf.wan: {text}"));
            }
            _ => {
                let body = agent_body(&self.plan.cluster, context, record);
                if let Some((level, text)) = body.and_then(body_line) {
                    self.write(now, level, text);
                }
            }
        }
    }
}

/// Returns the line that an agent logs for a line of the trace, if any.
fn body_line(body: Body) -> Option<(Level, String)> {
    macro_rules! log_lines {
        ($($pattern:pat $(if $guard:expr)? => $level:ident $text:literal $(, $value:expr)*;)*) => {
            match body {
                $($pattern $(if $guard)? => (Level::$level, format!($text $(, $value)*)),)*
                _ => return None,
            }
        };
    }
    Some(log_lines! {
        Body::Restoring(l) => Info "raft: copied to local snapshot: index={}", l.index;
        Body::Restored(_) => Info "raft: Installed remote snapshot";
        Body::BootstrapDisabled(_) => Info "server: {}, disabling bootstrap mode", Message::BootstrapDisabled.text(&[]);
        Body::RemovingServer(l) => Info "autopilot: Attempting removal of failed server node: name={}", l.about;
        Body::CleanupDenied(_) => Warn "autopilot: Failed to remove dead servers: too few voters would remain";
        Body::ServerLeaving(_) => Info "server: {}", Message::Stopping.worded("server", &[]);
        Body::KeepAliveFailed(_) => Err "{}: i/o deadline reached", Message::KeepaliveFailed.text(&[]);
        Body::WriteFailed(l) => Err "agent: RPC failed: error=\"{}\"", rpc_error(l.error);
        Body::CheckChanged(l) if l.status == Health::Passing => Info "agent: Check is now passing: check=service:{}", l.service;
        Body::CheckChanged(l) => Warn "agent: Check is now {}: check=service:{}", l.status.name(), l.service;
        Body::ServiceRemoved(l) => Info "agent: Deregistered service: service={}", l.service;
        Body::Synced(l) => Info "agent: Synced check: check=service:{}", l.service;
        Body::SyncFailed(l) => Err "agent.anti_entropy: failed to sync {}: error=\"{}\"", l.scope.word(), rpc_error(l.error);
        Body::Reconciled(l) => Info "server: {}: member={}", l.change.word(), l.about;
        Body::SessionExpired(l) => Info "server: Session TTL expired: node={}", l.about;
        Body::LockDelayed(l) => Warn "server.kvs: Rejecting lock of key due to lock-delay: key={}", l.lock;
        Body::LockAcquired(l) => Info "lock: Lock acquired: key={}", l.lock;
        Body::LockLost(l) => Err "lock: {}: key={} reason=\"{}\"", Message::LockLost.text(&[]), l.lock, l.reason.word();
        Body::DnsFailed(l) => Err "agent.dns: rpc error: error=\"{}\"", rpc_error(l.error);
    })
}

fn rpc_error(error: Error) -> String {
    match error {
        Error::NoLeader => Message::NoLeader.text(&[]),
        Error::NoServers => Message::NoServers.text(&[]),
        Error::NoPath => Message::NoPath.worded("datacenter", &[]),
        _ => error.text().to_owned(),
    }
}

const fn suffrage(server: Server) -> &'static str {
    if server.is_voter { "Voter" } else { "Nonvoter" }
}
