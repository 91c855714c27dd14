//! Maps names and socket addresses to the simulation's IDs, and decides which real agents may join.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    rc::Rc,
};

use wavetank_applications::Config;
use wavetank_protocol::{
    codec::{Announcement, Directory, LocalNode},
    member::{AddressId, MemberId},
    tables::Tables,
};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    plan::{Plan, RealNames},
};

use crate::{IpNet, Notice, consul, is_allowed, observer::Observer, sockets::Sockets};

/// The maximum number of addresses that one real agent may have during a run.
const MAX_ADDRESSES: usize = 64;
/// The maximum number of refused addresses that are remembered.
const MAX_REFUSED: usize = 4096;
/// The maximum number of distinct warnings.
const MAX_WARNINGS: usize = 50;

/// The simulation, with the names and addresses that connect it to the real network.
#[derive(Debug)]
pub(crate) struct Cluster<'p> {
    pub sim: Simulation<'p>,
    /// The simulation's watcher.
    pub observer: Rc<RefCell<Observer>>,
    pub sockets: Sockets,
    pub allow: Vec<IpNet>,
    /// Whether a decoded message named a member outside the allowed networks. The owner resets it.
    pub saw_outsider: bool,
    /// The agent that most recently got a new address. The owner resets it.
    pub newcomer: Option<Slot>,
    /// The datacenter of the simulated nodes, if they are Consul clients.
    pub datacenter: Option<String>,
    first_real: Slot,
    /// The slots that any agent may take, last first.
    vacant: Vec<Slot>,
    names: BTreeMap<String, MemberId>,
    /// The number of the simulation's names that `names` covers.
    indexed_names: u32,
    /// All addresses of each real agent.
    agents: BTreeMap<Slot, BTreeMap<SocketAddr, AddressId>>,
    /// The current owner of each real address.
    real_ids: BTreeMap<SocketAddr, AddressId>,
    /// The addresses of refused agents, whose packets must not be mistaken for another agent's.
    refused: BTreeSet<SocketAddr>,
    warnings: BTreeSet<String>,
}

/// A simulated node, detached from the simulation so that the codec can borrow both.
#[derive(Debug)]
pub(crate) struct Local(Config, MemberId, AddressId);

impl Local {
    pub fn node(&self) -> LocalNode<'_> {
        let Self(config, member, address) = self;
        LocalNode {
            config,
            serf: config.serf.as_ref(),
            member: *member,
            address: *address,
            compress: config.enable_compression,
        }
    }
}

impl<'p> Cluster<'p> {
    pub fn new(
        plan: &Plan,
        sim: Simulation<'p>,
        observer: Rc<RefCell<Observer>>,
        sockets: Sockets,
        allow: Vec<IpNet>,
    ) -> Self {
        let open =
            plan.cluster.each_slot().filter(|(_, group, _)| group.real == Some(RealNames::Any));
        let mut vacant: Vec<Slot> = open.map(|(slot, ..)| slot).collect();
        vacant.reverse();
        Self {
            sim,
            observer,
            sockets,
            allow,
            saw_outsider: false,
            newcomer: None,
            datacenter: None,
            first_real: Slot(plan.cluster.simulated_slots()),
            vacant,
            names: BTreeMap::new(),
            indexed_names: 0,
            agents: BTreeMap::new(),
            real_ids: BTreeMap::new(),
            refused: BTreeSet::new(),
            warnings: BTreeSet::new(),
        }
    }

    /// Reports a warning, unless it was reported before.
    pub fn warn(&mut self, text: String) {
        if self.warnings.len() < MAX_WARNINGS && self.warnings.insert(text.clone()) {
            self.observer.borrow_mut().notices.push(Notice::Warning(text));
        }
    }

    /// Returns whether traffic from `peer` is accepted, and warns if not.
    pub fn accepts(&mut self, peer: SocketAddr) -> bool {
        let (ip, is_allowed) = (peer.ip(), is_allowed(&self.allow, peer.ip()));
        if !is_allowed {
            self.warn(format!("ignoring traffic from {ip}, which no `--allow` network contains"));
        }
        is_allowed
    }

    /// Returns the simulated node that has, or last had, an address.
    pub fn local(&self, address: AddressId) -> Local {
        let slot = self.sim.lan().slot_at(address);
        Local(self.sim.lan().config(slot).clone(), self.sim.lan().host(slot).member(), address)
    }

    /// Returns the name on a slot.
    pub fn name(&mut self, slot: Slot) -> String {
        let member = self.sim.lan().host(slot).member();
        self.tables().interner.name(member).to_owned()
    }

    /// Returns the socket address of a real agent. Only allowed addresses have an ID.
    pub fn real_address(&self, id: AddressId) -> Option<SocketAddr> {
        let addresses = self.agents.get(&self.sim.lan().slot_at(id))?;
        addresses.iter().find(|(_, own)| **own == id).map(|(address, _)| *address)
    }

    /// Returns the real agent that sent a UDP packet. An agent that listens on all interfaces sends
    /// from an IP address other than the one that it advertises.
    pub fn packet_sender(&self, from: SocketAddr) -> Option<AddressId> {
        self.real_ids.get(&from).copied().or_else(|| {
            let mut same_port =
                self.real_ids.iter().filter(|(address, _)| address.port() == from.port());
            let only = same_port.next().filter(|_| same_port.next().is_none());
            only.filter(|_| !self.refused.contains(&from)).map(|(_, id)| *id)
        })
    }

    /// Returns the real agent among `members` that opened a TCP connection from `peer` to `to`.
    ///
    /// A push/pull message does not name its sender. If several agents remain, one that is
    /// partitioned from `to` is chosen, so that no traffic crosses a partition.
    pub fn stream_sender(
        &mut self,
        members: &[MemberId],
        peer: SocketAddr,
        to: AddressId,
    ) -> Option<Slot> {
        let slots = members.iter().map(|&member| self.sim.lan().slot_of(member));
        let slots: Vec<Slot> = slots.filter(|slot| self.agents.contains_key(slot)).collect();
        let to = self.sim.lan().slot_at(to);
        let sender = *slots.iter().min_by_key(|&&slot| {
            // Connections on loopback come from 127.0.0.1, whichever address the agent has.
            let is_peer =
                |address: &SocketAddr| address.ip() == peer.ip() && !peer.ip().is_loopback();
            let has_peer_ip = self.agents[&slot].keys().any(is_peer);
            (self.newcomer != Some(slot), !has_peer_ip, self.sim.lan().can_stream(slot, to))
        })?;
        // An agent that returns takes its addresses back from agents that used them meanwhile.
        if slots.len() == 1 {
            self.real_ids.extend(&self.agents[&sender]);
        }
        Some(sender)
    }

    /// Records a TCP message of `len` bytes from an agent to `to`, which names `alive` members.
    pub fn record_stream(&mut self, slot: Slot, to: AddressId, alive: &[MemberId], len: usize) {
        let sim = self.sim.lan();
        self.observer.borrow_mut().count_sent(slot, len, sim.now());
        if alive.contains(&sim.host(slot).member()) && sim.can_stream(slot, sim.slot_at(to)) {
            let now = sim.now();
            self.observer.borrow_mut().record_announcement(slot, now);
        }
    }

    /// Returns the ID of a real agent's address, and adds it if it is new.
    fn agent_address(&mut self, slot: Slot, address: SocketAddr) -> Option<AddressId> {
        let addresses = self.agents.entry(slot).or_default();
        if let Some(&id) = addresses.get(&address) {
            return Some(id);
        }
        let id = match addresses.len() {
            0 => self.sim.lan().host(slot).address,
            MAX_ADDRESSES => return None,
            _ => self.sim.lan_mut().add_real_address(slot),
        };
        addresses.insert(address, id);
        self.real_ids.insert(address, id);
        self.newcomer = Some(slot);
        let (name, now) = (self.name(slot), self.sim.now());
        self.observer.borrow_mut().add_address(now, (slot, name), address);
        Some(id)
    }

    /// Returns the IDs of a real agent, or the reason why it may not join.
    fn admit_agent(
        &mut self,
        name: &str,
        address: SocketAddr,
        announced: &Announcement,
    ) -> Result<(MemberId, AddressId), &'static str> {
        if !is_allowed(&self.allow, address.ip()) {
            self.saw_outsider = true;
            return Err("its address is neither loopback nor in an `--allow` network");
        }
        // Both sides would refuse the merge (`state.go: verifyProtocol`).
        let has_serf = self.sim.lan().config(Slot(0)).serf.is_some();
        match announced.versions.get(5) {
            Some(1..) if !has_serf => {
                return Err("it needs a Serf cluster; use `--preset serf-lan` or `consul-lan`");
            }
            Some(0) if has_serf => {
                return Err("it does not run Serf; use `--preset memberlist-lan`");
            }
            _ => consul::check_agent(name, &announced.meta, self.datacenter.as_deref())?,
        }
        let member = self.member(name).or_else(|| {
            let member = self.sim.lan_mut().name_real(self.vacant.pop()?, name);
            self.names.insert(name.to_owned(), member);
            Some(member)
        });
        let member = member.ok_or("`cluster.real_agents` has no place for it")?;
        let slot = self.sim.lan().slot_of(member);
        if slot < self.first_real {
            return Err("a simulated node has the same name");
        }
        Ok((member, self.agent_address(slot, address).ok_or("it has had too many addresses")?))
    }
}

impl Directory for Cluster<'_> {
    fn tables(&mut self) -> Tables<'_> {
        self.sim.lan_mut().tables()
    }

    fn member(&mut self, name: &str) -> Option<MemberId> {
        // Restarts can add names at any time. The names of vacant slots are placeholders.
        while self.indexed_names < self.sim.lan_mut().tables().interner.member_count() {
            let member = MemberId(self.indexed_names);
            if !self.vacant.contains(&self.sim.lan().slot_of(member)) {
                self.names
                    .insert(self.sim.lan_mut().tables().interner.name(member).to_owned(), member);
            }
            self.indexed_names += 1;
        }
        self.names.get(name).copied()
    }

    fn address(&mut self, address: SocketAddr) -> Option<AddressId> {
        self.sockets.id_of(address).or_else(|| self.packet_sender(address))
    }

    fn admit(
        &mut self,
        name: &str,
        address: SocketAddr,
        announced: &Announcement,
    ) -> Option<(MemberId, AddressId)> {
        if self.sockets.is_simulated(address) {
            let member = self
                .member(name)
                .filter(|&member| self.sim.lan().slot_of(member) < self.first_real);
            return member.zip(self.sockets.id_of(address));
        }
        let result = self.admit_agent(name, address, announced);
        if let Err(why) = result {
            self.refused.extend((self.refused.len() < MAX_REFUSED).then_some(address));
            self.warn(format!("refusing `{}` at {address}: {why}", name.escape_debug()));
        }
        result.ok()
    }

    fn socket_address(&mut self, id: AddressId) -> Option<SocketAddr> {
        if self.sim.lan().slot_at(id) >= self.first_real {
            return self.real_address(id);
        }
        let result = self.sockets.address(id);
        result
            .map_err(|error| self.warn(format!("cannot listen on a node's new address: {error}")))
            .ok()
    }
}
