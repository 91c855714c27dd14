//! Query filters, which select the members that answer a query
//! (`serf/query.go: shouldProcessQuery`; serf 5.4).

use regex_lite::Regex;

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
                let value = tags.iter().find(|(k, _)| k == tag).map_or("", |(_, v)| v.as_str());
                compiled.as_ref().is_some_and(|regex| regex.is_match(value))
            }
        }
    }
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
            assert_eq!(Filter::tag(tag, expression).accepts("n", &tags), accepted, "{expression}");
        }
        let nodes = Filter::Nodes(vec!["a".into(), "b".into()]);
        assert!(nodes.accepts("b", &[]) && !nodes.accepts("c", &[]));
    }
}
