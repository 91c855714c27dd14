//! Simulates the memberlist experiments and records the same events as the Go harness.

use std::{cell::RefCell, collections::BTreeMap, fmt::Write as _, rc::Rc};

use wavetank_protocol::{Time, member::Status, message::MessageKind, serf, swim, time::SECOND};
use wavetank_sim_core::{
    cluster::Simulation,
    plan::Plan,
    watch::{self, EventContext, SerfStep, Watch},
};

use super::{
    cell::{Cell, CellKind},
    record::{Event, Kind},
    statistics::{recovery, statistics},
};
use crate::fidelity::{counts::plan, permutation_test::Measurements};

/// A simulated experiment.
#[derive(Debug)]
pub struct Simulated {
    cell: Cell,
    plan: Plan,
    /// Start of the measurement.
    begin: Time,
}

impl Simulated {
    /// Builds the scenario for an experiment.
    pub fn new(cell: &Cell) -> Self {
        let settled = f64::from(cell.nodes * cell.join_every_ms) / 1000.0 + cell.settle_s;
        // The measurement starts 5s after the packet loss, unless loss is the only fault.
        let lossy = cell.loss > 0.0 && cell.kind != CellKind::Loss;
        let begin = settled + if lossy { 5.0 } else { 0.0 };
        let plan = plan(&scenario(cell, settled, begin));
        Self { cell: cell.clone(), plan, begin: Time((begin * 1e9).round() as u64) }
    }

    /// Simulates one cluster and returns its statistics.
    pub fn run(&self, seed: u64) -> Measurements {
        let recorder =
            Rc::new(RefCell::new(Recorder { serf: self.cell.serf, ..Recorder::default() }));
        let mut watch = Rc::clone(&recorder);
        let mut simulation = Simulation::watched(&self.plan, seed, &mut watch);
        let mark = |kind, simulation: &Simulation<'_>| {
            let sent = simulation.lan().counts().packets_sent as usize;
            recorder.borrow_mut().push(simulation.now(), kind, sent, 0);
        };
        // Timeline events at exactly `begin` belong to the measurement.
        let mut until = self.begin.0 - 1;
        simulation.advance(Time(until));
        mark(Kind::Began, &simulation);
        let is_over = || {
            let events = &recorder.borrow().events;
            let count = |kind| events.iter().filter(|e| e.kind == kind).count() as u32;
            match self.cell.kind {
                CellKind::Partition | CellKind::MassRestart => {
                    recovery(&self.cell, events).contains(&("split", 0.0))
                }
                CellKind::Crash => {
                    count(Kind::Crashed) == self.cell.times
                        && statistics(&self.cell, events)["not_reached"] == 0.0
                }
                _ => false,
            }
        };
        while until < self.plan.duration && !is_over() {
            // Watching single probes and connections would be slow, so read their counters every 0.1s.
            for _ in 0..100 {
                let before = *simulation.lan().counts();
                until = self.plan.duration.min(until + SECOND / 10);
                simulation.advance(Time(until));
                let after = simulation.lan().counts();
                for (kind, count) in [
                    (Kind::Suspected, after.probes_failed - before.probes_failed),
                    (Kind::Synced, after.tcp_connect - before.tcp_connect),
                ] {
                    (0..count).for_each(|_| recorder.borrow_mut().push(Time(until), kind, 0, 0));
                }
            }
        }
        mark(Kind::Ended, &simulation);
        statistics(&self.cell, &recorder.borrow().events)
    }
}

/// Records the events of a simulation.
#[derive(Debug, Default)]
pub struct Recorder {
    /// Whether to record Serf's member events instead of memberlist's.
    serf: bool,
    /// The events so far, in time order.
    pub events: Vec<Event>,
    /// The sender of each user event, which is the first node to receive it.
    senders: BTreeMap<u32, usize>,
}

impl Recorder {
    fn push(&mut self, now: Time, kind: Kind, observer: usize, subject: usize) {
        self.events.push(Event { at: now.0 as f64 / 1e9, kind, observer, subject });
    }
}

impl Watch for Recorder {
    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let node = context.slot.0 as usize;
        let (kind, subject) = match event {
            watch::Event::Swim(&swim::Event::StateChanged { member, old, new, .. })
                if !self.serf =>
            {
                let old = old.map(|old| context.interner.state(old));
                let old = old.filter(|old| !old.status.is_dead_or_left());
                let new = context.interner.state(new);
                let kind = match (old, new.status) {
                    (None, Status::Alive) => Kind::Joined,
                    (Some(_), Status::Dead | Status::Left) => Kind::Dead,
                    (Some(old), Status::Alive) if old.attributes != new.attributes => {
                        Kind::Received
                    }
                    _ => return,
                };
                // Members of these clusters are numbered like their slots.
                (kind, member.0 as usize)
            }
            watch::Event::Swim(swim::Event::Refuted { message, .. })
                if message.kind() != MessageKind::Alive =>
            {
                (Kind::Refuted, node)
            }
            watch::Event::Serf(SerfStep::Event(serf::Event::Member { kind, member, .. })) => {
                match kind {
                    serf::event::MemberEvent::Join => (Kind::Joined, member.0 as usize),
                    serf::event::MemberEvent::Failed => (Kind::Dead, member.0 as usize),
                    _ => return,
                }
            }
            watch::Event::Serf(SerfStep::Event(serf::Event::User { body, .. })) => {
                (Kind::Received, *self.senders.entry(body.0).or_insert(node))
            }
            watch::Event::Process { started: true, .. } => (Kind::Started, node),
            watch::Event::ScriptEnded { .. } => (Kind::Healed, node),
            watch::Event::Script { action, slots, .. } => {
                let kind = match action {
                    "crash" | "restart" => Kind::Crashed,
                    "update" | "user-event" => Kind::Updated,
                    "pause" | "partition" => Kind::Picked,
                    _ => return,
                };
                for slot in slots {
                    self.push(context.now, kind, slot.0 as usize, slot.0 as usize);
                }
                return;
            }
            _ => return,
        };
        self.push(context.now, kind, node, subject);
    }
}

fn duration(seconds: f64) -> String {
    format!("{}ms", (seconds * 1000.0).round())
}

fn between(from: f64, to: f64) -> String {
    format!("{{from: {}, to: {}}}", duration(from), duration(to))
}

/// Returns the events of the script in `tests/memberlist/experiments.go`, and its length in seconds.
fn timeline(cell: &Cell, begin: f64) -> (Vec<String>, f64) {
    let Cell { nodes, picked, times, for_s, awake_s, after_s, .. } = *cell;
    let (lasts, n) = (duration(for_s), f64::from(times));
    let update = |start: f64, senders: u32| {
        let (at, nodes) = (between(start + 1.0, start + 2.0), format!("{{pick: {senders}}}"));
        if cell.serf {
            let event = "name: deploy, payload_bytes: 8, coalesce: false";
            format!("at: {at}, user-event: {{nodes: {nodes}, {event}}}")
        } else {
            format!("at: {at}, update: {{nodes: {nodes}}}")
        }
    };
    let partition =
        |at| format!("at: {at}, for: {lasts}, partition: {{nodes: {{pick: {picked}}}}}");
    let restart = |nodes: &str| {
        format!("restart: {{nodes: {nodes}, delay: {lasts}, via: [node-000, node-001]}}")
    };
    // Each action follows the previous one by `wait` and another 4s to 6s.
    let sequence = |action: &str, known: &str, wait: f64| {
        let delay = between(wait + 4.0, wait + 6.0);
        let event = |i: u32| match i.checked_sub(1) {
            None => format!("id: t0, at: {}, {action}", between(begin + 4.0, begin + 6.0)),
            Some(last) => format!(
                "id: t{i}, after: {{event: t{last}, known: {known}, delay: {delay}}}, {action}"
            ),
        };
        (0..times).map(event).collect()
    };
    let starts = (0..times).map(|i| begin + 5.0 * f64::from(i));
    let any_time = between(begin, begin + 120.0);
    match cell.kind {
        CellKind::Crash => (sequence("crash: {nodes: {pick: 1}}", "all", 0.0), 306.0 * n),
        CellKind::Update => (starts.map(|start| update(start, 1)).collect(), 5.0 * n),
        CellKind::Outage => {
            let trial = |start: f64| [partition(duration(start + 1.0)), update(start, 1)];
            (starts.flat_map(trial).collect(), 5.0 * n)
        }
        CellKind::Burst => (vec![update(begin, picked)], 1.5 + after_s),
        CellKind::Restart => {
            (sequence(&restart("{pick: 1}"), "none", for_s + after_s), (5.0 + for_s + after_s) * n)
        }
        CellKind::MassRestart => {
            let last: Vec<_> = (nodes - picked..nodes).map(|i| format!("node-{i:03}")).collect();
            let restart = restart(&format!("[{}]", last.join(", ")));
            (vec![format!("at: {any_time}, {restart}")], 120.0 + for_s + after_s)
        }
        CellKind::Loss => (Vec::new(), after_s),
        CellKind::Freeze => {
            let (at, every) = (duration(begin), duration(for_s + awake_s));
            let pause = format!("pause: {{nodes: {{pick: {picked}}}}}");
            let event = format!("at: {at}, for: {lasts}, every: {every}, times: {times}, {pause}");
            (vec![event], (for_s + awake_s) * n + after_s)
        }
        CellKind::Partition => (vec![partition(any_time)], 120.0 + for_s + after_s),
    }
}

/// Returns the scenario of an experiment. Packet loss starts at `settled`, and the script at `begin`.
fn scenario(cell: &Cell, settled: f64, begin: f64) -> String {
    let (events, lasts) = timeline(cell, begin);
    let mut text = format!(
        "version: 1\nname: judged\nduration: {}\ncluster:\n  preset: {}-lan\n  compat: \"0.2\"\n  \
         names: \"node-{}{{index}}\"\n  nodes: {}\n  meta_bytes: {}\n  address_bytes: 16\n  \
         start: joining\n  join: {{via: [node-000], every: {}ms}}\n  \
         config: {{enable_compression: false, gossip_interval: {}ms, gossip_nodes: {}, \
         probe_interval: {}ms, suspicion_mult: {}, suspicion_max_timeout_mult: {}, \
         awareness_max_multiplier: {}, retransmit_mult: {}, disable_tcp_pings: {}, processors: {}}}\n\
         network:\n  latency: {}us\n  streams: {{loss: 0%}}\ntimeline:\n",
        duration(begin + lasts),
        if cell.serf { "serf" } else { "memberlist" },
        "0".repeat(3usize.saturating_sub((cell.nodes - 1).to_string().len())),
        cell.nodes,
        cell.meta_bytes,
        cell.join_every_ms,
        cell.gossip_interval_ms,
        cell.gossip_nodes,
        cell.probe_interval_ms,
        cell.suspicion_mult,
        cell.suspicion_max_timeout_mult,
        cell.awareness_max_multiplier,
        cell.retransmit_mult,
        cell.disable_tcp_pings,
        cell.processors,
        cell.latency_us,
    );
    let loss = format!("at: {}, loss: {}%", duration(settled), cell.loss * 100.0);
    for event in (cell.loss > 0.0).then_some(loss).into_iter().chain(events) {
        let _ = writeln!(text, "  - {{{event}}}");
    }
    text
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::{Slot, watch::Detail};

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
                    if matches!(event, swim::Event::Refuted { .. }) {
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
            let Simulated { plan, begin, .. } = Simulated::new(&cell);
            let mut refutations = Refutations::default();
            let mut simulation = Simulation::watched(&plan, 1, &mut refutations);
            // Stop before any reply to the resumed nodes arrives.
            simulation.advance(Time(begin.0 + 8 * SECOND + 1));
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
