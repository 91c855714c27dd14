//! The short screen: a title, the answers, the thresholds, what to do next, the verdict. Unless
//! `full` is set, it fits a small terminal: what has no room is summed up in a line.

use wavetank_sim_core::outcome::Unit;

use super::fit;
use crate::{
    answers::{
        self, Answer, document,
        next_steps::{self, Step},
        verdict,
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

/// Largest number of lines. A small terminal has 24, and shows the command above and the next
/// prompt below.
pub const MAX_LINES: usize = 22;
/// Largest number of lines for all commands.
const MAX_COMMAND_LINES: usize = 5;
/// No limit.
pub(super) const NO_LIMIT: usize = usize::MAX;

pub(super) fn write(page: &mut TextPage, report: &Report, options: &RenderOptions) {
    let answers = answers::all(report);
    let (tone, verdict) = verdict::sentence(report, &answers);
    let title = vec![page.style(style::BOLD, &page.title(report))];
    let next = page.next_step_lines(report, &answers, options);
    let mut end = TextPage::new(page.width, page.color);
    end.verdict(tone, &verdict);
    // The answers and the thresholds, in at most so many lines each.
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
        let blanks = 2 + wanted.iter().filter(|&&lines| lines > 0).count();
        let room = MAX_LINES.saturating_sub(blanks + next.len() + end.out.lines().count());
        let [first, second] = fit::share_lines(room, wanted);
        blocks(first, second)
    };
    for block in [title, answer_lines, threshold_lines].iter().filter(|block| !block.is_empty()) {
        for line in block {
            page.line(line);
        }
        page.line("");
    }
    for line in next {
        page.line(&line);
    }
    page.out += &end.out;
}

impl TextPage {
    /// `first-crash: 64 nodes, 1 minute, 10 runs`; a long name is cut.
    fn title(&self, report: &Report) -> String {
        let fact = |name| report.scenario.facts.get(name);
        let mut parts = Vec::new();
        parts.extend(fact("nodes").map(|n| plural(n, "node")));
        parts.extend(report.runs.iter().map(|run| run.simulated_ns).max().map(duration_in_words));
        parts.push(document::runs_and_seeds(report));
        parts.extend(fact("loss").map(|loss| format!("{loss} of datagrams lost")));
        let facts = without_controls(&format!(": {}", parts.join(", ")));
        let room = self.width.saturating_sub(columns(&facts)).max(12);
        clip(
            &format!("{}{facts}", clip(&without_controls(&report.scenario.name), room)),
            self.width,
        )
    }

    /// Commands to be pasted, and where metrics and pictures are.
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
                let pointer = format!("{} --full shows the command.", without_controls(&step.why));
                out.push(clip(&pointer, self.width));
            }
        }
        let runs = match report.runs.len() {
            0 | 1 => "One run; --seeds 20 tells more.",
            _ => "Times are medians.",
        };
        let metrics = if options.full { "" } else { " All metrics: --full." };
        let pictures = options.pictures("report.html");
        let hint = without_controls(&format!("{runs}{metrics} Pictures: {pictures}"));
        out.extend(wrap_to(&hint, self.width, 2).iter().map(|line| self.style(style::FAINT, line)));
        out
    }

    /// A reason and its command, on one line if they fit, else with the command continued over
    /// several lines.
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

/// A command in lines of a width, each but the last with a backslash at its end. An option stays on
/// one line with its value.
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

/// `90 s`, `4 minutes`.
fn duration_in_words(ns: u64) -> String {
    const HOUR: u64 = 3_600_000_000_000;
    const MINUTE: u64 = 60_000_000_000;
    if ns >= HOUR && ns.is_multiple_of(HOUR) {
        plural(ns / HOUR, "hour")
    } else if ns >= MINUTE && ns.is_multiple_of(MINUTE) {
        plural(ns / MINUTE, "minute")
    } else {
        brief(ns as f64, Unit::Nanoseconds)
    }
}
