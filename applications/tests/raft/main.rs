//! Tests Raft by itself: elections, replication, slow disks, the lease, configuration changes,
//! snapshots, and liveness after random faults.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod harness;
mod liveness;

use harness::{Cluster, LATENCY, identity, voters};
use wavetank_applications::raft::{Change, Config, Data, Entry, Event, Role, Storage, Term};
use wavetank_protocol::{
    Nanos, Time,
    time::{MILLISECOND, MINUTE, SECOND},
};

/// The latest release with `raft_multiplier` 1: timeouts of 1s and a lease of 500ms.
const CONFIG: Config = Config::scaled(1);
const DISK: Nanos = 110 * MILLISECOND;

fn three() -> Cluster {
    Cluster::led(CONFIG, 1, 3)
}

/// Returns the data of one of three voters, with one entry of each term after the configuration.
fn with_terms(terms: &[Term]) -> Storage {
    let mut storage = Storage::bootstrapped(voters(3));
    storage.log.extend(terms.iter().map(|&term| Entry { term, data: Data::Command(term) }));
    Storage { term: storage.last().0, ..storage }
}

fn change(cluster: &mut Cluster, change: Change) -> bool {
    cluster.with(0, |raft, io| raft.change(io, change))
}

/// Proposes `burst` commands every 100ms for 10s. Returns their commit times in ascending order.
fn latencies(cluster: &mut Cluster, burst: u64) -> Vec<Nanos> {
    let mut proposed = Vec::new();
    for _ in 0..100 {
        proposed.extend((0..burst).map(|_| (cluster.propose(0, 0), cluster.world.now)));
        cluster.run(100 * MILLISECOND);
    }
    cluster.run(10 * SECOND);
    let latency = |&(index, at): &(u64, Time)| cluster.committed[index as usize - 1].1 - at;
    let mut latencies: Vec<Nanos> = proposed.iter().map(latency).collect();
    latencies.sort_unstable();
    latencies
}

#[test]
fn a_new_cluster_elects_one_leader_after_a_heartbeat_timeout() {
    for count in [1, 3, 5] {
        let mut cluster =
            Cluster::start(CONFIG, 1, vec![Storage::bootstrapped(voters(count)); count]);
        cluster.run(CONFIG.heartbeat_timeout - 1);
        assert_eq!(cluster.leaders(), []);
        cluster.run(CONFIG.heartbeat_timeout + 10 * LATENCY);
        let [leader] = cluster.leaders()[..] else { panic!("expected one leader of {count}") };
        assert!(cluster.servers.iter().all(|raft| raft.leader() == Some(identity(leader))));
        assert_eq!((cluster.storage(leader).term, cluster.commit()), (2, 2));
    }
}

#[test]
fn only_a_server_with_an_up_to_date_log_is_elected() {
    // A later term beats a longer log.
    let logs = [&[2, 2, 2][..], &[2, 3], &[2, 3, 3]];
    for (candidate, wins) in [(0, false), (1, true), (2, true)] {
        let directories = logs.map(|terms| Storage { term: 3, ..with_terms(terms) });
        let mut cluster = Cluster::start(CONFIG, 1, directories.to_vec());
        cluster.elect(candidate);
        cluster.run(10 * LATENCY);
        assert_eq!(cluster.leaders() == [candidate], wins, "server {candidate}");
    }
}

#[test]
fn a_vote_survives_a_restart() {
    let mut cluster = Cluster::start(CONFIG, 1, vec![with_terms(&[]); 3]);
    cluster.world.blocked.extend([(0, 2), (1, 0), (2, 0)]);
    cluster.elect(0);
    cluster.run(10 * LATENCY);
    cluster.restart(1);
    cluster.elect(2);
    cluster.run(10 * LATENCY);
    assert_eq!((cluster.storage(1).vote, cluster.leaders()), (Some((2, identity(0).0)), vec![]));
}

#[test]
fn a_server_that_knows_a_leader_refuses_to_vote() {
    let mut cluster = three();
    cluster.world.blocked.insert((0, 2));
    cluster.run(10 * SECOND);
    assert!(cluster.time_of(1, |event| event == Event::RefusedVote(identity(2).0)).is_some());
    assert_eq!((cluster.leaders(), cluster.storage(1).term), (vec![0], 2));
}

#[test]
fn pre_vote_keeps_an_isolated_follower_from_deposing_the_leader() {
    for pre_vote in [true, false] {
        let mut cluster = Cluster::led(Config { pre_vote, ..CONFIG }, 1, 3);
        cluster.isolate(2);
        cluster.run(10 * SECOND);
        assert_eq!(cluster.storage(2).term == 2, pre_vote);
        cluster.heal();
        cluster.run(30 * SECOND);
        let is_deposed = cluster.time_of(0, |event| matches!(event, Event::NewerTerm(_)));
        assert_eq!((is_deposed.is_none(), cluster.leaders().len()), (pre_vote, 1));
    }
}

#[test]
fn a_leader_repairs_missing_and_conflicting_entries() {
    let logs = [&[2, 4, 4][..], &[], &[2, 2, 3, 3, 3, 3]];
    let mut cluster = Cluster::start(CONFIG, 1, logs.map(with_terms).to_vec());
    cluster.elect(0);
    cluster.run(20 * LATENCY);
    for node in 0..3 {
        let terms = cluster.storage(node).log.iter().map(|entry| entry.term);
        assert_eq!(terms.collect::<Vec<_>>(), [1, 2, 4, 4, 5], "server {node}");
    }
}

#[test]
fn an_entry_commits_once_a_majority_has_stored_it() {
    for (isolated, commits) in [(2, true), (3, false)] {
        let mut cluster = Cluster::led(CONFIG, 1, 5);
        (1..=isolated).for_each(|node| cluster.isolate(node));
        let index = cluster.propose(0, 7);
        cluster.run(2 * LATENCY);
        assert_eq!(cluster.commit() == index, commits);
    }
}

/// Figure 8 of the Raft paper. The first append has room only for entries of the earlier term.
#[test]
fn entries_of_an_earlier_term_commit_only_with_one_of_the_leaders_term() {
    let logs = [&[2; 100][..], &[], &[]];
    let mut cluster = Cluster::start(CONFIG, 1, logs.map(with_terms).to_vec());
    cluster.elect(0);
    cluster.run(6 * LATENCY);
    assert_eq!((cluster.storage(1).last_index(), cluster.commit()), (65, 0));
    cluster.run(2 * LATENCY);
    assert_eq!(cluster.commit(), 102);
}

#[test]
fn proposals_that_arrive_during_a_write_are_written_in_groups_of_65() {
    for (waiting, groups) in [(1, 1), (65, 1), (66, 2)] {
        let mut cluster = three();
        cluster.world.disks.insert(0, DISK);
        cluster.world.writes.clear();
        let last = (0..=waiting).map(|command| cluster.propose(0, command)).max();
        cluster.run(DISK - 1);
        assert_eq!(cluster.storage(1).last_index(), 2, "replication must wait for the disk");
        cluster.run(SECOND);
        assert_eq!((cluster.world.writes[&0], Some(cluster.commit())), (1 + groups, last));
    }
}

/// An entry waits for the current write, its own, and the one during which the followers answer.
/// Each further write is half as likely.
#[test]
fn slow_disks_delay_commits_by_a_few_writes_at_any_rate() {
    for slow in [&[0][..], &[1, 2], &[0, 1, 2]] {
        for (latency, burst) in [(20, 1), (110, 1), (110, 20), (700, 1), (700, 5)] {
            let (mut cluster, latency) = (three(), latency * MILLISECOND);
            cluster.world.disks.extend(slow.iter().map(|node| (*node, latency)));
            let all = latencies(&mut cluster, burst);
            let writes = all[all.len() / 2] / latency;
            assert!((1..=5).contains(&writes), "{slow:?}, {latency}ns, {burst}: {writes} writes");
        }
    }
}

#[test]
fn one_slow_follower_does_not_delay_commits() {
    let mut cluster = three();
    cluster.world.disks.insert(2, SECOND);
    // An entry may wait for one idle append that is in flight.
    assert!(latencies(&mut cluster, 1).iter().all(|latency| *latency <= 4 * LATENCY));
}

#[test]
fn proposals_that_never_reached_the_disk_do_not_survive_the_leader() {
    for restarts in [true, false] {
        let mut cluster = three();
        cluster.world.disks.insert(0, MINUTE);
        let written = cluster.propose(0, 1);
        cluster.propose(0, 2);
        assert!(change(&mut cluster, Change::Remove(identity(2).0)));
        assert_eq!(cluster.servers[0].last_stored(), (2, written - 1));
        if restarts {
            cluster.restart(0);
        } else {
            cluster.elect(1);
            cluster.run(SECOND);
        }
        assert_eq!(cluster.storage(0).last_index(), written);
        assert_eq!(cluster.servers[0].configuration(), &voters(3));
    }
}

#[test]
fn a_leader_steps_down_one_lease_after_its_last_contact_with_a_quorum() {
    let mut cluster = three();
    cluster.isolate(1);
    cluster.run(5 * SECOND);
    assert_eq!(cluster.leaders(), [0]);
    cluster.isolate(2);
    let due = cluster.world.now + CONFIG.leader_lease_timeout;
    cluster.run(SECOND);
    let expired = cluster.time_of(0, |event| matches!(event, Event::LeaseExpired(_))).unwrap();
    // Contact is at least as frequent as idle replication, and checks are 10ms apart or more.
    assert!(due <= expired + 2 * CONFIG.commit_timeout && expired <= due + 10 * MILLISECOND);
}

#[test]
fn a_leader_whose_disk_is_always_busy_still_checks_its_lease() {
    let mut cluster = three();
    cluster.world.disks.insert(0, DISK);
    cluster.isolate(0);
    for _ in 0..100 {
        cluster.with(0, |raft, io| raft.propose(io, 0));
        cluster.run(DISK / 4);
    }
    assert_ne!(cluster.servers[0].role(), Role::Leader);
}

#[test]
fn a_leader_hands_over_to_the_most_up_to_date_voter() {
    let mut cluster = three();
    cluster.isolate(1);
    cluster.propose(0, 1);
    cluster.run(2 * LATENCY);
    cluster.with(0, |raft, io| raft.transfer_leadership(io));
    assert_eq!(cluster.with(0, |raft, io| raft.propose(io, 2)), None);
    cluster.run(3 * LATENCY);
    assert_eq!(cluster.leaders(), [2]);
}

#[test]
fn the_configuration_changes_one_server_at_a_time() {
    let (mut cluster, (id, address)) = (three(), identity(3));
    assert!(!change(&mut cluster, Change::AddVoter(id, identity(1).1)), "the address is in use");
    assert!(change(&mut cluster, Change::AddNonvoter(id, address)));
    assert!(!change(&mut cluster, Change::AddVoter(id, address)));
    cluster.run(10 * LATENCY);
    assert!(change(&mut cluster, Change::AddVoter(id, address)));
    cluster.run(10 * LATENCY);
    assert!(cluster.servers.iter().all(|raft| raft.configuration() == &voters(4)));
}

#[test]
fn a_nonvoter_neither_counts_toward_the_quorum_nor_campaigns() {
    let (mut cluster, (id, address)) = (three(), identity(3));
    change(&mut cluster, Change::AddNonvoter(id, address));
    cluster.run(SECOND);
    (1..=2).for_each(|node| cluster.isolate(node));
    let index = cluster.propose(0, 1);
    cluster.run(10 * SECOND);
    assert_eq!((cluster.storage(3).last_index(), cluster.commit()), (index, index - 1));
    assert_eq!(cluster.time_of(3, |e| matches!(e, Event::Entered(Role::Candidate, _))), None);
}

#[test]
fn a_leader_that_removes_itself_steps_down_when_the_change_commits() {
    let mut cluster = three();
    change(&mut cluster, Change::Remove(identity(0).0));
    cluster.run(2 * LATENCY - 1);
    assert_eq!(cluster.leaders(), [0]);
    cluster.run(1);
    assert_eq!(cluster.leaders(), []);
    cluster.run(10 * SECOND);
    assert!(matches!(cluster.leaders()[..], [1 | 2]));
}

#[test]
fn an_overwritten_configuration_is_reverted() {
    let mut cluster = three();
    cluster.isolate(0);
    change(&mut cluster, Change::Remove(identity(2).0));
    assert_eq!(cluster.servers[0].configuration(), &voters(2));
    cluster.run(10 * SECOND);
    cluster.heal();
    cluster.run(20 * SECOND);
    assert_eq!(cluster.servers[0].configuration(), &voters(3));
}

#[test]
fn a_follower_needs_a_snapshot_only_if_it_is_behind_the_trailing_logs() {
    for (trailing_logs, restores) in [(10, true), (50, false)] {
        let config = Config {
            snapshot_interval: SECOND,
            snapshot_threshold: 20,
            snapshot_time: 3 * SECOND,
            trailing_logs,
            ..CONFIG
        };
        let mut cluster = Cluster::led(config, 1, 3);
        cluster.isolate(2);
        (0..30).for_each(|command| _ = cluster.propose(0, command));
        cluster.run(3 * SECOND);
        assert_eq!(cluster.storage(0).snapshot, 32);
        cluster.heal();
        cluster.run(20 * SECOND);
        let began = cluster.time_of(2, |event| event == Event::Restoring(32));
        let ended = cluster.time_of(2, |event| event == Event::Restored);
        let took = began.zip(ended).map(|(began, ended)| ended - began);
        assert_eq!(took, restores.then_some(config.snapshot_time));
        assert_eq!(
            (&cluster.storage(2).log, cluster.leaders()),
            (&cluster.storage(0).log, vec![0])
        );
    }
}
