//! Resolves a product's own setting names, such as `retransmit_factor`, for `--set` and `--vary`.

use wavetank_scenarios::{CONFIG_KEYS, full_path};

use crate::{Pool, Product, alertmanager, consul, dskit, servers};

/// Like [`full_path`], but also accepts a product's key or flag. If Wavetank has a setting with the
/// same name, that setting wins.
///
/// ```
/// let path = wavetank_config_files::setting_path("memberlist.retransmit-factor");
/// assert_eq!(path, "cluster.config.retransmit_mult");
/// ```
pub fn setting_path(key: &str) -> String {
    let bare = key.trim_start_matches('-');
    let setting = (CONFIG_KEYS.iter().map(|own| own.name).find(|own| *own == key))
        .or_else(|| consul::setting_of(Pool::Lan, bare))
        .or_else(|| consul::setting_of(Pool::Wan, bare))
        .or_else(|| servers::setting_of(bare))
        .or_else(|| dskit::setting_of(bare))
        .or_else(|| alertmanager::setting_of(bare));
    full_path(setting.unwrap_or(key))
}

/// Returns the pool of a Consul key that applies to only one, such as `gossip_wan.gossip_nodes`.
pub fn pool_of_key(key: &str) -> Option<Pool> {
    let is_own = CONFIG_KEYS.iter().any(|own| own.name == key);
    match [Pool::Lan, Pool::Wan].map(|pool| consul::setting_of(pool, key)) {
        [Some(_), None] if !is_own => Some(Pool::Lan),
        [None, Some(_)] => Some(Pool::Wan),
        _ => None,
    }
}

/// Returns a preset's product and pool, or `None` for memberlist's own profiles.
pub fn product_of_preset(preset: &str) -> Option<(Product, Pool)> {
    Some(match preset {
        "consul-lan" | "consul-dev" => (Product::Consul, Pool::Lan),
        "consul-wan" => (Product::Consul, Pool::Wan),
        "serf-lan" | "serf-wan" | "serf-local" => (Product::Serf, Pool::Lan),
        "nomad" => (Product::Nomad, Pool::Lan),
        "dskit" | "mimir" | "loki" | "tempo" => (Product::Dskit, Pool::Lan),
        "alertmanager" => (Product::Alertmanager, Pool::Lan),
        "docker-networkdb" => (Product::Docker, Pool::Lan),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn product_names_resolve_to_the_setting_that_an_import_changes() {
        for (key, setting) in [
            ("gossip_lan.gossip_interval", "gossip_interval"),
            ("reconnect_timeout_wan", "reconnect_timeout"),
            ("retransmit_factor", "retransmit_mult"),
            ("memberlist.pull_push_interval", "push_pull_interval"),
            ("-memberlist.pullpush-interval", "push_pull_interval"),
            ("ingester.lifecycler.num_tokens", "tokens"),
            ("ingester.ring.heartbeat-period", "heartbeat_period"),
            ("cluster.gossip-interval", "gossip_interval"),
            ("clusterPeerTimeout", "peer_timeout"),
            // dskit uses this name for a different setting.
            ("rejoin_interval", "rejoin_interval"),
            ("memberlist.rejoin_interval", "rejoin_all_interval"),
        ] {
            assert_eq!(setting_path(key), format!("cluster.config.{setting}"), "{key}");
        }
        assert_eq!(setting_path("performance.raft_multiplier"), "raft_multiplier");
        for unchanged in ["cluster.nodes", "raft_prevote_disabled", "bootstrap_expect", ""] {
            assert_eq!(setting_path(unchanged), full_path(unchanged));
        }
    }
}
