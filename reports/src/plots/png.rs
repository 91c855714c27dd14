//! Writes PNG files, with three bytes for each pixel.

use miniz_oxide::deflate::compress_to_vec_zlib;
use wavetank_protocol::wire::crc::crc32;

const SIGNATURE: &[u8] = b"\x89PNG\r\n\x1a\n";
/// Eight bits of red, green and blue, without interlacing.
const TRUE_COLOUR: [u8; 5] = [8, 2, 0, 0, 0];
/// The filter `Up`: each line is written as its difference from the one above, since plots have
/// many equal lines.
const UP: u8 = 2;
/// The compression level. Higher levels barely reduce the file size.
const LEVEL: u8 = 6;

/// Encodes row-major RGB pixels as a PNG, with `software` in its metadata.
pub(super) fn encode(width: u32, height: u32, pixels: &[u8], software: &str) -> Vec<u8> {
    let line = width as usize * 3;
    let mut lines = Vec::with_capacity(pixels.len() + height as usize);
    let first = vec![0; line];
    let mut above = &first[..];
    for here in pixels.chunks_exact(line) {
        lines.push(UP);
        lines.extend(here.iter().zip(above).map(|(here, above)| here.wrapping_sub(*above)));
        above = here;
    }
    let mut out = SIGNATURE.to_vec();
    let size = [width.to_be_bytes(), height.to_be_bytes()].concat();
    chunk(*b"IHDR", &[&size[..], &TRUE_COLOUR].concat(), &mut out);
    chunk(*b"tEXt", &[b"Software\0", software.as_bytes()].concat(), &mut out);
    chunk(*b"IDAT", &compress_to_vec_zlib(&lines, LEVEL), &mut out);
    chunk(*b"IEND", &[], &mut out);
    out
}

/// Appends a chunk: its length, its kind, its data, and a checksum of the latter two.
fn chunk(kind: [u8; 4], data: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(&(data.len() as u32).to_be_bytes());
    let start = out.len();
    out.extend_from_slice(&kind);
    out.extend_from_slice(data);
    let sum = crc32(&out[start..]);
    out.extend_from_slice(&sum.to_be_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_pixels_round_trip_through_a_decoder() {
        let pixels: Vec<u8> = (0..7 * 5 * 3).map(|i| (i * i % 251) as u8).collect();
        let file = encode(7, 5, &pixels, "a tank");
        let mut reader = png::Decoder::new(std::io::Cursor::new(file))
            .read_info()
            .expect("the PNG header is valid");
        let mut read = vec![0; reader.output_buffer_size().expect("the PNG size fits in memory")];
        let info = reader.next_frame(&mut read).expect("the PNG frame decodes");
        assert_eq!((info.width, info.height, read), (7, 5, pixels));
        let text = &reader.info().uncompressed_latin1_text[0];
        assert_eq!((&text.keyword[..], &text.text[..]), ("Software", "a tank"));
    }
}
