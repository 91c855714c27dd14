//! Plots for delegates: message dissemination for all of them, and user events, queries, acks,
//! queue depths, clock skew, coordinate error, reconnects and problems for Serf.

use wavetank_sim_core::{metrics, outcome::Unit};

use super::{
    Inputs, Plot,
    levels::{self, LevelCurve, level},
    sheet::{BLUE, ORANGE, VERMILION},
    spread::SpreadKind,
};
use crate::units::{brief, plural};

const MESSAGES: SpreadKind = SpreadKind {
    name: "messages",
    words: [
        "time since the message was sent",
        "nodes that received the message",
        "reach all nodes",
    ],
    formula: false,
    caption: "Includes the nodes that were running and reachable when the message was sent. A late step is a push/pull sync that \
        repairs what gossip missed.",
};

const EVENTS: SpreadKind = SpreadKind {
    name: "event",
    words: ["time since the event was sent", "nodes that received the event", "reach all nodes"],
    formula: true,
    caption: "Includes the nodes that were running and reachable when the event was sent. A late step is a push/pull sync \
        that repairs what gossip missed. The dashed line is the formula from Serf's former convergence \
        simulator, which ignores latency, the retransmit limit and push/pull syncs.",
};

const QUERIES: SpreadKind = SpreadKind {
    name: "query",
    words: ["time since the query was sent", "nodes that received the query", "reach all nodes"],
    formula: false,
    caption: "Includes nodes that the query's filters exclude. Queries are not stored, so push/pull syncs cannot repair what gossip missed.",
};

const ACKS: SpreadKind = SpreadKind {
    name: "query-acks",
    words: ["time since the query was sent", "expected acks received", "collect all acks"],
    formula: false,
    caption: "Each ack is a single UDP packet to the querying node and is never retransmitted. If the query sets a relay factor, other nodes forward copies.",
};

/// Plots the dissemination of messages, events and queries, and the arrival of acks.
pub(super) fn spreads(inputs: &Inputs) -> Vec<Plot> {
    let kinds = [
        (MESSAGES, &inputs.messages),
        (EVENTS, &inputs.events),
        (QUERIES, &inputs.queries),
        (ACKS, &inputs.acks),
    ];
    kinds.into_iter().flat_map(|(kind, entries)| kind.plots(inputs, entries)).collect()
}

/// Plots the gauges sampled across all nodes, omitting curves that are always 0.
pub(super) fn levels(inputs: &Inputs) -> Vec<Plot> {
    let queues = [
        level("queue.intent", "max intent queue depth", BLUE),
        level("queue.query", "max query queue depth", ORANGE),
        level("queue.event", "max event queue depth", VERMILION),
    ];
    let clocks = [
        level(metrics::CLOCK_MEMBER_SKEW.name, "member clock skew", BLUE),
        level(metrics::CLOCK_EVENT_SKEW.name, "event clock skew", ORANGE),
        level(metrics::CLOCK_QUERY_SKEW.name, "query clock skew", VERMILION),
    ];
    let troubles = [
        level(metrics::MEMBER_FLAP.name, "flaps (cumulative)", BLUE),
        level(metrics::LEFT_AS_FAILED.name, "leaves seen as failures (cumulative)", ORANGE),
        level(metrics::QUEUE_PRUNED.name, "pruned messages (cumulative)", VERMILION),
    ];
    let share = |curve, y, color| LevelCurve { curve, y, color, whole: false, factor: 100.0 };
    let coordinates = [
        share(metrics::COORDINATE_ERROR.name, "median error (%)", BLUE),
        share("coordinate.error.p90", "p90 error (%)", BLUE),
    ];
    let most =
        |levels: &[LevelCurve]| levels.iter().map(|l| inputs.peak(l.curve)).fold(0.0, f64::max);
    let wrong = troubles.iter().filter(|l| inputs.is_ever_nonzero(l.curve));
    let wrong: Vec<String> = wrong
        .map(|level| {
            format!("{}: {}", level.y.trim_end_matches(" (cumulative)"), inputs.peak(level.curve))
        })
        .collect();
    let error = inputs
        .curve(metrics::COORDINATE_ERROR.name)
        .iter()
        .filter_map(|series| series.points.last());
    let error = error.map(|point| point.1).fold(0.0, f64::max);
    let mut plots = Vec::new();
    let mut add = |name, title, caption, curves: &[LevelCurve]| {
        let shown: Vec<_> =
            curves.iter().copied().filter(|l| inputs.is_ever_nonzero(l.curve)).collect();
        plots.extend(levels::plot(inputs, name, title, caption, &shown));
    };
    let title = format!("Serf queue depth peaks at {}", plural(most(&queues), "message"));
    let caption = "The maximum queue depth on any node in each one-second interval.";
    add("serf-queues", title, caption, &queues);
    let title = format!("Lamport clock skew peaks at {}", most(&clocks));
    let caption = "The difference between the highest and lowest clock among running nodes. A node drops events that trail its \
             clock by more than the buffer size (512).";
    add("clocks", title, caption, &clocks);
    let title = format!("Serf problems, max per run ({})", wrong.join(", "));
    let caption = "A flap is a failed member that returns within the flap timeout. A leave is seen as a failure when a node misses \
             the leave intent. Pruned messages were dropped from a full queue and may not have reached all nodes.";
    add("troubles", title, caption, &troubles);
    let title = format!("Median coordinate error ends at {}", brief(error, Unit::Share));
    let caption = "The relative error of the estimated round-trip time, over node pairs sampled evenly across the cluster.";
    add("coordinates", title, caption, &coordinates);
    plots
}
