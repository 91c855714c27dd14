//! dskit's transport: each packet of gossip goes over a new connection, and a node writes few at a
//! time (`kv/memberlist/tcp_transport.go`).
//!
//! A writer that dials an address where nobody answers is busy until the dial times out. So a few
//! unreachable members delay gossip to all others, or let it be dropped. Probes take the same
//! writers there; here they go by datagram.

use smallvec::SmallVec;

use super::Config;
use crate::time::{MILLISECOND, Nanos, SECOND, Time};

/// How long a packet waits for a writer; then it is dropped without a word
/// (`acquire_writer_timeout`).
const ACQUIRE_TIMEOUT: Nanos = 250 * MILLISECOND;
/// Bytes around a packet: its type, the sender's address, an MD5 sum.
pub(super) const FRAMING: u32 = 32;
/// When the kernel gives up a connection that nobody answers (`tcp_syn_retries`).
const KERNEL_TIMEOUT: Nanos = 127 * SECOND;

/// How long a connection is waited for; 0 leaves that to the kernel.
pub const fn dial_timeout(config: &Config) -> Nanos {
    if config.packet_dial_timeout == 0 { KERNEL_TIMEOUT } else { config.packet_dial_timeout }
}

/// The writers of a node, and its gossip loop, which stands still while a packet waits for one.
#[derive(Clone, Debug, Default)]
pub struct Writers {
    /// Until when each busy writer is busy.
    busy: SmallVec<[Time; 3]>,
    /// When the last round of gossip begins.
    round_at: Time,
    /// When the gossip loop goes on.
    loop_free_at: Time,
}

impl Writers {
    /// Begins a round of gossip when the loop is free. Returns false if the round before has not
    /// begun yet: the loop's ticker remembers a single tick.
    pub fn begin_round(&mut self, now: Time) -> bool {
        let is_free = self.round_at <= now;
        if is_free {
            self.round_at = now.max(self.loop_free_at);
        }
        is_free
    }

    /// Takes a writer for a packet of the round. Returns in how long it has one, or none if it is
    /// dropped because it would wait too long. The caller then calls [`Self::occupy`].
    pub fn acquire(&mut self, now: Time, config: &Config) -> Option<Nanos> {
        let sent = now.max(self.loop_free_at);
        self.busy.retain(|until| *until > sent);
        let mut free = sent;
        if self.busy.len() >= config.max_concurrent_writes.max(1) as usize {
            let (first, &until) = self.busy.iter().enumerate().min_by_key(|writer| writer.1)?;
            if until - sent > ACQUIRE_TIMEOUT {
                self.loop_free_at = sent + ACQUIRE_TIMEOUT;
                return None;
            }
            self.busy.swap_remove(first);
            free = until;
        }
        self.loop_free_at = free;
        Some(free - now)
    }

    /// Sets until when the writer that was taken last is busy.
    pub fn occupy(&mut self, until: Time) {
        self.busy.push(until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nobody answers, so the first packets occupy all writers for 2 s. Each further one keeps the
    /// loop for 250 ms, and so 7 are dropped meanwhile; without that it were 3 every 200 ms.
    #[test]
    fn the_gossip_loop_waits_with_its_packet_for_a_writer() {
        let config = Config::ring();
        let (mut writers, mut dropped) = (Writers::default(), 0);
        for tick in 0..9 {
            let now = Time(tick * 200 * MILLISECOND);
            if !writers.begin_round(now) {
                continue;
            }
            for _ in 0..3 {
                match writers.acquire(now, &config) {
                    Some(wait) => writers.occupy(now + wait + 2 * SECOND),
                    None => dropped += 1,
                }
            }
        }
        assert_eq!(dropped, 7);
    }

    #[test]
    fn a_packet_waits_for_a_writer_or_is_dropped() {
        let config = Config::ring();
        let mut writers = Writers::default();
        for until in [2, 3, 4] {
            assert_eq!(writers.acquire(Time::ZERO, &config), Some(0));
            writers.occupy(Time(until * SECOND));
        }
        assert_eq!(writers.acquire(Time(SECOND), &config), None);
        let wait = 200 * MILLISECOND;
        assert_eq!(writers.acquire(Time(2 * SECOND - wait), &config), Some(wait));
        writers.occupy(Time(5 * SECOND));
        assert_eq!(writers.acquire(Time(2 * SECOND), &config), None);
        // There is always one.
        let (none, mut writers) =
            (Config { max_concurrent_writes: 0, ..config }, Writers::default());
        assert_eq!(writers.acquire(Time::ZERO, &none), Some(0));
        writers.occupy(Time(SECOND));
        assert_eq!(writers.acquire(Time::ZERO, &none), None);
    }
}
