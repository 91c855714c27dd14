//! Memory access hints for the CPU and the operating system.
//!
//! Consecutive events involve different nodes, whose memory is rarely cached. Prefetching a few
//! events ahead hides most of the latency, and huge pages reduce page table walks. Neither affects
//! results.
//!
//! A CPU tracks about 20 cache misses at a time and drops further prefetches. A prefetch also stalls
//! until its address is translated. Prefetch in bursts of 10 to 20 cache lines, with work in between.

use std::{hint::black_box, ops::Range};

use rustc_hash::FxHashMap;

/// The cache line size in bytes.
const CACHE_LINE: usize = 64;
/// The smallest huge page size on most systems, in bytes.
const PAGE: usize = 2 << 20;

/// How many messages or events to prefetch for in one burst.
pub const BATCH: usize = 8;

/// Prefetches the first `lines` cache lines of an item.
#[inline]
pub fn prefetch<T>(items: &[T], index: usize, lines: usize) {
    let Some(item) = items.get(index) else { return };
    let first = std::ptr::from_ref(item).cast::<i8>();
    for line in 0..lines.min(size_of::<T>().div_ceil(CACHE_LINE)) {
        hint(first.wrapping_add(line * CACHE_LINE));
    }
}

/// Reads one item per cache line. This waits for the memory, but unlike a long burst of prefetches,
/// it fetches every line.
#[inline]
pub fn preload<T: Copy>(items: &[T]) {
    for &item in items.iter().rev().step_by(CACHE_LINE / size_of::<T>()).chain(items.first()) {
        black_box(item);
    }
}

/// Prefetches the last `lines` cache lines of an item.
#[inline]
pub fn prefetch_end<T>(items: &[T], index: usize, lines: usize) {
    let Some(item) = items.get(index) else { return };
    let first = std::ptr::from_ref(item).cast::<i8>();
    let all = size_of::<T>().div_ceil(CACHE_LINE);
    for line in all.saturating_sub(lines)..all {
        hint(first.wrapping_add(line * CACHE_LINE));
    }
}

/// Prefetches all items.
#[inline]
pub fn prefetch_all<T>(items: &[T]) {
    let Range { start, end } = items.as_ptr_range();
    let mut line = start.cast::<i8>().map_addr(|address| address & !(CACHE_LINE - 1));
    while !items.is_empty() && line < end.cast() {
        hint(line);
        line = line.wrapping_add(CACHE_LINE);
    }
}

/// Requests huge pages for a large, randomly accessed vector. Works best before the vector is
/// filled. Does nothing if the operating system does not support huge pages.
pub fn advise_huge_pages<T>(list: &Vec<T>) {
    let first = list.as_ptr() as usize;
    let (start, end) = (first.next_multiple_of(PAGE), first + list.capacity() * size_of::<T>());
    if start + PAGE <= end {
        madvise(start, (end - start) / PAGE * PAGE, MADV_HUGEPAGE);
    }
}

/// Moves parts of the heap to huge pages. [`advise_huge_pages`] does not help with thousands of
/// small allocations.
#[derive(Debug, Default)]
pub struct HugeHeap {
    /// The number of remaining attempts, by page number.
    attempts: FxHashMap<usize, u8>,
}

impl HugeHeap {
    /// Requests a huge page for the memory around each address. This needs Linux 6.1. A request fails
    /// while the heap ends within the page, so later calls repeat it a few times.
    pub fn cover(&mut self, addresses: impl Iterator<Item = usize>) {
        let mut pages: Vec<usize> = addresses.map(|address| address / PAGE).collect();
        pages.sort_unstable();
        pages.dedup();
        for page in pages {
            let left = self.attempts.entry(page).or_insert(8);
            if *left > 0 {
                *left = if madvise(page * PAGE, PAGE, MADV_COLLAPSE) { 0 } else { *left - 1 };
            }
        }
    }
}

/// Linux's advice to use huge pages for future page faults.
const MADV_HUGEPAGE: i32 = 14;
/// Linux's advice to move existing memory to huge pages.
const MADV_COLLAPSE: i32 = 25;

/// Gives advice about huge pages. Returns whether it was accepted.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "a hint")]
fn madvise(start: usize, len: usize, advice: i32) -> bool {
    // SAFETY: the advice changes only how memory is mapped, not its contents, and the call fails
    // for a range that is not mapped.
    unsafe { libc::madvise(start as *mut libc::c_void, len, advice) == 0 }
}

#[cfg(not(target_os = "linux"))]
fn madvise(_start: usize, _len: usize, _advice: i32) -> bool {
    false
}

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "a hint")]
#[inline]
fn hint(at: *const i8) {
    use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
    // SAFETY: prefetching is allowed at any address.
    unsafe { _mm_prefetch::<_MM_HINT_T0>(at) }
}

#[cfg(not(target_arch = "x86_64"))]
#[inline]
fn hint(_at: *const i8) {}
