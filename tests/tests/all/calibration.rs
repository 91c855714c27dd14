//! A small version of `make calibration`.

use wavetank_tests::calibration::Population;

#[test]
fn claims_about_bimodal_runs_are_calibrated() {
    for row in Population::synthetic(1000)[1].check(10, 40) {
        assert!(row.passed(), "{row}");
    }
}
