# How do CPU-starved nodes affect healthy ones?
version: 1
name: frozen
description: >-
  Six nodes pause, resume briefly and pause again, as on an overcommitted host.
  With suspicion_max_timeout_mult set to 1, they mark healthy nodes dead without waiting for confirmation.
seeds: 20
duration: 2m
cluster:
  preset: memberlist-lan
  nodes: 40
  config: {suspicion_max_timeout_mult: 1}
network:
  latency: {distribution: lognormal, median: 500us, p99: 3ms}
timeline:
  - {at: 10s, for: 16s, every: 16064ms, until: 100s, id: starve, pause: {nodes: {pick: 6}}}
