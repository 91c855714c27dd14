//! The gossip settings that products ship with, by name.
//!
//! Each is memberlist's own profile with what the product changes, and what the product has above
//! it: Serf, Alertmanager's silences and notifications, dskit's ring, Docker's networks.

use wavetank_protocol::{
    Config, Encryption, Nanos, app,
    belief::PORT,
    config as memberlist, serf,
    time::{HOUR, MILLISECOND, SECOND},
};

/// A named set of settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Preset {
    /// Name, as in `cluster.preset`.
    pub name: &'static str,
    /// What it is, and how it differs from memberlist's profile.
    pub description: &'static str,
    /// The settings.
    pub config: Config,
    /// Lengths of what each member announces in a plain installation. They are no settings:
    /// generated scenarios contain them, others have to give them.
    pub announced_sizes: AnnouncedSizes,
    /// The port on which members listen by default. It has no effect on a simulation.
    pub port: u16,
}

impl Preset {
    /// Whether the members run the program `serf`, which logs more than the library alone.
    pub fn is_serf_agent(&self) -> bool {
        self.name.starts_with("serf-")
    }

    /// Number of members if the user gives none: that of a usual cluster.
    pub fn usual_nodes(&self) -> u32 {
        match self.name {
            "alertmanager" | "nomad" => 3,
            // Two data centres with three servers each.
            "consul-wan" => 6,
            _ => 64,
        }
    }
}

/// Lengths of what a member announces with an alive message, beside its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnnouncedSizes {
    /// Bytes of its address: 4 where the product advertises one, 16 where memberlist finds it.
    pub address_bytes: u8,
    /// Bytes of its metadata.
    pub meta_bytes: u16,
}

impl AnnouncedSizes {
    /// No metadata, and an address as memberlist finds it.
    const NOTHING: Self = Self { address_bytes: 16, meta_bytes: 0 };
    /// A Consul client's `role`, `dc`, `segment`, `id`, `vsn`, `vsn_min`, `vsn_max` and `build`
    /// (`agent/consul/client_serf.go`).
    const CONSUL_CLIENT: Self = Self { address_bytes: 4, meta_bytes: 118 };
    /// In the pool between data centres a server also has `raft_vsn`, `port`, `grpc_tls_port`,
    /// `expect`, `acls` and two tags for features (`agent/consul/server_serf.go`).
    const CONSUL_SERVER: Self = Self { address_bytes: 4, meta_bytes: 192 };
    /// `role`, `region`, `dc`, `build`, `revision`, `vsn`, `raft_vsn`, `id`, `rpc_addr`, `port`,
    /// `expect` (`nomad/server.go: setupSerf`).
    const NOMAD_SERVER: Self = Self { address_bytes: 4, meta_bytes: 195 };

    /// The changes that give members of any scenario these lengths, as paths and values of `--set`.
    pub fn changes(self) -> [(String, String); 2] {
        [("address_bytes", self.address_bytes.into()), ("meta_bytes", self.meta_bytes)]
            .map(|(key, bytes)| (format!("cluster.{key}"), bytes.to_string()))
    }

    /// The same as lines of the section `cluster`; none for a member without metadata.
    pub fn lines(self) -> String {
        if self == Self::NOTHING {
            return String::new();
        }
        format!("  address_bytes: {}\n  meta_bytes: {}\n", self.address_bytes, self.meta_bytes)
    }
}

/// `dead_node_reclaim_time` in both of Consul's pools. memberlist's default is 0: the name of
/// a dead member is never reclaimed, only that of one that left.
const CONSUL_RECLAIM: Nanos = 30 * SECOND;

/// The Serf of Consul's servers, in both of its pools: the library's defaults but for these
/// (`lib/serf/serf.go`, `agent/consul/server_serf.go`). Nothing is coalesced.
const CONSUL_SERF: serf::Config = serf::Config {
    leave_propagate_delay: 3 * SECOND,
    reconnect_timeout: 72 * HOUR,
    queue_depth_warning: 1_000_000,
    min_queue_depth: 4096,
    enable_name_conflict_resolution: false,
    snapshot: true,
    ..serf::Config::library()
};

/// The Serf of Consul's clients, which most members of a LAN pool are. They put clashes of names to
/// the vote (`agent/consul/client_serf.go`).
const CONSUL_CLIENT_SERF: serf::Config =
    serf::Config { enable_name_conflict_resolution: true, ..CONSUL_SERF };

/// Nomad's Serf (`nomad/server.go: setupSerf`).
const NOMAD_SERF: serf::Config = serf::Config {
    reconnect_timeout: 72 * HOUR,
    enable_name_conflict_resolution: false,
    snapshot: true,
    ..serf::Config::library()
};

/// Serf as a library. The quirk `dead_config` is a defect of Serf's agent, so it is off.
const fn with_serf_library(mut memberlist: memberlist::Config, serf: serf::Config) -> Config {
    memberlist.quirks.dead_config = false;
    Config { memberlist, serf: Some(serf), app: None }
}

/// memberlist with its defaults for a LAN.
const MEMBERLIST: Preset = Preset {
    name: "memberlist-lan",
    description: "memberlist's DefaultLANConfig: one data centre.",
    config: Config::lan(),
    announced_sizes: AnnouncedSizes::NOTHING,
    port: PORT,
};

/// All presets, the default first.
pub const PRESETS: &[Preset] = &[
    MEMBERLIST,
    Preset {
        name: "memberlist-wan",
        description: "memberlist's DefaultWANConfig: slower timers for links between data centres.",
        config: Config::wan(),
        ..MEMBERLIST
    },
    Preset {
        name: "memberlist-local",
        description: "memberlist's DefaultLocalConfig: one machine.",
        config: Config::local(),
        ..MEMBERLIST
    },
    Preset {
        name: "serf-lan",
        description: "The Serf agent's `lan` profile: memberlist's LAN settings, events coalesced for 3s/1s.",
        config: Config::lan().with_serf(),
        ..MEMBERLIST
    },
    Preset {
        name: "serf-wan",
        description: "The Serf agent's `wan` profile: memberlist's WAN settings, events coalesced for 3s/1s.",
        config: Config::wan().with_serf(),
        ..MEMBERLIST
    },
    Preset {
        name: "serf-local",
        description: "The Serf agent's `local` profile: memberlist's local settings, events coalesced for \
                      3s/1s.",
        config: Config::local().with_serf(),
        ..MEMBERLIST
    },
    Preset {
        name: "consul-lan",
        description: "Consul's LAN pool: memberlist's LAN settings, a dead name is reclaimed after 30s; \
                      Serf keeps failed members for 72h, takes 3s to leave, coalesces nothing.",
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
        description: "Consul's WAN pool of servers: WAN settings, but 3 gossip targets (its defaults \
                      take that number from the LAN profile), a dead name is reclaimed after 30s; Serf \
                      as in its LAN pool.",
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
        description: "Consul's development mode: gossip, probes and their time-out every 100ms, \
                      suspicion_mult 3; Serf as in its LAN pool, without a snapshot.",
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
        description: "Nomad's pool of servers: memberlist's WAN settings, none of them configurable; Serf \
                      keeps failed members for 72h, coalesces nothing.",
        config: with_serf_library(memberlist::Config::wan(), NOMAD_SERF),
        announced_sizes: AnnouncedSizes::NOMAD_SERVER,
        port: 4648,
    },
    Preset {
        name: "dskit",
        description: "Mimir, Loki, Tempo (dskit): probes every 5s, no stream pings, packets of up to \
                      10 MiB, which really travel over TCP; a ring of instances with 512 tokens, each \
                      with a heartbeat every 15s.",
        config: Config::memberlist(memberlist::Config {
            tcp_timeout: 2 * SECOND,
            probe_interval: 5 * SECOND,
            probe_timeout: 2 * SECOND,
            disable_tcp_pings: true,
            udp_buffer_size: 10 << 20,
            ..memberlist::Config::lan()
        })
        .with_app(app::Config::ring()),
        ..MEMBERLIST
    },
    Preset {
        name: "alertmanager",
        description: "Alertmanager: LAN settings, state exchange every 60s; silences and notifications. \
                      Gossip goes to half as many as there are peers, and at least to 3.",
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
        description: "Docker Swarm's NetworkDB: LAN settings, encrypted packets of the control plane's MTU less \
                      100; containers by network, with a gossip of its own each, exchanged whole every 30s.",
        config: Config::memberlist(memberlist::Config {
            udp_buffer_size: 1500 - 100,
            encryption: Some(Encryption { version: 1, primary: 0, keys: 1 }),
            ..memberlist::Config::lan()
        })
        .with_app(app::Config::networkdb()),
        ..MEMBERLIST
    },
];

/// The preset of a name.
pub fn get(name: &str) -> Option<&'static Preset> {
    PRESETS.iter().find(|p| p.name == name)
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::Quirks;

    use super::*;

    #[test]
    fn products_differ_from_memberlist_where_their_sources_say_so() {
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
    fn serf_is_in_the_products_that_have_it() {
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
            // Of Consul's agents only the servers switch it off.
            assert_eq!(found.enable_name_conflict_resolution, name == "consul-lan", "{name}");
            assert_eq!(found.coalesce_period, 0, "{name}");
        }
        for preset in PRESETS.iter().filter(|p| p.config.serf.is_none()) {
            let product = preset.name.split('-').next();
            assert!(!matches!(product, Some("serf" | "consul" | "nomad")), "{}", preset.name);
        }
    }
}
