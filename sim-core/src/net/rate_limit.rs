//! A rate limit with a bounded queue, kept as the times at which the line is busy with the bytes
//! that it has accepted: how long a datagram waits for them gives the length of the queue.
//!
//! Behind another rate limit bytes come later than they were sent. What is sent after them, but
//! does not pass that limit, finds the line idle before they come.
//!
//! Datagrams and streams have a queue each, both with the full rate, as behind a fair scheduler: a
//! long state exchange neither drops nor delays datagrams. The queue of streams is not bounded.

use std::collections::VecDeque;

use wavetank_protocol::{Nanos, Time, time::SECOND};

use crate::plan::Bandwidth;

/// Greatest number of busy spans that are kept; the oldest are over long since.
const MAX_SPANS: usize = 1024;

/// One rate-limited direction.
#[derive(Clone, Debug)]
pub(super) struct RateLimiter {
    /// Bytes per second (`rate`), and how many bytes may wait (`limit`).
    limits: Bandwidth,
    datagrams: BusyIntervals,
    streams: BusyIntervals,
}

/// When a line is busy with datagrams or with streams: begin and end of each span, ascending.
#[derive(Clone, Debug, Default)]
struct BusyIntervals(VecDeque<(Time, Time)>);

impl BusyIntervals {
    /// The first time from `at` on at which the line is idle for `span`, and the number of busy
    /// spans before it.
    fn find_idle(&self, at: Time, span: Nanos) -> (Time, usize) {
        // Nearly always this is the last one.
        let over = self.0.iter().rposition(|&(_, end)| end <= at);
        let (mut start, mut before) = (at, over.map_or(0, |last| last + 1));
        while let Some(&(begin, end)) = self.0.get(before)
            && begin < start.saturating_add(span)
        {
            (start, before) = (end, before + 1);
        }
        (start, before)
    }

    /// Keeps the line busy for `span` from such a time on; returns the end.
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

    /// Adds a datagram to the queue, to which it comes at `at`. Returns when its last byte has been
    /// sent; none: it does not fit and is dropped. An idle line takes a datagram of any length;
    /// behind others it must fit into the limit together with the bytes that still wait.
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

    /// Adds a leg of a stream ([`super::Leg`]: one transfer in one direction) to the queue, to
    /// which it comes at `at`. Returns when its last byte has been sent.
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
    fn datagrams_leave_one_after_another_until_the_queue_is_full() {
        // 1000 bytes take a millisecond; two may wait.
        let mut limiter = RateLimiter::new(Bandwidth { rate: 1_000_000, limit: 2000 });
        let ms = 1_000_000;
        let fates: Vec<_> = (0..4).map(|_| limiter.send_datagram(Time::ZERO, 1000)).collect();
        assert_eq!(fates, [Some(Time(ms)), Some(Time(2 * ms)), None, None]);
        assert_eq!(
            limiter.send_datagram(Time(ms / 2), 500),
            Some(Time(5 * ms / 2)),
            "half a datagram has left"
        );
        assert_eq!(
            limiter.send_leg(Time::ZERO, 3000),
            Time(3 * ms),
            "streams have a queue of their own"
        );
        assert_eq!(limiter.send_leg(Time(ms), 1000), Time(4 * ms), "streams wait without limit");
        assert_eq!(
            limiter.send_datagram(Time(9 * ms), 5000),
            Some(Time(14 * ms)),
            "an idle line takes anything"
        );
    }
}
