//! Runs the cases on real Alertmanagers.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write as _},
    net::TcpStream,
    process::Child,
    thread,
    time::{Duration, Instant},
};

use super::{
    case::{
        API, Alerts, Case, Found, GOSSIP, GOSSIP_INTERVAL, LATE, PATIENCE, READY, SILENCES,
        configuration,
    },
    receiver::Receiver,
};
use crate::real_programs::{
    Program,
    guard::Guard,
    jitter::Jitter,
    loopback::{address, free_block},
};

/// A silence with a 20-character comment.
const SILENCE: &str = r#"{
    "matchers": [{"name": "a", "value": "b", "isRegex": false, "isEqual": true}],
    "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2099-01-01T00:00:00Z",
    "createdBy": "x", "comment": "aaaaaaaaaaaaaaaaaaaa"
}"#;

/// Measures a case, and stops its cluster before returning.
pub fn measure(guard: &Guard, program: &Program, case: &Case) -> io::Result<Found> {
    eprintln!("{} ...", case.name);
    let takes = Duration::from_millis(case.alerts.map_or(0, |alerts| alerts.takes));
    let receiver = Receiver::start(takes)?;
    let block = free_block(case.peers, GOSSIP, API).map_err(io::Error::other)?;
    let mut peers = Peers { block, started: Instant::now(), processes: Vec::new() };
    peers.start(guard, program, case, &configuration(&receiver.address.to_string()))?;
    let Some(alerts) = case.alerts else { return peers.set_silences() };
    peers.fire(&alerts)?;
    Ok(receiver.found())
}

/// A cluster's peers. Dropping this value stops their processes.
struct Peers {
    block: String,
    started: Instant,
    processes: Vec<Child>,
}

impl Peers {
    /// Starts the peers and waits until they are ready.
    fn start(
        &mut self,
        guard: &Guard,
        program: &Program,
        case: &Case,
        configuration: &str,
    ) -> io::Result<()> {
        let folder = guard.folder().join(&self.block);
        let file = folder.join("alertmanager.yml");
        fs::create_dir(&folder)?;
        fs::write(&file, configuration)?;
        let log = |peer| folder.join(format!("{peer}.log"));
        let mut delays = Jitter::from_clock();
        for peer in 0..case.peers {
            let within = delays.up_to(GOSSIP_INTERVAL) as u64;
            self.sleep_until(GOSSIP_INTERVAL * peer as u64 + within);
            let mut command = guard.command(&program.path);
            command
                .args(case.flags(&self.block, peer))
                .arg(format!("--web.listen-address={}:{API}", address(&self.block, peer)))
                .arg(format!("--config.file={}", file.display()))
                .arg(format!("--storage.path={}", folder.join(peer.to_string()).display()))
                .arg("--log.level=error")
                .stderr(File::create(log(peer))?);
            self.processes.push(command.spawn()?);
        }
        self.sleep_until(READY);
        for peer in 0..case.peers {
            let status = self.request(peer, "GET /api/v2/status", "").map_err(|e| {
                let log = fs::read_to_string(log(peer)).unwrap_or_default();
                io::Error::other(format!("{e}; {}", log.lines().last().unwrap_or_default()))
            })?;
            let known = status.matches("\"address\":").count();
            if known != case.peers || !status.contains("\"status\":\"ready\"") {
                return Err(io::Error::other(format!("timed out waiting for a peer: {status}")));
            }
        }
        Ok(())
    }

    /// Waits until a time in milliseconds since the start.
    fn sleep_until(&self, at: u64) {
        thread::sleep(Duration::from_millis(at).saturating_sub(self.started.elapsed()));
    }

    /// Sends a request such as `GET /path` to a peer's API and returns the response body. Fails if
    /// the request is rejected.
    fn request(&self, peer: usize, request: &str, content: &str) -> io::Result<String> {
        let (mut stream, mut answer) =
            (TcpStream::connect((address(&self.block, peer), API))?, String::new());
        // With HTTP/1.0, the response ends when the connection closes.
        let head = format!("{request} HTTP/1.0\r\nContent-Type: application/json");
        let text = format!("{head}\r\nContent-Length: {}\r\n\r\n{content}", content.len());
        stream.write_all(text.as_bytes())?;
        stream.read_to_string(&mut answer)?;
        match answer.split_once("\r\n\r\n") {
            Some((head, content)) if head.contains(" 200 OK") => Ok(content.to_owned()),
            _ => Err(io::Error::other(format!("`{request}` failed: {answer}"))),
        }
    }

    /// Creates silences on random peers, each after the previous one has reached all peers or is
    /// late.
    fn set_silences(&self) -> io::Result<Found> {
        let mut random = Jitter::from_clock();
        let silence = |_| {
            thread::sleep(Duration::from_secs_f64(random.up_to(GOSSIP_INTERVAL) / 1e3));
            self.time_to_all(random.up_to(self.processes.len() as u64) as usize)
        };
        (0..SILENCES).map(silence).collect()
    }

    /// Creates a silence on a peer. Returns the milliseconds from the response until the request
    /// that finds it on the last peer, or `None` if it is late. Request latency is excluded.
    fn time_to_all(&self, peer: usize) -> io::Result<Option<f64>> {
        let answer = self.request(peer, "POST /api/v2/silences", SILENCE)?;
        let begin = Instant::now();
        // `{"silenceID":"..."}`
        let id = answer.split('"').nth(3).unwrap_or_default();
        let request = format!("GET /api/v2/silence/{id}");
        let mut without: Vec<usize> = (0..self.processes.len()).collect();
        let mut time = Duration::ZERO;
        while !without.is_empty() && time < Duration::from_millis(LATE) {
            thread::sleep(Duration::from_millis(2));
            without.retain(|&peer| {
                time = begin.elapsed();
                self.request(peer, &request, "").is_err()
            });
        }
        Ok(without.is_empty().then_some(time.as_secs_f64() * 1e3))
    }

    /// Fires the alert groups and waits for their notifications.
    fn fire(&self, alerts: &Alerts) -> io::Result<()> {
        // The label is stored in the notification log, so its length determines how many entries
        // fit in a packet.
        let digits = alerts.groups.to_string().len();
        for group in 0..alerts.groups {
            self.sleep_until(alerts.from + 1000 * group / alerts.rate);
            let labels = format!(r#"{{"alertname": "Down", "group": "{group:0digits$}"}}"#);
            let content = format!(r#"[{{"labels": {labels}}}]"#);
            for peer in 0..self.processes.len() {
                self.request(peer, "POST /api/v2/alerts", &content)?;
            }
        }
        self.sleep_until(alerts.from + 1000 * alerts.groups / alerts.rate + PATIENCE);
        Ok(())
    }
}

impl Drop for Peers {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
