//! Plots the time for which DNS returns a dead instance as stacked bars, one part per stage.

use wavetank_protocol::Nanos;

use super::{
    Plot,
    sheet::{
        Anchor, BLUE, EDGE, Font, GRID, INK, ORANGE, Panel, Rgb, SECONDARY, SKY, Sheet, Stroke,
        VERMILION, WIDTH, shorten, text_width,
    },
    ticks::Axis,
};
use crate::{
    report::stages::{STAGES, Stages},
    units::capitalized,
};

/// The colors of the stages. Neighbors differ in lightness.
const COLORS: [Rgb; STAGES.len()] = [BLUE, ORANGE, VERMILION, SKY];
/// The maximum number of reports in a plot.
const MAX_ROWS: usize = 24;
/// The maximum number of individual periods in a plot.
const MAX_PERIODS: usize = 60;
/// The heights of a report's label and bar, and of the bars of all individual periods together.
const LABEL_HEIGHT: f64 = 20.0;
const BAR_HEIGHT: f64 = 14.0;
const PERIODS_HEIGHT: f64 = 120.0;

impl Stages {
    /// Returns the plot `dns-stages`.
    pub fn plot(&self) -> Plot {
        let (title, mut sheet) = (self.title(), Sheet::new());
        let mut subtitle = "Mean of each stage, and the settings that shorten it.".to_owned();
        if self.rows.len() > MAX_ROWS {
            subtitle += &format!(" The first {MAX_ROWS} of {} points are shown.", self.rows.len());
        }
        sheet.header(&title, &subtitle, &[]);
        legend(&mut sheet);

        let rows = &self.rows[..self.rows.len().min(MAX_ROWS)];
        let step = self.periods.len().div_ceil(MAX_PERIODS).max(1);
        let periods: Vec<_> = self.periods.iter().step_by(step).map(|p| p.map(Some)).collect();
        // A stage that never ends gets room to extend beyond the others.
        let length = |stages: &[Option<Nanos>; STAGES.len()]| {
            let finite: f64 = stages.iter().flatten().map(|time| *time as f64).sum();
            if stages.contains(&None) { 2.0 * finite } else { finite }
        };
        let bars = rows.iter().map(|row| &row.means).chain(&periods);
        let (x, unit) = Axis::time(0.0, bars.map(length).fold(1e6, f64::max), 5);
        let (left, right, top) = (EDGE + 4.0, WIDTH - 18.0, sheet.height);
        let mut panel = Panel { left, right, top, bottom: top, x, y: Axis::percent() };
        for row in rows {
            let total = format!("mean: {}", row.total);
            let room = right - left - text_width(&total, Font::TEXT) - 12.0;
            let y = panel.bottom + LABEL_HEIGHT - 8.0;
            sheet.text((left, y), &shorten(&row.label, Font::TEXT, room), Anchor::Start, INK);
            sheet.text((right, y), &total, Anchor::End, INK);
            let corner = (left, panel.bottom);
            panel.bottom += LABEL_HEIGHT;
            stack(&mut sheet, &mut panel, &row.means, BAR_HEIGHT, 0.0);
            sheet.tooltips.push(([corner, (right, panel.bottom)], row.parts().join(", ")));
        }
        if periods.len() > 1 {
            let label = "individual periods, longest first";
            sheet.text((left, panel.bottom + LABEL_HEIGHT - 4.0), label, Anchor::Start, INK);
            panel.bottom += LABEL_HEIGHT + 4.0;
            let height = (PERIODS_HEIGHT / periods.len() as f64).min(BAR_HEIGHT);
            for period in &periods {
                stack(&mut sheet, &mut panel, period, height, 0.2);
            }
        }
        panel.bottom += 5.0;
        sheet.x_axis(&panel, Some(&format!("time since the failure ({unit})")));
        let caption = "A period lasts from an instance's failure until one resolver no longer gets \
                       its address. If it never ends, the stage in which it is stuck fills the bar \
                       of means.";
        Plot::new("dns-stages".to_owned(), title, caption, sheet)
    }

    fn title(&self) -> String {
        let (first, name) = (&self.rows[0], STAGES[self.rows[0].largest].name);
        if self.rows.iter().any(|row| row.largest != first.largest) {
            "Time for which DNS returns a dead instance, by stage".to_owned()
        } else if self.rows.len() == 1 && first.means.contains(&None) {
            format!("A dead instance never leaves DNS; it is stuck in the {name} stage")
        } else {
            format!("Largest stage of DNS staleness: {name}")
        }
    }
}

/// Adds two lines for each stage: its meaning and its settings.
fn legend(sheet: &mut Sheet) {
    for (stage, color) in STAGES.iter().zip(COLORS) {
        let (x, y) = (EDGE + 22.0, sheet.height + 9.0);
        sheet.bar((EDGE + 4.0, y - 6.0), (x - 6.0, y + 19.0), color);
        let text = format!("{}: {}", capitalized(stage.name), stage.meaning);
        sheet.text((x, y), &text, Anchor::Start, INK);
        sheet.sized_text((x, y + 14.0), stage.settings, 11.0, Anchor::Start, SECONDARY);
        sheet.height += 31.0;
    }
    sheet.height += 4.0;
}

/// Adds a stacked bar at the bottom of a panel. `gap` is the fraction of `height` that stays blank.
fn stack(sheet: &mut Sheet, panel: &mut Panel, stages: &[Option<Nanos>], height: f64, gap: f64) {
    let top = panel.bottom;
    panel.bottom += height;
    for x in panel.x.ticks.iter().map(|tick| panel.at_x(tick.0)) {
        sheet.line(vec![(x, top), (x, panel.bottom)], Stroke::solid(GRID, 0.75));
    }
    let mut from = 0.0;
    for (time, color) in stages.iter().zip(COLORS) {
        let to = time.map_or(panel.x.high, |time| panel.x.high.min(from + time as f64));
        if panel.at_x(to) - panel.at_x(from) > 0.1 {
            let bottom = panel.bottom - gap * height;
            sheet.bar((panel.at_x(from), top), (panel.at_x(to), bottom), color);
        }
        from = to;
    }
}
