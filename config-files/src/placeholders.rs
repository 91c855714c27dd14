//! Handles unrendered templates (`{{ ... }}`, `{% ... %}`) and unexpanded variables (`${NAME}`).
//!
//! A variable with an inline default is replaced by that default, with a note. Any other
//! placeholder in a setting's value is an error that suggests how to expand it.

use std::ops::Range;

use crate::{
    NoteKind,
    import_builder::ImportBuilder,
    source_files::{Node, NodeKind},
};

/// Help for users who import a template.
pub const RENDER_HINT: &str = "render the template first (`helm template`, consul-template, \
    Ansible, Terraform) and import the output";

/// Returns whether the line at `at`, or an adjacent line, contains template syntax.
pub fn in_template(text: &str, at: &Range<usize>) -> bool {
    let (before, after) = text.as_bytes().split_at(at.start.min(text.len()));
    let line = before.split(|b| *b == b'\n').count();
    let mut around = text.lines().take(line + 1).skip(line.saturating_sub(2));
    after.starts_with(b"${") || around.any(|line| line.contains("{{") || line.contains("{%"))
}

/// Finds the first template control statement, such as `{{- if .Values.x }}` or
/// `{% for peer in peers %}`.
pub fn template_statement(text: &str) -> Option<Range<usize>> {
    let is_statement = |at: &usize| {
        let inside = text[at + 2..].trim_start_matches(['-', ' ']);
        ["if ", "range ", "with "].iter().any(|word| inside.starts_with(word))
    };
    let in_go = text.match_indices("{{").map(|(at, _)| at).find(is_statement);
    let at = in_go.into_iter().chain(text.find("{%")).min()?;
    Some(at..at + 2)
}

/// Replaces the variables in a value with their defaults. Reports a problem and returns `None` if a
/// placeholder has no default.
pub fn resolve_placeholders(
    builder: &mut ImportBuilder<'_>,
    key: &str,
    value: &Node,
) -> Option<Node> {
    let text = value.text().unwrap_or_default();
    let variable = text.contains("${") || text.contains("$(") || text.starts_with('$');
    if text.contains("{{") {
        let message = format!("{key}: the value is an unrendered template");
        builder.sources.problem(value.span, message, "expected a literal value", Some(RENDER_HINT));
        return None;
    }
    if !variable {
        return Some(value.clone());
    }
    if let Some(text) = with_defaults(text) {
        let note = "unexpanded variable; using its default value";
        builder.note(NoteKind::Quirk, key, value.span, note);
        let plain = matches!(value.kind, NodeKind::Scalar { plain: true, .. });
        return Some(Node { span: value.span, kind: NodeKind::Scalar { text, plain } });
    }
    let message = format!("{key}: the value is an unexpanded variable");
    let help = if envsubst_expands(text) {
        "run the file through `envsubst`, or replace the variable with its value"
    } else {
        "replace the variable with its value"
    };
    builder.sources.problem(value.span, message, "expected a literal value", Some(help));
    None
}

/// Replaces each variable with its default: `${NAME:-default}` (shells and Compose),
/// `${NAME:=default}` (shells) or `${NAME:default}` (dskit). Returns `None` if a variable has no
/// default.
fn with_defaults(text: &str) -> Option<String> {
    let mut out = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        let (inside, after) = after.strip_prefix('{')?.split_once('}')?;
        let default = inside.trim_start_matches(is_name_char);
        let signs = [":-", ":=", ":", "-", "="];
        let default = signs.iter().find_map(|sign| default.strip_prefix(sign))?;
        // `${NAME:?message}` and `${NAME:+other}` are not defaults.
        if default.is_empty() || default.starts_with(['?', '+']) || default.contains('$') {
            return None;
        }
        out.extend([before, default]);
        rest = after;
    }
    Some(out + rest)
}

/// Returns whether `envsubst` can expand all variables in `text`. It supports only `$NAME` and
/// `${NAME}`.
fn envsubst_expands(text: &str) -> bool {
    text.split('$').skip(1).all(|rest| match rest.strip_prefix('{') {
        Some(inside) => inside.trim_start_matches(is_name_char).starts_with('}'),
        None => rest.starts_with(is_name_char),
    })
}

/// Returns whether `c` is valid in a variable name.
pub fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_used_only_if_every_variable_has_one() {
        for (text, wanted) in [
            ("${GN:4}", Some("4")),
            ("${GI:-200ms}", Some("200ms")),
            ("${GI-200ms}", Some("200ms")),
            ("${GI:=200ms}", Some("200ms")),
            ("${GI=200ms}", Some("200ms")),
            ("${GI:=}", None),
            ("${A:-1}${B:5}s", Some("15s")),
            ("${GN}", None),
            ("$GN", None),
            ("$(GN)", None),
            ("${GN:-}", None),
            ("${GN:?must be set}", None),
            ("${A:-1}${B}", None),
            ("${A:-${B:-1}}", None),
        ] {
            assert_eq!(with_defaults(text).as_deref(), wanted, "{text}");
        }
    }

    #[test]
    fn envsubst_expands_only_plain_variables() {
        for (text, does) in
            [("$A", true), ("${A}s", true), ("$(A)", false), ("${A:?x}", false), ("$A$(B)", false)]
        {
            assert_eq!(envsubst_expands(text), does, "{text}");
        }
    }

    #[test]
    fn a_template_is_detected_from_the_lines_around_an_error() {
        let text = "a\nb\n{% if x %}\nc\nd\n";
        for (at, is) in [(0, false), (2, true), (5, true), (15, true), (17, false), (19, false)] {
            assert_eq!(in_template(text, &(at..at)), is, "{at}");
        }
    }
}
