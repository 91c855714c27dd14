//! `make real-memberlist`: compares HashiCorp's memberlist, run in virtual time, with its
//! simulation.

use std::{path::PathBuf, process::ExitCode, time::Instant};

use rayon::prelude::*;
use wavetank_tests::{
    fidelity::permutation_test::Measurements,
    real_memberlist::{
        cell::{self, Cell},
        comparison::{self, Recorded},
        library::Library,
    },
};

const USAGE: &str = "usage: tools real-memberlist [--seconds S] [--only SUBSTRING] [--cell JSON] [--seed N] [--record NAME]
  --seconds  wall time per experiment (default: 8, about 5 minutes in total)
  --cell     run a custom experiment, such as '{\"kind\":\"crash\",\"nodes\":100,\"times\":5}'
  --record   run one cluster of a large experiment, such as 'crash, 200 nodes', and print a line for
             tests/data/real-large-clusters.jsonl
environment: GO (path to go), MEMBERLIST (directory that contains src/github.com/hashicorp/memberlist)";

struct Options {
    seconds: f64,
    cells: Vec<(String, Cell)>,
    seed: u64,
    record: bool,
}

fn options() -> Result<Options, String> {
    let mut options = Options { seconds: 8.0, cells: cell::small(), seed: 1, record: false };
    let mut args = crate::args();
    while let Some(option) = args.next() {
        let value = args.next().ok_or_else(|| format!("`{option}` requires a value\n{USAGE}"))?;
        let wrong = |e: String| format!("{option} {value}: {e}\n{USAGE}");
        match option.as_str() {
            "--seconds" => options.seconds = value.parse().map_err(|e| wrong(format!("{e}")))?,
            "--seed" => options.seed = value.parse().map_err(|e| wrong(format!("{e}")))?,
            "--cell" => {
                let cell = serde_json::from_str(&value).map_err(|e| wrong(e.to_string()))?;
                options.cells = vec![("custom".to_owned(), cell)];
            }
            "--only" => options.cells.retain(|(name, _)| name.contains(&value)),
            "--record" => {
                options.cells = cell::large().into_iter().filter(|c| c.0 == value).collect();
                options.record = true;
            }
            _ => return Err(USAGE.to_owned()),
        }
        if options.cells.is_empty() {
            return Err(wrong("no experiment in tests/src/real_memberlist/cell.rs matches".into()));
        }
    }
    Ok(options)
}

pub fn main() -> ExitCode {
    match compare() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(99),
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::from(2)
        }
    }
}

fn compare() -> Result<bool, String> {
    let Options { seconds, cells, seed, record } = options()?;
    let folder = std::env::temp_dir().join(format!("wavetank-memberlist-{}", std::process::id()));
    let sources = std::env::var_os("MEMBERLIST").map(PathBuf::from);
    eprintln!("building memberlist ...");
    let real = Library::build(sources.as_deref(), &folder).and_then(|library| {
        let measure = |(_, cell): &(String, Cell)| {
            let started = Instant::now();
            let more =
                |&next: &u64| next == seed || !record && started.elapsed().as_secs_f64() < seconds;
            (seed..).take_while(more).map(|seed| library.run(cell, seed)).collect()
        };
        cells.par_iter().map(measure).collect::<Result<Vec<Vec<Measurements>>, String>>()
    });
    let _ = std::fs::remove_dir_all(&folder);
    let mut real = real?;
    if record {
        let ((experiment, cell), statistics) = (cells[0].clone(), real[0].remove(0));
        let line = serde_json::to_string(&Recorded { experiment, cell, seed, statistics });
        println!("{}", line.map_err(|e| e.to_string())?);
        return Ok(true);
    }
    let simulate =
        |((name, cell), real): (&(String, Cell), _)| comparison::simulate(name, cell, real);
    let clusters: Vec<_> = cells.iter().zip(real).map(simulate).collect();
    let (table, holds) = comparison::report(&cells, &clusters);
    print!("{table}");
    Ok(holds)
}
