//! `wavetank import` for a running cluster: reads the inputs and shows the model.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, BufRead, BufReader},
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use wavetank::{
    Scenario,
    config_files::{self, File, Pool, files_in_directory, is_foreign},
    describe,
    reports::{
        document::{Cell, Table},
        terminal::{TextPage, Tone, style},
        units::{brief, human, plural},
    },
    scenarios::{
        CheckedScenario,
        files::{MAX_FILE_BYTES, read_text_from},
    },
    sim_core::outcome::Unit,
};
use wavetank_import::{
    Agreement, Comparison, Estimate, Estimates, MAX_INPUT_BYTES, Model, Options, Prometheus,
    Quantity, Survey, consul_address, is_address, is_archive, percent,
};

use super::{Args, Format};
use crate::{
    exit::{Exit, Failure},
    folder, product,
    screen::{Screen, pretty_json},
};

/// The depth to which directories are searched for exports.
const MAX_DEPTH: usize = 3;

/// Reads all inputs. The configuration files end up in [`Survey::configs`].
pub fn survey(args: &Args) -> Result<Survey, Failure> {
    let mut survey = Survey::default();
    survey.zone_key.clone_from(&args.zone_key);
    let from_environment =
        consul_address().filter(|_| args.files.is_empty() && args.flags.is_none());
    let is_consul = args.product_choice.product.is_none_or(|product| product.name() == "consul");
    let from_environment = from_environment.filter(|_| is_consul).map(PathBuf::from);
    for path in args.files.iter().chain(&from_environment) {
        let argument = path.to_string_lossy();
        if from_environment.is_some() || is_address(&argument) && !path.exists() {
            survey.read_address(&argument, args.prometheus.is_none())?;
        } else if path.is_dir() {
            read_directory(&mut survey, path)?;
        } else if let Some(config) = read_file(&mut survey, path)? {
            // A command that fails leaves its output empty.
            if config.1.trim().is_empty() && (args.files.len() > 1 || path.as_os_str() == "-") {
                let why = format!("{} is empty; check the command that writes it", config.0);
                return Err(Failure::Usage(why));
            }
            survey.configs.push(config);
        }
    }
    if let Some(product) =
        args.product_choice.product.filter(|_| survey.has_exports() || args.prometheus.is_some())
    {
        survey.set_product(product, "--product")?;
    }
    if let Some(address) = &args.prometheus {
        let selector = args.selector.as_deref().unwrap_or_default();
        survey.read_prometheus(Prometheus { address, selector, window: args.window })?;
    }
    Ok(survey)
}

/// Why a file was not read.
enum Unread {
    /// The file is missing, too large or not text.
    Unreadable(String),
    /// The file is a damaged export.
    Damaged(Failure),
}

impl From<Unread> for Failure {
    fn from(unread: Unread) -> Self {
        match unread {
            Unread::Unreadable(why) => Self::Usage(why),
            Unread::Damaged(error) => error,
        }
    }
}

/// Reads a file or standard input. Returns its name and text if it is not an export.
fn read_file(survey: &mut Survey, path: &Path) -> Result<Option<(String, String)>, Unread> {
    let is_stdin = path.as_os_str() == "-";
    let name = if is_stdin { "<stdin>".to_owned() } else { path.display().to_string() };
    let unreadable = |why: String| Unread::Unreadable(format!("cannot read {name}: {why}"));
    let mut input: Box<dyn BufRead> = if is_stdin {
        Box::new(io::stdin().lock())
    } else {
        Box::new(BufReader::new(fs::File::open(path).map_err(|e| unreadable(e.to_string()))?))
    };
    if is_archive(input.fill_buf().map_err(|error| unreadable(error.to_string()))?) {
        return survey.read_archive(&name, input).map(|()| None).map_err(Unread::Damaged);
    }
    let text = read_text_from(input, MAX_INPUT_BYTES).map_err(unreadable)?;
    if !product::holds_results(&text) && survey.read(&name, &text).map_err(Unread::Damaged)? {
        return Ok(None);
    }
    // Only exports may be this large.
    let text = read_text_from(text.as_bytes(), MAX_FILE_BYTES).map_err(unreadable)?;
    Ok(Some((name, text)))
}

/// Reads the exports and configuration files in and below a directory.
fn read_directory(survey: &mut Survey, directory: &Path) -> Result<(), Failure> {
    let paths = files_below(directory);
    let (mut has_exports, mut skipped) = (false, Vec::new());
    let mut configs = Vec::new();
    for path in &paths {
        match read_file(survey, path) {
            Ok(None) => has_exports = true,
            Ok(Some(config)) if is_config(path, &config) => configs.push(config),
            // A damaged export must not go unnoticed, but other files need not be text.
            Err(Unread::Damaged(error)) if path.extension().is_none_or(|e| e != "html") => {
                return Err(error);
            }
            _ => skipped.push(path.display().to_string()),
        }
    }
    if !has_exports {
        survey.configs.extend(product::load(directory)?);
        return Ok(());
    }
    survey.configs.extend(configs);
    if let Some(first) = skipped.first() {
        let more = (skipped.len() > 1)
            .then(|| format!(" and {}", plural(skipped.len() - 1, "other file")));
        survey.warn(format!("Ignored {first}{}: unknown format.", more.unwrap_or_default()));
    }
    Ok(())
}

/// Returns whether a file among exports is a product's configuration, which may be invalid.
fn is_config(path: &Path, (name, text): &(String, String)) -> bool {
    let siblings = path.parent().and_then(|directory| files_in_directory(directory).ok());
    let imported = || config_files::import(&[File { name, text }], None, Pool::Lan);
    siblings.is_some_and(|all| all.iter().any(|sibling| sibling == path))
        && !text.starts_with('[')
        && product::guess_product(path).is_some()
        && !imported().is_err_and(|problems| is_foreign(&problems))
}

/// Returns the visible files in a directory and its subdirectories, sorted by path.
pub fn files_below(directory: &Path) -> Vec<PathBuf> {
    files_within(directory, MAX_DEPTH)
}

fn files_within(directory: &Path, depth: usize) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().filter_map(Result::ok);
    let visible = entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    let mut paths: Vec<PathBuf> = visible.map(|entry| entry.path()).collect();
    paths.sort();
    let below = |path: PathBuf| match depth {
        _ if path.is_file() => vec![path],
        0 | 1 => Vec::new(),
        _ => files_within(&path, depth - 1),
    };
    paths.into_iter().flat_map(below).collect()
}

/// Builds the model, writes its scenario and shows it.
pub fn perform(mut survey: Survey, args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    if args.product_choice.pool.is_some() {
        let why = "--pool applies only to configuration files; a cluster's scenario has both pools";
        return Err(Failure::Usage(why.to_owned()));
    }
    survey.configs.extend(args.flags.clone().map(|flags| ("flags".to_owned(), flags)));
    let name = args.out.as_deref().and_then(Path::file_stem).and_then(|stem| stem.to_str());
    let (loss, latency) = (args.loss.as_deref(), args.latency.as_deref());
    let model = survey.model(&Options { name, nodes: args.nodes, loss, latency })?;
    let checked = Scenario::raw("the imported scenario", &model.scenario).check()?;
    screen.problems(&checked.warnings);
    if let Some(out) = &args.out {
        folder::write_new(out, model.scenario.as_bytes())?;
    }
    match args.format {
        Format::Text => screen.print(&text(&model, &checked, args, screen))?,
        Format::Json => screen.print(&pretty_json(&as_json(&model, &checked)))?,
        Format::Yaml => {
            model.warnings.iter().for_each(|warning| screen.warning(warning));
            screen.print(&model.scenario)?;
        }
    }
    Ok(Exit::Passed)
}

/// Returns the estimates with their labels and JSON keys.
fn estimates(all: &Estimates) -> [(&'static str, &'static str, Option<&Estimate>); 5] {
    [
        ("Packet loss", "loss", all.loss.as_ref()),
        ("Joins per hour", "joins", all.joins.as_ref()),
        ("Leaves per hour", "leaves", all.leaves.as_ref()),
        ("Failures per hour", "failures", all.failures.as_ref()),
        ("Flaps per hour", "flaps", all.flaps.as_ref()),
    ]
}

fn number(value: f64) -> String {
    if value == 0.0 || value >= 10.0 {
        human(value.round(), Unit::Count)
    } else {
        format!("{value:.1}")
    }
}

fn text(model: &Model, checked: &CheckedScenario, args: &Args, screen: &Screen) -> String {
    let mut page = TextPage::new(screen.width, screen.color);
    let release = model.release.as_ref().map(|release| format!(" {release}")).unwrap_or_default();
    let services = model.services.keys().cloned().collect::<Vec<_>>().join(", ");
    let covered = model.estimates.as_ref().filter(|all| all.agents > 0).map(|all| {
        let time = brief(all.seconds.round() * 1e9, Unit::Nanoseconds);
        format!("Metrics: {time} from {}.", plural(all.agents, "agent"))
    });
    let services = (!services.is_empty()).then(|| format!("Services: {services}."));
    page.header(&[
        format!("{}{release}, {}", model.software.name(), describe::size(&checked.plan.cluster)),
        services.into_iter().chain(covered).collect::<Vec<_>>().join(" "),
    ]);
    let is_shown = |name: &str| !matches!(name, "version" | "release" | "loss" | "retry_join");
    let settings = model.settings.iter().filter(|setting| is_shown(&setting.name)).map(|setting| {
        let source = setting.source.rsplit_once("/v1/").map_or_else(
            || setting.source.rsplit('/').next().unwrap_or_default().to_owned(),
            |(_, path)| format!("/v1/{path}"),
        );
        vec![setting.label().into(), setting.value.as_str().into(), source.into()]
    });
    page.section(&Table::new(&["Settings", ">value", "source"], settings));
    let rows = model.estimates.iter().filter(|all| all.loss.is_some()).flat_map(estimates);
    let rows = rows.map(|(label, key, estimate)| {
        let format = if key == "loss" { percent } else { number };
        let Some(Estimate { value, interval: [low, high], metrics }) = estimate else {
            return [label, "no data", "", "needs a longer period"].map(Cell::from).to_vec();
        };
        let interval = format!("{} to {}", format(*low), format(*high));
        let second = metrics.get(1).and_then(|name| name.rsplit_once('_'));
        let second = second.map(|(_, end)| format!(", _{end}")).unwrap_or_default();
        [label.to_owned(), format(*value), interval, format!("{}{second}", metrics[0])]
            .map(Cell::from)
            .to_vec()
    });
    page.section(&Table::new(&["Estimates", ">value", ">95% CI", "metrics"], rows));
    page.section(&Table::new(
        &["Per agent", ">observed", ">simulated", ""],
        model.comparisons.iter().map(row),
    ));
    let mut causes: Vec<_> = model.comparisons.iter().filter_map(cause).collect();
    let differing = causes.len();
    causes.dedup();
    for cause in causes {
        page.paragraph(2, style::NONE, cause);
    }
    if !model.warnings.is_empty() {
        page.line("");
    }
    for warning in &model.warnings {
        page.paragraph(0, style::YELLOW, &format!("Warning: {warning}"));
    }
    if let Some(query) = &model.query {
        page.line("This query gives the packet loss if all agents are scraped:");
        query.lines().for_each(|line| page.line(&format!("  {line}")));
    }
    let count = |wanted| model.comparisons.iter().filter(|row| row.agreement == wanted).count();
    let (agreeing, open) = (count(Agreement::Agrees), count(Agreement::Inconclusive));
    let verdict = match (agreeing + open + differing, differing, open) {
        (0, ..) => "imported without a comparison with metrics".to_owned(),
        (all, 0, 0) => format!("the model matches all {all} metrics that it was not fitted to"),
        (all, 0, _) => {
            format!("the model matches {agreeing} of {all} metrics; the rest need more data")
        }
        (all, ..) => format!("the model disagrees with {differing} of {all} metrics"),
    };
    page.conclude(Tone::Plain, &verdict);
    match &args.out {
        Some(out) => {
            page.paragraph(0, style::NONE, &format!("Scenario: {}", out.display()));
            page.next(&["wavetank".to_owned(), "tune".to_owned(), out.display().to_string()]);
        }
        None => page.line("Add -o prod.yaml to write the scenario."),
    }
    page.out
}

/// Returns what usually causes a disagreement.
const fn cause(comparison: &Comparison) -> Option<&'static str> {
    if let Agreement::Differs(cause) = comparison.agreement { Some(cause) } else { None }
}

fn row(comparison: &Comparison) -> Vec<Cell> {
    let value = |value: f64| match comparison.quantity {
        Quantity::Fraction => percent(value),
        Quantity::Bandwidth => human(value, Unit::BytesPerSecond),
        Quantity::PerHour => format!("{}/h", number(value)),
        Quantity::Depth => number((value * 10.0).round() / 10.0),
    };
    let mark = match comparison.agreement {
        Agreement::Fitted => "fitted".into(),
        Agreement::Inconclusive => "too few events to tell".into(),
        other => Cell::passed(Some(other == Agreement::Agrees)),
    };
    vec![
        comparison.label.into(),
        value(comparison.observed).into(),
        value(comparison.simulated).into(),
        mark,
    ]
}

fn as_json(model: &Model, checked: &CheckedScenario) -> Value {
    let cluster = &checked.plan.cluster;
    let mut zones: BTreeMap<&str, u32> = BTreeMap::new();
    for (zone, nodes) in
        cluster.groups.iter().filter_map(|group| Some((group.zone()?, group.nodes)))
    {
        *zones.entry(zone).or_default() += nodes;
    }
    let settings = model
        .settings
        .iter()
        .filter(|s| s.section != "network" && !matches!(&*s.name, "version" | "release"));
    let settings: BTreeMap<String, &str> =
        settings.map(|setting| (setting.label(), setting.value.as_str())).collect();
    let estimates: BTreeMap<&str, Option<Value>> = model
        .estimates
        .iter()
        .flat_map(estimates)
        .map(|(_, key, estimate)| {
            let object = |Estimate { value, interval: [low, high], metrics }: &Estimate| {
                json!({"value": value, "low": low, "high": high, "metrics": metrics})
            };
            (key, estimate.map(object))
        })
        .collect();
    let checks = model.comparisons.iter().map(|row| {
        let result = match row.agreement {
            Agreement::Fitted => "fitted",
            Agreement::Agrees => "agrees",
            Agreement::Inconclusive => "inconclusive",
            Agreement::Differs(_) => "differs",
        };
        json!({
            "label": row.label, "observed": row.observed, "simulated": row.simulated,
            "result": result, "cause": cause(row),
        })
    });
    json!({
        "schema": "wavetank.cluster/1", "product": model.software.name().to_lowercase(),
        "release": model.release, "nodes": cluster.slots(),
        "servers": cluster.servers.as_ref().map(|servers| servers.slots.len()),
        "zones": zones, "datacenters": model.datacenters, "settings": settings,
        "services": model.services, "estimates": estimates, "checks": checks.collect::<Vec<_>>(),
        "warnings": model.warnings, "query": model.query, "scenario": model.scenario,
    })
}
