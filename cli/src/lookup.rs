//! Finds the scenario that an argument names: a path, `-`, or a built-in scenario.

use std::path::Path;

use wavetank::{
    Scenario,
    scenarios::{
        default_text,
        files::{MAX_FILE_BYTES, read_text_from},
        library, presets, yaml,
    },
};

use crate::{exit::Failure, product, screen::Screen};

/// The scenario that an argument names, not yet checked. An argument with `/` or `.` in it is a
/// path; any other one is a file if that exists, and else a built-in scenario.
pub fn scenario(argument: &str, screen: &Screen) -> Result<Scenario, Failure> {
    if argument == "-" {
        let text = read_text_from(std::io::stdin(), MAX_FILE_BYTES).map_err(|why| {
            Failure::Usage(format!("cannot read the scenario from standard input: {why}"))
        })?;
        return Ok(Scenario::raw("<stdin>", &text));
    }
    let path = Path::new(argument);
    let builtin = library::get(argument);
    // A pipe can be read only once, so only files and folders are looked into.
    let is_readable = path.is_file() || path.is_dir() && builtin.is_none();
    if let Some(product) = is_readable.then(|| product::guess_product(path)).flatten() {
        return Err(Failure::Usage(format!(
            "{argument} is a configuration of {product} and no scenario; to simulate it: wavetank run --config {argument}"
        )));
    }
    // Also true for the pipe that a shell passes for `<(command)`.
    if path.exists() && !path.is_dir() {
        if builtin.is_some() {
            screen.note(&format!(
                "running the file `{argument}`, not the built-in scenario of that name; \
                 rename the file to run the latter"
            ));
        }
        let scenario = Scenario::open(path)?;
        if product::holds_results(scenario.text()) {
            return Err(Failure::Usage(format!(
                "{argument} holds results and no scenario, which a run folder has as scenario.yaml"
            )));
        }
        return Ok(scenario);
    }
    if builtin.is_none() && path.is_dir() {
        return Err(Failure::Usage(format!(
            "`{argument}` is a folder; name a scenario file in it (to render a run folder: wavetank report {argument})"
        )));
    }
    if builtin.is_none() && argument.contains(['/', '.']) {
        let stem = path.file_stem().and_then(|s| s.to_str()).unwrap_or(argument);
        let hint = match library::get(stem) {
            Some(builtin) => format!("the built-in scenario is called `{}`", builtin.name),
            None => "`wavetank scenarios new` writes one".to_owned(),
        };
        return Err(Failure::Usage(format!("there is no file `{argument}`; {hint}")));
    }
    Scenario::builtin(argument)
        .map_err(|error| Failure::Usage(format!("{error} (nor is there a file of that name)")))
}

/// Whether a text is a scenario, perhaps with errors. Compose files have a `version` too.
pub fn is_scenario(text: &str) -> bool {
    let begins = |key: &str| text.lines().any(|line| line.starts_with(key));
    // In JSON and in braces keys stand anywhere.
    let has_key =
        |root: &yaml::Node| root.get("cluster").or_else(|| root.get("duration")).is_some();
    let is_parsed = || {
        let (roots, _) = yaml::documents(text, 0, 0..text.len(), true);
        roots.iter().flatten().any(has_key)
    };
    begins("version: 1") || begins("cluster:") || begins("duration:") || is_parsed()
}

/// Notes that a WAN preset without `--latency` runs with the latency of a LAN.
pub fn note_lan_latency(preset: &str, latency: Option<&str>, screen: &Screen) {
    if preset.ends_with("-wan") && latency.is_none() {
        screen.note("messages take half a millisecond as in a LAN; say how far apart the sites are: --latency 40ms");
    }
}

/// Number of nodes in the default scenario.
pub fn usual_nodes(preset: &str) -> u32 {
    presets::get(preset).map_or(1, presets::Preset::usual_nodes)
}

/// The scenario that runs without a file, not yet checked.
pub fn default_scenario(
    preset: &str,
    nodes: u32,
    loss: Option<&str>,
    latency: Option<&str>,
) -> Scenario {
    Scenario::raw("default", &default_text(preset, nodes, loss, latency))
}
