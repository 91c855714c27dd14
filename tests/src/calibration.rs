//! Checks the confidence claims of reports against the truth from a large sample of runs.
//!
//! Each trial draws runs from a population, with replacement, so the population's own values are
//! the exact truth.

use std::fmt;

use rayon::prelude::*;
use wavetank::Scenario;
use wavetank_protocol::rng::{Rng, chacha};
use wavetank_reports::{
    Report, ScenarioInfo, Statistic,
    compare::{CompareOptions, Comparison, Verdict},
    report::{Run, RunMetric},
    stats::{Interval, bounds::share_interval},
};
use wavetank_sim_core::threshold::Threshold;

/// The fraction of trials in which a 95% claim must hold or be declined.
const MIN_HELD: f64 = 0.92;
/// The fraction of trials in which a required claim must be made.
const MIN_MADE: f64 = 0.9;
const TIME: &str = "notifications.time";
const EVENTS: &str = "notifications.duplicates";
/// The checked values, with the number of seeds from which well-behaved runs must get an interval.
/// No method can bound p90 with 10 runs, which miss the slowest 10% of runs a third of the time.
const STATISTICS: [(&str, &str, usize); 6] = [
    (TIME, "med", 10),
    (TIME, "p90", 50),
    (TIME, "p99", 368),
    (TIME, "avg", 10),
    (EVENTS, "rate", 10),
    (EVENTS, "share", 10),
];

/// The runs of two configurations, A and B, by seed.
pub struct Population {
    name: &'static str,
    sides: [Vec<Run>; 2],
}

/// Derives a sample in seconds from two uniform numbers: one per run and one per sample.
type Shape = fn(f64, f64) -> f64;

const WELL_BEHAVED: &str = "well-behaved";
const SHAPES: [(&str, Shape); 7] = [
    (WELL_BEHAVED, |run, sample| 8.0 + 2.0 * run + 3.0 * sample),
    ("bimodal by run", |run, sample| sample + if run < 0.35 { 30.0 } else { 5.0 }),
    ("bimodal, even", |run, sample| sample + if run < 0.5 { 30.0 } else { 5.0 }),
    ("bimodal in run", |run, sample| run + if sample < 0.2 + 0.4 * run { 30.0 } else { 5.0 }),
    // Pareto with index 2, which has infinite variance.
    ("heavy-tailed", |run, sample| (4.0 + 2.0 * sample) / libm::sqrt(run)),
    ("censored", |run, sample| if run < 0.3 { f64::INFINITY } else { 5.0 + run + sample }),
    ("rare bursts", |run, sample| sample + if run < 0.04 { 30.0 } else { 5.0 }),
];

fn uniform(rng: &mut impl Rng) -> f64 {
    ((rng.word() >> 11) as f64 + 0.5) / (1_u64 << 53) as f64
}

impl Population {
    /// Returns populations of `size` synthetic runs. B is 20% slower than A, and shares the random
    /// numbers of 70% of the runs. Samples above 10s also count as events.
    pub fn synthetic(size: usize) -> Vec<Self> {
        let of_shape = |(name, shape): (&'static str, Shape)| {
            let mut rng = chacha(1, 0);
            let mut sides = [Vec::new(), Vec::new()];
            for _ in 0..size {
                let mut of_run = uniform(&mut rng);
                for (side, scale) in sides.iter_mut().zip([1.0, 1.2]) {
                    let times = [(); 5].map(|()| scale * shape(of_run, uniform(&mut rng)));
                    side.push(synthetic_run(&times));
                    if uniform(&mut rng) < 0.3 {
                        of_run = uniform(&mut rng);
                    }
                }
            }
            Self { name, sides }
        };
        SHAPES.map(of_shape).into()
    }

    /// Returns `size` simulated runs in which a crash delays all notifications of a third of the
    /// runs. B has a longer peer timeout.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario cannot run.
    pub fn simulated(size: usize) -> Result<Self, wavetank::Error> {
        let scenario = Scenario::parse(
            "version: 1\nname: late-peer\nduration: 2m\ncluster: {preset: alertmanager, nodes: 3}\n\
             timeline:\n  - {at: 2s, alert: {groups: 5}}\n  - {at: 30s, crash: {nodes: {pick: 1}}}\n",
        )?
        .seeds(1..=size as u64);
        let slower = scenario.clone().set("cluster.config.peer_timeout", "20s");
        let runs = |scenario: Scenario| scenario.run().map(|report| report.runs.clone());
        Ok(Self { name: "Alertmanager", sides: [runs(scenario)?, runs(slower)?] })
    }

    /// Checks every claim in `trials` trials with `seeds` seeds each.
    pub fn check(&self, seeds: usize, trials: u64) -> Vec<Row> {
        let statistics = STATISTICS.map(|(metric, aggregate, min_seeds)| {
            let statistic = Statistic::parse(&format!("{metric}:{aggregate}")).expect("a metric");
            let truth = |side: usize| statistic.value_over(&self.sides[side]).unwrap_or(f64::NAN);
            (statistic, aggregate, min_seeds, [truth(0), truth(1)])
        });
        let with_events = self.sides[0].iter().filter(|run| events(run) > 0).count();
        let with_events = with_events as f64 / self.sides[0].len() as f64;
        let trial = |nth: u64| {
            let mut rng = chacha(seeds as u64, nth);
            let size = self.sides[0].len() as u64;
            let mut draw = || (0..seeds).map(|_| (rng.word() % size) as usize).collect::<Vec<_>>();
            let (picks, other_picks) = (draw(), draw());
            let report = |side: usize, picks: &[usize], first: u64| {
                let run = |(&i, seed): (&usize, u64)| Run { seed, ..self.sides[side][i].clone() };
                let runs = picks.iter().zip(first..).map(run).collect();
                Report::from_runs(ScenarioInfo::default(), runs, &[])
            };
            let (a, b) = (report(0, &picks, 0), report(1, &picks, 0));
            let (unpaired_b, a_again) = (report(1, &other_picks, 1000), report(0, &other_picks, 0));
            let [paired, unpaired, same] = [&b, &unpaired_b, &a_again].map(|other| {
                let statistics = statistics.map(|statistic| statistic.0).into();
                Comparison::new(
                    &a,
                    other,
                    CompareOptions { statistics, ..CompareOptions::default() },
                )
            });
            let mut claims = Vec::new();
            for (statistic, name, min_seeds, [of_a, of_b]) in statistics {
                // A mean cannot be bounded while the runs may have missed a much slower mode.
                if self.name == "rare bursts" && name == "avg" {
                    continue;
                }
                let required = self.name == WELL_BEHAVED && seeds >= min_seeds;
                let mut claim =
                    |kind, held| claims.push((format!("{name} {kind}"), required, held));
                claim("interval", covers(statistic.interval(&a), of_a));
                for (kind, other) in [("paired", &paired), ("unpaired", &unpaired)] {
                    let row =
                        other.statistics.iter().find(|row| row.statistic == statistic.to_string());
                    let held = row.and_then(|row| {
                        let absolute = covers(row.interval, of_b - of_a);
                        let relative = covers(row.relative_interval, of_b / of_a - 1.0);
                        absolute.into_iter().chain(relative).min()
                    });
                    claim(kind, held);
                }
                // The hardest limits are those closest to the true value.
                let verdicts = [0.999, 1.001].into_iter().filter_map(|factor| {
                    let value = (of_a * factor).min(1e15);
                    let expression = format!("{name} <= 0");
                    let base = Threshold::parse(statistic.metric.name, &expression).ok()?;
                    let verdict = a.verdict(&Threshold { value, ..base });
                    verdict.settled.then_some(verdict.passed == (of_a <= value))
                });
                claims.push((format!("{name} settled"), false, verdicts.min()));
            }
            let differs = same.count(Verdict::Better) + same.count(Verdict::Worse) > 0;
            claims.push(("no false verdict".to_owned(), false, Some(!differs)));
            let bound = share_interval(0, seeds as u64)[1];
            let is_zero = a.metric(EVENTS).count() == 0;
            claims.push(("zero count".to_owned(), false, is_zero.then_some(with_events <= bound)));
            claims
        };
        let results: Vec<_> = (0..trials).into_par_iter().map(trial).collect();
        let row = |(i, (claim, required, _)): (usize, &(String, bool, Option<bool>))| {
            let fraction = |counts: fn(Option<bool>) -> bool| {
                results.iter().filter(|claims| counts(claims[i].2)).count() as f64 / trials as f64
            };
            Row {
                label: format!("{:<16}{seeds:>5}  {claim:<18}", self.name),
                required: *required,
                made: fraction(|held| held.is_some()),
                held: fraction(|held| held != Some(false)),
            }
        };
        results.first().into_iter().flatten().enumerate().map(row).collect()
    }
}

fn synthetic_run(seconds: &[f64]) -> Run {
    let samples = seconds.iter().map(|s| s.is_finite().then_some((s * 1e9) as u64)).collect();
    let metrics = [
        (TIME, RunMetric::Samples(samples)),
        ("notifications", RunMetric::Count(seconds.len() as u64)),
        (EVENTS, RunMetric::Count(seconds.iter().filter(|s| **s > 10.0).count() as u64)),
    ];
    let metrics = metrics.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    Run { metrics, exposure_node_hours: 1.0, ..Run::default() }
}

fn events(run: &Run) -> u64 {
    if let Some(RunMetric::Count(count)) = run.metrics.get(EVENTS) { *count } else { 0 }
}

/// Returns whether an interval contains the truth, or `None` if it has no bounds.
fn covers([low, high]: Interval<f64>, truth: f64) -> Option<bool> {
    let rounding = if truth.is_finite() { 1e-9 * truth.abs() } else { 0.0 };
    let held = low.is_none_or(|low| low <= truth + rounding)
        && high.is_none_or(|high| high >= truth - rounding);
    low.or(high).map(|_| held)
}

/// The result for one claim, population and number of seeds.
pub struct Row {
    label: String,
    required: bool,
    /// The fraction of trials in which the claim was made.
    made: f64,
    /// The fraction of trials in which the claim held or was declined.
    held: f64,
}

impl Row {
    /// The column headings.
    pub const HEAD: &str = "metric          seeds  claim                made  held or declined";

    /// Returns whether the claim is calibrated, and is made where it is required.
    pub fn passed(&self) -> bool {
        self.held >= MIN_HELD && (!self.required || self.made >= MIN_MADE)
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.passed() { "" } else { "  FAIL" };
        write!(f, "{}{:>6.0}%{:>17.1}%{mark}", self.label, 100.0 * self.made, 100.0 * self.held)
    }
}
