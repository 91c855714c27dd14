//! A real Serf agent in a cluster of 1,000 simulated members.

use std::{
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use super::{CLIENT_PORT, GOSSIP_PORT, Lab, poll};
use crate::real_programs::loopback;

const KEY: &str = "aW50ZXJvcC1rZXktMTIzNDU2Nzg5MDEyMzQ1Njc4OTA=";
/// The nodes that crash, 30 seconds apart.
const CRASHES: [&str; 3] = ["node-100", "node-500", "node-900"];
/// How long the agent must stay unsuspected.
const STAY: Duration = Duration::from_secs(180);

/// Returns the minimum and maximum time until a simulated node detects a crash, in seconds.
fn detection_range(lab: &Lab<'_>) -> Result<(f64, f64), String> {
    let scenario = "version: 1\nname: range\nduration: 2m\nseeds: 60\n\
        cluster: {preset: serf-lan, nodes: 1000, coordinates: false}\n\
        timeline: [{at: 5s, every: 8s, until: 80s, crash: {nodes: {pick: 1, repick: true}}}]";
    std::fs::write(lab.path("range.yaml"), scenario).map_err(|error| error.to_string())?;
    let json =
        lab.output(&format!("wavetank run {}-range.yaml --jobs 1 --format json", lab.case))?;
    let report: Value = serde_json::from_str(&json).map_err(|error| error.to_string())?;
    let seconds = |metric: &str, end: &str| Some(report["metrics"][metric][end].as_f64()? / 1e9);
    let range = seconds("detection.first", "min").zip(seconds("detection.all", "max"));
    range.ok_or_else(|| "a simulated crash went undetected".to_owned())
}

pub(super) fn check(lab: &Lab<'_>, is_encrypted: bool) -> Result<(), String> {
    let after = |delay: usize, action: &str| {
        format!("  - {{after: {{event: in, delay: {delay}s}}, {action}}}\n")
    };
    let mut scenario = "version: 1\nname: interop\nduration: 10m\n\
        cluster: {preset: serf-lan, nodes: 1000, real_agents: [web-1, web-2]}\n\
        timeline:\n  - {at: 0s, id: in, await-join: web-1}\n"
        .to_owned();
    scenario += &after(20, "user-event: {nodes: node-007, name: from-simulation}");
    for (i, name) in (1..).zip(CRASHES) {
        scenario += &after(30 * i, &format!("id: crash-{name}, crash: {name}"));
    }
    let (mut serve_options, mut agent_options) = (String::new(), String::new());
    if is_encrypted {
        std::fs::write(lab.path("keyring"), format!("[\"{KEY}\"]")).map_err(|e| e.to_string())?;
        (serve_options, agent_options) =
            (format!("--keyring {}-keyring", lab.case), format!("-encrypt {KEY}"));
    }
    let (min, max) = detection_range(lab)?;
    let (server, join) = lab.serve(&scenario, &serve_options)?;
    let block = loopback::free_block(2, GOSSIP_PORT, CLIENT_PORT)?;
    let rpc = |i| format!("-rpc-addr {}:{CLIENT_PORT}", loopback::address(&block, i));
    let start = |i: usize| {
        let bind = format!("{}:{GOSSIP_PORT}", loopback::address(&block, i));
        lab.start(&format!(
            "serf agent -node web-{} -bind {bind} {} -join {join} -replay {agent_options}",
            i + 1,
            rpc(i)
        ))
    };
    let serf =
        |i, command: &str, rest: &str| lab.output(&format!("serf {command} {} {rest}", rpc(i)));

    let (started, agent) = (Instant::now(), start(0)?);
    let listed = poll(10, || {
        (serf(0, "members", "-status alive").ok()?.lines().count() == 1001)
            .then(|| started.elapsed())
    });
    lab.check(
        listed.is_some(),
        &format!("lists 1,000 members after {:.1?}", listed.unwrap_or(STAY)),
    )?;
    agent.wait_for("user-event: from-simulation", 40)?;
    lab.check(true, "receives a user event")?;
    for name in CRASHES {
        let (crashed, _) = server.wait_for(&format!("crash-{name}"), 40)?;
        let seconds =
            (agent.wait_for(&format!("EventMemberFailed: {name}"), 90)?.0 - crashed).as_secs_f64();
        let text = format!("sees a crash after {seconds:.1}s (simulated: {min:.1}s to {max:.1}s)");
        lab.check((min..=max).contains(&seconds), &text)?;
    }

    // By now, the agent has finished gossiping the members that it learned of when it joined.
    let running = 1000 - CRASHES.len();
    serf(0, "event", "-coalesce=false from-agent")?;
    let responses = serf(0, "query", "load")?.lines().filter(|line| line.ends_with(": ok")).count();
    lab.check(
        responses * 100 >= running * 99,
        &format!("gets {responses} of {running} query responses"),
    )?;
    if is_encrypted {
        let count = format!("[{0}/{0}]", running + 1);
        lab.check(serf(0, "keys", "-list")?.contains(&count), "lists the key of every member")?;
    }
    // Only a simulated node can replay the event to an agent that joins through it.
    let second = start(1)?;
    second.wait_for("user-event: from-agent", 10)?;
    lab.check(true, "sends a user event")?;

    thread::sleep(STAY.saturating_sub(started.elapsed()));
    lab.check(server.wait_for("web-1 is suspected", 0).is_err(), "stays unsuspected for 3m")?;
    drop(agent);
    serf(1, "leave", "")?;
    server.wait_for("web-2 left", 20)?;
    server.wait_for("web-1 was declared dead", 90)?;
    let run = lab.report(server)?;
    let statuses = [0, 1].map(|i| run["real_agents"][i]["status"].as_str());
    lab.check(
        statuses == [Some("dead"), Some("left")],
        "is dead when killed, and left when it leaves",
    )?;
    lab.check(run["metrics"]["false_positives.episodes"] == 0, "causes no false positives")
}
