//! What a server does with an operation: it answers, waits or forwards (`rpc.go: forward,
//! blockingQuery`, `catalog_endpoint.go`, `kvs_endpoint.go`, `session_endpoint.go`).

use std::sync::Arc;

use wavetank_protocol::{
    Nanos,
    member::AddressId,
    time::{SECOND, Time},
};

use super::{Agent, Command, Done, Error, Event, Operation, Watch, rpc::Waiting, server::Server};
use crate::program::Context;

/// `enqueueLimit`: how long a write waits for Raft.
const APPLY_TIMEOUT: Nanos = 30 * SECOND;
/// `fullSyncReadMaxStale`: the oldest state that a full sync accepts from a follower.
const SYNC_MAX_STALE: Nanos = 2 * SECOND;

/// The next step of an operation.
pub(super) enum Step {
    Done(Done),
    /// The operation waits on this server, at most for this long.
    Wait(Waiting, Nanos),
    Forward(AddressId),
}

impl Server {
    /// Returns whether the server leads, or has heard from a leader within `limit`.
    fn is_fresh(&self, now: Time, limit: Nanos) -> bool {
        self.leader.is_some() || self.raft.last_contact().is_some_and(|at| now - at <= limit)
    }

    /// Returns a watch's result. A consistent read fails on a server that no longer leads.
    pub fn watched(&self, watch: Watch) -> Result<Done, Error> {
        if watch.is_consistent && self.leader.is_none() {
            return Err(Error::LeadershipLost);
        }
        Ok(Done::Holder(self.registry.catalog.holders[usize::from(watch.lock)]))
    }
}

impl Agent {
    /// Takes an operation one step further.
    pub(super) fn serve(
        &mut self,
        cx: &mut impl Context<Self>,
        operation: Operation,
        is_probe: bool,
    ) -> Result<Step, Error> {
        let Some(server) = self.server.as_deref_mut() else {
            return self.router.first(is_probe).map(Step::Forward).ok_or(Error::NoServers);
        };
        let (now, catalog) = (cx.now(), &server.registry.catalog);
        let may_read = self.definitions.allow_stale || server.leader.is_some();
        let command = match (operation, &server.leader) {
            (Operation::Query(id), _) if may_read && server.is_fresh(now, Nanos::MAX) => {
                let listing = Arc::clone(&catalog.listings[usize::from(id)]);
                return Ok(Step::Done(Done::Listed(listing)));
            }
            (Operation::ReadNode(name), _) if server.is_fresh(now, SYNC_MAX_STALE) => {
                let services = catalog.nodes.get(&name).map(|node| node.services.clone());
                return Ok(Step::Done(Done::Node(services.unwrap_or_default())));
            }
            _ if server.is_draining() => return Err(Error::NoLeader),
            (Operation::Write(to), _) if to != self.datacenter => {
                return server.wan.routes(to).next().map(Step::Forward).ok_or(Error::NoPath);
            }
            // A leader that has failed in gossip does not count, even while Raft follows it.
            (_, None) => {
                let leader = server.raft.leader().filter(|(id, _)| *id != server.raft.id());
                let leader = leader.filter(|(_, address)| self.router.knows(*address));
                return leader.map(|(_, address)| Step::Forward(address)).ok_or(Error::NoLeader);
            }
            (Operation::Heartbeat(client), _) => {
                let leader = server.leader.as_mut().ok_or(Error::NoLeader)?;
                let (ttl, is_new) = leader.heartbeat(cx, &self.config, client);
                if is_new {
                    cx.emit(Event::ClientReady(client));
                    server.propose(cx, &self.config, &self.peers, Command::Client(client, true));
                }
                return Ok(Step::Done(Done::Heartbeat { ttl, servers: self.router.servers() }));
            }
            (Operation::Write(_), _) => Command::Write,
            _ if !server.registry.is_established() => return Err(Error::NoLeader),
            (Operation::Renew(session), _) => {
                return Ok(Step::Done(Done::Written(server.registry.renew(session, now))));
            }
            (Operation::Watch(watch), _) => {
                if watch.wait == 0 || catalog.holders[usize::from(watch.lock)] != watch.seen {
                    return server.watched(watch).map(Step::Done);
                }
                return Ok(Step::Wait(Waiting::Change, watch.wait + cx.random(watch.wait / 16)));
            }
            (Operation::Apply(Command::Acquire(session)), _)
                if now < catalog.delays[usize::from(session.lock)] =>
            {
                cx.emit(Event::LockDelayed(session));
                return Ok(Step::Done(Done::Written(false)));
            }
            (Operation::Apply(command), _) => command,
            (Operation::Query(_) | Operation::ReadNode(_), _) => return Err(Error::NoLeader),
        };
        let index =
            server.propose(cx, &self.config, &self.peers, command).ok_or(Error::NoLeader)?;
        Ok(Step::Wait(Waiting::Commit(index), APPLY_TIMEOUT))
    }
}
