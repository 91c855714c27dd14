//! Writes the results directory of a search: the report, plots and configuration.

use wavetank::{
    output_folder::{OutputFolder, WrittenFiles},
    reports::{plots::Plot, study::robustness::RobustnessTable},
};

use super::{answer::Answer, show};
use crate::exit::Failure;

/// Writes all result files, replacing any earlier ones as a set.
pub fn write(
    output: &OutputFolder,
    answer: &Answer<'_>,
    png: bool,
) -> Result<WrittenFiles, Failure> {
    let robust = answer.robustness.iter().filter_map(RobustnessTable::plot);
    let all: Vec<Plot> = answer.front.plots().into_iter().chain(robust).collect();
    let (document, json) = (show::document(answer), show::json(answer));
    let mut results = output.results();
    results.put("answer.html", document.html(&all, &json).as_bytes())?;
    results.put("answer.md", document.markdown().as_bytes())?;
    results.put("answer.json", json.as_bytes())?;
    let configuration = answer.file_name();
    if let Some(text) = &answer.commented_configuration {
        results.put(&configuration, text.as_bytes())?;
    }
    results.plots(&all, png)?;
    results.commit(&[&configuration, "answer.html", "answer.md", "answer.json", "plots"])
}
