//! Tests of `wavetank serve` as a process. `tests/tests/all/serve.rs` has the others.

use std::{
    io::{BufRead, BufReader, Read},
    net::{SocketAddr, TcpListener, TcpStream},
    process::{Child, ChildStdout, Command},
    time::{Duration, Instant},
};

use wavetank::protocol::{Config, Serf, Tags};
use wavetank_tests::endpoints::sockets::Agent;

use crate::{Shell, assert_fits, finish};

const KEY: &str = "c2VjcmV0LXNlY3JldC0xNg==";

#[test]
fn unsafe_or_impossible_requests_report_a_clear_error() {
    let (shell, taken) = (Shell::new(), TcpListener::bind("127.0.0.1:0").expect("a port"));
    let in_use = format!("--listen {}", taken.local_addr().expect("an address"));
    for (arguments, code, text) in [
        ("--listen 192.0.2.1:7946", 2, "`--allow CIDR`"),
        ("--listen 0.0.0.0:7946 --allow 0.0.0.0/0", 2, "use a specific one"),
        (in_use.as_str(), 1, "pass another `--listen` port"),
        ("--preset dskit", 2, "only memberlist and Serf"),
        ("--preset consul-lan --set cluster.consul.servers=3", 2, "simulated servers"),
        ("--set encryption=v1", 2, "--keyring FILE"),
        (&format!("--keyring {KEY}"), 2, "cannot read the `--keyring` file"),
        ("--seeds 3", 2, "runs once"),
    ] {
        let output = shell.run(&format!("serve {arguments}"));
        assert!(output.code == code && output.err.contains(text), "{arguments}: {}", output.err);
        assert!(output.out.is_empty() && !output.err.contains(KEY));
    }
}

#[test]
fn too_few_file_descriptors_are_a_clear_error() {
    let script =
        format!("ulimit -n 500; exec {} serve --nodes 300", env!("CARGO_BIN_EXE_wavetank"));
    let output = Command::new("sh").args(["-c", &script]).output().expect("a shell");
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("300 nodes need 888, but the limit is 500"), "{error}");
    assert!(error.contains("`--nodes 106`") && output.status.code() == Some(1), "{error}");
}

#[test]
fn keys_appear_in_no_output() {
    let shell = Shell::new();
    let mut command = shell
        .command("serve --listen 127.0.0.1:0 --set duration=1s --allow 192.0.2.0/24 --full -o out");
    command.env("WAVETANK_ENCRYPT_KEY", KEY);
    let output = finish(command, "");
    assert!(output.err.starts_with("warning: agents in 192.0.2.0/24 can join"), "{}", output.err);
    assert!(shell.read("out/scenario.yaml").contains("primary: 0"));
    let files = ["report.json", "report.html", "scenario.yaml"]
        .map(|name| shell.read(&format!("out/{name}")));
    assert!(!(files.concat() + &output.out + &output.err).contains(KEY));
}

/// Starts `serve`, and returns the process, its output and its join address.
fn start(shell: &Shell, arguments: &str) -> (Child, BufReader<ChildStdout>, SocketAddr) {
    let mut command = shell.command(&format!("serve {arguments} --listen 127.0.0.1:0"));
    let mut child = command.spawn().expect("the binary");
    let mut out = BufReader::new(child.stdout.take().expect("its output"));
    let mut lines = (&mut out).lines().map_while(Result::ok);
    let address = lines.find_map(|line| line.strip_prefix("Join address: ")?.parse().ok());
    (child, out, address.expect("an address"))
}

fn signal(child: &Child, name: &str) {
    let status = Command::new("kill").args([name, &child.id().to_string()]).status();
    assert!(status.expect("kill").success());
}

#[test]
fn a_run_fails_if_its_agent_never_joins() {
    let shell = Shell::new();
    let start = "version: 1\nname: t\nduration: 200ms\ncluster: {nodes: 3, real_agents: [web]}\n";
    shell.write("t.yaml", &format!("{start}timeline: [{{at: 0s, await-join: web}}]"));
    for (arguments, reason) in [
        ("t.yaml", "web never joined"),
        ("t.yaml --wait --wait-timeout 100ms", "web did not join within 100ms"),
        ("--nodes 3 --wait --wait-timeout 100ms", "no agent joined within 100ms"),
    ] {
        let output = shell.run(&format!("serve {arguments} --listen 127.0.0.1:0"));
        let last = output.out.lines().last().unwrap_or_default();
        assert!(
            last.starts_with("FAIL: ") && last.contains(reason),
            "{}{}",
            output.out,
            output.err
        );
        assert_eq!(output.code, 99);
    }
}

#[test]
fn simulated_clients_are_in_the_datacenter_of_the_config_file() {
    let shell = Shell::new();
    shell.write("agent.hcl", "datacenter = \"East\"\ngossip_lan { probe_interval = \"2s\" }\n");
    let (child, _out, address) = start(&shell, "--config agent.hcl --nodes 3");
    let mut agent = Agent::new(|own| {
        let mut config = Config::lan("server", own);
        config.tags = Tags::from([("role".into(), "consul".into()), ("dc".into(), "east".into())]);
        let mut node = Serf::new(config, Instant::now()).expect("valid settings");
        node.join(Instant::now(), &[address]).expect("a join");
        node
    });
    let deadline = Instant::now() + Duration::from_secs(20);
    while agent.node.members().count() < 4 && Instant::now() < deadline {
        agent.step();
        std::thread::sleep(Duration::from_millis(5));
    }
    signal(&child, "-INT");
    let notes = child.wait_with_output().expect("its output").stderr;
    let notes = String::from_utf8_lossy(&notes);
    let in_east = agent.node.members().filter(|member| member.tags["dc"] == "east");
    assert!(in_east.count() == 4 && !notes.contains("ignored"), "{notes}");
}

#[test]
fn a_signal_prints_and_writes_the_report() {
    for (name, scenario, code) in
        [("-INT", "", 0), ("-INT", "small.yaml", 130), ("-HUP", "small.yaml", 130)]
    {
        let shell = Shell::new();
        // A long probe interval tolerates lag on a busy machine.
        let arguments = format!("{scenario} --set probe_interval=20s -o out");
        let (mut child, mut out, address) = start(&shell, &arguments);
        TcpStream::connect(address).expect("a listener");
        signal(&child, name);
        let mut report = String::new();
        out.read_to_string(&mut report).expect("a report");
        assert_eq!(child.wait().expect("the exit status").code(), Some(code), "{report}");
        assert!(
            report.contains("real time") && report.contains("No real agent joined"),
            "{report}"
        );
        assert_fits(&report);
        assert!(shell.read("out/report.json").contains("real_agents"));
    }
}
