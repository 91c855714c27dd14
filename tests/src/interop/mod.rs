//! Checks `wavetank serve` and the example agent against real `serf` and `consul` binaries.

mod consul;
mod mixed;
mod serf;

use std::{
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::real_programs::guard::Guard;

/// A named group of checks. It returns an error at the first one that fails.
pub type Case = (&'static str, fn(&Lab<'_>) -> Result<(), String>);

/// All cases. They can run at the same time.
pub const CASES: [Case; 4] = [
    ("serf", |lab| serf::check(lab, false)),
    ("serf-encrypted", |lab| serf::check(lab, true)),
    ("consul", consul::check),
    ("example", mixed::check),
];

/// The gossip port of real agents.
const GOSSIP_PORT: u16 = 17_946;
/// The RPC or HTTP port of real agents.
const CLIENT_PORT: u16 = 17_373;

/// The binaries and the temporary directory of one case.
#[derive(Clone, Copy, Debug)]
pub struct Lab<'a> {
    /// The case's name.
    pub case: &'static str,
    /// The guard of all processes.
    pub guard: &'a Guard,
    /// The directory that has `wavetank` and `examples/agent`.
    pub binaries: &'a Path,
}

impl Lab<'_> {
    /// Prints a check's result, and fails unless it `holds`.
    fn check(&self, holds: bool, text: &str) -> Result<(), String> {
        holds.then(|| println!("ok    {:<15} {text}", self.case)).ok_or_else(|| text.to_owned())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.guard.folder().join(format!("{}-{name}", self.case))
    }

    /// Builds a command from a space-separated line. `wavetank` and `agent` resolve to the
    /// project's binaries.
    fn command(&self, line: &str) -> Command {
        let mut words = line.split_whitespace();
        let program = match words.next().unwrap_or_default() {
            "wavetank" => self.binaries.join("wavetank"),
            "agent" => self.binaries.join("examples/agent"),
            other => other.into(),
        };
        let mut command = self.guard.command(&program);
        command.args(words).current_dir(self.guard.folder()).env_remove("WAVETANK_ENCRYPT_KEY");
        command
    }

    /// Runs a command and returns its standard output.
    fn output(&self, line: &str) -> Result<String, String> {
        let output = self.command(line).output().map_err(|error| format!("{line}: {error}"))?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Starts a command in the background.
    fn start(&self, line: &str) -> Result<Process, String> {
        let start = || {
            let (reader, writer) = std::io::pipe()?;
            let mut command = self.command(line);
            command.stdin(Stdio::piped()).stdout(writer.try_clone()?).stderr(writer);
            Ok::<_, std::io::Error>((command.spawn()?, reader))
        };
        let (child, reader) = start().map_err(|error| format!("{line}: {error}"))?;
        let lines: Arc<Mutex<Vec<_>>> = Arc::default();
        let log = Arc::clone(&lines);
        thread::spawn(move || {
            for line in BufReader::new(reader).lines().map_while(Result::ok) {
                log.lock().expect("no thread panics").push((Instant::now(), line));
            }
        });
        Ok(Process { child, lines })
    }

    /// Starts `wavetank serve`, and returns it with the address to join.
    fn serve(&self, scenario: &str, options: &str) -> Result<(Process, String), String> {
        std::fs::write(self.path("scenario.yaml"), scenario).map_err(|error| error.to_string())?;
        let line = format!(
            "wavetank serve {0}-scenario.yaml --listen 127.0.0.1:0 -o {0}-out {options}",
            self.case
        );
        let server = self.start(&line)?;
        let (_, line) = server.wait_for("Join address: ", 20)?;
        Ok((server, line.rsplit(' ').next().unwrap_or_default().to_owned()))
    }

    /// Stops `wavetank serve` as Ctrl-C does, and returns its run from `report.json`.
    fn report(&self, mut server: Process) -> Result<Value, String> {
        self.output(&format!("kill -INT {}", server.child.id()))?;
        server.child.wait().map_err(|error| error.to_string())?;
        let text =
            std::fs::read_to_string(self.path("out/report.json")).map_err(|e| e.to_string())?;
        Ok(serde_json::from_str::<Value>(&text).map_err(|e| e.to_string())?["runs"][0].take())
    }
}

/// A background process, which is killed when dropped.
struct Process {
    child: Child,
    /// Its output, with the time at which each line arrived.
    lines: Arc<Mutex<Vec<(Instant, String)>>>,
}

impl Process {
    /// Returns the first line that contains `text`, waiting for it for at most `seconds`.
    fn wait_for(&self, text: &str, seconds: u64) -> Result<(Instant, String), String> {
        let lines = || self.lines.lock().expect("no thread panics");
        poll(seconds, || lines().iter().find(|line| line.1.contains(text)).cloned()).ok_or_else(
            || {
                let last: Vec<String> =
                    lines().iter().rev().take(8).rev().map(|line| line.1.clone()).collect();
                format!("no `{text}` within {seconds}s; the last output was:\n{}", last.join("\n"))
            },
        )
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// Calls `attempt` until it returns a value, for at most `seconds`.
fn poll<T>(seconds: u64, attempt: impl Fn() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + Duration::from_secs(seconds);
    loop {
        match attempt() {
            None if Instant::now() < deadline => thread::sleep(Duration::from_millis(250)),
            result => return result,
        }
    }
}
