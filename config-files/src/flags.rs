//! Extracts command-line flags from a shell command, systemd unit or argument list.
//!
//! Three syntaxes may be mixed: shell words with quotes, comments and line continuations; YAML list
//! items (`- --cluster.peer=a:9094`), one argument each; and bracketed lists (`["-a=b", "-c"]`).
//! Words that are not flags, such as the program name or `args:`, are skipped. In a systemd unit,
//! only `ExecStart=` and `Environment=` are read. A `$NAME` argument is expanded if an imported
//! file sets the variable (see [`variables`]), and produces a note otherwise.

use std::{collections::BTreeSet, ops::Range};

use wavetank_scenarios::is_secret;

use crate::{
    File, NoteKind, Product,
    containers::{Container, containers},
    import_builder::ImportBuilder,
    placeholders::template_statement,
    source_files::{Node, NodeKind, Pair, SourceSpan, SyntaxError, span},
    variables::{self, variable_reference},
};

/// One argument and its source location.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Word {
    /// The text, without quotes.
    pub text: String,
    /// Index of the source file.
    pub file: usize,
    /// Byte range in the source file.
    pub at: Range<usize>,
    /// Whether the word is a list item, which may contain spaces.
    pub is_list_item: bool,
    /// The variable that the word was assigned to, if any.
    pub variable: Option<String>,
}

/// Maximum input size in bytes.
const MAX_BYTES: usize = 1 << 20;
/// Maximum number of flags per file.
const MAX_FLAGS: usize = 10_000;

/// Returns the arguments in `text`, including those inside `sh -c` and variables. In a manifest or
/// Compose file, only container arguments are read, because apostrophes elsewhere are not quotes.
pub(crate) fn words(text: &str) -> Result<Vec<Word>, SyntaxError> {
    let of_containers = expand_nested(text, container_words(text)?)?;
    if of_containers.iter().any(|word| flag_body(&word.text).is_some()) {
        return Ok(of_containers);
    }
    expand_nested(text, split(text)?)
}

/// Returns the unexpanded variables and command lines of the containers in `text`.
fn container_words(text: &str) -> Result<Vec<Word>, SyntaxError> {
    let word = |text: String, node: &Node| {
        let (file, at) = (0, node.span.range());
        Word { text, file, at, is_list_item: true, variable: None }
    };
    let mut words = Vec::new();
    for Container { command, variables, .. } in containers(&[File { name: "", text }], 0) {
        for (name, value) in variables.iter().flat_map(assignments) {
            words.push(word(name + value.text().unwrap_or_default(), value));
        }
        for part in &command {
            let arguments = part.children();
            words.extend(arguments.filter_map(|node| Some(word(node.text()?.to_owned(), node))));
            let Some(line) = part.text() else { continue };
            // Use the raw text of a block scalar to preserve source locations.
            let raw = text.get(part.span.range()).unwrap_or_default();
            let is_block = !raw.starts_with(['"', '\'', '*']);
            let line = if is_block { raw } else { line };
            words.extend(nested_words(text, &word(String::new(), part), line, split)?);
        }
    }
    // Several services may refer to the same list.
    let mut places = BTreeSet::new();
    words.retain(|word| places.insert((word.at.start, word.text.clone())));
    Ok(words)
}

/// Returns each variable in a list or map as a `NAME=` prefix and a value. The prefix is empty for
/// a list item that contains both.
fn assignments(variables: &Node) -> Vec<(String, &Node)> {
    let of_map = variables.pairs().iter().map(|pair| (format!("{}=", pair.key), &pair.value));
    let items = if let NodeKind::List(items) = &variables.kind { items.as_slice() } else { &[] };
    let of_list = items.iter().filter_map(|item| match item.text() {
        Some(_) => Some((String::new(), item)),
        None => Some((format!("{}=", item.get("name")?.text()?), item.get("value")?)),
    });
    of_map.chain(of_list).collect()
}

/// Splits `text` into words, without splitting nested command lines.
fn split(text: &str) -> Result<Vec<Word>, SyntaxError> {
    if text.len() > MAX_BYTES {
        let message = format!("the flags exceed {} MiB", MAX_BYTES >> 20);
        return Err(SyntaxError::new(0..0, message, "too long for a command line"));
    }
    let is_systemd_unit = variables::is_systemd_unit(text);
    let mut lexer = Lexer { text, pos: 0, depth: 0, is_systemd_unit, words: Vec::new() };
    while lexer.pos < text.len() {
        lexer.line()?;
    }
    Ok(lexer.words)
}

/// Splits nested command lines: the argument of `sh -c` and the values of variables.
fn expand_nested(text: &str, found: Vec<Word>) -> Result<Vec<Word>, SyntaxError> {
    let mut out = Vec::with_capacity(found.len());
    // `shell`: the preceding words are a shell and its options. `command`: the last option was
    // `-c`, so the next word is a command line, possibly after a key such as `args:`.
    let (mut shell, mut command) = (false, false);
    for word in found {
        let program = word.text.rsplit(['/', '=']).next();
        let option = word.text.starts_with('-') && !word.text.starts_with("--");
        if command && !word.text.ends_with(':') {
            command = false;
            out.extend(nested_words(text, &word, &word.text, words)?);
        } else if out.last().is_some_and(|flag| flag_body(&flag.text) == Some("hcl")) {
            // A Consul `-hcl` fragment can look like a variable assignment.
            out.push(word);
        } else if let Some((name, value)) = variables::split_assignment(&word.text) {
            // Skip secrets, which would be copied to every reference.
            if is_secret(name) {
                continue;
            }
            // A value without flags may not be an assignment at all: `--label key=value`.
            let has_flags = value.split_whitespace().any(|word| flag_body(word).is_some());
            // Variables in the value of a variable are not expanded.
            let words = if has_flags {
                nested_words(text, &word, value, split)?
            } else {
                vec![word.clone()]
            };
            let variable = Some(name.to_owned());
            out.extend(words.into_iter().map(|w| Word { variable: variable.clone(), ..w }));
        } else if shell && option && word.text.ends_with('c') {
            (shell, command) = (false, true);
        } else {
            shell = matches!(program, Some("sh" | "bash" | "ash" | "dash")) || shell && option;
            out.push(word);
        }
    }
    Ok(out)
}

/// Splits `part`, a substring of `word`, using `read`, and maps the spans back to `text`.
fn nested_words(
    text: &str,
    word: &Word,
    part: &str,
    read: fn(&str) -> Result<Vec<Word>, SyntaxError>,
) -> Result<Vec<Word>, SyntaxError> {
    // If `part` had escapes, it is not found in the text, so use the span of the whole word.
    let start = text.get(word.at.clone()).and_then(|found| found.find(part));
    let start = start.map(|i| word.at.start + i);
    let place = |at: Range<usize>| match start {
        Some(start) => start + at.start..start + at.end,
        None => word.at.clone(),
    };
    let words = read(part).map_err(|error| SyntaxError { at: place(error.at.clone()), ..error })?;
    Ok(words.into_iter().map(|w| Word { at: place(w.at.clone()), ..w }).collect())
}

struct Lexer<'a> {
    text: &'a str,
    /// Offset of the next byte.
    pos: usize,
    /// Number of open brackets.
    depth: usize,
    /// Whether the text is a systemd unit.
    is_systemd_unit: bool,
    words: Vec<Word>,
}

impl Lexer<'_> {
    fn peek(&self) -> Option<char> {
        self.text[self.pos..].chars().next()
    }

    fn rest(&self) -> &str {
        &self.text[self.pos..]
    }

    fn skip_spaces(&mut self) {
        while self.peek().is_some_and(|c| c == ' ' || c == '\t' || c == '\r') {
            self.pos += 1;
        }
    }

    fn skip_comment(&mut self) {
        self.pos += self.rest().find('\n').unwrap_or(self.rest().len());
    }

    /// Skips a unit file line and its continuation lines.
    fn skip_line(&mut self) {
        loop {
            let line = self.rest().split('\n').next().unwrap_or_default();
            let ends = !line.trim_end().ends_with('\\');
            self.pos = (self.pos + line.len() + 1).min(self.text.len());
            if ends || self.pos == self.text.len() {
                return;
            }
        }
    }

    /// Lexes one line and its continuation lines.
    fn line(&mut self) -> Result<(), SyntaxError> {
        self.skip_spaces();
        let line = self.rest().split('\n').next().unwrap_or_default();
        let key = line.split_once('=').map(|(key, _)| key.trim_end());
        if self.is_systemd_unit && !matches!(key, Some("ExecStart" | "Environment")) {
            self.skip_line();
            return Ok(());
        }
        let mut continued = false;
        if self.depth == 0 {
            while self.rest().starts_with("- ") {
                self.pos += 2;
                self.skip_spaces();
                let line = self.rest().split('\n').next().unwrap_or_default();
                // `- [...]`, and `- command: [...]` of a container.
                let key = line.split_once(": [").map_or("", |(key, _)| key);
                let list = line.starts_with('[')
                    || !key.is_empty() && key.chars().all(|c| c.is_ascii_alphabetic());
                if !line.starts_with("- ") && !list {
                    return self.item();
                }
            }
        }
        loop {
            self.skip_spaces();
            let Some(c) = self.peek() else { return Ok(()) };
            match c {
                '\n' => {
                    self.pos += 1;
                    return Ok(());
                }
                '#' => {
                    self.skip_comment();
                    // A systemd unit allows a comment between a line and its continuation.
                    self.pos += usize::from(continued && self.pos < self.text.len());
                }
                '\\' if self.rest()[1..].trim_start_matches('\r').starts_with('\n') => {
                    self.pos += 1 + self.rest()[1..].find('\n').map_or(0, |i| i + 1);
                    continued = self.is_systemd_unit;
                }
                '[' => {
                    self.depth += 1;
                    self.pos += 1;
                }
                ']' | ',' if self.depth > 0 => {
                    self.depth -= usize::from(c == ']');
                    self.pos += 1;
                }
                _ => {
                    self.word()?;
                    continued = false;
                }
            }
        }
    }

    /// Lexes the rest of a line after `- ` as one argument.
    fn item(&mut self) -> Result<(), SyntaxError> {
        let from = self.pos;
        let text = if let Some(quote @ ('"' | '\'')) = self.peek() {
            self.pos += 1;
            self.quoted(quote, from)?
        } else {
            let line = self.rest().split('\n').next().unwrap_or_default();
            let end = line.find(" #").unwrap_or(line.len());
            let text = line[..end].trim_end().to_owned();
            self.pos += text.len();
            text
        };
        self.words.push(Word { text, at: from..self.pos, is_list_item: true, ..Word::default() });
        self.skip_comment();
        self.pos += usize::from(self.pos < self.text.len());
        Ok(())
    }

    /// Returns whether the next word is `&`, `&&` or `;`, which ends a command.
    fn at_separator(&self) -> bool {
        let after = ["&&", "&", ";"].iter().find_map(|mark| self.rest().strip_prefix(mark));
        after.is_some_and(|after| after.chars().next().is_none_or(char::is_whitespace))
    }

    /// Lexes one word using shell rules.
    fn word(&mut self) -> Result<(), SyntaxError> {
        let from = self.pos;
        let mut word = String::new();
        while let Some(c) = self.peek() {
            match c {
                c if c.is_whitespace() => break,
                ']' | ',' if self.depth > 0 => break,
                '&' | ';' if self.pos > from && !word.ends_with('&') && self.at_separator() => {
                    break;
                }
                '"' | '\'' => {
                    let open = self.pos;
                    self.pos += 1;
                    word.push_str(&self.quoted(c, open)?);
                }
                '\\' => {
                    self.pos += 1;
                    let next = self.peek();
                    if next == Some('\n') {
                        self.pos += 1;
                        break;
                    }
                    if let Some(next) = next {
                        word.push(next);
                        self.pos += next.len_utf8();
                    }
                }
                c => {
                    word.push(c);
                    self.pos += c.len_utf8();
                }
            }
        }
        let is_list_item = self.depth > 0;
        self.words.push(Word { text: word, at: from..self.pos, is_list_item, ..Word::default() });
        Ok(())
    }

    /// Returns the quoted text and consumes the closing quote.
    fn quoted(&mut self, quote: char, open: usize) -> Result<String, SyntaxError> {
        let mut text = String::new();
        while let Some(c) = self.peek() {
            self.pos += c.len_utf8();
            match c {
                c if c == quote => return Ok(text),
                '\\' if quote == '"' => match self.peek() {
                    Some('\n') => self.pos += 1,
                    Some(next) => {
                        self.pos += next.len_utf8();
                        if !matches!(next, '"' | '\\' | '$' | '`' | '/') {
                            text.push('\\');
                        }
                        text.push(next);
                    }
                    None => {}
                },
                c => text.push(c),
            }
        }
        let message = format!("unterminated {quote} quote");
        Err(SyntaxError::new(open..open + 1, message, "close or remove this quote"))
    }
}

/// Reports whether a flag, given without leading dashes, takes a value. `None` means optional or
/// unknown.
pub(crate) type TakesValue<'f> = &'f dyn Fn(&str) -> Option<bool>;

/// Returns the flags in the file at index `file`, in order and without leading dashes. Reports a
/// problem and returns `None` on a syntax error.
pub(crate) fn read(
    builder: &mut ImportBuilder<'_>,
    file: usize,
    takes_value: TakesValue<'_>,
) -> Option<Vec<Pair>> {
    match find(builder.sources.files(), file, builder.product, takes_value) {
        Ok((flags, unexpanded)) => {
            for at in unexpanded {
                note_unexpanded(builder, at);
            }
            Some(flags)
        }
        Err((file, error)) => {
            builder.sources.syntax_error(file, error);
            None
        }
    }
}

/// Returns the flags in the file at index `file` and the locations of undefined variables.
///
/// An error includes the index of its file. An unrendered template is an error because rendering
/// may remove flags.
pub(crate) fn find(
    files: &[File<'_>],
    file: usize,
    product: Product,
    takes_value: TakesValue<'_>,
) -> Result<FlagsAndUnexpanded, (usize, SyntaxError)> {
    let text = files.get(file).map_or("", |f| f.text);
    // A manifest may contain unrelated templates.
    if let Some(at) = template_statement(text)
        && holds_arguments(text)
        && containers(files, file).is_empty()
    {
        return Err((file, SyntaxError::new(at, "unrendered template", "here")));
    }
    let arguments = variables::arguments(files, file).map_err(|error| (file, error))?;
    flags(&arguments, product, takes_value)
}

/// Returns whether `text` is a command line, systemd unit or environment file.
pub(crate) fn holds_arguments(text: &str) -> bool {
    variables::is_systemd_unit(text)
        || variables::is_environment_file(text)
        || words(text).is_ok_and(|words| words.iter().any(|w| flag_body(&w.text).is_some()))
}

/// Notes a variable that no imported file sets.
fn note_unexpanded(builder: &mut ImportBuilder<'_>, at: SourceSpan) {
    let text = builder.sources.text(at.text_index);
    let name = text.get(at.range()).unwrap_or_default().trim_matches(['"', '\'']);
    let example = variables::environment_file(text).map_or(String::new(), |path| {
        let from = path.as_ptr().addr() - text.as_ptr().addr();
        let path = builder.sources.redacted(span(at.text_index, from..from), path);
        format!(": `import {} {path}`", builder.sources.file_name(at))
    });
    let text = format!("unexpanded variable; also import the file that sets it{example}");
    builder.note(NoteKind::UnreadSource, name, at, text);
}

/// Flags, and the locations of undefined variables among them.
type FlagsAndUnexpanded = (Vec<Pair>, Vec<SourceSpan>);

/// Extracts the flags from `arguments`, in order. An error includes the index of its file.
fn flags(
    arguments: &[Word],
    product: Product,
    takes_value: TakesValue<'_>,
) -> Result<FlagsAndUnexpanded, (usize, SyntaxError)> {
    let mut flags = Vec::new();
    let mut unexpanded: Vec<(&str, SourceSpan)> = Vec::new();
    // Variables under other manifest keys, such as `env:`, are not arguments.
    let mut in_arguments = true;
    let mut rest = arguments.iter().peekable();
    while let Some(word) = rest.next() {
        let wrong = |message: String, label: &str| {
            Err((word.file, SyntaxError::new(word.at.clone(), message, label)))
        };
        if flags.len() + unexpanded.len() == MAX_FLAGS {
            return wrong(format!("more than {MAX_FLAGS} flags"), "too long for a command line");
        }
        let mut at = span(word.file, word.at.clone());
        let Some(body) = flag_body(&word.text) else {
            if let Some(key) = word.text.strip_suffix(':') {
                in_arguments = matches!(key, "args" | "command" | "entrypoint");
            }
            let name = variable_reference(&word.text).filter(|_| in_arguments);
            if let Some(name) =
                name.filter(|name| unexpanded.iter().all(|(known, _)| known != name))
            {
                unexpanded.push((name, at));
            }
            continue;
        };
        let (name, mut value) = match body.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (body, None),
        };
        let (name, blank) = name.split_once(' ').map_or((name, false), |(name, _)| (name, true));
        let takes = takes_value(name);
        // Other programs, such as memcached, do take `-m 5120` as one argument.
        if word.is_list_item && blank && takes.is_some() {
            let message = format!(
                "a list item is a single argument, so {product} treats the space as part of the \
                 flag name"
            );
            return wrong(message, &format!("use `--{name}=VALUE`"));
        }
        if value.is_none() && takes != Some(false) {
            let needs_value = takes == Some(true);
            // After a flag whose value is optional, a variable is assumed to hold further flags.
            let is_value = |next: &&Word| {
                let text = &next.text;
                let more = variable_reference(text).is_some() && !needs_value;
                flag_body(text).is_none()
                    && !matches!(text.as_str(), "--" | "&" | "&&" | ";")
                    && !more
            };
            if let Some(next) = rest.next_if(is_value) {
                value = Some(&next.text);
                // A value that comes from a variable has its span elsewhere.
                if next.file == word.file && next.variable == word.variable {
                    at.to = next.at.end;
                }
            } else if needs_value {
                let message = format!("flag `{}` requires a value", word.text);
                return wrong(message, &format!("use `{}=VALUE`", word.text));
            }
        }
        flags.push(flag(name, value, at));
    }
    Ok((flags, unexpanded.into_iter().map(|(_, at)| at).collect()))
}

/// Converts a flag to a key-value pair. The value defaults to `true`.
pub(crate) fn flag(name: &str, value: Option<&str>, at: SourceSpan) -> Pair {
    let text = value.unwrap_or("true").to_owned();
    let value = Node { span: at, kind: NodeKind::Scalar { text, plain: true } };
    Pair { key: name.to_owned(), key_span: at, value }
}

/// Strips a flag's leading dashes. Returns `None` if the word is not a flag, such as a negative
/// number.
pub(crate) fn flag_body(word: &str) -> Option<&str> {
    let body = word.strip_prefix("--").or_else(|| word.strip_prefix('-'))?;
    body.starts_with(|c: char| c.is_ascii_alphabetic()).then_some(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flags(text: &str) -> Result<Vec<Pair>, SyntaxError> {
        let arguments = variables::arguments(&[File { name: "f", text }], 0)?;
        let takes_value = |name: &str| match name {
            "on" => Some(false),
            _ => name.starts_with("cluster.").then_some(true),
        };
        let found = super::flags(&arguments, Product::Alertmanager, &takes_value);
        found.map(|(flags, _)| flags).map_err(|(_, error)| error)
    }

    fn read(text: &str) -> Vec<(String, String)> {
        let flags = flags(text).map_err(|f| f.message);
        let text = |flag: &Pair| flag.value.text().unwrap_or_default().to_owned();
        flags.into_iter().flatten().map(|flag| (flag.key.clone(), text(&flag))).collect()
    }

    #[test]
    fn every_command_line_syntax_gives_the_same_flags() {
        let wanted: Vec<(String, String)> = [
            ("cluster.peer", "a b"),
            ("on", "true"),
            ("cluster.probe-interval", "2s"),
            ("other", "true"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
        for text in [
            "alertmanager --cluster.peer='a b' --on --cluster.probe-interval=2s --other",
            "alertmanager -cluster.peer \"a b\" \\\n  -on \\\n  -cluster.probe-interval 2s -other",
            "ExecStart=/bin/alertmanager --cluster.peer a\\ b \\\r\n --on # why\n\
             --cluster.probe-interval='2s'\n--other",
            "args:\n- --cluster.peer=a b # here\n  - '--on'\n- \"--cluster.probe-interval=2s\"\n- --other",
            "command: [\"--cluster.peer=a b\", \"--on\",\n \"--cluster.probe-interval\", \"2s\", --other]",
            "command: [\"/bin/sh\", \"-ec\", \"exec am --cluster.peer='a b' --on \
             --cluster.probe-interval=2s --other\"]",
            "spec:\n  - command: [\"sh\",\"-c\",\"am --cluster.peer='a b' --on \
             --cluster.probe-interval 2s --other\"]",
            "command: [sh, -c]\nargs:\n- exec am --cluster.peer='a b' --on --cluster.probe-interval 2s --other",
            "ExecStart=/bin/sh -c 'am --cluster.peer=\"a b\" --on --cluster.probe-interval=2s --other'",
            "tini -- dlv exec am -- --cluster.peer='a b' --on --cluster.probe-interval=2s --other",
            "# all of it\n--cluster.peer=a\" \"b\n--on\n--cluster.probe-interval\n  2s\n--other",
        ] {
            assert_eq!(read(text), wanted, "{text}");
        }
    }

    #[test]
    fn a_variable_is_expanded_once() {
        let nested = "- A=".repeat(20_000) + " -x";
        assert_eq!(read(&nested), []);
        assert_eq!(read("A='--on B=--other'"), [("on".to_owned(), "true".to_owned())]);
    }

    #[test]
    fn invalid_flags_report_the_position_and_a_fix() {
        for (text, at, message, help) in [
            ("--on --cluster.peer", 5..19, "requires a value", "use `--cluster.peer=VALUE`"),
            ("--cluster.peer --on", 0..14, "requires a value", "use `--cluster.peer=VALUE`"),
            (
                &"-a ".repeat(MAX_FLAGS + 1),
                30_000..30_002,
                "more than 10000",
                "too long for a command line",
            ),
            (&" ".repeat(MAX_BYTES + 1), 0..0, "exceed 1 MiB", "too long for a command line"),
            ("--cluster.peer='a", 15..16, "unterminated", "close or remove"),
            (
                "[sh, -c, \"a --cluster.peer\"]",
                12..26,
                "requires a value",
                "use `--cluster.peer=VALUE`",
            ),
            ("- --cluster.peer a", 2..18, "a single argument", "use `--cluster.peer=VALUE`"),
        ] {
            let found = flags(text);
            let Err(error) = found else { panic!("{text}: expected an error") };
            assert_eq!(error.at, at, "{text}");
            assert!(error.message.contains(message), "{text}: {}", error.message);
            assert!(error.label.contains(help), "{text}: {}", error.label);
        }
    }
}
