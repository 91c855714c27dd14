version: 1
name: retransmit-limit
description: retransmit limit
seeds: 4
duration: 2m
cluster: {preset: memberlist-lan, nodes: 48, config: {retransmit_mult: 1}}
network: {loss: 1%}
timeline:
  - {at: 2s, every: 4s, times: 8, update: {nodes: {pick: 1, repick: true}}}
  - {at: 1s, id: distraction, for: 1s, pause: node-13}
