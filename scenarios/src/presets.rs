//! Presets: the default gossip settings of each supported product.
//!
//! A preset combines a memberlist profile, the product's changes to it, and the layer that the
//! product runs on top: Serf, Alertmanager, dskit's ring or Docker's NetworkDB.

use wavetank_applications::{Config, app};
use wavetank_protocol::{
    Encryption, Nanos, config as memberlist,
    member::PORT,
    serf,
    time::{HOUR, MILLISECOND, MINUTE, SECOND},
};

use crate::Layer;

/// A named set of settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Preset {
    /// The name used in `cluster.preset`.
    pub name: &'static str,
    /// A description of the preset and how it differs from memberlist's profile.
    pub description: &'static str,
    /// The settings.
    pub config: Config,
    /// The defaults for `cluster.address_bytes` and `cluster.meta_bytes`, as in a typical
    /// installation.
    pub announced_sizes: AnnouncedSizes,
    /// The product's default gossip port. It does not affect the simulation.
    pub port: u16,
}

impl Preset {
    /// Returns whether nodes run the `serf` agent, which logs more than the library does.
    pub fn is_serf_agent(&self) -> bool {
        self.name.starts_with("serf-")
    }

    /// Returns the name of the preset whose workload and configuration format this one shares:
    /// `dskit` for Mimir, Loki and Tempo, and otherwise its own.
    pub fn family(&self) -> &'static str {
        if Layer::Ring.is_in(&self.config) { "dskit" } else { self.name }
    }

    /// Returns a typical cluster size for the product, used when the user gives none.
    pub fn usual_nodes(&self) -> u32 {
        match self.name {
            "alertmanager" | "nomad" => 3,
            // Two datacenters with three servers each.
            "consul-wan" => 6,
            _ => 64,
        }
    }
}

/// The address and metadata sizes in a node's alive message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnnouncedSizes {
    /// Address size in bytes: 4 if the product sets an advertise address, 16 if memberlist detects
    /// one.
    pub address_bytes: u8,
    /// Metadata size in bytes.
    pub meta_bytes: u16,
}

impl AnnouncedSizes {
    /// No metadata, and an address detected by memberlist.
    const NOTHING: Self = Self { address_bytes: 16, meta_bytes: 0 };
    /// A Consul client's `role`, `dc`, `segment`, `id`, `vsn`, `vsn_min`, `vsn_max` and `build`
    /// (`agent/consul/client_serf.go`).
    const CONSUL_CLIENT: Self = Self { address_bytes: 4, meta_bytes: 118 };
    /// In the WAN pool, a server also has `raft_vsn`, `port`, `grpc_tls_port`, `expect`, `acls` and
    /// two feature tags (`agent/consul/server_serf.go`).
    const CONSUL_SERVER: Self = Self { address_bytes: 4, meta_bytes: 192 };
    /// `role`, `region`, `dc`, `build`, `revision`, `vsn`, `raft_vsn`, `id`, `rpc_addr`, `port`,
    /// `expect` (`nomad/server.go: setupSerf`).
    const NOMAD_SERVER: Self = Self { address_bytes: 4, meta_bytes: 195 };
}

/// `dead_node_reclaim_time` in both Consul pools. With memberlist's default of 0, a name can be
/// reclaimed only after a graceful leave.
const CONSUL_RECLAIM: Nanos = 30 * SECOND;

/// Serf settings of Consul servers in both pools (`lib/serf/serf.go`,
/// `agent/consul/server_serf.go`). Events are not coalesced.
const CONSUL_SERF: serf::Config = serf::Config {
    leave_propagate_delay: 3 * SECOND,
    reconnect_timeout: 72 * HOUR,
    queue_depth_warning: 1_000_000,
    min_queue_depth: 4096,
    enable_name_conflict_resolution: false,
    snapshot: true,
    ..serf::Config::library()
};

/// Serf settings of Consul clients, which make up most of a LAN pool. Clients resolve name
/// conflicts by vote (`agent/consul/client_serf.go`).
const CONSUL_CLIENT_SERF: serf::Config =
    serf::Config { enable_name_conflict_resolution: true, ..CONSUL_SERF };

/// Nomad's Serf settings (`nomad/server.go: setupSerf`).
const NOMAD_SERF: serf::Config = serf::Config {
    reconnect_timeout: 72 * HOUR,
    enable_name_conflict_resolution: false,
    snapshot: true,
    ..serf::Config::library()
};

/// dskit's changes to memberlist's LAN profile.
const DSKIT: memberlist::Config = memberlist::Config {
    tcp_timeout: 2 * SECOND,
    probe_interval: 5 * SECOND,
    probe_timeout: 2 * SECOND,
    disable_tcp_pings: true,
    udp_buffer_size: 10 << 20,
    ..memberlist::Config::lan()
};

const MIMIR_RING: app::Config = app::Config { tokens: 128, ..app::Config::ring() };
const LOKI_RING: app::Config = app::Config { heartbeat_period: 5 * SECOND, ..MIMIR_RING };

/// Adds Serf as an embedded library. The `dead_config` quirk affects only the Serf agent, so it is
/// off.
const fn with_serf_library(mut memberlist: memberlist::Config, serf: serf::Config) -> Config {
    memberlist.quirks.dead_config = false;
    Config { memberlist, serf: Some(serf), app: None }
}

/// memberlist's LAN defaults.
const MEMBERLIST: Preset = Preset {
    name: "memberlist-lan",
    description: "memberlist's DefaultLANConfig, for a single datacenter.",
    config: Config::lan(),
    announced_sizes: AnnouncedSizes::NOTHING,
    port: PORT,
};

/// All presets. The first is the default.
pub const PRESETS: &[Preset] = &[
    MEMBERLIST,
    Preset {
        name: "memberlist-wan",
        description: "memberlist's DefaultWANConfig, with slower timers for links between datacenters.",
        config: Config::wan(),
        ..MEMBERLIST
    },
    Preset {
        name: "memberlist-local",
        description: "memberlist's DefaultLocalConfig, for a single machine.",
        config: Config::local(),
        ..MEMBERLIST
    },
    Preset {
        name: "serf-lan",
        description: "The Serf agent's `lan` profile: memberlist's LAN settings with event coalescing.",
        config: Config::lan().with_serf(),
        ..MEMBERLIST
    },
    Preset {
        name: "serf-wan",
        description: "The Serf agent's `wan` profile: memberlist's WAN settings with event coalescing.",
        config: Config::wan().with_serf(),
        ..MEMBERLIST
    },
    Preset {
        name: "serf-local",
        description: "The Serf agent's `local` profile: memberlist's local settings with event coalescing.",
        config: Config::local().with_serf(),
        ..MEMBERLIST
    },
    Preset {
        name: "consul-lan",
        description: "Consul's LAN pool: memberlist's LAN settings and Consul's tags. Dead \
            nodes' names can be reused after 30s, and failed members are kept for 72h.",
        config: with_serf_library(
            memberlist::Config {
                dead_node_reclaim_time: CONSUL_RECLAIM,
                ..memberlist::Config::lan()
            },
            CONSUL_CLIENT_SERF,
        ),
        announced_sizes: AnnouncedSizes::CONSUL_CLIENT,
        port: 8301,
    },
    Preset {
        name: "consul-wan",
        description: "Consul's WAN pool of servers: memberlist's WAN settings, but with 3 gossip \
            targets. Name reuse and Serf timeouts match the LAN pool.",
        config: with_serf_library(
            memberlist::Config {
                dead_node_reclaim_time: CONSUL_RECLAIM,
                gossip_nodes: memberlist::Config::lan().gossip_nodes,
                ..memberlist::Config::wan()
            },
            CONSUL_SERF,
        ),
        announced_sizes: AnnouncedSizes::CONSUL_SERVER,
        port: 8302,
    },
    Preset {
        name: "consul-dev",
        description: "Consul in dev mode: 100ms gossip interval, probe interval and probe \
            timeout, suspicion_mult 3, and no Serf snapshot.",
        config: with_serf_library(
            memberlist::Config {
                dead_node_reclaim_time: CONSUL_RECLAIM,
                gossip_interval: 100 * MILLISECOND,
                probe_interval: 100 * MILLISECOND,
                probe_timeout: 100 * MILLISECOND,
                suspicion_mult: 3,
                ..memberlist::Config::lan()
            },
            serf::Config { snapshot: false, ..CONSUL_SERF },
        ),
        announced_sizes: AnnouncedSizes::CONSUL_CLIENT,
        port: 8301,
    },
    Preset {
        name: "nomad",
        description: "Nomad's server pool: memberlist's WAN settings (not configurable) and \
            Nomad's tags. Failed members are kept for 72h.",
        config: with_serf_library(memberlist::Config::wan(), NOMAD_SERF),
        announced_sizes: AnnouncedSizes::NOMAD_SERVER,
        port: 4648,
    },
    Preset {
        name: "dskit",
        description: "dskit's memberlist: 5s probe interval, no TCP fallback pings, and packets \
            of up to 10 MiB, which dskit sends over TCP. Ring instances have 512 \
            tokens, as in Grafana's deployments, and a 15s heartbeat.",
        config: Config::memberlist(DSKIT).with_app(app::Config::ring()),
        ..MEMBERLIST
    },
    Preset {
        name: "mimir",
        description: "Mimir without its Helm chart: dskit's settings, with 128 tokens and a 15s \
            heartbeat.",
        config: Config::memberlist(DSKIT).with_app(MIMIR_RING),
        ..MEMBERLIST
    },
    Preset {
        name: "loki",
        description: "Loki without a `common.ring` block: dskit's settings, with 128 tokens and a \
            5s heartbeat.",
        config: Config::memberlist(DSKIT).with_app(LOKI_RING),
        ..MEMBERLIST
    },
    Preset {
        name: "tempo",
        description: "Tempo: dskit's settings, but with a 1s gossip interval, 2 gossip targets, \
            retransmit_mult 2 and no compression. The ring has 128 tokens, a 5s \
            heartbeat, a 5m heartbeat timeout and no replication.",
        config: Config::memberlist(memberlist::Config {
            gossip_interval: SECOND,
            gossip_nodes: 2,
            retransmit_mult: 2,
            enable_compression: false,
            ..DSKIT
        })
        .with_app(app::Config {
            heartbeat_timeout: 5 * MINUTE,
            replication_factor: 1,
            ..LOKI_RING
        }),
        ..MEMBERLIST
    },
    Preset {
        name: "alertmanager",
        description: "Alertmanager: LAN settings with a 60s push/pull interval, plus silences \
            and notifications. Each node gossips to half of its peers, and to at least \
            3.",
        config: Config::memberlist(memberlist::Config {
            push_pull_interval: 60 * SECOND,
            ..memberlist::Config::lan()
        })
        .with_app(app::Config::alertmanager()),
        port: 9094,
        ..MEMBERLIST
    },
    Preset {
        name: "docker-networkdb",
        description: "Docker Swarm's NetworkDB: LAN settings with encrypted 1,400-byte packets, \
            per-network gossip of container endpoints, and a bulk sync every 30s.",
        config: Config::memberlist(memberlist::Config {
            udp_buffer_size: 1500 - 100,
            encryption: Some(Encryption { version: 1, primary: 0, keys: 1 }),
            ..memberlist::Config::lan()
        })
        .with_app(app::Config::networkdb()),
        ..MEMBERLIST
    },
];

/// Returns every accepted name with its preset. A product's name alone, such as `consul`, stands
/// for its first preset.
pub fn names() -> impl Iterator<Item = (&'static str, &'static Preset)> + Clone {
    let products = PRESETS.iter().filter_map(|preset| {
        let (product, _) = preset.name.split_once('-')?;
        let first = PRESETS.iter().find(|other| other.name.starts_with(product))?;
        (first.name == preset.name).then_some((product, preset))
    });
    PRESETS.iter().map(|preset| (preset.name, preset)).chain(products)
}

/// Returns the preset with one of the accepted [`names`], if any.
pub fn get(name: &str) -> Option<&'static Preset> {
    names().find_map(|(known, preset)| (known == name).then_some(preset))
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::Quirks;

    use super::*;

    #[test]
    fn product_presets_differ_from_memberlist_as_in_their_source_code() {
        let of = |name| &get(name).unwrap_or(&PRESETS[0]).config;
        assert_eq!(of("consul-wan").gossip_nodes, 3, "the fan-out comes from the LAN profile");
        assert_eq!(of("memberlist-wan").gossip_nodes, 4);
        assert_eq!(of("consul-lan").dead_node_reclaim_time, 30 * SECOND);
        let bare = |name| {
            of(name).clone().with(|c| {
                c.serf = None;
                c.quirks = Quirks::HEAD;
            })
        };
        assert_eq!(&bare("nomad"), of("memberlist-wan"));
        assert_eq!(&bare("serf-local"), of("memberlist-local"));
        let docker = of("docker-networkdb").clone().with(|c| c.encryption = None);
        assert_eq!(docker.memberlist, of("memberlist-lan").memberlist);
        assert!(of("dskit").disable_tcp_pings);
    }

    #[test]
    fn only_serf_based_presets_have_serf_settings() {
        let serf = |name| get(name).and_then(|p| p.config.serf);
        for name in ["serf-lan", "serf-wan", "serf-local"] {
            assert_eq!(serf(name), Some(serf::Config::agent()), "{name}");
        }
        let library = serf::Config::library();
        for (name, delay, min_depth, snapshot) in [
            ("consul-lan", 3, 4096, true),
            ("consul-wan", 3, 4096, true),
            ("consul-dev", 3, 4096, false),
            ("nomad", 1, 0, true),
        ] {
            let found = serf(name).unwrap_or(library);
            assert_eq!(found.leave_propagate_delay, delay * SECOND, "{name}");
            assert_eq!((found.min_queue_depth, found.snapshot), (min_depth, snapshot), "{name}");
            assert_eq!(found.reconnect_timeout, 72 * HOUR, "{name}");
            assert_eq!(found.tombstone_timeout, library.tombstone_timeout, "{name}");
            // Among Consul agents, only servers disable name conflict resolution.
            assert_eq!(found.enable_name_conflict_resolution, name == "consul-lan", "{name}");
            assert_eq!(found.coalesce_period, 0, "{name}");
        }
        for preset in PRESETS.iter().filter(|p| p.config.serf.is_none()) {
            let product = preset.name.split('-').next();
            assert!(!matches!(product, Some("serf" | "consul" | "nomad")), "{}", preset.name);
        }
    }
}
