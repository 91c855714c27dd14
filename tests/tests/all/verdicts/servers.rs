//! Verdicts on Consul and Nomad servers.
