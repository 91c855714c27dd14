//! The lines that products log next to those of memberlist and Serf: starts, leaves, joins, DNS
//! lookups, and failed writes to dskit's ring.

use wavetank_applications::app::{self, Kind, quorum::required_replicas};
use wavetank_protocol::{
    Nanos, Time,
    member::{AddressId, MemberId},
    swim::{self, JoinInitiator},
    time::SECOND,
};
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{
    Slot,
    watch::{AppStep, Event, EventContext},
};

use super::{Level, Message, log::Log, memberlist::address_in, tables::GRPC_PORT};

/// The DNS name of a node's peers, which scenarios do not specify.
const PEERS_NAME: &str = "peers.example";
/// How often a ring without a quorum logs a failed write. Real ones log each write.
const WRITE_INTERVAL: Nanos = 10 * SECOND;

/// The software that embeds memberlist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Product {
    Library,
    Serf,
    Consul,
    Nomad,
    Alertmanager,
    Dskit,
    Docker,
}

/// The state that a product's own lines need.
#[derive(Debug)]
pub(super) struct ProductLog<'p> {
    pub(super) scenario: &'p CheckedScenario,
    pub(super) kind: Product,
    /// Whether a converged start is still being set up.
    pub(super) is_converging: bool,
    /// Whether a converged start is logged as if the processes started at that time.
    pub(super) logs_convergence: bool,
    /// When the next write to the ring fails, and its error.
    failed_write: Option<(Time, String)>,
}

impl<'p> ProductLog<'p> {
    pub(super) fn new(scenario: &'p CheckedScenario, is_converging: bool) -> Self {
        let kind = match scenario.preset.family().split('-').next() {
            Some("serf") => Product::Serf,
            Some("consul") => Product::Consul,
            Some("nomad") => Product::Nomad,
            Some("alertmanager") => Product::Alertmanager,
            Some("dskit") => Product::Dskit,
            Some("docker") => Product::Docker,
            _ => Product::Library,
        };
        Self { scenario, kind, is_converging, logs_convergence: false, failed_write: None }
    }

    /// Returns whether the lines of a start are omitted, because it precedes the run.
    pub(super) const fn omits_start(&self) -> bool {
        self.is_converging && !self.logs_convergence
    }
}

impl Log<'_> {
    /// Logs the banner of a new process.
    pub(super) fn log_start(&mut self, EventContext { now, interner, .. }: EventContext<'_>) {
        let scenario = self.product.scenario;
        let part = match (self.product.kind, scenario.preset.name) {
            _ if self.product.omits_start() => return,
            (Product::Library, _) => return,
            (Product::Serf, _) => "Serf",
            (Product::Consul, _) => "Consul",
            (Product::Nomad, _) => "Nomad",
            (Product::Alertmanager, _) => "Alertmanager",
            (Product::Dskit, "loki") => "Loki",
            (Product::Dskit, "tempo") => "Tempo",
            (Product::Dskit, _) => "application",
            (Product::Docker, _) => {
                let text = Message::Started.worded("memberlist", &[]);
                let text = format!("networkdb: {text}{}", interner.name(self.me));
                return self.write(now, Level::Info, text);
            }
        };
        self.log(now, Message::Started, part, &[]);
        if matches!(self.product.kind, Product::Serf | Product::Consul) {
            self.log(now, Message::OwnName, "", &[&interner.name(self.me)]);
        }
        if let Some(servers) = &self.plan.cluster.servers {
            let key = format!("cluster.{}.version", servers.config.product.name());
            if let Some((_, version)) = scenario.settings().iter().find(|(path, _)| *path == key) {
                self.log(now, Message::Release, "", &[&version.trim_matches('"')]);
            }
        }
    }

    /// Logs the joins that led to a converged cluster of these slots, the node's own first.
    pub(super) fn log_converged(&mut self, context: EventContext<'_>, slots: &[Slot]) {
        let own = slots.iter().position(|slot| *slot == self.slot);
        let Some(own) = own.filter(|_| self.product.logs_convergence) else { return };
        // The members are numbered in the order of their slots.
        let first = self.me.0 - own as u32;
        let (me, members) = (self.me, (first..).take(slots.len()).map(MemberId));
        for member in [me].into_iter().chain(members.filter(|member| *member != me)) {
            let address = self.memberlist.address(member);
            if self.memberlist.config.serf.is_some() {
                let name = context.interner.name(member);
                self.log(context.now, Message::Joined, "", &[&name, &address.ip()]);
                self.log_server(context, member);
            } else {
                self.log_member(context, Message::Joined, member, address);
            }
        }
    }

    /// Logs that a member has joined or is gone, in the products without Serf that do so.
    fn log_member(
        &mut self,
        context: EventContext<'_>,
        message: Message,
        member: MemberId,
        address: AddressId,
    ) {
        let (level, component, part, address) = match self.product.kind {
            Product::Alertmanager => {
                (Level::Debug, "cluster", "Notify", self.memberlist.address_text(address))
            }
            Product::Docker => (Level::Info, "networkdb", "gossip cluster", address.ip()),
            _ => return,
        };
        let text = message.worded(part, &[&context.interner.name(member), &address]);
        self.write(context.now, level, format!("{component}: {text}"));
    }

    /// Logs that the process begins a graceful leave.
    pub(super) fn log_leave(&mut self, now: Time) {
        let part = match self.product.kind {
            Product::Serf => "Serf",
            // A server has already logged this, before it left Raft.
            _ if self.is_server(self.slot) => return,
            Product::Consul => "client",
            Product::Nomad => "server",
            Product::Alertmanager => "Received SIGTERM",
            Product::Dskit => "SIGINT",
            Product::Library | Product::Docker => return,
        };
        self.log(now, Message::Stopping, part, &[]);
    }

    /// Logs the result of the application's join.
    pub(super) fn log_join(&mut self, now: Time, successes: u32) {
        let error = self.memberlist.take_join_error().filter(|_| successes == 0);
        let (level, text) = match (self.product.kind, error) {
            (Product::Serf, Some(error)) => (Level::Warn, format!("agent: error joining: {error}")),
            (Product::Consul, Some(error)) => (
                Level::Warn,
                format!("agent: (LAN) couldn't join: number_of_nodes=0 error=\"{error}\""),
            ),
            (Product::Nomad, Some(error)) => {
                (Level::Warn, format!("agent.joiner: join failed: error=\"{error}\""))
            }
            (Product::Alertmanager, Some(error)) => {
                (Level::Warn, format!("cluster: failed to join cluster: err=\"{error}\""))
            }
            (Product::Dskit, Some(error)) => {
                (Level::Warn, format!("kv: joining memberlist cluster: err=\"{error}\""))
            }
            (Product::Docker, Some(error)) => {
                (Level::Err, format!("networkdb: Error in joining gossip cluster: {error}"))
            }
            _ if successes == 0 => return,
            (Product::Serf, _) => (Level::Info, format!("agent: joined: {successes} nodes")),
            (Product::Consul, _) => {
                (Level::Info, format!("agent: (LAN) joined: number_of_nodes={successes}"))
            }
            _ => return,
        };
        self.write(now, level, text);
    }

    fn log_failed_lookup(&mut self, now: Time) {
        let error = format!("lookup {PEERS_NAME}: no such host");
        match self.product.kind {
            // A swarm node has the addresses of its managers.
            Product::Docker => {}
            Product::Alertmanager => {
                let text = Message::ResolveFailed.worded("IP Addr", &[&PEERS_NAME, &error]);
                self.write(now, Level::Debug, format!("cluster: refresh: err=\"{text}\""));
            }
            _ => self.log(now, Message::ResolveFailed, "", &[&PEERS_NAME, &error]),
        }
    }

    /// Returns the error of a write to the ring, if the node is one that writes. These are the nodes
    /// outside the ring, or all nodes if there are none.
    fn write_error(&self, live: usize, unhealthy: &[AddressId]) -> Option<String> {
        let (cluster, config) = (&self.plan.cluster, self.memberlist.config.app?);
        let is_reader = |slot| {
            cluster.config(slot).app.is_some_and(|app| app.kind == Kind::Ring && !app.in_ring)
        };
        if config.in_ring && cluster.all_slots().any(is_reader) {
            return None;
        }
        if live == 0 && unhealthy.is_empty() {
            return Some(Message::RingEmpty.text(&[]));
        }
        let unhealthy: Vec<String> = unhealthy.iter().map(|ip| ip.text(GRPC_PORT)).collect();
        let part = if config.zone_awareness_enabled { "zones" } else { "" };
        let text = Message::RingQuorumLost.worded(part, &[&live, &unhealthy.join(",")]);
        let text = text.trim_end_matches(" - unhealthy instances: ");
        Some(format!("at least {} {text}", required_replicas(&config)))
    }

    /// Logs the writes to the ring that have failed before `until`, when they stop failing.
    pub(super) fn log_failed_writes(&mut self, until: Time) {
        let Some((mut time, error)) = self.product.failed_write.take() else { return };
        while time < until {
            self.write(time, Level::Warn, format!("ring: {error}"));
            time += WRITE_INTERVAL;
        }
    }

    /// Logs the product's lines for an event at this node.
    pub(super) fn on_product_event(&mut self, context: EventContext<'_>, event: Event<'_>) {
        let EventContext { now, interner, .. } = context;
        match event {
            Event::LookupFailed => self.log_failed_lookup(now),
            Event::NoQuorum { since, live, unhealthy } => {
                self.product.failed_write =
                    self.write_error(live, unhealthy).map(|error| (since, error));
            }
            Event::App(AppStep::Event(app::Event::QuorumLossEnded)) => self.log_failed_writes(now),
            Event::App(AppStep::Event(app::Event::Pruned(_)))
                if self.product.kind == Product::Alertmanager =>
            {
                let text = Message::QueueOverflow.worded("too many", &[]);
                self.write(now, Level::Warn, format!("cluster: {text}"));
            }
            Event::Swim(&swim::Event::Joined { successes, by: JoinInitiator::Application })
                if self.memberlist.config.serf.is_none() =>
            {
                self.log_join(now, successes);
            }
            Event::Swim(&swim::Event::StateChanged { member, old, new, .. }) => {
                let is_listed = |state| !interner.state(state).status.is_dead_or_left();
                let message = match (old.is_some_and(is_listed), is_listed(new)) {
                    (false, true) => Message::Joined,
                    (true, false) => Message::Gone,
                    _ => return,
                };
                let address = address_in(interner, interner.state(new).attributes);
                let address = address.unwrap_or_else(|| self.memberlist.address(member));
                self.log_member(context, message, member, address);
            }
            _ => {}
        }
    }
}
