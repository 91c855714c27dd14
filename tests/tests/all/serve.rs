//! The library's nodes against `wavetank serve`, on loopback sockets and in real time. The tests
//! wait for conditions, so a busy machine only makes them slower.

use std::{
    io::Write as _,
    net::{SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use wavetank::{Format, RenderOptions, Scenario, scenarios::CheckedScenario};
use wavetank_protocol::{
    Config, Key, MemberEvent, Memberlist, MemberlistEvent, QueryOptions, Serf, SerfEvent, Tags,
};
use wavetank_serve::{Notice, Server};
use wavetank_sim_core::outcome::ObservedStatus;
use wavetank_tests::endpoints::{Node, sockets::Agent};

/// Returns a scenario with 20 nodes and fast timers. `cluster` and `config` are additional keys.
fn scenario(cluster: &str, config: &str, timeline: &str) -> (Scenario, CheckedScenario) {
    let scenario = Scenario::parse(&format!(
        "version: 1\nname: t\nduration: 10m\ntimeline: [{timeline}]\ncluster: {{nodes: 20, {cluster}, \
         config: {{probe_interval: 400ms, probe_timeout: 200ms, gossip_interval: 50ms, push_pull_interval: 2s, {config}}}}}"
    ))
    .unwrap();
    let checked = scenario.check().unwrap();
    (scenario, checked)
}

/// A server, real agents, and the server's notices so far.
struct Rig<'p, N: Node> {
    server: Server<'p>,
    agents: Vec<Agent<N>>,
    log: String,
    template: Config,
}

impl<'p, N: Node> Rig<'p, N> {
    fn new(checked: &'p CheckedScenario, keys: &[Key]) -> Self {
        let listen: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let mut options = wavetank_serve::Options::new(listen);
        (options.keys, options.labels) = (keys.to_vec(), checked.labels.clone());
        options.consul_clients = checked.preset.name == "consul-lan";
        let mut template = Config::lan("", listen);
        let simulated = &checked.plan.cluster.configs[0];
        template.tcp_timeout = Duration::from_nanos(simulated.tcp_timeout);
        template.probe_interval = Duration::from_nanos(simulated.probe_interval);
        template.probe_timeout = Duration::from_nanos(simulated.probe_timeout);
        template.gossip_interval = Duration::from_nanos(simulated.gossip_interval);
        template.push_pull_interval = Duration::from_nanos(simulated.push_pull_interval);
        (template.keys, template.label) = (keys.to_vec(), checked.labels.last().unwrap().clone());
        let server = Server::bind(&checked.plan, options).unwrap();
        Self { server, agents: Vec::new(), log: String::new(), template }
    }

    /// Starts an agent. `create` gets its settings and the address to join.
    fn start(&mut self, name: &str, create: impl FnOnce(Config, SocketAddr) -> N) {
        let (mut config, to) = (self.template.clone(), self.server.address());
        self.agents.push(Agent::new(|address| {
            (config.name, config.address) = (name.to_owned(), address);
            create(config, to)
        }));
    }

    #[track_caller]
    fn until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let deadline = Instant::now() + Duration::from_secs(90);
        while !is_done(self) {
            assert!(Instant::now() < deadline, "timed out after:\n{}", self.log);
            assert!(self.server.step().unwrap());
            self.agents.iter_mut().for_each(Agent::step);
            for Notice::Event(_, text) | Notice::Warning(text) in self.server.take_notices() {
                self.log += &(text + "\n");
            }
        }
    }

    #[track_caller]
    fn until_logged(&mut self, text: &str) {
        self.until(|rig| rig.log.contains(text));
    }
}

fn serf(config: Config, to: SocketAddr) -> Serf {
    let mut node = Serf::new(config, Instant::now()).unwrap();
    node.join(Instant::now(), &[to]).unwrap();
    node
}

fn memberlist(mut config: Config, to: SocketAddr) -> Memberlist {
    config.meta = b"meta".into();
    let mut node = Memberlist::new(config, Instant::now()).unwrap();
    node.join(Instant::now(), &[to]);
    node
}

fn count(rig: &Rig<'_, Serf>, matches: impl Fn(&SerfEvent) -> bool) -> usize {
    rig.agents[0].events.iter().filter(|event| matches(event)).count()
}

#[test]
fn a_serf_node_takes_part_in_an_encrypted_cluster() {
    let (_, checked) = scenario(
        "preset: serf-lan, real_agents: [web]",
        "encryption: v1, label: blue",
        "{at: 0s, id: in, await-join: web}, {after: {event: in}, crash: node-07}, \
         {after: {event: in}, user-event: {nodes: node-03, name: deploy}}, \
         {after: {event: in}, id: ask, query: {nodes: node-03, name: load}}, \
         {after: {event: in, delay: 1s}, rotate-key: {nodes: node-01, key: 1, operation: install}}",
    );
    let mut rig = Rig::new(&checked, &[Key::new(&[5; 16]).unwrap()]);
    let started = Instant::now();
    rig.until(|_| started.elapsed() > Duration::from_millis(500));
    assert_eq!(rig.log, "", "the timeline waits for the agent");
    rig.start("web", serf);
    rig.until(|rig| rig.agents[0].node.members().count() == 21);
    rig.until(|rig| {
        count(
            rig,
            |e| matches!(e, SerfEvent::Member(MemberEvent::Failed, m) if m.name == "node-07"),
        ) == 1
    });
    rig.until(|rig| {
        count(rig, |e| matches!(e, SerfEvent::User { name, .. } if name == "deploy")) == 1
    });
    rig.until(|rig| rig.agents[0].node.keys().len() == 2);
    assert_eq!(count(&rig, |e| matches!(e, SerfEvent::Query(q) if q.source == "node-03")), 1);

    let options =
        QueryOptions { timeout: Some(Duration::from_secs(60)), ..QueryOptions::default() };
    rig.agents[0].node.query(Instant::now(), "ping", b"", &options).unwrap();
    rig.until(|rig| {
        count(rig, |e| matches!(e, SerfEvent::Response { payload, .. } if payload == b"ok")) == 19
    });
    rig.agents[0].node.leave(Instant::now());
    rig.until_logged("web left");
    assert_eq!(rig.agents[0].errors, []);
    let agents = rig.server.finish(None).real_agents.unwrap();
    assert_eq!((agents.len(), agents[0].status), (1, ObservedStatus::Left));
}

#[test]
fn a_partitioned_agent_is_declared_dead_and_recovers() {
    let (scenario, checked) = scenario(
        "real_agents: [{name: web, labels: {zone: a}}]",
        "suspicion_mult: 2, suspicion_max_timeout_mult: 1",
        "{at: 0s, id: in, await-join: }, {after: {event: in, delay: 1s}, id: split, partition: {nodes: {zone: a}}, for: 5s}",
    );
    let mut rig = Rig::new(&checked, &[]);
    rig.start("web", memberlist);
    rig.until_logged("split ended");
    assert!(rig.log.contains("web was declared dead"), "{}", rig.log);
    rig.log.clear();
    rig.until_logged("web is alive again");
    rig.agents.clear();
    rig.log.clear();
    rig.until_logged("web was declared dead");

    let report = scenario.report_of(&checked, vec![rig.server.finish(None).into()]);
    report.assert("real.deaths", "count >= 2");
    report.assert("real.bandwidth.sent", "avg > 100B/s");
    let agent = &report.runs[0].real_agents.as_ref().unwrap()[0];
    let split = report.runs[0].happened.iter().find(|h| h.action == "partition").unwrap().at;
    assert!(agent.suspicions.iter().any(|s| s.refuted_ns > Some(split + 5_000_000_000)));
    let text = report.render(Format::Text, &RenderOptions::default());
    assert!(text.starts_with("t: 20 nodes, ") && text.contains("web (dead)"), "{text}");
    assert!(!text.contains("--seed"), "{text}");
}

#[test]
fn latency_applies_to_real_traffic() {
    let (_, checked) =
        scenario("real_agents: 1", "", "{at: 0s, delay: {nodes: {group: real}, latency: 300ms}}");
    let mut rig = Rig::new(&checked, &[]);
    let started = Instant::now();
    rig.start("any-name", memberlist);
    rig.until(|rig| rig.agents[0].events.contains(&MemberlistEvent::JoinFinished { contacted: 1 }));
    // The handshake and the sync take one round trip each.
    assert!(started.elapsed() > Duration::from_millis(1200));
}

#[test]
fn stalled_connections_block_no_other_agent() {
    let (_, checked) = scenario("preset: consul-lan, real_agents: 1", "tcp_timeout: 5m", "");
    let mut rig = Rig::new(&checked, &[]);
    let mut stalled = Vec::new();
    for _ in 0..300 {
        let mut stream = TcpStream::connect(rig.server.address()).unwrap();
        stream.write_all(&[6, 0x83]).unwrap();
        stalled.push(stream);
        rig.server.step().unwrap();
    }
    rig.start("server", serf);
    rig.until(|rig| rig.agents[0].node.members().count() == 21);
    let clients = rig.agents[0]
        .node
        .members()
        .filter(|m| m.tags.get("role").is_some_and(|role| role == "node"));
    let ids: std::collections::BTreeSet<_> =
        clients.map(|m| (m.tags["id"].clone(), m.address)).collect();
    assert_eq!(ids.len(), 20);
}

#[test]
fn unexpected_agents_are_refused() {
    let (_, checked) = scenario("real_agents: [web, far]", "", "");
    let mut rig = Rig::new(&checked, &[]);
    rig.start("node-03", memberlist);
    rig.start("stranger", memberlist);
    rig.start("far", |mut config, to| {
        config.address = "192.0.2.1:7946".parse().unwrap();
        memberlist(config, to)
    });
    rig.start("web", |mut config, to| {
        config.keys = vec![Key::new(&[1; 16]).unwrap()];
        memberlist(config, to)
    });
    let failed = MemberlistEvent::JoinFinished { contacted: 0 };
    rig.until(|rig| rig.agents.iter().all(|agent| agent.events.contains(&failed)));
    for reason in ["has the same name", "has no place", "neither loopback", "the same key"] {
        assert!(rig.log.contains(reason), "{}", rig.log);
    }
    assert_eq!(rig.server.status().bytes_out, 0);
}

#[test]
fn an_agent_that_knows_outsiders_gets_no_member_list() {
    let (_, checked) = scenario("real_agents: 4", "", "");
    let mut rig = Rig::new(&checked, &[]);
    rig.start("bridge", |config, to| {
        let (now, mut alive) = (Instant::now(), Vec::new());
        let (node, address) = (b"production"[..].into(), Some([192, 0, 2, 1][..].into()));
        wavetank_protocol::wire::Alive {
            incarnation: 1,
            node,
            address,
            port: 7946,
            meta: None,
            versions: None,
        }
        .encode(&mut alive);
        let mut bridge = Memberlist::new(config, now).unwrap();
        bridge.handle_packet(now, to, &alive).unwrap();
        bridge.join(now, &[to]);
        bridge
    });
    rig.until(|rig| rig.agents[0].events.contains(&MemberlistEvent::JoinFinished { contacted: 0 }));
    assert!(rig.log.contains("refusing `production` at 192.0.2.1:7946"), "{}", rig.log);
}

#[test]
fn agents_that_would_refuse_the_cluster_do_not_count_as_joined() {
    for (preset, name, [role, dc], reason) in [
        ("memberlist-lan", "web", ["web", "dc1"], "needs a Serf cluster"),
        ("consul-lan", "server", ["consul", "east"], "another datacenter"),
        ("consul-wan", "server.dc1", ["consul", "dc1"], "only servers"),
    ] {
        let (_, checked) = scenario(&format!("preset: {preset}, real_agents: 1"), "", "");
        let mut rig = Rig::new(&checked, &[]);
        rig.start(name, |mut config, to| {
            config.tags = Tags::from([("role".into(), role.into()), ("dc".into(), dc.into())]);
            serf(config, to)
        });
        rig.until_logged(reason);
        assert_eq!(rig.server.finish(None).real_agents, Some(Vec::new()));
    }
}
