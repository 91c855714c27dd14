//! Statistics, threshold evaluation and report formats for simulation results.
//!
//! [`Report::new`] pools the outcomes of all runs and evaluates the thresholds. [`format::render`]
//! writes the report as text, JSON, Markdown, CSV, JUnit, GitHub annotations or OpenMetrics.
//! Reports do not depend on wall-clock time, host, path, thread count, build profile or platform.

pub mod answers;
pub mod compare;
pub mod conditions;
pub mod document;
pub mod explanation;
pub mod format;
pub mod json;
mod judge;
mod keys;
pub mod plots;
pub mod replay;
pub mod report;
pub mod scorecard;
mod stability;
pub mod stats;
pub mod study;
pub mod terminal;
pub mod units;
pub mod vocabulary;

pub use format::{Format, RenderOptions, render};
pub use report::{Report, ScenarioInfo, Statistic, dissemination, stages};
pub use stability::runs_to_confirm;

#[cfg(test)]
#[path = "tests/synthetic.rs"]
mod synthetic;
