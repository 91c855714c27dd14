//! `wavetank plot`: plots dissemination curves or DNS staleness per setting, or a lock timeline.

use std::path::{Path, PathBuf};

use wavetank::{
    output_folder::{PNG_SCALE, contains, write_atomically},
    reports::{
        Report,
        dissemination::{CSV_FILE, CSV_HEADER, Curves},
        document::Table,
        plots::{self, Locks, Plot},
        stages::Stages,
    },
    scenarios::files::read_text,
    study::{Knob, Shard, Sweep},
};

use crate::{
    exit::{Exit, Failure},
    folder::{self, MAX_REPORT_BYTES},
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
  wavetank plot results/
  wavetank plot my.yaml --kind dns-stages --vary dns.ttl=0s,30s")]
pub struct Args {
    /// Scenario, product configuration or results (the --out directory of `run`, `compare`, `sweep`
    /// or `tune`) [default: a few updates]
    #[arg(value_name = "SCENARIO|DIR")]
    pub(super) scenario: Option<String>,
    /// Key to vary and its values, such as RetransmitMult=2,4 (repeatable)
    #[arg(long, value_name = "KEY=V1,V2,...", value_parser = Knob::parse_list)]
    vary: Vec<Knob>,
    #[command(flatten)]
    pub(super) source: Source,
    /// Plot to draw
    #[arg(long, value_name = "KIND", default_value = "dissemination")]
    kind: Kind,
    /// File to write, ending in .svg or .png [default: KIND.svg]
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    resources: Resources,
}

/// A plot that the command can draw.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    /// How fast an update spreads
    Dissemination,
    /// How long Consul's DNS returns a dead instance, by stage
    DnsStages,
    /// The contenders for Consul's locks in the worst run
    Locks,
}

impl Kind {
    /// Returns the name of the plot.
    const fn name(self) -> &'static str {
        ["dissemination", "dns-stages", "locks"][self as usize]
    }

    /// Returns the error for runs that have no data for the plot.
    fn no_data(self) -> Failure {
        Failure::Usage(String::from(match self {
            Self::Dissemination => {
                "no update reached another node; check the network, add an event such as \
                   `{at: 5s, update: {nodes: {pick: 1}}}` to the timeline, or choose another --kind"
            }
            Self::DnsStages => {
                "DNS never returned a dead instance; add `services`, and a `fail-service` or `crash` event"
            }
            Self::Locks => {
                "no node contended for a lock; add `locks` with `nodes`, or a `contend` event"
            }
        }))
    }
}

/// A plot, with its summary for the terminal and its data as CSV.
struct Drawing {
    plot: Plot,
    summary: Option<Table>,
    csv: Option<String>,
}

impl From<Curves> for Drawing {
    fn from(curves: Curves) -> Self {
        Self { plot: curves.plot(), summary: Some(curves.pooled_table()), csv: Some(curves.csv()) }
    }
}

impl From<Stages> for Drawing {
    fn from(stages: Stages) -> Self {
        Self { plot: stages.plot(), summary: Some(stages.table()), csv: None }
    }
}

impl Drawing {
    fn of_report(kind: Kind, report: &Report) -> Option<Self> {
        match kind {
            Kind::Dissemination => report.dissemination().map(Self::from),
            Kind::DnsStages => {
                Stages::new([(report.scenario.name.clone(), report)]).map(Self::from)
            }
            Kind::Locks => Locks::new(report).map(|locks| Self {
                plot: locks.plot(),
                summary: None,
                csv: None,
            }),
        }
    }
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let name = args.kind.name();
    let out = &args.out.clone().unwrap_or_else(|| format!("{name}.svg").into());
    let csv = out.with_extension("csv");
    let is_png = match out.extension().and_then(|extension| extension.to_str()) {
        Some("png") => true,
        Some("svg") => false,
        _ => {
            let text = format!("--out {}: expected a file ending in .svg or .png", out.display());
            return Err(Failure::Usage(text));
        }
    };
    let data = (args.kind == Kind::Dissemination).then_some((&csv, CSV_HEADER));
    for (path, signature) in [(out, &*plots::signature(name))].into_iter().chain(data) {
        if path.symlink_metadata().is_ok() && !contains(path, signature.as_bytes()) {
            return Err(Failure::Usage(format!(
                "refusing to overwrite {}: it was not written by `wavetank plot`; choose another \
                 name with --out",
                path.display()
            )));
        }
    }
    let drawing = match args.scenario.as_deref().map(Path::new).filter(|path| path.is_dir()) {
        Some(folder) => read(args, folder, screen)?,
        None => match simulate(args, screen)? {
            Some(drawing) => drawing,
            None => return Ok(Exit::Interrupted),
        },
    };
    let Drawing { plot, summary, csv: data } = drawing;
    let mut text = summary.as_ref().map_or_else(
        || format!("{}\n", plot.title),
        |table| table.text(screen.width, screen.color),
    );
    if summary.is_some_and(|table| table.head.iter().any(|head| head == ">push/pull")) {
        text += "\npush/pull is the percentage of updates that waited for a push/pull sync.\n";
    }
    let image = if is_png { plots::png(&plot, PNG_SCALE) } else { plot.svg.into_bytes() };
    write_atomically(out, &image)?;
    text += &format!("\nPlot: {}\n", out.display());
    if let Some(data) = data {
        write_atomically(&csv, data.as_bytes())?;
        text += &format!("Data: {}\n", csv.display());
    }
    screen.print(&text)?;
    Ok(Exit::Passed)
}

/// Draws the plot from a results directory.
fn read(args: &Args, folder: &Path, screen: &Screen) -> Result<Drawing, Failure> {
    let (path, name) = (folder.join(CSV_FILE), folder.display());
    if !args.vary.is_empty() || args.source.has_any_option() {
        let text = format!("{name} holds finished results, so settings cannot be changed");
        return Err(Failure::Usage(format!("{text}; pass a scenario instead")));
    }
    if args.kind != Kind::Dissemination {
        if !folder.join(folder::RUN_FOLDER.marker).exists() {
            return Err(Failure::Usage(format!(
                "--kind {} requires the --out directory of `run`; `compare`, `sweep` and `tune` write their plots to {}",
                args.kind.name(),
                folder.join("plots").display()
            )));
        }
        let report = folder::read(folder, screen)?;
        return Drawing::of_report(args.kind, &report).ok_or_else(|| args.kind.no_data());
    }
    let text = read_text(&path, MAX_REPORT_BYTES).map_err(|_| {
        Failure::Usage(format!(
            "{name} has no {CSV_FILE}; expected the --out directory of `run`, `compare`, `sweep` or \
             `tune` for a scenario with an `update`"
        ))
    })?;
    Curves::from_csv(&text).map(Drawing::from).map_err(|line| {
        let text = format!("{}:{line}: expected {CSV_HEADER}", path.display());
        Failure::Usage(format!("{text}; rerun the command that wrote the file"))
    })
}

/// Runs every combination of the varied values. Returns `None` after an interrupt.
fn simulate(args: &Args, screen: &Screen) -> Result<Option<Drawing>, Failure> {
    let mut base = args.source.updates_or(args.scenario.as_deref(), screen)?;
    let has_seeds = args.source.changes.seed.is_some() || args.source.changes.seeds.is_some();
    if !has_seeds && base.check().is_ok_and(|checked| checked.plan.seeds < DEFAULT_SEEDS) {
        base = base.set("seeds", DEFAULT_SEEDS);
    }
    if args.kind == Kind::Locks && !args.vary.is_empty() {
        let text = "--kind locks shows a single run; use --set instead of --vary";
        return Err(Failure::Usage(text.to_owned()));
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
    if args.kind != Kind::Dissemination && args.vary.is_empty() {
        // A sweep does not keep the curves of individual runs.
        let report =
            progress::with_bar(screen, jobs, memory, |options| base.run_resumable(options, None))?;
        if report.runs.len() < sweep.run_count() {
            return Ok(None);
        }
        return Drawing::of_report(args.kind, &report).map(Some).ok_or_else(|| args.kind.no_data());
    }
    let runs =
        progress::with_bar(screen, jobs, memory, |options| sweep.run(Shard::WHOLE, options, None))?;
    if !runs.is_complete() {
        return Ok(None);
    }
    let study = sweep.study(runs.runs);
    let drawing = match args.kind {
        Kind::DnsStages => study.stages().map(Drawing::from),
        _ => study.dissemination().map(|curves| {
            let points = study.labeled_reports().into_iter().zip(&sweep.points);
            let sources =
                points.map(|((label, report), point)| (label, &point.checked.plan, report));
            Drawing { summary: Some(curves.table(&sources.collect::<Vec<_>>())), ..curves.into() }
        }),
    };
    drawing.map(Some).ok_or_else(|| args.kind.no_data())
}
