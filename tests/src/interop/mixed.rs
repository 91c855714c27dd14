//! One cluster of five example agents and five real Serf agents.

use std::io::Write as _;

use super::{CLIENT_PORT, GOSSIP_PORT, Lab, Process, poll};
use crate::real_programs::loopback;

pub(super) fn check(lab: &Lab<'_>) -> Result<(), String> {
    let block = loopback::free_block(10, GOSSIP_PORT, CLIENT_PORT)?;
    let bind = |i| format!("{}:{GOSSIP_PORT}", loopback::address(&block, i));
    let rpc = |i| format!("-rpc-addr {}:{CLIENT_PORT}", loopback::address(&block, i));
    // Each agent joins through the previous one, which is of the other kind.
    let (mut serfs, mut examples) = (Vec::new(), Vec::new());
    for i in 0..5 {
        let join = if i == 0 { String::new() } else { format!("-join {}", bind(4 + i)) };
        serfs.push(lab.start(&format!(
            "serf agent -node serf-{i} -bind {} {} {join}",
            bind(i),
            rpc(i)
        ))?);
        serfs[i].wait_for("Log data will now stream", 10)?;
        examples.push(lab.start(&format!("agent example-{i} {} {}", bind(5 + i), bind(i)))?);
        examples[i].wait_for("JoinFinished { contacted: 1 }", 10)?;
    }
    let all_log = |agents: &[Process], text: &str| {
        agents.iter().try_for_each(|a| a.wait_for(text, 70).map(drop))
    };
    for name in (0..5).flat_map(|i| [format!("serf-{i}"), format!("example-{i}")]) {
        all_log(&serfs, &format!("EventMemberJoin: {name}"))?;
        all_log(&examples, &format!("member-join {name}"))?;
    }
    lab.check(true, "5 example agents and 5 Serf agents list each other")?;

    lab.output(&format!("serf event {} from-serf", rpc(0)))?;
    examples[0].child.stdin.as_mut().map(|input| writeln!(input, "from-example"));
    all_log(&examples, "user-event from-serf").and(all_log(&serfs, "user-event: from-example"))?;
    let echoes =
        lab.output(&format!("serf query {} echo hello", rpc(0)))?.matches(": hello").count();
    lab.check(
        echoes == 5,
        &format!("user events pass both ways, and {echoes} of 5 answer a query"),
    )?;

    serfs.truncate(4);
    examples.truncate(4);
    lab.output(&format!("serf leave {}", rpc(3)))?;
    drop(examples[3].child.stdin.take());
    for (example_event, serf_event, i) in [("failed", "Failed", 4), ("leave", "Leave", 3)] {
        all_log(&examples[..3], &format!("member-{example_event} serf-{i}"))?;
        all_log(&serfs[..3], &format!("EventMember{serf_event}: example-{i}"))?;
    }
    let alive = || lab.output(&format!("serf members {} -status alive", rpc(0))).ok();
    let has_six = poll(30, || alive().filter(|list| list.lines().count() == 6)).is_some();
    lab.check(has_six, "each side sees the other's failures and leaves")
}
