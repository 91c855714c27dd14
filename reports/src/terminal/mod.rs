//! Building blocks for terminal output: a text buffer, ANSI styles and the tone of a result.

pub(crate) mod bars;
pub(crate) mod lines;

use serde::{Deserialize, Serialize};

use lines::without_controls;

pub use lines::wrap;

/// The default width in columns, used when the output is not a terminal.
const WIDTH: usize = 80;

/// ANSI style codes for [`TextPage::style`] and [`TextPage::paragraph`].
pub mod style {
    /// Ordinary text.
    pub const NONE: &str = "";
    /// Titles.
    pub const BOLD: &str = "1";
    /// Secondary information.
    pub const FAINT: &str = "2";
    /// Failures and problems.
    pub const RED: &str = "31";
    /// Successes.
    pub const GREEN: &str = "32";
    /// Warnings.
    pub const YELLOW: &str = "33";
    /// Notes.
    pub const CYAN: &str = "36";
    /// A failing verdict.
    pub const BOLD_RED: &str = "1;31";
    /// A passing verdict.
    pub const BOLD_GREEN: &str = "1;32";
}

/// Whether a result is good, bad or neutral.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    /// A neutral result.
    #[default]
    Plain,
    /// A good result.
    Good,
    /// A bad result.
    Bad,
}

impl Tone {
    /// Returns the symbol that precedes a verdict, and its ANSI style.
    pub fn mark(self) -> (&'static str, &'static str) {
        match self {
            Self::Good => ("✓", style::BOLD_GREEN),
            Self::Bad => ("✗", style::BOLD_RED),
            Self::Plain => ("○", style::BOLD),
        }
    }

    /// Returns the emoji that precedes a verdict in Markdown.
    pub fn emoji(self) -> &'static str {
        match self {
            Self::Good => "✅",
            Self::Bad => "❌",
            Self::Plain => "🌊",
        }
    }
}

/// A buffer of terminal output.
#[derive(Clone, Debug)]
pub struct TextPage {
    /// The text written so far.
    pub out: String,
    /// Whether to use ANSI colors.
    pub color: bool,
    /// Width in columns.
    pub width: usize,
}

impl TextPage {
    /// Creates an empty buffer that is at least 40 columns wide. A `width` of 0 selects the
    /// default.
    pub fn new(width: usize, color: bool) -> Self {
        let width = if width == 0 { WIDTH } else { width.max(40) };
        Self { out: String::new(), color, width }
    }

    /// Creates an empty buffer without colors.
    pub fn plain(width: usize) -> Self {
        Self::new(width, false)
    }

    /// Adds a line, removing trailing whitespace.
    pub fn line(&mut self, text: &str) {
        self.out.push_str(text.trim_end());
        self.out.push('\n');
    }

    /// Applies an ANSI style to `text` if colors are enabled.
    pub fn style(&self, code: &str, text: &str) -> String {
        if self.color && !code.is_empty() {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    }

    /// Adds a heading, preceded by a blank line.
    pub fn heading(&mut self, text: &str) {
        if !self.out.is_empty() {
            self.line("");
        }
        self.line(&self.style(style::BOLD, text));
    }

    /// Adds an indented paragraph, wrapped at ordinary spaces only. Continuation lines are indented
    /// by two more columns.
    pub fn paragraph(&mut self, indent: usize, style: &str, text: &str) {
        for (i, line) in
            wrap(&without_controls(text), self.width - indent - 2).into_iter().enumerate()
        {
            let indent = if i == 0 { indent } else { indent + 2 };
            let line = self.style(style, &line.replace('\u{a0}', " "));
            self.line(&format!("{}{line}", " ".repeat(indent)));
        }
    }
}
