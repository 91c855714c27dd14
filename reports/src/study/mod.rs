//! Reports for parameter sweeps and tuning searches.
//!
//! A [`Study`] is a list of points, each a combination of settings with its report. All output is
//! derived from the study alone, so it is deterministic.

mod csv;
mod document;
mod json;
mod plots;
mod screen;
mod summary;
mod words;

#[cfg(test)]
mod tests;

pub use crate::keys::words as key_words;
use summary::StudySummary;
use wavetank_sim_core::sanitize::sanitize;

use crate::{
    dissemination::Curves,
    format::{RenderOptions, json::pretty},
    plots::Plot,
    report::{OrderedMap, Report, Statistic},
    stages::Stages,
    terminal::TextPage,
};

/// The schema of [`Study::json`].
pub const SCHEMA: &str = "wavetank.sweep-summary/1";

/// The results of a sweep, and the metrics to show.
#[derive(Clone, Debug, PartialEq)]
pub struct Study {
    /// The scenario name.
    pub title: String,
    /// The varied keys, as written: `cluster.config.gossip_interval`.
    pub keys: Vec<String>,
    /// The metrics to tabulate and plot.
    pub statistics: Vec<Statistic>,
    /// The metrics that were requested by name. If there are any, the terminal summary shows no
    /// other results.
    pub requested: Vec<Statistic>,
    /// The points, in the order of the cross product.
    pub points: Vec<StudyPoint>,
}

/// One combination of values.
#[derive(Clone, Debug, PartialEq)]
pub struct StudyPoint {
    /// The value of each key, as written.
    pub values: Vec<String>,
    /// The report over all seeds at this point.
    pub report: Report,
    /// Whether all thresholds pass, or `None` if there are no thresholds.
    pub passed: Option<bool>,
}

impl Study {
    /// Renders a terminal summary. A large sweep shows only the best points that fit on one screen.
    /// With `full`, all metrics for all points are listed first.
    pub fn text(&self, options: &RenderOptions) -> String {
        let summary = StudySummary::new(self);
        let mut text = TextPage::new(options.width, options.color);
        if options.full {
            text.document(&document::build(&summary));
        }
        summary.write(&mut text, options);
        sanitize(&text.out, options.color).into_owned()
    }

    /// Renders Markdown that fits in a pull request comment.
    pub fn markdown(&self) -> String {
        document::build(&StudySummary::new(self)).markdown()
    }

    /// Renders every point's metrics, confidence intervals and threshold results as JSON with the
    /// schema [`SCHEMA`].
    pub fn json(&self) -> String {
        pretty(&json::root(&StudySummary::new(self)))
    }

    /// Renders a self-contained HTML report with the given plots.
    pub fn html(&self, plots: &[Plot]) -> String {
        let summary = StudySummary::new(self);
        let json = serde_json::to_string(&json::root(&summary)).unwrap_or_default();
        document::build(&summary).html(plots, &json)
    }

    /// Returns the dissemination curve of each point, or `None` if no message spread.
    pub fn dissemination(&self) -> Option<Curves> {
        Curves::new(self.labeled_reports())
    }

    /// Returns the stages of DNS staleness at each point, or `None` if DNS was never stale.
    pub fn stages(&self) -> Option<Stages> {
        Stages::new(self.labeled_reports())
    }

    /// Returns the label and the report of each point.
    pub fn labeled_reports(&self) -> Vec<(String, &Report)> {
        let summary = StudySummary::new(self);
        let label = |i| if self.keys.is_empty() { self.title.clone() } else { summary.settings(i) };
        self.points.iter().enumerate().map(|(i, point)| (label(i), &point.report)).collect()
    }

    /// The settings of a point by key.
    fn settings(&self, point: usize) -> OrderedMap<&str> {
        let values = self.points[point].values.iter().map(String::as_str);
        self.keys.iter().cloned().zip(values).collect()
    }
}
