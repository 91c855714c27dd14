//! Explains locks with two holders, locks that a healthy holder lost, and slow failovers.

use wavetank_applications::consul::{EndReason, Health, Lock, Loss};
use wavetank_protocol::Nanos;
use wavetank_sim_core::{Slot, plan::Action};

use super::{
    LOCK_DELAY, LOCK_RETRY, SESSION_TTL, UNAWARE_HOLDER, declared_dead, dns, is_about, longest,
    prevailing,
    requests::{Need, Requests},
    servers::Servers,
    split,
};
use crate::{
    explain::{
        Problem, Step,
        evidence::{Blame, FROZEN, script_step, time},
        seen::Seen,
    },
    trace::{
        CheckChanged, LockAcquired, LockDelayed, LockFreed, LockLost, LockWanted, ServiceChanged,
        SessionExpired, Word,
    },
};

fn definition<'a>(all: &Servers<'a>, name: &str) -> Option<&'a Lock> {
    all.settings.applications.definitions.locks.iter().find(|lock| lock.name == name)
}

/// Returns the expiry of a session, if that is what freed its lock.
fn expiry<'a>(all: &Servers<'a>, freed: Seen<'a, LockFreed>) -> Option<Seen<'a, SessionExpired>> {
    let (run, LockFreed { about, lock, reason, .. }) = (all.run, freed.fields);
    let acquired =
        run.at::<LockAcquired>(run.slot(about)?, 0..=freed.time).rfind(|l| l.lock == *lock)?;
    let mut expiries = run.about::<SessionExpired>(about, acquired.time..=freed.time);
    expiries.rfind(|line| line.lock == *lock).filter(|_| *reason == EndReason::Destroyed)
}

fn freed_step(all: &Servers<'_>, freed: Seen<'_, LockFreed>) -> Step {
    let reason = expiry(all, freed).map_or(freed.reason.name(), |_| "session expired");
    freed.step(format!("Takes the lock from {}: {reason}", freed.about))
}

fn lost_step(lost: Seen<'_, LockLost>) -> Step {
    lost.step(format!("Gives up the lock: {}", lost.reason.word()))
}

/// Explains why a lock had two holders.
pub(super) fn overlap(
    all: &Servers<'_>,
    problem: &Problem,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (run, lock, from) = (all.run, definition(all, &problem.subject)?, problem.from_ns);

    let acquired = run.lines::<LockAcquired>(from..=from).find(|l| l.lock == lock.name)?;
    let home = all.home(acquired.slot);
    let freed = run
        .lines::<LockFreed>(0..=from)
        .filter(|l| l.lock == lock.name)
        .rfind(|line| line.about != acquired.node() && all.home(line.slot) == home)?;
    let (name, holder) = (&freed.about, run.slot(&freed.about)?);
    steps.extend([freed_step(all, freed), acquired.step("Acquires the lock")]);
    steps.extend(
        run.at::<LockLost>(holder, from..=run.end).find(|l| l.lock == lock.name).map(lost_step),
    );
    let sentence = format!(
        "{name} did not learn of its loss within the `lock_delay` of {}",
        time(lock.lock_delay)
    );
    Some(match Requests::new(all, holder, Need::Leader, false).during(freed.time, from) {
        Some(fault) if fault.cause == FROZEN && all.down(holder, from).is_some() => {
            fault.leads_to(UNAWARE_HOLDER, sentence).so(
                "Only the agent was paused. If the application freezes too, none of its timers can help",
            )
        }
        Some(fault) => fault.leads_to(UNAWARE_HOLDER, sentence),
        None if !lock.watches => Blame::new(UNAWARE_HOLDER, sentence).so(format!(
            "The holder checks only once per `renew_interval` of {}",
            time(lock.renew_interval)
        )),
        None => Blame::new(UNAWARE_HOLDER, sentence),
    })
}

/// Explains why a healthy holder lost its lock.
pub(super) fn lost(all: &Servers<'_>, problem: &Problem, steps: &mut Vec<Step>) -> Option<Blame> {
    let (run, at) = (all.run, problem.from_ns);
    let (name, holder) = split(run, &problem.subject)?;
    let (lock, node) = (definition(all, name)?, run.name(holder, at));

    let requests = Requests::new(all, holder, Need::Leader, false);
    let freed = run
        .lines::<LockFreed>(at..=at)
        .find(|l| l.lock == lock.name && is_about(run, &l.about, holder));
    let Some(freed) = freed else {
        let lost = run.at::<LockLost>(holder, at..=at).find(|l| l.lock == lock.name)?;
        steps.push(lost_step(lost));
        let attempt = all.settings.config.rpc_hold_timeout + lock.monitor_retry_time;
        let (patience, setting) = match lock.renew_timeout {
            Some(timeout) if lost.reason == Loss::RenewTimeout => {
                (timeout, format!("its `renew_timeout` of {}", time(timeout)))
            }
            _ => (
                attempt * u64::from(lock.monitor_retries + 1),
                format!("`monitor_retries: {}`", lock.monitor_retries),
            ),
        };
        let fault = requests.during(at.saturating_sub(patience), at);
        let fault = fault.or_else(|| requests.obstacle(at))?;
        return Some(fault.so(format!("{node} gave up after {setting}")));
    };
    steps.push(freed_step(all, freed));
    if let Some(expired) = expiry(all, freed) {
        let fault = requests.during(expired.time.saturating_sub(2 * lock.ttl), expired.time)?;
        return Some(fault.so(format!("{node} could not renew its session")));
    }
    if freed.reason == EndReason::CheckFailed {
        let check =
            run.at::<CheckChanged>(holder, 0..=at).rfind(|l| l.status == Health::Critical)?;
        steps.push(check.step(format!("The check of `{}` becomes critical", check.service)));
        let state = run.at::<ServiceChanged>(holder, 0..=check.time).next_back();
        let fault = dns::slow_sync(all, holder, check.time, at);
        return fault.or_else(|| dns::slow_check(all, state?, 0));
    }
    let blame = declared_dead(run, &node, freed.slot, at)?;
    Some(blame.so(format!("Gossip marked {node} as failed, which ended its session")))
}

/// Explains why the end of a failed holder's session took a period.
fn slow_release(
    all: &Servers<'_>,
    lock: &Lock,
    holder: Slot,
    freed: Option<Seen<'_, LockFreed>>,
    (from, until): (Nanos, Nanos),
) -> Option<Blame> {
    let run = all.run;
    let usual = match freed.filter(|line| expiry(all, *line).is_none()).map(|l| l.reason) {
        Some(EndReason::NodeFailed | EndReason::NodeLeft) => {
            Some(dns::slow_gossip(all, holder, from))
        }
        Some(EndReason::CheckFailed) => run
            .at::<ServiceChanged>(holder, 0..=from)
            .next_back()
            .and_then(|state| dns::slow_check(all, state, until - from)),
        Some(_) => Requests::new(all, holder, Need::Commit, false).during(from, until),
        None if lock.ttl == 0 => {
            Some(Blame::new(SESSION_TTL, "The session has no `ttl`, so it never expires"))
        }
        None => Some(Blame::new(
            SESSION_TTL,
            format!(
                "A session ends only after twice its `ttl` of {}, and a new leader restarts this timer",
                time(lock.ttl)
            ),
        )),
    };
    let commit = |at| {
        Requests::new(all, all.leader(all.home(holder), at)?, Need::Commit, false).obstacle(at)
    };
    prevailing(from, until, |at| {
        all.leaderless(all.home(holder), at)
            .or_else(|| commit(at).filter(super::servers::is_total))
            .or_else(|| usual.clone())
    })
}

/// Explains why a lock had no working holder for a period.
pub(super) fn failover(
    all: &Servers<'_>,
    problem: &Problem,
    steps: &mut Vec<Step>,
) -> Option<Blame> {
    let (run, from) = (all.run, problem.from_ns);
    let (until, (name, holder)) =
        (problem.until_ns.unwrap_or(run.end), split(run, &problem.subject)?);
    let lock = definition(all, name)?;
    let script = run.script_on(holder, from, |action| !matches!(action, Action::Clock { .. }));
    steps.extend(script.filter(|line| line.time == from).map(script_step));
    steps.extend(
        run.at::<LockLost>(holder, from..=from).find(|l| l.lock == lock.name).map(lost_step),
    );
    let freed = run
        .lines::<LockFreed>(from..=until)
        .find(|l| l.lock == lock.name && is_about(run, &l.about, holder));
    steps.extend(freed.map(|line| freed_step(all, line)));
    let refused = run.lines::<LockDelayed>(from..=until).find(|l| l.lock == lock.name);
    steps.extend(refused.map(|l| l.step(format!("Refuses {} during the lock-delay", l.about))));
    let acquired = run.lines::<LockAcquired>(until..=until).find(|l| l.lock == lock.name);
    steps.extend(acquired.map(|line| line.step("Acquires the lock")));
    if freed.is_none() && acquired.is_none() && problem.until_ns.is_some() {
        // The same holder worked again.
        return Requests::new(all, holder, Need::Leader, false).during(from, until);
    }
    let freed_at = freed.map_or(until, |line| line.time);
    let has_delay = freed.is_some_and(|line| line.reason != EndReason::Released);
    let open_at = (freed_at + if has_delay { lock.lock_delay } else { 0 }).min(until);
    match longest([freed_at - from, open_at - freed_at, until - open_at]) {
        0 => slow_release(all, lock, holder, freed, (from, freed_at)),
        1 => Some(Blame::new(
            LOCK_DELAY,
            format!(
                "No contender may acquire the lock for its `lock_delay` of {}",
                time(lock.lock_delay)
            ),
        )),
        _ => {
            let rival = run
                .lines::<LockWanted>(0..=until)
                .rfind(|l| l.lock == lock.name && l.slot != holder);
            let contender = acquired.map(|line| line.slot).or(rival.map(|line| line.slot))?;
            let requests = Requests::new(all, contender, Need::Commit, false);
            let (retry, restart) = (time(lock.retry_interval), time(lock.restart_delay));
            let sentence = format!(
                "Contenders wait {retry} after a refusal (`retry_interval`), and {restart} after an error (`restart_delay`)"
            );
            let is_usual = until - open_at <= lock.retry_interval + lock.restart_delay;
            let usual = is_usual.then(|| Blame::new(LOCK_RETRY, sentence));
            prevailing(open_at, until, |at| requests.obstacle(at).or_else(|| usual.clone()))
        }
    }
}
