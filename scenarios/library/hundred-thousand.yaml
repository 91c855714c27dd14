# yaml-language-server: $schema=./scenario.schema.json
#
# Forty hosts fail silently at 1% packet loss. Two seconds later, a node updates its metadata.
#
# Compare detection.all with detection.first, and check dissemination.t999. The update competes
# with four million suspicions, but the largest unsent messages go first.
version: 1
name: hundred-thousand
description: A rack failure in a 100,000-node cluster
duration: 60s
cluster:
  preset: memberlist-lan         # suspicion_mult: 20 fails detection.all
  groups:
    - {name: rack, nodes: 40}
    - {name: node, nodes: 99960}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - {at: 2s, id: rack, crash: {nodes: {group: rack}, kind: host}}
  - {at: 4s, id: change, update: {nodes: {group: node, pick: 1}, meta_bytes: 64}}
thresholds:
  detection.all: ["max < 50s"]
  dissemination.t999: ["max < 10s"]
