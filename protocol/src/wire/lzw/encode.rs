//! LZW compression and compressed length measurement.

use super::walk::{Sink, Strings, Walk};

/// An LZW compressor. Reuse it to avoid reallocating its table.
#[derive(Clone, Debug, Default)]
pub struct Encoder {
    strings: Strings,
}

impl Encoder {
    /// Compresses `input` and appends the result to `out`.
    pub fn encode(&mut self, input: &[u8], out: &mut Vec<u8>) {
        let mut bits = BitWriter { out, pending: 0, count: 0 };
        let mut walk = Walk::start(&mut self.strings, &mut bits);
        for &byte in input {
            walk.step(&mut self.strings, byte, &mut bits);
        }
        walk.finish(&mut self.strings, &mut bits);
        bits.flush();
    }

    /// Returns the number of bytes that [`Self::encode`] would append.
    pub fn encoded_len(&mut self, input: &[u8]) -> u32 {
        let mut count = BitCounter(0);
        let mut walk = Walk::start(&mut self.strings, &mut count);
        for &byte in input {
            walk.step(&mut self.strings, byte, &mut count);
        }
        count.bytes_with(walk.bits_to_finish())
    }
}

/// Incrementally measures the compressed length of a growing input.
#[derive(Clone, Debug)]
pub struct Meter {
    strings: Strings,
    walk: Walk,
    count: BitCounter,
}

impl Default for Meter {
    /// Creates a meter with no input.
    fn default() -> Self {
        let (mut strings, mut count) = (Strings::default(), BitCounter(0));
        Self { walk: Walk::start(&mut strings, &mut count), strings, count }
    }
}

impl Meter {
    /// Resets the meter but keeps the table's allocation.
    pub fn clear(&mut self) {
        self.count = BitCounter(0);
        self.walk = Walk::start(&mut self.strings, &mut self.count);
    }

    /// Adds more input.
    pub fn feed(&mut self, input: &[u8]) {
        let (mut walk, mut count) = (self.walk, self.count);
        for &byte in input {
            walk.step(&mut self.strings, byte, &mut count);
        }
        (self.walk, self.count) = (walk, count);
    }

    /// Returns the compressed length in bytes of the input so far.
    pub fn len_if_finished(&self) -> u32 {
        self.count.bytes_with(self.walk.bits_to_finish())
    }
}

/// Adds up the widths of codes.
#[derive(Clone, Copy, Debug)]
struct BitCounter(u64);

impl BitCounter {
    /// Length in bytes with `bits` more bits.
    fn bytes_with(self, bits: u32) -> u32 {
        (self.0 + u64::from(bits)).div_ceil(8) as u32
    }
}

impl Sink for BitCounter {
    #[inline]
    fn put(&mut self, _code: u32, width: u32) {
        self.0 += u64::from(width);
    }
}

/// Writes codes as bytes, the first code in the lowest bits.
struct BitWriter<'o> {
    out: &'o mut Vec<u8>,
    pending: u32,
    count: u32,
}

impl BitWriter<'_> {
    fn flush(self) {
        if self.count > 0 {
            self.out.push(self.pending as u8);
        }
    }
}

impl Sink for BitWriter<'_> {
    #[inline]
    fn put(&mut self, code: u32, width: u32) {
        self.pending |= code << self.count;
        self.count += width;
        while self.count >= 8 {
            self.out.push(self.pending as u8);
            self.pending >>= 8;
            self.count -= 8;
        }
    }
}
