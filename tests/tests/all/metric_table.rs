//! Generates the table in `docs/metric-list.md` from the declarations.

use std::{env, fmt::Write, fs, path::Path};

use wavetank_sim_core::metrics::{METRICS, MetricRole};

const HEAD: &str = "| Metric | Kind | Role | Better | Description |\n|---|---|---|---|---|\n";

#[test]
fn the_documentation_lists_all_metrics() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/metric-list.md");
    let old = fs::read_to_string(&path).unwrap();
    let mut new = old.split(HEAD).next().unwrap().to_owned() + HEAD;
    let mut metrics = METRICS.clone();
    metrics.sort_by_key(|metric| metric.name.split('.').next());
    for metric in metrics {
        let role = match metric.role {
            MetricRole::Problem(_) => "Problem",
            MetricRole::Symptom(_) => "Symptom",
            MetricRole::Outcome => "Outcome",
            MetricRole::Diagnostic => "Diagnostic",
        };
        let (name, kind, better, help) = (metric.name, metric.kind, metric.better, metric.help);
        writeln!(new, "| `{name}` | {kind:?} | {role} | {better:?} | {help} |").unwrap();
    }
    if env::var_os("BLESS").is_some() {
        fs::write(path, new).unwrap();
    } else {
        assert!(old == new, "docs/metric-list.md is out of date; run `make bless`");
    }
}
