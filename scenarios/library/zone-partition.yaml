# yaml-language-server: $schema=./scenario.schema.json
#
# This scenario also shows the most common keys in a scenario file.
version: 1
name: zone-partition
description: A crash, a 4-second zone partition and an update
seed: 1                        # optional, default 1
seeds: 20                      # optional, default 1: number of runs, starting at `seed`
duration: 90s                  # simulated time
cluster:
  preset: memberlist-lan       # memberlist-{lan,wan,local}, serf-{lan,wan,local}, consul-{lan,wan,dev}, nomad, ...
  config:                      # overrides; Go field names such as GossipInterval also work
    gossip_interval: 200ms
    retransmit_mult: 4
  start: converged             # converged | empty | joining
  groups:                      # or just `nodes: 64` for one group named `node`
    - {name: a, nodes: 40, labels: {zone: east}}
    - {name: b, nodes: 24, labels: {zone: west}, config: {gossip_nodes: 4}}
network:
  latency: 500us
  loss: 0%
  links:
    - {between: [{zone: east}, {zone: west}], latency: {distribution: lognormal, median: 12ms, p99: 30ms, min: 5ms}}
timeline:
  - {at: 10s, crash: {nodes: {zone: east, pick: 1, as: victim}}}
  - {at: 40s, for: 4s, partition: {groups: [{zone: west}, rest]}}
  - {at: 60s, id: change, update: {nodes: a-03, meta_bytes: 64}}
thresholds:
  detection.all: ["p(99) < 20s"]
  false_positives.episodes: ["count == 0"]
  dissemination.t100: ["max < 5s"]
