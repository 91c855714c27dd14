//! Parses YAML into a tree with source spans.
//!
//! This is the only module that uses the YAML parser. Parsers for other formats build the same
//! tree. Depth, node count and input size are limited, which prevents alias bombs and makes
//! recursion safe. Scalars stay as text until a reader interprets them, so `no` never becomes a
//! boolean by accident.

use std::{collections::BTreeMap, ops::Range};

use granit_parser::{Event, Parser, ScalarStyle, StrInput, StructureStyle};

use crate::problem::{MAX_KEPT, Problem, Severity, SourceMap, SourceSpan};

/// Maximum input size in bytes.
const MAX_BYTES: usize = crate::files::MAX_FILE_BYTES as usize;
/// Maximum number of nodes in a tree.
const MAX_TREE_NODES: usize = 1_000_000;
/// Maximum nesting depth, for all formats.
pub const MAX_DEPTH: usize = 48;

/// A value with its source span. It does not implement `Debug`, because it may contain secrets.
#[derive(Clone)]
pub struct Node {
    /// The value's location in the source.
    pub span: SourceSpan,
    /// The value's type and contents.
    pub kind: NodeKind,
}

/// The type and contents of a value.
#[derive(Clone)]
pub enum NodeKind {
    /// An empty value, `null` or `~`.
    Null,
    /// A scalar, not yet interpreted.
    Scalar {
        /// The text, with escapes resolved.
        text: String,
        /// Whether the scalar is unquoted.
        plain: bool,
    },
    /// A list.
    List(Vec<Node>),
    /// A map, in file order. Keys are unique in YAML but may repeat in other formats.
    Map(Vec<Pair>),
}

/// A key with its value.
#[derive(Clone)]
pub struct Pair {
    /// The key.
    pub key: String,
    /// The key's location in the source.
    pub key_span: SourceSpan,
    /// The value.
    pub value: Node,
}

impl Node {
    /// Describes the value for a message: a scalar's text, or the type of any other value.
    pub fn describe(&self) -> String {
        match &self.kind {
            NodeKind::Scalar { text, .. } => format!("`{}`", crate::spell::shorten(text)),
            _ => self.type_name().to_owned(),
        }
    }

    /// Returns the value's type, for messages that must not reveal its contents.
    pub fn type_name(&self) -> &'static str {
        match &self.kind {
            NodeKind::Null => "no value",
            NodeKind::Scalar { plain: false, .. } => "a string",
            NodeKind::Scalar { text, .. } if matches!(text.as_str(), "true" | "false") => {
                "a boolean"
            }
            NodeKind::Scalar { text, .. } if text.starts_with(char::is_alphabetic) => {
                "an unquoted string"
            }
            NodeKind::Scalar { .. } => "a number",
            NodeKind::List(_) => "a list",
            NodeKind::Map(_) => "a map",
        }
    }

    /// Returns the text if this is a scalar.
    pub fn text(&self) -> Option<&str> {
        match &self.kind {
            NodeKind::Scalar { text, .. } => Some(text),
            _ => None,
        }
    }

    /// Returns the text if this is an unquoted scalar.
    pub fn plain(&self) -> Option<&str> {
        match &self.kind {
            NodeKind::Scalar { text, plain: true } => Some(text),
            _ => None,
        }
    }

    /// Wraps this value in a map with a single key.
    #[must_use]
    pub fn nested_under(self, key: &str) -> Self {
        let span = self.span;
        let pair = Pair { key: key.to_owned(), key_span: span, value: self };
        Self { span, kind: NodeKind::Map(vec![pair]) }
    }

    /// Returns a map's pairs, or an empty slice for any other type.
    pub fn pairs(&self) -> &[Pair] {
        if let NodeKind::Map(pairs) = &self.kind { pairs } else { &[] }
    }

    /// Returns a list's items or a map's values.
    pub fn children(&self) -> impl Iterator<Item = &Self> {
        let items = if let NodeKind::List(items) = &self.kind { items.as_slice() } else { &[] };
        items.iter().chain(self.pairs().iter().map(|pair| &pair.value))
    }

    /// Returns the first pair with exactly this key.
    pub fn pair(&self, key: &str) -> Option<&Pair> {
        self.pairs().iter().find(|pair| pair.key == key)
    }

    /// Returns the last value for a key, ignoring case as Go's decoders do.
    pub fn get(&self, key: &str) -> Option<&Self> {
        let same = |pair: &&Pair| pair.key.eq_ignore_ascii_case(key);
        self.pairs().iter().rev().find(same).map(|pair| &pair.value)
    }
}

/// A syntax error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// The byte range in the source text.
    pub at: Range<usize>,
    /// The error message.
    pub message: String,
    /// A short label shown under the highlight.
    pub label: String,
    /// A suggested fix. May be empty.
    pub help: String,
}

impl SyntaxError {
    /// Creates an error without help text.
    pub fn new(at: Range<usize>, message: impl Into<String>, label: impl Into<String>) -> Self {
        Self { at, message: message.into(), label: label.into(), help: String::new() }
    }
}

/// Parses text number `index`, starting at byte `from`, and adds errors to `problems`. Empty input
/// gives `Null`. For a duplicate key, the first value is kept. Any other error returns `None`.
pub(crate) fn parse(
    texts: &SourceMap,
    index: usize,
    from: usize,
    problems: &mut Vec<Problem>,
) -> Option<Node> {
    let text = &texts.all.get(index)?.1;
    let (documents, errors) = documents(text, index, from..text.len(), false);
    problems.extend(errors.into_iter().map(|error| {
        let span = SourceSpan { text_index: index, from: error.at.start, to: error.at.end };
        let help = Some(error.help.as_str()).filter(|help| !help.is_empty());
        Problem::new(texts, Severity::Error, span, &error.message, &error.label, help)
    }));
    let nothing =
        Node { span: SourceSpan { text_index: index, from, to: from }, kind: NodeKind::Null };
    Some(documents?.pop().unwrap_or(nothing))
}

/// Parses the YAML documents in a range of `text`, which is text number `index` in a [`SourceMap`].
///
/// Duplicate keys are returned as errors, and the first value is kept. Any other error stops
/// parsing and returns no documents. If `allows_tags_and_documents` is set, multiple documents are
/// allowed and tags are ignored.
pub fn documents(
    text: &str,
    index: usize,
    part: Range<usize>,
    allows_tags_and_documents: bool,
) -> (Option<Vec<Node>>, Vec<SyntaxError>) {
    let events = Parser::new_from_str(text.get(part.clone()).unwrap_or_default());
    let (errors, anchors) = (Vec::new(), BTreeMap::new());
    let mut builder =
        Builder { events, text, index, part, allows_tags_and_documents, errors, anchors, nodes: 0 };
    match builder.documents() {
        Ok(documents) => (Some(documents), builder.errors),
        Err(error) => {
            builder.errors.push(error);
            (None, builder.errors)
        }
    }
}

/// Builds trees from the parser's events.
struct Builder<'a> {
    events: Parser<'a, StrInput<'a>>,
    text: &'a str,
    index: usize,
    part: Range<usize>,
    allows_tags_and_documents: bool,
    /// Nonfatal errors: duplicate keys.
    errors: Vec<SyntaxError>,
    /// Anchored nodes by anchor ID.
    anchors: BTreeMap<usize, Node>,
    /// Number of nodes so far, including alias expansions.
    nodes: usize,
}

impl<'a> Builder<'a> {
    fn documents(&mut self) -> Result<Vec<Node>, SyntaxError> {
        if self.part.len() > MAX_BYTES {
            let message = format!("file is larger than {} MiB", MAX_BYTES >> 20);
            return Err(SyntaxError::new(0..0, message, ""));
        }
        let (mut documents, mut started) = (Vec::new(), false);
        while let Some((event, at)) = self.event()? {
            if !matches!(event, Event::DocumentStart(..)) {
                documents.push(self.node(event, at, 0)?);
            } else if started && !self.allows_tags_and_documents {
                return Err(SyntaxError::new(
                    at,
                    "multiple YAML documents",
                    "a file can contain only one scenario",
                ));
            }
            started = true;
        }
        Ok(documents)
    }

    /// Returns the next structural event and its range, skipping other events.
    fn event(&mut self) -> Result<Option<(Event<'a>, Range<usize>)>, SyntaxError> {
        let start = self.part.start;
        let moved = |at: Option<Range<usize>>| {
            at.map_or(start..start, |at| start + at.start..start + at.end)
        };
        while let Some(next) = self.events.next() {
            let (event, span) = next.map_err(|error| {
                let part = &self.text[start..];
                let at = byte_of(part, error.marker());
                let end = part[at..].chars().next().map_or(at, |c| at + c.len_utf8());
                let message = format!("invalid YAML: {}", error.info());
                SyntaxError::new(start + at..start + end, message, "")
            })?;
            if let (Some(tag), false) = (span.tag_span(), self.allows_tags_and_documents) {
                let at = moved(tag.byte_range());
                return Err(SyntaxError::new(at, "YAML tags are not supported", "remove this tag"));
            }
            if matches!(
                event,
                Event::DocumentStart(..)
                    | Event::Alias(_)
                    | Event::Scalar(..)
                    | Event::SequenceStart(..)
                    | Event::SequenceEnd
                    | Event::MappingStart(..)
                    | Event::MappingEnd
            ) {
                return Ok(Some((event, moved(span.byte_range()))));
            }
        }
        Ok(None)
    }

    /// Builds the node that starts with `event`, at nesting level `depth`.
    fn node(
        &mut self,
        event: Event<'a>,
        at: Range<usize>,
        depth: usize,
    ) -> Result<Node, SyntaxError> {
        let mut span = SourceSpan { text_index: self.index, from: at.start, to: at.end };
        self.nodes += 1;
        if self.nodes > MAX_TREE_NODES {
            return Err(SyntaxError::new(
                0..0,
                format!("too many values (limit: {MAX_TREE_NODES})"),
                "",
            ));
        }
        if depth >= MAX_DEPTH && matches!(event, Event::SequenceStart(..) | Event::MappingStart(..))
        {
            return Err(SyntaxError::new(at, "nesting is too deep", "nesting limit reached here"));
        }
        let (kind, anchor) = match event {
            Event::Alias(id) => {
                let Some(node) = self.anchors.get(&id) else {
                    return Err(SyntaxError::new(at, "recursive alias", ""));
                };
                let (size, height) = size_and_depth(node);
                self.nodes += size;
                if depth + height > MAX_DEPTH || self.nodes > MAX_TREE_NODES {
                    return Err(SyntaxError::new(at, "aliases expand to too many values", ""));
                }
                (node.kind.clone(), 0)
            }
            Event::Scalar(value, style, anchor, _) => {
                let plain = style == ScalarStyle::Plain;
                let null = plain && matches!(&*value, "" | "~" | "null" | "Null" | "NULL");
                let text = value.into_owned();
                (if null { NodeKind::Null } else { NodeKind::Scalar { text, plain } }, anchor)
            }
            Event::SequenceStart(style, anchor, _) => {
                let mut items: Vec<Node> = Vec::new();
                while let Some((event, at)) = self.event()? {
                    span.to = at.end;
                    if matches!(event, Event::SequenceEnd) {
                        break;
                    }
                    items.push(self.node(event, at, depth + 1)?);
                }
                // The parser ends a block collection where the next token starts; here it ends with
                // its last value.
                if let (Some(last), StructureStyle::Block) = (items.last(), style) {
                    span.to = last.span.to.max(span.from);
                }
                (NodeKind::List(items), anchor)
            }
            Event::MappingStart(style, anchor, _) => {
                let (pairs, end) = self.pairs(depth + 1)?;
                span.to = end;
                if let (Some(last), StructureStyle::Block) = (pairs.last(), style) {
                    span.to = last.value.span.to.max(last.key_span.to);
                }
                (NodeKind::Map(pairs), anchor)
            }
            _ => (NodeKind::Null, 0),
        };
        let node = Node { span, kind };
        if anchor != 0 {
            self.nodes += size_and_depth(&node).0;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    /// Reads a map's pairs and returns them with the map's end offset.
    fn pairs(&mut self, depth: usize) -> Result<(Vec<Pair>, usize), SyntaxError> {
        let (mut pairs, mut seen, mut end) = (Vec::new(), BTreeMap::new(), 0);
        while let Some((event, at)) = self.event()? {
            end = at.end;
            if matches!(event, Event::MappingEnd) {
                break;
            }
            let Node { span: key_span, kind } = self.node(event, at, depth)?;
            let key = match kind {
                NodeKind::Scalar { text, .. } => text,
                NodeKind::Null => "null".to_owned(),
                NodeKind::List(_) | NodeKind::Map(_) => {
                    let message = "invalid key";
                    return Err(SyntaxError::new(
                        key_span.range(),
                        message,
                        "expected a string, not a list or map",
                    ));
                }
            };
            let Some((event, at)) = self.event()? else { break };
            let value = self.node(event, at, depth)?;
            if let Some(first) = seen.get(&key) {
                if self.errors.len() < MAX_KEPT {
                    let message = format!("duplicate key `{}`", crate::spell::shorten(&key));
                    let line = 1 + self.text[..*first].matches('\n').count();
                    let label = format!("first set on line {line}");
                    let error = SyntaxError::new(key_span.range(), message, label);
                    let help = "remove one of them".to_owned();
                    self.errors.push(SyntaxError { help, ..error });
                }
                continue;
            }
            seen.insert(key.clone(), key_span.from);
            pairs.push(Pair { key, key_span, value });
        }
        Ok((pairs, end))
    }
}

/// Returns a marker's byte offset. Some markers have only a character index.
fn byte_of(text: &str, marker: &granit_parser::Marker) -> usize {
    let at = marker
        .byte_offset()
        .unwrap_or_else(|| text.char_indices().nth(marker.index()).map_or(text.len(), |(i, _)| i));
    crate::problem::floor_char_boundary(text, at)
}

/// Number of nodes in a tree, and its depth.
fn size_and_depth(node: &Node) -> (usize, usize) {
    node.children()
        .map(size_and_depth)
        .fold((1, 1), |(size, depth), (inner, below)| (size + inner, depth.max(below + 1)))
}
