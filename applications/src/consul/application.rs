//! The applications on a node, which use Consul through their local agent: a DNS resolver, and the
//! contenders for locks (`api/lock.go`, `api/session.go`).
//!
//! They run in their own process, which outlives a crash of the agent.

use std::{collections::BTreeMap, sync::Arc};

use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::MemberId,
    time::{HOUR, MINUTE, SECOND},
};

use super::{
    Agent, Command, Control, Definitions, Done, Error, Event, Lock, LockId, Operation, Request,
    Response, ServiceId, Session, Token, Watch,
};
use crate::program::{CallError, Context, Handler, Input};

/// `DefaultLockWaitTime`: how long a contender's query waits for the lock to become free.
const LOCK_WAIT: Nanos = 15 * SECOND;
/// `default_query_time`: how long a holder's query waits for a change.
const MONITOR_WAIT: Nanos = 5 * MINUTE;
/// The pause after a failed renewal.
const RENEW_RETRY: Nanos = SECOND;

/// Sends an operation to the local agent. Applications have no time limit of their own.
fn ask(cx: &mut impl Context<Agent>, token: Token, operation: Operation, is_probe: bool) {
    cx.call_local(token, Request::Api(operation, is_probe), 24 * HOUR);
}

/// What a contender is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockState {
    /// It does not contend.
    Idle,
    /// It is trying to acquire the lock.
    Waiting,
    /// It acts as the holder, with this session.
    Holding(Session),
}

/// The reason why a holder concluded that it has lost its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// Consul told it that its session no longer holds the lock.
    Told,
    /// Its watches failed too often, the last one with this error.
    WatchFailed(Error),
    /// No renewal succeeded within `renew_timeout`.
    RenewTimeout,
}

/// One process's loop for one lock.
#[derive(Debug)]
struct Contender {
    /// The session of the current round. Answers for other sessions are ignored.
    session: Session,
    has_session: bool,
    is_holder: bool,
    /// The end of the current pause, or [`NEVER`] while an operation is in progress.
    resume_at: Time,
    renew_at: Time,
    renewed: Time,
    failed_watches: u32,
}

impl Contender {
    fn new(cx: &mut impl Context<Agent>, node: MemberId, lock: LockId, delay: Nanos) -> Self {
        Self {
            session: Session { node, lock, nonce: cx.random(Session::NONCES.into()) as u32 },
            has_session: false,
            is_holder: false,
            resume_at: cx.now() + delay,
            renew_at: NEVER,
            renewed: cx.now(),
            failed_watches: 0,
        }
    }

    fn gives_up_at(&self, lock: &Lock) -> Time {
        let timeout = lock.renew_timeout.filter(|_| self.is_holder && lock.ttl > 0);
        timeout.map_or(NEVER, |timeout| self.renewed + timeout)
    }

    fn ask(&self, cx: &mut impl Context<Agent>, operation: Operation) {
        ask(cx, Token::Lock(self.session, operation), operation, false);
    }

    /// Reads the lock's holder as soon as it differs from `seen`, or after `wait`.
    fn watch(&self, cx: &mut impl Context<Agent>, seen: Option<Session>, wait: Nanos) {
        let watch = Watch { lock: self.session.lock, seen, wait, is_consistent: self.is_holder };
        self.ask(cx, Operation::Watch(watch));
    }

    fn wake(&mut self, cx: &mut impl Context<Agent>, lock: &Lock) {
        let now = cx.now();
        if self.gives_up_at(lock) <= now {
            return self.start_over(cx, lock, Loss::RenewTimeout);
        }
        if self.renew_at <= now {
            self.renew_at = NEVER;
            // `RenewPeriodic` ends once a whole TTL has passed without a renewal.
            let limit = lock.ttl.max(lock.renew_timeout.unwrap_or(0));
            if now - self.renewed <= limit || !lock.watches {
                self.ask(cx, Operation::Renew(self.session));
            }
        }
        if self.resume_at <= now {
            self.resume_at = NEVER;
            if self.has_session {
                self.watch(cx, None, 0);
            } else {
                self.ask(cx, Operation::Apply(Command::Create(self.session)));
            }
        }
    }

    /// Releases the lock and then destroys the session, without waiting for the results.
    fn clean_up(&self, cx: &mut impl Context<Agent>) {
        if self.has_session {
            let command = if self.is_holder { Command::Release } else { Command::Destroy };
            self.ask(cx, Operation::Apply(command(self.session)));
        }
    }

    /// Ends the round, as the exit and restart of `consul lock` would.
    fn start_over(&mut self, cx: &mut impl Context<Agent>, lock: &Lock, why: Loss) {
        let Session { node, lock: id, .. } = self.session;
        if self.is_holder {
            cx.emit(Event::LockLost(id, why));
            cx.emit(Event::Lock(id, LockState::Waiting));
        }
        self.clean_up(cx);
        *self = Self::new(cx, node, id, lock.restart_delay);
    }

    fn answered(
        &mut self,
        cx: &mut impl Context<Agent>,
        lock: &Lock,
        operation: Operation,
        result: Result<Done, Error>,
    ) {
        let (now, own) = (cx.now(), self.session);
        match (operation, result) {
            (Operation::Renew(_), Ok(Done::Written(true))) => {
                (self.renewed, self.renew_at) = (now, now + lock.renew_interval);
            }
            (Operation::Renew(_), Ok(_)) if !lock.watches => self.start_over(cx, lock, Loss::Told),
            (Operation::Renew(_), Ok(_)) => {}
            (Operation::Renew(_), Err(_)) => self.renew_at = now + RENEW_RETRY,
            (Operation::Apply(Command::Create(_)), Ok(_)) => {
                (self.has_session, self.renewed) = (true, now);
                // The first renewal is early, so that renewals are not in step with the timeline.
                if lock.ttl > 0 {
                    self.renew_at = now + 1 + cx.random(lock.renew_interval);
                }
                self.watch(cx, None, 0);
            }
            (Operation::Apply(Command::Acquire(_)), Ok(Done::Written(true))) => {
                self.is_holder = true;
                cx.emit(Event::Lock(own.lock, LockState::Holding(own)));
                if lock.watches {
                    self.watch(cx, Some(own), MONITOR_WAIT);
                }
            }
            // The contender reads the key again, and pauses only if it is still free.
            (Operation::Apply(Command::Acquire(_)), Ok(_)) => self.watch(cx, Some(own), 0),
            (_, Ok(Done::Holder(holder))) if self.is_holder && holder == Some(own) => {
                self.failed_watches = 0;
                self.watch(cx, holder, MONITOR_WAIT);
            }
            (_, Ok(_)) if self.is_holder => self.start_over(cx, lock, Loss::Told),
            (_, Ok(Done::Holder(Some(other)))) => self.watch(cx, Some(other), LOCK_WAIT),
            (Operation::Watch(Watch { seen, .. }), Ok(_)) if seen == Some(own) => {
                self.resume_at = now + lock.retry_interval;
            }
            (_, Ok(_)) => self.ask(cx, Operation::Apply(Command::Acquire(own))),
            (_, Err(_)) if self.is_holder && self.failed_watches < lock.monitor_retries => {
                self.failed_watches += 1;
                self.resume_at = now + lock.monitor_retry_time;
            }
            (_, Err(error)) => self.start_over(cx, lock, Loss::WatchFailed(error)),
        }
    }
}

/// The applications on one node.
#[derive(Debug)]
pub struct Application {
    node: MemberId,
    definitions: Arc<Definitions>,
    /// The time of the next DNS query for each service. Empty if the node makes no queries.
    queries: Vec<Time>,
    is_probe: bool,
    contenders: BTreeMap<LockId, Contender>,
}

impl Application {
    /// Starts the applications, which neither query DNS nor contend for a lock yet.
    pub fn new(node: MemberId, definitions: Arc<Definitions>) -> Self {
        let (queries, contenders) = (Vec::new(), BTreeMap::new());
        Self { node, definitions, queries, is_probe: false, contenders }
    }

    /// Starts to query DNS. The queries of a probe do not affect the agent's choice of server.
    pub fn start_queries(&mut self, cx: &mut impl Context<Agent>, is_probe: bool) {
        let Definitions { services, query_interval, .. } = &*self.definitions;
        // Only a resolver that has run since before the start has cached answers.
        let cached = if cx.now() == Time::ZERO { Nanos::MAX } else { 0 };
        let pauses = services.iter().map(|s| s.dns_ttl.min(cached).max(*query_interval));
        self.queries = pauses.map(|pause| cx.now() + cx.random(pause)).collect();
        self.is_probe = is_probe;
    }

    /// Stops querying DNS.
    pub fn stop_queries(&mut self) {
        self.queries.clear();
    }

    fn resolved(
        &mut self,
        cx: &mut impl Context<Agent>,
        id: ServiceId,
        sent: Time,
        result: Result<Done, Error>,
    ) {
        let listing = result.and_then(|done| match done {
            Done::Listed(listing) => Ok(listing),
            _ => Err(Error::Connection),
        });
        // An empty answer is NXDOMAIN, whose SOA record forbids caching.
        if listing.as_ref().is_ok_and(|listing| !listing.is_empty())
            && let Some(next) = self.queries.get_mut(usize::from(id))
        {
            let expires = cx.now() + self.definitions.services[usize::from(id)].dns_ttl;
            *next = expires.max(*next);
        }
        cx.emit(Event::Resolved(id, sent, listing));
    }
}

impl Handler<Agent> for Application {
    fn next_wake(&self) -> Time {
        let locks = self.contenders.iter().map(|(id, contender)| {
            let gives_up_at = contender.gives_up_at(&self.definitions.locks[usize::from(*id)]);
            contender.resume_at.min(contender.renew_at).min(gives_up_at)
        });
        locks.chain(self.queries.iter().copied()).min().unwrap_or(NEVER)
    }

    fn handle(&mut self, cx: &mut impl Context<Agent>, input: Input<'_, Agent>) {
        let (now, locks) = (cx.now(), &self.definitions.locks);
        match input {
            Input::Wake => {
                for (id, next) in (0..).zip(&mut self.queries).filter(|(_, next)| **next <= now) {
                    *next = now + self.definitions.query_interval;
                    cx.emit(Event::Queried(id));
                    ask(cx, Token::Query(id, now), Operation::Query(id), self.is_probe);
                }
                for (id, contender) in &mut self.contenders {
                    contender.wake(cx, &locks[usize::from(*id)]);
                }
            }
            Input::Control(Control::Contend(id, delay)) if !self.contenders.contains_key(&id) => {
                self.contenders.insert(id, Contender::new(cx, self.node, id, delay));
                cx.emit(Event::Lock(id, LockState::Waiting));
            }
            Input::Control(Control::Withdraw(id, is_graceful)) => {
                let Some(contender) = self.contenders.remove(&id) else { return };
                cx.emit(Event::Lock(id, LockState::Idle));
                if is_graceful {
                    contender.clean_up(cx);
                }
            }
            Input::Response(token, result) => {
                let result = match result {
                    Ok(Response::Forward(result)) => result,
                    Err(CallError::Refused) => Err(Error::Refused),
                    Ok(_) | Err(_) => Err(Error::Connection),
                };
                match token {
                    Token::Query(id, sent) => self.resolved(cx, id, sent, result),
                    Token::Lock(session, Operation::Apply(Command::Release(_))) => {
                        let destroy = Operation::Apply(Command::Destroy(session));
                        ask(cx, Token::Lock(session, destroy), destroy, false);
                    }
                    Token::Lock(session, operation) => {
                        let contender = self.contenders.get_mut(&session.lock);
                        if let Some(contender) = contender.filter(|c| c.session == session) {
                            contender.answered(
                                cx,
                                &locks[usize::from(session.lock)],
                                operation,
                                result,
                            );
                        }
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }
}
