//! Turns a survey into a scenario.

use std::collections::{BTreeMap, BTreeSet};

use wavetank::{
    Error, Scenario,
    config_files::{self, File, Imported, NoteKind, Origin, Pool, Product, Service},
    protocol::time::SECOND,
    reports::units::{human, plural},
    scenarios::{Release, Software, presets, write_duration},
    sim_core::outcome::Unit,
};

use crate::{
    Comparison, Estimate, Estimates, Survey, check,
    estimate::Observed,
    inventory::{Topic, most_common},
    metrics::Counter,
    scenario::{Draft, plain, scalar},
    topology::{MAX_SERVICES, Topology},
};

/// The number of events per hour from which a 10-minute run should have them.
const FREQUENT: f64 = 12.0;

/// The values that replace what the inputs state.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options<'a> {
    /// The scenario's name. By default, it is the datacenter or the product.
    pub name: Option<&'a str>,
    /// The number of nodes in the local datacenter.
    pub nodes: Option<u32>,
    /// The value of `network.loss`.
    pub loss: Option<&'a str>,
    /// The value of `network.latency`.
    pub latency: Option<&'a str>,
}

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
    fn new(section: &str, name: &str, value: &str, source: &str) -> Self {
        let [section, name, value, source] =
            [section, name, value, source].map(|text| text.replace(char::is_control, " "));
        Self { section, name, value, source }
    }
}

/// The model of a running cluster.
#[derive(Clone, Debug)]
pub struct Model {
    /// The scenario as YAML.
    pub scenario: String,
    /// The product.
    pub software: Software,
    /// The product's most common release.
    pub release: Option<String>,
    /// The names of the datacenters, if the product has them.
    pub datacenters: Vec<String>,
    /// The values that differ from the defaults.
    pub settings: Vec<Setting>,
    /// The number of instances of each imported service.
    pub services: BTreeMap<String, u32>,
    /// What the metrics say, or `None` if there are none or the product has no such metrics.
    pub estimates: Option<Estimates>,
    /// The observed metrics beside those of a simulation.
    pub comparisons: Vec<Comparison>,
    /// What is missing, assumed or left out, as sentences.
    pub warnings: Vec<String>,
    /// A PromQL query that would help, if the metrics are insufficient.
    pub query: Option<String>,
}

impl Survey {
    /// Builds the scenario. If there are metrics, it also simulates it for comparison.
    ///
    /// # Errors
    ///
    /// Returns an error if the inputs lack the product or the size, or if the settings are invalid.
    pub fn model(mut self, options: &Options<'_>) -> Result<Model, Error> {
        let lan = self.imported(Pool::Lan)?;
        let known = self.inventory.product.as_ref().map(|(product, _)| *product);
        let product = known.or(lan.as_ref().map(|lan| lan.product)).ok_or_else(|| {
            let advice = "add a member list, such as the output of `consul members`";
            Error::Usage(format!("the inputs have no members or gossip metrics; {advice}"))
        })?;
        let software = self.software(product);
        let agents = self.metrics.agents();
        let (topology, is_size_known) = self.topology(product, lan.as_ref(), &agents, options)?;
        let wan = if product == Product::Consul { self.imported(Pool::Wan)? } else { None };
        let preset = match (&lan, software) {
            (Some(lan), _) if lan.preset != "consul-dev" => lan.preset.to_owned(),
            (_, Software::Consul | Software::Serf) => format!("{}-lan", product.name()),
            _ => software.name().to_lowercase(),
        };
        let name = options.name.or(Some(topology.local.as_str()).filter(|name| !name.is_empty()));
        let mut draft = Draft {
            name: name.unwrap_or(product.name()),
            product,
            preset: &preset,
            topology: &topology,
            zones: self.inventory.source(Topic::Zones).to_owned(),
            settings: Vec::new(),
            links: Vec::new(),
            services: Vec::new(),
            timeline: Vec::new(),
            duration: "10m",
        };
        let release = self.release(software, lan.as_ref(), &mut draft.settings);
        let defaults = checked(&draft)?.settings();
        let wan_if_used = wan.as_ref().filter(|_| topology.is_federated());
        draft.settings.extend(self.settings(lan.as_ref(), wan_if_used).into_iter().filter(|s| {
            !defaults.contains(&(format!("{}.{}", s.section, s.name), s.value.clone()))
        }));
        self.add_latencies(&mut draft, options.latency);

        let plan = checked(&draft)?.plan;
        let default_wan = &presets::get("consul-wan").expect("a preset").config;
        let wan = wan.as_ref().map_or(default_wan, |wan| &wan.config);
        let observed = Observed {
            agents,
            members: topology.count_local(|kind| product != Product::Nomad || !kind.is_client),
            lan: &plan.cluster.configs[0],
            wan: (product == Product::Consul).then_some(wan),
        };
        let estimates = self.add_estimates(&mut draft, &observed, is_size_known, options.loss);
        let loss = estimates.as_ref().and_then(|estimates| estimates.loss.as_ref());
        // A cluster of another size has other metrics.
        let comparisons = if loss.is_some() && (options.nodes.is_none() || !is_size_known) {
            check::compare(&draft.text(), &observed, loss.filter(|_| options.loss.is_none()))?
        } else {
            Vec::new()
        };
        let query = (estimates.is_some() && loss.is_none()).then(|| loss_query(product));

        draft.services = self.services(&topology, lan.as_ref());
        add_examples(&mut draft);
        checked(&draft)?;
        let instances =
            |name: &String| (plain(name), topology.count(|kind| kind.services.contains(name)));
        let datacenters: BTreeSet<_> =
            topology.groups.keys().map(|k| k.datacenter.clone()).collect();
        Ok(Model {
            scenario: draft.text(),
            software,
            release,
            datacenters: datacenters.into_iter().filter(|name| !name.is_empty()).collect(),
            services: draft.services.iter().map(|(service, _)| instances(&service.name)).collect(),
            settings: draft.settings,
            estimates,
            comparisons,
            warnings: self.warnings,
            query,
        })
    }

    /// Adds the latency within a zone, between zones and between datacenters. `given` replaces the
    /// first two.
    fn add_latencies(&mut self, draft: &mut Draft<'_>, given: Option<&str>) {
        let (inventory, topology) = (&self.inventory, draft.topology);
        let (within, mut zones) = topology.latencies(inventory);
        let measured = within.map(|ns| (write_duration(ns), inventory.source(Topic::Coordinates)));
        let latency = given.map(|latency| (latency.to_owned(), "--latency")).or(measured);
        let setting =
            |(value, source): (String, _)| Setting::new("network", "latency", &value, source);
        draft.settings.extend(latency.map(setting));
        // Coordinates are too noisy to tell smaller differences.
        zones.retain(|(_, ns)| given.is_none() && within.is_none_or(|own| *ns > own + own / 2));
        let datacenters = topology.wan_latencies(inventory);
        let lacks_wan = topology.is_federated() && datacenters.is_empty();
        let kinds = [
            ("zone", zones, Topic::Coordinates),
            ("datacenter", datacenters, Topic::WanCoordinates),
        ];
        for (label, links, topic) in kinds {
            for (places, latency) in links {
                let places = places.map(|place| format!("{{{label}: {}}}", scalar(&place)));
                draft.links.push((places, latency, inventory.source(topic).to_owned()));
            }
        }
        if lacks_wan {
            let advice = "Add it to the scenario under network.links.";
            self.warn(format!("The latency between the datacenters is unknown. {advice}"));
        }
    }

    /// Adds the packet loss and the churn. `given` replaces the estimate of the loss.
    fn add_estimates(
        &mut self,
        draft: &mut Draft<'_>,
        observed: &Observed<'_>,
        is_size_known: bool,
        given: Option<&str>,
    ) -> Option<Estimates> {
        let agents = observed.agents.len();
        if agents as u32 > 2 * draft.topology.count(|_| true) {
            let agents = plural(agents, "agent");
            self.warn(format!(
                "The metrics cover {agents}, so they probably include other clusters. Use --selector."
            ));
        }
        let has_counters = matches!(draft.product, Product::Consul | Product::Nomad);
        let has_all = is_size_known && agents as u32 >= observed.members;
        let estimates =
            (has_counters && self.metrics.are_given).then(|| observed.estimates(has_all));
        let loss = loss_setting(given, estimates.as_ref().and_then(|all| all.loss.as_ref()));
        if loss.is_none() {
            let advice = match &estimates {
                Some(_) if agents == 0 => {
                    "The metrics have no gossip counters. Set telemetry.prometheus_retention_time, \
                     and scrape the agents."
                }
                Some(_) => "The metrics are insufficient. Collect at least two minutes of them.",
                None if has_counters => "Add --prometheus, scrapes or --loss.",
                None => "Add --loss.",
            };
            self.warn(format!("Packet loss is unknown, so the scenario has none. {advice}"));
        }
        draft.settings.extend(loss);
        draft.timeline = estimates.as_ref().map(|all| churn(all, draft)).unwrap_or_default();
        estimates
    }

    /// Imports the settings of one pool, if any input has settings.
    fn imported(&self, pool: Pool) -> Result<Option<Imported>, Error> {
        let files: Vec<_> = self.configs.iter().map(|(name, text)| File { name, text }).collect();
        let product = self.inventory.product.as_ref().map(|(product, _)| *product);
        let imported = (!files.is_empty()).then(|| config_files::import(&files, product, pool));
        imported.transpose().map_err(Error::Invalid)
    }

    fn software(&self, product: Product) -> Software {
        match product {
            Product::Consul => Software::Consul,
            Product::Nomad => Software::Nomad,
            Product::Serf => Software::Serf,
            Product::Alertmanager => Software::Alertmanager,
            Product::Memberlist => Software::Memberlist,
            Product::Docker => Software::Docker,
            Product::Dskit => self.inventory.software.as_ref().map_or(Software::Mimir, |s| s.0),
        }
    }

    /// Returns the nodes, and whether an input other than the number of scrapes states their number.
    fn topology(
        &mut self,
        product: Product,
        config: Option<&Imported>,
        agents: &[crate::metrics::Agent],
        options: &Options<'_>,
    ) -> Result<(Topology, bool), Error> {
        self.warnings.extend(self.metrics.add_size(&mut self.inventory));
        let inventory = &self.inventory;
        let mut topology = Topology::new(inventory, product, &mut self.warnings);
        let has_servers = matches!(product, Product::Consul | Product::Nomad);
        let mut is_known = inventory.size.is_some()
            || !inventory.listed.is_empty()
            || !inventory.catalog.is_empty();
        is_known |= product != Product::Consul && !topology.groups.is_empty();
        let scraped =
            agents.iter().filter(|a| a.is_server || product == Product::Nomad).count() as u32;
        if has_servers && topology.count_local(|kind| !kind.is_client) == 0 {
            let configured = config.and_then(Imported::server_count);
            let servers =
                if scraped > 0 && agents.len() > 1 { scraped } else { configured.unwrap_or(3) };
            let size = topology.count_local(|_| true);
            topology.fill(servers, false, "servers assumed");
            // Consul's other lists include the servers.
            if product == Product::Consul {
                topology.resize(size.max(servers));
            }
            let advice = format!("Add the output of `{}`.", member_list(product));
            self.warnings.push(format!("No input lists the servers. Assumed {servers}. {advice}"));
        }
        match options.nodes {
            Some(nodes) => {
                let servers = topology.count_local(|kind| !kind.is_client);
                if nodes < servers {
                    return Err(Error::Usage(format!(
                        "--nodes must be at least {servers}, the number of servers"
                    )));
                }
                topology.sources.push("--nodes".to_owned());
                topology.resize(nodes);
            }
            None if is_known => {}
            None if agents.len() > 1 => {
                topology.fill(agents.len() as u32, true, "the agents with metrics");
                self.warnings.push(format!(
                    "The size counts only the agents with metrics. Add the output of `{}`.",
                    member_list(product)
                ));
            }
            None => {
                return Err(Error::Usage(format!(
                    "the inputs do not state the cluster's size; add the output of `{}`, or use --nodes",
                    member_list(product)
                )));
            }
        }
        if product == Product::Nomad && topology.count(|kind| kind.is_client) == 0 {
            self.warn("The clients are unknown. Add the output of `nomad node status`.".to_owned());
        }
        Ok((topology, is_known))
    }

    /// Returns the most common release, and adds its setting if Wavetank knows it.
    fn release(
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
    fn settings(&mut self, lan: Option<&Imported>, wan: Option<&Imported>) -> Vec<Setting> {
        let Some(lan) = lan else {
            let add = match self.inventory.product {
                Some((Product::Consul, _)) => "the response of /v1/agent/self, or the config files",
                _ => "the config files or --flags",
            };
            self.warn(format!(
                "No input has settings, so the scenario uses the defaults. Add {add}."
            ));
            return Vec::new();
        };
        let is_relevant = |kind| matches!(kind, NoteKind::Unknown | NoteKind::UnreadSource);
        for note in lan.notes.iter().filter(|note| is_relevant(note.kind)) {
            if note.key != "ServerMode" {
                self.warn(format!("{note}."));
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
    fn services(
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
            self.warn(format!("The scenario has only the {some} largest of {all} services."));
        }
        let service = |name: &String| {
            let source = self.inventory.source(Topic::Services);
            if let Some(service) = defined.iter().find(|service| service.name == *name) {
                return (
                    service.clone(),
                    format!("{source}; check: {}", self.source(&service.origin)),
                );
            }
            let check = self.inventory.services[name].check.clone();
            let is_assumed = check.as_ref().is_some_and(|(_, is_known)| !is_known);
            let keys = Vec::from_iter(check.map(|(check, _)| ("check", check)));
            let source =
                format!("{source}{}", if is_assumed { "; check timing assumed" } else { "" });
            (Service { name: name.clone(), keys, origin: Origin::Product }, source)
        };
        running.into_iter().map(service).collect()
    }
}

fn checked(draft: &Draft<'_>) -> Result<wavetank::scenarios::CheckedScenario, Error> {
    Ok(Scenario::raw("the imported scenario", &draft.text()).check()?)
}

fn member_list(product: Product) -> &'static str {
    match product {
        Product::Nomad => "nomad server members",
        Product::Serf | Product::Memberlist | Product::Docker => "serf members",
        Product::Alertmanager => "curl HOST/api/v2/status",
        Product::Dskit => "curl HOST/metrics",
        Product::Consul => "consul members",
    }
}

/// Returns a PromQL query for the packet loss.
fn loss_query(product: Product) -> String {
    let [received, sent] = [Counter::UdpReceived, Counter::UdpSent]
        .map(|counter| format!("sum(increase({product}_{}[1h]))", counter.name()));
    format!("1 - {received}\n  / {sent}")
}

/// Adds an update and a crash, so that a run has something to measure.
fn add_examples(draft: &mut Draft<'_>) {
    let is_nomad = draft.product == Product::Nomad;
    // Churn and Nomad's heartbeats need a longer run.
    if draft.timeline.is_empty() && !is_nomad {
        draft.duration = "3m";
    }
    let nodes = if is_nomad { "{nodes: servers, pick: 1}" } else { "{pick: 1}" };
    let note = "examples; add your own faults".to_owned();
    draft.timeline.push((format!("{{at: 10s, update: {{nodes: {nodes}}}}}"), note));
    draft.timeline.push((format!("{{at: 30s, crash: {{nodes: {nodes}}}}}"), String::new()));
}

fn loss_setting(given: Option<&str>, estimate: Option<&Estimate>) -> Option<Setting> {
    if let Some(loss) = given {
        return Some(Setting::new("network", "loss", loss, "--loss"));
    }
    let Estimate { value, interval, metrics } = estimate?;
    let [value, low, high] = [*value, interval[0], interval[1]].map(crate::percent);
    let source = format!("95% CI {low} to {high}: {}", metrics.join(", "));
    Some(Setting::new("network", "loss", &value, &source))
}

/// Returns timeline events for the graceful leaves and the lasting failures, if they are frequent.
/// Flaps are an effect, so they are left for the comparison.
fn churn(estimates: &Estimates, draft: &Draft<'_>) -> Vec<(String, String)> {
    let rate = |estimate: &Option<Estimate>| estimate.as_ref().map_or(0.0, |found| found.value);
    let has_clients = draft.product == Product::Consul && draft.topology.count(|k| k.is_client) > 0;
    let nodes = format!(
        "{{nodes: {}, pick: 1, repick: true}}",
        if has_clients { "clients" } else { "servers" }
    );
    let events = [
        (
            rate(&estimates.leaves),
            Counter::Leaves,
            "rolling-restart",
            "every: 1s, down: 10s, leave: true",
        ),
        (
            rate(&estimates.failures) - rate(&estimates.flaps),
            Counter::Failures,
            "restart",
            "delay: 2m",
        ),
    ];
    let event = |(rate, counter, action, options): (f64, Counter, &str, &str)| {
        let mean =
            write_duration((3600.0 / rate).round().max(1.0) as u64 * SECOND).replace("m0s", "m");
        let event = format!(
            "at: {mean}\n    every: {{mean: {mean}}}\n    {action}: {{nodes: {nodes}, {options}}}"
        );
        (event, format!("{} per hour: {}", human(rate.round(), Unit::Count), counter.name()))
    };
    events.into_iter().filter(|(rate, ..)| *rate >= FREQUENT).map(event).collect()
}
