version: 1
name: restarts
description: Rolling restart of 60 pods with new addresses, four at a time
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
