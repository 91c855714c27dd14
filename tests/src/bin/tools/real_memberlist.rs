//! `make real-memberlist`: compares HashiCorp's memberlist, run in virtual time, with its
//! simulation.

use std::{path::PathBuf, process::ExitCode};

use rayon::prelude::*;
use wavetank_tests::{
    fidelity::permutation_test::{self, Clusters, Measurements},
    real_memberlist::{
        cell::{self, Cell},
        library::Library,
        simulated::Simulated,
    },
};

const USAGE: &str = "usage: tools real-memberlist [--seconds S] [--only SUBSTRING] [--cell JSON] [--seed N]
  --seconds  wall time per experiment (default: 8, about 5 minutes in total)
  --cell     run a custom experiment, such as '{\"kind\":\"crash\",\"nodes\":100,\"times\":5}'
environment: GO (path to go), MEMBERLIST (directory that contains src/github.com/hashicorp/memberlist)";

struct Options {
    seconds: f64,
    only: String,
    cell: Option<Cell>,
    seed: u64,
}

fn options() -> Result<Options, String> {
    let mut options = Options { seconds: 8.0, only: String::new(), cell: None, seed: 1 };
    let mut args = crate::args();
    while let Some(option) = args.next() {
        let value = args.next().ok_or_else(|| format!("`{option}` requires a value\n{USAGE}"))?;
        let wrong = |e: String| format!("{option} {value}: {e}\n{USAGE}");
        match option.as_str() {
            "--seconds" => options.seconds = value.parse().map_err(|e| wrong(format!("{e}")))?,
            "--seed" => options.seed = value.parse().map_err(|e| wrong(format!("{e}")))?,
            "--cell" => {
                options.cell =
                    Some(serde_json::from_str(&value).map_err(|e| wrong(e.to_string()))?);
            }
            "--only" => options.only = value,
            _ => return Err(USAGE.to_owned()),
        }
    }
    Ok(options)
}

/// Number of simulated clusters per real cluster. Simulation is cheaper.
const SIMULATED_PER_REAL: usize = 5;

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
    let options = options()?;
    let cells: Vec<(String, Cell)> = match options.cell {
        Some(cell) => vec![("custom".to_owned(), cell)],
        None => cell::all().into_iter().filter(|(name, _)| name.contains(&options.only)).collect(),
    };
    let folder = std::env::temp_dir().join(format!("wavetank-memberlist-{}", std::process::id()));
    let sources = std::env::var_os("MEMBERLIST").map(PathBuf::from);
    eprintln!("building memberlist ...");
    let library = Library::build(sources.as_deref(), &folder);
    let clusters = library.and_then(|library| {
        let clusters = cells.par_iter().map(|(name, cell)| {
            let mut found = library.run(cell, options.seed, options.seconds)?;
            let measured = found.len();
            let simulated = Simulated::new(cell);
            found.extend(
                (1..=(SIMULATED_PER_REAL * measured).max(100) as u64)
                    .map(|seed| simulated.run(seed)),
            );
            eprintln!("{name}: {measured} real clusters, {} simulated", found.len() - measured);
            Ok(Clusters { found, measured })
        });
        clusters.collect::<Result<Vec<_>, String>>()
    });
    let _ = std::fs::remove_dir_all(&folder);
    let clusters = clusters?;
    let judgement = permutation_test::judge(&clusters);
    println!("| experiment | metric | real | simulated | z |\n|---|---|---:|---:|---:|");
    for (((name, _), clusters), differences) in
        cells.iter().zip(&clusters).zip(&judgement.differences)
    {
        let (real, simulated) = clusters.found.split_at(clusters.measured);
        for (measure, z) in differences {
            let flag = if z.abs() > judgement.critical_value { " **FAIL**" } else { "" };
            let [real, simulated] = [real, simulated].map(|found| mean(found, measure));
            println!(
                "| {name} | {} | {real} | {simulated} | {z:+.1}{flag} |",
                measure.replace('_', " ")
            );
        }
    }
    print!("\n{judgement}");
    Ok(judgement.holds())
}

/// Formats a mean and its standard error.
fn mean(found: &[Measurements], measure: &str) -> String {
    let values: Vec<f64> = found.iter().filter_map(|f| f.get(measure).copied()).collect();
    let (mean, deviation) = permutation_test::moments(values.iter().copied());
    let error = deviation / (values.len() as f64).sqrt();
    let digits = if mean.abs() >= 100.0 {
        0
    } else if mean.abs() >= 1.0 {
        1
    } else {
        3
    };
    format!("{mean:.digits$} ± {error:.digits$}")
}
