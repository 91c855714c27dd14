//! Estimates packet loss and the rates of membership changes from the agents' counters.

use wavetank::{
    applications::Config,
    protocol::formulas::suspicion_limits,
    reports::stats::{bounds::share_interval, poisson, special::invert},
};

use crate::metrics::{
    Agent,
    Counter::{self, Accepts, Connects, ProbeMillis, Probes, Rounds, UdpReceived, UdpSent},
};

/// The number of probes below which even a run without a single timeout cannot rule out 2% loss.
pub const MIN_PROBES: f64 = 100.0;

/// An estimate with its 95% confidence interval.
#[derive(Clone, Debug, PartialEq)]
pub struct Estimate {
    /// The most likely value.
    pub value: f64,
    /// The lower and the upper bound.
    pub interval: [f64; 2],
    /// The metrics behind it, without the product's prefix.
    pub metrics: Vec<&'static str>,
}

/// What the metrics say about a cluster. An estimate is `None` if the data is insufficient.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Estimates {
    /// The number of agents with metrics.
    pub agents: usize,
    /// The longest period that an agent's metrics cover, in seconds.
    pub seconds: f64,
    /// The probability that a UDP packet is lost.
    pub loss: Option<Estimate>,
    /// Joins per hour in the whole cluster, including the returns of failed nodes.
    pub joins: Option<Estimate>,
    /// Graceful leaves per hour.
    pub leaves: Option<Estimate>,
    /// Nodes declared dead per hour.
    pub failures: Option<Estimate>,
    /// Nodes per hour that return soon after they were declared dead.
    pub flaps: Option<Estimate>,
}

/// The agents' counters, with the settings that give them meaning.
pub struct Observed<'a> {
    pub agents: Vec<Agent>,
    /// The number of members of the LAN pool.
    pub members: u32,
    pub lan: &'a Config,
    /// Whether an input states the settings. Otherwise, `lan` has the defaults.
    pub has_settings: bool,
    /// The settings of the servers' second pool, if the product has one.
    pub wan: Option<&'a Config>,
}

impl Observed<'_> {
    /// Returns the WAN pool's settings if an agent's counters are the sum of both pools, as on
    /// the servers of older Consul releases.
    fn mixed_with(&self, agent: &Agent) -> Option<&Config> {
        self.wan.filter(|_| agent.is_server && !agent.has_pools)
    }

    /// Returns the period that an agent's counters cover, in seconds. Saved scrapes have no time,
    /// but every agent counts its gossip rounds.
    pub fn seconds(&self, agent: &Agent) -> f64 {
        let pools = [self.lan].into_iter().chain(self.mixed_with(agent));
        agent[Rounds] / pools.map(|pool| 1e9 / pool.gossip_interval as f64).sum::<f64>()
    }

    /// Returns the fraction of an agent's probes that belong to the LAN pool.
    pub fn lan_share(&self, agent: &Agent) -> f64 {
        let lan = self.lan.probe_interval as f64;
        self.mixed_with(agent).map_or(1.0, |wan| 1.0 / (1.0 + lan / wan.probe_interval as f64))
    }

    /// Returns the agents whose counters cover only the LAN pool, or all agents if there is none.
    pub fn lan_only_agents(&self) -> Vec<&Agent> {
        let is_clean = |agent: &&Agent| self.mixed_with(agent).is_none();
        let has_clean = self.agents.iter().any(|agent| is_clean(&agent));
        self.agents.iter().filter(|agent| is_clean(agent) == has_clean).collect()
    }

    /// Returns the number of agents that ran for more than half of the period.
    pub fn concurrent(&self) -> usize {
        let longest = self.agents.iter().map(|agent| self.seconds(agent)).fold(0.0, f64::max);
        self.agents.iter().filter(|agent| self.seconds(agent) > longest / 2.0).count()
    }

    /// Estimates everything. `has_all` says whether the metrics cover every member of the pool.
    pub fn estimates(&self, has_all: bool) -> Estimates {
        let seconds = self.agents.iter().map(|agent| self.seconds(agent)).fold(0.0, f64::max);
        let rate = |counter| self.rate(counter);
        Estimates {
            agents: self.agents.len(),
            seconds,
            loss: self.loss(has_all),
            joins: rate(Counter::Joins),
            leaves: rate(Counter::Leaves),
            failures: rate(Counter::Failures),
            flaps: rate(Counter::Flaps),
        }
    }

    /// Estimates how often an event occurs. Every agent sees every event, so the result is that of
    /// the median agent among those that ran for most of the period.
    fn rate(&self, counter: Counter) -> Option<Estimate> {
        let mut agents = self.lan_only_agents();
        let longest = agents.iter().map(|agent| self.seconds(agent)).fold(0.0, f64::max);
        agents.retain(|agent| self.seconds(agent) >= 0.9 * longest && agent[Probes] >= MIN_PROBES);
        agents.retain(|agent| !agent.is_since_start || counter != Counter::Joins);
        agents.sort_by(|a, b| a[counter].total_cmp(&b[counter]));
        let agent = agents.get(agents.len() / 2)?;
        let (hours, (low, high)) = (self.seconds(agent) / 3600.0, count_interval(agent[counter]));
        let interval = [low / hours, high / hours];
        Some(Estimate { value: agent[counter] / hours, interval, metrics: vec![counter.name()] })
    }

    fn loss(&self, has_all: bool) -> Option<Estimate> {
        let agents = self.lan_only_agents();
        if sum(&agents, Probes) < MIN_PROBES {
            return None;
        }
        // Stalled nodes delay probes but lose no bytes, so the bytes are the better measure.
        let by_bytes = has_all.then(|| self.loss_from_bytes()).flatten();
        // The time depends on `probe_timeout`. Wrong settings show in the pace of the probes.
        let seconds: f64 = agents.iter().map(|a| self.seconds(a) / self.lan_share(a)).sum();
        let pace = sum(&agents, Probes) * self.lan.probe_interval as f64 / 1e9 / seconds;
        let is_timed = self.has_settings && (0.8..1.1).contains(&pace);
        let by_time = self.loss_from_probe_time(&agents).filter(|_| is_timed);
        // The bytes also include those sent to nodes that are down, which the probes contradict.
        let limit =
            by_time.as_ref().map_or(1.0, |found| found.interval[1] * self.dilution(&agents));
        let by_bytes = by_bytes.filter(|found| found.interval[0] <= limit);
        // A timeout in the WAN pool is longer, so the time of mixed probes is only an upper limit.
        let is_mixed = self.mixed_with(agents[0]).is_some();
        let by_time = by_time.filter(|_| !is_mixed);
        by_bytes.or(by_time).or_else(|| Some(self.loss_from_pings(&agents, limit)))
    }

    /// Returns the factor by which the LAN pool's loss is higher if the WAN pool loses nothing.
    fn dilution(&self, agents: &[&Agent]) -> f64 {
        sum(agents, Probes) / agents.iter().map(|a| a[Probes] * self.lan_share(a)).sum::<f64>()
    }

    /// Compares the bytes that all agents sent with those that they received.
    fn loss_from_bytes(&self) -> Option<Estimate> {
        let agents = Vec::from_iter(&self.agents);
        let [sent, received, probes] = [UdpSent, UdpReceived, Probes].map(|c| sum(&agents, c));
        // Agents that start at different times send their first packets to each other unevenly.
        let is_usable = sum(&agents, Counter::Failures) == 0.0
            && agents.iter().all(|a| !a.is_since_start && a[UdpSent].min(a[UdpReceived]) > 0.0);
        // A probe is two packets. Their sizes vary, so each probe counts as only one trial.
        let lost = (1.0 - received / sent) * probes;
        // Agents are scraped at different times, so the sums differ a little even without loss.
        let slack = probes.sqrt() / 10.0;
        if !is_usable || lost < -slack {
            return None;
        }
        let bounds = |lost: f64| share_interval(lost.round() as u64, probes as u64);
        let (low, high) = (bounds(lost - slack)[0], bounds(lost + slack)[1]);
        let interval = [low, (high * self.dilution(&agents)).min(1.0)];
        let metrics = vec![UdpSent.name(), UdpReceived.name()];
        Some(Estimate { value: (lost / probes).clamp(low, high), interval, metrics })
    }

    /// Uses the time that probes take. A lost ping or ack costs `probe_timeout`, or all of
    /// `probe_interval` if the indirect probes fail as well.
    fn loss_from_probe_time(&self, agents: &[&Agent]) -> Option<Estimate> {
        let [timeout, interval] =
            [self.lan.probe_timeout, self.lan.probe_interval].map(|ns| ns as f64);
        let (probes, millis) = (sum(agents, Probes), sum(agents, ProbeMillis));
        let in_timeouts = |millis: f64| (millis * 1e6 / timeout).max(0.0);
        let mean_cost = |loss: f64| {
            let indirect_fails = direct_fails(direct_fails(loss));
            let all_fail: f64 = (0..self.lan.indirect_checks).map(|_| indirect_fails).product();
            direct_fails(loss) * (1.0 + all_fail * (interval / timeout - 1.0).max(0.0))
        };
        let loss = |count: f64| {
            if count > 0.0 { invert(count / probes, 0.0, 1.0, mean_cost) } else { 0.0 }
        };
        // Successful probes take a round trip. Their mean is between zero and a few medians.
        let rtts = agents.iter().filter_map(|agent| agent.rtt);
        let rtt = rtts.clone().sum::<f64>() / rtts.count().max(1) as f64;
        // Until a node that is down is declared dead, about one member at a time waits for it.
        let detection = suspicion_limits(self.lan, self.members).min as f64 + 2.0 * interval;
        let waits = sum(agents, Counter::Failures) * detection / 1e6 / f64::from(self.members);
        let timeouts = |times: f64| in_timeouts(millis - times * (rtt.max(0.5) * probes + waits));
        (millis > 0.0).then(|| Estimate {
            value: loss(timeouts(1.0)),
            interval: [
                loss(count_interval(timeouts(4.0)).0),
                loss(count_interval(timeouts(0.0)).1),
            ],
            metrics: vec![ProbeMillis.name(), Probes.name()],
        })
    }

    /// Counts the TCP fallback pings. The result does not exceed `limit`.
    fn loss_from_pings(&self, agents: &[&Agent], limit: f64) -> Estimate {
        let [accepts, syncs, probes] = [Accepts, Connects, Probes].map(|c| sum(agents, c));
        let loss = |pings: f64| (1.0 - (1.0 - (pings / probes).clamp(0.0, 1.0)).sqrt()).min(limit);
        let (pings, (low, high)) = (fallback_pings(agents), count_interval(accepts.max(syncs)));
        Estimate {
            value: loss(pings),
            interval: [loss(pings + low - accepts), loss((high - syncs) * self.dilution(agents))],
            metrics: vec![Accepts.name(), Connects.name()],
        }
    }
}

/// Returns the number of accepted connections other than push/pull syncs, of which an agent accepts
/// as many as it starts, and joins, which go to the servers.
pub fn fallback_pings(agents: &[&Agent]) -> f64 {
    let joins: f64 = agents.iter().filter(|a| a.is_server).map(|a| a[Counter::Joins]).sum();
    (sum(agents, Accepts) - sum(agents, Connects) - joins).max(0.0)
}

/// Returns the probability that a ping or its ack is lost.
pub fn direct_fails(loss: f64) -> f64 {
    1.0 - (1.0 - loss) * (1.0 - loss)
}

/// Returns the 95% confidence interval of a count.
fn count_interval(count: f64) -> (f64, f64) {
    (poisson::interval(count.floor() as u64).0, poisson::interval(count.ceil() as u64).1)
}

/// Adds up a counter.
pub fn sum(agents: &[&Agent], counter: Counter) -> f64 {
    agents.iter().map(|agent| agent[counter]).sum()
}
