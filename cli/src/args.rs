//! The arguments: every command and option with its help.

use std::ffi::OsStr;

use clap::{
    Arg, Args, Error, Parser, Subcommand,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
    error::{ContextKind, ContextValue},
};
use wavetank::{
    protocol::Nanos,
    scenarios::{parse_duration, presets::PRESETS},
    sim_core::units::size,
};

use crate::{commands, screen::Color};

/// A debug build says in its version that it is slower.
const VERSION: &str = if cfg!(debug_assertions) {
    concat!(
        env!("CARGO_PKG_VERSION"),
        " (built quickly, for a first look: slower, with the same results)"
    )
} else {
    env!("CARGO_PKG_VERSION")
};

/// Simulates clusters that gossip with HashiCorp memberlist.
///
/// A scenario file says who there is, what lies between them and what goes wrong. wavetank runs it
/// over many seeds and reports how soon everybody knew, what it cost, and whether a healthy node
/// was declared dead.
#[derive(Debug, Parser)]
#[command(
    name = "wavetank",
    version = VERSION,
    max_term_width = 80,
    arg_required_else_help = true,
    after_help = "\
Examples:
  wavetank run first-crash                     a built-in scenario
  wavetank run --preset consul-lan --nodes 200 --loss 1%
  wavetank run --config consul.hcl --nodes 3000   with a product's settings
  wavetank scenarios new                       write one of your own
  wavetank run my.yaml --seeds 50 --out out    fifty runs, out/report.html
  wavetank play my.yaml                        turn its settings in a browser

Exit codes: 0 passed, 1 could not run, 2 usage or invalid scenario,
            99 a threshold failed, 130 interrupted"
)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
    /// Options of all commands.
    #[command(flatten)]
    pub common: Common,
}

/// Options of all commands.
#[derive(Args, Debug)]
pub struct Common {
    /// Print no progress and no notes; warnings stay
    #[arg(long, global = true, display_order = 900)]
    pub quiet: bool,
    /// When to use colours; `NO_COLOR` in the environment means never
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", display_order = 901)]
    pub color: Color,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Simulate a scenario, print the report, judge its thresholds
    Run(commands::run::Args),
    /// Try scenarios in a browser: one HTML file with the simulator inside
    Play(commands::play::Args),
    /// Check scenarios and say what would run; simulates nothing
    Check(commands::check::Args),
    /// The built-in scenarios: list, show, copy, or write a new one
    Scenarios(commands::scenarios::Args),
    /// Print the JSON Schema of the scenario file
    Schema,
    /// What follows from settings and size by formula: limits, timers, packets, load
    Formulas(commands::formulas::Args),
    /// Read a product's configuration: what its members run with, and a scenario with these
    /// settings
    Import(commands::import::Args),
    /// Write settings in the syntax of a product: only what differs from its defaults
    Export(commands::export::Args),
    /// Render a run folder again, in any format
    Report(commands::report::Args),
    /// Run a scenario with every combination of settings, over the same seeds
    Sweep(commands::sweep::Args),
    /// Join the shards of a sweep
    Merge(commands::merge::Args),
    /// Compare two scenarios, configurations or reports: difference, interval, verdict
    Compare(commands::compare::Args),
    /// Search the settings that pass the thresholds at the least cost
    Tune(commands::tune::Args),
    /// Print every event of one run as JSON Lines
    Trace(commands::trace::Args),
    /// Print completions for a shell
    Completions(commands::completions::Args),
    /// Print the man page
    Man,
}

/// Seeds, and changes of the scenario.
#[derive(Args, Clone, Debug, Default)]
pub struct Changes {
    /// One run with this seed
    #[arg(long, value_name = "N", conflicts_with = "seeds", value_parser = seed)]
    pub seed: Option<u64>,
    /// Number of runs, from the scenario's first seed on; or a range of seeds such as 1..20 (both
    /// included)
    #[arg(long, value_name = "N|A..B", value_parser = seeds)]
    pub seeds: Option<Seeds>,
    /// Total number of nodes; groups keep their proportions
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub nodes: Option<u32>,
    /// Set a key of the scenario, such as gossip_interval=500ms, network.loss=1% or
    /// timeline.ID.at=5s
    #[arg(long, value_name = "PATH=VALUE", value_parser = setting)]
    pub set: Vec<(String, String)>,
}

/// The value of `--seeds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seeds {
    /// How many, from the scenario's first seed on.
    Count(u32),
    /// The first seed, and how many.
    Range(u64, u32),
}

impl Seeds {
    /// The first seed and how many, for a scenario whose first seed is `first`.
    pub fn resolve(self, first: u64) -> (u64, u32) {
        match self {
            Self::Count(count) => (first, count),
            Self::Range(first, count) => (first, count),
        }
    }
}

/// How a list of scenarios is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum ListFormat {
    /// For a terminal
    Text,
    /// A list with an object for each scenario
    Json,
}

/// Parses one of these names; each comes with an optional help text and its value.
pub fn one_of<T: Copy + Send + Sync + 'static>(
    values: impl IntoIterator<Item = (&'static str, Option<&'static str>, T)>,
) -> impl TypedValueParser<Value = T> {
    let values: Vec<_> = values.into_iter().collect();
    let names = values.iter().map(|(name, help, _)| PossibleValue::new(*name).help(*help));
    PossibleValuesParser::new(names)
        .map(move |name| values.iter().find(|value| value.0 == name).expect("one of them").2)
}

/// Parses a time as in a scenario file.
pub fn time(text: &str) -> Result<Nanos, String> {
    parse_duration(text.trim())
        .map_err(|_| "expected a time with its unit, such as 10s or 250ms".to_owned())
}

/// Parses an amount of memory, at least 1 MB: `6GB`, `512MiB`.
pub fn memory(text: &str) -> Result<u64, String> {
    let text = text.trim();
    // `6G` means 6 GiB.
    let bytes = size(text).or_else(|_| size(&format!("{text}iB"))).ok();
    bytes
        .filter(|bytes| *bytes >= 1_000_000)
        .ok_or_else(|| "expected an amount such as 6GB or 512MiB".to_owned())
}

/// Parses the name of a preset.
pub fn preset() -> impl TypedValueParser<Value = String> {
    PresetName(PossibleValuesParser::new(PRESETS.iter().map(|p| p.name)))
}

/// Parses the name of a preset. For an unknown name the error suggests the first preset that begins
/// with it: `consul-lan` for `consul`.
#[derive(Clone)]
struct PresetName(PossibleValuesParser);

impl TypedValueParser for PresetName {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<String, Error> {
        self.0.parse_ref(command, argument, value).map_err(|mut error| {
            let start = value.to_str().filter(|start| !start.is_empty());
            let first = start.and_then(|s| PRESETS.iter().find(|p| p.name.starts_with(s)));
            if let Some(preset) = first {
                let name = ContextValue::String(preset.name.to_owned());
                error.insert(ContextKind::SuggestedValue, name);
            }
            error
        })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

fn seed(text: &str) -> Result<u64, String> {
    text.trim().parse().map_err(|_| match seeds(text) {
        Ok(_) => format!("one number is expected; for several runs: --seeds {text}"),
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
        None => Err(format!("the range is too long; at most {} runs", u32::MAX)),
    }
}

/// Parses `PATH=VALUE`; a name without a path is completed: `gossip_interval` is
/// `cluster.config.gossip_interval`.
pub fn setting(text: &str) -> Result<(String, String), String> {
    key_value(text).map(|(key, value)| (wavetank::scenarios::full_path(&key), value))
}

/// Parses `KEY=VALUE` without completing the key.
pub fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((path, value)) if !path.trim().is_empty() => {
            Ok((path.trim().to_owned(), value.to_owned()))
        }
        _ => Err("expected PATH=VALUE, such as cluster.config.gossip_interval=500ms".to_owned()),
    }
}

/// A SCENARIO argument's help, shared by the commands.
pub const SCENARIO: &str =
    "Path of a scenario file, `-` for standard input, or the name of a built-in scenario";

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn the_start_of_a_presets_name_suggests_the_first_one() {
        for (typed, meant) in [
            ("consul", "consul-lan"),
            ("serf", "serf-lan"),
            ("docker", "docker-networkdb"),
            ("consul-wen", "consul-wan"),
        ] {
            let error = preset().parse_ref(&Cli::command(), None, OsStr::new(typed));
            let error = error.expect_err("no preset");
            assert!(error.to_string().contains(&format!("exists: '{meant}'")), "{error}");
        }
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
