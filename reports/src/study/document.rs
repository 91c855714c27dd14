//! A sweep as a document: its summary and all points.

use super::summary::StudySummary;
use crate::{
    document::{Block, Cell, Document, Table, Visibility},
    scorecard,
    terminal::Tone,
};

/// Maximum number of rows in the table of points.
const MAX_ROWS: usize = 1000;

pub(super) fn build(summary: &StudySummary<'_>) -> Document {
    let study = summary.study;
    let (tone, verdict) = summary.conclusion();
    let version = study.points.first().map_or("", |point| &point.report.version);
    let mut document = Document {
        title: study.title.clone(),
        tone,
        verdict,
        facts: summary.facts().0,
        sections: Vec::new(),
        origin: vec![("wavetank", version.to_owned())],
        file: "summary.csv",
    };
    let mut scorecard =
        scorecard::blocks(summary.table(&summary.shown_points(), None), &study.statistics);
    scorecard.push(Block::Notes(summary.notes(0)));
    document.add(Visibility::NotInText, scorecard::TITLE, scorecard);
    let keys = summary.keys.iter().zip(&study.keys).filter(|(short, full)| short != full);
    let mut notes: Vec<String> = keys.map(|(short, full)| format!("{short} is {full}")).collect();
    if summary.has_marks() {
        notes.push("* marks the best value among the points that pass, if any do. All points use the same seeds.".to_owned());
    }
    let points = points(summary).at_most(MAX_ROWS);
    document.add(Visibility::Folded, "Points", vec![Block::Notes(notes), Block::Table(points)]);
    document
}

/// Builds the table of all points, with confidence intervals.
fn points(summary: &StudySummary<'_>) -> Table {
    let study = summary.study;
    let judged = study.points.iter().any(|p| p.passed.is_some());
    let mut head = summary.keys.clone();
    head.extend(study.statistics.iter().map(|s| format!(">{}\n{}", s.metric.name, s.aggregate)));
    head.extend(judged.then(|| ">thresholds".to_owned()));
    let rows = study.points.iter().enumerate().map(|(i, point)| {
        let mut row: Vec<Cell> = point.values.iter().map(|v| v.as_str().into()).collect();
        row.extend((0..study.statistics.len()).map(|f| {
            let (found, statistic) = (&summary.results[i][f], &study.statistics[f]);
            let cell = match found.value {
                Some(value) => Cell::estimate(value, found.interval, statistic.unit()),
                None => scorecard::format(statistic, None).into(),
            };
            match found.passed {
                _ if summary.marked_as_best(f).contains(&i) => {
                    Cell { text: format!("* {}", cell.text), tone: Tone::Good, ..cell }
                }
                Some(false) => Cell { tone: Tone::Bad, ..cell },
                _ => cell,
            }
        }));
        row.extend(judged.then(|| Cell::passed(point.passed)));
        row
    });
    Table { rows: rows.collect(), head, more: 0 }
}
