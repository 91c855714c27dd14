//! The two streams of the program: results on standard output, everything else on standard error.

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

/// When to colour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Color {
    /// On a terminal, unless `NO_COLOR` is set
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// The output streams, with what is known about the terminal.
#[derive(Debug)]
pub struct Screen {
    /// Colours on standard output.
    pub color: bool,
    /// Columns of standard output; 80 if it is no terminal.
    pub width: usize,
    /// Colours on standard error.
    color_stderr: bool,
    quiet: bool,
    /// Whether long lines on standard error are wrapped, as on a terminal.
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

    /// Whether progress may be shown.
    pub fn shows_progress(&self) -> bool {
        !self.quiet && io::stderr().is_terminal()
    }

    /// Options to render a report for standard output.
    pub fn render_options(&self, full: bool, folder: Option<&Path>) -> RenderOptions {
        let folder = folder.map(|folder| folder.display().to_string());
        let (color, width) = (self.color, self.width);
        RenderOptions { color, width, full, folder, ..RenderOptions::default() }
    }

    /// Text in an ANSI style, if standard output has colours.
    pub fn style(&self, code: &str, text: &str) -> String {
        style(self.color, code, text)
    }

    /// Prints a result to standard output. Control characters, which may come from names in files,
    /// are replaced by visible symbols; in JSON they were escaped before.
    pub fn print(&self, text: &str) -> Result<(), Failure> {
        self.print_unsanitized(&sanitize(text, self.color))
    }

    /// Prints text as it is: sanitized text, or the annotations for GitHub, which are commands to
    /// the CI runner. A closed pipe is no error.
    pub fn print_unsanitized(&self, text: &str) -> Result<(), Failure> {
        let mut out = self.out.lock();
        match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => {
                Err(Failure::Runtime(format!("cannot write to standard output: {error}")))
            }
            _ => Ok(()),
        }
    }

    /// Prints a rendered report.
    pub fn report(&self, format: Format, text: &str) -> Result<(), Failure> {
        if format == Format::Github { self.print_unsanitized(text) } else { self.print(text) }
    }

    /// Prints a note to standard error, unless `--quiet` is given.
    pub fn note(&self, text: &str) {
        if !self.quiet {
            self.write_labelled(style::CYAN, "note", text);
        }
    }

    /// Prints plain text to standard error, unless `--quiet` is given.
    pub fn print_status(&self, text: &str) {
        if !self.quiet {
            let _ = writeln!(io::stderr(), "{}", sanitize(text, self.color_stderr));
        }
    }

    /// Prints a question without a line break, so that the answer is typed on its line.
    pub fn ask(&self, text: &str) {
        let _ = write!(io::stderr(), "{}", sanitize(text, self.color_stderr));
    }

    /// Prints a warning to standard error.
    pub fn warning(&self, text: &str) {
        self.write_labelled(style::YELLOW, "warning", text);
    }

    /// Warns of files that could not be replaced, and names those to open unless the result does.
    pub fn note_written_files(&self, files: &WrittenFiles, result_names_them: bool) {
        for file in &files.foreign {
            self.warning(&format!(
                "{} was not written by this program and stays as it is; the new picture is in the page",
                file.display()
            ));
        }
        if !result_names_them {
            let places = files.to_open.iter().map(|path| path.display().to_string());
            self.print_status(&format!("to look at: {}", places.collect::<Vec<_>>().join(", ")));
        }
    }

    /// Prints the problems of a scenario, if there are any.
    pub fn problems(&self, problems: &Problems) {
        if !problems.is_empty() {
            self.write(problems.render(self.color_stderr).trim_end());
        }
    }

    /// Prints why the command failed.
    pub fn failure(&self, failure: &Failure) {
        match failure {
            Failure::Invalid(problems) => {
                self.problems(problems);
                let errors = plural(problems.0.len(), "error");
                let _ = writeln!(io::stderr(), "\n{errors}; nothing was simulated");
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

/// Pretty-printed JSON, with control characters escaped.
pub fn pretty_json(value: &Value) -> String {
    sanitize_json(&format!("{value:#}\n")).into_owned()
}

/// Wraps long lines between words and indents their continuation. Quoted lines of a file are not
/// wrapped, since the line below marks their columns.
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

/// Text in an ANSI style, if `on`.
pub fn style(on: bool, code: &str, text: &str) -> String {
    if on { format!("\u{1b}[{code}m{text}\u{1b}[0m") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::wrap_lines;

    #[test]
    fn long_lines_are_wrapped_between_words_and_quoted_ones_are_not() {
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
