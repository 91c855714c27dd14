//! Sans-IO models of the applications that run on memberlist and Serf.
//!
//! - [`app`] has the memberlist delegates: Alertmanager, the dskit ring, Docker's NetworkDB and
//!   custom broadcasts. A delegate runs inside the handling of each packet.
//! - [`consul`] has the Consul and Nomad agents, whose servers use [`raft`]. An agent is a
//!   [`program`], which runs next to a gossip member.
//! - [`Config`] holds a simulated node's settings for all layers.

pub mod app;
pub mod consul;
mod node_config;
pub mod program;
pub mod raft;

pub use node_config::NodeConfig as Config;
