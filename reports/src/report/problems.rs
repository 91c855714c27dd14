//! Decides whether a problem occurred. Summaries, comparisons, sweeps and searches all ask here.

use wavetank_sim_core::{
    metrics::{self, Metric},
    outcome::MetricKind,
};

use super::{Report, Summary};

/// The lag above which real agents may miss probe deadlines, in nanoseconds. It is half of
/// memberlist's LAN probe timeout.
const MAX_HARMLESS_LAG: f64 = 250e6;

/// The counters that tell flapping from other resurrections.
pub(crate) const FLAPPING_INPUTS: [&Metric; 4] = [
    &metrics::RESURRECTIONS,
    &metrics::FALSE_POSITIVES_RECORDS,
    &metrics::POST_PARTITION_FALSE_POSITIVES,
    &metrics::PACKETS_BLOCKED,
];

impl Report {
    /// Returns whether the report has a metric that matters in its scenario. For example, a single
    /// datacenter has a WAN pool, but nothing depends on how fast that pool detects a crash.
    pub(crate) fn has(&self, metric: &Metric) -> bool {
        let needed = metric.precondition.filter(|_| metric.kind == MetricKind::Trend);
        self.metrics.contains_key(metric.name)
            && needed
                .is_none_or(|p| self.runs.iter().any(|run| run.preconditions.contains(p.name())))
    }

    /// Returns how often a metric went wrong: the value of a counter, or the number of samples that
    /// never completed. The result is 0 unless the metric's role is `Problem`.
    pub fn occurrences(&self, metric: &Metric) -> u64 {
        match self.metrics.get(metric.name).filter(|_| metric.is_guarded() && self.has(metric)) {
            None => 0,
            Some(Summary::Trend(trend)) => trend.missing,
            Some(Summary::Counter(_))
                if metric == &metrics::RESURRECTIONS && !self.is_flapping() =>
            {
                0
            }
            Some(Summary::Counter(counter)) => counter.count,
            Some(Summary::Gauge(gauge)) => {
                u64::from(metric == &metrics::REAL_LAG && gauge.max > MAX_HARMLESS_LAG)
            }
        }
    }

    /// Returns whether permanently partitioned nodes were marked dead and then alive again, as
    /// happens behind a firewall that blocks inbound traffic. Neither the false-positive metrics nor
    /// `heal` show this.
    fn is_flapping(&self) -> bool {
        let [resurrections, false_positives, post_partition, blocked] =
            FLAPPING_INPUTS.map(|metric| self.view(metric).count());
        let is_permanent = blocked > 0 && self.view(&metrics::HEAL).count() == 0;
        is_permanent && resurrections > false_positives + post_partition
    }
}
