//! Follows an agent's request from hop to hop, to find what it failed on or waited for.

use std::{cell::RefCell, collections::BTreeMap};

use wavetank_applications::consul::{Error, WRITE_INTERVAL};
use wavetank_protocol::Nanos;
use wavetank_sim_core::{
    Slot,
    plan::{Action, CrashKind},
};

use super::{
    BLOCKED_RPC, GOSSIP_FAILED_LEADER, HANGING_RPC, ISOLATED_CLIENT, NO_SERVERS, declared_dead,
    is_about, prevailing,
    servers::{Servers, is_total},
};
use crate::{
    explain::{
        Problem, Step,
        evidence::{self, Blame, time},
        seen::Seen,
    },
    trace::{
        Body, Caller, ClientDown, DnsFailed, KeepAliveFailed, LeaderStatus, LineType, RaftView,
        RpcRoute, Started, Stopped, SyncFailed, WriteFailed, WriteStarted, WriteSucceeded,
    },
};

/// The interval of keep-alives plus their timeout.
const LONGEST_HANG: Nanos = 40 * wavetank_protocol::time::SECOND;

/// What a request needs from the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    AnyServer,
    Leader,
    Commit,
}

/// The requests of one agent.
pub(super) struct Requests<'s> {
    all: &'s Servers<'s>,
    origin: Slot,
    need: Need,
    /// The `role` of its `rpc route` lines.
    role: Caller,
    /// The datacenter that the requests are for.
    target: u16,
    /// Why leaders failed in gossip, by the time of the `raft view` line. Each takes a replay.
    failures: RefCell<BTreeMap<Nanos, Option<Blame>>>,
}

impl<'s> Requests<'s> {
    pub fn new(all: &'s Servers<'s>, origin: Slot, need: Need, is_probe: bool) -> Self {
        let role = if is_probe { Caller::Probe } else { Caller::Agent };
        Self { all, origin, need, role, target: all.home(origin), failures: RefCell::default() }
    }

    /// Returns the server that handles the requests first, which may be the agent itself.
    pub fn server(&self, at: Nanos) -> Option<Slot> {
        let (run, origin) = (self.all.run, self.origin);
        if self.all.settings.slots.contains(origin) {
            return Some(origin);
        }
        let route = run.at::<RpcRoute>(origin, 0..=at).rfind(|l| l.role == self.role);
        run.slot(&route?.about)
    }

    /// Returns what was in the way for most of a period.
    pub fn during(&self, from: Nanos, until: Nanos) -> Option<Blame> {
        prevailing(from, until, |at| self.obstacle(at))
    }

    /// Returns what keeps a request from succeeding at a time. Faults that only slow it down come last.
    pub fn obstacle(&self, at: Nanos) -> Option<Blame> {
        let (all, origin) = (self.all, self.origin);
        let needs_leader = self.need > Need::AnyServer;
        let mut faults = vec![all.run.node_fault(origin, at..=at + 1), self.isolation(at)];
        faults.push(needs_leader.then(|| all.leaderless(self.target, at)).flatten());
        faults.push(self.no_servers(at));
        if !faults.iter().flatten().any(is_total)
            && let Some(mut server) = self.server(at)
        {
            faults.push(self.hop(origin, server, at));
            let mut remote = all.run.at::<RpcRoute>(server, 0..=at).rev();
            let is_remote = |slot: &Slot| all.home(*slot) == self.target;
            if all.home(server) != self.target
                && let Some(next) = remote.find_map(|l| all.run.slot(&l.about).filter(is_remote))
            {
                faults.push(self.hop(std::mem::replace(&mut server, next), next, at));
            }
            if needs_leader && !faults.iter().flatten().any(is_total) {
                faults.extend([self.forwarding(server, at), self.commit(at)]);
            }
            faults.push((server != origin).then(|| self.hanging(origin, at)).flatten());
        }
        faults.into_iter().flatten().min_by_key(|blame| !is_total(blame))
    }

    /// Returns the fault that separates a client from all running servers.
    fn isolation(&self, at: Nanos) -> Option<Blame> {
        let (all, origin) = (self.all, self.origin);
        let servers = all
            .of(all.home(origin))
            .filter(|s| all.view(*s, at).is_some() && all.down(*s, at).is_none());
        let faults: Option<Vec<Blame>> =
            servers.map(|s| all.path(origin, s, at).filter(is_total)).collect();
        let fault = faults?.pop()?;
        let cause = if fault.cause == BLOCKED_RPC { BLOCKED_RPC } else { ISOLATED_CLIENT };
        Some(
            fault.leads_to(
                cause,
                format!("{} could not reach any server", all.run.name(origin, at)),
            ),
        )
    }

    /// Returns why a client knows no server, if one of its requests says so around a time.
    fn no_servers(&self, at: Nanos) -> Option<Blame> {
        let (all, run, origin) = (self.all, self.all.run, self.origin);
        let around = at.saturating_sub(WRITE_INTERVAL)..=at + WRITE_INTERVAL;
        let failures = [WriteFailed::TAG, DnsFailed::TAG, SyncFailed::TAG].into_iter();
        let mut failures = failures.flat_map(|tag| run.tagged(tag, Some(origin), around.clone()));
        let failed = failures.find(|line| match line.fields {
            Body::WriteFailed(WriteFailed { error, .. })
            | Body::DnsFailed(DnsFailed { error, .. })
            | Body::SyncFailed(SyncFailed { error, .. }) => *error == Error::NoServers,
            _ => false,
        })?;
        let fault = |server| {
            let stopped = run.at::<Stopped>(server, 0..=at).next_back();
            run.path_fault(origin, server, at).or_else(|| Some(run.stop(stopped?)))
        };
        let faults: Option<Vec<Blame>> = all.of(all.home(origin)).map(fault).collect();
        let sentence = format!("{} knew no live server from gossip", failed.node());
        let blame = Blame::after(faults.and_then(|mut faults| faults.pop()), NO_SERVERS, sentence);
        Some(blame.with(failed.step(format!("Request fails: {}", Error::NoServers.text()))))
    }

    /// Blames the restart that gave a server a new address after a caller had picked it.
    fn moved(&self, route: Seen<'_, RpcRoute>, to: Slot, at: Nanos) -> Option<Blame> {
        let moves = |action: &Action| action.restart().is_some_and(|restart| restart.1.new_address);
        self.all.run.at::<Started>(to, route.time + 1..=at).next()?;
        let script = self.all.run.script_on(to, at, moves).filter(|line| line.time > route.time)?;
        let sentence = format!("`{}` gave {} a new address", script.id(), route.about);
        Some(Blame::new(evidence::OLD_ADDRESS, sentence).by(Some(script)))
    }

    /// Returns what harms a call. A stopped process refuses it, but a silent host makes it hang.
    fn hop(&self, from: Slot, to: Slot, at: Nanos) -> Option<Blame> {
        let run = self.all.run;
        let (caller, callee) = (run.name(from, at), run.name(to, at));
        let route = run.at::<RpcRoute>(from, 0..=at).rfind(|line| is_about(run, &line.about, to));
        let fault = self.all.call(from, to, at).or_else(|| self.moved(route?, to, at));
        let fault = fault
            .filter(|_| from != to)?
            .and(route.map(|line| line.step(format!("Sends its requests to {callee}"))));
        let gave_up =
            run.at::<KeepAliveFailed>(from, at..=run.end).find(|l| is_about(run, &l.about, to));
        let action = fault.event.as_ref().and_then(|id| run.entry(id)).map(|entry| &entry.action);
        let is_silent = fault.cause != evidence::STOPPED
            || gave_up.is_some()
            || matches!(action, Some(Action::Crash { kind: CrashKind::Host, .. }));
        if !is_total(&fault) || !is_silent {
            return Some(fault.so(format!("{caller} sent its requests to {callee}")));
        }
        let cause = if fault.cause == BLOCKED_RPC { BLOCKED_RPC } else { HANGING_RPC };
        let led = run.at::<RaftView>(to, 0..=at).next_back().is_some_and(|v| v.leader == v.node());
        let role = if led { "the old leader " } else { "" };
        let sentence =
            format!("A call from {caller} to {role}{callee} hung, which only a keep-alive detects");
        let step =
            gave_up.map(|line| line.step(format!("Gives up on {callee}: the keep-alive failed")));
        Some(fault.leads_to(cause, sentence).and(step))
    }

    /// Returns why a server cannot pass a request on to the leader.
    fn forwarding(&self, server: Slot, at: Nanos) -> Option<Blame> {
        let (all, run) = (self.all, self.all.run);
        let (view, leader) = (all.view(server, at)?, all.leader(self.target, at)?);
        let born = run.born(server, at).unwrap_or(0);
        if let Some(leaving) = all.leaving(server, born, at) {
            return Some(leaving.so("A leaving server refuses requests"));
        }
        let Some(known) = run.slot(&view.leader) else {
            let fault = all.path(leader, server, at)?.with(view.step("Knows no leader"));
            return Some(
                fault.so(format!("{} took the requests, but knew no leader", view.node())),
            );
        };
        if self.origin == leader {
            return None;
        }
        // A call to a former leader can still be hanging, but only until its keep-alive fails.
        let former = || {
            let route = run.at::<RpcRoute>(server, 0..=at).next_back()?;
            let called = run.slot(&route.about).filter(|s| all.home(*s) == self.target)?;
            let was_silent = all.call(server, called, at.saturating_sub(LONGEST_HANG)).is_some();
            self.hop(server, called, at).filter(|hop| hop.cause == HANGING_RPC && !was_silent)
        };
        let hop = self.hop(server, known, at).or_else(former).or_else(|| self.hanging(server, at));
        if view.status != LeaderStatus::Failed || hop.as_ref().is_some_and(is_total) {
            return hop;
        }
        let name = &view.leader;
        let sentence =
            format!("{name} was the leader, but {} had marked it as failed", view.node());
        let mut failures = self.failures.borrow_mut();
        let why = failures.entry(view.time).or_insert_with(|| declared_dead(run, name, server, at));
        let blame = Blame::after(why.clone(), GOSSIP_FAILED_LEADER, sentence);
        Some(blame.with(view.step(format!("Stops forwarding requests to {name}"))))
    }

    /// Returns the fault behind calls that an agent gives up later, and that began before a time.
    fn hanging(&self, server: Slot, at: Nanos) -> Option<Blame> {
        let run = self.all.run;
        let silent = run.slot(&run.at::<KeepAliveFailed>(server, at..=run.end).next()?.about)?;
        run.at::<RpcRoute>(server, 0..=at).find(|line| is_about(run, &line.about, silent))?;
        self.hop(server, silent, at)
    }

    /// Returns the fault of the leader's disk, or of so many voters that the rest are no quorum.
    pub fn commit(&self, at: Nanos) -> Option<Blame> {
        let all = self.all;
        let leader = all.leader(self.target, at).filter(|_| self.need == Need::Commit)?;
        let disk = |slot| all.disk(slot, at, WRITE_INTERVAL / 10);
        if let Some(fault) = disk(leader) {
            return Some(
                fault.so("This server stayed the leader, because heartbeats bypass the disk"),
            );
        }
        let voters = all.listed(&all.view(leader, at)?.voters);
        let fault = |voter: &Slot| disk(*voter).or_else(|| all.call(leader, *voter, at));
        let faults: Vec<Blame> = voters.iter().filter_map(fault).collect();
        (2 * faults.len() >= voters.len()).then_some(())?;
        let last = faults
            .into_iter()
            .max_by_key(|fault| (fault.cause == super::DISK, !is_total(fault)))?;
        Some(last.so("The leader needed this voter to commit writes"))
    }
}

/// Explains the longest period in which a client could not write.
pub(super) fn write_outage(
    all: &Servers<'_>,
    problem: &Problem,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (run, from) = (all.run, problem.from_ns);
    let until = problem.until_ns.unwrap_or(run.end);
    let writer = run.slot(&problem.subject)?;
    steps.extend(run.at::<WriteStarted>(writer, from..=from).map(|l| l.step("Starts a write")));
    let mut failures: Vec<_> = run.at::<WriteFailed>(writer, from..=until).collect();
    failures.dedup_by(|a, b| a.error == b.error);
    steps.extend(
        failures.iter().take(2).map(|l| l.step(format!("Write fails: {}", l.error.text()))),
    );
    steps.extend(run.at::<WriteSucceeded>(writer, until..=until).map(|l| l.step("Write succeeds")));
    let mut writes = Requests::new(all, writer, Need::Commit, true);
    writes.target = all.settings.write_to.unwrap_or(writes.target);
    // A refused write fails at once, and the writer then waits for its next turn.
    let is_brief = until - from <= 2 * WRITE_INTERVAL;
    let fault = writes.during(from, until).or_else(|| writes.obstacle(from).filter(|_| is_brief));
    // A client that does not write has no requests to follow.
    fault.or_else(|| prevailing(from, until, |at| writes.commit(at)))
}

/// Explains why Nomad marked a running client as down.
pub(super) fn client_down(
    all: &Servers<'_>,
    problem: &Problem,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (run, name, at) = (all.run, &problem.subject, problem.from_ns);
    steps.extend(
        run.about::<ClientDown>(name, at..=at).map(|l| l.step(format!("Marks {name} as down"))),
    );
    let grace = all.settings.config.heartbeat_grace;
    let heartbeats = Requests::new(all, run.slot(name)?, Need::Leader, false);
    let fault = heartbeats.during(at.saturating_sub(grace), at)?;
    Some(fault.so(format!("Its heartbeat missed the `heartbeat_grace` of {}", time(grace))))
}
