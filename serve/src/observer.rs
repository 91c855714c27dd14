//! Records what the simulated nodes observe of real agents.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use wavetank_protocol::{
    Nanos, Time,
    member::{MemberState, Status},
};
use wavetank_sim_core::{
    Slot,
    metrics::{self, Precondition},
    outcome::{Counter, Gauge, ObservedStatus, Outcome, RealAgent, RealSuspicion, Sample},
    pool::RealChange,
    watch::{self, EventContext, Watch},
};

use crate::Notice;

/// The maximum number of suspicions that are recorded for each agent.
const MAX_SUSPICIONS: usize = 1000;

#[derive(Debug, Default)]
struct Agent {
    record: RealAgent,
    /// The newest record that any node has accepted and that no partition explains, or `None`
    /// before the join.
    newest: Option<MemberState>,
    /// A newer death that a partition explains, and when the first node accepted it.
    excused_death: Option<(MemberState, Time)>,
    /// When the agent last sent anything, even if the simulated network dropped it.
    heard: Time,
    /// When the agent last told a simulated node that it is alive, in a push/pull sync.
    announced: Nanos,
    /// The time that the agent was alive or suspect, up to its last change of status.
    uptime: Nanos,
    /// Whether the last recorded suspicion can still be refuted.
    is_suspected: bool,
}

impl Agent {
    fn is_member(&self) -> bool {
        self.newest.is_some_and(|newest| !newest.status.is_dead_or_left())
    }

    fn is_superseded_by(&self, state: MemberState) -> bool {
        let rank = |state: MemberState| (state.incarnation, state.status);
        self.newest.map(rank) < Some(rank(state))
    }

    fn uptime_at(&self, now: Nanos) -> Nanos {
        self.uptime + if self.is_member() { now - self.record.status_since_ns } else { 0 }
    }
}

/// The watcher of a run in real time.
#[derive(Debug, Default)]
pub(crate) struct Observer {
    pub notices: Vec<Notice>,
    /// The agents whose newest record has changed since [`Self::take_changed`].
    changed: BTreeSet<Slot>,
    agents: BTreeMap<Slot, Agent>,
    suspicions: u64,
    deaths: u64,
}

impl Observer {
    /// Records an agent's first or new address.
    pub fn add_address(&mut self, now: Time, (slot, name): (Slot, String), address: SocketAddr) {
        let agent = self.agents.entry(slot).or_default();
        (agent.record.name, agent.record.address) = (name, address.to_string());
        if let Some(MemberState { status, .. }) = agent.newest {
            let note = if status == Status::Left { "" } else { ", which may cause name conflicts" };
            let text = format!("{} moved to {address}{note}", agent.record.name.escape_debug());
            self.notices.push(Notice::Event(now.since_start(), text));
        }
    }

    /// Counts bytes that an agent sent.
    pub fn count_sent(&mut self, slot: Slot, bytes: usize, now: Time) {
        if let Some(agent) = self.agents.get_mut(&slot) {
            agent.record.bytes_sent += bytes as u64;
            agent.heard = now;
        }
    }

    /// Records that an agent told a simulated node that it is alive.
    pub fn record_announcement(&mut self, slot: Slot, now: Time) {
        if let Some(agent) = self.agents.get_mut(&slot) {
            agent.announced = now.since_start();
        }
    }

    /// Counts bytes that were sent to an agent.
    pub fn count_received(&mut self, slot: Slot, bytes: usize) {
        if let Some(agent) = self.agents.get_mut(&slot) {
            agent.record.bytes_received += bytes as u64;
        }
    }

    /// Handles a change to a simulated node's record of an agent.
    pub fn record_change(&mut self, RealChange { at, slot, old, new, is_excused }: RealChange) {
        let Some(agent) = self.agents.get_mut(&slot) else { return };
        // A restarted agent starts over at incarnation 1, which nodes accept once they have reaped it.
        let is_back = new.status == Status::Alive
            && !agent.is_member()
            && agent.announced > agent.record.status_since_ns
            && old.is_none_or(Status::is_dead_or_left);
        // A node that missed a leave later declares the agent dead, at the same incarnation.
        if !is_back && !agent.is_superseded_by(new) {
            return;
        }
        if !is_excused {
            self.accept(slot, at, new);
        } else if new.status == Status::Dead
            && agent.excused_death.is_none_or(|(known, _)| known.incarnation < new.incarnation)
        {
            agent.excused_death = Some((new, at));
        }
    }

    /// Stops excusing the death of each agent that has since been silent for longer than `limit`.
    /// Nodes do not probe a dead member, so none of them might notice that the agent is gone.
    pub fn confirm_deaths(&mut self, now: Time, limit: Nanos) {
        let silent = self.agents.iter().filter_map(|(&slot, agent)| {
            let (death, at) = agent.excused_death?;
            (now - at.max(agent.heard) > limit).then_some((slot, death))
        });
        for (slot, death) in silent.collect::<Vec<_>>() {
            self.accept(slot, now, death);
        }
    }

    /// Returns the newest record of each agent for which it has changed since the last call.
    pub fn take_changed(&mut self) -> Vec<(Slot, MemberState)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        changed.filter_map(|slot| Some((slot, self.newest(slot)?))).collect()
    }

    /// Returns an agent's newest record, or `None` if it never joined.
    pub fn newest(&self, slot: Slot) -> Option<MemberState> {
        self.agents.get(&slot)?.newest
    }

    /// Returns the number of agents that are alive or suspect, and the bytes that all agents have
    /// sent and received.
    pub fn totals(&self) -> (usize, u64, u64) {
        self.agents.values().fold((0, 0, 0), |(members, sent, received), agent| {
            let RealAgent { bytes_sent, bytes_received, .. } = agent.record;
            (members + usize::from(agent.is_member()), sent + bytes_sent, received + bytes_received)
        })
    }

    /// Adds the agents and their metrics to the outcome of a run that ended at `end`.
    pub fn finish(self, end: Nanos, outcome: &mut Outcome) {
        let mut gauges =
            [&metrics::REAL_BANDWIDTH_SENT, &metrics::REAL_BANDWIDTH_RECEIVED].map(Gauge::new);
        let mut records = Vec::new();
        for agent in self.agents.into_values().filter(|agent| agent.newest.is_some()) {
            let (seconds, record) = (agent.uptime_at(end) as f64 / 1e9, agent.record);
            for (gauge, bytes) in gauges.iter_mut().zip([record.bytes_sent, record.bytes_received])
            {
                gauge.add(bytes as f64 / seconds.max(1.0));
            }
            // A suspicion that is still open, or that ended in a leave, has no result.
            let ended = record.suspicions.iter().filter(|s| s.refuted_ns.or(s.dead_ns).is_some());
            for suspicion in ended {
                let since = Time(suspicion.suspected_ns);
                let time = suspicion.refuted_ns.map(|refuted| Time(refuted) - since);
                let sample = Sample::new(&metrics::REAL_REFUTATION, since, time);
                outcome.samples.push(Sample { subject: record.name.clone(), ..sample });
            }
            records.push(record);
        }
        outcome.gauges.extend(gauges);
        outcome.counters.extend(
            [(&metrics::REAL_SUSPICIONS, self.suspicions), (&metrics::REAL_DEATHS, self.deaths)]
                .map(Counter::from),
        );
        outcome.add_precondition(Precondition::RealAgent, !records.is_empty());
        outcome.real_agents = Some(records);
        outcome.rank_problems();
    }

    /// Makes a record an agent's newest one, and reports any change of status.
    fn accept(&mut self, slot: Slot, at: Time, state: MemberState) {
        let now = at.since_start();
        let change = self.change(slot, now, state);
        self.notices.extend(change.map(|text| Notice::Event(now, text)));
        self.changed.insert(slot);
    }

    /// Records a real agent's new status, and returns a description of the change.
    fn change(&mut self, slot: Slot, now: Nanos, newest: MemberState) -> Option<String> {
        let agent = self.agents.get_mut(&slot)?;
        let (old, new, uptime) =
            (agent.newest.map(|old| old.status), newest.status, agent.uptime_at(now));
        agent.newest = Some(newest);
        agent.excused_death = agent.excused_death.filter(|_| new == Status::Suspect);
        if old == Some(new) {
            return None;
        }
        let record = &mut agent.record;
        (agent.uptime, record.status_since_ns) = (uptime, now);
        if old == Some(Status::Alive) && matches!(new, Status::Suspect | Status::Dead) {
            self.suspicions += 1;
            agent.is_suspected = record.suspicions.len() < MAX_SUSPICIONS;
            let suspicion = RealSuspicion { suspected_ns: now, dead_ns: None, refuted_ns: None };
            record.suspicions.extend(agent.is_suspected.then_some(suspicion));
        }
        let suspicion = record.suspicions.last_mut().filter(|_| agent.is_suspected);
        let change;
        (record.status, change) = match new {
            Status::Alive => {
                if let Some(suspicion) = suspicion {
                    suspicion.refuted_ns = Some(now);
                }
                let change = match old {
                    None => {
                        record.joined_ns = now;
                        format!("joined from {}", record.address)
                    }
                    Some(Status::Suspect) => "refuted the suspicion".to_owned(),
                    Some(_) => "is alive again".to_owned(),
                };
                (ObservedStatus::Alive, change)
            }
            Status::Suspect => (ObservedStatus::Suspect, "is suspected".to_owned()),
            Status::Dead => {
                self.deaths += 1;
                if let Some(suspicion) = suspicion {
                    suspicion.dead_ns.get_or_insert(now);
                }
                (ObservedStatus::Dead, "was declared dead".to_owned())
            }
            Status::Left => (ObservedStatus::Left, "left".to_owned()),
        };
        agent.is_suspected &= matches!(new, Status::Suspect | Status::Dead);
        Some(format!("{} {change}", record.name.escape_debug()))
    }
}

impl Watch for Observer {
    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let text = match event {
            watch::Event::Script { entry, action, slots } => match slots.len() {
                0 => format!("{entry}: {action}"),
                1 => format!("{entry}: {action} (1 node)"),
                nodes => format!("{entry}: {action} ({nodes} nodes)"),
            },
            watch::Event::ScriptEnded { entry } => format!("{entry} ended"),
            _ => return,
        };
        self.notices.push(Notice::Event(context.now.since_start(), text));
    }
}
