//! `make bench`: measures Wavetank and its baselines in one run.

use clap::{Parser, ValueEnum};
use wavetank_benches::{
    floor::Floor,
    foca_cluster::FocaCluster,
    measure::{self, Effort},
    report::{self, Measurement},
    search,
    simulator::{self, Wavetank},
    sweep, trouble,
};

#[global_allocator]
static HEAP: wavetank::heap::Counting = wavetank::heap::Counting;

/// Benchmark Wavetank against a bare event loop and foca.
#[derive(Parser)]
#[command(name = "bench")]
struct Options {
    /// Run fewer, shorter repetitions and skip large clusters.
    #[arg(long)]
    quick: bool,
    /// Run only this benchmark (repeatable).
    #[arg(long)]
    only: Vec<Benchmark>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Format::Table)]
    format: Format,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Benchmark {
    Floor,
    Foca,
    Wavetank,
    Serf,
    Sweep,
    Tune,
    #[value(name = "faults")]
    Trouble,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Table,
    Json,
}

const SEED: u64 = 1;

/// Simulated seconds measured after an update. This is long enough for gossip to finish in the
/// largest cluster.
const SPREAD_SECONDS: u64 = 6;

/// Simulated seconds that are measured after a node was killed.
const KILL_SECONDS: u64 = 40;

fn main() {
    let options = Options::parse();
    wavetank_benches::refuse_debug_builds();
    let effort = if options.quick { Effort::QUICK } else { Effort::FULL };
    let is_wanted = |subject| options.only.is_empty() || options.only.contains(&subject);
    let mut measurements = Vec::new();
    let mut add = |case: &'static str, nodes, subjects: &[&'static str], wall: &[f64]| {
        let measured = subjects.iter().zip(wall);
        measurements.extend(measured.map(|(&subject, &wall)| Measurement {
            subject,
            case,
            nodes,
            wall,
        }));
    };

    if is_wanted(Benchmark::Floor) || is_wanted(Benchmark::Wavetank) {
        let sizes: &[u32] =
            if options.quick { &[1_000, 10_000] } else { &[1_000, 10_000, 100_000, 1_000_000] };
        for &nodes in sizes {
            // Interleave the measurements, because only their ratio is comparable across machines.
            let plan = simulator::plan(nodes);
            let (mut floor, mut simulator) = (Floor::new(nodes, SEED), Wavetank::new(&plan, SEED));
            let both: &mut [&mut dyn measure::Subject] = &mut [&mut floor, &mut simulator];
            let names = ["floor", "wavetank"];
            add("steady", nodes, &names, &measure::steady(both, effort));
            let wall = measure::after(both, |subject| subject.spread(), SPREAD_SECONDS, effort);
            add("update", nodes, &names, &wall);
        }
    }
    let killed = |subject: &mut dyn measure::Subject| {
        measure::after(&mut [subject], |subject| subject.kill(), KILL_SECONDS, effort)
    };
    if is_wanted(Benchmark::Foca) {
        let sizes: &[u32] = if options.quick { &[1_000] } else { &[1_000, 5_000] };
        for &nodes in sizes {
            let mut cluster = FocaCluster::new(nodes, SEED);
            add("steady", nodes, &["foca"], &measure::steady(&mut [&mut cluster], effort));
            add("killed", nodes, &["foca"], &killed(&mut cluster));
        }
    }

    if is_wanted(Benchmark::Foca) || is_wanted(Benchmark::Wavetank) {
        let sizes: &[u32] = if options.quick { &[1_000] } else { &[1_000, 5_000, 10_000] };
        for &nodes in sizes {
            let plan = simulator::plan(nodes);
            let mut simulator = Wavetank::new(&plan, SEED);
            if nodes == 5_000 {
                let wall = measure::steady(&mut [&mut simulator], effort);
                add("steady", nodes, &["wavetank"], &wall);
            }
            add("killed", nodes, &["wavetank"], &killed(&mut simulator));
        }
    }

    if is_wanted(Benchmark::Trouble) {
        for case in &trouble::CASES[..if options.quick { 1 } else { trouble::CASES.len() }] {
            // This floor is `trouble::bare_loop`, which moves the same number of messages as
            // Wavetank.
            let wall = trouble::measure(case, SEED, effort.repetitions.min(3));
            add(case.name, case.nodes, &["floor", "wavetank"], &wall);
        }
    }

    if is_wanted(Benchmark::Serf) {
        for &nodes in if options.quick { &[1_000][..] } else { &[1_000, 5_000] } {
            let (swim, serf) = (simulator::plan(nodes), simulator::serf_plan(nodes));
            let (mut swim, mut serf) = (Wavetank::new(&swim, SEED), Wavetank::new(&serf, SEED));
            let wall = measure::steady(&mut [&mut swim, &mut serf], effort);
            add("serf", nodes, &["swim", "serf"], &wall);
        }
    }

    if is_wanted(Benchmark::Sweep) {
        let whole = sweep::sweep().expect("a built-in scenario and its settings");
        let wall = sweep::wall(&whole, effort.repetitions);
        add("sweep", sweep::NODES, &["1 thread", "2 threads"], &wall);
    }

    let search = is_wanted(Benchmark::Tune)
        .then(|| search::compare().expect("a valid scenario with an answer"));
    match options.format {
        Format::Table => {
            print!("{}", report::table(&measurements));
            if let Some(search) = &search {
                print!("\n{}", search.text());
            }
        }
        Format::Json => {
            let mut all = report::json(&measurements);
            all["search"] = search.map(|s| s.json()).unwrap_or_default();
            println!("{all:#}");
        }
    }
}
