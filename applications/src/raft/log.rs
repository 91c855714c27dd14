//! The state that a Raft server keeps on disk: its term, its vote and its log.

use std::sync::Arc;

use wavetank_protocol::member::AddressId;

/// An election term, starting at 1.
pub type Term = u64;
/// A position in the log, starting at 1.
pub type Index = u64;

/// A server's ID. Consul uses the node ID, which is stored in the data directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServerId(pub u64);

/// A server in a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Server {
    /// The server's ID.
    pub id: ServerId,
    /// The server's address when it was added.
    pub address: AddressId,
    /// Whether the server counts toward the quorum.
    pub is_voter: bool,
}

/// The servers of a cluster (`configuration.go: Configuration`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configuration(pub Arc<[Server]>);

/// A change of one server in a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Adds a voter, or promotes a non-voter and updates its address.
    AddVoter(ServerId, AddressId),
    /// Adds a non-voter, or updates the address of an existing server.
    AddNonvoter(ServerId, AddressId),
    /// Removes a server.
    Remove(ServerId),
}

impl Configuration {
    /// Returns the server with this ID.
    pub fn get(&self, id: ServerId) -> Option<Server> {
        self.0.iter().copied().find(|server| server.id == id)
    }

    /// Returns whether the server with this ID is a voter.
    pub fn has_vote(&self, id: ServerId) -> bool {
        self.get(id).is_some_and(|server| server.is_voter)
    }

    /// Iterates over the voters.
    pub fn voters(&self) -> impl Iterator<Item = Server> + '_ {
        self.0.iter().copied().filter(|server| server.is_voter)
    }

    /// Returns the number of voters that make a majority.
    pub fn quorum(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// Applies a change. Returns `None` if the result has no voter or a duplicate address
    /// (`configuration.go: nextConfiguration`).
    pub(super) fn with(&self, change: Change) -> Option<Self> {
        let mut servers = self.0.to_vec();
        match change {
            Change::Remove(id) => servers.retain(|server| server.id != id),
            Change::AddVoter(id, address) | Change::AddNonvoter(id, address) => {
                if servers.iter().any(|server| server.address == address && server.id != id) {
                    return None;
                }
                let is_voter = matches!(change, Change::AddVoter(..)) || self.has_vote(id);
                match servers.iter_mut().find(|server| server.id == id) {
                    Some(server) => *server = Server { id, address, is_voter },
                    None => servers.push(Server { id, address, is_voter }),
                }
            }
        }
        servers.iter().any(|server| server.is_voter).then(|| Self(servers.into()))
    }
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Data {
    /// The first entry of a leader's term.
    Noop,
    /// A command for the application.
    Command(u64),
    /// A new configuration, which takes effect as soon as it is appended.
    Configuration(Configuration),
}

/// A log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The term of the leader that created it.
    pub term: Term,
    /// Its content.
    pub data: Data,
}

/// A server's persistent state. Compacted entries stay in `log`, where they stand for the snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Storage {
    /// The current term.
    pub term: Term,
    /// The last vote, with its term.
    pub vote: Option<(Term, ServerId)>,
    /// The log. The entry with index 1 comes first.
    pub log: Vec<Entry>,
    /// The last index in the latest snapshot.
    pub snapshot: Index,
    /// The last index that was deleted from the log, so that it cannot be replicated.
    pub compacted: Index,
    /// The configuration from `peers.json`, and the last index that it overrides.
    pub recovered: Option<(Index, Configuration)>,
}

impl Storage {
    /// Returns the state of a new cluster: term 1, and the configuration as the first entry.
    pub fn bootstrapped(configuration: Configuration) -> Self {
        let log = vec![Entry { term: 1, data: Data::Configuration(configuration) }];
        Self { term: 1, log, ..Self::default() }
    }

    /// Replaces the configuration, as `peers.json` does. It has no effect on an empty log, for
    /// which the real server refuses to start (`api.go: RecoverCluster`).
    pub fn recover(&mut self, configuration: Configuration) {
        self.recovered = Some((self.last_index(), configuration)).filter(|(index, _)| *index > 0);
    }

    /// Returns the index of the last entry, or 0 if the log is empty.
    pub fn last_index(&self) -> Index {
        self.log.len() as Index
    }

    /// Returns the entry at an index.
    pub fn entry(&self, index: Index) -> Option<&Entry> {
        self.log.get(index.checked_sub(1)? as usize)
    }

    /// Returns the term of the entry at an index, or 0 if there is none.
    pub fn term_at(&self, index: Index) -> Term {
        self.entry(index).map_or(0, |entry| entry.term)
    }

    /// Returns the term and index of the last entry. Logs are compared by this pair.
    pub fn last(&self) -> (Term, Index) {
        (self.term_at(self.last_index()), self.last_index())
    }

    /// Returns the latest configuration with its index, and whether it is known to be committed.
    pub(super) fn configuration(&self) -> (Index, Configuration, bool) {
        let (base, recovered) = self.recovered.clone().unwrap_or_default();
        let found = (base + 1..=self.last_index()).rev().find_map(|index| {
            let Data::Configuration(configuration) = &self.entry(index)?.data else { return None };
            Some((index, configuration.clone(), false))
        });
        found.unwrap_or((base, recovered, true))
    }
}
