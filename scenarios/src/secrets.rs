//! Redacts secrets in diagnostics: values of sensitive keys, generated keys and URL credentials.
//!
//! [`Problem`](crate::Problem) passes all quoted source text through this module. The input may
//! have invalid syntax. Redaction preserves length, so that spans stay valid. Product configs
//! contain many names that look like passwords, so only numbers and common config words
//! (`words.txt`) are shown from them.

use std::{collections::BTreeSet, ops::Range, sync::OnceLock};

use crate::spell;

/// Words that mark a key's value as secret.
const SECRET_WORDS: &str = " auth bearer cookie cred creds credential credentials dsn encrypt jwt key keyring keys license \
                      pass passphrase passwd password passwords pin private psk pw pwd salt secret secrets signature \
                      token tokens webhook ";
/// Substrings that mark a key's value as secret, for names without word separators.
const SECRET_SUBSTRINGS: [&str; 8] =
    ["secret", "passw", "token", "credential", "passphrase", "encrypt", "private", "apikey"];
/// Keys that contain such words but are not secret, with separators removed.
const NOT_SECRET_KEYS: [&str; 6] = [
    "encryptverifyincoming",
    "encryptverifyoutgoing",
    "gossipencryption",
    "autoencrypt",
    "rotatekey",
    "keysfailed",
];
/// Words that are safe to show in a secret value. Scenarios identify encryption keys by number, as
/// in `{keys: [0, 1], primary: 1}`.
const NOT_SECRET_VALUES: [&str; 10] =
    ["true", "false", "null", "none", "v0", "v1", "key", "keys", "primary", "version"];

/// Returns whether a key's value may be secret. Handles any naming style: `gossipKey`,
/// `GOSSIP_KEY`, `gossip-key` or `gossipkey`.
pub fn is_secret(key: &str) -> bool {
    let whole: String = key.chars().filter(char::is_ascii_alphanumeric).collect();
    let whole = whole.to_ascii_lowercase();
    if NOT_SECRET_KEYS.contains(&whole.as_str()) {
        return false;
    }
    let part = |part: &str| SECRET_WORDS.contains(&format!(" {} ", part.to_ascii_lowercase()));
    whole.ends_with("key")
        || SECRET_SUBSTRINGS.iter().any(|word| whole.contains(word))
        || parts(key).any(|range| part(&key[range]))
}

/// Splits a name into words and separators. `DefaultLANConfig` and `gossip_key` each have three
/// parts.
fn parts(name: &str) -> impl Iterator<Item = Range<usize>> {
    let bytes = name.as_bytes();
    let letter = |b: u8| b.is_ascii_alphanumeric() || !b.is_ascii();
    let starts = move |at: usize| {
        let (before, here) = (bytes[at - 1], bytes[at]);
        let next = bytes.get(at + 1).is_some_and(u8::is_ascii_lowercase);
        !letter(here)
            || !letter(before)
            || here.is_ascii_uppercase() && (!before.is_ascii_uppercase() || next)
    };
    let mut from = 0;
    (1..=bytes.len()).filter_map(move |to| {
        let ends = to == bytes.len() || starts(to);
        ends.then(|| std::mem::replace(&mut from, to)..to)
    })
}

/// The kind of file being quoted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SourceKind {
    /// A scenario. Its names are not secret.
    #[default]
    Scenario,
    /// A product config file.
    Configuration,
}

/// Scanner state for a value that may be secret.
struct SecretValue {
    from: usize,
    /// Number of brackets around its key.
    depth: u32,
    /// Indentation of its line, as [`indent`] counts it.
    indent: usize,
    /// Whether the scanner is past the separators and inside the value.
    started: bool,
    quote: Option<u8>,
}

/// Returns the ranges that follow sensitive keys. Each extends to the end of the line, the closing
/// bracket or the end of the indented block.
pub(crate) fn secret_ranges(text: &str, kind: SourceKind) -> Vec<Range<usize>> {
    let bytes = text.as_bytes();
    let (mut found, mut open) = (Vec::new(), None::<SecretValue>);
    let (mut at, mut depth, mut line_indent) = (0, 0u32, indent(bytes, 0));
    while at < bytes.len() {
        let b = bytes[at];
        if is_word(b) && open.is_none() {
            let to = at + bytes[at..].iter().take_while(|b| is_word(**b)).count();
            if (kind == SourceKind::Configuration || is_key(&bytes[to..]))
                && is_secret(&text[at..to])
            {
                open = Some(SecretValue {
                    from: to,
                    depth,
                    indent: line_indent,
                    started: false,
                    quote: None,
                });
            }
            at = to;
            continue;
        }
        let quoted = open.as_ref().is_some_and(|open| open.quote.is_some());
        match b {
            b'\n' => line_indent = indent(bytes, at + 1),
            b'{' | b'[' if !quoted => depth += 1,
            b'}' | b']' if !quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
        if let Some(value) = &mut open
            && value.advance(bytes, at, depth, line_indent)
        {
            found.push(value.from..at);
            open = None;
        }
        at += 1;
    }
    found.extend(open.map(|open| open.from..bytes.len()));
    found
}

impl SecretValue {
    /// Consumes byte `at` and returns whether the value ended before it. `depth` is the bracket
    /// depth of the next byte, and `line_indent` is the indentation of that byte's line.
    fn advance(&mut self, bytes: &[u8], at: usize, depth: u32, line_indent: usize) -> bool {
        let b = bytes[at];
        if b == b'\n' {
            self.quote = self.quote.filter(|quote| *quote == b'`');
            if line_indent > self.indent || depth > self.depth || self.quote.is_some() {
                return false;
            }
            let next = bytes[at + 1..].trim_ascii_start();
            let next = next.strip_prefix(b"\"").unwrap_or(next);
            let key = next.iter().take_while(|b| is_word(**b)).count();
            return self.started || key > 0 && is_key(&next[key..]);
        }
        if let Some(quote) = self.quote {
            if b == quote && bytes[at - 1] != b'\\' {
                self.quote = None;
            }
            return false;
        }
        let flag = b == b' ' && bytes[at + 1..].starts_with(b"-");
        if self.started
            && (depth < self.depth || depth == self.depth && (b",;".contains(&b) || flag))
        {
            return true;
        }
        // The key's closing quote does not start a string.
        if b"\"'`".contains(&b) && at > self.from {
            self.quote = Some(b);
        }
        self.started |=
            !b.is_ascii_whitespace() && !b"\"':=|>-,".contains(&b) || self.quote.is_some();
        false
    }
}

fn is_word(b: u8) -> bool {
    b.is_ascii_alphanumeric() || b"_-.".contains(&b) || !b.is_ascii()
}

/// Returns whether the text after a word marks it as a key.
fn is_key(rest: &[u8]) -> bool {
    let rest = rest.strip_prefix(b"\"").or(rest.strip_prefix(b"'")).unwrap_or(rest);
    matches!(rest.trim_ascii_start().first(), Some(b':' | b'=' | b'{'))
}

/// Returns twice the indentation of the line that starts at byte `from`. A list item adds 1, so
/// that it is deeper than a key in the same column. An empty line has the maximum depth.
fn indent(bytes: &[u8], from: usize) -> usize {
    let rest = &bytes[from.min(bytes.len())..];
    let blanks = rest.iter().take_while(|b| matches!(b, b' ' | b'\t')).count();
    match rest.get(blanks) {
        None | Some(b'\n' | b'\r') => usize::MAX,
        Some(b'-') => 2 * blanks + 1,
        Some(_) => 2 * blanks,
    }
}

/// Returns a range of `text` with secrets replaced by asterisks. `secret` is the result of
/// [`secret_ranges`].
pub(crate) fn redact_range(
    text: &str,
    range: Range<usize>,
    secret: &[Range<usize>],
    kind: SourceKind,
) -> String {
    let line = &text[range.clone()];
    let mut bytes = line.as_bytes().to_vec();
    let mut mask = |hidden: Range<usize>| {
        bytes[hidden].iter_mut().filter(|b| !b.is_ascii_whitespace()).for_each(|b| *b = b'*');
    };
    let first = secret.partition_point(|s| s.end <= range.start);
    for value in secret[first..].iter().take_while(|s| s.start < range.end) {
        let from = value.start.max(range.start) - range.start;
        let to = value.end.min(range.end) - range.start;
        let number = |word: &str| word.len() <= 2 && word.bytes().all(|b| b.is_ascii_digit());
        let plain = |word: &str| NOT_SECRET_VALUES.contains(&word) || number(word);
        let is_separator = |c: char| c.is_whitespace() || "{}[]\"'`:=,".contains(c);
        word_ranges(&line[from..to], is_separator, |word| !plain(word))
            .for_each(|word| mask(word.start + from..word.end + from));
    }
    credentials(line).for_each(&mut mask);
    match kind {
        SourceKind::Scenario => {
            word_ranges(line, |c| !(c.is_alphanumeric() || "+/=".contains(c)), looks_generated)
                .for_each(mask);
        }
        SourceKind::Configuration => {
            word_ranges(line, |c| !c.is_alphanumeric(), |word| !is_common(word)).for_each(mask);
        }
    }
    String::from_utf8(bytes).unwrap_or_else(|_| "*".repeat(line.len()))
}

/// Finds URL credentials: the `user:password` in `scheme://user:password@host`.
fn credentials(text: &str) -> impl Iterator<Item = Range<usize>> + '_ {
    let is_separator = |c: char| c.is_whitespace() || "\"'`".contains(c);
    word_ranges(text, is_separator, |word| word.contains('@')).map(|word| {
        let address = &text[word.clone()];
        let user = address.find("://").map_or(0, |at| at + 3);
        let host = address.rfind('@').unwrap_or_default();
        word.start + user.min(host)..word.start + host
    })
}

/// Returns the ranges of the words that satisfy `wanted`.
fn word_ranges<'t>(
    text: &'t str,
    is_separator: impl Fn(char) -> bool + 't,
    wanted: impl Fn(&str) -> bool + 't,
) -> impl Iterator<Item = Range<usize>> + 't {
    text.split(is_separator).filter(move |word| !word.is_empty() && wanted(word)).map(|word| {
        let from = word.as_ptr().addr() - text.as_ptr().addr();
        from..from + word.len()
    })
}

/// Whether a word looks like a random key in base64 or hexadecimal digits.
fn looks_generated(word: &str) -> bool {
    let bytes = word.as_bytes();
    let some = |what: fn(&u8) -> bool| bytes.iter().any(what);
    let digits = some(u8::is_ascii_digit);
    let hex = bytes.iter().all(u8::is_ascii_hexdigit) && some(u8::is_ascii_alphabetic);
    let changes = bytes.windows(2).filter(|two| {
        let [a, b] = [two[0], two[1]];
        a.is_ascii_digit() != b.is_ascii_digit() || a.is_ascii_lowercase() && b.is_ascii_uppercase()
    });
    bytes.len() >= 16 && digits && (hex || some(u8::is_ascii_uppercase) && changes.count() >= 4)
}

/// Returns whether a word is a number, a common config word or a misspelling of one.
fn is_common(word: &str) -> bool {
    static WORDS: OnceLock<BTreeSet<&str>> = OnceLock::new();
    let words = WORDS.get_or_init(|| include_str!("words.txt").split_whitespace().collect());
    parts(word).all(|part| {
        let part = word[part].to_ascii_lowercase();
        let letters = part.trim_end_matches(|c: char| c.is_ascii_digit());
        let known = |word: &str| words.contains(word) || words.contains(word.trim_end_matches('s'));
        known(letters) && part.len() <= letters.len() + 2
            || part.len() == 1
            || is_number(&part)
            || part.len() >= 5
                && part.bytes().all(|b| b.is_ascii_lowercase())
                && words.iter().any(|known| spell::is_typo(&part, known))
    })
}

/// Whether a word is a number of no more than five digits, or several with units: `200`, `1m30s`,
/// `64KiB`.
fn is_number(word: &str) -> bool {
    let units = word.split(|c: char| c.is_ascii_digit()).filter(|unit| !unit.is_empty());
    let digits = word.split(|c: char| !c.is_ascii_digit());
    word.starts_with(|c: char| c.is_ascii_digit())
        && digits.clone().all(|number| number.len() <= 5)
        && units
            .clone()
            .all(|unit| " ns us ms s m h b kb mb gb k kib mib gib ".contains(&format!(" {unit} ")))
}

/// Returns `message` on one line, without the words that were redacted from its source line. `line`
/// is the source line and `shown` is its redacted form. Wavetank's own text is left intact.
pub(crate) fn redact_message(message: &str, line: &str, shown: &str) -> String {
    let mut out = message.replace(char::is_control, " ");
    // Messages never quote comments.
    let code = &line[..comment_start(line).unwrap_or(line.len())];
    let hidden = word_ranges(shown, |c| c != '*', |_| true).filter_map(|masked| code.get(masked));
    for word in hidden.filter(|word| word.chars().count() > 2 && !word.contains('*')) {
        redact_word(&mut out, word, code);
        // The message may quote only part of the word, such as a key without its prefix.
        let parts = word.split(|c: char| !c.is_alphanumeric());
        parts
            .filter(|part| part.len() > 2 && !is_common(part))
            .for_each(|part| redact_word(&mut out, part, code));
    }
    // Names from elsewhere in the file can also be URLs.
    let logins: Vec<_> = credentials(&out).filter(|login| !login.is_empty()).collect();
    for login in logins.into_iter().rev() {
        out.replace_range(login, "***");
    }
    out
}

/// Returns the offset of the comment in `line`, if it is a single line that certainly has one.
fn comment_start(line: &str) -> Option<usize> {
    let is_mark = |at: &usize| line[..*at].chars().next_back().is_none_or(char::is_whitespace);
    let marks = line.match_indices('#').chain(line.match_indices("//")).map(|(at, _)| at);
    let at = marks.filter(is_mark).min()?;
    (!line.contains('\n') && !line[..at].contains(['"', '\'', '`'])).then_some(at)
}

/// Returns whether the word at byte `at` of `message` was written by Wavetank, not quoted from
/// `source`. Messages quote input only in backticks, as a leading key, or as a path or URL.
fn is_own_text(message: &str, at: usize, source: &str) -> bool {
    let (before, after) = message.split_at(at);
    let around = |mark: char| {
        let from = before.rfind(mark).map_or(0, |found| found + 1);
        (from, &message[from..after.find(mark).map_or(message.len(), |found| at + found)])
    };
    let (from, token) = around(' ');
    if before.matches('`').count() % 2 == 1 {
        // A suggested command or snippet has words that the source does not.
        let (_, quoted) = around('`');
        let mut words = quoted.split(|c: char| !c.is_alphanumeric());
        return after.contains('`') && quoted.contains(' ') && words.any(|w| !source.contains(w));
    }
    let is_key = from == 0 && (token.ends_with(':') || token.len() == message.len());
    let word = token.trim_matches(['(', ')', ',', ';', ':', '.', '?']);
    let is_acronym = word.len() <= 4 && word.bytes().all(|b| b.is_ascii_uppercase());
    let is_prose = word.starts_with(|c: char| c.is_ascii_alphabetic())
        && word.bytes().skip(1).all(|b| b.is_ascii_lowercase() || b"-'".contains(&b));
    !is_key && (is_prose || is_acronym)
}

/// Redacts a word from `source` in a message, even if the message truncates it.
fn redact_word(message: &mut String, word: &str, source: &str) {
    let start = word.char_indices().nth(20).map_or(word, |(at, _)| &word[..at]);
    let mut at = 0;
    while let Some(from) = message[at..].find(start).map(|found| at + found) {
        let rest = &message[from..];
        let whole = rest.starts_with(word);
        let end = if whole { word.len() } else { rest.find([' ', '`']).unwrap_or(rest.len()) };
        let letter = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
        let is_kept = letter(message[..from].chars().next_back())
            || letter(rest[end..].chars().next())
            || is_own_text(message, from, source);
        at = from + if is_kept { start.len() } else { 3 };
        if !is_kept {
            message.replace_range(from..from + end, "***");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(text: &str, kind: SourceKind) -> String {
        redact_range(text, 0..text.len(), &secret_ranges(text, kind), kind)
    }

    #[test]
    fn secret_keys_are_recognized_in_any_spelling() {
        for key in [
            "gossipKey",
            "gossip_key",
            "GOSSIP-KEY",
            "gossipkey",
            "SecretKey",
            "DB_PASS",
            "dbPassword",
            "apiToken",
            "AWS_SECRET_ACCESS_KEY",
            "encrypt",
            "smtp.auth",
            "PGPASSWORD",
            "tls-key-path",
            "psk",
            "webhookUrl",
        ] {
            assert!(is_secret(key), "{key}");
        }
        for key in [
            "gossip_nodes",
            "encrypt_verify_incoming",
            "keyspace",
            "passive",
            "rotate-key",
            "compass",
        ] {
            assert!(!is_secret(key), "{key}");
        }
    }

    #[test]
    fn secret_values_are_redacted_in_any_syntax() {
        for text in [
            "{\"gossipKey\":\"CANARY\",\"gossip_lan\":{}}",
            "{\"encrypt\"\n:\n\"CANARY\"}",
            "encrypt = \"CANARY",
            "encrypt = \"a\"CANARY\"\ngossip = 1",
            "encrypt\n  =\n\n \"CANARY\"",
            "secret_keys = [\"a\",\n \"CANARY\"]",
            "tokens:\n  a: b\n  agent: CANARY\nother: 1",
            "password: CANARY, with # a comma",
            "PASSWORD='CANARY' ./run",
            "primary { db_pass = \"{CANARY}\" }",
            "name: x\nencryption: CANARY",
        ] {
            for kind in [SourceKind::Scenario, SourceKind::Configuration] {
                let shown = all(text, kind);
                assert!(!shown.contains("CANARY"), "{text}: {shown}");
                assert_eq!(
                    (shown.len(), shown.lines().count()),
                    (text.len(), text.lines().count())
                );
            }
        }
        // In these cases, only product-specific syntax identifies the key.
        for text in [
            "encrypt <<EOF\nCANARY\nEOF",
            "--web-password CANARY --cluster.peer a",
            "- --web-password\n- 123456",
            "- name: DB_PASS\n  value: 123456",
            "SecretKey: []byte(\"CANARY\"),",
            "a: pUqJrVyVRj5jsiYEkM/tFQ== CANARY",
            "url: https://user:1234@host",
        ] {
            let shown = all(text, SourceKind::Configuration);
            assert!(
                ["CANARY", "1234", "pUqJ"].iter().all(|secret| !shown.contains(secret)),
                "{text}: {shown}"
            );
        }
    }

    #[test]
    fn non_secret_values_are_not_redacted() {
        for text in [
            "gossip_lan { gossip_interval = \"1500ms\" reconnect_timeout = \"720h30m0s\" }",
            "c.GossipToTheDeadTime = 300 * time.Millisecond",
            "--cluster.listen-address=10.0.0.1:9094 --memberlist.gossip-to-dead-nodes-time=",
            "gossip_intervall: 64KiB, suspicion_mult: 4",
        ] {
            assert_eq!(all(text, SourceKind::Configuration), text);
        }
        for text in [
            "- {at: 1s, crash: web-13.eu, id: x} # von Müller",
            "- {rotate-key: {nodes: a-00, key: 99}}",
            "encryption: {keys: [0, 1], primary: 1}\nnodes: 4",
        ] {
            assert_eq!(all(text, SourceKind::Scenario), text);
        }
        let text = "{\"encrypt\": \"abc\", \"gossip\": 1}";
        assert_eq!(all(text, SourceKind::Configuration), "{\"encrypt\": \"***\", \"gossip\": 1}");
    }

    #[test]
    fn error_messages_do_not_repeat_secrets() {
        let (line, shown) = ("password: hunter2 x", "password: ******* *");
        for (message, wanted) in [
            ("a.hunter2: expected a number", "a.***: expected a number"),
            ("a: found `hunter2`, hunter", "a: found `***`, hunter"),
            ("a `hunter2\n::error", "a `*** ::error"),
        ] {
            assert_eq!(redact_message(message, line, shown), wanted);
        }
        let long = "k".repeat(60);
        let message = format!("x: found `{}...`", &long[..40]);
        assert_eq!(redact_message(&message, &long, &"*".repeat(60)), "x: found `***`");
    }

    #[test]
    fn redaction_preserves_wavetanks_own_text() {
        let message = "that: found `that`; run `helm template` on the manifest that holds it";
        assert_eq!(
            redact_message(message, "password: that helm", "password: **** ****"),
            "***: found `***`; run `helm template` on the manifest that holds it"
        );
        let message = "use `envsubst`";
        assert_eq!(redact_message(message, "a: $B # envsubst", "a: $B # ********"), message);
    }

    #[test]
    fn hostile_input_takes_linear_time() {
        let began = std::time::Instant::now();
        for unit in ["password\n", "\n", "key: {", "key \"", "a ", "secret - "] {
            let text = unit.repeat(50_000);
            let secret = secret_ranges(&text, SourceKind::Configuration);
            redact_range(&text, 0..100, &secret, SourceKind::Configuration);
        }
        assert!(began.elapsed().as_secs() < 20);
    }
}
