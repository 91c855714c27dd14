//! Scenarios that once got a wrong verdict, and the health checks that now decide them.

mod apps;
mod campaign;
mod gossip;
mod raft;
mod reports;
mod servers;
mod services;
