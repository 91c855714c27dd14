//! A runnable scenario: its text, source and overrides.
//!
//! The text is parsed each time the scenario is checked or run. Overrides therefore behave exactly
//! like `--set`, and errors point to either the text or the override.

use std::{
    fmt,
    ops::{Bound, Range, RangeBounds},
    path::{Path, PathBuf},
    sync::Arc,
};

use wavetank_config_files::Imported;
use wavetank_reports::{ScenarioInfo, report::OrderedMap, runs_to_confirm, units};
use wavetank_scenarios::{
    Overrides, Problem, Problems, Source,
    files::{MAX_FILE_BYTES, files_in, read_text},
    library,
};
use wavetank_sim_core::{
    cluster::Simulation,
    net::{mean_loss, mean_share},
    outcome::{Outcome, Unit},
    plan::{Action, LinkSpec, Plan},
    threshold::{Threshold, nearest},
    watch::Watch,
};

use crate::named_config::{self, NamedConfig};

/// An error from loading or running a scenario.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request is invalid, for example because it names something that does not exist. The
    /// message suggests a fix.
    #[error("{0}")]
    Usage(String),
    /// The scenario is invalid. Contains all problems found.
    #[error("{0}")]
    Invalid(#[from] Problems),
    /// A valid request failed, for example because of an I/O error, a thread or memory limit, or a
    /// search with no result.
    #[error("{0}")]
    Runtime(String),
}

/// A scenario with optional overrides. Its `Debug` output is the equivalent scenario file.
#[derive(Clone)]
pub struct Scenario {
    name: String,
    text: String,
    /// The base directory for referenced files, or `None` if file references are not allowed.
    folder: Option<PathBuf>,
    overrides: Overrides,
    /// The imported configurations, each with the indices of its entries in `overrides.set`.
    imports: Vec<(Range<usize>, Arc<Imported>)>,
    /// The files in `cluster.config_files`. Their settings are the first overrides.
    named: Option<Arc<NamedConfig>>,
}

impl Scenario {
    /// Reads and validates a scenario file. Files that it references are resolved relative to its
    /// directory.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be read or the scenario is invalid.
    pub fn load(path: impl AsRef<Path>) -> Result<Self, Error> {
        Self::open(path)?.checked()
    }

    /// Reads a scenario file, deferring validation until [`Self::check`] or a run. Also reads the
    /// files in `cluster.config_files`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be read.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let name = path.display().to_string();
        let text = read_text(path, MAX_FILE_BYTES).map_err(|why| {
            Error::Usage(format!("cannot read {name}: {why}; expected a YAML scenario file"))
        })?;
        let folder = path.parent().map(Path::to_owned);
        let named = folder.as_ref().and_then(|folder| named_config::read(&name, &text, folder));
        let mut scenario = Self { folder, ..Self::raw(&name, &text) };
        if let Some(NamedConfig { imported: Some(imported), changes, .. }) = &named {
            scenario = scenario.with_import(imported, changes.clone());
        }
        Ok(Self { named: named.map(Arc::new), ..scenario })
    }

    /// Parses and validates a scenario from YAML text, which cannot reference other files.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid.
    pub fn parse(text: &str) -> Result<Self, Error> {
        Self::raw("scenario", text).checked()
    }

    /// Loads a built-in scenario by name.
    ///
    /// # Errors
    ///
    /// Returns an error if the name is unknown.
    pub fn builtin(name: &str) -> Result<Self, Error> {
        let Some(builtin) = library::get(name) else {
            let names: Vec<&str> = library::list().iter().map(|b| b.name).collect();
            let hint = match nearest(name, &names) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("available scenarios: {}", names.join(", ")),
            };
            return Err(Error::Usage(format!("unknown built-in scenario `{name}`; {hint}")));
        };
        Self::raw(builtin.name, builtin.text).checked()
    }

    /// Creates a scenario from YAML text, deferring validation until [`Self::check`] or a run.
    /// `name` appears in error messages.
    pub fn raw(name: &str, text: &str) -> Self {
        Self {
            name: name.to_owned(),
            text: text.to_owned(),
            folder: None,
            overrides: Overrides::default(),
            imports: Vec::new(),
            named: None,
        }
    }

    /// Adds overrides on top of the existing ones.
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

    /// Overrides a key, as in `.set("cluster.config.gossip_interval", "500ms")`. An invalid path or
    /// value is reported when the scenario is checked or run.
    #[must_use]
    pub fn set(mut self, path: &str, value: impl fmt::Display) -> Self {
        self.overrides.set.push((path.to_owned(), value.to_string()));
        self
    }

    /// Overrides keys using `--vary` names: `nodes` resizes the cluster, `preset` means
    /// `cluster.preset`, and any other key is a path for [`Self::set`].
    #[must_use]
    pub fn with_settings(self, settings: &[(String, String)]) -> Self {
        settings.iter().fold(self, |scenario, (path, value)| match (path.as_str(), value.parse()) {
            ("nodes", Ok(nodes)) => scenario.nodes(nodes),
            ("preset", _) => scenario.set("cluster.preset", value),
            _ => scenario.set(path, value),
        })
    }

    /// Replaces the cluster's preset and `config` with an imported product configuration.
    ///
    /// Simulation-only settings such as `processors` are kept, and later calls to [`Self::set`]
    /// take precedence. Server settings apply only if the scenario has servers.
    #[must_use]
    pub fn with_config(self, imported: &Imported) -> Self {
        let mut changes = imported.changes(&self.text);
        if imported.server_changes(&self.text).is_empty() {
            changes.extend(self.server_changes(imported));
        }
        self.with_import(imported, changes)
    }

    /// Returns the server settings that [`Self::with_config`] would apply.
    pub fn server_changes(&self, imported: &Imported) -> Vec<(String, String)> {
        // The servers may come from `cluster.config_files`.
        let resolved = self.named.as_ref().map(|_| self.file());
        imported.server_changes(resolved.as_ref().unwrap_or(&self.text))
    }

    /// Returns the configuration that was imported from `cluster.config_files`.
    pub fn named_config(&self) -> Option<&Imported> {
        self.named.as_ref()?.imported.as_ref()
    }

    /// Returns the canonical paths of the files in `cluster.config_files`.
    pub fn named_files(&self) -> &[PathBuf] {
        self.named.as_ref().map_or(&[], |named| &named.paths)
    }

    /// Removes the servers if only `cluster.config_files` defines them.
    #[must_use]
    pub fn without_imported_servers(mut self) -> Self {
        let changes = self.named.as_ref().map_or(&[][..], |named| &named.changes);
        let sections = changes.iter().filter_map(|(path, _)| match path.as_str() {
            "cluster.retry_join" => Some(path.as_str()),
            _ => path.strip_suffix(".servers"),
        });
        self.overrides.set.extend(sections.map(|path| (path.to_owned(), "null".to_owned())));
        self
    }

    /// Applies an imported product configuration to one group, leaving the other groups unchanged.
    #[must_use]
    pub fn with_group_config(self, group: &str, imported: &Imported) -> Self {
        let changes = imported.group_changes(group, &self.text);
        self.with_import(imported, changes)
    }

    /// Returns the Consul datacenter in the last imported configuration that sets one.
    pub fn imported_datacenter(&self) -> Option<&str> {
        self.imports.iter().rev().find_map(|(_, imported)| imported.datacenter.as_deref())
    }

    fn with_import(mut self, imported: &Imported, changes: Vec<(String, String)>) -> Self {
        let first = self.overrides.set.len();
        self.overrides.set.extend(changes);
        self.imports.push((first..self.overrides.set.len(), Arc::new(imported.clone())));
        self
    }

    /// Sets the total number of nodes. Servers keep their number, and other groups keep their
    /// proportions.
    #[must_use]
    pub fn nodes(mut self, nodes: u32) -> Self {
        self.overrides.nodes = Some(nodes);
        self
    }

    /// Selects a single seed to run.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        (self.overrides.seed, self.overrides.seeds) = (Some(seed), None);
        self
    }

    /// Selects a range of seeds to run, as in `.seeds(1..=20)`. A range without a start begins at
    /// 1.
    ///
    /// # Panics
    ///
    /// Panics if the range is empty, has no end, or is longer than `u32::MAX`.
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
        let count =
            count.expect("the seed range must be bounded and contain 1 to `u32::MAX` seeds");
        (self.overrides.seed, self.overrides.seeds) = (None, Some((first, count)));
        self
    }

    /// Sets the number of seeds that confirms the thresholds, unless the scenario or an override
    /// sets one. If that many runs are expensive, it settles for up to 20.
    ///
    /// The number depends only on the scenario, and not on the machine.
    #[must_use]
    pub fn with_enough_seeds(self) -> Self {
        /// The estimated CPU time of all runs, in seconds.
        const BUDGET: f64 = 10.0;
        const FEW: u64 = 20;
        let Some(checked) = self.check().ok().filter(|checked| !checked.sets_seeds) else {
            return self;
        };
        let Some(wanted) = checked.thresholds.iter().map(runs_to_confirm).max() else {
            return self;
        };
        let plan = &checked.plan;
        let mut cost = crate::estimate_time(plan).as_secs_f64();
        if crate::unmodeled(plan).time.is_some() || plan.cluster.servers.is_some() {
            // Assume the worst: each node's work grows with the cluster, as in a hash ring.
            let nodes = f64::from(plan.cluster.slots());
            cost += plan.duration as f64 / 1e9 * nodes * (20.0 + nodes) / 4e6;
        }
        // Every node handles each message of the workload several times.
        let workload = plan.timeline.iter().filter(|entry| {
            matches!(entry.action, Action::Update { .. } | Action::App { .. } | Action::Serf { .. })
        });
        let messages: f64 = workload.map(|e| crate::memory::occurrences(plan, e) as f64).sum();
        cost += messages * f64::from(plan.cluster.slots()) / 5e4;
        let affordable = (BUDGET / cost) as u64;
        let seeds = if wanted <= affordable { wanted.max(FEW) } else { FEW };
        self.set("seeds", seeds.min(affordable).max(1))
    }

    /// Parses and validates the scenario without running it.
    ///
    /// # Errors
    ///
    /// Returns all problems in the text and the overrides.
    pub fn check(&self) -> Result<wavetank_scenarios::CheckedScenario, Problems> {
        let of_files = self.named.as_ref().map_or(Vec::new(), |named| named.problems.clone());
        if self.named.is_some() && self.named_config().is_none() {
            return Err(Problems(of_files));
        }
        let mut result = self.lower(&self.overrides);
        let problems = match &mut result {
            Ok(checked) => &mut checked.warnings,
            Err(problems) => problems,
        };
        for problem in &mut problems.0 {
            if let Some(located) = self.locate_imported(problem) {
                *problem = located;
            }
        }
        problems.0.extend(of_files);
        result
    }

    /// Returns `problem` at its original location, if it is in an override that an import added.
    fn locate_imported(&self, problem: &Problem) -> Option<Problem> {
        // Text 0 is the scenario, and the `set` overrides follow it.
        let index = problem.span.text_index.checked_sub(1)?;
        let (_, imported) = self.imports.iter().find(|(range, _)| range.contains(&index))?;
        let (path, value) = &self.overrides.set[index];
        imported.locate(problem, &format!("{path}={value}")).or_else(|| {
            // The import carried this setting over from the scenario.
            let own = self.lower(&Overrides::default()).map_or_else(|all| all, |ok| ok.warnings);
            own.0.into_iter().find(|own| own.message == problem.message)
        })
    }

    fn lower(
        &self,
        overrides: &Overrides,
    ) -> Result<wavetank_scenarios::CheckedScenario, Problems> {
        let source = Source::new(&self.name, &self.text);
        match &self.folder {
            None => wavetank_scenarios::load(source, overrides),
            Some(folder) => {
                let files = files_in(folder);
                wavetank_scenarios::load(source.with_files(&files), overrides)
            }
        }
    }

    /// Runs one seed and reports every event to `watch`. Returns the outcome and the watcher.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid.
    pub fn watch<W: Watch>(&self, seed: u64, watch: W) -> Result<(Outcome, W), Error> {
        let plan = self.check()?.plan;
        Ok(Simulation::run_watched(&plan, seed, watch))
    }

    /// Returns a self-contained scenario file with all overrides applied and all defaults written
    /// out. Returns the original text if it is already self-contained and has no overrides, or if
    /// it is invalid.
    pub fn file(&self) -> String {
        let alone = || Self::raw(&self.name, &self.text).check().is_ok();
        if self.overrides == Overrides::default() && alone() {
            return self.text.clone();
        }
        self.check().map_or_else(|_| self.text.clone(), |checked| checked.resolved())
    }

    /// Returns the original text with the overrides written into it, or `None` if the scenario is
    /// invalid or refers to other files.
    #[cfg(feature = "proptest")]
    pub(crate) fn edited_text(&self) -> Option<String> {
        let changes = Overrides { seed: None, seeds: None, ..self.overrides.clone() };
        wavetank_scenarios::edit::change(&self.text, &changes).ok()
    }

    /// Returns the overridden keys and their values.
    pub(crate) fn changed_keys(&self) -> &[(String, String)] {
        &self.overrides.set
    }

    /// Returns the original text, without overrides.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the line number of each threshold, starting at 1. A threshold that is not in the
    /// text, such as one set by an override, gets 0.
    pub fn threshold_lines(&self, thresholds: &[Threshold]) -> Vec<u32> {
        let lines: Vec<&str> = self.text.lines().collect();
        let start = lines.iter().position(|l| l.starts_with("thresholds:")).unwrap_or(lines.len());
        let mut from = start;
        let mut line_of = |t: &Threshold| {
            // Match whole names: `dissemination.t99` is a prefix of `dissemination.t999`.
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
        write!(f, "# To reproduce, save this scenario and run: wavetank run FILE\n{}", self.file())
    }
}

/// Returns the scenario metadata for a report.
pub(crate) fn scenario_info(checked: &wavetank_scenarios::CheckedScenario) -> ScenarioInfo {
    let facts = facts(&checked.plan);
    let loss = facts.get("loss").map(|loss| format!(", {loss} packet loss")).unwrap_or_default();
    ScenarioInfo {
        cluster: format!(
            "{}, {}{loss}",
            checked.preset.name,
            crate::describe::size(&checked.plan.cluster)
        ),
        events: crate::describe::events(&checked.plan),
        name: checked.plan.name.clone(),
        hash: checked.hash.clone(),
        description: checked.description.clone(),
        facts,
    }
}

/// Returns the facts shown under a report's title.
fn facts(plan: &Plan) -> OrderedMap<String> {
    let simulated = units::human(plan.duration as f64, Unit::Nanoseconds);
    let nodes = plan.cluster.simulated_slots().to_string();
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
