//! Scenarios whose verdict once passed, or reported no problems, although a failure occurred. The
//! files are in `verdicts/`.

use std::{fs, path::Path};

use crate::{Shell, assert_fits};

/// The command, its exit code, phrases in its output, and a phrase in its last line.
type Case = (&'static str, i32, &'static [&'static str], &'static str);

const CASES: [Case; 26] = [
    ("run updates-hide-split.yaml", 99, &["✗ convergence: max < 30s 7m"], "FAIL"),
    ("run delay-hides-detection.yaml", 99, &["✗ convergence: max < 20s 10"], "FAIL"),
    ("run restart-excuses-lost-acks.yaml", 99, &["✗ query.acks.missing: count == 0 7 "], "FAIL"),
    ("run partition-excuses-lost-packet.yaml", 99, &["✗ direct.missed: count == 0 1 "], "FAIL"),
    ("run query-reaches-no-node.yaml", 99, &["✗ query.responses.missing: count == 0 7 "], "FAIL"),
    (
        "run lost-resolved-notifications.yaml",
        99,
        &["✗ notifications.missed: count == 0 20 "],
        "FAIL",
    ),
    ("run no-ring-left.yaml", 99, &["✗ ring.gone: count == 0 no data"], "FAIL"),
    ("run convergence-under-loss.yaml", 99, &["✗ convergence: max < 1s never"], "FAIL"),
    ("run spare-hides-late-silences.yaml", 99, &["✗ silences.late: count == 0 12 "], "FAIL"),
    (
        "run restart-erases-lost-event.yaml",
        99,
        &["✗ event.missed: count == 0 114 ", "✗ event.t100: max < 5s never"],
        "2 of 2 thresholds failed",
    ),
    (
        "run stop-erases-unknown-container.yaml",
        99,
        &["never in 312 of 350"],
        "2 of 2 thresholds failed",
    ),
    ("run blip-before-broadcast.yaml", 99, &["✗ broadcast.missed: count == 0 70 "], "FAIL"),
    (
        "run notification-time-of-lost-alerts.yaml",
        99,
        &["Lost alerts", "✗ notifications.time: max < 1m never in 99 of 100"],
        "FAIL",
    ),
    ("run silence-minutes-late.yaml", 99, &["✗ silences.late: count == 0 5 "], "FAIL"),
    ("run newcomer-without-containers.yaml", 99, &["✗ endpoints.missed: count == 0 2 "], "FAIL"),
    (
        "run no-alerts.yaml",
        99,
        &["✗ notifications.missed: count == 0 no data: the timeline has no `alert`"],
        "2 of 2 thresholds failed",
    ),
    (
        "run tune-hides-lost-alerts.yaml --set peer_timeout=60s",
        99,
        &["no data: everything was still pending", "`duration`"],
        "FAIL",
    ),
    (
        "tune tune-hides-lost-alerts.yaml --conditions none --vary peer_timeout=15s,60s --seeds 4",
        99,
        &["no candidate passes", " for notifications.missed"],
        "",
    ),
    ("tune tune-nearest.yaml --conditions none --runs 100 --fp-rate 1", 0, &["peer_timeout"], ""),
    (
        "sweep tune-hides-lost-alerts.yaml --vary peer_timeout=15s,60s",
        0,
        &["0 of 2 combinations pass", "No data for notifications.missed: everything was"],
        "",
    ),
    (
        "compare tune-hides-lost-alerts.yaml --with peer_timeout=60s --seeds 2",
        0,
        &["no data in B: everything was still pending"],
        "",
    ),
    (
        "sweep sweep-to-total-loss.yaml --vary network.loss=0%,50%,100% --seeds 6",
        0,
        &["Problems Cluster split 0 0 6 ", "pass (1 with problems): loss=0% or 100%"],
        "",
    ),
    ("run undetected-crash.yaml", 0, &["Failure detection never"], ""),
    ("run udp-closed-silences.yaml", 99, &["Late silences 100% "], "FAIL"),
    ("run two-clusters.yaml", 0, &["Clusters merged 6 "], "problem"),
    (
        "run single-peer-queue.yaml",
        0,
        &[" 2,194 messages.pruned", "A single peer should turn clustering off"],
        "",
    ),
];

/// Returns a shell whose directory contains the scenario files.
fn shell() -> Shell {
    let shell = Shell::new();
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/program/verdicts");
    for file in fs::read_dir(files).expect("the scenarios") {
        let file = file.expect("a scenario");
        fs::copy(file.path(), shell.folder.join(file.file_name())).expect("a copy");
    }
    shell
}

#[test]
fn failures_that_occurred_are_reported() {
    let shell = shell();
    for (command, code, phrases, last) in CASES {
        let output = shell.run(&format!("{command} --quiet"));
        let context = format!("{command}\n{}{}", output.out, output.err);
        let text = output.out.split_whitespace().collect::<Vec<_>>().join(" ");
        for phrase in phrases {
            assert!(text.contains(phrase), "expected `{phrase}` from {context}");
        }
        assert!(
            output.out.rsplit("\n\n").next().is_some_and(|end| end.contains(last)),
            "{context}"
        );
        assert_eq!(output.code, code, "{context}");
        assert_fits(&output.out);
    }
}

#[test]
fn a_zero_passes_only_if_the_counter_could_have_increased() {
    let shell = Shell::new();
    for (metric, preset, events) in [
        ("left_as_failed", "memberlist-lan", "{at: 1s, leave: node-0}"),
        ("stuck_leaving", "serf-lan", "{at: 1s, leave: node-0}"),
        ("query.duplicates", "serf-lan", "{at: 1s, query: {nodes: node-0, name: q, ack: true}}"),
        ("ring.gone", "dskit", "{at: 1s, leave: node-0}"),
        ("endpoints.stale", "docker-networkdb", "{at: 1s, start-container: {nodes: node-0}}"),
        (
            "notifications.silenced",
            "alertmanager",
            "{at: 1s, silence: node-0}, {at: 5s, alert: {groups: 1, silenced: true}}",
        ),
    ] {
        for (events, code) in [(events, 0), ("", 99)] {
            let scenario = format!(
                "version: 1\nname: zero\nduration: 3m\ncluster: {{preset: {preset}, nodes: 3}}\n\
                 timeline: [{events}]\nthresholds: {{{metric}: count == 0}}\n"
            );
            shell.write("zero.yaml", &scenario);
            let output = shell.run("run zero.yaml --quiet");
            let found = (output.code, output.out.contains("count == 0  no data"));
            assert_eq!(found, (code, code != 0), "{scenario}{}{}", output.out, output.err);
        }
    }
}
