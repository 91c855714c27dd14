//! `make real-consul`: compares the elections of real Consul servers on loopback with their
//! simulation.

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, ExitCode, Stdio},
    sync::mpsc::{Receiver, channel},
    thread,
    time::{Duration, Instant},
};

use rayon::prelude::*;
use serde_json::json;
use wavetank::Scenario;
use wavetank_protocol::rng::{Rng, RngKeys};
use wavetank_sim_core::cluster::Simulation;
use wavetank_tests::{
    fidelity::{
        stats,
        table::{self, Row},
    },
    real_programs::{Program, guard::Guard, jitter::Jitter, loopback},
};

/// The time after which no new trial starts.
const MEASURING: Duration = Duration::from_secs(150);
/// The longest wait for a leader.
const PATIENCE: Duration = Duration::from_secs(25);
/// Number of simulated trials per case.
const SEEDS: u64 = 2000;
/// Number of samples of the measured size that are drawn from the simulated trials.
const REPLICATES: usize = 1000;
/// The ports for RPC, LAN gossip and WAN gossip.
const PORTS: [u16; 3] = [18_300, 18_301, 18_302];

/// A leader fault, with `raft_multiplier` 1.
struct Case {
    servers: usize,
    /// The scenario action, and the signal that has the same effect.
    fault: (&'static str, &'static str),
    /// Number of clusters that run at the same time.
    clusters: usize,
}

const CASES: [Case; 3] = [
    Case { servers: 3, fault: ("crash", "KILL"), clusters: 2 },
    Case { servers: 3, fault: ("pause", "STOP"), clusters: 1 },
    Case { servers: 5, fault: ("crash", "KILL"), clusters: 2 },
];

/// The time in seconds from the fault to a new leader, and the number of terms that it took.
type Trial = (f64, f64);

pub fn main() -> ExitCode {
    match compare() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(99),
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::from(1)
        }
    }
}

/// Prints the comparison and returns whether every row agrees.
fn compare() -> Result<bool, String> {
    let (version, measured) = measure()?;
    let mut rows = Vec::new();
    for (case, measured) in CASES.iter().zip(&measured) {
        rows.extend(case.rows(measured, &case.simulate(&version)?));
    }
    let judgement = table::judge(&rows);
    println!("Consul {version}, raft_multiplier 1. Times are from the fault to a new leader.\n");
    print!("{}\n{judgement}", table::markdown(&rows, &judgement));
    Ok(judgement.holds())
}

/// Measures all cases at once. Returns Consul's version and each case's trials.
fn measure() -> Result<(String, Vec<Vec<Trial>>), String> {
    let guard = &Guard::start(MEASURING + 3 * PATIENCE)
        .map_err(|e| format!("cannot start the cleanup process: {e}"))?;
    let program = &Program::find(guard, Path::new("consul"), "version")
        .ok_or("`consul` not found; install it and add it to PATH")?;
    eprintln!("measuring {} for {}s ...", program.version, MEASURING.as_secs());
    let end = Instant::now() + MEASURING;
    let series = move |case: &Case| -> Result<Vec<Trial>, String> {
        let block = loopback::free_block(case.servers, PORTS[1], PORTS[0])?;
        let next = || (Instant::now() < end).then(|| case.trial(guard, program, &block));
        std::iter::from_fn(next).collect()
    };
    let mut trials = vec![Vec::new(); CASES.len()];
    thread::scope(|scope| {
        let cases = (0..CASES.len()).flat_map(|i| vec![i; CASES[i].clusters]);
        let threads: Vec<_> = cases.map(|i| (i, scope.spawn(move || series(&CASES[i])))).collect();
        for (i, thread) in threads {
            trials[i].extend(thread.join().expect("a trial does not panic")?);
        }
        Ok::<_, String>(())
    })?;
    Ok((program.version.trim_start_matches("Consul v").to_owned(), trials))
}

/// A server that has entered Raft's leader state.
struct Election {
    server: usize,
    term: f64,
    at: Instant,
}

/// Running servers, which are killed when this value is dropped.
struct Servers(Vec<Child>);

impl Drop for Servers {
    fn drop(&mut self) {
        for server in &mut self.0 {
            let _ = server.kill().and_then(|()| server.wait());
        }
    }
}

impl Case {
    /// Starts a new cluster and returns the elections from its logs, timed as the lines arrive.
    fn start(
        &self,
        guard: &Guard,
        program: &Program,
        block: &str,
    ) -> std::io::Result<(Servers, Receiver<Election>)> {
        let addresses: Vec<_> = (0..self.servers).map(|i| loopback::address(block, i)).collect();
        let (mut servers, (sender, elections)) = (Servers(Vec::new()), channel());
        for (server, address) in addresses.iter().enumerate() {
            let data = guard.folder().join(address);
            let _ = fs::remove_dir_all(&data);
            let config = json!({
                "server": true, "bootstrap_expect": self.servers, "data_dir": data,
                "node_name": format!("server-{server}"), "bind_addr": address,
                "retry_join": addresses, "performance": {"raft_multiplier": 1},
                "client_addr": address, "disable_update_check": true,
                "ports": {"server": PORTS[0], "serf_lan": PORTS[1], "serf_wan": PORTS[2]},
            });
            let file = guard.folder().join(format!("{address}.json"));
            fs::write(&file, config.to_string())?;
            let mut command = guard.command(&program.path);
            command.args(["agent", "-config-file"]).arg(file);
            command.stderr(fs::File::create(guard.folder().join(format!("{address}.err")))?);
            let mut child = command.stdout(Stdio::piped()).spawn()?;
            let log = BufReader::new(child.stdout.take().expect("stdout is piped"));
            servers.0.push(child);
            let sender = sender.clone();
            thread::spawn(move || {
                let mut term = f64::NAN;
                for line in log.lines().map_while(Result::ok) {
                    let line = line.to_lowercase();
                    if line.contains("entering candidate state") {
                        let number = line.rsplit([' ', '=']).next().and_then(|n| n.parse().ok());
                        term = number.unwrap_or(f64::NAN);
                    } else if line.contains("entering leader state") {
                        let _ = sender.send(Election { server, term, at: Instant::now() });
                    }
                }
            });
        }
        Ok((servers, elections))
    }

    /// Forms a cluster, signals its leader at a random time and waits for the next leader.
    fn trial(&self, guard: &Guard, program: &Program, block: &str) -> Result<Trial, String> {
        let (servers, elections) =
            self.start(guard, program, block).map_err(|e| format!("cannot start Consul: {e}"))?;
        let next = |when: &str| match elections.recv_timeout(PATIENCE) {
            Ok(election) if election.term.is_nan() => Err("Consul's log has no terms".to_owned()),
            Ok(election) => Ok(election),
            Err(_) => {
                let file = guard.folder().join(loopback::address(block, 0) + ".err");
                let errors = fs::read_to_string(file).unwrap_or_default();
                Err(format!("Consul elected no leader {when}; its first server said:\n{errors}"))
            }
        };
        let mut old = next("after the start")?;
        let quiet = Duration::from_secs_f64(2.0 + Jitter::from_clock().up_to(3));
        while let Ok(later) = elections.recv_timeout(quiet) {
            old = later;
        }
        let kill = format!("kill -{} {}", self.fault.1, servers.0[old.server].id());
        let status = guard.command(Path::new("/bin/sh")).args(["-c", &kill]).status();
        let fault = Instant::now();
        if !status.is_ok_and(|status| status.success()) {
            return Err(format!("`{kill}` failed"));
        }
        let new = next("after the fault")?;
        Ok(((new.at - fault).as_secs_f64(), new.term - old.term))
    }

    /// Simulates [`SEEDS`] trials of a Consul release.
    fn simulate(&self, version: &str) -> Result<Vec<Trial>, String> {
        let Self { servers, fault: (action, _), .. } = self;
        let text = format!(
            "version: 1
name: real-consul
duration: 20s
cluster:
  preset: consul-lan
  nodes: {servers}
  consul: {{version: \"{version}\", servers: {servers}, raft_multiplier: 1, writers: 0}}
network: {{latency: 100us}}
timeline:
  - {{at: {{from: 2s, to: 5s}}, {action}: leader}}
"
        );
        let plan = Scenario::raw("real-consul", &text).check().map_err(|e| e.to_string())?.plan;
        let trial = |seed| {
            let run = Simulation::run(&plan, seed);
            let time =
                run.samples.iter().find(|s| s.metric.name == "leader.election_time")?.value?;
            let curves = run.curves.iter().filter(|curve| curve.curve == "raft.term");
            let terms = stats::sorted(curves.flat_map(|c| &c.points).map(|point| Some(point.1)));
            Some((time as f64 / 1e9, terms.last()? - terms.first()?))
        };
        let trials: Option<_> = (1..=SEEDS).into_par_iter().map(trial).collect();
        trials.ok_or_else(|| "a simulated cluster elected no leader".to_owned())
    }

    /// Compares the measured statistics with those of simulated samples of the same size.
    fn rows(&self, measured: &[Trial], simulated: &[Trial]) -> Vec<Row> {
        let mut rng = RngKeys::new(1).stream(0);
        let mut draw = |_| simulated[rng.below(simulated.len() as u32) as usize];
        let replicate = |_| statistics(&(0..measured.len()).map(&mut draw).collect::<Vec<_>>());
        let replicates: Vec<_> = (0..REPLICATES).map(replicate).collect();
        let case = format!("{} servers, {}, n={}", self.servers, self.fault.0, measured.len());
        let row = |(i, (name, value)): (usize, (&str, f64))| {
            let draws = replicates.iter().map(|statistics| statistics[i].1).collect();
            Row::from_draws(&case, name.to_owned(), value, draws)
        };
        statistics(measured).into_iter().enumerate().map(row).collect()
    }
}

fn statistics(trials: &[Trial]) -> [(&'static str, f64); 4] {
    let times = stats::sorted(trials.iter().map(|trial| Some(trial.0)));
    let terms: Vec<f64> = trials.iter().map(|trial| trial.1).collect();
    let [p10, median, p90] = [0.1, 0.5, 0.9].map(|share| stats::quantile(&times, share));
    [("p10 (s)", p10), ("median (s)", median), ("p90 (s)", p90), ("terms", stats::mean(&terms))]
}
