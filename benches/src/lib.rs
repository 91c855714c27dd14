//! Benchmarks that compare Wavetank with two baselines on the same machine.
//!
//! The [`floor`] is an event loop with no protocol, which does only the work that every
//! discrete-event simulator must do. The [`foca_cluster`] runs `foca`, another SWIM implementation,
//! in a simple event loop. [`measure`] collects the timings and [`report`] prints them.

/// Exits with code 2 in a debug build, where timings are meaningless.
pub fn refuse_debug_builds() {
    if cfg!(debug_assertions) {
        eprintln!(
            "error: benchmarks require an optimized build; use `make bench`, `make scale` or `--release`"
        );
        std::process::exit(2);
    }
}

pub mod floor;
pub mod foca_cluster;
pub mod lines;
pub mod measure;
pub mod report;
pub mod search;
pub mod simulator;
pub mod sweep;
pub mod trouble;
