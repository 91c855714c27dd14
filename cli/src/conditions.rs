//! The options and the table that `tune` and `compare` share for the standard conditions.

use clap::builder::PossibleValuesParser;
use wavetank::{
    Plan, Scenario,
    conditions::{self, Condition, Results},
    reports::{
        self,
        document::{Block, Table},
        terminal::{TextPage, style},
        units::plural,
    },
};

use crate::{exit::Failure, screen::Screen};

/// Options that choose and print conditions.
#[derive(clap::Args, Debug)]
pub struct ConditionOptions {
    /// Standard conditions to test, separated by commas
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = names(&["all", "none"]))]
    pub conditions: Vec<String>,
    /// Print a standard condition as a scenario file and exit
    #[arg(long, value_name = "NAME", value_parser = names(&[]), hide_possible_values = true)]
    pub print_condition: Option<String>,
}

fn names(more: &[&'static str]) -> PossibleValuesParser {
    PossibleValuesParser::new(conditions::names().chain(more.iter().copied()))
}

impl ConditionOptions {
    /// Returns the names of the conditions to test, starting with the user's scenario if there is
    /// one. Without `--conditions`, these are all of them.
    pub fn names(&self, has_scenario: bool) -> Result<Vec<&'static str>, Failure> {
        let given = self.print_condition.as_slice();
        let given = if given.is_empty() { &self.conditions } else { given };
        let is_given =
            |name: &&str| given.is_empty() || given.iter().any(|g| g == name || g == "all");
        let own =
            (has_scenario && self.print_condition.is_none()).then_some(Condition::SCENARIO.name);
        let names: Vec<_> = own.into_iter().chain(conditions::names().filter(is_given)).collect();
        if names.is_empty() {
            return Err(Failure::Usage("`--conditions none` requires a scenario file".to_owned()));
        }
        Ok(names)
    }

    /// Warns about each condition that the user named and the cluster cannot have.
    pub fn warn_of_skipped(&self, tested: &[Condition], screen: &Screen) {
        let skipped = conditions::names().filter(|name| tested.iter().all(|c| c.name != *name));
        for name in skipped.filter(|name| self.conditions.iter().any(|given| given == name)) {
            screen.warning(&format!("the condition `{name}` does not apply to this cluster"));
        }
    }
}

/// Returns a condition as a scenario file whose runs start at a seed.
pub fn file(base: &Scenario, condition: &Condition, first_seed: u64) -> Result<String, Failure> {
    let seeds = first_seed..first_seed.saturating_add(20).max(1);
    Ok(base.clone().under(condition).seeds(seeds).check()?.resolved())
}

/// Adds a table of results and the legend of its marks to a page.
pub fn add_table(page: &mut TextPage, table: &Table, limit: f64) {
    page.sections(table);
    page.paragraph(2, style::FAINT, &Results::legend(table, limit));
}

/// Returns a table of results and its notes, for a report.
pub fn blocks(table: Table, results: &Results, limit: f64) -> Vec<Block> {
    let units = "Times are medians, counts are totals, and traffic is per node.";
    let notes = format!("{units} {}", Results::legend(&table, limit));
    vec![Block::Table(table), Block::Notes(vec![notes, results.tested()])]
}

/// Returns the size and the packet loss of a cluster, for a heading.
pub fn facts(plan: &Plan, scenario: &reports::ScenarioInfo) -> Vec<String> {
    let nodes = plan.cluster.simulated_slots();
    let size = match plan.cluster.servers.as_ref().map(|servers| servers.slots.len()) {
        Some(servers) => {
            format!("{} and {}", plural(servers, "server"), plural(nodes - servers, "client"))
        }
        None => plural(nodes, "node"),
    };
    vec![size, format!("{} packet loss", scenario.facts.get("loss").map_or("no", String::as_str))]
}

/// Parses the value of `--max-regression`.
pub fn factor(text: &str) -> Result<f64, String> {
    match text.trim_end_matches('x').parse::<f64>() {
        _ if text == "off" => Ok(f64::INFINITY),
        Ok(factor) if factor >= 1.0 => Ok(factor),
        _ => Err("expected a factor of at least 1, such as 1.5, or `off`".into()),
    }
}
