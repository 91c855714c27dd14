//! Writes the scenario file, with a comment on the source of each value.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use wavetank::{
    config_files::{Product, Service},
    protocol::Nanos,
    scenarios::write_duration,
};

use crate::{
    Setting,
    topology::{GroupKey, Topology},
};

/// The column at which comments start.
const COMMENT_COLUMN: usize = 32;
const WIDTH: usize = 80;

/// The parts of a scenario.
pub struct Draft<'a> {
    pub name: &'a str,
    pub product: Product,
    pub preset: &'a str,
    pub topology: &'a Topology,
    /// The source of the zones.
    pub zones: String,
    pub settings: Vec<Setting>,
    /// The selectors of two places, the latency between them, and its source.
    pub links: Vec<([String; 2], Nanos, String)>,
    /// Each service's definition, and its source.
    pub services: Vec<(Service, String)>,
    /// Timeline events, each with its source.
    pub timeline: Vec<(String, String)>,
    pub duration: &'a str,
}

/// Reduces a name to the characters that need no quotes in YAML and are valid in a scenario.
pub fn plain(name: &str) -> String {
    let is_plain = |c: &char| c.is_ascii_alphanumeric() || "-_".contains(*c);
    let name: String =
        name.chars().take(40).map(|c| Some(c).filter(is_plain).unwrap_or('-')).collect();
    Some(name.trim_matches('-')).filter(|name| !name.is_empty()).unwrap_or("unnamed").to_owned()
}

/// Formats a name as a YAML string.
pub fn scalar(name: &str) -> String {
    let name = plain(name);
    let is_keyword = ["null", "true", "false"].contains(&name.to_lowercase().as_str());
    if name.starts_with(char::is_alphabetic) && !is_keyword { name } else { format!("\"{name}\"") }
}

/// Adds a line. Its comment goes above it if it does not fit beside it.
fn line(out: &mut String, text: &str, comment: &str) {
    let comment = comment.replace(char::is_control, " ");
    let beside = format!("{text:<COMMENT_COLUMN$} # {comment}");
    let indent = &text[..text.len() - text.trim_start().len()];
    let _ = match comment.as_str() {
        "" => writeln!(out, "{text}"),
        _ if beside.chars().count() <= WIDTH => writeln!(out, "{beside}"),
        _ => writeln!(out, "{indent}# {comment}\n{text}"),
    };
}

impl Draft<'_> {
    pub fn has_servers(&self) -> bool {
        matches!(self.product, Product::Consul | Product::Nomad)
    }

    fn has_ring(&self) -> bool {
        self.product == Product::Dskit && self.topology.groups.keys().any(|key| !key.is_client)
    }

    /// Returns each group with a unique name.
    fn groups(&self) -> Vec<(String, &GroupKey, u32)> {
        let all = &self.topology.groups;
        // Long group names would add to the simulated traffic, so `us-east-1a` becomes `1a`.
        let zones: BTreeSet<&str> = all.keys().filter_map(|key| key.zone.as_deref()).collect();
        let short = |zone: &'_ str| zone.rsplit('-').next().unwrap_or(zone).to_owned();
        let is_unique =
            zones.iter().map(|z| short(z)).collect::<BTreeSet<_>>().len() == zones.len();
        let is_federated = self.topology.is_federated();
        let mut names = BTreeSet::new();
        let group = |(kind, &nodes): (&'_ GroupKey, &u32)| {
            let role = match (self.has_servers(), self.has_ring(), kind.is_client) {
                (true, _, false) => "server",
                (true, ..) if !kind.services.is_empty() => "",
                (true, ..) => "client",
                (_, true, false) => "ingester",
                (_, true, true) => "other",
                _ => "node",
            };
            let datacenter = is_federated.then_some(kind.datacenter.as_str());
            let services = kind.services.iter().map(String::as_str);
            let zone =
                kind.zone.as_ref().map(|zone| if is_unique { short(zone) } else { zone.clone() });
            let parts = datacenter.into_iter().chain([role]).chain(services).chain(zone.as_deref());
            let base = plain(&parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join("-"));
            let base =
                if base.starts_with(char::is_alphabetic) { base } else { format!("g-{base}") };
            let numbered = (2..).map(|n| format!("{base}_{n}"));
            let name =
                [base.clone()].into_iter().chain(numbered).find(|name| names.insert(name.clone()));
            (name.unwrap_or(base), nodes)
        };
        all.iter()
            .map(group)
            .zip(all.keys())
            .map(|((name, nodes), kind)| (name, kind, nodes))
            .collect()
    }

    /// Returns the scenario as YAML.
    pub fn text(&self) -> String {
        let (name, duration, preset) = (scalar(self.name), self.duration, self.preset);
        let mut out = format!(
            "# Created by `wavetank import`. Omitted settings have the product's defaults.\n\
             version: 1\nname: {name}\nseeds: 10\nduration: {duration}\n\
             cluster:\n  preset: {preset}\n"
        );
        let groups = self.groups();
        let names = |matches: &dyn Fn(&GroupKey) -> bool| {
            let own = groups.iter().filter(|(_, kind, _)| matches(kind));
            own.map(|(name, ..)| name.as_str()).collect::<Vec<_>>().join(", ")
        };
        let is_uniform = groups.iter().all(|(_, kind, _)| {
            kind.zone.is_none()
                && kind.services.is_empty()
                && kind.datacenter == self.topology.local
        }) && (self.has_servers() || groups.len() == 1);
        let sources = self.topology.sources.join(", ");
        let servers = if is_uniform {
            line(&mut out, &format!("  nodes: {}", self.topology.count(|_| true)), &sources);
            self.topology.count(|kind| !kind.is_client).to_string()
        } else {
            let zones = Some(&self.zones).filter(|zones| !zones.is_empty());
            let zones = zones.map(|source| format!("; zones: {source}")).unwrap_or_default();
            line(&mut out, "  groups:", &format!("{sources}{zones}"));
            self.write_groups(&mut out, &groups);
            format!("[{}]", names(&|kind| !kind.is_client))
        };
        self.write_section(&mut out, "cluster", None);
        self.write_section(&mut out, "cluster.config", Some("  config:"));
        if self.has_servers() {
            let _ = writeln!(out, "  {}:", self.product);
            line(
                &mut out,
                &format!("    servers: {servers}"),
                if is_uniform { &sources } else { "" },
            );
            self.write_section(&mut out, &format!("cluster.{}", self.product), None);
            self.write_section(&mut out, "cluster.consul.gossip_wan", Some("    gossip_wan:"));
        }
        if !self.write_section(&mut out, "network", Some("network:")) && !self.links.is_empty() {
            out += "network:\n";
        }
        let sources: BTreeSet<&str> = self.links.iter().map(|link| link.2.as_str()).collect();
        if !sources.is_empty() {
            line(&mut out, "  links:", &Vec::from_iter(sources).join(", "));
        }
        for ([a, b], latency, _) in &self.links {
            let _ = writeln!(
                out,
                "    - {{between: [{a}, {b}], latency: {}}}",
                write_duration(*latency)
            );
        }
        out += if self.services.is_empty() { "" } else { "services:\n" };
        for (Service { name, keys, .. }, source) in &self.services {
            line(&mut out, &format!("  {}:", scalar(name)), source);
            match names(&|kind| kind.services.contains(name)).as_str() {
                "" => line(&mut out, "    nodes: all", "assumed"),
                groups => line(&mut out, &format!("    nodes: {{group: [{groups}]}}"), ""),
            }
            out.extend(keys.iter().map(|(key, value)| format!("    {key}: {value}\n")));
        }
        if !self.services.is_empty() {
            self.write_section(&mut out, "dns", Some("dns:"));
        }
        out += if self.timeline.is_empty() { "" } else { "timeline:\n" };
        for (event, source) in &self.timeline {
            line(&mut out, &format!("  - {event}"), source);
        }
        out
    }

    fn write_groups(&self, out: &mut String, groups: &[(String, &GroupKey, u32)]) {
        let is_federated = self.topology.is_federated();
        let has_ring = self.has_ring();
        for (name, kind, nodes) in groups {
            let labels = BTreeMap::from([
                ("datacenter", is_federated.then_some(&kind.datacenter)),
                ("zone", kind.zone.as_ref()),
            ]);
            let labels = labels
                .iter()
                .filter_map(|(key, value)| Some(format!("{key}: {}", scalar((*value)?))));
            let labels =
                labels.reduce(|a, b| format!("{a}, {b}")).map(|all| format!(", labels: {{{all}}}"));
            let config = if has_ring && kind.is_client { ", config: {in_ring: false}" } else { "" };
            let _ = writeln!(
                out,
                "    - {{name: {name}, nodes: {nodes}{}{config}}}",
                labels.unwrap_or_default()
            );
        }
    }

    /// Writes the settings of one section, after its title. Returns whether there are any.
    fn write_section(&self, out: &mut String, section: &str, title: Option<&str>) -> bool {
        let own: Vec<_> =
            self.settings.iter().filter(|setting| setting.section == section).collect();
        out.extend(title.filter(|_| !own.is_empty()).map(|title| format!("{title}\n")));
        let indent = "  ".repeat(section.split('.').count());
        for Setting { name, value, source, .. } in &own {
            line(out, &format!("{indent}{name}: {value}"), source);
        }
        !own.is_empty()
    }
}
