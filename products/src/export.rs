//! What all exporters share: finding the settings that differ from the product's defaults, which of
//! them the product has a key for, and reporting the others.

use std::fmt;

use wavetank_protocol::Config;
use wavetank_scenarios::{CONFIG_KEYS, ConfigKey, ConfigValue};

use crate::{Inexpressible, Remarks};

/// How to export.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExportOptions<'a> {
    /// What becomes of settings that the product has no key for.
    pub inexpressible: OnInexpressible,
    /// The syntax to write.
    pub form: Form,
    /// Settings to write even if they have the product's default: text that is pasted over an older
    /// file has to contain them. `preset` stands for the Serf agent's key `profile`.
    pub always_written: &'a [&'a str],
    /// What the program has if nothing is written, as in
    /// [`Imported::defaults`](crate::Imported::defaults); if not given, the product's usual ones.
    pub defaults: Option<&'a Config>,
    /// Text of the cluster label, of which a [`Config`] has only the length.
    pub label: &'a str,
    /// Comments to write beside the values, if any.
    pub remarks: Option<Remarks<'a>>,
}

/// A syntax of configurations. For a product that does not have it, its usual one is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Form {
    /// The product's usual one: HCL, JSON, YAML, flags or Go.
    #[default]
    ProductDefault,
    /// Flags of its command line.
    Flags,
    /// JSON.
    Json,
}

impl Form {
    /// The syntax of a file that was read.
    pub fn of(text: &str) -> Self {
        let mut lines =
            text.lines().map(str::trim).filter(|l| !l.is_empty() && !l.starts_with('#'));
        match lines.next() {
            Some(first) if first.starts_with('{') => Self::Json,
            // A YAML document may begin with `---`, and a list in it with `- `.
            Some(first)
                if first.starts_with('-')
                    && !first.starts_with("---")
                    && !first.starts_with("- ") =>
            {
                Self::Flags
            }
            _ => Self::ProductDefault,
        }
    }
}

/// What becomes of settings that a product has no key for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnInexpressible {
    /// The export is refused.
    #[default]
    Refuse,
    /// They become comments, or notes where the syntax has no comments.
    Comment,
}

/// A setting to write. Its value differs from the product's default, unless it is one of
/// [`ExportOptions::always_written`].
#[derive(Clone, Copy)]
pub struct Difference {
    /// The setting.
    pub setting: &'static ConfigKey,
    /// The value to export.
    pub wanted: ConfigValue,
    /// The product's default.
    pub default: ConfigValue,
}

/// What an exporter has to write.
#[derive(Default)]
pub struct ExportSettings {
    /// Settings to write that the product has a key for: the key, with the blocks around it, and
    /// the value.
    pub keys: Vec<(String, Difference)>,
    /// Settings that the product has no key for.
    pub inexpressible: Vec<Inexpressible>,
}

/// The settings in `wanted` that differ from the product's `default`, by whether the product has a
/// `key` for them; if not, `why` gives the reason. Settings of Serf are compared only if both have
/// Serf. Those of `always_written` with default values come first.
pub fn export_settings(
    wanted: &Config,
    default: &Config,
    key: impl Fn(&str) -> Option<String>,
    why: impl Fn(&str) -> String,
    always_written: &[&str],
) -> ExportSettings {
    let mut settings = ExportSettings::default();
    for setting in CONFIG_KEYS {
        let name = setting.name;
        // No product has settings for these two, which describe the application and its host.
        let (Some(wanted), Some(default), false) = (
            setting.get(wanted),
            setting.get(default),
            matches!(name, "handler_time" | "processors"),
        ) else {
            continue;
        };
        match key(name) {
            _ if wanted == default && !always_written.contains(&name) => {}
            Some(key) => settings.keys.push((key, Difference { setting, wanted, default })),
            None if wanted == default => {}
            None => settings.add_inexpressible(name, wanted, default, why(name)),
        }
    }
    settings.keys.sort_by_key(|(_, setting)| setting.wanted != setting.default);
    if wanted.serf.is_some() != default.serf.is_some() {
        let says = |on: bool| if on { "present" } else { "absent" };
        let why = "the product determines whether Serf is used, so Serf settings are omitted";
        settings.add_inexpressible(
            "serf",
            says(wanted.serf.is_some()),
            says(default.serf.is_some()),
            why,
        );
    }
    settings
}

impl ExportSettings {
    /// Adds a setting that the product cannot express: its value, the one in force instead, and
    /// why.
    pub fn add_inexpressible(
        &mut self,
        name: &str,
        value: impl fmt::Display,
        instead: impl fmt::Display,
        why: impl Into<String>,
    ) {
        let (name, why) = (name.to_owned(), why.into());
        let (value, instead) = (value.to_string(), instead.to_string());
        self.inexpressible.push(Inexpressible { name, value, instead, why });
    }

    /// Adds the cluster label, if there is one, for a product without labels.
    pub fn check_label(&mut self, config: &Config) {
        if config.label.len > 0 {
            let value = format!("a {}-byte string", config.label.len);
            self.add_inexpressible(
                "label",
                value,
                "none",
                "the product does not support cluster labels",
            );
        }
    }

    /// Adds encryption, if it is on, for a product that does not use memberlist's. `has` says what
    /// it uses.
    pub fn check_encryption(&mut self, config: &Config, has: &str) {
        if config.encryption.is_some() {
            self.add_inexpressible(
                "encryption",
                "on",
                "off",
                format!("{has} instead of memberlist's encryption"),
            );
        }
    }

    /// Comments about the settings that the product cannot express, one line each. Errors: these
    /// settings, with [`OnInexpressible::Refuse`].
    pub fn comments(&self, options: ExportOptions<'_>) -> Result<Vec<String>, Vec<Inexpressible>> {
        if options.inexpressible == OnInexpressible::Refuse && !self.inexpressible.is_empty() {
            return Err(self.inexpressible.clone());
        }
        let comment = |Inexpressible { name, value, instead, why }: &Inexpressible| {
            format!("cannot set {name} = {value} (remains {instead}): {why}")
        };
        Ok(self.inexpressible.iter().map(comment).collect())
    }
}

/// The text of the cluster label, for a product that has labels; `None` without a label. If the
/// text is unknown, a note names the `key` to add.
pub fn label_text<'a>(
    config: &Config,
    options: ExportOptions<'a>,
    key: &str,
    notes: &mut Vec<String>,
) -> Option<&'a str> {
    if config.label.len == 0 {
        return None;
    }
    if options.label.is_empty() {
        notes.push(format!("the cluster label is not exported; set `{key}` yourself"));
    }
    Some(options.label).filter(|label| !label.is_empty())
}
