//! Describes a plan in plain text for `wavetank check` and for the header of a summary.

use std::{cmp::Reverse, collections::BTreeSet};

use crate::{
    Slot,
    protocol::Nanos,
    reports::units::{human, plural},
    sim_core::{
        net::{mean_loss, mean_share},
        outcome::Unit,
        plan::{
            Action, AppAction, Candidates, Cluster, CorrelatedProbability, CrashKind, Direction,
            Entry, KeyOperation, Latency, LatencyShape, LinkSpec, Loss, NetworkChange, PathFault,
            Pick, Plan, ProgramFault, Query, RealNames, RepeatInterval, RepeatLimit,
            RestartOptions, Role, Selector, SerfAction, SlotSet, Transport, When,
        },
    },
};

/// Formats a duration without trailing zeros: `500us`, `1.5s`, `2m30s`.
pub fn duration(ns: Nanos) -> String {
    trim_zeros(&human(ns as f64, Unit::Nanoseconds).replace("m0s", "m").replace("h0m", "h"))
}

/// Removes trailing zeros after the decimal point: `1.50s` becomes `1.5s`.
fn trim_zeros(text: &str) -> String {
    let (number, unit) = text.split_at(text.trim_end_matches(|c: char| !c.is_ascii_digit()).len());
    if number.contains('.') && !number.contains('e') {
        format!("{}{unit}", number.trim_end_matches('0').trim_end_matches('.'))
    } else {
        text.to_owned()
    }
}

/// Formats a fraction as a percentage: `1%`.
fn percent(fraction: f64) -> String {
    trim_zeros(&human(fraction, Unit::Share))
}

/// The remark on a selector that picks other nodes for each repetition.
const REPICKED: &str = ", repicked each time";
/// The length up to which [`events`] adds events.
const MAX_EVENTS_LENGTH: usize = 110;

fn count(n: u32, noun: &str) -> String {
    plural(human(f64::from(n), Unit::Count), noun)
}

fn servers_and_clients(servers: u32, nodes: u32) -> String {
    match nodes - servers {
        0 => count(servers, "server"),
        clients => format!("{} and {}", count(servers, "server"), count(clients, "client")),
    }
}

/// Describes the size of a cluster, as in `5 servers and 595 clients in 3 zones`.
pub fn size(cluster: &Cluster) -> String {
    let nodes = cluster.simulated_slots();
    let servers =
        cluster.servers.as_ref().map(|servers| servers.slots.minus(&cluster.real_slots()));
    let size = servers.map_or(count(nodes, "node"), |some| servers_and_clients(some.len(), nodes));
    let zones: BTreeSet<&str> = cluster.groups.iter().filter_map(|group| group.zone()).collect();
    let stopped = cluster.groups.iter().filter(|group| group.stopped && group.real.is_none());
    let stopped = match stopped.map(|group| group.nodes).sum() {
        0 => String::new(),
        n => format!(" ({} initially stopped)", human(f64::from(n), Unit::Count)),
    };
    match (cluster.datacenters.len(), zones.len()) {
        (datacenters @ 2.., _) => format!("{size} in {datacenters} datacenters{stopped}"),
        (_, zones @ 2..) => format!("{size} in {zones} zones{stopped}"),
        _ => size + &stopped,
    }
}

/// Describes the timeline in about a line and a half, as in `At 30s, crash zone a (20 nodes).` If
/// that leaves out events, it prefers the longest faults.
pub fn events(plan: &Plan) -> String {
    let sentence = |entry: &Entry| {
        let when = when(&Entry { duration: None, ..entry.clone() }, plan);
        let span = entry.duration.map(|ns| format!(" for {}", duration(ns))).unwrap_or_default();
        let what = what(entry, plan).replace(REPICKED, "").replace(") (", ", ");
        let at = if matches!(entry.when, When::After { .. }) { "" } else { "at " };
        crate::reports::answers::sentence(&format!("{at}{when}, {what}{span}"))
    };
    let rank = |entry: &Entry| match entry.action {
        Action::Update { .. } | Action::App { .. } | Action::Serf { .. } => 2,
        Action::Join { .. } | Action::Restart { .. } | Action::AwaitJoin { .. } => 1,
        _ => 0,
    };
    let mut entries: Vec<(usize, &Entry)> = plan.timeline.iter().enumerate().collect();
    entries.sort_by_key(|(_, entry)| (rank(entry), Reverse(entry.duration.unwrap_or(Nanos::MAX))));
    let (mut shown, mut length) = (Vec::new(), 0);
    for (place, entry) in entries {
        let sentence = sentence(entry);
        length += sentence.len();
        if length > MAX_EVENTS_LENGTH && !shown.is_empty() {
            break;
        }
        let start = match entry.when {
            When::At(at) | When::Between(at, _) => at,
            When::After { .. } => Nanos::MAX,
        };
        shown.push(((start, place), sentence));
    }
    shown.sort_unstable();
    let more = match plan.timeline.len() - shown.len() {
        _ if shown.is_empty() => Some("No events.".to_owned()),
        0 => None,
        more => Some(format!("{}.", plural(more, "other event"))),
    };
    shown.into_iter().map(|(_, sentence)| sentence).chain(more).collect::<Vec<_>>().join(" ")
}

/// Describes a set of nodes by name or by group.
fn slots(set: &SlotSet, cluster: &Cluster) -> String {
    if SlotSet::range(0, cluster.simulated_slots()).is_within(set) {
        return plural(set.len() as usize, "node");
    }
    if set.len() <= 2 {
        let names: Vec<String> = set.iter().map(|s| cluster.name(s)).collect();
        return if names.is_empty() { "no nodes".to_owned() } else { names.join(", ") };
    }
    if cluster.servers.as_ref().is_some_and(|servers| servers.slots == *set) {
        return plural(set.len(), "server");
    }
    let zone = set.iter().next().and_then(|slot| cluster.locate(slot).0.zone());
    let in_zone = cluster.each_slot().filter(|(_, group, _)| group.zone() == zone);
    if let Some(zone) = zone.filter(|_| in_zone.map(|(slot, ..)| slot).eq(set.iter())) {
        let servers = cluster.servers.iter().flat_map(|servers| servers.slots.iter());
        return match servers.filter(|&slot| set.contains(slot)).count() as u32 {
            0 => format!("zone {zone} ({})", plural(set.len(), "node")),
            n => format!("zone {zone} ({})", servers_and_clients(n, set.len())),
        };
    }
    let mut first = 0;
    let mut groups = Vec::new();
    let mut covered = 0;
    for group in &cluster.groups {
        let whole = (first..first + group.nodes).all(|slot| set.contains(Slot(slot)));
        if whole {
            groups.push(group.name.as_str());
            covered += group.nodes;
        }
        first += group.nodes;
    }
    if covered == set.len() {
        groups.sort_unstable();
        groups.dedup();
        return format!("{} in {}", plural(covered as usize, "node"), groups.join(", "));
    }
    let start = set.iter().next().map(|s| cluster.name(s)).unwrap_or_default();
    format!("{} ({start}, ...)", plural(set.len() as usize, "node"))
}

/// Describes the nodes that a selector matches.
fn who(selector: &Selector, plan: &Plan) -> String {
    let candidates = match &selector.candidates {
        Candidates::Set(set) => slots(set, &plan.cluster),
        Candidates::Role(Role::Leader, _) => "the leader".to_owned(),
        Candidates::Role(Role::Followers, _) => "the followers".to_owned(),
        Candidates::Role(Role::Holder(_), _) => "the lock holder".to_owned(),
        Candidates::Picked(entry) => {
            let id = plan.timeline.get(usize::from(*entry)).map_or("?", |e| e.id.as_str());
            format!("the nodes from {id}")
        }
    };
    let anew = if selector.repick { REPICKED } else { "" };
    let all = SlotSet::range(0, plan.cluster.simulated_slots());
    let is_any = matches!(&selector.candidates, Candidates::Set(set) if all.is_within(set));
    match selector.pick {
        None => candidates,
        Some(Pick::Count(n)) if is_any => format!("{}{anew}", plural(n, "node")),
        Some(Pick::Count(n)) => format!("{n} of {candidates}{anew}"),
        Some(Pick::PartsPerMillion(ppm)) => {
            format!("{} of {candidates}{anew}", percent(f64::from(ppm) / 1e6))
        }
    }
}

/// Describes when a timeline event occurs, how often it repeats and how long it lasts.
pub fn when(entry: &Entry, plan: &Plan) -> String {
    let mut out = match entry.when {
        When::At(at) => duration(at),
        When::Between(from, to) => format!("{} to {}", duration(from), duration(to)),
        When::After { entry, known, delay: (from, to) } => {
            let id = plan.timeline.get(usize::from(entry)).map_or("?", |e| e.id.as_str());
            let condition = if known { "has converged" } else { "" };
            let delay = match (from, to) {
                (0, 0) => "after".to_owned(),
                (from, to) if from == to => format!("{} after", duration(from)),
                (from, to) => format!("{} to {} after", duration(from), duration(to)),
            };
            format!("{delay} {id} {condition}").trim_end().to_owned()
        }
    };
    if let Some(repeat) = entry.repeat {
        let every = match repeat.every {
            RepeatInterval::Fixed(every) => duration(every),
            RepeatInterval::Poisson(mean) => format!("{} on average", duration(mean)),
        };
        let limit = match repeat.limit {
            RepeatLimit::Times(n) => format!(", {n} times"),
            RepeatLimit::Until(until) => format!(", until {}", duration(until)),
            RepeatLimit::End => String::new(),
        };
        out.extend([", every ", &every, &limit]);
    }
    if let Some(span) = entry.duration {
        out.extend([", for ", &duration(span)]);
    }
    out
}

fn restart_options(options: RestartOptions) -> String {
    let parts = [
        (options.new_name, "a new name"),
        (options.new_instance, "a new ring instance"),
        (options.new_address, "a new address"),
        (options.keep_incarnation, "the same incarnation"),
        (options.from_snapshot, "a snapshot"),
    ];
    let parts: Vec<&str> = parts.iter().filter(|(on, _)| *on).map(|(_, word)| *word).collect();
    if parts.is_empty() { String::new() } else { format!(" with {}", parts.join(", ")) }
}

fn direction(direction: Direction) -> &'static str {
    match direction {
        Direction::Both => "",
        Direction::To => ", inbound only",
        Direction::From => ", outbound only",
    }
}

/// Describes a timeline event's action.
pub fn what(entry: &Entry, plan: &Plan) -> String {
    let who = |selector: &Selector| who(selector, plan);
    match &entry.action {
        Action::Crash { who: w, kind } => {
            let host = if *kind == CrashKind::Host { " (host failure)" } else { "" };
            format!("crash {}{host}", who(w))
        }
        Action::Restart { who: w, delay, options, .. } => {
            let delay = (*delay > 0).then(|| format!(" after {}", duration(*delay)));
            format!("restart {}{}{}", who(w), delay.unwrap_or_default(), restart_options(*options))
        }
        Action::RollingRestart { who: w, parallel, every, down, leave, wait, options, .. } => {
            format!(
                "rolling restart of {}: {parallel} {}{}, down for {}{}",
                who(w),
                wait.map_or_else(
                    || format!("every {}", duration(*every)),
                    |wait| format!("at a time (wait: {wait:?})").to_lowercase()
                ),
                if *leave { ", leaving first" } else { "" },
                duration(*down),
                restart_options(*options).replacen(" with", ", back with", 1)
            )
        }
        Action::RollingReplace { who: w, with, adds_first, .. } => {
            let order = if *adds_first { "adding first" } else { "stopping first" };
            format!("replace {} with {}, {order}", who(w), slots(with, &plan.cluster))
        }
        Action::AwaitJoin { who } => format!("wait for {} to join", slots(who, &plan.cluster)),
        Action::DiscoveryOutage { who: w } => format!("fail DNS lookups on {}", who(w)),
        Action::Join { who: w, name_of, address_of, .. } => {
            let taken = [("with the name", name_of), ("at the address", address_of)];
            let taken = taken.into_iter().filter_map(|(what, slot)| {
                Some(format!(" {what} of {}", plan.cluster.name((*slot)?)))
            });
            format!("join {}{}", who(w), taken.collect::<String>())
        }
        Action::Leave { who: w, stop_after: 0, .. } => format!("leave {}", who(w)),
        Action::Leave { who: w, stop_after, .. } => {
            format!("leave {}, then stop after {}", who(w), duration(*stop_after))
        }
        Action::Scale { group, to } => {
            let name =
                plan.cluster.groups.get(usize::from(*group)).map_or("?", |g| g.name.as_str());
            format!("scale {name} to {to}")
        }
        Action::Update { who: w, meta_bytes: None } => format!("update metadata on {}", who(w)),
        Action::Update { who: w, meta_bytes: Some(meta_bytes) } => {
            format!("update metadata on {} ({meta_bytes} B)", who(w))
        }
        Action::SetConfig { who: w, live, .. } => {
            let how = if *live { "without a restart" } else { "with a restart" };
            format!("reconfigure {} {how}", who(w))
        }
        Action::Serf { who: w, what } => match what {
            SerfAction::UserEvent { name, payload, coalesce, .. } => format!(
                "user event {name} from {}{}{}",
                who(w),
                payload_length(payload.as_deref()),
                if *coalesce { "" } else { ", not coalesced" }
            ),
            SerfAction::Query(q) => format!("query {} from {}{}", q.name, who(w), query(q)),
            SerfAction::SetTags { set, delete } => {
                let mut parts = Vec::new();
                if !set.is_empty() {
                    parts.push(tags(set));
                }
                if !delete.is_empty() {
                    parts.push(format!("delete {}", delete.join(", ")));
                }
                format!("set tags on {}: {}", who(w), parts.join(", "))
            }
            SerfAction::ForceLeave { by, prune } => {
                let by = by.as_ref().map_or(String::new(), |by| format!(", issued by {}", who(by)));
                format!("force-leave {}{}{by}", if *prune { "and prune " } else { "" }, who(w))
            }
            SerfAction::RotateKey { key, operation, relay_factor } => {
                let what = match operation {
                    KeyOperation::Rotate => format!("rotate all keyrings to key {key}"),
                    KeyOperation::Install => format!("install key {key} on all nodes"),
                    KeyOperation::Use => format!("use key {key} on all nodes"),
                    KeyOperation::Remove => format!("remove key {key} on all nodes"),
                    KeyOperation::List => "list all keyrings".to_owned(),
                };
                format!("{what}, from {}{}", who(w), relayed(*relay_factor))
            }
        },
        Action::App { who: w, what } => match what {
            AppAction::Broadcast { bytes, .. } => format!("broadcast {bytes} B from {}", who(w)),
            AppAction::Send { to, bytes, .. } => {
                format!("send {bytes} B from {} to {}", who(w), who(to))
            }
            AppAction::Silence { .. } => format!("create a silence on {}", who(w)),
            AppAction::Alert(alerts) => {
                format!("fire {}", plural(alerts.groups as usize, "alert group"))
            }
            AppAction::Network { name, change } => {
                let did = match change {
                    NetworkChange::Start => "start a container in",
                    NetworkChange::Stop => "stop a container in",
                    NetworkChange::Kill => "kill a container in",
                    NetworkChange::Join => "join",
                    NetworkChange::Leave => "leave",
                };
                format!("{did} network `{name}` on {}", who(w))
            }
            AppAction::RingChange => format!("change the ring entry of {}", who(w)),
            AppAction::Forget => format!("forget {} in the ring", who(w)),
            AppAction::Receiver(receiver) => {
                let fails = (!receiver.failure_probability.is_zero()).then(|| {
                    format!(", {} failure rate", percent(receiver.failure_probability.share()))
                });
                let takes = duration(receiver.latency);
                format!("set the receiver to {takes} per notification{}", fails.unwrap_or_default())
            }
        },
        Action::Pause { who: w } => format!("pause {}", who(w)),
        Action::Starve { who: w, severity } => {
            format!("starve {} of CPU {} of the time", who(w), percent(severity.share()))
        }
        Action::BadAddress { who: w } => format!("advertise an unreachable address on {}", who(w)),
        Action::Slow { who: w, service, cpu } => {
            let service = (*service > 0).then(|| format!(" by {} per message", duration(*service)));
            let cpu_share = || format!(" with {} of a CPU", percent(f64::from(*cpu) / 1e6));
            let cpu = (*cpu > 0).then(cpu_share).unwrap_or_default();
            format!("slow {}{}{cpu}", who(w), service.unwrap_or_default())
        }
        Action::Clock { who: w, offset, drift } => {
            let sign = if *offset < 0 { "-" } else { "" };
            let drift = drift.map(|ppb| format!(", drifting {} ppm", ppb as f64 / 1000.0));
            let offset = duration(offset.unsigned_abs());
            format!("offset the clock on {} by {sign}{offset}{}", who(w), drift.unwrap_or_default())
        }
        Action::Fault { path, fault } => {
            let way = if path.both { "between" } else { "from" };
            let to = if path.both { "and" } else { "to" };
            format!("{} {way} {} {to} {}", path_fault(fault), who(&path.from), who(&path.to))
        }
        Action::Partition { groups, rest, direction: d, streams_open } => {
            let mut names: Vec<String> = groups.iter().map(who).collect();
            if *rest {
                names.push("the rest".to_owned());
            }
            let open = if *streams_open { ", TCP connections stay open" } else { "" };
            format!("partition {}{}{open}", names.join(" from "), direction(*d))
        }
        Action::Control { who: w, change } => {
            let name = plan
                .cluster
                .servers
                .as_ref()
                .map_or("", |s| s.applications.definitions.name_of(change.begin));
            format!("{} {name} on {}", change.action, who(w))
        }
        Action::Program { who: w, fault } => match fault {
            ProgramFault::Disk(None) => format!("freeze the disk of {}", who(w)),
            ProgramFault::Disk(Some(time)) => {
                format!("disk writes take {} on {}", duration(*time), who(w))
            }
            ProgramFault::Port(d) => format!("block RPCs on {}{}", who(w), direction(*d)),
        },
        Action::Block { who: w, transport, direction: d, refused, gossip_only } => {
            let transport = match transport {
                None if *gossip_only => "gossip",
                None => "all traffic",
                Some(Transport::Udp) => "UDP",
                Some(Transport::Tcp) => "TCP",
            };
            let refused = if *refused { ", rejected by the local host" } else { "" };
            format!("block {transport} on {}{}{refused}", who(w), direction(*d))
        }
    }
}

/// Describes the size of a payload.
fn payload_length(payload: Option<&[u8]>) -> String {
    payload.map_or(String::new(), |p| format!(" with {} B", p.len()))
}

/// Formats tags the way `serf members` does.
fn tags(tags: &[(String, String)]) -> String {
    let pairs: Vec<String> = tags.iter().map(|(k, v)| format!("{k}={v}")).collect();
    pairs.join(",")
}

fn relayed(factor: u8) -> String {
    match factor {
        0 => String::new(),
        n => format!(", relay factor {n}"),
    }
}

/// Describes a query's parameters other than its name and origin.
fn query(query: &Query) -> String {
    let mut out = payload_length(query.payload.as_deref());
    if let Some(nodes) = &query.nodes {
        let shown = nodes.iter().take(2).map(String::as_str).collect::<Vec<_>>().join(", ");
        let more = if nodes.len() > 2 { ", ..." } else { "" };
        out.extend([", to ", &shown, more]);
    }
    if !query.tags.is_empty() {
        let pairs: Vec<String> = query.tags.iter().map(|(k, e)| format!("{k} ~ {e}")).collect();
        out.extend([", to nodes with ", &pairs.join(" and ")]);
    }
    if !query.ack {
        out.push_str(", no acks");
    }
    out.push_str(&relayed(query.relay_factor));
    if query.timeout > 0 {
        out.extend([", timeout ", &duration(query.timeout)]);
    }
    match &query.answer {
        None => out.push_str(", no responses"),
        Some(answer) if answer.after.1 > 0 => {
            let (from, to) = answer.after;
            let from = if from == to { String::new() } else { format!("{} to ", duration(from)) };
            out.extend([", responses after ", &from, &duration(to)]);
        }
        Some(_) => {}
    }
    out
}

fn path_fault(fault: &PathFault) -> String {
    match fault {
        PathFault::Delay(delay) => {
            let jitter = (delay.jitter > 0).then(|| format!(" ± {}", duration(delay.jitter)));
            format!("{}{} delay", duration(delay.latency), jitter.unwrap_or_default())
        }
        PathFault::Loss(model) => loss(model),
        PathFault::Duplicate(event) => format!("{} duplicated", percent(mean_share(*event))),
        PathFault::Reorder(reorder) => {
            format!("{} reordered", percent(mean_share(reorder.probability)))
        }
        PathFault::Corrupt(event) => format!("{} corrupted", percent(mean_share(*event))),
        PathFault::Bandwidth(b) => {
            format!("limited to {}", human(b.rate as f64, Unit::BytesPerSecond))
        }
    }
}

/// Describes a link's latency, loss and other faults.
pub fn link(spec: &LinkSpec) -> String {
    let event = |event: CorrelatedProbability| (!event.probability.is_zero()).then_some(event);
    let faults = [
        spec.delay.clone().map(PathFault::Delay),
        event(spec.duplicate).map(PathFault::Duplicate),
        event(spec.corrupt).map(PathFault::Corrupt),
        spec.reorder.map(PathFault::Reorder),
        spec.bandwidth.map(PathFault::Bandwidth),
    ];
    let mut parts = vec![latency(&spec.latency), loss(&spec.loss)];
    parts.extend(faults.iter().flatten().map(path_fault));
    parts.join(", ")
}

/// Describes a loss model.
fn loss(model: &Loss) -> String {
    match model {
        Loss::None => "no loss".to_owned(),
        Loss::Independent(_) | Loss::Correlated { .. } => {
            format!("{} loss", percent(mean_loss(model)))
        }
        Loss::GilbertElliott { .. } => "burst loss (Gilbert-Elliott)".to_owned(),
        Loss::FourState { .. } => "burst loss (four-state)".to_owned(),
    }
}

/// Describes a latency distribution.
fn latency(latency: &Latency) -> String {
    match &latency.shape {
        LatencyShape::Fixed(value) => duration(*value),
        LatencyShape::Uniform { min, max } => format!("{} to {}", duration(*min), duration(*max)),
        LatencyShape::Normal { mean, sd } => format!("{} ± {}", duration(*mean), duration(*sd)),
        LatencyShape::LogNormal { median, p99 } => {
            format!("median {}, p99 {}", duration(*median), duration(*p99))
        }
        LatencyShape::Pareto { scale, .. } => format!("{} with a long tail", duration(*scale)),
        LatencyShape::Exponential { mean } => format!("{} on average", duration(*mean)),
        LatencyShape::Table(_) => "measured latency".to_owned(),
    }
}

/// The maximum combined length of a displayed tag's key and value. Longer tags usually just pad the
/// metadata to a realistic size.
const MAX_SHOWN_TAG: usize = 24;

/// Describes a cluster's groups with their labels and tags.
pub fn groups(cluster: &Cluster) -> String {
    let group = |g: &crate::sim_core::plan::Group| {
        let labels = g.labels.iter().map(|(k, v)| format!("{k} {v}"));
        let short = g.tags.iter().filter(|(k, v)| k.len() + v.len() <= MAX_SHOWN_TAG);
        let tags = short.map(|(k, v)| format!("{k}={v}"));
        let labels: Vec<String> = labels.chain(tags).collect();
        let labels =
            if labels.is_empty() { String::new() } else { format!(" ({})", labels.join(", ")) };
        let stopped = if g.stopped { " initially stopped" } else { "" };
        match g.real {
            None => format!("{}: {}{labels}{stopped}", g.name, g.nodes),
            Some(RealNames::Listed) => format!("{}: {}{labels}", g.name, g.names),
            Some(RealNames::Any) => format!("{}: up to {}", g.name, g.nodes),
        }
    };
    let all: Vec<String> = cluster.groups.iter().map(group).collect();
    all.join(", ")
}

#[cfg(test)]
mod tests {
    use crate::scenarios::{Overrides, Source, load};

    use super::*;

    #[test]
    fn serf_actions_are_described() {
        const HEAD: &str = "version: 1\nname: t\nduration: 60s\ncluster: {preset: serf-lan, \
            encryption: v1, groups: [{name: a, nodes: 12, tags: {role: web}}, {name: b, nodes: 4}]}\n";
        for (entry, words) in [
            (
                "user-event: {nodes: a-03, name: log, payload: hello, coalesce: false}",
                "user event log from a-03 with 5 B, not coalesced",
            ),
            ("query: {nodes: a-03, name: load}", "query load from a-03"),
            (
                "query: {nodes: b-1, name: greet, filters: {nodes: {group: b}, tags: {role: ^ui$}}, ack: false, \
                 relay_factor: 2, timeout: 5s, answer: {after: {from: 1s, to: 2s}}}",
                "query greet from b-1, to b-0, b-1, ..., to nodes with role ~ ^ui$, no acks, relay \
                 factor 2, timeout 5s, responses after 1s to 2s",
            ),
            (
                "set-tags: {nodes: {group: b}, tags: {role: db, v: 2}, delete: [dc]}",
                "set tags on 4 nodes in b: role=db,v=2, delete dc",
            ),
            (
                "force-leave: {nodes: b-0, by: a-03, prune: true}",
                "force-leave and prune b-0, issued by a-03",
            ),
            ("rotate-key: {key: 1}", "rotate all keyrings to key 1, from 1 node"),
            ("join: {nodes: b-0, name_of: a-03}", "join b-0 with the name of a-03"),
        ] {
            let text = format!("{HEAD}timeline: [{{at: 1s, {entry}}}]\n");
            let scenario = load(Source::new("t", &text), &Overrides::default());
            let plan = scenario.expect("a valid scenario").plan;
            assert_eq!(what(&plan.timeline[0], &plan), words);
            assert_eq!(groups(&plan.cluster), "a: 12 (role=web), b: 4");
        }
    }

    #[test]
    fn all_link_properties_are_described() {
        let text = "version: 1\nname: t\nduration: 60s\ncluster: {nodes: 3}\nnetwork: \
            {latency: 1ms, delay: 100ms, corrupt: 20%, bandwidth: 1mbit}\n";
        let scenario = load(Source::new("t", text), &Overrides::default());
        let plan = scenario.expect("a valid scenario").plan;
        let words = "1ms, no loss, 100ms delay, 20% corrupted, limited to 125 kB/s";
        assert_eq!(link(&plan.network.default), words);
    }

    #[test]
    fn a_failing_receiver_is_described() {
        let text = "version: 1\nname: t\nduration: 60s\ncluster: {preset: alertmanager, nodes: 3}\n\
            timeline: [{at: 1s, receiver: {takes: 2s, fails: 10%}}]\n";
        let scenario = load(Source::new("t", text), &Overrides::default());
        let plan = scenario.expect("a valid scenario").plan;
        let words = "set the receiver to 2s per notification, 10% failure rate";
        assert_eq!(what(&plan.timeline[0], &plan), words);
    }
}
