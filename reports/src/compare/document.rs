//! A comparison as a document.

use super::{Comparison, StatisticComparison, screen::Finding, words};
use crate::{
    answers::next_steps::Step,
    document::{Block, Cell, Document, Table, Visibility},
    plots::Plot,
    scorecard,
    terminal::Tone,
};

impl Comparison {
    /// Renders Markdown for a pull request comment.
    pub fn markdown(&self) -> String {
        build(self).markdown()
    }

    /// Renders a self-contained HTML report with the given plots.
    pub fn html(&self, plots: &[Plot]) -> String {
        // As in the terminal, only a failed regression check is a failure.
        let tone = if self.passed { Tone::Plain } else { Tone::Bad };
        Document { tone, ..build(self) }.html(plots, &self.json())
    }
}

pub(super) fn build(c: &Comparison) -> Document {
    let mut document = Document {
        title: format!("{} vs. {}", words::side(&c.b), words::side(&c.a)),
        tone: c.tone,
        verdict: c.summary.clone(),
        facts: [&c.facts[..], &[words::runs(&c.seeds)]].concat(),
        sections: Vec::new(),
        origin: vec![
            ("wavetank", c.version.clone()),
            ("A", c.a.hash.clone()),
            ("B", c.b.hash.clone()),
        ],
        file: "compare.json",
    };
    document.add(Visibility::NotInText, "", vec![Block::Notes(c.warnings.clone())]);
    let shown: Vec<_> = c.rows().iter().map(|row| row.spec).chain(c.lost.clone()).collect();
    let scorecard = scorecard::blocks(c.table(true), &shown);
    document.add(Visibility::NotInText, scorecard::TITLE, scorecard);
    let conditions = c.conditions.iter().map(|j| {
        vec![Cell::passed(Some(j.passed)), j.condition.as_str().into(), j.why.as_str().into()]
    });
    let conditions = Table::new(&["", "regression check", "reason"], conditions);
    let judged = vec![Block::Table(conditions), Block::Table(c.threshold_table())];
    document.add(Visibility::NotInText, "Thresholds", judged);
    let settings = c.settings.iter().map(|s| {
        let value = |value: &Option<String>| value.as_deref().unwrap_or("(none)").into();
        vec![s.key.as_str().into(), value(&s.a), value(&s.b)]
    });
    let settings = Table::new(&["setting", "A", "B"], settings);
    document.add(Visibility::Everywhere, "Changed settings", vec![Block::Table(settings)]);
    let noted = c.statistics.iter().filter(|row| !words::notes(row).is_empty());
    let notes = noted.map(|row| format!("{}: {}", row.statistic, words::notes(row)));
    let left_out = c.left_out.iter().map(|absent| format!("skipped {absent}"));
    let mut notes: Vec<String> = notes.chain(left_out).collect();
    if !c.statistics.is_empty() {
        notes.push(words::reading_guide(c));
    }
    let mut blocks = vec![Block::Text(c.verdict_counts())];
    let tables = Finding::ALL.map(|finding| statistics(finding, &c.with_finding(finding)));
    blocks.extend(tables.into_iter().filter(|table| !table.rows.is_empty()).map(Block::Table));
    blocks.push(Block::Notes(notes));
    document.add(Visibility::Folded, "Metrics", blocks);
    let again = Step { why: "Reproduce:".to_owned(), command: c.command.clone() };
    document.add(Visibility::Folded, "", Block::step(&again));
    document
}

/// The metrics that share a finding, with their differences.
fn statistics(finding: Finding, rows: &[&StatisticComparison]) -> Table {
    let (title, tone) = finding.title();
    let row = |row: &&StatisticComparison| {
        let difference = words::difference(row);
        let (change, interval) = difference.split_once(" (").unwrap_or((&difference, ""));
        let unit = if row.relative.is_some() && !interval.is_empty() { "%" } else { "" };
        let number =
            |text: String, value: Option<f64>| Cell::number(text, value.unwrap_or(f64::INFINITY));
        vec![
            row.statistic.as_str().into(),
            number(words::value(row, row.a), row.a),
            number(words::value(row, row.b), row.b),
            Cell { tone, ..number(change.to_owned(), row.relative.or(row.difference)) },
            format!("{}{unit}", interval.trim_end_matches(')')).into(),
        ]
    };
    let head = [title, ">A", ">B", ">change", ">95% CI"];
    Table::new(&head, rows.iter().map(row))
}
