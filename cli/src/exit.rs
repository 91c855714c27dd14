//! Exit codes.

use std::process::ExitCode;

pub use wavetank::Error as Failure;

/// The outcome of a command that ran to completion or was interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Success.
    Passed = 0,
    /// A scenario is invalid and its errors have been printed.
    Invalid = 2,
    /// A threshold failed, a comparison regressed, tuning found no passing settings, or `serve`
    /// could not test its scenario.
    Failed = 99,
    /// Interrupted by a signal.
    Interrupted = 130,
}

/// Returns the exit code for a command that failed with an error.
pub fn failure_code(failure: &Failure) -> ExitCode {
    ExitCode::from(match failure {
        Failure::Runtime(_) => 1,
        Failure::Usage(_) | Failure::Invalid(_) => 2,
    })
}
