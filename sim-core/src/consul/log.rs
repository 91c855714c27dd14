//! Turns the agents' events into words for the digest, and into records for traces and logs. Log
//! lines have the wording of the real agents.

use wavetank_applications::{
    consul::{Effect, Event, Health, LockState, Loss},
    raft::{self, Change, Role, ServerId},
};
use wavetank_protocol::{Time, belief::Interner, serf::Status};

use super::{
    Agents,
    apps::{AgentState, Apps, Fact},
};
use crate::{
    Slot,
    expectation::Excuse,
    runtime::Hosts,
    watch::{Record, Severity},
};

/// Creates a record from its kind and fields, optionally followed by its log level and line.
macro_rules! record {
    ($what:literal $(, $key:ident = $value:expr)* $(; $level:ident $($line:tt)*)?) => {{
        $(#[allow(clippy::redundant_locals)] let $key = $value;)*
        Record {
            what: $what,
            log: None$(.or(Some((Severity::$level, format!($($line)*)))))?,
            fields: vec![$((stringify!($key), $key.to_string())),*],
        }
    }};
}

/// What a server knows about its cluster, as last written to the trace.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RaftView {
    /// The start of its process.
    started: Time,
    /// Its leader, and whether that is alive in gossip.
    leader: Option<(ServerId, bool)>,
    /// The voters, and whether it dials each at an address that the voter no longer has.
    voters: Vec<(ServerId, bool)>,
}

impl Agents {
    /// Returns a record for each server whose leader or voters have changed since the last call.
    pub fn raft_views(&mut self, hosts: &dyn Hosts, names: &Interner) -> Vec<(Slot, Record)> {
        let mut records = Vec::new();
        let name = |id| names.name(hosts.host(Self::slot_of(id)).member());
        for (&slot, directory) in &self.directories {
            let Some(agent) = self.runtime.program(slot) else { continue };
            let Some(raft) = agent.raft() else { continue };
            let peer = |id| agent.peers().iter().find(|peer| peer.id == id);
            let is_alive = |id| {
                id == raft.id()
                    || peer(id).is_some_and(|p| matches!(p.status, Status::Alive | Status::Leaving))
            };
            let is_outdated = |voter: raft::Server| {
                let known = peer(voter.id).filter(|_| self.config.dials_by_id);
                let address = known.map_or(voter.address, |peer| peer.address);
                voter.id != raft.id() && address != hosts.host(Self::slot_of(voter.id)).address
            };
            let view = RaftView {
                started: directory.started,
                leader: raft.leader().map(|(id, _)| (id, is_alive(id))),
                voters: raft.configuration().voters().map(|v| (v.id, is_outdated(v))).collect(),
            };
            if self.reported_views.get(&slot) == Some(&view) {
                continue;
            }
            let list = |only_outdated: bool| {
                let voters = view.voters.iter().filter(|voter| voter.1 || !only_outdated);
                voters.map(|voter| name(voter.0)).collect::<Vec<_>>().join(" ")
            };
            let record = record!(
                "raft view",
                leader = view.leader.map_or("", |leader| name(leader.0)),
                status = view.leader.map_or("", |leader| if leader.1 { "alive" } else { "failed" }),
                voters = list(false),
                outdated = list(true)
            );
            records.push((slot, record));
            self.reported_views.insert(slot, view);
        }
        records
    }

    /// Returns an event's kind and value for the digest, or `None` if it is only for traces.
    pub fn digest_words(event: &Event) -> Option<(u64, u64)> {
        Some(match *event {
            Event::Raft(raft::Event::Entered(role, term)) => (role as u64, term),
            Event::Raft(raft::Event::LeaseExpired(since)) => (3, since.0),
            Event::Raft(raft::Event::NewerTerm(id)) => (4, id.0),
            Event::Raft(raft::Event::RefusedVote(id)) => (5, id.0),
            Event::Raft(raft::Event::Changed(Change::AddVoter(id, _))) => (6, id.0),
            Event::Raft(raft::Event::Changed(Change::AddNonvoter(id, _))) => (7, id.0),
            Event::Raft(raft::Event::Changed(Change::Remove(id))) => (8, id.0),
            Event::Raft(raft::Event::Committed(index)) => (9, index),
            Event::Bootstrapped => (10, 0),
            Event::BootstrapDisabled => (11, 0),
            Event::RemovingFailed(member) => (12, member.0.into()),
            Event::CleanupDenied => (13, 0),
            Event::Leaving => (14, 0),
            Event::WriteStarted => (15, 0),
            Event::WriteEnded(result) => (16, result.err().map_or(0, |error| error as u64 + 1)),
            Event::ClientDown(member) => (17, member.0.into()),
            Event::ClientReady(member) => (18, member.0.into()),
            Event::Raft(raft::Event::NoPeers) => (19, 0),
            Event::Raft(raft::Event::Restoring(index)) => (20, index),
            Event::Raft(raft::Event::Restored) => (21, 0),
            Event::NewLeader(member) => (22, member.0.into()),
            Event::WanMember(id, status) => (23, id.0 << 3 | status as u64),
            Event::CheckChanged(id, health) => {
                (24, u64::from(id) << 2 | health.map_or(3, |h| h as u64))
            }
            Event::FullSync => (25, 0),
            Event::Pushing(id) => (26, id.into()),
            Event::Synced(id) => (27, id.into()),
            Event::SyncFailed(_, error) => (28, error as u64),
            Event::MemberChanged(member, _) => (29, member.0.into()),
            Event::Reconciled(member, _) => (30, member.0.into()),
            Event::Applied(_, waited) => (31, waited),
            Event::SessionExpired(session) => (32, session.nonce.into()),
            Event::LockDelayed(session) => (33, session.nonce.into()),
            Event::Lock(id, _) => (34, id.into()),
            Event::LockLost(id, _) => (35, id.into()),
            Event::Queried(id) => (36, id.into()),
            Event::Resolved(_, sent, _) => (37, sent.0),
            Event::Routed(..) | Event::KeepAliveFailed(_) => return None,
        })
    }

    /// Returns an event's record.
    pub fn record(&self, hosts: &dyn Hosts, names: &Interner, event: &Event) -> Record {
        let server_name = |id: ServerId| names.name(hosts.host(Self::slot_of(id)).member());
        let owner = |address| names.name(hosts.host(hosts.resolve(address).0).member());
        match *event {
            Event::Raft(event) => raft_record(event, server_name),
            Event::Routed(to, is_probe) => {
                record!(
                    "rpc route",
                    about = owner(to),
                    role = if is_probe { "probe" } else { "agent" }
                )
            }
            Event::KeepAliveFailed(to) => record!("keep-alive failed", about = owner(to)),
            Event::Bootstrapped => record!("bootstrapped";
                Info "server: Found expected number of peers, attempting bootstrap"),
            Event::BootstrapDisabled => record!("bootstrap disabled";
                Info "server: Existing Raft peers reported, disabling bootstrap mode"),
            Event::RemovingFailed(member) => record!("removing server", about = names.name(member);
                Info "autopilot: Attempting removal of failed server node: name={about}"),
            Event::CleanupDenied => record!("cleanup denied";
                Warning "autopilot: Failed to remove dead servers: too few voters would remain"),
            Event::Leaving => record!("server leaving"; Info "server: server starting leave"),
            Event::NewLeader(member) => record!("new leader", about = names.name(member);
                Info "agent: New leader elected: payload={about}"),
            Event::WanMember(id, status) => {
                let event = match status {
                    Status::Alive | Status::Leaving => "Join",
                    Status::Failed => "Failed",
                    Status::Left => "Leave",
                    Status::None => "Reap",
                };
                let datacenter = &self.datacenter_of(Self::slot_of(id)).name;
                record!("wan member", about = server_name(id), status = status.name();
                    Info "serf.wan: EventMember{event}: {about}.{datacenter}")
            }
            Event::WriteStarted => record!("write started"),
            Event::WriteEnded(Ok(())) => record!("write succeeded"),
            Event::WriteEnded(Err(error)) => record!("write failed", error = error.text();
                Error "agent: RPC failed: error=\"{error}\""),
            Event::ClientDown(member) => record!("client down", about = names.name(member);
                Warning "heartbeat: node TTL expired: node={about}"),
            Event::ClientReady(member) => record!("client ready", about = names.name(member)),
            _ => self.application_record(names, event),
        }
    }

    /// Takes the true changes of agents, services and the network since the last call. Returns their
    /// records if `names` is given.
    #[inline]
    pub fn take_facts(&mut self, names: Option<&Interner>) -> Vec<(Slot, Record)> {
        let facts = self.apps.as_mut().map(Apps::take_facts).unwrap_or_default();
        let mut records = Vec::new();
        let Some(names) = names else { return records };
        for (slot, fact) in facts {
            let name = |id: u16| &self.definitions.services[usize::from(id)].name;
            let record = match fact {
                Fact::Network => {
                    self.reach_records(&mut records);
                    continue;
                }
                Fact::Agent(state) => {
                    let state = match state {
                        AgentState::Up => "up",
                        AgentState::Paused => "paused",
                        AgentState::Down => "down",
                    };
                    record!(
                        "agent state",
                        status = state,
                        datacenter = &self.datacenter_of(slot).name
                    )
                }
                Fact::Service(id, state) => {
                    record!("service state", service = name(id), status = state.name())
                }
                Fact::ResolverStarted(is_probe) => {
                    record!(
                        "resolver started",
                        role = if is_probe { "probe" } else { "application" }
                    )
                }
                Fact::HostStopped => record!("applications stopped"),
                Fact::Preloaded(id, listing) => {
                    self.application_record(names, &Event::Resolved(id, Time::ZERO, Ok(listing)))
                }
                Fact::Slow(id, sent) => record!("dns slow", service = name(id), sent_ns = sent.0),
                Fact::Unanswered(id, sent, excuse) => {
                    let why = match excuse {
                        Some(Excuse::Partitioned) => "partitioned",
                        Some(_) => "stopped",
                        None => "run ended",
                    };
                    record!("dns unanswered", service = name(id), sent_ns = sent.0, reason = why)
                }
            };
            records.push((slot, record));
        }
        records
    }

    /// Adds a record for each node whose reach has changed.
    fn reach_records(&mut self, records: &mut Vec<(Slot, Record)>) {
        let Some(Apps { truth, resolvers, .. }) = &self.apps else { return };
        for slot in Slot::all(truth.nodes.len()) {
            let (reached, total) = truth.servers_in_reach(&self.runtime, slot);
            let others = Slot::all(if resolvers.contains(slot) { truth.nodes.len() } else { 0 });
            let others = others.filter(|other| !self.runtime.is_connected(slot, *other));
            let others: Vec<&str> = others.map(|other| truth.node(other).label.as_str()).collect();
            let last = self.reported_reach.entry(slot).or_insert((total, String::new()));
            let new = (reached, others.join(" "));
            if std::mem::replace(last, new) != *last {
                let record = record!(
                    "rpc reach",
                    reachable = reached,
                    servers = total,
                    unreachable = &last.1
                );
                records.push((slot, record));
            }
        }
    }

    /// Returns the record of an event about services, DNS or locks.
    fn application_record(&self, names: &Interner, event: &Event) -> Record {
        let service_name = |id: u16| &self.definitions.services[usize::from(id)].name;
        let lock_name = |id: u16| &self.definitions.locks[usize::from(id)].name;
        match *event {
            Event::CheckChanged(id, Some(health @ Health::Passing)) => {
                record!("check changed", service = service_name(id), status = health.name();
                Info "agent: Check is now {status}: check=service:{service}")
            }
            Event::CheckChanged(id, Some(health)) => {
                record!("check changed", service = service_name(id), status = health.name();
                Warning "agent: Check is now {status}: check=service:{service}")
            }
            Event::CheckChanged(id, None) => record!("service removed", service = service_name(id);
                Info "agent: Deregistered service: service={service}"),
            Event::FullSync => record!("full sync"),
            Event::Pushing(id) => record!("sync started", service = service_name(id)),
            Event::Synced(id) => record!("synced", service = service_name(id);
                Info "agent: Synced check: check=service:{service}"),
            Event::SyncFailed(is_full, error) => record!("sync failed",
                scope = if is_full { "remote state" } else { "changes" }, error = error.text();
                Error "agent.anti_entropy: failed to sync {scope}: error=\"{error}\""),
            Event::MemberChanged(member, status) => {
                record!("server saw member", about = names.name(member), status = status.name())
            }
            Event::Reconciled(member, passes) => {
                let change = match passes {
                    Some(true) => "member joined, marking health alive",
                    Some(false) => "member failed, marking health critical",
                    None => "deregistering member",
                };
                record!("reconciled", about = names.name(member), change = change;
                    Info "server: {change}: member={about}")
            }
            Event::Applied(Effect::Listed(member, id), _) => {
                record!("instance listed", about = names.name(member), service = service_name(id))
            }
            Event::Applied(Effect::Unlisted(member, id, _), _) => {
                record!("instance unlisted", about = names.name(member), service = service_name(id))
            }
            Event::Applied(Effect::Deregistered(member, id), _) => record!(
                "instance deregistered",
                about = names.name(member),
                service = service_name(id)
            ),
            Event::Applied(Effect::Freed(session, why), _) => record!(
                "lock freed",
                about = names.name(session.node),
                lock = lock_name(session.lock),
                session = session.nonce,
                reason = why.name()
            ),
            Event::SessionExpired(session) => {
                record!("session expired", about = names.name(session.node), lock = lock_name(session.lock);
                Info "server: Session TTL expired: node={about}")
            }
            Event::LockDelayed(session) => {
                record!("lock delayed", about = names.name(session.node), lock = lock_name(session.lock);
                Warning "server.kvs: Rejecting lock of key due to lock-delay: key={lock}")
            }
            Event::Lock(id, LockState::Holding(session)) => {
                record!("lock acquired", lock = lock_name(id), session = session.nonce;
                Info "lock: Lock acquired: key={lock}")
            }
            Event::Lock(id, LockState::Waiting) => record!("lock wanted", lock = lock_name(id)),
            Event::Lock(id, LockState::Idle) => record!("lock abandoned", lock = lock_name(id)),
            Event::LockLost(id, why) => {
                let reason = match why {
                    Loss::Told => "the session has ended",
                    Loss::WatchFailed(error) => error.text(),
                    Loss::RenewTimeout => "no renewal succeeded",
                };
                record!("lock lost", lock = lock_name(id), reason = reason;
                    Error "lock: Lock lost, killing child: key={lock} reason=\"{reason}\"")
            }
            Event::Resolved(id, _, Ok(ref listing)) => {
                let all: Vec<&str> = listing.iter().map(|member| names.name(*member)).collect();
                record!(
                    "dns answer",
                    service = service_name(id),
                    instances = all.len(),
                    listed = all.join(" ")
                )
            }
            Event::Resolved(id, sent, Err(error)) => {
                record!("dns failed", service = service_name(id), sent_ns = sent.0, error = error.text();
                Error "agent.dns: rpc error: error=\"{error}\"")
            }
            _ => record!("dns query"),
        }
    }
}

fn raft_record<'a>(event: raft::Event, name: impl Fn(ServerId) -> &'a str) -> Record {
    match event {
        raft::Event::Entered(role, term) => {
            let role = match role {
                Role::Follower => "follower",
                Role::Candidate => "candidate",
                Role::Leader => "leader",
            };
            record!("raft role", role = role, term = term;
                Info "raft: entering {role} state: term={term}")
        }
        raft::Event::LeaseExpired(since) => record!("lease expired", contact_ns = since.0;
            Warning "raft: failed to contact quorum of nodes, stepping down"),
        raft::Event::NewerTerm(id) => record!("newer term", about = name(id);
            Error "raft: peer has newer term, stopping replication: peer={about}"),
        raft::Event::RefusedVote(id) => record!("vote refused", about = name(id);
            Warning "raft: rejecting vote request since we have a leader: from={about}"),
        raft::Event::Changed(change) => {
            let (command, id) = match change {
                Change::AddVoter(id, _) => ("AddVoter", id),
                Change::AddNonvoter(id, _) => ("AddNonvoter", id),
                Change::Remove(id) => ("RemoveServer", id),
            };
            record!("raft configuration", command = command, about = name(id);
                Info "raft: updating configuration: command={command} server={about}")
        }
        raft::Event::NoPeers => {
            record!("no peers"; Warning "raft: no known peers, aborting election")
        }
        raft::Event::Restoring(index) => record!("restoring snapshot", index = index;
            Info "raft: copied to local snapshot: index={index}"),
        raft::Event::Restored => {
            record!("restored snapshot"; Info "raft: Installed remote snapshot")
        }
        raft::Event::Committed(index) => record!("committed", index = index),
    }
}
