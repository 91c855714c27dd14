//! A server's view of the WAN pool: flood joins, and the routes to other datacenters
//! (`router/serf_flooder.go`, `router/serf_adapter.go`).

use wavetank_protocol::{NEVER, Nanos, Time, member::AddressId, serf::Status, time::MINUTE};

use super::{Agent, Config, Datacenter, Event, Peer, Start};
use crate::{
    program::{Command, Context, PoolKind},
    raft::ServerId,
};

/// `SerfFloodInterval`.
pub const FLOOD_INTERVAL: Nanos = MINUTE;

/// The servers of all datacenters, as one server knows them.
#[derive(Debug)]
pub(super) struct Wan {
    me: (ServerId, Datacenter),
    /// The members of any status. A request goes to the first one in its datacenter.
    members: Vec<Peer>,
    /// The servers of other datacenters in `retry_join_wan`, until one of them is known.
    seeds: Vec<AddressId>,
    floods: bool,
    flood_at: Time,
}

impl Wan {
    pub fn new(cx: &mut impl Context<Agent>, config: &Config, start: &Start) -> Self {
        let mut members = start.wan.clone();
        let mut seeds = Vec::new();
        if start.converged.is_none() {
            members.retain(|peer| peer.datacenter != start.datacenter);
            seeds.extend(members.drain(..).map(|peer| peer.address));
        }
        let is_used = config.floods_wan || !seeds.is_empty();
        let flood_at = if is_used { cx.now() + FLOOD_INTERVAL } else { NEVER };
        Self {
            me: (start.me.0, start.datacenter),
            members,
            seeds,
            floods: config.floods_wan,
            flood_at,
        }
    }

    pub const fn next_wake(&self) -> Time {
        self.flood_at
    }

    pub fn wake(&mut self, cx: &mut impl Context<Agent>, lan: &[Peer]) {
        if self.flood_at <= cx.now() {
            self.flood_at = cx.now() + FLOOD_INTERVAL;
            self.flood(cx, lan);
        }
    }

    /// Joins the live servers in the LAN pool that the WAN pool lacks, and then the seeds.
    pub fn flood(&self, cx: &mut impl Context<Agent>, lan: &[Peer]) {
        let is_missing = |peer: &&Peer| {
            self.floods
                && peer.status == Status::Alive
                && peer.id != self.me.0
                && self.members.iter().all(|known| known.id != peer.id)
        };
        let missing = lan.iter().filter(is_missing).map(|peer| peer.address);
        let addresses: Vec<AddressId> = missing.chain(self.seeds.iter().copied()).collect();
        if !addresses.is_empty() {
            cx.command(Command::JoinWan(addresses));
        }
    }

    /// Records a member event. A failed server moves to the back, but stays a route.
    pub fn member_changed(&mut self, cx: &mut impl Context<Agent>, peer: Peer) {
        cx.emit(Event::WanMember(peer.id, peer.status));
        self.members.retain(|known| known.name != peer.name);
        self.members.extend((peer.status != Status::None).then_some(peer));
        if peer.datacenter != self.me.1 {
            self.seeds.clear();
        }
    }

    /// Forces a server to leave the WAN pool.
    pub fn force_leave(&self, cx: &mut impl Context<Agent>, id: ServerId) {
        if let Some(peer) = self.members.iter().find(|peer| peer.id == id) {
            cx.command(Command::ForceLeave(PoolKind::Wan, peer.name));
        }
    }

    /// Iterates over the servers of a datacenter. The first one gets its requests.
    pub fn routes(&self, datacenter: Datacenter) -> impl Iterator<Item = AddressId> {
        let is_route =
            move |peer: &&Peer| peer.datacenter == datacenter && peer.status != Status::Left;
        self.members.iter().filter(is_route).map(|peer| peer.address)
    }

    /// Moves the server at an address to the back, after a request to it failed.
    pub fn demote(&mut self, address: AddressId) {
        self.members.sort_by_key(|peer| peer.address == address);
    }
}
