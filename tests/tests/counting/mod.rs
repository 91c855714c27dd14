//! An allocator that counts allocations and records backtraces for the first few.

#![expect(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use std::{
    alloc::{GlobalAlloc, Layout, System},
    backtrace::Backtrace,
    cell::{Cell, RefCell},
};

/// Wraps the system allocator with per-thread counters.
pub struct Counter;

thread_local! {
    static COUNT: Cell<u64> = const { Cell::new(0) };
    /// The bytes in use, and their maximum.
    static BYTES: Cell<(i64, i64)> = const { Cell::new((0, 0)) };
    static TO_TRACE: Cell<u32> = const { Cell::new(0) };
    static TRACES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

fn note() {
    // Do not count the allocations that capturing a backtrace makes.
    let left = TO_TRACE.replace(0);
    if left > 0 {
        let count = COUNT.get();
        TRACES.with_borrow_mut(|traces| traces.push(Backtrace::force_capture().to_string()));
        COUNT.set(count);
        TO_TRACE.set(left - 1);
    }
}

/// Returns this thread's allocation count.
pub fn count() -> u64 {
    COUNT.get()
}

/// Returns the bytes that this thread has allocated and not freed.
pub fn bytes() -> i64 {
    BYTES.get().0
}

/// Returns the maximum of [`bytes`] since the last call.
pub fn take_peak() -> i64 {
    BYTES.replace((bytes(), bytes())).1
}

fn resize(old: usize, new: usize) {
    let bytes = bytes() + new as i64 - old as i64;
    BYTES.set((bytes, BYTES.get().1.max(bytes)));
}

/// Clears the recorded backtraces and records one for each of the next `many` allocations.
pub fn trace_next(many: u32) {
    TO_TRACE.set(0);
    TRACES.take();
    TO_TRACE.set(many);
}

/// Stops recording backtraces.
pub fn trace_no_more() {
    TO_TRACE.set(0);
}

/// Returns the distinct recorded backtraces, with only Wavetank's frames, innermost first.
pub fn traces() -> String {
    let mut places: Vec<String> = Vec::new();
    for trace in TRACES.take() {
        let lines: Vec<&str> = trace.lines().collect();
        let ours = lines.windows(2).filter(|w| w[0].contains("wavetank"));
        let place: Vec<String> =
            ours.take(4).map(|w| format!("{}\n    {}", w[0].trim(), w[1].trim())).collect();
        let place = place.join("\n");
        if !places.contains(&place) {
            places.push(place);
        }
    }
    places.join("\n--\n")
}

// SAFETY: every call is forwarded unchanged to the system allocator. Only thread-local counters are
// modified.
unsafe impl GlobalAlloc for Counter {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        resize(0, layout.size());
        COUNT.set(COUNT.get() + 1);
        note();
        // SAFETY: the caller upholds the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        resize(layout.size(), 0);
        // SAFETY: the caller upholds the same contract.
        unsafe { System.dealloc(block, layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        resize(layout.size(), size);
        COUNT.set(COUNT.get() + 1);
        note();
        // SAFETY: the caller upholds the same contract.
        unsafe { System.realloc(block, layout, size) }
    }
}
