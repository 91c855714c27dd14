//! Terminal output: results go to stdout and everything else to stderr.

use std::{
    io::{self, ErrorKind, IsTerminal, Write},
    path::Path,
};

use clap::ValueEnum;
use serde_json::Value;
use wavetank::{
    Format, Problems, RenderOptions,
    output_folder::WrittenFiles,
    reports::{terminal::style, units::plural},
    sim_core::sanitize::{sanitize, sanitize_json},
};

use crate::{args::Common, exit::Failure};

/// When to use color.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Color {
    /// Use color on a terminal, unless `NO_COLOR` is set
    #[default]
    Auto,
    /// Always use color
    Always,
    /// Never use color
    Never,
}

/// The output streams and their terminal capabilities.
#[derive(Debug)]
pub struct Screen {
    /// Whether stdout uses color.
    pub color: bool,
    /// The width of stdout in columns, or 80 if it is not a terminal.
    pub width: usize,
    /// Whether stderr uses color.
    color_stderr: bool,
    quiet: bool,
    /// Whether long lines on stderr are wrapped. True on a terminal.
    wraps: bool,
    out: io::Stdout,
}

/// Default width in columns.
const WIDTH: usize = 80;

impl Screen {
    pub fn new(common: &Common) -> Self {
        let allowed = std::env::var_os("NO_COLOR").is_none_or(|v| v.is_empty());
        let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
        let on = |terminal: bool| match common.color {
            Color::Auto => terminal && allowed && !dumb,
            Color::Always => true,
            Color::Never => false,
        };
        Self {
            color: on(io::stdout().is_terminal()),
            width: console::Term::stdout().size_checked().map_or(WIDTH, |(_, width)| width.into()),
            color_stderr: on(io::stderr().is_terminal()),
            quiet: common.quiet,
            wraps: io::stderr().is_terminal(),
            out: io::stdout(),
        }
    }

    /// Returns whether progress should be shown.
    pub fn shows_progress(&self) -> bool {
        !self.quiet && io::stderr().is_terminal()
    }

    /// Returns the options for rendering a report to stdout.
    pub fn render_options(&self, full: bool, folder: Option<&Path>) -> RenderOptions {
        let folder = folder.map(|folder| folder.display().to_string());
        let (color, width) = (self.color, self.width);
        RenderOptions { color, width, full, folder, ..RenderOptions::default() }
    }

    /// Applies an ANSI style to `text` if stdout uses color.
    pub fn style(&self, code: &str, text: &str) -> String {
        style(self.color, code, text)
    }

    /// Prints a result to stdout. Control characters, which can come from names in input files, are
    /// replaced with visible symbols. JSON output has already escaped them.
    pub fn print(&self, text: &str) -> Result<(), Failure> {
        self.print_unsanitized(&sanitize(text, self.color))
    }

    /// Prints `text` unchanged. Use it for text that is already sanitized and for GitHub
    /// annotations, which are commands to the CI runner. A closed pipe is not an error.
    pub fn print_unsanitized(&self, text: &str) -> Result<(), Failure> {
        let mut out = self.out.lock();
        match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => {
                Err(Failure::Runtime(format!("cannot write to stdout: {error}")))
            }
            _ => Ok(()),
        }
    }

    /// Prints a rendered report.
    pub fn report(&self, format: Format, text: &str) -> Result<(), Failure> {
        if format == Format::Github { self.print_unsanitized(text) } else { self.print(text) }
    }

    /// Prints a note to stderr, unless `--quiet` is set.
    pub fn note(&self, text: &str) {
        if !self.quiet {
            self.write_labelled(style::CYAN, "note", text);
        }
    }

    /// Prints plain text to stderr, unless `--quiet` is set.
    pub fn print_status(&self, text: &str) {
        if !self.quiet {
            let _ = writeln!(io::stderr(), "{}", sanitize(text, self.color_stderr));
        }
    }

    /// Prints a warning to stderr.
    pub fn warning(&self, text: &str) {
        self.write_labelled(style::YELLOW, "warning", text);
    }

    /// Warns about files that were not overwritten, and lists the files worth opening unless the
    /// result already does.
    pub fn note_written_files(&self, files: &WrittenFiles, result_names_them: bool) {
        for file in &files.foreign {
            self.warning(&format!(
                "not overwriting {}: it was not created by Wavetank; the new plot is in the HTML report",
                file.display()
            ));
        }
        if !result_names_them {
            let places = files.to_open.iter().map(|path| path.display().to_string());
            self.print_status(&format!("Results: {}", places.collect::<Vec<_>>().join(", ")));
        }
    }

    /// Reports the files in `out` and returns that directory, unless writing them failed.
    pub fn note_results<'a>(
        &self,
        out: Option<&'a Path>,
        written: Option<&Result<WrittenFiles, Failure>>,
        result_names_them: bool,
    ) -> Option<&'a Path> {
        self.note_written_files(written?.as_ref().ok()?, result_names_them);
        out
    }

    /// Reports how many finished runs in `out` are reused, if any.
    pub fn note_resuming(&self, runs: usize, out: &Path) {
        if runs > 0 {
            let runs = plural(runs, "finished run");
            self.note(&format!("resuming: found {runs} in {}", out.display()));
        }
    }

    /// Prints a scenario's errors and warnings, if any.
    pub fn problems(&self, problems: &Problems) {
        if !problems.is_empty() {
            self.write(problems.render(self.color_stderr).trim_end());
        }
    }

    /// Prints the error that a command failed with.
    pub fn failure(&self, failure: &Failure) {
        match failure {
            Failure::Invalid(problems) => {
                self.problems(problems);
                let errors = plural(problems.0.len(), "error");
                let _ = writeln!(io::stderr(), "\nfound {errors}");
            }
            Failure::Usage(text) | Failure::Runtime(text) => {
                self.write_labelled(style::BOLD_RED, "error", text);
            }
        }
    }

    fn write_labelled(&self, code: &str, word: &str, text: &str) {
        let word = style(self.color_stderr, code, word);
        self.write(&format!("{word}: {text}"));
    }

    fn write(&self, text: &str) {
        let text = if self.wraps { wrap_lines(text) } else { text.to_owned() };
        let _ = writeln!(io::stderr(), "{}", sanitize(&text, self.color_stderr));
    }
}

/// Returns pretty-printed JSON with control characters escaped.
pub fn pretty_json(value: &Value) -> String {
    sanitize_json(&format!("{value:#}\n")).into_owned()
}

/// Wraps long lines at word boundaries and indents the continuation lines. Source excerpts are not
/// wrapped, because the line below them marks columns.
fn wrap_lines(text: &str) -> String {
    let mut out = String::new();
    for line in text.lines() {
        let plain = console::strip_ansi_codes(line);
        let is_quoted = plain.trim_start().starts_with(|c: char| c == '|' || c.is_ascii_digit());
        if is_quoted || console::measure_text_width(line) <= WIDTH {
            out = out + line + "\n";
            continue;
        }
        let indent = plain.find("= help: ").map_or(2, |at| at + "= help: ".len());
        let mut width = 0;
        for word in line.split_inclusive(' ') {
            let word_width = console::measure_text_width(word.trim_end());
            if width + word_width > WIDTH && width > indent {
                out = format!("{}\n{:indent$}", out.trim_end_matches(' '), "");
                width = indent;
            }
            out += word;
            width += console::measure_text_width(word);
        }
        out += "\n";
    }
    out.truncate(out.trim_end().len());
    out
}

/// Applies an ANSI style to `text` if `on` is true.
pub fn style(on: bool, code: &str, text: &str) -> String {
    if on { format!("\u{1b}[{code}m{text}\u{1b}[0m") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::wrap_lines;

    #[test]
    fn long_lines_wrap_between_words_but_source_lines_do_not() {
        let long = ["seventeen letters"; 6].join(" ");
        let (help, shown) = (format!("  = help: {long}"), format!("4 | {long}"));
        for (text, indent) in [(&long, 2), (&help, 10)] {
            let lines = wrap_lines(text);
            assert!(lines.lines().count() == 2 && lines.lines().all(|l| l.len() <= 80), "{lines}");
            let second = lines.lines().nth(1).unwrap_or_default();
            assert_eq!(second.len() - second.trim_start().len(), indent, "{lines}");
            let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            assert_eq!(words(&lines), words(text));
        }
        assert_eq!(wrap_lines(&shown), shown);
        assert_eq!(wrap_lines("short\n  lines"), "short\n  lines");
    }
}
