//! Surprises of Serf that take a whole cluster (serf 14), and random scenarios with Serf.
//!
//! The others are in the protocol crate: `protocol/tests/serf` has a table.

use crate::common;

use std::collections::{BTreeMap, BTreeSet};

use common::{plan_of, text};
use proptest::prelude::*;
use wavetank_protocol::{
    Time,
    belief::{self as swim_belief, MemberId},
    serf::{
        Event, Status,
        event::{HandlerEvent, MemberEvent, QueueName},
        payloads::MessageBodyId,
    },
    swim,
    time::SECOND,
};
use wavetank_sim_core::{
    Slot,
    cluster::Simulation,
    watch::{EventContext, NoWatch, SerfStep, Watch},
};

/// All that Serf nodes tell.
#[derive(Debug, Default)]
struct SerfEvents(Vec<Event>);

impl Watch for SerfEvents {
    fn serf(&mut self, _: EventContext<'_>, step: SerfStep<'_>) {
        if let SerfStep::Event(event) = step {
            self.0.push(*event);
        }
    }
}

impl SerfEvents {
    fn count(&self, what: impl Fn(&Event) -> bool) -> usize {
        self.0.iter().filter(|event| what(event)).count()
    }
}

/// When the node on each slot first looked whether to try a failed member again.
#[derive(Debug, Default)]
struct FirstReconnects(BTreeMap<Slot, u64>);

impl Watch for FirstReconnects {
    fn serf(&mut self, context: EventContext<'_>, step: SerfStep<'_>) {
        if let SerfStep::Event(Event::Reconnecting { .. } | Event::ForgoingReconnect) = step {
            self.0.entry(context.slot).or_insert(context.now.since_start());
        }
    }
}

/// Counts the probes of the node on slot 0, and the suspicions that it raises itself.
#[derive(Debug, Default)]
struct Accused {
    probes: usize,
    suspects: usize,
}

impl Watch for Accused {
    const DETAILED: bool = true;

    fn event(&mut self, context: EventContext<'_>, event: &swim::Event) {
        let is_suspect = |new| context.interner.belief(new).status == swim_belief::Status::Suspect;
        match *event {
            swim::Event::Probed { .. } if context.slot == Slot(0) => self.probes += 1,
            swim::Event::BeliefChanged { new, via: swim::Via::Own, .. }
                if context.slot == Slot(0) && is_suspect(new) =>
            {
                self.suspects += 1;
            }
            _ => {}
        }
    }
}

/// A node whose host refuses to send: memberlist 0.2.2 ends each of its probes without a word, so
/// that it accuses nobody; the newest release takes it for silence and suspects the others.
#[test]
fn surprise_27_a_cut_off_node_keeps_its_peers_alive() {
    for (compat, accuses) in [("\"0.2\"", false), ("head", true)] {
        // Streams get through, and would save the others.
        let config = "config: {disable_tcp_pings: true}";
        let cluster = format!("preset: serf-lan, nodes: 8, compat: {compat}, {config}");
        let down = "at: 5s, for: 20s, block: {nodes: node-0, protocol: udp, refused: true}";
        let plan = plan_of(&cluster, "latency: 1ms", "25s", &[down]);
        let (_, accused) = Simulation::run(&plan, 1, Accused::default());
        assert!(accused.probes > 6, "{compat}: {accused:?}");
        assert_eq!(accused.suspects > 0, accuses, "{compat}: {accused:?}");
    }
}

/// All do it at the same seconds of each half minute, and these are others in each run.
#[test]
fn members_that_were_started_together_try_the_failed_together() {
    let plan = plan_of(
        "preset: serf-lan, nodes: 8, started: together",
        "latency: 1ms",
        "90s",
        &["at: 5s, crash: node-7"],
    );
    let mut in_later_half = 0;
    for seed in 1..=20 {
        let (_, FirstReconnects(times)) = Simulation::run(&plan, seed, FirstReconnects::default());
        assert_eq!(times.len(), 7, "{seed}: {times:?}");
        let first = times[&Slot(0)];
        for at in times.values() {
            let apart = (at + 75 * SECOND - first) % (30 * SECOND);
            assert!(apart.abs_diff(15 * SECOND) < 2 * SECOND, "{seed}: {times:?}");
        }
        in_later_half += usize::from(first % (30 * SECOND) >= 15 * SECOND);
    }
    assert!((3..=17).contains(&in_later_half), "{in_later_half}");
}

/// A random operator is at none of the members that are down.
#[test]
fn a_member_that_runs_is_picked_to_force_a_leave() {
    let crash = "at: 1s, crash: node-3";
    let force = "at: 2s, force-leave: {nodes: node-3, by: {pick: 1}}";
    let plan = plan_of("preset: serf-lan, nodes: 4", "latency: 1ms", "3s", &[crash, force]);
    for seed in 1..=20 {
        let happened = Simulation::run(&plan, seed, SerfEvents::default()).0.happened;
        assert_eq!(happened[1].nodes, ["node-3"], "seed {seed}");
    }
}

/// Nor does an operator ask one that is frozen, which would tell the others only after its thaw.
#[test]
fn a_member_that_is_not_frozen_forces_a_leave() {
    let freeze = "at: 14s, for: 5s, pause: node-0";
    let force = "at: 15s, force-leave: node-3";
    let timeline = ["at: 1s, crash: node-3", freeze, force];
    let plan = plan_of("preset: serf-lan, nodes: 5", "latency: 1ms", "20s", &timeline);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(18 * SECOND));
    assert_eq!(sim.serf_members(Slot(2))[3].1.status, Status::Left);
}

/// A process that comes back under a new name leaves a failed member behind, which is meant.
#[test]
fn a_force_leave_means_the_name_that_has_failed() {
    let restart = "at: 1s, restart: {nodes: node-3, name: new}";
    let force = "at: 20s, force-leave: node-3";
    let plan = plan_of("preset: serf-lan, nodes: 4", "latency: 1ms", "25s", &[restart, force]);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(25 * SECOND));
    let held: Vec<_> =
        sim.serf_members(Slot(0)).into_iter().map(|(_, record)| record.status).collect();
    assert_eq!(held[3..], [Status::Left, Status::Alive]);
}

/// Whether another member restarts from its snapshot makes no difference to one that joins again.
#[test]
fn who_joins_again_does_not_read_its_snapshot() {
    let away = ["at: 1s, crash: node-3", "at: 9s, join: node-3"];
    let other = "at: 20s, restart: {nodes: node-1, state: snapshot}";
    let cluster = "preset: serf-lan, nodes: 5, config: {snapshot: true}";
    let plan = plan_of(cluster, "latency: 1ms", "30s", &[away[0], away[1], other]);
    let (_, events) = Simulation::run(&plan, 1, SerfEvents::default());
    assert_eq!(events.count(|e| matches!(e, Event::Rejoined { .. })), 1, "that of node-1");
}

/// Tags are encoded in whatever order a map gives: set as they were, they may be other bytes, and
/// other bytes are an update everywhere. With one tag, or with an order, there is none.
#[test]
fn surprise_26_the_same_tags_may_be_other_bytes() {
    let updates = |tags: &str, order: bool, seed| {
        let cluster =
            format!("preset: serf-lan, nodes: 6, tags: {{{tags}}}, quirks: {{tag_order: {order}}}");
        let again = "at: 5s, set-tags: {nodes: node-2, tags: {role: web}}";
        let plan = plan_of(&cluster, "latency: 1ms", "15s", &[again]);
        let (_, events) = Simulation::run(&plan, seed, SerfEvents::default());
        events.count(|e| matches!(e, Event::Member { kind: MemberEvent::Update, .. }))
    };
    let seeds = 1..=12;
    let many = "role: web, dc: east, version: \"2\"";
    let with = |tags, order| seeds.clone().map(|s| updates(tags, order, s)).collect::<Vec<_>>();
    assert_eq!(with("role: web", true), [0; 12]);
    assert_eq!(with(many, false), [0; 12]);
    let spurious = with(many, true);
    assert!(spurious.iter().all(|n| [0, 6].contains(n)), "{spurious:?}");
    assert!(spurious.contains(&0) && spurious.contains(&6), "{spurious:?}");
}

/// After a restart too the tags may be encoded in another order. The agent then learns that others
/// hold it with other bytes, and refutes with its own.
#[test]
fn surprise_26_a_restart_may_change_the_bytes_of_the_tags() {
    let updates = |order: bool, seed| {
        let tags = "role: web, dc: east, version: \"2\"";
        let cluster =
            format!("preset: serf-lan, nodes: 6, tags: {{{tags}}}, quirks: {{tag_order: {order}}}");
        let restart = "at: 5s, restart: {nodes: node-2, delay: 50ms}";
        let plan = plan_of(&cluster, "latency: 1ms", "15s", &[restart]);
        let (_, events) = Simulation::run(&plan, seed, SerfEvents::default());
        events.count(|e| matches!(e, Event::Member { kind: MemberEvent::Update, .. }))
    };
    let with = |order| (1..=12).map(|seed| updates(order, seed)).collect::<Vec<_>>();
    assert_eq!(with(false), [0; 12]);
    let spurious = with(true);
    assert!(spurious.contains(&0) && spurious.iter().any(|n| *n >= 5), "{spurious:?}");
}

/// Metadata that are given by their length are a tag like others.
#[test]
fn an_update_leaves_the_tag_meta() {
    let update = "at: 1s, update: {nodes: node-0, meta_bytes: 60}";
    let set = "at: 2s, set-tags: {nodes: node-0, tags: {x: y}}";
    let plan = plan_of("preset: serf-lan, nodes: 4", "latency: 1ms", "9s", &[update, set]);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(9 * SECOND));
    let held = sim.belief(Slot(1), MemberId(0)).unwrap();
    let attributes = sim.interner().attributes(held.attributes);
    let tags = sim.payloads().tags(attributes.meta).iter();
    assert!(tags.map(|(name, _)| name).eq(["meta", "x"]));
    assert_eq!(attributes.meta_len, 64);
}

#[test]
fn an_update_without_a_size_keeps_the_current_size() {
    for (cluster, expected) in [
        ("preset: memberlist-lan", 64),
        ("preset: memberlist-lan, meta_bytes: 3", 3),
        ("preset: serf-lan", 64),
        ("preset: consul-lan", 118),
    ] {
        let cluster = format!("{cluster}, nodes: 4");
        let plan = plan_of(&cluster, "latency: 1ms", "9s", &["at: 1s, update: node-0"]);
        let mut sim = Simulation::new(&plan, 1, NoWatch);
        let before = sim.belief(Slot(1), MemberId(0)).unwrap().attributes;
        sim.advance(Time(9 * SECOND));
        let after = sim.belief(Slot(1), MemberId(0)).unwrap().attributes;
        assert_ne!(before, after, "{cluster}");
        assert_eq!(sim.interner().attributes(after).meta_len, expected, "{cluster}");
    }
}

/// With protocol 2 a member says the value of its tag `role` and nothing else (serf 8).
#[test]
fn protocol_2_knows_roles_alone() {
    for (version, tag, everybody) in [(2, "role", 4), (2, "disk", 0), (4, "disk", 4)] {
        let config = format!("{{serf_protocol_version: {version}, coalesce_period: 0s}}");
        let cluster = format!("preset: serf-lan, nodes: 4, tags: {{role: web}}, config: {config}");
        let change = format!("at: 1s, set-tags: {{nodes: node-0, tags: {{{tag}: db}}}}");
        let plan = plan_of(&cluster, "latency: 1ms", "9s", &[&change]);
        let (_, events) = Simulation::run(&plan, 1, SerfEvents::default());
        let updates =
            events.count(|e| matches!(e, Event::Member { kind: MemberEvent::Update, .. }));
        assert_eq!(updates, everybody, "{tag} with version {version}");
    }
}

/// Keyrings that changed, by slot: bits of all keys, and the one in use.
#[derive(Debug, Default)]
struct Keyrings(BTreeMap<Slot, (u64, u8)>);

impl Watch for Keyrings {
    fn serf(&mut self, context: EventContext<'_>, step: SerfStep<'_>) {
        if let SerfStep::Event(&Event::Keyring { new }) = step {
            self.0.insert(context.slot, (new.keys, new.primary));
        }
    }
}

/// A second rotation begins when the first is over, and removes the key that the first installed
/// (serf 11).
#[test]
fn rotations_follow_one_another() {
    let to = |key| format!("at: 1s, rotate-key: {{nodes: node-0, key: {key}}}");
    let cluster = "preset: serf-lan, nodes: 4, encryption: v1";
    let plan = plan_of(cluster, "latency: 1ms", "60s", &[&to(1), &to(2)]);
    let (_, rings) = Simulation::run(&plan, 1, Keyrings::default());
    assert_eq!(rings.0.into_values().collect::<Vec<_>>(), [(1 << 2, 2); 4]);
}

/// Two of one name: with nobody else both quit; one witness saves the first.
#[test]
fn surprise_23_two_of_one_name() {
    for (nodes, first_stays) in [(1, false), (2, true), (5, true)] {
        let cluster = format!(
            "preset: serf-lan, groups: [{{name: a, nodes: {nodes}}}, \
             {{name: c, nodes: 1, start: stopped}}]"
        );
        let join = "at: 5s, join: {nodes: {group: c}, name_of: a-0, via: [a-0]}";
        let plan = plan_of(&cluster, "latency: 1ms", "60s", &[join]);
        for seed in 1..=3 {
            let mut sim = Simulation::new(&plan, seed, SerfEvents::default());
            sim.advance(Time(60 * SECOND));
            let runs = |slot| sim.serf(Slot(slot)).is_some();
            assert!(!runs(nodes), "{nodes} nodes, seed {seed}: the newcomer has no majority");
            assert_eq!(runs(0), first_stays, "{nodes} nodes, seed {seed}");
        }
    }
}

/// The newcomer has quit after the vote about the name, and starts again.
#[test]
fn who_joins_again_without_a_borrowed_name_has_its_own() {
    let cluster =
        "preset: serf-lan, groups: [{name: a, nodes: 4}, {name: c, nodes: 1, start: stopped}]";
    let joins = ["at: 1s, join: {nodes: c-0, name_of: a-0}", "at: 10s, join: c-0"];
    let plan = plan_of(cluster, "latency: 1ms", "20s", &joins);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(20 * SECOND));
    let newcomer = sim.node(Slot(4)).expect("nobody has its name").identity().me;
    assert_eq!(sim.interner().name(newcomer), "c-0");
}

/// Below ten agents of the local profile each sends an event twice: some are missed, and heard by
/// push/pull.
#[test]
fn surprise_21_small_local_clusters_miss_events() {
    let fire = "at: 5s, every: 1s, times: 200, user-event: {nodes: {pick: 1, repick: true}, \
                name: log, coalesce: false}";
    let missed = |preset: &str| {
        let cluster = format!("preset: {preset}, nodes: 8, config: {{push_pull_interval: 0s}}");
        let plan = plan_of(&cluster, "latency: 1ms", "215s", &[fire]);
        let (_, events) = Simulation::run(&plan, 1, SerfEvents::default());
        200 * 8 - events.count(|e| matches!(e, Event::User { .. }))
    };
    let [local, lan] = ["serf-local", "serf-lan"].map(missed);
    // Two copies of each who heard it: a share x = 1 - exp(-2 x) hears it, and 0.2 do not. (The
    // estimate exp(-2) = 0.14 takes it that all others send theirs: serf 4.4.)
    assert!((220..=420).contains(&local), "{local} of 1600");
    assert!(lan < local / 4, "{lan} and {local} of 1600");
}

/// Checks the events of each process of a Serf node: nothing is accepted or handled twice, and each
/// change of a status begins with the last one. The keys of its sets begin with the slot.
#[derive(Debug, Default)]
struct AgentChecker {
    heard: BTreeSet<(Slot, u64, MessageBodyId)>,
    handled: BTreeSet<(Slot, u64, MessageBodyId)>,
    queries: BTreeSet<(Slot, u64, u32)>,
    statuses: BTreeMap<(Slot, MemberId), Status>,
    wrong: Vec<String>,
    events: u32,
}

impl Watch for AgentChecker {
    // Starts and stops are told to those who watch packets.
    const DETAILED: bool = true;

    fn process(&mut self, context: EventContext<'_>, _name: MemberId, _what: &'static str) {
        let slot = context.slot;
        self.heard.retain(|h| h.0 != slot);
        self.handled.retain(|h| h.0 != slot);
        self.queries.retain(|h| h.0 != slot);
        self.statuses.retain(|key, _| key.0 != slot);
    }

    fn serf(&mut self, context: EventContext<'_>, step: SerfStep<'_>) {
        let SerfStep::Event(event) = step else { return };
        let slot = context.slot;
        self.events += 1;
        let is_wrong = match *event {
            Event::User { ltime, body, .. } => !self.heard.insert((slot, ltime, body)),
            Event::HandlerFinished(HandlerEvent::User(ltime, body)) => {
                !self.handled.insert((slot, ltime, body))
            }
            Event::Query { ltime, id, .. } => !self.queries.insert((slot, ltime, id)),
            Event::Status { member, old, new } => {
                let was = self.statuses.insert((slot, member), new);
                was.is_some_and(|was| was != old)
            }
            _ => false,
        };
        if is_wrong {
            self.wrong
                .push(format!("{} s, slot {slot}: {event:?}", context.now.since_start() / SECOND));
        }
    }
}

/// One entry of a random timeline.
fn entry() -> impl Strategy<Value = String> {
    (1u32..50, 1u32..20, 0u32..8, 0u8..15, any::<bool>())
    .prop_map(|(at, lasts, n, kind, flip)| match kind {
        0 | 1 => format!("at: {at}s, every: 300ms, times: {lasts}, user-event: {{nodes: node-{n}, name: log, coalesce: {flip}}}"),
        2 => format!(
            "at: {at}s, query: {{nodes: node-{n}, name: load, relay_factor: {}, \
             answer: {{payload: x, after: {{from: 1ms, to: 5s}}}}}}",
            lasts % 4
        ),
        3 => format!("at: {at}s, set-tags: {{nodes: node-{n}, tags: {{role: r{lasts}, dc: east}}}}"),
        4 => format!("at: {at}s, force-leave: {{nodes: node-{n}, prune: {flip}}}"),
        5 | 6 => format!("at: {at}s, crash: {{nodes: node-{n}}}"),
        7 => format!("at: {at}s, restart: {{nodes: node-{n}, delay: {lasts}s, state: {}}}", if flip { "snapshot" } else { "lost" }),
        8 => format!("at: {at}s, leave: {{nodes: node-{n}, stop_after: {lasts}s}}"),
        9 => format!("at: {at}s, for: {lasts}s, partition: {{groups: [[node-0, node-{}], rest]}}", n.max(1)),
        10 => format!("at: {at}s, for: {lasts}s, loss: {{probability: {}%}}", lasts * 5),
        11 => format!("at: {at}s, for: {lasts}s, pause: {{nodes: node-{n}}}"),
        12 => format!("at: {at}s, for: {lasts}s, slow: {{nodes: node-{n}, service: {lasts}ms}}"),
        13 => format!("at: {at}s, for: {lasts}s, duplicate: {{probability: 50%}}"),
        _ => format!("at: {at}s, join: {{nodes: node-{n}}}"),
    })
}

/// `PROPTEST_CASES`, or so many.
fn cases(usual: u32) -> ProptestConfig {
    let default = ProptestConfig::default();
    let cases = if default.cases == 256 { usual } else { default.cases };
    ProptestConfig { cases, failure_persistence: None, max_shrink_iters: 400, ..default }
}

proptest! {
    #![proptest_config(cases(60))]

    /// Whatever is done to agents: their clocks do not go back, no process handles anything twice,
    /// what they say of statuses fits together, and the lists of the failed and the left are those
    /// of the statuses.
    #[test]
    fn no_scenario_makes_an_agent_contradict_itself(
        entries in prop::collection::vec(entry(), 1..14),
        (freeze, id_reset, slow, old) in any::<(bool, bool, bool, bool)>(),
        seed in 0u64..1000,
    ) {
        let compat = if old { "\"0.2\"" } else { "head" };
        let handler = if slow { "50ms" } else { "0s" };
        let cluster = format!(
            "preset: serf-lan, nodes: 8, compat: {compat}, quirks: {{prune_freeze: {freeze}, \
             queue_id_reset: {id_reset}}}, config: {{snapshot: true, handler_time: {handler}, \
             reconnect_timeout: 30s, tombstone_timeout: 20s}}"
        );
        let scenario = text(&cluster, "latency: 1ms", "75s", &entries);
        let plan = common::plan(&scenario);
        let mut sim = Simulation::new(&plan, seed, AgentChecker::default());
        let mut clocks: BTreeMap<Slot, ([u64; 3], u32)> = BTreeMap::new();
        for half in 1..=150 {
            sim.advance(Time(half * SECOND / 2));
            for slot in Slot::all(8) {
                let Some(serf) = sim.serf(slot) else {
                    clocks.remove(&slot);
                    continue;
                };
                let (now, generation) = (serf.clocks(), sim.host(slot).generation);
                if let Some((before, last_generation)) = clocks.insert(slot, (now, generation)) {
                    let back = before.iter().zip(&now).any(|(b, n)| n < b);
                    let is_same = last_generation == generation;
                    prop_assert!(!(is_same && back), "{before:?} {now:?}\n{scenario}");
                }
                let members = serf.members();
                let statuses: BTreeMap<_, _> = sim
                    .serf_members(slot)
                    .into_iter()
                    .map(|(member, record)| (member, record.status))
                    .collect();
                for (status, list) in
                    [(Status::Failed, members.failed()), (Status::Left, members.left())]
                {
                    prop_assert_eq!(members.count(status) as usize, list.len(), "{}", scenario);
                    prop_assert!(list.iter().all(|g| statuses.get(&g.member) == Some(&status)));
                    let held = statuses.values().filter(|&&s| s == status).count();
                    prop_assert_eq!(held, list.len(), "{}", scenario);
                }
                let depths = QueueName::ALL.map(|q| serf.queues().queue(q).items().count());
                prop_assert_eq!(depths, QueueName::ALL.map(|q| serf.depth(q) as usize));
            }
        }
        let (_, checker) = sim.finish();
        prop_assert!(checker.wrong.is_empty(), "seed {}: {:?}\n{}", seed, checker.wrong, scenario);
        prop_assert!(checker.events > 0);
    }
}
