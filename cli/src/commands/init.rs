//! `wavetank init`: writes a starter scenario.

use std::path::{Path, PathBuf};

use wavetank::{
    Scenario,
    applications::Config,
    protocol::{formulas::suspicion_limits, time::SECOND},
    reports::answers::next_steps::quote,
    scenarios::presets,
};

use crate::{
    args,
    exit::{Exit, Failure},
    folder, lookup,
    screen::Screen,
    source::DEFAULT_PRESET,
};

/// Create a starter scenario file
#[derive(clap::Args, Debug)]
#[command(after_help = "\
The scenario crashes one node and checks that the cluster detects the failure.
An existing file is never overwritten.

Examples:
  wavetank init
  wavetank init consul.yaml --preset consul-lan --nodes 200")]
pub struct Args {
    /// File to create
    #[arg(default_value = "scenario.yaml")]
    file: PathBuf,
    /// Use a product's or profile's default settings
    #[arg(long, value_name = "NAME", default_value = DEFAULT_PRESET, value_parser = args::preset())]
    preset: String,
    /// Number of nodes [default: the preset's typical size]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(2..))]
    nodes: Option<u32>,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let nodes = args.nodes.unwrap_or_else(|| lookup::usual_nodes(&args.preset));
    let name = folder::safe_name(&args.file.file_stem().unwrap_or_default().to_string_lossy());
    let text = starter(&name, &args.preset, nodes);
    Scenario::raw(&args.file.display().to_string(), &text).check()?;
    save(&args.file, &text, screen)?;
    Ok(Exit::Passed)
}

/// Writes a new scenario file and prints the command that runs it. Fails if the file exists.
pub fn save(path: &Path, text: &str, screen: &Screen) -> Result<(), Failure> {
    folder::write_new(path, text.as_bytes())?;
    screen.print(&format!("{}\n", created(path)))
}

/// Returns the message that announces a new scenario file and the command that runs it.
pub fn created(path: &Path) -> String {
    let shown = path.display().to_string();
    // Without `./`, the name could be mistaken for a built-in scenario or an option.
    let is_ambiguous = !shown.contains(['/', '.']) || shown.starts_with('-');
    let argument = quote(&format!("{}{shown}", if is_ambiguous { "./" } else { "" }));
    format!("Created {shown}. Run it with:\n  wavetank run {argument}")
}

/// Returns the text of the starter scenario.
fn starter(name: &str, preset: &str, nodes: u32) -> String {
    let bound = detection_bound(preset, nodes);
    let duration = bound + 20;
    let config = if preset == "tempo" {
        "# By default, a crashed instance fails writes and stays in the ring.\n  \
         config: {replication_factor: 3, auto_forget: 10m}"
    } else if presets::get(preset).is_some_and(|preset| preset.family() == "dskit") {
        "# Without auto_forget, a crashed instance stays in the ring.\n  config: {auto_forget: 10m}"
    } else {
        "# config: {gossip_interval: 200ms, retransmit_mult: 4}"
    };
    format!(
        r#"# A Wavetank scenario. Run it with `wavetank run FILE`.
version: 1
name: "{name}"
seeds: 10  # number of runs, each with a different random seed
duration: {duration}s  # simulated time per run

cluster:
  preset: {preset}
  nodes: {nodes}
  # Override the preset's settings here:
  {config}

network:
  latency: 1ms  # one way
  loss: 0%  # UDP packet loss

timeline:
  # Crash one random node.
  - at: 10s
    crash: {{nodes: {{pick: 1}}}}

# `wavetank run` exits with code 99 if a threshold fails.
# Run `wavetank metrics` to list the available metrics.
thresholds:
  # Time until all nodes mark the crashed node dead.
  detection.all: ["max < {bound}s"]
  # Problems of any kind, such as a split cluster or a false positive.
  problems: ["count == 0"]
"#
    )
}

/// Returns the number of seconds within which all nodes should detect a crash: the maximum
/// suspicion timeout plus ten probe intervals, rounded up to a multiple of ten.
fn detection_bound(preset: &str, nodes: u32) -> u64 {
    let config = presets::get(preset).map_or_else(Config::lan, |p| p.config.clone());
    let limits = suspicion_limits(&config, nodes);
    (limits.max + 10 * config.probe_interval).div_ceil(10 * SECOND) * 10
}
