//! The options and the table that `tune` and `compare` share for the standard conditions.

use clap::builder::PossibleValuesParser;
use wavetank::{
    Plan, Scenario,
    conditions::{self, Condition, Finding, Grade, Results, Status},
    reports::{
        self,
        document::{Cell, Table},
        terminal::{TextPage, style},
        units::plural,
    },
};

use crate::{exit::Failure, screen::Screen};

/// The most costs or benefits that are named below the table.
const MAX_COSTS: usize = 3;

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

/// Returns the table of results below rows of settings, each a name and one value per column.
pub fn table(results: &Results, names: &[&str], settings: Vec<Vec<String>>, all: bool) -> Table {
    let mut table = results.table(names, all);
    let row = |(i, cells): (usize, Vec<String>)| {
        let heading = if i == 0 { "Settings" } else { "" };
        [heading.to_owned()].into_iter().chain(cells).map(Cell::from).collect()
    };
    table.rows.splice(..0, settings.into_iter().enumerate().map(row));
    table
}

/// Adds a table and its legend to a page.
pub fn add_table(page: &mut TextPage, table: &Table, limit: f64) {
    page.line("");
    if !table.rows.is_empty() {
        page.out += &reports::conditions::text(table, page.width, page.color);
        for note in Results::legend(table, limit) {
            page.paragraph(2, style::FAINT, &note);
        }
    }
}

/// Adds a list of costs or benefits to a page.
pub fn add_list(page: &mut TextPage, items: &[String]) {
    for item in items {
        page.paragraph(2, style::NONE, &format!("- {item}"));
    }
}

/// Describes the worst costs of an alternative. If it fails the guard, these are the reasons, from
/// different conditions where possible.
pub fn costs(results: &Results, alternative: usize) -> Vec<String> {
    let mut all = results.costs(alternative);
    let fails = results.status(alternative) == Status::Failed;
    all.retain(|cost| !fails || cost.effect.grade == Grade::Excessive);
    let mut named: Vec<Finding<'_>> = Vec::new();
    for is_first_pass in [fails, false] {
        for cost in &all {
            let is_repeated = |other: &Finding<'_>| {
                other.condition.name == cost.condition.name
                    && (is_first_pass || other.effect.change.values == cost.effect.change.values)
            };
            if named.len() < MAX_COSTS && !named.iter().any(is_repeated) {
                named.push(*cost);
            }
        }
    }
    // Problems come first, but they must not hide a much worse time.
    let largest = all.iter().find(|cost| !cost.effect.change.statistic.metric.is_problem());
    let is_large = |cost: &&Finding<'_>| cost.effect.change.factor() > conditions::MAX_REGRESSION;
    named.extend(largest.filter(is_large).filter(|cost| !named.contains(cost)));
    named.iter().map(Finding::describe).collect()
}

/// Describes the largest benefits of an alternative.
pub fn benefits(results: &Results, alternative: usize) -> Vec<String> {
    results.benefits(alternative).iter().take(MAX_COSTS).map(Finding::describe).collect()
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
