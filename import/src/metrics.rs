//! Reads metrics from scrapes, Prometheus and `consul debug`, and computes each agent's increases.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Index,
    slice::from_ref,
};

use prometheus_parse::Scrape;
use serde_json::Value;
use wavetank::{config_files::Product, scenarios::Software};

use crate::inventory::{Inventory, most_common};

/// A counter of memberlist or Serf.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counter {
    Rounds,
    Probes,
    ProbeMillis,
    UdpSent,
    UdpReceived,
    Accepts,
    Connects,
    Suspicions,
    Joins,
    Leaves,
    Failures,
    Flaps,
    QueueSum,
    QueueSamples,
}

/// The name of each [`Counter`], without the product's prefix.
const NAMES: [&str; 14] = [
    "memberlist_gossip_count",
    "memberlist_probeNode_count",
    "memberlist_probeNode_sum",
    "memberlist_udp_sent",
    "memberlist_udp_received",
    "memberlist_tcp_accept",
    "memberlist_tcp_connect",
    "memberlist_msg_suspect",
    "serf_member_join",
    "serf_member_left",
    "serf_member_failed",
    "serf_member_flap",
    "serf_queue_Intent_sum",
    "serf_queue_Intent_count",
];
/// The other metrics that [`Reader::sample`] uses, as a regular expression.
const OTHERS: &str = "memberlist_probeNode|memberlist_node_instances|raft_(rpc|leader)_.*_count|\
    members_clients|members_servers|serf_lan_members|version|build_info|cluster_members|\
    cluster_members_count|ring_members";
/// The prefixes of each product's metrics.
const PREFIXES: [(&str, Product, Option<Software>); 7] = [
    ("consul_", Product::Consul, None),
    ("nomad_", Product::Nomad, None),
    ("alertmanager_", Product::Alertmanager, None),
    ("cortex_", Product::Dskit, Some(Software::Mimir)),
    ("loki_", Product::Dskit, Some(Software::Loki)),
    ("tempo_", Product::Dskit, Some(Software::Tempo)),
    ("memberlist_client_", Product::Dskit, None),
];

/// The parts of a scrape's path that may name its agent, the most common first.
const AGENT_NAMES: [fn(&str) -> &str; 5] = [
    // before/HOST.txt
    |path| path.rsplit('/').next().unwrap_or(path),
    // HOST/before.txt
    |path| path.rsplit_once('/').map_or("", |(directory, _)| directory),
    // HOST-before.txt
    |path| {
        let stem = path.rsplit_once('.').map_or(path, |(stem, _)| stem);
        stem.rsplit_once(['-', '_', '.']).map_or(stem, |(host, _)| host)
    },
    // before-HOST.txt
    |path| {
        let file = path.rsplit('/').next().unwrap_or(path);
        file.split_once(['-', '_', '.']).map_or(file, |(_, host)| host)
    },
    // Only the process's start time.
    |_| "",
];

impl Counter {
    /// Returns the metric's name, without the product's prefix.
    pub const fn name(self) -> &'static str {
        NAMES[self as usize]
    }
}

/// Returns a regular expression for the metrics of a product, or of any product.
pub fn pattern(product: Option<Product>) -> String {
    let own = PREFIXES.iter().filter(|row| product.is_none_or(|product| product == row.1));
    let prefixes: Vec<&str> = own.map(|row| row.0).collect();
    // Gauges can have the host's name after the prefix.
    format!(
        "({})(.*_)?({}|{OTHERS})(_total|_instances|_clients|_servers)?",
        prefixes.join("|"),
        NAMES.join("|")
    )
}

/// One agent's counters at one time, or their increases over a period.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Agent {
    /// A counter is absent until it first increases, so a missing one is zero.
    counts: [f64; NAMES.len()],
    pub is_server: bool,
    /// Whether the metrics have a label that tells the LAN pool from the WAN pool.
    pub has_pools: bool,
    /// The median duration of recent probes in milliseconds, which is the round-trip time.
    pub rtt: Option<f64>,
    /// Whether the counts include the agent's start, when it saw every member join.
    pub is_since_start: bool,
    /// The process's start time, or 0.
    started: u64,
}

impl Index<Counter> for Agent {
    type Output = f64;

    fn index(&self, counter: Counter) -> &f64 {
        &self.counts[counter as usize]
    }
}

impl Agent {
    /// Returns whether `later` can be a later snapshot of this process.
    fn precedes(&self, later: &Self) -> bool {
        use Counter::{ProbeMillis, Probes, UdpReceived, UdpSent};
        [Probes, ProbeMillis, UdpSent, UdpReceived].iter().all(|&c| self[c] <= later[c])
    }

    /// Returns the increases over a series of snapshots. It skips the periods with a restart, so
    /// the result is the last snapshot if nothing else remains.
    fn increases(snapshots: &[Self]) -> Option<Self> {
        let snapshots: Vec<_> = snapshots.iter().filter(|s| s[Counter::Rounds] > 0.0).collect();
        let mut total = Self { counts: Default::default(), ..(*snapshots.last()?).clone() };
        for pair in snapshots.windows(2).filter(|p| p[0][Counter::Rounds] <= p[1][Counter::Rounds])
        {
            for (i, sum) in total.counts.iter_mut().enumerate() {
                let [before, after] = [pair[0].counts[i], pair[1].counts[i]];
                // The agent forgets a counter that is idle for `prometheus_retention_time`.
                *sum += if after < before { after } else { after - before };
            }
        }
        total.is_server = snapshots.iter().any(|snapshot| snapshot.is_server);
        total.rtt = snapshots.iter().filter_map(|snapshot| snapshot.rtt).min_by(f64::total_cmp);
        if total[Counter::Rounds] == 0.0 {
            (total.counts, total.is_since_start) = (snapshots.last()?.counts, true);
        }
        Some(total)
    }
}

/// The metrics of all inputs.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Whether any input has metrics, or was asked for them.
    pub are_given: bool,
    /// The saved scrapes, each with its path or `instance` label.
    scrapes: Vec<(String, Agent)>,
    /// The increases of the agents in Prometheus.
    queried: Vec<Agent>,
    /// The sum of the intervals from `consul debug`, and their texts.
    intervals: (Agent, BTreeSet<String>),
    /// The values of the gauges that state the cluster's size, one per agent.
    sizes: BTreeMap<Size, Vec<(u32, String)>>,
    /// The release of each agent.
    pub releases: Vec<(String, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Size {
    Members,
    Clients,
    Servers,
}

/// Reads the samples of one input.
struct Reader<'a> {
    metrics: &'a mut Metrics,
    inventory: &'a mut Inventory,
    source: &'a str,
}

impl Reader<'_> {
    /// Records a sample. Gauges about the whole cluster count only if the sample `is_current`.
    fn sample<'a>(
        &mut self,
        agent: &mut Agent,
        (name, value, is_current): (&str, f64, bool),
        label: impl Fn(&str) -> Option<&'a str>,
    ) -> Result<(), String> {
        if name == "process_start_time_seconds" {
            agent.started = value.to_bits();
        }
        let Some(&(prefix, product, software)) = PREFIXES.iter().find(|p| name.starts_with(p.0))
        else {
            return Ok(());
        };
        if !value.is_finite() || value < 0.0 || label("network") == Some("wan") {
            return Ok(());
        }
        let name = name.strip_suffix("_total").unwrap_or(name);
        let (short, is) = (&name[prefix.len().min(name.len())..], |end: &str| name.ends_with(end));
        let mut size = None;
        if let Some(index) = NAMES.iter().position(|known| is(known)) {
            agent.counts[index] += value;
            agent.has_pools |= label("network").is_some();
        } else if is("memberlist_probeNode") && label("quantile") == Some("0.5") {
            agent.rtt = Some(value);
        } else if short.starts_with("raft_") && is("_count") {
            agent.is_server |= value > 0.0;
        } else if let Some(version) =
            label("version").filter(|_| short == "build_info" || is("_version"))
        {
            let release = is_current.then(|| (version.to_owned(), name.to_owned()));
            self.metrics.releases.extend(release);
        } else if name.contains("memberlist_node_instances") && label("node_state") == Some("alive")
        {
            size = Some(if product == Product::Nomad { Size::Servers } else { Size::Members });
        } else if is("cluster_members_count")
            || ["cluster_members", "serf_lan_members"].contains(&short)
        {
            size = Some(Size::Members);
        } else if name.contains("_members_clients") {
            size = Some(Size::Clients);
        } else if name.contains("_members_servers")
            || is("_ring_members")
                && [label("name"), label("state")] == [Some("ingester"), Some("ACTIVE")]
        {
            size = Some(Size::Servers);
        } else {
            return Ok(());
        }
        if let Some(size) = size.filter(|_| is_current && value > 0.0) {
            self.metrics.sizes.entry(size).or_default().push((value as u32, name.to_owned()));
        }
        // Loki and Tempo have some of Mimir's metric names too.
        match software.filter(|_| short == "build_info") {
            Some(software) => self.inventory.identify_dskit(software, self.source),
            None => self.inventory.identify(product, self.source),
        }
    }
}

impl Metrics {
    /// Reads the Prometheus text format. Returns `false` if the text is not in that format.
    pub fn read_scrape(
        &mut self,
        inventory: &mut Inventory,
        source: &str,
        text: &str,
    ) -> Result<bool, String> {
        let has_prefix = |line: &str| PREFIXES.iter().any(|row| line.starts_with(row.0));
        let is_sample =
            |line: &str| has_prefix(line) && !line.contains(" = ") && !line.contains(": ");
        let first = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
        if !first.starts_with("# HELP ") && !first.starts_with("# TYPE ") && !is_sample(first) {
            return Ok(false);
        }
        // The product's metrics are complete if others follow them.
        let last = text.lines().last().unwrap_or_default();
        let is_other = ["go_", "process_", "promhttp_"].iter().any(|start| last.starts_with(start));
        if !text.ends_with('\n') && !is_other {
            return Err("the last line of the scrape is incomplete; save it again".to_owned());
        }
        if !text.lines().any(has_prefix) {
            return Err("the scrape has no metrics of a known product".to_owned());
        }
        // Without the comments, every series is a plain sample.
        let lines = text.lines().filter(|line| has_prefix(line) || line.starts_with("process_"));
        let scrape = Scrape::parse(lines.map(|line| Ok(line.to_owned())));
        let (mut reader, mut agents) =
            (Reader { metrics: self, inventory, source }, BTreeMap::new());
        for sample in &scrape.map_err(|error| error.to_string())?.samples {
            let prometheus_parse::Value::Untyped(value) = sample.value else { continue };
            // The output of `/federate` has several agents.
            let agent = agents.entry(sample.labels.get("instance").map(str::to_owned)).or_default();
            reader.sample(agent, (&sample.metric, value, true), |key| sample.labels.get(key))?;
        }
        self.are_given = true;
        let named =
            |(instance, agent): (Option<String>, _)| (instance.unwrap_or(source.into()), agent);
        self.scrapes.extend(agents.into_iter().map(named));
        Ok(true)
    }

    /// Reads the series of a Prometheus query.
    pub fn read_query(
        &mut self,
        inventory: &mut Inventory,
        source: &str,
        all: &[Value],
    ) -> Result<(), String> {
        self.are_given = true;
        let points = |series: &Value| -> Vec<(i64, f64)> {
            let all = series["values"].as_array().into_iter().flatten().chain(series.get("value"));
            let point = |p: &Value| Some((p[0].as_f64()? as i64, p[1].as_str()?.parse().ok()?));
            all.filter_map(point).collect()
        };
        let now = all.iter().flat_map(points).map(|(time, _)| time).max();
        let mut reader = Reader { metrics: self, inventory, source };
        let mut agents: BTreeMap<_, BTreeMap<i64, Agent>> = BTreeMap::new();
        for series in all {
            let label = |key: &str| series["metric"][key].as_str();
            // If several jobs scrape an agent, adding their samples would count it twice.
            let snapshots = agents.entry((label("instance"), label("job"))).or_default();
            for (time, value) in points(series) {
                let sample = (label("__name__").unwrap_or_default(), value, Some(time) == now);
                reader.sample(snapshots.entry(time).or_default(), sample, label)?;
            }
        }
        let increases = agents.into_iter().filter_map(|((instance, _), snapshots)| {
            Some((instance, Agent::increases(&snapshots.into_values().collect::<Vec<_>>())?))
        });
        self.queried.extend(increases.collect::<BTreeMap<_, _>>().into_values());
        Ok(())
    }

    /// Reads one 10-second interval in the JSON format of `/v1/agent/metrics`.
    pub fn read_interval(
        &mut self,
        inventory: &mut Inventory,
        source: &str,
        interval: &Value,
    ) -> Result<(), String> {
        self.are_given = true;
        // `consul debug` can capture an interval twice.
        if !self.intervals.1.insert(format!("{}{}", interval["Timestamp"], interval["Counters"])) {
            return Ok(());
        }
        let mut agent = std::mem::take(&mut self.intervals.0);
        let mut reader = Reader { metrics: self, inventory, source };
        for (list, suffix, field) in [
            ("Gauges", "", "Value"),
            ("Counters", "", "Sum"),
            ("Samples", "_sum", "Sum"),
            ("Samples", "_count", "Count"),
        ] {
            for item in interval[list].as_array().into_iter().flatten() {
                let name = item["Name"].as_str().unwrap_or_default().replace('.', "_") + suffix;
                let sample = (name.as_str(), item[field].as_f64().unwrap_or(f64::NAN), true);
                reader.sample(&mut agent, sample, |key| item["Labels"][key].as_str())?;
                if name.ends_with(Counter::Probes.name()) && item["Labels"]["network"] != "wan" {
                    let fastest = item["Min"].as_f64().into_iter().chain(agent.rtt);
                    agent.rtt = fastest.min_by(f64::total_cmp);
                }
            }
        }
        self.intervals.0 = agent;
        Ok(())
    }

    /// Returns the increases in the saved scrapes. A scrape does not name its agent, so this tries
    /// each of [`AGENT_NAMES`] and keeps the one that yields the most agents.
    fn scraped(&self) -> Vec<Agent> {
        let paired = |name: fn(&str) -> &str| {
            let mut series: BTreeMap<_, Vec<Agent>> = BTreeMap::new();
            for (path, agent) in &self.scrapes {
                series.entry((agent.started, name(path))).or_default().push(agent.clone());
            }
            series.retain(|(_, name), snapshots| {
                snapshots.sort_by(|a, b| a[Counter::Rounds].total_cmp(&b[Counter::Rounds]));
                let last = name.rsplit('/').next().unwrap_or(name);
                let is_time = last.starts_with("before") || last.starts_with("after");
                snapshots.len() > 1 && !is_time && snapshots.is_sorted_by(Agent::precedes)
            });
            series.values().filter_map(|snapshots| Agent::increases(snapshots)).collect::<Vec<_>>()
        };
        let found = AGENT_NAMES.into_iter().rev().map(paired).max_by_key(Vec::len);
        let single = || self.scrapes.iter().filter_map(|(_, a)| Agent::increases(from_ref(a)));
        found.filter(|agents| !agents.is_empty()).unwrap_or_else(|| single().collect())
    }

    /// Returns each agent's increases, from the kind of input that has the most probes. The kinds
    /// may cover the same period, so they are not added up.
    pub fn agents(&self) -> Vec<Agent> {
        let kinds = [self.scraped(), self.queried.clone(), vec![self.intervals.0.clone()]];
        let kinds = kinds.map(|mut agents: Vec<Agent>| {
            let has_period = agents.iter().any(|agent| !agent.is_since_start);
            agents.retain(|a| a[Counter::Rounds] > 0.0 && a.is_since_start != has_period);
            agents
        });
        let probes = |agents: &Vec<Agent>| agents.iter().map(|a| a[Counter::Probes]).sum::<f64>();
        kinds.into_iter().max_by(|a, b| probes(a).total_cmp(&probes(b))).unwrap_or_default()
    }

    /// Adds the size that the gauges state, unless another input has stated it. Returns a warning
    /// if the agents disagree.
    pub fn add_size(&self, inventory: &mut Inventory) -> Option<String> {
        let size = |size| most_common(self.sizes.get(&size)?.iter().cloned());
        let (clients, servers) = (size(Size::Clients), size(Size::Servers));
        let sum = clients.zip(servers.clone()).map(|(c, s)| (c.0.saturating_add(s.0), c.1));
        inventory.servers = inventory.servers.take().or(servers);
        if inventory.size.is_some() || !inventory.listed.is_empty() {
            return None;
        }
        inventory.size = sum.or(size(Size::Members));
        let all = self.sizes.get(&Size::Members)?;
        let ((least, _), (most, name)) = (all.iter().min()?, all.iter().max()?);
        (least != most).then(|| {
            format!("{name} ranges from {least} to {most}. Use --selector to choose one cluster.")
        })
    }
}
