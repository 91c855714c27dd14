//! The layout of plots with one row per node over simulated time.

use wavetank_protocol::Nanos;

use super::{
    sheet::{Anchor, EDGE, Font, INK, Panel, Rgb, Sheet, WIDTH, shorten, widest},
    ticks::Axis,
};

const ROW_HEIGHT: f64 = 28.0;
/// The height of the tallest bar in a row.
pub(super) const BAR_HEIGHT: f64 = 13.0;
/// The light vermilion that marks bad periods.
pub(super) const SHADE: Rgb = Rgb(0xF8, 0xE5, 0xD6);

/// Draws the shaded periods, the names and the time axis. `fill` draws a row, given its index and
/// its vertical center.
pub(super) fn draw(
    sheet: &mut Sheet,
    names: &[&str],
    end: Nanos,
    shaded: &[(Nanos, Nanos)],
    fill: impl Fn(&mut Sheet, &Panel, usize, f64),
) {
    let names: Vec<_> = names.iter().map(|name| shorten(name, Font::TEXT, 120.0)).collect();
    let left = EDGE + 6.0 + widest(&names, Font::TEXT);
    let ((x, unit), top) = (Axis::time(0.0, end as f64, 5), sheet.height + 6.0);
    let bottom = top + ROW_HEIGHT * names.len() as f64 + 4.0;
    let panel = Panel { left, right: WIDTH - 18.0, top, bottom, x, y: Axis::percent() };
    for &(from, to) in shaded {
        sheet.bar((panel.at_x(from as f64), top), (panel.at_x(to as f64), bottom), SHADE);
    }
    for (row, name) in names.iter().enumerate() {
        let y = top + ROW_HEIGHT * (row + 1) as f64 - BAR_HEIGHT / 2.0;
        sheet.text((left - 6.0, y), name, Anchor::End, INK);
        fill(sheet, &panel, row, y);
    }
    sheet.x_axis(&panel, Some(&format!("time ({unit})")));
}
