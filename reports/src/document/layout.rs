//! The layout that all commands share: a header, sections, the verdict and the next command.
//!
//! ```text
//! prod: Consul 1.22, 5 servers and 595 clients in 3 zones      <- header
//! At 30s, zone a crashes (201 nodes). 5m simulated, 72 runs.
//!
//! Results                  median    max                       <- section
//!   Failure detection       10.5s  13.2s  detection.all
//!
//! FAIL: 1 of 2 thresholds failed                               <- conclude
//! Next: wavetank explain prod.yaml --seed 14                   <- next
//! ```

use super::{Cell, Table};
use crate::terminal::{
    TextPage, Tone,
    lines::{columns, shell_words, without_controls, wrap},
    style,
};

/// The space that a column of keys needs, so that most of them fit.
const MIN_KEY_WIDTH: usize = 16;

impl TextPage {
    /// Adds the lines that say what was simulated. The first is bold.
    pub fn header(&mut self, lines: &[String]) {
        for (i, line) in lines.iter().filter(|line| !line.is_empty()).enumerate() {
            let style = if i == 0 { style::BOLD } else { style::NONE };
            for line in wrap(&without_controls(line), self.width) {
                self.line(&self.style(style, &line.replace('\u{a0}', " ")));
            }
        }
    }

    /// Adds a blank line and a table whose first heading is the title of the section. Does nothing
    /// if the table has no rows.
    pub fn section(&mut self, table: &Table) {
        if table.rows.is_empty() {
            return;
        }
        let (title, text) = (&table.head[0], table.text(self.width, self.color));
        self.line("");
        // The title is not indented, so that it stands out from the rows.
        let resume = if self.color { "\u{1b}[2m" } else { "" };
        let outdented = format!("{}{resume}  ", self.style(style::BOLD, title));
        let outdented = if self.color { format!("\u{1b}[0m{outdented}") } else { outdented };
        let text = text.replacen(&format!("  {title}"), &outdented, usize::from(!title.is_empty()));
        text.lines().for_each(|line| self.line(line));
    }

    /// Adds sections that share their columns. A row with a title in its first cell starts a
    /// section. A last column named `key` shows only the keys that fit.
    pub fn sections(&mut self, table: &Table) {
        // Titles may be wider than the labels, so a placeholder stands in until the layout is done.
        const TITLE: char = '\u{e000}';
        let head = &table.head[1..];
        let mut inner = Table::default();
        inner.head.extend(head.iter().map(|head| head.matches('>').take(1).collect()));
        let mut titles = Vec::new();
        for row in &table.rows {
            if !row[0].text.is_empty() {
                let names = head[1..].iter().map(|name| if name == "key" { "" } else { name });
                let names = names.map(|name| name.trim_start_matches('>').into());
                inner.rows.push([TITLE.to_string().into()].into_iter().chain(names).collect());
                titles.push(without_controls(&row[0].text));
            }
            inner.rows.push(row[1..].to_vec());
        }
        if head.last().is_some_and(|last| last == "key") {
            let keys: Vec<Cell> = inner.rows.iter_mut().filter_map(Vec::pop).collect();
            inner.head.pop();
            let fits = |key: &Cell| inner.fits(self.width.saturating_sub(columns(&key.text) + 2));
            let keys: Vec<Cell> =
                keys.into_iter().map(|key| if fits(&key) { key } else { "".into() }).collect();
            if inner.fits(self.width - MIN_KEY_WIDTH) {
                inner.head.push(String::new());
                inner.rows.iter_mut().zip(keys).for_each(|(row, key)| row.push(key));
            }
        }
        // A wide table repeats its sections for each group of columns.
        let mut titles = titles.iter().cycle();
        for line in inner.text(self.width, self.color).lines().filter(|line| !line.is_empty()) {
            let names = line.trim_start().strip_prefix(TITLE);
            let Some((names, title)) = names.and_then(|names| Some((names, titles.next()?))) else {
                self.line(line);
                continue;
            };
            let (names, bold) = (format!("   {names}"), self.style(style::BOLD, title));
            self.line("");
            match names.strip_prefix(&" ".repeat(columns(title) + 2)) {
                Some(names) => self.line(&format!("{bold}  {}", self.style(style::FAINT, names))),
                None if names.trim().is_empty() || self.out.contains(names.trim()) => {
                    self.line(&bold);
                }
                None => self.line(&format!("{bold}\n{}", self.style(style::FAINT, &names))),
            }
        }
    }

    /// Adds a blank line and the units of a table of metrics, and then `note` if any rows are
    /// `hidden`.
    pub(crate) fn footnote(&mut self, hidden: u64, note: &str) {
        let units =
            "Times are medians unless noted. Fractions cover all runs. /h is per node-hour.";
        self.line("");
        self.paragraph(0, style::FAINT, units);
        if hidden > 0 {
            self.paragraph(0, style::NONE, note);
        }
    }

    /// Adds a blank line and the verdict, which starts with `PASS:` or `FAIL:` unless it is neutral.
    pub fn conclude(&mut self, tone: Tone, verdict: &str) {
        self.line("");
        self.paragraph(0, tone.mark().1, &tone.headline(verdict));
    }

    /// Adds the command to run next, given as unquoted arguments. A long command is continued with
    /// backslashes.
    pub fn next(&mut self, command: &[String]) {
        let Some(words) = shell_words(command).filter(|words| !words.is_empty()) else { return };
        // An option stays on the same line as its value.
        let mut parts: Vec<String> = Vec::new();
        for word in words {
            match parts.last_mut() {
                Some(option) if option.starts_with("--") && !option.contains([' ', '=']) => {
                    *option = format!("{option} {word}");
                }
                _ => parts.push(word),
            }
        }
        let mut line = "Next:".to_owned();
        for (i, part) in parts.iter().enumerate() {
            let backslash = if i + 1 < parts.len() { 2 } else { 0 };
            if i > 0 && columns(&line) + 1 + columns(part) + backslash > self.width {
                self.line(&format!("{line} \\"));
                " ".clone_into(&mut line);
            }
            line = format!("{line} {}", without_controls(part));
        }
        self.line(&line);
    }

    /// Adds the path of a report file, if there is a results directory.
    pub fn report_file(&mut self, folder: Option<&str>, file: &str) {
        if let Some(folder) = folder {
            let path = format!("{}/{file}", folder.trim_end_matches('/'));
            self.line(&without_controls(&format!("Report: {path}")));
        }
    }
}

impl Tone {
    /// Returns a verdict as it is shown: after `PASS:` or `FAIL:`, or capitalized if it is neutral.
    pub fn headline(self, verdict: &str) -> String {
        match self {
            Self::Good => format!("PASS: {verdict}"),
            Self::Bad => format!("FAIL: {verdict}"),
            Self::Plain => crate::units::capitalized(verdict),
        }
    }
}
