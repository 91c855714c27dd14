//! Runs random scenarios and computes their metrics twice: in the simulator and from the trace.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::Range,
    panic::{self, AssertUnwindSafe},
};

use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use rayon::prelude::*;
use wavetank::{
    Scenario,
    trace::{self, Filter, LineKind},
};
use wavetank_sim_core::{
    metrics::{self, Component, METRICS, Metric},
    outcome::{MetricKind, Outcome},
};

use super::{
    Recount, application_scenarios::application, consul_scenarios, differences,
    random_scenarios::random_scenario, recount,
};

/// Returns the metrics that the recount covers, given the counters that it has computed.
///
/// It covers all trends and gauges except those of servers and real agents, the stages of
/// `dns.stale_time`, and `dns.query_time`, because traces omit routine DNS queries. It does not
/// compute the counters of health checks, which [`crate::verdicts`] tests.
pub fn covered(counters: &BTreeSet<&str>) -> Vec<&'static str> {
    let is_covered = |metric: &&&Metric| match (metric.kind, metric.component) {
        (MetricKind::Counter, _) => counters.contains(metric.name),
        (_, Component::Servers | Component::RealAgents) => false,
        _ => **metric != &metrics::DNS_QUERY_TIME && !metrics::DNS_STAGES.contains(metric),
    };
    METRICS.iter().filter(is_covered).map(|metric| metric.name).collect()
}

/// Maximum number of scenarios to list.
const LISTED: usize = 8;

/// A series of random scenarios whose metrics are computed twice.
#[derive(Clone, Copy, Debug)]
pub struct Campaign {
    /// Number of scenarios with faults to run.
    pub scenarios: u64,
    /// Seed for the random scenarios.
    pub seed: u64,
}

/// The result for one scenario.
#[derive(Clone, Debug, Default)]
pub struct ScenarioResult {
    /// The differences between outcome and trace, by metric.
    pub differs: BTreeMap<&'static str, String>,
    /// Whether a process was stopped, paused or slowed down, a service failed, or a UDP packet was lost.
    pub harmed: bool,
    /// Metrics above zero.
    pub above_zero: BTreeSet<&'static str>,
    /// The counters that were recomputed.
    pub counters: BTreeSet<&'static str>,
}

/// The result for all scenarios.
#[derive(Clone, Debug, Default)]
pub struct Verdict {
    /// Number of scenarios with and without faults.
    harmed: u64,
    unharmed: u64,
    /// Number of scenarios with faults in which each metric is nonzero.
    above_zero: BTreeMap<&'static str, u64>,
    /// The counters that were recomputed in any scenario.
    counters: BTreeSet<&'static str>,
    /// The mismatching scenarios and their first difference, keyed by metric and by the `recount`
    /// option that reproduces them.
    differs: BTreeMap<(&'static str, &'static str), (Vec<u64>, String)>,
}

impl Campaign {
    /// Generates the scenario with this number.
    ///
    /// # Panics
    ///
    /// Panics if the strategy fails to generate a scenario.
    pub fn scenario(&self, number: u64) -> Scenario {
        self.draw(number, &random_scenario())
    }

    /// Generates the application scenario with this number.
    ///
    /// # Panics
    ///
    /// Panics if the strategy fails to generate a scenario.
    pub fn application(&self, number: u64) -> Scenario {
        self.draw(number, &application(number as usize))
    }

    /// Generates the scenario with services and locks that has this number.
    ///
    /// # Panics
    ///
    /// Panics if the strategy fails to generate a scenario.
    pub fn consul(&self, number: u64) -> Scenario {
        self.draw(number, &consul_scenarios::consul())
    }

    fn draw(&self, number: u64, scenarios: &impl Strategy<Value = Scenario>) -> Scenario {
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&self.seed.to_le_bytes());
        seed[8..16].copy_from_slice(&number.to_le_bytes());
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed);
        let mut runner = TestRunner::new_with_rng(Config::default(), rng);
        scenarios.new_tree(&mut runner).expect("a scenario").current()
    }

    /// Runs scenarios until the requested number have had a fault, then a quarter as many
    /// application scenarios, and as many with services and locks.
    pub fn run(&self) -> Verdict {
        let mut verdict = Verdict::default();
        let mut next = 0;
        while verdict.harmed < self.scenarios {
            let numbers = next..next + self.scenarios - verdict.harmed;
            next = numbers.end;
            verdict.judge("--only", numbers, |number| self.scenario(number));
        }
        let numbers = 0..self.scenarios / 4;
        verdict.judge("--application", numbers.clone(), |number| self.application(number));
        verdict.judge("--consul", numbers, |number| self.consul(number));
        verdict
    }
}

/// Runs a scenario. Returns the recomputed metrics, the outcome and the trace.
///
/// # Panics
///
/// Panics if the scenario is invalid.
pub fn count_twice(scenario: &Scenario) -> (Recount, Outcome, String) {
    let plan = scenario.check().unwrap_or_else(|why| panic!("{why}\n{}", scenario.text())).plan;
    // Trace only the line kinds that some metric needs.
    let unused = [LineKind::Timer, LineKind::Delivered];
    let kinds =
        LineKind::ALL.map(|(kind, ..)| kind).into_iter().filter(|kind| !unused.contains(kind));
    let filter = Filter { kinds: kinds.collect(), ..Filter::default() };
    let (outcome, lines) = trace::run(&plan, plan.seed, filter);
    (recount(&lines), outcome, lines)
}

/// Compares the outcome of a run with its trace.
pub fn compare(scenario: &Scenario) -> ScenarioResult {
    let (recount, outcome, lines) = count_twice(scenario);
    let samples = recount.samples.iter().filter(|s| s.value != Some(0)).map(|s| s.metric);
    let counters =
        recount.counters.iter().filter(|(_, count)| **count > 0).map(|(metric, _)| *metric);
    let above = |levels: &[(f64, f64)]| levels.iter().any(|level| level.0 > 0.0);
    let gauges =
        recount.gauges.iter().filter(|(_, levels)| above(levels)).map(|(metric, _)| *metric);
    let harms = [
        r#""kind":"lost""#,
        r#""what":"fault started""#,
        r#""what":"service state""#,
        r#""what":"crash","nodes":[""#,
        r#""what":"restart","nodes":[""#,
    ];
    ScenarioResult {
        harmed: harms.iter().any(|harm| lines.contains(harm)),
        differs: differences(&recount, &outcome),
        above_zero: samples.chain(counters).chain(gauges).collect(),
        counters: recount.counters.keys().copied().collect(),
    }
}

impl Verdict {
    fn judge(
        &mut self,
        option: &'static str,
        numbers: Range<u64>,
        scenario: impl Fn(u64) -> Scenario + Sync,
    ) {
        let judge = |number| {
            let result = panic::catch_unwind(AssertUnwindSafe(|| compare(&scenario(number))));
            (number, result.unwrap_or_else(|_| ScenarioResult::panicked()))
        };
        let results: Vec<_> = numbers.into_par_iter().map(judge).collect();
        for (number, result) in results {
            self.add(option, number, result);
        }
    }

    fn add(&mut self, option: &'static str, number: u64, result: ScenarioResult) {
        self.counters.extend(result.counters);
        if result.harmed {
            self.harmed += 1;
            for metric in result.above_zero {
                *self.above_zero.entry(metric).or_default() += 1;
            }
        } else {
            self.unharmed += 1;
        }
        for (metric, how) in result.differs {
            self.differs.entry((metric, option)).or_insert((Vec::new(), how)).0.push(number);
        }
    }

    /// Returns whether the outcome and trace agree in all scenarios.
    pub fn is_good(&self) -> bool {
        self.differs.is_empty()
    }

    /// Returns the metrics that are nonzero in fewer than `least` scenarios.
    pub fn rarer_than(&self, least: u64) -> Vec<&'static str> {
        let many = |name| self.above_zero.get(name).copied().unwrap_or_default();
        covered(&self.counters).into_iter().filter(|name| many(*name) < least).collect()
    }
}

impl ScenarioResult {
    /// Returns the result for a scenario whose run or recount panicked.
    fn panicked() -> Self {
        let differs = BTreeMap::from([("everything", "a panic".to_owned())]);
        Self { differs, ..Self::default() }
    }
}

impl fmt::Display for ScenarioResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.differs.is_empty() {
            return f.write_str("all metrics agree");
        }
        self.differs.iter().try_for_each(|(metric, how)| writeln!(f, "{metric}: {how}"))
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { harmed, unharmed, above_zero, counters, differs } = self;
        writeln!(f, "{harmed} scenarios with faults, {unharmed} without")?;
        writeln!(f, "scenarios with faults in which each metric is nonzero:")?;
        for (metric, many) in above_zero {
            writeln!(f, "{many:>6}  {metric}")?;
        }
        writeln!(f, "not covered by the recount:")?;
        let covered = covered(counters);
        let names = METRICS.iter().map(|metric| metric.name);
        names
            .filter(|name| !covered.contains(name))
            .try_for_each(|metric| writeln!(f, "        {metric}"))?;
        for ((metric, option), (numbers, how)) in differs {
            let many = numbers.len();
            let first = &numbers[..many.min(LISTED)];
            writeln!(f, "\n{metric} differs in {many} (reproduce with {option} {first:?}): {how}")?;
        }
        if differs.is_empty() { writeln!(f, "\nall metrics agree") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mismatch_is_reported_with_the_option_that_reproduces_it() {
        let mut verdict = Verdict::default();
        for (option, number) in [("--only", 3), ("--application", 3), ("--only", 5)] {
            verdict.add(option, number, ScenarioResult::panicked());
        }
        let text = verdict.to_string();
        for list in ["2 (reproduce with --only [3, 5])", "1 (reproduce with --application [3])"] {
            assert!(text.contains(list), "{text}");
        }
    }
}
