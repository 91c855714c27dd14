//! Problems of a scenario: what is wrong, where, and what to write instead.
//!
//! Lowering never stops at the first problem. Each problem carries its place twice: as a path of
//! keys (`timeline[2].crash.kind`) and as a span of the text it came from, which is the file or one
//! of the command line's options.

use std::{fmt, ops::Range, sync::OnceLock};

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};

use crate::secrets::{self, SourceKind};

/// Largest number of problems that are shown.
const MAX_SHOWN: usize = 100;

/// Largest number of problems that are kept in memory.
pub(crate) const MAX_KEPT: usize = 1000;

/// Longer lines are cut around the marked place.
const MAX_LINE_BYTES: usize = 1000;

/// A stretch of one of the texts, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SourceSpan {
    /// Index of the text in the [`SourceMap`]; of a scenario 0 is the file.
    pub text_index: usize,
    /// First byte.
    pub from: usize,
    /// After the last byte.
    pub to: usize,
}

impl SourceSpan {
    /// Its bytes.
    pub const fn range(self) -> Range<usize> {
        self.from..self.to
    }
}

/// The texts that problems point into: the file first, then one per option.
#[derive(Clone, Default)]
pub struct SourceMap {
    /// Names and texts.
    pub(crate) all: Vec<(String, String)>,
    kind: SourceKind,
    /// The bytes at which the lines of each text end.
    line_ends: OnceLock<Vec<Vec<usize>>>,
    /// The ranges of each text that may be secrets.
    secrets: OnceLock<Vec<Vec<Range<usize>>>>,
}

impl SourceMap {
    /// Of a scenario.
    pub(crate) fn new(all: Vec<(String, String)>) -> Self {
        Self { all, ..Self::default() }
    }

    /// Configuration files of products, by name. Problems show less of them, as they may hold
    /// secrets anywhere.
    pub fn of_products<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let all = files.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned()));
        Self { all: all.collect(), kind: SourceKind::Configuration, ..Self::default() }
    }

    /// The line of a span, from 1.
    pub fn line(&self, span: SourceSpan) -> u32 {
        let ends = |(_, text): &(String, String)| {
            text.match_indices('\n').map(|(at, _)| at).collect::<Vec<_>>()
        };
        let line_ends = self.line_ends.get_or_init(|| self.all.iter().map(ends).collect());
        let before = |ends: &Vec<usize>| ends.partition_point(|end| *end < span.from) as u32;
        line_ends.get(span.text_index).map_or(0, |ends| 1 + before(ends))
    }

    /// A remark about byte `at` of a text, without the secrets of that byte's line.
    pub fn without_secrets(&self, text_index: usize, at: usize, remark: &str) -> String {
        let Some((_, whole)) = self.all.get(text_index) else { return remark.to_owned() };
        let (start, line) = line_at(whole, at);
        secrets::redact_message(remark, line, &self.redacted(text_index, start, line))
    }

    /// Words that may repeat parts of the line of byte `at` and of those above, such as the path of
    /// a key, without the secrets of these lines.
    pub fn without_secrets_above(&self, text_index: usize, at: usize, words: &str) -> String {
        let Some((_, whole)) = self.all.get(text_index) else { return words.to_owned() };
        let (start, line) = line_at(whole, at);
        let above = &whole[..start + line.len()];
        secrets::redact_message(words, above, &self.redacted(text_index, 0, above))
    }

    /// `line`, which starts at byte `start`, with its secrets redacted.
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

/// The byte at which the line around byte `at` starts, and the line; a long one is cut.
fn line_at(text: &str, at: usize) -> (usize, &str) {
    let at = floor_char_boundary(text, at);
    let start = text[..at].rfind('\n').map_or(0, |i| i + 1);
    let end = text[at..].find('\n').map_or(text.len(), |i| at + i);
    cut_line(text[start..end].trim_end_matches('\r'), start, at)
}

/// The nearest character boundary at or before a byte.
pub(crate) fn floor_char_boundary(text: &str, mut at: usize) -> usize {
    at = at.min(text.len());
    while !text.is_char_boundary(at) {
        at -= 1;
    }
    at
}

/// Cuts a long line, which starts at byte `start`, around byte `at`. Returns where the rest starts,
/// and the rest.
fn cut_line(line: &str, start: usize, at: usize) -> (usize, &str) {
    if line.len() <= MAX_LINE_BYTES {
        return (start, line);
    }
    let at = (at - start).min(line.len());
    let from = floor_char_boundary(line, at.saturating_sub(MAX_LINE_BYTES / 2));
    let to = floor_char_boundary(line, at + MAX_LINE_BYTES / 2);
    (start + from, &line[from..to])
}

/// How bad it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Nothing is simulated.
    Error,
    /// It runs, but probably not as meant.
    Warning,
}

/// An error or a warning about one place of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// How bad it is.
    pub severity: Severity,
    /// What is wrong, with the path of keys in front.
    pub message: String,
    /// What the marked place should be, short; often the nearest valid spelling.
    pub label: String,
    /// What to write instead, or why.
    pub help: Option<String>,
    /// Name of the file, or the option.
    pub source: String,
    /// Line, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
    /// The line itself, as the message quotes it.
    pub quoted: String,
    /// The marked bytes of [`Self::quoted`].
    pub marked: (usize, usize),
}

impl Problem {
    /// Locates a problem in its text; `label` stands under the marked place. Secrets are redacted
    /// in all texts of the problem and in the quoted line.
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
        // The marked value may go on over further lines, and the message may repeat any of it.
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
            help: help.map(without),
            source: source.clone(),
            line: texts.line(span),
            column,
            marked: (from_in_line, to.saturating_sub(start).max(from_in_line)),
            quoted: shown,
        }
    }

    /// The problem with its line of text, as rustc shows errors.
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
        let mut group: Group = level.primary_title(&self.message).element(snippet);
        if let Some(help) = &self.help {
            group = group.element(Level::HELP.message(help));
        }
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() };
        renderer.render(&[group])
    }
}

/// All problems of a scenario, in the order of their places.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems(pub Vec<Problem>);

impl Problems {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The messages alone, on one line.
    pub fn one_line(&self) -> String {
        let all: Vec<&str> = self.0.iter().take(MAX_SHOWN).map(|p| p.message.as_str()).collect();
        all.join("; ")
    }

    /// The problems one after another, as rustc shows errors.
    pub fn render(&self, colour: bool) -> String {
        let mut out = String::new();
        for problem in self.0.iter().take(MAX_SHOWN) {
            out.push_str(problem.render(colour).trim_end());
            out.push_str("\n\n");
        }
        if self.0.len() > MAX_SHOWN {
            let more = self.0.len() - MAX_SHOWN;
            out.push_str("... and ");
            out.push_str(&more.to_string());
            out.push_str(" more\n");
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
