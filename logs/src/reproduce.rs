//! Writes a scenario that reproduces an incident, and compares its logs with the real ones.

use std::fmt::Write;

use wavetank::{
    Error, Scenario,
    operator::{self, Level, Message, Message::*},
    scenarios::{Release, Software},
};

use crate::{Cause, Incident, Millis, Reader, SECOND};

/// The simulated time of the first fault, and the longest simulated incident, in seconds.
const START: Millis = 30;
const LONGEST: Millis = 900;
const MAX_OUTAGES: usize = 10;
/// The largest simulated cluster. Its logs are kept in memory.
const MAX_NODES: usize = 300;
/// A release of both Consul and Nomad in which a returning server can depose the leader.
const WITHOUT_PRE_VOTE: &str = "1.7.0";
/// The number of runs whose logs are counted.
const RUNS: u32 = 3;
/// The largest distance of a scenario that reproduces an incident.
const SIMILAR: f64 = 0.6;
/// The messages that are compared, with their labels.
const KEY_MESSAGES: [(Message, &str); 16] = [
    (Suspect, "Suspect has failed"),
    (Failed, "EventMemberFailed"),
    (Refuted, "Refuting a message"),
    (UdpFailed, "UDP probes failed"),
    (FallbackFailed, "Failed fallback ping"),
    (Marked, "Marking as failed"),
    (SyncFailed, "Push/Pull failed"),
    (Undecryptable, "No keys could decrypt"),
    (WrongLabel, "Unacceptable label"),
    (Conflict, "Conflicting address"),
    (RpcFailed, "Failed to get conn"),
    (LeaderTimeout, "Heartbeat timeout reached"),
    (ElectionTimeout, "Election timeout reached"),
    (NewerTerm, "Peer has newer term"),
    (NoPeers, "No known peers"),
    (NotVoter, "Not part of the configuration"),
];

/// A scenario for an incident.
#[derive(Clone, Debug)]
pub struct Reproduction {
    /// The cause that the scenario has.
    pub cause: Cause,
    /// The scenario as YAML.
    pub scenario: String,
    /// The key messages that the real or the simulated logs have.
    pub counts: Vec<Count>,
    /// Whether the simulated logs have about the same key messages as the real ones.
    pub is_similar: bool,
    /// The fraction of those messages that only one side has, from 0 to 1. The logs of the faulty
    /// nodes and those of the others are compared separately.
    distance: f64,
}

/// The number of lines with one message.
#[derive(Clone, Debug, PartialEq)]
pub struct Count {
    /// The message, in short.
    pub label: &'static str,
    /// The number in the real logs.
    pub observed: usize,
    /// The mean number in as many simulated logs, rounded.
    pub simulated: usize,
}

impl Cause {
    /// Returns the events that may have this cause. `NODES` selects their nodes, and `TIME` is the
    /// length of an outage. `A|B` stands for two events, one with each value. The nodes of a `join`
    /// start stopped, with the settings after the semicolon.
    const fn faults(self) -> &'static [&'static str] {
        match self {
            Self::Frozen | Self::FrozenLeader => &["for: TIME, pause: {nodes: NODES}"],
            Self::Starved => &["for: TIME, starve: {nodes: NODES, severity: 50%|70%|90% }"],
            Self::Stopped | Self::StoppedLeader | Self::LostQuorum => {
                &["restart: {nodes: NODES, delay: TIME}"]
            }
            Self::Partition | Self::IsolatedLeader | Self::HigherTerm => {
                &["for: TIME, partition: {nodes: NODES}"]
            }
            Self::OneWay => &["for: TIME, partition: {nodes: NODES, direction: to|from }"],
            Self::ClosedUdp => &["for: TIME, block: {nodes: NODES, protocol: udp}"],
            Self::ClosedTcp => &["for: TIME, block: {nodes: NODES, protocol: tcp, direction: in}"],
            Self::UnreachableAddress => &["for: TIME, bad-address: {nodes: NODES}"],
            Self::LossyPath => &["for: TIME, loss: {nodes: NODES, probability: 20%|35%|50%|70% }"],
            Self::Latency => &["for: TIME, delay: {nodes: NODES, latency: 300ms|450ms|600ms|3s }"],
            Self::Loss => &["for: TIME, loss: 5%|15%|25%|40%"],
            Self::WrongKey => &[
                "set-config: {nodes: NODES, config: {encryption: {keys: [1], primary: 1}}}",
                "join: {nodes: NODES};encryption: {keys: [1], primary: 1}",
            ],
            Self::WrongLabel => &[
                "set-config: {nodes: NODES, config: {label: other}}",
                "join: {nodes: NODES};label: other",
            ],
            Self::ReusedName => &["restart: {nodes: NODES, delay: 2s|30s , address: new}"],
            Self::NewAddresses => &[
                "restart: {nodes: NODES, delay: 2s|30s , address: new}",
                "rolling-restart: {nodes: NODES, every: 1s|5s , address: new}",
            ],
            Self::WipedData => &[
                "restart: {nodes: NODES, delay: 1s, data: wiped}",
                "rolling-restart: {nodes: NODES, every: 1s|5s , data: wiped}",
            ],
            Self::LeaderFailedInGossip => &["for: TIME, block: {nodes: NODES, port: gossip}"],
            Self::BlockedRpc => &["for: TIME, block: {nodes: NODES, port: rpc}"],
            _ => &[],
        }
    }

    /// Returns whether the scenario has an event for each outage, instead of one for the incident.
    const fn is_repeated(self) -> bool {
        self.ends_at_return()
            || matches!(
                self,
                Self::Partition | Self::IsolatedLeader | Self::HigherTerm | Self::OneWay
            )
    }

    /// Returns whether the other nodes see the node again as soon as its outage ends.
    const fn ends_at_return(self) -> bool {
        use Cause::{Frozen, FrozenLeader, LostQuorum, Stopped, StoppedLeader};
        matches!(self, Frozen | FrozenLeader | Stopped | StoppedLeader | LostQuorum)
    }

    /// Returns the selector of the faulty node, if its Raft role matters.
    const fn role(self) -> Option<&'static str> {
        match self {
            Self::StoppedLeader
            | Self::FrozenLeader
            | Self::IsolatedLeader
            | Self::LeaderFailedInGossip => Some("leader"),
            Self::HigherTerm => Some("{nodes: followers, pick: 1}"),
            _ => None,
        }
    }
}

/// Returns a text once for each of the values in its word `A|B`.
fn alternatives(text: &str) -> Vec<String> {
    let word = text.split(' ').find(|word| word.contains('|')).unwrap_or("|");
    let with = |value| text.replace(word, value).replace(" }", "}").replace(" ,", ",");
    let mut all: Vec<String> = word.split('|').map(with).collect();
    all.dedup();
    all
}

impl Incident<'_> {
    /// Simulates the possible causes with the product's default settings, and returns the scenario
    /// whose logs are closest to the real ones. Returns `None` if none of them can be simulated.
    ///
    /// # Errors
    ///
    /// Returns an error if a scenario is invalid.
    pub fn reproduce(&self) -> Result<Option<Reproduction>, Error> {
        // Only debug logs have failed pings, so they are not among the key messages.
        if self.of(&[PingFailed]).next().is_some() {
            return Ok(None);
        }
        let mut all = Vec::new();
        for &cause in &self.causes {
            let events = cause.faults().iter().flat_map(|text| alternatives(text));
            for scenario in events.filter_map(|event| self.scenario(cause, &event)) {
                all.push(self.compare(cause, scenario)?);
            }
        }
        Ok(all.into_iter().min_by(|a, b| a.distance.total_cmp(&b.distance)))
    }

    /// Runs a scenario, and counts the key messages in as many logs as there are real ones.
    fn compare(&self, cause: Cause, scenario: String) -> Result<Reproduction, Error> {
        let checked = Scenario::raw("the scenario for the logs", &scenario).check()?;
        let is_faulty = |name: &str| self.nodes.contains(&name) && cause.role().is_none();
        let faulty = self.cluster.writers.iter().filter(|writer| is_faulty(&writer.name)).count();
        let observed_logs = [self.cluster.writers.len() - faulty, faulty];
        let [from, until] = self.period();
        let mut simulated = [[0.0; 2]; KEY_MESSAGES.len()];
        let is_verbose = self.cluster.events.iter().any(|e| matches!(e.message, Joined | Suspect));
        let level = if is_verbose || self.cluster.has_ring() { Level::Info } else { Level::Warn };
        for seed in 1..=RUNS {
            let (mut reader, mut logs) = (Reader::default(), [0, 0]);
            for (name, lines) in operator::logs(&checked, seed.into(), level) {
                logs[usize::from(name.starts_with("faulty"))] += 1;
                let text =
                    lines.iter().fold(String::new(), |text, line| text + &line.to_string() + "\n");
                reader.read(&name, text.as_bytes()).expect("a slice is readable");
            }
            let cluster = reader.finish();
            let incidents = cluster.incidents();
            // The real logs may end while the incident goes on.
            let events = incidents.iter().flat_map(|incident| &incident.symptoms);
            let limit = events.clone().map(|event| event.time).min().unwrap_or(0) + until - from;
            for event in events.filter(|event| event.time <= limit + 2 * SECOND) {
                let role = usize::from(cluster.files[event.file].starts_with("faulty"));
                if let Some(index) = KEY_MESSAGES.iter().position(|key| key.0 == event.message) {
                    simulated[index][role] +=
                        (event.lines * observed_logs[role]) as f64 / f64::from(logs[role] * RUNS);
                }
            }
        }
        let has_serf =
            matches!(self.cluster.software, Software::Serf | Software::Consul | Software::Nomad);
        let (mut counts, mut different, mut all) = (Vec::new(), 0.0, 0.0);
        for (&(message, label), simulated) in KEY_MESSAGES.iter().zip(simulated) {
            let mut observed = [0; 2];
            for event in self.of(&[message]) {
                observed[usize::from(is_faulty(self.cluster.author(event)))] += event.lines;
            }
            let total = f64::round(simulated[0] + simulated[1]) as usize;
            let count = Count { label, observed: observed[0] + observed[1], simulated: total };
            let is_comparable = match message {
                // The number of failed calls depends mostly on the workload.
                RpcFailed => cause == Cause::BlockedRpc,
                // Serf logs each failure twice.
                Failed => has_serf,
                Marked => !has_serf,
                _ => true,
            };
            if count.observed + total > 0 && is_comparable {
                for (a, b) in observed.into_iter().zip(simulated) {
                    different += (a as f64 - b).abs();
                    all += b.max(a as f64);
                }
                counts.push(count);
            }
        }
        let distance = if counts.is_empty() { 1.0 } else { different / all };
        let is_similar = distance <= SIMILAR;
        Ok(Reproduction { cause, scenario, counts, is_similar, distance })
    }

    /// Returns the start and the length of each outage, in seconds from the first. The length is
    /// `None` if the outage lasts until the logs end.
    fn outages(&self, cause: Cause) -> Vec<(Millis, Option<Millis>)> {
        let (interval, [first, _]) = (self.cluster.probe_interval(), self.period());
        let mut signs: Vec<_> =
            self.of(&[Suspect, VoteFailed, ReplicationFailed]).map(|e| e.time).collect();
        signs.extend(signs.is_empty().then_some(first));
        let is_frozen = matches!(cause, Cause::Frozen | Cause::FrozenLeader);
        let gap = if is_frozen { 5 * interval } else { 9 * interval };
        let (mut all, mut busy_until) = (Vec::new(), Millis::MIN);
        // A node that is dead is no longer probed, so only its return ends the outage.
        let returns = self.around(&[Joined, Refuted]).filter(|event| {
            let node =
                if event.message == Refuted { self.cluster.author(event) } else { &event.node };
            self.nodes.contains(&node)
        });
        let returns: Vec<Millis> = returns.map(|event| event.time).collect();
        let next_return = |time| returns.get(returns.partition_point(|back| *back < time)).copied();
        let has_resumed =
            |a, b| is_frozen && next_return(a).is_some_and(|back| back + interval < b);
        for run in signs.chunk_by(|a, b| b - a <= gap && !has_resumed(*a, *b)) {
            let (from, last) = (run[0] - interval, run[run.len() - 1]);
            if from < busy_until || all.len() == MAX_OUTAGES {
                continue;
            }
            let back = next_return(last - interval);
            let is_dead = self.of(&[Failed, Marked]).any(|event| event.time >= from);
            let end = match back {
                Some(back) if cause.ends_at_return() => Some(back),
                // The attempts to reconnect before the one that succeeded must have failed.
                Some(back) if is_dead => {
                    let attempts = self.around(&[Reconnecting]).map(|event| event.time);
                    let attempt = attempts.filter(|time| *time < back - SECOND).max();
                    Some(attempt.unwrap_or(back - SECOND).max(last))
                }
                None if is_dead => None,
                _ => Some(last),
            };
            busy_until = end.unwrap_or(Millis::MAX);
            let length = end.map(|end| ((end - from) / SECOND).max(1));
            all.push(((from - signs[0] + interval) / SECOND, length));
        }
        all
    }

    /// Returns the name and the size of each group of the scenario.
    fn groups(&self, cause: Cause) -> Vec<(&'static str, usize)> {
        let (cluster, software) = (self.cluster, self.cluster.software);
        let servers = match software {
            Software::Nomad => cluster.members.len().clamp(3, 9),
            Software::Consul => cluster.servers.len().clamp(3, 9),
            _ => 0,
        };
        let nodes = if cause.role().is_some() { &[][..] } else { &self.nodes };
        let is_server =
            |node: &&&str| software == Software::Nomad || cluster.servers.contains(**node);
        let faulty_servers = nodes.iter().filter(is_server).count().min(servers);
        let faulty = (nodes.len() - faulty_servers).min(MAX_NODES / 2);
        let size = cluster.size.clamp(3.max(faulty + 1), MAX_NODES);
        let groups = [
            ("faulty-server", faulty_servers),
            ("server", servers - faulty_servers),
            ("faulty", faulty),
            ("node", size.saturating_sub(servers + faulty)),
        ];
        groups.into_iter().filter(|group| group.1 > 0).collect()
    }

    /// Returns a scenario in which `event` has a cause.
    fn scenario(&self, cause: Cause, event: &str) -> Option<String> {
        let (cluster, software, groups) = (self.cluster, self.cluster.software, self.groups(cause));
        let names = |part: &str| {
            let names = groups.iter().map(|group| group.0).filter(|name| name.contains(part));
            names.collect::<Vec<_>>().join(", ")
        };
        let selector = match (cause.role(), names("faulty").as_str()) {
            (Some(role), _) => role.to_owned(),
            (_, "") if cause == Cause::ClosedUdp => "all".to_owned(),
            (_, "") if matches!(cause, Cause::LostQuorum | Cause::Partition) => return None,
            (_, "") if event.starts_with("join") => return None,
            (_, "") => "{pick: 1}".to_owned(),
            (_, names) => format!("{{group: [{names}]}}"),
        };
        let product = software.name().to_lowercase();
        let is_lan = matches!(software, Software::Consul | Software::Serf | Software::Memberlist);
        let [from, until] = self.period();
        let length = ((until - from) / SECOND).clamp(10, LONGEST);
        let mut outages =
            if cause.is_repeated() { self.outages(cause) } else { vec![(0, Some(length))] };
        outages.retain(|outage| outage.0 <= length);
        let end = outages.iter().map(|(start, time)| start + time.unwrap_or(0)).max();
        let mut out = format!(
            "# Created by `wavetank explain` from logs. The cause is `{}`.\n\
             # Logs do not show the settings, so these are the product's defaults.\n\
             version: 1\nname: incident\nseeds: 10\nduration: {}s\ncluster:\n  preset: {product}{}\n  groups:\n",
            cause.name(),
            START + length.max(end.unwrap_or(0)) + 120,
            if is_lan { "-lan" } else { "" },
        );
        let (event, settings) = event.split_once(';').unwrap_or((event, ""));
        let stopped = format!(", start: stopped, config: {{{settings}}}");
        for (name, nodes) in &groups {
            let more =
                if name.starts_with("faulty") && !settings.is_empty() { &stopped } else { "" };
            let _ = writeln!(out, "    - {{name: {name}, nodes: {nodes}{more}}}");
        }
        out += if cause == Cause::WrongKey { "  encryption: v1\n" } else { "" };
        if matches!(software, Software::Consul | Software::Nomad) {
            let _ = writeln!(out, "  {product}:\n    servers: [{}]", names("server"));
            let assumed = (cause == Cause::HigherTerm).then_some(WITHOUT_PRE_VOTE);
            let release = cluster.release.as_deref().or(assumed);
            let release = release.filter(|text| Release::parse(text, software).is_some());
            out.extend(release.map(|release| format!("    version: \"{release}\"\n")));
        } else if cause.role().is_some() {
            return None;
        }
        out += "timeline:\n";
        let has_moved = self.of(&[Conflict]).next().is_some();
        let event = event.replace("wiped", if has_moved { "wiped, address: new" } else { "wiped" });
        for (start, time) in outages {
            let event = match time {
                Some(time) => event.replace("TIME", &format!("{time}s")),
                None if event.starts_with("restart") => "crash: {nodes: NODES}".to_owned(),
                None => event.replace("for: TIME, ", ""),
            };
            let event = event.replace("NODES", &selector);
            let _ = writeln!(out, "  - {{at: {}s, {event}}}", START + start);
        }
        Some(out)
    }
}
