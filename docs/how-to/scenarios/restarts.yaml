version: 1
name: restarts
description: >-
  Sixty of 64 pods are replaced, four at a time, and get new addresses.
  Two minutes after the last one there is time enough for what heals by itself.
seeds: 10
duration: 4m
cluster:
  preset: memberlist-lan
  config: {retransmit_mult: 6}
  groups:
    - {name: server, nodes: 4}
    - {name: pod, nodes: 60}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - at: 10s
    id: rollout
    rolling-restart: {nodes: {group: pod}, parallel: 4, every: 5s, down: 2s, leave: true, name: same, address: new}
