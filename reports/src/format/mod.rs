//! The formats of a report, each in a file of its own.

pub(crate) mod csv;
pub(crate) mod github;
pub(crate) mod json;
mod junit;
mod openmetrics;
pub(crate) mod text;

use std::{fmt, str::FromStr};

use wavetank_sim_core::{sanitize::sanitize, threshold::nearest};

use crate::report::Report;

pub use csv::{curves as curves_csv, samples as samples_csv};
pub use junit::suites as junit_suites;
pub use text::MAX_LINES;

/// An output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Format {
    /// For a terminal.
    #[default]
    Text,
    /// The whole report, schema `wavetank.report/1`.
    Json,
    /// Tables that fit a pull-request comment.
    Markdown,
    /// Samples, counts and levels in long form.
    Csv,
    /// JUnit XML, for CI.
    Junit,
    /// GitHub annotations.
    Github,
    /// OpenMetrics text.
    Openmetrics,
}

impl Format {
    /// All formats with their names.
    pub const ALL: [(&'static str, Self); 7] = [
        ("text", Self::Text),
        ("json", Self::Json),
        ("markdown", Self::Markdown),
        ("csv", Self::Csv),
        ("junit", Self::Junit),
        ("github", Self::Github),
        ("openmetrics", Self::Openmetrics),
    ];
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Self::ALL.iter().find(|(_, format)| format == self).map_or("", |(name, _)| name);
        f.write_str(name)
    }
}

impl FromStr for Format {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some((_, format)) = Self::ALL.iter().find(|(name, _)| *name == text) {
            return Ok(*format);
        }
        let names = Self::ALL.map(|(name, _)| name);
        let hint =
            nearest(text, &names).map(|n| format!("did you mean `{n}`? ")).unwrap_or_default();
        Err(format!("unknown format `{text}`; {hint}there are {}", names.join(", ")))
    }
}

/// How and for whom a report is written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RenderOptions {
    /// Text: colours of a terminal.
    pub color: bool,
    /// Text: width in columns; 0 for the default of 80.
    pub width: usize,
    /// Text: whether all metrics stand before the answers.
    pub full: bool,
    /// Text: the run folder, which contains the pictures, if there is one.
    pub folder: Option<String>,
    /// The words that name what ran for `wavetank run` and `wavetank trace`. Empty if no words can,
    /// as for a scenario from a pipe; `None` for the `scenario.yaml` of the run folder. JSON always
    /// names the latter if there is a folder, as it is the folder's `report.json`.
    pub scenario: Option<Vec<String>>,
    /// GitHub: path of the scenario file, relative to the repository.
    pub file: Option<String>,
    /// GitHub: the line of each threshold in that file, 0 when unknown.
    pub lines: Vec<u32>,
}

impl RenderOptions {
    /// Where pictures are: a file in the run folder, or else the option that writes them.
    pub fn pictures(&self, file: &str) -> String {
        match &self.folder {
            Some(folder) => format!("{folder}/{file}"),
            None => "--out DIR".to_owned(),
        }
    }
}

/// Writes a report, with a line feed at the end. Names in the report cannot contain control codes
/// of a terminal or commands of a CI runner; only the annotations of [`Format::Github`] are such
/// commands.
pub fn render(report: &Report, format: Format, options: &RenderOptions) -> String {
    let (text, color) = match format {
        // These have escapes of their own.
        Format::Json => return json::render(report, options),
        Format::Github => return github::render(report, options),
        Format::Text => (text::render(report, options), options.color),
        Format::Markdown => return report.document(options.scenario.as_deref()).markdown(),
        Format::Csv => (csv::samples(report), false),
        Format::Junit => (junit::render(report), false),
        Format::Openmetrics => (openmetrics::render(report), false),
    };
    sanitize(&text, color).into_owned()
}

#[cfg(test)]
mod tests;
