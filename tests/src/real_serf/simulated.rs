//! Simulates the steps and reads their times from the reconstructed agent logs.

use std::fmt::Write as _;

use rayon::prelude::*;
use wavetank_protocol::{Time, member::MemberId};
use wavetank_scenarios::{Overrides, Source, load};
use wavetank_sim_core::{cluster::Simulation, plan::Plan};

use super::{
    record::Record,
    schedule::{
        AGENTS, ALONE_BEFORE_JOIN, EVENT, INITIAL_AGENTS, JOIN, KILL, KILL_AFTER, KILL_PATIENCE,
        LEAVE, LONG_LOG_TIMEOUT, QUERY, QUERY_TIMEOUT, SHORT_LOG_TIMEOUT, START_EVERY,
        START_JITTER, Step, leaver, name, sender, via, victim,
    },
};
use crate::fidelity::{
    logs::{LogLine, Logs},
    stats::quantile_time,
};

/// Returns the steps as a scenario, given the measured one-way latency and handler time in
/// microseconds.
pub fn scenario(delay_us: u64, handler_us: u64) -> String {
    let mut text = format!(
        "version: 1\nname: real-serf\ncluster:\n  preset: serf-lan\n  compat: \"0.2\"\n  start: empty\n  \
         groups:\n    - {{name: first, nodes: 1}}\n    \
         - {{name: node, nodes: {}, start: stopped}}\n    \
         - {{name: never, nodes: 1, start: stopped}}\n\
         network:\n  latency: {delay_us}us\n  streams: {{loss: 0%}}\nduration: {}ms\ntimeline:\n",
        AGENTS - 1,
        KILL.from + KILL.times as u64 * KILL_PATIENCE
    );
    let range = |from: u64, jitter: u64| format!("at: {{from: {from}ms, to: {}ms}}", from + jitter);
    let each = |step: &Step| (0..step.times).map(|i| (i, range(step.at(i), step.jitter))).collect();
    let line = |text: &mut String, id: &str, when: &str, act: &str| {
        let _ = writeln!(text, "  - {{id: {id}, {when}, {act}}}");
    };
    for who in 1..INITIAL_AGENTS {
        let when = range(START_EVERY * who as u64, START_JITTER);
        let act = format!("join: {{nodes: {}, via: [{}]}}", name(who), name(0));
        line(&mut text, &format!("start-{who}"), &when, &act);
    }
    let pause =
        |least: u64, jitter: u64| format!("delay: {{from: {least}ms, to: {}ms}}", least + jitter);
    let times: Vec<(usize, String)> = each(&JOIN);
    for (i, when) in times {
        // The agent joins through a stopped agent, so it stays alone.
        let who = name(INITIAL_AGENTS + i);
        line(
            &mut text,
            &format!("alone-{i}"),
            &when,
            &format!("join: {{nodes: {who}, via: [never-0]}}"),
        );
        let when = format!(
            "after: {{event: alone-{i}, known: none, {}}}",
            pause(ALONE_BEFORE_JOIN, JOIN.jitter)
        );
        let act = format!("join: {{nodes: {who}, via: [{}]}}", name(via(i)));
        line(&mut text, &format!("join-{i}"), &when, &act);
    }
    let times: Vec<(usize, String)> = each(&EVENT);
    for (i, when) in times {
        let act = format!(
            "user-event: {{nodes: {}, name: event-{i}, payload: x, coalesce: false}}",
            name(sender(i))
        );
        line(&mut text, &format!("event-{i}"), &when, &act);
    }
    let times: Vec<(usize, String)> = each(&QUERY);
    for (i, when) in times {
        let act = format!(
            "query: {{nodes: {}, name: query-{i}, payload: x, timeout: {QUERY_TIMEOUT}ms, \
             answer: {{payload: \"yes\\n\", after: {handler_us}us}}}}",
            name(sender(i))
        );
        line(&mut text, &format!("query-{i}"), &when, &act);
    }
    let times: Vec<(usize, String)> = each(&LEAVE);
    for (i, when) in times {
        line(
            &mut text,
            &format!("leave-{i}"),
            &when,
            &format!("leave: {{nodes: {}}}", name(leaver(i))),
        );
    }
    for i in 0..KILL.times {
        let when = if i == 0 {
            range(KILL.from, KILL.jitter)
        } else {
            format!(
                "after: {{event: kill-{}, known: all, {}}}",
                i - 1,
                pause(KILL_AFTER, KILL.jitter)
            )
        };
        line(
            &mut text,
            &format!("kill-{i}"),
            &when,
            &format!("crash: {{nodes: {}}}", name(victim(i))),
        );
    }
    text
}

/// Runs the simulation with seeds 1 to `run_count`.
pub fn runs(delay_us: u64, handler_us: u64, run_count: u64) -> Result<Vec<Record>, String> {
    let text = scenario(delay_us, handler_us);
    let plan = match load(Source::new("real-serf", &text), &Overrides::default()) {
        Ok(scenario) => scenario.plan,
        Err(problems) => return Err(format!("invalid scenario:\n{problems}\n{text}")),
    };
    Ok((1..=run_count).into_par_iter().map(|seed| run(&plan, seed)).collect())
}

fn member(who: usize) -> MemberId {
    MemberId(who as u32)
}

fn run(plan: &Plan, seed: u64) -> Record {
    let (_, logs) = Simulation::run_watched(plan, seed, Logs::default());
    let mut record = Record::default();
    let none = |step: &Step| vec![None; step.columns.len()];
    let mut push = |step: &Step, id: String, read: &dyn Fn(Time) -> Vec<Option<f64>>| {
        record.push(step, logs.begin(&id).map_or_else(|| none(step), |b| read(b.0)));
    };
    let t50_t90_all = |times: &[Option<f64>]| {
        vec![quantile_time(times, 0.5), quantile_time(times, 0.9), quantile_time(times, 1.0)]
    };
    let all_but = |who: usize| (0..AGENTS).filter(|&o| o != who).collect::<Vec<_>>();
    for i in 0..JOIN.times {
        let who = INITIAL_AGENTS + i;
        push(&JOIN, format!("join-{i}"), &|since| {
            t50_t90_all(&logs.first_times(
                &(0..who).collect::<Vec<_>>(),
                since,
                SHORT_LOG_TIMEOUT,
                LogLine::Joined(member(who)),
            ))
        });
    }
    for i in 0..EVENT.times {
        push(&EVENT, format!("event-{i}"), &|since| {
            t50_t90_all(&logs.first_times(
                &all_but(sender(i)),
                since,
                SHORT_LOG_TIMEOUT,
                LogLine::EventHeard(i),
            ))
        });
    }
    for i in 0..QUERY.times {
        push(&QUERY, format!("query-{i}"), &|since| {
            let times = logs.first_times(
                &all_but(sender(i)),
                since,
                SHORT_LOG_TIMEOUT,
                LogLine::QueryHeard(i),
            );
            let last = |log| logs.last(since, log, AGENTS);
            vec![
                quantile_time(&times, 0.5),
                quantile_time(&times, 1.0),
                last(LogLine::Ack(i)),
                last(LogLine::Response(i)),
            ]
        });
    }
    let mut running: Vec<usize> = (0..AGENTS).collect();
    for i in 0..LEAVE.times {
        let who = leaver(i);
        running.retain(|&o| o != who);
        push(&LEAVE, format!("leave-{i}"), &|since| {
            let intents = logs.first_times(
                &running,
                since,
                SHORT_LOG_TIMEOUT,
                LogLine::LeaveHeard(member(who)),
            );
            let lefts =
                logs.first_times(&running, since, LONG_LOG_TIMEOUT, LogLine::Left(member(who)));
            let done = logs.first_times(&[who], since, LONG_LOG_TIMEOUT, LogLine::LeaveReturned);
            vec![
                quantile_time(&intents, 0.5),
                quantile_time(&intents, 1.0),
                quantile_time(&lefts, 1.0),
                done[0],
            ]
        });
    }
    for i in 0..KILL.times {
        let who = victim(i);
        running.retain(|&o| o != who);
        push(&KILL, format!("kill-{i}"), &|since| {
            let failed =
                logs.first_times(&running, since, KILL_PATIENCE, LogLine::Failed(member(who)));
            let suspects =
                logs.first_times(&running, since, KILL_PATIENCE, LogLine::Suspects(member(who)));
            let least = |times: &[Option<f64>]| times.iter().flatten().copied().reduce(f64::min);
            vec![
                least(&suspects),
                least(&failed),
                quantile_time(&failed, 0.5),
                quantile_time(&failed, 1.0),
            ]
        });
    }
    record
}
