//! Measures, wraps, truncates and quotes terminal text.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// Returns the display width of `text` in columns.
pub(crate) fn columns(text: &str) -> usize {
    text.width()
}

/// Replaces control characters with spaces. Names in a scenario can contain line breaks and escape
/// codes.
pub(crate) fn without_controls(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// Truncates `text` to `width` columns, ending with an ellipsis if anything was removed.
fn clip(text: &str, width: usize) -> String {
    if columns(text) <= width {
        return text.to_owned();
    }
    let mut room = width.saturating_sub(1);
    let fits = |c: &char| {
        let char_width = c.width().unwrap_or(0);
        let fits = char_width <= room;
        room = room.saturating_sub(char_width);
        fits
    };
    text.chars().take_while(fits).chain(['…']).collect()
}

/// Units that stay on the same line as the preceding number.
const UNITS: [&str; 17] = [
    "ns",
    "us",
    "ms",
    "s",
    "m",
    "h",
    "%",
    "B",
    "kB",
    "MB",
    "GB",
    "B/s",
    "kB/s",
    "MB/s",
    "minutes",
    "node-hours",
    "runs",
];

/// Splits text into words. A number and its unit count as one word.
pub(crate) fn words(text: &str) -> Vec<String> {
    words_with(text, |word| UNITS.contains(&word.trim_end_matches([',', '.', ';', ')'])))
}

/// Splits text at spaces, except between a number and a word for which `is_unit` holds.
pub(crate) fn words_with(text: &str, is_unit: impl Fn(&str) -> bool) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in text.split(' ').filter(|word| !word.is_empty()) {
        match words.last_mut() {
            Some(last) if is_unit(word) && last.ends_with(|c: char| c.is_ascii_digit()) => {
                last.push(' ');
                last.push_str(word);
            }
            _ => words.push(word.to_owned()),
        }
    }
    words
}

/// Wraps text at spaces. Words longer than `width` are truncated.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in &words(text) {
        match lines.last_mut() {
            Some(line) if columns(line) + 1 + columns(word) <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(clip(word, width)),
        }
    }
    lines
}

/// Quotes a command for a shell. Returns `None` if an argument contains control characters, which a
/// terminal could interpret.
pub fn shell_words(command: &[String]) -> Option<Vec<String>> {
    let is_unsafe = command.iter().any(|word| word.chars().any(char::is_control));
    (!is_unsafe).then(|| command.iter().map(|word| quote(word)).collect())
}

/// Quotes an argument for a POSIX shell, if necessary.
pub fn quote(word: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "-_./=:,+@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}
