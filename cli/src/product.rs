//! Options for reading product configuration files: `--config`, `--product` and `--pool`.

use std::path::{Path, PathBuf};

use clap::builder::TypedValueParser;
use wavetank::{
    Scenario,
    applications::Config,
    config_files::{
        File, IMPORT_HINT, Imported, NoteKind, Origin, Pool, Product, files_in_directory, guess,
        import,
    },
    scenarios::{
        Layer,
        files::{MAX_FILE_BYTES, read_text, read_text_from},
    },
    sim_core::plan::{Cluster, Group},
};

use crate::{
    args::{Changes, one_of},
    exit::Failure,
    lookup::is_scenario,
    screen::Screen,
    source::with_changes,
};

/// The product and pool that a configuration file belongs to.
#[derive(clap::Args, Clone, Debug, Default)]
pub struct ProductChoice {
    /// Product that the configuration belongs to [default: auto-detect]
    #[arg(long, value_name = "PRODUCT", value_parser = product())]
    pub product: Option<Product>,
    /// Consul gossip pool
    #[arg(long, value_name = "POOL", value_parser = pool())]
    pub pool: Option<Pool>,
}

/// Returns a parser for product names.
pub fn product() -> impl TypedValueParser<Value = Product> {
    one_of(Product::ALL.map(|product| (product.name(), None, product)))
}

/// Returns a parser for pool names.
pub fn pool() -> impl TypedValueParser<Value = Pool> {
    let helps = ["All agents in one datacenter", "The servers in all datacenters"];
    let pools = [Pool::Lan, Pool::Wan].into_iter().zip(helps);
    one_of(pools.map(|(pool, help)| (pool_name(pool), Some(help), pool)))
}

pub const fn pool_name(pool: Pool) -> &'static str {
    match pool {
        Pool::Lan => "lan",
        Pool::Wan => "wan",
    }
}

/// Product configuration files whose settings are applied to a scenario.
#[derive(clap::Args, Clone, Debug, Default)]
pub struct ConfigFiles {
    /// Read settings from a product's configuration (a file or directory; repeatable, and later
    /// files take precedence). Use GROUP=FILE to apply a file to one group
    #[arg(long, value_name = "FILE|GROUP=FILE")]
    pub config: Vec<String>,
    #[command(flatten)]
    pub product_choice: ProductChoice,
    /// Whether the command uses Consul's `datacenter`, which the others ignore.
    #[arg(skip)]
    pub uses_datacenter: bool,
}

impl ConfigFiles {
    /// Imports the files that apply to all nodes, if any, and prints the important notes.
    pub fn imported(&self, screen: &Screen) -> Result<Option<Imported>, Failure> {
        let files: Vec<PathBuf> =
            self.config.iter().filter(|c| split_group(c).is_none()).map(PathBuf::from).collect();
        if files.is_empty() {
            if self.config.is_empty()
                && (self.product_choice.product.is_some() || self.product_choice.pool.is_some())
            {
                return Err(Failure::Usage(
                    "`--product` and `--pool` require `--config`".to_owned(),
                ));
            }
            return Ok(None);
        }
        self.read_with_notes(&files, screen).map(Some)
    }

    /// Imports files and prints their notes.
    fn read_with_notes(&self, files: &[PathBuf], screen: &Screen) -> Result<Imported, Failure> {
        let mut imported = read(files, None, &self.product_choice)?;
        if self.uses_datacenter && imported.datacenter.is_some() {
            imported.notes.retain(|note| note.key.trim_start_matches('-') != "datacenter");
        }
        print_notes(&imported, screen);
        Ok(imported)
    }

    /// Applies each `GROUP=FILE` argument to its group. `changes` are the overrides that the
    /// scenario will run with.
    pub fn with_group_configs(
        &self,
        mut scenario: Scenario,
        changes: &Changes,
        screen: &Screen,
    ) -> Result<Scenario, Failure> {
        let mut groups: Vec<(&str, Vec<PathBuf>)> = Vec::new();
        for (group, file) in self.config.iter().filter_map(|c| split_group(c)) {
            match groups.iter_mut().find(|(name, _)| *name == group) {
                Some((_, files)) => files.push(file.into()),
                None => groups.push((group, vec![file.into()])),
            }
        }
        if groups.is_empty() {
            return Ok(scenario);
        }
        // An invalid scenario is reported later.
        let checked = with_changes(scenario.clone(), changes).check().ok();
        for (group, files) in groups {
            let existing = checked.iter().flat_map(|checked| &checked.plan.cluster.groups);
            let names: Vec<&str> = existing.map(|g| g.name.as_str()).collect();
            if !names.is_empty() && !names.contains(&group) {
                return Err(Failure::Usage(format!(
                    "--config {group}=...: unknown group `{group}`; available groups: {}",
                    names.join(", ")
                )));
            }
            let imported = self.read_with_notes(&files, screen)?;
            let preset = checked.as_ref().map(|checked| checked.preset);
            if let Some(preset) = preset.filter(|preset| !layers_match(&imported, &preset.config)) {
                return Err(Failure::Usage(format!(
                    "--config {group}=...: the file configures {}, but the scenario uses preset `{}`; \
                     add `--set cluster.preset={}`, or use `--config FILE` for all groups",
                    imported.title(),
                    preset.name,
                    imported.preset
                )));
            }
            // A group's settings are all explicit. Its files may describe either the group or the
            // whole cluster.
            let is_other_size = |cluster: &Cluster| {
                let is_meant = |g: &Group| g.name == group && g.nodes == imported.nodes;
                cluster.simulated_slots() != imported.nodes && !cluster.groups.iter().any(is_meant)
            };
            if imported.product == Product::Alertmanager
                && checked.as_ref().is_some_and(|checked| is_other_size(&checked.plan.cluster))
            {
                screen.warning(&other_size_warning(
                    &imported,
                    &format!("cluster.groups.{group}.config."),
                ));
            }
            scenario = scenario.with_group_config(group, &imported);
        }
        Ok(scenario)
    }
}

/// Returns whether `members` has every layer (Serf or an application) that the imported
/// configuration has.
fn layers_match(imported: &Imported, members: &Config) -> bool {
    let layers = [Layer::Serf, Layer::Alertmanager, Layer::Ring, Layer::NetworkDb];
    layers.into_iter().all(|layer| !layer.is_in(&imported.config) || layer.is_in(members))
}

/// Splits `GROUP=FILE`. Returns `None` if the argument has no group or is itself an existing path.
fn split_group(argument: &str) -> Option<(&str, &str)> {
    let (group, file) = argument.split_once('=')?;
    let is_group = !group.is_empty() && !group.contains(['/', '.', '\\']);
    (is_group && !Path::new(argument).exists()).then_some((group, file))
}

/// Imports a product's configuration files and command-line flags.
pub fn read(
    paths: &[PathBuf],
    flags: Option<&str>,
    product_choice: &ProductChoice,
) -> Result<Imported, Failure> {
    let mut texts = Vec::new();
    for path in paths {
        texts.extend(load(path)?);
    }
    import_texts(texts, flags, product_choice)
}

/// Imports files that [`load`] has already read, plus the product's command-line flags.
pub fn import_texts(
    mut texts: Vec<(String, String)>,
    flags: Option<&str>,
    product_choice: &ProductChoice,
) -> Result<Imported, Failure> {
    refuse_scenarios_and_results(&texts, product_choice)?;
    texts.extend(flags.map(|flags| ("flags".to_owned(), flags.to_owned())));
    let files: Vec<File<'_>> = texts.iter().map(|(name, text)| File { name, text }).collect();
    import(&files, product_choice.product, product_choice.pool.unwrap_or_default())
        .map_err(Failure::Invalid)
}

/// Rejects Wavetank's own scenarios and results, which can contain product keywords and be
/// misdetected.
fn refuse_scenarios_and_results(
    texts: &[(String, String)],
    product_choice: &ProductChoice,
) -> Result<(), Failure> {
    for (name, text) in texts {
        let what = if holds_results(text) {
            "results"
        } else if product_choice.product.is_none() && is_scenario(text) {
            "a scenario"
        } else {
            continue;
        };
        return Err(Failure::Usage(format!(
            "`{name}` contains {what}, not a product configuration; pass a scenario (or the \
             scenario.yaml in a results directory) to `wavetank run` or `wavetank export`"
        )));
    }
    Ok(())
}

/// Returns whether `text` contains Wavetank results, as JSON and HTML reports do.
pub fn holds_results(text: &str) -> bool {
    text.contains("\"schema\": \"wavetank.") || text.contains("\"schema\":\"wavetank.")
}

/// Detects the product from the contents of a file or directory. Returns `None` for scenarios,
/// results and unrecognized files.
pub fn guess_product(path: &Path) -> Option<Product> {
    if path.as_os_str() == "-" {
        return None;
    }
    let texts = load(path).ok()?;
    let is_own = |text: &str| holds_results(text) || is_scenario(text);
    if texts.iter().any(|(_, text)| is_own(text)) {
        return None;
    }
    let files: Vec<File<'_>> = texts.iter().map(|(name, text)| File { name, text }).collect();
    Some(guess(&files).ok()?.product)
}

/// Rejects a file whose name marks it as an archive, such as the output of `consul debug`.
pub fn refuse_archive(path: &Path) -> Result<(), Failure> {
    let extension = path.extension().and_then(|extension| extension.to_str());
    if path.is_file() && matches!(extension, Some("gz" | "tgz" | "tar")) {
        return Err(Failure::Usage(format!("`{}` is an archive; {IMPORT_HINT}", path.display())));
    }
    Ok(())
}

/// Returns the name and text of a file, or of every configuration file in a directory, sorted by
/// name.
pub fn load(path: &Path) -> Result<Vec<(String, String)>, Failure> {
    let unreadable = |path: &Path, why: &str| {
        Failure::Usage(format!("cannot read configuration {}: {why}", path.display()))
    };
    if path.as_os_str() == "-" {
        let text = read_text_from(std::io::stdin(), MAX_FILE_BYTES)
            .map_err(|why| unreadable(Path::new("from stdin"), &why))?;
        return Ok(vec![("<stdin>".to_owned(), text)]);
    }
    if !path.is_dir() {
        refuse_archive(path)?;
        let text = read_text(path, MAX_FILE_BYTES).map_err(|why| unreadable(path, &why))?;
        return Ok(vec![(path.display().to_string(), text)]);
    }
    let paths = files_in_directory(path).map_err(|why| unreadable(path, &why))?;
    let mut texts = Vec::new();
    for path in &paths {
        texts.extend(load(path)?);
    }
    // `tune` writes its results next to the configuration that it found.
    texts.retain(|(_, text)| !holds_results(text));
    if texts.is_empty() {
        return Err(unreadable(path, "the directory has only results and no configuration file"));
    }
    Ok(texts)
}

/// Prints the important import notes; `wavetank import` lists all of them. Unknown and unread
/// settings are warnings, so `--quiet` does not hide them.
fn print_notes(imported: &Imported, screen: &Screen) {
    let mut others = 0;
    for note in &imported.notes {
        match note.kind {
            NoteKind::Unknown | NoteKind::UnreadSource => screen.warning(&note.to_string()),
            NoteKind::Quirk | NoteKind::Guess => screen.note(&note.to_string()),
            NoteKind::Irrelevant | NoteKind::Secret | NoteKind::NotModelled => {
                others += u32::from(!note.key.is_empty());
            }
        }
    }
    if others > 0 {
        let plural = if others == 1 { "key was" } else { "keys were" };
        screen.note(&format!("{others} other {plural} ignored; run `wavetank import` for details"));
    }
}

/// Prints a note if the files have server settings but the scenario has no servers to apply them
/// to, and if they have services.
pub fn note_unused_servers(imported: &Imported, scenario: &Scenario, screen: &Screen) {
    let is_set = imported.servers.iter().any(|s| matches!(s.origin, Origin::File { .. }));
    if is_set && scenario.server_changes(imported).is_empty() {
        screen.note(&format!(
            "server settings were ignored because the scenario has no `{}` section; run `wavetank \
             import` to create one",
            imported.product
        ));
    }
    if !imported.services.is_empty() && !scenario.text().starts_with("# Settings imported") {
        screen.note(
            "service definitions and `dns_config` were ignored; run `wavetank import` to create a \
             scenario with them",
        );
    }
}

/// Returns the cluster size: `--nodes` if given, or else the imported size, whose source is
/// printed.
pub fn cluster_size(imported: &Imported, nodes: Option<u32>, screen: &Screen) -> u32 {
    nodes.unwrap_or_else(|| {
        screen.note(&format!("{}; use `--nodes` to change the size", imported.describe_nodes()));
        imported.nodes
    })
}

/// Prints only the warnings about unknown and unread settings.
pub fn warn_of_unread(imported: &Imported, screen: &Screen) {
    for note in &imported.notes {
        if note.kind.is_warning() {
            screen.warning(&note.to_string());
        }
    }
}

/// Warns if a cluster keeps the `gossip_nodes` derived from Alertmanager's peer list but has a
/// different number of nodes.
pub fn warn_of_other_size<'a>(
    imported: &Imported,
    clusters: impl IntoIterator<Item = &'a Cluster>,
    screen: &Screen,
) {
    let is_fixed = imported.product == Product::Alertmanager && !imported.names_each_peer_once;
    let is_other_size = |cluster: &Cluster| {
        cluster.simulated_slots() != imported.nodes
            && cluster.configs[0].gossip_nodes == imported.config.gossip_nodes
    };
    if is_fixed && clusters.into_iter().any(is_other_size) {
        screen.warning(&other_size_warning(imported, ""));
    }
}

/// Returns the warning about a mismatched peer list. `path` is the prefix that `--set` needs before
/// the setting name.
fn other_size_warning(imported: &Imported, path: &str) -> String {
    format!(
        "gossip_nodes stays at {}, derived from the configured peers, but the cluster does not have {} nodes; \
         to model a different peer list, use `--set {path}gossip_nodes=N` with half the number of peers",
        imported.config.gossip_nodes, imported.nodes
    )
}
