//! Recognizes one log line: its message, fields, time and writer.

use std::{borrow::Cow, fmt::Write, sync::LazyLock};

use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use chrono::{DateTime, Datelike, NaiveDate};
use serde_json::Value;
use wavetank::operator::Message;

use crate::{Millis, SECOND};

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// The start of 1973. Times without a year are placed in the leap year before it.
pub const YEARLESS: Millis = (3 * 365 + 1) * 86_400 * SECOND;

/// A template, split into the text up to its first `key={field}` and those keys.
struct Template {
    message: Message,
    /// Literals and field names, in turn.
    head: Vec<&'static str>,
    /// Each `key=`, with the literals and field names of its value.
    keys: Vec<(&'static str, Vec<&'static str>)>,
}

impl Template {
    fn new(message: Message, text: &'static str) -> Self {
        let starts = text.match_indices('=').filter_map(|(at, _)| Some(text[..at].rfind(' ')? + 1));
        let is_key = |at: &usize| text[*at..].starts_with(char::is_alphabetic);
        let mut starts: Vec<usize> = starts.filter(is_key).chain([text.len()]).collect();
        starts.dedup();
        let parts = |text: &'static str| text.split(['{', '}']).collect();
        let keys = starts.windows(2).map(|ends| {
            let pair = text[ends[0]..ends[1]].trim_end();
            let (key, value) = pair.split_at(pair.find('=').map_or(0, |at| at + 1));
            (key, parts(value.trim_matches('"')))
        });
        let head = parts(text[..starts[0]].trim_end_matches([' ', ':']));
        Self { message, head, keys: keys.collect() }
    }
}

/// All templates, and a search for their first literals.
static TEMPLATES: LazyLock<(Vec<Template>, AhoCorasick)> = LazyLock::new(|| {
    let own = |&message: &Message| {
        message.wording().templates.iter().map(move |text| Template::new(message, text))
    };
    let all: Vec<Template> = Message::ALL.iter().flat_map(own).collect();
    let search = AhoCorasick::builder()
        .ascii_case_insensitive(true)
        .match_kind(MatchKind::Standard)
        .kind(Some(AhoCorasickKind::DFA))
        .build(all.iter().map(|template| template.head[0]));
    (all, search.expect("the templates are few and short"))
});

/// The fields of a message. A field that a line lacks is empty.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub struct Fields<'a> {
    pub node: &'a str,
    pub address: &'a str,
    pub other: &'a str,
    pub error: &'a str,
    pub value: &'a str,
}

impl<'a> Fields<'a> {
    /// Matches the start of `text` against literals and field names.
    fn fill(&mut self, parts: &[&str], text: &'a str) -> Option<()> {
        let (start, mut rest) = text.split_at_checked(parts[0].len())?;
        start.eq_ignore_ascii_case(parts[0]).then_some(())?;
        for pair in parts[1..].chunks(2) {
            let (name, literal) = (pair[0], pair[1]);
            let end = if literal.is_empty() { rest.len() } else { rest.find(literal)? };
            let value = &rest[..end];
            rest = &rest[end + literal.len()..];
            match name {
                "node" => self.node = value.split_whitespace().next()?.trim_matches(['\'', '"']),
                // `failed to join cluster: ...` names no address.
                "address" if value.starts_with("cluster") || value.starts_with("memberlist") => {
                    return None;
                }
                "address" => self.address = value,
                "other" => self.other = value,
                "error" => self.error = value,
                "value" => self.value = value,
                _ => {}
            }
        }
        Some(())
    }
}

/// Returns the value of `key=` in logfmt or hclog text.
fn value_of<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let (at, _) = text.match_indices(key).find(|(at, _)| text[..*at].ends_with(' '))?;
    let value = &text[at + key.len()..];
    match value.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next(),
        None => value.split(' ').next(),
    }
}

/// Returns whether a line may contain a known message. Most lines stop here.
pub fn is_candidate(line: &[u8]) -> bool {
    TEMPLATES.1.is_match(line)
}

/// Finds the first known message in a line. Returns it with its fields and its position.
pub fn recognize(line: &str) -> Option<(Message, Fields<'_>, usize)> {
    let (templates, search) = &*TEMPLATES;
    let matches = search.find_overlapping_iter(line).filter_map(|found| {
        let (template, mut fields) = (&templates[found.pattern()], Fields::default());
        let text = &line[found.start()..];
        fields.fill(&template.head, text)?;
        let mut missing = 0;
        for (key, parts) in &template.keys {
            let value = value_of(text, key)
                .or(value_of(line, key))
                .and_then(|value| fields.fill(parts, value));
            missing += usize::from(value.is_none());
        }
        let is_other = template.message == Message::OtherError;
        Some(((is_other, found.start(), missing, found.pattern()), template.message, fields))
    });
    let ((is_other, start, ..), message, fields) = matches.min_by_key(|found| found.0)?;
    (!is_other || names_component(line)).then_some((message, fields, start))
}

fn names_component(line: &str) -> bool {
    ["memberlist", "serf", "raft", "gossip", " ring"].iter().any(|name| line.contains(name))
}

/// Rewrites JSON as `time module: message key="value"`, and removes the escapes of nested text.
pub fn flatten(line: &str) -> Cow<'_, str> {
    let object = line.find("{\"").and_then(|at| match serde_json::from_str(&line[at..]) {
        Ok(Value::Object(object)) => Some((at, object)),
        _ => None,
    });
    let Some((at, object)) = object else {
        if line.contains('\\') {
            return line.replace("\\n", " ").replace("\\t", " ").replace("\\\"", "\"").into();
        }
        return line.into();
    };
    let first =
        ["@timestamp", "ts", "time", "@module", "@message", "msg", "message", "log", "MESSAGE"];
    let mut text = line[..at].to_owned();
    for value in first.iter().filter_map(|key| object.get(*key)?.as_str()) {
        text.extend([value.trim_end(), " "]);
    }
    let is_level = |key: &str| key.ends_with("level");
    if object.iter().any(|(key, value)| is_level(key) && value == "error") {
        text.insert_str(at, "level=error ");
    }
    for (key, value) in object.iter().filter(|(k, _)| !first.contains(&&***k) && !is_level(k)) {
        let value = match (value.as_str(), value["Name"].as_str()) {
            (Some(value), _) => value.trim_end().to_owned(),
            // Consul logs a server as an object.
            (_, Some(name)) => format!("{name} (Addr"),
            _ => value.to_string().replace('"', ""),
        };
        let _ = write!(text, "{key}=\"{value}\" ");
    }
    // Docker's log driver wraps each line in another object.
    flatten(&text).into_owned().into()
}

/// Returns the IP address or host name in text such as `{Voter ID 10.0.0.1:8300}`.
pub fn host(address: &str) -> &str {
    let words = || address.split([' ', '{', '}', '"', ',']).filter(|word| !word.is_empty());
    let word = words().find(|word| word.contains(['.', ':'])).or(words().next_back());
    let word = word.unwrap_or_default().trim_start_matches("Address:").trim_end_matches(':');
    match word.rsplit_once(':') {
        Some((host, _)) if host.starts_with('[') || !host.contains(':') => {
            host.trim_matches(['[', ']'])
        }
        _ => word,
    }
}

/// Returns the local and the remote host in one of Go's network errors.
pub fn endpoints(error: &str) -> (&str, &str) {
    let pair = error.split_once("tcp ").and_then(|(_, rest)| rest.split(' ').next());
    let pair = pair.unwrap_or_default();
    let (local, remote) = pair.split_once("->").unwrap_or(("", pair));
    (host(local), host(remote))
}

/// Returns the machine and the process that a prefix names. Either may be empty.
pub fn origin(prefix: &str) -> [&str; 2] {
    let mut words = [""; 7];
    words.iter_mut().zip(prefix.split_whitespace()).for_each(|(slot, word)| *slot = word);
    let process = |word: &'_ str| word.find(['[', ':']).unwrap_or(word.len());
    let is_process = |word: &str| word.ends_with("]:") && !word.starts_with('[');
    let is_date = |word: &str| date_of(word).is_some();
    match words {
        // `kubectl logs --prefix`
        [first, ..] if first.starts_with("[pod/") => [first.split('/').nth(1).unwrap_or(""), ""],
        // `grep` in several files
        [first, ..] if first.split_once(':').is_some_and(|(path, _)| path.contains(".log")) => {
            [&first[..first.find(':').unwrap_or(0)], ""]
        }
        // CSV
        [first, ..] if first.starts_with('"') && first.contains("\",") && !is_date(&first[1..]) => {
            [first.split('"').nth(1).unwrap_or(""), ""]
        }
        // syslog. Without a process ID, only the position tells the machine.
        [month, _, _, host, name, ..] if MONTHS.contains(&month) && name.ends_with(':') => {
            [host, &name[..process(name)]]
        }
        // Compose
        [container, "|", ..] => [container, ""],
        // An export with a column between its own time and that of the line
        [day, _, host, own_day, ..] if is_date(day) && is_date(own_day) => [host, ""],
        _ => match words.windows(2).find(|pair| is_process(pair[1])) {
            Some(&[host, name]) => [host, &name[..process(name)]],
            _ => ["", ""],
        },
    }
}

fn number(text: &str, from: usize, digits: usize) -> Option<u32> {
    text.get(from..from + digits)?
        .bytes()
        .try_fold(0, |sum, byte| byte.is_ascii_digit().then(|| 10 * sum + u32::from(byte - b'0')))
}

/// Parses `2006-01-02` or `2006/01/02` at the start of a text.
fn date_of(text: &str) -> Option<NaiveDate> {
    matches!(text.as_bytes().get(4)?, b'-' | b'/').then_some(())?;
    NaiveDate::from_ymd_opt(number(text, 0, 4)? as i32, number(text, 5, 2)?, number(text, 8, 2)?)
}

/// Parses `15:04:05` on a day, with an optional fraction and time zone. Returns whether it has a zone.
fn time_on(day: NaiveDate, text: &str) -> Option<(Millis, bool)> {
    let seconds = (number(text, 0, 2)? * 60 + number(text, 3, 2)?) * 60 + number(text, 6, 2)?;
    let fraction = text[8..].strip_prefix(['.', ',']).unwrap_or_default();
    let millis = number(fraction, 0, 3).unwrap_or(0);
    let zone = text[8..].trim_start_matches(|c: char| c.is_ascii_digit() || c == '.' || c == ',');
    let minutes = number(zone, 3, 2).or(number(zone, 4, 2));
    let offset = Millis::from(number(zone, 1, 2).zip(minutes).map_or(0, |(h, m)| 60 * h + m));
    let sign = Millis::from(zone.starts_with('+')) - Millis::from(zone.starts_with('-'));
    let midnight = day.and_hms_opt(0, 0, 0)?.and_utc().timestamp_millis();
    let time = midnight + Millis::from(seconds * 1000 + millis) - sign * offset * 60 * SECOND;
    Some((time, sign != 0 || zone.starts_with('Z')))
}

/// Returns the first timestamp with a year in a line, and whether it has a time zone.
pub fn full_time(line: &str) -> Option<(Millis, bool)> {
    let at = |(start, _)| time_on(date_of(&line[start..])?, line.get(start + 11..)?);
    line.match_indices("20").find_map(at)
}

/// Returns the time in a syslog prefix, which has no year. It is before [`YEARLESS`].
pub fn syslog_time(line: &str) -> Option<Millis> {
    let mut words = line.split_whitespace();
    let month = words.next().and_then(|name| MONTHS.iter().position(|known| *known == name))?;
    let day = NaiveDate::from_ymd_opt(1972, month as u32 + 1, words.next()?.parse().ok()?)?;
    Some(time_on(day, words.next()?)?.0)
}

/// Formats a time as `15:04:05`.
pub fn clock(time: Millis) -> String {
    let seconds = (time / SECOND).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

/// Formats the day of a time as `Jan 2`.
pub fn date(time: Millis) -> String {
    let day = DateTime::from_timestamp_millis(time).unwrap_or_default();
    format!("{} {}", MONTHS[day.month0() as usize], day.day())
}

/// Returns whether many lines at the start of a file have a timestamp.
pub fn has_timestamps(start: &[u8]) -> bool {
    let text = String::from_utf8_lossy(start);
    let has_time = |line: &&str| full_time(line).is_some() || syslog_time(line).is_some();
    3 * text.lines().filter(has_time).count() > text.lines().count()
}

/// Returns whether the start of a file is a log rather than a scenario or a configuration.
pub fn is_log(start: &[u8]) -> bool {
    let text = String::from_utf8_lossy(start);
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let is_known = |line: &str| {
        ["[INFO]", "[WARN]", "[ERR", "==> "].iter().any(|level| line.contains(level))
            || recognize(line).is_some_and(|found| found.0 != Message::Release)
    };
    !text.lines().any(|line| line.starts_with("version: 1") || line.starts_with("cluster:"))
        && (lines.any(is_known) || has_timestamps(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_message_that_the_simulator_writes_is_read_back() {
        for &message in Message::ALL.iter().filter(|message| **message != Message::OtherError) {
            let count = message.wording().templates[0].matches('{').count();
            let text = message.text(&vec![&"a" as &dyn std::fmt::Display; count]);
            assert_eq!(recognize(&text).map(|found| found.0), Some(message), "{text}");
        }
    }

    #[test]
    fn each_format_gives_the_same_fields_and_time() {
        let text = "failed to heartbeat to: peer=10.0.0.1:8300 error=\"dial tcp 10.0.0.1:8300\"";
        let json = r#"{"@message":"failed to heartbeat to","@timestamp":"2000-01-02T05:04:05+02:00",
            "error":"dial tcp 10.0.0.1:8300","peer":"10.0.0.1:8300"}"#;
        for (line, writer) in [
            (format!("2000-01-02T03:04:05.000Z [ERROR] agent.server.raft: {text}"), ""),
            (format!("Jan  2 04:04:05 vm-1 consul[7]: 2000/01/02 03:04:05 raft: {text}"), "vm-1"),
            (format!("2000-01-02T03:04:05+0000 vm-1 consul[7]: raft: {text}"), "vm-1"),
            (format!("a.log:2000/01/02 03:04:05 [ERR] raft: {text}"), "a.log"),
            (format!("\"s-0\",\"2000/01/02 03:04:05 [ERR] raft: {text}"), "s-0"),
            (format!("2000-01-02 03:04:05 s-0 2000/01/02 03:04:05 [ERR] raft: {text}"), "s-0"),
            (format!("[pod/s-0/consul] 2000/01/02 03:04:05 [ERR] raft: {text}"), "s-0"),
            (format!("s1  | ts=2000-01-02T03:04:05Z msg={text:?}"), "s1"),
            (json.to_owned(), ""),
            (serde_json::json!({"log": json}).to_string(), ""),
        ] {
            let flat = flatten(&line);
            let (message, fields, start) = recognize(&flat).expect("a known message");
            assert_eq!(message, Message::ReplicationFailed, "{flat}");
            assert_eq!(
                [host(fields.address), endpoints(fields.error).1],
                ["10.0.0.1"; 2],
                "{flat}"
            );
            assert_eq!(full_time(&flat).map(|time| time.0), Some(946_782_245_000), "{flat}");
            assert_eq!(origin(&flat[..start])[0], writer);
        }
    }
}
