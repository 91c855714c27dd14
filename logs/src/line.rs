//! Recognizes one log line: its message, fields, time and writer.

use std::{borrow::Cow, fmt::Write, sync::LazyLock};

use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use chrono::{DateTime, Datelike, NaiveDate};
use serde_json::Value;
use wavetank::operator::Message;

use crate::{Millis, SECOND};

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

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
                "address" if value.starts_with("cluster") => return None,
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
        Some(((found.start(), missing, found.pattern()), template.message, fields))
    });
    matches
        .min_by_key(|found| found.0)
        .map(|((start, ..), message, fields)| (message, fields, start))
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
    for (key, value) in object.iter().filter(|(key, _)| !first.contains(&key.as_str())) {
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

/// Returns the machine or container that a prefix of `journalctl`, `kubectl logs` or Compose names.
pub fn origin(prefix: &str) -> &str {
    let mut words = prefix.split_whitespace();
    let first = words.next().unwrap_or_default();
    if let Some(pod) = first.strip_prefix("[pod/") {
        return pod.split('/').next().unwrap_or(pod);
    }
    let is_process = |word: &str| word.ends_with("]:") && !word.starts_with('[');
    // Without a process ID, only the position tells the host.
    if MONTHS.contains(&first) {
        return words
            .nth(2)
            .filter(|_| words.next().is_some_and(|w| w.ends_with(':')))
            .unwrap_or("");
    }
    let mut before = first;
    for word in words.take(5) {
        if word == "|" && before == first || is_process(word) {
            return before;
        }
        before = word;
    }
    ""
}

fn number(text: &str, from: usize, digits: usize) -> Option<u32> {
    text.get(from..from + digits)?
        .bytes()
        .try_fold(0, |sum, byte| byte.is_ascii_digit().then(|| 10 * sum + u32::from(byte - b'0')))
}

/// Parses `15:04:05`, with an optional fraction and time zone.
fn time_of_day(text: &str) -> Option<Millis> {
    let seconds = (number(text, 0, 2)? * 60 + number(text, 3, 2)?) * 60 + number(text, 6, 2)?;
    let fraction = text[8..].strip_prefix(['.', ',']).unwrap_or_default();
    let millis = number(fraction, 0, 3).unwrap_or(0);
    let zone = text[8..].trim_start_matches(|c: char| c.is_ascii_digit() || c == '.' || c == ',');
    let minutes = number(zone, 3, 2).or(number(zone, 4, 2));
    let offset = Millis::from(number(zone, 1, 2).zip(minutes).map_or(0, |(h, m)| 60 * h + m));
    let sign = Millis::from(zone.starts_with('+')) - Millis::from(zone.starts_with('-'));
    Some(Millis::from(seconds * 1000 + millis) - sign * offset * 60 * SECOND)
}

/// Returns the first full timestamp in a line, or else that of a syslog prefix, in the year 2000.
pub fn time(line: &str) -> Option<Millis> {
    let at = |year: u32, month, day, rest: &str| {
        let midnight = NaiveDate::from_ymd_opt(year as i32, month, day)?.and_hms_opt(0, 0, 0)?;
        Some(midnight.and_utc().timestamp_millis() + time_of_day(rest)?)
    };
    let full = line.match_indices("20").find_map(|(start, _)| {
        let text = &line[start..];
        matches!(text.as_bytes().get(4)?, b'-' | b'/').then_some(())?;
        at(number(text, 0, 4)?, number(text, 5, 2)?, number(text, 8, 2)?, text.get(11..)?)
    });
    full.or_else(|| {
        let mut words = line.split_whitespace();
        let month = words.next().and_then(|name| MONTHS.iter().position(|known| *known == name))?;
        at(2000, month as u32 + 1, words.next()?.parse().ok()?, words.next()?)
    })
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
    3 * text.lines().filter_map(time).count() > text.lines().count()
}

/// Returns whether the start of a file is a log rather than a scenario or a configuration.
pub fn is_log(start: &[u8]) -> bool {
    let text = String::from_utf8_lossy(start);
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let is_known = |line| recognize(line).is_some_and(|found| found.0 != Message::Release);
    !text.lines().any(|line| line.starts_with("version: 1") || line.starts_with("cluster:"))
        && (lines.any(is_known) || has_timestamps(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_message_that_the_simulator_writes_is_read_back() {
        for &message in Message::ALL {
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
            (format!("Jan  2 03:04:05 vm-1 consul[7]: raft: {text}"), "vm-1"),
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
            assert_eq!((time(&flat), origin(&flat[..start])), (Some(946_782_245_000), writer));
        }
    }
}
