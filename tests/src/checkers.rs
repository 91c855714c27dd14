//! Safety and convergence checks for simulation runs.
//!
//! [`HistoryChecker`] watches a run and tracks each node's view. Every state transition must be one
//! that memberlist's handlers allow (memberlist 6.5), a member can be marked dead only after a
//! suspicion timer expires, and only a member itself can announce that it is leaving. [`converged`]
//! compares the views of all nodes. Each check is tested with an event sequence that violates it.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_protocol::{
    Time,
    member::{AddressId, Interner, MemberId, MemberState, Status},
    swim::{Event, Via},
};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    net::DropReason,
    outcome::Outcome,
    plan::Plan,
    watch::{self, Detail, EventContext, Watch},
};

/// Maximum number of violations to record.
const MAX_VIOLATIONS: usize = 8;

/// Counters collected independently by a watcher.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ObservedCounts {
    /// UDP packets sent.
    pub sent: u64,
    /// UDP packets delivered to a process.
    pub delivered: u64,
    /// UDP packets dropped by lossy links or full queues.
    pub lost: u64,
    /// UDP packets dropped by partitions or blocks.
    pub blocked: u64,
    /// UDP packets sent to an address with no process.
    pub unheard: u64,
    /// Probes started.
    pub probes: u64,
    /// Probes that failed.
    pub failed: u64,
    /// Member list entries that became suspect.
    pub suspicions: u64,
    /// Suspicion timers that expired.
    pub timeouts: u64,
    /// Refutations.
    pub refutations: u64,
}

/// A watcher that records every violation.
#[derive(Debug, Default)]
pub struct HistoryChecker {
    /// Descriptions of the violations.
    pub violations: Vec<String>,
    /// The observed counters.
    pub counts: ObservedCounts,
    /// Number of members that responded to each slot's last join.
    pub joins: BTreeMap<Slot, u32>,
    /// The event kinds seen, which tests use to check their coverage.
    pub kinds: BTreeSet<String>,
    now: Time,
    /// Whether the name of a dead member may be reclaimed (`DeadNodeReclaimTime`).
    reclaims: bool,
    /// The member that most recently started in each slot.
    member_of: Vec<MemberId>,
    /// Each view's entries and their addresses, keyed by slot and member.
    records: BTreeMap<(Slot, MemberId), (MemberState, AddressId)>,
    /// The suspicion timers that declared a member dead: observer, member, incarnation.
    declared: BTreeSet<(MemberId, MemberId, u32)>,
    /// Members that have marked themselves as left.
    left: BTreeSet<MemberId>,
}

impl HistoryChecker {
    /// Creates a checker for `plan`. Groups that are absent at the start must come last in the
    /// plan.
    pub fn new(plan: &Plan) -> Self {
        Self {
            member_of: (0..plan.cluster.slots()).map(MemberId).collect(),
            reclaims: plan.cluster.configs.iter().any(|c| c.dead_node_reclaim_time > 0),
            ..Self::default()
        }
    }

    fn record_violation(&mut self, why: impl std::fmt::Display) {
        if self.violations.len() < MAX_VIOLATIONS {
            self.violations.push(format!("at {}ns: {why}", self.now));
        }
    }

    fn check_time(&mut self, now: Time) {
        if now < self.now {
            self.record_violation(format!("time went back to {now}"));
        }
        self.now = now;
    }

    fn state_changed(
        &mut self,
        context: EventContext<'_>,
        old: Option<MemberState>,
        new: MemberState,
        how: (MemberId, Via),
    ) {
        let (from, via) = how;
        let me = self.member_of[context.slot.index()];
        let address = context.interner.attributes(new.attributes).address;
        let before = self.records.insert((context.slot, new.member), (new, address));
        if let (Some((known, _)), Some(old)) = (before, old)
            && known != old
        {
            self.record_violation(format!("{me:?} had {known:?} but reported {old:?}"));
        }
        let old = old.map(|b| (b, context.interner.attributes(b.attributes).address));
        if let Err(why) = check_transition(me, old, (new, address), from, self.reclaims) {
            self.record_violation(format!("{why}: {me:?} changes {old:?} to {new:?}, by {from:?}"));
        }
        match new.status {
            Status::Suspect => self.counts.suspicions += 1,
            Status::Dead => {
                if !self.declared.contains(&(from, new.member, new.incarnation)) {
                    self.record_violation(format!(
                        "{new:?} is dead without an expired timer on {from:?}"
                    ));
                }
            }
            Status::Left if new.member == me => {
                self.left.insert(me);
            }
            Status::Left => {
                if !self.left.contains(&new.member) {
                    self.record_violation(format!("{new:?} is marked as left but never left"));
                }
            }
            Status::Alive => {}
        }
        let then = old.map_or("unknown".to_owned(), |(b, _)| format!("{:?}", b.status));
        self.kinds.insert(format!("{then} to {:?} via {via:?}", new.status));
    }
}

/// Checks that memberlist allows a state transition (memberlist 6.5). Each state is paired with its
/// address. Returns the reason if the transition is invalid.
pub fn check_transition(
    me: MemberId,
    old: Option<(MemberState, AddressId)>,
    (new, address): (MemberState, AddressId),
    from: MemberId,
    reclaims: bool,
) -> Result<(), &'static str> {
    use Status::{Alive, Dead, Left, Suspect};
    let Some((old, was_at)) = old else {
        return if new.status == Alive { Ok(()) } else { Err("a new member must be alive") };
    };
    let moved = was_at != address;
    let ok = |good: bool, why| if good { Ok(()) } else { Err(why) };
    if new.member == me {
        return match (old.status, new.status) {
            (Alive, Alive) => {
                ok(new.incarnation > old.incarnation, "its own incarnation went back")
            }
            (Alive, Left) => ok(from == me, "the node was marked as left by another node"),
            _ => Err("the node marked itself dead or suspect"),
        };
    }
    match (old.status, new.status) {
        (Left, Alive) if moved => Ok(()),
        (Dead, Alive) if moved => ok(reclaims, "a dead member changed address"),
        _ if moved => Err("a live member changed address"),
        (_, Alive) => ok(new.incarnation > old.incarnation, "alive without a greater incarnation"),
        _ if new.incarnation < old.incarnation => Err("an incarnation went back"),
        (Alive, Suspect) => Ok(()),
        (Alive | Suspect, Dead) => ok(from != new.member, "a member declared itself dead"),
        (Alive | Suspect, Left) => ok(from == new.member, "another node announced the leave"),
        _ => Err("invalid transition"),
    }
}

impl Watch for HistoryChecker {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Sent { packet, .. } => {
                self.check_time(context.now);
                self.counts.sent += 1;
                // `UDPBufferSize` is 1400, which a packet may exceed by 7 (memberlist 7.5).
                if packet.len == 0 || packet.len > 1407 {
                    self.record_violation(format!("a packet of {} bytes", packet.len));
                }
            }
            watch::Event::Delivered { .. } => {
                self.check_time(context.now);
                self.counts.delivered += 1;
            }
            watch::Event::Lost { why, .. } => {
                self.check_time(context.now);
                match why {
                    None => self.counts.unheard += 1,
                    Some(DropReason::Blocked) => self.counts.blocked += 1,
                    Some(_) => self.counts.lost += 1,
                }
                self.kinds.insert(format!("packet lost: {why:?}"));
            }
            watch::Event::Process { member: name, started } => {
                self.check_time(context.now);
                self.kinds
                    .insert(format!("process {}", if started { "started" } else { "stopped" }));
                self.records.retain(|(slot, _), _| *slot != context.slot);
                self.joins.remove(&context.slot);
                if started {
                    self.member_of[context.slot.index()] = name;
                }
            }
            watch::Event::Swim(event) => self.on_swim(context, event),
            _ => {}
        }
    }
}

impl HistoryChecker {
    fn on_swim(&mut self, context: EventContext<'_>, event: &Event) {
        self.check_time(context.now);
        let me = self.member_of[context.slot.index()];
        match *event {
            Event::StateChanged { old, new, from, via, .. } => {
                let state = |id| context.interner.state(id);
                self.state_changed(context, old.map(state), state(new), (from, via));
            }
            Event::Reaped { member, old } => {
                self.records.remove(&(context.slot, member));
                self.kinds.insert("Reaped".to_owned());
                if !context.interner.state(old).status.is_dead_or_left() {
                    self.record_violation(format!(
                        "{me:?} reaps {member:?}, which is not dead or left"
                    ));
                }
            }
            Event::SuspicionExpired { member, .. } => {
                self.counts.timeouts += 1;
                if let Some((state, _)) = self.records.get(&(context.slot, member)) {
                    self.declared.insert((me, member, state.incarnation));
                }
            }
            Event::Refuted { .. } => {
                self.counts.refutations += 1;
                self.kinds.insert("Refuted".to_owned());
            }
            Event::Probing { target, .. } => {
                self.counts.probes += 1;
                if target == me {
                    self.record_violation(format!("{me:?} probes itself"));
                }
            }
            Event::Probed { end, .. } => {
                self.counts.failed += u64::from(end == wavetank_protocol::swim::ProbeEnd::Failed);
                self.kinds.insert(format!("probe {end:?}"));
            }
            Event::Joined { successes, .. } => {
                self.joins.insert(context.slot, successes);
            }
            _ => {
                let text = format!("{event:?}");
                let name = text.split(' ').next().unwrap_or_default();
                if !self.kinds.contains(name) {
                    self.kinds.insert(name.to_owned());
                }
            }
        }
    }
}

/// Compares a run's counters with the watcher's. Returns an error that describes the mismatch.
pub fn check_counters(outcome: &Outcome, seen: &ObservedCounts) -> Result<(), String> {
    for (metric, seen) in [
        ("packets.sent", seen.sent),
        ("packets.blocked", seen.blocked),
        ("packets.unheard", seen.unheard),
        ("probes.sent", seen.probes),
        ("probes.failed", seen.failed),
        ("suspicions", seen.suspicions),
        ("suspicion_timeouts", seen.timeouts),
        ("refutations", seen.refutations),
    ] {
        let counter = outcome.counters.iter().find(|c| c.metric.name == metric).map(|c| c.count);
        if counter != Some(seen) {
            return Err(format!("{metric} is {counter:?}, but the watcher counted {seen}"));
        }
    }
    Ok(())
}

/// Checks that the cluster has converged. Every running node that has not left must list each of
/// the others as alive with up-to-date information, and no other member as alive or suspect.
/// Returns an error that describes the first incorrect entry.
pub fn converged(sim: &Simulation<'_>, slots: u32) -> Result<(), String> {
    let interner: &Interner = sim.lan().interner();
    let runs = |slot: &Slot| sim.lan().node(*slot).is_some_and(|node| !node.has_left());
    let running: Vec<Slot> = (0..slots).map(Slot).filter(runs).collect();
    let mut truth: Vec<Option<MemberState>> = vec![None; interner.member_count() as usize];
    for &slot in &running {
        let member = sim.lan().host(slot).member();
        truth[member.index()] = sim.lan().member_state(slot, member);
    }
    for &observer in &running {
        for member in (0..interner.member_count()).map(MemberId) {
            let held = sim.lan().member_state(observer, member);
            let agrees = match truth[member.index()] {
                Some(own) => held == Some(own),
                None => held.is_none_or(|b| b.status.is_dead_or_left()),
            };
            if !agrees {
                let (own, name) = (truth[member.index()], interner.name(member));
                return Err(format!("slot {observer} has {held:?} for {name}, expected {own:?}"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::{
        member::{Attributes, MemberStateId},
        serf::payloads::PayloadTable,
    };

    use super::*;

    /// Returns an interner with members 0 to 3, and a function that interns states for them.
    fn world() -> (Interner, impl Fn(&mut Interner, u32, Status, u32, u32) -> MemberStateId) {
        let mut interner = Interner::new(16);
        for name in ["a", "b", "c", "d"] {
            interner.add_member(name);
        }
        let state = |interner: &mut Interner, member, status, incarnation, address| {
            let address = AddressId(address);
            let attributes = interner.intern_attributes(Attributes {
                address,
                meta: 0,
                meta_len: 0,
                protocol: 2,
            });
            interner.intern_state(MemberState {
                member: MemberId(member),
                status,
                incarnation,
                attributes,
            })
        };
        (interner, state)
    }

    fn checker() -> HistoryChecker {
        HistoryChecker { member_of: (0..4).map(MemberId).collect(), ..HistoryChecker::default() }
    }

    /// A state transition: member, old state, new state and sender.
    type Transition = (u32, (Status, u32), (Status, u32), u32);

    /// Returns the violations that a checker reports for these transitions at slot 0.
    fn violations(changes: &[Transition]) -> Vec<String> {
        let (mut interner, state) = world();
        let mut checker = checker();
        let payloads = &PayloadTable::default();
        for &(member, (old, was), (new, is), from) in changes {
            let old = state(&mut interner, member, old, was, member);
            let new = state(&mut interner, member, new, is, member);
            let (member, from) = (MemberId(member), MemberId(from));
            let context =
                EventContext { now: Time(5), slot: Slot(0), interner: &interner, payloads };
            checker.on_swim(
                context,
                &Event::StateChanged { member, old: Some(old), new, from, via: Via::Packet },
            );
        }
        checker.violations
    }

    #[test]
    fn each_invalid_transition_is_reported() {
        use Status::{Alive, Dead, Left, Suspect};
        let said = |changes: &[_], what: &str| {
            let violations = violations(changes);
            assert!(violations.iter().any(|v| v.contains(what)), "not {what}: {violations:?}");
        };
        said(&[(1, (Alive, 3), (Alive, 2), 1)], "without a greater incarnation");
        said(&[(1, (Alive, 3), (Suspect, 2), 2)], "incarnation went back");
        said(&[(1, (Dead, 3), (Suspect, 3), 2)], "invalid transition");
        said(&[(0, (Alive, 3), (Suspect, 3), 2)], "itself dead or suspect");
        said(&[(0, (Alive, 3), (Alive, 2), 0)], "own incarnation went back");
        said(&[(0, (Alive, 3), (Left, 3), 2)], "marked as left by another node");
        said(&[(1, (Suspect, 3), (Dead, 3), 2)], "without an expired timer");
        said(&[(1, (Alive, 3), (Left, 3), 1)], "never left");
        said(&[(1, (Alive, 3), (Alive, 4), 1), (1, (Alive, 3), (Suspect, 3), 2)], "but reported");
        assert_eq!(violations(&[(1, (Alive, 3), (Suspect, 3), 2)]), [""; 0]);
    }

    #[test]
    fn backward_time_self_probes_and_invalid_reaps_are_reported() {
        let (mut interner, state) = world();
        let alive = state(&mut interner, 1, Status::Alive, 1, 1);
        let payloads = &PayloadTable::default();
        let context = |now| EventContext { now, slot: Slot(0), interner: &interner, payloads };
        let mut checker = checker();
        checker
            .on_swim(context(Time(9)), &Event::Probing { target: MemberId(0), seq: 1, score: 0 });
        checker.on_swim(context(Time(8)), &Event::Reaped { member: MemberId(1), old: alive });
        let all = checker.violations.join("; ");
        for what in ["probes itself", "time went back", "not dead or left"] {
            assert!(all.contains(what), "{what}: {all}");
        }
    }

    #[test]
    fn mismatched_counters_are_detected() {
        let text = "version: 1\nname: t\nduration: 9s\ncluster: {nodes: 4}\n";
        let plan = wavetank_scenarios::load(
            wavetank_scenarios::Source::new("t", text),
            &wavetank_scenarios::Overrides::default(),
        );
        let plan = plan.expect("a scenario").plan;
        let (outcome, checker) = Simulation::run_watched(&plan, 1, HistoryChecker::new(&plan));
        assert_eq!(check_counters(&outcome, &checker.counts), Ok(()));
        let wrong = ObservedCounts { sent: checker.counts.sent + 1, ..checker.counts };
        assert!(check_counters(&outcome, &wrong).is_err());
    }
}
