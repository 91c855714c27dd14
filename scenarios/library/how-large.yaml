# yaml-language-server: $schema=./scenario.schema.json
#
# One node crashes, and later another updates its metadata. Compare cluster sizes with:
#
#   wavetank sweep how-large --vary cluster.nodes=100,1000,10000,100000 --out sizes
#
# Detection and dissemination times grow logarithmically. Bandwidth per node grows with cluster
# size, because each push/pull sync carries the full member list.
version: 1
name: how-large
description: How detection time and bandwidth scale with size
duration: 90s
cluster:
  preset: memberlist-lan         # push_pull_interval: 1s fails bandwidth.node
  nodes: 1000
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: {from: 2s, to: 4s}, id: crash, crash: {nodes: {pick: 1}, kind: host}}
  - {at: {from: 60s, to: 62s}, id: change, update: {nodes: {pick: 1}, meta_bytes: 64}}
thresholds:
  detection.all: ["max < 45s"]
  dissemination.t999: ["max < 5s"]
  bandwidth.node: ["avg < 2kB/s"]
