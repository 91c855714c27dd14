# Does Serf heal a partition that memberlist cannot?
version: 1
name: serf
description: >-
  Two zones running Serf are partitioned for 70s. Unlike plain memberlist, Serf keeps trying to reconnect to failed nodes.
seeds: 20
duration: 3m
cluster:
  preset: serf-lan
  groups:
    - {name: a, nodes: 26}
    - {name: b, nodes: 14}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - {at: 10s, for: 70s, id: split, partition: {nodes: {group: b}}}
