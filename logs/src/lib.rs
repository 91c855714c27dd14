//! Finds the cause of an incident in the logs of real agents. See `docs/how-to/logs.md`.
//!
//! A [`Reader`] streams logs and keeps the lines that match a [`Message`](wavetank::operator::Message).
//! [`Reader::finish`] works out who wrote each log and aligns their clocks. [`Cluster::incidents`]
//! then splits the events into incidents and names the cause of each.
//!
//! ```
//! let log = "2026/01/02 03:04:05 [ERR] memberlist: Conflicting address for a. \
//!            Mine: 10.0.0.1:7946 Theirs: 10.0.0.2:7946";
//! let mut reader = wavetank_logs::Reader::default();
//! reader.read("b.log", log.as_bytes()).unwrap();
//! let cluster = reader.finish();
//! assert_eq!(cluster.incidents()[0].causes[0].name(), "reused name");
//! ```

#![allow(clippy::enum_glob_use, reason = "the rules name dozens of messages and causes")]

mod cause;
mod cluster;
mod diagnose;
mod line;
mod reader;
mod reproduce;
mod timeline;
mod writer;

pub use cause::Cause;
pub use cluster::Cluster;
pub use diagnose::Incident;
pub use line::{clock, date, has_timestamps, is_log};
pub use reader::{Event, Reader};
pub use reproduce::{Count, Reproduction};
pub use timeline::Step;
pub use writer::Writer;

/// A time or a duration in milliseconds. Times count from 1970, in UTC if a log names its time zone.
pub type Millis = i64;

const SECOND: Millis = 1000;

/// Returns at most `limit` characters, of which none can control a terminal.
fn printable(text: &str, limit: usize) -> String {
    let safe = |c: char| if c.is_ascii_graphic() || c.is_alphanumeric() { c } else { ' ' };
    text.trim().chars().take(limit).map(safe).collect()
}
