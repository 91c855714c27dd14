# yaml-language-server: $schema=./scenario.schema.json
#
# Two zones have 50 nodes each, with 64 bytes of metadata per node and an update every 30s. An
# idle cluster sends two probe packets per node per probe interval. Push/pull syncs cost about as
# much again, and grow with cluster size, metadata size and sync frequency.
#
# Peers are chosen at random, so half of all traffic crosses zones (bandwidth.zone). Sizes are
# payload only: add 28 bytes per packet for UDP and IP headers when estimating cost.
version: 1
name: cost-per-zone
description: Per-node and cross-zone bandwidth in two zones
seeds: 5
duration: 10m
cluster:
  preset: memberlist-lan
  config:
    push_pull_interval: 30s      # 5s fails bandwidth.zone
    probe_interval: 1s           # 500ms fails packets.node
  groups:
    - {name: a, nodes: 50, labels: {zone: east}, meta_bytes: 64}
    - {name: b, nodes: 50, labels: {zone: west}, meta_bytes: 64}
network:
  latency: 500us
  links:
    - {between: [{zone: east}, {zone: west}], latency: {distribution: lognormal, median: 12ms, p99: 30ms, min: 5ms}}
timeline:
  - {at: 1m, every: 30s, id: change, update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}
thresholds:
  # 125 B/s and 2.3 packets/s with these settings.
  bandwidth.zone: ["avg < 260B/s"]
  packets.node: ["avg < 3"]
