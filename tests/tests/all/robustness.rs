//! Property tests on random scenarios: every member state transition is valid, every packet is
//! accounted for, and the cluster converges after the faults end.

use crate::common;

use std::collections::BTreeSet;

use common::{plan, text};
use proptest::prelude::*;
use wavetank_applications::Config;
use wavetank_protocol::{Time, formulas, time::SECOND};
use wavetank_sim_core::{
    cluster::{ReferenceModes, Setup, Simulation},
    plan::Plan,
};
use wavetank_tests::checkers::{HistoryChecker, check_counters, converged};

/// Faults begin and end between these times, in milliseconds.
const QUIET_UNTIL: u32 = 1_000;
const FAULTS_END: u32 = 15_000;

/// Returns a config with `PROPTEST_CASES` cases, or `usual` if it is not set.
fn cases(usual: u32) -> ProptestConfig {
    let default = ProptestConfig::default();
    let cases = if default.cases == 256 { usual } else { default.cases };
    ProptestConfig { cases, failure_persistence: None, max_shrink_iters: 400, ..default }
}

/// A scenario text and a seed. The `Debug` output is enough to reproduce the case.
#[derive(Clone)]
struct Case {
    text: String,
    seed: u64,
}

impl std::fmt::Debug for Case {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "seed {}\n{}", self.seed, self.text)
    }
}

fn who() -> impl Strategy<Value = String> {
    prop_oneof![
        3 => Just("{group: a, pick: 1}".to_owned()),
        2 => (5u32..=30).prop_map(|share| format!("{{group: a, pick: {share}%}}")),
        1 => Just("a-0".to_owned()),
    ]
}

fn span() -> impl Strategy<Value = (u32, u32)> {
    (QUIET_UNTIL..FAULTS_END - 500, 100u32..9_000)
        .prop_map(|(at, lasts)| (at, lasts.min(FAULTS_END - at)))
}

/// Generates faults after which the cluster must converge. Pauses end before any suspicion can
/// expire. A partition would heal only if its sides have not marked each other dead (memberlist
/// S17).
fn gentle_fault() -> impl Strategy<Value = String> {
    (span(), who(), 0u8..12, 1u32..=100).prop_map(|((at, lasts), who, kind, n)| {
        let during = |action: String| format!("at: {at}ms, for: {lasts}ms, {action}");
        match kind {
            0 | 1 => format!("at: {at}ms, crash: {{nodes: {who}}}"),
            2 => format!("at: {at}ms, crash: {{nodes: {who}, kind: host}}"),
            3 => format!("at: {at}ms, update: {{nodes: {who}, meta_bytes: {}}}", n * 5),
            4 => format!("at: {at}ms, for: {}ms, pause: {{nodes: {who}}}", lasts.min(1_000)),
            5 => during(format!("slow: {{nodes: {who}, service: {}us}}", n * 50)),
            6 => during(format!("loss: {{probability: {}%}}", n / 10)),
            7 => during(format!("delay: {{latency: {}ms, jitter: {}ms}}", n / 5, n / 10)),
            8 => during(format!("duplicate: {{probability: {n}%}}")),
            9 => during(format!("reorder: {{probability: {n}%}}")),
            10 => format!("at: {at}ms, join: {{nodes: b-{}}}", n % 3),
            _ => format!("at: {at}ms, restart: {{nodes: {{group: a, pick: 1}}, delay: {lasts}ms}}"),
        }
    })
}

/// Generates any fault, including those after which the cluster may not converge.
fn rough_fault() -> impl Strategy<Value = String> {
    let rough = (span(), who(), 0u8..14, 1u32..=100).prop_map(|((at, lasts), who, kind, n)| {
        let during = |action: String| format!("at: {at}ms, for: {lasts}ms, {action}");
        let flip = n % 2 == 0;
        match kind {
            0 => during(format!("pause: {{nodes: {who}}}")),
            1 => during(format!("slow: {{nodes: {who}, service: {n}ms}}")),
            2 => during(format!("loss: {{probability: {n}%}}")),
            3 => during(format!("partition: {{groups: [{who}, rest]}}")),
            4 => during(format!("partition: {{groups: [{who}, rest], direction: to}}")),
            5 => during(format!("partition: {{groups: [{who}, rest], streams: open}}")),
            6 => during(format!("block: {{nodes: {who}, protocol: udp}}")),
            7 => during(format!("block: {{nodes: {who}, protocol: tcp}}")),
            8 => during(format!("block: {{nodes: {who}, direction: in}}")),
            9 => during(format!("clock: {{nodes: {who}, drift: {}%}}", i64::from(n / 10) - 5)),
            10 => format!("at: {at}ms, leave: {{nodes: {who}, timeout: {lasts}ms}}"),
            11 => {
                let address = if flip { "new" } else { "same" };
                let name = if n % 3 == 0 { "new" } else { "same" };
                let kept = if n % 5 == 0 { "kept" } else { "lost" };
                format!(
                    "at: {at}ms, restart: {{nodes: {who}, delay: {lasts}ms, address: {address}, \
                     name: {name}, incarnation: {kept}}}"
                )
            }
            12 => format!(
                "at: {at}ms, rolling-restart: {{nodes: {who}, every: 1s, down: {n}0ms, leave: {flip}}}"
            ),
            _ => during(format!("bandwidth: {{rate: {}kB/s, limit: {n}kB}}", n * 5)),
        }
    });
    prop_oneof![2 => rough, 1 => gentle_fault()]
}

fn config() -> impl Strategy<Value = String> {
    (
        (prop::sample::select(vec![50u32, 100, 200]), 1u32..=4, 1u32..=4),
        (3u32..=5, 2u32..=6, prop::sample::select(vec![500u32, 1000]), 0u32..=3),
        (any::<bool>(), any::<bool>(), 1u32..=10),
    )
        .prop_map(|((gossip, fanout, retransmit), (suspicion, most, probe, checks), rest)| {
            let (old, no_tcp_pings, push_pull) = rest;
            format!(
                "compat: {}, config: {{gossip_interval: {gossip}ms, gossip_nodes: {fanout}, \
                 retransmit_mult: {retransmit}, suspicion_mult: {suspicion}, \
                 suspicion_max_timeout_mult: {most}, probe_interval: {probe}ms, \
                 probe_timeout: {}ms, indirect_checks: {checks}, push_pull_interval: {push_pull}s, \
                 disable_tcp_pings: {no_tcp_pings}, tcp_timeout: 1s}}",
                if old { "\"0.2\"" } else { "head" },
                probe * 2 / 5,
            )
        })
}

/// Returns a group of initial nodes and a group of three stopped nodes that can join.
fn groups(nodes: u32) -> String {
    format!("groups: [{{name: a, nodes: {nodes}}}, {{name: b, nodes: 3, start: stopped}}]")
}

/// Returns the first node's zero-padded name, and the faults with `a-0` replaced by that name.
fn named(nodes: u32, faults: &[String]) -> (String, Vec<String>) {
    let width = (nodes - 1).to_string().len();
    let name = format!("a-{:0width$}", 0);
    let faults = faults.iter().map(|f| f.replace("a-0", &name)).collect();
    (name, faults)
}

fn rough_case() -> impl Strategy<Value = Case> {
    let faults = prop::collection::vec(rough_fault(), 0..7);
    let start = prop_oneof![4 => Just("converged"), 1 => Just("empty"), 1 => Just("joining")];
    let network = prop_oneof![
        Just("latency: 1ms"),
        Just("latency: {distribution: lognormal, median: 2ms, p99: 60ms}, loss: 3%"),
        Just("latency: 5ms, loss: {model: gilbert-elliott, p: 2%, r: 20%}, streams: {loss: 2%}"),
    ];
    (3u32..=24, start, config(), network, faults, any::<u32>()).prop_map(
        |(nodes, start, config, network, faults, seed)| {
            let (first, faults) = named(nodes, &faults);
            let join = if start == "joining" {
                format!("start: joining, join: {{via: [{first}], every: 30ms}}")
            } else {
                format!("start: {start}")
            };
            let cluster = format!("preset: memberlist-local, {join}, {config}, {}", groups(nodes));
            Case { text: text(&cluster, network, "40s", &faults), seed: u64::from(seed) }
        },
    )
}

/// Runs a case under a history checker and audits the simulation once a second.
fn run_checked(plan: &Plan, seed: u64) -> Result<BTreeSet<String>, String> {
    let slots = plan.cluster.slots();
    let mut checker = HistoryChecker::new(plan);
    let mut sim = Simulation::watched(plan, seed, &mut checker);
    for second in 1..=plan.duration.div_ceil(SECOND) {
        sim.advance(Time((second * SECOND).min(plan.duration)));
        sim.lan_mut().audit()?;
        let held = sim.lan().resource_use();
        if held.connections > 4 * slots as usize || held.push_pull_states > 2 * held.connections {
            return Err(format!("at {} ns too much is held: {held:?}", sim.now()));
        }
    }
    let held = sim.lan().resource_use();
    let outcome = sim.finish();
    if let Some(first) = checker.violations.first() {
        return Err(first.clone());
    }
    check_counters(&outcome, &checker.counts)?;
    let counter = |name| outcome.counters.iter().find(|c| c.metric.name == name).unwrap().count;
    let accounted_for = checker.counts.delivered
        + counter("packets.lost")
        + counter("packets.blocked")
        + counter("packets.unheard")
        + (held.packets - held.blocked) as u64;
    let copies = plan.timeline.iter().any(|e| format!("{:?}", e.action).contains("Duplicate"));
    let sent = checker.counts.sent;
    if accounted_for < sent || accounted_for > sent && !copies {
        return Err(format!("{sent} packets were sent, {accounted_for} accounted for"));
    }
    let again = Simulation::run(plan, seed);
    if again != outcome {
        return Err("the outcome differs without a watcher".to_owned());
    }
    Ok(checker.kinds)
}

proptest! {
    #![proptest_config(cases(300))]

    #[test]
    fn random_scenarios_have_valid_histories(case in rough_case()) {
        let plan = plan(&case.text);
        run_checked(&plan, case.seed).map_err(TestCaseError::fail)?;
        // The reference implementations must produce the same history.
        let history = |modes| {
            let mut sim = Simulation::with(&plan, case.seed, Setup { modes, ..Setup::default() });
            sim.advance(Time(plan.duration));
            sim.finish().digest
        };
        let plain = ReferenceModes { plain_views: true, plain_queue: true };
        prop_assert_eq!(history(ReferenceModes::default()), history(plain));
    }
}

/// Checks that the generator exercises every expected transition and fault.
#[test]
fn random_scenarios_cover_all_transitions() {
    use proptest::{strategy::ValueTree, test_runner::TestRunner};
    let mut runner = TestRunner::deterministic();
    let mut kinds = BTreeSet::new();
    for _ in 0..60 {
        let case = rough_case().new_tree(&mut runner).unwrap().current();
        kinds.append(&mut run_checked(&plan(&case.text), case.seed).unwrap());
    }
    for wanted in [
        "Alive to Suspect via Own",
        "Alive to Suspect via PushPull",
        "Suspect to Alive via Packet",
        "Suspect to Dead via Own",
        "Suspect to Dead via Packet",
        "Alive to Left via Own",
        "Alive to Left via Packet",
        "Dead to Alive via Packet",
        "unknown to Alive via PushPull",
        "Confirmed",
        "Refuted",
        "Reaped",
        "Conflict",
        "Health",
        "PushPullFailed",
        "LeaveReturned",
        "probe Late",
        "probe Stream",
        "probe Failed",
        "packet lost: None",
        "packet lost: Some(Blocked)",
        "packet lost: Some(Loss)",
        "process started",
        "process stopped",
    ] {
        assert!(kinds.contains(wanted), "no scenario produced {wanted}: {kinds:#?}");
    }
}

/// Returns the time within which a cluster of this size must converge.
fn recovery(config: &Config, members: u32) -> u64 {
    // A crashed member is probed within two rounds, in which each failing probe costs its scaled
    // interval.
    let rounds = 2 * u64::from(members) * config.probe_interval;
    let scaled = u64::from(config.awareness_max_multiplier) * config.probe_interval;
    // If the first dead message is lost, a second suspicion follows.
    let suspicion = formulas::suspicion_limits(config, members).max;
    // A node that missed an update learns it within a few push/pull syncs.
    let push_pull = config.push_pull_interval * formulas::push_pull_scale(members);
    let spread = u64::from(members.ilog2() + 1);
    rounds + 4 * scaled + 2 * suspicion + 2 * (spread + 2) * push_pull + config.tcp_timeout * 3
}

/// Settings with short timers, for clusters that have to converge.
const GENTLE: &str = "config: {gossip_interval: 100ms, gossip_nodes: 3, retransmit_mult: 3, \
     suspicion_mult: 4, suspicion_max_timeout_mult: 3, probe_interval: 500ms, probe_timeout: 200ms, \
     indirect_checks: 3, push_pull_interval: 2s, tcp_timeout: 1s}";

fn gentle_case() -> impl Strategy<Value = Case> {
    let faults = prop::collection::vec(gentle_fault(), 1..6);
    (4u32..=24, faults, any::<u32>()).prop_map(|(nodes, faults, seed)| {
        let cluster = format!("preset: memberlist-local, {GENTLE}, {}", groups(nodes));
        let faults = named(nodes, &faults).1;
        let network = "latency: {distribution: lognormal, median: 2ms, p99: 20ms}";
        Case { text: text(&cluster, network, "900s", &faults), seed: u64::from(seed) }
    })
}

/// Returns the time from the end of the faults to convergence, or the reason why the cluster did
/// not converge. Returns `None` if a process never joined.
fn recovers(plan: &Plan, seed: u64) -> Option<Result<u64, String>> {
    let slots = plan.cluster.slots();
    let end = Time(u64::from(FAULTS_END) * 1_000_000);
    let due = end + recovery(&plan.cluster.configs[0], slots);
    let mut checker = HistoryChecker::new(plan);
    let mut sim = Simulation::watched(plan, seed, &mut checker);
    sim.advance(end);
    let mut converged_at = None;
    while sim.now() < due + 5 * SECOND {
        sim.advance(sim.now() + SECOND / 4);
        match (converged(&sim, slots), converged_at) {
            (Ok(()), None) => converged_at = Some(sim.now()),
            (Err(why), _) if sim.now() >= due => {
                drop(sim);
                let joins = checker.joins;
                return joins.values().all(|successes| *successes > 0).then_some(Err(why));
            }
            (Err(_), Some(_)) => converged_at = None,
            _ => {}
        }
    }
    converged_at.map(|at| Ok(at - end))
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn a_cluster_converges_after_faults_end(case in gentle_case()) {
        match recovers(&plan(&case.text), case.seed) {
            None => return Err(TestCaseError::reject("a process never joined")),
            Some(Ok(_)) => {}
            Some(Err(why)) => return Err(TestCaseError::fail(why)),
        }
    }
}

/// A cluster without gossip and push/pull cannot converge, and the check must detect that.
#[test]
fn the_convergence_check_fails_without_gossip() {
    let cluster = format!("preset: memberlist-local, {GENTLE}, {}", groups(6))
        .replace("gossip_nodes: 3", "gossip_nodes: 0")
        .replace("push_pull_interval: 2s", "push_pull_interval: 0s");
    // The update spreads only by piggybacking on probes, up to the retransmit limit.
    let text =
        text(&cluster, "latency: 1ms", "900s", &["at: 2s, update: {nodes: a-0, meta_bytes: 9}"]);
    let text = text.replace("retransmit_mult: 3", "retransmit_mult: 1");
    let found = (1..6).filter(|seed| matches!(recovers(&plan(&text), *seed), Some(Err(_)))).count();
    assert!(found > 0, "the check missed an update that did not spread");
}
