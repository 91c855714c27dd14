//! The main thread, which blocks while it writes to disk (`raft.go: leaderLoop, runFollower`).
//!
//! Work waits during a write. Afterward, the thread chooses among the kinds of waiting work at
//! random, as Go's `select` does, so a steady stream of proposals cannot starve commits or the lease.

use smallvec::SmallVec;

use super::{Index, Io, Raft, Request, Response, Token};
use crate::program::CallId;

/// A message that waits for the main thread.
#[derive(Debug)]
pub(super) enum Deferred {
    Request(CallId, Request),
    Vote(Token, Option<Response>),
}

/// A case of the main thread's `select`.
#[derive(Clone, Copy, Debug)]
enum Work {
    Message,
    Timer,
    Commit,
    Proposals,
}

impl Raft {
    /// Handles the end of a write that [`Io::store`] left unfinished.
    pub fn stored(&mut self, io: &mut impl Io) {
        let Some(index) = self.storing.take() else { return };
        self.durable = index;
        if let Some((call, response)) = self.held_reply.take() {
            io.reply(call, response);
        }
        self.send_new_entries(io);
        self.tally(io);
        while let Some(work) = self.select(io) {
            match work {
                Work::Message => match self.deferred.pop_front() {
                    Some(Deferred::Request(call, request)) => self.request(io, call, request),
                    Some(Deferred::Vote(token, response)) => self.response(io, token, response),
                    None => {}
                },
                Work::Timer => self.timer_expired(io),
                Work::Commit => self.update_commit(io),
                Work::Proposals => self.store_batch(io),
            }
        }
    }

    /// Writes the term, the vote and the log up to `last`. The main thread must be free.
    pub(super) fn store(&mut self, io: &mut impl Io, last: Index) {
        if io.store() {
            self.durable = last;
        } else {
            self.storing = Some(last);
        }
    }

    /// Chooses the next work. Returns `None` if the thread is blocked or idle.
    fn select(&self, io: &mut impl Io) -> Option<Work> {
        if self.storing.is_some() {
            return None;
        }
        let cases = [
            (!self.deferred.is_empty()).then_some(Work::Message),
            (self.timer <= io.now()).then_some(Work::Timer),
            self.committable().map(|_| Work::Commit),
            (self.durable < self.storage.last_index()).then_some(Work::Proposals),
        ];
        let ready: SmallVec<[Work; 4]> = cases.into_iter().flatten().collect();
        let choice = if ready.len() > 1 { io.random(ready.len() as u64) } else { 0 };
        ready.get(choice as usize).copied()
    }
}
