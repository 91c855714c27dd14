//! Reads a `compare` argument: a scenario, a report or a product configuration.

use std::path::Path;

use wavetank::{
    Scenario, ScenarioReport,
    config_files::{File, Imported, Product, guess, product_with_servers},
    scenarios::{self, files::read_text, presets},
};

use super::{Args, DEFAULT_SEEDS};
use crate::{
    exit::Failure,
    folder, lookup,
    product::{self, ProductChoice},
    screen::Screen,
};

/// One side of a comparison.
#[derive(Debug)]
pub struct Side {
    /// The argument as given. With `--with`, B's label is A's label plus the overrides.
    pub label: String,
    /// The saved report, if the argument is one. Such a side is not simulated.
    pub report: Option<ScenarioReport>,
    /// The scenario to simulate, unless the argument is a report.
    pub scenario: Option<Scenario>,
    /// Whether the side has a scenario or results of its own, and not only settings.
    pub has_timeline: bool,
    /// The scenario, if known.
    pub checked: Option<scenarios::CheckedScenario>,
}

/// The contents of an argument, before validation.
#[derive(Clone)]
enum Input {
    Report(Box<ScenarioReport>),
    Product(Box<Imported>),
    Preset(&'static str),
    Scenario(Box<Scenario>),
}

/// The scenario in which a configuration or a preset runs.
enum Base {
    Scenario(Box<Scenario>),
    /// The default scenario of `wavetank run`.
    Default,
    /// A cluster without a timeline, for the standard conditions. If either side has servers, this
    /// is their number, and the other side gets them too.
    Idle(Option<u32>),
}

/// Reads and validates both sides.
pub fn read_sides(args: &Args, screen: &Screen) -> Result<[Side; 2], Failure> {
    if args.a() == "-" && args.b.as_deref() == Some("-") {
        return Err(Failure::Usage("only one of A and B can be read from stdin".to_owned()));
    }
    let a = read_input(args.a(), args.b.as_deref(), &args.product_choice, screen)?;
    let b = args
        .b
        .as_deref()
        .map(|b| read_input(b, Some(args.a()), &args.product_choice, screen))
        .transpose()?;
    let is_product = |side: &Input| matches!(side, Input::Product(_) | Input::Preset(_));
    if args.scenario.is_some() && !is_product(&a) && !b.as_ref().is_some_and(is_product) {
        return Err(Failure::Usage(
            "`--scenario` requires A or B to be a product configuration".to_owned(),
        ));
    }
    // Product settings are applied to the `--scenario` scenario, or else to the other side's.
    let base = match (&args.scenario, &a, &b) {
        (Some(name), ..) => Some(lookup::scenario(name, screen)?),
        (None, Input::Scenario(s), _) | (None, _, Some(Input::Scenario(s))) => {
            Some(s.as_ref().clone())
        }
        _ => None,
    };
    // Saved results of `run --config` come from the default scenario.
    let is_report = |side: &Input| matches!(side, Input::Report(_));
    let base = match base {
        Some(scenario) => Base::Scenario(Box::new(scenario)),
        None if is_report(&a) || b.as_ref().is_some_and(is_report) => Base::Default,
        None => Base::Idle([Some(&a), b.as_ref()].into_iter().find_map(|side| match side {
            Some(Input::Product(imported)) => imported.server_count(),
            _ => None,
        })),
    };
    if let Some(b) = b {
        let label = args.b.clone().unwrap_or_default();
        return Ok([
            side(args.a().to_owned(), a, &base, args, &[], screen)?,
            side(label, b, &base, args, &[], screen)?,
        ]);
    }
    if matches!(a, Input::Report(..)) {
        return Err(Failure::Usage(format!(
            "`--with` requires a scenario, but {} is a report",
            args.a()
        )));
    }
    let changes: Vec<String> = args.with.iter().map(|(k, v)| format!("{k}={v}")).collect();
    let label = format!("{} with {}", args.a(), changes.join(", "));
    Ok([
        side(args.a().to_owned(), a.clone(), &base, args, &[], screen)?,
        side(label, a, &base, args, &args.with, screen)?,
    ])
}

/// Detects an argument's type and reads it. If a file could belong to several products, the `other`
/// argument's product is assumed.
fn read_input(
    argument: &str,
    other: Option<&str>,
    product_choice: &ProductChoice,
    screen: &Screen,
) -> Result<Input, Failure> {
    let path = Path::new(argument);
    if let Some(preset) = presets::get(argument).filter(|_| !path.exists()) {
        return Ok(Input::Preset(preset.name));
    }
    let is_json = path.extension().is_some_and(|e| e == "json");
    let is_run_folder = path.join("report.json").is_file();
    if argument != "-" && (path.is_dir() || is_json || path.is_file()) {
        let text = if path.is_file() {
            read_text(path, folder::MAX_REPORT_BYTES).unwrap_or_default()
        } else {
            String::new()
        };
        // A directory is a results directory if it has a report or is not a product configuration.
        // Files are classified by content.
        let is_of_product =
            || product_choice.product.is_some() || product::guess_product(path).is_some();
        if is_run_folder
            || (is_json && text.contains("\"schema\""))
            || (path.is_dir() && !is_of_product())
        {
            let report = folder::read(path, screen)?;
            if report.runs.is_empty() {
                return Err(Failure::Usage(format!(
                    "cannot compare {argument}: it contains no runs"
                )));
            }
            return Ok(Input::Report(Box::new(report)));
        }
        let is_scenario = lookup::is_scenario(&text);
        let file = File { name: argument, text: &text };
        let has_configuration_extension =
            path.extension().is_some_and(|e| e == "hcl" || e == "go") || is_json;
        if path.is_dir()
            || (!is_scenario
                && (product_choice.product.is_some()
                    || has_configuration_extension
                    || guess(&[file]).is_ok()))
        {
            let mut product_choice = product_choice.clone();
            if product_choice.product.is_none() && product::guess_product(path).is_none() {
                product_choice.product = other.and_then(product_of);
                if let (Some(product), Some(other)) = (product_choice.product, other) {
                    screen.note(&format!("{argument}: assuming {product}, to match {other}"));
                }
            }
            let imported = product::read(&[path.to_owned()], None, &product_choice)?;
            product::warn_of_unread(&imported, screen);
            return Ok(Input::Product(Box::new(imported)));
        }
    }
    Ok(Input::Scenario(Box::new(lookup::scenario(argument, screen)?)))
}

/// Returns the argument's product, if it is a configuration whose product can be detected.
fn product_of(argument: &str) -> Option<Product> {
    let path = Path::new(argument);
    let is_configuration = if path.is_dir() {
        !path.join("report.json").is_file()
    } else if !path.is_file() {
        // A pipe can be read only once.
        return None;
    } else {
        let text = read_text(path, folder::MAX_REPORT_BYTES).ok()?;
        !text.contains("\"schema\"") && !lookup::is_scenario(&text)
    };
    is_configuration.then(|| product::guess_product(path)).flatten()
}

/// Applies all overrides to a side and validates it.
fn side(
    label: String,
    input: Input,
    base: &Base,
    args: &Args,
    with: &[(String, String)],
    screen: &Screen,
) -> Result<Side, Failure> {
    let has_timeline = !matches!(base, Base::Idle(_));
    let network = [("network.loss", &args.loss), ("network.latency", &args.latency)];
    let network =
        network.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value.clone()?)));
    let set: Vec<(String, String)> = network.chain(args.set.iter().cloned()).collect();
    let in_base = |preset: &str, imported: Option<&Imported>, nodes: &dyn Fn() -> u32| match base {
        Base::Scenario(scenario) => scenario.as_ref().clone(),
        Base::Default => match imported {
            Some(imported) => {
                let text = imported.scenario(nodes(), None, None);
                lookup::named_after(Scenario::raw("default", &text), &label, preset)
            }
            None => lookup::default_scenario(preset, nodes(), None, None),
        },
        Base::Idle(servers) => {
            let idle = lookup::idle_scenario(args.a(), (preset, imported), nodes(), [None; 2]);
            let lacks_servers = imported.is_none_or(|own: &Imported| own.servers.is_empty());
            match (product_with_servers(preset), servers) {
                (Some(product), Some(count)) if lacks_servers => {
                    idle.set(&format!("cluster.{product}.servers"), count)
                }
                _ => idle,
            }
        }
    };
    let (scenario, imported) = match input {
        Input::Report(report) => {
            if args.nodes.is_some() || !set.is_empty() {
                return Err(Failure::Usage(format!(
                    "`--nodes` and `--set` require a scenario, but {label} is a report; rerun its scenario with these options"
                )));
            }
            let checked = Scenario::raw(&label, &report.file).check().ok();
            return Ok(Side {
                label,
                report: Some(*report),
                scenario: None,
                has_timeline,
                checked,
            });
        }
        Input::Product(imported) => {
            let nodes = || crate::product::cluster_size(&imported, args.nodes, screen);
            let scenario = in_base(imported.preset, Some(&imported), &nodes);
            product::note_unused_servers(&imported, &scenario, screen);
            (scenario.with_config(&imported), Some(imported))
        }
        Input::Preset(preset) => {
            let nodes = || args.nodes.unwrap_or_else(|| lookup::usual_nodes(preset));
            (in_base(preset, None, &nodes).set("cluster.preset", preset), None)
        }
        Input::Scenario(scenario) => (*scenario, None),
    };
    let mut scenario = scenario.with_settings(&set);
    if let Some(nodes) = args.nodes {
        scenario = scenario.nodes(nodes);
    }
    let scenario = scenario.with_settings(with);
    let checked = scenario.check()?;
    if let Some(imported) = &imported {
        product::warn_of_other_size(imported, [&checked.plan.cluster], screen);
    }
    Ok(Side { label, report: None, scenario: Some(scenario), has_timeline, checked: Some(checked) })
}

/// Returns the seeds for each side. In order of precedence, they come from the side's own report,
/// `--seeds`, the other side's report, or the first scenario (extended to at least
/// [`DEFAULT_SEEDS`]).
pub fn seeds(args: &Args, sides: &[Side; 2]) -> [Vec<u64>; 2] {
    let of_report = |side: &Side| -> Option<Vec<u64>> {
        side.report.as_ref().map(|r| r.runs.iter().map(|run| run.seed).collect())
    };
    let plan = sides.iter().find_map(|s| s.checked.as_ref().map(|c| (c.plan.seed, c.plan.seeds)));
    let (first, count) = plan.unwrap_or((1, DEFAULT_SEEDS));
    let range = |first: u64, n: u32| -> Vec<u64> {
        (0..u64::from(n)).map(|i| first.wrapping_add(i)).collect()
    };
    let wanted = args.seeds.map(|seeds| seeds.resolve(first)).map(|(first, n)| range(first, n));
    let [a, b] = sides.each_ref().map(of_report);
    let fallback = || range(first, count.max(DEFAULT_SEEDS));
    let choose = |own: &Option<Vec<u64>>, other: &Option<Vec<u64>>| -> Vec<u64> {
        own.clone().or_else(|| wanted.clone()).or_else(|| other.clone()).unwrap_or_else(fallback)
    };
    [choose(&a, &b), choose(&b, &a)]
}
