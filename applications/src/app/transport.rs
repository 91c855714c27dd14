//! dskit's TCP transport, which opens a new connection for each gossip packet and limits concurrent
//! writes (`kv/memberlist/tcp_transport.go`).
//!
//! A writer that dials an unresponsive address is busy until the dial times out. A few unreachable
//! members can therefore delay gossip to all other members, or cause it to be dropped. In dskit,
//! probes use the same writers; the model sends them over UDP.

use smallvec::SmallVec;
use wavetank_protocol::time::{MILLISECOND, Nanos, SECOND, Time};

use super::Config;

/// How long a packet waits for a writer before it is silently dropped (`acquire_writer_timeout`).
const ACQUIRE_TIMEOUT: Nanos = 250 * MILLISECOND;
/// Framing overhead per packet in bytes: type, sender address and MD5 checksum.
pub(super) const FRAMING: u32 = 32;
/// The kernel's timeout for an unanswered connection attempt (`tcp_syn_retries`).
const KERNEL_TIMEOUT: Nanos = 127 * SECOND;

/// Returns the dial timeout: `packet_dial_timeout`, or the kernel's timeout if that is 0.
pub const fn dial_timeout(config: &Config) -> Nanos {
    if config.packet_dial_timeout == 0 { KERNEL_TIMEOUT } else { config.packet_dial_timeout }
}

/// A node's writers and its gossip loop, which blocks while a packet waits for a writer.
#[derive(Clone, Debug, Default)]
pub struct Writers {
    /// When each busy writer becomes free.
    busy: SmallVec<[Time; 3]>,
    /// Start time of the most recent gossip round.
    round_at: Time,
    /// When the gossip loop is unblocked.
    loop_free_at: Time,
}

impl Writers {
    /// Schedules a gossip round for when the loop is free. Returns `false` if the previous round
    /// has not started yet, because the loop's ticker buffers only one tick.
    pub fn begin_round(&mut self, now: Time) -> bool {
        let is_free = self.round_at <= now;
        if is_free {
            self.round_at = now.max(self.loop_free_at);
        }
        is_free
    }

    /// Acquires a writer for a packet and returns how long the packet waits for it. The caller must
    /// then call [`Self::occupy`].
    ///
    /// Returns `None` if the wait would be too long and the packet is dropped.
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

    /// Marks the most recently acquired writer as busy until `until`.
    pub fn occupy(&mut self, until: Time) {
        self.busy.push(until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No peer responds, so the first packets occupy all writers for 2s. Each later packet blocks
    /// the loop for 250ms, so 7 are dropped. Without blocking, 3 would be dropped every 200ms.
    #[test]
    fn the_gossip_loop_blocks_while_it_waits_for_a_writer() {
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
        // There is always at least one writer.
        let (none, mut writers) =
            (Config { max_concurrent_writes: 0, ..config }, Writers::default());
        assert_eq!(writers.acquire(Time::ZERO, &none), Some(0));
        writers.occupy(Time(SECOND));
        assert_eq!(writers.acquire(Time::ZERO, &none), None);
    }
}
