//! Converts an import to a new scenario file or to overrides for an existing scenario.

use std::fmt::Write;

use wavetank_protocol::{Nanos, time::MINUTE};
use wavetank_scenarios::{
    CONFIG_KEYS, ConfigKey, Layer, Problem, canonical_key, default_text_within, idle_text, presets,
    yaml::{Node, documents},
};

use crate::{
    Imported, Origin, Product, Service, Setting, remarks::single_line, servers::RETRY_JOIN,
    writers::flow_yaml,
};

impl Imported {
    /// Returns the settings that a file sets explicitly or that differ from the preset.
    pub fn preset_overrides(&self) -> impl Iterator<Item = &Setting> {
        self.settings.iter().filter(|setting| {
            // If this key is omitted, a scenario derives it from its node count.
            if self.product == Product::Alertmanager && setting.name == "gossip_nodes" {
                return !self.names_each_peer_once;
            }
            matches!(setting.origin, Origin::File { .. }) || !self.is_default(setting)
        })
    }

    /// Returns whether one of [`Self::settings`] has the preset's value.
    pub fn is_default(&self, setting: &Setting) -> bool {
        let preset = presets::get(self.preset);
        let default = preset.and_then(|preset| ConfigKey::named(setting.name).get(&preset.config));
        default.is_some_and(|default| default.to_string() == setting.value)
    }

    /// Returns the default scenario as YAML, with the imported settings and a comment on each
    /// value's origin. `loss` and `latency` use the syntax of the `network` section.
    pub fn scenario(&self, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
        self.scenario_within(nodes, [loss, latency], Nanos::MAX)
    }

    /// Returns whether dskit's ring replicates across zones.
    pub fn is_zone_aware(&self) -> bool {
        self.settings.iter().any(|s| s.name == "zone_awareness_enabled" && s.value == "true")
    }

    /// Like [`Self::scenario`], but compresses the timeline if it would last longer than `limit`.
    /// A service fails only if there is time for it to recover.
    pub fn scenario_within(&self, nodes: u32, network: [Option<&str>; 2], limit: Nanos) -> String {
        let text = default_text_within(self.preset, nodes, network, limit);
        let mut out = self.written_into(&text, nodes);
        let has_check = |service: &&Service| service.keys.iter().any(|(key, _)| *key == "check");
        if let Some(Service { name, .. }) = self.services.iter().find(has_check)
            && limit >= 4 * MINUTE
        {
            let target = format!("service: {}, nodes: {{pick: 1}}", scalar("service", name));
            let _ = writeln!(
                out,
                "  - {{at: {{from: 10s, to: 30s}}, for: 3m, fail-service: {{{target}}}}}"
            );
        }
        out
    }

    /// Like [`Self::scenario`], without a timeline.
    pub fn idle_scenario(&self, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
        self.written_into(&idle_text(self.preset, nodes, loss, latency), nodes)
    }

    /// Adds the settings, the servers and the services to a generated scenario.
    pub fn written_into(&self, text: &str, nodes: u32) -> String {
        let mut text = text.to_owned();
        if self.product == Product::Nomad && self.server_count().is_some_and(|n| n < nodes) {
            // Nomad's clients have no metadata, because they do not gossip.
            text = text.replace("update: {nodes: {", "update: {nodes: {nodes: servers, ");
        }
        let preset = format!("  preset: {}\n", self.preset);
        let (before, after) = text.split_once(&preset).unwrap_or((&text, ""));
        let mut out = format!("# Settings imported from {}.\n", self.title());
        if nodes == self.nodes {
            let _ = writeln!(out, "# Cluster size: {}.", single_line(&self.describe_nodes()));
        }
        out.extend([before, &preset]);
        for (key, value) in &self.cluster {
            let _ = writeln!(out, "  {key}: {}", scalar(key, value));
        }
        let own: Vec<&Setting> = self.preset_overrides().collect();
        if own.is_empty() {
            out += "  # all settings match the preset\n";
        } else {
            out += "  config:                     # overrides the preset\n";
        }
        let line = |indent: &str, Setting { key, name, value, origin }: &Setting| {
            let from = [key.as_str(), &origin.describe()].join(", ");
            let pair = format!("{indent}{name}: {value}");
            format!("{pair:<33} # {}\n", from.trim_start_matches(", "))
        };
        out.extend(own.into_iter().map(|setting| line("    ", setting)));
        if !self.servers.is_empty() {
            let section = format!("{}:", self.product);
            let _ = writeln!(out, "  {section:<27} # all other nodes are clients");
        }
        // `retry_join` comes last and is not part of the section.
        let indent = |setting: &Setting| if setting.name == RETRY_JOIN { "  " } else { "    " };
        out.extend(self.servers.iter().map(|setting| line(indent(setting), setting)));
        if self.services.is_empty() {
            return out + after;
        }
        let (after, timeline) = after.split_once("timeline:\n").unwrap_or((after, ""));
        out.extend([after, "services:\n"]);
        let hosts = if self.server_count() < Some(nodes) { "clients" } else { "all" };
        for Service { name, keys, origin } in &self.services {
            let name = format!("{}:", scalar("service", name));
            let _ = writeln!(out, "  {name:<31} # {}", single_line(&origin.describe()));
            let _ = writeln!(out, "{:<33} # assumed", format!("    nodes: {hosts}"));
            out.extend(keys.iter().map(|(key, value)| format!("    {key}: {value}\n")));
        }
        out += if self.dns.is_empty() { "" } else { "dns:\n" };
        out.extend(self.dns.iter().map(|setting| line("  ", setting)));
        if !timeline.is_empty() {
            out.extend(["timeline:\n", timeline]);
        }
        out
    }

    /// Returns the other keys of `cluster`, with their values as YAML.
    pub fn cluster_keys(&self) -> impl Iterator<Item = (&str, String, Origin)> {
        self.cluster.iter().map(|(key, value)| {
            let place = self.places.iter().find(|(name, _)| name == key);
            let origin = place.map_or(Origin::Product, |(_, at)| Origin::File {
                file: at.source.clone(),
                line: at.line,
            });
            (key.as_str(), scalar(key, value), origin)
        })
    }

    /// Returns the number of servers, or `None` if the files describe none.
    pub fn server_count(&self) -> Option<u32> {
        self.servers.iter().find(|setting| setting.name == "servers")?.value.parse().ok()
    }

    /// Returns the `--set` paths and values for the server settings that the files set. They apply
    /// only to a scenario that already has this product's servers.
    pub fn server_changes(&self, scenario: &str) -> Vec<(String, String)> {
        let (roots, _) = documents(scenario, 0, 0..scenario.len(), false);
        let cluster = roots.iter().flatten().find_map(|root| root.get("cluster"));
        let Some((cluster, section)) = cluster.and_then(|c| Some((c, c.get(self.product.name())?)))
        else {
            return Vec::new();
        };
        let path = |name: &str| format!("cluster.{}.{name}", self.product);
        let mut changes = Vec::new();
        for setting in self.servers.iter().filter(|s| matches!(s.origin, Origin::File { .. })) {
            let paths = match setting.name {
                RETRY_JOIN => vec![format!("cluster.{RETRY_JOIN}")],
                // With groups, `servers` names a group, which keeps its size.
                "servers" if cluster.get("groups").is_some() => vec![path("bootstrap_expect")],
                "servers" if section.get("bootstrap_expect").is_some() => {
                    vec![path("servers"), path("bootstrap_expect")]
                }
                name => vec![path(name)],
            };
            changes.extend(paths.into_iter().map(|path| (path, setting.value.clone())));
        }
        changes
    }

    /// Returns the `--set` paths and values that apply the imported settings to the cluster in
    /// `scenario`. They replace its preset and `config`, except for simulation-only settings, and
    /// include the [`Self::server_changes`].
    pub fn changes(&self, scenario: &str) -> Vec<(String, String)> {
        let own = self.preset_overrides().map(|s| format!("{}: {}", s.name, s.value));
        let pairs: Vec<String> = own.chain(self.kept_config(scenario, None)).collect();
        let mut changes = vec![
            ("cluster.preset".to_owned(), self.preset.to_owned()),
            ("cluster.config".to_owned(), format!("{{{}}}", pairs.join(", "))),
        ];
        let key = |(key, value): &(String, String)| (format!("cluster.{key}"), scalar(key, value));
        changes.extend(self.cluster.iter().map(key));
        changes.extend(self.server_changes(scenario));
        changes
    }

    /// Returns the `--set` paths and values for the imported settings that a scenario's `cluster`
    /// section does not set itself. Servers are added unless the section has groups or real agents.
    pub fn changes_below(&self, cluster: &Node) -> Vec<(String, String)> {
        let config = cluster.get("config").map_or(&[][..], Node::pairs);
        let is_free = |name: &str| {
            let rival = if name == "tags" { "meta_bytes" } else { name };
            cluster.get(name).or_else(|| cluster.get(rival)).is_none()
                && config.iter().all(|pair| canonical_key(&pair.key) != name)
        };
        let mut changes = vec![("cluster.preset".to_owned(), self.preset.to_owned())];
        let settings = self.preset_overrides().filter(|setting| is_free(setting.name));
        changes.extend(settings.map(|s| (format!("cluster.config.{}", s.name), s.value.clone())));
        let keys = self.cluster.iter().filter(|(key, _)| is_free(key));
        changes.extend(keys.map(|(key, value)| (format!("cluster.{key}"), scalar(key, value))));
        let (section, has_groups) =
            (cluster.get(self.product.name()), cluster.get("groups").is_some());
        if section.is_none() && (has_groups || cluster.get("real_agents").is_some()) {
            return changes;
        }
        for Setting { name, value, origin, .. } in &self.servers {
            let key = match *name {
                RETRY_JOIN => {
                    changes
                        .extend(is_free(name).then(|| (format!("cluster.{name}"), value.clone())));
                    continue;
                }
                "servers" if has_groups && !matches!(origin, Origin::File { .. }) => continue,
                "servers" if has_groups => "bootstrap_expect",
                name => name,
            };
            if section.is_none_or(|section| section.get(key).is_none()) {
                changes.push((format!("cluster.{}.{key}", self.product), value.clone()));
            }
        }
        changes
    }

    /// Returns the `--set` paths and values that apply the imported settings to one group in
    /// `scenario`. Every setting is included, because the other groups may use a different preset.
    pub fn group_changes(&self, group: &str, scenario: &str) -> Vec<(String, String)> {
        let decided = self.settings.iter().filter(|s| !self.leaves_to_scenario(s.name));
        let mut pairs: Vec<String> = decided.map(|s| format!("{}: {}", s.name, s.value)).collect();
        pairs.extend(self.kept_config(scenario, Some(group)));
        let (tags, others): (Vec<_>, Vec<_>) =
            self.cluster.iter().partition(|(key, _)| key == "tags");
        pairs.extend(others.iter().map(|(key, value)| format!("{key}: {}", scalar(key, value))));
        let path = |key: &str| format!("cluster.groups.{group}.{key}");
        let mut changes = vec![(path("config"), format!("{{{}}}", pairs.join(", ")))];
        if self.config.serf.is_some() {
            let dead_config = self.config.quirks.dead_config.to_string();
            changes.push((path("config.quirks.dead_config"), dead_config));
        }
        changes.extend(tags.iter().map(|(key, value)| (path(key), value.clone())));
        changes
    }

    /// Describes the node count and its source, such as ``3 nodes, from `replicas` (am.yaml:4)``.
    pub fn describe_nodes(&self) -> String {
        let link = if self.nodes_assumed { " (assumed):" } else { ", from" };
        format!("{} nodes{link} {}", self.nodes, self.nodes_source)
    }

    /// Moves a problem in `change`, an override from [`Self::changes`] or [`Self::group_changes`]
    /// in the form `PATH=VALUE`, to the line that the setting was imported from. Returns `None` if
    /// the setting came from the scenario instead.
    pub fn locate(&self, problem: &Problem, change: &str) -> Option<Problem> {
        let is_separator = |c: char| !c.is_ascii_lowercase() && c != '_';
        let place = |name: &str| self.places.iter().find(|(known, _)| *known == name);
        // The highlight is on a key or its value.
        let (path, _) = change.split_once('=')?;
        let before = change.get(..problem.span.from)?;
        let start = before.rfind([',', '{']).map(|at| at + 1);
        let key = match start.filter(|_| path.ends_with(".config")) {
            Some(start) => change[start..].trim_start().split(':').next()?,
            None => path.rsplit('.').next()?,
        };
        if self.leaves_to_scenario(canonical_key(key)) && place(key).is_none() {
            return None;
        }
        // If that setting is a default, the files set another one that the message mentions.
        let mentioned = problem.message.split(is_separator).filter(|word| !word.is_empty());
        let (_, place) = [key].into_iter().chain(mentioned).chain([""]).find_map(place)?;
        let message = problem.message.strip_prefix("cluster: ").unwrap_or(&problem.message);
        let Problem { severity, label, help, .. } = problem.clone();
        Some(Problem { severity, message: message.to_owned(), label, help, ..place.clone() })
    }

    /// Returns whether a setting is simulation-only: the product neither exposes nor hardcodes it.
    fn leaves_to_scenario(&self, name: &str) -> bool {
        let Some(key) = CONFIG_KEYS.iter().find(|key| key.name == name) else {
            let has_release = self.cluster.iter().any(|(key, _)| key == "release");
            return matches!(name, "lifeguard" | "compat" | "quirks")
                || name == "release" && !has_release;
        };
        let has_key = self.settings.iter().any(|s| s.name == name && !s.key.is_empty());
        key.layer.is_in(&self.config)
            && match key.layer {
                Layer::Memberlist | Layer::Serf => matches!(name, "processors" | "handler_time"),
                _ => !has_key,
            }
    }

    /// Returns the `config` entries of a scenario or group that an import preserves.
    fn kept_config(&self, scenario: &str, group: Option<&str>) -> Vec<String> {
        let (roots, _) = documents(scenario, 0, 0..scenario.len(), false);
        let cluster = roots.iter().flatten().find_map(|root| root.get("cluster"));
        let is_meant = |node: &&Node| node.get("name").and_then(Node::text) == group;
        let owner = match group {
            None => cluster,
            Some(_) => cluster.and_then(|c| c.get("groups")?.children().find(is_meant)),
        };
        let config = owner.and_then(|owner| owner.get("config")).map_or(&[][..], Node::pairs);
        let kept = config.iter().filter(|pair| self.leaves_to_scenario(canonical_key(&pair.key)));
        kept.map(|pair| format!("{}: {}", pair.key, flow_yaml(&pair.value))).collect()
    }

    /// Returns a display name for the product and pool, such as `Consul's LAN pool`.
    pub fn title(&self) -> String {
        use crate::Pool;
        match (self.product, self.pool) {
            (Product::Consul, Pool::Lan) => "Consul's LAN pool".to_owned(),
            (Product::Consul, Pool::Wan) => "Consul's WAN pool".to_owned(),
            (Product::Serf, _) => "the Serf agent".to_owned(),
            (Product::Nomad, _) => "Nomad servers".to_owned(),
            (Product::Dskit, _) => "dskit's memberlist".to_owned(),
            (Product::Alertmanager, _) => "Alertmanager".to_owned(),
            (Product::Docker, _) => "Docker's networkdb".to_owned(),
            (Product::Memberlist, _) => "a memberlist application".to_owned(),
        }
    }
}

impl Origin {
    /// Returns a short description, such as `server.hcl:12` or `hardcoded`.
    pub fn describe(&self) -> String {
        match self {
            Self::File { file, line } => format!("{file}:{line}"),
            Self::Product => "product default".to_owned(),
            Self::Profile => "memberlist or Serf default".to_owned(),
            Self::Fixed => "hardcoded".to_owned(),
            Self::Derived { rule } => rule.clone(),
        }
    }
}

/// Formats the value of a key as YAML. Labels and releases are quoted, and so are service names
/// that YAML would not read as text.
fn scalar(key: &str, value: &str) -> String {
    match key {
        "label" | "release" => crate::writers::quoted(value),
        "service"
            if !value.starts_with(char::is_alphabetic) || value.eq_ignore_ascii_case("null") =>
        {
            crate::writers::quoted(value)
        }
        _ => value.to_owned(),
    }
}
