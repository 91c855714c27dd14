//! The terminal summary: header, problems, measurements, thresholds, next steps and verdict.
//!
//! Unless `full` is set, the summary fits a small terminal, and rows that do not fit are named in a
//! single line. Problems and failed thresholds are never hidden, even if they do not fit.

use wavetank_sim_core::outcome::Unit;

use super::fit;
use crate::{
    answers::{
        self, Answer, document,
        next_steps::{self, Step},
        verdict::Verdict,
    },
    format::RenderOptions,
    report::Report,
    terminal::{
        TextPage,
        lines::{clip, columns, without_controls, wrap_to},
        style,
    },
    units::{brief, plural},
};

/// The target height of a summary, in lines. This leaves room for the command and the next prompt
/// on a 24-line terminal.
pub const MAX_LINES: usize = 22;
/// The maximum number of lines for suggested commands.
const MAX_COMMAND_LINES: usize = 5;
/// No limit.
pub(super) const NO_LIMIT: usize = usize::MAX;

pub(super) fn write(page: &mut TextPage, report: &Report, options: &RenderOptions) {
    let answers = answers::all(report);
    let title = vec![page.style(style::BOLD, &page.title(report))];
    let problems = page.problems(report, &answers, options.full);
    let next = page.next_step_lines(report, &answers, options);
    let end = page.verdict_lines(report, &Verdict::of(report, &answers));
    // Formats the results and the thresholds within the given line limits.
    let blocks = |answer_limit, threshold_limit| {
        [
            page.answers(&answers, answer_limit, options.full),
            page.thresholds(report, threshold_limit, options.full),
        ]
    };
    let [answer_lines, threshold_lines] = if options.full {
        blocks(NO_LIMIT, NO_LIMIT)
    } else {
        let wanted = blocks(NO_LIMIT, NO_LIMIT).map(|lines| lines.len());
        let blanks = 2 + wanted.iter().chain([&problems.len()]).filter(|&&lines| lines > 0).count();
        let room = MAX_LINES.saturating_sub(blanks + problems.len() + next.len() + end.len());
        let [first, second] = fit::share_lines(room, wanted);
        // Some results are always shown, even if they exceed their half of the lines.
        let extra = page.answers(&answers, 0, false).len().saturating_sub(first);
        blocks(first + extra, second.saturating_sub(extra))
    };
    for block in
        [title, problems, answer_lines, threshold_lines].iter().filter(|block| !block.is_empty())
    {
        for line in block {
            page.line(line);
        }
        page.line("");
    }
    for line in next.iter().chain(&end) {
        page.line(line);
    }
}

impl TextPage {
    /// Formats the header, such as `first-crash: 64 nodes, 1m simulated, 10 seeds`. A long name is
    /// truncated.
    fn title(&self, report: &Report) -> String {
        let fact = |name| report.scenario.facts.get(name);
        let mut parts = Vec::new();
        parts.extend(fact("nodes").map(|n| plural(n, "node")));
        parts.extend(report.runs.iter().map(|run| run.simulated_ns).max().map(simulated_time));
        parts.push(document::runs_and_seeds(report));
        parts.extend(fact("loss").map(|loss| format!("{loss} packet loss")));
        let facts = without_controls(&format!(": {}", parts.join(", ")));
        let room = self.width.saturating_sub(columns(&facts)).max(12);
        clip(
            &format!("{}{facts}", clip(&without_controls(&report.scenario.name), room)),
            self.width,
        )
    }

    /// Formats the suggested commands and the location of the report.
    fn next_step_lines(
        &self,
        report: &Report,
        answers: &[Answer<'_>],
        options: &RenderOptions,
    ) -> Vec<String> {
        let mut out = Vec::new();
        for (i, step) in
            next_steps::steps(report, answers, options.scenario.as_deref()).iter().enumerate()
        {
            let lines = self.step(step);
            let fits = lines.len() <= MAX_COMMAND_LINES - out.len()
                && lines.iter().all(|line| columns(line) <= self.width);
            if options.full || fits {
                out.extend(lines);
            } else if i == 0 {
                let pointer =
                    format!("{} use --full to see the command", without_controls(&step.why));
                out.push(clip(&pointer, self.width));
            }
        }
        // Skip the tip if commands already take up space or suggest more seeds.
        if report.runs.len() == 1
            && !report.is_real_time()
            && out.len() < 4
            && !out.iter().any(|line| line.contains("--seeds"))
        {
            let tip = clip(
                "Tip: this is a single run; add --seeds 20 for more reliable results",
                self.width,
            );
            out.push(self.style(style::FAINT, &tip));
        }
        let location = match &options.folder {
            Some(_) => without_controls(&options.pictures("report.html")),
            None if options.full => "add --out DIR for an HTML report".to_owned(),
            None => "add --out DIR for an HTML report, or --full for all metrics".to_owned(),
        };
        out.extend(wrap_to(&format!("Report: {location}"), self.width, 2));
        out
    }

    /// Formats the verdict. The last line always starts with the status, and names the worst problem
    /// or says that there is none. Missing runs and warnings go above it if necessary.
    fn verdict_lines(&self, report: &Report, verdict: &Verdict) -> Vec<String> {
        let line = |verdict: &Verdict, problems: usize| {
            without_controls(&format!("{}: {}", verdict.status(), verdict.text_with(problems)))
        };
        let fits = |verdict: &Verdict, problems| columns(&line(verdict, problems)) <= self.width;
        let (mut details, mut last) = (Vec::new(), verdict.clone());
        // The name of a missing real agent matters more than the warnings that result from it.
        let keeps_cause = report.runs.iter().any(|run| !run.unlisted.untested.is_empty())
            && fits(&Verdict { warnings: Vec::new(), ..verdict.clone() }, 1);
        if !fits(&last, 1) && !keeps_cause {
            // The failed thresholds already have their rows.
            let cause = last.cause.take().filter(|_| !report.unfinished.is_empty());
            let label = if report.is_real_time() { "Failed: " } else { "" };
            details.extend(cause.map(|why| answers::capitalized(&format!("{label}{why}"))));
        }
        if !fits(&last, 1) && !last.warnings.is_empty() {
            details.push(format!("Warning: {}", std::mem::take(&mut last.warnings).join(", ")));
        }
        let shown = (1..=last.problems.len()).rfind(|&shown| fits(&last, shown)).unwrap_or(1);
        let mut lines = Vec::new();
        for detail in details {
            let wrapped = wrap_to(&without_controls(&detail), self.width - 2, NO_LIMIT);
            let indented = |(i, text)| if i == 0 { text } else { format!("  {text}") };
            lines.extend(wrapped.into_iter().enumerate().map(indented));
        }
        lines.push(self.style(verdict.tone.mark().1, &clip(&line(&last, shown), self.width)));
        lines
    }

    /// Formats a label and its command: on one line if they fit, otherwise with the command wrapped
    /// below the label.
    pub fn step(&self, step: &Step) -> Vec<String> {
        let Some(words) = next_steps::shell_words(&step.command) else { return Vec::new() };
        let (why, command) = (without_controls(&step.why), words.join(" "));
        if columns(&why) + 1 + columns(&command) <= self.width {
            return vec![format!("{why} {command}")];
        }
        let lines = wrap_command(&words, self.width - 2);
        let lines = lines.iter().map(|line| format!("  {line}"));
        [clip(&why, self.width)].into_iter().chain(lines).collect()
    }
}

/// Wraps a command to `width` with backslash continuations, keeping each option with its value.
fn wrap_command(words: &[String], width: usize) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    for word in words {
        match parts.last_mut() {
            Some(option) if option.starts_with("--") && !option.contains([' ', '=']) => {
                *option = format!("{option} {word}");
            }
            _ => parts.push(word.clone()),
        }
    }
    let mut lines: Vec<String> = Vec::new();
    for (i, part) in parts.iter().enumerate() {
        let backslash_width = if i + 1 < parts.len() { 2 } else { 0 };
        match lines.last_mut() {
            Some(line) if columns(line) + 1 + columns(part) + backslash_width <= width => {
                *line = format!("{line} {part}");
            }
            Some(line) => {
                line.push_str(" \\");
                lines.push(part.clone());
            }
            None => lines.push(part.clone()),
        }
    }
    lines
}

/// Formats the simulated time for the header, such as `90s simulated` or `4m simulated`.
fn simulated_time(ns: u64) -> String {
    const MINUTE: u64 = 60_000_000_000;
    let time = if ns == MINUTE { "1m".to_owned() } else { brief(ns as f64, Unit::Nanoseconds) };
    format!("{time} simulated")
}
