//! Draws a chain of events as a sequence diagram.
//!
//! Each event is a row with its time, its mark on the lifelines, and its text. The texts have their
//! own column, so they never cover a lifeline or an arrow.

use wavetank_sim_core::sanitize::sanitize_line;

use super::{Explanation, Step, text::timestamp};
use crate::plots::{
    Plot,
    marker::{Marker, Shape},
    sheet::{
        ANNOTATION_LINE, Anchor, BLUE, EDGE, Font, GRID, INK, ORANGE, SECONDARY, Sheet, Stroke,
        Swatch, VERMILION, shorten, tint, widest, wrap,
    },
};

/// The width of the column of texts.
const TEXT_WIDTH: f64 = 290.0;
/// The maximum width of a node's name.
const NAME_WIDTH: f64 = 130.0;
/// The minimum distance between lifelines, which leaves room for an arrow.
const MIN_SPACING: f64 = 36.0;
/// If the names need more than this width in one row, they alternate between two rows.
const ONE_ROW: f64 = 330.0;
/// The height of a line of text.
const LINE: f64 = 15.0;
/// The space between columns and between rows.
const GAP: f64 = 10.0;

const DELIVERED: Stroke = Stroke::solid(BLUE, 1.75);
const LOST: Stroke = Stroke::dashed(VERMILION, 1.75, 5.0, 3.0);
const NOTE: Marker = Marker::filled(Shape::Circle, INK, 3.5);

/// The kinds of rows, in the order of the legend.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Row {
    Timeline,
    Note,
    Delivered,
    Lost,
}

impl Row {
    fn of(step: &Step) -> Self {
        match &step.message {
            _ if step.node.is_empty() => Self::Timeline,
            None => Self::Note,
            Some(message) if message.arrived => Self::Delivered,
            Some(_) => Self::Lost,
        }
    }
}

impl Explanation {
    /// Renders the chain of events as a sequence diagram in SVG. Like the plots, the diagram has its
    /// own background and scales to the width it is given.
    pub fn svg(&self) -> String {
        let Self { scenario, problem, cause, .. } = self;
        let title = format!("Cause of {}: {}", problem.describe(), cause.name);
        let subtitle = format!("{}. Scenario {scenario}, seed {}.", cause.sentence, problem.seed);
        let sheet = sheet(&sanitize_line(&title), &sanitize_line(&subtitle), &self.chain);
        Plot::new("explanation".to_owned(), title, "", sheet).svg
    }
}

/// Returns the nodes of a chain in the order of their first appearance.
fn nodes(chain: &[Step]) -> Vec<&str> {
    let mut nodes = Vec::new();
    for step in chain.iter().filter(|step| Row::of(step) != Row::Timeline) {
        for node in [&step.node].into_iter().chain(step.message.as_ref().map(|m| &m.to)) {
            if !nodes.contains(&node.as_str()) {
                nodes.push(node.as_str());
            }
        }
    }
    nodes
}

fn sheet(title: &str, subtitle: &str, chain: &[Step]) -> Sheet {
    let nodes = nodes(chain);
    let name = |node: &&str| shorten(&sanitize_line(node), Font::TEXT, NAME_WIDTH);
    let names: Vec<String> = nodes.iter().map(name).collect();
    let times: Vec<String> = chain.iter().map(|step| timestamp(step.time_ns)).collect();
    let name_width = widest(&names, Font::TEXT) + GAP;
    let name_rows = if name_width * nodes.len() as f64 > ONE_ROW { 2 } else { 1 };
    let spacing = MIN_SPACING.max(name_width / name_rows as f64);
    let time_end = EDGE + GAP / 2.0 + widest(&times, Font::TEXT);
    let margin = name_width.max(MIN_SPACING) / 2.0;
    let lifeline = |index: usize| time_end + margin + spacing * index as f64;
    let x_of = |node: &str| lifeline(nodes.iter().take_while(|other| **other != node).count());
    let text_start = lifeline(nodes.len().saturating_sub(1)) + margin;

    let mut sheet = Sheet::new();
    sheet.width = sheet.width.max(text_start + TEXT_WIDTH + EDGE);
    let band = tint(ORANGE, 0.25);
    let legend = [
        (Row::Timeline, Swatch::Bar(band, 1.0), "timeline event"),
        (Row::Note, Swatch::Marked(None, NOTE), "event on a node"),
        (Row::Delivered, Swatch::Line(DELIVERED), "message"),
        (Row::Lost, Swatch::Line(LOST), "lost message"),
    ];
    let legend = legend.into_iter().filter(|key| chain.iter().any(|step| Row::of(step) == key.0));
    let legend: Vec<_> = legend.map(|(_, swatch, label)| (swatch, label.to_owned())).collect();
    sheet.header(title, subtitle, &legend);

    let lines = |step: &Step| wrap(&sanitize_line(&step.text), Font::TEXT, TEXT_WIDTH);
    let texts: Vec<Vec<String>> = chain.iter().map(lines).collect();
    let height = |lines: &Vec<String>| LINE * lines.len().max(1) as f64 + GAP;
    let mut top = sheet.height + LINE * name_rows as f64 + GAP / 2.0;
    let bottom = top + texts.iter().map(height).sum::<f64>();
    for (index, name) in names.iter().enumerate() {
        let (x, y) = (lifeline(index), sheet.height + LINE * ((index % name_rows) as f64 + 0.5));
        sheet.text((x, y), name, Anchor::Middle, INK);
        sheet.line(vec![(x, y + LINE / 2.0), (x, bottom)], Stroke::solid(GRID, 2.0));
    }
    for ((step, time), lines) in chain.iter().zip(&times).zip(&texts) {
        let (row, from, y) = (Row::of(step), x_of(&step.node), top + f64::midpoint(LINE, GAP));
        if row == Row::Timeline {
            sheet.bar((EDGE, top + 2.0), (sheet.width - EDGE, top + height(lines) - 2.0), band);
        } else if let Some(message) = &step.message {
            arrow(&mut sheet, [from, x_of(&message.to)], y, message.arrived);
        } else {
            sheet.line(vec![(from, y), (text_start - GAP / 2.0, y)], ANNOTATION_LINE);
            sheet.marker((from, y), NOTE);
        }
        sheet.text((time_end, y), time, Anchor::End, SECONDARY);
        for (index, line) in lines.iter().enumerate() {
            sheet.text((text_start, y + LINE * index as f64), line, Anchor::Start, INK);
        }
        top += height(lines);
    }
    sheet.height = bottom + EDGE;
    sheet
}

/// Draws a message between two lifelines. A lost one ends in a cross just before its recipient.
fn arrow(sheet: &mut Sheet, [from, to]: [f64; 2], y: f64, arrived: bool) {
    const HEAD: f64 = 4.0;
    let direction = if to < from { -1.0 } else { 1.0 };
    let end = to - direction * 2.0 * HEAD;
    let stroke = if arrived { DELIVERED } else { LOST };
    sheet.line(vec![(from, y), (end, y)], stroke);
    sheet.marker((from, y), Marker::filled(Shape::Circle, stroke.color, 2.5));
    if arrived {
        sheet.area(vec![(to, y), (end, y - HEAD), (end, y + HEAD)], stroke.color);
    } else {
        for slope in [-HEAD, HEAD] {
            let points = vec![(end - HEAD, y - slope), (end + HEAD, y + slope)];
            sheet.line(points, Stroke::solid(stroke.color, 2.25));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        explanation::Message,
        plots::sheet::{Mark, text_width},
    };

    fn step(node: &str, text: &str, message: Option<(&str, bool)>) -> Step {
        let message = message.map(|(to, arrived)| Message { to: to.to_owned(), arrived });
        let (node, text) = (node.to_owned(), text.to_owned());
        Step { time_ns: 3_600_250_000_000, node, text, message, ..Step::default() }
    }

    #[test]
    fn only_delivered_messages_reach_their_recipient() {
        let chain = [step("a", "", Some(("b", false))), step("b", "", Some(("a", true)))];
        let marks = sheet("", "", &chain).marks;
        let lifelines = marks.iter().filter_map(|mark| match mark {
            Mark::Path { points, stroke } if stroke.color == GRID => Some(points[0].0),
            _ => None,
        });
        let [a, b] = lifelines.collect::<Vec<_>>()[..] else { panic!("expected two lifelines") };
        let lost = marks.iter().rev().find_map(|mark| match mark {
            Mark::Path { points, stroke } if *stroke == LOST => Some([points[0].0, points[1].0]),
            _ => None,
        });
        assert!(lost.is_some_and(|[from, to]| (from - a).abs() < 0.1 && a < to && to < b));
        let tips = marks.iter().filter_map(|mark| match mark {
            Mark::Area { points, .. } if points.len() == 3 => Some(points[0].0),
            _ => None,
        });
        assert_eq!(tips.collect::<Vec<_>>(), [a]);
    }

    #[test]
    fn labels_stay_in_bounds_and_never_overlap() {
        let long = format!("{} {}", "several long words ".repeat(9), "W".repeat(80));
        for (count, prefix) in [(0, ""), (1, "n"), (3, "node-"), (10, "node-"), (10, &long)] {
            let name = |index: usize| format!("{prefix}{}", index % count);
            let send = |i| step(&name(i), &long, Some((&name(i + 1), i % 2 == 0)));
            let mut chain = vec![step("", &long, None)];
            chain.extend((0..11).filter(|_| count > 0).map(send));
            let sheet = sheet(&long, &long, &chain);
            let mut boxes: Vec<[f64; 4]> = Vec::new();
            for mark in &sheet.marks {
                let Mark::Text(label) = mark else { continue };
                let (width, half) = (text_width(&label.text, label.font), label.font.size / 2.0);
                let left = match label.anchor {
                    Anchor::Start => label.at.0,
                    Anchor::Middle => label.at.0 - width / 2.0,
                    Anchor::End => label.at.0 - width,
                };
                let new = [left, left + width, label.at.1 - half, label.at.1 + half];
                assert!(
                    left >= 0.0 && new[1] <= sheet.width && new[3] <= sheet.height,
                    "{label:?}"
                );
                let overlaps = |old: &[f64; 4]| {
                    old[0] < new[1] && new[0] < old[1] && old[2] < new[3] && new[2] < old[3]
                };
                assert!(!boxes.iter().any(overlaps), "{label:?}");
                boxes.push(new);
            }
        }
    }

    #[test]
    fn names_and_labels_are_escaped() {
        let hostile = "<x y=\"&\">\u{1b}";
        let chain = vec![step(hostile, hostile, None)];
        let mut explanation = Explanation { chain, ..Explanation::default() };
        explanation.problem.subject = hostile.to_owned();
        explanation.cause.sentence = hostile.to_owned();
        let svg = explanation.svg();
        assert!(!svg.contains("<x") && !svg.contains("\"&\"") && !svg.contains('\u{1b}'), "{svg}");
        // The name appears in the label, the title, the cause, the lifeline and the event.
        assert_eq!(svg.matches("&lt;x").count(), 5);
        assert!(svg.contains("3600.250s"));
    }
}
