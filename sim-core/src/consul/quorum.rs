//! Reads from the true state whether a datacenter's servers can commit, and why not.
//!
//! Everything here is a function of the processes, disks and network at one instant. It costs a
//! few operations per pair of servers, and never looks at a client.

use wavetank_applications::{
    consul::{Agent, Config, Datacenter},
    raft::{self, Configuration, RPC_TIMEOUT, Raft, Role, ServerId},
};
use wavetank_protocol::member::AddressId;

use super::Agents;
use crate::{
    Slot,
    host::Presence,
    outcome::Reason,
    runtime::{Hosts, Runtime},
};

/// A running server. It may be paused.
#[derive(Clone, Copy)]
pub(super) struct Server<'a> {
    pub slot: Slot,
    pub raft: &'a Raft,
    agent: &'a Agent,
}

/// The servers that can pass a request on to a working leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Gateways {
    servers: Vec<(Slot, AddressId)>,
    /// Why requests fail if there is no such server.
    otherwise: Reason,
}

/// The true state of all agents.
#[derive(Clone, Copy)]
pub(super) struct State<'a> {
    pub runtime: &'a Runtime<Agent>,
    pub hosts: &'a dyn Hosts,
    pub config: &'a Config,
}

impl<'a> State<'a> {
    pub fn server(self, slot: Slot) -> Option<Server<'a>> {
        let agent = self.runtime.program(slot)?;
        Some(Server { slot, raft: agent.raft()?, agent })
    }

    /// Returns why a voter's own process cannot take part in Raft.
    pub fn process_fault(self, id: ServerId) -> Option<Reason> {
        match self.server(Agents::slot_of(id)).filter(|server| server.raft.id() == id) {
            Some(server) => self.storage_fault(server),
            None => Some(Reason::DeadVoter),
        }
    }

    /// Returns why none of the other running servers can call a server.
    pub fn isolation(self, servers: &[Server<'a>], slot: Slot) -> Option<Reason> {
        let others = servers.iter().filter(|other| other.slot != slot);
        others.map(|other| path_fault(self.runtime, other.slot, slot)).reduce(Option::and)?
    }

    /// Returns why a leader cannot replicate to a voter, which may be the leader itself.
    pub fn replication_fault(self, leader: Server<'a>, voter: raft::Server) -> Option<Reason> {
        let term = leader.raft.storage().term;
        let follows = |other: Server<'_>| {
            other.slot == leader.slot
                || other.raft.storage().term <= term && other.raft.role() != Role::Leader
        };
        match self.dial(leader, voter) {
            Ok(other) if follows(other) => self.storage_fault(other),
            Ok(_) => Some(Reason::Election),
            Err(reason) => Some(reason),
        }
    }

    /// Returns why a server in a leader's configuration does not help it commit. Loss and delay
    /// show only in their effect: the server gives up on the leader and campaigns.
    pub fn follower_fault(self, leader: Server<'a>, follower: raft::Server) -> Option<Reason> {
        self.replication_fault(leader, follower).or_else(|| {
            let role = self.dial(leader, follower).ok()?.raft.role();
            let campaigns = (role == Role::Candidate).then_some(Reason::NoContact);
            campaigns.or((!follower.is_voter).then_some(Reason::NotPromoted))
        })
    }

    /// Returns the number of voters beyond the quorum, or `None` unless the server leads and can
    /// commit.
    pub fn tolerance(self, server: Server<'a>) -> Option<usize> {
        if server.raft.role() != Role::Leader || self.storage_fault(server).is_some() {
            return None;
        }
        let configuration = server.raft.configuration();
        let (voters, quorum) = (|| configuration.voters(), configuration.quorum());
        let reached = voters().filter(|voter| self.replication_fault(server, *voter).is_none());
        let helping = voters().filter(|voter| self.follower_fault(server, *voter).is_none());
        (reached.count() >= quorum).then(|| helping.count().saturating_sub(quorum))
    }

    /// Returns why none of a datacenter's running servers can commit. `expect` is the lowest
    /// `bootstrap_expect`, and `voters` the configuration of the latest leader.
    pub fn outage(self, servers: &[Server<'a>], expect: u32, voters: &Configuration) -> Reason {
        let leaders = || servers.iter().filter(|server| server.raft.role() == Role::Leader);
        // Heartbeats bypass the disk, so no election replaces a leader that only waits for disks.
        for &leader in leaders().filter(|leader| self.runtime.active(leader.slot).is_some()) {
            let configuration = leader.raft.configuration();
            let reached = configuration.voters().filter_map(|voter| self.dial(leader, voter).ok());
            let reached: Vec<Server<'_>> =
                reached.filter(|server| self.runtime.active(server.slot).is_some()).collect();
            let fault = [leader].iter().chain(&reached).find_map(|s| self.storage_fault(*s));
            if let Some(reason) = fault.filter(|_| reached.len() >= configuration.quorum()) {
                return reason;
            }
        }
        let can_win = |excused| servers.iter().any(|server| self.can_win(*server, excused));
        if can_win(None) {
            let is_paused = leaders().any(|leader| self.runtime.active(leader.slot).is_none());
            return if is_paused { Reason::PausedLeader } else { Reason::Election };
        }
        if servers.iter().all(|server| server.raft.configuration().0.is_empty()) {
            return match servers.len() >= expect.max(1) as usize {
                true => Reason::NotBootstrapped,
                false if voters.0.is_empty() => Reason::TooFewServers,
                false => Reason::NoQuorum,
            };
        }
        // Gossip repairs a stale address only if Raft asks it for addresses.
        let stale = self.config.dials_by_id.then_some(Reason::StaleAddress);
        let faults = [Reason::Restoring, Reason::FrozenDisk, Reason::SlowDisk, Reason::BlockedRpc];
        let decisive = stale.into_iter().chain(faults).find(|fault| can_win(Some(*fault)));
        decisive.unwrap_or(Reason::NoQuorum)
    }

    /// Returns the servers that are one of the working leaders, or that can forward to one.
    pub fn gateways(self, servers: &[Server<'a>], leaders: &[Server<'a>]) -> Gateways {
        let forwards = |server: Server<'_>, leader: Server<'a>| {
            let mut followers = leader.raft.configuration().0.iter();
            server.agent.knows(self.hosts.host(leader.slot).address)
                && self.runtime.can_call(server.slot, leader.slot)
                && followers.any(|f| self.dial(leader, *f).is_ok_and(|f| f.slot == server.slot))
        };
        let serves = |server: &Server<'a>| {
            leaders.iter().any(|leader| leader.slot == server.slot || forwards(*server, *leader))
        };
        let servers = self.serving(servers).filter(serves).map(|s| self.endpoint(s)).collect();
        Gateways { servers, otherwise: Reason::NoKnownServer }
    }

    /// Returns the servers that could be gateways once there is a leader.
    pub fn candidates(self, servers: &[Server<'a>]) -> Gateways {
        let servers = servers.iter().map(|server| self.endpoint(*server)).collect();
        Gateways { servers, otherwise: Reason::NoKnownServer }
    }

    /// Returns the servers that can forward to the gateways of another datacenter.
    pub fn relays(self, servers: &[Server<'a>], target: Datacenter, remote: &Gateways) -> Gateways {
        let mut relays = Gateways { servers: Vec::new(), otherwise: Reason::NoKnownServer };
        for server in self.serving(servers) {
            let knows = |address| server.agent.has_route(target, address);
            match remote.fault(self.runtime, server.slot, knows) {
                None => relays.servers.push(self.endpoint(server)),
                Some(Reason::NoKnownServer) => relays.otherwise = Reason::NoRoute,
                Some(reason) => relays.otherwise = reason,
            }
        }
        relays
    }

    fn serving(self, servers: &[Server<'a>]) -> impl Iterator<Item = Server<'a>> {
        let serves = move |s: &Server<'a>| self.runtime.active(s.slot).is_some_and(Agent::serves);
        servers.iter().copied().filter(serves)
    }

    fn endpoint(self, server: Server<'_>) -> (Slot, AddressId) {
        (server.slot, self.hosts.host(server.slot).address)
    }

    /// Returns whether a quorum would vote for a server, if faults of one kind were repaired.
    fn can_win(self, candidate: Server<'a>, excused: Option<Reason>) -> bool {
        let is_able = |server| self.storage_fault(server).is_none_or(|f| Some(f) == excused);
        let grants = |voter: &raft::Server| match self.dial(candidate, *voter) {
            Ok(voter) => {
                is_able(voter) && voter.raft.storage().last() <= candidate.raft.storage().last()
            }
            Err(reason) => Some(reason) == excused,
        };
        let configuration = candidate.raft.configuration();
        is_able(candidate)
            && configuration.has_vote(candidate.raft.id())
            && configuration.0.len() > usize::from(self.config.raft.needs_peers)
            && configuration.voters().filter(grants).count() >= configuration.quorum()
    }

    /// Returns the server that gets a Raft RPC. It answers even if it is not the intended one.
    fn dial(self, from: Server<'a>, to: raft::Server) -> Result<Server<'a>, Reason> {
        if to.id == from.raft.id() {
            return Ok(from);
        }
        let (slot, presence) = self.hosts.resolve(from.agent.raft_address(to));
        match self.server(slot).filter(|_| presence == Presence::Running) {
            Some(server) => path_fault(self.runtime, from.slot, slot).map_or(Ok(server), Err),
            None if self.process_fault(to.id) == Some(Reason::DeadVoter) => Err(Reason::DeadVoter),
            None => Err(Reason::StaleAddress),
        }
    }

    /// Returns why a running server cannot store an entry in time.
    fn storage_fault(self, server: Server<'_>) -> Option<Reason> {
        // An entry waits for the batch in progress, and then for its own.
        let limit = RPC_TIMEOUT.min(self.config.rpc_client_timeout) / 2;
        match self.runtime.disk_latency(server.slot) {
            _ if self.runtime.active(server.slot).is_none() => Some(Reason::PausedVoter),
            Some(u64::MAX) => Some(Reason::FrozenDisk),
            Some(latency) if latency > limit => Some(Reason::SlowDisk),
            _ => server.raft.is_restoring().then_some(Reason::Restoring),
        }
    }
}

impl Gateways {
    /// Returns why a node cannot use any of the servers, given the addresses that it knows.
    pub fn fault(
        &self,
        runtime: &Runtime<Agent>,
        from: Slot,
        knows: impl Fn(AddressId) -> bool,
    ) -> Option<Reason> {
        let (mut blocked, mut unknown) = (None, None);
        for &(server, address) in &self.servers {
            match path_fault(runtime, from, server) {
                None if server == from || knows(address) => return None,
                None => unknown = Some(Reason::NoKnownServer),
                fault => blocked = fault,
            }
        }
        unknown.or(blocked).or(Some(self.otherwise))
    }
}

/// Returns why the network does not let one slot call another.
fn path_fault(runtime: &Runtime<Agent>, from: Slot, to: Slot) -> Option<Reason> {
    let reason =
        || if runtime.is_connected(from, to) { Reason::BlockedRpc } else { Reason::Partition };
    (!runtime.can_call(from, to)).then(reason)
}
