//! `make fidelity`: simulates the measured cases and prints the comparison.

use std::process::ExitCode;

use wavetank_tests::{
    fidelity::{
        agents, cases, counts,
        table::{self, Row},
    },
    real_memberlist::{cell, comparison, rapid},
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
    let mut large = cell::large();
    large.retain(|(name, _)| wanted(name));
    let mut holds = true;
    if !rows.is_empty() {
        let judgement = table::judge(&rows);
        println!("{}\n{judgement}", table::markdown(&rows, &judgement));
        holds &= table::holds(&rows, &judgement);
    }
    // Each size has its own test. The few clusters of the larger sizes could never reach the
    // critical value of a common one.
    for cells in large.chunk_by(|a, b| a.1.nodes == b.1.nodes) {
        let simulate = |(name, cell): &(String, _)| {
            comparison::simulate(name, cell, comparison::recorded(cell))
        };
        let clusters: Vec<_> = cells.iter().map(simulate).collect();
        let (table, size_holds) = comparison::report(cells, &clusters);
        println!("{table}");
        holds &= size_holds;
    }
    let published = rapid::rows(wanted);
    if !published.is_empty() {
        print!("{}{published}", rapid::HEADER);
    } else if rows.is_empty() && large.is_empty() {
        eprintln!("error: no case matches `--only`; docs/accuracy.md lists their names");
        return ExitCode::from(2);
    }
    ExitCode::from(u8::from(!holds))
}
