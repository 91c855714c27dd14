//! Parses YAML text to a tree whose nodes know where they stand in the text.
//!
//! This is the only module that uses the YAML parser; readers of other syntaxes make the same tree.
//! Depth, number of nodes and text length are bounded, so that aliases cannot multiply and
//! functions may recurse over the tree. Scalars keep their text: the reader that wants a value of
//! some type interprets it, so `no` is never a boolean by accident.

use std::{collections::BTreeMap, ops::Range};

use granit_parser::{Event, Parser, ScalarStyle, StrInput, StructureStyle};

use crate::problem::{MAX_KEPT, Problem, Severity, SourceMap, SourceSpan};

/// Longest text, in bytes.
const MAX_BYTES: usize = crate::files::MAX_FILE_BYTES as usize;
/// Largest number of nodes in a tree.
const MAX_TREE_NODES: usize = 1_000_000;
/// Deepest nesting, whatever the syntax.
pub const MAX_DEPTH: usize = 48;

/// A value and its place. It has no `Debug`, as it may hold secrets.
#[derive(Clone)]
pub struct Node {
    /// Where it stands.
    pub span: SourceSpan,
    /// What it is.
    pub kind: NodeKind,
}

/// What a value is.
#[derive(Clone)]
pub enum NodeKind {
    /// Nothing, `null` or `~`.
    Null,
    /// A scalar; plain ones may be numbers, times, words.
    Scalar {
        /// Its text, with escapes resolved.
        text: String,
        /// Without quotes.
        plain: bool,
    },
    /// A list.
    List(Vec<Node>),
    /// A map, in file order. In YAML keys are unique; in other syntaxes they may repeat.
    Map(Vec<Pair>),
}

/// A key with its value.
#[derive(Clone)]
pub struct Pair {
    /// The key.
    pub key: String,
    /// Where the key stands.
    pub key_span: SourceSpan,
    /// The value.
    pub value: Node,
}

impl Node {
    /// The text of a scalar or the type of another value, for messages.
    pub fn describe(&self) -> String {
        match &self.kind {
            NodeKind::Scalar { text, .. } => format!("`{}`", crate::spell::shorten(text)),
            _ => self.type_name().to_owned(),
        }
    }

    /// The type of the value, for messages that must not show its text.
    pub fn type_name(&self) -> &'static str {
        match &self.kind {
            NodeKind::Null => "nothing",
            NodeKind::Scalar { plain: false, .. } => "a string",
            NodeKind::Scalar { text, .. } if matches!(text.as_str(), "true" | "false") => {
                "a boolean"
            }
            NodeKind::Scalar { text, .. } if text.starts_with(char::is_alphabetic) => "a word",
            NodeKind::Scalar { .. } => "a number",
            NodeKind::List(_) => "a list",
            NodeKind::Map(_) => "a map",
        }
    }

    /// The text of a scalar.
    pub fn text(&self) -> Option<&str> {
        match &self.kind {
            NodeKind::Scalar { text, .. } => Some(text),
            _ => None,
        }
    }

    /// The text of a scalar without quotation marks.
    pub fn plain(&self) -> Option<&str> {
        match &self.kind {
            NodeKind::Scalar { text, plain: true } => Some(text),
            _ => None,
        }
    }

    /// A map with this value under one key.
    #[must_use]
    pub fn nested_under(self, key: &str) -> Self {
        let span = self.span;
        let pair = Pair { key: key.to_owned(), key_span: span, value: self };
        Self { span, kind: NodeKind::Map(vec![pair]) }
    }

    /// The pairs of a map; none of anything else.
    pub fn pairs(&self) -> &[Pair] {
        if let NodeKind::Map(pairs) = &self.kind { pairs } else { &[] }
    }

    /// The items of a list, or the values of a map.
    pub fn children(&self) -> impl Iterator<Item = &Self> {
        let items = if let NodeKind::List(items) = &self.kind { items.as_slice() } else { &[] };
        items.iter().chain(self.pairs().iter().map(|pair| &pair.value))
    }

    /// The entry of a key.
    pub fn pair(&self, key: &str) -> Option<&Pair> {
        self.pairs().iter().find(|pair| pair.key == key)
    }

    /// The last value of a key, whatever its case (Go's decoders do not mind), if this is a map.
    pub fn get(&self, key: &str) -> Option<&Self> {
        let same = |pair: &&Pair| pair.key.eq_ignore_ascii_case(key);
        self.pairs().iter().rev().find(same).map(|pair| &pair.value)
    }
}

/// An error of a text's syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// Where, in bytes of the text.
    pub at: Range<usize>,
    /// What is wrong.
    pub message: String,
    /// What to write instead, short: it stands under the marked place.
    pub label: String,
    /// The same in a sentence, where it takes one; may be empty.
    pub help: String,
}

impl SyntaxError {
    /// An error at a place, without a sentence of help.
    pub fn new(at: Range<usize>, message: impl Into<String>, label: impl Into<String>) -> Self {
        Self { at, message: message.into(), label: label.into(), help: String::new() }
    }
}

/// Parses the document in text number `index` from byte `from` on; an empty text gives `Null`.
/// Errors are added to `problems`. The first of repeated keys is kept; any other error, such as a
/// tag or a second document, gives `None`.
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

/// Parses the documents in a part of `text`, which is text number `index` of a [`SourceMap`]. The
/// first of repeated keys is kept, and the others are returned as errors; any other error ends the
/// reading without documents. With `allows_tags_and_documents` there may be several documents, and
/// tags are ignored.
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
    /// Errors that do not end the reading: repeated keys.
    errors: Vec<SyntaxError>,
    /// Nodes by the number of their anchor, which aliases repeat.
    anchors: BTreeMap<usize, Node>,
    /// Number of nodes so far, including those that aliases repeat.
    nodes: usize,
}

impl<'a> Builder<'a> {
    fn documents(&mut self) -> Result<Vec<Node>, SyntaxError> {
        if self.part.len() > MAX_BYTES {
            let message = format!("the file is longer than {} MiB", MAX_BYTES >> 20);
            return Err(SyntaxError::new(0..0, message, ""));
        }
        let (mut documents, mut started) = (Vec::new(), false);
        while let Some((event, at)) = self.event()? {
            if !matches!(event, Event::DocumentStart(..)) {
                documents.push(self.node(event, at, 0)?);
            } else if started && !self.allows_tags_and_documents {
                return Err(SyntaxError::new(at, "a second document", "one scenario a file"));
            }
            started = true;
        }
        Ok(documents)
    }

    /// The next event that is part of a tree, and its place; others are skipped.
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
                let message = format!("not YAML: {}", error.info());
                SyntaxError::new(start + at..start + end, message, "here")
            })?;
            if let (Some(tag), false) = (span.tag_span(), self.allows_tags_and_documents) {
                let at = moved(tag.byte_range());
                return Err(SyntaxError::new(at, "a tag has no meaning here", "remove this"));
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

    /// The node that begins with an event; `depth` collections are around it.
    fn node(
        &mut self,
        event: Event<'a>,
        at: Range<usize>,
        depth: usize,
    ) -> Result<Node, SyntaxError> {
        let mut span = SourceSpan { text_index: self.index, from: at.start, to: at.end };
        self.nodes += 1;
        if self.nodes > MAX_TREE_NODES {
            return Err(SyntaxError::new(0..0, format!("more than {MAX_TREE_NODES} values"), ""));
        }
        if depth >= MAX_DEPTH && matches!(event, Event::SequenceStart(..) | Event::MappingStart(..))
        {
            return Err(SyntaxError::new(at, "nested too deeply", "nothing needs this"));
        }
        let (kind, anchor) = match event {
            Event::Alias(id) => {
                let Some(node) = self.anchors.get(&id) else {
                    return Err(SyntaxError::new(at, "an alias inside of what it names", ""));
                };
                let (size, height) = size_and_depth(node);
                self.nodes += size;
                if depth + height > MAX_DEPTH || self.nodes > MAX_TREE_NODES {
                    return Err(SyntaxError::new(at, "aliases multiply into too many values", ""));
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

    /// The entries of a map, and where it ends.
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
                    let message = "a list or map as a key";
                    return Err(SyntaxError::new(key_span.range(), message, "keys are words"));
                }
            };
            let Some((event, at)) = self.event()? else { break };
            let value = self.node(event, at, depth)?;
            if let Some(first) = seen.get(&key) {
                if self.errors.len() < MAX_KEPT {
                    let message = format!("`{}` is given twice", crate::spell::shorten(&key));
                    let line = 1 + self.text[..*first].matches('\n').count();
                    let label = format!("first on line {line}");
                    let error = SyntaxError::new(key_span.range(), message, label);
                    let help = "remove one of the two".to_owned();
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

/// The byte of a marker, which may only count characters.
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
