//! The part of a plan that describes Consul and Nomad agents.

use wavetank_protocol::{Config, consul};

use super::SlotSet;

/// The nodes that run Raft. All other nodes are clients.
#[derive(Clone, Debug, PartialEq)]
pub struct Servers {
    /// The servers' slots.
    pub slots: SlotSet,
    /// The settings of all agents.
    pub config: consul::Config,
    /// `bootstrap_expect`, or `None` for the number of servers with which a datacenter starts.
    pub bootstrap_expect: Option<u32>,
    /// For each index into [`super::Cluster::configs`] that a group starts with, the index that its
    /// servers use instead.
    pub gossip_configs: Vec<u16>,
    /// The settings of the WAN pool, if the product has one.
    pub wan: Option<Config>,
    /// The number of clients in each datacenter that write once per second.
    pub writers: u32,
    /// The index of the datacenter that all writers write to, or `None` for their own.
    pub write_to: Option<u16>,
}
