//! The delegates that run on top of memberlist nodes. This is the only module that knows about
//! every kind of delegate.
//!
//! Each kind has its own directory with its calls, events, actions and metrics. To add a kind, add
//! an arm to each `match` here, add a field to [`DelegateData`] and [`DelegateStores`], and
//! implement its metrics.

pub(crate) mod app;
mod data;
pub(crate) mod serf;

use wavetank_applications::{
    Config,
    app::{App, Kind},
};
use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::{AddressId, Attributes, AttributesId},
    message::AckPayload,
    prefetch::prefetch,
    rng::RngKeys,
    serf::{Serf, SerfState},
    swim::{ConvergedStart, Env, Identity, Input, JoinInitiator, Node, Outbox, ProcessStart},
    time::SECOND,
    view::View,
};

use super::{Pool, ReferenceModes, outbox::NodeOutbox};
use crate::{
    Slot,
    observe::{
        self,
        measures::{MeasureSet, Measures},
    },
    plan::Plan,
    views::NodeView,
};
use app::measures::AppMeasures;
pub use data::DelegateData;
use serf::{ConvergedSerfState, measures::SerfMeasures};

/// Maximum number of delegate state samples per run. Samples are taken every second, or less often
/// in long runs.
const MAX_SAMPLES: u64 = 600;

/// A node's delegate.
#[derive(Debug, Default)]
pub enum Delegate {
    /// No delegate: the node runs plain memberlist.
    #[default]
    None,
    /// Serf.
    Serf(Box<Serf>),
    /// A non-Serf application.
    App(Box<App>),
}

impl Delegate {
    /// Creates the delegate for a non-Serf node from its application, if any. `converged` is set if
    /// the node starts in a converged cluster.
    fn app(
        env: &mut Env<'_, NodeView<'_>, NodeOutbox<'_>>,
        config: Option<wavetank_applications::app::Config>,
        identity: Identity,
        converged: bool,
    ) -> Self {
        config.map_or(Self::None, |config| {
            Self::App(Box::new(App::new(env, &config, identity, converged)))
        })
    }
}

/// A call that an application makes to control its node.
#[derive(Clone, Copy, Debug)]
pub enum ApplicationCall<'a> {
    /// Join through these addresses.
    Join(&'a [AddressId]),
    /// Leave, waiting at most this long.
    Leave(Nanos),
    /// Announce these attributes.
    Update(AttributesId),
    /// The settings changed. Contains the previous settings.
    Reconfigured(&'a Config),
}

impl ApplicationCall<'_> {
    /// Applies the call directly to the node. Used when the node has no delegate, or when its
    /// delegate adds nothing to the call.
    pub fn apply<V: View, O: Outbox>(self, node: &mut Node, env: &mut Env<'_, V, O>) {
        match self {
            Self::Join(addresses) => node.join(env, addresses, JoinInitiator::Application),
            Self::Leave(timeout) => node.leave(env, timeout),
            Self::Update(attributes) => node.update(env, attributes, 0),
            Self::Reconfigured(old) => node.reconfigured(env, old),
        }
    }
}

impl Pool<'_> {
    /// Returns the delegate of the node on a slot.
    #[inline]
    pub(crate) fn delegate(&self, slot: Slot) -> &Delegate {
        self.delegates.get(slot.index()).unwrap_or(&Delegate::None)
    }

    /// Passes an input to the node on a slot and applies the resulting effects.
    #[inline]
    pub(crate) fn call(&mut self, slot: Slot, input: Input<'_>) {
        match self.delegate(slot) {
            Delegate::None => self.with_node(slot, |node, env| node.handle(env, input)),
            Delegate::Serf(_) => _ = self.with_agent(slot, |agent| agent.handle(input)),
            Delegate::App(_) => self.with_app(slot, |node| node.handle(input)),
        }
    }

    /// Calls the node on a slot as its application would.
    pub(crate) fn call_application(&mut self, slot: Slot, call: ApplicationCall<'_>) {
        match self.delegate(slot) {
            Delegate::None => self.with_node(slot, |node, env| call.apply(node, env)),
            Delegate::Serf(_) => self.call_serf(slot, call),
            Delegate::App(_) => self.call_app(slot, call),
        }
    }

    /// Returns the next deadline of the delegate on a slot.
    #[inline]
    pub(crate) fn delegate_wake(&self, slot: Slot) -> Time {
        match self.delegate(slot) {
            Delegate::None => NEVER,
            Delegate::Serf(serf) => serf.next_wake(),
            Delegate::App(app) => app.next_wake(),
        }
    }

    /// Returns the delegate's next deadline, or `None` if it has broadcasts queued.
    #[inline]
    pub(crate) fn idle_delegate_wake(&self, slot: Slot) -> Option<Time> {
        match self.delegate(slot) {
            Delegate::None => Some(NEVER),
            Delegate::Serf(serf) => serf.queues().is_empty().then(|| serf.next_wake()),
            Delegate::App(app) => (!app.has_broadcasts()).then(|| app.next_wake()),
        }
    }

    /// Prefetches the first `lines` cache lines of the delegate on a slot.
    #[inline]
    pub(crate) fn prefetch_delegate(&self, slot: Slot, lines: usize) {
        if let Delegate::Serf(serf) = self.delegate(slot) {
            prefetch(std::slice::from_ref(&**serf), 0, lines);
        }
    }

    /// Prefetches the memory that is read after the delegate on a slot has handled member events.
    #[inline]
    pub(crate) fn prefetch_delegate_pointees(&self, slot: Slot) {
        if let Delegate::Serf(serf) = self.delegate(slot)
            && let Some(measures) = &self.kernel.metrics.delegates.serf
        {
            serf.queues().prefetch();
            measures.periodic.prefetch(slot);
            self.kernel.delegates.serf.views.prefetch(slot);
        }
    }

    /// Handles the delegate's state changes and emitted events after a call.
    #[inline]
    pub(crate) fn after_delegate_call(&mut self, slot: Slot) {
        match self.delegate(slot) {
            Delegate::None => {}
            Delegate::Serf(_) => self.after_serf_call(slot),
            Delegate::App(_) => self.after_app_call(slot),
        }
    }

    /// Returns the attributes that the process on a slot announces on first start, if its delegate
    /// determines them.
    pub(crate) fn delegate_attributes(&mut self, slot: Slot) -> Option<Attributes> {
        self.config(slot).serf.is_some().then(|| self.first_serf_attributes(slot))
    }

    /// Creates the node and delegate for a process in a converged cluster.
    pub(crate) fn create_converged_node(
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

    /// Creates the node and delegate for a process that knows only itself.
    pub(crate) fn create_new_node(&mut self, slot: Slot, identity: Identity, start: ProcessStart) {
        if self.config(slot).serf.is_some() {
            self.create_new_serf(slot, identity, start);
        } else {
            let app = self.config(slot).app;
            self.create_node(slot, |mut env| {
                let node = Node::create(&mut env, identity, start);
                (node, Delegate::app(&mut env, app, identity, false))
            });
            self.app_changed(slot);
        }
    }

    /// Sets the delegate of a new process.
    pub(crate) fn set_delegate(&mut self, slot: Slot, delegate: Delegate) {
        if let Some(place) = self.delegates.get_mut(slot.index()) {
            *place = delegate;
            self.report_coordinate(slot);
            self.set_instance_zone(slot);
            self.resume_ring_startup(slot);
        }
    }

    /// Stops the delegate of a stopping process.
    pub(crate) fn stop_delegate(&mut self, slot: Slot) {
        match self.delegates.get_mut(slot.index()).map(std::mem::take) {
            None | Some(Delegate::None | Delegate::App(_)) => {}
            Some(Delegate::Serf(serf)) => self.stop_serf(slot, *serf),
        }
    }

    /// Returns whether the delegate on a slot is leaving or has left.
    pub(crate) fn delegate_is_leaving(&self, slot: Slot) -> bool {
        match self.delegate(slot) {
            Delegate::None => false,
            Delegate::App(app) => app.is_leaving(),
            Delegate::Serf(serf) => serf.state() != SerfState::Alive,
        }
    }

    /// Returns the leave timeout to use when the timeline does not specify one. 0 means no limit.
    pub(crate) fn default_leave_timeout(&self, slot: Slot) -> Nanos {
        match self.delegate(slot) {
            // dskit's `leave_timeout`.
            Delegate::App(_) if self.config(slot).app.is_some_and(|app| app.kind == Kind::Ring) => {
                20 * SECOND
            }
            Delegate::None | Delegate::App(_) => 5 * SECOND,
            Delegate::Serf(_) => 0,
        }
    }

    /// Returns whether a process that starts from a snapshot rejoins automatically.
    pub(crate) fn delegate_rejoins(&self, slot: Slot) -> bool {
        matches!(self.delegate(slot), Delegate::Serf(_))
    }

    /// Returns whether every new process on a slot gets a new name, regardless of the timeline.
    pub(crate) fn delegate_renames(&self, slot: Slot) -> bool {
        self.config(slot).app.is_some_and(|app| app.kind == Kind::NetworkDb)
    }

    /// Takes all delegate samples that are due by `time`, before the events at that time run.
    #[cold]
    pub(crate) fn sample_delegates(&mut self, time: Time) {
        while self.next_sample <= time {
            self.sample_serf(self.next_sample);
            self.next_sample += SECOND.max(self.plan.duration / MAX_SAMPLES);
        }
    }

    /// Records the delegates' final state at the end of the run. This state is part of the digest.
    pub(crate) fn finish_delegates(&mut self) {
        self.kernel.delegates.apply_pending();
        self.record_coordinates();
        self.report_wrong_instances();
        self.finish_app_checks();
    }

    /// Frees the delegate state of a push/pull sync whose connection has closed.
    pub(crate) fn release_state(&mut self, id: u32) {
        let app_state = DelegateData::app_state_id(id);
        if app_state > 0 {
            return self.world.delegates.app.states.release(app_state);
        }
        if let Some(list) = self.world.delegates.serf.release(id) {
            self.kernel.delegates.serf.views.release(list);
        }
    }

    /// Checks the derived state of the delegate on a slot against its source data.
    pub(crate) fn audit_delegate(&self, slot: Slot) -> Result<(), String> {
        match self.delegate(slot) {
            Delegate::None | Delegate::App(_) => Ok(()),
            Delegate::Serf(serf) => self.audit_serf(slot, serf),
        }
    }
}

/// Kernel storage for each kind of delegate.
#[derive(Debug)]
pub struct DelegateStores {
    /// Serf storage.
    pub serf: serf::Stores,
    /// Events from non-Serf applications, to be handled after the node's call returns.
    pub app: Vec<app::Event>,
    /// The keys of the ring instances that changed during the node's call.
    pub changed_instances: Vec<u32>,
}

impl DelegateStores {
    /// Creates the stores for a run of a plan.
    pub fn new(plan: &Plan, modes: ReferenceModes, keys: RngKeys, is_watched: bool) -> Self {
        let serf = serf::Stores::new(plan, modes, keys, is_watched);
        Self { serf, app: Vec::new(), changed_instances: Vec::new() }
    }

    /// Compacts the data shared between nodes.
    pub fn compact(&mut self) {
        self.serf.views.compact(None);
    }

    /// Applies deferred coordinate updates.
    pub fn apply_pending(&mut self) {
        self.serf.coordinates.apply_pending();
    }

    /// Returns the payload for an ack from the node on a slot (`PingDelegate.AckPayload`).
    #[inline]
    pub fn ack_payload(&mut self, slot: Slot) -> Option<AckPayload> {
        self.serf.coordinates.ack_payload(slot.0)
    }
}

/// Metric state for each kind of delegate in a plan.
#[derive(Debug, Default)]
pub struct DelegateMeasures {
    /// Serf metrics.
    pub serf: Option<Box<SerfMeasures>>,
    /// Metrics for non-Serf applications.
    pub app: Option<Box<AppMeasures>>,
    /// Metrics for programs. They are added at the end of the run.
    pub programs: Option<Box<dyn Measures>>,
}

impl DelegateMeasures {
    /// Creates the metric state for a run of a plan.
    pub fn new(plan: &Plan) -> Self {
        Self { serf: SerfMeasures::new(plan), app: AppMeasures::new(plan), programs: None }
    }
}

impl MeasureSet for DelegateMeasures {
    fn each(&self) -> impl Iterator<Item = &dyn Measures> {
        let serf = self.serf.iter().map(|serf| &**serf as &dyn Measures);
        let app = self.app.iter().map(|app| &**app as &dyn Measures);
        serf.chain(app).chain(self.programs.as_deref())
    }

    fn each_mut(&mut self) -> impl Iterator<Item = &mut dyn Measures> {
        let serf = self.serf.iter_mut().map(|serf| &mut **serf as &mut dyn Measures);
        let app = self.app.iter_mut().map(|app| &mut **app as &mut dyn Measures);
        let programs = self.programs.iter_mut().map(|m| &mut **m as &mut dyn Measures);
        serf.chain(app).chain(programs)
    }
}

/// The metrics collector for a cluster with delegates.
pub type MetricsCollector = observe::MetricsCollector<DelegateMeasures>;
