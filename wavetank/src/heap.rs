//! Per-thread heap usage tracking.
//!
//! Each run executes on a single thread, so the growth in that thread's count is the run's memory
//! usage. The count is in heap blocks rather than pages, so a run always reaches its memory
//! limit at the same simulated time.

#![expect(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
};

use wavetank_sim_core::cluster::MemoryLimit;

use crate::BASE_MEMORY;

/// A wrapper around the system allocator that counts bytes per thread. Install it to enable memory
/// limits ([`Options::memory`](crate::Options)):
///
/// ```
/// #[global_allocator]
/// static HEAP: wavetank::heap::Counting = wavetank::heap::Counting;
/// ```
#[derive(Debug)]
pub struct Counting;

thread_local! {
    /// Bytes allocated minus bytes freed. Can be negative if this thread frees another's memory.
    static HELD: Cell<i64> = const { Cell::new(0) };
}

/// Returns the bytes that a typical allocator uses for a block, including its header and padding.
const fn footprint(size: usize) -> usize {
    if size <= 24 { 32 } else { (size + 8).next_multiple_of(16) }
}

fn count_bytes(allocated: usize, freed: usize) {
    // A thread may allocate during teardown, after its counter is destroyed.
    let _ = HELD.try_with(|held| held.set(held.get() + allocated as i64 - freed as i64));
}

// SAFETY: every call is passed unchanged to the system's allocator.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count_bytes(footprint(layout.size()), 0);
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count_bytes(footprint(layout.size()), 0);
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count_bytes(footprint(size), footprint(layout.size()));
        unsafe { System.realloc(block, layout, size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count_bytes(0, footprint(layout.size()));
        unsafe { System.dealloc(block, layout) }
    }
}

/// Returns the bytes allocated minus the bytes freed by the current thread, or 0 if [`Counting`] is
/// not the global allocator.
pub fn held() -> i64 {
    HELD.get()
}

/// Returns the heap limit for a run that may use `memory` bytes in total, on a thread that already
/// holds `before` bytes. Zero means no limit.
pub fn limit(memory: u64, before: i64) -> Option<MemoryLimit> {
    let for_heap = i64::try_from(memory - BASE_MEMORY.min(memory / 2)).unwrap_or(i64::MAX);
    (memory > 0).then(|| MemoryLimit { in_use: held, max: before.saturating_add(for_heap) })
}
