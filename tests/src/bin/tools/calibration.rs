//! `make calibration`: checks confidence claims against the true values from a large sample.

use wavetank_tests::calibration::{Population, Row};

pub fn main() -> Result<(), wavetank::Error> {
    let Ok(trials) = crate::args().next().map_or(Ok(500), |n| n.parse::<u64>()) else {
        eprintln!("usage: tools calibration [TRIALS]");
        std::process::exit(2);
    };
    let mut populations = Population::synthetic(5000);
    populations.push(Population::simulated(500)?);
    println!("{}", Row::HEAD);
    let mut failed = 0;
    for population in &populations {
        for row in [3, 10, 50].into_iter().flat_map(|seeds| population.check(seeds, trials)) {
            println!("{row}");
            failed += usize::from(!row.passed());
        }
    }
    if failed > 0 {
        println!("FAIL: {failed} claims are not calibrated");
        std::process::exit(99);
    }
    println!("PASS: all claims are calibrated");
    Ok(())
}
