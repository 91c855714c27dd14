//! `wavetank trace`: writes every event of one run as JSON Lines.
//!
//! Each line is written when its event happens, so a trace may be larger than memory. The run ends
//! when the reader closes the pipe.

use std::{
    cell::Cell,
    io::{self, BufWriter, ErrorKind, Write},
};

use wavetank::{
    operator::slot_of,
    protocol::{Nanos, Time},
    sim_core::cluster::Simulation,
    trace::{Filter, LineKind, TraceWriter},
};

use crate::{
    args,
    describe::duration,
    exit::{Exit, Failure},
    screen::Screen,
    source::Source,
};

/// Print every event of one run as JSON Lines
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Each line is an object with time_ns (simulated), kind, node, and what belongs to
the kind: to or from, what a packet carried, how a belief changed. docs/trace.md
explains every one.

Examples:
  wavetank trace zone-cut --seed 3 > trace.jsonl
  wavetank trace zone-cut --about a-03 --kinds state,suspicion
  wavetank trace my.yaml --node n-07 --from 10s --to 20s")]
pub struct Args {
    #[arg(help = args::SCENARIO, required_unless_present_any = ["preset", "config"])]
    scenario: Option<String>,
    #[command(flatten)]
    source: Source,
    /// Only what happens at this node
    #[arg(long, value_name = "NAME")]
    node: Option<String>,
    /// Only what is about this node: its own doings and what others send, hear or believe about it
    #[arg(long, value_name = "NAME")]
    about: Option<String>,
    /// Only from this simulated time on, such as 10s
    #[arg(long, value_name = "T", value_parser = args::time)]
    from: Option<Nanos>,
    /// Only up to this simulated time, where the run ends
    #[arg(long, value_name = "T", value_parser = args::time)]
    to: Option<Nanos>,
    /// Only these kinds, with commas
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
        screen.note(&format!("tracing seed {seed}, the first of {seeds}; choose with --seed"));
    }
    for name in args.node.iter().chain(&args.about) {
        // A restart under a new name adds `-life` and a number to the one in the scenario.
        let first = name.rsplit_once("-life").map_or(name.as_str(), |(first, _)| first);
        slot_of(plan, name)
            .or_else(|why| slot_of(plan, first).or(Err(why)))
            .map_err(Failure::Usage)?;
    }
    if args.from.is_some_and(|from| from > plan.duration.min(args.to.unwrap_or(Nanos::MAX))) {
        let end = duration(plan.duration);
        let text = format!("nothing lies between --from and --to; the run goes from 0 to {end}");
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
    let out = BufWriter::with_capacity(1 << 16, io::stdout().lock());
    let writer = TraceWriter::new(out, plan, plan.seed, filter, &write_error);
    let mut sim = Simulation::new(plan, plan.seed, writer);
    let end = Time(plan.duration.min(args.to.unwrap_or(Nanos::MAX).saturating_add(1)));
    // Small steps, so that a closed pipe is noticed soon.
    let step = (plan.duration / 1000).max(1);
    while sim.now() < end && write_error.get().is_none() {
        sim.advance((sim.now() + step).min(end));
    }
    let (_, writer) = sim.finish();
    let flushed = writer.into_inner().flush();
    match write_error.get().or(flushed.err().map(|e| e.kind())) {
        None | Some(ErrorKind::BrokenPipe) => Ok(Exit::Passed),
        Some(kind) => Err(Failure::Runtime(format!("cannot write the trace: {kind}"))),
    }
}
