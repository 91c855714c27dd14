//! `wavetank scenarios`: lists, shows and copies the built-in scenarios.

use std::{fmt::Write, path::PathBuf};

use clap::Subcommand;
use serde_json::{Value, json};
use wavetank::{Scenario, reports::terminal::style, scenarios::library};

use super::init::save;
use crate::{
    args::ListFormat,
    exit::{Exit, Failure},
    screen::{Screen, pretty_json},
};

/// List, show or copy the built-in scenarios
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  wavetank scenarios
  wavetank scenarios show zone-partition
  wavetank scenarios copy zone-partition my.yaml")]
pub struct Args {
    #[command(subcommand)]
    what: Option<ScenariosCommand>,
}

#[derive(Debug, Subcommand)]
enum ScenariosCommand {
    /// List the built-in scenarios (default)
    List {
        /// Output format
        #[arg(long, value_name = "FORMAT", default_value = "text")]
        format: ListFormat,
    },
    /// Print a built-in scenario's YAML
    Show {
        /// Scenario name
        name: String,
    },
    /// Copy a built-in scenario to a file for editing
    Copy {
        /// Scenario name
        name: String,
        /// File to create [default: NAME.yaml]
        path: Option<PathBuf>,
    },
}

pub fn perform(args: Args, screen: &Screen) -> Result<Exit, Failure> {
    match args.what.unwrap_or(ScenariosCommand::List { format: ListFormat::Text }) {
        ScenariosCommand::List { format: ListFormat::Text } => screen.print(&list(screen))?,
        ScenariosCommand::List { format: ListFormat::Json } => {
            let object = |b: &library::Builtin| json!({"name": b.name, "summary": b.summary()});
            let all: Vec<Value> = library::list().iter().map(object).collect();
            screen.print(&pretty_json(&Value::Array(all)))?;
        }
        ScenariosCommand::Show { name } => screen.print(Scenario::builtin(&name)?.text())?,
        ScenariosCommand::Copy { name, path } => {
            let scenario = Scenario::builtin(&name)?;
            let path = path.unwrap_or_else(|| format!("{name}.yaml").into());
            save(&path, scenario.text(), screen)?;
        }
    }
    Ok(Exit::Passed)
}

fn list(screen: &Screen) -> String {
    let mut out = String::new();
    let width = library::list().iter().map(|b| b.name.len()).max().unwrap_or(0);
    for builtin in library::list() {
        let name = screen.style(style::BOLD, &format!("{:<width$}", builtin.name));
        let _ = writeln!(out, "{name}  {}", builtin.summary());
    }
    let first = library::list().first().map_or("", |b| b.name);
    out.push('\n');
    for hint in [
        format!("Run a scenario:   wavetank run {first}"),
        format!("View its YAML:    wavetank scenarios show {first}"),
        "Create your own:  wavetank init".to_owned(),
    ] {
        let _ = writeln!(out, "{}", screen.style(style::FAINT, &hint));
    }
    out
}
