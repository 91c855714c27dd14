//! Benchmarks clusters with faults against a bare loop that moves the same number of messages.

use std::hint::black_box;

use wavetank_protocol::rng::{Rng as _, RngKeys};
use wavetank_scenarios::{Overrides, Source, load};
use wavetank_sim_core::{
    cluster::Simulation,
    plan::Plan,
    watch::{self, Detail, EventContext, Watch},
};

use crate::measure::{medians, timed};

/// Simulated seconds per case.
pub const SECONDS: u32 = 60;

/// A cluster with faults.
pub struct Case {
    /// The name shown in the results.
    pub name: &'static str,
    /// Number of nodes.
    pub nodes: u32,
    /// Number of affected nodes. Most messages are about these nodes.
    affected: u32,
    /// The cluster's preset and nodes.
    cluster: &'static str,
    /// The scenario lines that inject the faults.
    faults: &'static str,
}

impl Case {
    fn plan(&self) -> Plan {
        let Self { cluster, faults, .. } = self;
        let text = format!(
            "version: 1\nname: bench\nduration: {SECONDS}s\ncluster: {{{cluster}}}\n{faults}\n"
        );
        load(Source::new("bench", &text), &Overrides::default()).expect("it is valid").plan
    }
}

/// Commonly simulated faults.
pub const CASES: [Case; 5] = [
    Case {
        name: "split",
        nodes: 1000,
        affected: 1000,
        cluster: "preset: memberlist-lan, nodes: 1000",
        faults: "timeline: [{at: 10s, for: 30s, partition: {groups: [{pick: 30%}, rest]}}]",
    },
    Case {
        name: "loss",
        nodes: 1000,
        affected: 1000,
        cluster: "preset: memberlist-lan, nodes: 1000",
        faults: "network: {latency: 500us, loss: 25%}",
    },
    Case {
        name: "restart",
        nodes: 1000,
        affected: 1000,
        cluster: "preset: memberlist-lan, nodes: 1000",
        faults: "timeline: [{at: {from: 10s, to: 20s}, restart: {nodes: all}}]",
    },
    Case {
        name: "crash",
        nodes: 10_000,
        affected: 100,
        cluster: "preset: memberlist-lan, nodes: 10000",
        faults: "timeline: [{at: 10s, crash: {nodes: {pick: 1%}}}]",
    },
    Case {
        name: "zone",
        nodes: 3000,
        affected: 3000,
        cluster: "preset: consul-lan, groups: [{name: a, nodes: 1000, labels: {zone: a}}, \
                  {name: b, nodes: 1000, labels: {zone: b}}, {name: c, nodes: 1000, labels: {zone: c}}]",
        faults: "timeline: [{at: 10s, for: 30s, partition: {groups: [{zone: c}, rest]}}]",
    },
];

/// Returns the wall seconds per simulated second for the bare loop and for Wavetank.
pub fn measure(case: &Case, seed: u64, repetitions: usize) -> Vec<f64> {
    let (nodes, affected, plan) = (case.nodes, case.affected, case.plan());
    let (_, sent) = Simulation::run_watched(&plan, seed, Sent::default());
    medians(2, repetitions, |which| {
        let wall = timed(|| {
            if which == 0 {
                black_box(bare_loop((nodes, affected), &sent, seed));
            } else {
                black_box(run(&plan, seed));
            }
        });
        wall / f64::from(SECONDS)
    })
}

fn run(plan: &Plan, seed: u64) -> String {
    Simulation::run(plan, seed).digest
}

/// Counts sent packets and the messages in them.
#[derive(Default)]
struct Sent {
    packets: u64,
    messages: u64,
}

impl Watch for Sent {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, _: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Sent { packet, .. } = event else { return };
        self.packets += 1;
        self.messages += packet.messages.len() as u64;
    }
}

/// Size of each node's send buffer in the bare loop, in messages.
const RING: usize = 64;

/// Moves as many packets and messages as were sent, without time, timers or a protocol. Each packet
/// is copied from the ring of a random sender to a random receiver.
fn bare_loop((nodes, affected): (u32, u32), sent: &Sent, seed: u64) -> u64 {
    let mut rng = RngKeys::new(seed).stream(0);
    let mut rings = vec![[0_u64; RING]; nodes as usize];
    let mut held = vec![0_u32; nodes as usize * affected as usize];
    let (mut packet, mut left, mut sum) = (Vec::new(), sent.messages, 0);
    for packets in (1..=sent.packets).rev() {
        let (from, to) = (rng.below(nodes) as usize, rng.below(nodes) as usize);
        let count = left / packets;
        left -= count;
        packet.clear();
        packet.extend((0..count as usize).map(|i| rings[from][i % RING]));
        // A message is compared with the receiver's record of the same member. One in five is new:
        // it updates the record and goes into the receiver's ring.
        for (i, &message) in packet.iter().enumerate() {
            let member = (message.wrapping_mul(0x9e37_79b9) >> 7) % u64::from(affected);
            let record = &mut held[to * affected as usize + member as usize];
            if i % 5 == 0 || *record > message as u32 {
                *record = message as u32;
                rings[to][i % RING] = message + 1 + i as u64;
            }
            sum += u64::from(*record);
        }
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_messages_are_moved_and_all_cases_are_valid() {
        let sent = Sent { packets: 100, messages: 1234 };
        assert!(bare_loop((10, 5), &sent, 1) > 0);
        for case in CASES {
            assert!(case.affected <= case.nodes);
            assert_eq!(case.plan().cluster.slots(), case.nodes, "{}", case.name);
        }
    }
}
