//! The compression layer: `09 ‖ {Algo: 0, Buf: lzw}` (memberlist 12.5).
//!
//! This layer compresses every TCP message, but compresses a UDP packet only if that makes it
//! smaller.

use std::borrow::Cow;

use super::{
    Malformed, len,
    lzw::{self, Encoder},
    message::Compress,
    msgpack::Reader,
};

/// The maximum length of a decompressed TCP message in bytes.
pub const MAX_DECOMPRESSED: u32 = 41_943_040;

/// Compression never shrinks a message of up to this many bytes. `k` 9-bit codes represent at most
/// `k (k + 1) / 2` bytes, the clear and end codes add 18 bits, and the enclosing record adds 13
/// bytes.
pub const MAX_INCOMPRESSIBLE: u32 = 24;

/// Returns the length of a UDP message after compression, or its original length if that is
/// smaller.
pub fn compressed_packet_len(raw: &[u8], encoder: &mut Encoder) -> u32 {
    compressed_stream_len(raw, encoder).min(raw.len() as u32)
}

/// Returns the length of a TCP message after compression, which may exceed its original length.
pub fn compressed_stream_len(raw: &[u8], encoder: &mut Encoder) -> u32 {
    len::compress_len(encoder.encoded_len(raw))
}

/// Compresses `message` and appends the result to `out`.
pub fn wrap(message: &[u8], encoder: &mut Encoder, out: &mut Vec<u8>) {
    let mut buffer = Vec::new();
    encoder.encode(message, &mut buffer);
    Compress { algorithm: 0, buffer: Some(Cow::Owned(buffer)) }.encode(out);
}

/// Appends `message` to `out`, compressed if that makes it smaller.
pub fn wrap_if_shorter(message: &[u8], encoder: &mut Encoder, out: &mut Vec<u8>) {
    if (compressed_packet_len(message, encoder) as usize) < message.len() {
        wrap(message, encoder, out);
    } else {
        out.extend_from_slice(message);
    }
}

/// Decompresses a message of at most `limit` bytes. `body` is the data after the type byte.
pub fn decompress(body: &[u8], limit: u32) -> Result<Vec<u8>, Malformed> {
    let Compress { algorithm, buffer } = Reader::new(body).record()?;
    if algorithm != 0 {
        return Err(Malformed::Algorithm(algorithm));
    }
    let mut message = Vec::new();
    lzw::decode(buffer.as_deref().unwrap_or_default(), limit, &mut message)?;
    Ok(message)
}
