//! An event queue that sorts the events of a whole time window at once.
//!
//! ```text
//! near   one unsorted list per window of the current block       [w0][w1]..[w63]
//! far    one unsorted list per block of 64 windows, a ring       [b0][b1]..[b63]
//! ```
//!
//! An event goes into the list of its window if that is in the current block, else into the list of
//! its block. When a block becomes the current one, its events are distributed to its windows.
//! [`Windows::take`] returns the sorted events of the next window that has any. While they are
//! handled, events may be pushed into later windows only, which is always so because no latency is
//! shorter than a window. Keys are unique, so the order of events does not depend on that of the
//! pushes.

/// The window length in nanoseconds, equal to the minimum network latency.
pub const WINDOW: u64 = 500_000;

/// Number of windows in a block, each with a bit in `occupied`.
const BLOCK: u64 = 64;

/// Number of blocks in the far ring, which limits how far ahead an event can be scheduled.
const FAR: u64 = 64;

/// An event. Simultaneous events are ordered by `what`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Event {
    /// The event time, in nanoseconds.
    pub time: u64,
    /// The packed kind, source and target node (see `event` in `floor/mod.rs`).
    pub what: u64,
}

impl Event {
    #[inline]
    fn key(&self) -> u128 {
        u128::from(self.time) << 64 | u128::from(self.what)
    }
}

/// A windowed event queue.
pub struct Windows {
    near: [Vec<Event>; BLOCK as usize],
    /// The windows of the current block that have events.
    occupied: u64,
    far: [Vec<Event>; FAR as usize],
    /// Number of the current block.
    block: u64,
    /// Index of the first window that still accepts events.
    earliest: u64,
}

impl Windows {
    /// Creates an empty queue at time 0.
    pub fn new() -> Self {
        Self {
            near: std::array::from_fn(|_| Vec::new()),
            occupied: 0,
            far: std::array::from_fn(|_| Vec::new()),
            block: 0,
            earliest: 0,
        }
    }

    /// Adds an event.
    ///
    /// # Panics
    /// Panics if the event's window was already taken or is more than about 2s ahead.
    #[inline]
    pub fn push(&mut self, event: Event) {
        let window = event.time / WINDOW;
        assert!(window >= self.earliest, "event in a window that was taken");
        let block = window / BLOCK;
        if block == self.block {
            self.put_near(window, event);
        } else {
            assert!(block - self.block < FAR, "event beyond the far ring");
            self.far[(block % FAR) as usize].push(event);
        }
    }

    /// Replaces `batch` with the sorted events of the next non-empty window. Returns `false` if no
    /// such window starts before `before`.
    pub fn take(&mut self, before: u64, batch: &mut Vec<Event>) -> bool {
        while self.occupied == 0 {
            if (self.block + 1) * BLOCK * WINDOW >= before {
                return false;
            }
            self.block += 1;
            self.distribute_block();
        }
        let slot = self.occupied.trailing_zeros();
        let window = self.block * BLOCK + u64::from(slot);
        if window * WINDOW >= before {
            return false;
        }
        self.occupied &= self.occupied - 1;
        self.earliest = window + 1;
        batch.clear();
        std::mem::swap(batch, &mut self.near[slot as usize]);
        batch.sort_unstable_by_key(Event::key);
        true
    }

    #[inline]
    fn put_near(&mut self, window: u64, event: Event) {
        let slot = window % BLOCK;
        self.occupied |= 1 << slot;
        self.near[slot as usize].push(event);
    }

    /// Moves the events of the current block into its windows.
    fn distribute_block(&mut self) {
        let slot = (self.block % FAR) as usize;
        let mut events = std::mem::take(&mut self.far[slot]);
        for event in events.drain(..) {
            self.put_near(event.time / WINDOW, event);
        }
        self.far[slot] = events;
    }
}

impl Default for Windows {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use std::{cmp::Reverse, collections::BinaryHeap};

    use wavetank_protocol::rng::{Rng as _, RngKeys};

    use super::*;

    /// Pushes events at random times, including while a window is being handled.
    #[test]
    fn events_are_taken_in_the_same_order_as_from_a_heap() {
        for (seed, reach) in [(1, WINDOW), (2, 20 * WINDOW), (3, 70 * WINDOW), (4, 3000 * WINDOW)] {
            let mut rng = RngKeys::new(seed).stream(0);
            let mut heap = BinaryHeap::new();
            let mut queue = Windows::new();
            let mut created = 0;
            let mut create = |from: u64| {
                created += 1;
                // Times are rounded, so that many events are simultaneous.
                let time = (from + rng.below_u64(reach)) / 1000 * 1000;
                let event = Event { time, what: rng.word() << 16 | created };
                (created < 5000).then_some(event)
            };
            for _ in 0..100 {
                let event = create(0).expect("a first event");
                heap.push(Reverse(event));
                queue.push(event);
            }
            let (mut batch, mut handled) = (Vec::new(), 0);
            while queue.take(u64::MAX / 2, &mut batch) {
                for &event in &batch {
                    assert_eq!(heap.pop(), Some(Reverse(event)), "seed {seed}");
                    handled += 1;
                    for _ in 0..2 {
                        if let Some(event) = create(event.time + WINDOW) {
                            heap.push(Reverse(event));
                            queue.push(event);
                        }
                    }
                }
                if handled == 4999 {
                    break;
                }
            }
            assert_eq!((handled, heap.len()), (4999, 0));
        }
    }

    #[test]
    fn nothing_is_taken_at_or_after_the_bound() {
        let (mut queue, mut batch) = (Windows::new(), Vec::new());
        for time in [0, 10 * WINDOW, 100 * WINDOW] {
            queue.push(Event { time, what: 0 });
        }
        let mut taken = |before| queue.take(before, &mut batch).then(|| batch[0].time);
        assert_eq!(taken(10 * WINDOW), Some(0));
        assert_eq!(taken(10 * WINDOW), None);
        assert_eq!(taken(100 * WINDOW), Some(10 * WINDOW));
        assert_eq!(taken(100 * WINDOW), None);
        assert_eq!(taken(101 * WINDOW), Some(100 * WINDOW));
    }

    #[test]
    #[should_panic(expected = "was taken")]
    fn pushing_into_a_taken_window_panics() {
        let (mut queue, mut batch) = (Windows::new(), Vec::new());
        queue.push(Event { time: 0, what: 0 });
        queue.take(WINDOW, &mut batch);
        queue.push(Event { time: WINDOW - 1, what: 0 });
    }
}
