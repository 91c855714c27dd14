//! Verdicts on Consul's services and locks.
