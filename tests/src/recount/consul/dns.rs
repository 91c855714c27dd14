//! Compares each resolver's latest answers with the true state of every instance.

use std::collections::{BTreeMap, BTreeSet};

use super::{SECOND, SLACK, Truth, run_sample, sample, time, words};
use crate::recount::{Line, Recount, Sample, State};

/// How often an agent looks for services to deregister.
const REAP_INTERVAL: u64 = 30 * SECOND;

/// An instance, by service and process name.
type Key = (String, String);

#[derive(Debug, Default)]
struct Instance {
    slot: String,
    failed_at: Option<u64>,
    /// Whether it has been healthy since the catalog last removed it.
    is_registered: bool,
    removal_due: Option<u64>,
}

/// A period in which a resolver is wrong about an instance.
#[derive(Debug)]
struct Wrong {
    since: u64,
    is_stale: bool,
    needs_gossip: bool,
    /// Whether the resolver's first answer was already wrong.
    is_partial: bool,
    due: u64,
}

/// One resolver's history with one instance.
#[derive(Debug, Default)]
struct Observation {
    wrong: Option<Wrong>,
    /// When the instance recovered, and when it last returned to the answer.
    recovery: Option<(u64, u64)>,
}

/// The state of the DNS metrics.
#[derive(Debug, Default)]
pub struct Dns {
    instances: BTreeMap<Key, Instance>,
    /// The latest answer, by resolver and service.
    answers: BTreeMap<(String, String), BTreeSet<String>>,
    observations: BTreeMap<(String, Key), Observation>,
    /// The resolvers whose answers do not count, with the reason and since when.
    absences: BTreeMap<String, (State, u64)>,
    /// The length and start of the longest missing period, once there is any answer.
    longest_missing: Option<(u64, u64)>,
}

impl Instance {
    /// Ends the wait for the catalog to remove the instance, whether or not it was removed.
    fn end_wait(&mut self, service: &str, now: u64, is_removed: bool, recount: &mut Recount) {
        let Some(since) = self.failed_at.filter(|_| self.is_registered) else { return };
        if is_removed || self.removal_due.is_some_and(|due| now > due) {
            let value = is_removed.then_some(now - since);
            recount.samples.push(sample("catalog.removal_time", service, &self.slot, since, value));
        }
        self.is_registered = false;
    }
}

impl Dns {
    /// Handles a change of a node's true state.
    pub fn update(&mut self, truth: &Truth, slot: &str, recount: &mut Recount) {
        let (agent, now) = (&truth.agents[slot], truth.now);
        let is_up = agent.status == "up";
        if !is_up || agent.is_isolated {
            let state = if is_up { State::Partitioned } else { State::Stopped };
            self.absences.entry(slot.to_owned()).or_insert((state, now));
            if agent.is_probe && agent.status == "down" {
                self.stop(truth, slot, recount);
            }
        } else if let Some(absence @ (_, since)) = self.absences.remove(slot) {
            for (name, service) in &truth.services {
                if now - since > time(service, "dns_ttl_ns").max(truth.query_interval) {
                    self.forget(truth, (slot, name), absence, recount);
                }
            }
        }
        for (name, status) in &agent.services {
            let key = (name.clone(), agent.name.clone());
            if is_up {
                slot.clone_into(&mut self.instances.entry(key.clone()).or_default().slot);
            }
            let Some(instance) = self.instances.get_mut(&key) else { continue };
            let (host, service) = (&truth.agents[&instance.slot], &truth.services[name]);
            let status = if instance.slot == slot { status } else { &host.services[name] };
            let runs = host.status == "up" && host.name == key.1;
            if runs && (status == "up" || status == "warning" && !truth.only_passing) {
                instance.end_wait(name, now, false, recount);
                (instance.failed_at, instance.removal_due) = (None, None);
                instance.is_registered = true;
                continue;
            }
            instance.failed_at = instance.failed_at.or(Some(now));
            let delay = match (status.as_str(), time(service, "deregister_after_ns")) {
                ("deregistered", _) => 0,
                ("warning" | "maintenance", _) if host.status == "up" => continue,
                (_, 0) => continue,
                (_, after) => after + REAP_INTERVAL + time(service, "check_ns"),
            };
            let due = now + delay + SLACK;
            instance.removal_due = Some(instance.removal_due.unwrap_or(due).min(due));
        }
        self.compare_all(truth, false, recount);
    }

    /// Handles an event of a resolver or of the catalog.
    pub fn line(&mut self, truth: &Truth, line: &Line, recount: &mut Recount) {
        let service = line.text("service").to_owned();
        let hangs = || line.time - line.number("sent_ns") > SECOND;
        match line.what() {
            "dns answer" => {
                let of = (line.slot().to_owned(), service);
                let is_first = self.answers.insert(of.clone(), words(line, "listed")).is_none();
                self.longest_missing = self.longest_missing.max(Some((0, 0)));
                self.compare_all(truth, true, recount);
                for ((resolver, key), seen) in self.observations.iter_mut().filter(|_| is_first) {
                    let wrong =
                        seen.wrong.as_mut().filter(|_| (resolver, &key.0) == (&of.0, &of.1));
                    if let Some(wrong) = wrong {
                        wrong.is_partial = true;
                    }
                }
            }
            "applications stopped" => self.stop(truth, line.slot(), recount),
            "dns slow" | "dns failed" | "dns unanswered" => {
                recount.count("dns.hanging", hangs().into());
                let subject = format!("{service} on {}", line.slot());
                let mut known = recount.incidents.ended.iter();
                if line.what() == "dns failed"
                    && !known.any(|old| old.metric == "dns.failed" && old.subject == subject)
                {
                    let period = (line.number("sent_ns"), Some(line.time));
                    recount.incidents.add("dns.failed", subject, period, 0);
                }
                let state = match (line.what(), line.text("reason")) {
                    ("dns slow", _) => return,
                    ("dns failed", _) => State::Missed,
                    _ if hangs() => State::Missed,
                    (_, "stopped") => State::Stopped,
                    (_, "partitioned") => State::Partitioned,
                    _ => State::Pending,
                };
                recount.count("dns.failed", (state == State::Missed).into());
                recount.expectation("dns queries", state);
            }
            "instance deregistered" => {
                let key = (service, line.text("about").to_owned());
                if let Some(instance) = self.instances.get_mut(&key) {
                    instance.end_wait(&key.0, line.time, true, recount);
                }
            }
            _ => {}
        }
    }

    /// Compares all answers with all instances. `is_answer` is set if a new answer triggered the
    /// call.
    fn compare_all(&mut self, truth: &Truth, is_answer: bool, recount: &mut Recount) {
        let now = truth.now;
        for ((resolver, name), answer) in &self.answers {
            if self.absences.contains_key(resolver) {
                continue;
            }
            let (own, service) = (&truth.agents[resolver], &truth.services[name]);
            for (key, instance) in self.instances.iter().filter(|(key, _)| key.0 == *name) {
                let host = &truth.agents[&instance.slot];
                let is_near =
                    own.datacenter == host.datacenter && !own.unreachable.contains(&instance.slot);
                let is_usable = is_near && instance.failed_at.is_none();
                let is_stale = answer.contains(&key.1);
                let needs_gossip =
                    !is_stale || !is_near || host.status != "up" || host.name != key.1;
                let due = now
                    + time(service, "check_ns")
                    + time(service, "dns_ttl_ns").max(truth.query_interval)
                    + if needs_gossip { truth.detection } else { 0 }
                    + SLACK;
                let seen = self.observations.entry((resolver.clone(), key.clone())).or_default();
                let who = Who { truth, now, resolver, service: name, slot: &instance.slot };
                match &mut seen.wrong {
                    _ if is_stale == is_usable => {
                        let state = if is_answer { State::Met } else { State::Superseded };
                        let missing = seen.end_wrong(&who, state, recount);
                        self.longest_missing = self.longest_missing.max(missing);
                    }
                    Some(wrong) if needs_gossip && !wrong.needs_gossip && now <= wrong.due => {
                        (wrong.needs_gossip, wrong.due) = (true, due);
                    }
                    Some(_) => {}
                    None => {
                        seen.wrong = Some(Wrong {
                            since: now,
                            is_stale,
                            needs_gossip,
                            is_partial: false,
                            due,
                        });
                        if is_usable && !is_answer {
                            seen.recovery = Some((now, now));
                        }
                    }
                }
                if !is_usable {
                    seen.end_recovery(&who, recount);
                }
            }
        }
    }

    /// Ends everything that a resolver observes, because it or the run has stopped.
    fn stop(&mut self, truth: &Truth, resolver: &str, recount: &mut Recount) {
        let end = self.absences.get(resolver).copied().unwrap_or((State::Pending, truth.now));
        for service in truth.services.keys() {
            self.forget(truth, (resolver, service), end, recount);
        }
    }

    /// Ends what a resolver observes about a service, with a state at a time.
    fn forget(
        &mut self,
        truth: &Truth,
        (resolver, service): (&str, &str),
        (state, now): (State, u64),
        recount: &mut Recount,
    ) {
        self.answers.remove(&(resolver.to_owned(), service.to_owned()));
        let all = self.observations.iter_mut();
        for ((_, key), seen) in all.filter(|((slot, key), _)| slot == resolver && key.0 == service)
        {
            let who = Who { truth, now, resolver, service, slot: &self.instances[key].slot };
            self.longest_missing = self.longest_missing.max(seen.end_wrong(&who, state, recount));
            seen.end_recovery(&who, recount);
        }
    }

    /// Handles the end of the run.
    pub fn end(&mut self, truth: &Truth, recount: &mut Recount) {
        for slot in truth.agents.keys() {
            self.stop(truth, slot, recount);
        }
        for (key, instance) in &mut self.instances {
            instance.end_wait(&key.0, truth.now, false, recount);
        }
        if let Some((length, since)) = self.longest_missing {
            let value = (length < u64::MAX).then_some(length);
            recount.samples.push(run_sample("dns.missing_time", since, value));
        }
        for metric in ["dns.failed", "dns.hanging", "dns.missed"] {
            recount.count(metric, 0);
        }
    }
}

/// The resolver and the instance of an observation.
struct Who<'a> {
    truth: &'a Truth,
    /// The time at which the observation changes.
    now: u64,
    resolver: &'a str,
    service: &'a str,
    slot: &'a str,
}

impl Who<'_> {
    fn sample(&self, metric: &'static str, since: u64, value: Option<u64>) -> Sample {
        let observer = self.resolver.to_owned();
        Sample { observer, ..sample(metric, self.service, self.slot, since, value) }
    }
}

impl Observation {
    /// Ends the current incorrect period, if any. Returns its length and start if the instance was
    /// missing.
    fn end_wrong(
        &mut self,
        who: &Who<'_>,
        state: State,
        recount: &mut Recount,
    ) -> Option<(u64, u64)> {
        let (Wrong { since, is_stale, is_partial, due, .. }, now) = (self.wrong.take()?, who.now);
        let is_missed = state != State::Met && now > due;
        recount.expectation("dns", if is_missed { State::Missed } else { state });
        recount.count("dns.missed", is_missed.into());
        let has_ended = matches!(state, State::Met | State::Superseded);
        let is_infinite = is_missed || state == State::Pending;
        let length = (has_ended || !is_infinite).then_some(now - since);
        if is_stale {
            if is_infinite || has_ended && now > since && (!is_partial || now > due) {
                recount.samples.push(who.sample("dns.stale_time", since, length));
            }
            return None;
        }
        let settles = time(&who.truth.services[who.service], "check_ns");
        if let Some((began, _)) = self.recovery.filter(|(began, _)| since - began <= settles) {
            self.recovery = (state == State::Met).then_some((began, now));
            recount
                .samples
                .extend(is_infinite.then(|| who.sample("dns.recovery_time", began, None)));
        }
        Some((length.unwrap_or(u64::MAX), since))
    }

    fn end_recovery(&mut self, who: &Who<'_>, recount: &mut Recount) {
        if let Some((began, ended)) = self.recovery.take().filter(|(began, ended)| ended > began) {
            recount.samples.push(who.sample("dns.recovery_time", began, Some(ended - began)));
        }
    }
}
