//! A scenario to be run: its text, where it came from, and the caller's changes.
//!
//! The text is parsed only when the scenario is checked or run, so that every change has the effect
//! of `--set`, and messages point into the text or into the change.

use std::{
    fmt,
    ops::{Bound, RangeBounds},
    path::{Path, PathBuf},
};

use wavetank_products::Imported;
use wavetank_protocol::formulas;
use wavetank_reports::{ScenarioInfo, report::OrderedMap, units};
use wavetank_scenarios::{
    Overrides, Problems, Source,
    files::{MAX_FILE_BYTES, files_in, read_text},
    library,
};
use wavetank_sim_core::{
    cluster::Simulation,
    net::{mean_loss, mean_share},
    outcome::{Outcome, Unit},
    plan::{LinkSpec, Plan},
    threshold::{Threshold, nearest},
    watch::Watch,
};

/// Why a command or a call failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The caller asked for something that does not exist or makes no sense; the text says what to
    /// do.
    #[error("{0}")]
    Usage(String),
    /// The text is no valid scenario: all problems at once.
    #[error("{0}")]
    Invalid(#[from] Problems),
    /// The request is valid and failed nevertheless: a file could not be read or written, threads
    /// could not be started, memory ran out, or a search found nothing.
    #[error("{0}")]
    Runtime(String),
}

/// A scenario and the changes to it. Its `Debug` form is the scenario file that reproduces it.
#[derive(Clone)]
pub struct Scenario {
    name: String,
    text: String,
    /// The folder of files that it names; `None` if it may name none.
    folder: Option<PathBuf>,
    overrides: Overrides,
}

impl Scenario {
    /// Reads and checks a file. Files that it names are read from its folder. Errors: unreadable,
    /// invalid.
    pub fn load(path: impl AsRef<Path>) -> Result<Self, Error> {
        Self::open(path)?.checked()
    }

    /// The same, unchecked until [`Self::check`] or a run. Errors: unreadable.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let name = path.display().to_string();
        let text = read_text(path, MAX_FILE_BYTES).map_err(|why| {
            Error::Usage(format!("cannot read {name}: {why}; a scenario is a YAML file"))
        })?;
        Ok(Self { folder: path.parent().map(Path::to_owned), ..Self::raw(&name, &text) })
    }

    /// From the text of a scenario file, which may name no other files. Errors: invalid.
    pub fn parse(text: &str) -> Result<Self, Error> {
        Self::raw("scenario", text).checked()
    }

    /// A built-in scenario. Errors: no such name.
    pub fn builtin(name: &str) -> Result<Self, Error> {
        let Some(builtin) = library::get(name) else {
            let names: Vec<&str> = library::list().iter().map(|b| b.name).collect();
            let hint = match nearest(name, &names) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("there are {}", names.join(", ")),
            };
            return Err(Error::Usage(format!("no built-in scenario is called `{name}`; {hint}")));
        };
        Self::raw(builtin.name, builtin.text).checked()
    }

    /// From a text, with its name for messages. It is not checked before [`Self::check`] or a run.
    pub fn raw(name: &str, text: &str) -> Self {
        Self {
            name: name.to_owned(),
            text: text.to_owned(),
            folder: None,
            overrides: Overrides::default(),
        }
    }

    /// Adds changes to those made so far.
    #[must_use]
    pub fn with_overrides(mut self, more: Overrides) -> Self {
        let Overrides { set, nodes, seed, seeds } = more;
        self.overrides.set.extend(set);
        self.overrides.nodes = nodes.or(self.overrides.nodes);
        if seed.is_some() || seeds.is_some() {
            (self.overrides.seed, self.overrides.seeds) = (seed, seeds);
        }
        self
    }

    /// Sets a key of the file: `.set("cluster.config.gossip_interval", "500ms")`. Errors in it are
    /// reported when the scenario is checked or run.
    #[must_use]
    pub fn set(mut self, path: &str, value: impl fmt::Display) -> Self {
        self.overrides.set.push((path.to_owned(), value.to_string()));
        self
    }

    /// Sets keys that are named as for `--vary`: `nodes` scales all groups, `preset` is
    /// `cluster.preset`, and any other is a path as for [`Self::set`].
    #[must_use]
    pub fn with_settings(self, settings: &[(String, String)]) -> Self {
        settings.iter().fold(self, |scenario, (path, value)| match (path.as_str(), value.parse()) {
            ("nodes", Ok(nodes)) => scenario.nodes(nodes),
            ("preset", _) => scenario.set("cluster.preset", value),
            _ => scenario.set(path, value),
        })
    }

    /// Gives the cluster the settings of a product's file, which replace the scenario's preset and
    /// its `config`; a later [`Self::set`] may change them. What no file of the product can say
    /// stays, such as `processors`. Members get the product's usual metadata, unless the scenario
    /// has its own.
    #[must_use]
    pub fn with_config(mut self, imported: &Imported) -> Self {
        self.overrides.set.extend(imported.changes(&self.text));
        self.with_product_metadata()
    }

    /// Gives members the usual metadata of the preset's product, unless the scenario has its own.
    #[must_use]
    pub fn with_product_metadata(mut self) -> Self {
        if let Some(sizes) = self.check().ok().and_then(|checked| checked.missing_sizes) {
            self.overrides.set.extend(sizes.changes());
        }
        self
    }

    /// Gives one group the settings of a product's file; the other groups stay as they are.
    #[must_use]
    pub fn with_group_config(mut self, group: &str, imported: &Imported) -> Self {
        self.overrides.set.extend(imported.group_changes(group, &self.text));
        self
    }

    /// Sets the total number of nodes; groups keep their proportions.
    #[must_use]
    pub fn nodes(mut self, nodes: u32) -> Self {
        self.overrides.nodes = Some(nodes);
        self
    }

    /// One run with this seed.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        (self.overrides.seed, self.overrides.seeds) = (Some(seed), None);
        self
    }

    /// One run for each seed of a range: `.seeds(1..=20)`. Without a start it begins at 1.
    ///
    /// # Panics
    ///
    /// If the range is empty, endless or longer than `u32::MAX`.
    #[must_use]
    pub fn seeds(mut self, seeds: impl RangeBounds<u64>) -> Self {
        let first = match seeds.start_bound() {
            Bound::Included(&first) => first,
            Bound::Excluded(&before) => before + 1,
            Bound::Unbounded => 1,
        };
        let count = match seeds.end_bound() {
            Bound::Included(&last) => last.checked_add(1).and_then(|end| end.checked_sub(first)),
            Bound::Excluded(&end) => end.checked_sub(first),
            Bound::Unbounded => None,
        };
        let count = count.and_then(|n| u32::try_from(n).ok()).filter(|&n| n > 0);
        let count = count.expect("a range of seeds that is neither empty nor endless");
        (self.overrides.seed, self.overrides.seeds) = (None, Some((first, count)));
        self
    }

    /// Reads and checks everything, without running it. Errors: all problems of the text and the
    /// changes.
    pub fn check(&self) -> Result<wavetank_scenarios::CheckedScenario, Problems> {
        let source = Source::new(&self.name, &self.text);
        match &self.folder {
            None => wavetank_scenarios::load(source, &self.overrides),
            Some(folder) => {
                let files = files_in(folder);
                wavetank_scenarios::load(source.with_files(&files), &self.overrides)
            }
        }
    }

    /// Runs one seed with a watcher, which is told of everything that happens. Errors: invalid.
    pub fn watch<W: Watch>(&self, seed: u64, watch: W) -> Result<(Outcome, W), Error> {
        let plan = self.check()?.plan;
        Ok(Simulation::run(&plan, seed, watch))
    }

    /// A self-contained scenario file with all changes: the text itself if it has no changes and
    /// names no files, or if it is invalid; else the resolved scenario, with every default written
    /// out.
    pub fn file(&self) -> String {
        let alone = || Self::raw(&self.name, &self.text).check().is_ok();
        if self.overrides == Overrides::default() && alone() {
            return self.text.clone();
        }
        self.check().map_or_else(|_| self.text.clone(), |checked| checked.resolved())
    }

    /// The keys that were set, with their values.
    pub(crate) fn changed_keys(&self) -> &[(String, String)] {
        &self.overrides.set
    }

    /// The text as it was read, without the changes.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The line of each threshold in the text, from 1, in the order of `thresholds`; 0 if it is not
    /// in the text, as when an option set it.
    pub fn threshold_lines(&self, thresholds: &[Threshold]) -> Vec<u32> {
        let lines: Vec<&str> = self.text.lines().collect();
        let start = lines.iter().position(|l| l.starts_with("thresholds:")).unwrap_or(lines.len());
        let mut from = start;
        let mut line_of = |t: &Threshold| {
            // Not one of a longer name: `dissemination.t999` begins with `dissemination.t99`.
            let named = |l: &str| {
                let key = l.trim_start().trim_start_matches(['"', '\'']);
                let rest = key.strip_prefix(t.metric.name);
                rest.is_some_and(|rest| rest.starts_with([':', '"', '\'', ' ']))
            };
            if let Some(key) = (start..lines.len()).find(|&i| named(lines[i])) {
                from = from.max(key);
            }
            let found = (from..lines.len()).find(|&i| lines[i].contains(&t.expression));
            from = found.unwrap_or(from);
            found.map_or(0, |i| i as u32 + 1)
        };
        thresholds.iter().map(&mut line_of).collect()
    }

    fn checked(self) -> Result<Self, Error> {
        self.check()?;
        Ok(self)
    }
}

impl fmt::Debug for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "# scenario file; run it with: wavetank run FILE\n{}", self.file())
    }
}

/// The description of a scenario for its report.
pub(crate) fn scenario_info(checked: &wavetank_scenarios::CheckedScenario) -> ScenarioInfo {
    ScenarioInfo {
        name: checked.plan.name.clone(),
        hash: checked.hash.clone(),
        description: checked.description.clone(),
        facts: facts(&checked.plan),
        longest_suspicion_ns: longest_suspicion(&checked.plan),
    }
}

/// The longest time from a failed probe to the death of a member, if nobody confirms it.
fn longest_suspicion(plan: &Plan) -> Option<u64> {
    let configs = plan.cluster.configs.iter().map(|config| &config.memberlist);
    let spans = configs.map(|config| {
        let limits = formulas::suspicion_limits(config, plan.cluster.slots());
        config.probe_interval.saturating_add(formulas::suspicion_timeout(limits, 0))
    });
    spans.max()
}

/// Facts of a plan for the line under the title.
fn facts(plan: &Plan) -> OrderedMap<String> {
    let simulated = units::human(plan.duration as f64, Unit::Nanoseconds);
    let nodes = plan.cluster.slots().to_string();
    let facts = [("nodes", nodes), ("simulated", simulated)];
    let mut facts: OrderedMap<String> = facts.map(|(name, value)| (name.to_owned(), value)).into();
    let specs = plan.network.links.iter().map(|link| &link.spec).chain([&plan.network.default]);
    let lost = |spec: &LinkSpec| {
        let loss = mean_loss(&spec.loss);
        loss + (1.0 - loss) * mean_share(spec.corrupt)
    };
    let losses: Vec<f64> = specs.map(lost).collect();
    let most = losses.iter().copied().fold(0.0, f64::max);
    if most > 0.0 {
        let least = losses.iter().copied().fold(most, f64::min);
        let [least, share] = [least, most].map(|loss| units::brief(loss, Unit::Share));
        let loss = if least == share { share } else { format!("up to {share}") };
        facts.insert("loss".to_owned(), loss);
    }
    facts
}
