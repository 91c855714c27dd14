//! `wavetank export`: writes the settings from a scenario or configuration file in a product's
//! format.

use std::path::PathBuf;

use clap::builder::TypedValueParser;
use wavetank::{
    Scenario,
    config_files::{
        self, ExportOptions, Form, Imported, Inexpressible, OnInexpressible, Pool, Product,
        Remarks, export, product_with_servers,
    },
    reports::{answers::next_steps::shell_words, units::plural},
    scenarios::{default_text, full_path, server_setting},
};

use super::{check::wrap, import::paragraph};
use crate::{
    args,
    exit::{Exit, Failure},
    folder, lookup,
    product::{self, ProductChoice},
    screen::Screen,
    shell,
};

/// Write settings in a product's configuration format
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Only settings that differ from the product's defaults are written.

Examples:
  wavetank export my.yaml --product consul
  wavetank export consul.hcl --set suspicion_mult=6 --set gossip_interval=500ms
  wavetank export --preset consul-lan --set suspicion_mult=6
  wavetank export consul.hcl --set suspicion_mult=6 \\
      --why '7x fewer false positives'
  wavetank export my.yaml --product nomad --inexpressible comment")]
pub struct Args {
    /// Scenario, built-in name or product configuration (a file or directory)
    #[arg(value_name = "SCENARIO|FILE", required_unless_present = "preset")]
    from: Option<String>,
    /// Start from a preset instead of a file
    #[arg(long, value_name = "NAME", value_parser = args::preset(), conflicts_with = "from")]
    preset: Option<String>,
    /// Target product [default: inferred from the file or preset]
    #[arg(long, value_name = "PRODUCT", value_parser = product::product())]
    product: Option<Product>,
    /// Consul gossip pool [default: inferred from the preset]
    #[arg(long, value_name = "POOL", value_parser = product::pool())]
    pool: Option<Pool>,
    /// Product that FILE belongs to [default: auto-detect]
    #[arg(long, value_name = "PRODUCT", value_parser = product::product())]
    from_product: Option<Product>,
    /// Scenario group to export [default: the first group]
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
    /// Override a setting before exporting, such as gossip_interval=500ms or cluster.encryption=v1
    /// (repeatable)
    #[arg(long, value_name = "KEY=VALUE", value_parser = args::key_value)]
    set: Vec<(String, String)>,
    /// How to handle settings that the product does not expose
    #[arg(long, value_name = "MODE", default_value = "refuse", value_parser = inexpressible())]
    inexpressible: OnInexpressible,
    /// Configuration syntax [default: same as the input file]
    #[arg(long, value_name = "FORM", value_parser = form())]
    form: Option<Form>,
    /// Reason for the change, written as a comment above the settings (for example, the conclusion
    /// from `compare`)
    #[arg(long, value_name = "TEXT")]
    why: Option<String>,
    /// Write to this file instead of stdout
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Returns the parser for `--inexpressible`.
fn inexpressible() -> impl TypedValueParser<Value = OnInexpressible> {
    let comments = "Write them as comments, or as notes on stderr";
    args::one_of([
        ("refuse", Some("Fail without writing anything"), OnInexpressible::Refuse),
        ("comment", Some(comments), OnInexpressible::Comment),
    ])
}

/// Returns the parser for `--form`.
fn form() -> impl TypedValueParser<Value = Form> {
    args::one_of([
        ("usual", Some("The product's usual syntax: HCL, YAML, flags or Go"), Form::ProductDefault),
        ("flags", Some("Command-line flags, if the product has them"), Form::Flags),
        ("json", Some("JSON, if the product supports it"), Form::Json),
    ])
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    let (scenario, imported) = source(args, screen)?;
    let set = args
        .set
        .iter()
        .map(|(key, value)| (setting_path(key, args.group.as_deref()), value.clone()));
    let scenario = set.fold(scenario, |scenario, (path, value)| scenario.set(&path, value));
    let checked = scenario.check()?;
    let plan = &checked.plan;
    let group = match &args.group {
        None => &plan.cluster.groups[0],
        Some(name) => plan.cluster.groups.iter().find(|g| g.name == *name).ok_or_else(|| {
            let names: Vec<&str> = plan.cluster.groups.iter().map(|g| g.name.as_str()).collect();
            let names = names.join(", ");
            Failure::Usage(format!("unknown group `{name}`; available groups: {names}"))
        })?,
    };
    let config = &plan.cluster.configs[usize::from(group.config)];
    let of_file = imported.as_ref().map(|file| (file.product, file.pool));
    let default_target = of_file.or_else(|| config_files::product_of_preset(checked.preset.name));
    let Some(product) = args.product.or(default_target.map(|(product, _)| product)) else {
        return Err(Failure::Usage(
            "cannot infer the target product; specify one, such as `--product consul`".to_owned(),
        ));
    };
    let pool = args.pool.or(default_target.map(|(_, pool)| pool)).unwrap_or_default();
    let inexpressible = args.inexpressible;
    // The input file, if it is for the target product.
    let file_of_same_product = imported.as_ref().filter(|_| of_file == Some((product, pool)));
    let form = args.form.or(file_of_same_product.map(|file| file.form)).unwrap_or_default();
    let label = checked.labels.get(usize::from(config.label.id)).map_or("", String::as_str);
    // The strict options fail on any setting that the product does not expose.
    let has_own_defaults =
        product == Product::Dskit && checked.preset.family() != checked.preset.name;
    let defaults = file_of_same_product.map(|file| &file.defaults);
    let defaults = defaults.or_else(|| has_own_defaults.then_some(&checked.preset.config));
    let changed =
        args.set.iter().filter_map(|(key, _)| server_setting(&config_files::setting_path(key)));
    let always_written = &changed.collect::<Vec<_>>();
    let scenario = Some(&checked);
    let strict = ExportOptions {
        form,
        label,
        defaults,
        scenario,
        always_written,
        ..ExportOptions::default()
    };
    let header = header_lines(args.why.as_deref(), &shell::command_without(&[("--why", 1)]));
    let write = |remarks| {
        export(product, pool, config, ExportOptions { inexpressible, remarks, ..strict })
            .map_err(|all| Failure::Usage(inexpressible_error(product, &all)))
    };
    let mut exported = write(Some(Remarks { header: &header, per_setting: &[] }))?;
    if sets_nothing(&exported.text) {
        exported = write(None)?;
    }
    exported.notes.iter().for_each(|note| screen.note(note));
    // Settings that were written as comments differ from the defaults too.
    if sets_nothing(&exported.text) && export(product, pool, config, strict).is_ok() {
        screen.note(&format!("nothing to export: all settings match the {product} defaults"));
    }
    let Some(out) = &args.out else {
        screen.print(&exported.text)?;
        return Ok(Exit::Passed);
    };
    folder::write_new(out, exported.text.as_bytes())?;
    screen.print_status(&format!("Wrote {}", out.display()));
    Ok(Exit::Passed)
}

/// Returns the comment lines above exported settings: the reason and the command that generated
/// them.
pub fn header_lines(why: Option<&str>, command: &[String]) -> Vec<String> {
    let mut header = why.map_or_else(Vec::new, |why| wrap(why, 78));
    header.extend(shell_words(command).map(|words| words.join(" ")));
    header
}

/// Returns whether `text` contains no settings, in any product's syntax.
fn sets_nothing(text: &str) -> bool {
    let nothing =
        |line: &str| matches!(line, "" | "{}" | "memberlist: {}") || line.starts_with('#');
    text.lines().map(str::trim).all(nothing)
}

/// Returns the scenario to export: the argument, or the default scenario with settings from a
/// configuration file or `--preset`. For a configuration file, also returns the import.
fn source(args: &Args, screen: &Screen) -> Result<(Scenario, Option<Imported>), Failure> {
    let Some(from) = &args.from else {
        let preset = args.preset.as_deref().unwrap_or_default();
        return Ok((default_scenario(args, preset, lookup::usual_nodes(preset), None), None));
    };
    let path = PathBuf::from(from);
    if from == "-" || !path.exists() {
        return Ok((lookup::scenario(from, screen)?, None));
    }
    let texts = product::load(&path)?;
    if let [(_, text)] = texts.as_slice()
        && !path.is_dir()
        && args.from_product.is_none()
        && lookup::is_scenario(text)
    {
        // A pipe can be read only once.
        let scenario = if path.is_file() {
            lookup::scenario(from, screen)?
        } else {
            Scenario::raw(from, text)
        };
        return Ok((scenario, None));
    }
    let product_choice = ProductChoice { product: args.from_product, pool: args.pool };
    let imported = product::import_texts(texts, None, &product_choice)?;
    product::warn_of_unread(&imported, screen);
    let scenario = default_scenario(args, imported.preset, imported.nodes, imported.server_count());
    Ok((scenario.with_config(&imported), Some(imported)))
}

/// Returns a scenario to hold the settings of a preset or file. It has servers if the file
/// describes them or `--set` changes a server setting.
fn default_scenario(args: &Args, preset: &str, nodes: u32, servers: Option<u32>) -> Scenario {
    let sets_servers =
        args.set.iter().any(|(key, _)| server_setting(&config_files::setting_path(key)).is_some());
    match product_with_servers(preset).filter(|_| servers.is_some() || sets_servers) {
        None => lookup::default_scenario(preset, nodes, None, None),
        Some(product) => {
            // The size does not affect the export, and this one fits any number of servers.
            let text = default_text(preset, nodes.max(64), None, None);
            let section = format!("cluster:\n  {product}: {{servers: 1}}\n");
            Scenario::raw("default", &text.replacen("cluster:\n", &section, 1))
        }
    }
}

/// Returns a setting's path in the scenario. A bare name refers to `group` if given, and otherwise
/// to the cluster.
fn setting_path(key: &str, group: Option<&str>) -> String {
    let path = config_files::setting_path(key);
    let key = if path == full_path(key) { key } else { path.trim_start_matches("cluster.config.") };
    match (key.contains('.'), group) {
        _ if server_setting(&path).is_some() => path.clone(),
        (true, _) => key.to_owned(),
        (false, None) => format!("cluster.config.{key}"),
        (false, Some(group)) => format!("cluster.groups.{group}.config.{key}"),
    }
}

/// Returns the error message for settings that the product does not expose.
pub fn inexpressible_error(product: Product, all: &[Inexpressible]) -> String {
    let mut out = format!("{product} cannot express {}:\n", plural(all.len(), "setting"));
    for Inexpressible { name, value, instead, why } in all {
        let line = format!("{name}: requested {value}, but {instead} would apply; {why}");
        paragraph(&mut out, &line);
    }
    out + "use the values that would apply, or pass `--inexpressible comment`"
}
