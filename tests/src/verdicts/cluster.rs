//! Random healthy clusters of every product, each with its workload.
//!
//! Every cluster has the same groups, so that one event fits all products. Times are milliseconds.
//!
//! | Group | Nodes |
//! |---|---|
//! | `server` | Consul or Nomad servers |
//! | `node` | Clients or peers, which are the observers and the victims of faults |
//! | `spare` | Stopped nodes, one to replace each `node` |
//! | `leaver`, `joiner` | Nodes that leave or join as part of the workload |
//! | `remote`, `app` | Servers and clients of the second datacenter |

use std::ops::Range;

use wavetank_protocol::rng::{CounterRng, Rng};

/// The time by which every cluster has started and elected its leader.
pub const STARTED: u32 = 45_000;

/// A product that Wavetank simulates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Product {
    /// memberlist with a custom application.
    Memberlist,
    /// Serf agents.
    Serf,
    /// One Consul datacenter.
    Consul,
    /// Two Consul datacenters and their WAN pool.
    ConsulWan,
    /// Nomad servers and clients.
    Nomad,
    /// Alertmanager peers.
    Alertmanager,
    /// A dskit ring.
    Dskit,
    /// Docker Swarm's NetworkDB.
    Docker,
}

use Product::{Alertmanager, Consul, ConsulWan, Docker, Dskit, Memberlist, Nomad, Serf};

impl Product {
    /// All products.
    pub const ALL: [Self; 8] =
        [Memberlist, Serf, Consul, ConsulWan, Nomad, Alertmanager, Dskit, Docker];

    /// Returns alternative presets, with any keys that belong next to them.
    fn presets(self) -> &'static [&'static str] {
        match self {
            Memberlist => &["memberlist-lan", "memberlist-local", "memberlist-wan"],
            Serf => &["serf-lan", "serf-local", "serf-lan, encryption: v1"],
            Consul | ConsulWan => &["consul-lan, coordinates: false"],
            Nomad => &["nomad"],
            Alertmanager => &["alertmanager", "alertmanager, release: \"0.25.0\""],
            Dskit => &["dskit"],
            Docker => &["docker-networkdb"],
        }
    }

    /// Returns alternative values of `config`.
    fn settings(self) -> &'static [&'static str] {
        match self {
            Memberlist | Serf | Consul | ConsulWan => &[
                "",
                "",
                "gossip_interval: 100ms, gossip_nodes: 4",
                "gossip_interval: 500ms, retransmit_mult: 3",
                "probe_interval: 2s, suspicion_mult: 3",
                "push_pull_interval: 10s",
            ],
            Nomad => &[""],
            Alertmanager => &["", "group_wait: 5s, peer_timeout: 2s", "push_pull_interval: 20s"],
            Dskit => &[
                "tokens: 128",
                "tokens: 16, heartbeat_period: 5s",
                "tokens: 16, heartbeat_period: 5s, heartbeat_timeout: 30s, rejoin_all_interval: 1m",
            ],
            Docker => &["", "bulk_sync_interval: 10s", "keep_failed: true", "managers: 1"],
        }
    }

    /// Returns the recurring events of the product's normal use.
    fn workload(self) -> &'static [&'static str] {
        const UPDATE: &str = "update: {nodes: {pick: 1, repick: true}}";
        match self {
            Memberlist => &[UPDATE, "broadcast: {nodes: {pick: 1, repick: true}}"],
            Serf => &[
                UPDATE,
                "user-event: {nodes: {pick: 1, repick: true}, name: deploy, payload_bytes: 20}",
                "query: {nodes: {pick: 1, repick: true}, name: load}",
            ],
            Consul | ConsulWan => &[UPDATE],
            Nomad => &["update: {nodes: {group: server, pick: 1, repick: true}}"],
            Alertmanager => {
                &["silence: {nodes: {pick: 1, repick: true}}", "for: 50s, alert: {groups: 2}"]
            }
            Dskit => &[UPDATE, "ring-change: {nodes: {pick: 1, repick: true}}"],
            Docker => &[
                "start-container: {nodes: {pick: 1, repick: true}}",
                "for: 25s, start-container: {nodes: {pick: 2, repick: true}, network: web}",
                "stop-container: {nodes: {pick: 1, repick: true}}",
                "leave-network: {nodes: {pick: 1, repick: true}, network: web}",
            ],
        }
    }
}

/// The random choices of one case.
pub struct Dice(pub CounterRng);

impl Dice {
    /// Returns a number in a range, or its start if it is empty.
    pub fn within(&mut self, range: Range<u32>) -> u32 {
        range.start + self.0.below(range.end.saturating_sub(range.start))
    }

    /// Returns true once in `n` times.
    pub fn one_in(&mut self, n: u32) -> bool {
        self.0.below(n) == 0
    }

    /// Returns one of the items.
    pub fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.0.below(items.len() as u32) as usize]
    }

    /// Returns between one and `max` of the names.
    pub fn some(&mut self, names: &[String], max: usize) -> Vec<String> {
        let mut names = names.to_vec();
        self.0.shuffle(&mut names);
        names.truncate(self.within(1..max as u32 + 1) as usize);
        names.sort();
        names
    }
}

/// A cluster without faults.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The product.
    pub product: Product,
    /// The scenario's keys, except for the timeline and the thresholds.
    pub text: String,
    /// The length of the run.
    pub duration: u32,
    /// The number of servers in each datacenter, if the product has servers.
    pub servers: u32,
    /// The names of the running nodes of the groups `node` and `spare`.
    pub nodes: Vec<String>,
    /// Events that nothing else depends on.
    pub workload: Vec<String>,
}

impl Cluster {
    /// Generates a cluster.
    pub fn new(product: Product, duration: u32, dice: &mut Dice) -> Self {
        let (servers, nodes) = (dice.pick(&[3, 3, 5]), dice.within(3..11));
        let group = |name: &str, nodes: u32, more: &str| {
            let datacenter = if matches!(name, "remote" | "app") { "dc2" } else { "dc1" };
            let labels = match product {
                ConsulWan => format!(", labels: {{datacenter: {datacenter}}}"),
                _ => String::new(),
            };
            format!("{{name: {name}, nodes: {nodes}{labels}{more}}}")
        };
        let mut groups = vec![group("node", nodes, ""), group("leaver", dice.within(1..4), "")];
        // The first nodes get special roles, such as the holder of a lock.
        dice.0.shuffle(&mut groups);
        groups.push(group("spare", nodes, ", start: stopped"));
        groups.push(group("joiner", dice.within(1..3), ", start: stopped"));
        if matches!(product, Consul | ConsulWan | Nomad) {
            groups.insert(0, group("server", servers, ""));
        }
        if product == ConsulWan {
            groups.extend([group("remote", servers, ""), group("app", dice.within(1..3), "")]);
        }
        let text = format!(
            "version: 1\nname: verdict\nseed: {}\nduration: {duration}ms\n\
             network: {{latency: {}, loss: {}}}\n\
             cluster: {{preset: {}, start: {}, config: {{{}}}{}, groups: [\n  {}]}}\n",
            dice.within(1..1_000_000),
            dice.pick(&["500us", "5ms", "{lognormal, median: 1ms, p99: 10ms}"]),
            dice.pick(&["0%", "1%"]),
            dice.pick(product.presets()),
            dice.pick(&["converged", "converged", "converged, started: together", "joining"]),
            dice.pick(product.settings()),
            server_keys(product, dice),
            groups.join(",\n  "),
        );

        let nodes = (0..nodes).map(|index| format!("node-{index}")).collect();
        let mut cluster = Self { product, text, duration, servers, nodes, workload: Vec::new() };
        for event in product.workload() {
            cluster.maybe_repeat(event, dice);
        }
        if !dice.one_in(4) {
            let at = dice.within(STARTED..duration);
            cluster.workload.push(format!("at: {at}ms, join: {{nodes: {{group: joiner}}}}"));
        }
        cluster
    }

    /// Adds two Consul services. The workload uses `batch`, and faults use `web`.
    pub fn add_services(&mut self, dice: &mut Dice) {
        self.text += &format!(
            "services:\n  web: {{nodes: clients, check: {{{}}}}}\n  \
             batch: {{nodes: clients, check: {{interval: 5s}}}}\ndns: {{interval: 1s{}}}\n",
            dice.pick(&["interval: 10s", "interval: 3s, failures_before_critical: 3", "ttl: 15s"]),
            dice.pick(&["", "", ", ttl: 5s", ", allow_stale: false"]),
        );
        let failure = "for: 8s, fail-service: {service: batch, nodes: {pick: 1, repick: true}}";
        self.maybe_repeat(failure, dice);
    }

    /// Adds the Consul lock `job`.
    pub fn add_lock(&mut self, dice: &mut Dice) {
        // Without a lock-delay, Patroni really has two holders when the holder's agent stops.
        let preset = dice.pick(&["consul-lock", "vault", "patroni, lock_delay: 30s"]);
        self.text += &format!("locks: {{job: {{nodes: clients, preset: {preset}}}}}\n");
        self.maybe_repeat("for: 5s, release-lock: {lock: job}", dice);
    }

    /// Adds a recurring event to most workloads.
    fn maybe_repeat(&mut self, event: &str, dice: &mut Dice) {
        if !dice.one_in(4) {
            let (at, every) = (dice.within(STARTED..2 * STARTED), dice.within(15_000..60_000));
            self.workload.push(format!("at: {at}ms, every: {every}ms, {event}"));
        }
    }
}

/// Returns the cluster's `consul` or `nomad` key after a comma, if the product has one.
fn server_keys(product: Product, dice: &mut Dice) -> String {
    let writers = dice.pick(&["", "", ", writers: 0", ", writers: 2", ", write_rate: 10"]);
    let consul = dice.pick(&["", "", ", raft_multiplier: 2", ", version: \"1.7.3\""]);
    match product {
        Consul => format!(", consul: {{servers: server{writers}{consul}}}"),
        ConsulWan => format!(", consul: {{servers: [server, remote]{writers}{consul}}}"),
        Nomad => format!(", nomad: {{servers: server{writers}}}"),
        _ => String::new(),
    }
}
