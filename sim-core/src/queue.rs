//! The event queue: a calendar queue with windows of about a millisecond or less, each sorted once.
//!
//! Events are handled in key order (time, class, source, seq), so the order of simultaneous events
//! never depends on when they were pushed. Events in the next few seconds are stored unsorted in a
//! ring of windows. When time reaches a window, it is sorted and handled in order.
//!
//! Arrivals pushed into the current window go into a FIFO if they are in order, as they are over
//! equal-latency links. Other events go into a small heap. More distant events wait in one list
//! per *era* of 1,024 windows, and move into the ring before they are due.
//!
//! ```text
//! current window           ring: 4096 windows, unsorted     far eras: 1024 windows each
//! [sorted | FIFO | heap]   [....][....][....] ... [....]    [........][........] ...
//! ```
//!
//! An event in a window takes 16 bytes. Lists are reused, so a warm queue does not allocate. If a
//! window is no longer than the minimum latency between nodes, no packet can be sent and received
//! within it, so only timers are pushed into the current window. Windows that would be nearly empty
//! are made longer ([`Queue::for_cluster`]).

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, VecDeque},
};

use wavetank_protocol::{NEVER, Nanos, Time, time::SECOND};

/// Base-2 logarithm of the maximum window length in nanoseconds. An offset within a window must fit
/// in a key.
const MAX_WINDOW_BITS: u32 = 20;
/// Base-2 logarithm of the minimum window length in nanoseconds.
const MIN_WINDOW_BITS: u32 = 14;
/// Windows are made longer until they hold this many events on average.
const MIN_EVENTS_PER_WINDOW: u64 = 8;
/// Base-2 logarithm of the number of windows in the ring.
const RING_BITS: u32 = 12;
const RING: usize = 1 << RING_BITS;
/// Minimum capacity of a window's list.
const MIN_CAPACITY: usize = 16;
/// Base-2 logarithm of the number of windows in an era.
const ERA_BITS: u32 = 10;
/// Maximum number of far-era lists, which covers at least several minutes. A timer may be years
/// away, too far to keep a list for every era.
const FAR_ERAS: u64 = 1 << 14;
/// Number of eras that always fit entirely in the ring, regardless of the current window's position
/// in its era.
const NEAR_ERAS: u64 = (1 << (RING_BITS - ERA_BITS)) - 1;
/// Windows with at least this many events use bucket sort. If an event then has to move this many
/// positions, the whole window is re-sorted.
const MIN_BUCKET_SORT: usize = 48;

const SEQ_BITS: u32 = 21;
const SOURCE_BITS: u32 = 21;
const CLASS_BITS: u32 = 2;
const TIE_BREAKER_BITS: u32 = SEQ_BITS + SOURCE_BITS + CLASS_BITS;

/// Maximum number of sources (slots) that a queue can distinguish.
pub const MAX_SOURCES: u32 = 1 << SOURCE_BITS;

/// An event's class, which orders simultaneous events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Class {
    /// A timeline task.
    Script = 0,
    /// A node's ticker or timer.
    Timer = 1,
    /// A network arrival.
    Arrival = 2,
}

/// An event's sort key: its time, plus tiebreakers for simultaneous events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// When the event occurs.
    pub time: Time,
    /// The event's class.
    pub class: Class,
    /// The slot that created the event. Timeline tasks use one of the four highest values instead,
    /// according to their rank. Must be below [`MAX_SOURCES`].
    pub source: u32,
    /// The event's sequence number at its source. Only the low 21 bits are used, which is enough to
    /// order events at one instant.
    pub seq: u32,
}

impl Key {
    const fn tie_breaker(self) -> u64 {
        (self.class as u64) << (SOURCE_BITS + SEQ_BITS)
            | (self.source as u64 & ((1 << SOURCE_BITS) - 1)) << SEQ_BITS
            | (self.seq as u64 & ((1 << SEQ_BITS) - 1))
    }
}

/// An event in a window. `key` packs its offset in the window, class, source and sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NearEvent {
    key: u64,
    payload: u64,
}

impl NearEvent {
    #[inline]
    const fn class(self) -> Class {
        match self.key >> (SOURCE_BITS + SEQ_BITS) & 3 {
            0 => Class::Script,
            1 => Class::Timer,
            _ => Class::Arrival,
        }
    }
}

/// An event that has no window yet.
#[derive(Clone, Copy, Debug)]
struct FarEvent {
    time: Time,
    tie_breaker: u64,
    payload: u64,
}

/// The part of the current window that holds the next event.
#[derive(Clone, Copy)]
enum WindowPart {
    Sorted,
    Fifo,
    Heap,
}

/// A popped event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// When the event occurs.
    pub time: Time,
    /// The event's class.
    pub class: Class,
    /// The event's opaque payload.
    pub payload: u64,
}

/// The queue of pending events.
#[derive(Debug)]
pub struct Queue {
    /// Base-2 logarithm of the window length in nanoseconds.
    window_bits: u32,
    ring: Vec<Vec<NearEvent>>,
    /// One bit per ring window, set if the window holds events.
    occupied: Vec<u64>,
    /// The number of the current window.
    window: u64,
    /// The current window's sorted events, and the index of the next one.
    sorted: Vec<NearEvent>,
    next: usize,
    /// Arrivals pushed into the current window in order.
    fifo: VecDeque<NearEvent>,
    /// The other events pushed into the current window.
    heap: BinaryHeap<Reverse<NearEvent>>,
    /// Reusable buffer for the bucket offsets in [`Self::bucket_sort`].
    bucket_starts: Vec<u32>,
    /// One list of events per era, starting at `far_era`.
    far: VecDeque<Vec<FarEvent>>,
    far_era: u64,
    /// Empty lists for reuse, indexed by the base-2 logarithm of their capacity.
    spare_lists: Vec<Vec<Vec<NearEvent>>>,
    len: usize,
}

impl Queue {
    /// Creates an empty queue tuned for `nodes` nodes, each with a few events per second, and the
    /// given minimum latency between them.
    pub fn for_cluster(nodes: u32, least_latency: Nanos) -> Self {
        let mut window_bits = least_latency.max(1).ilog2().clamp(MIN_WINDOW_BITS, MAX_WINDOW_BITS);
        while window_bits < MAX_WINDOW_BITS
            && (3 * u64::from(nodes)) << window_bits < MIN_EVENTS_PER_WINDOW * SECOND
        {
            window_bits += 1;
        }
        Self::with_bits(window_bits)
    }

    fn with_bits(window_bits: u32) -> Self {
        Self {
            window_bits,
            ring: (0..RING).map(|_| Vec::new()).collect(),
            occupied: vec![0; RING / 64],
            window: 0,
            sorted: Vec::new(),
            next: 0,
            fifo: VecDeque::new(),
            heap: BinaryHeap::new(),
            bucket_starts: Vec::new(),
            far: VecDeque::new(),
            far_era: NEAR_ERAS,
            spare_lists: Vec::new(),
            len: 0,
        }
    }

    /// Adds an event. Its time must not be earlier than the current window.
    #[inline]
    pub fn push(&mut self, key: Key, payload: u64) {
        self.len += 1;
        let window = key.time.0 >> self.window_bits;
        debug_assert!(window >= self.window, "an event was pushed into the past");
        let far = FarEvent { time: key.time, tie_breaker: key.tie_breaker(), payload };
        let near = self.to_near_event(far);
        if window <= self.window {
            // A late timer in the FIFO would divert all earlier arrivals to the heap.
            if key.class == Class::Arrival && self.fifo.back().is_none_or(|last| *last <= near) {
                self.fifo.push_back(near);
            } else {
                self.heap.push(Reverse(near));
            }
        } else if window >> ERA_BITS < self.far_era {
            self.push_near(window, near);
        } else {
            self.push_far(far);
        }
    }

    /// Converts an event to the compact form stored in windows.
    #[inline]
    fn to_near_event(&self, FarEvent { time, tie_breaker, payload }: FarEvent) -> NearEvent {
        let offset = time.0 & ((1 << self.window_bits) - 1);
        NearEvent { key: offset << TIE_BREAKER_BITS | tie_breaker, payload }
    }

    #[expect(clippy::inline_always, reason = "a call is 1% of an idle cluster's instructions")]
    #[inline(always)]
    fn push_near(&mut self, window: u64, near: NearEvent) {
        let i = window as usize & (RING - 1);
        let events = &mut self.ring[i];
        if events.is_empty() {
            self.occupied[i / 64] |= 1 << (i % 64);
            if events.capacity() == 0 {
                // This is enough for a small cluster's window, so the ring stops allocating after
                // its first revolution.
                *events = take_spare(&mut self.spare_lists, MIN_CAPACITY);
            }
        } else if events.len() == events.capacity() {
            // Swap in a list with twice the capacity. If windows passed their grown lists on
            // instead, every list in the ring would grow to the size of the fullest window, which
            // is half a gigabyte at a million nodes.
            let mut larger = take_spare(&mut self.spare_lists, 2 * events.len());
            larger.extend_from_slice(events);
            recycle(&mut self.spare_lists, std::mem::replace(events, larger));
        }
        events.push(near);
    }

    /// Adds an event to its era's list. Events beyond the last era wait in the last list and are
    /// pushed again when that list is reached.
    fn push_far(&mut self, far: FarEvent) {
        let era = (far.time.0 >> (self.window_bits + ERA_BITS)) - self.far_era;
        let era = era.min(FAR_ERAS - 1) as usize;
        if self.far.len() <= era {
            self.far.resize_with(era + 1, Vec::new);
        }
        self.far[era].push(far);
    }

    /// Pops the next event that sorts before time `end` and class `class`. If there is none, time
    /// has advanced to `end`, and no earlier events may be pushed.
    #[expect(
        clippy::inline_always,
        reason = "a call is a twentieth of an idle cluster's instructions"
    )]
    #[inline(always)]
    pub fn pop_before(&mut self, end: Time, class: Class) -> Option<Event> {
        loop {
            let mut near = self.sorted.get(self.next).copied();
            let mut part = WindowPart::Sorted;
            if let Some(first) = self.fifo.front()
                && near.is_none_or(|near| *first < near)
            {
                (near, part) = (Some(*first), WindowPart::Fifo);
            }
            if let Some(Reverse(first)) = self.heap.peek()
                && near.is_none_or(|near| *first < near)
            {
                (near, part) = (Some(*first), WindowPart::Heap);
            }
            let Some(near) = near else {
                if !self.advance(end + u64::from(class != Class::Script)) {
                    return None;
                }
                continue;
            };
            let time = Time(self.window << self.window_bits | near.key >> TIE_BREAKER_BITS);
            let event_class = near.class();
            if time > end || time == end && event_class >= class {
                return None;
            }
            match part {
                WindowPart::Sorted => self.next += 1,
                WindowPart::Fifo => drop(self.fifo.pop_front()),
                WindowPart::Heap => drop(self.heap.pop()),
            }
            self.len -= 1;
            return Some(Event { time, class: event_class, payload: near.payload });
        }
    }

    /// Returns a time before which there is no event: that of the next event, or the start of its
    /// window or era.
    pub fn earliest(&self) -> Time {
        if self.len == 0 {
            return NEVER;
        }
        let parts = [self.sorted.get(self.next), self.fifo.front(), self.heap.peek().map(|r| &r.0)];
        if let Some(near) = parts.into_iter().flatten().min() {
            return Time(self.window << self.window_bits | near.key >> TIE_BREAKER_BITS);
        }
        let era_end = (self.far_era - NEAR_ERAS + 1) << ERA_BITS;
        Time(self.next_occupied(era_end).unwrap_or(era_end) << self.window_bits)
    }

    /// Returns the class and payload of the sorted event `ahead` positions after the next one, for
    /// prefetching.
    #[inline]
    pub fn upcoming(&self, ahead: usize) -> Option<(Class, u64)> {
        let near = self.sorted.get(self.next + ahead)?;
        Some((near.class(), near.payload))
    }

    /// Returns the next `N` events of the current window, for prefetching. Ignores the heap.
    #[inline]
    pub fn lookahead<const N: usize>(&self) -> [Option<Event>; N] {
        let (mut in_sorted, mut in_fifo) = (self.next, 0);
        std::array::from_fn(|_| {
            let key = |near: Option<&NearEvent>| near.map_or(u64::MAX, |near| near.key);
            let (sorted, fifo) = (self.sorted.get(in_sorted), self.fifo.get(in_fifo));
            let is_fifo = key(fifo) < key(sorted);
            in_fifo += usize::from(is_fifo);
            in_sorted += usize::from(!is_fifo);
            let near = std::hint::select_unpredictable(is_fifo, fifo, sorted)?;
            let time = Time(self.window << self.window_bits | near.key >> TIE_BREAKER_BITS);
            Some(Event { time, class: near.class(), payload: near.payload })
        })
    }

    /// Returns whether the last popped event was the first in its window.
    #[inline]
    pub fn has_just_opened_window(&self) -> bool {
        self.next == 1
    }

    /// Opens the next non-empty window if it starts before `end`.
    fn advance(&mut self, end: Time) -> bool {
        loop {
            let era_end = (self.far_era - NEAR_ERAS + 1) << ERA_BITS;
            let next = self.next_occupied(era_end);
            if let Some(window) = next {
                if Time(window << self.window_bits) >= end {
                    return false;
                }
                self.open(window);
                return true;
            }
            // This era has no more events, so move the first far era's events into the ring.
            if Time(era_end << self.window_bits) >= end {
                return false;
            }
            if self.len == 0 {
                return false;
            }
            // A ring index identifies a unique window only while all windows are within one
            // revolution of the current one, so advance the current window past the empty ones.
            self.window = self.window.max(era_end - 1);
            if let Some(era) = self.far.pop_front() {
                self.far_era += 1;
                for far in &era {
                    if far.time.0 >> (self.window_bits + ERA_BITS) >= self.far_era {
                        self.push_far(*far);
                        continue;
                    }
                    self.push_near(far.time.0 >> self.window_bits, self.to_near_event(*far));
                }
            } else {
                self.far_era += 1;
            }
        }
    }

    /// Returns the first non-empty window after the current one and before `until`.
    fn next_occupied(&self, until: u64) -> Option<u64> {
        let mut window = self.window + 1;
        while window < until {
            let i = window as usize & (RING - 1);
            let word = self.occupied[i / 64] >> (i % 64);
            if word != 0 {
                let found = window + u64::from(word.trailing_zeros());
                return (found < until).then_some(found);
            }
            window += 64 - (i as u64 % 64);
        }
        None
    }

    fn open(&mut self, window: u64) {
        let i = window as usize & (RING - 1);
        self.window = window;
        self.occupied[i / 64] &= !(1 << (i % 64));
        self.sorted.clear();
        let mut done = std::mem::take(&mut self.ring[i]);
        std::mem::swap(&mut self.sorted, &mut done);
        if self.sorted.len() < MIN_BUCKET_SORT {
            self.sorted.sort_unstable();
        } else {
            self.bucket_sort(&mut done);
        }
        recycle(&mut self.spare_lists, done);
        self.next = 0;
    }

    /// Sorts a large window by distributing its events by time into about one bucket per event,
    /// then running an insertion sort, which moves each event only a few positions. `buffer` is an
    /// empty list used as scratch space.
    fn bucket_sort(&mut self, buffer: &mut Vec<NearEvent>) {
        std::mem::swap(&mut self.sorted, buffer);
        let bucket_bits = buffer.len().ilog2().min(self.window_bits);
        let shift = TIE_BREAKER_BITS + self.window_bits - bucket_bits;
        let starts = &mut self.bucket_starts;
        starts.clear();
        starts.resize((1 << bucket_bits) + 1, 0);
        for near in &*buffer {
            starts[(near.key >> shift) as usize + 1] += 1;
        }
        for i in 1..starts.len() {
            starts[i] += starts[i - 1];
        }
        self.sorted.resize(buffer.len(), NearEvent { key: 0, payload: 0 });
        for near in buffer.drain(..) {
            let start = &mut starts[(near.key >> shift) as usize];
            self.sorted[*start as usize] = near;
            *start += 1;
        }
        let sorted = &mut self.sorted[..];
        let mut i = 1;
        while i < sorted.len() {
            // Insertion sort is slow when many events share a time, as happens when nodes start
            // together.
            let near = sorted[i];
            let mut at = i;
            while at > 0 && sorted[at - 1] > near && i - at < MIN_BUCKET_SORT {
                sorted[at] = sorted[at - 1];
                at -= 1;
            }
            sorted[at] = near;
            if i - at == MIN_BUCKET_SORT {
                sorted.sort_unstable();
                return;
            }
            i += 1;
        }
    }
}

/// Returns an empty list with room for at least `capacity` events. `capacity` must be a power of
/// two.
fn take_spare(spare_lists: &mut [Vec<Vec<NearEvent>>], capacity: usize) -> Vec<NearEvent> {
    let spare = spare_lists.get_mut(capacity.ilog2() as usize).and_then(Vec::pop);
    spare.unwrap_or_else(|| Vec::with_capacity(capacity.next_power_of_two()))
}

/// Keeps a list for reuse.
fn recycle(spare_lists: &mut Vec<Vec<Vec<NearEvent>>>, mut list: Vec<NearEvent>) {
    list.clear();
    if list.capacity() < MIN_CAPACITY {
        return;
    }
    let size = list.capacity().ilog2() as usize;
    if spare_lists.len() <= size {
        spare_lists.resize_with(size + 1, Vec::new);
    }
    spare_lists[size].push(list);
}

#[cfg(test)]
mod tests {
    use super::*;
    use wavetank_protocol::{
        NEVER,
        rng::{Rng, RngKeys},
    };

    /// The order must match a binary heap regardless of how far apart the events are.
    #[test]
    fn the_queue_pops_in_the_same_order_as_a_binary_heap() {
        for seed in 0..40 {
            let mut rng = RngKeys::new(seed).stream(0);
            let mut queue = Queue::with_bits([20, 14, 17, 19][seed as usize % 4]);
            let mut heap = BinaryHeap::new();
            let mut now = Time::ZERO;
            let mut seq = 0;
            for step in 0..20_000u64 {
                let pushes = match step {
                    500 => 3000,
                    _ if step % 997 == 0 => 30,
                    _ => rng.below(3),
                };
                for _ in 0..pushes {
                    let spread =
                        [1, 1_000, 1_000_000, 3_000_000_000, 90_000_000_000][rng.below(5) as usize];
                    let class =
                        [Class::Script, Class::Timer, Class::Arrival][rng.below(3) as usize];
                    let source = rng.below(4);
                    let key = Key { time: now + rng.below_u64(spread), class, source, seq };
                    seq += 1;
                    queue.push(key, u64::from(seq));
                    heap.push(Reverse((key, u64::from(seq))));
                }
                let end = now + rng.below_u64(2_000_000_000);
                let popped = queue.pop_before(end, Class::Script);
                let due = heap.peek().is_some_and(|Reverse((key, _))| key.time < end);
                let expected = if due {
                    heap.pop().map(|Reverse((k, payload))| Event {
                        time: k.time,
                        class: k.class,
                        payload,
                    })
                } else {
                    None
                };
                assert_eq!(popped, expected, "seed {seed}, step {step}");
                now = popped.map_or(end, |e| e.time);
                assert_eq!(queue.len, heap.len());
            }
        }
    }

    /// A quiet cluster has no events for many rotations of the ring.
    #[test]
    fn long_gaps_do_not_change_event_times() {
        for gap in [1, 999, 3_000, 4_400, 5_000, 9_000, 70_000, 4_000_000].map(|ms| ms * 1_000_000)
        {
            for parts in [1, 3, 1000] {
                let mut queue = Queue::with_bits(if parts == 3 { 16 } else { 20 });
                let mut popped = Vec::new();
                let key = |i: u64| Key {
                    time: Time(i * gap + 17),
                    class: Class::Timer,
                    source: 1,
                    seq: i as u32,
                };
                queue.push(key(1), 1);
                for part in 1..=20 * parts {
                    let end = Time(part * gap / parts);
                    while let Some(event) = queue.pop_before(end, Class::Script) {
                        popped.push((event.time, event.payload));
                        queue.push(key(event.payload + 1), event.payload + 1);
                    }
                }
                let expected: Vec<_> = (1..20).map(|i| (key(i).time, i)).collect();
                assert_eq!(popped, expected, "every {gap} ns in {parts} parts");
            }
        }
    }

    /// A timer that never expires costs no more than one that expires soon.
    #[test]
    fn timers_may_be_years_away() {
        let mut queue = Queue::with_bits(14);
        let key = |time| Key { time, class: Class::Timer, source: 1, seq: 1 };
        queue.push(key(NEVER), 1);
        queue.push(key(Time(1 << 46)), 2);
        assert_eq!(queue.pop_before(Time(1 << 30), Class::Script), None);
        assert!(queue.far.len() as u64 <= FAR_ERAS);
        let event = queue.pop_before(Time((1 << 46) + 1), Class::Script);
        assert_eq!(event.map(|event| event.payload), Some(2));
    }
}
