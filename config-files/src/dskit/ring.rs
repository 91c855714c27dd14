//! Ingester ring settings and each application's defaults for them.
//!
//! Mimir keeps these settings under `ingester.ring`. Loki, Tempo and Cortex use
//! `ingester.lifecycler` and its `ring`. The flag names differ in the same way.

use wavetank_protocol::time::{MINUTE, SECOND};
use wavetank_scenarios::{
    CONFIG_KEYS,
    ConfigValue::{self, Duration, Flag},
};

use super::chart::{ends_with, walk};
use crate::{
    import_builder::{ImportBuilder, normalize_go_bool},
    keys::{self, Key, KeyMeaning, SAME_NAME},
    preset_config,
    source_files::{Node, Pair, SourceSpan},
};
use KeyMeaning::{Custom, Setting};

/// YAML keys for the ring. `autoforget_unhealthy` makes Loki forget an instance whose last
/// heartbeat is older than `heartbeat_timeout`.
pub const KEYS: &[Key] = &[
    ("num_tokens", Setting("tokens")),
    ("heartbeat_period heartbeat_timeout replication_factor zone_awareness_enabled", SAME_NAME),
    ("unregister_on_shutdown", Setting("unregister")),
    ("autoforget_unhealthy", Custom),
];

/// The maps that contain [`KEYS`].
pub const PLACES: [&str; 3] = ["ingester.ring", "ingester.lifecycler", "ingester.lifecycler.ring"];

/// Ring flags. Each entry lists Mimir's name first.
pub const FLAGS: &[Key] = &[
    ("ingester.ring.num-tokens ingester.num-tokens", Setting("tokens")),
    ("ingester.ring.heartbeat-period ingester.heartbeat-period", Setting("heartbeat_period")),
    ("ingester.ring.heartbeat-timeout ring.heartbeat-timeout", Setting("heartbeat_timeout")),
    ("ingester.ring.unregister-on-shutdown ingester.unregister-on-shutdown", Setting("unregister")),
    (
        "ingester.ring.replication-factor distributor.replication-factor",
        Setting("replication_factor"),
    ),
    (
        "ingester.ring.zone-awareness-enabled distributor.zone-awareness-enabled",
        Setting("zone_awareness_enabled"),
    ),
    ("ingester.autoforget-unhealthy", Custom),
];

/// Returns whether `name`, without leading dashes, is a ring flag.
pub fn is_flag(name: &str) -> bool {
    keys::each_key(FLAGS).any(|(known, _)| known == name)
}

/// Returns the top-level Helm values key that contains the application's settings.
pub fn chart_key(roots: &[Node]) -> Option<String> {
    let is_chart = |key: &&String| matches!(key.as_str(), "mimir" | "loki" | "pyroscope" | "tempo");
    roots.iter().flat_map(Node::pairs).map(|pair| &pair.key).find(is_chart).cloned()
}

/// The application that the files configure. If several match, the last variant wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Program {
    #[default]
    Mimir,
    /// Mimir's Helm chart, which has its own defaults.
    MimirChart,
    /// Loki, Pyroscope.
    Loki,
    Cortex,
    Tempo,
}

impl Program {
    /// Detects the application from a top-level Helm values key.
    fn of_chart(key: &str) -> Option<Self> {
        let charts = [
            ("mimir", Self::MimirChart),
            ("loki", Self::Loki),
            ("pyroscope", Self::Loki),
            ("tempo", Self::Tempo),
            ("cortex", Self::Cortex),
            // The Cortex chart keeps the configuration directly under this key.
            ("config", Self::Cortex),
        ];
        charts.into_iter().find(|(chart, _)| key.starts_with(chart)).map(|(_, program)| program)
    }

    /// Detects the application from a config key and its parent path.
    fn of_key(path: &str, key: &str) -> Self {
        match key {
            "lifecycler" | "schema_config" | "pyroscopedb" | "self_profiling" => Self::Loki,
            "trace" if ends_with(path, "storage") => Self::Tempo,
            "receivers" if ends_with(path, "distributor") => Self::Tempo,
            _ => Self::Mimir,
        }
    }

    /// Returns the application's defaults that differ from the preset `dskit`.
    fn defaults(self) -> Vec<(&'static str, ConfigValue)> {
        let (preset, own): (_, &[_]) = match self {
            Self::Mimir => ("mimir", &[]),
            Self::Loki => ("loki", &[]),
            Self::Tempo => ("tempo", &[]),
            // The chart has used these heartbeat settings since 5.3.0 (grafana/mimir#6860).
            Self::MimirChart => (
                "dskit",
                &[
                    ("heartbeat_period", Duration(2 * MINUTE)),
                    ("heartbeat_timeout", Duration(10 * MINUTE)),
                    ("unregister", Flag(false)),
                    ("enable_compression", Flag(false)),
                ],
            ),
            // Cortex has a copy of older dskit code (`pkg/ring/kv/memberlist`).
            Self::Cortex => (
                "loki",
                &[
                    ("tcp_timeout", Duration(10 * SECOND)),
                    ("packet_dial_timeout", Duration(5 * SECOND)),
                    ("disable_tcp_pings", Flag(false)),
                ],
            ),
        };
        let (config, dskit) = (preset_config(preset), preset_config("dskit"));
        let changed = CONFIG_KEYS.iter().filter(|key| key.get(config) != key.get(dskit));
        changed
            .filter_map(|key| Some((key.name, key.get(config)?)))
            .chain(own.iter().copied())
            .collect()
    }
}

/// Ring data collected during an import.
#[derive(Default)]
pub struct Ring {
    /// The key that enables forgetting unhealthy instances, and its location.
    auto_forget: Option<(String, SourceSpan)>,
    program: Program,
    /// Whether Loki's `common` block is present. It configures all rings and has a different
    /// default heartbeat.
    has_common_block: bool,
    /// Whether `blocks_storage` is present, which indicates Mimir or Cortex.
    has_blocks_storage: bool,
}

impl Ring {
    /// Reads the ingester ring settings and returns their paths. `owner` is the top-level key that
    /// contains the memberlist settings, or empty if they are at the top level.
    pub fn read_yaml<'v>(
        &mut self,
        roots: &'v [Node],
        owner: &str,
        builder: &mut ImportBuilder<'_>,
    ) -> Vec<String> {
        let mut found: Vec<(String, &Pair)> = Vec::new();
        let chart = Program::of_chart(owner);
        let mut visit = |entry: &'v Pair, path: &str| {
            let key = entry.key.as_str();
            self.program = self.program.max(chart.unwrap_or_else(|| Program::of_key(path, key)));
            let common = ["ring", "instance_addr", "instance_interface_names"];
            self.has_common_block |= ends_with(path, "common") && common.contains(&key);
            self.has_blocks_storage |= key == "blocks_storage";
            let is_common = key.starts_with("heartbeat_")
                || ["replication_factor", "zone_awareness_enabled"].contains(&key);
            let in_common_ring = ends_with(path, "common.ring") && is_common
                || ends_with(path, "common") && key == "replication_factor";
            let is_ring_setting = match keys::each_key(KEYS).find(|(name, _)| *name == entry.key) {
                Some((_, Custom)) => ends_with(path, "ingester"),
                Some(_) => in_common_ring || PLACES.iter().any(|place| ends_with(path, place)),
                None => false,
            };
            if is_ring_setting {
                found.push((path.to_owned(), entry));
            }
        };
        walk(roots, &mut visit);
        // The ingester's own ring overrides the common ring.
        found
            .sort_by_key(|(path, _)| !ends_with(path, "common.ring") && !ends_with(path, "common"));
        for (path, entry) in &found {
            self.read(entry, &format!("{path}."), KEYS, builder);
        }
        found.into_iter().map(|(path, _)| path).collect()
    }

    /// Returns whether any key or flag identified the application.
    pub fn knows_program(&self) -> bool {
        self.program != Program::default() || self.has_blocks_storage
    }

    /// Detects the application from a flag name.
    pub fn infer_program_from_flag(&mut self, name: &str) {
        let program = match name.split_once('.') {
            Some(("memberlist", "host-port")) => Program::Tempo,
            Some(("self-profiling", _)) => Program::Loki,
            _ => Program::Mimir,
        };
        self.program = self.program.max(program);
        self.has_blocks_storage |= name.starts_with("blocks-storage.");
    }

    /// Reads one key or flag using `table`.
    pub fn read(
        &mut self,
        entry: &Pair,
        prefix: &str,
        table: &[Key],
        builder: &mut ImportBuilder<'_>,
    ) {
        // Only Mimir prefixes all of these flags with `ingester.ring.`.
        if prefix == "-" && !entry.key.starts_with("ingester.ring.") {
            self.program = self.program.max(Program::Loki);
        }
        keys::read(builder, [entry], prefix, table, &mut |_, key, meaning, entry| {
            let is_custom = matches!(meaning, Custom);
            if is_custom {
                let is_on = entry.value.text().map(normalize_go_bool) == Some("true");
                self.auto_forget = is_on.then(|| (key.to_owned(), entry.value.span));
            }
            is_custom
        });
    }

    /// Applies the detected application's defaults. Call this after reading all files. `chart` is the application that a Helm chart deploys.
    pub fn finish(self, chart: Option<Program>, builder: &mut ImportBuilder<'_>) {
        let program = match chart.unwrap_or(self.program) {
            Program::Loki if self.has_blocks_storage => Program::Cortex,
            // Loki's common ring has the same default heartbeat as Mimir.
            Program::Loki if self.has_common_block => Program::Mimir,
            program => program,
        };
        for (name, value) in program.defaults() {
            builder.set_default(name, value);
        }
        if program == Program::MimirChart
            && let Some(unset) = builder.describe_unset(&["heartbeat_period", "heartbeat_timeout"])
        {
            let text = format!(
                "assuming Mimir chart 5.3.0 or later, which sets {unset}; older charts use a 15s \
                 heartbeat period and a 1m timeout"
            );
            builder.note_rule("", text);
        }
        if let Some((key, at)) = self.auto_forget {
            let timeout = builder.config.app.map_or(0, |app| app.heartbeat_timeout);
            let origin = builder.file_origin(at);
            builder.set("auto_forget", &key, Duration(timeout), origin, Some(at));
            builder.set_at("cautious_forget", &key, Flag(true), at);
        }
    }
}
