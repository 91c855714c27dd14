//! Computes a cluster's statistics from its events. Real and simulated clusters use the same code.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    cell::{Cell, CellKind},
    record::{Event, Kind},
};
use crate::fidelity::{permutation_test::Measurements, stats::mean};

/// An update that takes longer than this many seconds counts as not delivered by gossip.
const GOSSIP_LIMIT: f64 = 3.0;

type Statistics = Vec<(&'static str, f64)>;

/// Returns the statistics of one cluster. `record` has all of its events, in time order.
pub fn statistics(cell: &Cell, record: &[Event]) -> Measurements {
    let nodes = cell.nodes as usize;
    let began = record.iter().position(|e| e.kind == Kind::Began);
    let events = &record[began.expect("the measurement began")..];
    let updates = |limit| [spread(events, nodes, Kind::Updated, limit), packets(events, nodes)];
    let found = match cell.kind {
        CellKind::Crash => spread(events, nodes, Kind::Crashed, f64::MAX),
        CellKind::Update => updates(GOSSIP_LIMIT).concat(),
        CellKind::Burst => updates(cell.after_s).concat(),
        CellKind::Outage => [updates(GOSSIP_LIMIT).concat(), counts(events)].concat(),
        CellKind::Restart | CellKind::Loss => counts(events),
        CellKind::Freeze => [counts(events), deaths_by_health(events)].concat(),
        CellKind::Partition | CellKind::MassRestart => recovery(cell, record),
    };
    let found = found.into_iter().filter(|s| !s.1.is_nan());
    let found: Measurements = found.map(|(name, value)| (name.to_owned(), value)).collect();
    assert!(!found.is_empty(), "the experiment's fault did not occur");
    found
}

fn of_kind(events: &[Event], kind: Kind) -> impl Iterator<Item = &Event> {
    events.iter().filter(move |e| e.kind == kind)
}

fn counts(events: &[Event]) -> Statistics {
    [("suspicions", Kind::Suspected), ("refutations", Kind::Refuted), ("deaths", Kind::Dead)]
        .map(|(name, kind)| (name, of_kind(events, kind).count() as f64))
        .into()
}

fn packets(events: &[Event], nodes: usize) -> Statistics {
    let sent = |kind| of_kind(events, kind).next().map_or(f64::NAN, |e| e.observer as f64);
    vec![("packets_per_node", (sent(Kind::Ended) - sent(Kind::Began)) / nodes as f64)]
}

/// Times how each crash or update reaches the other running nodes within `limit` seconds. Returns
/// each time in milliseconds, as the mean over the trials that got that far.
fn spread(events: &[Event], nodes: usize, change: Kind, limit: f64) -> Statistics {
    let news = if change == Kind::Crashed { Kind::Dead } else { Kind::Received };
    let (mut others, mut trials) = (nodes - 1, Vec::new());
    for (i, start) in events.iter().enumerate().filter(|(_, e)| e.kind == change) {
        let mut informed = BTreeSet::from([start.subject]);
        let times: Vec<f64> = of_kind(&events[i..], news)
            .take_while(|e| e.at - start.at <= limit)
            .filter(|e| e.subject == start.subject && informed.insert(e.observer))
            .map(|e| (e.at - start.at) * 1000.0)
            .collect();
        let [first, half, all] =
            [1, others.div_ceil(2), others].map(|n| times.get(n - 1).copied().unwrap_or(f64::NAN));
        trials.push([first, half, all, all - first, f64::from(u8::from(all.is_nan()))]);
        others -= usize::from(change == Kind::Crashed);
    }
    let column = |i: usize| trials.iter().map(|t| t[i]).filter(|v| !v.is_nan()).collect::<Vec<_>>();
    let names = ["first", "half", "all", "all_less_first", "not_reached"];
    names.into_iter().enumerate().map(|(i, name)| (name, mean(&column(i)))).collect()
}

/// Splits the deaths by whether the subject and the observer were paused ("ill") or not.
fn deaths_by_health(events: &[Event]) -> Statistics {
    let ill: BTreeSet<usize> = of_kind(events, Kind::Picked).map(|e| e.subject).collect();
    let mut deaths = BTreeMap::new();
    for e in of_kind(events, Kind::Dead) {
        *deaths.entry((ill.contains(&e.observer), ill.contains(&e.subject))).or_default() += 1.0;
    }
    let count = |observer, subject| deaths.get(&(observer, subject)).copied().unwrap_or(0.0);
    let dead: BTreeSet<usize> = of_kind(events, Kind::Dead).map(|e| e.subject).collect();
    vec![
        ("ill_dead", ill.intersection(&dead).count() as f64),
        ("deaths_of_ill", count(false, true)),
        ("deaths_of_healthy", count(false, false)),
        ("deaths_of_healthy_at_all", count(false, false) + count(true, false)),
    ]
}

/// Follows the missing pairs, in which the observer has the subject as dead or does not know it,
/// from the end of a partition or restart until there are none or `after_s` has passed.
///
/// The counts start with the fault. `split` is 1 if pairs were still missing at the end.
pub fn recovery(cell: &Cell, record: &[Event]) -> Statistics {
    let nodes = cell.nodes as usize;
    let Some(fault) = record.iter().position(|e| matches!(e.kind, Kind::Picked | Kind::Crashed))
    else {
        return Vec::new();
    };
    let mut affected = vec![false; nodes];
    for e in of_kind(record, record[fault].kind) {
        affected[e.subject] = true;
    }
    let mut listed = vec![false; nodes * nodes];
    // Missing pairs within a side, and across the sides.
    let picked = cell.picked as usize;
    let (pairs, across) = (nodes * (nodes - 1), 2 * picked * (nodes - picked));
    let mut missing = [pairs - across, across];
    let healed = record.iter().rposition(|e| matches!(e.kind, Kind::Healed | Kind::Started));
    let Some(healed) = healed.filter(|&i| i > fault) else { return Vec::new() };
    let [mut most, mut sides, mut all] = [f64::NAN; 3];
    let (mut pair_seconds, mut previous, mut end) = (0.0, 0.0, record.len());
    for (i, e) in record.iter().enumerate() {
        let elapsed = e.at - record[healed].at;
        if elapsed > cell.after_s {
            end = i;
            break;
        } else if elapsed > 0.0 {
            pair_seconds += (missing[0] + missing[1]) as f64 * (elapsed - previous);
            previous = elapsed;
        }
        let subjects = match e.kind {
            Kind::Joined | Kind::Dead => e.subject..e.subject + 1,
            Kind::Started => 0..nodes,
            _ => 0..0,
        };
        for subject in subjects.filter(|&s| s != e.observer) {
            let now = e.kind == Kind::Joined;
            let before = std::mem::replace(&mut listed[e.observer * nodes + subject], now);
            let count = &mut missing[usize::from(affected[e.observer] != affected[subject])];
            *count = *count + usize::from(before) - usize::from(now);
        }
        if i < healed {
            continue;
        }
        let total = missing[0] + missing[1];
        most = if total * 100 > pairs { f64::NAN } else { most.min(elapsed) };
        if missing[1] == 0 {
            sides = sides.min(elapsed);
        }
        if total == 0 {
            (all, end) = (elapsed, i);
            break;
        }
    }
    let events = &record[fault..end];
    let mut found = counts(events);
    found.extend([
        ("split", f64::from(u8::from(all.is_nan()))),
        ("recovery_s", all),
        ("recovery_across_s", sides),
        ("recovery_99%_s", most),
        ("missing_per_pair_s", pair_seconds / pairs as f64),
        ("syncs_per_s", {
            let window = events.last().map_or(f64::NAN, |last| last.at - events[0].at);
            of_kind(events, Kind::Synced).count() as f64 / window
        }),
    ]);
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 2 is partitioned from 10s to 20s. Node 0 also marks node 1, on its own side, dead.
    #[test]
    fn recovery_across_the_partition_can_end_before_recovery_of_all_pairs() {
        let joins = [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)]
            .map(|(observer, subject)| format!("0 joined {observer} {subject}\n"));
        let text = joins.concat()
            + "1e9 began 0 0\n10e9 picked 2 2\n15e9 dead 0 2\n20e9 healed 0 0\n21e9 dead 0 1\n\
               23e9 joined 0 2\n27e9 joined 0 1\n28e9 dead 1 0";
        let record: Vec<Event> = text.lines().filter_map(Event::parse).collect();
        let kind = CellKind::Partition;
        let cell = Cell { kind, nodes: 3, picked: 1, after_s: 60.0, ..Cell::default() };
        let found = statistics(&cell, &record);
        assert_eq!([found["recovery_across_s"], found["recovery_s"]], [3.0, 7.0]);
        assert_eq!([found["deaths"], found["missing_per_pair_s"]], [2.0, (3.0 + 6.0) / 6.0]);
        let impatient = statistics(&Cell { after_s: 5.0, ..cell }, &record);
        assert_eq!((impatient["split"], impatient.get("recovery_s")), (1.0, None));
    }
}
