//! The LZW string table and the loop that converts bytes to codes.
//!
//! A string is represented in 20 bits as its prefix's code plus one byte. The table is a hash table
//! with open addressing.

use super::{CLEAR, END, LAST_CODE, MIN_WIDTH};

/// Size of the table: twice the number of codes, so that searches are short.
const SLOTS: usize = 1 << SLOT_BITS;
const SLOT_BITS: u32 = 13;
/// Marks a vacant slot.
const FREE: u32 = u32::MAX;
/// A placeholder for the empty string, which has no code.
const EMPTY: u32 = LAST_CODE + 1;

/// A consumer of LZW codes.
pub(super) trait Sink {
    /// Consumes a code of `width` bits.
    fn put(&mut self, code: u32, width: u32);
}

/// The table of strings.
#[derive(Clone, Debug)]
pub(super) struct Strings {
    /// `prefix:12 ‖ byte:8 ‖ code:12`, or [`FREE`].
    slots: Box<[u32; SLOTS]>,
    /// The occupied slots. Most inputs are short and use very few.
    used: Vec<u16>,
}

impl Default for Strings {
    fn default() -> Self {
        let slots = vec![FREE; SLOTS].into_boxed_slice();
        let slots = slots.try_into().expect("as many slots as were asked for");
        Self { slots, used: Vec::with_capacity(LAST_CODE as usize) }
    }
}

impl Strings {
    fn clear(&mut self) {
        for slot in self.used.drain(..) {
            self.slots[usize::from(slot)] = FREE;
        }
    }
}

/// The state of a walk through the input.
#[derive(Clone, Copy, Debug)]
pub(super) struct Walk {
    /// The code for the string that has been read but not yet written.
    current: u32,
    /// The last code that was assigned; the next is one more.
    last: u32,
    width: u32,
}

impl Walk {
    /// Begins a new output.
    pub(super) fn start(strings: &mut Strings, sink: &mut impl Sink) -> Self {
        strings.clear();
        sink.put(CLEAR, MIN_WIDTH);
        Self { current: EMPTY, last: END, width: MIN_WIDTH }
    }

    /// Reads a byte.
    #[expect(clippy::inline_always, reason = "a call for each byte takes as long as the search")]
    #[inline(always)]
    pub(super) fn step(&mut self, strings: &mut Strings, byte: u8, sink: &mut impl Sink) {
        let string = self.current << 8 | u32::from(byte);
        let mut slot = (string.wrapping_mul(0x9e37_79b1) >> (32 - SLOT_BITS)) as usize;
        loop {
            let entry = strings.slots[slot];
            if entry >> 12 == string {
                self.current = entry & 0xfff;
                return;
            }
            if entry == FREE {
                break;
            }
            slot = (slot + 1) % SLOTS;
        }
        if self.current != EMPTY {
            strings.slots[slot] = string << 12 | (self.last + 1);
            strings.used.push(slot as u16);
            sink.put(self.current, self.width);
            self.assign_code(strings, sink);
        }
        self.current = byte.into();
    }

    /// Writes the last string and the end code.
    pub(super) fn finish(mut self, strings: &mut Strings, sink: &mut impl Sink) {
        if self.current != EMPTY {
            sink.put(self.current, self.width);
            self.assign_code(strings, sink);
        }
        sink.put(END, self.width);
    }

    /// Returns the number of bits that [`Self::finish`] would write.
    pub(super) fn bits_to_finish(self) -> u32 {
        if self.current == EMPTY {
            return self.width;
        }
        let next = self.last + 1;
        if next == LAST_CODE {
            self.width + self.width + MIN_WIDTH
        } else {
            self.width + self.width + u32::from(next == 1 << self.width)
        }
    }

    /// Assigns the next code. If none is left, clears the table.
    #[inline]
    fn assign_code(&mut self, strings: &mut Strings, sink: &mut impl Sink) {
        self.last += 1;
        self.width += u32::from(self.last == 1 << self.width);
        if self.last == LAST_CODE {
            sink.put(CLEAR, self.width);
            strings.clear();
            (self.last, self.width) = (END, MIN_WIDTH);
        }
    }
}
