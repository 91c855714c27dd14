//! Memory access hints for the CPU.
//!
//! Consecutive events involve different nodes, whose memory is rarely cached. Prefetching a few
//! events ahead hides most of the latency, and does not affect results.
//!
//! A CPU tracks about 20 cache misses at a time and drops further prefetches. A prefetch also stalls
//! until its address is translated. Prefetch in bursts of 10 to 20 cache lines, with work in between.

use std::{hint::black_box, ops::Range};

/// The cache line size in bytes.
const CACHE_LINE: usize = 64;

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
