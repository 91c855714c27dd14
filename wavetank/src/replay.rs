//! Records a run for replay in the browser: each node's view and the messages it has received.

mod messages;
mod story;

use wavetank_protocol::{
    Nanos, Time,
    member::{MemberId, Status},
    serf,
    swim::{Event, Via},
    time::MICROSECOND,
};
use wavetank_reports::{
    Report,
    answers::headline,
    replay::{Change, LockHistory, RaftHistory, Replay, ReplayedEntry, ServerHistory, Varints},
};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    consul::ROLES,
    outcome::Outcome,
    plan::Plan,
    watch::{self, Detail, EventContext, NodeFault, SerfStep, Watch},
};

use crate::{Error, Scenario};
use messages::Messages;
use story::Story;

/// Maximum cluster size that a replay can display.
pub const MAX_MEMBERS: u32 = 1000;
/// Maximum number of changes in a recording. Each adds about ten bytes to the HTML.
const MAX_CHANGES: u32 = 100_000;
/// Maximum number of timeline events in a recording.
const MAX_ENTRIES: usize = 1000;

/// Maximum [`Outcome::effects`] of a run that is fast enough to repeat for a replay.
const MAX_EFFECTS: u64 = 2_000_000;

impl Scenario {
    /// Runs one seed and records it for replay.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid.
    pub fn replay(&self, seed: u64) -> Result<Replay, Error> {
        let plan = self.check()?.plan;
        let recorder = Recorder::new(&plan).with_packets(true);
        let (outcome, recorder) = Simulation::run_watched(&plan, seed, recorder);
        Ok(recorder.replay(&plan, &outcome))
    }
}

/// Reruns and records the run of the report's incident, or else of its headline. Returns `None` if
/// the run is too large or its digest differs from the report's.
pub fn replay_of_worst_run(report: &Report, scenario: &str) -> Option<Replay> {
    let incident = report.worst_incident().map(|(seed, _)| seed);
    let worst = incident.or_else(|| headline::choose(report).basis.worst)?;
    let run = report.runs.iter().find(|run| run.seed == worst)?;
    let scenario = Scenario::raw("scenario", scenario);
    let members = scenario.check().ok()?.plan.cluster.slots();
    // A rerun would not stop at the memory limit that ended a run early.
    let is_repeatable = !report.is_real_time() && report.unfinished.is_empty();
    if !is_repeatable || members > MAX_MEMBERS || run.effects > MAX_EFFECTS {
        return None;
    }
    scenario.replay(worst).ok().filter(|replay| replay.digest == run.digest)
}

/// Returns the servers' curves, or `None` if the cluster has no servers.
fn raft_history(plan: &Plan, outcome: &Outcome) -> Option<RaftHistory> {
    let steps = |name: &str, subject: &str| {
        let curve = outcome.curves.iter().find(|c| c.curve == name && c.subject == subject);
        curve.map(|curve| curve.points.clone()).unwrap_or_default()
    };
    let servers = plan.cluster.servers.as_ref()?.slots.iter().map(|slot| {
        let name = plan.cluster.name(slot);
        let [roles, terms] = ["raft.role", "raft.term"].map(|curve| steps(curve, &name));
        ServerHistory { slot: slot.0, roles, terms }
    });
    let writes_down = steps("writes.down", "");
    Some(RaftHistory { role_names: &ROLES, servers: servers.collect(), writes_down })
}

/// The changes so far, encoded as in [`Replay::changes`].
#[derive(Debug, Default)]
struct Changes {
    varints: Varints,
    incarnations: Varints,
    senders: Varints,
    /// The arrival time, receiver and sender of the last packet.
    packet: Option<(Time, Slot, Slot)>,
    count: u32,
    /// Time of the last change, in microseconds.
    last: u64,
    /// Time of the first change dropped because the recording was full.
    truncated_at: Option<Nanos>,
}

impl Changes {
    /// Adds a change at an observer. `subject` is the slot of the member or the index of the
    /// message that it is about.
    fn push(&mut self, now: Time, observer: Slot, subject: u32, change: Change) {
        self.push_state(now, observer, subject, change, 0);
    }

    /// Adds a change together with the subject's new incarnation.
    fn push_state(
        &mut self,
        now: Time,
        observer: Slot,
        subject: u32,
        change: Change,
        incarnation: u32,
    ) {
        if self.count == MAX_CHANGES {
            self.truncated_at.get_or_insert(now.since_start());
            return;
        }
        self.count += 1;
        let packet = self.packet.filter(|&(at, to, _)| (at, to) == (now, observer));
        self.senders.push(packet.map_or(0, |(_, _, from)| u64::from(from) + 1));
        self.incarnations.push(u64::from(incarnation));
        let now = now.since_start() / MICROSECOND;
        self.varints.push(now - self.last);
        self.varints.push(u64::from(observer));
        self.varints.push(u64::from(subject) << 4 | change as u64);
        self.last = now;
    }
}

/// A watcher that records a run for replay.
#[derive(Debug)]
pub struct Recorder {
    detail: Detail,
    changes: Changes,
    entries: Vec<ReplayedEntry>,
    /// For each member, the slots whose latest process has its name. A name conflict produces more
    /// than one slot.
    slots: Vec<Vec<Slot>>,
    messages: Messages,
    story: Story,
}

impl Recorder {
    /// Creates a recorder for a run of `plan`.
    pub fn new(plan: &Plan) -> Self {
        Self {
            detail: Detail::Messages,
            changes: Changes::default(),
            entries: Vec::new(),
            slots: Vec::new(),
            messages: Messages::new(plan),
            story: Story::new(plan),
        }
    }

    /// Sets whether to record the sender of each packet that causes a change, which slows the run.
    #[must_use]
    pub fn with_packets(self, packets: bool) -> Self {
        Self { detail: if packets { Detail::Packets } else { Detail::Messages }, ..self }
    }

    /// Finishes the recording and returns the replay.
    pub fn replay(mut self, plan: &Plan, outcome: &Outcome) -> Replay {
        let cluster = &plan.cluster;
        for replayed in self.entries.iter_mut().filter(|replayed| replayed.until_ns.is_none()) {
            let entry = plan.timeline.iter().find(|entry| entry.id == replayed.entry);
            if entry.is_some_and(|entry| entry.action.is_condition()) {
                replayed.until_ns = Some(outcome.simulated);
            }
        }
        let locks = LockHistory::new(|name| {
            let curves = outcome.curves.iter().filter(|curve| curve.curve == name);
            curves.map(|curve| (&*curve.subject, &*curve.points)).collect()
        });
        Replay {
            story: self.story.lines(plan, &self.entries, locks.as_ref()),
            locks,
            seed: outcome.seed,
            digest: outcome.digest.clone(),
            duration_ns: outcome.simulated,
            truncated_at_ns: self.changes.truncated_at,
            groups: cluster.groups.iter().map(|g| (g.name.clone(), g.nodes)).collect(),
            zones: cluster.groups.iter().map(|g| g.zone().map(str::to_owned)).collect(),
            names: cluster.all_slots().map(|slot| cluster.name(slot)).collect(),
            entries: self.entries,
            messages: self.messages.listed,
            raft: raft_history(plan, outcome),
            changes: self.changes.varints.text(),
            incarnations: self.changes.incarnations.text(),
            senders: self.changes.senders.text(),
        }
    }

    fn push(&mut self, now: Time, observer: Slot, subject: Slot, change: Change) {
        self.changes.push(now, observer, subject.0, change);
    }

    /// Records a change about a member, unless no process has that name anymore.
    fn push_about(
        &mut self,
        context: EventContext<'_>,
        member: MemberId,
        change: Change,
        incarnation: u32,
    ) {
        for &subject in self.slots.get(member.0 as usize).into_iter().flatten() {
            self.changes.push_state(context.now, context.slot, subject.0, change, incarnation);
        }
    }

    fn on_process(&mut self, context: EventContext<'_>, name: MemberId, started: bool) {
        if !started {
            self.messages.stopped(&mut self.changes, context);
            return self.push(context.now, context.slot, context.slot, Change::Stops);
        }
        let (member, slot) = (name.0 as usize, context.slot);
        if self.slots.get(member).is_none_or(|slots| !slots.contains(&slot)) {
            self.slots.resize(self.slots.len().max(member + 1), Vec::new());
            let former = self.slots.iter().position(|slots| slots.contains(&slot));
            if let Some(former) = former {
                self.slots[former].retain(|other| *other != slot);
            }
            let namesake = self.slots[member].first().copied();
            self.slots[member].push(slot);
            if let Some(other) = namesake.or(former.map(|_| slot)) {
                self.push(context.now, other, slot, Change::Renamed);
            }
        }
        self.push(context.now, slot, slot, Change::Starts);
        self.messages.started(&mut self.changes, context);
    }
}

impl Watch for Recorder {
    fn detail(&self) -> Detail {
        self.detail
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Program(record) => self.story.record(context, record),
            watch::Event::Delivered { from, .. } => {
                self.changes.packet = Some((context.now, context.slot, from));
            }
            watch::Event::Swim(&Event::StateChanged { member, new, via, .. }) => {
                self.changes.packet.take_if(|_| via != Via::Packet);
                let state = context.interner.state(new);
                let change = match state.status {
                    Status::Alive => Change::Alive,
                    Status::Suspect => Change::Suspect,
                    Status::Dead => Change::Dead,
                    Status::Left => Change::Left,
                };
                self.push_about(context, member, change, state.incarnation);
            }
            watch::Event::Swim(&Event::Reaped { member, .. }) => {
                self.push_about(context, member, Change::Forgotten, 0);
            }
            watch::Event::Process { member, started } => self.on_process(context, member, started),
            watch::Event::Serf(SerfStep::Event(&serf::Event::User { ltime, body, .. })) => {
                let name = &context.payloads.body(body).name;
                self.messages.user_event(&mut self.changes, context, name, ltime, body);
            }
            watch::Event::App(step) => self.messages.app(&mut self.changes, context, step),
            watch::Event::NodeFault { fault: NodeFault::Pause, begins } => {
                let change = if begins { Change::Freezes } else { Change::Thaws };
                self.push(context.now, context.slot, context.slot, change);
            }
            watch::Event::Converged(slots) => {
                for &slot in slots {
                    self.push(context.now, slot, slot, Change::KnowsAll);
                }
            }
            watch::Event::Script { entry, action, slots } if self.entries.len() < MAX_ENTRIES => {
                self.entries.push(ReplayedEntry {
                    entry: entry.to_owned(),
                    action,
                    at_ns: context.now.since_start(),
                    until_ns: None,
                    slots: slots.iter().map(|slot| slot.0).collect(),
                });
            }
            watch::Event::ScriptEnded { entry } => {
                let mut open = self.entries.iter_mut().filter(|e| e.until_ns.is_none());
                if let Some(replayed) = open.find(|replayed| replayed.entry == entry) {
                    replayed.until_ns = Some(context.now.since_start());
                }
            }
            _ => {}
        }
    }
}
