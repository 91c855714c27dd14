//! A sweep as a document: the scorecard, the best points, the thresholds and all points.

use super::{screen, sentence, summary::StudySummary};
use crate::{
    document::{Block, Cell, Document, Table, Visibility},
    scorecard,
    terminal::Tone,
    units::plural,
};

/// Maximum number of rows in the table of points.
const MAX_ROWS: usize = 1000;

pub(super) fn build(summary: &StudySummary<'_>) -> Document {
    let study = summary.study;
    let (tone, verdict) = sentence::write(summary);
    let version = study.points.first().map_or("", |point| &point.report.version);
    let mut document = Document {
        title: study.title.clone(),
        tone,
        verdict,
        facts: vec![plural(study.points.len(), "point"), summary.seeds()],
        sections: Vec::new(),
        origin: vec![("wavetank", version.to_owned())],
        file: "summary.csv",
    };
    let scorecard = scorecard::blocks(screen::table(summary).0, &study.statistics);
    document.add(Visibility::NotInText, scorecard::TITLE, scorecard);
    let statistics = study.statistics.iter().enumerate();
    let best = statistics
        .map(|(i, statistic)| format!("{statistic}: {}", summary.best_words(i)))
        .collect();
    let basis = Block::Text(format!("Best values {}.", summary.basis()));
    document.add(Visibility::Everywhere, "Best", vec![basis, Block::Notes(best)]);
    let tallies = summary.threshold_tallies();
    let rows = tallies.iter().map(|t| {
        let mark = match t.holds {
            0 => Cell::passed(Some(false)),
            n if n == t.points => Cell::passed(Some(true)),
            _ => "~".into(),
        };
        let holds = format!("{} of {}", t.holds, plural(t.points, "point"));
        vec![mark, t.metric.into(), t.expression.into(), holds.into()]
    });
    let thresholds = Table::new(&["", "threshold", "condition", ">passes at"], rows);
    document.add(Visibility::Everywhere, "Thresholds", vec![Block::Table(thresholds)]);
    let keys = summary.keys.iter().zip(&study.keys).filter(|(short, full)| short != full);
    let mut notes: Vec<String> = keys.map(|(short, full)| format!("{short} is {full}")).collect();
    if summary.has_marks() {
        notes.push("* marks the best value. All points use the same seeds.".to_owned());
    }
    let all: Vec<usize> = (0..study.points.len()).collect();
    let full = true;
    let points = points(summary, &all, full).at_most(MAX_ROWS);
    document.add(Visibility::Folded, "Points", vec![Block::Notes(notes), Block::Table(points)]);
    document
}

/// Builds a table of points. With `full`, it shows raw metric names and confidence intervals.
pub(super) fn points(summary: &StudySummary<'_>, points: &[usize], full: bool) -> Table {
    let study = summary.study;
    let judged = study.points.iter().any(|p| p.passed.is_some());
    let mut head = summary.keys.clone();
    head.extend((0..study.statistics.len()).map(|f| {
        let statistic = &study.statistics[f];
        if full {
            format!(">{}\n{}", statistic.metric.name, statistic.aggregate)
        } else {
            format!(">{}", scorecard::label(statistic))
        }
    }));
    head.extend(judged.then(|| if full { ">thresholds" } else { ">Thresholds" }.to_owned()));
    let rows = points.iter().map(|&i| {
        let point = &study.points[i];
        let mut row: Vec<Cell> = point.values.iter().map(|v| v.as_str().into()).collect();
        row.extend((0..study.statistics.len()).map(|f| {
            let found = &summary.results[i][f];
            let statistic = &study.statistics[f];
            let cell = match found.value {
                Some(value) if full => Cell::estimate(value, found.interval, statistic.unit()),
                value => Cell { value, ..scorecard::format(statistic, value).into() },
            };
            let cell = Cell { value: cell.value.map(|value| value.min(f64::MAX)), ..cell };
            match found.passed {
                _ if summary.marked_as_best(f).contains(&i) => {
                    Cell { text: format!("* {}", cell.text), tone: Tone::Good, ..cell }
                }
                Some(false) => Cell { tone: Tone::Bad, ..cell },
                _ => cell,
            }
        }));
        if judged {
            row.push(Cell { text: summary.verdict(i), ..Cell::passed(point.passed) });
        }
        row
    });
    Table { rows: rows.collect(), head, more: 0 }
}
