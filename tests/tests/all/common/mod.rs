//! Helpers that build scenarios from text, shared by all integration tests.

#![allow(dead_code, reason = "each test binary uses only some of the helpers")]

use std::{fmt::Write as _, fs, path::Path};

use wavetank::Scenario;
use wavetank_scenarios::{Overrides, Source, load};
use wavetank_sim_core::{
    plan::Plan,
    watch::{Detail, Event, EventContext, Watch},
};

/// Parses a scenario into a plan. Panics with the errors and the text if it is invalid.
pub fn plan(text: &str) -> Plan {
    match load(Source::new("test", text), &Overrides::default()) {
        Ok(scenario) => scenario.plan,
        Err(problems) => panic!("{problems}\n{text}"),
    }
}

/// Builds a plan from a cluster, network, duration and timeline in YAML flow style.
pub fn plan_of(cluster: &str, network: &str, duration: &str, timeline: &[&str]) -> Plan {
    plan(&text(cluster, network, duration, timeline))
}

/// Returns the scenario text for [`plan_of`].
pub fn text(cluster: &str, network: &str, duration: &str, timeline: &[impl AsRef<str>]) -> String {
    let mut text = format!(
        "version: 1\nname: test\nduration: {duration}\ncluster: {{{cluster}}}\n\
         network: {{{network}}}\n"
    );
    text.push_str(if timeline.is_empty() { "timeline: []\n" } else { "timeline:\n" });
    for entry in timeline {
        let _ = writeln!(text, "  - {{{}}}", entry.as_ref());
    }
    text
}

/// Returns the names and scenarios of the files in a folder of `tests/data`, sorted by name.
pub fn fixtures(folder: &str) -> Vec<(String, Scenario)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("data").join(folder);
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|f| f.unwrap().path()).collect();
    paths.sort();
    let name = |path: &Path| path.file_stem().unwrap().to_string_lossy().into_owned();
    paths.iter().map(|path| (name(path), Scenario::load(path).unwrap())).collect()
}

/// A watcher that counts the events that it receives at a level of detail.
pub struct EventCounter {
    detail: Detail,
    pub events: u64,
}

impl EventCounter {
    pub fn new(detail: Detail) -> Self {
        Self { detail, events: 0 }
    }
}

impl Watch for EventCounter {
    fn detail(&self) -> Detail {
        self.detail
    }

    fn event(&mut self, _: EventContext<'_>, _: Event<'_>) {
        self.events += 1;
    }
}
