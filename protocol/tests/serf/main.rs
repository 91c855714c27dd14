//! Tests the Serf layer against the rules in `docs/spec/serf.md`, without a simulator. The tests
//! call the nodes directly and deliver their messages.
//!
//! This table lists where each surprise (serf 14) is tested:
//!
//! | Surprise | Location |
//! |---|---|
//! | 1 to 5, 17 to 19, 23, 29 | `members.rs` |
//! | 6 to 8, 11 to 15, 20 to 22, 25, 28, 31 | `messages.rs` |
//! | 9, 10 | `src/serf/coalesce.rs` |
//! | 16, 30 | `src/serf/queues.rs` |
//! | 24 | `src/serf/snapshot/tests.rs` |
//! | 26 | `tests/tests/all/serf.rs` in the workspace root |
//! | 27 | `surprise_27_an_isolated_node_keeps_its_peers_alive` in `tests/tests/all/serf.rs` |

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod histories;
mod members;
mod messages;
mod pool;
mod rules;
mod transitions;
