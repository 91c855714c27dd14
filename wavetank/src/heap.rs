//! Counts how much heap memory each thread holds.
//!
//! One thread makes a run from start to end, so the growth of its count is the memory of the run.
//! Requested bytes are counted, not pages, so a run that reaches its memory limit ends at the same
//! simulated time every time.

#![expect(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
};

/// The system's allocator, with a count for each thread. A program that installs it can limit its
/// runs ([`Options::memory`](crate::Options)):
///
/// ```
/// #[global_allocator]
/// static HEAP: wavetank::heap::Counting = wavetank::heap::Counting;
/// ```
#[derive(Debug)]
pub struct Counting;

thread_local! {
    /// Bytes allocated less bytes freed; negative in a thread that frees memory of another.
    static HELD: Cell<i64> = const { Cell::new(0) };
}

fn count_bytes(allocated: usize, freed: usize) {
    // A thread may allocate while it ends, when its counter is gone.
    let _ = HELD.try_with(|held| held.set(held.get() + allocated as i64 - freed as i64));
}

// SAFETY: every call is passed unchanged to the system's allocator.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count_bytes(layout.size(), 0);
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count_bytes(layout.size(), 0);
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count_bytes(size, layout.size());
        unsafe { System.realloc(block, layout, size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count_bytes(0, layout.size());
        unsafe { System.dealloc(block, layout) }
    }
}

/// Bytes that this thread has allocated less those that it has freed, which may belong to another
/// thread; 0 if [`Counting`] is not the program's allocator.
pub fn held() -> i64 {
    HELD.get()
}
