//! Text for a terminal: the answers on one small screen, with the verdict as the last line. With
//! `full` all metrics stand before it.

mod answers;
mod fit;
mod screen;
mod thresholds;

use super::RenderOptions;
use crate::{report::Report, terminal::TextPage};

pub use screen::MAX_LINES;

pub(super) fn render(report: &Report, options: &RenderOptions) -> String {
    let mut page = TextPage::new(options.width, options.color);
    if options.full {
        page.document(&report.document(options.scenario.as_deref()));
    }
    screen::write(&mut page, report, options);
    page.out
}
