//! Processes that the timeline starts get random ticker phases, regardless of the event's time.

use crate::common;

use common::plan_of;
use rayon::prelude::*;
use wavetank_protocol::{
    message::{Primary, Purpose},
    time::MILLISECOND,
};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    watch::{self, Detail, EventContext, Watch},
};

const PROBE: u64 = 1000 * MILLISECOND;
const GOSSIP: u64 = 200 * MILLISECOND;
/// The time of the event that starts the processes. It is a multiple of both intervals.
const BEGIN: u64 = 2 * PROBE;
/// The slots of the started processes.
const STARTED: [Slot; 2] = [Slot(4), Slot(5)];

/// Records the first probe and first gossip of each started process.
#[derive(Debug, Default)]
struct FirstSends {
    probe: [Option<u64>; 2],
    gossip: [Option<u64>; 2],
}

impl Watch for FirstSends {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Sent { packet, .. } = event else { return };
        let Some(i) = STARTED.iter().position(|s| *s == context.slot) else { return };
        if context.now.since_start() < BEGIN {
            return;
        }
        let of = match (packet.purpose, packet.primary) {
            (Purpose::Probe, Primary::Ping { .. }) => &mut self.probe,
            (Purpose::Gossip, _) => &mut self.gossip,
            _ => return,
        };
        of[i].get_or_insert(context.now.since_start());
    }
}

/// Returns, per seed, the offsets of both processes' first probe and gossip within their intervals.
fn offsets(start: &str, entry: &str, stopped: &str) -> Vec<[(u64, u64); 2]> {
    let cluster =
        format!("{start}, groups: [{{name: a, nodes: 4}}, {{name: b, nodes: 2{stopped}}}]");
    let plan = plan_of(&cluster, "latency: 100us", "5s", &[entry]);
    let offset = |seed| {
        let first = Simulation::run_watched(&plan, seed, FirstSends::default()).1;
        [0, 1].map(|i| {
            let (Some(probe), Some(gossip)) = (first.probe[i], first.gossip[i]) else {
                panic!("{entry}, seed {seed}: {first:?}");
            };
            assert!(probe <= BEGIN + 2 * PROBE, "{entry}, seed {seed}: {first:?}");
            assert!(gossip <= BEGIN + 2 * GOSSIP, "{entry}, seed {seed}: {first:?}");
            assert_eq!(
                probe.abs_diff(gossip) % GOSSIP,
                0,
                "{entry}, seed {seed}: one ticker phase"
            );
            (probe % PROBE, gossip % GOSSIP)
        })
    };
    (1..=200u64).into_par_iter().map(offset).collect()
}

/// Asserts that 200 values are uniform in `0..interval`: each quarter must contain 50, within four
/// standard deviations.
fn assert_uniform(what: &str, interval: u64, values: impl Iterator<Item = u64>) {
    let mut quarters = [0; 4];
    for value in values {
        quarters[(4 * value / interval) as usize] += 1;
    }
    assert!(quarters.iter().all(|n| (26..=74).contains(n)), "{what}: {quarters:?}");
}

#[test]
fn started_processes_have_independent_uniform_phases() {
    let (memberlist, serf) = ("preset: memberlist-lan", "preset: serf-lan");
    let empty = "preset: memberlist-lan, start: empty";
    let joining = "preset: memberlist-lan, start: joining, join: {via: [b-0, b-1], every: 100ms}";
    let stopped = ", start: stopped";
    for (start, entry, how) in [
        (memberlist, "at: 2s, join: {nodes: {group: b}}", stopped),
        (serf, "at: 2s, join: {nodes: {group: b}}", stopped),
        (memberlist, "at: 2s, scale: {group: b, to: 2}", stopped),
        (memberlist, "at: 2s, restart: {nodes: {group: b}}", ""),
        (
            memberlist,
            "at: 2s, rolling-restart: {nodes: {group: b}, parallel: 2, every: 1s, down: 0s}",
            "",
        ),
        (memberlist, "at: 2s, set-config: {nodes: {group: b}, config: {gossip_nodes: 4}}", ""),
        (empty, "at: 2s, join: {nodes: {group: b}, via: [a-0]}", ""),
        (joining, "at: 2s, update: {nodes: {group: b}, meta_bytes: 9}", ""),
    ] {
        let all = offsets(start, entry, how);
        for (i, slot) in STARTED.iter().enumerate() {
            let of = |what: &str| format!("{start}, {entry}, {what} of slot {slot}");
            assert_uniform(&of("probe"), PROBE, all.iter().map(|o| o[i].0));
            assert_uniform(&of("gossip"), GOSSIP, all.iter().map(|o| o[i].1));
        }
        let between = all.iter().map(|[a, b]| (a.1 + GOSSIP - b.1) % GOSSIP);
        assert_uniform(&format!("{start}, {entry}, between the two"), GOSSIP, between);
    }
}
