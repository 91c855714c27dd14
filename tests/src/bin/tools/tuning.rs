//! `make tuning`: reruns the recommendations for 20 tuning problems on 200 seeds that `tune` never
//! saw.

use wavetank::{
    Error, Options, Scenario,
    compare::{CompareOptions, Comparison, Verdict},
    config_files::Product,
    reports::{
        Statistic,
        scorecard::{self, Change, LARGE},
    },
    scenarios::{Workload, presets},
    tune::{Status, TuneRequest, knobs_of, tune},
};

/// The seeds on which each recommendation is checked.
const SEEDS: std::ops::RangeInclusive<u64> = 7_000_001..=7_000_200;
/// The minimum number of problems that must be confirmed, and the maximum of those that may fail.
const MIN_CONFIRMED: usize = 15;
const MAX_FAILED: usize = 1;

/// The preset, nodes, loss and threshold of each problem. Problems with a threshold minimize
/// bandwidth, and the others ask for the standard options.
const PROBLEMS: [(&str, u32, &str, &str); 20] = [
    ("memberlist-lan", 10, "0%", "detection.all: p(90) < 12s"),
    ("memberlist-lan", 30, "5%", "dissemination.t100: p(95) < 1s"),
    ("memberlist-lan", 100, "2%", "detection.all: p(90) < 9s"),
    ("memberlist-lan", 50, "1%", ""),
    ("memberlist-lan", 1000, "0%", "dissemination.t99: p(90) < 600ms"),
    ("memberlist-local", 16, "1%", "dissemination.t99: p(99) < 400ms"),
    ("memberlist-local", 64, "3%", "detection.first: med < 9s"),
    ("memberlist-wan", 20, "2%", "dissemination.t100: p(90) < 1s"),
    ("memberlist-wan", 40, "5%", ""),
    ("consul-lan", 10, "5%", "detection.all: p(95) < 10s"),
    ("consul-lan", 25, "0%", "dissemination.t100: p(99) < 2s"),
    ("consul-lan", 60, "1%", "detection.all: max < 20s"),
    ("consul-lan", 120, "3%", "dissemination.t99: p(95) < 500ms"),
    ("consul-lan", 200, "2%", ""),
    ("consul-lan", 500, "1%", "dissemination.t99: p(95) < 2s"),
    ("consul-wan", 12, "3%", "detection.all: p(90) < 60s"),
    ("consul-wan", 30, "1%", "dissemination.t100: med < 600ms"),
    ("alertmanager", 10, "1%", "silences.t100: p(90) < 300ms"),
    ("alertmanager", 12, "4%", ""),
    ("dskit", 12, "0%", "ring.t100: p(90) < 1s"),
];

/// The result for one problem.
#[derive(Default)]
struct Outcome {
    confirmed: bool,
    /// Whether a confirmed recommendation fails a threshold on the new seeds.
    failed: bool,
    /// The large regressions on the new seeds that the scorecard of `tune` did not show.
    hidden: Vec<String>,
    advice: Vec<String>,
}

fn check((preset, nodes, loss, threshold): (&str, u32, &str, &str)) -> Result<Outcome, Error> {
    let config = &presets::get(preset).expect("a preset").config;
    let workload = Workload { preset, config, nodes, loss: Some(loss), latency: None };
    let mut base = Scenario::raw("tuning", &workload.tuning_text(true));
    let mut goals = Vec::new();
    if config.serf.is_some() {
        base = base.set("cluster.coordinates", false);
    }
    if let Some((metric, expression)) = threshold.split_once(": ") {
        base = base.set(&format!("thresholds.{metric}"), expression);
        goals.push(Statistic::parse("bandwidth.node:avg").map_err(Error::Usage)?);
    }
    let product = match preset.split('-').next() {
        Some("consul") => Product::Consul,
        Some("alertmanager") => Product::Alertmanager,
        Some("dskit") => Product::Dskit,
        _ => Product::Memberlist,
    };
    let knobs = knobs_of(product, &base.check()?).map_err(Error::Usage)?;
    let seeds = if nodes < 300 { 8 } else { 4 };
    let request = TuneRequest { goals, seeds, ..TuneRequest::new(base.clone(), knobs) };
    let tuned = tune(&request, Options::default(), None, &|| false, &|_| ())?.expect("a result");
    let Some(answer) = tuned.answer() else { return Ok(Outcome::default()) };
    let choices =
        if tuned.options.is_empty() { std::slice::from_ref(answer) } else { &tuned.options };
    let confirmed = choices.iter().all(|choice| choice.status == Status::Confirmed);
    let mut outcome = Outcome { confirmed, ..Outcome::default() };
    let before = base.clone().seeds(SEEDS).run()?;
    for choice in choices {
        let changed = base.clone().with_settings(&choice.changes).seeds(SEEDS);
        let after = if choice.changes.is_empty() { before.clone() } else { changed.run()? };
        outcome.failed |= confirmed && !after.passed();
        let statistics = scorecard::statistics(&[&before, &after]);
        let options = CompareOptions { statistics, ..CompareOptions::default() };
        for row in Comparison::new(&before, &after, options).statistics {
            let (actual, reports) = (row.change(), [&tuned.current.report, &choice.report]);
            let was_shown = Change::new(actual.statistic, reports).is_trade_off();
            if row.verdict == Verdict::Worse && actual.factor() >= LARGE && !was_shown {
                outcome.hidden.push(format!("{}: {}", choice.name, actual.describe()));
            }
        }
        let changes = choice
            .changes
            .iter()
            .map(|(key, value)| format!("{}={value}", key.trim_start_matches("cluster.config.")));
        outcome.advice.push(format!("{}: {}", choice.name, changes.collect::<Vec<_>>().join(" ")));
    }
    Ok(outcome)
}

pub fn main() -> Result<(), Error> {
    let (mut confirmed, mut failed, mut hidden) = (0, 0, 0);
    for problem @ (preset, nodes, loss, threshold) in PROBLEMS {
        let outcome = check(problem)?;
        let status = match (outcome.confirmed, outcome.failed) {
            (true, false) => "confirmed",
            (true, true) => "FAILS on new seeds",
            (false, _) if outcome.advice.is_empty() => "no answer",
            (false, _) => "unconfirmed",
        };
        println!("{preset}, {nodes} nodes, {loss} loss, [{threshold}]: {status}");
        outcome.advice.iter().for_each(|advice| println!("    {advice}"));
        outcome.hidden.iter().for_each(|change| println!("    NOT SHOWN {change}"));
        confirmed += usize::from(outcome.confirmed);
        failed += usize::from(outcome.failed);
        hidden += outcome.hidden.len();
    }
    let passed = confirmed >= MIN_CONFIRMED && failed <= MAX_FAILED && hidden == 0;
    let status = if passed { "PASS" } else { "FAIL" };
    println!(
        "{status}: {confirmed} of 20 confirmed, {failed} failed, {hidden} regressions not shown"
    );
    if !passed {
        std::process::exit(99);
    }
    Ok(())
}
