//! Escapes untrusted text, such as names, descriptions, tags, paths and excerpts, before it is
//! printed or written.
//!
//! Terminals interpret control characters, and CI runners interpret output lines such as
//! `::error ...`. All output therefore goes through [`sanitize`] as the last step. JSON goes
//! through [`sanitize_json`], which preserves values. Control characters and commands become
//! visible text, such as `␛[2J` and `: :error`.

use std::{borrow::Cow, fmt::Write};

/// Makes control characters visible and neutralizes CI runner commands. Line feeds and tabs are
/// preserved, as are Wavetank's own color codes if `colors` is set.
pub fn sanitize(text: &str, colors: bool) -> Cow<'_, str> {
    if text
        .split('\n')
        .all(|line| !line.contains(is_terminal_control) && find_ci_commands(line).is_empty())
    {
        return Cow::Borrowed(text);
    }
    let lines: Vec<String> = text.split('\n').map(|line| escape_line(line, colors)).collect();
    Cow::Owned(lines.join("\n"))
}

/// Applies [`sanitize`] to text without color codes.
pub fn sanitize_plain(text: &str) -> Cow<'_, str> {
    sanitize(text, false)
}

/// Applies [`sanitize_plain`] and replaces line breaks and tabs with spaces.
pub fn sanitize_line(text: &str) -> Cow<'_, str> {
    if text.contains(['\n', '\r', '\t']) {
        Cow::Owned(sanitize_plain(&text.replace(['\n', '\r', '\t'], " ")).into_owned())
    } else {
        sanitize_plain(text)
    }
}

/// Escapes control characters and CI commands in JSON text without changing its value.
pub fn sanitize_json(text: &str) -> Cow<'_, str> {
    let commands = find_ci_commands(text);
    if commands.is_empty() && !text.contains(is_terminal_control) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 64);
    for (at, c) in text.char_indices() {
        // These characters occur only inside JSON strings, where an escape is equivalent.
        if is_terminal_control(c) || commands.contains(&at) {
            for unit in c.encode_utf16(&mut [0; 2]) {
                let _ = write!(out, "\\u{unit:04x}");
            }
        } else {
            out.push(c);
        }
    }
    Cow::Owned(out)
}

/// Returns whether a terminal would interpret a character instead of displaying it. This covers
/// control characters and characters that reorder or hide text.
pub fn is_terminal_control(c: char) -> bool {
    c.is_control() && !matches!(c, '\n' | '\t')
        || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{e0000}'..='\u{e007f}')
}

/// Returns the visible symbol for a control character.
fn control_picture(c: char) -> char {
    match u32::from(c) {
        code @ 0..0x20 => char::from_u32(0x2400 + code).unwrap_or('\u{fffd}'),
        0x7f => '␡',
        _ => '\u{fffd}',
    }
}

/// Sanitizes one line.
fn escape_line(line: &str, colors: bool) -> String {
    let mut shown = String::with_capacity(line.len());
    let mut rest = line;
    while let Some(c) = rest.chars().next() {
        let color = if colors { color_len(rest) } else { 0 };
        let end = if color > 0 { color } else { c.len_utf8() };
        if color == 0 && is_terminal_control(c) {
            shown.push(control_picture(c));
        } else {
            shown.push_str(&rest[..end]);
        }
        rest = &rest[end..];
    }
    for at in find_ci_commands(&shown).into_iter().rev() {
        shown.insert(at, ' ');
    }
    shown
}

/// Returns the length of the color escape sequence at the start of `text`, or 0 if there is none.
fn color_len(text: &str) -> usize {
    let Some(codes) = text.strip_prefix("\u{1b}[") else { return 0 };
    let Some(end) = codes.find('m') else { return 0 };
    let known = |code: &str| {
        matches!(code.parse::<u8>(), Ok(0..=4 | 22 | 30..=37 | 39 | 90..=97)) || code.is_empty()
    };
    if codes[..end].split(';').all(known) { end + 3 } else { 0 }
}

/// Returns the position of the second character of each CI runner command: `::name` at the start of
/// a line (after optional whitespace), and `##[name]`, `##vso[...]` and similar forms anywhere.
fn find_ci_commands(text: &str) -> Vec<usize> {
    let mut found = Vec::new();
    for (at, _) in text.match_indices('[') {
        let before = text[..at].trim_end_matches(|c: char| c.is_ascii_alphabetic());
        if before.ends_with("##") {
            found.push(before.len() - 1);
        }
    }
    let mut start = text.trim_start();
    while color_len(start) > 0 {
        start = start[color_len(start)..].trim_start();
    }
    if start.strip_prefix("::").is_some_and(|name| name.starts_with(|c: char| c.is_alphabetic())) {
        found.insert(0, text.len() - start.len() + 1);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_and_ci_commands_become_visible() {
        for (text, wanted) in [
            ("a\tb\nc ä ✓ :: d ::e", "a\tb\nc ä ✓ :: d ::e"),
            ("\u{1b}[2J\u{1b}]0;x\u{7}", "␛[2J␛]0;x␇"),
            ("a\rb\u{9b}2J\u{202e}c\u{7f}", "a␍b\u{fffd}2J\u{fffd}c␡"),
            (
                "::error file=a::b\nx\n \u{a0}::add-mask::a",
                ": :error file=a::b\nx\n \u{a0}: :add-mask::a",
            ),
            ("x ##[error]a ###[b] ##vso[task] ## [c]", "x # #[error]a ## #[b] # #vso[task] ## [c]"),
            ("\u{1b}[31m::error::", "␛[31m::error::"),
            ("::1 is an address", "::1 is an address"),
        ] {
            assert_eq!(sanitize_plain(text), wanted);
            assert_eq!(sanitize_plain(wanted), wanted, "sanitizing must be idempotent");
        }
        assert_eq!(sanitize_line("a\nb\r::error::"), "a b ::error::");
        assert_eq!(sanitize_line("\n::error::"), " : :error::");
    }

    #[test]
    fn only_color_codes_pass_and_only_when_color_is_enabled() {
        let own = "\u{1b}[1;31m✗\u{1b}[0m \u{1b}[2mx\u{1b}[m";
        assert_eq!(sanitize(own, true), own);
        assert!(!sanitize_plain(own).contains('\u{1b}'));
        assert_eq!(sanitize("\u{1b}[31m ::error::", true), "\u{1b}[31m : :error::");
        for code in ["[8m", "[2J", "]0;m", "[38;5;1m", "c", "[1;2H m", "[31"] {
            assert!(!sanitize(&format!("\u{1b}{code}"), true).contains('\u{1b}'), "{code}");
        }
    }

    #[test]
    fn sanitizing_json_preserves_its_values() {
        let text = "{\"a\": \"\u{9b}2J \u{202e} \u{e0041} ##[error]x ##\"}";
        let wanted = r#"{"a": "\u009b2J \u202e \udb40\udc41 #\u0023[error]x ##"}"#;
        assert_eq!(sanitize_json(text), wanted);
        assert_eq!(sanitize_json(wanted), wanted);
    }
}
