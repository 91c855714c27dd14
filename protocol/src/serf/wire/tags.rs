//! Tags encoded as memberlist metadata: a magic byte followed by a map (`serf/serf.go: encodeTags`;
//! serf 8).

use super::Text;
use crate::{
    config::Compat,
    wire::{
        Malformed,
        msgpack::{Reader, Writer},
    },
};

/// The first byte of metadata that contains tags (`tagMagicByte`).
pub const MAGIC: u8 = 0xff;

/// Appends tags in the given order. Serf's order is random; the model sorts tags by key.
pub fn encode(tags: &[(Text<'_>, Text<'_>)], out: &mut Vec<u8>) {
    let mut writer = Writer::new(out, Compat::Head);
    writer.byte(MAGIC);
    writer.map_header(tags.len());
    for text in tags.iter().flat_map(|(key, value)| [key, value]) {
        writer.text(text);
    }
}

/// Decodes the tags in metadata, preserving their order. Metadata without the magic byte is treated
/// as the value of the `role` tag.
pub fn decode(meta: &[u8]) -> Result<Vec<(Text<'_>, Text<'_>)>, Malformed> {
    match meta.split_first() {
        Some((&MAGIC, body)) => Reader::new(body).map_entries(),
        _ => Ok(vec![(b"role"[..].into(), meta.into())]),
    }
}
