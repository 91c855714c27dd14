//! The replicated state: nodes, services, sessions and locks, and the log commands that change it
//! (`state/catalog.go`, `state/session.go`, `state/kvs.go`).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use wavetank_protocol::{Time, member::MemberId};

use super::{Definitions, Error, Health, LockId, ServiceId};

/// The nodes that a DNS answer lists for a service. Equal pointers mean that nothing has changed.
pub type Listing = Arc<BTreeSet<MemberId>>;

/// A session, which belongs to one contender for one lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Session {
    /// The node whose checks the session depends on.
    pub node: MemberId,
    /// The lock.
    pub lock: LockId,
    /// Distinguishes the node's sessions for the lock. It is below [`Self::NONCES`].
    pub nonce: u32,
}

impl Session {
    /// The number of different nonces.
    pub const NONCES: u32 = 1 << 20;
}

/// A command in the Raft log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// A write whose content does not matter.
    Write,
    /// Stands for all writes before a converged start.
    Genesis,
    /// Records whether a Nomad client is ready.
    Client(MemberId, bool),
    /// Records whether a node's `serfHealth` passes.
    NodeHealth(MemberId, bool),
    /// Removes a node with its services and sessions.
    RemoveNode(MemberId),
    /// Registers an instance with its health, or deregisters it.
    Instance(MemberId, ServiceId, Option<Health>),
    /// Creates a session.
    Create(Session),
    /// Ends a session.
    Destroy(Session),
    /// Acquires a session's lock.
    Acquire(Session),
    /// Releases a session's lock.
    Release(Session),
}

/// The values of [`Command::Instance`], in the order of their codes.
const HEALTHS: [Option<Health>; 4] =
    [Some(Health::Passing), Some(Health::Warning), Some(Health::Critical), None];

impl Command {
    /// Encodes the command as 4 bits of kind, 24 of node, 16 of service or lock and 20 of value.
    pub fn encode(self) -> u64 {
        let of_session = |kind, Session { node, lock, nonce }| (kind, node, lock, nonce);
        let (kind, node, index, value): (u64, _, _, _) = match self {
            Self::Write => (0, MemberId(0), 0, 0),
            Self::Genesis => (1, MemberId(0), 0, 0),
            Self::Client(node, is_ready) => (2, node, 0, is_ready.into()),
            Self::NodeHealth(node, passes) => (3, node, 0, passes.into()),
            Self::RemoveNode(node) => (4, node, 0, 0),
            Self::Instance(node, id, health) => (5, node, id, health.map_or(3, |h| h as u32)),
            Self::Create(session) => of_session(6, session),
            Self::Destroy(session) => of_session(7, session),
            Self::Acquire(session) => of_session(8, session),
            Self::Release(session) => of_session(9, session),
        };
        kind << 60 | u64::from(node.0) << 36 | u64::from(index) << 20 | u64::from(value)
    }

    /// Reverses [`Self::encode`].
    pub fn decode(word: u64) -> Self {
        let (node, index) = (MemberId((word >> 36) as u32 & 0xff_ffff), (word >> 20) as u16);
        let value = word as u32 % Session::NONCES;
        let session = Session { node, lock: index, nonce: value };
        match word >> 60 {
            1 => Self::Genesis,
            2 => Self::Client(node, value == 1),
            3 => Self::NodeHealth(node, value == 1),
            4 => Self::RemoveNode(node),
            5 => Self::Instance(node, index, HEALTHS[value as usize]),
            6 => Self::Create(session),
            7 => Self::Destroy(session),
            8 => Self::Acquire(session),
            9 => Self::Release(session),
            _ => Self::Write,
        }
    }
}

/// An effect of a command that applications can notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// DNS lists an instance.
    Listed(MemberId, ServiceId),
    /// DNS no longer lists an instance. The flag is set if the node's health or removal caused it.
    Unlisted(MemberId, ServiceId, bool),
    /// The catalog no longer has an instance.
    Deregistered(MemberId, ServiceId),
    /// A session no longer holds its lock.
    Freed(Session, EndReason),
}

/// The reason why a session lost its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// The holder released it.
    Released,
    /// The session was destroyed by its owner or by its TTL.
    Destroyed,
    /// The node's `serfHealth` became critical.
    NodeFailed,
    /// The node was deregistered.
    NodeLeft,
    /// A service's check became critical or was removed.
    CheckFailed,
}

impl EndReason {
    /// Returns the reason's name in traces.
    pub const fn name(self) -> &'static str {
        ["released", "destroyed", "node failed", "node left", "check failed"][self as usize]
    }
}

/// A node in the catalog.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// Whether `serfHealth` passes, or `None` until the leader has registered that check.
    pub serf_health: Option<bool>,
    /// The health that the node's agent last reported for each of its services.
    pub services: BTreeMap<ServiceId, Health>,
}

/// One server's copy of the replicated state.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The registered nodes.
    pub nodes: BTreeMap<MemberId, Node>,
    /// The DNS answer for each service.
    pub listings: Vec<Listing>,
    /// The valid sessions.
    pub sessions: BTreeSet<Session>,
    /// The session that holds each lock.
    pub holders: Vec<Option<Session>>,
    /// When each lock's lock-delay ends. Each server notes this by its own clock.
    pub delays: Vec<Time>,
    /// The effects that the owner has yet to take.
    pub effects: Vec<Effect>,
}

impl Catalog {
    /// Creates an empty catalog.
    pub fn new(definitions: &Definitions) -> Self {
        Self {
            listings: definitions.services.iter().map(|_| Listing::default()).collect(),
            holders: vec![None; definitions.locks.len()],
            delays: vec![Time::ZERO; definitions.locks.len()],
            ..Self::default()
        }
    }

    /// Applies a command, and returns `false` if it is an acquisition of a lock that is held.
    ///
    /// # Errors
    ///
    /// Fails to create a session whose checks are missing or critical, and to acquire a lock with a
    /// session that has ended.
    pub fn apply(&mut self, all: &Definitions, command: Command, now: Time) -> Result<bool, Error> {
        match command {
            Command::Write | Command::Genesis | Command::Client(..) => {}
            Command::NodeHealth(name, passes) => {
                self.nodes.entry(name).or_default().serf_health = Some(passes);
                self.node_changed(all, name, EndReason::NodeFailed, now);
            }
            Command::RemoveNode(name) => {
                let services = self.nodes.remove(&name).unwrap_or_default().services;
                self.node_changed(all, name, EndReason::NodeLeft, now);
                self.effects.extend(services.into_keys().map(|id| Effect::Deregistered(name, id)));
            }
            Command::Instance(name, id, Some(health)) => {
                self.nodes.entry(name).or_default().services.insert(id, health);
                self.node_changed(all, name, EndReason::CheckFailed, now);
            }
            Command::Instance(name, id, None) => {
                if self.nodes.get_mut(&name).and_then(|node| node.services.remove(&id)).is_some() {
                    self.node_changed(all, name, EndReason::CheckFailed, now);
                    self.effects.push(Effect::Deregistered(name, id));
                }
            }
            Command::Create(session) if self.supports(all, session) => {
                self.sessions.insert(session);
            }
            Command::Acquire(session) if self.sessions.contains(&session) => {
                return Ok(
                    *self.holders[usize::from(session.lock)].get_or_insert(session) == session
                );
            }
            Command::Create(_) | Command::Acquire(_) => return Err(Error::InvalidSession),
            Command::Destroy(session) => self.invalidate(all, session, EndReason::Destroyed, now),
            Command::Release(session) => _ = self.free(session, EndReason::Released),
        }
        Ok(true)
    }

    /// Returns whether a session's node and checks are registered and not critical.
    fn supports(&self, all: &Definitions, session: Session) -> bool {
        let lock = &all.locks[usize::from(session.lock)];
        self.nodes.get(&session.node).is_some_and(|node| {
            let is_fine = |id| node.services.get(id).is_some_and(|h| *h != Health::Critical);
            (!lock.checks_node || node.serf_health == Some(true)) && lock.checks.iter().all(is_fine)
        })
    }

    /// Updates the DNS answers and the sessions that depend on a node.
    fn node_changed(&mut self, all: &Definitions, name: MemberId, why: EndReason, now: Time) {
        let node = self.nodes.get(&name).filter(|node| node.serf_health != Some(false));
        for (id, listing) in (0..).zip(&mut self.listings) {
            let is_listed =
                node.and_then(|node| node.services.get(&id)).is_some_and(|h| all.lists(*h));
            if is_listed && !listing.contains(&name) {
                Arc::make_mut(listing).insert(name);
                self.effects.push(Effect::Listed(name, id));
            } else if !is_listed && listing.contains(&name) {
                Arc::make_mut(listing).remove(&name);
                self.effects.push(Effect::Unlisted(name, id, why != EndReason::CheckFailed));
            }
        }
        let first = Session { node: name, lock: 0, nonce: 0 };
        let own = self.sessions.range(first..).take_while(|session| session.node == name);
        let ended: Vec<Session> = own.copied().filter(|s| !self.supports(all, *s)).collect();
        for session in ended {
            self.invalidate(all, session, why, now);
        }
    }

    /// Ends a session. If it holds its lock, the lock-delay starts.
    fn invalidate(&mut self, all: &Definitions, session: Session, why: EndReason, now: Time) {
        self.sessions.remove(&session);
        if self.free(session, why) {
            let lock = usize::from(session.lock);
            self.delays[lock] = now + all.locks[lock].lock_delay;
        }
    }

    /// Frees a session's lock, and returns whether the session held it.
    fn free(&mut self, session: Session, why: EndReason) -> bool {
        let held = self.holders[usize::from(session.lock)].take_if(|holder| *holder == session);
        self.effects.extend(held.map(|session| Effect::Freed(session, why)));
        held.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_round_trip_through_their_encoding() {
        let node = MemberId((1 << 24) - 1);
        let session = Session { node, lock: u16::MAX, nonce: Session::NONCES - 1 };
        let of_sessions = [Command::Create, Command::Destroy, Command::Acquire, Command::Release];
        let others = [Command::Genesis, Command::Client(node, true), Command::RemoveNode(node)];
        let instances = HEALTHS.map(|health| Command::Instance(node, 7, health));
        for command in
            of_sessions.map(|make| make(session)).into_iter().chain(others).chain(instances)
        {
            assert_eq!(Command::decode(command.encode()), command);
        }
    }
}
