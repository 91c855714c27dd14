//! Answers about times: of crashes, changes, partitions, events and queries.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use wavetank_sim_core::{
    metrics::METRICS,
    outcome::{Incident, Unit},
};

use super::{Answer, Tone, count, number};
use crate::{
    report::{LocatedSample, MEDIAN, Report, Run, RunMetric, ScenarioInfo},
    stats::percentile::Samples,
    units::{brief, plural},
};

/// Kinds of changes: subject, verbs of the timeline, and the plural.
const CHANGES: [(&str, &[&str], &str); 7] = [
    ("Update", &["update"], "updates"),
    ("Tags", &["set-tags"], "changes of tags"),
    ("Join", &["join"], "joins"),
    ("Restart", &["restart", "rolling-restart"], "restarts"),
    ("Leave", &["leave"], "leaves"),
    ("Scaling", &["scale"], "joins and leaves"),
    ("Settings", &["set-config"], "restarts with new settings"),
];

/// The end of a sentence about crashes and cuts after which the run ended too soon.
pub(super) const TOO_LITTLE_TIME: &str = ": too little time was left";

pub(super) fn crash(report: &Report) -> Answer<'_> {
    let [suspect, first, all] =
        ["detection.suspect", "detection.first", "detection.all"].map(|name| samples(report, name));
    let steps = [
        after("suspected", &suspect),
        after("declared dead by the first", &first),
        after("known to all", &all),
    ];
    // Without a member that could still learn of it, only the first detection is known.
    let last = if all.count() > 0 {
        FinalStep { words: "known to all", metric: "detection.all", samples: &all }
    } else {
        FinalStep { words: "declared dead", metric: "detection.first", samples: &first }
    };
    let mut answer = answer("Crash", "crashes", report, steps, last);
    if last.samples.missing() > 0 && came_too_late(report, last.metric) {
        answer.sentences[0] += TOO_LITTLE_TIME;
    }
    answer
}

/// Whether each crash that never became known to all, or the end of each cut that never healed,
/// came so late that a suspicion may have outlasted the run.
fn came_too_late(report: &Report, metric: &str) -> bool {
    let Some(longest) = report.scenario.longest_suspicion_ns else { return false };
    let samples = report.metric(metric).samples().into_iter();
    samples.filter(|sample| sample.value.is_none()).all(|LocatedSample { seed, origin, .. }| {
        let is_open = |case: &Incident| {
            let is_its_own = case.subject == origin.subject && case.from == origin.time_ns;
            is_its_own && case.metric == "missed" && case.until.is_none()
        };
        let run = report.runs.iter().find(|run| run.seed == seed);
        run.is_some_and(|run| {
            let is_short = run.simulated_ns < origin.time_ns + longest;
            is_short && (metric == "heal" || run.troubles.iter().any(is_open))
        })
    })
}

/// The singular and the plural of each kind of change; the last is any other.
fn names_of_changes() -> impl Iterator<Item = (&'static str, &'static str)> {
    CHANGES.iter().map(|&(one, _, many)| (one, many)).chain([("Change", "changes")])
}

/// The verb of an occurrence; empty if the report does not list its entry.
fn verb_of<'a>(report: &'a Report, occurrence: &str) -> &'a str {
    let entry = occurrence.split_once('#').map_or(occurrence, |(entry, _)| entry);
    let mut happened = report.runs.iter().flat_map(|run| &run.happened);
    happened.find(|h| h.occurrence == entry).map_or("", |h| h.verb.as_str())
}

/// Tells the kind of change that a sample belongs to, as a place in [`names_of_changes`].
fn kind_of_change(report: &Report) -> impl FnMut(&LocatedSample<'_>) -> usize {
    let kind_of = |verb: &str| {
        CHANGES.iter().position(|(_, verbs, _)| verbs.contains(&verb)).unwrap_or(CHANGES.len())
    };
    // A restart may begin with a leave, which counts as a change of its own.
    let leaves = report.metric("leave.time").samples().into_iter();
    let place = |s: &LocatedSample<'_>| (s.seed, s.origin.time_ns, s.origin.subject.clone());
    let leaves: BTreeSet<_> = leaves.map(|sample| place(&sample)).collect();
    let leave = kind_of("leave");
    let restarts = ["restart", "rolling-restart", "set-config"].map(kind_of);
    // The kind of each entry is cached, as there may be thousands of samples.
    let mut kinds: Vec<(String, usize)> = Vec::new();
    move |sample| {
        let entry = sample.origin.occurrence.split('#').next().unwrap_or_default();
        let kind = if let Some((_, kind)) = kinds.iter().find(|(known, _)| known == entry) {
            *kind
        } else {
            kinds.push((entry.to_owned(), kind_of(verb_of(report, entry))));
            kinds[kinds.len() - 1].1
        };
        let left = restarts.contains(&kind) && leaves.contains(&place(sample));
        if left { leave } else { kind }
    }
}

/// The report with no more than the samples of a metric that an answer with this subject rests on:
/// all kinds of changes share `dissemination.*`.
pub fn only_about<'a>(report: &'a Report, subject: &str, metric: &str) -> Cow<'a, Report> {
    let kind = names_of_changes().position(|(one, _)| one == subject);
    let Some(kind) = kind.filter(|_| metric.starts_with("dissemination.")) else {
        return Cow::Borrowed(report);
    };
    let mut kind_of = kind_of_change(report);
    let mut by_seed: BTreeMap<u64, Vec<Option<u64>>> = BTreeMap::new();
    for sample in report.metric(metric).samples() {
        if kind_of(&sample) == kind {
            by_seed.entry(sample.seed).or_default().push(sample.value);
        }
    }
    let runs = by_seed.into_iter().map(|(seed, values)| {
        let metrics = [(metric.to_owned(), RunMetric::Samples(values))].into_iter().collect();
        Run { seed, metrics, ..Run::default() }
    });
    Cow::Owned(Report::from_runs(ScenarioInfo::default(), runs.collect(), &[]))
}

/// An answer for each kind of change.
pub(super) fn changes(report: &Report) -> Vec<Answer<'_>> {
    let mut kind_of = kind_of_change(report);
    let mut by_kind = |name: &str| {
        let mut values = vec![Vec::new(); CHANGES.len() + 1];
        for sample in report.metric(name).samples() {
            values[kind_of(&sample)].push(sample.value);
        }
        values.into_iter().map(Samples::new).collect::<Vec<_>>()
    };
    let (half, all) = (by_kind("dissemination.t50"), by_kind("dissemination.t100"));
    names_of_changes()
        .zip(half.iter().zip(&all))
        .map(|((one, many), (half, all))| {
            // A restart that no member notices has a time of 0.
            let at_once = all.percentile(MEDIAN) == Some(0);
            let steps = if at_once {
                [None, after("known to all", all)]
            } else {
                [after("known to half", half), after("to all", all)]
            };
            let mut answer = answer(
                one,
                many,
                report,
                steps,
                FinalStep { words: "known to all", metric: "dissemination.t100", samples: all },
            );
            if one == "Leave" && !answer.sentences.is_empty() {
                let returned = samples(report, "leave.time");
                answer.sentences.extend(after_with_slowest("the call returned", &returned));
            }
            answer
        })
        .collect()
}

/// How soon the cluster was one again after a partition, which answers call a cut.
pub(super) fn cut(report: &Report) -> Answer<'_> {
    let heal = samples(report, "heal");
    let healed = heal.percentile(MEDIAN).map(|median| match median {
        0 => "one cluster when it ended".to_owned(),
        median => format!("one cluster again {} after its end", time(median)),
    });
    let mut answer = answer(
        "Cut",
        "cuts",
        report,
        [healed],
        FinalStep { words: "healed", metric: "heal", samples: &heal },
    );
    if heal.missing() > 0 && came_too_late(report, "heal") {
        answer.sentences[0] += TOO_LITTLE_TIME;
    }
    // Those behind such a cut may still have streams: they stay members, and hear of news late.
    let is_news = |name: &&str| name.strip_suffix("t100").is_some() || *name == "detection.all";
    let mut news = METRICS.iter().map(|metric| metric.name).filter(is_news);
    if heal.percentile(MEDIAN) == Some(0) && news.any(|name| samples(report, name).count() > 0) {
        answer.sentences[0] += "; news meanwhile is timed without those who were cut off";
    }
    // Other cuts are what the timeline asks for; this one comes by the way.
    let located = report.metric("heal").samples();
    let by_settings =
        located.iter().filter(|s| verb_of(report, &s.origin.occurrence) == "set-config").count();
    if heal.missing() > 0 {
        answer.problem = Some(format!("cuts never healed {}", number(heal.missing())));
    } else if by_settings > 0 {
        answer.problem = Some(format!("cuts by settings {}", number(by_settings as u64)));
    }
    if !answer.sentences.is_empty() {
        let back = samples(report, "reconnect.time");
        answer.sentences.extend(after_with_slowest("the first took a failed member back", &back));
    }
    answer
}

pub(super) fn event(report: &Report) -> Answer<'_> {
    let [half, all] = ["event.t50", "event.t100"].map(|name| samples(report, name));
    let steps = [after("heard by half", &half), after("by all", &all)];
    let mut answer = answer(
        "Event",
        "events",
        report,
        steps,
        FinalStep { words: "heard by all", metric: "event.t100", samples: &all },
    );
    let late = count(report, "event.pushpull");
    if late > 0 {
        let late = plural(number(late), "member");
        answer.sentences.push(format!("{late} heard it by exchange of state, not by gossip"));
    }
    answer
}

pub(super) fn query(report: &Report) -> Answer<'_> {
    let all = samples(report, "query.t100");
    let heard = after("heard by all", &all);
    let mut answer = answer(
        "Query",
        "queries",
        report,
        [heard],
        FinalStep { words: "heard by all", metric: "query.t100", samples: &all },
    );
    let mut missing = 0;
    let lacking = ["query.acks.late", "query.acks.missing", "query.responses.late"];
    let lacking = lacking.into_iter().find(|metric| count(report, metric) > 0);
    for (metric, what) in [("query.acks", "acks"), ("query.responses", "answers")] {
        let [in_time, late, never] =
            ["", ".late", ".missing"].map(|kind| count(report, &format!("{metric}{kind}")));
        let expected = in_time + late + never;
        let Some(first) = answer.sentences.first_mut().filter(|_| expected > 0) else { continue };
        if late + never == 0 {
            *first += &format!(", {} {what} in time", number(expected));
        } else {
            *first += &format!(", {} of {} {what} in time", number(in_time), number(expected));
            answer.tone = Tone::Bad;
            missing += late + never;
        }
    }
    if missing > 0 {
        answer.metric = lacking.unwrap_or("query.responses.missing");
        answer.problem = Some(format!("late or lost answers {}", number(missing)));
    }
    answer
}

/// How long it took until all member lists were correct. It is shown only if no other answer tells
/// of so long a time, or if lists were still wrong at the end, or true in spite of a cut.
pub(super) fn member_lists(report: &Report) -> Answer<'_> {
    const SECOND: u64 = 1_000_000_000;
    let lists = samples(report, "convergence");
    let (untrue, runs) = (lists.missing(), report.runs.len() as u64);
    let answer = Answer { subject: "Member lists", metric: "convergence", ..Answer::default() };
    // Of members that start together these tell only when the others knew them. Their own lists can
    // take much longer.
    let others = ["detection.all", "dissemination.t100", "heal"].map(|name| samples(report, name));
    let others = others.iter().filter(|times| times.count() > 0);
    let longest_reported =
        others.map(|times| times.max().unwrap_or(u64::MAX).saturating_add(SECOND)).max();
    if untrue == 0 && lists.max().is_none_or(|slowest| slowest <= longest_reported.unwrap_or(0)) {
        // A run has no sample if its lists are true at the end although a cut still stands.
        let behind_cut = lists.count() < runs && count(report, "packets.cut") > 0;
        let sentence = "true at the end, though a cut still stood; news across it is not timed";
        let sentences = if behind_cut { vec![sentence.to_owned()] } else { Vec::new() };
        return Answer { sentences, ..answer };
    }
    let right = lists.percentile(MEDIAN);
    let mut sentence = right.map_or(String::new(), |median| {
        format!("true everywhere {} after the last change{}", time(median), slowest(&lists))
    });
    if untrue > 0 {
        let more = if sentence.is_empty() { "" } else { "; " };
        sentence += &match (untrue, runs) {
            (_, 1) => "not yet true at the end".to_owned(),
            (untrue, all) if untrue == all => "not yet true at the end of any run".to_owned(),
            (n, all) => {
                format!("{more}not yet true at the end of {} of {} runs", number(n), number(all))
            }
        };
    }
    Answer {
        sentences: vec![sentence],
        problem: (untrue > 0).then(|| format!("untrue member lists {}", number(untrue))),
        ..answer
    }
}

/// The samples of a trend in all runs.
pub(super) fn samples(report: &Report, name: &str) -> Samples {
    report.metric(name).sorted().clone()
}

fn time(ns: u64) -> String {
    brief(ns as f64, Unit::Nanoseconds)
}

/// `known to all after 9.4 s`, with the median; `None` if that is infinite.
pub(super) fn after(done: &str, times: &Samples) -> Option<String> {
    Some(match times.percentile(MEDIAN)? {
        0 => format!("{done} at once"),
        median => format!("{done} after {}", time(median)),
    })
}

/// ` (slowest 10.8 s)`, unless that is the median.
fn slowest(times: &Samples) -> String {
    let [slowest, median] = [times.max(), times.percentile(MEDIAN)].map(|value| value.map(time));
    match slowest {
        Some(slowest) if Some(&slowest) != median.as_ref() => format!(" (slowest {slowest})"),
        _ => String::new(),
    }
}

/// The last of the steps that an answer tells of.
#[derive(Clone, Copy)]
pub(super) struct FinalStep<'a> {
    /// The words for having reached it: `known to all`.
    pub words: &'a str,
    pub metric: &'static str,
    /// They give the slowest time, and the number of times that it never happened.
    pub samples: &'a Samples,
}

/// An answer of steps that followed each other. `many` is the plural of the subject.
pub(super) fn answer<'a>(
    subject: &'static str,
    many: &str,
    report: &Report,
    steps: impl IntoIterator<Item = Option<String>>,
    final_step: FinalStep<'_>,
) -> Answer<'a> {
    let FinalStep { words: done, metric, samples: last } = final_step;
    let (count, missing) = (last.count(), last.missing());
    if count == 0 {
        return Answer::default();
    }
    let steps: Vec<String> = steps.into_iter().flatten().collect();
    let mut text = steps.join(", ") + &slowest(last);
    let never = match (missing, count) {
        (0, _) => String::new(),
        (_, 1) => format!("never {done}"),
        (n, all) if n == all => format!("none of {} ever {done}", number(all)),
        (n, all) => format!("{} of {} never {done}", number(n), number(all)),
    };
    if !never.is_empty() && !text.is_empty() {
        text += "; ";
    }
    text += &never;
    if missing == 0 && count != report.runs.len() as u64 {
        text = format!("{} {many}: {text}", number(count));
    }
    let tone = if missing > 0 { Tone::Bad } else { Tone::Plain };
    Answer {
        subject,
        metric,
        tone,
        sentences: vec![text],
        samples: last.finite().to_vec(),
        ..Answer::default()
    }
}

/// A further sentence: `the call returned after 1.2 s (slowest 3 s)`.
pub(super) fn after_with_slowest(what: &str, times: &Samples) -> Option<String> {
    Some(after(what, times)? + &slowest(times))
}
