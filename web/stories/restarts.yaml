# What happens when nodes restart with new addresses?
version: 1
name: restarts
description: Pods are replaced three at a time without leaving. Other nodes still list their old addresses.
seeds: 20
duration: 2m
cluster:
  preset: memberlist-lan
  groups:
    - {name: server, nodes: 4}
    - {name: pod, nodes: 24}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, id: rollout, rolling-restart: {nodes: {group: pod}, parallel: 3, every: 6s, down: 2s, address: new}}
