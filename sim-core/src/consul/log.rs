//! Turns the agents' events into words for the digest, and into records for watchers.

use wavetank_applications::{
    consul::Event,
    raft::{self, Change, ServerId},
};
use wavetank_protocol::{Time, serf::Status};

use super::{
    Agents,
    apps::{Apps, Fact},
};
use crate::{Slot, runtime::Hosts, watch::Record};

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
    pub fn raft_views(&mut self, hosts: &dyn Hosts) -> Vec<(Slot, Record)> {
        let mut records = Vec::new();
        let member = |(id, flag)| (hosts.host(Self::slot_of(id)).member(), flag);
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
            let voters = view.voters.iter().copied().map(member).collect();
            records.push((slot, Record::RaftView { leader: view.leader.map(member), voters }));
            self.reported_views.insert(slot, view);
        }
        records
    }

    /// Returns an event's kind and value for the digest, or `None` if it is only for traces and logs.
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
            Event::Routed(..) | Event::KeepAliveFailed(..) | Event::Note(_) | Event::Refused(_) => {
                return None;
            }
        })
    }

    /// Returns an event's record.
    pub fn record(hosts: &dyn Hosts, event: Event) -> Record {
        use raft::Event::{Changed, NewerTerm, RefusedVote};
        let server = match event {
            Event::Raft(
                NewerTerm(id)
                | RefusedVote(id)
                | Changed(Change::AddVoter(id, _) | Change::AddNonvoter(id, _) | Change::Remove(id)),
            )
            | Event::Note(raft::Note::Converged(raft::Server { id, .. }))
            | Event::WanMember(id, _) => Some(Self::slot_of(id)),
            Event::Routed(to, _) | Event::KeepAliveFailed(to, _) => Some(hosts.resolve(to).0),
            _ => None,
        };
        Record::Event(event, server.map(|slot| hosts.host(slot).member()))
    }

    /// Takes the true changes of agents, services and the network since the last call. Returns their
    /// records if they are `wanted`.
    #[inline]
    pub fn take_facts(&mut self, wanted: bool) -> Vec<(Slot, Record)> {
        let facts = self.apps.as_mut().map(Apps::take_facts).unwrap_or_default();
        let mut records = Vec::new();
        for (slot, fact) in facts.into_iter().filter(|_| wanted) {
            match fact {
                Fact::Record(record) => records.push((slot, record)),
                Fact::Network => self.reach_records(&mut records),
            }
        }
        records
    }

    /// Adds a record for each node whose reach has changed.
    fn reach_records(&mut self, records: &mut Vec<(Slot, Record)>) {
        let Some(Apps { truth, resolvers, .. }) = &self.apps else { return };
        for slot in Slot::all(truth.nodes.len()) {
            let (reachable, servers) = truth.servers_in_reach(&self.runtime, slot);
            let others = Slot::all(if resolvers.contains(&slot) { truth.nodes.len() } else { 0 });
            let others = others.filter(|other| !self.runtime.is_connected(slot, *other)).collect();
            let last = self.reported_reach.entry(slot).or_insert((servers, Vec::new()));
            if std::mem::replace(last, (reachable, others)) != *last {
                records.push((
                    slot,
                    Record::Reach { reachable, servers, unreachable: last.1.clone() },
                ));
            }
        }
    }
}
