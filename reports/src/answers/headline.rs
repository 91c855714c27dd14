//! The headline of a page: the most important result in one sentence, its uncertainty, and the
//! metric on which it rests.

use wavetank_sim_core::{
    metrics::{metric, parts_of_whole},
    outcome::Unit,
};

use super::{Answer, Tone, capitalized, number, only_about, sentence, times::TOO_LITTLE_TIME};
use crate::{
    document::{Headline, MetricByRun},
    judge::is_overdispersed,
    plots::PlanFacts,
    report::{Report, Run, RunMetric, Summary},
    stats::rates::share_interval,
    units::{brief, from_name},
};

impl MetricByRun {
    /// The metric of a report; `None` if no metric has this name.
    pub fn of(report: &Report, name: &str) -> Option<Self> {
        let metric = metric(name)?;
        let values: Vec<(u64, f64)> = report
            .runs
            .iter()
            .filter_map(|run| Some((run.seed, worst_value(run, name)?)))
            .collect();
        let most = values.iter().map(|run| run.1).fold(f64::NEG_INFINITY, f64::max);
        let worst = values.iter().find(|run| run.1 >= most).map(|run| run.0);
        let happened = |(seed, value): (u64, f64)| (seed, value.is_finite().then_some(value));
        let runs: Vec<(u64, Option<f64>)> = values.into_iter().map(happened).collect();
        let never = runs.iter().filter(|run| run.1.is_none()).count();
        let words = match (report.metrics.get(name), never) {
            (Some(Summary::Trend(_)), never) if never > 0 => {
                format!("never in {}", of_runs(never, &runs))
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
        Some(Self {
            metric: metric.name,
            subject: "",
            help: metric.help,
            unit: crate::units::name(metric.unit),
            words,
            worst,
            runs,
        })
    }
}

/// The greatest of a run's samples, its count or its level; infinite if a sample never happened.
pub(super) fn worst_value(run: &Run, name: &str) -> Option<f64> {
    match run.metrics.get(name)? {
        RunMetric::Count(count) => Some(*count as f64),
        RunMetric::Level(level) => Some(*level),
        samples => {
            let samples =
                samples.samples().map(|sample| sample.map_or(f64::INFINITY, |ns| ns as f64));
            samples.reduce(f64::max)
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

/// `8 of 20 runs`, `all 20 runs`, `this run`.
fn of_runs(some: usize, runs: &[(u64, Option<f64>)]) -> String {
    match runs.len() {
        1 => "this run".to_owned(),
        all if some == all => format!("all {all} runs"),
        all => format!("{some} of {all} runs"),
    }
}

/// The headline for the most important answer of a report. `plan_facts` has the length of a
/// partition.
pub fn choose(report: &Report, plan_facts: &PlanFacts) -> Headline {
    let mut answers = super::all(report);
    // Without samples there is no worst run to be shown.
    answers.retain(|answer| report.metrics.contains_key(answer.metric));
    let about = |subject: &str| answers.iter().find(|answer| answer.subject == subject);
    let bad = |answer: &&Answer<'_>| answer.tone == Tone::Bad;
    let chosen = about("Cut")
        .filter(bad)
        .or_else(|| about("False deaths").filter(bad))
        .or_else(|| about("Lost alerts"))
        .or_else(|| about("Notification").filter(bad))
        .or_else(|| about("Silence").filter(bad))
        .or_else(|| about("Cut").filter(|_| plan_facts.partition_duration.is_some()))
        .or_else(|| answers.iter().find(bad))
        .or_else(|| about("Member lists").filter(|_| is_about_starting_members(answers.first())))
        .or_else(|| answers.first());
    let Some(answer) = chosen.filter(|_| report.unfinished.is_empty()) else {
        let why = report.unfinished.join("; ");
        return Headline { tone: Tone::Bad, finding: sentence(&why), ..Headline::default() };
    };
    let report = &only_about(report, answer.subject, answer.metric);
    let basis = MetricByRun::of(report, answer.metric).unwrap_or_default();
    let basis = MetricByRun { subject: answer.subject, ..basis };
    let (before, finding, after) =
        sentence_parts(answer, &basis, plan_facts, has_mixed_run(report, &basis));
    let uncertainty = uncertainty(report, &basis);
    Headline { tone: answer.tone, before, finding, after, uncertainty, basis }
}

/// Whether an answer is about members that start. Their own lists matter more, if they are told of:
/// who starts together with a member is not among those whom it has to be known to.
fn is_about_starting_members(answer: Option<&Answer<'_>>) -> bool {
    answer.is_some_and(|a| ["Join", "Restart", "Scaling", "Settings"].contains(&a.subject))
}

/// Whether some run has samples that never happened beside others that did.
fn has_mixed_run(report: &Report, basis: &MetricByRun) -> bool {
    report.runs.iter().any(|run| {
        let samples = || run.metrics.get(basis.metric).into_iter().flat_map(RunMetric::samples);
        samples().any(|sample| sample.is_none()) && samples().any(|sample| sample.is_some())
    })
}

/// The words before the finding, the finding, and those after it. `mixed` tells whether of several
/// events of a run only some never came to their end.
fn sentence_parts(
    answer: &Answer<'_>,
    basis: &MetricByRun,
    plan_facts: &PlanFacts,
    mixed: bool,
) -> (String, String, String) {
    let never = basis.runs.iter().filter(|run| run.1.is_none()).count();
    let runs = of_runs(never, &basis.runs);
    let [before, finding] = match answer.subject {
        subject if matches!(basis.metric, "silences.late" | "notifications.duplicates") => {
            // `12.8 % missed some peer until an exchange of state; 780 silences: ...`
            let sentence =
                answer.sentences.first().and_then(|sentence| sentence.split([';', ',']).next());
            [
                format!("Of all {}s, ", subject.to_lowercase()),
                sentence.unwrap_or_default().to_owned(),
            ]
        }
        "Cut" if mixed => [format!("In {runs} "), "not every cut heals".to_owned()],
        "Crash" | "Update" | "Join" | "Restart" | "Leave" | "Broadcast" | "Silence" if mixed => {
            let event = answer.subject.to_lowercase();
            let first = basis.metric == "detection.first";
            let done = if first { "is detected" } else { "becomes known to all" };
            [format!("In {runs} "), format!("not every {event} {done}")]
        }
        "Cut" => {
            let span = plan_facts
                .partition_duration
                .map(|span| format!(" for {}", brief(span as f64, Unit::Nanoseconds)));
            let before = format!("Cut apart{}, the cluster ", span.unwrap_or_default());
            let finding = match (never, basis.words.as_str()) {
                (0, "0 s" | "0 ns") => "is one again when the cut ends".to_owned(),
                (0, after) => format!("is one again {after} after the cut"),
                _ => format!("never becomes one again in {runs}"),
            };
            [before, finding]
        }
        // Nobody was left who could still learn of it.
        "Crash" if basis.metric == "detection.first" && never > 0 => {
            ["A crash is ".to_owned(), format!("never detected in {runs}")]
        }
        "Crash" if basis.metric == "detection.first" => {
            ["A crash is detected ".to_owned(), format!("after {}", basis.words)]
        }
        "Crash" if never > 0 => {
            ["A crash ".to_owned(), format!("never becomes known to all in {runs}")]
        }
        "Crash" => ["A crash is known to all ".to_owned(), format!("after {}", basis.words)],
        "False deaths" if answer.tone == Tone::Bad => {
            let finding = match basis.runs.len() {
                1 => format!("declared dead {}", basis.words),
                runs => format!("declared dead {} in {runs} runs", basis.words),
            };
            ["A running member is ".to_owned(), finding]
        }
        "Notification" if never == 0 => {
            ["A notification is sent ".to_owned(), format!("after {}", basis.words)]
        }
        "Update" | "Join" | "Restart" | "Leave" | "Broadcast" | "Silence" if never > 0 => {
            [with_article(answer.subject), format!("never becomes known to all in {runs}")]
        }
        "Update" | "Join" | "Restart" | "Leave" | "Broadcast" | "Silence" => {
            [with_article(answer.subject) + "is known to all ", format!("after {}", basis.words)]
        }
        subject => {
            let sentence = answer.sentences.first().map_or("", String::as_str);
            if answer.trouble.is_none() {
                return (format!("{subject}: "), sentence.to_owned(), ".".to_owned());
            }
            // `41 leaves` were recorded as failures.
            let number =
                sentence.find(|c: char| !c.is_ascii_digit() && !c.is_whitespace()).unwrap_or(0);
            let (finding, after) =
                sentence.split_at(number + sentence[number..].find(' ').unwrap_or(0));
            return (String::new(), capitalized(finding), format!("{after}."));
        }
    };
    let too_late = answer.sentences.first().is_some_and(|text| text.contains(TOO_LITTLE_TIME));
    (before, finding, format!("{}.", if too_late { TOO_LITTLE_TIME } else { "" }))
}

/// The subject of an answer with its article, to begin a sentence: `An update `.
fn with_article(subject: &str) -> String {
    let article = if subject.starts_with('U') { "An" } else { "A" };
    format!("{article} {} ", subject.to_lowercase())
}

/// The uncertainty of the finding: what these runs say about further ones.
fn uncertainty(report: &Report, basis: &MetricByRun) -> String {
    let (never, all) = (basis.runs.iter().filter(|run| run.1.is_none()).count(), basis.runs.len());
    if all < 2 {
        return "One run is one case: more seeds say how usual it is.".to_owned();
    }
    let between = |of: &str, [low, high]: [String; 2], unit: &str| {
        let range = if low == high { low } else { format!("{low} to {high}") };
        format!("{of} {range}{unit} (95 % sure).")
    };
    match report.metrics.get(basis.metric) {
        Some(Summary::Trend(_)) if never > 0 => {
            let ends = share_interval(never as u64, all as u64);
            let ends = ends.map(|share| format!("{:.0}", share * 100.0));
            between("Of all such runs that is", ends, " %")
        }
        Some(Summary::Trend(trend)) => match trend.ci95.med {
            [Some(low), Some(high)] => {
                let ends = [low, high].map(|v| brief(v as f64, from_name(&trend.unit)));
                between("The median of all such runs is", ends, "")
            }
            _ => "A few more seeds would tell how sure that is.".to_owned(),
        },
        Some(Summary::Counter(counter)) => {
            let view = report.metric(basis.metric);
            let rate = " per member and hour";
            // The finding is a share if the counter is a part of another one.
            let (interval, unit) = match parts_of_whole(view.metric()) {
                Some(_) => (view.share_interval().map(|b| Some(b? * 100.0)), " %"),
                None if is_overdispersed(&view) => (view.rate_interval_from_runs(), rate),
                None => (counter.rate_ci95, rate),
            };
            if interval[1].is_none() {
                return String::new();
            }
            let ends = interval.map(|bound| brief(bound.unwrap_or(0.0).max(0.0), Unit::Count));
            between("That is", ends, unit)
        }
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::outcome::{Counter, Outcome, Sample};

    use super::*;
    use crate::{ScenarioInfo, judge::OVERDISPERSED};

    #[test]
    fn a_share_is_as_sure_as_its_own_interval() {
        let outcome = |(seed, late)| Outcome {
            seed,
            exposure: 1_000_000_000,
            samples: vec![Sample {
                metric: "silences.t100",
                occurrence: "silence".into(),
                subject: String::new(),
                observer: String::new(),
                time: 0,
                value: Some(1_000_000),
            }],
            counters: [("silences", 40), ("silences.late", late)]
                .map(|(metric, count)| Counter { metric, count })
                .to_vec(),
            ..Outcome::default()
        };
        let outcomes = [(1, 3), (2, 4), (3, 5)].map(outcome).to_vec();
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        let headline = choose(&report, &PlanFacts::default());
        assert_eq!(headline.finding, "10.0 % missed some peer until an exchange of state");
        assert_eq!(headline.uncertainty, "That is 3.8 to 16.2 % (95 % sure).");
    }

    #[test]
    fn events_that_come_in_clumps_are_as_sure_as_the_runs_are_alike() {
        let outcome = |(seed, count)| Outcome {
            seed,
            exposure: 3_600_000_000_000,
            counters: vec![Counter { metric: "stale_deaths.records", count }],
            ..Outcome::default()
        };
        let outcomes = [(1, 20), (2, 0), (3, 20), (4, 20)].map(outcome).to_vec();
        let report = Report::new(ScenarioInfo::default(), outcomes, &[]);
        // A mean of 15 and an error of 5, of which it takes 3.18. Independent ones would have 11.4
        // to 19.3.
        let headline = choose(&report, &PlanFacts::default());
        assert_eq!(headline.uncertainty, "That is 0 to 30.9 per member and hour (95 % sure).");
        let Summary::Counter(counter) = &report.metrics["stale_deaths.records"] else {
            panic!("a counter")
        };
        assert_eq!(counter.notes, [OVERDISPERSED]);
    }

    #[test]
    fn a_cut_that_the_next_one_overtakes_is_not_the_end_of_the_cluster() {
        let sample = |value| Sample {
            metric: "heal",
            occurrence: "partition-1".into(),
            subject: String::new(),
            observer: String::new(),
            time: 0,
            value,
        };
        for (heals, wanted) in [
            ([None, Some(1_000_000_000)], "In this run not every cut heals."),
            ([None, None], "Cut apart, the cluster never becomes one again in this run."),
        ] {
            let samples = heals.map(sample).to_vec();
            let outcome =
                Outcome { seed: 1, exposure: 1_000_000_000, samples, ..Outcome::default() };
            let report = Report::new(ScenarioInfo::default(), vec![outcome], &[]);
            let Headline { before, finding, after, .. } = choose(&report, &PlanFacts::default());
            assert_eq!(before + &finding + &after, wanted);
        }
    }

    #[test]
    fn a_headline_about_one_event_begins_with_a_capital() {
        let counters = vec![Counter { metric: "left_as_failed", count: 1 }];
        let outcome =
            Outcome { seed: 1, exposure: 3_600_000_000_000, counters, ..Outcome::default() };
        let report = Report::new(ScenarioInfo::default(), vec![outcome], &[]);
        let headline = choose(&report, &PlanFacts::default());
        assert_eq!(
            headline.finding + &headline.after,
            "One leave was recorded as a failure by somebody."
        );
    }
}
