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
#[cfg(feature = "clusters")]
mod logs;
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
pub fn perform(mut command: Command, screen: &Screen) -> Result<Exit, Failure> {
    match &mut command {
        Command::Run(run::Args { scenarios, source, .. })
        | Command::Check(check::Args { scenarios, source, .. }) => {
            // Among several files, a configuration is more likely a stray match of `*.yaml`.
            let only = scenarios.first().filter(|_| scenarios.len() == 1);
            if source.take_config(only)? {
                scenarios.clear();
            }
        }
        #[cfg(feature = "clusters")]
        Command::Explain(args) if args.has_logs() => return explain::perform_on_logs(args, screen),
        Command::Explain(explain::Args { scenario, source, .. })
        | Command::Fuzz(fuzz::Args { scenario, source, .. })
        | Command::Play(play::Args { scenario, source, .. })
        | Command::Plot(plot::Args { scenario, source, .. })
        | Command::Serve(serve::Args { scenario, source, .. })
        | Command::Sweep(sweep::Args { scenario, source, .. })
        | Command::Trace(trace::Args { scenario, source, .. })
        | Command::Tune(tune::Args { scenario, source, .. }) => {
            let is_config = source.take_config(scenario.as_ref())?;
            scenario.take_if(|_| is_config);
        }
        _ => {}
    }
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
