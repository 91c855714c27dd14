//! Renders explanations for the terminal.

use indexmap::IndexMap;
use wavetank_sim_core::outcome::Unit;

use super::{Breakdown, Explanation, Problem, Remedies};
use crate::{
    answers::document::abbreviated_names,
    compare::Verdict,
    document::{Cell, Table},
    terminal::{TextPage, Tone, style},
    units::{brief, plural, time},
};

/// The number of rows in a list, which its kinds share. Every kind gets at least one.
const LISTED: usize = 20;

/// Formats the time of an event in a chain, such as `12.500s`.
pub(super) fn timestamp(ns: u64) -> String {
    format!("{}.{:03}s", ns / 1_000_000_000, ns / 1_000_000 % 1000)
}

impl Problem {
    /// Returns when the problem happened, such as `at 12s for 3.5s`.
    pub fn period(&self) -> String {
        match self.until_ns.map(|until| until.saturating_sub(self.from_ns)) {
            _ if self.is_only_counted => "during the run".to_owned(),
            Some(0) => format!("at {}", time(self.from_ns)),
            Some(length) => format!("at {} for {}", time(self.from_ns), time(length)),
            None => format!("from {} until the end", time(self.from_ns)),
        }
    }

    /// Describes the problem, such as `false positive (node-3) at 12s for 3.5s`.
    pub fn describe(&self) -> String {
        match self.subject.as_str() {
            "" => format!("{} {}", self.kind, self.period()),
            subject => format!("{} ({subject}) {}", self.kind, self.period()),
        }
    }
}

/// Renders the worst problems of each kind as a numbered table, and then the symptoms as another.
pub fn list(problems: &[Problem], width: usize, color: bool) -> String {
    let mut page = TextPage::new(width, color);
    let mut omitted = problems.len();
    for (title, is_symptom) in [("Problems", false), ("Symptoms", true)] {
        let mut kinds: IndexMap<&str, Vec<(usize, &Problem)>> = IndexMap::new();
        for (number, problem) in (1..).zip(problems).filter(|(_, p)| p.is_symptom == is_symptom) {
            kinds.entry(problem.kind).or_default().push((number, problem));
        }
        let is_first = page.out.is_empty();
        let each = if is_first { (LISTED / kinds.len().max(1)).max(1) } else { 1 };
        let mut shown: Vec<_> = kinds.values().flat_map(|all| all.iter().take(each)).collect();
        shown.sort_by_key(|(number, _)| *number);
        omitted -= shown.len();
        let rows = shown.iter().map(|(number, problem)| {
            let Problem { seed, kind, subject, .. } = problem;
            let cells = [number.to_string(), seed.to_string(), (*kind).to_owned(), subject.clone()];
            cells.into_iter().chain([problem.period()]).map(Cell::from).collect()
        });
        page.section(&Table::new(&[title, "seed", "kind", "about", "time"], rows));
    }
    if omitted > 0 {
        page.paragraph(2, style::FAINT, &format!("{omitted} more: --format json"));
    }
    page.out
}

impl Explanation {
    /// Renders the problem, its cause and the chain of events.
    pub fn text(&self, width: usize, color: bool) -> String {
        let mut page = TextPage::new(width, color);
        let Self { scenario, problem, cause, chain, .. } = self;
        let title = format!("{scenario}, seed {}: {}", problem.seed, problem.describe());
        let check = problem.check.iter().flat_map(|check| {
            let nodes = Some(abbreviated_names(&problem.observers, check.nodes));
            [
                ("Reason", Some(check.reason.to_owned()).filter(|_| check.reason != cause.name)),
                ("Nodes", nodes.filter(|nodes| !nodes.is_empty())),
                ("Deadline", (check.deadline_ns > 0).then(|| time(check.deadline_ns))),
                ("Traced through", check.symptom.as_deref().map(Problem::describe)),
            ]
        });
        let facts = check.filter_map(|(name, text)| Some(format!("{name}: {}.", text?)));
        page.header(&[title, facts.collect::<Vec<_>>().join(" ")]);
        page.line("");
        page.paragraph(0, style::BOLD, &format!("Cause: {}. {}.", cause.name, cause.sentence));
        let digits = chain.last().map_or(0, |step| timestamp(step.time_ns).len());
        let rows = chain.iter().map(|step| {
            let time = format!("{:>digits$}", timestamp(step.time_ns));
            vec![time.into(), step.node.as_str().into(), step.text.as_str().into()]
        });
        page.section(&Table::new(&["Events", "", ""], rows));
        page.out
    }
}

impl Remedies {
    /// Renders each change with its effect and its cost.
    pub fn text(&self, width: usize, color: bool) -> String {
        let mut page = TextPage::new(width, color);
        page.line("");
        let untested: Vec<String> = self.untested.iter().map(|change| change.join(" ")).collect();
        let untested = (!untested.is_empty()).then(|| {
            let changes = untested.join(", ");
            format!("Not tested, because the runs are large (use `--remedy-seeds 8`): {changes}")
        });
        if self.changes.is_empty() {
            let text = untested.as_deref().unwrap_or("No setting addresses this cause.");
            page.paragraph(0, style::NONE, text);
            return page.out;
        }
        let seeds = plural(self.seeds[1].wrapping_sub(self.seeds[0]) + 1, "fresh seed");
        page.paragraph(0, style::BOLD, &format!("What would help ({}, {seeds})", self.label));
        for change in &self.changes {
            let (tone, remark) = match change.verdict {
                Verdict::Better => (Tone::Good, ""),
                Verdict::Worse => (Tone::Bad, ", worse"),
                Verdict::None => (Tone::Plain, ", no clear change"),
                Verdict::Equal => (Tone::Plain, ", no effect"),
            };
            let (mark, settings) = (tone.mark().0, change.settings.join(" "));
            page.paragraph(
                2,
                style::NONE,
                &format!("{mark} {settings}: {}{remark}", change.effect),
            );
            if let (Some(largest), Tone::Good) = (change.costs.first(), tone) {
                page.paragraph(4, style::FAINT, &format!("Worst cost: {largest}"));
            }
        }
        for note in self.not_measured.iter().chain(&untested) {
            page.paragraph(2, style::FAINT, note);
        }
        page.out
    }
}

impl Breakdown {
    /// Renders the causes of each kind of problem.
    pub fn text(&self, width: usize, color: bool) -> String {
        let mut page = TextPage::new(width, color);
        page.header(&[format!("{}: {}", self.scenario, plural(self.runs, "run"))]);
        for kind in &self.kinds {
            let sample = Some(kind.explained).filter(|explained| *explained < kind.problems);
            let sample = sample.map(|n| format!(", from a sample of {n}")).unwrap_or_default();
            page.heading(&format!("Causes of {}{sample}", plural(kind.problems, kind.kind)));
            let rows = kind.causes.iter().map(|share| {
                let Problem { seed, subject, .. } = &share.example;
                let event = share.cause.event.as_ref().map(|event| format!(" ({event})"));
                let cause = format!("{}{}", share.cause.name, event.unwrap_or_default());
                let example = format!("seed {seed} {subject}").trim_end().to_owned();
                [brief(share.fraction, Unit::Share), cause, example].map(Cell::from).into()
            });
            let table = Table::new(&["fraction", "cause", "example"], rows);
            page.out += &table.text(page.width, color);
        }
        page.out
    }
}
