version: 1
name: lossy-path
description: lossy path
seeds: 4
duration: 90s
cluster: {preset: memberlist-lan, nodes: 16, config: {disable_tcp_pings: true}}
network: {loss: 1%}
timeline:
  - {at: 2s, id: planted, loss: {nodes: node-03, probability: 85%}}
  - {at: 1s, id: distraction, loss: {between: [node-08, node-09], probability: 50%}}
thresholds: {false_positives.episodes: count == 0}
