//! The `wavetank` binary: a command-line interface to the library, for terminals and CI.
//!
//! Results go to stdout; progress and diagnostics go to stderr. [`exit`] defines the exit codes,
//! and each command has its own module in [`commands`].

mod args;
mod commands;
mod conditions;
mod exit;
mod folder;
mod help;
mod interrupt;
mod lookup;
mod product;
mod progress;
mod resources;
mod screen;
mod shell;
mod source;

use std::process::ExitCode;
use wavetank::describe;

use clap::FromArgMatches;
use wavetank::sim_core::sanitize::sanitize_plain;

/// Counts allocated bytes so that `--memory` can be enforced.
#[global_allocator]
static HEAP: wavetank::heap::Counting = wavetank::heap::Counting;

/// Prints a usage error, or the help, and exits. Arguments may be file names with control
/// characters, so the text is sanitized.
fn exit_with_usage(error: &clap::Error) -> ! {
    let text = error.render().to_string();
    let shown = sanitize_plain(&text);
    if shown != text {
        eprintln!("{}", shown.trim_end());
        std::process::exit(error.exit_code());
    }
    error.exit()
}

fn main() -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    let is_brief = words.len() == 1 || words.iter().any(|word| word == "-h");
    let matches = help::command(is_brief).try_get_matches_from(words);
    let matches = matches.unwrap_or_else(|error| exit_with_usage(&error));
    let cli = args::Cli::from_arg_matches(&matches).unwrap_or_else(|error| exit_with_usage(&error));
    let screen = screen::Screen::new(&cli.common);
    let checked = matches.subcommand().map_or(Ok(()), |(_, own)| args::check_pool_of_keys(own));
    match checked.and_then(|()| commands::perform(cli.command, &screen)) {
        Ok(exit) => ExitCode::from(exit as u8),
        Err(failure) => {
            screen.failure(&failure);
            exit::failure_code(&failure)
        }
    }
}
