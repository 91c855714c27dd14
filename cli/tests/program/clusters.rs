//! Tests of `wavetank import` with the recorded responses of real clusters.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    path::Path,
    sync::{Arc, Mutex},
    thread,
};

use serde_json::{Value, json};

use crate::{Output, Shell, assert_fits, finish};

const TOKEN: &str = "0f0f0f0f-1111-2222-3333-444444444444";
const ROUTES: [(&str, &str); 8] = [
    ("/v1/agent/self", "self.json"),
    ("/v1/agent/members", "members.json"),
    ("/v1/catalog/nodes", "nodes.json"),
    ("/v1/coordinate/nodes", "coordinates.json"),
    ("/v1/health/state/any", "checks.json"),
    ("/v1/operator/raft/configuration", "raft.json"),
    ("/v1/operator/autopilot/configuration", "autopilot.json"),
    ("/api/v1/query", "prometheus.json"),
];

/// Returns a shell whose directory has all recorded files.
fn recorded() -> Shell {
    let (shell, cli) = (Shell::new(), Path::new(env!("CARGO_MANIFEST_DIR")));
    for folder in ["tests/clusters", "../docs/how-to/files/cluster"] {
        for entry in fs::read_dir(cli.join(folder)).expect("a folder").map(Result::unwrap) {
            fs::copy(entry.path(), shell.folder.join(entry.file_name())).expect("a copy");
        }
    }
    shell
}

/// An HTTP server that replays the recorded responses.
struct Server {
    address: String,
    /// The first line and the headers of each request.
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    /// Starts a server. `changed` has paths with another status line and body.
    fn start(shell: &Shell, changed: &[(&str, &str, &str)]) -> Self {
        let recorded = ROUTES.map(|(path, file)| [path.into(), "200 OK".into(), shell.read(file)]);
        let changed = changed.iter().map(|&(a, b, c)| [a, b, c].map(String::from));
        let routes: Vec<[String; 3]> = changed.chain(recorded).collect();
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let requests = Arc::<Mutex<Vec<String>>>::default();
        let log = Arc::clone(&requests);
        thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let request =
                    lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n");
                let path = request.split([' ', '?']).nth(1).unwrap_or_default();
                let found = routes.iter().find(|route| route[0] == path);
                let (status, body) = found.map_or(("200 OK", "null"), |r| (&r[1], &r[2]));
                log.lock().expect("the log").push(request);
                let _ = write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}");
            }
        });
        Self { address, requests }
    }
}

fn import_with_token(shell: &Shell, arguments: &str) -> Output {
    let mut command = shell.command(&format!("import {arguments}"));
    command.env("CONSUL_HTTP_TOKEN", TOKEN);
    finish(command, "")
}

#[track_caller]
fn import(shell: &Shell, inputs: &str) -> Value {
    let output = import_with_token(shell, &format!("{inputs} --format json"));
    assert_eq!(output.code, 0, "{inputs}: {}", output.err);
    serde_json::from_str(&output.out).expect("JSON")
}

#[track_caller]
fn assert_has(model: &Value, expected: &Value) {
    for (key, value) in expected.as_object().expect("a map") {
        assert_eq!(model[key], *value, "{key} in {}", model["scenario"]);
    }
}

/// Asserts that an estimate's interval contains `truth` and is at most `width` wide.
#[track_caller]
fn assert_covers(model: &Value, name: &str, truth: f64, width: f64) {
    let [low, high] =
        ["low", "high"].map(|end| model["estimates"][name][end].as_f64().expect("a bound"));
    assert!(low <= truth && truth <= high && high - low <= width, "{name}: {low} to {high}");
}

fn differing(model: &Value) -> Vec<&str> {
    assert!(model["checks"].as_array().is_some_and(|rows| rows.len() > 4));
    let rows =
        model["checks"].as_array().expect("a list").iter().filter(|row| row["result"] == "differs");
    rows.map(|row| row["label"].as_str().expect("a label")).collect()
}

fn warns(model: &Value, text: &str) -> bool {
    model["warnings"].to_string().contains(text)
}

#[test]
fn a_live_agent_gives_the_servers_zones_settings_and_loss() {
    let shell = recorded();
    let (consul, prometheus) = (Server::start(&shell, &[]), Server::start(&shell, &[]));
    let inputs = format!("{} --prometheus {} -o prod.yaml", consul.address, prometheus.address);
    let model = import(&shell, &inputs);
    let expected = json!({
        "release": "1.7.3", "nodes": 10, "servers": 3, "zones": {"a": 4, "b": 3, "c": 3},
        "services": {"web": 4}, "warnings": [],
        "settings": {
            "gossip_interval": "100ms", "suspicion_mult": "6", "raft_multiplier": "2",
            "encryption": "v1", "retry_join": "{nodes: servers, interval: 30s, max: 0}",
        },
    });
    assert_has(&model, &expected);
    assert_covers(&model, "loss", 0.02, 0.025);
    assert!(differing(&model).is_empty(), "{}", model["checks"]);
    assert_eq!(shell.run("run prod.yaml --seeds 1").code, 0);

    assert!(!model.to_string().contains(TOKEN));
    for (server, has_token) in [(consul, true), (prometheus, false)] {
        for request in server.requests.lock().expect("the log").iter() {
            assert!(request.starts_with("GET ") && request.contains(TOKEN) == has_token);
        }
    }
}

#[test]
fn each_estimator_covers_the_true_loss() {
    let shell = recorded();
    for (inputs, truth, width, metric) in [
        ("self.json prometheus-0.json", 0.0, 0.01, "memberlist_udp_sent"),
        ("self.json prometheus-10.json", 0.1, 0.05, "memberlist_udp_sent"),
        ("self.json client-before.txt client-after.txt", 0.1, 0.1, "memberlist_probeNode_sum"),
        // The time of a probe means nothing without the settings.
        ("members.txt client-before.txt client-after.txt", 0.1, 0.2, "memberlist_tcp_accept"),
        // The connections of joining clients are not fallback pings.
        ("consul-debug.tar.gz", 0.0, 0.03, "memberlist_tcp_accept"),
    ] {
        let model = import(&shell, inputs);
        assert_covers(&model, "loss", truth, width);
        assert_eq!(model["estimates"]["loss"]["metrics"][0], metric);
        assert_has(&model, &json!({"nodes": 10, "servers": 3}));
        // Without the settings, the number of probes disagrees.
        assert!(
            differing(&model).is_empty() != inputs.starts_with("members"),
            "{inputs}: {}",
            model["checks"]
        );
    }
}

#[test]
fn stalled_nodes_are_a_disagreement_and_not_packet_loss() {
    let shell = recorded();
    let model = import(&shell, "self.json prometheus-churn.json");
    assert_covers(&model, "loss", 0.0, 0.025);
    assert_covers(&model, "leaves", 120.0, 250.0);
    assert_eq!(differing(&model), ["Suspicions", "Flaps"]);
    assert!(model["scenario"].to_string().contains("leave: true"));
    let text = shell.run("import self.json prometheus-churn.json").out;
    assert!(text.contains("stalled nodes") && text.contains("disagrees with 2 of"), "{text}");
    assert_fits(&text);
}

#[test]
fn insufficient_metrics_give_a_query_instead_of_an_estimate() {
    let shell = recorded();
    shell.write("none.json", r#"{"status":"success","data":{"resultType":"matrix","result":[]}}"#);
    let model = import(&shell, "members.txt none.json");
    assert!(model["estimates"]["loss"].is_null() && warns(&model, "Packet loss is unknown"));
    assert!(model["query"].to_string().contains("consul_memberlist_udp_sent"));
    assert!(!model["scenario"].to_string().contains("loss:"));
}

#[test]
fn a_member_list_on_stdin_combines_with_a_config_file() {
    let shell = recorded();
    shell.write(
        "consul.hcl",
        "encrypt = \"c2VjcmV0c2VjcmV0c2VjcmV0\"\ngossip_lan { gossip_nodes = 5 }",
    );
    let output = shell.run_with("import - consul.hcl -o prod.yaml", &shell.read("members.txt"));
    let scenario = shell.read("prod.yaml");
    for line in ["nodes: 10", "servers: 3", "gossip_nodes: 5", "# consul.hcl:2"] {
        assert!(scenario.contains(line), "{line}\n{scenario}");
    }
    assert!(!format!("{scenario}{}{}", output.out, output.err).contains("c2VjcmV0"));
}

#[test]
fn the_exports_of_each_product_give_its_size_and_release() {
    let shell = recorded();
    let zones = json!({"us-east-1a": 4, "us-east-1b": 3, "us-east-1c": 3});
    for (inputs, expected) in [
        ("serf-members.txt", json!({"product": "serf", "nodes": 3})),
        ("amtool.txt", json!({"product": "alertmanager", "nodes": 3})),
        ("alertmanager-status.json", json!({"nodes": 3, "release": "0.25.0"})),
        ("nomad-servers.txt nomad-clients.txt", json!({"nodes": 5, "release": "1.11.3"})),
        ("nomad-clients.txt", json!({"product": "nomad", "nodes": 5, "servers": 3})),
        ("mimir-metrics.txt", json!({"product": "mimir", "nodes": 9, "release": "2.17.1"})),
        ("loki-metrics.txt", json!({"product": "loki", "nodes": 9, "release": "3.5.5"})),
        ("current-members.txt", json!({"nodes": 4, "servers": 3, "release": "1.22.0"})),
        ("raft.json current-nodes.json current-checks.json", json!({"zones": zones})),
        ("members.txt wan-members.txt", json!({"servers": 4, "datacenters": ["east", "west"]})),
        ("nodes.json self.json", json!({"nodes": 10, "servers": 3})),
        ("self.json checks.json", json!({"nodes": 10, "services": {"web": 4}})),
        ("members.txt nodes.json --nodes 150", json!({"nodes": 150, "servers": 3})),
    ] {
        assert_has(&import(&shell, inputs), &expected);
    }
}

#[test]
fn a_client_does_not_stand_in_for_the_servers() {
    let shell = recorded();
    assert!(warns(&import(&shell, "client-self.json"), "Raft settings are unknown"));
    let both = import(&shell, "self.json client-self.json");
    assert!(both["settings"]["raft_multiplier"] == "2" && !warns(&both, "Raft"));
}

#[test]
fn data_that_acls_hide_is_named() {
    let shell = recorded();
    let members = shell.read("filtered-members.json");
    let hidden = [
        ("/v1/agent/members", "200 OK", members.as_str()),
        ("/v1/catalog/nodes", "200 OK", "[]"),
        ("/v1/operator/raft/configuration", "403 Forbidden", "Permission denied"),
        ("/v1/catalog/services", "200 OK\r\nX-Consul-Results-Filtered-By-ACLs: true", "{}"),
    ];
    let model = import(&shell, &Server::start(&shell, &hidden).address);
    for part in ["lacks 6 of the 10 nodes", "hide the zones", "the Raft peers", "the services"] {
        assert!(warns(&model, part), "{part}: {}", model["warnings"]);
    }
    assert_has(&model, &json!({"nodes": 10, "servers": 3}));
}

#[test]
fn bad_input_is_an_error_and_writes_no_file() {
    let shell = recorded();
    let archive = fs::read(shell.folder.join("consul-debug.tar.gz")).expect("the archive");
    fs::write(shell.folder.join("cut.tar.gz"), &archive[..archive.len() - 4]).expect("a file");
    shell.write("cut.json", &shell.read("members.json")[..900]);
    shell.write("page.html", "<html><body>502 Bad Gateway</body></html>");
    let agent = |status, body| Server::start(&shell, &[("/v1/agent/self", status, body)]).address;
    let closed =
        TcpListener::bind("127.0.0.1:0").and_then(|port| port.local_addr()).expect("a port");
    for (inputs, message) in [
        ("cut.tar.gz".to_owned(), "truncated"),
        ("cut.json".to_owned(), "invalid JSON"),
        ("- self.json".to_owned(), "is empty"),
        ("nodes.json --zone-key rack".to_owned(), "the keys are consul-network-segment, zone"),
        (format!("admin:{TOKEN}@{closed}"), "refused"),
        (Server::start(&shell, &[("/v1/catalog/nodes", "502 Bad Gateway", "")]).address, "502"),
        ("page.html".to_owned(), "HTML page"),
        ("members.txt serf-members.txt".to_owned(), "one cluster at a time"),
        (agent("200 OK", "<html></html>"), "HTML page"),
        (agent("403 Forbidden", TOKEN), "permission denied"),
        (agent("302 Found\r\nLocation: http://example.com", ""), "redirects"),
        (format!("http://user:{TOKEN}@{closed}"), "refused"),
        (format!("members.txt --prometheus http://{closed}"), "refused"),
    ] {
        let output = import_with_token(&shell, &format!("{inputs} -o prod.yaml"));
        let error = output.err.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(output.code == 2 && error.contains(message), "{inputs}: {error}");
        assert!(!error.contains(TOKEN) && !shell.folder.join("prod.yaml").exists());
    }
}

#[test]
fn options_change_the_scenario_but_not_the_estimates() {
    let shell = recorded();
    let [real, changed] = ["", "--nodes 150 --loss 5%"]
        .map(|options| import(&shell, &format!("self.json prometheus-churn.json {options}")));
    let expected = json!({"nodes": 150, "estimates": real["estimates"], "checks": real["checks"]});
    assert_has(&changed, &expected);
    assert!(changed["scenario"].to_string().contains("loss: 5%"));
}

#[test]
fn scrapes_are_paired_in_each_layout() {
    let shell = recorded();
    for (index, layout) in
        ["TIME/HOST.txt", "HOST/TIME.txt", "HOST-TIME.txt", "TIME_HOST"].iter().enumerate()
    {
        for (host, time) in [("a", "before"), ("a", "after"), ("b", "before"), ("b", "after")] {
            let path = layout.replace("HOST", host).replace("TIME", time);
            shell.write(&format!("m{index}/{path}"), &shell.read(&format!("client-{time}.txt")));
        }
        let text = shell.run(&format!("import self.json m{index}")).out;
        assert!(text.contains("Metrics: 2m50s from 2 agents"), "{layout}: {text}");
    }
}

#[test]
fn conflicting_inputs_are_named() {
    let shell = recorded();
    shell.write("old.hcl", "gossip_lan { suspicion_mult = 9 }\ndns_config { allow_stale = false }");
    shell.write("live.json", &shell.read("autopilot.json").replace("true", "false"));
    let model = import(&shell, "live.json self.json checks.json old.hcl");
    assert!(warns(&model, "suspicion_mult is 6 in self.json. The scenario uses 9 from old.hcl:1"));
    assert_eq!(model["settings"]["cleanup_dead_servers"], "false");
    assert_eq!(model["settings"]["dns.allow_stale"], "false");
    let model = import(&shell, "current-members.txt prometheus.json");
    assert!(model["estimates"]["loss"].is_null() && warns(&model, "cover 10 agents"));
}

#[test]
fn the_zone_is_the_most_specific_metadata_key() {
    let shell = recorded();
    let nodes = shell.read("nodes.json").replace("consul-network-segment\":\"", "timezone\":\"UTC");
    shell.write("nodes.json", &nodes);
    assert_has(&import(&shell, "nodes.json"), &json!({"zones": {"a": 4, "b": 3, "c": 3}}));
    assert_has(&import(&shell, "nodes.json --zone-key timezone"), &json!({"zones": {"UTC": 10}}));
}

#[test]
fn the_environment_and_the_options_reach_the_servers() {
    let shell = recorded();
    let server = Server::start(&shell, &[]);
    let options = "--window 2h --selector job='consul'";
    let mut command = shell.command(&format!("import --prometheus {} {options}", server.address));
    command
        .env("CONSUL_HTTP_ADDR", server.address.replace("http://", ""))
        .env("CONSUL_HTTP_AUTH", "a:b");
    assert_eq!(finish(command, "").code, 0);
    let requests = server.requests.lock().expect("the log");
    assert!(requests[0].contains("/v1/agent/self") && requests[0].contains("Basic YTpi"));
    let query = &requests[requests.len() - 1];
    assert!(query.contains("consul%27") && query.contains("7200s") && !query.contains("Basic"));
}
