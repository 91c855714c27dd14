//! What spans crates, in one program: tests of all files share the processors, and are linked once.

#![allow(clippy::unwrap_used, reason = "a test says so by panicking")]

mod accounting;
mod architecture;
mod calibration;
mod common;
mod conclusions;
mod consul;
mod consul_applications;
mod determinism;
mod endpoints;
mod engine;
mod exactness;
mod explain;
mod histories;
mod library;
mod recount;
mod robustness;
mod serf;
mod serve;
#[path = "common/settings.rs"]
mod settings;
mod shards;
mod spec;
mod starts;
mod tune;
