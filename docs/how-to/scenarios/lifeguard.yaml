# One case of the Interval experiment in the Lifeguard paper (Dadgar, Phillips and Currey 2018, section V-D2).
version: 1
name: lifeguard
description: 16 of 128 nodes repeatedly pause for 16s and resume for 64ms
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
