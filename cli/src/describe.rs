//! Describes a plan in words, for `wavetank check`.

use wavetank::{
    Slot,
    protocol::Nanos,
    reports::units::{human, plural},
    sim_core::{
        net::{mean_loss, mean_share},
        outcome::Unit,
        plan::{
            Action, AppAction, Candidates, Cluster, CorrelatedProbability, CrashKind, Direction,
            Entry, KeyOperation, Latency, LatencyShape, LinkSpec, Loss, NetworkChange, PathFault,
            Pick, Plan, Query, RepeatInterval, RepeatLimit, RestartOptions, Selector, SerfAction,
            SlotSet, Transport, When,
        },
    },
};

/// A duration without insignificant zeros: `500 us`, `1.5 s`, `2 m 30 s`.
pub fn duration(ns: Nanos) -> String {
    let text = human(ns as f64, Unit::Nanoseconds);
    if let Some(whole) = text.strip_suffix(" m 0 s").or(text.strip_suffix(" h 0 m")) {
        return format!("{whole} {}", &text[whole.len() + 1..whole.len() + 2]);
    }
    trim_zeros(&text)
}

/// Removes the zeros at the end of a fraction: `1.50 s` becomes `1.5 s`.
fn trim_zeros(text: &str) -> String {
    match text.split_once(' ') {
        Some((number, unit)) if number.contains('.') => {
            format!("{} {unit}", number.trim_end_matches('0').trim_end_matches('.'))
        }
        _ => text.to_owned(),
    }
}

/// A fraction as a percentage: `1 %`.
fn percent(fraction: f64) -> String {
    trim_zeros(&human(fraction, Unit::Share))
}

/// A set of nodes, by names or groups.
fn slots(set: &SlotSet, cluster: &Cluster) -> String {
    if set.len() == cluster.slots() {
        return plural(set.len() as usize, "node");
    }
    if set.len() <= 2 {
        let names: Vec<String> = set.iter().map(|s| cluster.name(s)).collect();
        return if names.is_empty() { "nobody".to_owned() } else { names.join(", ") };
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
        return format!("{} of {}", plural(covered as usize, "node"), groups.join(", "));
    }
    let start = set.iter().next().map(|s| cluster.name(s)).unwrap_or_default();
    format!("{} ({start}, ...)", plural(set.len() as usize, "node"))
}

/// The nodes of a selector.
fn who(selector: &Selector, plan: &Plan) -> String {
    let candidates = match &selector.candidates {
        Candidates::Set(set) => slots(set, &plan.cluster),
        Candidates::Picked(entry) => {
            let id = plan.timeline.get(usize::from(*entry)).map_or("?", |e| e.id.as_str());
            format!("those of {id}")
        }
    };
    let anew = if selector.repick { ", drawn anew each time" } else { "" };
    match selector.pick {
        None => candidates,
        Some(Pick::Count(n)) => format!("{n} of {candidates}{anew}"),
        Some(Pick::PartsPerMillion(ppm)) => {
            format!("{} of {candidates}{anew}", percent(f64::from(ppm) / 1e6))
        }
    }
}

/// When an entry happens, how often, and how long its condition lasts.
pub fn when(entry: &Entry, plan: &Plan) -> String {
    let mut out = match entry.when {
        When::At(at) => duration(at),
        When::Between(from, to) => format!("{} to {}", duration(from), duration(to)),
        When::After { entry, known, delay: (from, to) } => {
            let id = plan.timeline.get(usize::from(entry)).map_or("?", |e| e.id.as_str());
            let condition = if known { "is known" } else { "" };
            let delay = match (from, to) {
                (0, 0) => "once".to_owned(),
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
        (options.new_address, "a new address"),
        (options.keep_incarnation, "its old incarnation"),
        (options.from_snapshot, "its snapshot"),
    ];
    let parts: Vec<&str> = parts.iter().filter(|(on, _)| *on).map(|(_, word)| *word).collect();
    if parts.is_empty() { String::new() } else { format!(" with {}", parts.join(", ")) }
}

fn direction(direction: Direction) -> &'static str {
    match direction {
        Direction::Both => "",
        Direction::To => ", inward only",
        Direction::From => ", outward only",
    }
}

/// What an entry of the timeline does.
pub fn what(entry: &Entry, plan: &Plan) -> String {
    let who = |selector: &Selector| who(selector, plan);
    match &entry.action {
        Action::Crash { who: w, kind } => {
            let host = if *kind == CrashKind::Host { " with the host" } else { "" };
            format!("crash {}{host}", who(w))
        }
        Action::Restart { who: w, delay, options, .. } => {
            format!("restart {} after {}{}", who(w), duration(*delay), restart_options(*options))
        }
        Action::RollingRestart { who: w, parallel, every, down, leave, options, .. } => format!(
            "restart {} one after another: {parallel} every {}, down for {}{}{}",
            who(w),
            duration(*every),
            duration(*down),
            if *leave { ", leaving first" } else { "" },
            restart_options(*options)
        ),
        Action::Join { who: w, name_of, address_of, .. } => {
            let taken = [("under the name", name_of), ("at the address", address_of)];
            let taken = taken.into_iter().filter_map(|(what, slot)| {
                Some(format!(" {what} of {}", plan.cluster.name((*slot)?)))
            });
            format!("join {}{}", who(w), taken.collect::<String>())
        }
        Action::Leave { who: w, stop_after, .. } => {
            format!("leave {}, stopped {} later", who(w), duration(*stop_after))
        }
        Action::Scale { group, to } => {
            let name =
                plan.cluster.groups.get(usize::from(*group)).map_or("?", |g| g.name.as_str());
            format!("scale {name} to {to}")
        }
        Action::Update { who: w, meta_bytes } => {
            format!("update {} to {meta_bytes} B of metadata", who(w))
        }
        Action::SetConfig { who: w, live, .. } => {
            let how = if *live { "at once" } else { "with a restart" };
            format!("new settings for {}, {how}", who(w))
        }
        Action::Serf { who: w, what } => match what {
            SerfAction::UserEvent { name, payload, coalesce, .. } => format!(
                "user event {name} from {}{}{}",
                who(w),
                payload_length(payload.as_deref()),
                if *coalesce { "" } else { ", never coalesced" }
            ),
            SerfAction::Query(q) => format!("query {} from {}{}", q.name, who(w), query(q)),
            SerfAction::SetTags { set, delete } => {
                let mut parts = Vec::new();
                if !set.is_empty() {
                    parts.push(tags(set));
                }
                if !delete.is_empty() {
                    parts.push(format!("without {}", delete.join(", ")));
                }
                format!("tags of {}: {}", who(w), parts.join(", "))
            }
            SerfAction::ForceLeave { by, prune } => {
                let by = by.as_ref().map_or(String::new(), |by| format!(", issued at {}", who(by)));
                format!("force-leave {}{}{by}", if *prune { "and prune " } else { "" }, who(w))
            }
            SerfAction::RotateKey { key, operation, relay_factor } => {
                let what = match operation {
                    KeyOperation::Rotate => format!("rotate all keyrings to key {key}"),
                    KeyOperation::Install => format!("install key {key} everywhere"),
                    KeyOperation::Use => format!("use key {key} everywhere"),
                    KeyOperation::Remove => format!("remove key {key} everywhere"),
                    KeyOperation::List => "list all keyrings".to_owned(),
                };
                format!("{what}, from {}{}", who(w), relayed(*relay_factor))
            }
        },
        Action::App { who: w, what } => match what {
            AppAction::Broadcast { bytes, .. } => format!("{} broadcast {bytes} bytes", who(w)),
            AppAction::Send { to, bytes, .. } => {
                format!("{} send {bytes} bytes to {}", who(w), who(to))
            }
            AppAction::Silence { .. } => format!("a silence is set at {}", who(w)),
            AppAction::Alert(alerts) => {
                format!("{} of alerts fire", plural(alerts.groups as usize, "group"))
            }
            AppAction::Network { name, change } => {
                let did = match change {
                    NetworkChange::Start => "start a container in",
                    NetworkChange::Stop => "stop a container in",
                    NetworkChange::Kill => "lose a container in",
                    NetworkChange::Join => "join",
                    NetworkChange::Leave => "leave",
                };
                format!("{} {did} `{name}`", who(w))
            }
            AppAction::RingChange => format!("{} change in the ring", who(w)),
            AppAction::Forget => format!("forget {} in the ring", who(w)),
            AppAction::Receiver(receiver) => {
                let fails = (!receiver.failure_probability.is_zero()).then(|| {
                    format!(", and {} fail", percent(receiver.failure_probability.share()))
                });
                let takes = duration(receiver.latency);
                format!(
                    "the receiver takes {takes} over a notification{}",
                    fails.unwrap_or_default()
                )
            }
        },
        Action::Pause { who: w } => format!("pause {}", who(w)),
        Action::Slow { who: w, service, cpu } => {
            let service = (*service > 0).then(|| format!(" by {} a message", duration(*service)));
            let cpu_share = || format!(" with {} of a processor", percent(f64::from(*cpu) / 1e6));
            let cpu = (*cpu > 0).then(cpu_share).unwrap_or_default();
            format!("slow {}{}{cpu}", who(w), service.unwrap_or_default())
        }
        Action::Clock { who: w, offset, drift } => {
            let sign = if *offset < 0 { "-" } else { "" };
            let drift = drift.map(|ppb| format!(", drifting {} ppm", ppb as f64 / 1000.0));
            let offset = duration(offset.unsigned_abs());
            format!("clock of {} off by {sign}{offset}{}", who(w), drift.unwrap_or_default())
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
            let open = if *streams_open { ", streams stay open" } else { "" };
            format!("cut {}{}{open}", names.join(" | "), direction(*d))
        }
        Action::Block { who: w, transport, direction: d, refused } => {
            let transport = match transport {
                None => "all",
                Some(Transport::Udp) => "UDP",
                Some(Transport::Tcp) => "TCP",
            };
            let refused = if *refused { ", refused by its own host" } else { "" };
            format!("block {transport} at {}{}{refused}", who(w), direction(*d))
        }
    }
}

/// The length of a payload.
fn payload_length(payload: Option<&[u8]>) -> String {
    payload.map_or(String::new(), |p| format!(" with {} B", p.len()))
}

/// Tags as `serf members` shows them.
fn tags(tags: &[(String, String)]) -> String {
    let pairs: Vec<String> = tags.iter().map(|(k, v)| format!("{k}={v}")).collect();
    pairs.join(",")
}

fn relayed(factor: u8) -> String {
    match factor {
        0 => String::new(),
        n => format!(", answers relayed by {n}"),
    }
}

/// The parameters of a query, except for its name and origin.
fn query(query: &Query) -> String {
    let mut out = payload_length(query.payload.as_deref());
    if let Some(nodes) = &query.nodes {
        let shown = nodes.iter().take(2).map(String::as_str).collect::<Vec<_>>().join(", ");
        let more = if nodes.len() > 2 { ", ..." } else { "" };
        out.extend([", to ", &shown, more]);
    }
    if !query.tags.is_empty() {
        let pairs: Vec<String> = query.tags.iter().map(|(k, e)| format!("{k} ~ {e}")).collect();
        out.extend([", to those with ", &pairs.join(" and ")]);
    }
    if !query.ack {
        out.push_str(", no acks");
    }
    out.push_str(&relayed(query.relay_factor));
    if query.timeout > 0 {
        out.extend([", for ", &duration(query.timeout)]);
    }
    match &query.answer {
        None => out.push_str(", nobody answers"),
        Some(answer) if answer.after.1 > 0 => {
            let (from, to) = answer.after;
            let from = if from == to { String::new() } else { format!("{} to ", duration(from)) };
            out.extend([", answered after ", &from, &duration(to)]);
        }
        Some(_) => {}
    }
    out
}

fn path_fault(fault: &PathFault) -> String {
    match fault {
        PathFault::Delay(delay) => {
            let jitter = (delay.jitter > 0).then(|| format!(" ± {}", duration(delay.jitter)));
            format!("delay of {}{}", duration(delay.latency), jitter.unwrap_or_default())
        }
        PathFault::Loss(model) => loss(model),
        PathFault::Duplicate(event) => format!("{} duplicated", percent(mean_share(*event))),
        PathFault::Reorder(reorder) => {
            format!("{} reordered", percent(mean_share(reorder.probability)))
        }
        PathFault::Corrupt(event) => format!("{} corrupted", percent(mean_share(*event))),
        PathFault::Bandwidth(b) => {
            format!("at most {}", human(b.rate as f64, Unit::BytesPerSecond))
        }
    }
}

/// What lies between nodes that no link of the scenario tells apart.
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

/// A model of loss.
fn loss(model: &Loss) -> String {
    match model {
        Loss::None => "no loss".to_owned(),
        Loss::Independent(_) | Loss::Correlated { .. } => {
            format!("{} loss", percent(mean_loss(model)))
        }
        Loss::GilbertElliott { .. } => "loss in bursts (Gilbert-Elliott)".to_owned(),
        Loss::FourState { .. } => "loss in bursts (four states)".to_owned(),
    }
}

/// A distribution of latencies.
fn latency(latency: &Latency) -> String {
    match &latency.shape {
        LatencyShape::Fixed(value) => duration(*value),
        LatencyShape::Uniform { min, max } => format!("{} to {}", duration(*min), duration(*max)),
        LatencyShape::Normal { mean, sd } => format!("{} ± {}", duration(*mean), duration(*sd)),
        LatencyShape::LogNormal { median, p99 } => {
            format!("median {}, p99 {}", duration(*median), duration(*p99))
        }
        LatencyShape::Pareto { scale, .. } => format!("{} and a long tail", duration(*scale)),
        LatencyShape::Exponential { mean } => format!("{} on average", duration(*mean)),
        LatencyShape::Table(_) => "as measured".to_owned(),
    }
}

/// Tags with a longer key and value are not shown: they mostly pad the metadata to a realistic
/// size.
const MAX_SHOWN_TAG: usize = 24;

/// The groups of a cluster with their labels and tags.
pub fn groups(cluster: &Cluster) -> String {
    let group = |g: &wavetank::sim_core::plan::Group| {
        let labels = g.labels.iter().map(|(k, v)| format!("{k} {v}"));
        let short = g.tags.iter().filter(|(k, v)| k.len() + v.len() <= MAX_SHOWN_TAG);
        let tags = short.map(|(k, v)| format!("{k}={v}"));
        let labels: Vec<String> = labels.chain(tags).collect();
        let labels =
            if labels.is_empty() { String::new() } else { format!(" ({})", labels.join(", ")) };
        let stopped = if g.stopped { ", not there at first" } else { "" };
        format!("{} {}{labels}{stopped}", g.name, g.nodes)
    };
    let all: Vec<String> = cluster.groups.iter().map(group).collect();
    all.join(", ")
}

#[cfg(test)]
mod tests {
    use wavetank::scenarios::{Overrides, Source, load};

    use super::*;

    #[test]
    fn serf_actions_are_described() {
        const HEAD: &str = "version: 1\nname: t\nduration: 60s\ncluster: {preset: serf-lan, \
            encryption: v1, groups: [{name: a, nodes: 12, tags: {role: web}}, {name: b, nodes: 4}]}\n";
        for (entry, words) in [
            (
                "user-event: {nodes: a-03, name: log, payload: hello, coalesce: false}",
                "user event log from a-03 with 5 B, never coalesced",
            ),
            ("query: {nodes: a-03, name: load}", "query load from a-03"),
            (
                "query: {nodes: b-1, name: greet, filters: {nodes: {group: b}, tags: {role: ^ui$}}, ack: false, \
                 relay_factor: 2, timeout: 5s, answer: {after: {from: 1s, to: 2s}}}",
                "query greet from b-1, to b-0, b-1, ..., to those with role ~ ^ui$, no acks, answers \
                 relayed by 2, for 5 s, answered after 1 s to 2 s",
            ),
            (
                "set-tags: {nodes: {group: b}, tags: {role: db, v: 2}, delete: [dc]}",
                "tags of 4 nodes of b: role=db,v=2, without dc",
            ),
            (
                "force-leave: {nodes: b-0, by: a-03, prune: true}",
                "force-leave and prune b-0, issued at a-03",
            ),
            ("rotate-key: {key: 1}", "rotate all keyrings to key 1, from 1 of 16 nodes"),
            ("join: {nodes: b-0, name_of: a-03}", "join b-0 under the name of a-03"),
        ] {
            let text = format!("{HEAD}timeline: [{{at: 1s, {entry}}}]\n");
            let scenario = load(Source::new("t", &text), &Overrides::default());
            let plan = scenario.expect("a valid scenario").plan;
            assert_eq!(what(&plan.timeline[0], &plan), words);
            assert_eq!(groups(&plan.cluster), "a 12 (role=web), b 4");
        }
    }

    #[test]
    fn all_that_a_link_does_to_datagrams_is_described() {
        let text = "version: 1\nname: t\nduration: 60s\ncluster: {nodes: 3}\nnetwork: \
            {latency: 1ms, delay: 100ms, corrupt: 20%, bandwidth: 1mbit}\n";
        let scenario = load(Source::new("t", text), &Overrides::default());
        let plan = scenario.expect("a valid scenario").plan;
        let words = "1 ms, no loss, delay of 100 ms, 20 % corrupted, at most 125 kB/s";
        assert_eq!(link(&plan.network.default), words);
    }

    #[test]
    fn a_receiver_that_fails_is_described_so() {
        let text = "version: 1\nname: t\nduration: 60s\ncluster: {preset: alertmanager, nodes: 3}\n\
            timeline: [{at: 1s, receiver: {takes: 2s, fails: 10%}}]\n";
        let scenario = load(Source::new("t", text), &Overrides::default());
        let plan = scenario.expect("a valid scenario").plan;
        let words = "the receiver takes 2 s over a notification, and 10 % fail";
        assert_eq!(what(&plan.timeline[0], &plan), words);
    }
}
