//! Builds the scenario to run from its argument (or the default scenario) and the command-line
//! overrides. All simulating commands share these options, so one command can print the command
//! line that reproduces a run with another.

use wavetank::{
    Overrides, Scenario,
    config_files::Imported,
    protocol::Nanos,
    scenarios::{Workload, default_text_within, full_path, presets, write_duration},
};

use crate::{
    args::{self, Changes, Seeds},
    exit::Failure,
    lookup,
    product::{ConfigFiles, cluster_size, note_unused_servers, pool_name, warn_of_other_size},
    screen::Screen,
};

pub const DEFAULT_PRESET: &str = "memberlist-lan";

/// Options that override parts of a scenario.
#[derive(clap::Args, Clone, Debug)]
pub struct Source {
    #[command(flatten)]
    pub changes: Changes,
    /// Use a product's defaults, such as consul or mimir (`cluster.preset`)
    #[arg(long, value_name = "NAME", value_parser = args::preset(), conflicts_with = "config")]
    pub preset: Option<String>,
    #[command(flatten)]
    pub config: ConfigFiles,
    /// UDP packet loss, such as 1% (`network.loss`)
    #[arg(long, value_name = "PERCENT")]
    pub loss: Option<String>,
    /// One-way latency, such as 5ms (`network.latency`)
    #[arg(long, value_name = "DURATION")]
    pub latency: Option<String>,
    /// Simulated time, such as 10m (`duration`). The default scenario is compressed to fit
    #[arg(long, value_name = "DURATION", value_parser = args::time)]
    pub duration: Option<Nanos>,
    /// Add a threshold, such as 'detection.all: p99 < 15s' (repeatable)
    #[arg(long, value_name = "METRIC: EXPR", value_parser = args::requirement)]
    pub require: Vec<(String, String)>,
}

impl Source {
    /// Treats the positional `argument` as the first `--config` if it is a product's configuration,
    /// and returns whether it is.
    pub fn take_config(&mut self, argument: Option<&String>) -> Result<bool, Failure> {
        let Some(file) = argument.filter(|name| lookup::product_of(name).is_some()) else {
            return Ok(false);
        };
        if self.preset.is_some() {
            return Err(Failure::Usage(format!(
                "`{file}` is a product configuration, which selects the preset; remove `--preset`"
            )));
        }
        self.config.config.insert(0, file.clone());
        Ok(true)
    }

    /// Returns whether any option other than the seeds is set.
    pub fn has_any_option(&self) -> bool {
        self.command_words(Some("")).is_none_or(|words| words.len() > 1)
    }

    /// Returns the named scenario, or the default scenario, with all overrides applied.
    pub fn scenario(&self, name: Option<&str>, screen: &Screen) -> Result<Scenario, Failure> {
        let (scenario, imported) = self.scenario_and_import(name, screen)?;
        if let Some(imported) = imported
            && let Ok(checked) = scenario.check()
        {
            warn_of_other_size(&imported, [&checked.plan.cluster], screen);
        }
        Ok(scenario)
    }

    /// Returns the scenario with all overrides applied, and the settings imported by `--config`, if
    /// any. Does not warn about a mismatched cluster size.
    pub fn scenario_and_import(
        &self,
        name: Option<&str>,
        screen: &Screen,
    ) -> Result<(Scenario, Option<Imported>), Failure> {
        let default = |preset: &str, nodes: u32, imported: Option<&Imported>| {
            let (loss, latency) = (self.loss.as_deref(), self.latency.as_deref());
            lookup::note_lan_latency(preset, latency, screen);
            let settings = imported.map_or_else(|| preset.to_owned(), Imported::title);
            screen.note(&format!(
                "using the default scenario ({settings}, {nodes} nodes); \
                 run `wavetank scenarios` to list others"
            ));
            let limit = self.duration.unwrap_or(Nanos::MAX);
            let Some(imported) = imported else {
                let text = default_text_within(preset, nodes, [loss, latency], limit);
                return Scenario::raw("default", &text);
            };
            let text = imported.scenario_within(nodes, [loss, latency], limit);
            let file = self.config.config.first().map_or(preset, String::as_str);
            lookup::named_after(Scenario::raw("default", &text), file, preset)
        };
        self.scenario_or(name, default, screen)
    }

    /// Returns the scenario with all overrides applied, and the imported settings. If `name` is
    /// `None`, `default` builds the scenario from a preset, a node count and the imported settings.
    pub fn scenario_or(
        &self,
        name: Option<&str>,
        default: impl FnOnce(&str, u32, Option<&Imported>) -> Scenario,
        screen: &Screen,
    ) -> Result<(Scenario, Option<Imported>), Failure> {
        let imported = self.config.imported(screen)?;
        let mut changes = self.changes.clone();
        changes.set.extend(self.duration.map(|time| ("duration".to_owned(), write_duration(time))));
        let mut scenario = if let Some(name) = name {
            for (path, value) in [
                ("cluster.preset", &self.preset),
                ("network.loss", &self.loss),
                ("network.latency", &self.latency),
            ] {
                changes.set.extend(value.iter().map(|v| (path.to_owned(), v.clone())));
            }
            lookup::scenario(name, screen)?
        } else {
            let imported = imported.as_ref();
            let preset = self.preset.as_deref().unwrap_or(DEFAULT_PRESET);
            let preset = imported.map_or(preset, |imported| imported.preset);
            let nodes = match (imported, changes.nodes.take()) {
                (Some(imported), nodes) => cluster_size(imported, nodes, screen),
                (None, nodes) => nodes.unwrap_or_else(|| lookup::usual_nodes(preset)),
            };
            default(preset, nodes, imported)
        };
        if let Some(imported) = &imported {
            note_unused_servers(imported, &scenario, screen);
            scenario = scenario.with_config(imported);
        }
        let scenario = self.config.with_group_configs(scenario, &changes, screen)?;
        let imported = imported.or_else(|| scenario.named_config().cloned());
        Ok((with_thresholds(with_changes(scenario, &changes), &self.require), imported))
    }

    /// Like [`Self::scenario_or`], with updates from random nodes as the default scenario.
    pub fn updates_or(&self, name: Option<&str>, screen: &Screen) -> Result<Scenario, Failure> {
        let (loss, latency) = (self.loss.as_deref(), self.latency.as_deref());
        let default = |preset: &str, nodes: u32, imported: Option<&Imported>| {
            let of_preset = &presets::get(preset).unwrap_or(&presets::PRESETS[0]).config;
            let config = imported.map_or(of_preset, |imported| &imported.config);
            let text = Workload { preset, config, nodes, loss, latency }.dissemination_text();
            let text = imported.map(|imported| imported.written_into(&text, nodes)).unwrap_or(text);
            lookup::without_coordinates(Scenario::raw("updates", &text), preset)
        };
        Ok(self.generated_or(name, default, screen)?.0)
    }

    /// Like [`Self::scenario_or`], with a cluster that has no timeline as the default scenario.
    pub fn idle_or(
        &self,
        name: Option<&str>,
        screen: &Screen,
    ) -> Result<(Scenario, Option<Imported>), Failure> {
        let network = [self.loss.as_deref(), self.latency.as_deref()];
        let default = |preset: &str, nodes: u32, imported: Option<&Imported>| {
            let name = self.config.config.first().map_or(preset, String::as_str);
            lookup::idle_scenario(name, (preset, imported), nodes, network)
        };
        self.generated_or(name, default, screen)
    }

    fn generated_or(
        &self,
        name: Option<&str>,
        default: impl FnOnce(&str, u32, Option<&Imported>) -> Scenario,
        screen: &Screen,
    ) -> Result<(Scenario, Option<Imported>), Failure> {
        let default = |preset: &str, nodes: u32, imported: Option<&Imported>| {
            lookup::note_lan_latency(preset, self.latency.as_deref(), screen);
            let scenario = default(preset, nodes, imported);
            let needs_coordinates = self.require.iter().any(|r| r.0.starts_with("coordinate"));
            if needs_coordinates { scenario.set("cluster.coordinates", true) } else { scenario }
        };
        let (scenario, imported) = self.scenario_or(name, default, screen)?;
        if let (Some(imported), Ok(checked)) = (&imported, scenario.check()) {
            warn_of_other_size(imported, [&checked.plan.cluster], screen);
        }
        Ok((scenario, imported))
    }

    /// Returns the arguments that reproduce the scenario, without the seeds. Returns `None` if an
    /// input came from a pipe, which can be read only once.
    pub fn command_words(&self, name: Option<&str>) -> Option<Vec<String>> {
        let files = self.config.config.iter().map(String::as_str).chain(name);
        // `/dev/fd/` is the pipe that a shell passes for `<(command)`.
        if files.into_iter().any(|file| file == "-" || file.starts_with("/dev/fd/")) {
            return None;
        }
        let mut words: Vec<String> = name.map(str::to_owned).into_iter().collect();
        let mut option = |option: &str, value: Option<String>| {
            words.extend(value.into_iter().flat_map(|value| [format!("--{option}"), value]));
        };
        // Commands such as `trace` need a scenario, `--preset` or `--config`.
        let preset = self.preset.clone();
        let implicit = name.is_none() && self.config.config.is_empty();
        option("preset", preset.or_else(|| implicit.then(|| DEFAULT_PRESET.to_owned())));
        for file in &self.config.config {
            option("config", Some(file.clone()));
        }
        option(
            "product",
            self.config.product_choice.product.map(|product| product.name().to_owned()),
        );
        option("pool", self.config.product_choice.pool.map(|pool| pool_name(pool).to_owned()));
        option("nodes", self.changes.nodes.map(|nodes| nodes.to_string()));
        option("loss", self.loss.clone());
        option("latency", self.latency.clone());
        option("duration", self.duration.map(write_duration));
        for (path, value) in &self.changes.set {
            let short = path.rsplit('.').next().filter(|short| full_path(short) == *path);
            option("set", Some(format!("{}={value}", short.unwrap_or(path))));
        }
        for (metric, expression) in &self.require {
            option("require", Some(format!("{metric}: {expression}")));
        }
        Some(words)
    }
}

/// Adds thresholds, given as metric and expression, to the scenario's own.
fn with_thresholds(mut scenario: Scenario, added: &[(String, String)]) -> Scenario {
    if added.is_empty() {
        return scenario;
    }
    // An invalid scenario is reported later.
    let existing = scenario.check().map(|checked| checked.thresholds).unwrap_or_default();
    for (metric, _) in added {
        let own = existing.iter().filter(|t| t.metric.name == *metric).map(|t| &t.expression);
        let more = added.iter().filter(|(m, _)| m == metric).map(|(_, e)| e);
        let mut all: Vec<String> = Vec::new();
        for expression in own.chain(more).map(|expression| format!("\"{expression}\"")) {
            if !all.contains(&expression) {
                all.push(expression);
            }
        }
        scenario = scenario.set(&format!("thresholds.{metric}"), format!("[{}]", all.join(", ")));
    }
    scenario
}

/// Applies overrides to a scenario. `--seeds N` counts from the scenario's first seed.
pub fn with_changes(scenario: Scenario, changes: &Changes) -> Scenario {
    let Changes { seed, seeds, nodes, set } = changes.clone();
    let range = match seeds {
        Some(Seeds::Range(first, count)) => Some((first, count)),
        _ => None,
    };
    let scenario = scenario.with_overrides(Overrides { set, nodes, seed, seeds: range });
    match seeds {
        Some(Seeds::Count(count)) => scenario.set("seeds", count),
        _ => scenario,
    }
}
