//! Exports settings as Serf agent JSON. Only known keys are written, because the agent rejects any
//! others.

use wavetank_applications::Config;
use wavetank_protocol::time::SECOND;
use wavetank_scenarios::{ConfigKey, ConfigValue};

use super::{KEYS, PROFILES};
use crate::{
    ExportOptions, ExportResult, Pool,
    export::{Difference, ExportSettings, encryption_note, export_settings},
    keys::key_of,
    preset_config,
    writers::{json, literal},
};

/// Exports Serf agent configuration, using the profile that leaves the fewest inexpressible
/// settings. See [`crate::export`].
pub fn export(_pool: Pool, config: &Config, options: ExportOptions<'_>) -> ExportResult {
    let (profile, mut settings) = PROFILES
        .iter()
        .map(|&(profile, preset, _)| {
            (profile, settings_over(config, preset, options.always_written))
        })
        .min_by_key(|(_, settings)| settings.inexpressible.len())
        .expect("there are profiles");
    settings.check_label(config);
    let mut notes = settings.comments(options)?;
    let mut entries = Vec::new();
    if profile != "lan" || options.always_written.contains(&"preset") {
        entries.push(("profile".to_owned(), format!("\"{profile}\"")));
    }
    for (key, difference) in &settings.keys {
        let mut value = literal(difference.wanted);
        match key.as_str() {
            "snapshot_path" if difference.wanted == ConfigValue::Flag(false) => {
                value = "\"\"".into();
            }
            "snapshot_path" => {
                value = format!("\"{SNAPSHOT}\"");
                notes.push(format!(
                    "snapshot_path is set to {SNAPSHOT}; change it to a path that the agent can \
                     write to"
                ));
            }
            "disable_coordinates" => notes.push(
                "disable_coordinates has no effect; the agent parses this key but never uses it"
                    .to_owned(),
            ),
            _ => {}
        }
        entries.push((key.clone(), value));
    }
    notes.extend(encryption_note(config, "encrypt_key"));
    Ok(json(entries, &settings, notes, options))
}

/// The path of the snapshot in an exported file.
const SNAPSHOT: &str = "/var/lib/serf/snapshot";

/// Returns the settings to export on top of `preset`.
fn settings_over(config: &Config, preset: &str, always_written: &[&str]) -> ExportSettings {
    let key = |name: &str| key_of(KEYS, name);
    let mut settings = export_settings(config, preset_config(preset), key, why, always_written);
    let is_kept = |d: &Difference| d.wanted == d.default || ignored_value(d, config).is_none();
    let (kept, ignored): (Vec<_>, Vec<_>) =
        settings.keys.into_iter().partition(|(_, d)| is_kept(d));
    settings.keys = kept;
    // The key `disable_name_resolution` is the opposite of the setting.
    let inverted = |(key, _): &&mut (String, Difference)| key == "disable_name_resolution";
    for (_, difference) in settings.keys.iter_mut().filter(inverted) {
        for value in [&mut difference.wanted, &mut difference.default] {
            if let ConfigValue::Flag(on) = value {
                *on = !*on;
            }
        }
    }
    for (_, difference) in ignored {
        if let Some((instead, why)) = ignored_value(&difference, config) {
            settings.add_inexpressible(difference.name, difference.wanted, instead, why);
        }
    }
    settings
}

/// Returns the effective value and the reason if the agent has a key for the setting but ignores
/// the requested value.
fn ignored_value(difference: &Difference, config: &Config) -> Option<(String, &'static str)> {
    let default = difference.default.to_string();
    match (difference.name, difference.wanted) {
        ("broadcast_timeout", ConfigValue::Duration(span)) if span < SECOND => {
            Some(("1s".to_owned(), "the agent raises it to 1s"))
        }
        ("disable_coordinates", _) if !config.quirks.dead_config => {
            Some((default, "the agent parses this key but never uses it"))
        }
        (_, ConfigValue::Duration(0) | ConfigValue::Number(0)) => {
            Some((default, "the agent treats zero as unset"))
        }
        _ => None,
    }
}

/// Explains why the agent cannot express a setting.
fn why(name: &str) -> String {
    match name {
        "enable_compression" => {
            "config files cannot change this setting; start the agent with -disable-compression"
                .to_owned()
        }
        "coalesce_period"
        | "quiescent_period"
        | "user_coalesce_period"
        | "user_quiescent_period" => {
            "the agent hardcodes a 3s coalesce period and a 1s quiescent period".to_owned()
        }
        name if ConfigKey::named(name).get(&Config::lan()).is_some() => {
            "the agent sets this only through its profile (lan, wan or local)".to_owned()
        }
        _ => "the agent does not expose this setting".to_owned(),
    }
}
