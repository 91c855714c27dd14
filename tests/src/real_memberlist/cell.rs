//! The memberlist experiments: cluster settings and injected faults.

use serde::{Deserialize, Serialize};

/// The fault or change that an experiment applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CellKind {
    /// Random nodes crash in sequence, each 4s to 6s after all nodes detected the previous crash.
    Crash,
    /// A random node changes its metadata every 5s.
    Update,
    /// A random node is killed and restarted.
    Restart,
    /// UDP packets are dropped, with no other faults.
    Loss,
    /// A fixed set of nodes pauses repeatedly.
    Freeze,
    /// Some nodes are partitioned for a while, starting at a random time within a minute.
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
    /// Probability that a UDP packet is dropped.
    pub loss: f64,
    /// One-way delay in microseconds.
    pub latency_us: u32,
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
    /// Number of nodes that are paused or partitioned.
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
            loss: 0.0,
            latency_us: 1150,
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

/// Returns all named experiments. All but the last run in two cluster sizes.
pub fn all() -> Vec<(String, Cell)> {
    let lan = Cell::default();
    let plain = Cell { suspicion_max_timeout_mult: 1, awareness_max_multiplier: 1, ..lan.clone() };
    let crash = Cell { times: 5, ..lan.clone() };
    let update = Cell { kind: CellKind::Update, times: 10, ..lan.clone() };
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
