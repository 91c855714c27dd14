//! The delegates above the nodes. This is the one place that knows all kinds of them.
//!
//! Each kind has a folder of its own, with its nodes' calls, events, verbs and metrics. To add a
//! kind, add an arm to each `match` here, a field to [`DelegateData`] and [`DelegateStores`], and
//! its measures.

mod data;

use wavetank_protocol::{
    Config, NEVER, Nanos, Time,
    app::{App, Kind},
    belief::{AddressId, Attributes, AttributesId},
    message::AckPayload,
    prefetch::prefetch,
    rng::RngKeys,
    serf::{Serf, SerfState},
    swim::{ConvergedStart, Env, Identity, Input, JoinInitiator, Node, Outbox, ProcessStart},
    time::SECOND,
    view::View,
};

use super::{
    ReferenceModes, Simulation,
    app::{self, measures::AppMeasures},
    outbox::NodeOutbox,
    serf::{self, ConvergedSerfState, measures::SerfMeasures},
};
use crate::{
    Slot,
    observe::{
        self,
        measures::{MeasureSet, Measures},
    },
    plan::Plan,
    views::NodeView,
    watch::Watch,
};
pub use data::DelegateData;

/// Greatest number of samples of the delegates' state. They are taken every second, in long runs
/// less often.
const MAX_SAMPLES: u64 = 600;

/// The delegate of a node.
#[derive(Debug, Default)]
pub enum Delegate {
    /// None: the node is a plain member.
    #[default]
    None,
    /// Serf.
    Serf(Box<Serf>),
    /// One of the other applications.
    App(Box<App>),
}

impl Delegate {
    /// The delegate of a node without Serf: its application, if it has one. `converged`: the node
    /// is one of a converged cluster.
    fn app(
        env: &mut Env<'_, NodeView<'_>, NodeOutbox<'_>>,
        config: Option<wavetank_protocol::app::Config>,
        identity: Identity,
        converged: bool,
    ) -> Self {
        config.map_or(Self::None, |config| {
            Self::App(Box::new(App::new(env, &config, identity, converged)))
        })
    }
}

/// A call by which a program controls its node.
#[derive(Clone, Copy, Debug)]
pub enum ApplicationCall<'a> {
    /// Join through these addresses.
    Join(&'a [AddressId]),
    /// Leave, and wait at most this long.
    Leave(Nanos),
    /// Announce these attributes.
    Update(AttributesId),
    /// The settings have changed; these were the old ones.
    Reconfigured(&'a Config),
}

impl ApplicationCall<'_> {
    /// Calls the node itself: for a node without a delegate, or whose delegate adds nothing to this
    /// call.
    pub fn apply<V: View, O: Outbox>(self, node: &mut Node, env: &mut Env<'_, V, O>) {
        match self {
            Self::Join(addresses) => node.join(env, addresses, JoinInitiator::Application),
            Self::Leave(timeout) => node.leave(env, timeout),
            Self::Update(attributes) => node.update(env, attributes, 0),
            Self::Reconfigured(old) => node.reconfigured(env, old),
        }
    }
}

impl<W: Watch> Simulation<'_, W> {
    /// The delegate of the node on a slot.
    #[inline]
    pub(super) fn delegate(&self, slot: Slot) -> &Delegate {
        self.delegates.get(slot.index()).unwrap_or(&Delegate::None)
    }

    /// Passes an input to the node on a slot, and carries out what it does.
    #[inline]
    pub(super) fn call(&mut self, slot: Slot, input: Input<'_>) {
        match self.delegate(slot) {
            Delegate::None => self.with_node(slot, |node, env| node.handle(env, input)),
            Delegate::Serf(_) => _ = self.with_agent(slot, |agent| agent.handle(input)),
            Delegate::App(_) => self.with_app(slot, |node| node.handle(input)),
        }
    }

    /// Calls the node on a slot as its program would.
    pub(super) fn call_application(&mut self, slot: Slot, call: ApplicationCall<'_>) {
        match self.delegate(slot) {
            Delegate::None => self.with_node(slot, |node, env| call.apply(node, env)),
            Delegate::Serf(_) => self.call_serf(slot, call),
            Delegate::App(_) => self.call_app(slot, call),
        }
    }

    /// When the delegate on a slot wants to be woken.
    #[inline]
    pub(super) fn delegate_wake(&self, slot: Slot) -> Time {
        match self.delegate(slot) {
            Delegate::None => NEVER,
            Delegate::Serf(serf) => serf.next_wake(),
            Delegate::App(app) => app.next_wake(),
        }
    }

    /// The same if the delegate has nothing to send; else none.
    #[inline]
    pub(super) fn idle_delegate_wake(&self, slot: Slot) -> Option<Time> {
        match self.delegate(slot) {
            Delegate::None => Some(NEVER),
            Delegate::Serf(serf) => serf.queues().is_empty().then(|| serf.next_wake()),
            Delegate::App(app) => (!app.has_broadcasts()).then(|| app.next_wake()),
        }
    }

    /// Hints that the delegate on a slot will be called soon.
    #[inline]
    pub(super) fn prefetch_delegate(&self, slot: Slot) {
        if let Delegate::Serf(serf) = self.delegate(slot) {
            prefetch(std::slice::from_ref(&**serf), 0, 4);
        }
    }

    /// Handles what a call changed at the delegate, and the events that it emitted.
    #[inline]
    pub(super) fn after_delegate_call(&mut self, slot: Slot) {
        match self.delegate(slot) {
            Delegate::None => {}
            Delegate::Serf(_) => self.after_serf_call(slot),
            Delegate::App(_) => self.after_app_call(slot),
        }
    }

    /// The attributes that the process on a slot announces at its first start, if its delegate
    /// decides them.
    pub(super) fn delegate_attributes(&mut self, slot: Slot) -> Option<Attributes> {
        self.config(slot).serf.is_some().then(|| self.first_serf_attributes(slot))
    }

    /// Creates the node and the delegate of a process in a converged cluster.
    pub(super) fn create_converged_node(
        &mut self,
        slot: Slot,
        identity: Identity,
        start: ConvergedStart,
        serfs: &mut ConvergedSerfState,
    ) {
        if self.config(slot).serf.is_some() {
            self.create_converged_serf(slot, identity, start, serfs);
        } else {
            let app = self.config(slot).app;
            self.create_node(slot, |mut env| {
                let node = Node::converged(&mut env, identity, start);
                (node, Delegate::app(&mut env, app, identity, true))
            });
        }
    }

    /// Creates the node and the delegate of a process that knows only itself.
    pub(super) fn create_new_node(&mut self, slot: Slot, identity: Identity, start: ProcessStart) {
        if self.config(slot).serf.is_some() {
            self.create_new_serf(slot, identity, start);
        } else {
            let app = self.config(slot).app;
            self.create_node(slot, |mut env| {
                let node = Node::create(&mut env, identity, start);
                (node, Delegate::app(&mut env, app, identity, false))
            });
        }
    }

    /// Sets the delegate of a new process.
    pub(super) fn set_delegate(&mut self, slot: Slot, delegate: Delegate) {
        if let Some(place) = self.delegates.get_mut(slot.index()) {
            *place = delegate;
            self.report_coordinate(slot);
        }
    }

    /// Stops the delegate of a process that stops.
    pub(super) fn stop_delegate(&mut self, slot: Slot) {
        match self.delegates.get_mut(slot.index()).map(std::mem::take) {
            None | Some(Delegate::None | Delegate::App(_)) => {}
            Some(Delegate::Serf(serf)) => self.stop_serf(slot, *serf),
        }
    }

    /// Whether the delegate on a slot is leaving or has left.
    pub(super) fn delegate_is_leaving(&self, slot: Slot) -> bool {
        match self.delegate(slot) {
            Delegate::None => false,
            Delegate::App(app) => app.is_leaving(),
            Delegate::Serf(serf) => serf.state() != SerfState::Alive,
        }
    }

    /// How long a leave may take if the timeline does not limit it; 0: without limit.
    pub(super) fn default_leave_timeout(&self, slot: Slot) -> Nanos {
        match self.delegate(slot) {
            // dskit's `leave_timeout`.
            Delegate::App(_) if self.config(slot).app.is_some_and(|app| app.kind == Kind::Ring) => {
                20 * SECOND
            }
            Delegate::None | Delegate::App(_) => 5 * SECOND,
            Delegate::Serf(_) => 0,
        }
    }

    /// Whether a process that starts with its snapshot rejoins by itself.
    pub(super) fn delegate_rejoins(&self, slot: Slot) -> bool {
        matches!(self.delegate(slot), Delegate::Serf(_))
    }

    /// The addresses that a starting process joins, if its delegate chooses them rather than the
    /// timeline.
    pub(super) fn delegate_join_addresses(&mut self, slot: Slot) -> Option<Vec<AddressId>> {
        self.app_join_addresses(slot)
    }

    /// Whether each process on a slot has a new name, whatever the timeline says.
    pub(super) fn delegate_renames(&self, slot: Slot) -> bool {
        self.config(slot).app.is_some_and(|app| app.kind == Kind::NetworkDb)
    }

    /// Takes all samples of the delegates that are due by a time, before the events of that time.
    #[cold]
    pub(super) fn sample_delegates(&mut self, time: Time) {
        while self.next_sample <= time {
            self.sample_serf(self.next_sample);
            self.next_sample += SECOND.max(self.plan.duration / MAX_SAMPLES);
        }
    }

    /// Records the last state of the delegates at the end of the run, which is part of the history.
    pub(super) fn finish_delegates(&mut self) {
        self.kernel.delegates.apply_pending();
        self.record_coordinates();
        self.report_wrong_instances();
    }

    /// Frees the delegate's state in a push/pull whose stream has ended.
    pub(super) fn release_state(&mut self, id: u32) {
        let app_state = DelegateData::app_state_id(id);
        if app_state > 0 {
            return self.world.delegates.app.states.release(app_state);
        }
        if let Some(list) = self.world.delegates.serf.release(id) {
            self.kernel.delegates.serf.views.release(list);
        }
    }

    /// Compares what the delegate on a slot keeps with what it is derived from.
    pub(super) fn audit_delegate(&self, slot: Slot) -> Result<(), String> {
        match self.delegate(slot) {
            Delegate::None | Delegate::App(_) => Ok(()),
            Delegate::Serf(serf) => self.audit_serf(slot, serf),
        }
    }
}

/// What the kernel keeps for delegates, by kind.
#[derive(Debug)]
pub struct DelegateStores {
    /// Serf's.
    pub serf: serf::Stores,
    /// Events of other applications, to be handled when the node's call has returned.
    pub app: Vec<app::Event>,
}

impl DelegateStores {
    /// The stores for a run of a plan.
    pub fn new(plan: &Plan, modes: ReferenceModes, keys: RngKeys, is_watched: bool) -> Self {
        Self { serf: serf::Stores::new(plan, modes, keys, is_watched), app: Vec::new() }
    }

    /// Compacts what nodes share.
    pub fn compact(&mut self) {
        self.serf.views.compact(None);
    }

    /// Applies postponed updates of coordinates.
    pub fn apply_pending(&mut self) {
        self.serf.coordinates.apply_pending();
    }

    /// The payload of an ack from the node on a slot (`PingDelegate.AckPayload`).
    #[inline]
    pub fn ack_payload(&mut self, slot: Slot) -> Option<AckPayload> {
        self.serf.coordinates.ack_payload(slot.0)
    }
}

/// The metrics of the plan's delegates, by kind.
#[derive(Debug, Default)]
pub struct DelegateMeasures {
    /// Of Serf.
    pub serf: Option<Box<SerfMeasures>>,
    /// Of other applications.
    pub app: Option<Box<AppMeasures>>,
    /// Of machines that are no gossip members.
    pub machines: Option<Box<dyn Measures>>,
}

impl DelegateMeasures {
    /// The metrics for a run of a plan.
    pub fn new(plan: &Plan, machines: Option<Box<dyn Measures>>) -> Self {
        Self { serf: SerfMeasures::new(plan), app: AppMeasures::new(plan), machines }
    }
}

impl MeasureSet for DelegateMeasures {
    fn each(&self) -> impl Iterator<Item = &dyn Measures> {
        let serf = self.serf.iter().map(|serf| &**serf as &dyn Measures);
        let app = self.app.iter().map(|app| &**app as &dyn Measures);
        serf.chain(app).chain(self.machines.as_deref())
    }

    fn each_mut(&mut self) -> impl Iterator<Item = &mut dyn Measures> {
        let serf = self.serf.iter_mut().map(|serf| &mut **serf as &mut dyn Measures);
        let app = self.app.iter_mut().map(|app| &mut **app as &mut dyn Measures);
        let machines = self.machines.iter_mut().map(|m| &mut **m as &mut dyn Measures);
        serf.chain(app).chain(machines)
    }
}

/// The metrics collector of a cluster with delegates.
pub type MetricsCollector = observe::MetricsCollector<DelegateMeasures>;
