//! `make scale`: measures CPU time, memory and dissemination time for clusters of 100 to 1,000,000
//! nodes, and the memory cost of crashes and diverging views.
//!
//! Each measurement runs in a separate process so that its memory use can be read in isolation.

use std::{fmt::Write as _, fs, path::PathBuf, process::Command};

use clap::Parser;
use serde_json::{Value, json};
use wavetank::{
    protocol::{
        formulas,
        member::{MemberId, MemberStateId},
        time::{SECOND, Time},
    },
    reports::{plots::ConvergenceFormula, units::brief},
    sim_core::{cluster::Simulation, outcome::Unit, views::Views},
};
use wavetank_benches::{
    floor::Floor,
    lines::{LabelledAxis, Line, Lines},
    measure::{self, Effort},
    simulator::{self, Wavetank},
};
use wavetank_sim_core::{Slot, metrics};

#[global_allocator]
static HEAP: wavetank::heap::Counting = wavetank::heap::Counting;

/// Measure the time and memory needed to simulate large clusters.
#[derive(Parser)]
#[command(name = "scale")]
struct Options {
    /// Cluster sizes to measure.
    #[arg(long, value_delimiter = ',', default_value = "100,1000,10000,100000,1000000")]
    sizes: Vec<u32>,
    /// Output directory for plots.
    #[arg(long, default_value = "runs/scale")]
    out: PathBuf,
    /// Run one measurement and print it as JSON: `size NODES`, `victims NODES` or `states COUNT`.
    #[arg(long, hide = true, num_args = 2)]
    measure: Vec<String>,
}

const SEED: u64 = 1;
/// Simulated seconds after which an update has reached all nodes.
const SPREAD_SECONDS: u64 = 8;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = Options::parse();
    wavetank_benches::refuse_debug_builds();
    if let [what, count] = &options.measure[..] {
        let measure = match what.as_str() {
            "size" => measure_size,
            "victims" => measure_failures,
            _ => measure_states,
        };
        println!("{}", measure(count.parse()?));
        return Ok(());
    }
    let mut rows = Vec::new();
    for nodes in &options.sizes {
        eprintln!("{nodes} nodes ...");
        rows.push(child("size", *nodes)?);
    }
    print!("{}", table(&rows));
    for (what, count) in [("victims", 20_000), ("states", 10_000)] {
        println!("\n{}", child(what, count)?["text"].as_str().unwrap_or_default());
    }
    fs::create_dir_all(&options.out)?;
    for plot in [cost(&rows).plot(), spread(&rows).plot()] {
        let path = options.out.join(format!("{}.svg", plot.name));
        fs::write(&path, &plot.svg)?;
        println!("{}", path.display());
    }
    Ok(())
}

/// Runs a measurement in a child process and returns its result.
fn child(what: &str, count: u32) -> Result<Value, Box<dyn std::error::Error>> {
    let mut child = Command::new(std::env::current_exe()?);
    let output = child.args(["--measure", what, &count.to_string()]).output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    Ok(serde_json::from_str(&text).map_err(|e| format!("{what} {count}: {e}: {text}"))?)
}

/// Returns this process's current and peak resident memory in bytes, or zeros if unavailable.
fn memory() -> [u64; 2] {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    ["VmRSS:", "VmHWM:"].map(|key| {
        let line = status.lines().find_map(|line| line.strip_prefix(key));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
        kib.unwrap_or(0) * 1024
    })
}

/// Measures an idle cluster, the floor and dissemination for one cluster size.
fn measure_size(nodes: u32) -> Value {
    let plan = simulator::plan(nodes);
    let before = memory()[0];
    let mut cluster = Wavetank::new(&plan, SEED);
    let effort = Effort { repetitions: 3, warm_up: 2, min_wall: 0.3 };
    let idle = measure::steady(&mut [&mut cluster], effort)[0];
    let per_node = (memory()[0] - before) / u64::from(nodes);
    drop(cluster);

    let mut sim = Simulation::new(&plan, SEED);
    sim.advance(Time(SECOND));
    sim.update_metadata(Slot(nodes / 2), 8);
    sim.advance(Time((1 + SPREAD_SECONDS) * SECOND));
    let outcome = sim.finish();
    let curve = outcome.curves.iter().find(|c| c.curve == "dissemination");
    let time = |metric| outcome.samples.iter().find(|s| s.metric == metric).and_then(|s| s.value);
    let missed =
        outcome.counters.iter().find(|c| c.metric == &metrics::MISSED).map_or(0, |c| c.count);

    let mut floor = Floor::new(nodes, SEED);
    let floor = measure::steady(&mut [&mut floor], effort)[0];
    let scale = 1e9 / f64::from(nodes);
    json!({
        "nodes": nodes, "ns": idle * scale, "floor_ns": floor * scale, "bytes": per_node,
        "t50": time(&metrics::DISSEMINATION_T50), "t999": time(&metrics::DISSEMINATION_T999),
        "t100": time(&metrics::DISSEMINATION_T100), "missed": missed,
        "curve": curve.map(|c| c.points.iter().map(|(t, n)| (*t, n / c.members as f64)).collect::<Vec<_>>()),
    })
}

/// Measures the peak memory per pair of observer and crashed node.
fn measure_failures(nodes: u32) -> Value {
    let victims = 50;
    let plan = simulator::plan(nodes);
    let mut sim = Simulation::new(&plan, SEED);
    sim.advance(Time(2 * SECOND));
    let before = memory()[0];
    for slot in 0..victims {
        sim.crash(Slot(slot));
    }
    sim.advance(Time(12 * SECOND));
    let pairs = u64::from(nodes) * u64::from(victims);
    let each = (memory()[1] - before) / pairs;
    let text = format!(
        "{victims} simultaneous crashes in {} nodes: peak of {each} B per observer per crashed node",
        thousands(nodes.into())
    );
    json!({"bytes": each, "text": text})
}

/// Measures the memory used by entries that differ between views in a million-node cluster. Each
/// entry is in one of every 200 views, and every view has some, so all memory pages are touched.
fn measure_states(states: u32) -> Value {
    const NODES: u32 = 1_000_000;
    let always_private = false;
    let mut views = Views::new(NODES, always_private);
    let slots: Vec<Slot> = (0..NODES).map(Slot).collect();
    views.converge((0..NODES).map(MemberStateId).collect(), &slots, None);
    let before = memory()[0];
    for member in 0..states {
        for slot in (member % 200..NODES).step_by(200).map(Slot) {
            views.set(slot, MemberId(member), MemberStateId(NODES + member));
        }
    }
    let bytes = memory()[1] - before;
    let (tiles, each) = (views.tile_count(), bytes / u64::from(states));
    let text = format!(
        "{} diverging entries in 1,000,000 nodes: {:.2} GB, {each} B each ({tiles} tiles)",
        thousands(states.into()),
        bytes as f64 / 1e9
    );
    json!({"bytes": bytes, "text": text})
}

/// Returns the expected number of nodes that gossip never reaches: `n s`, where
/// `s = e^(-L (1 - s))` and each node sends the update `L` times.
fn residue(nodes: u32) -> f64 {
    let transmits = f64::from(formulas::retransmit_limit(4, nodes));
    let mut share = 0.0;
    for _ in 0..50 {
        share = libm::exp(-transmits * (1.0 - share));
    }
    share * f64::from(nodes)
}

/// Returns the theoretical number of gossip rounds to reach all but one node:
/// `log_(1 + f) n + ln n / f` for fanout `f`.
fn rounds(nodes: u32) -> f64 {
    let (ln, fanout) = (libm::log(f64::from(nodes)), 3.0);
    ln / libm::log(1.0 + fanout) + ln / fanout
}

fn table(rows: &[Value]) -> String {
    let mut out = format!(
        "{:>8}{:>10}{:>8}{:>10}{:>9}{:>9}{:>9}{:>8}{:>9}\n",
        "nodes", "ns/node-s", "floor", "B/node", "t50", "t99.9", "t100", "missed", "theory"
    );
    for row in rows {
        let nodes = row["nodes"].as_u64().unwrap_or(0) as u32;
        let number = |key: &str| row[key].as_f64().unwrap_or(f64::NAN);
        let seconds = |key: &str| format!("{:.2}s", number(key) / 1e9);
        let _ = writeln!(
            out,
            "{nodes:>8}{:>10.0}{:>8.0}{:>10.0}{:>9}{:>9}{:>9}{:>8}{:>9}",
            number("ns"),
            number("floor_ns"),
            number("bytes"),
            seconds("t50"),
            seconds("t999"),
            seconds("t100"),
            row["missed"].to_string(),
            format!("{:.1}s", rounds(nodes) * 0.2),
        );
    }
    let most = rows.iter().filter_map(|row| row["nodes"].as_u64()).max().unwrap_or(1) as u32;
    let (size, missed) = (thousands(most.into()), residue(most));
    let _ = writeln!(out, "\nExpected nodes missed by gossip, out of {size}: {missed:.1e}");
    out
}

/// Formats a count with thousands separators.
fn thousands(count: u64) -> String {
    brief(count as f64, Unit::Count)
}

/// Returns the cluster size axis.
fn sizes(rows: &[Value]) -> LabelledAxis {
    let ticks = rows.iter().filter_map(|row| row["nodes"].as_f64());
    let label = |n: f64| match n {
        n if n >= 1e6 => format!("{}M", n / 1e6),
        n if n >= 1e3 => format!("{}k", n / 1e3),
        n => n.to_string(),
    };
    LabelledAxis { title: "Nodes".into(), ticks: ticks.map(|n| (n, label(n))).collect(), log: true }
}

/// Plots the wall time per node per simulated second.
fn cost(rows: &[Value]) -> Lines {
    let line = |words: &str, key: &str| Line {
        words: words.into(),
        points: rows
            .iter()
            .filter_map(|r| Some((r["nodes"].as_f64()?, r[key].as_f64()?)))
            .collect(),
    };
    let ticks = [0, 100, 200, 300, 400, 500].map(|n| (f64::from(n), n.to_string()));
    Lines {
        name: "cost".into(),
        title: "Simulation cost per node".into(),
        subtitle: "Wall time per idle node per simulated second, on one thread".into(),
        x: sizes(rows),
        y: LabelledAxis { title: "Wall time (ns)".into(), ticks: ticks.to_vec(), log: false },
        lines: vec![line("Wavetank", "ns"), line("Bare event loop", "floor_ns")],
    }
}

/// Plots dissemination curves against the formula from Serf's former convergence simulator.
fn spread(rows: &[Value]) -> Lines {
    const END: f64 = 5.0;
    let mut lines = Vec::new();
    for row in rows.iter().filter(|row| row["nodes"].as_u64() >= Some(1000)) {
        let nodes = row["nodes"].as_u64().unwrap_or(0);
        let points = row["curve"].as_array().into_iter().flatten();
        let points = points.filter_map(|p| Some((p[0].as_f64()? / 1e9, p[1].as_f64()?)));
        let points: Vec<_> = points.filter(|(t, _)| *t <= END).collect();
        lines.push(Line { words: format!("{} nodes", thousands(nodes)), points });
        let formula = ConvergenceFormula { nodes, fanout: 3, interval: SECOND / 5, loss: 0.0 };
        let times = (0..=100).map(|i| END * f64::from(i) / 100.0);
        let points = times.map(|t| (t, formula.share(t * 1e9))).collect();
        lines.push(Line { words: String::new(), points });
    }
    let seconds = (0..=5).map(|s| (f64::from(s), s.to_string())).collect();
    let percent = [0, 25, 50, 75, 100].map(|p| (f64::from(p) / 100.0, format!("{p}%")));
    Lines {
        name: "spread".into(),
        title: "Dissemination by cluster size".into(),
        subtitle: "LAN profile, one run per size".into(),
        x: LabelledAxis { title: "Time since update (s)".into(), ticks: seconds, log: false },
        y: LabelledAxis { title: "Nodes reached".into(), ticks: percent.to_vec(), log: false },
        lines,
    }
}
