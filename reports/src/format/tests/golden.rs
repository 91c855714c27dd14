//! Compares the complete output of every format with the files in `golden/`. `make bless` rewrites
//! them.

use std::{env, fs, path::Path};

use expect_test::expect_file;

use super::{
    super::{Format, RenderOptions, curves_csv, render},
    report,
};

fn check(name: &str, actual: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/format/tests/golden");
    let path = directory.join(format!("{name}.txt"));
    if env::var_os("BLESS").is_some() {
        fs::write(&path, actual).expect("the golden file is writable");
    }
    expect_file![path].assert_eq(actual);
}

#[test]
fn every_format_matches_its_golden_file() {
    let options = RenderOptions {
        file: Some("a,b.yaml".into()),
        lines: vec![30, 31],
        ..RenderOptions::default()
    };
    for (name, format) in Format::ALL {
        check(name, &render(&report(), format, &options));
    }
}

#[test]
fn the_curves_csv_matches_its_golden_file() {
    check("curves", &curves_csv(&report()));
}
