//! Diagnostics for scenario files: errors and warnings with a location and a suggested fix.
//!
//! Lowering continues after a problem. Each problem has a key path (`timeline[2].crash.kind`) and a
//! span in the file or command-line option that caused it.

use std::{fmt, ops::Range, sync::OnceLock};

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};

use crate::secrets::{self, SourceKind};

/// Maximum number of problems shown.
const MAX_SHOWN: usize = 100;

/// Maximum number of problems kept in memory.
pub(crate) const MAX_KEPT: usize = 1000;

/// Longer lines are truncated around the highlighted span.
const MAX_LINE_BYTES: usize = 1000;

/// A byte range in one of the source texts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SourceSpan {
    /// Index of the text in the [`SourceMap`]. For a scenario, 0 is the file.
    pub text_index: usize,
    /// Start offset, inclusive.
    pub from: usize,
    /// End offset, exclusive.
    pub to: usize,
}

impl SourceSpan {
    /// Returns the byte range.
    pub const fn range(self) -> Range<usize> {
        self.from..self.to
    }
}

/// The source texts that problems refer to: the file, then one text per command-line option.
#[derive(Clone, Default)]
pub struct SourceMap {
    /// Names and texts.
    pub(crate) all: Vec<(String, String)>,
    kind: SourceKind,
    /// Byte offsets of the line endings in each text.
    line_ends: OnceLock<Vec<Vec<usize>>>,
    /// Byte ranges in each text that may contain secrets.
    secrets: OnceLock<Vec<Vec<Range<usize>>>>,
}

impl SourceMap {
    /// Creates a source map for a scenario and its overrides.
    pub fn new(all: Vec<(String, String)>) -> Self {
        Self { all, ..Self::default() }
    }

    /// Creates a source map from the names and contents of product config files. These are redacted
    /// more aggressively than scenarios, because secrets can appear anywhere.
    pub fn of_products<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let all = files.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned()));
        Self { all: all.collect(), kind: SourceKind::Configuration, ..Self::default() }
    }

    /// Returns the 1-based line number on which a span starts.
    pub fn line(&self, span: SourceSpan) -> u32 {
        let ends = |(_, text): &(String, String)| {
            text.match_indices('\n').map(|(at, _)| at).collect::<Vec<_>>()
        };
        let line_ends = self.line_ends.get_or_init(|| self.all.iter().map(ends).collect());
        let before = |ends: &Vec<usize>| ends.partition_point(|end| *end < span.from) as u32;
        line_ends.get(span.text_index).map_or(0, |ends| 1 + before(ends))
    }

    /// Returns `remark` with any secrets from the line at byte `at` redacted.
    pub fn without_secrets(&self, text_index: usize, at: usize, remark: &str) -> String {
        let Some((_, whole)) = self.all.get(text_index) else { return remark.to_owned() };
        let (start, line) = line_at(whole, at);
        secrets::redact_message(remark, line, &self.redacted(text_index, start, line))
    }

    /// Returns `words` with any secrets from the line at byte `at` or earlier lines redacted. Use
    /// this for text that can quote several lines, such as a key path.
    pub fn without_secrets_above(&self, text_index: usize, at: usize, words: &str) -> String {
        let Some((_, whole)) = self.all.get(text_index) else { return words.to_owned() };
        let (start, line) = line_at(whole, at);
        let above = &whole[..start + line.len()];
        secrets::redact_message(words, above, &self.redacted(text_index, 0, above))
    }

    /// Returns `line`, which starts at byte `start`, with secrets redacted.
    fn redacted(&self, text_index: usize, start: usize, line: &str) -> String {
        let of = |(_, text): &(String, String)| secrets::secret_ranges(text, self.kind);
        let secret = self.secrets.get_or_init(|| self.all.iter().map(of).collect());
        match (self.all.get(text_index), secret.get(text_index)) {
            (Some((_, whole)), Some(secret)) => {
                secrets::redact_range(whole, start..start + line.len(), secret, self.kind)
            }
            _ => String::new(),
        }
    }
}

/// Returns the start offset and text of the line containing byte `at`. Long lines are truncated.
fn line_at(text: &str, at: usize) -> (usize, &str) {
    let at = floor_char_boundary(text, at);
    let start = text[..at].rfind('\n').map_or(0, |i| i + 1);
    let end = text[at..].find('\n').map_or(text.len(), |i| at + i);
    truncate_line(text[start..end].trim_end_matches('\r'), start, at)
}

/// Returns the nearest character boundary at or before byte `at`.
pub(crate) fn floor_char_boundary(text: &str, mut at: usize) -> usize {
    at = at.min(text.len());
    while !text.is_char_boundary(at) {
        at -= 1;
    }
    at
}

/// Truncates a long line, which starts at byte `start`, around byte `at`. Returns the new start
/// offset and text.
fn truncate_line(line: &str, start: usize, at: usize) -> (usize, &str) {
    if line.len() <= MAX_LINE_BYTES {
        return (start, line);
    }
    let at = (at - start).min(line.len());
    let from = floor_char_boundary(line, at.saturating_sub(MAX_LINE_BYTES / 2));
    let to = floor_char_boundary(line, at + MAX_LINE_BYTES / 2);
    (start + from, &line[from..to])
}

/// The severity of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The scenario cannot run.
    Error,
    /// The scenario runs, but probably not as intended.
    Warning,
}

/// An error or warning at a source location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Whether this is an error or a warning.
    pub severity: Severity,
    /// The message, prefixed with the key path.
    pub message: String,
    /// A short label for the highlighted span, such as a suggested spelling.
    pub label: String,
    /// An optional suggested fix or explanation.
    pub help: Option<String>,
    /// The file name or command-line option.
    pub source: String,
    /// The 1-based line number.
    pub line: u32,
    /// The 1-based column, in characters.
    pub column: u32,
    /// The source line, with secrets redacted.
    pub quoted: String,
    /// The highlighted byte range in [`Self::quoted`].
    pub marked: (usize, usize),
    /// The location in the source texts.
    pub span: SourceSpan,
}

impl Problem {
    /// Creates a problem at `span`, with `label` shown under the highlight. Secrets are redacted
    /// from the message, label, help and quoted line.
    pub fn new(
        texts: &SourceMap,
        severity: Severity,
        span: SourceSpan,
        message: &str,
        label: &str,
        help: Option<&str>,
    ) -> Self {
        let nothing = (String::new(), String::new());
        let (source, text) = texts.all.get(span.text_index).unwrap_or(&nothing);
        let from = floor_char_boundary(text, span.from);
        let line_start = text[..from].rfind('\n').map_or(0, |i| i + 1);
        let column = text[line_start..from].chars().count() as u32 + 1;
        let (start, line) = line_at(text, from);
        let shown = texts.redacted(span.text_index, start, line);
        // The highlighted value can span several lines, and the message can quote any part of it.
        let end = floor_char_boundary(text, span.to).max(start + line.len());
        let (all, all_shown) =
            (&text[start..end], texts.redacted(span.text_index, start, &text[start..end]));
        let without = |words: &str| secrets::redact_message(words, all, &all_shown);
        let from_in_line = (from - start).min(line.len());
        let to = floor_char_boundary(text, span.to.max(from)).min(start + line.len());
        Self {
            severity,
            message: without(message),
            label: without(label),
            // The help for a product's file never quotes the file.
            help: match texts.kind {
                SourceKind::Scenario => help.map(without),
                SourceKind::Configuration => help.map(str::to_owned),
            },
            source: source.clone(),
            line: texts.line(span),
            column,
            marked: (from_in_line, to.saturating_sub(start).max(from_in_line)),
            quoted: shown,
            span,
        }
    }

    /// Renders the problem with its source line, in the style of rustc.
    pub fn render(&self, colour: bool) -> String {
        let level = match self.severity {
            Severity::Error => Level::ERROR,
            Severity::Warning => Level::WARNING,
        };
        let label = (!self.label.is_empty()).then_some(self.label.as_str());
        let annotation = AnnotationKind::Primary.span(self.marked.0..self.marked.1).label(label);
        let snippet = Snippet::source(&self.quoted)
            .line_start(self.line as usize)
            .path(&self.source)
            .annotation(annotation);
        let title = level.primary_title(&self.message);
        // A problem that quotes and marks nothing is about the whole file.
        let mut group: Group = if self.quoted.is_empty() && label.is_none() && self.line == 1 {
            title.element(annotate_snippets::Origin::path(&self.source))
        } else {
            title.element(snippet)
        };
        if let Some(help) = &self.help {
            group = group.element(Level::HELP.message(help));
        }
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() };
        renderer.render(&[group])
    }
}

/// All problems in a scenario, in source order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems(pub Vec<Problem>);

impl Problems {
    /// Returns whether there are no problems.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the messages joined on one line, without source snippets.
    pub fn one_line(&self) -> String {
        let all: Vec<&str> = self.0.iter().take(MAX_SHOWN).map(|p| p.message.as_str()).collect();
        all.join("; ")
    }

    /// Renders up to 100 problems in the style of rustc.
    pub fn render(&self, colour: bool) -> String {
        let mut out = String::new();
        for problem in self.0.iter().take(MAX_SHOWN) {
            out.push_str(problem.render(colour).trim_end());
            out.push_str("\n\n");
        }
        if self.0.len() > MAX_SHOWN {
            out += &format!("... and {} more\n", self.0.len() - MAX_SHOWN);
        }
        out
    }
}

impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.render(false).trim_end())
    }
}

impl std::error::Error for Problems {}
