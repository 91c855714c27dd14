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
    outcome::{Counter, Gauge, Incident, Metric, Outcome},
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
        catalogue: &[Metric],
    ) -> Outcome {
        // Total uptime of all slots, which is the denominator for counter rates.
        let exposure = self.levels.finish(cluster.now);
        // Close any measurements that are still open.
        let open = self.open_changes.select(|_| true);
        self.end_changes(open, Ending::RunEnded, cluster.now);
        self.sample_unfinished();
        let mut outcome = Outcome {
            seed,
            digest: digest.finalize(),
            effects: digest.effects(),
            simulated: cluster.now.since_start(),
            exposure,
            happened: std::mem::take(&mut self.happened),
            counters: self.counts.list().map(Counter::from).to_vec(),
            gauges: self.gauges(plan, cluster),
            unlisted: self.results.unlisted(&self.entry_ids),
            ..Outcome::default()
        };
        outcome.add_expectations("detections", self.results.detections);
        outcome.add_expectations("updates", self.results.updates);
        let came: BTreeSet<&str> = outcome.happened.iter().map(|h| h.occurrence.as_str()).collect();
        let waited = plan.timeline.iter().filter(|entry| matches!(entry.when, When::After { .. }));
        let absent = waited.map(|entry| &entry.id).filter(|id| !came.contains(id.as_str()));
        outcome.unlisted.absent = absent.cloned().collect();
        let name = |occurrence| occurrence_name(&self.entry_ids, occurrence);
        (outcome.curves, outcome.beliefs) =
            self.results.finish(&self.levels.processes, cluster, name);
        outcome.curves.extend(self.levels.curves());
        let end = RunEnd { cluster, levels: &self.levels, convergence: &self.convergence };
        self.delegates.each_mut().for_each(|m| m.finish(&end, &mut outcome));
        self.samples.finish(cluster, name, catalogue, &mut outcome);
        self.list_incidents(cluster, &mut outcome);
        self.list_preconditions(&mut outcome);
        let catalogue_index = |t: &Incident| catalogue.iter().position(|m| m.name == t.metric);
        outcome.troubles.sort_by_key(catalogue_index);
        outcome
    }

    /// Records the preconditions that follow from the timeline and the cluster's layout.
    fn list_preconditions(&self, outcome: &mut Outcome) {
        let ran = |verbs: &[&str]| {
            outcome.happened.iter().any(|h| h.count > 0 && verbs.contains(&h.verb.as_str()))
        };
        let left = outcome.samples.iter().any(|sample| sample.metric == "leave.time")
            || outcome.histograms.iter().any(|histogram| histogram.metric == "leave.time");
        let stopped = left || ran(&["crash", "restart", "rolling-restart", "set-config"]);
        for (name, occurred) in [
            ("leave", left),
            ("leave intent", left || ran(&["force-leave"])),
            ("stop", stopped && self.convergence.active_nodes > 0),
            ("key operation", ran(&["rotate-key"])),
            ("separate clusters", self.reachability.has_separate_clusters()),
        ] {
            outcome.add_precondition(name, occurred);
        }
    }

    /// Appends the incidents behind the counters to [`Outcome::troubles`], which already contains
    /// the delegates' incidents.
    fn list_incidents(&mut self, cluster: &ClusterRef<'_>, outcome: &mut Outcome) {
        let kinds = [
            &mut self.false_positives,
            &mut self.stale_deaths,
            &mut self.partition_deaths,
            &mut self.foreign_members,
            &mut self.left_as_failed,
            &mut self.conflicts,
        ];
        let incidents = kinds.into_iter().map(|incidents| incidents.finish(cluster.now));
        for (incidents, dropped) in incidents.chain([self.results.missed(cluster.now)]) {
            outcome.unlisted.troubles += dropped;
            let name = |occurrence: Option<_>| {
                occurrence.map_or_else(String::new, |o| occurrence_name(&self.entry_ids, o))
            };
            outcome.troubles.extend(incidents.iter().map(|one| {
                let occurrence = name(one.occurrence);
                one.with_names(occurrence, &self.levels.processes, cluster)
            }));
        }
    }

    /// Adds the once-per-run samples, and the samples for anything still pending when the run
    /// ended.
    fn sample_unfinished(&mut self) {
        self.counts.missed = self.results.updates.missed + self.results.detections.missed;
        let none = RawSample { began: Time::ZERO, member: None, occurrence: None, value: None };
        let (began, value) = self.convergence_time.finish(self.is_partitioned());
        let samples = &mut self.samples;
        samples.push("convergence", RawSample { began, value, ..none });
        for heal in &self.heals {
            let occurrence = Some(heal.occurrence);
            samples.push("heal", RawSample { began: heal.began, occurrence, ..none });
        }
        for (&(member, _), &began) in &self.pending_leaves {
            samples.push("leave.time", RawSample { began, member: Some(member), ..none });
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
            gauge("bandwidth.node", rates(Host::total_bytes_sent)),
            gauge("bandwidth.node.probe", rates(|h| h.bytes_sent(Traffic::Probe))),
            gauge("bandwidth.node.gossip", rates(|h| h.bytes_sent(Traffic::Gossip))),
            gauge("bandwidth.node.pushpull", rates(|h| h.bytes_sent(Traffic::PushPull))),
            gauge("bandwidth.node.stream_ping", rates(|h| h.bytes_sent(Traffic::StreamPing))),
        ];
        let labels = plan.cluster.groups.iter().flat_map(|group| &group.labels);
        let zones: BTreeSet<_> = labels.filter(|(key, _)| key == "zone").collect();
        if zones.len() > 1 {
            gauges.push(gauge("bandwidth.zone", rates(|h| h.cross_zone_bytes)));
        }
        gauges.push(gauge("packets.node", rates(|h| u64::from(h.hot.datagrams_sent))));
        gauges.extend(self.levels.gauges(cluster.now));
        gauges
    }
}
