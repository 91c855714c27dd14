//! The input and output of imports and exports.

use std::fmt;

use wavetank_protocol::Config;

use crate::{
    Form,
    variables::{is_systemd_unit, is_uppercase_environment_file},
};

/// A product whose configuration can be read and written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Product {
    /// memberlist as a library: JSON with the fields of its `Config`, or Go source, which is only
    /// written.
    Memberlist,
    /// The Serf agent: JSON.
    Serf,
    /// Consul: HCL 1 or JSON.
    Consul,
    /// Nomad's servers: HCL or JSON.
    Nomad,
    /// Mimir, Loki, Tempo, Pyroscope, Cortex: YAML or flags.
    Dskit,
    /// Alertmanager: flags, or fields of the Prometheus Operator, which are only read.
    Alertmanager,
    /// Docker's daemon: `daemon.json` or flags.
    Docker,
}

impl Product {
    /// All products, in the order in which they are listed to users.
    pub const ALL: [Self; 7] = [
        Self::Memberlist,
        Self::Serf,
        Self::Consul,
        Self::Nomad,
        Self::Dskit,
        Self::Alertmanager,
        Self::Docker,
    ];

    /// Its name on the command line.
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

/// Which of Consul's gossip pools. For memberlist it is the profile that a file starts from; other
/// products have only one pool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pool {
    /// All agents of a data centre.
    #[default]
    Lan,
    /// The servers of all data centres.
    Wan,
}

/// A text, with its name for messages.
#[derive(Clone, Copy, Debug)]
pub struct File<'a> {
    /// Path, or `flags`.
    pub name: &'a str,
    /// Content.
    pub text: &'a str,
}

impl File<'_> {
    /// Whether it contains flags of a command line: its name is `flags`, in any folder, or it is a
    /// systemd unit or a file of environment variables.
    pub(crate) fn is_flags(&self) -> bool {
        self.name.rsplit(['/', '\\']).next() == Some("flags")
            || is_systemd_unit(self.text)
            || is_uppercase_environment_file(self.text)
    }

    /// Whether it holds an object of JSON.
    pub(crate) fn is_json(&self) -> bool {
        self.text.trim_start_matches('\u{feff}').trim_start().starts_with('{')
    }
}

/// Where a setting's value came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A line of a file.
    File {
        /// Its name.
        file: String,
        /// The line, from 1.
        line: u32,
    },
    /// The product's own default, which differs from memberlist's profile.
    Product,
    /// The profile of memberlist (or the defaults of Serf) that the product starts from.
    Profile,
    /// Set in the product's code, without a key to change it.
    Fixed,
    /// Derived from another key.
    Derived {
        /// The rule, in a few words.
        rule: String,
    },
}

/// One effective setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The product's key, such as `gossip_lan.gossip_interval`; empty if it has none.
    pub key: String,
    /// The scenario's key below `cluster.config`, such as `gossip_interval`.
    pub name: &'static str,
    /// The value as a scenario writes it, such as `200ms`.
    pub value: String,
    /// Where it came from.
    pub origin: Origin,
}

/// What a note is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoteKind {
    /// A key of the product that has nothing to do with gossip.
    Irrelevant,
    /// A key that the product does not have.
    Unknown,
    /// A secret: present, not read.
    Secret,
    /// Behaviour of the product that a reader of the file would not expect.
    Quirk,
    /// A key that matters in a cluster, but is not simulated.
    NotModelled,
    /// A file or a variable that may contain settings of gossip, but was not imported.
    UnreadSource,
    /// The product was guessed, not given.
    Guess,
}

/// A message about a key or about a rule of the product.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// What it is about.
    pub kind: NoteKind,
    /// The product's key.
    pub key: String,
    /// Name of the file; empty for a rule.
    pub file: String,
    /// Line, from 1; 0 for a rule.
    pub line: u32,
    /// The message.
    pub text: String,
}

/// The configuration that members of a product would run with.
#[derive(Clone, Debug, PartialEq)]
pub struct Imported {
    /// The product.
    pub product: Product,
    /// The pool.
    pub pool: Pool,
    /// The preset that the settings start from (`cluster.preset`).
    pub preset: &'static str,
    /// The syntax of the first file, in which changed settings can be exported again.
    pub form: Form,
    /// Every effective setting in the order of `cluster.config`, whatever its origin.
    pub settings: Vec<Setting>,
    /// Further keys of a scenario's `cluster` with their values, such as (`encryption`, `v1`).
    pub cluster: Vec<(String, String)>,
    /// Number of members that the files name, or the usual number.
    pub nodes: u32,
    /// Alertmanager: each member is named once as a peer, so `gossip_nodes` follows from the size
    /// of the cluster, whichever that is.
    pub names_each_peer_once: bool,
    /// The same settings as a configuration.
    pub config: Config,
    /// The settings that the program would have if none of the exportable keys were set.
    pub defaults: Config,
    /// Notes, in the order of the files.
    pub notes: Vec<Note>,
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
    /// The wanted value.
    pub value: String,
    /// What the product runs with instead.
    pub instead: String,
    /// Why, and what to do.
    pub why: String,
}
