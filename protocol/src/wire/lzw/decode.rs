//! LZW decompression.
//!
//! Each new code represents the previous code's string plus one byte. Both are already in the
//! output, so the table stores output positions. A code can be used immediately after it is
//! defined, before its last byte is written. In that case, the copy reads a byte that it just
//! wrote.

use super::{CLEAR, END, LAST_CODE, MIN_WIDTH};
use crate::wire::Malformed;

/// Decompresses `input` and appends the result to `out`. Fails if the input is invalid or the
/// result exceeds `limit` bytes.
///
/// Input after the end code is ignored. After an error, `out` contains the data decompressed so
/// far.
pub fn decode(input: &[u8], limit: u32, out: &mut Vec<u8>) -> Result<(), Malformed> {
    let base = out.len();
    // The start and length of each code's string in `out`.
    let mut strings = vec![(0, 0); LAST_CODE as usize + 1];
    let mut highest = END;
    let mut width = MIN_WIDTH;
    let mut bits = BitReader { input: input.iter(), pending: 0, count: 0 };
    loop {
        let code = bits.next(width)?;
        let start = out.len();
        let (from, len) = match code {
            CLEAR => {
                highest = END;
                width = MIN_WIDTH;
                continue;
            }
            END => return Ok(()),
            0..CLEAR => (start, 1),
            known if known <= highest => strings[known as usize],
            unknown => return Err(Malformed::Code(unknown as u16)),
        };
        if start - base + len > limit as usize {
            return Err(Malformed::TooLarge { limit });
        }
        if code < CLEAR {
            out.push(code as u8);
        } else {
            append(out, from, len);
        }
        if highest < LAST_CODE {
            highest += 1;
            strings[highest as usize] = (start, len + 1);
            width += u32::from(highest == 1 << width);
        }
    }
}

/// Appends a copy of `out[from..from + len]`. The last source byte may be the first byte appended.
fn append(out: &mut Vec<u8>, from: usize, len: usize) {
    if from + len <= out.len() {
        out.extend_from_within(from..from + len);
    } else {
        for i in from..from + len {
            let byte = out[i];
            out.push(byte);
        }
    }
}

struct BitReader<'a> {
    input: std::slice::Iter<'a, u8>,
    pending: u32,
    count: u32,
}

impl BitReader<'_> {
    fn next(&mut self, width: u32) -> Result<u32, Malformed> {
        while self.count < width {
            let &byte = self.input.next().ok_or(Malformed::Unfinished)?;
            self.pending |= u32::from(byte) << self.count;
            self.count += 8;
        }
        let code = self.pending & ((1 << width) - 1);
        self.pending >>= width;
        self.count -= width;
        Ok(code)
    }
}
