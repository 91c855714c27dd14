//! The search for settings: known answers, the same answer however it is run, and what it says when
//! there is none.

use std::{
    cell::RefCell,
    path::PathBuf,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
};

use wavetank::{
    Error, Options, Scenario,
    reports::Figure,
    tune::{EndReason, Knob, TuneProgress, TuneRequest, TuneResult, tune},
};

/// A small cluster in which nodes crash and change.
const SMALL: &str = "version: 1
name: small
duration: 40s
cluster: {preset: memberlist-local, nodes: 16}
network: {loss: 1%}
timeline:
  - {at: 3s, crash: {nodes: {pick: 1, repick: true}}}
  - {at: {from: 8s, to: 9s}, every: 8s, times: 3, update: {nodes: {pick: 1, repick: true}, meta_bytes: 32}}
thresholds:
  detection.all: [\"max < 14s\"]
  dissemination.t100: [\"med < 500ms\"]
";

/// Six settings that most products have keys for, with their ranges.
const SIX: [&str; 6] = [
    "gossip_interval=50ms..800ms",
    "gossip_nodes=1..6",
    "probe_interval=250ms..4s",
    "probe_timeout=125ms..2s",
    "retransmit_mult=1..8",
    "suspicion_mult=3..8",
];

fn request(text: &str, knobs: &[&str], goals: &[&str], seeds: usize) -> TuneRequest {
    TuneRequest {
        base: Scenario::parse(text).expect("valid"),
        defaults: None,
        knobs: knobs.iter().map(|k| Knob::parse(k).expect("a knob")).collect(),
        goals: goals.iter().map(|g| Figure::parse(g).expect("a figure")).collect(),
        seeds,
        budget: 400,
        max_event_rate: 1e-2,
        max_proof_runs: None,
    }
}

fn small() -> TuneRequest {
    let knobs = [
        "cluster.config.gossip_interval=50ms,100ms,200ms,400ms",
        "cluster.config.probe_interval=500ms,1s,2s",
        "cluster.config.suspicion_mult=2..4",
    ];
    request(SMALL, &knobs, &["bandwidth.node:avg"], 4)
}

fn run_search(
    request: &TuneRequest,
    jobs: usize,
    folder: Option<&PathBuf>,
    stop: &AtomicBool,
) -> TuneResult {
    let options = Options { threads: jobs, progress: None, stop: Some(stop), ..Options::default() };
    tune(request, options, folder.map(PathBuf::as_path), &|| false, &|_| ()).expect("it runs")
}

/// What a search came to, in a form that can be compared.
fn summary(tuned: &TuneResult) -> String {
    let tried: Vec<_> = tuned.tried.iter().map(|t| (&t.settings, t.evaluation.seeds)).collect();
    format!(
        "{:?} {:?} {:?} {:?}",
        tried,
        tuned.winner,
        tuned.front,
        tuned.confirmation.as_ref().map(|c| c.runs)
    )
}

#[test]
fn the_cheapest_point_of_the_grid_is_found() {
    let request = small();
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    let answer = tuned.answer().expect("there is an answer");
    assert!(answer.evaluation.holds() && tuned.confirmation.as_ref().is_some_and(|c| c.passed));
    // Every combination with the seeds of the search.
    let cost = request.goals[0];
    let mut best = f64::INFINITY;
    for a in &request.knobs[0].values {
        for b in &request.knobs[1].values {
            for c in &request.knobs[2].values {
                let values = [a, b, c];
                let scenario = request
                    .knobs
                    .iter()
                    .zip(values)
                    .fold(request.base.clone(), |scenario, (knob, value)| {
                        scenario.set(&knob.path, value)
                    });
                let report = scenario.seeds(1..=4).run().expect("it runs");
                if report.passed() {
                    best = best.min(cost.value(&report).unwrap_or(f64::INFINITY));
                }
            }
        }
    }
    let found = answer.evaluation.goals[0];
    // Fresh seeds may have refused what the grid's few seeds let pass.
    let rejected = tuned.tried.iter().any(|t| t.rejected);
    assert!(found <= best * 1.02 || rejected, "{found} B/s against the grid's {best}");
}

/// Six keys of which two matter, and limits on the slowest of all samples: thousands of settings
/// are nearly equal, and many pass with most seeds and fail with one. The search has to find
/// settings that also pass with fresh seeds, and to have few others refused there.
#[test]
#[ignore = "it takes two minutes; `make exactness` runs it"]
fn a_limit_on_the_slowest_is_met_though_many_settings_nearly_meet_it() {
    let text = "version: 1
name: slowest
duration: 60s
cluster: {preset: memberlist-lan, nodes: 40}
network: {loss: 2%}
timeline:
  - {at: {from: 5s, to: 6s}, every: 25s, times: 2, crash: {nodes: {pick: 1, repick: true}}}
  - {at: {from: 8s, to: 9s}, every: 12s, times: 4, update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}
thresholds:
  detection.all: [\"max < 10s\"]
  dissemination.t100: [\"max < 2s\"]
";
    let request = request(text, &SIX, &["bandwidth.node:avg"], 8);
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    let answer = tuned.answer().expect("there are thousands");
    assert!(tuned.confirmation.as_ref().is_some_and(|c| c.passed));
    assert!(answer.evaluation.holds() && answer.evaluation.seeds == 8);
    let refused = tuned.tried.iter().filter(|t| t.rejected).count();
    assert!(refused <= 3, "{refused} favourites were refused");
}

/// None of the first settings comes near the limit. The search must not conclude from that that
/// none can meet it.
#[test]
fn a_corner_far_from_the_first_tries_is_found() {
    let text = "version: 1
name: corner
duration: 60s
cluster: {preset: consul-lan, nodes: 40}
network: {latency: {distribution: lognormal, median: 500us, p99: 3ms}}
timeline:
  - {at: {from: 20s, to: 22s}, crash: {nodes: {pick: 3}}}
thresholds:
  detection.all: [\"max < 5s\"]
";
    let request = request(text, &SIX, &["bandwidth.node:avg"], 8);
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    assert!(tuned.answer().is_some_and(|answer| answer.evaluation.holds()));
}

/// Without thresholds, the search does not buy less of the first goal with a worse second one.
#[test]
fn no_goal_pays_for_the_first() {
    let text = SMALL.split("thresholds:").next().expect("the rest");
    let knobs = ["probe_interval=250ms..4s", "suspicion_mult=3..6"];
    let request = request(text, &knobs, &["bandwidth.node:avg", "detection.all:med"], 4);
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    let answer = tuned.answer().expect("today's settings at least");
    let today = &tuned.tried[0].evaluation.goals;
    assert!(
        answer.evaluation.goals[1] <= 1.05 * today[1],
        "{:?} for {today:?}",
        answer.evaluation.goals
    );
    assert!(answer.evaluation.goals[0] <= today[0]);
}

#[test]
fn threads_interrupts_and_kept_runs_change_nothing() {
    let request = small();
    let never = AtomicBool::new(false);
    let whole = summary(&run_search(&request, 1, None, &never));
    assert_eq!(summary(&run_search(&request, 2, None, &never)), whole);

    let folder = std::env::temp_dir().join(format!("wavetank-tune-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&folder);
    // Stopped again and again, each time a little later.
    for patience in [5, 40, 60] {
        let (stop, looks) = (AtomicBool::new(false), AtomicUsize::new(0));
        let progress = |p: wavetank::Progress| {
            if looks.fetch_add(1, Ordering::Relaxed) + p.finished > patience * 40 {
                stop.store(true, Ordering::Relaxed);
            }
        };
        let options = Options {
            threads: 2,
            progress: Some(&progress),
            stop: Some(&stop),
            ..Options::default()
        };
        let tuned = tune(&request, options, Some(&folder), &|| false, &|_| ()).expect("it runs");
        assert!(tuned.ended == EndReason::Stopped || tuned.winner.is_some());
    }
    let resumed = run_search(&request, 2, Some(&folder), &never);
    assert_eq!(summary(&resumed), whole);

    // Another search refuses to write into the folder, even after the first one has released its
    // lock.
    drop(resumed);
    let other = TuneRequest { seeds: 5, ..request };
    let error = tune(&other, Options::default(), Some(&folder), &|| false, &|_| ());
    let Err(Error::Usage(text)) = error else { panic!("{error:?}") };
    assert!(text.contains("a different tuning session"), "{text}");
    std::fs::remove_dir_all(&folder).expect("it was made");
}

#[test]
fn what_cannot_be_met_is_named_with_what_is_missing() {
    let text = SMALL.replace("max < 14s", "max < 100ms");
    let knobs = ["cluster.config.probe_interval=500ms,1s,2s"];
    let tuned = run_search(
        &request(&text, &knobs, &["bandwidth.node:avg"], 4),
        2,
        None,
        &AtomicBool::new(false),
    );
    assert_eq!(tuned.winner, None);
    let nearest = &tuned.tried[tuned.nearest.expect("something is nearest")];
    let result = &nearest.evaluation.threshold_results[0];
    assert!(!result.passed && result.shortfall > 1.0, "{result:?}");
    let least = tuned
        .tried
        .iter()
        .map(|t| t.evaluation.threshold_results[0].shortfall)
        .fold(f64::INFINITY, f64::min);
    assert_eq!(result.shortfall, least, "the nearest misses least");
}

#[test]
fn the_products_defaults_are_never_the_nearest() {
    // Nothing detects a crash in 100 ms. The defaults come nearest, by a key that is not turned.
    let text = SMALL.replace("max < 14s", "max < 100ms");
    let request = request(&text, &["cluster.config.gossip_nodes=3,4"], &["bandwidth.node:avg"], 4);
    let defaults = Some(request.base.clone().set("cluster.config.probe_interval", "500ms"));
    let request = TuneRequest { defaults, ..request };
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    assert!(tuned.defaults.is_some() && tuned.nearest.is_some());
    assert_ne!(tuned.nearest, tuned.defaults);
}

#[test]
fn what_fresh_seeds_refused_is_shown_as_it_was_judged() {
    let text = "version: 1\nname: lossy\nduration: 20s\n\
                cluster: {preset: memberlist-local, nodes: 8}\nnetwork: {loss: 20%}\n\
                timeline: [{at: 5s, crash: {nodes: {pick: 1}}}]\n\
                thresholds:\n  false_positives.episodes: \"count == 0\"\n  \
                detection.all: \"med < 15s\"\n";
    let request = request(text, &["gossip_nodes=3"], &["bandwidth.node:avg"], 4);
    // Some 41 false deaths happen in a node-hour, which 32 runs neither allow nor refute.
    let request = TuneRequest { max_event_rate: 35.0, ..request };
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    let confirmation = tuned.confirmation.expect("today's settings were tried");
    assert!(!confirmation.passed && confirmation.runs > 16, "{confirmation:?}");
    // Of the 32 runs, the median is judged on four times as many as the search had.
    assert_eq!(confirmation.evaluation.seeds, 16);
    assert_eq!(tuned.tried[0].fresh_evaluation, Some(confirmation.evaluation));
}

#[test]
fn counts_are_judged_on_as_many_fresh_seeds_as_the_search_had() {
    let text = "version: 1\nname: counted\nduration: 20s\n\
                cluster: {preset: memberlist-local, nodes: 8}\n\
                timeline: [{at: 5s, crash: {nodes: {pick: 1}}}]\n\
                thresholds: {detection.all: \"count < 5\"}\n";
    let request = request(text, &["gossip_nodes=3"], &["bandwidth.node:avg"], 4);
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    // One crash in each run.
    let confirmation = tuned.confirmation.expect("today's settings were tried");
    assert!(confirmation.passed && confirmation.runs == 8, "{confirmation:?}");
    assert_eq!(confirmation.evaluation.threshold_results[0].actual, Some(4.0));
}

/// Of the 225 pairs of `probe_interval` and `probe_timeout`, 119 leave relays their two fifths of
/// the interval.
#[test]
fn a_failed_search_does_not_run_all_settings_with_all_seeds() {
    let text = "version: 1\nname: impossible\nduration: 30s\ncluster: {nodes: 8}\n\
                timeline: [{at: {from: 3s, to: 6s}, crash: {nodes: {pick: 1}}}]\n\
                thresholds: {detection.all: \"max < 1s\"}\n";
    let knobs = ["gossip_interval=50ms..800ms", "gossip_nodes=1..3"];
    let request = TuneRequest { budget: 50, ..request(text, &knobs, &["bandwidth.node:avg"], 12) };
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    let nearest = &tuned.tried[tuned.nearest.expect("something is nearest")];
    assert_eq!(nearest.evaluation.seeds, 12);
    // Twelve of them get the eleven seeds that they lack.
    assert!(tuned.search_runs <= 50 + 12 * 11, "{} runs", tuned.search_runs);
}

#[test]
fn fresh_runs_are_announced_with_the_rate_that_they_can_show() {
    let (head, _) = SMALL.split_once("thresholds:").expect("it has thresholds");
    let text = format!("{head}thresholds:\n  false_positives.episodes: [\"count == 0\"]\n");
    let knobs = ["cluster.config.gossip_nodes=3,4"];
    let request = TuneRequest {
        max_event_rate: 1e-4,
        max_proof_runs: Some(20),
        ..request(&text, &knobs, &["bandwidth.node:avg"], 4)
    };
    let rates = RefCell::new(Vec::new());
    let progress = |event: TuneProgress| {
        if let TuneProgress::Confirming { max_event_rate, .. } = event {
            rates.borrow_mut().push(max_event_rate);
        }
    };
    tune(&request, Options::default(), None, &|| false, &progress).expect("it runs");
    // 16 nodes for 40 s, one of them for 3 s, in 20 runs: 3.35 node-hours. Without an event they
    // leave room for 3.69.
    assert!(rates.borrow().iter().all(|rate| (1.05..1.15).contains(rate)), "{rates:?}");
    assert!(!rates.borrow().is_empty());
}

#[test]
fn zero_events_are_confirmed_by_exposure() {
    let (head, _) = SMALL.split_once("thresholds:").expect("it has thresholds");
    let text = format!("{head}thresholds:\n  false_positives.episodes: [\"count == 0\"]\n");
    let request = request(&text, &["cluster.config.gossip_nodes=2..4"], &["bandwidth.node:avg"], 4);
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    let confirmation = tuned.confirmation.expect("there is a favourite");
    let zero =
        confirmation.evaluation.threshold_results[0].event_rate.expect("it is about zero events");
    if confirmation.passed {
        assert!(zero.interval[1] <= request.max_event_rate, "{zero:?}");
        assert!(confirmation.runs > 2 * request.seeds, "seeds were added: {}", confirmation.runs);
    } else {
        assert!(zero.count > 0, "{zero:?}");
    }
}

#[test]
fn requests_that_make_no_sense_are_refused() {
    let knob = ["cluster.config.gossip_nodes=2..4"];
    let quiet = "version: 1\nname: q\nduration: 5s\ncluster: {nodes: 4}\nthresholds:\n  detection.all: [\"max < 9s\"]\n";
    for (text, knobs, goals, wanted) in [
        (SMALL, &knob[..], &[][..], "requires a goal"),
        (SMALL, &[], &["bandwidth.node:avg"], "nothing to tune"),
        (SMALL, &["duration=10s,20s"], &["bandwidth.node:avg"], "cannot tune duration"),
        (SMALL, &[knob[0], knob[0]], &["bandwidth.node:avg"], "varied twice"),
        (quiet, &knob, &["bandwidth.node:avg"], "no data for detection.all"),
    ] {
        let request = request(text, knobs, goals, 4);
        let error = tune(&request, Options::default(), None, &|| false, &|_| ()).expect_err(wanted);
        assert!(error.to_string().contains(wanted), "{error}");
    }
}

/// 128 nodes of which 16 are frozen for sixteen seconds, longer than any short suspicion, again and
/// again, in lock-step, with a moment awake in between: the experiment of the Lifeguard paper,
/// shortened, with a crash at its end.
const LIFEGUARD: &str = "version: 1
name: lifeguard
duration: 76s
cluster: {preset: memberlist-lan, nodes: 128}
timeline:
  - {at: 5s, for: 16384ms, every: 16448ms, times: 3, pause: {nodes: {pick: 16, as: frozen}}}
  - {at: {from: 56s, to: 57s}, crash: {nodes: {pick: 1}}}
";

#[test]
fn the_front_holds_swim_and_lifeguard_in_the_papers_order() {
    let knobs = [
        "cluster.config.suspicion_mult=2,5",
        "cluster.config.suspicion_max_timeout_mult=1,6",
        "cluster.config.awareness_max_multiplier=1,8",
    ];
    let seeds = 6;
    let goals = ["detection.all:med", "false_positives.records.healthy_member:count"];
    let request = request(LIFEGUARD, &knobs, &goals, seeds);
    let tuned = run_search(&request, 2, None, &AtomicBool::new(false));
    let at = |mult: &str, most: &str, awareness: &str| {
        let scenario = request
            .base
            .clone()
            .set("cluster.config.suspicion_mult", mult)
            .set("cluster.config.suspicion_max_timeout_mult", most)
            .set("cluster.config.awareness_max_multiplier", awareness);
        let report = scenario.seeds(1..=seeds as u64).run().expect("it runs");
        request.goals.iter().map(|g| g.value(&report).expect("samples")).collect::<Vec<f64>>()
    };
    // Plain SWIM and Lifeguard with the paper's usual parameters, and Lifeguard with quick ones.
    let [swim, lifeguard, quick] = [at("5", "1", "1"), at("5", "6", "8"), at("2", "6", "8")];
    let front: Vec<&Vec<f64>> =
        tuned.front.iter().map(|i| &tuned.tried[*i].evaluation.goals).collect();
    for (name, point) in [("SWIM", &swim), ("Lifeguard", &lifeguard), ("quick", &quick)] {
        let covered = front.iter().any(|f| f.iter().zip(point).all(|(f, p)| f <= p));
        assert!(covered, "the front {front:?} neither holds nor dominates {name} {point:?}");
    }
    // The paper: with the same multiplier Lifeguard has a fraction of plain SWIM's false positives
    // and detects as soon; a smaller multiplier buys time with false positives.
    assert!(4.0 * lifeguard[1] <= swim[1] && swim[1] >= 3.0, "{lifeguard:?} {swim:?}");
    assert!(lifeguard[0] < 1.1 * swim[0], "{lifeguard:?} {swim:?}");
    assert!(quick[0] < 0.7 * lifeguard[0] && quick[1] > lifeguard[1], "{quick:?} {lifeguard:?}");
}
