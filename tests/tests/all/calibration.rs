//! A small version of `make calibration`.

use wavetank_tests::calibration::Population;

#[test]
fn claims_about_well_behaved_and_bimodal_runs_are_calibrated() {
    for population in &Population::synthetic(1000)[..2] {
        for row in population.check(10, 60) {
            assert!(row.passed(), "{row}");
        }
    }
}
