//! Scenario files: YAML text to a checked [`Plan`], with every problem of a file reported at once.
//!
//! The text is parsed to a tree whose nodes know where they stand in the text; options change the
//! tree; readers lower it to a plan. They collect problems, and the resolved scenario: the same
//! with every default written out. A plan that leaves this crate needs no further check.
//!
//! ```
//! use wavetank_scenarios::{Overrides, Source, load};
//! let text = "version: 1\nname: two\nduration: 10s\ncluster: {nodes: 2}\n";
//! let scenario = load(Source::new("two.yaml", text), &Overrides::default()).unwrap();
//! assert_eq!(scenario.plan.cluster.name(wavetank_sim_core::Slot(1)), "node-1");
//! ```

mod config_keys;
mod defaults;
pub mod edit;
pub mod files;
mod keys;
pub mod library;
mod lower;
mod overrides;
pub mod presets;
mod problem;
mod read;
mod reference;
mod resolved;
mod schema;
mod secrets;
mod spell;
pub mod yaml;

use wavetank_sim_core::{plan::Plan, threshold::Threshold};

pub use config_keys::{CONFIG_KEYS, ConfigKey, ConfigValue, Layer};
pub use defaults::{default_text, tuning_text};
pub use files::files_in;
pub use lower::cluster::MAX_NODES;
pub use overrides::Overrides;
pub use problem::{Problem, Problems, Severity, SourceMap, SourceSpan};
pub use read::FileReader;
pub use reference::reference_table;
pub use schema::schema;
pub use secrets::is_secret;
pub use spell::nearest;
pub use wavetank_sim_core::units::{parse_duration, write_duration};

pub(crate) use wavetank_sim_core::units;

use read::ReadContext;
use resolved::ResolvedValue;

/// The text of a scenario and where it came from.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    /// Path of the file or name of a built-in, for messages.
    pub name: &'a str,
    /// The text.
    pub text: &'a str,
    /// Reads files that the scenario names (`latency: {file: ...}`); without it such a key is an
    /// error.
    pub files: Option<FileReader<'a>>,
}

impl<'a> Source<'a> {
    /// A text that may name no files.
    pub fn new(name: &'a str, text: &'a str) -> Self {
        Self { name, text, files: None }
    }

    /// The same text with a way to read the files that it names.
    #[must_use]
    pub fn with_files(self, files: FileReader<'a>) -> Self {
        Self { files: Some(files), ..self }
    }
}

/// The full path of a key that may be given by the bare name of a setting: `gossip_nodes` is
/// `cluster.config.gossip_nodes`, and `loss` is `network.loss`. A name that is nearly that of a
/// setting gets the same path, where it is reported as misspelt. Other paths are returned
/// unchanged.
pub fn full_path(key: &str) -> String {
    if matches!(key, "loss" | "latency") {
        return format!("network.{key}");
    }
    let non_plain = lower::config::NON_PLAIN_KEYS.iter().map(|key| key.name);
    let names: Vec<&str> = CONFIG_KEYS.iter().map(|key| key.name).chain(non_plain).collect();
    let sections: Vec<&str> = lower::SECTIONS.iter().map(|section| section.name).collect();
    let is_near = |words: &[&str]| nearest(key, words.iter().copied()).is_some();
    let near = is_near(&names) && !is_near(&sections);
    if !key.contains(['.', '[']) && (names.contains(&key) || near) {
        format!("cluster.config.{key}")
    } else {
        key.to_owned()
    }
}

/// The verbs of the timeline: name, help, and whether it is a condition, which may have a duration
/// (`for`).
pub fn verbs() -> impl Iterator<Item = (&'static str, &'static str, bool)> {
    lower::verbs::all().map(|verb| (verb.name, verb.help, verb.duration_error_help.is_empty()))
}

/// A scenario without errors, ready to run.
#[derive(Clone, Debug)]
pub struct CheckedScenario {
    /// What is to be run.
    pub plan: Plan,
    /// The file's `description`; may be empty.
    pub description: String,
    /// What the report is judged by, in file order.
    pub thresholds: Vec<Threshold>,
    /// `blake3:<hex>` of the resolved scenario without `description`, `seed` and `seeds`.
    pub hash: String,
    /// What is legal but probably not meant.
    pub warnings: Problems,
    /// How long address and metadata of members of the preset's product usually are, if the file
    /// does not give their lengths; a warning says so.
    pub missing_sizes: Option<presets::AnnouncedSizes>,
    /// The settings that the file starts from.
    pub preset: &'static presets::Preset,
    /// Texts of cluster labels by `Label::id`; the first is empty.
    pub labels: Vec<String>,
    resolved: ResolvedValue,
}

impl CheckedScenario {
    /// The scenario as YAML with every default written out. It loads back to an equal plan, but for
    /// the entries' line numbers.
    pub fn resolved(&self) -> String {
        self.resolved.document()
    }

    /// Every key of the resolved scenario with its value, in the order of the file; keys as `--set`
    /// takes them.
    pub fn settings(&self) -> Vec<(String, String)> {
        let mut settings = Vec::new();
        self.resolved.flatten("", &mut settings);
        settings
    }
}

/// Reads a scenario with changes from the command line. Errors: all problems, in the order of the
/// text.
pub fn load(source: Source<'_>, overrides: &Overrides) -> Result<CheckedScenario, Problems> {
    let mut all = vec![(source.name.to_owned(), source.text.to_owned())];
    all.extend(overrides.texts());
    let texts = SourceMap::new(all);
    let mut problems = Vec::new();
    let Some(mut root) = yaml::parse(&texts, 0, 0, &mut problems) else {
        return Err(Problems(problems));
    };
    overrides.apply(&mut root, &texts, &mut problems);
    let cx = ReadContext::new(&texts, source.files, overrides.nodes.is_some(), problems);
    lower::read(&cx, &root).ok_or_else(|| {
        let mut problems = cx.problems.take();
        let text = |p: &Problem| texts.all.iter().position(|(name, _)| *name == p.source);
        problems.sort_by_key(|p| (text(p), p.line, p.column));
        Problems(problems)
    })
}
