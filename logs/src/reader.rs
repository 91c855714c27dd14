//! Streams logs, and keeps a bounded number of their known lines.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    io::{self, BufRead, Read},
};

use wavetank::{
    operator::Message::{self, OwnAddress, OwnName, Release, Started, Syncing},
    scenarios::Software,
};

use crate::{
    Cluster, Millis, SECOND, Writer,
    line::{self, Fields},
};

/// The number of events at which the older half is dropped. They take about 60 MB.
const MAX_EVENTS: usize = 120_000;
const MAX_WRITERS: usize = 20_000;
/// The number of bytes of a line that are read, and the number of characters that are kept.
const MAX_LINE: u64 = 16 << 10;
const MAX_TEXT: usize = 200;
/// The number of known lines in which the product is looked for.
const PRODUCT_LINES: u64 = 10_000;
/// Text that identifies a product, the most specific first.
const PRODUCTS: [(Software, &[&str]); 8] = [
    (Software::Nomad, &["nomad: ", "nomad.", " nomad ", "Nomad agent", ":4647", ":4648"]),
    (
        Software::Consul,
        &["agent.", "consul: ", "consul[", "Consul", ":8300", ":8301", "raft: ", "leader"],
    ),
    (Software::Alertmanager, &["component=cluster", "Alertmanager", ":9094"]),
    (Software::Loki, &["Loki", "logproto"]),
    (
        Software::Mimir,
        &[
            "caller=memberlist_",
            "ingester",
            "cortex",
            " ring",
            "replicas required",
            "Starting application",
        ],
    ),
    (Software::Docker, &["dockerd", "gossip cluster", "Bulk sync", "New memberlist node"]),
    (Software::Serf, &["serf: "]),
    (Software::Memberlist, &[""]),
];

/// How a TCP connection failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The host is up, and no process listens.
    Refused,
    /// No connection was made.
    Unreachable,
    /// The host accepted the connection, and the process did not answer.
    Silent,
    /// The answer could not be decrypted.
    Key,
    /// There is no error, or another one.
    Other,
}

impl Failure {
    fn of(error: &str) -> Self {
        let has = |text| error.contains(text);
        match () {
            () if has("decrypt") || has("not encrypted") => Self::Key,
            () if has("refused") => Self::Refused,
            () if has("dial tcp") => Self::Unreachable,
            () if has("read tcp") && has("i/o timeout") => Self::Silent,
            () => Self::Other,
        }
    }
}

/// A log line with a known message.
#[derive(Clone, Debug)]
pub struct Event {
    /// The time, on the clock of the longest log.
    pub time: Millis,
    /// The index in [`Cluster::writers`].
    pub writer: usize,
    /// The 1-based line number.
    pub line: u64,
    /// The kind of message.
    pub message: Message,
    /// The line from the start of the message, without control characters.
    pub text: String,
    /// The name of the node that the message is about, its address if the name is unknown, or empty.
    pub node: String,
    pub(crate) address: String,
    /// A second host: the new one in a conflict, or the writer's own in a network error.
    pub(crate) other: String,
    pub(crate) value: String,
    pub(crate) failure: Failure,
    pub(crate) is_wan: bool,
}

/// Collects the events of any number of logs.
#[derive(Debug, Default)]
pub struct Reader {
    writers: Vec<Writer>,
    events: Vec<Event>,
    /// The hashes of the events. A line that repeats within a second is kept once.
    seen: BTreeSet<u64>,
    /// The time before which events were dropped.
    cutoff: Option<Millis>,
    /// The index in [`PRODUCTS`] of the most specific product so far.
    product: Option<usize>,
    known_lines: u64,
}

/// Returns at most `limit` characters, of which none can control a terminal.
fn printable(text: &str, limit: usize) -> String {
    let safe = |c: char| if c.is_ascii_graphic() || c.is_alphanumeric() { c } else { ' ' };
    text.trim().chars().take(limit).map(safe).collect()
}

impl Reader {
    /// Reads one log. It may hold the lines of several machines, if a prefix names them. Inputs
    /// with the same name are parts of one log.
    ///
    /// # Errors
    ///
    /// Returns an error if the input cannot be read. Unknown lines are skipped.
    pub fn read(&mut self, name: &str, mut input: impl BufRead) -> io::Result<()> {
        let (mut bytes, mut last, name) = (Vec::new(), Vec::new(), printable(name, 200));
        let earlier = self.writers.iter().enumerate().filter(|(_, writer)| writer.file == name);
        let mut writers: BTreeMap<_, _> = earlier.map(|(i, w)| (w.origin.clone(), i)).collect();
        let (mut time, mut untimed): (_, Vec<Event>) = (None, Vec::new());
        for number in 1.. {
            bytes.clear();
            if input.by_ref().take(MAX_LINE).read_until(b'\n', &mut bytes)? == 0 {
                break;
            } else if !bytes.ends_with(b"\n") {
                input.skip_until(b'\n')?;
            }
            if !line::is_candidate(&bytes) {
                std::mem::swap(&mut bytes, &mut last);
                continue;
            }
            let text = String::from_utf8_lossy(&bytes);
            let text = line::flatten(&text);
            let Some((message, fields, start)) = line::recognize(&text) else { continue };
            let origin = line::origin(&text[..start]);
            if !writers.contains_key(origin) && self.writers.len() < MAX_WRITERS {
                writers.insert(origin.to_owned(), self.writers.len());
                self.writers.push(Writer::new(name.clone(), printable(origin, 64)));
            }
            let Some(&writer) = writers.get(origin) else { continue };
            self.identify(&text);
            let own_time = line::time(&text);
            let is_banner = matches!(message, Started | Release | OwnName | OwnAddress);
            time = own_time.or(time);
            // Routine lines must not crowd out an incident.
            let resolution = if message == Syncing { 3600 * SECOND } else { SECOND };
            let event = || Event::new(writer, number, message, fields, text.split_at(start));
            match time {
                // A banner belongs to the lines after it.
                Some(time) if own_time.is_some() || !is_banner => {
                    untimed.drain(..).for_each(|event| self.add(Event { time, ..event }));
                    let key = (
                        writer,
                        time / resolution,
                        message,
                        fields.node,
                        line::host(fields.address),
                    );
                    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((key, start));
                    if self.cutoff.is_none_or(|cutoff| time >= cutoff) && self.seen.insert(hash) {
                        self.add(Event { time, ..event() });
                    }
                }
                _ if untimed.len() < MAX_EVENTS / 2 => untimed.push(event()),
                _ => {}
            }
        }
        // Without any timestamp, only the order of the lines is known.
        for (index, event) in (0..).zip(untimed) {
            self.add(Event { time: time.unwrap_or(index * SECOND), ..event });
        }
        let end = line::time(&String::from_utf8_lossy(&last)).max(time);
        for writer in writers.into_values() {
            self.writers[writer].end = end.max(self.writers[writer].end);
        }
        Ok(())
    }

    fn identify(&mut self, text: &str) {
        self.known_lines += 1;
        if self.known_lines <= PRODUCT_LINES {
            let found =
                PRODUCTS.iter().position(|row| row.1.iter().any(|mark| text.contains(mark)));
            self.product = self.product.into_iter().chain(found).min();
        }
    }

    fn add(&mut self, event: Event) {
        self.events.push(event);
        if self.events.len() >= MAX_EVENTS {
            self.events.sort_by_key(|event| event.time);
            self.events.drain(..MAX_EVENTS / 2);
            self.cutoff = Some(self.events[0].time);
            self.seen.clear();
        }
    }

    /// Names the writers and the nodes, and aligns the clocks.
    pub fn finish(self) -> Cluster {
        let software = self.product.map_or(Software::Memberlist, |index| PRODUCTS[index].0);
        Cluster::new(software, self.writers, self.events, self.cutoff)
    }
}

impl Event {
    /// `parts` are the line before the message, and the rest.
    fn new(
        writer: usize,
        line: u64,
        message: Message,
        fields: Fields<'_>,
        parts: (&str, &str),
    ) -> Self {
        let (local, remote) = line::endpoints(fields.error);
        let either =
            |own, other| Some(line::host(own)).filter(|own| !own.is_empty()).unwrap_or(other);
        Self {
            time: 0,
            writer,
            line,
            message,
            text: printable(parts.1.trim_end().trim_end_matches('"'), MAX_TEXT),
            node: printable(fields.node, 64),
            address: printable(either(fields.address, remote), 64),
            other: printable(either(fields.other, local), 64),
            // Of a Raft configuration, only the addresses matter.
            value: match fields.value.split_once("Suffrage") {
                None => printable(fields.value, 40),
                Some((_, list)) => {
                    let hosts = list.split("Address:").skip(1).take(12).map(line::host);
                    printable(&hosts.collect::<Vec<_>>().join(" "), MAX_TEXT)
                }
            },
            failure: Failure::of(fields.error),
            is_wan: parts.0.contains(".wan") || parts.1.contains(":8302"),
        }
    }
}
