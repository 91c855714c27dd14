//! Trace lines of kind `reach`: round-trip times and slot groups.

use std::io::Write;

use wavetank_protocol::Time;
use wavetank_sim_core::{Slot, net::Net};

use super::{LineKind, TraceWriter};

/// Maximum cluster size for writing round-trip times, whose number grows quadratically.
const MAX_NODES: u32 = 1024;

impl<O: Write> TraceWriter<'_, O> {
    /// Writes the typical round-trip times if metrics depend on them and they have changed.
    pub(super) fn round_trips(&mut self, now: Time, net: &Net) {
        let cluster = &self.plan.cluster;
        let has_coordinates =
            cluster.coordinates && cluster.configs.iter().any(|c| c.serf.is_some());
        if !has_coordinates || net.slots() > MAX_NODES {
            return;
        }
        let round_trips = group_by_round_trip(net);
        if self.round_trips.as_ref() == Some(&round_trips) {
            return;
        }
        if self.begin(now, LineKind::Reach) {
            self.groups("groups", &round_trips.0);
            self.put("round_trips_ns", &round_trips.1).end();
        }
        self.round_trips = Some(round_trips);
    }

    /// Writes a key with groups of slots.
    pub(super) fn groups(&mut self, key: &str, groups: &[Vec<Slot>]) {
        self.key(key);
        self.line.push('[');
        for group in groups {
            self.comma();
            self.slots(group);
        }
        self.line.push(']');
    }
}

/// Groups of slots that have the same round trips to all others, and the round trip between each
/// two groups (on the diagonal: within a group).
pub(super) type RoundTrips = (Vec<Vec<Slot>>, Vec<Vec<u64>>);

fn group_by_round_trip(net: &Net) -> RoundTrips {
    let all = (0..net.slots()).map(Slot);
    let are_alike = |a: Slot, b: Slot| {
        let mut others = all.clone().filter(|&slot| slot != a && slot != b);
        others.all(|slot| net.round_trip(a, slot) == net.round_trip(b, slot))
    };
    let mut groups: Vec<Vec<Slot>> = Vec::new();
    for slot in all.clone() {
        match groups.iter_mut().find(|group| are_alike(group[0], slot)) {
            Some(group) => group.push(slot),
            None => groups.push(vec![slot]),
        }
    }
    let between = |a: &Vec<Slot>, b: &Vec<Slot>| {
        let other = if a[0] == b[0] { b.get(1).unwrap_or(&b[0]) } else { &b[0] };
        net.round_trip(a[0], *other)
    };
    let round_trips =
        groups.iter().map(|a| groups.iter().map(|b| between(a, b)).collect()).collect();
    (groups, round_trips)
}
