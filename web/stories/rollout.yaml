# Which settings apply halfway through a rollout?
version: 1
name: rollout
description: Half of the nodes already have more aggressive settings, and the network drops 12% of UDP packets.
seeds: 20
duration: 2m
cluster:
  preset: memberlist-lan
  groups:
    - {name: old, nodes: 20}
    - {name: new, nodes: 20, config: {probe_interval: 500ms, probe_timeout: 200ms, suspicion_mult: 2}}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
  loss: 12%
timeline:
  - {at: 60s, id: crash, crash: {nodes: {pick: 1}}}
