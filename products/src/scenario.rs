//! An import as a scenario file of its own, or as changes to another scenario.

use std::fmt::Write;

use wavetank_scenarios::{
    CONFIG_KEYS, ConfigKey, Layer, default_text, presets,
    yaml::{Node, documents},
};

use crate::{Imported, Origin, Product, Setting, writers::flow_yaml};

impl Imported {
    /// The settings that a file sets or that differ from the preset.
    pub fn preset_overrides(&self) -> impl Iterator<Item = &Setting> {
        let preset = presets::get(self.preset).map(|p| &p.config);
        self.settings.iter().filter(move |setting| {
            // Without this key a scenario computes it from its own number of nodes.
            if self.product == Product::Alertmanager && setting.name == "gossip_nodes" {
                return !self.names_each_peer_once;
            }
            let default = preset.and_then(|p| ConfigKey::named(setting.name).get(p));
            matches!(setting.origin, Origin::File { .. })
                || default.is_none_or(|default| default.to_string() != setting.value)
        })
    }

    /// The text of the default scenario with these settings; comments name the origin of each
    /// value. `loss` and `latency` are written as in a file's `network`.
    pub fn scenario(&self, nodes: u32, loss: Option<&str>, latency: Option<&str>) -> String {
        let text = default_text(self.preset, nodes, loss, latency);
        let preset = format!("  preset: {}\n", self.preset);
        let (before, after) = text.split_once(&preset).unwrap_or((&text, ""));
        let mut out = format!("# Settings of {}.\n{before}{preset}", self.title());
        for (key, value) in &self.cluster {
            let _ = writeln!(out, "  {key}: {}", scalar(key, value));
        }
        let own: Vec<&Setting> = self.preset_overrides().collect();
        if own.is_empty() {
            out += "  # every setting is the preset's\n";
        } else {
            out += "  config:                     # all others are the preset's\n";
        }
        for Setting { key, name, value, origin } in own {
            let from = [key.as_str(), &origin.describe()].join(", ");
            let pair = format!("{name}: {value}");
            let _ = writeln!(out, "    {pair:<29} # {}", from.trim_start_matches(", "));
        }
        out + after
    }

    /// The changes that give the cluster of a scenario with this text these settings, as paths and
    /// values of `--set`. They replace its preset and its `config`, but for what is the scenario's
    /// alone.
    pub fn changes(&self, scenario: &str) -> Vec<(String, String)> {
        let own = self.preset_overrides().map(|s| format!("{}: {}", s.name, s.value));
        let pairs: Vec<String> = own.chain(self.kept_config(scenario, None)).collect();
        let mut changes = vec![
            ("cluster.preset".to_owned(), self.preset.to_owned()),
            ("cluster.config".to_owned(), format!("{{{}}}", pairs.join(", "))),
        ];
        let key = |(key, value): &(String, String)| (format!("cluster.{key}"), scalar(key, value));
        changes.extend(self.cluster.iter().map(key));
        changes
    }

    /// The changes that give one group of a scenario with this text these settings. Every setting
    /// is written out, since the other groups may start from another preset.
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

    /// Whether a scenario decides about a setting under any configuration of the product: no file
    /// of the product has it, and its code does not fix it.
    fn leaves_to_scenario(&self, name: &str) -> bool {
        let Some(key) = CONFIG_KEYS.iter().find(|key| key.name == name) else {
            return matches!(name, "lifeguard" | "compat" | "quirks");
        };
        let has_key = self.settings.iter().any(|s| s.name == name && !s.key.is_empty());
        key.layer.is_in(&self.config)
            && match key.layer {
                Layer::Memberlist | Layer::Serf => matches!(name, "processors" | "handler_time"),
                _ => !has_key,
            }
    }

    /// The entries in the `config` of a scenario, or of one of its groups, that stay.
    fn kept_config(&self, scenario: &str, group: Option<&str>) -> Vec<String> {
        let (roots, _) = documents(scenario, 0, 0..scenario.len(), false);
        let cluster = roots.iter().flatten().find_map(|root| root.get("cluster"));
        let is_meant = |node: &&Node| node.get("name").and_then(Node::text) == group;
        let owner = match group {
            None => cluster,
            Some(_) => cluster.and_then(|c| c.get("groups")?.children().find(is_meant)),
        };
        let config = owner.and_then(|owner| owner.get("config")).map_or(&[][..], Node::pairs);
        let kept = config.iter().filter(|pair| self.leaves_to_scenario(&pair.key));
        kept.map(|pair| format!("{}: {}", pair.key, flow_yaml(&pair.value))).collect()
    }

    /// The product and its pool, in words.
    pub fn title(&self) -> String {
        use crate::Pool;
        match (self.product, self.pool) {
            (Product::Consul, Pool::Lan) => "Consul's LAN pool".to_owned(),
            (Product::Consul, Pool::Wan) => "Consul's WAN pool".to_owned(),
            (Product::Serf, _) => "the Serf agent".to_owned(),
            (Product::Nomad, _) => "Nomad's servers".to_owned(),
            (Product::Dskit, _) => "dskit's memberlist".to_owned(),
            (Product::Alertmanager, _) => "Alertmanager".to_owned(),
            (Product::Docker, _) => "Docker's networkdb".to_owned(),
            (Product::Memberlist, _) => "a program with memberlist".to_owned(),
        }
    }
}

impl Origin {
    /// In a few words: `server.hcl:12`, `fixed by the product`.
    pub fn describe(&self) -> String {
        match self {
            Self::File { file, line } => format!("{file}:{line}"),
            Self::Product => "the product's default".to_owned(),
            Self::Profile => "memberlist's or Serf's default".to_owned(),
            Self::Fixed => "fixed by the product".to_owned(),
            Self::Derived { rule } => rule.clone(),
        }
    }
}

/// A value of a key below `cluster` as YAML: a label in quotation marks, others unchanged.
fn scalar(key: &str, value: &str) -> String {
    match key {
        "label" => crate::writers::quoted(value),
        _ => value.to_owned(),
    }
}
