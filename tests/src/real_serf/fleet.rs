//! Runs Serf agents and timestamps their log lines.
//!
//! The agents' own timestamps have one-second resolution. Because agents log each event as it
//! happens, a thread per agent reads the output and records the time on a monotonic clock.

use std::{
    io::{BufRead as _, BufReader, Read},
    process::{Child, Stdio},
    sync::{Arc, Condvar, Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

use crate::real_programs::{
    Program,
    guard::Guard,
    loopback::{address, free_block},
};

/// Gossip port of every agent.
const GOSSIP: u16 = 7946;
/// RPC port of every agent.
const RPC: u16 = 7373;

/// A line of output from an agent or client.
#[derive(Clone, Debug)]
pub struct Line {
    /// Time from the fleet's start until the line was read.
    pub at: Duration,
    /// The agent or client number.
    pub who: usize,
    /// The text without its timestamp and log level.
    pub text: String,
}

/// All lines so far.
#[derive(Debug)]
struct Lines {
    all: Mutex<Vec<Line>>,
    more: Condvar,
    origin: Instant,
}

impl Lines {
    fn read(self: Arc<Self>, who: usize, from: impl Read + Send + 'static) {
        thread::spawn(move || {
            for line in BufReader::new(from).lines().map_while(Result::ok) {
                let at = self.origin.elapsed();
                // `    2006/01/02 15:04:05 [INFO] serf: ...`
                let text = line.split_once("] ").map_or(line.as_str(), |l| l.1).trim().to_owned();
                self.all.lock().unwrap_or_else(PoisonError::into_inner).push(Line {
                    at,
                    who,
                    text,
                });
                self.more.notify_all();
            }
        });
    }
}

/// The agents in one cluster.
#[derive(Debug)]
pub struct Fleet<'a> {
    guard: &'a Guard,
    program: &'a Program,
    names: Vec<String>,
    block: String,
    agents: Vec<Option<Child>>,
    /// The number that the next client gets.
    next_client: usize,
    lines: Arc<Lines>,
}

impl<'a> Fleet<'a> {
    /// Creates a fleet with no running agents. Fails if no loopback address block is free.
    pub fn new(guard: &'a Guard, program: &'a Program, names: &[String]) -> Result<Self, String> {
        let block = free_block(names.len(), GOSSIP, RPC)?;
        let lines = Lines { all: Mutex::default(), more: Condvar::new(), origin: Instant::now() };
        Ok(Self {
            guard,
            program,
            names: names.to_vec(),
            block,
            agents: names.iter().map(|_| None).collect(),
            next_client: names.len(),
            lines: Arc::new(lines),
        })
    }

    /// Returns the time since the fleet's start.
    pub fn now(&self) -> Duration {
        self.lines.origin.elapsed()
    }

    /// Waits until a time since the fleet's start.
    pub fn sleep_until(&self, at: Duration) {
        thread::sleep(at.saturating_sub(self.now()));
    }

    /// Returns an agent's name.
    pub fn name(&self, who: usize) -> &str {
        &self.names[who]
    }

    /// Returns an agent's IP address.
    pub fn address(&self, who: usize) -> String {
        address(&self.block, who)
    }

    /// Agents that were started and not ended by [`Self::kill`] or [`Self::forget`].
    pub fn running(&self) -> Vec<usize> {
        (0..self.agents.len()).filter(|&i| self.agents[i].is_some()).collect()
    }

    /// Starts an agent with LAN settings and a query handler. If `via` is set, the agent
    /// immediately joins through that agent.
    pub fn start(&mut self, who: usize, via: Option<usize>) -> Result<(), String> {
        let (ip, name) = (self.address(who), self.names[who].clone());
        let mut command = self.guard.command(&self.program.path);
        command
            .args(["agent", "-node", &name, "-profile", "lan", "-log-level", "debug"])
            .args(["-bind", &format!("{ip}:{GOSSIP}"), "-rpc-addr", &format!("{ip}:{RPC}")])
            .args(["-event-handler", "query=echo yes"])
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        if let Some(via) = via {
            command.args(["-join", &self.address(via)]);
        }
        let mut child = command.spawn().map_err(|e| format!("cannot start agent {name}: {e}"))?;
        let out = child.stdout.take().expect("stdout is piped");
        Arc::clone(&self.lines).read(who, out);
        self.agents[who] = Some(child);
        Ok(())
    }

    /// Kills an agent with SIGKILL and returns the time.
    pub fn kill(&mut self, who: usize) -> Duration {
        let at = self.now();
        if let Some(mut child) = self.agents[who].take() {
            let _ = child.kill();
            let _ = child.wait();
        }
        at
    }

    /// Removes a leaving agent from the list of running agents.
    pub fn forget(&mut self, who: usize) {
        if let Some(mut child) = self.agents[who].take() {
            thread::spawn(move || child.wait());
        }
    }

    /// Runs a client command against an agent. Returns the client number used for its output lines.
    pub fn client(&mut self, at: usize, command: &str, args: &[&str]) -> Result<usize, String> {
        let rpc = format!("-rpc-addr={}:{RPC}", self.address(at));
        let mut child = self
            .guard
            .command(&self.program.path)
            .args([command, &rpc])
            .args(args)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .map_err(|e| format!("cannot start `serf {command}`: {e}"))?;
        let number = self.next_client;
        self.next_client += 1;
        let out = child.stdout.take().expect("stdout is piped");
        Arc::clone(&self.lines).read(number, out);
        thread::spawn(move || child.wait());
        Ok(number)
    }

    /// Waits up to `patience` for the first matching line from an agent or client since a given
    /// time.
    pub fn wait_for_line(
        &self,
        who: usize,
        since: Duration,
        patience: Duration,
        fits: impl Fn(&str) -> bool,
    ) -> Option<Line> {
        let end = self.now() + patience;
        let mut lines = self.lines.all.lock().unwrap_or_else(PoisonError::into_inner);
        let mut seen = 0;
        loop {
            let fresh = &lines[seen..];
            let found = fresh.iter().find(|l| l.who == who && l.at >= since && fits(&l.text));
            if let Some(line) = found {
                return Some(line.clone());
            }
            seen = lines.len();
            let left = end.saturating_sub(self.now());
            if left.is_zero() {
                return None;
            }
            let waited = self.lines.more.wait_timeout(lines, left);
            lines = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    /// Returns the milliseconds from `begin` until each agent first logged a matching line.
    ///
    /// `begin` is itself the time of a log line, which may have been read after lines that it
    /// caused. All lines after `since` therefore count, and any read before `begin` count as 0ms.
    pub fn first_times(
        &self,
        agents: &[usize],
        (since, begin): (Duration, Duration),
        patience: Duration,
        fits: impl Fn(&str) -> bool,
    ) -> Vec<Option<f64>> {
        let end = self.now() + patience;
        let one = |&who: &usize| {
            let line = self.wait_for_line(who, since, end.saturating_sub(self.now()), &fits)?;
            Some(line.at.saturating_sub(begin).as_secs_f64() * 1e3)
        };
        agents.iter().map(one).collect()
    }

    /// Returns all lines so far from one agent or client.
    pub fn lines_of(&self, who: usize) -> Vec<Line> {
        let lines = self.lines.all.lock().unwrap_or_else(PoisonError::into_inner);
        lines.iter().filter(|l| l.who == who).cloned().collect()
    }
}

impl Drop for Fleet<'_> {
    fn drop(&mut self) {
        for who in 0..self.agents.len() {
            self.kill(who);
        }
    }
}
