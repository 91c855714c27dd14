//! The snapshot file, from which a restarted node recovers its cluster's members and clocks
//! (`serf/snapshot.go`; serf 9).
//!
//! Each change appends a line of text through a 4,096-byte buffer. The buffer is flushed when a
//! line is written more than 500ms after the last timed flush. On overflow, only full buffers are
//! written, which can split a line. A crash therefore loses the last lines. If it leaves a partial
//! line, the next process's first line is appended to it and is also lost (serf S24). When the file
//! grows too large, it is compacted to the live members and the clocks.
//!
//! A [`Snapshotter`] stores the file's text and tracks how much of it is on disk. Serf writes a
//! changed clock on the next timer tick. The model has no timer; instead, each call first writes
//! whatever the preceding tick would have written.

use super::{config::SNAPSHOT_INTERVAL, event::MemberEvent, lamport::LTime};
use crate::time::{NEVER, Time, next_tick};

/// Size of the write buffer, in bytes.
const BUFFER: usize = 4096;
/// The file is compacted when it exceeds both this size and [`BYTES_PER_NODE`] per live member.
const MIN_COMPACT_SIZE: usize = 128 * 1024;
/// Twice Serf's estimate of the bytes per live member.
const BYTES_PER_NODE: usize = 2 * 128;

/// A snapshot file as stored on disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotFile(Vec<u8>);

impl SnapshotFile {
    /// Creates a file with the given content.
    pub fn new(content: impl Into<Vec<u8>>) -> Self {
        Self(content.into())
    }

    /// Returns the file's content.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the names and addresses (`IP:PORT`) of the live members, sorted by name. Entries
    /// written before a leave are ignored unless `rejoin_after_leave` is set.
    pub fn alive(&self, rejoin_after_leave: bool) -> Vec<(String, String)> {
        let string = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let AliveNodes(alive) = Replay::new(&self.0, rejoin_after_leave).alive;
        let living = alive.iter().map(|node| (node.name(&self.0), node.address(&self.0)));
        living.map(|(name, address)| (string(name), string(address))).collect()
    }
}

/// Writes the snapshot file of one process (`Snapshotter`).
///
/// The times passed to its methods must not decrease. If the member clock changes with a member
/// event, [`Self::clock_changed`] must be called first.
#[derive(Clone, Debug)]
pub struct Snapshotter {
    text: Vec<u8>,
    /// Number of bytes of `text` that are on disk.
    flushed: usize,
    alive: AliveNodes,
    written: WrittenClocks,
    /// The member clock at the latest call.
    clock: LTime,
    /// The next tick that writes the clock, or `NEVER` if the file is up to date.
    clock_tick: Time,
    /// When the process started. Ticks are a whole number of intervals after this time.
    start: Time,
    /// Time of the last timed flush or compaction.
    last_flush: Option<Time>,
    is_leaving: bool,
    rejoin_after_leave: bool,
}

/// The last recorded time of each Lamport clock in a file, or 0 if there is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WrittenClocks {
    /// The member clock, used for intents.
    pub member: LTime,
    /// The event clock. User events up to this time are not redelivered.
    pub event: LTime,
    /// The query clock. Queries up to this time are not redelivered.
    pub query: LTime,
}

impl Snapshotter {
    /// Opens the previous process's file, which may be empty. Entries written before a leave are
    /// ignored unless `rejoin_after_leave` is set.
    pub fn open(now: Time, file: SnapshotFile, rejoin_after_leave: bool) -> Self {
        let SnapshotFile(text) = file;
        let Replay { alive, clocks } = Replay::new(&text, rejoin_after_leave);
        Self {
            flushed: text.len(),
            text,
            alive,
            written: clocks,
            clock: clocks.member.wrapping_add(1),
            clock_tick: NEVER,
            start: now,
            last_flush: None,
            is_leaving: false,
            rejoin_after_leave,
        }
    }

    /// Returns the last clock times recorded in the file.
    pub fn written_clocks(&self) -> WrittenClocks {
        self.written
    }

    /// Records a member event (`processMemberEvent`). `address` is used only for a join and has the
    /// form `IP:PORT`, with IPv6 addresses in brackets.
    pub fn process_member_event(
        &mut self,
        now: Time,
        kind: MemberEvent,
        name: &str,
        address: &str,
    ) {
        self.write_pending_clock(now);
        if self.is_leaving {
            return;
        }
        match kind {
            MemberEvent::Join => {
                let offset = self.text.len() + ALIVE.len();
                let entry = Entry::new(offset, name.len(), address.len());
                self.alive.insert(&self.text, name.as_bytes(), entry);
                self.append_line(now, format_args!("alive: {name} {address}\n"));
            }
            MemberEvent::Leave | MemberEvent::Failed => {
                self.alive.remove(&self.text, name.as_bytes());
                self.append_line(now, format_args!("not-alive: {name}\n"));
            }
            MemberEvent::Update | MemberEvent::Reap => {}
        }
        self.update_clock(now);
    }

    /// Records the Lamport time of a user event (`processUserEvent`).
    pub fn process_user_event(&mut self, now: Time, ltime: LTime) {
        self.write_pending_clock(now);
        if !self.is_leaving && ltime > self.written.event {
            self.written.event = ltime;
            self.append_line(now, format_args!("event-clock: {ltime}\n"));
        }
    }

    /// Records the Lamport time of a query, which may be an internal one (`processQuery`).
    pub fn process_query(&mut self, now: Time, ltime: LTime) {
        self.write_pending_clock(now);
        if !self.is_leaving && ltime > self.written.query {
            self.written.query = ltime;
            self.append_line(now, format_args!("query-clock: {ltime}\n"));
        }
    }

    /// Updates the member clock. Must be called whenever the clock changes. A new node's clock is
    /// 1.
    pub fn clock_changed(&mut self, now: Time, clock: LTime) {
        self.write_pending_clock(now);
        self.clock = clock;
        if self.clock_tick == NEVER && self.has_clock_advanced() {
            self.clock_tick = next_tick(self.start, SNAPSHOT_INTERVAL, now);
        }
    }

    /// Records that the node is leaving. From then on, only the member clock is recorded.
    pub fn leave(&mut self, now: Time) {
        self.write_pending_clock(now);
        self.is_leaving = true;
        if !self.rejoin_after_leave {
            self.alive = AliveNodes::default();
        }
        self.append_line(now, format_args!("leave\n"));
        self.flushed = self.text.len();
    }

    /// Flushes the buffer and returns the file, as on a clean shutdown.
    #[must_use]
    pub fn shutdown(mut self, now: Time) -> SnapshotFile {
        self.write_pending_clock(now);
        self.update_clock(now);
        SnapshotFile(self.text)
    }

    /// Discards the buffer and returns the file, as on a crash.
    #[must_use]
    pub fn crash(mut self, now: Time) -> SnapshotFile {
        self.write_pending_clock(now);
        self.text.truncate(self.flushed);
        SnapshotFile(self.text)
    }

    /// Writes the clock if its tick has passed. A tick at `now` comes before other events.
    fn write_pending_clock(&mut self, now: Time) {
        if self.clock_tick <= now {
            self.update_clock(self.clock_tick);
        }
    }

    /// Writes the member clock if it has advanced (`updateClock`).
    fn update_clock(&mut self, now: Time) {
        if self.has_clock_advanced() {
            self.written.member = self.clock.wrapping_sub(1);
            let ltime = self.written.member;
            self.append_line(now, format_args!("clock: {ltime}\n"));
        }
        self.clock_tick = NEVER;
    }

    /// Returns whether the clock is ahead of the time in the file. A clock that has wrapped to 0
    /// represents the maximum time.
    fn has_clock_advanced(&self) -> bool {
        self.clock.wrapping_sub(1) > self.written.member
    }

    /// Appends a line, which includes its newline (`appendLine`).
    fn append_line(&mut self, now: Time, line: std::fmt::Arguments<'_>) {
        use std::io::Write as _;
        self.text.write_fmt(line).expect("a vector takes all that is written");
        // A full buffer is flushed when the next byte is written.
        while self.text.len() - self.flushed > BUFFER {
            self.flushed += BUFFER;
        }
        if self.last_flush.is_none_or(|last| now - last > SNAPSHOT_INTERVAL) {
            self.last_flush = Some(now);
            self.flushed = self.text.len();
        }
        if self.text.len() > MIN_COMPACT_SIZE.max(BYTES_PER_NODE * self.alive.0.len()) {
            self.compact(now);
        }
    }

    /// Rewrites the file with only the live members and the clocks (`compact`). This discards any
    /// earlier `leave` line.
    fn compact(&mut self, now: Time) {
        let old = std::mem::take(&mut self.text);
        for entry in &mut self.alive.0 {
            let line = [ALIVE, entry.name(&old), b" ", entry.address(&old), b"\n"].concat();
            entry.offset = (self.text.len() + ALIVE.len()) as u32;
            self.text.extend(line);
        }
        let WrittenClocks { member, event, query } = self.written;
        let clocks = format!("clock: {member}\nevent-clock: {event}\nquery-clock: {query}\n");
        self.text.extend_from_slice(clocks.as_bytes());
        self.flushed = self.text.len();
        self.last_flush = Some(now);
    }
}

const ALIVE: &[u8] = b"alive: ";
const NOT_ALIVE: &[u8] = b"not-alive: ";

/// The live members, sorted by name. Entries point into the text instead of copying names.
#[derive(Clone, Debug, Default)]
struct AliveNodes(Vec<Entry>);

/// The location of a name and its address in the text, where a space separates them.
#[derive(Clone, Copy, Debug)]
struct Entry {
    /// Where the name begins.
    offset: u32,
    name_len: u32,
    address_len: u32,
}

impl Entry {
    fn new(offset: usize, name_len: usize, address_len: usize) -> Self {
        Self { offset: offset as u32, name_len: name_len as u32, address_len: address_len as u32 }
    }

    fn name(self, text: &[u8]) -> &[u8] {
        &text[self.offset as usize..][..self.name_len as usize]
    }

    fn address(self, text: &[u8]) -> &[u8] {
        &text[(self.offset + self.name_len) as usize + 1..][..self.address_len as usize]
    }
}

impl AliveNodes {
    fn insert(&mut self, text: &[u8], name: &[u8], entry: Entry) {
        match self.find(text, name) {
            Ok(i) => self.0[i] = entry,
            Err(i) => self.0.insert(i, entry),
        }
    }

    fn remove(&mut self, text: &[u8], name: &[u8]) {
        if let Ok(i) = self.find(text, name) {
            self.0.remove(i);
        }
    }

    /// Returns the index of a name, or the index at which it would be inserted.
    fn find(&self, text: &[u8], name: &[u8]) -> Result<usize, usize> {
        self.0.binary_search_by(|entry| entry.name(text).cmp(name))
    }
}

/// The state after replaying all lines of a file (`replay`).
#[derive(Default)]
struct Replay {
    alive: AliveNodes,
    clocks: WrittenClocks,
}

impl Replay {
    /// Parses a file's text. A final line without a newline was truncated by a crash and is
    /// ignored.
    fn new(text: &[u8], rejoin_after_leave: bool) -> Self {
        let mut replay = Self::default();
        let mut offset = 0;
        while let Some(len) = text[offset..].iter().position(|&byte| byte == b'\n') {
            replay.read_line(text, offset, len, rejoin_after_leave);
            offset += len + 1;
        }
        replay
    }

    /// Reads the line of `len` bytes at an offset. Unknown lines are ignored.
    fn read_line(&mut self, text: &[u8], offset: usize, len: usize, rejoin_after_leave: bool) {
        let line = &text[offset..offset + len];
        if let Some(info) = line.strip_prefix(ALIVE) {
            // Names may contain spaces.
            if let Some(name_len) = info.iter().rposition(|&byte| byte == b' ') {
                let address_len = info.len() - name_len - 1;
                let entry = Entry::new(offset + ALIVE.len(), name_len, address_len);
                self.alive.insert(text, entry.name(text), entry);
            }
        } else if let Some(name) = line.strip_prefix(NOT_ALIVE) {
            self.alive.remove(text, name);
        } else if line == b"leave" && !rejoin_after_leave {
            *self = Self::default();
        }
        let WrittenClocks { member, event, query } = &mut self.clocks;
        let clocks: [(&[u8], _); 3] =
            [(b"clock: ", member), (b"event-clock: ", event), (b"query-clock: ", query)];
        for (prefix, clock) in clocks {
            // The last line for a clock wins, even if an earlier line has a higher time.
            if let Some(ltime) = line.strip_prefix(prefix).and_then(parse_uint) {
                *clock = ltime;
            }
        }
    }
}

/// Parses a number like Go's `ParseUint`, which accepts only digits.
fn parse_uint(digits: &[u8]) -> Option<LTime> {
    if !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    std::str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests;
