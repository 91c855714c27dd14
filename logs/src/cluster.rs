//! Works out who wrote each log, which node each event is about, and how the clocks differ.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use wavetank::{operator::Message, scenarios::Software};

use crate::{Event, Millis, SECOND, Writer, writer};

/// The difference within which two nodes log the same change of a member.
const SAME_TIME: Millis = 2 * SECOND;
/// The number of changes of one member that are compared between two logs.
const MAX_COMPARED: usize = 8;

/// The known lines of all logs, and what they say about the cluster.
#[derive(Debug)]
pub struct Cluster {
    /// The product.
    pub software: Software,
    /// The product's release, if a log states it.
    pub release: Option<String>,
    /// The other products whose logs were in the inputs.
    pub skipped: Vec<Software>,
    /// The names of the inputs.
    pub files: Vec<String>,
    /// The authors of the logs that have a known line.
    pub writers: Vec<Writer>,
    /// The events in the order of time.
    pub events: Vec<Event>,
    /// The time before which events were dropped, because there were too many.
    pub cutoff: Option<Millis>,
    /// The names of all nodes that the logs mention.
    pub members: BTreeSet<String>,
    /// The number of nodes, as far as it is known.
    pub size: usize,
    /// The names of the Consul or Nomad servers.
    pub servers: BTreeSet<String>,
}

impl Cluster {
    pub(crate) fn new(writers: Vec<Writer>, mut events: Vec<Event>) -> Self {
        events.sort_by_key(|event| (event.writer, event.time));
        let releases = events.iter().filter(|event| event.message == Message::Release);
        let release = releases.map(|e| e.value.trim_matches(['\'', 'v']).to_owned()).find(|text| {
            text.split('.').count() == 3 && text.chars().all(|c| c.is_ascii_digit() || c == '.')
        });
        let (software, (skipped, files, cutoff, members, size, servers)) =
            (writer::product(&writers), Default::default());
        let mut cluster = Self {
            software,
            release,
            skipped,
            files,
            writers,
            events,
            cutoff,
            members,
            size,
            servers,
        };
        cluster.mark_wan();
        if cluster.has_ring() {
            cluster.events.iter_mut().for_each(|event| remove_random_suffix(&mut event.node));
        }
        cluster.find_starts();
        cluster.align_clocks();
        cluster.events.sort_by_key(|event| event.time);
        cluster.name_nodes();
        cluster
    }

    /// Returns the name of an event's writer.
    pub fn author(&self, event: &Event) -> &str {
        &self.writers[event.writer].name
    }

    /// Returns a node's name for people. Alertmanager and Docker have random names, so it uses the
    /// name of the node's log, or else its address.
    pub fn label<'a>(&'a self, node: &'a str) -> &'a str {
        if !matches!(self.software, Software::Alertmanager | Software::Docker) {
            return node;
        }
        let log = self.writers.iter().find(|writer| writer.name == node).map(|own| &own.label);
        let joined = || self.events.iter().find(|e| e.message == Message::Joined && e.node == node);
        log.or_else(|| Some(&joined()?.address)).map_or(node, String::as_str)
    }

    /// Returns whether the product is built on dskit.
    pub(crate) const fn has_ring(&self) -> bool {
        matches!(self.software, Software::Mimir | Software::Loki | Software::Tempo)
    }

    /// Returns whether the logs have timestamps.
    pub fn has_times(&self) -> bool {
        self.writers.iter().any(|writer| writer.end.is_some())
    }

    /// Returns a log that has the lines of several nodes without a prefix that tells them apart. One
    /// node logs each join and failure of a member once, or twice if it also logs to syslog.
    pub fn mixed_log<'a>(&'a self) -> Option<&'a Writer> {
        let mut copies = BTreeMap::new();
        let mut changes = self.events.iter().filter(|event| {
            matches!(event.message, Message::Joined | Message::Failed) && !event.is_wan
        });
        let is_repeated = |event: &&'a Event| {
            let own = copies.entry((event.writer, &event.node)).or_insert((event.message, 0, 0));
            let is_copy = own.0 == event.message && event.time - own.1 <= SAME_TIME;
            *own = (event.message, event.time, event.lines + if is_copy { own.2 } else { 0 });
            // A process in a crash loop logs its own join.
            own.2 > 2 && event.node != self.author(event) && !event.is_untimed
        };
        changes.find(is_repeated).map(|event| &self.writers[event.writer])
    }

    /// Returns the product's default probe interval.
    pub(crate) const fn probe_interval(&self) -> Millis {
        match self.software {
            Software::Nomad | Software::Mimir | Software::Loki | Software::Tempo => 5 * SECOND,
            _ => SECOND,
        }
    }

    /// Gives the members of Consul's WAN pool, `NAME.DATACENTER`, their names in the LAN pool.
    fn mark_wan(&mut self) {
        let names = self.events.iter().filter(|e| !e.is_wan).map(|e| e.node.clone());
        let names: BTreeSet<String> = names.collect();
        for event in self.events.iter_mut().filter(|_| self.software == Software::Consul) {
            let short = event.node.rsplit_once('.').map(|parts| parts.0);
            if let Some(short) = short.filter(|short| names.contains(*short)) {
                (event.node, event.is_wan) = (short.to_owned(), true);
            }
        }
    }

    /// Finds the starts of each process, and its name, which is the first that it logs as joined.
    fn find_starts(&mut self) {
        let is_join = |event: &&Event| event.message == Message::Joined && !event.is_wan;
        for events in self.events.chunk_by(|a, b| a.writer == b.writer) {
            let writer = &mut self.writers[events[0].writer];
            let is_start = |event: &&Event| {
                matches!(event.message, Message::Started | Message::InitialConfiguration)
            };
            let mut starts: Vec<Millis> = events.iter().filter(is_start).map(|e| e.time).collect();
            starts.dedup_by(|later, first| *later - *first <= SAME_TIME);
            let first_join = |start: &Millis| {
                let later = &events[events.partition_point(|e| e.time < start - SAME_TIME)..];
                later.iter().take_while(|e| e.time < start + 120 * SECOND).find(is_join)
            };
            let stated = events.iter().rfind(|event| event.message == Message::OwnName);
            if let Some(own) = stated.or_else(|| starts.iter().rev().find_map(first_join)) {
                writer.name.clone_from(&own.node);
            }
            starts.extend(
                events.iter().filter(is_join).filter(|e| e.node == writer.name).map(|e| e.time),
            );
            starts.sort_unstable();
            starts.dedup_by(|later, first| *later - *first <= SAME_TIME);
            writer.starts = starts;
        }
        // A banner has no time. At a high log level, the next line may be much later.
        let verbose: BTreeSet<usize> =
            self.events.iter().filter(is_join).map(|e| e.writer).collect();
        self.events.retain(|event| {
            event.message != Message::Started
                || !event.is_untimed
                || verbose.contains(&event.writer)
        });
    }

    /// Shifts each log by the difference at which most of its joins and failures match those of the
    /// logs before it. The longest log is first.
    fn align_clocks(&mut self) {
        let mut logs: Vec<_> = self.events.chunk_by_mut(|a, b| a.writer == b.writer).collect();
        logs.sort_by_key(|events| Reverse(events.len()));
        let end = logs.first().and_then(|events| self.writers[events[0].writer].end);
        let mut names: BTreeMap<String, usize> = BTreeMap::new();
        self.writers.iter().for_each(|own| *names.entry(own.name.clone()).or_default() += 1);
        let mut known: BTreeMap<(Message, String), Vec<Millis>> = BTreeMap::new();
        for events in logs {
            let writer = &mut self.writers[events[0].writer];
            let mut changes = changes(writer, events);
            // The joins of two processes with one name cannot be told apart.
            changes.retain(|((_, node), _)| names.get(node).is_none_or(|count| *count == 1));
            let differences = changes.iter().flat_map(|(key, time)| {
                known.get(key).into_iter().flatten().map(move |other| other - time)
            });
            let guess = end.zip(writer.end).map_or(0, |(longest, own)| longest - own);
            writer.shift = most_common_difference(differences.collect(), guess);
            for (key, time) in changes {
                let times = known.entry(key).or_default();
                let time = time + writer.shift;
                let is_new = times.iter().all(|other| (other - time).abs() > SAME_TIME);
                times.extend((is_new && times.len() < MAX_COMPARED).then_some(time));
            }
            let own = writer.starts.iter_mut().chain(&mut writer.end);
            own.chain(events.iter_mut().map(|e| &mut e.time))
                .for_each(|time| *time += writer.shift);
        }
    }

    /// Names the nodes that lines give only by address, and the writers that did not log their start.
    fn name_nodes(&mut self) {
        use Message::*;
        for event in self.events.iter_mut().filter(|event| event.message == OwnAddress) {
            event.node.clone_from(&self.writers[event.writer].name);
        }
        let mut names: BTreeMap<String, Vec<(Millis, String)>> = BTreeMap::new();
        let mut fallbacks: BTreeMap<usize, &Event> = BTreeMap::new();
        for event in self.events.iter().filter(|event| !event.is_wan) {
            // A failed fallback ping has the address, and the result of the probe follows it.
            let probe =
                fallbacks.remove(&event.writer).filter(|probe| event.time - probe.time <= SECOND);
            let addresses = match event.message {
                Suspect | UdpFailed => [probe.map_or("", |probe| &probe.address), ""],
                Conflict | Moved => [&event.address, &event.other].map(String::as_str),
                _ => [&event.address, ""],
            };
            fallbacks.extend((event.message == FallbackFailed).then_some((event.writer, event)));
            for address in addresses.into_iter().filter(|a| !a.is_empty() && !event.node.is_empty())
            {
                let known = names.entry(address.to_owned()).or_default();
                let is_new = known.last().is_none_or(|last| last.1 != event.node);
                known.extend(is_new.then(|| (event.time, event.node.clone())));
            }
        }
        let name_at = |address: &str, time: Millis| {
            let known = names.get(address)?;
            Some(&known[known.partition_point(|(since, _)| *since <= time).max(1) - 1].1)
        };
        let is_member = |e: &&Event| {
            matches!(
                e.message,
                Joined
                    | Failed
                    | Left
                    | Gone
                    | Suspect
                    | Marked
                    | Refuted
                    | UdpFailed
                    | SyncFailed
                    | Conflict
            )
        };
        self.members = self
            .events
            .iter()
            .filter(|e| !e.is_wan)
            .filter(is_member)
            .map(|e| e.node.clone())
            .collect();
        for event in &mut self.events {
            let own = match event.message {
                Follower | Elected => &event.address,
                FallbackFailed | VoteFailed | ReplicationFailed => &event.other,
                _ => "",
            };
            let writer = &mut self.writers[event.writer];
            if !self.members.contains(&writer.name) {
                // Nomad adds the region to a server's name.
                let is_long_form = |name: &&String| {
                    self.software == Software::Nomad
                        && name.split('.').next() == Some(&writer.label)
                };
                let found = name_at(own, event.time).or_else(|| {
                    self.members.range(writer.label.clone()..).take(8).find(is_long_form)
                });
                writer.name = found.unwrap_or(&writer.name).clone();
            }
            if event.node.is_empty() {
                event.node = name_at(&event.address, event.time).unwrap_or(&event.address).clone();
            }
        }
        for event in &mut self.events {
            let author = &self.writers[event.writer].name;
            match event.message {
                Follower | Elected | InitialConfiguration => event.node.clone_from(author),
                SendFailed | Started | Stopping | SteppedDown | NoPeers | NotVoter | DiskFailed
                | StartFailed => {
                    event.node.clone_from(author);
                }
                _ => {}
            }
            if event.message == Conflict && event.node.is_empty() {
                event.node.clone_from(author);
            }
            if matches!(
                event.message,
                Server | Follower | Elected | InitialConfiguration | NewLeader
            ) {
                self.servers.insert(event.node.clone());
            }
        }
        // With several logs, a writer that no line names may be any of the members.
        if let [writer] = &self.writers[..] {
            self.members.insert(writer.name.clone());
        }
    }
}

/// Removes what dskit appends to the host name at each start: a dash and eight hex digits.
fn remove_random_suffix(name: &mut String) {
    let is_random = |end: &str| end.len() == 8 && end.bytes().all(|byte| byte.is_ascii_hexdigit());
    if name.rsplit_once('-').is_some_and(|(_, end)| is_random(end)) {
        name.truncate(name.len() - 9);
    }
}

/// Returns the changes in a log that other nodes log at the same time.
fn changes(writer: &Writer, events: &[Event]) -> Vec<((Message, String), Millis)> {
    use Message::{Failed, Gone, Joined, Left, NewLeader, Refuted, Started};
    let (mut all, mut mentioned) = (Vec::new(), BTreeSet::new());
    // A process that joins logs all members as joined, however old they are.
    let (mut is_alone, mut joined) = (false, Millis::MIN);
    for Event { message, node, time, .. } in events.iter().filter(|event| !event.is_wan) {
        let node = match message {
            Joined if *node == writer.name => {
                is_alone = true;
                all.push(((Joined, node.clone()), *time));
                continue;
            }
            Joined if is_alone => {
                all.pop_if(|(_, start)| *time - *start <= SAME_TIME);
                (is_alone, joined) = (false, *time);
                mentioned.insert(node);
                &writer.name
            }
            Joined if *time <= joined + SAME_TIME => {
                mentioned.insert(node);
                continue;
            }
            // The other nodes log a refutation as a join if they had marked the writer as failed.
            Refuted => {
                all.push(((Joined, writer.name.clone()), *time));
                continue;
            }
            Joined | Failed | Left | Gone | NewLeader => node,
            _ => continue,
        };
        all.push(((*message, node.clone()), *time));
        // A node's first join cannot be mistaken for one of its later ones.
        if mentioned.insert(node) && *message == Joined {
            all.push(((Started, node.clone()), *time));
        }
    }
    all
}

/// Returns the middle of the largest cluster of differences, unless no difference fits as well.
/// Among equal clusters, it takes the one that is closest to `guess`.
fn most_common_difference(mut all: Vec<Millis>, guess: Millis) -> Millis {
    const ZONE: Millis = 900 * SECOND;
    all.sort_unstable();
    let near = |center: Millis| {
        let [from, to] =
            [-SAME_TIME, SAME_TIME + 1].map(|end| all.partition_point(|d| *d < center + end));
        &all[from..to]
    };
    let rank = |some: &&[Millis]| (some.len(), Reverse((some[0] - guess).abs()));
    // Logs are usually collected at the same time, so a shift should bring their ends closer.
    let is_likely = |difference: Millis| (difference - guess).abs() < guess.abs();
    let difference = match all.iter().map(|d| near(*d)).max_by_key(rank) {
        // A node that was isolated learns of a change late, so one match proves little.
        Some(best)
            if best.len() > 2 * near(0).len() + 1 && (best.len() > 4 || is_likely(best[0])) =>
        {
            best[best.len() / 2]
        }
        Some([only]) if only.abs() > 600 * SECOND && is_likely(*only) => *only,
        _ => 0,
    };
    let zone = (difference + ZONE / 2).div_euclid(ZONE) * ZONE;
    if (difference - zone).abs() <= SAME_TIME { zone } else { difference }
}
