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
use wavetank_sim_core::outcome::{ObservedStatus, Outcome};
use wavetank_tests::endpoints::{Node, sockets::Agent};

/// Returns a scenario with 20 nodes and fast timers. `cluster` and `config` are additional keys.
fn scenario(cluster: &str, config: &str, timeline: &str) -> (Scenario, CheckedScenario) {
    scenario_of(20, cluster, config, timeline)
}

fn scenario_of(
    nodes: u32,
    cluster: &str,
    config: &str,
    timeline: &str,
) -> (Scenario, CheckedScenario) {
    let scenario = Scenario::parse(&format!(
        "version: 1\nname: t\nduration: 10m\ntimeline: [{timeline}]\ncluster: {{nodes: {nodes}, {cluster}, \
         config: {{probe_interval: 400ms, probe_timeout: 200ms, gossip_interval: 50ms, push_pull_interval: 2s, {config}}}}}"
    ))
    .unwrap();
    let checked = scenario.check().unwrap();
    (scenario, checked)
}

/// Returns a Serf scenario with three nodes and the agent `web`, in which a failure takes at most
/// 3.2s to detect. Each event has a delay after the agent's join, and an action.
fn small(config: &str, events: &[(&str, &str)]) -> CheckedScenario {
    let after = |(delay, action): &(&str, &str)| {
        format!("{{after: {{event: in, delay: {delay}}}, {action}}}")
    };
    let events: Vec<String> = events.iter().map(after).collect();
    let (_, checked) = scenario_of(
        3,
        "preset: serf-lan, real_agents: [web]",
        &format!(
            "suspicion_mult: 2, suspicion_max_timeout_mult: 1, awareness_max_multiplier: 1, {config}"
        ),
        &format!("{{at: 0s, id: in, await-join: web}}, {}", events.join(", ")),
    );
    checked
}

/// An action that only marks a time in the log.
const DONE: &str = "id: done, await-join: web";

fn counter(outcome: &Outcome, name: &str) -> u64 {
    outcome.counters.iter().find(|counter| counter.metric.name == name).unwrap().count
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

    /// Runs the server without the agents, as if they hung, for `time` of simulated time.
    fn hang(&mut self, time: Duration) {
        let end = self.server.status().time.unwrap() + time.as_nanos() as u64;
        while self.server.status().time.unwrap() < end {
            assert!(self.server.step().unwrap());
        }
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

    let mut outcome = rig.server.finish(None);
    assert!(counter(&outcome, "problems") >= 2);
    // A busy machine may cause lag.
    outcome.unlisted.untested.clear();
    let report = scenario.report_of(&checked, vec![outcome.into()]);
    report.assert("real.deaths", "count >= 2");
    report.assert("real.bandwidth.sent", "avg > 100B/s");
    let agent = &report.runs[0].real_agents.as_ref().unwrap()[0];
    let split = report.runs[0].happened.iter().find(|h| h.action == "partition").unwrap().at;
    assert!(agent.suspicions.iter().any(|s| s.refuted_ns > Some(split + 5_000_000_000)));
    let text = report.render(Format::Text, &RenderOptions::default());
    assert!(
        text.starts_with("t: memberlist-lan, 20 nodes") && text.contains("web (dead)"),
        "{text}"
    );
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

#[test]
fn queries_expect_answers_from_the_agents_that_their_filters_select() {
    let query = |name: &str, filters: &str| {
        format!(
            "query: {{nodes: node-1, name: {name}, ack: true, timeout: 1s, filters: {{{filters}}}}}"
        )
    };
    let checked = small(
        "",
        &[
            ("100ms", &query("ignored", "")),
            ("200ms", &query("answered", "tags: {role: ^web$}")),
            ("300ms", &query("other-tag", "tags: {role: ^db$}")),
            ("400ms", &query("other-name", "nodes: [node-2]")),
            ("400ms", &query("ignored", "nodes: [web]")),
            ("1500ms", DONE),
        ],
    );
    let mut rig = Rig::new(&checked, &[]);
    rig.start("web", |mut config, to| {
        config.tags = Tags::from([("role".into(), "web".into())]);
        serf(config, to)
    });
    rig.until(|rig| count(rig, |e| matches!(e, SerfEvent::Query(q) if q.name == "answered")) == 1);
    for event in std::mem::take(&mut rig.agents[0].events) {
        if let SerfEvent::Query(query) = event
            && query.name == "answered"
        {
            rig.agents[0].node.respond(Instant::now(), query, b"ok").unwrap();
        }
    }
    rig.until_logged("done: ");
    let outcome = rig.server.finish(None);
    let names = ["acks", "acks.missing", "responses", "responses.missing", "missed"];
    assert_eq!(names.map(|name| counter(&outcome, &format!("query.{name}"))), [7, 0, 5, 2, 0]);
    let missing = outcome.samples.iter().filter(|sample| sample.value.is_none());
    assert_eq!(missing.map(|sample| &sample.subject).collect::<Vec<_>>(), ["web"; 2]);
}

#[test]
fn a_hung_agent_misses_events_queries_and_key_operations_after_a_key_rotation() {
    let checked = small(
        "encryption: v1, query_timeout_mult: 20",
        &[
            ("100ms", "rotate-key: {nodes: node-1, key: 1}"),
            ("1s", "user-event: {nodes: node-1, name: seen}"),
            ("1500ms", DONE),
            ("1700ms", "user-event: {nodes: node-1, name: unseen}"),
            ("1700ms", "query: {nodes: node-1, name: load, ack: true, timeout: 1s}"),
            ("1700ms", "rotate-key: {nodes: node-1, operation: list}"),
        ],
    );
    let mut rig = Rig::new(&checked, &[Key::new(&[5; 16]).unwrap()]);
    rig.start("web", serf);
    rig.until_logged("done: ");
    rig.hang(Duration::from_millis(1400));
    let outcome = rig.server.finish(None);
    let names = ["event.missed", "query.missed", "query.acks.missing", "keys.failed"];
    assert_eq!(names.map(|name| counter(&outcome, name)), [1; 4]);
}

#[test]
fn a_partition_excuses_only_the_death_of_an_agent_that_is_running() {
    let checked = small("", &[("100ms", "partition: node-2"), ("4s", DONE)]);
    for is_killed in [false, true] {
        let mut rig = Rig::new(&checked, &[]);
        rig.start("web", serf);
        rig.until_logged("done: ");
        assert!(!rig.log.contains("dead") && rig.server.status().real == 1, "{}", rig.log);
        if is_killed {
            rig.agents.clear();
            rig.until_logged("web was declared dead");
        }
        let outcome = rig.server.finish(None);
        // node-2 has lost the agent and both other nodes, and they have lost node-2.
        assert!(counter(&outcome, "serf.member.failed") >= 5);
        assert_eq!(counter(&outcome, "real.deaths"), u64::from(is_killed));
        let samples = outcome.samples.iter().filter(|s| s.metric.name == "real.refutation");
        assert_eq!(samples.filter(|s| s.value.is_none()).count(), usize::from(is_killed));
        let status = if is_killed { ObservedStatus::Dead } else { ObservedStatus::Alive };
        assert_eq!(outcome.real_agents.unwrap()[0].status, status);
    }
}

#[test]
fn a_killed_agent_is_dead_even_if_no_node_is_left_to_probe_it() {
    let events = [("100ms", "partition: node-2"), ("4s", "id: down, crash: [node-0, node-1]")];
    let checked = small("", &events);
    let mut rig = Rig::new(&checked, &[]);
    rig.start("web", serf);
    rig.until_logged("down: ");
    rig.agents.clear();
    rig.until_logged("web was declared dead");
}

#[test]
fn a_run_fails_if_an_awaited_agent_never_joins() {
    let (scenario, checked) =
        scenario("real_agents: [web-1, web-2, web-3]", "", "{at: 0s, await-join: [web-1, web-2]}");
    let mut rig = Rig::new(&checked, &[]);
    rig.start("web-1", memberlist);
    rig.until_logged("web-1 joined");
    let report = scenario.report_of(&checked, vec![rig.server.finish(None).into()]);
    assert!(!report.passed() && report.unfinished[0] == "web-2 never joined");
}

#[test]
fn a_run_fails_if_it_falls_a_probe_interval_behind() {
    let (scenario, checked) = scenario("real_agents: 1", "", "");
    let mut rig = Rig::<Memberlist>::new(&checked, &[]);
    std::thread::sleep(Duration::from_millis(600));
    assert!(rig.server.step().unwrap());
    let report = scenario.report_of(&checked, vec![rig.server.finish(None).into()]);
    assert!(!report.passed() && report.unfinished[0].ends_with("behind real time (limit: 400ms)"));
}

#[test]
fn simulated_nodes_apply_the_tag_filters_of_an_agent() {
    let (_, checked) = scenario("preset: consul-lan, real_agents: 1", "", "");
    let mut rig = Rig::new(&checked, &[]);
    rig.start("web", serf);
    rig.until(|rig| rig.agents[0].node.members().count() == 21);
    let tags = [("role", "(?:a?){1000}(?:b?){1000}"), ("id", "0[0-3]$")];
    let options = QueryOptions {
        tags: tags.into_iter().map(|(tag, expression)| (tag.into(), expression.into())).collect(),
        timeout: Some(Duration::from_secs(60)),
        ..QueryOptions::default()
    };
    rig.agents[0].node.query(Instant::now(), "load", b"", &options).unwrap();
    rig.until(|rig| count(rig, |e| matches!(e, SerfEvent::Response { .. })) >= 4);
    let is_selected =
        |e: &SerfEvent| matches!(e, SerfEvent::Response { from, .. } if **from <= *"node-03");
    assert_eq!(count(&rig, is_selected), 4);
}
