//! `wavetank export`: the settings of a scenario, or of a product's file with changes, in a
//! product's syntax.

use std::{fmt::Write, path::PathBuf};

use clap::builder::TypedValueParser;
use wavetank::{
    Scenario,
    products::{
        ExportOptions, Form, Imported, Inexpressible, OnInexpressible, Pool, Product, Remarks,
        export,
    },
    reports::{answers::next_steps::shell_words, units::plural},
};

use super::check::wrap;
use crate::{
    args,
    exit::{Exit, Failure},
    folder, lookup,
    product::{self, ProductChoice},
    screen::Screen,
    shell,
};

/// Write settings in the syntax of a product: only what differs from its defaults
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  wavetank export mine.yaml --product consul
  wavetank export consul.hcl --set suspicion_mult=6 --set gossip_interval=500ms
  wavetank export --preset consul-lan --set suspicion_mult=6
  wavetank export consul.hcl --set suspicion_mult=6 --why '7 times fewer false deaths'
  wavetank export mine.yaml --product nomad --inexpressible comment")]
pub struct Args {
    /// A scenario (path or built-in), or a configuration file or folder of a product
    #[arg(value_name = "SCENARIO|FILE", required_unless_present = "preset")]
    from: Option<String>,
    /// Instead: the settings of a product or profile
    #[arg(long, value_name = "NAME", value_parser = args::preset(), conflicts_with = "from")]
    preset: Option<String>,
    /// The product to write for; that of the file or of the scenario's preset if not given
    #[arg(long, value_name = "PRODUCT", value_parser = product::product())]
    product: Option<Product>,
    /// Which of Consul's pools; that of the scenario's preset if not given
    #[arg(long, value_name = "POOL", value_parser = product::pool())]
    pool: Option<Pool>,
    /// The product of the FILE; guessed from its keys if not given
    #[arg(long, value_name = "PRODUCT", value_parser = product::product())]
    from_product: Option<Product>,
    /// The group of the scenario whose settings are meant; the first if not given
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
    /// Set a setting before, such as gossip_interval=500ms or cluster.encryption=v1
    #[arg(long, value_name = "KEY=VALUE", value_parser = args::key_value)]
    set: Vec<(String, String)>,
    /// What becomes of settings that the product has no key for
    #[arg(long, value_name = "WHAT", default_value = "refuse", value_parser = inexpressible())]
    inexpressible: OnInexpressible,
    /// In which of the product's syntaxes; in that of the file if not given
    #[arg(long, value_name = "FORM", value_parser = form())]
    form: Option<Form>,
    /// Why, to stand as a comment above the settings; `compare` ends in such a sentence
    #[arg(long, value_name = "TEXT")]
    why: Option<String>,
    /// Write to this file
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Parses `--inexpressible`.
fn inexpressible() -> impl TypedValueParser<Value = OnInexpressible> {
    let comments = "They become comments, or remarks on standard error";
    args::one_of([
        ("refuse", Some("Nothing is written"), OnInexpressible::Refuse),
        ("comment", Some(comments), OnInexpressible::Comment),
    ])
}

/// Parses `--form`.
fn form() -> impl TypedValueParser<Value = Form> {
    args::one_of([
        ("usual", Some("What its users mostly write: HCL, YAML, flags, Go"), Form::ProductDefault),
        ("flags", Some("Flags of its command line, where it has them"), Form::Flags),
        ("json", Some("JSON, where it reads that"), Form::Json),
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
        Some(name) => {
            let found = plan.cluster.groups.iter().find(|g| g.name == *name);
            found.ok_or_else(|| {
                let names: Vec<&str> =
                    plan.cluster.groups.iter().map(|g| g.name.as_str()).collect();
                let names = names.join(", ");
                Failure::Usage(format!("no group is called `{name}`; there are {names}"))
            })?
        }
    };
    let config = &plan.cluster.configs[usize::from(group.config)];
    let of_file = imported.as_ref().map(|file| (file.product, file.pool));
    let default_target = of_file.or_else(|| product_of_preset(checked.preset.name));
    let Some(product) = args.product.or(default_target.map(|(product, _)| product)) else {
        return Err(Failure::Usage(
            "for which product? name it, as in --product consul".to_owned(),
        ));
    };
    let pool = args.pool.or(default_target.map(|(_, pool)| pool)).unwrap_or_default();
    let inexpressible = args.inexpressible;
    // The file, if its own product is written.
    let file_of_same_product = imported.as_ref().filter(|_| of_file == Some((product, pool)));
    let form = args.form.or(file_of_same_product.map(|file| file.form)).unwrap_or_default();
    let label = checked.labels.get(usize::from(config.label.id)).map_or("", String::as_str);
    // Fails if the product has no key for a setting.
    let defaults = file_of_same_product.map(|file| &file.defaults);
    let strict = ExportOptions { form, label, defaults, ..ExportOptions::default() };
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
        screen.note(&format!("all is as {product}'s own defaults: there is nothing to set"));
    }
    let Some(out) = &args.out else {
        screen.print(&exported.text)?;
        return Ok(Exit::Passed);
    };
    folder::write_new(out, exported.text.as_bytes())?;
    screen.print_status(&format!("wrote {}", out.display()));
    Ok(Exit::Passed)
}

/// The comment above exported settings: the reason, and the command that writes them.
pub fn header_lines(why: Option<&str>, command: &[String]) -> Vec<String> {
    let mut header = why.map_or_else(Vec::new, |why| wrap(why, 78));
    header.extend(shell_words(command).map(|words| words.join(" ")));
    header
}

/// Whether a text holds no setting in any of the products' syntaxes.
fn sets_nothing(text: &str) -> bool {
    let nothing =
        |line: &str| matches!(line, "" | "{}" | "memberlist: {}") || line.starts_with('#');
    text.lines().map(str::trim).all(nothing)
}

/// The scenario whose settings are written: that of the argument, or the default one with the
/// settings of a configuration file or of `--preset`. For a configuration file also the import.
fn source(args: &Args, screen: &Screen) -> Result<(Scenario, Option<Imported>), Failure> {
    let Some(from) = &args.from else {
        let preset = args.preset.as_deref().unwrap_or_default();
        return Ok((
            lookup::default_scenario(preset, lookup::usual_nodes(preset), None, None),
            None,
        ));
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
    // Only the settings matter here.
    let scenario = lookup::default_scenario(imported.preset, imported.nodes, None, None)
        .with_config(&imported);
    Ok((scenario, Some(imported)))
}

/// The path of a setting in a scenario; a name without a path belongs to the group, or else to the
/// cluster.
fn setting_path(key: &str, group: Option<&str>) -> String {
    match (key.contains('.'), group) {
        (true, _) => key.to_owned(),
        (false, None) => format!("cluster.config.{key}"),
        (false, Some(group)) => format!("cluster.groups.{group}.config.{key}"),
    }
}

/// The product and pool of a preset; nothing for memberlist's own profiles.
pub fn product_of_preset(preset: &str) -> Option<(Product, Pool)> {
    Some(match preset {
        "consul-lan" | "consul-dev" => (Product::Consul, Pool::Lan),
        "consul-wan" => (Product::Consul, Pool::Wan),
        "serf-lan" | "serf-wan" | "serf-local" => (Product::Serf, Pool::Lan),
        "nomad" => (Product::Nomad, Pool::Lan),
        "dskit" => (Product::Dskit, Pool::Lan),
        "alertmanager" => (Product::Alertmanager, Pool::Lan),
        "docker-networkdb" => (Product::Docker, Pool::Lan),
        _ => return None,
    })
}

/// The error message for settings that the product has no key for.
pub fn inexpressible_error(product: Product, all: &[Inexpressible]) -> String {
    let mut out = format!("{product} has no way to say {}:\n", plural(all.len(), "setting"));
    for Inexpressible { name, value, instead, why } in all {
        let line = format!("{name}: {value} is wanted, {instead} would stay in force; {why}");
        for (i, line) in wrap(&line, 76).iter().enumerate() {
            let _ = writeln!(out, "  {}{line}", if i == 0 { "" } else { "  " });
        }
    }
    out + "set them to what stays in force, or write them as comments: --inexpressible comment"
}
