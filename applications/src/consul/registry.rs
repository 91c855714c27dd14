//! A server's catalog, and the leader's duties for it: `serfHealth` and the timers of sessions
//! (`leader.go: reconcileMember`, `session_ttl.go`).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use wavetank_protocol::{NEVER, Time, member::MemberId, serf::Status};

use super::{
    Agent, Catalog, Command, Definitions, Error, Event, Session, Start, leader::RECONCILE_INTERVAL,
    server::RaftIo,
};
use crate::{
    program::Context,
    raft::{Data, Index, Raft, Role},
};

/// The state that the catalog has only on the leader.
#[derive(Debug, Default)]
struct Duties {
    /// The next comparison of all members with the catalog, or `None` before the first one.
    reconcile_at: Option<Time>,
    /// The members whose status has changed since they were last compared.
    changed: BTreeSet<MemberId>,
    /// When each session with a TTL expires.
    timers: BTreeMap<Session, Time>,
    /// When the entries were proposed that have yet to be applied.
    proposed: BTreeMap<Index, Time>,
}

/// One server's catalog.
#[derive(Debug)]
pub(super) struct Registry {
    pub catalog: Catalog,
    pub applied: Index,
    definitions: Arc<Definitions>,
    /// The catalog before a converged start.
    genesis: Arc<Catalog>,
    /// The status of all members of the LAN pool.
    members: BTreeMap<MemberId, Status>,
    duties: Option<Duties>,
    /// The index up to which the log on disk may already have been applied by an earlier process.
    inherited: Index,
}

impl Registry {
    /// Creates the catalog and restores it from the latest snapshot.
    pub fn new(cx: &mut impl Context<Agent>, start: &Start, raft: &Raft) -> Self {
        let known = start.genesis.nodes.keys().filter(|_| start.converged.is_some());
        let mut registry = Self {
            catalog: Catalog::new(&start.definitions),
            applied: 0,
            definitions: Arc::clone(&start.definitions),
            genesis: Arc::clone(&start.genesis),
            members: known.map(|name| (*name, Status::Alive)).collect(),
            duties: None,
            inherited: raft.storage().last_index(),
        };
        while registry.applied < raft.storage().snapshot {
            _ = registry.apply_next(cx, raft);
        }
        registry.catalog.delays.fill(Time::ZERO);
        registry
    }

    pub fn next_wake(&self) -> Time {
        let Some(duties) = &self.duties else { return NEVER };
        duties.timers.values().copied().fold(duties.reconcile_at.unwrap_or(NEVER), Time::min)
    }

    /// Starts or ends the leader's duties.
    pub fn entered(&mut self, role: Role) {
        self.duties = (role == Role::Leader && !self.definitions.is_empty()).then(Duties::default);
    }

    /// Returns whether this server leads and has applied all entries of earlier terms.
    pub fn is_established(&self) -> bool {
        self.duties.as_ref().is_some_and(|duties| duties.reconcile_at.is_some())
    }

    pub fn member_changed(&mut self, cx: &mut impl Context<Agent>, name: MemberId, status: Status) {
        if self.definitions.is_empty() {
            return;
        }
        self.members.insert(name, status);
        cx.emit(Event::MemberChanged(name, status));
        if let Some(duties) = &mut self.duties {
            duties.changed.insert(name);
        }
    }

    /// Appends a command to the leader's log.
    pub fn propose(
        &mut self,
        raft: &mut Raft,
        io: &mut RaftIo<'_, impl Context<Agent>>,
        command: Command,
    ) -> Option<Index> {
        let index = raft.propose(io, command.encode())?;
        // Another leader may have truncated the log that this process inherited.
        self.inherited = self.inherited.min(index - 1);
        if let Some(duties) = &mut self.duties {
            duties.proposed.insert(index, io.cx.now());
        }
        Some(index)
    }

    /// Applies the next committed entry and returns its result. The leader reports its effects.
    pub fn apply_next(&mut self, cx: &mut impl Context<Agent>, raft: &Raft) -> Result<bool, Error> {
        self.applied += 1;
        let Some(Data::Command(word)) = raft.storage().entry(self.applied).map(|entry| &entry.data)
        else {
            return Ok(true);
        };
        let (now, command) = (cx.now(), Command::decode(*word));
        if command == Command::Genesis {
            self.catalog.clone_from(&self.genesis);
        }
        let result = self.catalog.apply(&self.definitions, command, now);
        if let Some(duties) = self.duties.as_mut().filter(|_| self.applied > self.inherited) {
            let waited = now - duties.proposed.remove(&self.applied).unwrap_or(now);
            self.catalog.effects.iter().for_each(|effect| cx.emit(Event::Applied(*effect, waited)));
        }
        self.catalog.effects.clear();
        if let Command::Create(session) = command {
            self.renew(session, now);
        }
        result
    }

    /// Restarts a session's timer on the leader, and returns whether the session is valid.
    pub fn renew(&mut self, session: Session, now: Time) -> bool {
        let is_valid = self.catalog.sessions.contains(&session);
        let ttl = self.definitions.locks[usize::from(session.lock)].ttl;
        if let Some(duties) = self.duties.as_mut().filter(|_| is_valid && ttl > 0) {
            // `SessionTTLMultiplier`.
            duties.timers.insert(session, now + 2 * ttl);
        }
        is_valid
    }

    /// Performs the leader's duties that are due.
    pub fn work(&mut self, raft: &mut Raft, io: &mut RaftIo<'_, impl Context<Agent>>) {
        let now = io.cx.now();
        if self.duties.is_some() && !self.is_established() {
            if raft.storage().term_at(self.applied) != raft.storage().term {
                return;
            }
            for session in self.catalog.sessions.clone() {
                self.renew(session, now);
            }
        }
        let Some(duties) = &mut self.duties else { return };
        if duties.reconcile_at.is_none_or(|at| at <= now) {
            duties.reconcile_at = Some(now + RECONCILE_INTERVAL);
            duties.changed.extend(self.members.keys().chain(self.catalog.nodes.keys()));
        }
        let mut commands = Vec::new();
        duties.timers.retain(|session, at| {
            if *at <= now && self.catalog.sessions.contains(session) {
                io.cx.emit(Event::SessionExpired(*session));
                commands.push(Command::Destroy(*session));
            }
            *at > now
        });
        // The real leader waits for each of these writes, so it never compares with an old state.
        let is_waiting = duties.proposed.keys().any(|index| {
            let Some(Data::Command(word)) = raft.storage().entry(*index).map(|e| &e.data) else {
                return false;
            };
            matches!(Command::decode(*word), Command::NodeHealth(..) | Command::RemoveNode(_))
        });
        while !is_waiting && let Some(name) = duties.changed.pop_first() {
            let node = self.catalog.nodes.get(&name).map(|node| node.serf_health);
            let command = match (self.members.get(&name).copied().unwrap_or(Status::None), node) {
                (Status::Alive, None | Some(None | Some(false))) => Command::NodeHealth(name, true),
                (Status::Failed, Some(None | Some(true))) => Command::NodeHealth(name, false),
                (Status::Left, Some(_)) | (Status::None, Some(Some(_))) => {
                    Command::RemoveNode(name)
                }
                _ => continue,
            };
            let passes =
                if let Command::NodeHealth(_, passes) = command { Some(passes) } else { None };
            io.cx.emit(Event::Reconciled(name, passes));
            commands.push(command);
        }
        for command in commands {
            self.propose(raft, io, command);
        }
    }
}
