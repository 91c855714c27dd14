//! `wavetank merge`: combines a sweep's shards into the results that a single machine would
//! produce.

use std::path::PathBuf;

use wavetank::study::merge_folders;

use super::sweep::{PrintOptions, exit_status, show_results};
use crate::{
    exit::{Exit, Failure},
    screen::Screen,
};

/// Merge the shards of a sweep
#[derive(clap::Args, Debug)]
#[command(after_help = "\
The merged results are byte-for-byte identical to an unsharded sweep, regardless
of argument order. A run that appears in two directories must be identical in
both. If runs are missing, Wavetank prints the commands that produce them.

Examples:
  wavetank merge shard-0 shard-1 shard-2 -o sweep

Exit codes:
  0   Success
  1   Runs are missing or conflict
  2   Usage error or invalid shard directory
  99  A threshold failed or has low confidence (with --strict)")]
pub struct Args {
    /// Shard directories written by `wavetank sweep --out`
    #[arg(value_name = "DIR", required = true)]
    folders: Vec<PathBuf>,
    /// Write the merged results to this directory
    #[arg(short, long, value_name = "DIR")]
    out: PathBuf,
    /// Also write plots as PNG
    #[arg(long)]
    png: bool,
    /// Exit with code 99 if any combination fails a threshold or passes it with low confidence
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    print_options: PrintOptions,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let merged = merge_folders(&args.folders)?;
    for words in &merged.sweep_runs.damaged {
        screen.warning(&format!("{words}; using the copy from another directory"));
    }
    let folder = merged.write(&args.out)?;
    let study = merged.sweep.study(merged.sweep_runs.runs);
    show_results(&study, args.print_options, Some(&folder), args.png, screen)?;
    Ok(exit_status(&study, args.strict, screen))
}
