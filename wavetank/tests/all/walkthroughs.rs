//! Published Consul walkthroughs, replayed as the logs of their agents.

use wavetank::{
    Scenario,
    operator::{Level, OperatorView, slot_of},
    protocol::time::SECOND,
};

/// Returns a node's log as seconds and text.
fn log(scenario: &Scenario, seed: u64, node: &str) -> Vec<(u64, String)> {
    let checked = scenario.check().expect("a valid scenario");
    let slot = slot_of(&checked.plan, node).expect("a node");
    let view = OperatorView::new(&checked, seed, slot, u64::MAX, Level::Info);
    view.log.into_iter().map(|line| (line.time.0 / SECOND, line.text)).collect()
}

/// Returns the times of the lines that contain a text.
fn times(log: &[(u64, String)], text: &str) -> Vec<u64> {
    log.iter().filter(|line| line.1.contains(text)).map(|line| line.0).collect()
}

#[test]
fn two_consul_0_5_servers_need_peers_json_after_a_leave() {
    let scenario = Scenario::builtin("consul-two-servers").expect("built in");
    for seed in 1..=3 {
        let mut logs = ["n-0", "n-1"].map(|node| log(&scenario, seed, node));
        logs.sort_by_key(|log| times(log, "starting leave").len());
        let [survivor, leaver] = &logs;
        assert_eq!(times(leaver, "no known peers")[0], 1);
        assert!(logs.iter().all(|log| times(log, "attempting bootstrap") == [10]));
        assert!(matches!(times(leaver, "[Candidate]\" term=1")[..], [10 | 11]));
        assert!(matches!(times(leaver, "leader state")[..], [10 | 11, ..]));
        assert_eq!(times(leaver, "RemoveServer"), [30]);
        assert_eq!(times(survivor, "serf.wan: EventMemberJoin").len(), 2, "only its own joins");
        // The old event is replayed on the rejoin, although there is no leader.
        assert!(times(leaver, "New leader elected").contains(&60));
        let campaigns = logs.iter().flat_map(|log| times(log, "candidate state"));
        assert!(campaigns.clone().all(|time| !(13..80).contains(&time)));
        assert!(campaigns.max().is_some_and(|time| (81..86).contains(&time)));
    }
    let modern = scenario.set("cluster.consul.version", "1.21.0");
    let has_handover = |node| times(&log(&modern, 1, node), "leader state").contains(&30);
    assert!(has_handover("n-0") || has_handover("n-1"));
}

#[test]
fn consul_1_4_autopilot_promotes_on_ticks_and_keeps_three_voters() {
    let scenario = Scenario::builtin("consul-autopilot").expect("built in");
    let nodes = ["first-0", "later-0", "later-1", "later-2", "later-3"];
    let mut all = nodes.map(|node| log(&scenario, 1, node)).concat();
    all.sort_by_key(|line| line.0);
    let elected = times(&all, "leader state");
    assert_eq!((elected.len(), times(&all, "[Candidate]\" term=2")[0]), (4, elected[0]));
    assert!((24..=34).contains(&elected[0]));
    assert_eq!(times(&all, "AddNonvoter"), [61, 64]);
    let promoted = times(&all, "AddVoter");
    assert!(
        promoted.len() == 2 && promoted.iter().all(|time| (time - elected[0]).is_multiple_of(10))
    );
    assert!(promoted[0] >= 71 && promoted[1] >= 74);
    assert_eq!(times(&all, "RemoveServer").len(), 2);
    assert!(times(&all, "Failed to remove dead servers").iter().any(|time| *time > elected[3]));
}
