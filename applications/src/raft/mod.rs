//! Raft as hashicorp/raft implements it, without I/O (`docs/spec/consul.md`, section 3).
//!
//! The timing follows the library rather than the paper: a follower's timer runs freely, a server
//! that knows a leader refuses to vote, and a leader steps down when its lease expires.
//!
//! The library handles everything but heartbeats and replication on one main thread, which blocks
//! while it writes to disk. [`Raft`] defers the same work until [`Raft::stored`].

mod election;
mod leader;
mod log;
mod main_thread;

use std::collections::VecDeque;

pub use log::{Change, Configuration, Data, Entry, Index, Server, ServerId, Storage, Term};

use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::AddressId,
    time::{MILLISECOND, SECOND},
};

use crate::program::{CallError, CallId};
use election::Election;
use leader::Leadership;
use main_thread::Deferred;

/// The time limit of an RPC (`NetworkTransport.timeout`).
pub const RPC_TIMEOUT: Nanos = 10 * SECOND;

/// Raft's settings, and the behavior that differs between releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "releases mix these independently")]
pub struct Config {
    /// `HeartbeatTimeout`, in nanoseconds.
    pub heartbeat_timeout: Nanos,
    /// `ElectionTimeout`, in nanoseconds.
    pub election_timeout: Nanos,
    /// `LeaderLeaseTimeout`, in nanoseconds.
    pub leader_lease_timeout: Nanos,
    /// `CommitTimeout`, in nanoseconds: the shortest interval of idle replication.
    pub commit_timeout: Nanos,
    /// `SnapshotInterval`, in nanoseconds: the shortest time between two checks for a snapshot.
    pub snapshot_interval: Nanos,
    /// `SnapshotThreshold`: the number of new entries from which a snapshot is taken.
    pub snapshot_threshold: Index,
    /// `TrailingLogs`: the number of entries that compaction keeps.
    pub trailing_logs: Index,
    /// The time to send and restore a snapshot, in nanoseconds.
    pub snapshot_time: Nanos,
    /// Whether a server without peers never campaigns (`EnableSingleNode` off, before raft 1.0).
    pub needs_peers: bool,
    /// Whether a candidate asks for pre-votes before it raises its term (from raft 1.7.0).
    pub pre_vote: bool,
    /// Whether a non-voter campaigns while its configuration is uncommitted (before 1.3.3).
    pub nonvoters_campaign: bool,
    /// Whether servers outside the configuration and non-voters are refused votes (from 1.3.7).
    pub checks_candidates: bool,
    /// Whether a non-voter's vote request is refused before its term is read (1.3.7 to 1.3.10).
    pub ignores_nonvoter_terms: bool,
    /// Whether heartbeats back off by at most half the heartbeat timeout (from 1.3.10).
    pub caps_heartbeat_backoff: bool,
    /// A deliberate defect, with which tests prove that the safety checks work.
    pub planted_bug: Option<PlantedBug>,
}

/// A deliberate defect. Each breaks one property of Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlantedBug {
    /// A server votes for several candidates in one term, which breaks election safety.
    VotesTwice,
    /// A server votes for a candidate with an older log, which breaks leader completeness.
    VotesForOldLogs,
    /// A leader commits without a quorum, which breaks state machine safety.
    CommitsAlone,
    /// A candidate never starts another round, so that a split vote leaves no leader.
    CampaignsOnce,
}

impl Config {
    /// Returns the latest release's defaults, with the timeouts scaled by `raft_multiplier`.
    pub const fn scaled(multiplier: u64) -> Self {
        Self {
            heartbeat_timeout: multiplier * SECOND,
            election_timeout: multiplier * SECOND,
            leader_lease_timeout: multiplier * SECOND / 2,
            commit_timeout: 50 * MILLISECOND,
            snapshot_interval: 30 * SECOND,
            snapshot_threshold: 16_384,
            trailing_logs: 10_240,
            snapshot_time: 0,
            needs_peers: false,
            pre_vote: true,
            nonvoters_campaign: false,
            checks_candidates: true,
            ignores_nonvoter_terms: false,
            caps_heartbeat_backoff: true,
            planted_bug: None,
        }
    }
}

/// A server's role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It replicates a leader's log.
    Follower,
    /// It is asking for votes.
    Candidate,
    /// It accepts writes.
    Leader,
}

/// A request from another server. The receiver does not check whether it was the intended one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The sender's ID and address.
    pub from: (ServerId, AddressId),
    /// The sender's term, or for a pre-vote its next term.
    pub term: Term,
    /// The request's content.
    pub rpc: Rpc,
}

/// The content of a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rpc {
    /// An empty `AppendEntries` without a log position. It bypasses the main thread.
    Heartbeat,
    /// `AppendEntries`.
    Append {
        /// The term and index of the entry before `entries`.
        previous: (Term, Index),
        /// The new entries.
        entries: Vec<Entry>,
        /// The leader's commit index.
        commit: Index,
    },
    /// `InstallSnapshot`, with the entries that the snapshot stands for.
    InstallSnapshot(Vec<Entry>),
    /// `RequestVote` or `RequestPreVote`.
    Vote {
        /// The term and index of the candidate's last entry.
        last: (Term, Index),
        /// The kind of vote.
        ballot: Ballot,
    },
    /// `TimeoutNow`: the leader asks this server to take over.
    TimeoutNow,
}

/// A kind of vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ballot {
    /// A pre-vote, which changes no state.
    PreVote,
    /// An ordinary election.
    Election,
    /// An election that the leader asked for, in which servers vote although they know a leader.
    Transfer,
}

/// The answer to a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Response {
    /// The receiver's term.
    pub term: Term,
    /// Whether the entries were accepted or the vote was granted.
    pub success: bool,
    /// The index of the receiver's last entry.
    pub last_index: Index,
}

/// Identifies a request when its result comes back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token {
    /// The election round or replication stream that sent it.
    owner: u64,
    /// The kind of request.
    pub purpose: Purpose,
}

/// The kind of a request that a server has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A heartbeat.
    Heartbeat,
    /// Replication up to this index.
    Append(Index),
    /// A vote or pre-vote.
    Vote,
    /// A leadership transfer.
    TimeoutNow,
}

/// A state change that the application or its logs need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The server entered a role, or began a new round as a candidate, in this term.
    Entered(Role, Term),
    /// The leader is stepping down, because it has had no contact with a quorum since this time.
    LeaseExpired(Time),
    /// The leader is stepping down, because this server has a higher term.
    NewerTerm(ServerId),
    /// The server refused a candidate because it knows a leader.
    RefusedVote(ServerId),
    /// The leader appended a configuration change.
    Changed(Change),
    /// The server cannot campaign because it knows no peers. This is reported once.
    NoPeers,
    /// The server began to restore a snapshot from the leader, which ends at this index.
    Restoring(Index),
    /// The server has restored a snapshot.
    Restored,
    /// The commit index advanced.
    Committed(Index),
}

/// Something that only the server's log shows. It affects neither metrics nor the digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// The server started with this configuration, which is at this index.
    Started(Index, Configuration),
    /// The server is part of a converged start with this leader.
    Converged(Server),
    /// The leader made a change, which results in this configuration.
    Changed(Change, Configuration),
    /// The follower starts an election. This was its leader's address, if it had one.
    LeaderTimeout(Option<AddressId>),
    /// The candidate's round ended without a winner.
    ElectionTimeout,
    /// The follower cannot campaign without a vote. The flag is set if its configuration is committed.
    NotVoter(bool),
    /// The server refused the candidate at the first address, because its leader is at the second.
    HasLeader(AddressId, AddressId),
    /// The server refused the candidate at this address, which is not in its configuration.
    Stranger(AddressId),
    /// The leader found that this server has a higher term.
    NewerTerm(Server),
    /// A request to a server failed at the address that was dialed.
    Failed(Purpose, Server, AddressId, CallError),
}

/// The outside world of a Raft server, for the duration of one call.
pub trait Io {
    /// Returns the current time.
    fn now(&self) -> Time;
    /// Returns a uniform random duration in `0..limit`.
    fn random(&mut self, limit: Nanos) -> Nanos;
    /// Sends a request. [`Raft::response`] must follow within `timeout`.
    fn send(&mut self, to: Server, token: Token, request: Request, timeout: Nanos);
    /// Answers a request.
    fn reply(&mut self, call: CallId, response: Response);
    /// Starts writing the [`Storage`] to disk. Unless this returns `true`, [`Raft::stored`] must
    /// follow.
    fn store(&mut self) -> bool;
    /// Reports an event.
    fn emit(&mut self, event: Event);
    /// Reports something for the log, if there is one.
    fn note(&mut self, _: Note) {}

    /// Returns a random time between `delay` and twice `delay` from now (`util.go: randomTimeout`).
    fn random_timeout(&mut self, delay: Nanos) -> Time {
        self.now() + delay + self.random(delay)
    }
}

#[derive(Debug)]
enum State {
    Follower,
    Candidate(Election),
    Leader(Leadership),
}

/// One Raft server.
#[derive(Debug)]
pub struct Raft {
    config: Config,
    me: (ServerId, AddressId),
    storage: Storage,
    state: State,
    leader: Option<(ServerId, AddressId)>,
    last_contact: Option<Time>,
    commit: Index,
    /// The latest configuration, its index, and whether it is known to be committed.
    configuration: Configuration,
    configuration_index: Index,
    is_configuration_committed: bool,
    /// The main thread's timer: the heartbeat timeout, the election timeout or the lease check.
    timer: Time,
    /// The last index that is on disk. A leader's log also holds the proposals that wait for it.
    durable: Index,
    /// The last index of the write in progress, which blocks the main thread.
    storing: Option<Index>,
    /// The answer to the request that started that write.
    held_reply: Option<(CallId, Response)>,
    deferred: VecDeque<Deferred>,
    /// When to check for a snapshot, and when the snapshot that blocks the main thread is restored.
    snapshot_at: Time,
    restored_at: Time,
    /// Whether the process has reported [`Event::NoPeers`].
    has_warned: bool,
    /// Whether the follower has logged why it cannot campaign (`didWarn`).
    has_explained: bool,
    /// The number of election rounds and replication streams so far.
    owners: u64,
}

impl Raft {
    /// Starts a follower from its persistent state.
    pub fn new(
        io: &mut impl Io,
        config: Config,
        me: (ServerId, AddressId),
        storage: Storage,
    ) -> Self {
        let (configuration_index, configuration, is_configuration_committed) =
            storage.configuration();
        let raft = Self {
            config,
            me,
            state: State::Follower,
            leader: None,
            last_contact: None,
            commit: storage.snapshot,
            configuration,
            configuration_index,
            is_configuration_committed,
            timer: io.random_timeout(config.heartbeat_timeout),
            durable: storage.last_index(),
            storing: None,
            held_reply: None,
            deferred: VecDeque::new(),
            snapshot_at: io.random_timeout(config.snapshot_interval),
            restored_at: NEVER,
            has_warned: false,
            has_explained: false,
            owners: 0,
            storage,
        };
        io.note(Note::Started(configuration_index, raft.configuration.clone()));
        io.emit(Event::Entered(Role::Follower, raft.storage.term));
        raft
    }

    /// Starts a server of a cluster that elected `leader` long ago, in term 2. The command
    /// `history` stands for everything that it has committed, and is in every server's snapshot.
    pub fn converged(
        io: &mut impl Io,
        config: Config,
        me: (ServerId, AddressId),
        configuration: Configuration,
        leader: Server,
        history: u64,
    ) -> Self {
        let mut storage = Storage::bootstrapped(configuration);
        (storage.term, storage.vote) = (2, Some((2, leader.id)));
        storage.log.push(Entry { term: 2, data: Data::Command(history) });
        storage.snapshot = 2;
        let mut raft = Self::new(io, config, me, storage);
        (raft.leader, raft.last_contact) = (Some((leader.id, leader.address)), Some(io.now()));
        // Let the timer run for a while, so that its phase has the stationary distribution.
        let timeout = config.heartbeat_timeout;
        let age = 20 * timeout + io.random(3 * timeout / 2);
        let mut fires = 0;
        while fires <= age {
            fires += timeout + io.random(timeout);
        }
        raft.timer = io.now() + (fires - age);
        io.note(Note::Converged(leader));
        if leader.id == me.0 {
            raft.become_leader(io);
        }
        raft
    }

    /// Writes the first configuration, unless the server has any state, is not a voter in it, or it
    /// lists an ID or address twice
    /// (`raft.go: liveBootstrap`). The timer keeps running.
    pub fn bootstrap(&mut self, configuration: Configuration) {
        let servers = || configuration.0.iter();
        let is_unique =
            |a: &Server| servers().filter(|b| a.id == b.id || a.address == b.address).count() == 1;
        let is_valid = configuration.has_vote(self.me.0) && servers().all(is_unique);
        if self.storage == Storage::default() && is_valid {
            self.storage = Storage::bootstrapped(configuration);
            self.durable = 1;
            self.reload_configuration();
        }
    }

    /// Replaces the configuration without a log entry (`SetPeers`, before raft 1.0).
    pub fn set_peers(&mut self, configuration: Configuration) {
        self.storage.recovered = Some((self.storage.last_index(), configuration));
        self.reload_configuration();
    }

    /// Returns whether the server is restoring a snapshot.
    pub fn is_restoring(&self) -> bool {
        self.restored_at != NEVER
    }

    /// Stops the server and returns its persistent state.
    pub fn into_storage(mut self) -> Storage {
        self.drop_proposals();
        self.storage
    }

    /// Returns the persistent state.
    pub const fn storage(&self) -> &Storage {
        &self.storage
    }

    /// Returns the term and index of the last entry that is on disk (`api.go: LastIndex`).
    pub fn last_stored(&self) -> (Term, Index) {
        let index = self.durable.min(self.storage.last_index());
        (self.storage.term_at(index), index)
    }

    /// Returns the server's ID.
    pub const fn id(&self) -> ServerId {
        self.me.0
    }

    /// Returns the server's role.
    pub const fn role(&self) -> Role {
        match self.state {
            State::Follower => Role::Follower,
            State::Candidate(_) => Role::Candidate,
            State::Leader(_) => Role::Leader,
        }
    }

    /// Returns the ID and address of the leader, if this server knows one.
    pub const fn leader(&self) -> Option<(ServerId, AddressId)> {
        self.leader
    }

    /// Returns when this server last heard from a leader or granted a vote.
    pub const fn last_contact(&self) -> Option<Time> {
        self.last_contact
    }

    /// Returns the latest configuration, whether or not it is committed.
    pub const fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// Returns the time of the next call to [`Self::wake`].
    pub fn next_wake(&self) -> Time {
        let main = if self.storing.is_some() { self.restored_at } else { self.timer };
        let main = main.min(self.snapshot_at);
        match &self.state {
            State::Leader(leadership) => main.min(leadership.next_wake()),
            State::Follower | State::Candidate(_) => main,
        }
    }

    /// Handles all expired timers.
    pub fn wake(&mut self, io: &mut impl Io) {
        if self.restored_at <= io.now() {
            self.restored_at = NEVER;
            self.advance_commit(io, self.storage.snapshot);
            io.emit(Event::Restored);
            self.stored(io);
        }
        if self.snapshot_at <= io.now() {
            self.snapshot_at = io.random_timeout(self.config.snapshot_interval);
            self.take_snapshot();
        }
        if self.timer <= io.now() && self.storing.is_none() {
            self.timer_expired(io);
        }
        self.replicate(io);
    }

    /// Handles a request from another server.
    pub fn request(&mut self, io: &mut impl Io, call: CallId, request: Request) {
        let is_heartbeat = request.rpc == Rpc::Heartbeat;
        if self.storing.is_some() && !is_heartbeat {
            return self.deferred.push_back(Deferred::Request(call, request));
        }
        let (term, last_index) = (self.storage.term, self.storage.last_index());
        let Request { from, rpc, .. } = request;
        let success = match rpc {
            Rpc::Heartbeat | Rpc::Append { .. } | Rpc::InstallSnapshot(_)
                if request.term < term =>
            {
                false
            }
            Rpc::Heartbeat => {
                self.follow(io, from, request.term);
                self.last_contact = Some(io.now());
                true
            }
            Rpc::Append { previous, entries, commit } => {
                self.follow(io, from, request.term);
                self.append(io, previous, entries, commit)
            }
            Rpc::InstallSnapshot(entries) => {
                self.follow(io, from, request.term);
                self.install_snapshot(io, entries);
                true
            }
            Rpc::Vote { last, ballot } => self.vote(io, from, request.term, last, ballot),
            Rpc::TimeoutNow => {
                self.campaign(io, Ballot::Transfer);
                true
            }
        };
        let response = Response { term: self.storage.term, success, last_index };
        if self.storing.is_some() && !is_heartbeat {
            self.held_reply = Some((call, response));
        } else {
            io.reply(call, response);
        }
    }

    /// Handles the result of a request, which is `None` if the call failed.
    pub fn response(&mut self, io: &mut impl Io, token: Token, response: Option<Response>) {
        match token.purpose {
            Purpose::Vote if self.storing.is_some() => {
                self.deferred.push_back(Deferred::Vote(token, response));
            }
            Purpose::Vote => self.count_vote(io, token.owner, response),
            Purpose::Heartbeat => self.heartbeat_answered(io, token.owner, response),
            Purpose::Append(sent) => self.append_answered(io, token.owner, sent, response),
            Purpose::TimeoutNow => {}
        }
    }

    fn timer_expired(&mut self, io: &mut impl Io) {
        match self.state {
            State::Follower => self.check_leader(io),
            State::Candidate(_) if self.has(PlantedBug::CampaignsOnce) => self.timer = NEVER,
            State::Candidate(_) => {
                io.note(Note::ElectionTimeout);
                self.campaign(io, self.first_ballot());
            }
            State::Leader(_) => self.check_lease(io),
        }
    }

    /// Forgets the leader and becomes a follower. Only a change of role restarts the timer.
    fn become_follower(&mut self, io: &mut impl Io) {
        self.leader = None;
        self.drop_proposals();
        match std::mem::replace(&mut self.state, State::Follower) {
            State::Follower => return,
            State::Leader(_) => self.last_contact = Some(io.now()),
            State::Candidate(_) => {}
        }
        self.has_explained = false;
        self.timer = io.random_timeout(self.config.heartbeat_timeout);
        io.emit(Event::Entered(Role::Follower, self.storage.term));
    }

    /// Accepts the sender of an `AppendEntries` as the leader. A candidate that was asked to take
    /// over has a higher term, so the old leader's requests do not get here.
    fn follow(&mut self, io: &mut impl Io, leader: (ServerId, AddressId), term: Term) {
        self.storage.term = term;
        self.become_follower(io);
        self.leader = Some(leader);
    }

    /// Appends a leader's entries. Returns `false` if the logs differ before them.
    fn append(
        &mut self,
        io: &mut impl Io,
        (previous_term, previous): (Term, Index),
        entries: Vec<Entry>,
        commit: Index,
    ) -> bool {
        if self.storage.term_at(previous) != previous_term {
            return false;
        }
        let (last_new, mut is_changed) = (previous + entries.len() as Index, false);
        let mut reloads = false;
        for (index, entry) in (previous + 1..).zip(entries) {
            if self.storage.term_at(index) != entry.term {
                reloads |= index <= self.configuration_index;
                reloads |= matches!(entry.data, Data::Configuration(_));
                self.storage.recovered.take_if(|(base, _)| index <= *base);
                self.storage.log.truncate(index as usize - 1);
                self.storage.log.push(entry);
                is_changed = true;
            }
        }
        if reloads {
            self.reload_configuration();
        }
        if is_changed {
            self.store(io, self.storage.last_index());
        }
        self.advance_commit(io, commit.min(last_new));
        self.last_contact = Some(io.now());
        true
    }

    /// Takes a snapshot and compacts the log if it has grown enough (`snapshot.go: shouldSnapshot,
    /// compactLogs`).
    fn take_snapshot(&mut self) {
        let Storage { snapshot, compacted, ref log, .. } = self.storage;
        let last = log.len() as Index;
        if last >= snapshot + self.config.snapshot_threshold && self.commit > snapshot {
            self.storage.snapshot = self.commit;
            let deleted = self.commit.min(last.saturating_sub(self.config.trailing_logs));
            self.storage.compacted = compacted.max(deleted);
        }
    }

    /// Replaces the log with a leader's snapshot, which blocks the main thread for `snapshot_time`.
    fn install_snapshot(&mut self, io: &mut impl Io, entries: Vec<Entry>) {
        let last = entries.len() as Index;
        if entries.last().is_some_and(|entry| entry.term != self.storage.term_at(last)) {
            (self.storage.log, self.storage.recovered) = (entries, None);
            self.reload_configuration();
        }
        self.storage.snapshot = self.storage.snapshot.max(last);
        self.storage.compacted = self.storage.compacted.max(last);
        self.storing = Some(self.storage.last_index());
        self.restored_at = io.now() + self.config.snapshot_time;
        self.last_contact = Some(io.now());
        io.emit(Event::Restoring(last));
    }

    fn reload_configuration(&mut self) {
        (self.configuration_index, self.configuration, self.is_configuration_committed) =
            self.storage.configuration();
        self.is_configuration_committed |= self.configuration_index <= self.commit;
    }

    fn advance_commit(&mut self, io: &mut impl Io, commit: Index) {
        if commit > self.commit {
            self.commit = commit;
            self.is_configuration_committed |= self.configuration_index <= commit;
            io.emit(Event::Committed(commit));
        }
    }

    fn has(&self, bug: PlantedBug) -> bool {
        self.config.planted_bug == Some(bug)
    }

    /// Returns a request from this server in its current term.
    const fn message(&self, rpc: Rpc) -> Request {
        Request { from: self.me, term: self.storage.term, rpc }
    }
}
