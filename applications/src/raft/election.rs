//! Elections: the follower's timer, candidates, and votes (`raft.go: runFollower, runCandidate`).

use wavetank_protocol::member::AddressId;

use super::{
    Ballot, Event, Index, Io, Note, PlantedBug, Purpose, RPC_TIMEOUT, Raft, Request, Response,
    Role, Rpc, ServerId, State, Term, Token,
};

/// A candidate's current round.
#[derive(Debug)]
pub(super) struct Election {
    round: u64,
    ballot: Ballot,
    granted: usize,
}

impl Raft {
    /// Returns the kind of vote with which an ordinary round starts.
    pub(super) const fn first_ballot(&self) -> Ballot {
        if self.config.pre_vote { Ballot::PreVote } else { Ballot::Election }
    }

    /// Handles a follower's timer. Contact with the leader does not reset it, so a follower takes
    /// up to three heartbeat timeouts to notice that the leader is gone.
    pub(super) fn check_leader(&mut self, io: &mut impl Io) {
        let timeout = self.config.heartbeat_timeout;
        self.timer = io.random_timeout(timeout);
        if self.last_contact.is_some_and(|contact| io.now() - contact < timeout) {
            return;
        }
        let last_leader = self.leader.take().map(|(_, address)| address);
        let may_have_vote = self.config.nonvoters_campaign && !self.is_configuration_committed;
        if self.configuration.0.len() <= usize::from(self.config.needs_peers) {
            self.has_explained = true;
            if !std::mem::replace(&mut self.has_warned, true) {
                io.emit(Event::NoPeers);
            }
        } else if self.configuration.has_vote(self.me.0) || may_have_vote {
            io.note(Note::LeaderTimeout(last_leader));
            self.campaign(io, self.first_ballot());
        } else if !std::mem::replace(&mut self.has_explained, true) {
            io.note(Note::NotVoter(self.is_configuration_committed));
        }
    }

    /// Starts a round and asks all other voters (`raft.go: electSelf, preElectSelf`).
    pub(super) fn campaign(&mut self, io: &mut impl Io, ballot: Ballot) {
        let (term, has_vote) = (self.storage.term + 1, self.configuration.has_vote(self.me.0));
        self.owners += 1;
        self.leader = None;
        self.timer = io.random_timeout(self.config.election_timeout);
        let round = self.owners;
        self.state = State::Candidate(Election { round, ballot, granted: usize::from(has_vote) });
        if ballot != Ballot::PreVote {
            self.storage.term = term;
            self.storage.vote = Some((term, self.me.0));
            self.store(io, self.storage.last_index());
        }
        io.emit(Event::Entered(Role::Candidate, self.storage.term));
        for voter in self.configuration.voters().filter(|voter| voter.id != self.me.0) {
            let rpc = Rpc::Vote { last: self.storage.last(), ballot };
            let token = Token { owner: round, purpose: Purpose::Vote };
            io.send(voter, token, Request { from: self.me, term, rpc }, RPC_TIMEOUT);
        }
        self.tally(io);
    }

    /// Counts the answer to a vote request from the given round.
    pub(super) fn count_vote(&mut self, io: &mut impl Io, round: u64, answer: Option<Response>) {
        let (State::Candidate(election), Some(answer)) = (&mut self.state, answer) else { return };
        if election.round != round {
            return;
        }
        if answer.term > self.storage.term + u64::from(election.ballot == Ballot::PreVote) {
            self.storage.term = answer.term;
            return self.become_follower(io);
        }
        election.granted += usize::from(answer.success);
        self.tally(io);
    }

    /// Ends a candidate's round if a quorum has granted its vote.
    pub(super) fn tally(&mut self, io: &mut impl Io) {
        let State::Candidate(Election { ballot, granted, .. }) = self.state else { return };
        match ballot {
            _ if granted < self.configuration.quorum() || self.storing.is_some() => {}
            Ballot::PreVote => self.campaign(io, Ballot::Election),
            Ballot::Election | Ballot::Transfer => self.become_leader(io),
        }
    }

    /// Decides on a vote request (`raft.go: requestVote, requestPreVote`).
    pub(super) fn vote(
        &mut self,
        io: &mut impl Io,
        (candidate, address): (ServerId, AddressId),
        term: Term,
        last: (Term, Index),
        ballot: Ballot,
    ) -> bool {
        let is_checked = self.config.checks_candidates && !self.configuration.0.is_empty();
        let is_nonvoter = is_checked && !self.configuration.has_vote(candidate);
        let is_stranger = is_checked && self.configuration.get(candidate).is_none();
        if is_stranger {
            io.note(Note::Stranger(address));
        }
        if is_stranger || is_nonvoter && self.config.ignores_nonvoter_terms {
            return false;
        }
        if let Some((id, leader)) = self.leader
            && id != candidate
            && ballot != Ballot::Transfer
        {
            io.note(Note::HasLeader(address, leader));
            io.emit(Event::RefusedVote(candidate));
            return false;
        }
        if term < self.storage.term {
            return false;
        }
        let is_up_to_date = last >= self.storage.last() || self.has(PlantedBug::VotesForOldLogs);
        if ballot == Ballot::PreVote {
            return is_up_to_date && !is_nonvoter;
        }
        if term > self.storage.term {
            self.storage.term = term;
            self.become_follower(io);
        }
        match self.storage.vote {
            _ if is_nonvoter => false,
            Some((voted_in, earlier)) if voted_in == term => {
                earlier == candidate || self.has(PlantedBug::VotesTwice) && is_up_to_date
            }
            _ if is_up_to_date => {
                self.storage.vote = Some((term, candidate));
                self.store(io, self.storage.last_index());
                self.last_contact = Some(io.now());
                true
            }
            _ => false,
        }
    }
}
