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
    let entries = settings.keys.iter().map(|(key, d)| (key.as_str(), d)).collect();
    Exported {
        text: options.comments_above(&comments) + &hcl(entries, "", options),
        notes: Vec::new(),
    }
}

/// Formats a value as an HCL or JSON literal.
pub fn literal(value: ConfigValue) -> String {
    match value {
        ConfigValue::Duration(_) => format!("\"{value}\""),
        ConfigValue::Number(_) | ConfigValue::Flag(_) => value.to_string(),
    }
}

/// Values with their dotted keys.
type Entries<'a, T> = Vec<(&'a str, T)>;

/// Splits entries into the top-level blocks, in order of appearance, and the remaining keys.
fn split_blocks<T>(entries: Entries<'_, T>) -> (Entries<'_, Entries<'_, T>>, Entries<'_, T>) {
    let (mut blocks, mut own): (Entries<'_, Entries<'_, T>>, _) = (Vec::new(), Vec::new());
    for (key, value) in entries {
        match key.split_once('.') {
            None => own.push((key, value)),
            Some((block, rest)) => match blocks.iter_mut().find(|(name, _)| *name == block) {
                Some((_, inner)) => inner.push((rest, value)),
                None => blocks.push((block, vec![(rest, value)])),
            },
        }
    }
    (blocks, own)
}

/// Formats the settings as HCL with comments. Blocks come first.
fn hcl(entries: Entries<'_, &Difference>, indent: &str, options: ExportOptions<'_>) -> String {
    let (blocks, own) = split_blocks(entries);
    let mut out = String::new();
    for (block, inner) in blocks {
        let inner = hcl(inner, &format!("{indent}  "), options);
        let _ = writeln!(out, "{indent}{block} {{\n{inner}{indent}}}");
    }
    let width = own.iter().map(|(key, _)| key.len()).max().unwrap_or(0);
    let line = |(key, difference): (&str, &Difference)| {
        let value = literal(difference.wanted);
        (format!("{indent}{key:<width$} = {value}"), options.remark(difference))
    };
    let lines = append_remarks(own.into_iter().map(line).collect(), " #");
    out.extend(lines.into_iter().map(|line| line + "\n"));
    out
}

/// Formats entries as a JSON object, nested keys first.
fn object(entries: Entries<'_, String>, indent: &str) -> String {
    let ((blocks, own), inner) = (split_blocks(entries), format!("{indent}  "));
    let blocks = blocks.into_iter().map(|(block, entries)| (block, object(entries, &inner)));
    let lines: Vec<String> =
        blocks.chain(own).map(|(key, value)| format!("{inner}\"{key}\": {value}")).collect();
    if lines.is_empty() {
        "{}".to_owned()
    } else {
        format!("{{\n{}\n{indent}}}", lines.join(",\n"))
    }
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
    let (keys, values): (Vec<_>, Vec<_>) = entries.into_iter().unzip();
    let entries = keys.iter().map(String::as_str).zip(values).collect();
    Exported { text: object(entries, "") + "\n", notes }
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
