//! Reads `cluster.real_agents`: the agents that may join under `wavetank serve`.

use wavetank_sim_core::plan::{Cluster, Group, RealNames};

use super::{
    cluster::{is_name, labels, shared_name},
    selector::index_in,
};
use crate::{
    keys::{Key, ValueType, keys},
    read::{Fields, Scalar, Value},
    resolved::ResolvedValue,
    yaml::NodeKind,
};

/// The maximum number of real agents.
pub(crate) const MAX_REAL_AGENTS: u64 = 1000;
/// The name of the group that selects all real agents.
const GROUP_NAME: &str = "real";

pub(crate) const REAL_AGENT: &[Key] = keys! {
    "name" required "web-1": ValueType::Text(""), "The agent's node name.";
    "labels" otherwise "none": ValueType::Definition("labels"), "Labels for selectors, such as the agent's zone.";
};

/// Reads the key, and adds its groups after the cluster's others. Returns `None` after an error.
pub(super) fn read(fields: &mut Fields<'_>, cluster: &mut Cluster) -> Option<()> {
    if !fields.has("real_agents") {
        return Some(());
    }
    let groups = fields.read("real_agents", |value| groups(value, cluster))?;
    let at = fields.at_key("real_agents");
    if cluster.servers.is_some() {
        return at
            .reject("real agents cannot join simulated servers", "remove `consul` or `nomad`");
    }
    if cluster.groups.iter().any(|group| group.name == GROUP_NAME) {
        return at.reject("the group name `real` is reserved for real agents", "rename that group");
    }
    cluster.groups.extend(groups);
    Some(())
}

fn groups(value: &Value<'_>, cluster: &Cluster) -> Option<(Vec<Group>, ResolvedValue)> {
    let is_number = |text: &str| text.starts_with(|c: char| c.is_ascii_digit() || c == '-');
    if value.node.plain().is_some_and(is_number) {
        let count = u64::read(value).filter(|&n| value.check_bounds(n, (1, MAX_REAL_AGENTS)))?;
        let group = group(RealNames::Any, count as u32, "{group}-{index}".to_owned(), Vec::new());
        if let Some(name) = cluster.groups.iter().find_map(|other| shared_name(&group, other)) {
            return value.reject(format!("the name `{name}` is reserved"), "rename that node");
        }
        return Some((vec![group], count.resolved()));
    }
    let items: Vec<Value<'_>> = value.one_or_more().collect();
    if !(1..=MAX_REAL_AGENTS as usize).contains(&items.len()) {
        return value.expected(&format!("a number, or a list of 1 to {MAX_REAL_AGENTS} names"));
    }
    let (mut groups, mut resolved) = (Vec::new(), Vec::new());
    for item in &items {
        let (agent, item_resolved) = agent(item)?;
        let has_name = |other: &Group| index_in(other, &agent.names, false).is_some();
        if cluster.groups.iter().chain(&groups).any(has_name) {
            return item
                .reject(format!("duplicate node name `{}`", agent.names), "rename the agent");
        }
        groups.push(agent);
        resolved.push(item_resolved);
    }
    Some((groups, ResolvedValue::List(resolved)))
}

/// Reads one agent, which may be just its name.
fn agent(value: &Value<'_>) -> Option<(Group, ResolvedValue)> {
    let node = match value.node.kind {
        NodeKind::Scalar { .. } => &value.node.clone().nested_under("name"),
        _ => value.node,
    };
    let whole = value.with(node);
    let mut fields = whole.fields(&[REAL_AGENT], "a name, or a map such as `{name: web-1}`")?;
    let (name, labels) = (fields.required::<String>("name"), labels(&mut fields));
    let (resolved, name) = (fields.close(), name?);
    if !is_name(&name) || matches!(name.as_str(), "" | "all" | "rest") {
        let help =
            "use up to 64 bytes of letters, digits, `-`, `_` and `.`, but not `all` or `rest`";
        return value.reject("invalid agent name", help);
    }
    Some((group(RealNames::Listed, 1, name, labels), resolved))
}

fn group(real: RealNames, nodes: u32, names: String, labels: Vec<(String, String)>) -> Group {
    let (name, real) = (GROUP_NAME.to_owned(), Some(real));
    Group { name, nodes, names, labels, stopped: true, real, ..Group::default() }
}
