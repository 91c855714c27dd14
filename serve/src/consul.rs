//! The tags that make a Consul server register simulated nodes in its catalog, and the agents that
//! would refuse them.

use wavetank_protocol::serf::{payloads::Tags, wire};
use wavetank_sim_core::{Slot, plan::Plan};

/// Returns the tags of a Consul client (`agent/consul/client_serf.go`) for each simulated slot,
/// except those that its group sets. `configured` is the datacenter in the agent's config files.
pub(crate) fn client_tags(plan: &Plan, configured: Option<&str>) -> Vec<(Slot, Tags)> {
    let simulated = plan.cluster.each_slot().filter(|(_, group, _)| group.real.is_none());
    let tags = simulated.map(|(slot, group, _)| {
        let id = format!("77617665-7461-4e6b-8000-{:012x}", slot.0);
        let tags = [
            ("role", "node"),
            ("dc", configured.unwrap_or(group.datacenter())),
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

/// Returns the datacenter that the first group announces.
pub(crate) fn datacenter(plan: &Plan, configured: Option<&str>) -> Option<String> {
    let group = plan.cluster.groups.first()?;
    let tag = group.tags.iter().find(|(key, _)| key == "dc");
    Some(tag.map_or(configured.unwrap_or(group.datacenter()), |(_, value)| value).to_owned())
}

/// Fails if an agent's tags show that it would refuse the simulated nodes, which are Consul clients
/// if they have a `datacenter` (`agent/consul/merge.go`, `nomad/serf.go`).
pub(crate) fn check_agent(
    name: &str,
    meta: &[u8],
    datacenter: Option<&str>,
) -> Result<(), &'static str> {
    let tags = wire::tags::decode(meta).unwrap_or_default();
    let tag = |key: &[u8]| {
        tags.iter().find(|tag| *tag.0 == *key).map(|tag| String::from_utf8_lossy(&tag.1))
    };
    let (Some(role), Some(own)) = (tag(b"role"), tag(b"dc")) else { return Ok(()) };
    let is_in_wan_pool = role == "consul" && name.ends_with(&format!(".{own}"));
    if role == "nomad" || is_in_wan_pool {
        return Err("its pool accepts only servers, which `serve` cannot simulate");
    }
    if matches!(&*role, "consul" | "node") && datacenter.is_some_and(|simulated| simulated != own) {
        return Err(
            "it is in another datacenter; add `--config FILE` or `--set cluster.tags.dc=NAME`",
        );
    }
    Ok(())
}
