# yaml-language-server: $schema=./scenario.schema.json
#
# This partition would split a plain memberlist cluster permanently (see partition-heals). In
# Serf, each agent may try one failed member every reconnect_interval, with a probability that
# grows with the fraction of failed members. One success triggers a push/pull sync, and gossip
# does the rest.
#
# With 16 agents per side, an attempt occurs about every 2s. Watch heal, reconnect.time and
# member.flap (failed members that return within a minute).
version: 1
name: serf-partition-heal
description: Serf reconnects after a one-minute partition
seeds: 10
duration: 5m
cluster:
  preset: serf-lan               # memberlist-lan fails heal; so does reconnect_interval: 1h
  groups:
    - {name: a, nodes: 16, labels: {zone: east}}
    - {name: b, nodes: 16, labels: {zone: west}}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 60s, id: split, partition: {groups: [{zone: west}, rest]}}
thresholds:
  heal: ["max < 60s"]
