//! Tests importing and exporting product configuration files.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod alertmanager;
mod consul;
mod docker;
mod dskit;
mod foreign;
mod guess;
mod kit;
mod label;
mod memberlist;
mod nomad;
mod placeholders;
mod remarks;
mod runtime;
mod scenario;
mod serf;
mod servers;
mod services;
mod size;
mod variables;
