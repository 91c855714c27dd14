//! `make verdicts`: checks the verdicts of random scenarios of every product.

use std::process::ExitCode;

use wavetank_tests::verdicts::Campaign;

pub fn main() -> ExitCode {
    let (mut cases, mut seed, mut only) = (5000, 1, None);
    let mut args = crate::args();
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next().and_then(|n| n.parse::<u64>().ok())) {
            ("--cases", Some(n)) => cases = n,
            ("--seed", Some(n)) => seed = n,
            ("--case", Some(n)) => only = Some(n),
            _ => {
                eprintln!("usage: tools verdicts [--seed S] [--cases N | --case N]");
                return ExitCode::from(2);
            }
        }
    }
    let campaign = Campaign::run(seed, only.map_or(0..cases, |number| number..number + 1));
    println!("{campaign}");
    if only.is_none() && !campaign.is_complete() {
        println!("some properties were never exercised for some products");
        return ExitCode::from(99);
    }
    if campaign.has_no_failure() { ExitCode::SUCCESS } else { ExitCode::from(99) }
}
