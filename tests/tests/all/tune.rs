//! Tests the settings search: known answers, the regression guard, determinism and requests that
//! have no answer.

use std::{
    path::Path,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
};

use wavetank::{
    Error, Options, Scenario,
    conditions::Grade,
    reports::Statistic,
    tune::{Choice, EndReason, Knob, Status, TuneRequest, TuneResult, tune},
};

/// A small cluster with a crash and updates.
const SMALL: &str = "version: 1
name: small
duration: 40s
cluster: {preset: memberlist-local, nodes: 16, config: {retransmit_mult: 6}}
network: {loss: 1%}
timeline:
  - {at: 3s, crash: {nodes: {pick: 1}}}
  - {at: {from: 20s, to: 21s}, every: 4s, times: 3, update: {nodes: {pick: 1, repick: true}, meta_bytes: 32}}
";

fn request(thresholds: &str, knobs: &[&str], goal: &str) -> TuneRequest {
    let base = Scenario::parse(&format!("{SMALL}thresholds: {{{thresholds}}}\n")).expect("valid");
    let knobs = knobs.iter().map(|knob| Knob::parse(knob).expect("a knob")).collect();
    let goals = Statistic::parse(goal).into_iter().collect();
    let conditions = vec!["scenario"];
    TuneRequest { goals, conditions, seeds: 4, budget: 200, ..TuneRequest::new(base, knobs) }
}

fn search(request: &TuneRequest) -> TuneResult {
    tune(request, Options::default(), None, &|| false, &|_| ()).expect("it runs").expect("a result")
}

fn changes(choice: &Choice) -> String {
    let each = choice.changes.iter().map(|(key, value)| format!("{}={value}", &key[15..]));
    each.collect::<Vec<_>>().join(" ")
}

#[test]
fn the_guard_rejects_cheap_settings_that_slow_detection_and_can_be_lifted() {
    let request = request("", &["probe_interval=1s,1500ms,3s"], "bandwidth.node:avg");
    let guarded = search(&request);
    assert_eq!(changes(&guarded.options[0]), "probe_interval=1500ms");

    let unguarded = search(&TuneRequest { max_regression: f64::INFINITY, ..request });
    assert_eq!(changes(&unguarded.options[0]), "probe_interval=3s");
}

#[test]
fn a_small_gain_keeps_the_current_settings() {
    let tuned = search(&request("", &["probe_interval=1s,1030ms"], "bandwidth.node:avg"));
    assert!(tuned.options.is_empty() && tuned.answer().is_some_and(|c| c.changes.is_empty()));
}

#[test]
fn without_a_goal_each_option_improves_its_own_metric() {
    let tuned =
        search(&request("", &["gossip_interval=50ms,100ms", "probe_interval=1s,1500ms"], ""));
    let options: Vec<_> = tuned.recommended().map(|c| (c.name.as_str(), changes(c))).collect();
    let expected = [("faster", "gossip_interval=50ms"), ("cheaper", "probe_interval=1500ms")];
    assert_eq!(options, expected.map(|(name, changes)| (name, changes.to_owned())));
    for option in tuned.recommended() {
        let gain = option.gain.expect("a gain");
        assert!(gain.factor() < 0.95 && option.report.runs[0].seed > 1000, "{gain:?}");
    }
}

/// Searches standard conditions only, without a scenario of the user.
fn standard(cluster: &str, knob: &str, goal: &str, conditions: &[&'static str]) -> TuneResult {
    let base = Scenario::parse(&format!("version: 1\nname: a\nduration: 1m\ncluster: {cluster}\n"));
    let base = base.expect("valid");
    let request =
        TuneRequest { base, conditions: conditions.to_vec(), ..request("", &[knob], goal) };
    search(&request)
}

#[test]
fn a_cost_that_only_another_condition_reveals_rules_out_an_option() {
    let cluster = "{preset: consul-lan, nodes: 6, consul: {servers: 3, writers: 0}}\n\
                   locks: {job: {nodes: clients}}";
    let (knob, goal) = ("locks.job.lock_delay=4s,15s", "locks.failover_time:med");
    let tuned = standard(cluster, knob, goal, &["normal", "lock"]);
    assert!(tuned.answer().is_some_and(|answer| answer.changes.is_empty()));
    assert!(tuned.options[0].gain.is_some_and(|gain| gain.factor() < 0.7));
    let worst = tuned.results.costs(0)[0];
    assert_eq!((worst.condition.name, worst.effect.grade), ("lock", Grade::Excessive));
    assert_eq!(worst.effect.change.statistic.metric.name, "locks.overlaps");
}

#[test]
fn poor_settings_are_repaired_although_the_defaults_send_more() {
    let cluster = "{nodes: 16, config: {gossip_interval: 2s}}";
    let tuned = standard(cluster, "gossip_interval=100ms,200ms,1s", "", &["burst"]);
    let answer = tuned.answer().expect("an answer");
    assert_eq!(
        (answer.name.as_str(), changes(answer).as_str()),
        ("repair", "gossip_interval=200ms")
    );
    assert!(tuned.results.costs(0).iter().any(|cost| cost.effect.grade == Grade::Excused));
}

#[test]
fn each_threshold_is_evaluated_in_the_condition_that_is_meant_for_it() {
    let cluster = "{preset: serf-lan, nodes: 6}\n\
                   thresholds: {dissemination.t100: med < 2s, heal: med < 100s}";
    let tuned = standard(cluster, "gossip_nodes=3", "bandwidth.node:avg", &["normal", "partition"]);
    let results = tuned.current.evaluation.threshold_results.iter();
    let results: Vec<_> =
        results.map(|result| (result.condition.as_str(), result.passed)).collect();
    assert_eq!(results, [("normal", true), ("partition", true)]);
}

/// The limit is far from the current settings, and reaching it needs a shorter `probe_timeout` too.
#[test]
fn distant_settings_that_pass_are_found_and_hold_on_other_seeds() {
    let knobs = ["probe_interval=100ms..4s", "probe_timeout=50ms..2s", "suspicion_mult=3..8"];
    let request = request("detection.all: p(75) < 1500ms", &knobs, "bandwidth.node:avg");
    // Such short timeouts cause false positives, which the guard would reject.
    let tuned = search(&TuneRequest { max_regression: f64::INFINITY, ..request.clone() });
    let answer = &tuned.options[0];
    assert_eq!([tuned.current.status, answer.status], [Status::Failed, Status::Confirmed]);
    let again = request.base.clone().with_settings(&answer.changes).seeds(501..=540);
    again.run().expect("it runs").assert_passed();
}

#[test]
fn a_tail_percentile_is_confirmed_only_with_enough_fresh_seeds() {
    let request = request("detection.all: p(95) < 30s", &["gossip_nodes=3"], "bandwidth.node:avg");
    let enough = search(&request).current;
    assert!(enough.status == Status::Confirmed && enough.evaluation.seeds >= 72);
    assert_eq!(search(&TuneRequest { budget: 30, ..request }).current.status, Status::Unconfirmed);
}

#[test]
fn an_impossible_limit_names_the_closest_settings() {
    let knobs = ["probe_interval=500ms,1s,2s"];
    let tuned = search(&request("detection.all: max < 100ms", &knobs, "bandwidth.node:avg"));
    assert!(tuned.answer().is_none());
    let nearest = &tuned.options[0];
    assert_eq!(
        (changes(nearest).as_str(), nearest.status),
        ("probe_interval=500ms", Status::Failed)
    );
}

#[test]
fn counts_use_as_many_fresh_seeds_as_the_search() {
    let tuned =
        search(&request("detection.all: count < 5", &["gossip_nodes=3"], "bandwidth.node:avg"));
    assert_eq!(tuned.current.evaluation.threshold_results[0].actual, Some(4.0));
}

#[test]
fn zero_events_are_confirmed_by_exposure() {
    let request =
        request("false_positives.episodes: count == 0", &["gossip_nodes=3"], "bandwidth.node:avg");
    let current = search(&TuneRequest { max_event_rate: 0.5, ..request }).current;
    let rate = current.evaluation.threshold_results[0].event_rate.expect("a rate");
    assert!(current.status == Status::Confirmed && current.evaluation.seeds > 40);
    assert!(rate.interval[1] <= 0.5, "{rate:?}");
}

#[test]
fn threads_interrupts_and_stored_runs_change_nothing() {
    let request =
        request("", &["probe_interval=500ms..2s", "suspicion_mult=3..8"], "bandwidth.node:avg");
    let run = |threads, folder: Option<&Path>, patience| {
        let (stop, calls) = (AtomicBool::new(false), AtomicUsize::new(0));
        let progress =
            |_| stop.store(calls.fetch_add(1, Ordering::Relaxed) > patience, Ordering::Relaxed);
        let options = Options { threads, progress: Some(&progress), stop: Some(&stop), memory: 0 };
        tune(&request, options, folder, &|| false, &|_| ()).expect("it runs")
    };
    let summary = |tuned: TuneResult| (changes(&tuned.options[0]), tuned.runs, tuned.tried);
    let whole = summary(run(1, None, usize::MAX).expect("a result"));
    let folder = std::env::temp_dir().join(format!("wavetank-tune-{}", std::process::id()));
    for patience in [100, 2000] {
        assert!(run(2, Some(&folder), patience).is_none_or(|t| t.ended == EndReason::Stopped));
    }
    assert_eq!(summary(run(2, Some(&folder), usize::MAX).expect("a result")), whole);

    let other = TuneRequest { seeds: 5, ..request.clone() };
    let error = tune(&other, Options::default(), Some(&folder), &|| false, &|_| ());
    assert!(
        matches!(&error, Err(Error::Usage(text)) if text.contains("a different tuning session"))
    );
    std::fs::remove_dir_all(&folder).expect("the directory");
}

#[test]
fn invalid_requests_are_refused() {
    let knob = "gossip_nodes=2..4";
    for (thresholds, knobs, goal, wanted) in [
        ("", &[][..], "", "nothing to tune"),
        ("", &["duration=10s,20s"], "", "cannot tune duration"),
        ("", &[knob, knob], "", "varied twice"),
        ("heal: max < 9s", &[knob], "", "no data for heal"),
        ("", &[knob], "heal:med", "produces data for the goal"),
    ] {
        let request = request(thresholds, knobs, goal);
        let error = tune(&request, Options::default(), None, &|| false, &|_| ()).expect_err(wanted);
        assert!(error.to_string().contains(wanted), "{error}");
    }
}
