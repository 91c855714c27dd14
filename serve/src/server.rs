//! The event loop, which keeps the simulation in step with the clock and moves UDP packets.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    net::SocketAddr,
    rc::Rc,
    time::{Duration, Instant},
};

use mio::Events;
use wavetank_protocol::{
    Nanos, Time,
    codec::{Codec, Directory as _, canonical},
    formulas::suspicion_limits,
    member::AddressId,
    message::Packet,
    serf::{payloads::Answer, wire},
    time::{MILLISECOND, SECOND},
    wire::Malformed,
};
use wavetank_sim_core::{
    cluster::{MemoryLimit, Setup, Simulation},
    metrics,
    outcome::{Gauge, Outcome},
    plan::Plan,
    pool::RealOutput,
};

use crate::{
    Error, Notice, Options, Status, check_supported,
    connections::{Connection, MAX_CONNECTIONS},
    consul,
    directory::Cluster,
    is_allowed, keys,
    observer::Observer,
    sockets::{Sockets, Source, reserve_files},
    verdict,
};

/// The longest that one step waits for the sockets.
const MAX_WAIT: Nanos = 50 * MILLISECOND;
/// The most simulated time in one step, so that sockets are served while the simulation catches up.
const MAX_ADVANCE: Nanos = 2 * MAX_WAIT;
/// The most packets, connections or reads that one step takes from each socket.
pub(crate) const BATCH: usize = 16;

/// A simulated cluster on real sockets.
#[derive(Debug)]
pub struct Server<'p> {
    plan: &'p Plan,
    pub(crate) cluster: Cluster<'p>,
    pub(crate) codec: Codec,
    /// The open TCP connections, oldest first.
    pub(crate) connections: BTreeMap<u32, Connection>,
    pub(crate) last_connection: u32,
    pub(crate) buffer: Vec<u8>,
    /// The sockets that may have more to read. They report readiness only when it changes.
    pub(crate) ready: BTreeSet<Source>,
    events: Events,
    /// When the clock started, or `None` while waiting for the first agent.
    pub(crate) started: Option<Instant>,
    /// When the server began to wait for the first agent, and how long it may wait.
    wait: Option<(Instant, Duration)>,
    /// The longest that a running agent can be silent without being declared dead.
    max_silence: Nanos,
    /// The longest lag in each second.
    lags: Gauge,
    /// The current second, and the longest lag in it.
    recent_lag: (u64, Nanos),
    /// The longest lag since the last status.
    unreported_lag: Nanos,
}

impl<'p> Server<'p> {
    /// Starts the plan's first seed, and binds a UDP socket and a TCP listener for each simulated
    /// node. Raises the process's limit on open files.
    ///
    /// # Errors
    ///
    /// Fails if the plan is not [supported](check_supported), a key is missing, the listen address
    /// is not allowed or is in use, or there are too few file descriptors.
    pub fn bind(plan: &'p Plan, options: Options) -> Result<Self, Error> {
        let Options { listen, allow, keys, labels, answer, consul_clients, datacenter, wait } =
            options;
        let datacenter = datacenter.as_deref();
        check_supported(plan)?;
        let (listen, nodes) = (canonical(listen), plan.cluster.simulated_slots());
        let ip = listen.ip();
        if ip.is_unspecified() || ip.is_multicast() {
            let help = "nodes advertise this address, so use a specific one such as 127.0.0.1";
            return Err(Error::Invalid(format!("cannot listen on {ip}: {help}")));
        }
        if !is_allowed(&allow, ip) {
            return Err(Error::Invalid(format!(
                "refusing to listen on {ip}, because simulated members would damage a production \
                 cluster; use a loopback address, or allow a test network with `--allow CIDR`"
            )));
        }
        let mut codec = Codec::new(keys::for_plan(plan, &keys)?, labels);
        // Any simulated node may still have any key.
        codec.pinned_keys = u64::MAX;
        codec.ignores_user_messages = true;
        codec.answer = Some(Answer { payload: answer, after: (0, 0) });
        reserve_files(nodes, MAX_CONNECTIONS)?;
        let running = plan.cluster.each_slot().find(|(_, group, _)| !group.stopped);
        let mut sockets = Sockets::new(AddressId(running.map_or(0, |(slot, ..)| slot.0)), listen)?;
        for id in (0..nodes).map(AddressId) {
            sockets.address(id).map_err(|error| {
                Error::Io(format!(
                    "cannot bind sockets for {nodes} nodes: {error}; use fewer nodes"
                ))
            })?;
        }
        let tags = if consul_clients { consul::client_tags(plan, datacenter) } else { Vec::new() };
        let observer = Rc::new(RefCell::new(Observer::default()));
        let setup = Setup { watch: Some(Box::new(Rc::clone(&observer))), tags, ..Setup::default() };
        let mut sim = Simulation::with(plan, plan.seed, setup);
        // Audits assume that all members are simulated.
        sim.lan_mut().set_audits(false);
        sim.lan_mut().tables().coordinates.prefault();
        let mut cluster = Cluster::new(plan, sim, observer, sockets, allow);
        cluster.datacenter = consul::datacenter(plan, datacenter).filter(|_| consul_clients);
        Ok(Self {
            plan,
            cluster,
            codec,
            connections: BTreeMap::new(),
            last_connection: 0,
            buffer: vec![0; 1 << 16],
            ready: BTreeSet::new(),
            events: Events::with_capacity(1024),
            started: wait.is_none().then(Instant::now),
            wait: wait.map(|timeout| (Instant::now(), timeout)),
            max_silence: max_silence(plan),
            lags: Gauge::new(&metrics::REAL_LAG),
            recent_lag: (0, 0),
            unreported_lag: 0,
        })
    }

    /// Returns the address to join.
    pub fn address(&self) -> SocketAddr {
        self.cluster.sockets.first
    }

    /// Ends the run early if it exceeds a memory limit.
    pub fn limit_memory(&mut self, limit: MemoryLimit) {
        self.cluster.sim.lan_mut().limit_memory(limit);
    }

    /// Returns the current status.
    pub fn status(&mut self) -> Status {
        let sim = &self.cluster.sim;
        let (real, bytes_in, bytes_out) = self.cluster.observer.borrow().totals();
        let time = self.started.map(|_| sim.now().since_start());
        let lag = std::mem::take(&mut self.unreported_lag);
        Status { time, simulated: sim.lan().queued().1, real, bytes_in, bytes_out, lag }
    }

    /// Returns the notices since the last call.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        let mut notices = std::mem::take(&mut self.cluster.observer.borrow_mut().notices);
        notices.sort_by_key(|notice| match notice {
            Notice::Event(at, _) => Some(*at),
            Notice::Warning(_) => None,
        });
        notices
    }

    /// Waits up to 50ms for traffic or for the next simulated event, and handles both. Returns
    /// `false` once the run has ended, or the wait for the first agent has timed out.
    ///
    /// # Errors
    ///
    /// Fails if the operating system cannot poll the sockets.
    pub fn step(&mut self) -> Result<bool, Error> {
        let next_event = self.cluster.sim.lan().next_event_time().since_start();
        let wait = self.clock().map_or(MAX_WAIT, |clock| next_event.saturating_sub(clock));
        let wait = Duration::from_nanos(if self.ready.is_empty() { wait.min(MAX_WAIT) } else { 0 });
        match self.cluster.sockets.poll.poll(&mut self.events, Some(wait)) {
            Err(error) if error.kind() != ErrorKind::Interrupted => {
                return Err(Error::Io(format!("cannot poll sockets: {error}")));
            }
            _ => self.ready.extend(self.events.iter().map(|event| Source::from(event.token()))),
        }
        let is_running = self.advance();
        for source in std::mem::take(&mut self.ready) {
            let has_more = match source {
                Source::Udp(address) => (0..BATCH).all(|_| self.receive_packet(address)),
                Source::Listener(address) => (0..BATCH).all(|_| self.accept(address)),
                Source::Connection(id) => (0..BATCH).all(|_| self.transfer(id)),
            };
            self.ready.extend(has_more.then_some(source));
        }
        self.expire_connections();
        Ok(is_running)
    }

    /// Ends the run and returns its outcome. `early_end` is the reason to report if the run ends
    /// before the plan's duration.
    pub fn finish(mut self, early_end: Option<&str>) -> Outcome {
        let slots = self.plan.cluster.real_slots();
        let names = slots.iter().map(|slot| (slot, self.cluster.name(slot))).collect();
        let timeout = self.wait.filter(|_| self.has_timed_out()).map(|(_, timeout)| timeout);
        let (mut sim, observer) = (self.cluster.sim, self.cluster.observer);
        let end = sim.now().since_start();
        if let Some(why) = early_end.filter(|_| end < self.plan.duration) {
            sim.lan_mut().record_early_end(why.to_owned());
        }
        let mut outcome = sim.finish();
        self.lags.add(self.recent_lag.1 as f64);
        outcome.gauges.push(self.lags);
        let observer = observer.take();
        let agents = verdict::Agents { plan: self.plan, names, observer: &observer };
        let first = self.wait.and_then(|_| agents.missing_first(timeout));
        let absent = first.or_else(|| agents.missing_awaited(&outcome.unlisted.absent));
        let lag = verdict::excessive_lag(self.plan, self.lags.max as Nanos);
        outcome.unlisted.untested = absent.into_iter().chain(lag).collect();
        observer.finish(end, &mut outcome);
        outcome
    }

    /// Returns whether the wait for the first agent has lasted too long.
    fn has_timed_out(&self) -> bool {
        self.started.is_none() && self.wait.is_some_and(|(since, limit)| since.elapsed() >= limit)
    }

    /// Returns the time since the clock started.
    fn clock(&self) -> Option<Nanos> {
        self.started.map(|started| started.elapsed().as_nanos() as Nanos)
    }

    /// Simulates up to the clock, and sends what has reached real agents. Returns whether the run
    /// continues.
    fn advance(&mut self) -> bool {
        let Some(clock) = self.clock() else { return !self.has_timed_out() };
        let sim = &mut self.cluster.sim;
        let (from, next_event) =
            (sim.now().since_start(), sim.lan().next_event_time().since_start());
        let until = clock.min(from + MAX_ADVANCE).min(self.plan.duration);
        sim.advance(Time(until));
        self.update_agents();
        while let Some(output) = self.cluster.sim.lan_mut().next_real_output() {
            match output {
                RealOutput::Packet { from, to, header, messages } => {
                    self.send_packet(from, to, &Packet { messages: &messages, ..header });
                }
                RealOutput::Request { dial, from, to, message } => {
                    self.dial(dial, from, to, message);
                }
                RealOutput::Reply { token, message } => self.reply(token, message),
            }
        }
        // The first event of this step has waited longest.
        self.record_lag(self.clock().unwrap_or(clock), next_event.clamp(from, until));
        let sim = &mut self.cluster.sim;
        if sim.lan_mut().exceeds_memory() {
            sim.lan_mut().record_early_end("memory limit exceeded".to_owned());
        }
        until < self.plan.duration && !sim.lan_mut().exceeds_memory()
    }

    /// Updates the status of real agents, and tells the simulation which of them are members.
    fn update_agents(&mut self) {
        let (now, mut observer) = (self.cluster.sim.now(), self.cluster.observer.borrow_mut());
        let pool = self.cluster.sim.lan_mut();
        while let Some(change) = pool.next_real_change() {
            observer.record_change(change);
        }
        observer.confirm_deaths(now, self.max_silence);
        let changed = observer.take_changed();
        // The simulation may call its watcher.
        drop(observer);
        for (slot, state) in changed {
            if state.status.is_dead_or_left() {
                pool.remove_real_member(slot);
            } else {
                let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
                let tags = wire::tags::decode(self.codec.meta(state.member, state.attributes));
                let tags = tags.iter().flatten().map(|(key, value)| (text(key), text(value)));
                pool.add_real_member(slot, tags.collect());
            }
        }
    }

    fn record_lag(&mut self, clock: Nanos, simulated: Nanos) {
        let (second, longest) = self.recent_lag;
        if clock / SECOND > second {
            self.lags.add(longest as f64);
            self.recent_lag = (clock / SECOND, 0);
        }
        self.recent_lag.1 = self.recent_lag.1.max(clock - simulated);
        self.unreported_lag = self.unreported_lag.max(clock - simulated);
    }

    fn send_packet(&mut self, from: AddressId, to: AddressId, packet: &Packet<'_>) {
        let cluster = &mut self.cluster;
        let (local, slot) = (cluster.local(from), cluster.sim.lan().slot_at(to));
        let Some(to) = cluster.socket_address(from).and(cluster.real_address(to)) else { return };
        for bytes in self.codec.encode_packet(cluster, local.node(), packet) {
            // As on any network, a packet that cannot be sent is lost.
            let sent =
                cluster.sockets.get(from).and_then(|bound| bound.udp.send_to(&bytes, to).ok());
            cluster.observer.borrow_mut().count_received(slot, sent.unwrap_or(0));
        }
    }

    /// Reads one packet for a simulated address. Returns whether there may be more.
    fn receive_packet(&mut self, to: AddressId) -> bool {
        let cluster = &mut self.cluster;
        let (len, from) =
            match cluster.sockets.get(to).map(|bound| bound.udp.recv_from(&mut self.buffer)) {
                Some(Ok((len, from))) => (len, canonical(from)),
                // Windows reports here that an earlier packet was refused.
                Some(Err(error)) => return error.kind() != ErrorKind::WouldBlock,
                None => return false,
            };
        if self.started.is_none() || !cluster.accepts(from) {
            return true;
        }
        let local = cluster.local(to);
        match self.codec.decode_packet(cluster, local.node(), from, &self.buffer[..len]) {
            // The packet itself may have introduced its sender.
            Ok(decoded) => {
                let Some(sender) = cluster.packet_sender(from) else { return true };
                let slot = cluster.sim.lan().slot_at(sender);
                cluster.observer.borrow_mut().count_sent(slot, len, cluster.sim.now());
                decoded
                    .packets()
                    .for_each(|packet| cluster.sim.lan_mut().send_from_real(sender, to, &packet));
            }
            Err(error) => self.warn_unreadable(from, error),
        }
        true
    }

    pub(crate) fn warn_unreadable(&mut self, from: SocketAddr, error: Malformed) {
        let help = match error {
            Malformed::Key | Malformed::Encryption => {
                "; give both sides the same key (`--keyring` or WAVETANK_ENCRYPT_KEY)"
            }
            Malformed::Label => "; give both sides the same label (`cluster.config.label`)",
            _ => "",
        };
        self.cluster.warn(format!("unreadable message from {}: {error}{help}", from.ip()));
    }
}

/// Returns the longest time between an agent's probes, plus the shortest suspicion.
fn max_silence(plan: &Plan) -> Nanos {
    let limits = plan.cluster.configs.iter().map(|config| {
        let between_probes = config.probe_interval * u64::from(config.awareness_max_multiplier);
        between_probes + suspicion_limits(config, plan.cluster.slots()).min
    });
    limits.max().unwrap_or(0)
}
