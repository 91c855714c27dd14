//! Renders a document as Markdown that fits in a pull request comment.

use std::fmt::Write;

use super::{Block, Document, Section, Table, Visibility};

/// The maximum length of a GitHub comment, in characters.
const MAX_COMMENT_CHARS: usize = 65_535;
/// The maximum number of table rows. The report files contain the rest.
const MAX_ROWS: usize = 200;

pub(super) fn render(document: &Document) -> String {
    let Document { title, tone, verdict, facts, sections, origin, file } = document;
    let verdict = crate::units::capitalized(verdict);
    let mut out = format!("## {} {}\n\n**{}.**\n\n", tone.emoji(), escape(title), escape(&verdict));
    if !facts.is_empty() {
        let facts: Vec<String> = facts.iter().map(|fact| escape(fact)).collect();
        let _ = writeln!(out, "{}\n", facts.join(" · "));
    }
    for part in sections
        .iter()
        .filter(|s| matches!(s.visibility, Visibility::NotInText | Visibility::Everywhere))
    {
        section(&mut out, part, file);
    }
    let mut end = "";
    for part in sections.iter().filter(|s| s.visibility == Visibility::Folded) {
        if end.is_empty() {
            out += "<details><summary>All metrics</summary>\n\n";
            end = "</details>\n\n";
        }
        section(&mut out, part, file);
    }
    let origin: Vec<String> =
        origin.iter().map(|(name, value)| format!("{name} `{}`", value.replace('`', ""))).collect();
    let footer = format!("<sub>{}</sub>\n", origin.join(" · "));
    truncate(&mut out, MAX_COMMENT_CHARS - footer.chars().count() - end.len(), file);
    if !out.contains("<details>") {
        end = "";
    }
    out + end + &footer
}

fn section(out: &mut String, section: &Section, file: &str) {
    if !section.title.is_empty() {
        let _ = writeln!(out, "### {}\n", escape(&section.title));
    }
    for block in &section.blocks {
        match block {
            Block::Text(text) => _ = writeln!(out, "{}", escape(text)),
            Block::Notes(notes) => {
                for note in notes {
                    let _ = writeln!(out, "- {}", escape(note));
                }
            }
            Block::Table(table) => {
                let table = table.clone().at_most(MAX_ROWS);
                *out += &table.markdown();
                if table.more > 0 {
                    let _ = writeln!(out, "\nand {} more in {}", table.more, escape(file));
                }
            }
            Block::Code(language, text) => {
                let text = text.trim_end().replace("```", "` ` `");
                let _ = writeln!(out, "```{language}\n{text}\n```");
            }
        }
        out.push('\n');
    }
}

impl Table {
    /// Renders the table as Markdown, ending with a newline.
    pub fn markdown(&self) -> String {
        let head = self.head.iter().map(|head| escape(head.trim_start_matches('>')));
        let side = |i| if self.is_numeric(i) { "--:|" } else { "---|" };
        let rule = (0..self.head.len()).map(side).collect::<String>();
        let mut out = format!("| {} |\n|{rule}\n", head.collect::<Vec<_>>().join(" | "));
        for row in &self.rows {
            let cell = |text: &str| escape(text).replace('✓', "✅").replace('✗', "❌");
            let cells: Vec<String> = row.iter().map(|c| cell(&c.text)).collect();
            let _ = writeln!(out, "| {} |", cells.join(" | "));
        }
        out
    }
}

/// Escapes text so that Markdown shows it literally on one line, without mentions or automatic
/// links.
fn escape(text: &str) -> String {
    let text = text.trim_start_matches(|c: char| c.is_whitespace() || c.is_control());
    let mut out = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        let before = &text.as_bytes()[..at];
        match c {
            '/' if before.ends_with(b":") => out.push_str("\\/"),
            '.' if before[at.saturating_sub(3)..].eq_ignore_ascii_case(b"www") => {
                out.push_str("\\.");
            }
            _ if opens_a_block(before, &text.as_bytes()[at..]) => {
                out.push('\\');
                out.push(c);
            }
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '#' | '~' => {
                out.push('\\');
                out.push(c);
            }
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '@' => out.push_str("&#64;"),
            c if c.is_control() => out.push(' '),
            c => out.push(c),
        }
    }
    out
}

/// Returns whether a character would start a list, heading or rule (`- a`, `1. a`, `===`). `before`
/// is the preceding text, and `from` starts at the character.
fn opens_a_block(before: &[u8], from: &[u8]) -> bool {
    let ends = |rest: Option<&u8>| rest.is_none_or(|b| matches!(b, b' ' | b'-' | b'='));
    match from[0] {
        b'-' | b'+' | b'=' => before.is_empty() && ends(from.get(1)),
        b'.' | b')' => {
            (1..10).contains(&before.len())
                && before.iter().all(u8::is_ascii_digit)
                && from.get(1).is_none_or(|b| *b == b' ')
        }
        _ => false,
    }
}

/// Truncates the output after the last line that fits, and names the file that has the full report.
fn truncate(out: &mut String, limit: usize, file: &str) {
    let note = format!("\n(truncated; see {file} for the full report)\n\n");
    if out.chars().count() <= limit {
        return;
    }
    let keep = limit - note.chars().count();
    let end = out.char_indices().nth(keep).map_or(out.len(), |(i, _)| i);
    let end = out[..end].rfind('\n').map_or(0, |i| i + 1);
    out.truncate(end);
    out.push_str(&note);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_syntax_is_escaped() {
        for (text, wanted) in [
            ("9.1 s, -3 %: a-b", "9.1 s, -3 %: a-b"),
            ("[x](https://a.b) <b> | @all", "\\[x\\](https:\\//a.b) &lt;b&gt; \\| &#64;all"),
            ("see WWW.a.b", "see WWW\\.a.b"),
            ("\n    - a\n# b", "\\- a \\# b"),
            ("12. a", "12\\. a"),
            ("===", "\\==="),
        ] {
            assert_eq!(escape(text), wanted);
        }
    }

    #[test]
    fn long_reports_are_truncated_at_a_line_boundary() {
        let mut out = "a line of ä\n".repeat(20_000);
        truncate(&mut out, 1000, "report.json");
        assert!(out.chars().count() <= 1000 && out.chars().count() > 980);
        assert!(
            out.ends_with("a line of ä\n\n(truncated; see report.json for the full report)\n\n")
        );
    }
}
