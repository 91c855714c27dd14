version: 1
name: ring-no-unregister
description: no unregister
seeds: 2
duration: 3m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16, unregister: false}}
timeline:
  - {at: 10s, id: planted, leave: node-3}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
