//! Parser for JSON and for the subset of HCL 1 that configuration files use.
//!
//! The HCL parser supports quoted keys, `a { }` and `a = { }` blocks, labels (`service "web" { }`
//! is a nested map), optional and trailing commas, all three comment styles, and `<<EOF` and
//! `<<-EOF` heredocs. It does not interpolate `${...}`. Both syntaxes allow repeated keys. Parsing
//! stops at the first error.

use crate::source_files::{MAX_DEPTH, Node, NodeKind, Pair, SourceFiles, SourceSpan, SyntaxError};

/// Maximum file size in bytes.
const MAX_BYTES: usize = 4 << 20;

/// Parses a file as JSON if it starts with a brace, and as HCL otherwise.
pub fn parse_or_json(sources: &mut SourceFiles<'_>, file: usize) -> Option<Node> {
    let is_json = sources.files()[file].is_json();
    if is_json {
        return json_object(sources, file);
    }
    read(sources, file, 0, is_json, |parser| {
        let pairs = parser.entries(0, None)?;
        Ok(Node { span: parser.span_since(0), kind: NodeKind::Map(pairs) })
    })
}

/// Parses a file that contains one JSON object.
pub fn json_object(sources: &mut SourceFiles<'_>, file: usize) -> Option<Node> {
    let is_json = true;
    let tree = read(sources, file, 0, is_json, |parser| {
        parser.skip_blanks()?;
        let value = parser.value(0)?;
        parser.skip_blanks()?;
        match parser.peek() {
            Some(_) => parser.error_here("unexpected trailing characters", "remove this", ""),
            None => Ok(value),
        }
    })?;
    if !matches!(tree.kind, NodeKind::Map(_)) {
        sources.problem(tree.span, "expected a JSON object", "use `{ ... }`", None);
        return None;
    }
    Some(tree)
}

/// Parses the JSON that starts at byte `from` of a file in another syntax, and ignores what
/// follows.
pub fn json_at(sources: &mut SourceFiles<'_>, file: usize, from: usize) -> Option<Node> {
    let is_json = true;
    read(sources, file, from, is_json, |parser| parser.value(0))
}

fn read(
    sources: &mut SourceFiles<'_>,
    file: usize,
    from: usize,
    is_json: bool,
    with: impl for<'p, 't> Fn(&'p mut Parser<'t>) -> ParseResult<Node>,
) -> Option<Node> {
    let text = sources.text(file);
    let bom_len = if text[from..].starts_with('\u{feff}') { 3 } else { 0 };
    let result = if text.len() > MAX_BYTES {
        let message = format!("the file exceeds {} MiB", MAX_BYTES >> 20);
        Err(SyntaxError::new(0..0, message, ""))
    } else {
        with(&mut Parser { text, bytes: text.as_bytes(), pos: from + bom_len, file, is_json })
    };
    result.map_err(|error| sources.syntax_error(file, error)).ok()
}

type ParseResult<T> = Result<T, SyntaxError>;

struct Parser<'a> {
    text: &'a str,
    bytes: &'a [u8],
    /// Offset of the next byte.
    pos: usize,
    file: usize,
    is_json: bool,
}

impl Parser<'_> {
    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.pos).copied()
    }

    fn error<T>(&self, at: SourceSpan, message: &str, label: &str, help: &str) -> ParseResult<T> {
        let syntax = if self.is_json { "JSON" } else { "HCL" };
        let error = SyntaxError::new(at.range(), format!("invalid {syntax}: {message}"), label);
        Err(SyntaxError { help: help.to_owned(), ..error })
    }

    fn error_here<T>(&self, message: &str, label: &str, help: &str) -> ParseResult<T> {
        let len = self.text[self.pos..].chars().next().map_or(0, char::len_utf8);
        let at = SourceSpan { text_index: self.file, from: self.pos, to: self.pos + len };
        self.error(at, message, label, help)
    }

    fn span_since(&self, from: usize) -> SourceSpan {
        SourceSpan { text_index: self.file, from, to: self.pos }
    }

    /// Skips whitespace and comments.
    fn skip_blanks(&mut self) -> ParseResult<()> {
        loop {
            match (self.peek(), self.bytes.get(self.pos + 1)) {
                (Some(b' ' | b'\t' | b'\r' | b'\n'), _) => self.pos += 1,
                (Some(b'#' | b'/'), _) if self.is_json => {
                    return self.error_here("comments are not allowed", "remove this comment", "");
                }
                (Some(b'#'), _) | (Some(b'/'), Some(b'/')) => self.skip_while(|b| b != b'\n'),
                (Some(b'/'), Some(b'*')) => {
                    let start = self.pos;
                    self.pos += 2;
                    while !self.bytes[self.pos..].starts_with(b"*/") {
                        if self.pos >= self.bytes.len() {
                            self.pos = start + 2;
                            let at = self.span_since(start);
                            return self.error(at, "unterminated comment", "add `*/`", "");
                        }
                        self.pos += 1;
                    }
                    self.pos += 2;
                }
                _ => return Ok(()),
            }
        }
    }

    fn skip_while(&mut self, is_skipped: impl Fn(u8) -> bool) {
        while self.peek().is_some_and(&is_skipped) {
            self.pos += 1;
        }
    }

    /// Parses entries through the closing byte `end`, or to the end of the text if `end` is `None`.
    fn entries(&mut self, depth: usize, end: Option<u8>) -> ParseResult<Vec<Pair>> {
        let open = self.span_since(self.pos.saturating_sub(1));
        let mut entries = Vec::new();
        let mut comma = false;
        loop {
            self.skip_blanks()?;
            match self.peek() {
                None if end.is_some() => {
                    return self.error(open, "unclosed `{`", "opened here", "add `}`");
                }
                None => return Ok(entries),
                next if next == end && !(self.is_json && comma) => {
                    self.pos += 1;
                    return Ok(entries);
                }
                Some(_) => entries.push(self.entry(depth)?),
            }
            self.skip_blanks()?;
            comma = self.peek() == Some(b',');
            self.pos += usize::from(comma);
            if self.is_json && !comma && self.peek().is_some_and(|b| b != b'}') {
                return self.error_here("expected `,`", "add `,` before this", "");
            }
        }
    }

    /// Parses a key, optional labels, and a value or block.
    fn entry(&mut self, depth: usize) -> ParseResult<Pair> {
        let mut keys = vec![self.key()?];
        let mut value = loop {
            self.skip_blanks()?;
            match self.peek() {
                Some(b':') if self.is_json => {
                    self.pos += 1;
                    self.skip_blanks()?;
                    break self.value(depth + 1)?;
                }
                _ if self.is_json => {
                    return self.error_here("expected `:`", "use `\"key\": value`", "");
                }
                Some(b'=') => {
                    self.pos += 1;
                    self.skip_blanks()?;
                    break self.value(depth + keys.len())?;
                }
                Some(b'{') => break self.value(depth + keys.len())?,
                Some(b) if b == b'"' || is_word_start(b) => {
                    if keys.len() + depth >= MAX_DEPTH {
                        return self.error_here("nesting is too deep", "here", "");
                    }
                    keys.push(self.key()?);
                }
                Some(b':') => {
                    let help = "HCL uses `key = value`; a JSON file must start with `{`";
                    return self.error_here("unexpected `:` after key", "use `=`", help);
                }
                _ => {
                    let at = keys.last().map_or_else(SourceSpan::default, |(_, at)| *at);
                    let help = "use `key = value` or `key { ... }`";
                    return self.error(at, "missing value", "this key has no value", help);
                }
            }
        };
        // Wrap the block in one map per label, from the inside out.
        while keys.len() > 1 {
            let Some((key, key_span)) = keys.pop() else { break };
            let span = SourceSpan { to: value.span.to, ..key_span };
            value = Node { span, kind: NodeKind::Map(vec![Pair { key, key_span, value }]) };
        }
        let (key, key_span) = keys.remove(0);
        Ok(Pair { key, key_span, value })
    }

    fn key(&mut self) -> ParseResult<(String, SourceSpan)> {
        let start = self.pos;
        match self.peek() {
            Some(b'"') => {
                let text = self.string()?;
                Ok((text, self.span_since(start)))
            }
            Some(b) if is_word_start(b) && !self.is_json => {
                self.skip_while(is_word_char);
                Ok((self.text[start..self.pos].to_owned(), self.span_since(start)))
            }
            _ if self.is_json => {
                let help = "keys must be quoted, and trailing commas are not allowed";
                self.error_here("expected a key", "here", help)
            }
            Some(b'}') => self.error_here("unmatched `}`", "remove this", ""),
            _ => self.error_here(
                "expected a key",
                "not a key",
                "a key is an identifier or a quoted string",
            ),
        }
    }

    fn value(&mut self, depth: usize) -> ParseResult<Node> {
        if depth >= MAX_DEPTH {
            return self.error_here("nesting is too deep", "here", "");
        }
        let start = self.pos;
        let kind = match self.peek() {
            Some(b'{') => {
                self.pos += 1;
                NodeKind::Map(self.entries(depth, Some(b'}'))?)
            }
            Some(b'[') => {
                self.pos += 1;
                NodeKind::List(self.list(depth, start)?)
            }
            Some(b'"') => NodeKind::Scalar { text: self.string()?, plain: false },
            Some(b'<') if self.bytes.get(self.pos + 1) == Some(&b'<') && !self.is_json => {
                NodeKind::Scalar { text: self.heredoc()?, plain: false }
            }
            Some(b'-' | b'+' | b'.' | b'0'..=b'9') => {
                self.pos += 1;
                self.skip_while(|b| is_word_char(b) || b == b'+');
                let at = self.span_since(start);
                let text = &self.text[at.from..at.to];
                let number = if self.is_json { json_number(text) } else { number(text) };
                let Some(text) = number else {
                    let help = "strings and durations must be quoted, such as \"200ms\"";
                    return self.error(at, "invalid number", "add quotes", help);
                };
                NodeKind::Scalar { text, plain: true }
            }
            Some(b) if is_word_start(b) => {
                self.skip_while(is_word_char);
                let at = self.span_since(start);
                let word = &self.text[at.from..at.to];
                if self.is_json && word == "null" {
                    return Ok(Node { span: at, kind: NodeKind::Null });
                }
                if !matches!(word, "true" | "false") {
                    let help = "only numbers, `true` and `false` can be unquoted";
                    return self.error(at, "unquoted string", "add quotes", help);
                }
                NodeKind::Scalar { text: word.to_owned(), plain: true }
            }
            _ => return self.error_here("expected a value", "not a value", ""),
        };
        Ok(Node { span: self.span_since(start), kind })
    }

    fn list(&mut self, depth: usize, start: usize) -> ParseResult<Vec<Node>> {
        let open = SourceSpan { to: start + 1, ..self.span_since(start) };
        let mut items = Vec::new();
        loop {
            self.skip_blanks()?;
            match self.peek() {
                None => return self.error(open, "unclosed `[`", "opened here", "add `]`"),
                Some(b']') => {
                    self.pos += 1;
                    return Ok(items);
                }
                Some(_) => items.push(self.value(depth + 1)?),
            }
            self.skip_blanks()?;
            match self.peek() {
                Some(b',') => {
                    self.pos += 1;
                    self.skip_blanks()?;
                    if self.is_json && self.peek() == Some(b']') {
                        return self.error_here(
                            "expected a value",
                            "trailing commas are not allowed",
                            "",
                        );
                    }
                }
                Some(b']') | None => {}
                Some(_) => {
                    let label = "add `,` before this";
                    return self.error_here("expected `,` between list items", label, "");
                }
            }
        }
    }

    /// Parses a string, starting at its opening quote.
    fn string(&mut self) -> ParseResult<String> {
        let start = self.pos;
        self.pos += 1;
        if self.is_json {
            return self.json_string(start);
        }
        let mut out = String::new();
        let mut braces = 0usize; // open `${`: within them quotation marks do not end the string
        loop {
            let Some(c) = self.text[self.pos..].chars().next() else {
                return self.unterminated(start);
            };
            match c {
                '"' if braces == 0 => {
                    self.pos += 1;
                    return Ok(out);
                }
                '\n' if braces == 0 => return self.unterminated(start),
                '\\' => {
                    let escape = self.escape()?;
                    out.push(escape);
                    continue;
                }
                '$' if self.bytes.get(self.pos + 1) == Some(&b'{') => braces += 1,
                '}' => braces = braces.saturating_sub(1),
                _ => {}
            }
            out.push(c);
            self.pos += c.len_utf8();
        }
    }

    /// Parses the rest of a JSON string that began at `start`.
    fn json_string(&mut self, start: usize) -> ParseResult<String> {
        while self.peek() != Some(b'"') {
            self.pos += 1 + usize::from(self.peek() == Some(b'\\'));
            if matches!(self.peek(), None | Some(b'\n')) {
                return self.unterminated(start);
            }
        }
        self.pos += 1;
        let help = "use `\\\\` for a backslash and `\\t` for a tab";
        serde_json::from_str(self.text.get(start..self.pos).unwrap_or_default()).or_else(|_| {
            self.error(self.span_since(start), "unknown escape sequence", "here", help)
        })
    }

    fn unterminated<T>(&mut self, start: usize) -> ParseResult<T> {
        let at = SourceSpan { to: start + 1, ..self.span_since(start) };
        self.error(at, "unterminated string", "opened here", "add `\"` on the same line")
    }

    /// Parses an escape sequence, starting at its backslash.
    fn escape(&mut self) -> ParseResult<char> {
        let start = self.pos;
        self.pos += 1;
        let simple = match self.peek() {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'a') => '\u{7}',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'v') => '\u{b}',
            Some(b @ (b'"' | b'\\' | b'/')) => char::from(b),
            Some(b @ (b'x' | b'u' | b'U')) => {
                let digits = match b {
                    b'x' => 2,
                    b'u' => 4,
                    _ => 8,
                };
                self.pos += 1;
                let from = self.pos;
                while self.pos < from + digits && self.peek().is_some_and(|b| b.is_ascii_hexdigit())
                {
                    self.pos += 1;
                }
                let number = u32::from_str_radix(&self.text[from..self.pos], 16).ok();
                return match number.filter(|_| self.pos == from + digits).and_then(char::from_u32) {
                    Some(c) => Ok(c),
                    None => self.error(
                        self.span_since(start),
                        "invalid character code",
                        "invalid escape sequence",
                        "",
                    ),
                };
            }
            _ => {
                let help = "use `\\\\` for a backslash";
                return self.error(self.span_since(start), "unknown escape sequence", "here", help);
            }
        };
        self.pos += 1;
        Ok(simple)
    }

    /// Parses a `<<EOF` heredoc. The `<<-` form removes common indentation.
    fn heredoc(&mut self) -> ParseResult<String> {
        let start = self.pos;
        self.pos += 2;
        let indented = self.peek() == Some(b'-');
        self.pos += usize::from(indented);
        let name = self.pos;
        self.skip_while(is_word_char);
        let name = &self.text[name..self.pos];
        let opening = self.span_since(start);
        if self.peek() == Some(b'\r') {
            self.pos += 1;
        }
        if name.is_empty() || self.peek() != Some(b'\n') {
            let help = "end the line after `<<EOF`, and close the text with `EOF` on its own line";
            return self.error(opening, "invalid heredoc opening", "here", help);
        }
        self.pos += 1;
        let mut lines: Vec<&str> = Vec::new();
        loop {
            let from = self.pos;
            if from >= self.bytes.len() {
                let label = "opened here";
                let help = format!("add `{name}` on its own line");
                return self.error(opening, "unterminated heredoc", label, &help);
            }
            self.skip_while(|b| b != b'\n');
            let line = self.text[from..self.pos].trim_end_matches('\r');
            if line.trim() == name {
                break;
            }
            lines.push(line);
            self.pos += usize::from(self.peek().is_some());
        }
        let blanks = |line: &&str| line.len() - line.trim_start_matches([' ', '\t']).len();
        let filled = lines.iter().filter(|l| indented && !l.trim().is_empty());
        let strip = filled.map(|line| blanks(&&**line)).min();
        let unindent = |line: &str| line.get(strip.unwrap_or(0)..).unwrap_or("").to_owned() + "\n";
        Ok(lines.into_iter().map(unindent).collect())
    }
}

/// Returns `text` if it is a valid JSON number.
fn json_number(text: &str) -> Option<String> {
    serde_json::from_str::<serde_json::Number>(text).is_ok().then(|| text.to_owned())
}

fn is_word_start(b: u8) -> bool {
    b.is_ascii_alphabetic() || b == b'_' || b >= 0x80
}

fn is_word_char(b: u8) -> bool {
    is_word_start(b) || b.is_ascii_digit() || matches!(b, b'-' | b'.')
}

/// Normalizes an HCL number, converting hexadecimal to decimal. Returns `None` if it is invalid.
fn number(text: &str) -> Option<String> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(rest) => ("-", rest),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    if let Some(hex) = digits.strip_prefix("0x").or(digits.strip_prefix("0X")) {
        return i64::from_str_radix(hex, 16).ok().map(|n| format!("{sign}{n}"));
    }
    let plain = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
    if plain {
        let digits = digits.trim_start_matches('0');
        return Some(format!("{sign}{}", if digits.is_empty() { "0" } else { digits }));
    }
    let float =
        digits.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'e' | b'E' | b'-' | b'+'));
    (float && digits.parse::<f64>().is_ok()).then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::File;

    /// Renders a tree on one line, with strings quoted.
    fn show(sources: &SourceFiles<'_>, value: &Node) -> String {
        let show = |value: &Node| show(sources, value);
        match &value.kind {
            NodeKind::Null => "null".to_owned(),
            NodeKind::Scalar { text, plain: false } => format!("{text:?}"),
            NodeKind::Scalar { text, .. } => text.clone(),
            NodeKind::List(items) => {
                format!("[{}]", items.iter().map(show).collect::<Vec<_>>().join(" "))
            }
            NodeKind::Map(entries) => {
                let entry =
                    |e: &Pair| format!("{}:{}={}", sources.line(e.key_span), e.key, show(&e.value));
                format!("{{{}}}", entries.iter().map(entry).collect::<Vec<_>>().join(" "))
            }
        }
    }

    #[test]
    fn hcl_parses_into_the_expected_trees() {
        for (text, expected) in [
            ("", "{}"),
            ("a = 1\nb = \"x\"", "{1:a=1 2:b=\"x\"}"),
            ("a = 1, b = true,", "{1:a=1 1:b=true}"),
            ("\"a\" = {\n\"b\" = -2.5\n}", "{1:a={2:b=-2.5}}"),
            ("a { b = [1, [], \"c\",] }", "{1:a={1:b=[1 [] \"c\"]}}"),
            ("a \"x\" y { b = 0x1F }", "{1:a={1:x={1:y={1:b=31}}}}"),
            ("a = 007 b = 1e3", "{1:a=7 1:b=1e3}"),
            ("# one\n// two\n/* three\n */ a = 1 # four", "{4:a=1}"),
            (r#"a = "\"\\\n\u00e9\x41""#, r#"{1:a="\"\\\néA"}"#),
            (r#"a = "${b("c")} d""#, r#"{1:a="${b(\"c\")} d"}"#),
            ("a = <<EOF\n x\n  y\nEOF\nb = 1", "{1:a=\" x\\n  y\\n\" 5:b=1}"),
            ("a = <<-EOF\n  x\n    y\n  EOF\nb = 1", "{1:a=\"x\\n  y\\n\" 5:b=1}"),
            ("a = 1\r\nb {\r\n}\r\n", "{1:a=1 2:b={}}"),
            ("\u{feff}a = 1", "{1:a=1}"),
            (
                "{\"a\": [1, null, true],\n\"a\": {\"b\": \"\\ud83d\\ude00 ${\"}}",
                "{1:a=[1 null true] 2:a={2:b=\"😀 ${\"}}",
            ),
        ] {
            let files = [File { name: "file", text }];
            let mut sources = SourceFiles::new(&files);
            let tree = parse_or_json(&mut sources, 0);
            let found = match tree {
                Some(tree) => show(&sources, &tree),
                None => sources.into_problems().to_string(),
            };
            assert_eq!(found, expected, "{text}");
        }
    }
}
