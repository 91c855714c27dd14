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
    raft,
};
use wavetank_protocol::{
    Nanos, Time,
    member::MemberId,
    time::{MILLISECOND, SECOND},
};

use super::{
    answers::DnsCheck, check::Deadlines, dns::DnsMeasures, locks::LockMeasures, servers,
    serving::Datacenter, spread_evenly,
};
use crate::{
    Slot,
    expectation::Deadline,
    health::{Failure, Periods},
    metrics::Metric,
    outcome::{Incident, Outcome, Reason, Sample},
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
    /// For a lock contender, once the servers have started: whether it can call a server that can
    /// reach the leader.
    pub reaches_leader: Option<bool>,
}

/// The true state of all nodes and services.
#[derive(Debug)]
pub(super) struct Truth {
    pub definitions: Arc<Definitions>,
    pub nodes: Vec<NodeTruth>,
    pub datacenters: Vec<Datacenter>,
    /// The time within which gossip should detect a failed node, given the agents so far.
    pub detection: Nanos,
}

impl Truth {
    pub fn node(&self, slot: Slot) -> &NodeTruth {
        &self.nodes[slot.index()]
    }

    pub fn datacenter(&self, slot: Slot) -> &Datacenter {
        &self.datacenters[usize::from(self.node(slot).home)]
    }

    /// Returns how many servers of its datacenter the network lets a node call, and their total.
    pub fn servers_in_reach(&self, runtime: &Runtime<Agent>, slot: Slot) -> (usize, usize) {
        let servers = &self.datacenter(slot).servers;
        (servers.iter().filter(|server| runtime.can_call(slot, **server)).count(), servers.len())
    }

    /// Names a service or lock on a node, as in `web on node-4`.
    pub fn subject(&self, name: &str, slot: Slot) -> String {
        format!("{name} on {}", self.node(slot).label)
    }

    /// Returns a sample about a service or lock on a node.
    pub fn sample(
        &self,
        metric: &'static Metric,
        of: (&str, Slot),
        since: Time,
        value: Option<Nanos>,
    ) -> Sample {
        Sample { subject: self.subject(of.0, of.1), ..Sample::new(metric, since, value) }
    }
}

/// Returns an incident that begins and ends at one time.
pub(super) fn incident(metric: &'static Metric, subject: String, Time(from): Time) -> Incident {
    let (metric, until) = (metric.name.to_owned(), Some(from));
    Incident { metric, subject, from, until, count: 1, ..Default::default() }
}

/// Records that a check fails, with a reason and the nodes involved. Given the start of the period,
/// `deadlines` returns its usual deadline and an extended one.
pub(super) fn fail<K: Copy + Ord>(
    periods: &mut Periods<K>,
    subject: K,
    (reason, nodes): (Reason, &[Slot]),
    deadlines: impl Fn(Time) -> [Nanos; 2],
    now: Time,
) {
    let failure = |deadline| Some(Failure { reason, deadline, nodes });
    periods.set(subject, failure(deadlines(now)[0]), now);
    if let Some(period) = periods.open(subject) {
        let [_, extended] = deadlines(period.from);
        periods.set(subject, failure(extended), now);
    }
}

/// Everything that the metrics can look at when something happens.
#[derive(Clone, Copy)]
pub(super) struct Scene<'a> {
    pub truth: &'a Truth,
    pub runtime: &'a Runtime<Agent>,
    pub now: Time,
}

/// A datacenter's DNS probes.
#[derive(Debug)]
struct Probes {
    /// Whether servers may probe, because the datacenter starts without clients.
    use_servers: bool,
    /// The number of probes that have stopped and have yet to be replaced.
    vacancies: u32,
}

/// The applications of a run.
#[derive(Debug)]
pub(super) struct Apps {
    pub truth: Truth,
    /// Each datacenter's catalog before a converged start.
    genesis: Vec<Arc<Catalog>>,
    configs: Vec<Config>,
    deadlines: Deadlines,
    /// The slots that have run an agent.
    started: BTreeSet<Slot>,
    facts: Vec<(Slot, Fact)>,
    /// The nodes that have changed since [`Self::settle`], and whether the network has.
    changed_nodes: Vec<Slot>,
    has_network_changed: bool,
    pub resolvers: BTreeSet<Slot>,
    /// The probes of each datacenter, which measure without adding load. It is `None` if the plan
    /// lists the resolvers.
    probes: Option<Vec<Probes>>,
    /// The nodes that should contend for each lock whenever their host is up.
    contenders: BTreeSet<(LockId, Slot)>,
    dns: DnsMeasures,
    dns_check: DnsCheck,
    pub locks: LockMeasures,
}

impl Apps {
    /// Creates the applications, or returns `None` if there are no services and no locks.
    pub fn new(plan: &Plan, settings: &Servers, layout: &[super::Datacenter]) -> Option<Self> {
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
                reaches_leader: None,
            }
        };
        let nodes: Vec<NodeTruth> = cluster.each_slot().map(node).collect();
        let (mut datacenters, mut probes, mut probing) = (Vec::new(), Vec::new(), BTreeSet::new());
        for (index, super::Datacenter { name, servers, .. }) in layout.iter().enumerate() {
            let is_local = |slot: &Slot| usize::from(nodes[slot.index()].home) == index;
            let initial = cluster.each_slot().filter(|(_, group, _)| !group.stopped);
            let initial = initial.map(|(slot, ..)| slot).filter(is_local);
            let (starting, clients): (Vec<Slot>, Vec<Slot>) =
                initial.partition(|slot| settings.slots.contains(*slot));
            let use_servers = clients.is_empty();
            probing.extend(spread_evenly(if use_servers { servers } else { &clients }, PROBES));
            probes.push(Probes { use_servers, vacancies: 0 });
            datacenters.push(Datacenter {
                index,
                name: name.clone(),
                servers: servers.clone(),
                starting: starting.into_iter().collect(),
                ..Datacenter::default()
            });
        }
        let most_contenders = contenders.iter().map(SlotSet::len).max().unwrap_or(0);
        let contenders =
            (0..).zip(contenders).flat_map(|(id, all)| all.iter().map(move |s| (id, s)));
        Some(Self {
            genesis: datacenters.iter().map(|_| Arc::new(Catalog::new(definitions))).collect(),
            truth: Truth { definitions: Arc::clone(definitions), nodes, datacenters, detection: 0 },
            configs: cluster.configs.clone(),
            deadlines: Deadlines::new(plan, settings),
            started: BTreeSet::new(),
            facts: vec![(Slot(0), Fact::Network)],
            changed_nodes: Vec::new(),
            has_network_changed: true,
            resolvers: resolvers.as_ref().map_or(probing, |slots| slots.iter().collect()),
            probes: resolvers.is_none().then_some(probes),
            contenders: contenders.collect(),
            dns: DnsMeasures::default(),
            dns_check: DnsCheck::default(),
            locks: LockMeasures::new((most_contenders + settings.slots.len()) as usize),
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

    /// Gives the servers and the resolvers the state that they had before a converged start.
    pub fn converged(&mut self, runtime: &Runtime<Agent>, servers: &servers::Servers) {
        let allow_stale = self.truth.definitions.allow_stale;
        for datacenter in &mut self.truth.datacenters {
            datacenter.update(runtime, servers, allow_stale, &self.deadlines);
        }
        let scene = Scene { truth: &self.truth, runtime, now: Time::ZERO };
        for &slot in &self.resolvers {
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
            let definitions = Arc::clone(&self.truth.definitions);
            runtime.start_application(hosts, slot, |_| Application::new(name, definitions));
            if self.resolvers.contains(&slot) {
                self.start_resolver(runtime, hosts, slot);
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

    fn start_resolver(&mut self, runtime: &mut Runtime<Agent>, hosts: &dyn Hosts, slot: Slot) {
        let is_probe = self.probes.is_some();
        runtime.change_application(hosts, slot, |own, cx| own.start_queries(cx, is_probe));
        self.dns.add_resolver(&self.truth, slot, is_probe, hosts.now());
        self.facts.push((slot, Fact::Record(Record::ResolverStarted(is_probe))));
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
        let node = &mut self.truth.nodes[slot.index()];
        let datacenter = &mut self.truth.datacenters[usize::from(node.home)];
        node.agent = state;
        datacenter.starting.remove(&slot);
        if state == AgentState::Up {
            datacenter.up.insert(slot);
        } else {
            datacenter.up.remove(&slot);
        }
        self.facts.push((slot, Fact::Record(Record::Agent(state))));
        self.changed(runtime, Some(slot), now);
    }

    /// Updates the metrics after a change of one node, or else of the network.
    pub fn changed(&mut self, runtime: &Runtime<Agent>, slot: Option<Slot>, now: Time) {
        self.facts.extend(slot.is_none().then_some((Slot(0), Fact::Network)));
        self.changed_nodes.extend(slot);
        self.has_network_changed |= slot.is_none();
        let scene = Scene { truth: &self.truth, runtime, now };
        self.dns.changed(scene, slot);
        self.locks.changed(scene);
    }

    /// Returns whether a node or the network has changed since [`Self::settle`].
    pub const fn has_changes(&self) -> bool {
        self.has_network_changed || !self.changed_nodes.is_empty()
    }

    /// Updates the checks and the probes, once the agents have reacted to a change.
    pub fn settle(
        &mut self,
        runtime: &mut Runtime<Agent>,
        hosts: &dyn Hosts,
        servers: &servers::Servers,
    ) {
        let (now, nodes) = (hosts.now(), std::mem::take(&mut self.changed_nodes));
        let has_network_changed = std::mem::take(&mut self.has_network_changed);
        let mut changed = Vec::new();
        for (home, datacenter) in (0..).zip(&mut self.truth.datacenters) {
            let allow_stale = self.truth.definitions.allow_stale;
            let is_new = datacenter.update(runtime, servers, allow_stale, &self.deadlines);
            changed.extend((is_new || has_network_changed).then_some(home));
            if is_new {
                datacenter.changed_at = Some(now);
                let record = Record::ServersChanged(datacenter.failover);
                self.facts.push((datacenter.servers[0], Fact::Record(record)));
            }
        }
        if !changed.is_empty() {
            self.locks.changed(Scene { truth: &self.truth, runtime, now });
            let contenders: Vec<Slot> = self.contenders.iter().map(|(_, slot)| *slot).collect();
            for slot in contenders {
                self.update_reach(runtime, slot, now);
            }
        }
        for &slot in &nodes {
            let mut locks = 0..self.truth.definitions.locks.len() as LockId;
            if locks.any(|id| self.contenders.contains(&(id, slot))) {
                self.update_reach(runtime, slot, now);
            }
        }
        if self.truth.definitions.services.is_empty() {
            return;
        }
        let scene = Scene { truth: &self.truth, runtime, now };
        for slot in &nodes {
            self.dns_check.node_changed(scene, *slot);
        }
        for home in changed {
            self.dns_check.datacenter_changed(scene, home);
        }
        for slot in nodes {
            self.replace_probes(runtime, hosts, slot);
        }
    }

    /// Updates whether a contender can reach the leader.
    fn update_reach(&mut self, runtime: &Runtime<Agent>, slot: Slot, now: Time) {
        let Datacenter { starting, serving, .. } = self.truth.datacenter(slot);
        let reaches = serving.linked.iter().any(|server| runtime.can_call(slot, *server));
        if starting.is_empty()
            && self.truth.nodes[slot.index()].reaches_leader.replace(reaches) != Some(reaches)
        {
            self.facts.push((slot, Fact::Record(Record::LeaderReach(reaches))));
            self.locks.changed(Scene { truth: &self.truth, runtime, now });
        }
    }

    /// Ends the probe of a node whose agent has stopped or is leaving, and starts a probe on another
    /// node of the datacenter for each one that has ended.
    fn replace_probes(&mut self, runtime: &mut Runtime<Agent>, hosts: &dyn Hosts, slot: Slot) {
        let (node, now) = (self.truth.node(slot), hosts.now());
        let Some(probes) = self.probes.as_mut().map(|all| &mut all[usize::from(node.home)]) else {
            return;
        };
        if node.agent == AgentState::Down && self.resolvers.remove(&slot) {
            runtime.change_application(hosts, slot, |own, _| own.stop_queries());
            self.dns.remove_resolver(Scene { truth: &self.truth, runtime, now }, slot);
            probes.vacancies += 1;
        }
        // Rollouts begin with the first nodes, so a probe on the last ones moves least often.
        let Datacenter { up, servers, .. } = self.truth.datacenter(slot);
        let free = up.iter().rev().filter(|slot| !self.resolvers.contains(slot));
        let free = free.filter(|slot| probes.use_servers || !servers.contains(slot));
        let chosen: Vec<Slot> = free.take(probes.vacancies as usize).copied().collect();
        probes.vacancies -= chosen.len() as u32;
        for slot in chosen {
            self.resolvers.insert(slot);
            self.start_resolver(runtime, hosts, slot);
            self.facts.push((slot, Fact::Network));
            self.dns.changed(Scene { truth: &self.truth, runtime, now }, Some(slot));
        }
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
        self.changed_nodes.push(slot);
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
        match *event {
            _ if self.truth.definitions.services.is_empty() => {}
            Event::Raft(raft::Event::Committed(last)) => {
                self.dns_check.committed(scene, slot, last);
            }
            Event::SyncFailed(..) => self.dns_check.sync_failed(scene, slot),
            _ => {}
        }
        self.locks.event(scene, slot, event);
        self.dns.event(scene, slot, event, downtime)
    }

    /// Ends all measurements and adds the results to the outcome.
    pub fn finish(&mut self, now: Time, outcome: &mut Outcome) {
        if !self.truth.definitions.services.is_empty() {
            self.dns_check.finish(&self.truth, outcome);
            self.dns.finish(&self.truth, &self.dns_check, now, outcome);
        }
        if !self.truth.definitions.locks.is_empty() {
            self.locks.finish(&self.truth, now, outcome);
        }
    }
}
