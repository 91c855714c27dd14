//! Simulated gossip clusters in a Rust test: load or write a scenario, run it over seeds, assert on
//! the report.
//!
//! ```
//! # fn main() -> Result<(), wavetank::Error> {
//! use wavetank::Scenario;
//!
//! let report = Scenario::parse(
//!     "version: 1
//! name: small
//! duration: 40s
//! cluster: {preset: memberlist-local, nodes: 8}
//! timeline:
//!   - {at: 2s, crash: {nodes: {pick: 1}}}
//! thresholds:
//!   detection.all: [\"max < 25s\"]
//! ")?
//! .set("cluster.config.gossip_interval", "50ms")
//! .seeds(1..=3)
//! .run()?;
//!
//! report.assert_passed();
//! assert_eq!(report.metric("detection.all").count(), 3);
//! report.assert("false_positives.episodes", "count == 0");
//! # Ok(())
//! # }
//! ```
//!
//! A run is a function of its scenario and its seed and of nothing else, so a test that passes once
//! passes always, and one that fails prints the scenario file and the command that show the same
//! again.
//!
//! | to | use |
//! |---|---|
//! | load, write or change a scenario | [`Scenario`] |
//! | run it with progress, a number of threads, or a way to stop | [`Scenario::run_with`], [`Options`] |
//! | run every combination of settings | [`Scenario::sweep`], [`study::Sweep`] |
//! | judge | [`ScenarioReport::assert_passed`], [`ScenarioReport::assert`], [`MetricView`] |
//! | write it | [`ScenarioReport::render`], [`ScenarioReport::plots`], [`ScenarioReport::html`] |
//! | see what an operator of one agent would see | [`operator::OperatorView`] |
//! | write results into a folder that nobody else writes | [`output_folder::OutputFolder`] |
//! | watch every event of one run | [`Scenario::watch`], [`watch::Watch`] |
//! | record who believed what, for a page | [`Scenario::replay`] |
//! | have every event of one run as JSON Lines | [`trace::run`], [`trace::TraceWriter`] |
//! | compare two scenarios or reports | [`compare::run`], [`compare::Comparison`] |
//! | take the settings of a product's file | [`products::import`], [`Scenario::with_config`] |
//! | generate clusters, fault schedules and scenarios | `strategies` (feature `proptest`) |
//!
//! The crates below this one are re-exported for what is not here: [`protocol`] (the protocol's
//! state machine and its formulas), [`products`] (configuration files), [`sim_core`] (plan, kernel,
//! network), [`scenarios`] (the file format), [`reports`].

pub mod compare;
pub mod heap;
mod memory;
pub mod operator;
pub mod output_folder;
pub mod replay;
mod report;
mod run;
mod scenario;
#[cfg(feature = "proptest")]
pub mod strategies;
pub mod study;
pub mod trace;
pub mod tune;

pub use wavetank_products as products;
pub use wavetank_protocol as protocol;
pub use wavetank_reports as reports;
pub use wavetank_scenarios as scenarios;
pub use wavetank_sim_core as sim_core;

pub use wavetank_reports::{Format, RenderOptions, report::MetricView};
pub use wavetank_scenarios::{Overrides, Problem, Problems};
pub use wavetank_sim_core::{Slot, plan::Plan, watch};

pub use memory::{MemoryPart, estimate_memory, estimate_time, nodes_that_fit, plan_memory};
pub use report::ScenarioReport;
pub use run::{Options, Progress, TOO_MANY_QUEUED};
pub use scenario::{Error, Scenario};
