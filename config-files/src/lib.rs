//! Converts between product configuration files (Consul, Nomad, Serf and others) and Wavetank
//! settings.
//!
//! [`import`] reads one product's files and returns the effective settings, the origin of each
//! value, and notes about unused keys. [`export`] writes settings in the product's syntax and
//! rejects those that the product has no key for. Secret values are never read.
//!
//! ```
//! use wavetank_config_files::{ExportOptions, File, Pool, Product, export, import};
//! let file = File { name: "consul.hcl", text: "gossip_lan { suspicion_mult = 6 }" };
//! let imported = import(&[file], None, Pool::Lan).unwrap();
//! assert_eq!((imported.product, imported.config.suspicion_mult), (Product::Consul, 6));
//! let back = export(Product::Consul, Pool::Lan, &imported.config, ExportOptions::default()).unwrap();
//! assert_eq!(back.text, "gossip_lan {\n  suspicion_mult = 6\n}\n");
//! ```

mod alertmanager;
mod consul;
mod containers;
mod docker;
mod dskit;
mod export;
mod flags;
mod foreign;
mod guess;
mod hcl;
mod import_builder;
mod keys;
mod memberlist;
mod model;
mod names;
mod nomad;
mod placeholders;
mod release;
mod remarks;
mod scenario;
mod serf;
mod servers;
mod size;
mod source_files;
mod variables;
mod writers;
mod yaml;

use std::path::{Path, PathBuf};

use wavetank_applications::Config;
use wavetank_scenarios::{Problems, presets};

pub use export::{ExportOptions, Form, OnInexpressible};
pub use foreign::{IMPORT_HINT, is_foreign, refuse_foreign};
pub use guess::{Guess, guess};
pub use model::{
    Exported, File, Imported, Inexpressible, Note, NoteKind, Origin, Pool, Product, Service,
    Setting,
};
pub use names::{pool_of_key, product_of_preset, setting_path};
pub use remarks::Remarks;
pub use servers::product_with_servers;

use source_files::{SourceFiles, SourceSpan, span};

/// Imports a product's configuration files. Later files override earlier ones. If `product` is
/// `None`, it is detected from the files.
///
/// # Errors
///
/// Returns every problem found, with its location, or an error if the product cannot be detected.
pub fn import(
    files: &[File<'_>],
    product: Option<Product>,
    pool: Pool,
) -> Result<Imported, Problems> {
    refuse_foreign(files)?;
    let guessed = match product {
        Some(_) => None,
        None => Some(guess(files).map_err(|message| {
            let help = "specify the product, such as `--product consul`";
            let (file, range) = guess::relevant_line(files).unwrap_or_default();
            problem(files, span(file, range), message, help)
        })?),
    };
    let product = product.or(guessed.as_ref().map(|g| g.product)).expect("given or guessed");
    if let Some(problems) = refuse_flags(files, product) {
        return Err(problems);
    }
    let (read, _) = reader_and_writer(product);
    read(files, pool).map(|mut imported| {
        imported.notes.splice(0..0, guessed.map(Guess::into_note));
        imported.form = files.first().map(|f| Form::of(f.text)).unwrap_or_default();
        imported
    })
}

/// Returns the configuration files in a directory, sorted by name.
///
/// # Errors
///
/// Fails if the directory is unreadable or has no such file. The message does not include the path.
pub fn files_in_directory(directory: &Path) -> Result<Vec<PathBuf>, String> {
    let is_configuration = |path: &PathBuf| {
        let extension = path.extension().and_then(|extension| extension.to_str());
        // Skip reports, which can be too large to read. The scenario next to a report identifies
        // the directory.
        path.is_file()
            && !path.ends_with("report.json")
            && (path.ends_with("flags")
                || matches!(extension, Some("hcl" | "json" | "yaml" | "yml")))
    };
    let entries = std::fs::read_dir(directory).map_err(|error| error.to_string())?;
    let mut paths: Vec<PathBuf> =
        entries.filter_map(|entry| Some(entry.ok()?.path())).filter(is_configuration).collect();
    paths.sort();
    if paths.is_empty() {
        let why =
            "the directory has no .hcl, .json or .yaml configuration file and no `flags` file";
        return Err(why.to_owned());
    }
    Ok(paths)
}

/// Returns an error if the input contains flags but the product supports only config files.
fn refuse_flags(files: &[File<'_>], product: Product) -> Option<Problems> {
    let instead = match product {
        Product::Serf => {
            "put the settings in a JSON file, such as `{\"profile\": \"wan\"}`, and import the \
             files passed to `-config-file` and `-config-dir`"
        }
        Product::Nomad => {
            "Nomad flags do not affect gossip; import the files passed to `-config` instead"
        }
        Product::Memberlist => "memberlist is a library and has no flags; remove them",
        Product::Consul | Product::Dskit | Product::Alertmanager | Product::Docker => return None,
    };
    let flags = |file: &File<'_>| file.is_flags() && !file.text.trim().is_empty();
    let file = files.iter().position(flags)?;
    let text = files[file].text;
    let start = text.find("ExecStart=").unwrap_or(text.len() - text.trim_start().len());
    let end = text[start..].find('\n').map_or(text.trim_end().len(), |i| start + i);
    let message = format!("cannot import {product} flags, only config files");
    Some(problem(files, span(file, start..end), message, instead))
}

/// Creates a list with a single problem.
fn problem(files: &[File<'_>], at: SourceSpan, message: String, help: &str) -> Problems {
    let mut sources = SourceFiles::new(files);
    sources.problem(at, message, "", Some(help));
    sources.into_problems()
}

/// The exported configuration, or the settings that the product cannot express.
pub type ExportResult = Result<Exported, Vec<Inexpressible>>;

/// Exports the settings that differ from the product's defaults, in the product's syntax.
///
/// # Errors
///
/// Returns the settings that the product has no key for, unless `options` allows writing them as
/// comments.
pub fn export(
    product: Product,
    pool: Pool,
    config: &Config,
    options: ExportOptions<'_>,
) -> ExportResult {
    let (_, write) = reader_and_writer(product);
    write(pool, config, options)
}

type Import = fn(&[File<'_>], Pool) -> Result<Imported, Problems>;
type Export = fn(Pool, &Config, ExportOptions<'_>) -> ExportResult;

/// Returns the settings of a preset. Panics if the preset does not exist.
fn preset_config(preset: &str) -> &'static Config {
    &presets::get(preset).expect("the preset is built in").config
}

/// Returns a product's import and export functions.
fn reader_and_writer(product: Product) -> (Import, Export) {
    match product {
        Product::Memberlist => (memberlist::import, memberlist::export),
        Product::Serf => (serf::import, serf::export),
        Product::Consul => (consul::import, consul::export),
        Product::Nomad => (nomad::import, nomad::export),
        Product::Dskit => (dskit::import, dskit::export),
        Product::Alertmanager => (alertmanager::import, alertmanager::export),
        Product::Docker => (docker::import, docker::export),
    }
}
