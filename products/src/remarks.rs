//! Comments in exported files that explain the values.

use crate::{
    ExportOptions,
    export::{Difference, ExportSettings},
};

/// Comments to write into an exported file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Remarks<'a> {
    /// Lines above all values: why these settings, and the command that writes them.
    pub header: &'a [String],
    /// By setting, such as `gossip_interval`: why it has its value. For others the comment names
    /// the product's default.
    pub per_setting: &'a [(String, String)],
}

impl ExportOptions<'_> {
    /// The lines above all values. `sign` begins a comment, such as `# `.
    pub(crate) fn header(&self, comment_marker: &str) -> Vec<String> {
        let head = self.remarks.map_or(&[][..], |remarks| remarks.header);
        head.iter().map(|line| comment_marker.to_owned() + &single_line(line)).collect()
    }

    /// The same and further comments, as a text.
    pub(crate) fn comments_above(&self, comments: &[String]) -> String {
        let comments = comments.iter().map(|comment| format!("# {comment}"));
        self.header("# ").into_iter().chain(comments).map(|line| line + "\n").collect()
    }

    /// Why a setting has its value; `None` if no comments are wanted.
    pub(crate) fn remark(&self, difference: &Difference) -> Option<String> {
        let Difference { setting, wanted, default } = difference;
        let given = self.remarks?.per_setting.iter().find(|(name, _)| name == setting.name);
        Some(match given {
            Some((_, why)) => single_line(why),
            None if wanted == default => "default".to_owned(),
            // The setting is a flag here, but the product's key takes a file name.
            None if setting.name == "snapshot" => "default: none".to_owned(),
            None => format!("default: {default}"),
        })
    }

    /// Why each setting has its value, for a syntax that cannot have comments beside values.
    pub(crate) fn remarks_by_key(&self, settings: &ExportSettings) -> Vec<String> {
        let remark = |(key, difference): &(String, Difference)| {
            Some(format!("{key}: {}", self.remark(difference)?))
        };
        settings.keys.iter().filter_map(remark).collect()
    }
}

/// Lines with their remarks, aligned in a column. `sign` begins a comment, with the blanks before
/// it that the syntax's formatter wants.
pub(crate) fn append_remarks(
    lines: Vec<(String, Option<String>)>,
    comment_marker: &str,
) -> Vec<String> {
    let remarked = lines.iter().filter(|(_, remark)| remark.is_some());
    let width = remarked.map(|(line, _)| line.chars().count()).max().unwrap_or(0);
    let whole = |(line, remark): (String, Option<String>)| match remark {
        Some(remark) => format!("{line:<width$}{comment_marker} {remark}"),
        None => line,
    };
    lines.into_iter().map(whole).collect()
}

/// A text without line breaks and other control characters, which would end a comment.
fn single_line(text: &str) -> String {
    text.chars()
        .map(|c| if c.is_control() || matches!(c, '\u{2028}' | '\u{2029}') { ' ' } else { c })
        .collect()
}
