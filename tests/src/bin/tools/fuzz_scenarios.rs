//! `make fuzz`: checks that the parser handles malformed scenario files quickly and without
//! panicking.

use std::{
    process::ExitCode,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use rayon::prelude::*;
use wavetank_tests::fuzz;

/// Inputs that take longer than this are reported as failures.
const PATIENCE: Duration = Duration::from_secs(2);

pub fn main() -> ExitCode {
    let (mut inputs, mut seed, mut only) = (1_000_000, 1, None);
    let mut args = crate::args();
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next().and_then(|n| n.parse::<u64>().ok())) {
            ("--inputs", Some(n)) => inputs = n,
            ("--seed", Some(n)) => seed = n,
            ("--only", Some(n)) => only = Some(n),
            _ => {
                eprintln!("usage: tools fuzz-scenarios [--inputs N] [--seed S] [--only NUMBER]");
                return ExitCode::from(2);
            }
        }
    }
    if let Some(number) = only {
        let text = fuzz::input(seed, number);
        println!("{text}\n{}", fuzz::check_input(&text));
        return ExitCode::SUCCESS;
    }
    let (accepted, findings) = (AtomicU64::new(0), AtomicU64::new(0));
    (0..inputs).into_par_iter().for_each(|number| {
        let text = fuzz::input(seed, number);
        let began = Instant::now();
        let answer = std::panic::catch_unwind(|| fuzz::check_input(&text));
        match answer {
            Ok(yes) if began.elapsed() <= PATIENCE => {
                accepted.fetch_add(u64::from(yes), Ordering::Relaxed);
            }
            answer => {
                let what = if answer.is_err() { "panicked" } else { "took too long" };
                eprintln!("input {number} {what}; reproduce with --seed {seed} --only {number}");
                findings.fetch_add(1, Ordering::Relaxed);
            }
        }
    });
    let findings = findings.into_inner();
    println!(
        "{inputs} inputs with seed {seed}: {} valid scenarios, {findings} failures",
        accepted.into_inner()
    );
    if findings > 0 {
        return ExitCode::from(99);
    }
    ExitCode::SUCCESS
}
