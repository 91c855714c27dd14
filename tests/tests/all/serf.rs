//! Surprising Serf behaviors that need a whole cluster (serf 14), and random Serf scenarios.
//!
//! The protocol crate tests the other behaviors. See the table in `protocol/tests/serf`.

use crate::common;

use std::collections::{BTreeMap, BTreeSet};

use common::{plan_of, text};
use proptest::prelude::*;
use wavetank_protocol::{
    Time,
    member::{self as swim_member, MemberId},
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
    watch::{self, Detail, EventContext, SerfStep, Watch},
};

/// Records all events that Serf nodes emit.
#[derive(Debug, Default)]
struct SerfEvents(Vec<Event>);

impl Watch for SerfEvents {
    fn event(&mut self, _: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Serf(step) = event else { return };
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

/// Records when each node first considered reconnecting to a failed member.
#[derive(Debug, Default)]
struct FirstReconnects(BTreeMap<Slot, u64>);

impl Watch for FirstReconnects {
    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Serf(step) = event else { return };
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
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Swim(event) = event else { return };
        let is_suspect = |new| context.interner.state(new).status == swim_member::Status::Suspect;
        match *event {
            swim::Event::Probed { .. } if context.slot == Slot(0) => self.probes += 1,
            swim::Event::StateChanged { new, via: swim::Via::Own, .. }
                if context.slot == Slot(0) && is_suspect(new) =>
            {
                self.suspects += 1;
            }
            _ => {}
        }
    }
}

/// The node's host refuses to send. memberlist 0.2.2 silently aborts each probe, so the node
/// suspects no peers. The latest release treats the error as a missing ack and suspects them.
#[test]
fn surprise_27_an_isolated_node_keeps_its_peers_alive() {
    for (compat, suspects) in [("\"0.2\"", false), ("head", true)] {
        // TCP still works, so fallback pings would succeed.
        let config = "config: {disable_tcp_pings: true}";
        let cluster = format!("preset: serf-lan, nodes: 8, compat: {compat}, {config}");
        let down = "at: 5s, for: 20s, block: {nodes: node-0, protocol: udp, refused: true}";
        let plan = plan_of(&cluster, "latency: 1ms", "25s", &[down]);
        let (_, accused) = Simulation::run_watched(&plan, 1, Accused::default());
        assert!(accused.probes > 6, "{compat}: {accused:?}");
        assert_eq!(accused.suspects > 0, suspects, "{compat}: {accused:?}");
    }
}

/// All nodes reconnect at the same offset in each 30s interval. The offset varies by seed.
#[test]
fn nodes_started_together_reconnect_at_the_same_time() {
    let plan = plan_of(
        "preset: serf-lan, nodes: 8, started: together",
        "latency: 1ms",
        "90s",
        &["at: 5s, crash: node-7"],
    );
    let mut in_later_half = 0;
    for seed in 1..=20 {
        let (_, FirstReconnects(times)) =
            Simulation::run_watched(&plan, seed, FirstReconnects::default());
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

/// A randomly picked node that issues a force-leave is never one that is down.
#[test]
fn force_leave_is_issued_by_a_running_node() {
    let crash = "at: 1s, crash: node-3";
    let force = "at: 2s, force-leave: {nodes: node-3, by: {pick: 1}}";
    let plan = plan_of("preset: serf-lan, nodes: 4", "latency: 1ms", "3s", &[crash, force]);
    for seed in 1..=20 {
        let happened = Simulation::run_watched(&plan, seed, SerfEvents::default()).0.happened;
        assert_eq!(happened[1].nodes, ["node-3"], "seed {seed}");
    }
}

/// A paused node would broadcast the force-leave only after it resumes.
#[test]
fn force_leave_is_not_issued_by_a_paused_node() {
    let freeze = "at: 14s, for: 5s, pause: node-0";
    let force = "at: 15s, force-leave: node-3";
    let timeline = ["at: 1s, crash: node-3", freeze, force];
    let plan = plan_of("preset: serf-lan, nodes: 5", "latency: 1ms", "20s", &timeline);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(18 * SECOND));
    assert_eq!(sim.lan().serf_members(Slot(2))[3].1.status, Status::Left);
}

/// A process that restarts under a new name leaves its old name behind as a failed member.
#[test]
fn force_leave_targets_the_failed_name_after_a_rename() {
    let restart = "at: 1s, restart: {nodes: node-3, name: new}";
    let force = "at: 20s, force-leave: node-3";
    let plan = plan_of("preset: serf-lan, nodes: 4", "latency: 1ms", "25s", &[restart, force]);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(25 * SECOND));
    let held: Vec<_> =
        sim.lan().serf_members(Slot(0)).into_iter().map(|(_, record)| record.status).collect();
    assert_eq!(held[3..], [Status::Left, Status::Alive]);
}

/// A node that joins again ignores its snapshot, even if another node restarts from one.
#[test]
fn a_join_does_not_read_the_snapshot() {
    let away = ["at: 1s, crash: node-3", "at: 9s, join: node-3"];
    let other = "at: 20s, restart: {nodes: node-1, state: snapshot}";
    let cluster = "preset: serf-lan, nodes: 5, config: {snapshot: true}";
    let plan = plan_of(cluster, "latency: 1ms", "30s", &[away[0], away[1], other]);
    let (_, events) = Simulation::run_watched(&plan, 1, SerfEvents::default());
    assert_eq!(events.count(|e| matches!(e, Event::Rejoined { .. })), 1, "only node-1");
}

/// Tags are encoded in map iteration order. Setting the same tags again can produce different
/// bytes, which all nodes report as an update. This cannot happen with one tag or a fixed order.
#[test]
fn surprise_26_the_same_tags_may_encode_differently() {
    let updates = |tags: &str, order: bool, seed| {
        let cluster =
            format!("preset: serf-lan, nodes: 6, tags: {{{tags}}}, quirks: {{tag_order: {order}}}");
        let again = "at: 5s, set-tags: {nodes: node-2, tags: {role: web}}";
        let plan = plan_of(&cluster, "latency: 1ms", "15s", &[again]);
        let (_, events) = Simulation::run_watched(&plan, seed, SerfEvents::default());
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

/// A restart can also change the order of the encoded tags. The agent then learns that its peers
/// have different metadata for it, and refutes with its own.
#[test]
fn surprise_26_a_restart_may_change_the_tag_encoding() {
    let updates = |order: bool, seed| {
        let tags = "role: web, dc: east, version: \"2\"";
        let cluster =
            format!("preset: serf-lan, nodes: 6, tags: {{{tags}}}, quirks: {{tag_order: {order}}}");
        let restart = "at: 5s, restart: {nodes: node-2, delay: 50ms}";
        let plan = plan_of(&cluster, "latency: 1ms", "15s", &[restart]);
        let (_, events) = Simulation::run_watched(&plan, seed, SerfEvents::default());
        events.count(|e| matches!(e, Event::Member { kind: MemberEvent::Update, .. }))
    };
    let with = |order| (1..=12).map(|seed| updates(order, seed)).collect::<Vec<_>>();
    assert_eq!(with(false), [0; 12]);
    let spurious = with(true);
    assert!(spurious.contains(&0) && spurious.iter().any(|n| *n >= 5), "{spurious:?}");
}

/// Metadata that is specified by size is stored as an ordinary tag named `meta`.
#[test]
fn set_tags_keeps_the_meta_tag_of_an_update() {
    let update = "at: 1s, update: {nodes: node-0, meta_bytes: 60}";
    let set = "at: 2s, set-tags: {nodes: node-0, tags: {x: y}}";
    let plan = plan_of("preset: serf-lan, nodes: 4", "latency: 1ms", "9s", &[update, set]);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(9 * SECOND));
    let held = sim.lan().member_state(Slot(1), MemberId(0)).unwrap();
    let attributes = sim.lan().interner().attributes(held.attributes);
    let tags = sim.lan().payloads().tags(attributes.meta).iter();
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
        let mut sim = Simulation::new(&plan, 1);
        let before = sim.lan().member_state(Slot(1), MemberId(0)).unwrap().attributes;
        sim.advance(Time(9 * SECOND));
        let after = sim.lan().member_state(Slot(1), MemberId(0)).unwrap().attributes;
        assert_ne!(before, after, "{cluster}");
        assert_eq!(sim.lan().interner().attributes(after).meta_len, expected, "{cluster}");
    }
}

/// With protocol 2, a member advertises only the value of its `role` tag (serf 8).
#[test]
fn protocol_2_sends_only_the_role_tag() {
    for (version, tag, everybody) in [(2, "role", 4), (2, "disk", 0), (4, "disk", 4)] {
        let config = format!("{{serf_protocol_version: {version}, coalesce_period: 0s}}");
        let cluster = format!("preset: serf-lan, nodes: 4, tags: {{role: web}}, config: {config}");
        let change = format!("at: 1s, set-tags: {{nodes: node-0, tags: {{{tag}: db}}}}");
        let plan = plan_of(&cluster, "latency: 1ms", "9s", &[&change]);
        let (_, events) = Simulation::run_watched(&plan, 1, SerfEvents::default());
        let updates =
            events.count(|e| matches!(e, Event::Member { kind: MemberEvent::Update, .. }));
        assert_eq!(updates, everybody, "{tag} with version {version}");
    }
}

/// Records each changed keyring by slot, as a bitmask of its keys and the primary key.
#[derive(Debug, Default)]
struct Keyrings(BTreeMap<Slot, (u64, u8)>);

impl Watch for Keyrings {
    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Serf(step) = event else { return };
        if let SerfStep::Event(&Event::Keyring { new }) = step {
            self.0.insert(context.slot, (new.keys, new.primary));
        }
    }
}

/// The second rotation starts when the first ends, and removes the key that the first installed
/// (serf 11).
#[test]
fn key_rotations_run_in_sequence() {
    let to = |key| format!("at: 1s, rotate-key: {{nodes: node-0, key: {key}}}");
    let cluster = "preset: serf-lan, nodes: 4, encryption: v1";
    let plan = plan_of(cluster, "latency: 1ms", "60s", &[&to(1), &to(2)]);
    let (_, rings) = Simulation::run_watched(&plan, 1, Keyrings::default());
    assert_eq!(rings.0.into_values().collect::<Vec<_>>(), [(1 << 2, 2); 4]);
}

/// Two nodes have the same name. On their own, both shut down. With a third node to vote, the first
/// one stays.
#[test]
fn surprise_23_a_name_conflict_is_resolved_by_majority() {
    for (nodes, first_stays) in [(1, false), (2, true), (5, true)] {
        let cluster = format!(
            "preset: serf-lan, groups: [{{name: a, nodes: {nodes}}}, \
             {{name: c, nodes: 1, start: stopped}}]"
        );
        let join = "at: 5s, join: {nodes: {group: c}, name_of: a-0, via: [a-0]}";
        let plan = plan_of(&cluster, "latency: 1ms", "60s", &[join]);
        for seed in 1..=3 {
            let mut sim = Simulation::new(&plan, seed);
            sim.advance(Time(60 * SECOND));
            let runs = |slot| sim.lan().serf(Slot(slot)).is_some();
            assert!(!runs(nodes), "{nodes} nodes, seed {seed}: the newcomer has no majority");
            assert_eq!(runs(0), first_stays, "{nodes} nodes, seed {seed}");
        }
    }
}

/// The new node shuts down after it loses the name conflict vote, and then starts again.
#[test]
fn a_rejoin_without_name_of_uses_the_nodes_own_name() {
    let cluster =
        "preset: serf-lan, groups: [{name: a, nodes: 4}, {name: c, nodes: 1, start: stopped}]";
    let joins = ["at: 1s, join: {nodes: c-0, name_of: a-0}", "at: 10s, join: c-0"];
    let plan = plan_of(cluster, "latency: 1ms", "20s", &joins);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(20 * SECOND));
    let newcomer = sim.lan().node(Slot(4)).expect("its name is unique").identity().me;
    assert_eq!(sim.lan().interner().name(newcomer), "c-0");
}

/// With the local profile and fewer than ten agents, each agent sends an event only twice. Some
/// agents miss events and receive them only through push/pull.
#[test]
fn surprise_21_small_local_clusters_miss_events() {
    let fire = "at: 5s, every: 1s, times: 200, user-event: {nodes: {pick: 1, repick: true}, \
                name: log, coalesce: false}";
    let missed = |preset: &str| {
        let cluster = format!("preset: {preset}, nodes: 8, config: {{push_pull_interval: 0s}}");
        let plan = plan_of(&cluster, "latency: 1ms", "215s", &[fire]);
        let (_, events) = Simulation::run_watched(&plan, 1, SerfEvents::default());
        200 * 8 - events.count(|e| matches!(e, Event::User { .. }))
    };
    let [local, lan] = ["serf-local", "serf-lan"].map(missed);
    // Each recipient sends two copies, so a fraction x = 1 - exp(-2x) receives the event and 0.2
    // miss it. The estimate exp(-2) = 0.14 assumes that all other nodes send their copies (serf
    // 4.4).
    assert!((220..=420).contains(&local), "{local} of 1600");
    assert!(lan < local / 4, "{lan} and {local} of 1600");
}

/// Checks the events of each Serf process: no event is accepted or handled twice, and each status
/// change starts from the previous status. All keys start with the slot.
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
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        match event {
            watch::Event::Process { .. } => {
                let slot = context.slot;
                self.heard.retain(|h| h.0 != slot);
                self.handled.retain(|h| h.0 != slot);
                self.queries.retain(|h| h.0 != slot);
                self.statuses.retain(|key, _| key.0 != slot);
            }
            watch::Event::Serf(step) => {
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
                    self.wrong.push(format!(
                        "{} s, slot {slot}: {event:?}",
                        context.now.since_start() / SECOND
                    ));
                }
            }
            _ => {}
        }
    }
}

/// Generates one event of a random timeline.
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

/// Returns a config with `PROPTEST_CASES` cases, or `usual` if it is not set.
fn cases(usual: u32) -> ProptestConfig {
    let default = ProptestConfig::default();
    let cases = if default.cases == 256 { usual } else { default.cases };
    ProptestConfig { cases, failure_persistence: None, max_shrink_iters: 400, ..default }
}

proptest! {
    #![proptest_config(cases(60))]

    /// Under any faults, Lamport clocks never go backward, no process handles an event twice,
    /// status changes are consistent, and the failed and left lists match the member statuses.
    #[test]
    fn agents_stay_consistent_in_random_scenarios(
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
let mut checker = AgentChecker::default();
        let mut sim = Simulation::watched(&plan, seed, &mut checker);
        let mut clocks: BTreeMap<Slot, ([u64; 3], u32)> = BTreeMap::new();
        for half in 1..=150 {
            sim.advance(Time(half * SECOND / 2));
            for slot in Slot::all(8) {
                let Some(serf) = sim.lan().serf(slot) else {
                    clocks.remove(&slot);
                    continue;
                };
                let (now, generation) = (serf.clocks(), sim.lan().host(slot).generation);
                if let Some((before, last_generation)) = clocks.insert(slot, (now, generation)) {
                    let back = before.iter().zip(&now).any(|(b, n)| n < b);
                    let is_same = last_generation == generation;
                    prop_assert!(!(is_same && back), "{before:?} {now:?}\n{scenario}");
                }
                let members = serf.members();
                let statuses: BTreeMap<_, _> = sim
                    .lan().serf_members(slot)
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
        sim.finish();
        prop_assert!(checker.wrong.is_empty(), "seed {}: {:?}\n{}", seed, checker.wrong, scenario);
        prop_assert!(checker.events > 0);
    }
}
