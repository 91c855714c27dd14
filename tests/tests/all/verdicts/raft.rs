//! Verdicts on Raft's progress, Nomad and releases.
