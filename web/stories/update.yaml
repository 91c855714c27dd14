# How does retransmit_mult affect the spread of an update?
version: 1
name: update
description: >-
  Gossip spreads five metadata updates. Lowering retransmit_mult from the default of 4 to 2 saves some bandwidth,
  but nodes that miss an update must wait for a push/pull sync.
seeds: 20
duration: 90s
cluster:
  preset: memberlist-lan
  config: {retransmit_mult: 2}
  groups:
    - {name: a, nodes: 17, labels: {zone: a}}
    - {name: b, nodes: 17, labels: {zone: b}}
    - {name: c, nodes: 16, labels: {zone: c}}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - {at: 3s, every: 3s, until: 16s, id: update, update: {nodes: {pick: 1, repick: true}}}
# Compare with: retransmit_mult=4
