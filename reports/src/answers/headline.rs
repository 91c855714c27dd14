//! The headline of the HTML report and the playground: the worst problem or else the main
//! measurement in one sentence, with its uncertainty and its underlying metric.

use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::Unit,
};

use super::{
    Answer, Concern, FALSE_POSITIVE_RATE, Tone,
    apps::percentage,
    discovery, number, only_about,
    problems::of_runs,
    sentence,
    times::{UNFINISHED, is_convergence_notable},
};
use crate::{
    document::{Headline, MetricByRun},
    plots::PlanFacts,
    report::{ProblemKind, Report, RunMetric, Summary},
    stats::bounds::share_interval,
    units::{brief, from_name},
};

impl MetricByRun {
    /// Returns the per-run values of a metric.
    pub fn of(report: &Report, metric: &Metric) -> Self {
        let values: Vec<(u64, f64)> = report
            .runs
            .iter()
            .filter_map(|run| Some((run.seed, run.worst_value(metric)?)))
            .collect();
        let most = values.iter().map(|run| run.1).fold(f64::NEG_INFINITY, f64::max);
        let worst = values.iter().find(|run| run.1 >= most).map(|run| run.0);
        let happened = |(seed, value): (u64, f64)| (seed, value.is_finite().then_some(value));
        let runs: Vec<(u64, Option<f64>)> = values.into_iter().map(happened).collect();
        let never = runs.iter().filter(|run| run.1.is_none()).count();
        let words = match (report.metrics.get(metric.name), never) {
            (Some(Summary::Trend(_)), never) if never > 0 => {
                format!("never in {}", of_runs(never, runs.len()))
            }
            (Some(Summary::Trend(trend)), _) => {
                trend.med.map_or("never".to_owned(), |v| brief(v as f64, metric.unit))
            }
            (Some(Summary::Counter(counter)), _) if metric.unit == Unit::Count => {
                how_often(counter.count)
            }
            (Some(Summary::Counter(counter)), _) => brief(counter.count as f64, metric.unit),
            (Some(Summary::Gauge(gauge)), _) => brief(gauge.mean, metric.unit),
            (None, _) => "not measured".to_owned(),
        };
        Self {
            metric: metric.name,
            subject: "",
            help: metric.help,
            unit: crate::units::name(metric.unit),
            words,
            worst,
            runs,
        }
    }
}

fn how_often(count: u64) -> String {
    match count {
        0 => "never".to_owned(),
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        n => format!("{} times", number(n)),
    }
}

/// Returns the headline of a report. `plan_facts` provides the partition duration.
pub fn choose(report: &Report, plan_facts: &PlanFacts) -> Headline {
    let failure = || {
        let why = report.unfinished.join("; ");
        Headline { tone: Tone::Bad, finding: sentence(&why), ..Headline::default() }
    };
    if !report.unfinished.is_empty() {
        return failure();
    }
    match report.problems().first() {
        Some(worst) => problem(report, worst),
        None => measurement(report, plan_facts).unwrap_or_else(failure),
    }
}

fn problem(report: &Report, worst: &ProblemKind<'_>) -> Headline {
    let runs = of_runs(worst.runs as usize, report.runs.len());
    let basis = MetricByRun::of(report, worst.metric);
    let basis = MetricByRun { subject: worst.label(), worst: Some(worst.seed), ..basis };
    let (finding, after) =
        match worst.cases.first().and_then(|case| case.reason).zip(worst.length()) {
            Some((reason, length)) => (
                worst.label().to_owned(),
                format!(" in {runs}. Worst case: {}, {length}.", reason.text()),
            ),
            None => (worst.counted(), format!(" in {runs}: {}.", worst.metric.wording().meaning)),
        };
    let uncertainty = uncertainty(report, worst.metric, &basis);
    Headline { tone: Tone::Bad, before: String::new(), finding, after, uncertainty, basis }
}

/// Returns the headline of a report without problems: the measurement that its scenario is about.
fn measurement(report: &Report, plan_facts: &PlanFacts) -> Option<Headline> {
    let mut answers = super::all(report);
    let has = |metric: &Metric| report.metrics.contains_key(metric.name);
    answers.retain(|answer| match answer.metric {
        _ if answer.is_about(&metrics::DETECTION_FIRST) && has(&metrics::DETECTION_ALL) => false,
        _ if answer.is_about(&metrics::CONVERGENCE) => is_convergence_notable(report),
        // Without samples, there is no worst run to show.
        metric => metric.is_some_and(has) && answer.subject != FALSE_POSITIVE_RATE,
    });
    let about = |metric: &Metric| answers.iter().find(|answer| answer.is_about(metric));
    let occurred = |answer: &&Answer<'_>| answer.concern.is_some();
    let answer = about(discovery::FAILOVER.metric)
        .or_else(|| about(discovery::STALE.metric))
        // The length of an outage says more than the number of writes that failed in it.
        .or_else(|| {
            about(&metrics::WRITES_FAILED).filter(occurred).and(about(&metrics::WRITES_OUTAGE))
        })
        .or_else(|| about(&metrics::HEAL).filter(|_| plan_facts.partition_duration.is_some()))
        .or_else(|| answers.iter().find(occurred))
        .or_else(|| {
            about(&metrics::CONVERGENCE).filter(|_| is_about_starting_members(answers.first()))
        })
        .or_else(|| answers.first())?;
    let metric = answer.metric?;
    let report = &only_about(report, answer.subject, metric);
    let basis = MetricByRun { subject: answer.subject, ..MetricByRun::of(report, metric) };
    let [before, finding, after] = sentence_parts(report, answer, metric, &basis, plan_facts);
    let uncertainty = uncertainty(report, metric, &basis);
    Some(Headline { tone: answer.tone, before, finding, after, uncertainty, basis })
}

/// Returns whether a result is about nodes that start. Convergence matters more in that case,
/// because dissemination time ignores other nodes that start at the same time.
fn is_about_starting_members(answer: Option<&Answer<'_>>) -> bool {
    answer.is_some_and(|a| ["Join", "Restart", "Scaling", "Config change"].contains(&a.subject))
}

/// Returns the text before the finding, the finding, and the text after it.
fn sentence_parts(
    report: &Report,
    answer: &Answer<'_>,
    metric: &Metric,
    basis: &MetricByRun,
    plan_facts: &PlanFacts,
) -> [String; 3] {
    if let Some(times) = &answer.times {
        let never = basis.runs.iter().filter(|run| run.1.is_none()).count();
        let [before, finding] = if times.ended_too_soon {
            let runs = of_runs(never, basis.runs.len());
            [format!("{}: ", answer.subject), format!("{UNFINISHED} ({runs})")]
        } else {
            time_parts(report, answer, metric, times.noun, basis, plan_facts)
        };
        return [before, finding, ".".to_owned()];
    }
    let runs = match basis.runs.len() {
        1 => "this run".to_owned(),
        runs => format!("{runs} runs"),
    };
    let fraction = |whole: &Metric, after: &str| {
        let finding = format!("{} of {}", percentage(report, metric), whole.noun);
        [String::new(), finding, format!(" {after}.")]
    };
    match &answer.concern {
        _ if metric == &metrics::SILENCES_LATE => {
            fraction(&metrics::SILENCES, "reach a peer late or never")
        }
        _ if metric == &metrics::NOTIFICATIONS_DUPLICATES => {
            fraction(&metrics::NOTIFICATIONS, "are sent twice")
        }
        Some(Concern::Symptom(symptom)) => [String::new(), symptom.clone(), format!(" in {runs}.")],
        _ => [format!("{}: ", answer.subject), answer.sentences[0].clone(), ".".to_owned()],
    }
}

/// Returns the text before the finding and the finding, for a result that is a time.
fn time_parts(
    report: &Report,
    answer: &Answer<'_>,
    metric: &Metric,
    noun: &str,
    basis: &MetricByRun,
    plan_facts: &PlanFacts,
) -> [String; 2] {
    let never = basis.runs.iter().filter(|run| run.1.is_none()).count();
    if let Some(parts) = discovery::finding(metric, &basis.words) {
        return parts;
    }
    let is_mixed = report.runs.iter().any(|run| {
        let samples = || run.metrics.get(basis.metric).into_iter().flat_map(RunMetric::samples);
        samples().any(|sample| sample.is_none()) && samples().any(|sample| sample.is_some())
    });
    let subject = match metric {
        _ if is_mixed => format!("At least one {noun}"),
        _ if metric == &metrics::HEAL => {
            let span = plan_facts.partition_duration.map(|ns| brief(ns as f64, Unit::Nanoseconds));
            let span = span.map(|span| format!(" of {span}")).unwrap_or_default();
            format!("After a partition{span}, the cluster")
        }
        _ if metric == &metrics::CONVERGENCE => "The cluster".to_owned(),
        _ if noun == "update" => "An update".to_owned(),
        _ => format!("A {noun}"),
    };
    let (success, failure) = match metric {
        _ if metric == &metrics::HEAL => ("recovers", UNFINISHED),
        _ if metric == &metrics::CONVERGENCE => ("converges", UNFINISHED),
        _ if metric == &metrics::DETECTION_FIRST => ("is detected", "goes undetected"),
        _ if metric == &metrics::DETECTION_ALL => {
            ("is detected by all nodes", "goes undetected by some nodes")
        }
        _ if metric == &metrics::NOTIFICATIONS_TIME => ("is sent", "is never sent"),
        _ if [&metrics::DIRECT_T100, &metrics::ENDPOINTS_SYNC_TIME].contains(&metric) => {
            ("arrives", "never arrives")
        }
        _ if metric == &metrics::WRITES_OUTAGE => {
            return ["Writes are unavailable ".to_owned(), format!("for {}", basis.words)];
        }
        _ if answer.times.as_ref().is_some_and(|times| times.is_spread) => {
            ("reaches all nodes", "fails to reach all nodes")
        }
        _ => return [format!("{}: ", answer.subject), basis.words.clone()],
    };
    match (never, basis.words.as_str()) {
        (0, "0s") => [format!("{subject} {success} "), "immediately".to_owned()],
        (0, time) => [format!("{subject} {success} "), format!("in {time}")],
        _ => [format!("{subject} "), format!("{failure} in {}", of_runs(never, basis.runs.len()))],
    }
}

/// Returns a sentence that gives the 95% confidence interval of the finding.
fn uncertainty(report: &Report, metric: &'static Metric, basis: &MetricByRun) -> String {
    let (never, all) = (basis.runs.iter().filter(|run| run.1.is_none()).count(), basis.runs.len());
    if report.is_real_time() {
        return "This run was in real time, so another run will differ.".to_owned();
    }
    if all < 2 {
        return "This is a single run. Run more seeds to see how typical it is.".to_owned();
    }
    let between = |of: &str, [low, high]: [String; 2], unit: &str| {
        let range = if low == high { low } else { format!("{low} to {high}") };
        format!("95% CI{of}: {range}{unit}.")
    };
    match report.metrics.get(basis.metric) {
        Some(Summary::Trend(_)) if never > 0 => {
            let ends = share_interval(never as u64, all as u64);
            let ends = ends.map(|share| format!("{:.0}", share * 100.0));
            between("", ends, "% of runs")
        }
        Some(Summary::Trend(trend)) => match trend.ci95.med {
            [Some(low), Some(high)] => {
                let ends = [low, high].map(|v| brief(v as f64, from_name(&trend.unit)));
                between(" of the median", ends, "")
            }
            _ => "Run more seeds to get a confidence interval.".to_owned(),
        },
        Some(Summary::Counter(_)) if metric.is_problem() => {
            let ends = share_interval(report.view(metric).runs_with_events(), all as u64);
            between("", ends.map(|share| format!("{:.0}", share * 100.0)), "% of runs")
        }
        Some(Summary::Counter(counter)) => {
            let view = report.view(metric);
            let rate = " per node-hour";
            // The finding is a percentage if the counter is a subset of another counter.
            let (interval, unit) = match metric.whole() {
                Some(_) => (view.share_interval().map(|b| Some(b? * 100.0)), "%"),
                None => (counter.rate_ci95, rate),
            };
            if interval[1].is_none() {
                return String::new();
            }
            let ends = interval.map(|bound| brief(bound.unwrap_or(0.0).max(0.0), Unit::Count));
            between("", ends, unit)
        }
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::outcome::{Counter, Outcome, Sample};

    use super::*;
    use crate::ScenarioInfo;

    #[test]
    fn a_percentage_headline_shows_its_own_confidence_interval() {
        let outcome = |(seed, late)| Outcome {
            seed,
            exposure: 1_000_000_000,
            samples: vec![Sample {
                metric: &metrics::SILENCES_T100,
                occurrence: "silence".into(),
                subject: String::new(),
                observer: String::new(),
                time: 0,
                value: Some(1_000_000),
            }],
            counters: [(&metrics::SILENCES, 40), (&metrics::SILENCES_LATE, late)]
                .map(|(metric, count)| Counter { metric, count })
                .to_vec(),
            ..Outcome::default()
        };
        let outcomes = [(1, 3), (2, 4), (3, 5)].map(outcome).to_vec();
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let headline = choose(&report, &PlanFacts::default());
        assert_eq!(headline.finding, "10.0% of silences");
        assert_eq!(headline.after, " reach a peer late or never.");
        assert_eq!(headline.uncertainty, "95% CI: 3.9 to 70.2%.");
    }

    #[test]
    fn a_headline_about_one_symptom_is_singular() {
        let counters = vec![Counter { metric: &metrics::LEFT_AS_FAILED, count: 1 }];
        let outcome =
            Outcome { seed: 1, exposure: 3_600_000_000_000, counters, ..Outcome::default() };
        let report = Report::new(ScenarioInfo::default(), vec![outcome], &[]);
        let headline = choose(&report, &PlanFacts::default());
        assert_eq!(headline.finding + &headline.after, "1 missed leave in this run.");
    }
}
