//! Checks the causes in the logs of real Consul, Nomad, Serf, Alertmanager, Loki and Docker clusters.
//!
//! Each directory in `real.tar.gz` has one log per machine, and a `cause.txt` that says what was done.

use std::{collections::BTreeMap, io};

use proptest::prelude::*;
use wavetank_logs::{Cause, Cause::*, Cluster, Reader};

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
    ("cpu-starvation", "node-43", &[Starved, Frozen]),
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
    ("loki-unreachable-advertise", "vm-57", &[UnreachableAddress]),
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
];

/// Returns the path and the text of each log of a set.
fn logs(set: &str) -> BTreeMap<String, String> {
    let content = flate2::read::GzDecoder::new(&include_bytes!("../real.tar.gz")[..]);
    let mut archive = tar::Archive::new(content);
    let file = |entry: io::Result<tar::Entry<'_, _>>| {
        let entry = entry.ok()?;
        let path = entry.path().ok()?.to_str()?.strip_prefix(&format!("{set}/"))?.to_owned();
        (path != "cause.txt").then_some((path, io::read_to_string(entry).ok()?))
    };
    archive.entries().expect("an archive").filter_map(file).collect()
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

#[test]
fn each_set_gives_its_cause_and_no_single_log_gives_a_wrong_one() {
    let mut misses = Vec::new();
    for (set, nodes, causes) in SETS {
        let logs = logs(set);
        let expected = Vec::from_iter(causes.first().map(|cause| (vec![*cause], nodes.to_owned())));
        let found = verdicts(&read(&logs));
        misses.extend((found != expected || logs.is_empty()).then(|| format!("{set}: {found:?}")));
        for log in &logs {
            let mut found = verdicts(&read([log]));
            found.retain(|(found, _)| !found.iter().any(|cause| causes.contains(cause)));
            misses.extend((!found.is_empty()).then(|| format!("{set}/{}: {found:?}", log.0)));
        }
    }
    assert!(misses.is_empty(), "{misses:#?}");
}

#[test]
fn a_log_in_another_time_zone_is_aligned() {
    for (set, file) in [("frozen", "vm-38.log"), ("one-way", "vm-14.log"), ("crash", "vm-16.log")] {
        let mut logs = logs(set);
        let expected = verdicts(&read(&logs));
        let shifted = logs[file].replace("T21:", "T19:").replace(" 21:", " 19:");
        logs.insert(file.to_owned(), shifted);
        assert_eq!(verdicts(&read(&logs)), expected, "{set}");
    }
}

#[test]
fn one_journal_with_all_machines_gives_the_same_cause() {
    let logs = logs("partition");
    let prefixed = logs.iter().flat_map(|(file, text)| {
        text.lines().map(move |line| format!("Dec 25 21:31:00 {} serf[9]: {line}\n", &file[..7]))
    });
    let journal = prefixed.collect::<Vec<_>>().concat();
    assert_eq!(verdicts(&read([(&"journal".to_owned(), &journal)])), verdicts(&read(&logs)));
}

#[test]
fn each_reproduction_logs_the_most_common_message_about_as_often() {
    let mut misses = Vec::new();
    for (set, ..) in SETS {
        let cluster = read(&logs(set));
        let Some(incident) = cluster.incidents().into_iter().next() else { continue };
        let reproduction = incident.reproduce().unwrap_or_else(|error| panic!("{set}: {error}"));
        let counts = reproduction.map(|all| all.counts).unwrap_or_default();
        let frequent = counts.iter().filter(|count| count.observed >= 5);
        if let Some(count) = frequent.max_by_key(|count| count.observed) {
            let ratio = count.simulated / count.observed as f64;
            misses.extend((!(0.33..3.0).contains(&ratio)).then(|| format!("{set}: {count:?}")));
        }
    }
    assert!(misses.is_empty(), "{misses:#?}");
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
