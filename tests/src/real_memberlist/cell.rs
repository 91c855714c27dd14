//! The memberlist experiments: cluster settings and injected faults.

use serde::{Deserialize, Serialize};

/// The fault or change that an experiment applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CellKind {
    /// Random nodes crash in sequence, each 4s to 6s after all nodes detected the previous crash.
    Crash,
    /// A random node changes its metadata every 5s. With Serf, it sends a user event.
    Update,
    /// As `Update`, and random nodes are unreachable for less than 4s around each update.
    Outage,
    /// Random nodes send updates at the same time.
    Burst,
    /// A random node is killed and restarted.
    Restart,
    /// The last nodes are killed at a random time within two minutes, and restart together.
    MassRestart,
    /// UDP packets are dropped, with no other faults.
    Loss,
    /// A fixed set of nodes pauses repeatedly.
    Freeze,
    /// Some nodes are partitioned for a while, starting at a random time within two minutes.
    Partition,
}

/// One experiment (a cell of the table). `tests/memberlist/cluster.go` has the same fields.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Cell {
    /// The kind of experiment.
    pub kind: CellKind,
    /// Number of nodes.
    pub nodes: u32,
    /// Whether the nodes run Serf.
    pub serf: bool,
    /// Size of each node's metadata, or of its encoded Serf tags, which must be at least 42.
    pub meta_bytes: u32,
    /// Time between node starts, in milliseconds. All nodes join through the first.
    pub join_every_ms: u32,
    /// Time from the last start until the measurement, in seconds.
    pub settle_s: f64,
    /// Probability that a UDP packet is dropped.
    pub loss: f64,
    /// One-way delay in microseconds.
    pub latency_us: u32,
    /// `GossipInterval`, in milliseconds.
    pub gossip_interval_ms: u32,
    /// `GossipNodes`.
    pub gossip_nodes: u32,
    /// `ProbeInterval`, in milliseconds.
    pub probe_interval_ms: u32,
    /// `SuspicionMult`.
    pub suspicion_mult: u32,
    /// `SuspicionMaxTimeoutMult`.
    pub suspicion_max_timeout_mult: u32,
    /// `AwarenessMaxMultiplier`.
    pub awareness_max_multiplier: u32,
    /// `DisableTcpPings`.
    pub disable_tcp_pings: bool,
    /// `RetransmitMult`.
    pub retransmit_mult: u32,
    /// Number of nodes that are paused, partitioned, restarted together or sending a burst.
    pub picked: u32,
    /// Duration of the pause, partition or restart downtime, in seconds.
    pub for_s: f64,
    /// Time between pauses, in seconds.
    pub awake_s: f64,
    /// Number of crashes, updates, restarts or pauses.
    pub times: u32,
    /// Observation time after the last event, in seconds.
    pub after_s: f64,
    /// Number of processors. With one, a process empties its socket before it handles the gossip.
    pub processors: u32,
}

impl Default for Cell {
    fn default() -> Self {
        Self {
            kind: CellKind::Crash,
            nodes: 64,
            serf: false,
            meta_bytes: 8,
            join_every_ms: 50,
            settle_s: 5.0,
            loss: 0.0,
            latency_us: 1150,
            gossip_interval_ms: 200,
            gossip_nodes: 3,
            probe_interval_ms: 1000,
            suspicion_mult: 4,
            suspicion_max_timeout_mult: 6,
            awareness_max_multiplier: 8,
            disable_tcp_pings: false,
            retransmit_mult: 4,
            picked: 0,
            for_s: 0.0,
            awake_s: 1.0,
            times: 1,
            after_s: 0.0,
            processors: 2,
        }
    }
}

/// Returns the experiments with up to 64 nodes. All but the last run in two cluster sizes.
pub fn small() -> Vec<(String, Cell)> {
    let lan = Cell::default();
    let plain = Cell { suspicion_max_timeout_mult: 1, awareness_max_multiplier: 1, ..lan.clone() };
    let crash = Cell { times: 5, ..lan.clone() };
    // Probe and gossip ticks that coincide change the packet count by a known 0.5%, which the many
    // small clusters would detect (docs/accuracy.md). This probe interval keeps the ticks apart.
    let update = Cell { kind: CellKind::Update, times: 10, probe_interval_ms: 1013, ..lan.clone() };
    let loss = Cell { kind: CellKind::Loss, after_s: 60.0, disable_tcp_pings: true, ..lan.clone() };
    let freeze = Cell { kind: CellKind::Freeze, for_s: 8.0, times: 8, after_s: 15.0, ..plain };
    let lifeguard =
        Cell { suspicion_max_timeout_mult: 6, awareness_max_multiplier: 8, ..freeze.clone() };
    // With 64 nodes, the first suspicions expire about 200ms after the nodes resume, so the result
    // depends on how soon the refutations are sent.
    let narrow = Cell { picked: 16, times: 14, processors: 1, ..lifeguard.clone() };
    let partition = Cell {
        kind: CellKind::Partition,
        loss: 0.01,
        latency_us: 500,
        after_s: 200.0,
        ..lan.clone()
    };
    let restart = Cell { kind: CellKind::Restart, times: 4, after_s: 10.0, ..lan };
    let experiments = [
        ("crash", crash.clone()),
        ("crash, 10% loss", Cell { loss: 0.1, ..crash }),
        ("update", update.clone()),
        ("update, RetransmitMult 2", Cell { retransmit_mult: 2, ..update }),
        ("10% loss, no TCP pings", Cell { loss: 0.1, ..loss.clone() }),
        ("20% loss, no TCP pings", Cell { loss: 0.2, ..loss }),
        ("25% paused for 8s, SWIM", freeze.clone()),
        ("25% paused for 8s, one CPU", Cell { processors: 1, ..freeze }),
        ("25% paused for 8s, Lifeguard", lifeguard),
        ("33% partitioned for 25s", Cell { for_s: 25.0, ..partition.clone() }),
        ("33% partitioned for 35s", Cell { for_s: 35.0, ..partition }),
        ("restart after 3s", Cell { for_s: 3.0, ..restart.clone() }),
        ("restart after 20s", Cell { for_s: 20.0, ..restart }),
    ];
    let sized = |(name, cell): &(&str, Cell)| {
        [24, 48].map(|nodes| {
            let picked = match cell.kind {
                CellKind::Freeze => nodes / 4,
                CellKind::Partition => nodes / 3,
                _ => 0,
            };
            (format!("{name}, {nodes} nodes"), Cell { nodes, picked, ..cell.clone() })
        })
    };
    let narrow = ("25% paused for 8s, Lifeguard, one CPU, 64 nodes".to_owned(), narrow);
    experiments.iter().flat_map(sized).chain([narrow]).collect()
}

/// Returns the experiments with 200 to 1,000 nodes, whose real results are recorded.
pub fn large() -> Vec<(String, Cell)> {
    let experiments = |nodes| {
        let lan = Cell {
            nodes,
            join_every_ms: 300,
            settle_s: 60.0,
            loss: 0.01,
            latency_us: 500,
            ..Cell::default()
        };
        let new = |kind, times, picked, for_s, after_s| Cell {
            kind,
            picked,
            for_s,
            times,
            after_s,
            ..lan.clone()
        };
        [
            ("crash", new(CellKind::Crash, 5, 0, 0.0, 0.0)),
            ("update", new(CellKind::Update, 10, 0, 0.0, 0.0)),
            ("partition", new(CellKind::Partition, 1, nodes / 3, 25.0, 600.0)),
            ("burst", new(CellKind::Burst, 1, 50, 0.0, 10.0)),
            ("brief outages", new(CellKind::Outage, 10, 2, 2.0, 0.0)),
            ("mass restart", new(CellKind::MassRestart, 1, nodes / 3, 20.0, 600.0)),
        ]
    };
    // `wavetank tune --preset memberlist-lan --nodes 200 --loss 1%` recommends the tuned settings,
    // and rejects the fast ones. Serf's tags are as large as a Consul agent's.
    let default: fn(Cell) -> Cell = |cell| cell;
    let tuned = |cell| Cell { probe_interval_ms: 1500, suspicion_mult: 3, ..cell };
    let fast = |cell| Cell { gossip_interval_ms: 80, gossip_nodes: 6, retransmit_mult: 5, ..cell };
    let serf = |cell| Cell { serf: true, meta_bytes: 118, ..cell };
    [
        (200, "", default, 0..6),
        (200, ", tuned", tuned, 0..6),
        (200, ", fast", fast, 3..5),
        (200, ", Serf", serf, 1..3),
        (500, "", default, 0..3),
        (500, ", Serf", serf, 2..3),
        (1000, "", default, 0..3),
    ]
    .into_iter()
    .flat_map(|(nodes, variant, change, range)| {
        let chosen = experiments(nodes)[range].to_vec().into_iter();
        chosen.map(move |(name, cell)| (format!("{name}{variant}, {nodes} nodes"), change(cell)))
    })
    .collect()
}
