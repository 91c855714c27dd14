//! Recognizes values files of the Mimir, Loki, Tempo and Pyroscope Helm charts, and reads the number
//! of ingesters from them.

use wavetank_scenarios::ConfigValue::Flag;

use super::ring::Program;
use crate::{
    File, NoteKind, Origin,
    import_builder::ImportBuilder,
    size::Size,
    source_files::{Node, NodeKind, Pair, SourceFiles},
    yaml,
};

/// The chart that a values file belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Chart {
    Mimir,
    Loki,
    Tempo,
    Pyroscope,
    /// A chart that is recognized only by `ingester.replicas`.
    Other,
}

/// Top-level keys that identify a chart, strongest first.
const CHART_KEYS: [(Chart, &str); 5] = [
    (Chart::Mimir, "mimir"),
    (Chart::Loki, "loki singleBinary"),
    (Chart::Tempo, "tempo metricsGenerator"),
    (Chart::Pyroscope, "pyroscope"),
    (Chart::Loki, "lokiCanary indexGateway chunksCache"),
];

/// Keys that identify a chart if they configure a workload. The applications' own configuration
/// files have some of the same keys.
const WORKLOAD_KEYS: [(Chart, &str); 3] = [
    (Chart::Mimir, "store_gateway query_frontend query_scheduler overrides_exporter chunks-cache"),
    (Chart::Loki, "write"),
    (Chart::Other, "ingester"),
];

/// Top-level keys that determine the chart or the cluster size, or configure pods that gossip.
pub const READ_KEYS: &str = "mimir loki tempo pyroscope deploymentMode singleBinary write ingester \
    replicas mimir-distributed loki-distributed tempo-distributed read backend distributor querier \
    compactor ruler alertmanager store_gateway metricsGenerator";

/// Prefixes of the keys under which an umbrella chart nests values.
const DEPENDENCIES: [&str; 3] = ["mimir", "loki", "tempo"];

/// The number of ingesters that the charts deploy by default, and their default number of zones.
const DEFAULT_REPLICAS: u32 = 3;

/// The ring setting that the charts derive from [`ZONE_CONDITION`].
pub const ZONE_AWARENESS: &str = "zone_awareness_enabled";
/// The chart value that spreads the ingesters over zones.
pub const ZONE_CONDITION: &str = "ingester.zoneAwareReplication.enabled";

/// The values of one chart, from one or more files. Later files take precedence.
pub struct Values<'v> {
    /// The chart.
    pub chart: Chart,
    /// The key that identified the chart.
    pub evidence: &'static str,
    layers: Vec<&'v Node>,
}

/// Returns the key that identifies the file at index `file` as chart values, if any.
pub fn chart_evidence(files: &[File<'_>], file: usize) -> Option<&'static str> {
    let roots = yaml::documents(&mut SourceFiles::new(files), file)?;
    Some(Values::find(&roots)?.evidence)
}

fn identify(values: &Node) -> Option<(Chart, &'static str)> {
    let find = |table: &[(Chart, &'static str)], accepts: fn(&Node) -> bool| {
        let mut keys = table.iter().flat_map(|(chart, keys)| keys.split(' ').map(|k| (*chart, k)));
        keys.find(|(_, key)| values.get(key).is_some_and(accepts))
    };
    let is_workload = |node: &Node| {
        ["replicas", "resources", "autoscaling", "persistence", "persistentVolume"]
            .iter()
            .chain(&["zoneAwareReplication"])
            .any(|key| node.get(key).is_some())
    };
    let mode = values.get("deploymentMode").and_then(Node::text).unwrap_or_default();
    if ["SingleBinary", "Monolithic", "SimpleScalable", "Distributed"]
        .iter()
        .any(|m| mode.starts_with(m))
    {
        return Some((Chart::Loki, "deploymentMode"));
    }
    let is_map = |node: &Node| matches!(node.kind, NodeKind::Map(_));
    let has_traces = values.get("traces").or_else(|| values.get("storage")?.get("trace")).is_some();
    find(&CHART_KEYS, is_map).or_else(|| match find(&WORKLOAD_KEYS, is_workload)? {
        (Chart::Other, key) if has_traces => Some((Chart::Tempo, key)),
        found => Some(found),
    })
}

/// Returns a chart's values, which an umbrella chart nests under the name of the dependency.
fn unwrapped(root: &Node) -> &Node {
    let is_dependency = |key: &str| DEPENDENCIES.iter().any(|n| key.starts_with(n));
    let nested = root.pairs().iter().filter(|pair| is_dependency(&pair.key));
    let has_chart_values = |values: &&Node| {
        // The single-binary Tempo chart has its own `tempo.metricsGenerator`.
        identify(values).is_some_and(|(_, key)| key != "metricsGenerator")
            || values.get("ingester").is_some_and(|ingester| ingester.get("replicas").is_some())
    };
    nested.map(|pair| &pair.value).find(has_chart_values).unwrap_or(root)
}

impl<'v> Values<'v> {
    /// Returns the chart values among `roots`, if any.
    pub fn find(roots: &'v [Node]) -> Option<Self> {
        let layers: Vec<&Node> = roots.iter().map(unwrapped).collect();
        let found = layers.iter().filter_map(|values| identify(values));
        let (chart, evidence) = found.min_by_key(|(chart, _)| *chart == Chart::Other)?;
        Some(Self { chart, evidence, layers })
    }

    /// Returns the key of the first dependency that was read, if `roots` are the values of an
    /// umbrella chart that deploys several applications.
    pub fn chosen_dependency<'r>(&self, roots: &'r [Node]) -> Option<&'r Pair> {
        let count = |root: &Node| {
            let has = |name: &&str| root.pairs().iter().any(|pair| pair.key.starts_with(name));
            DEPENDENCIES.into_iter().filter(has).count()
        };
        let is_read = |pair: &&Pair| self.layers.iter().any(|layer| layer.span == pair.value.span);
        roots.iter().filter(|root| count(root) > 1).flat_map(Node::pairs).find(is_read)
    }

    /// Returns the value at a dotted path.
    fn get(&self, path: &str) -> Option<&'v Node> {
        let at_path = |root: &&'v Node| path.split('.').try_fold(*root, |node, key| node.get(key));
        self.layers.iter().rev().find_map(at_path)
    }

    fn text(&self, path: &str) -> Option<&'v str> {
        self.get(path)?.text()
    }

    /// Returns the string that replaces the chart's base configuration, if any.
    fn own_config(&self) -> Option<&'v str> {
        ["mimir.config", "loki.config", "config"].iter().find_map(|path| self.text(path))
    }

    /// Returns whether the deployed configuration uses memberlist, as the base configurations do.
    pub fn uses_memberlist(&self) -> bool {
        self.own_config().is_none_or(|config| config.contains("memberlist"))
    }

    /// Returns the application whose defaults apply, if the chart determines it.
    pub fn program(&self) -> Option<Program> {
        match self.chart {
            Chart::Mimir if self.own_config().is_some() => Some(Program::Mimir),
            Chart::Mimir => Some(Program::MimirChart),
            Chart::Loki | Chart::Pyroscope => Some(Program::Loki),
            Chart::Tempo => Some(Program::Tempo),
            Chart::Other => None,
        }
    }

    /// Returns whether the chart deploys the ingesters in zones. Mimir's chart does so by default
    /// since 4.0, and Loki's in distributed mode.
    fn has_zones(&self) -> bool {
        let enabled = self.text(ZONE_CONDITION).map(|text| text.eq_ignore_ascii_case("true"));
        match (self.chart, self.text("deploymentMode")) {
            (Chart::Loki, Some(mode)) => mode.ends_with("Distributed") && enabled != Some(false),
            (chart, _) => enabled.unwrap_or(chart == Chart::Mimir),
        }
    }

    /// Applies the ring settings that the chart derives from `zoneAwareReplication`. Call this after
    /// reading the YAML and before reading the flags.
    pub fn apply_zone_awareness(&self, builder: &mut ImportBuilder<'_>) {
        // Loki's chart uses flags, which override the configuration. The other charts use their
        // base configuration, which the values can override or replace.
        let uses_flags = self.chart == Chart::Loki;
        let is_replaced = self.own_config().is_some_and(|config| !config.contains(ZONE_CONDITION));
        if !self.has_zones() || is_replaced && !uses_flags {
            return;
        }
        if uses_flags {
            builder.set("unregister", "", Flag(false), Origin::Product, None);
        }
        let migration = |key| self.get(&format!("ingester.zoneAwareReplication.migration.{key}"));
        let is_on = |node: &&Node| node.text() == Some("true");
        if let Some(enabled) = migration("enabled").filter(is_on)
            && migration("writePath").is_none_or(|path| !is_on(&path))
        {
            let key = "ingester.zoneAwareReplication.migration";
            let text = "writes ignore zones until `writePath` is true";
            builder.note(NoteKind::Quirk, key, enabled.span, text);
            return builder.set_at(ZONE_AWARENESS, key, Flag(false), enabled.span);
        }
        let is_overridden = builder.is_set(ZONE_AWARENESS) && !uses_flags;
        builder.set_default(ZONE_AWARENESS, Flag(true));
        match self.get(ZONE_CONDITION) {
            _ if is_overridden => {}
            Some(value) => builder.set_at(ZONE_AWARENESS, ZONE_CONDITION, Flag(true), value.span),
            None => {
                builder.set(ZONE_AWARENESS, ZONE_CONDITION, Flag(true), Origin::Product, None);
            }
        }
    }

    /// Returns the number of pods that run an ingester.
    pub fn size(&self) -> Size {
        let mode = self.text("deploymentMode").unwrap_or_default();
        // A migration mode, such as `SimpleScalable<->Distributed`, counts as its target.
        let (components, default): (&[&str], _) = match (self.chart, mode.rsplit('>').next()) {
            (Chart::Loki, Some("SingleBinary" | "Monolithic")) => (&["singleBinary"], 1),
            (Chart::Loki, Some("SimpleScalable")) => (&["write"], DEFAULT_REPLICAS),
            (Chart::Loki, Some("Distributed")) => (&["ingester"], DEFAULT_REPLICAS),
            (Chart::Loki, _) => (&["singleBinary", "write", "ingester"], DEFAULT_REPLICAS),
            (Chart::Pyroscope, _) => (&["pyroscope.components.ingester", "pyroscope"], 1),
            (Chart::Tempo, _) if self.get("ingester").is_none() && self.get("traces").is_none() => {
                (&[""], 1)
            }
            _ => (&["ingester"], DEFAULT_REPLICAS),
        };
        let counted = "the usual number of ingesters in this chart".to_owned();
        let found = components.iter().find_map(|component| self.replicas(component));
        found.unwrap_or(Size { nodes: default, counted, at: None })
    }

    /// Returns a component's replica count, unless it is missing or zero.
    fn replicas(&self, component: &str) -> Option<Size> {
        let path = |key: &str| super::chart::join(component, key);
        let keys: &[&str] = match self.text(&path("autoscaling.enabled")) {
            Some("true") => &["autoscaling.minReplicas", "replicas"],
            _ => &["replicas", "replicaCount"],
        };
        let (key, value) = keys.iter().find_map(|key| Some((path(key), self.get(&path(key))?)))?;
        let replicas: u32 = value.text()?.parse().ok().filter(|count| *count > 0)?;
        let is_zone_aware = component == "ingester" && self.has_zones();
        let zones = self.get(&path("zoneAwareReplication.zones"));
        let zones = zones.map_or(DEFAULT_REPLICAS, |zones| zones.children().count() as u32);
        let rounded = replicas.checked_next_multiple_of(zones).filter(|_| is_zone_aware);
        let nodes = rounded.unwrap_or(replicas);
        let zones = if nodes == replicas {
            String::new()
        } else {
            format!(", rounded up to fill {zones} zones")
        };
        Some(Size::new(nodes, format!("`{key}`{zones}"), value.span))
    }
}
