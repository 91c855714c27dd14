//! The standard conditions: the faults and workloads under which settings are compared.
//!
//! A condition replaces the timeline of a scenario, and keeps its cluster, network, services and
//! locks. The conditions are the tables in this file. Their `<...>` placeholders scale them to the
//! cluster, as `Scale::value` defines.

use wavetank_applications::{Config, app::Kind};
use wavetank_protocol::{
    formulas::{push_pull_scale, suspicion_limits},
    time::{MILLISECOND, Nanos, SECOND},
};
use wavetank_sim_core::{
    Slot,
    metrics::{self, Metric, Topic},
    plan::{Cluster, Group},
};

use crate::{CheckedScenario, write_duration};
use Needs::{
    Alertmanager, Any, Clients, Docker, Locks, NoServers, Program, Ring, Servers, Services,
};

/// What a cluster must have for an event or a condition to apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needs {
    Any,
    NoServers,
    Servers,
    /// Servers, and also clients.
    Clients,
    /// The event is repeated for each service, which is `<name>`.
    Services,
    Locks,
    Program,
    Alertmanager,
    Ring,
    Docker,
}

/// A condition before it is scaled.
struct Template {
    name: &'static str,
    label: &'static str,
    phrase: &'static str,
    needs: Needs,
    is_cheap: bool,
    topics: &'static [Topic],
    /// The time by which the faults have ended.
    end: &'static str,
    events: &'static [(Needs, &'static str)],
}

/// The messages of each product. In every condition, a random node sends each of them 16 times.
const MESSAGES: &[(Needs, &str)] = &[
    (Any, "update"),
    (Program, "broadcast"),
    (Alertmanager, "silence"),
    (Ring, "ring-change"),
    (Docker, "start-container"),
];
/// The time by which the messages have been sent.
const MESSAGES_END: Nanos = 40 * SECOND;

/// The rest of the workload of every condition.
const WORKLOAD: &[(Needs, &str)] = &[
    (Alertmanager, "at: 2s, alert: {groups: 16, over: 32s}"),
    (Alertmanager, "at: 4500ms, every: 2s, times: 16, alert: {silenced: true}"),
];

/// A placeholder event that stands for all [`MESSAGES`], sent by many nodes at once.
const BURST: &str = "burst";

const TEMPLATES: &[Template] = &[
    Template {
        name: "normal",
        label: "Normal, with a crash",
        phrase: "in normal operation",
        needs: Any,
        is_cheap: true,
        topics: &[],
        end: "45s",
        events: &[
            (Any, "at: {from: 40s, to: 45s}, crash: {nodes: {<victim>}}"),
            (
                Services,
                "at: {from: 5s, to: 15s}, fail-service: {service: <name>, nodes: {pick: 1}}",
            ),
            (Locks, "at: {from: 5s, to: 15s}, crash: {nodes: holder, kind: host}"),
        ],
    },
    Template {
        name: "outages",
        label: "Brief outages",
        phrase: "during brief outages",
        needs: Any,
        is_cheap: true,
        topics: &[Topic::MissedUpdates],
        end: "40s",
        events: &[(
            Any,
            "at: 2s, every: {mean: <4 gossip>}, until: 36s, for: <1 gossip>, \
             partition: {nodes: {pick: 1, repick: true}}",
        )],
    },
    Template {
        name: "burst",
        label: "Burst of updates",
        phrase: "in a burst of updates",
        needs: Any,
        is_cheap: true,
        topics: &[Topic::Queues],
        end: "40s",
        events: &[(Any, BURST)],
    },
    Template {
        name: "stalls",
        label: "Stalled nodes",
        phrase: "with stalled nodes",
        needs: Any,
        is_cheap: false,
        topics: &[Topic::FalsePositives, Topic::DownClients, Topic::LostLocks],
        end: "<6.5 stall>",
        events: &[
            (Any, "at: <0.5 stall>, for: <0.4 stall>, pause: {nodes: {<victim>}}"),
            (Any, "at: <1.5 stall>, for: <0.7 stall>, pause: {nodes: {<victim>}}"),
            (Any, "at: <3 stall>, for: <0.9 stall>, pause: {nodes: {<victim>}}"),
            (Any, "at: <4.5 stall>, for: <1.5 stall>, pause: {nodes: {<victim>}}"),
            (Servers, "at: <0.1 stall>, for: 3s, pause: {nodes: leader}"),
        ],
    },
    Template {
        name: "overload",
        label: "Overloaded nodes",
        phrase: "with overloaded nodes",
        needs: Any,
        is_cheap: false,
        topics: &[],
        end: "65s",
        events: &[
            (Any, "at: 5s, for: 60s, slow: {nodes: {pick: <few>}, service: 50ms}"),
            (Any, BURST),
        ],
    },
    Template {
        name: "loss",
        label: "Heavy packet loss",
        phrase: "with heavy packet loss",
        needs: Any,
        is_cheap: false,
        topics: &[],
        end: "60s",
        events: &[
            (Any, "at: 0s, for: 60s, loss: 10%"),
            (Any, "at: {from: 10s, to: 15s}, crash: {nodes: {<victim>}}"),
        ],
    },
    Template {
        name: "partition",
        label: "Partition for 20s",
        phrase: "in a partition",
        needs: Any,
        is_cheap: false,
        topics: &[Topic::Recovery, Topic::PartitionDeaths, Topic::PostPartition],
        end: "90s",
        events: &[(Any, "at: 15s, for: 20s, partition: {nodes: {<zone>pick: <third>}}")],
    },
    Template {
        name: "isolation",
        label: "One node isolated for 2m",
        phrase: "with an isolated node",
        needs: Any,
        is_cheap: false,
        topics: &[],
        end: "160s",
        events: &[
            (Any, "at: 40s, for: 2m, partition: {nodes: {<victim>}}"),
            (Locks, "at: 40s, for: 2m, partition: holder"),
        ],
    },
    Template {
        name: "restart",
        label: "Rolling restart",
        phrase: "in a rolling restart",
        needs: Any,
        is_cheap: false,
        topics: &[Topic::MissedLeaves],
        end: "<restarts>",
        events: &[
            (
                NoServers,
                "at: 5s, rolling-restart: {nodes: {pick: <restarted>}, every: 10s, down: 3s, \
                 leave: true}",
            ),
            (
                Clients,
                "at: 5s, rolling-restart: {nodes: {nodes: clients, pick: <restarted>}, every: 10s, \
                 down: 3s, leave: true}",
            ),
            (
                Servers,
                "at: 5s, rolling-restart: {nodes: servers, order: leader-last, wait: healthy, \
                 every: 20s, down: 3s}",
            ),
        ],
    },
    Template {
        name: "leader",
        label: "Leader failure",
        phrase: "when the leader fails",
        needs: Servers,
        is_cheap: false,
        topics: &[Topic::Writes, Topic::Leadership, Topic::FailureTolerance],
        end: "45s",
        events: &[(Any, "at: {from: 10s, to: 15s}, crash: leader")],
    },
    Template {
        name: "lock",
        label: "Partitioned lock holder",
        phrase: "with a partitioned lock holder",
        needs: Locks,
        is_cheap: false,
        topics: &[Topic::TwoHolders],
        end: "<7.5 lock>",
        events: &[
            (Any, "at: <0.5 lock>, for: <0.5 lock>, partition: holder"),
            (Any, "at: <3.5 lock>, for: <0.7 lock>, partition: holder"),
            (Any, "at: <6.5 lock>, for: <0.9 lock>, partition: holder"),
        ],
    },
];

/// A long isolation is itself a split, which is overdue sooner with faster settings. The recovery
/// time measures what follows it.
const SPLITS: &[&Metric] = &[&metrics::SPLIT_CHECK];

/// The most nodes that a burst or a partition involves, which bounds the cost of a run.
const MAX_AFFECTED: u32 = 50;
/// The longest time for which a run continues after its faults.
const MAX_RECOVERY: Nanos = 600 * SECOND;
/// The most nodes that are restarted, apart from servers.
const MAX_RESTARTED: u32 = 5;

/// A workload and faults, scaled to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The name on the command line, such as `outages`.
    pub name: &'static str,
    /// The heading in a table, such as `Brief outages`.
    pub label: &'static str,
    /// The words that end a sentence about it, such as `during brief outages`.
    pub phrase: &'static str,
    /// Whether a run is cheap and varies little, so that a search can use it for every candidate.
    pub is_cheap: bool,
    /// The topics that this condition measures better than the others do.
    pub topics: &'static [Topic],
    /// The metrics that say nothing about the settings in this condition.
    pub ignored: &'static [&'static Metric],
    /// The `--set` overrides that turn a scenario into this condition.
    pub overrides: Vec<(String, String)>,
}

impl Condition {
    /// The user's own scenario, unchanged.
    pub const SCENARIO: Self = Self {
        name: "scenario",
        label: "Your scenario",
        phrase: "in your scenario",
        is_cheap: true,
        topics: &[],
        ignored: &[],
        overrides: Vec::new(),
    };
}

/// Returns the names of all standard conditions.
pub fn names() -> impl Iterator<Item = &'static str> {
    TEMPLATES.iter().map(|template| template.name)
}

/// Returns the standard conditions that apply to a cluster.
///
/// The faults are scaled to the timers of `current`. The conditions fit the smallest of `others`,
/// and last long enough for the slowest of them to recover.
pub fn standard(current: &CheckedScenario, others: &[CheckedScenario]) -> Vec<Condition> {
    let all = || others.iter().chain([current]).map(|checked| &checked.plan.cluster);
    let zone = current.plan.cluster.groups.iter().find_map(zone_of).and_then(|name| {
        let size = |cluster: &Cluster| {
            let size = count(cluster, |slot| zone_of(cluster.locate(slot).0) == Some(name));
            if size < running(cluster) { size } else { 0 }
        };
        Some((name, all().map(size).min().filter(|size| *size > 0)?))
    });
    let scale = Scale {
        zone,
        cluster: &current.plan.cluster,
        nodes: all().map(running).min().unwrap_or(1),
        clients: all().map(|c| running(c).saturating_sub(servers(c))).min().unwrap_or(0),
        members: all().map(members).min().unwrap_or(1),
    };
    let recovery = all().map(recovery).max().unwrap_or(0).min(MAX_RECOVERY);
    let applies = |needs| all().all(|cluster| has(cluster, needs));
    let condition = |template: &Template| {
        let messages = || MESSAGES.iter().filter(|row| applies(row.0)).map(|row| row.1);
        let send = |when: &str, pick: &str| -> Vec<String> {
            let nodes = format!("{{<members>pick: {pick}, repick: true}}");
            messages().map(|action| format!("{when}, {action}: {{nodes: {nodes}}}")).collect()
        };
        let mut events = send("at: {from: 2s, to: 4s}, every: 2s, times: 16", "1");
        for &(needs, event) in WORKLOAD.iter().chain(template.events).filter(|row| applies(row.0)) {
            events.extend(match needs {
                _ if event == BURST => {
                    send("at: 10s, every: {mean: 2s}, times: <bursts>", "<burst>")
                }
                Services => services(scale.cluster)
                    .filter(|name| all().all(|c| services(c).any(|s| s == *name)))
                    .map(|name| event.replace("<name>", &name))
                    .collect(),
                _ => vec![event.to_owned()],
            });
        }
        let events: Vec<String> = events.iter().map(|e| format!("{{{}}}", scale.fill(e))).collect();
        let end = crate::parse_duration(&scale.fill(template.end)).expect("a duration");
        let duration = (end.max(MESSAGES_END) + recovery).next_multiple_of(SECOND);
        let mut overrides = vec![
            ("name", template.name.to_owned()),
            ("description", format!("\"{}\"", template.label)),
            ("duration", write_duration(duration)),
            ("timeline", format!("[{}]", events.join(", "))),
            ("thresholds", "{}".to_owned()),
            ("cluster.start", "converged".to_owned()),
        ];
        // Only a key that exists can be removed.
        for key in ["cluster.join", "most_queued"] {
            overrides.extend([(key, "1".to_owned()), (key, "null".to_owned())]);
        }
        let overrides = overrides.into_iter().map(|(key, value)| (key.to_owned(), value)).collect();
        let Template { name, label, phrase, is_cheap, topics, .. } = *template;
        let ignored = if name == "isolation" { SPLITS } else { &[] };
        Condition { name, label, phrase, is_cheap, topics, ignored, overrides }
    };
    TEMPLATES.iter().filter(|template| applies(template.needs)).map(condition).collect()
}

/// The sizes and timers that fill the placeholders.
struct Scale<'a> {
    cluster: &'a Cluster,
    /// The number of running nodes.
    nodes: u32,
    /// The number of those that are not servers.
    clients: u32,
    /// The number of those that gossip, which Nomad's clients do not.
    members: u32,
    /// The name and the size of the first zone, if there are several.
    zone: Option<(&'a str, u32)>,
}

impl Scale<'_> {
    /// Replaces each `<...>` in a text.
    fn fill(&self, text: &str) -> String {
        let part =
            |(i, part): (usize, &str)| if i % 2 == 0 { part.into() } else { self.value(part) };
        text.split(['<', '>']).enumerate().map(part).collect()
    }

    /// Returns the value of a placeholder, which is a name or a multiple of a time.
    fn value(&self, placeholder: &str) -> String {
        let (cluster, is_nomad) = (self.cluster, self.cluster.members.is_some());
        if let Some((factor, name)) = placeholder.split_once(' ') {
            let time = match name {
                // Nomad's clients send heartbeats instead of gossiping.
                "stall" => match &cluster.servers {
                    Some(all) if is_nomad && self.clients > 0 => {
                        all.config.min_heartbeat_ttl + all.config.heartbeat_grace
                    }
                    _ => detection(cluster),
                },
                // The time for which nodes gossip an update, but too short for a suspicion to
                // expire.
                "gossip" => slowest(cluster, |c| 5 * c.gossip_interval)
                    .min(detection(cluster) / 3)
                    .max(SECOND),
                "lock" => lock_handover(cluster),
                _ => unreachable!("unknown time `{name}`"),
            };
            let tenths = (10.0 * factor.parse::<f64>().expect("a number")).round() as u64;
            return write_duration((time * tenths / 10).next_multiple_of(100 * MILLISECOND));
        }
        let burst = self.members.min(MAX_AFFECTED);
        let count = match placeholder {
            "members" => return if is_nomad { "nodes: servers, " } else { "" }.to_owned(),
            // The leader and the quorum have conditions of their own.
            "victim" if cluster.servers.is_none() => return "pick: 1".to_owned(),
            "victim" if self.clients > 0 => return "nodes: clients, pick: 1".to_owned(),
            "victim" => return "nodes: followers, pick: 1".to_owned(),
            "restarts" => {
                return format!("{}s", (20 * servers(cluster)).max(10 * MAX_RESTARTED) + 5);
            }
            "restarted" => self.clients.min(MAX_RESTARTED),
            "few" => (self.nodes / 20).min(MAX_AFFECTED),
            "zone" => {
                return self
                    .zone
                    .map_or_else(String::new, |(name, _)| format!("zone: \"{name}\", "));
            }
            "third" => self.zone.map_or(self.nodes / 3, |(_, size)| size).min(MAX_AFFECTED),
            "burst" => burst,
            "bursts" => (MAX_AFFECTED / burst.max(1)).min(10),
            _ => unreachable!("unknown placeholder `{placeholder}`"),
        };
        count.max(1).to_string()
    }
}

fn has(cluster: &Cluster, needs: Needs) -> bool {
    let runs = |kind| cluster.configs.iter().any(|c| c.app.is_some_and(|app| app.kind == kind));
    match needs {
        Any => true,
        NoServers => servers(cluster) == 0,
        Servers => servers(cluster) > 0,
        Clients => servers(cluster) > 0 && running(cluster) > servers(cluster),
        Services => services(cluster).next().is_some(),
        Locks => lock_handover(cluster) > 0,
        Program => runs(Kind::UserProgram),
        Alertmanager => runs(Kind::Alertmanager),
        Ring => runs(Kind::Ring),
        Docker => runs(Kind::NetworkDb),
    }
}

/// Returns the number of simulated nodes that run from the start and meet a test.
fn count(cluster: &Cluster, test: impl Fn(Slot) -> bool) -> u32 {
    let slots = cluster.each_slot().filter(|(_, group, _)| !group.stopped && group.real.is_none());
    slots.filter(|(slot, ..)| test(*slot)).count() as u32
}

fn zone_of(group: &Group) -> Option<&str> {
    group.labels.iter().find(|(key, _)| key == "zone").map(|(_, zone)| zone.as_str())
}

fn running(cluster: &Cluster) -> u32 {
    count(cluster, |_| true)
}

fn members(cluster: &Cluster) -> u32 {
    count(cluster, |slot| cluster.is_member(slot))
}

fn servers(cluster: &Cluster) -> u32 {
    cluster.servers.as_ref().map_or(0, |all| count(cluster, |slot| all.slots.contains(slot)))
}

/// Returns the names of the services as YAML strings.
fn services(cluster: &Cluster) -> impl Iterator<Item = String> {
    let all = cluster.servers.iter().flat_map(|s| &s.applications.definitions.services);
    all.map(|service| format!("\"{}\"", service.name))
}

/// Returns the largest value of a time among the settings of the groups.
fn slowest(cluster: &Cluster, time: impl Fn(&Config) -> Nanos) -> Nanos {
    let configs = cluster.groups.iter().map(|group| &cluster.configs[usize::from(group.config)]);
    configs.map(time).max().unwrap_or(0)
}

/// Returns the typical time until a stalled node is declared dead.
fn detection(cluster: &Cluster) -> Nanos {
    let nodes = members(cluster);
    slowest(cluster, |c| suspicion_limits(c, nodes).min + 2 * c.probe_interval).max(SECOND)
}

/// Returns the time from the isolation of a lock's holder until another node can acquire the lock,
/// or 0 without locks.
fn lock_handover(cluster: &Cluster) -> Nanos {
    let locks = cluster.servers.iter().flat_map(|s| &s.applications.definitions.locks);
    let handover = locks.map(|lock| {
        let by_check = lock.checks_node.then(|| detection(cluster));
        let by_ttl = Some(2 * lock.ttl).filter(|ttl| *ttl > 0);
        by_check.into_iter().chain(by_ttl).min().unwrap_or(SECOND) + lock.lock_delay
    });
    handover.max().unwrap_or(0)
}

/// Returns the time after the last fault in which the cluster repairs what gossip missed, and
/// Alertmanager sends its notifications.
fn recovery(cluster: &Cluster) -> Nanos {
    let nodes = members(cluster);
    let sync = slowest(cluster, |c| c.push_pull_interval * push_pull_scale(nodes)) + 10 * SECOND;
    let notification = slowest(cluster, |config| {
        let app = config.app.filter(|app| app.kind == Kind::Alertmanager);
        app.map_or(0, |app| app.group_wait + u64::from(nodes + 1) * app.peer_timeout)
    });
    let times = [sync, notification, 2 * detection(cluster), 2 * lock_handover(cluster)];
    times.into_iter().fold(60 * SECOND, Nanos::max)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Overrides, Source, library, load};

    #[test]
    fn every_condition_is_valid_for_every_kind_of_cluster() {
        let presets = crate::presets::PRESETS.iter().flat_map(|preset| {
            let cluster = |nodes| format!("{{preset: {}, nodes: {nodes}}}", preset.name);
            [cluster(2), cluster(12)]
        });
        let others = [
            "{preset: consul-lan, nodes: 3, consul: {servers: 3}}",
            "{preset: consul-lan, nodes: 2, consul: {servers: 1}}",
            "{preset: nomad, nodes: 9, nomad: {servers: 3}}",
            "{nodes: 5, start: joining, join: {every: 1s}, config: {pass_on: true}}\nmost_queued: 3",
        ];
        let clusters = presets.chain(others.map(str::to_owned));
        let texts = clusters.map(|c| format!("version: 1\nname: a\nduration: 9s\ncluster: {c}\n"));
        let builtin = ["consul-web3", "consul-lock-partition", "serf-tutorial", "zone-partition"];
        let builtin = builtin.map(|name| library::get(name).expect(name).text.to_owned());
        for text in texts.chain(builtin) {
            let load =
                |set| load(Source::new("a", &text), &Overrides { set, ..Default::default() });
            for condition in standard(&load(Vec::new()).expect("a valid scenario"), &[]) {
                if let Err(problems) = load(condition.overrides) {
                    panic!("{} of {text}: {problems}", condition.name);
                }
            }
        }
    }
}
