//! Plots for delegates. For all: how their messages spread. For Serf: how user events and queries
//! spread, when acks arrived, lengths of queues, differences of clocks, errors of coordinates,
//! reconnections, and troubles.

use wavetank_sim_core::outcome::Unit;

use super::{
    Inputs, MAX_ENTRY_PLOTS, Plot, SpreadCurve, ecdf,
    levels::LevelCurve,
    levels_plot, numbered,
    sheet::{BLUE, ORANGE, Rgb, VERMILION},
    spread::{self, SpreadLabels},
    waiting_phrase,
};
use crate::units::brief;

/// The words of plots of how a kind of message spreads.
struct SpreadKind {
    /// The name of its files.
    name: &'static str,
    /// The titles of both axes, and the words for a member that has the message.
    words: [&'static str; 3],
    /// Whether the closed formula of Serf's simulator applies.
    formula: bool,
    caption: &'static str,
}

const MESSAGES: SpreadKind = SpreadKind {
    name: "messages",
    words: ["time since it began", "share of live, reachable members that have it", "had it"],
    formula: false,
    caption: "Members are those that ran and could be reached when it began. A late step is an exchange of state, which \
        repairs what gossip missed.",
};

const EVENTS: SpreadKind = SpreadKind {
    name: "event",
    words: [
        "time since it was sent",
        "share of live, reachable members that heard it",
        "had heard it",
    ],
    formula: true,
    caption: "Members are those that ran and could be reached when it was sent. A late step is a push/pull, \
        which repairs what gossip missed. The dashed line is the closed form of Serf's former convergence \
        simulator; it knows no latency, no retransmit limit and no push/pull.",
};

const QUERIES: SpreadKind = SpreadKind {
    name: "query",
    words: [
        "time since it was asked",
        "share of live, reachable members that heard it",
        "had heard it",
    ],
    formula: false,
    caption: "Whether or not its filters mean them. What gossip misses no push/pull repairs: a query is not kept.",
};

const ACKS: SpreadKind = SpreadKind {
    name: "query-acks",
    words: ["time since it was asked", "share of the expected acks", "had acknowledged"],
    formula: false,
    caption: "Each ack is one datagram to the asker, which nobody repeats; relays, where asked for, carry copies.",
};

/// How messages, events and queries spread, and how acks came in.
pub(super) fn spreads(inputs: &Inputs) -> Vec<Plot> {
    let mut plots = Vec::new();
    for (kind, entries) in [
        (MESSAGES, &inputs.messages),
        (EVENTS, &inputs.events),
        (QUERIES, &inputs.queries),
        (ACKS, &inputs.acks),
    ] {
        for (i, (entry, all)) in entries.iter().take(MAX_ENTRY_PLOTS).enumerate() {
            plots.extend(spread_plot(inputs, &kind, i, entry, all));
        }
    }
    plots
}

fn spread_plot(
    inputs: &Inputs,
    kind: &SpreadKind,
    index: usize,
    entry: &str,
    all: &[SpreadCurve],
) -> Option<Plot> {
    let [x, y, done] = kind.words;
    let title = spread::finding(entry, done, all);
    let formula = inputs.plan_facts.convergence_formula.as_ref().filter(|_| kind.formula);
    let undrawn = inputs.undrawn.get(entry).copied().unwrap_or(0);
    let words = SpreadLabels { title: &title, x, y, done, undrawn };
    let sheet = spread::sheet(&words, all, formula)?;
    Some(Plot::new(numbered(kind.name, index), title, kind.caption, sheet))
}

const fn level(curve: &'static str, y: &'static str, color: Rgb) -> LevelCurve<'static> {
    LevelCurve { curve, y, color, whole: true, factor: 1.0 }
}

/// How soon those held failed were taken back.
pub(super) fn reconnects(inputs: &Inputs) -> Option<Plot> {
    let title = ecdf::finding_of_reconnects(inputs);
    let caption = "From the end of a cut or the start of a process until the first node that held the member failed \
        takes it back. A curve that ends below 100 % counts those whom nobody had taken back when the run ended.";
    let sheet = ecdf::reconnects(inputs, &title)?;
    Some(Plot::new("reconnect".into(), title, caption, sheet))
}

/// Plots of the levels that are sampled at all nodes, without curves that are always 0.
pub(super) fn levels(inputs: &Inputs) -> Vec<Plot> {
    let queues = [
        level("queue.intent", "intents, deepest queue", BLUE),
        level("queue.query", "queries, deepest queue", ORANGE),
        level("queue.event", "user events, deepest queue", VERMILION),
    ];
    let clocks = [
        level("clock.member.skew", "member clocks, spread", BLUE),
        level("clock.event.skew", "event clocks, spread", ORANGE),
        level("clock.query.skew", "query clocks, spread", VERMILION),
    ];
    let troubles = [
        level("member.flap", "flaps so far", BLUE),
        level("left_as_failed", "leavers held failed so far", ORANGE),
        level("queue.pruned", "messages pruned so far", VERMILION),
    ];
    let share = |curve, y, color| LevelCurve { curve, y, color, whole: false, factor: 100.0 };
    let coordinates = [
        share("coordinate.error", "median error, %", BLUE),
        share("coordinate.error.p90", "90th percentile, %", BLUE),
    ];
    let most =
        |levels: &[LevelCurve]| levels.iter().map(|l| inputs.peak(l.curve)).fold(0.0, f64::max);
    let wrong = troubles.iter().filter(|l| inputs.is_ever_nonzero(l.curve));
    let wrong: Vec<String> = wrong
        .map(|level| {
            format!("{} {}", level.y.trim_end_matches(" so far"), inputs.peak(level.curve))
        })
        .collect();
    let error = inputs.curve("coordinate.error").iter().filter_map(|series| series.points.last());
    let error = error.map(|point| point.1).fold(0.0, f64::max);
    [
        (
            "serf-queues",
            format!("Up to {} in a queue of Serf's", waiting_phrase(most(&queues), "message")),
            "The deepest queue of any node between two looks; a look is once a second.",
            &queues[..],
        ),
        (
            "clocks",
            format!("Lamport clocks are up to {} apart", most(&clocks)),
            "Greatest less least clock of the running nodes. Events more than the buffer (512) behind a node's \
             clock are dropped there as old.",
            &clocks[..],
        ),
        (
            "troubles",
            format!("At most in a run: {}", wrong.join(", ")),
            "A flap: a member held failed was taken back within the flap time. A leaver held failed: somebody missed \
             its leave. Pruned: dropped from a queue beyond its limit, hence perhaps never heard by somebody.",
            &troubles[..],
        ),
        (
            "coordinates",
            format!(
                "In the end coordinates tell half of the round trips to within {}",
                brief(error, Unit::Share)
            ),
            "Estimated against true round trip, relative to the true one, over pairs spread evenly over the cluster.",
            &coordinates[..],
        ),
    ]
    .into_iter()
    .filter_map(|(name, title, caption, levels)| {
        let levels: Vec<LevelCurve> =
            levels.iter().copied().filter(|l| inputs.is_ever_nonzero(l.curve)).collect();
        levels_plot(inputs, name, title, caption, &levels)
    })
    .collect()
}
