//! Checks the causes that the logs of random simulated incidents give. `LOG_CASES` sets their number.

use std::collections::BTreeMap;

use rayon::prelude::*;
use wavetank::{
    Scenario,
    operator::{self, Level},
    protocol::{Time, time::SECOND},
};
use wavetank_logs::{Cause, Cause::*, Reader};

/// Each cause with an event that has it. `X` is a node that is not a server, and `T` is a duration.
const INCIDENTS: [(Cause, &str); 14] = [
    (Frozen, "for: T, pause: X"),
    (Starved, "for: 90s, starve: {nodes: X, severity: 90%}"),
    (Stopped, "crash: X"),
    (Stopped, "restart: {nodes: X, delay: T}"),
    (Partition, "for: T, partition: X"),
    (Partition, "for: T, partition: {nodes: {group: c, pick: 2}}"),
    (OneWay, "for: T, partition: {nodes: X, direction: to}"),
    (OneWay, "for: T, partition: {nodes: X, direction: from}"),
    (ClosedUdp, "for: T, block: X"),
    (LossyPath, "for: 90s, loss: {nodes: X, probability: 50%}"),
    (Loss, "for: 90s, loss: 25%"),
    (Latency, "for: T, delay: {nodes: X, latency: 700ms}"),
    (WrongKey, "set-config: {nodes: X, config: {encryption: {keys: [1], primary: 1}}}"),
    (ReusedName, "restart: {nodes: X, delay: 1s, address: new}"),
];
/// The incidents that need Consul servers.
const OF_SERVERS: [(Cause, &str); 6] = [
    (StoppedLeader, "crash: leader"),
    (FrozenLeader, "for: T, pause: leader"),
    (IsolatedLeader, "for: T, partition: leader"),
    (LostQuorum, "crash: {nodes: {nodes: servers, pick: 2}}"),
    (LeaderFailedInGossip, "for: 60s, block: {nodes: leader, port: gossip}"),
    (
        WipedData,
        "restart: {nodes: {nodes: servers, pick: 2}, delay: 1s, data: wiped, address: new}",
    ),
];

/// Returns a number below `limit` that depends only on its arguments.
fn random(case: u64, purpose: u64, limit: u64) -> u64 {
    let mixed = (1000 * case + purpose + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ((mixed ^ (mixed >> 31)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 32) % limit
}

/// A random incident, and the causes that its logs give.
struct Case {
    cause: Cause,
    found: Vec<Cause>,
    is_other_node: bool,
    text: String,
}

impl Case {
    fn is_right(&self) -> bool {
        self.found == [self.cause] && !self.is_other_node
    }

    fn is_wrong(&self) -> bool {
        !self.found.contains(&self.cause) || self.is_other_node
    }
}

fn diagnose(case: u64) -> Case {
    let random = |purpose, limit: usize| random(case, purpose, limit as u64) as usize;
    let has_servers = random(0, 2) == 0;
    let all = [&INCIDENTS[..], if has_servers { &OF_SERVERS } else { &[] }].concat();
    let (cause, event) = all[random(1, all.len())];
    let event = event.replace('X', "c-1").replace(": T", &format!(": {}s", 20 + random(2, 40)));
    let product = if has_servers { "consul-lan, consul: {servers: s}" } else { "serf-lan" };
    let text = format!(
        "version: 1\nname: a\nduration: 3m\nnetwork: {{loss: 0.{}%}}\ncluster: {{preset: {product}, \
         encryption: v1, groups: [{{name: s, nodes: 3}}, {{name: c, nodes: {}}}]}}\n\
         timeline: [{{at: 40s, {event}}}]",
        random(3, 10),
        3 + random(4, 8),
    );
    let checked = Scenario::raw("incident", &text).check().expect("a valid scenario");
    let mut reader = Reader::default();
    for (index, (name, lines)) in (10..).zip(operator::logs(&checked, case, Level::Info)) {
        // The clocks differ by up to a second.
        let skew = random(index, 1000) as u64 * SECOND / 1000;
        let line = |line: operator::Line| operator::Line { time: Time(line.time.0 + skew), ..line };
        let log: Vec<String> = lines.into_iter().map(|own| line(own).to_string()).collect();
        reader.read(&name, log.join("\n").as_bytes()).expect("a slice");
    }
    let cluster = reader.finish();
    let found = cluster.incidents().into_iter().next().map(|incident| {
        let is_other =
            event.contains("c-1") && incident.causes.len() == 1 && incident.nodes != ["c-1"];
        (incident.causes, is_other)
    });
    let (found, is_other_node) = found.unwrap_or_default();
    Case { cause, found, is_other_node, text }
}

#[test]
fn logs_give_the_cause_of_simulated_incidents() {
    let cases = std::env::var("LOG_CASES").map_or(50, |text| text.parse().expect("a number"));
    let mut results: Vec<_> =
        (0..cases).into_par_iter().map(|case| (case, diagnose(case))).collect();
    results.retain(|(_, case)| !case.found.is_empty());
    let mut misses: BTreeMap<String, (usize, String)> = BTreeMap::new();
    for (case, Case { cause, found, text, .. }) in results.iter().filter(|(_, c)| !c.is_right()) {
        let example = format!("seed {case}: {}", text.lines().last().unwrap_or_default());
        misses.entry(format!("{cause:?} as {found:?}")).or_insert((0, example)).0 += 1;
    }
    for (miss, (count, example)) in &misses {
        println!("{count:3} {miss}, as in {example}");
    }
    let [right, wrong] = [Case::is_right, Case::is_wrong]
        .map(|test| results.iter().filter(|(_, case)| test(case)).count());
    println!("{} of {cases} incidents left evidence: {right} right, {wrong} wrong", results.len());
    assert!(10 * results.len() >= 9 * cases as usize);
    assert!(10 * right >= 9 * results.len() && 50 * wrong <= results.len());
}
