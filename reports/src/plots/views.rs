//! Plots each observer's view of a node that crashed or left, with one row per observer and one bar
//! per member state. Bar height duplicates color, so the plot works in grayscale.

use wavetank_sim_core::outcome::{ObservedStatus, StatusTimeline};

use super::{
    sheet::{
        ANNOTATION_LINE, Anchor, EDGE, Font, GREEN, INK, ORANGE, Panel, Rgb, SKY, Sheet, Swatch,
        WIDTH, shorten, tint, widest,
    },
    ticks::{Axis, duration_text},
};
use crate::units::plural;

/// Wider names are shortened in the middle.
const MAX_NAME_WIDTH: f64 = 90.0;

/// The color of a bar, its fraction of the row's height, and the name of the status.
fn bar_style(status: ObservedStatus) -> (Rgb, f64, &'static str) {
    match status {
        ObservedStatus::Unknown => (Rgb(0x8A, 0x93, 0x9E), 0.12, "unknown"),
        ObservedStatus::Alive => (tint(SKY, 0.55), 0.36, "alive"),
        ObservedStatus::Suspect => (ORANGE, 0.64, "suspect"),
        ObservedStatus::Dead => (Rgb(0x5B, 0x1A, 0x18), 0.92, "dead"),
        ObservedStatus::Left => (GREEN, 0.92, "left"),
    }
}

/// Draws the timeline of a run; `None` without observers.
pub(super) fn sheet(seed: u64, timeline: &StatusTimeline) -> Option<Sheet> {
    if timeline.observers.is_empty() {
        return None;
    }
    let start = timeline.at as f64;
    let changes = timeline.observers.iter().flat_map(|(_, c)| c.iter().skip(1).map(|c| c.0));
    let last = changes.max().unwrap_or(timeline.at) as f64 - start;
    let (before, after) = (-0.05 * last.max(1e9), last.max(1e9) * 1.06);

    let mut sheet = Sheet::new();
    let mut seen: Vec<ObservedStatus> =
        timeline.observers.iter().flat_map(|(_, c)| c.iter().map(|c| c.1)).collect();
    seen.sort_unstable();
    seen.dedup();
    let swatch = |b: &ObservedStatus| {
        let (color, share, name) = bar_style(*b);
        (Swatch::Bar(color, share), name.to_string())
    };
    let subtitle = format!(
        "{} for seed {seed}, earliest first. Event: {} at {}.",
        plural(timeline.observers.len(), "observer"),
        timeline.occurrence,
        duration_text(timeline.at)
    );
    sheet.header(&finding(timeline), &subtitle, &seen.iter().map(swatch).collect::<Vec<_>>());
    sheet.height += 6.0;

    let mut rows: Vec<_> = timeline.observers.iter().collect();
    // Sort by when each observer learned of the crash. Ties stay in slot order.
    rows.sort_by_key(|(_, changes)| when_known_dead(changes));
    let (row_height, size) = if rows.len() > 32 { (11.0, 10.0) } else { (15.0, 11.0) };
    let (x, unit) = Axis::time(before, after, 5);
    let names: Vec<_> =
        rows.iter().map(|r| shorten(&r.0, Font::regular(size), MAX_NAME_WIDTH)).collect();
    let left = EDGE + 6.0 + widest(&names, Font::regular(size));
    let panel = Panel {
        left,
        right: WIDTH - 18.0,
        top: sheet.height,
        bottom: sheet.height + row_height * rows.len() as f64 + 2.0,
        x,
        y: Axis::percent(),
    };
    for (i, (name, (_, changes))) in names.iter().zip(rows).enumerate() {
        let y = panel.top + row_height * (i as f64 + 0.5);
        sheet.sized_text((left - 6.0, y), name, size, Anchor::End, INK);
        for (j, (from, status)) in changes.iter().enumerate() {
            let from = if j == 0 { panel.left } else { panel.at_x(*from as f64 - start) };
            let to = changes.get(j + 1).map_or(panel.right, |c| panel.at_x(c.0 as f64 - start));
            let (color, share, _) = bar_style(*status);
            let half = share * row_height / 2.0;
            if to > from {
                let since = |c: &(u64, _)| duration_text(c.0.saturating_sub(timeline.at));
                let until = changes.get(j + 1).map_or("the end".to_owned(), since);
                let tooltip = format!("{name}: {} until {until}", bar_style(*status).2);
                sheet
                    .tooltips
                    .push(([(from, y - row_height / 2.0), (to, y + row_height / 2.0)], tooltip));
                sheet.bar((from, y - half), (to, y + half), color);
            }
        }
    }
    let zero = panel.at_x(0.0);
    sheet.line(vec![(zero, panel.top - 4.0), (zero, panel.bottom)], ANNOTATION_LINE);
    sheet.x_axis(&panel, Some(&format!("time since {} ({unit})", timeline.occurrence)));
    Some(sheet)
}

/// Returns the title: how long the last observer took to mark the node dead or left, or how many
/// observers never did.
pub(super) fn finding(timeline: &StatusTimeline) -> String {
    let subject = &timeline.subject;
    let known = timeline.observers.iter().map(|(_, changes)| when_known_dead(changes));
    let known: Vec<_> = known.collect();
    let observers = plural(known.len(), "observer");
    let s = if known.len() == 1 { "s" } else { "" };
    match known.iter().filter(|(never, _)| *never).count() {
        0 => {
            let last = known.iter().map(|(_, at)| *at).max().unwrap_or(timeline.at);
            let after = duration_text(last.saturating_sub(timeline.at));
            format!("{observers} mark{s} {subject} dead or left within {after}")
        }
        never if never == known.len() => {
            format!("{observers} never mark{s} {subject} dead or left")
        }
        never => format!("{never} of {observers} never mark {subject} dead or left"),
    }
}

/// Returns whether an observer never marked the node dead or left, and the time when it first did.
/// If it never did, the time is that of its last state change.
fn when_known_dead(changes: &[(u64, ObservedStatus)]) -> (bool, u64) {
    let gone = changes.iter().find(|c| matches!(c.1, ObservedStatus::Dead | ObservedStatus::Left));
    gone.map_or((true, changes.last().map_or(0, |c| c.0)), |c| (false, c.0))
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::time::SECOND;

    use super::*;

    /// Builds the observers' views of a member that crashes at 10s.
    fn timeline(observers: Vec<(String, Vec<(u64, ObservedStatus)>)>) -> StatusTimeline {
        StatusTimeline {
            occurrence: "crash-1".into(),
            subject: "b".into(),
            at: 10 * SECOND,
            observers,
        }
    }

    #[test]
    fn the_title_describes_only_the_observers_shown() {
        let alive = (10 * SECOND, ObservedStatus::Alive);
        let knows = |at| ("a".to_owned(), vec![alive, (at * SECOND, ObservedStatus::Dead)]);
        let never = ("c".to_owned(), vec![alive]);
        for (observers, title) in [
            (vec![knows(12), knows(13)], "2 observers mark b dead or left within 3.00s"),
            (vec![knows(12)], "1 observer marks b dead or left within 2.00s"),
            (vec![knows(12), never.clone()], "1 of 2 observers never mark b dead or left"),
            (vec![never], "1 observer never marks b dead or left"),
        ] {
            assert_eq!(finding(&timeline(observers)), title);
        }
    }

    #[test]
    fn tooltips_use_the_same_time_origin_as_the_axis() {
        let changes =
            vec![(10 * SECOND, ObservedStatus::Alive), (12 * SECOND, ObservedStatus::Dead)];
        let sheet = sheet(1, &timeline(vec![("a".into(), changes)])).expect("the plot exists");
        let tooltips: Vec<&str> = sheet.tooltips.iter().map(|tooltip| tooltip.1.as_str()).collect();
        assert_eq!(tooltips, ["a: alive until 2.00s", "a: dead until the end"]);
    }
}
