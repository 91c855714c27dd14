//! Simulates the memberlist experiments and computes the same statistics as the Go harness.

use std::fmt::Write as _;

use wavetank_protocol::{Time, time::SECOND};
use wavetank_sim_core::{Slot, outcome::Outcome, plan::Plan};

use super::cell::{Cell, CellKind};
use crate::fidelity::{
    counts::{MembershipEvent, Run, plan, run},
    permutation_test::Measurements,
    trials::curve_quantile_time,
};

/// Start of the measurement, in seconds. By then, all nodes have joined and their gossip has
/// finished.
const BEGIN: u32 = 8;

/// A simulated experiment.
#[derive(Debug)]
pub struct Simulated {
    cell: Cell,
    plan: Plan,
    /// Time at which counting starts, in seconds.
    begin: u32,
}

impl Simulated {
    /// Builds the scenario for an experiment.
    pub fn new(cell: &Cell) -> Self {
        // The measurement starts 5s after the packet loss, unless loss is the only fault.
        let lossy = cell.loss > 0.0 && cell.kind != CellKind::Loss;
        let begin = BEGIN + if lossy { 5 } else { 0 };
        Self { cell: cell.clone(), plan: plan(&scenario(cell, begin)), begin }
    }

    /// Simulates one cluster and returns its statistics.
    pub fn run(&self, seed: u64) -> Measurements {
        let run = run(&self.plan, seed, Time(u64::from(self.begin) * SECOND));
        match self.cell.kind {
            CellKind::Crash => self.trials(&run.outcome, "detection", f64::MAX),
            CellKind::Update => self.trials(&run.outcome, "dissemination", 3000.0),
            CellKind::Restart | CellKind::Loss | CellKind::Freeze => self.counts(&run),
            CellKind::Partition => {
                let heal = run.outcome.samples.iter().find(|s| s.metric.name == "heal");
                let heal = heal.and_then(|s| s.value).map(|ns| ns as f64 / 1e9);
                let split = ("split".to_owned(), f64::from(u8::from(heal.is_none())));
                heal.map(|s| ("heal_s".to_owned(), s)).into_iter().chain([split]).collect()
            }
        }
    }

    /// Returns each statistic's mean over the trials that reached it within `patience`
    /// milliseconds.
    fn trials(&self, outcome: &Outcome, curve: &str, patience: f64) -> Measurements {
        let mut sums = [
            ("first", 0.0, 0.0),
            ("half", 0.0, 0.0),
            ("all", 0.0, 0.0),
            ("all_less_first", 0.0, 0.0),
        ];
        for trial in 0..self.cell.times {
            let event = format!("t{trial}");
            let reached = |share| {
                curve_quantile_time(outcome, curve, &event, share).filter(|ms| *ms <= patience)
            };
            let [first, half, all] = [0.0, 0.5, 1.0].map(reached);
            let spread = first.and_then(|first| Some(all? - first));
            for ((_, sum, n), value) in sums.iter_mut().zip([first, half, all, spread]) {
                if let Some(value) = value {
                    *sum += value;
                    *n += 1.0;
                }
            }
        }
        let missing = ("not_reached".to_owned(), 1.0 - sums[2].2 / f64::from(self.cell.times));
        let means =
            sums.iter().filter(|s| s.2 > 0.0).map(|(name, sum, n)| ((*name).to_owned(), sum / n));
        means.chain([missing]).collect()
    }

    fn counts(&self, run: &Run) -> Measurements {
        let deaths = &run.events.deaths;
        let was_frozen = |slot: Slot| run.events.paused.contains(&slot);
        let count = |frozen_observer: Option<bool>, frozen_subject: bool| {
            let counts = |d: &&MembershipEvent| {
                frozen_observer.is_none_or(|frozen| was_frozen(d.observer) == frozen)
                    && was_frozen(d.subject) == frozen_subject
            };
            deaths.iter().filter(counts).count() as f64
        };
        let mut found: Measurements = [
            ("suspicions", run.count("probes.failed")),
            ("refutations", run.count("refutations")),
            ("deaths", deaths.len() as f64),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into();
        if self.cell.kind == CellKind::Freeze {
            // The statistic names call paused nodes "ill", as in the Go harness.
            let dead = |slot: &&Slot| deaths.iter().any(|d| d.subject == **slot);
            found.insert(
                "ill_dead".to_owned(),
                run.events.paused.iter().filter(dead).count() as f64,
            );
            found.insert("deaths_of_ill".to_owned(), count(Some(false), true));
            found.insert("deaths_of_healthy".to_owned(), count(Some(false), false));
            found.insert("deaths_of_healthy_at_all".to_owned(), count(None, false));
        }
        found
    }
}

fn scenario(cell: &Cell, begin: u32) -> String {
    let Cell { nodes, picked, times, for_s, awake_s, after_s, .. } = *cell;
    let seconds = |s: f64| format!("{}ms", (s * 1000.0).round());
    let mut timeline = String::new();
    if cell.loss > 0.0 {
        let _ = writeln!(timeline, "  - {{at: {BEGIN}s, loss: {}%}}", cell.loss * 100.0);
    }
    let begin_s = f64::from(begin);
    let lasts = match cell.kind {
        CellKind::Crash => {
            for i in 0..times {
                let when = match i.checked_sub(1) {
                    None => format!("at: {{from: {}s, to: {}s}}", begin + 4, begin + 6),
                    Some(last) => format!(
                        "after: {{event: t{last}, known: all, delay: {{from: 4s, to: 6s}}}}"
                    ),
                };
                let _ =
                    writeln!(timeline, "  - {{id: t{i}, {when}, crash: {{nodes: {{pick: 1}}}}}}");
            }
            // Nearly every crash is detected by all nodes within 40s.
            46.0 * f64::from(times)
        }
        CellKind::Update => {
            for i in 0..times {
                let from = begin + 5 * i + 1;
                let _ = writeln!(
                    timeline,
                    "  - {{id: t{i}, at: {{from: {from}s, to: {}s}}, update: {{nodes: {{pick: 1}}, meta_bytes: 8}}}}",
                    from + 1
                );
            }
            5.0 * f64::from(times) + 5.0
        }
        CellKind::Restart => {
            let via = "incarnation: lost, via: [node-000, node-001]";
            for i in 0..times {
                let when = match i.checked_sub(1) {
                    None => format!("at: {{from: {}s, to: {}s}}", begin + 4, begin + 6),
                    Some(last) => {
                        let [from, to] = [4.0, 6.0].map(|s| seconds(s + for_s + after_s));
                        format!(
                            "after: {{event: t{last}, known: none, delay: {{from: {from}, to: {to}}}}}"
                        )
                    }
                };
                let restart = format!("nodes: {{pick: 1}}, delay: {}, {via}", seconds(for_s));
                let _ = writeln!(timeline, "  - {{id: t{i}, {when}, restart: {{{restart}}}}}");
            }
            (5.0 + for_s + after_s) * f64::from(times)
        }
        CellKind::Loss => after_s,
        CellKind::Freeze => {
            let _ = writeln!(
                timeline,
                "  - {{at: {begin}s, for: {}, every: {}, times: {times}, pause: {{nodes: {{pick: {picked}}}}}}}",
                seconds(for_s),
                seconds(for_s + awake_s)
            );
            (for_s + awake_s) * f64::from(times) + after_s
        }
        CellKind::Partition => {
            let _ = writeln!(
                timeline,
                "  - {{at: {{from: 38s, to: 98s}}, for: {}, partition: {{nodes: {{pick: {picked}}}}}}}",
                seconds(for_s)
            );
            98.0 - begin_s + for_s + after_s
        }
    };
    format!(
        "version: 1\nname: judged\nduration: {}\ncluster:\n  preset: memberlist-lan\n  compat: \"0.2\"\n  \
         names: \"node-{}{{index}}\"\n  nodes: {nodes}\n  meta_bytes: 8\n  start: joining\n  \
         join: {{via: [node-000], every: {}ms}}\n  config: {{enable_compression: false, suspicion_mult: {}, \
         suspicion_max_timeout_mult: {}, awareness_max_multiplier: {}, retransmit_mult: {}, \
         disable_tcp_pings: {}, processors: {}}}\nnetwork:\n  latency: {}us\n  streams: {{loss: 0%}}\n\
         timeline:\n{timeline}",
        seconds(begin_s + lasts),
        "0".repeat(3 - (nodes - 1).to_string().len()),
        3000 / nodes,
        cell.suspicion_mult,
        cell.suspicion_max_timeout_mult,
        cell.awareness_max_multiplier,
        cell.retransmit_mult,
        cell.disable_tcp_pings,
        cell.processors,
        cell.latency_us,
    )
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::swim::Event;
    use wavetank_sim_core::{
        cluster::Simulation,
        watch::{self, Detail, EventContext, Watch},
    };

    use super::*;

    /// Counts refutations, and the packets that a node sends right after one, at the same instant.
    #[derive(Default)]
    struct Refutations {
        last: Option<(Time, Slot)>,
        count: u32,
        packets_after: u32,
    }

    impl Watch for Refutations {
        fn detail(&self) -> Detail {
            Detail::Packets
        }

        fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
            match event {
                watch::Event::Swim(event) => {
                    if matches!(event, Event::Refuted { .. }) {
                        self.last = Some((context.now, context.slot));
                        self.count += 1;
                    }
                }
                watch::Event::Sent { .. } => {
                    self.packets_after += u32::from(self.last == Some((context.now, context.slot)));
                }
                _ => {}
            }
        }
    }

    #[test]
    fn on_one_processor_a_resumed_node_refutes_after_its_loops_have_run() {
        let packets_after = |processors| {
            let cell = Cell {
                kind: CellKind::Freeze,
                picked: 16,
                for_s: 8.0,
                processors,
                ..Cell::default()
            };
            let plan = Simulated::new(&cell).plan;
            let mut refutations = Refutations::default();
            let mut simulation = Simulation::watched(&plan, 1, &mut refutations);
            // Stop before any reply to the resumed nodes arrives.
            simulation.advance(Time(u64::from(BEGIN + 8) * SECOND + 1));
            simulation.finish();
            assert!(refutations.count > 0);
            refutations.packets_after
        };
        assert_eq!(packets_after(1), 0);
        assert!(packets_after(2) > 0);
    }

    /// On one processor, a resumed member answers queued pings before it handles gossip, so its
    /// acks do not carry a refutation.
    #[test]
    fn on_one_processor_more_resumed_members_are_declared_dead() {
        let frozen = Cell {
            kind: CellKind::Freeze,
            nodes: 64,
            picked: 16,
            for_s: 8.0,
            times: 4,
            after_s: 15.0,
            suspicion_max_timeout_mult: 1,
            awareness_max_multiplier: 1,
            ..Cell::default()
        };
        let deaths = |processors| {
            let simulated = Simulated::new(&Cell { processors, ..frozen.clone() });
            (1..=20).map(|seed| simulated.run(seed)["deaths_of_ill"]).sum::<f64>()
        };
        let [one, two] = [1, 2].map(deaths);
        assert!(one > 1.3 * two && two > 0.0, "{one} and {two}");
    }
}
