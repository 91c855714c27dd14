//! Proptest strategies for clusters, fault schedules and complete scenarios.
//!
//! Each value's `Debug` output is scenario YAML, so a failing test prints a minimized file that
//! reproduces it. Generated clusters are small and have short timers, so a run takes milliseconds.
//! All faults end well before the run does.
//!
//! ```
//! use proptest::prelude::*;
//! use wavetank::strategies::{Cluster, Fault, scenarios_on};
//!
//! let mine = Cluster::new("{preset: consul-lan, nodes: 5}");
//! let kinds = [Fault::Update, Fault::Delay];
//! proptest!(ProptestConfig::with_cases(4), |(scenario in scenarios_on(Just(mine.clone()), &kinds))| {
//!     scenario.run().unwrap().assert("false_positives.episodes", "count == 0");
//! });
//! ```

use std::fmt::{self, Write};

use proptest::{collection::vec, prelude::*, sample::select};

use crate::Scenario;

/// Earliest time of a fault, in milliseconds.
const EARLIEST: u32 = 1_000;
/// Time by which all faults have ended, in milliseconds.
const LATEST: u32 = 20_000;
/// Simulated duration in milliseconds. It leaves time after the last fault for a suspicion
/// (`suspicion_mult` 6, 1s probes) and a few push/pull syncs, but may be too short for the WAN
/// profile.
const DURATION: u32 = 120_000;

/// The `cluster` section of a scenario, in YAML flow style.
#[derive(Clone, PartialEq, Eq)]
pub struct Cluster {
    text: String,
}

impl Cluster {
    /// Creates a cluster from YAML, such as `{preset: consul-lan, nodes: 5}`. The text is validated
    /// when the scenario is checked or run.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into() }
    }

    /// Returns the YAML value of `cluster`.
    pub fn text(&self) -> &str {
        &self.text
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster: {}", self.text)
    }
}

/// The events of a `timeline` in YAML flow style, sorted by start time.
#[derive(Clone, PartialEq, Eq)]
pub struct Faults {
    entries: Vec<(u32, String)>,
}

impl Faults {
    /// Creates an empty fault schedule.
    pub fn none() -> Self {
        Self { entries: Vec::new() }
    }

    /// Returns each timeline event as YAML, without the leading dash.
    pub fn entries(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|(_, text)| text.as_str())
    }
}

impl fmt::Debug for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("timeline:")?;
        if self.entries.is_empty() {
            return f.write_str(" []");
        }
        self.entries().try_for_each(|entry| write!(f, "\n  - {entry}"))
    }
}

/// Generates clusters of 4 to 24 nodes in one or two zones, with short timers that converge
/// quickly.
pub fn clusters() -> impl Strategy<Value = Cluster> {
    let config = (
        select(vec![50_u32, 100, 200]),
        2_u32..=4,
        3_u32..=5,
        2_u32..=5,
        select(vec![500_u32, 1000]),
        1_u32..=3,
    );
    let sizes = prop_oneof![(4_u32..=24).prop_map(|n| (n, 0)), (2_u32..=12, 2_u32..=12)];
    let start = prop_oneof![3 => Just("converged"), 1 => Just("joining")];
    (sizes, config, start).prop_map(|((a, b), config, start)| {
        let (gossip, fanout, retransmit, suspicion, probe, checks) = config;
        let mut text = String::from("{preset: memberlist-local, ");
        if start == "joining" {
            let first = if b == 0 { "node" } else { "a" };
            let digits = index_digits(a);
            let _ = write!(text, "start: joining, join: {{via: [{first}-{:0digits$}]}}, ", 0);
        }
        let _ = if b == 0 {
            write!(text, "nodes: {a}, ")
        } else {
            write!(
                text,
                "groups: [{{name: a, nodes: {a}, labels: {{zone: east}}}}, \
                 {{name: b, nodes: {b}, labels: {{zone: west}}}}], "
            )
        };
        let _ = write!(
            text,
            "config: {{gossip_interval: {gossip}ms, gossip_nodes: {fanout}, retransmit_mult: {retransmit}, \
             suspicion_mult: {suspicion}, probe_interval: {probe}ms, probe_timeout: {}ms, \
             indirect_checks: {checks}, push_pull_interval: 5s}}}}",
            probe / 2
        );
        Cluster { text }
    })
}

/// Returns the number of digits in the highest node index.
fn index_digits(nodes: u32) -> usize {
    (nodes.max(1) - 1).to_string().len()
}

/// A kind of fault, which affects some nodes or the whole network for some time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Some nodes stop and come back, at the same address or a new one.
    Restart,
    /// Some nodes change their metadata.
    Update,
    /// Some nodes freeze.
    Pause,
    /// Some nodes take milliseconds to process each message.
    Slow,
    /// Up to 40% of UDP packets are lost.
    Loss,
    /// UDP packets and TCP messages are delayed by up to 60ms.
    Delay,
    /// Up to 40% of UDP packets are duplicated.
    Duplicate,
    /// Either UDP or TCP is blocked on some nodes.
    Block,
    /// Some nodes are partitioned from the rest, in one or both directions. memberlist alone may
    /// not recover: once the sides declare each other dead, they stop contacting each other.
    Partition,
}

impl Fault {
    /// All kinds.
    pub const ALL: [Self; 9] = [
        Self::Restart,
        Self::Update,
        Self::Pause,
        Self::Slow,
        Self::Loss,
        Self::Delay,
        Self::Duplicate,
        Self::Block,
        Self::Partition,
    ];
}

/// Generates schedules of up to `max` faults of the given kinds, for any cluster of two or more
/// nodes. All faults end within the first 20s.
///
/// # Panics
///
/// Panics if `kinds` is empty.
pub fn faults(kinds: &[Fault], max: usize) -> impl Strategy<Value = Faults> + use<> {
    vec(fault(kinds.to_vec()), 0..=max).prop_map(|mut entries| {
        entries.sort();
        Faults { entries }
    })
}

fn fault(kinds: Vec<Fault>) -> impl Strategy<Value = (u32, String)> {
    let span = (EARLIEST..LATEST - 500, 100_u32..10_000)
        .prop_map(|(at, duration)| (at, duration.min(LATEST - at)));
    let who = prop_oneof![
        2 => Just("{pick: 1}".to_owned()),
        1 => (5_u32..=40).prop_map(|share| format!("{{pick: {share}%}}")),
    ];
    let parts = (span, who, select(kinds), 1_u32..=40, any::<bool>());
    parts.prop_map(|((at, duration), who, kind, n, coin_flip)| {
        let at_once = |verb: String| format!("{{at: {at}ms, {verb}}}");
        let during = |verb: String| format!("{{at: {at}ms, for: {duration}ms, {verb}}}");
        let text = match kind {
            Fault::Restart => {
                let address = if coin_flip { "new" } else { "same" };
                at_once(format!(
                    "restart: {{nodes: {who}, delay: {duration}ms, address: {address}}}"
                ))
            }
            // Serf encodes metadata as tags, which need at least 8 bytes.
            Fault::Update => {
                at_once(format!("update: {{nodes: {who}, meta_bytes: {}}}", 4 + n * 4))
            }
            Fault::Pause => during(format!("pause: {{nodes: {who}}}")),
            Fault::Slow => during(format!("slow: {{nodes: {who}, service: {n}ms}}")),
            Fault::Loss => during(format!("loss: {{probability: {n}%}}")),
            Fault::Delay => during(format!("delay: {{latency: {n}ms, jitter: {}ms}}", n / 2)),
            Fault::Duplicate => during(format!("duplicate: {{probability: {n}%}}")),
            Fault::Block => {
                let protocol = if coin_flip { "udp" } else { "tcp" };
                during(format!("block: {{nodes: {who}, protocol: {protocol}}}"))
            }
            Fault::Partition => {
                let direction = if coin_flip { "both" } else { "to" };
                during(format!("partition: {{groups: [{who}, rest], direction: {direction}}}"))
            }
        };
        (at, text)
    })
}

/// Generates single-seed scenarios that combine [`clusters`] with up to four [`faults`] of any
/// kind.
pub fn scenarios() -> impl Strategy<Value = Scenario> {
    scenarios_on(clusters(), &Fault::ALL)
}

/// Generates scenarios for your own clusters, with up to four faults of the given kinds:
/// `scenarios_on(Just(Cluster::new("{preset: consul-lan, nodes: 5}")), &Fault::ALL)`.
pub fn scenarios_on<C: Strategy<Value = Cluster>>(
    clusters: C,
    kinds: &[Fault],
) -> impl Strategy<Value = Scenario> + use<C> {
    let network = (100_u32..5_000, prop_oneof![3 => Just(0_u32), 1 => 1_u32..=5]);
    let parts = (clusters, network, faults(kinds, 4), any::<u32>());
    parts.prop_map(|(cluster, (latency, loss), faults, seed)| {
        scenario(&cluster, &format!("{{latency: {latency}us, loss: {loss}%}}"), &faults, seed)
    })
}

/// Assembles a scenario from its parts. `network` is the YAML value of that section. The scenario
/// is validated when it runs.
pub fn scenario(cluster: &Cluster, network: &str, faults: &Faults, seed: u32) -> Scenario {
    let text = format!(
        "version: 1\nname: generated\nseed: {seed}\nduration: {DURATION}ms\n{cluster:?}\n\
         network: {network}\n{faults:?}\n"
    );
    Scenario::raw("generated", &text)
}
