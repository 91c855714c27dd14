//! Properties of the accounting model that hold for random scenarios of every product.
//!
//! The recount implements the same definitions as the simulator, so it cannot find a wrong
//! definition. These tests compare related runs instead. Each property must also catch a planted
//! bug, which is a function that distorts the outcome of a run.

use std::collections::{BTreeMap, BTreeSet};

use rayon::prelude::*;
use wavetank_protocol::time::{MINUTE, SECOND};
use wavetank_sim_core::{
    cluster::Simulation,
    expectation::Tally,
    metrics::{DNS_STAGES, FAMILIES},
    outcome::Outcome,
};
use wavetank_tests::recount::campaign::Campaign;

use crate::common::{plan, text};

/// Returns `rounds` random scenarios per application, four times as many for memberlist or Serf,
/// and twice as many with Consul services and locks. `ACCOUNTING_SCALE` multiplies these counts.
fn scenarios(seed: u64, rounds: u64) -> Vec<String> {
    let campaign = Campaign { scenarios: 0, seed };
    let pair = |number| [campaign.scenario(number), campaign.application(number)];
    let others =
        (0..4 * rounds * scale()).flat_map(pair).map(|scenario| scenario.text().to_owned());
    others.chain(consul_scenarios(seed, 2 * rounds)).collect()
}

/// Returns random scenarios with Consul services and locks.
fn consul_scenarios(seed: u64, count: u64) -> Vec<String> {
    let campaign = Campaign { scenarios: 0, seed };
    (0..count * scale()).map(|number| campaign.consul(number).text().to_owned()).collect()
}

fn scale() -> u64 {
    std::env::var("ACCOUNTING_SCALE").map_or(1, |scale| scale.parse().unwrap())
}

fn run(text: &str) -> Outcome {
    let plan = plan(text);
    Simulation::run(&plan, plan.seed)
}

/// Appends an event to the timeline, so that the random draws of the other events do not change.
fn with_event(text: &str, event: &str) -> String {
    format!("{text}  - {{{event}}}\n")
}

/// The expectation families for services and locks. These expectations do not expire.
const CONSUL_FAMILIES: [&str; 3] = ["dns", "dns queries", "failovers"];

/// Two runs that a property compares.
struct Pair {
    /// The scenario of the second run.
    text: String,
    before: Outcome,
    after: Outcome,
}

/// Asserts that `violation` finds nothing in any pair, and that it finds something once `bug` has
/// distorted the second outcome.
fn assert_property(
    mut pairs: Vec<Pair>,
    violation: impl Fn(&Pair) -> Option<String>,
    bug: impl Fn(&mut Outcome),
) {
    let found =
        pairs.iter().filter_map(|pair| Some(format!("{}\n{}", violation(pair)?, pair.text)));
    let found: Vec<String> = found.collect();
    assert!(found.is_empty(), "{} of {} failed:\n{}", found.len(), pairs.len(), found.join("\n"));
    let families: BTreeSet<_> = pairs.iter().flat_map(|p| p.after.expectations.keys()).collect();
    for family in ["updates", "broadcasts", "silences", "notifications", "ring", "endpoints"]
        .into_iter()
        .chain(CONSUL_FAMILIES)
    {
        assert!(families.contains(&family), "no scenario has {family}");
    }
    assert!(families.contains(&"events") || families.contains(&"queries"), "no scenario has Serf");
    for pair in &mut pairs {
        bug(&mut pair.after);
    }
    assert!(pairs.iter().any(|pair| violation(pair).is_some()), "the planted bug went unnoticed");
}

/// Returns the first difference between the metrics of two runs.
fn difference(Pair { before, after, .. }: &Pair) -> Option<String> {
    let lines = |outcome: &Outcome| -> Vec<String> {
        let expectations = outcome.expectations.iter().map(|tally| format!("{tally:?}"));
        let counters = outcome.counters.iter().map(|counter| format!("{counter:?}"));
        let samples =
            outcome.samples.iter().map(|s| format!("{:?}", (s.metric.name, &s.subject, s.value)));
        let gauges = outcome.gauges.iter().map(|gauge| format!("{gauge:?}"));
        expectations.chain(counters).chain(samples).chain(gauges).chain(["end".into()]).collect()
    };
    let mut both = lines(before).into_iter().zip(lines(after));
    both.find(|(a, b)| a != b).map(|(a, b)| format!("{a}\nbecame {b}"))
}

fn count(outcome: &Outcome, metric: &str) -> u64 {
    outcome.counters.iter().filter(|c| c.metric.name == metric).map(|c| c.count).sum()
}

fn tally(outcome: &Outcome, family: &str) -> Tally {
    outcome.expectations.get(family).copied().unwrap_or_default()
}

fn values(outcome: &Outcome, metric: &str) -> Vec<Option<u64>> {
    outcome.samples.iter().filter(|s| s.metric.name == metric).map(|s| s.value).collect()
}

#[test]
fn totals_add_up_and_agree_with_the_counters() {
    let pair = |text: String| Pair { before: Outcome::default(), after: run(&text), text };
    let violation = |Pair { after, .. }: &Pair| {
        let mut missed: BTreeMap<&str, u64> = BTreeMap::new();
        for family in FAMILIES {
            let tally = tally(after, family.name);
            if tally.decided() + tally.excused() + tally.pending != tally.expected {
                return Some(format!("{}: {tally:?}", family.name));
            }
            *missed.entry(family.missed.name).or_default() += tally.missed;
        }
        missed.into_iter().find_map(|(metric, missed)| {
            // A missed answer to a query is either missing or late.
            let late = metric.strip_suffix("missing").map(|prefix| format!("{prefix}late"));
            let counted = count(after, metric) + late.map_or(0, |late| count(after, &late));
            (counted != missed).then(|| format!("{metric} is {counted}, but {missed} were missed"))
        })
    };
    let forget_stopped = |o: &mut Outcome| o.expectations.values_mut().for_each(|t| t.stopped = 0);
    assert_property(scenarios(1, 3).into_par_iter().map(pair).collect(), violation, forget_stopped);
}

#[test]
fn later_events_never_erase_a_miss() {
    // These events deliver nothing, so every overdue message stays missed.
    const ENDINGS: [&str; 3] = [
        "crash: all",
        "crash: {nodes: all, kind: host}",
        "partition: {groups: [a-0, rest]}}\n  - {at: 75s, loss: {probability: 100%}",
    ];
    let pair = |(index, text): (usize, String)| {
        let ending = format!("at: 75s, {}", ENDINGS[index % ENDINGS.len()]);
        let before = run(&text);
        let text = with_event(&text.replace("duration: 75000ms", "duration: 75001ms"), &ending);
        Pair { before, after: run(&text), text }
    };
    let pairs = scenarios(2, 2).into_par_iter().enumerate().map(pair).collect();
    assert_property(pairs, erased_miss, excuse_misses);
}

#[test]
fn later_repairs_never_erase_an_expired_message() {
    // All messages are sent in the first 75s and have expired after 5m.
    let pair = |text: String| {
        let lasting = |time| text.replace("duration: 75000ms", time);
        let before = run(&lasting("duration: 5m"));
        let restart = "at: 5m, rolling-restart: {nodes: all, every: 2s, down: 1s}";
        let text = with_event(&lasting("duration: 330s"), restart);
        Pair { before, after: run(&text), text }
    };
    assert_property(
        scenarios(7, 1).into_par_iter().map(pair).collect(),
        erased_miss,
        excuse_misses,
    );
}

#[test]
fn recovering_or_stopping_never_erases_a_dns_or_lock_miss() {
    const ENDINGS: [&str; 3] = [
        "recover-service: {service: web}}\n  - {at: 75s, recover-service: {service: db}",
        "release-lock: {lock: job, nodes: all}",
        "crash: {nodes: all, kind: host}",
    ];
    let check = |text: String| {
        // Without a quorum, no failure reaches DNS and no lock is freed.
        let text = with_event(&text, "at: 9s, crash: [a-1, a-2]");
        let text = with_event(&text, "at: 10s, fail-service: {service: web, nodes: b-1}");
        let before = run(&text);
        for ending in ENDINGS {
            let longer = text.replace("duration: 75000ms", "duration: 75001ms");
            let after = run(&with_event(&longer, &format!("at: 75s, {ending}")));
            for metric in ["dns.missed", "dns.failed", "dns.hanging", "locks.missed"] {
                assert!(
                    count(&after, metric) + not_yet_due(&before, metric) >= count(&before, metric),
                    "{metric} {ending}\n{text}"
                );
            }
        }
        ["dns.missed", "locks.missed"].map(|metric| count(&before, metric))
    };
    let missed: Vec<[u64; 2]> = consul_scenarios(8, 3).into_par_iter().map(check).collect();
    assert!((0..2).all(|i| missed.iter().any(|counts| counts[i] > 0)), "no run has a miss");
}

#[test]
fn the_stages_add_up_to_the_stale_time() {
    let check = |text: String| {
        let outcome = run(&text);
        let stages = DNS_STAGES.map(|stage| values(&outcome, stage.name));
        let total = values(&outcome, "dns.stale_time");
        assert!(stages.iter().all(|stage| stage.len() == total.len()), "{text}");
        let sum = |i: usize| stages.iter().map(|stage| stage[i]).sum::<Option<u64>>();
        assert_eq!((0..total.len()).map(sum).collect::<Vec<_>>(), total, "{text}");
        stages.map(|stage| stage.iter().any(|time| *time > Some(0)))
    };
    let seen: Vec<[bool; 4]> = consul_scenarios(9, 6).into_par_iter().map(check).collect();
    assert!((0..4).all(|i| seen.iter().any(|stages| stages[i])), "a stage is always zero");
}

/// Returns the misses of a family or metric that are not overdue. They count only because the run
/// ends with a lasting reason, so a later event may still end them in time.
fn not_yet_due(outcome: &Outcome, name: &str) -> u64 {
    let check = match name {
        "dns" | "dns.missed" => "problems.dns",
        "failovers" | "locks.missed" | "locks.failover_time" => "problems.locks",
        _ => return 0,
    };
    outcome.problems.iter().filter(|p| p.metric == check && p.duration <= p.deadline).count() as u64
}

/// Returns a family with fewer misses in the second run, or a trend that lost a sample.
fn erased_miss(Pair { before, after, .. }: &Pair) -> Option<String> {
    // An expectation that does not expire can still be met, but it must not be excused.
    let is_fewer = |(name, old): &(&&str, &Tally)| {
        let new = tally(after, name);
        let newly_met = if CONSUL_FAMILIES.contains(name) { new.met - old.met } else { 0 };
        new.missed + newly_met + not_yet_due(before, name) < old.missed
    };
    let fewer = before.expectations.iter().find(is_fewer);
    let fewer = fewer.map(|(name, t)| format!("{name}: {t:?}\nbecame {:?}", tally(after, name)));
    fewer.or_else(|| {
        let mut trends = [
            "heal",
            "reconnect.time",
            "leave.time",
            "refutation.time",
            "dns.stale_time",
            "catalog.removal_time",
            "locks.failover_time",
            "locks.release_time",
        ]
        .into_iter();
        let lost = trends.find(|trend| {
            values(after, trend).len() + (not_yet_due(before, trend) as usize)
                < values(before, trend).len()
        });
        lost.map(|trend| format!("{trend} lost a sample"))
    })
}

/// A planted bug: a node that stops is excused no matter how long it has waited.
fn excuse_misses(outcome: &mut Outcome) {
    outcome.expectations.values_mut().for_each(|t| t.stopped += std::mem::take(&mut t.missed));
}

#[test]
fn a_node_that_never_starts_changes_nothing() {
    const OWN_SETTINGS: [&str; 2] =
        ["", ", config: {gossip_interval: 20s, probe_interval: 30s, retransmit_mult: 9}"];
    let pair = |(index, text): (usize, String)| {
        // No event may start the spare node or send to it.
        let text = text
            .replace("join: {nodes: {pick: 1}}", "join: {nodes: {group: c, pick: 1}}")
            .replace("to: all, by", "to: [{group: a}, {group: b}, {group: c}], by")
            .replace("to: all}", "to: [{group: a}, {group: b}, {group: c}]}")
            .replace("config: {group_wait", "config: {gossip_nodes: 3, group_wait")
            // Compressed sizes are estimated from all names in the scenario.
            .replace("}], config: {", "}], config: {enable_compression: false, ");
        let own = OWN_SETTINGS[index / 8 % 2];
        let spare = format!("}}, {{name: spare, nodes: 1, start: stopped{own}}}], config: {{");
        let with_spare = text.replacen("}], config: {", &spare, 1);
        assert_ne!(text, with_spare);
        let [mut before, mut after] = [run(&text), run(&with_spare)];
        // The WAN pool has its own settings, so it still compresses.
        for outcome in [&mut before, &mut after] {
            outcome.gauges.retain(|gauge| gauge.metric.name != "wan.bandwidth");
        }
        Pair { before, after, text: with_spare }
    };
    let expect_spare = |outcome: &mut Outcome| {
        if let Some(tally) = outcome.expectations.get_mut("silences") {
            (tally.expected, tally.stopped) = (tally.expected + 1, tally.stopped + 1);
        }
    };
    let pairs = scenarios(3, 2).into_par_iter().enumerate().map(pair).collect();
    assert_property(pairs, difference, expect_spare);
}

#[test]
fn the_same_offset_on_all_wall_clocks_changes_nothing() {
    let pair = |(index, text): (usize, String)| {
        let offset = ["1h", "-1h"][index / 8 % 2];
        let before = run(&text);
        let text = with_event(&text, &format!("at: 0s, clock: {{nodes: all, offset: {offset}}}"));
        Pair { before, after: run(&text), text }
    };
    // If the wall clock is stopped, no heartbeat ever expires.
    let stop_clock = |outcome: &mut Outcome| {
        outcome
            .counters
            .iter_mut()
            .filter(|c| c.metric.name == "ring.unhealthy")
            .for_each(|c| c.count = 0);
    };
    let pairs = scenarios(4, 2).into_par_iter().enumerate().map(pair).collect();
    assert_property(pairs, difference, stop_clock);
}

#[test]
fn a_brief_partition_that_drops_no_packet_changes_nothing() {
    let pair = |text: String| {
        let before = run(&text);
        // The partition covers the instant of an event, when its recipients are decided.
        let events = before.happened.iter().rev().map(|event| event.at).filter(|&at| at > SECOND);
        let blips =
            events.collect::<BTreeSet<_>>().into_iter().skip(1).step_by(2).take(4).map(|at| {
                let at = at / 1000 - 500;
                with_event(
                    &text,
                    &format!("at: {at}us, for: 1ms, partition: {{groups: [{{group: a}}, rest]}}"),
                )
            });
        let mut runs = blips.map(|text| (run(&text), text));
        let (after, text) = runs.find(|(after, _)| after.digest == before.digest)?;
        Some(Pair { text, before, after })
    };
    let excuse_one = |outcome: &mut Outcome| {
        if let Some(tally) = outcome.expectations.values_mut().find(|tally| tally.missed > 0) {
            (tally.missed, tally.partitioned) = (tally.missed - 1, tally.partitioned + 1);
        }
    };
    let pairs = scenarios(5, 2).into_par_iter().filter_map(pair).collect();
    assert_property(pairs, difference, excuse_one);
}

fn run_of(cluster: &str, duration: &str, timeline: &[&str]) -> Outcome {
    run(&text(cluster, "", duration, timeline))
}

#[test]
fn only_faults_that_block_all_data_count_as_partitions() {
    for (preset, block, is_partition) in [
        ("alertmanager", "protocol: both", true),
        ("alertmanager", "protocol: udp, refused: true", false),
        ("alertmanager", "protocol: both, direction: in", false),
        ("alertmanager", "protocol: tcp", false),
        ("dskit", "protocol: tcp", true),
        ("dskit", "protocol: udp", false),
    ] {
        let block = format!("at: 1s, for: 5s, block: {{nodes: node-0, {block}}}");
        let outcome = run_of(&format!("preset: {preset}, nodes: 3"), "7s", &[&block]);
        assert_eq!(values(&outcome, "heal").len(), usize::from(is_partition), "{preset} {block}");
    }
    let repeated = "at: 1s, for: 100ms, every: 100ms, times: 20, partition: {nodes: node-0}";
    assert_eq!(values(&run_of("nodes: 3", "4s", &[repeated]), "heal").len(), 1);
}

#[test]
fn a_later_crash_does_not_hide_a_cluster_that_stayed_split() {
    let timeline = ["at: 1s, for: 2m, partition: {nodes: node-0}", "at: 4m, crash: node-0"];
    let cluster = "preset: serf-lan, nodes: 3, config: {reconnect_interval: 1h}";
    let outcome = run_of(cluster, "5m", &timeline);
    assert_eq!(values(&outcome, "heal"), [None]);
    assert_eq!(values(&outcome, "reconnect.time"), [None; 3]);
}

#[test]
fn a_refutation_that_never_arrives_has_an_infinite_time() {
    let timeline = ["at: 1s, pause: node-0", "at: 2s, for: 12s, pause: node-1"];
    let outcome = run_of("nodes: 4, config: {suspicion_mult: 30}", "25s", &timeline);
    assert!(values(&outcome, "refutation.time").contains(&None), "{:?}", outcome.samples);
}

#[test]
fn notification_deadlines_use_the_settings_at_alert_time() {
    let notifications = |duration, timeline: &[&str]| {
        let outcome = run_of("preset: alertmanager, nodes: 1", duration, timeline);
        let Tally { met, missed, pending, superseded, .. } = tally(&outcome, "notifications");
        [met, missed, pending, superseded]
    };
    let spread = "at: 1s, alert: {groups: 2, over: 2m}";
    let slower = "at: 50s, set-config: {nodes: all, config: {group_wait: 10m}, by: live}";
    assert_eq!(notifications("4m", &[spread, slower]), [1, 0, 1, 0]);
    let crash = "at: 1s, crash: all";
    assert_eq!(notifications("10s", &[crash, "at: 2s, alert: {groups: 1}"]), [0, 0, 1, 0]);
    assert_eq!(notifications("5m", &[crash, "at: 2s, alert: {groups: 1}"]), [0, 1, 0, 0]);
    assert_eq!(notifications("5m", &[crash, "at: 2s, for: 5s, alert: {groups: 1}"]), [0, 0, 0, 1]);
}

#[test]
fn a_notification_that_is_sent_after_it_expired_is_missed() {
    for (minutes, missed) in [(3, 0), (20, 1)] {
        let outage = format!("at: 1s, for: {minutes}m, receiver: {{fails: 100%}}");
        let timeline = [&outage, "at: 2s, alert: {groups: 1}"];
        let outcome = run_of("preset: alertmanager, nodes: 1", "30m", &timeline);
        assert_eq!(count(&outcome, "notifications.missed"), missed);
        let times = values(&outcome, "notifications.time");
        assert!(matches!(times[..], [Some(time)] if time > (minutes - 1) * MINUTE), "{times:?}");
    }
}
