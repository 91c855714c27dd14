//! `make interop`: checks Wavetank against real `serf` and `consul` binaries on loopback.
//!
//! Usage: `tools interop DIRECTORY [CASE...]`, where the directory has `wavetank` and `examples/agent`.

use std::{path::Path, process::ExitCode, thread, time::Duration};

use wavetank_tests::{
    interop::{CASES, Lab},
    real_programs::{Program, guard::Guard},
};

/// The time after which all external processes are killed.
const TIME_LIMIT: Duration = Duration::from_secs(420);

pub fn main() -> ExitCode {
    match run() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(99),
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}

/// Returns whether all selected cases pass.
fn run() -> Result<bool, String> {
    let args: Vec<String> = crate::args().collect();
    let (binaries, wanted) =
        args.split_first().ok_or("usage: tools interop DIRECTORY [CASE...]")?;
    let binaries =
        std::fs::canonicalize(binaries).map_err(|error| format!("{binaries}: {error}"))?;
    if let Some(unknown) = wanted.iter().find(|name| CASES.iter().all(|case| case.0 != *name)) {
        return Err(format!(
            "unknown case `{unknown}`; use {}",
            CASES.map(|case| case.0).join(", ")
        ));
    }
    let cases =
        CASES.iter().filter(|case| wanted.is_empty() || wanted.iter().any(|name| name == case.0));
    let guard = Guard::start(TIME_LIMIT).map_err(|error| error.to_string())?;
    for (program, source) in [("serf", "Debian"), ("consul", "conda-forge")] {
        if cases.clone().any(|case| (case.0 == "consul") == (program == "consul")) {
            let found = Program::find(&guard, Path::new(program), "version");
            let missing =
                format!("`{program}` is not on the PATH; install it, for example from {source}");
            println!("{}", found.ok_or(missing)?.version);
        }
    }
    Ok(thread::scope(|scope| {
        let threads: Vec<_> = cases
            .map(|&(case, check)| {
                let lab = Lab { case, guard: &guard, binaries: &binaries };
                scope.spawn(move || check(&lab).map_err(|text| println!("FAIL  {case:<15} {text}")))
            })
            .collect();
        threads
            .into_iter()
            .map(thread::ScopedJoinHandle::join)
            .filter(|r| !matches!(r, Ok(Ok(()))))
            .count()
            == 0
    }))
}
