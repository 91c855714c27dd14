//! Tests a memberlist node against the rules in `docs/spec`.
//!
//! The prefix `s9_` in a test name refers to a surprise (memberlist S9), and `s3_4_` refers to a
//! section (memberlist 3.4).

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod common;
mod delegate;
mod histories;
mod surprises;
mod timing;
mod transitions;
