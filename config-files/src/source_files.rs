//! The input files of an import and the problems found in them.
//!
//! The HCL, JSON, YAML and flag parsers all return [`Node`]s, so the product modules are
//! independent of syntax. Every key and value has a source location for use in origins, notes and
//! problems. All file content shown to users passes through [`SourceMap`], which redacts secrets.

use std::ops::Range;

use wavetank_scenarios::{Problem, Problems, Severity, SourceMap};

pub use wavetank_scenarios::{
    SourceSpan,
    yaml::{MAX_DEPTH, Node, NodeKind, Pair, SyntaxError},
};

use crate::{
    File,
    placeholders::{RENDER_HINT, in_template},
};

/// Maximum number of problems to keep.
const MAX_PROBLEMS: usize = 100;

/// Creates a span from a file index and a byte range.
pub fn span(file: usize, range: Range<usize>) -> SourceSpan {
    SourceSpan { text_index: file, from: range.start, to: range.end }
}

/// The files of an import and the problems found in them.
pub struct SourceFiles<'a> {
    files: &'a [File<'a>],
    texts: SourceMap,
    problems: Vec<Problem>,
}

impl<'a> SourceFiles<'a> {
    /// Wraps `files` with an empty problem list.
    pub fn new(files: &'a [File<'a>]) -> Self {
        let texts = SourceMap::of_products(files.iter().map(|f| (f.name, f.text)));
        Self { files, texts, problems: Vec::new() }
    }

    /// Returns the input files.
    pub fn files(&self) -> &'a [File<'a>] {
        self.files
    }

    /// Returns the content of the file at index `file`.
    pub fn text(&self, file: usize) -> &'a str {
        self.files.get(file).map_or("", |f| f.text)
    }

    /// Removes from `words` any secrets that appear on the line at `at`.
    pub fn redacted(&self, at: SourceSpan, words: &str) -> String {
        self.texts.without_secrets(at.text_index, at.from, words)
    }

    /// Removes secrets from the path of the key at `at`.
    pub fn redacted_path(&self, at: SourceSpan, path: &str) -> String {
        self.texts.without_secrets_above(at.text_index, at.from, path)
    }

    /// Returns the line number of a span, starting at 1.
    pub fn line(&self, at: SourceSpan) -> u32 {
        self.texts.line(at)
    }

    /// Returns the file name of a span.
    pub fn file_name(&self, at: SourceSpan) -> String {
        self.files.get(at.text_index).map_or_else(String::new, |f| f.name.to_owned())
    }

    /// Formats a span's file and line, such as `server.hcl:12`.
    pub fn place(&self, at: SourceSpan) -> String {
        format!("{}:{}", self.file_name(at), self.line(at))
    }

    /// Adds an error with a message, a label for the highlighted span, and optional help.
    pub fn problem(
        &mut self,
        at: SourceSpan,
        message: impl Into<String>,
        label: impl Into<String>,
        help: Option<&str>,
    ) {
        if self.problems.len() < MAX_PROBLEMS {
            let (message, label) = (message.into(), label.into());
            let problem = Problem::new(&self.texts, Severity::Error, at, &message, &label, help);
            self.problems.push(problem);
        }
    }

    /// Returns a problem without a message that quotes the line at `at`.
    pub fn quote(&self, at: SourceSpan) -> Problem {
        Problem::new(&self.texts, Severity::Error, at, "", "", None)
    }

    /// Adds a syntax error. An error inside a template is reported as an unrendered template.
    pub fn syntax_error(&mut self, file: usize, error: SyntaxError) {
        let SyntaxError { at, message, label, help } = error;
        let span = span(file, at.clone());
        if in_template(self.text(file), &at) {
            let message = "cannot import an unrendered template";
            return self.problem(span, message, "here", Some(RENDER_HINT));
        }
        self.problem(span, message, label, Some(help.as_str()).filter(|help| !help.is_empty()));
    }

    /// Returns whether any problem has been reported.
    pub fn has_problems(&self) -> bool {
        !self.problems.is_empty()
    }

    /// Returns the number of problems so far.
    pub fn problem_count(&self) -> usize {
        self.problems.len()
    }

    /// Returns the problems, sorted by file and position.
    pub fn into_problems(mut self) -> Problems {
        let files = self.files;
        let index = |p: &Problem| files.iter().position(|f| f.name == p.source);
        self.problems.sort_by_key(|p| (index(p), p.line, p.column));
        Problems(self.problems)
    }
}
