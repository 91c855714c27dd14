//! The document model shared by all reports: sections of text, tables, notes and commands.
//!
//! Runs, sweeps, comparisons and searches each produce a [`Document`], which can be rendered as
//! text, Markdown or HTML. Terminal summaries do not use this model; each kind of report has its
//! own.

mod dissemination;
mod headline;
pub(crate) mod html;
mod incident;
mod layout;
pub(crate) mod markdown;
mod table;
mod text;
mod value;

use serde::Serialize;
use wavetank_sim_core::sanitize::sanitize_plain;

use crate::{plots::Plot, terminal::Tone};

pub use headline::{Headline, MetricByRun};
pub use incident::Incident;
pub use table::{Cell, Table};
pub use value::Value;

/// The title of the section that HTML reports show first.
pub(crate) const LEAD_SECTION: &str = "Scorecard";

/// A human-readable report.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Document {
    /// The title.
    pub title: String,
    /// Whether the verdict is good, bad or neutral.
    pub tone: Tone,
    /// The overall result, as a sentence without a final period.
    pub verdict: String,
    /// Short facts, shown on one line below the title.
    pub facts: Vec<String>,
    /// The sections.
    pub sections: Vec<Section>,
    /// Provenance, such as the version and scenario hash, as name-value pairs.
    pub origin: Vec<(&'static str, String)>,
    /// The name of the file that holds the rows omitted from tables.
    pub file: &'static str,
}

/// A section.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Section {
    /// The heading. May be empty.
    pub title: String,
    /// The formats that show the section.
    pub visibility: Visibility,
    /// The content.
    pub blocks: Vec<Block>,
}

/// The formats that show a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Visibility {
    /// Markdown and HTML. The terminal summary has its own layout for this content.
    NotInText,
    /// All formats.
    Everywhere,
    /// All formats, collapsed where the format supports it.
    Folded,
    /// HTML only.
    HtmlOnly,
    /// Text only.
    TextOnly,
}

/// A block of a section.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "kind", content = "it", rename_all = "lowercase")]
pub enum Block {
    /// A paragraph.
    Text(String),
    /// Footnotes, one per line.
    Notes(Vec<String>),
    /// A table.
    Table(Table),
    /// A code block: the language and the code.
    Code(&'static str, String),
}

impl Block {
    fn is_empty(&self) -> bool {
        match self {
            Self::Text(text) | Self::Code(_, text) => text.is_empty(),
            Self::Notes(notes) => notes.is_empty(),
            Self::Table(table) => table.rows.is_empty(),
        }
    }
}

impl Document {
    /// Adds a section, dropping empty blocks. Does nothing if all blocks are empty.
    pub fn add(&mut self, visibility: Visibility, title: &str, mut blocks: Vec<Block>) {
        blocks.retain(|block| !block.is_empty());
        if !blocks.is_empty() {
            self.sections.push(Section { title: title.to_owned(), visibility, blocks });
        }
    }

    /// Renders the document as Markdown that fits in a pull request comment.
    pub fn markdown(&self) -> String {
        sanitize_plain(&markdown::render(self)).into_owned()
    }

    /// Renders the document as a self-contained HTML page with the given plots and embedded JSON.
    pub fn html(&self, plots: &[Plot], json: &str) -> String {
        html::render(self, plots, json, None)
    }
}
