//! Runs the services, DNS resolvers and lock contenders of a Consul cluster, and keeps the true state
//! that their metrics compare with.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use wavetank_applications::{
    Config,
    consul::{
        Agent, Application, Catalog, Command, Control, Definitions, Event, Health, LockId,
        ServiceId, ServiceState,
    },
    program::Input,
};
use wavetank_protocol::{
    Nanos, Time,
    member::MemberId,
    time::{MILLISECOND, SECOND},
};

use super::{dns::DnsMeasures, locks::LockMeasures, spread_evenly};
use crate::{
    Slot,
    expectation::Deadline,
    metrics::Metric,
    outcome::{Incident, Outcome, Sample},
    plan::{Applications, CrashKind, Plan, Servers, SlotSet},
    runtime::{Hosts, Runtime},
    watch::{AgentState, Record},
};

/// The number of clients per datacenter that probe DNS, unless the plan lists resolvers.
const PROBES: u32 = 3;
/// The head start of a lock's first contender, which makes it the first holder.
const HEAD_START: Nanos = 500 * MILLISECOND;
/// The allowance for RPCs and Raft in the time by which a result is due.
pub(super) const SLACK: Nanos = 5 * SECOND;

/// Something that the metrics depend on, but that no agent reports. Facts appear in traces and do not
/// affect the digest.
#[derive(Clone, Debug)]
pub(super) enum Fact {
    Record(Record),
    /// A partition or a firewall rule may have changed what any node can reach.
    Network,
}

fn fact((slot, record): (Slot, Record)) -> (Slot, Fact) {
    (slot, Fact::Record(record))
}

/// The true state of a node.
#[derive(Debug)]
pub(super) struct NodeTruth {
    /// The slot's name in the scenario.
    pub label: String,
    /// The name of the latest process.
    pub name: MemberId,
    /// The index of its datacenter.
    pub home: u16,
    pub agent: AgentState,
    pub services: BTreeMap<ServiceId, ServiceState>,
}

/// The true state of all nodes and services.
#[derive(Debug)]
pub(super) struct Truth {
    pub definitions: Arc<Definitions>,
    pub nodes: Vec<NodeTruth>,
    /// The servers of each datacenter.
    servers: Vec<Vec<Slot>>,
    /// The time within which gossip should detect a failed node, given the agents so far.
    pub detection: Nanos,
}

impl Truth {
    pub fn node(&self, slot: Slot) -> &NodeTruth {
        &self.nodes[slot.index()]
    }

    /// Returns how many servers of its datacenter the network lets a node call, and their total.
    pub fn servers_in_reach(&self, runtime: &Runtime<Agent>, slot: Slot) -> (usize, usize) {
        let servers = &self.servers[usize::from(self.node(slot).home)];
        (servers.iter().filter(|server| runtime.can_call(slot, **server)).count(), servers.len())
    }

    /// Returns a sample about a service or lock on a node.
    pub fn sample(
        &self,
        metric: &'static Metric,
        of: (&str, Slot),
        since: Time,
        value: Option<Nanos>,
    ) -> Sample {
        let subject = format!("{} on {}", of.0, self.node(of.1).label);
        Sample { subject, ..Sample::new(metric, since, value) }
    }
}

/// Returns an incident that begins and ends at one time.
pub(super) fn incident(metric: &'static Metric, subject: String, Time(from): Time) -> Incident {
    let (metric, until) = (metric.name.to_owned(), Some(from));
    Incident { metric, subject, from, until, count: 1, ..Default::default() }
}

/// Everything that the metrics can look at when something happens.
#[derive(Clone, Copy)]
pub(super) struct Scene<'a> {
    pub truth: &'a Truth,
    pub runtime: &'a Runtime<Agent>,
    pub now: Time,
}

/// The applications of a run.
#[derive(Debug)]
pub(super) struct Apps {
    pub truth: Truth,
    /// Each datacenter's catalog before a converged start.
    genesis: Vec<Arc<Catalog>>,
    configs: Vec<Config>,
    /// The slots that have run an agent.
    started: BTreeSet<Slot>,
    facts: Vec<(Slot, Fact)>,
    pub resolvers: SlotSet,
    /// Whether the resolvers are probes, which measure without adding load.
    are_probes: bool,
    /// The nodes that should contend for each lock whenever their host is up.
    contenders: BTreeSet<(LockId, Slot)>,
    dns: DnsMeasures,
    pub locks: LockMeasures,
}

impl Apps {
    /// Creates the applications, or returns `None` if there are no services and no locks.
    pub fn new(plan: &Plan, settings: &Servers) -> Option<Self> {
        let Applications { definitions, instances, contenders, resolvers } = &settings.applications;
        if definitions.is_empty() {
            return None;
        }
        let cluster = &plan.cluster;
        let node = |(slot, group, _)| {
            let own = (0..).zip(instances).filter(|(_, slots)| slots.contains(slot));
            NodeTruth {
                label: cluster.name(slot),
                name: MemberId(slot.0),
                home: cluster.datacenter_of(group),
                agent: AgentState::Down,
                services: own.map(|(id, _)| (id, ServiceState::Up)).collect(),
            }
        };
        let nodes: Vec<NodeTruth> = cluster.each_slot().map(node).collect();
        let (mut servers, mut probes) = (Vec::new(), Vec::new());
        for home in 0..cluster.datacenters.len().max(1) {
            let is_local = |slot: &Slot| usize::from(nodes[slot.index()].home) == home;
            let initial = cluster.each_slot().filter(|(_, group, _)| !group.stopped);
            let clients = initial.map(|(slot, ..)| slot).filter(|s| !settings.slots.contains(*s));
            let clients: Vec<Slot> = clients.filter(is_local).collect();
            let own: Vec<Slot> = settings.slots.iter().filter(is_local).collect();
            probes.extend(spread_evenly(if clients.is_empty() { &own } else { &clients }, PROBES));
            servers.push(own);
        }
        let contenders =
            (0..).zip(contenders).flat_map(|(id, all)| all.iter().map(move |s| (id, s)));
        Some(Self {
            genesis: servers.iter().map(|_| Arc::new(Catalog::new(definitions))).collect(),
            truth: Truth { definitions: Arc::clone(definitions), nodes, servers, detection: 0 },
            configs: cluster.configs.clone(),
            started: BTreeSet::new(),
            facts: vec![(Slot(0), Fact::Network)],
            resolvers: resolvers.clone().unwrap_or_else(|| SlotSet::from_slots(probes)),
            are_probes: resolvers.is_none(),
            contenders: contenders.collect(),
            dns: DnsMeasures::default(),
            locks: LockMeasures::default(),
        })
    }

    /// Returns the catalog that a slot's datacenter has before a converged start.
    pub fn genesis(&self, slot: Slot) -> Arc<Catalog> {
        Arc::clone(&self.genesis[usize::from(self.truth.node(slot).home)])
    }

    /// Registers the nodes of a converged start and their services as healthy.
    pub fn register(&mut self, hosts: &dyn Hosts, slots: &[Slot]) {
        for &slot in slots {
            let (node, name) = (self.truth.node(slot), hosts.host(slot).member());
            let catalog = Arc::make_mut(&mut self.genesis[usize::from(node.home)]);
            let instances = node.services.keys();
            let instances = instances.map(|id| Command::Instance(name, *id, Some(Health::Passing)));
            for command in instances.chain([Command::NodeHealth(name, true)]) {
                _ = catalog.apply(&self.truth.definitions, command, Time::ZERO);
            }
            catalog.effects.clear();
        }
    }

    /// Gives the resolvers the answers that they had before a converged start.
    pub fn converged(&mut self, runtime: &Runtime<Agent>) {
        let scene = Scene { truth: &self.truth, runtime, now: Time::ZERO };
        for slot in self.resolvers.iter() {
            for (id, listing) in (0..).zip(&self.genesis(slot).listings) {
                if self.dns.resolved(scene, slot, id, Time::ZERO, &Ok(listing.clone())) {
                    let answer = Event::Resolved(id, Time::ZERO, Ok(listing.clone()));
                    self.facts.push((slot, Fact::Record(Record::Event(answer, None))));
                }
            }
        }
    }

    /// Takes the facts since the last call.
    pub fn take_facts(&mut self) -> Vec<(Slot, Fact)> {
        self.facts.extend(self.dns.take_facts().into_iter().map(fact));
        std::mem::take(&mut self.facts)
    }

    /// Adds the facts about the queries that the end of the run leaves unanswered.
    pub fn note_open_queries(&mut self) {
        self.facts.extend(self.dns.open_queries().map(fact));
    }

    /// Records a new agent, and starts the applications unless they have outlived its predecessor.
    pub fn started(&mut self, runtime: &mut Runtime<Agent>, hosts: &dyn Hosts, slot: Slot) {
        let (name, now) = (hosts.host(slot).member(), hosts.now());
        if self.truth.node(slot).name != name {
            self.stopped(runtime, slot, CrashKind::Host, now);
        }
        self.truth.nodes[slot.index()].name = name;
        self.started.insert(slot);
        let config = &self.configs[usize::from(hosts.host(slot).config())];
        let due = Deadline::detection(config, self.started.len() as u32).due;
        self.truth.detection = self.truth.detection.max(due);
        if !runtime.has_application(slot) {
            let queries = self.resolvers.contains(slot).then_some(self.are_probes);
            let definitions = Arc::clone(&self.truth.definitions);
            runtime.start_application(hosts, slot, |cx| {
                Application::new(cx, name, definitions, queries)
            });
            if queries.is_some() {
                self.dns.add_resolver(&self.truth, slot, self.are_probes);
                self.facts.push((slot, Fact::Record(Record::ResolverStarted(self.are_probes))));
            }
            for id in 0..self.truth.definitions.locks.len() as LockId {
                if self.contenders.contains(&(id, slot)) {
                    let is_first =
                        self.contenders.range((id, Slot(0))..).next() == Some(&(id, slot));
                    let contend = Control::Contend(id, if is_first { 0 } else { HEAD_START });
                    runtime.control_application(hosts, slot, contend);
                }
            }
        }
        self.set_agent(runtime, slot, AgentState::Up, now);
    }

    /// Records that an agent has stopped. The applications stop only with their host.
    pub fn stopped(
        &mut self,
        runtime: &mut Runtime<Agent>,
        slot: Slot,
        kind: CrashKind,
        now: Time,
    ) {
        self.set_agent(runtime, slot, AgentState::Down, now);
        if kind == CrashKind::Host {
            runtime.stop_application(slot);
            self.facts.push((slot, Fact::Record(Record::HostStopped)));
            let scene = Scene { truth: &self.truth, runtime, now };
            self.dns.remove_resolver(scene, slot);
            self.locks.host_stopped(scene, slot);
        }
    }

    /// Sets the state of a slot's agent.
    pub fn set_agent(
        &mut self,
        runtime: &Runtime<Agent>,
        slot: Slot,
        state: AgentState,
        now: Time,
    ) {
        self.truth.nodes[slot.index()].agent = state;
        self.facts.push((slot, Fact::Record(Record::Agent(state))));
        self.changed(runtime, Some(slot), now);
    }

    /// Updates the metrics after a change of one node, or else of the network.
    pub fn changed(&mut self, runtime: &Runtime<Agent>, slot: Option<Slot>, now: Time) {
        self.facts.extend(slot.is_none().then_some((Slot(0), Fact::Network)));
        let scene = Scene { truth: &self.truth, runtime, now };
        self.dns.changed(scene, slot);
        self.locks.changed(scene);
    }

    /// Applies a timeline event to a node's service or contender.
    pub fn control(
        &mut self,
        runtime: &mut Runtime<Agent>,
        hosts: &dyn Hosts,
        slot: Slot,
        control: Control,
    ) {
        match control {
            Control::Service(id, state) => {
                let Some(own) = self.truth.nodes[slot.index()].services.get_mut(&id) else {
                    return;
                };
                *own = state;
                self.facts.push((slot, Fact::Record(Record::Service(id, state))));
                self.changed(runtime, Some(slot), hosts.now());
                return runtime.deliver(hosts, slot, Input::Control(control));
            }
            Control::Contend(id, _) => self.contenders.insert((id, slot)),
            Control::Withdraw(id, _) => self.contenders.remove(&(id, slot)),
        };
        runtime.control_application(hosts, slot, control);
    }

    /// Passes an event to the metrics. `downtime` is the time that the node's datacenter has had no
    /// leader so far. Returns `false` for a routine query, which traces omit.
    pub fn event(
        &mut self,
        runtime: &Runtime<Agent>,
        slot: Slot,
        event: &Event,
        now: Time,
        downtime: Nanos,
    ) -> bool {
        let scene = Scene { truth: &self.truth, runtime, now };
        self.locks.event(scene, slot, event);
        self.dns.event(scene, slot, event, downtime)
    }

    /// Ends all measurements and adds the results to the outcome.
    pub fn finish(&mut self, now: Time, outcome: &mut Outcome) {
        if !self.truth.definitions.services.is_empty() {
            self.dns.finish(&self.truth, now, outcome);
        }
        if !self.truth.definitions.locks.is_empty() {
            self.locks.finish(&self.truth, now, outcome);
        }
    }
}
