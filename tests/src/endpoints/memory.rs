//! A lossless network in memory, with a virtual clock.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    time::{Duration, Instant},
};

use wavetank_protocol::{Config, ConnectionId, Error, Transmit};

use super::Node;

const FIRST_PORT: u16 = 7000;
/// TCP data arrives in pieces of this many bytes.
const SEGMENT: usize = 7;

/// Returns the address of the node with this index.
pub fn address(index: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, 1], FIRST_PORT + index as u16))
}

/// Returns the settings of the node with this index, whose name is `nINDEX`.
pub fn config(index: usize) -> Config {
    let mut config = Config::lan(format!("n{index}"), address(index));
    config.seed = Some(index as u64);
    config
}

/// Nodes at the addresses that [`address`] returns.
pub struct Network<N: Node> {
    /// The current time.
    pub now: Instant,
    /// The nodes. Set one to `None` to crash it.
    pub nodes: Vec<Option<N>>,
    /// Each node's events so far.
    pub events: Vec<Vec<N::Event>>,
    /// The errors of all nodes so far.
    pub errors: Vec<Error>,
    /// The dialer's end of each accepted connection.
    dialers: BTreeMap<(usize, ConnectionId), (usize, ConnectionId)>,
}

impl<N: Node> Network<N> {
    /// Creates `count` nodes from their indices and the start time.
    pub fn new(count: usize, create: impl Fn(usize, Instant) -> N) -> Self {
        let now = Instant::now();
        let nodes = (0..count).map(|index| Some(create(index, now))).collect();
        let events = (0..count).map(|_| Vec::new()).collect();
        Self { now, nodes, events, errors: Vec::new(), dialers: BTreeMap::new() }
    }

    /// Calls a running node with the current time.
    pub fn call<R>(&mut self, index: usize, call: impl FnOnce(&mut N, Instant) -> R) -> R {
        call(self.nodes[index].as_mut().expect("the node is running"), self.now)
    }

    /// Advances the clock, and delivers all traffic without delay.
    pub fn run(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        while self.now < end {
            self.step(end);
        }
    }

    /// Delivers all traffic, then handles the next timer, or waits until `end` if that is earlier.
    pub fn step(&mut self, end: Instant) {
        while (0..self.nodes.len()).filter(|&index| self.flush(index)).count() > 0 {}
        let deadlines = self.nodes.iter().flatten().filter_map(N::poll_timeout);
        self.now = deadlines.fold(end, Instant::min);
        self.nodes.iter_mut().flatten().for_each(|node| node.handle_timeout(self.now));
    }

    /// Performs a node's transmits, and returns whether there were any.
    fn flush(&mut self, from: usize) -> bool {
        let Some(node) = &mut self.nodes[from] else { return false };
        self.events[from].extend(std::iter::from_fn(|| node.poll_event()));
        let transmits: Vec<Transmit> = std::iter::from_fn(|| node.poll_transmit()).collect();
        let (now, index) = (self.now, |to: &SocketAddr| usize::from(to.port() - FIRST_PORT));
        for transmit in &transmits {
            match transmit {
                Transmit::Packet { to, bytes } => {
                    let node = self.nodes[index(to)].as_mut();
                    let result = node.map(|node| node.handle_packet(now, address(from), bytes));
                    self.errors.extend(result.and_then(Result::err));
                }
                Transmit::Request { connection, to, bytes } => {
                    let Some(node) = &mut self.nodes[index(to)] else {
                        self.write((from, *connection), &[], true);
                        continue;
                    };
                    let accepted = (index(to), node.accept(now));
                    self.dialers.insert(accepted, (from, *connection));
                    self.write(accepted, bytes, false);
                }
                Transmit::Reply { connection, bytes } => self.reply((from, *connection), bytes),
                Transmit::Close { connection } => self.reply((from, *connection), &[]),
            }
        }
        !transmits.is_empty()
    }

    fn reply(&mut self, accepted: (usize, ConnectionId), bytes: &[u8]) {
        if let Some(dialer) = self.dialers.remove(&accepted) {
            self.write(dialer, bytes, true);
        }
    }

    fn write(&mut self, (index, id): (usize, ConnectionId), bytes: &[u8], then_close: bool) {
        let Some(node) = &mut self.nodes[index] else { return };
        let results = bytes.chunks(SEGMENT).map(|data| node.handle_data(self.now, id, data));
        self.errors.extend(results.filter_map(Result::err));
        if then_close {
            node.handle_closed(self.now, id);
        }
    }
}
