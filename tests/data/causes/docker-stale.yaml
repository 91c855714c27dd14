version: 1
name: docker-stale
description: closed UDP port
seeds: 2
duration: 90s
cluster: {preset: docker-networkdb, nodes: 6}
timeline:
  - {at: 2s, start-container: {nodes: all}}
  - {at: 8s, id: planted, block: {nodes: node-4, protocol: udp}}
  - {at: 10s, stop-container: {nodes: node-3, how: killed}}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
