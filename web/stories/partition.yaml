# Does the cluster recover from a 35-second partition?
version: 1
name: partition
description: >-
  Two zones are partitioned for 35s. Each side marks the other dead, and dead nodes are not probed.
  Real memberlist clusters stay split in about a third of such runs.
seeds: 20
duration: 3m
cluster:
  preset: memberlist-lan
  started: together
  groups:
    - {name: a, nodes: 26}
    - {name: b, nodes: 14}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 1%
timeline:
  - {at: 10s, for: 35s, id: split, partition: {nodes: {group: b}}}
