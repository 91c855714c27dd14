# yaml-language-server: $schema=./scenario.schema.json
#
# A proxy restart, NAT flush or VM migration takes down all of a node's paths, so indirect probes
# and TCP fallback pings do not help. Two timeouts must be long enough to ride out the outage.
#
# The minimum suspicion timeout (suspicion_mult * log10(nodes) * probe_interval, 8.9s here) must
# give the node time to come back and refute. The maximum timeout must outlast the isolated node's
# own unconfirmed suspicions, which keep running until it probes those peers again, up to two
# rounds later. Otherwise it marks healthy nodes dead a minute after the outage.
version: 1
name: all-paths-fail
description: One node loses all connectivity for 5 seconds
seeds: 20
duration: 3m
cluster:
  preset: memberlist-lan
  nodes: 30
  config:
    suspicion_mult: 6                # 3 fails post_partition.records
    suspicion_max_timeout_mult: 12   # covers two rounds of 30 probes; 1 fails
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 5s, id: outage, loss: {probability: 100%, nodes: {pick: 1}}}
thresholds:
  # Post-partition false positives. The limit is about one observer per ten outages.
  post_partition.records: ["rate < 0.07"]
