version: 1
name: docker-lost
description: frozen node
seeds: 2
duration: 90s
cluster: {preset: docker-networkdb, nodes: 6}
timeline:
  - {at: 2s, start-container: {nodes: all}}
  - {at: 10s, for: 15s, id: planted, pause: node-3}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
