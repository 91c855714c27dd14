//! The output formats of a report.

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
pub use github::annotations as github_annotations;
pub use junit::{checks as junit_checks, suites as junit_suites};
pub use text::MAX_LINES;

/// An output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Format {
    /// A summary for the terminal.
    #[default]
    Text,
    /// The complete report, with schema `wavetank.report/1`.
    Json,
    /// Markdown that fits in a pull request comment.
    Markdown,
    /// Samples, counters and gauges as long-form CSV.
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
        Err(format!("unknown format `{text}`; {hint}expected one of: {}", names.join(", ")))
    }
}

/// Options for rendering a report. A prefix names the format that an option applies to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RenderOptions {
    /// Text: whether to use ANSI colors.
    pub color: bool,
    /// Text: the width in columns, or 0 for the default of 80.
    pub width: usize,
    /// Text: whether to print all metrics before the summary.
    pub full: bool,
    /// Text: the results directory, if there is one.
    pub folder: Option<String>,
    /// The arguments that identify the scenario in suggested `wavetank run` and `wavetank explain`
    /// commands.
    ///
    /// Empty if no arguments can, as for a scenario read from a pipe. `None` means `scenario.yaml`
    /// in the results directory. JSON always uses that file if there is a results directory,
    /// because it is saved there as `report.json`.
    pub scenario: Option<Vec<String>>,
    /// GitHub: the path of the scenario file, relative to the repository root.
    pub file: Option<String>,
    /// GitHub: the line number of each threshold in the scenario file, or 0 if unknown.
    pub lines: Vec<u32>,
}

/// Renders a report, ending with a newline.
///
/// Names are sanitized so that they cannot inject terminal control codes or CI workflow commands.
/// The only workflow commands in any output are the annotations of [`Format::Github`].
pub fn render(report: &Report, format: Format, options: &RenderOptions) -> String {
    let (text, color) = match format {
        // These formats do their own escaping.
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
