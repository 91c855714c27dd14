//! `make fidelity`: simulates the measured cases and prints the comparison.

use std::process::ExitCode;

use wavetank_tests::{
    fidelity::{
        agents, cases, counts,
        table::{self, Row},
    },
    real_serf::compare,
};

pub fn main() -> ExitCode {
    let mut replicate_count = 200;
    let mut only: Option<String> = None;
    let mut args = crate::args();
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next()) {
            ("--replicates", Some(n)) => {
                replicate_count = n.parse().expect("a number of replicates");
            }
            ("--only", Some(name)) => only = Some(name),
            _ => {
                eprintln!("usage: tools fidelity [--replicates N] [--only SUBSTRING]");
                return ExitCode::from(2);
            }
        }
    }
    let wanted = |id: &str| only.as_ref().is_none_or(|o| id.contains(o.as_str()));
    let mut rows = Vec::new();
    for case in cases::timed().into_iter().filter(|c| wanted(c.id)) {
        eprintln!("{} ...", case.id);
        let measured = cases::measured(case.id);
        let replicates = case.replicates(&measured, replicate_count);
        let pooled = case.pooled(&replicates);
        let simulated: Vec<_> = replicates.iter().map(|r| case.statistics(r, &pooled)).collect();
        for (i, (name, value)) in case.statistics(&measured, &pooled).into_iter().enumerate() {
            let draws = simulated.iter().map(|s| s[i].1).collect();
            rows.push(Row::from_draws(case.id, name, value, draws));
        }
    }
    rows.extend(counts::rows(replicate_count, wanted));
    rows.extend(agents::rows(replicate_count, wanted));
    if wanted("serf-steps-n16") {
        eprintln!("serf-steps-n16 ...");
        rows.extend(compare::recorded_medians(replicate_count));
    }
    let judgement = table::judge(&rows);
    print!("{}\n{judgement}", table::markdown(&rows, &judgement));
    if !table::holds(&rows, &judgement) {
        return ExitCode::from(1);
    }
    ExitCode::SUCCESS
}
