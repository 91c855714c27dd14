//! Compares small clusters with the behavior of Go memberlist. Section numbers refer to
//! `docs/spec/memberlist.md`.

use std::collections::BTreeSet;

use crate::common;

use common::plan_of;
use wavetank_applications::Config;
use wavetank_protocol::{
    Time, formulas,
    member::{AddressId, MemberId, Status},
    swim::Event,
    time::{MILLISECOND, SECOND},
};
use wavetank_sim_core::{
    Slot,
    cluster::{Presence, Simulation},
    plan::Plan,
    watch::{self, Detail, EventContext, Watch},
};

/// Records the duration and confirmation count of each expired suspicion.
#[derive(Debug, Default)]
struct Expiries(Vec<(u64, u32)>);

impl Watch for Expiries {
    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Swim(event) = event else { return };
        if let Event::SuspicionExpired { confirmations, since, .. } = event {
            self.0.push((context.now - *since, *confirmations));
        }
    }
}

/// Returns each member's status in each slot's view, or `None` if the member is unknown.
fn statuses(sim: &Simulation<'_>, slots: u32) -> Vec<Vec<Option<Status>>> {
    let of = |slot| move |m| sim.lan().member_state(Slot(slot), MemberId(m)).map(|b| b.status);
    (0..slots).map(|slot| (0..slots).map(of(slot)).collect()).collect()
}

fn lan(nodes: u32, duration: &str, timeline: &[&str]) -> Plan {
    plan_of(&format!("preset: memberlist-lan, nodes: {nodes}"), "latency: 1ms", duration, timeline)
}

/// Four nodes are split in half. Each side can supply only one confirmation, so suspicion timers
/// run for 11.38s. When the partition ends, neither side contacts the other.
#[test]
fn s17_an_even_split_of_four_nodes_never_heals() {
    let timeline = ["at: 5s, for: 20s, partition: {groups: [[node-0, node-1], rest]}"];
    let plan = lan(4, "120s", &timeline);
    let limits = formulas::suspicion_limits(&Config::lan(), 4);
    let timer = formulas::suspicion_timeout(limits, 1);
    assert_eq!(timer, 11_381 * MILLISECOND);
    let mut last = 0;
    for seed in 1..=20 {
        let mut expiries = Expiries::default();
        let mut sim = Simulation::watched(&plan, seed, &mut expiries);
        let is_partitioned = |a: u32, b: u32| (a < 2) != (b < 2);
        let split = |sim: &Simulation<'_>| {
            let gone = |s: Option<Status>| s.is_none_or(Status::is_dead_or_left);
            let all = statuses(sim, 4);
            (0..4)
                .all(|a| (0..4).all(|b| gone(all[a as usize][b as usize]) == is_partitioned(a, b)))
        };
        while !split(&sim) {
            let next = sim.now() + 100 * MILLISECOND;
            sim.advance(next);
            assert!(next < Time(25 * SECOND), "seed {seed}: {:?}", statuses(&sim, 4));
        }
        last = last.max(sim.now().since_start());
        sim.advance(Time(120 * SECOND));
        assert!(split(&sim), "seed {seed}: {:?}", statuses(&sim, 4));
        sim.finish();
        assert!(!expiries.0.is_empty());
        for (ran, confirmations) in expiries.0 {
            assert!(confirmations <= 1, "seed {seed}");
            assert!(ran >= timer && ran < timer + 2 * SECOND || confirmations == 0, "{ran}");
        }
    }
    // One measured run of Go memberlist split 14.7s after the partition started.
    assert!((15 * SECOND..24 * SECOND).contains(&last), "{last}");
}

/// The same partition, but a fifth node can reach both sides, so the cluster recovers.
#[test]
fn s17_a_bridge_keeps_the_sides_together() {
    let partition = "at: 5s, for: 40s, partition: {groups: [[node-0, node-1], [node-2, node-3]]}";
    let plan = lan(5, "120s", &[partition]);
    for seed in 1..=5 {
        let mut sim = Simulation::new(&plan, seed);
        sim.advance(Time(120 * SECOND));
        let all = statuses(&sim, 5);
        assert!(all.iter().flatten().all(|s| *s == Some(Status::Alive)), "seed {seed}: {all:?}");
    }
}

/// A leave lasts until its broadcasts are sent: 0.30s for three nodes in Go memberlist.
#[test]
fn s10_2_a_node_that_leaves_stays_left() {
    let leave = "at: {from: 5s, to: 6s}, leave: {nodes: node-1, timeout: 5s, stop_after: 30s}";
    let plan = lan(3, "30s", &[leave]);
    let mut took = Vec::new();
    for seed in 1..=40 {
        let mut sim = Simulation::new(&plan, seed);
        for second in 8..=30 {
            sim.advance(Time(second * SECOND));
            for slot in Slot::all(3) {
                let held = sim.lan().member_state(slot, MemberId(1)).map(|b| b.status);
                assert_eq!(held, Some(Status::Left), "seed {seed}, slot {slot} at {second} s");
            }
        }
        let outcome = sim.finish();
        let sample = outcome.samples.iter().find(|s| s.metric.name == "leave.time").unwrap();
        took.push(sample.value.unwrap());
    }
    let mean = took.iter().sum::<u64>() / took.len() as u64;
    assert!((200 * MILLISECOND..400 * MILLISECOND).contains(&mean), "{mean}");
    assert!(took.iter().all(|t| *t <= 400 * MILLISECOND), "{took:?}");
}

/// Before it leaves, a ring member checks every 250ms whether its other broadcasts have been sent.
#[test]
fn a_ring_member_uses_the_leave_timeout_of_the_event() {
    let took = |timeout| {
        let leave = format!("at: 5s, leave: {{nodes: node-1{timeout}}}");
        let plan = plan_of("preset: dskit, nodes: 6", "latency: 1ms", "30s", &[&leave]);
        let outcome = Simulation::run(&plan, 1);
        outcome.samples.iter().find(|s| s.metric.name == "leave.time").unwrap().value.unwrap()
    };
    assert_eq!(took(", timeout: 1ms") % (250 * MILLISECOND), MILLISECOND);
    assert!(took("") > took(", timeout: 1ms") + 9 * MILLISECOND);
}

/// A process that has left cannot rejoin (memberlist S19), so a new process must start.
#[test]
fn join_or_scale_restarts_a_leaving_node() {
    let leave = "at: 5s, leave: {nodes: node-3, stop_after: 5s}";
    for (entry, comes_back) in [
        ("at: 6s, scale: {group: node, to: 4}", true),
        ("at: 6s, join: node-3", true),
        ("at: 6s, set-config: {nodes: all, config: {gossip_nodes: 4}}", false),
    ] {
        let plan = lan(4, "30s", &[leave, entry]);
        let mut sim = Simulation::new(&plan, 1);
        sim.advance(Time(30 * SECOND));
        let held_alive =
            sim.lan().member_state(Slot(0), MemberId(3)).is_some_and(|b| b.status == Status::Alive);
        assert_eq!([sim.lan().node(Slot(3)).is_some(), held_alive], [comes_back; 2], "{entry}");
    }
}

/// A restart at a new address conflicts until the old record is dead and reaped (memberlist 9.6).
#[test]
fn s9_6_a_new_address_waits_for_the_old_record_to_be_reaped() {
    let restart = "at: 5s, restart: {nodes: node-1, address: new, delay: 1s}";
    let plan = lan(5, "200s", &[restart]);
    let mut sim = Simulation::new(&plan, 3);
    let held = |sim: &Simulation<'_>, slot| {
        let state = sim.lan().member_state(slot, MemberId(1))?;
        Some((state.status, sim.lan().interner().attributes(state.attributes).address))
    };
    sim.advance(Time(25 * SECOND));
    let address = sim.lan().host(Slot(1)).address;
    assert_ne!(address, AddressId(1));
    for slot in [0, 2, 3, 4].map(Slot) {
        assert_eq!(held(&sim, slot), Some((Status::Dead, AddressId(1))), "slot {slot}");
    }
    sim.advance(Time(200 * SECOND));
    for slot in Slot::all(5) {
        assert_eq!(held(&sim, slot), Some((Status::Alive, address)), "slot {slot}");
    }
    let outcome = sim.finish();
    let conflicts = outcome.counters.iter().find(|c| c.metric.name == "name_conflicts").unwrap();
    assert!(conflicts.count > 0);
}

/// Returns whether each of two nodes sees the other as alive after one minute.
fn find_each_other(preset: &str, network: &str, timeline: &[&str]) -> [bool; 2] {
    let cluster = format!("preset: {preset}, nodes: 2");
    let plan = plan_of(&cluster, network, "60s", timeline);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(60 * SECOND));
    [(0, 1), (1, 0)].map(|(slot, other)| {
        sim.lan()
            .member_state(Slot(slot), MemberId(other))
            .is_some_and(|b| b.status == Status::Alive)
    })
}

/// Two nodes restart at the same time. If both get new addresses, the addresses in their snapshots
/// are stale. They find each other only if the event names a node in `via`, which resolves to that
/// node's current address.
#[test]
fn two_nodes_that_both_change_address_rejoin_only_through_via() {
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

/// `refused` affects only outgoing traffic. Incoming traffic is still blocked.
#[test]
fn a_blocked_node_is_marked_dead_even_if_its_sends_are_refused() {
    let block = "at: 5s, block: {nodes: node-1, protocol: both, refused: true}";
    let plan = lan(5, "35s", &[block]);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(35 * SECOND));
    assert_eq!(sim.lan().member_state(Slot(0), MemberId(1)).map(|b| b.status), Some(Status::Dead));
}

/// This includes the first occurrence, if its time is random or depends on another event.
#[test]
fn an_event_never_occurs_after_its_until_time() {
    let update = "every: 5s, until: 9s, update: {nodes: node-1, meta_bytes: 9}";
    let timeline = [
        "at: 5s, id: first, update: {nodes: node-0, meta_bytes: 9}",
        &format!("at: {{from: 1s, to: 19s}}, {update}"),
        &format!("after: {{event: first, known: none, delay: 5s}}, {update}"),
    ];
    let plan = lan(2, "20s", &timeline);
    for seed in 1..=9 {
        let happened = Simulation::run(&plan, seed).happened;
        assert!(happened.iter().all(|entry| entry.at <= 9 * SECOND), "{happened:?}");
    }
}

/// Records when packets were delivered to slot 1.
#[derive(Debug, Default)]
struct Deliveries(Vec<u64>);

impl Watch for Deliveries {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Delivered { .. } = event else { return };
        if context.slot == Slot(1) {
            self.0.push(context.now.since_start());
        }
    }
}

#[test]
fn a_packet_does_not_follow_a_process_to_its_new_address() {
    for (address, follows) in [("new", false), ("same", true)] {
        let restart = format!("at: 5s, restart: {{nodes: node-1, address: {address}}}");
        let cluster = "preset: memberlist-lan, nodes: 9, config: {push_pull_interval: 0s}";
        let plan = plan_of(cluster, "latency: 400ms", "5400ms", &[&restart]);
        let after = |seed| {
            Simulation::run_watched(&plan, seed, Deliveries::default())
                .1
                .0
                .iter()
                .any(|&t| t > 5 * SECOND)
        };
        assert_eq!((1..=20).any(after), follows, "{address}");
    }
}

/// The lengths of packets that the system refused to send.
#[derive(Debug, Default)]
struct Refusals(Vec<u32>);

impl Watch for Refusals {
    fn detail(&self) -> Detail {
        Detail::Packets
    }

    fn event(&mut self, _: EventContext<'_>, event: watch::Event<'_>) {
        let watch::Event::Refused { packet, .. } = event else { return };
        self.0.push(packet.len);
    }
}

#[test]
fn an_oversized_udp_packet_is_not_sent() {
    for (bytes, refused) in [(65_000, 0), (66_000, 1)] {
        let send = format!("at: 1s, send: {{nodes: node-0, to: node-1, bytes: {bytes}}}");
        let refusals = Simulation::run_watched(&lan(2, "2s", &[&send]), 1, Refusals::default()).1.0;
        assert_eq!(refusals.len(), refused, "{bytes}: {refusals:?}");
    }
}

/// The node receives 7 MB in 10s, more than its socket buffer holds, so loss depends on how fast it
/// reads.
#[test]
fn a_slow_process_frees_socket_buffer_space_by_reading() {
    let send = "at: 1s, every: 80ms, send: {nodes: node-0, to: node-1, bytes: 60000}";
    for (service, loses) in [("100ms", false), ("1s", true)] {
        let slow = format!("at: 1s, slow: {{nodes: node-1, service: {service}}}");
        let outcome = Simulation::run(&lan(2, "11s", &[&slow, send]), 1);
        let lost = outcome.counters.iter().find(|c| c.metric.name == "packets.lost").unwrap();
        assert_eq!(lost.count > 0, loses, "{service}");
    }
}

/// A slow process's unread packets are discarded with its socket. The next process needs the full
/// service time for its first packet.
#[test]
fn a_restart_discards_unread_packets() {
    let slow = "at: 1s, slow: {nodes: node-1, service: 100ms}";
    let send = "at: 1s, every: 10ms, until: 2s, send: {nodes: node-0, to: node-1}";
    let restart = "at: 5s, restart: {nodes: node-1}";
    let read =
        Simulation::run_watched(&lan(2, "6s", &[slow, send, restart]), 1, Deliveries::default())
            .1
            .0;
    let within = |from, to| read.iter().filter(|t| (from..to).contains(*t)).count();
    assert_eq!(within(4 * SECOND, 5 * SECOND), 10);
    assert_eq!(within(5 * SECOND, 5 * SECOND + 100 * MILLISECOND), 0);
}

/// Twenty packets are queued, and the slow process reads only one per second.
#[test]
fn a_process_reads_its_backlog_as_soon_as_a_slowdown_ends() {
    let slow = "at: 1s, for: 2s, slow: {nodes: node-1, service: 1s}";
    let send = "at: 1s, every: 100ms, until: 2900ms, send: {nodes: node-0, to: node-1}";
    let read = Simulation::run_watched(&lan(2, "4s", &[slow, send]), 1, Deliveries::default()).1.0;
    assert!(read.iter().filter(|t| **t == 3 * SECOND).count() >= 19, "{read:?}");
}

/// The first packet takes one second, which elapses during the pause.
#[test]
fn resuming_a_slow_process_does_not_reset_its_service_time() {
    let slow = "at: 1s, slow: {nodes: node-1, service: 1s}";
    let pause = "at: 1500ms, for: 1s, pause: node-1";
    let send = "at: 1s, send: {nodes: node-0, to: node-1}";
    let read =
        Simulation::run_watched(&lan(2, "4s", &[slow, pause, send]), 1, Deliveries::default()).1.0;
    assert_eq!(read.into_iter().find(|t| *t > SECOND), Some(2500 * MILLISECOND));
}

#[test]
fn a_host_can_go_down_after_its_process() {
    let timeline = ["at: 1s, crash: node-1", "at: 2s, crash: {nodes: node-1, kind: host}"];
    let plan = lan(2, "3s", &timeline);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(2 * SECOND));
    assert_eq!(sim.lan().host(Slot(1)).presence(), Presence::Stopped);
    sim.advance(Time(3 * SECOND));
    assert_eq!(sim.lan().host(Slot(1)).presence(), Presence::Silent);
}

/// Half a second after the restart, the process has not read any packet.
#[test]
fn a_process_that_restarts_on_a_slow_node_is_slow() {
    let restart = "at: 1s, restart: {nodes: node-1, delay: 2s}";
    let slow = "at: 2s, slow: {nodes: node-1, service: 1s}";
    let send = "at: 3s, send: {nodes: node-0, to: node-1}";
    let plan = lan(2, "3500ms", &[restart, slow, send]);
    let read = Simulation::run_watched(&plan, 1, Deliveries::default()).1.0;
    assert!(read.iter().all(|t| *t < SECOND), "{read:?}");
}

/// Neither a spare nor the second node of a joining cluster reads a packet within nine seconds.
#[test]
fn a_process_that_first_starts_on_a_slow_node_is_slow() {
    let spare = "preset: memberlist-lan, groups: [{name: node, nodes: 1}, \
                 {name: spare, nodes: 1, start: stopped, names: node-1}]";
    let joining = "preset: memberlist-lan, nodes: 2, start: joining";
    for cluster in [spare, joining] {
        let slow = "at: 0s, slow: {nodes: all, service: 9s}";
        let (join, send) = ("at: 1s, join: node-1", "at: 2s, send: {nodes: node-0, to: node-1}");
        let plan = plan_of(cluster, "latency: 1ms", "9s", &[slow, join, send]);
        let read = Simulation::run_watched(&plan, 1, Deliveries::default()).1.0;
        assert!(read.is_empty(), "{cluster}: {read:?}");
    }
}

/// Spares and crashed nodes are excluded. Nodes of a joining cluster that have not started yet are
/// included.
#[test]
fn a_condition_picks_only_running_nodes() {
    let spares = "groups: [{name: a, nodes: 3}, {name: b, nodes: 9, start: stopped}]";
    for cluster in [spares, "groups: [{name: a, nodes: 3}], start: joining"] {
        for action in ["block: {", "loss: {probability: 5%, ", "slow: {service: 1ms, "] {
            let condition = format!("at: 0s, id: it, {action}nodes: {{pick: 1}}}}");
            let timeline = ["at: 0s, crash: a-0", &condition];
            let plan = plan_of(cluster, "latency: 1ms", "1s", &timeline);
            let picked = |seed| {
                let happened = Simulation::run(&plan, seed).happened;
                happened.iter().find(|entry| entry.occurrence == "it").unwrap().nodes[0].clone()
            };
            let all: BTreeSet<String> = (1..=30).map(picked).collect();
            assert!(all.iter().eq(&["a-1", "a-2"]), "{cluster}, {action}: {all:?}");
        }
    }
}

/// No node is on both sides, so each of the eight nodes ends up with four alive members.
#[test]
fn randomly_picked_partition_groups_are_disjoint() {
    let partition = "at: 1s, partition: {groups: [{pick: 4}, {pick: 4}]}";
    for seed in 1..=9 {
        let plan = lan(8, "90s", &[partition]);
        let mut sim = Simulation::new(&plan, seed);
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
    let outcome = Simulation::run(&lan(2, "20s", &[&send]), 1);
    assert_eq!(outcome.samples.iter().filter(|s| s.metric.name == "direct.t100").count(), 9);
}

#[test]
fn a_new_name_has_the_full_old_name_as_its_prefix() {
    let restart = "at: 1s, restart: {nodes: all, name: new}";
    let plan = plan_of("groups: [{name: still-life, nodes: 2}]", "latency: 1ms", "2s", &[restart]);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(2 * SECOND));
    assert_eq!(sim.lan().interner().name(sim.lan().host(Slot(1)).member()), "still-life-1-life1");
}

/// The offset itself does not affect memberlist, so the digests must be equal.
#[test]
fn a_clock_jump_keeps_the_drift() {
    let drift = "at: 1s, clock: {nodes: node-1, drift: 50%}";
    let jump = "at: 2s, clock: {nodes: node-1, offset: 1s}";
    let digest = |timeline: &[&str]| Simulation::run(&lan(2, "9s", timeline), 1).digest;
    assert_eq!(digest(&[drift, jump]), digest(&[drift]));
}

#[test]
fn a_duplicated_packet_counts_as_lost_only_once() {
    let cluster = "preset: memberlist-lan, nodes: 2";
    let crash = "at: 0s, crash: node-1";
    let plan = plan_of(cluster, "latency: 1ms, duplicate: 100%", "9s", &[crash]);
    let outcome = Simulation::run(&plan, 1);
    let count = |metric| outcome.counters.iter().find(|c| c.metric.name == metric).unwrap().count;
    assert!((1..=count("packets.sent")).contains(&count("packets.unheard")));
}

/// A connection closes with the process that accepted it. The next process on the host does not
/// inherit it.
#[test]
fn a_request_does_not_reach_the_next_process() {
    let join = "at: 0s, join: {nodes: node-0, via: node-1}";
    let again = "at: 2500ms, join: {nodes: node-1, via: node-1}";
    let lone = "memberlist-lan, start: empty";
    assert_eq!(find_each_other(lone, "latency: 1s", &[join]), [true; 2]);
    let crash = "at: 2400ms, crash: {nodes: node-1}";
    assert_eq!(find_each_other(lone, "latency: 1s", &[join, crash, again]), [false; 2]);
}

/// The dialing host retransmits its SYN after 1s, 3s and 7s. The dial times out after 10s.
#[test]
fn a_dial_succeeds_if_the_partition_ends_before_the_last_retry() {
    let join = "at: 1s, join: {nodes: node-0, via: node-1}";
    for (lasts, met) in [("3s", true), ("9s", false)] {
        let partition = format!("at: 0s, for: {lasts}, partition: node-0");
        let found =
            find_each_other("memberlist-lan, start: empty", "latency: 1ms", &[&partition, join]);
        assert_eq!(found, [met; 2], "{lasts}");
    }
}

/// A paused process has accepted a join but reads nothing. When the process dies, its host resets
/// the connection, so the joining node does not wait for the 10s timeout.
#[test]
fn killing_a_paused_process_resets_its_connections() {
    let cluster = "preset: memberlist-lan, nodes: 2, config: {push_pull_interval: 0s}";
    for (kind, failed) in [("process", 1), ("host", 0)] {
        let crash = format!("at: 2s, crash: {{nodes: node-1, kind: {kind}}}");
        let join = "at: 1s, join: {nodes: node-0, via: node-1}";
        let plan = plan_of(cluster, "latency: 1ms", "3s", &["at: 1s, pause: node-1", join, &crash]);
        let outcome = Simulation::run(&plan, 1);
        let count =
            outcome.counters.iter().find(|c| c.metric.name == "streams.failed").unwrap().count;
        assert_eq!(count, failed, "{kind}");
    }
}

/// A node that missed an update can only learn it through push/pull (memberlist S30).
#[test]
fn s30_a_missed_update_arrives_only_by_push_pull() {
    for (interval, learns) in [("0s", false), ("10s", true)] {
        let cluster =
            format!("preset: memberlist-lan, nodes: 6, config: {{push_pull_interval: {interval}}}");
        let timeline = [
            "at: 5s, for: 3s, partition: {groups: [[node-5], rest]}",
            "at: 5100ms, update: {nodes: node-2, meta_bytes: 20}",
        ];
        let plan = plan_of(&cluster, "latency: 1ms", "60s", &timeline);
        let mut sim = Simulation::new(&plan, 1);
        sim.advance(Time(60 * SECOND));
        let holds = |slot| {
            sim.lan().member_state(Slot(slot), MemberId(2)).map(|b| (b.status, b.incarnation))
        };
        assert_eq!(holds(0), Some((Status::Alive, 2)));
        assert_eq!(holds(5) == holds(0), learns, "every {interval}: {:?}", holds(5));
    }
}

/// A process probes at whole intervals after its start (memberlist 3.2, S1), and no two processes
/// share a phase.
#[test]
fn s1_each_process_has_a_fixed_probe_phase() {
    #[derive(Debug, Default)]
    struct Probes(Vec<u64>);
    impl Watch for Probes {
        fn detail(&self) -> Detail {
            Detail::Packets
        }

        fn event(&mut self, context: EventContext<'_>, event: watch::Event<'_>) {
            let watch::Event::Swim(event) = event else { return };
            if matches!(event, Event::Probing { .. }) {
                self.0.push(context.now.since_start() % SECOND);
            }
        }
    }
    let phases = |start: &str, entry: &str| {
        let cluster = format!("preset: memberlist-lan, nodes: 8, start: {start}");
        let probes = Simulation::run_watched(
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

/// A restarted process advertises the same metadata as before. Peers that have it at incarnation 1
/// do not notice the restart, and a higher incarnation makes it refute (memberlist 9.6).
#[test]
fn s9_6_a_restarted_process_keeps_its_metadata() {
    let cluster = "preset: memberlist-lan, nodes: 5, meta_bytes: 64";
    let restart = "at: 5s, restart: {nodes: node-2, delay: 50ms}";
    let update = "at: 2s, update: {nodes: node-2, meta_bytes: 70}";
    for (timeline, incarnation) in [(&[restart][..], 1), (&[update, restart], 3)] {
        let plan = plan_of(cluster, "latency: 1ms", "15s", timeline);
        let mut sim = Simulation::new(&plan, 1);
        let attributes = |sim: &Simulation<'_>, slot| {
            let state = sim.lan().member_state(slot, MemberId(2)).unwrap();
            (state.status, state.incarnation, state.attributes)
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

/// With `leave: true`, the downtime starts when the process stops, not when it starts to leave.
#[test]
fn rolling_restart_downtime_starts_after_the_leave() {
    let roll = "at: 5s, rolling-restart: {nodes: node-2, every: 9s, down: 2s, leave: true}";
    let plan = lan(8, "20s", &[roll]);
    let mut sim = Simulation::new(&plan, 1);
    let step = 10 * MILLISECOND;
    let (mut down, mut last) = (0, 0);
    for at in (0..20 * SECOND).step_by(step as usize) {
        sim.advance(Time(at));
        if sim.lan().node(Slot(2)).is_none() {
            down += step;
            last = at;
        }
    }
    assert_eq!(down, 2 * SECOND, "until {last}");
    // The leave itself took time to broadcast.
    assert!(last > 7 * SECOND + 100 * MILLISECOND, "until {last}");
}

/// The event waits for every batch of a rolling restart, for a second crash when the first node is
/// already marked dead, and for a second sender when the first reaches no node.
#[test]
fn after_known_waits_for_every_update_of_an_event() {
    let next = "after: {event: news, known: all}, id: next, crash: node-2";
    for (before, news, later_than) in [
        ("update: {nodes: node-2, meta_bytes: 9}", "rolling-restart: {nodes: all, every: 1s}", 66),
        ("pause: node-1", "crash: [node-1, node-6]", 64),
        ("partition: {nodes: node-0}", "user-event: {nodes: [node-0, node-1], name: x}", 60),
    ] {
        let (before, news) = (format!("at: 1s, {before}"), format!("at: 60s, id: news, {news}"));
        let timeline = [before.as_str(), &news, next];
        let plan = plan_of("preset: serf-lan, nodes: 8", "latency: 1ms", "100s", &timeline);
        let happened = Simulation::run(&plan, 1).happened;
        let next = happened.iter().find(|entry| entry.occurrence == "next").unwrap();
        assert!(next.at > later_than * SECOND, "{news}: {}", next.at);
    }
}

#[test]
fn after_known_does_not_wait_for_an_event_that_changes_nothing() {
    let next = "after: {event: news, known: all}, id: next, crash: node-2";
    for news in ["scale: {group: node, to: 3}", "crash: node-3"] {
        let news = format!("at: 9s, id: news, {news}");
        let plan = lan(4, "20s", &["at: 1s, crash: node-3", &news, next]);
        let happened = Simulation::run(&plan, 1).happened;
        let next = happened.iter().find(|entry| entry.occurrence == "next");
        assert_eq!(next.map(|entry| entry.at), Some(9 * SECOND), "{news}");
    }
}

/// This covers scaled-down nodes, spares, and nodes that crashed while a restart was pending.
#[test]
fn restarts_skip_nodes_that_should_stay_down() {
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
        let mut sim = Simulation::new(&plan, 1);
        sim.advance(Time(20 * SECOND));
        let runs: Vec<u32> = (0..5).filter(|&slot| sim.lan().node(Slot(slot)).is_some()).collect();
        assert_eq!(runs, running, "{timeline:?}");
    }
}

/// Nodes that start together know no members yet, and paused or partitioned nodes do not respond.
#[test]
fn a_join_without_via_uses_established_reachable_members() {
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
        let mut sim = Simulation::new(&plan, 1);
        sim.advance(Time(9 * SECOND));
        for slot in Slot::all(8) {
            assert_eq!(sim.lan().node(slot).unwrap().known(), 8, "{slot}: {timeline:?}");
        }
    }
}

/// One half of the cluster gets the label first, and cannot read packets from the other half.
#[test]
fn a_join_without_via_uses_members_with_the_same_label() {
    let cluster = "preset: memberlist-lan, groups: [{name: a, nodes: 8}, {name: b, nodes: 8}]";
    let label = |at: u32, group: &str| {
        format!("at: {at}s, set-config: {{nodes: {{group: {group}}}, config: {{label: blue}}}}")
    };
    let plan = plan_of(cluster, "latency: 1ms", "2m", &[&label(10, "a"), &label(60, "b")]);
    let mut sim = Simulation::new(&plan, 1);
    sim.advance(Time(119 * SECOND));
    let known = Slot::all(16).map(|slot| sim.lan().node(slot).unwrap().known());
    assert_eq!(known.collect::<Vec<_>>(), [16; 16]);
}

/// memberlist's counters count only messages that change state. After one crash, each survivor
/// counts one dead message and at most one suspect message.
#[test]
fn memberlist_counters_count_only_state_changes() {
    let plan = lan(16, "60s", &["at: 5s, crash: node-03"]);
    let outcome = Simulation::run(&plan, 1);
    let count = |name| outcome.counters.iter().find(|c| c.metric.name == name).unwrap().count;
    assert_eq!(count("memberlist.msg.dead"), 15);
    assert!((1..=15).contains(&count("memberlist.msg.suspect")));
    assert_eq!(count("memberlist.msg.alive"), 0);
    // A node whose probe failed has a health score above 0 for a while, in which its probes count
    // as degraded.
    assert!((1..100).contains(&count("memberlist.degraded.probe")));
    // Each of the 16 nodes starts a push/pull every 30s until it crashes.
    assert!(
        (24..=32).contains(&count("memberlist.tcp.connect")),
        "{}",
        count("memberlist.tcp.connect")
    );
}

/// Everything that the node sends is lost, including its TCP handshake replies.
#[test]
fn a_connection_without_a_handshake_is_not_counted_as_accepted() {
    let loss = "at: 1s, loss: {probability: 100%, from: node-1}";
    let join = "at: 1s, join: {nodes: node-0, via: node-1}";
    let cluster = "preset: memberlist-lan, nodes: 2, config: {push_pull_interval: 0s}";
    let plan = plan_of(cluster, "latency: 1ms", "9s", &[loss, join]);
    let outcome = Simulation::run(&plan, 1);
    let count = outcome.counters.iter().find(|c| c.metric.name == "memberlist.tcp.accept").unwrap();
    assert_eq!(count.count, 0);
}

/// With a 600ms round trip, the probe ends before its TCP fallback ping, dialed after 500ms,
/// connects.
#[test]
fn an_abandoned_dial_is_not_counted_as_accepted() {
    let cluster = "preset: memberlist-lan, nodes: 2, config: {push_pull_interval: 0s}";
    let plan = plan_of(cluster, "latency: 300ms", "20s", &[]);
    let outcome = Simulation::run(&plan, 1);
    let count = |name| outcome.counters.iter().find(|c| c.metric.name == name).unwrap().count;
    assert!(count("probes.direct_timeouts") > 0);
    assert_eq!(count("memberlist.tcp.accept"), 0);
}

#[test]
fn a_short_gossip_interval_raises_the_peak_traffic_of_a_burst() {
    let peaks = |interval: &str| {
        let cluster = format!("nodes: 100, config: {{gossip_interval: {interval}}}");
        let outcome = Simulation::run(&plan_of(&cluster, "", "5s", &["at: 1s, update: all"]), 1);
        ["bandwidth.peak", "packets.peak"]
            .map(|name| outcome.gauges.iter().find(|g| g.metric.name == name).unwrap().sum)
    };
    let (short, long) = (peaks("50ms"), peaks("200ms"));
    assert!(short[0] > 2.0 * long[0] && short[1] > 2.0 * long[1], "{short:?}, {long:?}");
}

/// Cross-zone traffic is defined by node labels. Links may group the nodes differently.
#[test]
fn cross_zone_bandwidth_depends_on_labels_not_links() {
    let group = |name: &str, label: &str| format!("{{name: {name}, nodes: 5{label}}}");
    let zone = |name: &str, zone: &str| group(name, &format!(", labels: {{zone: {zone}}}"));
    let level = |groups: &[String], links: &str| {
        let cluster = format!("preset: memberlist-lan, groups: [{}]", groups.join(", "));
        let plan = plan_of(&cluster, &format!("latency: 1ms{links}"), "60s", &[]);
        let outcome = Simulation::run(&plan, 1);
        let gauge = outcome.gauges.iter().find(|g| g.metric.name == "bandwidth.zone");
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
    assert_eq!(level(&one, by_group), None, "a node without a label is in no zone");
}
