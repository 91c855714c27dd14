# yaml-language-server: $schema=./scenario.schema.json
#
# 64 nodes make 10 updates per second, about 130 bytes each. A node can send 15 packets of 1,400
# bytes per second (21 kB/s) and transmits each update 8 times (about 10 kB/s).
#
# With 512 bytes of metadata, only two updates fit in a packet, so a node sends 30 of the 80
# required per second and the queue grows. Watch queue.depth and the dissemination curve.
# udp_buffer_size: 8192 fixes this if your network supports packets that large.
version: 1
name: packet-budget
description: Update size and rate versus gossip capacity
seeds: 5
duration: 2m
cluster:
  preset: memberlist-lan
  nodes: 64
  config:
    udp_buffer_size: 1400
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, every: {mean: 100ms}, until: 60s, id: change, update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}   # meta_bytes: 512 fails both thresholds
  - {at: 30s, crash: {nodes: {pick: 1}}}
thresholds:
  # About 2 messages, averaged over the whole run (updates last 50s).
  queue.depth: ["avg < 8"]
  dissemination.t90: ["p(99) < 2s"]
