//! Checks the causes in the logs of real Consul, Nomad, Serf, Alertmanager, Loki and Docker clusters.
//!
//! Each directory in `real.tar.gz` has one log per machine, and a `cause.txt` that says what was done.

use std::{collections::BTreeMap, io, sync::LazyLock};

use proptest::prelude::*;
use rayon::prelude::*;
use wavetank::scenarios::Software;
use wavetank_logs::{Cause, Cause::*, Cluster, Incident, Reader, clock};

/// Each set with the nodes of its cause, its cause, and other true statements about a part of it.
const SETS: &[(&str, &str, &[Cause])] = &[
    ("partition", "host-26 host-36 host-38", &[Partition]),
    ("frozen", "vm-38", &[Frozen]),
    ("crash", "vm-02.global", &[Stopped]),
    ("closed-udp", "node-24", &[ClosedUdp]),
    ("reused-name", "host-16", &[ReusedName]),
    ("healthy", "", &[]),
    ("frozen-alertmanager", "host-12", &[Frozen]),
    ("wrong-key", "node-01", &[WrongKey]),
    ("one-way", "vm-14", &[OneWay]),
    ("follower-back-with-higher-term", "s3", &[HigherTerm, Partition]),
    ("gossip-blocked-at-leader", "s2", &[LeaderFailedInGossip]),
    ("leader-killed", "s1", &[StoppedLeader]),
    ("majority-killed", "s1 s3", &[LostQuorum]),
    ("new-addresses-data-kept", "s1 s2 s3", &[NewAddresses]),
    ("nomad-new-addresses", "s1.global s2.global s3.global", &[NewAddresses]),
    ("rolling-wipe-too-fast", "s1 s2 s3", &[WipedData]),
    ("two-replaced-new-addresses", "s1 s2", &[WipedData]),
    ("address-reused", "host-19", &[ReusedAddress, Stopped]),
    ("bootstrap-expect-unmet", "", &[Bootstrap]),
    ("cpu-starvation", "node-43", &[Starved]),
    ("crash-loop", "host-84", &[Stopped]),
    ("crash-restart", "node-63", &[Stopped]),
    ("duplicate-node-id", "host-11", &[RefusedMerge]),
    ("graceful-leave", "", &[]),
    ("high-latency", "host-19", &[Latency]),
    ("host-crash", "host-83", &[Stopped]),
    ("inbound-tcp-blocked", "host-38", &[ClosedTcp]),
    ("isolated-30s-alertmanager", "node-84", &[Partition]),
    ("isolated-30s-consul", "vm-11", &[Partition]),
    ("join-unresolvable", "", &[Discovery]),
    ("leader-frozen-consul", "host-33", &[FrozenLeader]),
    ("leader-frozen-nomad", "vm-73.global", &[FrozenLeader]),
    ("leader-isolated-consul", "vm-76", &[IsolatedLeader, Partition, LostQuorum]),
    ("leader-isolated-nomad", "host-57.global", &[IsolatedLeader, Partition]),
    ("loss-all-alertmanager", "", &[Loss]),
    ("loss-all-consul", "", &[Loss]),
    ("loss-one-node", "node-70", &[LossyPath]),
    ("outbound-blocked", "host-65", &[OneWay]),
    ("rolling-restart", "", &[]),
    ("rpc-blocked", "node-94", &[BlockedRpc]),
    ("unreachable-advertise", "vm-70", &[UnreachableAddress]),
    ("loki-cluster-label", "vm-44", &[WrongLabel]),
    ("loki-frozen", "vm-27", &[Frozen]),
    ("loki-healthy", "", &[]),
    ("loki-join-unresolvable", "", &[Discovery]),
    ("loki-partition", "node-31 node-56", &[Partition]),
    ("loki-replaced", "vm-22", &[Stopped]),
    ("loki-rolling-restart", "", &[]),
    ("loki-two-killed", "node-14 node-60", &[Stopped]),
    ("loki-unreachable-advertise", "vm-57", &[UnreachableAddress, OneWay]),
    ("nomad-follower-isolated", "host-80.global", &[Partition]),
    ("nomad-leader-killed", "host-59.global", &[StoppedLeader]),
    ("nomad-rolling-restart", "", &[]),
    ("nomad-two-killed", "vm-20.global vm-81.global", &[LostQuorum]),
    ("nomad-wrong-key", "vm-31.global", &[WrongKey]),
    ("swarm-healthy", "", &[]),
    ("swarm-node-frozen", "node-65", &[Frozen]),
    ("swarm-node-killed", "node-89", &[Stopped]),
    ("swarm-partition", "host-64 host-94", &[Partition]),
    ("swarm-udp-blocked", "node-67", &[ClosedUdp]),
    ("cpu-cgroup", "vm-66", &[Starved]),
    ("duplicate-name", "vm-96", &[ReusedName]),
    ("firewall-reject", "host-22", &[OneWay, UnreachableAddress]),
    ("half-key-rotation", "vm-43 vm-77", &[WrongKey]),
    ("killed-alertmanager", "node-16", &[Stopped]),
    ("mtu", "", &[Loss, LossyPath]),
    ("no-encryption", "host-63", &[WrongKey]),
    ("outbound-udp", "node-55", &[ClosedUdp]),
    ("pair-blocked", "vm-43 vm-89", &[Link]),
    ("rolling-alertmanager", "", &[]),
    ("rolling-serf", "", &[]),
    ("scale-up-down", "", &[]),
    ("three-way-partition", "", &[Partition]),
    ("two-frozen", "node-25 node-48", &[Frozen]),
    ("wan-partition", "host-13 host-18 host-74", &[Partition]),
    ("wrong-datacenter", "vm-55", &[RefusedMerge]),
];

/// The text of each log by its path.
static LOGS: LazyLock<BTreeMap<String, String>> = LazyLock::new(|| {
    let content = flate2::read::GzDecoder::new(&include_bytes!("../real.tar.gz")[..]);
    let file = |entry: io::Result<tar::Entry<'_, _>>| {
        let entry = entry.ok()?;
        let path = entry.path().ok()?.to_str()?.to_owned();
        path.contains(".log").then_some((path, io::read_to_string(entry).ok()?))
    };
    tar::Archive::new(content).entries().expect("an archive").filter_map(file).collect()
});

/// Returns the name and the text of each log of a set.
fn logs(set: &str) -> BTreeMap<String, String> {
    let own = |(path, text): (&String, &String)| {
        Some((path.strip_prefix(&format!("{set}/"))?.to_owned(), text.clone()))
    };
    LOGS.iter().filter_map(own).collect()
}

fn read<'a>(logs: impl IntoIterator<Item = (&'a String, &'a String)>) -> Cluster {
    let mut reader = Reader::default();
    for (name, text) in logs {
        reader.read(name, text.as_bytes()).expect("a slice");
    }
    reader.finish()
}

/// Returns the causes and the nodes of each incident.
fn verdicts(cluster: &Cluster) -> Vec<(Vec<Cause>, String)> {
    let incidents = cluster.incidents().into_iter().map(|incident| {
        let nodes: Vec<_> = incident.nodes.iter().map(|node| cluster.label(node)).collect();
        (incident.causes, nodes.join(" "))
    });
    incidents.collect()
}

/// Returns the verdicts for the logs of a set after an edit.
fn edited(
    set: &str,
    edit: impl Fn(&str, &str) -> Vec<(String, String)>,
) -> Vec<(Vec<Cause>, String)> {
    let mut files: BTreeMap<String, String> = BTreeMap::new();
    for (name, text) in logs(set).iter().flat_map(|(name, text)| edit(name, text)) {
        *files.entry(name).or_default() += &text;
    }
    verdicts(&read(&files))
}

#[test]
fn each_set_gives_its_cause_and_no_single_log_gives_a_wrong_one() {
    let mut misses = Vec::new();
    for &(set, nodes, causes) in SETS {
        let logs = logs(set);
        let expected = Vec::from_iter(causes.first().map(|cause| (*cause, nodes)));
        let found = verdicts(&read(&logs));
        let first = found.iter().map(|(causes, nodes)| (causes[0], &**nodes));
        let is_decided =
            found.iter().all(|(found, _)| found.iter().all(|one| causes.contains(one)));
        let is_right = first.eq(expected) && is_decided && !logs.is_empty();
        misses.extend((!is_right).then(|| format!("{set}: {found:?}")));
        // Without a leave, only a node's own log shows that its restart was planned.
        let causes =
            if set == "nomad-rolling-restart" { &[Stopped, StoppedLeader] } else { causes };
        for log in &logs {
            let cluster = read([log]);
            let is_other = |node: &str| cluster.members.contains(node) && !nodes.contains(node);
            let is_wrong = |incident: &&Incident<'_>| match incident.causes[..] {
                [cause] if !nodes.is_empty() => {
                    let mut named = incident.nodes.iter().map(|node| cluster.label(node));
                    !causes.contains(&cause) || named.any(is_other)
                }
                _ => !incident.causes.iter().any(|cause| causes.contains(cause)),
            };
            if cluster.incidents().iter().any(|incident| is_wrong(&incident)) {
                misses.push(format!("{set}/{}: {:?}", log.0, verdicts(&cluster)));
            }
        }
        let unknown = read(&logs).unknown_errors().len();
        misses
            .extend((nodes.is_empty() && found.is_empty() && unknown > 0).then(|| set.to_owned()));
    }
    assert!(misses.is_empty(), "{misses:#?}");
}

#[test]
fn two_nodes_with_different_faults_are_two_incidents() {
    let sets = [
        ("crash-and-freeze", [(Frozen, "host-89"), (Stopped, "host-34")]),
        ("crash-and-udp", [(ClosedUdp, "vm-53"), (Stopped, "vm-47")]),
        ("two-faults-apart", [(Stopped, "node-45"), (Partition, "node-16")]),
    ];
    for (set, expected) in sets {
        let found = verdicts(&read(&logs(set)));
        let first: Vec<_> = found.iter().map(|(causes, nodes)| (causes[0], &**nodes)).collect();
        assert!(first.len() == 2 && expected.iter().all(|one| first.contains(one)), "{found:?}");
    }
}

#[test]
fn a_log_in_another_time_zone_is_aligned() {
    for (set, file) in [("frozen", "vm-38.log"), ("one-way", "vm-14.log"), ("crash", "vm-16.log")] {
        let mut logs = logs(set);
        let expected = verdicts(&read(&logs));
        let shifted = logs[file].replace("T21:", "T19:").replace(" 21:", " 19:");
        logs.insert(file.to_owned(), shifted);
        let cluster = read(&logs);
        assert_eq!(verdicts(&cluster), expected, "{set}");
        let shifts = cluster.writers.iter().map(|writer| writer.shift);
        assert_eq!(shifts.map(i64::abs).max(), Some(7_200_000), "{set}");
    }
}

#[test]
fn logs_on_one_clock_are_not_shifted() {
    for (set, ..) in SETS {
        assert!(read(&logs(set)).writers.iter().all(|writer| writer.shift == 0), "{set}");
    }
}

#[test]
fn the_layout_of_the_logs_does_not_change_the_cause() {
    type Layout = fn(&str, &str) -> Vec<(String, String)>;
    fn prefixed(prefix: &str, text: &str) -> Vec<(String, String)> {
        text.lines().map(|line| ("all".to_owned(), format!("{prefix}{line}\n"))).collect()
    }
    let layouts: [Layout; 5] = [
        |_, text| prefixed("", text),
        |name, text| prefixed(&format!("{name}:"), text),
        |name, text| prefixed(&format!("[pod/{}/agent] ", name.trim_end_matches(".log")), text),
        |name, text| {
            let host = name.trim_end_matches(".log");
            let line = |line: &str| {
                let time = line.find(" 21:").or(line.find("T21:")).map(|at| &line[at + 1..at + 9]);
                time.map(|time| ("all".into(), format!("Dec 25 {time} {host} agent[9]: {line}\n")))
            };
            let other = "Dec 25 21:31:40 db web[7]: Received SIGTERM\n";
            text.lines().filter_map(line).chain([("all".into(), other.into())]).collect()
        },
        |name, text| {
            let (early, late) =
                text.split_at(text[..text.len() * 2 / 3].rfind('\n').expect("a line"));
            let parts = [("agent-1766000000000.log", early), ("agent.log", late)];
            parts.map(|(file, part)| (format!("{name}/{file}"), part.to_owned())).into()
        },
    ];
    for set in ["partition", "frozen", "one-way", "healthy"] {
        for (index, layout) in layouts.iter().enumerate() {
            assert_eq!(edited(set, layout), verdicts(&read(&logs(set))), "{set}, layout {index}");
        }
    }
}

#[test]
fn the_lines_of_a_second_product_are_skipped() {
    let mut both = logs("frozen");
    both.extend(logs("swarm-healthy").into_iter().map(|(name, text)| (format!("d/{name}"), text)));
    let cluster = read(&both);
    assert_eq!(verdicts(&cluster), [(vec![Frozen], "vm-38".to_owned())]);
    assert_eq!(cluster.skipped, [Software::Docker]);
}

#[test]
fn a_long_log_keeps_its_latest_events() {
    let line = |second: i64| {
        let time = format!("2026/01/{:02} {}", 1 + second / 86_400, clock(1000 * second));
        format!("{time} [INFO] serf: EventMemberJoin: n{second} 10.0.0.1\n")
    };
    let last = "2026/01/03 00:00:00 [ERR] raft: failed to append to logs".to_owned();
    let cluster = read([(&"a".to_owned(), &(0..130_000).map(line).chain([last]).collect())]);
    assert!(cluster.cutoff.is_some() && cluster.events.len() < 120_000);
    assert_eq!(cluster.incidents()[0].causes, [Disk]);
}

#[test]
fn most_reproductions_log_the_same_messages() {
    let compare = |(set, ..): &(&'static str, _, _)| {
        let cluster = read(&logs(set));
        let found = cluster.incidents().first()?.reproduce();
        Some((*set, found.unwrap_or_else(|error| panic!("{set}: {error}"))?.is_similar))
    };
    let all: Vec<_> = SETS.par_iter().filter_map(compare).collect();
    let different: Vec<_> = all.iter().filter(|one| !one.1).map(|one| one.0).collect();
    assert!(all.len() >= 40, "{all:?}");
    let expected = [
        // These logs begin during the incident.
        "follower-back-with-higher-term",
        "new-addresses-data-kept",
        // The workload or the join retries set the number of lines.
        "rpc-blocked",
        "nomad-wrong-key",
        "half-key-rotation",
        "no-encryption",
    ];
    assert_eq!(different, expected);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn damaged_logs_cause_no_panic_and_print_no_control_character(
        set in 0..SETS.len(),
        edits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 300),
    ) {
        let mut reader = Reader::default();
        for (name, text) in logs(SETS[set].0) {
            let mut bytes = text.into_bytes();
            for (index, byte) in &edits {
                *index.get_mut(&mut bytes) = *byte;
            }
            reader.read(&name, &bytes[..]).expect("a slice");
        }
        let cluster = reader.finish();
        for incident in cluster.incidents() {
            let steps = incident.timeline().into_iter().map(|step| step.text);
            let mut texts = steps.chain(incident.evidence.iter().map(|event| event.text.clone()));
            prop_assert!(!texts.any(|text| text.contains(char::is_control)));
        }
    }
}
