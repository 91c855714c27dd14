//! Lists presets, settings, actions and built-in scenarios from the scenario parser's tables.

use serde_json::{Value, json};
use wavetank_scenarios::{CONFIG_KEYS, Overrides, Source, library, load, presets::PRESETS, verbs};

/// Returns the presets, settings, node actions and built-in scenarios as JSON.
pub fn all() -> Value {
    let presets = PRESETS.iter().map(|p| json!({ "name": p.name, "help": p.description }));
    let settings = CONFIG_KEYS.iter().map(|key| json!({ "name": key.name, "help": key.help }));
    let verbs = verbs()
        .filter(|(name, ..)| needs_only_members(name))
        .map(|(name, help, lasts)| json!({ "name": name, "help": help, "lasts": lasts }));
    let scenarios = library::list().iter().map(|builtin| builtin.name);
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "presets": presets.collect::<Vec<_>>(),
        "settings": settings.collect::<Vec<_>>(),
        "verbs": verbs.collect::<Vec<_>>(),
        "scenarios": scenarios.collect::<Vec<_>>(),
    })
}

/// Returns whether `nodes` is the action's only required parameter.
fn needs_only_members(verb: &str) -> bool {
    let text = format!(
        "version: 1\nname: a\nduration: 9s\ncluster: {{preset: serf-lan, nodes: 3}}\n\
         timeline:\n  - {{at: 1s, {verb}: {{nodes: node-1}}}}\n"
    );
    load(Source::new("verb", &text), &Overrides::default()).is_ok()
}
