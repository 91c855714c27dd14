//! `wavetank trace`: writes every event in one run as JSON Lines.
//!
//! Lines are streamed as events occur, so a trace can be larger than memory. The run stops when the
//! reader closes the pipe.

use std::{
    cell::Cell,
    io::{self, BufWriter, ErrorKind, Write},
};

use wavetank::{
    protocol::{Nanos, Time},
    sim_core::cluster::Simulation,
    trace::{Filter, LineKind, TraceWriter},
};

use crate::{
    args,
    describe::duration,
    exit::{Exit, Failure},
    lookup,
    screen::Screen,
    source::Source,
};

/// Print every event in a run as JSON Lines
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Each line is a JSON object with time_ns (simulated time), kind, node and fields
specific to the kind, such as a packet's destination or a member's new state.
See docs/trace.md for all fields.

Examples:
  wavetank trace zone-partition --seed 3 > trace.jsonl
  wavetank trace zone-partition --about a-03 --kinds state,suspicion
  wavetank trace my.yaml --node n-07 --from 10s --to 20s")]
// Thresholds do not affect a trace, but the commands that `run` suggests may include them.
#[command(mut_arg("require", |arg| arg.hide(true)))]
pub struct Args {
    #[arg(help = args::SCENARIO, required_unless_present_any = ["preset", "config"])]
    pub(super) scenario: Option<String>,
    #[command(flatten)]
    pub(super) source: Source,
    /// Show only events that occur on this node
    #[arg(long, value_name = "NAME")]
    node: Option<String>,
    /// Show only events about this node: its own activity, and other nodes' messages and state
    /// changes that concern it
    #[arg(long, value_name = "NAME")]
    about: Option<String>,
    /// Start at this simulated time, such as 10s
    #[arg(long, value_name = "TIME", value_parser = args::time)]
    from: Option<Nanos>,
    /// Stop at this simulated time
    #[arg(long, value_name = "TIME", value_parser = args::time)]
    to: Option<Nanos>,
    /// Show only these event kinds (comma-separated)
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = args::one_of(LineKind::ALL.map(|(kind, name, help)| (name, Some(help), kind))))]
    kinds: Vec<LineKind>,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let checked = args.source.scenario(args.scenario.as_deref(), screen)?.check()?;
    let plan = &checked.plan;
    screen.problems(&checked.warnings);
    if args.source.changes.seeds.is_some() || (plan.seeds > 1 && args.source.changes.seed.is_none())
    {
        let (seed, seeds) = (plan.seed, plan.seeds);
        screen.note(&format!(
            "tracing seed {seed}, the first of {seeds}; use `--seed` to pick another"
        ));
    }
    for name in args.node.iter().chain(&args.about) {
        lookup::check_node(plan, name)?;
    }
    if args.from.is_some_and(|from| from > plan.duration.min(args.to.unwrap_or(Nanos::MAX))) {
        let end = duration(plan.duration);
        let text = format!("`--from` is after `--to` or after the end of the run ({end})");
        return Err(Failure::Usage(text));
    }
    let filter = Filter {
        node: args.node.clone(),
        about: args.about.clone(),
        from: args.from.unwrap_or(0),
        to: args.to.unwrap_or(Nanos::MAX),
        kinds: args.kinds.clone(),
    };
    let write_error = Cell::new(None);
    let mut out = BufWriter::with_capacity(1 << 16, io::stdout().lock());
    let mut writer = TraceWriter::new(&mut out, plan, plan.seed, filter, &write_error);
    let mut sim = Simulation::watched(plan, plan.seed, &mut writer);
    let end = Time(plan.duration.min(args.to.unwrap_or(Nanos::MAX).saturating_add(1)));
    // Advance in small steps to notice a closed pipe quickly.
    let step = (plan.duration / 1000).max(1);
    while sim.now() < end && write_error.get().is_none() {
        sim.advance((sim.now() + step).min(end));
    }
    sim.finish();
    let flushed = out.flush();
    match write_error.get().or(flushed.err().map(|e| e.kind())) {
        None | Some(ErrorKind::BrokenPipe) => Ok(Exit::Passed),
        Some(kind) => Err(Failure::Runtime(format!("cannot write the trace: {kind}"))),
    }
}
