//! Imports the files that a scenario names in `cluster.config_files`.

use std::path::{Path, PathBuf};

use wavetank_config_files::{
    File, Imported, Pool, Product, files_in_directory, import, product_of_preset,
};
use wavetank_scenarios::{
    Problem, Severity, SourceMap, SourceSpan,
    files::{MAX_FILE_BYTES, path_inside, read_text},
    presets,
    yaml::{Node, Pair, documents},
};

/// The result of reading `cluster.config_files`.
#[derive(Default)]
pub(crate) struct NamedConfig {
    /// The canonical paths of the files.
    pub paths: Vec<PathBuf>,
    /// The settings, or `None` after an error.
    pub imported: Option<Imported>,
    /// The overrides that replace the key with the settings.
    pub changes: Vec<(String, String)>,
    /// The errors, or the warnings if there are none.
    pub problems: Vec<Problem>,
}

/// Returns `None` if the scenario names no files or is not valid YAML.
pub(crate) fn read(name: &str, text: &str, folder: &Path) -> Option<NamedConfig> {
    let (roots, _) = documents(text, 0, 0..text.len(), false);
    let cluster = roots.iter().flatten().next()?.get("cluster")?;
    let entry = cluster.pair("config_files")?;
    let texts = SourceMap::new(vec![(name.to_owned(), text.to_owned())]);
    let mut reader = Reader { texts, entry, found: NamedConfig::default() };
    let files = reader.files(folder);
    if reader.found.problems.is_empty()
        && let Some(imported) = reader.import(&files, cluster)
    {
        reader.found.changes.push(("cluster.config_files".to_owned(), "null".to_owned()));
        reader.found.changes.extend(imported.changes_below(cluster));
        reader.warn_of_unused(&imported, cluster);
        reader.found.imported = Some(imported);
    }
    Some(reader.found)
}

struct Reader<'a> {
    texts: SourceMap,
    entry: &'a Pair,
    found: NamedConfig,
}

impl Reader<'_> {
    fn report(&mut self, severity: Severity, at: SourceSpan, message: &str, label: &str) {
        let message = format!("cluster.config_files: {message}");
        self.found.problems.push(Problem::new(&self.texts, severity, at, &message, label, None));
    }

    /// Returns the name and text of each file.
    fn files(&mut self, folder: &Path) -> Vec<(String, String)> {
        let value = &self.entry.value;
        let items = if value.text().is_some() { vec![value] } else { value.children().collect() };
        if items.is_empty() || !value.pairs().is_empty() || items.iter().any(|i| i.text().is_none())
        {
            let label = "use a list such as `[consul.hcl]`";
            self.report(Severity::Error, self.entry.key_span, "expected paths", label);
            return Vec::new();
        }
        let mut files = Vec::new();
        for item in items {
            let name = Path::new(item.text().unwrap_or_default());
            if let Err(why) = self.load(folder, name, &mut files) {
                let label = "must be a file below the scenario's directory or the current one";
                self.report(Severity::Error, item.span, &why, label);
            }
        }
        files
    }

    /// Adds a file, or the configuration files in a directory.
    fn load(
        &mut self,
        folder: &Path,
        name: &Path,
        files: &mut Vec<(String, String)>,
    ) -> Result<(), String> {
        let unreadable = |why: String| format!("cannot read `{}`: {why}", name.display());
        // A repository may keep its scenarios and its configuration in separate directories.
        let in_project = |why| path_inside(Path::new("."), &folder.join(name)).or(Err(why));
        let path = path_inside(folder, name).or_else(in_project).map_err(unreadable)?;
        if path.is_dir() {
            let entries = files_in_directory(&path).map_err(unreadable)?;
            let mut names = entries.iter().filter_map(|entry| entry.file_name());
            return names.try_for_each(|entry| self.load(folder, &name.join(entry), files));
        }
        let text = read_text(&path, MAX_FILE_BYTES).map_err(unreadable)?;
        files.push((folder.join(name).display().to_string(), text));
        self.found.paths.push(path);
        Ok(())
    }

    /// Imports the files. The scenario's preset, if any, selects the product and the pool.
    fn import(&mut self, files: &[(String, String)], cluster: &Node) -> Option<Imported> {
        let own = cluster.get("preset").and_then(|at| Some((presets::get(at.text()?)?, at.span)));
        let choice = own.and_then(|(preset, _)| product_of_preset(preset.name));
        let is_wan = own.is_some_and(|(preset, _)| preset.name.ends_with("-wan"));
        let pool = choice.map_or(if is_wan { Pool::Wan } else { Pool::Lan }, |(_, pool)| pool);
        let files: Vec<File<'_>> = files.iter().map(|(name, text)| File { name, text }).collect();
        let imported = match import(&files, choice.map(|(product, _)| product), pool) {
            Ok(imported) => imported,
            Err(problems) => {
                self.report(Severity::Error, self.entry.value.span, "cannot import the files", "");
                self.found.problems.extend(problems.0.into_iter().map(|mut problem| {
                    if problem.help.as_ref().is_some_and(|help| help.contains("--product")) {
                        problem.help = Some("set `cluster.preset` to the product".to_owned());
                    }
                    problem
                }));
                return None;
            }
        };
        // An import of dskit includes the defaults of its application, such as Loki.
        if let Some((preset, at)) = own
            && preset.name != imported.preset
            && !matches!(choice, Some((Product::Dskit, _)))
        {
            let message = format!("the files need the preset `{}`", imported.preset);
            self.report(Severity::Error, at, &message, "change or remove the preset");
            return None;
        }
        Some(imported)
    }

    fn warn_of_unused(&mut self, imported: &Imported, cluster: &Node) {
        let at = self.entry.value.span;
        for note in &imported.notes {
            if note.kind.is_warning() {
                self.report(Severity::Warning, at, &note.to_string(), "");
            }
        }
        let section = format!("cluster.{}", imported.product);
        if !imported.servers.is_empty()
            && cluster.get("groups").is_some()
            && cluster.get(imported.product.name()).is_none()
        {
            let label = format!("set `{section}.servers` to the name of the server group");
            self.report(Severity::Warning, at, "the server settings were ignored", &label);
        }
        if !imported.services.is_empty() {
            let message = "service definitions and `dns_config` were ignored";
            self.report(Severity::Warning, at, message, "define `services` in the scenario");
        }
    }
}
