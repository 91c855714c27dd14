//! Explains wrong DNS answers, and queries that fail or hang.

use wavetank_applications::consul::{Check, Health, ServiceState};
use wavetank_protocol::{Nanos, serf::Status};
use wavetank_sim_core::{Slot, watch::AgentState};

use super::{
    CHECK_INTERVAL, CHECK_TIMEOUT, DNS_TTL, FAILED_PUSH, GOSSIP_DETECTION, NO_CHECK, STALE_SERVER,
    declared_dead, is_about, longest, prevailing,
    requests::{Need, Requests},
    servers::{Servers, is_total},
    split,
};
use crate::{
    explain::{
        Problem, Step,
        evidence::{Blame, script_step, time},
        seen::Seen,
    },
    trace::{
        AgentChanged, Body, CatalogChange, CheckChanged, DnsAnswer, DnsFailed, DnsSlow,
        DnsUnanswered, FullSync, Instance, LineType, Listing, Reconciled, SawMember, Script,
        ServiceChanged, ServiceRemoved, Started, SyncFailed, SyncScope, SyncStarted,
    },
};

/// Returns the queries of a resolver.
fn queries<'s>(all: &'s Servers<'s>, resolver: Slot) -> Requests<'s> {
    let applications = &all.settings.applications;
    let need = if applications.definitions.allow_stale { Need::AnyServer } else { Need::Leader };
    Requests::new(all, resolver, need, applications.resolvers.is_none())
}

/// Blames the settings of a service's check for taking `length` to notice a `service state` line.
pub(super) fn slow_check(
    all: &Servers<'_>,
    state: Seen<'_, ServiceChanged>,
    length: Nanos,
) -> Option<Blame> {
    let name = &*state.service;
    let service = all.settings.applications.definitions.services.iter().find(|s| s.name == name)?;
    let hangs = state.status == ServiceState::Hung;
    let (cause, sentence) = match service.check {
        Check::None => (NO_CHECK, format!("`{name}` has no `check`, so its agent never noticed")),
        Check::Ttl { ttl, .. } => (
            CHECK_INTERVAL,
            format!("The check of `{name}` waits for reports, with a `ttl` of {}", time(ttl)),
        ),
        Check::Interval { timeout, failures, .. }
            if hangs && 2 * timeout * u64::from(failures.max(1)) >= length =>
        {
            (
                CHECK_TIMEOUT,
                format!(
                    "The check waited for the hung `{name}` for its `timeout` of {}",
                    time(timeout)
                ),
            )
        }
        Check::Interval { interval, failures, .. }
            if failures > 1 && state.status != ServiceState::Up =>
        {
            (
                CHECK_INTERVAL,
                format!(
                    "With `failures_before_critical: {failures}`, the check of `{name}` had to fail {failures} times, once per `interval` of {}",
                    time(interval)
                ),
            )
        }
        Check::Interval { interval, .. } => (
            CHECK_INTERVAL,
            format!("The check of `{name}` runs once per `interval` of {}", time(interval)),
        ),
    };
    Some(Blame::new(cause, sentence).with(state_step(state)))
}

fn state_step(state: Seen<'_, ServiceChanged>) -> Step {
    state.step(format!("The state of `{}` becomes {}", state.service, state.status.name()))
}

/// Blames gossip for the time until it detected a fault of a node.
pub(super) fn slow_gossip(all: &Servers<'_>, slot: Slot, at: Nanos) -> Blame {
    let (run, leader) = (all.run, all.leader(all.home(slot), at));
    let config = run.config(slot, at);
    let sentence = format!(
        "Gossip needs probes (`probe_interval: {}`) and a timeout (`suspicion_mult: {}`) to notice",
        time(config.probe_interval),
        config.suspicion_mult
    );
    let fault = all.down(slot, at).or_else(|| run.path_fault(slot, leader?, at));
    Blame::after(fault, GOSSIP_DETECTION, sentence)
}

/// Explains why the catalog lagged behind an agent's check.
pub(super) fn slow_sync(all: &Servers<'_>, slot: Slot, from: Nanos, until: Nanos) -> Option<Blame> {
    let (run, pushes) = (all.run, Requests::new(all, slot, Need::Commit, false));
    let attempt = |period: std::ops::RangeInclusive<Nanos>| {
        let lines = [SyncStarted::TAG, FullSync::TAG]
            .map(|tag| run.tagged(tag, Some(slot), period.clone()).next_back());
        lines.into_iter().flatten().map(|line| line.time).max()
    };
    prevailing(from, until, |at| {
        let failed = run.at::<SyncFailed>(slot, 0..=at).next_back();
        let failed = failed.filter(|line| attempt(line.time + 1..=at.max(line.time + 1)).is_none());
        let failed = failed.filter(|line| line.time >= from || line.scope == SyncScope::Full);
        let Some(failed) = failed else { return pushes.obstacle(at) };
        if let Some(blame) = all.leaderless(all.home(slot), at) {
            return Some(blame);
        }
        let sentence =
            format!("A sync of {} failed, and it waited for its next full sync", failed.node());
        let began = attempt(0..=failed.time).unwrap_or(failed.time);
        let blame = match pushes.during(began, failed.time) {
            Some(fault) => {
                Blame { sentence: fault.sentence.split(". ").next()?.to_owned(), ..fault }
                    .leads_to(FAILED_PUSH, sentence)
            }
            None => Blame::new(FAILED_PUSH, sentence),
        };
        let retry =
            run.at::<FullSync>(slot, at..=until).next().map(|l| l.step("Starts a full sync"));
        Some(blame.with(failed.step(format!("Sync fails: {}", failed.error.text()))).and(retry))
    })
}

/// Explains why a resolver took a period to see that an instance had failed, or else recovered.
fn lag(
    all: &Servers<'_>,
    (name, slot): (&str, Slot),
    resolver: Slot,
    problem: &Problem,
    has_failed: bool,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (run, definitions) = (all.run, &all.settings.applications.definitions);
    let (from, until) = (problem.from_ns, problem.until_ns.unwrap_or(run.end));
    let service = definitions.services.iter().find(|service| service.name == name)?;
    let node = run.name(slot, from);
    let latest = |what, period| {
        let is_own = |l: &Instance| l.what == what && l.service == name;
        run.lines::<Instance>(period).rfind(|l| is_own(l) && is_about(run, &l.about, slot))
    };
    let (what, verb) =
        if has_failed { (Listing::Unlisted, "Removes") } else { (Listing::Listed, "Adds") };
    let applied = latest(what, from..=until);
    let applied_at = applied.map_or(until, |line| line.time);
    // Each way to notice the change has its step, and is `true` if it is gossip.
    let changed = run
        .at::<CheckChanged>(slot, from..=applied_at)
        .find(|line| line.service == name && (line.status == Health::Passing) != has_failed)
        .map(|line| line.step(format!("The check of `{name}` becomes {}", line.status.name())));
    let removed = run
        .at::<ServiceRemoved>(slot, from..=applied_at)
        .find(|line| line.service == name && has_failed)
        .map(|line| line.step(format!("Deregisters `{name}`")));
    let check = changed.or(removed).map(|step| (step, false));
    let gossip = run
        .lines::<SawMember>(from..=applied_at)
        .find(|l| is_about(run, &l.about, slot) && (l.status == Status::Alive) != has_failed)
        .map(|line| (line.step(format!("Sees {node} as {}", line.status.name())), true));
    // Either one removes an instance, but it needs both to return.
    let both = [check, gossip].into_iter().flatten();
    let key = |(step, _): &(Step, bool)| step.time_ns;
    let (noticed, is_gossip) =
        if has_failed { both.min_by_key(key) } else { both.max_by_key(key) }.unzip();
    let noticed_at = noticed.as_ref().map_or(applied_at, |step| step.time_ns);
    let state = run.at::<ServiceChanged>(slot, 0..=noticed_at).rfind(|l| l.service == name);
    steps.extend(state.filter(|line| line.time >= from).map(state_step));
    steps.extend(noticed);
    let place = if has_failed { "from" } else { "to" };
    steps.extend(applied.map(|line| line.step(format!("{verb} `{name}` on {node} {place} DNS"))));
    let answer = run.at::<DnsAnswer>(resolver, until..=until).find(|l| l.service == name);
    steps.extend(answer.map(|line| line.step("Gets the correct answer")));

    // If the catalog was already right, only the resolver lagged.
    let [unlisted, listed] =
        [Listing::Unlisted, Listing::Listed].map(|what| Some(latest(what, 0..=from)?.time));
    let was_right = applied.is_none() && (unlisted > listed) == has_failed;
    let (noticed_at, applied_at) = if was_right { (from, from) } else { (noticed_at, applied_at) };
    let ttl = service.dns_ttl.max(definitions.query_interval);
    let cached = (until - applied_at).min(ttl);
    match longest([noticed_at - from, applied_at - noticed_at, until - applied_at - cached, cached])
    {
        0 if is_gossip == Some(false)
            || is_gossip.is_none() && state.is_some_and(|l| l.time >= from) =>
        {
            let started = run.at::<Started>(slot, from..=noticed_at).next();
            steps.extend(started.map(|line| line.step("Starts with a critical check")));
            match state {
                Some(state) => slow_check(all, state, noticed_at - from),
                None => {
                    Some(Blame::new(CHECK_INTERVAL, format!("`{name}` waited for its first check")))
                }
            }
        }
        0 if has_failed && is_gossip.is_none() && all.down(slot, from).is_none() => Some(
            all.path(resolver, slot, from)?.so(format!("Gossip did not mark {node} as failed")),
        ),
        0 if has_failed => Some(slow_gossip(all, slot, from)),
        0 => {
            steps.extend(run.lines::<Script>(from..=from).take(1).map(script_step));
            Some(Blame::new(
                GOSSIP_DETECTION,
                format!("The servers had yet to learn that {node} was back"),
            ))
        }
        1 if is_gossip == Some(true) => {
            let leader = |at| {
                Requests::new(all, all.leader(all.home(slot), at)?, Need::Commit, false)
                    .obstacle(at)
            };
            prevailing(noticed_at, applied_at, |at| {
                all.leaderless(all.home(slot), at).or_else(|| leader(at))
            })
        }
        1 => slow_sync(all, slot, noticed_at, applied_at),
        2 => {
            let queries = queries(all, resolver);
            let outdated = |server, at| {
                let leader = all.leader(all.home(resolver), at)?;
                let fault = all
                    .path(leader, server, at)
                    .filter(is_total)
                    .or_else(|| all.disk(server, at, 0))?;
                let sentence =
                    format!("{} answered queries from its outdated catalog", run.name(server, at));
                Some(fault.leads_to(STALE_SERVER, sentence))
            };
            // Without a resolver's measurement, any server may have given the answer.
            let others = || all.of(all.home(resolver)).filter(|_| problem.observers.is_empty());
            let replica =
                |at| queries.server(at).into_iter().chain(others()).find_map(|s| outdated(s, at));
            prevailing(applied_at, until, |at| queries.obstacle(at).or_else(|| replica(at)))
        }
        _ => Some(Blame::new(DNS_TTL, format!("The resolver keeps each answer for {}", time(ttl)))),
    }
}

/// Explains why a resolver's answer kept a failed instance.
pub(super) fn stale(all: &Servers<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let instance @ (_, slot) = split(all.run, &problem.subject)?;
    // A period that no resolver measured is explained as the leader's own agent would see it.
    let resolver = match problem.observers.first() {
        Some(observer) => all.run.slot(observer)?,
        None => all.leader(all.home(slot), problem.from_ns).unwrap_or(slot),
    };
    lag(all, instance, resolver, problem, true, steps)
}

/// Explains why a resolver's answer lacked a healthy instance.
pub(super) fn missing(
    all: &Servers<'_>,
    problem: &Problem,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (run, applications) = (all.run, &all.settings.applications);
    let (from, until) = (problem.from_ns, problem.until_ns.unwrap_or(run.end));
    let last = until.saturating_sub(1).max(from);
    // The problem does not name its instance, so find one that was healthy and absent throughout.
    let mut answers: Vec<_> = run.lines::<DnsAnswer>(0..=last).rev().collect();
    answers.sort_by_key(|line| (line.slot, &line.fields.service));
    answers.dedup_by_key(|line| (line.slot, &line.fields.service));
    let absent = answers.into_iter().filter_map(|answer| {
        let (name, resolver, listed) = (&*answer.service, answer.slot, all.listed(&answer.listed));
        let id = applications.definitions.services.iter().position(|s| s.name == name)?;
        let is_missing = |slot: &Slot| {
            let state = run.at::<ServiceChanged>(*slot, 0..=last).rfind(|l| l.service == name);
            let agent = run.at::<AgentChanged>(*slot, 0..=last).next_back();

            !listed.contains(slot)
                && all.home(*slot) == all.home(resolver)
                && state.is_none_or(|l| l.time <= from && l.status == ServiceState::Up)
                && agent.is_some_and(|l| l.time <= from && l.status == AgentState::Up)
                && all.path(resolver, *slot, last).is_none_or(|fault| !is_total(&fault))
        };
        Some((answer, applications.instances[id].iter().find(is_missing)?))
    });
    let ends = |answer: &Seen<'_, DnsAnswer>| {
        run.at::<DnsAnswer>(answer.slot, until..=until).next().is_some()
    };
    let (answer, slot) = absent.max_by_key(|(answer, _)| (ends(answer), answer.time == from))?;
    let (name, node) = (&*answer.service, run.name(slot, from));
    // If an answer began the period, the instance was removed although nothing had happened to it.
    let failed = run.lines::<Reconciled>(0..=from).rfind(|line| is_about(run, &line.about, slot));
    if let Some(failed) =
        failed.filter(|l| answer.time >= from && l.change != CatalogChange::Joined)
        && let Some(blame) = declared_dead(run, &node, failed.slot, failed.time)
    {
        steps.push(failed.step(format!("Marks the `serfHealth` of {node} as critical")));
        steps.push(answer.step(format!("Gets an answer without {node}")));
        return Some(
            blame.so(format!("Gossip marked {node} as failed, so DNS omitted its `{name}`")),
        );
    }
    let blame = lag(all, (name, slot), answer.slot, problem, false, steps)?;
    Some(blame.so(format!("DNS omitted `{name}` on {node} until then")))
}

/// Explains a query that failed or hung.
pub(super) fn query(all: &Servers<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (run, from) = (all.run, problem.from_ns);
    let resolver = split(run, &problem.subject).map(|subject| subject.1);
    let ends = [DnsFailed::TAG, DnsSlow::TAG, DnsUnanswered::TAG].into_iter();
    let ends = ends.flat_map(|tag| run.tagged(tag, resolver, from..=run.end));
    let ends = ends.filter_map(|line| match line.fields {
        Body::DnsFailed(l) if l.sent_ns == from => Some((line, "fails: ", l.error.text())),
        Body::DnsSlow(l) if l.sent_ns == from => Some((line, "succeeds", "")),
        Body::DnsUnanswered(l) if l.sent_ns == from => Some((line, "is still unanswered", "")),
        _ => None,
    });
    let (end, result, error) = ends.max_by_key(|end| end.0.time)?;
    steps.push(end.step(format!("After {}, the query {result}{error}", time(end.time - from))));
    queries(all, end.slot).during(from, end.time)
}
