//! Consul's configuration keys (`agent/config/config.go`) and their effect on gossip.

use crate::{
    Pool,
    keys::{AUTOPILOT, JOIN, Key, KeyMeaning, LEAVE, SAME_NAME},
};

use KeyMeaning::{
    Block, EncryptionKey, Irrelevant, NotModelled, NotModelledUnless, Secret, Setting, StrictBlock,
};

/// Returns the top-level keys for a pool. The other pool's keys are valid but ignored.
pub fn top_level_keys(pool: Pool) -> Vec<Key> {
    let (lan, wan) = (["gossip_lan", "reconnect_timeout"], ["gossip_wan", "reconnect_timeout_wan"]);
    let (own, other) = if pool == Pool::Lan { (lan, wan) } else { (wan, lan) };
    let of_pools = [
        (own[0], StrictBlock(POOL)),
        (own[1], Setting("reconnect_timeout")),
        (other[0], StrictBlock(OTHER_POOL)),
        (other[1], OF_OTHER_POOL),
    ];
    [&of_pools[..], SHARED].concat()
}

const POOL_KEYS: &str =
    "gossip_interval gossip_nodes probe_interval probe_timeout retransmit_mult suspicion_mult";
const OF_OTHER_POOL: KeyMeaning =
    NotModelled("ignored because it applies to the other gossip pool");

/// The keys of a pool's block.
const POOL: &[Key] = &[(POOL_KEYS, SAME_NAME)];
const OTHER_POOL: &[Key] = &[(POOL_KEYS, OF_OTHER_POOL)];

const PERFORMANCE: &[Key] = &[
    (
        "leave_drain_time",
        NotModelled("applies after the agent leaves the pool, so it does not affect gossip"),
    ),
    ("raft_multiplier rpc_hold_timeout grpc_keepalive_interval grpc_keepalive_timeout", Irrelevant),
];

/// Meaning of the `segment` key and flag.
pub const SEGMENT: KeyMeaning =
    NotModelled("each segment is a separate gossip pool; import its agents as a separate cluster");

/// Note that explains `disable_coordinates` (`agent/agent.go: Start`).
pub const COORDINATES_NOTE: &str =
    "Consul only stops sending coordinates to the catalog; acks still carry them";

/// Keys that mean the same for both pools.
const SHARED: &[Key] = &[
    ("rejoin_after_leave", SAME_NAME),
    ("disable_coordinates", NotModelledUnless("false", COORDINATES_NOTE)),
    ("encrypt_verify_incoming", Setting("gossip_verify_incoming")),
    ("encrypt_verify_outgoing", Setting("gossip_verify_outgoing")),
    ("encrypt", EncryptionKey),
    ("performance", Block(PERFORMANCE)),
    ("autopilot", Block(AUTOPILOT)),
    (
        "retry_join retry_join_wan retry_interval retry_interval_wan retry_max retry_max_wan \
         start_join start_join_wan retry_join_lan",
        JOIN,
    ),
    ("leave_on_terminate skip_leave_on_interrupt", LEAVE),
    (
        "advertise_reconnect_timeout",
        NotModelled("gossiped as a tag that makes other nodes reap this agent sooner"),
    ),
    ("segment", SEGMENT),
    (
        "segments",
        NotModelled("each segment is a separate gossip pool; import it as a separate cluster"),
    ),
    (
        "partition",
        NotModelled(
            "each admin partition is a separate gossip pool; import its agents as a separate cluster",
        ),
    ),
    ("service services check checks dns_config", KeyMeaning::Custom),
    ("node_meta", NotModelled("catalog metadata is not gossiped")),
    (
        "acl acl_token acl_agent_token acl_agent_master_token acl_master_token \
         acl_replication_token key_file ca_file ca_path cert_file license_path tls \
         auto_config auto_encrypt",
        Secret,
    ),
    (
        "acl_datacenter acl_default_policy acl_down_policy acl_ttl acl_enforce_version_8 \
         acl_enable_key_list_policy addresses advertise_addr advertise_addr_ipv4 \
         advertise_addr_ipv6 advertise_addr_wan advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 \
         alt_domain audit auto_reload_config bind_addr bootstrap bootstrap_expect cache \
         check_output_max_size check_update_interval client_addr cloud \
         config_entries connect data_dir datacenter default_intention_policy default_query_time \
         disable_anonymous_signature disable_host_node_id disable_http_unprintable_char_filter \
         disable_keyring_file disable_remote_exec disable_update_check discard_check_output \
         discovery_max_stale domain enable_acl_replication enable_agent_tls_for_checks \
         enable_central_service_config enable_debug enable_local_script_checks \
         enable_script_checks enable_syslog experiments http_config limits locality log_file \
         log_json log_level log_rotate_bytes log_rotate_duration log_rotate_max_files \
         max_query_time node_id node_name non_voting_server peering pid_file ports \
         primary_datacenter primary_gateways primary_gateways_interval protocol raft_boltdb \
         raft_logstore raft_prevote_disabled raft_protocol raft_snapshot_interval \
         raft_snapshot_threshold raft_trailing_logs \
         read_replica recursors reporting rpc serf_lan serf_lan_allowed_cidrs \
         serf_wan serf_wan_allowed_cidrs server server_name server_rejoin_age_max \
         session_ttl_min syslog_facility telemetry tls_cipher_suites tls_min_version \
         tls_prefer_server_cipher_suites translate_wan_addrs ui ui_config ui_content_path ui_dir \
         unix_sockets use_streaming_backend verify_incoming verify_incoming_https \
         verify_incoming_rpc verify_outgoing verify_server_hostname watches xds",
        Irrelevant,
    ),
];

/// Returns the setting that a key of this pool refers to.
pub fn setting_of(pool: Pool, key: &str) -> Option<&'static str> {
    crate::keys::setting_of(&top_level_keys(pool), key)
}
