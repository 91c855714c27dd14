//! An allocator that tracks heap usage per thread and requests huge pages for large heaps.
//!
//! Each run executes on a single thread, so the growth in that thread's count is the run's memory
//! usage. The count is in heap blocks rather than pages, so a run always reaches its memory
//! limit at the same simulated time.
//!
//! A large cluster reads its memory at random. With 4 kB pages, most of those reads also miss the
//! TLB.

#![expect(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
};

use wavetank_sim_core::cluster::MemoryLimit;

use crate::BASE_MEMORY;

/// A wrapper around the system allocator that counts bytes per thread. Install it to enable memory
/// limits ([`Options::memory`](crate::Options)), and to speed up large clusters on Linux:
///
/// ```
/// #[global_allocator]
/// static HEAP: wavetank::heap::Counting = wavetank::heap::Counting;
/// ```
///
/// With glibc, it also makes the process's heap grow in steps of 64 MB, and threads keep the memory
/// that they free for later use.
#[derive(Debug)]
pub struct Counting;

thread_local! {
    /// Bytes allocated minus bytes freed. Can be negative if this thread frees another's memory.
    static HELD: Cell<i64> = const { Cell::new(0) };
    /// Bytes that the thread can allocate before it calls [`request_huge_pages`] again.
    static UNTIL_REQUEST: Cell<usize> = const { Cell::new(0) };
}

/// Returns the bytes that a typical allocator uses for a block, including its header and padding.
const fn footprint(size: usize) -> usize {
    if size <= 24 { 32 } else { (size + 8).next_multiple_of(16) }
}

fn count_bytes(allocated: usize, freed: usize) {
    HELD.set(HELD.get() + allocated as i64 - freed as i64);
}

/// Counts a new block of `size` bytes that replaces `freed` bytes, and returns it.
fn count_block(block: *mut u8, size: usize, freed: usize) -> *mut u8 {
    /// Bytes allocated between two requests for huge pages.
    const REQUEST_INTERVAL: usize = 1 << 20;

    if block.is_null() {
        return block;
    }
    count_bytes(footprint(size), freed);
    let left = UNTIL_REQUEST.get().checked_sub(size).unwrap_or_else(|| {
        request_huge_pages(block, size);
        REQUEST_INTERVAL
    });
    UNTIL_REQUEST.set(left);
    block
}

/// Asks Linux to use huge pages for a new block and for the memory into which the heap grows next.
#[cfg(target_os = "linux")]
#[cold]
fn request_huge_pages(block: *mut u8, size: usize) {
    /// Smaller heaps do not benefit from huge pages.
    const MIN_HELD: i64 = 8 << 20;
    /// How much memory the heap maps in advance. A huge page is only used if all of it is mapped.
    const AHEAD: usize = 64 << 20;
    /// A multiple of the page size on all architectures.
    const ALIGNMENT: usize = 64 << 10;

    #[cfg(target_env = "gnu")]
    {
        static PAD: std::sync::Once = std::sync::Once::new();
        PAD.call_once(|| {
            let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
            // SAFETY: `limit` is valid for writes. `mallopt` is not thread-safe, but the first
            // allocation precedes the start of any other thread.
            unsafe {
                libc::getrlimit(libc::RLIMIT_AS, &raw mut limit);
                // Memory that is mapped in advance counts toward `ulimit -v`.
                if limit.rlim_cur == libc::RLIM_INFINITY {
                    libc::mallopt(libc::M_TOP_PAD, AHEAD as i32);
                }
            }
        });
    }
    if held() >= MIN_HELD {
        let start = block.map_addr(|address| address & !(ALIGNMENT - 1));
        // SAFETY: the advice does not change the contents of memory, and skips unmapped addresses.
        unsafe { libc::madvise(start.cast(), size + AHEAD, libc::MADV_HUGEPAGE) };
    }
}

#[cfg(not(target_os = "linux"))]
fn request_huge_pages(_block: *mut u8, _size: usize) {}

// SAFETY: every call is passed unchanged to the system's allocator.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count_block(unsafe { System.alloc(layout) }, layout.size(), 0)
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count_block(unsafe { System.alloc_zeroed(layout) }, layout.size(), 0)
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count_block(unsafe { System.realloc(block, layout, size) }, size, footprint(layout.size()))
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
