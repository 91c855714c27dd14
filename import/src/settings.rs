//! Collects the release, the settings and the services, each with its source.

use std::collections::BTreeSet;

use serde_json::json;
use wavetank::{
    Error,
    config_files::{self, File, Imported, Origin, Pool, Product, Service},
    reports::units::plural,
    scenarios::{Release, Software},
};

use crate::{
    Survey,
    inventory::{Topic, most_common},
    topology::{MAX_SERVICES, Topology},
};

/// A value in the scenario that differs from the default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The path of the section, such as `cluster.config`.
    pub section: String,
    /// The key in that section.
    pub name: String,
    /// The value in scenario syntax.
    pub value: String,
    /// The input that states it.
    pub source: String,
}

impl Setting {
    pub(crate) fn new(section: &str, name: &str, value: &str, source: &str) -> Self {
        let [section, name, value, source] =
            [section, name, value, source].map(|text| text.replace(char::is_control, " "));
        Self { section, name, value, source }
    }

    /// Returns the key with the part of its section that tells it from others, such as `dns.ttl`.
    pub fn label(&self) -> String {
        match self.section.rsplit('.').next() {
            Some(section @ ("gossip_wan" | "dns")) => format!("{section}.{}", self.name),
            _ => self.name.clone(),
        }
    }
}

impl Survey {
    /// Imports the settings of one pool, if any input has settings.
    pub(crate) fn imported(
        &self,
        pool: Pool,
        topology: Option<&Topology>,
    ) -> Result<Option<Imported>, Error> {
        // `dns_config` applies only to services that a file defines.
        let running =
            topology.iter().flat_map(|all| all.groups.keys()).flat_map(|key| &key.services);
        let running =
            running.collect::<BTreeSet<_>>().into_iter().map(|name| json!({"name": name}));
        let running: Vec<_> = running.collect();
        let running = (!running.is_empty())
            .then(|| (String::new(), json!({"services": running}).to_string()));
        let texts = self.configs.iter().chain(&self.autopilot).chain(&running);
        let files: Vec<_> = texts.map(|(name, text)| File { name, text }).collect();
        let product = self.inventory.product.as_ref().map(|(product, _)| *product);
        let imported = (!files.is_empty()).then(|| config_files::import(&files, product, pool));
        imported.transpose().map_err(Error::Invalid)
    }

    /// Warns about the effective settings of an agent that another input replaces.
    fn warn_of_conflicts(&mut self, all: &Imported) {
        let mut warnings = Vec::new();
        for (name, text) in self.configs.iter().filter(|(name, _)| self.exports.contains(name)) {
            let Ok(own) = config_files::import(&[File { name, text }], None, Pool::Lan) else {
                continue;
            };
            for setting in own.settings.iter().chain(&own.servers) {
                let mut used = all.settings.iter().chain(&all.servers);
                let Some(used) = used.find(|other| other.name == setting.name) else { continue };
                let is_stated = |s: &config_files::Setting| matches!(s.origin, Origin::File { .. });
                let is_tuning =
                    setting.key.starts_with("gossip_") || setting.name == "raft_multiplier";
                if used.value != setting.value && is_stated(used) && is_tuning {
                    let (key, source) = (setting.name, self.source(&used.origin));
                    warnings.push(format!(
                        "{key} is {} in {name}. The scenario uses {} from {source}.",
                        setting.value, used.value
                    ));
                }
            }
        }
        self.warnings.extend(warnings);
    }

    /// Returns the most common release, and adds its setting if Wavetank knows it.
    pub(crate) fn release(
        &mut self,
        software: Software,
        config: Option<&Imported>,
        settings: &mut Vec<Setting>,
    ) -> Option<String> {
        let inventory = &self.inventory;
        let mut all: Vec<_> =
            inventory.members.values().filter_map(|m| m.release.clone()).collect();
        if all.is_empty() {
            all.extend(self.metrics.releases.iter().chain(&inventory.release).cloned());
        }
        let configured = config.iter().flat_map(|c| &c.servers).find(|s| s.name == "version");
        if let Some(version) = configured.filter(|_| all.is_empty()) {
            all.push((version.value.replace('"', ""), version.origin.describe()));
        }
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '.';
        for (release, _) in &mut all {
            *release = release
                .trim_start_matches('v')
                .chars()
                .take_while(|c| is_plain(*c))
                .take(20)
                .collect();
        }
        let (release, source) = most_common(all.iter().cloned())?;
        let others = all.iter().filter(|(other, _)| *other != release).count();
        if others > 0 {
            let nodes = plural(all.len(), "node");
            self.warn(format!(
                "{others} of {nodes} run another release. The scenario uses {release}."
            ));
        }
        let name = software.name().to_lowercase();
        let (section, key, value) = match software {
            _ if Release::parse(&release, software).is_none() => {
                self.warn(format!("Unknown release {release}. The scenario uses the newest one."));
                return Some(release);
            }
            Software::Consul | Software::Nomad => {
                (format!("cluster.{name}"), "version", release.clone())
            }
            Software::Mimir | Software::Loki | Software::Tempo => {
                ("cluster".to_owned(), "release", format!("{name} {release}"))
            }
            _ => ("cluster".to_owned(), "release", release.clone()),
        };
        settings.push(Setting::new(&section, key, &format!("\"{value}\""), &source));
        Some(release)
    }

    /// Returns the settings in the configuration inputs, including those that are defaults.
    pub(crate) fn settings(
        &mut self,
        lan: Option<&Imported>,
        wan: Option<&Imported>,
    ) -> Vec<Setting> {
        if self.configs.is_empty() {
            let add = match self.inventory.product {
                Some((Product::Consul, _)) => "the response of /v1/agent/self, or the config files",
                Some((Product::Alertmanager | Product::Dskit, _)) => "the config files or --flags",
                _ => "the config files",
            };
            self.warn(format!("The gossip settings are unknown. Assumed the defaults. Add {add}."));
        }
        let Some(lan) = lan else { return Vec::new() };
        self.warn_of_conflicts(lan);
        for note in lan.notes.iter().filter(|note| note.kind.is_warning()) {
            if note.key != "ServerMode" {
                self.warn(note.to_string());
            } else if !self.inventory.has_server_settings {
                let unknown = "The agent is a client, so the servers' Raft settings are unknown.";
                self.warn(format!(
                    "{unknown} Import from a server, or add a server's config files."
                ));
            }
        }
        let own = |section: &str, setting: &config_files::Setting| {
            Setting::new(section, setting.name, &setting.value, &self.source(&setting.origin))
        };
        // The scenario applies what is special about servers by itself.
        let is_general = |s: &&config_files::Setting| {
            s.name != "enable_name_conflict_resolution" || s.origin != Origin::Fixed
        };
        let mut all: Vec<_> =
            lan.preset_overrides().filter(is_general).map(|s| own("cluster.config", s)).collect();
        let has_release = self.inventory.release.is_some()
            || !self.metrics.releases.is_empty()
            || self.inventory.members.values().any(|member| member.release.is_some());
        for (key, value, origin) in lan.cluster_keys() {
            let setting = Setting::new("cluster", key, &value, &self.source(&origin));
            all.extend((key != "release" || !has_release).then_some(setting));
        }
        let section = format!("cluster.{}", lan.product);
        for setting in lan.servers.iter().filter(|s| !matches!(s.name, "servers" | "version")) {
            all.push(own(if setting.name == "retry_join" { "cluster" } else { &section }, setting));
        }
        if let Some(wan) = wan {
            let changed = wan.settings.iter().filter(|setting| !wan.is_default(setting));
            let changed = changed.filter(|setting| setting.key.starts_with("gossip_wan"));
            all.extend(changed.map(|setting| own("cluster.consul.gossip_wan", setting)));
        }
        all.extend(lan.dns.iter().map(|setting| own("dns", setting)));
        all
    }

    /// Names the input that a setting comes from. An export's line numbers are of no use.
    fn source(&self, origin: &Origin) -> String {
        match origin {
            Origin::File { file, .. } if self.exports.contains(file) => file.clone(),
            origin => origin.describe(),
        }
    }

    /// Returns the services that run on the groups, or else those in the configuration files.
    pub(crate) fn services(
        &mut self,
        topology: &Topology,
        config: Option<&Imported>,
    ) -> Vec<(Service, String)> {
        let defined = config.map_or(&[][..], |config| &config.services);
        let running: BTreeSet<&String> =
            topology.groups.keys().flat_map(|kind| &kind.services).collect();
        if running.is_empty() {
            let defined = defined.iter().take(MAX_SERVICES);
            return defined
                .map(|service| (service.clone(), self.source(&service.origin)))
                .collect();
        }
        if topology.services > running.len() {
            let (some, all) = (running.len(), topology.services);
            self.warn(format!("The scenario has {some} of the {all} services, by size."));
        }
        let service = |name: &String| {
            let source = self.inventory.source(Topic::Services);
            let own = defined.iter().filter(|service| service.name == *name);
            let own = own.max_by_key(|service| service.keys.len());
            let mut keys = own.map(|service| service.keys.clone()).unwrap_or_default();
            let listed = &self.inventory.services[name];
            let with_check = own.filter(|_| keys.iter().any(|(key, _)| *key == "check"));
            let check = listed.check.clone().filter(|_| with_check.is_none());
            let note = match with_check {
                Some(own) => format!("; check: {}", self.source(&own.origin)),
                None if check.is_some() && !listed.has_timing => "; check timing assumed".into(),
                None => String::new(),
            };
            keys.extend(check.map(|check| ("check", check)));
            (
                Service { name: name.clone(), keys, origin: Origin::Product },
                format!("{source}{note}"),
            )
        };
        running.into_iter().map(service).collect()
    }
}
