//! Exit codes.

use std::process::ExitCode;

pub use wavetank::Error as Failure;

/// The outcome of a command that ran to completion or was interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Success (exit code 0).
    Passed,
    /// A scenario is invalid and its errors have been printed (exit code 2).
    Invalid,
    /// A threshold failed, a comparison regressed, or tuning found no passing settings (exit code
    /// 99).
    Failed,
    /// Interrupted by a signal (exit code 130).
    Interrupted,
}

impl Exit {
    pub fn code(self) -> ExitCode {
        ExitCode::from(match self {
            Self::Passed => 0,
            Self::Invalid => 2,
            Self::Failed => 99,
            Self::Interrupted => 130,
        })
    }
}

/// Returns the exit code for a command that failed with an error.
pub fn failure_code(failure: &Failure) -> ExitCode {
    ExitCode::from(match failure {
        Failure::Runtime(_) => 1,
        Failure::Usage(_) | Failure::Invalid(_) => 2,
    })
}
