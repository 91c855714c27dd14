//! Once faults stop and a quorum can talk, there is one leader and every proposal commits.

use wavetank_applications::raft::{Change, Config, Data, PlantedBug, RPC_TIMEOUT};
use wavetank_protocol::{
    Nanos,
    rng::Rng,
    time::{MILLISECOND, SECOND},
};

use crate::{
    CONFIG,
    harness::{Cluster, identity},
};

/// The longest pause between two attempts to replicate.
const MAX_BACKOFF: Nanos = 10_240 * MILLISECOND;
/// The number of election rounds allowed. The first one fails if the other voters still know a
/// leader, the second if the candidate's log is old, and any round can split the vote.
const ROUNDS: u64 = 5;

/// Returns the time from the last fault until the leader must be stable. A lost call must time out
/// and back off before the old leader meets a newer term, and followers then miss that leader.
const fn deadline(config: &Config) -> Nanos {
    RPC_TIMEOUT + MAX_BACKOFF + 3 * config.heartbeat_timeout + ROUNDS * 2 * config.election_timeout
}

fn below(cluster: &mut Cluster, limit: usize) -> usize {
    cluster.world.rng.below(limit as u32) as usize
}

/// Applies one random fault or change to a cluster of `count` servers and a spare one.
fn disturb(cluster: &mut Cluster, count: usize) {
    let [node, other] = [(); 2].map(|()| below(cluster, count + 1));
    let leader = cluster.leaders().pop().unwrap_or(node);
    let node = [node, leader][below(cluster, 2)];
    let (id, address) = identity(count);
    let changes =
        [Change::AddNonvoter(id, address), Change::AddVoter(id, address), Change::Remove(id)];
    match below(cluster, 8) {
        0 => cluster.isolate(node),
        1 => _ = cluster.world.blocked.insert((node, other)),
        2 => _ = cluster.world.disks.insert(node, (1 + other as u64) * 150 * MILLISECOND),
        3 => cluster.restart(node),
        4 => cluster.with(leader, |raft, io| raft.transfer_leadership(io)),
        5 => _ = cluster.with(leader, |raft, io| raft.change(io, changes[other % 3])),
        _ => cluster.heal(),
    }
}

/// Runs random faults under load, and describes the liveness property that fails afterward.
fn check(seed: u64, planted_bug: Option<PlantedBug>) -> Result<(), String> {
    let (count, is_recent) = (3 + seed as usize % 3, seed.is_multiple_of(2));
    let config = Config {
        pre_vote: is_recent,
        checks_candidates: is_recent,
        caps_heartbeat_backoff: is_recent,
        snapshot_interval: SECOND,
        snapshot_threshold: 20,
        trailing_logs: 10,
        planted_bug,
        ..CONFIG
    };
    let mut cluster = Cluster::led(config, seed, count);
    for command in 0..200 {
        if below(&mut cluster, 8) == 0 {
            disturb(&mut cluster, count);
        }
        for leader in cluster.leaders() {
            cluster.with(leader, |raft, io| raft.propose(io, command));
        }
        cluster.run(100 * MILLISECOND);
    }
    cluster.heal();
    // A removed server that keeps running can depose leaders forever, so operators stop it. With or
    // without this one, the others are a quorum.
    cluster.isolate(count);
    // Slow disks do not prevent progress either.
    let disk = (seed % 5) * 40 * MILLISECOND;
    cluster.world.disks.extend((0..count).filter(|_| disk > 0).map(|node| (node, disk)));
    cluster.run(deadline(&config));
    let [leader] = cluster.leaders()[..] else {
        return Err(format!("seed {seed}: the leaders are {:?}", cluster.leaders()));
    };
    let mut proposed = Vec::new();
    for command in 1000..1100 {
        let index = cluster.with(leader, |raft, io| raft.propose(io, command));
        proposed.push((index.ok_or(format!("seed {seed}: the leader was deposed"))?, command));
        cluster.run(30 * MILLISECOND);
    }
    if cluster.commit() < proposed[0].0 {
        return Err(format!("seed {seed}: nothing commits under load"));
    }
    cluster.run(2 * SECOND);
    let is_everywhere = |&(index, command): &(u64, u64)| {
        let has = |node| cluster.storage(node).entry(index).map(|entry| &entry.data);
        index <= cluster.commit() && (0..count).all(|n| has(n) == Some(&Data::Command(command)))
    };
    let lost = proposed.iter().find(|proposal| !is_everywhere(proposal));
    lost.map_or(Ok(()), |(index, _)| Err(format!("seed {seed}: entry {index} is not everywhere")))
}

/// `RAFT_CASES` sets the number of seeds.
#[test]
fn after_random_faults_there_is_one_leader_and_every_proposal_commits() {
    let cases = std::env::var("RAFT_CASES").map_or(30, |cases| cases.parse().unwrap());
    let failures: Vec<String> = (0..cases).filter_map(|seed| check(seed, None).err()).collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn a_candidate_that_gives_up_fails_the_check() {
    assert!((0..30).any(|seed| check(seed, Some(PlantedBug::CampaignsOnce)).is_err()));
}
