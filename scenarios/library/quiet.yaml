# yaml-language-server: $schema=./scenario.schema.json
version: 1
name: quiet
description: >-
  Nothing happens for ten minutes on a network that loses one datagram in a hundred.
  Every accusation is a mistake here. Look at how many suspicions there are, that each is refuted in time,
  and at the upper bound of the rate of false positives, which says what so many node-hours can promise.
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
  # About 155 B/s: 120 for probes and their answers, the rest for exchanges of state, which push_pull_interval 5s
  # makes six times as many.
  bandwidth.node: ["mean < 250B/s"]
