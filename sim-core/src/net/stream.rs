//! Legs of streams: one-way trips over TCP, where a lost segment is sent again.
//!
//! A connection attempt is a leg to the other side ([`Leg::Dial`], the SYN) and a leg back
//! ([`Leg::Answer`], the SYN-ACK or the refusal). Each later write is a leg of its own
//! ([`Leg::Data`]). A leg takes
//!
//! ```text
//! queue and serialization  +  latency and extra delay  +  time-outs  +  further round trips
//! ```
//!
//! *Time-outs.* Each of the leg's segments (1460 bytes) is lost with probability p, at every
//! transmission. Lost segments wait for the retransmission time-out, which doubles; all that are
//! missing are sent again together. So all n segments have arrived after k + 1 transmissions with
//! probability (1 - p^(k+1))^n. One random draw gives k from that, and the leg waits rto * (2^k -
//! 1), each time-out at most 120 s as in Linux. There is no fast retransmit: a loss within a long
//! transfer costs a whole time-out here.
//!
//! *Further round trips.* The congestion window starts at 10 segments and doubles with every round
//! trip, so n segments take the least number r of rounds with 10 * (2^r - 1) >= n. Every round
//! beyond the first costs the leg's own latency and the median latency of the way back. Each leg
//! starts with the first window again, and loss does not shrink it.
//!
//! A leg never arrives if its direction is cut when it begins; the caller sends an attempt again
//! ([`Net::syn_retry_delay`]) and models the dialler's time-out. The same holds for a leg that
//! Linux would give up, after 6 retransmissions of a SYN or 15 of data.

use wavetank_protocol::{Nanos, Time, rng::Probability, time::SECOND};

use super::{
    LOOPBACK, Net,
    condition::{CUT_TCP, FAULTY},
    packet_rng::{PacketRng, RngPurpose},
};
use crate::Slot;

/// Payload of a segment, in bytes.
const MSS: u64 = 1460;
/// Headers of a segment, in bytes.
const SEGMENT_HEADERS: u64 = 40;
/// Size of the first congestion window, in segments.
const INITIAL_WINDOW: u64 = 10;
/// How often Linux sends a SYN again (`tcp_syn_retries`).
const SYN_RETRIES: u32 = 6;
/// Longest retransmission time-out.
const MAX_RTO: Nanos = 120 * SECOND;

/// A leg of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leg {
    /// A connection attempt (SYN). It fails if either direction is cut, or dials are blocked.
    Dial,
    /// The answer to it: accepted or refused.
    Answer,
    /// This many bytes over an established stream. Legs of one stream and direction must not
    /// overtake each other: send the next one when the last has arrived, or take the later of both
    /// arrivals.
    Data(u64),
}

impl Net {
    /// Sends a leg. Returns when its last byte arrives; none: never, because the path is cut or
    /// loses everything.
    ///
    /// `seq` counts the legs of a source; legs of different kinds may share a number.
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
            if rules & CUT_TCP != 0 {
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

    /// After how long a machine sends a connection attempt again that never arrives because the
    /// path is cut, if it lost `lost` others of the same connection before. None: the path is open,
    /// or the machine gives up.
    pub fn syn_retry_delay(&self, from: Slot, to: Slot, lost: u32) -> Option<Nanos> {
        let is_cut = !self.can_stream(from, to) || !self.can_exchange(from, to);
        let waited = |count| backoff_time(self.streams.syn_rto, count);
        (is_cut && lost < SYN_RETRIES).then(|| waited(lost + 1) - waited(lost))
    }
}

/// How often some of `segments` segments are sent again; `retries` + 1 if that is not often enough.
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

/// The sum of `count` doubling time-outs.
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

/// The round trips of slow start; at least 1.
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
    fn time_outs_double_up_to_two_minutes() {
        assert_eq!([0, 1, 2, 3].map(|n| backoff_time(SECOND, n)), [0, 1, 3, 7].map(|n| n * SECOND));
        assert_eq!(backoff_time(SECOND, 9), (127 + 2 * 120) * SECOND);
        assert_eq!(backoff_time(u64::MAX, 2), 240 * SECOND);
    }

    #[test]
    fn retransmissions_are_the_maximum_of_geometric_numbers() {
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
                    "{share} {segments}: {got}, not {expected}"
                );
            }
        }
        assert_eq!(retransmissions(Probability::ONE, 1, 0, 6), 7);
    }
}
