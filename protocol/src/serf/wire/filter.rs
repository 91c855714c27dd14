//! Query filters. Each is a byte string that contains a type byte and a msgpack value
//! (`serf/messages.go: filterType`).

use super::{Text, decode_record};
use crate::{
    config::Compat,
    wire::{
        Malformed,
        message::record,
        msgpack::{Reader, Value, Writer},
    },
};

/// A filter that selects the members that answer a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Filter<'a> {
    /// Members with these names (`filterNode`).
    Nodes(Vec<Text<'a>>),
    /// Members with a matching tag.
    Tag(TagFilter<'a>),
}

/// Matches the value of a tag against a regular expression (`filterTag`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TagFilter<'a> {
    /// The tag name.
    pub tag: Text<'a>,
    /// The regular expression.
    pub expr: Text<'a>,
}

record!(TagFilter<'a> { b"Tag" => tag, b"Expr" => expr });

impl<'a> Filter<'a> {
    /// Decodes a filter. A malformed filter rejects all members. An empty filter makes Serf panic,
    /// but is treated as malformed here.
    pub fn decode(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (&first, body) = bytes.split_first().ok_or(Malformed::Truncated)?;
        match first {
            0 => Reader::new(body).array().map(Self::Nodes),
            1 => decode_record(body).map(Self::Tag),
            other => Err(Malformed::Kind(other)),
        }
    }

    /// Appends the filter with its type byte.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut writer = Writer::new(out, Compat::Head);
        match self {
            Self::Nodes(names) => {
                writer.byte(0);
                names.write(&mut writer);
            }
            Self::Tag(filter) => writer.message(1, filter),
        }
    }
}
