//! The subcommands, one per module.

pub mod check;
pub mod compare;
pub mod completions;
pub mod explain;
pub mod export;
pub mod formulas;
pub mod fuzz;
pub mod import;
pub mod init;
mod man;
pub mod merge;
pub mod metrics;
pub mod play;
pub mod plot;
pub mod report;
pub mod run;
pub mod scenarios;
pub mod serve;
pub mod sweep;
pub mod trace;
pub mod tune;

use crate::{
    args::Command,
    exit::{Exit, Failure},
    screen::Screen,
};

/// Runs a command.
pub fn perform(command: Command, screen: &Screen) -> Result<Exit, Failure> {
    match command {
        Command::Run(args) => run::perform(&args, screen),
        Command::Init(args) => init::perform(&args, screen),
        Command::Play(args) => play::perform(&args, screen),
        Command::Check(args) => check::perform(&args, screen),
        Command::Scenarios(args) => scenarios::perform(args, screen),
        Command::Metrics(args) => metrics::perform(&args, screen),
        Command::Schema => {
            screen.print(&wavetank::scenarios::schema())?;
            Ok(Exit::Passed)
        }
        Command::Formulas(args) => formulas::perform(&args, screen),
        Command::Import(args) => import::perform(&args, screen),
        Command::Export(args) => export::perform(&args, screen),
        Command::Report(args) => report::perform(&args, screen),
        Command::Sweep(args) => sweep::perform(&args, screen),
        Command::Merge(args) => merge::perform(&args, screen),
        Command::Compare(args) => compare::perform(&args, screen),
        Command::Tune(args) => tune::perform(&args, screen),
        Command::Plot(args) => plot::perform(&args, screen),
        Command::Fuzz(args) => fuzz::perform(&args, screen),
        Command::Explain(args) => explain::perform(&args, screen),
        Command::Serve(args) => serve::perform(&args, screen),
        Command::Trace(args) => trace::perform(&args, screen),
        Command::Completions(args) => completions::perform(&args, screen),
        Command::Man => man::perform(screen),
    }
}
