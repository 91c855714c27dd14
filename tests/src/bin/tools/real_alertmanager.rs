//! `make real-alertmanager`: compares real Alertmanagers on loopback with their simulation.

use std::{path::PathBuf, process::ExitCode, time::Duration};

use rayon::prelude::*;
use wavetank_tests::{
    fidelity::table,
    real_alertmanager::{
        case::{CASES, Case, Found},
        measured, simulated,
    },
    real_programs::{Program, guard::Guard},
};

/// Time limit for the real processes.
const LIMIT: Duration = Duration::from_secs(590);
/// Number of simulations of each case.
const SEEDS: u64 = 200;

const USAGE: &str = "usage: tools real-alertmanager [--only SUBSTRING] [--program PATH]";

pub fn main() -> ExitCode {
    match compare() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::from(2)
        }
    }
}

/// Prints the comparison and returns whether every row agrees.
fn compare() -> Result<bool, String> {
    let (mut only, mut path) = (String::new(), None);
    let mut args = crate::args();
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next()) {
            ("--only", Some(part)) => only = part,
            ("--program", Some(program)) => path = Some(PathBuf::from(program)),
            _ => return Err(USAGE.to_owned()),
        }
    }
    let cases: Vec<&Case> = CASES.iter().filter(|case| case.name.contains(&only)).collect();
    if cases.is_empty() {
        let names = CASES.map(|case| case.name).join("\n  ");
        return Err(format!("no case matches `{only}`; available cases:\n  {names}"));
    }
    let (version, measured) = measure(path, &cases)?;
    let mut rows = Vec::new();
    for (case, found) in cases.into_iter().zip(&measured) {
        rows.extend(case.rows(found, &simulated::runs(case, &version, SEEDS)?));
    }
    let judgement = table::judge(&rows);
    println!("{version}. Measured percentages have their 95% CI in parentheses.\n");
    print!("{}\n{judgement}", table::markdown(&rows, &judgement));
    Ok(table::holds(&rows, &judgement))
}

/// Measures the cases, two at a time. Returns the Alertmanager version and each case's results.
fn measure(path: Option<PathBuf>, cases: &[&Case]) -> Result<(String, Vec<Found>), String> {
    let guard =
        Guard::start(LIMIT).map_err(|e| format!("cannot start the cleanup process: {e}"))?;
    let usual = ["alertmanager", "prometheus-alertmanager"].map(PathBuf::from);
    let paths = path.map_or_else(|| usual.to_vec(), |path| vec![path]);
    let program = paths.iter().find_map(|path| Program::find(&guard, path, "--version"));
    let program = program.ok_or(
        "Alertmanager not found; install it (Debian, Ubuntu: `apt-get install \
         prometheus-alertmanager`) or pass `--program PATH`",
    )?;
    let pool = rayon::ThreadPoolBuilder::new().num_threads(2).build();
    let pool = pool.map_err(|e| format!("cannot start threads: {e}"))?;
    let measure = |case: &&Case| {
        let found = measured::measure(&guard, &program, case);
        found.map_err(|e| format!("{}: {e}", case.name))
    };
    let found = pool.install(|| cases.par_iter().map(measure).collect::<Result<_, String>>())?;
    Ok((program.version, found))
}
