//! The snapshot file, from which a restarted node knows the members and clocks of its cluster
//! (`serf/snapshot.go`; serf 9).
//!
//! Each change appends a line of text through a buffer of 4096 bytes. The buffer is flushed with a
//! line that comes more than 500 ms after the last timed flush. When it overflows, whole buffers
//! are written, which may cut a line. So a crash loses the last lines, and if one was cut, the
//! first line of the next process is appended to it and lost too (serf S24). A file that is too
//! long is compacted to the living members and the clocks.
//!
//! A [`Snapshotter`] keeps the text of the file and how much of it is on the disk. The original
//! writes a changed clock at the next tick of a timer. Here no timer runs: each call first writes
//! what the tick before it would have written.

use super::{config::SNAPSHOT_INTERVAL, event::MemberEvent, lamport::LTime};
use crate::time::{NEVER, Time, next_tick};

/// Size of the write buffer, in bytes.
const BUFFER: usize = 4096;
/// The file is compacted when it is longer than this and than [`BYTES_PER_NODE`] for each living
/// member.
const MIN_COMPACT_SIZE: usize = 128 * 1024;
/// Twice the original's estimate of the bytes that a living member takes.
const BYTES_PER_NODE: usize = 2 * 128;

/// A snapshot file as it is on the disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotFile(Vec<u8>);

impl SnapshotFile {
    /// A file with this content.
    pub fn new(content: impl Into<Vec<u8>>) -> Self {
        Self(content.into())
    }

    /// Its content.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Names and addresses (`IP:PORT`) of the members that were alive, by name. Unless
    /// `rejoin_after_leave` is set, those written before a leave do not count.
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
    /// Number of bytes of the text that are on the disk.
    flushed: usize,
    alive: AliveNodes,
    written: WrittenClocks,
    /// The member clock at the latest call.
    clock: LTime,
    /// The next tick that will write the clock; never if the file has its time already.
    clock_tick: Time,
    /// When the process started; ticks are whole intervals after it.
    start: Time,
    /// The latest timed flush, or compaction.
    last_flush: Option<Time>,
    is_leaving: bool,
    rejoin_after_leave: bool,
}

/// The latest time of each Lamport clock in a file; 0: none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WrittenClocks {
    /// Of intents.
    pub member: LTime,
    /// Of user events; those up to this time are not delivered again.
    pub event: LTime,
    /// Of queries; those up to this time are not delivered again.
    pub query: LTime,
}

impl Snapshotter {
    /// Opens the file of the former process, or an empty one. Unless `rejoin_after_leave` is set,
    /// what it has before a leave does not count.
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

    /// The latest times of the clocks in the file.
    pub fn written_clocks(&self) -> WrittenClocks {
        self.written
    }

    /// Records a member event (`processMemberEvent`). `address` is `IP:PORT`, with an IPv6 address
    /// in brackets, and used for a join only.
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

    /// Must be called when the member clock has changed; that of a new node shows 1.
    pub fn clock_changed(&mut self, now: Time, clock: LTime) {
        self.write_pending_clock(now);
        self.clock = clock;
        if self.clock_tick == NEVER && self.has_clock_advanced() {
            self.clock_tick = next_tick(self.start, SNAPSHOT_INTERVAL, now);
        }
    }

    /// Records that the node leaves. Afterwards only the member clock is recorded.
    pub fn leave(&mut self, now: Time) {
        self.write_pending_clock(now);
        self.is_leaving = true;
        if !self.rejoin_after_leave {
            self.alive = AliveNodes::default();
        }
        self.append_line(now, format_args!("leave\n"));
        self.flushed = self.text.len();
    }

    /// The file after the process has shut down, which flushes the buffer.
    #[must_use]
    pub fn shutdown(mut self, now: Time) -> SnapshotFile {
        self.write_pending_clock(now);
        self.update_clock(now);
        SnapshotFile(self.text)
    }

    /// The file after the process has crashed, which loses the content of the buffer.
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

    /// Whether the clock is above the time in the file. A clock that has wrapped to 0 stands for
    /// the greatest time.
    fn has_clock_advanced(&self) -> bool {
        self.clock.wrapping_sub(1) > self.written.member
    }

    /// Appends a line, which includes its newline (`appendLine`).
    fn append_line(&mut self, now: Time, line: std::fmt::Arguments<'_>) {
        use std::io::Write as _;
        self.text.write_fmt(line).expect("a vector takes all that is written");
        // The buffer is flushed when the first byte after a full one comes.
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

    /// Rewrites the file with the living members and the clocks only (`compact`). An earlier
    /// `leave` line is lost by this.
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

/// The living members, sorted by name. An entry refers to the text instead of copying the name.
#[derive(Clone, Debug, Default)]
struct AliveNodes(Vec<Entry>);

/// The position in the text of a name and, after a space, its address.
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

    /// The index of a name, or the index at which it would be inserted.
    fn find(&self, text: &[u8], name: &[u8]) -> Result<usize, usize> {
        self.0.binary_search_by(|entry| entry.name(text).cmp(name))
    }
}

/// The state after all lines of a file were read (`replay`).
#[derive(Default)]
struct Replay {
    alive: AliveNodes,
    clocks: WrittenClocks,
}

impl Replay {
    /// Reads the text of a file. A last line without a newline was cut by a crash and is ignored.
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
            // The last line of a clock counts, even if an earlier one has a greater time.
            if let Some(ltime) = line.strip_prefix(prefix).and_then(parse_uint) {
                *clock = ltime;
            }
        }
    }
}

/// A number as Go's `ParseUint` reads it: digits alone.
fn parse_uint(digits: &[u8]) -> Option<LTime> {
    if !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    std::str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests;
