//! Stores a run's samples in bounded memory: individually with their origins while there are few,
//! and as a histogram beyond that.
//!
//! The histogram buckets values by their nine most significant bits and keeps each bucket's mean.
//! Each value is accurate to 1 part in 256, the overall mean is accurate to half a nanosecond, and
//! the minimum and maximum are exact.

use std::collections::BTreeMap;

use wavetank_protocol::{Time, member::MemberId};

use super::{ClusterRef, changes::Occurrence};
use crate::{
    metrics::{METRICS, Metric},
    outcome::{Histogram, Outcome, Sample},
};

/// Maximum number of individually stored samples per metric.
const MAX_SAMPLES: usize = 1 << 16;
/// Maximum number of individually stored samples per metric in a large cluster, where each sample
/// is much more expensive.
const MAX_SAMPLES_LARGE: usize = 1 << 10;
/// Number of bits after the leading one that determine a value's bucket.
const MANTISSA_BITS: u32 = 8;

/// A sample with IDs instead of names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RawSample {
    /// When the measured interval started.
    pub began: Time,
    /// The member that the sample describes.
    pub member: Option<MemberId>,
    /// The occurrence that the sample belongs to.
    pub occurrence: Option<Occurrence>,
    /// The value, or `None` if the measured event never happened.
    pub value: Option<u64>,
}

/// A run's samples. Delegate samples are stored separately by their `Measures`.
#[derive(Debug, Default)]
pub struct Samples {
    /// Maximum number of individually stored samples per metric.
    max: usize,
    trends: Vec<Trend>,
}

/// The samples for one [`crate::outcome::MetricKind::Trend`] metric.
#[derive(Debug)]
struct Trend {
    metric: &'static Metric,
    raw: Vec<RawSample>,
    /// A histogram of all samples, used once there are too many for `raw`.
    buckets: Option<Buckets>,
}

impl Samples {
    /// Creates an empty sample set. If `large` is set, fewer samples are stored individually.
    pub fn new(large: bool) -> Self {
        Self { max: if large { MAX_SAMPLES_LARGE } else { MAX_SAMPLES }, trends: Vec::new() }
    }

    /// Adds a sample for a metric.
    pub fn push(&mut self, metric: &'static Metric, sample: RawSample) {
        let known = self.trends.iter().position(|t| t.metric == metric);
        let index = known.unwrap_or_else(|| {
            self.trends.push(Trend { metric, raw: Vec::new(), buckets: None });
            self.trends.len() - 1
        });
        let Trend { raw, buckets, .. } = &mut self.trends[index];
        if let Some(buckets) = buckets {
            buckets.add(sample.value);
        } else if raw.len() < self.max {
            raw.push(sample);
        } else {
            let values = std::mem::take(raw).into_iter().chain([sample]).map(|s| s.value);
            *buckets = Some(Buckets::of(values));
        }
    }

    /// Resolves names, merges these samples with the delegates' samples in the outcome, and sorts
    /// them by metric, time, subject and occurrence.
    pub fn finish(
        &mut self,
        cluster: &ClusterRef<'_>,
        name: impl Fn(Occurrence) -> String,

        Outcome { samples, histograms, .. }: &mut Outcome,
    ) {
        for &metric in METRICS.iter() {
            let of_metric = || samples.iter().filter(|s| s.metric == metric);
            if of_metric().count() > self.max {
                histograms.push(Buckets::of(of_metric().map(|s| s.value)).histogram(metric));
                samples.retain(|s| s.metric != metric);
            }
        }
        for Trend { metric, raw, buckets } in std::mem::take(&mut self.trends) {
            histograms.extend(buckets.map(|buckets| buckets.histogram(metric)));
            samples.extend(raw.into_iter().map(|s| Sample {
                occurrence: s.occurrence.map(&name).unwrap_or_default(),
                subject: s.member.map(|m| cluster.member_name(m)).unwrap_or_default(),
                ..Sample::new(metric, s.began, s.value)
            }));
        }
        samples.sort_by(|a, b| {
            (a.time, &a.subject, &a.occurrence).cmp(&(b.time, &b.subject, &b.occurrence))
        });
        samples.sort_by_cached_key(|sample| sample.metric.position());
        histograms.sort_by_key(|h| h.metric.position());
    }
}

/// Delegate samples with resolved names, stored in bounded memory.
#[derive(Debug, Default)]
pub struct NamedSamples {
    /// The samples for all metrics that are within the limit.
    pub list: Vec<Sample>,
    /// For each metric, the number of listed samples and, once the limit is exceeded, a histogram
    /// of all samples.
    trends: BTreeMap<&'static str, (&'static Metric, usize, Option<Buckets>)>,
}

impl NamedSamples {
    /// Adds a sample.
    pub fn push(&mut self, sample: Sample) {
        let metric = sample.metric;
        let (_, listed, buckets) = self.trends.entry(metric.name).or_insert((metric, 0, None));
        if let Some(buckets) = buckets {
            buckets.add(sample.value);
            return;
        }
        self.list.push(sample);
        *listed += 1;
        if *listed > MAX_SAMPLES {
            let of_metric = self.list.extract_if(.., |sample| sample.metric == metric);
            *buckets = Some(Buckets::of(of_metric.map(|sample| sample.value)));
        }
    }

    /// Moves all samples to the outcome.
    pub fn finish(&mut self, outcome: &mut Outcome) {
        outcome.samples.append(&mut self.list);
        for (metric, _, buckets) in std::mem::take(&mut self.trends).into_values() {
            outcome.histograms.extend(buckets.map(|buckets| buckets.histogram(metric)));
        }
    }
}

/// An approximate histogram of sample values.
#[derive(Debug, Default)]
pub struct Buckets {
    /// Number of samples without a value.
    missing: u64,
    /// The count and sum of the values in each bucket.
    by_mantissa: BTreeMap<(u32, u64), (u64, u128)>,
    min_max: Option<(u64, u64)>,
}

/// Returns a value's bucket: the number of low bits dropped, and the remaining high bits.
fn bucket(value: u64) -> (u32, u64) {
    let dropped = (u64::BITS - value.leading_zeros()).saturating_sub(MANTISSA_BITS + 1);
    (dropped, value >> dropped)
}

impl Buckets {
    fn of(values: impl Iterator<Item = Option<u64>>) -> Self {
        let mut buckets = Self::default();
        values.for_each(|value| buckets.add(value));
        buckets
    }

    /// Adds a value, or a sample without one.
    pub fn add(&mut self, value: Option<u64>) {
        let Some(value) = value else {
            self.missing += 1;
            return;
        };
        let (count, sum) = self.by_mantissa.entry(bucket(value)).or_default();
        *count += 1;
        *sum += u128::from(value);
        let (least, greatest) = self.min_max.unwrap_or((value, value));
        self.min_max = Some((least.min(value), greatest.max(value)));
    }

    /// Returns the values as the histogram of a metric.
    pub fn histogram(mut self, metric: &'static Metric) -> Histogram {
        let mut values = Vec::with_capacity(self.by_mantissa.len() + 2);
        // The minimum and maximum get their own entries.
        let mut take = |end: u64| {
            let rest = self.by_mantissa.get_mut(&bucket(end)).filter(|(count, _)| *count > 0);
            rest.map(|(count, sum)| {
                *count -= 1;
                *sum -= u128::from(end);
                (end, 1)
            })
        };
        let least = self.min_max.and_then(|(least, _)| take(least));
        let greatest = self.min_max.and_then(|(_, greatest)| take(greatest));
        values.extend(least);
        let buckets = self.by_mantissa.into_values().filter(|(count, _)| *count > 0);
        values.extend(buckets.map(|(count, sum)| {
            let count_wide = u128::from(count);
            (((sum + count_wide / 2) / count_wide) as u64, count)
        }));
        values.extend(greatest);
        Histogram { metric, missing: self.missing, values }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_protocol::rng::{Rng, chacha};

    use super::*;
    use crate::metrics;

    #[test]
    fn a_histogram_keeps_extremes_counts_and_mean() {
        let mut rng = chacha(3, 0);
        let mut values: Vec<u64> =
            (0..50_000).map(|_| rng.word() >> (20 + rng.below(30))).collect();
        let mean = |all: &mut dyn Iterator<Item = (u64, u64)>| {
            let (count, sum) = all.fold((0, 0), |(count, sum), (value, n)| {
                (count + n, sum + u128::from(value) * u128::from(n))
            });
            sum as f64 / count as f64
        };
        let exact = mean(&mut values.iter().map(|v| (*v, 1)));
        let mut buckets = Buckets::of(values.iter().copied().map(Some));
        buckets.add(None);
        let histogram = buckets.histogram(&metrics::HEAL);
        assert_eq!(histogram.missing, 1);
        assert!((mean(&mut histogram.values.iter().copied()) - exact).abs() < 1.0);
        values.sort_unstable();
        let expanded: Vec<u64> = histogram
            .values
            .iter()
            .flat_map(|&(value, n)| std::iter::repeat_n(value, n as usize))
            .collect();
        assert_eq!(expanded.len(), values.len());
        assert_eq!((expanded.first(), expanded.last()), (values.first(), values.last()));
        for (about, exact) in expanded.iter().zip(&values) {
            assert!(about.abs_diff(*exact) <= exact / 256, "expected about {exact}, got {about}");
        }
        // In a value below 2^44, the nine leading bits have at most 36 possible positions.
        assert!(histogram.values.len() <= 256 * 37 + 2);
    }

    #[test]
    fn a_histogram_counts_each_value_exactly_once() {
        let histogram_of = |values: &[u64]| {
            let buckets = Buckets::of(values.iter().copied().map(Some));
            buckets.histogram(&metrics::HEAL).values
        };
        assert_eq!(histogram_of(&[]), []);
        assert_eq!(histogram_of(&[7]), [(7, 1)]);
        assert_eq!(histogram_of(&[7, 9]), [(7, 1), (9, 1)]);
        assert_eq!(histogram_of(&[7, 7, 7]), [(7, 1), (7, 1), (7, 1)]);
    }

    #[test]
    fn many_named_samples_become_a_histogram() {
        let (mut samples, mut outcome) = (NamedSamples::default(), Outcome::default());
        for time in 0..70_000 {
            let (occurrence, subject, observer) = Default::default();
            let (metric, value) = (&metrics::EVENT_T50, Some(time));
            samples.push(Sample { metric, occurrence, subject, observer, time, value });
        }
        assert!(samples.list.is_empty());
        samples.finish(&mut outcome);
        let values = &outcome.histograms[0].values;
        assert_eq!(values.iter().map(|(_, count)| count).sum::<u64>(), 70_000);
    }

    #[test]
    fn many_samples_become_a_histogram() {
        let large = true;
        let mut samples = Samples::new(large);
        for began in 0..3000 {
            let value = (began % 10 > 0).then_some(began);
            samples.push(
                &metrics::REFUTATION_TIME,
                RawSample { began: Time(began), member: None, occurrence: None, value },
            );
        }
        let Trend { raw, buckets, .. } = &samples.trends[0];
        let buckets = buckets.as_ref().expect("the samples are bucketed");
        assert!(raw.is_empty());
        assert_eq!((buckets.missing, buckets.min_max), (300, Some((1, 2999))));
    }
}
