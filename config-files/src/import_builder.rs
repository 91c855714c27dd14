//! Builds the effective configuration of an import by applying keys to a preset and tracking the
//! origin of each value.

use std::collections::BTreeMap;

use wavetank_applications::Config;
use wavetank_protocol::{Encryption, Label, serf};
use wavetank_scenarios::{CONFIG_KEYS, ConfigKey, ConfigValue, Layer, Problems, presets};

use crate::{
    Form, Imported, Note, NoteKind, Origin, Pool, Product, Service, Setting,
    placeholders::resolve_placeholders,
    preset_config, servers,
    size::Size,
    source_files::{Node, NodeKind, SourceFiles, SourceSpan},
};

/// Maximum number of notes to keep.
const MAX_NOTES: usize = 1000;

/// The size that replaces a single node, which has no peers to gossip with.
const SMALL_CLUSTER: u32 = 3;

/// Collects settings, notes and problems of an import.
pub struct ImportBuilder<'a> {
    /// The files and their problems.
    pub sources: SourceFiles<'a>,
    /// The configuration so far.
    pub config: Config,
    /// The product's effective defaults. See [`Imported::defaults`].
    pub defaults: Config,
    /// Number of nodes, if the files specify it.
    pub size: Option<Size>,
    /// The product whose files are read.
    pub product: Product,
    /// The settings of Consul or Nomad servers.
    pub servers: servers::Found,
    /// See [`Imported::services`].
    pub services: Vec<Service>,
    /// See [`Imported::dns`].
    pub dns: Vec<Setting>,
    /// The preset that the settings start from.
    pub preset: &'static str,
    pool: Pool,
    /// The product's key and the value's origin, by setting name.
    origins: BTreeMap<&'static str, (String, Origin)>,
    /// The location of each setting and `cluster` key that a file sets.
    places: BTreeMap<&'static str, SourceSpan>,
    /// Additional `cluster` keys. See [`Imported::cluster`].
    cluster: Vec<(String, String)>,
    /// Notes, each with its file index, or `usize::MAX` if it has no location.
    notes: Vec<(usize, Note)>,
}

impl<'a> ImportBuilder<'a> {
    /// Creates a builder that starts from the product's `preset`.
    ///
    /// `profile` names the underlying memberlist profile, and `key` returns the product's key for a
    /// setting. A value that differs from the profile counts as a product default, or as hardcoded
    /// if it is a memberlist or Serf setting that the product has no key for.
    pub fn new(
        sources: SourceFiles<'a>,
        product: Product,
        pool: Pool,
        preset: &'static str,
        profile: &str,
        key: impl Fn(&str) -> Option<String>,
    ) -> Self {
        let (config, profile) = (preset_config(preset).clone(), preset_config(profile));
        let library = Config::lan().with(|c| c.serf = Some(serf::Config::library()));
        let origin = |setting: &'static ConfigKey| {
            let value = setting.get(&config)?;
            let key = key(setting.name);
            let in_profile = setting.get(profile).or_else(|| setting.get(&library));
            let is_library = matches!(setting.layer, Layer::Memberlist | Layer::Serf);
            let origin = match key {
                _ if in_profile == Some(value) => Origin::Profile,
                None if is_library => Origin::Fixed,
                _ => Origin::Product,
            };
            Some((setting.name, (key.unwrap_or_default(), origin)))
        };
        let origins = CONFIG_KEYS.iter().filter_map(origin).collect();
        let (cluster, notes, defaults) = (Vec::new(), Vec::new(), config.clone());
        let (size, places) = (None, BTreeMap::from([("", SourceSpan::default())]));
        Self {
            sources,
            config,
            defaults,
            size,
            product,
            servers: servers::Found::default(),
            services: Vec::new(),
            dns: Vec::new(),
            pool,
            preset,
            origins,
            places,
            cluster,
            notes,
        }
    }

    /// Returns whether the product uses HCL or JSON, whose Go decoders check value types and ignore
    /// key case. YAML and flag values are all treated as strings.
    pub fn has_typed_syntax(&self) -> bool {
        !matches!(self.product, Product::Dskit | Product::Alertmanager)
    }

    /// Sets `rule` as the origin of every memberlist setting that comes from the profile.
    pub fn set_profile_rule(&mut self, rule: &str) {
        let memberlist = CONFIG_KEYS.iter().filter(|setting| setting.get(&Config::lan()).is_some());
        for setting in memberlist {
            if let Some((_, origin @ Origin::Profile)) = self.origins.get_mut(setting.name) {
                *origin = Origin::Derived { rule: rule.to_owned() };
            }
        }
    }

    /// Returns whether a file has set the setting `name`.
    pub fn is_set(&self, name: &str) -> bool {
        matches!(self.origins.get(name), Some((_, Origin::File { .. })))
    }

    /// Formats the settings in `names` that no file has set, with their values. Returns `None` if
    /// all are set.
    pub fn describe_unset(&self, names: &[&'static str]) -> Option<String> {
        let unset = names.iter().filter(|name| !self.is_set(name));
        let value = |name: &&str| {
            ConfigKey::named(name).get(&self.config).map(|value| format!("{name} {value}"))
        };
        let words: Vec<String> = unset.filter_map(value).collect();
        let (last, before) = words.split_last()?;
        Some(if before.is_empty() {
            last.clone()
        } else {
            format!("{} and {last}", before.join(", "))
        })
    }

    /// Sets a value. Reports a problem at `at` if the simulator does not support it.
    pub fn set(
        &mut self,
        name: &'static str,
        key: &str,
        value: ConfigValue,
        origin: Origin,
        at: Option<SourceSpan>,
    ) {
        let setting = ConfigKey::named(name);
        match setting.set(&mut self.config, value) {
            Ok(()) => {
                if matches!(origin, Origin::Product | Origin::Fixed) {
                    let _ = setting.set(&mut self.defaults, value);
                }
                self.origins.insert(name, (key.to_owned(), origin));
                self.places.extend(at.map(|at| (name, at)));
            }
            Err(error) => {
                let message = format!("{key}: {error}");
                self.sources.problem(at.unwrap_or_default(), message, "out of range", None);
            }
        }
    }

    /// Overrides a preset default with a product-specific one. Values set by a file are kept.
    pub fn set_default(&mut self, name: &'static str, value: ConfigValue) {
        if self.is_set(name) {
            let _ = ConfigKey::named(name).set(&mut self.defaults, value);
        } else {
            let key = self.origins.get(name).map_or(String::new(), |known| known.0.clone());
            self.set(name, &key, value, Origin::Product, None);
        }
    }

    /// Sets a value and records the location `at` as its origin.
    pub fn set_at(&mut self, name: &'static str, key: &str, value: ConfigValue, at: SourceSpan) {
        self.set(name, key, value, self.file_origin(at), Some(at));
    }

    /// Parses `value` and assigns it to the setting `name`.
    pub fn set_from(&mut self, name: &'static str, key: &str, value: &Node) {
        if let Some(read) = self.read_value(name, key, value) {
            self.set_at(name, key, read, value.span);
        }
    }

    /// Parses a setting's value. Reports a problem and returns `None` if it is invalid.
    pub fn read_value(&mut self, name: &str, key: &str, value: &Node) -> Option<ConfigValue> {
        let value = &resolve_placeholders(self, key, value)?;
        let setting = ConfigKey::named(name);
        let (typed, default) = (self.has_typed_syntax(), setting.default());
        let expected = match default {
            _ if !typed => "a single value",
            ConfigValue::Duration(_) => "a quoted duration such as \"30s\"",
            ConfigValue::Number(_) => "an unquoted integer",
            ConfigValue::Flag(_) => "unquoted true or false",
        };
        let quoted = matches!(default, ConfigValue::Duration(_));
        let text = match &value.kind {
            NodeKind::Scalar { text, plain } if !typed || *plain != quoted => text.as_str(),
            _ => {
                self.wrong_type(key, value, expected);
                return None;
            }
        };
        let is_flag = !typed && matches!(default, ConfigValue::Flag(_));
        match setting.parse(if is_flag { normalize_go_bool(text) } else { text }) {
            Ok(value) => Some(value),
            Err((message, label)) => {
                self.sources.problem(value.span, format!("{key}: {message}"), label, None);
                None
            }
        }
    }

    /// Reports a type mismatch. The message does not include the value.
    pub fn wrong_type(&mut self, key: &str, value: &Node, expected: &str) {
        let message = format!("{key}: expected {expected}, found {}", value.type_name());
        self.sources.problem(value.span, message, format!("use {expected}"), None);
    }

    /// Returns the origin for a value located at `at`.
    pub fn file_origin(&self, at: SourceSpan) -> Origin {
        Origin::File { file: self.sources.file_name(at), line: self.sources.line(at) }
    }

    /// Enables encryption because `key` is present at `at`. The key's value is not read.
    pub fn encrypt(&mut self, key: &str, at: SourceSpan) {
        self.config.encryption = Some(Encryption { version: 1, primary: 0, keys: 1 });
        self.set_cluster_key("encryption", "v1");
        self.places.insert("encryption", at);
        self.note(NoteKind::Secret, key, at, "gossip is encrypted; the key is not read");
    }

    /// Sets the cluster label, or reports a problem at `at` if it exceeds 255 bytes.
    pub fn set_label(&mut self, key: &str, text: &str, at: SourceSpan) {
        let Ok(len) = u8::try_from(text.len()) else {
            let message = format!("{key}: a label cannot exceed 255 bytes");
            return self.sources.problem(at, message, format!("{} bytes", text.len()), None);
        };
        self.config.label = Label { id: u16::from(len > 0), len };
        self.set_cluster_key("label", text);
        self.places.insert("label", at);
    }

    /// Sets an additional key under `cluster`, replacing any earlier value.
    pub fn set_cluster_key(&mut self, key: &str, value: &str) {
        self.cluster.retain(|(known, _)| known != key);
        self.cluster.push((key.to_owned(), value.to_owned()));
    }

    /// Records that the scenario key `name` comes from `key` at `at`, and removes the notes that
    /// list `key` as ignored.
    pub fn mark_as_read(&mut self, name: &'static str, key: &str, at: SourceSpan) {
        self.places.insert(name, at);
        let key = self.sources.redacted(at, key);
        self.notes.retain(|(_, note)| {
            note.key != key || !matches!(note.kind, NoteKind::Irrelevant | NoteKind::NotModelled)
        });
    }

    /// Adds a note that a key does not affect gossip.
    pub fn note_irrelevant(&mut self, key: &str, at: SourceSpan) {
        self.note(NoteKind::Irrelevant, key, at, "does not affect gossip");
    }

    /// Adds a note that a flag refers to a file or directory that may contain gossip settings.
    pub fn note_unread_file(&mut self, flag: &str, value: &Node) {
        let path = self.sources.redacted(value.span, value.text().unwrap_or_default());
        let text = format!("may contain gossip settings; also import {path}");
        self.note(NoteKind::UnreadSource, flag, value.span, text);
    }

    /// Adds a note about a key at `at`.
    pub fn note(&mut self, kind: NoteKind, key: &str, at: SourceSpan, text: impl Into<String>) {
        if self.notes.len() >= MAX_NOTES {
            return;
        }
        let (file, line) = (self.sources.file_name(at), self.sources.line(at));
        let [key, text] = [key, &text.into()].map(|words| self.sources.redacted(at, words));
        self.notes.push((at.text_index, Note { kind, key, file, line, text }));
    }

    /// Adds a note about product behavior. These notes have no location and are listed last.
    pub fn note_rule(&mut self, key: &str, text: impl Into<String>) {
        let (kind, key) = (NoteKind::Quirk, key.to_owned());
        let note = Note { kind, key, file: String::new(), line: 0, text: text.into() };
        self.notes.push((usize::MAX, note));
    }

    /// Returns the node count, whether it is assumed, and its source.
    fn nodes(&self) -> (u32, bool, String) {
        let Some(Size { nodes, counted, at }) = &self.size else {
            let usual = presets::get(self.preset).map_or(1, presets::Preset::usual_nodes);
            return (usual, true, "the files do not specify the cluster size".to_owned());
        };
        let place = at.map_or(String::new(), |at| format!(" ({})", self.sources.place(at)));
        if *nodes < 2 {
            let text =
                format!("the size from {counted}{place} is {nodes}, which is too small to gossip");
            return (SMALL_CLUSTER, true, text);
        }
        (*nodes, at.is_none(), format!("{counted}{place}"))
    }

    /// Returns the finished import, or all problems found.
    pub fn finish(mut self) -> Result<Imported, Problems> {
        if self.sources.has_problems() {
            return Err(self.sources.into_problems());
        }
        let servers = servers::finish(&mut self);
        let (nodes, nodes_assumed, nodes_source) = self.nodes();
        let places =
            self.places.iter().map(|(name, at)| (*name, self.sources.quote(*at))).collect();
        let mut notes = self.notes;
        notes.sort_by_key(|(file, note)| (*file, note.line));
        let settings = CONFIG_KEYS.iter().filter_map(|setting| {
            let value = setting.get(&self.config)?.to_string();
            let (key, origin) = self.origins.get(setting.name)?.clone();
            Some(Setting { key, name: setting.name, value, origin })
        });
        Ok(Imported {
            product: self.product,
            pool: self.pool,
            preset: self.preset,
            form: Form::ProductDefault,
            settings: settings.collect(),
            cluster: self.cluster,
            servers,
            services: self.services,
            dns: self.dns,
            datacenter: None,
            nodes,
            nodes_assumed,
            nodes_source,
            places,
            names_each_peer_once: false,
            notes: notes.into_iter().map(|(_, note)| note).collect(),
            config: self.config,
            defaults: self.defaults,
        })
    }
}

/// Normalizes any boolean accepted by Go's `strconv.ParseBool` to `true` or `false`. Other text is
/// returned unchanged.
pub fn normalize_go_bool(text: &str) -> &str {
    match text {
        "1" | "t" | "T" | "TRUE" | "True" => "true",
        "0" | "f" | "F" | "FALSE" | "False" => "false",
        other => other,
    }
}
