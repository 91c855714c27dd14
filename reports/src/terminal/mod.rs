//! What all text for a terminal is made with: a page of lines, styles, and the tone of a statement.

pub(crate) mod bars;
pub(crate) mod lines;

use serde::{Deserialize, Serialize};

use lines::{without_controls, wrap_to};

pub use lines::{clip, wrap};

/// Width in columns if it is not known, as in a pipe.
const WIDTH: usize = 80;
/// Largest number of lines of a verdict, which is reached only with long names.
const MAX_VERDICT_LINES: usize = 5;

/// Styles for [`TextPage::style`] and [`TextPage::paragraph`], as codes of ANSI terminals.
pub mod style {
    /// Ordinary text.
    pub const NONE: &str = "";
    /// Titles.
    pub const BOLD: &str = "1";
    /// What matters less.
    pub const FAINT: &str = "2";
    /// Bad news.
    pub const RED: &str = "31";
    /// Good news.
    pub const GREEN: &str = "32";
    /// Warnings.
    pub const YELLOW: &str = "33";
    /// Remarks.
    pub const CYAN: &str = "36";
    /// A bad verdict.
    pub const BOLD_RED: &str = "1;31";
    /// A good verdict.
    pub const BOLD_GREEN: &str = "1;32";
}

/// Whether a statement is good or bad news.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    /// Neither: a fact.
    #[default]
    Plain,
    /// Good news.
    Good,
    /// Bad news.
    Bad,
}

impl Tone {
    /// The mark before a verdict, and its style on a terminal.
    pub fn mark(self) -> (&'static str, &'static str) {
        match self {
            Self::Good => ("✓", style::BOLD_GREEN),
            Self::Bad => ("✗", style::BOLD_RED),
            Self::Plain => ("○", style::BOLD),
        }
    }

    /// The mark of a verdict in Markdown.
    pub fn emoji(self) -> &'static str {
        match self {
            Self::Good => "✅",
            Self::Bad => "❌",
            Self::Plain => "🌊",
        }
    }
}

/// Text that is written for a terminal.
#[derive(Clone, Debug)]
pub struct TextPage {
    /// The text so far.
    pub out: String,
    /// Whether it may have colours.
    pub color: bool,
    /// Width in columns.
    pub width: usize,
}

impl TextPage {
    /// An empty page of at least 40 columns; `width` is 0 if it is not known.
    pub fn new(width: usize, color: bool) -> Self {
        let width = if width == 0 { WIDTH } else { width.max(40) };
        Self { out: String::new(), color, width }
    }

    /// An empty page without colours.
    pub fn plain(width: usize) -> Self {
        Self::new(width, false)
    }

    /// Adds a line, without blanks at its end.
    pub fn line(&mut self, text: &str) {
        self.out.push_str(text.trim_end());
        self.out.push('\n');
    }

    /// A text in an ANSI style, if colours are wanted.
    pub fn style(&self, code: &str, text: &str) -> String {
        if self.color && !code.is_empty() {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    }

    /// Adds a title, with an empty line above it.
    pub fn heading(&mut self, text: &str) {
        if !self.out.is_empty() {
            self.line("");
        }
        self.line(&self.style(style::BOLD, text));
    }

    /// Adds a paragraph, wrapped at spaces but not at non-breaking ones. Its lines are indented,
    /// continued ones by two more.
    pub fn paragraph(&mut self, indent: usize, style: &str, text: &str) {
        for (i, line) in
            wrap(&without_controls(text), self.width - indent - 2).into_iter().enumerate()
        {
            let indent = if i == 0 { indent } else { indent + 2 };
            let line = self.style(style, &line.replace('\u{a0}', " "));
            self.line(&format!("{}{line}", " ".repeat(indent)));
        }
    }

    /// Adds a verdict, as the last sentence.
    pub fn verdict(&mut self, tone: Tone, sentence: &str) {
        let (mark, style) = tone.mark();
        let text = without_controls(&format!("{mark} {sentence}."));
        for (i, line) in wrap_to(&text, self.width - 2, MAX_VERDICT_LINES).iter().enumerate() {
            let indent = if i == 0 { "" } else { "  " };
            self.line(&format!("{indent}{}", self.style(style, line)));
        }
    }
}
