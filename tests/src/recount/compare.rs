//! Finds differences between a trace and an outcome.

use std::{collections::BTreeMap, fmt::Write as _};

use wavetank_sim_core::{
    expectation::Tally,
    metrics::{RING_QUORUM_LOST, metric},
    outcome::{self, Outcome},
};

use super::{Curve, Recount, Sample, State, consul, incidents::Incident};

/// Relative tolerance for floating-point summation order.
const ROUNDING: f64 = 1e-9;

/// Removes what `problems.dns` adds to the resolvers' results. Traces lack the followers' catalogs,
/// which that check reads.
fn remove_dns_check(recount: &Recount, outcome: &mut Outcome) {
    let check = outcome.counters.iter().find(|counter| counter.metric.name == "problems.dns");
    let problems = check.map_or(0, |counter| counter.count);
    for counter in outcome.counters.iter_mut().filter(|c| c.metric.name == "dns.missed") {
        counter.count -= problems;
    }
    if let Some(changes) = outcome.expectations.get_mut("dns") {
        changes.expected -= problems;
        changes.missed -= problems;
    }
    outcome.expectations.retain(|_, tally| tally.expected > 0);
    let measured = recount.samples.iter().find(|sample| sample.metric == "dns.missing_time");
    outcome.samples.retain_mut(|sample| match (sample.metric.name, measured) {
        ("dns.stale_time", _) => !sample.observer.is_empty(),
        ("dns.missing_time", _) if sample.subject.is_empty() => true,
        ("dns.missing_time", None) => false,
        // The check's period replaces the resolvers' only if it is longer.
        ("dns.missing_time", Some(measured)) => {
            if sample.value.unwrap_or(u64::MAX) > measured.value.unwrap_or(u64::MAX) {
                (sample.time, sample.value) = (measured.time, measured.value);
                sample.subject.clear();
            }
            true
        }
        _ => true,
    });
}

/// Returns a description of each metric on which a run's outcome and trace disagree.
pub fn differences(recount: &Recount, outcome: &Outcome) -> BTreeMap<&'static str, String> {
    let mut all = BTreeMap::new();
    if recount.has_catalog {
        let mut outcome = outcome.clone();
        remove_dns_check(recount, &mut outcome);
        outcome.samples.retain(|sample| consul::METRICS.contains(&sample.metric.name));
        outcome.counters.retain(|counter| consul::METRICS.contains(&counter.metric.name));
        outcome.expectations.retain(|name, _| ["dns", "dns queries", "failovers"].contains(name));
        // The trace omits most of the queries that were answered.
        if let Some(queries) = outcome.expectations.get_mut("dns queries") {
            queries.expected -= std::mem::take(&mut queries.met);
        }
        samples(recount, &outcome, &mut all);
        counters(recount, &outcome, &mut all);
        expectations(recount, &outcome, &mut all);
        return all;
    }
    let outcome = &mut outcome.clone();

    outcome.troubles.retain(|incident| incident.metric != RING_QUORUM_LOST.name);
    // These incidents must add up to their counters, which are recounted below.
    for metric in ["ring.unhealthy", "notifications.missed", "notifications.silenced"] {
        let listed = outcome.troubles.extract_if(.., |incident| incident.metric == metric);
        let listed: u64 = listed.map(|incident| incident.count).sum();
        let counter = outcome.counters.iter().find(|counter| counter.metric.name == metric);
        let count = counter.map_or(0, |counter| counter.count);
        if listed != count && outcome.unlisted.troubles == 0 {
            all.insert(metric, format!("{listed} in the incidents, {count} in the counter"));
        }
    }
    // The recount does not cover Nomad's clients.
    outcome.troubles.retain(|incident| incident.metric != "clients.down");
    if recount.exposure != outcome.exposure {
        let text =
            format!("{} in the trace, {} in the outcome", recount.exposure, outcome.exposure);
        all.insert("exposure", text);
    }
    samples(recount, outcome, &mut all);
    counters(recount, outcome, &mut all);
    expectations(recount, outcome, &mut all);
    gauges(recount, outcome, &mut all);
    curves(recount, outcome, &mut all);
    incidents(recount, outcome, &mut all);
    all
}

fn approx_eq(a: f64, b: f64) -> bool {
    (a - b).abs() <= ROUNDING * a.abs().max(b.abs()).max(ROUNDING)
}

type Differences = BTreeMap<&'static str, String>;

fn samples(recount: &Recount, outcome: &Outcome, all: &mut Differences) {
    let sample = |s: &outcome::Sample| Sample {
        metric: s.metric.name,
        time: s.time,
        subject: s.subject.clone(),
        observer: s.observer.clone(),
        event: s.occurrence.clone(),
        value: s.value,
    };
    let mut told: Vec<Sample> = outcome.samples.iter().map(sample).collect();
    told.sort();
    for (mine, theirs, whose) in
        [(&recount.samples, &told, "trace"), (&told, &recount.samples, "outcome")]
    {
        let mut theirs = theirs.clone();
        for sample in mine {
            if let Some(i) = theirs.iter().position(|other| other == sample) {
                theirs.swap_remove(i);
            } else {
                let _ = write!(
                    all.entry(sample.metric).or_default(),
                    "\n    only in the {whose}: {} {} at {:?}, event {:?}, observer {:?}",
                    sample.subject,
                    sample.value.map_or("never".to_owned(), |value| value.to_string()),
                    sample.time,
                    sample.event,
                    sample.observer
                );
            }
        }
    }
}

fn counters(recount: &Recount, outcome: &Outcome, all: &mut Differences) {
    let mut left = recount.counters.clone();
    for counter in &outcome.counters {
        let mine = left.remove(counter.metric.name);
        // A counter that the recount lacks is uncovered, unless its component is not in the run.
        let is_related =
            |name: &&str| metric(name).is_some_and(|m| m.component == counter.metric.component);
        let is_uncovered = mine.is_none() && recount.counters.keys().any(is_related);
        if mine != Some(counter.count) && !is_uncovered {
            let text = format!("{mine:?} in the trace, {} in the outcome", counter.count);
            all.insert(counter.metric.name, text);
        }
    }
    for (metric, count) in left {
        all.insert(metric, format!("{count} in the trace, not in the outcome"));
    }
}

fn expectations(recount: &Recount, outcome: &Outcome, all: &mut Differences) {
    let families = recount.expectations.keys().map(|(family, _)| family);
    for &family in families.chain(outcome.expectations.keys()) {
        let count = |state| recount.expectations.get(&(family, state)).copied().unwrap_or_default();
        let of_family = recount.expectations.iter().filter(|((of, _), _)| *of == family);
        let mine = Tally {
            expected: of_family.map(|(_, count)| count).sum(),
            met: count(State::Met),
            missed: count(State::Missed),
            pending: count(State::Pending),
            stopped: count(State::Stopped),
            partitioned: count(State::Partitioned),
            superseded: count(State::Superseded),
        };
        let theirs = outcome.expectations.get(family).copied().unwrap_or_default();
        if mine != theirs {
            let text = format!("{family}: {mine:?} in the trace, {theirs:?} in the outcome");
            all.insert("expectations", text);
        }
    }
}

fn gauges(recount: &Recount, outcome: &Outcome, all: &mut Differences) {
    let mut left = recount.gauges.clone();
    for gauge in &outcome.gauges {
        let levels = left.remove(gauge.metric.name).unwrap_or_default();
        let least = levels.iter().map(|level| level.0).fold(f64::INFINITY, f64::min);
        let most = levels.iter().map(|level| level.0).fold(f64::NEG_INFINITY, f64::max);
        let weights = levels.iter().map(|level| level.1).sum::<f64>();
        let weighted = levels.iter().map(|(level, weight)| level * weight).sum::<f64>();
        let sum = weighted / weights * levels.len() as f64;
        let same = levels.len() as u64 == gauge.count
            && (levels.is_empty()
                || approx_eq(sum, gauge.sum)
                    && approx_eq(least, gauge.min)
                    && approx_eq(most, gauge.max));
        if !same {
            let text = format!(
                "{} levels, sum {sum}, {least} to {most} in the trace; {} levels, sum {}, {} to {} in the outcome",
                levels.len(),
                gauge.count,
                gauge.sum,
                gauge.min,
                gauge.max
            );
            all.insert(gauge.metric.name, text);
        }
    }
    for (metric, levels) in left.into_iter().filter(|(_, levels)| !levels.is_empty()) {
        all.insert(metric, format!("{} levels in the trace, none in the outcome", levels.len()));
    }
}

/// Converts a curve to a step function.
fn steps(points: &[(u64, f64)]) -> Vec<(u64, f64)> {
    let mut steps: Vec<(u64, f64)> = Vec::new();
    for &(time, value) in points {
        steps.retain(|step| step.0 != time);
        if steps.last().is_none_or(|last| last.1 != value) {
            steps.push((time, value));
        }
    }
    steps
}

fn curves(recount: &Recount, outcome: &Outcome, all: &mut Differences) {
    let mut left: Vec<&Curve> = recount.curves.iter().collect();
    // The first sample of the member lists ends the first bin.
    let records = outcome.curves.iter().find(|curve| curve.curve == "alive");
    let bin = records.and_then(|curve| curve.points.first()).map_or(0, |point| point.0);
    for theirs in &outcome.curves {
        let name = theirs.curve;
        if recount.series.contains_key(name) || name.starts_with("bandwidth.") {
            if let Some(how) = time_series(recount, theirs, bin) {
                all.insert(name, how);
            }
            continue;
        }
        let points = steps(&theirs.points);
        let fits = |mine: &&Curve| {
            let same = |((t, a), (u, b)): (&(u64, f64), &(u64, f64))| t == u && approx_eq(*a, *b);
            let steps = steps(&mine.points);
            (mine.name, mine.members) == (name, theirs.members)
                && (&mine.event, &mine.subject) == (&theirs.occurrence, &theirs.subject)
                && mine.began == theirs.at
                && steps.len() == points.len()
                && steps.iter().zip(&points).all(same)
        };
        if let Some(i) = left.iter().position(fits) {
            left.swap_remove(i);
        } else {
            let (event, of) = (&theirs.occurrence, theirs.members);
            let text = format!("\n    curve only in the outcome: {event} of {of}: {points:?}");
            all.entry(name).or_default().push_str(&text);
        }
    }
    for Curve { name, event, members: of, points, .. } in left {
        let text = format!("\n    curve only in the trace: {event} of {of}: {:?}", steps(points));
        all.entry(name).or_default().push_str(&text);
    }
}

/// Returns the difference between a cluster-wide curve and the trace, if any. A point covers the
/// interval from the previous point up to but excluding its own time. For rates, it covers the
/// following bin.
fn time_series(recount: &Recount, curve: &outcome::Curve, bin: u64) -> Option<String> {
    let name = curve.curve;
    let levels = recount.series.get(name).map_or(&[][..], Vec::as_slice);
    let loads = recount.loads.get(name).map_or(&[][..], Vec::as_slice);
    let mut from = 0;
    let shift = if name.starts_with("bandwidth.") { bin } else { 0 };
    for &(time, theirs) in &curve.points {
        let until = time + shift;
        let at = |time| {
            let before = levels.partition_point(|step| step.0 < time);
            before.checked_sub(1).map_or(0.0, |last| levels[last].1)
        };
        let within = |time: &u64| (from..until).contains(time);
        let mine = if name.starts_with("bandwidth.") {
            let bytes = loads.iter().filter(|load| within(&load.0)).map(|load| load.1).sum::<u64>();
            bytes as f64 * 1e9 / (until - from) as f64
        } else if ["suspect", "dead", "queue.depth.max", "health.score.max"].contains(&name) {
            let risen = levels.iter().filter(|step| within(&step.0)).map(|step| step.1);
            risen.fold(at(from), f64::max)
        } else {
            at(until)
        };
        if !approx_eq(mine, theirs) {
            return Some(format!(
                "the curve at {until} is {mine} in the trace, {theirs} in the outcome"
            ));
        }
        from = until;
    }
    None
}

fn incidents(recount: &Recount, outcome: &Outcome, all: &mut Differences) {
    let incident = |trouble: &outcome::Incident| Incident {
        metric: metric(&trouble.metric).map_or("", |metric| metric.name),
        event: trouble.occurrence.clone(),
        subject: trouble.subject.clone(),
        from: trouble.from,
        until: trouble.until,
        held: trouble.held,
        observers: trouble.observers.iter().cloned().collect(),
    };
    let mut left = recount.incidents.ended.clone();
    for theirs in outcome.troubles.iter().map(incident) {
        if let Some(i) = left.iter().position(|mine| *mine == theirs) {
            left.swap_remove(i);
        } else {
            let text = format!("\n    incident only in the outcome: {theirs:?}");
            all.entry(theirs.metric).or_default().push_str(&text);
        }
    }
    for mine in left {
        let text = format!("\n    incident only in the trace: {mine:?}");
        all.entry(mine.metric).or_default().push_str(&text);
    }
}
