//! Verdicts on gossip pools.
