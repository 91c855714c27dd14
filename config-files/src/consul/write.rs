//! Exports settings as Consul HCL or JSON.

use wavetank_applications::Config;
use wavetank_scenarios::ConfigValue;

use super::{MIN_RECONNECT_TIMEOUT, SHORT_RECONNECT_WARNING, ZERO_IS_ABSENT, preset_names, table};
use crate::{
    ExportOptions, ExportResult, Pool, Product,
    export::{encryption_note, export_settings},
    keys::key_of,
    preset_config, servers,
    writers::hcl_or_json,
};

/// Exports Consul configuration. See [`crate::export`].
pub fn export(pool: Pool, config: &Config, options: ExportOptions<'_>) -> ExportResult {
    let (preset, _) = preset_names(pool);
    let default = options.defaults.unwrap_or(preset_config(preset));
    // Clients resolve name conflicts and servers do not; no gossip key changes that.
    let votes = config.serf.map(|serf| serf.enable_name_conflict_resolution);
    let default = &default.clone().with(|default| {
        if let (Some(serf), Some(votes)) = (&mut default.serf, votes) {
            serf.enable_name_conflict_resolution = votes;
        }
    });
    let table = table::top_level_keys(pool);
    // Consul treats a zero timeout as unset, so zero cannot be exported.
    let is_zero = config.serf.is_some_and(|serf| serf.reconnect_timeout == 0);
    let key = |name: &str| key_of(&table, name).filter(|_| !is_zero || name != "reconnect_timeout");
    let mut settings =
        export_settings(config, default, key, why_inexpressible, options.always_written);
    servers::export(Product::Consul, &mut settings, options);
    settings.check_label(config);
    let mut comments = settings.comments(options)?;
    comments.extend(encryption_note(config, "encrypt"));
    let mut exported = hcl_or_json(&settings, comments, options);
    let short = settings.keys.iter().find(|(_, d)| {
        d.name == "reconnect_timeout"
            && matches!(d.wanted, ConfigValue::Duration(span) if span < MIN_RECONNECT_TIMEOUT)
    });
    exported.notes.extend(short.map(|(key, _)| format!("{key}: {SHORT_RECONNECT_WARNING}")));
    Ok(exported)
}

/// Explains why Consul cannot express a setting.
fn why_inexpressible(name: &str) -> String {
    match name {
        "tombstone_timeout" => "Consul always uses Serf's default",
        "leave_propagate_delay"
        | "broadcast_timeout"
        | "min_queue_depth"
        | "queue_depth_warning"
        | "dead_node_reclaim_time" => "Consul hardcodes this setting",
        "gossip_to_the_dead_time"
        | "push_pull_interval"
        | "indirect_checks"
        | "suspicion_max_timeout_mult"
        | "awareness_max_multiplier"
        | "udp_buffer_size"
        | "tcp_timeout" => "Consul always uses the value from memberlist's profile",
        "reconnect_timeout" => ZERO_IS_ABSENT,
        "disable_coordinates" => table::COORDINATES_NOTE,
        "snapshot" => {
            "Consul runs without a snapshot only in development mode (`consul agent -dev`)"
        }
        _ => "Consul does not expose this setting",
    }
    .to_owned()
}
