//! Renders the result of a search for a terminal: the changes and their effects, goals, thresholds,
//! the configuration, ranges to widen and the summary. Anything that does not fit in 24 lines
//! requires `--full`.

use wavetank::{
    RenderOptions,
    reports::{
        answers::next_steps::Step,
        document::{Cell, Table},
        format::MAX_LINES,
        terminal::{TextPage, clip, style},
        units::{human_or_never, plural},
    },
    tune::EndReason,
};

use super::{
    answer::{Answer, ThresholdChange, threshold_text},
    effect,
    show::{self, answer_label, percent, short_key},
};

/// The maximum length of the name of a metric or threshold.
const MAX_NAME: usize = 44;

/// The order in which parts are shortened, by their index on the screen.
const SHORTENING_ORDER: [usize; 8] = [2, 5, 1, 3, 2, 2, 2, 4];

/// A part of the screen in several lengths, the longest first.
type Variants = Vec<String>;

pub fn write(page: &mut TextPage, answer: &Answer<'_>, options: &RenderOptions) {
    let block = |write: &dyn Fn(&mut TextPage)| {
        let mut block = TextPage::new(page.width, page.color);
        write(&mut block);
        block.out
    };
    // A part that is followed by an empty line, unless it is empty.
    let with_gap = |write: &dyn Fn(&mut TextPage)| {
        Some(block(write)).filter(|b| !b.is_empty()).map(|b| b + "\n")
    };
    let with_gap = |write: &dyn Fn(&mut TextPage)| with_gap(write).unwrap_or_default();
    let (tone, summary) = effect::sentence(answer);
    let mut parts: [Variants; 7] = [
        vec![with_gap(&|page| page.paragraph(0, style::BOLD, &title(answer)))],
        [true, false].map(|same| with_gap(&|page| changes(page, answer, same))).into(),
        [usize::MAX, 4, 2, 1, 0].map(|most| with_gap(&|page| results(page, answer, most))).into(),
        vec![
            with_gap(&|page| configuration(page, answer)),
            block(&|page| configuration_file(page, answer, options)),
        ],
        vec![block(&|page| remarks(page, answer)), String::new()],
        [true, false].map(|whole| block(&|page| widen_command(page, answer, whole))).into(),
        vec![block(&|page| {
            page.paragraph(0, style::FAINT, &hint(answer, options));
            page.verdict(tone, &summary);
        })],
    ];
    for part in SHORTENING_ORDER {
        let lines = parts.iter().map(|part| part[0].lines().count()).sum::<usize>();
        if !options.full && lines > MAX_LINES {
            parts[part].remove(0);
        }
    }
    page.out.extend(parts.iter().map(|part| part[0].as_str()));
}

/// Returns the title: `first-crash: 64 nodes, 2 settings, 17 candidates, 750 runs`.
fn title(answer: &Answer<'_>) -> String {
    format!(
        "{}: {}, {}, {}, {}",
        answer.plan.name,
        plural(answer.plan.cluster.slots(), "node"),
        plural(answer.request.knobs.len(), "setting"),
        plural(answer.tuned.tried.len(), "candidate"),
        plural(answer.tuned.runs, "run")
    )
}

/// Writes each changed setting with its effect in isolation. With `all`, also lists the unchanged
/// settings.
fn changes(page: &mut TextPage, answer: &Answer<'_>, all: bool) {
    let (changed, same): (Vec<_>, Vec<_>) =
        answer.settings.iter().partition(|t| t.before != t.after);
    let alone = |key: &str| answer.effect.as_ref().and_then(|effect| effect.single_change(key));
    let head =
        if changed.iter().any(|t| alone(&t.key).is_some()) { "effect in isolation" } else { "" };
    let rows = changed.iter().map(|t| {
        let alone = alone(&t.key).unwrap_or_default();
        [short_key(&t.key), t.before.clone(), t.after.clone(), alone.to_owned()]
    });
    if !changed.is_empty() {
        table(page, ["", ">current", &format!(">{}", answer_label(answer)), head], rows);
    }
    if all && !same.is_empty() {
        let same: Vec<String> =
            same.iter().map(|t| format!("{} {}", short_key(&t.key), t.after)).collect();
        page.paragraph(2, style::FAINT, &format!("unchanged: {}", same.join(", ")));
    }
}

/// Writes the goals and up to `most` thresholds. Failing thresholds come first and are always
/// shown, followed by the tightest threshold and the zero-event thresholds.
fn results(page: &mut TextPage, answer: &Answer<'_>, most: usize) {
    let changed = answer.effect.is_some();
    let goals = answer.goals.iter().map(|c| {
        let [before, after] = [c.before, c.after].map(|v| human_or_never(Some(v), c.figure.unit()));
        [
            format!("· {}", c.figure),
            before,
            after,
            c.change.filter(|_| changed).map(|c| percent(c.0)).unwrap_or_default(),
        ]
    });
    let judged = |t: &&ThresholdChange| t.before_and_after()[1].clone();
    let mut thresholds: Vec<&ThresholdChange> = answer.thresholds.iter().collect();
    thresholds.sort_by_key(|t| (judged(t).passed, !t.is_binding && judged(t).event_rate.is_none()));
    let failing = thresholds.iter().filter(|t| !judged(t).passed).count();
    let (shown, more) = thresholds.split_at(most.max(failing).min(thresholds.len()));
    let thresholds = shown.iter().map(|t| {
        let now = judged(t);
        let mark = if now.passed { "✓" } else { "✗" };
        let margin = now.margin().filter(|_| t.is_binding && now.passed);
        let ([before, after], unit) = t.values();
        let note = margin.map(|margin| format!("{:.0}% margin", 100.0 * margin));
        [
            format!("{mark} {}", clip(&threshold_text(&now), MAX_NAME)),
            before,
            after,
            note.unwrap_or_else(|| unit.to_owned()),
        ]
    });
    let answer = format!(">{}", answer_label(answer));
    table(page, ["", ">current", &answer, ""], goals.chain(thresholds));
    match (more.len(), shown.len()) {
        (0, _) => {}
        (1, 0) => page.line("  ✓ the threshold passes"),
        (n, 0) => page.line(&format!("  ✓ all {n} thresholds pass")),
        (1, _) => page.line("  and 1 more passing threshold"),
        (n, _) => page.line(&format!("  and {n} more passing thresholds")),
    }
}

/// Writes warnings about the result.
fn remarks(page: &mut TextPage, answer: &Answer<'_>) {
    for line in show::caveats(answer).into_iter().chain(show::failing_environments(answer)) {
        page.paragraph(0, style::YELLOW, &format!("! {line}"));
    }
}

/// Names the settings whose best value is at the edge of the searched range, or returns `None`.
pub fn range_ends(answer: &Answer<'_>) -> Option<String> {
    let end = |least: bool| {
        let named = answer.tuned.edges.iter().filter(|e| e.is_lowest == least);
        let named: Vec<String> =
            named.map(|e| format!("{} {}", short_key(&e.key), e.value)).collect();
        let end = if least { "bottom" } else { "top" };
        let is = if named.len() == 1 { "is" } else { "are" };
        (!named.is_empty()).then(|| format!("{} {is} at the {end}", named.join(", ")))
    };
    let ends: Vec<String> = [end(true), end(false)].into_iter().flatten().collect();
    (!ends.is_empty()).then(|| format!("{} of the searched range", ends.join(" and ")))
}

/// Writes the command that searches wider ranges. Unless `whole` is set, writes only the additional
/// options.
fn widen_command(page: &mut TextPage, answer: &Answer<'_>, whole: bool) {
    let Some(ends) = range_ends(answer) else { return };
    let widened = answer.tuned.edges.iter();
    let widened =
        widened.flat_map(|e| ["--widen".to_owned(), format!("{}={}", short_key(&e.key), e.wider)]);
    let before = if whole { answer.command.clone() } else { Vec::new() };
    let why = if whole { format!("{ends}. Widen it:") } else { format!("{ends}:") };
    let step = Step { why, command: before.into_iter().chain(widened).collect() };
    match &page.step(&step)[..] {
        [line] => page.line(line),
        // A long reason is wrapped.
        lines => {
            page.paragraph(0, style::NONE, &step.why);
            lines.iter().skip(1).for_each(|line| page.line(line));
        }
    }
}

/// Writes the configuration, if any setting changes.
fn configuration(page: &mut TextPage, answer: &Answer<'_>) {
    let text = answer.configuration.as_ref().filter(|_| answer.effect.is_some());
    text.iter().flat_map(|c| c.text.lines()).for_each(|line| page.line(line));
}

/// Writes the path of the configuration file or the command that exports it. Used when the
/// configuration itself does not fit.
fn configuration_file(page: &mut TextPage, answer: &Answer<'_>, options: &RenderOptions) {
    const WHY: &str = "Configuration:";
    let changed = answer.settings.iter().filter(|t| t.before != t.after);
    let set =
        changed.flat_map(|t| ["--set".to_owned(), format!("{}={}", short_key(&t.key), t.after)]);
    let command: Vec<String> = answer.export_command.iter().cloned().chain(set).collect();
    let known = !answer.export_command.is_empty() || options.folder.is_some();
    if !known || answer.effect.is_none() || answer.configuration.is_none() {
        return;
    }
    if let Some(folder) = &options.folder {
        return page.line(&format!("{WHY} {folder}/{}", answer.file_name()));
    }
    for line in page.step(&Step { why: WHY.to_owned(), command }) {
        page.line(&line);
    }
}

/// Returns a hint about where to find more detail.
fn hint(answer: &Answer<'_>, options: &RenderOptions) -> String {
    let all = if options.full { "" } else { "Details: --full. " };
    if answer.tuned.winner.is_none() && answer.tuned.ended != EndReason::Stopped {
        return format!(
            "{all}Loosen a threshold, widen a range (--vary) or search longer (--runs)"
        );
    }
    format!("{all}Plots: {}", options.pictures("plots"))
}

/// A table with numbers in all columns but the first and the last.
fn table(page: &mut TextPage, head: [&str; 4], rows: impl Iterator<Item = [String; 4]>) {
    let rows = rows.map(|row| row.map(Cell::from).to_vec());
    page.out += &Table::new(&head, rows).text(page.width, page.color);
}
