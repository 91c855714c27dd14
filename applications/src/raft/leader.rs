//! The leader: replication, heartbeats, the lease, commitment, configuration changes and leadership
//! transfer (`raft.go: leaderLoop`, `replication.go`).

use wavetank_protocol::{NEVER, Nanos, Time, time::MILLISECOND};

use super::{
    Change, Data, Entry, Event, Index, Io, Note, PlantedBug, Purpose, RPC_TIMEOUT, Raft, Response,
    Role, Rpc, Server, ServerId, State, Token,
};

/// `MaxAppendEntries`.
const MAX_APPEND_ENTRIES: Index = 64;
/// `minCheckInterval`: the shortest time between two lease checks.
const MIN_LEASE_CHECK: Nanos = 10 * MILLISECOND;

/// The state of a leader.
#[derive(Debug)]
pub(super) struct Leadership {
    /// The index of this term's first entry. Only entries from here on commit by counting.
    first_index: Index,
    followers: Vec<Follower>,
    /// The deadline of a leadership transfer, and its target until that has been told.
    transfer: Option<(Time, Option<ServerId>)>,
}

/// The replication stream to one server. It has at most one heartbeat and one append in flight.
#[derive(Debug)]
struct Follower {
    stream: u64,
    server: Server,
    next_index: Index,
    match_index: Index,
    last_contact: Time,
    /// When to send the next heartbeat and append. They are [`NEVER`] while one is in flight.
    heartbeat_at: Time,
    append_at: Time,
    heartbeat_failures: u32,
    append_failures: u32,
    /// For a removed server: the index up to which it still gets one attempt.
    removed_at: Option<Index>,
}

/// Returns the pause after some failures: 10ms, doubling up to 10.24s (`util.go: backoff`).
fn backoff(failures: u32) -> Nanos {
    if failures == 0 { 0 } else { (10 * MILLISECOND) << failures.min(12).saturating_sub(2) }
}

impl Leadership {
    pub fn next_wake(&self) -> Time {
        let timers = self.followers.iter().map(|f| f.heartbeat_at.min(f.append_at));
        timers.fold(self.transfer.map_or(NEVER, |(deadline, _)| deadline), Time::min)
    }

    fn follower(&mut self, stream: u64) -> Option<&mut Follower> {
        self.followers.iter_mut().find(|follower| follower.stream == stream)
    }

    fn of(&self, id: ServerId) -> Option<&Follower> {
        self.followers.iter().find(|f| f.server.id == id && f.removed_at.is_none())
    }
}

impl Raft {
    /// Appends a command and returns its index. Returns `None` unless this server is the leader and
    /// is not handing over.
    pub fn propose(&mut self, io: &mut impl Io, command: u64) -> Option<Index> {
        let accepts = self.role() == Role::Leader && !self.is_transferring();
        accepts.then(|| self.dispatch(io, Data::Command(command)))
    }

    /// Returns whether the leader can change the configuration: the previous change and an entry of
    /// its own term are committed (`raft.go: configurationChangeChIfStable`).
    pub fn is_stable(&self) -> bool {
        let State::Leader(leadership) = &self.state else { return false };
        self.is_configuration_committed
            && self.commit >= leadership.first_index
            && leadership.transfer.is_none()
    }

    /// Changes the configuration. Returns `false` if the leader is not [stable](Self::is_stable) or
    /// the result would be invalid.
    pub fn change(&mut self, io: &mut impl Io, change: Change) -> bool {
        let next = self.configuration.with(change).filter(|_| self.is_stable());
        let Some(next) = next else { return false };
        io.emit(Event::Changed(change));
        io.note(Note::Changed(change, next.clone()));
        self.configuration = next.clone();
        self.configuration_index = self.storage.last_index() + 1;
        self.is_configuration_committed = false;
        self.update_followers(io, self.configuration_index);
        self.dispatch(io, Data::Configuration(next));
        true
    }

    /// Starts handing over to the most up-to-date voter. The transfer has failed if this server is
    /// still the leader once [`Self::is_transferring`] returns `false`.
    pub fn transfer_leadership(&mut self, io: &mut impl Io) {
        let State::Leader(leadership) = &mut self.state else { return };
        let voters = self.configuration.voters().filter_map(|voter| leadership.of(voter.id));
        let best = voters.reduce(|a, b| if b.next_index > a.next_index { b } else { a });
        let deadline = io.now() + self.config.election_timeout;
        leadership.transfer = best.map(|follower| (deadline, Some(follower.server.id)));
        self.replicate(io);
    }

    /// Returns whether a leadership transfer is in progress.
    pub const fn is_transferring(&self) -> bool {
        matches!(self.state, State::Leader(Leadership { transfer: Some(_), .. }))
    }

    pub(super) fn become_leader(&mut self, io: &mut impl Io) {
        let first_index = self.storage.last_index() + 1;
        self.state =
            State::Leader(Leadership { first_index, followers: Vec::new(), transfer: None });
        self.leader = Some(self.me);
        self.timer = io.now() + self.config.leader_lease_timeout;
        io.emit(Event::Entered(Role::Leader, self.storage.term));
        self.update_followers(io, first_index);
        // Peers that were set without a log entry reach the other servers with the first one.
        let is_logged = self.configuration_index > 0;
        let peers = Data::Configuration(self.configuration.clone());
        self.dispatch(io, if is_logged { Data::Noop } else { peers });
    }

    /// Starts and stops streams to match the configuration. `index` is that of the next entry
    /// (`raft.go: startStopReplication`).
    fn update_followers(&mut self, io: &mut impl Io, index: Index) {
        let State::Leader(leadership) = &mut self.state else { return };
        for follower in leadership.followers.iter_mut().filter(|f| f.removed_at.is_none()) {
            if let Some(server) = self.configuration.get(follower.server.id) {
                follower.server = server;
            } else {
                (follower.removed_at, follower.heartbeat_at) = (Some(index), NEVER);
            }
        }
        for &server in self.configuration.0.iter() {
            if server.id != self.me.0 && leadership.of(server.id).is_none() {
                self.owners += 1;
                leadership.followers.push(Follower {
                    stream: self.owners,
                    server,
                    next_index: index,
                    match_index: 0,
                    last_contact: io.now(),
                    heartbeat_at: io.random_timeout(self.config.heartbeat_timeout / 10),
                    append_at: io.now(),
                    heartbeat_failures: 0,
                    append_failures: 0,
                    removed_at: None,
                });
            }
        }
    }

    /// Appends an entry to the leader's own log. It is replicated once it is on disk.
    fn dispatch(&mut self, io: &mut impl Io, data: Data) -> Index {
        self.storage.log.push(Entry { term: self.storage.term, data });
        let index = self.storage.last_index();
        if self.storing.is_none() {
            self.store_batch(io);
        }
        index
    }

    /// Writes the oldest waiting proposal and up to `MaxAppendEntries` more as a group
    /// (`raft.go: dispatchLogs`).
    pub(super) fn store_batch(&mut self, io: &mut impl Io) {
        self.store(io, self.storage.last_index().min(self.durable + 1 + MAX_APPEND_ENTRIES));
        self.send_new_entries(io);
        self.update_commit(io);
    }

    /// Drops the proposals that the leader has not started to write.
    pub(super) fn drop_proposals(&mut self) {
        let written = self.storing.unwrap_or(self.durable);
        if written < self.storage.last_index() {
            self.storage.log.truncate(written as usize);
            self.reload_configuration();
        }
    }

    /// Sends the entries that have reached the leader's disk to all streams that are idle.
    pub(super) fn send_new_entries(&mut self, io: &mut impl Io) {
        let State::Leader(leadership) = &mut self.state else { return };
        for follower in &mut leadership.followers {
            let is_idle = follower.append_at != NEVER && follower.append_failures == 0;
            if is_idle && follower.next_index <= self.durable {
                follower.append_at = io.now();
            }
        }
        self.replicate(io);
    }

    /// Sends all heartbeats and appends that are due, and advances a leadership transfer.
    pub(super) fn replicate(&mut self, io: &mut impl Io) {
        let (now, heartbeat) = (io.now(), self.message(Rpc::Heartbeat));
        let State::Leader(leadership) = &mut self.state else { return };
        let message = |rpc| super::Request { rpc, ..heartbeat.clone() };
        leadership.transfer.take_if(|(deadline, _)| *deadline <= now);
        for follower in &mut leadership.followers {
            let (server, owner) = (follower.server, follower.stream);
            let mut send = |purpose, rpc, extra_time| {
                io.send(server, Token { owner, purpose }, message(rpc), RPC_TIMEOUT + extra_time);
            };
            if follower.heartbeat_at <= now {
                follower.heartbeat_at = NEVER;
                send(Purpose::Heartbeat, Rpc::Heartbeat, 0);
            }
            if follower.append_at <= now && follower.next_index <= self.storage.compacted {
                follower.append_at = NEVER;
                let last = self.storage.snapshot;
                let rpc = Rpc::InstallSnapshot(self.storage.log[..last as usize].to_vec());
                send(Purpose::Append(last), rpc, self.config.snapshot_time);
            } else if follower.append_at <= now {
                follower.append_at = NEVER;
                let from = follower.next_index - 1;
                let end = follower.removed_at.unwrap_or(Index::MAX).min(self.durable);
                let to = end.clamp(from, from + MAX_APPEND_ENTRIES);
                let rpc = Rpc::Append {
                    previous: (self.storage.term_at(from), from),
                    entries: self.storage.log[from as usize..to as usize].to_vec(),
                    commit: self.commit,
                };
                send(Purpose::Append(to), rpc, 0);
            }
            if let Some((_, target)) = &mut leadership.transfer
                && follower.next_index > self.storage.last_index()
                && target.take_if(|id| *id == follower.server.id).is_some()
            {
                send(Purpose::TimeoutNow, Rpc::TimeoutNow, 0);
            }
        }
    }

    /// Handles the result of a heartbeat. Any answer renews the lease, and its term is ignored.
    pub(super) fn heartbeat_answered(
        &mut self,
        io: &mut impl Io,
        stream: u64,
        answer: Option<Response>,
    ) {
        let State::Leader(leadership) = &mut self.state else { return };
        let Some(follower) = leadership.follower(stream) else { return };
        if answer.is_some() {
            (follower.last_contact, follower.heartbeat_failures) = (io.now(), 0);
        } else {
            follower.heartbeat_failures += 1;
        }
        let timeout = self.config.heartbeat_timeout;
        let cap = if self.config.caps_heartbeat_backoff { timeout / 2 } else { Nanos::MAX };
        if follower.removed_at.is_none() {
            follower.heartbeat_at =
                io.random_timeout(timeout / 10) + backoff(follower.heartbeat_failures).min(cap);
        }
    }

    /// Handles the result of replicating entries up to the index `sent`.
    pub(super) fn append_answered(
        &mut self,
        io: &mut impl Io,
        stream: u64,
        sent: Index,
        answer: Option<Response>,
    ) {
        let State::Leader(leadership) = &mut self.state else { return };
        let Some(follower) = leadership.follower(stream) else { return };
        match answer {
            // The leader steps down without taking the newer term (`handleStaleTerm`).
            Some(answer) if answer.term > self.storage.term => {
                io.emit(Event::NewerTerm(follower.server.id));
                io.note(Note::NewerTerm(follower.server));
                return self.become_follower(io);
            }
            Some(Response { success, last_index, .. }) => {
                (follower.last_contact, follower.append_failures) = (io.now(), 0);
                if success {
                    (follower.next_index, follower.match_index) = (sent + 1, sent);
                } else {
                    follower.next_index = (follower.next_index - 1).min(last_index + 1).max(1);
                }
            }
            None => follower.append_failures += 1,
        }
        follower.append_at = if answer.is_some() && follower.next_index <= self.durable {
            io.now()
        } else {
            io.random_timeout(self.config.commit_timeout) + backoff(follower.append_failures)
        };
        if follower.removed_at.is_some_and(|last| answer.is_none() || follower.next_index > last) {
            leadership.followers.retain(|follower| follower.stream != stream);
        }
        self.replicate(io);
        self.update_commit(io);
    }

    /// Returns the highest index that a quorum has stored, if the leader has yet to commit it
    /// (`commitment.go`).
    pub(super) fn committable(&self) -> Option<Index> {
        let State::Leader(leadership) = &self.state else { return None };
        if self.commit >= self.durable {
            return None;
        }
        let stored = |voter: Server| match leadership.of(voter.id) {
            Some(follower) => follower.match_index,
            None => self.durable,
        };
        let indexes = || self.configuration.voters().map(stored);
        let quorum =
            if self.has(PlantedBug::CommitsAlone) { 1 } else { self.configuration.quorum() };
        let has_quorum = |index: &Index| indexes().filter(|other| other >= index).count() >= quorum;
        let index = indexes().filter(has_quorum).max()?;
        (index > self.commit && index >= leadership.first_index).then_some(index)
    }

    /// Commits what it can, unless the main thread is blocked. A leader that has removed itself then
    /// steps down.
    pub(super) fn update_commit(&mut self, io: &mut impl Io) {
        let Some(index) = self.committable().filter(|_| self.storing.is_none()) else { return };
        let was_committed = self.is_configuration_committed;
        self.advance_commit(io, index);
        let is_removed = !self.configuration.has_vote(self.me.0);
        if is_removed && self.is_configuration_committed && !was_committed {
            self.become_follower(io);
        }
    }

    /// Steps down unless a quorum has answered within the lease (`raft.go: checkLeaderLease`).
    pub(super) fn check_lease(&mut self, io: &mut impl Io) {
        let State::Leader(leadership) = &self.state else { return };
        let (now, lease) = (io.now(), self.config.leader_lease_timeout);
        let contact = |voter: Server| leadership.of(voter.id).map_or(now, |f| f.last_contact);
        let contacts = || self.configuration.voters().map(contact);
        let quorum = self.configuration.quorum();
        let has_quorum = |time: &Time| contacts().filter(|other| other >= time).count() >= quorum;
        let quorum_contact = contacts().filter(has_quorum).max().unwrap_or(now);
        if now - quorum_contact > lease {
            io.emit(Event::LeaseExpired(quorum_contact));
            return self.become_follower(io);
        }
        let oldest = contacts().map(|time| now - time).filter(|age| *age <= lease).max();
        self.timer = now + (lease - oldest.unwrap_or(0)).max(MIN_LEASE_CHECK);
    }
}
