//! Lists presets, settings and actions from the scenario parser's tables.

use serde_json::{Value, json};
use wavetank_scenarios::{CONFIG_KEYS, Overrides, Source, actions, load, presets::PRESETS};

/// Returns the presets, settings and node actions as JSON.
pub fn all() -> Value {
    let presets = PRESETS.iter().map(|p| json!({ "name": p.name, "help": p.description }));
    let settings = CONFIG_KEYS.iter().map(|key| json!({ "name": key.name, "help": key.help }));
    let actions = actions().filter_map(|(name, help, lasts)| {
        let needs_servers = !needs_only_members(name, "preset: serf-lan");
        (!needs_servers || needs_only_members(name, "preset: consul-lan, consul: {servers: 3}"))
            .then(|| json!({ "name": name, "help": help, "lasts": lasts, "needs_servers": needs_servers }))
    });
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "presets": presets.collect::<Vec<_>>(),
        "settings": settings.collect::<Vec<_>>(),
        "actions": actions.collect::<Vec<_>>(),
    })
}

/// Returns whether `nodes` is the action's only required parameter in a cluster with these keys.
fn needs_only_members(action: &str, cluster: &str) -> bool {
    let text = format!(
        "version: 1\nname: a\nduration: 9s\ncluster: {{{cluster}, nodes: 3}}\n\
         timeline:\n  - {{at: 1s, {action}: {{nodes: node-1}}}}\n"
    );
    load(Source::new("action", &text), &Overrides::default()).is_ok()
}
