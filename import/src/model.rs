//! Turns a survey into a scenario.

use std::collections::{BTreeMap, BTreeSet};

use wavetank::{
    Error, Scenario,
    config_files::{Imported, Pool, Product},
    reports::units::{brief, human, plural},
    scenarios::{Software, presets, write_duration},
    sim_core::outcome::Unit,
};

use crate::{
    Comparison, Estimate, Estimates, Setting, Survey, check,
    estimate::{MIN_PROBES, Observed},
    inventory::Topic,
    metrics::{Agent, Counter},
    percent,
    scenario::{Draft, plain, scalar},
    topology::Topology,
};

/// The number of pairs of zones up to which each gets its own latency.
const MAX_LINKS: usize = 15;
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
        let lan = self.imported(Pool::Lan, None)?;
        let known = self.inventory.product.as_ref().map(|(product, _)| *product);
        let product = known.or(lan.as_ref().map(|lan| lan.product)).ok_or_else(|| {
            let advice = "add a member list, such as the output of `consul members`";
            Error::Usage(format!("the inputs have no members or gossip metrics; {advice}"))
        })?;
        let software = self.software(product);
        let agents = self.metrics.agents();
        let (topology, is_size_known) = self.topology(product, lan.as_ref(), &agents, options)?;
        let lan = self.imported(Pool::Lan, Some(&topology))?;
        let wan = if product == Product::Consul { self.imported(Pool::Wan, None)? } else { None };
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
            has_settings: !self.configs.is_empty(),
            wan: (product == Product::Consul).then_some(wan),
        };
        let estimates = self.add_estimates(&mut draft, &observed, is_size_known, options.loss);
        let loss = estimates.as_ref().and_then(|estimates| estimates.loss.as_ref());
        let comparisons = loss.map(|loss| check::compare(&draft.text(), &observed, loss));
        let comparisons = comparisons.transpose()?.unwrap_or_default();
        let query = (estimates.is_some() && loss.is_none()).then(|| loss_query(product));

        // The metrics describe the real cluster, so the options apply only after the comparison.
        let mut topology = topology.clone();
        options.nodes.map_or(Ok(()), |nodes| topology.resize(nodes)).map_err(Error::Usage)?;
        draft.topology = &topology;
        if let Some(loss) = options.loss {
            draft.settings.retain(|setting| setting.name != "loss");
            draft.settings.push(Setting::new("network", "loss", loss, "--loss"));
        }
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
        if zones.len() > MAX_LINKS {
            zones.sort_by_key(|(_, latency)| *latency);
            let median = write_duration(zones[zones.len() / 2].1);
            let source = "median between zones";
            draft.settings.retain(|setting| setting.name != "latency");
            draft.settings.push(Setting::new("network", "latency", &median, source));
            zones.clear();
        }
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

    /// Adds the packet loss and the churn. `given` is the user's own value for the loss.
    fn add_estimates(
        &mut self,
        draft: &mut Draft<'_>,
        observed: &Observed<'_>,
        is_size_known: bool,
        given: Option<&str>,
    ) -> Option<Estimates> {
        let (agents, members) = (observed.concurrent(), observed.members as usize);
        let is_mixed = is_size_known && agents > members + members / 5;
        let has_all = is_size_known && observed.agents.len() >= members;
        let has_metrics = draft.has_servers() && self.metrics.are_given;
        let estimates = (has_metrics && !is_mixed).then(|| observed.estimates(has_all));
        let Some(Estimate { value, interval, metrics }) =
            estimates.as_ref().and_then(|all| all.loss.as_ref())
        else {
            let advice = match has_metrics {
                true if is_mixed => format!(
                    "The metrics cover {}, but the cluster has {members}. Use --selector to \
                     choose one cluster.",
                    plural(agents, "agent")
                ),
                true if agents == 0 => "The metrics have no gossip counters. Set \
                    telemetry.prometheus_retention_time, and scrape the agents."
                    .to_owned(),
                true => {
                    let time =
                        brief(MIN_PROBES * observed.lan.probe_interval as f64, Unit::Nanoseconds);
                    format!("The metrics are insufficient. Collect more than {time} of them.")
                }
                false if draft.has_servers() => "Add --prometheus, scrapes or --loss.".to_owned(),
                false => "Add --loss.".to_owned(),
            };
            if given.is_none() {
                self.warn(format!("Packet loss is unknown, so the scenario assumes 0%. {advice}"));
            }
            return estimates;
        };
        if interval[1] > 2.0 * value + 0.02 && given.is_none() {
            let advice = "For a better estimate, collect metrics from more agents or for longer.";
            self.warn(format!(
                "The packet loss may be as high as {}. {advice}",
                percent(interval[1])
            ));
        }
        let [value, low, high] = [*value, interval[0], interval[1]].map(percent);
        let source = format!("95% CI {low} to {high}: {}", metrics.join(", "));
        draft.settings.push(Setting::new("network", "loss", &value, &source));
        draft.timeline = estimates.as_ref().map(|all| churn(all, draft)).unwrap_or_default();
        estimates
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

    /// Returns the nodes, and whether an input states their number.
    fn topology(
        &mut self,
        product: Product,
        config: Option<&Imported>,
        agents: &[Agent],
        options: &Options<'_>,
    ) -> Result<(Topology, bool), Error> {
        self.warnings.extend(self.metrics.add_size(&mut self.inventory));
        let inventory = &self.inventory;
        if let Some(key) = self.zone_key.as_ref().filter(|key| !inventory.meta_keys.contains(*key))
        {
            let keys: Vec<_> = inventory.meta_keys.iter().take(20).map(|key| plain(key)).collect();
            let advice = match keys.join(", ").as_str() {
                "" => "add the response of /v1/catalog/nodes".to_owned(),
                keys => format!("the keys are {keys}"),
            };
            return Err(Error::Usage(format!("no node has the metadata key `{key}`; {advice}")));
        }
        let mut topology = Topology::new(inventory, product, &mut self.warnings);
        let has_servers = matches!(product, Product::Consul | Product::Nomad);
        let lists = [inventory.listed.len(), inventory.catalog.len(), inventory.up.len()];
        let mut is_known = inventory.size.is_some() || lists != [0; 3];
        is_known |= product != Product::Consul && !topology.groups.is_empty();
        let scraped =
            agents.iter().filter(|a| a.is_server || product == Product::Nomad).count() as u32;
        if has_servers && topology.count_local(|kind| !kind.is_client) == 0 {
            let configured = config.and_then(Imported::server_count);
            let servers =
                if scraped > 0 && agents.len() > 1 { scraped } else { configured.unwrap_or(3) };
            topology.fill_servers(servers, "servers assumed");
            let advice = format!("Add the output of `{}`.", member_list(product));
            self.warnings.push(format!("No input lists the servers. Assumed {servers}. {advice}"));
        }
        let advice = format!("the output of `{}`", member_list(product));
        if !is_known && agents.len() > 1 {
            topology.fill(agents.len() as u32, "the agents with metrics");
            self.warn(format!("The size counts only the agents with metrics. Add {advice}."));
        } else if !is_known {
            let why =
                format!("the inputs do not state the cluster's size; add {advice}, or use --nodes");
            topology.fill(options.nodes.ok_or(Error::Usage(why))?, "--nodes");
        }
        if config.is_some_and(Imported::is_zone_aware) && topology.assume_zones() {
            self.warn(
                "The zones are unknown. Assumed three. Add the ring page as JSON.".to_owned(),
            );
        }
        if product == Product::Nomad && topology.count(|kind| kind.is_client) == 0 {
            self.warn("The clients are unknown. Add the output of `nomad node status`.".to_owned());
        }
        Ok((topology, is_known))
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
        let mean = brief((3600.0 / rate).round().max(1.0) * 1e9, Unit::Nanoseconds);
        let event = format!(
            "at: {mean}\n    every: {{mean: {mean}}}\n    {action}: {{nodes: {nodes}, {options}}}"
        );
        (event, format!("{} per hour: {}", human(rate.round(), Unit::Count), counter.name()))
    };
    events.into_iter().filter(|(rate, ..)| *rate >= FREQUENT).map(event).collect()
}
