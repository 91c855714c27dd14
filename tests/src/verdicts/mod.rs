//! Checks properties of verdicts in random scenarios of every product.
//!
//! The recount shows that a metric follows its definition. This campaign shows that the definitions
//! lead to the right verdict: it builds scenarios whose true result is known, and compares that with
//! the problems and thresholds of the run. A case depends only on the campaign's seed and its number.

pub mod case;
pub mod cluster;
pub mod faults;
pub mod properties;

use std::{collections::BTreeMap, fmt};

use rayon::prelude::*;
use wavetank_protocol::rng::RngKeys;

use self::{
    case::Case,
    cluster::{Dice, Product},
    properties::{Property, check, shrink},
};

/// The number of consecutive cases that cover every property of every product.
pub const ROUND: u64 = (Product::ALL.len() * Property::ALL.len()) as u64;

/// The maximum number of failures whose scenario is printed.
const MAX_SCENARIOS: usize = 5;
/// The maximum number of cases listed for each kind of failure.
const MAX_NUMBERS: usize = 8;

/// Returns the scenario of a case as YAML.
pub fn scenario(seed: u64, number: u64) -> String {
    case(seed, number).yaml()
}

/// The results of a campaign.
#[derive(Debug)]
pub struct Campaign {
    seed: u64,
    cases: usize,
    failed: usize,
    exercised: BTreeMap<(Product, Property), u64>,
    /// The numbers of the cases with each kind of failure.
    failures: BTreeMap<(Property, String), Vec<u64>>,
}

impl Campaign {
    /// Runs the cases with these numbers in parallel.
    pub fn run(seed: u64, numbers: impl IntoParallelIterator<Item = u64>) -> Self {
        let run = |number| {
            let case = case(seed, number);
            (number, case.cluster.product, case.property, check(&case))
        };
        let results: Vec<_> = numbers.into_par_iter().map(run).collect();
        let (exercised, failures) = Default::default();
        let mut campaign = Self { seed, cases: results.len(), failed: 0, exercised, failures };
        for (number, product, property, checked) in results {
            *campaign.exercised.entry((product, property)).or_default() +=
                u64::from(checked.is_exercised);
            campaign.failed += usize::from(!checked.violations.is_empty());
            for violation in checked.violations {
                campaign.failures.entry((property, violation)).or_default().push(number);
            }
        }
        campaign
    }

    /// Returns whether no case failed.
    pub fn has_no_failure(&self) -> bool {
        self.failures.is_empty()
    }

    /// Returns whether every property of every product was exercised.
    pub fn is_complete(&self) -> bool {
        self.exercised.values().filter(|cases| **cases > 0).count() as u64 == ROUND
    }
}

/// Generates the case with this number.
fn case(seed: u64, number: u64) -> Case {
    let index = (number % ROUND) as usize;
    let property = Property::ALL[index / Product::ALL.len()];
    let product = Product::ALL[index % Product::ALL.len()];
    Case::new(property, product, &mut Dice(RngKeys::new(seed).stream(number)))
}

impl fmt::Display for Campaign {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, cases, failed, exercised, failures } = self;
        for ((property, violation), numbers) in failures.iter().take(MAX_SCENARIOS) {
            let number = numbers[0];
            writeln!(f, "# Property: {property}\n# Violation: {violation}")?;
            writeln!(f, "# Reproduce: make verdicts SEED={seed} CASE={number}")?;
            writeln!(f, "{}", shrink(case(*seed, number), violation).yaml())?;
        }
        write!(f, "{:36}", "Cases that exercised each property")?;
        let names = Product::ALL.map(|product| format!("{product:?}"));
        writeln!(f, "  {}", names.join("  "))?;
        for property in Property::ALL {
            write!(f, "{property:36}")?;
            for (product, name) in Product::ALL.into_iter().zip(&names) {
                let cases = exercised.get(&(product, property)).unwrap_or(&0);
                write!(f, "  {cases:0$}", name.len())?;
            }
            writeln!(f)?;
        }
        writeln!(f)?;
        for ((property, violation), numbers) in failures {
            let first = &numbers[..numbers.len().min(MAX_NUMBERS)];
            writeln!(f, "{:5}  {property}: {violation}, in cases {first:?}", numbers.len())?;
        }
        write!(f, "{failed} of {cases} cases failed")
    }
}
