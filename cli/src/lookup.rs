//! Resolves a scenario argument: a file, a directory, `-`, or a built-in scenario name.

use std::{fs, path::Path};

use wavetank::{
    Plan, Scenario, Slot,
    config_files::{File, IMPORT_HINT, Imported, Product, refuse_foreign},
    operator::slot_of,
    scenarios::{
        default_text,
        files::{MAX_FILE_BYTES, read_text_from},
        idle_text, library, presets, yaml,
    },
};

use crate::{exit::Failure, folder, product, screen::Screen};

/// Replaces each directory in `arguments` with the scenario files in it. A directory without
/// scenarios is kept, so that `scenario` reports the error.
pub fn expand_directories(arguments: &[String]) -> Vec<String> {
    let expand = |argument: &String| {
        let path = Path::new(argument);
        let is_scenario_directory = argument != "-"
            && path.is_dir()
            && library::get(argument).is_none()
            && folder::results_hint(path).is_none()
            && product::guess_product(path).is_none();
        let files = is_scenario_directory.then(|| yaml_files(path).ok()).flatten();
        files.filter(|files| !files.is_empty()).unwrap_or_else(|| vec![argument.clone()])
    };
    arguments.iter().flat_map(expand).collect()
}

/// Returns the sorted paths of the `*.yaml` and `*.yml` files in a directory. Like a shell pattern,
/// it skips hidden files and does not search subdirectories. It also skips the configuration files
/// that the scenarios name.
fn yaml_files(directory: &Path) -> std::io::Result<Vec<String>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let path = entry.path();
        let is_yaml = path.extension().is_some_and(|e| e == "yaml" || e == "yml");
        if is_yaml && !path.is_dir() && !entry.file_name().to_string_lossy().starts_with('.') {
            files.push(path.display().to_string());
        }
    }
    let scenarios = files.iter().filter(|file| Path::new(file).is_file());
    let scenarios = scenarios.filter_map(|file| Scenario::open(file).ok());
    let named: Vec<_> = scenarios.flat_map(|scenario| scenario.named_files().to_vec()).collect();
    let is_named = |file: &String| fs::canonicalize(file).is_ok_and(|path| named.contains(&path));
    files.retain(|file| !is_named(file) || fs::read_to_string(file).is_ok_and(|t| is_scenario(&t)));
    files.sort();
    Ok(files)
}

/// Returns the error message for a directory that was passed where a scenario is expected.
fn directory_error(argument: &str) -> String {
    let path = Path::new(argument);
    if let Some(hint) = folder::results_hint(path) {
        return format!("`{argument}` is a results directory, not a scenario; {hint}");
    }
    match yaml_files(path) {
        Err(error) => format!("cannot read directory `{argument}`: {error}"),
        Ok(files) if files.is_empty() => {
            format!("no scenario files (*.yaml, *.yml) found in `{argument}`")
        }
        Ok(files) => {
            format!("`{argument}` is a directory; expected a scenario file such as `{}`", files[0])
        }
    }
}

/// Loads the scenario that `argument` refers to, without validating it. An argument that contains
/// `/` or `.` is a path. Any other argument is a file if one exists, and otherwise a built-in
/// scenario.
pub fn scenario(argument: &str, screen: &Screen) -> Result<Scenario, Failure> {
    if argument == "-" {
        let text = read_text_from(std::io::stdin(), MAX_FILE_BYTES)
            .map_err(|why| Failure::Usage(format!("cannot read the scenario from stdin: {why}")))?;
        return Ok(Scenario::raw("<stdin>", &text));
    }
    let path = Path::new(argument);
    let builtin = library::get(argument);
    if let Some(product) = product_of(argument) {
        return Err(Failure::Usage(format!(
            "`{argument}` is a configuration for {product}, not a scenario; pass it with `--config {argument}`"
        )));
    }
    // Also true for the pipe that a shell passes for `<(command)`.
    if path.exists() && !path.is_dir() {
        if builtin.is_some() {
            screen.note(&format!(
                "using the file `{argument}` instead of the built-in scenario with the same name; \
                 rename the file to use the built-in scenario"
            ));
        }
        product::refuse_archive(path)?;
        let scenario = Scenario::open(path)?;
        if product::holds_results(scenario.text()) {
            return Err(Failure::Usage(format!(
                "`{argument}` contains results, not a scenario; use the scenario.yaml in the results directory"
            )));
        }
        if !is_scenario(scenario.text()) && !scenario.text().trim().is_empty() {
            refuse_foreign(&[File { name: argument, text: scenario.text() }])?;
        }
        return Ok(scenario);
    }
    if builtin.is_none() && path.is_dir() {
        return Err(Failure::Usage(directory_error(argument)));
    }
    if builtin.is_none() && argument.contains(['/', '.']) {
        let stem = path.file_stem().and_then(|s| s.to_str()).unwrap_or(argument);
        let hint = match library::get(stem) {
            Some(builtin) => format!("did you mean the built-in scenario `{}`?", builtin.name),
            None if argument.contains("://") => IMPORT_HINT.to_owned(),
            None => "create a scenario with `wavetank init`".to_owned(),
        };
        return Err(Failure::Usage(format!("file `{argument}` not found; {hint}")));
    }
    Scenario::builtin(argument)
}

/// Returns the product that `argument` configures, if it is a configuration file or directory.
pub fn product_of(argument: &str) -> Option<Product> {
    let path = Path::new(argument);
    // A pipe can be read only once, so only inspect files and directories.
    let is_readable = path.is_file()
        || path.is_dir()
            && library::get(argument).is_none()
            && folder::results_hint(path).is_none();
    is_readable.then(|| product::guess_product(path)).flatten()
}

/// Returns whether `text` looks like a scenario, valid or not. A `version` key alone is not enough,
/// because Compose files have one too.
pub fn is_scenario(text: &str) -> bool {
    let begins = |key: &str| text.lines().any(|line| line.starts_with(key));
    // In JSON and flow-style YAML, keys need not start a line.
    let has_key =
        |root: &yaml::Node| root.get("cluster").or_else(|| root.get("duration")).is_some();
    let is_parsed = || {
        let (roots, _) = yaml::documents(text, 0, 0..text.len(), true);
        roots.iter().flatten().any(has_key)
    };
    begins("version: 1") || begins("cluster:") || begins("duration:") || is_parsed()
}

/// Prints a note if a WAN preset is used without `--latency` and therefore runs with LAN latency.
pub fn note_lan_latency(preset: &str, latency: Option<&str>, screen: &Screen) {
    if preset.ends_with("-wan") && latency.is_none() {
        screen.note(
            "using LAN latency (0.5ms); set the latency between datacenters with `--latency 40ms`",
        );
    }
}

/// Checks that `name` is a node. A node that restarts with a new name gets `-life` and a number
/// appended to its original name.
pub fn check_node(plan: &Plan, name: &str) -> Result<Slot, Failure> {
    let first = name.rsplit_once("-life").map_or(name, |(first, _)| first);
    slot_of(plan, name).or_else(|why| slot_of(plan, first).or(Err(why))).map_err(Failure::Usage)
}

/// Returns the default number of nodes for a preset.
pub fn usual_nodes(preset: &str) -> u32 {
    presets::get(preset).map_or(1, presets::Preset::usual_nodes)
}

/// Returns the scenario that runs when no file is given, without validating it.
pub fn default_scenario(
    preset: &str,
    nodes: u32,
    loss: Option<&str>,
    latency: Option<&str>,
) -> Scenario {
    Scenario::raw("default", &default_text(preset, nodes, loss, latency))
}

/// Returns a one-minute scenario without a timeline. It has the servers and services of `imported`.
pub fn idle_scenario(
    name: &str,
    (preset, imported): (&str, Option<&Imported>),
    nodes: u32,
    [loss, latency]: [Option<&str>; 2],
) -> Scenario {
    let text = match imported {
        Some(imported) => imported.idle_scenario(nodes, loss, latency),
        None => idle_text(preset, nodes, loss, latency),
    };
    let scenario = named_after(Scenario::raw("cluster", &text), name, preset);
    without_coordinates(scenario.set("duration", "1m"), preset)
}

/// Names a generated scenario after `file`, or after `preset` if the file has no name.
pub fn named_after(scenario: Scenario, file: &str, preset: &str) -> Scenario {
    let stem = Path::new(file).file_stem().and_then(|stem| stem.to_str());
    let has_name = file != "-" && !file.starts_with("/dev/fd/");
    let name = folder::safe_name(stem.filter(|_| has_name).unwrap_or(preset));
    scenario.set("name", format!("\"{name}\""))
}

/// Turns off Serf's coordinates, which take a fifth of the run time and affect no other metric.
pub fn without_coordinates(scenario: Scenario, preset: &str) -> Scenario {
    let is_serf = presets::get(preset).is_some_and(|preset| preset.config.serf.is_some());
    if is_serf { scenario.set("cluster.coordinates", false) } else { scenario }
}
