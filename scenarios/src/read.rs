//! Typed readers for the YAML tree. A reader reports a problem and then continues.
//!
//! A [`Value`] carries its location for diagnostics. [`Fields`] reads a map and tracks the
//! requested keys. When it is closed, it reports the remaining keys as unknown and suggests the
//! requested ones. [`Fields`] also records values and defaults for the resolved scenario.

use std::cell::{Cell, RefCell};

use wavetank_protocol::{Nanos, rng::Probability};

use crate::{
    config_keys::Layer,
    keys::{Key, KeyDefault, Keys, ValueType},
    presets::Preset,
    problem::{MAX_KEPT, Problem, Severity, SourceMap, SourceSpan},
    resolved::ResolvedValue,
    spell,
    units::{self, ParseError},
    yaml::{Node, NodeKind, Pair},
};

/// Reads a file that a scenario refers to, given the path as written.
pub type FileReader<'a> = &'a dyn Fn(&str) -> Result<String, String>;

/// Up to this number of valid words, all are listed even if one is suggested.
const SHORT_LIST_LEN: usize = 8;

/// State shared by all readers.
pub(crate) struct ReadContext<'a> {
    pub texts: &'a SourceMap,
    pub files: Option<FileReader<'a>>,
    /// Whether `--nodes` was given.
    pub nodes_overridden: bool,
    /// `None` until the preset is read, or if its name is invalid.
    pub preset: Cell<Option<&'static Preset>>,
    pub problems: RefCell<Vec<Problem>>,
    pub warnings: RefCell<Vec<Problem>>,
    error_count: Cell<usize>,
    /// Cluster labels in order of appearance; the first is empty.
    pub labels: RefCell<Vec<String>>,
}

impl<'a> ReadContext<'a> {
    /// Creates a context that starts with the `problems` found so far.
    pub fn new(
        texts: &'a SourceMap,
        files: Option<FileReader<'a>>,
        nodes_overridden: bool,
        problems: Vec<Problem>,
    ) -> Self {
        Self {
            texts,
            files,
            nodes_overridden,
            preset: Cell::default(),
            problems: RefCell::new(problems),
            warnings: RefCell::default(),
            error_count: Cell::default(),
            labels: RefCell::new(vec![String::new()]),
        }
    }

    /// Whether the preset has Serf; `None` until the preset is known.
    pub fn has_serf(&self) -> Option<bool> {
        self.preset.get().map(|preset| preset.config.serf.is_some())
    }

    /// If the preset lacks `layer`, returns the layer's name and a suggested fix for use in an
    /// error.
    pub fn missing_layer(&self, layer: Layer) -> Option<(&'static str, &'static str)> {
        if self.preset.get().is_none_or(|preset| layer.is_in(&preset.config)) {
            return None;
        }
        Some(match layer {
            Layer::Memberlist => return None,
            Layer::Serf => ("Serf", "use a preset such as `serf-lan`"),
            Layer::UserProgram => ("plain memberlist", "use a preset such as `memberlist-lan`"),
            Layer::Alertmanager => ("Alertmanager", "use `preset: alertmanager`"),
            Layer::Ring => ("dskit", "use `preset: dskit`"),
            Layer::NetworkDb => ("Docker NetworkDB", "use `preset: docker-networkdb`"),
        })
    }

    /// Number of errors that readers have reported, including those above [`MAX_KEPT`].
    pub fn error_count(&self) -> usize {
        self.error_count.get()
    }

    fn report(
        &self,
        severity: Severity,
        at: &Value<'_>,
        message: &str,
        label: &str,
        help: Option<&str>,
    ) {
        let kept = match severity {
            Severity::Error => {
                self.error_count.set(self.error_count.get() + 1);
                &self.problems
            }
            Severity::Warning => &self.warnings,
        };
        let mut kept = kept.borrow_mut();
        if kept.len() < MAX_KEPT {
            let colon = if at.path.is_empty() { "" } else { ": " };
            let message = format!("{}{colon}{message}", at.path);
            kept.push(Problem::new(self.texts, severity, at.span, &message, label, help));
        }
    }
}

/// A value being read, with its location.
#[derive(Clone)]
pub(crate) struct Value<'t> {
    pub cx: &'t ReadContext<'t>,
    pub node: &'t Node,
    /// The span that diagnostics highlight: the value or its key.
    pub span: SourceSpan,
    /// The key path.
    pub path: String,
}

impl<'t> Value<'t> {
    pub fn new(cx: &'t ReadContext<'t>, node: &'t Node, path: &str) -> Self {
        Self { cx, node, span: node.span, path: path.to_owned() }
    }

    /// Returns a value for another node at the same path, such as a list item.
    pub fn with<'n>(&self, node: &'n Node) -> Value<'n>
    where
        't: 'n,
    {
        Value::new(self.cx, node, &self.path)
    }

    /// The value of one of this map's pairs.
    pub fn value_of(&self, pair: &'t Pair) -> Self {
        Self::new(self.cx, &pair.value, &child_path(&self.path, &pair.key))
    }

    /// An item of a list, under its index.
    pub fn item(&self, index: usize, node: &'t Node) -> Self {
        Self::new(self.cx, node, &format!("{}[{index}]", self.path))
    }

    /// Returns a copy whose diagnostics highlight `span`.
    pub fn with_span(&self, span: SourceSpan) -> Self {
        Self { span, ..self.clone() }
    }

    /// Reports an error, with `label` shown under the highlight.
    pub fn error(&self, message: impl AsRef<str>, label: impl AsRef<str>) {
        self.cx.report(Severity::Error, self, message.as_ref(), label.as_ref(), None);
    }

    /// Reports an error with a help line.
    pub fn error_with_help(
        &self,
        message: impl AsRef<str>,
        label: impl AsRef<str>,
        help: impl AsRef<str>,
    ) {
        let help = Some(help.as_ref());
        self.cx.report(Severity::Error, self, message.as_ref(), label.as_ref(), help);
    }

    /// Reports an error and returns `None`.
    pub fn reject<T>(&self, message: impl AsRef<str>, label: impl AsRef<str>) -> Option<T> {
        self.error(message, label);
        None
    }

    /// Reports a type mismatch and returns `None`.
    pub fn expected<T>(&self, what: &str) -> Option<T> {
        self.reject(format!("expected {what}"), format!("found {}", self.node.describe()))
    }

    /// Reports that a number or boolean was expected, with a hint if the value is only quoted.
    fn expected_plain<T>(&self, what: &str) -> Option<T> {
        let text = self.node.text().filter(|_| self.node.plain().is_none()).unwrap_or_default();
        if text.parse::<u64>().is_ok() || text.parse::<bool>().is_ok() {
            return self.reject(format!("expected {what}"), "remove the quotes");
        }
        self.expected(what)
    }

    /// Reports a warning.
    pub fn warn(&self, message: impl AsRef<str>, help: impl AsRef<str>) {
        self.cx.report(Severity::Warning, self, message.as_ref(), "", Some(help.as_ref()));
    }

    /// Reports an unknown word and suggests valid alternatives.
    pub fn unknown_word_error<'w>(
        &self,
        message: impl AsRef<str>,
        word: &str,
        valid: impl IntoIterator<Item = &'w str>,
    ) {
        if self.cx.error_count() >= MAX_KEPT {
            // This problem will be dropped, so skip the suggestion.
            return self.error(message, "");
        }
        let valid: Vec<&str> = valid.into_iter().collect();
        let near = spell::suggestion(word, valid.iter().copied());
        let label = near.as_deref().unwrap_or_default();
        if valid.is_empty() || near.is_some() && valid.len() > SHORT_LIST_LEN {
            return self.error(message, label);
        }
        let shown = valid.len().min(40);
        let more = if shown < valid.len() { ", ..." } else { "" };
        let help = format!("expected one of {}{more}", spell::list(valid[..shown].iter().copied()));
        self.error_with_help(message, label, help);
    }

    pub fn is_map(&self) -> bool {
        matches!(self.node.kind, NodeKind::Map(_))
    }

    /// Parses a quantity with one of the [`units`] parsers.
    fn quantity<T>(&self, what: &str, read: fn(&str) -> Result<T, ParseError>) -> Option<T> {
        let Some(text) = self.node.text() else { return self.expected(what) };
        read(text).map_err(|error| self.error(error.message, error.label)).ok()
    }

    /// Returns whether a number is within inclusive bounds, and reports an error if not.
    pub fn check_bounds(&self, number: u64, (least, most): (u64, u64)) -> bool {
        let within = (least..=most).contains(&number);
        if !within {
            self.error("number out of range", format!("must be between {least} and {most}"));
        }
        within
    }

    /// Reads one of `words` and returns it with its associated value.
    pub fn word<'w, V>(
        &self,
        words: impl IntoIterator<Item = (&'w str, V)> + Clone,
    ) -> Option<(&'w str, V)> {
        let valid = words.clone().into_iter().map(|(word, _)| word);
        let Some(text) = self.node.text() else {
            return self.expected(&format!("one of {}", spell::list(valid)));
        };
        let found = words.into_iter().find(|(word, _)| *word == text);
        if found.is_none() {
            let message = format!("invalid value `{}`", spell::shorten(text));
            self.unknown_word_error(message, text, valid);
        }
        found
    }

    /// Starts reading a map with these keys. Reports an error for any other type.
    pub fn fields(&self, keys: Keys, what: &str) -> Option<Fields<'t>> {
        if !self.is_map() {
            return self.expected(what);
        }
        Some(Fields::new(self.clone(), keys))
    }

    /// Returns a list's items. Reports an error for any other type.
    pub fn items(&self, what: &str) -> &'t [Node] {
        if let NodeKind::List(items) = &self.node.kind {
            return items;
        }
        self.expected(what).unwrap_or_default()
    }

    /// Returns a list's items, treating any other value as a one-item list.
    pub fn one_or_more(&self) -> impl ExactSizeIterator<Item = Self> {
        let list = if let NodeKind::List(items) = &self.node.kind {
            items
        } else {
            std::slice::from_ref(self.node)
        };
        list.iter().map(|node| self.with(node))
    }
}

/// Appends a key to a path.
fn child_path(path: &str, key: &str) -> String {
    let dot = if path.is_empty() { "" } else { "." };
    format!("{path}{dot}{}", spell::shorten(key))
}

/// A type that is read from a scalar.
pub(crate) trait Scalar: Sized {
    fn read(value: &Value<'_>) -> Option<Self>;
    /// Returns the canonical form for the resolved scenario.
    fn resolved(&self) -> ResolvedValue;
    /// Returns the value for bounds checking, if it is an integer.
    fn number(&self) -> Option<u64> {
        None
    }
}

macro_rules! quantities {
    ($(#[$doc:meta] $name:ident($type:ty): $what:literal, $read:path, $write:path;)*) => {$(
        #[$doc]
        #[derive(Clone, Copy, Debug, PartialEq)]
        pub(crate) struct $name(pub $type);

        impl Scalar for $name {
            fn read(value: &Value<'_>) -> Option<Self> {
                value.quantity($what, $read).map(Self)
            }
            fn resolved(&self) -> ResolvedValue {
                ResolvedValue::Plain($write(self.0))
            }
        }
    )*};
}

quantities! {
    /// A duration in nanoseconds.
    Duration(Nanos): "a duration such as `30s`", units::duration, units::write_duration;
    /// A clock offset in nanoseconds.
    Offset(i64): "an offset such as `-1.5s`", units::offset, units::write_offset;
    /// Clock drift in parts per billion.
    Drift(i64): "a drift such as `100ppm`", units::drift, units::write_drift;
    /// A fraction from 0 to 1.
    Share(f64): "a percentage such as `5%`", units::share, units::write_share;
    /// A rate in bytes per second.
    Rate(u64): "a rate such as `1mbit`", units::rate, units::write_rate;
    /// A size in bytes.
    Size(u64): "a size such as `64KiB`", units::size, units::write_size;
}

impl Share {
    pub fn probability(self) -> Probability {
        Probability::from_share(self.0)
    }
}

impl Scalar for u64 {
    fn read(value: &Value<'_>) -> Option<Self> {
        let digits = |text: &&str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        let Some(text) = value.node.plain().filter(digits) else {
            return value.expected_plain("an integer");
        };
        let too_large =
            |_| value.error("number too large", format!("must be at most {}", Self::MAX));
        text.parse().map_err(too_large).ok()
    }

    fn resolved(&self) -> ResolvedValue {
        ResolvedValue::Plain(self.to_string())
    }

    fn number(&self) -> Option<u64> {
        Some(*self)
    }
}

impl Scalar for bool {
    fn read(value: &Value<'_>) -> Option<Self> {
        let text = value.node.plain().unwrap_or_default();
        let meant = match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "y" => true,
            "false" | "no" | "off" | "n" => false,
            _ => return value.expected_plain("`true` or `false`"),
        };
        if text != meant.to_string() {
            return value.reject(
                format!("expected `true` or `false`, found `{text}`"),
                format!("use `{meant}`"),
            );
        }
        Some(meant)
    }

    fn resolved(&self) -> ResolvedValue {
        ResolvedValue::Plain(self.to_string())
    }
}

impl Scalar for String {
    fn read(value: &Value<'_>) -> Option<Self> {
        value.node.text().map(str::to_owned).or_else(|| value.expected("a string"))
    }

    fn resolved(&self) -> ResolvedValue {
        ResolvedValue::Text(self.clone())
    }
}

/// The value of a missing key.
static NOTHING: Node =
    Node { span: SourceSpan { text_index: 0, from: 0, to: 0 }, kind: NodeKind::Null };

/// A reader for the keys of a map.
pub(crate) struct Fields<'t> {
    /// The map itself. Any other type is treated as having no keys.
    pub whole: Value<'t>,
    keys: Keys,
    /// Whether the map was written in shorthand, as in `loss: 5%`. If so, diagnostics use the map's
    /// own path.
    is_short: bool,
    known_keys: Vec<&'static str>,
    /// The values read so far, in canonical form.
    pub resolved: Vec<(String, ResolvedValue)>,
}

impl<'t> Fields<'t> {
    pub fn new(whole: Value<'t>, keys: Keys) -> Self {
        Self { whole, keys, is_short: false, known_keys: Vec::new(), resolved: Vec::new() }
    }

    /// Returns a key's declaration.
    fn key(&self, name: &str) -> &'static Key {
        let found = self.keys.iter().copied().flatten().find(|key| key.name == name);
        found
            .unwrap_or_else(|| panic!("`{}.{name}` is missing from the key table", self.whole.path))
    }

    /// All pairs of the map.
    pub fn pairs(&self) -> &'t [Pair] {
        self.whole.node.pairs()
    }

    fn pair(&self, key: &str) -> Option<&'t Pair> {
        self.whole.node.pair(key)
    }

    /// The value of one of the map's pairs.
    pub fn value_of(&self, pair: &'t Pair) -> Value<'t> {
        Value { path: self.path(&pair.key), ..self.whole.with(&pair.value) }
    }

    fn path(&self, key: &str) -> String {
        if self.is_short { self.whole.path.clone() } else { child_path(&self.whole.path, key) }
    }

    /// Marks keys as valid.
    pub fn allow(&mut self, keys: impl IntoIterator<Item = &'static str>) {
        self.known_keys.extend(keys);
    }

    /// Returns whether a key is present, and marks it as valid.
    pub fn has(&mut self, key: &'static str) -> bool {
        self.allow([key]);
        self.pair(key).is_some()
    }

    /// Returns whether the preset has `layer`. If not, reports `key` if it is present, and
    /// otherwise excludes it from spelling suggestions.
    pub fn check_layer(&mut self, key: &'static str, layer: Layer) -> bool {
        let Some((product, help)) = self.whole.cx.missing_layer(layer) else { return true };
        if self.pair(key).is_some() {
            self.allow([key]);
            self.at_key(key).error(format!("this key requires {product}"), help);
        }
        false
    }

    /// Returns a key's value if present, and marks the key as valid.
    pub fn value(&mut self, key: &'static str) -> Option<Value<'t>> {
        self.has(key).then(|| self.at(key))
    }

    /// Returns a required key's value, or reports the key as missing.
    pub fn required_value(&mut self, key: &'static str) -> Option<Value<'t>> {
        let value = self.value(key);
        if value.is_none() {
            self.missing(key);
        }
        value
    }

    /// Returns a key's value for diagnostics. For a missing key, the span is the whole map.
    pub fn at(&self, key: &str) -> Value<'t> {
        let Value { cx, span, .. } = self.whole;
        let nothing = || Value { cx, node: &NOTHING, span, path: self.path(key) };
        self.pair(key).map_or_else(nothing, |pair| self.value_of(pair))
    }

    /// Returns a key's value for diagnostics that highlight the key itself.
    pub fn at_key(&self, key: &str) -> Value<'t> {
        self.at(key).with_span(self.pair(key).map_or(self.whole.span, |pair| pair.key_span))
    }

    /// Adds a value to the resolved map.
    pub fn put(&mut self, key: &str, value: ResolvedValue) {
        self.resolved.push((key.to_owned(), value));
    }

    /// Reads a key with `read` if it is present, and adds its canonical form to the resolved map.
    pub fn read<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&Value<'t>) -> Option<(T, ResolvedValue)>,
    ) -> Option<T> {
        let (value, resolved) = read(&self.value(key)?)?;
        self.put(key, resolved);
        Some(value)
    }

    /// Reads an optional scalar.
    pub fn optional<T: Scalar>(&mut self, key: &'static str) -> Option<T> {
        let value_type = self.key(key).value_type;
        self.read(key, |value| {
            let read = T::read(value)?;
            if let (Some(number), ValueType::Number(least, most)) = (read.number(), value_type)
                && !value.check_bounds(number, (least, most))
            {
                return None;
            }
            let resolved = read.resolved();
            Some((read, resolved))
        })
    }

    /// Reads a scalar, falling back to the key's declared default.
    pub fn or_default<T: Scalar>(&mut self, key: &'static str) -> T {
        let KeyDefault::Value(text) = self.key(key).default else {
            panic!("`{}` has no default", self.path(key));
        };
        let kind = NodeKind::Scalar { text: text.to_owned(), plain: true };
        let default = T::read(&self.whole.with(&Node { span: self.whole.span, kind }));
        self.or_value(key, default.expect("a default is a valid value"))
    }

    /// Reads a scalar, falling back to `default`.
    pub fn or_value<T: Scalar>(&mut self, key: &'static str, default: T) -> T {
        self.optional(key).unwrap_or_else(|| {
            self.put(key, default.resolved());
            default
        })
    }

    /// Reads a required scalar, or reports the key as missing.
    pub fn required<T: Scalar>(&mut self, key: &'static str) -> Option<T> {
        self.required_value(key)?;
        self.optional(key)
    }

    /// Reports a missing key.
    pub fn missing(&self, key: &str) {
        let KeyDefault::Required(example) = self.key(key).default else {
            panic!("`{}` is not a required key", self.path(key));
        };
        let help = format!("add `{key}: {example}`");
        self.whole.error_with_help(format!("missing required key `{key}`"), "", help);
    }

    /// Reports mutually exclusive keys.
    pub fn conflict<T>(&self, at: SourceSpan, message: &str) -> Option<T> {
        self.whole.with_span(at).reject(message, "remove one of them")
    }

    /// Returns the words that a key accepts, each paired with itself.
    pub fn words(
        &self,
        key: &str,
    ) -> impl Iterator<Item = (&'static str, &'static str)> + Clone + use<> {
        let (ValueType::Word(words) | ValueType::WordOrKey(words)) = self.key(key).value_type
        else {
            panic!("`{}` is not an enum key", self.path(key));
        };
        words.iter().map(|word| (*word, *word))
    }

    /// Reads an enum key. `values` are in the order of the key's words, and the first is the
    /// default.
    pub fn word<T: Copy, const N: usize>(&mut self, key: &'static str, values: [T; N]) -> T {
        assert_eq!(self.words(key).count(), N, "`{}`: a value for each word", self.path(key));
        let words = self.words(key).zip(values).map(|((word, _), value)| (word, value));
        self.word_of(key, words).unwrap_or(values[0])
    }

    /// Reads one of `words` and returns its associated value. The first word is the default.
    pub fn word_of<'w, V>(
        &mut self,
        key: &'static str,
        words: impl IntoIterator<Item = (&'w str, V)> + Clone,
    ) -> Option<V> {
        let (word, value) = match self.value(key) {
            None => words.into_iter().next()?,
            Some(value) => value.word(words)?,
        };
        self.put(key, ResolvedValue::Plain(word.to_owned()));
        Some(value)
    }

    /// Reads an enum key whose value may also be a bare key: `{lognormal, median: 1ms}` means
    /// `{distribution: lognormal, median: 1ms}`. Returns `None` if no word is given or an error was
    /// reported.
    pub fn word_or_key(&mut self, key: &'static str) -> Option<&'static str> {
        let mut found = Vec::new();
        if let Some(value) = self.value(key) {
            found.push(value.word(self.words(key))?.0);
        }
        for (word, _) in self.words(key) {
            let Some(value) = self.value(word) else { continue };
            if !matches!(value.node.kind, NodeKind::Null) {
                value.error(
                    format!("`{word}` does not take a value"),
                    "put its parameters in the same map",
                );
            }
            found.push(word);
        }
        if let [one, other, ..] = found[..] {
            self.whole.error(
                format!("`{one}` and `{other}` are mutually exclusive"),
                "remove one of them",
            );
        }
        let word = *found.first()?;
        self.put(key, ResolvedValue::Plain(word.to_owned()));
        Some(word)
    }

    /// Reads an optional map; if it is missing, all its keys have their defaults.
    pub fn map<T>(&mut self, key: &'static str, read: impl FnOnce(&mut Fields<'t>) -> T) -> T {
        let ValueType::Map(keys) = self.key(key).value_type else {
            panic!("`{}` is not a map", self.path(key))
        };
        let given = self.value(key).and_then(|value| value.fields(keys, "a map"));
        let mut inner = given.unwrap_or_else(|| Fields::new(self.at(key), keys));
        let value = read(&mut inner);
        self.put(key, inner.close());
        value
    }

    /// Reads an optional map that may be abbreviated to the value of its first key.
    pub fn short_or_map<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&mut Fields<'_>) -> T,
    ) -> Option<T> {
        let ValueType::ShortOrMap(keys) = self.key(key).value_type else {
            panic!("`{}` has no short form", self.path(key));
        };
        let value = self.value(key)?;
        let first = keys[0][0].name;
        let is_short = !value.is_map();
        let long = if is_short { &value.node.clone().nested_under(first) } else { value.node };
        let mut inner = Fields { is_short, ..Fields::new(value.with(long), keys) };
        let read = read(&mut inner);
        if is_short {
            let alone = inner.resolved.into_iter().find(|(name, _)| name == first);
            self.resolved.extend(alone.map(|(_, resolved)| (key.to_owned(), resolved)));
        } else {
            self.put(key, inner.close());
        }
        Some(read)
    }

    /// Reports unknown keys and returns the resolved map.
    pub fn close(self) -> ResolvedValue {
        self.close_with_help(|_| None)
    }

    /// Reports unknown keys, using `help` for key-specific help, and returns the resolved map.
    pub fn close_with_help(mut self, help: impl Fn(&str) -> Option<String>) -> ResolvedValue {
        self.known_keys.sort_unstable();
        self.known_keys.dedup();
        for pair in self.pairs().iter().filter(|pair| !self.known_keys.contains(&pair.key.as_str()))
        {
            let key = self.value_of(pair).with_span(pair.key_span);
            match help(&pair.key) {
                Some(help) => key.error_with_help("unknown key", "", help),
                None => key.unknown_word_error(
                    "unknown key",
                    &pair.key,
                    self.known_keys.iter().copied(),
                ),
            }
        }
        ResolvedValue::Map(self.resolved)
    }
}
