//! Starts, calls and stops Serf nodes, and handles their events.
//!
//! `metrics` lists the metrics, `measures` computes them, and `digest` encodes Serf events for the
//! run's digest.

mod digest;
pub mod measures;

use std::collections::BTreeMap;

use rand_chacha::ChaCha12Rng;
use rustc_hash::FxHashMap;
use wavetank_protocol::{
    Nanos, Time,
    member::{AddressId, Attributes, AttributesId, MemberId},
    message::AckPayload,
    rng::{Rng, RngKeys, chacha},
    serf::{
        Agent, Event, SavedSnapshot, Serf, SerfOutbox, SerfState, Status,
        coordinate::{Coordinate, CoordinateRef, CoordinateStore, suits_matrix},
        event::QueueName,
        members::{MemberSummary, Record},
        payloads::{PayloadTable, Tags},
        snapshot::SnapshotFile,
        tags,
    },
    swim::{ConvergedStart, Env, Identity, Node, ProcessStart, World},
};

use crate::pool::{
    EffectKind, Notice, Pool, ReferenceModes,
    delegate::{ApplicationCall, Delegate},
    outbox::NodeOutbox,
    start::{purpose, ticker_cycle},
};
use crate::{
    Slot,
    digest::hash_words,
    host::SlowPathReason,
    plan::Plan,
    views::{NodeView, Views},
    watch::{self, Detail, SerfStep, emit},
};

/// RNG stream number for tag ordering (serf 8). A node's own streams have lower numbers.
const TAG_ORDER_STREAM: u64 = 48;

/// Kernel storage for Serf nodes.
#[derive(Debug)]
pub struct Stores {
    /// Events that a node has emitted, buffered until its call returns.
    pub pending_events: Vec<Event>,
    /// The member tables of all nodes.
    pub views: Views,
    /// The coordinates of all nodes, by slot.
    pub coordinates: CoordinateStore,
    /// The snapshot files of stopped processes, by slot.
    snapshot_files: FxHashMap<Slot, SnapshotFile>,
}

impl Stores {
    /// Creates the stores for a run of a plan. If the run is watched, coordinate updates are
    /// applied immediately.
    pub fn new(plan: &Plan, modes: ReferenceModes, keys: RngKeys, is_watched: bool) -> Self {
        let with_serf = plan.cluster.configs.iter().any(|config| config.serf.is_some());
        let slots = if with_serf { plan.cluster.slots() } else { 0 };
        let coordinates = if plan.cluster.coordinates {
            let probed = plan.max_probes_per_node();
            let in_matrix = if suits_matrix(slots.into(), probed) { slots } else { 0 };
            CoordinateStore::new(keys, in_matrix, is_watched)
        } else {
            CoordinateStore::disabled(keys)
        };
        Self {
            pending_events: Vec::new(),
            views: Views::new(slots, modes.plain_views),
            coordinates,
            snapshot_files: FxHashMap::default(),
        }
    }
}

/// Returns `true` if no node in the plan starts from a snapshot.
pub fn needs_no_snapshots(plan: &Plan) -> bool {
    let mut restarts = plan.timeline.iter().filter_map(|entry| entry.action.restart());
    !restarts.any(|(_, options, _)| options.from_snapshot)
}

/// The common state from which the Serf nodes of a converged cluster are created.
pub struct ConvergedSerfState {
    members: MemberSummary,
    /// RNG for each node's age.
    ages: ChaCha12Rng,
}

impl SerfOutbox for NodeOutbox<'_> {
    #[inline]
    fn emit_serf(&mut self, event: Event) {
        self.kernel.delegates.serf.pending_events.push(event);
    }

    type Members<'m>
        = NodeView<'m>
    where
        Self: 'm;

    #[inline]
    fn members(&mut self) -> NodeView<'_> {
        self.kernel.delegates.serf.views.view(self.slot)
    }

    #[inline]
    fn coordinate(&mut self) -> CoordinateRef<'_> {
        let store = &mut self.kernel.delegates.serf.coordinates;
        CoordinateRef { store, slot: self.slot.0, now: self.kernel.now }
    }
}

impl Pool<'_> {
    /// Returns the Serf node running on a slot, if any.
    pub fn serf(&self, slot: Slot) -> Option<&Serf> {
        match self.delegate(slot) {
            Delegate::Serf(serf) => Some(serf),
            Delegate::None | Delegate::App(_) => None,
        }
    }

    /// Returns the table of Serf message contents.
    pub fn payloads(&self) -> &PayloadTable {
        &self.world.delegates.serf.payloads
    }

    /// Updates the coordinate of an idle node after its ping was answered
    /// (`PingDelegate.NotifyPingComplete`).
    #[inline]
    pub(crate) fn ping_completed(
        &mut self,
        slot: Slot,
        payload: AckPayload,
        member: MemberId,
        rtt: Nanos,
    ) {
        let Stores { coordinates, pending_events, .. } = &mut self.kernel.delegates.serf;
        if coordinates.update(self.kernel.now, slot.0, payload, member, rtt).is_err() {
            pending_events.push(Event::CoordinateRejected);
            self.handle_serf_events(slot);
        }
    }

    /// Initializes the member tables of the Serf nodes on these slots. The members from `first` on
    /// are alive and have the given attributes.
    pub(crate) fn converge_serf(
        &mut self,
        slots: &[Slot],
        first: MemberId,
        attributes: &[AttributesId],
    ) -> ConvergedSerfState {
        let ages = chacha(self.seed, purpose::SERF_PHASES + (u64::from(first.0) << 32));
        if self.delegates.is_empty() {
            return ConvergedSerfState { members: MemberSummary::default(), ages };
        }
        let World { interner, delegates, .. } = &mut self.world;
        let (members, record_ids) =
            MemberSummary::converged(interner, first, attributes, &mut delegates.serf.records);
        let mut serf_slots = slots.to_vec();
        serf_slots.retain(|&slot| self.config(slot).serf.is_some());
        self.kernel.delegates.serf.views.converge_from(first, record_ids, &serf_slots, None);
        ConvergedSerfState { members, ages }
    }

    /// Starts a Serf node in a converged cluster.
    pub(crate) fn create_converged_serf(
        &mut self,
        slot: Slot,
        identity: Identity,
        start: ConvergedStart,
        ConvergedSerfState { members, ages }: &mut ConvergedSerfState,
    ) {
        let cycle = ticker_cycle(self.config(slot));
        let Some(config) = self.config(slot).serf else { return };
        // `start.ticker_age` is the node's age modulo `cycle`, the period of memberlist's tickers.
        // Serf's tickers have longer intervals, so add a whole number of cycles.
        let longest = config.reap_interval.max(config.reconnect_interval);
        let longest = longest.max(config.queue_check_interval);
        let cycles = longest.div_ceil(cycle.max(1)).max(1);
        // Nodes that were started together get the same number of cycles.
        let elapsed = start.cluster_age.map_or_else(|| ages.below_u64(cycles), |age| age / cycle);
        let ticker_age = start.ticker_age + elapsed * cycle;
        self.create_node(slot, |env| {
            let (node, serf) = Serf::converged(env, &config, identity, start, members, ticker_age);
            (node, Delegate::Serf(Box::new(serf)))
        });
    }

    /// Starts a Serf node that knows only itself and the contents of its snapshot.
    pub(crate) fn create_new_serf(&mut self, slot: Slot, identity: Identity, start: ProcessStart) {
        let Some(config) = self.config(slot).serf else { return };
        let snapshot = self.take_snapshot(slot).unwrap_or_default();
        self.kernel.delegates.serf.views.start(slot);
        self.create_node(slot, |env| {
            let (node, serf) = Serf::create(env, &config, identity, start, snapshot);
            (node, Delegate::Serf(Box::new(serf)))
        });
    }

    /// Returns the member table of the Serf node on a slot.
    pub fn serf_members(&self, slot: Slot) -> Vec<(MemberId, Record)> {
        let all = (0..self.world.interner.member_count()).map(MemberId);
        let id = |member| Some((member, self.kernel.delegates.serf.views.get(slot, member)?));
        let known = all.filter_map(id);
        known.map(|(member, id)| (member, self.world.delegates.serf.records.get(id))).collect()
    }

    /// Stops the Serf node on a slot and keeps its snapshot file. A node whose Serf state is still
    /// alive is treated as crashed.
    pub(crate) fn stop_serf(&mut self, slot: Slot, mut serf: Serf) {
        self.kernel.delegates.serf.coordinates.close(slot.0);
        self.kernel.delegates.serf.views.stop(slot);
        let now = crate::pool::local_time(&self.kernel, slot);
        let has_crashed = serf.state() == SerfState::Alive;
        let file = if has_crashed { serf.crash(now) } else { serf.shutdown(now) };
        if let Some(file) = file {
            self.kernel.delegates.serf.snapshot_files.insert(slot, file);
        }
    }

    /// Deletes the snapshot file left by the previous process on a slot.
    pub(crate) fn forget_snapshot(&mut self, slot: Slot) {
        self.kernel.delegates.serf.snapshot_files.remove(&slot);
    }

    /// Removes and returns the snapshot that the process on a slot starts from. Returns an empty
    /// snapshot if there is none.
    fn take_snapshot(&mut self, slot: Slot) -> Option<SavedSnapshot> {
        let config = self.config(slot).serf.filter(|c| c.snapshot)?;
        let file = self.kernel.delegates.serf.snapshot_files.remove(&slot)?;
        let alive = file.alive(config.rejoin_after_leave);
        let interner = &self.world.interner;
        let names: BTreeMap<&str, MemberId> =
            (0..interner.member_count()).map(MemberId).map(|m| (interner.name(m), m)).collect();
        let member = |(name, address): &(String, String)| {
            Some((*names.get(name.as_str())?, AddressId::from_text(address)?))
        };
        let members = alive.iter().filter_map(member).collect();
        Some(SavedSnapshot { file, members })
    }

    /// Returns the initial attributes of the first process on a slot.
    pub(crate) fn first_serf_attributes(&mut self, slot: Slot) -> Attributes {
        let tags = self.plan.cluster.locate(slot).0.tags.clone();
        self.attributes_with_tags(slot, self.with_own_tags(slot, tags))
    }

    /// Returns the attributes of a restarted process, which re-encodes its tags, possibly in a
    /// different order.
    pub(crate) fn reencode_tags(&mut self, slot: Slot, attributes: Attributes) -> Attributes {
        match self.payloads().tags(attributes.meta) {
            [] => attributes,
            tags => self.attributes_with_tags(slot, self.with_own_tags(slot, tags.to_vec())),
        }
    }

    /// Adds a slot's own tags to `tags`. They replace the preset's filler tag.
    pub(crate) fn with_own_tags(&self, slot: Slot, mut tags: Tags) -> Tags {
        let Some(own) = self.own_tags.get(&slot) else { return tags };
        tags.retain(|(key, _)| key != "meta" && own.iter().all(|tag| tag.0 != *key));
        tags.extend(own.iter().cloned());
        tags.sort();
        tags
    }

    /// Returns a slot's attributes with the given tags as its metadata.
    pub(crate) fn attributes_with_tags(&mut self, slot: Slot, mut tags: Tags) -> Attributes {
        let config = self.config(slot);
        let (protocol, is_order_random) = (config.protocol_version, config.quirks.tag_order);
        let version = config.serf.map(|serf| serf.serf_protocol_version);
        // In the old protocol, the metadata is the value of a single tag.
        let role_len = (version == Some(tags::ROLE_ONLY_PROTOCOL)).then(|| {
            tags.retain(|(key, _)| key == tags::ROLE);
            tags.first().map_or(0, |(_, value)| value.len() as u16)
        });
        // Go starts iterating over a small map at a random one of eight positions.
        let map_order = if is_order_random && tags.len() > 1 {
            let host = &self.kernel.hosts[slot.index()];
            let stream = u64::from(slot) << 8 | TAG_ORDER_STREAM;
            let draw = u64::from(host.generation) << 32 | u64::from(host.hot.datagrams_sent);
            let from = self.world.rng_keys.stream(stream).with_counter(draw).below(8);
            if (from as usize) < tags.len() { from as u8 } else { 0 }
        } else {
            0
        };
        let payloads = &mut self.world.delegates.serf.payloads;
        let (meta, meta_len) = payloads.intern_tags(&mut self.world.interner, tags, map_order);
        let address = self.kernel.hosts[slot.index()].address;
        Attributes { address, meta, meta_len: role_len.unwrap_or(meta_len), protocol }
    }

    /// Passes an application call to the Serf node on a slot.
    pub(crate) fn call_serf(&mut self, slot: Slot, call: ApplicationCall<'_>) {
        self.with_agent(slot, |agent| match call {
            ApplicationCall::Join(addresses) => agent.join(addresses),
            ApplicationCall::Leave(timeout) => agent.leave(timeout),
            ApplicationCall::Update(attributes) => agent.set_tags(attributes),
            ApplicationCall::Reconfigured(old) => agent.reconfigured(old, old.serf.as_ref()),
        });
    }

    /// Calls the Serf node on a slot, then handles the events that it emitted.
    pub(crate) fn with_agent<R>(
        &mut self,
        slot: Slot,
        call: impl FnOnce(&mut Agent<'_, NodeView<'_>, NodeOutbox<'_>>) -> R,
    ) -> Option<R> {
        let result = self.call_agent(slot, call)?;
        self.after_call(slot);
        Some(result)
    }

    /// Calls the Serf node on a slot. The caller must then call [`Self::after_call`].
    pub(crate) fn call_agent<R>(
        &mut self,
        slot: Slot,
        call: impl FnOnce(&mut Agent<'_, NodeView<'_>, NodeOutbox<'_>>) -> R,
    ) -> Option<R> {
        self.exit_idle(slot);
        let i = slot.index();
        let node = self.nodes[i].as_mut()?;
        let Some(Delegate::Serf(serf)) = self.delegates.get_mut(i) else { return None };
        let now = crate::pool::local_time(&self.kernel, slot);
        let config = &self.configs[self.kernel.hosts[i].hot.config as usize];
        let mut out = NodeOutbox { slot, kernel: &mut self.kernel };
        let mut view = self.views.view(slot);
        let env = Env { now, config, world: &mut self.world, view: &mut view, out: &mut out };
        let config = config.serf.as_ref()?;
        Some(call(&mut Agent { swim: node, serf, config, env }))
    }

    /// Runs after each call: measures the queues and clocks if they may have changed, and handles
    /// events.
    #[inline]
    pub(crate) fn after_serf_call(&mut self, slot: Slot) {
        if let Some(Delegate::Serf(serf)) = self.delegates.get_mut(slot.index())
            && serf.take_metrics_dirty()
        {
            let depths = QueueName::ALL.map(|queue| serf.depth(queue));
            let clocks = serf.clocks();
            if let Some(measures) = &mut self.kernel.metrics.delegates.serf {
                measures.periodic.update(slot, self.kernel.now, depths, clocks);
            }
            if self.watcher.wants(Detail::Packets) {
                for (queue, depth) in QueueName::ALL.into_iter().zip(depths) {
                    emit!(self, slot, watch::Event::Serf(SerfStep::Queue(queue, depth)));
                }
                emit!(self, slot, watch::Event::Serf(SerfStep::Clocks(clocks)));
            }
            let is_blocked =
                self.nodes[slot.index()].as_ref().is_some_and(Node::is_delegate_blocked);
            self.kernel.hosts[slot.index()]
                .set_slow_path(SlowPathReason::DelegateBlocked, is_blocked);
        }
        if !self.kernel.delegates.serf.pending_events.is_empty() {
            self.handle_serf_events(slot);
        }
    }

    /// Returns the coordinate of the Serf node on a slot, if it computes one.
    pub fn coordinate(&self, slot: Slot) -> Option<&Coordinate> {
        let has_coordinate = self.kernel.delegates.serf.coordinates.is_enabled()
            && self.serf(slot).is_some_and(Serf::has_coordinate);
        has_coordinate.then(|| self.kernel.delegates.serf.coordinates.coordinate(slot.0))
    }

    /// Reports the coordinate of the node on a slot to a watcher.
    pub(crate) fn report_coordinate(&mut self, slot: Slot) {
        if self.watcher.wants(Detail::Packets)
            && let Some(&coordinate) = self.coordinate(slot)
        {
            emit!(self, slot, watch::Event::Serf(SerfStep::Coordinate(&coordinate)));
        }
    }

    /// Returns how many times a slot's coordinate became invalid and was reset.
    pub fn coordinate_resets(&self, slot: Slot) -> u64 {
        self.kernel.delegates.serf.coordinates.resets(slot.0)
    }

    /// Adds the final coordinates to the digest.
    pub(crate) fn record_coordinates(&mut self) {
        for slot in Slot::all(self.delegates.len()) {
            let Some(coordinate) = self.coordinate(slot) else { continue };
            let word = hash_words(&coordinate.to_words());
            self.kernel.record_effect(slot, EffectKind::Coordinate, word, 0);
        }
    }

    /// Passes a node's emitted events to the watcher, the digest and the metrics, and acts on them.
    fn handle_serf_events(&mut self, slot: Slot) {
        let mut events = std::mem::take(&mut self.kernel.delegates.serf.pending_events);
        for event in &events {
            emit!(self, slot, watch::Event::Serf(SerfStep::Event(event)));
            if matches!(event, Event::Coordinate { .. }) {
                self.report_coordinate(slot);
            }
            if let Some((kind, a, b)) = digest::words(event) {
                self.kernel.record_effect(slot, EffectKind::Serf, kind << 56 ^ a, b);
            }
            let cluster = cluster_ref!(self);
            self.kernel.metrics.on_serf_event(slot, event, &cluster);
            self.act_on_event(slot, *event);
            self.release_waiting_entries();
        }
        events.clear();
        if self.kernel.delegates.serf.pending_events.is_empty() {
            self.kernel.delegates.serf.pending_events = events;
        }
    }

    /// Notifies the pool's owner, or changes the node's settings, if a Serf event requires it.
    fn act_on_event(&mut self, slot: Slot, event: Event) {
        match event {
            Event::LeaveReturned { .. } => self.leave_returned(slot),
            Event::Member { kind, member, attributes, .. } if self.reports_events => {
                self.notify(Notice::Member(slot, kind, member, attributes));
            }
            Event::Status {
                member,
                old: Status::Alive | Status::Leaving,
                new: new @ (Status::Alive | Status::Leaving),
            } if self.reports_events => self.notify(Notice::Intent(slot, member, new)),
            Event::User { body, .. } if self.reports_events => {
                self.notify(Notice::UserEvent(slot, body));
            }
            Event::Joined { successes } => self.notify(Notice::Joined(slot, successes)),
            Event::Shutdown => {
                let cluster = cluster_ref!(self);
                self.kernel.metrics.record_quit(slot, &cluster);
                self.notify(Notice::Shutdown(slot));
            }
            Event::Keyring { new } => {
                let mut config = self.config(slot).clone();
                config.encryption = Some(new);
                let index = self.config_index(config);
                // The node changed its own keyring, so it does not need a `live` reconfiguration.
                self.configure(slot, index, false);
                self.update_reachability(None);
            }
            _ => {}
        }
    }

    /// Takes a periodic sample of all Serf nodes.
    pub(crate) fn sample_serf(&mut self, now: Time) {
        let (delegates, coordinates) =
            (&self.delegates, &mut self.kernel.delegates.serf.coordinates);
        coordinates.apply_pending();
        let coordinate = |slot: Slot| {
            let Delegate::Serf(serf) = &delegates[slot.index()] else { return None };
            let has_coordinate = coordinates.is_enabled() && serf.has_coordinate();
            has_coordinate.then(|| *coordinates.coordinate(slot.0))
        };
        let (metrics, net) = (&mut self.kernel.metrics, &self.kernel.net);
        if let Some(measures) = &mut metrics.delegates.serf {
            let (flaps, pruned) = (measures.flaps(), measures.counts.queue_pruned);
            let counts = [flaps, metrics.counts.left_as_failed, pruned];
            measures.periodic.sample(now, counts, &coordinate, |a, b| net.round_trip(a, b));
        }
    }

    /// Checks that a Serf node's state is consistent. Returns a description of the first
    /// inconsistency as the error.
    pub(crate) fn audit_serf(&self, slot: Slot, serf: &Serf) -> Result<(), String> {
        let Some(config) = &self.config(slot).serf else { return Ok(()) };
        let now = crate::pool::local_time(&self.kernel, slot);
        serf.audit(config, &self.world, &self.serf_members(slot), now)
    }
}
