//! Answers about what went wrong, each with its cases.

use wavetank_sim_core::{metrics::metric, outcome::Unit};

use super::{
    Answer, Tone, TroubleCases, cases, count, counter, number,
    times::{after_with_slowest, samples},
};
use crate::{
    report::Report,
    units::{brief, plural, uncapitalized},
};

/// Counters of live, reachable members that a message never reached: metric, subject, and the words
/// after "never".
const MISSED: [(&str, &str, &str); 7] = [
    ("missed", "Missed news", "got a change"),
    ("event.missed", "Lost events", "heard an event"),
    ("query.missed", "Lost queries", "heard a query"),
    ("broadcast.missed", "Lost broadcasts", "got a broadcast"),
    ("direct.missed", "Lost messages", "got a message to it alone"),
    ("silences.missed", "Lost silences", "got a silence"),
    ("ring.missed", "Lost changes", "got a change of the ring"),
];

/// Other counters of troubles: metric, subject, and the sentence for one and for many.
const OTHER_TROUBLES: [(&str, &str, &str, &str); 7] = [
    (
        "stale_deaths.records",
        "Stale deaths",
        "once a cut or restart got a reachable member declared dead",
        "{n} times a cut or restart got a reachable member declared dead",
    ),
    (
        "endpoints.missed",
        "Unknown containers",
        "one live, reachable node never got a container of its network",
        "{n} times a live, reachable node never got a container of its network",
    ),
    (
        "endpoints.stale",
        "Stale DNS",
        "once DNS at a node gave a container that was gone or out of reach",
        "{n} times DNS at a node gave a container that was gone or out of reach",
    ),
    (
        "endpoints.lost",
        "Gaps in DNS",
        "once DNS at a node no longer gave a container that was there",
        "{n} times DNS at a node no longer gave a container that was there",
    ),
    (
        "left_as_failed",
        "Lost leaves",
        "one leave was recorded as a failure by somebody",
        "{n} leaves were recorded as failures by somebody",
    ),
    (
        "stuck_leaving",
        "Stuck leaves",
        "one running member was still held leaving at the end",
        "{n} running members were still held leaving at the end",
    ),
    (
        "name_conflicts",
        "Name clashes",
        "one alive message was refused, since its name was held at another address",
        "{n} alive messages were refused, since their names were held at another address",
    ),
];

/// Counters of troubles whose cases are not listed, as [`OTHER_TROUBLES`].
const WITHOUT_CASES: [(&str, &str, &str, &str); 4] = [
    (
        "notifications.missed",
        "Lost alerts",
        "nobody was notified of one group of alerts",
        "nobody was notified of {n} groups of alerts",
    ),
    (
        "notifications.silenced",
        "Unmuted pages",
        "one notification was sent although a silence mutes it",
        "{n} notifications were sent although a silence mutes them",
    ),
    (
        "ring.unhealthy",
        "Held unhealthy",
        "once a member held a running instance unhealthy",
        "{n} times a member held a running instance unhealthy",
    ),
    (
        "ring.gone",
        "Left in ring",
        "one instance of a gone process was in the ring at the end",
        "{n} instances of gone processes were in the ring at the end",
    ),
];

/// The metric under which the cases of a metric are listed.
pub(super) fn case_metric(metric: &str) -> &str {
    match metric {
        "false_positives.records"
        | "false_positives.records.healthy_member"
        | "false_positives.records.unimpaired"
        | "resurrections" => FALSE_POSITIVES,
        other => other,
    }
}

const FALSE_POSITIVES: &str = "false_positives.episodes";

/// An answer for each kind of trouble that occurred, and always one about false deaths.
pub(super) fn all(report: &Report) -> Vec<Answer<'_>> {
    let trouble = |name, subject, one: &str, many: &str| {
        let count = count(report, name);
        let mut sentence = match count {
            0 => return Answer::default(),
            1 => one.to_owned(),
            n => many.replace("{n}", &number(n)),
        };
        let time = format!("{name}.time");
        let time = metric(&time)
            .and_then(|_| after_with_slowest(", right again", &samples(report, &time)));
        sentence.extend(time);
        answer(report, name, count, subject, vec![sentence])
    };
    let missed = MISSED.map(|(metric, subject, what)| {
        let never = format!("live, reachable member never {what}");
        trouble(metric, subject, &format!("one {never}"), &format!("{{n}} times a {never}"))
    });
    let [stale, others @ ..] =
        OTHER_TROUBLES.map(|(metric, subject, one, many)| trouble(metric, subject, one, many));
    let without_cases = WITHOUT_CASES.map(|(metric, subject, one, many)| Answer {
        trouble: None,
        ..trouble(metric, subject, one, many)
    });
    let all = [false_positives(report), stale, flapping(report)].into_iter().chain(without_cases);
    all.chain(missed).chain(others).collect()
}

/// An answer with the cases behind its count.
fn answer<'a>(
    report: &'a Report,
    metric: &'static str,
    count: u64,
    subject: &'static str,
    sentences: Vec<String>,
) -> Answer<'a> {
    if count == 0 {
        return Answer { subject, metric, tone: Tone::Good, sentences, ..Answer::default() };
    }
    let cases = cases::find(report, metric);
    // These metrics count each case once; the others count its observers.
    let once = [FALSE_POSITIVES, "left_as_failed", "stuck_leaving"].contains(&metric);
    let listed: u64 = cases.iter().map(|c| if once { 1 } else { c.incident.count }).sum();
    // Reports without lists of cases, such as the points of a sweep, have no unlisted ones either.
    let unlisted: u64 = report.runs.iter().map(|run| run.unlisted.troubles).sum();
    let unlisted = unlisted.min(count.saturating_sub(listed));
    Answer {
        subject,
        metric,
        tone: Tone::Bad,
        sentences,
        trouble: Some(TroubleCases { cases, unlisted }),
        problem: Some(format!("{} {}", uncapitalized(subject), number(count))),
        ..Answer::default()
    }
}

fn false_positives(report: &Report) -> Answer<'_> {
    let Some(c) = counter(report, FALSE_POSITIVES) else { return Answer::default() };
    let hours = |hours: f64| brief(hours, Unit::Count);
    let node_hours = |value: f64| plural(hours(value), "node-hour");
    let exposure = node_hours(c.exposure_node_hours);
    let often = |rate: f64| match rate {
        rate if rate > 1.0 => format!("{} per node-hour", hours(rate)),
        rate => format!("once in {}", node_hours(1.0 / rate)),
    };
    let (who, cut) = false_positive_scope(report, c.count);
    let mut sentences = Vec::new();
    match c.count {
        0 => {
            sentences.push(format!("no {who} was declared dead in {exposure}{cut}"));
            let bound = c.rate_ci95[1].filter(|bound| *bound > 0.0);
            sentences.extend(
                bound.map(|bound| format!("so it happens at most {} (95 %)", often(bound))),
            );
        }
        1 => sentences.push(format!("once a {who} was declared dead, in {exposure}{cut}")),
        n => sentences.push(format!(
            "{} times a {who} was declared dead, {}{cut}",
            number(n),
            often(c.rate_per_node_hour)
        )),
    }
    sentences.extend(impaired(report));
    let refuted = count(report, "refutations");
    if refuted > 0 {
        let refuted = number(refuted);
        sentences.push(format!("{refuted} times one heard that it was suspected, and refuted it"));
    }
    answer(report, FALSE_POSITIVES, c.count, "False deaths", sentences)
}

/// How often members that are cut off to the end were held dead and taken back, as behind a firewall
/// that lets nothing in. Such deaths are neither false nor stale, and no heal tells of them.
fn flapping(report: &Report) -> Answer<'_> {
    let counted_deaths =
        count(report, "false_positives.records") + count(report, "stale_deaths.records");
    let resurrections = count(report, "resurrections");
    let is_cut = count(report, "packets.cut") > 0 && samples(report, "heal").count() == 0;
    if !is_cut || resurrections <= counted_deaths {
        return Answer::default();
    }
    let times = if resurrections == 1 {
        "once".to_owned()
    } else {
        format!("{} times", number(resurrections))
    };
    Answer {
        subject: "Flapping",
        metric: "resurrections",
        tone: Tone::Bad,
        sentences: vec![format!("{times} a member that was held dead was taken back")],
        problem: Some(format!("flapping {}", number(resurrections))),
        ..Answer::default()
    }
}

/// Whom an answer about so many false deaths means, and which deaths it leaves out: members on the
/// other side of a cut cannot be told from dead ones.
fn false_positive_scope(report: &Report, false_positives: u64) -> (&'static str, &'static str) {
    const REACHABLE: &str = "running, reachable member";
    // A loss of 100 % cuts, too, and counts in no `packets.cut`.
    let was_cut = count(report, "packets.cut") > 0 || samples(report, "heal").count() > 0;
    // Of a cut by settings, or one that loses everything to the end, only untrue member lists tell,
    // and members that come back from the dead.
    let may_have_been_cut =
        samples(report, "convergence").missing() > 0 || count(report, "resurrections") > 0;
    match count(report, "stale_deaths.records") {
        _ if was_cut => (REACHABLE, "; deaths due to a cut are not counted"),
        _ if false_positives > 0 => ("running member", ""),
        1.. => (REACHABLE, "; stale deaths are not counted"),
        0 if may_have_been_cut => (REACHABLE, ""),
        0 => ("running member", ""),
    }
}

/// A sentence about false deaths whose subject or observer had been frozen, slow, down or of a
/// wrong clock: these say less about the settings.
fn impaired(report: &Report) -> Option<String> {
    let all = count(report, "false_positives.records");
    let impaired = all.saturating_sub(count(report, "false_positives.records.unimpaired"));
    (impaired > 0).then(|| {
        let (some, all) = (number(impaired), number(all));
        let what = "frozen, slow, down or of a wrong clock";
        format!("at {some} of {all} records one of the two had been {what}")
    })
}
