//! Tags as memberlist's metadata: a byte and a map (`serf/serf.go: encodeTags`; serf 8).

use super::Text;
use crate::{
    config::Compat,
    wire::{
        Malformed,
        msgpack::{Reader, Writer},
    },
};

/// The first byte of metadata that are tags (`tagMagicByte`).
pub const MAGIC: u8 = 0xff;

/// Appends tags in the given order. The original's order is random; here tags are sorted by key.
pub fn encode(tags: &[(Text<'_>, Text<'_>)], out: &mut Vec<u8>) {
    let mut writer = Writer::new(out, Compat::Head);
    writer.byte(MAGIC);
    writer.map_header(tags.len());
    for text in tags.iter().flat_map(|(key, value)| [key, value]) {
        writer.text(text);
    }
}

/// Decodes the tags in metadata, in their order. Metadata without the magic byte are the value of
/// the tag `role`.
pub fn decode(meta: &[u8]) -> Result<Vec<(Text<'_>, Text<'_>)>, Malformed> {
    match meta.split_first() {
        Some((&MAGIC, body)) => Reader::new(body).map_entries(),
        _ => Ok(vec![(b"role"[..].into(), meta.into())]),
    }
}
