//! Tests of the library's public interface.

mod agent_logs;
mod applications;
mod false_positives;
mod memory_limit;
mod operator;
#[cfg(feature = "proptest")]
mod own_settings;
mod product_rules;
mod product_views;
mod runs;
mod serf_metrics;
#[cfg(feature = "proptest")]
mod strategies;
mod trace;
mod walkthroughs;
