version: 1
name: ring-no-forget
description: no auto-forget
seeds: 2
duration: 4m
cluster: {preset: dskit, nodes: 5, config: {tokens: 16}}
timeline:
  - {at: 10s, id: planted, crash: node-3}
  - {at: 1s, id: distraction, delay: {nodes: node-1, latency: 20ms}}
