//! Runs the steps on real agents. Each step is timed from the log line that marks its start.

use std::time::Duration;

use super::{
    fleet::Fleet,
    record::Record,
    schedule::{
        self, AGENTS, ALONE_BEFORE_JOIN, EVENT, INITIAL_AGENTS, JOIN, KILL, KILL_AFTER,
        KILL_PATIENCE, LEAVE, QUERY, QUERY_TIMEOUT, START_EVERY, START_JITTER, leaver, name,
        sender, via, victim,
    },
};
use crate::{
    fidelity::stats::{self, quantile_time},
    real_programs::{Program, guard::Guard, jitter::Jitter},
};

/// Timeout for log lines that usually arrive within a second.
const SHORT_LOG_TIMEOUT: Duration = Duration::from_millis(schedule::SHORT_LOG_TIMEOUT);
/// Timeout for log lines that can take several seconds.
const LONG_LOG_TIMEOUT: Duration = Duration::from_millis(schedule::LONG_LOG_TIMEOUT);

/// Performs all steps and returns the measured times, in milliseconds.
pub fn measure(guard: &Guard, program: &Program) -> Result<Record, String> {
    let names: Vec<String> = (0..AGENTS).map(name).collect();
    let mut run = Run {
        fleet: Fleet::new(guard, program, &names)?,
        delays: Jitter::from_clock(),
        handlers: Vec::new(),
    };
    let mut record = Record::default();
    eprintln!("starting {INITIAL_AGENTS} agents, beginning at {} ...", run.fleet.address(0));
    for who in 0..INITIAL_AGENTS {
        run.wait_until(START_EVERY * who as u64, START_JITTER);
        run.fleet.start(who, (who > 0).then_some(0))?;
    }
    for who in 0..INITIAL_AGENTS {
        let all = (0..INITIAL_AGENTS).filter(|&o| o != who);
        for other in all {
            let line = run.join_line(other);
            if run
                .fleet
                .wait_for_line(who, Duration::ZERO, LONG_LOG_TIMEOUT, |t| t == line)
                .is_none()
            {
                return Err(format!("agent {} never discovered {}", name(who), name(other)));
            }
        }
    }
    for i in 0..JOIN.times {
        record.push(&JOIN, run.join(i)?);
    }
    for i in 0..EVENT.times {
        record.push(&EVENT, run.event(i)?);
    }
    for i in 0..QUERY.times {
        record.push(&QUERY, run.query(i)?);
    }
    record.delay_us = run.delay();
    let handlers = stats::sorted(run.handlers.iter().copied().map(Some));
    record.handler_us = (stats::quantile(&handlers, 0.5) * 1e3).round() as u64;
    for i in 0..LEAVE.times {
        record.push(&LEAVE, run.leave(i)?);
    }
    run.wait_until(KILL.from, KILL.jitter);
    for i in 0..KILL.times {
        record.push(&KILL, run.kill(i));
        run.pause(KILL_AFTER, KILL.jitter);
    }
    record.about = format!(
        "{AGENTS} serf {} agents (self-reported version) as separate processes on loopback addresses, LAN profile, debug log, one \
         query handler; times in milliseconds from the start of each step (the acting agent's \
         log line or the kill) to the other agents' log lines, read through pipes on a monotonic clock; \
         null: not reached",
        program.version
    );
    Ok(record)
}

struct Run<'a> {
    fleet: Fleet<'a>,
    delays: Jitter,
    /// Time from ack to response of each answer, in milliseconds.
    handlers: Vec<f64>,
}

impl Run<'_> {
    /// Waits until `at` milliseconds after the fleet's start, plus a random delay of up to
    /// `jitter`.
    fn wait_until(&mut self, at: u64, jitter: u64) {
        let at = at as f64 + self.delays.up_to(jitter);
        self.fleet.sleep_until(Duration::from_secs_f64(at / 1e3));
    }

    /// Waits for `least` milliseconds plus a random delay of up to `jitter`.
    fn pause(&mut self, least: u64, jitter: u64) {
        let now = self.fleet.now().as_secs_f64() * 1e3;
        let at = now + least as f64 + self.delays.up_to(jitter);
        self.fleet.sleep_until(Duration::from_secs_f64(at / 1e3));
    }

    /// Returns the line that other agents log when this one joins.
    fn join_line(&self, who: usize) -> String {
        format!("serf: EventMemberJoin: {} {}", name(who), self.fleet.address(who))
    }

    fn others(&self, who: usize) -> Vec<usize> {
        self.fleet.running().into_iter().filter(|&o| o != who).collect()
    }

    /// Returns the time at which an agent logged the start of a step.
    fn begin(&self, who: usize, since: Duration, line: &str) -> Result<Duration, String> {
        let said = self.fleet.wait_for_line(who, since, SHORT_LOG_TIMEOUT, |t| t.starts_with(line));
        said.map(|l| l.at).ok_or_else(|| format!("agent {} never logged `{line}`", name(who)))
    }

    fn join(&mut self, i: usize) -> Result<Vec<Option<f64>>, String> {
        let who = INITIAL_AGENTS + i;
        eprintln!("join {} of {}: {}", i + 1, JOIN.times, name(who));
        self.wait_until(JOIN.at(i), JOIN.jitter);
        let others = self.fleet.running();
        self.fleet.start(who, None)?;
        self.pause(ALONE_BEFORE_JOIN, JOIN.jitter);
        let since = self.fleet.now();
        let address = self.fleet.address(via(i));
        self.fleet.client(who, "join", &[&address])?;
        let begin = self.begin(who, since, "agent: joining:")?;
        let line = self.join_line(who);
        let times =
            self.fleet.first_times(&others, (since, begin), SHORT_LOG_TIMEOUT, |t| t == line);
        Ok(vec![quantile_time(&times, 0.5), quantile_time(&times, 0.9), quantile_time(&times, 1.0)])
    }

    fn event(&mut self, i: usize) -> Result<Vec<Option<f64>>, String> {
        let who = sender(i);
        eprintln!("user event {} of {}: from {}", i + 1, EVENT.times, name(who));
        self.wait_until(EVENT.at(i), EVENT.jitter);
        let since = self.fleet.now();
        let event = format!("event-{i}");
        self.fleet.client(who, "event", &["-coalesce=false", &event, "x"])?;
        let begin = self.begin(who, since, "agent: Requesting user event send:")?;
        let line = format!("serf: messageUserEventType: {event}");
        let times =
            self.fleet
                .first_times(&self.others(who), (since, begin), SHORT_LOG_TIMEOUT, |t| t == line);
        Ok(vec![quantile_time(&times, 0.5), quantile_time(&times, 0.9), quantile_time(&times, 1.0)])
    }

    fn query(&mut self, i: usize) -> Result<Vec<Option<f64>>, String> {
        let who = sender(i);
        eprintln!("query {} of {}: from {}", i + 1, QUERY.times, name(who));
        self.wait_until(QUERY.at(i), QUERY.jitter);
        let since = self.fleet.now();
        let (query, timeout) = (format!("query-{i}"), format!("-timeout={QUERY_TIMEOUT}ms"));
        let client = self.fleet.client(who, "query", &[&timeout, &query, "x"])?;
        let begin = self.begin(who, since, "agent: Requesting query send:")?;
        let line = format!("serf: messageQueryType: {query}");
        let times =
            self.fleet
                .first_times(&self.others(who), (since, begin), SHORT_LOG_TIMEOUT, |t| t == line);
        let _ = self
            .fleet
            .wait_for_line(client, begin, LONG_LOG_TIMEOUT, |t| t.starts_with("Total Responses"));
        let said = self.fleet.lines_of(client);
        for who in 0..AGENTS {
            let (ack, response) =
                (format!("Ack from '{}'", name(who)), format!("Response from '{}'", name(who)));
            let at = |start: &str| said.iter().find(|l| l.text.starts_with(start)).map(|l| l.at);
            if let (Some(ack), Some(response)) = (at(&ack), at(&response)) {
                self.handlers.push(response.saturating_sub(ack).as_secs_f64() * 1e3);
            }
        }
        let last = |word: &str| {
            let lines: Vec<_> = said.iter().filter(|l| l.text.starts_with(word)).collect();
            let last = lines.last().filter(|_| lines.len() == AGENTS)?;
            Some(last.at.saturating_sub(begin).as_secs_f64() * 1e3)
        };
        Ok(vec![
            quantile_time(&times, 0.5),
            quantile_time(&times, 1.0),
            last("Ack from"),
            last("Response from"),
        ])
    }

    fn leave(&mut self, i: usize) -> Result<Vec<Option<f64>>, String> {
        let who = leaver(i);
        eprintln!("leave {} of {}: {}", i + 1, LEAVE.times, name(who));
        self.wait_until(LEAVE.at(i), LEAVE.jitter);
        let since = self.fleet.now();
        self.fleet.client(who, "leave", &[])?;
        let begin = self.begin(who, since, "agent: requesting graceful leave")?;
        let others = self.others(who);
        let intent = format!("serf: messageLeaveType: {}", name(who));
        let intents =
            self.fleet.first_times(&others, (since, begin), SHORT_LOG_TIMEOUT, |t| t == intent);
        let left = format!("serf: EventMemberLeave: {} {}", name(who), self.fleet.address(who));
        let lefts =
            self.fleet.first_times(&others, (since, begin), LONG_LOG_TIMEOUT, |t| t == left);
        let done = self.fleet.first_times(&[who], (since, begin), LONG_LOG_TIMEOUT, |t| {
            t == "agent: requesting serf shutdown"
        });
        self.fleet.forget(who);
        Ok(vec![
            quantile_time(&intents, 0.5),
            quantile_time(&intents, 1.0),
            quantile_time(&lefts, 1.0),
            done[0],
        ])
    }

    fn kill(&mut self, i: usize) -> Vec<Option<f64>> {
        let who = victim(i);
        eprintln!("kill {} of {}: {}", i + 1, KILL.times, name(who));
        let begin = self.fleet.kill(who);
        let others = self.fleet.running();
        let failed = format!("serf: EventMemberFailed: {} {}", name(who), self.fleet.address(who));
        let patience = Duration::from_millis(KILL_PATIENCE);
        let times = self.fleet.first_times(&others, (begin, begin), patience, |t| t == failed);
        let suspect = format!("memberlist: Suspect {} has failed", name(who));
        let suspects = self
            .fleet
            .first_times(&others, (begin, begin), Duration::ZERO, |t| t.starts_with(&suspect));
        let first = |times: &[Option<f64>]| stats::sorted(times.iter().copied()).first().copied();
        vec![
            first(&suspects),
            first(&times),
            quantile_time(&times, 0.5),
            quantile_time(&times, 1.0),
        ]
    }

    /// Returns the one-way delay in microseconds: half the median round-trip time that the agents
    /// estimate.
    fn delay(&mut self) -> u64 {
        let mut trips = Vec::new();
        for i in 0..12 {
            let (a, b) = (name(i), name((3 * i + 5) % AGENTS));
            let Ok(client) = self.fleet.client(i, "rtt", &[&a, &b]) else { continue };
            let Some(line) =
                self.fleet.wait_for_line(client, Duration::ZERO, SHORT_LOG_TIMEOUT, |t| {
                    t.contains("rtt:")
                })
            else {
                continue;
            };
            let value = line.text.rsplit("rtt:").next().and_then(|v| v.trim().strip_suffix(" ms"));
            trips.extend(value.and_then(|v| v.trim().parse::<f64>().ok()));
        }
        let trips = stats::sorted(trips.into_iter().map(Some));
        let middle = stats::quantile(&trips, 0.5);
        if middle.is_nan() { 300 } else { (middle * 1e3 / 2.0).round() as u64 }
    }
}
