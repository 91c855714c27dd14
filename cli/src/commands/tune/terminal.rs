//! The answer of a search on a small terminal: the changes and their effects, goals and thresholds,
//! the configuration, ranges to widen, and the summary last. What does not fit into 24 lines is
//! shown with `--full`.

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

/// The longest name of a figure or threshold.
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

/// `first-crash: 64 nodes, 2 keys, 17 settings tried, 750 runs`.
fn title(answer: &Answer<'_>) -> String {
    format!(
        "{}: {}, {}, {} settings tried, {}",
        answer.plan.name,
        plural(answer.plan.cluster.slots(), "node"),
        plural(answer.request.knobs.len(), "key"),
        answer.tuned.tried.len(),
        plural(answer.tuned.runs, "run")
    )
}

/// Each changed setting with the effect of that change by itself, and with `all` also the unchanged
/// ones.
fn changes(page: &mut TextPage, answer: &Answer<'_>, all: bool) {
    let (changed, same): (Vec<_>, Vec<_>) =
        answer.settings.iter().partition(|t| t.before != t.after);
    let alone = |key: &str| answer.effect.as_ref().and_then(|effect| effect.single_change(key));
    let head =
        if changed.iter().any(|t| alone(&t.key).is_some()) { "this change alone" } else { "" };
    let rows = changed.iter().map(|t| {
        let alone = alone(&t.key).unwrap_or_default();
        [short_key(&t.key), t.before.clone(), t.after.clone(), alone.to_owned()]
    });
    if !changed.is_empty() {
        table(page, ["", ">today", &format!(">{}", answer_label(answer)), head], rows);
    }
    if all && !same.is_empty() {
        let same: Vec<String> =
            same.iter().map(|t| format!("{} {}", short_key(&t.key), t.after)).collect();
        page.paragraph(2, style::FAINT, &format!("as today: {}", same.join(", ")));
    }
}

/// The goals, then up to `most` thresholds: failing ones first, all of them if they are more, then
/// the one with the least margin and those of zero events.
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
        let note = margin.map(|margin| format!("{:.0} % left", 100.0 * margin));
        [
            format!("{mark} {}", clip(&threshold_text(&now), MAX_NAME)),
            before,
            after,
            note.unwrap_or_else(|| unit.to_owned()),
        ]
    });
    let answer = format!(">{}", answer_label(answer));
    table(page, ["", ">today", &answer, ""], goals.chain(thresholds));
    match (more.len(), shown.len()) {
        (0, _) => {}
        (1, 0) => page.line("  ✓ the threshold holds"),
        (n, 0) => page.line(&format!("  ✓ all {n} thresholds hold")),
        (1, _) => page.line("  and 1 more threshold that holds"),
        (n, _) => page.line(&format!("  and {n} more thresholds that hold")),
    }
}

/// Warnings about the answer.
fn remarks(page: &mut TextPage, answer: &Answer<'_>) {
    for line in show::caveats(answer).into_iter().chain(show::failing_environments(answer)) {
        page.paragraph(0, style::YELLOW, &format!("! {line}"));
    }
}

/// Names the settings whose value is at an end of the searched range; nothing if there are none.
pub fn range_ends(answer: &Answer<'_>) -> Option<String> {
    let end = |least: bool| {
        let named = answer.tuned.edges.iter().filter(|e| e.is_lowest == least);
        let named: Vec<String> =
            named.map(|e| format!("{} {}", short_key(&e.key), e.value)).collect();
        let end = if least { "least" } else { "greatest" };
        let is = if named.len() == 1 { "is" } else { "are" };
        (!named.is_empty()).then(|| format!("{} {is} the {end}", named.join(", ")))
    };
    let ends: Vec<String> = [end(true), end(false)].into_iter().flatten().collect();
    let were = if answer.tuned.edges.len() == 1 { "was" } else { "were" };
    (!ends.is_empty()).then(|| format!("{} that {were} searched", ends.join(", ")))
}

/// The command that searches beyond the ends of ranges at which the answer lies; only its
/// additional options unless `whole`.
fn widen_command(page: &mut TextPage, answer: &Answer<'_>, whole: bool) {
    let Some(ends) = range_ends(answer) else { return };
    let widened = answer.tuned.edges.iter();
    let widened =
        widened.flat_map(|e| ["--widen".to_owned(), format!("{}={}", short_key(&e.key), e.wider)]);
    let before = if whole { answer.command.clone() } else { Vec::new() };
    let why = if whole { format!("{ends}. To go on there:") } else { format!("{ends}:") };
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

/// The configuration, if something changes.
fn configuration(page: &mut TextPage, answer: &Answer<'_>) {
    let text = answer.configuration.as_ref().filter(|_| answer.effect.is_some());
    text.iter().flat_map(|c| c.text.lines()).for_each(|line| page.line(line));
}

/// The path of the configuration, or the command that writes it; for screens without room for the
/// configuration itself.
fn configuration_file(page: &mut TextPage, answer: &Answer<'_>, options: &RenderOptions) {
    const WHY: &str = "The file to paste:";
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

/// How to see more.
fn hint(answer: &Answer<'_>, options: &RenderOptions) -> String {
    let all = if options.full { "" } else { "How it was found, and all tables: --full. " };
    if answer.tuned.winner.is_none() && answer.tuned.ended != EndReason::Stopped {
        return format!(
            "{all}Loosen a threshold, widen a range (--vary) or search longer (--runs)"
        );
    }
    format!("{all}Pictures: {}", options.pictures("plots"))
}

/// A table with numbers in all columns but the first and the last.
fn table(page: &mut TextPage, head: [&str; 4], rows: impl Iterator<Item = [String; 4]>) {
    let rows = rows.map(|row| row.map(Cell::from).to_vec());
    page.out += &Table::new(&head, rows).text(page.width, page.color);
}
