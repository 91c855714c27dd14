//! The resolved scenario: the loaded values with every default made explicit.
//!
//! Readers return values in canonical form, and this module writes them as YAML. Values that fit on
//! one line use flow style: `{a: 1}`.

use wavetank_sim_core::sanitize::is_terminal_control;

/// A value in canonical form, to be written as YAML.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ResolvedValue {
    /// A scalar that needs no quoting: a number, quantity or keyword.
    Plain(String),
    /// A string that may need quoting.
    Text(String),
    /// A list.
    List(Vec<ResolvedValue>),
    /// An ordered map.
    Map(Vec<(String, ResolvedValue)>),
}

/// Maximum line width for flow style.
const WIDTH: usize = 100;

impl ResolvedValue {
    /// A map with constant keys.
    pub fn map<'a>(pairs: impl IntoIterator<Item = (&'a str, Self)>) -> Self {
        Self::Map(pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
    }

    /// Returns `blake3:<hex>` of the document, excluding the top-level `keys`.
    pub fn hash_without(&self, keys: &[&str]) -> String {
        let Self::Map(pairs) = self else { return String::new() };
        let hashed = pairs.iter().filter(|(key, _)| !keys.contains(&key.as_str())).cloned();
        let digest = blake3::hash(Self::Map(hashed.collect()).document().as_bytes());
        format!("blake3:{}", digest.to_hex())
    }

    /// Formats the value as a YAML document.
    pub fn document(&self) -> String {
        let mut out = String::new();
        match self {
            Self::Map(pairs) => block_map(pairs, 0, &mut out),
            other => out.push_str(&other.flow()),
        }
        out
    }

    /// Formats the value on one line, in flow style.
    pub fn flow(&self) -> String {
        match self {
            Self::Plain(text) => text.clone(),
            Self::Text(text) => quote(text),
            Self::List(items) => {
                format!("[{}]", items.iter().map(Self::flow).collect::<Vec<_>>().join(", "))
            }
            Self::Map(pairs) => {
                let pairs: Vec<String> =
                    pairs.iter().map(|(k, v)| format!("{}: {}", quote(k), v.flow())).collect();
                format!("{{{}}}", pairs.join(", "))
            }
        }
    }

    /// Appends each leaf value to `leaves` with its `--set` path, such as
    /// `cluster.config.gossip_nodes` or `timeline.freeze.for`. Unnamed list items use their index.
    /// `path` is the path of `self`.
    pub fn flatten(&self, path: &str, leaves: &mut Vec<(String, String)>) {
        match self {
            Self::Map(pairs) if !pairs.is_empty() => {
                for (key, value) in pairs {
                    let dot = if path.is_empty() { "" } else { "." };
                    value.flatten(&format!("{path}{dot}{key}"), leaves);
                }
            }
            Self::List(items) if items.iter().any(|item| matches!(item, Self::Map(_))) => {
                for (i, item) in items.iter().enumerate() {
                    let path = match item.name() {
                        Some(name) => format!("{path}.{name}"),
                        None => format!("{path}[{i}]"),
                    };
                    item.flatten(&path, leaves);
                }
            }
            leaf => leaves.push((path.to_owned(), leaf.flow())),
        }
    }

    /// Returns a list item's `id` or `name`, if it has one that is valid in a path.
    fn name(&self) -> Option<&str> {
        let Self::Map(pairs) = self else { return None };
        let name = pairs.iter().find(|(key, _)| key == "id" || key == "name")?;
        match &name.1 {
            Self::Text(name) | Self::Plain(name) if !name.contains(['.', '[']) => Some(name),
            _ => None,
        }
    }
}

fn block_map(pairs: &[(String, ResolvedValue)], indent: usize, out: &mut String) {
    for (key, value) in pairs {
        let key = quote(key);
        out.extend([&" ".repeat(indent), key.as_str(), ":"]);
        block_value(value, indent, key.len() + 2, out);
    }
}

/// Writes a value after its key, which takes `used` characters.
fn block_value(value: &ResolvedValue, indent: usize, used: usize, out: &mut String) {
    // Sections are always written as blocks.
    let flow = value.flow();
    let as_block = flow.len() + indent + used > WIDTH || indent == 0;
    match value {
        ResolvedValue::Map(pairs) if as_block && !pairs.is_empty() => {
            out.push('\n');
            block_map(pairs, indent + 2, out);
        }
        ResolvedValue::List(items) if as_block && !items.is_empty() => {
            out.push('\n');
            for item in items {
                out.extend([" ".repeat(indent + 2).as_str(), "-"]);
                let flow = item.flow();
                match item {
                    ResolvedValue::Map(pairs)
                        if flow.len() + indent + 4 > WIDTH && !pairs.is_empty() =>
                    {
                        let mut text = String::new();
                        block_map(pairs, indent + 4, &mut text);
                        out.push_str(&text[indent + 3..]);
                    }
                    _ => out.extend([" ", &flow, "\n"]),
                }
            }
        }
        _ => out.extend([" ", &flow, "\n"]),
    }
}

/// Quotes a string if YAML would otherwise misread it.
fn quote(text: &str) -> String {
    let word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.' | '/');
    let starts = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    let lower = text.to_ascii_lowercase();
    let is_reserved = matches!(
        lower.as_str(),
        "true" | "false" | "null" | "yes" | "no" | "on" | "off" | "y" | "n"
    );
    if starts && text.chars().all(word) && !is_reserved {
        return text.to_owned();
    }
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            // CI runners treat `##[...]` anywhere in a line as a command.
            '#' if out.ends_with('#') => out.push_str("\\x23"),
            // The last two code points of each plane (U+FFFE, U+FFFF, U+1FFFE, ...) are
            // noncharacters. They use the long escape, as do control characters above U+FFFF.
            c if (c as u32) & 0xfffe == 0xfffe || c as u32 > 0xffff && is_terminal_control(c) => {
                out.push_str(&hex('U', c, 8));
            }
            c if is_terminal_control(c) || c == '\u{feff}' => out.push_str(&hex('u', c, 4)),
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

/// Returns a numeric escape such as `\u00e9`.
fn hex(letter: char, c: char, width: usize) -> String {
    format!("\\{letter}{:0width$x}", c as u32)
}

#[cfg(test)]
mod tests {
    use super::ResolvedValue::{List, Map, Plain, Text};

    #[test]
    fn paths_use_ids_for_list_items_where_possible() {
        let entry = |id: &str| {
            Map(vec![("id".into(), Text(id.into())), ("for".into(), Plain("2s".into()))])
        };
        let mut settings = Vec::new();
        List(vec![entry("freeze"), entry("a.b")]).flatten("timeline", &mut settings);
        let paths: Vec<&str> = settings.iter().map(|(path, _)| path.as_str()).collect();
        assert_eq!(
            paths,
            ["timeline.freeze.id", "timeline.freeze.for", "timeline[1].id", "timeline[1].for"]
        );
    }
}
