//! Reports on sweeps and searches: points of settings, each with the report of its seeds.
//!
//! Tables, files, plots and a page are made from a [`Study`] alone, so equal studies give equal
//! bytes. [`front`] shows the trade-off between goals, [`robustness`] how a result depends on loss
//! and latency.

mod csv;
mod document;
mod effects;
pub mod front;
mod json;
mod plots;
pub mod robustness;
mod screen;
mod sentence;
mod summary;
mod words;

#[cfg(test)]
mod tests;

pub use crate::keys::words as key_words;
use summary::StudySummary;
use wavetank_sim_core::sanitize::sanitize;

use crate::{
    format::{RenderOptions, json::pretty},
    plots::Plot,
    report::{Figure, OrderedMap, Report},
    terminal::TextPage,
};

/// The schema of [`Study::json`].
pub const SCHEMA: &str = "wavetank.sweep-summary/1";

/// Points of settings, and the figures to show.
#[derive(Clone, Debug, PartialEq)]
pub struct Study {
    /// What was swept: the scenario's name.
    pub title: String,
    /// The varied keys, as written: `cluster.config.gossip_interval`.
    pub keys: Vec<String>,
    /// The figures to tabulate and plot.
    pub figures: Vec<Figure>,
    /// The points, in the order of the cross product.
    pub points: Vec<StudyPoint>,
}

/// One combination of values.
#[derive(Clone, Debug, PartialEq)]
pub struct StudyPoint {
    /// By key, as written.
    pub values: Vec<String>,
    /// All seeds of this point, pooled and judged.
    pub report: Report,
    /// Whether all thresholds hold; `None` without thresholds.
    pub passed: Option<bool>,
}

impl Study {
    /// For a terminal: the points and the summary, on 24 lines. If there are too many points, the
    /// best ones are shown and the others counted. With `full` all figures of all points stand
    /// before it.
    pub fn text(&self, options: &RenderOptions) -> String {
        let summary = StudySummary::new(self);
        let mut text = TextPage::new(options.width, options.color);
        if options.full {
            text.document(&document::build(&summary));
        }
        screen::write(&mut text, &summary, options);
        sanitize(&text.out, options.color).into_owned()
    }

    /// The same as Markdown that fits the comment of a pull request.
    pub fn markdown(&self) -> String {
        document::build(&StudySummary::new(self)).markdown()
    }

    /// The figures of every point with their intervals, verdicts and pooled metrics; schema
    /// [`SCHEMA`].
    pub fn json(&self) -> String {
        pretty(&json::root(&StudySummary::new(self)))
    }

    /// One self-contained HTML page with these plots.
    pub fn html(&self, plots: &[Plot]) -> String {
        let summary = StudySummary::new(self);
        let json = serde_json::to_string(&json::root(&summary)).unwrap_or_default();
        document::build(&summary).html(plots, &json)
    }

    /// The settings of a point by key.
    fn settings(&self, point: usize) -> OrderedMap<&str> {
        let values = self.points[point].values.iter().map(String::as_str);
        self.keys.iter().cloned().zip(values).collect()
    }
}
