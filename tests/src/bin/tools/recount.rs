//! `make recount`: recomputes metrics of random scenarios from their traces.

use std::process::ExitCode;

use wavetank_tests::recount::campaign::{self, Campaign};

pub fn main() -> ExitCode {
    let mut campaign = Campaign { scenarios: 2000, seed: 1 };
    let mut only = None;
    let mut args = crate::args();
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next().and_then(|n| n.parse::<u64>().ok())) {
            ("--scenarios", Some(n)) => campaign.scenarios = n,
            ("--seed", Some(n)) => campaign.seed = n,
            ("--only", Some(n)) => only = Some(campaign.scenario(n)),
            ("--application", Some(n)) => only = Some(campaign.application(n)),
            ("--consul", Some(n)) => only = Some(campaign.consul(n)),
            _ => {
                eprintln!(
                    "usage: tools recount [--scenarios N] [--seed S] [--only N | --application N | --consul N]"
                );
                return ExitCode::from(2);
            }
        }
    }
    if let Some(scenario) = only {
        println!("{}", scenario.text());
        println!("{}", campaign::compare(&scenario));
        return ExitCode::SUCCESS;
    }
    let verdict = campaign.run();
    println!("{verdict}");
    // A metric counts as covered if it is nonzero in at least 1 of 40 scenarios.
    let rare = verdict.rarer_than(campaign.scenarios / 40);
    if !rare.is_empty() {
        println!("rarely nonzero: {}", rare.join(", "));
    }
    if !verdict.is_good() || !rare.is_empty() {
        return ExitCode::from(99);
    }
    ExitCode::SUCCESS
}
