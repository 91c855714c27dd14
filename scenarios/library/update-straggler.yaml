# yaml-language-server: $schema=./scenario.schema.json
#
# Every 5s, one of 250 nodes updates its metadata. Most nodes get the update within 500ms;
# settings mainly affect the tail of the dissemination curve.
#
# Each node sends an update k = retransmit_mult * ceil(log10(nodes + 1)) times, so a node misses
# it with a probability of about e^-k: 6 in a million for k = 12, and 5% for k = 3. That node must
# wait for a push/pull sync, which can take minutes. Watch missed and via_pushpull.
version: 1
name: update-straggler
description: Time for an update to reach 99.9% of nodes
seeds: 10
duration: 4m
cluster:
  preset: memberlist-lan
  nodes: 250
  config:
    retransmit_mult: 4           # 1 fails dissemination.t999
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - {at: 5s, every: 5s, until: 125s, id: change, update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}
thresholds:
  dissemination.t50: ["p(99) < 1s"]
  # One straggler raises this to minutes, so 90% of updates must have none.
  dissemination.t999: ["p(90) < 2s"]
  # The last update has two minutes left, which is usually enough for one push/pull sync.
  missed: ["count <= 2"]
