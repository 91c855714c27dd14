//! Wavetank is a deterministic discrete-event simulator for SWIM gossip clusters built on
//! HashiCorp's memberlist and Serf. Use this crate to run scenarios from Rust and assert on the
//! results.
//!
//! ```
//! # fn main() -> Result<(), wavetank::Error> {
//! use wavetank::Scenario;
//!
//! // Crash one of eight nodes and require the others to detect it within 25 seconds.
//! let scenario = Scenario::parse(
//!     r#"
//! version: 1
//! name: one-crash
//! duration: 40s
//! cluster: {preset: memberlist-local, nodes: 8}
//! timeline:
//!   - {at: 2s, crash: {nodes: {pick: 1}}}
//! thresholds:
//!   detection.all: ["max < 25s"]
//! "#,
//! )?;
//!
//! // Override a setting and run three seeds.
//! let report = scenario.set("cluster.config.gossip_interval", "50ms").seeds(1..=3).run()?;
//!
//! report.assert_passed();
//! report.assert("false_positives.episodes", "count == 0");
//! assert_eq!(report.metric("detection.all").count(), 3);
//! # Ok(())
//! # }
//! ```
//!
//! A run depends only on its scenario and seed, so tests are never flaky. A failed threshold
//! assertion prints the scenario file and the command that reproduces it.
//!
//! # API overview
//!
//! | Task | API |
//! |---|---|
//! | Load, parse or modify a scenario | [`Scenario`] |
//! | Control threads, progress and cancellation | [`Scenario::run_with`], [`Options`] |
//! | Check results | [`ScenarioReport::assert_passed`], [`ScenarioReport::assert`], [`MetricView`] |
//! | Render a report | [`ScenarioReport::render`], [`ScenarioReport::plots`], [`ScenarioReport::html`] |
//! | Write a results directory | [`output_folder::OutputFolder`] |
//! | Sweep settings | [`Scenario::sweep`], [`study::Sweep`] |
//! | Compare two scenarios or reports | [`compare::run`], [`compare::Comparison`] |
//! | Compare settings under the standard conditions | [`conditions::compare`] |
//! | Search for better settings | `tune::tune` |
//! | Import a product's configuration | [`config_files::import`], [`Scenario::with_config`] |
//! | View one agent's log and member list | [`operator::OperatorView`] |
//! | Find the cause of a problem | [`explain::problems`], [`explain::Experiments`] |
//! | Observe, trace or replay a run | [`Scenario::watch`], [`trace::run`], [`Scenario::replay`] |
//! | Test properties under random faults | `strategies`, `fuzz` (require the `proptest` feature) |
//!
//! The lower-level crates are re-exported as [`protocol`] (memberlist and Serf), [`applications`]
//! (Consul and other applications), [`sim_core`] (simulation kernel and network model),
//! [`scenarios`] (file format), [`config_files`] (configuration import and export) and [`reports`]
//! (statistics and rendering).

pub mod compare;
pub mod conditions;
pub mod describe;
pub mod explain;
#[cfg(feature = "proptest")]
pub mod fuzz;
pub mod heap;
mod memory;
mod named_config;
pub mod operator;
pub mod output_folder;
mod recovery;
pub mod replay;
mod report;
mod run;
mod scenario;
#[cfg(feature = "proptest")]
pub mod strategies;
pub mod study;
pub mod trace;
pub mod tune;

pub use wavetank_applications as applications;
pub use wavetank_config_files as config_files;
pub use wavetank_protocol as protocol;
pub use wavetank_reports as reports;
pub use wavetank_scenarios as scenarios;
pub use wavetank_sim_core as sim_core;

pub use wavetank_reports::{Format, RenderOptions, report::MetricView};
pub use wavetank_scenarios::{Overrides, Problem, Problems};
pub use wavetank_sim_core::{Slot, plan::Plan, watch};

pub use memory::{
    BASE_MEMORY, MemoryPart, Unmodeled, estimate_memory, estimate_time, nodes_that_fit,
    plan_memory, unmodeled,
};
pub use report::ScenarioReport;
pub use run::{Options, Progress, TOO_MANY_QUEUED};
pub use scenario::{Error, Scenario};
