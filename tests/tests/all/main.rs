//! Cross-crate integration tests. They form one binary, so they link once and run in parallel.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod accounting;
mod architecture;
mod calibration;
mod common;
mod conclusions;
mod consul;
mod consul_applications;
mod determinism;
mod endpoint_config;
mod endpoints;
mod engine;
mod exactness;
mod explain;
mod faults;
mod library;
mod metric_table;
mod problems;
mod recount;
mod robustness;
mod serf;
mod serve;
#[path = "common/settings.rs"]
mod settings;
mod shards;
mod spec;
mod starts;
mod summary;
mod tune;
mod verdicts;
