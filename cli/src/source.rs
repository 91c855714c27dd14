//! The scenario to run: that of the argument, or the default one, with the changes of the command
//! line. All commands that simulate share these options, so the output of one can name the command
//! that repeats the same run with another.

use wavetank::{Overrides, Scenario, products::Imported, scenarios::full_path};

use crate::{
    args::{self, Changes, Seeds},
    exit::Failure,
    lookup,
    product::{ConfigFiles, pool_name, warn_of_other_size},
    screen::Screen,
};

pub const DEFAULT_PRESET: &str = "memberlist-lan";

/// Options that change a scenario.
#[derive(clap::Args, Clone, Debug)]
pub struct Source {
    #[command(flatten)]
    pub changes: Changes,
    /// Settings of a product or profile (`cluster.preset`)
    #[arg(long, value_name = "NAME", value_parser = args::preset(), conflicts_with = "config")]
    pub preset: Option<String>,
    #[command(flatten)]
    pub config: ConfigFiles,
    /// Share of datagrams lost, such as 1% (`network.loss`)
    #[arg(long, value_name = "SHARE")]
    pub loss: Option<String>,
    /// One-way latency, such as 5ms (`network.latency`)
    #[arg(long, value_name = "DURATION")]
    pub latency: Option<String>,
}

impl Source {
    /// Whether any of these options is given, except for the seeds.
    pub fn has_any_option(&self) -> bool {
        self.command_words(Some("")).is_none_or(|words| words.len() > 1)
    }

    /// The scenario of this argument, or else the default one, with all changes.
    pub fn scenario(&self, name: Option<&str>, screen: &Screen) -> Result<Scenario, Failure> {
        let (scenario, imported) = self.scenario_and_import(name, screen)?;
        if let Some(imported) = imported
            && let Ok(checked) = scenario.check()
        {
            warn_of_other_size(&imported, [&checked.plan.cluster], screen);
        }
        Ok(scenario)
    }

    /// The same with the imported settings, if there are any, and no warning about their size.
    pub fn scenario_and_import(
        &self,
        name: Option<&str>,
        screen: &Screen,
    ) -> Result<(Scenario, Option<Imported>), Failure> {
        let default = |preset: &str, nodes: u32, imported: Option<&Imported>| {
            let (loss, latency) = (self.loss.as_deref(), self.latency.as_deref());
            lookup::note_lan_latency(preset, latency, screen);
            let settings = imported.map_or_else(
                || preset.to_owned(),
                |imported| format!("the settings of {}", imported.title()),
            );
            screen.note(&format!(
                "no scenario named: the default one with {settings} and {nodes} nodes \
                 (`wavetank scenarios` lists others)"
            ));
            lookup::default_scenario(preset, nodes, loss, latency)
        };
        self.scenario_or(name, default, screen)
    }

    /// The same, but `default` makes the default scenario from a preset, a number of nodes and the
    /// imported settings.
    pub fn scenario_or(
        &self,
        name: Option<&str>,
        default: impl FnOnce(&str, u32, Option<&Imported>) -> Scenario,
        screen: &Screen,
    ) -> Result<(Scenario, Option<Imported>), Failure> {
        let imported = self.config.imported(screen)?;
        let mut changes = self.changes.clone();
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
            let default_nodes =
                || imported.map_or_else(|| lookup::usual_nodes(preset), |i| i.nodes);
            default(preset, changes.nodes.take().unwrap_or_else(default_nodes), imported)
        };
        if let Some(imported) = &imported {
            scenario = scenario.with_config(imported);
        }
        let scenario = self.config.with_group_configs(scenario, &changes, screen)?;
        Ok((with_changes(scenario, &changes), imported))
    }

    /// The arguments that make the same scenario again, without the seeds. Nothing where it was
    /// read from a pipe, which can be read only once.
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
        for (path, value) in &self.changes.set {
            let short = path.rsplit('.').next().filter(|short| full_path(short) == *path);
            option("set", Some(format!("{}={value}", short.unwrap_or(path))));
        }
        Some(words)
    }
}

/// Applies changes to a scenario. `--seeds N` counts from the scenario's first seed.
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
