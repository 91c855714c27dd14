//! Generates one case of a property: a cluster, harmless events and a fault. Times are milliseconds.

use std::{fmt::Write as _, ops::Range};

use super::{
    Property,
    cluster::{Cluster, Dice, Product, STARTED},
    faults::{CONVERGENCE, FATAL, Fatal, Kind, LONG_OUTAGE, REPAIRED, Threshold, zero},
};

/// The time in which the group `leaver` starts to leave, if other events depend on that.
const LEAVES: Range<u32> = STARTED..STARTED + 15_000;
/// The time by which the group `leaver` has then stopped.
const LEFT: u32 = LEAVES.end + 45_000;
/// The time that the longest rollout takes, until its last node is back in DNS.
const ROLLOUT: u32 = 70_000;
/// The earliest time of a fault that follows harmless events.
const CALM: u32 = STARTED + 2 * ROLLOUT;

/// A scenario, and the result that it must have.
#[derive(Clone, Debug)]
pub struct Case {
    /// The property to check.
    pub property: Property,
    /// The cluster and its workload.
    pub cluster: Cluster,
    /// The name of the fault, if there is one.
    pub fault: Option<&'static str>,
    /// The thresholds that the fault must fail.
    pub thresholds: Vec<Threshold>,
    /// When the group `leaver` leaves, if it does.
    pub leave: Option<u32>,
    /// The leave and the fault.
    pub events: Vec<String>,
    /// The harmless events.
    pub harmless: Vec<String>,
}

impl Case {
    /// Generates a case.
    pub fn new(property: Property, product: Product, dice: &mut Dice) -> Self {
        let fatal: Vec<_> = FATAL.iter().filter(|f| f.products.contains(&product)).collect();
        let fatal = dice.pick(&fatal);
        let has_fatal = matches!(property, Property::NotHidden | Property::Reported);
        let ends = has_fatal && fatal.kind != Kind::Action && dice.one_in(6);
        let needed = if ends { LONG_OUTAGE } else { fatal.thresholds[0].after };
        let duration = CALM + dice.within(20_000..90_000) + if has_fatal { needed } else { 0 };
        let mut cluster = Cluster::new(product, duration, dice);
        let needs =
            |prefix| has_fatal && fatal.thresholds.iter().any(|t| t.metric.starts_with(prefix));
        if matches!(product, Product::Consul | Product::ConsulWan) {
            if needs("dns.") || dice.one_in(2) {
                cluster.add_services(dice);
            }
            if needs("locks.") || dice.one_in(2) {
                cluster.add_lock(dice);
            }
        }
        let (thresholds, events, harmless) = Default::default();
        let mut case =
            Self { property, cluster, fault: None, thresholds, leave: None, events, harmless };
        if !dice.one_in(4) {
            case.add_leave(
                if property == Property::Quiet { STARTED..duration } else { LEAVES },
                dice,
            );
        }
        match property {
            Property::NotHidden => {
                let victims = case.victims(dice);
                case.add_fatal(fatal, &victims, dice.within(STARTED..LEFT), ends);
                // Restarting a victim must not hide a fault of its host either.
                if fatal.kind == Kind::Host && dice.one_in(3) {
                    case.add_restarts(&victims[0], STARTED..duration, dice);
                }
                let has_victims = fatal.events.iter().any(|event| event.contains("VICTIM"));
                case.cluster.nodes.retain(|node| !has_victims || !victims.contains(node));
                case.add_harmless(STARTED..duration, dice);
            }
            Property::Reported => {
                case.add_harmless(STARTED..CALM, dice);
                let latest = duration - needed;
                let earliest = dice.pick(&[latest - 1_000, latest - 15_000, CALM]);
                let victims = case.victims(dice);
                case.add_fatal(fatal, &victims, dice.within(earliest..latest), ends);
            }
            Property::Quiet => {}
            Property::Repaired => {
                case.add_harmless(STARTED..CALM, dice);
                let faults = REPAIRED.iter().filter(|fault| fault.products.contains(&product));
                let fault = dice.pick(&faults.collect::<Vec<_>>());
                let event = case.fill_in(fault.event, &case.victims(dice));
                case.events.push(format!("at: {}ms, {event}", dice.within(CALM..duration - 1_000)));
                case.fault = Some(fault.name);
            }
        }
        case
    }

    fn add_leave(&mut self, window: Range<u32>, dice: &mut Dice) {
        let (at, stop_after) = (dice.within(window), dice.pick(&["0s", "0s", "15s"]));
        let leave = format!("leave: {{nodes: {{group: leaver}}, stop_after: {stop_after}}}");
        self.events.push(format!("at: {at}ms, {leave}"));
        self.leave = Some(at);
    }

    fn add_fatal(&mut self, fault: &'static Fatal, victims: &[String], at: u32, ends: bool) {
        let length = if ends { format!(" for: {LONG_OUTAGE}ms,") } else { String::new() };
        for event in fault.events {
            let time = format!("at: {at}ms,{length} ");
            let time = if event.starts_with("after") { "" } else { &time };
            self.events.push(format!("{time}{}", self.fill_in(event, victims)));
        }
        let applies = |threshold: &&Threshold| {
            at + threshold.after <= self.cluster.duration
                && !(ends && threshold.metric == CONVERGENCE.metric)
        };
        self.thresholds = fault.thresholds.iter().filter(applies).copied().collect();
        self.fault = Some(fault.name);
    }

    /// Adds up to three kinds of harmless events. The cluster has recovered from them at the end of
    /// `window`.
    fn add_harmless(&mut self, window: Range<u32>, dice: &mut Dice) {
        let at = dice.within(window.start..window.end - ROLLOUT);
        let nodes = list(&self.cluster.nodes);
        match dice.within(0..6) {
            0 => {
                // Without a snapshot, a Serf agent that leaves and rejoins can really stay `leaving`.
                let can_stick =
                    self.cluster.product == Product::Serf && self.property == Property::Repaired;
                let leave = dice.one_in(2) && !can_stick;
                let restart = format!("nodes: {nodes}, name: same, every: 3s, leave: {leave}");
                self.harmless.push(format!("at: {at}ms, rolling-restart: {{{restart}}}"));
            }
            1 => {
                let node = dice.some(&self.cluster.nodes, 1).concat();
                self.add_restarts(&node, window.start..window.end - 30_000, dice);
            }
            2 | 3 => {
                self.cluster.nodes.iter_mut().for_each(|n| *n = n.replace("node", "spare"));
                self.harmless.push(format!(
                    "at: {at}ms, rolling-replace: {{nodes: {nodes}, with: {}, every: 3s, leave: true}}",
                    list(&self.cluster.nodes)
                ));
            }
            _ => {}
        }
        if self.leave.is_some() && dice.one_in(3) {
            let at = dice.within(LEFT..self.cluster.duration);
            self.harmless.push(format!("at: {at}ms, partition: {{nodes: {{group: leaver}}}}"));
        }
        if self.harmless.is_empty() || dice.one_in(2) {
            let at = dice.within(0..window.end);
            let every = dice.pick(&["", " every: 7s,", " every: 15s,"]);
            let at = if every.is_empty() { at } else { at % STARTED };
            let nodes = dice.pick(&["all", "{group: [node, spare]}", "{pick: 1, repick: true}"]);
            self.harmless.push(format!("at: {at}ms,{every} for: 10ms, pause: {{nodes: {nodes}}}"));
        }
    }

    fn add_restarts(&mut self, node: &str, window: Range<u32>, dice: &mut Dice) {
        let (every, until) = (dice.within(20_000..55_000), window.end);
        let at = window.start + dice.within(0..every);
        self.harmless
            .push(format!("at: {at}ms, every: {every}ms, until: {until}ms, restart: {node}"));
    }

    /// Returns some of the running nodes, but not all.
    fn victims(&self, dice: &mut Dice) -> Vec<String> {
        dice.some(&self.cluster.nodes, self.cluster.nodes.len() - 1)
    }

    /// Replaces the placeholders in a fault's event.
    fn fill_in(&self, event: &str, victims: &[String]) -> String {
        let majority = (0..=self.cluster.servers / 2).map(|index| format!("server-{index}"));
        let event = event.replace("MAJORITY", &list(&majority.collect::<Vec<_>>()));
        event.replace("VICTIMS", &list(victims)).replace("VICTIM", &victims[0])
    }

    /// Returns the scenario file.
    pub fn yaml(&self) -> String {
        let mut text = self.cluster.text.clone();
        let events = [&self.cluster.workload[..], &self.events, &self.harmless].concat();
        text += if events.is_empty() { "" } else { "timeline:\n" };
        for event in events {
            let _ = writeln!(text, "  - {{{event}}}");
        }
        text += "thresholds:\n";
        let spare = (self.cluster.servers / 2).to_string();
        for Threshold { metric, condition, .. } in
            self.thresholds.iter().chain([&zero("problems", 0)])
        {
            let _ = writeln!(text, "  {metric}: {}", condition.replace("SPARE", &spare));
        }
        text
    }
}

/// Formats node names as a selector.
fn list(names: &[String]) -> String {
    format!("[{}]", names.join(", "))
}
