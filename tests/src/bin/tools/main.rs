//! The slow checks behind the Makefile's targets. They share one binary, which is linked only once.

mod calibration;
mod fidelity;
mod fuzz_scenarios;
mod interop;
mod real_alertmanager;
mod real_consul;
mod real_memberlist;
mod real_serf;
mod recount;
mod tuning;
mod verdicts;

use std::{
    env,
    process::{ExitCode, Termination},
};

/// A tool's name and entry point.
type Tool = (&'static str, fn() -> ExitCode);

const TOOLS: [Tool; 11] = [
    ("calibration", || calibration::main().report()),
    ("fidelity", fidelity::main),
    ("fuzz-scenarios", fuzz_scenarios::main),
    ("interop", interop::main),
    ("real-alertmanager", real_alertmanager::main),
    ("real-consul", real_consul::main),
    ("real-memberlist", real_memberlist::main),
    ("real-serf", real_serf::main),
    ("recount", recount::main),
    ("tuning", || tuning::main().report()),
    ("verdicts", verdicts::main),
];

fn main() -> ExitCode {
    let name = env::args().nth(1).unwrap_or_default();
    let Some((_, run)) = TOOLS.iter().find(|tool| tool.0 == name) else {
        eprintln!("usage: tools TOOL [OPTIONS]\ntools: {}", TOOLS.map(|tool| tool.0).join(", "));
        return ExitCode::from(2);
    };
    run()
}

/// Returns the arguments after the tool's name.
fn args() -> impl Iterator<Item = String> {
    env::args().skip(2)
}
