//! `wavetank import`: converts a running cluster or a product's configuration to a scenario.

#[cfg(feature = "clusters")]
mod cluster;

use std::{fmt::Write, path::PathBuf};

use serde_json::{Value, json};
use wavetank::{
    config_files::{Imported, Note, NoteKind, Origin, Service, Setting},
    reports::terminal::style,
    scenarios::apportion,
};

#[cfg(feature = "clusters")]
pub(super) use cluster::files_below;

use super::check::wrap;
use crate::{
    exit::{Exit, Failure},
    folder,
    product::{self, ProductChoice, pool_name},
    screen::{Screen, pretty_json},
};

/// Create a scenario from a cluster or its configuration
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Inputs are recognized by their content and can be mixed. Only GET requests are
made, and secrets are never written or shown. Without an input, the address is
CONSUL_HTTP_ADDR. The Consul CLI's variables for tokens and TLS apply.

Running clusters:
  Consul              agent address, `consul debug` archive, API or CLI output
  Nomad, Serf         member lists
  Alertmanager        /api/v2/status
  Mimir, Loki, Tempo  /memberlist and ring pages as JSON
  All but Serf        --prometheus, or saved scrapes

Configuration files:
  Consul              HCL, JSON, flags
  Nomad               HCL, JSON
  Serf, memberlist    JSON
  Mimir, Loki, Tempo  YAML, flags
  Alertmanager        flags
  Docker              daemon.json, flags

Examples:
  wavetank import http://127.0.0.1:8500 --prometheus http://prom:9090 -o p.yaml
  wavetank import consul-debug.tar.gz -o prod.yaml
  consul members | wavetank import - consul.hcl -o prod.yaml
  wavetank import /etc/consul.d --pool wan
  wavetank import --flags '--cluster.probe-interval=2s' --product alertmanager")]
pub struct Args {
    /// Address, export, config file, directory or `-`
    #[arg(value_name = "INPUT")]
    files: Vec<PathBuf>,
    /// Estimate packet loss and churn from this Prometheus
    #[arg(long, value_name = "URL")]
    prometheus: Option<String>,
    /// Labels that select the cluster in Prometheus, such as 'job="consul"'
    #[arg(long, value_name = "LABELS", requires = "prometheus")]
    selector: Option<String>,
    /// How far to look back in Prometheus
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = crate::args::time)]
    window: u64,
    /// Node metadata key that holds the zone [default: `zone`, `az` or similar]
    #[arg(long, value_name = "KEY")]
    zone_key: Option<String>,
    #[command(flatten)]
    product_choice: ProductChoice,
    /// The product's command-line flags, which take precedence over the files
    #[arg(long, value_name = "FLAGS", allow_hyphen_values = true)]
    flags: Option<String>,
    /// Number of nodes in the scenario [default: inferred from the files, or the product's typical
    /// size]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    nodes: Option<u32>,
    /// UDP packet loss in the scenario, such as 1%
    #[arg(long, value_name = "PERCENT")]
    loss: Option<String>,
    /// One-way latency in the scenario, such as 5ms
    #[arg(long, value_name = "DURATION")]
    latency: Option<String>,
    /// Write the scenario to this file
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: Format,
}

/// The output format for `import`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// Every setting with its value and source
    Text,
    /// The generated scenario
    Yaml,
    /// Settings and notes as one JSON object
    Json,
}

pub fn perform(args: &Args, screen: &Screen) -> Result<Exit, Failure> {
    #[cfg(feature = "clusters")]
    let texts = match cluster::survey(args)? {
        survey if survey.has_exports() => return cluster::perform(survey, args, screen),
        survey => survey.configs,
    };
    #[cfg(not(feature = "clusters"))]
    let texts = {
        let is_address = |file: &PathBuf| file.to_string_lossy().contains("://");
        let why = "this build cannot import running clusters; use `make build`";
        if args.prometheus.is_some() || args.files.iter().any(is_address) {
            return Err(Failure::Usage(why.to_owned()));
        }
        screen.note(why);
        args.files.iter().map(|path| product::load(path)).collect::<Result<Vec<_>, _>>()?.concat()
    };
    if texts.is_empty() && args.flags.is_none() {
        let why = "nothing to import; give an address or a file, or set CONSUL_HTTP_ADDR";
        return Err(Failure::Usage(why.to_owned()));
    }
    let mut imported = product::import_texts(texts, args.flags.as_deref(), &args.product_choice)?;
    let nodes = args.nodes.unwrap_or(imported.nodes.max(imported.server_count().unwrap_or(0)));
    let mut scenario = imported.scenario(nodes, args.loss.as_deref(), args.latency.as_deref());
    if imported.is_zone_aware() && nodes >= 3 {
        scenario = scenario.replacen(&format!("\n  nodes: {nodes}\n"), &three_zones(nodes), 1);
    }
    // Report an invalid scenario now rather than when the file is run.
    let checked = wavetank::Scenario::raw("the imported scenario", &scenario)
        .with_config(&imported)
        .check()?;
    screen.problems(&checked.warnings);
    product::warn_of_other_size(&imported, [&checked.plan.cluster], screen);
    if args.nodes.is_some() {
        (imported.nodes, imported.nodes_assumed) = (nodes, false);
        imported.nodes_source = "`--nodes`".into();
    }
    if let Some(out) = &args.out {
        folder::write_new(out, scenario.as_bytes())?;
    }
    match args.format {
        Format::Text => screen.print(&as_text(&imported, screen))?,
        Format::Json => screen.print(&as_json(&imported))?,
        Format::Yaml => {
            imported.notes.iter().for_each(|note| screen.note(&note.to_string()));
            screen.print(&scenario)?;
        }
    }
    if let Some(out) = &args.out {
        screen.print_status(&format!("\n{}", super::init::created(out)));
    }
    Ok(Exit::Passed)
}

/// Returns the `groups` of a scenario with the zones of Grafana's Helm charts.
fn three_zones(nodes: u32) -> String {
    let mut out = "\n  groups:                     # three zones are assumed\n".to_owned();
    for (zone, nodes) in ["a", "b", "c"].into_iter().zip(apportion(&[1; 3], nodes)) {
        let _ = writeln!(out, "    - {{name: {zone}, nodes: {nodes}, labels: {{zone: {zone}}}}}");
    }
    out
}

/// The output width in columns.
const WIDTH: usize = 80;

/// Renders the settings grouped by source, followed by the notes.
fn as_text(imported: &Imported, screen: &Screen) -> String {
    let title = screen.style(style::BOLD, &imported.title());
    let mut out = format!("{title} (based on preset {})\n", imported.preset);
    // `handler_time` is a simulator setting, not a product setting.
    let all = || imported.settings.iter().filter(|s| s.name != "handler_time");
    let with_origin = |wanted: &dyn Fn(&Origin) -> bool| -> Vec<&Setting> {
        all().filter(|s| wanted(&s.origin)).collect()
    };
    let sections = [
        ("CONFIGURED SETTINGS", with_origin(&|o| matches!(o, Origin::File { .. }))),
        ("DERIVED SETTINGS", with_origin(&|o| matches!(o, Origin::Derived { .. }))),
        ("PRODUCT DEFAULTS", with_origin(&|o| *o == Origin::Product)),
        ("HARD-CODED SETTINGS", with_origin(&|o| *o == Origin::Fixed)),
        ("MEMBERLIST AND SERF DEFAULTS", with_origin(&|o| *o == Origin::Profile)),
    ];
    let name_width = all().map(|s| shown_name(s).chars().count()).max().unwrap_or(0);
    let value_width = all().map(|s| s.value.chars().count()).max().unwrap_or(0);
    let origin_width = WIDTH.saturating_sub(name_width + value_width + 6);
    for (title, settings) in sections.iter().filter(|(_, settings)| !settings.is_empty()) {
        let _ = writeln!(out, "\n{}", screen.style(style::BOLD, title));
        for setting in settings {
            let from = screen.style(style::FAINT, &origin_text(setting, origin_width));
            let line = format!(
                "  {:<name_width$}  {:>value_width$}  {from}",
                shown_name(setting),
                setting.value
            );
            let _ = writeln!(out, "{}", line.trim_end());
        }
    }
    let line =
        |name: &str, value: &str, from: &Origin| format!("{name}: {value} ({})", from.describe());
    let lines = |all: &[Setting]| all.iter().map(|s| line(s.name, &s.value, &s.origin)).collect();
    let services = imported.services.iter().map(|s| line(&s.name, &s.describe(), &s.origin));
    let lists: [(_, Vec<String>); 3] = [
        ("SERVER SETTINGS", lines(&imported.servers)),
        ("SERVICES", services.collect()),
        ("DNS SETTINGS", lines(&imported.dns)),
    ];
    for (title, lines) in lists.iter().filter(|(_, lines)| !lines.is_empty()) {
        let _ = writeln!(out, "\n{}", screen.style(style::BOLD, title));
        for line in lines {
            paragraph(&mut out, line);
        }
    }
    let _ = writeln!(out, "\n{}", screen.style(style::BOLD, "CLUSTER SIZE"));
    paragraph(&mut out, &imported.describe_nodes());
    if !imported.cluster.is_empty() {
        let _ = writeln!(out, "\n{}", screen.style(style::BOLD, "OTHER CLUSTER KEYS"));
        for (key, value) in &imported.cluster {
            paragraph(&mut out, &format!("{key}: {value}"));
        }
    }
    write_notes(&mut out, &imported.notes, screen);
    out
}

/// Writes the notes grouped by kind. Keys unrelated to gossip are listed by name only.
fn write_notes(out: &mut String, notes: &[Note], screen: &Screen) {
    let kinds = [
        (NoteKind::Guess, "ASSUMPTIONS"),
        (NoteKind::Quirk, "CAVEATS"),
        (NoteKind::Unknown, "UNKNOWN KEYS"),
        (NoteKind::UnreadSource, "RELEVANT BUT NOT IMPORTED"),
        (NoteKind::Secret, "SECRETS (NOT READ)"),
    ];
    for (kind, title) in kinds {
        let section =
            |kind| if kind == NoteKind::NotModelled { NoteKind::UnreadSource } else { kind };
        let in_section: Vec<&Note> = notes.iter().filter(|n| section(n.kind) == kind).collect();
        if in_section.is_empty() {
            continue;
        }
        let _ = writeln!(out, "\n{}", screen.style(style::BOLD, title));
        for note in in_section {
            paragraph(out, &note.to_string());
        }
    }
    let ignored: Vec<String> = notes
        .iter()
        .filter(|n| n.kind == NoteKind::Irrelevant)
        .map(|n| format!("{} ({}:{})", n.key, n.file, n.line))
        .collect();
    if !ignored.is_empty() {
        let _ = writeln!(out, "\n{}", screen.style(style::BOLD, "UNRELATED TO GOSSIP"));
        paragraph(out, &ignored.join(", "));
    }
}

/// Appends `text` as a wrapped paragraph with a hanging indent.
pub fn paragraph(out: &mut String, text: &str) {
    for (i, line) in wrap(text, WIDTH - 4).iter().enumerate() {
        let _ = writeln!(out, "  {}{line}", if i == 0 { "" } else { "  " });
    }
}

/// Returns the product's key if it matches the scenario's setting name. Otherwise returns the
/// setting name, because the value shown is the scenario's.
fn shown_name(setting: &Setting) -> &str {
    let last = setting.key.rsplit(['.', ' ']).next().unwrap_or_default();
    let same = last.trim_start_matches('-').replace('-', "_") == setting.name;
    if same { &setting.key } else { setting.name }
}

/// Describes a value's source, adding the product's key if it differs from the displayed name and
/// fits in `width`.
fn origin_text(setting: &Setting, width: usize) -> String {
    let other = if shown_name(setting) == setting.key { "" } else { setting.key.as_str() };
    let place = match &setting.origin {
        Origin::File { .. } | Origin::Derived { .. } => setting.origin.describe(),
        Origin::Product | Origin::Profile | Origin::Fixed => String::new(),
    };
    match (other, &setting.origin) {
        ("", Origin::Derived { .. }) => keep_start(&place, width),
        ("", _) => keep_end(&place, width),
        (other, _) => {
            let both = format!("{place} ({other})").trim_start().to_owned();
            if both.chars().count() <= width { both } else { keep_end(&place, width) }
        }
    }
}

/// Truncates `text` to `width`, keeping the end, where file names differ.
fn keep_end(text: &str, width: usize) -> String {
    let len = text.chars().count();
    if len <= width {
        return text.to_owned();
    }
    let skip = len + 3 - width.max(3);
    format!("...{}", text.chars().skip(skip).collect::<String>())
}

/// Truncates `text` to `width`, keeping the start.
fn keep_start(text: &str, width: usize) -> String {
    if text.chars().count() <= width {
        return text.to_owned();
    }
    text.chars().take(width.saturating_sub(3)).chain("...".chars()).collect()
}

fn as_json(imported: &Imported) -> String {
    let setting = |s: &Setting| {
        json!({
            "key": (!s.key.is_empty()).then_some(&s.key),
            "name": s.name, "value": s.value, "origin": origin(&s.origin),
        })
    };
    let service = |s: &Service| {
        let keys: serde_json::Map<_, _> =
            s.keys.iter().map(|(k, v)| ((*k).to_owned(), json!(v))).collect();
        json!({"name": s.name, "keys": keys, "origin": origin(&s.origin)})
    };
    let services: Vec<Value> = imported.services.iter().map(service).collect();
    let [settings, servers, dns]: [Vec<Value>; 3] =
        [&imported.settings, &imported.servers, &imported.dns]
            .map(|all| all.iter().map(setting).collect());
    let notes: Vec<Value> = imported
        .notes
        .iter()
        .map(|n| {
            let place = (!n.file.is_empty()).then_some(&n.file);
            json!({
                "kind": kind(n.kind), "key": (!n.key.is_empty()).then_some(&n.key),
                "file": place, "line": (n.line > 0).then_some(n.line), "text": n.text,
            })
        })
        .collect();
    let cluster: serde_json::Map<String, Value> =
        imported.cluster.iter().map(|(k, v)| (k.clone(), json!(v))).collect();
    let object = json!({
        "schema": "wavetank.import/1", "product": imported.product.name(),
        "pool": pool_name(imported.pool),
        "nodes": {
            "count": imported.nodes, "assumed": imported.nodes_assumed,
            "source": imported.nodes_source,
        },
        "preset": imported.preset, "cluster": cluster, "settings": settings,
        "servers": servers, "services": services, "dns": dns, "notes": notes,
    });
    pretty_json(&object)
}

fn origin(origin: &Origin) -> Value {
    match origin {
        Origin::File { file, line } => json!({"from": "file", "file": file, "line": line}),
        Origin::Product => json!({"from": "product"}),
        Origin::Profile => json!({"from": "profile"}),
        Origin::Fixed => json!({"from": "fixed"}),
        Origin::Derived { rule } => json!({"from": "derived", "rule": rule}),
    }
}

const fn kind(kind: NoteKind) -> &'static str {
    match kind {
        NoteKind::Irrelevant => "irrelevant",
        NoteKind::Unknown => "unknown",
        NoteKind::Secret => "secret",
        NoteKind::Quirk => "quirk",
        NoteKind::NotModelled => "not-modelled",
        NoteKind::UnreadSource => "elsewhere",
        NoteKind::Guess => "guess",
    }
}
