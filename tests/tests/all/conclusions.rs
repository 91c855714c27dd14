//! The conclusion of a comparison never contradicts its table. The checks read the printed
//! text, and compute the changes from the printed values.

use proptest::{collection::vec, prelude::*};
use wavetank::{
    RenderOptions,
    compare::{CompareOptions, Comparison},
    reports::{
        Report, ScenarioInfo,
        report::{Run, RunMetric},
        scorecard,
        terminal::Tone,
    },
};

/// The metrics of the generated runs, with their label in tables and their name in sentences.
const METRICS: [[&str; 3]; 3] = [
    ["detection.all", "Failure detection", "failure detection"],
    ["convergence", "Convergence time", "convergence time"],
    ["dissemination.t99", "Dissemination (99%)", "dissemination to 99%"],
];
/// The row that a comparison adds if the tail shows a change that the median does not confirm.
const TAIL: [&str; 3] = ["detection.all", "Failure detection, p99", "p99 failure detection"];
const OPTIONS: RenderOptions = RenderOptions {
    color: false,
    width: 400,
    full: false,
    folder: None,
    scenario: None,
    file: None,
    lines: Vec::new(),
};

/// Generates a report with one sample per metric and seed. A metric's typical time is 1s to 60s, or
/// never.
fn report(seeds: usize) -> impl Strategy<Value = Report> {
    let typical = prop_oneof![4 => 1.0..1.4, 4 => 1.0..60.0, 1 => Just(f64::INFINITY)];
    (vec(typical, METRICS.len()), vec(0.9..1.5, METRICS.len() * seeds)).prop_map(
        |(typical, noise)| {
            let runs = noise.chunks(METRICS.len()).zip(1..).map(|(noise, seed)| {
                let metrics =
                    METRICS.iter().zip(&typical).zip(noise).map(|((metric, typical), noise)| {
                        let time: f64 = 1e9 * typical * noise;
                        (
                            metric[0].to_owned(),
                            RunMetric::Samples(vec![time.is_finite().then_some(time as u64)]),
                        )
                    });
                Run {
                    seed,
                    digest: format!("{noise:?}"),
                    metrics: metrics.collect(),
                    ..Run::default()
                }
            });
            Report::from_runs(ScenarioInfo::default(), runs.collect(), &[])
        },
    )
}

/// Returns the values of a table row, as printed and in seconds, or `None` if there is no such row.
fn row<'a>(text: &'a str, label: &str) -> Option<Vec<(&'a str, f64)>> {
    let line = text.lines().find_map(|line| line.trim().strip_prefix(label)?.strip_prefix("  "))?;
    let seconds = |cell: &str| match (cell.strip_suffix("ms"), cell.strip_suffix('s')) {
        (Some(ms), _) => ms.parse::<f64>().expect("a time") / 1000.0,
        (_, Some(s)) => s.parse().expect("a time"),
        _ => f64::INFINITY,
    };
    let cells = line.split_whitespace().take(2);
    Some(cells.map(|cell| (cell, seconds(cell))).collect())
}

/// Returns how many times larger `b` is than `a`.
fn factor(a: f64, b: f64) -> f64 {
    if a == b { 1.0 } else { b / a }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_comparison_names_a_regression_if_its_table_has_a_large_one(
        (a, b) in (1..14_usize).prop_flat_map(|seeds| (report(seeds), report(seeds))),
    ) {
        let comparison = Comparison::new(&a, &b, CompareOptions::default());
        let text = comparison.text(&OPTIONS);
        let last = text.lines().last().expect("a conclusion");
        let says = |words: [&str; 2], noun| words.iter().any(|word| last.contains(&format!("{word} {noun}")));
        for [_, label, noun] in METRICS.into_iter().chain([TAIL]) {
            let Some(cells) = row(&text, label) else { continue };
            let factor = factor(cells[0].1, cells[1].1);
            prop_assert!(!says(["slower", "longer"], noun) || factor >= 1.0, "{text}");
            prop_assert!(!says(["faster", "shorter"], noun) || factor <= 1.0, "{text}");
            // The printed values are rounded, so factors within 2% are ties.
            if factor > 1.02 * scorecard::LARGE {
                prop_assert!(says(["slower", "longer"], "") && comparison.tone != Tone::Good, "{text}");
            }
        }
    }
}
