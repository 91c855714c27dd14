//! Serf metrics, which are collected only if the plan has Serf nodes.
//!
//! The timeline's user events and queries are measured individually (`observe::spread`, `queries`),
//! as are members that Serf considers failed or leaving (`members`). Clocks, queues and coordinates
//! are sampled every simulated second, or less often in long runs (`periodic`).

mod members;
mod periodic;
mod queries;

use wavetank_protocol::{
    Time,
    member::MemberId,
    serf::{
        Event, Status,
        event::{HandlerEvent, MemberEvent, Receipt},
        lamport::LTime,
        payloads::{MessageBodyId, PayloadTable, QueryParamId},
    },
    swim::Via,
};

use crate::{
    Slot,
    metrics::{self, SerfCounts, family},
    observe::{
        ClusterRef, Occurrence,
        coverage::MAX_EXACT_NODES,
        deferred::Deferred,
        measures::{Measures, RunEnd},
        reachability::Reachability,
        results::max_incidents,
        slot_bits::SlotBits,
        spread::{SpreadKey, SpreadKind, Spreads},
    },
    outcome::Outcome,
    plan::{EntryIndex, Plan},
    pool::delegate::MetricsCollector,
};

use members::{Members, Update};
use periodic::PeriodicSamples;
use queries::{Queries, Query};

/// Identifies a user event or query.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MessageKey {
    /// A user event, by Lamport time and content.
    Event(LTime, MessageBodyId),
    /// A query, by Lamport time and random ID.
    Query(LTime, u32),
}

const EVENT: SpreadKind = SpreadKind {
    family: &family::EVENTS,
    curve: "event",
    times: [
        Some(&metrics::EVENT_T50),
        Some(&metrics::EVENT_T90),
        Some(&metrics::EVENT_T99),
        Some(&metrics::EVENT_T999),
        Some(&metrics::EVENT_T100),
    ],
};
const QUERY: SpreadKind = SpreadKind {
    family: &family::QUERIES,
    curve: "query",
    times: [
        Some(&metrics::QUERY_T50),
        Some(&metrics::QUERY_T90),
        Some(&metrics::QUERY_T99),
        Some(&metrics::QUERY_T999),
        Some(&metrics::QUERY_T100),
    ],
};

impl SpreadKey for MessageKey {
    fn kind(self) -> &'static SpreadKind {
        match self {
            Self::Event(..) => &EVENT,
            Self::Query(..) => &QUERY,
        }
    }
}

/// Metric state for a run with Serf nodes.
#[derive(Debug)]
pub struct SerfMeasures {
    pub(crate) counts: SerfCounts,
    /// Slots whose group runs Serf from the start.
    has_serf: Vec<bool>,
    pub(crate) spreads: Spreads<MessageKey>,
    queries: Queries,
    members: Deferred<Members>,
    pub(crate) periodic: PeriodicSamples,
}

impl SerfMeasures {
    /// Creates the metric state for a plan, or returns `None` if the plan has no Serf nodes.
    pub fn new(plan: &Plan) -> Option<Box<Self>> {
        let configs = &plan.cluster.configs;
        let runs_serf =
            |config: u16| configs.get(config as usize).is_some_and(|c| c.serf.is_some());
        if !configs.iter().any(|c| c.serf.is_some()) {
            return None;
        }
        let all = plan.cluster.each_slot();
        let has_serf: Vec<bool> = all.map(|(_, group, _)| runs_serf(group.config)).collect();
        let periodic = PeriodicSamples::new(has_serf.len(), plan.duration);
        Some(Box::new(Self {
            counts: SerfCounts::default(),
            has_serf,
            spreads: Spreads::default(),
            queries: Queries::default(),
            members: Deferred::new(Members::new(max_incidents(
                plan.cluster.slots() > MAX_EXACT_NODES,
            ))),
            periodic,
        }))
    }

    /// Returns whether a slot's group runs Serf.
    pub fn has_serf(&self, slot: Slot) -> bool {
        self.has_serf.get(slot.index()).copied().unwrap_or(false)
    }

    /// Returns the number of flaps so far.
    pub fn flaps(&mut self) -> u64 {
        self.members.current().flaps
    }

    /// Counts and measures an event from the Serf node on a slot.
    fn on_event(
        &mut self,
        slot: Slot,
        event: &Event,
        reach: &Reachability,
        cluster: &ClusterRef<'_>,
    ) {
        let now = cluster.now;
        let counts = &mut self.counts;
        match *event {
            Event::Status { member, old, new } => {
                let (observer, slot_count) = (cluster.member(slot), cluster.hosts.len() as u32);
                self.members.push(Update::Status(
                    slot,
                    observer,
                    member,
                    (old, new),
                    now,
                    slot_count,
                ));
            }
            Event::Member { kind, forced, .. } => match kind {
                MemberEvent::Join => counts.serf_member_join += 1,
                // Serf's own counter excludes leaves caused by a force-leave.
                MemberEvent::Leave => counts.serf_member_left += u64::from(!forced),
                MemberEvent::Failed => counts.serf_member_failed += 1,
                MemberEvent::Update => counts.serf_member_update += 1,
                MemberEvent::Reap => counts.serf_member_reap += 1,
            },
            Event::Flap { member } => {
                counts.serf_member_flap += 1;
                self.members.push(Update::Flap(member, now));
            }
            Event::User { ltime, body, via } => {
                counts.serf_events += 1;
                let key = MessageKey::Event(ltime, body);
                self.spreads.heard(key, slot, via == Via::PushPull, now);
            }
            Event::Query { ltime, id, via, .. } => {
                counts.serf_queries += 1;
                let key = MessageKey::Query(ltime, id);
                self.spreads.heard(key, slot, via == Via::PushPull, now);
            }
            Event::Responded { ltime, id, .. } => {
                self.queries.responded((ltime, id), cluster.member(slot), reach, cluster);
            }
            Event::AckReceived { ltime, id, from, receipt }
            | Event::ResponseReceived { ltime, id, from, receipt, .. } => {
                let is_ack = matches!(event, Event::AckReceived { .. });
                match (receipt, is_ack) {
                    (Receipt::InTime, true) => counts.serf_query_acks += 1,
                    (Receipt::InTime, false) => counts.serf_query_responses += 1,
                    (Receipt::Duplicate, true) => counts.serf_query_duplicate_acks += 1,
                    (Receipt::Duplicate, false) => counts.serf_query_duplicate_responses += 1,
                    (Receipt::Late, _) => {}
                }
                self.queries.received((ltime, id), (slot, from), is_ack, receipt, cluster, counts);
            }
            Event::QueryClosed { ltime, id, .. } => self.queries.closed((ltime, id), slot, now),
            Event::HandlerStarted(HandlerEvent::Member(..)) => counts.serf_handler_member += 1,
            Event::HandlerStarted(HandlerEvent::User(..)) => counts.serf_handler_user += 1,
            Event::HandlerStarted(HandlerEvent::Query(..)) => counts.serf_handler_query += 1,
            Event::Pruned { dropped, .. } => counts.queue_pruned += u64::from(dropped),
            Event::KeyStepDone { members, responses, errors: 0, remaining: 0, .. } => {
                // The operation was provisionally counted as failed when it started.
                counts.keys_failed -= u64::from(responses >= members);
            }
            _ => {}
        }
    }
}

impl Measures for SerfMeasures {
    fn queued(&self) -> u64 {
        self.periodic.queued()
    }

    /// On Serf nodes, Serf's member table determines whether a leave was recorded as a failure.
    fn decides_failures(&self, slot: Slot) -> bool {
        self.has_serf(slot)
    }

    fn started(&mut self, slot: Slot, member: MemberId, now: Time, reach: &Reachability) {
        self.members
            .current()
            .restarted(member, slot, now, |observer, slot| reach.is_partitioned(observer, slot));
    }

    fn excuse(&mut self, slot: Slot, now: Time) {
        self.spreads.stopped(slot, now, |_| true);
        self.queries.excuse(slot, now);
    }

    fn stopped(&mut self, slot: Slot, member: MemberId, now: Time) {
        self.periodic.stopped(slot, now);
        self.queries.stopped(slot, now);
        self.members.current().stopped(slot, member, now);
    }

    fn partitions_changed(
        &mut self,
        occurrence: &str,
        reach: &Reachability,
        cluster: &ClusterRef<'_>,
    ) {
        self.members.current().partition_ended(occurrence, cluster.now, |observer, member| {
            let slot = cluster.slot_of[member.index()];
            let host = &cluster.hosts[slot.index()];
            let runs = host.is_running() && host.member() == member;
            (runs && reach.are_reconnected(reach.epoch(), observer, slot)).then_some(slot)
        });
        self.members
            .current()
            .partitions_changed(cluster.now, |observer, slot| reach.is_partitioned(observer, slot));
        self.relays_changed(reach, cluster.now);
    }

    fn relays_changed(&mut self, reach: &Reachability, now: Time) {
        self.spreads.update_partitions(reach, now);
        self.queries.update_partitions(reach, now);
    }

    fn take_known_entries(&mut self) -> Vec<EntryIndex> {
        self.spreads.take_complete()
    }

    fn finish(&mut self, end: &RunEnd<'_>, outcome: &mut Outcome) {
        let (cluster, counts) = (end.cluster, &mut self.counts);
        counts.member_flap = self.members.current().flaps;
        let totals = self.spreads.finish(end, outcome);
        counts.event_missed = totals(&family::EVENTS).tally.missed;
        counts.query_missed = totals(&family::QUERIES).tally.missed;
        counts.event_pushpull = totals(&family::EVENTS).by_push_pull;
        self.queries.finish(end, counts, outcome);
        for (member, observer, mut sample) in self.members.current().finish() {
            sample.subject = cluster.member_name(member);
            sample.observer = observer.map(|o| cluster.member_name(o)).unwrap_or_default();
            outcome.samples.push(sample);
        }
        let runs = |member| end.convergence.is_active(member);
        let (stuck, more) = self.members.current().leaving.finish_open(cluster.now, runs);
        counts.stuck_leaving = stuck.len() as u64 + more;
        let processes = &end.levels.processes;
        let stuck = stuck
            .iter()
            .map(|one| one.with_names(&metrics::STUCK_LEAVING, String::new(), processes, cluster));
        outcome.troubles.extend(stuck);
        outcome.unlisted.troubles += more;
        outcome.curves.extend(self.periodic.curves());
        outcome.counters.extend(counts.list());
        let uptime = |slot| if self.has_serf(slot) { end.levels.uptime(slot) } else { 0 };
        outcome.gauges.extend(self.periodic.gauges(cluster.now, uptime));
    }
}

impl MetricsCollector {
    /// Measures an event from the Serf node on a slot.
    pub fn on_serf_event(&mut self, slot: Slot, event: &Event, cluster: &ClusterRef<'_>) {
        let Some(serf) = &mut self.delegates.serf else { return };
        // Only its arrival shows that a real agent sent a response.
        if let Event::ResponseReceived { ltime, id, from, .. } = *event
            && self.real.members.contains_key(&cluster.slot_of[from.index()])
        {
            serf.queries.responded((ltime, id), from, &self.reachability, cluster);
        }
        serf.on_event(slot, event, &self.reachability, cluster);
        let has_complete = serf.spreads.has_complete();
        if let Event::Member { kind: MemberEvent::Failed, member, .. } = *event
            && !self.called_leave.is_empty()
            && let subject = self.subject_slot(member, cluster.member_state(slot, member), cluster)
            && self.called_leave.contains(&(subject, member))
        {
            self.leave_failed(member, slot, cluster.now, cluster.hosts.len());
        }
        if let Event::Status { member, old, new } = *event {
            if old == Status::Failed {
                self.left_as_failed.remove_observer(member, slot, cluster.now);
            }
            self.serf_status_changed(slot, member, new, cluster);
        }
        if has_complete {
            self.record_known_spreads();
        }
    }

    /// Records that a real agent has a user event or query.
    pub fn real_heard(&mut self, slot: Slot, key: MessageKey, now: Time) {
        let Some(serf) = &mut self.delegates.serf else { return };
        serf.spreads.heard(key, slot, false, now);
        self.record_known_spreads();
    }

    /// Ends the expectations of a real agent that has left or is dead.
    pub fn real_stopped(&mut self, slot: Slot, now: Time) {
        let Some(serf) = &mut self.delegates.serf else { return };
        serf.spreads.stopped(slot, now, |_| true);
        serf.queries.stopped(slot, now);
        self.record_known_spreads();
    }

    /// Starts measuring a query that a timeline event sent from a slot. `ltime` and `id` are the
    /// query's Lamport time and random ID.
    pub fn begin_query(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        (ltime, id): (LTime, u32),
        params: QueryParamId,
        payloads: &PayloadTable,
        cluster: &ClusterRef<'_>,
    ) {
        let param = payloads.query_param(params);
        let mut receivers = self.serf_receivers(slot, cluster);
        receivers.insert(slot);
        let is_addressed = |slot: Slot| {
            cluster.nodes[slot.index()].as_ref().is_some_and(|node| {
                let identity = node.identity();
                let tags = payloads.tags(cluster.interner.attributes(identity.attributes).meta);
                let name = cluster.interner.name(identity.me);
                param.filters.iter().all(|filter| filter.accepts(name, tags))
            })
        };
        receivers.retain(is_addressed);
        for (agent, member) in self.real_peers(slot) {
            let name = cluster.interner.name(cluster.member(agent));
            if param.filters.iter().all(|filter| filter.accepts(name, &member.tags)) {
                receivers.insert(agent);
            }
        }
        let spread = self.message_deadline(slot, cluster).due;
        let due = [Some(0).filter(|_| param.ack), param.answers_within()];
        let due = due.map(|handling| handling.map(|handling| spread.saturating_add(handling)));
        let asker = (slot, cluster.member(slot));
        let name = self.occurrence_name(occurrence);
        if let Some(serf) = &mut self.delegates.serf {
            let query = Query::new(name, asker, (ltime, id), &receivers, due, cluster);
            serf.queries.begin(query, &self.reachability);
        }
        self.begin_spread(occurrence, slot, MessageKey::Query(ltime, id), cluster);
    }

    /// Returns the other Serf nodes that should receive what a slot sends now.
    fn serf_receivers(&self, slot: Slot, cluster: &ClusterRef<'_>) -> SlotBits {
        let mut receivers = self.receivers(slot, cluster);
        receivers.retain(|other| self.delegates.serf.as_ref().is_some_and(|s| s.has_serf(other)));
        receivers
    }

    /// Starts measuring the dissemination of a user event or query that the timeline sends from a
    /// slot.
    pub fn begin_spread(
        &mut self,
        occurrence: Occurrence,
        slot: Slot,
        key: MessageKey,
        cluster: &ClusterRef<'_>,
    ) {
        let mut receivers = self.serf_receivers(slot, cluster);
        // An agent shows that it has the message by passing it on, which a recent join delays.
        for (agent, member) in self.real_peers(slot) {
            if cluster.now - member.since >= self.join_backlog(slot, cluster) {
                receivers.insert(agent);
            }
        }
        let spread = self.new_spread(occurrence, slot, key, receivers, cluster);
        if let Some(serf) = &mut self.delegates.serf {
            serf.spreads.begin(spread);
        }
    }
}
