//! Builds the outcome from the collected data at the end of a run.

use std::collections::BTreeSet;

use wavetank_protocol::{Time, time::SECOND};

use super::{
    ClusterRef, MetricsCollector,
    levels::gauge,
    measures::{MeasureSet, RunEnd},
    occurrence_name,
    recipients::Ending,
    samples::RawSample,
};
use crate::{
    Slot,
    digest::Digest,
    host::{Host, Traffic},
    metrics::{self, Metric, Precondition, family},
    outcome::{Gauge, Outcome},
    plan::{Plan, When},
};

impl<M: MeasureSet> MetricsCollector<M> {
    /// Builds the run's outcome, with its lists in catalog order.
    pub fn finish(
        &mut self,
        plan: &Plan,
        seed: u64,
        digest: &Digest,
        cluster: &ClusterRef<'_>,
    ) -> Outcome {
        // Total uptime of all slots, which is the denominator for counter rates.
        let exposure = self.levels.finish(cluster.now);
        // Close any measurements that are still open.
        let open = self.open_changes.select(|_| true);
        self.end_changes(open, Ending::RunEnded, cluster.now);
        self.sample_unfinished();
        self.counts.partition_deaths = self.partition_deaths.current().opened;
        let mut outcome = Outcome {
            seed,
            digest: digest.finalize(),
            effects: digest.effects(),
            simulated: cluster.now.since_start(),
            exposure,
            happened: std::mem::take(&mut self.happened),
            counters: self.counts.list().collect(),
            gauges: self.gauges(plan, cluster),
            unlisted: self.results.unlisted(&self.entry_ids),
            ..Outcome::default()
        };
        outcome.add_expectations(&family::DETECTIONS, self.results.detections);
        outcome.add_expectations(&family::UPDATES, self.results.updates);
        let came: BTreeSet<&str> = outcome.happened.iter().map(|h| h.occurrence.as_str()).collect();
        let waited = plan.timeline.iter().filter(|entry| matches!(entry.when, When::After { .. }));
        let absent = waited.map(|entry| &entry.id).filter(|id| !came.contains(id.as_str()));
        outcome.unlisted.absent = absent.cloned().collect();
        let name = |occurrence| occurrence_name(&self.entry_ids, occurrence);
        (outcome.curves, outcome.status_timelines) =
            self.results.finish(&self.levels.processes, cluster, name);
        outcome.curves.extend(self.levels.curves());
        let end = RunEnd { cluster, levels: &self.levels, convergence: &self.convergence };
        self.delegates.each_mut().for_each(|m| m.finish(&end, &mut outcome));
        self.samples.finish(cluster, name, &mut outcome);
        self.finish_checks(plan, cluster, &mut outcome);
        self.list_incidents(cluster, &mut outcome);
        self.list_preconditions(&mut outcome);
        outcome.troubles.sort_by_cached_key(|t| metrics::metric(&t.metric).map(Metric::position));
        outcome
    }

    /// Adds the problems of the gossip checks.
    fn finish_checks(&mut self, plan: &Plan, cluster: &ClusterRef<'_>, outcome: &mut Outcome) {
        let separate = self.reachability.has_separate_clusters();
        let pool_name = |home: u16| match plan.cluster.datacenters.get(usize::from(home)) {
            Some(datacenter) if separate => format!("{datacenter} LAN pool"),
            _ if separate => format!("cluster {}", home + 1),
            _ => "gossip pool".to_owned(),
        };
        let (lists, truth) = self.list_checks(cluster);
        lists.finish(truth, pool_name, outcome);
        self.udp.finish(cluster, (&self.levels.processes, &self.reachability), pool_name, outcome);
    }

    /// Records the preconditions that follow from the timeline and the cluster's layout.
    fn list_preconditions(&self, outcome: &mut Outcome) {
        let ran = |actions: &[&str]| {
            outcome.happened.iter().any(|h| h.count > 0 && actions.contains(&h.action.as_str()))
        };
        let left = outcome.samples.iter().any(|sample| sample.metric == &metrics::LEAVE_TIME)
            || outcome.histograms.iter().any(|histogram| histogram.metric == &metrics::LEAVE_TIME);
        let stopped = left || ran(&["crash", "restart", "rolling-restart", "set-config"]);
        for (precondition, occurred) in [
            (Precondition::Leave, left),
            (Precondition::LeaveIntent, left || ran(&["force-leave"])),
            (Precondition::Stop, stopped && self.convergence.active_nodes > 0),
            (Precondition::KeyOperation, ran(&["rotate-key"])),
            (Precondition::SeparateClusters, self.reachability.has_separate_clusters()),
        ] {
            outcome.add_precondition(precondition, occurred);
        }
    }

    /// Appends the incidents behind the counters to [`Outcome::troubles`], which already contains
    /// the delegates' incidents.
    fn list_incidents(&mut self, cluster: &ClusterRef<'_>, outcome: &mut Outcome) {
        let kinds = [
            (&metrics::FALSE_POSITIVES, self.false_positives.finish(cluster.now)),
            (
                &metrics::POST_PARTITION_FALSE_POSITIVES,
                self.post_partition.current().finish(cluster.now),
            ),
            (&metrics::PARTITION_DEATHS, self.partition_deaths.current().finish(cluster.now)),
            (&metrics::FOREIGN_MEMBERS, self.foreign_members.finish(cluster.now)),
            (&metrics::LEFT_AS_FAILED, self.left_as_failed.finish(cluster.now)),
            (&metrics::NAME_CONFLICTS, self.conflicts.finish(cluster.now)),
            (&metrics::MISSED, self.results.missed(cluster.now)),
        ];
        for (metric, (incidents, dropped)) in kinds {
            outcome.unlisted.troubles += dropped;
            let name = |occurrence: Option<_>| {
                occurrence.map_or_else(String::new, |o| occurrence_name(&self.entry_ids, o))
            };
            outcome.troubles.extend(incidents.iter().map(|one| {
                let occurrence = name(one.occurrence);
                one.with_names(metric, occurrence, &self.levels.processes, cluster)
            }));
        }
    }

    /// Adds the once-per-run samples, and the samples for anything still pending when the run
    /// ended.
    fn sample_unfinished(&mut self) {
        self.counts.missed = self.results.updates.missed + self.results.detections.missed;
        let none = RawSample { began: Time::ZERO, member: None, occurrence: None, value: None };
        let (began, value) =
            self.convergence_time.finish(self.is_incomplete || self.is_partitioned());
        let samples = &mut self.samples;
        samples.push(&metrics::CONVERGENCE, RawSample { began, value, ..none });
        for heal in &self.heals {
            let occurrence = Some(heal.occurrence);
            samples.push(&metrics::HEAL, RawSample { began: heal.began, occurrence, ..none });
        }
        for (&(member, _), &began) in &self.pending_leaves {
            samples.push(&metrics::LEAVE_TIME, RawSample { began, member: Some(member), ..none });
        }
    }

    fn gauges(&self, plan: &Plan, cluster: &ClusterRef<'_>) -> Vec<Gauge> {
        let rates = |value: fn(&Host) -> u64| {
            (0..).map(Slot).zip(cluster.hosts).filter_map(move |(slot, host)| {
                let uptime = self.levels.uptime(slot);
                (uptime > 0).then(|| (value(host) as f64 * SECOND as f64 / uptime as f64, uptime))
            })
        };
        let mut gauges = vec![
            gauge(&metrics::BANDWIDTH_NODE, rates(Host::total_bytes_sent)),
            gauge(&metrics::BANDWIDTH_NODE_PROBE, rates(|h| h.bytes_sent(Traffic::Probe))),
            gauge(&metrics::BANDWIDTH_NODE_GOSSIP, rates(|h| h.bytes_sent(Traffic::Gossip))),
            gauge(&metrics::BANDWIDTH_NODE_PUSHPULL, rates(|h| h.bytes_sent(Traffic::PushPull))),
            gauge(
                &metrics::BANDWIDTH_NODE_STREAM_PING,
                rates(|h| h.bytes_sent(Traffic::StreamPing)),
            ),
        ];
        let labels = plan.cluster.groups.iter().flat_map(|group| &group.labels);
        let zones: BTreeSet<_> = labels.filter(|(key, _)| key == "zone").collect();
        if zones.len() > 1 {
            gauges.push(gauge(&metrics::BANDWIDTH_ZONE, rates(|h| h.cross_zone_bytes)));
        }
        gauges.push(gauge(&metrics::PACKETS_NODE, rates(|h| u64::from(h.hot.datagrams_sent))));
        gauges.extend(self.levels.gauges(cluster.now));
        gauges
    }
}
