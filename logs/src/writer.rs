//! Works out which parts of the inputs one process wrote, and of which product.
//!
//! A part is a run of lines with one file, one prefix and a clock that does not jump back. Parts
//! with the same source belong together, as rotated files do, unless their periods overlap.

use std::collections::BTreeSet;

use wavetank::{operator::Message, scenarios::Software};

use crate::{Event, Millis, SECOND, printable};

/// The number of known lines of a part in which the product is looked for.
const PRODUCT_LINES: u32 = 200;
/// The number of writers with the same source that a part is compared with.
const MAX_COMPARED: usize = 100;
/// Text that identifies a product. The rows from [`WEAK`] on fit several products.
const PRODUCTS: [(Software, &[&str]); 10] = [
    (Software::Nomad, &["nomad: ", "nomad.", "nomad[", " nomad ", "Nomad ", ":4647", ":4648"]),
    (
        Software::Consul,
        &["agent.server", "agent.client", "consul: ", "consul[", "Consul agent", ":8300", ":8301"],
    ),
    (Software::Alertmanager, &["component=cluster", "=\"cluster\"", "Alertmanager", ":9094"]),
    (
        Software::Docker,
        &["dockerd", "gossip cluster", "Bulk sync", "NetworkDB", "memberlist node -"],
    ),
    (Software::Loki, &["Loki", "loki-", "logproto"]),
    (Software::Tempo, &["Tempo", "tempo-"]),
    (Software::Mimir, &["mimir", "cortex", "Starting application"]),
    (Software::Consul, &["agent.", "Consul", "raft: ", "leader"]),
    (Software::Mimir, &["caller=", "ingester", " ring", "replicas required"]),
    (Software::Serf, &["serf: "]),
];
const WEAK: usize = 7;

/// The author of a log, or of the lines with one prefix.
#[derive(Clone, Debug, Default)]
pub struct Writer {
    /// The name of its first input.
    pub file: String,
    /// The node's name in the cluster, or else the name of its machine or file.
    pub name: String,
    /// The time that was added to align the clock.
    pub shift: Millis,
    /// The name of its machine or file.
    pub(crate) label: String,
    /// The machine and the process in the prefix of its lines, or else the components of its path.
    source: Vec<String>,
    is_prefixed: bool,
    /// The number of lines that fit each row of [`PRODUCTS`], and the number that were examined.
    marks: ([u32; PRODUCTS.len()], u32),
    /// The times of the first and the last known line.
    pub(crate) period: Option<[Millis; 2]>,
    /// The time of the last line, if the log has timestamps.
    pub(crate) end: Option<Millis>,
    /// The times at which its process started.
    pub(crate) starts: Vec<Millis>,
}

/// Returns whether text is a date or a Unix time, as in the name of a rotated file.
fn is_stamp(text: &str) -> bool {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    (digits >= 8 || digits == 4 && text.starts_with("20") && text.len() >= 10)
        && text.bytes().all(|byte| byte.is_ascii_digit() || b"-_.TZ".contains(&byte))
}

/// Returns the components of a path, without what changes when a log is rotated.
fn source(path: &str) -> Vec<String> {
    let (folder, file) = path.rsplit_once('/').unwrap_or(("", path));
    let stem = [".log", ".txt", ".gz"].iter().find_map(|end| file.split_once(end));
    let stem = stem.map_or(file, |parts| parts.0);
    let stamp = stem.match_indices('-').find(|(at, _)| is_stamp(&stem[at + 1..]));
    let stem = stamp.map_or(stem, |(at, _)| &stem[..at]);
    folder.split('/').filter(|part| !is_stamp(part)).chain([stem]).map(str::to_owned).collect()
}

impl Writer {
    /// `origin` is the machine and the process that a prefix names. Either may be empty.
    pub(crate) fn new(file: &str, [machine, process]: [&str; 2]) -> Self {
        let is_prefixed = !machine.is_empty() && !machine.contains(".log");
        let source = match machine {
            _ if is_prefixed => vec![printable(machine, 64), printable(process, 64)],
            "" => source(file),
            // The prefix of `grep` is another file's path.
            path => source(&printable(path, 200)),
        };
        Self { file: file.to_owned(), source, is_prefixed, ..Self::default() }
    }

    /// Looks for the product in a known line.
    pub(crate) fn identify(&mut self, line: &str) {
        let (counts, lines) = &mut self.marks;
        if *lines < PRODUCT_LINES {
            *lines += 1;
            for (count, (_, marks)) in counts.iter_mut().zip(PRODUCTS) {
                *count += u32::from(marks.iter().any(|mark| line.contains(mark)));
            }
        }
    }

    /// Appends a later part of the same log.
    fn append(&mut self, part: &Self) {
        self.period = self.period.zip(part.period).map(|(own, later)| [own[0], later[1]]);
        self.end = self.end.max(part.end);
        self.marks.0.iter_mut().zip(part.marks.0).for_each(|(count, more)| *count += more);
    }
}

/// Returns the product that most lines of some logs name, if any does.
fn named(writers: &[Writer]) -> Option<Software> {
    let count = |row: usize| writers.iter().map(|writer| writer.marks.0[row]).sum::<u32>();
    let best = (0..WEAK).rev().max_by_key(|row| count(*row)).filter(|row| count(*row) > 0);
    best.map(|row| PRODUCTS[row].0)
}

/// Returns the product of some logs.
pub fn product(writers: &[Writer]) -> Software {
    let fits = |row: &usize| writers.iter().any(|writer| writer.marks.0[*row] > 0);
    let weak = || (WEAK..PRODUCTS.len()).find(fits).map(|row| PRODUCTS[row].0);
    named(writers).or_else(weak).unwrap_or(Software::Memberlist)
}

/// Joins the parts of each log, and renumbers the writers of the events.
pub fn join(parts: Vec<Writer>, events: &mut [Event]) -> Vec<Writer> {
    let mut parts: Vec<_> = parts.into_iter().enumerate().collect();
    parts.sort_by(|a, b| (&a.1.source, a.1.period).cmp(&(&b.1.source, b.1.period)));
    let (mut writers, mut numbers) = (Vec::<Writer>::new(), vec![0; parts.len()]);
    for (number, part) in parts {
        let same = writers.iter().enumerate().rev().take(MAX_COMPARED);
        let mut same = same.take_while(|(_, writer)| writer.source == part.source);
        let precedes = |writer: &Writer| {
            writer.period.zip(part.period).is_some_and(|(own, new)| own[1] <= new[0] + 2 * SECOND)
        };
        numbers[number] = if let Some((index, _)) = same.find(|(_, writer)| precedes(writer)) {
            writers[index].append(&part);
            index
        } else {
            writers.push(part);
            writers.len() - 1
        };
    }
    for event in events {
        event.writer = numbers[event.writer];
    }
    writers
}

/// Keeps the logs of one product: the one that has the most errors. Returns the other products.
pub fn select(writers: &mut Vec<Writer>, events: &mut Vec<Event>) -> Vec<Software> {
    // Each of dskit's products logs the names of the others after their clusters have merged.
    let family = |software| match software {
        Software::Loki | Software::Tempo => Software::Mimir,
        other => other,
    };
    let families: Vec<_> =
        writers.iter().map(|own| named(std::slice::from_ref(own)).map(family)).collect();
    let mut errors = vec![None; writers.len()];
    for event in events.iter().filter(|event| !event.is_generic()) {
        *errors[event.writer].get_or_insert(0) += usize::from(!event.is_routine());
    }
    let mut all: Vec<Software> = Vec::new();
    for (software, _) in families.iter().zip(&errors).filter(|(_, errors)| errors.is_some()) {
        all.extend(software.filter(|new| !all.contains(new)));
    }
    all.sort_by_cached_key(|software| {
        let own = families.iter().zip(&errors).filter(|(own, _)| **own == Some(*software));
        own.filter_map(|(_, errors)| *errors).sum::<usize>()
    });
    let chosen = all.pop();
    // A journal also has the starts and stops of unrelated programs.
    let is_kept = |index: usize| match (families[index], errors[index]) {
        (own @ Some(_), _) => own == chosen || chosen.is_none(),
        (None, errors) => errors.is_some() || !writers[index].is_prefixed,
    };
    let kept: Vec<usize> = (0..writers.len()).filter(|index| is_kept(*index)).collect();
    events.retain_mut(|event| kept.binary_search(&event.writer).map(|n| event.writer = n).is_ok());
    *writers = kept.iter().map(|index| std::mem::take(&mut writers[*index])).collect();
    all
}

/// Names each writer after its machine, or after the part of its path that tells the logs apart.
pub fn label(writers: &mut [Writer]) {
    let part = |writer: &Writer, depth: usize| writer.source.iter().rev().nth(depth).cloned();
    let distinct = |depth: &usize| {
        writers.iter().filter_map(|writer| part(writer, *depth)).collect::<BTreeSet<_>>().len()
    };
    let depth = (0..4).rev().max_by_key(distinct).unwrap_or(0);
    let (mut used, is_alone) = (BTreeSet::new(), writers.len() == 1);
    for (number, writer) in (1..).zip(writers) {
        let label = if writer.is_prefixed { None } else { part(writer, depth).or(part(writer, 0)) };
        let label = label.unwrap_or_else(|| writer.source[0].clone());
        // The name of a machine usually has a number, and that of a file such as `agent.log` has none.
        let is_unnamed = is_alone && !writer.is_prefixed && !label.contains(char::is_numeric);
        let label = if is_unnamed { "this node".to_owned() } else { label };
        let is_new = used.insert(label.clone()) || writer.is_prefixed;
        writer.label = if is_new { label } else { format!("{label}#{number}") };
        writer.name.clone_from(&writer.label);
    }
}

impl Event {
    /// Returns whether programs other than the supported ones log this message too.
    const fn is_generic(&self) -> bool {
        use Message::{CallFailed, OtherError, Release, Started, Stopping};
        matches!(self.message, Started | Stopping | Release | OtherError | CallFailed)
    }
}
