//! A run depends only on its scenario and seed, not on repetition, threads, watchers or the build
//! profile. A fault in one part of the cluster does not change the history of unrelated nodes.

use crate::common;

use common::{EventCounter, plan_of};
use rayon::prelude::*;
use wavetank_protocol::{Time, message::Packet, rng::RngKeys, swim::Event};
use wavetank_reports::{Format, RenderOptions, Report, ScenarioInfo, render};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    net::{Delivery, Net},
    outcome::Outcome,
    plan::Plan,
    watch::{self, Detail, EventContext, Watch},
};

/// Returns scenarios that together exercise most features.
fn busy() -> Vec<(&'static str, Plan)> {
    vec![
        (
            "faults",
            plan_of(
                "preset: memberlist-lan, nodes: 20, config: {push_pull_interval: 10s}",
                "latency: {distribution: lognormal, median: 1ms, p99: 20ms}, loss: 5%",
                "60s",
                &[
                    "at: 2s, crash: {nodes: {pick: 2}}",
                    "at: 3s, every: {mean: 4s}, update: {nodes: {pick: 1, repick: true}, meta_bytes: 40}",
                    "at: 5s, for: 9s, pause: {nodes: {pick: 2}}",
                    "at: 8s, for: 9s, slow: {nodes: {pick: 2}, service: 30ms}",
                    "at: 12s, for: 6s, duplicate: {probability: 20%}",
                    "at: 13s, for: 6s, reorder: {probability: 20%}",
                    "at: 20s, for: 8s, partition: {groups: [{pick: 5}, rest]}",
                    "at: 30s, restart: {nodes: {pick: 3}, delay: 2s, address: new}",
                    "at: 35s, leave: {nodes: {pick: 1}}",
                ],
            ),
        ),
        (
            "joining",
            plan_of(
                "preset: memberlist-local, nodes: 30, start: joining, \
                 join: {via: [node-00, node-01], every: 20ms}",
                "latency: 2ms, loss: 1%",
                "30s",
                &["at: 15s, for: 5s, clock: {nodes: {pick: 4}, drift: 1000ppm}"],
            ),
        ),
        (
            "old",
            plan_of(
                "preset: memberlist-wan, nodes: 12, compat: \"0.2\", address_bytes: 4",
                "latency: {distribution: exponential, mean: 30ms, min: 5ms}, \
                 loss: {model: gilbert-elliott, p: 2%, r: 20%}",
                "200s",
                &["at: 20s, rolling-restart: {nodes: all, every: 10s, down: 4s}"],
            ),
        ),
        (
            "serf",
            plan_of(
                "preset: serf-lan, nodes: 24, config: {push_pull_interval: 10s, snapshot: true}, \
                 tags: {role: web, dc: east}",
                "latency: {distribution: lognormal, median: 1ms, p99: 20ms}, loss: 3%",
                "120s",
                &[
                    "at: 2s, every: 3s, user-event: {nodes: {pick: 1, repick: true}, name: e}",
                    "at: 4s, every: 9s, query: {nodes: {pick: 1, repick: true}, name: q, relay_factor: 2}",
                    "at: 6s, set-tags: {nodes: {pick: 2}, tags: {role: db}}",
                    "at: 10s, for: 20s, partition: {groups: [{pick: 8}, rest]}",
                    "at: 45s, crash: {nodes: {pick: 2, as: gone}}",
                    "at: 58s, force-leave: {nodes: {picked: gone}}",
                    "at: 62s, leave: {nodes: {pick: 1}}",
                    "at: 70s, restart: {nodes: {pick: 2}, delay: 3s, state: snapshot}",
                    "at: 85s, for: 4s, pause: {nodes: {pick: 2}}",
                    "at: 95s, force-leave: {nodes: {pick: 1}, prune: true}",
                ],
            ),
        ),
    ]
}

fn run(plan: &Plan, seed: u64) -> Outcome {
    Simulation::run(plan, seed)
}

/// Lists the fields in which two outcomes differ.
fn differing(a: &Outcome, b: &Outcome) -> String {
    let mut out = Vec::new();
    let mut part = |name: &str, same: bool| {
        if !same {
            out.push(name.to_owned());
        }
    };
    part("digest", a.digest == b.digest);
    part("effects", a.effects == b.effects);
    part("exposure", a.exposure == b.exposure);
    part("happened", a.happened == b.happened);
    for (a, b) in a.samples.iter().zip(&b.samples) {
        part(&format!("{a:?} / {b:?}"), a == b);
    }
    for (a, b) in a.counters.iter().zip(&b.counters) {
        part(&format!("{a:?} / {b:?}"), a == b);
    }
    for (a, b) in a.gauges.iter().zip(&b.gauges) {
        part(&format!("{a:?} / {b:?}"), a == b);
    }
    for (a, b) in a.curves.iter().zip(&b.curves) {
        part(&format!("curve {} {}", a.curve, a.occurrence), a == b);
    }
    part("status timelines", a.status_timelines == b.status_timelines);
    part("troubles", a.troubles == b.troubles);
    out.truncate(8);
    out.join("\n")
}

fn json(outcomes: Vec<Outcome>) -> String {
    render(
        &Report::new(ScenarioInfo::default(), outcomes, &[]),
        Format::Json,
        &RenderOptions::default(),
    )
}

#[test]
fn runs_are_identical_on_any_number_of_threads() {
    for (name, plan) in busy() {
        let seeds: Vec<u64> = (1..=4).collect();
        let alone: Vec<Outcome> = seeds.iter().map(|seed| run(&plan, *seed)).collect();
        assert!(alone.windows(2).all(|w| w[0].digest != w[1].digest), "{name}: equal digests");
        for threads in [1, 2, 5] {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
            let again: Vec<Outcome> =
                pool.install(|| seeds.par_iter().map(|seed| run(&plan, *seed)).collect());
            for (a, b) in alone.iter().zip(&again) {
                assert_eq!(a.digest, b.digest, "{name}, seed {}, {threads} threads", a.seed);
                assert!(a == b, "{name}, seed {}, {threads} threads: {}", a.seed, differing(a, b));
            }
            assert_eq!(json(alone.clone()), json(again));
        }
    }
}

/// Advancing in small steps or attaching a watcher does not change the outcome.
#[test]
fn stepping_or_watching_does_not_change_a_run() {
    for (name, plan) in busy() {
        let whole = run(&plan, 3);
        let mut sim = Simulation::new(&plan, 3);
        for part in 1..=1000 {
            sim.advance(Time(plan.duration * part / 1000));
        }
        let parts = sim.finish();
        assert!(parts == whole, "{name}, in parts: {}", differing(&parts, &whole));
        let (watched, histories) = Simulation::run_watched(&plan, 3, SlotHistories::default());
        assert!(!histories.effects.is_empty());
        assert!(watched == whole, "{name}, watched: {}", differing(&watched, &whole));
        let mut received = Vec::new();
        for detail in [Detail::None, Detail::Events, Detail::Messages, Detail::Packets] {
            let (watched, counter) = Simulation::run_watched(&plan, 3, EventCounter::new(detail));
            assert!(watched == whole, "{name}, {detail:?}: {}", differing(&watched, &whole));
            received.push(counter.events);
        }
        let [none, events, messages, packets] = received[..] else { unreachable!() };
        assert!(
            none == 0 && 0 < events && events <= messages && messages < packets,
            "{received:?}"
        );
    }
}

/// The effects of each slot, in order.
#[derive(Debug, Default)]
struct SlotHistories {
    effects: Vec<Vec<String>>,
}

impl SlotHistories {
    fn note(&mut self, context: EventContext<'_>, what: impl std::fmt::Display) {
        let slot = context.slot.index();
        if self.effects.len() <= slot {
            self.effects.resize(slot + 1, Vec::new());
        }
        self.effects[slot].push(format!("{} {what}", context.now));
    }
}

/// Formats a packet without interned IDs, which depend on all other nodes. For a user message, the
/// length replaces the member.
fn content(context: EventContext<'_>, packet: &Packet<'_>) -> String {
    let state = |m: &wavetank_protocol::message::Message| {
        if m.kind() == wavetank_protocol::message::MessageKind::User {
            return (
                m.kind(),
                wavetank_protocol::member::MemberId(
                    context.interner.user_message_len(m.state_id().0),
                ),
                0,
                m.from(),
            );
        }
        let state = context.interner.state(m.state_id());
        (m.kind(), state.member, state.incarnation, m.from())
    };
    let messages: Vec<_> = packet.messages.iter().map(state).collect();
    format!("{:?} {messages:?} {}", packet.primary, packet.len)
}

impl Watch for SlotHistories {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Sent { to, packet, .. } => {
                self.note(context, format!("sent to {to}: {}", content(context, packet)));
            }
            watch::Event::Delivered { from, packet } => {
                self.note(context, format!("from {from}: {}", content(context, packet)));
            }
            watch::Event::Lost { to, why, .. } => {
                self.note(context, format!("lost to {to}: {why:?}"));
            }
            watch::Event::Swim(event) => {
                let what = match event {
                    Event::StateChanged { old, new, from, via, .. } => {
                        let content = |id| {
                            let b = context.interner.state(id);
                            let a = context.interner.attributes(b.attributes);
                            (b.member, b.status, b.incarnation, a.address, a.meta_len)
                        };
                        format!("{:?} {:?} {from:?} {via:?}", old.map(content), content(*new))
                    }
                    Event::Reaped { member, .. } => format!("reaped {member:?}"),
                    other => format!("{other:?}"),
                };
                self.note(context, what);
            }
            watch::Event::Stream { to, step } => {
                self.note(context, format!("stream to {to}: {step:?}"));
            }
            _ => {}
        }
    }
}

fn first_difference(a: &[String], b: &[String]) -> Option<String> {
    let at = a.iter().zip(b).position(|(a, b)| a != b);
    match at {
        Some(i) => Some(format!("effect {i}: {} against {}", a[i], b[i])),
        None if a.len() != b.len() => Some(format!("{} effects against {}", a.len(), b.len())),
        None => None,
    }
}

/// The two groups are partitioned throughout, so no fault in group `b` may affect group `a`.
#[test]
fn a_fault_does_not_affect_unconnected_nodes() {
    let cluster = "preset: memberlist-lan, config: {push_pull_interval: 5s}, start: joining, \
         join: {via: [a-0, b-0], every: 30ms}, groups: [{name: a, nodes: 8}, {name: b, nodes: 8}]";
    let network = "latency: {distribution: lognormal, median: 1ms, p99: 20ms}, loss: 3%";
    let apart = "at: 0s, partition: {groups: [{group: a}, {group: b}]}";
    let last = "at: 20s, update: {nodes: a-3, meta_bytes: 30}";
    let watched = |fault: Option<&str>| {
        let mut timeline = vec![apart, "at: 9s, crash: {nodes: {group: a, pick: 1}}", last];
        timeline.extend(fault);
        let plan = plan_of(cluster, network, "40s", &timeline);
        Simulation::run_watched(&plan, 5, SlotHistories::default()).1.effects
    };
    let without = watched(None);
    let busy: Vec<usize> = without[..8].iter().map(Vec::len).collect();
    assert!(busy.iter().filter(|n| **n > 300).count() >= 7, "too few effects in a: {busy:?}");
    for fault in [
        "at: 6s, crash: {nodes: {group: b, pick: 3}}",
        "at: 6s, for: 10s, pause: {nodes: {group: b, pick: 3}}",
        "at: 6s, for: 10s, slow: {nodes: {group: b, pick: 3}, service: 20ms}",
        "at: 6s, restart: {nodes: {group: b, pick: 3}, name: new, address: new}",
        "at: 6s, update: {nodes: {group: b}, meta_bytes: 500}",
        "at: 6s, leave: {nodes: {group: b, pick: 2}}",
        "at: 6s, for: 10s, clock: {nodes: {group: b}, drift: 100ppm}",
        "at: 6s, for: 10s, loss: {probability: 30%, between: [{group: b}, {group: b}]}",
        "at: 6s, for: 10s, delay: {latency: 30ms, jitter: 20ms, between: [{group: b}, {group: b}]}",
        "at: 6s, for: 10s, duplicate: {probability: 30%, between: [{group: b}, {group: b}]}",
        "at: 6s, for: 10s, reorder: {probability: 30%, between: [{group: b}, {group: b}]}",
        "at: 6s, for: 10s, block: {nodes: {group: b, pick: 3}, protocol: tcp}",
    ] {
        let with = watched(Some(fault));
        for slot in 0..8 {
            let difference = first_difference(&without[slot], &with[slot]);
            assert_eq!(difference, None, "{fault} changes a-{slot}");
        }
        assert!((8..16).any(|slot| without[slot] != with[slot]), "{fault} has no effect");
    }
}

/// Returns the latency of each of `many` packets sent to slot 4, or `None` if it was lost.
fn latencies(plan: &Plan, many: u64) -> Vec<Option<u64>> {
    let mut net = Net::new(&plan.network, plan.cluster.slots(), RngKeys::new(9));
    let fate = |nth| match net.send_datagram(Time(1_000), Slot((nth % 4) as u32), Slot(4), nth, 100)
    {
        Delivery::Arrives { at, .. } => Some(at - Time(1_000)),
        Delivery::Lost(_) => None,
    };
    (0..many).map(fate).collect()
}

/// Loss, duplication and corruption use separate random draws, so enabling them does not change the
/// latency of the packets that still arrive.
#[test]
fn packet_loss_does_not_change_latencies() {
    let latency = "latency: {distribution: lognormal, median: 1ms, p99: 20ms}";
    let cluster = "preset: memberlist-lan, nodes: 5";
    let without = latencies(&plan_of(cluster, latency, "9s", &[]), 20_000);
    assert!(without.iter().all(Option::is_some));
    for (more, least, most) in [
        ("loss: 10%", 1_700, 2_300),
        ("loss: {model: gilbert-elliott, p: 2%, r: 20%}", 500, 4_000),
        ("duplicate: 20%", 0, 0),
        ("loss: 1%, corrupt: 5%", 900, 1_500),
    ] {
        let network = format!("{latency}, {more}");
        let with = latencies(&plan_of(cluster, &network, "9s", &[]), 20_000);
        let lost = with.iter().filter(|l| l.is_none()).count();
        assert!((least..=most).contains(&lost), "{more}: {lost} lost");
        let moved = without.iter().zip(&with).filter(|(a, b)| b.is_some() && a != b).count();
        assert_eq!(moved, 0, "{more}");
    }
}

/// Records the actions that the timeline runs.
#[derive(Debug, Default)]
struct Actions(Vec<&'static str>);

impl Watch for Actions {
    fn event(&mut self, _: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Script { action, .. } => self.0.push(action),
            watch::Event::ScriptEnded { .. } => self.0.push("end"),
            _ => {}
        }
    }
}

#[test]
fn simultaneous_events_run_in_the_same_order_each_time() {
    let loss = "at: 10s, every: 10s, for: 5s, loss: 50%";
    let update = "at: 10s, every: 10s, update: {nodes: node-3, meta_bytes: 64}";
    let plan = plan_of("nodes: 6", "latency: 1ms", "36s", &[loss, update]);
    let actions = Simulation::run_watched(&plan, 1, Actions::default()).1.0;
    assert_eq!(actions, ["loss", "update", "end"].repeat(3));
}

/// Checks the `first_difference` helper itself.
#[test]
fn a_planted_difference_is_found() {
    let a: Vec<String> = ["1 x", "2 y", "3 z"].map(str::to_owned).to_vec();
    let mut b = a.clone();
    assert_eq!(first_difference(&a, &b), None);
    b[1] = "2 q".to_owned();
    assert_eq!(first_difference(&a, &b), Some("effect 1: 2 y against 2 q".to_owned()));
    assert_eq!(first_difference(&a, &a[..2]), Some("3 effects against 2".to_owned()));
}
