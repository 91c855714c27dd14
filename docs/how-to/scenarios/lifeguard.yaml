# The Interval experiment of the Lifeguard paper (Dadgar, Phillips and Currey 2018, section V-D2), one of its cells.
version: 1
name: lifeguard
description: Some of 128 members freeze together for 16 s, wake for 64 ms and freeze again, for two minutes.
seeds: 20
duration: 160s
cluster:
  preset: memberlist-lan
  nodes: 128
  config: {suspicion_mult: 5, enable_compression: false}
network:
  latency: 100us
timeline:
  - {at: 15s, for: 16384ms, every: 16448ms, until: 135s, id: freeze, pause: {nodes: {pick: 16}}}
