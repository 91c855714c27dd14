//! The tags that make a Consul server register simulated nodes in its catalog.

use wavetank_protocol::serf::payloads::Tags;
use wavetank_sim_core::{Slot, plan::Plan};

/// Returns the tags of a Consul client (`agent/consul/client_serf.go`) for each simulated slot,
/// except those that its group sets.
pub(crate) fn client_tags(plan: &Plan) -> Vec<(Slot, Tags)> {
    let simulated = plan.cluster.each_slot().filter(|(_, group, _)| group.real.is_none());
    let tags = simulated.map(|(slot, group, _)| {
        let id = format!("77617665-7461-4e6b-8000-{:012x}", slot.0);
        let tags = [
            ("role", "node"),
            ("dc", group.datacenter()),
            ("segment", ""),
            ("id", &id),
            ("vsn", "2"),
            ("vsn_min", "2"),
            ("vsn_max", "3"),
            ("build", "1.7.3:wavetank"),
        ];
        let unset = tags.into_iter().filter(|(key, _)| group.tags.iter().all(|tag| tag.0 != *key));
        (slot, unset.map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
    });
    tags.collect()
}
