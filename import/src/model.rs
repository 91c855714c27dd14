//! Turns a survey into a scenario.

use std::collections::{BTreeMap, BTreeSet};

use wavetank::{
    Error, Scenario,
    config_files::{self, File, Imported, NoteKind, Origin, Pool, Product, Service},
    protocol::time::SECOND,
    reports::units::{human, plural},
    scenarios::{Release, Software, write_duration},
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
        let is_federated = topology.groups.keys().any(|kind| kind.datacenter != topology.local);
        let wan = if product == Product::Consul { self.imported(Pool::Wan)? } else { None };
        let preset = match (&lan, software) {
            (Some(lan), _) if lan.preset != "consul-dev" => lan.preset.to_owned(),
            (_, Software::Consul | Software::Serf) => format!("{}-lan", product.name()),
            _ => software.name().to_lowercase(),
        };
        let name = options.name.or(Some(topology.local.as_str()).filter(|name| !name.is_empty()));
        let zones = self.inventory.source(Topic::Zones).to_owned();
        let mut draft = Draft {
            name: name.unwrap_or(product.name()),
            product,
            preset: &preset,
            topology: &topology,
            zones: &zones,
            settings: Vec::new(),
            links: Vec::new(),
            services: Vec::new(),
            timeline: Vec::new(),
            duration: "10m",
        };
        let release = self.release(software, lan.as_ref(), &mut draft.settings);
        let defaults = checked(&draft)?.settings();
        let mut settings = self.settings(lan.as_ref(), wan.as_ref().filter(|_| is_federated));
        let (within, mut links) = topology.latencies(&self.inventory);
        let [lan_source, wan_source] = [Topic::Coordinates, Topic::WanCoordinates]
            .map(|t| self.inventory.source(t).to_owned());
        let latency = options.latency.map(|latency| (latency.to_owned(), "--latency"));
        let latency =
            latency.or(within.map(|latency| (write_duration(latency), lan_source.as_str())));
        settings.extend(
            latency.map(|(value, source)| Setting::new("network", "latency", &value, source)),
        );
        settings.retain(|s| {
            !defaults.contains(&(format!("{}.{}", s.section, s.name), s.value.clone()))
        });
        draft.settings.extend(settings);
        // Coordinates are too noisy to tell smaller differences.
        links.retain(|(_, latency)| {
            options.latency.is_none() && within.is_none_or(|w| *latency > w + w / 2)
        });
        for (label, links, source) in [
            ("zone", links, &lan_source),
            ("datacenter", topology.wan_latencies(&self.inventory), &wan_source),
        ] {
            draft.links.extend(links.into_iter().map(|(places, latency)| {
                (
                    places.map(|place| format!("{{{label}: {}}}", scalar(&place))),
                    latency,
                    source.as_str(),
                )
            }));
        }

        let plan = checked(&draft)?.plan;
        let default_wan =
            &wavetank::scenarios::presets::get("consul-wan").expect("a preset").config;
        let wan = wan.as_ref().map_or(default_wan, |wan| &wan.config);
        let wan = (product == Product::Consul).then_some(wan);
        let observed = Observed { agents, lan: &plan.cluster.configs[0], wan };
        let members = topology.count(|kind| {
            kind.datacenter == topology.local && (product != Product::Nomad || !kind.is_client)
        });
        let has_all = is_size_known && observed.agents.len() as u32 >= members;
        let has_counters =
            self.metrics.are_given && matches!(product, Product::Consul | Product::Nomad);
        let estimates = has_counters.then(|| observed.estimates(has_all));
        if observed.agents.len() as u32 > 2 * topology.count(|_| true) {
            self.warn(format!(
                "The metrics cover {}, so they probably include other clusters. Use --selector.",
                plural(observed.agents.len(), "agent")
            ));
        }
        let loss = estimates.as_ref().and_then(|estimates| estimates.loss.as_ref());
        draft.settings.extend(loss_setting(options.loss, loss));
        draft.timeline = estimates.as_ref().map(|found| churn(found, &draft)).unwrap_or_default();
        let fitted = loss.filter(|_| options.loss.is_none());
        let comparisons = match &estimates {
            Some(_) if loss.is_some() && options.nodes.is_none_or(|_| !is_size_known) => {
                check::compare(&draft.text(), &observed, fitted)?
            }
            _ => Vec::new(),
        };
        let query = (has_counters && loss.is_none()).then(|| {
            let [received, sent] = [Counter::UdpReceived, Counter::UdpSent]
                .map(|counter| format!("sum(increase({product}_{}[1h]))", counter.name()));
            format!("1 - {received}\n  / {sent}")
        });
        if options.loss.is_none() && loss.is_none() {
            self.warn(no_loss(product, has_counters).to_owned());
        }

        draft.services = self.services(&topology, lan.as_ref());
        if draft.timeline.is_empty() && product != Product::Nomad {
            draft.duration = "3m";
        }
        let nodes =
            if product == Product::Nomad { "{nodes: servers, pick: 1}" } else { "{pick: 1}" };
        draft.timeline.extend([
            (
                format!("{{at: 10s, update: {{nodes: {nodes}}}}}"),
                "examples; add your own faults".into(),
            ),
            (format!("{{at: 30s, crash: {{nodes: {nodes}}}}}"), String::new()),
        ]);
        checked(&draft)?;
        let instances =
            |name: &String| (plain(name), topology.count(|k| k.services.contains(name)));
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

    /// Imports the settings of one pool, if any input has settings.
    fn imported(&self, pool: Pool) -> Result<Option<Imported>, Error> {
        let files = Vec::from_iter(self.configs.iter().map(|(name, text)| File { name, text }));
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
        let local = topology.local.clone();
        if has_servers && topology.count(|kind| kind.datacenter == local && !kind.is_client) == 0 {
            let configured = config.and_then(Imported::server_count);
            let servers =
                if scraped > 0 && agents.len() > 1 { scraped } else { configured.unwrap_or(3) };
            let size = topology.count(|kind| kind.datacenter == local);
            topology.fill(servers, false, "servers assumed");
            topology.resize(size.max(servers));
            let advice = format!("Add the output of `{}`.", member_list(product));
            self.warnings.push(format!("No input lists the servers. Assumed {servers}. {advice}"));
        }
        match options.nodes {
            Some(nodes) => {
                let servers = topology.count(|k| k.datacenter == local && !k.is_client);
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
        let listed = inventory.members.values().filter_map(|member| member.release.clone());
        let source = inventory.sources.get(&Topic::Members).or(self.exports.first());
        let mut all: Vec<_> =
            listed.map(|found| (found, source.cloned().unwrap_or_default())).collect();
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
            let key = Some(&note.key).filter(|key| !key.is_empty()).map(|key| format!("{key}: "));
            self.warn(format!("{}: {}{}.", note.file, key.unwrap_or_default(), note.text));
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
        let first = self.configs.first().map_or("", |(name, _)| name.as_str());
        let has_release = self.inventory.release.is_some()
            || !self.metrics.releases.is_empty()
            || self.inventory.members.values().any(|member| member.release.is_some());
        for (key, value) in lan.cluster_keys().filter(|(key, _)| *key != "release" || !has_release)
        {
            all.push(Setting::new("cluster", key, &value, first));
        }
        let section = format!("cluster.{}", lan.product);
        for setting in lan.servers.iter().filter(|s| !matches!(s.name, "servers" | "version")) {
            all.push(own(if setting.name == "retry_join" { "cluster" } else { &section }, setting));
        }
        let of_wan = wan.iter().flat_map(|wan| wan.preset_overrides());
        all.extend(
            of_wan
                .filter(|s| s.key.starts_with("gossip_wan"))
                .map(|s| own("cluster.consul.gossip_wan", s)),
        );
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

fn no_loss(product: Product, has_counters: bool) -> &'static str {
    match product {
        _ if has_counters => {
            "The metrics are insufficient to estimate packet loss, so the scenario has none. Set \
             telemetry.prometheus_retention_time, and collect at least two minutes of metrics."
        }
        Product::Consul | Product::Nomad => {
            "Packet loss is unknown, so the scenario has none. Add --prometheus, scrapes or --loss."
        }
        _ => "Packet loss is unknown, so the scenario has none. Add --loss.",
    }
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
