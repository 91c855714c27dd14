//! The text format: a one-screen summary that ends with the verdict. With `full`, tables of all
//! metrics precede the summary.

mod answers;
mod fit;
mod problems;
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
