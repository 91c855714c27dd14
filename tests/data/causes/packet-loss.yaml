version: 1
name: packet-loss
description: packet loss
seeds: 4
duration: 2m
cluster: {preset: memberlist-lan, nodes: 16, config: {disable_tcp_pings: true}}
network: {loss: 55%}
timeline:
  - {at: 4s, for: 1s, id: distraction, pause: node-09}
thresholds: {false_positives.episodes: count == 0}
