//! Product behavior that depends on clocks, tickers, releases and addresses.

use wavetank::Scenario;
use wavetank_scenarios::CheckedScenario;
use wavetank_sim_core::{cluster::Simulation, outcome::Outcome, watch::NoWatch};

fn scenario(cluster: &str, duration: &str, timeline: &[&str]) -> Result<CheckedScenario, String> {
    let timeline = timeline.join(", ");
    let text = format!(
        "version: 1\nname: t\nduration: {duration}\ncluster: {cluster}\ntimeline: [{timeline}]\n"
    );
    Scenario::raw("t", &text).check().map_err(|problems| problems.to_string())
}

fn run(cluster: &str, duration: &str, timeline: &[&str]) -> Outcome {
    let checked = scenario(cluster, duration, timeline).expect("a valid scenario");
    Simulation::run(&checked.plan, 1, NoWatch).0
}

fn count(outcome: &Outcome, metric: &str) -> u64 {
    outcome.counters.iter().find(|counter| counter.metric == metric).expect("a counter").count
}

#[test]
fn equal_wall_clock_offsets_change_nothing() {
    for start in ["converged", "joining"] {
        let cluster =
            format!("{{preset: dskit, nodes: 4, start: {start}, config: {{auto_forget: 2m}}}}");
        let with = |offset: &str| {
            let clock = format!("{{at: 0s, clock: {{nodes: all, offset: {offset}}}}}");
            run(&cluster, "4m", &[&clock, "{at: 10s, for: 3m, partition: node-3}"])
        };
        let correct = with("0s");
        assert_eq!(count(&correct, "ring.unhealthy"), 6);
        for offset in ["-1h", "1h", "-1500ms", "700ms"] {
            assert!(with(offset) == correct, "{start}, {offset}");
        }
    }
}

#[test]
fn the_queue_check_runs_when_a_silence_is_created_at_the_same_instant() {
    // The check runs at 15m and keeps 4,096 messages. The 4,097th arrives at exactly that time.
    for (first, pruned) in [("80800ms", 1), ("60s", 105), ("60100ms", 104)] {
        let silences = format!("{{at: {first}, every: 200ms, silence: {{nodes: node-0}}}}");
        let cluster = "{preset: alertmanager, nodes: 1}";
        let outcome = run(cluster, "901s", &[&silences]);
        assert_eq!(count(&outcome, "messages.pruned"), pruned, "{first}");
    }
}
