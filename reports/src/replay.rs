//! The data from which a page replays a run: what members believed about each other and which
//! messages they had, at every time.

use serde::Serialize;

/// The data of a run that a page needs to replay it.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Replay {
    /// The run.
    pub seed: u64,
    /// Digest of its history.
    pub digest: String,
    /// Simulated time, in nanoseconds.
    pub duration_ns: u64,
    /// The time at which the data end, if there were more changes than a page can hold.
    #[serde(rename = "ends_ns")]
    pub truncated_at_ns: Option<u64>,
    /// The groups, each with its number of members. Slots are numbered through all groups.
    pub groups: Vec<(String, u32)>,
    /// Names of the members, by slot.
    pub names: Vec<String>,
    /// The performed entries of the timeline.
    #[serde(rename = "acts")]
    pub entries: Vec<ReplayedEntry>,
    /// Messages that spread, and groups of alerts.
    pub messages: Vec<Message>,
    /// The changes, in base64. Each is three numbers, encoded by [`Varints::push`]: microseconds
    /// since the previous change; the observer's slot; and [`Change`] plus 16 times the subject's
    /// slot or the message's index.
    pub changes: String,
}

/// A message that spreads through the cluster, or a group of alerts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Message {
    /// The name of its occurrence in the timeline (`ID`, `ID#1`), with ` resolved` behind it if the
    /// alerts were resolved; or the name of the user event.
    pub name: String,
    /// When it was sent; for alerts, when they fired or were resolved, or when a notification was
    /// due again and sent.
    pub at_ns: u64,
    /// For alerts: the right number of notifications, which is 1, or 0 if a silence mutes them.
    pub notifications: Option<u32>,
}

/// A performed entry of the timeline.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ReplayedEntry {
    /// Id of the entry.
    pub entry: String,
    /// Its verb.
    pub verb: &'static str,
    /// When.
    pub at_ns: u64,
    /// When a condition ended, at the latest with the run. Absent for all else.
    pub until_ns: Option<u64>,
    /// The slots that it affected.
    #[serde(rename = "places")]
    pub slots: Vec<u32>,
}

/// A change of an observer's belief about a subject, of the observer itself, or of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Alive.
    Alive = 0,
    /// Suspect.
    Suspect = 1,
    /// Dead.
    Dead = 2,
    /// Left.
    Left = 3,
    /// Not known any more.
    Forgotten = 4,
    /// The observer's process stops and believes nothing.
    Stops = 5,
    /// The observer's process starts and knows itself.
    Starts = 6,
    /// The observer knows all who have started, as the run begins.
    KnowsAll = 7,
    /// The observer's process freezes.
    Freezes = 8,
    /// The observer's process continues.
    Thaws = 9,
    /// The process on the subject's slot has another name: that of the observer's slot, or, if they
    /// are the same, a new one, which nobody knows yet.
    Renamed = 10,
    /// A message is sent that is for all running members.
    Spreads = 11,
    /// The observer needs a message that it does not have: one that is for some members, or an
    /// older one that it has lost or never had.
    Awaits = 12,
    /// The observer has the message.
    Has = 13,
    /// The observer notifies somebody of the alerts.
    Notifies = 14,
    /// The message no longer matters, since the container that it announced is gone.
    Withdraws = 15,
}

/// Numbers encoded for a page.
#[derive(Clone, Debug, Default)]
pub struct Varints(Vec<u8>);

impl Varints {
    /// Adds a number as a variable-length integer (LEB128): seven bits a byte, the least
    /// significant first; the eighth bit is set if more bytes follow.
    pub fn push(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.0.push(number as u8);
    }

    /// The numbers as text.
    pub fn text(&self) -> String {
        base64(&self.0)
    }
}

/// Bytes in base64, which JavaScript's `atob` decodes.
pub fn base64(bytes: &[u8]) -> String {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for three in bytes.chunks(3) {
        let bits = three.iter().fold(0, |bits, &byte| bits << 8 | usize::from(byte));
        let bits = bits << (8 * (3 - three.len()));
        for digit in 0..4 {
            let symbol = ALPHABET[bits >> (18 - 6 * digit) & 63];
            text.push(if digit > three.len() { '=' } else { char::from(symbol) });
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_become_text_that_a_page_reads() {
        for (bytes, text) in
            [("", ""), ("a", "YQ=="), ("ab", "YWI="), ("abc", "YWJj"), ("\0ÿ?~", "AMO/P34=")]
        {
            assert_eq!(base64(bytes.as_bytes()), text);
        }
        let mut varints = Varints::default();
        for number in [0, 127, 128, 300] {
            varints.push(number);
        }
        assert_eq!(varints.0, [0, 127, 0x80, 1, 0xac, 2]);
    }
}
