version: 1
name: one-way-block
description: one-way block
seeds: 4
duration: 60s
cluster: {preset: memberlist-lan, nodes: 16, config: {disable_tcp_pings: true}}
timeline:
  - {at: 5s, for: 40s, id: planted, block: {nodes: node-03, direction: in}}
  - {at: 3s, id: distraction, crash: node-13}
thresholds: {false_positives.episodes: count == 0}
