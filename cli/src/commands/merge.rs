//! `wavetank merge`: joins the shards of a sweep into the folder that a single machine would write.

use std::path::PathBuf;

use wavetank::study::merge_folders;

use super::sweep::{PrintOptions, exit_status, show_results};
use crate::{
    exit::{Exit, Failure},
    screen::Screen,
};

/// Join the shards of a sweep
#[derive(clap::Args, Debug)]
#[command(after_help = "\
The result is what one machine would have written, byte for byte, in whatever
order the folders come. A run that is in two folders must be the same in both.
Where runs are missing, the commands that make them are printed.

Example:
  wavetank merge shard-0 shard-1 shard-2 --out sweep

Exit codes: 0 merged, 1 runs are missing or disagree, 2 no such folders,
            99 with --strict where a threshold failed")]
pub struct Args {
    /// Folders that `wavetank sweep --out` wrote
    #[arg(value_name = "DIR", required = true)]
    folders: Vec<PathBuf>,
    /// The folder of the whole sweep
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Write plots as PNG too
    #[arg(long)]
    png: bool,
    /// End with 99 where any combination fails a threshold
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    print_options: PrintOptions,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let merged = merge_folders(&args.folders)?;
    for words in &merged.sweep_runs.damaged {
        screen.warning(&format!("{words}; another folder has this run"));
    }
    let folder = merged.write(&args.out)?;
    let study = merged.sweep.study(merged.sweep_runs.runs);
    show_results(&study, args.print_options, Some((&folder, &args.out)), args.png, screen)?;
    Ok(exit_status(&study, args.strict))
}
