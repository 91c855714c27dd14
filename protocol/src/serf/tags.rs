//! Tags, which are encoded as a member's metadata (`serf/serf.go: encodeTags`; serf 8).

use super::{payloads::Tags, wire};

/// Maximum size of the encoded tags, in bytes (`memberlist.MetaMaxSize`).
pub const META_MAX_SIZE: usize = 512;

/// The Serf protocol version whose metadata is just the value of the [`ROLE`] tag.
pub const ROLE_ONLY_PROTOCOL: u8 = 2;
/// The only tag that [`ROLE_ONLY_PROTOCOL`] supports.
pub const ROLE: &str = "role";

/// Encodes `tags` as metadata, in the given order.
pub fn encode(tags: &Tags) -> Vec<u8> {
    let mut out = Vec::new();
    let texts = tags.iter().map(|(key, value)| (key.as_bytes().into(), value.as_bytes().into()));
    wire::tags::encode(&texts.collect::<Vec<_>>(), &mut out);
    out
}

/// Returns the length of `tags` when encoded as metadata, in bytes.
pub fn encoded_len(tags: &Tags) -> u32 {
    encode(tags).len() as u32
}

/// Returns a single filler tag that encodes to `meta_bytes` bytes. Its value ends in `end` if there
/// is room.
///
/// A string header grows by two bytes at length 32, so two sizes can only be reached by lengthening
/// the tag name.
pub fn filler(meta_bytes: u64, end: &str) -> Tags {
    let mut name = "meta".to_owned();
    loop {
        let one_tag = |len: usize| {
            let value = "x".repeat(len) + end;
            vec![(name.clone(), value[value.len() - len..].to_owned())]
        };
        let spare = meta_bytes.saturating_sub(u64::from(encoded_len(&one_tag(0)))) as usize;
        let fits = |len: &usize| u64::from(encoded_len(&one_tag(*len))) == meta_bytes;
        let len = [spare, spare.saturating_sub(2)].into_iter().find(fits);
        match len {
            Some(len) => return one_tag(len),
            None if name.len() < 16 => name.push('_'),
            None => return one_tag(spare),
        }
    }
}
