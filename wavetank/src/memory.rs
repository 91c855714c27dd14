//! Estimates a run's memory usage from its plan, without simulating it.
//!
//! The estimate aims to be within a factor of two, so that an oversized run can be rejected up
//! front. `make scale` measures the constants, and `docs/scale.md` lists the results.
//! [`unmodeled`] reports the workloads that the estimates do not cover.

mod in_flight;
mod run_time;
mod unmodeled;

use wavetank_applications::{
    Config,
    app::{self, Kind},
};
use wavetank_protocol::{Nanos, formulas, serf::coordinate};
use wavetank_sim_core::plan::{
    Action, AppAction, Candidates, Entry, NetworkChange, Pick, Plan, RepeatInterval, RepeatLimit,
    Selector, SerfAction, Start, When,
};

use crate::{Scenario, scenario::Error};
use in_flight::InFlight;
pub use run_time::estimate_time;
pub use unmodeled::{Unmodeled, unmodeled};

/// An idle node, including its slot, name and event queue entries. All `PER_` constants are in
/// bytes.
const PER_NODE: u64 = 1100;
/// The record of a suspect at one observer: 20 bytes, and spare capacity.
const PER_SUSPICION: u64 = 44;
/// A queued broadcast with its name.
const PER_BROADCAST: u64 = 32;
/// A dead member at one observer, excluding its record and broadcast.
const PER_DEATH: u64 = 18;
/// An entry of a member list that is stored explicitly.
const PER_MEMBER_ENTRY: u64 = 6;
/// An entry of an application's store.
const PER_APP_ENTRY: u64 = size_of::<app::Entry>() as u64;
/// Serf's state per node, in addition to SWIM: clocks, queues, ring buffers and pipeline.
const PER_SERF: u64 = 1300;
/// Serf's state per failed member and observer: a failed-list entry and a handler event.
const PER_SERF_FAILURE: u64 = 55;
/// Serf's state per leaving member and observer, including the queued and stored intent.
const PER_SERF_LEAVER: u64 = 115;
/// A queued Serf intent or event at one observer, for a join, update or user event.
const PER_SERF_BROADCAST: u64 = 40;
/// Deduplication buffers and a queue at a Serf node that has received an event or query.
const PER_SERF_RECEIVER: u64 = 600;
/// A query response: its payload, packet and metrics.
const PER_ANSWER: u64 = 500;
/// The measurement of an application message: its recipients and arrivals while it is open, and
/// its samples in the outcome and the report.
const PER_MEASUREMENT: u64 = 1500;
/// Memory of a process that simulates no nodes, in bytes. Most of it is the binary's code.
pub const BASE_MEMORY: u64 = 10_000_000;
/// State updates per change: suspect, dead and alive again.
const STATES_PER_CHANGE: u64 = 3;

/// One kind of object in a memory estimate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryPart {
    /// A plural label, such as `suspicions`.
    pub what: &'static str,
    /// Peak number of objects.
    pub count: u64,
    /// Total size in bytes.
    pub bytes: u64,
}

/// Estimates the peak memory of one run by kind of object, largest first.
///
/// Nodes share most member state, so an idle cluster's memory is linear in its size. Quadratic
/// growth comes from concurrent failures, which cost a suspicion, a broadcast and a dead record at
/// every observer, and from joining nodes learning about each other.
pub fn plan_memory(plan: &Plan) -> Vec<MemoryPart> {
    let nodes = u64::from(plan.cluster.slots());
    let part =
        |what, count: u64, each: u64| MemoryPart { what, count, bytes: count.saturating_mul(each) };
    let in_flight = InFlight::of(plan);
    // Count (observer, member) pairs in which the observer sees a failure or an update.
    let failures = peak_pairs(plan, |action| causes_suspicions(action).into())
        .max(in_flight.unanswered_pairs as u64)
        .min(nodes * nodes);
    let updates = peak_pairs(plan, |action| (!causes_suspicions(action)).into());
    let converged = matches!(plan.cluster.start, Start::Converged { .. });
    let joiners = if converged { 0 } else { nodes };
    let learned_pairs = joiners.saturating_mul(nodes);
    let broadcasts = failures.saturating_add(updates).saturating_add(learned_pairs);
    let changed_members = (failures.saturating_add(updates) / nodes.max(1)).saturating_add(joiners);
    let mut parts = vec![
        part("nodes", nodes, PER_NODE),
        part("suspicions", failures, PER_SUSPICION),
        part("queued broadcasts", broadcasts, PER_BROADCAST),
        part("dead member records", failures, PER_DEATH),
        part("member list entries", learned_pairs, PER_MEMBER_ENTRY),
        // Each member state has one bit per node. Rows are allocated in blocks of 64.
        part(
            "member state updates",
            changed_members.saturating_mul(STATES_PER_CHANGE).next_multiple_of(64),
            nodes.div_ceil(8),
        ),
        part("Serf state", 1, serf_memory(plan, failures)),
        part("application entries", kept_entries(plan), PER_APP_ENTRY),
        part(
            "measured messages",
            announced_entries(plan).saturating_add(existing_endpoints(plan)),
            PER_MEASUREMENT,
        ),
        MemoryPart {
            what: "packets in flight",
            count: in_flight.packets as u64,
            bytes: in_flight.bytes as u64,
        },
        part("fixed overhead", 1, BASE_MEMORY),
    ];
    parts.retain(|part| part.bytes > 0 && part.count > 0);
    parts.sort_by_key(|part| std::cmp::Reverse(part.bytes));
    parts
}

/// Estimates the peak memory of one run, in bytes. See [`plan_memory`] for a breakdown.
pub fn estimate_memory(plan: &Plan) -> u64 {
    plan_memory(plan).iter().fold(0, |sum: u64, part| sum.saturating_add(part.bytes))
}

/// Returns the largest node count, up to the scenario's own, whose estimated memory fits in `limit`
/// bytes, or `None` if no size fits.
///
/// # Errors
///
/// Returns an error if the scenario is invalid.
pub fn nodes_that_fit(scenario: &Scenario, limit: u64) -> Result<Option<u32>, Error> {
    let (mut fits, mut too_many) = (0, scenario.check()?.plan.cluster.slots() + 1);
    while fits + 1 < too_many {
        let nodes = fits + (too_many - fits) / 2;
        // A size that makes the scenario invalid, for example by removing a named node, counts as
        // too large.
        let plan = scenario.clone().nodes(nodes).check();
        if plan.is_ok_and(|checked| estimate_memory(&checked.plan) <= limit) {
            fits = nodes;
        } else {
            too_many = nodes;
        }
    }
    Ok((fits > 0).then_some(fits))
}

/// Returns whether an action causes suspicions and failures rather than announced changes.
fn causes_suspicions(action: &Action) -> bool {
    !matches!(
        action,
        Action::Join { .. }
            | Action::Leave { .. }
            | Action::Update { .. }
            | Action::Scale { .. }
            | Action::Serf { .. }
            | Action::App { .. }
    )
}

/// Returns the number of (observer, member) pairs that a timeline event changes.
fn affected_pairs(plan: &Plan, entry: &Entry) -> u64 {
    let nodes = u64::from(plan.cluster.slots());
    if is_unnoticed(plan, entry) {
        return 0;
    }
    if let Action::Partition { groups, rest, .. } = &entry.action {
        // Each side declares the other dead.
        let mut sides: Vec<u64> =
            groups.iter().map(|who| u64::from(max_selected(who, plan.cluster.slots()))).collect();
        if *rest {
            sides.push(nodes.saturating_sub(sides.iter().sum()));
        }
        let all: u64 = sides.iter().sum::<u64>().min(nodes);
        return sides.iter().fold(0, |sum, side| sum + side.saturating_mul(all - side.min(&all)));
    }
    members_changed(plan, entry).min(nodes).saturating_mul(nodes)
}

/// Returns whether a timeline event ends before a probe can time out.
fn is_unnoticed(plan: &Plan, entry: &Entry) -> bool {
    let timeout = plan.cluster.configs.first().map_or(0, |config| config.probe_timeout);
    matches!(entry.action, Action::Pause { .. } | Action::Partition { .. } | Action::Block { .. })
        && entry.duration.is_some_and(|duration| duration <= timeout)
}

/// Returns the peak number of affected pairs, weighted by action.
fn peak_pairs(plan: &Plan, weight: impl Fn(&Action) -> u64) -> u64 {
    let mut changes: Vec<(Nanos, i128)> = Vec::new();
    for entry in &plan.timeline {
        let (from, until, pairs) = pairs_over_time(plan, entry);
        let added = i128::from(pairs) * i128::from(weight(&entry.action));
        changes.extend([(from, added), (until, -added)]);
    }
    changes.sort_unstable();
    let mut sum = 0;
    let sums = changes.into_iter().map(|(_, change)| {
        sum += change;
        sum
    });
    sums.max().unwrap_or(0).try_into().unwrap_or(u64::MAX)
}

/// Returns the start and end of the period in which a timeline event uses memory, and its peak
/// number of (observer, member) pairs.
fn pairs_over_time(plan: &Plan, entry: &Entry) -> (Nanos, Nanos, u64) {
    let nodes = u64::from(plan.cluster.slots());
    let config = plan.cluster.configs.first().cloned().unwrap_or_else(Config::lan);
    let suspicion = formulas::suspicion_limits(&config, plan.cluster.slots()).min * 3 / 2;
    let is_brief =
        entry.action.restart().is_some() || matches!(entry.action, Action::SetConfig { .. });
    let lasting = match &entry.action {
        // In 20 rounds of gossip or so all nodes finish sending a broadcast.
        action if !causes_suspicions(action) => config.gossip_interval * 20,
        _ if is_brief => suspicion,
        // Dead members stay in the member list for a long time.
        _ => entry.duration.unwrap_or(plan.duration).saturating_add(suspicion),
    };
    let (from, to) = first_times(plan, entry);
    let every = entry.repeat.map_or(0, |repeat| {
        let (RepeatInterval::Fixed(every) | RepeatInterval::Poisson(every)) = repeat.every;
        every
    });
    let times = occurrences(plan, entry);
    let until =
        to.saturating_add(every.saturating_mul(times.saturating_sub(1))).saturating_add(lasting);
    // A repetition affects the same nodes unless it picks new ones.
    let overlapping = (lasting / every.max(1)).saturating_add(1).min(times);
    let pairs = affected_pairs(plan, entry);
    let pairs = match &entry.action {
        Action::Serf { .. } => pairs.saturating_mul(overlapping),
        action if repicks(action) => pairs.saturating_mul(overlapping).min(nodes * nodes),
        _ => pairs,
    };
    (from, until.saturating_add(1), pairs)
}

/// Returns the earliest and latest time of an event's first occurrence, assuming that the events it
/// waits for complete immediately.
fn first_times<'p>(plan: &'p Plan, mut entry: &'p Entry) -> (Nanos, Nanos) {
    let (mut least, mut most) = (0_u64, 0_u64);
    loop {
        let (from, to) = match entry.when {
            When::At(at) => (at, at),
            When::Between(from, to) => (from, to),
            When::After { delay, .. } => delay,
        };
        (least, most) = (least.saturating_add(from), most.saturating_add(to));
        let When::After { entry: other, .. } = entry.when else { return (least, most) };
        entry = &plan.timeline[usize::from(other)];
    }
}

/// Returns an action's node selector, if it has exactly one.
fn selector(action: &Action) -> Option<&Selector> {
    match action {
        Action::Crash { who, .. }
        | Action::Restart { who, .. }
        | Action::RollingRestart { who, .. }
        | Action::RollingReplace { who, .. }
        | Action::DiscoveryOutage { who }
        | Action::Join { who, .. }
        | Action::Leave { who, .. }
        | Action::Update { who, .. }
        | Action::SetConfig { who, .. }
        | Action::Pause { who }
        | Action::Starve { who, .. }
        | Action::BadAddress { who }
        | Action::Slow { who, .. }
        | Action::Clock { who, .. }
        | Action::Serf { who, .. }
        | Action::App { who, .. }
        | Action::Program { who, .. }
        | Action::Control { who, .. }
        | Action::Block { who, .. } => Some(who),
        Action::Partition { .. }
        | Action::Fault { .. }
        | Action::Scale { .. }
        | Action::AwaitJoin { .. } => None,
    }
}

/// Returns whether each repetition of an action picks new nodes.
fn repicks(action: &Action) -> bool {
    match action {
        Action::Partition { groups, .. } => groups.iter().any(|who| who.repick),
        Action::Fault { path, .. } => path.from.repick || path.to.repick,
        _ => selector(action).is_some_and(|who| who.repick),
    }
}

/// Returns the total number of application entries. Each node stores every announced entry and, in
/// a ring or networkdb, one entry per node. A bulk sync's request and response each copy the
/// announced entries.
fn kept_entries(plan: &Plan) -> u64 {
    let members = |has: fn(Kind) -> bool| -> u64 {
        let kind = |config: u16| plan.cluster.configs[usize::from(config)].app.map(|app| app.kind);
        let groups = plan.cluster.groups.iter().filter(|group| kind(group.config).is_some_and(has));
        groups.map(|group| u64::from(group.nodes)).sum()
    };
    let with_own_entry = members(|kind| matches!(kind, Kind::Ring | Kind::NetworkDb));
    let copies = members(|_| true) + 2 * members(|kind| kind == Kind::NetworkDb);
    with_own_entry.pow(2).saturating_add(copies.saturating_mul(announced_entries(plan)))
}

/// Returns the number of application entries that the timeline announces.
fn announced_entries(plan: &Plan) -> u64 {
    let of_entry = plan.timeline.iter().map(|entry| {
        let Action::App { who, what } = &entry.action else { return 0 };
        let count = |who| u64::from(max_selected(who, plan.cluster.slots()));
        let who = count(who);
        let each = match what {
            AppAction::Alert(alerts) => alerts.groups.into(),
            AppAction::Broadcast { .. } | AppAction::Silence { .. } => who,
            AppAction::Send { to, .. } => who * count(to),
            // In two tables.
            AppAction::Network { change: NetworkChange::Start, .. } => 2 * who,
            _ => 0,
        };
        occurrences(plan, entry).saturating_mul(each)
    });
    of_entry.fold(0, u64::saturating_add)
}

/// Estimates the endpoints that nodes must learn about when they join a Docker network to start
/// their first container: one for each node that joined earlier.
fn existing_endpoints(plan: &Plan) -> u64 {
    let slots = plan.cluster.slots();
    let joiners = plan.timeline.iter().map(|entry| match &entry.action {
        Action::App { who, what: AppAction::Network { change: NetworkChange::Start, .. } } => {
            let picks = if who.repick { occurrences(plan, entry) } else { 1 };
            picks.saturating_mul(max_selected(who, slots).into())
        }
        _ => 0,
    });
    joiners.fold(0, u64::saturating_add).min(slots.into()).pow(2) / 2
}

/// Returns the bytes that Serf adds for nodes, coordinates, latency samples, per-observer records
/// and query responses. `failures` is the peak number of failed (observer, member) pairs.
fn serf_memory(plan: &Plan, failures: u64) -> u64 {
    let nodes = u64::from(plan.cluster.slots());
    let Some(swim) = plan.cluster.configs.iter().find(|c| c.serf.is_some()) else { return 0 };
    let coordinates = plan.cluster.coordinates
        && swim.serf.is_some_and(|c| c.has_coordinates(swim.quirks.dead_config));
    let probed = plan.max_probes_per_node().min(nodes);
    let coordinate = if coordinates { coordinate::memory(nodes, probed) } else { 0 };
    let mut updates = peak_pairs(plan, |action| match action {
        action if causes_suspicions(action) => 0,
        Action::Leave { .. } | Action::Serf { what: SerfAction::ForceLeave { .. }, .. } => {
            PER_SERF_LEAVER
        }
        _ => PER_SERF_BROADCAST,
    });
    let (mut queries, mut per_node) = (0_u64, PER_SERF);
    for entry in &plan.timeline {
        match entry.action {
            Action::Serf { what: SerfAction::UserEvent { .. }, .. } => {
                per_node = PER_SERF + PER_SERF_RECEIVER;
            }
            Action::Serf { what: SerfAction::Query(_), .. } => {
                per_node = PER_SERF + PER_SERF_RECEIVER;
                queries = queries.saturating_add(occurrences(plan, entry));
            }
            _ => {}
        }
    }
    if !matches!(plan.cluster.start, Start::Converged { .. }) {
        updates =
            updates.saturating_add(nodes.saturating_mul(nodes).saturating_mul(PER_SERF_BROADCAST));
    }
    nodes
        .saturating_mul(per_node + coordinate)
        .saturating_add(queries.saturating_mul(nodes).saturating_mul(PER_ANSWER))
        .saturating_add(failures.saturating_mul(PER_SERF_FAILURE))
        .saturating_add(updates)
}

/// Estimates how many times a timeline event occurs.
pub(crate) fn occurrences(plan: &Plan, entry: &Entry) -> u64 {
    let Some(repeat) = entry.repeat else { return 1 };
    let (RepeatInterval::Fixed(every) | RepeatInterval::Poisson(every)) = repeat.every;
    let (start, _) = first_times(plan, entry);
    let until = |end: Nanos| end.min(plan.duration).saturating_sub(start) / every.max(1) + 1;
    match repeat.limit {
        RepeatLimit::Times(n) => until(plan.duration).min(n.into()),
        RepeatLimit::Until(end) => until(end),
        RepeatLimit::End => until(plan.duration),
    }
}

/// Returns the maximum number of members that a timeline event changes at the same time.
fn members_changed(plan: &Plan, entry: &Entry) -> u64 {
    let slots = plan.cluster.slots();
    let count = |who: &Selector| u64::from(max_selected(who, slots));
    match &entry.action {
        Action::RollingRestart { who, parallel, .. } => u64::from(*parallel).min(count(who)),
        Action::Scale { group, to } => {
            let size = plan.cluster.groups.get(usize::from(*group)).map_or(0, |g| g.nodes);
            u64::from(size.max(*to))
        }
        // `affected_pairs` counts partitions, and actions of applications change no member's
        // record.
        Action::Partition { .. } | Action::App { .. } => 0,
        // A guess: the number of suspects that a network fault causes is unknown before the run.
        Action::Fault { .. } => u64::from(slots.isqrt()),
        action => selector(action).map_or(0, count),
    }
}

/// Returns the maximum number of nodes that a selector can match.
fn max_selected(who: &Selector, slots: u32) -> u32 {
    let candidates = match &who.candidates {
        Candidates::Set(set) => set.len(),
        Candidates::Picked(_) => slots,
        Candidates::Role(_, among) => among.len(),
    };
    match who.pick {
        None => candidates,
        Some(Pick::Count(n)) => n.min(candidates),
        Some(Pick::PartsPerMillion(ppm)) => {
            (u64::from(candidates) * u64::from(ppm)).div_ceil(1_000_000) as u32
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    fn scenario(cluster: &str, entry: &str) -> Scenario {
        Scenario::parse(&format!(
            "version: 1\nname: x\nduration: 100s\ncluster: {{{cluster}}}\ntimeline: [{entry}]\n"
        ))
        .expect("a scenario")
    }

    fn estimate(cluster: &str, entry: &str) -> u64 {
        super::estimate_memory(&scenario(cluster, entry).check().expect("a plan").plan)
    }

    const GB: u64 = 1_000_000_000;

    #[test]
    fn a_million_idle_nodes_fit_and_changes_cost_memory_per_observer() {
        let million = "nodes: 1000000";
        assert!((GB..2 * GB).contains(&estimate(million, "")));
        let one = estimate(million, "{at: 1s, update: {nodes: {pick: 1}, meta_bytes: 64}}");
        assert!(one < 2 * GB, "one update");
        let crash = estimate(million, "{at: 1s, crash: {nodes: {pick: 50}}}");
        assert!((5 * GB..8 * GB).contains(&crash), "{crash}");
    }

    #[test]
    fn a_partition_costs_memory_on_both_sides() {
        let half = "{at: 1s, partition: {groups: [{pick: 50%}, rest]}}";
        let scenario = scenario("nodes: 100000", half);
        let plan = scenario.check().expect("a plan").plan;
        let parts = super::plan_memory(&plan);
        let suspicions = parts.iter().find(|part| part.what == "suspicions").expect("suspicions");
        assert_eq!(suspicions.count, 2 * 50_000 * 50_000);
        let fits = super::nodes_that_fit(&scenario, 6 * GB).expect("valid").expect("some");
        assert!((5_000..20_000).contains(&fits), "{fits}");
        let at_most = |nodes| {
            let plan = scenario.clone().nodes(nodes).check().expect("a plan").plan;
            super::estimate_memory(&plan)
        };
        assert!(at_most(fits) <= 6 * GB && at_most(fits + 1) > 6 * GB);
    }

    #[test]
    fn a_repeated_pick_counts_once_and_simultaneous_events_add_up() {
        let failures = |cluster: &str, timeline: &str| {
            let plan = scenario(cluster, timeline).check().expect("a plan").plan;
            let parts = super::plan_memory(&plan);
            parts.iter().find(|part| part.what == "suspicions").map_or(0, |part| part.count)
        };
        let pause =
            |lasts: &str| format!("{{at: 5s, every: 20s, for: {lasts}, pause: {{nodes: all}}}}");
        assert_eq!(failures("nodes: 6000", &pause("100ms")), 0, "too short to detect");
        assert_eq!(failures("nodes: 6000", &pause("10s")), 6000 * 6000);
        let crash = |repeat: &str| format!("{{at: 5s, {repeat}crash: {{nodes: {{pick: 60}}}}}}");
        let both = format!("{}, {}", crash("every: 1s, times: 10, "), crash(""));
        assert_eq!(failures("nodes: 3000", &both), 2 * 60 * 3000);
        let repicked = crash("every: 1s, times: 10, ").replace("60", "60, repick: true");
        assert_eq!(failures("nodes: 3000", &repicked), 10 * 60 * 3000);
    }

    #[test]
    fn packets_in_flight_are_included() {
        let of = |network: &str, entry: &str| {
            let text = format!(
                "version: 1\nname: x\nduration: 40m\ncluster: {{nodes: 2000}}\nnetwork: {{{network}}}\n\
                 timeline: [{entry}]\n"
            );
            let checked = Scenario::parse(&text).expect("a scenario").check().expect("a plan");
            super::estimate_memory(&checked.plan)
        };
        let usual = of("latency: 50ms", "");
        assert!(usual < 16_000_000, "{usual}");
        for (network, entry) in [
            ("latency: 10h", ""),
            ("latency: {distribution: uniform, min: 1h, max: 9h}", ""),
            ("delay: 10h", ""),
            ("", "{at: 1s, delay: {latency: 10h}}"),
        ] {
            // A run takes 1.5 GB.
            let bytes = of(network, entry);
            assert!((GB..3 * GB).contains(&bytes), "{network} {entry}: {bytes}");
        }
        let slow = of("bandwidth: {rate: 1kB/s, limit: 1GB}", "");
        assert!(slow > GB / 4, "{slow}");
    }

    #[test]
    fn disabled_probes_keep_the_estimate_small() {
        let quiet = estimate("nodes: 1000, config: {probe_interval: 0s}", "");
        assert!(quiet < 16_000_000, "{quiet}");
    }

    #[test]
    fn heavy_loss_fills_the_queues() {
        // One-minute runs use 80 MB and 2 MB.
        let loss = |share: &str| {
            estimate("nodes: 1000", &format!("{{at: 1s, loss: {{probability: {share}}}}}"))
        };
        let (heavy, light) = (loss("25%"), loss("10%"));
        assert!((50_000_000..150_000_000).contains(&heavy), "{heavy}");
        assert!(light < 21_000_000, "{light}");
    }

    #[test]
    fn application_state_is_included() {
        let swarm = estimate("preset: docker-networkdb, nodes: 10000", "");
        assert!((GB..4 * GB).contains(&swarm), "{swarm}");
        let all = "{at: 1s, every: 1s, until: 90s, broadcast: {nodes: {pick: 10}}}";
        let broadcasts = estimate("nodes: 20000, config: {broadcast_mult: 3}", all) / 1_000_000;
        assert!((400..900).contains(&broadcasts), "{broadcasts}");
    }

    #[test]
    fn a_join_storm_is_included() {
        let storm = "groups: [{name: seed, nodes: 3}, {name: node, nodes: 9997}], start: joining, \
                     join: {via: {group: seed}, every: 6ms}";
        assert!((3 * GB..6 * GB).contains(&estimate(storm, "")));
    }
}
