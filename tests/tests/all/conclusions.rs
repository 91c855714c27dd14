//! The conclusion of a comparison or sweep never contradicts its table. The checks read the printed
//! text, and compute the changes from the printed values.

use proptest::{collection::vec, prelude::*};
use wavetank::{
    RenderOptions,
    compare::{CompareOptions, Comparison},
    reports::{
        Report, ScenarioInfo,
        report::{Run, RunMetric},
        scorecard,
        study::{Study, StudyPoint},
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

/// Returns the first `count` values of a table row, as printed and in seconds.
fn row<'a>(text: &'a str, label: &str, count: usize) -> Vec<(&'a str, f64)> {
    let line = text.lines().find_map(|line| line.trim().strip_prefix(label)).expect("the row");
    let seconds = |cell: &str| match (cell.strip_suffix("ms"), cell.strip_suffix('s')) {
        (Some(ms), _) => ms.parse::<f64>().expect("a time") / 1000.0,
        (_, Some(s)) => s.parse().expect("a time"),
        _ => f64::INFINITY,
    };
    let cells = line.split_whitespace().filter(|cell| *cell != "*").take(count);
    cells.map(|cell| (cell, seconds(cell))).collect()
}

/// Returns how many times larger `b` is than `a`.
fn factor(a: f64, b: f64) -> f64 {
    if a == b { 1.0 } else { b / a }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_comparison_leads_with_its_largest_regression(
        (a, b) in (1..14_usize).prop_flat_map(|seeds| (report(seeds), report(seeds))),
    ) {
        let text = Comparison::new(&a, &b, CompareOptions::default()).text(&OPTIONS);
        let last = text.lines().last().expect("a conclusion");
        let (_, findings) = last.split_once(": ").expect("findings");
        let rows: Vec<_> = METRICS.iter().chain(text.contains(TAIL[1]).then_some(&TAIL)).map(|&[_, label, noun]| {
            let cells = row(&text, label, 2);
            (factor(cells[0].1, cells[1].1), noun, format!("({} → {})", cells[0].0, cells[1].0))
        }).collect();
        let largest = rows.iter().map(|row| row.0).fold(0.0, f64::max);
        // The printed values are rounded, so factors within 2% are ties.
        if largest > 1.02 * scorecard::LARGE {
            let first = findings.split(';').next().unwrap_or_default();
            let leads = |row: &(f64, &str, String)| first.contains(&format!("{} {}", row.1, row.2));
            prop_assert!(rows.iter().any(|row| 1.02 * row.0 >= largest && leads(row)), "{text}");
            prop_assert!(!last.starts_with('✓'), "{text}");
        }
        for (factor, noun, values) in &rows {
            let says = |words: [&str; 2]| words.iter().any(|word| last.contains(&format!("{word} {noun}")));
            prop_assert!(!says(["slower", "longer"]) || *factor >= 1.0 && last.contains(values), "{text}");
            prop_assert!(!says(["faster", "shorter"]) || *factor <= 1.0 && last.contains(values), "{text}");
            let is_large = factor.max(1.0 / factor) > 1.02 * scorecard::LARGE;
            prop_assert!(!(is_large && findings.starts_with("no ")), "{text}");
        }
        prop_assert!(!(last.starts_with('✓') && text.contains("worse")), "{text}");
    }

    #[test]
    fn a_sweep_names_the_widest_spread_in_its_table(
        reports in (1..10_usize).prop_flat_map(|seeds| vec(report(seeds), 2..7)),
    ) {
        let statistics = scorecard::statistics(&reports.iter().collect::<Vec<_>>());
        let point = |(report, i): (&Report, u32)| {
            StudyPoint { values: vec![i.to_string()], report: report.clone(), passed: Some(true) }
        };
        let points = reports.iter().zip(0..).map(point).collect();
        let study = Study { title: "random".to_owned(), keys: vec!["k".to_owned()], statistics, points };
        let text = study.text(&OPTIONS);
        let last = text.lines().last().expect("a conclusion");
        let rows = METRICS.map(|[_, label, noun]| (noun, row(&text, label, reports.len())));
        let ends = |cells: &[(&str, f64)]| {
            let values = || cells.iter().map(|cell| cell.1);
            [values().fold(f64::INFINITY, f64::min), values().fold(0.0, f64::max)]
        };
        let spread = |cells: &[(&str, f64)]| factor(ends(cells)[0], ends(cells)[1]);
        let widest = rows.iter().map(|(_, cells)| spread(cells)).fold(0.0, f64::max);
        let is_named = |(noun, cells): &(&str, Vec<(&str, f64)>)| {
            let has = |word: &str, value| cells.iter().enumerate().any(|(i, cell)| {
                cell.1 == value && last.contains(&format!("{word} {} with k {i}", cell.0))
            });
            let [best, worst] = ends(cells);
            1.02 * spread(cells) >= widest && has(&format!("{noun} varies most:"), worst) && has("against", best)
        };
        prop_assert!(widest < 1.02 || rows.iter().any(is_named), "{text}");
        prop_assert!(widest < 1.02 * scorecard::LARGE || !last.starts_with('✓'), "{text}");
    }
}
