version: 1
name: high-latency
description: high latency
seeds: 4
duration: 60s
cluster: {preset: memberlist-lan, nodes: 16}
timeline:
  - {at: 5s, for: 40s, id: planted, delay: {nodes: node-03, latency: 4s}}
  - {at: 3s, id: distraction, crash: node-13}
thresholds: {false_positives.episodes: count == 0}
