//! Small clusters against numbers that the original has, by the sections of
//! `docs/spec/memberlist.md`.

use std::collections::BTreeSet;

use crate::common;

use common::plan_of;
use wavetank_protocol::{
    Config, Time,
    belief::{AddressId, MemberId, Status},
    formulas,
    message::Packet,
    swim::Event,
    time::{MILLISECOND, SECOND},
};
use wavetank_sim_core::{
    Slot,
    cluster::{Presence, Simulation},
    plan::Plan,
    watch::{EventContext, NoWatch, Watch},
};

/// How long each suspicion that expired had run, with its confirmations.
#[derive(Debug, Default)]
struct Expiries(Vec<(u64, u32)>);

impl Watch for Expiries {
    fn event(&mut self, context: EventContext<'_>, event: &Event) {
        if let Event::SuspicionExpired { confirmations, since, .. } = event {
            self.0.push((context.now - *since, *confirmations));
        }
    }
}

/// What each slot believes about each member: status, or nothing.
fn statuses<W: Watch>(sim: &Simulation<'_, W>, slots: u32) -> Vec<Vec<Option<Status>>> {
    let of = |slot| move |m| sim.belief(Slot(slot), MemberId(m)).map(|b| b.status);
    (0..slots).map(|slot| (0..slots).map(of(slot)).collect()).collect()
}

fn lan(nodes: u32, duration: &str, timeline: &[&str]) -> Plan {
    plan_of(&format!("preset: memberlist-lan, nodes: {nodes}"), "latency: 1ms", duration, timeline)
}

/// Four nodes, cut in the middle: one confirmation is all there can be on a side, so timers run
/// 11.38 s; when the cut ends, nobody speaks to the other side any more.
#[test]
fn s17_a_partition_of_two_and_two_never_heals() {
    let timeline = ["at: 5s, for: 20s, partition: {groups: [[node-0, node-1], rest]}"];
    let plan = lan(4, "120s", &timeline);
    let limits = formulas::suspicion_limits(&Config::lan(), 4);
    let timer = formulas::suspicion_timeout(limits, 1);
    assert_eq!(timer, 11_381 * MILLISECOND);
    let mut last = 0;
    for seed in 1..=20 {
        let mut sim = Simulation::new(&plan, seed, Expiries::default());
        let cut = |a: u32, b: u32| (a < 2) != (b < 2);
        let split = |sim: &Simulation<'_, Expiries>| {
            let gone = |s: Option<Status>| s.is_none_or(Status::is_dead_or_left);
            let all = statuses(sim, 4);
            (0..4).all(|a| (0..4).all(|b| gone(all[a as usize][b as usize]) == cut(a, b)))
        };
        while !split(&sim) {
            let next = sim.now() + 100 * MILLISECOND;
            sim.advance(next);
            assert!(next < Time(25 * SECOND), "seed {seed}: {:?}", statuses(&sim, 4));
        }
        last = last.max(sim.now().since_start());
        sim.advance(Time(120 * SECOND));
        assert!(split(&sim), "seed {seed}: {:?}", statuses(&sim, 4));
        let (_, expiries) = sim.finish();
        assert!(!expiries.0.is_empty());
        for (ran, confirmations) in expiries.0 {
            assert!(confirmations <= 1, "seed {seed}");
            assert!(ran >= timer && ran < timer + 2 * SECOND || confirmations == 0, "{ran}");
        }
    }
    // The original, once: 14.7 s after the cut.
    assert!((15 * SECOND..24 * SECOND).contains(&last), "{last}");
}

/// The same cut, but one of five can speak to both sides: through it all is well soon.
#[test]
fn s17_a_bridge_keeps_the_sides_together() {
    let cut = "at: 5s, for: 40s, partition: {groups: [[node-0, node-1], [node-2, node-3]]}";
    let plan = lan(5, "120s", &[cut]);
    for seed in 1..=5 {
        let mut sim = Simulation::new(&plan, seed, NoWatch);
        sim.advance(Time(120 * SECOND));
        let all = statuses(&sim, 5);
        assert!(all.iter().flatten().all(|s| *s == Some(Status::Alive)), "seed {seed}: {all:?}");
    }
}

/// A leave takes as long as its messages: 0.30 s among three in the original.
#[test]
fn s10_2_a_leaver_is_gone_and_stays_gone() {
    let leave = "at: {from: 5s, to: 6s}, leave: {nodes: node-1, timeout: 5s, stop_after: 30s}";
    let plan = lan(3, "30s", &[leave]);
    let mut took = Vec::new();
    for seed in 1..=40 {
        let mut sim = Simulation::new(&plan, seed, NoWatch);
        for second in 8..=30 {
            sim.advance(Time(second * SECOND));
            for slot in Slot::all(3) {
                let held = sim.belief(slot, MemberId(1)).map(|b| b.status);
                assert_eq!(held, Some(Status::Left), "seed {seed}, slot {slot} at {second} s");
            }
        }
        let outcome = sim.finish().0;
        let sample = outcome.samples.iter().find(|s| s.metric == "leave.time").unwrap();
        took.push(sample.value.unwrap());
    }
    let mean = took.iter().sum::<u64>() / took.len() as u64;
    assert!((200 * MILLISECOND..400 * MILLISECOND).contains(&mean), "{mean}");
    assert!(took.iter().all(|t| *t <= 400 * MILLISECOND), "{took:?}");
}

/// A member of a ring first looks every 250 ms whether its other messages are out.
#[test]
fn a_member_of_a_ring_waits_for_its_leave_as_long_as_the_entry_says() {
    let took = |timeout| {
        let leave = format!("at: 5s, leave: {{nodes: node-1{timeout}}}");
        let plan = plan_of("preset: dskit, nodes: 6", "latency: 1ms", "30s", &[&leave]);
        let outcome = Simulation::run(&plan, 1, NoWatch).0;
        outcome.samples.iter().find(|s| s.metric == "leave.time").unwrap().value.unwrap()
    };
    assert_eq!(took(", timeout: 1ms") % (250 * MILLISECOND), MILLISECOND);
    assert!(took("") > took(", timeout: 1ms") + 9 * MILLISECOND);
}

/// A process that has left does not come back (memberlist S19), so the next one has to.
#[test]
fn a_node_that_is_leaving_comes_back_if_it_is_asked_to() {
    let leave = "at: 5s, leave: {nodes: node-3, stop_after: 5s}";
    for (entry, comes_back) in [
        ("at: 6s, scale: {group: node, to: 4}", true),
        ("at: 6s, join: node-3", true),
        ("at: 6s, set-config: {nodes: all, config: {gossip_nodes: 4}}", false),
    ] {
        let plan = lan(4, "30s", &[leave, entry]);
        let mut sim = Simulation::new(&plan, 1, NoWatch);
        sim.advance(Time(30 * SECOND));
        let held_alive =
            sim.belief(Slot(0), MemberId(3)).is_some_and(|b| b.status == Status::Alive);
        assert_eq!([sim.node(Slot(3)).is_some(), held_alive], [comes_back; 2], "{entry}");
    }
}

/// A restart at a new address: conflicts, until the old record is dead and reaped (memberlist 9.6).
#[test]
fn s9_6_a_new_address_waits_for_the_old_record_to_be_reaped() {
    let restart = "at: 5s, restart: {nodes: node-1, address: new, delay: 1s}";
    let plan = lan(5, "200s", &[restart]);
    let mut sim = Simulation::new(&plan, 3, NoWatch);
    let held = |sim: &Simulation<'_, NoWatch>, slot| {
        let belief = sim.belief(slot, MemberId(1))?;
        Some((belief.status, sim.interner().attributes(belief.attributes).address))
    };
    sim.advance(Time(25 * SECOND));
    let address = sim.host(Slot(1)).address;
    assert_ne!(address, AddressId(1));
    for slot in [0, 2, 3, 4].map(Slot) {
        assert_eq!(held(&sim, slot), Some((Status::Dead, AddressId(1))), "slot {slot}");
    }
    sim.advance(Time(200 * SECOND));
    for slot in Slot::all(5) {
        assert_eq!(held(&sim, slot), Some((Status::Alive, address)), "slot {slot}");
    }
    let outcome = sim.finish().0;
    let conflicts = outcome.counters.iter().find(|c| c.metric == "name_conflicts").unwrap();
    assert!(conflicts.count > 0);
}

/// Whether each of two nodes holds the other alive after a minute.
fn find_each_other(preset: &str, network: &str, timeline: &[&str]) -> [bool; 2] {
    let cluster = format!("preset: {preset}, nodes: 2");
    let plan = plan_of(&cluster, network, "60s", timeline);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(60 * SECOND));
    [(0, 1), (1, 0)].map(|(slot, other)| {
        sim.belief(Slot(slot), MemberId(other)).is_some_and(|b| b.status == Status::Alive)
    })
}

/// Two nodes restart at the same time. If both have new addresses, those in their snapshots lead
/// nowhere; they find each other only where the entry names the node to join through (`via`), which
/// is found wherever it is.
#[test]
fn two_that_move_at_once_find_each_other_by_name_alone() {
    let serf = "serf-lan, config: {snapshot: true}";
    let restart = |how: &str| format!("at: 5s, restart: {{nodes: all, delay: 9s, {how}}}");
    for (preset, how, expected) in [
        (serf, "address: new, state: snapshot", false),
        (serf, "address: same, state: snapshot", true),
        (serf, "address: new, state: snapshot, via: node-1", true),
        ("memberlist-lan", "address: new, via: node-1", true),
    ] {
        let met = find_each_other(preset, "latency: 1ms", &[&restart(how)]);
        assert_eq!(met, [expected; 2], "{preset}, {how}");
    }
}

/// What its own host refuses to send is only a part of what is blocked at a node.
#[test]
fn a_node_that_is_cut_off_is_buried_although_its_own_host_refuses() {
    let block = "at: 5s, block: {nodes: node-1, protocol: both, refused: true}";
    let plan = lan(5, "35s", &[block]);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(35 * SECOND));
    assert_eq!(sim.belief(Slot(0), MemberId(1)).map(|b| b.status), Some(Status::Dead));
}

/// Not even the first one, whose time is drawn or depends on another entry.
#[test]
fn no_occurrence_of_an_entry_comes_after_its_until() {
    let update = "every: 5s, until: 9s, update: {nodes: node-1, meta_bytes: 9}";
    let timeline = [
        "at: 5s, id: first, update: {nodes: node-0, meta_bytes: 9}",
        &format!("at: {{from: 1s, to: 19s}}, {update}"),
        &format!("after: {{event: first, known: none, delay: 5s}}, {update}"),
    ];
    let plan = lan(2, "20s", &timeline);
    for seed in 1..=9 {
        let happened = Simulation::run(&plan, seed, NoWatch).0.happened;
        assert!(happened.iter().all(|entry| entry.at <= 9 * SECOND), "{happened:?}");
    }
}

/// The times at which datagrams were delivered to slot 1.
#[derive(Debug, Default)]
struct Deliveries(Vec<u64>);

impl Watch for Deliveries {
    const DETAILED: bool = true;

    fn delivered(&mut self, context: EventContext<'_>, _from: Slot, _packet: &Packet<'_>) {
        if context.slot == Slot(1) {
            self.0.push(context.now.since_start());
        }
    }
}

#[test]
fn a_datagram_does_not_follow_a_process_to_its_new_address() {
    for (address, follows) in [("new", false), ("same", true)] {
        let restart = format!("at: 5s, restart: {{nodes: node-1, address: {address}}}");
        let cluster = "preset: memberlist-lan, nodes: 9, config: {push_pull_interval: 0s}";
        let plan = plan_of(cluster, "latency: 400ms", "5400ms", &[&restart]);
        let after = |seed| {
            Simulation::run(&plan, seed, Deliveries::default()).1.0.iter().any(|&t| t > 5 * SECOND)
        };
        assert_eq!((1..=20).any(after), follows, "{address}");
    }
}

/// The lengths of packets that the system refused to send.
#[derive(Debug, Default)]
struct Refusals(Vec<u32>);

impl Watch for Refusals {
    const DETAILED: bool = true;

    fn refused(&mut self, _context: EventContext<'_>, _to: AddressId, packet: &Packet<'_>) {
        self.0.push(packet.len);
    }
}

#[test]
fn what_no_datagram_can_hold_is_not_sent() {
    for (bytes, refused) in [(65_000, 0), (66_000, 1)] {
        let send = format!("at: 1s, send: {{nodes: node-0, to: node-1, bytes: {bytes}}}");
        let refusals = Simulation::run(&lan(2, "2s", &[&send]), 1, Refusals::default()).1.0;
        assert_eq!(refusals.len(), refused, "{bytes}: {refusals:?}");
    }
}

/// It gets 7 MB in 10 s, more than its socket buffer holds, so all depends on what it has read.
#[test]
fn a_slow_process_makes_room_in_its_socket_by_reading() {
    let send = "at: 1s, every: 80ms, send: {nodes: node-0, to: node-1, bytes: 60000}";
    for (service, loses) in [("100ms", false), ("1s", true)] {
        let slow = format!("at: 1s, slow: {{nodes: node-1, service: {service}}}");
        let outcome = Simulation::run(&lan(2, "11s", &[&slow, send]), 1, NoWatch).0;
        let lost = outcome.counters.iter().find(|c| c.metric == "packets.lost").unwrap();
        assert_eq!(lost.count > 0, loses, "{service}");
    }
}

/// What a slow process had not read goes with its socket. The next one takes its time over the
/// first datagram of its own.
#[test]
fn a_process_does_not_read_what_waited_for_the_one_before() {
    let slow = "at: 1s, slow: {nodes: node-1, service: 100ms}";
    let send = "at: 1s, every: 10ms, until: 2s, send: {nodes: node-0, to: node-1}";
    let restart = "at: 5s, restart: {nodes: node-1}";
    let read = Simulation::run(&lan(2, "6s", &[slow, send, restart]), 1, Deliveries::default()).1.0;
    let within = |from, to| read.iter().filter(|t| (from..to).contains(*t)).count();
    assert_eq!(within(4 * SECOND, 5 * SECOND), 10);
    assert_eq!(within(5 * SECOND, 5 * SECOND + 100 * MILLISECOND), 0);
}

/// Twenty datagrams wait for it, of which it would read one a second.
#[test]
fn a_process_that_is_no_longer_slow_reads_at_once_what_waits() {
    let slow = "at: 1s, for: 2s, slow: {nodes: node-1, service: 1s}";
    let send = "at: 1s, every: 100ms, until: 2900ms, send: {nodes: node-0, to: node-1}";
    let read = Simulation::run(&lan(2, "4s", &[slow, send]), 1, Deliveries::default()).1.0;
    assert!(read.iter().filter(|t| **t == 3 * SECOND).count() >= 19, "{read:?}");
}

/// The first datagram takes a second, and that is over during the pause.
#[test]
fn a_slow_process_does_not_begin_anew_when_it_thaws() {
    let slow = "at: 1s, slow: {nodes: node-1, service: 1s}";
    let pause = "at: 1500ms, for: 1s, pause: node-1";
    let send = "at: 1s, send: {nodes: node-0, to: node-1}";
    let read = Simulation::run(&lan(2, "4s", &[slow, pause, send]), 1, Deliveries::default()).1.0;
    assert_eq!(read.into_iter().find(|t| *t > SECOND), Some(2500 * MILLISECOND));
}

#[test]
fn a_host_can_go_down_after_its_process() {
    let timeline = ["at: 1s, crash: node-1", "at: 2s, crash: {nodes: node-1, kind: host}"];
    let plan = lan(2, "3s", &timeline);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(2 * SECOND));
    assert_eq!(sim.host(Slot(1)).presence(), Presence::Stopped);
    sim.advance(Time(3 * SECOND));
    assert_eq!(sim.host(Slot(1)).presence(), Presence::Silent);
}

/// Half a second after it is back, nothing that was sent to it has been read.
#[test]
fn a_process_is_slow_that_starts_on_a_slow_node() {
    let restart = "at: 1s, restart: {nodes: node-1, delay: 2s}";
    let slow = "at: 2s, slow: {nodes: node-1, service: 1s}";
    let send = "at: 3s, send: {nodes: node-0, to: node-1}";
    let plan = lan(2, "3500ms", &[restart, slow, send]);
    let read = Simulation::run(&plan, 1, Deliveries::default()).1.0;
    assert!(read.iter().all(|t| *t < SECOND), "{read:?}");
}

/// A spare, and the second node of a joining cluster, read nothing within nine seconds.
#[test]
fn a_process_is_slow_that_starts_for_the_first_time_on_a_slow_node() {
    let spare = "preset: memberlist-lan, groups: [{name: node, nodes: 1}, \
                 {name: spare, nodes: 1, start: stopped, names: node-1}]";
    let joining = "preset: memberlist-lan, nodes: 2, start: joining";
    for cluster in [spare, joining] {
        let slow = "at: 0s, slow: {nodes: all, service: 9s}";
        let (join, send) = ("at: 1s, join: node-1", "at: 2s, send: {nodes: node-0, to: node-1}");
        let plan = plan_of(cluster, "latency: 1ms", "9s", &[slow, join, send]);
        let read = Simulation::run(&plan, 1, Deliveries::default()).1.0;
        assert!(read.is_empty(), "{cluster}: {read:?}");
    }
}

/// Neither spares nor who has crashed, but also those of a joining cluster that are yet to start.
#[test]
fn a_condition_picks_nodes_that_run() {
    let spares = "groups: [{name: a, nodes: 3}, {name: b, nodes: 9, start: stopped}]";
    for cluster in [spares, "groups: [{name: a, nodes: 3}], start: joining"] {
        for verb in ["block: {", "loss: {probability: 5%, ", "slow: {service: 1ms, "] {
            let condition = format!("at: 0s, id: it, {verb}nodes: {{pick: 1}}}}");
            let timeline = ["at: 0s, crash: a-0", &condition];
            let plan = plan_of(cluster, "latency: 1ms", "1s", &timeline);
            let picked = |seed| {
                let happened = Simulation::run(&plan, seed, NoWatch).0.happened;
                happened.iter().find(|entry| entry.occurrence == "it").unwrap().nodes[0].clone()
            };
            let all: BTreeSet<String> = (1..=30).map(picked).collect();
            assert!(all.iter().eq(&["a-1", "a-2"]), "{cluster}, {verb}: {all:?}");
        }
    }
}

/// None of its nodes is on both sides, so each of the eight knows four in the end.
#[test]
fn a_partition_between_random_nodes_is_one() {
    let cut = "at: 1s, partition: {groups: [{pick: 4}, {pick: 4}]}";
    for seed in 1..=9 {
        let plan = lan(8, "90s", &[cut]);
        let mut sim = Simulation::new(&plan, seed, NoWatch);
        sim.advance(Time(90 * SECOND));
        for held in statuses(&sim, 8) {
            let alive = held.iter().filter(|status| **status == Some(Status::Alive)).count();
            assert_eq!(alive, 4, "seed {seed}: {held:?}");
        }
    }
}

#[test]
fn a_random_node_does_not_send_to_itself() {
    let pick = "{pick: 1, repick: true}";
    let send = format!("at: 1s, every: 1s, times: 9, send: {{nodes: {pick}, to: {pick}}}");
    let outcome = Simulation::run(&lan(2, "20s", &[&send]), 1, NoWatch).0;
    assert_eq!(outcome.samples.iter().filter(|s| s.metric == "direct.t100").count(), 9);
}

#[test]
fn a_new_name_begins_with_the_whole_old_one() {
    let restart = "at: 1s, restart: {nodes: all, name: new}";
    let plan = plan_of("groups: [{name: still-life, nodes: 2}]", "latency: 1ms", "2s", &[restart]);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(2 * SECOND));
    assert_eq!(sim.interner().name(sim.host(Slot(1)).member()), "still-life-1-life1");
}

/// An offset has no effect on anything.
#[test]
fn a_clock_that_jumps_drifts_as_before() {
    let drift = "at: 1s, clock: {nodes: node-1, drift: 50%}";
    let jump = "at: 2s, clock: {nodes: node-1, offset: 1s}";
    let digest = |timeline: &[&str]| Simulation::run(&lan(2, "9s", timeline), 1, NoWatch).0.digest;
    assert_eq!(digest(&[drift, jump]), digest(&[drift]));
}

#[test]
fn a_datagram_that_the_network_doubles_is_lost_once() {
    let cluster = "preset: memberlist-lan, nodes: 2";
    let crash = "at: 0s, crash: node-1";
    let plan = plan_of(cluster, "latency: 1ms, duplicate: 100%", "9s", &[crash]);
    let outcome = Simulation::run(&plan, 1, NoWatch).0;
    let count = |metric| outcome.counters.iter().find(|c| c.metric == metric).unwrap().count;
    assert!((1..=count("packets.sent")).contains(&count("packets.unheard")));
}

/// A connection ends with the process that accepted it; the next process on the host knows nothing
/// of it.
#[test]
fn a_request_does_not_reach_the_next_process() {
    let join = "at: 0s, join: {nodes: node-0, via: node-1}";
    let again = "at: 2500ms, join: {nodes: node-1, via: node-1}";
    let lone = "memberlist-lan, start: empty";
    assert_eq!(find_each_other(lone, "latency: 1s", &[join]), [true; 2]);
    let crash = "at: 2400ms, crash: {nodes: node-1}";
    assert_eq!(find_each_other(lone, "latency: 1s", &[join, crash, again]), [false; 2]);
}

/// The machine of a dialler sends its attempt again after 1, 3 and 7 s, and the dialler waits for
/// ten.
#[test]
fn a_dial_into_a_cut_succeeds_once_the_cut_has_ended() {
    let join = "at: 1s, join: {nodes: node-0, via: node-1}";
    for (lasts, met) in [("3s", true), ("9s", false)] {
        let cut = format!("at: 0s, for: {lasts}, partition: node-0");
        let found = find_each_other("memberlist-lan, start: empty", "latency: 1ms", &[&cut, join]);
        assert_eq!(found, [met; 2], "{lasts}");
    }
}

/// A frozen process has accepted a join and reads nothing. Its host says so when the process dies,
/// and who joins need not wait for ten seconds.
#[test]
fn a_frozen_process_that_dies_breaks_off_its_connections() {
    let cluster = "preset: memberlist-lan, nodes: 2, config: {push_pull_interval: 0s}";
    for (kind, failed) in [("process", 1), ("host", 0)] {
        let crash = format!("at: 2s, crash: {{nodes: node-1, kind: {kind}}}");
        let join = "at: 1s, join: {nodes: node-0, via: node-1}";
        let plan = plan_of(cluster, "latency: 1ms", "3s", &["at: 1s, pause: node-1", join, &crash]);
        let outcome = Simulation::run(&plan, 1, NoWatch).0;
        let count = outcome.counters.iter().find(|c| c.metric == "streams.failed").unwrap().count;
        assert_eq!(count, failed, "{kind}");
    }
}

/// News that a node missed reaches it by push/pull or not at all (memberlist S30).
#[test]
fn s30_missed_news_waits_for_a_push_pull() {
    for (interval, learns) in [("0s", false), ("10s", true)] {
        let cluster =
            format!("preset: memberlist-lan, nodes: 6, config: {{push_pull_interval: {interval}}}");
        let timeline = [
            "at: 5s, for: 3s, partition: {groups: [[node-5], rest]}",
            "at: 5100ms, update: {nodes: node-2, meta_bytes: 20}",
        ];
        let plan = plan_of(&cluster, "latency: 1ms", "60s", &timeline);
        let mut sim = Simulation::new(&plan, 1, NoWatch);
        sim.advance(Time(60 * SECOND));
        let holds = |slot| sim.belief(Slot(slot), MemberId(2)).map(|b| (b.status, b.incarnation));
        assert_eq!(holds(0), Some((Status::Alive, 2)));
        assert_eq!(holds(5) == holds(0), learns, "every {interval}: {:?}", holds(5));
    }
}

/// A node probes at whole intervals after its creation while it lives (memberlist 3.2, S1), and no
/// two nodes do so at the same times.
#[test]
fn s1_a_life_has_one_grid() {
    #[derive(Debug, Default)]
    struct Probes(Vec<u64>);
    impl Watch for Probes {
        const DETAILED: bool = true;
        fn event(&mut self, context: EventContext<'_>, event: &Event) {
            if matches!(event, Event::Probing { .. }) {
                self.0.push(context.now.since_start() % SECOND);
            }
        }
    }
    let phases = |start: &str, entry: &str| {
        let cluster = format!("preset: memberlist-lan, nodes: 8, start: {start}");
        let probes = Simulation::run(
            &plan_of(&cluster, "latency: 1ms", "30s", &[entry]),
            1,
            Probes::default(),
        );
        let mut phases = probes.1.0;
        phases.sort_unstable();
        phases.dedup();
        phases.len()
    };
    let join = "at: 1s, join: {nodes: all, via: [node-0]}";
    assert_eq!(phases("empty", join), 8);
    assert_eq!(phases("joining", join), 8);
    assert_eq!(phases("converged", join), 8);
    assert_eq!(phases("converged", "at: 15s, restart: {nodes: all}"), 16);
}

/// A process that restarts says the same about itself as before, so peers who held it at
/// incarnation 1 take it for never gone, and peers who held more make it refute (memberlist 9.6).
#[test]
fn s9_6_a_restarted_process_has_the_metadata_it_had() {
    let cluster = "preset: memberlist-lan, nodes: 5, meta_bytes: 64";
    let restart = "at: 5s, restart: {nodes: node-2, delay: 50ms}";
    let update = "at: 2s, update: {nodes: node-2, meta_bytes: 70}";
    for (timeline, incarnation) in [(&[restart][..], 1), (&[update, restart], 3)] {
        let plan = plan_of(cluster, "latency: 1ms", "15s", timeline);
        let mut sim = Simulation::new(&plan, 1, NoWatch);
        let attributes = |sim: &Simulation<'_, NoWatch>, slot| {
            let belief = sim.belief(slot, MemberId(2)).unwrap();
            (belief.status, belief.incarnation, belief.attributes)
        };
        sim.advance(Time(4 * SECOND));
        let before = attributes(&sim, Slot(2)).2;
        sim.advance(Time(15 * SECOND));
        for slot in Slot::all(5) {
            let expected = (Status::Alive, incarnation, before);
            assert_eq!(attributes(&sim, slot), expected, "{timeline:?}, slot {slot}");
        }
    }
}

/// A rolling restart that leaves first is down from the stop, not from the call of leave.
#[test]
fn a_rolling_restart_is_down_after_its_leave() {
    let roll = "at: 5s, rolling-restart: {nodes: node-2, every: 9s, down: 2s, leave: true}";
    let plan = lan(8, "20s", &[roll]);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    let step = 10 * MILLISECOND;
    let (mut down, mut last) = (0, 0);
    for at in (0..20 * SECOND).step_by(step as usize) {
        sim.advance(Time(at));
        if sim.node(Slot(2)).is_none() {
            down += step;
            last = at;
        }
    }
    assert_eq!(down, 2 * SECOND, "until {last}");
    // The leave itself took its transmissions.
    assert!(last > 7 * SECOND + 100 * MILLISECOND, "until {last}");
}

/// For each batch of a rolling restart; also for the second who crashes where all hold the first
/// dead already, and for the second who sends where the first reaches nobody.
#[test]
fn what_waits_for_news_to_be_known_waits_for_all_of_it() {
    let next = "after: {event: news, known: all}, id: next, crash: node-2";
    for (before, news, later_than) in [
        ("update: {nodes: node-2, meta_bytes: 9}", "rolling-restart: {nodes: all, every: 1s}", 66),
        ("pause: node-1", "crash: [node-1, node-6]", 64),
        ("partition: {nodes: node-0}", "user-event: {nodes: [node-0, node-1], name: x}", 60),
    ] {
        let (before, news) = (format!("at: 1s, {before}"), format!("at: 60s, id: news, {news}"));
        let timeline = [before.as_str(), &news, next];
        let plan = plan_of("preset: serf-lan, nodes: 8", "latency: 1ms", "100s", &timeline);
        let happened = Simulation::run(&plan, 1, NoWatch).0.happened;
        let next = happened.iter().find(|entry| entry.occurrence == "next").unwrap();
        assert!(next.at > later_than * SECOND, "{news}: {}", next.at);
    }
}

#[test]
fn nobody_waits_for_news_of_a_change_that_changes_nobody() {
    let next = "after: {event: news, known: all}, id: next, crash: node-2";
    for news in ["scale: {group: node, to: 3}", "crash: node-3"] {
        let news = format!("at: 9s, id: news, {news}");
        let plan = lan(4, "20s", &["at: 1s, crash: node-3", &news, next]);
        let happened = Simulation::run(&plan, 1, NoWatch).0.happened;
        let next = happened.iter().find(|entry| entry.occurrence == "next");
        assert_eq!(next.map(|entry| entry.at), Some(9 * SECOND), "{news}");
    }
}

/// Nodes that are scaled away, spares, and those that crashed while they waited for their start.
#[test]
fn restarts_start_nobody_who_is_meant_to_be_down() {
    let cluster = "preset: memberlist-lan, groups: [{name: a, nodes: 4}, \
                   {name: b, nodes: 1, start: stopped}]";
    let delayed = "at: 1s, restart: {nodes: a-3, delay: 9s}";
    for (timeline, running) in [
        (&["at: 1s, restart: {nodes: all}"][..], &[0, 1, 2, 3][..]),
        (
            &[
                "at: 1s, scale: {group: a, to: 2}",
                "at: 9s, rolling-restart: {nodes: all, every: 1s}",
            ],
            &[0, 1],
        ),
        (&[delayed, "at: 2s, join: a-3", "at: 3s, crash: a-3"], &[0, 1, 2]),
        (&[delayed, "at: 2s, scale: {group: a, to: 3}"], &[0, 1, 2]),
    ] {
        let plan = plan_of(cluster, "latency: 1ms", "20s", timeline);
        let mut sim = Simulation::new(&plan, 1, NoWatch);
        sim.advance(Time(20 * SECOND));
        let runs: Vec<u32> = (0..5).filter(|&slot| sim.node(Slot(slot)).is_some()).collect();
        assert_eq!(runs, running, "{timeline:?}");
    }
}

/// Members that start together know nobody yet, and those that are frozen or behind a cut do not
/// answer.
#[test]
fn who_is_told_nobody_joins_through_members_that_ran_before_and_answer() {
    let cluster = "preset: memberlist-lan, groups: [{name: a, nodes: 4}, {name: b, nodes: 4}], \
                   config: {probe_interval: 0s, gossip_interval: 0s, push_pull_interval: 0s}";
    for timeline in [
        &["at: 5s, restart: {nodes: {group: a}}"][..],
        &["at: 5s, restart: {nodes: {group: a}, delay: 1s}"],
        &["at: 5s, rolling-restart: {nodes: {group: a}, parallel: 4, every: 9s, down: 1s}"],
        &["at: 5s, set-config: {nodes: {group: a}, config: {gossip_nodes: 4}}"],
        &["at: 1s, partition: {nodes: {group: a}}", "at: 5s, restart: b-3"],
        &["at: 1s, pause: [a-0, a-1, a-2]", "at: 5s, restart: b-3"],
    ] {
        let plan = plan_of(cluster, "latency: 1ms", "9s", timeline);
        let mut sim = Simulation::new(&plan, 1, NoWatch);
        sim.advance(Time(9 * SECOND));
        for slot in Slot::all(8) {
            assert_eq!(sim.node(slot).unwrap().known(), 8, "{slot}: {timeline:?}");
        }
    }
}

/// One half of the cluster gets the label first, and cannot read the other half.
#[test]
fn who_is_told_nobody_joins_through_members_that_have_its_label() {
    let cluster = "preset: memberlist-lan, groups: [{name: a, nodes: 8}, {name: b, nodes: 8}]";
    let label = |at: u32, group: &str| {
        format!("at: {at}s, set-config: {{nodes: {{group: {group}}}, config: {{label: blue}}}}")
    };
    let plan = plan_of(cluster, "latency: 1ms", "2m", &[&label(10, "a"), &label(60, "b")]);
    let mut sim = Simulation::new(&plan, 1, NoWatch);
    sim.advance(Time(119 * SECOND));
    let known = Slot::all(16).map(|slot| sim.node(slot).unwrap().known());
    assert_eq!(known.collect::<Vec<_>>(), [16; 16]);
}

/// memberlist's own counters count what was news: of one crash, a suspicion and a death at each
/// survivor.
#[test]
fn counters_of_the_original_count_news() {
    let plan = lan(16, "60s", &["at: 5s, crash: node-03"]);
    let (outcome, _) = Simulation::run(&plan, 1, NoWatch);
    let count = |name| outcome.counters.iter().find(|c| c.metric == name).unwrap().count;
    assert_eq!(count("memberlist.msg.dead"), 15);
    assert!((1..=15).contains(&count("memberlist.msg.suspect")));
    assert_eq!(count("memberlist.msg.alive"), 0);
    // A node whose probe failed has a health score above 0 for a while, in which its probes count
    // as degraded.
    assert!((1..100).contains(&count("memberlist.degraded.probe")));
    // Push/pulls: each of the sixteen nodes starts one every 30 s, the crashed one until its crash.
    assert!(
        (24..=32).contains(&count("memberlist.tcp.connect")),
        "{}",
        count("memberlist.tcp.connect")
    );
}

/// All that a node sends is lost, also its answers to dials.
#[test]
fn a_stream_without_a_handshake_was_not_accepted() {
    let loss = "at: 1s, loss: {probability: 100%, from: node-1}";
    let join = "at: 1s, join: {nodes: node-0, via: node-1}";
    let cluster = "preset: memberlist-lan, nodes: 2, config: {push_pull_interval: 0s}";
    let plan = plan_of(cluster, "latency: 1ms", "9s", &[loss, join]);
    let outcome = Simulation::run(&plan, 1, NoWatch).0;
    let count = outcome.counters.iter().find(|c| c.metric == "memberlist.tcp.accept").unwrap();
    assert_eq!(count.count, 0);
}

/// A round trip of 600 ms ends a probe before its stream ping, dialled after 500 ms, is connected.
#[test]
fn a_stream_whose_dialler_gave_up_was_not_accepted() {
    let cluster = "preset: memberlist-lan, nodes: 2, config: {push_pull_interval: 0s}";
    let plan = plan_of(cluster, "latency: 300ms", "20s", &[]);
    let outcome = Simulation::run(&plan, 1, NoWatch).0;
    let count = |name| outcome.counters.iter().find(|c| c.metric == name).unwrap().count;
    assert!(count("probes.direct_timeouts") > 0);
    assert_eq!(count("memberlist.tcp.accept"), 0);
}

/// What crosses zones follows the members' labels and not the links, which may tell more apart, or
/// less.
#[test]
fn bytes_to_other_zones_go_by_the_label_and_not_by_the_link() {
    let group = |name: &str, label: &str| format!("{{name: {name}, nodes: 5{label}}}");
    let zone = |name: &str, zone: &str| group(name, &format!(", labels: {{zone: {zone}}}"));
    let level = |groups: &[String], links: &str| {
        let cluster = format!("preset: memberlist-lan, groups: [{}]", groups.join(", "));
        let plan = plan_of(&cluster, &format!("latency: 1ms{links}"), "60s", &[]);
        let outcome = Simulation::run(&plan, 1, NoWatch).0;
        let gauge = outcome.gauges.iter().find(|g| g.metric == "bandwidth.zone");
        gauge.map(|g| g.sum)
    };
    let three = [zone("a", "x"), zone("b", "x"), zone("c", "y")];
    let by_zone = ", links: [{between: [{zone: x}, {zone: y}], latency: 2ms}]";
    let by_group = ", links: [{between: [{group: a}, {group: b}], latency: 2ms}]";
    let plain = level(&three, "").unwrap();
    assert!(plain > 0.0);
    for links in [by_zone, by_group] {
        let found = level(&three, links).unwrap();
        assert!((found / plain - 1.0).abs() < 0.05, "{links}: {found}, not {plain}");
    }
    let one = [zone("a", "x"), zone("b", "x"), group("c", "")];
    assert_eq!(level(&one, by_group), None, "who has no label is in no zone");
}
