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
/// The messages that are compared, with their labels.
const KEY_MESSAGES: [(Message, &str); 14] = [
    (Suspect, "Suspect has failed"),
    (Failed, "EventMemberFailed"),
    (Refuted, "Refuting a message"),
    (UdpFailed, "UDP probes failed"),
    (FallbackFailed, "Failed fallback ping"),
    (SyncFailed, "Push/Pull failed"),
    (Undecryptable, "No keys could decrypt"),
    (WrongLabel, "Unacceptable label"),
    (Conflict, "Conflicting address"),
    (LeaderTimeout, "Heartbeat timeout reached"),
    (ElectionTimeout, "Election timeout reached"),
    (NewerTerm, "Peer has newer term"),
    (NoPeers, "No known peers"),
    (NotVoter, "Not part of the configuration"),
];

/// A scenario for an incident.
#[derive(Clone, Debug)]
pub struct Reproduction {
    /// The scenario as YAML.
    pub scenario: String,
    /// The key messages that the real or the simulated logs have.
    pub counts: Vec<Count>,
}

/// The number of lines with one message.
#[derive(Clone, Debug, PartialEq)]
pub struct Count {
    /// The message, in short.
    pub label: &'static str,
    /// The number in the real logs.
    pub observed: usize,
    /// The mean number in as many simulated logs.
    pub simulated: f64,
}

/// How a fault is simulated. `NODES` selects its nodes, and `TIME` is the length of an outage.
enum Fault {
    /// An event for each outage.
    Repeated(&'static str),
    /// One event for the whole incident.
    Once(&'static str),
}

impl Cause {
    /// Returns `None` if the logs do not say enough to simulate the cause. Rates are assumptions.
    const fn fault(self) -> Option<Fault> {
        use Fault::{Once, Repeated};
        Some(match self {
            Self::Frozen | Self::FrozenLeader => Repeated("for: TIME, pause: {nodes: NODES}"),
            Self::Starved => Once("for: TIME, starve: {nodes: NODES, severity: 70%}"),
            Self::Stopped | Self::StoppedLeader | Self::LostQuorum => {
                Repeated("restart: {nodes: NODES, delay: TIME}")
            }
            Self::Partition | Self::IsolatedLeader | Self::HigherTerm => {
                Repeated("for: TIME, partition: {nodes: NODES}")
            }
            Self::OneWay => Repeated("for: TIME, partition: {nodes: NODES, direction: to}"),
            Self::ClosedUdp => Once("for: TIME, block: {nodes: NODES, protocol: udp}"),
            Self::ClosedTcp => {
                Once("for: TIME, block: {nodes: NODES, protocol: tcp, direction: in}")
            }
            Self::UnreachableAddress => Once("for: TIME, bad-address: {nodes: NODES}"),
            Self::LossyPath => Once("for: TIME, loss: {nodes: NODES, probability: 50%}"),
            Self::Latency => Once("for: TIME, delay: {nodes: NODES, latency: 600ms}"),
            Self::Loss => Once("for: TIME, loss: 25%"),
            Self::WrongKey => {
                Once("set-config: {nodes: NODES, config: {encryption: {keys: [1], primary: 1}}}")
            }
            Self::WrongLabel => Once("set-config: {nodes: NODES, config: {label: other}}"),
            Self::ReusedName | Self::NewAddresses => {
                Once("restart: {nodes: NODES, delay: 2s, address: new}")
            }
            Self::WipedData => Once("restart: {nodes: NODES, delay: 1s, data: wiped}"),
            Self::LeaderFailedInGossip => Once("for: TIME, block: {nodes: NODES, port: gossip}"),
            Self::BlockedRpc => Once("for: TIME, block: {nodes: NODES, port: rpc}"),
            _ => return None,
        })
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

impl Incident<'_> {
    /// Simulates the first cause, with the product's default settings. Returns `None` if the logs do
    /// not say enough to simulate it.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid.
    pub fn reproduce(&self) -> Result<Option<Reproduction>, Error> {
        let Some(scenario) = self.scenario() else { return Ok(None) };
        let checked = Scenario::raw("the scenario for the logs", &scenario).check()?;
        let is_faulty = |name: &str| self.nodes.contains(&name) && self.causes[0].role().is_none();
        let faulty = self.cluster.writers.iter().filter(|writer| is_faulty(&writer.name)).count();
        let observed_logs = [self.cluster.writers.len() - faulty, faulty];
        let [from, until] = self.period();
        let count = |&(message, label)| Count {
            label,
            observed: self.of(&[message]).count(),
            simulated: 0.0,
        };
        let mut counts: Vec<Count> = KEY_MESSAGES.iter().map(count).collect();
        for seed in 1..=RUNS {
            let (mut reader, mut logs) = (Reader::default(), [0, 0]);
            for (name, lines) in operator::logs(&checked, seed.into(), Level::Info) {
                logs[usize::from(name.starts_with("faulty"))] += 1;
                let text =
                    lines.iter().fold(String::new(), |text, line| text + &line.to_string() + "\n");
                reader.read(&name, text.as_bytes()).expect("a slice is readable");
            }
            let cluster = reader.finish();
            let incidents = cluster.incidents();
            // The real logs may end while the incident goes on.
            let events = incidents.iter().flat_map(|incident| &incident.trouble);
            let limit = events.clone().map(|event| event.time).min().unwrap_or(0) + until - from;
            for event in events.filter(|event| event.time <= limit + 2 * SECOND) {
                let role = usize::from(cluster.writers[event.writer].file.starts_with("faulty"));
                if let Some(index) = KEY_MESSAGES.iter().position(|key| key.0 == event.message) {
                    counts[index].simulated +=
                        observed_logs[role] as f64 / f64::from(logs[role] * RUNS);
                }
            }
        }
        counts.retain(|count| count.observed > 0 || count.simulated >= 0.5);
        Ok(Some(Reproduction { scenario, counts }))
    }

    /// Returns the start and the length of each outage, in seconds from the first. The length is
    /// `None` if the outage lasts until the logs end.
    fn outages(&self) -> Vec<(Millis, Option<Millis>)> {
        let (interval, [first, _]) = (self.cluster.probe_interval(), self.period());
        let is_down =
            matches!(self.causes[0], Cause::Stopped | Cause::StoppedLeader | Cause::LostQuorum);
        let is_frozen = matches!(self.causes[0], Cause::Frozen | Cause::FrozenLeader);
        let mut signs: Vec<_> =
            self.of(&[Suspect, VoteFailed, ReplicationFailed]).map(|e| e.time).collect();
        signs.extend(signs.is_empty().then_some(first));
        let gap = if is_frozen { 5 * interval } else { 9 * interval };
        let (mut all, mut busy_until) = (Vec::new(), Millis::MIN);
        for run in signs.chunk_by(|a, b| b - a <= gap) {
            let (from, last) = (run[0] - interval, run[run.len() - 1]);
            if from < busy_until || all.len() == MAX_OUTAGES {
                continue;
            }
            // A node that is dead is no longer probed, so only its return ends the outage.
            let mut returns = self.around(&[Joined, Refuted]).filter(|event| {
                let node =
                    if event.message == Refuted { self.cluster.author(event) } else { &event.node };
                event.time >= last - interval && self.nodes.contains(&node)
            });
            let back = returns.next().map(|event| event.time);
            let is_dead = self.of(&[Failed, Marked]).any(|event| event.time >= from);
            let end = match back {
                Some(back) if is_down || is_frozen => Some(back),
                None if is_dead => None,
                _ => Some(last),
            };
            busy_until = end.unwrap_or(Millis::MAX);
            let length = end.map(|end| ((end - from) / SECOND).max(1));
            all.push(((from - signs[0] + interval) / SECOND, length));
        }
        all
    }

    fn scenario(&self) -> Option<String> {
        let (cause, cluster) = (self.causes[0], self.cluster);
        let software = cluster.software;
        let has_servers = matches!(software, Software::Consul | Software::Nomad);
        let [from, until] = self.period();
        let length = ((until - from) / SECOND).clamp(10, LONGEST);
        let (template, outages) = match cause.fault()? {
            Fault::Repeated(template) => (template, self.outages()),
            Fault::Once(template) => (template, vec![(0, Some(length))]),
        };
        let is_server = |node: &&&str| {
            has_servers && (software == Software::Nomad || cluster.servers.contains(**node))
        };
        let nodes = if cause.role().is_some() { &[][..] } else { &self.nodes };
        let faulty_servers = nodes.iter().filter(is_server).count();
        let servers = match software {
            Software::Nomad => cluster.members.len().clamp(3, 9),
            Software::Consul => cluster.servers.len().clamp(3, 9),
            _ => 0,
        };
        let size = cluster
            .members
            .len()
            .clamp(3.max(nodes.len() + 1 - faulty_servers.min(1)), MAX_NODES.max(2 * nodes.len()));
        let faulty = nodes.len() - faulty_servers;
        let groups = [
            ("faulty-server", faulty_servers),
            ("server", servers.saturating_sub(faulty_servers)),
            ("faulty", faulty),
            ("node", size.saturating_sub(servers.max(faulty_servers) + faulty)),
        ];
        let groups = groups.iter().filter(|group| group.1 > 0);
        let names = |part: &str| {
            groups
                .clone()
                .map(|g| g.0)
                .filter(|name| name.contains(part))
                .collect::<Vec<_>>()
                .join(", ")
        };
        let selector = match names("faulty").as_str() {
            _ if cause.role().is_some() => cause.role()?.to_owned(),
            "" if cause == Cause::ClosedUdp => "all".to_owned(),
            "" => format!("{{pick: {}}}", if cause == Cause::LostQuorum { return None } else { 1 }),
            names => format!("{{group: [{names}]}}"),
        };
        let product = software.name().to_lowercase();
        let preset = match software {
            Software::Consul | Software::Serf | Software::Memberlist => format!("{product}-lan"),
            _ => product.clone(),
        };

        let mut out = format!(
            "# Created by `wavetank explain` from logs. The cause is `{}`.\n\
             # Logs do not show the settings, so these are the product's defaults.\n\
             version: 1\nname: incident\nseeds: 10\nduration: {}s\ncluster:\n  preset: {preset}\n  groups:\n",
            cause.name(),
            START + length + 120
        );
        for (name, nodes) in groups.clone() {
            let _ = writeln!(out, "    - {{name: {name}, nodes: {nodes}}}");
        }
        out += if cause == Cause::WrongKey { "  encryption: v1\n" } else { "" };
        if has_servers {
            let _ = writeln!(out, "  {product}:\n    servers: [{}]", names("server"));
            let assumed = (cause == Cause::HigherTerm).then_some(WITHOUT_PRE_VOTE);
            let release = cluster.release.as_deref().or(assumed);
            let release = release.filter(|text| Release::parse(text, software).is_some());
            out.extend(release.map(|release| format!("    version: \"{release}\"\n")));
        }
        out += "timeline:\n";
        for (start, time) in outages.into_iter().filter(|outage| outage.0 <= length) {
            let has_moved = self.of(&[Conflict]).next().is_some();
            let template =
                template.replace("wiped", if has_moved { "wiped, address: new" } else { "wiped" });
            let event = match time {
                Some(time) => template.replace("TIME", &format!("{time}s")),
                None if template.starts_with("restart") => "crash: {nodes: NODES}".to_owned(),
                None => template.replace("for: TIME, ", ""),
            };
            let _ = writeln!(
                out,
                "  - {{at: {}s, {}}}",
                START + start,
                event.replace("NODES", &selector)
            );
        }
        Some(out)
    }
}
