# yaml-language-server: $schema=./scenario.schema.json
#
# No node fails for ten minutes, so every suspicion is a mistake. Check that each one is refuted
# in time. The upper bound on the false-positive rate shows what this many node-hours can prove.
version: 1
name: quiet
description: Baseline bandwidth and false positives at 1% loss
seeds: 10
duration: 10m
cluster:
  preset: memberlist-lan
  nodes: 64
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline: []
thresholds:
  false_positives.episodes: ["count == 0"]
  # About 155 B/s: 120 for probes and acks, and the rest for push/pull syncs.
  # push_pull_interval: 5s makes syncs six times as frequent and fails this threshold.
  bandwidth.node: ["mean < 250B/s"]
