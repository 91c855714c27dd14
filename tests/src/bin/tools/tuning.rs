//! `make tuning`: follows the advice of `tune`, under faults that `tune` never saw.
//!
//! Each recommendation runs against the current settings in random fault schedules from the
//! generator of `fuzz`. A metric that is more than twice as bad, with confidence, must be of a kind
//! that `tune` listed as a cost. Thresholds must hold on new seeds, and poor settings must be
//! repaired.

use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::TestRunner,
};
use wavetank::{
    Error, Options, Scenario,
    compare::{CompareOptions, Comparison, StatisticComparison, Verdict},
    conditions::{Condition, MAX_REGRESSION, names, select},
    config_files::Product,
    reports::{Report, ScenarioInfo, Statistic, conditions::statistics, scorecard::Change},
    scenarios::write_duration,
    strategies::with_faults,
    study::{Job, run_all},
    tune::{Status, TuneRequest, knobs_for, tune},
};

/// The `fuzz` sections that each recommendation runs under. In the default mix, long faults hide
/// the effects of short ones, so some kinds also run on their own.
const FAULTS: [&str; 6] = [
    "{}",
    "{faults: [partition], max_faults: 12, max_duration: 2s, max_nodes: 1%}",
    "{faults: [partition, block], max_duration: 30s}",
    "{faults: [pause, crash], max_duration: 30s}",
    "{faults: [slow, update], max_faults: 6, max_duration: 1m}",
    "{faults: [loss, delay, restart, leave], max_duration: 30s}",
];
/// The number of fault schedules for each of them.
const CASES: usize = 60;
/// The seeds on which thresholds are checked again.
const SEEDS: std::ops::RangeInclusive<u64> = 7_000_001..=7_000_200;

/// What a problem asks for.
#[derive(Clone, Copy)]
enum Ask {
    /// The standard options.
    Options,
    /// A repair, which must restore this setting.
    Repair(&'static str),
    /// The lowest bandwidth that meets a threshold.
    Require(&'static str, &'static str),
    /// The best value of a metric.
    Goal(&'static str),
}

/// The product, the `cluster` section with any other sections, the packet loss and the question.
const PROBLEMS: [(Product, &str, &str, Ask); 18] = {
    use Ask::{Goal, Options, Repair, Require};
    use Product::{Alertmanager, Consul, Dskit, Memberlist, Nomad, Serf};
    [
        (Memberlist, "{preset: memberlist-lan, nodes: 24}", "1%", Options),
        (Memberlist, "{preset: memberlist-wan, nodes: 12}", "2%", Options),
        (
            Memberlist,
            "{preset: memberlist-local, nodes: 16}",
            "1%",
            Require("dissemination.t99", "p(90) < 1s"),
        ),
        (Memberlist, "{nodes: 20, config: {gossip_interval: 2s}}", "0%", Repair("gossip_interval")),
        (Serf, "{preset: serf-wan, nodes: 16}", "1%", Options),
        (Consul, "{preset: consul-lan, nodes: 60}", "1%", Options),
        (Consul, "{preset: consul-lan, nodes: 25}", "2%", Require("detection.all", "p(90) < 15s")),
        (
            Consul,
            "{preset: consul-lan, nodes: 30, config: {retransmit_mult: 1}}",
            "1%",
            Repair("retransmit_mult"),
        ),
        (
            Consul,
            "{preset: consul-lan, nodes: 30, config: {gossip_interval: 2s}}",
            "1%",
            Repair("gossip_interval"),
        ),
        (Consul, "{preset: consul-wan, nodes: 12}", "3%", Options),
        (Consul, "{preset: consul-lan, nodes: 10, consul: {servers: 3}}", "1%", Options),
        (
            Consul,
            "{preset: consul-lan, nodes: 8, consul: {servers: 3}}",
            "0%",
            Goal("writes.outage:med"),
        ),
        (
            Consul,
            "{preset: consul-lan, nodes: 6, consul: {servers: 3}}\nlocks: {job: {nodes: clients}}",
            "0%",
            Goal("locks.failover_time:med"),
        ),
        (
            Nomad,
            "{preset: nomad, nodes: 8, nomad: {servers: 3, raft_multiplier: 5}}",
            "0%",
            Goal("writes.outage:med"),
        ),
        (Alertmanager, "{preset: alertmanager, nodes: 3}", "0%", Options),
        (Alertmanager, "{preset: alertmanager, nodes: 7}", "2%", Options),
        (Dskit, "{preset: dskit, nodes: 15}", "0%", Options),
        (
            Dskit,
            "{preset: dskit, nodes: 12, config: {retransmit_mult: 1}}",
            "0%",
            Repair("retransmit_mult"),
        ),
    ]
};

/// Tunes a cluster and prints the advice. Returns the number of things that are wrong with it.
fn check((product, cluster, loss, ask): (Product, &str, &str, Ask)) -> Result<usize, Error> {
    println!("{}, {loss} loss", cluster.replace('\n', ", "));
    let text = format!(
        "version: 1\nname: a\nduration: 1m\nnetwork: {{loss: {loss}}}\ncluster: {cluster}\n"
    );
    let mut base = Scenario::parse(&text)?;
    let goal = match ask {
        Ask::Options | Ask::Repair(_) => None,
        Ask::Goal(goal) => Some(goal),
        Ask::Require(metric, expression) => {
            base = base.set(&format!("thresholds.{metric}"), expression);
            Some("bandwidth.node:avg")
        }
    };
    let goals = goal.into_iter().map(Statistic::parse).collect::<Result<Vec<_>, _>>();
    let goals = goals.map_err(Error::Usage)?;
    let metrics: Vec<_> = goals.iter().map(|goal| goal.metric).collect();
    let knobs = knobs_for(&metrics, product, &base.check()?).map_err(Error::Usage)?;
    let request =
        TuneRequest { goals, conditions: names().collect(), ..TuneRequest::new(base, knobs) };
    let tuned = tune(&request, Options::default(), None, &|| false, &|_| ())?.expect("a result");
    let normal = &request.scaled_conditions()?[0];
    let mut wrong = Vec::new();
    if let Ask::Repair(setting) = ask
        && !tuned
            .answer()
            .is_some_and(|answer| answer.changes.iter().any(|c| c.0.ends_with(setting)))
    {
        wrong.push(format!("{setting} is not repaired"));
    }
    for (i, option) in tuned.options.iter().enumerate().filter(|(_, o)| o.status != Status::Failed)
    {
        let changes = option
            .changes
            .iter()
            .map(|(key, value)| format!("{}={value}", key.trim_start_matches("cluster.config.")));
        println!(
            "    {} ({:?}): {}",
            option.name,
            option.status,
            changes.collect::<Vec<_>>().join(" ")
        );
        let warned = tuned.results.costs(i);
        for regression in regressions(&request.base, normal, &option.changes)? {
            let topic = regression.statistic.metric.topic;
            if warned.iter().any(|cost| cost.effect.change.statistic.metric.topic == topic) {
                println!("        warned of: {}", regression.describe());
            } else {
                wrong.push(format!(
                    "{} has {}, without a warning",
                    option.name,
                    regression.describe()
                ));
            }
        }
        if let (Ask::Require(metric, expression), Status::Confirmed) = (ask, option.status) {
            let again = request.base.clone().with_settings(&option.changes).under(normal);
            if !again.set(&format!("thresholds.{metric}"), expression).seeds(SEEDS).run()?.passed()
            {
                wrong.push(format!("{} fails its threshold on new seeds", option.name));
            }
        }
    }
    for why in &wrong {
        println!("    WRONG: {why}");
    }
    Ok(wrong.len())
}

/// Returns the metrics that changes make more than twice as bad under any of the [`FAULTS`], which
/// are added to the workload of `normal`.
fn regressions(
    base: &Scenario,
    normal: &Condition,
    changes: &[(String, String)],
) -> Result<Vec<Change>, Error> {
    let mut found = Vec::new();
    for faults in FAULTS {
        let sides = [base.clone(), base.clone().with_settings(changes)];
        let sides = sides.map(|side| side.under(normal).set("duration", "50s").set("fuzz", faults));
        let settle =
            write_duration(sides[0].check()?.fuzz.settle.max(sides[1].check()?.fuzz.settle));
        let [a, b] = sides.map(|side| under_random_faults(&side.set("fuzz.settle", &settle)));
        found.extend(twice_as_bad(&a?, &b?));
    }
    Ok(found)
}

/// Returns the metrics that are more than twice as bad in `b`, with 95% confidence.
fn twice_as_bad(a: &Report, b: &Report) -> Vec<Change> {
    let options =
        CompareOptions { statistics: statistics(&[a, b], &[]), ..CompareOptions::default() };
    let mut rows = Comparison::new(a, b, options).statistics;
    rows.retain(|row| {
        // There is no interval if a side is zero or infinite.
        let is_beyond = row.relative_interval[0].is_none_or(|low| 1.0 + low > MAX_REGRESSION);
        row.verdict == Verdict::Worse && row.change().factor() > MAX_REGRESSION && is_beyond
    });
    rows.iter().map(StatisticComparison::change).collect()
}

/// Runs the same [`CASES`] fault schedules and seeds for any settings of a cluster.
fn under_random_faults(scenario: &Scenario) -> Result<Report, Error> {
    let (strategy, mut runner) = (with_faults(scenario), TestRunner::deterministic());
    let case = |_| strategy.new_tree(&mut runner).expect("a case").current().check();
    let cases = (0..CASES).map(case).collect::<Result<Vec<_>, _>>()?;
    let jobs: Vec<Job<'_>> =
        cases.iter().map(|c| Job::new(&c.plan, &c.hash, c.plan.seed)).collect();
    let runs = run_all(&jobs, Options::default(), None, &mut Vec::new())?;
    Ok(Report::from_runs(
        ScenarioInfo::default(),
        runs.into_iter().map(|(_, run)| run).collect(),
        &[],
    ))
}

pub fn main() -> Result<(), Error> {
    let mut wrong = 0;
    // These settings are known to be harmful, so a check that accepts them proves nothing.
    for (cluster, key, value) in [
        ("{preset: consul-lan, nodes: 60}", "cluster.config.gossip_interval", "50ms"),
        ("{preset: dskit, nodes: 15}", "cluster.config.push_pull_interval", "2m"),
    ] {
        let base =
            Scenario::parse(&format!("version: 1\nname: a\nduration: 1m\ncluster: {cluster}"))?;
        let normal = &select(&["normal"], &base.check()?, &[])?[0];
        let found = regressions(&base, normal, &[(key.to_owned(), value.to_owned())])?;
        let first =
            found.first().map_or_else(|| "WRONG: no regression".to_owned(), Change::describe);
        println!("Control, {cluster} with {key}={value}\n    {first}");
        wrong += usize::from(found.is_empty());
    }
    for problem in PROBLEMS {
        wrong += check(problem)?;
    }
    let status = if wrong == 0 { "PASS" } else { "FAIL" };
    println!("{status}: {wrong} wrong results in {} problems", PROBLEMS.len());
    if wrong > 0 {
        std::process::exit(99);
    }
    Ok(())
}
