//! `wavetank plot`: plots dissemination curves, one per setting.

use std::path::{Path, PathBuf};

use wavetank::{
    Error, Scenario,
    output_folder::{PNG_SCALE, contains, write_atomically},
    reports::{
        dissemination::{CSV_FILE, CSV_HEADER, Curves},
        plots,
    },
    scenarios::files::read_text,
    study::{Knob, Shard, Sweep},
};

use crate::{
    exit::{Exit, Failure},
    folder::MAX_REPORT_BYTES,
    interrupt, progress,
    resources::Resources,
    screen::Screen,
    source::Source,
};

/// The most combinations that a plot can simulate.
const MAX_POINTS: usize = 100;
/// The minimum number of seeds if `--seeds` is not given. Fewer give no useful bands.
const DEFAULT_SEEDS: u32 = 10;

/// Plot how fast an update spreads, with one curve per setting
#[derive(clap::Args, Debug)]
#[command(after_help = "\
The upper panel shows the nodes reached over time. The lower panel shows the
nodes not yet reached on a log scale, where a low RetransmitMult is visible.
The data is written as CSV next to the plot.

Examples:
  wavetank plot --preset consul-lan --nodes 500 --vary RetransmitMult=2,3,4
  wavetank plot my.yaml --vary GossipInterval=100ms,200ms -o gossip.png
  wavetank plot results/")]
pub struct Args {
    /// Scenario file, built-in scenario name, or the results directory of `run`, `compare`, `sweep`
    /// or `tune` [default: a few updates]
    #[arg(value_name = "SCENARIO|DIR")]
    scenario: Option<String>,
    /// Key to vary and its values, such as RetransmitMult=2,4 (repeatable)
    #[arg(long, value_name = "KEY=V1,V2,...", value_parser = Knob::parse_list)]
    vary: Vec<Knob>,
    #[command(flatten)]
    source: Source,
    /// File to write, ending in .svg or .png
    #[arg(short, long, value_name = "FILE", default_value = "dissemination.svg")]
    out: PathBuf,
    #[command(flatten)]
    resources: Resources,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let (out, csv) = (&args.out, args.out.with_extension("csv"));
    let is_png = match out.extension().and_then(|extension| extension.to_str()) {
        Some("png") => true,
        Some("svg") => false,
        _ => {
            let text = format!("--out {}: expected a file ending in .svg or .png", out.display());
            return Err(Failure::Usage(text));
        }
    };
    for (path, signature) in [(out, &*plots::signature("dissemination")), (&csv, CSV_HEADER)] {
        if path.symlink_metadata().is_ok() && !contains(path, signature.as_bytes()) {
            return Err(Failure::Usage(format!(
                "refusing to overwrite {}: it was not written by `wavetank plot`; choose another \
                 name with --out",
                path.display()
            )));
        }
    }
    let curves = match args.scenario.as_deref().map(Path::new).filter(|path| path.is_dir()) {
        Some(folder) => read(args, folder)?,
        None => match simulate(args, screen)? {
            Some(curves) => curves,
            None => return Ok(Exit::Interrupted),
        },
    };
    let plot = curves.plot();
    let image = if is_png { plots::png(&plot, PNG_SCALE) } else { plot.svg.into_bytes() };
    for (path, content) in [(out, image), (&csv, curves.csv().into_bytes())] {
        write_atomically(path, &content).map_err(|error| Error::write_error(path, &error))?;
    }
    let table = curves.table().text(screen.width, screen.color);
    screen.print(&format!("{table}\nPlot: {}\nData: {}\n", out.display(), csv.display()))?;
    Ok(Exit::Passed)
}

/// Reads the curves from a results directory.
fn read(args: &Args, folder: &Path) -> Result<Curves, Failure> {
    let (path, name) = (folder.join(CSV_FILE), folder.display());
    if !args.vary.is_empty() || args.source.has_any_option() {
        let text = format!("{name} holds finished results, so settings cannot be changed");
        return Err(Failure::Usage(format!("{text}; pass a scenario instead")));
    }
    let text = read_text(&path, MAX_REPORT_BYTES).map_err(|_| {
        Failure::Usage(format!(
            "{name} has no {CSV_FILE}; expected the --out directory of `run`, `compare`, `sweep` or \
             `tune` for a scenario with an `update`"
        ))
    })?;
    Curves::from_csv(&text).map_err(|line| {
        let text = format!("{}:{line}: expected {CSV_HEADER}", path.display());
        Failure::Usage(format!("{text}; rerun the command that wrote the file"))
    })
}

/// Runs every combination of the varied values. Returns `None` after an interrupt.
fn simulate(args: &Args, screen: &Screen) -> Result<Option<Curves>, Failure> {
    let (mut base, _) = args.source.workload_or(args.scenario.as_deref(), screen, |workload| {
        Scenario::raw("updates", &workload.dissemination_text())
    })?;
    let has_seeds = args.source.changes.seed.is_some() || args.source.changes.seeds.is_some();
    if !has_seeds && base.check().is_ok_and(|checked| checked.plan.seeds < DEFAULT_SEEDS) {
        base = base.set("seeds", DEFAULT_SEEDS);
    }
    let points = args.vary.iter().fold(1_usize, |all, knob| all.saturating_mul(knob.values.len()));
    if points > MAX_POINTS {
        let text =
            format!("too many combinations ({points}); a plot can have at most {MAX_POINTS}");
        return Err(Failure::Usage(text));
    }
    let sweep = Sweep::new(&base, &args.vary)?;
    let largest = &sweep.largest().checked;
    screen.problems(&largest.warnings);
    let (jobs, memory) =
        args.resources.jobs_and_memory(None, &largest.plan, sweep.run_count(), screen)?;
    interrupt::listen();
    let runs =
        progress::with_bar(screen, jobs, memory, |options| sweep.run(Shard::WHOLE, options, None))?;
    if !runs.is_complete() {
        return Ok(None);
    }
    let nothing = "no update reached another node; check the network, or add an event such as \
                   `{at: 5s, update: {nodes: {pick: 1}}}` to the timeline";
    let curves = sweep.study(runs.runs).dissemination();
    curves.map(Some).ok_or_else(|| Failure::Usage(nothing.to_owned()))
}
