//! Runs Consul and Nomad agents: their identities and data directories, and the conditions that the
//! timeline can select and wait for. `applications::consul` has the agents' behavior.
//!
//! Without services and locks, only the writers among the Consul clients run an agent, because the
//! others would only gossip.
//!
//! | Module | Contents |
//! |---|---|
//! | `quorum` | Whether a leader can commit, and which servers can reach it |
//! | `servers`, `clients` | The checks of leaders, voters and clients, and their outage metrics |
//! | `health` | Decides when to evaluate those checks |
//! | `check` | The deadlines of server failures, and the rule for outages that flap |
//! | `measures` | Elections, write latency, Raft's safety properties and Nomad's client status |
//! | `apps` | Runs services, resolvers and lock contenders, and keeps their true state |
//! | `serving` | The servers that answer DNS queries and renew sessions |
//! | `answers`, `locks` | The checks of DNS and locks, and the lock metrics |
//! | `dns`, `queries` | The DNS metrics, as resolvers see them |
//! | `wan`, `log` | The WAN pool, and the agents' records for traces |

mod answers;
mod apps;
mod check;
mod clients;
mod dns;
mod health;
mod locks;
mod log;
mod measures;
mod queries;
mod quorum;
mod servers;
mod serving;
mod wan;

use std::{collections::BTreeMap, sync::Arc};

use wavetank_applications::{
    consul::{self, Agent, Catalog, Config, Control, Definitions, Event, Peer, Product, Start},
    program::{Input, Member, PoolKind},
    raft::{self, Configuration, Raft, ServerId, Storage},
};
use wavetank_protocol::{
    Time,
    member::{AddressId, MemberId},
    rng::{Rng, RngKeys},
    serf::{Status, payloads::Tags},
    time::SECOND,
};

use crate::{
    Slot,
    observe::measures::Measures,
    outcome::Outcome,
    plan::{self, CrashKind, Plan, RestartOptions, Role, SlotSet, Wait},
    runtime::{Hosts, Runtime},
    watch::AgentState,
};
use apps::Apps;
use health::{Health, Stale};
use measures::AgentMeasures;
use quorum::State;

/// The values of the `raft.role` curve, in order from 0.
pub const ROLES: [&str; 5] = ["down", "non-voter", "follower", "candidate", "leader"];
/// The values of the `locks.state` curve, in order from 0.
pub const LOCK_STATES: [&str; 4] =
    ["not running", "waiting", "holding", "holding without a session"];

/// RNG stream number for the choice of the first leader.
const LEADER_STREAM: u64 = 52;

/// What a server keeps across restarts.
#[derive(Debug, Default)]
struct DataDirectory {
    storage: Storage,
    /// The server's `bootstrap_expect`.
    expect: u32,
    /// The servers in `peers.json`, if there is one.
    peers_file: Option<Vec<Slot>>,
    /// When the latest process started.
    started: Time,
}

/// A datacenter's name and nodes.
#[derive(Debug)]
struct Datacenter {
    name: String,
    servers: Vec<Slot>,
    /// The number of nodes that it starts with.
    size: u32,
    /// The nodes that use the servers. These include the servers if it starts without clients.
    clients: SlotSet,
    /// The index of the datacenter that they write to.
    target: usize,
    /// The lowest `bootstrap_expect` with which a server can form a cluster.
    expect: u32,
}

impl Datacenter {
    fn running<'a>(&self, state: State<'a>) -> Vec<quorum::Server<'a>> {
        self.servers.iter().filter_map(|slot| state.server(*slot)).collect()
    }

    /// Returns the number of servers in the datacenter that has the most.
    fn most_servers(all: &[Self]) -> usize {
        all.iter().map(|datacenter| datacenter.servers.len()).max().unwrap_or(0)
    }
}

/// All agents of a run.
#[derive(Debug)]
pub struct Agents {
    /// The agents' processes, network and faults.
    pub runtime: Runtime<Agent>,
    config: Config,
    keys: RngKeys,
    directories: BTreeMap<Slot, DataDirectory>,
    datacenters: Arc<[Datacenter]>,
    /// The index of each slot's datacenter.
    homes: Vec<u16>,
    /// Each slot's node ID.
    ids: Vec<ServerId>,
    /// The Nomad clients that run from the start.
    registered: Vec<Slot>,
    measures: AgentMeasures,
    health: Health,
    definitions: Arc<Definitions>,
    apps: Option<Apps>,
    /// For traces: the number of servers that each node can call, and the nodes that it cannot reach.
    reported_reach: BTreeMap<Slot, (usize, Vec<Slot>)>,
    /// For traces: each server's leader and voters.
    reported_views: BTreeMap<Slot, log::RaftView>,
    /// The events that the metrics have seen, but the digest and the watcher have not.
    pub events: Vec<(Slot, Event)>,
}

impl Agents {
    /// Creates the agents of a plan, or returns `None` if it has no servers.
    pub fn new(plan: &Plan, seed: u64) -> Option<Self> {
        let (cluster, keys) = (&plan.cluster, RngKeys::new(seed));
        let settings @ plan::Servers { slots, config, .. } = cluster.servers.as_ref()?;
        let homes: Vec<u16> =
            cluster.each_slot().map(|(_, g, _)| cluster.datacenter_of(g)).collect();
        let initial = cluster.each_slot().filter(|(_, group, _)| !group.stopped);
        let (initial, clients): (Vec<Slot>, Vec<Slot>) =
            initial.map(|(slot, ..)| slot).partition(|slot| slots.contains(*slot));
        let (mut datacenters, mut directories) = (Vec::new(), BTreeMap::new());
        let mut writers = Vec::new();
        for index in 0..cluster.datacenters.len().max(1) {
            let is_local = |slot: &Slot| usize::from(homes[slot.index()]) == index;
            let servers: Vec<Slot> = slots.iter().filter(is_local).collect();
            let count = initial.iter().copied().filter(is_local).count() as u32;
            for &slot in &servers {
                // A later server that expected one server would form a second cluster.
                let usual = match count {
                    0 => servers.len() as u32,
                    1 if !initial.contains(&slot) => 0,
                    _ => count,
                };
                let expect = settings.bootstrap_expect.unwrap_or(usual);
                directories.insert(slot, DataDirectory { expect, ..DataDirectory::default() });
            }
            let clients: Vec<Slot> = clients.iter().copied().filter(is_local).collect();
            let candidates = if clients.is_empty() { &servers } else { &clients };
            writers.extend(spread_evenly(candidates, settings.writers));
            let name = cluster.datacenters.get(index).map_or("dc1", String::as_str).to_owned();
            let is_client = |slot: &Slot| clients.is_empty() || !slots.contains(*slot);
            let expects = servers.iter().map(|slot| directories[slot].expect);
            datacenters.push(Datacenter {
                name,
                size: count + clients.len() as u32,
                clients: SlotSet::from_slots(
                    cluster.all_slots().filter(is_local).filter(is_client),
                ),
                target: settings.write_to.map_or(index, usize::from),
                expect: expects.filter(|expect| *expect > 0).min().unwrap_or(u32::MAX),
                servers,
            });
        }
        writers.sort_unstable();
        let datacenters: Arc<[Datacenter]> = datacenters.into();
        Some(Self {
            runtime: Runtime::new(plan, keys),
            config: *config,
            keys,
            directories,
            measures: AgentMeasures::new(plan, slots, config.product),
            health: Health::new(plan, settings, &datacenters, &writers),
            definitions: Arc::clone(&settings.applications.definitions),
            apps: Apps::new(plan, settings, &datacenters),
            reported_reach: BTreeMap::new(),
            reported_views: BTreeMap::new(),
            datacenters,
            ids: cluster.all_slots().map(|slot| ServerId(slot.into())).collect(),
            homes,
            registered: if config.product == Product::Nomad { clients } else { Vec::new() },
            events: Vec::new(),
        })
    }

    /// Returns the index of a slot's datacenter.
    fn home(&self, slot: Slot) -> usize {
        self.homes[slot.index()].into()
    }

    fn datacenter_of(&self, slot: Slot) -> &Datacenter {
        &self.datacenters[self.home(slot)]
    }

    /// Returns whether a slot runs a server.
    pub fn is_server(&self, slot: Slot) -> bool {
        self.directories.contains_key(&slot)
    }

    /// Returns whether the processes on a slot are gossip members.
    fn is_gossip_member(&self, slot: Slot) -> bool {
        self.config.product == Product::Consul || self.is_server(slot)
    }

    /// Returns a slot's current node ID. Its low 24 bits are the slot that first had it.
    pub fn id(&self, slot: Slot) -> ServerId {
        self.ids[slot.index()]
    }

    /// Gives a slot the node ID of another.
    pub fn copy_id(&mut self, slot: Slot, from: Slot) {
        self.ids[slot.index()] = self.id(from);
    }

    /// Returns the tags that a server announces, or `None` for a client.
    pub fn tags(&self, slot: Slot) -> Option<Tags> {
        let (id, expect) =
            (Peer::id_tag(self.id(slot)), self.directories.get(&slot)?.expect.to_string());
        let datacenter = self.datacenter_of(slot).name.as_str();
        let common = [("dc", datacenter), ("expect", &expect), ("id", &id), ("raft_vsn", "3")];
        let own: &[(&str, &str)] = match self.config.product {
            Product::Consul => &[
                ("port", "8300"),
                ("role", "consul"),
                ("segment", ""),
                ("vsn", "2"),
                ("vsn_max", "3"),
                ("vsn_min", "2"),
                ("wan_join_port", "8302"),
            ],
            Product::Nomad => {
                &[("port", "4647"), ("region", "global"), ("role", "nomad"), ("vsn", "1")]
            }
        };
        let all =
            common.iter().chain(own).map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        Some(all.collect())
    }

    /// Changes a stopped agent's data directory as a restart asks. `together` are all nodes that
    /// the same timeline event restarts.
    pub fn prepare(&mut self, slot: Slot, options: RestartOptions, together: &[Slot]) {
        if options.new_id {
            let renewals = (self.id(slot).0 >> 24) + 1;
            self.ids[slot.index()] = ServerId(renewals << 24 | u64::from(slot));
        }
        let mut listed = self.datacenter_of(slot).servers.clone();
        listed.retain(|server| together.contains(server));
        let Some(directory) = self.directories.get_mut(&slot) else { return };
        if options.wipe_data {
            directory.storage = Storage::default();
        }
        directory.peers_file = options.recover.then_some(listed);
    }

    fn server(&self, hosts: &dyn Hosts, slot: Slot) -> raft::Server {
        raft::Server { id: self.id(slot), address: hosts.host(slot).address, is_voter: true }
    }

    fn peers(&self, hosts: &dyn Hosts, slots: impl Iterator<Item = Slot>) -> Vec<Peer> {
        let peer = |slot| {
            let host = hosts.host(slot);
            Peer {
                name: host.member(),
                id: self.id(slot),
                address: host.address,
                status: Status::Alive,
                datacenter: consul::Datacenter::named(&self.datacenter_of(slot).name),
                is_bootstrap: self.directories[&slot].expect == 1,
            }
        };
        slots.map(peer).collect()
    }

    /// Starts the agents of a converged cluster, in which all running servers are voters.
    pub fn converge(&mut self, hosts: &dyn Hosts, slots: &[Slot]) {
        let mut rng = self.keys.stream(LEADER_STREAM);
        self.apps.iter_mut().for_each(|apps| apps.register(hosts, slots));
        for index in 0..self.datacenters.len() {
            let mut servers = self.datacenters[index].servers.clone();
            servers.retain(|slot| hosts.host(*slot).is_running());
            let voters = Configuration(servers.iter().map(|s| self.server(hosts, *s)).collect());
            let leader = voters.0.get(rng.below(servers.len() as u32) as usize);
            let converged = leader.map(|leader| (voters.clone(), *leader));
            let peers = Arc::new(self.peers(hosts, servers.into_iter()));
            for &slot in slots {
                if self.home(slot) == index {
                    self.start_with(hosts, slot, &peers, converged.clone());
                }
            }
        }
        self.health.refresh(State { runtime: &self.runtime, hosts, config: &self.config });
        self.apps.iter_mut().for_each(|apps| apps.converged(&self.runtime, &self.health.servers));
        self.observe(hosts);
        self.measures.reset();
        self.events.retain(|(_, event)| matches!(event, Event::Lock(..) | Event::Note(_)));
    }

    /// Starts the agent of a new process.
    pub fn start(&mut self, hosts: &dyn Hosts, slot: Slot) {
        // A Nomad client has the servers' addresses in its configuration.
        let configured = self.directories.keys().copied().filter(|_| !self.is_gossip_member(slot));
        let peers = Arc::new(self.peers(hosts, configured));
        self.start_with(hosts, slot, &peers, None);
    }

    /// Returns the members of the WAN pool. In a converged start, they are numbered in this order.
    fn wan_peers(&self, hosts: &dyn Hosts, is_converged: bool) -> Vec<Peer> {
        let is_listed = |slot: &Slot| !is_converged || hosts.host(*slot).is_running();
        let peers = self.peers(hosts, self.directories.keys().copied().filter(is_listed));
        (0..).map(MemberId).zip(peers).map(|(name, peer)| Peer { name, ..peer }).collect()
    }

    fn start_with(
        &mut self,
        hosts: &dyn Hosts,
        slot: Slot,
        peers: &Arc<Vec<Peer>>,
        converged: Option<(Configuration, raft::Server)>,
    ) {
        self.health.started(self.home(slot), slot, peers, hosts.now());
        let writes = self.health.clients.is_writer(slot);
        if writes || self.is_server(slot) || !self.is_gossip_member(slot) || self.apps.is_some() {
            self.start_agent(hosts, slot, peers, converged);
        }
        self.changed(hosts, slot);
    }

    fn start_agent(
        &mut self,
        hosts: &dyn Hosts,
        slot: Slot,
        peers: &[Peer],
        converged: Option<(Configuration, raft::Server)>,
    ) {
        let listed =
            self.directories.get_mut(&slot).and_then(|directory| directory.peers_file.take());
        let listed =
            listed.map(|all| Configuration(all.iter().map(|s| self.server(hosts, *s)).collect()));
        let storage = self.directories.get_mut(&slot).map(|directory| {
            directory.started = hosts.now();
            if let Some(listed) = listed {
                directory.storage.recover(listed);
            }
            std::mem::take(&mut directory.storage)
        });
        let clients = self.registered.iter().filter(|_| storage.is_some());
        let named = |index: usize| consul::Datacenter::named(&self.datacenters[index].name);
        let home = self.home(slot);
        let target = self.health.clients.is_writer(slot).then_some(self.datacenters[home].target);
        let start = Start {
            datacenter: named(home),
            wan: if storage.is_some() {
                self.wan_peers(hosts, converged.is_some())
            } else {
                Vec::new()
            },
            name: hosts.host(slot).member(),
            me: (self.id(slot), hosts.host(slot).address),
            clients: clients.map(|client| hosts.host(*client).member()).collect(),
            storage,
            writes: target.map(named),
            peers: peers.to_vec(),
            converged,
            definitions: Arc::clone(&self.definitions),
            genesis: self.apps.as_ref().map(|apps| apps.genesis(slot)).unwrap_or_default(),
            services: self
                .apps
                .iter()
                .flat_map(|apps| apps.truth.node(slot).services.clone())
                .collect(),
            members: self.datacenter_of(slot).size,
        };
        self.measures.started(start.name);
        let mut config = self.config;
        config.bootstrap_expect = self.directories.get(&slot).map_or(0, |own| own.expect);
        config.raft.needs_peers &= config.bootstrap_expect != 1;
        self.runtime.start(hosts, slot, |cx| Agent::new(cx, config, start));
        if let Some(apps) = &mut self.apps {
            apps.started(&mut self.runtime, hosts, slot);
        }
    }

    /// Updates the checks after a change of one node.
    fn changed(&mut self, hosts: &dyn Hosts, slot: Slot) {
        if self.is_server(slot) {
            self.health.invalidate(Stale::Servers);
        }
        let (home, state) =
            (self.home(slot), State { runtime: &self.runtime, hosts, config: &self.config });
        self.health.clients.update(state, home, slot);
    }

    /// Lets a running client take over from a writer that has stopped in a datacenter.
    fn replace_writer(&mut self, hosts: &dyn Hosts, home: usize) {
        let datacenter = &self.datacenters[home];
        let target = consul::Datacenter::named(&self.datacenters[datacenter.target].name);
        let Some((slot, peers)) = self.health.clients.replace_writer(home, datacenter, hosts.now())
        else {
            return;
        };
        match self.runtime.program_mut(slot) {
            Some(agent) => {
                agent.start_writing(target, hosts.now());
                self.runtime.deliver(hosts, slot, Input::Wake);
            }
            None => self.start_agent(hosts, slot, &peers, None),
        }
    }

    /// Tells the agent on a slot about a change in one of its gossip pools.
    pub fn member_changed(&mut self, hosts: &dyn Hosts, slot: Slot, member: Member<'_>) {
        self.runtime.member_changed(hosts, slot, member);
        if let Some(server) = Peer::parse(member) {
            if !self.is_server(slot) {
                self.health.clients.learned(slot, server);
            }
            self.changed(hosts, slot);
        }
    }

    /// Stops the agent on a slot and keeps its data directory.
    pub fn stop(&mut self, hosts: &dyn Hosts, slot: Slot, kind: CrashKind) {
        if let Some(apps) = &mut self.apps {
            apps.stopped(&mut self.runtime, slot, kind, hosts.now());
        }
        self.health.stopped(self.home(slot), slot, hosts.now());
        let Some(agent) = self.runtime.stop(hosts, slot, kind) else { return };
        if let (Some(storage), Some(directory)) =
            (agent.into_storage(), self.directories.get_mut(&slot))
        {
            directory.storage = storage;
        }
        self.measures.stopped(slot, hosts.host(slot).member(), hosts.now());
        self.measures.update(&self.runtime, slot, hosts.now());
        self.changed(hosts, slot);
        self.replace_writer(hosts, self.home(slot));
    }

    /// Pauses or resumes the agent on a slot.
    pub fn set_paused(&mut self, hosts: &dyn Hosts, slot: Slot, is_paused: bool) {
        self.health.clients.set_paused(self.home(slot), slot, is_paused, hosts.now());
        let (from, to) = if is_paused {
            (AgentState::Up, AgentState::Paused)
        } else {
            (AgentState::Paused, AgentState::Up)
        };
        if let Some(apps) = self.apps.as_mut().filter(|apps| apps.truth.node(slot).agent == from) {
            apps.set_agent(&self.runtime, slot, to, hosts.now());
        }
        if is_paused {
            self.runtime.pause(slot);
        } else {
            self.runtime.resume(hosts, slot);
        }
        self.changed(hosts, slot);
        self.replace_writer(hosts, self.home(slot));
        self.observe(hosts);
        self.measures.update(&self.runtime, slot, hosts.now());
    }

    /// Returns whether a slot's agent decides when its members leave. Otherwise, they do at once.
    pub fn controls_leave(&self, slot: Slot) -> bool {
        self.is_server(slot)
    }

    /// Asks the agent on a slot to leave.
    pub fn leave(&mut self, hosts: &dyn Hosts, slot: Slot) {
        if let Some(apps) = &mut self.apps {
            apps.set_agent(&self.runtime, slot, AgentState::Down, hosts.now());
        }
        self.health.leave(self.home(slot), slot, hosts.now());
        self.runtime.deliver(hosts, slot, Input::Leave);
    }

    /// Applies a timeline event to a slot's service or lock contender.
    pub fn control(&mut self, hosts: &dyn Hosts, slot: Slot, control: Control) {
        if let Some(apps) = &mut self.apps {
            apps.control(&mut self.runtime, hosts, slot, control);
        }
    }

    /// Updates the metrics after a partition, a firewall rule or a disk fault has started or ended.
    pub fn network_changed(&mut self, now: Time) {
        self.health.invalidate(Stale::Everything);
        if let Some(apps) = &mut self.apps {
            apps.changed(&self.runtime, None, now);
        }
    }

    /// Tells the agent on a slot that its member has left a pool.
    pub fn left(&mut self, hosts: &dyn Hosts, slot: Slot, pool: PoolKind) {
        self.runtime.deliver(hosts, slot, Input::Left(pool));
        self.changed(hosts, slot);
    }

    /// Passes the agents' new events to the metrics and adds them to [`Self::events`].
    pub fn observe(&mut self, hosts: &dyn Hosts) {
        let (first, now) = (self.events.len(), hosts.now());
        self.runtime.drain_events(&mut self.events);
        for (slot, event) in &self.events[first..] {
            let home = usize::from(self.homes[slot.index()]);
            self.measures.event(&self.runtime, *slot, event, now);
            self.health.event(home, *slot, event);
            if matches!(event, Event::WriteStarted | Event::WriteEnded(_))
                && let Some(began) = self.health.clients.write_event(*slot, event, now)
            {
                self.measures.written(self.datacenters[home].target, began, now);
            }
        }
        let state = State { runtime: &self.runtime, hosts, config: &self.config };
        let (have_servers_changed, servers) = (self.health.refresh(state), &self.health.servers);
        let Some(apps) = &mut self.apps else { return };
        if have_servers_changed || apps.has_changes() {
            apps.settle(&mut self.runtime, hosts, servers);
        }
        let routine = self.events.extract_if(first.., |(slot, event)| {
            let downtime = servers.downtime(self.homes[slot.index()].into(), now);
            !apps.event(&self.runtime, *slot, event, now, downtime)
        });
        routine.for_each(drop);
    }

    /// Returns the catalog that a slot reads: its own if it is a server, and otherwise that of its
    /// datacenter's leader, or of any server that it can call.
    pub fn catalog(&self, slot: Slot) -> Option<(Slot, &Catalog)> {
        let servers = self.datacenter_of(slot).servers.iter().copied();
        let asked = [slot].into_iter().chain(self.leader(slot)).chain(servers);
        let mut reached = asked.filter(|server| self.runtime.can_call(slot, *server));
        reached.find_map(|server| Some((server, self.runtime.active(server)?.catalog()?)))
    }

    /// Returns the Raft of the server on a slot, if it is running.
    pub fn raft(&self, slot: Slot) -> Option<&Raft> {
        self.runtime.program(slot)?.raft()
    }

    /// Returns the slot that a Raft ID belongs to.
    pub const fn slot_of(id: ServerId) -> Slot {
        Slot(id.0 as u32 & ((1 << 24) - 1))
    }

    /// Returns the leader with the highest term in a slot's datacenter.
    fn leader(&self, near: Slot) -> Option<Slot> {
        let leaders = self.datacenter_of(near).servers.iter().filter_map(|&slot| {
            let raft = self.raft(slot).filter(|raft| raft.role() == raft::Role::Leader)?;
            Some((raft.storage().term, slot))
        });
        leaders.max().map(|(_, slot)| slot)
    }

    /// Returns the nodes that have a role now.
    pub fn select(&self, role: Role) -> Vec<Slot> {
        if let Role::Holder(lock) = role {
            return self.apps.as_ref().map(|apps| apps.locks.holders(lock)).unwrap_or_default();
        }
        let servers = self.directories.keys().copied();
        let has_role = |slot: &Slot| (Some(*slot) == self.leader(*slot)) == (role == Role::Leader);
        servers.filter(|slot| self.raft(*slot).is_some()).filter(has_role).collect()
    }

    /// Returns whether a rollout may continue after restarting a slot. Clients are always ready.
    pub fn is_ready(&self, now: Time, slot: Slot, wait: Wait) -> bool {
        let Some(directory) = self.directories.get(&slot) else { return true };
        let leader = self.leader(slot).and_then(|leader| self.runtime.program(leader));
        let is_voter = || {
            leader.and_then(Agent::raft).is_some_and(|r| r.configuration().has_vote(self.id(slot)))
        };
        self.raft(slot).is_some_and(|raft| raft.leader().is_some())
            && match wait {
                Wait::Leader => true,
                Wait::Write => self.measures.last_write(slot) > directory.started,
                Wait::Voter => is_voter(),
                // Autopilot's verdict is about the previous process until it has checked again.
                Wait::Healthy => {
                    now > directory.started + 3 * SECOND
                        && is_voter()
                        && leader.is_some_and(Agent::is_cluster_healthy)
                }
            }
    }

    /// Returns the rows of `consul operator raft list-peers -stale` on a server: slot, ID, address,
    /// whether it is the leader, and whether it votes.
    pub fn list_peers(&self, slot: Slot) -> Vec<(Slot, String, AddressId, bool, bool)> {
        let Some(raft) = self.raft(slot) else { return Vec::new() };
        let row = |server: &raft::Server| {
            let is_leader = raft.leader().is_some_and(|(id, _)| id == server.id);
            (
                Self::slot_of(server.id),
                Peer::id_tag(server.id),
                server.address,
                is_leader,
                server.is_voter,
            )
        };
        raft.configuration().0.iter().map(row).collect()
    }

    /// Notes for the trace what is still in progress at the end of the run.
    pub fn note_end(&mut self) {
        self.apps.iter_mut().for_each(Apps::note_open_queries);
    }

    /// Ends the run and returns the state of the metrics, which includes the WAN pool's outcome.
    pub fn into_measures(mut self, wan: Option<Outcome>) -> Box<dyn Measures> {
        (self.measures.wan, self.measures.apps) = (wan, self.apps);
        self.measures.health = Some(self.health);
        Box::new(self.measures)
    }
}

/// Returns up to `count` evenly spaced slots, so that all groups have their part.
fn spread_evenly(slots: &[Slot], count: u32) -> impl Iterator<Item = Slot> {
    let count = slots.len().min(count as usize);
    (0..count).map(move |i| slots[i * slots.len() / count])
}
