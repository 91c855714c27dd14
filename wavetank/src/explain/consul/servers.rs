//! Reconstructs who led the servers, and explains why none did.

use wavetank_applications::raft::{Change, Role};
use wavetank_protocol::Nanos;
use wavetank_sim_core::{
    Slot,
    plan::{self, Action, Direction, ProgramFault},
};

use super::{
    BLOCKED_RPC, BOOTSTRAP, CRASHED_LEADER, DISK, FROZEN_LEADER, HIGHER_TERM, ISOLATED_LEADER,
    LOST_QUORUM, NEW_ADDRESSES, NO_PEERS, NO_TRANSFER, NON_VOTER, SELF_ELECTED, WIPED, is_about,
    moments, prevailing,
    requests::{Need, Requests},
};
use crate::{
    explain::{
        Problem, Step,
        evidence::{self, Blame, source, time},
        joins,
        recording::Recording,
        seen::Seen,
    },
    trace::{
        FaultEnded, FaultStarted, LeaseExpired, LineType, NewerTerm, RaftConfiguration, RaftRole,
        RaftView, Script, ScriptStep, ServerLeaving, Spaced, Stopped, VoteRefused,
    },
};

/// The servers of a recorded run.
pub(super) struct Servers<'r> {
    pub run: &'r Recording<'r>,
    pub settings: &'r plan::Servers,
    /// For each datacenter, the changes of its working leader.
    leaders: Vec<Vec<(Nanos, Option<Slot>)>>,
}

/// Returns whether a fault stops a node or its traffic, instead of slowing it down.
pub(super) fn is_total(blame: &Blame) -> bool {
    ![evidence::SLOW, evidence::LATENCY, evidence::PATH_LOSS, evidence::BANDWIDTH]
        .contains(&blame.cause)
}

impl<'r> Servers<'r> {
    pub fn new(run: &'r Recording<'r>) -> Option<Self> {
        let mut all = Self { run, settings: run.plan.cluster.servers.as_ref()?, leaders: vec![] };
        let changes = [RaftView::TAG, Stopped::TAG, FaultStarted::TAG, FaultEnded::TAG].into_iter();
        let changes = changes.flat_map(|tag| run.tagged(tag, None, 0..=run.end));
        let changes = changes.filter(|l| all.settings.slots.contains(l.slot));
        let contacts = run.lines::<LeaseExpired>(0..=run.end).map(|l| l.contact_ns);
        let mut times: Vec<Nanos> = changes.map(|l| l.time).chain(contacts).chain([0]).collect();
        times.sort_unstable();
        times.dedup();
        for home in (0..).take(run.plan.cluster.datacenters.len().max(1)) {
            let leader = |&at: &Nanos| {
                let views = all.of(home).filter_map(|slot| all.leads(slot, at));
                (at, views.max_by_key(|view| view.time).map(|view| view.slot))
            };
            let mut leaders: Vec<_> = times.iter().map(leader).collect();
            leaders.dedup_by_key(|change| change.1);
            all.leaders.push(leaders);
        }
        Some(all)
    }

    /// Returns the index of a node's datacenter.
    pub fn home(&self, slot: Slot) -> u16 {
        self.run.plan.cluster.datacenter(slot)
    }

    /// Returns the servers of a datacenter.
    pub fn of(&self, home: u16) -> impl Iterator<Item = Slot> {
        self.settings.slots.iter().filter(move |slot| self.home(*slot) == home)
    }

    /// Returns a server's latest `raft view` line.
    pub fn view(&self, slot: Slot, at: Nanos) -> Option<Seen<'r, RaftView>> {
        self.run.at::<RaftView>(slot, 0..=at).next_back()
    }

    /// Returns the slots of a list of nodes.
    pub fn listed(&self, names: &Spaced) -> Vec<Slot> {
        names.0.iter().filter_map(|name| self.run.slot(name)).collect()
    }

    /// Returns why a node is stopped or frozen.
    pub fn down(&self, slot: Slot, at: Nanos) -> Option<Blame> {
        self.run.node_fault(slot, at..=at + 1).filter(is_total)
    }

    /// Returns a server's view if it leads, runs and has contact with a quorum.
    fn leads(&self, slot: Slot, at: Nanos) -> Option<Seen<'r, RaftView>> {
        let view = self.view(slot, at).filter(|view| view.leader == view.node())?;
        let mut expiries = self.run.at::<LeaseExpired>(slot, at..=self.run.end);
        let is_isolated = expiries.next().is_some_and(|line| line.contact_ns <= at);
        (!is_isolated && self.down(slot, at).is_none()).then_some(view)
    }

    /// Returns a datacenter's working leader.
    pub fn leader(&self, home: u16, at: Nanos) -> Option<Slot> {
        self.leaders[usize::from(home)].iter().rfind(|change| change.0 <= at)?.1
    }

    /// Returns the `script` line of a program fault that is active on a node.
    fn fault(
        &self,
        slot: Slot,
        at: Nanos,
        is_meant: impl Fn(ProgramFault) -> bool,
    ) -> Option<Seen<'r, Script>> {
        let name = self.run.plan.cluster.name(slot);
        self.run.lines::<Script>(0..=at).rfind(|line| {
            let is_active = self.run.entry(line.id()).is_some_and(|entry| {
                matches!(entry.action, Action::Program { fault, .. } if is_meant(fault))
                    && entry.duration.is_none_or(|length| at < line.time + length)
            });
            is_active && line.what != ScriptStep::Ends && line.acts_on(&name)
        })
    }

    /// Returns the fault of a server's disk, if writes take at least `limit`.
    pub fn disk(&self, slot: Slot, at: Nanos, limit: Nanos) -> Option<Blame> {
        let is_slow =
            |fault| matches!(fault, ProgramFault::Disk(t) if t.is_none_or(|t| t >= limit));
        let script = self.fault(slot, at, is_slow)?;
        let verb = match self.run.entry(script.id())?.action {
            Action::Program { fault: ProgramFault::Disk(None), .. } => "froze",
            _ => "slowed down",
        };
        let sentence = format!("`{}` {verb} the disk of {}", script.id(), self.run.name(slot, at));
        Some(Blame::new(DISK, sentence).by(Some(script)))
    }

    /// Returns the network fault that harms the calls from one node to another.
    pub fn path(&self, from: Slot, to: Slot, at: Nanos) -> Option<Blame> {
        if from == to {
            return None;
        }
        let port =
            |slot, open| self.fault(slot, at, |f| matches!(f, ProgramFault::Port(d) if d != open));
        if let Some(script) = port(to, Direction::From).or_else(|| port(from, Direction::To)) {
            let [from, to] = [from, to].map(|slot| self.run.name(slot, at));
            let sentence = format!("`{}` blocked RPCs from {from} to {to}", script.id());
            return Some(Blame::new(BLOCKED_RPC, sentence).by(Some(script)));
        }
        self.run.path_fault(from, to, at).filter(|blame| {
            let entry = blame.event.as_ref().and_then(|id| self.run.entry(id));
            !entry.is_some_and(|e| matches!(e.action, Action::Block { gossip_only: true, .. }))
        })
    }

    /// Returns the fault of the callee or of the path that harms a call.
    pub fn call(&self, from: Slot, to: Slot, at: Nanos) -> Option<Blame> {
        let faults = [self.run.node_fault(to, at..=at + 1), self.path(from, to, at)];
        faults.into_iter().flatten().min_by_key(|blame| !is_total(blame))
    }

    /// Returns why a server cannot get the vote of a voter in its view.
    fn vote(&self, view: Seen<'_, RaftView>, voter: Slot, at: Nanos) -> Option<Blame> {
        let address = || {
            self.listed(&view.outdated).contains(&voter).then_some(())?;
            let moves = |action: &Action| action.restart().is_some_and(|r| r.1.new_address);
            let (script, name) = (self.run.script_on(voter, at, moves), self.run.name(voter, at));
            let sentence = format!("{} gave {name} a new address", source(script, "A restart"));
            let step = view.step(format!("Still dials the old address of {name}"));
            Some(Blame::new(NEW_ADDRESSES, sentence).by(script).with(step))
        };
        let call = self.call(view.slot, voter, at).filter(is_total);
        call.or_else(address)
            .or_else(|| self.disk(voter, at, self.settings.config.raft.election_timeout))
    }

    /// Returns why no server could win an election at a time, or `None` if one could.
    fn no_quorum(&self, home: u16, at: Nanos) -> Option<Blame> {
        let run = self.run;
        let running = self.of(home).filter(|slot| self.down(*slot, at).is_none());
        let views: Vec<_> = running.filter_map(|slot| self.view(slot, at)).collect();
        let last_change =
            |slot| run.lines::<RaftConfiguration>(0..=at).rfind(|l| is_about(run, &l.about, slot));
        let ballots = views.iter().filter_map(|view| {
            let voters = self.listed(&view.voters);
            // A server that was removed while it was down still lists itself as a voter.
            let change = last_change(view.slot).filter(|line| line.slot != view.slot);
            let is_removed = change.is_some_and(|line| matches!(line.command, Change::Remove(_)));
            let is_unknown = |other: &Seen<'_, RaftView>| {
                !other.voters.0.is_empty() && !self.listed(&other.voters).contains(&view.slot)
            };
            (voters.contains(&view.slot) && !(is_removed && views.iter().any(is_unknown)))
                .then_some(())?;
            let missing: Vec<Blame> =
                voters.iter().filter_map(|v| self.vote(*view, *v, at)).collect();
            Some((*view, voters, missing))
        });
        let lack = |(_, voters, missing): &(_, Vec<Slot>, Vec<Blame>)| {
            (voters.len() / 2 + 1).saturating_sub(voters.len() - missing.len())
        };
        let Some(best) = ballots.min_by_key(lack) else { return self.no_voter(home, &views, at) };
        if lack(&best) == 0 {
            let (view, voters, _) = best;
            let expect = self.settings.bootstrap_expect.unwrap_or(self.of(home).count() as u32);
            (voters.len() == 1 && expect != 1 && self.settings.config.raft.needs_peers)
                .then_some(())?;
            let sentence =
                format!("{} was the only voter, and needs a peer to campaign", view.node());
            let left = self.of(home).filter_map(|slot| self.leaving(slot, 0, view.time));
            let last = left.max_by_key(|blame| blame.steps.last().map(|step| step.time_ns));
            let blame = Blame::after(last, NO_PEERS, sentence);
            return Some(blame.with(view.step("Has no other Raft peers")));
        }
        // The latest fault is the one that broke the quorum.
        let (view, voters, mut missing) = best;
        let count = format!("{} of {} voters", voters.len() - missing.len(), voters.len());
        missing.sort_by_key(|blame| blame.steps.iter().map(|step| step.time_ns).max());
        let last = missing.pop()?;
        let blame =
            last.and(missing.into_iter().flat_map(|other| other.steps.into_iter().take(1)).take(2));
        let summary = format!("{} could reach only {count}", view.node());
        if [NEW_ADDRESSES, DISK, BLOCKED_RPC].contains(&blame.cause) {
            return Some(blame.so(summary));
        }
        let is_spare =
            |other: &Slot| !voters.contains(other) && self.call(view.slot, *other, at).is_none();
        let Some(spare) = views.iter().map(|view| view.slot).find(is_spare) else {
            return Some(blame.leads_to(LOST_QUORUM, summary));
        };
        let name = run.name(spare, at);
        let step = last_change(spare).map(|line| match line.command {
            Change::Remove(_) => line.step(format!("Removes {name} from the Raft configuration")),
            _ => line.step(format!("Adds {name} as a non-voter")),
        });
        Some(blame.leads_to(NON_VOTER, format!("{summary}, and {name} had no vote")).and(step))
    }

    /// Returns why none of the running servers is a voter.
    fn no_voter(&self, home: u16, views: &[Seen<'_, RaftView>], at: Nanos) -> Option<Blame> {
        let run = self.run;
        let wipes = |action: &Action| action.restart().is_some_and(|restart| restart.1.wipe_data);
        let empty = views.iter().filter(|view| view.voters.0.is_empty());
        let mut wiped = empty.clone().filter_map(|v| Some((v, run.script_on(v.slot, at, wipes)?)));
        if let Some((view, script)) = wiped.next() {
            let sentence = format!(
                "`{}` wiped the data of {}, and no running server was a voter",
                script.id(),
                view.node()
            );
            return Some(
                Blame::new(WIPED, sentence).by(Some(script)).with(view.step("Knows no voters")),
            );
        }
        let left = empty.clone().filter_map(|view| Some((view, self.leaving(view.slot, 0, at)?)));
        let last = left.max_by_key(|(_, blame)| blame.steps.last().map(|step| step.time_ns));
        if let Some((_, blame)) = last.filter(|_| self.settings.config.raft.needs_peers) {
            let sentence =
                "Each server cleared its peer list when it left, and never campaigns without peers";
            let steps = empty.take(3).map(|view| view.step("Has no Raft peers"));
            return Some(blame.leads_to(NO_PEERS, sentence).and(steps));
        }
        if self.leaders[usize::from(home)].iter().any(|change| change.0 <= at && change.1.is_some())
        {
            let faults = self.of(home).filter_map(|slot| self.down(slot, at));
            let last =
                faults.max_by_key(|blame| blame.steps.iter().map(|step| step.time_ns).max())?;
            let runs = self.of(home).any(|slot| self.down(slot, at).is_none());
            let sentence =
                if runs { "No running server was a voter" } else { "No server was available" };
            return Some(last.leads_to(LOST_QUORUM, sentence));
        }
        let mut alone = empty.clone().filter_map(|view| joins::alone(run, view.slot, at));
        if let Some(blame) = alone.find(|blame| blame.cause == joins::NO_DISCOVERY) {
            return Some(blame.so("No server found `bootstrap_expect` servers in gossip"));
        }
        let sentence = match (self.settings.bootstrap_expect, views.len()) {
            (Some(expect), running) if running < expect as usize => {
                format!("`bootstrap_expect` is {expect}, but only {running} of the servers ran")
            }
            _ => "No server had found `bootstrap_expect` servers in gossip".to_owned(),
        };
        let steps = empty.take(3).map(|view| view.step("Starts without any Raft peers"));
        Some(Blame::new(BOOTSTRAP, sentence).and(steps))
    }

    /// Returns why a leader stopped working at a time.
    fn deposed(&self, old: Slot, at: Nanos, until: Nanos) -> Option<Blame> {
        let (run, raft) = (self.run, self.settings.config.raft);
        let (name, before) = (run.name(old, at), at.saturating_sub(1));
        let born = run.born(old, before).unwrap_or(0);
        if let Some(leaving) = self.leaving(old, born, at) {
            return Some(leaving.leads_to(
                NO_TRANSFER,
                "This server was the leader and did not transfer leadership",
            ));
        }
        let stopped = run.at::<Stopped>(old, at..=at).next().map(|line| run.stop(line));
        if let Some(fault) = stopped.or_else(|| self.down(old, at)) {
            let cause =
                if fault.cause == evidence::FROZEN { FROZEN_LEADER } else { CRASHED_LEADER };
            let timeout = time(raft.heartbeat_timeout);
            return Some(fault.leads_to(cause, format!(
                "This server was the leader, and `raft_multiplier` makes followers wait at least {timeout}"
            )));
        }
        let mut expiries = run.at::<LeaseExpired>(old, at..=until);
        if let Some(expired) = expiries.find(|line| line.contact_ns <= at) {
            let late = expired.time.saturating_sub(1);
            let voters = self.listed(&self.view(old, late)?.voters);
            let faults = voters.into_iter().filter(|voter| *voter != old).filter_map(|voter| {
                // A voter that was already missing did not break the quorum.
                let before = self.call(old, voter, at.saturating_sub(raft.leader_lease_timeout));
                Some((before.is_some_and(|fault| is_total(&fault)), self.call(old, voter, late)?))
            });
            let fault = faults.min_by_key(|(is_old, fault)| (!is_total(fault), *is_old));
            let fault = fault.map(|found| found.1).or_else(|| run.node_fault(old, at..=late))?;
            let cause = match fault.cause {
                cause if cause == BLOCKED_RPC => cause,
                cause if [evidence::STOPPED, evidence::FROZEN].contains(&cause) => LOST_QUORUM,
                _ => ISOLATED_LEADER,
            };
            let step = expired.step("Steps down: no contact with a quorum");
            return Some(
                fault.leads_to(cause, format!("The leader {name} lost its quorum")).with(step),
            );
        }
        // Otherwise, the leader met a higher term, in a response or in a request.
        let newer = run.at::<NewerTerm>(old, at..=at).next();
        let is_rival = |line: &Seen<'_, RaftRole>| match newer {
            Some(newer) => is_about(run, &newer.about, line.slot),
            None => line.slot != old && self.home(line.slot) == self.home(old),
        };
        let rival =
            run.lines::<RaftRole>(0..=at).rfind(|l| is_rival(l) && l.role == Role::Candidate)?;
        let slot = rival.slot;
        let followed = run.at::<RaftView>(slot, 0..=rival.time).rfind(|v| !v.leader.is_empty());
        let mut campaigns = run.at::<RaftRole>(slot, followed.map_or(0, |view| view.time)..=at);
        let first = campaigns.find(|line| line.role == Role::Candidate).unwrap_or(rival);
        let silence = first.time.saturating_sub(raft.heartbeat_timeout);
        let leave = self.leaving(slot, run.born(slot, first.time).unwrap_or(0), first.time);
        let fault = leave
            .map(|leave| leave.so("Raft kept running during the leave"))
            .or_else(|| prevailing(silence, first.time, |at| self.call(old, slot, at)));
        let (node, term) = (rival.node(), rival.term);
        let sentence =
            format!("{node} campaigned up to term {term}, and then deposed the leader {name}");
        let stepped_down =
            newer.map(Seen::any).or_else(|| run.tagged(RaftRole::TAG, Some(old), at..=at).next());
        let blame = Blame::after(fault, HIGHER_TERM, sentence);
        let campaigns = [first, rival].map(|l| l.step(format!("Campaigns in term {}", l.term)));
        Some(
            blame
                .and(campaigns)
                .and(stepped_down.map(|line| line.step("Steps down: meets a higher term"))),
        )
    }

    /// Blames the event that made a server begin to leave in a period.
    pub fn leaving(&self, slot: Slot, from: Nanos, until: Nanos) -> Option<Blame> {
        let line = self.run.at::<ServerLeaving>(slot, from..=until).next_back()?;
        let leaves =
            |action: &Action| action.starts_processes() || matches!(action, Action::Leave { .. });
        let script = self.run.script_on(slot, line.time, leaves);
        let sentence = format!("{} made {} leave", source(script, "A shutdown"), line.node());
        Some(Blame::new(evidence::STOPPED, sentence).by(script).with(line.step("Begins to leave")))
    }

    /// Explains the period without a leader that includes a time, if there is one.
    pub fn leaderless(&self, home: u16, at: Nanos) -> Option<Blame> {
        let (run, changes) = (self.run, &self.leaders[usize::from(home)]);
        let index = changes.iter().rposition(|change| change.0 <= at)?;
        let (from, None) = changes[index] else { return None };
        let until = changes.get(index + 1).map_or(run.end, |change| change.0);
        // Once a quorum is back, the election is still a consequence of its loss.
        let blocked = moments(from, until).filter(|at| self.no_quorum(home, *at).is_some()).count();
        let quorum = || prevailing(from, until, |at| self.no_quorum(home, at));
        let trigger = || match index.checked_sub(1) {
            Some(previous) => self.deposed(changes[previous].1?, from, until),
            None => Some(Blame::new(BOOTSTRAP, "The new cluster waited for its first election")),
        };
        let is_blocked = 3 * blocked as u64 > super::MOMENTS;
        // If no leader ever returns, the cause is what still prevents an election at the end.
        let lasting = (until == run.plan.duration).then(|| self.no_quorum(home, until - 1));
        let blame = lasting
            .flatten()
            .or_else(|| if is_blocked { quorum() } else { trigger().or_else(quorum) });
        let is_local = |slot| self.home(slot) == home;
        let roles = |role| {
            run.lines::<RaftRole>(from..=until).filter(move |l| is_local(l.slot) && l.role == role)
        };
        let steps = [
            roles(Role::Candidate).next().map(|l| l.step(format!("Campaigns in term {}", l.term))),
            run.lines::<VoteRefused>(from..=until).find(|l| is_local(l.slot)).map(|line| {
                line.step(format!("Refuses to vote for {}: it still has a leader", line.about))
            }),
            roles(Role::Leader)
                .next_back()
                .map(|l| l.step(format!("Becomes leader in term {}", l.term))),
        ];
        Some(blame.unwrap_or_else(Blame::unknown).and(steps.into_iter().flatten()))
    }
}

/// Explains a period without a leader.
pub(super) fn election(all: &Servers<'_>, problem: &Problem, _: &mut Vec<Step>) -> Option<Blame> {
    let last = problem.until_ns.unwrap_or(all.run.end).saturating_sub(1);
    let distance = |home: &u16| {
        let change = all.leaders[usize::from(*home)].iter().rfind(|change| change.0 <= last);
        change.filter(|c| c.1.is_none()).map_or(Nanos::MAX, |c| c.0.abs_diff(problem.from_ns))
    };
    let homes = (0..).take(all.leaders.len());
    // A server can stay the leader although it cannot commit.
    let stalled =
        |home| Requests::new(all, all.leader(home, last)?, Need::Commit, true).commit(last);
    all.leaderless(homes.clone().min_by_key(distance)?, last)
        .or_else(|| homes.clone().find_map(stalled))
}

/// Explains why a voter could not take part in Raft.
pub(super) fn voter_outage(
    all: &Servers<'_>,
    problem: &Problem,
    _: &mut Vec<Step>,
) -> Option<Blame> {
    let voter = all.run.slot(&problem.subject)?;
    prevailing(problem.from_ns, problem.until_ns.unwrap_or(all.run.end), |at| {
        let path = || all.path(all.leader(all.home(voter), at)?, voter, at).filter(is_total);
        let disk = || all.disk(voter, at, all.settings.config.raft.election_timeout);
        all.down(voter, at).or_else(path).or_else(disk)
    })
}

/// Explains why a datacenter has several leaders.
pub(super) fn split_brain(all: &Servers<'_>, _: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let elected = all.run.lines::<RaftRole>(0..=all.run.end).filter(|l| l.role == Role::Leader);
    steps.extend(elected.map(|line| line.step(format!("Becomes leader in term {}", line.term))));
    let sentence = "With `bootstrap_expect: 1` on several servers, each one elected itself";
    (all.settings.bootstrap_expect == Some(1)).then(|| Blame::new(SELF_ELECTED, sentence))
}
