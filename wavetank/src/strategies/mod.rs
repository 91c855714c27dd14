//! Proptest strategies for clusters, fault schedules and complete scenarios.
//!
//! Each value's `Debug` output is scenario YAML, so a failing test prints a minimized file that
//! reproduces it. [`with_faults`] generates the same cases as `wavetank fuzz`:
//!
//! ```
//! use proptest::prelude::*;
//! use wavetank::{Scenario, strategies::with_faults};
//!
//! let mine = "{version: 1, name: mine, duration: 30s, cluster: {preset: serf-lan, nodes: 5}}";
//! let mine = Scenario::parse(mine).unwrap();
//! proptest!(ProptestConfig::with_cases(4), |(scenario in with_faults(&mine))| {
//!     scenario.run().unwrap().assert_recovers();
//! });
//! ```
//!
//! [`scenarios`] also generates the cluster. Those clusters are small and have short timers, so a
//! run takes milliseconds.

mod schedule;

use std::fmt::{self, Write};

use proptest::{prelude::*, sample::select};
use wavetank_protocol::time::{MILLISECOND, SECOND};
pub use wavetank_scenarios::{Fault, FuzzBounds, Property, Targets};

use crate::Scenario;
pub(crate) use schedule::Template;
pub use schedule::{Faults, faults};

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

/// Generates single-seed copies of a scenario with random faults, within the bounds of its `fuzz`
/// section. Each copy runs until the cluster has had time to settle, and its thresholds are those
/// of `fuzz.thresholds`.
///
/// The faults and seeds do not depend on the gossip or server settings, so equally seeded runners
/// draw the same cases for two configurations of one cluster. The default settling time does depend
/// on them.
///
/// # Panics
///
/// Panics if the scenario is invalid.
pub fn with_faults(scenario: &Scenario) -> impl Strategy<Value = Scenario> + use<> {
    let template = Template::new(scenario).unwrap_or_else(|error| panic!("{error}"));
    template.cases(&template.original.fuzz).prop_map(move |case| {
        let thresholds: Vec<_> = template.original.fuzz.thresholds.iter().collect();
        let settles = true;
        template.scenario(&case, &thresholds, settles).unwrap_or_else(|error| panic!("{error}"))
    })
}

/// Generates single-seed scenarios that combine [`clusters`] with up to four [`faults`] of any
/// kind that does not require servers.
pub fn scenarios() -> impl Strategy<Value = Scenario> {
    scenarios_on(clusters(), &Fault::all())
}

/// Generates scenarios for your own clusters, with up to four faults of the given kinds. All
/// faults end within 20s: `scenarios_on(Just(Cluster::new("{preset: consul-lan, nodes: 5}")),
/// &[Fault::Loss])`.
pub fn scenarios_on<C: Strategy<Value = Cluster>>(
    clusters: C,
    kinds: &[Fault],
) -> impl Strategy<Value = Scenario> + use<C> {
    let network = (100_u32..5_000, prop_oneof![3 => Just(0_u32), 1 => 1_u32..=5]);
    let bounds = FuzzBounds {
        faults: kinds.to_vec(),
        targets_servers: false,
        has_ring: false,
        expendable: vec![Targets::Any],
        essential: Vec::new(),
        services: Vec::new(),
        locks: Vec::new(),
        max_faults: 4,
        max_duration: 10 * SECOND,
        partition_scale: 1,
        max_nodes: 0.4,
        max_loss: 0.4,
        max_delay: 40 * MILLISECOND,
        settle: 0,
        properties: Vec::new(),
        thresholds: Vec::new(),
    };
    let parts = (clusters, network, faults(&bounds, 10 * SECOND), any::<u32>());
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
