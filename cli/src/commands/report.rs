//! `wavetank report`: renders saved results.

use std::path::PathBuf;

use wavetank::{Format, RenderOptions, output_folder::OutputFolder};

use crate::{
    exit::{Exit, Failure},
    folder,
    screen::Screen,
};

/// Render saved results in any format
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Failed thresholds do not affect this command's exit code.

Examples:
  wavetank report out
  wavetank report out --format markdown > comment.md
  wavetank report out -o out-png --png")]
pub struct Args {
    /// Results directory or report.json file
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Output format: text, json, markdown, csv, junit, github or openmetrics
    #[arg(long, value_name = "FORMAT")]
    format: Option<Format>,
    /// Show all metrics, events and findings in text output
    #[arg(long)]
    full: bool,
    /// Write a new results directory, including the HTML report and plots
    #[arg(short, long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also write plots as PNG (requires --out)
    #[arg(long, requires = "out")]
    png: bool,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let report = folder::read(&args.folder, screen)?;
    if let Some(out) = &args.out {
        let output = OutputFolder::claim(out, folder::RUN_FOLDER)?;
        let written = folder::write(&output, &report, &report.file, args.png)?;
        let result_names_them = false;
        screen.note_written_files(&written, result_names_them);
        if args.format.is_none() {
            return Ok(Exit::Passed);
        }
    }
    let format = args.format.unwrap_or_default();
    let folder = args.out.as_ref().unwrap_or(&args.folder);
    let options = RenderOptions {
        scenario: Some(vec![folder::scenario_path(folder)]),
        ..screen.render_options(args.full, Some(folder.as_path()).filter(|folder| folder.is_dir()))
    };
    screen.report(format, &report.render(format, &options))?;
    Ok(Exit::Passed)
}
