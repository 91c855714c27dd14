//! A few Raft servers with an in-memory network and disks, on a virtual clock.
//!
//! Every event is checked against Raft's safety properties, so each test checks them too.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_applications::{
    program::CallId,
    raft::{
        Config, Configuration, Entry, Event, Index, Io, Raft, Request, Response, Role, Rpc, Server,
        ServerId, Storage, Term, Token,
    },
};
use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::AddressId,
    rng::{CounterRng, Rng, RngKeys},
    time::MILLISECOND,
};

/// The time that a message takes.
pub const LATENCY: Nanos = MILLISECOND;

/// Returns the ID and address of the server with this number.
pub fn identity(node: usize) -> (ServerId, AddressId) {
    (ServerId(node as u64), AddressId(node as u32))
}

/// Returns the configuration in which the first `count` servers vote.
pub fn voters(count: usize) -> Configuration {
    let voter = |(id, address)| Server { id, address, is_voter: true };
    Configuration((0..count).map(identity).map(voter).collect())
}

enum Input {
    Request(CallId, Request),
    /// The end of a call. Only the first one for each call has an effect.
    Response(CallId, Option<Response>),
    Stored,
}

/// Everything outside the servers.
pub struct World {
    pub now: Time,
    pub rng: CounterRng,
    /// The time that each server's disk takes for a write.
    pub disks: BTreeMap<usize, Nanos>,
    /// The senders and receivers between which messages are lost.
    pub blocked: BTreeSet<(usize, usize)>,
    /// The number of disk writes of each server.
    pub writes: BTreeMap<usize, u64>,
    pub events: Vec<(Time, usize, Event)>,
    /// The inputs on their way to each server, by time and sequence number.
    inputs: BTreeMap<(Time, u64), (usize, Input)>,
    /// The caller and token of each open call.
    calls: BTreeMap<CallId, (usize, Token)>,
    count: u64,
}

impl World {
    fn schedule(&mut self, after: Nanos, node: usize, input: Input) {
        self.count += 1;
        self.inputs.insert((self.now + after, self.count), (node, input));
    }

    fn transmit(&mut self, from: usize, to: usize, input: Input) {
        if !self.blocked.contains(&(from, to)) {
            self.schedule(LATENCY, to, input);
        }
    }
}

/// One server's view of the world.
pub struct NodeIo<'a>(usize, &'a mut World);

impl Io for NodeIo<'_> {
    fn now(&self) -> Time {
        self.1.now
    }

    fn random(&mut self, limit: Nanos) -> Nanos {
        self.1.rng.below_u64(limit)
    }

    fn send(&mut self, to: Server, token: Token, request: Request, timeout: Nanos) {
        let Self(node, world) = self;
        let call = CallId(world.count);
        world.calls.insert(call, (*node, token));
        world.schedule(timeout, *node, Input::Response(call, None));
        world.transmit(*node, to.id.0 as usize, Input::Request(call, request));
    }

    fn reply(&mut self, call: CallId, response: Response) {
        if let Some(&(caller, _)) = self.1.calls.get(&call) {
            self.1.transmit(self.0, caller, Input::Response(call, Some(response)));
        }
    }

    fn store(&mut self) -> bool {
        *self.1.writes.entry(self.0).or_default() += 1;
        let Some(&latency) = self.1.disks.get(&self.0) else { return true };
        self.1.schedule(latency, self.0, Input::Stored);
        false
    }

    fn emit(&mut self, event: Event) {
        self.1.events.push((self.1.now, self.0, event));
    }
}

/// Servers that are numbered from 0.
pub struct Cluster {
    pub world: World,
    pub servers: Vec<Raft>,
    /// Each committed entry, and when it was first committed.
    pub committed: Vec<(Entry, Time)>,
    config: Config,
    led_terms: BTreeSet<Term>,
}

impl Cluster {
    /// Starts one follower from each data directory.
    pub fn start(config: Config, seed: u64, directories: Vec<Storage>) -> Self {
        let mut world = World {
            now: Time::ZERO,
            rng: RngKeys::new(seed).stream(0),
            disks: BTreeMap::new(),
            blocked: BTreeSet::new(),
            writes: BTreeMap::new(),
            events: Vec::new(),
            inputs: BTreeMap::new(),
            calls: BTreeMap::new(),
            count: 0,
        };
        let start = |(node, storage)| {
            Raft::new(&mut NodeIo(node, &mut world), config, identity(node), storage)
        };
        let servers = directories.into_iter().enumerate().map(start).collect();
        Self { world, servers, committed: Vec::new(), config, led_terms: BTreeSet::new() }
    }

    /// Starts `count` voters and one empty server, and makes server 0 the leader in term 2.
    pub fn led(config: Config, seed: u64, count: usize) -> Self {
        let mut directories = vec![Storage::bootstrapped(voters(count)); count];
        directories.push(Storage::default());
        let mut cluster = Self::start(config, seed, directories);
        cluster.elect(0);
        cluster.run(10 * LATENCY);
        assert_eq!(cluster.leaders(), [0]);
        cluster
    }

    /// Makes a server campaign at once, as if the leader had asked it to take over.
    pub fn elect(&mut self, node: usize) {
        let rpc = Rpc::TimeoutNow;
        let request = Request { from: identity(node), term: 0, rpc };
        self.with(node, |raft, io| raft.request(io, CallId(u64::MAX), request));
    }

    /// Calls a server, and checks the events that it emits.
    pub fn with<T>(
        &mut self,
        node: usize,
        call: impl FnOnce(&mut Raft, &mut NodeIo<'_>) -> T,
    ) -> T {
        let first = self.world.events.len();
        let result = call(&mut self.servers[node], &mut NodeIo(node, &mut self.world));
        let log = &self.servers[node].storage().log;
        for &(now, _, event) in &self.world.events[first..] {
            if let Event::Entered(Role::Leader, term) = event {
                assert!(self.led_terms.insert(term), "term {term} has two leaders");
            } else if let Event::Committed(index) = event {
                let (log, known) = (&log[..index as usize], self.committed.len());
                let agrees = self.committed.iter().zip(log).all(|(old, new)| old.0 == *new);
                assert!(agrees, "server {node} committed another history");
                self.committed.extend(log.iter().skip(known).map(|entry| (entry.clone(), now)));
            }
        }
        result
    }

    pub fn propose(&mut self, node: usize, command: u64) -> Index {
        self.with(node, |raft, io| raft.propose(io, command)).expect("the server leads")
    }

    /// Replaces a server's process and keeps its data.
    pub fn restart(&mut self, node: usize) {
        self.world.calls.retain(|_, (caller, _)| *caller != node);
        self.world.inputs.retain(|_, (to, input)| *to != node || !matches!(input, Input::Stored));
        let storage = self.servers.remove(node).into_storage();
        let io = &mut NodeIo(node, &mut self.world);
        self.servers.insert(node, Raft::new(io, self.config, identity(node), storage));
    }

    /// Drops all messages to and from a server.
    pub fn isolate(&mut self, node: usize) {
        let others = 0..self.servers.len();
        self.world.blocked.extend(others.flat_map(|other| [(node, other), (other, node)]));
    }

    /// Ends all network and disk faults.
    pub fn heal(&mut self) {
        self.world.blocked.clear();
        self.world.disks.clear();
    }

    /// Advances the clock.
    pub fn run(&mut self, duration: Nanos) {
        let end = self.world.now + duration;
        loop {
            let (wake, node) = self.servers.iter().map(Raft::next_wake).zip(0..).min().unwrap();
            let input = self.world.inputs.first_key_value().map_or(NEVER, |(key, _)| key.0);
            self.world.now = wake.min(input).clamp(self.world.now, end);
            if wake.min(input) > end {
                return;
            } else if wake <= input {
                self.with(node, |raft, io| raft.wake(io));
            } else {
                self.deliver();
            }
        }
    }

    fn deliver(&mut self) {
        let (_, (node, input)) = self.world.inputs.pop_first().unwrap();
        self.with(node, |raft, io| match input {
            Input::Request(call, request) => raft.request(io, call, request),
            Input::Response(call, response) => {
                if let Some((_, token)) = io.1.calls.remove(&call) {
                    raft.response(io, token, response);
                }
            }
            Input::Stored => raft.stored(io),
        });
    }

    /// Returns the servers that are in the leader state.
    pub fn leaders(&self) -> Vec<usize> {
        (0..self.servers.len()).filter(|node| self.servers[*node].role() == Role::Leader).collect()
    }

    pub fn storage(&self, node: usize) -> &Storage {
        self.servers[node].storage()
    }

    /// Returns the highest index that any server has committed.
    pub fn commit(&self) -> Index {
        self.committed.len() as Index
    }

    /// Returns when a server first emitted a matching event.
    pub fn time_of(&self, node: usize, matches: impl Fn(Event) -> bool) -> Option<Time> {
        let mut events = self.world.events.iter();
        events.find(|(_, other, event)| *other == node && matches(*event)).map(|found| found.0)
    }
}
