//! `wavetank formulas`: calculates values from the settings and cluster size, without simulating.
//!
//! Each value is a row with a key, a label and a formula. Text, Markdown and JSON output show the
//! same rows.

mod rows;

use std::fmt::Write;

use serde_json::{Map, Value, json};
use wavetank::{
    Scenario,
    config_files::Imported,
    reports::{
        document::{Cell, Table},
        terminal::style,
        units::plural,
    },
    scenarios::{MAX_NODES, presets},
};

use crate::{
    args,
    exit::{Exit, Failure},
    lookup, product,
    screen::{Screen, pretty_json},
};

use super::check::wrap;
use rows::Section;

/// Returns a parser for node counts.
fn nodes() -> impl clap::builder::TypedValueParser<Value = u32> {
    clap::value_parser!(u32).range(1..=MAX_NODES.cast_signed())
}

/// Calculate timeouts, limits and idle load from settings
#[derive(clap::Args, Debug)]
#[command(after_help = "\
The formulas ignore latency, queueing, retries and randomness. Use
`wavetank run` to simulate those. Packet loss affects only the Serf convergence
simulator estimate.

Examples:
  wavetank formulas --nodes 200
  wavetank formulas --preset consul-wan --nodes 12
  wavetank formulas --config consul.hcl --nodes 3000
  wavetank formulas --nodes 1000 --set RetransmitMult=2
  wavetank formulas --set network.loss=5%")]
pub struct Args {
    /// Use a product's or profile's default settings
    #[arg(long, value_name = "NAME", default_value = "memberlist-lan", value_parser = args::preset(), conflicts_with = "config")]
    preset: String,
    #[command(flatten)]
    config: product::ConfigFiles,
    /// Number of nodes [default: inferred from --config, or the preset's typical size]
    #[arg(long, value_name = "N", value_parser = nodes())]
    nodes: Option<u32>,
    /// Override a scenario key, such as GossipInterval=500ms (repeatable)
    #[arg(long, value_name = "PATH=VALUE", value_parser = args::setting)]
    set: Vec<(String, String)>,
    /// Node name length in bytes, used for message sizes
    #[arg(long, value_name = "N", default_value = "10", value_parser = clap::value_parser!(u16).range(1..=512))]
    name_bytes: u16,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
}

/// The output format for `formulas`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// Human-readable text
    Text,
    /// One JSON object, with times in nanoseconds
    Json,
    /// Markdown tables
    Markdown,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let imported = args.config.imported(screen)?;
    if imported.is_none() && !args.config.config.is_empty() {
        let text = "`formulas` does not support `--config GROUP=FILE`; use `--config FILE`";
        return Err(Failure::Usage(text.to_owned()));
    }
    let nodes = match &imported {
        Some(imported) => crate::product::cluster_size(imported, args.nodes, screen),
        None => args.nodes.unwrap_or_else(|| lookup::usual_nodes(&args.preset)),
    };
    let text = format!(
        "version: 1\nname: formulas\nduration: 1s\ncluster: {{preset: {}, nodes: {nodes}}}\n",
        args.preset
    );
    let mut scenario = Scenario::raw("formulas", &text);
    if let Some(imported) = &imported {
        scenario = scenario.with_config(imported);
    }
    let scenario =
        args.set.iter().fold(scenario, |scenario, (path, value)| scenario.set(path, value));
    let checked = scenario.check()?;
    if let Some(imported) = &imported {
        product::warn_of_other_size(imported, [&checked.plan.cluster], screen);
    }
    let source = SettingsSource::new(args, imported.as_ref());
    let sections = rows::sections(&checked.plan, u32::from(args.name_bytes));
    let (size_table, size_values) = rows::at_other_sizes(&scenario, &checked.plan);
    let title = format!(
        "{}, {}{}",
        source.name,
        plural(checked.plan.cluster.slots(), "node"),
        source.changes
    );
    screen.print(&match args.format {
        Format::Text => as_text(&title, &source.description, &sections, &size_table, screen),
        Format::Markdown => as_markdown(&title, &sections, &size_table),
        Format::Json => {
            as_json(&source.preset, checked.plan.cluster.slots(), &sections, size_values)
        }
    })?;
    Ok(Exit::Passed)
}

/// Describes the settings that the formulas are applied to.
struct SettingsSource {
    /// The preset that the settings are based on.
    preset: String,
    /// The preset name, or the product name for a configuration file.
    name: String,
    /// One sentence about the settings; may be empty.
    description: String,
    /// The command-line overrides.
    changes: String,
}

impl SettingsSource {
    fn new(args: &Args, imported: Option<&Imported>) -> Self {
        let changes = args.set.iter().fold(String::new(), |out, (k, v)| format!("{out}, {k}={v}"));
        if let Some(imported) = imported {
            let own: Vec<String> =
                imported.preset_overrides().map(|s| format!("{} {}", s.name, s.value)).collect();
            let with =
                if own.is_empty() { String::new() } else { format!(", with {}", own.join(", ")) };
            let description = format!("Based on preset {}{with}.", imported.preset);
            let preset = imported.preset.to_owned();
            return Self { preset, name: imported.title(), description, changes };
        }
        let preset = args.preset.clone();
        let description = presets::get(&preset).map_or("", |p| p.description).to_owned();
        Self { name: preset.clone(), preset, description, changes }
    }
}

/// The title of the last table, which has one row per cluster size.
const OTHER_SIZES: &str = "Other cluster sizes";

fn as_text(
    title: &str,
    description: &str,
    sections: &[Section],
    size_table: &Table,
    screen: &Screen,
) -> String {
    let mut out = format!("{}\n", screen.style(style::BOLD, title));
    for line in wrap(description, 80) {
        let _ = writeln!(out, "{line}");
    }
    let all = || sections.iter().flat_map(|s| &s.rows);
    let label_width = all().map(|r| r.label.chars().count()).max().unwrap_or(0);
    let value_width = all().map(|r| r.text.chars().count()).max().unwrap_or(0);
    let heading = |out: &mut String, title: &str| {
        let _ = writeln!(out, "\n{}", screen.style(style::BOLD, &title.to_uppercase()));
    };
    for section in sections {
        heading(&mut out, section.title);
        for row in &section.rows {
            let formula = screen.style(style::FAINT, &row.formula);
            let line =
                format!("  {:<label_width$}  {:>value_width$}  {formula}", row.label, row.text);
            let _ = writeln!(out, "{}", line.trim_end());
        }
    }
    heading(&mut out, OTHER_SIZES);
    out + &size_table.text(screen.width, screen.color)
}

fn as_markdown(title: &str, sections: &[Section], size_table: &Table) -> String {
    let table = |section: &Section| {
        let rows = section.rows.iter().map(|row| {
            [&row.label, &row.text, &row.formula].map(|text| Cell::from(text.as_str())).to_vec()
        });
        (section.title, Table::new(&["quantity", ">value", "formula"], rows))
    };
    let tables = sections.iter().map(table).chain([(OTHER_SIZES, size_table.clone())]);
    let parts = tables.map(|(title, table)| format!("\n## {title}\n\n{}", table.markdown()));
    format!("# {title}\n{}", parts.collect::<String>())
}

fn as_json(preset: &str, nodes: u32, sections: &[Section], size_values: Vec<Value>) -> String {
    let mut object = Map::new();
    object.insert("preset".to_owned(), json!(preset));
    object.insert("nodes".to_owned(), json!(nodes));
    for row in sections.iter().flat_map(|s| &s.rows) {
        object.insert(row.key.to_owned(), row.value.clone());
    }
    object.insert("sizes".to_owned(), Value::Array(size_values));
    pretty_json(&Value::Object(object))
}
