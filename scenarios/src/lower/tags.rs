//! Reads node metadata: `tags` or `meta_bytes`.
//!
//! In Serf, a node's metadata is its encoded tags. If only the size is known, the node gets one tag
//! named `meta`, padded to that size.

use wavetank_protocol::serf::{
    payloads::Tags,
    tags::{META_MAX_SIZE, encoded_len, filler},
};

use crate::{
    read::{Fields, Scalar, Value},
    resolved::ResolvedValue,
};

/// Encoded size of the `meta` tag with an empty value.
pub(crate) const MIN_META: u64 = 8;

/// A node's metadata, given as a size or as Serf tags.
#[derive(Clone, Default)]
pub(crate) struct Metadata {
    pub meta_bytes: u64,
    pub tags: Tags,
}

impl Metadata {
    /// Reads `meta_bytes` and `tags` of the cluster or of a group. If either is given, neither is
    /// inherited.
    pub fn read(fields: &mut Fields<'_>, inherited: &Self) -> Self {
        let serf = fields.whole.cx.has_serf();
        let tags = fields.value("tags").and_then(|value| {
            if serf == Some(false) {
                let help =
                    "use `meta_bytes: 64` for metadata without Serf, or `labels` for selectors";
                value.error_with_help(
                    "`tags` requires Serf",
                    "use a preset such as `serf-lan`",
                    help,
                );
                return None;
            }
            read_tags(&value)
        });
        let default = if tags.is_some() { 0 } else { inherited.meta_bytes };
        let meta_bytes = fields.or_value("meta_bytes", default);
        let at = fields.at("meta_bytes");
        if meta_bytes > 0 && tags.as_ref().is_some_and(|tags| !tags.is_empty()) {
            let message = "`meta_bytes` and `tags` are mutually exclusive";
            at.error(message, "remove one of them");
        }
        if fields.has("meta_bytes") {
            check_min_meta(&at, meta_bytes);
        }
        let given = fields.has("meta_bytes");
        let tags = tags.unwrap_or_else(|| if given { Tags::new() } else { inherited.tags.clone() });
        if serf == Some(true) {
            fields.put("tags", resolved(&tags));
        }
        Self { meta_bytes, tags }
    }

    /// Returns the metadata size in bytes and the tags. `serf` is whether the nodes run Serf.
    pub fn resolve(&self, serf: bool) -> (u16, Tags) {
        if !serf {
            return (self.meta_bytes as u16, Tags::new());
        }
        let tags =
            if self.meta_bytes > 0 { filler(self.meta_bytes, "") } else { self.tags.clone() };
        (encoded_len(&tags) as u16, tags)
    }
}

/// Reports a metadata size that is too small for a Serf tag.
pub(crate) fn check_min_meta(value: &Value<'_>, meta_bytes: u64) {
    if value.cx.has_serf() == Some(true) && (1..MIN_META).contains(&meta_bytes) {
        let message = "too small to hold an encoded Serf tag";
        value.error(message, format!("must be 0 or at least {MIN_META}"));
    }
}

/// Reads tags and reports an error if they exceed the size limit (`serf/serf.go: setTags`).
pub(crate) fn read_tags(value: &Value<'_>) -> Option<Tags> {
    let tags = texts(value, "tags such as `{role: web}`")?;
    let len = encoded_len(&tags);
    if len as usize > META_MAX_SIZE {
        let message = format!("encoded tags exceed {META_MAX_SIZE} bytes");
        value.error(message, format!("these tags encode to {len} bytes"));
    }
    Some(tags)
}

/// Reads a map of strings, sorted by key.
pub(crate) fn texts(value: &Value<'_>, what: &str) -> Option<Tags> {
    if !value.is_map() {
        return value.expected(what);
    }
    let pairs = value.node.pairs().iter();
    let texts = pairs.filter_map(|p| Some((p.key.clone(), String::read(&value.value_of(p))?)));
    let mut texts: Tags = texts.collect();
    texts.sort();
    Some(texts)
}

/// Returns a map of strings in canonical form.
pub(crate) fn resolved(texts: &Tags) -> ResolvedValue {
    ResolvedValue::Map(
        texts.iter().map(|(k, v)| (k.clone(), ResolvedValue::Text(v.clone()))).collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lower::cluster::MAX_META;

    #[test]
    fn padding_can_produce_every_metadata_length() {
        for len in MIN_META..=MAX_META {
            assert_eq!(u64::from(encoded_len(&filler(len, ""))), len);
        }
    }
}
