//! Input and output types for imports and exports.

use std::fmt;

use wavetank_applications::Config;
use wavetank_scenarios::Problem;

use crate::{
    Form,
    containers::commands,
    variables::{is_systemd_unit, is_uppercase_environment_file},
};

/// A product whose configuration can be imported and exported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Product {
    /// The memberlist library: its `Config` as JSON, or Go source (export only).
    Memberlist,
    /// The Serf agent: JSON.
    Serf,
    /// Consul: HCL 1 or JSON.
    Consul,
    /// Nomad servers: HCL or JSON.
    Nomad,
    /// Mimir, Loki, Tempo, Pyroscope, Cortex: YAML or flags.
    Dskit,
    /// Alertmanager: flags, or Prometheus Operator fields (import only).
    Alertmanager,
    /// The Docker daemon: `daemon.json` or flags.
    Docker,
}

impl Product {
    /// All products, in display order.
    pub const ALL: [Self; 7] = [
        Self::Memberlist,
        Self::Serf,
        Self::Consul,
        Self::Nomad,
        Self::Dskit,
        Self::Alertmanager,
        Self::Docker,
    ];

    /// Returns the product's name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Memberlist => "memberlist",
            Self::Serf => "serf",
            Self::Consul => "consul",
            Self::Nomad => "nomad",
            Self::Dskit => "dskit",
            Self::Alertmanager => "alertmanager",
            Self::Docker => "docker",
        }
    }
}

impl fmt::Display for Product {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A Consul gossip pool. For memberlist, this selects the base profile. Other products have only
/// one pool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pool {
    /// All agents in a datacenter.
    #[default]
    Lan,
    /// The servers of all datacenters.
    Wan,
}

/// An input file.
#[derive(Clone, Copy, Debug)]
pub struct File<'a> {
    /// The name shown in messages: a path, or `flags` for a command line.
    pub name: &'a str,
    /// The file's content.
    pub text: &'a str,
}

impl File<'_> {
    /// Returns whether the file contains command-line flags: it is named `flags`, or it is a
    /// systemd unit, an environment file or a script that starts Consul agents.
    pub(crate) fn is_flags(&self) -> bool {
        self.name.rsplit(['/', '\\']).next() == Some("flags")
            || is_systemd_unit(self.text)
            || is_uppercase_environment_file(self.text)
            || !matches!(self.name.rsplit('.').next(), Some("hcl" | "json" | "yaml" | "yml"))
                && self.text.contains("consul agent")
                && commands(self.text, 0).iter().any(|command| command.program == "consul")
    }

    /// Returns whether the file starts with a JSON object.
    pub(crate) fn is_json(&self) -> bool {
        self.text.trim_start_matches('\u{feff}').trim_start().starts_with('{')
    }
}

/// Where a setting's value came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A line of a file.
    File {
        /// The file name.
        file: String,
        /// The line number, starting at 1.
        line: u32,
    },
    /// The product's own default, which differs from memberlist's profile.
    Product,
    /// The profile of memberlist (or the defaults of Serf) that the product starts from.
    Profile,
    /// Hardcoded in the product.
    Fixed,
    /// Derived from another key.
    Derived {
        /// A short description of the derivation.
        rule: String,
    },
}

/// One effective setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The product's key, such as `gossip_lan.gossip_interval`; empty if it has none.
    pub key: String,
    /// The scenario key without its section, such as `gossip_interval`.
    pub name: &'static str,
    /// The value in scenario syntax, such as `200ms`.
    pub value: String,
    /// The origin of the value.
    pub origin: Origin,
}

/// A Consul service definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// The service's name.
    pub name: String,
    /// Its keys and values in scenario syntax, except for `nodes`.
    pub keys: Vec<(&'static str, String)>,
    /// The location of the definition.
    pub origin: Origin,
}

impl Service {
    /// Returns the keys and values on one line, such as `port: 80, dns_ttl: 5s`.
    pub fn describe(&self) -> String {
        let pairs: Vec<String> =
            self.keys.iter().map(|(k, value)| format!("{k}: {value}")).collect();
        if pairs.is_empty() { "no check".to_owned() } else { pairs.join(", ") }
    }
}

/// The category of an import note.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoteKind {
    /// A valid key that does not affect gossip.
    Irrelevant,
    /// A key that the product does not have.
    Unknown,
    /// A secret whose value is not read.
    Secret,
    /// Product behavior that is not obvious from the file.
    Quirk,
    /// A key that affects a real cluster but is not simulated.
    NotModelled,
    /// A file or variable that may contain gossip settings but was not imported.
    UnreadSource,
    /// An assumption, such as the automatically detected product.
    Guess,
}

/// An import message about a key or about product behavior.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The note's category.
    pub kind: NoteKind,
    /// The product's key.
    pub key: String,
    /// The file name, or empty if the note has no location.
    pub file: String,
    /// The line number, starting at 1, or 0 if the note has no location.
    pub line: u32,
    /// The message.
    pub text: String,
}

/// Formats the note on one line, prefixed with its file and line number.
impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = match (self.file.as_str(), self.line) {
            ("", _) => String::new(),
            (file, 0) => format!("{file}: "),
            (file, line) => format!("{file}:{line}: "),
        };
        // Possible secrets were replaced with `***`; the line number is enough to find them.
        let key = match self.key.as_str() {
            "" | "***" => String::new(),
            key => format!("{key}: "),
        };
        write!(f, "{place}{key}{}", self.text)
    }
}

/// The effective configuration of an imported product.
#[derive(Clone, Debug, PartialEq)]
pub struct Imported {
    /// The product.
    pub product: Product,
    /// The pool.
    pub pool: Pool,
    /// The preset that the settings start from (`cluster.preset`).
    pub preset: &'static str,
    /// The syntax of the first file, for exporting changes in the same format.
    pub form: Form,
    /// All effective settings, including defaults, in `cluster.config` order.
    pub settings: Vec<Setting>,
    /// Additional `cluster` keys and their values, such as (`encryption`, `v1`).
    pub cluster: Vec<(String, String)>,
    /// The keys of `cluster.consul` or `cluster.nomad` that the files set, and `cluster.retry_join`.
    /// Empty if the files describe no servers. Otherwise it includes `servers`.
    pub servers: Vec<Setting>,
    /// Consul's services. If there are any, so are [`Self::servers`].
    pub services: Vec<Service>,
    /// The keys of the scenario's `dns` section that the files set. Empty without services.
    pub dns: Vec<Setting>,
    /// Consul's datacenter, if the files set one. Only real agents need it.
    pub datacenter: Option<String>,
    /// The node count from the files, or the preset's typical size.
    pub nodes: u32,
    /// Whether [`Self::nodes`] is an assumption rather than a count from the files.
    pub nodes_assumed: bool,
    /// The source of [`Self::nodes`], or the reason for the assumption.
    pub nodes_source: String,
    /// Whether an Alertmanager peer list names every node exactly once, so that `gossip_nodes`
    /// scales with the cluster size.
    pub names_each_peer_once: bool,
    /// The effective settings as a protocol configuration.
    pub config: Config,
    /// The settings that the product would use if no exportable key were set.
    pub defaults: Config,
    /// Notes, in file order.
    pub notes: Vec<Note>,
    /// The redacted source line of each setting that a file sets, as a problem without a message.
    /// The entry with an empty name is the start of the first file.
    pub(crate) places: Vec<(&'static str, Problem)>,
}

/// A configuration file in a product's syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exported {
    /// The text of the file.
    pub text: String,
    /// Messages for the user, such as settings that could not be written.
    pub notes: Vec<String>,
}

/// A setting that a product cannot express.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inexpressible {
    /// The scenario's key below `cluster.config`.
    pub name: String,
    /// The requested value.
    pub value: String,
    /// The value that the product uses instead.
    pub instead: String,
    /// The reason, and a workaround if there is one.
    pub why: String,
}

impl NoteKind {
    /// Returns whether the simulation may differ from the product because of such a note.
    pub const fn is_warning(self) -> bool {
        matches!(self, Self::Unknown | Self::UnreadSource)
    }
}
