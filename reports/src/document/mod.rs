//! The document model of all reports: sentences, tables, notes and commands under headings.
//!
//! Runs, sweeps, comparisons and searches are all made into a [`Document`], which one writer each
//! turns into text, Markdown and HTML. The short screen on a terminal is not made from it, but by a
//! module for each kind of report.

mod headline;
mod html;
pub(crate) mod markdown;
mod table;
mod text;

use serde::Serialize;
use wavetank_sim_core::sanitize::sanitize_plain;

use crate::{plots::Plot, replay::Replay, terminal::Tone};

pub use headline::{Headline, MetricByRun};
pub use table::{Cell, Table};

/// A report for people.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Document {
    /// What it is about.
    pub title: String,
    /// Whether the verdict is good or bad news.
    pub tone: Tone,
    /// The result in a sentence without a full stop.
    pub verdict: String,
    /// Facts for one line below the title.
    pub facts: Vec<String>,
    /// The sections.
    pub sections: Vec<Section>,
    /// What the report was made from, such as version and hash: names and values.
    pub origin: Vec<(&'static str, String)>,
    /// The file beside it that holds what tables leave out.
    pub file: &'static str,
}

/// A section.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Section {
    /// Its heading; may be empty.
    pub title: String,
    /// Where it is shown.
    pub visibility: Visibility,
    /// Its content.
    pub blocks: Vec<Block>,
}

/// Where a section is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Visibility {
    /// In Markdown and HTML. On a terminal the short screen shows the same in its own way.
    NotInText,
    /// In all formats.
    Everywhere,
    /// In all formats; folded where the format allows it.
    Folded,
    /// Only on an HTML page.
    HtmlOnly,
    /// Only on a terminal.
    TextOnly,
}

/// A block of a section.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "kind", content = "it", rename_all = "lowercase")]
pub enum Block {
    /// A paragraph.
    Text(String),
    /// Small print, a line each.
    Notes(Vec<String>),
    /// Subjects, each with its tone and whole sentences.
    Answers(Vec<(String, Tone, Vec<String>)>),
    /// A table.
    Table(Table),
    /// The name of a language, and lines in it.
    Code(&'static str, String),
}

impl Block {
    fn is_empty(&self) -> bool {
        match self {
            Self::Text(text) | Self::Code(_, text) => text.is_empty(),
            Self::Notes(notes) => notes.is_empty(),
            Self::Answers(answers) => answers.is_empty(),
            Self::Table(table) => table.rows.is_empty(),
        }
    }
}

impl Document {
    /// Adds a section without its empty blocks; if all are empty, there is no section.
    pub fn add(&mut self, visibility: Visibility, title: &str, mut blocks: Vec<Block>) {
        blocks.retain(|block| !block.is_empty());
        if !blocks.is_empty() {
            self.sections.push(Section { title: title.to_owned(), visibility, blocks });
        }
    }

    /// As Markdown that fits the comment of a pull request.
    pub fn markdown(&self) -> String {
        sanitize_plain(&markdown::render(self)).into_owned()
    }

    /// One self-contained page, with these plots and the report as JSON for programs.
    pub fn html(&self, plots: &[Plot], json: &str) -> String {
        html::render(self, plots, json, None)
    }

    /// The same, beginning with a headline and a run to be replayed.
    pub(crate) fn html_of_runs(
        &self,
        plots: &[Plot],
        json: &str,
        headline: &Headline,
        replay: Option<&Replay>,
    ) -> String {
        html::render(self, plots, json, Some((headline, replay)))
    }
}
