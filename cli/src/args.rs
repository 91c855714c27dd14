//! Command-line definitions: the commands, shared options and value parsers.

use clap::{
    ArgMatches, Args, Parser, Subcommand,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use wavetank::{
    Scenario,
    config_files::{Pool, pool_of_key, setting_path},
    protocol::Nanos,
    scenarios::{parse_duration, presets},
    sim_core::{threshold::Threshold, units::size},
};

use crate::{commands, exit::Failure, screen::Color};

/// The version string. Debug builds note that they are slower.
const VERSION: &str = if cfg!(debug_assertions) {
    concat!(env!("CARGO_PKG_VERSION"), " (debug build: slower, same results)")
} else {
    env!("CARGO_PKG_VERSION")
};

/// Wavetank is a deterministic simulator for SWIM gossip clusters.
///
/// It models HashiCorp's memberlist and Serf, as used by Consul, Nomad, Alertmanager, Mimir and
/// Loki. Describe a cluster and its faults in YAML, and Wavetank reports convergence time,
/// false-positive rate and bandwidth.
#[derive(Debug, Parser)]
#[command(
    name = "wavetank",
    version = VERSION,
    max_term_width = 80,
    arg_required_else_help = true,
    after_help = "\
Examples:
  wavetank run first-crash       Run a built-in scenario
  wavetank run consul.hcl        Simulate your Consul configuration
  wavetank tune consul.hcl       Find better gossip settings
  wavetank init my.yaml          Create your own scenario
  wavetank run my.yaml -o out    Run it and write out/report.html
  wavetank play my.yaml          Explore it in a browser
  wavetank fuzz my.yaml          Test it under random faults

Exit codes:
  0    Success
  1    Runtime error
  2    Usage error or invalid scenario
  99   A threshold failed
  130  Interrupted"
)]
pub struct Cli {
    /// The command to run.
    #[command(subcommand)]
    pub command: Command,
    /// Options shared by all commands.
    #[command(flatten)]
    pub common: Common,
}

/// Options shared by all commands.
#[derive(Args, Debug)]
pub struct Common {
    /// Hide progress and notes (warnings are still shown)
    #[arg(long, global = true, display_order = 900)]
    pub quiet: bool,
    /// When to use color
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", display_order = 901)]
    pub color: Color,
}

/// The subcommands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run scenarios and check their thresholds
    Run(commands::run::Args),
    /// Create a starter scenario file
    Init(commands::init::Args),
    /// Open the playground to explore scenarios in a browser
    Play(commands::play::Args),
    /// Validate and describe scenarios without running them
    Check(commands::check::Args),
    /// List, show or copy the built-in scenarios
    Scenarios(commands::scenarios::Args),
    /// List the metrics that thresholds can use
    Metrics(commands::metrics::Args),
    /// Print the JSON Schema for scenario files
    Schema,
    /// Calculate timeouts, limits and idle load from settings
    Formulas(commands::formulas::Args),
    /// Create a scenario from a cluster or its configuration
    Import(commands::import::Args),
    /// Write settings in a product's configuration format
    Export(commands::export::Args),
    /// Render saved results in any format
    Report(commands::report::Args),
    /// Run a scenario with every combination of the given values
    Sweep(commands::sweep::Args),
    /// Merge the shards of a sweep
    Merge(commands::merge::Args),
    /// Compare two scenarios, configurations or reports
    Compare(commands::compare::Args),
    /// Find faster, cheaper or more tolerant gossip settings
    Tune(commands::tune::Args),
    /// Plot how fast an update spreads, with one curve per setting
    Plot(commands::plot::Args),
    /// Check properties of a cluster under random fault schedules
    Fuzz(commands::fuzz::Args),
    /// Find the cause of a problem, and test what would help
    Explain(commands::explain::Args),
    /// Run a scenario in real time, so that real agents can join it
    Serve(commands::serve::Args),
    /// Print every event in a run as JSON Lines
    Trace(commands::trace::Args),
    /// Generate shell completions
    Completions(commands::completions::Args),
    /// Generate the man page
    Man,
}

/// Options that override a scenario's seeds, size and keys.
#[derive(Args, Clone, Debug, Default)]
pub struct Changes {
    /// Run once with this seed
    #[arg(long, value_name = "N", conflicts_with = "seeds", value_parser = seed)]
    pub seed: Option<u64>,
    /// Number of runs, or a range such as 1..20 (inclusive). A number counts from the scenario's
    /// first seed
    #[arg(long, value_name = "N|A..B", value_parser = seeds)]
    pub seeds: Option<Seeds>,
    /// Total number of nodes (servers are kept, and other groups are scaled proportionally)
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub nodes: Option<u32>,
    /// Override a setting or scenario key, such as GossipInterval=500ms, network.loss=1% or
    /// timeline.ID.at=5s (repeatable). A product's own names also work, such as
    /// gossip_lan.gossip_interval, retransmit_factor or cluster.gossip-interval
    #[arg(long, value_name = "PATH=VALUE", value_parser = setting)]
    pub set: Vec<(String, String)>,
}

/// The value of `--seeds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seeds {
    /// A number of runs, starting at the scenario's first seed.
    Count(u32),
    /// The first seed and the number of runs.
    Range(u64, u32),
}

impl Seeds {
    /// Returns the first seed and the number of runs, given the scenario's `first` seed.
    pub fn resolve(self, first: u64) -> (u64, u32) {
        match self {
            Self::Count(count) => (first, count),
            Self::Range(first, count) => (first, count),
        }
    }
}

/// The output format for a list of scenarios.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum ListFormat {
    /// Human-readable text
    Text,
    /// A JSON array with one object per scenario
    Json,
}

/// Returns a parser that accepts one of `values`, each given as name, optional help text and value.
pub fn one_of<T: Copy + Send + Sync + 'static>(
    values: impl IntoIterator<Item = (&'static str, Option<&'static str>, T)>,
) -> impl TypedValueParser<Value = T> {
    let values: Vec<_> = values.into_iter().collect();
    let names = values.iter().map(|(name, help, _)| PossibleValue::new(*name).help(*help));
    PossibleValuesParser::new(names)
        .map(move |name| values.iter().find(|value| value.0 == name).expect("one of them").2)
}

/// Parses a duration in scenario file syntax into nanoseconds.
pub fn time(text: &str) -> Result<Nanos, String> {
    parse_duration(text.trim())
        .map_err(|_| "expected a duration with a unit, such as 10s or 250ms".to_owned())
}

/// Parses a memory size such as `6GB` or `512MiB` into bytes. The minimum is 1 MB.
pub fn memory(text: &str) -> Result<u64, String> {
    let text = text.trim();
    // `6G` means 6 GiB.
    let bytes = size(text).or_else(|_| size(&format!("{text}iB"))).ok();
    bytes
        .filter(|bytes| *bytes >= 1_000_000)
        .ok_or_else(|| "expected a size such as 6GB or 512MiB".to_owned())
}

/// Returns a parser for preset names, which turns `consul` into `consul-lan`.
pub fn preset() -> impl TypedValueParser<Value = String> {
    one_of(presets::names().map(|(name, preset)| (name, None, preset.name))).map(str::to_owned)
}

/// Rejects a key of the Consul pool that is not simulated, such as `gossip_wan.gossip_nodes` in a
/// LAN pool. Without this check, the key would change the other pool.
pub fn check_pool_of_keys(matches: &ArgMatches) -> Result<(), Failure> {
    let values = |ids: &'static [&'static str]| {
        let raw = ids.iter().filter_map(|id| matches.try_get_raw(id).ok().flatten());
        raw.flatten().filter_map(|value| value.to_str())
    };
    let preset_of = |name: &str| {
        let path = std::path::Path::new(name);
        // A pipe can be read only once.
        let file = path.is_file().then(|| Scenario::open(path).ok()?.check().ok()).flatten();
        file.map(|checked| checked.preset).or_else(|| presets::get(name))
    };
    for text in values(&["set", "with", "vary", "widen"]) {
        let key = text.split('=').next().unwrap_or_default().trim();
        let Some(pool) = pool_of_key(key) else { continue };
        let mut inputs = values(&["preset", "scenario", "scenarios", "a", "b", "from"]);
        let is_wan = values(&["pool"]).any(|pool| pool == "wan")
            || inputs.find_map(preset_of).is_some_and(|preset| preset.name == "consul-wan");
        let problem = match (pool, is_wan) {
            (Pool::Wan, false) => {
                "the WAN pool; select it with `--preset consul-wan` or `--config FILE --pool wan`"
            }
            (Pool::Lan, true) => "the LAN pool, but the WAN pool is selected; use `gossip_wan`",
            _ => continue,
        };
        return Err(Failure::Usage(format!("`{key}` applies to {problem}")));
    }
    Ok(())
}

fn seed(text: &str) -> Result<u64, String> {
    text.trim().parse().map_err(|_| match seeds(text) {
        Ok(_) => format!("expected a single seed; for several runs, use `--seeds {text}`"),
        Err(_) => "expected a number such as 17".to_owned(),
    })
}

/// Parses the value of `--seeds`.
pub fn seeds(text: &str) -> Result<Seeds, String> {
    let wrong = || "expected a number of runs such as 20, or a range such as 1..20".to_owned();
    let number = |t: &str| t.trim().parse::<u64>().map_err(|_| wrong());
    let Some((first, last)) = text.split_once("..") else {
        let count = number(text)?;
        return match u32::try_from(count) {
            Ok(count) if count > 0 => Ok(Seeds::Count(count)),
            _ => Err(wrong()),
        };
    };
    let (first, last) = (number(first)?, number(last.trim_start_matches('='))?);
    let count = last.checked_sub(first).and_then(|n| n.checked_add(1));
    match count.and_then(|n| u32::try_from(n).ok()) {
        Some(count) => Ok(Seeds::Range(first, count)),
        None if last < first => Err(format!("the range is empty; did you mean {last}..{first}?")),
        None => Err(format!("the range is too large; the maximum is {} runs", u32::MAX)),
    }
}

/// Parses `PATH=VALUE` and expands a setting name, Wavetank's or a product's, to its full path:
/// `gossip_interval` becomes `cluster.config.gossip_interval`.
pub fn setting(text: &str) -> Result<(String, String), String> {
    key_value(text).map(|(key, value)| (setting_path(&key), value))
}

/// Parses `KEY=VALUE` without expanding the key.
pub fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((path, value)) if !path.trim().is_empty() => {
            Ok((path.trim().to_owned(), value.to_owned()))
        }
        _ => Err("expected PATH=VALUE, such as gossip_interval=500ms".to_owned()),
    }
}

/// Parses a `--require` value, `METRIC: EXPR`, into the metric name and the expression.
pub fn requirement(text: &str) -> Result<(String, String), String> {
    let Some((metric, expression)) = text.split_once(':') else {
        return Err("expected `METRIC: EXPR`, such as 'detection.all: max < 15s'".to_owned());
    };
    let (metric, expression) = (metric.trim(), expression.trim());
    Threshold::parse(metric, expression)
        .map_err(|error| error.trim_start_matches("thresholds.").to_owned())?;
    Ok((metric.to_owned(), expression.to_owned()))
}

/// The help text for a list of SCENARIO arguments.
pub const SCENARIOS: &str =
    "Scenario files, directories or built-in names (`-` for stdin), or one product configuration";

/// The help text for a SCENARIO argument.
pub const SCENARIO: &str = "Scenario, built-in name or product configuration (`-` for stdin)";

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn seeds_are_counts_or_closed_ranges() {
        assert_eq!(seeds("20"), Ok(Seeds::Count(20)));
        assert_eq!(seeds("1..20"), Ok(Seeds::Range(1, 20)));
        assert_eq!(seeds("7..=7"), Ok(Seeds::Range(7, 1)));
        for bad in ["0", "-1", "x", "5..1", "1..", "1..99999999999"] {
            assert!(seeds(bad).is_err(), "{bad}");
        }
    }
}
