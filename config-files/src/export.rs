//! Shared export logic: finds the settings that differ from a product's defaults, maps them to the
//! product's keys, and reports those that have no key.

use std::fmt;

use wavetank_applications::Config;
use wavetank_scenarios::{CONFIG_KEYS, CheckedScenario, ConfigValue};

use crate::{Inexpressible, Remarks};

/// Options for an export.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExportOptions<'a> {
    /// How to handle settings that the product has no key for.
    pub inexpressible: OnInexpressible,
    /// The output syntax.
    pub form: Form,
    /// Settings to write even if they equal the product's default, so that the output can override
    /// an existing file. `preset` refers to the Serf agent's `profile` key.
    pub always_written: &'a [&'a str],
    /// The product's effective defaults, as in [`Imported::defaults`](crate::Imported::defaults).
    /// `None` uses its standard defaults.
    pub defaults: Option<&'a Config>,
    /// The scenario whose Consul or Nomad server settings are also written, if it has any.
    pub scenario: Option<&'a CheckedScenario>,
    /// The cluster label text. A [`Config`] stores only the label's length.
    pub label: &'a str,
    /// Comments to write next to the values, if any.
    pub remarks: Option<Remarks<'a>>,
}

/// A configuration syntax. Products that do not support the requested syntax use their default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Form {
    /// The product's default syntax: HCL, JSON, YAML, flags or Go.
    #[default]
    ProductDefault,
    /// Command-line flags.
    Flags,
    /// JSON.
    Json,
}

impl Form {
    /// Detects the syntax of a file from its content.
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

/// How to handle settings that a product has no key for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnInexpressible {
    /// Fail the export.
    #[default]
    Refuse,
    /// Write the settings as comments, or as notes if the syntax has no comments.
    Comment,
}

/// A setting to write. Its value differs from the product's default, unless it is one of
/// [`ExportOptions::always_written`].
#[derive(Clone, Copy)]
pub struct Difference {
    /// The setting's name in a scenario.
    pub name: &'static str,
    /// The value to export.
    pub wanted: ConfigValue,
    /// The product's default.
    pub default: ConfigValue,
}

/// The settings to export, split by whether the product can express them.
#[derive(Default)]
pub struct ExportSettings {
    /// Settings that the product has a key for, each with its dotted key path.
    pub keys: Vec<(String, Difference)>,
    /// Settings that the product has no key for.
    pub inexpressible: Vec<Inexpressible>,
}

/// Collects the settings in `wanted` that differ from `default`.
///
/// `key` returns the product's key for a setting, and `why` explains a missing key. Serf settings
/// are compared only if both configurations use Serf. Settings in `always_written` that have their
/// default value come first.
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
        // No product exposes these two settings, which describe the application and its host.
        let (Some(wanted), Some(default), false) = (
            setting.get(wanted),
            setting.get(default),
            matches!(name, "handler_time" | "processors"),
        ) else {
            continue;
        };
        match key(name) {
            _ if wanted == default && !always_written.contains(&name) => {}
            Some(key) => settings.keys.push((key, Difference { name, wanted, default })),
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
    /// Records a setting that the product cannot express, with the requested value, the effective
    /// value and the reason.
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

    /// Records the cluster label, if set, as inexpressible. Used by products without labels.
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

    /// Records encryption, if enabled, as inexpressible. `has` describes what the product uses
    /// instead.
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

    /// Returns a one-line comment for each setting that the product cannot express. With
    /// [`OnInexpressible::Refuse`], returns those settings as an error instead.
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

/// Returns the reminder to set `key`, if gossip is encrypted.
pub fn encryption_note(config: &Config, key: &str) -> Option<String> {
    let note = format!("gossip is encrypted, but the key is not exported; set `{key}` yourself");
    config.encryption.map(|_| note)
}

/// Returns the cluster label text, or `None` if there is no label. If a label is set but its text
/// is unknown, adds a note that tells the user to set `key`.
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
