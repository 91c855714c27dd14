//! Tests of `wavetank serve` that need no agent. `tests/tests/all/serve.rs` has the others.

use std::{
    io::{BufRead, BufReader, Read},
    net::{TcpListener, TcpStream},
    process::Command,
};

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

#[test]
fn ctrl_c_prints_the_report() {
    for (scenario, code) in [("", 0), ("small.yaml", 130)] {
        let shell = Shell::new();
        let mut child = shell
            .command(&format!("serve {scenario} --listen 127.0.0.1:0"))
            .spawn()
            .expect("the binary");
        let mut out = BufReader::new(child.stdout.take().expect("its output"));
        let mut lines = (&mut out).lines().map_while(Result::ok);
        let address = lines.find_map(|line| Some(line.strip_prefix("Join address: ")?.to_owned()));
        TcpStream::connect(address.expect("an address")).expect("a listener");
        assert!(
            Command::new("kill")
                .args(["-INT", &child.id().to_string()])
                .status()
                .expect("kill")
                .success()
        );
        let mut report = String::new();
        out.read_to_string(&mut report).expect("a report");
        assert_eq!(child.wait().expect("the exit status").code(), Some(code), "{report}");
        assert!(report.contains("real time") && report.contains("none joined"), "{report}");
        assert_fits(&report);
    }
}
