//! `make real-serf`: compares real Serf agents on loopback with their simulation.

use std::{process::ExitCode, thread, time::Duration};

use wavetank_tests::{
    fidelity::table,
    real_programs::guard::Guard,
    real_serf::{compare, program, record::Record, simulated, steps},
};

/// Time limit for this process. If it hangs, the guard stops the agents 10 seconds later.
const LIMIT: Duration = Duration::from_secs(285);

const USAGE: &str = "usage: tools real-serf [--runs N] [--record FILE] [--measured FILE]

  --runs N         number of simulated runs (default: 400)
  --record FILE    write the measurements as JSON
  --measured FILE  use recorded measurements instead of starting agents";

struct Options {
    runs: u64,
    record: Option<String>,
    measured: Option<String>,
}

fn options() -> Option<Options> {
    let mut options = Options { runs: 400, record: None, measured: None };
    let mut args = crate::args();
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next()) {
            ("--runs", Some(n)) => options.runs = n.parse().ok().filter(|n| *n > 1)?,
            ("--record", Some(path)) => options.record = Some(path),
            ("--measured", Some(path)) => options.measured = Some(path),
            _ => return None,
        }
    }
    Some(options)
}

pub fn main() -> ExitCode {
    let Some(options) = options() else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    thread::spawn(|| {
        thread::sleep(LIMIT);
        eprintln!("real-serf: timed out after {}s", LIMIT.as_secs());
        std::process::exit(1);
    });
    match run(&options) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(99),
        Err(e) => {
            eprintln!("real-serf: could not run: {e}");
            ExitCode::from(1)
        }
    }
}

fn run(options: &Options) -> Result<bool, String> {
    let measured = match &options.measured {
        Some(path) => {
            let text = std::fs::read_to_string(path).map_err(|e| format!("{path}: {e}"))?;
            serde_json::from_str(&text).map_err(|e| format!("{path}: {e}"))?
        }
        None => measure()?,
    };
    if let Some(path) = &options.record {
        std::fs::write(path, measured.json()).map_err(|e| format!("{path}: {e}"))?;
    }
    eprintln!("simulating the same steps with {} seeds ...", options.runs);
    let simulated = simulated::runs(measured.delay_us, measured.handler_us, options.runs)?;
    let rows = compare::rows(&measured, &simulated);
    let judgement = table::judge(&compare::medians(&rows));
    println!(
        "Measured: {}.\nSimulated: {} seeds; measured one-way latency {}us, handler time {}us.\n\
         \"inside\" counts measurements between p1 and p99. z is the distance between the measured median and \
         the mean simulated median, in standard deviations.\n\n{}\n{judgement}",
        measured.about,
        options.runs,
        measured.delay_us,
        measured.handler_us,
        compare::markdown(&rows, &judgement)
    );
    Ok(judgement.holds())
}

/// Measures all steps with real agents, and stops the agents before returning.
fn measure() -> Result<Record, String> {
    let guard = Guard::start(LIMIT + Duration::from_secs(10))
        .map_err(|e| format!("cannot start the cleanup process: {e}"))?;
    let program = program::find(&guard)?;
    eprintln!("found serf {}", program.version);
    steps::measure(&guard, &program)
}
