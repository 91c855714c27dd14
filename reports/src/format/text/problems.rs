//! The problems in the terminal summary: one row each, worst first, with the worst case below it.

use super::{
    answers::{CASE_INDENT, worst},
    screen::NO_LIMIT,
};
use crate::{
    answers::{Answer, problems::MAX_CASES},
    report::{ProblemKind, Report},
    terminal::{
        TextPage,
        lines::{clip, columns, pad, without_controls, wrap_to},
        style,
    },
    units::number,
};

/// The maximum number of lines for a case.
const CASE_LINES: usize = 2;
/// The number of lines for the incidents of a problem that is the only one.
const INCIDENT_LINES: usize = 4;

impl TextPage {
    /// Formats the problems, or returns no lines if there are none. With `full`, each problem lists
    /// more cases and their deadlines.
    pub(super) fn problems(
        &self,
        report: &Report,
        answers: &[Answer<'_>],
        full: bool,
    ) -> Vec<String> {
        let problems: Vec<_> = answers.iter().filter_map(|a| Some((a, a.problem()?))).collect();
        if problems.is_empty() {
            return Vec::new();
        }
        let cells = |kind: &ProblemKind<'_>| {
            let runs = format!("{}/{}", kind.runs, report.runs.len());
            let label = format!("  {}", kind.label());
            [label, number(kind.count), runs, kind.length().unwrap_or_default()]
        };
        let rows: Vec<[String; 4]> = problems.iter().map(|(_, kind)| cells(kind)).collect();
        let worst = if rows.iter().all(|row| row[3].is_empty()) { "" } else { "worst" };
        let head = ["Problems", "count", "runs", worst].map(str::to_owned);
        let widest = |i: usize| rows.iter().chain([&head]).map(|row| columns(&row[i])).max();
        let [labels, counts, runs, lengths] = [0, 1, 2, 3].map(|i| widest(i).unwrap_or(0));
        let rest = |[_, count, some, length]: &[String; 4]| {
            let text = format!("  {count:>counts$}  {some:>runs$}  {length:lengths$}");
            clip(&text, self.width - labels)
        };

        let title = self.style(style::BOLD, &pad(&head[0], labels));
        let mut out = vec![title + &self.style(style::FAINT, rest(&head).trim_end())];
        for ((answer, kind), row) in problems.iter().zip(&rows) {
            let mut line = self.style(style::RED, &pad(&row[0], labels)) + &rest(row);
            if labels + columns(&rest(row)) + 2 + kind.metric.name.len() <= self.width {
                line += &format!("  {}", self.style(style::FAINT, kind.metric.name));
            }
            out.push(line);
            let incidents = if problems.len() == 1 { INCIDENT_LINES } else { 1 };
            let cases = self.cases(answer, kind, if full { NO_LIMIT } else { incidents });
            out.extend(cases.iter().map(|line| format!("{:CASE_INDENT$}{line}", "")));
        }
        out
    }

    /// Formats the cases of a problem. `limit` is the number of lines for a table of incidents, and
    /// [`NO_LIMIT`] selects all details.
    fn cases(&self, answer: &Answer<'_>, kind: &ProblemKind<'_>, limit: usize) -> Vec<String> {
        let (width, full) = (self.width - CASE_INDENT, limit == NO_LIMIT);
        let wrap = |text: &String| {
            let lines = wrap_to(
                &without_controls(text),
                width - 2,
                if full { NO_LIMIT } else { CASE_LINES },
            );
            let indented = |(i, line)| if i == 0 { line } else { format!("  {line}") };
            lines.into_iter().enumerate().map(indented)
        };
        let mut lines: Vec<String> = match &answer.trouble {
            Some(trouble) if !trouble.cases.is_empty() => worst(trouble, limit, width),
            _ if full && !kind.cases.is_empty() => {
                let shown = &kind.cases[..kind.cases.len().min(MAX_CASES)];
                let more = kind.count.saturating_sub(shown.len() as u64);
                let more = (more > 0).then(|| format!("{} more", number(more)));
                shown.iter().flat_map(|case| wrap(&kind.in_full(case))).chain(more).collect()
            }
            _ => wrap(&kind.worst()).collect(),
        };
        let details = answer.sentences[1..].iter().filter(|_| full).flat_map(wrap);
        lines.extend(details.map(|line| self.style(style::FAINT, &line)));
        lines
    }
}
