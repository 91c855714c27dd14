//! A real Consul server with 1,000 simulated clients.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    time::Instant,
};

use serde_json::Value;

use super::{CLIENT_PORT, GOSSIP_PORT, Lab, poll};
use crate::real_programs::loopback;

const SCENARIO: &str = "version: 1
name: interop
duration: 10m
cluster: {preset: consul-lan, nodes: 1000, real_agents: [server-1]}
timeline:
  - {at: 0s, id: in, await-join: server-1}
  - {after: {event: in, delay: 60s}, id: outage, crash: [node-100, node-500, node-900]}
";

/// Returns the sorted node names in a response of Consul's HTTP API.
fn nodes(address: &str, path: &str) -> Option<Vec<String>> {
    let (mut stream, mut response) = (TcpStream::connect(address).ok()?, String::new());
    write!(stream, "GET {path} HTTP/1.0\r\n\r\n").ok()?;
    stream.read_to_string(&mut response).ok()?;
    let items: Vec<Value> = serde_json::from_str(response.split_once("\r\n\r\n")?.1).ok()?;
    let mut names: Vec<String> =
        items.iter().filter_map(|item| Some(item["Node"].as_str()?.to_owned())).collect();
    names.sort();
    Some(names)
}

pub(super) fn check(lab: &Lab<'_>) -> Result<(), String> {
    let (server, join) = lab.serve(SCENARIO, "")?;
    let ip = loopback::address(&loopback::free_block(1, GOSSIP_PORT, CLIENT_PORT)?, 0);
    let (started, http) = (Instant::now(), format!("{ip}:{CLIENT_PORT}"));
    let _consul = lab.start(&format!(
        "consul agent -server -bootstrap -node server-1 -data-dir consul-data -bind {ip} -client {ip} \
         -serf-lan-port {GOSSIP_PORT} -serf-wan-port -1 -http-port {CLIENT_PORT} -dns-port -1 \
         -hcl disable_update_check=true -retry-join {join}"
    ))?;
    let clients = || {
        lab.output(&format!("consul members -http-addr {http}"))
            .ok()
            .map(|list| list.matches(" client ").count())
    };
    lab.check(
        poll(20, || clients().filter(|&n| n == 1000)).is_some(),
        "lists 1,000 clients in `consul members`",
    )?;
    let passing = poll(55, || nodes(&http, "/v1/health/state/passing").filter(|n| n.len() == 1001));
    let is_complete = passing.is_some() && passing == nodes(&http, "/v1/catalog/nodes");
    lab.check(is_complete, &format!("has them in its catalog after {:.1?}", started.elapsed()))?;
    let (crashed, _) = server.wait_for("outage", 90)?;
    let critical = poll(120, || nodes(&http, "/v1/health/state/critical").filter(|n| n.len() >= 3));
    let is_exact = critical.is_some_and(|names| names == ["node-100", "node-500", "node-900"]);
    lab.check(
        is_exact,
        &format!("marks the 3 crashed ones critical after {:.1?}", crashed.elapsed()),
    )?;
    lab.check(lab.report(server)?["metrics"]["real.suspicions"] == 0, "stays unsuspected")
}
