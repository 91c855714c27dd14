//! Query filters, which select the members that answer a query
//! (`serf/query.go: shouldProcessQuery`; serf 5.4).

use regex_lite::{Regex, RegexBuilder};
use rustc_hash::FxHashMap;

use super::wire;

/// The maximum size of a received expression once it is compiled, in bytes.
const MAX_COMPILED_BYTES: usize = 1 << 18;
/// The maximum number of groups in such an expression. Matching needs memory for each group and state.
const MAX_GROUPS: usize = 32;

/// A query filter.
#[derive(Clone, Debug)]
pub enum Filter {
    /// Accepts the members with these names.
    Nodes(Vec<String>),
    /// Accepts members whose tag value matches an unanchored regular expression. A missing tag has
    /// an empty value.
    Tag {
        /// The tag name.
        tag: String,
        /// The expression, as written.
        expression: String,
        /// The compiled expression, or `None` if it is invalid. An invalid expression rejects all
        /// members.
        compiled: Option<Regex>,
    },
    /// A filter as it was received from the network. Its compiled form can be thousands of times
    /// larger, so only its results are kept
    /// ([`PayloadTable::accepts`](super::payloads::PayloadTable::accepts)). A malformed filter
    /// rejects all members.
    Encoded(Vec<u8>),
}

impl Filter {
    /// Creates a tag filter.
    pub fn tag(tag: &str, expression: &str) -> Self {
        let compiled = Regex::new(expression).ok();
        Self::Tag { tag: tag.to_owned(), expression: expression.to_owned(), compiled }
    }

    /// Returns whether the filter accepts a member with the given name and tags.
    pub fn accepts(&self, name: &str, tags: &[(String, String)]) -> bool {
        match self {
            Self::Nodes(names) => names.iter().any(|n| n == name),
            Self::Tag { tag, compiled, .. } => {
                compiled.as_ref().is_some_and(|regex| regex.is_match(value(tags, tag.as_bytes())))
            }
            Self::Encoded(bytes) => match wire::Filter::decode(bytes) {
                Ok(wire::Filter::Nodes(names)) => names.iter().any(|n| **n == *name.as_bytes()),
                Ok(wire::Filter::Tag(wire::TagFilter { tag, expr })) => {
                    compile_received(&expr).is_some_and(|regex| regex.is_match(value(tags, &tag)))
                }
                Err(_) => false,
            },
        }
    }

    /// Returns the tag and expression, if this is a tag filter from the network.
    pub(super) fn received_tag(&self) -> Option<wire::TagFilter<'_>> {
        let Self::Encoded(bytes) = self else { return None };
        match wire::Filter::decode(bytes).ok()? {
            wire::Filter::Tag(filter) => Some(filter),
            wire::Filter::Nodes(_) => None,
        }
    }

    /// Returns the filter in wire format.
    pub fn encode(&self) -> Vec<u8> {
        let filter = match self {
            Self::Nodes(names) => {
                wire::Filter::Nodes(names.iter().map(|name| name.as_bytes().into()).collect())
            }
            Self::Tag { tag, expression, .. } => {
                let (tag, expr) = (tag.as_bytes().into(), expression.as_bytes().into());
                wire::Filter::Tag(wire::TagFilter { tag, expr })
            }
            Self::Encoded(bytes) => return bytes.clone(),
        };
        let mut out = Vec::new();
        filter.encode(&mut out);
        out
    }
}

/// Removes the candidates whose tags a received filter rejects. The expression is compiled once,
/// and matched once against each distinct value.
pub(super) fn retain_accepted<T>(
    filter: &wire::TagFilter<'_>,
    candidates: &mut Vec<(T, &[(String, String)])>,
) {
    let (regex, mut results) = (compile_received(&filter.expr), FxHashMap::default());
    candidates.retain(|&(_, tags)| {
        let value = value(tags, &filter.tag);
        *results.entry(value).or_insert_with(|| regex.as_ref().is_some_and(|r| r.is_match(value)))
    });
}

/// Compiles an expression from the network, or returns `None` if it is invalid or too large.
fn compile_received(expression: &[u8]) -> Option<Regex> {
    let mut builder = RegexBuilder::new(&String::from_utf8_lossy(expression));
    let regex = builder.size_limit(MAX_COMPILED_BYTES).build().ok()?;
    (regex.captures_len() <= MAX_GROUPS).then_some(regex)
}

/// Returns a tag's value, which is empty if the tag is missing.
fn value<'t>(tags: &'t [(String, String)], tag: &[u8]) -> &'t str {
    tags.iter().find(|(key, _)| key.as_bytes() == tag).map_or("", |(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_is_not_anchored_and_a_missing_tag_is_empty() {
        let tags = [("role", "web-front"), ("city", "Köln")];
        let tags = tags.map(|(tag, value)| (tag.to_owned(), value.to_owned()));
        for (tag, expression, accepted) in [
            ("role", "web", true),
            ("role", "front", true),
            ("role", "^web$", false),
            ("role", "^web", true),
            ("dc", "^$", true),
            ("dc", "east", false),
            ("role", "(", false),
            // As in Go, `\w` matches ASCII characters only.
            ("city", r"^\w+$", false),
            ("city", r"(?i)^k\D+N$", true),
        ] {
            let filter = Filter::tag(tag, expression);
            for filter in [Filter::Encoded(filter.encode()), filter] {
                assert_eq!(filter.accepts("n", &tags), accepted, "{expression}");
            }
        }
        let nodes = Filter::Nodes(vec!["a".into(), "b".into()]);
        assert!(nodes.accepts("b", &[]) && !nodes.accepts("c", &[]));
    }
}
