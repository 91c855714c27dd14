//! The files of an import, and the problems found in them.
//!
//! Readers of HCL, JSON, YAML and flags all return [`Node`]s, so that the modules of products do
//! not depend on a syntax. Every key and value knows its place, which origins, notes and problems
//! refer to. Whatever is shown of a file goes through [`SourceMap`], which redacts secrets.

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

/// Largest number of problems that are kept.
const MAX_PROBLEMS: usize = 100;

/// A place in a file.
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
    /// The files, without problems.
    pub fn new(files: &'a [File<'a>]) -> Self {
        let texts = SourceMap::of_products(files.iter().map(|f| (f.name, f.text)));
        Self { files, texts, problems: Vec::new() }
    }

    /// The files.
    pub fn files(&self) -> &'a [File<'a>] {
        self.files
    }

    /// The text of a file.
    pub fn text(&self, file: usize) -> &'a str {
        self.files.get(file).map_or("", |f| f.text)
    }

    /// `words` about a place, without the secrets of its line.
    pub fn redacted(&self, at: SourceSpan, words: &str) -> String {
        self.texts.without_secrets(at.text_index, at.from, words)
    }

    /// The path of a key at `at`, without secrets.
    pub fn redacted_path(&self, at: SourceSpan, path: &str) -> String {
        self.texts.without_secrets_above(at.text_index, at.from, path)
    }

    /// The line of a place, from 1.
    pub fn line(&self, at: SourceSpan) -> u32 {
        self.texts.line(at)
    }

    /// The name of the file of a place.
    pub fn file_name(&self, at: SourceSpan) -> String {
        self.files.get(at.text_index).map_or_else(String::new, |f| f.name.to_owned())
    }

    /// File and line of a place: `server.hcl:12`.
    pub fn place(&self, at: SourceSpan) -> String {
        format!("{}:{}", self.file_name(at), self.line(at))
    }

    /// Adds a problem: what is wrong, the label under the marked place, and what to do.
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

    /// Adds an error of a file's syntax. If it is in a template, the problem is that the template
    /// was not rendered.
    pub fn syntax_error(&mut self, file: usize, error: SyntaxError) {
        let SyntaxError { at, message, label, help } = error;
        let span = span(file, at.clone());
        if in_template(self.text(file), &at) {
            let message = "cannot import an unrendered template";
            return self.problem(span, message, "here", Some(RENDER_HINT));
        }
        self.problem(span, message, label, Some(help.as_str()).filter(|help| !help.is_empty()));
    }

    /// Whether there was a problem.
    pub fn has_problems(&self) -> bool {
        !self.problems.is_empty()
    }

    /// The problems, in the order of the files.
    pub fn into_problems(mut self) -> Problems {
        let files = self.files;
        let index = |p: &Problem| files.iter().position(|f| f.name == p.source);
        self.problems.sort_by_key(|p| (index(p), p.line, p.column));
        Problems(self.problems)
    }
}
