//! Streams logs, and keeps a bounded number of their known lines.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    io::{self, BufRead, Read},
};

use serde_json::Value;
use wavetank::operator::Message;

use crate::{
    Cluster, Millis, SECOND, Writer,
    line::{self, Fields, YEARLESS},
    printable, writer,
};

/// The number of events at which the older half is dropped. They take about 60 MB.
const MAX_EVENTS: usize = 120_000;
const MAX_PARTS: usize = 20_000;
/// The number of bytes of a line that are read, and the number of characters that are kept.
const MAX_LINE: u64 = 16 << 10;
const MAX_TEXT: usize = 200;
/// The step back in time at which the lines of another log begin.
const JUMP: Millis = 10 * SECOND;

/// How a connection or a packet failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The host is up, and no process listens.
    Refused,
    /// No connection was made.
    Unreachable,
    /// The host accepted the connection, and the process did not answer.
    Silent,
    /// The other side closed the connection.
    Closed,
    /// The writer's own firewall dropped the packet.
    Denied,
    /// One side did not accept the other's certificate.
    Tls,
    /// The answer could not be decrypted.
    Key,
    /// The other side is in another datacenter, or has the same node ID.
    Merge,
    /// There is no error, or another one.
    Other,
}

impl Failure {
    fn of(error: &str) -> Self {
        let has = |text| error.contains(text);
        match () {
            () if has("decrypt") || has("encrypted") => Self::Key,
            () if has("wrong datacenter") || has("conflicting node ID") => Self::Merge,
            () if has("refused") => Self::Refused,
            () if has("x509:") || has("tls:") || has("bad certificate") => Self::Tls,
            () if has("not permitted") && !has("dial tcp") => Self::Denied,
            () if has("dial tcp") || has("unreachable") || has("no route") => Self::Unreachable,
            () if has("read tcp") && has("i/o timeout") => Self::Silent,
            () if has("EOF") => Self::Closed,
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
    /// The index in [`Cluster::files`].
    pub file: usize,
    /// The 1-based line number.
    pub line: u64,
    /// The number of lines that it stands for. A message that repeats within a second is kept once.
    pub lines: usize,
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
    /// Whether the line has no timestamp, and has the time of a line next to it.
    pub is_untimed: bool,
}

/// Collects the events of any number of logs.
#[derive(Debug, Default)]
pub struct Reader {
    files: Vec<String>,
    parts: Vec<Writer>,
    /// For each part, what turns the time in a syslog prefix into the time of the line itself.
    offsets: BTreeMap<usize, Millis>,
    events: Vec<Event>,
    /// The index of each event by its hash.
    seen: BTreeMap<u64, usize>,
    /// The time before which events were dropped.
    cutoff: Option<Millis>,
    /// The name, the release and the number of members in an `agent.json`.
    agent: Option<(String, String, usize)>,
}

/// The part that the lines of one machine and process in a file are added to.
#[derive(Default)]
struct Open {
    part: usize,
    /// The time of the last line, and whether any had a time zone.
    time: Option<Millis>,
    has_zone: bool,
    /// The events that wait for a timestamp.
    untimed: Vec<Event>,
}

impl Reader {
    /// Reads one log. It may hold the lines of several machines, if a prefix names them or if they
    /// follow each other.
    ///
    /// # Errors
    ///
    /// Returns an error if the input cannot be read, but keeps the lines before that.
    pub fn read(&mut self, name: &str, mut input: impl BufRead) -> io::Result<()> {
        self.files.push(printable(name, 200));
        let (mut bytes, mut last, mut result) = (Vec::new(), Vec::new(), Ok(()));
        let (mut open, mut untimed) = (BTreeMap::new(), 0);
        for number in 1.. {
            std::mem::swap(&mut bytes, &mut last);
            match read_line(&mut input, &mut bytes) {
                Ok(0) => break,
                // Any line can give its time to the events that wait for one.
                Ok(_) if untimed == 0 && !line::is_candidate(&bytes) => {}
                Ok(_) => {
                    self.parse(&String::from_utf8_lossy(&bytes), number, &mut open, &mut untimed);
                }
                Err(error) => {
                    result = Err(error);
                    break;
                }
            }
        }
        let last = String::from_utf8_lossy(&last);
        for own in open.into_values() {
            let full = line::full_time(&last).map(|time| time.0);
            let end = full.or(line::syslog_time(&last)).max(own.time);
            // A log whose own lines have no year cannot use another program's.
            let is_comparable =
                |end: &Millis| own.time.is_none_or(|t| t >= YEARLESS || *end < YEARLESS);
            self.parts[own.part].end = end.filter(is_comparable).or(own.time);
            // Without any timestamp, only the order of the lines is known.
            for (index, event) in (0..).zip(own.untimed) {
                self.add(Event { time: own.time.or(end).unwrap_or(index * SECOND), ..event });
            }
        }
        result
    }

    /// Reads the `agent.json` of a `consul debug` archive. Other content is ignored.
    pub fn read_agent(&mut self, input: impl Read) {
        let agent: Value = serde_json::from_reader(input.take(1 << 20)).unwrap_or_default();
        let text = |path| Some(printable(agent.pointer(path)?.as_str()?, 64));
        let members = text("/Stats/serf_lan/members").and_then(|text| text.parse().ok());
        let facts = text("/Config/NodeName").zip(text("/Config/Version"));
        self.agent = facts.map(|(name, release)| (name, release, members.unwrap_or(0)));
    }

    /// Adds a line of the current file, if it is known. `untimed` counts the events that wait.
    fn parse(&mut self, text: &str, line: u64, all: &mut BTreeMap<u64, Open>, untimed: &mut usize) {
        let text = line::flatten(text);
        let found = line::recognize(&text);
        let start = found.map_or(text.len(), |found| found.2);
        let (origin, file) = (line::origin(&text[..start]), self.files.len() - 1);
        let open = match all.entry(hash(origin)) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(_) if found.is_none() || self.parts.len() >= MAX_PARTS => return,
            Entry::Vacant(open) => {
                self.parts.push(Writer::new(&self.files[file], origin));
                open.insert(Open { part: self.parts.len() - 1, ..Open::default() })
            }
        };
        let own_time = self.time(&text, open);
        let has_jumped = own_time.zip(open.time).is_some_and(|(own, last)| own < last - JUMP);
        if has_jumped && self.parts.len() < MAX_PARTS {
            self.parts[open.part].end = open.time;
            self.parts.push(Writer::new(&self.files[file], origin));
            open.part = self.parts.len() - 1;
        }
        open.time = own_time.or(open.time);
        let (writer, is_untimed) = (open.part, own_time.is_none());
        if let Some(time) = own_time {
            *untimed -= open.untimed.len();
            open.untimed.drain(..).for_each(|event| self.add(Event { time, writer, ..event }));
            let period = &mut self.parts[writer].period;
            let first =
                period.map(|own| own[0]).filter(|first| *first >= YEARLESS || time < YEARLESS);
            *period = Some([first.unwrap_or(time), time]);
        }
        let Some((message, fields, _)) = found else { return };
        self.parts[writer].identify(&text);
        let event = || Event {
            writer,
            file,
            line,
            is_untimed,
            ..Event::new(message, fields, &text, start)
        };
        // A banner belongs to the lines after it.
        let Some(time) = open.time.filter(|_| !(is_untimed && is_banner(message))) else {
            if *untimed < MAX_EVENTS / 2 {
                *untimed += 1;
                open.untimed.push(event());
            }
            return;
        };
        // Frequent lines must not crowd out an incident.
        let resolution = match message {
            Message::Syncing => 3600 * SECOND,
            Message::OtherError => 60 * SECOND,
            _ => SECOND,
        };
        let about = (fields.node, line::host(fields.address), is_wan(&text, start));
        match self.seen.entry(hash((writer, time / resolution, message, about))) {
            _ if self.cutoff.is_some_and(|cutoff| time < cutoff) => {}
            Entry::Occupied(index) => self.events[*index.get()].lines += 1,
            Entry::Vacant(index) => {
                index.insert(self.events.len());
                self.add(Event { time, ..event() });
            }
        }
    }

    /// Returns the time of a line on the clock of the other lines of its part.
    fn time(&mut self, text: &str, open: &mut Open) -> Option<Millis> {
        match (line::full_time(text), line::syslog_time(text)) {
            // Some libraries log the local time, even if the product logs UTC.
            (Some((time, false)), None) if open.has_zone => {
                open.time.map(|last| last + (time - last + JUMP).rem_euclid(1800 * SECOND) - JUMP)
            }
            (Some((time, has_zone)), prefix) => {
                open.has_zone |= has_zone;
                self.offsets.extend(prefix.map(|prefix| (open.part, time - prefix)));
                Some(time)
            }
            (None, prefix) => Some(prefix? + self.offsets.get(&open.part).unwrap_or(&0)),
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
        let Self { files, parts, offsets, mut events, cutoff, agent, .. } = self;
        for event in events.iter_mut().filter(|event| event.time < YEARLESS) {
            event.time += offsets.get(&event.writer).unwrap_or(&0);
        }
        let mut writers = writer::join(parts, &mut events);
        let skipped = writer::select(&mut writers, &mut events);
        writer::label(&mut writers);
        let agent = agent.filter(|_| writers.len() == 1);
        if let Some((name, ..)) = &agent {
            writers[0].name.clone_from(name);
        }
        let cluster = Cluster::new(writers, events);
        let size = agent.as_ref().map_or(0, |agent| agent.2).max(cluster.members.len());
        let release = agent.map(|agent| agent.1).or(cluster.release);
        Cluster { release, skipped, files, cutoff, size, ..cluster }
    }
}

/// Reads the start of the next line, and returns its length.
fn read_line(mut input: impl BufRead, bytes: &mut Vec<u8>) -> io::Result<usize> {
    bytes.clear();
    let length = input.by_ref().take(MAX_LINE).read_until(b'\n', bytes)?;
    if !bytes.ends_with(b"\n") {
        input.skip_until(b'\n')?;
    }
    Ok(length)
}

fn hash(value: impl std::hash::Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

const fn is_banner(message: Message) -> bool {
    use Message::{BootstrapMode, OwnAddress, OwnName, Release, Started, Stopping};
    matches!(message, Started | Stopping | Release | OwnName | OwnAddress | BootstrapMode)
}

/// Returns whether a line is about Consul's WAN pool. Its message begins at `start`.
fn is_wan(line: &str, start: usize) -> bool {
    line[..start].contains(".wan") || line[start..].contains(":8302")
}

impl Event {
    /// The message begins at `start` in its line.
    fn new(message: Message, fields: Fields<'_>, line: &str, start: usize) -> Self {
        // Docker logs its configuration, which has the gossip keys.
        let text = line[start..].split(" with config:").next().unwrap_or_default().trim_end();
        // If the message itself is in quotes, its closing quote has no partner.
        let is_quoted = line[..start].matches('"').count() % 2 == 1;
        let text = text.replacen('"', "", usize::from(is_quoted));
        let (local, remote) = line::endpoints(fields.error);
        let either =
            |own, other| Some(line::host(own)).filter(|own| !own.is_empty()).unwrap_or(other);
        Self {
            time: 0,
            writer: 0,
            file: 0,
            line: 0,
            lines: 1,
            message,
            text: printable(&text, MAX_TEXT),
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
            is_wan: is_wan(line, start),
            is_untimed: false,
        }
    }
}
