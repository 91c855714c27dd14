//! LZW compatible with Go's `compress/lzw`: least significant bit first, 8-bit literals, and codes
//! of up to 12 bits (memberlist 12.5).
//!
//! The simulation needs the exact length of Go's output, so it must produce the same codes.
//! `Walk::step` converts input to codes. An [`Encoder`] writes the codes, and a [`Meter`] only sums
//! their widths.
//!
//! ```text
//! codes 0 to 255   one byte
//!       256        clear: empty the table and reset the code width to 9 bits
//!       257        end of data
//!       258 ...    strings, in order of first occurrence
//! ```
//!
//! Codes are just wide enough for the highest code assigned so far, and at least 9 bits. Instead of
//! assigning 4095, the encoder writes 256.

mod decode;
mod encode;
mod walk;

pub use decode::decode;
pub use encode::{Encoder, Meter};

/// The code that clears the table.
const CLEAR: u32 = 256;
/// The code that ends the data.
const END: u32 = 257;
/// Width of the first codes in bits.
const MIN_WIDTH: u32 = 9;
/// The highest 12-bit code. It is never used, because the table is cleared instead.
const LAST_CODE: u32 = 4095;
