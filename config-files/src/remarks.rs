//! Comments in exported files that explain the values.

use crate::{
    ExportOptions,
    export::{Difference, ExportSettings},
};

/// Comments to write into an exported file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Remarks<'a> {
    /// Header lines, such as the reason for the settings and the command that generated them.
    pub header: &'a [String],
    /// Pairs of a setting name, such as `gossip_interval`, and the reason for its value. Other
    /// settings get a comment with the product's default.
    pub per_setting: &'a [(String, String)],
}

impl ExportOptions<'_> {
    /// Returns the header lines, each prefixed with `comment_marker`, such as `# `.
    pub(crate) fn header(&self, comment_marker: &str) -> Vec<String> {
        let head = self.remarks.map_or(&[][..], |remarks| remarks.header);
        head.iter().map(|line| comment_marker.to_owned() + &single_line(line)).collect()
    }

    /// Formats the header followed by `comments` as `#` comment lines.
    pub(crate) fn comments_above(&self, comments: &[String]) -> String {
        let comments = comments.iter().map(|comment| format!("# {comment}"));
        self.header("# ").into_iter().chain(comments).map(|line| line + "\n").collect()
    }

    /// Returns the comment for a setting, or `None` if comments are disabled.
    pub(crate) fn remark(&self, difference: &Difference) -> Option<String> {
        let Difference { name, wanted, default } = difference;
        let given = self.remarks?.per_setting.iter().find(|(known, _)| known == name);
        Some(match given {
            Some((_, why)) => single_line(why),
            None if wanted == default => "default".to_owned(),
            // The setting is a flag here, but the product's key takes a file name.
            None if *name == "snapshot" => "default: none".to_owned(),
            None => format!("default: {default}"),
        })
    }

    /// Returns one line per key with its comment, for syntaxes that do not allow inline comments.
    pub(crate) fn remarks_by_key(&self, settings: &ExportSettings) -> Vec<String> {
        let remark = |(key, difference): &(String, Difference)| {
            let remark = self.remark(difference)?;
            Some(match remark.strip_prefix("default: ") {
                Some(default) => format!("{key} (default: {default})"),
                None => format!("{key}: {remark}"),
            })
        };
        settings.keys.iter().filter_map(remark).collect()
    }
}

/// Appends comments to lines, aligned in a column. `comment_marker` includes any leading spaces
/// that the syntax's formatter expects.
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

/// Replaces line breaks and other control characters, which would end a comment, with spaces.
pub(crate) fn single_line(text: &str) -> String {
    text.chars()
        .map(|c| if c.is_control() || matches!(c, '\u{2028}' | '\u{2029}') { ' ' } else { c })
        .collect()
}
