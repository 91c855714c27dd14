//! A rate limiter with a bounded queue. It stores the intervals during which the link is busy, and
//! derives the queue length from a datagram's wait time.
//!
//! Bytes that pass through an upstream rate limiter arrive later than they were sent. Traffic that
//! is sent afterward but bypasses that limiter can use the idle link before they arrive.
//!
//! Datagrams and streams have separate queues, each with the full rate, as with a fair scheduler. A
//! long push/pull sync therefore neither drops nor delays datagrams. The stream queue is unbounded.

use std::collections::VecDeque;

use wavetank_protocol::{Nanos, Time, time::SECOND};

use crate::plan::Bandwidth;

/// Maximum number of busy intervals to keep. The oldest ones ended long ago.
const MAX_SPANS: usize = 1024;

/// The rate limiter for one direction.
#[derive(Clone, Debug)]
pub(super) struct RateLimiter {
    /// The rate in bytes per second (`rate`) and the queue capacity in bytes (`limit`).
    limits: Bandwidth,
    datagrams: BusyIntervals,
    streams: BusyIntervals,
}

/// The (start, end) intervals during which a link is busy with datagrams or streams, in ascending
/// order.
#[derive(Clone, Debug, Default)]
struct BusyIntervals(VecDeque<(Time, Time)>);

impl BusyIntervals {
    /// Returns the earliest time at or after `at` when the link is idle for `span`, and the number
    /// of busy intervals before it.
    fn find_idle(&self, at: Time, span: Nanos) -> (Time, usize) {
        // This is nearly always the last interval.
        let over = self.0.iter().rposition(|&(_, end)| end <= at);
        let (mut start, mut before) = (at, over.map_or(0, |last| last + 1));
        while let Some(&(begin, end)) = self.0.get(before)
            && begin < start.saturating_add(span)
        {
            (start, before) = (end, before + 1);
        }
        (start, before)
    }

    /// Marks the link busy for `span`, starting at a position from `find_idle`. Returns the end
    /// time.
    fn occupy(&mut self, (start, before): (Time, usize), span: Nanos) -> Time {
        let end = start.saturating_add(span);
        match before.checked_sub(1).and_then(|last| self.0.get_mut(last)) {
            Some(last) if last.1 == start => last.1 = end,
            _ => self.0.insert(before, (start, end)),
        }
        if self.0.len() > MAX_SPANS {
            self.0.pop_front();
        }
        end
    }
}

impl RateLimiter {
    pub(super) fn new(limits: Bandwidth) -> Self {
        Self { limits, datagrams: BusyIntervals::default(), streams: BusyIntervals::default() }
    }

    /// Enqueues a datagram that arrives at `at`. Returns when its last byte is sent, or `None` if
    /// it is dropped. An idle link accepts a datagram of any size. Otherwise, the datagram plus the
    /// backlog must fit within the limit.
    pub(super) fn send_datagram(&mut self, at: Time, bytes: u64) -> Option<Time> {
        let span = self.transmission_time(bytes);
        let place = self.datagrams.find_idle(at, span);
        let wait = place.0 - at;
        let backlog = u128::from(wait) * u128::from(self.rate()) / u128::from(SECOND);
        if wait > 0 && backlog + u128::from(bytes) > u128::from(self.limits.limit) {
            return None;
        }
        Some(self.datagrams.occupy(place, span))
    }

    /// Enqueues a stream leg ([`super::Leg`]) that arrives at `at`. Returns when its last byte is
    /// sent.
    pub(super) fn send_leg(&mut self, at: Time, bytes: u64) -> Time {
        let span = self.transmission_time(bytes);
        let place = self.streams.find_idle(at, span);
        self.streams.occupy(place, span)
    }

    fn rate(&self) -> u64 {
        self.limits.rate.max(1)
    }

    fn transmission_time(&self, bytes: u64) -> Nanos {
        let span = (u128::from(bytes) * u128::from(SECOND)).div_ceil(u128::from(self.rate()));
        Nanos::try_from(span).unwrap_or(Nanos::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn datagrams_are_sent_in_sequence_until_the_queue_is_full() {
        // Sending 1,000 bytes takes 1ms, and the queue holds two such datagrams.
        let mut limiter = RateLimiter::new(Bandwidth { rate: 1_000_000, limit: 2000 });
        let ms = 1_000_000;
        let fates: Vec<_> = (0..4).map(|_| limiter.send_datagram(Time::ZERO, 1000)).collect();
        assert_eq!(fates, [Some(Time(ms)), Some(Time(2 * ms)), None, None]);
        assert_eq!(
            limiter.send_datagram(Time(ms / 2), 500),
            Some(Time(5 * ms / 2)),
            "half a datagram has been sent, which frees space"
        );
        assert_eq!(
            limiter.send_leg(Time::ZERO, 3000),
            Time(3 * ms),
            "streams must have a separate queue"
        );
        assert_eq!(
            limiter.send_leg(Time(ms), 1000),
            Time(4 * ms),
            "the stream queue must be unbounded"
        );
        assert_eq!(
            limiter.send_datagram(Time(9 * ms), 5000),
            Some(Time(14 * ms)),
            "an idle link must accept a datagram of any size"
        );
    }
}
