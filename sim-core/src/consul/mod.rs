//! Runs Consul and Nomad agents: their identities and data directories, and the conditions that the
//! timeline can select and wait for. `protocol::consul` has the agents' behavior.
//!
//! All servers and Nomad clients run an agent. Of the Consul clients, only the writers do, because
//! the others would only gossip.

mod log;
mod measures;
mod metrics;

use std::collections::BTreeMap;

use wavetank_protocol::{
    Time,
    belief::AddressId,
    consul::{Agent, Config, Event, Peer, Product, Start},
    program::Input,
    raft::{self, Configuration, Raft, ServerId, Storage},
    rng::{Rng, RngKeys},
    serf::{Status, payloads::Tags},
    time::SECOND,
};

use crate::{
    Slot,
    observe::measures::Measures,
    plan::{self, CrashKind, Plan, RestartOptions, Role, SlotSet, Wait},
    runtime::{Hosts, Runtime},
};
use measures::AgentMeasures;
pub use metrics::{AgentCounts, FAMILIES, METRICS, ROLES};

/// RNG stream number for the choice of the first leader.
const LEADER_STREAM: u64 = 52;

/// What a server keeps across restarts.
#[derive(Debug, Default)]
struct DataDirectory {
    /// How often the node ID has been replaced.
    renewals: u32,
    storage: Storage,
    /// The servers in `peers.json`, if there is one.
    peers_file: Option<Vec<Slot>>,
    /// When the latest process started.
    started: Time,
}

/// All agents of a run.
#[derive(Debug)]
pub struct Agents {
    /// The agents' processes, network and faults.
    pub runtime: Runtime<Agent>,
    config: Config,
    keys: RngKeys,
    directories: BTreeMap<Slot, DataDirectory>,
    writers: SlotSet,
    /// The Nomad clients that run from the start.
    registered: Vec<Slot>,
    /// Whether a converged start has yet to create the first agents.
    is_converging: bool,
    measures: AgentMeasures,
    /// The events that the metrics have seen, but the digest and the watcher have not.
    pub events: Vec<(Slot, Event)>,
}

impl Agents {
    /// Creates the agents of a plan, or returns `None` if it has no servers.
    pub fn new(plan: &Plan, keys: RngKeys) -> Option<Self> {
        let plan::Servers { slots, config, writers, .. } = plan.cluster.servers.as_ref()?;
        let initial = plan.cluster.each_slot().filter(|(_, group, _)| !group.stopped);
        let clients: Vec<Slot> =
            initial.map(|(slot, ..)| slot).filter(|s| !slots.contains(*s)).collect();
        let candidates = if clients.is_empty() { slots.iter().collect() } else { clients.clone() };
        // The writers are spread evenly, so that all groups have their part.
        let count = candidates.len().min(*writers as usize);
        let writers =
            SlotSet::from_slots((0..count).map(|i| candidates[i * candidates.len() / count]));
        Some(Self {
            runtime: Runtime::new(plan, keys),
            config: *config,
            keys,
            directories: slots.iter().map(|slot| (slot, DataDirectory::default())).collect(),
            measures: AgentMeasures::new(plan, slots, config.product),
            writers,
            registered: if config.product == Product::Nomad { clients } else { Vec::new() },
            is_converging: matches!(plan.cluster.start, plan::Start::Converged { .. }),
            events: Vec::new(),
        })
    }

    /// Returns whether a slot runs a server.
    pub fn is_server(&self, slot: Slot) -> bool {
        self.directories.contains_key(&slot)
    }

    /// Iterates over the servers' slots.
    pub fn servers(&self) -> impl Iterator<Item = Slot> {
        self.directories.keys().copied()
    }

    /// Returns whether the processes on a slot are gossip members.
    pub fn is_gossip_member(&self, slot: Slot) -> bool {
        self.config.product == Product::Consul || self.is_server(slot)
    }

    /// Returns a slot's current node ID. Its low 24 bits are the slot.
    fn id(&self, slot: Slot) -> ServerId {
        let renewals = self.directories.get(&slot).map_or(0, |directory| directory.renewals);
        ServerId(u64::from(renewals) << 24 | u64::from(slot))
    }

    /// Returns the tags that a server announces, or `None` for a client.
    pub fn tags(&self, slot: Slot) -> Option<Tags> {
        let (id, expect) = (Peer::id_tag(self.id(slot)), self.config.bootstrap_expect.to_string());
        let common = [("dc", "dc1"), ("expect", &expect), ("id", &id), ("raft_vsn", "3")];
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
        self.is_server(slot).then(|| all.collect())
    }

    /// Changes a stopped server's data directory as a restart asks. `together` are all nodes that
    /// the same timeline event restarts.
    pub fn prepare(&mut self, slot: Slot, options: RestartOptions, together: &[Slot]) {
        let listed: Vec<Slot> = together.iter().copied().filter(|s| self.is_server(*s)).collect();
        let Some(directory) = self.directories.get_mut(&slot) else { return };
        directory.renewals += u32::from(options.new_id);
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
            }
        };
        slots.map(peer).collect()
    }

    /// Starts the agents of a converged cluster, in which all running servers are voters.
    pub fn converge(&mut self, hosts: &dyn Hosts, slots: &[Slot]) {
        self.is_converging = false;
        let servers: Vec<Slot> =
            slots.iter().copied().filter(|slot| self.is_server(*slot)).collect();
        let voters = Configuration(servers.iter().map(|slot| self.server(hosts, *slot)).collect());
        let choice = self.keys.stream(LEADER_STREAM).below(servers.len() as u32);
        let converged = voters.0.get(choice as usize).map(|leader| (voters.clone(), *leader));
        let peers = self.peers(hosts, servers.into_iter());
        for &slot in slots {
            self.start_with(hosts, slot, &peers, converged.clone());
        }
        self.observe(hosts);
        self.measures.reset();
        self.events.clear();
    }

    /// Starts the agent of a new process.
    pub fn start(&mut self, hosts: &dyn Hosts, slot: Slot) {
        if !self.is_converging {
            // A Nomad client has the servers' addresses in its configuration.
            let configured =
                self.directories.keys().copied().filter(|_| !self.is_gossip_member(slot));
            let peers = self.peers(hosts, configured);
            self.start_with(hosts, slot, &peers, None);
            self.observe(hosts);
        }
    }

    fn start_with(
        &mut self,
        hosts: &dyn Hosts,
        slot: Slot,
        peers: &[Peer],
        converged: Option<(Configuration, raft::Server)>,
    ) {
        let writes = self.writers.contains(slot);
        if !writes && !self.is_server(slot) && self.is_gossip_member(slot) {
            return;
        }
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
        let start = Start {
            name: hosts.host(slot).member(),
            me: (self.id(slot), hosts.host(slot).address),
            clients: clients.map(|client| hosts.host(*client).member()).collect(),
            storage,
            writes,
            peers: peers.to_vec(),
            converged,
        };
        self.measures.started(slot, start.name, writes, hosts.now());
        self.runtime.start(hosts, slot, |cx| Agent::new(cx, self.config, start));
    }

    /// Stops the agent on a slot and keeps its data directory.
    pub fn stop(&mut self, hosts: &dyn Hosts, slot: Slot, kind: CrashKind) {
        let Some(agent) = self.runtime.stop(hosts, slot, kind) else { return };
        if let (Some(storage), Some(directory)) =
            (agent.into_storage(), self.directories.get_mut(&slot))
        {
            directory.storage = storage;
        }
        self.measures.stopped(slot, hosts.host(slot).member(), hosts.now());
        self.measures.update(&self.runtime, slot, hosts.now());
    }

    /// Pauses or resumes the agent on a slot.
    pub fn set_paused(&mut self, hosts: &dyn Hosts, slot: Slot, is_paused: bool) {
        self.measures.set_paused(slot, is_paused, hosts.now());
        if is_paused {
            self.runtime.pause(slot);
        } else {
            self.runtime.resume(hosts, slot);
        }
        self.observe(hosts);
        self.measures.update(&self.runtime, slot, hosts.now());
    }

    /// Asks a server to leave. Returns `false` if the slot is no server, whose gossip member leaves
    /// on its own.
    pub fn leave(&mut self, hosts: &dyn Hosts, slot: Slot) -> bool {
        if self.is_server(slot) {
            self.runtime.deliver(hosts, slot, Input::Leave);
        }
        self.is_server(slot)
    }

    /// Passes the agents' new events to the metrics and adds them to [`Self::events`].
    pub fn observe(&mut self, hosts: &dyn Hosts) {
        let first = self.events.len();
        self.runtime.drain_events(&mut self.events);
        for &(slot, event) in &self.events[first..] {
            self.measures.event(&self.runtime, slot, event, hosts.now());
        }
    }

    /// Returns the Raft of the server on a slot, if it is running.
    pub fn raft(&self, slot: Slot) -> Option<&Raft> {
        self.runtime.program(slot)?.raft()
    }

    /// Returns the slot that a Raft ID belongs to.
    pub const fn slot_of(id: ServerId) -> Slot {
        Slot(id.0 as u32 & ((1 << 24) - 1))
    }

    /// Returns the leader with the highest term.
    pub fn leader(&self) -> Option<Slot> {
        let leaders = self.directories.keys().filter_map(|&slot| {
            let raft = self.raft(slot).filter(|raft| raft.role() == raft::Role::Leader)?;
            Some((raft.storage().term, slot))
        });
        leaders.max().map(|(_, slot)| slot)
    }

    /// Returns the running servers that have a role now.
    pub fn select(&self, role: Role) -> Vec<Slot> {
        let (leader, servers) = (self.leader(), self.directories.keys().copied());
        let has_role = |slot: &Slot| (Some(*slot) == leader) == (role == Role::Leader);
        servers.filter(|slot| self.raft(*slot).is_some()).filter(has_role).collect()
    }

    /// Returns whether a rollout may continue after restarting a slot. Clients are always ready.
    pub fn is_ready(&self, now: Time, slot: Slot, wait: Wait) -> bool {
        let Some(directory) = self.directories.get(&slot) else { return true };
        let leader = self.leader().and_then(|leader| self.runtime.program(leader));
        let is_voter = || {
            leader.and_then(Agent::raft).is_some_and(|r| r.configuration().has_vote(self.id(slot)))
        };
        self.raft(slot).is_some_and(|raft| raft.leader().is_some())
            && match wait {
                Wait::Leader => true,
                Wait::Write => self.measures.last_write() > directory.started,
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

    /// Ends the run and returns the state of the metrics.
    pub fn into_measures(self) -> Box<dyn Measures> {
        Box::new(self.measures)
    }
}
