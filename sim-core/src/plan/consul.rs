//! The part of a plan that describes Consul and Nomad agents.

use std::sync::Arc;

use wavetank_applications::{Config, consul};
use wavetank_protocol::Nanos;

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
    /// The services, DNS resolvers and locks.
    pub applications: Applications,
}

/// What applications register with Consul and ask of it, and the nodes that they run on.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Applications {
    /// The services and locks.
    pub definitions: Arc<consul::Definitions>,
    /// The nodes that run each service.
    pub instances: Vec<SlotSet>,
    /// The nodes that contend for each lock from the start.
    pub contenders: Vec<SlotSet>,
    /// The nodes that query DNS, or `None` for a few probes in each datacenter.
    pub resolvers: Option<SlotSet>,
}

/// A timeline event's change to a service or to the contenders for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    /// The action's name as written in a timeline.
    pub action: &'static str,
    /// The change.
    pub begin: consul::Control,
    /// The change that undoes it when the event's duration ends.
    pub undo: consul::Control,
    /// If the change repeats: how long it lasts each time, and the pause in between.
    pub flap: Option<[Nanos; 2]>,
}
