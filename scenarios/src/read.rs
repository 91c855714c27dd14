//! Reading values out of the tree: every reader reports what is wrong and goes on.
//!
//! A [`Value`] knows its place, so problems with it are reported there. A map is read through
//! [`Fields`], which remembers the keys that readers asked for. At the end, keys that none asked
//! for are reported as unknown, and the others are suggested as valid spellings. [`Fields`] also
//! collects what was read, with defaults, for the resolved scenario.

use std::cell::{Cell, RefCell};

use wavetank_protocol::{Nanos, rng::Probability};

use crate::{
    config_keys::Layer,
    keys::{Key, KeyDefault, Keys, ValueType},
    presets::{AnnouncedSizes, Preset},
    problem::{MAX_KEPT, Problem, Severity, SourceMap, SourceSpan},
    resolved::ResolvedValue,
    spell,
    units::{self, ParseError},
    yaml::{Node, NodeKind, Pair},
};

/// Reads a file that a scenario names; the argument is the name as written.
pub type FileReader<'a> = &'a dyn Fn(&str) -> Result<String, String>;

/// Up to this number of valid words, all are listed even if one is suggested.
const SHORT_LIST_LEN: usize = 8;

/// What all readers share.
pub(crate) struct ReadContext<'a> {
    pub texts: &'a SourceMap,
    pub files: Option<FileReader<'a>>,
    /// Whether `--nodes` was given.
    pub nodes_overridden: bool,
    /// `None` until it has been read, or if it is misspelt.
    pub preset: Cell<Option<&'static Preset>>,
    /// As in [`CheckedScenario`](crate::CheckedScenario).
    pub missing_sizes: Cell<Option<AnnouncedSizes>>,
    pub problems: RefCell<Vec<Problem>>,
    pub warnings: RefCell<Vec<Problem>>,
    error_count: Cell<usize>,
    /// Cluster labels in order of appearance; the first is empty.
    pub labels: RefCell<Vec<String>>,
}

impl<'a> ReadContext<'a> {
    /// `problems` are those found so far.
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
            missing_sizes: Cell::default(),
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

    /// If the preset is without a layer: the words for an error about a key or verb of that layer,
    /// "the key is ...", and what to do.
    pub fn missing_layer(&self, layer: Layer) -> Option<(&'static str, &'static str)> {
        if self.preset.get().is_none_or(|preset| layer.is_in(&preset.config)) {
            return None;
        }
        Some(match layer {
            Layer::Memberlist => return None,
            Layer::Serf => {
                ("Serf's, and the preset is without Serf", "use a preset such as `serf-lan`")
            }
            Layer::UserProgram => (
                "for a program of one's own on memberlist, and the preset is a product's",
                "use a preset such as `memberlist-lan`",
            ),
            Layer::Alertmanager => (
                "Alertmanager's, and the preset is another product's",
                "use `preset: alertmanager`",
            ),
            Layer::Ring => ("dskit's, and the preset is another product's", "use `preset: dskit`"),
            Layer::NetworkDb => {
                ("Docker's, and the preset is another product's", "use `preset: docker-networkdb`")
            }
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

/// A value that is being read, and its place.
#[derive(Clone)]
pub(crate) struct Value<'t> {
    pub cx: &'t ReadContext<'t>,
    pub node: &'t Node,
    /// What messages mark: the value or its key.
    pub span: SourceSpan,
    /// Path of keys.
    pub path: String,
}

impl<'t> Value<'t> {
    pub fn new(cx: &'t ReadContext<'t>, node: &'t Node, path: &str) -> Self {
        Self { cx, node, span: node.span, path: path.to_owned() }
    }

    /// Another node under the same path, such as an item of a list.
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

    /// The same value, but messages mark another place.
    pub fn with_span(&self, span: SourceSpan) -> Self {
        Self { span, ..self.clone() }
    }

    /// Reports an error; `label` stands under the marked text.
    pub fn error(&self, message: impl AsRef<str>, label: impl AsRef<str>) {
        self.cx.report(Severity::Error, self, message.as_ref(), label.as_ref(), None);
    }

    /// Reports an error with a line of help below the text.
    pub fn error_with_help(
        &self,
        message: impl AsRef<str>,
        label: impl AsRef<str>,
        help: impl AsRef<str>,
    ) {
        let help = Some(help.as_ref());
        self.cx.report(Severity::Error, self, message.as_ref(), label.as_ref(), help);
    }

    /// Reports an error, which leaves the reader without a value.
    pub fn reject<T>(&self, message: impl AsRef<str>, label: impl AsRef<str>) -> Option<T> {
        self.error(message, label);
        None
    }

    /// Reports a value of the wrong kind, which leaves the reader without one.
    pub fn expected<T>(&self, what: &str) -> Option<T> {
        self.reject(format!("expected {what}"), format!("found {}", self.node.describe()))
    }

    /// The same for a number or a boolean, which may be one but for its quotation marks.
    fn expected_plain<T>(&self, what: &str) -> Option<T> {
        let text = self.node.text().filter(|_| self.node.plain().is_none()).unwrap_or_default();
        if text.parse::<u64>().is_ok() || text.parse::<bool>().is_ok() {
            return self.reject(format!("expected {what}"), "write it without quotation marks");
        }
        self.expected(what)
    }

    /// Reports a warning.
    pub fn warn(&self, message: impl AsRef<str>, help: impl AsRef<str>) {
        self.cx.report(Severity::Warning, self, message.as_ref(), "", Some(help.as_ref()));
    }

    /// Reports a word that is none of the valid ones.
    pub fn unknown_word_error<'w>(
        &self,
        message: impl AsRef<str>,
        word: &str,
        valid: impl IntoIterator<Item = &'w str>,
    ) {
        if self.cx.error_count() >= MAX_KEPT {
            // Nobody will read it.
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
        let help = format!("one of {}{more}", spell::list(valid[..shown].iter().copied()));
        self.error_with_help(message, label, help);
    }

    pub fn is_map(&self) -> bool {
        matches!(self.node.kind, NodeKind::Map(_))
    }

    /// A quantity that [`units`] understands.
    fn quantity<T>(&self, what: &str, read: fn(&str) -> Result<T, ParseError>) -> Option<T> {
        let Some(text) = self.node.text() else { return self.expected(what) };
        read(text).map_err(|error| self.error(error.message, error.label)).ok()
    }

    /// Reports a number that is out of bounds (both included); returns whether it is within.
    pub fn check_bounds(&self, number: u64, (least, most): (u64, u64)) -> bool {
        let within = (least..=most).contains(&number);
        if !within {
            self.error("the number is out of range", format!("from {least} to {most}"));
        }
        within
    }

    /// One of `words`, with what it stands for.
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
            let message = format!("`{}` is not a valid value", spell::shorten(text));
            self.unknown_word_error(message, text, valid);
        }
        found
    }

    /// A map with these keys; anything else is a problem.
    pub fn fields(&self, keys: Keys, what: &str) -> Option<Fields<'t>> {
        if !self.is_map() {
            return self.expected(what);
        }
        Some(Fields::new(self.clone(), keys))
    }

    /// The items of a list; any other value is reported.
    pub fn items(&self, what: &str) -> &'t [Node] {
        if let NodeKind::List(items) = &self.node.kind {
            return items;
        }
        self.expected(what).unwrap_or_default()
    }

    /// The items of a list, or a single value as its only item.
    pub fn one_or_more(&self) -> impl ExactSizeIterator<Item = Self> {
        let list = if let NodeKind::List(items) = &self.node.kind {
            items
        } else {
            std::slice::from_ref(self.node)
        };
        list.iter().map(|node| self.with(node))
    }
}

/// The path of a key of a map.
fn child_path(path: &str, key: &str) -> String {
    let dot = if path.is_empty() { "" } else { "." };
    format!("{path}{dot}{}", spell::shorten(key))
}

/// A type that is read from a scalar.
pub(crate) trait Scalar: Sized {
    fn read(value: &Value<'_>) -> Option<Self>;
    /// In canonical form, for the resolved scenario.
    fn resolved(&self) -> ResolvedValue;
    /// The number itself, if it is a whole number: bounds are checked with it.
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
    /// A span of time.
    Duration(Nanos): "a duration such as `30s`", units::duration, units::write_duration;
    /// A jump of a clock.
    Offset(i64): "an offset such as `-1.5s`", units::offset, units::write_offset;
    /// A rate error of a clock, in parts per billion.
    Drift(i64): "a drift such as `100ppm`", units::drift, units::write_drift;
    /// A share between 0 and 1.
    Share(f64): "a share such as `5%`", units::share, units::write_share;
    /// Bytes a second.
    Rate(u64): "a rate such as `1mbit`", units::rate, units::write_rate;
    /// Bytes.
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
            return value.expected_plain("a whole number");
        };
        let too_large =
            |_| value.error("the number is too large", format!("at most {}", Self::MAX));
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
            return value.reject(format!("`{text}` is no boolean"), format!("write `{meant}`"));
        }
        Some(meant)
    }

    fn resolved(&self) -> ResolvedValue {
        ResolvedValue::Plain(self.to_string())
    }
}

impl Scalar for String {
    fn read(value: &Value<'_>) -> Option<Self> {
        value.node.text().map(str::to_owned).or_else(|| value.expected("a text"))
    }

    fn resolved(&self) -> ResolvedValue {
        ResolvedValue::Text(self.clone())
    }
}

/// The value of a missing key.
static NOTHING: Node =
    Node { span: SourceSpan { text_index: 0, from: 0, to: 0 }, kind: NodeKind::Null };

/// The keys of a map that is being read.
pub(crate) struct Fields<'t> {
    /// The whole map; a value that is no map has no keys.
    pub whole: Value<'t>,
    keys: Keys,
    /// Whether the map was written as the value of its first key alone, as in `loss: 5%`. Messages
    /// then give that key the path of the map.
    is_short: bool,
    known_keys: Vec<&'static str>,
    /// What was read, in canonical form.
    pub resolved: Vec<(String, ResolvedValue)>,
}

impl<'t> Fields<'t> {
    pub fn new(whole: Value<'t>, keys: Keys) -> Self {
        Self { whole, keys, is_short: false, known_keys: Vec::new(), resolved: Vec::new() }
    }

    /// The description of a key.
    fn key(&self, name: &str) -> &'static Key {
        let found = self.keys.iter().copied().flatten().find(|key| key.name == name);
        found.unwrap_or_else(|| panic!("`{}.{name}` is described nowhere", self.whole.path))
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

    /// Marks keys as asked for, so that they are valid.
    pub fn allow(&mut self, keys: impl IntoIterator<Item = &'static str>) {
        self.known_keys.extend(keys);
    }

    /// Whether a key is there; marks it as asked for.
    pub fn has(&mut self, key: &'static str) -> bool {
        self.allow([key]);
        self.pair(key).is_some()
    }

    /// Reports a key of a layer that the preset is without; returns whether the preset has the
    /// layer. If it has not, the key counts as asked for only where it is given, so that it is not
    /// suggested as a spelling of another.
    pub fn check_layer(&mut self, key: &'static str, layer: Layer) -> bool {
        let Some((whose, help)) = self.whole.cx.missing_layer(layer) else { return true };
        if self.pair(key).is_some() {
            self.allow([key]);
            self.at_key(key).error(format!("the key is {whose}"), help);
        }
        false
    }

    /// The value of a key, if it is there; marks the key as asked for.
    pub fn value(&mut self, key: &'static str) -> Option<Value<'t>> {
        self.has(key).then(|| self.at(key))
    }

    /// The value of a required key; reports a missing one.
    pub fn required_value(&mut self, key: &'static str) -> Option<Value<'t>> {
        let value = self.value(key);
        if value.is_none() {
            self.missing(key);
        }
        value
    }

    /// The place of a key's value, for messages; of a missing key, the whole map.
    pub fn at(&self, key: &str) -> Value<'t> {
        let Value { cx, span, .. } = self.whole;
        let nothing = || Value { cx, node: &NOTHING, span, path: self.path(key) };
        self.pair(key).map_or_else(nothing, |pair| self.value_of(pair))
    }

    /// The place of the key itself, for messages.
    pub fn at_key(&self, key: &str) -> Value<'t> {
        self.at(key).with_span(self.pair(key).map_or(self.whole.span, |pair| pair.key_span))
    }

    /// Adds a value to the resolved map.
    pub fn put(&mut self, key: &str, value: ResolvedValue) {
        self.resolved.push((key.to_owned(), value));
    }

    /// Reads a value with `read`, if it is there, and adds its canonical form to the resolved map.
    pub fn read<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&Value<'t>) -> Option<(T, ResolvedValue)>,
    ) -> Option<T> {
        let (value, resolved) = read(&self.value(key)?)?;
        self.put(key, resolved);
        Some(value)
    }

    /// A value if it is there.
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

    /// A value or the default that the key's description gives.
    pub fn or_default<T: Scalar>(&mut self, key: &'static str) -> T {
        let KeyDefault::Value(text) = self.key(key).default else {
            panic!("`{}` has no default", self.path(key));
        };
        let kind = NodeKind::Scalar { text: text.to_owned(), plain: true };
        let default = T::read(&self.whole.with(&Node { span: self.whole.span, kind }));
        self.or_value(key, default.expect("a default is a valid value"))
    }

    /// A value or `default`, which depends on other keys.
    pub fn or_value<T: Scalar>(&mut self, key: &'static str, default: T) -> T {
        self.optional(key).unwrap_or_else(|| {
            self.put(key, default.resolved());
            default
        })
    }

    /// A required value; reports a missing one.
    pub fn required<T: Scalar>(&mut self, key: &'static str) -> Option<T> {
        self.required_value(key)?;
        self.optional(key)
    }

    /// Reports a missing key.
    pub fn missing(&self, key: &str) {
        let KeyDefault::Required(example) = self.key(key).default else {
            panic!("`{}` need not be there", self.path(key));
        };
        let help = format!("add `{key}: {example}`");
        self.whole.error_with_help(format!("`{key}` is missing"), "", help);
    }

    /// Reports keys that exclude each other.
    pub fn conflict<T>(&self, at: SourceSpan, message: &str) -> Option<T> {
        self.whole.with_span(at).reject(message, "remove one of the two")
    }

    /// The words that a key takes, which stand for themselves.
    pub fn words(
        &self,
        key: &str,
    ) -> impl Iterator<Item = (&'static str, &'static str)> + Clone + use<> {
        let (ValueType::Word(words) | ValueType::WordOrKey(words)) = self.key(key).value_type
        else {
            panic!("`{}` takes no words", self.path(key));
        };
        words.iter().map(|word| (*word, *word))
    }

    /// What the given word stands for: `values` are in the order of the key's words, and the first
    /// is the default.
    pub fn word<T: Copy, const N: usize>(&mut self, key: &'static str, values: [T; N]) -> T {
        assert_eq!(self.words(key).count(), N, "`{}`: a value for each word", self.path(key));
        let words = self.words(key).zip(values).map(|((word, _), value)| (word, value));
        self.word_of(key, words).unwrap_or(values[0])
    }

    /// What the given one of `words` stands for; the first is the default. Another word is
    /// reported.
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

    /// One of a key's words, given as the value of the key or as a key of its own: `{lognormal,
    /// median: 1ms}` is `{distribution: lognormal, median: 1ms}`. `None` if no word is given, or if
    /// there was an error, which is reported.
    pub fn word_or_key(&mut self, key: &'static str) -> Option<&'static str> {
        let mut found = Vec::new();
        if let Some(value) = self.value(key) {
            found.push(value.word(self.words(key))?.0);
        }
        for (word, _) in self.words(key) {
            let Some(value) = self.value(word) else { continue };
            if !matches!(value.node.kind, NodeKind::Null) {
                value.error(format!("`{word}` takes no value"), "write what it needs beside it");
            }
            found.push(word);
        }
        if let [one, other, ..] = found[..] {
            self.whole.error(format!("`{one}` and `{other}` at once"), "keep one of them");
        }
        let word = *found.first()?;
        self.put(key, ResolvedValue::Plain(word.to_owned()));
        Some(word)
    }

    /// Reads an optional map; if it is missing, all its keys have their defaults.
    pub fn map<T>(&mut self, key: &'static str, read: impl FnOnce(&mut Fields<'t>) -> T) -> T {
        let ValueType::Map(keys) = self.key(key).value_type else {
            panic!("`{}` is no map", self.path(key))
        };
        let given = self.value(key).and_then(|value| value.fields(keys, "a map"));
        let mut inner = given.unwrap_or_else(|| Fields::new(self.at(key), keys));
        let value = read(&mut inner);
        self.put(key, inner.close());
        value
    }

    /// Reads a map, or in its place the value of its first key, if one of them is there.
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

    /// Reports the keys that no reader asked for; returns the resolved map.
    pub fn close(self) -> ResolvedValue {
        self.close_with_help(|_| None)
    }

    /// The same; `help` may have a special help text for an unknown key.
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
