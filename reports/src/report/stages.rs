//! The time for which Consul's DNS returns a dead instance, broken down by stage.

use serde::Serialize;
use wavetank_protocol::Nanos;
use wavetank_sim_core::{
    metrics::{self, DNS_STAGES, family},
    outcome::Unit,
};

use super::Report;
use crate::units::{human_or_never, number};

/// The wording for one stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Stage {
    /// The name in a sentence.
    pub name: &'static str,
    /// What happens during the stage.
    pub meaning: &'static str,
    /// The settings that shorten the stage.
    pub settings: &'static str,
}

/// The stages, in the order of [`DNS_STAGES`].
pub const STAGES: [Stage; DNS_STAGES.len()] = [
    Stage {
        name: "detection",
        meaning: "a check or gossip detects the failure",
        settings: "check.interval, check.timeout; for a host, probe_interval",
    },
    Stage {
        name: "sync",
        meaning: "the agent's update reaches the leader",
        settings: "no setting (a failed update waits for a full sync)",
    },
    Stage {
        name: "Raft",
        meaning: "elections, replication and the next query",
        settings: "raft_multiplier, dns.allow_stale",
    },
    Stage { name: "TTL", meaning: "the resolver caches the old answer", settings: "dns.ttl" },
];

/// The stages of one report. It uses means, because medians do not add up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Breakdown {
    /// The name of the report's settings.
    pub label: String,
    /// The mean of each stage, or `None` if a stale period never got past it.
    pub means: [Option<Nanos>; STAGES.len()],
    /// The mean stale time, or how many periods never ended, with any pending DNS changes.
    pub total: String,
    /// The index of the stage in which most periods are stuck, or else of the longest one.
    pub largest: usize,
}

impl Breakdown {
    /// Returns a report's stages, or `None` if DNS never returned a dead instance.
    pub fn new(label: String, report: &Report) -> Option<Self> {
        let all = report.view(&metrics::DNS_STALE_TIME);
        let stages = DNS_STAGES.map(|metric| report.view(metric));
        let means = stages.each_ref().map(|stage| stage.sorted().mean());
        let largest = (0..STAGES.len()).max_by_key(|&i| (stages[i].missing(), means[i]))?;
        let total = match [all.missing(), all.count()] {
            [_, 0] => return None,
            [0, _] => time(all.sorted().mean()),
            counts => {
                let [never, all] = counts.map(number);
                format!("never ({never} of {all})")
            }
        };
        // A longer run may have seen the end of these periods.
        let total = match all.pending(&family::DNS) {
            0 => total,
            pending => format!("{total} ({} pending)", number(pending)),
        };
        Some(Self { label, means, total, largest })
    }

    /// Returns each stage's name and mean, such as `sync 2ms`.
    pub fn parts(&self) -> [String; STAGES.len()] {
        std::array::from_fn(|i| format!("{} {}", STAGES[i].name, time(self.means[i])))
    }
}

/// Formats the mean of a stage.
pub(crate) fn time(mean: Option<Nanos>) -> String {
    human_or_never(mean.map(|ns| ns as f64), Unit::Nanoseconds)
}

/// The stages of one or more reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Stages {
    /// The reports in which DNS returned a dead instance. There is at least one.
    pub rows: Vec<Breakdown>,
    /// The stages of individual stale periods, longest first, if there is one report with curves.
    #[serde(skip)]
    pub periods: Vec<[Nanos; STAGES.len()]>,
}

impl Stages {
    /// Collects the stages of labeled reports, or returns `None` if none has a stale period.
    pub fn new<'a>(reports: impl IntoIterator<Item = (String, &'a Report)>) -> Option<Self> {
        let reports: Vec<_> = reports.into_iter().collect();
        let periods = if let [(_, only)] = reports[..] { periods(only) } else { Vec::new() };
        let rows = reports.into_iter().filter_map(|(label, report)| Breakdown::new(label, report));
        Some(Self { rows: rows.collect(), periods }).filter(|stages| !stages.rows.is_empty())
    }
}

/// Returns the stale periods of all runs, longest first.
fn periods(report: &Report) -> Vec<[Nanos; STAGES.len()]> {
    let [detection, sync, raft, ttl] = DNS_STAGES.map(|stage| {
        let curves = report.curves.get("dns.stages").into_iter().flatten();
        curves
            .filter(move |c| c.subject == stage.name)
            .flat_map(|c| &c.points)
            .map(|p| p.1 as Nanos)
    });
    let all = detection.zip(sync).zip(raft).zip(ttl).map(|(((a, b), c), d)| [a, b, c, d]);
    let mut all: Vec<_> = all.collect();
    all.sort_by_key(|stages| {
        std::cmp::Reverse(stages.iter().copied().map(u128::from).sum::<u128>())
    });
    all
}
