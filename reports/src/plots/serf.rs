//! Plots Serf's queue depths, clock skew, coordinate error and problems.

use wavetank_sim_core::metrics;

use super::{
    Inputs, Plot,
    levels::{self, LevelCurve, level},
    sheet::{BLUE, ORANGE, VERMILION},
};

/// Plots the gauges sampled across all nodes, omitting curves that are always 0.
pub(super) fn plots(inputs: &Inputs) -> Vec<Option<Plot>> {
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
    let mut plots = Vec::new();
    let mut add = |name, title, caption, curves: &[LevelCurve]| {
        plots.push(levels::nonzero(inputs, name, title, caption, curves));
    };
    let caption = "The maximum queue depth on any node in each one-second interval.";
    add("serf-queues", "Serf queue depth", caption, &queues);
    let caption = "The difference between the highest and lowest clock among running nodes. A node drops events that trail its \
             clock by more than the buffer size (512).";
    add("clocks", "Lamport clock skew", caption, &clocks);
    let caption = "A flap is a failed member that returns within the flap timeout. A leave is seen as a failure when a node misses \
             the leave intent. Pruned messages were dropped from a full queue and may not have reached all nodes.";
    add("troubles", "Flaps, failed leaves and pruned messages", caption, &troubles);
    let caption = "The relative error of the estimated round-trip time, over node pairs sampled evenly across the cluster.";
    add("coordinates", "Coordinate error", caption, &coordinates);
    plots
}
