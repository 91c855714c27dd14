//! Nomad server import and export: HCL or JSON. Nomad's only gossip settings are encryption and
//! `rejoin_after_leave`.

use wavetank_applications::Config;
use wavetank_scenarios::Problems;

use crate::{
    ExportOptions, ExportResult, File, Imported, Pool, Product,
    export::{encryption_note, export_settings},
    foreign, hcl,
    import_builder::ImportBuilder,
    keys::{self, AUTOPILOT, JOIN, Key, KeyMeaning, LEAVE, SAME_NAME},
    preset_config, servers,
    size::Size,
    source_files::{Node, SourceFiles},
    writers::hcl_or_json,
};

use KeyMeaning::{Block, EncryptionKey, Irrelevant, NotModelled, Secret};

const OLD_JOIN: KeyMeaning =
    NotModelled("legacy form of `server_join`; define joins in the scenario");
const HEARTBEAT: KeyMeaning =
    NotModelled("applies to clients, which send heartbeats to the servers and do not gossip");

const SERVER_JOIN: &[Key] = &[("retry_join start_join retry_max retry_interval", JOIN)];

const SERVER: &[Key] = &[
    ("encrypt", EncryptionKey),
    ("rejoin_after_leave", SAME_NAME),
    ("server_join", Block(SERVER_JOIN)),
    ("retry_join start_join retry_max retry_interval", OLD_JOIN),
    (
        "heartbeat_grace min_heartbeat_ttl max_heartbeats_per_second failover_heartbeat_ttl",
        HEARTBEAT,
    ),
    ("license_path license_env", Secret),
    (
        "oidc_issuer enabled authoritative_region bootstrap_expect batch_eval_gc_threshold \
         acl_token_gc_threshold csi_plugin_gc_threshold csi_volume_claim_gc_threshold \
         csi_volume_claim_gc_interval data_dir default_scheduler_config deployment_gc_threshold \
         deployment_query_rate_limit enable_event_broker enabled_schedulers eval_gc_threshold \
         event_buffer_size job_default_priority job_gc_interval job_gc_threshold job_max_count \
         job_max_priority job_max_source_size job_tracked_versions node_gc_threshold \
         node_threshold node_window non_voting_server num_schedulers plan_rejection_tracker \
         protocol_version raft_boltdb raft_logstore raft_multiplier raft_protocol \
         raft_snapshot_interval raft_snapshot_threshold raft_trailing_logs redundancy_zone \
         root_key_gc_interval root_key_gc_threshold root_key_rotation_threshold search \
         start_timeout upgrade_version",
        Irrelevant,
    ),
];

const TOP: &[Key] = &[
    ("server", Block(SERVER)),
    ("autopilot", Block(AUTOPILOT)),
    ("leave_on_interrupt leave_on_terminate", LEAVE),
    ("tls vault consul keyring", Secret),
    (
        "acl addresses advertise audit bind_addr client datacenter data_dir \
         disable_anonymous_signature disable_update_check enable_debug enable_syslog eventlog \
         http_api_response_headers limits log_file log_include_location log_json log_level \
         log_rotate_bytes log_rotate_duration log_rotate_max_files name plugin plugin_dir ports \
         region reporting rpc sentinel syslog_facility telemetry ui users",
        Irrelevant,
    ),
];

/// Imports Nomad configuration, which has a single pool. See [`crate::import`].
pub fn import(files: &[File<'_>], pool: Pool) -> Result<Imported, Problems> {
    let mut sources = SourceFiles::new(files);
    let trees: Vec<Node> =
        (0..files.len()).filter_map(|i| hcl::parse_or_json(&mut sources, i)).collect();
    let key = |name: &str| keys::key_of(TOP, name);
    let mut builder =
        ImportBuilder::new(sources, Product::Nomad, pool, "nomad", "memberlist-wan", key);
    for tree in &trees {
        foreign::check_structure(&mut builder, tree, TOP);
        keys::read(&mut builder, tree.pairs(), "", TOP, &mut |builder, key, _, entry| {
            servers::read(builder, key, entry);
            if key == "server.enabled" {
                builder.servers.has_server = entry.value.text() == Some("true");
            }
            let servers: Option<u32> = entry.value.text().and_then(|text| text.parse().ok());
            let servers = servers.filter(|count| key == "server.bootstrap_expect" && *count > 0);
            if let Some(servers) = servers {
                builder.size = Some(Size::new(servers, format!("`{key}`"), entry.key_span));
            }
            servers.is_some()
        });
    }
    builder.note_rule(
        "",
        "Nomad does not expose gossip tuning; servers use memberlist's WAN profile, and clients do \
         not gossip",
    );
    builder.finish()
}

/// Exports Nomad configuration. See [`crate::export`].
pub fn export(_pool: Pool, config: &Config, options: ExportOptions<'_>) -> ExportResult {
    let key = |name: &str| keys::key_of(TOP, name);
    let why = |_: &str| "Nomad does not expose gossip tuning".to_owned();
    let default = preset_config("nomad");
    let mut settings = export_settings(config, default, key, why, options.always_written);
    servers::export(Product::Nomad, &mut settings, options);
    settings.check_label(config);
    let mut comments = settings.comments(options)?;
    comments.extend(encryption_note(config, "server.encrypt"));
    Ok(hcl_or_json(&settings, comments, options))
}
