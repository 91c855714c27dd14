//! Estimates how much memory a run needs, from its plan, before anything is simulated.
//!
//! The estimate is meant to be right within a factor of two, so that a run that cannot fit is
//! refused instead of killed. The constants are measured by `make scale`; `docs/scale.md` has the
//! figures.

mod in_flight;
mod run_time;

use wavetank_protocol::{
    Config, Nanos,
    app::{self, Kind},
    formulas,
    serf::coordinate,
};
use wavetank_sim_core::plan::{
    Action, AppAction, Candidates, Entry, NetworkChange, Pick, Plan, RepeatInterval, RepeatLimit,
    Selector, SerfAction, Start, When,
};

use crate::{Scenario, scenario::Error};
use in_flight::InFlight;
pub use run_time::estimate_time;

/// Bytes of an idle node with its slot, its name and its entries in the event queue; all `PER_`
/// constants are in bytes.
const PER_NODE: u64 = 1100;
/// The record of a suspect at one observer: 24 bytes, and spare capacity.
const PER_SUSPICION: u64 = 44;
/// A queued broadcast with its name.
const PER_BROADCAST: u64 = 32;
/// What the death of a member takes at one observer beyond its record and its broadcast.
const PER_DEATH: u64 = 18;
/// An entry of a member list that is stored explicitly.
const PER_MEMBER_ENTRY: u64 = 6;
/// An entry of an application's store.
const PER_APP_ENTRY: u64 = size_of::<app::Entry>() as u64;
/// A Serf node beside its SWIM node: clocks, queues, rings, pipeline.
const PER_SERF: u64 = 1300;
/// What Serf adds for a failed member at each observer: an entry in the list of failed members, and
/// an event for handlers.
const PER_SERF_FAILURE: u64 = 55;
/// The same for a member that leaves, whose intent is also queued and kept.
const PER_SERF_LEAVER: u64 = 115;
/// The same for a member that joins, changes or sends an event: a queued intent or event.
const PER_SERF_BROADCAST: u64 = 40;
/// A Serf node that has heard an event or a query: the buffers by which it recognizes duplicates,
/// and a queue.
const PER_SERF_RECEIVER: u64 = 600;
/// An answer to a query: its payload, its packet, and its metrics.
const PER_ANSWER: u64 = 500;
/// Memory of a run without nodes.
const BASE: u64 = 4 << 20;
/// Beliefs that spread because of one change: suspect, dead, alive again.
const BELIEFS_PER_CHANGE: u64 = 3;

/// One kind of object in a memory estimate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryPart {
    /// Its name in the plural.
    pub what: &'static str,
    /// Largest number at one time.
    pub count: u64,
    /// Bytes of all of them.
    pub bytes: u64,
}

/// The peak memory of one run of a plan, roughly, by kind of object, the largest first.
///
/// Nodes share most beliefs, so that the memory of an idle cluster is proportional to its nodes.
/// What grows with their square: a suspicion, a queued broadcast and a death at each observer for
/// each member that fails at the same time, and what joining nodes learn of each other.
pub fn plan_memory(plan: &Plan) -> Vec<MemoryPart> {
    let nodes = u64::from(plan.cluster.slots());
    let part =
        |what, count: u64, each: u64| MemoryPart { what, count, bytes: count.saturating_mul(each) };
    let in_flight = InFlight::of(plan);
    // Pairs of an observer and a member that it holds dead, or whose change it learns.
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
        // Each belief has a bit for each node; rows are allocated by 64.
        part(
            "member state updates",
            changed_members.saturating_mul(BELIEFS_PER_CHANGE).next_multiple_of(64),
            nodes.div_ceil(8),
        ),
        part("Serf state", 1, serf_memory(plan, failures)),
        part("application entries", kept_entries(plan), PER_APP_ENTRY),
        MemoryPart {
            what: "packets in flight",
            count: in_flight.packets as u64,
            bytes: in_flight.bytes as u64,
        },
        part("fixed overhead", 1, BASE),
    ];
    parts.retain(|part| part.bytes > 0 && part.count > 0);
    parts.sort_by_key(|part| std::cmp::Reverse(part.bytes));
    parts
}

/// The peak memory of one run of a plan in bytes, roughly; see [`plan_memory`].
pub fn estimate_memory(plan: &Plan) -> u64 {
    plan_memory(plan).iter().fold(0, |sum: u64, part| sum.saturating_add(part.bytes))
}

/// The largest number of nodes with which one run of a scenario needs at most `limit` bytes; `None`
/// if there is no such number. Errors: the scenario is invalid.
pub fn nodes_that_fit(scenario: &Scenario, limit: u64) -> Result<Option<u32>, Error> {
    let (mut fits, mut too_many) = (0, scenario.check()?.plan.cluster.slots() + 1);
    while fits + 1 < too_many {
        let nodes = fits + (too_many - fits) / 2;
        // A size with which the scenario is invalid, as it names a missing node, counts as too
        // large.
        let plan = scenario.clone().nodes(nodes).check();
        if plan.is_ok_and(|checked| estimate_memory(&checked.plan) <= limit) {
            fits = nodes;
        } else {
            too_many = nodes;
        }
    }
    Ok((fits > 0).then_some(fits))
}

/// Whether an entry makes nodes suspect others and declare them dead, rather than announce a
/// change.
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

/// Number of pairs of an observer and a member whose record an entry changes at the observer.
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

/// Whether members stop answering, but answer again before the time-out of a probe.
fn is_unnoticed(plan: &Plan, entry: &Entry) -> bool {
    let timeout = plan.cluster.configs.first().map_or(0, |config| config.probe_timeout);
    matches!(entry.action, Action::Pause { .. } | Action::Partition { .. } | Action::Block { .. })
        && entry.duration.is_some_and(|duration| duration <= timeout)
}

/// Largest number of affected pairs at one time, each multiplied by the weight of its entry.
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

/// From when until when the records and broadcasts that an entry causes take memory, and for how
/// many pairs of an observer and a member at the same time.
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
        // A dead member is remembered for long.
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
    // A repetition hits the same members again, unless it draws others.
    let overlapping = (lasting / every.max(1)).saturating_add(1).min(times);
    let pairs = affected_pairs(plan, entry);
    let pairs = match &entry.action {
        Action::Serf { .. } => pairs.saturating_mul(overlapping),
        action if repicks(action) => pairs.saturating_mul(overlapping).min(nodes * nodes),
        _ => pairs,
    };
    (from, until.saturating_add(1), pairs)
}

/// The earliest and the latest time at which an entry first happens, if those that it waits for are
/// known at once.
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

/// The members that an action is about, if a single selector names them.
fn selector(action: &Action) -> Option<&Selector> {
    match action {
        Action::Crash { who, .. }
        | Action::Restart { who, .. }
        | Action::RollingRestart { who, .. }
        | Action::Join { who, .. }
        | Action::Leave { who, .. }
        | Action::Update { who, .. }
        | Action::SetConfig { who, .. }
        | Action::Pause { who }
        | Action::Slow { who, .. }
        | Action::Clock { who, .. }
        | Action::Serf { who, .. }
        | Action::App { who, .. }
        | Action::Block { who, .. } => Some(who),
        Action::Partition { .. } | Action::Fault { .. } | Action::Scale { .. } => None,
    }
}

/// Whether each repetition of an action draws its members anew.
fn repicks(action: &Action) -> bool {
    match action {
        Action::Partition { groups, .. } => groups.iter().any(|who| who.repick),
        Action::Fault { path, .. } => path.from.repick || path.to.repick,
        _ => selector(action).is_some_and(|who| who.repick),
    }
}

/// Number of entries that all applications hold together: each member holds everything that any
/// member announces, and in a ring or in networks also an entry for every member.
fn kept_entries(plan: &Plan) -> u64 {
    let members = |has: fn(Kind) -> bool| -> u64 {
        let kind = |config: u16| plan.cluster.configs[usize::from(config)].app.map(|app| app.kind);
        let groups = plan.cluster.groups.iter().filter(|group| kind(group.config).is_some_and(has));
        groups.map(|group| u64::from(group.nodes)).sum()
    };
    let with_own_entry = members(|kind| matches!(kind, Kind::Ring | Kind::NetworkDb));
    with_own_entry.pow(2).saturating_add(members(|_| true).saturating_mul(announced_entries(plan)))
}

/// Number of entries that the timeline lets applications announce.
fn announced_entries(plan: &Plan) -> u64 {
    let of_entry = plan.timeline.iter().map(|entry| {
        let Action::App { who, what } = &entry.action else { return 0 };
        let who = max_selected(who, plan.cluster.slots());
        let each = match what {
            AppAction::Alert(alerts) => alerts.groups,
            AppAction::Broadcast { .. } | AppAction::Silence { .. } => who,
            // In two tables.
            AppAction::Network { change: NetworkChange::Start, .. } => 2 * who,
            _ => 0,
        };
        occurrences(plan, entry).saturating_mul(each.into())
    });
    of_entry.fold(0, u64::saturating_add)
}

/// Bytes that Serf adds: its nodes with their coordinates and the latency samples of those whom
/// each has probed, the records of changes at each observer, and the answers to queries. `failures`
/// is the number of pairs that fail at the same time.
fn serf_memory(plan: &Plan, failures: u64) -> u64 {
    let nodes = u64::from(plan.cluster.slots());
    let Some(swim) = plan.cluster.configs.iter().find(|c| c.serf.is_some()) else { return 0 };
    let coordinates = plan.cluster.coordinates
        && swim.serf.is_some_and(|c| c.has_coordinates(swim.quirks.dead_config));
    let probed = plan.duration.checked_div(swim.probe_interval).unwrap_or(0).min(nodes);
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

/// About how often an entry occurs.
fn occurrences(plan: &Plan, entry: &Entry) -> u64 {
    let Some(repeat) = entry.repeat else { return 1 };
    let (RepeatInterval::Fixed(every) | RepeatInterval::Poisson(every)) = repeat.every;
    match repeat.limit {
        RepeatLimit::Times(n) => u64::from(n),
        RepeatLimit::Until(end) => end / every.max(1) + 1,
        RepeatLimit::End => plan.duration / every.max(1) + 1,
    }
}

/// Largest number of members whose records an entry changes at once.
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
        // A guess: how many members a fault of paths makes suspect is not known before the run.
        Action::Fault { .. } => u64::from(slots.isqrt()),
        action => selector(action).map_or(0, count),
    }
}

/// Largest number of nodes that a selector can match.
fn max_selected(who: &Selector, slots: u32) -> u32 {
    let candidates = match &who.candidates {
        Candidates::Set(set) => set.len(),
        Candidates::Picked(_) => slots,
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
    fn a_million_idle_nodes_fit_and_each_observer_of_a_change_takes_memory() {
        let million = "nodes: 1000000";
        assert!((GB..2 * GB).contains(&estimate(million, "")));
        let one = estimate(million, "{at: 1s, update: {nodes: {pick: 1}, meta_bytes: 64}}");
        assert!(one < 2 * GB, "one update");
        let crash = estimate(million, "{at: 1s, crash: {nodes: {pick: 50}}}");
        assert!((5 * GB..8 * GB).contains(&crash), "{crash}");
    }

    #[test]
    fn a_cut_costs_both_sides() {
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
    fn a_repeated_pick_counts_once_and_what_happens_at_the_same_time_is_added() {
        let failures = |cluster: &str, timeline: &str| {
            let plan = scenario(cluster, timeline).check().expect("a plan").plan;
            let parts = super::plan_memory(&plan);
            parts.iter().find(|part| part.what == "suspicions").map_or(0, |part| part.count)
        };
        let pause =
            |lasts: &str| format!("{{at: 5s, every: 20s, for: {lasts}, pause: {{nodes: all}}}}");
        assert_eq!(failures("nodes: 6000", &pause("100ms")), 0, "nobody notices");
        assert_eq!(failures("nodes: 6000", &pause("10s")), 6000 * 6000);
        let crash = |repeat: &str| format!("{{at: 5s, {repeat}crash: {{nodes: {{pick: 60}}}}}}");
        let both = format!("{}, {}", crash("every: 1s, times: 10, "), crash(""));
        assert_eq!(failures("nodes: 3000", &both), 2 * 60 * 3000);
        let repicked = crash("every: 1s, times: 10, ").replace("60", "60, repick: true");
        assert_eq!(failures("nodes: 3000", &repicked), 10 * 60 * 3000);
    }

    #[test]
    fn packets_in_flight_count() {
        let of = |network: &str, entry: &str| {
            let text = format!(
                "version: 1\nname: x\nduration: 40m\ncluster: {{nodes: 2000}}\nnetwork: {{{network}}}\n\
                 timeline: [{entry}]\n"
            );
            let checked = Scenario::parse(&text).expect("a scenario").check().expect("a plan");
            super::estimate_memory(&checked.plan)
        };
        let usual = of("latency: 50ms", "");
        assert!(usual < 10_000_000, "{usual}");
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
    fn without_probes_nothing_waits_for_an_answer() {
        let quiet = estimate("nodes: 1000, config: {probe_interval: 0s}", "");
        assert!(quiet < 10_000_000, "{quiet}");
    }

    #[test]
    fn heavy_loss_fills_the_queues() {
        // Runs of a minute take 80 MB and 2 MB.
        let loss = |share: &str| {
            estimate("nodes: 1000", &format!("{{at: 1s, loss: {{probability: {share}}}}}"))
        };
        let (heavy, light) = (loss("25%"), loss("10%"));
        assert!((50_000_000..150_000_000).contains(&heavy), "{heavy}");
        assert!(light < 15_000_000, "{light}");
    }

    #[test]
    fn applications_keep_what_all_announce() {
        let swarm = estimate("preset: docker-networkdb, nodes: 10000", "");
        assert!((GB..4 * GB).contains(&swarm), "{swarm}");
        let all = "{at: 1s, every: 1s, until: 90s, broadcast: {nodes: {pick: 10}}}";
        let broadcasts = estimate("nodes: 20000, config: {broadcast_mult: 3}", all) / 1_000_000;
        assert!((400..900).contains(&broadcasts), "{broadcasts}");
    }

    #[test]
    fn newcomers_learn_of_each_other() {
        let storm = "groups: [{name: seed, nodes: 3}, {name: node, nodes: 9997}], start: joining, \
                     join: {via: {group: seed}, every: 6ms}";
        assert!((3 * GB..6 * GB).contains(&estimate(storm, "")));
    }
}
