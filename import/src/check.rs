//! Simulates the imported cluster, and compares its metrics with the observed ones.

use wavetank::{Error, Scenario, estimate_time};

use crate::{
    Estimate,
    estimate::{Observed, direct_fails, sum},
    metrics::Counter::{
        Accepts, Connects, Flaps, Probes, QueueSamples, QueueSum, Suspicions, UdpSent,
    },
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
    /// Whether the model was fitted to this metric, so that an agreement proves nothing.
    pub is_fitted: bool,
    /// What usually causes the difference, or `None` if the values agree.
    pub disagreement: Option<&'static str>,
}

/// Runs the scenario and compares the metrics. `loss` is the estimate that the scenario uses.
pub fn compare(
    scenario: &str,
    observed: &Observed<'_>,
    loss: Option<&Estimate>,
) -> Result<Vec<Comparison>, Error> {
    let scenario = Scenario::raw("the imported scenario", scenario);
    let plan = scenario.check()?.plan;
    let nodes = f64::from(plan.cluster.slots());
    // Servers and repeated events are not in the estimate.
    let cost = estimate_time(&plan).as_secs_f64() + nodes * DURATION / 1e5;
    let seeds = ((BUDGET / cost) as u64).clamp(1, 20);
    let report = scenario.set("seeds", seeds).run()?;
    let rate = |name: &str| report.metric(name).rate();
    let simulated_hours = seeds as f64 * DURATION / 3600.0;

    let agents = observed.cleanest();
    // Counters that include the WAN pool cover more time in LAN terms.
    let hours =
        agents.iter().map(|a| observed.seconds(a) / observed.lan_share(a)).sum::<f64>() / 3600.0;
    let per_hour = |counter| sum(&agents, counter) / hours;
    let mut rows = Vec::new();
    // `noise` is the standard deviation of the difference. `causes` explain less and more than simulated.
    let mut add = |label,
                   quantity,
                   [observed, simulated]: [f64; 2],
                   noise: f64,
                   is_fitted,
                   causes: [&'static str; 2]| {
        let agrees =
            (observed - simulated).abs() <= TOLERANCE * observed.max(simulated) + 3.0 * noise;
        let disagreement = (!agrees).then_some(causes[usize::from(observed > simulated)]);
        rows.push(Comparison { label, quantity, observed, simulated, is_fitted, disagreement });
    };
    // The noise of two rates of events, given the hours for which each was counted.
    let noise = |rates: [f64; 2], hours: [f64; 2]| {
        let pooled = (rates[0] * hours[0] + rates[1] * hours[1]) / (hours[0] + hours[1]);
        (pooled * (1.0 / hours[0] + 1.0 / hours[1])).sqrt()
    };

    let is_from_pings = loss.is_some_and(|loss| loss.metrics.contains(&Accepts.name()));
    if let Some(loss) = loss.filter(|_| !is_from_pings) {
        let lost = rate("packets.lost") / rate("packets.sent");
        add("Packet loss", Quantity::Fraction, [loss.value, lost], 1.0, true, [""; 2]);
    }
    let causes = [
        "Less traffic usually means smaller tags, or slower gossip settings than the scenario's.",
        "More traffic usually means user events, large tags, encryption or frequent joins.",
    ];
    let bandwidth = [per_hour(UdpSent), rate("bytes.sent")].map(|bytes| bytes / 3600.0);
    // Every suspicion and every join causes a burst of gossip.
    let bursts = (per_hour(Suspicions) * hours / agents.len() as f64).max(1.0);
    let idle = 200.0 * per_hour(Probes) / 3600.0;
    let spread = (bandwidth[0].max(bandwidth[1]) - idle).max(0.0) / bursts.sqrt() / 3.0;
    add("Gossip bandwidth", Quantity::Bandwidth, bandwidth, spread, false, causes);
    let causes = ["The agents' probe_interval or gossip_interval differs from the scenario's."; 2];
    add("Probes", Quantity::PerHour, [per_hour(Probes), rate("probes.sent")], 0.0, false, causes);

    let pings = [
        (per_hour(Accepts) - per_hour(Connects)).max(0.0),
        (rate("memberlist.tcp.accept") - rate("memberlist.tcp.connect")).max(0.0),
    ];
    // The simulated value is only as certain as the loss.
    let width =
        loss.map_or(0.0, |loss| direct_fails(loss.interval[1]) - direct_fails(loss.interval[0]));
    let spread =
        (per_hour(Accepts).max(pings[1]) / hours).sqrt().hypot(width / 4.0 * per_hour(Probes));
    let causes = [
        "Fewer fallback pings usually mean that TCP is blocked on the gossip port, or that idle \
         counters expire (prometheus_retention_time).",
        "More fallback pings than the loss explains usually mean stalled nodes, blocked UDP \
         between some nodes, or TCP health checks on the gossip port.",
    ];
    add("Fallback pings", Quantity::PerHour, pings, spread, is_from_pings, causes);

    // Every agent counts the same suspicions and flaps, so more agents add no evidence.
    let periods = [hours / agents.len() as f64, simulated_hours];
    let more = [
        "More suspicions than the loss explains usually point to stalled nodes: CPU starvation, \
         swapping or VM pauses.",
        "More flaps than the loss explains usually point to long stalls, short partitions or \
         restarts without a leave.",
    ];
    let less = "The real loss probably affects UDP more than TCP, or only some nodes.";
    for (label, counter, name, more) in [
        ("Suspicions", Suspicions, "memberlist.msg.suspect", more[0]),
        ("Flaps", Flaps, "serf.member.flap", more[1]),
    ] {
        let rates = [per_hour(counter), rate(name)];
        add(label, Quantity::PerHour, rates, noise(rates, periods), false, [less, more]);
    }
    if sum(&agents, QueueSamples) > 0.0 {
        let simulated = report.metric("queue.intent.depth").mean().unwrap_or(0.0);
        let depths = [sum(&agents, QueueSum) / sum(&agents, QueueSamples), simulated];
        let causes = [
            "The scenario has more joins and leaves than the cluster.",
            "A long intent queue usually means members that are stuck leaving, or bursts of joins.",
        ];
        // A difference of less than one message does not matter.
        add("Queue depth", Quantity::Depth, depths, 1.0 / 3.0, false, causes);
    }
    Ok(rows)
}
