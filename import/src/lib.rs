//! Builds a scenario from a running cluster: its HTTP API, saved exports and metrics.
//!
//! Every input becomes a named text. [`Survey::read`] recognizes it by its content and records its
//! facts, and [`Survey::model`] turns the facts into a scenario. `docs/how-to/import.md` lists the
//! formats and explains the estimates.
//!
//! ```
//! use wavetank_import::{Options, Survey};
//! let mut survey = Survey::default();
//! survey.read("members.txt", "a  10.0.0.1:7946  alive\nb  10.0.0.2:7946  alive\n").unwrap();
//! let model = survey.model(&Options::default()).unwrap();
//! assert!(model.scenario.contains("preset: serf-lan"));
//! ```

mod archive;
mod check;
mod estimate;
mod exports;
mod http;
mod inventory;
mod live;
mod metrics;
mod model;
mod scenario;
mod settings;
mod topology;

use wavetank::Error;

pub use archive::{for_each_file, is_archive, is_tar};
pub use check::{Agreement, Comparison, Quantity};
pub use estimate::{Estimate, Estimates};
pub use live::{Prometheus, consul_address, is_address};
pub use model::{Model, Options};
pub use settings::Setting;

/// The maximum size of one export or response, in bytes.
pub const MAX_INPUT_BYTES: u64 = 128 << 20;

/// Formats a fraction as a percentage with two significant digits, down to 0.001%.
pub fn percent(fraction: f64) -> String {
    let decimals = [0.1, 0.01, 0.001].iter().filter(|limit| fraction < **limit).count();
    let text = format!("{:.decimals$}", 100.0 * fraction);
    let text = if decimals > 0 { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    format!("{text}%")
}

fn cannot_import(name: &str, why: &str) -> Error {
    Error::Usage(format!("cannot import {name}: {why}"))
}

/// The facts that the inputs so far state about one cluster.
#[derive(Debug, Default)]
pub struct Survey {
    /// The node metadata key that holds the zone. By default, it is `zone`, `az` or a key
    /// such as `availability_zone`.
    pub zone_key: Option<String>,
    /// The name and text of each file with settings. Later files take precedence.
    pub configs: Vec<(String, String)>,
    /// The live autopilot settings as a configuration. They replace those in all files.
    autopilot: Option<(String, String)>,
    /// The names of the recognized inputs.
    exports: Vec<String>,
    inventory: inventory::Inventory,
    metrics: metrics::Metrics,
    warnings: Vec<String>,
}

impl Survey {
    /// Returns whether any input describes a running cluster, and not only its configuration.
    pub fn has_exports(&self) -> bool {
        !self.exports.is_empty()
    }

    /// Records the facts in a member list, an API response or a scrape. Returns `false` if the text
    /// is none of these.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is damaged, is an error page, or belongs to another product
    /// than the earlier inputs.
    pub fn read(&mut self, name: &str, text: &str) -> Result<bool, Error> {
        let text = text.trim_start_matches('\u{feff}');
        let is_export = exports::read(self, name, text).map_err(|why| cannot_import(name, &why))?;
        self.exports.extend(is_export.then(|| name.to_owned()));
        Ok(is_export)
    }

    /// Adds a warning about an input that was left out.
    pub fn warn(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }
}
