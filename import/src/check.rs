//! Simulates the imported cluster, and compares its metrics with the observed ones.

use wavetank::{Error, Scenario, estimate_time};

use crate::{
    Estimate,
    estimate::{Observed, direct_fails, fallback_pings, sum},
    metrics::Counter::{Accepts, Flaps, Probes, QueueSamples, QueueSum, Suspicions, UdpSent},
};

/// The relative difference that is expected between a model and its cluster. For example, longer
/// node names alone can add a fifth to the bandwidth.
const TOLERANCE: f64 = 0.25;
/// The estimated CPU time of the simulation, in seconds.
const BUDGET: f64 = 3.0;
/// The length of a run in seconds.
const DURATION: f64 = 600.0;

/// The unit of a [`Comparison`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    /// A fraction from 0 to 1.
    Fraction,
    /// Bytes per second that one agent sends.
    Bandwidth,
    /// Events per hour that one agent counts.
    PerHour,
    /// A mean number of messages.
    Depth,
}

/// The result of a [`Comparison`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// The model was fitted to this metric, so an agreement proves nothing.
    Fitted,
    /// The values are close.
    Agrees,
    /// The values differ, but the metrics are too short to rule out chance.
    Inconclusive,
    /// The values differ. The text names what usually causes that.
    Differs(&'static str),
}

/// An observed metric beside its simulated value.
#[derive(Clone, Debug, PartialEq)]
pub struct Comparison {
    /// The metric's label.
    pub label: &'static str,
    /// The unit of both values.
    pub quantity: Quantity,
    /// The value in the real cluster.
    pub observed: f64,
    /// The value in the simulation.
    pub simulated: f64,
    /// Whether the values agree.
    pub agreement: Agreement,
}

/// A metric's label and unit, and the usual causes of less and of more than simulated.
struct Metric(&'static str, Quantity, [&'static str; 2]);

const LOSS: Metric = Metric("Packet loss", Quantity::Fraction, ["", ""]);
const BANDWIDTH: Metric = Metric(
    "Gossip bandwidth",
    Quantity::Bandwidth,
    [
        "Less traffic usually means smaller tags, or slower gossip settings than the scenario's.",
        "More traffic usually means user events, large tags, encryption or frequent joins.",
    ],
);
const PROBES: Metric = Metric(
    "Probes",
    Quantity::PerHour,
    ["The agents' probe_interval or gossip_interval differs from the scenario's."; 2],
);
const PINGS: Metric = Metric(
    "Fallback pings",
    Quantity::PerHour,
    [
        "Fewer fallback pings usually mean that TCP is blocked on the gossip port, or that idle \
         counters expire (prometheus_retention_time).",
        "More fallback pings than the loss explains usually mean stalled nodes, blocked UDP \
         between some nodes, or TCP health checks on the gossip port.",
    ],
);
const ONLY_UDP: &str = "Fewer suspicions or flaps usually mean that only UDP loses packets. If so, \
    set network.streams.loss to 0%.";
const SUSPICIONS: Metric = Metric(
    "Suspicions",
    Quantity::PerHour,
    [
        ONLY_UDP,
        "More suspicions than the loss explains usually point to stalled nodes: CPU starvation, \
         swapping or VM pauses.",
    ],
);
const FLAPS: Metric = Metric(
    "Flaps",
    Quantity::PerHour,
    [
        ONLY_UDP,
        "More flaps than the loss explains usually point to long stalls, short partitions or \
         restarts without a leave.",
    ],
);
const QUEUE: Metric = Metric(
    "Queue depth",
    Quantity::Depth,
    [
        "The scenario has more joins and leaves than the cluster.",
        "A long intent queue usually means members that are stuck leaving, or bursts of joins.",
    ],
);

impl Metric {
    /// Compares two values whose difference has the standard deviation `noise`.
    fn compare(&self, [observed, simulated]: [f64; 2], noise: f64) -> Comparison {
        let Self(label, quantity, causes) = *self;
        let excess = (observed - simulated).abs() - TOLERANCE * observed.max(simulated);
        let agreement = match excess {
            _ if excess <= noise / 4.0 => Agreement::Agrees,
            _ if excess <= 3.0 * noise => Agreement::Inconclusive,
            _ => Agreement::Differs(causes[usize::from(observed > simulated)]),
        };
        Comparison { label, quantity, observed, simulated, agreement }
    }
}

/// Runs the scenario and compares the metrics. `loss` is the estimate that the scenario uses.
pub fn compare(
    scenario: &str,
    observed: &Observed<'_>,
    loss: &Estimate,
) -> Result<Vec<Comparison>, Error> {
    let scenario = Scenario::raw("the imported scenario", scenario);
    let plan = scenario.check()?.plan;
    // Servers and repeated events are not in the estimate. They cost about 10us per node-second.
    let extra = f64::from(plan.cluster.slots()) * DURATION * 10e-6;
    let seeds = ((BUDGET / (estimate_time(&plan).as_secs_f64() + extra)) as u64).clamp(1, 6);
    let report = scenario.set("seeds", seeds).run()?;
    let rate = |name: &str| report.metric(name).rate();

    let agents = observed.lan_only_agents();
    // Counters that include the WAN pool cover more time in LAN terms.
    let hours = agents.iter().map(|a| observed.seconds(a) / observed.lan_share(a) / 3600.0);
    let hours: f64 = hours.sum();
    let per_hour = |counter| sum(&agents, counter) / hours;
    // Every agent counts the same suspicions and flaps, so more agents add no evidence.
    let periods = [hours / agents.len() as f64, seeds as f64 * DURATION / 3600.0];
    let events = |metric: &Metric, rates: [f64; 2]| {
        let pooled = (rates[0] * periods[0] + rates[1] * periods[1]) / (periods[0] + periods[1]);
        metric.compare(rates, (pooled * (1.0 / periods[0] + 1.0 / periods[1])).sqrt())
    };
    let fitted = |row| Comparison { agreement: Agreement::Fitted, ..row };

    // The 95% interval of the loss spans four standard deviations.
    let [low, high] = loss.interval.map(direct_fails);
    let failed_probes = (high - low) / 4.0;

    // A failed probe costs about five more, because of the indirect probes.
    let bandwidth = [per_hour(UdpSent), rate("bytes.sent")].map(|bytes| bytes / 3600.0);
    let bandwidth = BANDWIDTH.compare(bandwidth, 5.0 * failed_probes * bandwidth[1]);

    let simulated = (rate("memberlist.tcp.accept") - rate("memberlist.tcp.connect")).max(0.0);
    let counting = (per_hour(Accepts).max(simulated) / hours).sqrt();
    let noise = counting.hypot(failed_probes * per_hour(Probes));
    let pings = PINGS.compare([fallback_pings(&agents) / hours, simulated], noise);

    let is_from_pings = loss.metrics.contains(&Accepts.name());
    let lost = LOSS.compare([loss.value, rate("packets.lost") / rate("packets.sent")], 0.0);
    let mut rows = Vec::from_iter((!is_from_pings).then(|| fitted(lost)));
    rows.extend([
        bandwidth,
        PROBES.compare([per_hour(Probes), rate("probes.sent")], 0.0),
        if is_from_pings { fitted(pings) } else { pings },
        events(&SUSPICIONS, [per_hour(Suspicions), rate("memberlist.msg.suspect")]),
        events(&FLAPS, [per_hour(Flaps), rate("serf.member.flap")]),
    ]);
    if sum(&agents, QueueSamples) > 0.0 {
        let depth = sum(&agents, QueueSum) / sum(&agents, QueueSamples);
        let simulated = report.metric("queue.intent.depth").mean().unwrap_or(0.0);
        // A difference of less than one message does not matter.
        rows.push(QUEUE.compare([depth, simulated], 1.0 / 3.0));
    }
    Ok(rows)
}
