//! Writers for the syntaxes that several products share: HCL, JSON and flags.

use std::fmt::Write;

use wavetank_scenarios::ConfigValue;

use crate::{
    ExportOptions, Exported, Form,
    export::{Difference, ExportSettings},
    remarks::append_remarks,
    source_files::{Node, NodeKind},
};

/// Writes HCL or JSON. Durations are strings, as Go's `mapstructure` expects. In JSON, comments
/// become notes.
pub fn hcl_or_json(
    settings: &ExportSettings,
    comments: Vec<String>,
    options: ExportOptions<'_>,
) -> Exported {
    if options.form == Form::Json {
        let entry = |(key, d): &(String, Difference)| (key.clone(), literal(d.wanted));
        let entries = settings.keys.iter().map(entry).collect();
        return json(entries, settings, comments, options);
    }
    Exported { text: hcl(settings, &comments, options), notes: Vec::new() }
}

/// Formats a value as an HCL or JSON literal.
pub fn literal(value: ConfigValue) -> String {
    match value {
        ConfigValue::Duration(_) => format!("\"{value}\""),
        ConfigValue::Number(_) | ConfigValue::Flag(_) => value.to_string(),
    }
}

/// Returns the last segment of a dotted key.
fn key_name(key: &str) -> &str {
    key.rsplit('.').next().unwrap_or(key)
}

/// Formats the settings as HCL with comments. Keys inside a block come first.
fn hcl(settings: &ExportSettings, comments: &[String], options: ExportOptions<'_>) -> String {
    let mut out = options.comments_above(comments);
    let (inner, outer): (Vec<&(String, Difference)>, Vec<_>) =
        settings.keys.iter().partition(|(key, _)| key.contains('.'));
    let lines = |keys: &[&(String, Difference)], indent: &str| -> Vec<String> {
        let width = keys.iter().map(|(key, _)| key_name(key).len()).max().unwrap_or(0);
        let line = |(key, difference): &&(String, Difference)| {
            let value = literal(difference.wanted);
            (format!("{indent}{:<width$} = {value}", key_name(key)), options.remark(difference))
        };
        append_remarks(keys.iter().map(line).collect(), " #")
    };
    if let Some((block, _)) = inner.first().and_then(|(key, _)| key.split_once('.')) {
        let _ = writeln!(out, "{block} {{\n{}\n}}", lines(&inner, "  ").join("\n"));
    }
    out.extend(lines(&outer, "").into_iter().map(|line| line + "\n"));
    out
}

/// Writes `entries` as a JSON object, nested keys first. Comments on settings become notes.
pub fn json(
    entries: Vec<(String, String)>,
    settings: &ExportSettings,
    mut notes: Vec<String>,
    options: ExportOptions<'_>,
) -> Exported {
    let remarks = options.remarks_by_key(settings);
    if !remarks.is_empty() {
        let lines = [options.header(""), remarks].concat();
        notes.push(format!(
            "JSON does not support comments, so they are listed here:\n  {}",
            lines.join("\n  ")
        ));
    }
    let (inner, outer): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|(key, _)| key.contains('.'));
    let object = |entries: &[(String, String)], indent: &str| {
        let line =
            |(key, value): &(String, String)| format!("{indent}  \"{}\": {value}", key_name(key));
        let lines: Vec<String> = entries.iter().map(line).collect();
        if lines.is_empty() {
            "{}".to_owned()
        } else {
            format!("{{\n{}\n{indent}}}", lines.join(",\n"))
        }
    };
    let block = inner.first().and_then(|(key, _)| key.split_once('.'));
    let block = block.map(|(block, _)| (block.to_owned(), object(&inner, "  ")));
    let entries: Vec<_> = block.into_iter().chain(outer).collect();
    Exported { text: object(&entries, "") + "\n", notes }
}

/// Formats the settings as a command line with one flag per line. Comments go at the top because
/// continued lines cannot contain them. `label` is the cluster label's flag and text.
pub fn flags(
    settings: &ExportSettings,
    label: Option<(&str, &str)>,
    options: ExportOptions<'_>,
) -> String {
    let above = options.comments_above(&options.remarks_by_key(settings));
    let label = label.map(|(flag, text)| format!("{flag}={}", shell_quoted(text)));
    let values = settings.keys.iter().map(|(flag, d)| format!("{flag}={}", d.wanted));
    let flags: Vec<String> = label.into_iter().chain(values).collect();
    if flags.is_empty() { above } else { above + &flags.join(" \\\n") + "\n" }
}

/// Quotes a value for a shell, if necessary.
fn shell_quoted(value: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:@%+,".contains(c);
    if value.chars().all(plain) {
        return value.to_owned();
    }
    format!("'{}'", value.replace('\'', "'\\''"))
}

/// Formats a node as single-line YAML.
pub fn flow_yaml(node: &Node) -> String {
    let items = || node.children().map(flow_yaml);
    match &node.kind {
        NodeKind::Null => "null".to_owned(),
        NodeKind::Scalar { text, plain: true } => text.clone(),
        NodeKind::Scalar { text, .. } => quoted(text),
        NodeKind::List(_) => format!("[{}]", items().collect::<Vec<_>>().join(", ")),
        NodeKind::Map(pairs) => {
            let pairs = pairs.iter().zip(items()).map(|(pair, v)| format!("{}: {v}", pair.key));
            format!("{{{}}}", pairs.collect::<Vec<_>>().join(", "))
        }
    }
}

/// Formats `text` as a double-quoted string that is valid in JSON and YAML.
pub fn quoted(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            c if c.is_control() || matches!(c as u32, 0x2028 | 0x2029 | 0xfeff) => {
                let _ = write!(out, "\\u{:04x}", c as u32);
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}
