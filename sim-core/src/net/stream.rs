//! Stream legs: one-way TCP transfers in which lost segments are retransmitted.
//!
//! Opening a connection takes one leg out ([`Leg::Dial`], the SYN) and one leg back
//! ([`Leg::Answer`], the SYN-ACK or refusal). Each later write is its own leg ([`Leg::Data`]). A
//! leg's duration is:
//!
//! ```text
//! queuing and serialization  +  latency and extra delay  +  timeouts  +  extra round trips
//! ```
//!
//! *Timeouts.* Each 1,460-byte segment is lost with probability `p` on every transmission. Lost
//! segments wait for the retransmission timeout, which doubles each time, and are then resent
//! together. All `n` segments therefore arrive within `k + 1` transmissions with probability
//! `(1 - p^(k+1))^n`. A single random draw determines `k`, and the leg waits `rto * (2^k - 1)`,
//! with each timeout capped at 120s as in Linux. Fast retransmit is not modeled, so a loss during a
//! long transfer costs a full timeout.
//!
//! *Extra round trips.* The congestion window starts at 10 segments and doubles every round trip,
//! so `n` segments take the smallest number of rounds `r` with `10 * (2^r - 1) >= n`. Each round
//! after the first costs the leg's own latency plus the median return latency. Every leg starts
//! with the initial window, and loss does not shrink it.
//!
//! A leg never arrives if its direction is blocked when it starts, or if Linux would give up on it
//! (after 6 SYN retransmissions or 15 data retransmissions). The caller retries connection attempts
//! ([`Net::syn_retry_delay`]) and models the dialer's timeout.

use wavetank_protocol::{Nanos, Time, rng::Probability, time::SECOND};

use super::{
    LOOPBACK, Net,
    condition::{BLOCK_TCP, FAULTY},
    packet_rng::{PacketRng, RngPurpose},
};
use crate::Slot;

/// Maximum segment payload, in bytes.
const MSS: u64 = 1460;
/// Header size per segment, in bytes.
const SEGMENT_HEADERS: u64 = 40;
/// Initial congestion window, in segments.
const INITIAL_WINDOW: u64 = 10;
/// Number of times Linux retransmits a SYN (`tcp_syn_retries`).
const SYN_RETRIES: u32 = 6;
/// Maximum retransmission timeout.
const MAX_RTO: Nanos = 120 * SECOND;

/// A one-way transfer on a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leg {
    /// A connection attempt (SYN). It fails if either direction is blocked or new connections are
    /// blocked.
    Dial,
    /// The answer to a connection attempt, which accepts or refuses it.
    Answer,
    /// A write of this many bytes on an established connection. The caller must keep legs in the
    /// same direction in order, either by sending each one after the previous one arrives or by
    /// using the later of the two arrival times.
    Data(u64),
}

impl Net {
    /// Sends a leg. Returns when its last byte arrives, or `None` if the path is blocked or too
    /// lossy.
    ///
    /// `seq` is the source's leg counter. Legs of different kinds may share a number.
    pub fn send_leg(
        &mut self,
        now: Time,
        from: Slot,
        to: Slot,
        seq: u64,
        leg: Leg,
    ) -> Option<Time> {
        if from == to {
            return Some(now + LOOPBACK);
        }
        // The kind is part of the counter, so that legs with the same number have different draws.
        let (kind, bytes, rto, retries) = match leg {
            Leg::Dial if !self.can_stream(from, to) => return None,
            Leg::Dial => (0, 0, self.streams.syn_rto, SYN_RETRIES),
            Leg::Answer => (1, 0, self.streams.syn_rto, SYN_RETRIES),
            Leg::Data(bytes) => (2, bytes, self.streams.rto_min, 15),
        };
        let seq = seq << 2 | kind;
        let segments = bytes.div_ceil(MSS).max(1);
        let wire_bytes = bytes + segments * SEGMENT_HEADERS;
        let rng = PacketRng::of_links(self.keys);
        let return_latency = self.median_latency(to, from);

        let route = self.topology.route(from, to);
        let limiter = self.topology.rate_limiter(route, from, to);
        let mut sent = limiter.map_or(now, |limiter| limiter.send_leg(now, wire_bytes));
        let link = &self.topology.links[route.link()];
        let mut loss = link.impairment.segment_loss;
        let mut latency = link.latency.sample(|| rng.draw(from, RngPurpose::StreamLatency, seq));
        latency = latency.saturating_add(link.impairment.stream_delay(from, seq));
        for condition in &mut self.conditions {
            let rules = condition.rules(from, to);
            if rules & BLOCK_TCP != 0 {
                return None;
            }
            if let Some(fault) = condition.fault.as_mut().filter(|_| rules & FAULTY != 0) {
                loss = loss.or(fault.impairment.segment_loss);
                latency = latency.saturating_add(fault.impairment.stream_delay(from, seq));
                if let Some(limiter) = fault.rate_limiter(rules) {
                    sent = limiter.send_leg(sent, wire_bytes);
                }
            }
        }
        let loss = self.streams.loss.unwrap_or(loss);
        let word = rng.draw(from, RngPurpose::StreamLoss, seq);
        let resent = retransmissions(loss, segments, word, retries);
        if resent > retries {
            return None;
        }
        let further_rounds = slow_start_rounds(segments) - 1;
        let arrives = sent
            .saturating_add(backoff_time(rto, resent))
            .saturating_add(latency)
            .saturating_add(latency.saturating_add(return_latency).saturating_mul(further_rounds));
        Some(arrives)
    }

    /// Returns how long a host waits before retransmitting a connection attempt on a blocked path,
    /// after `lost` earlier attempts were lost. Returns `None` if the path is open or the host
    /// gives up.
    pub fn syn_retry_delay(&self, from: Slot, to: Slot, lost: u32) -> Option<Nanos> {
        let is_blocked = !self.can_stream(from, to) || !self.can_exchange(from, to);
        let waited = |count| backoff_time(self.streams.syn_rto, count);
        (is_blocked && lost < SYN_RETRIES).then(|| waited(lost + 1) - waited(lost))
    }
}

/// Returns the number of retransmission rounds needed to deliver `segments` segments, or
/// `retries + 1` if `retries` rounds are not enough.
fn retransmissions(loss: Probability, segments: u64, word: u64, retries: u32) -> u32 {
    if loss.is_zero() {
        return 0;
    }
    let segments = u32::try_from(segments).unwrap_or(u32::MAX);
    let mut always_lost = loss;
    for resent in 0..=retries {
        // `always_lost` is the probability that a segment was lost at each transmission so far.
        if !super::impairment::at_least_one(always_lost, segments).hit(word) {
            return resent;
        }
        always_lost = always_lost.and(loss);
    }
    retries + 1
}

/// Returns the sum of `count` exponentially increasing timeouts.
fn backoff_time(rto: Nanos, count: u32) -> Nanos {
    let mut rto = rto;
    let mut sum: Nanos = 0;
    for _ in 0..count {
        rto = rto.min(MAX_RTO);
        sum += rto;
        rto *= 2;
    }
    sum
}

/// Returns the number of slow-start round trips, which is at least 1.
fn slow_start_rounds(segments: u64) -> u64 {
    u64::from(segments.div_ceil(INITIAL_WINDOW).ilog2()) + 1
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::rng::RngKeys;

    use super::*;

    #[test]
    fn slow_start_doubles_the_window_from_ten_segments() {
        let cases = [(1, 1), (10, 1), (11, 2), (30, 2), (31, 3), (70, 3), (71, 4), (1000, 7)];
        for (segments, expected) in cases {
            assert_eq!(slow_start_rounds(segments), expected, "{segments}");
        }
    }

    #[test]
    fn timeouts_double_up_to_two_minutes() {
        assert_eq!([0, 1, 2, 3].map(|n| backoff_time(SECOND, n)), [0, 1, 3, 7].map(|n| n * SECOND));
        assert_eq!(backoff_time(SECOND, 9), (127 + 2 * 120) * SECOND);
        assert_eq!(backoff_time(u64::MAX, 2), 240 * SECOND);
    }

    #[test]
    fn retransmissions_are_the_maximum_of_geometric_variables() {
        let (keys, n) = (RngKeys::new(2), 100_000u32);
        for (share, segments) in [(0.1, 1), (0.5, 1), (0.02, 40), (0.3, 5)] {
            let loss = Probability::from_share(share);
            let mut at_most = [0u32; 4];
            for i in 0..n {
                let got = retransmissions(loss, segments, keys.draw(0, u64::from(i)), 15);
                (got..4).for_each(|k| at_most[k as usize] += 1);
            }
            let mut lost = 1.0;
            for count in at_most {
                lost *= share;
                let expected = libm::pow(1.0 - lost, segments as f64);
                let got = f64::from(count) / f64::from(n);
                assert!(
                    (got - expected).abs() < 0.005,
                    "{share} {segments}: expected {expected}, got {got}"
                );
            }
        }
        assert_eq!(retransmissions(Probability::ONE, 1, 0, 6), 7);
    }
}
