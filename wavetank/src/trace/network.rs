//! The typical round-trip times between groups of slots, for trace lines of kind `reach`.

use wavetank_sim_core::{Slot, net::Net, plan::Cluster};

/// Maximum cluster size for writing round-trip times, whose number grows quadratically.
const MAX_NODES: u32 = 1024;

/// Groups of slots that have the same round trips to all others, and the round trip between each
/// two groups (on the diagonal: within a group).
pub(super) type RoundTrips = (Vec<Vec<Slot>>, Vec<Vec<u64>>);

/// Returns the round trips if any metric depends on them.
pub(super) fn round_trips(cluster: &Cluster, net: &Net) -> Option<RoundTrips> {
    let has_coordinates = cluster.coordinates && cluster.configs.iter().any(|c| c.serf.is_some());
    (has_coordinates && net.slots() <= MAX_NODES).then_some(())?;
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
    Some((groups, round_trips))
}
