//! Parses and validates scenario files, turning YAML into a [`Plan`].
//!
//! Loading has three steps: parse the text into a tree with source spans, apply command-line
//! overrides to the tree, and lower the tree to a plan. Lowering reports all problems in one pass.
//! It also produces the resolved scenario, in which every default is explicit. A plan returned by
//! this crate needs no further validation.
//!
//! ```
//! use wavetank_scenarios::{Overrides, Source, load};
//! let text = "version: 1\nname: two\nduration: 10s\ncluster: {nodes: 2}\n";
//! let scenario = load(Source::new("two.yaml", text), &Overrides::default()).unwrap();
//! assert_eq!(scenario.plan.cluster.name(wavetank_sim_core::Slot(1)), "node-1");
//! ```

// The schema is one large `json!` invocation.
#![recursion_limit = "256"]

pub mod conditions;
mod config_keys;
mod defaults;
pub mod edit;
pub mod files;
mod go_names;
mod keys;
pub mod library;
mod lower;
mod overrides;
pub mod presets;
mod problem;
mod read;
#[cfg(test)]
#[path = "tests/reference.rs"]
mod reference;
mod release;
mod resolved;
mod schema;
mod secrets;
mod spell;
pub mod yaml;

use wavetank_sim_core::{plan::Plan, threshold::Threshold};

pub use config_keys::{CONFIG_KEYS, ConfigKey, ConfigValue, Layer};
pub use defaults::{Workload, default_text, default_text_within, idle_text};
pub use files::files_in;
pub use go_names::canonical_key;
pub use lower::{
    cluster::MAX_NODES,
    fuzz::{Fault, FuzzBounds, Property, Targets},
};
pub use overrides::{Overrides, apportion, server_setting, server_setting_maximum};
pub use problem::{Problem, Problems, Severity, SourceMap, SourceSpan};
pub use read::FileReader;
pub use release::{Release, Software};
pub use schema::schema;
pub use secrets::is_secret;
pub use spell::nearest;
pub use wavetank_sim_core::units::{parse_duration, write_duration};

pub(crate) use wavetank_sim_core::units;

use read::ReadContext;
use resolved::ResolvedValue;

/// A scenario's YAML text and its origin.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    /// File path or built-in scenario name, shown in error messages.
    pub name: &'a str,
    /// The YAML text.
    pub text: &'a str,
    /// Reads files that the scenario refers to (`latency: {file: ...}`). If `None`, such keys are
    /// errors.
    pub files: Option<FileReader<'a>>,
}

impl<'a> Source<'a> {
    /// Creates a source that cannot refer to other files.
    pub fn new(name: &'a str, text: &'a str) -> Self {
        Self { name, text, files: None }
    }

    /// Sets the reader for files that the scenario refers to.
    #[must_use]
    pub fn with_files(self, files: FileReader<'a>) -> Self {
        Self { files: Some(files), ..self }
    }
}

/// Expands a setting name to its canonical override path.
///
/// `gossip_nodes` and `GossipNodes` become `cluster.config.gossip_nodes`, and `loss` becomes
/// `network.loss`. A misspelled setting is also placed under `cluster.config`, so that loading
/// suggests the right name. In any other path, only Go field names are replaced.
///
/// `consul.version` becomes `cluster.consul.version`. A bare server setting such as
/// `raft_multiplier` is unchanged, because the scenario determines its product.
pub fn full_path(key: &str) -> String {
    if matches!(key, "loss" | "latency") {
        return format!("network.{key}");
    }
    if key.starts_with("consul.") || key.starts_with("nomad.") {
        return format!("cluster.{key}");
    }
    if server_setting(key).is_some() {
        return key.to_owned();
    }
    let key = canonical_key(key);
    let names: Vec<&str> = go_names::setting_names().collect();
    let sections: Vec<&str> = lower::SECTIONS.iter().map(|section| section.name).collect();
    let is_near = |words: &[&str]| nearest(key, words.iter().copied()).is_some();
    let near = is_near(&names) && !is_near(&sections);
    if !key.contains(['.', '[']) && (names.contains(&key) || near) {
        format!("cluster.config.{key}")
    } else {
        go_names::canonical_path(key)
    }
}

/// Returns each timeline action's name, its description, and whether it accepts `for`.
pub fn actions() -> impl Iterator<Item = (&'static str, &'static str, bool)> {
    lower::actions::all()
        .map(|action| (action.name, action.help, action.duration_error_help.is_empty()))
}

/// A validated scenario, ready to run.
#[derive(Clone, Debug)]
pub struct CheckedScenario {
    /// The simulation plan.
    pub plan: Plan,
    /// The file's `description`; may be empty.
    pub description: String,
    /// The pass/fail thresholds, in file order.
    pub thresholds: Vec<Threshold>,
    /// Whether the file or an override sets the number of seeds.
    pub sets_seeds: bool,
    /// The `fuzz` section, or its defaults.
    pub fuzz: FuzzBounds,
    /// `blake3:<hex>` of the resolved scenario without `description`, `seed`, `seeds` and `fuzz`.
    pub hash: String,
    /// Warnings about input that is valid but probably unintended.
    pub warnings: Problems,
    /// The preset that supplies the default settings.
    pub preset: &'static presets::Preset,
    /// Cluster label strings, indexed by `Label::id`. The first is empty.
    pub labels: Vec<String>,
    resolved: ResolvedValue,
}

impl CheckedScenario {
    /// Returns the scenario as YAML with every default made explicit. Loading the result gives an
    /// equal plan, except for line numbers.
    pub fn resolved(&self) -> String {
        self.resolved.document()
    }

    /// Returns every `--set` path in the resolved scenario with its value, in file order.
    pub fn settings(&self) -> Vec<(String, String)> {
        let mut settings = Vec::new();
        self.resolved.flatten("", &mut settings);
        settings
    }
}

/// Loads a scenario and applies command-line overrides.
///
/// # Errors
///
/// Returns all problems found, in source order.
pub fn load(source: Source<'_>, overrides: &Overrides) -> Result<CheckedScenario, Problems> {
    let mut all = vec![(source.name.to_owned(), source.text.to_owned())];
    all.extend(overrides.texts());
    let texts = SourceMap::new(all);
    let mut problems = Vec::new();
    let Some(mut root) = yaml::parse(&texts, 0, 0, &mut problems) else {
        return Err(Problems(problems));
    };
    go_names::normalize(&mut root, &texts, &mut problems);
    overrides.apply(&mut root, &texts, &mut problems);
    let cx = ReadContext::new(&texts, source.files, overrides.nodes.is_some(), problems);
    lower::read(&cx, &root).ok_or_else(|| {
        let mut problems = cx.problems.take();
        let text = |p: &Problem| texts.all.iter().position(|(name, _)| *name == p.source);
        problems.sort_by_key(|p| (text(p), p.line, p.column));
        Problems(problems)
    })
}
