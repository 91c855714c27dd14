//! Lines of a terminal: measuring, wrapping and cutting text.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// The width of a text in columns.
pub(crate) fn columns(text: &str) -> usize {
    text.width()
}

pub(crate) fn pad(text: &str, width: usize) -> String {
    format!("{text}{}", " ".repeat(width.saturating_sub(columns(text))))
}

/// A text with spaces instead of control characters, such as line breaks and terminal codes in
/// names of a scenario.
pub(crate) fn without_controls(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// A text cut to a width, with an ellipsis if something is missing.
pub fn clip(text: &str, width: usize) -> String {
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

/// Units, which stay on the line of the number before them.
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

/// The words of a text; a number and its unit count as one.
pub(crate) fn words(text: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for word in text.split(' ').filter(|word| !word.is_empty()) {
        let unit = UNITS.contains(&word.trim_end_matches([',', '.', ';', ')']));
        match words.last_mut() {
            Some(last) if unit && last.ends_with(|c: char| c.is_ascii_digit()) => {
                last.push(' ');
                last.push_str(word);
            }
            _ => words.push(word.to_owned()),
        }
    }
    words
}

/// A text wrapped at spaces; a word that is longer than a line is cut.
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

/// The same in at most `max_lines` lines; the last one ends with an ellipsis if there was more.
pub(crate) fn wrap_to(text: &str, width: usize, max_lines: usize) -> Vec<String> {
    let mut lines = wrap(text, width);
    if lines.len() > max_lines {
        lines.truncate(max_lines);
        if let Some(last) = lines.last_mut() {
            *last = format!("{} …", clip(last, width.saturating_sub(2)));
        }
    }
    lines
}
