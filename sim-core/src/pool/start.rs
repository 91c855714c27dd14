//! Creates a pool with its slots, names and settings, and starts its processes.

use std::{
    borrow::Cow,
    collections::VecDeque,
    sync::{Arc, LazyLock},
};

use rustc_hash::FxHashMap;
use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::{Attributes, AttributesId, Interner, MemberId, MemberState, Status},
    order::Permutation,
    rng::{Rng, RngKeys, chacha},
    sizes::MeasuredLengths,
    swim::{ConvergedStart, Env, Identity, Node, ProcessStart, World},
    time::SECOND,
};

use super::{
    Pool, ReferenceModes,
    addresses::Addresses,
    delegate::{Delegate, DelegateData, DelegateMeasures, DelegateStores, MetricsCollector},
    initial_address,
    outbox::{Kernel, LONGEST_DATAGRAM, NodeOutbox},
    processes::History,
    serf,
};
use crate::{
    Slot,
    arena::Arena,
    digest::Digest,
    host::Host,
    net::Net,
    plan::{Cluster, Group, Plan},
    queue::Queue,
    views::{NodeView, Views},
    watch::{self, Detail, Watcher, emit},
};

/// Numbers of the run-wide RNG streams, by purpose. All are ChaCha streams except `EVALUATIONS`,
/// which is counter-based.
pub mod purpose {
    /// Creation times of the processes in a converged cluster.
    pub const PHASES: u64 = 1;
    /// Start times of the nodes in a joining cluster.
    pub const JOINS: u64 = 2;
    /// Start times of Serf's tickers in a converged cluster, which have longer intervals than
    /// memberlist's.
    pub const SERF_PHASES: u64 = 3;
    /// Age of a converged cluster whose nodes all started together.
    pub const CLUSTER_AGE: u64 = 4;
    /// Rule evaluation times of Prometheus servers.
    pub const EVALUATIONS: u64 = 5;
    /// Random times and node selections for timeline events. This is the first event's stream; the
    /// other events' streams are offset from it.
    pub const ENTRIES: u64 = 1 << 16;
}

/// RNG stream number for the creation times of processes that start during a run. A node's own
/// streams have lower numbers.
const CREATION_STREAM: u64 = 49;

/// One day, which is longer than any typical push/pull interval.
const DAY: Nanos = 86_400 * SECOND;

/// Cache of compressed lengths. All runs share it because many have the same members.
static LENGTHS: LazyLock<Arc<MeasuredLengths>> = LazyLock::new(Arc::default);

/// Creates a pool with all of its slots but no processes.
pub fn empty_pool<'p>(
    owned_plan: Cow<'p, Plan>,
    seed: u64,
    watcher: Watcher<'p>,
    modes: ReferenceModes,
) -> Pool<'p> {
    let (plan, keys) = (&*owned_plan, RngKeys::new(seed));
    let slots = plan.cluster.slots();
    let mut interner = Interner::new(plan.cluster.address_bytes);
    let mut hosts = Vec::with_capacity(slots as usize);
    // Members that start without a timeline event come first, datacenter by datacenter, so that the
    // members of a converged cluster are a range.
    let mut members = vec![MemberId(0); slots as usize];
    let mut slot_of = Vec::with_capacity(slots as usize);
    let datacenters = plan.cluster.datacenters.len().max(1) as u16;
    for part in (0..datacenters).map(Some).chain([None]) {
        for (slot, group, index) in plan.cluster.each_slot() {
            let is_initial = !group.stopped && plan.cluster.is_member(slot);
            if is_initial.then(|| plan.cluster.datacenter_of(group)) == part {
                members[slot.index()] = interner.add_member(&group.node_name(index));
                slot_of.push(slot);
            }
        }
    }
    let identity = |&slot: &Slot| (plan.cluster.datacenter(slot), u64::from(slot));
    let checked = if plan.cluster.datacenters.is_empty() { &[][..] } else { &slot_of };
    let identities = checked.iter().map(identity).collect();
    for (slot, group, _) in plan.cluster.each_slot() {
        let config = plan.cluster.config_index(slot, group);
        hosts.push(Host::new(initial_address(slot), members[slot.index()], config));
    }
    let has_delegates = plan.cluster.configs.iter().any(|c| c.serf.is_some() || c.app.is_some());
    // dskit sends packets over TCP connections.
    let is_ring = |config: &Config| config.app.is_some_and(|app| app.kind == Kind::Ring);
    let uses_connections = plan.cluster.configs.iter().any(is_ring);
    let metrics = MetricsCollector::new(plan, slots, DelegateMeasures::new(plan));
    let net = Net::new(&plan.network, slots, keys);
    let queue = Queue::for_cluster(slots, net.least_latency(&plan.timeline));
    let kernel = Kernel {
        now: Time::ZERO,
        queue,
        // The FIFO reorders simultaneous timers, which matters if their nodes share a rate limit.
        has_timeout_fifo: !modes.plain_queue && !plan.has_rate_limit(),
        timeout_fifo: VecDeque::new(),
        arena: Arena::default(),
        net,
        digest: Digest::default(),
        hosts,
        host_faults: (0..slots).map(|_| None).collect(),
        wall_start: wavetank_applications::app::ring::WALL_START,
        addresses: Addresses::new(slots),
        zone_labels: label_numbers(&plan.cluster, "zone", 2),
        service_labels: label_numbers(&plan.cluster, "service", 1),
        failing_lookups: Vec::new(),
        identities,
        longest_packet: if uses_connections { u32::MAX } else { LONGEST_DATAGRAM },
        handshake_delay: None,
        connections: super::streams::Connections::default(),
        closed_connections: Vec::new(),
        metrics,
        pending_events: Vec::new(),
        delegates: DelegateStores::new(plan, modes, keys, watcher.wants(Detail::Packets)),
        packet_buffer: Vec::new(),
        log: watcher.wants(Detail::Packets).then(Vec::new),
    };
    let mut views = Views::new(slots, modes.plain_views);
    let in_slot_order = members.iter().enumerate().all(|(slot, m)| m.index() == slot);
    views.set_addresses_match_members(in_slot_order);
    let mut world: World<DelegateData> = World::new(interner, keys);
    world.sizes.share(&LENGTHS);
    world.delegates.serf.no_snapshots = serf::needs_no_snapshots(plan);
    let mut nodes = Vec::with_capacity(slots as usize);
    nodes.resize_with(slots as usize, || None);
    Pool {
        seed,
        kernel,
        world,
        configs: plan.cluster.configs.clone(),
        nodes,
        delegates: (0..if has_delegates { slots } else { 0 }).map(|_| Delegate::None).collect(),
        next_sample: if has_delegates { Time::ZERO } else { NEVER },
        next_compaction: Time::ZERO,
        views,
        slot_of,
        permutation_cache: Permutation::new(0, 1),
        message_buffer: Vec::new(),
        history: History::default(),
        real: super::RealAgents::default(),
        own_tags: FxHashMap::default(),
        notices: VecDeque::new(),
        reports_events: false,
        ended_condition: None,
        memory_limit: None,
        audits: cfg!(debug_assertions),
        watcher,
        plan: owned_plan,
    }
}

impl Pool<'_> {
    /// Returns the attributes that the process on a slot announces on first start.
    pub(crate) fn initial_attributes(&mut self, slot: Slot) -> Attributes {
        if let Some(attributes) = self.delegate_attributes(slot) {
            return attributes;
        }
        let meta_len = self.plan.cluster.locate(slot).0.meta_bytes;
        Attributes {
            address: self.kernel.hosts[slot.index()].address,
            meta: self.world.interner.new_meta(meta_len),
            meta_len,
            protocol: self.config(slot).protocol_version,
        }
    }

    /// Returns the slots whose processes start without a timeline event, either immediately or, in
    /// a joining cluster, one after another.
    pub(crate) fn initially_running(&self) -> Vec<Slot> {
        let all = self.plan.cluster.each_slot();
        all.filter(|(_, group, _)| !group.stopped).map(|(slot, ..)| slot).collect()
    }

    /// Starts the initial processes in a converged cluster, or in one for each datacenter.
    pub(crate) fn converge(&mut self, together: bool) {
        let (members, others): (Vec<Slot>, Vec<Slot>) =
            self.initially_running().into_iter().partition(|&slot| self.is_member(slot));
        let mut datacenters = vec![Vec::new(); self.plan.cluster.datacenters.len().max(1)];
        for slot in members {
            datacenters[usize::from(self.plan.cluster.datacenter(slot))].push(slot);
        }
        let mut first = MemberId(0);
        for slots in datacenters {
            self.converge_cluster(first, &slots, together);
            first.0 += slots.len() as u32;
        }
        for slot in others {
            self.start_without_gossip(slot);
        }
    }

    /// Starts a process that is no member of the pool.
    fn start_without_gossip(&mut self, slot: Slot) {
        let host = &mut self.kernel.hosts[slot.index()];
        host.generation += 1;
        host.set_presence(super::Presence::Running);
        let member = host.member();
        self.kernel.record_effect(slot, super::EffectKind::Process, 1, u64::from(member.0));
        emit!(self, slot, watch::Event::Process { member, started: true });
    }

    /// Starts a converged cluster, whose members are numbered from `first`. All nodes know each
    /// other at incarnation 1, and each node's tickers are at a random point in their cycle.
    fn converge_cluster(&mut self, first: MemberId, slots: &[Slot], together: bool) {
        let members = slots.len() as u32;
        let mut states = Vec::with_capacity(slots.len());
        let mut attributes = Vec::with_capacity(slots.len());
        let mut state_bytes = 0;
        for &slot in slots {
            let announced = self.initial_attributes(slot);
            let id = self.world.interner.intern_attributes(announced);
            attributes.push(id);
            let state = MemberState {
                member: self.member(slot),
                status: Status::Alive,
                incarnation: 1,
                attributes: id,
            };
            states.push(self.world.interner.intern_state(state));
            state_bytes += u64::from(self.world.sizes.state_entry(&self.world.interner, state));
        }
        self.views.converge_from(first, states, slots, Some(&self.world.interner));
        let mut serfs = self.converge_serf(slots, first, &attributes);
        let cluster_age = together.then(|| chacha(self.seed, purpose::CLUSTER_AGE).below_u64(DAY));
        let mut rng = chacha(self.seed, purpose::PHASES + (u64::from(first.0) << 32));
        for (i, &slot) in slots.iter().enumerate() {
            let ticker_age = rng.below_u64(ticker_cycle(self.config(slot)));
            let converged_start = ConvergedStart { ticker_age, members, state_bytes, cluster_age };
            let identity = self.identity(slot, attributes[i]);
            self.report_start(slot, identity);
            self.create_converged_node(slot, identity, converged_start, &mut serfs);
        }
        let known: Vec<_> = slots.iter().map(|&slot| self.member(slot)).zip(attributes).collect();
        self.kernel.metrics.start_converged(&known, Time::ZERO);
        self.converge_apps(slots);
        emit!(self, watch::Event::Converged(slots));
    }

    /// Returns the identity of the next process on a slot.
    pub(crate) fn identity(&self, slot: Slot, attributes: AttributesId) -> Identity {
        let host = &self.kernel.hosts[slot.index()];
        // The RNG stream depends on the generation, so that a restarted process gets fresh random
        // numbers.
        let rng_stream = slot.0 ^ host.generation.wrapping_mul(0x9e37_79b1);
        Identity { me: host.member(), attributes, rng_stream }
    }

    /// Notifies watchers that a process has started.
    fn report_start(&mut self, slot: Slot, identity: Identity) {
        emit!(self, slot, watch::Event::Process { member: identity.me, started: true });
        if self.watcher.wants(Detail::Packets) {
            self.report_attributes(slot, identity.attributes);
        }
    }

    /// Creates a new process's node and delegate with `make`, and starts them.
    pub(crate) fn create_node(
        &mut self,
        slot: Slot,
        make: impl FnOnce(Env<'_, NodeView<'_>, NodeOutbox<'_>>) -> (Node, Delegate),
    ) {
        let i = slot.index();
        let host = &mut self.kernel.hosts[i];
        host.set_presence(super::Presence::Running);
        host.scheduled_wake = NEVER;
        host.queue_depth = 0;
        let member = host.member();
        self.kernel.metrics.started(slot, member, self.kernel.now);
        let now = super::local_time(&self.kernel, slot);
        let config = &self.configs[self.kernel.hosts[i].hot.config as usize];
        let mut out = NodeOutbox { slot, kernel: &mut self.kernel };
        let mut view = self.views.view(slot);
        let env = Env { now, config, world: &mut self.world, view: &mut view, out: &mut out };
        let (mut node, delegate) = make(env);
        // The slot may already have an active fault.
        node.set_handler_busy(
            self.kernel.host_faults[i].as_ref().is_some_and(|faults| faults.service_time > 0),
        );
        self.nodes[i] = Some(node);
        self.set_delegate(slot, delegate);
        self.after_call(slot);
    }

    /// Returns the assumed age of the tickers for a slot's next process: a random fraction of a
    /// [`ticker_cycle`]. Scenario start times are round numbers, which would otherwise synchronize
    /// all tickers with each other and with the timeline.
    pub(crate) fn random_ticker_age(&self, slot: Slot) -> Nanos {
        let generation = self.kernel.hosts[slot.index()].generation;
        let stream = u64::from(slot) << 8 | CREATION_STREAM;
        self.world
            .rng_keys
            .stream(stream)
            .with_counter(u64::from(generation))
            .below_u64(ticker_cycle(self.config(slot)))
    }

    /// Starts a new process that knows only itself, with the given start parameters.
    pub(crate) fn start(&mut self, slot: Slot, process_start: ProcessStart) {
        if !self.is_member(slot) {
            self.start_without_gossip(slot);
            return;
        }
        if self.delegate_renames(slot) && self.history.incarnations.contains_key(&slot) {
            self.rename(slot);
        }
        let (member, cluster) = (self.member(slot), super::cluster_ref!(self));
        self.kernel.metrics.advance(&cluster);
        self.kernel.metrics.lists.started(slot, member, self.kernel.now);
        let i = slot.index();
        let attributes = if let Some(&last) = self.history.attributes.get(&slot) {
            let (address, protocol) = (self.host(slot).address, self.config(slot).protocol_version);
            self.reencode_tags(slot, Attributes { address, protocol, ..last })
        } else {
            self.initial_attributes(slot)
        };
        self.history.attributes.insert(slot, attributes);
        let id = self.world.interner.intern_attributes(attributes);
        self.kernel.hosts[i].generation += 1;
        self.views.start(slot);
        let identity = self.identity(slot, id);
        self.report_start(slot, identity);
        self.kernel.record_effect(slot, super::EffectKind::Process, 1, u64::from(identity.me.0));
        self.create_new_node(slot, identity, process_start);
    }
}

/// Returns each slot's value for a label as a number (see [`Kernel::zone_labels`]). The result is
/// empty if the label has fewer than `least` distinct values.
fn label_numbers(cluster: &Cluster, key: &str, least: usize) -> Vec<u16> {
    let mut names: Vec<_> = cluster.groups.iter().filter_map(|group| group.label(key)).collect();
    names.sort_unstable();
    names.dedup();
    if names.len() < least {
        return Vec::new();
    }
    let number = |group: &Group| {
        let index = group.label(key).and_then(|name| names.binary_search(&name).ok());
        index.map_or(0, |index| index as u16 + 1)
    };
    let of_group = |group: &Group| std::iter::repeat_n(number(group), group.nodes as usize);
    cluster.groups.iter().flat_map(of_group).collect()
}

/// Returns the period of a node's combined probe and gossip ticks, in nanoseconds: the LCM of
/// their intervals, capped at one day.
pub(super) fn ticker_cycle(config: &Config) -> u64 {
    let (a, b) = (config.probe_interval.max(1), config.gossip_interval.max(1));
    let (mut x, mut y) = (a, b);
    while y != 0 {
        (x, y) = (y, x % y);
    }
    (a / x).saturating_mul(b).min(DAY)
}
